//! One message of a node, and its description in the words of the space-time diagram.

use serde_json::Value;
use simnet_core::diagram::Outline;
use simnet_core::labels::checked_label;
use simnet_core::record::body_of;
use simnet_core::trace::{Event, Header, Kind, Name, Trace};
use simnet_core::{Message, Names, NodeId, WorldKind};

/// A message that encodes to more bytes is shown by its size, because converting it would slow the node down.
const MAX_DESCRIBED_BYTES: usize = 4 << 10;
/// The maximum length of a description, in characters.
const WIDTH: usize = 100;

/// Whether the node has sent or received a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Sent,
    Received,
}

/// A message that the node has received from one peer, or has sent to one or more.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Exchange {
    pub direction: Direction,
    pub peers: Vec<NodeId>,
    pub name: &'static str,
    pub body: Option<Value>,
}

impl Exchange {
    pub fn new(direction: Direction, peer: NodeId, message: &impl Message, names: &[Name]) -> Self {
        let name = message.name();
        let body = match postcard::serialized_size(message) {
            Ok(bytes) if bytes > MAX_DESCRIBED_BYTES => Some(format!("({bytes} bytes)").into()),
            _ => match checked_label(&|| message.label(&Names::from_list(names))) {
                Some(label) if label.is_empty() => None,
                Some(label) => Some(label.into()),
                None => body_of(message, name),
            },
        };
        Exchange { direction, peers: vec![peer], name, body }
    }

    /// Returns whether `next` sends the same message to a further peer.
    pub fn is_continued_by(&self, next: &Exchange) -> bool {
        self.direction == Direction::Sent
            && next.direction == Direction::Sent
            && self.name == next.name
            && self.body == next.body
            && !self.peers.contains(&next.peers[0])
    }

    /// Returns the last line of a diagram that shows only this exchange of the node `me`, such as
    /// `p1 Prepare ballot=1.0 → a1 a2` or `p1→a1 Prepare ballot=1.0`.
    pub fn describe(&self, me: NodeId, names: &[Name]) -> String {
        let mut events = Vec::new();
        let mut add = |kind, id, node: NodeId, peer: NodeId| {
            events.push(Event {
                at: 0,
                seq: events.len() as u64,
                kind,
                node: names.get(node.index()).cloned(),
                peer: names.get(peer.index()).cloned(),
                id: Some(id),
                name: Some(self.name.into()),
                body: self.body.clone(),
                why: None,
                clock: None,
                label: None,
            });
        };
        for (id, &peer) in (0..).zip(&self.peers) {
            match self.direction {
                Direction::Sent => add(Kind::Send, id, me, peer),
                Direction::Received => {
                    add(Kind::Send, id, peer, me);
                    add(Kind::Deliver, id, me, peer);
                }
            }
        }

        let header = Header::of(WorldKind::Local.name(), "", 0, names, "");
        match Outline::of(&Trace { header, events }, usize::MAX).entries.last() {
            Some(entry) => entry.text_lines(WIDTH).join(" "),
            None => self.name.to_string(),
        }
    }
}
