//! Long messages in parts, for protocols whose messages may grow beyond what their transport carries: a whole log, a checkpoint. Pure.
//!
//! The reader asks for each next part, so one part is under way at a time and no queue fills up. A lost part or question stops the transfer until the
//! sender's own repetition of the message: that sends the first part again, and the reader answers with the place where it stopped.
//!
//! A lab gives its message enum two variants, last, and hands them to one [`Parts`] of the process:
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use simnet::parts::{Next, Part, Parts};
//! use simnet::{Context, Message, NodeId, Process};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
//! enum Talk { State(Vec<u8>), Part(Part), Next(Next) }
//! # impl Message for Talk { fn name(&self) -> &'static str { "Talk" } }
//!
//! #[derive(Clone, PartialEq, Eq, Hash, Default)]
//! struct Replica { parts: Parts, longest_message: usize }
//!
//! impl Replica {
//!     fn send(&mut self, to: NodeId, message: Talk, ctx: &mut Context<'_, Self>) {
//!         ctx.send(to, self.parts.send(to, message, self.longest_message).unwrap_or_else(Talk::Part));
//!     }
//! }
//!
//! impl Process for Replica {
//!     type Message = Talk;
//!     type Timer = ();
//!     type Output = usize;
//!
//!     fn receive(&mut self, from: NodeId, message: Talk, ctx: &mut Context<'_, Self>) {
//!         match message {
//!             Talk::State(state) => ctx.output(state.len()),
//!             Talk::Next(next) => {
//!                 if let Some(part) = self.parts.next(from, next, self.longest_message) {
//!                     ctx.send(from, Talk::Part(part));
//!                 }
//!             }
//!             Talk::Part(part) => {
//!                 let (next, whole) = self.parts.take(from, part);
//!                 next.into_iter().for_each(|next| ctx.send(from, Talk::Next(next)));
//!                 whole.into_iter().for_each(|message| self.receive(from, message, ctx));
//!             }
//!         }
//!     }
//! }
//! # let mut cluster = simnet::Cluster::new();
//! # let replica = || Replica { longest_message: 1_000, ..Replica::default() };
//! # let (a, b) = (cluster.node("a", replica), cluster.node("b", replica));
//! # let mut sim = simnet::Sim::new(1, &cluster).with_longest_message(1_000);
//! # let mut sender = replica();
//! # sim.inject(a, b, Talk::State(vec![0; 900]));
//! # sim.run_for(std::time::Duration::from_secs(1));
//! # assert_eq!(sim.outputs()[0].output, 900);
//! # assert!(sender.parts.send(b, Talk::State(vec![0; 1_000]), 1_000).is_err());
//! ```

use crate::hash::TraceHash;
use crate::node::NodeId;
use crate::process::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::Hasher;
use std::sync::Arc;

/// The most bytes of a message in parts. A longer one is not taken in.
pub const LONGEST: u64 = 1 << 30;
/// Room for the fields beside a part's bytes, and for the lab's enum around them.
const HEAD: usize = 48;

/// A part of a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Part {
    /// The message, by a hash of its bytes.
    pub of: u64,
    /// How many bytes the whole message has.
    pub length: u64,
    /// Where in the message this part begins.
    pub offset: u64,
    /// The bytes.
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

/// The reader's question for the next part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Next {
    /// The message.
    pub of: u64,
    /// How many of its bytes the reader has. When it has all, this is a receipt.
    pub offset: u64,
}

/// The long messages that one process sends and receives: at most one to each node, and one from each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Parts {
    leaving: BTreeMap<NodeId, (u64, Arc<[u8]>)>,
    coming: BTreeMap<NodeId, (u64, Vec<u8>)>,
}

impl Parts {
    /// Returns the message itself where it has at most `longest` bytes, encoded, and else its first part: `Err`, so that `unwrap_or_else` wraps it. The rest
    /// follows as `to` asks for it. Sending the same message again goes on with the transfer; another message replaces it.
    ///
    /// # Errors
    /// The first part of a long message.
    ///
    /// # Panics
    /// When `longest` is below 100 bytes.
    pub fn send<M: Message>(&mut self, to: NodeId, message: M, longest: usize) -> Result<M, Part> {
        let length = postcard::experimental::serialized_size(&message).expect("messages are plain data");
        if length <= longest {
            return Ok(message);
        }
        let bytes = postcard::to_allocvec(&message).expect("messages are plain data");
        let mut hash = TraceHash::default();
        hash.write(&bytes);
        let of = hash.finish();
        let part = part(of, &bytes, 0, longest);
        self.leaving.insert(to, (of, bytes.into()));
        Err(part)
    }

    /// The part that `from` asks for. `None` when it has all, or asks for an earlier message.
    ///
    /// # Panics
    /// As [`send`](Parts::send).
    pub fn next(&mut self, from: NodeId, next: Next, longest: usize) -> Option<Part> {
        let (of, bytes) = self.leaving.get(&from).filter(|(of, _)| *of == next.of)?;
        if next.offset >= bytes.len() as u64 {
            self.leaving.remove(&from);
            return None;
        }
        Some(part(*of, bytes, next.offset as usize, longest))
    }

    /// Takes in a part. Returns the question for the next one, or the receipt, and the whole message when it is complete.
    pub fn take<M: Message>(&mut self, from: NodeId, part: Part) -> (Option<Next>, Option<M>) {
        let Part { of, length, offset, bytes } = part;
        if length > LONGEST {
            return (None, None);
        }
        let has = match self.coming.get_mut(&from) {
            Some((known, so_far)) if *known == of => so_far,
            // A late part of an earlier message begins no transfer.
            _ if offset > 0 => return (None, None),
            _ => {
                self.coming.remove(&from);
                &mut self.coming.entry(from).or_insert_with(|| (of, Vec::new())).1
            }
        };
        let is_next = has.len() as u64 == offset;
        if is_next {
            has.extend(bytes);
        } else if offset > 0 {
            // An answer to each copy would double the parts under way with each copy of a question.
            return (None, None);
        }
        let next = Next { of, offset: has.len() as u64 };
        if next.offset < length {
            return (Some(next), None);
        }
        let (_, whole) = self.coming.remove(&from).unwrap_or_default();
        (Some(next), postcard::from_bytes(&whole).ok())
    }

    /// Forgets what was under way to and from `node`, as when it has left the cluster.
    pub fn forget(&mut self, node: NodeId) {
        self.leaving.remove(&node);
        self.coming.remove(&node);
    }
}

fn part(of: u64, bytes: &[u8], offset: usize, longest: usize) -> Part {
    assert!(longest >= 100, "a message of at most {longest} bytes has no room for a part: 100 are the least");
    let end = bytes.len().min(offset + longest - HEAD);
    Part { of, length: bytes.len() as u64, offset: offset as u64, bytes: bytes[offset..end].to_vec() }
}
