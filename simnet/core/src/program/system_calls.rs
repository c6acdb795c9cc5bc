//! Answers the calls that a program makes to the C library instead of through tokio. Clocks, random bytes and host
//! names are those of the node. A real connection is refused, and other real resources cause a warning.

use super::current_node::{self, NodeState};
use super::fs::disk;
use super::thread_clock::{Reading, ThreadClock};
use crate::intercept;
use crate::judge::warnings;
use crate::node::random::{Purpose, Random};
use crate::node::time::micros;
use simnet_intercept::{Clock, Handler, Resolution, Resource, set_handler};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

/// The monotonic clock at the start of a run. It is not 0, because programs subtract durations from the time.
const UPTIME: Duration = Duration::from_secs(1_000_000);
/// The most by which one blocking sleep advances the clocks, so that they cannot overflow: 1 year.
const MAX_SLEEP: Duration = Duration::from_hours(365 * 24);
/// The number of times that a program reads a clock in one turn before it is assumed to be waiting in a busy loop.
const MAX_CLOCK_READS: u32 = 10_000;
/// The time that each further read takes, so that such a loop ends.
const BUSY_READ_TIME: Duration = Duration::from_micros(10);

/// The number of running threads that the programs of this process have started.
static REAL_THREADS: AtomicUsize = AtomicUsize::new(0);

/// The part of a node's state that only the interception layer uses.
pub(super) struct Interception {
    /// A separate stream, so that the layer does not change the node's other random numbers.
    entropy: Random,
    /// The number of times that the program has read a clock in this turn.
    clock_reads: u32,
    /// The handler that the thread had before this node became current.
    previous: Option<&'static dyn Handler>,
    /// The clocks of the node's real threads, once it has started one.
    thread_clock: Option<Arc<ThreadClock>>,
}

impl Interception {
    pub fn new(seed: u64) -> Self {
        Interception {
            entropy: Random::new(seed, Purpose::Workload),
            clock_reads: 0,
            previous: None,
            thread_clock: None,
        }
    }

    /// Makes the current node answer this thread's calls, until [`leave`](Self::leave).
    pub fn enter(&mut self) {
        self.clock_reads = 0;
        self.previous = set_handler(Some(&CurrentNode));
    }

    pub fn leave(&mut self) {
        set_handler(self.previous.take());
    }
}

impl std::fmt::Debug for Interception {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Interception").finish_non_exhaustive()
    }
}

/// Returns whether a thread that a program has started is still running.
pub(super) fn has_real_threads() -> bool {
    REAL_THREADS.load(SeqCst) > 0
}

/// Calls `work` while the monotonic clock shows the start of a run.
pub(super) fn at_start_of_run<T>(work: impl FnOnce() -> T) -> T {
    struct StartOfRun;

    impl Handler for StartOfRun {
        fn now(&self, _: Clock) -> Option<Duration> {
            Some(UPTIME)
        }
    }

    let previous = set_handler(Some(&StartOfRun));
    let result = work();
    set_handler(previous);
    result
}

/// The handler of a thread while it runs the tasks of a node.
struct CurrentNode;

fn name(current: &NodeState) -> String {
    current.faults.run.progress.name(current.stack.me).to_owned()
}

fn read_clocks(current: &NodeState) -> Reading {
    Reading {
        monotonic: UPTIME + Duration::from_micros(current.now),
        wall: Duration::from_micros((disk::timestamp(current).max(0) / 1_000) as u64),
    }
}

/// Keeps the clocks of the node's real threads from falling behind its own.
pub(super) fn update_thread_clock(current: &NodeState) {
    if let Some(clock) = &current.interception.thread_clock {
        clock.catch_up(read_clocks(current));
    }
}

/// Returns the clocks for a new thread: those of the node's running threads, or else new ones.
fn clock_for_new_thread(current: &mut NodeState) -> Arc<ThreadClock> {
    if let Some(clock) = &current.interception.thread_clock
        && clock.threads.load(SeqCst) > 0
    {
        return clock.clone();
    }
    let clock = Arc::new(ThreadClock::starting_at(read_clocks(current)));
    current.interception.thread_clock = Some(clock.clone());
    clock
}

/// Moves the node's clocks ahead, as if its thread had been blocked for at least `duration`. The program continues at
/// once, but its later effects wait until that time has passed for the other nodes too.
fn advance_clocks(current: &mut NodeState, duration: Duration) {
    // Round up to whole microseconds.
    let blocked_us = micros(duration.min(MAX_SLEEP) + Duration::from_nanos(999));
    // An endless loop around a sleep must not overflow the clocks, so that the watchdog can report it.
    if current.now < u64::MAX / 4 {
        current.blocked_us += blocked_us;
        current.now += blocked_us;
    }
}

impl Handler for CurrentNode {
    fn fill_random(&self, bytes: &mut [u8]) -> bool {
        current_node::unless_busy(|current| intercept::fill(&mut current.interception.entropy, bytes))
            .is_some()
    }

    fn now(&self, clock: Clock) -> Option<Duration> {
        current_node::unless_busy(|current| {
            if current.interception.clock_reads < MAX_CLOCK_READS {
                current.interception.clock_reads += 1;
            } else {
                advance_clocks(current, BUSY_READ_TIME);
            }
            // The program may pass this reading to one of its threads.
            update_thread_clock(current);
            read_clocks(current).of(clock)
        })
    }

    fn skip_sleep(&self, duration: Duration) -> bool {
        let advanced = current_node::unless_busy(|current| {
            if !current.is_closing {
                current.queue_packets();
            }
            advance_clocks(current, duration);
        });
        // The program may be waiting for a real thread, which needs real time.
        advanced.is_some() && !has_real_threads()
    }

    fn resolve(&self, host: &str) -> Resolution {
        match current_node::unless_busy(|current| current.hosts.find(host)) {
            Some(Ok(address)) => Resolution::Found(address),
            _ => Resolution::Unknown,
        }
    }

    fn may_communicate(&self, peer: &str) -> bool {
        current_node::unless_busy(|current| {
            current.violation.get_or_insert_with(|| {
                format!(
                    "a simulated program uses simulated sockets: a real socket tried to reach {peer}, which was \
                     refused; use the simulated `tokio::net` instead of `std::net` or the real tokio"
                )
            });
        });
        false
    }

    fn before_use(&self, resource: Resource<'_>) {
        // A panic reads the program's own file to print a backtrace.
        if !std::thread::panicking()
            && let Some(node) = current_node::unless_busy(|current| name(current))
        {
            warn_of_use(&node, resource);
        }
    }

    fn before_new_thread(&self) -> Option<&'static dyn Handler> {
        let node = current_node::unless_busy(|current| name(current))?;
        let clock = current_node::unless_busy(clock_for_new_thread)?;
        Some(RealThread::started_by(node, clock))
    }

    fn has_one_core(&self) -> bool {
        true
    }
}

/// Returns whether `available_parallelism` or `num_cpus` uses `path` to find the CPU quota. A quota cannot lower
/// their result below the one core that a node has.
fn is_for_cpu_quota(path: &str) -> bool {
    let Some(group) = path.strip_prefix("/sys/fs/cgroup") else {
        return matches!(path, "/proc/self/cgroup" | "/proc/self/mountinfo");
    };
    // Version 1 of cgroups has a directory for each controller.
    group.starts_with("/cpu") || group.ends_with("/cpu.max") || group.ends_with("/cgroup.controllers")
}

fn warn_of_use(node: &str, resource: Resource<'_>) {
    let (topic, text) = match resource {
        Resource::File("/dev/null") => return,
        Resource::File(path) if is_for_cpu_quota(path) => return,
        Resource::File(path) => {
            // Group the paths by their first directory, so that those in `/proc` do not hide the others.
            let directory = path.trim_start_matches('/').split_once('/').unwrap_or_default().0;
            let text = format!(
                "uses the real file {path}, which all nodes and runs share, and which no crash affects\n  \
                 next: use `tokio::fs`, or read the file in the test and pass its contents to the program"
            );
            (format!("file {directory}"), text)
        }
        Resource::Address(address) => {
            let text = format!(
                "binds a real socket to {address}, which no node can reach\n  next: bind it with `tokio::net`"
            );
            ("address".to_owned(), text)
        }
        _ => {
            let text = "starts a real process, which can use the real network and files\n  \
                        next: run that program as a node, or replace it in the test";
            ("process".to_owned(), text.to_owned())
        }
    };
    warnings::warn(&format!("{node} {topic}"), &format!("node {node} {text}"));
}

/// The handler of a real thread that a program has started. Its random bytes are real.
struct RealThread {
    node: String,
    clock: Arc<ThreadClock>,
}

impl RealThread {
    fn started_by(node: String, clock: Arc<ThreadClock>) -> &'static dyn Handler {
        let text = format!(
            "node {node} starts a real thread, which the seed does not control, and for which simulated time \
             does not wait\n  next: use `tokio::spawn` or `tokio::task::spawn_blocking`"
        );
        warnings::warn(&format!("{node} thread"), &text);
        REAL_THREADS.fetch_add(1, SeqCst);
        clock.threads.fetch_add(1, SeqCst);
        // The thread may outlive the run.
        Box::leak(Box::new(RealThread { node, clock }))
    }

    fn warn_of_refusal(&self, what: &str) {
        let node = &self.node;
        let text = format!(
            "a real thread of node {node} tried to {what}, which was refused\n  next: use `tokio::net` in a task"
        );
        warnings::warn(&format!("{node} refusal"), &text);
    }
}

impl Handler for RealThread {
    fn now(&self, clock: Clock) -> Option<Duration> {
        Some(self.clock.now(clock))
    }

    fn has_one_core(&self) -> bool {
        true
    }

    fn resolve(&self, host: &str) -> Resolution {
        match super::address::Hosts::default().find(host) {
            Ok(address) => Resolution::Found(address),
            Err(_) => {
                self.warn_of_refusal(&format!("look up the host {host}"));
                Resolution::Unknown
            }
        }
    }

    fn may_communicate(&self, peer: &str) -> bool {
        self.warn_of_refusal(&format!("reach {peer}"));
        false
    }

    fn before_use(&self, resource: Resource<'_>) {
        if !std::thread::panicking() {
            warn_of_use(&self.node, resource);
        }
    }

    fn before_new_thread(&self) -> Option<&'static dyn Handler> {
        Some(RealThread::started_by(self.node.clone(), self.clock.clone()))
    }

    fn after_thread(&self) {
        self.clock.threads.fetch_sub(1, SeqCst);
        REAL_THREADS.fetch_sub(1, SeqCst);
    }
}
