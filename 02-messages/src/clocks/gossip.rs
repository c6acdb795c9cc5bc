//! Processes with events to stamp: now and then each does something by itself, or sends a message to another. Given whole.

use super::lamport::{LamportClock, Stamp};
use super::vector::VectorClock;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process};
use std::time::Duration;

/// The stamps of both clocks for an event.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stamps {
    /// Lamport's.
    pub lamport: Stamp,
    /// The vector.
    pub vector: VectorClock,
}

/// The processes' messages: an event has happened, at this time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    /// Its number among its sender's messages, from 0 on.
    pub number: u32,
    /// When it was sent.
    pub at: Stamps,
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        "Gossip"
    }
}

/// The alarm for a process's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Next;

/// An event at a process.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Event {
    /// An event that involves no other process.
    Internal(Stamps),
    /// It has sent a message.
    Sent {
        /// The message's number.
        number: u32,
        /// The time.
        at: Stamps,
    },
    /// A message has arrived.
    Received {
        /// The sender.
        from: NodeId,
        /// Its number among its sender's messages.
        number: u32,
        /// The time.
        at: Stamps,
    },
}

/// A process that acts `actions` times: each time it either does something by itself or sends a message to another process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Gossip {
    processes: u32,
    /// How often it still acts.
    actions: u32,
    pace: Duration,
    lamport: LamportClock,
    vector: VectorClock,
    /// How many messages it has sent.
    sent: u32,
}

/// The context in which such a process runs.
pub type Ctx<'a> = Context<'a, Gossip>;

impl Gossip {
    /// One of `processes` with the ids from 0 on; it acts `actions` times, at intervals of up to `pace`.
    pub fn new(processes: u32, actions: u32, pace: Duration) -> Self {
        let vector = VectorClock::new(processes as usize);
        Gossip { processes, actions, pace, lamport: LamportClock::default(), vector, sent: 0 }
    }

    /// Stamps an event that depends only on earlier events of this process.
    fn stamp(&mut self, me: NodeId) -> Stamps {
        self.vector.tick(me);
        Stamps { lamport: Stamp { time: self.lamport.tick(), process: me }, vector: self.vector.clone() }
    }

    fn wait(&self, ctx: &mut Ctx<'_>) {
        if self.actions > 0 {
            let after = ctx.random_duration(Duration::ZERO..self.pace);
            ctx.set_timer(Next, after);
        }
    }
}

impl Process for Gossip {
    type Message = Message;
    type Timer = Next;
    type Output = Event;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.wait(ctx);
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
        self.wait(ctx);
    }
}

/// The part of such a process's state that monitors and pictures see.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// Lamport's clock.
    pub time: u64,
    /// The vector clock.
    pub vector: VectorClock,
    /// How often it still acts.
    pub actions: u32,
}

impl Observe for Gossip {
    type View = View;

    fn view(&self) -> View {
        View { time: self.lamport.time(), vector: self.vector.clone(), actions: self.actions }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        (self.actions > 0).then(|| "its next action".to_string())
    }
}
