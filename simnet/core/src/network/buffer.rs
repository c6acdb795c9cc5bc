//! The message buffer model of the network, as used in theory papers.
//!
//! `send(p, m)` adds the message *m* to the buffer of process *p*. `recv(p)` either removes and returns a
//! message, or returns the **null message** (∅, here `None`), which means that nothing has arrived yet. A
//! buffer may return messages in any order, and may return null any finite number of times. A process that
//! keeps calling `recv` receives every message exactly once, so the buffer delays messages but never loses
//! them (Fischer, Lynch and Paterson, *Impossibility of Distributed Consensus with One Faulty Process*, 1985,
//! §2).
//!
//! [`HubBuffer`] turns any [`hub`](crate::hub) into a buffer. [`Steps`] runs processes over a buffer one step
//! at a time, as in that paper.
//!
//! ```
//! use simnet::buffer::{Buffer, HubBuffer};
//! use simnet::{Delay, NodeId, hub};
//! use std::time::Duration;
//!
//! let p = NodeId(0);
//! let mut buffer = HubBuffer::new(7, hub::Fifo::new(Delay::fixed(Duration::from_millis(2))));
//! buffer.send(p, "a");
//! buffer.send(p, "b");
//! assert_eq!([(); 5].map(|()| buffer.recv(p)), [None, Some("a"), Some("b"), None, None]);
//! ```

use crate::judge::solo::{Sent, Solo};
use crate::network::hub::{Copies, Envelope, Hub};
use crate::node::NodeId;
use crate::node::cluster::Cluster;
use crate::node::process::Process;
use crate::node::random::{Purpose, Random, RandomSource};
use crate::node::time::Time;
use std::collections::BTreeMap;

/// A message buffer for each process.
///
/// # Guarantees
/// 1. `recv(p)` returns only messages that were sent to `p`.
/// 2. Each message is returned exactly once.
/// 3. While a message for `p` is in the buffer, `recv(p)` returns null only finitely many times.
///
/// A [`HubBuffer`] over a hub that drops or duplicates messages violates the second guarantee, unless a
/// retransmission protocol restores it.
pub trait Buffer<M> {
    /// Adds `message` to the buffer of `to`.
    fn send(&mut self, to: NodeId, message: M);

    /// Removes a message from the buffer of `receiver`, or returns `None`, the null message.
    fn recv(&mut self, receiver: NodeId) -> Option<M>;
}

/// The clock of one receiver, and the messages in flight to it.
#[derive(Debug)]
struct Receiver<M> {
    now_us: u64,
    in_flight: BTreeMap<Arrival, M>,
}

impl<M> Default for Receiver<M> {
    fn default() -> Self {
        Receiver { now_us: 0, in_flight: BTreeMap::new() }
    }
}

/// Orders messages by arrival time, and then by send order.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Arrival {
    at_us: u64,
    number: u64,
}

/// Adapts any [`Hub`] to the [`Buffer`] interface.
///
/// Each receiver has its own clock, which advances by 1 ms per `recv`. A message that the hub delays by 3 ms
/// is therefore available from the third `recv` on, after at most 2 nulls. The buffer model has no senders,
/// so the hub sees each message as sent by its receiver.
///
/// A message that the hub [holds](Copies::hold) back for a test to release is never delivered.
#[derive(Debug)]
pub struct HubBuffer<M, H> {
    hub: H,
    random: Random,
    copies: Copies,
    receivers: BTreeMap<NodeId, Receiver<M>>,
    sent: u64,
}

/// The time by which each `recv` advances the receiver's clock.
const STEP_US: u64 = 1_000;

impl<M, H> HubBuffer<M, H> {
    /// Creates an empty buffer over `hub`. `seed` determines the hub's random choices.
    pub fn new(seed: u64, hub: H) -> Self {
        let random = Random::new(seed, Purpose::Network);
        HubBuffer { hub, random, copies: Copies::default(), receivers: BTreeMap::new(), sent: 0 }
    }
}

impl<M: Clone, H: Hub<M>> Buffer<M> for HubBuffer<M, H> {
    fn send(&mut self, to: NodeId, message: M) {
        let Receiver { now_us, in_flight } = self.receivers.entry(to).or_default();
        self.copies.clear();
        let envelope = Envelope { from: to, to, at: Time(*now_us), id: self.sent, message: &message };
        self.hub.route(&envelope, &mut self.random, &mut self.copies);
        for delay_us in self.copies.delays_us() {
            let arrival = Arrival { at_us: now_us.saturating_add(*delay_us), number: self.sent };
            in_flight.insert(arrival, message.clone());
            self.sent += 1;
        }
    }

    fn recv(&mut self, receiver: NodeId) -> Option<M> {
        let Receiver { now_us, in_flight } = self.receivers.entry(receiver).or_default();
        *now_us += STEP_US;
        let first = in_flight.first_entry()?;
        if first.key().at_us <= *now_us { Some(first.remove()) } else { None }
    }
}

/// Runs a cluster over a [`Buffer`] in the model of Fischer, Lynch and Paterson (FLP): in each step, one
/// process calls `recv`, updates its state and sends messages.
///
/// The process that takes a step is chosen uniformly at random. The model has no time, so a process's next
/// pending timer fires when it receives the null message. Messages that a process sends to itself also go
/// through the buffer.
pub struct Steps<P: Process, B> {
    nodes: Vec<Solo<P>>,
    buffer: B,
    random: Random,
    outputs: Vec<(NodeId, P::Output)>,
    steps: u64,
    nulls: u64,
}

impl<P: Process, B: Buffer<(NodeId, P::Message)>> Steps<P, B> {
    /// Starts the nodes of `cluster` over `buffer`. `seed` determines which process takes each step.
    ///
    /// # Panics
    /// Panics if the cluster is empty or has an [outsider](Cluster::outsider) (a node without a process).
    pub fn new(seed: u64, cluster: &Cluster<P>, buffer: B) -> Self {
        let random = Random::new(seed, Purpose::Workload);
        let mut steps = Steps { nodes: Vec::new(), buffer, random, outputs: Vec::new(), steps: 0, nulls: 0 };
        assert!(cluster.names().len() > 0, "`Steps` needs a cluster with at least 1 node");
        for index in 0..cluster.names().len() as u32 {
            let me = NodeId(index);
            let Some(make) = cluster.factory(me).cloned() else {
                panic!("node {index} is an outsider, but `Steps` needs a process on every node");
            };
            let (node, sent) = Solo::start(me, move || make());
            steps.nodes.push(node);
            steps.apply_effects(me, sent);
        }
        steps
    }

    /// Executes one step of a randomly chosen process.
    pub fn step(&mut self) {
        let me = NodeId(self.random.below(self.nodes.len() as u64) as u32);
        self.steps += 1;
        let node = &mut self.nodes[me.index()];
        let sent = match self.buffer.recv(me) {
            Some((from, message)) => node.receive(from, message),
            None => {
                self.nulls += 1;
                match node.fire_next_timer() {
                    Some((_timer, sent)) => sent,
                    None => Vec::new(),
                }
            }
        };
        self.apply_effects(me, sent);
    }

    /// Executes up to `max_steps` steps, stopping as soon as `done` returns `true`. Returns whether it did.
    pub fn run_until(&mut self, max_steps: u64, mut done: impl FnMut(&Self) -> bool) -> bool {
        for _ in 0..max_steps {
            if done(self) {
                return true;
            }
            self.step();
        }
        done(self)
    }

    fn apply_effects(&mut self, me: NodeId, sent: Vec<Sent<P::Message>>) {
        for Sent { to, message, .. } in sent {
            self.buffer.send(to, (me, message));
        }
        for output in self.nodes[me.index()].take_outputs() {
            self.outputs.push((me, output));
        }
    }

    /// Returns the current state of the process on `node`.
    pub fn process(&self, node: NodeId) -> &P {
        self.nodes[node.index()].process()
    }

    /// Returns the outputs of all processes so far, oldest first.
    pub fn outputs(&self) -> &[(NodeId, P::Output)] {
        &self.outputs
    }

    /// Returns the total number of steps, and the number of steps that received the null message.
    pub fn steps(&self) -> (u64, u64) {
        (self.steps, self.nulls)
    }
}
