//! A node as a [`Process`]: the channel protocol together with its user (the local application). Provided
//! code.

use crate::backpressure::FullReceivers;
use crate::message::{End, Message};
use crate::pacing::Pacing;
use crate::peer::{Ctx, Peer, Timer};
use crate::receiver::Receiver;
use crate::sender::Sender;
use crate::user::{Output, Script};
use serde::Serialize;
use simnet::trace::Name;
use simnet::{Names, NodeId, Observe, Process};
use std::collections::BTreeMap;

/// The application that uses a node's channels.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum User {
    /// An external application, which exchanges calls and events with the node under this id.
    Program(NodeId),
    /// A simulated application.
    Script(Box<Script>),
}

/// One node: its protocol state ([`Peer`]), and the application that uses its channels ([`User`]).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    peer: Peer,
    user: User,
    pacing: Pacing,
    full_receivers: FullReceivers,
}

impl Node {
    /// Creates a node from its protocol state and the application that uses its channels.
    pub fn new(peer: Peer, user: User) -> Self {
        Node { peer, user, pacing: Pacing::default(), full_receivers: FullReceivers::default() }
    }

    /// Returns the node's protocol state.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Sets how many IDs each gossip round chooses.
    pub(crate) fn set_fanout(&mut self, fanout: u32) {
        self.peer.pace.fanout = fanout;
    }

    /// Delivers the queued events to the local application, and then sends the queued receipts to other
    /// nodes. A simulated application handles each event immediately.
    fn flush(&mut self, ctx: &mut Ctx<'_>) {
        while !self.peer.events.is_empty() {
            for event in std::mem::take(&mut self.peer.events) {
                match &mut self.user {
                    User::Program(program) => ctx.send(*program, Message::Event(event)),
                    User::Script(script) => {
                        let calls = script.hear(event, ctx);
                        for call in calls {
                            self.peer.call(call, ctx);
                        }
                    }
                }
            }
        }
        for (to, receipt) in self.peer.receipts.drain(..) {
            ctx.send(to, receipt);
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    const REPAIRS_LOG: bool = true;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.peer.start(ctx);
        self.flush(ctx);
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Call(call) if self.user == User::Program(from) => self.peer.call(call, ctx),
            message => {
                self.pacing.observe(from, &message, &self.peer, ctx);
                self.full_receivers.observe(from, &message, &self.peer, ctx.steady());
                self.peer.receive(from, message, ctx);
            }
        }
        self.flush(ctx);
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (timer, &mut self.user) {
            (Timer::User(id), User::Script(script)) => {
                let calls = script.wake(id, ctx);
                for call in calls {
                    self.peer.call(call, ctx);
                }
            }
            (Timer::Links, _) => {
                self.pacing.prepare_check(&mut self.peer, ctx);
                self.full_receivers
                    .skip_during(&mut self.peer, ctx.steady(), |peer| peer.alarm(Timer::Links, ctx));
                self.pacing.count_suspicions(&self.peer);
                self.pacing.send_probes(&self.peer, ctx);
            }
            (timer, _) => self.peer.alarm(timer, ctx),
        }
        self.flush(ctx);
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        raft::node::show_vote(record, value, names)
    }

    fn output_label(output: &Self::Output, _names: &Names) -> Option<String> {
        Some(crate::labels::output(output))
    }
}

/// A summary of a node's state, for monitors and diagrams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// Whether the node is the registry's Raft leader.
    pub leads: bool,
    /// How many of the messages that the node is sending are still queued or in flight.
    pub sending: u32,
    /// How many received messages are buffered and have not been taken by the local application yet.
    pub held: u32,
    /// The number of registered receivers for each channel that the node sends on.
    pub receivers: BTreeMap<String, usize>,
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        let mut receivers = BTreeMap::new();
        for sender in self.peer.senders() {
            let count = self.peer.registry().receivers(&sender.channel).count();
            receivers.insert(sender.channel.clone(), count);
        }
        View {
            leads: self.peer.member().leads(),
            sending: self.peer.senders().map(|sender| sender.unsettled()).sum(),
            held: self.peer.receivers().map(|receiver| receiver.held).sum(),
            receivers,
        }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        let Some(life) = self.peer.life else {
            return Some("its incarnation number from the registry".to_string());
        };
        let mut awaited = Vec::new();
        for sender in self.peer.senders() {
            if sender.unsettled() > 0 {
                awaited.push(describe_sender(&self.peer, sender, names));
            }
        }
        for (number, receiver) in &self.peer.receivers {
            let end = End { node: self.peer.me, life, number: *number };
            awaited.push(describe_receiver(&self.peer, receiver, end));
        }
        if awaited.is_empty() { None } else { Some(awaited.join(" and ")) }
    }
}

/// Describes the outcomes that `sender` waits for, and the nodes that could provide them.
fn describe_sender(peer: &Peer, sender: &Sender, names: &Names) -> String {
    let registered: Vec<NodeId> =
        peer.registry().receivers(&sender.channel).map(|(end, _)| end.node).collect();
    let unanswered = peer.outgoing.iter().filter(|(_, link)| link.owed_since().is_some());
    format!(
        "outcomes on `{}` [unsettled: {}, registered receivers: {}, answers owed by: {}, suspected: {}]",
        sender.channel,
        sender.unsettled(),
        names.list(&registered),
        names.list(unanswered.map(|(node, _)| node)),
        names.list(&peer.silent)
    )
}

/// Describes the messages that `receiver`, whose id is `end`, waits for.
fn describe_receiver(peer: &Peer, receiver: &Receiver, end: End) -> String {
    let is_registered = peer.registry().receivers(&receiver.channel).any(|(other, _)| other == end);
    format!(
        "messages on `{}` [buffered: {} of {}, incarnation {}, {}]",
        receiver.channel,
        receiver.held,
        receiver.capacity,
        end.life,
        if is_registered { "registered" } else { "not registered" }
    )
}
