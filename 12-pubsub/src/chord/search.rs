//! Searches: a lookup, and the use of its result.

use super::id::Id;
use super::lookup::Lookup;
use super::message::{Contact, Item, Output, Question, Route};
use super::node::{Ctx, Node, Why};
use std::collections::BTreeMap;

/// The purpose of a search.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Goal {
    /// To join the ring that this node is in.
    Join(Contact),
    /// To see whether this founder is in the same ring: a network that was cut for long has two.
    Meet(Contact),
    /// To find the finger of this number.
    Finger(u32),
    /// To store a record.
    Put(Item),
    /// To find the records under this key.
    Get(Id),
}

/// A search under way.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Search {
    pub(super) goal: Goal,
    lookup: Lookup,
    /// The records found so far, by name.
    items: BTreeMap<String, Item>,
    /// How many successors of the key have answered.
    answers: u32,
    /// How many have not.
    failures: u32,
}

impl Node {
    /// Begins a search: puts a [`Search`] with a new [`Lookup`] into `searches`, under the [next number](Node::next_number), and lets it `go_on`.
    ///
    /// | goal | key | first route |
    /// |---|---|---|
    /// | `Join` | this node's id | the goal's node is nearer |
    /// | `Meet` | the id after it | the goal's node is nearer |
    /// | `Finger` | the [finger's place](Node::finger_place) | the node's own [route](Node::route) |
    /// | `Put`, `Get` | the record's key | the same; but a node outside the ring has none, and takes all `founders` as nearer |
    pub(super) fn search(&mut self, goal: Goal, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: begin a search
        let (key, through) = match &goal {
            Goal::Join(member) => (self.me.id, vec![*member]),
            Goal::Meet(founder) => (self.me.id.plus(1), vec![*founder]),
            Goal::Finger(number) => (self.finger_place(*number), Vec::new()),
            Goal::Put(item) => (item.key, Vec::new()),
            Goal::Get(key) => (*key, Vec::new()),
        };
        let route = match (through.is_empty(), self.is_member) {
            (true, true) => self.route(key),
            (true, false) => Route { nearer: self.founders.clone(), keepers: Vec::new() },
            (false, _) => Route { nearer: through, keepers: Vec::new() },
        };
        let lookup = Lookup::new(key, self.me, route);
        let number = self.next_number();
        let items = BTreeMap::new();
        self.searches.insert(number, Search { goal, lookup, items, answers: 0, failures: 0 });
        self.go_on(number, ctx);
        // solution: end
    }

    /// The node `by` has shown the way.
    pub(super) fn shown(&mut self, number: u64, by: Contact, route: Route, ctx: &mut Ctx<'_>) {
        if let Some(search) = self.searches.get_mut(&number) {
            search.lookup.shown(by, route);
            self.go_on(number, ctx);
        }
    }

    /// A node on the way is dead.
    pub(super) fn not_shown(&mut self, number: u64, dead: Contact, ctx: &mut Ctx<'_>) {
        if let Some(search) = self.searches.get_mut(&number) {
            search.lookup.is_dead(dead);
            assert!(
                search.lookup.next() != Some(dead),
                "a lookup steps past a dead node, and this one asks it again"
            );
            self.go_on(number, ctx);
        }
    }

    /// [Asks](Node::request) the lookup's next node for the way, for the purpose [`Why::Way`]. Without a next node the lookup is over, and its route has
    /// the keepers. A route with a gap lacks some of them, which counts as one of the search's `failures`.
    ///
    /// - `Put` [stores](Node::store) its record at the keepers.
    /// - `Get` asks each keeper to [fetch](Question::Fetch), for the purpose [`Why::Record`]: the owner may be a newcomer that has no copies yet.
    /// - Any other search leaves `searches`, and `found_node` gets its lookup.
    ///
    /// A route may have no keepers, and then no answer will come: so `finish` is called now, too.
    fn go_on(&mut self, number: u64, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: take the next step of a search
        let Some(search) = self.searches.get_mut(&number) else { return };
        let key = search.lookup.key;
        if let Some(next) = search.lookup.next() {
            return self.request(next, Why::Way(number), Question::Way(key), ctx);
        }
        let keepers = search.lookup.route.keepers.clone();
        // Not all keepers are known, so some will not have the record.
        search.failures += u32::from(search.lookup.has_gap);
        match search.goal.clone() {
            Goal::Put(item) => self.store(number, item, &keepers, ctx),
            Goal::Get(key) => {
                for keeper in keepers {
                    self.request(keeper, Why::Record(number), Question::Fetch(key), ctx);
                }
            }
            goal => {
                if let Some(search) = self.searches.remove(&number) {
                    self.found_node(goal, search.lookup, ctx);
                }
            }
        }
        self.finish(number, ctx);
        // solution: end
    }

    /// The end of a lookup that this node did for itself. The first keeper owns the key; without a keeper nothing happens.
    ///
    /// - `Join`: the node has [arrived](Node::arrived) behind the one that answered last. But a route with a gap is not that node's whole list: then an
    ///   alarm that is set already starts another attempt.
    /// - `Finger`: the owner is the finger of this number.
    /// - `Meet`: an owner between this node and its first successor is in another ring, and following it makes one ring of the two. This node
    ///   [asks](Node::ask) it for the purpose [`Why::Nearer`], unless it [is stabilizing](Node::is_stabilizing).
    fn found_node(&mut self, goal: Goal, lookup: Lookup, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: use the node that a search has found
        let Lookup { by, route: Route { keepers, .. }, has_gap, .. } = lookup;
        let is_nearer = |other: &Contact| other.id.is_between(self.me.id, self.successor().id);
        match (goal, keepers.first()) {
            (Goal::Join(_), Some(_)) if !has_gap => self.arrived(by, keepers, ctx),
            (Goal::Finger(number), Some(finger)) => {
                self.fingers.insert(number, *finger);
            }
            (Goal::Meet(_), Some(other)) if is_nearer(other) && !self.is_stabilizing() => {
                self.ask(*other, Why::Nearer, ctx);
            }
            _ => {}
        }
        // solution: end
    }

    /// A keeper has answered, with its records where it was asked for them; or it is dead, and `answer` is `None`. The search, if it is still there, counts
    /// that in `answers` or `failures`, and tries to `finish`.
    ///
    /// A keeper may have missed a `Put`. So of each name `items` keeps the highest version, and of equal versions the one that lives longest.
    pub(super) fn keeper_answered(&mut self, number: u64, answer: Option<Vec<Item>>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: merge the answers of the keepers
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

    /// Ends a search when no keeper owes an answer any more: `waiting` has no request for the purpose [`Why::Record`] with this number.
    ///
    /// [`Output::Stored`] promises all copies, so it needs an answer and no failure. [`Output::Found`] needs one answer. Any other search ends without an
    /// output, and its program asks again: silent keepers do not show that a key has no records.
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
            // Not all have the record, or nobody has answered: programs ask again.
            _ => {}
        }
        // solution: end
    }

    /// Once a period: searches for the [next finger](Node::next_finger), and moves `turn` past it. Nodes come and go, so after the last finger `turn` begins
    /// anew. That period is used to look for a second ring: the node draws one of the `founders`, if it knows any, and searches to [meet](Goal::Meet) it,
    /// unless it has drawn itself.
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
