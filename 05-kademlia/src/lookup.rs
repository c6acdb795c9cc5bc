// solution: file — Part C: the iterative lookup
//! The iterative node lookup, which finds the k nodes closest to a target id (§2.3).
//!
//! A [`Lookup`] only tracks state. The [`search`](crate::search) module sends its queries and reports what becomes of
//! each. It calls [`to_ask`](Lookup::to_ask) and [`is_over`](Lookup::is_over) at the start and after every event.
//!
//! A **candidate** is a node that the lookup has learned of. The **shortlist** is the k candidates closest to the
//! target among those that have not failed, or all of those if there are fewer.
//!
//! # Properties for Part C
//!
//! 1. **The result is the best that can be known.** The lookup is over exactly when the whole shortlist has replied.
//!    Until then, a reply could still reveal a closer node.
//! 2. **No query is wasted.** Only nodes on the shortlist are queried, closest first, and none twice.
//! 3. **Repetition changes nothing.** Replies name nodes that the lookup already knows, even dead ones, and one reply
//!    may name an id twice. Each id is one candidate, with the address and the hop at which it was first learned.
//! 4. **The load is limited.** No query starts while α are in flight, because the next reply may reveal better
//!    candidates. Property 6 has the only exception.
//! 5. **A dead node stalls nothing.** A query that the limit allows is never held back. A slow query no longer counts
//!    as in flight, but its reply is as good as any other.
//! 6. **The end is quick.** While the last α replies have all made no progress, the lookup is probably near the target
//!    and must query its whole shortlist anyway. The limit is then k instead of α.
//! 7. **Other nodes have no effect.** A reply or a failure of a node that is not a candidate leaves the lookup equal to
//!    what it was. That can happen because another node may have taken over a candidate's address.
//!
//! # Choices that the tests fix
//!
//! - A reply makes **progress** if it names a node that is closer than every candidate so far, failed or not.
//! - For property 6, a query that becomes slow counts as a reply without progress. Its late reply counts as another
//!   reply, and a failure does not count at all.
//! - Each query ends with one reply or one failure, and may become slow before that.
//! - No candidate is ever dropped, because the invariants and Part E read them all from
//!   [`candidates`](Lookup::candidates).

use crate::contact::Contact;
use crate::id::{Distance, Id};
use crate::message::Step;
use std::collections::BTreeMap;

/// The state of the query to one candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Standing {
    /// The candidate has not been queried.
    Unasked,
    /// The query is in flight.
    Asked,
    /// Half of the request timeout has passed without a reply.
    Slow,
    /// The candidate has replied.
    Answered,
    /// The query has timed out.
    Failed,
}

/// A node that the lookup has learned of.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Candidate {
    /// The candidate's id and address.
    pub contact: Contact,
    /// The state of the query to this candidate.
    pub standing: Standing,
    /// The number of hops from the node that started the lookup: 1 if the candidate came from that node's
    /// routing table, 2 if a hop-1 candidate returned it, and so on.
    pub hop: u8,
}

/// The state of one iterative lookup.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lookup {
    /// The node id or key whose closest nodes are sought.
    pub target: Id,
    k: usize,
    alpha: usize,
    /// All candidates, keyed by their distance to the target. Distances are unique, so each id appears once.
    candidates: BTreeMap<Distance, Candidate>,
    /// The number of queries in flight, which is the number of candidates in state [`Standing::Asked`].
    /// `Lookup::set` keeps it up to date.
    in_flight: usize,
    /// The number of consecutive replies that did not reveal a new closest candidate. A query that is
    /// unanswered after half of its timeout also counts as such a reply.
    without_progress: usize,
}

impl Lookup {
    /// Creates a lookup whose initial candidates are `known`, in any order. There may be none, or more than k.
    /// `alpha` is from 1 to `k`.
    pub fn new(target: Id, k: usize, alpha: usize, known: Vec<Contact>) -> Self {
        let mut lookup =
            Lookup { target, k, alpha, candidates: BTreeMap::new(), in_flight: 0, without_progress: 0 };
        lookup.add(known, 1);
        lookup
    }

    /// Adds the candidates that were learned at `hop`. A known candidate keeps its state, because other nodes
    /// continue to return contacts that have already failed.
    fn add(&mut self, found: Vec<Contact>, hop: u8) {
        for contact in found {
            let candidate = Candidate { contact, standing: Standing::Unasked, hop };
            self.candidates.entry(contact.id.distance(self.target)).or_insert(candidate);
        }
    }

    /// Returns the shortlist, closest first.
    fn shortlist(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.values().filter(|candidate| candidate.standing != Standing::Failed).take(self.k)
    }

    /// Returns the candidates to query now, with properties 2 and 4 to 6. The caller queries all of them.
    pub fn to_ask(&mut self) -> Vec<Contact> {
        // After a round without progress, the paper queries all the remaining k closest at once (§2.3).
        let width = if self.without_progress < self.alpha { self.alpha } else { self.k };
        let free = width.saturating_sub(self.in_flight);
        let unasked = self.shortlist().filter(|candidate| candidate.standing == Standing::Unasked);
        let next: Vec<Contact> = unasked.take(free).map(|candidate| candidate.contact).collect();
        for contact in &next {
            self.set(contact.id, Standing::Asked);
        }
        next
    }

    /// Handles the reply of node `id`, with properties 3 and 5 to 7. It names the contacts `found`, in any order.
    pub fn answered(&mut self, id: Id, found: Vec<Contact>) {
        let Some(hop) = self.set(id, Standing::Answered) else { return };
        let before = self.candidates.keys().next().copied();
        self.add(found, hop.saturating_add(1));
        let made_progress = self.candidates.keys().next().copied() != before;
        self.without_progress = if made_progress { 0 } else { self.without_progress + 1 };
    }

    /// Handles a query to `id` that has become slow, with properties 5 and 6.
    pub fn passed_over(&mut self, id: Id) {
        self.set(id, Standing::Slow);
        self.without_progress += 1;
    }

    /// Handles the failure of the query to `id`, which need not have been slow first, with properties 5 and 7.
    pub fn failed(&mut self, id: Id) {
        self.set(id, Standing::Failed);
    }

    /// Sets the state of candidate `id` and updates `in_flight`. Returns its hop, or `None` if `id` is not a
    /// candidate.
    fn set(&mut self, id: Id, standing: Standing) -> Option<u8> {
        let candidate = self.candidates.get_mut(&id.distance(self.target))?;
        if standing == Standing::Asked {
            self.in_flight += 1;
        }
        if candidate.standing == Standing::Asked {
            self.in_flight = self.in_flight.saturating_sub(1);
        }
        candidate.standing = standing;
        Some(candidate.hop)
    }

    /// Returns whether the lookup is complete, with property 1.
    pub fn is_over(&self) -> bool {
        self.shortlist().all(|candidate| candidate.standing == Standing::Answered)
    }

    /// Returns the k closest of the candidates that have replied so far, closest first, or all if there are fewer.
    pub fn found(&self) -> Vec<Contact> {
        let answered = self.candidates.values().filter(|candidate| candidate.standing == Standing::Answered);
        answered.take(self.k).map(|candidate| candidate.contact).collect()
    }

    /// Returns every candidate in its current state, closest first.
    pub fn candidates(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.values()
    }

    /// Returns the candidates that were queried, closest first.
    pub fn steps(&self) -> Vec<Step> {
        self.candidates()
            .filter(|candidate| candidate.standing != Standing::Unasked)
            .map(|candidate| Step {
                node: candidate.contact.address,
                shared: candidate.contact.id.shared_bits(self.target) as u8,
                hop: candidate.hop,
                failed: candidate.standing == Standing::Failed,
            })
            .collect()
    }
}
