//! The `SHARDS` commands, which show the placement and add and remove groups. Provided code.
//!
//! A shard that starts moving to a group without a leader is unavailable until that group has one. A change is
//! therefore made only after every group has responded, and it succeeds only when all its moves have finished.
//! If a move has to wait for disk space, the command fails with that reason, and the change continues without it.
//!
//! A forced removal is for a [lost group](super::lost_group). It needs only the directory and the sources of the moves
//! to that group, and does not wait for other moves.

use super::command::Admin;
use super::dispatch::Dispatcher;
use super::first_start::{FirstStarts, awaits_member};
use super::identity::Mismatch;
use super::move_guard::MoveGuard;
use crate::client::{Client, TaskId};
use crate::message::{DirectoryCommand, Response};
use crate::placement::{GroupId, Move, Placement, ShardId};
use crate::replicated::links::{Links, Numbering};
use serde::{Deserialize, Serialize};
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The highest group number. Every node has a fixed list of all nodes that can ever exist.
pub(super) const MAX_GROUP: u32 = 32;
/// The number of gateways that a cluster can have. Their node ids come first.
pub(super) const MAX_GATEWAYS: u32 = 3;
pub(super) const NUMBERING: Numbering = Numbering { first: MAX_GATEWAYS, group_size: 3 };
/// How long `SHARDS PLACEMENT` looks for the leaders.
const LEADER_SEARCH_TIME: Duration = Duration::from_secs(2);
/// How long a change waits for disk space before its command fails.
const SPACE_TIMEOUT: Duration = Duration::from_secs(5);

/// The reply to every `SHARDS` command, which is sent as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Report {
    /// The group that has been added or removed.
    pub changed: Option<GroupId>,
    balanced: bool,
    groups: Vec<GroupReport>,
    moves: Vec<Move>,
    /// Why the placement is not getting closer to being balanced, or a group has not started, and what to do about it.
    #[serde(default)]
    waiting: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct GroupReport {
    group: GroupId,
    /// `directory`, `storage`, `leaving`, or `lost` if the group does not have the store's data.
    role: String,
    leader: Option<String>,
    shards: Vec<ShardId>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "group  role       leader  count  shards")?;
        for GroupReport { group, role, leader, shards } in &self.groups {
            let leader = leader.as_deref().unwrap_or("none");
            let count = shards.len();
            write!(f, "\n{:<5}  {role:<9}  {leader:<6}  {count:>5}", group.0)?;
            let mut separator = "  ";
            for shard in shards {
                write!(f, "{separator}{}", shard.0)?;
                separator = " ";
            }
        }
        for Move { shard, to, .. } in &self.moves {
            write!(f, "\nshard {} is moving to group {}", shard.0, to.0)?;
        }
        if let Some(reason) = &self.waiting {
            write!(f, "\n{reason}")?;
        }
        Ok(())
    }
}

/// The groups that the gateway refuses to use.
type Mismatches = BTreeMap<GroupId, Mismatch>;

/// An addition or a removal that has not been sent to the directory yet.
struct Change {
    group: GroupId,
    command: DirectoryCommand,
}

/// How far a command has got with its change. `SHARDS PLACEMENT` makes none, so it stays in `Preparing`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// The command gets the placement, and looks for the leaders of the groups. A forced removal stays in this phase
    /// until its group is retired.
    Preparing,
    /// The `Join` or `Leave` of this group has been sent to the directory.
    Sent(GroupId),
    /// The directory has accepted the change of this group. The command queries it until the moves have finished.
    Accepted(GroupId),
}

/// The state of a command's latest request to the directory. A command has at most one request in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Request {
    /// No request is in flight, and no response is stored.
    Idle,
    InFlight(TaskId),
    Answered(Response),
}

/// A `SHARDS` command in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct AdminTask {
    admin: Admin,
    /// When the command began.
    since: Time,
    /// How long the command waits for leaders before it gives up.
    timeout: Duration,
    phase: Phase,
    request: Request,
    /// The groups whose leaders the command is still looking for.
    pub needed: BTreeSet<GroupId>,
}

impl AdminTask {
    pub fn new(admin: Admin, since: Time, timeout: Duration) -> Self {
        AdminTask {
            admin,
            since,
            timeout,
            phase: Phase::Preparing,
            request: Request::Idle,
            needed: BTreeSet::new(),
        }
    }

    pub fn is_adding(&self) -> bool {
        matches!(self.admin, Admin::Add(_))
    }

    /// Returns the request that the directory has not answered yet, if there is one.
    pub fn request_in_flight(&self) -> Option<TaskId> {
        match self.request {
            Request::InFlight(task) => Some(task),
            Request::Idle | Request::Answered(_) => None,
        }
    }

    /// Stores the directory's response to the request in flight, for the next [`poll`](Self::poll).
    pub fn on_response(&mut self, response: Response) {
        if let Phase::Sent(group) = self.phase
            && matches!(response, Response::Placement(_))
        {
            self.phase = Phase::Accepted(group);
        }
        self.request = Request::Answered(response);
    }

    /// Makes progress, and returns the report once the command is complete. `listed` holds the groups whose
    /// addresses the gateway knows, and `mismatches` those that it refuses to use.
    pub fn poll(
        &mut self,
        client: &mut Client,
        dispatcher: &mut Dispatcher,
        listed: &BTreeSet<GroupId>,
        mismatches: &Mismatches,
        now: Time,
    ) -> Result<Option<Report>, String> {
        if let Some(mismatch) = mismatches.get(&GroupId::DIRECTORY) {
            return Err(mismatch.to_string());
        }
        if let Admin::ForceRemove(group) = self.admin {
            return self.poll_forced_removal(group, client, dispatcher, mismatches, now);
        }

        self.check_space(&dispatcher.moves, now)?;
        let Some(placement) = self.poll_placement(client, &dispatcher.first_starts, now)? else {
            return Ok(None);
        };
        let change = self.unsent_change(&placement, listed, mismatches)?;

        let groups = involved_groups(&placement, change.as_ref());
        self.find_leaders(&groups, &mut dispatcher.links);

        if let Some(change) = change {
            for group in &groups {
                if let Some(mismatch) = mismatches.get(group) {
                    return Err(format!("{mismatch}{}", advice_to_force(*group, &placement)));
                }
            }
            self.send_if_all_have_leaders(change, &placement, client, listed, &dispatcher.first_starts, now)?;
            return Ok(None);
        }
        if !self.needed.is_empty() && now < self.since + LEADER_SEARCH_TIME {
            return Ok(None);
        }
        Ok(Some(self.report(&placement, groups, dispatcher, mismatches)))
    }

    /// Cancels the moves to `group`, and then retires it. A move that begins between those steps is canceled too.
    fn poll_forced_removal(
        &mut self,
        group: GroupId,
        client: &mut Client,
        dispatcher: &mut Dispatcher,
        mismatches: &Mismatches,
        now: Time,
    ) -> Result<Option<Report>, String> {
        let mut next = DirectoryCommand::Query;
        match self.take_response() {
            Some(Response::Refused(why)) => return Err(why),
            Some(Response::Placement(placement)) => {
                let mut others = involved_groups(&placement, None);
                others.remove(&group);
                self.find_leaders(&others, &mut dispatcher.links);

                let is_unused = dispatcher.recalls.poll(group, &placement, client, &mut dispatcher.links)?;
                if is_unused && !placement.retired.contains(&group) {
                    next = DirectoryCommand::Leave(group);
                } else if is_unused {
                    self.phase = Phase::Accepted(group);
                    if self.needed.is_empty() || now >= self.since + LEADER_SEARCH_TIME {
                        return Ok(Some(self.report(&placement, others, dispatcher, mismatches)));
                    }
                }
            }
            _ => {}
        }

        if now >= self.since + self.timeout.max(2 * LEADER_SEARCH_TIME) {
            let GroupId(silent) = dispatcher.recalls.awaited_source(group).unwrap_or(GroupId::DIRECTORY);
            return Err(format!(
                "the removal is incomplete, because group {silent} has not responded in time; next: check `shards placement`, and repeat the command"
            ));
        }
        self.send_unless_in_flight(next, client);
        Ok(None)
    }

    /// Removes and returns the directory's response, if one is stored.
    fn take_response(&mut self) -> Option<Response> {
        match std::mem::replace(&mut self.request, Request::Idle) {
            Request::Answered(response) => Some(response),
            unanswered => {
                self.request = unanswered;
                None
            }
        }
    }

    /// Sends `command` to the directory, unless an earlier request is still in flight.
    fn send_unless_in_flight(&mut self, command: DirectoryCommand, client: &mut Client) {
        if self.request_in_flight().is_none() {
            self.request = Request::InFlight(client.administer(command));
        }
    }

    /// Returns the group whose `Join` or `Leave` has been sent.
    fn changed_group(&self) -> Option<GroupId> {
        match self.phase {
            Phase::Preparing => None,
            Phase::Sent(group) | Phase::Accepted(group) => Some(group),
        }
    }

    /// Returns whether the command has waited for too long to make its change, or to get a placement.
    fn has_timed_out(&self, now: Time) -> bool {
        self.phase == Phase::Preparing && now >= self.since + self.timeout
    }

    /// Fails if the directory has accepted the change, and a move has waited too long for disk space.
    fn check_space(&self, moves: &MoveGuard, now: Time) -> Result<(), String> {
        if let Phase::Accepted(GroupId(group)) = self.phase
            && let Some(shortage) = moves.shortage()
            && now >= self.since.max(shortage.since) + SPACE_TIMEOUT
        {
            let change = if self.is_adding() { "addition" } else { "removal" };
            return Err(format!(
                "the {change} of group {group} has begun and will continue by itself, but {shortage}"
            ));
        }
        Ok(())
    }

    /// Returns the placement that the command needs, or queries the directory for it. After a change, only a
    /// balanced placement will do.
    fn poll_placement(
        &mut self,
        client: &mut Client,
        first_starts: &FirstStarts,
        now: Time,
    ) -> Result<Option<Placement>, String> {
        match &self.request {
            Request::Answered(Response::Refused(why)) => return Err(why.clone()),
            Request::Answered(Response::Placement(placement))
                if self.phase == Phase::Preparing || placement.is_balanced() =>
            {
                if let Some(group) = self.changed_group()
                    && self.is_adding()
                    && !placement.groups.contains(&group)
                {
                    return Err(format!("group {} was added, but another command has removed it", group.0));
                }
                return Ok(Some(Placement::clone(placement)));
            }
            _ => {}
        }

        if self.has_timed_out(now) {
            return Err(first_starts.explain(GroupId::DIRECTORY, self.timeout));
        }
        self.send_unless_in_flight(DirectoryCommand::Query, client);
        Ok(None)
    }

    /// Returns the change that the command has yet to send, if there is one.
    fn unsent_change(
        &self,
        placement: &Placement,
        listed: &BTreeSet<GroupId>,
        mismatches: &Mismatches,
    ) -> Result<Option<Change>, String> {
        if self.phase != Phase::Preparing {
            return Ok(None);
        }
        match self.admin {
            Admin::Placement => Ok(None),
            Admin::Remove(group) | Admin::ForceRemove(group) => {
                Ok(Some(Change { group, command: DirectoryCommand::Leave(group) }))
            }
            Admin::Add(group) => {
                let group = group.unwrap_or_else(|| first_unused(placement, mismatches));
                if !(1..=MAX_GROUP).contains(&group.0) {
                    return Err(format!("a group's number must be 1–{MAX_GROUP}, got {}", group.0));
                }
                if !listed.contains(&group) {
                    return Err(unlisted(group));
                }
                Ok(Some(Change { group, command: DirectoryCommand::Join(group) }))
            }
        }
    }

    /// Records in `needed` which of `groups` have not had a leader since the command began, and probes those.
    fn find_leaders(&mut self, groups: &BTreeSet<GroupId>, links: &mut Links) {
        self.needed.clear();
        for &group in groups {
            if links.find_leader(group, self.since).is_none() {
                self.needed.insert(group);
            }
        }
    }

    /// Sends `change` to the directory unless a group is still needed. Fails if waiting for that group is pointless.
    fn send_if_all_have_leaders(
        &mut self,
        change: Change,
        placement: &Placement,
        client: &mut Client,
        listed: &BTreeSet<GroupId>,
        first_starts: &FirstStarts,
        now: Time,
    ) -> Result<(), String> {
        match self.needed.first() {
            Some(group) if !listed.contains(group) => Err(unlisted(*group)),
            Some(group) if self.has_timed_out(now) => {
                let reason = first_starts.explain(*group, self.timeout);
                Err(format!("nothing was changed, because {reason}{}", advice_to_force(*group, placement)))
            }
            Some(_) => Ok(()),
            None => {
                self.phase = Phase::Sent(change.group);
                self.request = Request::InFlight(client.administer(change.command));
                Ok(())
            }
        }
    }

    fn report(
        &self,
        placement: &Placement,
        groups: BTreeSet<GroupId>,
        dispatcher: &mut Dispatcher,
        mismatches: &Mismatches,
    ) -> Report {
        let balanced = placement.is_balanced();
        let waiting = if balanced {
            self.needed
                .iter()
                .find_map(|group| dispatcher.first_starts.awaited_member(*group))
                .map(awaits_member)
        } else if let Some(shortage) = dispatcher.moves.shortage() {
            Some(shortage.to_string())
        } else {
            self.unavailable_group(placement, mismatches, &dispatcher.first_starts)
        };

        let mut group_reports = Vec::new();
        for group in groups {
            let leader = dispatcher.links.find_leader(group, self.since);
            let shards =
                placement.layout.all_shards().filter(|shard| placement.assignment(*shard).owner == group);
            group_reports.push(GroupReport {
                group,
                role: role(group, placement, mismatches).to_string(),
                leader: leader.map(|member| NUMBERING.name(member)),
                shards: shards.collect(),
            });
        }

        let moves = placement.pending_moves().map(|(_source, pending)| pending).collect();
        Report { changed: self.changed_group(), balanced, groups: group_reports, moves, waiting }
    }

    /// Describes a group without a leader that the moves are waiting for, if there is one.
    fn unavailable_group(
        &self,
        placement: &Placement,
        mismatches: &Mismatches,
        first_starts: &FirstStarts,
    ) -> Option<String> {
        let group = match placement.pending_moves().next() {
            Some((source, _)) if self.needed.contains(&source) => source,
            Some((_, pending)) if self.needed.contains(&pending.to) => pending.to,
            Some(_) => return None,
            None => *self.needed.first()?,
        };
        let reason = match mismatches.get(&group) {
            Some(mismatch) => mismatch.to_string(),
            None => first_starts.explain(group, LEADER_SEARCH_TIME),
        };
        Some(format!("moves are waiting, because {reason}{}", advice_to_force(group, placement)))
    }
}

fn owns_shards(group: GroupId, placement: &Placement) -> bool {
    placement.shards.iter().any(|assignment| assignment.owner == group)
}

/// Returns the end of an error about an unavailable group, which is empty unless a forced removal may help.
fn advice_to_force(group: GroupId, placement: &Placement) -> String {
    if !placement.uses(group) || owns_shards(group, placement) {
        return String::new();
    }
    format!(", or, if they are lost for good, run `shards remove-group {} --force`", group.0)
}

/// Returns the directory, the groups that `placement` uses, and the group that `change` adds.
fn involved_groups(placement: &Placement, change: Option<&Change>) -> BTreeSet<GroupId> {
    let known = placement.groups.union(&placement.retired).copied();
    let mut groups: BTreeSet<GroupId> = known.filter(|group| placement.uses(*group)).collect();
    groups.insert(GroupId::DIRECTORY);
    // The directory refuses a retired group, so its members need not run.
    if let Some(Change { group, command: DirectoryCommand::Join(_) }) = change
        && !placement.retired.contains(group)
    {
        // The last member cannot be removed, so if it is lost before it gets a shard, it must not prevent an addition.
        if placement.groups.len() == 1
            && let Some(last) = placement.groups.first()
            && !owns_shards(*last, placement)
        {
            groups.remove(last);
        }
        groups.insert(*group);
    }
    groups
}

fn role(group: GroupId, placement: &Placement, mismatches: &Mismatches) -> &'static str {
    if group == GroupId::DIRECTORY {
        "directory"
    } else if mismatches.contains_key(&group) {
        "lost"
    } else if placement.retired.contains(&group) {
        "leaving"
    } else {
        "storage"
    }
}

/// Returns the lowest number that a new group can have. An addition that has failed may have bound a number to
/// data directories that have since been deleted.
fn first_unused(placement: &Placement, mismatches: &Mismatches) -> GroupId {
    let mut group = GroupId(1);
    while placement.groups.contains(&group)
        || placement.retired.contains(&group)
        || matches!(mismatches.get(&group), Some(Mismatch::Lost(_)))
    {
        group.0 += 1;
    }
    group
}

/// Returns a list such as `g2m1, g2m3`.
pub(super) fn member_names(members: &BTreeSet<NodeId>) -> String {
    members.iter().map(|member| NUMBERING.name(*member)).collect::<Vec<_>>().join(", ")
}

pub(super) fn unlisted(GroupId(group): GroupId) -> String {
    format!(
        "the gateway's --nodes list lacks group {group}; next: add its 3 members, and restart the gateway"
    )
}
