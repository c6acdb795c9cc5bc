//! Network models. A **hub** decides how each message is delayed, dropped or duplicated.
//!
//! The simulator calls the hub once for each message that enters the network, and the hub decides how many
//! copies arrive and when. The hubs in this module can be nested, as in `Lossy::new(Chance::percent(5),
//! Reorder::new(Delay::uniform(…)))`.
//!
//! # Writing a hub
//!
//! This hub delays every tenth message by 100 ms, and the others by 1 ms:
//!
//! ```
//! use simnet::hub::{Copies, Hub, Envelope};
//! use simnet::Random;
//! use std::time::Duration;
//!
//! struct EveryTenthIsSlow { seen: u64 }
//!
//! impl<M> Hub<M> for EveryTenthIsSlow {
//!     fn route(&mut self, _envelope: &Envelope<'_, M>, _random: &mut Random, copies: &mut Copies) {
//!         self.seen += 1;
//!         let slow = self.seen % 10 == 0;
//!         copies.deliver_after(Duration::from_millis(if slow { 100 } else { 1 }));
//!     }
//! }
//! ```

use crate::network::delay::Delay;
use crate::node::NodeId;
use crate::node::pairs::Pairs;
use crate::node::random::{Chance, Random};
use crate::node::time::{Time, micros};
use std::time::Duration;

/// A message that is entering the network, with its addressing information.
#[derive(Debug)]
pub struct Envelope<'a, M> {
    /// The node that sent the message.
    pub from: NodeId,
    /// The node that the message is addressed to.
    pub to: NodeId,
    /// The time at which the message enters the network: its send time, plus any delay from `slow` and
    /// `bandwidth` faults.
    pub at: Time,
    /// The sequence number of the message. Messages are numbered from 0 in send order.
    pub id: u64,
    /// The payload, which a hub can inspect but not change.
    pub message: &'a M,
}

/// The copies of one message that a hub has decided to deliver. With no copies the message is lost, and with
/// 2 it is duplicated.
#[derive(Debug, Default)]
pub struct Copies {
    delays_us: Vec<u64>,
    held: bool,
    lost: Option<&'static str>,
    /// Rare side effects of routing, boxed so that the common case stays small.
    side_effects: Option<Box<SideEffects>>,
}

/// What the built-in hubs report besides the copies of a message.
#[derive(Debug, Default)]
pub(crate) struct SideEffects {
    /// The counter of a fault that delayed or diverted the message.
    pub fault: Option<&'static str>,
    /// The IDs of messages in flight, each with its new and earlier delivery time, in the order of delivery.
    pub expedited: Vec<(u64, u64)>,
}

impl Copies {
    /// Delivers one copy after `delay`.
    pub fn deliver_after(&mut self, delay: Duration) {
        self.delays_us.push(micros(delay));
    }

    /// Holds one copy in the network until the test calls [`Sim::release`](crate::Sim::release).
    pub fn hold(&mut self) {
        self.held = true;
    }

    /// Records why no copy is delivered. The reason is optional, and labels the loss in counters and
    /// diagrams.
    pub fn lose(&mut self, why: &'static str) {
        self.lost = Some(why);
    }

    /// Returns the delays of the copies, in microseconds. A hub that wraps another hub may modify them.
    pub fn delays_us(&mut self) -> &mut Vec<u64> {
        &mut self.delays_us
    }

    /// Returns whether a copy of this message is held back until the test releases it, that is, whether
    /// [`hold`](Copies::hold) was called.
    pub fn is_held(&self) -> bool {
        self.held
    }

    /// Returns the delay in the common case that exactly one copy is delivered and none is held.
    #[inline]
    pub(crate) fn single_delay_us(&self) -> Option<u64> {
        match self.delays_us[..] {
            [delay_us] if !self.held && self.side_effects.is_none() => Some(delay_us),
            _ => None,
        }
    }

    /// Returns the reason that was passed to [`lose`](Copies::lose), if any.
    pub(crate) fn loss_reason(&self) -> Option<&'static str> {
        self.lost
    }

    /// Counts a fault that affected the message without dropping it.
    pub(crate) fn count_fault(&mut self, counter: &'static str) {
        self.side_effects.get_or_insert_default().fault = Some(counter);
    }

    /// Moves the delivery of an earlier message forward to `at_us`.
    pub(crate) fn expedite(&mut self, id: u64, at_us: u64) {
        self.side_effects.get_or_insert_default().expedited.push((id, at_us));
    }

    /// Removes and returns the side effects. They are not cleared otherwise.
    pub(crate) fn take_side_effects(&mut self) -> Option<Box<SideEffects>> {
        self.side_effects.take()
    }

    pub(crate) fn clear(&mut self) {
        self.delays_us.clear();
        self.held = false;
        self.lost = None;
    }
}

/// A network model, which decides when and how often each message is delivered.
pub trait Hub<M> {
    /// Decides what happens to one message, by adding to `copies`. If no copy is added, the message is lost.
    ///
    /// Use `random` for every random choice, so that the run is reproducible.
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies);
}

impl<M> Hub<M> for Box<dyn Hub<M>> {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        (**self).route(envelope, random, copies);
    }
}

/// Delivers each message exactly once, after an independently sampled delay.
///
/// Messages can therefore overtake each other, even on the same link.
#[derive(Clone, Copy, Debug)]
pub struct Reorder {
    delay: Delay,
}

impl Reorder {
    /// Creates a hub that samples each message's delay from `delay`.
    pub fn new(delay: Delay) -> Self {
        Reorder { delay }
    }
}

impl<M> Hub<M> for Reorder {
    #[inline]
    fn route(&mut self, _envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        copies.delays_us.push(self.delay.sample_us(random));
    }
}

/// The cluster size that [`Fifo`] preallocates for. A hub does not know the real size, but most clusters are
/// this small.
const TYPICAL_CLUSTER_SIZE: usize = 8;

/// Wraps another hub so that each link delivers its messages in send order.
///
/// On a link from one node to another, no message that `inner` delivers is overtaken, not even by a duplicate
/// or when a `slow` or `bandwidth` fault ends. There is no ordering between different links. Messages that a
/// fault delivers [late](crate::fault::Late) or [replays](crate::Fault::Replay), and those that a test
/// [releases](crate::Sim::release), bypass the hub and are not ordered.
#[derive(Clone, Debug)]
pub struct Fifo<H> {
    inner: H,
    /// The arrival time of the latest copy on each link.
    last: Pairs<Time>,
}

impl Fifo<Reorder> {
    /// Creates a hub that samples delays from `delay`, and extends them where needed to preserve order.
    pub fn new(delay: Delay) -> Self {
        Fifo::over(Reorder::new(delay))
    }
}

impl<H> Fifo<H> {
    /// Wraps `inner`, extending its delays where needed to preserve order.
    pub fn over(inner: H) -> Self {
        Fifo { inner, last: Pairs::new(TYPICAL_CLUSTER_SIZE) }
    }
}

impl<M, H: Hub<M>> Hub<M> for Fifo<H> {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        self.inner.route(envelope, random, copies);
        let last = self.last.at(envelope.from, envelope.to);
        for delay_us in &mut copies.delays_us {
            // A message may arrive at the same time as its predecessor on the link, because the simulator
            // delivers messages with equal arrival times in send order.
            let arrival = Time(envelope.at.0.saturating_add(*delay_us));
            *last = arrival.max(*last);
            *delay_us = last.0 - envelope.at.0;
        }
    }
}

/// Drops each message independently with a fixed probability, so bursts of losses occur only by chance.
///
/// The remaining messages have the guarantees of `inner`.
#[derive(Clone, Copy, Debug)]
pub struct Lossy<H> {
    loss: Chance,
    inner: H,
}

impl<H> Lossy<H> {
    /// Creates a hub that drops messages with probability `loss`, and passes the rest to `inner`.
    pub fn new(loss: Chance, inner: H) -> Self {
        Lossy { loss, inner }
    }
}

impl<M, H: Hub<M>> Hub<M> for Lossy<H> {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        if !random.happens(self.loss) {
            self.inner.route(envelope, random, copies);
        }
    }
}

/// Duplicates each message with a fixed probability.
///
/// `inner` routes the two copies independently, so either one may arrive first.
#[derive(Clone, Copy, Debug)]
pub struct Duplicate<H> {
    chance: Chance,
    inner: H,
}

impl<H> Duplicate<H> {
    /// Creates a hub that passes each message to `inner` once, and a second time with probability `chance`.
    pub fn new(chance: Chance, inner: H) -> Self {
        Duplicate { chance, inner }
    }
}

impl<M, H: Hub<M>> Hub<M> for Duplicate<H> {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        self.inner.route(envelope, random, copies);
        if random.happens(self.chance) {
            self.inner.route(envelope, random, copies);
        }
    }
}

/// Turns some messages into **stragglers**, which arrive long after the protocol has moved on.
///
/// It delivers the same copies as `inner`, and none of them earlier. If it is wrapped in [`Fifo`], a
/// straggler also delays the later messages on its link (head-of-line blocking).
#[derive(Clone, Copy, Debug)]
pub struct Straggle<H> {
    chance: Chance,
    extra: Delay,
    inner: H,
}

impl<H> Straggle<H> {
    /// Creates a hub that adds `extra` to the delay of each copy with probability `chance`.
    pub fn new(chance: Chance, extra: Delay, inner: H) -> Self {
        Straggle { chance, extra, inner }
    }
}

impl<M, H: Hub<M>> Hub<M> for Straggle<H> {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        self.inner.route(envelope, random, copies);
        for delay_us in &mut copies.delays_us {
            if random.happens(self.chance) {
                *delay_us = delay_us.saturating_add(self.extra.sample_us(random));
            }
        }
    }
}

/// A wide-area network, in which nodes are grouped into sites and each pair of sites has its own delay
/// distribution.
///
/// Each message is delivered exactly once. A node that `site_of` does not list is at site 0.
#[derive(Clone, Debug)]
pub struct Wan {
    site_of: Vec<usize>,
    delays: Vec<Vec<Delay>>,
}

impl Wan {
    /// Creates a network in which `site_of[node]` is a node's site, and `delays[a][b]` is the delay from site
    /// `a` to site `b`. The delay within a site is `delays[a][a]`.
    ///
    /// # Panics
    /// Panics if `delays` is not a square matrix that covers every site.
    pub fn new(site_of: Vec<usize>, delays: Vec<Vec<Delay>>) -> Self {
        for &site in &site_of {
            assert!(
                site < delays.len(),
                "a node is at site {site}, but the number of rows in `delays` is {}",
                delays.len()
            );
        }
        for (site, row) in delays.iter().enumerate() {
            let actual = row.len();
            let expected = delays.len();
            assert!(actual == expected, "row {site} of `delays` has length {actual}, expected {expected}");
        }
        Wan { site_of, delays }
    }
}

impl<M> Hub<M> for Wan {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        let from = self.site_of.get(envelope.from.index()).unwrap_or(&0);
        let to = self.site_of.get(envelope.to.index()).unwrap_or(&0);
        copies.delays_us.push(self.delays[*from][*to].sample_us(random));
    }
}

/// Holds every message until the test releases it.
///
/// The messages that [`Sim::release`](crate::Sim::release) selects are delivered once, in send order.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hold;

impl<M> Hub<M> for Hold {
    fn route(&mut self, _envelope: &Envelope<'_, M>, _random: &mut Random, copies: &mut Copies) {
        copies.hold();
    }
}
