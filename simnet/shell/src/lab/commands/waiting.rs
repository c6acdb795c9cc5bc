//! Keeps a lab's own commands from waiting in silence, or after their reader has exited.

use crate::WAIT_NOTICE;
use simnet_core::text::warn;
use std::cell::Cell;
use std::fmt::Display;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long a command may wait without saying so.
const NOTICE_DELAY: Duration = Duration::from_secs(2);
/// The interval between two checks of stdout.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Awaits `future`. If that takes a while, prints once to stderr that the program is waiting for `what`, which
/// should end with the commands or flags that would help.
pub async fn explain<T>(what: impl Display, future: impl Future<Output = T>) -> T {
    explain_unless(&Cell::new(false), what, future).await
}

/// Like [`explain`], for a `future` that continues after the wait, and then sets `is_over`.
pub async fn explain_unless<T>(
    is_over: &Cell<bool>,
    what: impl Display,
    future: impl Future<Output = T>,
) -> T {
    let mut future = Box::pin(future);
    if let Ok(result) = timeout(NOTICE_DELAY, &mut future).await {
        return result;
    }
    if !is_over.get() {
        warn(format_args!("{WAIT_NOTICE}{what}"));
    }
    future.await
}

/// Completes once stdout is a pipe without a reader, as after `| head -3`.
pub async fn stdout_closed() {
    while !is_stdout_closed() {
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(unix)]
fn is_stdout_closed() -> bool {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    let stdout = std::io::stdout();
    let mut polled = [PollFd::new(&stdout, PollFlags::OUT)];
    // Linux reports a closed pipe as an error, and macOS as a hang-up.
    poll(&mut polled, Some(&Timespec::default())).is_ok()
        && polled[0].revents().intersects(PollFlags::ERR | PollFlags::HUP)
}

#[cfg(not(unix))]
fn is_stdout_closed() -> bool {
    false
}
