//! Tests of replicas that start with an empty disk.

use crate::group::*;
use simnet::delay::Micros;
use simnet::lab::TestCase;
use simnet::{Campaign, DiskOutcome, Fault, NodeId, Observe, Solo, this_test};
use std::collections::BTreeMap;
use std::time::Duration;
use vsr::node::Sight;
use vsr::rules::coverage_goal;
use vsr::setup::{Node, Output, Roles};
use vsr::{Answer, ClientId, Configuration, Operation, Replica, Settings, Timer, View};

/// Starts R3 of 3 replicas with an empty disk, and with the detection of lost disks enabled.
fn careful() -> Solo<Node> {
    let group = Configuration::new([R1, R2, R3]);
    Solo::start(R3, move || {
        let replica = Replica::new(R3, group.clone(), Settings::default());
        Node::Replica(Box::new(replica.careful([R1, R2, R3])))
    })
    .0
}

fn greeting(lives: &[(NodeId, u64)]) -> Message {
    Message::Greeting { lives: lives.iter().copied().collect::<BTreeMap<_, _>>(), answers: true }
}

fn status(replica: &Solo<Node>) -> &'static str {
    match replica.process().view() {
        Sight::Replica { status, .. } => status,
        Sight::Client { .. } => panic!("the node is a replica"),
    }
}

#[test]
fn new_replica_starts_once_all_peers_have_replied() {
    let mut replica = careful();
    replica.receive(R1, greeting(&[(R1, 1)]));
    assert_eq!(
        status(&replica),
        "new",
        "the replica must wait for R2, which may know an earlier incarnation"
    );
    replica.receive(R2, greeting(&[(R2, 2)]));
    assert_eq!(status(&replica), "backup");
}

#[test]
fn new_replica_starts_with_a_majority_after_the_timeout() {
    let mut replica = careful();
    replica.receive(R1, greeting(&[(R1, 1)]));
    while replica.fire_next_timer().expect("a timer is set").0 != Timer::FirstStart {}
    assert_eq!(status(&replica), "backup");
}

#[test]
fn replies_from_non_members_do_not_count_toward_a_new_replicas_majority() {
    let mut replica = Solo::start(R1, || {
        let replica = Replica::new(R1, Configuration::new([R1, R2, R3]), Settings::default());
        Node::Replica(Box::new(replica.careful([R1, R2, R3, R4, R5])))
    })
    .0;
    replica.receive(R4, greeting(&[(R4, 4)]));
    replica.receive(R5, greeting(&[(R5, 5)]));
    assert!(
        replica.timers().all(|(timer, _)| *timer != Timer::FirstStart),
        "the timer must not start before another member has replied"
    );
    replica.receive(R2, greeting(&[(R2, 2)]));
    assert!(replica.timers().any(|(timer, _)| *timer == Timer::FirstStart), "a majority starts the timer");
}

#[test]
fn replica_that_starts_late_is_not_an_initial_member() {
    let mut replica = careful();
    replica.receive(R1, greeting(&[(R1, 1)]));
    while replica.fire_next_timer().expect("a timer is set").0 != Timer::FirstStart {}
    let lives = BTreeMap::from([(R2, 2)]);
    let sent = messages(&replica.receive(R2, Message::Greeting { lives, answers: false }));
    let Some((R2, Message::Greeting { lives, answers: true })) = sent.first() else {
        panic!("expected a reply to R2, got {sent:?}")
    };
    assert_eq!(lives[&R2], 0, "R2 must get the reserved ID, because it may have had data");
}

#[test]
fn replica_with_a_lost_disk_rejoins_only_in_a_new_epoch() {
    let mut replica = careful();
    let sent = messages(&replica.receive(R1, greeting(&[(R1, 1), (R3, 3)])));
    let Some((_, Message::Request { epoch: 0, request })) = sent.first() else {
        panic!("expected a reconfiguration request, got {sent:?}")
    };
    assert_eq!(request.operation, Operation::Reconfigure(Configuration::new([R1, R2, R3])));
    let answer = |client| Message::Reply { view: view(0), client, number: 1, answer: Answer::Epoch(4) };
    replica.receive(R1, answer(ClientId(1)));
    assert_eq!(status(&replica), "returning", "a reply to another client must be ignored");
    replica.receive(R1, answer(request.client));
    let start = |epoch| Message::StartEpoch { view: View { epoch, number: 0 } };
    assert_eq!(replica.receive(R1, start(3)), [], "an epoch in which it may have participated is ignored");
    let get_state = Message::GetState { view: view(0), op: 0 };
    // Even after a crash, the replica must remember the epoch from which it may participate again.
    replica.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_sent(
        "the replica joins the epoch that it requested",
        &replica.receive(R1, start(4)),
        &[(R1, get_state)],
    );
}

#[test]
fn wiped_replica_rejoins() {
    Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::RETURNED]).run(|trial| {
        let roles = r#"{ "careful": true, "log_on_disk": true, "requests": 5 }"#;
        let setup: Roles = serde_json::from_str(roles).expect("the roles are valid");
        let mut test_case = TestCase::fault_free(setup);
        let lost = Fault::Crash { node: "r3".into(), disk: DiskOutcome::Wipe };
        test_case.storm.plan = test_case.storm.plan.during(Micros(100_000), Micros(50_000), lost);
        let mut sim = test_case.begin(trial);
        sim.must_reach("a wiped replica rejoins", Duration::from_secs(10), |sim| {
            let entered = |output: &Output| matches!(output, Output::Entered(view) if view.epoch > 0);
            sim.outputs().iter().any(|timed| timed.node == R3 && entered(&timed.output))
        });
        sim
    });
}

/// R3 crashes before R1 first starts, so it never learns R1's incarnation ID. R1 and R2 commit requests. Then
/// R1 loses its disk while R2 is down, and must not form a quorum with R3.
#[test]
fn wiped_replica_is_detected_by_a_peer_that_never_saw_it() {
    Campaign::new(this_test!()).seeds(20).reaching(&[coverage_goal::RETURNED]).run(|trial| {
        let roles = r#"{ "careful": true, "log_on_disk": true, "requests": 2000 }"#;
        let setup: Roles = serde_json::from_str(roles).expect("the roles are valid");
        let mut test_case = TestCase::fault_free(setup);
        let ms = |ms: u64| Micros(ms * 1_000);
        let away = |node: &str, disk| Fault::Crash { node: node.into(), disk };
        let plan = std::mem::take(&mut test_case.storm.plan);
        test_case.storm.plan = plan
            .during(ms(0), ms(1_500), away("r1", DiskOutcome::Keep))
            .during(ms(1_400), ms(2_600), away("r3", DiskOutcome::Keep))
            .during(ms(3_900), ms(4_100), away("r2", DiskOutcome::Keep))
            .during(ms(3_950), ms(50), away("r1", DiskOutcome::Wipe));
        let mut sim = test_case.begin(trial);
        sim.must_reach("r1 rejoins in a new epoch", Duration::from_secs(20), |sim| {
            let entered = |output: &Output| matches!(output, Output::Entered(view) if view.epoch > 0);
            sim.outputs().iter().any(|timed| timed.node == R1 && entered(&timed.output))
        });
        sim
    });
}

/// The replica is down for less than the view change timeout, so a restored primary is still the primary.
#[test]
fn replica_with_an_older_copy_of_its_disk_catches_up() {
    for node in ["r1", "r2"] {
        Campaign::new(this_test!()).seeds(20).firing(&["disk_stale"]).run(|trial| {
            let roles = r#"{ "careful": true, "log_on_disk": true, "requests": 40 }"#;
            let setup: Roles = serde_json::from_str(roles).expect("the roles are valid");
            let mut test_case = TestCase::fault_free(setup);
            let restore = Fault::Crash { node: node.into(), disk: DiskOutcome::Stale };
            let plan = std::mem::take(&mut test_case.storm.plan);
            test_case.storm.plan = plan.during(Micros(300_000), Micros(20_000), restore);
            test_case.length = Duration::from_secs(1);
            test_case.check_safety_and_liveness(trial)
        });
    }
}
