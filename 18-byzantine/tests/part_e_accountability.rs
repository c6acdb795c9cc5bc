//! Part E: accountability.

mod script;

use byzantine::accountability::culprits;
use byzantine::examples::fork_across_views;
use byzantine::message::Message;
use byzantine::node::Node;
use byzantine::rules::coverage_goal;
use byzantine::setup::{Protocol, SimplexSetup};
use byzantine::signature::{Key, ReplicaId, Signed};
use byzantine::statement::{Statement, Value, View};
use script::{Script, finalize, propose, sign, skip, vote};
use serde_json::json;
use simnet::lab::Setup;
use simnet::random::Purpose;
use simnet::rule::expect_that;
use simnet::trace::Name;
use simnet::{Coverage, Fault, Monitor, MonitorEvent, Nodes, Random, Sim, Time, Violation};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// Returns one statement of each kind.
fn statements(view: View, value: Value) -> [Statement; 7] {
    [
        Statement::Initial { value },
        Statement::Echo { value },
        Statement::Ready { value },
        propose(view, value, 0),
        vote(view, value),
        finalize(view, value),
        skip(view),
    ]
}

/// Applies the definition in invariant 2.
fn conflict(first: Statement, second: Statement) -> bool {
    if first == second || first.view() != second.view() {
        return false;
    }
    match (first, second) {
        (Statement::Propose { .. }, _) => false,
        (Statement::Final { .. }, Statement::Skip { .. })
        | (Statement::Skip { .. }, Statement::Final { .. }) => true,
        _ => std::mem::discriminant(&first) == std::mem::discriminant(&second),
    }
}

/// Returns all ordered pairs of statements about two views and two values.
fn pairs() -> Vec<(Statement, Statement)> {
    let all = [statements(1, 'A'), statements(1, 'B'), statements(2, 'A'), statements(2, 'B')].concat();
    all.iter().flat_map(|first| all.iter().map(|second| (*first, *second))).collect()
}

/// Checks that `culprits` names exactly the replicas `guilty`, each with a valid proof.
#[track_caller]
fn expect_culprits(rule: &str, evidence: &[Signed], guilty: &[ReplicaId]) {
    let proofs = culprits(evidence);
    for (&accused, proof) in &proofs {
        let is_own =
            |signed: &Signed| signed.verify() && signed.signer() == accused && evidence.contains(signed);
        expect_that(
            "a proof has two genuine, conflicting signatures of the accused replica",
            &format!("no accusation of r{accused}, or a valid proof from the evidence"),
            proof.iter().all(is_own) && conflict(proof[0].statement(), proof[1].statement()),
            proof,
        );
    }
    let accused: Vec<ReplicaId> = proofs.into_keys().collect();
    let mut expected = format!("the replicas {guilty:?}");
    if let Some(&missed) = guilty.iter().find(|replica| !accused.contains(replica))
        && let Some([first, second]) = find_proof(evidence, missed)
    {
        expected += &format!("; the evidence has {first:?}, and later {second:?}");
    }
    expect_that(rule, &expected, accused == guilty, accused.clone());
}

/// Returns two conflicting signatures of `replica`, in the order in which `evidence` has them.
fn find_proof(evidence: &[Signed], replica: ReplicaId) -> Option<[Signed; 2]> {
    let own = Vec::from_iter(evidence.iter().filter(|signed| signed.verify() && signed.signer() == replica));
    for (index, &&first) in own.iter().enumerate() {
        for &&second in &own[index + 1..] {
            if conflict(first.statement(), second.statement()) {
                return Some([first, second]);
            }
        }
    }
    None
}

fn value_of(statement: Statement) -> Option<Value> {
    match statement {
        Statement::Propose { value, .. } | Statement::Vote { value, .. } | Statement::Final { value, .. } => {
            Some(value)
        }
        _ => None,
    }
}

#[test]
fn part_e_example_forks_across_views() {
    let lists = fork_across_views(Key::issue(1), Key::issue(2));
    let mut values = BTreeMap::new();
    for signed in lists.concat() {
        let is_faulty = [1, 2].contains(&signed.signer());
        expect_that("the example uses only the faulty keys", "a signature of r1 or r2", is_faulty, signed);
        if let Some(value) = value_of(signed.statement()) {
            let view = signed.statement().view();
            let first = *values.entry(view).or_insert(value);
            let expected = format!("only statements about {first} in view {view}");
            expect_that("no view of the example has two values", &expected, value == first, signed);
        }
    }

    let mut script = Script::new(Protocol::Simplex, 4, &[3, 4]);
    script.separate(3, 4);
    for (replica, list) in (3..).zip(lists) {
        script.me = replica;
        for signed in list {
            script.deliver(Message::Single(signed));
        }
    }
    script.time_out(30);

    let [first, second] = [3, 4].map(|replica| {
        script.me = replica;
        script.output()
    });
    if first.is_none() || second.is_none() || first == second {
        let got = format!("r3 has the decision {first:?}, and r4 has {second:?}");
        script.fail("the example makes r3 and r4 decide differently", "two different decisions", &got);
    }
}

#[test]
fn part_e_conflicting_statements_are_a_proof() {
    let rule = "every replica with two conflicting signatures is named";
    for (first, second) in pairs() {
        if !conflict(first, second) {
            continue;
        }
        expect_culprits(rule, &[sign(2, first), sign(2, second)], &[2]);

        // Other signatures come before and between the halves of two proofs.
        let mut evidence = vec![Signed::counterfeit(7, first), Signed::counterfeit(7, second)];
        for statement in [first, vote(1, 'A'), propose(2, 'C', 0), skip(3), vote(3, 'C'), second] {
            evidence.extend([sign(7, statement), sign(3, statement), sign(1, first)]);
        }
        expect_culprits(rule, &evidence, &[3, 7]);
    }
}

#[test]
fn part_e_correct_replica_is_never_accused() {
    let rule = "a replica without two conflicting signatures is not named";
    expect_culprits(rule, &[], &[]);
    for (first, second) in pairs() {
        expect_culprits(rule, &[sign(1, first), sign(2, second)], &[]);
        expect_culprits(rule, &[sign(1, first), Signed::counterfeit(1, second)], &[]);
        expect_culprits(rule, &[Signed::counterfeit(1, first), sign(1, second)], &[]);
        if !conflict(first, second) {
            expect_culprits(rule, &[sign(1, first), sign(1, second), sign(1, first)], &[]);
        }
    }
}

/// A monitor that collects the signatures that correct replicas send or receive.
#[derive(Clone, Default)]
struct Evidence(Rc<RefCell<BTreeSet<Signed>>>);

impl Monitor<Node> for Evidence {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if let MonitorEvent::Sent { from: node, message, .. }
        | MonitorEvent::Delivered { to: node, message, .. } = *event
            && !nodes.name(node).starts_with("twin")
        {
            self.0.borrow_mut().extend(message.signatures());
        }
        Ok(())
    }
}

/// Returns one side of a partition: the replicas `correct`, and one twin of each of `faulty`.
fn side(correct: &[ReplicaId], faulty: &[ReplicaId], twin: char) -> Vec<Name> {
    let correct = correct.iter().map(|replica| format!("r{replica}"));
    let twins = faulty.iter().map(|replica| format!("twin{replica}{twin}"));
    correct.chain(twins).map(Name::from).collect()
}

#[test]
fn part_e_every_fork_has_f_plus_one_culprits() {
    for seed in 0..100 {
        let mut random = Random::new(seed, Purpose::Swarm);
        let f = *random.pick(&[1, 1, 2]);
        let mut replicas: Vec<ReplicaId> = (1..=3 * f as ReplicaId + 1).collect();
        random.shuffle(&mut replicas);
        let (faulty, correct) = replicas.split_at(f + 1);
        let timeout = *random.pick(&["5ms", "10ms", "30ms"]);
        let roles =
            json!({"replicas": replicas.len(), "faulty": faulty, "timeout": timeout, "allow_fork": true});
        let setup: SimplexSetup = serde_json::from_value(roles).expect("the roles should be valid");

        let evidence = Evidence::default();
        let mut sim =
            Sim::new(seed, &setup.cluster()).with_monitor(setup.rules()).with_monitor(evidence.clone());
        let sides = vec![side(&correct[..f], faulty, 'a'), side(&correct[f..], faulty, 'b')];
        sim.begin(Fault::Partition { sides });
        sim.must_reach(SimplexSetup::GOAL, Duration::from_secs(10), |sim| setup.is_done_in(sim));
        let run =
            format!("a partition with a twin of each faulty replica on either side ({setup}, seed {seed})");
        if let Some(violation) = sim.violation() {
            panic!("{violation}\n  in {run}");
        }
        let outputs = sim.outputs().iter().map(|timed| (sim.name(timed.node), timed.output.value()));
        expect_that(
            "sides without a common input decide differently",
            &format!("two values among the correct replicas' decisions, in {run}"),
            sim.coverage().count(coverage_goal::FORK) > 0,
            BTreeMap::from_iter(outputs),
        );

        let mut evidence = Vec::from_iter(evidence.0.take());
        random.shuffle(&mut evidence);
        let mut guilty = faulty.to_vec();
        guilty.sort_unstable();
        expect_culprits("after a fork, the evidence names f + 1 faulty replicas", &evidence, &guilty);
    }
}
