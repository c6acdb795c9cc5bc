//! Runs a test so that code which never returns causes a readable failure.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{panic, thread};
use tokio::runtime::Builder;
use tokio::time::timeout;

/// The limit in real time. A correct solution needs milliseconds.
const REAL_LIMIT: Duration = Duration::from_secs(10);

/// The limit on tokio's paused clock, which advances whenever all tasks wait.
const PAUSED_LIMIT: Duration = Duration::from_secs(60);

/// Runs `test` on a thread of its own. If it does not finish, the failure states `rule`.
#[track_caller]
pub fn run(rule: &str, test: impl FnOnce() + Send + 'static) {
    let (running, finished) = mpsc::channel::<()>();
    let name = thread::current().name().unwrap_or("test").to_owned();
    let spawned = thread::Builder::new().name(name).spawn(move || {
        // A panic drops the sender too.
        let _running = running;
        test();
    });
    let handle = spawned.expect("the test's thread should start");

    if finished.recv_timeout(REAL_LIMIT) == Err(RecvTimeoutError::Timeout) {
        panic!("rule broken: {rule}\n  expected: the call returns\n  got: no result after {REAL_LIMIT:?}");
    }
    if let Err(cause) = handle.join() {
        panic::resume_unwind(cause);
    }
}

/// Like [`run`], for an async test. The clock is paused, so a `sleep` takes no real time, and durations are exact.
#[track_caller]
pub fn run_paused(rule: &'static str, test: impl Future<Output = ()> + Send + 'static) {
    run(rule, move || {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        if runtime.block_on(async { timeout(PAUSED_LIMIT, test).await }).is_err() {
            panic!(
                "rule broken: {rule}\n  expected: the call returns\n  got: no result after {PAUSED_LIMIT:?} of simulated time"
            );
        }
    });
}

/// Like [`run`], for an async test with real sockets, for which a paused clock would not wait.
#[track_caller]
pub fn run_with_sockets(rule: &str, test: impl Future<Output = ()> + Send + 'static) {
    run(rule, move || Builder::new_current_thread().enable_all().build().unwrap().block_on(test));
}
