// solution: omit
//! The proposer: phase 1a once per ballot, phase 2a once per slot, and heartbeats.

use super::Ctx;
use super::message::{Ballot, Message, Proposal, Request, Snapshot, Timer, Value};
use super::server::Server;
use simnet::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// The shortest election timeout. Each actual timeout is random, and up to twice as long.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);

/// What a server does besides being an acceptor and a learner.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    Follower,
    Candidate(Election),
    Leader(Leadership),
}

/// The state of phase 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Election {
    /// The acceptors that have promised.
    pub voters: BTreeSet<NodeId>,
    /// For each slot, the reported proposal with the highest ballot.
    reported: BTreeMap<u64, Proposal>,
}

/// The state of phase 2.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Leadership {
    /// The proposals for the slots that directly follow the applied ones, without gaps.
    pub in_flight: BTreeMap<u64, InFlight>,
}

/// A value that the leader has proposed, but not applied yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct InFlight {
    value: Value,
    /// The acceptors that have accepted it.
    pub acceptors: BTreeSet<NodeId>,
    /// Whether it was already in flight at the previous heartbeat, so that it is due for retransmission.
    is_overdue: bool,
}

impl Server {
    pub(super) fn reset_election_timer(&self, ctx: &mut Ctx<'_>) {
        let timeout = ctx.random_duration(ELECTION_TIMEOUT..2 * ELECTION_TIMEOUT);
        ctx.set_timer(Timer::Election, timeout);
    }

    /// Phase 1a. If the election fails, the election timer starts another one with a higher ballot.
    pub(super) fn run_for_leader(&mut self, ctx: &mut Ctx<'_>) {
        // The candidate stores its own promise first, so that it cannot reuse the ballot after a crash.
        let ballot = self.promised.next(ctx.me());
        self.promise(ballot, ctx);
        self.role = Role::Candidate(Election::default());
        self.send_to_all(Message::Prepare { ballot, applied: self.applied() }, ctx);
    }

    pub(super) fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        snapshot: Option<Snapshot>,
        accepted: Vec<(u64, Proposal)>,
        ctx: &mut Ctx<'_>,
    ) {
        let Role::Candidate(election) = &mut self.role else { return };
        if ballot != self.promised {
            return;
        }
        election.voters.insert(from);
        for (slot, proposal) in accepted {
            if election.reported.get(&slot).is_none_or(|known| known.ballot < proposal.ballot) {
                election.reported.insert(slot, proposal);
            }
        }
        let has_won = election.voters.len() >= self.config.majority();
        let reported = if has_won { Some(std::mem::take(&mut election.reported)) } else { None };
        if let Some(snapshot) = snapshot {
            self.install(snapshot, ctx);
        }
        if let Some(reported) = reported {
            self.become_leader(reported, ctx);
        }
    }

    /// Proposes every reported value again, because it may have been chosen, and fills the gaps with no-ops.
    fn become_leader(&mut self, mut reported: BTreeMap<u64, Proposal>, ctx: &mut Ctx<'_>) {
        self.role = Role::Leader(Leadership::default());
        ctx.cancel_timer(Timer::Election);
        self.send_heartbeat(ctx);
        let last = reported.keys().next_back().copied().unwrap_or(0);
        for slot in self.applied() + 1..=last {
            self.propose(reported.remove(&slot).map_or(Value::Noop, |proposal| proposal.value), ctx);
        }
    }

    /// Handles a client's request. Reads go through the log too, which makes them linearizable.
    pub(super) fn on_request(&mut self, request: Request, ctx: &mut Ctx<'_>) {
        let Role::Leader(leadership) = &self.role else {
            if let Some(leader) = self.promised.owner()
                && leader != ctx.me()
            {
                ctx.send(request.client, Message::Redirect { number: request.number, leader });
            }
            return;
        };
        if self.state.has_executed(&request) {
            self.reply(&request, ctx);
            return;
        }
        let value = Value::Request(request);
        if leadership.in_flight.values().all(|proposed| proposed.value != value) {
            self.propose(value, ctx);
        }
    }

    /// Phase 2a, for the first free slot. It does not wait for earlier slots to be decided.
    fn propose(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        let ballot = self.promised;
        let decided = self.applied();
        let Role::Leader(Leadership { in_flight }) = &mut self.role else { return };
        let slot = decided + in_flight.len() as u64 + 1;
        in_flight
            .insert(slot, InFlight { value: value.clone(), acceptors: BTreeSet::new(), is_overdue: false });
        self.send_to_all(Message::Accept { slot, proposal: Proposal { ballot, value }, decided }, ctx);
    }

    /// Counts an acceptance, and applies the chosen values that no undecided slot precedes.
    pub(super) fn on_accepted(&mut self, from: NodeId, slot: u64, ballot: Ballot, ctx: &mut Ctx<'_>) {
        let Role::Leader(Leadership { in_flight }) = &mut self.role else { return };
        if ballot != self.promised {
            return;
        }
        if let Some(proposed) = in_flight.get_mut(&slot) {
            proposed.acceptors.insert(from);
        }
        let mut chosen = Vec::new();
        while let Some(first) = in_flight.first_entry()
            && first.get().acceptors.len() >= self.config.majority()
        {
            chosen.push(first.remove().value);
        }
        for value in chosen {
            self.apply(value.clone(), ctx);
            if let Value::Request(request) = value {
                self.reply(&request, ctx);
            }
        }
    }

    /// Announces the decided slots, and retransmits the proposals that have been in flight for an interval.
    pub(super) fn send_heartbeat(&mut self, ctx: &mut Ctx<'_>) {
        let ballot = self.promised;
        let decided = self.applied();
        let Role::Leader(Leadership { in_flight }) = &mut self.role else { return };
        ctx.broadcast(&self.config.servers, Message::Heartbeat { ballot, decided });
        for (&slot, proposed) in in_flight {
            if proposed.is_overdue {
                let mut missing = self.config.servers.clone();
                missing.retain(|server| !proposed.acceptors.contains(server));
                let proposal = Proposal { ballot, value: proposed.value.clone() };
                ctx.broadcast(&missing, Message::Accept { slot, proposal, decided });
            }
            proposed.is_overdue = true;
        }
        ctx.set_timer(Timer::Heartbeat, HEARTBEAT_INTERVAL);
    }

    fn reply(&self, request: &Request, ctx: &mut Ctx<'_>) {
        if let Some(response) = self.state.response(request) {
            ctx.send(request.client, Message::Reply { number: request.number, response });
        }
    }

    /// Sends `message` to every acceptor, including this server's own. Its reply waits for the sync like any
    /// other, so the leader never counts a copy that a crash could lose.
    fn send_to_all(&self, message: Message, ctx: &mut Ctx<'_>) {
        ctx.broadcast(&self.config.servers, message.clone());
        ctx.send(ctx.me(), message);
    }
}
