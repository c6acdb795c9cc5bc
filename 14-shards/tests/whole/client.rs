//! The provided parts of the client: watches, limits, routing and batching.

use crate::harness::{Handle, LAYOUT, MOMENT, Store, appending, keys, reading, writes};
use shards::client::Client;
use shards::limits::{MAX_KEY_BYTES, MAX_KEYS, MAX_READ_BYTES, MAX_VALUE_BYTES};
use shards::message::{Command, DirectoryCommand, MoveCommand, Response, Timestamp, Writes};
use shards::transaction::{Isolation, Outcome};
use shards::{GroupId, Key, Layout, Value};
use std::assert_matches;
use std::time::Duration;

fn store() -> Store {
    Store::new(Isolation::Serializable)
}

/// Returns a timestamp, and the client that has obtained it.
fn timestamp(store: &mut Store) -> (usize, Timestamp) {
    let handle = store.spawn(Client::timestamp);
    store.run_for(Duration::ZERO);
    let Some(Response::Timestamp(timestamp)) = store.task(handle).response else { panic!("no timestamp") };
    (handle.0, timestamp)
}

/// Commits `writes` in every attempt of a transaction, and returns its outcome.
fn drive(store: &mut Store, handle: Handle, writes: &Writes) -> Outcome {
    for attempts in 0.. {
        let can_proceed = |store: &Store| {
            store.task(handle).ready_events > attempts || store.task(handle).outcome.is_some()
        };
        store.run_until("the transaction is ready or has finished", can_proceed);
        if store.task(handle).outcome.is_some() {
            break;
        }
        store.with(handle, |client, task| client.commit(task, writes.clone()));
    }
    store.finish(handle)
}

fn write(store: &mut Store, writes: &Writes) -> Outcome {
    let handle = store.spawn(|client| client.begin(Vec::new(), Vec::new()));
    drive(store, handle, writes)
}

#[test]
fn watch_fails_only_if_the_watched_key_was_written() {
    for (is_fast, changed) in
        [false, true].into_iter().flat_map(|fast| ["x", "y", "z"].map(|key| (fast, key)))
    {
        let mut store = store();
        store.commit(appending("x y z"));
        let (client, since) = timestamp(&mut store);
        store.commit(appending(changed));
        let watches = vec![("x".into(), since)];
        let writes = writes(&[("y", Some("new"))]);
        let handle = store.spawn_on(client, |client| match is_fast {
            true => client.begin_at(since, watches, writes.clone()),
            false => client.begin(Vec::new(), watches),
        });
        let expected =
            if changed == "x" { (Outcome::WatchFailed, "y=[c1]") } else { (Outcome::Committed, "y=[new]") };
        let outcome = drive(&mut store, handle, &writes);
        assert_eq!(
            (outcome, &*store.commit(reading("y"))),
            expected,
            "{changed} changed, begin_at: {is_fast}"
        );
    }
}

#[test]
fn watch_notices_a_deletion_whose_tombstone_was_collected() {
    let mut store = store();
    store.commit(appending("x y"));
    let (_, since) = timestamp(&mut store);
    write(&mut store, &writes(&[("x", None)]));
    store.spawn(|client| client.start_collector(MOMENT / 2));
    store.run_for(MOMENT * 2);
    for (key, expected) in [("x", Outcome::WatchFailed), ("y", Outcome::Committed)] {
        let handle = store.spawn(|client| client.begin(Vec::new(), vec![(key.into(), since)]));
        assert_eq!(drive(&mut store, handle, &Writes::new()), expected, "watching {key}");
    }
}

#[test]
fn oversized_transactions_are_refused_with_the_limit() {
    let value = |length: usize| Some(Value::from(vec![0xFF; length]));
    let numbered = |count: usize| (0..count).map(|number| Key::from(number.to_string().as_str()));
    let assert_refused = |outcome: Outcome, expected: &str| {
        assert_matches!(&outcome, Outcome::TooLarge(text) if text.contains(expected),
            "{expected}: {outcome:?}");
    };
    let mut store = store();
    for (writes, expected) in [
        (
            Writes::from([(vec![0; MAX_KEY_BYTES + 1].into(), None)]),
            "key in bytes is 1025, but the limit is 1024",
        ),
        (Writes::from([("x".into(), value(MAX_VALUE_BYTES + 1))]), "value in bytes is 524289"),
        (numbered(MAX_KEYS + 1).map(|key| (key, None)).collect(), "keys in the transaction is 1001"),
        (numbered(2).map(|key| (key, value(MAX_VALUE_BYTES))).collect(), "writes is 1048578"),
    ] {
        assert_refused(write(&mut store, &writes), expected);
    }
    assert!(store.sent.iter().all(|packet| packet.command.name() != "Prewrite"));
    let large = value(MAX_VALUE_BYTES);
    let values = MAX_READ_BYTES / MAX_VALUE_BYTES + 1;
    for key in numbered(values) {
        assert_eq!(write(&mut store, &Writes::from([(key, large.clone())])), Outcome::Committed);
    }
    for (count, expected) in [(values, "bytes that the transaction reads"), (MAX_KEYS + 1, "is 1001")] {
        let handle = store.spawn(|client| client.begin(numbered(count).collect(), Vec::new()));
        assert_refused(store.finish(handle), expected);
    }
}

#[test]
fn waiting_transactions_share_one_timestamp_request() {
    let mut store = store();
    let (client, _) = timestamp(&mut store);
    let mut handles = Vec::new();
    for _ in 0..2 {
        handles.extend((0..50).map(|_| store.spawn_on(client, Client::timestamp)));
        store.deliver(1);
    }
    store.run_for(Duration::ZERO);
    let batches = store.sent.iter().filter_map(|packet| match packet.command {
        Command::Directory(DirectoryCommand::Timestamps(count)) => Some(count),
        _ => None,
    });
    assert_eq!(batches.collect::<Vec<_>>(), [1, 50, 50]);
    let responses = handles.iter().map(|handle| store.task(*handle).response.clone());
    assert!(responses.eq((2..102).map(|timestamp| Some(Response::Timestamp(timestamp)))));
}

#[test]
fn first_client_bootstraps_the_groups_and_later_ones_adopt_its_layout() {
    let mut store = store();
    store.groups.clear();
    store.commit(appending("x"));
    store.config.layout = Layout { shards: 7, groups: 3 };
    assert_eq!(store.commit(reading("x").appending("y")), "x=[c1] y=[]");
    store.config.layout = LAYOUT;
    assert_eq!(store.commit(reading("x y")), "x=[c1] y=[c2]");
}

#[test]
fn stale_client_and_mover_get_past_a_group_that_was_shut_down() {
    let mut store = store();
    let (stale_client, _) = timestamp(&mut store);
    store.administer(DirectoryCommand::Leave(GroupId(2)));
    let stale_mover = store.spawn(|client| client.start_mover(MOMENT));
    store.run_until("a move begins", |store| {
        store.sent.iter().any(|packet| packet.command.name() == "Freeze")
    });
    store.pause(stale_mover);
    let mover = store.spawn(|client| client.start_mover(MOMENT));
    store.run_until("g2 is emptied", |store| !store.placement().uses(GroupId(2)));
    store.pause(mover);
    store.hold(|packet| packet.group == GroupId(2));
    let reader = store.spawn_on(stale_client, |client| client.begin(keys("x"), Vec::new()));
    assert_eq!(drive(&mut store, reader, &Writes::new()), Outcome::Committed);
    store.resume(stale_mover);
    store.administer(DirectoryCommand::Join(GroupId(3)));
    store.run_until("the stale mover serves the next change", |store| store.placement().is_balanced());
}

#[test]
fn large_shard_is_deleted_in_bounded_steps_by_movers_that_take_turns() {
    let mut store = store();
    store.config.page_bytes = 256 << 10;
    let shard = LAYOUT.shard_of(b"x");
    let names = (0..).map(|number: u32| Key::from(number.to_string().as_str()));
    let large: Vec<Key> = names.filter(|key| LAYOUT.shard_of(key) == shard).take(20).collect();
    let value = Some(Value::from(vec![7; 100 << 10]));
    for key in &large {
        assert_eq!(write(&mut store, &Writes::from([(key.clone(), value.clone())])), Outcome::Committed);
    }
    let rows_at_source = |store: &Store| {
        let source = store.slots().find(|(group, id, _)| (*group, *id) == (GroupId(2), shard));
        source.expect("g2 has a slot for the shard").2.shard.versions.iter().count()
    };
    store.administer(DirectoryCommand::Leave(GroupId(2)));
    // The first mover stops before it fetches a page, and continues once the source has only some rows left.
    let slow = store.spawn(|client| client.start_mover(MOMENT));
    store.run_until("the shard is frozen", |store| {
        store.sent.iter().any(
            |packet| matches!(packet.command, Command::Move(id, _, MoveCommand::Fetch { .. }) if id == shard),
        )
    });
    store.pause(slow);
    let fast = store.spawn(|client| client.start_mover(MOMENT));
    store.run_until("the deletion begins", |store| rows_at_source(store) < large.len());
    assert_eq!(rows_at_source(&store), 17, "one Delete frees 256 KiB, rounded up to whole rows");
    store.pause(fast);
    store.resume(slow);
    store.run_until("g2 is emptied", |store| !store.placement().uses(GroupId(2)));
    assert_eq!(rows_at_source(&store), 0);
    let freezes = store.executed.iter().filter(|packet| packet.command.name() == "Freeze").count();
    assert_eq!(freezes, 3, "a mover must not start over after a partial deletion");
    let reader = store.spawn(|client| client.begin(large.clone(), Vec::new()));
    assert_eq!(drive(&mut store, reader, &Writes::new()), Outcome::Committed);
    assert!(large.iter().all(|key| store.task(reader).values[key] == value), "a value was lost");
}

#[test]
fn client_becomes_idle_after_a_transaction_times_out() {
    let mut store = store();
    store.config.transaction_timeout = Duration::from_secs(2);
    store.hold(|packet| packet.group == GroupId(2) && packet.command.name() != "Read");
    let handle = store.begin(appending("x y"));
    assert_eq!(store.finish(handle), Outcome::Aborted);
    store.run_for(Duration::from_secs(5));
    assert_eq!(
        store.with(handle, |client, _| client.deadline()),
        None,
        "background requests must be dropped"
    );
}
