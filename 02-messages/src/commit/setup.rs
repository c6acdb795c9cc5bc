//! The cluster parameters, faults and liveness goal for two-phase commit. Provided code.

use super::coordinator::Coordinator;
use super::message::{Pace, Vote};
use super::node::Node;
use super::participant::Participant;
use super::rules::{Invariants, PROGRESS};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range};
use simnet::{Cluster, NodeId, Observe, Random, RandomSource, Swarm};
use std::collections::BTreeSet;
use std::time::Duration;

/// The ID of the coordinator, `c`. The participants `p1`, `p2`, … have the IDs from 1 up.
pub const COORDINATOR: NodeId = NodeId(0);

/// The parameters of one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The vote of each participant. The length determines the number of participants.
    pub votes: Vec<Vote>,
    /// Whether a participant in doubt also asks the other participants (cooperative termination).
    pub cooperative: bool,
    /// The interval between the coordinator's retransmissions.
    pub resend: Micros,
    /// How long the coordinator waits for votes, and a participant waits for `VoteReq`, before aborting.
    pub give_up: Micros,
    /// The interval between the `DecisionReq` messages of a participant in doubt.
    pub ask: Micros,
}

impl Default for Roles {
    /// Returns 3 participants that vote Yes, with timeouts that suit message delays of 1 to 10 ms.
    fn default() -> Self {
        Roles {
            votes: vec![Vote::Yes; 3],
            cooperative: true,
            resend: Micros(40_000),
            give_up: Micros(200_000),
            ask: Micros(60_000),
        }
    }
}

impl Roles {
    /// Creates a transaction with these votes and the default timeouts.
    pub fn voting(votes: &[Vote]) -> Self {
        Roles { votes: votes.to_vec(), ..Roles::default() }
    }

    /// Returns the timeouts that all nodes use.
    pub fn pace(&self) -> Pace {
        Pace { resend: self.resend.into(), give_up: self.give_up.into(), ask: self.ask.into() }
    }

    /// Returns the IDs of the participants `p1`, `p2`, and so on.
    pub fn participants(&self) -> Vec<NodeId> {
        (1..=self.votes.len() as u32).map(NodeId).collect()
    }
}

impl std::fmt::Display for Roles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let votes: Vec<String> = self.votes.iter().map(|vote| format!("{vote:?}")).collect();
        write!(
            f,
            "participants that vote {}, {}; resend after {}, give up after {}, ask after {}",
            votes.join(" "),
            if self.cooperative { "with cooperative termination" } else { "without cooperative termination" },
            self.resend,
            self.give_up,
            self.ask
        )
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "commit";
    const STORM_TEST: &'static str = "part_e_all_decide_once_all_have_recovered";
    const GOAL: &'static str = PROGRESS;

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("resend", &mut self.resend), ("give_up", &mut self.give_up), ("ask", &mut self.ask)]
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[("the number of votes (one per participant)", self.votes.len() as u64, 1..=100)])?;
        for (name, timeout) in [("resend", self.resend), ("give_up", self.give_up), ("ask", self.ask)] {
            if !(1..=3_600_000_000).contains(&timeout.0) {
                return Err(format!("{name} must be 1us–1h, got {timeout}"));
            }
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let participants = self.participants();
        let pace = self.pace();
        let all = participants.clone();
        cluster.node("c", move || Node::Coordinator(Coordinator::new(all.clone(), pace)));
        for (index, vote) in self.votes.iter().copied().enumerate() {
            let mut peers = if self.cooperative { participants.clone() } else { Vec::new() };
            peers.retain(|peer| *peer != participants[index]);
            cluster.node(format!("p{}", index + 1), move || {
                Node::Participant(Participant::new(COORDINATOR, peers.clone(), vote, pace))
            });
        }
        cluster
    }

    fn sized(mut self, count: &dyn Fn(&str) -> u32) -> Self {
        self.votes.resize(count("p") as usize, Vote::Yes);
        self
    }

    fn rules(&self) -> Invariants {
        Invariants::new(COORDINATOR, &self.participants())
    }

    fn draw(random: &mut Random) -> Self {
        let count = *random.pick(&[1, 2, 2, 3, 3, 3, 5]);
        // Make No votes rare, because a transaction that aborts immediately exercises little of the protocol.
        let mut votes = Vec::new();
        for _ in 0..count {
            let is_no = random.below(5 * count) == 0;
            votes.push(if is_no { Vote::No } else { Vote::Yes });
        }
        Roles {
            votes,
            cooperative: random.below(2) == 0,
            resend: Micros(*random.pick(&[3_000, 20_000, 60_000])),
            give_up: Micros(*random.pick(&[8_000, 60_000, 200_000, 200_000])),
            ask: Micros(*random.pick(&[5_000, 30_000, 100_000])),
        }
    }

    fn swarm(&self) -> Swarm {
        let messages = ["VoteReq", "Yes", "No", "Commit", "Abort", "Ack", "DecisionReq"];
        Swarm {
            crashing: self.cluster().names().cloned().collect(),
            messages: messages.map(Into::into).to_vec(),
            ..Swarm::default()
        }
    }

    fn liveness_timeout(&self) -> Duration {
        // Allow time for all 3 timers to expire several times, because a participant that missed the decision
        // must wait for a timer before it aborts or asks for the decision.
        (self.pace().resend + self.pace().give_up + self.pace().ask) * 3 + Duration::from_millis(100)
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let decided: BTreeSet<NodeId> = progress.outputs().iter().map(|timed| timed.node).collect();
        // The coordinator must decide too, and it has no entry in `votes`.
        decided.len() > self.votes.len()
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut nodes = Map::new();
        for (name, id) in self.cluster().names().zip(0..) {
            let state = match process(NodeId(id)).map(Observe::view) {
                None => json!("down"),
                Some(view) if view.is_in_doubt() => json!("in doubt"),
                Some(view) => match view.decision() {
                    Some(decision) => json!(decision),
                    None => json!("undecided"),
                },
            };
            nodes.insert(name.to_string(), state);
        }
        facts([("decision", json!(outputs.first().map(|timed| timed.output))), ("nodes", nodes.into())])
    }

    fn small() -> Self {
        Roles::voting(&[Vote::Yes; 2])
    }

    fn bounds(&self) -> Bounds {
        Bounds {
            crashes: 1,
            may_crash: (0..=self.votes.len() as u32).map(NodeId).collect(),
            ..Bounds::default()
        }
    }
}
