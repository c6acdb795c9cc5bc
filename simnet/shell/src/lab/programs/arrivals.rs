//! Writes the log of operations from what the clients have observed: one row for each message and client.

use super::{Arrival, Client, Programs, names};
use crate::lab::operations::{Log, Recording, RowId, Status};
use simnet_core::NodeId;

const SERVER: NodeId = NodeId(0);

/// Records a run that began at `epoch_us`, in which `clients` have finished with these `arrivals`.
pub(super) fn record<P: Programs>(
    roles: &P,
    clients: &[Client<P::Observed>],
    arrivals: &[Arrival],
    epoch_us: u64,
) -> Recording {
    let mut recording = Recording::default();
    let mut unfinished = Vec::new();
    let mut all_sent_us = Vec::new();
    for (node, name) in (1..).map(NodeId).zip(roles.clients()) {
        let Some(index) = clients.iter().position(|client| client.name == name) else {
            unfinished.push(node);
            continue;
        };
        let own = arrivals.iter().filter(|arrival| arrival.client == index);
        let timings: Vec<Timing> = own.map(|arrival| Timing::of(arrival, epoch_us)).collect();
        for timing in &timings {
            recording.outputs.add(timing.arrived_us, node, "Received");
        }
        let missed = roles.missed_messages(&clients[index].observed);
        all_sent_us = add_client(&mut recording.log, node, &timings, &missed);
    }
    if let Some(last_us) = arrivals.iter().map(|arrival| Timing::of(arrival, epoch_us).arrived_us).max() {
        recording.outputs.last_us.insert("Received".to_string(), last_us);
    }

    // A client reports only when it finishes, so none of its deliveries is known to have completed.
    for node in unfinished {
        for &sent_us in &all_sent_us {
            start(&mut recording.log, node, sent_us);
        }
    }
    recording
}

/// Returns the log of a run that began at the Unix epoch as CSV, so that a test can check it for known observations.
pub fn operations_csv<P: Programs>(roles: &P, clients: &[Client<P::Observed>]) -> String {
    let recording = record(roles, clients, &roles.summarize(clients).arrivals, 0);
    let mut csv = Vec::new();
    recording.log.write_csv(&mut csv, &names(roles)).expect("writing to memory cannot fail");
    String::from_utf8_lossy(&csv).into_owned()
}

/// The times of one message, in microseconds since the start of the run.
#[derive(Clone, Copy, Default)]
struct Timing {
    sent_us: u64,
    arrived_us: u64,
}

impl Timing {
    fn of(arrival: &Arrival, epoch_us: u64) -> Self {
        let [sent_us, latency_us] =
            [arrival.sent_ns, arrival.latency_ns].map(|ns| ns.max(0).unsigned_abs() / 1_000);
        let sent_us = sent_us.saturating_sub(epoch_us);
        Timing { sent_us, arrived_us: sent_us + latency_us }
    }
}

/// Adds the rows of one client, and returns their starts.
///
/// A lost message has taken its timestamp with it, so lost messages are spread evenly between their neighbors, and at
/// the mean interval beyond the first and the last arrival. Each fails when the next one arrives.
fn add_client(log: &mut Log, client: NodeId, timings: &[Timing], missed: &[u64]) -> Vec<u64> {
    let missed_before = |index: usize| missed.get(index).copied().unwrap_or(0);
    let first = timings.first().copied().unwrap_or_default();
    let last = timings.last().copied().unwrap_or_default();
    let intervals: u64 = (1..timings.len()).map(|index| missed_before(index) + 1).sum();
    let mean_us = last.sent_us.saturating_sub(first.sent_us) / intervals.max(1);
    let tail_us = (missed_before(timings.len()) + 1) * mean_us;
    let end_marker = Timing { sent_us: last.sent_us + tail_us, arrived_us: last.arrived_us + tail_us };

    let mut starts_us = Vec::new();
    for (index, next) in timings.iter().chain([&end_marker]).enumerate() {
        let lost = missed_before(index);
        let interval_us = match index {
            0 => mean_us,
            _ => next.sent_us.saturating_sub(timings[index - 1].sent_us) / (lost + 1),
        };
        // The distance 0 is that of `next` itself, and the end marker has no row.
        let nearest = u64::from(index == timings.len());
        for distance in (nearest..=lost).rev() {
            let sent_us = next.sent_us.saturating_sub(distance * interval_us);
            starts_us.push(sent_us);
            let row = start(log, client, sent_us);
            log.now_us = next.arrived_us;
            log.set(row, if distance == 0 { Status::Ok } else { Status::Failed });
        }
    }
    starts_us
}

fn start(log: &mut Log, client: NodeId, sent_us: u64) -> RowId {
    let kind = log.kind("Received latency");
    log.now_us = sent_us;
    log.start(kind, SERVER, Some(client))
}
