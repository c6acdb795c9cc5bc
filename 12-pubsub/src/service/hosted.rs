//! Runs one of the lab's nodes inside a server, under its own node ID and with its own storage. Provided code.

use super::payloads::Payloads;
use super::retransmission::Retransmissions;
use super::{Ctx, DIRECTORY, FIRST_GATEWAY_NODE, GATEWAY, PACE, Packet};
use crate::directory::{Directory, Kind, Layout};
use crate::message::Message;
use crate::node::{self, Node, Output, Role, Timer};
use simnet::storage::Contents;
use simnet::{Context, Effect, NodeId, RandomSource};
use std::ops::Range;
use std::time::Duration;

/// A node inside a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Hosted {
    id: NodeId,
    pub node: Node,
    /// The node's storage, which is in memory. The server saves what must survive a crash.
    pub storage: Contents,
}

/// The effects of one handler that the server must execute.
#[derive(Default)]
pub(super) struct Effects {
    pub messages: Vec<(NodeId, Message)>,
    pub outputs: Vec<Output>,
    /// Whether the node's storage must be durable before `messages` are sent.
    pub needs_sync: bool,
}

/// Gives a hosted node the random numbers of its server.
struct ServerRandom<'a, 'b>(&'a mut Ctx<'b>);

impl RandomSource for ServerRandom<'_, '_> {
    fn below(&mut self, bound: u64) -> u64 {
        self.0.random(bound)
    }

    fn duration(&mut self, range: Range<Duration>) -> Duration {
        self.0.random_duration(range)
    }
}

impl Hosted {
    pub fn new(id: NodeId, role: Role) -> Self {
        let members = [DIRECTORY].into();
        let layout = Layout {
            kind: Kind::Central,
            members,
            records: 0,
            has_brokers: true,
            pace: PACE,
            asks_first: false,
        };
        Hosted { id, node: Node::new(Directory::new(id, &layout), role, PACE), storage: Contents::default() }
    }

    /// Runs a handler of the node, sets its timers, and returns its other effects.
    pub fn run(&mut self, ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Node, &mut node::Ctx<'_>)) -> Effects {
        let now = ctx.steady();
        let mut recorded = Vec::new();
        let random = &mut ServerRandom(ctx);
        react(&mut self.node, &mut Context::new(self.id, now, random, &mut self.storage, &mut recorded));
        let mut effects = Effects::default();
        for effect in recorded {
            match effect {
                Effect::Send { to, message } => effects.messages.push((to, message)),
                // The gateway calls this timer's handler itself, once for each message of a client.
                Effect::SetTimer { timer: Timer::Publish, .. } => {}
                // A broker would renew only three times per `BROKER_LEASE`, which is too rare to detect a loss.
                Effect::SetTimer { timer: Timer::Renew, after_us } => {
                    ctx.set_timer(
                        (self.id, Timer::Renew),
                        Duration::from_micros(after_us).min(PACE.lease / 3),
                    );
                }
                Effect::SetTimer { timer, after_us } => {
                    ctx.set_timer((self.id, timer), Duration::from_micros(after_us));
                }
                Effect::CancelTimer(timer) => ctx.cancel_timer((self.id, timer)),
                Effect::Write(_) => {}
                Effect::Sync => effects.needs_sync = true,
                Effect::Output(output) => effects.outputs.push(output),
                Effect::Note(note) => ctx.note(note),
            }
        }
        effects
    }

    /// Sends the node's `messages`, with the payloads of their samples, to the servers of their receivers.
    pub fn send(
        &self,
        messages: Vec<(NodeId, Message)>,
        payloads: &Payloads,
        retransmissions: &mut Retransmissions,
        ctx: &mut Ctx<'_>,
    ) {
        for (to, mut message) in messages {
            let server = if to.0 >= FIRST_GATEWAY_NODE { GATEWAY } else { to };
            if let Message::Sample { publisher, session, ref sample, .. } = message
                && !retransmissions.readers.admit_sample(to, publisher, session, sample.number, ctx.steady())
            {
                continue;
            }
            if let Message::History { history, .. } = &mut message
                && !retransmissions.admit(server, to, history, payloads.bytes_of(history), ctx.steady())
            {
                if history.welcome {
                    continue;
                }
                // The reader still needs a reply, which shows that the publisher is alive.
                history.samples.clear();
                history.next = history.first;
            }

            // A sample without a payload is handled like a lost one: the reader asks for it, and the reply
            // makes it count the sample as missed.
            let Some(payloads) = payloads.attach(&mut message) else { continue };
            ctx.send(server, Packet::Routed { from: self.id, to, message, payloads });
        }
    }
}
