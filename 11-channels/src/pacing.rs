//! How a node sends large messages over a slow link. Provided code.
//!
//! The timeouts in [`Pace`] assume that a message arrives within milliseconds, but a large one may take seconds.
//! While a link has many unanswered bytes, this module therefore adjusts the times on which
//! [`Peer::watch_flights`] bases its decisions:
//!
//! 1. **An attempt is not retransmitted while it is in transit.** A small **probe** follows it. Nodes are connected
//!    by TCP, which delivers in order, so an attempt is lost if the probe is answered first.
//! 2. **A node is not suspected while it may be receiving a message**, because it answers only whole messages.
//!    That time doubles with each suspicion, because other senders may leave this one only a small share of the link.
//!
//! A probe is a [`Message::Reminder`] for an incarnation that does not exist. The receiver answers it with a
//! receipt that echoes its number.

use crate::link::Outgoing;
use crate::message::{End, Message};
use crate::peer::{Ctx, Pace, Peer};
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The size in bytes of a link's unanswered messages from which the link is paced.
pub(crate) const BUSY_BYTES: usize = 8 << 10;
/// How many bytes a link is assumed to carry in each `Pace::resend`. By default, that is 1 Mbit/s.
const BYTES_PER_RESEND: usize = 25_000;
/// How often the time that a node gets to answer can double.
const MAX_DOUBLINGS: u32 = 4;
/// The incarnation number that a probe is addressed to.
const NO_INCARNATION: u64 = u64::MAX;

/// A probe, which is repeated under the same number until it is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Probe {
    /// The number that the answer echoes. It is far below the number of any attempt.
    number: u64,
    /// The latest attempt that was sent before the probe.
    last_attempt: u64,
    is_answered: bool,
}

/// The state of a link that is being paced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct BusyLink {
    /// When the latest message from the other node arrived, or else when the pacing began.
    last_received: Time,
    probe: Option<Probe>,
}

/// The links of a node that are being paced. A link stays here until all its attempts are answered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Pacing {
    last_probe: u64,
    links: BTreeMap<NodeId, BusyLink>,
    /// How often each node has been suspected since its busy link last had all attempts answered.
    suspicions: BTreeMap<NodeId, u32>,
}

/// Returns the sizes of the messages on `link` that are not known to have arrived.
fn sizes_in_transit(link: &Outgoing) -> impl Iterator<Item = usize> {
    link.flights.values().map(|flight| flight.parcel.body.bytes().len())
}

/// Returns how long a slow link is assumed to need for `bytes` bytes.
pub(crate) fn transmission_time(bytes: usize, pace: &Pace) -> Duration {
    pace.resend.saturating_mul(u32::try_from(bytes / BYTES_PER_RESEND).unwrap_or(u32::MAX))
}

/// Returns how long a node may take to answer a message of `bytes` bytes, after this many `suspicions`.
fn answer_time(bytes: usize, suspicions: u32, pace: &Pace) -> Duration {
    (pace.silence + transmission_time(bytes, pace)) * (1 << suspicions.min(MAX_DOUBLINGS))
}

impl Pacing {
    /// Records that `message` has arrived from the node `from`. The caller must still handle it.
    pub(crate) fn observe(&mut self, from: NodeId, message: &Message, peer: &Peer, ctx: &Ctx<'_>) {
        let Some(link) = self.links.get_mut(&from) else { return };
        link.last_received = ctx.steady();
        if let Message::Receipt { life, attempt, .. } = message
            && Some(*life) == peer.life
            && let Some(probe) = &mut link.probe
            && probe.number == *attempt
        {
            probe.is_answered = true;
        }
    }

    /// Prepares `peer` for its periodic check of the links, so that on a busy link it retransmits only lost
    /// attempts, and does not suspect a node that is still receiving.
    pub(crate) fn prepare_check(&mut self, peer: &mut Peer, ctx: &Ctx<'_>) {
        let now = ctx.steady();
        for (node, outgoing) in &mut peer.outgoing {
            let Some(largest) = sizes_in_transit(outgoing).max() else {
                if self.links.remove(node).is_some() {
                    self.suspicions.remove(node);
                }
                continue;
            };
            if !self.links.contains_key(node) && sizes_in_transit(outgoing).sum::<usize>() < BUSY_BYTES {
                continue;
            }
            let link = self.links.entry(*node).or_insert(BusyLink { last_received: now, probe: None });

            // The node cannot answer while a message is still arriving, so that time does not count as silence.
            let suspicions = self.suspicions.get(node).copied().unwrap_or(0);
            if now + peer.pace.silence < link.last_received + answer_time(largest, suspicions, &peer.pace) {
                peer.heard.insert(*node, ctx.now());
            }

            // Once the probe is answered, the unanswered attempts that preceded it count as lost.
            let mut last_lost = 0;
            if let Some(probe) = &link.probe
                && probe.is_answered
            {
                last_lost = probe.last_attempt;
                link.probe = None;
            }
            for (attempt, flight) in &mut outgoing.flights {
                if *attempt <= last_lost {
                    // The retransmission is due, as if there had been none so far.
                    flight.sent = flight.since;
                } else {
                    // The retransmission is postponed, as if it had just happened.
                    flight.sent = ctx.now();
                }
            }
        }
    }

    /// Ends the pacing of the links whose nodes the check has suspected, and gives those nodes more time from now on.
    pub(crate) fn count_suspicions(&mut self, peer: &Peer) {
        for node in &peer.silent {
            if self.links.remove(node).is_some() {
                *self.suspicions.entry(*node).or_default() += 1;
            }
        }
    }

    /// Sends a probe on each busy link. This must follow the check, so that the probe follows its retransmissions.
    pub(crate) fn send_probes(&mut self, peer: &Peer, ctx: &mut Ctx<'_>) {
        let Some(life) = peer.life else { return };
        for (node, link) in &mut self.links {
            let Some(outgoing) = peer.outgoing.get(node) else { continue };
            let Some((&last_attempt, _)) = outgoing.flights.last_key_value() else {
                link.probe = None;
                continue;
            };
            let probe = match link.probe {
                Some(probe) => probe,
                None => {
                    self.last_probe += 1;
                    Probe { number: self.last_probe, last_attempt, is_answered: false }
                }
            };
            link.probe = Some(probe);

            let to = End { node: *node, life: NO_INCARNATION, number: 0 };
            ctx.send(*node, Message::Reminder { to, life, attempts: vec![(probe.number, false)] });
        }
    }
}
