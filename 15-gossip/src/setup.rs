//! The [`Setup`] that runs the Rust nodes in every world, with the clients and checkers of `simtest`. Provided
//! code.

use crate::driver::{RustNode, Service};
use crate::runner::name;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::{Bounds, Latencies, Outputs, Progress, Setup, facts, in_range};
use simnet::trace::Name;
use simnet::{
    Chance, Cluster, Coverage, Fault, Judgement, Monitor, MonitorEvent, NodeId, Nodes, Random, Sim, Storm,
    Swarm, Time, Violation,
};
use simtest::{Case, Event, Node, Options};
use std::fmt;
use std::time::Duration;

/// The `[roles]` table of an experiment. The nodes are `n0`, `n1`, …, and their clients are `c1`, `c2`, ….
/// The coordinator `c0` starts the clients once all nodes are up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Roles {
    /// The service that the nodes provide.
    pub workload: Service,
    /// The number of nodes.
    pub nodes: u64,
    /// The average number of requests per second, over all clients.
    pub rate: u64,
    /// How long the clients send requests.
    pub duration: Micros,
    /// The time between the last request and the final reads. All faults must end well before it does.
    pub recovery: Micros,
    /// The seed of the clients' requests.
    pub requests_seed: u64,
}

impl Default for Roles {
    fn default() -> Self {
        let duration = Micros(1_000_000);
        let recovery = Micros(5_000_000);
        Roles { workload: Service::Broadcast, nodes: 3, rate: 20, duration, recovery, requests_seed: 0 }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { workload, nodes, rate, duration, .. } = self;
        write!(f, "{} on {nodes} nodes, {rate} requests per second for {duration}", name(workload))
    }
}

impl Roles {
    fn case(&self) -> Case {
        let workload = name(&self.workload);
        let nodes = self.nodes;
        let rate = self.rate;
        // All nodes start at once, because the times of an experiment's faults count from the start of the run.
        let mut flags = format!(
            "-w {workload} --node-count {nodes} --rate {rate} --time-limit 1 --no-services --allow-extra-fields \
             --start-spread 0"
        );
        if self.workload == Service::TxnRwRegister {
            flags += " --consistency-models read-committed --convergence";
        }
        let mut options: Options = flags.parse().expect("`check` has validated the parameters");
        options.time_limit = Duration::from_micros(self.duration.0);
        options.recovery_time = Duration::from_micros(self.recovery.0);
        Case::generate(&options, self.requests_seed)
    }
}

/// Stops a run if a node breaks the wire protocol. Unlike [`simtest::Rules`], it lets the coordinator wait for
/// the nodes without a deadline, because they may be started by hand.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rules;

impl Monitor<Node<RustNode>> for Rules {
    fn check(
        &mut self,
        _: Time,
        event: &MonitorEvent<'_, Node<RustNode>>,
        _: &dyn Nodes<Node<RustNode>>,
        _: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Output { node: reporter, output: Event::Failed { node, violation } }
                if reporter == node =>
            {
                Err(violation.clone())
            }
            _ => Ok(()),
        }
    }
}

impl Setup for Roles {
    type Node = Node<RustNode>;
    type Rules = Rules;

    const PROTOCOL: &'static str = "gossip";
    const STORM_TEST: &'static str = "part_e_all_services_converge_after_any_storm";
    const GOAL: &'static str = "every client finishes its requests and its final read";

    /// Times each request from its invocation to its reply. No workload expects an error, so that is a failure.
    const LATENCIES: Option<Latencies<Self::Node>> = Some(|event, watch| {
        let MonitorEvent::Output { node, output } = *event else { return };
        match output {
            // A client has one request at a time.
            Event::Invoked { .. } => watch.start_anew(node),
            Event::Replied(reply) if reply.kind() == "error" => watch.abandon(node),
            Event::Replied(_) => watch.stop("request", node, node),
            Event::TimedOut { .. } => watch.abandon(node),
            _ => {}
        }
    });
    const ROUND_TRIP: Duration = Duration::from_millis(40);

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("nodes", self.nodes, 1..=100),
            ("rate", self.rate, 1..=1_000),
            ("duration in milliseconds", self.duration.0 / 1_000, 1..=600_000),
            ("recovery in milliseconds", self.recovery.0 / 1_000, 0..=600_000),
        ])
    }

    fn cluster(&self) -> Cluster<Self::Node> {
        let service = self.workload;
        self.case().cluster(move || RustNode::new(service))
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { nodes: u64::from(count("n")), ..self }
    }

    fn rules(&self) -> Rules {
        Rules
    }

    fn draw(random: &mut Random) -> Self {
        let services = [Service::Broadcast, Service::GSet, Service::PnCounter, Service::TxnRwRegister];
        let workload = *random.pick(&services);
        let nodes = random.between(2..6);
        Roles { workload, nodes, rate: 50, requests_seed: random.bits(), ..Roles::default() }
    }

    fn swarm(&self) -> Swarm {
        Swarm::default()
    }

    /// Keeps only the faults of links between nodes, because clients neither retry nor deduplicate.
    fn restrict_faults(&self, storm: &mut Storm) {
        storm.weather.loss = Chance::NEVER;
        storm.weather.duplication = Chance::NEVER;
        storm.plan.faults.retain_mut(|scheduled| restrict_to_nodes(&mut scheduled.fault));
    }

    fn liveness_timeout(&self) -> Duration {
        Duration::from_micros(self.duration.0 + self.recovery.0) + Duration::from_secs(30)
    }

    /// Also judges the outputs here, as a check of the fault-free phase. The checkers demand convergence, so a run
    /// may be shrunk only by removing faults, not by dropping messages.
    fn recover(&self, sim: &mut Sim<Self::Node>, done: &mut dyn FnMut(&Sim<Self::Node>) -> bool) {
        if sim.must_reach(Self::GOAL, self.liveness_timeout(), done)
            && let Judgement::Broken(violation) = self.judge(sim.outputs())
        {
            sim.violate(violation);
        }
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let finished =
            progress.fold(|count: &mut u64, timed| *count += u64::from(timed.output == Event::Finished));
        *finished >= self.nodes
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        let (judgement, _) = self.judge_with_outcome(None, outputs, &|_| None);
        judgement
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Self::Node>,
    ) -> Map<String, Value> {
        let (_, outcome) = self.judge_with_outcome(None, outputs, process);
        outcome
    }

    fn judge_with_outcome<'a>(
        &self,
        _: Option<Duration>,
        outputs: &Outputs<Self>,
        _: &dyn Fn(NodeId) -> Option<&'a Self::Node>,
    ) -> (Judgement, Map<String, Value>) {
        let (mut judgement, stats) = self.case().check(outputs);
        // The checkers need the final reads. A run that ends before them is reported as unfinished.
        if !self.is_done(&Progress::new(outputs, &|_| None)) {
            judgement = Judgement::Held;
        }

        let mut outcome = vec![("operations", json!(stats.operations)), ("ok", json!(stats.ok))];
        if let Some(latency) = stats.stable_latency {
            outcome.push(("max stable latency (ms)", json!(latency.max.as_millis())));
        }
        (judgement, facts(outcome))
    }

    fn clients(&self) -> Vec<NodeId> {
        // There is one client per node. Their IDs follow those of the nodes and the coordinator.
        (self.nodes + 1..=2 * self.nodes).map(|id| NodeId(id as u32)).collect()
    }

    fn is_answer(output: &Event) -> bool {
        *output == Event::Finished
    }

    fn small() -> Self {
        Roles { nodes: 2, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds { max_states: Some(100_000), ..Bounds::default() }
    }
}

/// Removes the clients from the `names` that a fault affects, and returns whether any node is left.
fn remove_clients(names: &mut Vec<Name>) -> bool {
    names.retain(|name| name.starts_with('n'));
    !names.is_empty()
}

/// Removes the clients from `fault`, and returns whether it still cuts or slows links between nodes.
fn restrict_to_nodes(fault: &mut Fault) -> bool {
    use Fault::*;
    match fault {
        Partition { sides } => sides.iter_mut().all(remove_clients),
        OneWay { from, to } | Slow { from, to, .. } => remove_clients(from) && remove_clients(to),
        Isolate { .. } | Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | Pause { .. } => false,
        DiskFull { .. } | Clock { .. } | Replay { .. } => false,
    }
}
