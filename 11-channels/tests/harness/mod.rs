//! A harness that runs one node in isolation. The test plays its user (the local application) and a second
//! node.
#![allow(dead_code, reason = "each test file uses only some of the helpers")]

pub mod convergence;

use channels::link::next_attempt;
use channels::message::{Answer, Call, End, Event, Guarantee, Message, Parcel, Sending};
use channels::node::{Node, User};
use channels::peer::{Pace, Peer};
use channels::registry::Command;
use raft::sessions::Serial;
use raft::{Ask, Reply};
use simnet::rule::{expect, expect_that};
use simnet::{Cluster, DiskOutcome, NodeId, Sim};
use std::fmt::{Debug, Display};
use std::time::Duration;

/// The node under test.
pub const ME: NodeId = NodeId(0);
/// The second node, which the test plays.
pub const OTHER: NodeId = NodeId(1);
/// The id of the application on the node under test, which the test also plays.
const USER: NodeId = NodeId(2);

/// The number of the receiver that [`TestNode::receiving`] opens.
pub const RECEIVER: u32 = 7;

/// A wait that is longer than any message delay, but shorter than the retransmission timeout.
const SETTLE_TIME: Duration = Duration::from_millis(30);

/// Returns the number of a node's `count`th attempt, counted from 1, for at-most-once delivery.
pub fn at_most_once_attempt(count: u64) -> u64 {
    (0..count).fold(0, |last, _| next_attempt(last, false))
}

/// Returns the number of a node's `count`th delivery attempt, counted from 1, for a sender that waits until
/// the receiving application has taken the message.
pub fn waiting_attempt(count: u64) -> u64 {
    (0..count).fold(0, |last, _| next_attempt(last, true))
}

/// Like `expect`, but prints `label` before the expected and the actual value.
#[track_caller]
pub fn expect_value<T: Debug + PartialEq>(rule: impl Display, label: &str, expected: T, got: T) {
    expect_that(rule, &format!("{label} {expected:?}"), expected == got, format_args!("{label} {got:?}"));
}

/// The answer in a receipt, and the free space that it reports.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Receipt {
    pub answer: Answer,
    pub room: u32,
}

pub fn receipt(answer: Answer, room: u32) -> Option<Receipt> {
    Some(Receipt { answer, room })
}

/// The node under test, which is also the registry's only voter.
pub struct TestNode {
    sim: Sim<Node>,
    seen: [usize; 2],
    pub life: u64,
}

impl TestNode {
    /// Starts a node, and waits until it has its incarnation number.
    pub fn new() -> Self {
        let mut cluster = Cluster::new();
        cluster.node("n1", || Node::new(Peer::new(ME, 2, 1, Pace::default()), User::Program(USER)));
        cluster.outsider("n2");
        cluster.outsider("user");
        let mut node = TestNode { sim: Sim::new(1, &cluster), seen: [0; 2], life: 0 };
        let is_alive = |sim: &Sim<Node>| !sim.mailbox(USER).is_empty();
        assert!(
            node.sim.run_until(Duration::from_secs(5), is_alive),
            "a sole voter must get its incarnation number within 5 s"
        );
        match &node.events()[..] {
            [Event::Alive(life)] => node.life = *life,
            other => panic!("a node's first event must be its incarnation number, got {other:?}"),
        }
        node
    }

    /// Like [`TestNode::new`], and opens a receiver with this capacity.
    pub fn receiving(capacity: u32) -> Self {
        let mut node = TestNode::new();
        node.call(Call::OpenReceiver { receiver: RECEIVER, channel: "jobs".to_string(), capacity });
        expect(
            "a newly opened receiver is registered (see `reconcile`)",
            vec![Event::Open(RECEIVER)],
            node.events(),
        );
        node
    }

    /// Restarts the node, and makes `call` before the node has its new incarnation number.
    pub fn restart(&mut self, call: Call) {
        self.sim.crash(ME, DiskOutcome::Keep);
        self.sim.restart(ME);
        self.call(call);
        self.wait(Duration::from_secs(5));
        self.life = self.node().life().expect("a sole voter must get its incarnation number within 5 s");
    }

    pub fn node(&self) -> &Peer {
        self.sim.process(ME).expect("the node is running").peer()
    }

    /// Advances virtual time.
    pub fn wait(&mut self, time: Duration) {
        self.sim.run_for(time);
    }

    pub fn call(&mut self, call: Call) {
        self.sim.inject(USER, ME, Message::Call(call));
        self.wait(SETTLE_TIME);
    }

    /// Delivers a message from the second node, and returns the messages sent to that node since the last
    /// check.
    pub fn receive(&mut self, message: Message) -> Vec<Message> {
        self.sim.inject(OTHER, ME, message);
        self.wait(SETTLE_TIME);
        self.sent()
    }

    fn unread(&mut self, of: NodeId) -> Vec<Message> {
        let seen = &mut self.seen[usize::from(of == USER)];
        let all = self.sim.mailbox(of);
        let unread = all[*seen..].iter().map(|(_, message)| message.clone()).collect();
        *seen = all.len();
        unread
    }

    /// Returns the events that the user has received since the last check.
    pub fn events(&mut self) -> Vec<Event> {
        let events = self.unread(USER).into_iter().filter_map(|message| match message {
            Message::Event(event) => Some(event),
            _ => None,
        });
        events.collect()
    }

    /// Returns the messages sent to the second node since the last check, except for Raft messages.
    pub fn sent(&mut self) -> Vec<Message> {
        self.unread(OTHER).into_iter().filter(|message| !matches!(message, Message::Log(_))).collect()
    }

    /// Applies a command to the registry, with the second node as the Raft client.
    pub fn change(&mut self, command: Command) {
        let mut ask = |ask| {
            self.sim.inject(OTHER, ME, Message::Log(raft::Message::Request { tag: 1, ask }));
            self.wait(SETTLE_TIME);
            self.unread(OTHER).into_iter().find_map(|message| match message {
                Message::Log(raft::Message::Reply { reply, .. }) => Some(reply),
                _ => None,
            })
        };
        let Some(Reply::Opened { session }) = ask(Ask::Open) else {
            panic!("the node must open a Raft session")
        };
        let done = ask(Ask::Do { serial: Serial { session, number: 1 }, command });
        expect_that(
            "a sole voter applies a command",
            "`Reply::Done`",
            matches!(done, Some(Reply::Done(_))),
            done,
        );
    }

    /// Sends `text` to the receiver as an attempt of the second node's incarnation `life`, and returns the
    /// receipt.
    pub fn deliver(&mut self, life: u64, attempt: u64, settled: u64, text: &str) -> Option<Receipt> {
        let to = End { node: ME, life: self.life, number: RECEIVER };
        let parcel = Parcel { number: attempt, claim: None, body: text.into() };
        let sent = self.receive(Message::Deliver { to, life, attempt, settled, parcel });
        sent.into_iter().find_map(|message| match message {
            Message::Receipt { answer, room, .. } => receipt(answer, room),
            _ => None,
        })
    }

    /// Returns the texts of the messages that the node has passed to its application since the events were
    /// last read.
    pub fn received(&mut self) -> Vec<String> {
        let events = self.events().into_iter().filter_map(|event| match event {
            Event::Message { body, .. } => body.text().map(str::to_string),
            _ => None,
        });
        events.collect()
    }
}

/// Builds the call that opens a sender.
pub fn sender(sender: u32, capacity: u32, guarantee: Guarantee) -> Call {
    let sending = Sending { capacity, guarantee, ..Sending::default() };
    Call::OpenSender { sender, channel: "jobs".to_string(), sending }
}

pub fn send(sender: u32, tag: u64) -> Call {
    Call::Send { sender, tag, body: format!("{tag}").as_str().into() }
}
