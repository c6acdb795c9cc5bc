//! Keeps a shard from staying frozen because its destination has no space, or is lost. Provided code.
//!
//! A frozen shard is unavailable, and it stops garbage collection in all groups, so deleting keys would not free the
//! space that its move is waiting for. The guard stands between the mover and the links, and does three things:
//!
//! - It lets a move begin only if the destination accepts writes.
//! - It [cancels](crate::message::ServiceCommand) a move whose destination has refused a page twice.
//! - It makes the source [withhold](super::handover) the last page until the destination has responded once more.
//!
//! It sends its own commands under the id of the mover's request, and ends with a response that the mover could also
//! have received because of another mover. A mover therefore needs no code for full disks.

use super::admin::member_names;
use crate::client::RequestId;
use crate::message::{Command, DirectoryCommand, Epoch, MoveCommand, Response, ServiceCommand};
use crate::placement::{GroupId, Move, Placement, ShardId};
use crate::replicated::links::Links;
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// How long a mover waits before it plans again, if its move may not begin.
const REPLAN_DELAY: Duration = Duration::from_millis(500);
/// How long a destination may take to respond to `CheckSpace`. It may have been removed and shut down.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a refused page waits for its second attempt. A member with a full disk compacts its log every 2 s, which
/// may free enough space.
const COMPACTION_DELAY: Duration = Duration::from_secs(3);
/// How long no move to a group begins after it has refused a page. A cancellation frees the pages that were copied,
/// so the next attempt would otherwise follow at once, and fail in the same way.
const FIRST_HOLD: Duration = Duration::from_secs(15);
/// The hold doubles with each move that fails, up to this limit.
const MAX_HOLD: Duration = Duration::from_mins(1);

/// A move that is waiting for space at its destination.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Shortage {
    shard: ShardId,
    group: GroupId,
    /// The members whose disks were full.
    members: BTreeSet<NodeId>,
    pub since: Time,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shortage { shard: ShardId(shard), group: GroupId(group), members, .. } = self;
        write!(
            f,
            "shard {shard} is waiting for space in group {group}, because the disk of {} is too full for it; \
             next: delete keys, enlarge the disks, or add another group and remove group {group}",
            member_names(members)
        )
    }
}

/// A period in which no move to a group begins.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Hold {
    members: BTreeSet<NodeId>,
    length: Duration,
    until: Time,
}

/// A move that the directory has recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Pending {
    source: GroupId,
    destination: GroupId,
    shard: ShardId,
    epoch: Epoch,
}

/// What a request of the mover is waiting for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Step {
    /// The response to the `CheckSpace` that precedes `BeginMove`.
    Checking { planned: Move, deadline: Time },
    /// The time to send a `Query` in place of `BeginMove`.
    Held { until: Time },
    /// The response to the `WithholdLastPage` that precedes `Freeze`.
    Withholding(Pending),
    /// The destination's response to the `Noop` that precedes `ReleaseLastPage`.
    Confirming(Pending),
    /// The response to `ReleaseLastPage`.
    Releasing,
    /// The response to the mover's own command.
    Moving { pending: Pending, is_install: bool, was_refused: bool },
    /// The time to send a refused `Install` again.
    Refused { pending: Pending, command: Command, until: Time },
    /// The response to `CancelInstall`.
    CancelingInstall { pending: Pending, is_install: bool },
    /// The response to `CancelFreeze`.
    CancelingFreeze(Pending),
    /// The response to `CancelMove`.
    CancelingMove,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MoveGuard {
    steps: BTreeMap<RequestId, Step>,
    holds: BTreeMap<GroupId, Hold>,
    shortage: Option<Shortage>,
}

impl MoveGuard {
    /// Returns the move that is waiting for space, if there is one.
    pub fn shortage(&self) -> Option<&Shortage> {
        self.shortage.as_ref()
    }

    /// Handles the mover's request to begin the move `planned`.
    pub fn begin(&mut self, id: RequestId, planned: Move, links: &mut Links, now: Time) {
        if let Some(hold) = self.holds.get(&planned.to)
            && now < hold.until
        {
            self.record_shortage(planned.shard, planned.to, hold.members.clone(), now);
            self.steps.insert(id, Step::Held { until: now + REPLAN_DELAY });
        } else {
            self.steps.insert(id, Step::Checking { planned, deadline: now + CHECK_TIMEOUT });
            links.push(id, planned.to, Command::Service(ServiceCommand::CheckSpace));
        }
    }

    /// Records that the mover is sending `command`, if that is a step of a move that is pending in `placement`. Returns
    /// the command to send now.
    pub fn intercept(&mut self, id: RequestId, command: Command, placement: &Placement) -> Command {
        let Command::Move(shard, epoch, step) = &command else { return command };
        let assignment = placement.assignment(*shard);
        if let Some(destination) = assignment.destination
            && assignment.epoch == *epoch
        {
            let pending = Pending { source: assignment.owner, destination, shard: *shard, epoch: *epoch };
            if *step == MoveCommand::Freeze {
                self.steps.insert(id, Step::Withholding(pending));
                return Command::Service(ServiceCommand::WithholdLastPage(*shard, *epoch));
            }
            let is_install = matches!(step, MoveCommand::Install(_));
            self.steps.insert(id, Step::Moving { pending, is_install, was_refused: false });
        }
        command
    }

    /// Forgets a request that the client has canceled.
    pub fn forget(&mut self, id: RequestId) {
        self.steps.remove(&id);
    }

    /// Handles the response to any request, and returns the response for the client, if it gets one now.
    pub fn on_response(&mut self, id: RequestId, response: Response, links: &mut Links) -> Option<Response> {
        let Some(step) = self.steps.remove(&id) else { return Some(response) };
        match (step, response) {
            (Step::Checking { planned, .. }, _) => {
                self.shortage = None;
                links.push(id, GroupId::DIRECTORY, Command::Directory(DirectoryCommand::BeginMove(planned)));
            }
            (Step::Withholding(pending), Response::Ok) => {
                self.steps.insert(id, Step::Moving { pending, is_install: false, was_refused: false });
                links.push(
                    id,
                    pending.source,
                    Command::Move(pending.shard, pending.epoch, MoveCommand::Freeze),
                );
            }
            // The mover has asked for the last page.
            (Step::Moving { pending, is_install: false, .. }, Response::WrongGroup) => {
                self.steps.insert(id, Step::Confirming(pending));
                links.push(id, pending.destination, Command::Service(ServiceCommand::Noop));
            }
            (Step::Confirming(pending), _) => {
                self.steps.insert(id, Step::Releasing);
                let command = ServiceCommand::ReleaseLastPage(pending.shard, pending.epoch);
                links.push(id, pending.source, Command::Service(command));
            }
            // This response makes the client send the `Fetch` again.
            (Step::Releasing, _) => return Some(Response::WrongGroup),
            // Either the move is over, or a gateway has begun to cancel it and may have crashed. In the first case,
            // the cancellation has no effect.
            (Step::Moving { pending, is_install, .. }, Response::StaleEpoch)
            | (Step::CancelingInstall { pending, is_install }, Response::MoreGarbage) => {
                self.cancel_install(id, pending, is_install, links);
            }
            // The destination has the whole shard, so it had enough space.
            (Step::Moving { pending, is_install: true, .. }, Response::Ok)
            | (Step::CancelingInstall { pending, is_install: true }, Response::Ok) => {
                self.holds.remove(&pending.destination);
                self.shortage = None;
                return Some(Response::Ok);
            }
            (Step::Moving { .. }, response @ Response::NextPage(_)) => {
                self.shortage = None;
                return Some(response);
            }
            // The destination has given up the move. The source cancels it next, and then the directory.
            (Step::CancelingInstall { pending, .. }, Response::StaleEpoch) => {
                self.steps.insert(id, Step::CancelingFreeze(pending));
                let command = ServiceCommand::CancelFreeze(pending.shard, pending.epoch);
                links.push(id, pending.source, Command::Service(command));
            }
            (Step::CancelingFreeze(pending), Response::Ok) => {
                self.steps.insert(id, Step::CancelingMove);
                let command = ServiceCommand::CancelMove(pending.shard, pending.epoch);
                links.push(id, GroupId::DIRECTORY, Command::Service(command));
            }
            (Step::CancelingInstall { .. } | Step::CancelingMove, Response::Ok) => {
                return Some(Response::StaleEpoch);
            }
            (_, response) => return Some(response),
        }
        None
    }

    /// Handles a command of the mover or of the guard that was refused because the disks of `members` are full.
    /// Returns the response for the client, if it gets one now.
    pub fn on_refusal(
        &mut self,
        id: RequestId,
        command: Command,
        members: &BTreeSet<NodeId>,
        links: &mut Links,
        now: Time,
    ) -> Option<Response> {
        match self.steps.remove(&id) {
            Some(Step::Checking { planned, .. }) => {
                self.record_shortage(planned.shard, planned.to, members.clone(), now);
                self.steps.insert(id, Step::Held { until: now + REPLAN_DELAY });
            }
            Some(Step::Moving { pending, was_refused: false, .. }) => {
                self.record_shortage(pending.shard, pending.destination, members.clone(), now);
                self.hold(pending.destination, members.clone(), now);
                self.steps.insert(id, Step::Refused { pending, command, until: now + COMPACTION_DELAY });
            }
            // The destination has refused the page for the second time.
            Some(Step::Moving { pending, .. }) => self.cancel_install(id, pending, true, links),
            // The page belongs to a move that was already over when it was sent.
            _ => return Some(Response::StaleEpoch),
        }
        None
    }

    /// Sends the commands whose delays have elapsed, and forgets a shortage that no longer holds up a move.
    pub fn tick(&mut self, placement: &Placement, links: &mut Links, now: Time) {
        for (id, step) in std::mem::take(&mut self.steps) {
            match step {
                Step::Checking { deadline: until, .. } | Step::Held { until } if now >= until => {
                    links.cancel(id);
                    links.push(id, GroupId::DIRECTORY, Command::Directory(DirectoryCommand::Query));
                }
                Step::Refused { pending, command, until } if now >= until => {
                    self.steps.insert(id, Step::Moving { pending, is_install: true, was_refused: true });
                    links.push(id, pending.destination, command);
                }
                step => {
                    self.steps.insert(id, step);
                }
            }
        }

        if let Some(shortage) = &self.shortage
            && (placement.is_balanced() || !placement.groups.contains(&shortage.group))
        {
            self.shortage = None;
        }
    }

    fn cancel_install(&mut self, id: RequestId, pending: Pending, is_install: bool, links: &mut Links) {
        self.steps.insert(id, Step::CancelingInstall { pending, is_install });
        let command = ServiceCommand::CancelInstall(pending.shard, pending.epoch);
        links.push(id, pending.destination, Command::Service(command));
    }

    /// Keeps moves to `group` from beginning for a while, because the disks of `members` are full.
    fn hold(&mut self, group: GroupId, members: BTreeSet<NodeId>, now: Time) {
        let length = match self.holds.get(&group) {
            Some(earlier) => MAX_HOLD.min(2 * earlier.length),
            None => FIRST_HOLD,
        };
        self.holds.insert(group, Hold { members, length, until: now + length });
    }

    fn record_shortage(&mut self, shard: ShardId, group: GroupId, members: BTreeSet<NodeId>, now: Time) {
        let since = match &self.shortage {
            Some(earlier) if earlier.group == group => earlier.since,
            _ => now,
        };
        self.shortage = Some(Shortage { shard, group, members, since });
    }
}
