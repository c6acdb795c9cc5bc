//! The **narration** of a manually started node: the lines that show a person what it does. This module decides on
//! the lines, and performs no I/O.
//!
//! The lines are in the order of their events. A line that counts several messages has the time and the position of
//! the last one, and all pending counts are printed before any other line.

mod exchange;
#[cfg(test)]
mod tests;

pub(crate) use exchange::{Direction, Exchange};

use simnet_core::labels::checked_label;
use simnet_core::text::{plural, truncate};
use simnet_core::trace::Name;
use simnet_core::{Names, NodeId};
use std::collections::BTreeMap;

/// The interval between two ticks, in microseconds. Summaries and waits are printed at a tick.
const TICK_US: u64 = 1_000_000;
/// A type of message becomes a **flood** if it needs more lines than this between two ticks. It is then only counted.
const MAX_LINES_PER_TYPE: u64 = 20;
/// A flood ends if it would have needed at most this many lines between two ticks.
const CALM_LINES_PER_TYPE: u64 = 5;
/// A message is a repetition if an equal one occurred at most this many microseconds ago.
const REPETITION_US: u64 = 3_000_000;
/// While nothing new happens, the interval between two reports of repetitions doubles up to this many microseconds.
const MAX_REPORT_INTERVAL_US: u64 = 64_000_000;
/// The maximum number of different messages whose repetitions are recognized.
const MAX_RECENT: usize = 256;
/// The maximum length of the description of a wait, in characters.
const MAX_WAIT_CHARS: usize = 200;

/// Turns the messages of one node into lines. All times are in microseconds.
pub(crate) struct Narrator {
    me: NodeId,
    names: Vec<Name>,
    started_us: u64,
    now_us: u64,
    /// `None` while there is nothing left to report.
    tick_us: Option<u64>,
    recent: Vec<Recent>,
    /// When repetitions were last reported.
    reported_us: u64,
    report_interval_us: u64,
    traffic: BTreeMap<&'static str, Traffic>,
    /// The last message that a flood has omitted.
    last_omitted: Moment,
    /// What the node was waiting for at the last tick.
    wait: Option<String>,
    sent: u64,
    received: u64,
    lines: Vec<String>,
}

/// When a message occurred.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    /// The number of messages up to this one, which orders those of one event.
    position: u64,
    at_us: u64,
}

/// A message that has been shown.
struct Recent {
    exchange: Exchange,
    last: Moment,
    /// The number of repetitions that have not been reported yet.
    repetitions: u64,
}

/// The messages of one type since the last tick, without repetitions.
#[derive(Default)]
struct Traffic {
    lines: u64,
    is_flood: bool,
    omitted: u64,
}

impl Narrator {
    pub fn new(me: NodeId, names: Vec<Name>, now_us: u64) -> Self {
        Narrator {
            me,
            names,
            started_us: now_us,
            now_us,
            tick_us: Some(now_us + TICK_US),
            recent: Vec::new(),
            reported_us: now_us,
            report_interval_us: TICK_US,
            traffic: BTreeMap::new(),
            last_omitted: Moment::default(),
            wait: None,
            sent: 0,
            received: 0,
            lines: Vec::new(),
        }
    }

    /// Records an event of the node, with the messages that it has received and sent in it.
    pub fn record(&mut self, exchanges: Vec<Exchange>, now_us: u64) {
        self.now_us = now_us;
        self.tick_us.get_or_insert(now_us + TICK_US);
        let mut exchanges = exchanges.into_iter().peekable();
        while let Some(mut exchange) = exchanges.next() {
            while let Some(next) = exchanges.next_if(|next| exchange.is_continued_by(next)) {
                exchange.peers.extend(next.peers);
            }
            self.show_or_count(exchange);
        }
    }

    fn show_or_count(&mut self, exchange: Exchange) {
        let messages = exchange.peers.len() as u64;
        match exchange.direction {
            Direction::Sent => self.sent += messages,
            Direction::Received => self.received += messages,
        }

        let moment = Moment { position: self.sent + self.received, at_us: self.now_us };
        if let Some(recent) = self.recent.iter_mut().find(|recent| recent.exchange == exchange) {
            recent.repetitions += 1;
            recent.last = moment;
            return;
        }

        let traffic = self.traffic.entry(exchange.name).or_default();
        traffic.lines += 1;
        if traffic.is_flood || traffic.lines > MAX_LINES_PER_TYPE {
            traffic.is_flood = true;
            traffic.omitted += messages;
            self.last_omitted = moment;
            return;
        }

        self.report_counts();
        self.report_interval_us = TICK_US;
        self.add_line(self.now_us, &exchange.describe(self.me, &self.names));
        if self.recent.len() < MAX_RECENT {
            self.recent.push(Recent { exchange, last: moment, repetitions: 0 });
        }
    }

    /// Returns when to call [`tick`](Self::tick) next.
    pub fn next_tick_us(&self) -> Option<u64> {
        self.tick_us
    }

    /// Reports what has only been counted so far, and the node's `wait` if that has changed.
    pub fn tick(&mut self, wait: Option<String>, now_us: u64) {
        self.now_us = now_us;
        let is_over = |recent: &Recent| now_us > recent.last.at_us + REPETITION_US;
        let has_last_count = self.recent.iter().any(|recent| recent.repetitions > 0 && is_over(recent));
        let has_omissions = self.traffic.values().any(|traffic| traffic.omitted > 0);
        if has_last_count || has_omissions || now_us >= self.reported_us + self.report_interval_us {
            self.report_counts();
            self.report_interval_us = MAX_REPORT_INTERVAL_US.min(2 * self.report_interval_us);
        }
        self.recent.retain(|recent| !is_over(recent));
        self.end_calm_floods();

        if wait != self.wait
            && let Some(wait) = &wait
        {
            self.report_counts();
            self.add_line(now_us, &format!("{} waits for {}", self.name(), truncate(wait, MAX_WAIT_CHARS)));
        }
        self.wait = wait;

        let is_idle = self.recent.is_empty() && self.traffic.is_empty();
        self.tick_us = if is_idle { None } else { Some(now_us + TICK_US) };
    }

    /// Reports the remaining counts, and returns the last sentence. `reason` is a phrase such as "was stopped".
    pub fn conclude(&mut self, reason: &str, wait: Option<String>) -> String {
        self.report_counts();
        let sent = plural(self.sent, "message");
        let mut sentence =
            format!("{} {reason}, after sending {sent} and receiving {}.", self.name(), self.received);
        if let Some(wait) = wait {
            sentence += &format!(" It was waiting for {}.", truncate(&wait, MAX_WAIT_CHARS));
        }
        sentence
    }

    /// Takes the lines that are ready to be printed.
    pub fn take_lines(&mut self) -> Vec<String> {
        std::mem::take(&mut self.lines)
    }

    /// Reports the pending counts if a message has been repeated, so that they precede an output of the node.
    pub fn report_repetitions(&mut self) {
        if self.recent.iter().any(|recent| recent.repetitions > 0) {
            self.report_counts();
        }
    }

    /// Shows the label of an output, if it has one. A flood of outputs is not counted, because stdout has them all.
    pub fn show_output(&mut self, label: &dyn Fn(&Names) -> Option<String>) {
        let Some(label) = checked_label(&|| label(&Names::from_list(&self.names))) else { return };
        let traffic = self.traffic.entry("output").or_default();
        traffic.lines += 1;
        traffic.is_flood |= traffic.lines > MAX_LINES_PER_TYPE;
        if !traffic.is_flood {
            self.report_counts();
            self.add_line(self.now_us, &format!("{} ● output {label}", self.name()));
        }
    }

    /// Reports all messages that have only been counted so far.
    fn report_counts(&mut self) {
        self.reported_us = self.now_us;
        let mut reports = BTreeMap::new();
        for recent in &mut self.recent {
            if recent.repetitions > 0 {
                let times = plural(std::mem::take(&mut recent.repetitions), "more time");
                reports.insert(
                    recent.last,
                    format!("{} ({times})", recent.exchange.describe(self.me, &self.names)),
                );
            }
        }

        let mut omitted = Vec::new();
        for (name, traffic) in &mut self.traffic {
            if traffic.omitted > 0 {
                omitted.push(format!("{} {name}", std::mem::take(&mut traffic.omitted)));
            }
        }
        if !omitted.is_empty() {
            reports.insert(self.last_omitted, format!("… too many messages to show: {}", omitted.join(", ")));
        }

        for (moment, report) in reports {
            self.add_line(moment.at_us, &report);
        }
    }

    /// Begins a new interval, in which only the floods that have not slowed down continue.
    fn end_calm_floods(&mut self) {
        self.traffic.retain(|_, traffic| traffic.is_flood && traffic.lines > CALM_LINES_PER_TYPE);
        for traffic in self.traffic.values_mut() {
            traffic.lines = 0;
        }
    }

    fn add_line(&mut self, at_us: u64, text: &str) {
        let ms = at_us.saturating_sub(self.started_us) / 1_000;
        self.lines.push(format!("{:>3}.{:03} s  {text}", ms / 1_000, ms % 1_000));
    }

    fn name(&self) -> &str {
        &self.names[self.me.index()]
    }
}
