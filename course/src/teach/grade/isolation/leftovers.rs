//! Waits for the processes that tests without a sandbox have left behind.
//!
//! Such a process may have left the test's process group on purpose, as the one does that removes its containers. It is
//! recognized by a variable in the environment that it has inherited.

use course_run::limits::Clock;
use course_run::workspace::files;
use simnet::text::warn;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The environment variable that marks the processes of one submission's tests.
pub const MARKER_VAR: &str = "COURSE_GRADED_RUN";

/// How long the processes may take to end by themselves.
const TIMEOUT: Duration = Duration::from_mins(2);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Waits until no process has this `marker` in [`MARKER_VAR`]. Those that outlast the [`TIMEOUT`] are killed.
pub fn wait_for(marker: &str) {
    let clock = Clock::start();
    loop {
        let pids = marked_processes(marker);
        if pids.is_empty() {
            return;
        }
        if clock.elapsed() >= TIMEOUT {
            warn(format_args!(
                "warning: killing the processes that the tests have left running for {} s; next: look for containers with `docker ps`",
                TIMEOUT.as_secs()
            ));
            // A process may have ended in the meantime.
            let _ = Command::new("sh").args(["-c", &format!("kill -KILL {}", pids.join(" "))]).output();
            return;
        }
        #[allow(clippy::disallowed_methods, reason = "other programs run in real time")]
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn marked_processes(marker: &str) -> Vec<String> {
    let entry = format!("{MARKER_VAR}={marker}");
    let mut pids = Vec::new();
    for process in files::entries(Path::new("/proc")) {
        let environment = fs::read(process.join("environ")).unwrap_or_default();
        if environment.split(|byte| *byte == 0).any(|variable| variable == entry.as_bytes()) {
            pids.push(process.file_name().unwrap_or_default().to_string_lossy().into_owned());
        }
    }
    pids
}
