//! Messages that are held until their receiver has won another election.
//!
//! A reply to a leader is dangerous when that server leads again, and uses the same slots or sequence numbers for
//! other values. The sample of old messages rarely keeps a reply for that long, and delivers it at a random moment.

use super::node_set::NodeSet;
use super::world::Packet;
use crate::node::NodeId;

/// The number of messages that are held for one server. Its latest ones are kept, because they concern the slots
/// that it has left undecided.
const MAX_PER_SERVER: usize = 8;

/// Copies of the messages that servers have sent to leaders.
#[derive(Clone, Default)]
pub(super) struct HeldMessages {
    /// The servers that currently act as leaders.
    leaders: NodeSet,
    /// The messages whose receiver has not been elected again yet, oldest first.
    waiting: Vec<Packet>,
    /// The messages whose receiver has been elected again, oldest first.
    released: Vec<Packet>,
}

impl HeldMessages {
    /// Holds a copy of `packet` if its receiver is a leader.
    pub fn offer(&mut self, packet: &Packet) {
        if self.leaders.contains(packet.to) {
            push_bounded(&mut self.waiting, packet.clone());
        }
    }

    /// Records whether `node` is a leader, and releases its messages if it has just become one.
    pub fn observe(&mut self, node: NodeId, leads: bool) {
        if !leads {
            self.leaders = self.leaders.without(NodeSet::only(node));
        } else if !self.leaders.contains(node) {
            self.leaders = self.leaders.with(node);
            for packet in self.waiting.extract_if(.., |packet| packet.to == node) {
                push_bounded(&mut self.released, packet);
            }
        }
    }

    /// Returns the messages from before the latest election of `node`, or nothing if it is not a leader.
    pub fn released_to(&self, node: NodeId) -> Vec<Packet> {
        if !self.leaders.contains(node) {
            return Vec::new();
        }
        self.released.iter().filter(|packet| packet.to == node).cloned().collect()
    }
}

/// Appends `packet`, and removes the oldest message to its receiver if there are too many.
fn push_bounded(packets: &mut Vec<Packet>, packet: Packet) {
    let count = packets.iter().filter(|other| other.to == packet.to).count();
    if count == MAX_PER_SERVER
        && let Some(oldest) = packets.iter().position(|other| other.to == packet.to)
    {
        packets.remove(oldest);
    }
    packets.push(packet);
}
