//! Names the seed of a run that hangs. A task that never returns control cannot be interrupted, so a separate
//! thread watches all runs, and ends the test process. It never affects a run that makes progress.

use crate::judge::warnings;
use crate::judge::work_limit::HANG_TIMEOUT_VARIABLE as TIMEOUT_VARIABLE;
use crate::node::NodeId;
use crate::node::cluster::Roster;
use crate::node::time::Time;
use std::fmt;
use std::io::Write;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::thread::Thread;
use std::time::Duration;

const DEFAULT_TIMEOUT_SECONDS: u64 = 60;
/// The number of seconds after which a warning names the seed, for a user who does not wait for the timeout.
const WARNING_SECONDS: u64 = 5;
/// The exit status of a failed Rust test.
const TEST_FAILED: i32 = 101;

/// The runs that have started since the watchdog last looked.
static NEW_RUNS: Mutex<Vec<Weak<Progress>>> = Mutex::new(Vec::new());

/// How far a run has come. Only the thread of the run writes to it.
#[derive(Default)]
pub(super) struct Progress {
    pub seed: u64,
    roster: Arc<Roster>,
    thread: Option<Thread>,
    /// Incremented before and after tasks run, so it is odd while they do.
    phase: AtomicU64,
    node: AtomicU32,
    now_us: AtomicU64,
}

impl Progress {
    /// Creates the progress of a new run, and registers it with the watchdog.
    ///
    /// # Panics
    /// Panics if the environment sets an invalid timeout.
    pub fn watched(seed: u64, roster: Arc<Roster>) -> Arc<Self> {
        static IS_WATCHING: OnceLock<bool> = OnceLock::new();
        let thread = Some(std::thread::current());
        let progress = Arc::new(Progress { seed, roster, thread, ..Progress::default() });
        if *IS_WATCHING.get_or_init(start_watchdog) {
            NEW_RUNS.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(&progress));
        }
        progress
    }

    pub fn name(&self, node: NodeId) -> &str {
        self.roster.names.get(node.index()).map_or("", |name| name)
    }

    /// Records that the tasks of `node` are running, until the result is dropped.
    pub fn running(&self, node: NodeId, now: Time) -> Running<'_> {
        self.node.store(node.0, Relaxed);
        self.now_us.store(now.0, Relaxed);
        self.next_phase();
        Running(self)
    }

    fn next_phase(&self) {
        self.phase.store(self.phase.load(Relaxed) + 1, Relaxed);
    }

    fn describe_hang(&self, seconds: u64) -> String {
        let node = self.name(NodeId(self.node.load(Relaxed)));
        let now = Time(self.now_us.load(Relaxed));
        let thread = self.thread.as_ref().and_then(Thread::name);
        let test = thread.map(|name| format!(" in `{name}`")).unwrap_or_default();
        format!(
            "seed {}{test} hangs: node {node} has been running for {seconds} s of real time at the simulated \
             time {now}",
            self.seed
        )
    }
}

impl fmt::Debug for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Progress").field("seed", &self.seed).finish_non_exhaustive()
    }
}

/// The guard returned by [`Progress::running`].
pub(super) struct Running<'a>(&'a Progress);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.next_phase();
    }
}

/// The watchdog's latest observation of a run.
struct Observation {
    run: Weak<Progress>,
    phase: u64,
    now_us: u64,
    /// For how many consecutive seconds tasks have run without simulated time advancing.
    stalled_seconds: u64,
}

impl Observation {
    fn update(&mut self, run: &Progress) {
        let phase = run.phase.load(Relaxed);
        let now_us = run.now_us.load(Relaxed);
        let are_tasks_running = phase % 2 == 1;
        let is_busy = are_tasks_running || phase != self.phase;
        self.stalled_seconds = if is_busy && now_us == self.now_us { self.stalled_seconds + 1 } else { 0 };
        self.phase = phase;
        self.now_us = now_us;
    }
}

/// Starts the watchdog's thread unless it is disabled, and returns whether it is running.
fn start_watchdog() -> bool {
    let timeout = match std::env::var(TIMEOUT_VARIABLE) {
        Ok(text) => text.parse().unwrap_or_else(|_| {
            panic!("invalid {TIMEOUT_VARIABLE} `{text}`: expected a number of seconds, or 0 for no limit")
        }),
        Err(_) => DEFAULT_TIMEOUT_SECONDS,
    };
    if timeout == 0 {
        return false;
    }

    let spawned = std::thread::Builder::new().name("simnet-watchdog".into()).spawn(move || watch(timeout));
    spawned.is_ok()
}

/// Checks all runs once a second. It counts these checks instead of reading a clock, so that the time that
/// the process spends stopped in a debugger does not count.
#[allow(clippy::disallowed_methods, reason = "the watchdog measures real time")]
fn watch(timeout_seconds: u64) {
    let mut observations = Vec::new();
    loop {
        std::thread::sleep(Duration::from_secs(1));
        let new = std::mem::take(&mut *NEW_RUNS.lock().unwrap_or_else(PoisonError::into_inner));
        for run in new {
            observations.push(Observation { run, phase: 0, now_us: u64::MAX, stalled_seconds: 0 });
        }

        observations.retain_mut(|observation| {
            let Some(run) = observation.run.upgrade() else { return false };
            observation.update(&run);
            report(&run, observation.stalled_seconds, timeout_seconds);
            true
        });
    }
}

/// Writes to stderr. The test harness would capture the output of `eprintln!`, and never show it.
fn print(text: String) {
    let _ = std::io::stderr().write_all(text.as_bytes());
}

/// Prints a warning or ends the process, if `run` has been stalled for long enough.
fn report(run: &Progress, seconds: u64, timeout_seconds: u64) {
    if seconds >= timeout_seconds {
        print(format!(
            "\nerror: {}\n  next: rerun the test with SIMNET_SEED={}, and look for a loop that never waits or \
             a call that blocks the thread; {TIMEOUT_VARIABLE} sets this limit, in seconds\n",
            run.describe_hang(seconds),
            run.seed
        ));
        std::process::exit(TEST_FAILED);
    } else if seconds == WARNING_SECONDS {
        warnings::warn(&format!("hang {}", run.seed), &run.describe_hang(seconds));
    }
}
