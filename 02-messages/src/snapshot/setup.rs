//! The cluster parameters, faults and liveness goals for the two snapshot workloads. Provided code.

use super::bank::Bank;
use super::computation::Computation;
use super::diffusing::Diffusing;
use super::node::{Node, Output, Pace, Plan};
use super::rules::{CLAIMED, COMPLETED, Money, Termination};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::Order;
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, in_range, keep_links_reliable, reliable_fifo};
use simnet::swarm::{NetworkConditions, Storm};
use simnet::{Cluster, NodeId, Random, RandomSource, Swarm};
use std::fmt;
use std::time::Duration;

/// Builds a fully connected cluster with one process for each element of `parts`.
fn cluster<C: Computation>(parts: Vec<(C, Plan)>, pace: Pace) -> Cluster<Node<C>> {
    let mut cluster = Cluster::new();
    let processes = parts.len() as u32;
    for (me, (computation, plan)) in (0..).zip(parts) {
        let others: Vec<NodeId> = (0..processes).filter(|other| *other != me).map(NodeId).collect();
        let make = move || Node::new(computation.clone(), others.clone(), plan, pace);
        cluster.node(format!("p{}", me + 1), make);
    }
    cluster
}

/// Returns the model checking bounds for both workloads: reliable FIFO channels and no crashes.
fn bounds() -> Bounds {
    Bounds { order: Order::Reliable, ..Bounds::default() }
}

/// Checks the ranges of the number of processes and of the workload's named `counts`.
fn check(processes: u32, counts: &[(&str, u32)]) -> Result<(), String> {
    in_range(&[("processes", processes.into(), 1..=100)])?;
    for (what, count) in counts {
        in_range(&[(what, (*count).into(), 0..=10_000)])?;
    }
    Ok(())
}

/// The parameters of the bank workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BankRoles {
    /// The number of branches, each of which is one process.
    pub branches: u32,
    /// The initial balance of each branch.
    pub money: u32,
    /// The number of transfers per branch.
    pub transfers: u32,
    /// The maximum amount of one transfer.
    pub most: u32,
    /// The number of branches that initiate snapshots.
    pub initiators: u32,
    /// The number of snapshots per initiator.
    pub snapshots: u32,
    /// The maximum interval between two transfers of a branch.
    pub turn: Micros,
    /// The maximum interval between two snapshots of an initiator.
    pub pause: Micros,
}

impl Default for BankRoles {
    fn default() -> Self {
        BankRoles {
            branches: 3,
            money: 100,
            transfers: 5,
            most: 50,
            initiators: 2,
            snapshots: 1,
            turn: Micros(5_000),
            pause: Micros(20_000),
        }
    }
}

impl fmt::Display for BankRoles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BankRoles { branches, money, transfers, most, initiators, snapshots, .. } = self;
        write!(
            f,
            "branches: {branches}, initial balance: {money}, transfers per branch: {transfers} of up to {most}; initiators: {initiators}, snapshots per initiator: {snapshots}"
        )
    }
}

impl Setup for BankRoles {
    type Node = Node<Bank>;
    type Rules = Money;

    const PROTOCOL: &'static str = "bank";
    // A stored experiment may use this name for the protocol.
    const ALIASES: &'static [&'static str] = &["snapshot"];
    const STORM_TEST: &'static str = "part_d_snapshots_add_up_in_any_weather_that_keeps_order";
    const GOAL: &'static str = COMPLETED;

    fn check(&self) -> Result<(), String> {
        if self.initiators > self.branches {
            return Err(format!(
                "initiators must be at most the number of branches ({}), got {}",
                self.branches, self.initiators
            ));
        }
        check(self.branches, &[("transfers", self.transfers), ("snapshots", self.snapshots)])
    }

    fn cluster(&self) -> Cluster<Node<Bank>> {
        let mut branches = Vec::new();
        for number in 0..self.branches {
            let snapshots = if number < self.initiators { self.snapshots } else { 0 };
            let bank = Bank::new(u64::from(self.money), self.transfers, u64::from(self.most));
            branches.push((bank, Plan::Times(snapshots)));
        }
        let pace = Pace { turn: self.turn.into(), snapshot: self.pause.into() };
        cluster(branches, pace)
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        BankRoles { branches: count("p"), initiators: self.initiators.min(count("p")), ..self }
    }

    fn rules(&self) -> Money {
        Money::new(u64::from(self.branches) * u64::from(self.money))
    }

    fn draw(random: &mut Random) -> Self {
        let branches = 1 + random.below(5) as u32;
        BankRoles {
            branches,
            money: *random.pick(&[1, 10, 1_000]),
            transfers: random.below(20) as u32,
            most: *random.pick(&[1, 5, 1_000]),
            initiators: 1 + random.below(u64::from(branches)) as u32,
            snapshots: 1 + random.below(3) as u32,
            turn: Micros(*random.pick(&[500, 5_000, 30_000])),
            pause: Micros(*random.pick(&[1, 20_000, 100_000])),
        }
    }

    fn swarm(&self) -> Swarm {
        Swarm::default()
    }

    fn default_network() -> NetworkConditions {
        reliable_fifo()
    }

    fn restrict_faults(&self, storm: &mut Storm) {
        keep_links_reliable(storm);
    }

    fn liveness_timeout(&self) -> Duration {
        let turns = Duration::from_micros(self.turn.0) * (self.transfers + 1);
        turns + Duration::from_micros(self.pause.0) * (self.snapshots + 1) + Duration::from_secs(10)
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let completed = progress.fold(|count: &mut u64, timed| {
            *count += u64::from(matches!(timed.output, Output::Completed { .. }));
        });
        *completed == u64::from(self.initiators) * u64::from(self.snapshots)
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node<Bank>>,
    ) -> Map<String, Value> {
        let mut outcome = Map::new();
        for timed in outputs {
            if let Output::Completed { snapshot, global } = &timed.output {
                let branches: Vec<u64> = global.states().copied().collect();
                let in_flight: u64 = global.in_channels().map(|transfer| transfer.0).sum();
                let total = branches.iter().sum::<u64>() + in_flight;
                let shows = json!({ "branches": branches, "on its way": in_flight, "total": total });
                outcome.insert(format!("snapshot {snapshot}"), shows);
            }
        }
        outcome
    }

    fn small() -> Self {
        BankRoles { branches: 2, money: 2, transfers: 1, most: 1, initiators: 2, ..BankRoles::default() }
    }

    fn bounds(&self) -> Bounds {
        bounds()
    }
}

/// The parameters of the termination detection workload. The first process starts with all the work, and
/// takes snapshots until one shows termination.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiffusingRoles {
    /// The number of processes, from 1 to 100.
    pub processes: u32,
    /// The total number of work units.
    pub work: u32,
    /// The maximum time for one unit of work.
    pub turn: Micros,
    /// The maximum delay between the end of one snapshot and the start of the next.
    pub pause: Micros,
}

impl Default for DiffusingRoles {
    fn default() -> Self {
        DiffusingRoles { processes: 3, work: 12, turn: Micros(5_000), pause: Micros(10_000) }
    }
}

impl fmt::Display for DiffusingRoles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DiffusingRoles { processes, work, .. } = self;
        write!(
            f,
            "processes: {processes}, work units: {work}; p1 starts with all the work and takes snapshots until one shows termination"
        )
    }
}

impl Setup for DiffusingRoles {
    type Node = Node<Diffusing>;
    type Rules = Termination;

    const PROTOCOL: &'static str = "termination";
    const STORM_TEST: &'static str = "part_d_claims_termination_in_the_end_and_never_falsely";
    const GOAL: &'static str = CLAIMED;

    fn check(&self) -> Result<(), String> {
        check(self.processes, &[("work", self.work)])
    }

    fn cluster(&self) -> Cluster<Node<Diffusing>> {
        let mut processes = Vec::new();
        for number in 0..self.processes {
            if number == 0 {
                processes.push((Diffusing::new(self.work), Plan::UntilTerminated));
            } else {
                processes.push((Diffusing::new(0), Plan::Times(0)));
            }
        }
        let pace = Pace { turn: self.turn.into(), snapshot: self.pause.into() };
        cluster(processes, pace)
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        DiffusingRoles { processes: count("p"), ..self }
    }

    fn rules(&self) -> Termination {
        Termination::default()
    }

    fn draw(random: &mut Random) -> Self {
        DiffusingRoles {
            processes: 1 + random.below(5) as u32,
            work: random.below(40) as u32,
            turn: Micros(*random.pick(&[500, 5_000, 30_000])),
            pause: Micros(*random.pick(&[1_000, 10_000, 50_000])),
        }
    }

    fn swarm(&self) -> Swarm {
        Swarm::default()
    }

    fn default_network() -> NetworkConditions {
        reliable_fifo()
    }

    fn restrict_faults(&self, storm: &mut Storm) {
        keep_links_reliable(storm);
    }

    /// Allows for the worst case, in which the work units run sequentially and each is first sent to another
    /// process.
    fn liveness_timeout(&self) -> Duration {
        let unit = Duration::from_micros(self.turn.0) + Duration::from_millis(100);
        unit * (self.work + 1) + Duration::from_micros(self.pause.0) * 2 + Duration::from_secs(10)
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        *progress.fold(|found: &mut bool, timed| *found |= matches!(timed.output, Output::Terminated(_)))
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node<Diffusing>>,
    ) -> Map<String, Value> {
        let mut outcome = Map::new();
        for timed in outputs {
            match &timed.output {
                Output::Completed { snapshot, global } => {
                    let work: Vec<u32> = global.states().copied().collect();
                    let in_flight: u32 = global.in_channels().map(|work| work.0).sum();
                    let shows = json!({ "work": work, "on its way": in_flight });
                    outcome.insert(format!("snapshot {snapshot}"), shows);
                }
                Output::Terminated(snapshot) => {
                    outcome
                        .insert("terminated".to_string(), json!(format!("detected by snapshot {snapshot}")));
                }
                Output::Recorded { .. } => {}
            }
        }
        outcome
    }

    fn small() -> Self {
        DiffusingRoles { processes: 2, work: 4, ..DiffusingRoles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds { within: "at most 2 snapshots".to_string(), ..bounds() }
    }

    fn is_within(&self, node: &Node<Diffusing>) -> bool {
        node.begun() <= 2
    }
}
