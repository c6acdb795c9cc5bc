//! The provided parts of the state machine: membership, pages, snapshots and encodings.

use crate::harness::{LAYOUT, MOMENT, Store, appending, reading, shard_with};
use shards::client::RequestId;
use shards::directory::Directory;
use shards::message::DirectoryCommand::{FinishMove, Join, Leave};
use shards::message::{Cursor, Decision, Response};
use shards::node::Message;
use shards::transaction::Isolation;
use shards::{GroupId, Key, Machine, ShardId};
use simnet::StateMachine;
use std::assert_matches;

#[test]
fn directory_refuses_invalid_changes_with_a_reason() {
    let mut directory = Directory::new(LAYOUT);
    for _ in 0..2 {
        assert_matches!(directory.apply(Leave(GroupId(1))), Response::Placement(it) if it.version == 1);
    }
    for (command, expected) in [
        (Join(GroupId(0)), "is the directory"),
        (Join(GroupId(1)), "cannot join again"),
        (Leave(GroupId(2)), "is the last group"),
        (Leave(GroupId(9)), "is not a member"),
        (FinishMove(ShardId(4), 0), "there is no shard 4"),
    ] {
        let response = directory.apply(command);
        assert_matches!(&response, Response::Refused(reason) if reason.contains(expected));
    }
    assert_eq!(directory.placement().version, 1);
}

#[test]
fn pages_of_any_size_contain_each_row_once() {
    let versions = [("", 1, Some("a")), ("x", 2, Some("b")), ("x", 4, None), ("y", 4, Some("a long value"))];
    let mut shard = shard_with(&versions, &[("", 7), ("x", 5)]);
    shard.decisions.extend([(1, Decision::Commit(2)), (3, Decision::Abort)]);
    let whole = shard.page(Cursor::Start, u32::MAX);
    assert_eq!((whole.versions.len(), whole.locks.len(), whole.decisions.len()), (4, 2, 2));
    // The rows before the last one count as 194 bytes.
    for max_bytes in 0..250 {
        let mut joined = shard.page(Cursor::Start, max_bytes);
        assert_eq!(joined.next.is_none(), max_bytes > 194, "only the last row may exceed {max_bytes} bytes");
        while let Some(from) = joined.next {
            let page = shard.page(from, max_bytes);
            joined.versions.extend(page.versions);
            joined.locks.extend(page.locks);
            joined.decisions.extend(page.decisions);
            joined.next = page.next;
        }
        assert_eq!(joined, whole, "with pages of {max_bytes} bytes");
    }
}

#[test]
fn snapshot_restores_every_state_of_a_transaction() {
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("x y"));
    store.begin(appending("x y"));
    while store.deliver(1) {
        for machine in store.groups.values() {
            assert_eq!(Machine::restore(&machine.snapshot()).as_ref(), Ok(machine));
        }
    }
    assert!(Machine::restore(&[0xFF; 3]).is_err());
}

#[test]
fn every_message_survives_json() {
    let mut store = Store::new(Isolation::Serializable);
    store.groups.clear();
    store.begin(reading("x").appending("y z"));
    store.begin(reading("y").appending("x z"));
    store.spawn(|client| client.start_collector(MOMENT / 4));
    for change in [Leave(GroupId(1)), Join(GroupId(1))] {
        store.spawn(|client| client.administer(change));
    }
    store.spawn(|client| client.start_mover(MOMENT / 4));
    store.run_for(MOMENT);
    for packet in store.executed {
        let reply = Message::Reply(packet.response.expect("the command was executed"), RequestId(7));
        for message in [Message::Request(packet.command, RequestId(7)), reply] {
            let json = serde_json::to_string(&message).expect("a message is JSON");
            assert_eq!(serde_json::from_str::<Message>(&json).ok(), Some(message), "{json}");
        }
    }
}

#[test]
fn binary_keys_survive_json() {
    let key = Key::from((0..=255).collect::<Vec<u8>>());
    let json = serde_json::to_string(&key).expect("a key is a JSON string");
    assert_eq!(serde_json::from_str::<Key>(&json).ok(), Some(key));
}
