//! Terminal helpers for all subcommands: progress bars, and waits that Ctrl-C can interrupt. Provided code.

use anyhow::{Context, Result};
use indicatif::{ProgressBar, ProgressStyle};
use metrics::influx::sink::Watch;
use simnet::local::stop::Stop;
use simnet::report::INVARIANT_VIOLATED;
use simnet::text::warn;
use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::interval;

/// How often the progress is updated.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// After this many updates, a message explains the wait, even if no progress bar is visible.
const UPDATES_BEFORE_NOTICE: u32 = 20;

/// Returns exit status 0 if `complete` is true, and 1 otherwise.
pub fn status_of(complete: bool) -> ExitCode {
    if complete { ExitCode::SUCCESS } else { ExitCode::from(INVARIANT_VIOLATED) }
}

/// Runs the blocking shutdown `end` of a sink on another thread, and shows its progress. Ctrl-C stops the
/// wait, and leaves the remaining lines in the spool.
pub async fn shut_down<T: Send + 'static>(
    name: &str,
    sink: Option<&Watch>,
    stop: &mut Stop,
    end: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    let mut end = spawn_blocking(end);
    let mut ticker = interval(PROGRESS_INTERVAL);
    let mut updates = 0;
    let mut interrupted = false;
    let bar = progress(Some(0), "bytes sent");
    let ended = loop {
        tokio::select! {
            ended = &mut end => break ended,
            () = stop.requested(), if !interrupted => {
                interrupted = true;
                if let Some(sink) = sink {
                    sink.hurry();
                }
            }
            _ = ticker.tick() => {
                let Some((sent, all)) = sink.map(Watch::acknowledged) else { continue };
                bar.set_length(all);
                bar.set_position(sent);
                updates += 1;
                if updates == UPDATES_BEFORE_NOTICE {
                    // Tests ignore lines that start with `still waiting for`, which a busy machine can cause.
                    bar.suspend(|| warn(format_args!(
                        "still waiting for {name} to acknowledge and persist all lines (--settle); press Ctrl-C to stop, and leave the rest on disk"
                    )));
                }
            }
        }
    };
    bar.finish_and_clear();
    ended.context("could not shut down the sink")
}

/// Creates a progress bar, or a spinner if `length` is unknown. It is hidden unless stderr is a terminal.
pub fn progress(length: Option<u64>, what: &str) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let (bar, template) = match length {
        Some(length) => {
            (ProgressBar::new(length), "{msg} {wide_bar} {human_pos} of {human_len}, {per_sec:0}, {eta} left")
        }
        None => (ProgressBar::new_spinner(), "{spinner} {human_pos} {msg}, {per_sec:0}, {elapsed}"),
    };
    let style = ProgressStyle::with_template(template).expect("both templates are well-formed");
    bar.with_message(what.to_string()).with_style(style)
}

/// Formats a count with a singular or plural noun: `1 message`, `2 messages`.
pub fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
