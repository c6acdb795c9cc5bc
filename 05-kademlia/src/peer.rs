//! A node of the network: its state, and how it sends requests and takes answers. Given whole.
//!
//! Its behaviour is in four more files: [`answer`](crate::answer) serves requests, [`search`](crate::search) looks things up and
//! stores them, [`upkeep`](crate::upkeep) joins the network and keeps table and values fresh, [`disk`](crate::disk) keeps them over a restart.
//!
//! A [client](Peer::client) is a node, too: it looks up and stores, but serves nobody, and no table has it.

use crate::bucket::Heard;
use crate::contact::{Address, Contact};
use crate::disk::{Disk, Machine};
use crate::id::Id;
use crate::lookup::Lookup;
use crate::message::{Message, Output, Timer};
use crate::node::Ctx;
use crate::search::Search;
use crate::table::Table;
use crate::value::Value;
use crate::values::Values;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The numbers of the paper.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// How many contacts a bucket holds, and how many nodes keep a value: so many that they hardly ever all leave within an hour.
    pub k: usize,
    /// How many requests of a lookup are under way.
    pub alpha: usize,
    /// How long to wait for an answer.
    pub patience: Duration,
    /// How long a bucket goes without a lookup, and a value without being stored again: the paper's hour.
    pub refresh: Duration,
    /// How long a value lives after it was published: the paper's day.
    pub lifetime: Duration,
    /// Makes the numbers of requests unguessable, since a node that guesses one can forge its answer. Zero in a simulation, random elsewhere.
    pub secret: u64,
}

impl Settings {
    /// How long a node lets its seeds be, and the contacts that it names to clients, before it asks whether they are there: ten seconds.
    pub(crate) fn quiet(&self) -> Duration {
        (10 * self.patience).max(self.refresh / 360)
    }
}

impl Default for Settings {
    fn default() -> Self {
        let hour = Duration::from_secs(3600);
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

/// A request without an answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Waiting {
    /// The id of the node that was asked; of a first contact only the address is known.
    id: Option<Id>,
    address: Address,
    why: Why,
    /// Its lookup goes on without it.
    is_slow: bool,
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Why {
    /// To see whether the node is alive.
    Check,
    /// For the lookup of the search of this number.
    Look(u32),
    /// To store the value of the search of this number.
    Store(u32),
    /// To pass on a copy of a value: no search waits for the answer.
    Gift,
}

/// A lookup asks others after this part of the patience: dead nodes delay it less, and slow ones may still answer.
const SLOW: u32 = 2;

/// After so many gifts in a row without an answer, their receiver gets no more.
const MOST_LOST: u32 = 10;

/// A node of the network.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    pub(crate) id: Id,
    /// Its own address, as far as it knows: other nodes may name it under an id that it had earlier.
    address: Option<Address>,
    pub(crate) settings: Settings,
    /// The nodes through which it was told to join the network.
    pub(crate) seeds: Vec<Address>,
    /// The neighbours that it had before a restart: it joins through them, too.
    pub(crate) neighbours: Vec<Address>,
    /// The node that passes messages on to programs elsewhere.
    pub(crate) gateway: Option<NodeId>,
    pub(crate) table: Table,
    pub(crate) values: Values,
    /// The values that this node has published, and renews for as long as it runs.
    pub(crate) published: BTreeMap<Id, Value>,
    /// The keys of values that are passed on to a new neighbour, a few at a time.
    pub(crate) gifts: BTreeMap<Id, Vec<Id>>,
    /// How many gifts in a row a new neighbour has not answered, while there are more for it.
    lost_gifts: BTreeMap<Id, u32>,
    pub(crate) disk: Disk,
    pub(crate) has_joined: bool,
    /// Whether it has ever had a contact.
    pub(crate) has_met: bool,
    /// How often it has asked the seeds in vain.
    pub(crate) tries: u32,
    has_new_ids: bool,
    /// When it leaves, without a message to others, as nodes do.
    leaves: Option<Time>,
    has_left: bool,
    /// Lookups and stores under way.
    pub(crate) searches: BTreeMap<u32, Search>,
    waiting: BTreeMap<Id, Waiting>,
    started: Time,
    /// How many random ids and searches there were.
    ids: u32,
    pub(crate) begun: u32,
    /// The lookups that have ended in the event at hand, for the rules to judge.
    pub(crate) ended: Vec<Lookup>,
    /// The lookup that has found a value in the event at hand, and the node that had it.
    pub(crate) found: Option<(Id, Lookup)>,
}

impl Peer {
    /// The node `id`, which joins the network through `seeds`; without any it is the first.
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
            published: BTreeMap::new(),
            gifts: BTreeMap::new(),
            lost_gifts: BTreeMap::new(),
            disk: Disk::default(),
            has_joined: false,
            has_met: false,
            tries: 0,
            has_new_ids: false,
            leaves: None,
            has_left: false,
            searches: BTreeMap::new(),
            waiting: BTreeMap::new(),
            started: Time::ZERO,
            ids: 0,
            begun: 0,
            ended: Vec::new(),
            found: None,
        }
    }

    /// A client of the network of `seeds`: it publishes and finds values, answers no requests, and leaves no trace in the tables of the members.
    pub fn client(seeds: Vec<Address>, settings: Settings) -> Self {
        Peer::new(Id::CLIENT, seeds, settings)
    }

    /// Whether the node is a client.
    pub fn is_client(&self) -> bool {
        self.id == Id::CLIENT
    }

    /// Lets the node talk to programs elsewhere, through `gateway`.
    pub fn with_gateway(mut self, gateway: NodeId) -> Self {
        self.gateway = Some(gateway);
        self
    }

    /// Lets the node leave the network at this time of the run.
    pub fn leaving_at(mut self, at: Time) -> Self {
        self.leaves = Some(at);
        self
    }

    /// Lets the node take a new id whenever it starts without its storage, as programs do.
    pub fn with_new_ids(mut self) -> Self {
        self.has_new_ids = true;
        self
    }

    /// Lets the node recognise a clock that was changed while it was down: `machine` says which start of the machine this is, and how long ago it was.
    pub fn on_machine(mut self, machine: Option<Machine>) -> Self {
        self.disk.machine = machine;
        self
    }

    /// The node's id.
    pub fn id(&self) -> Id {
        self.id
    }

    /// Its routing table.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// The values that it keeps.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// The lookups that have ended in the last event.
    pub fn ended(&self) -> &[Lookup] {
        &self.ended
    }

    /// How many requests it has sent, and bucket ranges looked into.
    pub fn requests(&self) -> u32 {
        self.ids
    }

    /// The node starts.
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
            ctx.output(Output::Joined(0)); // The first node is the network.
        }
    }

    /// A message has come from `from`.
    pub(crate) fn receive(&mut self, from: Address, message: Message, ctx: &mut Ctx<'_>) {
        self.ended.clear();
        self.found = None;
        if self.has_left {
            return;
        }
        if let Some((rpc, me)) = message.asker() {
            if self.is_client() {
                return; // A node that took it for a member forgets it, since it does not answer.
            }
            if me == self.id && self.waiting.contains_key(&rpc) {
                // A request of its own has come back: others know this node under an earlier id.
                self.address = Some(from);
            }
            self.heard(Contact { id: me, address: from }, true, ctx);
        }
        match message {
            Message::Ping { rpc, .. } => self.answer_ping(from, rpc, ctx),
            Message::FindNode { rpc, me, target } => {
                self.answer_find_node(from, rpc, me, target, ctx);
                self.vouch(me, target, ctx);
            }
            Message::FindValue { rpc, me, key } => {
                self.answer_find_value(from, rpc, me, key, ctx);
                self.vouch(me, key, ctx);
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
                ctx.note("ignored a message that no node of the network understands")
            }
        }
    }

    /// An alarm has gone off.
    pub(crate) fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        self.ended.clear();
        self.found = None;
        if self.has_left {
            return;
        }
        match timer {
            Timer::Answer(rpc) => self.unanswered(rpc, ctx),
            Timer::Join => self.join_again(ctx),
            Timer::Greet => self.greet(ctx),
            Timer::Check => self.check(ctx),
            Timer::Refresh(shared) => self.refresh(shared, ctx),
            Timer::Replicate(key) => self.replicate(key, ctx),
            Timer::Publish(key) => self.publish(key, None, ctx),
            Timer::Expire(key) => self.values.expire(key, ctx.now()),
            Timer::Save => self.save(ctx),
            Timer::Leave => self.leave(),
            Timer::Work | Timer::Audit => unreachable!("only clients work"),
        }
    }

    /// Gives the node the id that it had before a restart.
    pub(crate) fn rename(&mut self, id: Id) {
        self.id = id;
        self.table = Table::new(id, self.settings.k, self.settings.refresh / 6);
    }

    /// The node leaves: it forgets its state, and answers no more requests.
    fn leave(&mut self) {
        *self = Peer { has_left: true, ..Peer::new(self.id, Vec::new(), self.settings) };
    }

    /// `contact` is alive: it has sent something. Most answers do not say whose they are: only `is_named` proves the id.
    fn heard(&mut self, contact: Contact, is_named: bool, ctx: &mut Ctx<'_>) {
        if contact.id == Id::CLIENT {
            return;
        }
        let heard = self.table.heard(contact, ctx.now());
        // One address is one node. When it has another id than before, it has started again. Thousands of simulated nodes need not look for that.
        let may_be_old = self.has_new_ids || matches!(contact.address, Address::Udp(..));
        if may_be_old && heard != Heard::Known {
            let others: Vec<Id> = self.table.at(contact.address).filter(|id| *id != contact.id).collect();
            if !others.is_empty() && !is_named {
                return self.table.forget(contact.id, ctx.now());
            }
            others.into_iter().for_each(|id| self.table.forget(id, ctx.now()));
        }
        match heard {
            Heard::Known | Heard::Spare => {}
            Heard::Added => self.welcome(contact, ctx),
            Heard::Doubted(oldest) => self.ping(Some(oldest.id), oldest.address, ctx),
        }
    }

    /// A client does not remember which nodes are dead, and would wait for them each time. So the contacts that were named to it are checked.
    fn vouch(&mut self, asker: Id, target: Id, ctx: &mut Ctx<'_>) {
        if asker == Id::CLIENT {
            for contact in self.table.quiet_near(target, self.settings.quiet(), ctx.now()) {
                self.ping(Some(contact.id), contact.address, ctx);
            }
        }
    }

    /// Whether this is the node's own address, or an id that no member has: other nodes may name both.
    pub(crate) fn is_no_member(&self, contact: &Contact) -> bool {
        contact.id == self.id || contact.id == Id::CLIENT || Some(contact.address) == self.address
    }

    /// Asks whether a node is alive at `address`.
    pub(crate) fn ping(&mut self, id: Option<Id>, address: Address, ctx: &mut Ctx<'_>) {
        let me = self.id;
        self.request(id, address, Why::Check, |rpc| Message::Ping { rpc, me }, ctx);
    }

    /// An id that no other node can guess, and that does not come twice.
    pub(crate) fn random_id(&mut self) -> Id {
        self.ids = self.ids.wrapping_add(1);
        // The time tells this life of the node from earlier ones, whose answers may still come.
        let numbers = [self.settings.secret, self.started.as_micros(), self.ids.into()].map(u64::to_be_bytes);
        Id::of([numbers.as_flattened(), &self.id.0].concat())
    }

    /// Sends a request, under a number that no other node can guess.
    pub(crate) fn request(
        &mut self,
        id: Option<Id>,
        address: Address,
        why: Why,
        request: impl FnOnce(Id) -> Message,
        ctx: &mut Ctx<'_>,
    ) {
        let rpc = self.random_id();
        self.waiting.insert(rpc, Waiting { id, address, why, is_slow: false });
        let patience = self.settings.patience;
        ctx.set_timer(Timer::Answer(rpc), if let Why::Look(_) = why { patience / SLOW } else { patience });
        self.send(address, request(rpc), ctx);
    }

    /// Sends a message to a node of this run, or through the gateway to a program elsewhere.
    pub(crate) fn send(&self, to: Address, message: Message, ctx: &mut Ctx<'_>) {
        match (to, self.gateway) {
            (Address::Node(node), _) => ctx.send(node, message),
            (Address::Udp(ip, port), Some(gateway)) => {
                ctx.send(gateway, Message::Outside { peer: (ip, port).into(), message: Box::new(message) })
            }
            (Address::Udp(..), None) => ctx.note(format!("{to} is elsewhere, and this node has no gateway")),
        }
    }

    /// An answer has come. One without a waiting request, because it is late, doubled or forged, is ignored.
    fn answered(&mut self, rpc: Id, answer: Message, ctx: &mut Ctx<'_>) {
        let Some(Waiting { id, address, why, .. }) = self.waiting.remove(&rpc) else { return };
        ctx.cancel_timer(Timer::Answer(rpc));
        let id = match (&answer, id) {
            (Message::Pong { me, .. }, asked) => {
                // Another node has taken over the address.
                if let Some(gone) = asked.filter(|asked| asked != me) {
                    self.table.failed(gone, ctx.now());
                }
                *me
            }
            (_, Some(id)) => id,
            (_, None) => return,
        };
        self.heard(Contact { id, address }, matches!(answer, Message::Pong { .. }), ctx);
        match why {
            Why::Check if !self.has_joined => self.found_network(ctx),
            Why::Check => {}
            Why::Gift => {
                self.lost_gifts.remove(&id);
                self.give(Contact { id, address }, ctx);
            }
            Why::Look(number) => self.learned(number, id, answer, ctx),
            Why::Store(number) => self.took(number, matches!(answer, Message::Stored { .. }), ctx),
        }
    }

    /// No answer has come in time.
    fn unanswered(&mut self, rpc: Id, ctx: &mut Ctx<'_>) {
        let Some(waiting) = self.waiting.get_mut(&rpc) else { return };
        if let (Why::Look(number), Some(id), false) = (waiting.why, waiting.id, waiting.is_slow) {
            waiting.is_slow = true;
            ctx.set_timer(Timer::Answer(rpc), self.settings.patience - self.settings.patience / SLOW);
            return self.passed_over(number, id, ctx);
        }
        let Some(Waiting { id, address, why, .. }) = self.waiting.remove(&rpc) else { return };
        let Some(id) = id else { return };
        self.table.failed(id, ctx.now());
        match why {
            Why::Look(number) => self.missed(number, id, ctx),
            Why::Store(number) => self.took(number, false, ctx),
            Why::Check => {}
            Why::Gift => self.lost_gift(Contact { id, address }, ctx),
        }
    }

    /// A new neighbour has not answered a gift. The next one follows, since a single datagram may be lost.
    fn lost_gift(&mut self, newcomer: Contact, ctx: &mut Ctx<'_>) {
        let lost = self.lost_gifts.entry(newcomer.id).or_default();
        *lost += 1;
        if *lost >= MOST_LOST {
            self.gifts.remove(&newcomer.id);
        }
        self.give(newcomer, ctx);
        if !self.gifts.contains_key(&newcomer.id) {
            self.lost_gifts.remove(&newcomer.id);
        }
    }
}
