//! Shared test helpers: ids, contacts, assertions, a single scripted node, and a simulated network.
#![allow(dead_code, reason = "each test file uses only some of the helpers")]

use kademlia::message::Timer;
use kademlia::rules::Rules;
use kademlia::{Address, Contact, Id, Message, Node, Peer, Settings, Value};
use simnet::random::Purpose;
use simnet::rule::expect_that;
use simnet::solo::Sent;
use simnet::{Cluster, NodeId, Random, Sim, Solo};
use std::fmt::{Debug, Display};
use std::time::Duration;

pub const SECOND: Duration = Duration::from_secs(1);
pub const HOUR: Duration = Duration::from_secs(3600);

/// Checks that `got` equals `expected`. A failure prints both as `label = value`.
#[track_caller]
pub fn expect_labeled<T: Debug + PartialEq>(rule: impl Display, label: &str, expected: T, got: T) {
    if got != expected {
        expect_that(rule, &format!("{label} = {expected:?}"), false, format_args!("{label} = {got:?}"));
    }
}

/// Checks that two lists have the same contacts in the same order. A failure prints their addresses and ids.
#[track_caller]
pub fn expect_contacts(rule: impl Display, label: &str, expected: &[Contact], got: &[Contact]) {
    let describe = |contacts: &[Contact]| {
        let each = contacts.iter().map(|contact| format!("{} (id {:.8})", contact.address, contact.id));
        format!("{label} = [{}]", each.collect::<Vec<_>>().join(", "))
    };
    if got != expected {
        expect_that(rule, &describe(expected), false, format_args!("{}", describe(got)));
    }
}

/// Checks one step of a randomized test. A failure prints the `call`, and the state `before` it.
#[track_caller]
pub fn expect_step(rule: &str, before: &str, call: &str, expected: &str, got: &str) {
    expect_that(rule, expected, got == expected, format_args!("{got}, from {call} with {before}"));
}

/// Returns the generator of a randomized test's inputs.
pub fn generator(seed: u64) -> Random {
    Random::new(seed, Purpose::Workload)
}

/// Fails with the monitor's report if the run has violated an invariant.
#[track_caller]
pub fn expect_no_violation(sim: &Sim<Node>) {
    if let Some(violation) = sim.violation() {
        panic!("{violation}");
    }
}

/// Returns the id that starts with the bytes `first` and is padded with zeros.
pub fn id(first: &[u8]) -> Id {
    let mut id = Id::default();
    id.0[..first.len()].copy_from_slice(first);
    id
}

/// Returns a contact with this id, at the address of node `number`.
pub fn contact(number: u32, id: Id) -> Contact {
    Contact { id, address: Address::Node(NodeId(number)) }
}

/// Returns `count` contacts with pseudorandom ids.
pub fn random_contacts(count: u32) -> Vec<Contact> {
    (0..count).map(|number| contact(number, Id::of(format!("node {number}")))).collect()
}

/// Returns the k contacts closest to `target`, by brute force and without using the student's code.
pub fn k_closest(contacts: &[Contact], target: Id, k: usize) -> Vec<Contact> {
    let mut sorted = contacts.to_vec();
    sorted
        .sort_by_key(|contact| std::array::from_fn::<u8, 20, _>(|byte| contact.id.0[byte] ^ target.0[byte]));
    sorted.truncate(k);
    sorted
}

/// Returns settings with a bucket size of 3 and 2 concurrent queries, for tests that run one node and supply
/// the other nodes' messages themselves.
pub fn settings() -> Settings {
    Settings { k: 3, alpha: 2, ..Settings::default() }
}

/// Returns settings with k = 8, so that in a network of a few hundred nodes, each knows only some of the
/// others.
pub fn sparse() -> Settings {
    Settings { k: 8, patience: Duration::from_millis(100), ..Settings::default() }
}

/// The address of the node under test.
pub const ME: NodeId = NodeId(1_000);

/// Starts a single node with the id 0 and the bootstrap nodes `seeds`. Also returns the messages that it sends
/// on startup.
pub fn peer(seeds: &[u32], settings: Settings) -> (Solo<Node>, Vec<Sent<Message>>) {
    peer_with_id(Id::default(), seeds, settings)
}

/// Does the same as [`peer`], for a node with the id `me`.
pub fn peer_with_id(me: Id, seeds: &[u32], settings: Settings) -> (Solo<Node>, Vec<Sent<Message>>) {
    let seeds: Vec<Address> = seeds.iter().map(|seed| Address::Node(NodeId(*seed))).collect();
    Solo::start(ME, move || Node::Peer(Peer::new(me, seeds.clone(), settings)))
}

/// Returns the RPC id of a request.
pub fn rpc_id(message: &Message) -> Id {
    match message {
        Message::Ping { rpc, .. }
        | Message::FindNode { rpc, .. }
        | Message::FindValue { rpc, .. }
        | Message::Store { rpc, .. }
        | Message::Put { rpc, .. }
        | Message::Get { rpc, .. } => *rpc,
        other => panic!("expected a request, got {other:?}"),
    }
}

/// Returns the messages of `sent` that are not requests, each with its receiver.
pub fn replies(sent: Vec<Sent<Message>>) -> Vec<(NodeId, Message)> {
    sent.into_iter()
        .filter(|sent| sent.message.asker().is_none())
        .map(|sent| (sent.to, sent.message))
        .collect()
}

/// Returns the state of the node under test.
pub fn state(solo: &Solo<Node>) -> &Peer {
    match solo.process() {
        Node::Peer(peer) => peer,
        Node::Client(_) => panic!("the node under test should be a peer"),
    }
}

/// Delivers a `Ping` from `contact`, so that the node updates its routing table with it.
pub fn introduce(solo: &mut Solo<Node>, contact: Contact) {
    solo.receive(node_of(contact), Message::Ping { rpc: Id::of("introduction"), me: contact.id });
}

/// Returns the node at the address of `contact`.
pub fn node_of(contact: Contact) -> NodeId {
    let Address::Node(node) = contact.address else { panic!("the contact should be in the cluster") };
    node
}

/// Answers each `Ping`, `FindNode` and `Store` in `sent`, and those that follow, on behalf of the contacts
/// `live`, which know no other nodes. Returns all messages that the node under test has sent.
pub fn serve(solo: &mut Solo<Node>, live: &[Contact], mut sent: Vec<Sent<Message>>) -> Vec<Sent<Message>> {
    for index in 0..1_000 {
        let Some(request) = sent.get(index) else { return sent };
        let receiver = request.to;
        let Some(contact) = live.iter().find(|contact| node_of(**contact) == receiver) else { continue };
        let reply = match request.message {
            Message::Ping { rpc, .. } => Message::Pong { rpc, me: contact.id },
            Message::FindNode { rpc, .. } => Message::Nodes { rpc, nodes: vec![] },
            Message::Store { rpc, .. } => Message::Stored { rpc },
            _ => continue,
        };
        let reaction = solo.receive(receiver, reply);
        sent.extend(reaction);
    }
    panic!(
        "rule broken: requests do not trigger each other forever\n  expected: fewer than 1000 messages\n  got: {} messages",
        sent.len()
    )
}

/// Fires timers up to and including `timer`, while the contacts `live` answer as in [`serve`]. Returns the
/// messages that `timer` has caused.
pub fn fire_until(solo: &mut Solo<Node>, live: &[Contact], timer: &Timer) -> Vec<Sent<Message>> {
    for _ in 0..1_000 {
        let Some((fired, sent)) = solo.fire_next_timer() else { break };
        let sent = serve(solo, live, sent);
        if fired == *timer {
            return sent;
        }
    }
    panic!(
        "rule broken: the timer {timer:?} is running\n  expected: it fires\n  got: it is never set, or always postponed"
    )
}

/// Simulates a network in which one node joins every 20 ms through the first, and lets it settle for 5 s.
/// Also returns the address from which the test can send client requests.
pub fn settled_network(nodes: u32, seed: u64, settings: Settings) -> (Sim<Node>, NodeId) {
    let mut cluster = Cluster::new();
    for node in 0..nodes {
        let seeds = if node == 0 { Vec::new() } else { vec![Address::Node(NodeId(0))] };
        let id = Id::of(format!("node {node}"));
        let make = move || Node::Peer(Peer::new(id, seeds.clone(), settings));
        cluster.joining(format!("n{node}"), Duration::from_millis(20) * node, make);
    }
    let client = cluster.outsider("client");
    let mut sim = Sim::new(seed, &cluster).with_monitor(Rules::new(settings.k, settings.lifetime));
    // Check the number of messages every 20 ms, so that lookups that trigger each other fail the test quickly.
    for _ in 0..nodes + 250 {
        sim.run_for(Duration::from_millis(20));
        let sent = sim.tally().messages().count;
        let limit = 1_000 * u64::from(nodes);
        let rule = "joining takes a bounded number of lookups";
        expect_that(rule, &format!("at most {limit} messages"), sent <= limit, sent);
    }
    (sim, client)
}

/// Returns the running peers among the first `nodes` nodes.
pub fn members(sim: &Sim<Node>, nodes: u32) -> Vec<(NodeId, &Peer)> {
    let process = |node| match sim.process(NodeId(node)) {
        Some(Node::Peer(peer)) => Some((NodeId(node), peer)),
        _ => None,
    };
    (0..nodes).filter_map(process).collect()
}

/// Returns the running nodes that store an unexpired value under `key`.
pub fn holders(sim: &Sim<Node>, nodes: u32, key: Id) -> Vec<NodeId> {
    let has = |peer: &Peer| peer.values().get(key, sim.now()).is_some();
    members(sim, nodes).into_iter().filter(|(_, peer)| has(peer)).map(|(node, _)| node).collect()
}

/// Makes `node` publish a value, and runs for 5 s so that the stores complete.
pub fn put(sim: &mut Sim<Node>, client: NodeId, node: NodeId, key: Id, value: Value) {
    sim.inject(client, node, Message::Put { rpc: Id::of("put"), key, value });
    sim.run_for(5 * SECOND);
}

/// Makes `node` look up `key`, and returns the result.
pub fn get(sim: &mut Sim<Node>, client: NodeId, node: NodeId, key: Id) -> Option<Value> {
    let before = sim.mailbox(client).len();
    sim.inject(client, node, Message::Get { rpc: Id::of("get"), key });
    sim.run_until(60 * SECOND, |sim| sim.mailbox(client).len() > before);
    expect_no_violation(sim);
    match sim.mailbox(client).get(before) {
        Some((_, Message::Done { value, .. })) => value.clone(),
        other => panic!("rule broken: a Get is answered within 60 s\n  expected: Done\n  got: {other:?}"),
    }
}
