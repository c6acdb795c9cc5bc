//! A node: its part in all channels, and its user. Given whole.

use crate::message::Message;
use crate::peer::{Ctx, Peer, Timer};
use crate::user::{Output, Script};
use serde::Serialize;
use simnet::trace::Name;
use simnet::{Names, NodeId, Observe, Process};
use std::collections::BTreeMap;

/// The user of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum User {
    /// A program: it speaks as this node of the list, which has no process.
    Program(NodeId),
    /// A script, for simulated runs.
    Script(Box<Script>),
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    peer: Peer,
    user: User,
}

impl Node {
    /// A node and its user.
    pub fn new(peer: Peer, user: User) -> Self {
        Node { peer, user }
    }

    /// The node's part in all channels.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Reports the events to the user; a script answers at once.
    fn tell_user(&mut self, ctx: &mut Ctx<'_>) {
        while !self.peer.events.is_empty() {
            for event in std::mem::take(&mut self.peer.events) {
                match &mut self.user {
                    User::Program(program) => ctx.send(*program, Message::Event(event)),
                    User::Script(script) => {
                        let calls = script.hear(event, ctx);
                        calls.into_iter().for_each(|call| self.peer.call(call, ctx));
                    }
                }
            }
        }
        self.peer.receipts.drain(..).for_each(|(to, receipt)| ctx.send(to, receipt));
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    const REPAIRS_LOG: bool = true;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.peer.start(ctx);
        self.tell_user(ctx);
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Call(call) if self.user == User::Program(from) => self.peer.call(call, ctx),
            message => self.peer.receive(from, message, ctx),
        }
        self.tell_user(ctx);
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (timer, &mut self.user) {
            (Timer::User(alarm), User::Script(script)) => {
                let calls = script.wake(alarm, ctx);
                calls.into_iter().for_each(|call| self.peer.call(call, ctx));
            }
            (timer, _) => self.peer.alarm(timer, ctx),
        }
        self.tell_user(ctx);
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        raft::node::show_vote(record, value, names)
    }
}

/// A node's state, as monitors and pictures see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// Whether it leads the members that keep the registry.
    pub leads: bool,
    /// How many messages no receiver has yet.
    pub sending: u32,
    /// How many messages its user has not taken yet.
    pub held: u32,
    /// How many receivers each of its senders can choose from, by channel.
    pub receivers: BTreeMap<String, usize>,
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        let receivers =
            |channel: &str| (channel.to_string(), self.peer.registry().receivers(channel).count());
        View {
            leads: self.peer.member().leads(),
            sending: self.peer.senders().map(|sender| sender.unsettled()).sum(),
            held: self.peer.receivers().map(|receiver| receiver.held).sum(),
            receivers: self.peer.senders().map(|sender| receivers(&sender.channel)).collect(),
        }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        if self.peer.life.is_none() {
            return Some("the registry".to_string());
        }
        let sending: u32 = self.peer.senders().map(|sender| sender.unsettled()).sum();
        (sending > 0).then(|| {
            let to = self.peer.senders().flat_map(|sender| self.peer.registry().receivers(&sender.channel));
            let to: Vec<NodeId> = to.map(|(end, _)| end.node).collect();
            format!("a receiver for {sending} messages; registered: {}", names.list(&to))
        })
    }
}
