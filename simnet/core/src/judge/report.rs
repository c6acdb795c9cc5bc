//! The JSON report of a run, which a program prints as its last line for other tools to parse.

use crate::judge::monitor::Violation;
use crate::judge::tally::Tally;
use crate::node::Name;
use crate::text;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

/// A report omits its per-link message counts if there are more than this many. Thousands of nodes that all
/// exchange messages would otherwise produce hundreds of megabytes.
const MAX_LINKS: usize = 10_000;

/// Exit status: an invariant was violated.
pub const INVARIANT_VIOLATED: u8 = 1;
/// Exit status: the command line or its input was invalid.
pub const USAGE_ERROR: u8 = 2;
/// Exit status: the run did not reach its goal within its limits, or a check gave up.
pub const UNDECIDED: u8 = 3;
/// Exit status: a signal interrupted the run.
pub const INTERRUPTED: u8 = 130;

/// The result of a finished run, in any world.
///
/// [`RunReport::of_sim`] and [`RunReport::of_live_run`] fill in the fields that are the same for every lab,
/// such as the seed and the counters. The lab adds its outcome and measurements:
/// `RunReport { outcome, done, real_us, trace, ..RunReport::of_sim("07-paxos", &sim) }`.
#[derive(Clone, Debug)]
pub struct RunReport<'a> {
    /// The name of the package's directory, such as `my-service` or `07-paxos`.
    pub lab: &'a str,
    /// The world in which the nodes ran, such as `sim` or `local`.
    pub world: &'a str,
    /// The seed from which the run's random choices were derived.
    pub seed: u64,
    /// The node names, indexed by node id.
    pub nodes: Vec<Name>,
    /// Lab-specific results, such as the decided value.
    pub outcome: Map<String, Value>,
    /// Whether the run reached its goal.
    pub done: bool,
    /// The violation that ended the run, if any.
    pub violation: Option<&'a Violation>,
    /// If a check was undecided, for example because a linearizability search ran out of steps, the invariant
    /// and the reason.
    pub unknown: Option<String>,
    /// The message counters.
    pub tally: &'a Tally,
    /// How often each kind of fault took effect.
    pub faults: BTreeMap<&'static str, u64>,
    /// The planned faults that had no effect.
    pub idle_faults: Vec<String>,
    /// A hash of the run's events. Identical runs have the same hash.
    pub trace_hash: String,
    /// The duration of the run in microseconds, which is virtual time in a simulation.
    pub virtual_us: u64,
    /// The wall-clock duration of the run, in microseconds.
    pub real_us: u64,
    /// The path of the trace file, if one was written.
    pub trace: Option<&'a Path>,
    /// What each node is waiting for, one line per node. It is set if the run did not reach its goal.
    pub waits: Vec<String>,
    /// Additional JSON fields that depend on where the nodes ran (the `world` field).
    pub more: Map<String, Value>,
}

/// A run of real processes whose recorded events were replayed to check the invariants. This is a trait
/// because its implementor, `local::Replay`, is in a crate that depends on this one.
pub trait LiveReplay<'a> {
    /// The configuration with which the processes were started: `local::LiveRun`.
    type Run;
    /// The result of the run: `local::Played`.
    type Played;

    /// Returns a report of the run, to which the lab still has to add its own results.
    fn report(&'a self, run: &Self::Run, played: &Self::Played) -> RunReport<'a>;
}

impl<'a> RunReport<'a> {
    /// Creates the report of a run of real processes from its plan, its result and its replay.
    pub fn of_live_run<R: LiveReplay<'a>>(run: &R::Run, played: &R::Played, replay: &'a R) -> Self {
        replay.report(run, played)
    }

    /// Returns the exit status for this run. If a check gave up, the status is [`UNDECIDED`].
    pub fn status(&self) -> u8 {
        if self.violation.is_some() {
            INVARIANT_VIOLATED
        } else if !self.done || self.unknown.is_some() {
            UNDECIDED
        } else {
            0
        }
    }

    /// Returns the report as a JSON object.
    pub fn to_json(&self) -> Value {
        let messages: Map<String, Value> =
            self.tally.by_name().into_iter().map(|(name, count)| (name.to_string(), json!(count))).collect();

        let mut report = json!({
            "lab": self.lab,
            "world": self.world,
            "seed": self.seed,
            "nodes": self.nodes,
            "outcome": self.outcome,
            "violations": self.violation.into_iter().collect::<Vec<_>>(),
            "messages": messages,
            "links": self.links_to_json(),
            "faults": self.faults,
            "idle_faults": self.idle_faults,
            "trace_hash": self.trace_hash,
            "virtual_us": self.virtual_us,
            "real_us": self.real_us,
            "trace": self.trace,
        });
        if self.violation.is_none() {
            if let Some(reason) = &self.unknown {
                report["unknown"] = json!(reason);
            }
            if !self.done {
                report["waits"] = json!(self.waits);
            }
        }
        for (key, value) in &self.more {
            report[key] = value.clone();
        }
        report
    }

    /// Returns one object for each sender, receiver and message name, or none if there are too many.
    fn links_to_json(&self) -> Vec<Value> {
        let mut links = Vec::new();
        for ((from, to, message), count) in self.tally.by_pair_limited(MAX_LINKS).unwrap_or_default() {
            links.push(json!({
                "from": self.nodes[from.index()],
                "to": self.nodes[to.index()],
                "message": message,
                "count": count.count,
                "bytes": count.bytes,
            }));
        }
        links
    }

    /// Prints the report as JSON, on one line or indented, and returns the exit status. If that fails, it
    /// prints the error to stderr and returns [`USAGE_ERROR`].
    pub fn print(&self, on_one_line: bool) -> u8 {
        let report = self.to_json();
        let printed = if on_one_line { print_line(report) } else { print_line(format_args!("{report:#}")) };
        match printed {
            Ok(()) => self.status(),
            Err(error) => {
                print_error(error);
                USAGE_ERROR
            }
        }
    }
}

/// Prints a [sanitized](text::sanitize) line to stdout. Unlike `println!`, it ignores a closed pipe
/// (`| head -1`) instead of panicking.
///
/// # Errors
/// Fails if the write fails for any other reason, such as a full disk.
pub fn print_line(line: impl Display) -> io::Result<()> {
    let mut out = io::stdout().lock();
    let written = writeln!(out, "{}", text::sanitize(&line.to_string())).and_then(|()| out.flush());
    match written {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), format!("could not write the output: {error}"))),
    }
}

/// Prints `error: …` to stderr. Write failures are ignored, because the exit status also reports the error.
pub fn print_error(error: impl Display) {
    text::warn(format_args!("error: {error}"));
}

/// Returns a percentile of the ascending values `sorted`, or `None` if there are none.
///
/// It uses the nearest-rank method: the result is the smallest value such that at least `percent` percent of
/// the values are no larger. The median of an even number of values is therefore the lower of the middle two.
///
/// ```
/// use simnet::report::percentile;
///
/// assert_eq!(percentile(&[10, 20, 30, 40], 0), Some(10));
/// assert_eq!(percentile(&[10, 20, 30, 40], 50), Some(20));
/// assert_eq!(percentile(&[10, 20, 30, 40], 51), Some(30));
/// assert_eq!(percentile(&[10, 20, 30, 40], 100), Some(40));
/// assert_eq!(percentile::<u64>(&[], 50), None);
/// ```
///
/// A `percent` above 100 gives `None` as well.
pub fn percentile<T: Copy>(sorted: &[T], percent: usize) -> Option<T> {
    quantile(sorted, percent, 100)
}

/// Like [`percentile`], for the fraction `numerator / denominator`.
#[doc(hidden)]
pub fn quantile<T: Copy>(sorted: &[T], numerator: usize, denominator: usize) -> Option<T> {
    let rank = (sorted.len() * numerator).div_ceil(denominator);
    sorted.get(rank.saturating_sub(1)).copied()
}

/// Returns the microseconds elapsed since `start`, which is an earlier result of [`wall_clock`].
pub fn real_us_since(start: Duration) -> u64 {
    u64::try_from(wall_clock().saturating_sub(start).as_micros()).unwrap_or(u64::MAX)
}

/// Returns the monotonic real time since the first call. Protocols must not use it, because it is not
/// deterministic.
#[allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real time is only used for reports and timeouts, never by a protocol"
)]
pub fn wall_clock() -> Duration {
    use std::sync::OnceLock;
    static START: OnceLock<std::time::Instant> = OnceLock::new();
    START.get_or_init(std::time::Instant::now).elapsed()
}
