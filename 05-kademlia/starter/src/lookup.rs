//! The iterative node lookup, which finds the k nodes closest to a target id (§2.3).
//!
//! You design this file. Other files and the tests use its public items, so keep those, and add your own fields and
//! functions.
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
use crate::id::Id;
use crate::message::Step;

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

/// The state of one iterative lookup. Add your own fields, and keep the `derive`s.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lookup {
    /// The node id or key whose closest nodes are sought.
    pub target: Id,
}

impl Lookup {
    /// Creates a lookup whose initial candidates are `known`, in any order. There may be none, or more than k.
    /// `alpha` is from 1 to `k`.
    pub fn new(target: Id, k: usize, alpha: usize, known: Vec<Contact>) -> Self {
        todo!("Part C: the iterative lookup")
    }

    /// Returns the candidates to query now, with properties 2 and 4 to 6. The caller queries all of them.
    pub fn to_ask(&mut self) -> Vec<Contact> {
        todo!("Part C: the iterative lookup")
    }

    /// Handles the reply of node `id`, with properties 3 and 5 to 7. It names the contacts `found`, in any order.
    pub fn answered(&mut self, id: Id, found: Vec<Contact>) {
        todo!("Part C: the iterative lookup")
    }

    /// Handles a query to `id` that has become slow, with properties 5 and 6.
    pub fn passed_over(&mut self, id: Id) {
        todo!("Part C: the iterative lookup")
    }

    /// Handles the failure of the query to `id`, which need not have been slow first, with properties 5 and 7.
    pub fn failed(&mut self, id: Id) {
        todo!("Part C: the iterative lookup")
    }

    /// Returns whether the lookup is complete, with property 1.
    pub fn is_over(&self) -> bool {
        todo!("Part C: the iterative lookup")
    }

    /// Returns the k closest of the candidates that have replied so far, closest first, or all if there are fewer.
    pub fn found(&self) -> Vec<Contact> {
        todo!("Part C: the iterative lookup")
    }

    /// Returns every candidate in its current state, closest first.
    pub fn candidates(&self) -> impl Iterator<Item = &Candidate> {
        todo!("Part C: the iterative lookup");
        // The compiler needs some iterator here. Replace it with yours.
        std::iter::empty()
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
