//! The way `multicast`: samples travel in lab 08's packets. Given whole.
//!
//! Each publisher is a source of one group, and each subscriber a receiver that chooses by topic. Lab 08 repairs lost packets by NAKs. Welcomes,
//! refusals and history still go from a publisher to one subscriber.

use crate::message::Message;
use crate::node::{Ctx, Timer};
use mcast::node::Work;
use mcast::receive_window::Patience;
use mcast::receiver::Receiver;
use mcast::source::{Pace, Source};
use mcast::{Output, Packet, Tsi};
use simnet::storage::Contents;
use simnet::{Effect, NodeId, Process};
use std::net::Ipv4Addr;
use std::time::Duration;

/// 100 Mbit/s, and as many packets for repairs as a receiver's window holds.
const PACE: Pace = Pace { rate: 12_500_000, burst: 64_000, window: 80 };
/// On a fast simulated clock a shorter wait takes no time, and the receiver would set its alarm for the same moment for ever.
const SHORTEST_WAIT: Duration = Duration::from_micros(10);

/// A node's membership in the group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Multicast(mcast::Node);

impl Multicast {
    /// Starts a publisher's source. Each `session` has another identifier, since its packets are numbered anew.
    pub fn source(group: Vec<NodeId>, session: u64, ctx: &mut Ctx<'_>) -> Self {
        let [.., a, b, c, d, e, f] = session.to_be_bytes();
        let tsi = Tsi { gsi: [a, b, c, d, e, f], port: ctx.me().0 as u16 };
        // NAKs go to the node that has sent a packet, so the source needs no address.
        let source = Box::new(Source::new(tsi, Ipv4Addr::UNSPECIFIED, group, PACE));
        let mut multicast = Multicast(mcast::Node::Source { source, work: Work::default(), sent: 0 });
        multicast.react(ctx, |node, ctx| node.start(ctx));
        multicast
    }

    /// A subscriber's receiver. It asks for a missing packet again after `look`.
    pub fn receiver(group: Vec<NodeId>, look: Duration) -> Self {
        let patience =
            Patience { back_off: look / 4, confirmation: look, repair: look, ..Patience::default() };
        Multicast(mcast::Node::Receiver(Receiver::new(group, patience)))
    }

    /// Sends a message to the group.
    pub fn publish(&mut self, message: &Message, ctx: &mut Ctx<'_>) {
        let bytes = postcard::to_allocvec(message).expect("messages are plain data");
        self.receive(ctx.me(), Packet::Publish(vec![vec![bytes.into()]]), ctx);
    }

    /// A packet has come. Returns the messages that are next in their streams, each with its publisher.
    pub fn receive(&mut self, from: NodeId, packet: Packet, ctx: &mut Ctx<'_>) -> Vec<(NodeId, Message)> {
        self.react(ctx, |node, ctx| node.receive(from, packet, ctx))
    }

    /// An alarm has gone off. Returns the messages that have waited behind a packet that is given up.
    pub fn alarm(&mut self, timer: mcast::Timer, ctx: &mut Ctx<'_>) -> Vec<(NodeId, Message)> {
        self.react(ctx, |node, ctx| node.alarm(timer, ctx))
    }

    fn react(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut mcast::Node, &mut mcast::node::Ctx<'_>),
    ) -> Vec<(NodeId, Message)> {
        let effects = ctx.host(&mut Contents::default(), |ctx| react(&mut self.0, ctx));
        effects.into_iter().filter_map(|effect| carry_out(effect, ctx)).collect()
    }
}

/// Carries out an effect of lab 08, and returns the message that it delivers.
fn carry_out(effect: Effect<Packet, mcast::Timer, Output>, ctx: &mut Ctx<'_>) -> Option<(NodeId, Message)> {
    match effect {
        Effect::Output(Output::Delivered { tsi, message }) => {
            return Some((NodeId(tsi.port.into()), postcard::from_bytes(&message.first()?.0).ok()?));
        }
        Effect::Send { to, message } => ctx.send(to, Message::Multicast(message)),
        Effect::SetTimer { timer, after_us } => {
            ctx.set_timer(Timer::Multicast(timer), Duration::from_micros(after_us).max(SHORTEST_WAIT));
        }
        Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Multicast(timer)),
        Effect::Note(note) => ctx.note(note),
        // Lost packets need no report: the reader sees the gap in the samples' numbers.
        Effect::Output(_) | Effect::Write(_) | Effect::Sync => {}
    }
    None
}
