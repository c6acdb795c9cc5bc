//! The iterative node lookup, which finds the k nodes closest to a target id (§2.3).
//!
//! The initiator queries the closest nodes that it knows, learns of closer ones from their replies, and
//! queries those in turn. Each hop extends the common prefix with the target by at least one bit, so a lookup
//! among n nodes takes O(log n) hops. It keeps α queries in flight, so that one dead node does not stall it.
//!
//! [`Lookup`] only tracks state. The [`search`](crate::search) module sends its queries.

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
    /// Half of the request timeout has passed without a reply. The query no longer counts toward the limit of
    /// α concurrent queries, but the lookup still waits for its reply.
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
    /// Creates a lookup whose initial candidates are `known`.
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

    /// Returns the k closest candidates that have not failed, closest first.
    fn k_closest(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.values().filter(|candidate| candidate.standing != Standing::Failed).take(self.k)
    }

    /// Returns the candidates to query now, closest first, and marks them as [`Standing::Asked`].
    ///
    /// Only unqueried candidates among `k_closest` qualify. The result contains as many as possible without
    /// exceeding α queries in flight, so each reply or failure immediately allows another query. While
    /// `without_progress` is at least α, the limit is k instead of α.
    pub fn to_ask(&mut self) -> Vec<Contact> {
        // solution: begin — Part C: choose the candidates to query
        // After a round without progress, the paper queries all the remaining k closest at once (§2.3).
        let width = if self.without_progress < self.alpha { self.alpha } else { self.k };
        let free = width.saturating_sub(self.in_flight);
        let unasked = self.k_closest().filter(|candidate| candidate.standing == Standing::Unasked);
        let next: Vec<Contact> = unasked.take(free).map(|candidate| candidate.contact).collect();
        for contact in &next {
            self.set(contact.id, Standing::Asked);
        }
        next
        // solution: end
    }

    /// Records that candidate `id` has replied with the contacts `found`, which may be in any order. Does
    /// nothing if `id` is not a candidate.
    ///
    /// The candidate becomes [`Standing::Answered`], and the contacts become candidates one hop beyond it. If
    /// one of them is closer than every previous candidate, `without_progress` is reset to 0. Otherwise it
    /// grows by 1.
    pub fn answered(&mut self, id: Id, found: Vec<Contact>) {
        // solution: begin — Part C: record a candidate's reply
        let Some(hop) = self.set(id, Standing::Answered) else { return };
        let before = self.candidates.keys().next().copied();
        self.add(found, hop.saturating_add(1));
        let made_progress = self.candidates.keys().next().copied() != before;
        self.without_progress = if made_progress { 0 } else { self.without_progress + 1 };
        // solution: end
    }

    /// Records that node `id` has not replied within half of the timeout. This lets the lookup send another
    /// query, and counts as a reply without progress, so that the timeouts of several dead nodes overlap
    /// instead of adding up.
    pub fn passed_over(&mut self, id: Id) {
        self.set(id, Standing::Slow);
        self.without_progress += 1;
    }

    /// Records that the query to `id` has timed out.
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

    /// Returns whether the lookup is complete: each of the k closest candidates that have not failed has
    /// replied.
    ///
    /// A slow candidate has not replied, and a round without progress does not end the lookup. If all
    /// candidates have failed, or there are none, the lookup is complete.
    pub fn is_over(&self) -> bool {
        // solution: begin — Part C: check whether a lookup is complete
        self.k_closest().all(|candidate| candidate.standing == Standing::Answered)
        // solution: end
    }

    /// Returns up to k of the closest candidates that have replied, closest first.
    pub fn found(&self) -> Vec<Contact> {
        let answered = self.candidates.values().filter(|candidate| candidate.standing == Standing::Answered);
        answered.take(self.k).map(|candidate| candidate.contact).collect()
    }

    /// Returns all candidates, including failed ones, closest first.
    pub fn candidates(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.values()
    }

    /// Returns the candidates that were queried, closest first.
    pub fn steps(&self) -> Vec<Step> {
        self.candidates
            .values()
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
