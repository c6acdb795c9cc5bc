//! Lookups: the way to a key, in about half as many steps as the number of nodes has bits.
//!
//! A lookup asks one node after the other for the way to the key, until nobody is nearer to it.

use super::id::Id;
use super::message::{Contact, Route};
use super::node::Node;
use std::collections::BTreeSet;

/// A lookup under way.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lookup {
    /// The key.
    pub key: Id,
    /// The last node that has answered.
    pub by: Contact,
    /// The way that it has shown, without nodes that are dead.
    pub route: Route,
    dead: BTreeSet<Contact>,
    /// Whether that node has named dead ones. Then its list of keepers is too short.
    pub has_gap: bool,
    /// How many nodes have answered.
    pub hops: u32,
}

impl Lookup {
    /// A lookup that begins at the node `by`, with the way that it knows itself.
    pub fn new(key: Id, by: Contact, route: Route) -> Self {
        Lookup { key, by, route, dead: BTreeSet::new(), has_gap: false, hops: 0 }
    }

    /// The node `by` has answered, which is one more hop. The lookup goes on with its `route`, without the nodes that are known to be dead: `by` may not
    /// have noticed their crashes. `has_gap` is about this answer alone.
    pub fn shown(&mut self, by: Contact, route: Route) {
        // solution: begin — Part A: go on with an answer
        (self.by, self.route) = (by, route);
        self.hops += 1;
        self.has_gap = false;
        for dead in self.dead.clone() {
            self.skip(dead);
        }
        // solution: end
    }

    /// A node on the way is dead.
    pub fn is_dead(&mut self, node: Contact) {
        self.dead.insert(node);
        self.skip(node);
    }

    /// Takes a dead node out of the way to the key. If it was on that way, the route has a gap.
    fn skip(&mut self, dead: Contact) {
        // solution: begin — Part A: step past a dead node
        self.has_gap |= self.route.nearer.contains(&dead);
        self.route.nearer.retain(|node| *node != dead);
        // solution: end
    }

    /// The node to ask next: of those that are [nearer](Route::nearer) the last one before the key. Without any the lookup is over.
    pub fn next(&self) -> Option<Contact> {
        // solution: begin — Part A: ask the last node before the key
        let later =
            |last: Contact, next: Contact| if next.id.is_between(last.id, self.key) { next } else { last };
        self.route.nearer.iter().copied().reduce(later)
        // solution: end
    }
}

impl Node {
    /// The way to `key`, as far as this node knows it from its successors and its fingers. It does not know which of them are dead.
    pub fn route(&self, key: Id) -> Route {
        // solution: begin — Part A: show the way to a key
        let is_nearer = |node: &Contact| node.id.is_between(self.me.id, key);
        let known: BTreeSet<Contact> = self.successors.iter().chain(self.fingers.values()).copied().collect();
        Route {
            nearer: known.into_iter().filter(is_nearer).collect(),
            keepers: self.successors.iter().copied().filter(|node| !is_nearer(node)).collect(),
        }
        // solution: end
    }

    /// The place of the finger with this number, from 0 to 47. The finger is the first node at this place or after it. From each finger to the next the
    /// way doubles, so one of them leads over half of the way to any key.
    pub fn finger_place(&self, number: u32) -> Id {
        // solution: begin — Part A: place the fingers
        self.me.id.plus(1 << number)
        // solution: end
    }

    /// The finger to look up next: from the number `turn` on the first one that is another node than the first successor. `None` when there is none left.
    pub(super) fn next_finger(&self) -> Option<u32> {
        // solution: begin — Part A: choose the next finger
        let is_successor =
            |finger: &u32| self.finger_place(*finger).belongs_to(self.successor().id, self.me.id);
        (self.turn..Id::BITS).find(|finger| !is_successor(finger))
        // solution: end
    }
}
