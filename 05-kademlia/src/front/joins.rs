//! Recognizes joining nodes in the messages that a node receives. Provided code.
//!
//! A node joins by looking up its own id (§2.3). Members repeat that lookup later, so it counts only if this node
//! first learned of the sender through the sender's own request.

use crate::id::Id;
use crate::message::Message;
use std::collections::BTreeMap;

/// The maximum number of nodes that are remembered. Further joins are not reported.
const MAX_NODES: usize = 100_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    New,
    Member,
}

/// The nodes that have appeared in a message.
#[derive(Default)]
pub(super) struct Joins(BTreeMap<Id, Status>);

impl Joins {
    /// Returns the id of the sender of `message`, if that node is joining.
    pub fn observe(&mut self, message: &Message) -> Option<Id> {
        if let Some((_, sender)) = message.asker() {
            self.remember(sender, Status::New);
        }
        match message {
            Message::Pong { me, .. } => self.remember(*me, Status::Member),
            Message::Nodes { nodes, .. } => {
                for contact in nodes {
                    self.remember(contact.id, Status::Member);
                }
            }
            Message::FindNode { me, target, .. } if me == target && self.0.get(me) == Some(&Status::New) => {
                self.0.insert(*me, Status::Member);
                return Some(*me);
            }
            _ => {}
        }
        None
    }

    fn remember(&mut self, id: Id, status: Status) {
        if id != Id::CLIENT && self.0.len() < MAX_NODES {
            self.0.entry(id).or_insert(status);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_node_joins() {
        let [rpc, old, new] = [1, 2, 3].map(|byte| Id([byte; 20]));
        let mut joins = Joins::default();
        joins.observe(&Message::Pong { rpc, me: old });
        joins.observe(&Message::Ping { rpc, me: new });
        joins.observe(&Message::Pong { rpc, me: new });

        let joined =
            [old, Id::CLIENT, new, new].map(|me| joins.observe(&Message::FindNode { rpc, me, target: me }));

        assert_eq!(joined, [None, None, Some(new), None]);
    }
}
