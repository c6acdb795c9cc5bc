//! The commit rule (paper §5.4.2), and applying committed entries to the state machine.

use crate::log::{Payload, Position};
use crate::member::{Caller, Member, Role};
use crate::message::Message;
use crate::node::{Ctx, Notice, Output};
use simnet::StateMachine;

impl<S: StateMachine> Member<S> {
    /// Advances the leader's commit index according to the commit rule (§5.4.2).
    ///
    /// `reached` is the highest index that a majority of the voters has stored. It is committed, with
    /// [`commit_to`](Self::commit_to), only if its entry is from the current term. An entry of an earlier
    /// term can be on a majority and still be overwritten (Figure 8), so it is committed only together with a
    /// later entry. The commit index never decreases.
    pub(crate) fn commit_what_a_majority_has(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &self.role else { return };
        let config = self.log.config();
        let reached = config.reached_by_majority(|voter| {
            if voter == ctx.me() {
                lead.stored
            } else {
                lead.peers.get(&voter).map_or(0, |peer| peer.matched)
            }
        });
        // solution: begin — Part B: the commit rule
        if reached > self.commit && self.log.term_at(reached) == Some(self.term) {
            self.commit_to(reached, ctx);
        }
        // solution: end
    }

    /// Commits and applies all entries up to `index`, in order, and replies to the clients that wait for
    /// them. Commits nothing if `index` is already committed.
    ///
    /// It then reports [`Notice::Serves`] and takes a snapshot, if either is due.
    pub(crate) fn commit_to(&mut self, index: u64, ctx: &mut Ctx<'_, S>) {
        while self.commit < index {
            self.commit_next(ctx);
        }
        if self.asks_first && !self.has_served && self.log.term_at(self.commit) == Some(self.term) {
            self.has_served = true;
            ctx.output(Output::Noticed(Notice::Serves));
        }
        self.compact(ctx);
    }

    /// Commits and applies the entry that follows the commit index.
    fn commit_next(&mut self, ctx: &mut Ctx<'_, S>) {
        self.commit += 1;
        let entry =
            self.log.get(self.commit).expect("the commit index must not advance past the end of the log");
        let reply = self.service.apply(self.commit, &entry.payload);

        if let Role::Leader(lead) = &mut self.role
            && let Some(Caller { node, tag }) = lead.callers.remove(&self.commit)
        {
            if let Some(reply) = reply {
                ctx.send(node, Message::Reply { tag, reply });
            } else if entry.payload == Payload::Noop {
                // Only a member that asks to be readmitted waits for a no-op entry.
                let at = Position { term: entry.term, index: self.commit };
                ctx.send(node, Message::Renewed { tag, at });
            }
        }

        let is_config = matches!(entry.payload, Payload::Config(_));
        self.time_passes(ctx);
        if is_config {
            self.members_are_committed(ctx);
        }
    }
}
