//! Searches. A search runs a [`Lookup`] over the network, and then uses its result to join, to store a value
//! or to answer a client (§2.3).
//!
//! # Properties for Part E
//!
//! 1. **A value goes where later lookups will end**: to every node that its own lookup has found.
//! 2. **This node is a replica exactly if it deserves to be**, that is, if it is one of the k closest among itself
//!    and those nodes. Its copy is then like any other replica's, also after an update. A distant node writes no
//!    copy, because later updates would not reach it.
//! 3. **A search ends when all its STOREs have been answered or have timed out**, so that its client learns the
//!    true number of copies.
//! 4. **A successful lookup shortens later ones.** It leaves one cached copy, as close to the key as possible, on a
//!    node that is known to be alive and to lack the value. Without such a node, it leaves none.
//! 5. **Distant copies expire sooner**, because updates do not reach them. If n candidates, in any state, are closer
//!    to the key than the receiver, its TTL is the remaining one halved n / k times (rounded down, and at most 16).
//!
//! # Choice that the tests fix
//!
//! - Every STORE is sent through `Peer::request` with its receiver's id, so that a timeout reaches the routing table.

use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::lookup::{Lookup, Standing};
use crate::message::{Message, Step, Timer};
use crate::node::Ctx;
use crate::peer::{Peer, Why};
use crate::value::Value;
use std::time::Duration;

/// The purpose of a search.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Goal {
    /// Joins the network by looking up the node's own id.
    Join,
    /// Refreshes a bucket.
    Refresh,
    /// Finds a value for a client.
    Get { client: Client },
    /// Stores a value with the TTL `lives` on the k closest nodes, and reports the result to `client`, if
    /// any.
    Store { value: Value, lives: Duration, client: Option<Client> },
}

/// The client that waits for the result of a search, and the id of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Client {
    address: Address,
    rpc: Id,
}

/// A search in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Search {
    lookup: Lookup,
    goal: Goal,
    /// The number of STORE requests that are still pending. It is 0 while the lookup runs.
    storing: usize,
    /// The number of nodes that have stored the value, including this one.
    copies: u32,
}

impl Peer {
    /// Handles a client's `Put`: this node becomes the value's original publisher.
    pub(crate) fn put(&mut self, client: Address, rpc: Id, key: Id, value: Value, ctx: &mut Ctx<'_>) {
        self.published.insert(key, value);
        self.save_published(key, ctx);
        self.publish(key, Some(Client { address: client, rpc }), ctx);
    }

    /// Handles a client's `Get`, from the local store if possible, and otherwise with a lookup.
    pub(crate) fn get(&mut self, client: Address, rpc: Id, key: Id, ctx: &mut Ctx<'_>) {
        let client = Client { address: client, rpc };
        match self.values.get(key, ctx.now()) {
            Some(kept) => self.reply_to_client(Some(client), Some(kept.value.clone()), 0, Vec::new(), ctx),
            None => self.search(key, Goal::Get { client }, ctx),
        }
    }

    /// Starts a lookup of `target`, and restarts the refresh timer of the bucket whose range contains it.
    pub(crate) fn search(&mut self, target: Id, goal: Goal, ctx: &mut Ctx<'_>) {
        let shared = self.id.shared_bits(target);
        if shared < self.table.buckets().len() {
            ctx.set_timer(Timer::Refresh(shared), self.settings.refresh);
        }

        let known = self.table.closest(target, self.id);
        let lookup = Lookup::new(target, self.settings.k, self.settings.alpha, known);
        self.begun = self.begun.wrapping_add(1);
        let number = self.begun;
        self.searches.insert(number, Search { lookup, goal, storing: 0, copies: 0 });
        self.advance(number, ctx);
    }

    /// Sends the next queries of search `number`, and finishes its lookup if that is complete.
    fn advance(&mut self, number: u32, ctx: &mut Ctx<'_>) {
        let Some(search) = self.searches.get_mut(&number) else { return };
        let me = self.id;
        let target = search.lookup.target;
        let wants_value = matches!(search.goal, Goal::Get { .. });
        let next = search.lookup.to_ask();
        let is_over = search.lookup.is_over();

        for Contact { id, address } in next {
            let why = Why::Look(number);
            if wants_value {
                self.request(Some(id), address, why, |rpc| Message::FindValue { rpc, me, key: target }, ctx);
            } else {
                self.request(Some(id), address, why, |rpc| Message::FindNode { rpc, me, target }, ctx);
            }
        }
        if is_over {
            self.finish_lookup(number, ctx);
        }
    }

    /// Returns the lookup of search `number`, or `None` if it has completed.
    fn running_lookup(&mut self, number: u32) -> Option<&mut Lookup> {
        let search = self.searches.get_mut(&number)?;
        if search.storing > 0 {
            return None;
        }
        Some(&mut search.lookup)
    }

    /// Handles the reply of node `id` to a query of search `number`.
    pub(crate) fn learned(&mut self, number: u32, id: Id, mut answer: Message, ctx: &mut Ctx<'_>) {
        if let Message::Nodes { nodes, .. } = &mut answer {
            nodes.truncate(self.settings.k);
            nodes.retain(|contact| !self.is_no_member(contact));
        }

        // Ignore replies that arrive after the lookup has completed.
        let Some(lookup) = self.running_lookup(number) else { return };
        match answer {
            Message::Nodes { nodes, .. } => {
                lookup.answered(id, nodes);
                self.advance(number, ctx);
            }
            Message::Found { value, lives, .. } => self.found(number, id, value, lives, ctx),
            // A reply of the wrong type counts as a failure.
            _ => self.missed(number, id, ctx),
        }
    }

    /// Lets search `number` query other candidates, because node `id` has not replied within half of the
    /// timeout.
    pub(crate) fn passed_over(&mut self, number: u32, id: Id, ctx: &mut Ctx<'_>) {
        let Some(lookup) = self.running_lookup(number) else { return };
        lookup.passed_over(id);
        self.advance(number, ctx);
    }

    /// Handles the timeout of a query of search `number` to node `id`.
    pub(crate) fn missed(&mut self, number: u32, id: Id, ctx: &mut Ctx<'_>) {
        let Some(lookup) = self.running_lookup(number) else { return };
        lookup.failed(id);
        self.advance(number, ctx);
    }

    /// Acts on the result of a completed lookup, according to the search's goal.
    fn finish_lookup(&mut self, number: u32, ctx: &mut Ctx<'_>) {
        let Some(search) = self.searches.get(&number) else { return };
        let found = search.lookup.found();
        if let Goal::Store { value, lives, .. } = &search.goal {
            let value = value.clone();
            let lives = *lives;
            let found = one_per_address(found);
            self.ended.push(search.lookup.clone());
            self.store(number, &found, value, lives, ctx);
            return;
        }

        let Some(Search { lookup, goal, .. }) = self.searches.remove(&number) else { return };
        let steps = if let Goal::Get { .. } = goal { lookup.steps() } else { Vec::new() };
        self.ended.push(lookup);

        match goal {
            Goal::Join => self.joined(&found, ctx),
            // No contact has replied, so start again from the bootstrap nodes.
            Goal::Refresh if found.is_empty() => self.join(ctx),
            Goal::Get { client } => self.reply_to_client(Some(client), None, 0, steps, ctx),
            Goal::Refresh | Goal::Store { .. } => {}
        }
    }

    /// Stores `value` with the TTL `lives` now that the lookup of search `number` is over, with properties 1 to 3.
    /// `found` contains up to k nodes, closest to the key first, and never this node.
    ///
    /// It may use [`Peer::keep`] and [`Peer::request`]. [`Why`] and [`Peer::took`] show how replies are counted.
    fn store(&mut self, number: u32, found: &[Contact], value: Value, lives: Duration, ctx: &mut Ctx<'_>) {
        let Some(search) = self.searches.get_mut(&number) else { return };
        let me = self.id;
        let key = search.lookup.target;
        // solution: begin — Part E: store a value at the k nearest nodes
        search.storing = found.len();
        let is_near = match found.last() {
            Some(farthest) if found.len() == self.settings.k => me.distance(key) < farthest.id.distance(key),
            _ => true,
        };
        if is_near {
            self.keep(key, value.clone(), lives, ctx);
        }
        for contact in found {
            let store = |rpc| Message::Store { rpc, me, key, value: value.clone(), lives };
            self.request(Some(contact.id), contact.address, Why::Store(number), store, ctx);
        }
        // solution: end
        let keeps_it = self.values.get(key, ctx.now()).is_some_and(|kept| kept.value == value);
        if let Some(search) = self.searches.get_mut(&number) {
            search.copies = keeps_it.into();
        }
        if found.is_empty() {
            self.stored(number, ctx);
        }
    }

    /// Counts one finished STORE of search `number`. `taken` is false if it was refused or timed out.
    pub(crate) fn took(&mut self, number: u32, taken: bool, ctx: &mut Ctx<'_>) {
        let Some(search) = self.searches.get_mut(&number) else { return };
        if taken {
            search.copies += 1;
        }
        search.storing = search.storing.saturating_sub(1);
        if search.storing == 0 {
            self.stored(number, ctx);
        }
    }

    /// Finishes a search whose STORE requests have all been acknowledged or have failed.
    fn stored(&mut self, number: u32, ctx: &mut Ctx<'_>) {
        let Some(Search { goal, copies, lookup, .. }) = self.searches.remove(&number) else { return };
        if let Goal::Store { client, .. } = goal {
            self.reply_to_client(client, None, copies, lookup.steps(), ctx);
        }
    }

    /// Finishes search `number` because node `holder` has returned `value` with the remaining TTL `lives`, with
    /// properties 4 and 5 (§2.3). The lookup has not yet been given that reply.
    ///
    /// It may use [`Lookup::candidates`] and [`Peer::request`]. No search is left to wait for a reply; see [`Why`].
    fn found(&mut self, number: u32, holder: Id, value: Value, lives: Duration, ctx: &mut Ctx<'_>) {
        let Some(Search { mut lookup, goal, .. }) = self.searches.remove(&number) else { return };
        let key = lookup.target;
        // solution: begin — Part E: cache a value along the lookup path
        let closest_without_value =
            lookup.candidates().enumerate().find(|(_, candidate)| candidate.standing == Standing::Answered);
        if let Some((closer_candidates, candidate)) = closest_without_value {
            // Updates do not reach cached copies, so those far from the key must expire sooner.
            let lives = lives / (1 << (closer_candidates / self.settings.k).min(16));
            let me = self.id;
            let contact = candidate.contact;
            let store = |rpc| Message::Store { rpc, me, key, value: value.clone(), lives };
            self.request(Some(contact.id), contact.address, Why::Gift, store, ctx);
        }
        // solution: end
        lookup.answered(holder, Vec::new());
        self.found = Some((holder, lookup.clone()));
        if let Goal::Get { client } = goal {
            self.reply_to_client(Some(client), Some(value), 0, lookup.steps(), ctx);
        }
    }

    /// Sends the result of a search to its client, if it has one.
    fn reply_to_client(
        &self,
        client: Option<Client>,
        value: Option<Value>,
        copies: u32,
        steps: Vec<Step>,
        ctx: &mut Ctx<'_>,
    ) {
        if let Some(Client { address, rpc }) = client {
            self.send(address, Message::Done { rpc, value, copies, steps }, ctx);
        }
    }
}

/// Keeps only the first contact with each address. A restarted node can appear under both its old and its new
/// id, and must not count as two replicas.
fn one_per_address(contacts: Vec<Contact>) -> Vec<Contact> {
    let mut distinct: Vec<Contact> = Vec::new();
    for contact in contacts {
        if distinct.iter().all(|other| other.address != contact.address) {
            distinct.push(contact);
        }
    }
    distinct
}
