//! Part D: brokers that are replaced.

use pubsub::cluster::{Contract, Roles, Way};
use pubsub::directory::Answer;
use pubsub::leaders::Leaders;
use pubsub::message::Epoch;
use pubsub::referee::Referee;
use pubsub::rules::situation;
use pubsub::setup::{self, heard, storm_of, story};
use simnet::delay::Micros;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, DiskFate, Fault, NodeId, Plan, Sim, Time, this_test};
use std::time::Duration;

/// One publisher, two brokers of which the first leads, and two subscribers.
fn roles() -> Roles {
    Roles {
        publishers: 1,
        subscribers: 2,
        way: Way::Broker,
        contract: Contract::History,
        samples: 50,
        history: 50,
        ..Roles::default()
    }
}

/// The subscribers, when there is one publisher.
const SUBSCRIBERS: [NodeId; 2] = [NodeId(3), NodeId(4)];

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// The leader dies for good.
fn leader_dies() -> Plan {
    Plan::new().at(ms(405), Fault::Crash { node: "b1".into(), disk: DiskFate::Keep })
}

/// Both subscribers have heard all samples, in order, none twice.
fn all_is_heard(sim: &Sim<pubsub::node::Node>) {
    for subscriber in SUBSCRIBERS {
        let numbers: Vec<u64> = heard(sim, subscriber).iter().map(|(_, _, number)| *number).collect();
        expect("all samples, in order, none twice", (1..=50).collect(), numbers);
    }
}

/// What the referee says of group 1: who leads in which epoch.
fn led(answer: Answer) -> (u32, u64) {
    match answer {
        Answer::Led { leader, epoch, .. } => (leader.0, epoch),
        other => panic!("the referee answers who leads, got {other:?}"),
    }
}

#[test]
fn part_d_each_leader_has_a_higher_epoch() {
    let mut referee = Referee::new(ms(100));
    let mut ask = |node, holding, at_ms: u64| led(referee.ask(1, NodeId(node), holding, Time(at_ms * 1_000)));
    expect("nobody leads: the first to ask does", (1, 1), ask(1, None, 0));
    expect("another one has to wait", (1, 1), ask(2, None, 50));
    expect("the leader goes on", (1, 1), ask(1, Some(1), 90));
    expect("so the other one waits longer", (1, 1), ask(2, None, 150));
    expect("the leader is silent: the other one leads", (2, 2), ask(2, None, 190));
    expect("the earlier leader has to wait", (2, 2), ask(1, Some(1), 200));
    expect("a leader that has started again knows nothing: a new epoch", (2, 3), ask(2, None, 210));
}

#[test]
fn part_d_restarted_referee_uses_no_epoch_twice() {
    let mut referee = Referee::new(ms(100));
    referee.ask(1, NodeId(1), None, Time::ZERO);
    let mut restarted = Referee::new(ms(100));
    restarted.start(referee.reigns(), Time(50_000));
    let mut ask =
        |node, holding, at_ms: u64| led(restarted.ask(1, NodeId(node), holding, Time(at_ms * 1_000)));
    expect("the leader has its time anew", (1, 1), ask(2, None, 120));
    expect("and goes on", (1, 1), ask(1, Some(1), 130));
    expect("then another one leads, in the next epoch", (2, 2), ask(2, None, 230));
}

#[test]
fn part_d_readers_refuse_an_earlier_epoch() {
    let mut leaders = Leaders::default();
    let mut accept = |epoch, group, node| leaders.accept(Epoch { epoch, group }, NodeId(node));
    expect("the first leader that it hears of", true, accept(3, 1, 1));
    expect("the next one", true, accept(4, 1, 2));
    expect("the earlier one does not know yet", false, accept(3, 1, 1));
    expect("another group has epochs of its own", true, accept(1, 2, 5));
    expect("it follows the later one", (Some(NodeId(2)), 4), (leaders.of(1), leaders.epoch(1)));
}

#[test]
fn part_d_samples_reach_subscribers_through_the_broker() {
    setup::run(&Campaign::new(this_test!()).seeds(20), &|trial| {
        let sim = story(trial, roles(), Plan::new());
        all_is_heard(&sim);
        let sent = sim.tally().by_pair();
        let direct =
            sent.keys().any(|(from, to, name)| from.0 == 0 && SUBSCRIBERS.contains(to) && *name == "Sample");
        expect("the publisher sends to the broker alone", false, direct);
        sim
    });
}

#[test]
fn part_d_nothing_is_lost_when_the_leader_dies() {
    let campaign = Campaign::new(this_test!()).seeds(100).reaching(&[situation::FAILOVER]);
    setup::run(&campaign, &|trial| {
        let sim = story(trial, roles(), leader_dies());
        all_is_heard(&sim);
        sim
    });
}

#[test]
fn part_d_next_leader_goes_on_at_once() {
    setup::run(&Campaign::new(this_test!()).seeds(100), &|trial| {
        // With the long lease, no renewal helps the next leader in time.
        let lease = Micros(if trial.seed.is_multiple_of(2) { 300_000 } else { 3_000_000 });
        let roles = Roles { lease, ..roles() };
        let sim = story(trial, roles.clone(), leader_dies());
        // The backup asks the referee, then the publisher, and sends: five messages of at most 10 ms. It may ask a moment too early, and then again.
        let within = roles.election.0 + roles.look.0 + roles.every.0 + 70_000;
        for subscriber in SUBSCRIBERS {
            let heard = heard(&sim, subscriber);
            let pauses = heard.windows(2).map(|pair| (pair[1].0 - pair[0].0).as_micros() as u64);
            let longest = pauses.max().unwrap_or_default();
            expect_that(
                "subscribers need not look for the next leader: it knows them",
                &format!("no pause longer than {within} us"),
                longest <= within,
                longest,
            );
        }
        sim
    });
}

#[test]
fn part_d_owner_keeps_its_topic_when_the_broker_changes() {
    let campaign = Campaign::new(this_test!()).seeds(100).reaching(&[situation::FAILOVER]);
    setup::run(&campaign, &|trial| {
        let roles = Roles { publishers: 3, subscribers: 1, contract: Contract::Exclusive, ..roles() };
        let sim = story(trial, roles, leader_dies());
        let heard = heard(&sim, NodeId(5));
        let (first, others): (Vec<_>, Vec<_>) =
            heard.into_iter().partition(|(_, publisher, _): &(Time, NodeId, u64)| publisher.0 == 0);
        expect("all samples of the strongest are heard", 50, first.len());
        let late = others.into_iter().filter(|(at, ..)| *at > Time(200_000)).collect();
        expect("it is there all the time, so no other is heard", Vec::new(), late);
        sim
    });
}

#[test]
fn part_d_paused_leader_is_not_heard_any_more() {
    let campaign =
        Campaign::new(this_test!()).seeds(100).reaching(&[situation::FAILOVER, situation::DEPOSED]);
    setup::run(&campaign, &|trial| {
        let pause = Fault::Pause { node: "b1".into() };
        let sim = story(trial, roles(), Plan::new().during(ms(405), ms(300), pause));
        all_is_heard(&sim);
        sim
    });
}

#[test]
fn part_d_all_rules_hold_in_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[situation::FAILOVER, situation::DEPOSED, situation::TAKEOVER, situation::RETURN])
        .firing(&["crash", "partition", "pause", "clock", "replay"]);
    setup::run(&campaign, &|trial| {
        let late = Micros(if trial.seed.is_multiple_of(3) { 200_000 } else { 0 });
        storm_of(trial, |roles| Roles { way: Way::Broker, late, ..roles })
    });
}
