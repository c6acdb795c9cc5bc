//! The steps of a schedule, and their syntax.

use crate::node::Name;
use crate::node::storage::DiskOutcome;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What a step does to a message, or asserts about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Verb {
    /// Delivers an in-flight message.
    Deliver,
    /// Delivers a duplicate of a message that has already arrived.
    Repeat,
    /// Drops an in-flight message.
    Lose,
    /// Asserts that the message is in flight.
    Sent,
    /// Asserts that the message is not in flight.
    Absent,
    /// Puts a second copy of an in-flight message in flight.
    Duplicate,
}

impl Verb {
    pub const ALL: [(&'static str, Verb); 6] = [
        ("deliver", Verb::Deliver),
        ("repeat", Verb::Repeat),
        ("duplicate", Verb::Duplicate),
        ("lose", Verb::Lose),
        ("sent", Verb::Sent),
        ("absent", Verb::Absent),
    ];

    fn word(self) -> &'static str {
        let (word, _) = Verb::ALL.iter().find(|(_, verb)| *verb == self).expect("every verb is listed");
        word
    }
}

/// The action of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Action {
    /// Acts on a message, which is identified by its link and a pattern: its name and some of its fields.
    Message { verb: Verb, from: Name, to: Name, words: String },
    /// Sends a message, given as JSON, from an outsider (a node without a process, such as an external
    /// client).
    Send { from: Name, to: Name, json: String },
    /// Fires a pending timer.
    Alarm { node: Name, timer: String },
    /// Crashes a node, either immediately or after its handlers have applied `after` more effects.
    Crash { node: Name, after: Option<u32>, disk: DiskOutcome },
    /// Restarts a crashed node.
    Restart { node: Name },
    /// Completes the sync in progress.
    Sync { node: Name },
    /// Drops all messages between these sides, now and until the next `Partition` or `Heal`. The nodes that are
    /// not listed form one more side.
    Partition { sides: Vec<Vec<Name>> },
    /// Ends the partition.
    Heal,
    /// Gives the node's clock an offset and a drift. If both are 0, the clock is correct.
    Clock { node: Name, ahead_us: i64, drift_ppm: i32 },
    /// Fills the node's disk, or frees it again.
    Disk { node: Name, is_full: bool },
}

impl Action {
    /// Returns the nodes that the action involves. For a message, these are the sender and then the receiver.
    pub fn nodes(&self) -> Vec<&Name> {
        match self {
            Action::Message { from, to, .. } | Action::Send { from, to, .. } => vec![from, to],
            Action::Alarm { node, .. }
            | Action::Crash { node, .. }
            | Action::Restart { node }
            | Action::Clock { node, .. }
            | Action::Disk { node, .. }
            | Action::Sync { node } => {
                vec![node]
            }
            Action::Partition { sides } => sides.iter().flatten().collect(),
            Action::Heal => Vec::new(),
        }
    }

    /// Returns whether the action is a `sent` or `absent` assertion, which changes nothing.
    pub fn is_assertion(&self) -> bool {
        matches!(self, Action::Message { verb: Verb::Sent | Verb::Absent, .. })
    }

    /// Returns whether the action is a crash or a restart.
    pub fn is_fault(&self) -> bool {
        matches!(self, Action::Crash { .. } | Action::Restart { .. })
    }
}

/// The scenario syntax for each disk outcome of a crash.
pub(crate) const DISK_OUTCOMES: [(&str, DiskOutcome); 9] = [
    ("losing unsynced writes", DiskOutcome::LoseUnsynced),
    ("keeping all writes", DiskOutcome::Keep),
    ("tearing the last write", DiskOutcome::TearLastWrite),
    ("flipping a synced bit", DiskOutcome::FlipBit),
    ("wiping the disk", DiskOutcome::Wipe),
    ("losing the journal", DiskOutcome::Missing),
    ("shortening the journal", DiskOutcome::Shortened),
    ("exchanging the journal", DiskOutcome::Exchanged),
    ("restoring a backup", DiskOutcome::Stale),
];

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Message { verb, from, to, words } => write!(f, "{} {from}→{to} {words}", verb.word()),
            Action::Send { from, to, json } => write!(f, "send {from}→{to} {json}"),
            Action::Alarm { node, timer } => write!(f, "alarm {node} {timer}"),
            Action::Crash { node, after, disk } => {
                let listed = DISK_OUTCOMES.iter().find(|(_, outcome)| outcome == disk);
                let (outcome, _) = listed.expect("every outcome is listed");
                match after {
                    None => write!(f, "crash {node} {outcome}"),
                    Some(1) => write!(f, "crash {node} after 1 effect {outcome}"),
                    Some(effects) => write!(f, "crash {node} after {effects} effects {outcome}"),
                }
            }
            Action::Restart { node } => write!(f, "restart {node}"),
            Action::Sync { node } => write!(f, "sync {node}"),
            Action::Partition { sides } => {
                let sides: Vec<String> = sides.iter().map(|side| side.join(" ")).collect();
                write!(f, "partition {}", sides.join(" | "))
            }
            Action::Heal => f.write_str("heal"),
            Action::Clock { node, ahead_us, drift_ppm } => {
                write!(f, "clock {node} {ahead_us} us {drift_ppm} ppm")
            }
            Action::Disk { node, is_full: true } => write!(f, "disk {node} full"),
            Action::Disk { node, is_full: false } => write!(f, "disk {node} free"),
        }
    }
}

/// An action and its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Step {
    /// Virtual microseconds since the start of the run.
    pub at_us: u64,
    pub action: Action,
    /// The line number in the scenario, starting at 1, or 0 for a step logged from a run.
    pub line: usize,
}

/// Splits the rank from a pattern such as `@2 Ack`, which selects the second newest of the matching messages.
pub(crate) fn split_rank(words: &str) -> (Option<usize>, &str) {
    if let Some(rest) = words.strip_prefix('@')
        && let Some((rank, pattern)) = rest.split_once(' ')
        && let Ok(rank @ 1..) = rank.parse()
    {
        return (Some(rank), pattern);
    }
    (None, words)
}

/// Returns whether `pattern` matches the message text `full`. The first words (the message names) must be
/// equal, and the remaining words of `pattern` must be a subsequence of those in `full`.
pub(crate) fn matches_pattern(pattern: &str, full: &str) -> bool {
    let mut full = full.split_whitespace();
    let mut pattern = pattern.split_whitespace();
    if pattern.next() != full.next() {
        return false;
    }
    // `any` consumes `full` up to its match, so the words must appear in the same order.
    pattern.all(|word| full.any(|other| other == word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_matches_the_name_and_a_subsequence_of_fields() {
        let full = "Promise ballot=1.1 accepted={ballot=1.0 value=red}";
        for pattern in [full, "Promise", "Promise ballot=1.1", "Promise value=red}"] {
            assert!(matches_pattern(pattern, full), "{pattern}");
        }
        for pattern in ["Prepare", "ballot=1.1", "Promise ballot=1.0", "Promise value=red} ballot=1.1", ""] {
            assert!(!matches_pattern(pattern, full), "{pattern}");
        }
    }
}
