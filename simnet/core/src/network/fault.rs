//! Faults and fault plans. Both are plain data, so they can be printed, edited, shrunk and saved.
//!
// These link targets take precedence over those of the included page, which are files of the repository.
//! [`Fifo`]: crate::hub::Fifo
//! [`Late`]: Late
//! [`Plan`]: Plan
//! [`Tally::faults`]: crate::Tally::faults
//! [experiment files]: crate::experiment
//!
#![doc = include_str!("faults.md")]

use crate::network::delay::Micros;
use crate::node::Name;
use crate::node::random::Chance;
use crate::node::storage::DiskOutcome;
use crate::text::plural;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::fmt;

/// A failure to inject into the network or into a node.
///
/// A `Fault` describes what goes wrong, and a [`Plan`] adds when it starts and how long it lasts. A test can
/// also start and end a fault directly, with [`Sim::begin`](crate::Sim::begin) and
/// [`Sim::end`](crate::Sim::end), or let a [`Swarm`](crate::Swarm) generate faults at random. The [module
/// documentation](crate::fault) describes how each fault affects messages that are already in flight.
///
/// Nodes are identified by their names in the [`Cluster`](crate::Cluster). An empty `from` or `to` list means
/// all nodes.
///
/// # Example
///
/// ```
/// use simnet::{DiskOutcome, Fault, Plan};
/// use std::time::Duration;
///
/// let ms = Duration::from_millis;
/// let plan = Plan::new()
///     // Disconnect `a` from 100 ms to 600 ms.
///     .during(ms(100), ms(500), Fault::Isolate { node: "a".into() })
///     // Crash `b` at 200 ms, and restart it at 250 ms.
///     .during(ms(200), ms(50), Fault::Crash { node: "b".into(), disk: DiskOutcome::LoseUnsynced });
/// assert_eq!(plan.faults.len(), 2);
/// ```
///
/// In an experiment file, the key `fault` holds the name of the variant in snake case:
///
/// ```toml
/// [[faults]]
/// fault = "isolate"
/// node = "a"
/// at = "100ms"
/// duration = "500ms"
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", tag = "fault", rename_all = "snake_case", deny_unknown_fields)]
pub enum Fault {
    /// A network partition: drops all messages between nodes on different sides, in both directions.
    Partition {
        /// The groups of nodes. A node that is in no group can still communicate with every node.
        sides: Vec<Vec<Name>>,
    },
    /// An asymmetric partition: drops all messages from `from` to `to`, but not in the opposite direction.
    OneWay {
        /// The affected senders, or all nodes if empty.
        from: Vec<Name>,
        /// The affected receivers, or all nodes if empty.
        to: Vec<Name>,
    },
    /// Drops all messages between one node and the others, in both directions.
    Isolate {
        /// The node to disconnect, which keeps running.
        node: Name,
    },
    /// Receive omission: drops messages as they arrive at a node, including those already in flight when the
    /// fault starts.
    #[serde(alias = "receive_omission")]
    Deaf {
        /// The receiver whose messages are dropped.
        node: Name,
        /// The affected senders, or all nodes if empty.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        from: Vec<Name>,
        /// The probability that each message is dropped.
        #[serde(alias = "probability")]
        chance: Chance,
    },
    /// Send omission: drops messages as they leave a node.
    #[serde(alias = "send_omission")]
    Mute {
        /// The sender whose messages are dropped.
        node: Name,
        /// The probability that each message is dropped.
        #[serde(alias = "probability")]
        chance: Chance,
    },
    /// Drops messages on the links from `from` to `to`, as they are sent.
    Loss {
        /// The affected senders, or all nodes if empty.
        #[serde(default)]
        from: Vec<Name>,
        /// The affected receivers, or all nodes if empty.
        #[serde(default)]
        to: Vec<Name>,
        /// The probability that each message is dropped.
        #[serde(alias = "probability")]
        chance: Chance,
    },
    /// Drops messages of one kind, as they are sent.
    Filter {
        /// The [name](crate::Message::name) of the messages to drop.
        message: Name,
        /// The affected senders, or all nodes if empty.
        #[serde(default)]
        from: Vec<Name>,
        /// The affected receivers, or all nodes if empty.
        #[serde(default)]
        to: Vec<Name>,
        /// The probability that each matching message is dropped. In a file, the default is 100%.
        #[serde(default = "always", alias = "probability")]
        chance: Chance,
    },
    /// Adds latency to the links from `from` to `to`.
    Slow {
        /// The affected senders, or all nodes if empty.
        #[serde(default)]
        from: Vec<Name>,
        /// The affected receivers, or all nodes if empty.
        #[serde(default)]
        to: Vec<Name>,
        /// The extra delay of each message.
        by: Micros,
    },
    /// Limits the bandwidth of the links from `from` to `to`, so that messages queue up.
    Bandwidth {
        /// The affected senders, or all nodes if empty.
        #[serde(default)]
        from: Vec<Name>,
        /// The affected receivers, or all nodes if empty.
        #[serde(default)]
        to: Vec<Name>,
        /// The capacity of each link. Links do not share it.
        bytes_per_second: u64,
    },
    /// Crashes a node, which loses its in-memory state and its timers. The node restarts when the fault ends.
    Crash {
        /// The node to crash.
        node: Name,
        /// What happens to the node's storage. By default, unsynced writes are lost.
        #[serde(default)]
        disk: DiskOutcome,
    },
    /// Crashes a node partway through a handler, for example between a write and its sync. The node restarts
    /// when the fault ends.
    #[serde(alias = "crash_mid_handler")]
    CrashAmid {
        /// The node to crash.
        node: Name,
        /// The number of [effects](crate::Effect) that the node still executes before it crashes, counted
        /// across handlers.
        effects: u32,
        /// What happens to the node's storage. By default, unsynced writes are lost.
        #[serde(default)]
        disk: DiskOutcome,
    },
    /// Suspends a node, like a long garbage collection pause. When the fault ends, the node handles the
    /// events that have queued up.
    Pause {
        /// The node to suspend, which keeps its state.
        node: Name,
    },
    /// Fills a node's disk, so that its next write fails and stops it. When the fault ends, space is
    /// available again and the node restarts.
    DiskFull {
        /// The node whose disk is full.
        node: Name,
    },
    /// Clock skew and drift: offsets a node's clock and changes its rate.
    Clock {
        /// The node whose clock is wrong.
        node: Name,
        /// The offset, in microseconds. A negative value sets the clock back.
        #[serde(default)]
        ahead_us: i64,
        /// The rate error, in parts per million: 100,000 runs 10% fast, and a negative value runs slow.
        #[serde(default)]
        drift_ppm: i32,
    },
    /// Redelivers messages that are chosen at random from the last 256 sent.
    Replay {
        /// The number of messages to redeliver.
        messages: u32,
    },
}

/// Deserializes through a [`Value`], so that the derived code is compiled once instead of once per lab and
/// format.
impl<'de> Deserialize<'de> for Fault {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        fn read(value: Value) -> Result<Fault, String> {
            Fault::deserialize(value).map_err(|error| error.to_string())
        }
        read(Value::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl Serialize for Fault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fault::serialize(self, serializer)
    }
}

fn always() -> Chance {
    Chance::ALWAYS
}

impl Fault {
    /// Every value that [`Fault::kind`] can return, in the order of the variants.
    pub const KINDS: [&'static str; 15] = [
        "partition",
        "one_way",
        "isolate",
        "deaf",
        "mute",
        "loss",
        "filter",
        "slow",
        "bandwidth",
        "crash",
        "crash_amid",
        "pause",
        "disk_full",
        "clock",
        "replay",
    ];

    /// Returns the name of the variant as it appears in counters and files, such as `"one_way"`.
    pub fn kind(&self) -> &'static str {
        match self {
            Fault::Partition { .. } => "partition",
            Fault::OneWay { .. } => "one_way",
            Fault::Isolate { .. } => "isolate",
            Fault::Deaf { .. } => "deaf",
            Fault::Mute { .. } => "mute",
            Fault::Loss { .. } => "loss",
            Fault::Filter { .. } => "filter",
            Fault::Slow { .. } => "slow",
            Fault::Bandwidth { .. } => "bandwidth",
            Fault::Crash { .. } => "crash",
            Fault::CrashAmid { .. } => "crash_amid",
            Fault::Pause { .. } => "pause",
            Fault::DiskFull { .. } => "disk_full",
            Fault::Clock { .. } => "clock",
            Fault::Replay { .. } => "replay",
        }
    }

    /// Returns whether the fault acts on links, as opposed to a node.
    pub(crate) fn is_network_fault(&self) -> bool {
        use Fault::*;
        match self {
            Partition { .. } | OneWay { .. } | Isolate { .. } | Deaf { .. } | Mute { .. } => true,
            Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => true,
            Crash { .. }
            | CrashAmid { .. }
            | Pause { .. }
            | DiskFull { .. }
            | Clock { .. }
            | Replay { .. } => false,
        }
    }

    /// Returns whether the fault blocks all messages on its links.
    pub(crate) fn is_cut(&self) -> bool {
        use Fault::*;
        match self {
            Partition { .. } | OneWay { .. } | Isolate { .. } => true,
            Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
            Crash { .. } | CrashAmid { .. } | Pause { .. } => false,
            DiskFull { .. } | Clock { .. } | Replay { .. } => false,
        }
    }

    /// Returns whether the fault is a crash, either between two handlers or within one.
    pub(crate) fn is_crash(&self) -> bool {
        use Fault::*;
        match self {
            Crash { .. } | CrashAmid { .. } => true,
            Partition { .. } | OneWay { .. } | Isolate { .. } => false,
            Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
            Pause { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => false,
        }
    }

    /// Returns the nodes that the fault names explicitly.
    pub fn nodes(&self) -> Vec<&Name> {
        match self {
            Fault::Partition { sides } => sides.iter().flatten().collect(),
            Fault::OneWay { from, to }
            | Fault::Loss { from, to, .. }
            | Fault::Filter { from, to, .. }
            | Fault::Slow { from, to, .. }
            | Fault::Bandwidth { from, to, .. } => from.iter().chain(to).collect(),
            Fault::Deaf { node, from, .. } => std::iter::once(node).chain(from).collect(),
            Fault::Isolate { node }
            | Fault::Mute { node, .. }
            | Fault::Crash { node, .. }
            | Fault::CrashAmid { node, .. }
            | Fault::Pause { node }
            | Fault::DiskFull { node }
            | Fault::Clock { node, .. } => vec![node],
            Fault::Replay { .. } => Vec::new(),
        }
    }
}

/// Formats a `from` or `to` list, which means all nodes if it is empty.
fn listed(nodes: &[Name]) -> String {
    if nodes.is_empty() { "all".to_string() } else { nodes.join(" ") }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Partition { sides } => {
                let sides: Vec<String> = sides.iter().map(|side| format!("{{{}}}", side.join(" "))).collect();
                write!(f, "partition {}", sides.join(" | "))
            }
            Fault::OneWay { from, to } => write!(f, "one-way cut from {} to {}", listed(from), listed(to)),
            Fault::Isolate { node } => write!(f, "isolate {node}"),
            Fault::Deaf { node, from, chance } if from.is_empty() => write!(f, "{node} deaf, {chance}"),
            Fault::Deaf { node, from, chance } => write!(f, "{node} deaf to {}, {chance}", from.join(" ")),
            Fault::Mute { node, chance } => write!(f, "{node} mute, {chance}"),
            Fault::Loss { from, to, chance } => {
                write!(f, "loss from {} to {}, {chance}", listed(from), listed(to))
            }
            Fault::Filter { message, from, to, chance } => {
                write!(f, "lose {message} from {} to {}, {chance}", listed(from), listed(to))
            }
            Fault::Slow { from, to, by } => write!(f, "slow from {} to {} by {by}", listed(from), listed(to)),
            Fault::Bandwidth { from, to, bytes_per_second } => {
                write!(
                    f,
                    "bandwidth from {} to {}: {bytes_per_second} B/s per link",
                    listed(from),
                    listed(to)
                )
            }
            Fault::Crash { node, disk } => write!(f, "crash {node}, {disk}"),
            Fault::CrashAmid { node, effects, disk } => {
                write!(f, "crash {node} after {}, {disk}", plural(effects, "more effect"))
            }
            Fault::Pause { node } => write!(f, "pause {node}"),
            Fault::DiskFull { node } => write!(f, "disk of {node} full"),
            Fault::Clock { node, ahead_us, drift_ppm } => {
                write!(f, "clock of {node}: offset {ahead_us} us, drift {drift_ppm} ppm")
            }
            Fault::Replay { messages } => write!(f, "replay {}", plural(messages, "old message")),
        }
    }
}

/// What happens to the messages that a network fault has dropped, when that fault ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Late {
    /// The messages stay lost.
    #[default]
    Never,
    /// Each dropped copy is delivered once when the fault ends, in send order.
    InOrder,
    /// Each dropped copy is delivered once when the fault ends, in random order.
    Shuffled,
}

/// A fault with its start time and duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheduled {
    /// The start time, measured from the start of the run.
    pub at: Micros,
    /// How long the fault lasts, or `None` if it never ends. In a file, this key is called `duration` or
    /// `lasts`.
    #[serde(default, alias = "duration", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<Micros>,
    /// Whether the messages that the fault has dropped are delivered when it ends.
    #[serde(default)]
    pub late: Late,
    /// What goes wrong. In a file, its keys are in the same table as `at`.
    #[serde(flatten)]
    pub fault: Fault,
}

impl fmt::Display for Scheduled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {}", self.at)?;
        if let Some(lasts) = self.lasts {
            write!(f, " for {lasts}")?;
        }
        write!(f, ": {}", self.fault)?;
        match self.late {
            Late::Never => Ok(()),
            Late::InOrder => f.write_str("; dropped messages arrive when it ends"),
            Late::Shuffled => f.write_str("; dropped messages arrive when it ends, shuffled"),
        }
    }
}

/// A schedule of faults, either written by hand or generated from a seed.
///
/// A fault at time 0 starts after the nodes have started, when their first messages are already in flight.
/// The faults `slow`, `bandwidth`, `mute` (send omission) and `filter` act when a message is sent, so they do
/// not affect those messages. Partitions and `deaf` (receive omission) also act on arrival, so they do. A
/// node that crashes at time 0 has also already sent its first messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Plan {
    /// The scheduled faults.
    ///
    /// Faults that start or end at the same instant do so before any other event at that instant: network
    /// faults first, then node faults, each in list order. No message can be delivered between two such
    /// changes, and the first messages of a restarting node are subject to all of them.
    pub faults: Vec<Scheduled>,
}

impl Plan {
    /// Creates an empty plan.
    pub fn new() -> Self {
        Plan::default()
    }

    /// Adds a fault that starts at `at` and never ends.
    pub fn at(mut self, at: impl Into<Micros>, fault: Fault) -> Self {
        self.faults.push(Scheduled { at: at.into(), lasts: None, late: Late::Never, fault });
        self
    }

    /// Adds a fault that starts at `at` and ends `lasts` later.
    pub fn during(mut self, at: impl Into<Micros>, lasts: impl Into<Micros>, fault: Fault) -> Self {
        self.faults.push(Scheduled { at: at.into(), lasts: Some(lasts.into()), late: Late::Never, fault });
        self
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.faults.is_empty() {
            return f.write_str("no faults");
        }
        let lines: Vec<String> = self.faults.iter().map(Scheduled::to_string).collect();
        f.write_str(&lines.join("\n"))
    }
}
