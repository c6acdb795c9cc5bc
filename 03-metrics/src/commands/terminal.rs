//! Functions of all programs at a terminal: they show progress, and wait until done or interrupted.

use anyhow::{Context, Result};
use indicatif::{ProgressBar, ProgressStyle};
use metrics::influx::sink::Watch;
use simnet::local::stop::Stop;
use simnet::report::BROKEN;
use simnet::text::warn;
use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::interval;

/// How often the progress is updated.
const LOOK: Duration = Duration::from_millis(100);
/// After so many updates a wait is explained, even if no bar is visible.
const LONG: u32 = 10;

/// The exit status of a program that has succeeded, such as by delivering all its points, or not.
pub fn status_of(complete: bool) -> ExitCode {
    if complete { ExitCode::SUCCESS } else { ExitCode::from(BROKEN) }
}

/// Waits until a sink has ended, which blocks, and shows its progress. Ctrl-C ends the wait, and leaves the rest in the spool.
pub async fn ends<T: Send + 'static>(
    name: &str,
    sink: Option<&Watch>,
    stop: &mut Stop,
    end: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    let mut end = spawn_blocking(end);
    let (mut look, mut looks, mut hurried) = (interval(LOOK), 0, false);
    let bar = progress(Some(0), "bytes sent");
    let ended = loop {
        tokio::select! {
            ended = &mut end => break ended,
            () = stop.asked(), if !hurried => {
                hurried = true;
                sink.iter().for_each(|sink| sink.hurry());
            }
            _ = look.tick() => {
                let Some((sent, all)) = sink.map(Watch::acknowledged) else { continue };
                bar.set_length(all);
                bar.set_position(sent);
                looks += 1;
                if looks == LONG {
                    bar.suspend(|| warn(format_args!(
                        "{name}: waiting until the server has all of it, and had the time to write it (--settle); Ctrl-C leaves the rest in the spool"
                    )));
                }
            }
        }
    };
    bar.finish_and_clear();
    ended.context("the end of a sink has failed")
}

/// A progress bar, or a count if the total is unknown; only on a terminal.
pub fn progress(length: Option<u64>, what: &str) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let (bar, template) = match length {
        Some(length) => {
            (ProgressBar::new(length), "{msg} {wide_bar} {human_pos} of {human_len}, {per_sec}, {eta} left")
        }
        None => (ProgressBar::new_spinner(), "{spinner} {human_pos} {msg}, {per_sec}, {elapsed}"),
    };
    let style = ProgressStyle::with_template(template).expect("both templates are well-formed");
    bar.with_message(what.to_string()).with_style(style)
}

/// `1 message`, `2 messages`.
pub fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
