//! Repairing a follower that was restored from a backup. Provided code.
//!
//! Raft assumes that a follower keeps what it has acknowledged, so the leader ignores a rejection below the
//! follower's matchIndex as a delayed reply. A follower with an old copy of its disk would then never catch
//! up. Heartbeat rounds tell the two cases apart: if the rejected message was sent after the acknowledgment
//! had arrived, the follower has lost entries.

use crate::member::{Member, Role};
use crate::message::Appended;
use crate::node::Ctx;
use simnet::{NodeId, StateMachine};

impl<S: StateMachine> Member<S> {
    /// Inspects a follower's reply to AppendEntries, and returns the result that the leader should act on.
    /// That is [`Appended::Lost`] if the follower lacks entries that it has acknowledged. To detect that, it
    /// records the round in which each follower's matchIndex increases.
    pub(crate) fn detect_lost_entries(
        &mut self,
        from: NodeId,
        term: u64,
        round: u64,
        result: Appended,
        ctx: &mut Ctx<'_, S>,
    ) -> Appended {
        let Role::Leader(lead) = &mut self.role else { return result };
        if term != self.term {
            return result;
        }
        let Some(peer) = lead.peers.get(&from) else { return result };

        let matched_in = lead.matched_in_round.get(&from).copied().unwrap_or(0);
        match result {
            Appended::Matches(index) if index > peer.matched && lead.reads.round() > matched_in => {
                lead.matched_in_round.insert(from, lead.reads.round());
                result
            }
            Appended::Conflicts { prev, hint } => {
                let was_sent_after_match = round > matched_in;
                let lacks_matched_entry = hint.index < peer.matched && peer.matched <= prev;
                if was_sent_after_match && lacks_matched_entry {
                    ctx.note(format!("{from} has lost acknowledged entries after index {}", hint.index));
                    Appended::Lost(hint.index)
                } else {
                    result
                }
            }
            _ => result,
        }
    }
}
