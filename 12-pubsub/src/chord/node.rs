//! A Chord node as a [`Process`]: its state, its requests, and the dispatch of replies and timeouts.

use super::id::Id;
use super::message::{Answer, Contact, Item, Message, Output, Question, Timer};
use super::records::Records;
use super::search::{Goal, Search};
use serde::Serialize;
use simnet::{Context, Names, NodeId, Observe, Process};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A node's access to time, timers and messages.
pub type Ctx<'a> = Context<'a, Node>;

/// The parameters of a ring, which are the same on all of its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// L, the length of the successor list and the number of replicas of each record (*r* in the papers). The
    /// ring tolerates L - 1 simultaneous crashes.
    pub successors: usize,
    /// The interval between two rounds of stabilization.
    pub period: Duration,
    /// The request timeout. A node that does not reply within it is presumed dead.
    pub patience: Duration,
}

impl Default for Settings {
    /// Returns settings that suit message delays of 1 to 10 ms.
    fn default() -> Self {
        Settings { successors: 3, period: Duration::from_millis(200), patience: Duration::from_millis(40) }
    }
}

/// The purpose of a request, which determines how its reply or timeout is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Why {
    /// Find out from an initial member whether the ring exists.
    Arrival,
    /// Fetch the first successor's neighbors during stabilization.
    Successor,
    /// Check that a closer candidate for the first successor is alive, and fetch its list.
    Nearer,
    /// Check that the predecessor is alive. If it is not, the given contact replaces it.
    Predecessor(Contact),
    /// Ask the next hop of a lookup for its route to the key. The number is the ID of the `Search`.
    Way(u64),
    /// Store records on a replica, or fetch them from it. The number is the ID of the `Search`.
    Record(u64),
    /// Copy records to a new neighbor.
    Copy,
}

/// A request that has not been answered yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Waiting {
    pub asked: Contact,
    pub why: Why,
}

/// A Chord node: a member of the ring, a node that is joining it, or a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    pub(super) me: Contact,
    pub(super) settings: Settings,
    /// The initial members. They create the ring, and all other nodes join through them.
    pub(super) founders: Vec<Contact>,
    /// The other initial members that are known to be waiting for the ring to be created.
    pub(super) ready: BTreeSet<Contact>,
    /// A member through which this node will try to join.
    pub(super) found: Option<Contact>,
    is_client: bool,
    pub(super) is_member: bool,
    pub(super) predecessor: Option<Contact>,
    pub(super) successors: Vec<Contact>,
    /// The finger table: entry `i` is the first node at least 2^`i` positions after this one.
    pub(super) fingers: BTreeMap<u32, Contact>,
    /// The index in the finger table from which the periodic refresh continues.
    pub(super) turn: u32,
    pub(super) records: Records,
    /// The searches in progress, by ID.
    pub(super) searches: BTreeMap<u64, Search>,
    /// The pending requests, by ID.
    pub(super) waiting: BTreeMap<u64, Waiting>,
    /// The last ID that was given to a request or a search.
    pub(super) numbers: u64,
    /// The node that was presumed dead during the current event. Only the monitor reads it.
    pub(super) suspected: Option<Contact>,
}

impl Node {
    /// Creates the node `me`. The ring is created once all `founders` are running, and every other node joins
    /// through them. There should be at least L + 1 of them, because a smaller ring can split.
    pub fn new(me: Contact, founders: Vec<Contact>, settings: Settings) -> Self {
        Node {
            me,
            settings,
            founders,
            ready: BTreeSet::new(),
            found: None,
            is_client: false,
            is_member: false,
            predecessor: None,
            successors: Vec::new(),
            fingers: BTreeMap::new(),
            turn: 0,
            records: Records::default(),
            searches: BTreeMap::new(),
            waiting: BTreeMap::new(),
            numbers: 0,
            suspected: None,
        }
    }

    /// Creates a client of the ring of `members`. A client stores and fetches records, but never joins.
    pub fn client(me: Contact, members: Vec<Contact>, settings: Settings) -> Self {
        Node { is_client: true, ..Node::new(me, members, settings) }
    }

    /// Creates a member whose pointers are already set, so that tests and measurements can skip the joins.
    pub fn settled(me: Contact, predecessor: Contact, successors: Vec<Contact>, settings: Settings) -> Self {
        let node = Node::new(me, Vec::new(), settings);
        Node { is_member: true, predecessor: Some(predecessor), successors, ..node }
    }

    /// Returns the node's position on the ring.
    pub fn id(&self) -> Id {
        self.me.id
    }

    /// Returns the contact of the node's current incarnation.
    pub fn contact(&self) -> Contact {
        self.me
    }

    /// Returns the node that was presumed dead during the last event, if any.
    pub fn suspected(&self) -> Option<Contact> {
        self.suspected
    }

    /// Returns whether a `Get` of `key` is in progress.
    pub fn is_finding(&self, key: Id) -> bool {
        self.searches.values().any(|search| search.goal == Goal::Get(key))
    }

    /// Returns whether the node has joined the ring.
    pub fn is_member(&self) -> bool {
        self.is_member
    }

    /// Returns the predecessor, which may be out of date.
    pub fn predecessor(&self) -> Option<Contact> {
        self.predecessor
    }

    /// Returns the successor list, nearest first. In a small ring, it ends with this node itself.
    pub fn successors(&self) -> &[Contact] {
        &self.successors
    }

    /// Returns the distinct nodes in the finger table.
    pub fn fingers(&self) -> BTreeSet<Contact> {
        self.fingers.values().copied().collect()
    }

    /// Returns the records that this node stores.
    pub fn records(&self) -> &Records {
        &self.records
    }

    /// Stores `item` on the replicas of its key, and outputs [`Output::Stored`] once all have acknowledged
    /// it. A failed attempt has no output, so the caller must retry.
    pub fn put(&mut self, item: Item, ctx: &mut Ctx<'_>) {
        self.search(Goal::Put(item), ctx);
    }

    /// Fetches the records under `key`, and outputs them in [`Output::Found`]. A failed attempt has no
    /// output, so the caller must retry.
    pub fn find(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Asked(key));
        self.search(Goal::Get(key), ctx);
    }

    /// Returns a fresh ID for a request or a search. Each incarnation starts counting at a random number.
    pub(super) fn next_number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    /// Sends a request to `whom`, which is presumed dead unless it replies within the timeout.
    pub(super) fn request(&mut self, whom: Contact, why: Why, question: Question, ctx: &mut Ctx<'_>) {
        let number = self.next_number();
        self.waiting.insert(number, Waiting { asked: whom, why });
        ctx.set_timer(Timer::Answer(number), self.settings.patience);
        ctx.send(whom.node, Message::Request { number, life: whom.life, question });
    }

    /// Asks `whom` for its predecessor and successor list.
    pub(super) fn ask(&mut self, whom: Contact, why: Why, ctx: &mut Ctx<'_>) {
        self.request(whom, why, Question::Neighbours, ctx);
    }

    /// Returns whether a stabilization request is pending.
    pub(super) fn is_stabilizing(&self) -> bool {
        self.waiting.values().any(|waiting| matches!(waiting.why, Why::Successor | Why::Nearer))
    }

    /// Executes another node's request, and returns the reply that [`Answer`] documents for it. Records are
    /// stored and read at the time `ctx.steady()`.
    ///
    /// The request is addressed to the incarnation `life`, or to any incarnation if that is 0. If it names
    /// another incarnation, or if this node is not a member, the request is not executed and the reply is
    /// [`Answer::Outside`]. The sender then treats the old incarnation, whose records are lost, as dead.
    fn answer(&mut self, life: u32, question: Question, ctx: &mut Ctx<'_>) -> Answer {
        // solution: begin — Part A: answer another node's request
        if !self.is_member || (life != 0 && life != self.me.life) {
            return Answer::Outside;
        }
        match question {
            Question::Neighbours => {
                Answer::Neighbours { predecessor: self.predecessor, successors: self.successors.clone() }
            }
            Question::Way(key) => Answer::Way(self.route(key)),
            Question::Keep(items) => {
                for item in items {
                    self.records.keep(item, ctx.steady());
                }
                Answer::Kept
            }
            Question::Fetch(key) => Answer::Records(self.records.of(key, ctx.steady())),
        }
        // solution: end
    }

    /// Dispatches the reply to request `number` according to the request's purpose.
    fn handle_reply(&mut self, number: u64, by: Contact, answer: Answer, ctx: &mut Ctx<'_>) {
        // Ignore a late reply: the request has timed out, or an earlier incarnation sent it.
        let Some(Waiting { asked, why }) = self.waiting.remove(&number) else { return };
        ctx.cancel_timer(Timer::Answer(number));
        match (why, answer) {
            (Why::Arrival, Answer::Outside) => self.is_ready(by, ctx),
            (Why::Arrival, _) => self.found_ring(by, ctx),
            // The neighbor has restarted, so the incarnation that the records were addressed to no longer
            // needs them. It may be an earlier incarnation of this node, in which case a retry would be
            // rejected immediately, in an endless loop.
            (Why::Copy, Answer::Outside) if by != asked => {}
            // The node has left the ring or has restarted.
            (why, Answer::Outside) => self.handle_failure(asked, why, ctx),
            (Why::Successor, Answer::Neighbours { predecessor, successors }) => {
                self.successor_answered(by, predecessor, &successors, ctx);
            }
            (Why::Nearer, Answer::Neighbours { successors, .. }) => {
                self.nearer_answered(by, &successors, ctx);
            }
            (Why::Way(search), Answer::Way(route)) => self.shown(search, by, route, ctx),
            (Why::Record(search), Answer::Records(items)) => self.keeper_answered(search, Some(items), ctx),
            (Why::Record(search), Answer::Kept) => self.keeper_answered(search, Some(Vec::new()), ctx),
            // The request only checked that the node is alive, or needs no further action.
            _ => {}
        }
    }

    /// Handles a request that has timed out or was rejected, by presuming its receiver dead.
    fn handle_failure(&mut self, dead: Contact, why: Why, ctx: &mut Ctx<'_>) {
        self.suspected = Some(dead);
        self.fingers.retain(|_, finger| *finger != dead);
        match why {
            Why::Successor => self.successor_is_dead(ctx),
            Why::Nearer => self.notify(ctx),
            Why::Predecessor(instead) => self.predecessor_is_dead(instead),
            Why::Way(search) => self.not_shown(search, dead, ctx),
            Why::Record(search) => self.keeper_answered(search, None, ctx),
            Why::Copy => self.records.not_shared(dead),
            Why::Arrival => {}
        }
    }

    /// Runs the periodic maintenance: expires records, stabilizes, and refreshes a finger.
    fn run_maintenance(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Period, self.settings.period);
        self.records.expire(ctx.steady());
        if !self.is_stabilizing() {
            self.stabilize(ctx);
        }
        self.drop_skipped_fingers();
        self.look_farther(ctx);
    }

    /// Forgets the fingers that lie before the first successor, as after a partition. No refresh replaces them, and they
    /// would keep leading lookups into the other ring, so that the search for that ring could end in this one.
    fn drop_skipped_fingers(&mut self) {
        let me = self.me.id;
        let Some(successor) = self.successors.first() else { return };
        self.fingers.retain(|_, finger| !finger.id.is_between(me, successor.id));
    }

    /// Runs after every event. A member without successors becomes a ring of one, and new neighbors are sent
    /// their copies of records.
    fn after_event(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_member {
            if self.successors.is_empty() {
                self.successors.push(self.me);
            }
            self.share(ctx);
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        // Start at a random ID, because replies to an earlier incarnation may still be in flight.
        self.numbers = ctx.random(1 << 60);
        if self.is_member {
            self.enter(ctx);
            return;
        }
        // The incarnation must not be 0, which stands for an unknown one.
        self.me.life = 1 + ctx.random(u32::MAX.into()) as u32;
        if !self.is_client {
            self.look_around(ctx);
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        self.suspected = None;
        match message {
            Message::Request { number, life, question } => {
                let answer = self.answer(life, question, ctx);
                ctx.send(from, Message::Answer { number, me: self.me, answer });
            }
            Message::Answer { number, me, answer } => self.handle_reply(number, me, answer, ctx),
            Message::Notify { me } if self.is_member => self.notified(me, ctx),
            Message::Notify { .. } => {}
            Message::Begin(founders) => self.begin(founders, ctx),
            Message::Put(item) => self.put(item, ctx),
            Message::Get(key) => self.find(key, ctx),
        }
        self.after_event(ctx);
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        self.suspected = None;
        match timer {
            Timer::Arrive => self.arrive(ctx),
            Timer::Period => self.run_maintenance(ctx),
            Timer::Answer(number) => {
                if let Some(Waiting { asked, why }) = self.waiting.remove(&number) {
                    self.handle_failure(asked, why, ctx);
                }
            }
        }
        self.after_event(ctx);
    }
}

/// The part of a node's state that diagrams show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// The node's predecessor, if it knows one.
    pub predecessor: Option<NodeId>,
    /// The successor list, nearest first.
    pub successors: Vec<NodeId>,
    /// The number of records that the node stores.
    pub records: usize,
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        View {
            predecessor: self.predecessor.map(|contact| contact.node),
            successors: self.successors.iter().map(|contact| contact.node).collect(),
            records: self.records.len(),
        }
    }

    fn protocol_state(&self, names: &Names) -> serde_json::Value {
        super::state::pointers(self, names)
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        if !self.is_member && !self.is_client {
            return Some("its join to complete".to_string());
        }
        let pending = simnet::text::plural(self.searches.len(), "pending lookup");
        let successors: Vec<String> =
            self.successors.iter().map(|contact| names.of(contact.node).to_string()).collect();
        Some(format!("its next stabilization, with successor list [{}] and {pending}", successors.join(", ")))
    }
}
