//! Part D: broker failover, with leases and fencing.
//!
//! In the single-node tests, the nodes from 10 on are publishers, those from 20 on subscribers, and those
//! from 30 on backups.

mod assertions;
mod script;

use assertions::{expect_as, expect_bool, expect_labeled, expect_no_deliveries, expect_sent, list};
use pubsub::broker::Broker;
use pubsub::cluster::{Contract, Roles, Way};
use pubsub::directory::{Answer, Entry};
use pubsub::harness::Harness;
use pubsub::leaders::Leaders;
use pubsub::message::{Epoch, History, Message, Wants};
use pubsub::node::{Output, Role, Timer};
use pubsub::reader::Reader;
use pubsub::referee::Referee;
use pubsub::rules::coverage_goal;
use pubsub::setup::{self, deliveries, run_with_faults, storm_of};
use script::{
    Stream, at_ms, expect_among, expect_only, expect_wants, finds, from_publisher, ms, sample, subscribe,
    time_until,
};
use simnet::delay::Micros;
use simnet::rule::expect_that;
use simnet::solo::Sent;
use simnet::{Campaign, DiskOutcome, Fault, NodeId, Plan, Sim, Time, this_test};

/// One publisher (node 0), two brokers (nodes 1 and 2) and two subscribers (nodes 3 and 4).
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

/// The subscribers of a cluster with one publisher.
const SUBSCRIBERS: [NodeId; 2] = [NodeId(3), NodeId(4)];

/// Returns a plan in which the first leader, `b1`, crashes permanently.
fn leader_dies() -> Plan {
    Plan::new().at(ms(405), Fault::Crash { node: "b1".into(), disk: DiskOutcome::Keep })
}

/// Checks that both subscribers have delivered all 50 samples, once and in order.
fn expect_all_delivered(sim: &Sim<pubsub::node::Node>) {
    for subscriber in SUBSCRIBERS {
        let numbers: Vec<u64> = deliveries(sim, subscriber).iter().map(|(_, _, number)| *number).collect();
        let label = format!("{} delivers", sim.name(subscriber));
        expect_labeled("every sample is delivered once and in order", &label, (1..=50).collect(), numbers);
    }
}

/// Returns the leader and the epoch in a reply of the lease service.
fn led(answer: Answer) -> (u32, u64) {
    match answer {
        Answer::Led { leader, epoch, .. } => (leader.0, epoch),
        other => panic!("the lease service must reply with Answer::Led, got {other:?}"),
    }
}

#[track_caller]
fn expect_leader(rule: &str, expected: (u32, u64), got: (u32, u64)) {
    expect_as(rule, expected, got, |(leader, epoch)| format!("leader b{leader}, epoch {epoch}"));
}

#[test]
fn part_d_each_leader_has_a_higher_epoch() {
    let mut referee = Referee::new(ms(100));
    let mut ask = |node, holding, at_ms: u64| led(referee.ask(1, NodeId(node), holding, Time(at_ms * 1_000)));
    expect_leader("the first broker that asks is granted the lease, in epoch 1", (1, 1), ask(1, None, 0));
    expect_leader(
        "b2 is not granted the lease at 50 ms, because that of b1 lasts 100 ms",
        (1, 1),
        ask(2, None, 50),
    );
    expect_leader("a renewal by the leader keeps its epoch", (1, 1), ask(1, Some(1), 90));
    expect_leader(
        "b2 is not granted the lease at 150 ms, because b1 renewed it at 90 ms",
        (1, 1),
        ask(2, None, 150),
    );
    expect_leader(
        "b2 is granted the lease in a new epoch at 190 ms, the instant at which it expires",
        (2, 2),
        ask(2, None, 190),
    );
    expect_leader("the deposed b1 cannot renew its old lease", (2, 2), ask(1, Some(1), 200));
    expect_leader(
        "a restarted leader, which passes no epoch, is granted a new epoch at once",
        (2, 3),
        ask(2, None, 210),
    );
    let rule = "a leader that passes an old epoch is granted a new epoch at once";
    expect_leader(rule, (2, 4), ask(2, Some(2), 220));
    let rule = "b1 cannot renew the lease of b2 by passing its epoch, 99 ms after the grant";
    expect_leader(rule, (2, 4), ask(1, Some(4), 319));
    let rule = "b1 is granted the expired lease whatever epoch it passes, because refusals extend nothing";
    expect_leader(rule, (1, 5), ask(1, Some(4), 320));
    let rule = "group 2 has its own lease, which starts at epoch 1";
    expect_leader(rule, (3, 1), led(referee.ask(2, NodeId(3), Some(5), at_ms(330))));
    let rule =
        "b3 renews its expired lease at 500 ms in the same epoch, because no other broker has taken it";
    expect_leader(rule, (3, 1), led(referee.ask(2, NodeId(3), Some(1), at_ms(500))));
    let rule = "b4 is not granted the lease at 599 ms, because b3 renewed it at 500 ms";
    expect_leader(rule, (3, 1), led(referee.ask(2, NodeId(4), None, at_ms(599))));
}

#[test]
fn part_d_restarted_lease_service_never_reuses_an_epoch() {
    let mut referee = Referee::new(ms(100));
    referee.ask(1, NodeId(1), None, Time::ZERO);
    let mut restarted = Referee::new(ms(100));
    restarted.start(referee.reigns(), Time(50_000));
    let mut ask =
        |node, holding, at_ms: u64| led(restarted.ask(1, NodeId(node), holding, Time(at_ms * 1_000)));
    expect_leader(
        "the lease of b1 restarts with the lease service at 50 ms, so b2 must wait at 120 ms",
        (1, 1),
        ask(2, None, 120),
    );
    expect_leader(
        "the leader renews its epoch after a restart of the lease service",
        (1, 1),
        ask(1, Some(1), 130),
    );
    expect_leader(
        "after a restart of the lease service, the next leader gets the next epoch",
        (2, 2),
        ask(2, None, 230),
    );
}

#[test]
fn part_d_readers_refuse_an_earlier_epoch() {
    let mut leaders = Leaders::default();
    let mut accept = |epoch, group, node| leaders.accept(Epoch { epoch, group }, NodeId(node));
    let verdict = ["accepted", "rejected"];
    expect_bool("the first epoch of a group is accepted", verdict, true, accept(3, 1, 1));
    expect_bool("epoch 4 is accepted after epoch 3", verdict, true, accept(4, 1, 2));
    expect_bool("epoch 3 is rejected after epoch 4", verdict, false, accept(3, 1, 1));
    expect_bool(
        "epoch 1 of group 2 is accepted, because each group has its own epochs",
        verdict,
        true,
        accept(1, 2, 5),
    );
    expect_bool("the highest known epoch is accepted again", verdict, true, accept(4, 1, 2));
    expect_bool(
        "epoch 3 is still rejected after a message of another group",
        verdict,
        false,
        accept(3, 1, 1),
    );
    expect_as(
        "the known leader is the one with the highest epoch",
        (Some(NodeId(2)), 4),
        (leaders.of(1), leaders.epoch(1)),
        |(leader, epoch)| format!("leader {}, epoch {epoch}", describe_broker(leader)),
    );

    let mut subscriber = Harness::start(roles(), 3);
    let stream = Stream::shared(10, "humidity");
    subscriber.receive(2, Message::History { by: epoch(2), history: stream.welcome(1..1) });
    subscriber.solo.take_outputs();
    for message in
        [stream.sample(epoch(1), 1), Message::History { by: epoch(1), history: stream.reply(1..2) }]
    {
        let rule = format!(
            "a subscriber that knows epoch 2 ignores a {} of epoch 1",
            simnet::Message::name(&message)
        );
        subscriber.receive(1, message);
        expect_labeled(rule, "outputs", vec![], subscriber.solo.take_outputs());
    }
    subscriber.receive(1, stream.sample(epoch(3), 1));
    let heard = Output::Heard { publisher: stream.node(), session: 1, number: 1, by: epoch(3) };
    expect_labeled(
        "a subscriber delivers a sample of a later epoch",
        "outputs",
        vec![heard],
        subscriber.solo.take_outputs(),
    );
}

fn describe_broker(broker: &Option<NodeId>) -> String {
    list(broker.map(|node| format!("b{}", node.0)), "none")
}

/// Returns the fencing token of this epoch in group 1.
fn epoch(epoch: u64) -> Epoch {
    Epoch { epoch, group: 1 }
}

fn leader_of(group: u32) -> Entry {
    Entry::Leader { group, load: 0, active: 1 }
}

const LIGHT: Stream = Stream::shared(10, "light");
const WIND: Stream = Stream::shared(11, "wind");

/// Starts `b1` as the leader in epoch 1. Node 20 has subscribed to `light` with a history depth of 1, and
/// node 21 to `wind`.
fn leader() -> Harness {
    let mut leader = Harness::start(roles(), 1);
    leader.receive_lease(1, epoch(1));
    subscribe(&mut leader, 20, LIGHT.wants(1), &[]);
    subscribe(&mut leader, 21, WIND.wants(3), &[]);
    leader
}

/// Delivers `history` to `node`, from the leader `b1` in epoch 1.
fn from_leader(node: &mut Harness, history: History) -> Vec<Sent<Message>> {
    node.receive(1, Message::History { by: epoch(1), history })
}

/// Returns the message with which the leader of the epoch `by` replicates a subscription.
fn replica(by: u64, subscriber: u32, wants: Wants) -> Message {
    Message::Replica { by: epoch(by), subscriber: NodeId(subscriber), wants, active: 1 }
}

fn broker(node: &Harness) -> &Broker {
    let Role::Broker(broker) = node.solo.process().role() else { unreachable!("the node is a broker") };
    broker
}

#[track_caller]
fn expect_leads(rule: &str, expected: Option<u64>, node: &Harness) {
    expect_as(rule, expected, broker(node).leads(), |epoch| {
        list(epoch.map(|epoch| format!("leader in epoch {epoch}")), "backup")
    });
}

/// Panics unless the broker's reader expects these samples next, each given as its publisher and number.
#[track_caller]
fn expect_positions(rule: &str, expected: &[(u32, u64)], node: &Harness) {
    let got = broker(node).reader().places().into_iter().map(|(node, place)| (node.0, place.next));
    expect_as(rule, expected.to_vec(), got.collect(), |positions| {
        list(
            positions.iter().map(|(node, next)| format!("publisher {node} at sample {next}")),
            "no publisher",
        )
    });
}

#[test]
fn part_d_record_of_a_leader_has_its_epoch() {
    let record = "Put brokers: node 1, session 7, lease_ms 300, Leader { group: 1, load: 0, active: 1 }";
    let mut leader = Harness::start(roles(), 1);
    let rule = "a new leader publishes its record immediately, with its epoch as the session";
    expect_only(rule, "Put", &[record], &leader.receive_lease(1, epoch(7)));
    expect_only(
        "a leader refreshes its record at each renewal",
        "Put",
        &[record],
        &leader.fire_timer(&Timer::Renew),
    );
}

#[test]
fn part_d_broker_follows_only_current_lease_decisions() {
    let decide = |node: &mut Harness, leader, epoch, left_ms| {
        node.answer(Answer::Led { group: 1, epoch, leader: NodeId(leader), left_ms })
    };
    let expect_timer = |rule: &str, expected, node: &Harness| {
        expect_labeled(rule, "time until Timer::Campaign:", expected, time_until(node, &Timer::Campaign));
    };
    let mut node = Harness::start(roles(), 1);
    for epoch in [2, 2, 3] {
        decide(&mut node, 1, epoch, 150);
    }
    let takeovers = [2, 3].map(|epoch| Output::Leads { group: 1, epoch }).to_vec();
    let rule = "a broker takes over once in each epoch that it is granted, and not at a renewal";
    expect_labeled(rule, "outputs", takeovers, node.solo.take_outputs());
    let renewal = time_until(&node, &Timer::Campaign);
    expect_that(
        "a leader renews its lease before it expires",
        "Timer::Campaign in less than 150 ms",
        renewal.is_some_and(|left| left < ms(150)),
        format_args!("time until Timer::Campaign: {renewal:?}"),
    );
    decide(&mut node, 2, 1, 140);
    expect_leads("a leader ignores a stale decision for another broker", Some(3), &node);
    expect_timer("a stale decision does not postpone a leader's renewal", renewal, &node);

    let sent = decide(&mut node, 2, 4, 70);
    expect_leads("a leader steps down when another broker is granted the lease", None, &node);
    expect_wants("a deposed leader subscribes to the new one immediately", &[(2, Wants::All)], &sent);
    expect_timer("a backup requests the lease when it expires", Some(ms(70)), &node);
    decide(&mut node, 2, 4, 5);
    expect_timer("a backup waits at least pace.look, also in an epoch that it knows", Some(ms(20)), &node);
    decide(&mut node, 1, 3, 150);
    expect_leads("a backup ignores a stale decision for itself", None, &node);
}

#[test]
fn part_d_subscriber_knows_the_latest_leader_of_each_group() {
    let mut subscriber = Harness::start(roles(), 3);
    let records = [(2, 5, leader_of(1)), (1, 4, leader_of(1)), (9, 1, leader_of(2))];
    expect_sent(
        "a subscriber subscribes to its group's leader with the highest epoch",
        "Subscribe",
        &[2],
        &subscriber.finds_leaders(&records),
    );
    expect_sent(
        "unchanged records do not cause another subscription",
        "Subscribe",
        &[],
        &subscriber.finds_leaders(&records),
    );
    let sent = subscriber.finds_leaders(&[(1, 4, leader_of(1))]);
    expect_sent(
        "a subscriber does not return to a deposed leader whose record remains",
        "Subscribe",
        &[],
        &sent,
    );
    let publisher = (10, 9, Entry::Publisher(LIGHT.offer));
    let sent = subscriber.finds_leaders(&[
        publisher,
        (1, 4, leader_of(1)),
        (2, 6, leader_of(1)),
        (9, 1, leader_of(2)),
    ]);
    let rule = "a subscriber subscribes again when the same broker leads in a new epoch, as after a restart";
    expect_sent(rule, "Subscribe", &[2], &sent);
    let Role::Subscriber(subscriber) = subscriber.solo.process().role() else {
        unreachable!("node 3 is a subscriber")
    };
    expect_as(
        "a subscriber also tracks the leaders of other groups, because its topic may move",
        Some(NodeId(9)),
        subscriber.leaders().of(2),
        |leader| format!("leader of group 2: {}", describe_broker(leader)),
    );
}

#[test]
fn part_d_subscriber_sends_its_position_to_a_new_leader() {
    let mut subscriber = Harness::start(roles(), 3);
    let [first, second] = [10, 11].map(|publisher| Stream::shared(publisher, "humidity"));
    from_leader(&mut subscriber, first.welcome(1..2));
    from_leader(&mut subscriber, second.welcome(4..6));
    let sent = subscriber.finds_leaders(&[(2, 2, leader_of(1))]);
    let subscription = ["Subscribe to node 2: humidity, positions {10: 2, 11: 6}"];
    expect_only("a subscriber sends all its positions to the new leader", "Subscribe", &subscription, &sent);
    let wants = Wants::Topic(roles().topic(0), roles().request(0));
    expect_wants("a subscriber sends its own request to the leader", &[(2, wants)], &sent);
    let mut gap_after = |length| {
        subscriber.solo.advance(ms(length));
        subscriber.receive(2, first.sample(epoch(2), 3))
    };
    expect_sent("a gap 10 ms after a Subscribe does not cause another one", "Subscribe", &[], &gap_after(10));
    let rule = "a gap causes a Subscribe once pace.look (20 ms) has passed on ctx.steady()";
    expect_only(rule, "Subscribe", &subscription, &gap_after(15));
}

#[test]
fn part_d_leader_welcomes_waiting_subscribers_if_compatible() {
    let mut leader = leader();
    from_publisher(&mut leader, WIND.welcome(1..2));
    for (reader, wants) in [(22, LIGHT.wants(4)), (23, LIGHT.wants(0)), (30, Wants::All)] {
        subscribe(&mut leader, reader, wants, &[]);
    }
    let sent = from_publisher(&mut leader, LIGHT.welcome(4..7));
    let welcomes = [
        "History to node 20: epoch 1, publisher 10, welcome, first 6, samples [6], next 7",
        "History to node 23: epoch 1, publisher 10, welcome, first 7, samples [], next 7",
        "History to node 30: epoch 1, publisher 10, welcome, first 4, samples [4, 5, 6], next 7",
    ];
    let rule = "a leader welcomes each compatible reader to a new publisher with the depth that it requested: node 21 wants another topic, and node 22 too much history";
    expect_only(rule, "History", &welcomes, &sent);
    expect_sent(
        "the samples that arrive with a welcome are not forwarded as live ones",
        "Sample",
        &[],
        &sent,
    );
}

#[test]
fn part_d_leader_drops_a_topic_when_its_subscribers_expire() {
    let mut leader = leader();
    for stream in [LIGHT, WIND] {
        finds(&mut leader, &[stream]);
        from_publisher(&mut leader, stream.welcome(1..2));
    }
    // Only the subscriber of `light` renews its subscription.
    let mut renew = || {
        subscribe(&mut leader, 20, LIGHT.wants(1), &[LIGHT.place(2)]);
        leader.fire_timer(&Timer::Renew)
    };
    let renewals =
        ["Subscribe to node 10: light, positions {10: 2}", "Subscribe to node 11: wind, positions {11: 2}"];
    for _ in 0..3 {
        let sent = renew();
        let rule = "a leader renews its subscriptions while the subscribers' leases last on ctx.steady()";
        expect_only(rule, "Subscribe", &renewals, &sent);
        let rule = "the leader of group 1 queries the directory for the brokers and for each topic";
        expect_only(rule, "Find", &["Find brokers", "Find light", "Find wind"], &sent);
    }
    let sent = renew();
    let rule = "a leader drops only wind, whose subscriber's lease has expired";
    expect_only(rule, "Subscribe", &renewals[..1], &sent);
    expect_only(rule, "Find", &["Find brokers", "Find light"], &sent);
    expect_positions(rule, &[(10, 2)], &leader);
    let log = ["History to node 30: epoch 1, publisher 10, welcome, first 1, samples [1], next 2"];
    expect_only(rule, "History", &log, &subscribe(&mut leader, 30, Wants::All, &[]));

    // The last subscriber stops renewing too, and its lease lasts for three renewals of the leader.
    for _ in 0..3 {
        leader.fire_timer(&Timer::Renew);
    }
    let sent = leader.fire_timer(&Timer::Renew);
    let rule = "a leader without subscribers drops its last topic, and queries only for the brokers";
    expect_only(rule, "Subscribe", &[], &sent);
    expect_only(rule, "Find", &["Find brokers"], &sent);
    expect_positions(rule, &[], &leader);
}

#[test]
fn part_d_leader_steps_down_when_it_sees_a_later_epoch() {
    let welcome = |by| Message::History { by, history: LIGHT.welcome(1..1) };
    for message in [welcome(epoch(2)), LIGHT.sample(epoch(2), 1), replica(2, 20, LIGHT.wants(1))] {
        let mut node = leader();
        let name = simnet::Message::name(&message);
        node.receive(2, message);
        expect_leads(
            &format!("a leader in epoch 1 steps down when it receives a {name} of epoch 2"),
            None,
            &node,
        );
    }
    let mut node = leader();
    node.receive(2, welcome(epoch(2)));
    for (from, by) in [(10, Epoch::PUBLISHER), (30, epoch(1))] {
        node.receive(from, LIGHT.sample(by, 1));
        node.receive(from, Message::History { by, history: LIGHT.reply(1..2) });
        let rule = "a backup accepts its leader's welcome, but nothing from a publisher or an earlier epoch";
        expect_positions(rule, &[(10, 1)], &node);
    }
    node.receive(30, replica(1, 22, LIGHT.wants(1)));
    node.receive_lease(1, epoch(3));
    for (from, by) in [(2, epoch(2)), (1, epoch(3))] {
        node.receive(from, LIGHT.sample(by, 1));
        let rule = "a leader ignores the messages of an earlier epoch, and its own";
        expect_leads(rule, Some(3), &node);
        expect_positions(rule, &[(10, 1)], &node);
    }
    let sent = node.receive(10, LIGHT.sample(Epoch::PUBLISHER, 1));
    expect_sent(
        "a broker does not serve node 22, which only a deposed leader has replicated",
        "Sample",
        &[20],
        &sent,
    );
}

/// Starts `b1` as a leader that has subscribed to the exclusive publisher 12, and has queued publisher 13.
fn leader_with_a_queue() -> Harness {
    let mut leader = leader();
    finds(&mut leader, &[Stream::exclusive(12, "light", 9), Stream::exclusive(13, "light", 5)]);
    leader
}

/// Panics if `node`, which `cause` has deposed, still decides ownership or contacts its queued publisher.
#[track_caller]
fn expect_stepped_down(cause: &str, node: &mut Harness) {
    let rule = format!("a leader that is deposed by a {cause} stops deciding ownership (see step_down)");
    expect_labeled(rule, "reader.decides", false, broker(node).reader().decides);
    let rule =
        format!("a leader that is deposed by a {cause} discards its queued publishers (see step_down)");
    expect_sent(rule, "Subscribe", &[], &node.fire_timer(&Timer::Turn));
}

#[test]
fn part_d_deposed_leader_discards_its_queued_publishers() {
    let mut node = leader_with_a_queue();
    node.receive_lease(2, epoch(2));
    expect_stepped_down("lease decision", &mut node);

    let welcome = Message::History { by: epoch(2), history: WIND.welcome(1..1) };
    for message in [welcome, WIND.sample(epoch(2), 1), replica(2, 21, WIND.wants(3))] {
        let mut node = leader_with_a_queue();
        let name = simnet::Message::name(&message);
        node.receive(2, message);
        expect_stepped_down(name, &mut node);

        node.receive_lease(1, epoch(3));
        let rule = "a broker that leads for a second time decides ownership again";
        expect_labeled(rule, "reader.decides", true, broker(&node).reader().decides);
    }
}

#[test]
fn part_d_backup_subscribes_to_the_leader_from_its_positions() {
    let mut backup = Harness::start(roles(), 2);
    expect_sent(
        "a backup that knows no leader subscribes nowhere",
        "Subscribe",
        &[],
        &backup.fire_timer(&Timer::Renew),
    );
    let rule = "a backup subscribes as soon as it learns of a new leader";
    let sent = backup.receive_lease(1, epoch(1));
    expect_only(rule, "Subscribe", &["Subscribe to node 1: all topics, positions {}"], &sent);
    from_leader(&mut backup, LIGHT.welcome(1..2));
    from_leader(&mut backup, WIND.welcome(4..6));
    let subscription = ["Subscribe to node 1: all topics, positions {10: 2, 11: 6}"];
    let sent = backup.fire_timer(&Timer::Renew);
    expect_only("a backup renews its subscription with all its positions", "Subscribe", &subscription, &sent);
    for name in ["Put", "Find"] {
        expect_only("a backup neither publishes a record nor queries the directory", name, &[], &sent);
    }
    let mut gap_after = |length| {
        backup.solo.advance(ms(length));
        backup.receive(1, LIGHT.sample(epoch(1), 3))
    };
    let rule = "a backup with a gap subscribes again, at most once per pace.look (20 ms) on ctx.steady()";
    expect_only(rule, "Subscribe", &[], &gap_after(10));
    expect_only(rule, "Subscribe", &subscription, &gap_after(15));
    expect_only(rule, "Subscribe", &[], &gap_after(10));

    let mut restarted = Harness::start(roles(), 2);
    let rule =
        "a restarted backup subscribes as soon as it gets a sample of a publisher that it does not know";
    expect_sent(rule, "Subscribe", &[1], &restarted.receive(1, LIGHT.sample(epoch(1), 3)));

    // A message that b2 sent before its restart may make it list itself as the leader, or may be ignored.
    let mut sent = restarted.receive(2, LIGHT.sample(epoch(2), 3));
    sent.extend(restarted.fire_timer(&Timer::Renew));
    sent.retain(|sent| sent.to == NodeId(2));
    expect_sent("the restarted broker, node 2, does not subscribe to itself", "Subscribe", &[], &sent);
}

#[test]
fn part_d_backup_sends_nothing_to_subscribers() {
    let mut backup = Harness::start(roles(), 2);
    backup.receive(1, replica(1, 20, LIGHT.wants(1)));
    let sent = from_leader(&mut backup, LIGHT.welcome(1..2));
    expect_sent("a backup does not welcome subscribers to a new publisher", "History", &[], &sent);
    let sent = subscribe(&mut backup, 20, LIGHT.wants(1), &[]);
    expect_sent("a backup does not answer subscriptions", "History", &[], &sent);
    let expect_arrival = |expected, backup: &Harness| {
        let got =
            broker(backup).reader().publishers.get(&LIGHT.node()).and_then(|incoming| incoming.sample_at);
        expect_labeled(
            "a sample's arrival is measured with ctx.steady()",
            "sample_at",
            Some(at_ms(expected)),
            got,
        );
    };
    expect_arrival(0, &backup);
    backup.solo.advance(ms(10));
    let sent = backup.receive(1, LIGHT.sample(epoch(1), 2));
    expect_sent("a backup stores samples without forwarding them", "Sample", &[], &sent);
    expect_arrival(10, &backup);
}

#[test]
fn part_d_new_leader_resumes_from_its_replicated_position() {
    let mut backup = Harness::start(roles(), 2);
    let [strong, weak] = [(12, 9), (13, 5)].map(|(node, strength)| Stream::exclusive(node, "rain", strength));
    for (subscriber, stream, next) in [(20, LIGHT, 2), (21, strong, 3), (22, weak, 1)] {
        backup.receive(1, replica(1, subscriber, stream.wants(1)));
        from_leader(&mut backup, stream.welcome(1..next));
    }
    let sent = backup.receive_lease(2, epoch(2));
    let subscriptions = [
        "Subscribe to node 10: light, positions {10: 2}",
        "Subscribe to node 12: rain, positions {12: 3}",
        "Subscribe to node 13: rain, positions {13: 1}",
    ];
    let rule = "a new leader immediately subscribes to all known publishers, from its positions";
    expect_only(rule, "Subscribe", &subscriptions, &sent);
    let wants = [LIGHT, strong, weak].map(|stream| (stream.publisher, stream.wants(3)));
    expect_wants("a new leader's requests match the publishers' offers", &wants, &sent);
    let rule = "a new leader renews the subscriptions that it has taken over";
    expect_only(rule, "Subscribe", &subscriptions, &backup.fire_timer(&Timer::Renew));
}

#[test]
fn part_d_takeover_restarts_deadlines_and_leases() {
    let [strong, weak] =
        [(10, 9), (11, 5)].map(|(node, strength)| Stream::exclusive(node, "light", strength));
    let mut reader = Reader::new(false, false);
    for stream in [strong, weak, Stream::exclusive(12, "wind", 1)] {
        reader.history(stream.welcome(1..2), Time::ZERO);
    }
    reader.resume(at_ms(700));
    for (node, sample_at, rule) in [
        (10, None, "node 10 was not delivered last, so resume restarts only its lease"),
        (11, Some(at_ms(700)), "resume restarts the lease and deadline of node 11, the last owner of light"),
        (12, Some(at_ms(700)), "resume restarts the lease and deadline of node 12, the last owner of wind"),
    ] {
        let incoming = &reader.publishers[&NodeId(node)];
        expect_as(
            rule,
            (sample_at, at_ms(700)),
            (incoming.sample_at, incoming.alive_at),
            |(sample_at, alive_at)| format!("sample_at {sample_at:?}, alive_at {alive_at:?}"),
        );
    }

    // A subscription lasts 300 ms, and the broker renews every 100 ms.
    let mut node = Harness::start(roles(), 2);
    let renew = |node: &mut Harness, times| {
        for _ in 0..times {
            node.fire_timer(&Timer::Renew);
        }
    };
    from_leader(&mut node, weak.welcome(1..1));
    from_leader(&mut node, strong.welcome(1..2));
    for subscriber in [20, 21] {
        node.receive(1, replica(1, subscriber, strong.wants(1)));
    }
    renew(&mut node, 2);
    // Only the subscription of node 20 is renewed.
    node.receive(1, replica(1, 20, strong.wants(1)));
    renew(&mut node, 2);
    node.solo.advance(ms(50));
    node.receive_lease(2, epoch(2));
    let mut forwarded_after = |renewals, number| {
        renew(&mut node, renewals);
        node.receive(11, weak.sample(Epoch::PUBLISHER, number))
    };
    let rule = "a weaker publisher is shadowed 50 ms after a takeover, which restarts the owner's deadline";
    expect_sent(rule, "Sample", &[], &forwarded_after(1, 1));
    let rule = "250 ms after a takeover on ctx.steady(), the owner has missed its deadline, and node 20 is still served; the lease of node 21 expired before the takeover";
    expect_sent(rule, "Sample", &[20], &forwarded_after(2, 2));
    let rule = "a subscriber that does not renew is dropped one lease after a takeover, on ctx.steady()";
    expect_sent(rule, "Sample", &[], &forwarded_after(1, 3));
}

#[test]
fn part_d_leader_replicates_every_subscription() {
    let mut leader = leader();
    from_publisher(&mut leader, LIGHT.welcome(1..3));
    for (backup, places, rule) in [
        (
            30,
            &[LIGHT.place(1)][..],
            "an unknown backup is sent every subscription, although it has positions",
        ),
        (31, &[], "a new backup is sent every subscription"),
        (31, &[], "a known backup without positions has restarted, and is sent every subscription again"),
    ] {
        let replicas = [(20, "light"), (21, "wind")].map(|(subscriber, topic)| {
            format!("Replica to node {backup}: epoch 1, subscriber {subscriber}, {topic}, active 1")
        });
        let sent = subscribe(&mut leader, backup, Wants::All, places);
        expect_only(rule, "Replica", &[&replicas[0], &replicas[1]], &sent);
        expect_sent("a backup's subscription is answered like any other", "History", &[backup], &sent);
    }
    for (subscriber, history) in [(22, 2), (20, 1), (23, 4)] {
        let sent = subscribe(&mut leader, subscriber, LIGHT.wants(history), &[]);
        let replicas = [30, 31].map(|backup| {
            format!("Replica to node {backup}: epoch 1, subscriber {subscriber}, light, active 1")
        });
        let rule = "each subscription is sent to all backups, also if it is a renewal or is refused";
        expect_among(rule, &[&replicas[0], &replicas[1]], &sent);
        expect_sent("only backups are sent subscriptions", "Replica", &[30, 31], &sent);
    }
    from_publisher(&mut leader, Stream::shared(12, "light").welcome(1..1));
    let refusals = [
        "Refused to node 12: publisher 12, subscriber 23, DURABILITY",
        "Refused to node 23: publisher 12, subscriber 23, DURABILITY",
        "Refused to node 10: publisher 10, subscriber 23, DURABILITY",
        "Refused to node 23: publisher 10, subscriber 23, DURABILITY",
    ];
    let sent = subscribe(&mut leader, 23, LIGHT.wants(4), &[]);
    expect_only(
        "a leader sends a refusal to both the subscriber and each incompatible publisher",
        "Refused",
        &refusals,
        &sent,
    );
    let rule = "a leader that has a log only for light queries the directory for wind immediately";
    expect_among(rule, &["Find wind"], &subscribe(&mut leader, 24, WIND.wants(1), &[]));
}

#[test]
fn part_d_broker_log_distinguishes_lost_and_shadowed_samples() {
    let mut leader = leader();
    let expect_reply = |rule: &str, reply: &str, node: &mut Harness, next| {
        let sent = subscribe(node, 20, LIGHT.wants(1), &[LIGHT.place(next)]);
        expect_only(rule, "History", &[&format!("History to node 20: {reply}")], &sent);
    };
    from_publisher(&mut leader, LIGHT.welcome(4..6));
    let rule = "a log starts at the first sample of its welcome, so a reader at sample 2 has missed 2 and 3";
    expect_reply(rule, "epoch 1, publisher 10, first 4, samples [4, 5], next 6", &mut leader, 2);
    let forwarded =
        [6, 7, 10].map(|number| format!("Sample to node 20: epoch 1, publisher 10, number {number}"));
    let sent = from_publisher(&mut leader, LIGHT.reply(6..8));
    expect_only(
        "a leader forwards every new sample of a reply",
        "Sample",
        &[&forwarded[0], &forwarded[1]],
        &sent,
    );
    let sent = from_publisher(&mut leader, LIGHT.reply(10..11));
    let rule = "after the loss of samples 8 and 9, the previous of sample 10 is 9, or the two would count as shadowed";
    expect_only(rule, "Sample", &[&forwarded[2]], &sent);
    let rule = "after the loss of samples 8 and 9, a reply starts at sample 10";
    expect_reply(rule, "epoch 1, publisher 10, first 10, samples [10], next 11", &mut leader, 7);
    let sent = from_publisher(&mut leader, Stream { session: 2, ..LIGHT }.welcome(1..2));
    let reply = "epoch 1, publisher 10, session 2, welcome, first 1, samples [1], next 2";
    let rule = "a leader also welcomes its readers to a new session of a known publisher";
    expect_only(rule, "History", &[&format!("History to node 20: {reply}")], &sent);
    expect_reply("a new session replaces its publisher's log", reply, &mut leader, 11);

    let strong = Stream::exclusive(12, "rain", 9);
    let weak = Stream::exclusive(13, "rain", 5);
    from_publisher(&mut leader, strong.welcome(1..2));
    from_publisher(&mut leader, weak.welcome(1..1));
    leader.receive(13, weak.sample(Epoch::PUBLISHER, 1));
    let sent = subscribe(&mut leader, 22, weak.wants(1), &[strong.place(2), weak.place(1)]);
    let rule = "a leader records that it has shadowed sample 1 of the weaker publisher 13";
    expect_among(rule, &["History to node 22: epoch 1, publisher 13, first 1, samples [], next 2"], &sent);

    let mut backup = Harness::start(roles(), 2);
    from_leader(&mut backup, LIGHT.welcome(1..2));
    from_leader(&mut backup, LIGHT.reply(4..5));
    backup.receive(1, LIGHT.live(epoch(1), sample(7, 4)));
    from_leader(&mut backup, History { next: 10, ..LIGHT.reply(8..8) });
    backup.receive_lease(2, epoch(2));
    let rule = "a backup records that 2 and 3 were lost, and 5, 6, 8 and 9 shadowed, and replies from that log as leader";
    expect_reply(
        rule,
        "epoch 2, publisher 10, first 4, samples [4, 7 (previous 4)], next 10",
        &mut backup,
        1,
    );
}

#[test]
fn part_d_leader_contacts_publishers_in_turn_and_requests_missing_samples() {
    let mut leader = leader();
    let streams = [10, 11, 12].map(|node| Stream::exclusive(node, "light", 20 - node));
    finds(&mut leader, &streams);
    let sent = from_publisher(&mut leader, streams[0].welcome(1..2));
    expect_sent("a welcome from the strongest publisher starts the next turn", "Subscribe", &[11], &sent);
    let sent = from_publisher(&mut leader, streams[0].reply(2..3));
    expect_sent("a further reply does not end the turn of the next publisher", "Subscribe", &[], &sent);
    leader.solo.advance(ms(25));
    let sent = leader.receive(10, streams[0].sample(Epoch::PUBLISHER, 4));
    let rule = "a leader with a gap asks the publisher again, from its position";
    expect_only(rule, "Subscribe", &["Subscribe to node 10: light, positions {10: 3}"], &sent);
}

#[test]
fn part_d_samples_reach_subscribers_through_the_broker() {
    setup::run(&Campaign::new(this_test!()).seeds(20), &|trial| {
        let sim = run_with_faults(trial, roles(), Plan::new());
        expect_all_delivered(&sim);
        let sent = sim.tally().by_pair();
        let direct =
            sent.keys().any(|(from, to, name)| from.0 == 0 && SUBSCRIBERS.contains(to) && *name == "Sample");
        expect_bool(
            "the publisher sends its samples only to the broker",
            ["a Sample from pub1 to a subscriber", "no Sample from pub1 to a subscriber"],
            false,
            direct,
        );
        sim
    });
}

#[test]
fn part_d_nothing_is_lost_when_the_leader_dies() {
    let campaign = Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::FAILOVER]);
    setup::run(&campaign, &|trial| {
        let sim = run_with_faults(trial, roles(), leader_dies());
        expect_all_delivered(&sim);
        sim
    });
}

#[test]
fn part_d_next_leader_goes_on_at_once() {
    setup::run(&Campaign::new(this_test!()).seeds(100), &|trial| {
        // Half of the seeds use a long lease, with which no periodic renewal happens in time to hide a slow
        // takeover.
        let lease = Micros(if trial.seed.is_multiple_of(2) { 300_000 } else { 3_000_000 });
        let roles = Roles { lease, ..roles() };
        let sim = run_with_faults(trial, roles.clone(), leader_dies());
        // The backup asks the lease service, subscribes to the publisher and forwards: five messages of at
        // most 10 ms each. Its first request for the lease may come slightly too early, and need a retry.
        let within = roles.election.0 + roles.look.0 + roles.every.0 + 70_000;
        for subscriber in SUBSCRIBERS {
            let delivered = deliveries(&sim, subscriber);
            let pauses = delivered.windows(2).map(|pair| (pair[1].0 - pair[0].0).as_micros() as u64);
            let longest = pauses.max().unwrap_or_default();
            expect_that(
                "a new leader resumes forwarding at once, because it already knows the publishers and subscribers",
                &format!("at most {within} µs between two deliveries"),
                longest <= within,
                format_args!("{longest} µs at {}", sim.name(subscriber)),
            );
        }
        sim
    });
}

#[test]
fn part_d_owner_keeps_its_topic_when_the_broker_changes() {
    let campaign = Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::FAILOVER]);
    setup::run(&campaign, &|trial| {
        // Half of the seeds have two topics with two publishers each, and the others one topic with three.
        let topics = 1 + (trial.seed % 2) as u32;
        let roles = Roles {
            publishers: 2 + topics,
            subscribers: topics,
            topics,
            contract: Contract::Exclusive,
            ..roles()
        };
        let sim = run_with_faults(trial, roles.clone(), leader_dies());
        for (owner, subscriber) in roles.publishers().zip(roles.subscribers()) {
            let (first, others): (Vec<_>, Vec<_>) =
                deliveries(&sim, subscriber).into_iter().partition(|(_, publisher, _)| *publisher == owner);
            let rule = "every sample of a topic's strongest publisher is delivered despite a failover";
            expect_labeled(rule, &format!("delivered samples of {}:", sim.name(owner)), 50, first.len());
            let late = others.into_iter().filter(|(at, ..)| *at > Time(200_000)).collect();
            expect_no_deliveries(
                "a failover does not let a weaker publisher take over from a live owner",
                late,
            );
        }
        sim
    });
}

#[test]
fn part_d_paused_leader_is_not_heard_any_more() {
    let campaign =
        Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::FAILOVER, coverage_goal::DEPOSED]);
    setup::run(&campaign, &|trial| {
        let pause = Fault::Pause { node: "b1".into() };
        let sim = run_with_faults(trial, roles(), Plan::new().during(ms(405), ms(300), pause));
        expect_all_delivered(&sim);
        sim
    });
}

#[test]
fn part_d_all_rules_hold_in_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[
            coverage_goal::FAILOVER,
            coverage_goal::DEPOSED,
            coverage_goal::TAKEOVER,
            coverage_goal::RETURN,
        ])
        .firing(&["crash", "crash_amid", "partition", "pause", "clock", "replay"]);
    setup::run(&campaign, &|trial| {
        let late = Micros(if trial.seed.is_multiple_of(3) { 200_000 } else { 0 });
        storm_of(trial, |roles| {
            let roles = Roles { way: Way::Broker, late, ..roles };
            if !trial.seed.is_multiple_of(8) {
                return roles;
            }
            // Two exclusive topics share the broker, and each has two publishers.
            Roles { contract: Contract::Exclusive, topics: 2, publishers: 4, subscribers: 2, ..roles }
        })
    });
}
