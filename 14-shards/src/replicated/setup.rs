//! The parameters of Raft groups in a run, and the faults that target their leaders. Provided code.

use super::batch::Batched;
use super::links::Numbering;
use crate::node::Node;
use serde::{Deserialize, Serialize};
use simnet::delay::Micros;
use simnet::lab::in_range;
use simnet::random::Purpose;
use simnet::{Cluster, DiskOutcome, Fault, NodeId, Random, RandomSource, Sim};
use std::time::Duration;

/// The `[roles.raft]` table of an experiment file. The members of group 2 are named `g2m1`, `g2m2`, …, and the
/// directory is group 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Raft {
    /// The number of members in each group.
    pub members: u32,
    /// The minimum election timeout, which is 3 heartbeat intervals. A client probes a group that has not replied
    /// after a quarter of this time, as the gateway does.
    pub election: Micros,
    /// See [`raft::Pace::keep`].
    pub keep: u64,
}

impl Default for Raft {
    fn default() -> Self {
        let pace = raft::Pace::default();
        Raft { members: 3, election: pace.election.into(), keep: pace.keep }
    }
}

impl Raft {
    pub(crate) fn check(self) -> Result<(), String> {
        in_range(&[
            ("raft.members", self.members.into(), 1..=9),
            ("raft.election in µs", self.election.0, 1_000..=600_000_000),
            ("raft.keep", self.keep, 1..=1_000_000_000),
        ])
    }

    pub(crate) fn numbering(self) -> Numbering {
        Numbering { first: 0, group_size: self.members }
    }

    /// Adds the members of `groups` groups to an empty cluster.
    pub(crate) fn add_members(self, groups: u32, cluster: &mut Cluster<Node>) {
        let numbering = self.numbering();
        let nodes = groups * self.members;
        let election = self.election.into();
        let pace = raft::Pace { election, heartbeat: election / 3, keep: self.keep, ..raft::Pace::default() };
        for node in (0..nodes).map(NodeId) {
            let config = raft::Config::of(numbering.members(numbering.group(node)));
            cluster.node(numbering.name(node), move || {
                let member = raft::Member::<Batched>::new(config.clone(), nodes, pace);
                Node::Member(Box::new(member))
            });
        }
    }

    /// Runs `sim` for at least `length`, while it crashes or isolates one leader after another. Faults at random
    /// nodes seldom hit a leader, because most nodes are followers.
    pub(crate) fn depose_leaders(self, sim: &mut Sim<Node>, length: Duration) {
        let random = &mut Random::new(sim.seed(), Purpose::Placement);
        let election = Duration::from(self.election);
        let fault_free_time = election * 5;
        let fault_time = election * 3;
        let rounds = length.as_micros() / (fault_free_time + fault_time).as_micros() + 1;
        for _ in 0..rounds {
            sim.run_for(fault_free_time);
            match choose_fault(sim, random) {
                Some(fault) => {
                    let active = sim.begin(fault);
                    sim.run_for(fault_time);
                    sim.end(active);
                }
                None => sim.run_for(fault_time),
            }
        }
    }
}

/// Chooses a crash or an isolation of one of the leaders. Returns `None` if no group has a leader.
fn choose_fault(sim: &Sim<Node>, random: &mut Random) -> Option<Fault> {
    let leads = |node: &NodeId| matches!(sim.process(*node), Some(Node::Member(member)) if member.leads());
    let leaders: Vec<NodeId> = sim.nodes().filter(leads).collect();
    if leaders.is_empty() {
        return None;
    }
    let node = sim.name(*random.pick(&leaders)).into();
    match random.below(2) {
        0 => Some(Fault::Crash { node, disk: DiskOutcome::LoseUnsynced }),
        _ => Some(Fault::Isolate { node }),
    }
}
