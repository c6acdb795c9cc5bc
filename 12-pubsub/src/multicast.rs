//! Sends samples with lab 08's reliable multicast (`way = "multicast"`). Provided code.
//!
//! All publishers send to one multicast group, and each subscriber filters by topic. Lab 08 repairs lost
//! packets with NAKs. History replies and refusals are still sent by unicast.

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

/// Sends at 100 Mbit/s, and retains as many packets for repairs as a receiver's window holds.
const PACE: Pace = Pace { rate: 12_500_000, burst: 64_000, window: 80 };
/// The minimum timer duration. On a fast simulated clock, a shorter one rounds to zero, and the receiver
/// would set its timer for the same instant forever.
const MIN_TIMER: Duration = Duration::from_micros(10);

/// A node's endpoint in the multicast group: a source for a publisher, or a receiver for a subscriber.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Multicast(mcast::Node);

impl Multicast {
    /// Starts a publisher's source. Each `session` gets its own transport session ID, because its packet
    /// numbers start over.
    pub fn source(group: Vec<NodeId>, session: u64, ctx: &mut Ctx<'_>) -> Self {
        let [.., a, b, c, d, e, f] = session.to_be_bytes();
        let tsi = Tsi { gsi: [a, b, c, d, e, f], port: ctx.me().0 as u16 };
        // Receivers send their NAKs (retransmission requests) to the node that a packet came from, so the
        // source needs no IP address.
        let source = Box::new(Source::new(tsi, Ipv4Addr::UNSPECIFIED, group, PACE));
        let mut multicast = Multicast(mcast::Node::Source { source, work: Work::default(), sent: 0 });
        multicast.react(ctx, |node, ctx| node.start(ctx));
        multicast
    }

    /// Creates a subscriber's multicast receiver. `look` is the interval after which it repeats a NAK (a
    /// retransmission request) for a missing packet.
    pub fn receiver(group: Vec<NodeId>, look: Duration) -> Self {
        let patience =
            Patience { back_off: look / 4, confirmation: look, repair: look, ..Patience::default() };
        Multicast(mcast::Node::Receiver(Receiver::new(group, patience)))
    }

    /// Sends a message to the group.
    pub fn publish(&mut self, message: &Message, ctx: &mut Ctx<'_>) {
        let bytes = postcard::to_vec(message).expect("messages are plain data");
        self.receive(ctx.me(), Packet::Publish(vec![vec![bytes.into()]]), ctx);
    }

    /// Handles a packet. Returns the messages that can now be delivered in order, each with its publisher.
    pub fn receive(&mut self, from: NodeId, packet: Packet, ctx: &mut Ctx<'_>) -> Vec<(NodeId, Message)> {
        self.react(ctx, |node, ctx| node.receive(from, packet, ctx))
    }

    /// Handles a timer. Returns the messages that were held back behind a packet that is now considered lost.
    pub fn alarm(&mut self, timer: mcast::Timer, ctx: &mut Ctx<'_>) -> Vec<(NodeId, Message)> {
        self.react(ctx, |node, ctx| node.alarm(timer, ctx))
    }

    fn react(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut mcast::Node, &mut mcast::node::Ctx<'_>),
    ) -> Vec<(NodeId, Message)> {
        let effects = ctx.host(&mut Contents::default(), |ctx| react(&mut self.0, ctx));
        let mut delivered = Vec::new();
        for effect in effects {
            if let Some(delivery) = apply_effect(effect, ctx) {
                delivered.push(delivery);
            }
        }
        delivered
    }
}

/// Applies an effect of lab 08's protocol, and returns the message that it delivers, if any.
fn apply_effect(
    effect: Effect<Packet, mcast::Timer, Output>,
    ctx: &mut Ctx<'_>,
) -> Option<(NodeId, Message)> {
    match effect {
        Effect::Output(Output::Delivered { tsi, message }) => {
            // `Multicast::source` uses the publisher's node ID as the port.
            let publisher = NodeId(tsi.port.into());
            let frame = message.first()?;
            let decoded = postcard::from_bytes(&frame.0).ok()?;
            return Some((publisher, decoded));
        }
        Effect::Send { to, message } => ctx.send(to, Message::Multicast(message)),
        Effect::SetTimer { timer, after_us } => {
            ctx.set_timer(Timer::Multicast(timer), Duration::from_micros(after_us).max(MIN_TIMER));
        }
        Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Multicast(timer)),
        Effect::Note(note) => ctx.note(note),
        // Lost packets need no report: the reader sees the gap in the samples' numbers.
        Effect::Output(_) | Effect::Write(_) | Effect::Sync => {}
    }
    None
}
