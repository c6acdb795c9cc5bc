//! Part E: load balancing over broker groups.

mod assertions;
mod script;

use assertions::{expect_labeled, expect_sent, list};
use pubsub::balance::{Balance, Limits, group_of};
use pubsub::cluster::{Contract, Roles, Way};
use pubsub::contract::Policy;
use pubsub::directory::Entry;
use pubsub::harness::Harness;
use pubsub::message::{Epoch, Message, Wants};
use pubsub::node::{Output, Role, Timer};
use pubsub::rules::coverage_goal;
use pubsub::setup::{self, deliveries, run_with_faults, storm_of};
use script::{Stream, expect_among, expect_only, ms, subscribe};
use simnet::rule::expect_that;
use simnet::{Campaign, Fault, NodeId, Plan, this_test};
use std::time::Duration;

/// Two groups, and four topics with one publisher and one subscriber each. The total of 200 samples per
/// second exceeds the threshold of one group.
fn roles() -> Roles {
    Roles {
        publishers: 4,
        subscribers: 4,
        brokers: 2,
        groups: 2,
        topics: 4,
        way: Way::Broker,
        contract: Contract::History,
        samples: 100,
        history: 100,
        high: 120,
        low: 50,
        ..Roles::default()
    }
}

fn topics() -> Vec<String> {
    (0..1_000).map(|number| format!("topic{number}")).collect()
}

#[test]
fn part_e_topics_are_spread_over_the_groups() {
    for active in 1..=8 {
        let mut sizes = vec![0; active as usize];
        for topic in topics() {
            let group = group_of(&topic, active);
            expect_that(
                "every topic is assigned to an active group",
                &format!("a group from 1 to {active}"),
                (1..=active).contains(&group),
                format_args!("group {group} for {topic}"),
            );
            sizes[group as usize - 1] += 1;
        }
        let fair = 1_000 / active as usize;
        let is_fair = sizes.iter().all(|size| (fair * 3 / 4..=fair * 5 / 4).contains(size));
        expect_that(
            "each group's share of 1,000 topics is within 25% of an even split",
            &format!("about {fair} topics per group"),
            is_fair,
            format_args!("topics per group: {sizes:?}"),
        );
    }
}

#[test]
fn part_e_adding_a_group_moves_topics_only_to_that_group() {
    for active in 1..8 {
        let moved =
            topics().into_iter().filter(|topic| group_of(topic, active) != group_of(topic, active + 1));
        let elsewhere = moved.filter(|topic| group_of(topic, active + 1) != active + 1).count();
        expect_labeled(
            format!("when group {} is added, topics move only to that group", active + 1),
            "topics that move between old groups:",
            0,
            elsewhere,
        );
    }
}

#[test]
fn part_e_load_at_the_threshold_does_not_swing() {
    let mut balance = Balance::new(Limits { high: 100, low: 60, looks: 3 });
    let mut look = |loads: &[u32]| {
        let mut seen = vec![balance.active];
        for load in loads {
            balance.look(*load, 3);
            if seen.last() != Some(&balance.active) {
                seen.push(balance.active);
            }
        }
        seen
    };
    let label = "successive values of active:";
    expect_labeled(
        "only 2 consecutive measurements above the high threshold do not add a group",
        label,
        vec![1],
        look(&[150, 150, 90, 150, 150, 90]),
    );
    expect_labeled(
        "3 consecutive measurements above the high threshold add a group",
        label,
        vec![1, 2],
        look(&[101, 102, 103]),
    );
    let jitter: Vec<u32> = (0..100).map(|turn| if turn % 7 < 4 { 105 } else { 95 }).collect();
    expect_labeled(
        "a load that oscillates around the high threshold does not remove the group again",
        label,
        vec![2],
        look(&jitter),
    );
    expect_labeled(
        "a sustained load below the low threshold removes a group",
        label,
        vec![2, 1],
        look(&[59; 10]),
    );
    expect_labeled(
        "groups are added one at a time, up to the 3 that are ready",
        label,
        vec![1, 2, 3],
        look(&[1_000; 20]),
    );
    expect_labeled(
        "a group is removed also while all ready groups are active",
        label,
        vec![3, 2],
        look(&[0; 3]),
    );

    // Each case starts with `active` groups, and lists that number after every measurement.
    let cases: [(&str, u32, &[u32], &[u32]); 9] = [
        ("a mean load exactly at the high threshold does not cross it", 2, &[200, 200, 200], &[2, 2, 2]),
        ("a mean load of 101 in 2 groups crosses the high threshold", 2, &[202, 202], &[2, 3]),
        (
            "a load of 60 for each remaining group does not cross the low threshold",
            3,
            &[120, 120, 120],
            &[3, 3, 3],
        ),
        ("a load of 59 for each remaining group crosses the low threshold", 3, &[118, 118], &[3, 2]),
        ("counting starts again after a group is added", 1, &[900; 4], &[1, 2, 2, 3]),
        ("counting starts again after a group is removed", 3, &[0; 4], &[3, 2, 2, 1]),
        ("the last group is never removed", 1, &[0; 3], &[1, 1, 1]),
        ("only consecutive measurements below the low threshold count", 2, &[0, 100, 0, 100], &[2; 4]),
        ("measurements that cross different thresholds do not add up", 2, &[900, 0, 900, 0], &[2; 4]),
    ];
    for (rule, active, loads, expected) in cases {
        let mut balance = Balance::new(Limits { high: 100, low: 60, looks: 2 });
        balance.active = active;
        let got = loads.iter().map(|load| {
            balance.look(*load, 4);
            balance.active
        });
        let rule = format!("{rule} (high 100, low 60, looks 2, active {active}, loads {loads:?})");
        expect_labeled(rule, "active after each measurement:", expected.to_vec(), got.collect());
    }

    check_group_that_becomes_ready_during_an_overload();
}

/// Only one group is ready when an overload begins. A second one gets its leader while the overload lasts.
fn check_group_that_becomes_ready_during_an_overload() {
    const LOOKS: u32 = 3;
    const OVERLOAD: u32 = 900;
    for earlier_looks in [LOOKS, LOOKS + 1, 10 * LOOKS] {
        let mut balance = Balance::new(Limits { high: 100, low: 60, looks: LOOKS });
        for _ in 0..earlier_looks {
            balance.look(OVERLOAD, 1);
        }
        expect_labeled("a group that is not ready is not added", "active groups:", 1, balance.active);

        for _ in 0..LOOKS {
            balance.look(OVERLOAD, 2);
        }

        let rule = format!(
            "a group that becomes ready during an overload is added (high 100, looks {LOOKS}, load {OVERLOAD}: {earlier_looks} measurements with 1 ready group, then {LOOKS} with 2)"
        );
        expect_labeled(rule, "active groups:", 2, balance.active);
    }
}

/// The node IDs of the leaders of groups 1 and 2.
const FIRST: u32 = 4;
const SECOND: u32 = 5;
/// The node ID of the leader of group 3, in the tests that have one.
const THIRD: u32 = 200;

fn leader(group: u32, load: u32, active: u32) -> Entry {
    Entry::Leader { group, load, active }
}

/// Starts a subscriber whose topic moves to group 2 once two or three groups are active. Also returns the
/// index of that topic, which serves as the node ID of its publisher.
fn migrating_subscriber() -> (Harness, u32) {
    let group_of_three = 2;
    subscriber_that_moves_to(group_of_three)
}

/// Like [`migrating_subscriber`], for a topic that belongs to group 2 of two groups, and to `group_of_three`
/// of three.
fn subscriber_that_moves_to(group_of_three: u32) -> (Harness, u32) {
    // A hash function that splits the topics evenly assigns one of this many topics to these groups.
    let roles = Roles { topics: 64, subscribers: 64, ..roles() };
    let index = (0..64).find(|index| {
        let topic = roles.topic(*index);
        group_of(&topic, 2) == 2 && group_of(&topic, 3) == group_of_three
    });
    let rule = "with two or three active groups, the topics are split evenly";
    let expected = format!("one of 64 topics in group 2 of two, and in group {group_of_three} of three");
    expect_that(rule, &expected, index.is_some(), format_args!("none"));
    let index = index.unwrap_or_default();
    (Harness::start(roles, 6 + index), index)
}

fn active(node: &Harness) -> u32 {
    let Role::Broker(broker) = node.solo.process().role() else { unreachable!("the node is a broker") };
    broker.active()
}

#[test]
fn part_e_record_reports_the_load_since_the_previous_record() {
    let record = |load| format!("Put brokers: node 5, session 1, lease_ms 300, {:?}", leader(2, load, 1));
    let mut broker = Harness::start(roles(), SECOND);
    let sent = broker.receive_lease(SECOND, Epoch { epoch: 1, group: 2 });
    expect_only("a new leader reports a load of 0 for its window of length 0", "Put", &[&record(0)], &sent);
    for (samples, window, load, rule) in [
        (10, 100, 100, "10 samples in 100 ms are a load of 100 per second"),
        (0, 100, 0, "a window without samples has a load of 0"),
        (
            2,
            100,
            20,
            "2 samples in the next 100 ms are a load of 20, because each record starts a new window",
        ),
        (2, 300, 6, "2 samples in 300 ms are a load of 6 per second, rounded down"),
        (5_000, 2_500, 2_000, "5,000 samples in 2.5 s are a load of 2,000 per second"),
    ] {
        for number in 1..=samples {
            let _ = broker.receive_sample(0, Epoch::PUBLISHER, number);
        }
        broker.solo.advance(ms(window));
        expect_only(rule, "Put", &[&record(load)], &broker.fire_timer(&Timer::Renew));
    }
}

#[test]
fn part_e_load_of_a_replaced_leader_does_not_count() {
    let mut broker = Harness::start(roles(), FIRST);
    broker.receive_lease(FIRST, Epoch { epoch: 1, group: 1 });
    let mut active_after = |load: u32, others: &[(u32, u64, Entry)]| {
        let records = [&[(FIRST, 1, leader(1, load, 1))], others].concat();
        for _ in 0..3 {
            let _ = broker.finds_leaders(&records);
        }
        active(&broker)
    };
    let [old, new] = [(20, 1, leader(2, 900, 1)), (SECOND, 2, leader(2, 10, 1))];
    expect_labeled(
        "a deposed leader's load does not count, so the total of 110 is below the threshold of 120",
        "active groups:",
        1,
        active_after(100, &[old.clone(), new.clone()]),
    );
    expect_labeled(
        "a deposed leader's load does not count, even if its record is listed last",
        "active groups:",
        1,
        active_after(100, &[new.clone(), old]),
    );
    expect_labeled(
        "group 3 is not ready while group 2 has no record",
        "active groups:",
        1,
        active_after(900, &[(21, 1, leader(3, 0, 1))]),
    );
    expect_labeled(
        "a total of 125 over both groups exceeds the threshold of 120",
        "active groups:",
        2,
        active_after(115, std::slice::from_ref(&new)),
    );
    let label = "active groups:";
    expect_labeled("a low load is not measured while only group 1 is ready", label, 2, active_after(0, &[]));
    let rule = "no third group is added while groups 1, 2 and 4 have records";
    expect_labeled(rule, label, 2, active_after(900, &[new.clone(), (22, 1, leader(4, 0, 1))]));
    let sent = broker.fire_timer(&Timer::Renew);
    let record = format!("Put brokers: node 4, session 1, lease_ms 300, {:?}", leader(1, 0, 2));
    expect_only(
        "the leader of group 1 announces the number of groups in its record",
        "Put",
        &[&record],
        &sent,
    );

    broker.receive_lease(23, Epoch { epoch: 2, group: 1 });
    for _ in 0..3 {
        let _ = broker.finds_leaders(&[(23, 2, leader(1, 0, 2)), new.clone()]);
    }
    expect_labeled("a broker that no longer leads does not measure the load", label, 2, active(&broker));

    // Three groups are ready, and group 3 reports all of the load.
    let mut broker = Harness::start(roles(), FIRST);
    broker.receive_lease(FIRST, Epoch { epoch: 1, group: 1 });
    for (load, expected) in [(900, 2), (900, 3), (0, 2), (0, 1)] {
        let groups = active(&broker);
        let records =
            [(FIRST, 1, leader(1, 0, groups)), (SECOND, 1, leader(2, 0, 1)), (THIRD, 1, leader(3, load, 1))];
        for _ in 0..3 {
            broker.finds_leaders(&records);
        }
        let rule =
            format!("3 measurements of a total load of {load} change the {groups} active groups by one");
        expect_labeled(rule, label, expected, active(&broker));
    }
}

#[test]
fn part_e_backup_knows_the_number_of_groups_from_the_latest_leader() {
    let mut backup = Harness::start(roles(), FIRST);
    let mut active_after = |from, epoch, groups| {
        let by = Epoch { epoch, group: 1 };
        let wants = Wants::Topic(roles().topic(0), roles().request(0));
        backup.receive(from, Message::Replica { by, subscriber: NodeId(6), wants, active: groups });
        active(&backup)
    };
    expect_labeled(
        "a backup adopts the number of groups from the leader of epoch 2",
        "active groups:",
        2,
        active_after(21, 2, 2),
    );
    expect_labeled(
        "a backup ignores the number of groups from the deposed leader of epoch 1",
        "active groups:",
        2,
        active_after(20, 1, 1),
    );
    expect_labeled(
        "a backup adopts a later change from the leader of epoch 2",
        "active groups:",
        1,
        active_after(21, 2, 1),
    );
    expect_labeled(
        "a backup adopts the number of groups from a later epoch",
        "active groups:",
        2,
        active_after(20, 3, 2),
    );

    backup.receive_lease(FIRST, Epoch { epoch: 4, group: 1 });
    let rule = "a new leader passes the inherited number of groups on to its own backups";
    let sent = subscribe(&mut backup, 30, Wants::All, &[]);
    expect_among(rule, &["Replica to node 30: epoch 4, subscriber 6, humidity, active 2"], &sent);
    let sent = subscribe(&mut backup, 7, Stream::shared(1, "light").wants(0), &[]);
    expect_among(rule, &["Replica to node 30: epoch 4, subscriber 7, light, active 2"], &sent);
}

#[test]
fn part_e_only_the_current_leader_of_group_1_can_move_topics() {
    let (mut subscriber, _) = migrating_subscriber();
    let mut sent_after = |active| {
        let [before, after] = [100, 101].map(|deposed| (deposed, 1, leader(1, 0, 2)));
        subscriber.finds_leaders(&[
            before,
            (FIRST, 2, leader(1, 0, active)),
            after,
            (SECOND, 2, leader(2, 0, 2)),
        ])
    };
    expect_sent(
        "a topic does not move because a deposed leader or the leader of group 2 announces two groups",
        "Subscribe",
        &[FIRST],
        &sent_after(1),
    );
    expect_sent(
        "a topic starts to move when the current leader of group 1 announces two groups",
        "Subscribe",
        &[FIRST, SECOND],
        &sent_after(2),
    );
    expect_sent("unchanged records do not cause another subscription", "Subscribe", &[], &sent_after(2));
    subscriber.finds_leaders(&[(100, 1, leader(1, 0, 1)), (SECOND, 2, leader(2, 0, 1))]);
    let rule = "the number of groups stays the same without the record of the current leader of group 1";
    expect_sent(rule, "Subscribe", &[FIRST, SECOND], &subscriber.fire_timer(&Timer::Renew));
    let sent = subscriber.finds_leaders(&[(FIRST, 2, leader(1, 0, 1))]);
    expect_sent(
        "a topic returns to group 1 when its leader announces one group again",
        "Subscribe",
        &[FIRST],
        &sent,
    );
}

#[test]
fn part_e_migration_ends_with_a_reply_from_the_new_leader() {
    let (mut subscriber, publisher) = migrating_subscriber();
    subscriber.finds_leaders(&[(FIRST, 1, leader(1, 0, 2)), (SECOND, 1, leader(2, 0, 1))]);
    let mut sent_after = |from, group| {
        subscriber.receive_welcome(from, Epoch { epoch: 1, group }, publisher);
        subscriber.fire_timer(&Timer::Renew)
    };
    expect_sent(
        "a subscriber renews at both groups while only the old leader has replied",
        "Subscribe",
        &[FIRST, SECOND],
        &sent_after(FIRST, 1),
    );
    expect_sent(
        "a subscriber leaves the old group once the new leader has replied",
        "Subscribe",
        &[SECOND],
        &sent_after(SECOND, 2),
    );

    let (mut subscriber, publisher) = migrating_subscriber();
    subscriber.finds_leaders(&[(FIRST, 1, leader(1, 0, 2)), (SECOND, 1, leader(2, 0, 1))]);
    subscriber.receive_sample(SECOND, Epoch { epoch: 1, group: 2 }, 1);
    let rule = "a Sample from the new leader does not end a migration";
    expect_sent(rule, "Subscribe", &[FIRST, SECOND], &subscriber.fire_timer(&Timer::Renew));
    let me = NodeId(6 + publisher);
    let publisher = NodeId(publisher);
    let mut refused_by = |from| {
        subscriber.receive(from, Message::Refused { publisher, subscriber: me, policy: Policy::History });
        subscriber.fire_timer(&Timer::Renew)
    };
    expect_sent(
        "a Refused from the old leader does not end a migration",
        "Subscribe",
        &[FIRST, SECOND],
        &refused_by(FIRST),
    );
    expect_sent(
        "a Refused from the new leader ends a migration",
        "Subscribe",
        &[SECOND],
        &refused_by(SECOND),
    );

    let (mut subscriber, _) = migrating_subscriber();
    let rule = "a subscriber stays at the old group while the new one has no known leader";
    expect_sent(rule, "Subscribe", &[FIRST], &subscriber.finds_leaders(&[(FIRST, 1, leader(1, 0, 2))]));
}

#[test]
fn part_e_topic_moves_to_its_group_and_back() {
    let (mut subscriber, publisher) = migrating_subscriber();
    let records = |active| {
        [(FIRST, 1, leader(1, 0, active)), (SECOND, 2, leader(2, 0, 1)), (THIRD, 1, leader(3, 0, 1))]
    };
    let deposed = 100;

    let rule = "of three groups, a migration involves only the old group 1 and the new group 2";
    expect_sent(rule, "Subscribe", &[FIRST, SECOND], &subscriber.finds_leaders(&records(3)));

    subscriber.receive_welcome(deposed, Epoch { epoch: 1, group: 2 }, publisher);
    let rule = "a History from a deposed leader of the new group does not end a migration";
    expect_sent(rule, "Subscribe", &[FIRST, SECOND], &subscriber.fire_timer(&Timer::Renew));

    subscriber.receive_welcome(SECOND, Epoch { epoch: 2, group: 2 }, publisher);
    let rule = "after a migration, a subscriber renews only at its topic's group, which is 2 of 3";
    expect_sent(rule, "Subscribe", &[SECOND], &subscriber.fire_timer(&Timer::Renew));

    let rule = "a subscriber stays at group 2 while its topic moves back to group 1";
    expect_sent(rule, "Subscribe", &[FIRST, SECOND], &subscriber.finds_leaders(&records(1)));

    subscriber.receive_welcome(FIRST, Epoch { epoch: 1, group: 1 }, publisher);
    let rule = "a subscriber leaves group 2 once the leader of group 1 has replied";
    expect_sent(rule, "Subscribe", &[FIRST], &subscriber.fire_timer(&Timer::Renew));

    check_move_to_a_group_without_a_known_leader();
}

/// Group 3 serves a topic until it is removed. The topic then moves to group 2, whose leader has no record.
fn check_move_to_a_group_without_a_known_leader() {
    let old_group = 3;
    let (mut subscriber, publisher) = subscriber_that_moves_to(old_group);
    let records = |active| [(FIRST, 1, leader(1, 0, active)), (THIRD, 1, leader(old_group, 0, 1))];
    subscriber.finds_leaders(&records(3));
    subscriber.receive_welcome(THIRD, Epoch { epoch: 1, group: old_group }, publisher);

    subscriber.finds_leaders(&records(2));
    let rule = "a subscriber keeps renewing at the old group 3 while the new group 2 has no known leader";
    expect_sent(rule, "Subscribe", &[THIRD], &subscriber.fire_timer(&Timer::Renew));

    let mut all_records = records(2).to_vec();
    all_records.push((SECOND, 1, leader(2, 0, 1)));
    let rule = "a subscriber subscribes at both groups once it finds the leader of the new one";
    expect_sent(rule, "Subscribe", &[SECOND, THIRD], &subscriber.finds_leaders(&all_records));
}

#[test]
fn part_e_moving_topic_loses_and_doubles_nothing() {
    let campaign = Campaign::new(this_test!()).seeds(50).reaching(&[coverage_goal::MOVED]);
    setup::run(&campaign, &|trial| {
        let roles = roles();
        let sim = run_with_faults(trial, roles.clone(), Plan::new());
        for (index, subscriber) in (0..).zip(roles.subscribers()) {
            let numbers: Vec<u64> =
                deliveries(&sim, subscriber).iter().map(|(_, _, number)| *number).collect();
            let label = format!("{} delivers", sim.name(subscriber));
            expect_labeled(
                "every sample is delivered once and in order, also during a migration",
                &label,
                (1..=100).collect(),
                numbers,
            );
            let last_group = sim.outputs().iter().rev().find_map(|timed| match timed.output {
                Output::Heard { by, .. } if timed.node == subscriber => Some(by.group),
                _ => None,
            });
            let rule = "under a sustained high load, each topic ends up at its group of two";
            let label = format!("{label} its last sample from group");
            expect_labeled(rule, &label, group_of(&roles.topic(index), 2), last_group.unwrap_or_default());
        }
        sim
    });
}

#[test]
fn part_e_old_group_goes_on_until_the_new_one_answers() {
    setup::run(&Campaign::new(this_test!()).seeds(20).firing(&["partition"]), &|trial| {
        let roles = roles();
        let names = |nodes: &[&str]| nodes.iter().map(|name| (*name).into()).collect();
        // Group 2 has a leader, but it is cut off from all publishers.
        let sides = vec![names(&["b2"]), names(&["pub1", "pub2", "pub3", "pub4"])];
        let plan =
            Plan::new().during(Duration::ZERO, Duration::from_millis(1_800), Fault::Partition { sides });
        let sim = run_with_faults(trial, roles.clone(), plan);
        for subscriber in roles.subscribers() {
            let delivered = deliveries(&sim, subscriber);
            let longest = delivered.windows(2).map(|pair| (pair[1].0 - pair[0].0).as_millis()).max();
            expect_that(
                "the old group keeps forwarding until the new leader replies",
                "less than 100 ms between two deliveries",
                longest < Some(100),
                format_args!(
                    "{}",
                    list(longest.map(|ms| format!("{ms} ms at {}", sim.name(subscriber))), "no deliveries")
                ),
            );
        }
        sim
    });
}

#[test]
fn part_e_each_topic_has_one_group_after_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::MOVED, coverage_goal::FAILOVER])
        .firing(&["crash", "crash_amid", "partition", "pause", "clock", "replay"]);
    setup::run(&campaign, &|trial| {
        storm_of(trial, |roles| {
            let high = 1_000_000 / roles.every.0 as u32 * 3 / 2;
            Roles {
                way: Way::Broker,
                publishers: 3,
                subscribers: 3,
                brokers: 4,
                groups: 2,
                // With two topics, the first one has two publishers.
                topics: 2 + (trial.seed % 2) as u32,
                high,
                low: high / 2,
                ..roles
            }
        })
    });
}
