//! The experiment of `flatbuf run` and `flatbuf node`: one publisher, and subscribers that count its samples and
//! measure their latencies. Provided code.

use super::latencies::MAX_LATENCIES;
use super::terminal::now;
use anyhow::Result;
use flatbuf::limits::Limits;
use flatbuf::pubsub::publisher::{Plan, Publisher};
use flatbuf::pubsub::stream::Heard;
use flatbuf::pubsub::subscriber::{Subscriber, Told};
use metrics::Percentiles;
use serde::{Deserialize, Serialize};
use serde_json::json;
use simnet::delay::Micros;
use simnet::lab::facts;
use simnet::lab::programs::{Arrival, Client, Programs, Summary};
use simnet::trace::Name;
use simnet::{Count, Violation};
use std::collections::VecDeque;
use std::time::Duration;

/// The invariant that a run checks.
const INVARIANT: &str =
    "a subscriber that subscribed before the first sample receives every sample exactly once, and then END";

/// The `[roles]` table of an experiment file.
#[derive(Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    subscribers: usize,
    samples: u32,
    length: u32,
    interval: Micros,
}

impl Default for Roles {
    fn default() -> Self {
        Roles { subscribers: 2, samples: 200, length: 5, interval: Micros(1000) }
    }
}

/// What one subscriber has received.
#[derive(Default, Serialize, Deserialize)]
pub struct Observed {
    received: u64,
    missed: u64,
    /// The subscriber's counters as text, if they violate the invariant.
    failure: Option<String>,
    /// The size of all samples' buffers.
    sample_bytes: u64,
    /// The size of the END marker's buffer.
    end_bytes: u64,
    /// The most recent samples.
    timings: VecDeque<Timing>,
}

#[derive(Serialize, Deserialize)]
struct Timing {
    sent_ns: i64,
    latency_ns: i64,
    /// The number of samples that were missed directly before this one.
    #[serde(default)]
    missed: u64,
}

impl Programs for Roles {
    const LAB: &'static str = "04-flatbuf";
    const SERVER: &'static str = "publisher";

    type Server = Publisher;
    type Observed = Observed;

    fn check(&self) -> Result<(), String> {
        if !(1..=100).contains(&self.subscribers) {
            return Err(format!("invalid subscribers = {}: expected 1 to 100", self.subscribers));
        }
        if self.samples > 10_000_000 {
            return Err(format!("invalid samples = {}: expected at most 10000000", self.samples));
        }
        if self.length > 100_000 {
            return Err(format!("invalid length = {}: expected at most 100000", self.length));
        }
        Ok(())
    }

    fn clients(&self) -> Vec<Name> {
        (1..=self.subscribers).map(|number| format!("s{number}").into()).collect()
    }

    async fn bind(&self, endpoint: &str, timeout: Duration) -> Result<(Publisher, String)> {
        let publisher = Publisher::bind(endpoint, timeout).await?;
        let endpoint = publisher.endpoint.clone();
        Ok((publisher, endpoint))
    }

    async fn serve(&self, publisher: &mut Publisher, _timeout: Duration) -> Result<()> {
        publisher.wait_for(self.subscribers).await?;
        let name = "DATA".to_string();
        let plan = Plan { samples: self.samples, length: self.length, name, interval: self.interval.into() };
        Ok(publisher.publish(&plan, now, |_| {}).await?)
    }

    async fn observe(&self, endpoint: &str, timeout: Duration) -> Result<Observed> {
        let mut subscriber = Subscriber::connect(endpoint, Limits::default(), timeout).await?;
        let mut observed = Observed::default();
        let max_timings = MAX_LATENCIES / self.subscribers;
        let stream = subscriber.follow(now, |event| observed.record(&event, max_timings)).await?;

        observed.received = stream.received;
        observed.missed = stream.missed;
        let is_complete = stream.ended
            && stream.received == u64::from(self.samples)
            && (stream.missed, stream.again, stream.odd, stream.refused) == (0, 0, 0, 0);
        if !is_complete {
            observed.failure = Some(format!("{stream}, END received: {}", stream.ended));
        }
        Ok(observed)
    }

    fn summarize(&self, clients: &[Client<Observed>]) -> Summary {
        let mut summary = Summary::default();
        let mut samples = Count::default();
        let mut ends = Count::default();
        let mut missed = 0;
        for (index, Client { name, observed, .. }) in clients.iter().enumerate() {
            samples += Count { count: observed.received, bytes: observed.sample_bytes };
            ends += Count { count: 1, bytes: observed.end_bytes };
            missed += observed.missed;
            for &Timing { sent_ns, latency_ns, .. } in &observed.timings {
                summary.arrivals.push(Arrival { client: index, sent_ns, latency_ns });
            }
            if let Some(failure) = &observed.failure {
                summary.violations.push(Violation {
                    rule: INVARIANT.to_string(),
                    expected: format!("{} samples and END", self.samples),
                    got: format!("{name}: {failure}"),
                });
            }
        }
        summary.messages.extend([("Topic", samples), ("END", ends)]);

        let mut latencies: Vec<f64> =
            summary.arrivals.iter().map(|arrival| arrival.latency_ns as f64).collect();
        let latency_ns = Percentiles::of(&mut latencies);
        summary.outcome = facts([
            ("samples", json!(self.samples)),
            ("received", json!(samples.count)),
            ("missed", json!(missed)),
            ("sample_bytes", json!(samples.bytes.div_ceil(samples.count.max(1)))),
            ("latency_p50_us", json!(latency_ns.map(|ns| ns.p50 as i64 / 1000))),
            ("latency_p90_us", json!(latency_ns.map(|ns| ns.p90 as i64 / 1000))),
            ("latency_p99_us", json!(latency_ns.map(|ns| ns.p99 as i64 / 1000))),
            ("latency_max_us", json!(latency_ns.map(|ns| ns.max as i64 / 1000))),
        ]);
        summary
    }

    fn missed_messages(&self, observed: &Observed) -> Vec<u64> {
        // A corrupt sequence number looks like a gap at first, so the final count limits each gap.
        let mut remaining = observed.missed.min(self.samples.into());
        let mut missed = Vec::new();
        for timing in &observed.timings {
            let count = timing.missed.min(remaining);
            missed.push(count);
            remaining -= count;
        }
        missed.push(remaining);
        missed
    }
}

impl Observed {
    /// Records the size and latency of a message, and keeps at most `max_timings` latencies.
    fn record(&mut self, event: &Told<'_>, max_timings: usize) {
        let Told::Sample { frame, heard, latency, .. } = event else { return };
        let Heard::Sample { missed } = *heard else {
            self.end_bytes = frame.len() as u64;
            return;
        };

        self.sample_bytes += frame.len() as u64;
        if let Some(latency_ns) = *latency {
            if self.timings.len() == max_timings {
                self.timings.pop_front();
            }
            let sent_ns = now().cast_signed().saturating_sub(latency_ns);
            self.timings.push_back(Timing { sent_ns, latency_ns, missed });
        }
    }
}
