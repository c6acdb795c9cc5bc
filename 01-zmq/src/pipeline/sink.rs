//! The sink, which collects the results of one batch. Provided code.

use super::batch::{Batch, Report, Step};
use super::worker::read;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{self, Instant};
use zeromq::{PullSocket, SocketRecv};

/// Why a batch did not complete.
#[derive(Debug, Error)]
pub enum SinkError {
    /// No message arrived within this timeout.
    #[error("no message within {0:?}; are the source and the workers running?")]
    Nothing(Duration),
    /// Results are missing.
    #[error(
        "no further result within {patience:?} (received: {done}; missing: {missing}); has a worker crashed?"
    )]
    Missing {
        /// The timeout that expired.
        patience: Duration,
        /// The number of results that arrived.
        done: usize,
        /// The IDs of the first missing tasks, as text.
        missing: String,
    },
}

/// Collects the results of one batch. Passes each step to `observe`, and the reason for each ignored message
/// to `on_ignored`.
///
/// # Errors
/// Fails if no message arrives for the duration of `timeout`.
pub async fn collect(
    socket: &mut PullSocket,
    timeout: Duration,
    mut observe: impl FnMut(&Step),
    mut on_ignored: impl FnMut(String),
) -> Result<Report, SinkError> {
    let mut batch = Batch::default();
    let started = Instant::now();
    loop {
        let Ok(received) = time::timeout(timeout, socket.recv()).await else {
            return Err(timeout_error(&batch, timeout));
        };
        match read(received) {
            Ok(message) => {
                let now = u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX);
                let step = batch.take(&message, now);
                if step == Step::PassedOver {
                    on_ignored(format!("`{message}` is not an outstanding result of this batch"));
                }
                observe(&step);
            }
            Err(why) => on_ignored(why),
        }
        if let Some(report) = batch.report() {
            return Ok(report);
        }
    }
}

/// Describes what an incomplete batch still lacks when the timeout expires.
fn timeout_error(batch: &Batch, timeout: Duration) -> SinkError {
    const MAX_LISTED: usize = 10;

    let done = batch.done();
    let missing_count = batch.missing().count();
    // An incomplete batch without missing tasks has not been announced.
    if missing_count == 0 {
        if done == 0 {
            return SinkError::Nothing(timeout);
        }
        let missing = "the batch's announcement".to_string();
        return SinkError::Missing { patience: timeout, done, missing };
    }

    let listed: Vec<String> = batch.missing().take(MAX_LISTED).map(|id| id.to_string()).collect();
    let mut missing = listed.join(" ");
    if missing_count > MAX_LISTED {
        missing += &format!(" and {} more", missing_count - MAX_LISTED);
    }
    SinkError::Missing { patience: timeout, done, missing }
}
