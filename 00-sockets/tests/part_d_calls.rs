//! Part D: at-least-once and at-most-once RPC over a network that loses, duplicates and delays messages.

mod crash_points;
mod server_model;

use crash_points::CrashPoints;
use proptest::prelude::*;
use proptest::sample::select;
use server_model::Model;
use simnet::campaign::TestId;
use simnet::fault::{Fault, Plan};
use simnet::lab::{Setup, TestCase};
use simnet::random::{Purpose, Random};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::swarm::{NetworkConditions, Swarm};
use simnet::{Campaign, Chance, Delay, DiskOutcome, Judgement, NodeId, Observe, Sim, Solo, Trial, this_test};
use sockets::rpc::call::{LONGEST_TEXT, dispatch};
use sockets::rpc::rules::{ANSWERED, coverage_goal, judge_history};
use sockets::rpc::setup::{Roles, all_done};
use sockets::rpc::{
    Answer, Call, Client, Message, Node, Output, Registry, RequestId, Semantics, Server, View,
};
use std::collections::BTreeMap;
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
fn part_d_calls_and_answers_survive_a_marshaling_round_trip() {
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

    let texts = ["", "k", " Ké\n", "\0"];
    for key in texts {
        for text in texts {
            for (call, bytes) in each_kind_of_call(key, text) {
                expect(format!("{call:?} is marshaled as the table shows"), &bytes, &call.to_bytes());
                expect(
                    format!("{bytes:?} is unmarshaled as the table shows"),
                    Ok(call),
                    Call::from_bytes(&bytes),
                );
            }
        }
    }

    let longest = "x".repeat(LONGEST_TEXT);
    for (call, bytes) in each_kind_of_call(&longest, &longest) {
        let rule = format!("a string may have `LONGEST_TEXT` bytes (kind {})", bytes[0]);
        let marshaled = call.to_bytes();
        expect_that(
            &rule,
            &format!("the table's {} bytes", bytes.len()),
            marshaled == bytes,
            marshaled.len(),
        );
        let is_same_call = Call::from_bytes(&bytes).map(|arrived| arrived == call);
        expect(format!("{rule}, and is unmarshaled unchanged"), Ok(true), is_same_call);
    }
}

/// Returns a get, a put and an append, each with its bytes.
fn each_kind_of_call(key: &str, text: &str) -> [(Call, Vec<u8>); 3] {
    fn encoded(kind: u8, strings: &[&str]) -> Vec<u8> {
        let mut bytes = vec![kind];
        for string in strings {
            bytes.extend(u16::try_from(string.len()).unwrap().to_be_bytes());
            bytes.extend(string.as_bytes());
        }
        bytes
    }

    [
        (Call::Get { key: key.into() }, encoded(1, &[key])),
        (Call::Put { key: key.into(), value: text.into() }, encoded(2, &[key, text])),
        (Call::Append { key: key.into(), text: text.into() }, encoded(3, &[key, text])),
    ]
}

/// Returns calls that read, create, overwrite and extend two keys. One key and one text are empty.
fn assorted_calls() -> Vec<Call> {
    let mut calls = Vec::new();
    for key in ["k", ""] {
        for text in ["", "x", "yz"] {
            calls.extend(each_kind_of_call(key, text).map(|(call, _)| call));
        }
    }
    calls
}

/// Anyone can send the server a datagram, so the skeleton must handle arbitrary bytes.
#[test]
fn part_d_skeleton_rejects_malformed_calls_without_effect() {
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

    for (_, whole) in each_kind_of_call("key", "text") {
        for length in 0..whole.len() {
            expect_refused("a truncated call", &whole[..length]);
        }
        expect_refused("a call with a trailing byte", &[&whole[..], &[0]].concat());
        for kind in [0, 4, 0x81] {
            expect_refused("a call of an unknown kind", &[&[kind], &whole[1..]].concat());
        }
        let first_byte_of_key = 3;
        for index in [first_byte_of_key, whole.len() - 1] {
            let mut bytes = whole.clone();
            bytes[index] = 0xFF;
            expect_refused("a call with invalid UTF-8", &bytes);
        }
    }

    let mut model = registry.clone();
    for call in assorted_calls() {
        let answer = Answer::from_bytes(&dispatch(&mut registry, &call.to_bytes()));
        let rule = format!("`dispatch` has the answer and the effect of `Registry::execute` ({call:?})");
        expect(&rule, Ok(model.execute(&call)), answer);
        expect(&rule, &model, &registry);
    }
}

/// Checks that both `Call::from_bytes` and `dispatch` reject `bytes`.
fn expect_refused(description: &str, bytes: &[u8]) {
    let rule = format!("{description} is rejected, and changes nothing (call {bytes:?})");
    let call = Call::from_bytes(bytes);
    expect_that(&rule, "an error", call.is_err(), &call);

    let mut registry = Registry::default();
    let answer = Answer::from_bytes(&dispatch(&mut registry, bytes));
    expect(&rule, Ok(Answer::Refused(call.unwrap_err().to_string())), answer);
    expect(&rule, Registry::default(), registry);
}

/// Serial number arithmetic: 0 follows 65535, and is newer.
#[test]
fn part_d_request_ids_compare_correctly_across_wraparound() {
    expect("next increments the request ID", RequestId(8), RequestId(7).next());
    expect("next wraps from 65535 to 0", RequestId(0), RequestId(u16::MAX).next());
    for id in 0..u16::MAX {
        expect("next increments every request ID below 65535", RequestId(id + 1), RequestId(id).next());
    }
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
        (32_768, 32_767, true),
        (32_767, 32_768, false),
        (32_766, u16::MAX, true),
        (32_767, u16::MAX, false),
        (0, 32_769, true),
        (32_769, 0, false),
        (0, 0, false),
        (u16::MAX, u16::MAX, false),
    ] {
        let describe = |newer| format!("#{new} is {} than #{old}", if newer { "newer" } else { "not newer" });
        let rule = "an ID is newer if it is 1 to 32767 steps ahead, counting with wraparound";
        expect(rule, describe(newer), describe(RequestId(new).is_newer_than(RequestId(old))));
    }
}

/// The reply is lost and the client retransmits, so an at-least-once server executes the call twice.
#[test]
fn part_d_at_least_once_executes_duplicate_requests() {
    let mut server = server(Semantics::AtLeastOnce);
    server.receive(CLIENT, request(1, append("x")));
    server.receive(CLIENT, request(1, append("x")));
    let rule = "server property 5: with at-least-once, a request that arrives twice is executed twice";
    expect(rule, ServerState::new("xx", 2), state(server.process()));

    server.crash_and_restart(DiskOutcome::LoseUnsynced);
    let rule = "server property 2: with at-least-once, both executions survive a crash";
    expect(rule, ServerState::new("xx", 2), state(server.process()));

    check_against_the_model(Semantics::AtLeastOnce);
}

/// A put is idempotent, but a late duplicate can still overwrite a newer value.
#[test]
fn part_d_late_duplicate_of_idempotent_call_undoes_newer_write() {
    let put = |value: &str| Call::Put { key: "k".into(), value: value.into() }.to_bytes();
    for (semantics, left) in [(Semantics::AtLeastOnce, "old"), (Semantics::AtMostOnce, "new")] {
        let mut server = server(semantics);
        server.receive(CLIENT, request(1, put("old")));
        server.receive(CLIENT, request(2, put("new")));
        server.receive(CLIENT, request(1, put("old")));
        let rule = "server properties 3 and 5: a late duplicate of a put is executed only with at-least-once";
        expect(format!("{rule} ({semantics:?})"), left.to_string(), state(server.process()).value);
    }
}

/// A sent message and its receiver.
#[derive(Debug, PartialEq)]
struct Outgoing {
    to: NodeId,
    message: Message,
}

fn outgoing(sent: Vec<Sent<Message>>) -> Vec<Outgoing> {
    sent.into_iter().map(|sent| Outgoing { to: sent.to, message: sent.message }).collect()
}

/// At-most-once: a duplicate gets the same answer, an older request gets none, and clients are independent.
#[test]
fn part_d_at_most_once_answers_duplicates_without_executing() {
    let mut server = server(Semantics::AtMostOnce);
    let answer = vec![Outgoing { to: CLIENT, message: reply(1, Answer::Length(1)) }];
    let first = outgoing(server.receive(CLIENT, request(1, append("x"))));
    expect("server property 1: a new call is executed and answered", &answer, &first);
    let again = outgoing(server.receive(CLIENT, request(1, append("x"))));
    expect(
        "server properties 1 and 4: a duplicate gets the same reply, because the first may have been lost",
        &answer,
        &again,
    );
    expect(
        "server property 3: a duplicate is not executed",
        ServerState::new("x", 1),
        state(server.process()),
    );
    server.receive(NodeId(2), request(1, append("y")));
    let rule = "server property 1: the same request ID from another client is a different call";
    expect(rule, ServerState::new("xy", 2), state(server.process()));
    server.receive(CLIENT, request(2, append("z")));
    let old = outgoing(server.receive(CLIENT, request(1, append("x"))));
    expect("a duplicate of an older call gets no reply", vec![], old);
    expect(
        "server property 3: a duplicate of an older call is not executed",
        ServerState::new("xyz", 3),
        state(server.process()),
    );
    check_that_a_duplicate_get_has_the_same_answer();
    check_duplicates_across_the_wraparound();
    check_that_a_malformed_call_is_answered();
}

/// Another client changes the value between a get and its duplicate.
fn check_that_a_duplicate_get_has_the_same_answer() {
    let mut server = server(Semantics::AtMostOnce);
    let get = request(1, Call::Get { key: "k".into() }.to_bytes());
    let first = outgoing(server.receive(CLIENT, get.clone()));
    server.receive(NodeId(2), request(1, append("x")));

    let again = outgoing(server.receive(CLIENT, get));

    expect("server property 4: all replies to a get are equal, even if the value has changed", first, again);
}

/// Without a reply, the sender of a malformed call would retransmit it forever.
fn check_that_a_malformed_call_is_answered() {
    for call in [vec![], vec![9]] {
        let mut server = server(Semantics::AtMostOnce);
        let answer = dispatch(&mut Registry::default(), &call);
        let refusal = vec![Outgoing { to: CLIENT, message: Message::Reply { id: RequestId(1), answer } }];

        for transmission in ["the request", "its duplicate"] {
            let sent = outgoing(server.receive(CLIENT, request(1, call.clone())));
            let rule = format!(
                "server property 1: a malformed call gets the answer of `dispatch` ({call:?}, {transmission})"
            );
            expect(rule, &refusal, &sent);
        }
    }
}

fn check_duplicates_across_the_wraparound() {
    let mut server = server(Semantics::AtMostOnce);
    for (id, text) in [(u16::MAX, "x"), (0, "y"), (u16::MAX, "x"), (5, "z"), (3, "late")] {
        server.receive(CLIENT, request(id, append(text)));
    }
    let rule = "server properties 1 and 3: of the requests 65535, 0, 65535, 5 and 3, only 65535, 0 and 5 are executed";
    expect(rule, ServerState::new("xyz", 3), state(server.process()));
}

/// The server's properties hold across a crash, even one that directly follows a reply.
#[test]
fn part_d_server_syncs_a_call_before_it_replies() {
    let mut server = server(Semantics::AtMostOnce);
    server.receive(CLIENT, request(1, append("x")));
    server.crash_and_restart(DiskOutcome::LoseUnsynced);
    let rule = "server property 2: an answered call survives a crash";
    expect(rule, ServerState::new("x", 1), state(server.process()));
    let again = outgoing(server.receive(CLIENT, request(1, append("x"))));
    let rule = "server properties 1 and 4: after a crash, a duplicate gets the same reply as before";
    expect(rule, vec![Outgoing { to: CLIENT, message: reply(1, Answer::Length(1)) }], again);
    let rule = "server property 3: a duplicate of a call from before the crash is not executed";
    expect(rule, ServerState::new("x", 1), state(server.process()));

    let get = Call::Get { key: "k".into() }.to_bytes();
    server.receive(CLIENT, request(2, get.clone()));
    server.receive(NodeId(2), request(1, append("y")));
    let sent = server.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect("the server sends nothing while it recovers", vec![], outgoing(sent));
    let again = outgoing(server.receive(CLIENT, request(2, get)));
    let first = reply(2, Answer::Value(Some("x".into())));
    let rule =
        "server property 4: after a crash, a duplicate of a get has the same answer, not the newer value";
    expect(rule, vec![Outgoing { to: CLIENT, message: first }], again);

    check_a_crash_right_after_the_reply();
    check_that_a_refused_call_is_durable("an empty call", &[]);
    check_that_a_refused_call_is_durable("a call of an unknown kind", &[9]);
    check_that_a_refused_call_is_durable("an append with a trailing byte", &[append("y"), vec![0]].concat());
    check_against_the_model(Semantics::AtMostOnce);
}

/// The server crashes as soon as it has sent the reply to an append, before its handler has returned.
fn check_a_crash_right_after_the_reply() {
    let (mut server, _) = CrashPoints::start(Roles::SERVER, Node::Server(Server::new(Semantics::AtMostOnce)));
    server.receive(CLIENT, request(1, append("x")));

    let (mut server, _) = server.crash_after_last_send();

    let rule = "server property 2: an append survives if the server crashed right after its reply";
    expect(rule, ServerState::new("x", 1), state(server.process()));
    server.receive(CLIENT, request(1, append("x")));
    let rule = "server property 3: a duplicate is not executed if the server crashed right after its reply";
    expect(rule, ServerState::new("x", 1), state(server.process()));
}

/// Request 2 is delayed, and the server refuses request 3 and then crashes. The refusal has not changed the registry,
/// but call 2 must not be executed after it.
fn check_that_a_refused_call_is_durable(description: &str, call: &[u8]) {
    let (mut server, _) = CrashPoints::start(Roles::SERVER, Node::Server(Server::new(Semantics::AtMostOnce)));
    server.receive(CLIENT, request(1, append("x")));
    let refusal = server.receive(CLIENT, request(3, call.to_vec()));

    let (mut server, _) = server.crash_after_last_send();

    let context = format!("the server crashed right after it refused {description}");
    let late = server.receive(CLIENT, request(2, append("z")));
    expect(format!("server property 3: an older request is ignored ({context})"), vec![], outgoing(late));
    let again = server.receive(CLIENT, request(3, call.to_vec()));
    let rule = format!("server properties 1 and 4: a duplicate gets the same reply ({context})");
    expect(rule, outgoing(refusal), outgoing(again));
    let rule = format!("server properties 2 and 3: each of the two answered calls counts once ({context})");
    expect(rule, ServerState::new("x", 2), state(server.process()));
}

/// The number of clients in a random run.
const CLIENTS: u32 = 3;

/// One event in a random run of the server.
#[derive(Clone, Debug)]
enum Step {
    /// A client sends a new call. Its ID is `id_distance` ahead of the previous one, because any calls in between were
    /// abandoned.
    NewCall { client: NodeId, call: Call, id_distance: u16, is_lost: bool },
    /// A request arrives again, or late. An `age` of 0 is the client's latest call.
    Duplicate { client: NodeId, age: usize },
    /// The server crashes, and loses what it has not synced.
    Crash,
}

fn any_step() -> impl Strategy<Value = Step> {
    let client = (1..=CLIENTS).prop_map(NodeId);
    let id_distance = select(vec![1_u16, 1, 1, 1_000]);
    let is_lost = select(vec![false, false, false, true]);
    let new_call = (client.clone(), select(assorted_calls()), id_distance, is_lost).prop_map(
        |(client, call, id_distance, is_lost)| Step::NewCall { client, call, id_distance, is_lost },
    );
    let duplicate = (client, 0_usize..3).prop_map(|(client, age)| Step::Duplicate { client, age });
    prop_oneof![3 => new_call, 3 => duplicate, 1 => Just(Step::Crash)]
}

/// A call that a client has sent.
struct SentCall {
    /// The request ID, if IDs did not wrap around.
    number: u32,
    call: Call,
}

impl SentCall {
    fn id(&self) -> u16 {
        self.number as u16
    }
}

/// Compares the server with the [`Model`] in random runs. Their request IDs start at 0, in the middle of the range, or
/// just before the wraparound.
fn check_against_the_model(semantics: Semantics) {
    let config = ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(128) };
    let any_first_id = select(vec![0_u32, 32_767, 40_000, 65_534]);
    let any_steps = proptest::collection::vec(any_step(), 1..30);
    proptest!(config, |(first_id in any_first_id, steps in any_steps)| {
        compare_with_the_model(semantics, first_id, &steps);
    });
}

fn compare_with_the_model(semantics: Semantics, first_id: u32, steps: &[Step]) {
    let (mut server, _) = CrashPoints::start(Roles::SERVER, Node::Server(Server::new(semantics)));
    let mut model = Model { semantics, registry: Registry::default(), executions: 0, table: BTreeMap::new() };
    let mut histories: BTreeMap<NodeId, Vec<SentCall>> = BTreeMap::new();

    for step in steps {
        match step.clone() {
            Step::NewCall { client, call, id_distance, is_lost } => {
                let history = histories.entry(client).or_default();
                let number = match history.last() {
                    Some(previous) => previous.number + u32::from(id_distance),
                    None => first_id,
                };
                let sent = SentCall { number, call };
                if !is_lost {
                    deliver_to_both(&mut server, &mut model, client, &sent);
                }
                history.push(sent);
            }
            Step::Duplicate { client, age } => {
                if let Some(sent) = histories.entry(client).or_default().iter().nth_back(age) {
                    deliver_to_both(&mut server, &mut model, client, sent);
                }
            }
            Step::Crash => {
                let (restarted, sent) = server.crash();
                expect("the server sends nothing while it recovers", vec![], outgoing(sent));
                server = restarted;
            }
        }
        let rule =
            format_args!("{semantics:?}: the state reflects exactly the calls to execute (after {step:?})");
        expect(rule, model.view(), server.process().view());
    }
}

/// Delivers a request to the server and to the model, and compares their replies. Also checks what a crash right after
/// the reply would leave.
fn deliver_to_both(server: &mut CrashPoints, model: &mut Model, client: NodeId, sent: &SentCall) {
    let id = sent.id();
    let message = request(id, sent.call.to_bytes());
    let mut expected = Vec::new();
    if let Some(answer) = model.request(client, sent) {
        expected.push(Outgoing { to: client, message: reply(id, answer) });
    }

    let replies = outgoing(server.receive(client, message.clone()));

    let context = format!("{:?}, request #{id} of {client:?}: {:?}", model.semantics, sent.call);
    let rule = format_args!("the server sends exactly the reply that its properties demand ({context})");
    expect(rule, &expected, &replies);
    let rule = format_args!("the server executes exactly the calls that its properties demand ({context})");
    expect(rule, model.view(), server.process().view());

    let (mut restarted, _) = server.crash_after_last_send();
    let rule = format_args!("server property 2: a crash right after a reply undoes no execution ({context})");
    expect(rule, model.view(), restarted.process().view());
    if model.semantics == Semantics::AtMostOnce {
        let replies = outgoing(restarted.receive(client, message));
        let context = format!("the server crashed right after its reply; {context}");
        expect(
            format_args!("server property 4: a duplicate gets the same reply ({context})"),
            expected,
            replies,
        );
        let rule = format_args!("server property 3: a duplicate is not executed ({context})");
        expect(rule, model.view(), restarted.process().view());
    }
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
fn part_d_client_retransmits_until_it_is_answered() {
    let (mut client, first) = client(2);
    expect("the client sends its first request at startup", vec![RequestId(1)], ids(&first));
    let outputs = client.take_outputs();
    let [Output::Called(call)] = &outputs[..] else {
        panic!(
            "rule broken: client property 1: one call begins at a time\n  expected: [Called(..)]\n  got: {outputs:?}"
        )
    };
    let transmission = vec![Outgoing { to: Roles::SERVER, message: request(1, call.to_bytes()) }];
    expect(
        "client property 1: a request goes to the server, and holds the call in flight",
        &transmission,
        &outgoing(first),
    );

    for _ in 0..3 {
        let delays: Vec<Duration> = client.timers().map(|(_, delay)| delay).collect();
        expect("`Timer::Resend` is due `timeout` after each request", vec![TIMEOUT], delays);
        let again = client.fire_next_timer().map(|(_, sent)| outgoing(sent));
        expect(
            "client properties 2 and 4: each timeout retransmits the same request",
            Some(&transmission),
            again.as_ref(),
        );
    }
    for id in [0, 2] {
        let other = client.receive(NodeId(0), reply(id, Answer::Done));
        expect("client property 3: a reply with another request ID triggers no request", vec![], ids(&other));
    }
    let second = client.receive(NodeId(0), reply(1, Answer::Length(5)));
    expect(
        "client property 2: once a call is answered, the next one begins",
        vec![RequestId(2)],
        ids(&second),
    );
    let late = client.receive(NodeId(0), reply(1, Answer::Length(5)));
    expect("client property 3: a duplicate reply triggers no request", vec![], ids(&late));
    let done = client.receive(NodeId(0), reply(2, Answer::Length(9)));
    expect("the last reply triggers no request", vec![], ids(&done));
    let timer = client.fire_next_timer().map(|(timer, _)| timer);
    expect("no timer is pending after the last reply", None, timer);

    check_that_every_call_is_handled_like_the_first();
    check_that_a_malformed_answer_completes_its_call(vec![9]);
    check_that_a_malformed_answer_completes_its_call(vec![]);
}

/// The server of a client that [`client_with_calls`] starts.
const OTHER_SERVER: NodeId = NodeId(7);
const FIELDS: &str = "`begun` counts the calls started, and `open` is the ID of the call in flight";

/// Like [`client`], but with the given calls, whose request IDs follow `last_id`.
fn client_with_calls(calls: Vec<Call>, last_id: u16) -> (Solo<Node>, Vec<Sent<Message>>) {
    Solo::start(CLIENT, move || {
        Node::Client(Client::new(OTHER_SERVER, calls.clone(), TIMEOUT, RequestId(last_id)))
    })
}

/// Returns the one message that a client of [`OTHER_SERVER`] sends for a call.
fn transmission_of(id: u16, call: &Call) -> Vec<Outgoing> {
    vec![Outgoing { to: OTHER_SERVER, message: request(id, call.to_bytes()) }]
}

/// Checks that neither a valid nor a malformed reply with `id` has any effect.
fn expect_ignored(client: &mut Solo<Node>, id: u16) {
    // Time passes, so that a timer that is set again has another delay.
    client.advance(Duration::from_millis(1));
    client.take_outputs();
    let view = client.process().view();
    let delays: Vec<Duration> = client.timers().map(|(_, delay)| delay).collect();

    for answer in [Answer::Done.to_bytes(), vec![9]] {
        let rule =
            format!("client property 3: a reply to #{id}, which is not in flight, is ignored ({answer:?})");
        let sent = client.receive(OTHER_SERVER, Message::Reply { id: RequestId(id), answer });

        expect(format!("{rule}: it causes no output"), vec![], client.take_outputs());
        expect(format!("{rule}: it causes no request"), vec![], outgoing(sent));
        expect(format!("{rule}: the state stays the same"), &view, &client.process().view());
        let delays_now: Vec<Duration> = client.timers().map(|(_, delay)| delay).collect();
        expect(format!("{rule}: the timer keeps running"), &delays, &delays_now);
    }
}

/// The client makes calls with every kind of answer, while its request IDs wrap around. Each call is retransmitted once,
/// and each reply is duplicated.
fn check_that_every_call_is_handled_like_the_first() {
    let exchanges = [
        (Call::Put { key: "k".into(), value: String::new() }, Answer::Done),
        (Call::Get { key: "k".into() }, Answer::Value(Some(String::new()))),
        (Call::Get { key: "k".into() }, Answer::Value(Some(String::new()))),
        (Call::Get { key: "missing".into() }, Answer::Value(None)),
        (Call::Get { key: "huge".into() }, Answer::Refused("too long".into())),
        (Call::Append { key: "k".into(), text: "x".into() }, Answer::Length(1)),
    ];
    let calls: Vec<Call> = exchanges.iter().map(|(call, _)| call.clone()).collect();
    let mut id = u16::MAX - 2;
    let (mut client, mut sent) = client_with_calls(calls.clone(), id);

    for (index, (call, answer)) in exchanges.into_iter().enumerate() {
        id = id.wrapping_add(1);
        expect("each call is sent with the next request ID", transmission_of(id, &call), outgoing(sent));
        let view = View::Client { begun: index + 1, open: Some(RequestId(id)) };
        expect(FIELDS, view, client.process().view());
        let delays: Vec<Duration> = client.timers().map(|(_, delay)| delay).collect();
        expect(format!("`Timer::Resend` is due `timeout` after request #{id}"), vec![TIMEOUT], delays);
        let again = client.fire_next_timer().map(|(_, sent)| outgoing(sent));
        expect(
            "client property 2: a timeout retransmits the call in flight",
            Some(transmission_of(id, &call)),
            again,
        );
        expect_ignored(&mut client, id.wrapping_sub(1));
        expect_ignored(&mut client, id.wrapping_add(1));

        sent = client.receive(OTHER_SERVER, reply(id, answer.clone()));

        let next = match calls.get(index + 1) {
            Some(call) => Output::Called(call.clone()),
            None => Output::Finished,
        };
        let rule = "a call's answer is output, and then the next call begins or `is_done` becomes true";
        expect(rule, vec![Output::Answered(answer), next], client.take_outputs());
    }
    expect_ignored(&mut client, id);
}

fn check_that_a_malformed_answer_completes_its_call(answer: Vec<u8>) {
    let (mut client, _) = client(2);
    client.take_outputs();
    client.receive(NodeId(0), Message::Reply { id: RequestId(1), answer });
    let outputs = client.take_outputs();
    let holds = matches!(outputs[..], [Output::Answered(Answer::Refused(_)), Output::Called(_)]);
    let rule = "an answer that cannot be unmarshaled is reported as Refused, and then the next call starts";
    expect_that(rule, "[Answered(Refused(..)), Called(..)]", holds, outputs);
}

/// The client neither reuses a request ID nor repeats a call after a crash.
#[test]
fn part_d_client_never_reuses_a_request_id_after_a_crash() {
    check_crashes_between_events();
    check_crashes_right_after_a_request();
}

/// Returns four different calls.
fn four_gets() -> Vec<Call> {
    ["a", "b", "c", "d"].map(|key| Call::Get { key: key.into() }).to_vec()
}

/// The client crashes during its second, third and last call. Its request IDs differ from the number of calls begun.
fn check_crashes_between_events() {
    let calls = four_gets();
    let (mut client, _) = client_with_calls(calls.clone(), u16::MAX - 1);
    client.receive(OTHER_SERVER, reply(u16::MAX, Answer::Value(None)));

    // The second call is in flight, and has the ID 0.
    let mut abandoned_id = 0;
    for (index, call) in calls.iter().enumerate().skip(2) {
        let sent = client.crash_and_restart(DiskOutcome::LoseUnsynced);
        let id = expect_next_call("a crash", sent, call, abandoned_id);
        expect(FIELDS, View::Client { begun: index + 1, open: Some(RequestId(id)) }, client.process().view());
        expect_ignored(&mut client, abandoned_id);
        abandoned_id = id;
    }

    let sent = client.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect(
        "client property 5: after a crash during its last call, the client sends nothing",
        vec![],
        outgoing(sent),
    );
    let rule = "`is_done` is true once the last call is abandoned";
    expect(rule, vec![Output::Finished], client.take_outputs());
    expect_ignored(&mut client, abandoned_id);
}

/// The client crashes as soon as it has sent the first request of a call, before its handler has returned. It does so
/// in each call but the last, and then again in the call with which it has restarted.
fn check_crashes_right_after_a_request() {
    const CRASH: &str = "a crash right after a request";
    let calls = four_gets();
    let node = Node::Client(Client::new(OTHER_SERVER, calls.clone(), TIMEOUT, RequestId(0)));
    let (mut client, _) = CrashPoints::start(CLIENT, node);

    for id in 1..=3 {
        let later_calls = &calls[usize::from(id)..];
        let (restarted, sent) = client.crash_after_last_send();
        let id_after_restart = expect_next_call(CRASH, sent, &later_calls[0], id);
        if let Some(call) = later_calls.get(1) {
            let (_, sent) = restarted.crash_after_last_send();
            expect_next_call(CRASH, sent, call, id_after_restart);
        }

        client.receive(OTHER_SERVER, reply(id, Answer::Value(None)));
    }
}

/// Checks that a restarted client has sent one request, for `call` and with a newer ID than `abandoned_id`. Returns
/// that ID.
fn expect_next_call(crash: &str, sent: Vec<Sent<Message>>, call: &Call, abandoned_id: u16) -> u16 {
    let rule = format!("client property 5: after {crash}, the client continues with the next call, {call:?}");
    expect_that(&rule, "one request", sent.len() == 1, ids(&sent));
    let id = id_of(&sent[0].message);
    expect(rule, transmission_of(id.0, call), outgoing(sent));

    let rule = format!("client property 4: after {crash}, the next call has a newer ID");
    let is_newer = id.is_newer_than(RequestId(abandoned_id));
    expect_that(rule, &format!("an ID newer than #{abandoned_id}"), is_newer, id);
    id.0
}

/// Returns a test case without faults, whose time limit is a minute.
fn fault_free(roles: Roles) -> TestCase<Roles> {
    TestCase { length: Duration::from_secs(60), ..TestCase::fault_free(roles) }
}

/// Generates a cluster and a storm in which no node crashes.
fn storm_without_crashes(seed: u64) -> TestCase<Roles> {
    let mut random = Random::new(seed, Purpose::Swarm);
    let roles = Roles::draw(&mut random);
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    let swarm = Swarm { crashing: Vec::new(), ..roles.swarm() };
    TestCase::in_a_storm_of(&swarm, roles, length, &mut random)
}

/// Under the same loss and duplication, at-least-once semantics corrupts the registry and at-most-once does
/// not.
#[test]
fn part_d_duplicates_break_at_least_once_but_not_at_most_once() {
    let weather = NetworkConditions {
        loss: Chance::percent(20),
        duplication: Chance::percent(20),
        delay: Delay::Uniform { min_us: 1_000, max_us: 40_000 },
        ..NetworkConditions::default()
    };
    let run = |semantics: Semantics, seed: u64| -> (Sim<Node>, Judgement) {
        let mut case = fault_free(Roles { semantics, calls: 12, ..Roles::default() });
        case.storm.weather = weather;
        let clients = case.setup.clients();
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
fn part_d_calls_execute_once_across_request_id_wraparound() {
    let mut case = fault_free(Roles { clients: 1, calls: 70_000, keys: 1_000, ..Roles::default() });
    case.storm.weather = NetworkConditions {
        loss: Chance::percent(5),
        duplication: Chance::percent(5),
        ..NetworkConditions::default()
    };
    case.length = Duration::from_secs(7200);
    let clients = case.setup.clients();
    // Run without the monitor, which would store every call and assumes that request IDs are unique.
    let mut sim = Trial::new(1, false).sim(&case.setup.cluster()).with_hub(case.storm.weather.hub());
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
    let reached = [coverage_goal::COPY, coverage_goal::OLD_COPY, coverage_goal::STALE_ANSWER];
    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&reached)
        .firing(&["drop", "duplicate", "partition", "replay"])
        .run(|trial| storm_without_crashes(trial.seed).check_safety_and_liveness(trial));
}

/// 2,000 seeds with client and server crashes, including inside handlers: invariants 1 to 4 hold.
#[test]
fn part_d_calls_survive_any_storm_with_crashes() {
    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[coverage_goal::COPY, coverage_goal::COPY_AFTER_CRASH])
        .firing(&["crash", "crash_amid", "disk_unsynced_lost"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}

/// The server is down for 2 seconds, and the clients must keep retransmitting until it returns.
#[test]
fn part_d_a_server_that_comes_back_is_asked_again() {
    let mut case = fault_free(Roles::default());
    let crash = Fault::Crash { node: "s".into(), disk: DiskOutcome::LoseUnsynced };
    case.storm.plan = Plan::new().during(Duration::from_millis(10), Duration::from_secs(2), crash);
    let clients = case.setup.clients();
    let id: TestId = this_test!();
    Campaign::new(id).seeds(50).firing(&["crash"]).run(|trial| {
        let mut sim = case.begin(trial);
        sim.must_reach(ANSWERED, Duration::from_secs(5), |sim| all_done(sim, &clients));
        sim
    });
}
