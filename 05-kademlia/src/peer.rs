//! A Kademlia node: its state, its event dispatch, and the matching of replies to requests. Provided code.
//!
//! Five other modules add methods to [`Peer`]: [`answer`](crate::answer) handles RPCs,
//! [`search`](crate::search) runs lookups and stores, [`upkeep`](crate::upkeep) joins, refreshes and
//! republishes, `poll` keeps old values from spreading over UDP, and [`disk`](crate::disk) persists state across restarts.
//!
//! A node in [client mode](Peer::client) looks up and publishes values, but serves no requests and is never
//! added to a routing table.

use crate::bucket::Heard;
use crate::contact::{Address, Contact};
use crate::disk::{Disk, Machine};
use crate::id::Id;
use crate::lookup::Lookup;
use crate::message::{Message, Output, Timer};
use crate::node::Ctx;
use crate::poll::Poll;
use crate::search::Search;
use crate::table::Table;
use crate::value::Value;
use crate::values::{Kept, Values};
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The protocol parameters. The defaults are those of the paper, with a request timeout of 1 s.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// The bucket size and the replication factor. It is chosen so that k given nodes are very unlikely to
    /// all fail within an hour.
    pub k: usize,
    /// The concurrency parameter α: the number of queries that a lookup keeps in flight.
    pub alpha: usize,
    /// The request timeout.
    pub patience: Duration,
    /// The interval for bucket refreshes and for republishing: one hour in the paper.
    pub refresh: Duration,
    /// The TTL of a newly published value: 24 hours in the paper.
    pub lifetime: Duration,
    /// Makes RPC ids unpredictable, because an attacker who guesses one can forge the reply. It is 0 in
    /// simulations and random on a real network.
    pub secret: u64,
}

impl Settings {
    /// Returns the interval between liveness pings to a bootstrap node, or to a contact that this node
    /// includes in its replies to clients. It is 10 s with the default settings.
    pub(crate) fn quiet(&self) -> Duration {
        (10 * self.patience).max(self.refresh / 360)
    }
}

impl Default for Settings {
    fn default() -> Self {
        let hour = Duration::from_hours(1);
        Settings {
            k: 20,
            alpha: 3,
            patience: Duration::from_secs(1),
            refresh: hour,
            lifetime: 24 * hour,
            secret: 0,
        }
    }
}

/// A request whose reply has not arrived yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingRequest {
    /// The receiver's node id, or `None` for a bootstrap node of which only the address is known.
    id: Option<Id>,
    address: Address,
    why: Why,
    /// Whether half of the timeout has passed, so that the lookup has moved on to other candidates.
    is_slow: bool,
}

/// The purpose of a request, which determines how its reply or timeout is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Why {
    /// A ping that checks liveness.
    Check,
    /// A lookup query of the search with this number.
    Look(u32),
    /// A STORE of the search with this number, which counts the acknowledgments.
    Store(u32),
    /// A STORE that caches a value after a lookup. No search waits for its result.
    Gift,
    /// A STORE that hands the value with this key over to a newly discovered contact.
    Handover(Id),
    /// A FIND_VALUE that precedes the handover of the value with this key.
    Offer(Id),
    /// A FIND_VALUE of the poll with this number.
    Poll(u32),
}

/// A lookup query counts as slow after the request timeout divided by this. The lookup then queries other
/// nodes, which reduces the delay from dead nodes, but still accepts the reply.
const SLOW_DIVISOR: u32 = 2;

/// A node stops handing over its values to a newly discovered contact after this many timeouts, if no key has been
/// completed in between.
const MAX_TRANSFER_TIMEOUTS: u32 = 10;

/// The state of a Kademlia node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    pub(crate) id: Id,
    /// This node's own address, as far as it is known. Other nodes may still list that address under an id
    /// that this node had before a restart.
    address: Option<Address>,
    pub(crate) settings: Settings,
    /// The configured bootstrap nodes.
    pub(crate) seeds: Vec<Address>,
    /// The closest contacts from before a restart, which serve as additional bootstrap nodes.
    pub(crate) neighbours: Vec<Address>,
    /// The node id of the gateway, the adapter that relays messages to and from external nodes over UDP.
    pub(crate) gateway: Option<NodeId>,
    pub(crate) table: Table,
    pub(crate) values: Values,
    /// The expiration time of each value that was restored from disk, by key. Any update changes that time.
    pub(crate) restored: BTreeMap<Id, Time>,
    /// The values of which this node is the original publisher. It renews them for as long as it runs.
    pub(crate) published: BTreeMap<Id, Value>,
    /// For each newly discovered contact, by id: the keys whose values this node has yet to send to it,
    /// because the contact should be one of their replicas.
    pub(crate) gifts: BTreeMap<Id, Vec<Id>>,
    /// For each contact to which this node is handing over values, by id: the number of timeouts since a key was
    /// last completed.
    transfer_timeouts: BTreeMap<Id, u32>,
    pub(crate) disk: Disk,
    pub(crate) has_joined: bool,
    /// Whether the routing table has ever had a contact.
    pub(crate) has_met: bool,
    /// The number of attempts to join so far, capped at 4. The delay before the next attempt doubles with
    /// each.
    pub(crate) tries: u32,
    /// The earliest time at which the end of an outage makes the node ping all contacts.
    next_outage_check: Time,
    has_new_ids: bool,
    /// The time at which the node leaves. It notifies no other node, so leaving looks like a crash.
    leaves: Option<Time>,
    pub(crate) has_left: bool,
    /// The searches in progress, by search number.
    pub(crate) searches: BTreeMap<u32, Search>,
    /// The polls in progress, which are numbered like the searches.
    pub(crate) polls: BTreeMap<u32, Poll>,
    pending: BTreeMap<Id, PendingRequest>,
    started: Time,
    /// The number of ids that `random_id` has generated.
    generated_ids: u32,
    /// The sequence number that identifies the most recently started search. The next search gets the next
    /// number.
    pub(crate) begun: u32,
    /// The lookups that completed while the current event was handled. They are kept so that the invariant
    /// checker (`Rules`) can inspect them.
    pub(crate) ended: Vec<Lookup>,
    /// If a lookup found a value during the current event: the node that returned it, and that lookup.
    pub(crate) found: Option<(Id, Lookup)>,
}

impl Peer {
    /// Creates a node that joins through the bootstrap nodes `seeds`, or starts a new network if there are
    /// none.
    pub fn new(id: Id, seeds: Vec<Address>, settings: Settings) -> Self {
        Peer {
            id,
            address: None,
            settings,
            seeds,
            neighbours: Vec::new(),
            gateway: None,
            table: Table::new(id, settings.k, settings.refresh / 6),
            values: Values::default(),
            restored: BTreeMap::new(),
            published: BTreeMap::new(),
            gifts: BTreeMap::new(),
            transfer_timeouts: BTreeMap::new(),
            disk: Disk::default(),
            has_joined: false,
            has_met: false,
            tries: 0,
            next_outage_check: Time::ZERO,
            has_new_ids: false,
            leaves: None,
            has_left: false,
            searches: BTreeMap::new(),
            polls: BTreeMap::new(),
            pending: BTreeMap::new(),
            started: Time::ZERO,
            generated_ids: 0,
            begun: 0,
            ended: Vec::new(),
            found: None,
        }
    }

    /// Creates a node in client mode, which publishes and looks up values through the network of `seeds`. It
    /// serves no requests, and other nodes do not add it to their routing tables.
    pub fn client(seeds: Vec<Address>, settings: Settings) -> Self {
        Peer::new(Id::CLIENT, seeds, settings)
    }

    /// Returns whether the node is in client mode.
    pub fn is_client(&self) -> bool {
        self.id == Id::CLIENT
    }

    /// Enables communication with external nodes through `gateway`.
    pub fn with_gateway(mut self, gateway: NodeId) -> Self {
        self.gateway = Some(gateway);
        self
    }

    /// Makes the node leave the network at time `at`.
    pub fn leaving_at(mut self, at: Time) -> Self {
        self.leaves = Some(at);
        self
    }

    /// Makes the node choose a new id whenever it starts with empty storage, as the real program does.
    pub fn with_new_ids(mut self) -> Self {
        self.has_new_ids = true;
        self
    }

    /// Provides the host's boot id and uptime, so that the node can detect a clock change that happened while
    /// it was down.
    pub fn on_machine(mut self, machine: Option<Machine>) -> Self {
        self.disk.machine = machine;
        self
    }

    /// Returns the node's position in the id space.
    pub fn id(&self) -> Id {
        self.id
    }

    /// Returns the node's routing table.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Returns the replicas and cached copies that the node stores.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// Returns the lookups that completed during the last event.
    pub fn ended(&self) -> &[Lookup] {
        &self.ended
    }

    /// Returns the number of random ids generated so far: one per request, and one per bucket refresh.
    pub fn requests(&self) -> u32 {
        self.generated_ids
    }

    /// Recovers any saved state, and starts joining the network.
    pub(crate) fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.started = ctx.now();
        self.address = Some(Address::Node(ctx.me()));
        if self.has_new_ids && !self.is_client() {
            let id = self.random_id();
            self.rename(id);
        }
        if let Some(at) = self.leaves {
            ctx.set_timer(Timer::Leave, at - ctx.now());
        }
        self.recover(ctx);
        self.join(ctx);
        if self.has_joined {
            ctx.output(Output::Joined(0)); // Without bootstrap nodes, there is nothing to wait for.
        }
    }

    /// Handles a message. For a request, the routing table is first updated with the sender.
    pub(crate) fn receive(&mut self, from: Address, message: Message, ctx: &mut Ctx<'_>) {
        self.ended.clear();
        self.found = None;
        if self.has_left {
            return;
        }

        if let Some((rpc, me)) = message.asker() {
            if self.is_client() {
                return; // The timeout makes the sender drop this client from its routing table.
            }
            if me == self.id && self.pending.contains_key(&rpc) {
                // This node has received its own request, so another node lists its address under an old id.
                self.address = Some(from);
            }
            self.heard(Contact { id: me, address: from }, true, ctx);
        }

        match message {
            Message::Ping { rpc, .. } => self.answer_ping(from, rpc, ctx),
            Message::FindNode { rpc, me, target } => {
                self.answer_find_node(from, rpc, me, target, ctx);
                self.check_returned_contacts(me, target, ctx);
            }
            Message::FindValue { rpc, me, key } => {
                self.answer_find_value(from, rpc, me, key, ctx);
                self.check_returned_contacts(me, key, ctx);
            }
            Message::Store { rpc, key, value, lives, .. } => {
                self.answer_store(from, rpc, key, value, lives, ctx);
            }
            Message::Pong { rpc, .. }
            | Message::Nodes { rpc, .. }
            | Message::Found { rpc, .. }
            | Message::Stored { rpc } => self.answered(rpc, message, ctx),
            Message::Put { rpc, key, value } => self.put(from, rpc, key, value, ctx),
            Message::Get { rpc, key } => self.get(from, rpc, key, ctx),
            Message::Save { rpc } => self.save_now(from, rpc, ctx),
            Message::Done { .. } | Message::Outside { .. } => {
                ctx.note("ignored a message that is not meant for a Kademlia node")
            }
        }
    }

    /// Handles an expired timer.
    pub(crate) fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        self.ended.clear();
        self.found = None;
        if self.has_left {
            return;
        }
        match timer {
            Timer::Answer(rpc) => self.timed_out(rpc, ctx),
            Timer::Join => self.join_again(ctx),
            Timer::Greet => self.greet(ctx),
            Timer::Check => self.check(ctx),
            Timer::Refresh(shared) => self.refresh(shared, ctx),
            Timer::Replicate(key) => self.replicate_after_poll(key, ctx),
            Timer::Publish(key) => self.publish(key, None, ctx),
            Timer::Expire(key) => self.values.expire(key, ctx.now()),
            Timer::Save => self.save(ctx),
            Timer::Leave => self.leave(),
            Timer::Work | Timer::Audit => unreachable!("only the workload generator sets these timers"),
        }
    }

    /// Changes the node's id and clears the routing table, whose buckets depend on the id.
    pub(crate) fn rename(&mut self, id: Id) {
        self.id = id;
        self.table = Table::new(id, self.settings.k, self.settings.refresh / 6);
    }

    /// Leaves the network: discards all state, and ignores all further events.
    fn leave(&mut self) {
        *self = Peer { has_left: true, ..Peer::new(self.id, Vec::new(), self.settings) };
    }

    /// Updates the routing table after a message from `contact`. `id_is_confirmed` is true if the message
    /// itself carried the id. Most replies do not, and are attributed to the id that the request was sent to.
    fn heard(&mut self, contact: Contact, id_is_confirmed: bool, ctx: &mut Ctx<'_>) {
        if contact.id == Id::CLIENT {
            return;
        }

        let was_isolated = self.has_met && self.table.is_alone();
        let heard = self.table.heard(contact, ctx.now());
        if was_isolated && !self.table.is_alone() {
            self.check_after_outage(ctx);
        }

        // An address belongs to one node, so a new id at a known address means that the node has restarted.
        // Finding the old id scans the whole table, so simulations in which ids never change skip this step.
        let ids_can_change = self.has_new_ids || matches!(contact.address, Address::Udp(..));
        if ids_can_change && heard != Heard::Known {
            let others: Vec<Id> = self.table.at(contact.address).filter(|id| *id != contact.id).collect();
            if !others.is_empty() && !id_is_confirmed {
                // The message may have come from one of the other ids, so keep those instead.
                self.table.forget(contact.id, ctx.now());
                return;
            }
            for id in others {
                self.table.forget(id, ctx.now());
            }
        }

        match heard {
            Heard::Known | Heard::Spare => {}
            Heard::Added => self.welcome(contact, ctx),
            Heard::Doubted(oldest) => self.ping(Some(oldest.id), oldest.address, ctx),
        }
    }

    /// Pings all contacts after an outage, because lookups skip stale contacts as soon as one contact is live. Each
    /// of them does the same if it was isolated too.
    ///
    /// If round trips exceed the timeout, every ping times out, and every received one seems to end an outage. The
    /// nodes would then flood each other, so a further check has to wait.
    fn check_after_outage(&mut self, ctx: &mut Ctx<'_>) {
        if ctx.now() < self.next_outage_check {
            ctx.set_timer(Timer::Check, self.next_outage_check - ctx.now());
        } else {
            self.next_outage_check = ctx.now() + self.settings.quiet();
            self.check(ctx);
        }
    }

    /// Pings the contacts that were just returned to a client, unless they were seen recently. Clients are
    /// too short-lived to remember dead nodes, so otherwise every client would wait for the same timeouts.
    fn check_returned_contacts(&mut self, asker: Id, target: Id, ctx: &mut Ctx<'_>) {
        if asker == Id::CLIENT {
            for contact in self.table.quiet_near(target, self.settings.quiet(), ctx.now()) {
                self.ping(Some(contact.id), contact.address, ctx);
            }
        }
    }

    /// Returns whether a lookup must skip `contact`, because it is this node (by id or address) or a client.
    pub(crate) fn is_no_member(&self, contact: &Contact) -> bool {
        contact.id == self.id || contact.id == Id::CLIENT || Some(contact.address) == self.address
    }

    /// Pings `address`. `id` is the node that is expected there, if known.
    pub(crate) fn ping(&mut self, id: Option<Id>, address: Address, ctx: &mut Ctx<'_>) {
        let me = self.id;
        self.request(id, address, Why::Check, |rpc| Message::Ping { rpc, me }, ctx);
    }

    /// Returns a fresh id that other nodes cannot predict.
    pub(crate) fn random_id(&mut self) -> Id {
        self.generated_ids = self.generated_ids.wrapping_add(1);
        // Include the node's start time in the hash, so that the ids differ from those used before a restart,
        // whose replies may still arrive.
        let numbers =
            [self.settings.secret, self.started.as_micros(), self.generated_ids.into()].map(u64::to_be_bytes);
        Id::of([numbers.as_flattened(), &self.id.0].concat())
    }

    /// Sends the message that `request` builds from a fresh RPC id, and starts its timeout. `id` and
    /// `address` identify the receiver.
    ///
    /// This node may have missed an update, and over UDP the receiver could not tell which value is older. Before it
    /// hands over or republishes such a value, the node therefore asks the receiver for its own.
    pub(crate) fn request(
        &mut self,
        id: Option<Id>,
        address: Address,
        why: Why,
        request: impl FnOnce(Id) -> Message,
        ctx: &mut Ctx<'_>,
    ) {
        let rpc = self.random_id();
        if let (Why::Store(number), Address::Udp(..)) = (why, address)
            && let Some(poll) = self.polls.get_mut(&number)
        {
            let question = Message::FindValue { rpc, me: self.id, key: poll.key };
            poll.pending += 1;
            self.await_reply(rpc, id, address, Why::Poll(number), ctx);
            self.send(address, question, ctx);
            return;
        }

        match request(rpc) {
            Message::Store { me, key, .. }
                if matches!(why, Why::Gift | Why::Handover(_))
                    && self.may_be_old(key, address, ctx.now()) =>
            {
                self.await_reply(rpc, id, address, Why::Offer(key), ctx);
                self.send(address, Message::FindValue { rpc, me, key }, ctx);
            }
            message => {
                self.await_reply(rpc, id, address, why, ctx);
                self.send(address, message, ctx);
            }
        }
    }

    /// Registers the request `rpc` as pending, and starts its timeout.
    fn await_reply(&mut self, rpc: Id, id: Option<Id>, address: Address, why: Why, ctx: &mut Ctx<'_>) {
        self.pending.insert(rpc, PendingRequest { id, address, why, is_slow: false });
        let patience = self.settings.patience;
        let first_timeout = if let Why::Look(_) = why { patience / SLOW_DIVISOR } else { patience };
        ctx.set_timer(Timer::Answer(rpc), first_timeout);
    }

    /// Returns whether this node has a value under `key` that could replace a newer one at `receiver`: any value if a
    /// STORE carries no TTL, and otherwise one that is unchanged since it was restored from disk.
    fn may_be_old(&self, key: Id, receiver: Address, now: Time) -> bool {
        let Some(kept) = self.values.get(key, now) else { return false };
        matches!(receiver, Address::Udp(..)) || self.restored.get(&key) == Some(&kept.expires)
    }

    /// Hands the value under `key` over to `receiver` if its `answer` shows that it has none, or an older one.
    /// Otherwise continues with the next key.
    fn offer_answered(&mut self, receiver: Contact, key: Id, answer: &Message, ctx: &mut Ctx<'_>) {
        let now = ctx.now();
        let Some(kept) = self.values.get(key, now).cloned() else { return self.key_completed(receiver, ctx) };
        match (answer, receiver.address) {
            (Message::Nodes { .. }, Address::Udp(..)) => {
                self.hand_over_after_poll(receiver, key, kept.value, ctx)
            }
            (Message::Nodes { .. }, Address::Node(_)) => {
                self.send_store(receiver, key, kept, Why::Handover(key), ctx)
            }
            // Only a node of the same cluster reports the real TTL of its value.
            (Message::Found { value, lives, .. }, Address::Node(_))
                if *value != kept.value && *lives < kept.expires - now =>
            {
                self.send_store(receiver, key, kept, Why::Handover(key), ctx);
            }
            _ => self.key_completed(receiver, ctx),
        }
    }

    /// Continues the handover to `receiver`, which needs nothing more for one key.
    fn key_completed(&mut self, receiver: Contact, ctx: &mut Ctx<'_>) {
        self.transfer_timeouts.remove(&receiver.id);
        self.give(receiver, ctx);
    }

    /// Sends `receiver` a STORE of `kept`, with its remaining TTL and without any further question.
    pub(crate) fn send_store(&mut self, receiver: Contact, key: Id, kept: Kept, why: Why, ctx: &mut Ctx<'_>) {
        let rpc = self.random_id();
        let store =
            Message::Store { rpc, me: self.id, key, value: kept.value, lives: kept.expires - ctx.now() };
        self.await_reply(rpc, Some(receiver.id), receiver.address, why, ctx);
        self.send(receiver.address, store, ctx);
    }

    /// Sends a message, directly within the cluster or through the gateway to an external node.
    pub(crate) fn send(&self, to: Address, message: Message, ctx: &mut Ctx<'_>) {
        match (to, self.gateway) {
            (Address::Node(node), _) => ctx.send(node, message),
            (Address::Udp(ip, port), Some(gateway)) => {
                ctx.send(gateway, Message::Outside { peer: (ip, port).into(), message: Box::new(message) })
            }
            (Address::Udp(..), None) => {
                ctx.note(format!("cannot send to the external node {to} without a gateway"))
            }
        }
    }

    /// Handles a reply. One that matches no pending request is late, duplicated or forged, and is ignored.
    fn answered(&mut self, rpc: Id, answer: Message, ctx: &mut Ctx<'_>) {
        let Some(PendingRequest { id, address, why, .. }) = self.pending.remove(&rpc) else { return };
        ctx.cancel_timer(Timer::Answer(rpc));

        let id = match (&answer, id) {
            (Message::Pong { me, .. }, asked) => {
                // If the `Pong` carries a different id than the one that was pinged, another node has taken
                // over the address, so the old contact counts as failed.
                if let Some(gone) = asked
                    && gone != *me
                {
                    self.table.failed(gone, ctx.now());
                }
                *me
            }
            (_, Some(id)) => id,
            // Only a ping is sent to a node whose id is unknown, so this reply has the wrong type.
            (_, None) => return,
        };
        let id_is_confirmed = matches!(answer, Message::Pong { .. });
        self.heard(Contact { id, address }, id_is_confirmed, ctx);

        match why {
            // A node that is its own bootstrap node has found no network, and must wait for its retry timer.
            Why::Check if !self.has_joined && id != self.id => self.found_network(ctx),
            Why::Check => {}
            Why::Gift | Why::Handover(_) => self.key_completed(Contact { id, address }, ctx),
            Why::Offer(key) => self.offer_answered(Contact { id, address }, key, &answer, ctx),
            Why::Poll(number) => self.poll_answered(number, Contact { id, address }, answer, ctx),
            Why::Look(number) => self.learned(number, id, answer, ctx),
            Why::Store(number) => self.took(number, matches!(answer, Message::Stored { .. }), ctx),
        }
    }

    /// Handles the timer of the unanswered request `rpc`. For a lookup query the timer fires twice: after
    /// half of the timeout the lookup moves on to other nodes, and after the full timeout the query fails.
    fn timed_out(&mut self, rpc: Id, ctx: &mut Ctx<'_>) {
        let Some(pending) = self.pending.get_mut(&rpc) else { return };
        if let Why::Look(number) = pending.why
            && let Some(id) = pending.id
            && !pending.is_slow
        {
            pending.is_slow = true;
            ctx.set_timer(Timer::Answer(rpc), self.settings.patience - self.settings.patience / SLOW_DIVISOR);
            self.passed_over(number, id, ctx);
            return;
        }

        let Some(PendingRequest { id, address, why, .. }) = self.pending.remove(&rpc) else { return };
        let Some(id) = id else { return };
        self.table.failed(id, ctx.now());
        match why {
            Why::Poll(number) => self.poll_timed_out(number, ctx),
            Why::Look(number) => self.missed(number, id, ctx),
            Why::Store(number) => self.took(number, false, ctx),
            Why::Check => {}
            Why::Gift => self.transfer_timed_out(Contact { id, address }, None, ctx),
            Why::Offer(key) | Why::Handover(key) => {
                self.transfer_timed_out(Contact { id, address }, Some(key), ctx)
            }
        }
    }

    /// Handles a request that timed out while this node was handing over values to the new contact `receiver`.
    /// The transfer continues, and tries `key` again after all others, because a single lost datagram does not mean
    /// that the receiver is dead.
    fn transfer_timed_out(&mut self, receiver: Contact, key: Option<Id>, ctx: &mut Ctx<'_>) {
        let timeouts = self.transfer_timeouts.entry(receiver.id).or_default();
        *timeouts += 1;
        if *timeouts >= MAX_TRANSFER_TIMEOUTS {
            self.gifts.remove(&receiver.id);
        } else if let Some(key) = key {
            self.gifts.entry(receiver.id).or_default().insert(0, key);
        }
        self.give(receiver, ctx);

        // Keep the count for the requests in flight, whose timeouts would otherwise begin the transfer again.
        let is_awaited = |request: &PendingRequest| {
            request.id == Some(receiver.id)
                && matches!(request.why, Why::Gift | Why::Offer(_) | Why::Handover(_))
        };
        if !self.pending.values().any(is_awaited) {
            self.transfer_timeouts.remove(&receiver.id);
        }
    }
}
