//! Part D: at-least-once and at-most-once RPC over a network that loses, duplicates and delays messages.

use simnet::campaign::TestId;
use simnet::fault::{Fault, Plan};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::swarm::NetworkConditions;
use simnet::{Campaign, Chance, Delay, DiskOutcome, Judgement, NodeId, Observe, Sim, Solo, Trial, this_test};
use sockets::rpc::call::dispatch;
use sockets::rpc::rules::{ANSWERED, judge_history, situation};
use sockets::rpc::setup::{Roles, Scene, all_done};
use sockets::rpc::{Answer, Call, Message, Node, Output, Registry, RequestId, Semantics, Server, View};
use std::time::Duration;

const CLIENT: NodeId = NodeId(1);
/// The retransmission timeout of a client that is tested alone.
const TIMEOUT: Duration = Duration::from_millis(37);

fn append(text: &str) -> Vec<u8> {
    Call::Append { key: "k".into(), text: text.into() }.to_bytes()
}

fn request(id: u16, call: Vec<u8>) -> Message {
    Message::Request { id: RequestId(id), call }
}

fn reply(id: u16, answer: Answer) -> Message {
    Message::Reply { id: RequestId(id), answer: answer.to_bytes() }
}

/// The part of the server's state that the tests compare.
#[derive(Debug, PartialEq)]
struct ServerState {
    /// The value of the key `k`.
    value: String,
    executions: u64,
}

impl ServerState {
    fn new(value: &str, executions: u64) -> Self {
        ServerState { value: value.to_string(), executions }
    }
}

fn state(node: &Node) -> ServerState {
    match node.view() {
        View::Server { registry, carried_out } => {
            ServerState::new(registry.get("k").unwrap_or_default(), carried_out)
        }
        View::Client { .. } => panic!("expected the server, got a client"),
    }
}

fn server(semantics: Semantics) -> Solo<Node> {
    Solo::start(NodeId(0), move || Node::Server(Server::new(semantics))).0
}

/// Calls survive marshaling and unmarshaling.
#[test]
fn part_d_calls_and_answers_survive_the_wire() {
    let calls = [
        (Call::Get { key: "k".into() }, &[1, 0, 1, b'k'][..]),
        (Call::Put { key: String::new(), value: "é".into() }, &[2, 0, 0, 0, 2, 0xC3, 0xA9]),
        (Call::Append { key: "k".into(), text: "x".repeat(300) }, &[3, 0, 1, b'k', 1, 44, b'x']),
    ];
    for (call, begins) in calls {
        let bytes = call.to_bytes();
        let rule =
            "a call is its kind byte, then its strings in order, each with a big-endian u16 length prefix";
        expect(rule, begins, &bytes[..begins.len().min(bytes.len())]);
        expect("a call survives marshaling and unmarshaling", Ok(call), Call::from_bytes(&bytes));
    }
}

/// Anyone can send the server a datagram, so the skeleton must handle arbitrary bytes.
#[test]
fn part_d_what_is_no_call_is_refused_and_changes_nothing() {
    let mut registry = Registry::default();
    registry.put("k", "v");
    let before = registry.clone();
    let malformed: [&[u8]; 9] = [
        &[],
        &[0],
        &[9, 0, 0],
        &[1],
        &[1, 0],
        &[1, 0, 2, b'k'],
        &[1, 0, 1, b'k', 7],
        &[1, 0, 1, 0xFF],
        &[2, 0, 0],
    ];
    for bytes in malformed {
        let answer = Answer::from_bytes(&dispatch(&mut registry, bytes));
        let holds = matches!(&answer, Ok(Answer::Refused(why)) if why.contains("expected "));
        let rule = format!("a malformed call is answered with the Malformed error's text (call {bytes:?})");
        expect_that(rule, "Refused", holds, answer);
    }
    expect("malformed calls leave the registry unchanged", &before, &registry);

    let answer = Answer::from_bytes(&dispatch(&mut registry, &append("w")));
    expect("`dispatch` executes a valid call once", Some("vw"), registry.get("k"));
    expect("`dispatch` returns the marshaled answer", Ok(Answer::Length(2)), answer);

    // No proper prefix of a call is a valid call.
    let whole = Call::Append { key: "key".into(), text: "text".into() }.to_bytes();
    for length in 0..whole.len() {
        let call = Call::from_bytes(&whole[..length]);
        expect_that("a truncated call is rejected", "an error", call.is_err(), call);
    }
}

/// Serial number arithmetic: 0 follows 65535, and is newer.
#[test]
fn part_d_numbers_come_round() {
    expect("next increments the request ID", RequestId(8), RequestId(7).next());
    expect("next wraps from 65535 to 0", RequestId(0), RequestId(u16::MAX).next());
    for (new, old, newer) in [
        (1, 0, true),
        (0, 1, false),
        (5, 5, false),
        (0, u16::MAX, true),
        (u16::MAX, 0, false),
        (32_767, 0, true),
        (32_768, 0, false),
        (0, 32_768, false),
        (10, 65_000, true),
    ] {
        let describe = |newer| format!("#{new} is {} than #{old}", if newer { "newer" } else { "not newer" });
        let rule = "an ID is newer if it is 1 to 32767 steps ahead, counting with wraparound";
        expect(rule, describe(newer), describe(RequestId(new).is_newer_than(RequestId(old))));
    }
}

/// The reply is lost and the client retransmits, so an at-least-once server executes the call twice.
#[test]
fn part_d_at_least_once_carries_out_what_arrives() {
    let mut server = server(Semantics::AtLeastOnce);
    server.receive(CLIENT, request(1, append("x")));
    server.receive(CLIENT, request(1, append("x")));
    let rule = "at-least-once: a request that arrives twice is executed twice";
    expect(rule, ServerState::new("xx", 2), state(server.process()));

    server.crash_and_restart(DiskOutcome::LoseUnsynced);
    let rule = "at-least-once: both executions survive a crash";
    expect(rule, ServerState::new("xx", 2), state(server.process()));
}

/// A put is idempotent, but a late duplicate can still overwrite a newer value.
#[test]
fn part_d_an_idempotent_call_is_not_safe_from_late_copies() {
    let put = |value: &str| Call::Put { key: "k".into(), value: value.into() }.to_bytes();
    for (semantics, left) in [(Semantics::AtLeastOnce, "old"), (Semantics::AtMostOnce, "new")] {
        let mut server = server(semantics);
        server.receive(CLIENT, request(1, put("old")));
        server.receive(CLIENT, request(2, put("new")));
        server.receive(CLIENT, request(1, put("old")));
        let rule = "a late duplicate of a put is executed with at-least-once, and ignored with at-most-once";
        expect(format!("{rule} ({semantics:?})"), left.to_string(), state(server.process()).value);
    }
}

/// A sent message and its receiver. Unlike `Sent`, it omits whether the sender had synced its writes, so that
/// tests can compare that separately.
#[derive(Debug, PartialEq)]
struct Outgoing {
    to: NodeId,
    message: Message,
}

fn outgoing(sent: Vec<Sent<Message>>) -> Vec<Outgoing> {
    sent.into_iter().map(|sent| Outgoing { to: sent.to, message: sent.message }).collect()
}

const AFTER_SYNC: &str = "a message sent after sync";

/// Describes, for each message, whether the sender's writes were durable when it was sent.
fn durability(sent: &[Sent<Message>]) -> Vec<&'static str> {
    sent.iter().map(|sent| if sent.durable { AFTER_SYNC } else { "a message sent before sync" }).collect()
}

/// At-most-once: a duplicate gets the stored answer, an older request gets none, and clients are independent.
#[test]
fn part_d_a_copy_gets_the_same_answer_and_is_not_carried_out() {
    let mut server = server(Semantics::AtMostOnce);
    let answer = vec![Outgoing { to: CLIENT, message: reply(1, Answer::Length(1)) }];
    let first = outgoing(server.receive(CLIENT, request(1, append("x"))));
    expect("a new call is executed and answered", &answer, &first);
    let again = outgoing(server.receive(CLIENT, request(1, append("x"))));
    expect("a duplicate gets the stored answer, because the first reply may have been lost", &answer, &again);
    expect("a duplicate is not executed", ServerState::new("x", 1), state(server.process()));
    server.receive(NodeId(2), request(1, append("y")));
    let rule = "the same request ID from another client is a different call";
    expect(rule, ServerState::new("xy", 2), state(server.process()));
    server.receive(CLIENT, request(2, append("z")));
    let old = outgoing(server.receive(CLIENT, request(1, append("x"))));
    expect("a duplicate of an older call gets no reply", vec![], old);
    expect(
        "a duplicate of an older call is not executed",
        ServerState::new("xyz", 3),
        state(server.process()),
    );
    check_duplicates_across_the_wraparound();
}

fn check_duplicates_across_the_wraparound() {
    let mut server = server(Semantics::AtMostOnce);
    for (id, text) in [(u16::MAX, "x"), (0, "y"), (u16::MAX, "x"), (5, "z")] {
        server.receive(CLIENT, request(id, append(text)));
    }
    let rule = "the server executes exactly the requests with a newer ID (IDs 65535, 0, 65535, 5)";
    expect(rule, ServerState::new("xyz", 3), state(server.process()));
}

/// The server syncs before it replies, and its registry and client table survive a crash.
#[test]
fn part_d_an_answer_leaves_when_its_call_is_durable() {
    let mut server = server(Semantics::AtMostOnce);
    let sent = server.receive(CLIENT, request(1, append("x")));
    expect("the server syncs its log before it replies", vec![AFTER_SYNC], durability(&sent));
    server.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect("an answered call survives a crash", ServerState::new("x", 1), state(server.process()));
    let again = outgoing(server.receive(CLIENT, request(1, append("x"))));
    let rule = "the client table survives a crash, so a duplicate gets the stored answer";
    expect(rule, vec![Outgoing { to: CLIENT, message: reply(1, Answer::Length(1)) }], again);
    let rule = "a duplicate of a call from before the crash is not executed";
    expect(rule, ServerState::new("x", 1), state(server.process()));

    let get = Call::Get { key: "k".into() }.to_bytes();
    server.receive(CLIENT, request(2, get.clone()));
    server.receive(NodeId(2), request(1, append("y")));
    let sent = server.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect("the server sends nothing while it recovers", vec![], outgoing(sent));
    let again = outgoing(server.receive(CLIENT, request(2, get)));
    let stored = reply(2, Answer::Value(Some("x".into())));
    let rule =
        "a get is logged too, so after a crash its duplicate gets the stored answer and not the newer value";
    expect(rule, vec![Outgoing { to: CLIENT, message: stored }], again);
}

/// Starts a client on its own, with the test acting as its server. Also returns the messages that the client
/// sent at startup.
fn client(calls: u32) -> (Solo<Node>, Vec<Sent<Message>>) {
    let roles = Roles { clients: 1, calls, patience: TIMEOUT.into(), ..Roles::default() };
    let cluster = roles.cluster();
    Solo::start(CLIENT, move || cluster.build(CLIENT).expect("a client"))
}

fn id_of(message: &Message) -> RequestId {
    match message {
        Message::Request { id, .. } | Message::Reply { id, .. } => *id,
    }
}

/// Returns the request IDs of the sent messages.
fn ids(sent: &[Sent<Message>]) -> Vec<RequestId> {
    sent.iter().map(|sent| id_of(&sent.message)).collect()
}

/// The client retransmits until it is answered, and accepts only the matching reply.
#[test]
fn part_d_a_client_asks_until_it_is_answered_and_no_longer() {
    let (mut client, first) = client(2);
    expect("the client sends its first request at startup", vec![RequestId(1)], ids(&first));
    let outputs = client.take_outputs();
    let [Output::Called(call)] = &outputs[..] else {
        panic!(
            "rule broken: the client begins one call at a time\n  expected: [Called(..)]\n  got: {outputs:?}"
        )
    };
    let transmission = vec![Outgoing { to: Roles::SERVER, message: request(1, call.to_bytes()) }];
    expect("a request goes to the server, and holds the call in flight", &transmission, &outgoing(first));

    for _ in 0..3 {
        let delays: Vec<Duration> = client.timers().map(|(_, delay)| delay).collect();
        expect("each transmission sets one timer, to `self.timeout`", vec![TIMEOUT], delays);
        let again = client.fire_next_timer().map(|(_, sent)| outgoing(sent));
        expect("each timeout retransmits the same request", Some(&transmission), again.as_ref());
    }
    for id in [0, 2] {
        let other = client.receive(NodeId(0), reply(id, Answer::Done));
        expect("a reply with another request ID triggers no request", vec![], ids(&other));
    }
    let second = client.receive(NodeId(0), reply(1, Answer::Length(5)));
    expect("the matching reply starts the next call", vec![RequestId(2)], ids(&second));
    let late = client.receive(NodeId(0), reply(1, Answer::Length(5)));
    expect("a duplicate reply triggers no request", vec![], ids(&late));
    let done = client.receive(NodeId(0), reply(2, Answer::Length(9)));
    expect("the last reply triggers no request", vec![], ids(&done));
    let timer = client.fire_next_timer().map(|(timer, _)| timer);
    expect("no timer is pending after the last reply", None, timer);
    check_that_a_malformed_answer_completes_its_call();
}

fn check_that_a_malformed_answer_completes_its_call() {
    let (mut client, _) = client(2);
    client.take_outputs();
    client.receive(NodeId(0), Message::Reply { id: RequestId(1), answer: vec![9] });
    let outputs = client.take_outputs();
    let holds = matches!(outputs[..], [Output::Answered(Answer::Refused(_)), Output::Called(_)]);
    let rule = "an answer that cannot be unmarshaled is reported as Refused, and then the next call starts";
    expect_that(rule, "[Answered(Refused(..)), Called(..)]", holds, outputs);
}

/// The client does not reuse a request ID after a crash.
#[test]
fn part_d_a_client_never_uses_a_number_twice() {
    let (mut client, first) = client(3);
    expect("the client syncs its request ID before it sends", vec![AFTER_SYNC], durability(&first));
    let after = client.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect("after a crash, the client continues with a new request ID", vec![RequestId(2)], ids(&after));

    client.crash_and_restart(DiskOutcome::LoseUnsynced);
    let after = client.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect("a call counts as begun on disk, so 3 crashes abandon all 3 calls", vec![], ids(&after));
}

/// Under the same loss and duplication, at-least-once semantics corrupts the registry and at-most-once does
/// not.
#[test]
fn part_d_the_difference_shows_in_the_registry() {
    let weather = NetworkConditions {
        loss: Chance::percent(20),
        duplication: Chance::percent(20),
        delay: Delay::Uniform { min_us: 1_000, max_us: 40_000 },
        ..NetworkConditions::default()
    };
    let run = |semantics: Semantics, seed: u64| -> (Sim<Node>, Judgement) {
        let mut case = Scene::fault_free(Roles { semantics, calls: 12, ..Roles::default() });
        case.storm.weather = weather;
        let clients = case.roles.clients();
        let mut sim = case.begin(&Trial::new(seed, false));
        let done = sim.run_until(case.length, |sim| all_done(sim, &clients));
        expect_that(
            format!("every call is answered (seed {seed})"),
            "all answered",
            done,
            sim.stall_report(),
        );
        let judgement = judge_history(sim.outputs());
        (sim, judgement)
    };
    let mut wrong = 0;
    for seed in 0..50 {
        let (sim, judgement) = run(Semantics::AtLeastOnce, seed);
        let carried_out = state(sim.process(Roles::SERVER).unwrap()).executions;
        let rule = "at-least-once: every call is executed";
        expect_that(
            format!("{rule} (seed {seed})"),
            "at least 24 executions",
            carried_out >= 24,
            carried_out,
        );
        wrong += u32::from(judgement != Judgement::Held);
    }
    let rule = "at-least-once: executing duplicates makes most histories non-linearizable";
    expect_that(rule, "more than 25 of 50 runs", wrong > 25, wrong);
    for seed in 0..50 {
        let (sim, judgement) = run(Semantics::AtMostOnce, seed);
        let rule = format!("at-most-once: the history is linearizable (seed {seed})");
        expect(rule, Judgement::Held, judgement);
        let rule = format!("at-most-once: the number of executions equals the number of calls (seed {seed})");
        expect(rule, 24, state(sim.process(Roles::SERVER).unwrap()).executions);
    }
}

/// 70,000 calls, enough to wrap the request IDs, are each executed once despite loss and duplication.
///
/// The client makes more calls than there are request IDs, under loss, duplication and reordering.
#[test]
fn part_d_seventy_thousand_calls_are_carried_out_once() {
    let mut case = Scene::fault_free(Roles { clients: 1, calls: 70_000, keys: 1_000, ..Roles::default() });
    case.storm.weather = NetworkConditions {
        loss: Chance::percent(5),
        duplication: Chance::percent(5),
        ..NetworkConditions::default()
    };
    case.length = Duration::from_secs(7200);
    let clients = case.roles.clients();
    // Run without the monitor, which would store every call and assumes that request IDs are unique.
    let mut sim = Trial::new(1, false).sim(&case.roles.cluster()).with_hub(case.storm.weather.hub());
    let done = sim.run_until(case.length, |sim| all_done(sim, &clients));
    expect_that(
        "every call is answered, even after the request IDs wrap around",
        "all answered",
        done,
        sim.stall_report(),
    );
    let executions = state(sim.process(Roles::SERVER).unwrap()).executions;
    expect("the number of executions equals the number of calls", 70_000, executions);
}

/// 2,000 seeds of network faults with 1 to 3 clients: invariants 1 to 4 hold.
#[test]
fn part_d_calls_survive_any_weather() {
    let reached = [situation::COPY, situation::OLD_COPY, situation::STALE_ANSWER];
    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&reached)
        .firing(&["drop", "duplicate", "partition", "replay"])
        .run(|trial| Scene::from_seed(trial.seed, false).check_safety_and_liveness(trial));
}

/// 2,000 seeds with client and server crashes, including inside handlers: invariants 1 to 4 hold.
#[test]
fn part_d_calls_survive_any_storm_with_crashes() {
    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[situation::COPY, situation::COPY_AFTER_CRASH])
        .firing(&["crash", "crash_amid", "disk_unsynced_lost"])
        .run(|trial| Scene::from_seed(trial.seed, true).check_safety_and_liveness(trial));
}

/// The server is down for 2 seconds, and the clients must keep retransmitting until it returns.
#[test]
fn part_d_a_server_that_comes_back_is_asked_again() {
    let mut case = Scene::fault_free(Roles::default());
    let crash = Fault::Crash { node: "s".into(), disk: DiskOutcome::LoseUnsynced };
    case.storm.plan = Plan::new().during(Duration::from_millis(10), Duration::from_secs(2), crash);
    let clients = case.roles.clients();
    let id: TestId = this_test!();
    Campaign::new(id).seeds(50).firing(&["crash"]).run(|trial| {
        let mut sim = case.begin(trial);
        sim.must_reach(ANSWERED, Duration::from_secs(5), |sim| all_done(sim, &clients));
        sim
    });
}
