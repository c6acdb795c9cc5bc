//! Tests restarts. A node that has lost its storage returns with a new id at its old address, and a node with
//! intact storage keeps its id and its values.

use crate::network;
use crate::network::{HOUR, ME, SECOND, get, id, members, put, settings, sparse, state};
use kademlia::disk::Machine;
use kademlia::message::Timer;
use kademlia::values::MOST;
use kademlia::{Address, Id, Message, Node, Peer, Settings, Value};
use simnet::random::Purpose;
use simnet::storage::Contents;
use simnet::{Cluster, Context, DiskOutcome, Effect, Fault, NodeId, Process, Random, Sim, Solo, Time};
use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

/// Simulates a network whose nodes choose a new id after losing their storage. The last node joins at time
/// `last`.
fn network(nodes: u32, last: Duration) -> (Sim<Node>, NodeId) {
    let mut cluster = Cluster::new();
    for node in 0..nodes {
        let seeds = if node == 0 { Vec::new() } else { vec![Address::Node(NodeId(0))] };
        let make = move || Peer::new(Id::of(format!("node {node}")), seeds.clone(), sparse()).with_new_ids();
        let joins = if node + 1 == nodes { last } else { SECOND / 20 * node };
        cluster.joining(format!("n{node}"), joins, move || Node::Peer(make()));
    }
    let client = cluster.outsider("client");
    let rules = kademlia::rules::Rules::new(sparse().k, sparse().lifetime);
    (Sim::new(3, &cluster).with_monitor(rules), client)
}

#[test]
fn wiped_bootstrap_node_rediscovers_its_network() {
    let (mut sim, client) = network(6, 60 * SECOND);
    sim.run_for(10 * SECOND);
    put(&mut sim, client, NodeId(3), Id::of("colour"), Value::from("red"));
    sim.crash(NodeId(0), DiskOutcome::Wipe);
    sim.run_for(5 * SECOND);
    sim.restart(NodeId(0));
    sim.run_for(20 * SECOND);
    let first = |sim: &Sim<Node>| members(sim, 1)[0].1.table().contacts().count();
    assert_eq!(first(&sim), 4, "20 s after its restart, the bootstrap node should know all 4 others");
    // The last node joins through the restarted one.
    sim.run_for(30 * SECOND);
    assert_eq!(first(&sim), 5);
    assert_eq!(get(&mut sim, client, NodeId(5), Id::of("colour")), Some(Value::from("red")));
    assert_eq!(sim.violation(), None);
}

#[test]
fn new_id_replaces_the_old_one_in_every_table() {
    let (mut sim, _) = network(7, SECOND);
    sim.run_for(30 * SECOND);
    for round in 0..10 {
        let node = NodeId(round % 7);
        sim.crash(node, DiskOutcome::Wipe);
        sim.restart(node);
        sim.run_for(30 * SECOND);
        let all = members(&sim, 7);
        for (at, peer) in &all {
            let mut known: Vec<_> = peer.table().contacts().map(|known| (known.address, known.id)).collect();
            known.sort();
            let others = all.iter().filter(|(other, _)| other != at);
            let expected: Vec<_> = others.map(|(other, peer)| (Address::Node(*other), peer.id())).collect();
            assert_eq!(known, expected, "round {round}: the table of {at}");
        }
    }
    assert_eq!(sim.violation(), None);
}

#[test]
fn only_a_few_nodes_of_a_large_network_ping_the_bootstrap_node() {
    let (mut sim, _) = network::settled_network(300, 1, sparse());
    sim.run_for(60 * SECOND);
    let pings = |sim: &Sim<Node>| sim.tally().by_name().get("Ping").map_or(0, |count| count.count);
    let before = pings(&sim);
    sim.run_for(600 * SECOND);
    let pings = pings(&sim) - before;
    assert!((60..1_500).contains(&pings), "300 nodes have sent {pings} pings within ten minutes");
}

fn store(key: Id, value: Value) -> Message {
    Message::Store { rpc: key, me: id(&[1]), key, value, lives: HOUR }
}

#[test]
fn restored_values_go_only_to_nodes_that_lack_them() {
    let (mut sim, client) = network(4, 100 * SECOND);
    let keys: Vec<Id> = (0..40).map(|number| Id::of(format!("key {number}"))).collect();
    let stores = |sim: &Sim<Node>| sim.tally().by_name()["Store"].count;
    sim.run_for(5 * SECOND);
    for &key in &keys {
        put(&mut sim, client, NodeId(0), key, Value::from("red"));
    }

    let before = stores(&sim);
    for node in [NodeId(1), NodeId(2)] {
        sim.crash(node, DiskOutcome::Keep);
        sim.restart(node);
        sim.run_for(20 * SECOND);
    }
    assert_eq!(stores(&sim), before, "over UDP, each STORE could replace a newer value");

    // Only the closest node hands a value over, so the last node needs both restarted ones.
    sim.run_for(100 * SECOND);
    assert_eq!(members(&sim, 4)[3].1.values().iter().count(), keys.len());
    assert_eq!(sim.violation(), None);
}

#[test]
fn value_is_durable_before_it_is_acknowledged() {
    let (mut solo, _) = network::peer(&[], settings());
    let key = |number: u32| Id::of(format!("key {number}"));
    for number in 0..500 {
        let sent = solo.receive(NodeId(1), store(key(number), Value::Int(number.into())));
        let answer = sent.iter().find(|sent| matches!(sent.message, Message::Stored { .. }));
        assert!(answer.is_some_and(|answer| answer.durable), "value {number}");
    }
    let me = state(&solo).id();
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    assert_eq!((state(&solo).id(), state(&solo).values().iter().count()), (me, 500));
}

#[test]
fn store_is_refused_if_the_value_is_too_large_or_the_node_is_full() {
    let (mut solo, _) = network::peer(&[], settings());
    let answers = |solo: &mut Solo<Node>, key: Id, value| {
        let sent = solo.receive(NodeId(1), store(key, value));
        sent.iter().any(|sent| matches!(sent.message, Message::Stored { .. }))
    };
    assert!(answers(&mut solo, Id::of("long"), Value::Bytes(vec![7; Value::MAX_BYTES])));
    assert!(!answers(&mut solo, Id::of("longer"), Value::Bytes(vec![7; Value::MAX_BYTES + 1])));
    for number in 1..MOST {
        assert!(answers(&mut solo, Id::of(number.to_be_bytes()), Value::Int(1)));
    }
    assert!(!answers(&mut solo, Id::of("one more"), Value::Int(1)), "a full node should refuse a new key");
    assert!(answers(&mut solo, Id::of("long"), Value::Int(1)), "a full node should accept an existing key");
}

/// A node and its disk, for which the test controls the clock and the timers. simnet's single-node test
/// harness, `Solo`, would be too slow at finding the next of tens of thousands of timers.
struct ManualNode {
    node: Node,
    disk: Contents,
}

impl ManualNode {
    fn start(disk: Contents, now: Time) -> Self {
        let node = Node::Peer(Peer::new(Id::default(), Vec::new(), settings()));
        let mut timed = ManualNode { node, disk };
        timed.react(now, |node, ctx| node.start(ctx));
        timed
    }

    fn react(&mut self, now: Time, react: impl FnOnce(&mut Node, &mut Context<'_, Node>)) {
        let mut random = Random::new(0, Purpose::Node(0));
        let mut read = self.disk.clone();
        let mut effects = Vec::new();
        react(&mut self.node, &mut Context::new(NodeId(0), now, &mut random, &mut read, &mut effects));
        for effect in effects {
            if let Effect::Write(write) = effect {
                self.disk.apply(*write);
            }
        }
    }

    /// Stores one value of 1,000 bytes for each of `numbers`, with a TTL of an hour.
    fn store(&mut self, now: Time, numbers: Range<usize>) {
        self.react(now, |node, ctx| {
            for number in numbers {
                let value = Value::Bytes(vec![7; 1_000]);
                node.receive(NodeId(1), store(Id::of(number.to_be_bytes()), value), ctx);
            }
        });
    }

    fn values(&self) -> usize {
        let Node::Peer(peer) = &self.node else { panic!("the node should be a peer") };
        peer.values().iter().count()
    }
}

#[test]
fn expired_values_on_disk_do_not_displace_live_ones_after_a_restart() {
    let begin = Time::ZERO;
    let later = Time::ZERO + HOUR;
    let mut node = ManualNode::start(Contents::default(), begin);
    node.store(begin, 0..MOST);
    node.react(later, |node, ctx| {
        for number in 0..MOST {
            node.alarm(Timer::Expire(Id::of(number.to_be_bytes())), ctx);
        }
    });
    assert_eq!(node.values(), 0, "all values should have expired after an hour");
    node.store(later, MOST..MOST + 10_000);
    assert_eq!(node.values(), 10_000);
    assert_eq!(ManualNode::start(node.disk, later).values(), 10_000, "after a restart");
}

#[test]
fn log_is_compacted_even_if_each_incarnation_writes_little() {
    let mut disk = Contents::default();
    for incarnation in 0..20 {
        // The node restarts every 2 hours, so the values that it stored before the restart, with a TTL of 1
        // hour, have expired.
        let now = Time::ZERO + 2 * HOUR * incarnation as u32;
        let mut node = ManualNode::start(disk, now);
        node.store(now, incarnation * 500..(incarnation + 1) * 500);
        disk = node.disk;
        let size: usize = disk.as_writes().map(|write| write.size()).sum();
        assert!(size < 3_000_000, "incarnation {incarnation} uses {size} bytes for 500 KB of live values");
    }
}

#[test]
fn saved_contacts_survive_restarts_while_the_network_is_down() {
    let (mut solo, _) = network::peer(&[], settings());
    for number in 1..4 {
        network::introduce(&mut solo, network::contact(number, id(&[number as u8])));
    }
    let save = |solo: &mut Solo<Node>| solo.receive(NodeId(9), Message::Save { rpc: Id::of("save") });
    save(&mut solo);
    // Restart the node 3 times while no other node replies. Each time, it saves its state at startup and at
    // shutdown, as the real program does.
    for restart in 1..4 {
        let sent = solo.crash_and_restart(DiskOutcome::LoseUnsynced);
        let mut asked: Vec<_> = sent.iter().map(|sent| sent.to).collect();
        asked.sort();
        assert_eq!(
            asked,
            [1, 2, 3].map(NodeId),
            "after restart {restart}, the node should ping its saved contacts"
        );
        save(&mut solo);
        for _ in 0..10 {
            solo.fire_next_timer();
        }
        save(&mut solo);
    }
}

#[test]
fn bytes_written_per_store_do_not_grow_with_the_number_of_values() {
    let mut node = Node::Peer(Peer::new(Id::default(), Vec::new(), settings()));
    let mut random = Random::new(0, Purpose::Node(0));
    let mut contents = Contents::default();
    let mut written = Vec::new();
    for number in 0..10_000u32 {
        let mut effects = Vec::new();
        let mut ctx = Context::new(NodeId(0), Time::ZERO, &mut random, &mut contents, &mut effects);
        if number == 0 {
            node.start(&mut ctx);
        }
        node.receive(NodeId(1), store(Id::of(number.to_be_bytes()), Value::Bytes(vec![7; 1_000])), &mut ctx);
        let size =
            |effect: &Effect<_, _, _>| if let Effect::Write(write) = effect { write.size() } else { 0 };
        written.push(effects.iter().map(size).sum::<usize>());
    }
    // Most stores write only their key and value. Checkpoints are rare enough that their cost is amortized.
    let usual = written.iter().filter(|size| (1_000..1_100).contains(*size)).count();
    assert!(usual > 9_980, "only {usual} of 10000 stores wrote just their own value");
    let sum: usize = written.iter().sum();
    assert!(sum < 30_000_000, "{sum} bytes for 10 MB of values");
}

/// Starts a node that reads the host's uptime from `up` at each start.
fn on_a_machine(up: Rc<Cell<Duration>>) -> Solo<Node> {
    let make = move || {
        let machine = Machine { start: Id::of("one start"), up: up.get() };
        Node::Peer(Peer::new(Id::default(), Vec::new(), Settings::default()).on_machine(Some(machine)))
    };
    Solo::start(ME, make).0
}

#[test]
fn ttl_follows_the_uptime_when_the_wall_clock_is_set_back() {
    // The simulated wall clock does not advance across the restart, but the host's uptime advances by
    // `passed`. The node must conclude that the clock was set back, and reduce the value's remaining TTL to
    // `left`.
    for (passed, left) in [(Duration::ZERO, Some(HOUR)), (HOUR / 4, Some(HOUR / 4 * 3)), (5 * HOUR, None)] {
        let up = Rc::new(Cell::new(100 * HOUR));
        let mut solo = on_a_machine(up.clone());
        solo.receive(NodeId(1), store(Id::of("key"), Value::Int(1)));
        for _ in 0..2 {
            up.set(100 * HOUR + passed);
            solo.crash_and_restart(DiskOutcome::LoseUnsynced);
            let ends = state(&solo).values().iter().next().map(|(_, kept)| kept.expires - Time::ZERO);
            assert_eq!(ends, left, "after {passed:?}");
        }
    }
}

#[test]
fn values_are_found_soon_after_a_long_outage_of_the_whole_network() {
    const NODES: u32 = 60;
    let (mut sim, client) = network::settled_network(NODES, 1, sparse());
    let keys = [0, 1, 2, 3].map(|number| Id::of(format!("key {number}")));
    for key in keys.iter() {
        put(&mut sim, client, NodeId(5), *key, Value::Int(1));
    }
    let cuts: Vec<_> =
        (0..NODES).map(|node| sim.begin(Fault::Isolate { node: format!("n{node}").into() })).collect();
    sim.run_for(3 * HOUR);
    for cut in cuts {
        sim.end(cut);
    }
    sim.run_for(20 * SECOND);
    for (node, peer) in members(&sim, NODES) {
        let stale =
            peer.table().buckets().iter().flat_map(|bucket| bucket.entries()).filter(|entry| entry.silent);
        assert_eq!(stale.count(), 0, "the number of stale contacts of {node}");
    }
    for (node, key) in (0..NODES).zip(keys.iter().cycle()) {
        assert_eq!(get(&mut sim, client, NodeId(node), *key), Some(Value::Int(1)), "the result at n{node}");
    }
}
