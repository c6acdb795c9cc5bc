//! A workload for the clocks: each process randomly performs internal events and sends messages. Provided
//! code.

use super::lamport::{LamportClock, Stamp};
use super::vector::VectorClock;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process};
use std::time::Duration;

/// The timestamps of one event, from both kinds of clock.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stamps {
    /// The Lamport timestamp, including the process ID that breaks ties.
    pub lamport: Stamp,
    /// The vector timestamp.
    pub vector: VectorClock,
}

/// A message that carries only the timestamps of its send event.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    /// The sender's sequence number for this message, starting at 0.
    pub number: u32,
    /// The timestamps of the send event.
    pub at: Stamps,
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        "Gossip"
    }
}

/// The timer for a process's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Next;

/// An event at a process, which the process outputs so that the monitor can check its timestamps.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Event {
    /// An event that involves no other process.
    Internal(Stamps),
    /// The process sent a message.
    Sent {
        /// The sender's sequence number for the message.
        number: u32,
        /// The timestamps of the send event.
        at: Stamps,
    },
    /// The process received a message.
    Received {
        /// The process that sent the message.
        from: NodeId,
        /// The sender's sequence number for the message.
        number: u32,
        /// The timestamps of the receive event.
        at: Stamps,
    },
}

/// A process that performs a fixed number of actions. Each action is an internal event or a send to a random
/// process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Gossip {
    processes: u32,
    /// The number of actions that remain.
    actions: u32,
    max_interval: Duration,
    lamport: LamportClock,
    vector: VectorClock,
    /// The number of messages sent so far.
    sent: u32,
}

/// The context that the handlers of [`Gossip`] receive.
pub type Ctx<'a> = Context<'a, Gossip>;

impl Gossip {
    /// Creates one of `processes` processes, whose IDs start at 0. It performs `actions` actions, at random
    /// intervals of up to `max_interval`.
    pub fn new(processes: u32, actions: u32, max_interval: Duration) -> Self {
        let vector = VectorClock::new(processes as usize);
        Gossip { processes, actions, max_interval, lamport: LamportClock::default(), vector, sent: 0 }
    }

    /// Advances both clocks for an internal or send event, and returns the event's timestamps.
    fn stamp(&mut self, me: NodeId) -> Stamps {
        self.vector.tick(me);
        Stamps { lamport: Stamp { time: self.lamport.tick(), process: me }, vector: self.vector.clone() }
    }

    fn schedule_action(&self, ctx: &mut Ctx<'_>) {
        if self.actions > 0 {
            let after = ctx.random_duration(Duration::ZERO..self.max_interval);
            ctx.set_timer(Next, after);
        }
    }
}

impl Process for Gossip {
    type Message = Message;
    type Timer = Next;
    type Output = Event;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.schedule_action(ctx);
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        self.vector.receive(ctx.me(), &message.at.vector);
        let lamport = Stamp { time: self.lamport.receive(message.at.lamport.time), process: ctx.me() };
        let at = Stamps { lamport, vector: self.vector.clone() };
        ctx.output(Event::Received { from, number: message.number, at });
    }

    fn alarm(&mut self, Next: Next, ctx: &mut Ctx<'_>) {
        self.actions -= 1;
        let at = self.stamp(ctx.me());
        let to = NodeId(ctx.random(u64::from(self.processes)) as u32);
        if to == ctx.me() {
            ctx.output(Event::Internal(at));
        } else {
            let number = self.sent;
            self.sent += 1;
            ctx.output(Event::Sent { number, at: at.clone() });
            ctx.send(to, Message { number, at });
        }
        self.schedule_action(ctx);
    }
}

/// The part of a process's state that monitors and diagrams can see.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// The current value of the Lamport clock.
    pub time: u64,
    /// The current value of the vector clock.
    pub vector: VectorClock,
    /// The number of actions that remain.
    pub actions: u32,
}

impl Observe for Gossip {
    type View = View;

    fn view(&self) -> View {
        View { time: self.lamport.time(), vector: self.vector.clone(), actions: self.actions }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        if self.actions > 0 { Some("its next action".to_string()) } else { None }
    }
}
