//! A clock for tests whose result would otherwise depend on the speed of the machine.

#![allow(dead_code, reason = "each test file uses only some of these helpers")]

use simnet::rule::expect_that;
use std::time::Duration;

/// Makes tokio's clock advance in steps of 1 ms, for the rest of the current single-threaded runtime.
///
/// Each step takes at least 1 ms of real time, and the runtime handles ready sockets between two steps. If the
/// machine stalls the test, the clock stalls too, so no timeout expires merely because the machine is busy.
pub fn use_stepped_clock() {
    const STEP: Duration = Duration::from_millis(1);
    tokio::time::pause();
    tokio::spawn(async {
        loop {
            // While a blocking task runs, a paused clock does not jump to the next timer.
            #[allow(clippy::disallowed_methods, reason = "real sockets need real time to deliver")]
            let _ = tokio::task::spawn_blocking(|| std::thread::sleep(STEP)).await;
            tokio::time::advance(STEP).await;
        }
    });
}

/// Awaits `wait`, and fails with `rule` unless it ends after `expected`, or at most half of that later. The stepped
/// clock must be in use.
#[allow(clippy::disallowed_types, reason = "a solution may measure its timeout in real time")]
pub async fn expect_duration<T>(rule: &str, expected: Duration, wait: impl Future<Output = T>) -> T {
    let real_start = std::time::Instant::now();
    let start = tokio::time::Instant::now();
    let result = wait.await;

    let took = start.elapsed();
    let holds = took.max(real_start.elapsed()) >= expected && took <= expected * 3 / 2;
    expect_that(rule, &format!("a return after about {expected:?}"), holds, took);
    result
}
