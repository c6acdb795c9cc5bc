//! Chunked transfer of messages that may exceed the transport's size limit, such as a whole log or a
//! checkpoint.
//!
//! The receiver requests each part in turn, so only one part is in flight at a time and no queue fills up.
//! This module has no timers. If a part or a request is lost, the transfer stalls until the protocol
//! retransmits the original message. That sends the first part again, and the receiver replies with the
//! offset at which to resume.
//!
//! To use it, add two variants at the end of the message enum, and pass them to a [`Parts`] in the process:
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use simnet::parts::{Next, Part, Parts};
//! use simnet::{Context, Message, NodeId, Process};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
//! enum Msg { State(Vec<u8>), Part(Part), Next(Next) }
//! # impl Message for Msg { fn name(&self) -> &'static str { "Msg" } }
//!
//! #[derive(Clone, PartialEq, Eq, Hash, Default)]
//! struct Replica { parts: Parts, max_message_bytes: usize }
//!
//! impl Replica {
//!     fn send(&mut self, to: NodeId, message: Msg, ctx: &mut Context<'_, Self>) {
//!         match self.parts.send(to, message, self.max_message_bytes) {
//!             Ok(whole) => ctx.send(to, whole),
//!             Err(first_part) => ctx.send(to, Msg::Part(first_part)),
//!         }
//!     }
//! }
//!
//! impl Process for Replica {
//!     type Message = Msg;
//!     type Timer = ();
//!     type Output = usize;
//!
//!     fn receive(&mut self, from: NodeId, message: Msg, ctx: &mut Context<'_, Self>) {
//!         match message {
//!             Msg::State(state) => ctx.output(state.len()),
//!             Msg::Next(next) => {
//!                 if let Some(part) = self.parts.next(from, next, self.max_message_bytes) {
//!                     ctx.send(from, Msg::Part(part));
//!                 }
//!             }
//!             Msg::Part(part) => {
//!                 let (next, whole) = self.parts.take(from, part);
//!                 if let Some(next) = next {
//!                     ctx.send(from, Msg::Next(next));
//!                 }
//!                 if let Some(message) = whole {
//!                     self.receive(from, message, ctx);
//!                 }
//!             }
//!         }
//!     }
//! }
//! # let mut cluster = simnet::Cluster::new();
//! # let replica = || Replica { max_message_bytes: 1_000, ..Replica::default() };
//! # let (a, b) = (cluster.node("a", replica), cluster.node("b", replica));
//! # let mut sim = simnet::Sim::new(1, &cluster).with_max_message_bytes(1_000);
//! # let mut sender = replica();
//! # sim.inject(a, b, Msg::State(vec![0; 900]));
//! # sim.run_for(std::time::Duration::from_secs(1));
//! # assert_eq!(sim.outputs()[0].output, 900);
//! # assert!(sender.parts.send(b, Msg::State(vec![0; 1_000]), 1_000).is_err());
//! ```

use crate::node::NodeId;
use crate::node::hash::TraceHash;
use crate::node::process::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::Hasher;
use std::sync::Arc;

/// The maximum encoded size of a message that is sent in parts, in bytes. The receiver ignores larger
/// messages.
pub const MAX_MESSAGE_BYTES: u64 = 1 << 30;
/// The bytes reserved in each part for its other fields and for the enclosing message enum.
const HEADER_BYTES: usize = 48;

/// One chunk of an encoded message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Part {
    /// Identifies the message by the hash of its encoding.
    pub of: u64,
    /// The size of the whole message, in bytes.
    pub length: u64,
    /// The byte offset of this part within the message.
    pub offset: u64,
    /// The bytes of the message, starting at `offset`.
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

/// The receiver's request for the next part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Next {
    /// Identifies the message, as in [`Part::of`].
    pub of: u64,
    /// The number of bytes received so far. If it equals the message size, this is the final acknowledgment.
    pub offset: u64,
}

/// The chunked transfers that one process has in progress: at most one to each peer and one from each peer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Parts {
    outgoing: BTreeMap<NodeId, Outgoing>,
    incoming: BTreeMap<NodeId, Incoming>,
}

/// A message that is being sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Outgoing {
    /// Identifies the message, as in [`Part::of`].
    of: u64,
    bytes: Arc<[u8]>,
}

/// A message that is being received.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Incoming {
    /// Identifies the message, as in [`Part::of`].
    of: u64,
    received: Vec<u8>,
}

impl Parts {
    /// Returns `message` unchanged if its encoding fits in `max_bytes`. Otherwise, starts a chunked transfer
    /// to `to`.
    ///
    /// Sending the same message again resumes the transfer, and sending a different large message replaces
    /// it.
    ///
    /// # Errors
    /// Returns the first part of a message that does not fit. This is not a failure: `Err` is used so that
    /// the caller can wrap the part with `unwrap_or_else`. The receiver requests the remaining parts.
    ///
    /// # Panics
    /// Panics if the message has to be split and `max_bytes` is less than 100.
    pub fn send<M: Message>(&mut self, to: NodeId, message: M, max_bytes: usize) -> Result<M, Part> {
        let length = postcard::serialized_size(&message).expect("messages are serializable");
        if length <= max_bytes {
            return Ok(message);
        }

        let bytes = postcard::to_vec(&message).expect("messages are serializable");
        let mut hash = TraceHash::default();
        hash.write(&bytes);
        let transfer = Outgoing { of: hash.finish(), bytes: bytes.into() };

        let first_part = transfer.part(0, max_bytes);
        self.outgoing.insert(to, transfer);
        Err(first_part)
    }

    /// Returns the part that `from` has requested, or `None` if the transfer is complete or has been
    /// replaced.
    ///
    /// # Panics
    /// Panics if `max_bytes` is less than 100.
    pub fn next(&mut self, from: NodeId, next: Next, max_bytes: usize) -> Option<Part> {
        let transfer = self.outgoing.get(&from)?;
        if transfer.of != next.of {
            return None;
        }
        if next.offset >= transfer.bytes.len() as u64 {
            self.outgoing.remove(&from);
            return None;
        }
        Some(transfer.part(next.offset as usize, max_bytes))
    }

    /// Handles a received part. Returns the reply to send, if any, and the reassembled message once it is
    /// complete.
    pub fn take<M: Message>(&mut self, from: NodeId, part: Part) -> (Option<Next>, Option<M>) {
        let Part { of, length, offset, bytes } = part;
        if length > MAX_MESSAGE_BYTES {
            return (None, None);
        }

        let is_known = self.incoming.get(&from).is_some_and(|transfer| transfer.of == of);
        if !is_known {
            // Only a first part can start a transfer. Any other is a delayed part of an earlier message.
            if offset > 0 {
                return (None, None);
            }
            self.incoming.insert(from, Incoming { of, received: Vec::new() });
        }

        let received = &mut self.incoming.get_mut(&from).expect("the transfer has started").received;
        if offset == received.len() as u64 {
            received.extend(bytes);
        } else if offset > 0 {
            // Ignore duplicates. Replying to each would multiply the number of parts in flight. Only a repeated
            // first part gets a reply, because that is how the sender resumes a transfer.
            return (None, None);
        }

        let next = Next { of, offset: received.len() as u64 };
        if next.offset < length {
            return (Some(next), None);
        }

        let message = postcard::from_bytes(received).ok();
        self.incoming.remove(&from);
        (Some(next), message)
    }

    /// Abandons the transfers to and from `node`, for example because it has left the cluster.
    pub fn forget(&mut self, node: NodeId) {
        self.outgoing.remove(&node);
        self.incoming.remove(&node);
    }
}

impl Outgoing {
    /// Returns the part that starts at `offset`, and fits in a message of `max_bytes`.
    fn part(&self, offset: usize, max_bytes: usize) -> Part {
        assert!(
            max_bytes >= 100,
            "cannot split a message into parts of {max_bytes} bytes: the minimum is 100"
        );
        let length = self.bytes.len();
        let end = length.min(offset + max_bytes - HEADER_BYTES);
        let bytes = self.bytes[offset..end].to_vec();
        Part { of: self.of, length: length as u64, offset: offset as u64, bytes }
    }
}
