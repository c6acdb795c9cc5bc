//! Delivers a client's commands to the leaders of the Raft groups. Provided code.
//!
//! Each group has one batch in flight. Commands that arrive meanwhile form the next batch, so batches grow
//! with the load, and a command of an idle client does not wait. A batch is one log entry, behind which the leader's
//! heartbeats wait, so on a slow link it is kept small enough not to cause an election.
//!
//! A timeout cannot tell a lost batch from one that is still on a slow link, where a second copy would only add to
//! the delay. So after a timeout, the links send a small **probe** to every member. A connection delivers messages
//! in order, and a leader answers them in order. If a leader answers the probe first, then the batch or its reply
//! was lost, or another member has become the leader. Only then is the batch sent again.

use super::batch::{BATCH_BYTES, Batched, encoded_size, is_large, stores_values};
use crate::client::RequestId;
use crate::message::{Command, Response, ServiceCommand};
use crate::placement::GroupId;
use raft::leader_hint::LeaderHint;
use raft::message::Refusal;
use raft::{Ask, Message, Reply};
use simnet::{NodeId, StateMachine, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The node ids of the members: consecutive, and ordered by group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Numbering {
    /// The id of the directory's first member.
    pub first: u32,
    pub group_size: u32,
}

impl Numbering {
    pub fn members(self, group: GroupId) -> impl Iterator<Item = NodeId> + Clone {
        (0..self.group_size).map(move |index| NodeId(self.first + group.0 * self.group_size + index))
    }

    pub fn group(self, member: NodeId) -> GroupId {
        GroupId(member.0.saturating_sub(self.first) / self.group_size)
    }

    /// Returns a name such as `g2m1`, for the first member of group 2.
    pub fn name(self, member: NodeId) -> String {
        format!("g{}m{}", self.group(member).0, member.0.saturating_sub(self.first) % self.group_size + 1)
    }
}

/// A batch is probed after the election timeout divided by this number, and then at least once per election timeout.
const PROBES_PER_ELECTION: u32 = 4;
/// A full batch should take the election timeout divided by this number.
const BATCHES_PER_ELECTION: u32 = 3;
/// The size that a batch may have on any link.
const MIN_BATCH_BYTES: usize = 32 << 10;

/// The latest copy of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Attempt {
    sent_to: NodeId,
    /// The tag of the probes that follow this copy.
    probe_tag: u64,
    /// When to send the next probes.
    deadline: Time,
}

/// The batch that a group has not answered yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Batch {
    /// Every copy of the batch has the same tag, so that a slow leader's reply to an earlier copy counts.
    tag: u64,
    ids: Vec<RequestId>,
    commands: Vec<Command>,
    /// The encoded size of the commands.
    bytes: usize,
    created: Time,
    /// `None` if the batch must be sent now.
    attempt: Option<Attempt>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Link {
    hint: LeaderHint,
    /// The unanswered requests. The command is `None` while it is in `batch`.
    pending: BTreeMap<RequestId, Option<Command>>,
    batch: Option<Batch>,
    /// The size at which the next batch is full.
    max_bytes: usize,
    /// Whether to send a batch even if it is empty, in order to find the leader.
    needs_leader: bool,
    /// Whether the latest batch had a large command.
    has_sent_large: bool,
    /// Whether `hint` has moved on after a timeout, and no leader has answered since.
    is_guessing: bool,
    /// The member that last answered a batch or a probe, and when.
    answered: Option<(NodeId, Time)>,
}

/// What a leader's reply means for the client.
#[derive(Debug, Default)]
pub(crate) struct Delivery {
    pub responses: Vec<(RequestId, Response)>,
    /// The commands that were refused for lack of space. The links do not send them again.
    pub refused: Vec<(RequestId, Command)>,
    /// The members whose disks are full, if commands were refused.
    pub full_members: BTreeSet<NodeId>,
}

/// A client's links to all groups. They deliver each command until it is answered, refused or canceled.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Links {
    numbering: Numbering,
    /// The members' minimum election timeout, from which the links derive their own timeouts.
    election: Duration,
    last_tag: u64,
    links: BTreeMap<GroupId, Link>,
}

impl Links {
    pub fn new(numbering: Numbering, election: Duration) -> Self {
        Links { numbering, election, last_tag: 0, links: BTreeMap::new() }
    }

    pub fn set_election_timeout(&mut self, election: Duration) {
        self.election = election;
    }

    /// Makes the tags count up from `first`. They must not overlap with those of an earlier incarnation, whose
    /// replies may still arrive.
    pub fn start_tags_at(&mut self, first: u64) {
        self.last_tag = first;
    }

    fn link(&mut self, group: GroupId) -> &mut Link {
        self.links.entry(group).or_insert_with(|| {
            let hint = LeaderHint::new(self.numbering.members(group).collect());
            Link {
                hint,
                pending: BTreeMap::new(),
                batch: None,
                max_bytes: MIN_BATCH_BYTES,
                needs_leader: false,
                has_sent_large: false,
                is_guessing: false,
                answered: None,
            }
        })
    }

    pub fn push(&mut self, id: RequestId, group: GroupId, command: Command) {
        self.link(group).pending.insert(id, Some(command));
    }

    /// Stops retrying a request. It may still be executed.
    pub fn cancel(&mut self, id: RequestId) {
        for link in self.links.values_mut() {
            link.pending.remove(&id);
        }
    }

    /// Returns the member that has answered as the leader of `group` at or after `since`. If there is none,
    /// the next [`flush`](Self::flush) looks for one.
    pub fn find_leader(&mut self, group: GroupId, since: Time) -> Option<NodeId> {
        let link = self.link(group);
        match link.answered {
            Some((leader, at)) if at >= since => Some(leader),
            _ => {
                link.needs_leader = true;
                None
            }
        }
    }

    /// Returns whether no request is waiting for `group`.
    pub fn is_idle(&self, group: GroupId) -> bool {
        self.links.get(&group).is_none_or(|link| link.pending.is_empty())
    }

    /// Returns the member that is presumed to lead `group`.
    pub fn presumed_leader(&mut self, group: GroupId) -> NodeId {
        self.link(group).hint.target()
    }

    /// Makes the next [`flush`](Self::flush) send the batch of `group` again, without waiting for its timeout.
    pub fn resend(&mut self, group: GroupId) {
        if let Some(batch) = &mut self.link(group).batch {
            batch.attempt = None;
        }
    }

    /// Sends the batches and probes that are due, and returns the time of the next timeout.
    pub fn flush(&mut self, now: Time, mut send: impl FnMut(NodeId, Message<Batched>)) -> Option<Time> {
        let mut request =
            |to, tag, commands| send(to, Message::Request { tag, ask: Ask::DoAtLeastOnce(commands) });
        for (group, link) in &mut self.links {
            link.drop_unneeded_batch(now);
            if link.batch.is_none() && (link.needs_leader || !link.pending.is_empty()) {
                link.needs_leader = false;
                self.last_tag += 1;
                link.batch = Some(link.next_batch(self.last_tag, now));
            }

            let Some(batch) = &mut link.batch else { continue };
            // The pause grows with the time that the batch has already waited.
            let waited = (now - batch.created).clamp(self.election, self.election * PROBES_PER_ELECTION);
            let deadline = now + waited / PROBES_PER_ELECTION;
            match &mut batch.attempt {
                None => {
                    self.last_tag += 1;
                    batch.attempt =
                        Some(Attempt { sent_to: link.hint.target(), probe_tag: self.last_tag, deadline });
                    request(link.hint.target(), batch.tag, batch.commands.clone());
                }
                Some(attempt) if now >= attempt.deadline => {
                    attempt.deadline = deadline;
                    for member in self.numbering.members(*group) {
                        request(member, attempt.probe_tag, probe_for(&batch.commands));
                    }
                }
                Some(_) => {}
            }
        }
        self.links.values().filter_map(Link::attempt).map(|attempt| attempt.deadline).min()
    }

    /// Handles a message from the member `from`.
    pub fn receive(&mut self, from: NodeId, message: Message<Batched>, now: Time) -> Delivery {
        match (message, self.links.get_mut(&self.numbering.group(from))) {
            (Message::Reply { tag, reply }, Some(link)) => {
                if matches!(reply, Reply::Done(_)) {
                    link.resize_batches(tag, self.election / BATCHES_PER_ELECTION, now);
                }
                link.on_reply(from, tag, reply, now)
            }
            _ => Delivery::default(),
        }
    }
}

/// Returns the probe that a leader answers after `commands`. It keeps its reads and its writes in separate queues.
fn probe_for(commands: &Vec<Command>) -> Vec<Command> {
    if Batched::is_read(commands) { Vec::new() } else { vec![Command::Service(ServiceCommand::Noop)] }
}

/// Returns whether the request `id` is still waiting for the response to its command in the current batch.
fn awaits_batch(pending: &BTreeMap<RequestId, Option<Command>>, id: RequestId) -> bool {
    matches!(pending.get(&id), Some(None))
}

impl Link {
    /// Returns the latest copy of the current batch, if one is in flight.
    fn attempt(&self) -> Option<Attempt> {
        self.batch.as_ref()?.attempt
    }

    /// Drops a batch that has timed out if nothing waits for this group any more. It may have been shut down.
    fn drop_unneeded_batch(&mut self, now: Time) {
        let Some(attempt) = self.attempt() else { return };
        if now < attempt.deadline {
            return;
        }
        // A search for the leader keeps the batch for one more timeout, unless `find_leader` renews it.
        let needs_leader = std::mem::take(&mut self.needs_leader);
        if !needs_leader && self.pending.is_empty() {
            self.hint.timed_out(attempt.sent_to);
            self.is_guessing = true;
            self.batch = None;
        }
    }

    /// Takes the oldest pending commands, as many as fit in a batch but at least one.
    ///
    /// After a batch with a large command, the small ones go first. Otherwise the decision of a transaction would wait
    /// behind the values of all later ones, and on a busy link none would commit in time.
    ///
    /// Large commands also wait while the leader is only a guess, even if the batch is then empty.
    fn next_batch(&mut self, tag: u64, now: Time) -> Batch {
        let skips_large =
            self.is_guessing || (self.has_sent_large && !self.pending.values().flatten().all(is_large));
        let mut taken = Vec::new();
        let mut bytes = 0;
        for (id, command) in &mut self.pending {
            if skips_large && command.as_ref().is_some_and(is_large) {
                continue;
            }
            let size = encoded_size(command);
            if bytes + size > self.max_bytes && !taken.is_empty() {
                break;
            }
            bytes += size;
            taken.push((*id, command.take().expect("no other batch is in flight")));
        }

        self.has_sent_large = taken.iter().any(|(_, command)| is_large(command));
        if self.has_sent_large {
            // The commands after a large response have to be sent again, so they should be the small ones.
            // The large ones sort first, because `false` is less than `true`.
            taken.sort_by_key(|(_, command)| !is_large(command));
        }
        let (ids, commands) = taken.into_iter().unzip();
        Batch { tag, ids, commands, bytes, created: now, attempt: None }
    }

    /// Limits batches to the size that would take `target`, at the speed of the batch `tag` that has just been answered.
    /// A small batch is ignored, because its time depends on the latency and not on the bandwidth.
    fn resize_batches(&mut self, tag: u64, target: Duration, now: Time) {
        if let Some(batch) = &self.batch
            && batch.tag == tag
            && batch.bytes >= MIN_BATCH_BYTES / 2
        {
            let elapsed = now - batch.created;
            let bytes = batch.bytes as u128 * target.as_micros() / elapsed.as_micros().max(1);
            self.max_bytes = bytes.clamp(MIN_BATCH_BYTES as u128, BATCH_BYTES as u128) as usize;
        }
    }

    fn on_reply(&mut self, from: NodeId, tag: u64, reply: Reply<Batched>, now: Time) -> Delivery {
        let Some(batch) = &mut self.batch else { return Delivery::default() };
        let is_for_batch = tag == batch.tag;
        let is_for_probe = batch.attempt.is_some_and(|attempt| attempt.probe_tag == tag);
        match reply {
            Reply::Done(responses) if is_for_batch => {
                self.record_leader(from, now);
                return self.complete_batch(responses, None);
            }
            Reply::Refused(Refusal::DiskFull(members)) if is_for_batch => {
                self.record_leader(from, now);
                return self.complete_batch(Vec::new(), Some(members));
            }
            Reply::Done(_) if is_for_probe => {
                // The probe was answered first, so the batch must be sent again, unless no request waits for it.
                batch.attempt = None;
                let is_awaited = batch.ids.iter().any(|id| awaits_batch(&self.pending, *id));
                if !is_awaited {
                    self.batch = None;
                }
                self.record_leader(from, now);
            }
            Reply::NotLeader { leader } if is_for_batch => {
                // A member's reply to an earlier copy says nothing about the current attempt.
                let is_current = batch.attempt.is_some_and(|attempt| attempt.sent_to == from);
                if is_current {
                    let should_resend = self.hint.redirected(from, leader);
                    if should_resend {
                        batch.attempt = None;
                    }
                }
            }
            _ => {}
        }
        Delivery::default()
    }

    fn record_leader(&mut self, leader: NodeId, now: Time) {
        // A hint ignores a redirection after too many others, so it is reset both before and after.
        self.hint.answered();
        self.hint.redirected(self.hint.target(), Some(leader));
        self.hint.answered();
        self.answered = Some((leader, now));
        self.is_guessing = false;
    }

    /// Matches `responses` with the commands of the batch. The remaining commands become pending again, except those
    /// that store values if the batch was refused because the disks of `full_members` are full.
    fn complete_batch(
        &mut self,
        responses: Vec<Response>,
        full_members: Option<BTreeSet<NodeId>>,
    ) -> Delivery {
        let batch = self.batch.take().expect("the reply belongs to a batch");
        let was_refused = full_members.is_some();
        let mut delivery = Delivery { full_members: full_members.unwrap_or_default(), ..Delivery::default() };
        let mut responses = responses.into_iter();
        for (id, command) in batch.ids.into_iter().zip(batch.commands) {
            let response = responses.next();
            // The request may have been canceled, and its id may have been used for another command since.
            if !awaits_batch(&self.pending, id) {
                continue;
            }
            self.pending.remove(&id);
            match response {
                Some(response) => delivery.responses.push((id, response)),
                None if was_refused && stores_values(&command) => delivery.refused.push((id, command)),
                None => {
                    self.pending.insert(id, Some(command));
                }
            }
        }
        delivery
    }
}
