//! Presents Raft groups to the [`Invariants`] as if each were one process. Raft's own invariants are lab 10's
//! concern. Provided code.

use super::batch::Batched;
use super::links::Numbering;
use crate::client::RequestId;
use crate::placement::GroupId;
use crate::rules::Invariants;
use raft::{Ask, Member, Message, Reply};
use simnet::{Coverage, NodeId, Violation};
use std::collections::BTreeMap;

/// The highest log index that any member of each group has applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Applied {
    numbering: Numbering,
    indexes: BTreeMap<GroupId, u64>,
}

impl Applied {
    pub fn new(numbering: Numbering) -> Self {
        Applied { numbering, indexes: BTreeMap::new() }
    }

    /// Records how far the member on `node` has got, and returns its group if no member has got as far before.
    /// Otherwise the member only shows a state that has already been checked or left.
    pub fn advance(&mut self, node: NodeId, member: &Member<Batched>) -> Option<GroupId> {
        let group = self.numbering.group(node);
        let highest = self.indexes.entry(group).or_default();
        if member.commit_index() <= *highest {
            return None;
        }
        *highest = member.commit_index();
        Some(group)
    }
}

impl Invariants {
    /// Checks each command or response in a message that `from` has sent to `to`.
    pub(crate) fn on_batch(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<Batched>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match message {
            Message::Request { tag, ask: Ask::DoAtLeastOnce(commands) } => {
                for (id, command) in ids_in_batch(*tag).zip(commands) {
                    self.on_request(from, id, command, coverage)?;
                }
            }
            Message::Reply { tag, reply: Reply::Done(responses) } => {
                for (id, response) in ids_in_batch(*tag).zip(responses) {
                    self.on_response(to, id, response, coverage)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns an id for each position in the batch `tag`. A command and its response have the same tag and position.
fn ids_in_batch(tag: u64) -> impl Iterator<Item = RequestId> {
    const POSITION_BITS: u32 = 20;
    let first_id = tag << POSITION_BITS;
    (first_id..).map(RequestId)
}
