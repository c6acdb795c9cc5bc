//! Traces for the page tests. The violations are real: they come from correct Paxos code that is
//! misconfigured or loses its disk.

use paxos::cluster::{Roles, Timeouts};
use paxos::learner::Learner;
use paxos::node::Node;
use paxos::proposer::Proposer;
use paxos::rules::Invariants;
use paxos::setup::{LIVENESS, all_know};
use simnet::hub::Reorder;
use simnet::trace::{Kind, Name, Trace};
use simnet::{Cluster, Delay, DiskOutcome, Fault, Plan, Sim, Trial};
use std::time::Duration;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn roles() -> Roles {
    Roles::default()
}

/// Simulates the cluster for at most `length` of virtual time, and returns the trace.
fn run(cluster: &Cluster<Node>, roles: &Roles, seed: u64, plan: &Plan, length: Duration) -> Trace {
    let mut sim: Sim<Node> = Trial::new(seed, true)
        .sim(cluster)
        .with_hub(Reorder::new(Delay::uniform(ms(1), ms(10))))
        .with_plan(plan)
        .with_monitor(Invariants::new(&roles.acceptors(), &roles.values))
        .described(format!("{} acceptors\n{plan}", roles.acceptors));
    let who = [roles.learners(), roles.clients()].concat();
    sim.run_until(length, |sim| all_know(sim, &who));
    trace_of(&sim)
}

/// Returns the trace of `sim`, which has a violation event if the run has ended with a violation.
fn trace_of(sim: &Sim<Node>) -> Trace {
    let trace = sim.trace("07-paxos").expect("recording is enabled");
    let has_violation_event = trace.events.iter().any(|event| event.kind == Kind::Violation);
    assert_eq!(has_violation_event, sim.violation().is_some());
    trace
}

/// Returns the trace of the first seed that violates an invariant whose text starts with `rule`.
fn first_violating(rule: &str, mut run: impl FnMut(u64) -> Trace) -> Trace {
    let broken = |trace: &Trace| {
        trace.events.iter().any(|event| {
            event.kind == Kind::Violation && event.why.as_deref().is_some_and(|why| why.starts_with(rule))
        })
    };
    (0..500)
        .map(&mut run)
        .find(broken)
        .unwrap_or_else(|| panic!("no seed up to 500 violates invariant {rule}"))
}

/// A run without a violation.
pub fn no_violation() -> Trace {
    run(&roles().cluster(), &roles(), 7, &Plan::new(), ms(1_000))
}

/// An acceptor forgets its promise, because a crash wipes its disk.
pub fn forgetful_acceptor() -> Trace {
    let crash = Fault::Crash { node: "a1".into(), disk: DiskOutcome::Wipe };
    let cut = Fault::Partition {
        sides: [["a3", "c2"], ["p1", "c1"]].map(|side| side.map(|name| name.into()).to_vec()).to_vec(),
    };
    let plan = Plan::new()
        .during(ms(2), ms(9), cut)
        .during(ms(5), ms(4), Fault::Pause { node: "a2".into() })
        .during(ms(12), ms(3), crash);
    first_violating("(4)", |seed| run(&roles().cluster(), &roles(), seed, &plan, ms(300)))
}

/// A learner treats a single acceptor as a majority.
pub fn learner_without_quorum() -> Trace {
    let roles = roles();
    let cluster = replaced(&roles, "l1", || Node::Learner(Learner::new(Vec::new(), 1, Timeouts::default())));
    first_violating("(3)", |seed| run(&cluster, &roles, seed, &Plan::new(), ms(300)))
}

/// A proposer is configured with only one of the acceptors.
pub fn proposer_without_quorum() -> Trace {
    let roles = roles();
    let only = vec![roles.acceptors()[2]];
    let cluster =
        replaced(&roles, "p2", move || Node::Proposer(Proposer::new(only.clone(), Timeouts::default())));
    first_violating("(8)", |seed| run(&cluster, &roles, seed, &Plan::new(), ms(300)))
}

/// Builds the cluster for `roles`, in which the node `name` runs the process that `make` returns.
fn replaced(
    roles: &Roles,
    name: &str,
    make: impl Fn() -> Node + Clone + Send + Sync + 'static,
) -> Cluster<Node> {
    let right = roles.cluster();
    let mut cluster = Cluster::new();
    let proposers = roles.proposers();
    let acceptors = roles.acceptors();
    let pace = roles.timeouts();
    let learners = roles.learners();
    for (index, node) in right.names().enumerate() {
        let proposers = proposers.clone();
        let acceptors = acceptors.clone();
        let learners = learners.clone();
        let turn = index.saturating_sub((roles.proposers + roles.acceptors + roles.learners) as usize);
        let value = roles.values[turn.min(roles.values.len() - 1)].clone();
        let role = node.chars().next().expect("a node has a name");
        let make = make.clone();
        let wrong = &**node == name;
        cluster.node(node.clone(), move || match role {
            _ if wrong => make(),
            'p' => Node::Proposer(Proposer::new(acceptors.clone(), pace)),
            'a' => Node::Acceptor(paxos::acceptor::Acceptor::new(learners.clone())),
            'l' => Node::Learner(Learner::new(proposers.clone(), acceptors.len(), pace)),
            _ => Node::Client(paxos::client::Client::new(proposers.clone(), value.clone(), turn, pace)),
        });
    }
    cluster
}

/// A run of at least 10,000 events. A majority of the acceptors is isolated, so no value is ever chosen.
pub fn ten_thousand() -> Trace {
    let mut roles = roles();
    roles.resend = ms(4).into();
    roles.retry = ms(30).into();
    let cut = |node: &str| Fault::Isolate { node: node.into() };
    let mut plan = Plan::new().at(ms(9), cut("a1")).at(ms(9), cut("a2"));
    for second in 0..5 {
        plan = plan.during(ms(500 + second * 900), ms(60), Fault::Pause { node: "p1".into() });
        plan = plan.during(
            ms(800 + second * 700),
            ms(90),
            Fault::Crash { node: "a3".into(), disk: DiskOutcome::Keep },
        );
    }
    let mut sim: Sim<Node> = Trial::new(3, true)
        .sim(&roles.cluster())
        .with_hub(Reorder::new(Delay::uniform(ms(1), ms(10))))
        .with_plan(&plan)
        .with_monitor(Invariants::new(&roles.acceptors(), &roles.values))
        .described("a majority of the acceptors is isolated");
    let who = [roles.learners(), roles.clients()].concat();
    sim.must_reach(LIVENESS, ms(7_000), |sim| all_know(sim, &who));
    let trace = trace_of(&sim);
    assert!(trace.events.len() >= 10_000, "{} events", trace.events.len());
    trace
}

/// Keeps only the violation and the events among `nodes`, to imitate a shrunk run.
pub fn restricted_to(trace: &Trace, nodes: &[&str]) -> Trace {
    let known = |name: &Option<Name>| name.as_ref().is_none_or(|name| nodes.contains(&&**name));
    let mut seen = trace.clone();
    seen.events.retain(|event| event.kind == Kind::Violation || (known(&event.node) && known(&event.peer)));
    seen
}
