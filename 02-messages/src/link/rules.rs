//! The invariants of a reliable link. Provided code.
//!
//! The monitor identifies each segment by its index in the whole stream. Unlike a sequence number, this index
//! never wraps around.

use super::message::{Message, Output, Settings};
use super::node::Node;
use simnet::{Coverage, Monitor, MonitorEvent, Nodes, Time, Violation};
use std::collections::BTreeSet;

/// The guarantee that the link gives to the application.
pub const EXACTLY_ONCE: &str =
    "(B1) every message is delivered exactly once, in the order in which it was sent";
/// The sender numbers its segments consecutively and stays within the window.
pub const WINDOW: &str = "(B2) at most one window of segments is in flight";
/// The sender discards acknowledged segments, so a false acknowledgment loses data.
pub const ACKNOWLEDGED: &str = "(B3) the receiver acknowledges only segments that have arrived";

/// Coverage goals that the monitor records. A test can require that its seeds reach them.
pub mod coverage_goal {
    /// Sequence number 0 follows the largest sequence number.
    pub const WRAPPED: &str = "the sequence numbers wrap around";
    /// The receiver has to buffer a segment.
    pub const EARLY: &str = "a segment arrives out of order";
    /// The receiver has to discard a segment.
    pub const AGAIN: &str = "a duplicate segment arrives";
    /// The retransmission timer fired.
    pub const RESENT: &str = "a segment is retransmitted";
    /// The sender has to wait for an acknowledgment before it can send a new segment.
    pub const FULL: &str = "the window is full";
    /// The receiver has to reassemble a message.
    pub const JOINED: &str = "a message of several fragments is delivered";
    /// The final cumulative acknowledgment reached the sender, which completes the run.
    pub const KNOWN: &str = "the sender knows that every message has arrived";
    /// The sender has to ignore a stale acknowledgment.
    pub const OLD_ACK: &str = "an acknowledgment arrives after a newer one";
}

/// A monitor that checks the link's invariants: exactly-once delivery in order (B1), at most one window in
/// flight (B2), and no acknowledgment of a segment that has not arrived (B3).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    settings: Settings,
    /// The messages that the receiver must deliver, in order.
    messages: Vec<Vec<u8>>,
    delivered: usize,
    /// The number of distinct segments sent, excluding retransmissions.
    sent: u64,
    /// The number of segments covered by the cumulative acknowledgments that have reached the sender.
    acknowledged: u64,
    /// The number of segments that have arrived without a gap.
    contiguous: u64,
    /// The indices of the segments that have arrived after the first gap.
    early: BTreeSet<u64>,
    /// The sequence number of the segment that arrived most recently.
    last: Option<u32>,
}

impl Invariants {
    /// Creates a monitor for a link that must deliver `messages`.
    pub fn new(settings: Settings, messages: Vec<Vec<u8>>) -> Self {
        Invariants {
            settings,
            messages,
            delivered: 0,
            sent: 0,
            acknowledged: 0,
            contiguous: 0,
            early: BTreeSet::new(),
            last: None,
        }
    }

    /// Returns the sequence number of the segment at stream index `index`.
    fn number(&self, index: u64) -> u32 {
        // This avoids the functions in `number.rs`, because they are the code under test.
        ((u64::from(self.settings.first) + index) % u64::from(self.settings.numbers)) as u32
    }

    /// Returns the first stream index at or after `first` that has the sequence number `number`.
    fn stream_index(&self, number: u32, first: u64) -> u64 {
        let numbers = u64::from(self.settings.numbers);
        first + (u64::from(number) + numbers - u64::from(self.number(first))) % numbers
    }

    /// Checks that a segment is within the sender's window and skips no sequence number (invariant B2), and
    /// counts it if it is new.
    fn segment_sent(&mut self, number: u32, name: &str, coverage: &mut Coverage) -> Result<(), Violation> {
        let window = u64::from(self.settings.window);
        let index = self.stream_index(number, self.acknowledged);
        let in_flight = index + 1 - self.acknowledged;
        if in_flight > window {
            let expected = format!(
                "{name} stays within its window of {window}, which starts at segment {}",
                self.number(self.acknowledged)
            );
            return Err(Violation::new(WINDOW, expected, format!("{name} sends segment {number}")));
        }

        if index < self.sent {
            coverage.reach(coverage_goal::RESENT);
        } else if index > self.sent {
            let expected = format!("{name} gives its next new segment the number {}", self.number(self.sent));
            return Err(Violation::new(WINDOW, expected, format!("{name} sends segment {number}")));
        } else {
            self.sent += 1;
            if self.sent > 1 && number == 0 {
                coverage.reach(coverage_goal::WRAPPED);
            }
        }
        if in_flight == window {
            coverage.reach(coverage_goal::FULL);
        }
        Ok(())
    }

    fn segment_arrived(&mut self, number: u32, coverage: &mut Coverage) {
        self.last = Some(number);
        let index = self.stream_index(number, self.contiguous);
        let is_in_window = index < self.contiguous + u64::from(self.settings.window);
        if !is_in_window || self.early.contains(&index) {
            coverage.reach(coverage_goal::AGAIN);
            return;
        }

        self.early.insert(index);
        if index > self.contiguous {
            coverage.reach(coverage_goal::EARLY);
        }
        while self.early.remove(&self.contiguous) {
            self.contiguous += 1;
        }
    }

    /// Checks that an acknowledgment from the receiver covers only segments that have arrived (invariant B3).
    fn ack_sent(&self, of: u32, next: u32, name: &str) -> Result<(), Violation> {
        let got = format!("Ack of={of} next={next}");
        if next != self.number(self.contiguous) {
            let expected = format!(
                "{name} sends next={}, the first segment that has not arrived",
                self.number(self.contiguous)
            );
            return Err(Violation::new(ACKNOWLEDGED, expected, got));
        }
        if !self.has_arrived(of) {
            let expected = format!("{name} does not acknowledge segment {of}, which has not arrived");
            return Err(Violation::new(ACKNOWLEDGED, expected, got));
        }
        Ok(())
    }

    /// Returns whether the segment with this sequence number has arrived, either within the receiver's
    /// current window or before it. Acknowledging the most recent arrival is always valid, even if too few
    /// sequence numbers make it ambiguous.
    fn has_arrived(&self, number: u32) -> bool {
        let index = self.stream_index(number, self.contiguous);
        let is_in_window = index < self.contiguous + u64::from(self.settings.window);
        // Outside the window, the number refers to the segment one wraparound earlier, if there is one.
        let is_before_window = !is_in_window && index >= u64::from(self.settings.numbers);
        self.last == Some(number) || self.early.contains(&index) || is_before_window
    }

    fn ack_arrived(&mut self, next: u32, coverage: &mut Coverage) {
        let index = self.stream_index(next, self.acknowledged);
        if index <= self.sent {
            self.acknowledged = index;
            if self.acknowledged == self.sent && self.delivered == self.messages.len() {
                coverage.reach(coverage_goal::KNOWN);
            }
        } else {
            // Sequence numbers wrap around, so a stale `next` appears to be beyond everything sent.
            coverage.reach(coverage_goal::OLD_ACK);
        }
    }

    /// Checks that the message that the receiver delivers is the next one in send order (invariant B1).
    fn message_delivered(
        &mut self,
        message: &[u8],
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Some(expected) = self.messages.get(self.delivered) else {
            let expected =
                format!("{name} delivers only the messages that were sent (count: {})", self.messages.len());
            let got = format!("an extra message: {}", show(message));
            return Err(Violation::new(EXACTLY_ONCE, expected, got));
        };
        if expected != message {
            let expected = format!("message {}, {}", self.delivered, show(expected));
            let sent_as = self.messages.iter().position(|other| other == message);
            let got = match sent_as {
                Some(other) => format!("{name} delivers message {other}, {}", show(message)),
                None => format!("{name} delivers {}, which was never sent", show(message)),
            };
            return Err(Violation::new(EXACTLY_ONCE, expected, got));
        }
        self.delivered += 1;
        if message.len() > self.settings.fragment {
            coverage.reach(coverage_goal::JOINED);
        }
        Ok(())
    }
}

/// Formats the first 24 bytes of a message as text, followed by its length.
fn show(bytes: &[u8]) -> String {
    let shown = String::from_utf8_lossy(&bytes[..bytes.len().min(24)]);
    let ellipsis = if bytes.len() > 24 { "…" } else { "" };
    format!("{shown:?}{ellipsis} ({} bytes)", bytes.len())
}

impl Monitor<Node> for Invariants {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Sent { from, message: Message::Segment { number, .. }, .. } => {
                self.segment_sent(*number, nodes.name(from), coverage)
            }
            MonitorEvent::Sent { from, message: Message::Ack { of, next }, .. } => {
                self.ack_sent(*of, *next, nodes.name(from))
            }
            MonitorEvent::Delivered { message: Message::Segment { number, .. }, .. } => {
                self.segment_arrived(*number, coverage);
                Ok(())
            }
            MonitorEvent::Delivered { message: Message::Ack { next, .. }, .. } => {
                self.ack_arrived(*next, coverage);
                Ok(())
            }
            MonitorEvent::Output { node, output: Output(message) } => {
                self.message_delivered(message, nodes.name(node), coverage)
            }
            _ => Ok(()),
        }
    }
}
