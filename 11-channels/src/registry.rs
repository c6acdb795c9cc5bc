//! The registry, which lists the receivers of each channel. It is a [`StateMachine`] that lab 10's Raft
//! replicates.
//!
//! Messages do not pass through the registry, so its log grows only when a receiver opens, closes or fails.
//! The exception is exactly-once delivery, in which a receiver claims each message here.

use crate::message::{End, Id};
use serde::{Deserialize, Serialize};
use simnet::{NodeId, StateMachine};
use std::collections::BTreeMap;

/// A command that changes the registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Command {
    /// Registers a receiver.
    Open {
        /// The channel's name.
        channel: String,
        /// The receiver's id.
        end: End,
        /// The capacity of its buffer, in messages.
        capacity: u32,
    },
    /// Removes a receiver.
    Close {
        /// The channel's name.
        channel: String,
        /// The receiver's id.
        end: End,
    },
    /// Removes the receivers of a node that is suspected to have failed.
    Evict {
        /// The suspected node.
        node: NodeId,
        /// The suspected incarnation. Receivers of later incarnations are kept.
        life: u64,
    },
    /// Requests for receivers the exclusive right to deliver these exactly-once messages.
    Claim(Vec<Claim>),
}

/// A receiver's request for the exclusive right to pass an exactly-once message to its application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Claim {
    /// The message's id.
    pub id: Id,
    /// The sender's watermark: its messages below this number have an outcome, and can no longer be claimed.
    pub settled: u64,
    /// The receiver that makes the claim.
    pub by: End,
    /// The attempt that delivered the message. One receiver can get the same message in several attempts.
    pub attempt: u64,
}

/// The registry's response to a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The command was applied, or had no effect.
    Done,
    /// For each claim in the command, whether its receiver was granted the exclusive right to deliver the
    /// message.
    Claimed(Vec<bool>),
}

/// The maximum number of claims stored per sending node. Beyond it, the oldest message counts as settled, so
/// further claims for it are refused.
const MAX_CLAIMS: usize = 100_000;

/// Records which receiver may deliver each exactly-once message of one sending node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Claims {
    /// The sender's latest known incarnation.
    life: u64,
    /// The highest watermark that this incarnation has reported. Its messages below this number have an
    /// outcome, and can no longer be claimed.
    settled: u64,
    /// The receiver and attempt that own each message, by message number.
    owners: BTreeMap<u64, (End, u64)>,
}

/// The replicated state: the receivers of each channel, and the claims on exactly-once messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Registry {
    /// The receivers of each channel, with their capacities.
    channels: BTreeMap<String, BTreeMap<End, u32>>,
    /// The latest incarnation in which each node has opened a receiver.
    lives: BTreeMap<NodeId, u64>,
    claims: BTreeMap<NodeId, Claims>,
    /// A counter that increases whenever the receivers change.
    changes: u64,
}

impl Registry {
    /// Returns the receivers of a channel in the order of their ids, with the capacities of their buffers.
    pub fn receivers(&self, channel: &str) -> impl Iterator<Item = (End, u32)> + '_ {
        self.channels.get(channel).into_iter().flatten().map(|(end, capacity)| (*end, *capacity))
    }

    /// Returns all receivers on a node, with their channels.
    pub fn receivers_on(&self, node: NodeId) -> impl Iterator<Item = (&str, End)> + '_ {
        self.channels.iter().flat_map(move |(channel, ends)| {
            ends.keys().filter(move |end| end.node == node).map(move |end| (channel.as_str(), *end))
        })
    }

    /// Returns a counter that increases whenever the receivers change, so that callers can detect changes
    /// cheaply.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Registers the receiver `end` on `channel`, with its buffer's capacity.
    ///
    /// The command is ignored if `end` is from an older incarnation than the one in `lives` for its node.
    /// Otherwise its incarnation becomes the latest, and the node's receivers from older incarnations are
    /// removed from all channels. Other receivers of the same incarnation are kept.
    ///
    /// `changes` must increase whenever a receiver is registered, because nodes watch it to notice new
    /// receivers.
    fn open(&mut self, channel: String, end: End, capacity: u32) {
        // solution: begin — Part A: register a receiver
        let life = self.lives.entry(end.node).or_default();
        if end.life < *life {
            // The node has restarted since it sent this command, so the receiver no longer exists.
            return;
        }
        *life = end.life;
        self.remove(|other| other.node == end.node && other.life < end.life);
        self.channels.entry(channel).or_default().insert(end, capacity);
        self.changes += 1;
        // solution: end
    }

    /// Removes all receivers for which `is_gone` is true, and then all channels without receivers.
    fn remove(&mut self, is_gone: impl Fn(&End) -> bool) {
        let before: usize = self.channels.values().map(BTreeMap::len).sum();
        self.channels.retain(|_, ends| {
            ends.retain(|end, _| !is_gone(end));
            !ends.is_empty()
        });
        let after: usize = self.channels.values().map(BTreeMap::len).sum();
        if after < before {
            self.changes += 1;
        }
    }

    /// Returns whether a receiver's claim on an exactly-once message is granted, and keeps the number of
    /// stored claims within [`MAX_CLAIMS`].
    fn claim_one(&mut self, claim: Claim) -> bool {
        let is_granted = self.claim(claim);
        if let Some(claims) = self.claims.get_mut(&claim.id.node)
            && claims.owners.len() > MAX_CLAIMS
            && let Some((oldest, _)) = claims.owners.pop_first()
        {
            claims.settled = claims.settled.max(oldest + 1);
        }
        is_granted
    }

    /// Returns whether the claim is granted. At most one attempt is ever granted a message.
    ///
    /// The first claim for a message is granted. Repeating it, with the same receiver and attempt, is granted
    /// again. Any other claim is refused, even one by the same receiver for a different attempt.
    ///
    /// A claim from a newer incarnation of the sender resets that sender's `claims`, and a claim from an
    /// older one is refused without any effect. Within an incarnation, `claims.settled` is the highest
    /// watermark seen. Claims for messages below it are refused, and their owners are discarded.
    fn claim(&mut self, claim: Claim) -> bool {
        let Claim { id, settled, by, attempt } = claim;
        let claims = self.claims.entry(id.node).or_default();
        // solution: begin — Part D: grant a claim to one receiver
        if id.life > claims.life {
            *claims = Claims { life: id.life, ..Claims::default() };
        }
        if id.life == claims.life {
            claims.settled = claims.settled.max(settled);
        }
        if id.life < claims.life || id.number < claims.settled {
            // The sender no longer waits for this message, and the record of which receiver was granted it
            // may have been discarded.
            return false;
        }

        while claims.owners.first_key_value().is_some_and(|(number, _)| *number < claims.settled) {
            claims.owners.pop_first();
        }
        let owner = claims.owners.entry(id.number).or_insert((by, attempt));
        *owner == (by, attempt)
        // solution: end
    }
}

impl StateMachine for Registry {
    type Command = Command;
    type Response = Response;

    fn apply(&mut self, command: Command) -> Response {
        match command {
            Command::Open { channel, end, capacity } => self.open(channel, end, capacity),
            Command::Close { end, .. } => self.remove(|other| *other == end),
            Command::Evict { node, life } => self.remove(|end| end.node == node && end.life <= life),
            Command::Claim(claims) => {
                let mut granted = Vec::new();
                for claim in claims {
                    granted.push(self.claim_one(claim));
                }
                return Response::Claimed(granted);
            }
        }
        Response::Done
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("the registry is serializable")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        simnet::encoding::from_bytes(snapshot)
            .map_err(|error| format!("invalid registry in the snapshot: {error}"))
    }
}
