//! Tests of every directory and delivery path, in storms and with single crashes.

use pubsub::cluster::{Contract, Roles, Way};
use pubsub::directory::Kind;
use pubsub::measure::Measures;
use pubsub::rules::coverage_goal;
use pubsub::setup::{self, deliveries, dies, run_with_faults};
use simnet::delay::Micros;
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::rule::expect;
use simnet::{Campaign, Chance, DiskOutcome, Fault, NodeId, Plan, Random, Solo, Trial, this_test};
use std::time::Duration;

const WAYS: [Way; 3] = [Way::Direct, Way::Broker, Way::Multicast];

/// Returns a cluster configuration whose timeouts are long enough for a Raft-replicated directory, with
/// message delays of up to 10 ms.
fn roles() -> Roles {
    let election = Micros(300_000);
    let lease = Micros(600_000);
    Roles { election, lease, every: Micros(50_000), deadline: Micros(150_000), ..Roles::default() }
}

/// Runs storms of 1.5 s, so that their faults also hit a directory that has finished starting. Publishing
/// continues afterward.
fn storms(campaign: Campaign<'_>, directory: Kind, directories: u32) {
    setup::run(&campaign.seeds(60).firing(&["crash", "partition"]), &|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Swarm);
        let Roles { publishers, subscribers, brokers, contract, topics, history, demanding, .. } =
            Roles::draw(random);
        let generated =
            Roles { publishers, subscribers, brokers, contract, topics, history, demanding, ..roles() };
        let way = *random.pick(&[Way::Direct, Way::Broker, Way::Broker, Way::Multicast]);
        let roles = Roles { directory, directories: Some(directories), way, samples: 60, ..generated };
        let mut case = TestCase::in_a_storm(roles, Duration::from_millis(1_500), random);
        if way == Way::Broker && trial.seed.is_multiple_of(2) {
            // Pause the broker `b1` for a long time, because few random faults last long enough for a
            // leader's session to expire.
            let half = case.length / 2;
            let pause = Fault::Pause { node: "b1".into() };
            case.storm.plan = case.storm.plan.during(half, half, pause);
        }
        case.check_safety_and_liveness(trial)
    });
}

#[test]
fn invariants_hold_in_storms_on_chord() {
    let goals = [coverage_goal::RING_CHANGES, coverage_goal::RING_FINDS, coverage_goal::FAILOVER];
    storms(Campaign::new(this_test!()).reaching(&goals), Kind::Chord, 7);
}

#[test]
fn invariants_hold_in_storms_on_kademlia() {
    storms(Campaign::new(this_test!()).reaching(&[coverage_goal::FAILOVER]), Kind::Kademlia, 7);
}

#[test]
fn invariants_hold_in_storms_on_the_coordination_service() {
    storms(Campaign::new(this_test!()).reaching(&[coverage_goal::FAILOVER]), Kind::Coordination, 1);
}

#[test]
fn invariants_hold_in_storms_on_the_ensemble() {
    storms(Campaign::new(this_test!()).reaching(&[coverage_goal::FAILOVER]), Kind::Coordination, 3);
}

/// The second subscriber joins after the crash, so it depends on the directory still working.
#[test]
fn replicated_directories_lose_no_sample_when_any_one_node_dies() {
    for (directory, nodes) in [(Kind::Chord, 5), (Kind::Kademlia, 5), (Kind::Coordination, 3)] {
        for way in WAYS {
            let contract = Contract::History;
            let late = Micros(1_200_000);
            let work = Roles { subscribers: 2, contract, late, samples: 40, history: 40, ..roles() };
            let roles = Roles { directory, directories: Some(nodes), way, ..work };
            for victim in roles.cluster().names().filter(|name| !["pub2", "sub2"].contains(&&***name)) {
                let sim = run_with_faults(
                    &Trial::new(1, false),
                    roles.clone(),
                    dies(victim, Duration::from_secs(1)),
                );
                assert_eq!(sim.violation(), None, "{roles}: {victim} dies");
                for subscriber in roles.subscribers().filter(|node| sim.is_up(*node)) {
                    let of_pub2 = deliveries(&sim, subscriber).into_iter().filter(|(_, from, _)| from.0 == 1);
                    assert!(of_pub2.map(|(.., number)| number).eq(1..=40), "{roles}: {victim} dies");
                }
            }
        }
    }
}

#[test]
fn dht_directories_elect_a_broker_leader_without_their_first_node() {
    for directory in [Kind::Chord, Kind::Kademlia] {
        setup::run(&Campaign::new(this_test!()).seeds(5).reaching(&[coverage_goal::FAILOVER]), &|trial| {
            let work =
                Roles { publishers: 1, contract: Contract::History, samples: 60, history: 60, ..roles() };
            let leader = Fault::Crash { node: "b1".into(), disk: DiskOutcome::Keep };
            // Keep b2 down at first, so that b1 becomes the leader.
            let backup = Fault::Crash { node: "b2".into(), disk: DiskOutcome::Keep };
            let ms = Duration::from_millis;
            let plan = dies("d1", ms(1_000)).during(ms(0), ms(1_800), backup).at(ms(2_200), leader);
            let sim = run_with_faults(trial, Roles { directory, ..work }, plan);
            let numbers = deliveries(&sim, NodeId(3)).into_iter().map(|(.., number)| number);
            expect(
                "every sample is delivered once and in order",
                (1..=60).collect::<Vec<_>>(),
                numbers.collect(),
            );
            sim
        });
    }
}

/// Each topic has eight publishers, which start their search for a free Kademlia key (slot) at only two
/// different keys, so most of them collide.
#[test]
fn publishers_whose_kademlia_slots_collide_are_all_found() {
    setup::run(&Campaign::new(this_test!()).seeds(3), &|trial| {
        let many = Roles { publishers: 32, topics: 4, subscribers: 4, history: 20, ..roles() };
        let roles =
            Roles { directory: Kind::Kademlia, way: Way::Direct, contract: Contract::History, ..many };
        let sim = run_with_faults(trial, roles, Plan::new());
        expect(
            "the number of deliveries equals the number of published samples",
            32 * 20,
            Measures::of(sim.outputs()).heard,
        );
        sim
    });
}

/// A best-effort publisher retransmits nothing, so only lab 08's repairs can recover a lost sample.
#[test]
fn multicast_repairs_lost_samples() {
    let missed = |way| {
        let loss = Fault::Loss { from: vec!["pub1".into()], to: Vec::new(), chance: Chance::percent(10) };
        let plan = Plan::new().during(Duration::from_millis(200), Duration::from_secs(2), loss);
        // Use a long lease, because the reply to a renewal would make the subscriber skip a sample that is
        // being repaired.
        let roles = Roles {
            way,
            contract: Contract::None,
            samples: 60,
            lease: Micros(30_000_000),
            begins: Micros(100_000),
            publishers: 1,
            ..roles()
        };
        let sim = run_with_faults(&Trial::new(1, false), roles, plan);
        assert_eq!(sim.violation(), None);
        Measures::of(sim.outputs()).missed
    };
    assert!(missed(Way::Direct) > 0);
    assert_eq!(missed(Way::Multicast), 0);
}

#[test]
fn run_completes_when_a_subscriber_joins_after_the_last_sample() {
    for way in WAYS {
        let roles = Roles { way, contract: Contract::None, samples: 2, late: Micros(500_000), ..roles() };
        assert_eq!(run_with_faults(&Trial::new(1, false), roles, Plan::new()).violation(), None, "{way:?}");
    }
}

#[test]
fn chord_does_not_resend_copies_to_a_dead_incarnation() {
    use pubsub::chord::message::{Answer, Question};
    use pubsub::chord::{Contact, Id, Item, Message, Node, Settings};
    let at = |node: u32| Contact { id: Id::new(node.into()), node: NodeId(node), life: 1 };
    let (mut node, _) =
        Solo::start(NodeId(2), move || Node::settled(at(2), at(1), vec![at(3)], Settings::default()));
    let item = Item {
        key: Id::new(2),
        name: String::new(),
        version: 1,
        value: String::new(),
        lives: Duration::from_secs(9),
    };
    let keep = Message::Request { number: 1, life: 0, question: Question::Keep(vec![item]) };
    let sent = node.receive(NodeId(1), keep);
    let Some(&Message::Request { number, .. }) = sent.last().map(|sent| &sent.message) else {
        panic!("expected a request that copies the record, got {sent:?}")
    };
    let refusal = Message::Answer { number, me: Contact { life: 2, ..at(3) }, answer: Answer::Outside };
    assert_eq!(node.receive(NodeId(3), refusal).len(), 0);
}

/// Subscriptions are renewed only every 10 s here, so the run exceeds its 2 s limit if replacing a dead owner
/// or leader has to wait for a renewal.
#[test]
fn failover_of_owner_or_leader_does_not_wait_for_a_subscription_renewal() {
    let slow = Roles { lease: Micros(30_000_000), history: 20, ..roles() };
    let crash = Fault::Crash { node: "b2".into(), disk: DiskOutcome::Keep };
    let ms = Duration::from_millis;
    let dead_owner =
        (Roles { way: Way::Direct, late: Micros(300_000), ..slow.clone() }, dies("pub1", ms(200)));
    let new_backup = (Roles { publishers: 1, ..slow }, dies("b1", ms(600)).during(ms(200), ms(100), crash));
    for (roles, plan) in [dead_owner, new_backup] {
        let sim = run_with_faults(&Trial::new(1, false), roles.clone(), plan);
        let end = sim.outputs().last().expect("the run should have outputs").at;
        assert!(sim.violation().is_none() && end.as_micros() < 2_000_000, "{roles}: ends at {end}");
    }
}

#[test]
fn invalid_number_of_directory_nodes_is_rejected() {
    for (directory, nodes, text) in [
        (Kind::Central, 3, "must be 1 for the central directory"),
        (Kind::Chord, 3, "must be 4–"),
        (Kind::Kademlia, 0, "must be 1–"),
        (Kind::Coordination, 10, "must be 1–9"),
    ] {
        let error = Roles { directory, directories: Some(nodes), ..roles() }.check().unwrap_err();
        assert!(error.contains(text), "{error}");
    }
}
