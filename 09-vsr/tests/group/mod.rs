//! Helpers for tests that drive a single replica, and send it messages on behalf of all other nodes.
#![allow(dead_code, reason = "each test binary uses only some of the helpers")]

pub mod crash;

use simnet::solo::Sent;
use simnet::{Message as _, NodeId, Observe, Solo, StateMachine};
use vsr::log::Log;
use vsr::node::Sight;
use vsr::setup::Node;
use vsr::store::{Command, Store};
use vsr::{Answer, ClientId, Configuration, Operation, Replica, Settings, View};

pub type Message = vsr::Message<Store>;
pub type Request = vsr::Request<Store>;

pub const R1: NodeId = NodeId(0);
pub const R2: NodeId = NodeId(1);
pub const R3: NodeId = NodeId(2);
pub const R4: NodeId = NodeId(3);
pub const R5: NodeId = NodeId(4);
/// The node from which client requests arrive.
pub const CLIENTS: NodeId = NodeId(9);

/// Returns view `number` of epoch 0.
pub fn view(number: u32) -> View {
    View { epoch: 0, number }
}

/// Starts the replica `me` with an initial group of `replicas` members.
pub fn replica(me: NodeId, replicas: u32) -> Solo<Node> {
    replica_with(me, replicas, Settings::default())
}

pub fn replica_with(me: NodeId, replicas: u32, settings: Settings) -> Solo<Node> {
    let group = Configuration::new((0..replicas).map(NodeId));
    Solo::start(me, move || Node::Replica(Box::new(Replica::new(me, group.clone(), settings)))).0
}

/// Returns request `number` of `client`, which sets the key `k` to `"{client}.{number}"`.
pub fn set(client: u64, number: u64) -> Request {
    let command = Command::Set { key: "k".to_string(), value: format!("{client}.{number}") };
    Request { client: ClientId(client), number, operation: Operation::Command(command) }
}

/// Wraps `request` in a message from a client in epoch 0.
pub fn request_message(request: Request) -> Message {
    Message::Request { epoch: 0, request }
}

/// Returns the reply to `set(client, number)` from the primary of the given view.
pub fn reply(view_number: u32, client: u64, number: u64) -> Message {
    let answer = Answer::Response(format!("{client}.{number}"));
    Message::Reply { view: view(view_number), client: ClientId(client), number, answer }
}

/// Returns a log with requests 1 to `last` of `client`.
pub fn log(client: u64, last: u64) -> Log<Store> {
    let mut log = Log::default();
    for number in 1..=last {
        log.push(set(client, number));
    }
    log
}

/// Returns a `Prepare` of view 0 with requests 1 to `last` of client 7.
pub fn prepare_up_to(last: u64, commit: u64) -> Message {
    let requests = (1..=last).map(|number| set(7, number)).collect();
    Message::Prepare { view: view(0), op: last, requests, commit }
}

/// Returns the receiver and the content of each sent message.
pub fn messages(sent: &[Sent<Message>]) -> Vec<(NodeId, Message)> {
    sent.iter().map(|sent| (sent.to, sent.message.clone())).collect()
}

/// Returns the replica's op-number and commit-number.
pub fn numbers(replica: &Solo<Node>) -> (u64, u64) {
    match replica.process().view() {
        Sight::Replica { op, commit, .. } => (op, commit),
        Sight::Client { .. } => panic!("the node is a replica"),
    }
}

/// Formats messages with their receivers, one per line.
pub fn describe(messages: &[(NodeId, Message)]) -> String {
    let name =
        |node: NodeId| if node.0 < 7 { format!("r{}", node.0 + 1) } else { format!("client node {node}") };
    let lines: Vec<String> =
        messages.iter().map(|(to, message)| format!("to {}: {message:?}", name(*to))).collect();
    if lines.is_empty() { "no messages".to_owned() } else { lines.join("\n    ") }
}

/// Checks that the replica sent all `required` messages. It may send them in any order, and send others too.
#[track_caller]
pub fn expect_sent(rule: &str, sent: &[Sent<Message>], required: &[(NodeId, Message)]) {
    let got = messages(sent);
    assert!(
        required.iter().all(|message| got.contains(message)),
        "rule broken: {rule}\n  expected: at least {}\n  got: {}",
        describe(required),
        describe(&got)
    );
}

/// Checks that the replica sent no message of the `forbidden` kinds, such as `Reply`.
#[track_caller]
pub fn expect_no(rule: &str, sent: &[Sent<Message>], forbidden: &[&str]) {
    assert!(
        !sent.iter().any(|sent| forbidden.contains(&sent.message.name())),
        "rule broken: {rule}\n  expected: no {}\n  got: {}",
        forbidden.join(" and no "),
        describe(&messages(sent))
    );
}

/// Checks that the replica acknowledged no operation after `op`.
#[track_caller]
pub fn expect_no_acknowledgment_after(rule: &str, sent: &[Sent<Message>], op: u64) {
    assert!(
        !sent.iter().any(|sent| matches!(sent.message, Message::PrepareOk { op: got, .. } if got > op)),
        "rule broken: {rule}\n  expected: no PrepareOk with an op-number above {op}\n  got: {}",
        describe(&messages(sent))
    );
}

/// Checks that the replica sent a message of this `kind` to `to`, and returns the first one.
#[track_caller]
pub fn expect_message(rule: &str, sent: &[Sent<Message>], to: NodeId, kind: &str) -> Message {
    match sent.iter().find(|sent| sent.to == to && sent.message.name() == kind) {
        Some(sent) => sent.message.clone(),
        None => panic!(
            "rule broken: {rule}\n  expected: a {kind} to r{}\n  got: {}",
            to.0 + 1,
            describe(&messages(sent))
        ),
    }
}

pub fn log_on_disk() -> Settings {
    Settings { log_on_disk: true, ..Settings::default() }
}

/// Returns settings with which a message that contains `log(7, 30)` must be sent in chunks.
pub fn short_messages() -> Settings {
    Settings { longest_message: 200, ..Settings::default() }
}

/// Checks that a long message of this `kind` was sent to `to` in chunks.
#[track_caller]
pub fn expect_chunks(sent: &[Sent<Message>], to: NodeId, kind: &str) {
    let rule = format!("a long {kind} is sent in chunks, with `self.send` or `self.broadcast`");
    expect_no(&rule, sent, &[kind]);
    expect_message(&rule, sent, to, "Part");
}

/// Checks the replica's status and view, such as `backup in view 0.1`.
#[track_caller]
pub fn expect_status(rule: &str, replica: &Solo<Node>, expected: &str) {
    let Sight::Replica { status, view, .. } = replica.process().view() else {
        panic!("the node is a replica")
    };
    let got = format!("{status} in view {view}");
    assert!(got == expected, "rule broken: {rule}\n  expected: {expected}\n  got: {got}");
}

/// Checks that every write was synced before any of the messages was sent.
#[track_caller]
pub fn expect_durable(rule: &str, sent: &[Sent<Message>]) {
    if let Some(Sent { message, .. }) = sent.iter().find(|sent| !sent.durable) {
        panic!(
            "rule broken: {rule}\n  expected: write, sync, then send\n  got: {message:?} was sent before the sync"
        );
    }
}

#[track_caller]
pub fn expect_numbers(rule: &str, replica: &Solo<Node>, op: u64, commit: u64) {
    let (got_op, got_commit) = numbers(replica);
    assert!(
        (got_op, got_commit) == (op, commit),
        "rule broken: {rule}\n  expected: op-number {op}, commit-number {commit}\n  got: op-number {got_op}, commit-number {got_commit}"
    );
}

#[track_caller]
pub fn expect_op_number(rule: &str, replica: &Solo<Node>, op: u64) {
    let (got, _) = numbers(replica);
    assert!(got == op, "rule broken: {rule}\n  expected: op-number {op}\n  got: op-number {got}");
}

/// Checks that the service is in the state that operations 1 to `commit` of `log` produce.
#[track_caller]
pub fn expect_executed(rule: &str, replica: &Solo<Node>, log: &Log<Store>, commit: u64) {
    let mut expected = Store::default();
    for request in log.clone().up_to(commit).requests_after(0) {
        if let Operation::Command(command) = &request.operation {
            expected.apply(command.clone());
        }
    }
    let got = replica.process().replica().expect("the node is a replica").service();
    assert!(
        *got == expected,
        "rule broken: {rule}\n  expected: the service after {commit} operations, {expected:?}\n  got: {got:?}"
    );
}

/// Fires timers until the view change timer fires, and returns the messages that its handler sends.
pub fn time_out_primary(replica: &mut Solo<Node>) -> Vec<Sent<Message>> {
    for _ in 0..100 {
        let (timer, sent) = replica.fire_next_timer().expect("a backup always has a timer set");
        if timer == vsr::Timer::ViewChange {
            return sent;
        }
    }
    panic!(
        "rule broken: a backup times out its primary\n  expected: Timer::ViewChange fires\n  got: 100 other timers"
    );
}
