//! Adapts the middleware to [`Process`], so that it runs in `simnet`'s worlds. Provided code.
//!
//! A node does the work that ZeroMQ's sockets would do: it stores subscriptions, and sends one copy of a
//! publication to each subscriber. The port of an endpoint holds the node's ID.

use super::application::State;
use super::discovery::{Client, Discovery};
use super::message::{Answered, Asked, Content, Publication, Request, Response, Role};
use super::participant::Participant;
use super::topic::Topic;
use super::turn::{Effect, Event, Output, Timer, Turn};
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process, RandomSource};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// From a participant to the discovery service.
    Request(Asked),
    /// From the discovery service to a participant.
    Response(Answered),
    /// From a subscriber to a publisher or the broker.
    Subscribe(Topic),
    /// From a publisher or the broker to a subscriber.
    Publication(Publication),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Request(asked) => match asked.request {
                Request::Register(_) => "Register",
                Request::IsReady => "IsReady",
                Request::LookupByTopic(_) | Request::LookupAll => "Lookup",
                Request::Subscribed => "Subscribed",
                Request::Done => "Done",
            },
            Message::Response(answered) => match answered.response {
                Response::Registered => "Registered",
                Response::Refused(_) => "Refused",
                Response::Ready => "Ready",
                Response::Found(_) => "Found",
                Response::Noted => "Noted",
                Response::Completed => "Completed",
            },
            Message::Subscribe(_) => "Subscribe",
            Message::Publication(publication) => match publication.content {
                Content::Welcome => "Welcome",
                Content::Sample { .. } => "Sample",
                Content::End { .. } => "End",
            },
        }
    }

    fn label(&self, _names: &Names) -> Option<String> {
        Some(super::labels::message(self))
    }
}

/// The process that runs on one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// The discovery service.
    Discovery(Discovery),
    /// A publisher, a subscriber or the broker.
    Participant(Box<ParticipantNode>),
}

/// A participant, together with the state that its sockets would hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ParticipantNode {
    participant: Participant,
    discovery: NodeId,
    /// The nodes that have subscribed at this one, by topic.
    subscribers: BTreeMap<Topic, BTreeSet<NodeId>>,
    /// Whether every random number is replaced by 0, which keeps the model checker from branching on them.
    is_fixed: bool,
}

impl ParticipantNode {
    /// Wraps a participant whose discovery service runs on the node `discovery`.
    pub fn new(participant: Participant, discovery: NodeId) -> Self {
        ParticipantNode { participant, discovery, subscribers: BTreeMap::new(), is_fixed: false }
    }

    /// Makes the topics and values fixed instead of random, because the model checker would branch on every
    /// random choice.
    #[must_use]
    pub fn without_choices(self) -> Self {
        ParticipantNode { is_fixed: true, ..self }
    }

    fn on(&mut self, event: Event, ctx: &mut Context<'_, Node>) {
        let mut effects = Vec::new();
        let now_us = ctx.now().as_micros();
        let mut random = NodeRandom { ctx, is_fixed: self.is_fixed };
        self.participant.on(event, &mut Turn { now_us, random: &mut random, effects: &mut effects });
        for effect in effects {
            match effect {
                Effect::Ask(asked) => ctx.send(self.discovery, Message::Request(asked)),
                Effect::Subscribe(endpoint, topic) => {
                    ctx.send(NodeId(endpoint.port.into()), Message::Subscribe(topic));
                }
                Effect::Publish(publication) => {
                    let Some(subscribers) = self.subscribers.get(&publication.topic) else { continue };
                    for node in subscribers {
                        ctx.send(*node, Message::Publication(publication.clone()));
                    }
                }
                Effect::SetTimer(timer, after) => ctx.set_timer(timer, after),
                Effect::CancelTimer(timer) => ctx.cancel_timer(timer),
                Effect::Tell(output) => ctx.output(output),
                Effect::Note(note) => ctx.note(note),
            }
        }
    }
}

/// Adapts the node's `Context` to the `RandomSource` that a participant needs.
struct NodeRandom<'a, 'b> {
    ctx: &'a mut Context<'b, Node>,
    is_fixed: bool,
}

impl RandomSource for NodeRandom<'_, '_> {
    fn below(&mut self, bound: u64) -> u64 {
        if self.is_fixed { 0 } else { self.ctx.random(bound) }
    }

    fn duration(&mut self, range: Range<Duration>) -> Duration {
        self.ctx.random_duration(range)
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if let Node::Participant(member) = self {
            member.on(Event::Start, ctx);
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        match (self, message) {
            (Node::Discovery(discovery), Message::Request(asked)) => {
                for (client, answered) in discovery.asked(Client(from.0), asked) {
                    ctx.send(NodeId(client.0), Message::Response(answered));
                }
            }
            (Node::Participant(member), Message::Response(answered)) => {
                member.on(Event::Answered(answered), ctx);
            }
            (Node::Participant(member), Message::Publication(publication)) => {
                member.on(Event::Heard(publication), ctx);
            }
            (Node::Participant(member), Message::Subscribe(topic)) => {
                member.subscribers.entry(topic).or_default().insert(from);
                member.on(Event::Subscription(topic), ctx);
            }
            // No correct node sends any other message to this kind of node.
            (_, message) => ctx.note(format!("ignored {message:?}, which is not for this node")),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Context<'_, Self>) {
        match self {
            Node::Discovery(_) => unreachable!("the discovery service sets no timers"),
            Node::Participant(member) => member.on(Event::Alarm(timer), ctx),
        }
    }

    fn output_label(output: &Self::Output, _names: &Names) -> Option<String> {
        Some(super::labels::output(output))
    }
}

/// The part of a node's state that is exposed to invariant checks and space-time diagrams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// The discovery service.
    Discovery {
        /// The number of registered participants.
        registered: u32,
        /// Whether all participants have registered.
        ready: bool,
        /// Whether all subscriptions are confirmed.
        open: bool,
        /// Whether all participants are done.
        done: bool,
    },
    /// A publisher, a subscriber or the broker.
    Participant {
        /// Whether this node is a publisher, a subscriber or the broker.
        role: Role,
        /// The phase that the participant's application has reached, such as registering or publishing.
        state: State,
        /// Whether the participant has stopped, because the run is complete or the discovery service refused
        /// it.
        over: bool,
    },
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Discovery(discovery) => {
                let (ready, open, done) = discovery.progress();
                let registered = discovery.standing().iter().map(|(_, registered, _)| registered).sum();
                View::Discovery { registered, ready, open, done }
            }
            Node::Participant(member) => View::Participant {
                role: member.participant.role(),
                state: member.participant.state(),
                over: member.participant.is_over(),
            },
        }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        match self {
            Node::Discovery(discovery) => {
                let mut missing = Vec::new();
                for (role, registered, expected) in discovery.standing() {
                    if registered < expected {
                        missing.push(format!("{role}s to register ({registered} of {expected} so far)"));
                    }
                }
                if missing.is_empty() { None } else { Some(missing.join(", ")) }
            }
            Node::Participant(member) => member.participant.waits_for(),
        }
    }
}
