//! Single-server membership changes (thesis §4.1) and leadership transfer (thesis §3.10).
//!
//! If two configurations differ by one voter, any majority of one overlaps any majority of the other. Such a
//! change needs no joint consensus, provided that the previous change is committed, and that the leader has
//! committed an entry of its own term.

use crate::config::Config;
use crate::log::Payload;
use crate::member::{Caller, Member, Role};
use crate::message::{Change, Message, Refusal, Reply};
use crate::node::Ctx;
use simnet::{NodeId, StateMachine, Time};
use std::collections::BTreeSet;

/// A requested change of the voters. The leader delays it until a majority of the new voters has acknowledged
/// a heartbeat, which proves that they are reachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Proposed {
    change: Change,
    pub(crate) caller: Caller,
    /// The heartbeat round that the voters of the new configuration must acknowledge.
    round: u64,
    since: Time,
}

impl<S: StateMachine> Member<S> {
    /// Validates `change` at the leader, and returns the resulting configuration, or `None` if that is the
    /// same as the current one.
    ///
    /// `Learn` adds a learner, and `Promote` turns a learner into a voter. Neither affects a node that is
    /// already a voter. `Remove` removes a voter or a learner.
    ///
    /// # Errors
    /// Returns the first refusal that applies:
    ///
    /// 1. `UnderWay` if the latest configuration is not committed.
    /// 2. `TooEarly` if the leader's no-op entry, at index `lead.first`, is not committed.
    /// 3. `Unknown` for `Learn` if the node's id is not below `self.nodes`.
    /// 4. `NoLearner` for `Promote` if the node is neither a learner nor a voter.
    /// 5. `Behind` for `Promote` if the learner's matchIndex is 0, or more than `pace.batch` below the commit
    ///    index.
    /// 6. `LastVoter` for `Remove` if the node is the only voter.
    pub(crate) fn changed(&self, change: Change) -> Result<Option<Config>, Refusal> {
        let Role::Leader(lead) = &self.role else { return Err(Refusal::TooEarly) };
        let mut config = self.log.config().clone();
        let (Change::Learn(node) | Change::Promote(node) | Change::Remove(node)) = change;
        // solution: begin — Part D: change the members
        if self.log.config_index() > self.commit {
            return Err(Refusal::UnderWay);
        }
        if self.commit < lead.first {
            return Err(Refusal::TooEarly);
        }
        match change {
            Change::Learn(_) if node.0 >= self.nodes => return Err(Refusal::Unknown),
            Change::Learn(_) if config.voters.contains(&node) => return Ok(None),
            Change::Learn(_) => {
                config.learners.insert(node);
            }
            Change::Promote(_) if config.voters.contains(&node) => return Ok(None),
            Change::Promote(_) if !config.learners.contains(&node) => return Err(Refusal::NoLearner),
            Change::Promote(_) => {
                let matched = lead.peers.get(&node).map_or(0, |peer| peer.matched);
                if matched + (self.pace.batch as u64) < self.commit || matched == 0 {
                    return Err(Refusal::Behind);
                }
                config.learners.remove(&node);
                config.voters.insert(node);
            }
            Change::Remove(_) if config.voters.len() == 1 && config.voters.contains(&node) => {
                return Err(Refusal::LastVoter);
            }
            Change::Remove(_) => {
                config.voters.remove(&node);
                config.learners.remove(&node);
            }
        }
        if config == *self.log.config() { Ok(None) } else { Ok(Some(config)) }
        // solution: end
    }

    /// Handles a request for a membership change.
    ///
    /// A change of the voters first waits for a heartbeat round. If the reachable members were not a majority
    /// of the new configuration, nothing could be committed again, not even a change that undoes this one.
    pub(crate) fn change(&mut self, change: Change, caller: Caller, ctx: &mut Ctx<'_, S>) {
        let new = match self.changed(change) {
            Ok(Some(config)) => config,
            Ok(None) => {
                caller.reply(Reply::Changed, ctx);
                return;
            }
            Err(refusal) => {
                caller.reply(Reply::Refused(refusal), ctx);
                return;
            }
        };
        if new.voters == self.log.config().voters {
            self.propose(Payload::Config(new), Some(caller), ctx);
            return;
        }

        let Role::Leader(lead) = &mut self.role else { return };
        if lead.change.is_some() {
            caller.reply(Reply::Refused(Refusal::UnderWay), ctx);
            return;
        }
        let round = lead.reads.round() + 1;
        lead.change = Some(Proposed { change, caller, round, since: ctx.now() });
        self.beat(ctx);
        self.decide_change(ctx);
    }

    /// Handles a request for a membership change without checking which members are reachable.
    pub(crate) fn force_change(&mut self, change: Change, caller: Caller, ctx: &mut Ctx<'_, S>) {
        match self.changed(change) {
            Ok(Some(config)) => self.propose(Payload::Config(config), Some(caller), ctx),
            Ok(None) => caller.reply(Reply::Changed, ctx),
            Err(refusal) => caller.reply(Reply::Refused(refusal), ctx),
        }
    }

    /// Proposes the pending change once enough members have replied, or refuses it after an election timeout.
    pub(crate) fn decide_change(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &self.role else { return };
        let Some(Proposed { change, caller, round, since }) = lead.change else { return };
        let Ok(Some(new)) = self.changed(change) else {
            // Another membership change has made this one invalid or unnecessary. Handle the request again,
            // so that the client gets the matching reply.
            self.clear_pending_change();
            self.change(change, caller, ctx);
            return;
        };

        let mut alive = BTreeSet::from([ctx.me()]);
        for (node, peer) in &lead.peers {
            if peer.round >= round {
                alive.insert(*node);
            }
        }
        let unreachable: BTreeSet<NodeId> = new.voters.difference(&alive).copied().collect();

        // A learner that is being promoted must have replied itself.
        if new.has_majority(&alive) && unreachable.is_subset(&self.log.config().voters) {
            self.clear_pending_change();
            self.propose(Payload::Config(new), Some(caller), ctx);
        } else if ctx.now() >= since + self.pace.election {
            self.clear_pending_change();
            caller.reply(Reply::Refused(Refusal::Silent(unreachable)), ctx);
        }
    }

    fn clear_pending_change(&mut self) {
        if let Role::Leader(lead) = &mut self.role {
            lead.change = None;
        }
    }

    /// Completes a committed change. Removed members get a final heartbeat with the commit index, and a
    /// removed leader steps down (thesis §4.2.2).
    pub(crate) fn members_are_committed(&mut self, ctx: &mut Ctx<'_, S>) {
        if !self.leads() || self.log.config_index() > self.commit {
            return;
        }
        self.beat(ctx);
        if !self.is_voter(ctx.me()) {
            self.step_down(ctx);
            return;
        }
        let config = self.log.config();
        if let Role::Leader(lead) = &mut self.role {
            lead.peers.retain(|node, _| config.voters.contains(node) || config.learners.contains(node));
        }
    }

    /// Returns whether the member is a leader that is not transferring its leadership.
    pub(crate) fn takes_requests(&self) -> bool {
        matches!(&self.role, Role::Leader(lead) if lead.transfer.is_none())
    }

    /// Starts a leadership transfer to `to`. The leader accepts no requests meanwhile, so that `to` can catch
    /// up.
    pub(crate) fn transfer(&mut self, to: NodeId, ctx: &mut Ctx<'_, S>) {
        if let Role::Leader(lead) = &mut self.role
            && to != ctx.me()
        {
            lead.transfer = Some((to, ctx.now()));
            self.hand_over(ctx);
        }
    }

    /// Sends TimeoutNow to the target of the transfer, if it has the whole log.
    pub(crate) fn hand_over(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &mut self.role else { return };
        let Some((to, _)) = lead.transfer else { return };
        if let Some(peer) = lead.peers.get(&to)
            && peer.matched == self.log.last().index
        {
            lead.has_handed_over = true;
            ctx.send(to, Message::TimeoutNow { term: self.term });
        }
    }

    /// Aborts a transfer that has lasted an election timeout, so that the leader accepts requests again.
    pub(crate) fn give_up_transfer(&mut self, now: Time) {
        if let Role::Leader(lead) = &mut self.role
            && let Some((_, since)) = lead.transfer
            && now >= since + self.pace.election
        {
            lead.transfer = None;
        }
    }
}
