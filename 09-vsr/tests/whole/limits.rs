//! Tests of the size limits on messages, the client table and the store.

use crate::group::*;
use simnet::parts::{Next, Part};
use simnet::{Solo, StateMachine};
use std::assert_matches;
use vsr::client_table::{ClientTable, Known};
use vsr::setup::Node;
use vsr::store::{Command, MAX_BYTES, Store};
use vsr::{Answer, ClientId, Operation, Settings, Timer};

/// Returns the primary of 3 replicas, with 2 committed requests of 900 bytes and a message limit of 1,000
/// bytes.
fn primary_with_a_long_log() -> Solo<Node> {
    let mut primary = replica_with(R1, 3, Settings { longest_message: 1_000, ..Settings::default() });
    for number in 1..=2 {
        let command = Command::Set { key: "k".to_string(), value: "v".repeat(900) };
        let request = Request { client: ClientId(7), number, operation: Operation::Command(command) };
        primary.receive(CLIENTS, request_message(request));
        primary.receive(R2, Message::PrepareOk { view: view(0), op: number });
    }
    primary
}

#[test]
fn view_change_does_not_abort_a_chunked_state_transfer() {
    let mut replica = primary_with_a_long_log();
    let sent = messages(&replica.receive(R3, Message::GetState { view: view(0), op: 0 }));
    let [(R3, Message::Part { is_state: true, part })] = &sent[..] else {
        panic!("expected the first chunk of the log, got {sent:?}")
    };
    let sent = messages(&replica.receive(R2, Message::StartViewChange { view: view(2) }));
    let is_part =
        |(to, message): &(_, Message)| *to == R3 && matches!(message, Message::Part { is_state: false, .. });
    assert!(sent.iter().any(is_part), "expected a chunk of the DoViewChange, got {sent:?}");
    let next = Next { of: part.of, offset: part.bytes.len() as u64 };
    let sent = messages(&replica.receive(R3, Message::Next { is_state: true, next }));
    assert_matches!(&sent[..], [(R3, Message::Part { part, .. })] if part.offset == next.offset,
        "expected the next chunk of the state, got {sent:?}");
}

#[test]
fn get_state_timeout_is_restarted_by_state_chunks_but_not_by_view_change_chunks() {
    let mut backup = replica(R3, 3);
    let behind = || Message::Commit { view: view(0), commit: 5 };
    backup.receive(R1, behind());
    while backup.fire_next_timer().expect("a timer is set").0 != Timer::Fetch {
        backup.receive(R1, Message::Commit { view: view(0), commit: 0 });
    }
    backup.receive(R1, behind());
    let fetch_timeout = |backup: &Solo<Node>| {
        backup.timers().find(|(timer, _)| **timer == Timer::Fetch).expect("the fetch timer is set").1
    };
    let before = fetch_timeout(&backup);
    let part = || Part { of: 1, length: 5_000, offset: 0, bytes: vec![0; 900] };
    backup.receive(R1, Message::Part { is_state: false, part: part() });
    assert_eq!(fetch_timeout(&backup), before, "a view change chunk must not restart the timer");
    backup.receive(R1, Message::Part { is_state: true, part: part() });
    assert_ne!(fetch_timeout(&backup), before, "a state chunk must restart the timer");
}

#[test]
fn client_table_evicts_results_beyond_its_size_limit() {
    let mut table = ClientTable::<Store>::default();
    let answer = || Answer::Response("v".repeat(1 << 20));
    for client in 0..100 {
        table.finish(ClientId(client), 1, answer());
    }
    assert_eq!(table.look_up(ClientId(99), 1), Known::Answered(answer()));
    assert_eq!(table.look_up(ClientId(0), 1), Known::Answered(Answer::Forgotten), "100 MiB exceed the limit");
    assert_eq!(table.look_up(ClientId(0), 2), Known::New);
    assert!(postcard::serialized_size(&table).expect("the table can be serialized") < 65 << 20);
}

#[test]
fn full_store_rejects_writes_that_grow_it() {
    let mut store = Store::default();
    // Each of these characters takes 6 bytes as JSON.
    let value = "\u{1}".repeat(1 << 20);
    let mut set = |key: u32, value: &str| {
        store.apply(Command::Set { key: key.to_string(), value: value.to_string() }) == value
    };
    let fit = (0..100).take_while(|key| set(*key, &value)).count();
    assert_eq!(fit, MAX_BYTES / (6 << 20) - 1);
    assert!(set(0, "short") && set(100, "short"), "shrinking a value frees space");
    assert!(!set(100, &value.repeat(2)) && set(100, "short"));
}

#[test]
fn snapshot_round_trip_preserves_entries_and_size() {
    let mut store = Store::default();
    for (key, value) in [("a", "1"), ("b", "two\n\"lines\""), ("a", "3")] {
        store.apply(Command::Set { key: key.to_string(), value: value.to_string() });
    }
    assert_eq!(Store::restore(&store.snapshot()), Ok(store));
}
