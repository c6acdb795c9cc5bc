//! Maintenance under churn: joining, refreshing buckets, and republishing values (§2.3 to §2.5).
//!
//! A node's **neighbors** are the nodes closest to its id. Nodes learn of each other only from lookups and other
//! requests.
//!
//! # Properties for Part D
//!
//! 1. **A node that joins and its neighbors learn of each other**, or lookups for keys near its id would miss it.
//!    That holds for every join, also a repeated one, whatever other searches are running.
//! 2. **A join reaches every range that can have nodes.** The node needs contacts there, and the nodes there need to
//!    learn of it, even if its bucket for them is full. No lookup is spent on a range that is closer than the closest
//!    neighbor, because such a range is empty.
//! 3. **A refresh queries its bucket's range**, whatever the bucket holds, because any contact may have died.
//! 4. **Refreshes spread over the range.** If they kept ending at the same nodes, they would overload those and
//!    discover no others.
//!
//! # Properties for Part E
//!
//! 5. **One surviving copy restores the others.** Any node that stores an unexpired value republishes it in time to
//!    the nodes that are closest then, wherever it lies itself and whichever contacts it has.
//! 6. **Republishing neither changes a value nor renews its TTL.** Otherwise no value would ever expire, or a
//!    node could bring back one that it published before another node's update.
//! 7. **A value costs about k STOREs per refresh interval, not k²**, although all its replicas run the same code and
//!    receive each STORE at almost the same time.
//! 8. **A new replica does not wait for a republish.** A new contact is sent an unexpired value at once if it is one
//!    of this node's k closest contacts to the key, subject to property 9. Any other new contact is not.
//! 9. **Only one replica sends it that value**: the one that knows no node closer to the key, apart from the new one.
//!
//! # Choices that the tests fix
//!
//! - Property 1 takes one search, with `Goal::Join`. It also covers the range of the closest neighbor's bucket.
//! - Any other range takes one search, with `Goal::Refresh`, and no refresh repeats an earlier target.
//! - `Timer::Replicate` fires from 1 to 1.25 times `settings.refresh` after a key's last STORE, and all of that
//!   range is used. It need not be set again after a republish, because the replicas then receive a STORE.

use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::message::{Message, Output, Timer};
use crate::node::Ctx;
use crate::peer::{Peer, Why};
use crate::search::{Client, Goal};
use crate::value::Value;
use std::time::Duration;

impl Peer {
    /// Pings the bootstrap nodes, and schedules a retry in case none replies.
    pub(crate) fn join(&mut self, ctx: &mut Ctx<'_>) {
        let seeds: Vec<Address> = self.seeds.iter().chain(&self.neighbours).copied().collect();
        self.has_joined = seeds.is_empty();
        for seed in seeds {
            self.ping(None, seed, ctx);
        }
        if !self.has_joined {
            // Back off exponentially, up to 32 request timeouts.
            self.tries = (self.tries + 1).min(4);
            let max_delay = (2 << self.tries) * self.settings.patience;
            let again = ctx.random_duration(max_delay / 2..max_delay);
            ctx.set_timer(Timer::Join, again);
        }
    }

    /// Handles [`Timer::Join`]. Pings the bootstrap nodes again, unless another node has contacted this one
    /// in the meantime, in which case the join continues through that contact.
    pub(crate) fn join_again(&mut self, ctx: &mut Ctx<'_>) {
        if self.table.is_alone() { self.join(ctx) } else { self.found_network(ctx) }
    }

    /// Starts the periodic maintenance timers when the node gains its first contact.
    fn start_maintenance(&mut self, ctx: &mut Ctx<'_>) {
        let hour = self.settings.refresh;
        let soon = self.settings.quiet();
        self.has_met = true;
        let check = ctx.random_duration(hour..hour + hour / 2);
        ctx.set_timer(Timer::Check, check);

        // The first node of a network has no bootstrap node. It looks up its own id once others have joined
        // it.
        let next = if self.seeds.is_empty() { Timer::Join } else { Timer::Greet };
        let after = ctx.random_duration(soon..soon + soon / 2);
        ctx.set_timer(next, after);
    }

    /// Pings the bootstrap nodes. A bootstrap node that has restarted with an empty table rediscovers the
    /// network from these pings. Without them, nodes that join through it would form a second network.
    ///
    /// To bound its load, only the k nodes closest to a bootstrap node ping it. The others check once per
    /// refresh interval whether they have become one of those k.
    pub(crate) fn greet(&mut self, ctx: &mut Ctx<'_>) {
        let mut again = self.settings.refresh;
        for seed in self.seeds.clone() {
            let id = self.table.at(seed).next();
            // A bootstrap node that is not in the routing table is always pinged.
            if id.is_none_or(|id| self.is_among_k_closest_to(id)) {
                self.ping(id, seed, ctx);
                again = self.settings.quiet();
            }
        }
        let again = ctx.random_duration(again..again + again / 2);
        ctx.set_timer(Timer::Greet, again);
    }

    /// Returns whether this node is one of the k nodes closest to the node `id`, among those that it knows.
    fn is_among_k_closest_to(&self, id: Id) -> bool {
        let near = self.table.closest(id, id);
        match near.get(self.settings.k - 1) {
            Some(farthest) => self.id.distance(id) < farthest.id.distance(id),
            None => true,
        }
    }

    /// Pings every contact, once per refresh interval, to detect dead nodes and ids that a restart has made
    /// obsolete.
    pub(crate) fn check(&mut self, ctx: &mut Ctx<'_>) {
        let contacts: Vec<Contact> = self.table.contacts().copied().collect();
        for Contact { id, address } in contacts {
            self.ping(Some(id), address, ctx);
        }
        ctx.set_timer(Timer::Check, self.settings.refresh);
    }

    /// Continues the join once the routing table has its first contact (§2.3), with property 1. The first node of a
    /// network makes this call once others have contacted it. A node in client mode has nothing more to do.
    ///
    /// It may use [`Peer::search`].
    pub(crate) fn found_network(&mut self, ctx: &mut Ctx<'_>) {
        self.has_joined = true;
        self.tries = 0;
        ctx.cancel_timer(Timer::Join);
        if self.is_client() {
            ctx.output(Output::Joined(self.table.contacts().count() as u32));
            return;
        }
        // solution: begin — Part D: look up this node's own id
        // Every queried node adds this node to its table, so the lookup also announces it to its neighbors.
        self.search(self.id, Goal::Join, ctx);
        // solution: end
    }

    /// Completes the join after the search with [`Goal::Join`] has returned `neighbours`, closest first, with
    /// property 2.
    ///
    /// It may use [`Peer::refresh`].
    pub(crate) fn joined(&mut self, neighbours: &[Contact], ctx: &mut Ctx<'_>) {
        let Some(closest) = neighbours.first() else {
            self.join(ctx);
            return;
        };
        ctx.output(Output::Joined(self.table.contacts().count() as u32));
        self.save(ctx);
        // solution: begin — Part D: refresh the buckets after joining
        // The lookup has already covered the closest neighbor's bucket, and all closer buckets are empty.
        for shared in 0..self.id.shared_bits(closest.id) {
            self.refresh(shared, ctx);
        }
        // solution: end
    }

    /// Refreshes bucket number `shared` (§2.3), with properties 3 and 4.
    ///
    /// It may use [`Id::sharing`], [`Peer::random_id`] and [`Peer::search`], which restarts the bucket's timer.
    pub(crate) fn refresh(&mut self, shared: usize, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: refresh a bucket
        let target = self.id.sharing(shared, self.random_id());
        self.search(target, Goal::Refresh, ctx);
        // solution: end
    }

    /// Handles a contact that was just added to the routing table (§2.5), with properties 8 and 9.
    ///
    /// It may use `self.values` and `self.table`.
    pub(crate) fn welcome(&mut self, newcomer: Contact, ctx: &mut Ctx<'_>) {
        if self.is_client() {
            return;
        }

        if !self.has_met {
            self.start_maintenance(ctx);
        }
        self.save_later(ctx);
        let shared = self.id.shared_bits(newcomer.id);
        if self.table.buckets()[shared].entries().len() == 1 {
            ctx.set_timer(Timer::Refresh(shared), self.settings.refresh);
        }

        if self.values.iter().next().is_none() {
            return;
        }
        let me = self.id;
        let now = ctx.now();
        // Collect the keys whose values the new contact should store. `Peer::give` then sends one STORE
        // request for each.
        let mut keys = Vec::new();
        // solution: begin — Part E: pass values on to a new neighbour
        for (key, _) in self.values.iter().filter(|(_, kept)| now < kept.expires) {
            let near = self.table.closest(*key, newcomer.id);
            let distance = |id: Id| id.distance(*key);
            let is_closest = near.first().is_none_or(|first| distance(me) < distance(first.id));
            let should_be_replica = near.len() < self.settings.k
                || near.last().is_some_and(|last| distance(newcomer.id) < distance(last.id));
            if is_closest && should_be_replica {
                keys.push(*key);
            }
        }
        // solution: end

        if !keys.is_empty() {
            self.gifts.insert(newcomer.id, keys);
        }
        for _ in 0..self.settings.alpha {
            self.give(newcomer, ctx);
        }
    }

    /// Sends a STORE with the next of the values that this node is handing over to the new contact
    /// `newcomer`. Each reply triggers another call, which limits the rate: a burst of thousands of datagrams
    /// would be dropped.
    pub(crate) fn give(&mut self, newcomer: Contact, ctx: &mut Ctx<'_>) {
        let me = self.id;
        let now = ctx.now();
        while let Some(key) = self.gifts.get_mut(&newcomer.id).and_then(Vec::pop) {
            if let Some(kept) = self.values.get(key, now) {
                let value = kept.value.clone();
                let lives = kept.expires - now;
                let store = |rpc| Message::Store { rpc, me, key, value, lives };
                self.request(Some(newcomer.id), newcomer.address, Why::Handover(key), store, ctx);
                return;
            }
        }
        self.gifts.remove(&newcomer.id);
    }

    /// Stores a value locally, with the TTL `lives` capped at `settings.lifetime`. Persists it, and starts
    /// its expiration and republish timers. Does nothing in client mode, or if the value does not fit.
    pub(crate) fn keep(&mut self, key: Id, value: Value, lives: Duration, ctx: &mut Ctx<'_>) {
        if self.is_client() || !self.values.has_room(key, value.size()) {
            return;
        }
        let lives = lives.min(self.settings.lifetime);
        if self.values.store(key, value, ctx.now() + lives) {
            ctx.set_timer(Timer::Expire(key), lives);
            self.save_value(key, ctx);
        }
        self.replicate_later(key, ctx);
    }

    /// Schedules the next republish of `key` (§2.5), with properties 5 and 7. [`Peer::keep`] calls this for every
    /// copy that arrives, also for one that it refuses as too old.
    pub(crate) fn replicate_later(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: postpone replication after a Store
        // The sender has also stored the value on the other replicas, so none needs to republish within the
        // next hour. With equal delays, all k would republish at once.
        let hour = self.settings.refresh;
        let after = ctx.random_duration(hour..hour + hour / 4);
        ctx.set_timer(Timer::Replicate(key), after);
        // solution: end
    }

    /// Handles [`Timer::Replicate`] for `key` (§2.5), with properties 5 and 6. The value may be gone by now.
    ///
    /// It may use [`Peer::search`]. No client waits for the result.
    pub(crate) fn replicate(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: replicate a value
        let now = ctx.now();
        if let Some(kept) = self.values.get(key, now) {
            // Only the original publisher may renew the TTL. Otherwise no value would ever expire.
            let value = kept.value.clone();
            let lives = kept.expires - now;
            self.search(key, Goal::Store { value, lives, client: None }, ctx);
        }
        // solution: end
    }

    /// Stores a value of which this node is the original publisher, with a full TTL, and schedules its
    /// renewal.
    pub(crate) fn publish(&mut self, key: Id, client: Option<Client>, ctx: &mut Ctx<'_>) {
        let Some(value) = self.published.get(&key).cloned() else { return };
        let lives = self.settings.lifetime;
        // Renew one refresh interval before the value expires, but not before half of its TTL has passed.
        ctx.set_timer(Timer::Publish(key), lives - self.settings.refresh.min(lives / 2));
        self.search(key, Goal::Store { value, lives, client }, ctx);
    }
}
