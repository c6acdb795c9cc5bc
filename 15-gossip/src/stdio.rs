//! Runs a Rust node as a program that reads messages from stdin and prints messages to stdout. Provided code.
//!
//! If the first line has the key `now`, the node follows the step protocol of `simtest`, in simulated time.
//! Otherwise it runs in real time, as Maelstrom expects.

use crate::driver::{RustNode, Service};
use anyhow::{Context, Result, anyhow};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use simnet::Time;
use simnet::report::wall_clock;
use simtest::{Input, Server};
use std::io::{self, Write};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

/// The keys that distinguish the lines of the step protocol.
#[derive(Deserialize)]
struct Header {
    now: Option<Time>,
    seed: Option<u64>,
    body: Option<IgnoredAny>,
}

impl Header {
    fn parse(line: &str) -> Result<Self> {
        serde_json::from_str(line)
            .with_context(|| format!("each line of input must be one JSON object, got `{line}`"))
    }
}

/// Serves `service` until the end of stdin.
///
/// # Errors
/// Fails if a line cannot be parsed, or if stdout is closed.
pub fn serve(service: Service) -> Result<()> {
    let mut node = RustNode::new(service);
    let lines = read_lines();
    let Ok(first) = lines.recv() else { return Ok(()) };
    let first = first?;
    // Only the step protocol supplies the time, so without it the node needs the real clock.
    if Header::parse(&first)?.now.is_none() {
        return serve_in_real_time(&mut node, &first, &lines);
    }
    for line in [Ok(first)].into_iter().chain(lines) {
        let line = line?;
        let Header { now, seed, body } = Header::parse(&line)?;
        let input = match (body, seed) {
            (Some(_), _) => Input::Deliver(&line),
            (None, Some(seed)) => Input::Start { seed },
            (None, None) => Input::Wake,
        };
        let now = now.with_context(|| format!("`now` is missing in `{line}`"))?;
        let wake = step(&mut node, now, input)?;
        writeln!(io::stdout(), "{}", json!({"done": true, "wake": wake}))?;
    }
    Ok(())
}

fn serve_in_real_time(node: &mut RustNode, first: &str, lines: &Receiver<io::Result<String>>) -> Result<()> {
    let start = wall_clock();
    let now = || Time::ZERO + wall_clock().saturating_sub(start);
    step(node, now(), Input::Start { seed: simnet::lab::fresh_seed() })?;
    let mut wake = step(node, now(), Input::Deliver(first))?;
    loop {
        // Check the timers first, so that a steady stream of messages cannot delay them forever.
        if wake.is_some_and(|wake| wake <= now()) {
            wake = step(node, now(), Input::Wake)?;
        }

        let timeout = match wake {
            Some(wake) => wake - now(),
            None => Duration::MAX,
        };
        match lines.recv_timeout(timeout) {
            Ok(line) => wake = step(node, now(), Input::Deliver(&line?))?,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}

/// Runs one step and prints its messages. Returns the deadline of the node's earliest timer.
fn step(node: &mut RustNode, now: Time, input: Input<'_>) -> Result<Option<Time>> {
    let step = node.step(now, input).map_err(|violation| anyhow!(violation.got))?;
    for line in &step.lines {
        writeln!(io::stdout(), "{line}")?;
    }
    Ok(step.wake)
}

#[allow(clippy::disallowed_methods, reason = "stdin has no read timeout; the node stays on one thread")]
fn read_lines() -> Receiver<io::Result<String>> {
    let (sender, receiver) = mpsc::sync_channel(0);
    std::thread::spawn(move || io::stdin().lines().try_for_each(|line| sender.send(line)));
    receiver
}
