//! Merges the envelopes of a broadcast into one multicast datagram. This module does no I/O.
//!
//! A process sends to one node at a time, and each send has its own message ID and vector clock. The envelopes of a
//! broadcast differ only in those, so one datagram can carry the first envelope and a list of [`Recipient`] entries, from
//! which each receiver restores its own envelope.
//!
//! | bytes | field |
//! |---|---|
//! | 4 | [`MAGIC`] |
//! | … | the run ID and the list of recipients, encoded with postcard |
//! | … | the [frame](super::frame) of the first envelope |

use super::frame::{Envelope, Frame};
use super::transport::{Identity, Rejection};
use serde::{Deserialize, Serialize};
use simnet_core::NodeId;

/// Distinguishes a multicast datagram from one that starts with a frame.
const MAGIC: &[u8] = b"MSIM";

/// One receiver of a broadcast.
#[derive(Serialize, Deserialize)]
struct Recipient {
    to: NodeId,
    /// How much its message ID, and the sender's entry in its vector clock, exceed those of the first envelope.
    offset: u64,
}

/// Equal messages to different nodes.
pub(super) struct Broadcast {
    first: Envelope,
    recipients: Vec<Recipient>,
}

impl Broadcast {
    pub fn new(to: NodeId, first: Envelope) -> Self {
        Broadcast { first, recipients: vec![Recipient { to, offset: 0 }] }
    }

    /// Adds `envelope` if it is a copy for another node. Returns whether it was added.
    pub fn add(&mut self, to: NodeId, envelope: &Envelope) -> bool {
        let offset = envelope.id.wrapping_sub(self.first.id);
        let is_new_receiver = self.recipients.iter().all(|recipient| recipient.to != to);
        let is_copy = is_new_receiver && restore(self.first.clone(), offset) == *envelope;
        if is_copy {
            self.recipients.push(Recipient { to, offset });
        }
        is_copy
    }

    /// Returns the datagram for the nodes of the run `run`.
    pub fn encode(self, run: u64) -> Vec<u8> {
        let header = postcard::to_vec(&(run, &self.recipients)).expect("the header is plain data");
        [MAGIC, &header, &Frame::Letter(self.first).encode()].concat()
    }
}

/// Returns the envelope that follows `first` by `offset` events of its sender.
fn restore(mut first: Envelope, offset: u64) -> Envelope {
    first.id = first.id.wrapping_add(offset);
    if let Some(own_entry) = first.clock.get_mut(first.from.index()) {
        *own_entry = own_entry.wrapping_add(offset);
    }
    first
}

/// Returns whether `datagram` is in the format of this module.
pub(super) fn is_multicast(datagram: &[u8]) -> bool {
    datagram.starts_with(MAGIC)
}

/// Returns the envelope for this node in a multicast datagram, or `None` if the datagram is only for other nodes.
pub(super) fn decode(identity: &Identity, datagram: &[u8]) -> Result<Option<Envelope>, Rejection> {
    let malformed = || Rejection::Datagram(datagram.len());
    let body = datagram.strip_prefix(MAGIC).ok_or_else(malformed)?;
    let ((run, recipients), frame): ((u64, Vec<Recipient>), _) =
        postcard::take_from_bytes(body).map_err(|_| malformed())?;
    let Frame::Letter(first) = Frame::decode(frame)? else { return Err(malformed()) };

    if run != identity.run || first.from.0 >= identity.nodes || first.clock.len() != identity.nodes as usize {
        return Err(Rejection::OtherCluster(first.from));
    }
    let own_entry = recipients.iter().find(|recipient| recipient.to == identity.me);
    Ok(own_entry.map(|recipient| restore(first, recipient.offset)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn envelope(id: u64, message: u8) -> Envelope {
        Envelope { from: NodeId(1), id, clock: vec![3, id, 5, 0], message: vec![message] }
    }

    fn identity(me: u32) -> Identity {
        Identity { run: 9, me: NodeId(me), nodes: 4, life: 1 }
    }

    #[test]
    fn each_receiver_restores_its_own_envelope() {
        let mut broadcast = Broadcast::new(NodeId(0), envelope(70, 42));
        assert!(!broadcast.add(NodeId(0), &envelope(71, 42)), "the same receiver");
        assert!(!broadcast.add(NodeId(2), &envelope(71, 43)), "another message");
        // The sender has sent message 71 to itself.
        assert!(broadcast.add(NodeId(2), &envelope(72, 42)));

        let datagram = broadcast.encode(9);
        let received = |me| decode(&identity(me), &datagram).unwrap();
        assert_eq!([0, 2, 3].map(received), [Some(envelope(70, 42)), Some(envelope(72, 42)), None]);
    }

    #[test]
    fn truncated_datagrams_and_those_of_other_runs_are_refused() {
        let datagram = Broadcast::new(NodeId(0), envelope(70, 42)).encode(9);
        for length in 0..datagram.len() {
            assert!(decode(&identity(0), &datagram[..length]).is_err(), "{length} bytes");
        }
        assert!(decode(&Identity { run: 8, ..identity(0) }, &datagram).is_err());
    }
}
