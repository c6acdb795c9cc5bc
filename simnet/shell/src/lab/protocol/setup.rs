//! The [`Setup`] trait, which describes a lab's protocol so that it can run in every world.

use super::bounds::Bounds;
use super::progress::Progress;
use crate::lab::operations::{Cadence, Latencies, LeaderFn, Log, Logger};
use crate::local::clients::gateway::Gateway;
use crate::local::wire::transport::TransportKind;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use simnet_core::adversary::Target;
use simnet_core::checked::Question;
use simnet_core::delay::Micros;
use simnet_core::monitor::{Judgement, Monitor};
use simnet_core::random::Random;
use simnet_core::sim::{Sim, TimedOutput};
use simnet_core::swarm::{NetworkConditions, Storm, Swarm};
use simnet_core::{Cluster, NodeId, Observe, Process, Tally};
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::io;
use std::time::Duration;

/// The timestamped outputs of all nodes of the setup `S`, in order.
pub type Outputs<S> = [TimedOutput<<<S as Setup>::Node as Process>::Output>];

/// The type of the [gateway](crate::local::gateway) (the adapter that turns the requests of external clients
/// into messages) for the nodes of the setup `S`.
pub type GatewayOf<S> = Gateway<<<S as Setup>::Node as Process>::Message>;

/// Describes one protocol: its cluster, workload, invariants, faults and liveness goal.
///
/// The implementing type holds the protocol's parameters, and is deserialized from the `[roles]` table of an
/// experiment file. `Default` provides the parameters for a run without a file, and `Display` describes them
/// in reports.
pub trait Setup:
    Clone + Debug + Default + Display + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// The state machine that every node runs.
    type Node: Observe<
            Message: Send + Sync,
            Timer: Send + Sync,
            Output: Debug + PartialEq + DeserializeOwned + Send + Sync,
        > + Send
        + Sync;
    /// The monitor that checks the invariants after every event.
    type Rules: Monitor<Self::Node> + Clone + Eq + Hash + Send + Sync + 'static;

    /// The protocol's name on the command line.
    const PROTOCOL: &'static str;
    /// Alternative names that `--protocol` accepts.
    const ALIASES: &'static [&'static str] = &[];
    /// The name of the graded test that runs
    /// [`TestCase::check_safety_and_liveness`](crate::lab::TestCase::check_safety_and_liveness) on many seeds.
    /// `simulate` uses it in the command that replays a failing seed.
    const STORM_TEST: &'static str;
    /// A description of the liveness goal that the cluster must reach once the faults stop.
    const GOAL: &'static str;

    /// The default transport in the worlds with real sockets. It must provide the guarantees that the
    /// protocol assumes. `--transport` overrides it.
    const TRANSPORT: TransportKind = TransportKind::Tcp;

    /// The longest round trip for which the default values of the [timers](Self::timers) are meant. On a network
    /// whose round trips take up to N times as long, an experiment's `timeout_factor` is N by default.
    const ROUND_TRIP: Duration = Duration::from_millis(20);

    /// Returns the key in `[roles]` and the field of each parameter that must grow with the network's round trips, such
    /// as a timeout or a retransmission interval. An experiment multiplies these fields by its `timeout_factor`. Leave
    /// out the durations that describe the workload.
    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        Vec::new()
    }

    /// Returns the keys of `[roles]` whose defaults follow from the timers, with those defaults. They apply to an
    /// experiment that sets no timer. The timers of `self` are already scaled, and `is_stated` returns whether the
    /// experiment sets a key such as `faults` or `roles.late`.
    fn derived_defaults(&self, is_stated: &dyn Fn(&str) -> bool) -> Vec<(&'static str, Micros)> {
        let _ = is_stated;
        Vec::new()
    }

    /// Returns the maximum size in bytes of an encoded message on `transport`. The simulator reports a larger
    /// message as a violation. Override this with a small limit to test large values without slow runs.
    fn longest_message(&self, transport: TransportKind) -> usize {
        transport.longest_message()
    }

    /// Returns whether the protocol is meant for a network with multicast. If so, `run` warns about a topology that
    /// does not set the key `multicast`.
    fn multicasts(&self) -> bool {
        false
    }

    /// Validates the parameters.
    ///
    /// # Errors
    /// The message should name the parameter, its range and its value, as in
    /// `acceptors must be 1–100, got 0`.
    fn check(&self) -> Result<(), String>;

    /// Checks that the workload is small enough to simulate. A workload that suits the worlds with real
    /// sockets may be too large for a single process.
    ///
    /// # Errors
    /// The message should name the parameters that are too large, and their limit.
    fn check_simulated(&self) -> Result<(), String> {
        Ok(())
    }

    /// If one parameter makes others ineffective, returns its key and theirs. `run` warns if the experiment sets
    /// any of the others, and a study refuses to sweep them.
    fn overridden_keys(&self) -> Option<(&'static str, &'static [&'static str])> {
        None
    }

    /// Builds the cluster. The workload is part of the nodes, which begin it in their `start` handlers.
    fn cluster(&self) -> Cluster<Self::Node>;

    /// Resizes the cluster to match the `--peers` list of a manually started node. `count` returns the number
    /// of peers with a name prefix: for example, `count("a")` counts `a1`, `a2`, and so on. The default
    /// implementation keeps the size.
    #[must_use]
    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        let _ = count;
        self
    }

    /// Creates the monitor that checks this cluster's invariants.
    fn rules(&self) -> Self::Rules;

    /// Creates the monitor for an experiment with the given network conditions and faults. `run` uses it in
    /// every world. Override this for invariants that set a deadline relative to the last fault. In generated
    /// test cases, [`recover`](Self::recover) checks such deadlines instead.
    fn rules_in(&self, storm: &Storm) -> Self::Rules {
        let _ = storm;
        self.rules()
    }

    /// Generates random parameters, such as cluster size, timeouts and workload, for one seed of a randomized
    /// test.
    fn draw(random: &mut Random) -> Self;

    /// Returns the faults that the protocol must tolerate.
    /// [`TestCase::from_seed`](crate::lab::TestCase::from_seed) fills in the node names and the duration.
    fn swarm(&self) -> Swarm;

    /// Returns the network conditions to use if the experiment has no `[network]` table. Their `fifo` also applies to
    /// a table that omits that key.
    fn default_network() -> NetworkConditions {
        NetworkConditions::default()
    }

    /// Removes the faults that the protocol's failure model excludes from `storm`, a randomly generated fault
    /// schedule. See [`keep_links_reliable`](crate::lab::keep_links_reliable) for an example.
    fn restrict_faults(&self, storm: &mut Storm) {
        let _ = storm;
    }

    /// Runs the fault injection phase for `length`. Random faults rarely strike a protocol in its most
    /// vulnerable states, so an implementation can watch the nodes here and partition or crash one at the
    /// critical moment.
    fn run_fault_phase(&self, sim: &mut Sim<Self::Node>, length: Duration) {
        sim.run_for(length);
    }

    /// Runs the fault-free phase until `done` reports that the goal is reached. Override this to check
    /// stronger guarantees, such as electing a leader within a deadline.
    fn recover(&self, sim: &mut Sim<Self::Node>, done: &mut dyn FnMut(&Sim<Self::Node>) -> bool) {
        sim.must_reach(Self::GOAL, self.liveness_timeout(), done);
    }

    /// Selects the nodes that must make progress in the fault-free phase. All other nodes stay down. `usable`
    /// lists the nodes whose storage is intact.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let _ = random;
        usable.to_vec()
    }

    /// Returns the liveness timeout: the time within which the goal must be reached once the faults stop.
    fn liveness_timeout(&self) -> Duration;

    /// Returns whether the outputs show that the workload is complete. A node that has crashed permanently
    /// does not have to finish.
    ///
    /// It is called after every output, so use the `fold` and `count` methods of [`Progress`] instead of a scan.
    ///
    /// It is also called before any node is up. "Every node that is up has decided" is true at that moment, and would end
    /// the run at once, so also require at least one output.
    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool;

    /// Applies [`is_done`](Self::is_done) to the outputs of a simulation.
    fn is_done_in<P: Process<Output = <Self::Node as Process>::Output>>(&self, sim: &Sim<P>) -> bool {
        self.is_done(&Progress::new(sim.outputs(), &|node| sim.first_output_index(node)))
    }

    /// Returns whether a run that hit its time limit with an incomplete workload has made enough progress to
    /// be reported as a success instead of as undecided.
    fn is_enough(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let _ = progress;
        false
    }

    /// The name of a coverage goal (a state that the monitor records as reached) that a simulated run must
    /// also reach before it counts as done. Use it if completion is visible only in messages, which the
    /// monitor sees, and not in outputs.
    const SETTLED: Option<&'static str> = None;

    /// For protocols with a leader: a function that returns a leader's term, view or ballot, such as
    /// `term 3`. Reports use it to list the leaders over time, and a fault can then have `node = "leader"`.
    const LEADS: Option<LeaderFn<Self::Node>> = None;

    /// Returns whether any node of this cluster can be a leader. Override this if only some workloads elect one.
    fn has_leader(&self) -> bool {
        Self::LEADS.is_some()
    }

    /// For protocols in which each of several groups has a leader: returns the group that `node` leads. The measure
    /// `failover` waits for a successor in the same group.
    fn leader_group(node: &Self::Node) -> u32 {
        let _ = node;
        0
    }

    /// Returns the logger that writes the rows of a run's operations, instead of the outputs. Only `run` calls this.
    #[doc(hidden)]
    fn operation_logger(&self) -> Option<Box<dyn Logger<Self::Node>>> {
        None
    }

    /// Returns whether `output` ends a request that did not do its job, such as a refused one. The request then counts
    /// as failed, and has no latency. A correct negative answer, such as that a key is absent, is no failure.
    fn is_failure(output: &<Self::Node as Process>::Output) -> bool {
        let _ = output;
        false
    }

    /// Returns the schedule of the senders, if it is fixed, so that a run that falls behind it gets a note.
    #[doc(hidden)]
    fn requested_cadence(&self) -> Option<Cadence> {
        None
    }

    /// A function that measures the latencies for the report. It is needed only if clients do not emit an
    /// output such as `Asked` at the start of each request.
    const LATENCIES: Option<Latencies<Self::Node>> = None;

    /// Returns the invariants that the protocol keeps only if its nodes' clocks agree, as with leases, each exactly as a
    /// violation states it. A run whose nodes share no clock reports a violation of one of them as unknown.
    fn clock_dependent_invariants(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns the invariants that a run whose nodes share no clock always reports as unknown, each exactly as a
    /// violation states it. List one if its check compares the timestamps of different nodes. A check that uses only the
    /// order of events, as that of linearizability does, need not be listed.
    fn real_time_invariants(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Checks an invariant over all outputs, such as linearizability, at the end of a run.
    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        let _ = outputs;
        Judgement::Held
    }

    /// Checks an invariant that depends on the network delay over all outputs, at the end of a run. `longest`
    /// is the maximum message delay, or `None` if messages can be lost or delayed without bound.
    fn judge_with_delay(&self, longest: Option<Duration>, outputs: &Outputs<Self>) -> Judgement {
        let _ = longest;
        self.judge(outputs)
    }

    /// Summarizes a run for the result table. `process` returns the final state of a node.
    ///
    /// Each number is a measure that a study can plot. A key that ends in `_us` is a time, and [`quotient`] computes
    /// a mean or a share. If a sentence contains a quantity, also put it into an object under the key `measures`,
    /// which the table omits.
    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Self::Node>,
    ) -> Map<String, Value>;

    /// Returns both the [verdict](Self::judge_with_delay) and the [outcome](Self::outcome) of an experiment's run. A lab
    /// overrides this if one expensive checker computes both.
    #[doc(hidden)]
    fn judge_with_outcome<'a>(
        &self,
        longest: Option<Duration>,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Self::Node>,
    ) -> (Judgement, Map<String, Value>) {
        (self.judge_with_delay(longest, outputs), self.outcome(outputs, process))
    }

    /// Returns further entries of the [outcome](Self::outcome), which depend on the messages that were sent.
    fn message_outcome(&self, tally: &Tally) -> Map<String, Value> {
        let _ = tally;
        Map::new()
    }

    /// Returns further entries of an experiment's [outcome](Self::outcome), which depend on its log of operations.
    #[doc(hidden)]
    fn operations_outcome(&self, log: &Log) -> Map<String, Value> {
        let _ = log;
        Map::new()
    }

    /// Returns how many replicas form the initial configuration, if further ones can join later. A manually
    /// started node records them in its data directory; see [`cluster`](crate::local::cluster).
    fn initial_members(&self) -> Option<usize> {
        None
    }

    /// Whether the data directory of a [replica](Self::is_replica) may record only that node, because an earlier release
    /// of the lab had no replicas. It then records the other replicas at its next start.
    const HAD_STANDALONE_REPLICAS: bool = false;

    /// Returns whether `node` replicates data with the other nodes of its role. The data directory of a
    /// replica records those nodes, whereas other roles can grow and shrink between starts. By default, the
    /// replicas are all nodes except the clients if there are [initial members](Self::initial_members), and
    /// none otherwise.
    fn is_replica(&self, node: NodeId) -> bool {
        self.initial_members().is_some() && !self.clients().contains(&node)
    }

    /// Returns the nodes that send requests. A manually started client exits when it receives its answer.
    fn clients(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Returns how long the servers may need to form their network once all of them are running. Override this if
    /// they give worse answers until then. A manually started client then waits for any server that is not running yet,
    /// and after that for this time.
    fn formation_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns whether `output` means that a client has received its answer.
    fn is_answer(output: &<Self::Node as Process>::Output) -> bool {
        let _ = output;
        false
    }

    /// Returns the cluster from which a manually started node is built. Such a node can lose its disk at any time, so it
    /// may need precautions that an experiment's nodes do not.
    fn cluster_for_manual_start(&self) -> Cluster<Self::Node> {
        self.cluster()
    }

    /// Returns a remark without which `output` would mislead. A manually started node prints its first one to stderr.
    fn remark(output: &<Self::Node as Process>::Output) -> Option<&'static str> {
        let _ = output;
        None
    }

    /// Opens the gateway through which external programs reach `node`. It is called just before the process
    /// starts, and only in worlds with real sockets.
    fn gateway(&self, node: NodeId) -> impl Future<Output = io::Result<Option<GatewayOf<Self>>>> {
        let _ = node;
        async { Ok(None) }
    }

    /// Generates the parameters for one seed of the [adversarial search](simnet_core::adversary). The protocol
    /// must be safe with them in the search's failure model.
    fn draw_for_search(random: &mut Random) -> Self {
        Self::draw(random)
    }

    /// Describes this cluster for the adversarial search. By default, the [replicas](Self::is_replica) are its
    /// servers, and the nodes of [`Bounds::may_crash`] crash.
    fn target(&self) -> Target<Self::Node> {
        let cluster = self.cluster();
        let nodes = (0..cluster.names().len() as u32).map(NodeId);
        let replicas: Vec<NodeId> = nodes.filter(|node| self.is_replica(*node)).collect();

        let setup = self.clone();
        let mut target = Target::new(&cluster, self.rules())
            .with_crashes(&self.bounds().may_crash)
            .with_judge(move |outputs| setup.judge_with_delay(None, outputs))
            .described(self.to_string());
        if !replicas.is_empty() {
            target = target.with_servers(&replicas);
        }
        if let Some(leads) = Self::LEADS
            && self.has_leader()
        {
            target = target.with_leaders(move |node| leads(node).is_some());
        }
        target
    }

    /// Returns the default parameters for model checking: the smallest cluster that exercises the hard cases
    /// of the protocol.
    fn small() -> Self;

    /// Returns the default bounds for model checking. [`Bounds::may_crash`] also identifies the nodes with
    /// durable state, which `run --kill-after` may kill.
    fn bounds(&self) -> Bounds;

    /// Returns whether a node's state is within the model checking bounds. Use it to keep the state space
    /// finite.
    fn is_within(&self, node: &Self::Node) -> bool {
        let _ = node;
        true
    }

    /// Builds the model checking problem: whether any schedule within `bounds` violates an invariant.
    fn question(&self, bounds: &Bounds) -> Question<Self::Node, Self::Rules> {
        let setup = self.clone();
        let question = Question::new(&self.cluster(), self.rules())
            .with_crashes(bounds.crashes, &bounds.may_crash)
            .with_duplicates(bounds.duplicates)
            .with_order(bounds.order)
            .within(move |node: &Self::Node| setup.is_within(node));
        match bounds.max_states {
            Some(states) => question.with_max_states(states),
            None => question,
        }
    }
}

/// Builds an [outcome](Setup::outcome) from (label, value) pairs, preserving their order.
pub fn facts<'a>(facts: impl IntoIterator<Item = (&'a str, Value)>) -> Map<String, Value> {
    facts.into_iter().map(|(what, value)| (what.to_string(), value)).collect()
}

/// Returns `dividend / divisor` for an [outcome](Setup::outcome), as a number with 3 decimal places. If `divisor`
/// is 0, the result is `null`, which is not a measure.
///
/// ```
/// assert_eq!(simnet::lab::quotient(2, 3).to_string(), "0.667");
/// assert!(simnet::lab::quotient(2, 0).is_null());
/// ```
pub fn quotient(dividend: u64, divisor: u64) -> Value {
    let divisor = u128::from(divisor);
    // Adding half of the divisor rounds to the nearest thousandth.
    let Some(thousandths) = (1_000 * u128::from(dividend) + divisor / 2).checked_div(divisor) else {
        return Value::Null;
    };
    format!("{}.{:03}", thousandths / 1_000, thousandths % 1_000).parse().unwrap_or_default()
}
