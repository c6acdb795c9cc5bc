//! The invariants of reliable multicast, and the monitor that checks them. Provided code.
//!
//! The invariants are numbered as in the handout. Invariants 1 to 3 (FIFO order, no silent loss and
//! integrity) are checked only for the numbered messages of a [`Work`].

use crate::node::{Node, Output, Work};
use crate::packet::{Data, Packet, Tsi};
use crate::receive_window::Patience;
use crate::serial::Sqn;
use crate::source::{HEADS, Pace, REPAIRED};
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// Per-source FIFO order, without duplicates.
pub const ORDER: &str = "(1) FIFO order: a receiver delivers a source's messages in order, each at most once";
/// A receiver may skip messages, but only after it has reported the loss with `Output::Lost`.
pub const TOLD: &str = "(2) no silent loss: a receiver reports a loss before it skips a message";
/// Framing never corrupts or merges messages.
pub const WHOLE: &str = "(3) integrity: a delivered message equals the one that was published";
/// A receiver does not request a packet (NAK) while it is still waiting for the source's confirmation (NCF)
/// or retransmission, even if another receiver made the request.
pub const PATIENT: &str =
    "(4) NAK suppression: a receiver sends no NAK for a packet while it waits for its NCF or its repair";
/// A source retransmits only packets that a receiver has requested, and requests that arrive close together
/// share one retransmission.
pub const REPAIRS: &str = "(5) a source retransmits a packet only on request, and at most once per 100 ms";
/// First transmissions stay within the source's token bucket rate limit. Retransmissions are not limited.
pub const RATE: &str = "(6) a source sends new data no faster than its rate limit";

/// Recovery is bounded, so a packet that never arrives cannot block delivery forever.
pub const GIVES_UP: &str = "(8) a receiver sends at most 50 NAKs for a packet, and then reports it as lost";

/// Coverage goals: rare states that at least one seed of a randomized test must reach, to show that the test
/// exercises them.
pub mod coverage_goal {
    /// A retransmitted packet (RDATA) arrives at a receiver that is missing it.
    pub const REPAIRED: &str = "a repair closes a gap";
    /// The source confirms another receiver's retransmission request (NCF) while this receiver is still
    /// delaying its own request (NAK).
    pub const SUPPRESSED: &str = "an NCF suppresses a receiver's NAK";
    /// A source path message (SPM) announces a packet that is newer than every packet that the receiver knows
    /// of.
    pub const LAST: &str = "an SPM reveals that the last packet is missing";
    /// A receiver reports with `Output::Lost` that packets can no longer be recovered.
    pub const LOSS: &str = "an unrecoverable loss is reported";
    /// A receiver starts following a source after that source has sent its first packet.
    pub const LATE: &str = "a receiver joins late";
    /// A receiver requests a packet a second time, because its first request (NAK), the confirmation (NCF) or
    /// the retransmission was lost.
    pub const AGAIN: &str = "a receiver repeats a NAK";
    /// A receiver reaches its limit of NAKs for a packet.
    pub const LAST_TRY: &str = "a receiver sends its last NAK for a packet";
    /// A receiver reports with `Output::Ended` that a source has finished or expired.
    pub const END: &str = "the end of a session is reported";
}

/// The monitor counts millionths of a token, so that the refill for each microsecond is a whole number.
const MILLION: i128 = 1_000_000;

/// What a receiver has delivered of one session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Deliveries {
    /// The number of the next expected message, if known.
    next: Option<u32>,
    /// Whether a loss has been reported since the previous message.
    has_reported_loss: bool,
}

/// The NAKs of a receiver for one packet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Naks {
    /// The earliest time for the next NAK.
    earliest: Time,
    count: u32,
}

/// A source's newest original data packet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Transmission {
    sqn: Sqn,
    at: Time,
    /// The tokens that the source's bucket had left afterwards, in millionths of a token.
    level: i128,
}

/// The monitor that checks the invariants.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rules {
    patience: Patience,
    pace: Pace,
    /// The workload of each source, from which the expected messages are computed.
    works: Vec<Work>,
    /// The deliveries per receiver and session.
    deliveries: BTreeMap<(NodeId, Tsi), Deliveries>,
    /// The NAKs per receiver, session and packet.
    naks: BTreeMap<(NodeId, Tsi, u32), Naks>,
    /// The packets for which a source has received a NAK.
    asked: BTreeSet<(Tsi, u32)>,
    /// When each packet was last retransmitted to each node.
    repaired: BTreeMap<(Tsi, u32, NodeId), Time>,
    /// The newest packet of each session, for the check of the rate limit.
    newest: BTreeMap<Tsi, Transmission>,
}

impl Rules {
    /// Creates a monitor for sources and receivers with these workloads and settings.
    pub fn new(works: Vec<Work>, pace: Pace, patience: Patience) -> Self {
        Rules {
            patience,
            pace,
            works,
            deliveries: BTreeMap::new(),
            naks: BTreeMap::new(),
            asked: BTreeSet::new(),
            repaired: BTreeMap::new(),
            newest: BTreeMap::new(),
        }
    }

    fn check_output(
        &mut self,
        node: NodeId,
        name: &str,
        output: &Output,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match output {
            Output::Joined { tsi, next } => {
                let mut deliveries = Deliveries::default();
                if *next == Sqn(0) {
                    deliveries.next = Some(0);
                } else {
                    coverage.reach(coverage_goal::LATE);
                }
                self.deliveries.insert((node, *tsi), deliveries);
            }
            Output::Lost { tsi, .. } => {
                coverage.reach(coverage_goal::LOSS);
                self.deliveries.entry((node, *tsi)).or_default().has_reported_loss = true;
            }
            Output::Delivered { tsi, message } => self.check_message(node, name, *tsi, message)?,
            Output::Ended { .. } => coverage.reach(coverage_goal::END),
            Output::Published { .. } => {}
        }
        Ok(())
    }

    /// Checks invariants 1 to 3 when the receiver `node` delivers `message`.
    fn check_message(
        &mut self,
        node: NodeId,
        name: &str,
        tsi: Tsi,
        message: &[Data],
    ) -> Result<(), Violation> {
        let Some(number) = Work::number(message) else { return Ok(()) };
        let topic = &message[0];
        let work = self.works.iter().find(|work| work.topic.as_bytes() == &*topic.0);
        let sent = work.map(|work| work.message(number));
        if sent.as_deref() != Some(message) {
            let expected = format!("{name} delivers the published message {sent:?}");
            return Err(Violation::new(WHOLE, expected, format!("{message:?}")));
        }

        let after = Deliveries { next: Some(number + 1), has_reported_loss: false };
        let before = self.deliveries.insert((node, tsi), after).unwrap_or_default();
        let Some(next) = before.next else { return Ok(()) };
        if number < next {
            let expected = format!("{name} delivers message {next} or a later one");
            return Err(Violation::new(ORDER, expected, format!("message {number}")));
        }
        if number > next && !before.has_reported_loss {
            let expected = format!("{name} delivers message {next}, or reports a loss first");
            return Err(Violation::new(TOLD, expected, format!("message {number}")));
        }
        Ok(())
    }

    /// Checks invariants 4 and 8 when the receiver `from` requests packet `sqn`.
    fn check_nak(
        &mut self,
        at: Time,
        from: NodeId,
        name: &str,
        tsi: Tsi,
        sqn: Sqn,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let naks = self.naks.entry((from, tsi, sqn.0)).or_default();
        if at < naks.earliest {
            let expected = format!("{name} sends no NAK for packet {sqn} before {}", naks.earliest);
            return Err(Violation::new(PATIENT, expected, format!("a NAK at {at}")));
        }

        naks.earliest = at + self.patience.confirmation;
        naks.count += 1;
        if naks.count > self.patience.tries {
            let expected = format!("{name} reports packet {sqn} as lost");
            let got = format!("NAK number {} for that packet", naks.count);
            return Err(Violation::new(GIVES_UP, expected, got));
        }

        if naks.count == 2 {
            coverage.reach(coverage_goal::AGAIN);
        }
        if naks.count == self.patience.tries {
            coverage.reach(coverage_goal::LAST_TRY);
        }
        Ok(())
    }

    /// Checks invariant 5 when a source retransmits packet `sqn` to the node `to`.
    fn check_repair(
        &mut self,
        at: Time,
        to: NodeId,
        name: &str,
        tsi: Tsi,
        sqn: Sqn,
    ) -> Result<(), Violation> {
        if !self.asked.contains(&(tsi, sqn.0)) {
            let expected = format!("{name} retransmits only packets that a NAK has requested");
            let got = format!("RDATA for packet {sqn}, which no NAK has requested");
            return Err(Violation::new(REPAIRS, expected, got));
        }

        // The simulation sends a multicast as one copy per node. Record the time of each retransmission per
        // destination, so that these copies do not count as repeats.
        let previous = self.repaired.insert((tsi, sqn.0, to), at);
        if let Some(last) = previous
            && at < last + REPAIRED
        {
            let expected = format!("{name} repairs packet {sqn} once within {REPAIRED:?}");
            return Err(Violation::new(REPAIRS, expected, format!("repairs at {last} and at {at}")));
        }
        Ok(())
    }

    /// Checks invariant 6 when a source sends the new packet `sqn`, by simulating its token bucket.
    fn check_rate(
        &mut self,
        at: Time,
        name: &str,
        tsi: Tsi,
        sqn: Sqn,
        payload: &Data,
    ) -> Result<(), Violation> {
        let full = i128::from(self.pace.burst) * MILLION;
        let level = match self.newest.get(&tsi) {
            None => full,
            // This is another copy of the same multicast.
            Some(newest) if newest.sqn == sqn => return Ok(()),
            Some(newest) => {
                let passed = i128::from(at.as_micros()) - i128::from(newest.at.as_micros());
                (newest.level + passed * i128::from(self.pace.rate)).min(full)
            }
        };

        let cost = (i128::from(payload.0.len() as u64 + HEADS) * MILLION).min(full);
        // The comparison needs no tolerance, because the source's token bucket rounds its waiting times up, so
        // a correct source never sends early.
        if level < cost {
            let expected = format!("{name} waits until the bucket has {} tokens", cost / MILLION);
            let got = format!("packet {sqn} sent at {at}, with only {} tokens", level / MILLION);
            return Err(Violation::new(RATE, expected, got));
        }
        self.newest.insert(tsi, Transmission { sqn, at, level: level - cost });
        Ok(())
    }

    /// Records a packet that is about to be handled by `node`, whose ID is `to`.
    fn record_arrival(
        &mut self,
        at: Time,
        to: NodeId,
        node: Option<&Node>,
        packet: &Packet,
        coverage: &mut Coverage,
    ) {
        let Some(tsi) = packet.tsi() else { return };
        if let (Some(Node::Source { .. }), Packet::Nak { sqns, .. }) = (node, packet) {
            self.asked.extend(sqns.iter().map(|sqn| (tsi, sqn.0)));
        }

        let Some(Node::Receiver(receiver)) = node else { return };
        let Some(session) = receiver.sessions().get(&tsi) else { return };
        match packet {
            Packet::Ncf { sqns, .. } => {
                for sqn in sqns {
                    if session.window.backs_off(*sqn) {
                        coverage.reach(coverage_goal::SUPPRESSED);
                    }
                    if session.window.lacks(*sqn) {
                        let naks = self.naks.entry((to, tsi, sqn.0)).or_default();
                        naks.earliest = at + self.patience.repair;
                    }
                }
            }
            Packet::Rdata { sqn, .. } if session.window.lacks(*sqn) => {
                coverage.reach(coverage_goal::REPAIRED)
            }
            Packet::Spm { lead, .. } if session.window.is_behind(*lead) => {
                coverage.reach(coverage_goal::LAST)
            }
            _ => {}
        }
    }
}

impl Monitor<Node> for Rules {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Output { node, output } => {
                self.check_output(*node, nodes.name(*node), output, coverage)
            }
            MonitorEvent::Sent { from, to, message } => {
                let name = nodes.name(*from);
                match message {
                    Packet::Nak { tsi, sqns, .. } => {
                        for sqn in sqns {
                            self.check_nak(at, *from, name, *tsi, *sqn, coverage)?;
                        }
                        Ok(())
                    }
                    Packet::Rdata { tsi, sqn, .. } => self.check_repair(at, *to, name, *tsi, *sqn),
                    Packet::Odata { tsi, sqn, tsdu, .. } => self.check_rate(at, name, *tsi, *sqn, tsdu),
                    _ => Ok(()),
                }
            }
            MonitorEvent::Delivered { to, message, .. } => {
                self.record_arrival(at, *to, nodes.process(*to), message, coverage);
                Ok(())
            }
            // A restarted receiver has no memory of its NAKs or of the messages that it has delivered.
            MonitorEvent::Crashed { node } => {
                self.naks.retain(|(receiver, ..), _| receiver != node);
                self.deliveries.retain(|(receiver, _), _| receiver != node);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
