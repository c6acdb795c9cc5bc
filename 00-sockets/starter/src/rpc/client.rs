//! The RPC client, which makes a fixed list of calls.
//!
//! The network may lose, delay, reorder and duplicate messages, and the client may crash between any two uses of
//! `ctx`. A call is **in flight** from its first request until it is answered or abandoned.
//!
//! # Properties
//!
//! 1. **Order.** The calls are made in the order of the list, and at most one is in flight. A call may depend on
//!    the effect of the one before it.
//! 2. **Progress.** Unless the client crashes, each call is answered once the network and the server work again.
//!    The client is never notified of a lost message.
//! 3. **The right answer.** The client reports at most one answer for a call, which is the server's answer to that
//!    call. Replies to other calls can arrive at any time.
//! 4. **One ID per call.** All requests of a call are identical, and their ID is newer than that of the call before,
//!    even across a crash. The server has only the ID to distinguish a new call from a duplicate.
//! 5. **No second try after a crash.** A call that was in flight during a crash is abandoned, and the client
//!    continues with the next one. Its caller is gone, and the server may already have executed it. A call whose
//!    first request was about to be sent may be abandoned too.
//!
//! # Choices that the tests fix
//!
//! - Request IDs are consecutive, except that the client may skip some after a crash.
//! - The client outputs [`Output::Called`] before a call's first request, and [`Output::Answered`] before the next
//!   call begins. An answer that cannot be unmarshaled counts as [`Answer::Refused`], with any text. The provided code
//!   outputs `Finished`.
//! - An event causes at most one request, and a call begins as soon as the properties allow.
//! - While a call is in flight, [`Timer::Resend`] is due `timeout` after its latest request, and no retransmission
//!   is sent earlier. Otherwise the timer is not set.

use super::call::{Answer, Call};
use super::node::{Ctx, Message, Output, Timer};
use super::request_id::RequestId;
use simnet::NodeId;
use std::time::Duration;

/// The state of a client. Add your own fields and types, with the same `derive`s. Keep the two given fields up to
/// date, because the provided code and the tests read them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    /// The number of calls started, including those before a crash.
    pub(crate) begun: usize,
    /// The request ID of the call in flight, if any.
    pub(crate) open: Option<RequestId>,
}

impl Client {
    /// Creates a client that makes `calls` to `server`. The first call gets the request ID after `last`.
    ///
    /// After a crash, this is called again with the same arguments.
    pub fn new(server: NodeId, calls: Vec<Call>, timeout: Duration, last: RequestId) -> Self {
        Client { begun: 0, open: None }
    }

    /// Returns whether every call has been answered or abandoned.
    pub fn is_done(&self) -> bool {
        todo!("Part D: the RPC client")
    }

    /// Handles the node's first start and each restart, with properties 1, 2, 4 and 5.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        todo!("Part D: the RPC client")
    }

    /// Handles [`Timer::Resend`], with properties 2 and 4.
    pub fn ask(&mut self, ctx: &mut Ctx<'_>) {
        todo!("Part D: the RPC client")
    }

    /// Handles a [`Message::Reply`], with properties 1 to 5.
    ///
    /// It may use [`Answer::from_bytes`].
    pub fn answered(&mut self, id: RequestId, answer: &[u8], ctx: &mut Ctx<'_>) {
        todo!("Part D: the RPC client")
    }
}
