// solution: omit
//! A server's state, the dispatch of its messages, and its recovery from storage.

use super::Ctx;
use super::leader::Role;
use super::message::{Ballot, Message, Proposal, Snapshot, Value};
use super::state::State;
use crate::{Config, Digest, Slot, Status};
use simnet::{Names, NodeId};
use std::collections::BTreeMap;

/// The name of the record that holds the promised ballot.
pub const PROMISED: &str = "promised";

/// The checkpoint in storage: the snapshot, and the accepted proposals after it. The storage's log holds each
/// proposal that has been accepted since, with its slot.
type Checkpoint = (Snapshot, BTreeMap<u64, Proposal>);

/// An acceptor and learner, which may also be the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server {
    pub(super) config: Config,
    /// The highest ballot that the acceptor has promised. One promise covers all slots. Durable.
    pub(super) promised: Ballot,
    /// The latest proposal that the acceptor has accepted in each slot after the snapshot. Durable.
    pub(super) accepted: BTreeMap<u64, Proposal>,
    /// The state that replaces the first slots of the log. Durable.
    pub(super) snapshot: Snapshot,
    /// The decided values that follow the snapshot, without gaps. A restarted server learns them again.
    pub(super) decided: Vec<Value>,
    /// The result of applying `decided` to the snapshot.
    pub(super) state: State,
    pub(super) role: Role,
}

impl Server {
    pub(super) fn new(config: Config) -> Self {
        Server {
            config,
            promised: Ballot::default(),
            accepted: BTreeMap::new(),
            snapshot: Snapshot::default(),
            decided: Vec::new(),
            state: State::default(),
            role: Role::Follower,
        }
    }

    /// Recovers the durable state, and starts as a follower.
    pub(super) fn start(&mut self, ctx: &mut Ctx<'_>) {
        let storage = ctx.storage();
        self.promised = storage.read(PROMISED).unwrap_or_default();
        (self.snapshot, self.accepted) = storage.last_checkpoint::<Checkpoint>().unwrap_or_default();
        self.accepted.extend(storage.log::<(u64, Proposal)>());
        self.state = self.snapshot.state.clone();
        self.reset_election_timer(ctx);
    }

    pub(super) fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Request(request) => self.on_request(request, ctx),
            Message::Prepare { ballot, applied } => self.on_prepare(from, ballot, applied, ctx),
            Message::Promise { ballot, snapshot, accepted } => {
                self.on_promise(from, ballot, snapshot, accepted, ctx)
            }
            Message::Accept { slot, proposal, decided } => self.on_accept(from, slot, proposal, decided, ctx),
            Message::Accepted { slot, ballot } => self.on_accepted(from, slot, ballot, ctx),
            Message::Nack { promised } => self.promise(promised, ctx),
            Message::Heartbeat { ballot, decided } => self.on_heartbeat(from, ballot, decided, ctx),
            Message::Fetch { applied } => self.on_fetch(from, applied, ctx),
            Message::Decisions { snapshot, first, values } => {
                self.on_decisions(from, snapshot, first, values, ctx)
            }
            Message::Reply { .. } | Message::Redirect { .. } => {}
        }
    }

    /// Returns the number of slots that have been applied.
    pub(super) fn applied(&self) -> u64 {
        self.snapshot.slot + self.decided.len() as u64
    }

    pub(super) fn status(&self) -> Status<'_> {
        let last_accepted = self.accepted.keys().next_back().copied().unwrap_or(0);
        Status {
            epoch: self.promised.0,
            leads: if matches!(self.role, Role::Leader(_)) { Some(self.promised.0) } else { None },
            applied: self.applied(),
            last_slot: last_accepted.max(self.applied()),
            store: &self.state.store,
        }
    }

    pub(super) fn slot(&self, index: u64) -> Slot {
        let Some(offset) = index.checked_sub(self.snapshot.slot + 1) else { return Slot::Compacted };
        match (self.decided.get(offset as usize), self.accepted.get(&index)) {
            (Some(value), _) => Slot::Decided(Digest::of(value)),
            (None, Some(Proposal { ballot, value })) => {
                Slot::Accepted { epoch: ballot.0, value: Digest::of(value) }
            }
            (None, None) => Slot::Empty,
        }
    }

    pub(super) fn describe(&self, names: &Names) -> Option<String> {
        match &self.role {
            Role::Follower => None,
            Role::Candidate(election) => {
                Some(format!("candidate with promises from {}", names.list(&election.voters)))
            }
            Role::Leader(leadership) => {
                let (slot, first) = leadership.in_flight.first_key_value()?;
                Some(format!("slot {slot} is accepted by {}", names.list(&first.acceptors)))
            }
        }
    }
}
