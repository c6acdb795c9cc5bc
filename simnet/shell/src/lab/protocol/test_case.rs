//! Test cases for the simulator, as used by the labs' tests, `simulate` and `run --on sim`.

use super::bounds::reliable_fifo;
use super::progress::{Folds, Progress};
use super::setup::Setup;
use simnet_core::campaign::Trial;
use simnet_core::delay::Delay;
use simnet_core::fault::{Fault, Scheduled};
use simnet_core::random::{Chance, Purpose, Random, RandomSource};
use simnet_core::sim::{Run, Sim};
use simnet_core::storage::DiskOutcome;
use simnet_core::swarm::{NetworkConditions, Storm, Swarm};
use simnet_core::{Name, NodeId};
use std::fmt;
use std::time::Duration;

/// The input of one simulated run: a cluster, its network conditions and its faults.
#[derive(Clone, Debug)]
pub struct TestCase<S> {
    /// The cluster and its workload.
    pub setup: S,
    /// The network conditions and the fault schedule.
    pub storm: Storm,
    /// The duration of the fault injection phase, in virtual time.
    pub length: Duration,
}

impl<S: Setup> TestCase<S> {
    /// Generates a test case from `seed`, with random cluster parameters, network conditions and faults.
    pub fn from_seed(seed: u64) -> Self {
        let mut random = Random::new(seed, Purpose::Swarm);
        let setup = S::draw(&mut random);
        let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
        Self::in_a_storm(setup, length, &mut random)
    }

    /// Creates a test case for `setup` with a storm: random network conditions and faults, sampled from those
    /// that [`Setup::swarm`] allows.
    pub fn in_a_storm(setup: S, length: Duration, random: &mut Random) -> Self {
        Self::in_a_storm_of(&setup.swarm(), setup, length, random)
    }

    /// Creates a test case for `setup` with random faults, sampled from those that `swarm` allows. The tests
    /// of a lab's early parts use this to exclude faults that only later parts tolerate.
    pub fn in_a_storm_of(swarm: &Swarm, setup: S, length: Duration, random: &mut Random) -> Self {
        let nodes = setup.cluster().roster().names.clone();
        let mut storm = Swarm { nodes, length, ..swarm.clone() }.generate(random);
        setup.restrict_faults(&mut storm);
        TestCase { setup, storm, length }
    }

    /// Creates a test case for `setup` that injects no faults and lasts at most 10 seconds.
    pub fn fault_free(setup: S) -> Self {
        let storm = Storm { weather: S::default_network(), ..Storm::fault_free() };
        TestCase { setup, storm, length: Duration::from_secs(10) }
    }

    /// Creates the simulation with all invariants attached, without running it. The checks that the caller adds
    /// have this test case's faults and network as their [premise](Sim::with_premise).
    pub fn begin(&self, trial: &Trial) -> Sim<S::Node> {
        self.begin_with(self.setup.rules(), trial)
    }

    /// Creates the simulation with `rules` as its invariant monitor, without running it.
    pub(crate) fn begin_with(&self, rules: S::Rules, trial: &Trial) -> Sim<S::Node> {
        let mut sim = trial.sim(&self.setup.cluster());
        if self.has_reliable_fifo_links() && self.storm.plan.faults.iter().all(only_delays) {
            sim = sim.assuming_reliable_fifo_links();
        }
        sim.with_hub(self.storm.weather.hub())
            .with_sync_delay(self.storm.sync_delay)
            .with_plan(&self.storm.plan)
            .with_monitor(rules)
            .with_premise()
            .with_max_message_bytes(self.setup.longest_message(S::TRANSPORT))
            .described(self.to_string())
    }

    /// Runs `sim` until the workload completes or [`length`](Self::length) has elapsed, and then checks its
    /// outputs. Returns whether the workload completed.
    pub fn run(&self, sim: &mut Sim<S::Node>) -> bool {
        let done = sim.run_until(self.length, self.when_done());
        self.judge(sim);
        done
    }

    /// Runs only the fault injection phase, which tests safety but not liveness.
    pub fn check_safety(&self, trial: &Trial) -> Sim<S::Node> {
        let mut sim = self.begin(trial);
        self.setup.run_fault_phase(&mut sim, self.length);
        self.judge(&mut sim);
        sim
    }

    /// Runs the fault injection phase, followed by a fault-free phase in which the cluster must reach
    /// [`Setup::GOAL`].
    pub fn check_safety_and_liveness(&self, trial: &Trial) -> Sim<S::Node> {
        let mut sim = self.begin(trial);
        self.setup.run_fault_phase(&mut sim, self.length);
        let core = self.setup.core(&self.usable(&sim), &mut Random::new(trial.seed, Purpose::Workload));
        self.stop_faults(&mut sim, &core);
        self.setup.recover(&mut sim, &mut self.when_done());
        self.judge(&mut sim);
        sim
    }

    /// Runs a **silent storm**: the [clients](Setup::clients) crash for good after a few operations, while faults
    /// are still being injected. No later request can then repair a replica that has missed the last ones. In 75% of
    /// the runs, one other node is also isolated just before, unless the links must be reliable.
    ///
    /// `sim` is the result of [`begin`](Self::begin), to which the caller may have added limits and monitors.
    ///
    /// All other nodes with intact storage take part in the fault-free phase. The workload counts as done there,
    /// so [`Setup::recover`] must check that the replicas converge. [`Setup::run_fault_phase`] is not called, because the
    /// elections that a nemesis causes would repair the replicas too.
    pub fn check_convergence(&self, mut sim: Sim<S::Node>) -> Sim<S::Node> {
        let random = &mut Random::new(sim.seed(), Purpose::Placement);
        let clients = self.setup.clients();
        let mut servers: Vec<NodeId> = sim.nodes().filter(|node| !clients.contains(node)).collect();

        self.await_client_outputs(&mut sim, random.between(0..16));
        // The planned faults rarely make a server miss only the last one or two operations.
        if !servers.is_empty() && !self.has_reliable_fifo_links() && random.happens(Chance::percent(75)) {
            sim.begin(Fault::Isolate { node: sim.name(*random.pick(&servers)).into() });
        }
        self.await_client_outputs(&mut sim, random.between(1..5));
        sim.run_for(random.duration(Duration::ZERO..Duration::from_millis(10)));
        for client in clients {
            sim.crash(client, DiskOutcome::Keep);
        }
        sim.run_for(*random.pick(&[Duration::ZERO, self.length / 20, self.length]));

        let usable = self.usable(&sim);
        servers.retain(|server| usable.contains(server));
        self.stop_faults(&mut sim, &servers);
        self.setup.recover(&mut sim, &mut |_| true);
        self.judge(&mut sim);
        sim
    }

    /// Runs until the clients have emitted `count` more outputs, or for at most [`length`](Self::length).
    fn await_client_outputs(&self, sim: &mut Sim<S::Node>, count: u64) {
        let clients = self.setup.clients();
        let mut inspected = sim.outputs().len();
        let mut emitted = 0;
        sim.run_until(self.length, |sim| {
            let new_outputs = &sim.outputs()[inspected..];
            inspected += new_outputs.len();
            emitted += new_outputs.iter().filter(|timed| clients.contains(&timed.node)).count() as u64;
            emitted >= count
        });
    }

    /// Starts the fault-free phase, in which only the nodes of `core` run.
    fn stop_faults(&self, sim: &mut Sim<S::Node>, core: &[NodeId]) {
        if self.has_reliable_fifo_links() {
            // Keep the hub (the simulated network). A new one would not know about the messages in flight, so
            // later messages could overtake them and break FIFO order.
            sim.stop_faults_keeping_hub(core);
        } else {
            sim.stop_faults(
                core,
                NetworkConditions { fifo: self.storm.weather.fifo, ..NetworkConditions::default() }.hub(),
            );
        }
    }

    /// Checks the end-of-run invariant ([`Setup::judge`]) on the outputs of a finished run.
    pub fn judge(&self, sim: &mut Sim<S::Node>) {
        // A script can delay a message for any time.
        let is_scripted = sim.results().taken.is_some();
        let longest_delay = if is_scripted { None } else { self.longest_delay() };
        sim.conclude(self.setup.judge_with_delay(longest_delay, sim.outputs()));
    }

    /// Returns the maximum message delay, or `None` if messages can be lost or delayed without bound.
    pub fn longest_delay(&self) -> Option<Duration> {
        longest_delay(&self.storm)
    }

    /// Returns whether the links are reliable and FIFO, as some papers assume. If so, they must remain FIFO
    /// in the fault-free phase.
    fn has_reliable_fifo_links(&self) -> bool {
        self.storm.weather == NetworkConditions { delay: self.storm.weather.delay, ..reliable_fifo() }
    }

    /// Returns the nodes that can run in the fault-free phase, because their storage is intact.
    fn usable(&self, sim: &Sim<S::Node>) -> Vec<NodeId> {
        let names: Vec<Name> = sim.nodes().map(|node| sim.name(node).into()).collect();
        usable(&self.storm, &names, &|node| sim.is_damaged(node))
    }

    /// Returns a condition for [`Sim::run_until`] and [`Sim::must_reach`] that holds once the workload is
    /// complete.
    ///
    /// The result is cached until a node emits an output, starts or crashes, so use the condition for only one
    /// simulation.
    pub fn when_done(&self) -> impl FnMut(&Sim<S::Node>) -> bool {
        let mut checked_counts = None;
        let mut done = false;
        let folds = Folds::default();
        move |sim| {
            let counts = Some((sim.outputs().len(), sim.starts_and_crashes()));
            if checked_counts != counts {
                checked_counts = counts;
                let life = |node| sim.first_output_index(node);
                done = self.setup.is_done(&Progress::continuing(sim.outputs(), &life, &folds));
            }
            done && S::SETTLED.is_none_or(|goal| sim.coverage().count(goal) > 0)
        }
    }
}

impl<S: Setup> fmt::Display for TestCase<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.setup, self.storm)
    }
}

/// Returns whether a fault can delay messages, but not lose them.
fn only_delays(scheduled: &Scheduled) -> bool {
    use Fault::*;
    match scheduled.fault {
        Slow { .. } | Pause { .. } | Clock { .. } => true,
        Partition { .. } | OneWay { .. } | Isolate { .. } => false,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | DiskFull { .. } | Replay { .. } => false,
    }
}

/// Returns the maximum message delay under the network conditions and faults of `storm`, or `None` if
/// messages can be lost or delayed without bound.
pub(crate) fn longest_delay(storm: &Storm) -> Option<Duration> {
    let NetworkConditions { delay, loss, straggling, .. } = storm.weather;
    let longest_us = match delay {
        Delay::Fixed { us } => us,
        Delay::Uniform { max_us, .. } => max_us,
        Delay::Exponential { .. } => return None,
    };
    let is_reliable = loss == Chance::NEVER && straggling == Chance::NEVER && storm.plan.faults.is_empty();
    if is_reliable { Some(Duration::from_micros(longest_us)) } else { None }
}

/// Returns the nodes whose storage was neither damaged nor wiped by the faults in `storm`.
fn usable(storm: &Storm, names: &[Name], is_damaged: &dyn Fn(NodeId) -> bool) -> Vec<NodeId> {
    let was_wiped = |node: NodeId| {
        let wipe = Fault::Crash { node: names[node.index()].clone(), disk: DiskOutcome::Wipe };
        storm.plan.faults.iter().any(|scheduled| scheduled.fault == wipe)
    };
    (0..names.len() as u32).map(NodeId).filter(|node| !is_damaged(*node) && !was_wiped(*node)).collect()
}
