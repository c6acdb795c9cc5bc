//! Efficiency measurements and their budgets. Provided code.
//!
//! Every measurement is a simulated run in which each message takes exactly 2 ms, syncs are instant, and
//! clients write values of 100 bytes to 8 keys.

use crate::harness::{self, Harness};
use crate::interface::Design;
use crate::node::Observed;
use crate::setup::Roles;
use crate::workload::Workload;
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::{Count, Delay, NetworkConditions, NodeId, Sim, Trial};
use std::fmt;
use std::time::Duration;

/// The one-way delay of every message.
const DELAY_US: u64 = 2_000;
/// The number of commands per client over which a cost is averaged.
const SAMPLE: u32 = 100;
/// The number of commands after which a log without compaction far exceeds the budgets.
const LONG_LOG: u32 = 1_000;
/// The number of slots between snapshots.
const SNAPSHOT_EVERY: u64 = 50;
/// The number of seeds whose median failover time the [`table`] shows.
const FAILOVER_SEEDS: u64 = 9;

/// A cost of a design.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cost {
    /// The messages between all nodes per command of a single client, including heartbeats.
    MessagesPerRequest,
    /// The bytes in those messages.
    BytesPerRequest,
    /// The mean latency of a single client, in milliseconds.
    Latency,
    /// The mean latency of 10 concurrent clients, in milliseconds.
    LatencyUnderLoad,
    /// The messages per second while no client has a command.
    IdleMessages,
    /// The time from the leader's crash until a new command has been answered, in milliseconds.
    Failover,
    /// The largest number of bytes on any server's disk during 1,000 commands, with one server down.
    DiskBytes,
    /// The bytes that a server receives to catch up after it has missed 1,000 commands.
    CatchUpBytes,
}

/// A measured number, in tenths.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Figure(u64);

impl Figure {
    fn whole(number: u64) -> Self {
        Figure(number * 10)
    }

    /// Returns `total / count`, rounded to the nearest tenth.
    fn ratio(total: u64, count: u64) -> Self {
        Figure((total * 10 + count / 2) / count)
    }

    fn to_json(self) -> Value {
        self.to_string().parse().expect("a decimal number is valid JSON")
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 % 10 {
            0 => write!(f, "{}", self.0 / 10),
            tenths => write!(f, "{}.{tenths}", self.0 / 10),
        }
    }
}

/// Each cost, with the figure that [`table`] measures for the reference solution, in tenths. A starter has no
/// reference solution to measure, so the figures are constants, which a test in `solutions/designs` checks.
const REFERENCE: [(Cost, Figure); 8] = [
    (Cost::MessagesPerRequest, Figure(63)),
    (Cost::BytesPerRequest, Figure(3_420)),
    (Cost::Latency, Figure(80)),
    (Cost::LatencyUnderLoad, Figure(80)),
    (Cost::IdleMessages, Figure(400)),
    (Cost::Failover, Figure(3_120)),
    (Cost::DiskBytes, Figure(64_520)),
    (Cost::CatchUpBytes, Figure(8_580)),
];

impl Cost {
    /// Measures this cost in a cluster of `servers` servers. The run ends with a violation if the cost exceeds
    /// its budget.
    pub fn check<D: Design>(self, trial: &Trial, servers: u32) -> Sim<Observed<D>> {
        self.run(trial, servers, |cluster| self.expect_within_budget(cluster, ""))
    }

    /// Does the same as [`check`](Self::check), after the first leader has been replaced and has restarted. A
    /// client then cannot find the leader by always trying the same server first.
    pub fn check_after_failover<D: Design>(self, trial: &Trial, servers: u32) -> Sim<Observed<D>> {
        self.run(trial, servers, |cluster| {
            let leader = cluster.must_have_leader();
            let crash = cluster.crash(leader);
            cluster.must_answer_all(10);
            cluster.sim.end(crash);
            // The restarted server may cause one more election, which is not measured.
            cluster.run_for(Duration::from_secs(2));
            cluster.must_answer_all(10);
            self.expect_within_budget(cluster, ", some time after a change of leader");
        })
    }

    /// Measures this cost, and compares it with the budget. `occasion` ends the report's description of the budget.
    fn expect_within_budget<D: Design>(self, cluster: &mut Harness<'_, D>, occasion: &str) {
        let figure = self.figure(cluster);
        let servers = cluster.roles.servers;
        let label = self.label();
        let budget = Figure::whole(self.budget(servers));
        let expected = format!("at most {budget} {label}, with {servers} servers{occasion}");
        let rule = "(12) a design stays within the efficiency budgets";
        cluster.expect(rule, figure <= budget, &expected, &format!("{figure} {label}"));
    }

    fn label(self) -> &'static str {
        match self {
            Cost::MessagesPerRequest => "messages per request",
            Cost::BytesPerRequest => "bytes per request",
            Cost::Latency => "ms per request",
            Cost::LatencyUnderLoad => "ms per request under load",
            Cost::IdleMessages => "messages per idle second",
            Cost::Failover => "ms to fail over",
            Cost::DiskBytes => "bytes on disk",
            Cost::CatchUpBytes => "bytes to catch up",
        }
    }

    fn budget(self, servers: u32) -> u64 {
        let followers = u64::from(servers) - 1;
        match self {
            Cost::MessagesPerRequest => 4 * followers + 2,
            Cost::BytesPerRequest => 400 * followers + 200,
            Cost::Latency => 5 * DELAY_US / 1_000,
            Cost::LatencyUnderLoad => 7 * DELAY_US / 1_000,
            Cost::IdleMessages => 100 * followers,
            Cost::Failover => 2_000,
            Cost::DiskBytes | Cost::CatchUpBytes => 50_000,
        }
    }

    /// Starts the cluster in which this cost is measured, and passes it to `measure`.
    fn run<D: Design>(
        self,
        trial: &Trial,
        servers: u32,
        measure: impl FnOnce(&mut Harness<'_, D>),
    ) -> Sim<Observed<D>> {
        let clients = if self == Cost::LatencyUnderLoad { 10 } else { 1 };
        let roles = Roles::new(servers, clients).workload(Workload::Overwrite).snapshot_every(SNAPSHOT_EVERY);
        let roles = Roles { keys: 8, value_bytes: 100, think_time: Micros(0), ..roles };
        let roles = match self {
            Cost::IdleMessages => roles.requests(10),
            Cost::CatchUpBytes => roles.requests(LONG_LOG),
            _ => roles,
        };
        let network =
            NetworkConditions { delay: Delay::Fixed { us: DELAY_US }, ..NetworkConditions::default() };
        harness::run_with(trial, roles, network, Delay::NONE, |cluster| {
            // The first election, and the clients' search for the leader, are not measured.
            cluster.must_answer_all(10);
            measure(cluster);
        })
    }

    /// Measures this cost in a cluster that has a leader.
    fn figure<D: Design>(self, cluster: &mut Harness<'_, D>) -> Figure {
        match self {
            Cost::MessagesPerRequest => Figure::ratio(sample(cluster).sent.count, SAMPLE.into()),
            Cost::BytesPerRequest => Figure::ratio(sample(cluster).sent.bytes, SAMPLE.into()),
            Cost::Latency | Cost::LatencyUnderLoad => {
                Figure::ratio(sample(cluster).duration_us, 1_000 * u64::from(SAMPLE))
            }
            Cost::IdleMessages => idle_messages(cluster),
            Cost::Failover => failover(cluster),
            Cost::DiskBytes => disk_bytes(cluster),
            Cost::CatchUpBytes => catch_up_bytes(cluster),
        }
    }

    /// Returns the median cost with 3 servers, or `None` if a run violates an invariant.
    fn measure<D: Design>(self) -> Option<Figure> {
        let seeds = if self == Cost::Failover { FAILOVER_SEEDS } else { 1 };
        let mut figures = Vec::new();
        for seed in 0..seeds {
            let sim =
                self.run::<D>(&Trial::new(seed, false), 3, |cluster| figures.push(self.figure(cluster)));
            if sim.violation().is_some() {
                return None;
            }
        }
        figures.sort_unstable();
        simnet::report::percentile(&figures, 50)
    }
}

/// Measures all costs of `D` with 3 servers, and lists each with the reference solution's and the budget. A
/// cost is `null` if its run violates an invariant.
pub fn table<D: Design>() -> Value {
    let mut rows = Map::new();
    for (cost, reference) in REFERENCE {
        let yours = cost.measure::<D>().map(Figure::to_json);
        let row = json!({ "yours": yours, "reference": reference.to_json(), "budget": cost.budget(3) });
        rows.insert(cost.label().to_string(), row);
    }
    Value::Object(rows)
}

/// Returns the messages that the nodes have sent to the receivers that `is_receiver` selects. Messages from a
/// node to itself are free.
fn traffic<D: Design>(cluster: &Harness<'_, D>, is_receiver: impl Fn(NodeId) -> bool) -> Count {
    let mut total = Count::default();
    for ((from, to, _), count) in cluster.sim.tally().by_pair() {
        if from != to && is_receiver(to) {
            total += count;
        }
    }
    total
}

/// The traffic and the duration of [`SAMPLE`] commands per client.
struct Measurement {
    sent: Count,
    duration_us: u64,
}

/// Runs and measures [`SAMPLE`] commands per client.
fn sample<D: Design>(cluster: &mut Harness<'_, D>) -> Measurement {
    let before = traffic(cluster, |_| true);
    let start = cluster.sim.now();
    cluster.must_answer_all(SAMPLE);
    let after = traffic(cluster, |_| true);
    let sent = Count { count: after.count - before.count, bytes: after.bytes - before.bytes };
    Measurement { sent, duration_us: cluster.sim.now().as_micros() - start.as_micros() }
}

fn idle_messages<D: Design>(cluster: &mut Harness<'_, D>) -> Figure {
    const SECONDS: u64 = 5;
    cluster.sim.run_for(Duration::from_secs(1));
    let before = traffic(cluster, |_| true).count;
    cluster.sim.run_for(Duration::from_secs(SECONDS));
    Figure::ratio(traffic(cluster, |_| true).count - before, SECONDS)
}

fn failover<D: Design>(cluster: &mut Harness<'_, D>) -> Figure {
    let leader = cluster.must_have_leader();
    cluster.crash(leader);
    let start = cluster.sim.now();
    // The client has just received a response, so the old leader never receives its next command.
    cluster.must_answer_all(1);
    Figure::whole((cluster.sim.now() - start).as_millis() as u64)
}

fn disk_bytes<D: Design>(cluster: &mut Harness<'_, D>) -> Figure {
    let leader = cluster.must_have_leader();
    let follower = cluster.others(leader)[0];
    cluster.crash(follower);
    let mut peak: usize = 0;
    for _ in 0..LONG_LOG / 10 {
        cluster.must_answer_all(10);
        for server in &cluster.servers {
            peak = peak.max(cluster.sim.stored_bytes(*server));
        }
    }
    Figure::whole(peak as u64)
}

fn catch_up_bytes<D: Design>(cluster: &mut Harness<'_, D>) -> Figure {
    let leader = cluster.must_have_leader();
    let follower = cluster.others(leader)[0];
    let crash = cluster.crash(follower);
    cluster.must_answer_all(LONG_LOG);
    let before = traffic(cluster, |to| to == follower).bytes;
    cluster.sim.end(crash);
    cluster.must_converge();
    Figure::whole(traffic(cluster, |to| to == follower).bytes - before)
}
