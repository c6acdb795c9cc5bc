//! One node alone, in a test that plays the directory and all other nodes. Given whole.

use crate::cluster::Roles;
use crate::directory::{self, Answer, BROKERS, Entry, Record, central};
use crate::message::{Epoch, History, Message, Sample};
use crate::node::{Node, Timer};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};

/// A node of a run with the central directory. Each of its reactions returns the messages that it sends.
pub struct Alone {
    /// The node.
    pub solo: Solo<Node>,
    roles: Roles,
}

impl Alone {
    /// Starts the node with this id.
    ///
    /// # Panics
    /// When the roles have no such node.
    pub fn start(roles: Roles, node: u32) -> Self {
        let (cluster, node) = (roles.cluster(), NodeId(node));
        let (solo, _) = Solo::start(node, move || cluster.build(node).expect("the roles have this node"));
        Alone { solo, roles }
    }

    /// A message comes.
    pub fn receive(&mut self, from: u32, message: Message) -> Vec<Sent<Message>> {
        self.solo.receive(NodeId(from), message)
    }

    fn answer(&mut self, answer: Answer) -> Vec<Sent<Message>> {
        let message = directory::Message::Central(central::Message::Answer(answer));
        self.receive(self.roles.layout().members[0].0, Message::Directory(message))
    }

    /// The directory has found these publishers of the first topic.
    pub fn finds_publishers(&mut self, publishers: &[u32]) -> Vec<Sent<Message>> {
        let topic = self.roles.topic(0);
        let record = |node: &u32| {
            let offer = self.roles.offer(*node);
            let (node, entry) = (NodeId(*node), Entry::Publisher(offer));
            Record { topic: topic.clone(), node, session: 1, lease_ms: offer.lease_ms, entry }
        };
        self.answer(Answer::Found(topic.clone(), publishers.iter().map(record).collect()))
    }

    /// The directory has found these leaders: each with its node, its epoch and its entry.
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

    /// The referee has decided who leads.
    pub fn is_led(&mut self, leader: u32, Epoch { group, epoch }: Epoch) -> Vec<Sent<Message>> {
        self.answer(Answer::Led { group, epoch, leader: NodeId(leader), left_ms: 100 })
    }

    /// The node `from` welcomes this one to the samples of a publisher that has none yet.
    pub fn is_welcomed(&mut self, from: u32, by: Epoch, publisher: u32) -> Vec<Sent<Message>> {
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

    /// The node `from` sends this sample of the first publisher.
    pub fn gets_sample(&mut self, from: u32, by: Epoch, number: u64) -> Vec<Sent<Message>> {
        let (sample, topic) = (Sample { number, previous: number - 1, value: 0 }, self.roles.topic(0));
        self.receive(from, Message::Sample { by, publisher: NodeId(0), session: 1, topic, sample })
    }

    /// Time passes until this alarm has gone off. Returns its messages alone, and none if it is not set.
    pub fn waits_for(&mut self, timer: &Timer) -> Vec<Sent<Message>> {
        while self.solo.alarms().any(|(set, _)| set == timer) {
            if let Some((_, sent)) = self.solo.next_alarm().filter(|(due, _)| due == timer) {
                return sent;
            }
        }
        Vec::new()
    }
}

/// The receivers of the messages with this name.
pub fn to(name: &str, sent: &[Sent<Message>]) -> Vec<u32> {
    sent.iter().filter(|sent| simnet::Message::name(&sent.message) == name).map(|sent| sent.to.0).collect()
}
