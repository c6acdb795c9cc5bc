//! The workloads. Each generates requests, and checks the history that results from them.

mod availability;
mod convergence;
mod counter;
mod echo;
mod final_order;
pub(crate) mod kafka;
mod keys;
mod lin_kv;
pub(crate) mod schema;
mod set;
mod txn;
mod unique_ids;

pub(crate) use availability::{AVAILABLE, counted_operations};

use crate::history::Operation;
use crate::message::Message;
use crate::options::Options;
use crate::stats::Stats;
use clap::ValueEnum;
use serde_json::{Value, json};
use simnet::{Judgement, NodeId, Random, Violation};
use std::time::Duration;

/// The number of updates with which the requests of a set or a counter end, in a run of sufficient length.
const FINAL_UPDATES: usize = 8;

/// What clients ask of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, ValueEnum)]
#[non_exhaustive]
pub enum Workload {
    /// Nodes return each request's payload
    Echo,
    /// Nodes generate globally unique ids
    UniqueIds,
    /// Every node must receive every value
    Broadcast,
    /// A grow-only set
    GSet,
    /// A grow-only counter
    GCounter,
    /// A counter that can also decrease
    PnCounter,
    /// A linearizable key-value store
    LinKv,
    /// Append-only logs with offsets
    Kafka,
    /// Transactions that read and write registers
    TxnRwRegister,
    /// Transactions that read and append to lists
    TxnListAppend,
}

/// When a request is sent, and by which client.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    /// The time since the start of the workload.
    pub(crate) at: Duration,
    pub(crate) client: NodeId,
}

/// Generates one request for each of the `arrivals`.
pub(crate) fn requests(options: &Options, arrivals: &[Arrival], random: &mut Random) -> Vec<Message> {
    let count = arrivals.len();
    match options.workload {
        Workload::Echo => echo::requests(count, random),
        Workload::UniqueIds => vec![Message::new(&json!({"type": "generate"})); count],
        Workload::Broadcast => set::requests(&set::BROADCAST, count, random),
        Workload::GSet => set::requests(&set::G_SET, count, random),
        Workload::GCounter => counter::requests(0, count, random),
        Workload::PnCounter => counter::requests(counter::MIN_DELTA, count, random),
        Workload::LinKv => lin_kv::requests(options, count, random),
        Workload::Kafka => kafka::requests(options, arrivals, random),
        Workload::TxnRwRegister => txn::requests("w", options, count, random),
        Workload::TxnListAppend => txn::requests("append", options, count, random),
    }
}

/// Returns whether request number `index` of `count` is one of the updates that end a run of a set or a
/// counter. No later request helps to spread these updates, or refreshes a node's view of `seq-kv`.
fn is_final_update(index: usize, count: usize) -> bool {
    count - index <= FINAL_UPDATES.min(count / 4)
}

/// Returns the requests with which a client reads the final state, after `requests` have been sent.
pub(crate) fn final_reads<'a>(options: &Options, requests: impl Iterator<Item = &'a Message>) -> Vec<Value> {
    match options.workload {
        Workload::Echo | Workload::UniqueIds => Vec::new(),
        Workload::Broadcast | Workload::GSet | Workload::GCounter | Workload::PnCounter => {
            vec![json!({"type": "read"})]
        }
        Workload::LinKv => lin_kv::final_reads(requests),
        Workload::Kafka => kafka::final_polls(requests),
        // The check of convergence compares one transaction per client.
        Workload::TxnRwRegister if options.convergence => txn::final_reads(requests, usize::MAX),
        Workload::TxnRwRegister | Workload::TxnListAppend => {
            txn::final_reads(requests, options.max_txn_length as usize)
        }
    }
}

/// Returns whether the final reads are an **audit**, which only looks for lost data. Maelstrom has no such
/// reads, so they do not count in the statistics, and it is enough that one node answers them.
pub(crate) fn ends_with_audit(options: &Options) -> bool {
    let has_keys =
        matches!(options.workload, Workload::LinKv | Workload::TxnRwRegister | Workload::TxnListAppend);
    has_keys && !options.convergence
}

impl Workload {
    /// Returns how long a client waits for a reply.
    pub(crate) fn timeout(self, latency: Duration) -> Duration {
        if self == Workload::LinKv {
            (latency * 10).max(Duration::from_secs(1))
        } else {
            Duration::from_secs(5)
        }
    }

    /// Returns whether `reply` has the result of a request of the type `kind`. For `lin-kv`, some errors are
    /// regular results.
    pub(crate) fn is_result(self, kind: &str, reply: &Message) -> bool {
        reply.kind() != "error" || (self == Workload::LinKv && lin_kv::is_result(kind, reply.field("code")))
    }
}

/// Checks a complete history against the rules of its workload, and adds the workload's own statistics and
/// warnings.
pub(crate) fn check(
    options: &Options,
    history: &[Operation],
    stats: &mut Stats,
) -> Result<Judgement, Violation> {
    schema::check(options, history, stats)?;

    let mut unknown = None;
    match options.workload {
        Workload::Echo => echo::check(history)?,
        Workload::UniqueIds => unique_ids::check(history)?,
        Workload::Broadcast => unknown = set::check(history, &set::BROADCAST, stats)?,
        Workload::GSet => unknown = set::check(history, &set::G_SET, stats)?,
        Workload::GCounter | Workload::PnCounter => counter::check(history)?,
        Workload::LinKv => unknown = lin_kv::check(history)?,
        Workload::Kafka => kafka::check(history)?,
        Workload::TxnRwRegister => unknown = txn::check(history, false, &options.consistency_models, stats)?,
        Workload::TxnListAppend => unknown = txn::check(history, true, &options.consistency_models, stats)?,
    }
    availability::check(options, history)?;
    if options.convergence {
        convergence::check(history, &options.consistency_models)?;
    } else if let Some(warning) = convergence::warning_if_unchecked(options) {
        stats.warnings.push(warning);
    }

    if options.rate.millionths == 0 {
        stats.warnings.push("with --rate 0, a run shows only that the nodes start and keep running".into());
    }
    match availability::missing_evidence(options, history).or(unknown) {
        Some(reason) => Ok(Judgement::Unknown(reason)),
        None => Ok(Judgement::Held),
    }
}

#[cfg(test)]
mod tests;
