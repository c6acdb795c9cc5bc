//! Simulations in which many clients offer a leader 10 times the writes that its links carry.

use clap::Parser;
use raft::front::timeouts::Timeouts;
use raft::message::Refusal;
use raft::sessions::Serial;
use raft::store::{Command, Op, Store};
use raft::{Ask, Config, Member, Message, Node, Reply};
use simnet::hub::Fifo;
use simnet::{Campaign, Cluster, Delay, Fault, NodeId, Sim, Trial, this_test};
use std::time::Duration;

const CLIENTS: NodeId = NodeId(3);
const MEMBERS: [&str; 3] = ["m1", "m2", "m3"];
const SECOND: Duration = Duration::from_secs(1);
const VALUE_BYTES: usize = 20_000;
/// The writes per second that a link carries.
const CAPACITY: usize = 10;
const LOAD_SECONDS: usize = 10;
const WRITES: usize = 10 * CAPACITY * LOAD_SECONDS;

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    timeouts: Timeouts,
}

/// Starts members with the settings of `raft serve`, and returns their leader.
fn start(trial: &Trial) -> (Sim<Node<Store>>, NodeId) {
    let pace = Flags::parse_from(["serve"]).timeouts.pace().expect("the default flags are valid");
    let mut cluster = Cluster::new();
    for name in MEMBERS {
        cluster.node(name, move || {
            let member = Member::new(Config::of((0..3).map(NodeId)), 3, pace);
            Node::Member(Box::new(member.with_admission_control()))
        });
    }
    cluster.outsider("clients");

    let mut sim = trial.sim(&cluster).with_hub(Fifo::new(Delay::Uniform { min_us: 500, max_us: 500 }));
    let members = Vec::from(MEMBERS.map(Into::into));
    let bytes_per_second = (CAPACITY * VALUE_BYTES) as u64;
    sim.begin(Fault::Bandwidth { from: members.clone(), to: members, bytes_per_second });
    sim.run_for(10 * SECOND);
    let leader =
        sim.nodes().find(|node| sim.process(*node).and_then(Node::member).is_some_and(Member::leads));
    (sim, leader.expect("a leader has been elected"))
}

/// Opens a session for each write, and then sends the writes at a fixed rate.
fn offer_writes(sim: &mut Sim<Node<Store>>, leader: NodeId) {
    for tag in 0..WRITES as u64 {
        sim.inject(CLIENTS, leader, Message::Request { tag, ask: Ask::Open });
    }
    sim.run_for(SECOND);
    let opened = sim.mailbox(CLIENTS).to_vec();
    for (_, message) in opened {
        let Message::Reply { tag, reply: Reply::Opened { session } } = message else {
            panic!("expected a session, got {message:?}");
        };
        let command = Command::new(Op::Put { key: "k".into(), value: "v".repeat(VALUE_BYTES), lease: None });
        let ask = Ask::Do { serial: Serial { session, number: 1 }, command };
        sim.inject(CLIENTS, leader, Message::Request { tag, ask });
        sim.run_for(SECOND / (10 * CAPACITY) as u32);
    }
}

fn count_replies(sim: &Sim<Node<Store>>, is_counted: fn(&Reply<Store>) -> bool) -> usize {
    let messages = sim.mailbox(CLIENTS).iter();
    messages
        .filter(|(_, message)| matches!(message, Message::Reply { reply, .. } if is_counted(reply)))
        .count()
}

#[test]
fn every_write_commits_or_is_refused_within_the_shells_timeout() {
    Campaign::new(this_test!()).seeds(2).firing(&["bandwidth"]).run(|trial| {
        let (mut sim, leader) = start(trial);
        offer_writes(&mut sim, leader);
        let committed = count_replies(&sim, |reply| matches!(reply, Reply::Done(_)));
        assert!(committed >= CAPACITY * LOAD_SECONDS * 9 / 10, "only {committed} writes have committed");

        sim.run_for(8 * SECOND);
        let answered = count_replies(&sim, |reply| {
            matches!(reply, Reply::Done(_) | Reply::Refused(Refusal::Overloaded))
        });
        assert_eq!(answered, WRITES);
        sim
    });
}

#[test]
fn leader_that_steps_down_redirects_the_waiting_writes() {
    Campaign::new(this_test!()).seeds(2).run(|trial| {
        let (mut sim, leader) = start(trial);
        offer_writes(&mut sim, leader);
        for follower in (0..3).map(NodeId).filter(|node| *node != leader) {
            sim.crash(follower, simnet::DiskOutcome::Keep);
        }
        sim.run_for(3 * SECOND);
        assert_eq!(count_replies(&sim, |reply| !matches!(reply, Reply::Opened { .. })), WRITES);
        sim
    });
}

#[test]
fn copies_of_a_waiting_write_get_one_reply() {
    Campaign::new(this_test!()).seeds(1).run(|trial| {
        let (mut sim, leader) = start(trial);
        offer_writes(&mut sim, leader);
        for tag in 0..3 {
            let command =
                Command::new(Op::Put { key: "k".into(), value: "v".repeat(VALUE_BYTES), lease: None });
            let ask = Ask::Do { serial: Serial { session: 2, number: 2 }, command };
            sim.inject(CLIENTS, leader, Message::Request { tag, ask });
        }
        sim.run_for(10 * SECOND);
        assert_eq!(count_replies(&sim, |reply| !matches!(reply, Reply::Opened { .. })), WRITES + 1);
        sim
    });
}

#[test]
fn small_write_does_not_wait_for_admission_behind_large_ones() {
    Campaign::new(this_test!()).seeds(1).run(|trial| {
        let (mut sim, leader) = start(trial);
        offer_writes(&mut sim, leader);
        let tag = WRITES as u64;
        let command = Command::new(Op::Put { key: "lock".into(), value: "mine".into(), lease: None });
        let ask = Ask::Do { serial: Serial { session: 2, number: 2 }, command };
        sim.inject(CLIENTS, leader, Message::Request { tag, ask });
        sim.run_for(2 * SECOND);
        let is_done = sim.mailbox(CLIENTS).iter().any(|(_, message)| {
            matches!(message, Message::Reply { tag: answered, reply: Reply::Done(_) } if *answered == tag)
        });
        assert!(is_done, "the small write has not committed within 2 s");
        sim
    });
}

#[test]
fn new_leader_does_not_repeat_entries_to_the_paused_one() {
    Campaign::new(this_test!()).seeds(2).run(|trial| {
        let (sim, paused) = start(trial);
        let mut sim = sim.counting_bytes();
        sim.inject(CLIENTS, paused, Message::Request { tag: 0, ask: Ask::Open });
        sim.run_for(SECOND);
        sim.begin(Fault::Pause { node: MEMBERS[paused.index()].into() });
        sim.run_for(5 * SECOND);

        // Only the new leader accepts the write.
        for member in (0..3).map(NodeId).filter(|member| *member != paused) {
            let command =
                Command::new(Op::Put { key: "k".into(), value: "v".repeat(VALUE_BYTES), lease: None });
            let ask = Ask::Do { serial: Serial { session: 2, number: 1 }, command };
            sim.inject(CLIENTS, member, Message::Request { tag: 1, ask });
        }
        sim.run_for(4 * SECOND);
        assert_eq!(count_replies(&sim, |reply| matches!(reply, Reply::Done(_))), 1);

        let pairs = sim.tally().by_pair().into_iter();
        let sent: u64 = pairs.filter(|((_, to, _), _)| *to == paused).map(|(_, count)| count.bytes).sum();
        assert!(sent < 2 * VALUE_BYTES as u64, "the paused member was sent {sent} bytes");
        sim
    });
}
