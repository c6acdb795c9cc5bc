//! The operations from which the graded tests are written. Provided code.
//!
//! Clients submit their commands by themselves, one after another. A test only injects faults, and waits for
//! conditions on the inspection interface. It never assumes the timeouts of a design.

use crate::interface::{Design, Slot, Status};
use crate::node::{Observed, Output};
use crate::rules::{CONVERGENCE, PROGRESS};
use crate::setup::{Lab, Roles};
use simnet::fault::Late;
use simnet::lab::TestCase;
use simnet::random::Purpose;
use simnet::sim::FaultId;
use simnet::trace::Name;
use simnet::{Coverage, Delay, DiskOutcome, Fault, Monitor, MonitorEvent, NetworkConditions, NodeId, Nodes};
use simnet::{Random, Sim, Storm, Time, Trial, Violation};
use std::time::Duration;

/// The time within which a connected majority must answer a command, or bring a server up to date.
pub const DEADLINE: Duration = Duration::from_secs(10);

/// The number of events at which a run fails, so that a design that floods the network fails within seconds.
/// The simulator names this rule "the run ends within the event limit". A faster flood first violates its rule
/// "the number of messages in flight is bounded".
const MAX_EVENTS: u64 = 400_000;
/// The number of unapplied slots at a server above which a run fails. The invariants inspect each of them after
/// every event, so a design that proposes without end would take hours to reach [`MAX_EVENTS`].
const MAX_BACKLOG: u64 = 5_000;
/// The number of messages in flight above which a network that duplicates messages counts as congested.
const MAX_IN_FLIGHT: usize = 500;
/// The number of events between two checks for congestion.
const CONGESTION_CHECK_INTERVAL: u64 = 256;

const BOUNDED_BACKLOG: &str = "the number of unapplied slots is bounded";
const HAS_LEADER: &str = "a connected majority that receives commands has a leader";

/// Runs `test` on a new cluster, and then checks that the clients' history is linearizable.
///
/// Messages take 1 to 10 ms and may be reordered, and a sync takes up to 2 ms.
pub fn run<D: Design>(
    trial: &Trial,
    roles: Roles,
    test: impl FnOnce(&mut Harness<'_, D>),
) -> Sim<Observed<D>> {
    let sync_delay = Delay::Uniform { min_us: 100, max_us: 2_000 };
    run_with(trial, roles, NetworkConditions::default(), sync_delay, test)
}

/// Does the same as [`run`], with these network conditions and this duration of a sync.
pub fn run_with<D: Design>(
    trial: &Trial,
    roles: Roles,
    network: NetworkConditions,
    sync_delay: Delay,
    test: impl FnOnce(&mut Harness<'_, D>),
) -> Sim<Observed<D>> {
    let storm = Storm { weather: network, sync_delay, ..Storm::fault_free() };
    let case = TestCase { setup: Lab::new(roles), storm, length: DEADLINE };
    let mut sim = case.begin(trial).counting_bytes();
    let mut harness = Harness::new(&mut sim, roles);
    harness.is_being_shrunk = *trial != Trial::new(trial.seed, trial.record);
    test(&mut harness);
    case.judge(&mut sim);
    sim
}

/// A simulated cluster of the design `D`.
///
/// After an invariant has been violated, the methods that run the simulation return immediately.
pub struct Harness<'a, D: Design> {
    /// The simulation.
    pub sim: &'a mut Sim<Observed<D>>,
    /// The source of the test's random choices.
    pub random: Random,
    /// All servers.
    pub servers: Vec<NodeId>,
    /// All clients.
    pub clients: Vec<NodeId>,
    pub(crate) roles: Roles,
    is_being_shrunk: bool,
    has_relieved_congestion: bool,
}

impl<'a, D: Design> Harness<'a, D> {
    pub(crate) fn new(sim: &'a mut Sim<Observed<D>>, roles: Roles) -> Self {
        reconfigure(sim, with_limits);
        let random = Random::new(sim.seed(), Purpose::Placement);
        let servers = roles.server_ids();
        let clients = roles.client_ids();
        Harness {
            sim,
            random,
            servers,
            clients,
            roles,
            is_being_shrunk: false,
            has_relieved_congestion: false,
        }
    }

    /// Runs until `done` returns true, or for at most `within`, and returns whether it did.
    pub(crate) fn run_until(
        &mut self,
        within: Duration,
        mut done: impl FnMut(&Sim<Observed<D>>) -> bool,
    ) -> bool {
        self.run_without_congestion(&mut done, |sim, done| sim.run_until(within, done))
    }

    pub(crate) fn run_for(&mut self, length: Duration) {
        self.run_until(length, |_| false);
    }

    /// Does the same as [`run_until`](Self::run_until), but a timeout violates `rule`.
    fn must_reach(
        &mut self,
        rule: &str,
        within: Duration,
        mut done: impl FnMut(&Sim<Observed<D>>) -> bool,
    ) -> bool {
        self.run_without_congestion(&mut done, |sim, done| sim.must_reach(rule, within, done))
    }

    /// Calls `run` to wait for `done`. If duplicates congest the network, drops the messages in flight, stops
    /// duplicating, and calls `run` again. That also ends random loss and delays, and restarts the deadline. In
    /// the fault-free phase, no messages are dropped.
    ///
    /// Many correct designs answer every rejection with a retry. A network that keeps duplicating both makes
    /// their traffic grow exponentially, so that they would otherwise exceed [`MAX_EVENTS`].
    fn run_without_congestion(
        &mut self,
        done: Condition<'_, D>,
        run: impl Fn(&mut Sim<Observed<D>>, Condition<'_, D>) -> bool,
    ) -> bool {
        if !self.has_relieved_congestion {
            let mut was_congested = false;
            let is_done = run(self.sim, &mut |sim| {
                was_congested = is_congested(sim);
                was_congested || done(sim)
            });
            if !was_congested {
                return is_done;
            }
            self.has_relieved_congestion = true;
            reconfigure(self.sim, |sim| sim.with_hub(NetworkConditions::default().hub()));
            // An empty list stands for all nodes, so this fault blocks every link.
            let outage = self.sim.begin(Fault::OneWay { from: Vec::new(), to: Vec::new() });
            self.sim.run_for(Duration::from_millis(100));
            self.sim.end(outage);
        }
        run(self.sim, done)
    }

    /// Runs until every client has received `count` more responses, or has no more commands.
    pub fn must_answer_all(&mut self, count: u32) {
        self.must_answer(&self.clients.clone(), count);
    }

    /// Runs until each of `clients` has received `count` more responses, or has no more commands. Each
    /// response must arrive within the [`DEADLINE`].
    pub fn must_answer(&mut self, clients: &[NodeId], count: u32) {
        self.must_answer_within(clients, count, DEADLINE);
    }

    pub(crate) fn must_answer_within(&mut self, clients: &[NodeId], count: u32, deadline: Duration) {
        let initial_counts: Vec<u32> = clients.iter().map(|client| answered(self.sim, *client)).collect();
        let requests = self.roles.requests;
        // Wait for one more response at a time, so that each has its own deadline.
        for more in 1..=count {
            let has_more = |sim: &Sim<Observed<D>>| {
                clients.iter().zip(&initial_counts).all(|(client, initial)| {
                    let target = requests.min(initial + more);
                    answered(sim, *client) >= target
                })
            };
            if !self.must_reach(PROGRESS, deadline, has_more) {
                return;
            }
        }
    }

    /// Runs until every running server has applied all slots that any of them has applied now.
    pub fn must_converge(&mut self) {
        self.must_converge_within(DEADLINE);
    }

    pub(crate) fn must_converge_within(&mut self, deadline: Duration) {
        let target = statuses(self.sim).map(|(_, status)| status.applied).max().unwrap_or(0);
        self.must_all_apply(target, deadline);
    }

    /// Runs until every running server has applied all slots that any server has applied so far, also one that
    /// has crashed since.
    pub(crate) fn must_apply_past_decisions(&mut self, deadline: Duration) {
        let mut target = 0;
        for timed in self.sim.outputs() {
            if let Output::Applied { slot, .. } = timed.output {
                target = target.max(slot);
            }
        }
        self.must_all_apply(target, deadline);
    }

    fn must_all_apply(&mut self, target: u64, deadline: Duration) {
        self.must_reach(CONVERGENCE, deadline, |sim| {
            statuses(sim).all(|(_, status)| status.applied >= target)
        });
    }

    /// Runs until each of `servers` has applied the slots up to `slot`.
    pub fn must_apply(&mut self, servers: &[NodeId], slot: u64) {
        self.must_reach(CONVERGENCE, DEADLINE, |sim| {
            statuses(sim).all(|(server, status)| status.applied >= slot || !servers.contains(&server))
        });
    }

    /// Runs until there is a leader, and returns the one with the highest epoch. If the run fails instead,
    /// the result is the first server.
    pub fn must_have_leader(&mut self) -> NodeId {
        self.must_reach(HAS_LEADER, DEADLINE, |sim| leader(sim).is_some());
        match leader(self.sim) {
            Some((node, _)) => node,
            None => self.servers[0],
        }
    }

    /// Ends the run with a violation of `rule` unless `holds` is true.
    ///
    /// The check is skipped while a failure is being shrunk or explored, because such a run does not have the
    /// faults and delays that the test expects.
    pub fn expect(&mut self, rule: &str, holds: bool, expected: &str, got: &str) {
        if !holds && !self.is_being_shrunk {
            self.sim.violate(Violation::new(rule, expected, got));
        }
    }

    /// Returns the number of responses that `client` has received.
    pub fn answered(&self, client: NodeId) -> u32 {
        answered(self.sim, client)
    }

    /// Returns the status of `server`, or `None` if it is down or the run has failed.
    pub fn status(&self, server: NodeId) -> Option<Status<'_>> {
        status(self.sim, server)
    }

    /// Returns a slot of `server`, or `None` if the server is down or the run has failed.
    pub fn slot(&self, server: NodeId, index: u64) -> Option<Slot> {
        Some(inspect(self.sim, server)?.slot(index))
    }

    /// Returns all servers except `server`, in random order.
    pub fn others(&mut self, server: NodeId) -> Vec<NodeId> {
        let mut others = self.servers.clone();
        others.retain(|other| *other != server);
        self.random.shuffle(&mut others);
        others
    }

    /// Returns the largest number of servers that may fail without stopping the cluster.
    pub fn max_failures(&self) -> usize {
        (self.servers.len() - 1) / 2
    }

    /// Returns the name of `node`, which faults use to refer to it.
    pub fn name(&self, node: NodeId) -> Name {
        self.sim.name(node).into()
    }

    /// Returns the names of `nodes`.
    pub fn names(&self, nodes: &[NodeId]) -> Vec<Name> {
        nodes.iter().map(|node| self.name(*node)).collect()
    }

    /// Partitions `side` from all other nodes, until the fault is passed to [`Sim::end`]. In half of the
    /// cases, the blocked messages are delivered when the partition heals.
    pub fn partition(&mut self, side: &[NodeId]) -> FaultId {
        let rest: Vec<NodeId> = self.sim.nodes().filter(|node| !side.contains(node)).collect();
        self.block(Fault::Partition { sides: vec![self.names(side), self.names(&rest)] })
    }

    /// Begins a network fault. In half of the cases, the blocked messages are delivered when it ends.
    pub fn block(&mut self, fault: Fault) -> FaultId {
        let late = *self.random.pick(&[Late::Never, Late::Never, Late::InOrder, Late::Shuffled]);
        self.sim.begin_late(fault, late)
    }

    /// Crashes `server`, which loses its unsynced writes. It restarts when the fault is ended.
    pub fn crash(&mut self, server: NodeId) -> FaultId {
        self.sim.begin(Fault::Crash { node: self.name(server), disk: DiskOutcome::LoseUnsynced })
    }

    /// Crashes all of `servers` at once, and restarts them immediately.
    pub fn crash_and_restart(&mut self, servers: &[NodeId]) {
        let crashes: Vec<FaultId> = servers.iter().map(|server| self.crash(*server)).collect();
        self.end_all(crashes);
    }

    /// Pauses `node` until the fault is ended.
    pub fn pause(&mut self, node: NodeId) -> FaultId {
        self.sim.begin(Fault::Pause { node: self.name(node) })
    }

    /// Makes the clock of `node` run at `percent` percent of its normal speed, until the fault is ended.
    pub fn set_clock_speed(&mut self, node: NodeId, percent: i32) -> FaultId {
        self.sim.begin(Fault::Clock {
            node: self.name(node),
            ahead_us: 0,
            drift_ppm: (percent - 100) * 10_000,
        })
    }

    /// Ends all of `faults`.
    pub fn end_all(&mut self, faults: impl IntoIterator<Item = FaultId>) {
        for fault in faults {
            self.sim.end(fault);
        }
    }
}

/// A condition that is checked after every event.
type Condition<'a, D> = &'a mut dyn FnMut(&Sim<Observed<D>>) -> bool;

/// The monitor of [`MAX_BACKLOG`]. It is not among the invariants, because a long experiment may exceed it.
struct Backlog;

impl<D: Design> Monitor<Observed<D>> for Backlog {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Observed<D>>,
        nodes: &dyn Nodes<Observed<D>>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let MonitorEvent::Handled { node } = *event else { return Ok(()) };
        let Some(Status { applied, last_slot, .. }) = nodes.process(node).and_then(Observed::status) else {
            return Ok(());
        };
        if last_slot.saturating_sub(applied) <= MAX_BACKLOG {
            return Ok(());
        }
        Err(Violation::new(
            BOUNDED_BACKLOG,
            format!("at most {MAX_BACKLOG} slots after `applied`"),
            format!("{} has applied {applied} of {last_slot} slots", nodes.name(node)),
        ))
    }
}

/// Makes `sim` fail if the design floods the network or the log.
pub(crate) fn with_limits<D: Design>(sim: Sim<Observed<D>>) -> Sim<Observed<D>> {
    sim.with_event_limit(MAX_EVENTS).with_monitor(Backlog)
}

/// Applies a builder method to a simulation that may already be running.
fn reconfigure<D: Design>(
    sim: &mut Sim<Observed<D>>,
    change: impl FnOnce(Sim<Observed<D>>) -> Sim<Observed<D>>,
) {
    let placeholder = Sim::new(0, &simnet::Cluster::new());
    let current = std::mem::replace(sim, placeholder);
    *sim = change(current);
}

/// Returns whether the network has duplicated messages, and has too many in flight or has used a quarter of
/// the event limit.
fn is_congested<D: Design>(sim: &Sim<Observed<D>>) -> bool {
    sim.events().is_multiple_of(CONGESTION_CHECK_INTERVAL)
        && sim.tally().faults().contains_key("duplicate")
        && (sim.events() > MAX_EVENTS / 4 || sim.in_flight() > MAX_IN_FLIGHT)
}

/// Returns `node`, unless it is down or the run has failed. A handler that has panicked may have left a state
/// in which the inspection interface panics too, and that second panic would hide the first.
fn inspect<D: Design>(sim: &Sim<Observed<D>>, node: NodeId) -> Option<&Observed<D>> {
    if sim.violation().is_some() {
        return None;
    }
    sim.process(node)
}

/// Returns the status of `node`, or `None` if it is down, it is a client, or the run has failed.
pub fn status<D: Design>(sim: &Sim<Observed<D>>, node: NodeId) -> Option<Status<'_>> {
    inspect(sim, node)?.status()
}

/// Returns every running server with its status.
pub fn statuses<D: Design>(sim: &Sim<Observed<D>>) -> impl Iterator<Item = (NodeId, Status<'_>)> {
    sim.nodes().filter_map(|node| Some((node, status(sim, node)?)))
}

/// Returns the running server that leads the highest epoch, and that epoch.
pub fn leader<D: Design>(sim: &Sim<Observed<D>>) -> Option<(NodeId, u64)> {
    statuses(sim).filter_map(|(node, status)| Some((node, status.leads?))).max_by_key(|(_, epoch)| *epoch)
}

pub(crate) fn answered<D: Design>(sim: &Sim<Observed<D>>, client: NodeId) -> u32 {
    sim.process(client).map_or(0, Observed::answered)
}
