// solution: file — Part D: the RPC client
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

/// A client that makes a fixed list of calls.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    server: NodeId,
    calls: Vec<Call>,
    /// The retransmission timeout.
    timeout: Duration,
    /// The number of calls started, including those before a crash. The latest is `calls[begun - 1]`.
    pub(crate) begun: usize,
    /// The request ID of the call in flight, if any.
    pub(crate) open: Option<RequestId>,
    /// The most recently used request ID.
    last: RequestId,
}

impl Client {
    /// Creates a client that makes `calls` to `server`. The first call gets the request ID after `last`.
    ///
    /// After a crash, this is called again with the same arguments.
    pub fn new(server: NodeId, calls: Vec<Call>, timeout: Duration, last: RequestId) -> Self {
        Client { server, calls, timeout, begun: 0, open: None, last }
    }

    /// Returns whether every call has been answered or abandoned.
    pub fn is_done(&self) -> bool {
        self.open.is_none() && self.begun == self.calls.len()
    }

    /// Handles the node's first start and each restart, with properties 1, 2, 4 and 5.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        if let Some((begun, last)) = ctx.storage().read::<(u64, RequestId)>("begun") {
            self.begun = usize::try_from(begun).expect("the count should fit in a usize");
            self.last = last;
        }
        self.next_call(ctx);
    }

    /// Begins the next call, if there is one.
    fn next_call(&mut self, ctx: &mut Ctx<'_>) {
        let Some(call) = self.calls.get(self.begun) else { return };
        ctx.output(Output::Called(call.clone()));
        self.last = self.last.next();
        self.begun += 1;
        // If the ID were reused after a crash, the server would mistake the new call for a duplicate.
        let begun = (self.begun as u64, self.last);
        ctx.storage().write("begun", &begun);
        ctx.storage().sync();
        self.open = Some(self.last);
        self.ask(ctx);
    }

    /// Handles [`Timer::Resend`], with properties 2 and 4.
    ///
    /// A call's first request is sent in the same way.
    pub fn ask(&mut self, ctx: &mut Ctx<'_>) {
        let Some(id) = self.open else { return };
        let call = self.calls[self.begun - 1].to_bytes();
        ctx.send(self.server, Message::Request { id, call });
        ctx.set_timer(Timer::Resend, self.timeout);
    }

    /// Handles a [`Message::Reply`], with properties 1 to 5.
    ///
    /// It may use [`Answer::from_bytes`].
    pub fn answered(&mut self, id: RequestId, answer: &[u8], ctx: &mut Ctx<'_>) {
        if self.open != Some(id) {
            return;
        }
        let answer = Answer::from_bytes(answer).unwrap_or_else(|why| Answer::Refused(why.to_string()));
        self.open = None;
        ctx.cancel_timer(Timer::Resend);
        ctx.output(Output::Answered(answer));
        self.next_call(ctx);
    }
}
