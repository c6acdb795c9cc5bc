//! Searches. A search is a lookup together with the operation that needs its result, such as a put or a join.

use super::id::Id;
use super::lookup::Lookup;
use super::message::{Contact, Item, Output, Question, Route};
use super::node::{Ctx, Node, Why};
use std::collections::BTreeMap;

/// The operation that a search performs once its lookup has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Goal {
    /// Join the ring, starting the lookup at this member.
    Join(Contact),
    /// Check whether this initial member is in the same ring. A long partition can leave two rings.
    Meet(Contact),
    /// Refresh the finger with this number.
    Finger(u32),
    /// Store this record on its replicas.
    Put(Item),
    /// Fetch the records under this key.
    Get(Id),
}

/// The state of a search in progress: a key lookup, and the operation (such as a put or a join) that needs
/// its result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Search {
    pub(super) goal: Goal,
    lookup: Lookup,
    /// The newest version of each record fetched so far, by name.
    items: BTreeMap<String, Item>,
    /// The number of replicas that have replied.
    answers: u32,
    /// The number of replicas that have failed to reply, plus one if the route may have omitted a replica.
    failures: u32,
}

impl Node {
    /// Starts a search for `goal`, stores it in `searches` under a [fresh ID](Node::next_number), and sends
    /// its first request. Unless the search starts from this node's own route, the candidates go in the
    /// initial route's `nearer`, and its `keepers` is empty.
    ///
    /// | Goal | Key | Candidates for the first hop |
    /// |---|---|---|
    /// | `Join` | this node's ID | the goal's contact |
    /// | `Meet` | this node's ID plus 1 | the goal's contact |
    /// | `Finger` | the [finger's start](Node::finger_place) | this node's own [route](Node::route) |
    /// | `Put`, `Get` | the record's key | its own route, or all `founders` if it is not a member |
    pub(super) fn search(&mut self, goal: Goal, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: begin a search
        let key = match &goal {
            Goal::Join(_) => self.me.id,
            Goal::Meet(_) => self.me.id.plus(1),
            Goal::Finger(number) => self.finger_place(*number),
            Goal::Put(item) => item.key,
            Goal::Get(key) => *key,
        };
        let route = match &goal {
            Goal::Join(contact) | Goal::Meet(contact) => {
                Route { nearer: vec![*contact], keepers: Vec::new() }
            }
            _ if self.is_member => self.route(key),
            _ => Route { nearer: self.founders.clone(), keepers: Vec::new() },
        };

        let lookup = Lookup::new(key, self.me, route);
        let number = self.next_number();
        let items = BTreeMap::new();
        self.searches.insert(number, Search { goal, lookup, items, answers: 0, failures: 0 });
        self.advance(number, ctx);
        // solution: end
    }

    /// Continues search `number` with the route that the node `by` returned.
    pub(super) fn shown(&mut self, number: u64, by: Contact, route: Route, ctx: &mut Ctx<'_>) {
        if let Some(search) = self.searches.get_mut(&number) {
            search.lookup.shown(by, route);
            self.advance(number, ctx);
        }
    }

    /// Continues search `number` after its next hop has failed to answer.
    pub(super) fn not_shown(&mut self, number: u64, dead: Contact, ctx: &mut Ctx<'_>) {
        if let Some(search) = self.searches.get_mut(&number) {
            search.lookup.is_dead(dead);
            assert!(
                search.lookup.next() != Some(dead),
                "a lookup must skip a dead node, but `Lookup::next` returned it again"
            );
            self.advance(number, ctx);
        }
    }

    /// Sends the next requests of search `number`, if it still exists.
    ///
    /// While the lookup has a next hop, only that node is [asked](Node::request) for its route, with the
    /// purpose [`Why::Way`]. After the last hop, the route's `keepers` are the key's replicas, and the goal
    /// is executed:
    ///
    /// - A `Put` is [stored](Node::store) on all replicas.
    /// - A `Get` [fetches](Question::Fetch) from all replicas, with the purpose [`Why::Record`], because an
    ///   owner that has just joined may have no copy yet.
    /// - Any other search ends here, with the effect that `apply_lookup` describes.
    ///
    /// If this node is one of the replicas, it sends itself a request too. If the last route has a gap, it
    /// may omit a replica, which adds 1 to `failures`; the requests are still sent. A search must also end if
    /// its route has no replicas, although no reply will arrive.
    fn advance(&mut self, number: u64, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: take the next step of a search
        let Some(search) = self.searches.get_mut(&number) else { return };
        let key = search.lookup.key;
        if let Some(next) = search.lookup.next() {
            return self.request(next, Why::Way(number), Question::Way(key), ctx);
        }

        let keepers = search.lookup.route.keepers.clone();
        // Count a failure if a dead node was removed from the route, because the route may then omit a
        // replica, which would not receive the record.
        if search.lookup.has_gap {
            search.failures += 1;
        }
        match search.goal.clone() {
            Goal::Put(item) => self.store(number, item, &keepers, ctx),
            Goal::Get(key) => {
                for replica in keepers {
                    self.request(replica, Why::Record(number), Question::Fetch(key), ctx);
                }
            }
            goal => {
                if let Some(search) = self.searches.remove(&number) {
                    self.apply_lookup(goal, search.lookup, ctx);
                }
            }
        }
        self.finish(number, ctx);
        // solution: end
    }

    /// Applies the result of a finished `Join`, `Finger` or `Meet` lookup. The route's first replica owns the
    /// key. A route without replicas has no effect.
    ///
    /// - `Join`: the node [joins](Node::arrived) after the node that replied last. A route with a gap is an
    ///   incomplete successor list and must be ignored; a timer that is already set retries the join.
    /// - `Finger`: the owner becomes the finger with that number.
    /// - `Meet`: an owner between this node and its first successor belongs to another ring. To merge the
    ///   rings, it is [queried](Node::ask) with [`Why::Nearer`], unless this node [is
    ///   stabilizing](Node::is_stabilizing).
    fn apply_lookup(&mut self, goal: Goal, lookup: Lookup, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: use the node that a search has found
        let keepers = lookup.route.keepers;
        let Some(&owner) = keepers.first() else { return };
        match goal {
            Goal::Join(_) if !lookup.has_gap => self.arrived(lookup.by, keepers, ctx),
            Goal::Finger(number) => {
                self.fingers.insert(number, owner);
            }
            Goal::Meet(_) => {
                let is_nearer = owner.id.is_between(self.me.id, self.successor().id);
                if is_nearer && !self.is_stabilizing() {
                    self.ask(owner, Why::Nearer, ctx);
                }
            }
            _ => {}
        }
        // solution: end
    }

    /// Records the reply of one replica in search `number`, and ends the search if it was the last one. Does
    /// nothing if the search no longer exists.
    ///
    /// `answer` holds the fetched records (none for a `Put`), or is `None` if the replica failed. Replicas
    /// may disagree, because one may have missed a `Put`. Whatever the order of the replies, the search keeps
    /// the highest version of each name, and of equal versions the one with the longest TTL.
    pub(super) fn keeper_answered(&mut self, number: u64, answer: Option<Vec<Item>>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: merge the replies of the replicas
        let Some(search) = self.searches.get_mut(&number) else { return };
        match answer {
            Some(items) => {
                search.answers += 1;
                for item in items {
                    let known = search.items.get(&item.name);
                    if known.is_none_or(|old| (old.version, old.lives) < (item.version, item.lives)) {
                        search.items.insert(item.name.clone(), item);
                    }
                }
            }
            None => search.failures += 1,
        }
        self.finish(number, ctx);
        // solution: end
    }

    /// Removes search `number` and outputs its result, unless a request with the purpose
    /// `Why::Record(number)` is still pending.
    ///
    /// [`Output::Stored`] promises that every replica has the record, so it requires at least one reply and
    /// no failure. [`Output::Found`] requires at least one reply, because timeouts do not show that a key has
    /// no records. Otherwise the search ends without an output, and the application retries.
    fn finish(&mut self, number: u64, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: end a search
        if self.waiting.values().any(|waiting| waiting.why == Why::Record(number)) {
            return;
        }
        let Some(search) = self.searches.remove(&number) else { return };
        match search.goal {
            Goal::Put(item) if search.failures == 0 && search.answers > 0 => {
                ctx.output(Output::Stored { key: item.key, name: item.name });
            }
            Goal::Get(key) if search.answers > 0 => {
                let items = search.items.into_values().collect();
                ctx.output(Output::Found { key, items, hops: search.lookup.hops });
            }
            // The search has failed, so output nothing. The caller of `put` or `find` must retry.
            _ => {}
        }
        // solution: end
    }

    /// Starts at most one maintenance search per period (the paper's `fix_fingers`).
    ///
    /// Successive calls refresh the fingers that [`Node::next_finger`] selects, in ascending order; `turn` is
    /// the position in this cycle. The call after the last finger looks for a second ring instead: it starts
    /// a [`Goal::Meet`] search with a random one of `founders`, unless there is none or it is this node. Then
    /// the cycle starts again at finger 0.
    pub(super) fn look_farther(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: renew the fingers in turn
        if let Some(finger) = self.next_finger() {
            self.turn = finger + 1;
            return self.search(Goal::Finger(finger), ctx);
        }

        self.turn = 0;
        if !self.founders.is_empty() {
            let founder = self.founders[ctx.random(self.founders.len() as u64) as usize];
            if founder.node != self.me.node {
                self.search(Goal::Meet(founder), ctx);
            }
        }
        // solution: end
    }
}
