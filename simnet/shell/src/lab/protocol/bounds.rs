//! Model checking bounds, and the reliable network model that some papers assume.

use simnet_core::NodeId;
use simnet_core::checked::{Duplicates, Order};
use simnet_core::fault::Fault;
use simnet_core::swarm::{NetworkConditions, Storm};
use std::fmt;
use std::ops::RangeInclusive;

/// Limits on the schedules that the model checker explores.
#[derive(Clone, Debug)]
pub struct Bounds {
    /// The maximum number of crashes in one schedule.
    pub crashes: u32,
    /// The nodes that are allowed to crash. They must keep their state on disk.
    pub may_crash: Vec<NodeId>,
    /// The number of duplicate deliveries allowed.
    pub duplicates: Duplicates,
    /// The order in which messages may arrive.
    pub order: Order,
    /// A readable description of the condition in [`Setup::is_within`](crate::lab::Setup::is_within), or an empty
    /// string if there is no condition.
    pub within: String,
    /// Protocol-specific limits for [`Setup::question`](crate::lab::Setup::question), such as the number of
    /// ballots. Each limit becomes a flag, as in `check --ballots 3`.
    pub limits: Vec<(&'static str, u64)>,
    /// The number of states after which the search stops. Set it if the other bounds leave too many states to
    /// visit, because the search would otherwise use up the machine's memory.
    pub max_states: Option<usize>,
}

impl Bounds {
    /// Returns the protocol-specific limit called `name`.
    ///
    /// # Panics
    /// Panics if [`limits`](Self::limits) has no such entry.
    pub fn limit(&self, name: &str) -> u64 {
        let limit = self.limits.iter().find(|(known, _)| *known == name);
        limit.unwrap_or_else(|| panic!("the bounds have no limit named `{name}`")).1
    }
}

impl Default for Bounds {
    /// Allows no crashes and no duplicates, and delivers messages in any order.
    fn default() -> Self {
        Bounds {
            crashes: 0,
            may_crash: Vec::new(),
            duplicates: Duplicates::AtMost(0),
            order: Order::Any,
            within: String::new(),
            limits: Vec::new(),
            max_states: None,
        }
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.crashes {
            0 => f.write_str("no crashes")?,
            1 => f.write_str("at most 1 crash (possible between any two effects)")?,
            many => write!(f, "at most {many} crashes (possible between any two effects)")?,
        }
        if self.order == Order::Any {
            write!(f, ", {}", self.duplicates)?;
        }
        if !self.within.is_empty() {
            write!(f, ", {}", self.within)?;
        }
        for (name, max) in &self.limits {
            write!(f, ", {name} up to {max}")?;
        }
        write!(f, "; {}", self.order)
    }
}

/// Validates a list of `(name, value, range)` parameters. Intended for [`Setup::check`](crate::lab::Setup::check).
///
/// # Errors
/// Describes the first value that is out of range, as in `acceptors must be 1–100, got 0`.
pub fn in_range(numbers: &[(&str, u64, RangeInclusive<u64>)]) -> Result<(), String> {
    match numbers.iter().find(|(_, value, range)| !range.contains(value)) {
        None => Ok(()),
        Some((name, value, range)) => {
            Err(format!("{name} must be {}–{}, got {value}", range.start(), range.end()))
        }
    }
}

/// Returns network conditions with reliable FIFO links: messages are delayed, but never lost or reordered.
pub fn reliable_fifo() -> NetworkConditions {
    NetworkConditions { fifo: true, ..NetworkConditions::default() }
}

/// Removes every fault from `storm` (a run's network conditions and fault schedule) except message delays,
/// pauses and clock faults. The result has the reliable FIFO links that the papers on logical clocks and
/// snapshots assume.
pub fn keep_links_reliable(storm: &mut Storm) {
    storm.weather = NetworkConditions { delay: storm.weather.delay, ..reliable_fifo() };
    storm.plan.faults.retain(|scheduled| only_affects_node_timing(&scheduled.fault));
}

/// Returns whether `fault` changes only when a node runs or what its clock shows.
fn only_affects_node_timing(fault: &Fault) -> bool {
    use Fault::*;
    match fault {
        Pause { .. } | Clock { .. } => true,
        Partition { .. } | OneWay { .. } | Isolate { .. } => false,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | DiskFull { .. } | Replay { .. } => false,
    }
}
