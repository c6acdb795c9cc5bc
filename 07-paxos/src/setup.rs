//! The [`Setup`] of Paxos: how runs are generated, which faults they inject, and when they are complete.
//! Provided code.

use crate::ballot::Value;
use crate::cluster::{Roles, Timeouts};
use crate::message::{Message, Output};
use crate::node::{Node, View};
use crate::rules::Invariants;
use serde_json::json;
use simnet::checked::{Duplicates, Question};
use simnet::delay::Micros;
use simnet::lab::{Bounds, Call, Outputs, Progress, Setup, TestCase, history_of, in_range};
use simnet::linearizability::{self, Consensus, ConsensusOp};
use simnet::random::Purpose;
use simnet::trace::Name;
use simnet::{Cluster, Judgement, NodeId, Observe, Random, RandomSource, Sim, Swarm};
use std::time::Duration;

/// The invariant on the clients' history, which is checked at the end of a run.
pub const HISTORY: &str = "(10) all clients receive the same decision, and their history is linearizable";
/// The liveness property, which must be reached in the fault-free phase.
pub const LIVENESS: &str =
    "(11) once faults stop and a majority of acceptors is up, every learner and client learns a value";

/// The maximum number of steps of the linearizability check.
const HISTORY_BUDGET: u64 = 100_000;

/// The kinds of storm (a simulated run with random faults) that the tests of Parts C, D and E use. The same
/// seed generates a different test case for each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storms {
    /// Network faults but no crashes. Learners never poll the proposers, so the code of Parts D and E is not
    /// needed.
    WithoutCrashes,
    /// Network faults, crashes of any node, and disk faults. Learners never poll the proposers, so the code
    /// of Part E is not needed.
    WithCrashes,
    /// Network faults, crashes and disk faults, with learners that poll the proposers, so that liveness can
    /// be tested once the faults stop.
    ThenCalm,
}

/// Generates the cluster size, timeouts, network conditions and faults for `seed`.
pub fn test_case(seed: u64, storms: Storms) -> TestCase<Roles> {
    let mut random = Random::new(seed, Purpose::Swarm);
    let roles = random_roles(&mut random, storms);
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    TestCase::in_a_storm_of(&swarm(&roles, storms), roles, length, &mut random)
}

/// Generates a cluster. Timeouts range from less than one message delay to many, because timers that race
/// with messages produce more schedules.
fn random_roles(random: &mut Random, storms: Storms) -> Roles {
    // Skip some random numbers, so that Parts C, D and E do not all test the same clusters.
    for _ in 0..storms as u32 {
        let _ = random.bits();
    }
    let ms = Duration::from_millis;
    let timeouts = Timeouts {
        resend: ms(*random.pick(&[3, 8, 20, 60, 200])),
        back_off: ms(*random.pick(&[1, 5, 20])),
        ask: if storms == Storms::ThenCalm { ms(150) } else { Duration::from_hours(1) },
        retry: ms(*random.pick(&[15, 60, 250])),
    };
    let acceptors = *random.pick(&[3, 3, 3, 5, 5, 4, 2, 1]);
    let proposers = 1 + *random.pick(&[0, 1, 1, 1, 2]);
    let learners = 1 + random.below(2) as u32;
    let drawn_clients = 1 + random.below(3) as usize;
    // Every proposer needs a client in order to compete, and there are only 3 values.
    let clients = drawn_clients.max(proposers as usize).min(3);
    Roles::new(proposers, acceptors, learners, &["red", "blue", "green"][..clients], timeouts)
}

/// Returns the faults that a storm may inject. A proposer never loses its storage, and at most a minority of
/// the acceptors loses it permanently.
pub(crate) fn swarm(roles: &Roles, storms: Storms) -> Swarm {
    let names: Vec<Name> = roles.cluster().names().cloned().collect();
    let mut messages = vec!["Request", "Prepare", "Promise", "Accept", "Accepted", "Nack", "Chosen"];
    // Faults can target messages by type. Offer `Ask` as a target only in the kind of run in which learners
    // send it.
    if storms == Storms::ThenCalm {
        messages.push("Ask");
    }

    let mut swarm = Swarm { messages: messages.into_iter().map(Name::from).collect(), ..Swarm::default() };
    if storms != Storms::WithoutCrashes {
        swarm.forgetful = roles.learners().iter().map(|node| names[node.index()].clone()).collect();
        swarm.losable = roles.acceptors().iter().map(|node| names[node.index()].clone()).collect();
        swarm.most_lost = (roles.acceptors as usize).saturating_sub(1) / 2;
        swarm.crashing = names;
    }
    swarm
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "paxos";
    const STORM_TEST: &'static str = "part_e_decides_after_any_storm";
    const GOAL: &'static str = LIVENESS;
    const ROUND_TRIP: Duration = Duration::from_millis(30);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![
            ("resend", &mut self.resend),
            ("back_off", &mut self.back_off),
            ("ask", &mut self.ask),
            ("retry", &mut self.retry),
        ]
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("proposers", self.proposers.into(), 1..=100),
            ("acceptors", self.acceptors.into(), 1..=100),
            ("learners", self.learners.into(), 0..=100),
            ("the number of values", self.values.len() as u64, 1..=100),
        ])
    }

    fn cluster(&self) -> Cluster<Node> {
        Roles::cluster(self)
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        let values = self.values.iter().cloned().cycle().take(count("c") as usize).collect();
        Roles { proposers: count("p"), acceptors: count("a"), learners: count("l"), values, ..self }
    }

    fn rules(&self) -> Invariants {
        Invariants::new(&self.acceptors(), &self.values)
    }

    fn draw(random: &mut Random) -> Self {
        random_roles(random, Storms::ThenCalm)
    }

    fn swarm(&self) -> Swarm {
        swarm(self, Storms::ThenCalm)
    }

    /// Selects the nodes that run in the fault-free phase: a random majority of the acceptors whose storage
    /// is intact, at least one proposer, and all learners and clients.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let mut acceptors = self.acceptors();
        acceptors.retain(|node| usable.contains(node));
        random.shuffle(&mut acceptors);
        let majority = self.acceptors as usize / 2 + 1;
        let spare = acceptors.len().saturating_sub(majority);
        let extra = random.below(spare as u64 + 1) as usize;
        acceptors.truncate(majority + extra);

        let mut proposers = self.proposers();
        random.shuffle(&mut proposers);
        proposers.truncate(1 + random.below(proposers.len() as u64) as usize);

        [acceptors, proposers, self.learners(), self.clients()].concat()
    }

    /// Returns the liveness deadline, which allows for 20 rounds of every timeout and of the longest backoff.
    fn liveness_timeout(&self) -> Duration {
        let timeouts = self.timeouts();
        // Runs without polling set `ask` to an hour, which must not extend the deadline.
        let ask = timeouts.ask.min(Duration::from_secs(1));
        let longest_backoff = timeouts.back_off * 64;
        (ask + timeouts.resend + timeouts.retry + longest_backoff) * 20
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        self.learners_and_clients().all(|node| has_learned(progress, node))
    }

    /// A run counts as decided once any learner or client knows the value, even if others are unreachable.
    fn is_enough(&self, progress: &Progress<'_, Node>) -> bool {
        self.learners_and_clients().any(|node| has_learned(progress, node))
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        let history = history_of(&self.clients(), outputs, |output| match output {
            Output::Asked(value) => Some(Call::Asked(ConsensusOp::Propose(value.clone()))),
            Output::Answered(value) => Some(Call::Answered(Some(value.clone()))),
            Output::Learned(_) => None,
        });
        linearizability::check(&Consensus::new(), &history, HISTORY_BUDGET).judge(
            HISTORY,
            "an order of the requests in which every client receives the first request's value",
        )
    }

    fn outcome<'a>(
        &self,
        _outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> serde_json::Map<String, serde_json::Value> {
        let names: Vec<Name> = self.cluster().names().cloned().collect();
        let mut learners = serde_json::Map::new();
        let mut clients = serde_json::Map::new();
        let mut chosen = None;
        for node in self.learners_and_clients() {
            let value = process(node).and_then(known_value);
            let group = if self.learners().contains(&node) { &mut learners } else { &mut clients };
            group.insert(names[node.index()].to_string(), json!(value));
            if chosen.is_none() {
                chosen = value;
            }
        }

        let outcome =
            json!({"decided": chosen.is_some(), "value": chosen, "learners": learners, "clients": clients});
        outcome.as_object().cloned().unwrap_or_default()
    }

    fn is_replica(&self, node: NodeId) -> bool {
        self.acceptors().contains(&node)
    }

    fn clients(&self) -> Vec<NodeId> {
        Roles::clients(self)
    }

    fn is_answer(output: &Output) -> bool {
        matches!(output, Output::Answered(_))
    }

    /// Generates a cluster with competing proposers, because a single one cannot violate agreement.
    fn draw_for_search(random: &mut Random) -> Self {
        let proposers = *random.pick(&[2, 2, 3]);
        let acceptors = *random.pick(&[3, 3, 4, 5]);
        let values = &["red", "blue", "green"][..proposers as usize];
        Roles::new(proposers, acceptors, 1, values, Timeouts::default())
    }

    fn small() -> Self {
        Roles::new(2, 3, 0, &["red"], Timeouts::default())
    }

    fn bounds(&self) -> Bounds {
        let may_crash = [self.proposers(), self.acceptors()].concat();
        Bounds {
            may_crash,
            duplicates: Duplicates::Any,
            limits: vec![("ballots", 2), ("requests", 1)],
            ..Bounds::default()
        }
    }

    /// Builds the model for the model checker. Each proposer may use up to `ballots` rounds, and receives
    /// `requests` requests, each from a different client. The clients are not modeled: their requests are in
    /// flight from the start. All requested values are distinct.
    fn question(&self, bounds: &Bounds) -> Question<Node, Invariants> {
        let ballots = bounds.limit("ballots");
        let requests = bounds.limit("requests") as usize;
        let mut cluster = Roles { values: Vec::new(), ..self.clone() }.cluster();
        let clients: Vec<NodeId> =
            (1..=requests).map(|number| cluster.outsider(format!("c{number}"))).collect();
        let proposers = self.proposers();
        let values: Vec<Value> =
            (1..=requests * proposers.len()).map(|number| format!("v{number}").as_str().into()).collect();

        let mut question = Question::new(&cluster, Invariants::new(&self.acceptors(), &values))
            .with_crashes(bounds.crashes, &bounds.may_crash)
            .with_duplicates(bounds.duplicates)
            .within(move |node: &Node| match node.view() {
                View::Proposer { round, ballot: Some(_), .. } => round <= ballots,
                _ => true,
            });
        // Symmetry reduction tries every permutation of the acceptors, and 6 acceptors already have 720.
        if self.acceptors <= 6 {
            question = question.with_symmetry(&[&self.acceptors()]);
        }

        for (index, value) in values.into_iter().enumerate() {
            let client = clients[index / proposers.len()];
            let proposer = proposers[index % proposers.len()];
            question = question.with_request(client, proposer, Message::Request { value });
        }
        question
    }
}

impl Roles {
    /// Returns the learners and clients, which are the nodes that must learn the chosen value.
    fn learners_and_clients(&self) -> impl Iterator<Item = NodeId> {
        self.learners().into_iter().chain(self.clients())
    }
}

fn has_learned(progress: &Progress<'_, Node>, node: NodeId) -> bool {
    progress.outputs_since_start(node).any(|output| !matches!(output, Output::Asked(_)))
}

/// Returns whether all of the given learners and clients are up and know the chosen value.
pub fn all_know(sim: &Sim<Node>, nodes: &[NodeId]) -> bool {
    nodes.iter().all(|node| sim.process(*node).and_then(known_value).is_some())
}

/// Returns the chosen value, if `node` is a learner or client that knows it.
pub(crate) fn known_value(node: &Node) -> Option<Value> {
    match node.view() {
        View::Learner { learned: value } | View::Client { answer: value } => value,
        View::Proposer { .. } | View::Acceptor { .. } => None,
    }
}
