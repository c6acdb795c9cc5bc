//! Recognizes the messages that travel as one multicast packet.
//!
//! A process sends to one node at a time. With `topology.multicast`, equal messages that it sends in a row, at one
//! instant and to different nodes, are one packet, which crosses each link once.

use crate::network::hub::Envelope;
use crate::node::NodeId;
use crate::node::process::Message;
use std::collections::BTreeMap;

/// The latest packet of a network with multicast.
#[derive(Clone, Debug)]
pub(super) struct Packet {
    from: NodeId,
    sent_us: u64,
    payload: Vec<u8>,
    /// The ID of the message for each receiver so far.
    receivers: BTreeMap<NodeId, u64>,
    /// For each link that the packet has entered, its arrival time at the other end or the reason for its loss.
    /// The network is a tree, so a packet enters a link in only one direction.
    pub crossed: BTreeMap<usize, Result<u64, &'static str>>,
}

impl Packet {
    /// Returns the packet that carries `envelope`: `latest` with one more receiver, or else a new packet.
    pub fn carrying<M: Message>(envelope: &Envelope<'_, M>, latest: Option<Packet>) -> Packet {
        let payload = postcard::to_vec(envelope.message).unwrap_or_default();
        let mut packet = match latest {
            Some(latest) if latest.can_carry(envelope, &payload) => latest,
            _ => Packet {
                from: envelope.from,
                sent_us: envelope.at.0,
                payload,
                receivers: BTreeMap::new(),
                crossed: BTreeMap::new(),
            },
        };
        packet.receivers.insert(envelope.to, envelope.id);
        packet
    }

    fn can_carry<M>(&self, envelope: &Envelope<'_, M>, payload: &[u8]) -> bool {
        // A message that the network duplicates is routed twice with the same ID.
        let is_sent_again = self.receivers.get(&envelope.to).is_some_and(|id| *id != envelope.id);
        self.from == envelope.from
            && self.sent_us == envelope.at.0
            && self.payload == payload
            && !is_sent_again
    }
}
