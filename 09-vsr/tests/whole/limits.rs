//! The limits of what a replica sends and keeps.

use crate::group::*;
use simnet::parts::{Next, Part};
use simnet::{Solo, StateMachine};
use vsr::client_table::{ClientTable, Known};
use vsr::setup::Node;
use vsr::store::{Command, MOST_BYTES, Store};
use vsr::{Answer, ClientId, Operation, Settings, Timer};

/// The primary of three, which has two committed requests of 900 bytes, and sends at most 1,000 in a message.
fn primary_with_a_long_log() -> Solo<Node> {
    let mut primary = replica_with(R1, 3, Settings { longest_message: 1_000, ..Settings::default() });
    for number in 1..=2 {
        let command = Command::Set { key: "k".to_string(), value: "v".repeat(900) };
        let request = Request { client: ClientId(7), number, operation: Operation::Command(command) };
        primary.receive(CLIENTS, asks(request));
        primary.receive(R2, Message::PrepareOk { view: view(0), op: number });
    }
    primary
}

#[test]
fn state_on_its_way_is_not_replaced_by_a_view_change() {
    let mut replica = primary_with_a_long_log();
    let sent = letters(replica.receive(R3, Message::GetState { view: view(0), op: 0 }));
    let [(R3, Message::Part { is_state: true, part })] = &sent[..] else {
        panic!("a part of the log, got {sent:?}")
    };
    let sent = letters(replica.receive(R2, Message::StartViewChange { view: view(2) }));
    let is_part =
        |(to, message): &(_, Message)| *to == R3 && matches!(message, Message::Part { is_state: false, .. });
    assert!(sent.iter().any(is_part), "the log for the new primary goes in parts, too, got {sent:?}");
    let next = Next { of: part.of, offset: part.bytes.len() as u64 };
    let sent = letters(replica.receive(R3, Message::Next { is_state: true, next }));
    assert!(
        matches!(&sent[..], [(R3, Message::Part { part, .. })] if part.offset == next.offset),
        "got {sent:?}"
    );
}

#[test]
fn only_state_puts_off_the_next_question_for_it() {
    let mut backup = replica(R3, 3);
    let behind = || Message::Commit { view: view(0), commit: 5 };
    backup.receive(R1, behind());
    while backup.next_alarm().expect("it asks again").0 != Timer::Fetch {
        backup.receive(R1, Message::Commit { view: view(0), commit: 0 });
    }
    backup.receive(R1, behind());
    let asks_again_in =
        |backup: &Solo<Node>| backup.alarms().find(|(timer, _)| **timer == Timer::Fetch).expect("set").1;
    let before = asks_again_in(&backup);
    let part = || Part { of: 1, length: 5_000, offset: 0, bytes: vec![0; 900] };
    backup.receive(R1, Message::Part { is_state: false, part: part() });
    assert_eq!(asks_again_in(&backup), before, "that is no state");
    backup.receive(R1, Message::Part { is_state: true, part: part() });
    assert_ne!(asks_again_in(&backup), before, "the rest follows");
}

#[test]
fn client_table_is_bounded_by_its_bytes() {
    let mut table = ClientTable::<Store>::default();
    let answer = || Answer::Response("v".repeat(1 << 20));
    (0..100).for_each(|client| table.finish(ClientId(client), 1, answer()));
    assert_eq!(table.look_up(ClientId(99), 1), Known::Answered(answer()));
    assert_eq!(table.look_up(ClientId(0), 1), Known::Answered(Answer::Forgotten), "100 MiB are too much");
    assert_eq!(table.look_up(ClientId(0), 2), Known::New);
    assert!(postcard::experimental::serialized_size(&table).expect("plain data") < 65 << 20);
}

#[test]
fn full_store_keeps_what_it_has() {
    let mut store = Store::default();
    // As JSON, each character has six bytes.
    let value = "\u{1}".repeat(1 << 20);
    let mut set = |key: u32, value: &str| {
        store.apply(Command::Set { key: key.to_string(), value: value.to_string() }) == value
    };
    let fit = (0..100).take_while(|key| set(*key, &value)).count();
    assert_eq!(fit, MOST_BYTES / (6 << 20) - 1);
    assert!(set(0, "short") && set(100, "short"), "there is room again");
    assert!(!set(100, &value.repeat(2)) && set(100, "short"));
}

#[test]
fn restored_store_knows_its_size() {
    let mut store = Store::default();
    for (key, value) in [("a", "1"), ("b", "two\n\"lines\""), ("a", "3")] {
        store.apply(Command::Set { key: key.to_string(), value: value.to_string() });
    }
    assert_eq!(Store::restore(&store.snapshot()), Ok(store));
}
