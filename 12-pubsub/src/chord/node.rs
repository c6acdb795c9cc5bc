//! A node of the ring as a [`Process`]: its requests, and what it does with the answers.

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

/// The numbers of a ring, the same for all its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// How many successors a node knows, and how many nodes keep a record: L in Zave's proof. One less may crash at a time.
    pub successors: usize,
    /// How often a node looks after its neighbours.
    pub period: Duration,
    /// How long a node waits for an answer before it takes the other one for dead.
    pub patience: Duration,
}

impl Default for Settings {
    /// For messages of 1 to 10 ms.
    fn default() -> Self {
        Settings { successors: 3, period: Duration::from_millis(200), patience: Duration::from_millis(40) }
    }
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Why {
    /// To find the ring.
    Arrival,
    /// To follow the first successor's list.
    Successor,
    /// To follow a node that may be a nearer successor.
    Nearer,
    /// To see whether the predecessor lives. If it does not, this node takes its place.
    Predecessor(Contact),
    /// To hear the way to the key of this search.
    Way(u64),
    /// To store or to fetch the records of this search.
    Record(u64),
    /// To give a neighbour its copies of records.
    Copy,
}

/// A request without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Waiting {
    pub asked: Contact,
    pub why: Why,
}

/// A node of the ring.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    pub(super) me: Contact,
    pub(super) settings: Settings,
    /// The nodes with which the ring begins, and through which others join it.
    pub(super) founders: Vec<Contact>,
    /// The founders that wait for the ring to begin, as this one does.
    pub(super) ready: BTreeSet<Contact>,
    /// A node of the ring that this one has found.
    pub(super) found: Option<Contact>,
    is_client: bool,
    pub(super) is_member: bool,
    pub(super) predecessor: Option<Contact>,
    pub(super) successors: Vec<Contact>,
    /// Far nodes, by the power of two that they are ahead.
    pub(super) fingers: BTreeMap<u32, Contact>,
    /// The finger to look up next.
    pub(super) turn: u32,
    pub(super) records: Records,
    pub(super) searches: BTreeMap<u64, Search>,
    pub(super) waiting: BTreeMap<u64, Waiting>,
    pub(super) numbers: u64,
    /// The node that was taken for dead in the event at hand, for the rules to judge.
    pub(super) suspected: Option<Contact>,
}

impl Node {
    /// The node `me`. The ring begins when all `founders` are there: L + 1 or more, since a smaller ring may fall apart. Every other node joins it
    /// through them.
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

    /// A node outside the ring of these `members`. It puts and finds records, and keeps none.
    pub fn client(me: Contact, members: Vec<Contact>, settings: Settings) -> Self {
        Node { is_client: true, ..Node::new(me, members, settings) }
    }

    /// The node `me` in a ring that is there already: for measurements of large ones.
    pub fn settled(me: Contact, predecessor: Contact, successors: Vec<Contact>, settings: Settings) -> Self {
        let node = Node::new(me, Vec::new(), settings);
        Node { is_member: true, predecessor: Some(predecessor), successors, ..node }
    }

    /// The node's place on the ring.
    pub fn id(&self) -> Id {
        self.me.id
    }

    /// The node, as others know it.
    pub fn contact(&self) -> Contact {
        self.me
    }

    /// The node that this one has taken for dead in its last event.
    pub fn suspected(&self) -> Option<Contact> {
        self.suspected
    }

    /// Whether a search for the records under this key is under way.
    pub fn is_finding(&self, key: Id) -> bool {
        self.searches.values().any(|search| search.goal == Goal::Get(key))
    }

    /// Whether the node is in the ring.
    pub fn is_member(&self) -> bool {
        self.is_member
    }

    /// The node before this one, as far as it knows.
    pub fn predecessor(&self) -> Option<Contact> {
        self.predecessor
    }

    /// The nodes after this one, in their order. In a small ring the last one is the node itself.
    pub fn successors(&self) -> &[Contact] {
        &self.successors
    }

    /// The far nodes that it knows, each once.
    pub fn fingers(&self) -> BTreeSet<Contact> {
        self.fingers.values().copied().collect()
    }

    /// The records that it keeps.
    pub fn records(&self) -> &Records {
        &self.records
    }

    /// Stores a record at the successors of its key. [`Output::Stored`] tells when all have it. It may never come: then the caller puts the record again.
    pub fn put(&mut self, item: Item, ctx: &mut Ctx<'_>) {
        self.search(Goal::Put(item), ctx);
    }

    /// Looks for the records under this key. [`Output::Found`] has them. It may never come: then the caller asks again.
    pub fn find(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Asked(key));
        self.search(Goal::Get(key), ctx);
    }

    /// A number that no other request or search has, nor one of an earlier life of this node.
    pub(super) fn next_number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    /// Asks another node. Without an answer within the patience, it counts as dead.
    pub(super) fn request(&mut self, whom: Contact, why: Why, question: Question, ctx: &mut Ctx<'_>) {
        let number = self.next_number();
        self.waiting.insert(number, Waiting { asked: whom, why });
        ctx.set_timer(Timer::Answer(number), self.settings.patience);
        ctx.send(whom.node, Message::Request { number, life: whom.life, question });
    }

    /// Asks another node for its neighbours.
    pub(super) fn ask(&mut self, whom: Contact, why: Why, ctx: &mut Ctx<'_>) {
        self.request(whom, why, Question::Neighbours, ctx);
    }

    /// Whether a question about the first successor is under way.
    pub(super) fn is_stabilizing(&self) -> bool {
        self.waiting.values().any(|waiting| matches!(waiting.why, Why::Successor | Why::Nearer))
    }

    /// The answer to another node's question: this node's neighbours, its [route](Node::route) to a key, or what its `records` keep and have.
    ///
    /// The question is meant for one `life` of this node, or for any if that is 0. An earlier life had a place and records that this one lacks, so its askers
    /// must take it for dead: they get [`Answer::Outside`]. A node that is no member gives that answer to everybody.
    fn answer(&mut self, life: u32, question: Question, ctx: &mut Ctx<'_>) -> Answer {
        // solution: begin — Part A: answer a question
        if !self.is_member || life != 0 && life != self.me.life {
            return Answer::Outside;
        }
        match question {
            Question::Neighbours => {
                Answer::Neighbours { predecessor: self.predecessor, successors: self.successors.clone() }
            }
            Question::Way(key) => Answer::Way(self.route(key)),
            Question::Keep(items) => {
                items.into_iter().for_each(|item| self.records.keep(item, ctx.steady()));
                Answer::Kept
            }
            Question::Fetch(key) => Answer::Records(self.records.of(key, ctx.steady())),
        }
        // solution: end
    }

    /// The node `by` has answered.
    fn answered(&mut self, number: u64, by: Contact, answer: Answer, ctx: &mut Ctx<'_>) {
        // A late answer: its sender counts as dead already, or this node has started again.
        let Some(Waiting { asked, why }) = self.waiting.remove(&number) else { return };
        ctx.cancel_timer(Timer::Answer(number));
        match (why, answer) {
            (Why::Arrival, Answer::Outside) => self.is_ready(by, ctx),
            (Why::Arrival, _) => self.found_ring(by, ctx),
            // That life is over, so it needs no copies. It may be this node's own: each retry would be refused at once.
            (Why::Copy, Answer::Outside) if by != asked => {}
            // It has left the ring, or has started again.
            (why, Answer::Outside) => self.failed(asked, why, ctx),
            (Why::Successor, Answer::Neighbours { predecessor, successors }) => {
                self.successor_answered(by, predecessor, &successors, ctx);
            }
            (Why::Nearer, Answer::Neighbours { successors, .. }) => {
                self.nearer_answered(by, &successors, ctx);
            }
            (Why::Way(search), Answer::Way(route)) => self.shown(search, by, route, ctx),
            (Why::Record(search), Answer::Records(items)) => self.keeper_answered(search, Some(items), ctx),
            (Why::Record(search), Answer::Kept) => self.keeper_answered(search, Some(Vec::new()), ctx),
            // Its sender lives, and that was the question.
            _ => {}
        }
    }

    /// A request has no answer: its receiver is dead.
    fn failed(&mut self, dead: Contact, why: Why, ctx: &mut Ctx<'_>) {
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

    /// Once a period: looks after neighbours, fingers and records.
    fn look_after(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Period, self.settings.period);
        self.records.expire(ctx.steady());
        if !self.is_stabilizing() {
            self.stabilize(ctx);
        }
        self.look_farther(ctx);
    }

    /// What holds after each event: a node without successors is a ring of its own, and new neighbours have their copies.
    fn settle(&mut self, ctx: &mut Ctx<'_>) {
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
        // Answers to an earlier life may still be under way.
        self.numbers = ctx.random(1 << 60);
        if self.is_member {
            return self.enter(ctx);
        }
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
            Message::Answer { number, me, answer } => self.answered(number, me, answer, ctx),
            Message::Notify { me } if self.is_member => self.notified(me, ctx),
            Message::Notify { .. } => {}
            Message::Begin(founders) => self.begin(founders, ctx),
            Message::Put(item) => self.put(item, ctx),
            Message::Get(key) => self.find(key, ctx),
        }
        self.settle(ctx);
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        self.suspected = None;
        match timer {
            Timer::Arrive => self.arrive(ctx),
            Timer::Period => self.look_after(ctx),
            Timer::Answer(number) => {
                if let Some(Waiting { asked, why }) = self.waiting.remove(&number) {
                    self.failed(asked, why, ctx);
                }
            }
        }
        self.settle(ctx);
    }
}

/// The part of a node's state that pictures show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// The node before it.
    pub predecessor: Option<NodeId>,
    /// The nodes after it.
    pub successors: Vec<NodeId>,
    /// How many records it keeps.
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

    fn waits_for(&self, _names: &Names) -> Option<String> {
        if !self.is_member && !self.is_client {
            return Some("a place in the ring".to_string());
        }
        let searches = self.searches.len();
        (searches > 0).then(|| format!("the end of {searches} searches"))
    }
}
