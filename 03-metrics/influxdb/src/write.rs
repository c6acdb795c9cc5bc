//! Writes deliveries with the `influxdb2` crate.

use crate::database::Database;
use crate::delivery::{Delivery, LIBRARY};
use anyhow::{Result, ensure};
use futures_util::stream;
use influxdb2::models::DataPoint;
use tokio::time::timeout;

/// The maximum number of points in one request.
pub const MAX_BATCH: usize = 5000;

/// What happened to the deliveries that were passed to [`write()`]. Each is counted exactly once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The number of points in requests that the server acknowledged.
    pub acknowledged: usize,
    /// The number of points in requests that failed or timed out.
    pub failed: usize,
    /// The number of deliveries that [`point`] rejected.
    pub refused: usize,
    /// Why the last failed request failed, or `None` if none did. After an error response, it contains the status or the
    /// server's message, as the text of the crate's error does.
    pub error: Option<String>,
}

/// Converts a delivery to a point of the measurement [`LIBRARY`].
///
/// The point has the tags `topic` and `publisher`, the integer fields `seq` and `latency_ns`, and the send time
/// as its timestamp.
///
/// # Errors
/// Fails if the topic or the publisher is empty, or contains a backslash or a newline. The crate escapes
/// commas, spaces and `=`, but would write these values unchanged, and so corrupt the line.
pub fn point(delivery: &Delivery) -> Result<DataPoint> {
    // solution: begin — Practical: build a point
    for tag in [&delivery.topic, &delivery.publisher] {
        ensure!(!tag.is_empty(), "a tag value is empty");
        ensure!(!tag.contains(['\\', '\n']), "the tag value {tag:?} contains a backslash or a newline");
    }

    let builder = DataPoint::builder(LIBRARY)
        .tag("topic", &delivery.topic)
        .tag("publisher", &delivery.publisher)
        .field("seq", delivery.seq)
        .field("latency_ns", delivery.latency_ns)
        .timestamp(delivery.sent_ns);
    Ok(builder.build()?)
    // solution: end
}

/// Writes deliveries to the database's bucket with [`influxdb2::Client::write`], and counts the outcomes.
///
/// A delivery that [`point`] rejects is left out. The others are sent in order, in as few requests of at most
/// [`MAX_BATCH`] points as possible, so nothing is sent if there are none.
///
/// A request fails if the crate returns an error, or if it takes longer than `database.timeout`. A failed
/// request is not repeated, because the experiment measures what the crate alone loses. The remaining requests
/// are still sent.
pub async fn write(database: &Database, deliveries: &[Delivery]) -> Outcome {
    // solution: begin — Practical: write in batches
    let mut outcome = Outcome::default();
    let mut points = Vec::new();
    for delivery in deliveries {
        match point(delivery) {
            Ok(point) => points.push(point),
            Err(_) => outcome.refused += 1,
        }
    }

    for batch in points.chunks(MAX_BATCH) {
        let request = database.client.write(&database.bucket, stream::iter(batch.to_vec()));
        let error = match timeout(database.timeout, request).await {
            Ok(Ok(())) => {
                outcome.acknowledged += batch.len();
                continue;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no response within {:?}", database.timeout),
        };
        outcome.failed += batch.len();
        outcome.error = Some(error);
    }
    outcome
    // solution: end
}
