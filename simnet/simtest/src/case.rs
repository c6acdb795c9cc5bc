//! A test case: the requests and faults that one seed generates, and the cluster that executes them.

use crate::client::{Client, Script};
use crate::coordinator::Coordinator;
use crate::history::{self, Operation};
use crate::message::{Message, Roster};
use crate::node::{Event, Node, Role};
use crate::options::Options;
use crate::server::{Host, HostOptions, Server};
use crate::service::{SERVICES, Service};
use crate::stats::Stats;
use crate::workload::{self, Arrival, Workload};
use crate::{nemesis, options};
use simnet::delay::Micros;
use simnet::fault::Scheduled;
use simnet::random::Purpose;
use simnet::sim::TimedOutput;
use simnet::text::plural;
use simnet::{Cluster, Judgement, NodeId, Random, RandomSource, Time};
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The number of messages and wake-ups that a node may always have in one simulated second.
const BASE_LOAD: usize = 20_000;
const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// A request that a client will send.
#[derive(Clone, Debug)]
pub(crate) struct Planned {
    /// The time since the start of the workload.
    pub(crate) at: Duration,
    pub(crate) client: NodeId,
    pub(crate) request: Message,
}

/// The requests and faults of one run. They are generated in advance, so that shrinking can remove some of
/// them without changing the others.
#[derive(Clone, Debug)]
pub struct Case {
    pub(crate) options: Arc<Options>,
    pub(crate) seed: u64,
    pub(crate) roster: Arc<Roster>,
    pub(crate) requests: Vec<Planned>,
    /// The faults, with times that count from the start of the workload.
    pub(crate) faults: Vec<Scheduled>,
    /// When each node under test starts.
    pub(crate) starts: Vec<Time>,
}

impl Case {
    /// Generates the case of `seed`. The options must be [valid](Options::validate).
    pub fn generate(options: &Options, seed: u64) -> Self {
        let names = options.node_names();
        let active = options.client_count();
        let services: &[&str] = if options.no_services { &[] } else { &SERVICES };
        // Every node needs a client for its final read, even if `--concurrency` gives it none.
        let roster = Arc::new(Roster::new(&names, active.max(names.len()), services));
        let clients: Vec<NodeId> = roster.clients().take(active).collect();

        let mut random = Random::new(seed, Purpose::Workload);
        let arrivals = arrivals(options, &clients, &mut random);
        let bodies = workload::requests(options, &arrivals, &mut random);
        let requests = arrivals.into_iter().zip(bodies);
        let requests =
            requests.map(|(Arrival { at, client }, request)| Planned { at, client, request }).collect();

        let mut random = Random::new(seed, Purpose::Swarm);
        let faults = nemesis::generate(options, roster.servers(), &mut random);
        let starts = start_times(names.len(), options.start_spread, &mut random);
        Case { options: Arc::new(options.clone()), seed, roster, requests, faults, starts }
    }

    /// Builds the cluster: the nodes under test, which `make` creates, then the coordinator `c0`, the
    /// clients, and the services. Clients do not retry, so they must not crash, and their links must be
    /// reliable.
    pub fn cluster<S: Server>(&self, make: impl Fn() -> S + Send + Sync + 'static) -> Cluster<Node<S>> {
        self.cluster_by_name(move |_| make())
    }

    /// Builds the cluster like [`Case::cluster`], and passes each node's name to `make`.
    pub(crate) fn cluster_by_name<S: Server>(
        &self,
        make: impl Fn(&str) -> S + Send + Sync + 'static,
    ) -> Cluster<Node<S>> {
        let Case { options, roster, .. } = self;
        let mut cluster = Cluster::new();
        let make = Arc::new(make);
        let has_topology = options.workload == Workload::Broadcast;
        // Allow each request to cause a few messages from every node to every other.
        let requests_per_second = (options.rate.millionths / 1_000_000) as usize;
        let max_load = BASE_LOAD + 4 * requests_per_second * roster.servers().len();
        let allow_extra_fields = options.allow_extra_fields;
        for (name, &starts_at) in roster.servers().iter().zip(&self.starts) {
            let make = make.clone();
            let roster = roster.clone();
            let name = name.clone();
            let host = HostOptions { starts_at, has_topology, max_load, allow_extra_fields };
            cluster
                .node(name.clone(), move || Node(Role::Server(Host::new(make(&name), roster.clone(), host))));
        }

        let topology = if has_topology { Some(options.topology.of(roster.servers())) } else { None };
        let coordinator = Coordinator::new(roster.clone(), topology, self.starts.clone(), allow_extra_fields);
        cluster.node("c0", move || Node(Role::Coordinator(coordinator.clone())));

        for (id, script) in roster.clients().zip(self.scripts()) {
            let client = Client::new(script, roster.coordinator());
            cluster.node(roster.name(id).clone(), move || Node(Role::Client(client.clone())));
        }
        for name in SERVICES.into_iter().take(roster.services().len()) {
            cluster.node(name, move || Node(Role::Service(Service::new(name))));
        }
        cluster
    }

    /// Returns what each client does.
    fn scripts(&self) -> Vec<Script> {
        let options = &*self.options;
        let final_reads =
            workload::final_reads(options, self.requests.iter().map(|planned| &planned.request));
        let final_reads: VecDeque<Message> = final_reads.iter().map(Message::new).collect();
        // An audit does not require convergence, so the nodes need time only to recover from a fault.
        let needs_no_recovery = workload::ends_with_audit(options) && options.nemesis.is_empty();
        let recovery_time =
            if final_reads.is_empty() || needs_no_recovery { Duration::ZERO } else { options.recovery_time };

        let mut scripts = Vec::new();
        for (index, client) in self.roster.clients().enumerate() {
            // An audit may have many reads, so only the first client of each node takes part.
            let is_reader = !workload::ends_with_audit(options) || index < self.roster.servers().len();
            scripts.push(Script {
                workload: options.workload,
                server: self.roster.server_of(client),
                requests: VecDeque::new(),
                timeout: options.workload.timeout(options.latency),
                final_at: options.faults_end() + recovery_time,
                final_reads: if is_reader { final_reads.clone() } else { VecDeque::new() },
                max_repeats: self.requests.len(),
            });
        }

        let first_client = self.roster.coordinator().index() + 1;
        for Planned { at, client, request } in &self.requests {
            let script = &mut scripts[client.index() - first_client];
            script.requests.push_back((*at, request.clone()));
        }
        scripts
    }

    /// Returns the faults with their times in a run whose workload has `started` at this time.
    pub(crate) fn scheduled_faults(&self, started: Time) -> impl Iterator<Item = Scheduled> {
        self.faults
            .iter()
            .map(move |fault| Scheduled { at: Micros(fault.at.0 + started.as_micros()), ..fault.clone() })
    }

    /// Returns whether every client has finished.
    pub fn is_done(&self, outputs: &[TimedOutput<Event>]) -> bool {
        // The last output of a complete run is `Finished`, so most calls need not count.
        outputs.last().is_some_and(|last| last.output == Event::Finished)
            && outputs.iter().filter(|output| output.output == Event::Finished).count()
                >= self.roster.clients().len()
    }

    /// Checks the outputs of a complete run against the rules of the workload. The statistics do not include
    /// the number of messages, because outputs do not show it.
    pub fn check(&self, outputs: &[TimedOutput<Event>]) -> (Judgement, Stats) {
        let history = self.history(outputs);
        let mut stats = self.stats(&history);
        for output in outputs {
            if let Event::Warned(warning) = &output.output {
                stats.warnings.push(warning.clone());
            }
        }
        let verdict = workload::check(&self.options, &history, &mut stats).unwrap_or_else(Judgement::Broken);
        (verdict, stats)
    }

    /// Returns the statistics that need no checker.
    pub(crate) fn stats(&self, history: &[Operation]) -> Stats {
        Stats::of(&workload::counted_operations(&self.options, history))
    }

    pub(crate) fn history(&self, outputs: &[TimedOutput<Event>]) -> Vec<Operation> {
        history::operations(&self.roster, outputs)
    }

    /// Returns the numbers of requests and faults, as in `3 requests and 1 fault`.
    pub(crate) fn size(&self) -> String {
        format!("{} and {}", plural(self.requests.len(), "request"), plural(self.faults.len(), "fault"))
    }
}

/// Chooses the time and the client of each request. As in Maelstrom, the gaps are uniformly distributed.
fn arrivals(options: &Options, clients: &[NodeId], random: &mut Random) -> Vec<Arrival> {
    if options.rate.millionths == 0 {
        return Vec::new();
    }
    // The rate is in millionths of a request per second.
    let mean_gap_ns = NANOS_PER_SECOND * 1_000_000 / options.rate.millionths;

    let mut arrivals = Vec::new();
    let mut at_ns = 0;
    while Duration::from_nanos(at_ns) < options.time_limit {
        let mut at = Duration::from_micros(at_ns / 1_000);
        if at >= options.time_limit / 2 {
            at += options.quiet_period;
        }
        arrivals.push(Arrival { at, client: *random.pick(clients) });
        at_ns += random.below(2 * mean_gap_ns);
    }
    arrivals
}

/// Chooses when each of `count` nodes starts. The first of them starts at once.
fn start_times(count: usize, spread: Duration, random: &mut Random) -> Vec<Time> {
    let delays: Vec<Duration> = (0..count).map(|_| random.duration(Duration::ZERO..spread)).collect();
    let shortest = delays.iter().copied().min().unwrap_or_default();
    delays.into_iter().map(|delay| Time::ZERO + (delay - shortest)).collect()
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let workload = options::flag_name(&self.options.workload);
        let nodes = self.roster.servers().len();
        write!(f, "{workload} on {}, with {}", plural(nodes, "node"), self.size())
    }
}
