//! The check of [`DURABLE`]. Provided code.
//!
//! A vote that is not on disk does harm only if the voter crashes at once, and a second candidate of the same term then
//! asks it. Few storms have that coincidence. So whenever a vote or an acknowledgment leaves a member, the monitor
//! restarts a copy of the member from its synced storage, and checks that the copy would keep the promise.

use super::{DURABLE, Sorted, get_or_insert, member_on};
use crate::member::Member;
use crate::node::Node;
use crate::store::Store;
use simnet::{NodeId, Nodes, Time, Violation};

/// The highest index whose acknowledgment is checked. Each check reads the member's whole storage, which would slow
/// down long runs.
const MAX_CHECKED_INDEX: u64 = 200;

/// Returns the member that `node` would be if it crashed now and lost its unsynced writes. Returns `None` for a
/// volatile member, which no storm crashes, and outside the simulation.
fn after_crash(nodes: &dyn Nodes<Node<Store>>, node: NodeId, at: Time) -> Option<Box<Member<Store>>> {
    if member_on(nodes, node)?.is_volatile {
        return None;
    }
    match nodes.recovered(node, at)? {
        Node::Member(member) => Some(member),
        Node::Client(_) => None,
    }
}

/// The promises that were found to be durable. Most messages repeat one, and are not checked again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Persistence {
    /// The latest term in which each member's vote is durable.
    votes: Sorted<NodeId, u64>,
    entries: Sorted<NodeId, DurableEntries>,
}

/// A follower has stored `term`, and the entries of that term's leader up to `index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct DurableEntries {
    term: u64,
    index: u64,
}

impl Persistence {
    /// Checks that the vote that `voter` sends for `candidate` in `term` would survive a crash.
    pub fn check_vote(
        &mut self,
        at: Time,
        voter: NodeId,
        term: u64,
        candidate: NodeId,
        nodes: &dyn Nodes<Node<Store>>,
    ) -> Result<(), Violation> {
        if self.votes.contains(&(voter, term)) {
            return Ok(());
        }
        let Some(copy) = after_crash(nodes, voter, at) else { return Ok(()) };
        // The sync of a later term may have completed together with the one that held the message back.
        if copy.term > term || (copy.term == term && copy.vote == Some(candidate)) {
            *get_or_insert(&mut self.votes, voter, term) = term;
            return Ok(());
        }

        let message = if voter == candidate {
            "RequestVote".to_string()
        } else {
            format!("Vote to {}", nodes.name(candidate))
        };
        let expected = format!(
            "{} has synced term {term} and its vote for {} when it sends {message}",
            nodes.name(voter),
            nodes.name(candidate)
        );
        let stored_vote = match copy.vote {
            Some(vote) => format!("a vote for {}", nodes.name(vote)),
            None => "no vote".to_string(),
        };
        let got = format!("if it crashed now, it would restart with term {} and {stored_vote}", copy.term);
        Err(Violation::new(DURABLE, expected, got))
    }

    /// Checks that the entries up to `index`, which `follower` acknowledges to `leader` in `term`, would survive a crash.
    pub fn check_acknowledgment(
        &mut self,
        at: Time,
        follower: NodeId,
        leader: NodeId,
        term: u64,
        index: u64,
        nodes: &dyn Nodes<Node<Store>>,
    ) -> Result<(), Violation> {
        let is_known = self
            .entries
            .iter()
            .any(|(node, known)| *node == follower && known.term == term && known.index >= index);
        if is_known || index > MAX_CHECKED_INDEX {
            return Ok(());
        }
        let Some(member) = member_on(nodes, follower) else { return Ok(()) };
        if member.term != term {
            // A sync has held the message back until a later term, whose leader may have replaced the entries.
            return Ok(());
        }
        let Some(copy) = after_crash(nodes, follower, at) else { return Ok(()) };

        if let Some(stored) = describe_loss(member, &copy, index) {
            let expected = format!(
                "{} has synced term {term} and its log up to index {index} when it sends Appended to {}",
                nodes.name(follower),
                nodes.name(leader)
            );
            return Err(Violation::new(
                DURABLE,
                expected,
                format!("if it crashed now, it would restart with {stored}"),
            ));
        }

        // A stored log that ends in the current term is the leader's, so it covers later acknowledgments too.
        let last = copy.log.last();
        let known = DurableEntries { term, index: if last.term == term { last.index } else { index } };
        *get_or_insert(&mut self.entries, follower, known) = known;
        Ok(())
    }
}

/// Describes what `copy` has instead, if it lacks the term of `member` or its entry at `index`. By Log Matching, a log
/// with that entry also has all earlier ones.
fn describe_loss(member: &Member<Store>, copy: &Member<Store>, index: u64) -> Option<String> {
    if copy.term != member.term {
        return Some(format!("term {}", copy.term));
    }
    if index < copy.log.base().index {
        // The stored snapshot covers the entry.
        return None;
    }
    match (copy.log.term_at(index), member.log.term_at(index)) {
        (None, _) => Some(format!("a log that ends at index {}", copy.log.last().index)),
        (Some(stored), Some(current)) if stored != current => Some(format!(
            "an entry from term {stored} at index {index}, which it has replaced only in memory"
        )),
        (Some(_), _) => None,
    }
}
