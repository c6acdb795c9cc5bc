//! A test harness that runs one node, while the test plays the directory and all other nodes. Provided code.

use crate::cluster::Roles;
use crate::directory::{self, Answer, BROKERS, Entry, Record, central};
use crate::message::{Epoch, History, Message, Sample};
use crate::node::{Node, Timer};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};

/// One node of a cluster with the central directory. Each method delivers an event, and returns the messages
/// that the node sends in response.
///
/// The node's wall clock jumps before every event, so the node must measure durations with `ctx.steady()`.
pub struct Harness {
    /// The node under test, for access to its state, outputs and timers.
    pub solo: Solo<Node>,
    roles: Roles,
}

impl Harness {
    /// Starts the node with the ID `node`.
    ///
    /// # Panics
    /// Panics if the cluster has no such node.
    pub fn start(roles: Roles, node: u32) -> Self {
        let cluster = roles.cluster();
        let node = NodeId(node);
        let (solo, _) = Solo::start(node, move || {
            cluster.build(node).expect("the cluster should have a node with this ID")
        });
        Harness { solo: solo.with_jumping_clock(), roles }
    }

    /// Delivers `message` from the node `from`.
    pub fn receive(&mut self, from: u32, message: Message) -> Vec<Sent<Message>> {
        self.solo.receive(NodeId(from), message)
    }

    /// Delivers a reply from the directory.
    pub fn answer(&mut self, answer: Answer) -> Vec<Sent<Message>> {
        let message = directory::Message::Central(central::Message::Answer(answer));
        self.receive(self.roles.layout().members[0].0, Message::Directory(message))
    }

    /// Delivers a directory reply that lists `publishers` for the first topic.
    pub fn finds_publishers(&mut self, publishers: &[u32]) -> Vec<Sent<Message>> {
        let topic = self.roles.topic(0);
        let record = |node: &u32| {
            let offer = self.roles.offer(*node);
            let node = NodeId(*node);
            let entry = Entry::Publisher(offer);
            Record { topic: topic.clone(), node, session: 1, lease_ms: offer.lease_ms, entry }
        };
        self.answer(Answer::Found(topic.clone(), publishers.iter().map(record).collect()))
    }

    /// Delivers a directory reply that lists `leaders`, each given as its node ID, epoch and entry.
    pub fn finds_leaders(&mut self, leaders: &[(u32, u64, Entry)]) -> Vec<Sent<Message>> {
        let lease_ms = self.roles.offer(0).lease_ms;
        let records = leaders.iter().cloned().map(|(node, session, entry)| Record {
            topic: BROKERS.into(),
            node: NodeId(node),
            session,
            lease_ms,
            entry,
        });
        self.answer(Answer::Found(BROKERS.into(), records.collect()))
    }

    /// Delivers the lease service's decision that `leader` leads the given group and epoch.
    pub fn receive_lease(&mut self, leader: u32, Epoch { group, epoch }: Epoch) -> Vec<Sent<Message>> {
        self.answer(Answer::Led { group, epoch, leader: NodeId(leader), left_ms: 100 })
    }

    /// Delivers a welcome (the reply to a first subscription) from the node `from`, for a publisher that has
    /// not published a sample yet.
    pub fn receive_welcome(&mut self, from: u32, by: Epoch, publisher: u32) -> Vec<Sent<Message>> {
        let history = History {
            publisher: NodeId(publisher),
            session: 1,
            topic: self.roles.topic(publisher),
            offer: self.roles.offer(publisher),
            welcome: true,
            first: 1,
            samples: Vec::new(),
            next: 1,
        };
        self.receive(from, Message::History { by, history })
    }

    /// Delivers sample `number` of the first publisher, sent by the node `from`.
    pub fn receive_sample(&mut self, from: u32, by: Epoch, number: u64) -> Vec<Sent<Message>> {
        let sample = Sample { number, previous: number - 1, value: 0 };
        let topic = self.roles.topic(0);
        self.receive(from, Message::Sample { by, publisher: NodeId(0), session: 1, topic, sample })
    }

    /// Advances time until `timer` fires, and returns only the messages of that handler. Returns none if the
    /// timer is not set.
    pub fn fire_timer(&mut self, timer: &Timer) -> Vec<Sent<Message>> {
        while self.solo.timers().any(|(set, _)| set == timer) {
            if let Some((fired, sent)) = self.solo.fire_next_timer()
                && fired == *timer
            {
                return sent;
            }
        }
        Vec::new()
    }
}

/// Returns the ID of the receiver of each message in `sent` that has this name.
pub fn receivers(name: &str, sent: &[Sent<Message>]) -> Vec<u32> {
    sent.iter().filter(|sent| simnet::Message::name(&sent.message) == name).map(|sent| sent.to.0).collect()
}
