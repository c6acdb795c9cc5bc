//! Part E: load over groups.

use pubsub::alone::{Alone, to};
use pubsub::balance::{Balance, Limits, group_of};
use pubsub::cluster::{Contract, Roles, Way};
use pubsub::directory::{self, Entry, Record, central};
use pubsub::message::{Epoch, Message, Wants};
use pubsub::node::{Role, Timer};
use pubsub::rules::situation;
use pubsub::setup::{self, heard, storm_of, story};
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, Fault, NodeId, Plan, this_test};
use std::time::Duration;

/// Four topics, each with a publisher and a subscriber: 200 samples a second, too many for one of the two groups.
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
                "a group that is active",
                &format!("1 to {active}"),
                (1..=active).contains(&group),
                group,
            );
            sizes[group as usize - 1] += 1;
        }
        let fair = 1_000 / active as usize;
        let is_fair = sizes.iter().all(|size| (fair * 3 / 4..=fair * 5 / 4).contains(size));
        expect_that(
            "no group has a quarter more or less than its share",
            &format!("about {fair}"),
            is_fair,
            sizes,
        );
    }
}

#[test]
fn part_e_another_group_takes_as_few_topics_as_possible() {
    for active in 1..8 {
        let moved =
            topics().into_iter().filter(|topic| group_of(topic, active) != group_of(topic, active + 1));
        let elsewhere = moved.filter(|topic| group_of(topic, active + 1) != active + 1).count();
        expect(format!("topics that move with group {} move there", active + 1), 0, elsewhere);
    }
}

#[test]
fn part_e_load_at_the_threshold_does_not_swing() {
    let mut balance = Balance::new(Limits { high: 100, low: 60, looks: 3 });
    let mut look = |loads: &[u32]| {
        let mut seen = vec![balance.active];
        for load in loads {
            balance.look(*load, 3);
            seen.extend((seen.last() != Some(&balance.active)).then_some(balance.active));
        }
        seen
    };
    expect("two high looks are a moment", vec![1], look(&[150, 150, 90, 150, 150, 90]));
    expect("three are too much for one group", vec![1, 2], look(&[101, 102, 103]));
    let jitter: Vec<u32> = (0..100).map(|turn| if turn % 7 < 4 { 105 } else { 95 }).collect();
    expect("around the threshold nothing changes", vec![2], look(&jitter));
    expect("far below it one group is enough", vec![2, 1], look(&[59; 10]));
    expect("there are three groups", vec![1, 2, 3], look(&[1_000; 20]));
}

/// The nodes that lead the first and the second group, in epoch 1.
const FIRST: u32 = 4;
const SECOND: u32 = 5;

fn leader(group: u32, load: u32, active: u32) -> Entry {
    Entry::Leader { group, load, active }
}

/// A subscriber whose topic belongs to the second of two groups, and the publisher of that topic.
fn mover() -> (Alone, u32) {
    let place = (0..4).find(|place| group_of(&roles().topic(*place), 2) == 2);
    let place = place.expect("rule broken: one of four topics belongs to the second of two groups");
    (Alone::start(roles(), 6 + place), place)
}

#[test]
fn part_e_load_is_the_samples_a_second_since_the_last_record() {
    let mut broker = Alone::start(roles(), SECOND);
    broker.is_led(SECOND, Epoch { epoch: 1, group: 2 });
    let mut entry_after = |samples: std::ops::RangeInclusive<u64>| {
        samples.for_each(|number| _ = broker.gets_sample(0, Epoch::PUBLISHER, number));
        broker.waits_for(&Timer::Renew).into_iter().find_map(|sent| match sent.message {
            Message::Directory(directory::Message::Central(central::Message::Put(Record {
                entry, ..
            }))) => Some(entry),
            _ => None,
        })
    };
    expect("ten samples in 100 ms", Some(leader(2, 100, 1)), entry_after(1..=10));
    expect("two in the next 100 ms", Some(leader(2, 20, 1)), entry_after(11..=12));
}

#[test]
fn part_e_load_of_a_replaced_leader_does_not_count() {
    let mut broker = Alone::start(roles(), FIRST);
    broker.is_led(FIRST, Epoch { epoch: 1, group: 1 });
    let mut active_after = |load: u32, others: &[(u32, u64, Entry)]| {
        let records = [&[(FIRST, 1, leader(1, load, 1))], others].concat();
        (0..3).for_each(|_| _ = broker.finds_leaders(&records));
        let Role::Broker(broker) = broker.solo.process().role() else { unreachable!("it is one") };
        broker.active()
    };
    let [old, new] = [(20, 1, leader(2, 900, 1)), (SECOND, 2, leader(2, 10, 1))];
    expect("110 a second are not too much", 1, active_after(100, &[old.clone(), new.clone()]));
    expect("in whatever order the records come", 1, active_after(100, &[new.clone(), old]));
    expect(
        "the third group is not ready before the second",
        1,
        active_after(900, &[(21, 1, leader(3, 0, 1))]),
    );
    expect("125 a second in both groups together are too much", 2, active_after(115, &[new]));
}

#[test]
fn part_e_backup_knows_the_number_of_groups_from_the_latest_leader() {
    let mut backup = Alone::start(roles(), FIRST);
    let mut active_after = |from, epoch, active| {
        let (by, wants) = (Epoch { epoch, group: 1 }, Wants::Topic(roles().topic(0), roles().request(0)));
        backup.receive(from, Message::Replica { by, subscriber: NodeId(6), wants, active });
        let Role::Broker(backup) = backup.solo.process().role() else { unreachable!("it is one") };
        backup.active()
    };
    expect("the leader says two", 2, active_after(21, 2, 2));
    expect("a replaced leader says one", 2, active_after(20, 1, 1));
    expect("the leader says one", 1, active_after(21, 2, 1));
}

#[test]
fn part_e_latest_leader_of_the_first_group_says_how_many_there_are() {
    let (mut subscriber, _) = mover();
    let mut asks_after = |active| {
        let records =
            [(FIRST, 2, leader(1, 0, active)), (20, 1, leader(1, 0, 2)), (SECOND, 2, leader(2, 0, 2))];
        to("Subscribe", &subscriber.finds_leaders(&records))
    };
    expect("a replaced leader and the second group's say two: the topic stays", vec![FIRST], asks_after(1));
    expect("the first group's leader says two: the topic moves", vec![FIRST, SECOND], asks_after(2));
    expect("nothing is new", vec![], asks_after(2));
}

#[test]
fn part_e_move_ends_with_the_answer_of_the_new_leader() {
    let (mut subscriber, publisher) = mover();
    subscriber.finds_leaders(&[(FIRST, 1, leader(1, 0, 2)), (SECOND, 1, leader(2, 0, 1))]);
    let mut asks_after = |from, group| {
        subscriber.is_welcomed(from, Epoch { epoch: 1, group }, publisher);
        to("Subscribe", &subscriber.waits_for(&Timer::Renew))
    };
    expect("only the old leader has answered", vec![FIRST, SECOND], asks_after(FIRST, 1));
    expect("the new one has answered", vec![SECOND], asks_after(SECOND, 2));
}

#[test]
fn part_e_moving_topic_loses_and_doubles_nothing() {
    let campaign = Campaign::new(this_test!()).seeds(50).reaching(&[situation::MOVED]);
    setup::run(&campaign, &|trial| {
        let roles = roles();
        let sim = story(trial, roles.clone(), Plan::new());
        for subscriber in roles.subscribers() {
            let numbers: Vec<u64> = heard(&sim, subscriber).iter().map(|(_, _, number)| *number).collect();
            expect("all samples, in order, none twice", (1..=100).collect(), numbers);
        }
        sim
    });
}

#[test]
fn part_e_old_group_goes_on_until_the_new_one_answers() {
    setup::run(&Campaign::new(this_test!()).seeds(20).firing(&["partition"]), &|trial| {
        let roles = roles();
        let names = |nodes: &[&str]| nodes.iter().map(|name| (*name).into()).collect();
        // The second group has a leader, which no publisher reaches.
        let sides = vec![names(&["b2"]), names(&["pub1", "pub2", "pub3", "pub4"])];
        let plan =
            Plan::new().during(Duration::ZERO, Duration::from_millis(1_800), Fault::Partition { sides });
        let sim = story(trial, roles.clone(), plan);
        for subscriber in roles.subscribers() {
            let heard = heard(&sim, subscriber);
            let longest = heard.windows(2).map(|pair| (pair[1].0 - pair[0].0).as_millis()).max();
            expect_that(
                "samples keep coming",
                "no pause of 100 ms",
                longest < Some(100),
                (NodeId(subscriber.0), longest),
            );
        }
        sim
    });
}

#[test]
fn part_e_each_topic_has_one_group_after_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[situation::MOVED, situation::FAILOVER])
        .firing(&["crash", "partition", "pause", "clock", "replay"]);
    setup::run(&campaign, &|trial| {
        storm_of(trial, |roles| {
            let high = 1_000_000 / roles.every.0 as u32 * 3 / 2;
            Roles {
                way: Way::Broker,
                publishers: 3,
                subscribers: 3,
                brokers: 4,
                groups: 2,
                topics: 3,
                high,
                low: high / 2,
                ..roles
            }
        })
    });
}
