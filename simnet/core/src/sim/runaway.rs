//! Runs that would take all memory, or never end: they fail with a rule instead.

use super::{Event, Sim};
use crate::monitor::Violation;
use crate::process::{Message, Process, encoded_len};
use std::cell::Cell;

/// The rule of a campaign's runs that a protocol breaks when each message causes more than one.
const MULTIPLY: &str = "messages do not multiply";
/// So many messages may be under way, and [`MESSAGES_A_NODE`] more for each node.
const MESSAGES: usize = 50_000;
const MESSAGES_A_NODE: usize = 1_000;
/// So many bytes they may have, encoded.
const BYTES: u64 = 512 << 20;
/// The messages are counted after so many events; in a large cluster, whose queue is long, less often.
const BETWEEN: u64 = 1 << 12;
/// A test that asks a broken run to go on so often waits for something that cannot happen.
const CALLS_IN_VAIN: u32 = 100_000;

thread_local! {
    /// Whether this thread runs a seed of a campaign. An experiment may overload its network on purpose.
    pub(crate) static IN_CAMPAIGN: Cell<bool> = const { Cell::new(false) };
}

impl<P: Process> Sim<P> {
    /// Checks the limits of events and of messages, and plans the next check.
    #[cold]
    #[inline(never)]
    pub(super) fn check_limits(&mut self) {
        self.checks_at = self.event_limit.min((self.events + 1).next_multiple_of(BETWEEN));
        if self.events.is_multiple_of(BETWEEN) {
            self.count_under_way();
        }
        if self.events >= self.event_limit {
            self.violate(Violation::new(
                "a run ends",
                format!("at most {} events", self.event_limit),
                format!("{} events within {} of virtual time, and more to come", self.events, self.now),
            ));
        }
    }

    /// Breaks [`MULTIPLY`] when too many messages are under way.
    fn count_under_way(&mut self) {
        let nodes = self.nodes.0.len();
        if !IN_CAMPAIGN.get() || !(self.events / BETWEEN).is_multiple_of(1 + nodes as u64 / 16) {
            return;
        }
        let (mut count, mut bytes, mut last) = (0, 0, "");
        for event in self.queue.iter() {
            if let Event::Deliver { message, .. } = event {
                (count, bytes, last) = (count + 1, bytes + encoded_len(message), message.name());
            }
        }
        if let Some(violation) = too_many(count, bytes, nodes, last) {
            self.violate(violation);
        }
    }

    /// Notes that the test asks a broken run to go on.
    ///
    /// # Panics
    /// With the broken rule, when the test does so in a loop: time stands still after a violation, so that loop would never end.
    #[cold]
    pub(super) fn called_in_vain(&mut self) {
        self.calls_in_vain += 1;
        if let Some(violation) = self.violation.as_ref().filter(|_| self.calls_in_vain > CALLS_IN_VAIN) {
            panic!(
                "{violation}\n  a loop of the test still waits for this run; next: end it when `violation()` is some"
            );
        }
    }
}

fn too_many(count: usize, bytes: u64, nodes: usize, example: &str) -> Option<Violation> {
    let most = MESSAGES + MESSAGES_A_NODE * nodes;
    (count > most || bytes > BYTES).then(|| {
        Violation::new(
            MULTIPLY,
            format!("at most {most} messages and {} MiB under way", BYTES >> 20),
            format!("{count} messages of {bytes} bytes, such as {example}: does one message cause several, again and again?"),
        )
    })
}
