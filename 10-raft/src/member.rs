//! A cluster member's state, and the dispatch of its messages and timers. Provided code.
//!
//! The state follows the paper's Figure 2. `commit` is both commitIndex and lastApplied, because a member
//! applies each entry as soon as it learns that the entry is committed.

use crate::config::Config;
use crate::deployment::Deployment;
use crate::disk::{Image, Recovered};
use crate::log::{Entry, Log, Payload, Position};
use crate::message::{Appended, Ask, Message, Poll, Refusal, Reply, Status};
use crate::node::{Ctx, Notice, Output, Timer};
use crate::overload::SMALL_WRITE_BYTES;
use crate::progress::Leadership;
use crate::reads::Reading;
use crate::rejoin::UNKNOWN_END;
use crate::sessions::{Serial, Sessions};
use serde::Serialize;
use simnet::{NodeId, StateMachine, Time};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The maximum size of a client's command: 1 MiB, plus 16 KiB for the overhead of the largest ZooKeeper
/// request.
pub const MAX_COMMAND_BYTES: usize = (1 << 20) + (16 << 10);

/// A member's settings: timeouts, size limits and the read mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pace {
    /// The minimum election timeout. Each actual timeout is random, up to twice this long.
    pub election: Duration,
    /// The heartbeat interval.
    pub heartbeat: Duration,
    /// The maximum number of entries in one AppendEntries.
    pub batch: usize,
    /// The maximum total size of the entries in one AppendEntries, in bytes. A larger entry is sent alone.
    pub bytes: usize,
    /// The maximum size of a client's command, in bytes. Larger commands are refused.
    pub command: usize,
    /// How many committed entries compaction keeps for lagging followers, up to 32 MiB. A snapshot is taken
    /// when the log has twice as many. For a large state, it is delayed until the log has grown by twice the
    /// state's size.
    pub keep: u64,
    /// The size of a snapshot chunk, in bytes.
    pub part: usize,
    /// How the leader serves reads.
    pub reading: Reading,
    /// How many of the cluster's nodes, from the first, have an address in the member list. If this is set, a member
    /// that [asks first](Member::asking_first) starts a new cluster only once a majority of them, and all initial
    /// members, have replied that they have no data. Otherwise it gives up on nodes that do not reply.
    pub listed_nodes: Option<u32>,
}

impl Default for Pace {
    fn default() -> Self {
        Pace {
            election: Duration::from_millis(150),
            heartbeat: Duration::from_millis(30),
            batch: 256,
            bytes: 48 << 10,
            command: MAX_COMMAND_BYTES,
            keep: 5_000,
            part: 48 << 10,
            reading: Reading::Index,
            listed_nodes: None,
        }
    }
}

/// The current role of a member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role<S: StateMachine> {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks for votes. With `Poll::Pre`, the member is a pre-candidate.
    Candidate {
        /// Whether this is a PreVote round or an election.
        poll: Poll,
        /// The members that have granted their vote, including the candidate itself.
        votes: BTreeSet<NodeId>,
    },
    /// Leads the current term.
    Leader(Box<Leadership<S>>),
}

/// One Raft server, which replicates the state machine `S`.
///
/// If `S` has a [`latest_ms`](StateMachine::latest_ms), a new leader passes 0 to [`stamp`](StateMachine::stamp) until its
/// no-op entry is committed. `apply` must then use the later of the two times, as [`Store`](crate::store::Store) does.
/// [`Replicated`](crate::Replicated) holds such commands instead.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member<S: StateMachine> {
    /// The timeouts and other settings.
    pub(crate) pace: Pace,
    /// The length of the cluster's address list. Only nodes with a lower id can become members.
    pub(crate) nodes: u32,
    /// The latest term that the member has seen (currentTerm). Persistent.
    pub(crate) term: u64,
    /// The candidate that the member voted for in this term (votedFor). Persistent.
    pub(crate) vote: Option<NodeId>,
    /// The log. Persistent.
    pub(crate) log: Log<S>,
    /// The latest snapshot. Persistent.
    pub(crate) image: Arc<Image>,
    /// The size of the log in bytes right after the latest snapshot, for measuring its growth.
    pub(crate) kept: u64,
    pub(crate) role: Role<S>,
    /// The leader of this term, if it is known.
    pub(crate) leader: Option<NodeId>,
    /// When the member last received a message from the leader. For a leader, when it last had contact with a
    /// majority.
    pub(crate) heard: Time,
    /// The commit index. All entries up to it have been applied.
    pub(crate) commit: u64,
    /// The state machine, with its client sessions.
    pub(crate) service: Sessions<S>,
    /// Whether the term and vote are kept only in memory (`save_vote` does nothing), as in the tests of Parts
    /// A and B.
    pub(crate) is_volatile: bool,
    /// Whether the member was started with `--force-new-cluster`.
    pub(crate) is_alone: bool,
    /// Whether a member that starts with an empty disk first asks the other nodes if they have data, instead
    /// of assuming that the cluster is new.
    pub(crate) asks_first: bool,
    /// Whether the member has already reported [`Notice::Serves`], which tells the operator that the cluster
    /// is ready for clients.
    pub(crate) has_served: bool,
    /// Where the log ended before the disk lost part of it. Persistent.
    ///
    /// The member may have acknowledged the lost entries. So it votes for no log that ends earlier, and does
    /// not run for election until its own log has caught up.
    pub(crate) lost: Position,
    /// The snapshot that is being received: its last included entry, and the bytes so far.
    pub(crate) incoming: Option<(Position, Vec<u8>)>,
    /// Whether the running handler has received a part of a snapshot whose entries the log does not have.
    pub(crate) lacks_incoming_entries: bool,
    /// The state that only a deployed service needs. No task uses it.
    pub(crate) deployment: Deployment<S>,
}

impl<S: StateMachine> Member<S> {
    /// Creates a member of a cluster with the initial configuration `initial_config` and an address list of
    /// `nodes` nodes.
    pub fn new(initial_config: Config, nodes: u32, pace: Pace) -> Self {
        Member {
            pace,
            nodes,
            term: 0,
            vote: None,
            log: Log::new(Position::default(), initial_config),
            image: Arc::default(),
            kept: 0,
            role: Role::Follower,
            leader: None,
            heard: Time::ZERO,
            commit: 0,
            service: Sessions::default(),
            is_volatile: false,
            is_alone: false,
            asks_first: false,
            has_served: false,
            lost: Position::default(),
            incoming: None,
            lacks_incoming_entries: false,
            deployment: Deployment::default(),
        }
    }

    /// Limits the cluster to the nodes in `group`, so that several Raft clusters can share one address list. A
    /// member that [asks first](Self::asking_first) then asks only these nodes whether they have data.
    #[must_use]
    pub fn among(mut self, group: impl IntoIterator<Item = NodeId>) -> Self {
        self.deployment.group = Some(group.into_iter().collect());
        self
    }

    /// Keeps the term and vote only in memory, by disabling `save_vote`. This is safe only if no member
    /// crashes, as in the storms of Parts A and B.
    #[must_use]
    pub fn volatile(mut self) -> Self {
        self.is_volatile = true;
        self
    }

    /// Makes the member the only voter when it starts (`--force-new-cluster`).
    ///
    /// This is a last resort after the permanent loss of a majority, because committed entries that this
    /// member lacks are lost. It takes effect once, and again only after a start without it. A member that
    /// [asks first](Self::asking_first) ignores it if its log is empty.
    #[must_use]
    pub fn alone_from_now_on(mut self) -> Self {
        self.is_alone = true;
        self
    }

    /// Makes the member report [`Notice::LastEntry`] when it starts with a log, so that an operator can choose
    /// the member from which to force a new cluster.
    #[must_use]
    pub fn reporting_last_entry(mut self) -> Self {
        self.deployment.reports_last_entry = true;
        self
    }

    /// Recovers the persistent state, and starts as a follower.
    pub fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        let stored_commit = Self::read_commit(ctx);
        let Recovered { is_empty, was_alone } = self.recover(ctx);
        self.restore_commit(stored_commit);
        if self.deployment.reports_last_entry && self.log.last().index > 0 {
            ctx.output(Output::Noticed(Notice::LastEntry(self.log.last())));
        }

        // `--force-new-cluster` requires a log. A member that has lost its log would start an empty cluster
        // that competes with the real one.
        let has_log = self.log.last().index > 0 || !self.asks_first;
        if self.is_alone && !was_alone && has_log {
            self.become_only_voter(ctx);
        } else if self.is_alone {
            let notice = if has_log { Notice::AlreadyAlone } else { Notice::NothingToBeginWith };
            ctx.output(Output::Noticed(notice));
        }
        if self.is_alone != was_alone {
            self.save_alone(ctx);
            ctx.storage().sync();
        }

        // Before the crash, the member may have acknowledged a heartbeat on which the leader's read lease
        // still depends. It therefore acts as if it had just received a heartbeat, and ignores candidates for
        // one election timeout.
        self.heard = ctx.now();
        self.await_leader(ctx);
        if self.lost == UNKNOWN_END || (is_empty && self.asks_first) {
            self.start_joining(ctx);
        }
    }

    /// Begins a new term with a configuration in which this member is the only voter.
    fn become_only_voter(&mut self, ctx: &mut Ctx<'_, S>) {
        self.term += 1;
        self.vote = None;
        self.lost = Position::default();
        self.save_lost(ctx);
        self.save_vote(ctx);
        let payload = Payload::Config(Config::of([ctx.me()]));
        self.save_entries(vec![Entry { term: self.term, payload }], ctx);
    }

    /// Dispatches a message to its handler.
    pub fn receive(&mut self, from: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        let Some(message) = self.filter_while_joining(from, message, ctx) else { return };
        self.check_for_contradiction(&message);
        self.dispatch_message(from, message, ctx);
        self.admit_writes(ctx);
        self.store_commit(ctx);
    }

    fn dispatch_message(&mut self, from: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        match message {
            Message::Request { tag, ask } => self.request(Caller { node: from, tag }, ask, ctx),
            // This candidate may lack entries that the member acknowledged before its disk lost them.
            Message::RequestVote { last, .. } if last < self.lost => {}
            Message::RequestVote { term, last, poll } => self.asked_to_vote(from, term, last, poll, ctx),
            Message::Vote { term, poll, granted } => self.voted(from, term, poll, granted, ctx),
            Message::AppendEntries { term, round, prev, entries, commit } => {
                if !self.follow(from, term, round, ctx) {
                    return;
                }
                self.report_full_disk(from, ctx);
                if self.has_lost_entry(prev) {
                    let result = Appended::Lost(self.commit);
                    ctx.send(from, Message::Appended { term, round, result });
                } else {
                    self.append(from, round, prev, entries, commit, ctx);
                }
            }
            Message::Appended { term, round, result } => {
                // A round of an earlier term must not count as acknowledged in this one.
                let round = if result.rejects_an_earlier_term() { 0 } else { round };
                let result = self.detect_lost_entries(from, term, round, result, ctx);
                self.appended(from, term, round, result, ctx);
            }
            Message::InstallSnapshot { term, round, last, offset, bytes, done } => {
                if self.follow(from, term, round, ctx) {
                    self.lacks_incoming_entries = self.log.term_at(last.index) != Some(last.term);
                    self.take_part(from, round, last, (offset, bytes, done), ctx);
                    self.lacks_incoming_entries = false;
                }
            }
            Message::SnapshotNext { term, round, last, offset } => {
                self.send_next_part(from, term, round, (last, offset), ctx);
            }
            Message::TimeoutNow { term } => {
                if term == self.term && self.may_lead(ctx.me()) && !self.leads() {
                    self.campaign(Poll::Transfer, ctx);
                }
            }
            Message::DiskSpace { is_full } => self.receive_disk_space(from, is_full, ctx),
            // Replies are for clients, and the messages of the rejoin protocol were handled above.
            Message::Reply { .. }
            | Message::Inquiry { .. }
            | Message::Standing { .. }
            | Message::Renew { .. }
            | Message::Renewed { .. } => {}
        }
    }

    /// Dispatches an expired timer to its handler.
    pub fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_, S>) {
        match timer {
            Timer::Election => self.election_is_due(ctx),
            Timer::Heartbeat if self.deployment.joining.is_some() => self.send_inquiries(ctx),
            Timer::Heartbeat => self.heartbeat_is_due(ctx),
            Timer::Retry => {}
        }
        self.admit_writes(ctx);
        self.store_commit(ctx);
    }

    /// Handles a client's request.
    fn request(&mut self, caller: Caller, ask: Ask<S>, ctx: &mut Ctx<'_, S>) {
        match ask {
            Ask::Status => caller.reply(Reply::Status(self.status()), ctx),
            _ if !self.takes_requests() => {
                // A leader that is transferring its leadership must not name itself.
                let leader = if self.leader == Some(ctx.me()) { None } else { self.leader };
                caller.reply(Reply::NotLeader { leader }, ctx);
            }
            Ask::Open => self.propose(Payload::Open, Some(caller), ctx),
            Ask::Do { serial, command } => self.execute(caller, Some(serial), command, ctx),
            Ask::DoAtLeastOnce(command) => self.execute(caller, None, command, ctx),
            Ask::Change(change) => self.change(change, caller, ctx),
            Ask::ForceChange(change) => self.force_change(change, caller, ctx),
            Ask::Transfer(to) if !self.is_voter(to) => caller.reply(Reply::Refused(Refusal::NoVoter), ctx),
            Ask::Transfer(to) => {
                caller.reply(Reply::Changed, ctx);
                self.transfer(to, ctx);
            }
        }
    }

    /// Handles a client's command at the leader. `serial` is `None` if the client has no session.
    fn execute(&mut self, caller: Caller, serial: Option<Serial>, command: S::Command, ctx: &mut Ctx<'_, S>) {
        let bytes = encoded_size(&command) as u64;
        let most = self.pace.command as u64;
        if bytes > most {
            caller.reply(Reply::TooLong { bytes, most }, ctx);
            return;
        }
        if let Some(refusal) = self.lack_of_space(&command, ctx) {
            caller.reply(Reply::Refused(refusal), ctx);
            return;
        }
        if let Some(backlog) = &mut self.deployment.backlog
            && let Some(serial) = serial
            && !S::is_read(&command)
            && bytes > SMALL_WRITE_BYTES
        {
            backlog.push(caller, serial, command, ctx.steady());
            return;
        }

        let command = S::stamp(command, self.service_time_ms(ctx.now()));
        if S::is_read(&command) && self.pace.reading != Reading::Log {
            self.read(caller, command, ctx);
        } else {
            let serial = match serial {
                Some(serial) => serial,
                None => self.next_own_serial(ctx),
            };
            self.propose(Payload::Command { serial, command }, Some(caller), ctx);
        }
    }

    /// Returns the refusal for a command that needs space, if the disks are too full for it.
    pub(crate) fn lack_of_space(&self, command: &S::Command, ctx: &Ctx<'_, S>) -> Option<Refusal> {
        let full = self.blocking_disks(ctx.me(), ctx.now())?;
        if self.needs_no_space(command) { None } else { Some(Refusal::DiskFull(full)) }
    }

    /// Returns the index of the last entry that the member has applied to its [state machine](Self::service).
    pub fn commit_index(&self) -> u64 {
        self.commit
    }

    /// Returns a summary of the member's state.
    pub fn status(&self) -> Status {
        Status {
            term: self.term,
            leader: self.leader,
            last: self.log.last(),
            commit: self.commit,
            snapshot: self.log.base().index,
            config: self.log.config().clone(),
        }
    }

    /// Returns the replicated state machine.
    pub fn service(&self) -> &S {
        self.service.service()
    }

    /// Returns whether the member considers itself the leader.
    pub fn leads(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Returns whether the member is within the model checker's bounds on terms and entries, and has sent no
    /// heartbeat round as leader.
    pub(crate) fn is_within(&self, terms: u64, entries: u64) -> bool {
        let is_quiet = match &self.role {
            Role::Leader(lead) => lead.reads.round() == 0,
            _ => true,
        };
        is_quiet && self.term <= terms && self.log.last().index <= entries
    }

    /// Returns whether the entry at `prev` may be one that this member acknowledged and its disk then lost.
    /// The leader may assume that the member still has it.
    fn has_lost_entry(&self, prev: Position) -> bool {
        self.log.last() < self.lost
            && prev.index > self.log.base().index
            && self.log.term_at(prev.index) != Some(prev.term)
    }

    /// Returns whether this member, `me`, may run for election. That includes a member whose removal is not
    /// committed yet, because it may be the only one that can win (thesis §4.2.2).
    pub(crate) fn may_lead(&self, me: NodeId) -> bool {
        if self.log.last() < self.lost {
            return false;
        }
        if self.is_voter(me) {
            return true;
        }
        if self.log.config_index() <= self.commit {
            return false;
        }
        let (_, previous) = self.log.config_at(self.log.config_index() - 1);
        previous.voters.contains(&me)
    }

    /// Returns whether `node` is a voter in the latest configuration.
    pub(crate) fn is_voter(&self, node: NodeId) -> bool {
        self.log.config().voters.contains(&node)
    }
}

/// Returns the encoded size of a command, in bytes.
pub(crate) fn encoded_size<C: Serialize>(command: &C) -> usize {
    postcard::serialized_size(command).expect("a command is serializable")
}

/// Identifies a pending request, so that it can be answered later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Caller {
    /// The node that sent the request.
    pub node: NodeId,
    /// The request's tag, which the reply echoes.
    pub tag: u64,
}

impl Caller {
    /// Sends `reply` to the client.
    pub(crate) fn reply<S: StateMachine>(self, reply: Reply<S>, ctx: &mut Ctx<'_, S>) {
        ctx.send(self.node, Message::Reply { tag: self.tag, reply });
    }
}
