//! Tests of the engine's semantics, and of merging and replaying its traces. They use no sockets, files or
//! clocks.

use serde::{Deserialize, Serialize};
use simnet::local::engine::{Action, Engine, header};
use simnet::local::frame::Envelope;
use simnet::local::merge::merge;
use simnet::local::replay::{FAITHFUL, Replay};
use simnet::local::transport::Identity;
use simnet::storage::Contents;
use simnet::trace::{Event, Kind, Name, Trace};
use simnet::{Cluster, Context, Message, NodeId, Observe, Process};
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum StoreMessage {
    /// Requests that a value be stored and acknowledged.
    Keep(u64),
    /// Acknowledges `value`, with the number of values stored so far.
    Kept { value: u64, count: u64 },
    /// Makes the receiver send an `Echo` to itself.
    Echo,
}

impl Message for StoreMessage {
    fn name(&self) -> &'static str {
        match self {
            StoreMessage::Keep(_) => "Keep",
            StoreMessage::Kept { .. } => "Kept",
            StoreMessage::Echo => "Echo",
        }
    }
}

/// Stores numbers. It replies with `Echo` before the sync, and with `Kept` after it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Store {
    kept: Vec<u64>,
}

impl Process for Store {
    type Message = StoreMessage;
    type Timer = u8;
    type Output = u64;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.kept = ctx.storage().log();
        ctx.set_timer(1, Duration::from_micros(500));
        ctx.set_timer(2, Duration::from_micros(300));
        ctx.set_timer(1, Duration::from_micros(100));
        ctx.set_timer(3, Duration::from_micros(50));
        ctx.cancel_timer(3);
    }

    fn receive(&mut self, from: NodeId, message: StoreMessage, ctx: &mut Context<'_, Self>) {
        match message {
            StoreMessage::Keep(value) => {
                ctx.send(from, StoreMessage::Echo);
                self.kept.push(value);
                ctx.storage().append(&value);
                ctx.storage().sync();
                ctx.send(from, StoreMessage::Kept { value, count: self.kept.len() as u64 });
                ctx.output(value);
            }
            StoreMessage::Echo if from != ctx.me() => ctx.send(ctx.me(), StoreMessage::Echo),
            StoreMessage::Kept { .. } | StoreMessage::Echo => {}
        }
    }

    fn alarm(&mut self, timer: u8, ctx: &mut Context<'_, Self>) {
        ctx.note(format!("timer {timer}"));
        let random = ctx.random(1000);
        if timer == 1 && ctx.me() == NodeId(1) {
            ctx.send(NodeId(0), StoreMessage::Keep(random));
        }
    }
}

impl Observe for Store {
    type View = Vec<u64>;
    fn view(&self) -> Vec<u64> {
        self.kept.clone()
    }
}

const SEED: u64 = 11;

fn names() -> Vec<Name> {
    ["store", "client"].map(Name::from).to_vec()
}

fn engine(me: u32, life: u64, contents: Contents) -> Engine<Store> {
    let identity = Identity { run: 1, me: NodeId(me), nodes: 2, life };
    Engine::new(Store::default(), identity, names(), SEED, contents).recording_views()
}

fn envelope(number: u64, message: &StoreMessage) -> Envelope {
    let message = encode(message);
    Envelope { from: NodeId(1), id: number, clock: vec![0, number], message }
}

/// Encodes a message by hand as postcard does: the variant index, then one byte per small number.
fn encode(message: &StoreMessage) -> Vec<u8> {
    match message {
        StoreMessage::Keep(value) => vec![0, u8::try_from(*value).unwrap()],
        StoreMessage::Kept { value, count } => vec![1, *value as u8, *count as u8],
        StoreMessage::Echo => vec![2],
    }
}

/// Takes the engine's pending actions, each as a short string.
fn actions_of(engine: &mut Engine<Store>) -> Vec<String> {
    let short = |action: Action<u64>| match action {
        Action::Send { letter: envelope, .. } => format!("send {:?}", envelope.message),
        Action::Commit(writes) => format!("commit {}", writes.len()),
        Action::Output(output) => format!("output {output}"),
    };
    engine.take_actions().into_iter().map(short).collect()
}

#[test]
fn effects_after_a_sync_are_held_until_it_completes() {
    let mut store = engine(0, 1, Contents::default());
    store.start(0, 0).unwrap();
    store.receive(&envelope(1, &StoreMessage::Keep(5)), 10).unwrap().unwrap();
    assert_eq!(actions_of(&mut store), ["send [2]", "commit 1"]);
    // Nothing is sent during the sync, not even messages that are unrelated to the write.
    for (number, value) in [(2, 6), (3, 7)] {
        store.receive(&envelope(number, &StoreMessage::Keep(value)), 20).unwrap().unwrap();
    }
    assert!(actions_of(&mut store).is_empty());
    // The held effects are released up to the next sync, and the two held syncs merge into one.
    store.synced(30);
    assert_eq!(actions_of(&mut store), ["send [1, 5, 1]", "output 5", "send [2]", "commit 2"]);
    store.synced(40);
    assert_eq!(
        actions_of(&mut store),
        ["send [1, 6, 2]", "output 6", "send [2]", "send [1, 7, 3]", "output 7"]
    );
    assert_eq!(store.tally().by_name()["Kept"].count, 3);
    assert_eq!(store.tally().by_name()["Kept"].bytes, 9);
}

#[test]
fn node_that_does_not_record_only_passes_on_the_clock_entries_of_others() {
    let mut store = engine(0, 1_000, Contents::default()).without_events();
    store.start(0, 0).unwrap();
    store.receive(&envelope(7, &StoreMessage::Keep(5)), 10).unwrap().unwrap();
    let actions = store.take_actions();
    let Some(Action::Send { letter, .. }) = actions.first() else {
        panic!("expected a send, got {actions:?}")
    };
    assert_eq!(letter.clock, [0, 7]);
}

#[test]
fn timers_can_be_reset_or_canceled_and_fire_in_order() {
    let mut store = engine(0, 1, Contents::default());
    store.start(0, 1_000).unwrap();
    assert_eq!(store.wakes_at(), Some(1_100));
    store.wake(1_050).unwrap();
    store.wake(2_000).unwrap();
    store.wake(2_000).unwrap();
    assert_eq!(store.wakes_at(), None);
    let events = store.take_events();
    let fired: Vec<&str> = events
        .iter()
        .filter(|event| event.kind == Kind::Timer)
        .filter_map(|event| event.name.as_deref())
        .collect();
    assert_eq!(fired, ["1", "2"]);
}

#[test]
fn a_message_to_oneself_needs_no_network() {
    let mut store = engine(0, 1, Contents::default());
    store.start(0, 0).unwrap();
    store.receive(&envelope(1, &StoreMessage::Echo), 0).unwrap().unwrap();
    assert!(actions_of(&mut store).is_empty());
    assert_eq!(store.wakes_at(), Some(0));
    store.wake(5).unwrap();
    assert_eq!(store.tally().delivered, 2);
}

#[test]
fn an_oversized_message_is_dropped_and_replay_reports_a_violation() {
    let mut cluster = Cluster::new();
    cluster.node("store", Store::default);
    cluster.node("client", Store::default);
    let mut client = engine(1, 1, Contents::default());
    client.start(0, 1).unwrap();
    client.wake(200).unwrap();
    let Some(Action::Send { letter: ask, .. }) = client.take_actions().pop() else {
        panic!("expected a request")
    };
    let mut store = engine(0, 1, Contents::default()).with_longest_message(2);
    store.start(0, 1).unwrap();
    store.receive(&ask, 300).unwrap().unwrap();
    store.synced(400);
    assert!(
        actions_of(&mut store).iter().all(|action| !action.starts_with("send [1")),
        "Kept has more than 2 bytes"
    );
    let trace = merge(&[trace_of(client.take_events()), trace_of(store.take_events())], &[]).unwrap();
    let replay = Replay::run(&trace, &cluster, Vec::new()).unwrap();
    let violation = replay.violation().expect("the message was dropped").to_string();
    assert!(
        violation.starts_with("rule broken: a message fits its transport\n  expected: at most 2 bytes"),
        "{violation}"
    );
    assert!(violation.contains("got: Kept of "), "{violation}");
}

#[test]
fn undecodable_messages_have_no_effect() {
    let mut store = engine(0, 1, Contents::default());
    store.start(0, 0).unwrap();
    store.take_events();
    for bytes in [vec![], vec![9], vec![0], vec![2, 0], vec![0xFF; 40]] {
        let wrong = Envelope { message: bytes, ..envelope(1, &StoreMessage::Echo) };
        let why = store.receive(&wrong, 1).unwrap().unwrap_err();
        assert!(why.contains("bytes received are not a message of this protocol"), "{why}");
    }
    assert!(store.take_events().is_empty() && actions_of(&mut store).is_empty());
}

fn trace_of(events: Vec<Event>) -> Trace {
    Trace { header: header("test", SEED, &names(), "two engines"), events }
}

/// Returns the traces of a run in which the store handles a request, crashes, restarts from its durable
/// state, and handles another request. The store's clock is 60 s behind the client's.
fn two_incarnations() -> Vec<Trace> {
    let behind = 60_000_000;
    let mut client = engine(1, behind + 1, Contents::default());
    client.start(0, behind + 1).unwrap();
    client.wake(behind + 200).unwrap();
    let Some(Action::Send { letter: ask, .. }) = client.take_actions().pop() else {
        panic!("expected a request")
    };

    let mut first = engine(0, 5, Contents::default());
    first.start(0, 5).unwrap();
    first.receive(&ask, 10).unwrap().unwrap();
    let mut actions = first.take_actions();
    let Some(Action::Commit(writes)) = actions.pop() else { panic!("expected a commit") };
    let Some(Action::Send { letter: echo, .. }) = actions.pop() else { panic!("expected an echo") };
    client.receive(&echo, behind + 300).unwrap().unwrap();

    // The write reaches the disk, but the process crashes before the sync is reported.
    let mut contents = Contents::default();
    let count = writes.len() as u64;
    for write in writes {
        contents.apply(write);
    }
    let mut second = engine(0, 400, contents);
    second.start(count, 400).unwrap();
    second.receive(&Envelope { id: ask.id + 7, ..ask.clone() }, 410).unwrap().unwrap();
    second.synced(420);
    let again = Envelope { id: ask.id + 7, ..ask };
    let mut client_events = client.take_events();
    // Fabricate the send event of the second request in the client's trace.
    let mut request = client_events.iter().find(|event| event.kind == Kind::Send).unwrap().clone();
    request.id = Some(again.id);
    let position = client_events.iter().position(|event| event.kind == Kind::Send).unwrap();
    client_events.insert(position + 1, request);
    vec![trace_of(first.take_events()), trace_of(second.take_events()), trace_of(client_events)]
}

#[test]
fn traces_are_merged_in_causal_order_despite_clock_skew() {
    let trace = merge(&two_incarnations(), &[]).unwrap();
    let lines: Vec<String> = trace
        .events
        .iter()
        .map(|event| {
            format!(
                "{} {:?} {}",
                event.node.as_deref().unwrap(),
                event.kind,
                event.name.as_deref().unwrap_or("")
            )
        })
        .collect();
    let position = |what: &str| {
        lines
            .iter()
            .position(|line| line.trim_end() == what)
            .unwrap_or_else(|| panic!("{what} in {lines:#?}"))
    };
    assert!(position("client Send Keep") < position("store Deliver Keep"), "{lines:#?}");
    assert!(position("store Send Echo") < position("client Deliver Echo"), "{lines:#?}");
    assert!(position("store Crash") < position("store Restart"), "{lines:#?}");
    assert_eq!(lines.iter().filter(|line| line.starts_with("store Start")).count(), 1);
    // Merging renumbers message IDs and vector clocks from 0.
    let largest = trace.events.iter().filter_map(|event| event.clock.as_ref()?.iter().max()).max();
    assert!(largest < Some(&40), "{largest:?}");
    let ids: Vec<u64> =
        trace.events.iter().filter(|event| event.kind == Kind::Send).filter_map(|event| event.id).collect();
    assert_eq!(ids, (0..ids.len() as u64).collect::<Vec<_>>());
}

#[test]
fn a_node_that_was_never_restarted_ends_with_a_crash() {
    let trace = merge(&two_incarnations(), &["client".into()]).unwrap();
    let last = trace.events.iter().rfind(|event| event.node.as_deref() == Some("client")).unwrap();
    assert_eq!(last.kind, Kind::Crash);
}

#[test]
fn merging_no_traces_returns_none() {
    assert_eq!(merge(&[], &[]), None);
}

fn cluster() -> Cluster<Store> {
    let mut cluster = Cluster::new();
    cluster.node("store", Store::default);
    cluster.node("client", Store::default);
    cluster
}

/// Returns a trace without the fabricated events of `two_incarnations`.
fn recorded() -> Trace {
    let mut incarnations = two_incarnations();
    // Remove the second incarnation, and the fabricated request that it handled.
    incarnations.remove(1);
    let mut made_up = true;
    incarnations[1].events.retain(|event| {
        event.kind != Kind::Send || event.name.as_deref() != Some("Keep") || std::mem::take(&mut made_up)
    });
    merge(&incarnations, &[]).unwrap()
}

/// Records an incarnation of the client, which sends one random number.
fn client_with_seed(life: u64, seed: u64) -> Trace {
    let identity = Identity { run: 1, me: NodeId(1), nodes: 2, life };
    let mut client = Engine::new(Store::default(), identity, names(), seed, Contents::default());
    client.start(0, life).unwrap();
    client.wake(life + 199).unwrap();
    Trace { header: header("test", seed, &names(), "one engine"), events: client.take_events() }
}

#[test]
fn each_incarnation_is_replayed_with_its_own_seed() {
    for second_seed in [SEED, u64::MAX] {
        let trace = merge(&[client_with_seed(1, SEED), client_with_seed(1_000, second_seed)], &[]).unwrap();
        let sends: Vec<_> = trace.events.iter().filter(|event| event.kind == Kind::Send).collect();
        assert_eq!(trace.header.simnet_trace, if second_seed == SEED { 1 } else { 2 });
        assert_eq!(sends.len(), 2);
        assert_eq!(sends[0].body == sends[1].body, second_seed == SEED);
        assert_eq!(Replay::run(&trace, &cluster(), vec![]).unwrap().violation(), None);
    }
}

#[test]
fn replay_reproduces_the_recorded_state() {
    let replay = Replay::run(&recorded(), &cluster(), vec![]).unwrap();
    assert_eq!(replay.violation(), None);
    assert_eq!(replay.process(NodeId(0)).unwrap().kept.len(), 1);
    assert_eq!(replay.tally().by_name()["Keep"].count, 1);
}

/// A modification that makes a trace invalid.
type Tamper = fn(&mut Trace);

#[test]
fn replay_detects_a_tampered_trace() {
    let tampered: [(&str, Tamper); 4] = [
        ("a modified message", |trace| {
            let sent = trace.events.iter_mut().find(|event| event.kind == Kind::Send).unwrap();
            sent.body = Some(serde_json::json!(1_000_000));
        }),
        ("a message that was never sent", |trace| {
            trace.events.retain(|event| event.kind != Kind::Send);
        }),
        ("a timer that was never set", |trace| {
            let timer = trace.events.iter_mut().find(|event| event.kind == Kind::Timer).unwrap();
            timer.name = Some("9".into());
        }),
        ("an output before its sync", |trace| {
            let output = trace.events.last().unwrap().clone();
            let output = Event {
                kind: Kind::Output,
                body: Some(serde_json::json!(77)),
                node: Some("store".into()),
                ..output
            };
            trace.events.push(output);
        }),
    ];
    for (what, tamper) in tampered {
        let mut trace = recorded();
        tamper(&mut trace);
        let replay = Replay::run(&trace, &cluster(), vec![]).unwrap();
        assert_eq!(replay.violation().map(|violation| violation.rule.as_str()), Some(FAITHFUL), "{what}");
    }
}

#[test]
fn replay_rejects_a_trace_whose_nodes_differ_from_the_cluster() {
    let mut other = Cluster::new();
    other.node("other", Store::default);
    assert!(Replay::run(&recorded(), &other, vec![]).is_err());
}
