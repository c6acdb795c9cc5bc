//! Part C: exclusive ownership of a topic.

mod assertions;
mod script;

use assertions::{expect_as, expect_bool, expect_labeled, expect_no_deliveries, expect_sent, list};
use pubsub::cluster::{Contract, Roles, Way};
use pubsub::contract::Policy;
use pubsub::harness::{Harness, receivers};
use pubsub::message::{Epoch, Message};
use pubsub::node::Timer;
use pubsub::reader::{News, Reader};
use pubsub::rules::coverage_goal;
use pubsub::search::Search;
use pubsub::setup::{self, deliveries, run_with_faults, storm_of};
use script::{Stream, at_ms, finds, from_publisher, ms, records, sample, sent_by, time_until};
use simnet::delay::Micros;
use simnet::rule::expect_that;
use simnet::{Campaign, DiskOutcome, Fault, NodeId, Plan, Time, this_test};
use std::time::Duration;

/// Three exclusive publishers (nodes 0 to 2, strongest first) that send directly to two subscribers.
fn roles() -> Roles {
    Roles {
        publishers: 3,
        subscribers: 2,
        way: Way::Direct,
        contract: Contract::Exclusive,
        samples: 40,
        ..Roles::default()
    }
}

/// A reader with several exclusive publishers, each with a deadline of 100 ms and a lease of 500 ms.
struct ExclusiveTopic(Reader);

impl ExclusiveTopic {
    /// Creates a reader that has subscribed at time 0 to each publisher in `strengths`, given as
    /// `(node, strength)`.
    fn new(strengths: &[(u32, u32)]) -> Self {
        let mut reader = Reader::new(true, false);
        for (node, strength) in strengths {
            reader.history(Stream::exclusive(*node, "light", *strength).welcome(1..1), Time::ZERO);
        }
        ExclusiveTopic(reader)
    }

    /// Passes the next sample of `node` to the reader at the time `at_ms`, and returns whether it is
    /// delivered.
    fn delivers_sample(&mut self, node: u32, at_ms: u64) -> bool {
        let publisher = NodeId(node);
        let number = self.0.places()[&publisher].next;
        let sample = sample(number, number - 1);
        let brought = self.0.sample(publisher, 1, sample.clone(), Time(at_ms * 1_000));
        brought.news == [News::Heard(sample)]
    }

    fn owner(&self, at_ms: u64) -> Option<u32> {
        self.0.owner(&"light".into(), Time(at_ms * 1_000)).map(|node| node.0)
    }
}

/// The texts that a failed assertion prints when `delivers_sample` returns true and false.
const DELIVERY: [&str; 2] = ["the sample is delivered", "the sample is not delivered"];

#[track_caller]
fn expect_owner(rule: &str, expected: Option<u32>, got: Option<u32>) {
    expect_as(rule, expected, got, |owner| list(owner.map(|node| format!("owner: node {node}")), "no owner"));
}

#[test]
fn part_c_stronger_publisher_takes_over_with_its_first_sample() {
    let mut reader = ExclusiveTopic::new(&[(1, 5), (2, 9)]);
    expect_owner("a topic has no owner until its first sample arrives", None, reader.owner(0));
    expect_bool(
        "the weaker node 1 is delivered while the stronger node 2 has sent no sample",
        DELIVERY,
        true,
        reader.delivers_sample(1, 10),
    );
    expect_owner(
        "a stronger publisher does not own the topic before its first sample",
        Some(1),
        reader.owner(20),
    );
    expect_bool(
        "the stronger node 2 takes over with its first sample",
        DELIVERY,
        true,
        reader.delivers_sample(2, 30),
    );
    expect_bool(
        "the weaker node 1 is shadowed once node 2 has taken over",
        DELIVERY,
        false,
        reader.delivers_sample(1, 40),
    );
}

#[test]
fn part_c_strength_ties_go_to_the_lowest_node_id() {
    for order in [[1, 2, 3], [3, 2, 1], [2, 3, 1]] {
        let mut reader = ExclusiveTopic::new(&order.map(|node| (node, 5)));
        for node in order.iter() {
            let _ = reader.delivers_sample(*node, 10);
        }
        expect_owner(
            &format!("of equally strong publishers, the lowest ID wins, also in the arrival order {order:?}"),
            Some(1),
            reader.owner(10),
        );
    }
    let mut reader = ExclusiveTopic::new(&[(1, 5), (2, 5), (3, 4)]);
    let delivered =
        [(2, 0), (1, 10), (2, 20), (3, 30), (2, 111)].map(|(node, at)| reader.delivers_sample(node, at));
    let rule = "node 1 takes the topic from the equally strong node 2, and loses it only at its deadline";
    let label = "delivery of the samples of nodes 2, 1, 2, 3 and 2:";
    expect_labeled(rule, label, [true, true, false, false, true], delivered);

    let mut reader = ExclusiveTopic::new(&[(0, 0), (1, 0)]);
    reader.delivers_sample(1, 0);
    reader.delivers_sample(0, 0);
    expect_owner("a publisher with the lowest strength, 0, can own a topic", Some(0), reader.owner(0));
}

#[test]
fn part_c_each_topic_has_its_own_owner() {
    let mut reader = Reader::new(true, false);
    let mut shared = Stream::shared(5, "wind");
    shared.offer.strength = 20;
    let heard = News::Heard(sample(1, 0));
    let shadowed = News::Shadowed { next: 2, count: 1 };
    for (stream, news, rule) in [
        (Stream::exclusive(1, "light", 9), &heard, "the first publisher of light is delivered"),
        (shared, &heard, "a shared publisher is delivered"),
        (
            Stream::exclusive(4, "wind", 3),
            &heard,
            "neither a shared publisher nor one of light competes for wind",
        ),
        (Stream::exclusive(2, "light", 7), &shadowed, "a weaker publisher of light is shadowed"),
        (Stream::exclusive(3, "wind", 1), &shadowed, "a weaker publisher of wind is shadowed"),
    ] {
        let brought = reader.history(stream.welcome(1..2), Time::ZERO);
        expect_labeled(rule, "news", vec![News::Welcome, news.clone()], brought.news);
        let incoming = &reader.publishers[&stream.node()];
        let expected = if *news == heard { (1, 0) } else { (0, 1) };
        expect_as(rule, expected, (incoming.heard, incoming.shadowed), |(heard, shadowed)| {
            format!("heard {heard}, shadowed {shadowed}")
        });
    }
    let owner = |topic: &str, at| reader.owner(&topic.into(), at_ms(at)).map(|node| node.0);
    expect_owner("the strongest exclusive publisher of light owns light", Some(1), owner("light", 0));
    expect_owner("the strongest exclusive publisher of wind owns wind", Some(4), owner("wind", 0));
    expect_owner("a topic without publishers has no owner", None, owner("rain", 0));
    expect_owner(
        "a topic has no owner once all its publishers have missed their deadline",
        None,
        owner("light", 101),
    );
    let voices = [("light".into(), NodeId(1)), ("wind".into(), NodeId(4))].into();
    expect_labeled(
        "voices has the owner of each topic, and no shadowed publisher",
        "voices",
        voices,
        reader.voices,
    );
}

#[test]
fn part_c_owner_loses_topic_at_its_deadline_and_reclaims_it() {
    let mut reader = ExclusiveTopic::new(&[(1, 9), (2, 5)]);
    reader.delivers_sample(1, 0);
    expect_bool(
        "a weaker publisher is shadowed exactly 100 ms after the owner's sample, because the deadline is inclusive",
        DELIVERY,
        false,
        reader.delivers_sample(2, 100),
    );
    expect_bool(
        "a weaker publisher takes over 101 ms after the owner's sample, which exceeds the deadline",
        DELIVERY,
        true,
        reader.delivers_sample(2, 101),
    );
    let voices = [("light".into(), NodeId(2))].into();
    expect_labeled("a new owner replaces the old one in voices", "voices", voices, reader.0.voices.clone());
    expect_bool(
        "the stronger publisher reclaims the topic with its next sample",
        DELIVERY,
        true,
        reader.delivers_sample(1, 150),
    );
    expect_bool(
        "the weaker publisher is shadowed again after the stronger one has returned",
        DELIVERY,
        false,
        reader.delivers_sample(2, 151),
    );
    for (node, expected) in [(1, (2, 0)), (2, (1, 2))] {
        let incoming = &reader.0.publishers[&NodeId(node)];
        let rule = format!("every sample of node {node} is counted as delivered or shadowed");
        expect_as(rule, expected, (incoming.heard, incoming.shadowed), |(heard, shadowed)| {
            format!("heard {heard}, shadowed {shadowed}")
        });
    }
}

#[test]
fn part_c_publisher_is_eligible_only_until_its_lease_expires() {
    let mut reader = ExclusiveTopic::new(&[(1, 9)]);
    reader.delivers_sample(1, 0);
    let incoming =
        reader.0.publishers.get_mut(&NodeId(1)).expect("the welcome should have added the publisher");
    incoming.offer.deadline_ms = None;
    let is_there = [0, 500, 501].map(|ms| incoming.is_there(Time(ms * 1_000)));
    expect_labeled(
        "a publisher without a deadline is eligible for exactly its lease of 500 ms",
        "is_there after 0, 500 and 501 ms:",
        [true, true, false],
        is_there,
    );
    incoming.alive_at = Time(400_000);
    expect_labeled(
        "the lease runs from alive_at (400 ms), so it still holds at 900 ms",
        "is_there",
        true,
        incoming.is_there(Time(900_000)),
    );
    incoming.offer.deadline_ms = Some(100);
    let rule = "the deadline runs from sample_at (0 ms), so a reply at 400 ms does not renew it";
    expect_labeled(rule, "is_there", false, incoming.is_there(at_ms(400)));
    incoming.offer.deadline_ms = Some(5_000);
    let rule = "a publisher that meets its deadline of 5 s is not eligible once its lease has expired";
    expect_labeled(rule, "is_there", false, incoming.is_there(at_ms(901)));
}

#[test]
fn part_c_next_publisher_is_contacted_after_a_reply_or_timeout() {
    let mut subscriber = Harness::start(roles(), 3);
    expect_sent(
        "a reader subscribes to the strongest exclusive publisher first",
        "Subscribe",
        &[0],
        &subscriber.finds_publishers(&[2, 0, 1]),
    );
    expect_sent(
        "the other publishers stay queued during the first one's turn",
        "Subscribe",
        &[],
        &subscriber.finds_publishers(&[2, 0, 1]),
    );
    let sent = subscriber.receive_welcome(0, Epoch::PUBLISHER, 0);
    expect_sent("a welcome from the first publisher starts the turn of the second", "Subscribe", &[1], &sent);
    let sent = subscriber.fire_timer(&Timer::Turn);
    expect_sent(
        "if the second publisher does not reply, Timer::Turn starts the turn of the third",
        "Subscribe",
        &[2],
        &sent,
    );

    let mut subscriber = Harness::start(roles(), 3);
    let streams = [10, 11, 12, 13].map(|node| Stream::exclusive(node, "humidity", 20 - node));
    let expect_timer = |rule: &str, expected: Option<u64>, subscriber: &Harness| {
        expect_labeled(
            rule,
            "time until Timer::Turn:",
            expected.map(ms),
            time_until(subscriber, &Timer::Turn),
        );
    };
    finds(&mut subscriber, &streams);
    expect_timer(
        "a turn times out after turn_timeout while other publishers are queued",
        Some(60),
        &subscriber,
    );
    subscriber.solo.advance(ms(10));
    let refusal = Message::Refused { publisher: NodeId(10), subscriber: NodeId(3), policy: Policy::History };
    expect_sent(
        "a first refusal ends its publisher's turn",
        "Subscribe",
        &[11],
        &subscriber.receive(10, refusal.clone()),
    );
    expect_timer("each turn gets the whole timeout", Some(60), &subscriber);
    expect_sent("a repeated refusal ends no turn", "Subscribe", &[], &subscriber.receive(10, refusal));
    from_publisher(&mut subscriber, streams[1].welcome(1..1));
    for history in [streams[1].welcome(1..1), streams[1].reply(1..2)] {
        let rule = "a further reply of node 11 does not end the turn of node 12";
        expect_sent(rule, "Subscribe", &[], &from_publisher(&mut subscriber, history));
    }
    from_publisher(&mut subscriber, streams[2].welcome(1..1));
    expect_timer("the timer is canceled when the last turn starts", None, &subscriber);
}

#[test]
fn part_c_queue_yields_the_strongest_publisher_of_each_topic_first() {
    let mut search = Search::new(ms(20));
    let reader = Reader::new(true, false);
    let mut found = |topic: &'static str, strengths: &[(u32, u32)]| {
        let streams: Vec<Stream> =
            strengths.iter().map(|(node, strength)| Stream::exclusive(*node, topic, *strength)).collect();
        sent_by(Time::ZERO, |ctx| search.found(&topic.into(), &records(&streams), None, &reader, ctx))
    };
    let sent = found("light", &[(1, 2), (2, 7), (5, 9), (3, 7), (6, 8)]);
    expect_sent(
        "the strongest publisher is first, although its ID is not the lowest",
        "Subscribe",
        &[5],
        &sent,
    );
    found("wind", &[(12, 3), (11, 3), (13, 3)]);
    // Node 6 has lost its record, and node 4 is new.
    found("light", &[(3, 7), (1, 2), (4, 7), (5, 9), (2, 7)]);
    // The only publisher of rain loses its record while it is queued.
    found("rain", &[(20, 3)]);
    found("rain", &[]);
    let turns = (0..12).flat_map(|_| {
        let mut nodes = receivers("Subscribe", &sent_by(Time::ZERO, |ctx| search.next(&reader, ctx)));
        nodes.dedup();
        nodes
    });
    let (rain, others): (Vec<u32>, Vec<u32>) = turns.partition(|node| *node == 20);
    expect_labeled("an empty reply for rain removes its queued publishers", "turns of nodes", vec![], rain);
    let (light, wind): (Vec<u32>, Vec<u32>) = others.into_iter().partition(|node| *node < 10);
    let rule =
        "the latest reply for light replaces its queued publishers, ordered by strength and then by ID";
    expect_labeled(rule, "turns of nodes", vec![2, 3, 4, 1], light);
    let rule = "the equally strong publishers of wind stay queued, lowest ID first";
    expect_labeled(rule, "turns of nodes", vec![11, 12, 13], wind);
}

#[test]
fn part_c_renewal_does_not_end_a_publishers_turn_early() {
    let mut subscriber = Harness::start(roles(), 3);
    expect_sent("the first turn starts immediately", "Subscribe", &[0], &subscriber.finds_publishers(&[0]));
    expect_sent(
        "a directory reply does not end the turn of node 0",
        "Subscribe",
        &[],
        &subscriber.finds_publishers(&[0, 1]),
    );
    let mut renew = || subscriber.fire_timer(&Timer::Renew);
    expect_sent("a renewal after 20 ms does not end a turn of 60 ms", "Subscribe", &[0], &renew());
    expect_sent(
        "a renewal after 120 ms starts the next turn, which is overdue",
        "Subscribe",
        &[0, 1],
        &renew(),
    );
    let mut found_after = |length| {
        subscriber.solo.advance(ms(length));
        subscriber.finds_publishers(&[0, 1, 2])
    };
    let rule = "the turn of node 1 is not overdue after exactly 60 ms on ctx.steady()";
    expect_sent(rule, "Subscribe", &[], &found_after(60));
    expect_sent(
        "a directory reply starts the next turn after more than 60 ms",
        "Subscribe",
        &[2],
        &found_after(1),
    );
}

#[test]
fn part_c_only_the_strongest_is_heard() {
    setup::run(&Campaign::new(this_test!()).seeds(50), &|trial| {
        let sim = run_with_faults(trial, Roles { late: Micros(300_000), ..roles() }, Plan::new());
        for subscriber in [3, 4].map(NodeId) {
            // Skip the startup. The first subscriber may query the directory before all publishers have
            // registered, and queries it again only after a third of a lease.
            let later = deliveries(&sim, subscriber).into_iter().filter(|(at, ..)| *at > Time(200_000));
            let others = later.filter(|(_, publisher, _)| publisher.0 > 0);
            expect_no_deliveries(
                "subscribers, including a late joiner, deliver no sample of a weaker publisher",
                others.collect(),
            );
        }
        sim
    });
}

#[test]
fn part_c_next_publisher_takes_over_in_time() {
    let campaign = Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::TAKEOVER]);
    setup::run(&campaign, &|trial| {
        let roles = roles();
        let crash = Fault::Crash { node: "pub1".into(), disk: DiskOutcome::Keep };
        let sim = run_with_faults(trial, roles.clone(), Plan::new().at(Duration::from_millis(305), crash));
        // Allow 10 ms each for the delay of the old owner's last sample and of the new owner's first one.
        let within = roles.deadline.min(roles.lease).0 + roles.every.0 + 20_000;
        for subscriber in [3, 4].map(NodeId) {
            let delivered = deliveries(&sim, subscriber);
            let next =
                delivered.iter().find(|(at, publisher, _)| *publisher == NodeId(1) && *at > Time(305_000));
            let after = next.map(|(at, ..)| (*at - Time(305_000)).as_micros() as u64);
            expect_that(
                "the next publisher takes over within the deadline, plus one interval and the network delays",
                &format!("a sample of pub2 at most {within} µs after the crash"),
                after.is_some_and(|after| after <= within),
                format_args!(
                    "{}",
                    list(after.map(|after| format!("the first one after {after} µs")), "no sample of pub2")
                ),
            );
            let third = delivered
                .into_iter()
                .filter(|(at, publisher, _)| *publisher == NodeId(2) && *at > Time(305_000));
            expect_no_deliveries("after pub1 crashes, pub3 is still shadowed by pub2", third.collect());
        }
        sim
    });
}

#[test]
fn part_c_shadowed_samples_are_not_missed_ones() {
    setup::run(&Campaign::new(this_test!()).seeds(20), &|trial| {
        let sim = run_with_faults(trial, roles(), Plan::new());
        let measures = pubsub::measure::Measures::of(sim.outputs());
        expect_labeled("shadowed samples do not count as missed", "missed", 0, measures.missed);
        let shadowed = measures.shadowed;
        expect_that(
            "both subscribers count the samples of the two weaker publishers as shadowed",
            "100 to 160 shadowed samples",
            (100..=160).contains(&shadowed),
            format_args!("{shadowed} shadowed samples"),
        );
        sim
    });
}

#[test]
fn part_c_one_publisher_is_heard_in_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::TAKEOVER, coverage_goal::RETURN])
        .firing(&["crash", "crash_amid", "partition", "pause", "clock", "replay"]);
    setup::run(&campaign, &|trial| {
        storm_of(trial, |roles| Roles {
            way: Way::Direct,
            contract: Contract::Exclusive,
            publishers: 3,
            ..roles
        })
    });
}
