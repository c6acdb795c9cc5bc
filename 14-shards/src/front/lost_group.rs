//! Cancels the moves to a group that is lost, as far as their sources can [recall](super::handover) the shards.
//! Provided code.

use crate::client::{Client, RequestId};
use crate::message::{Command, Response, ServiceCommand};
use crate::placement::{GroupId, Move, Placement, ShardId};
use crate::replicated::links::Links;
use std::collections::BTreeMap;

/// What the cancellation of a move is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    /// The source's response to `Recall`.
    Recalling,
    /// The directory's response to `CancelMove`.
    Canceling,
    /// Nothing, because the source has refused.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Recall {
    source: GroupId,
    pending: Move,
    step: Step,
}

/// The moves that a gateway is canceling, by the id under which it sends their commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Recalls(BTreeMap<RequestId, Recall>);

impl Recalls {
    /// Begins to cancel every move to `group`, unless that has begun. Returns whether `placement` has none left.
    ///
    /// # Errors
    /// Fails if the group may have the only current copy of a shard.
    pub fn poll(
        &mut self,
        group: GroupId,
        placement: &Placement,
        client: &mut Client,
        links: &mut Links,
    ) -> Result<bool, String> {
        let owned: Vec<ShardId> = placement
            .layout
            .all_shards()
            .filter(|shard| placement.assignment(*shard).owner == group)
            .collect();
        if !owned.is_empty() {
            return Err(refusal(group, "owns", &owned));
        }

        let mut refused = Vec::new();
        let mut is_waiting = false;
        for (source, pending) in placement.pending_moves().filter(|(_, pending)| pending.to == group) {
            match self.0.values().find(|recall| recall.pending == pending) {
                Some(Recall { step: Step::Refused, .. }) => refused.push(pending.shard),
                Some(_) => is_waiting = true,
                None => {
                    // A source that has never had a command does not know its shards yet.
                    links.push(
                        client.reserve_request_id(),
                        source,
                        Command::Bootstrap(source, placement.layout),
                    );
                    let id = client.reserve_request_id();
                    links.push(
                        id,
                        source,
                        Command::Service(ServiceCommand::Recall(pending.shard, pending.epoch)),
                    );
                    self.0.insert(id, Recall { source, pending, step: Step::Recalling });
                    is_waiting = true;
                }
            }
        }

        if is_waiting || refused.is_empty() {
            return Ok(!is_waiting);
        }
        self.0.retain(|_, recall| recall.pending.to != group || recall.step != Step::Refused);
        Err(refusal(group, "may already have accepted writes to the moving", &refused))
    }

    /// Returns the source of a move to `group` that has not responded to its `Recall`, if there is one.
    pub fn awaited_source(&self, group: GroupId) -> Option<GroupId> {
        let recall =
            self.0.values().find(|recall| recall.pending.to == group && recall.step == Step::Recalling)?;
        Some(recall.source)
    }

    /// Handles the response to any request.
    pub fn on_response(&mut self, id: RequestId, response: &Response, links: &mut Links) {
        let Some(recall) = self.0.get_mut(&id) else { return };
        match (recall.step, response) {
            (Step::Recalling, Response::Ok) => {
                recall.step = Step::Canceling;
                let command = ServiceCommand::CancelMove(recall.pending.shard, recall.pending.epoch);
                links.push(id, GroupId::DIRECTORY, Command::Service(command));
            }
            (Step::Recalling, Response::Refused(_)) => recall.step = Step::Refused,
            _ => {
                self.0.remove(&id);
            }
        }
    }
}

fn refusal(GroupId(group): GroupId, relation: &str, shards: &[ShardId]) -> String {
    let noun = if shards.len() == 1 { "shard" } else { "shards" };
    let numbers: Vec<String> = shards.iter().map(|shard| shard.0.to_string()).collect();
    format!(
        "removing group {group} by force could lose data, because it {relation} {noun} {}; \
         next: run at least 2 of its members on their own data directories, and remove it without --force",
        numbers.join(", ")
    )
}
