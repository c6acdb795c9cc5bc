//! Part D: validating reads, which makes transactions strictly serializable.
//!
//! `shard_with` takes the versions as `(key, commit_ts, value)`, where `None` is a tombstone, and then the
//! locks as `(key, start_ts)`. `rows` prints a version as `x@10=red`.
//!
//! In a `Store`, every transaction has a client of its own, and the clients are named `c1`, `c2`, … in the
//! order in which they start. `appending("x y")` is a transaction that reads the lists `x` and `y` and
//! appends its client's name to them, so `x=[c1 c2]` lists the writers of `x`. `begin` starts a transaction,
//! and `commit` also runs it to its end and returns what it has read. The keys `x`, `y`, `z` and `c` are in 4
//! different shards.
//!
//! `at_every_step` repeats a scenario with the task interrupted after 0, 1, 2, … messages. `check_history`
//! checks invariant 4, and that the appends of exactly the committed transactions have taken effect, once
//! each.

mod harness;

use harness::{
    Handle, LAYOUT, MOMENT, Packet, Store, appending, at_every_step, holder, keys, reading, rows, shard_with,
    writes,
};
use shards::message::{Lock, Response, ShardCommand};
use shards::rules::coverage_goal;
use shards::shard::Shard;
use shards::transaction::{Isolation, Outcome};
use simnet::rule::expect;
use simnet::{Campaign, this_test};

/// Checks the response to validating `x`, `y` and `z` for a transaction that starts at 20 and commits at 30.
#[track_caller]
fn check_validation(rule: &str, mut shard: Shard, expected: Response) {
    let rule = format!("{rule}; x, y and z are validated from 20 to 30, and the shard has {}", rows(&shard));
    expect(
        rule,
        expected,
        shard.apply(ShardCommand::Validate { start_ts: 20, commit_ts: 30, keys: keys("x y z") }),
    );
}

#[test]
fn part_d_validation_fails_on_a_write_between_the_timestamps() {
    let rule = "a version between the two timestamps is a conflict";
    let red = Some("red");
    check_validation(rule, shard_with(&[("x", 21, red)], &[]), Response::Conflict);
    check_validation(rule, shard_with(&[("z", 10, red), ("z", 29, None)], &[]), Response::Conflict);
    check_validation(rule, shard_with(&[("y", 25, red), ("y", 35, red)], &[]), Response::Conflict);
    let rule = "a version between the two timestamps is a conflict, even if the value is the same as before";
    check_validation(rule, shard_with(&[("x", 10, red), ("x", 25, red)], &[]), Response::Conflict);
    check_validation(rule, shard_with(&[("y", 25, None)], &[]), Response::Conflict);
    check_validation(rule, shard_with(&[("z", 23, red), ("z", 27, None)], &[]), Response::Conflict);
    let rule = "a lock that does not matter hides no conflict, on its own key or on another";
    for lock in [("x", 20), ("x", 31), ("y", 31), ("z", 20)] {
        check_validation(rule, shard_with(&[("y", 25, red)], &[lock]), Response::Conflict);
    }
    let outside = shard_with(&[("a", 25, red), ("x", 19, red), ("y", 31, red)], &[]);
    check_validation(
        "versions outside the two timestamps, or of other keys, do not matter",
        outside,
        Response::Ok,
    );
}

#[test]
fn part_d_validation_is_blocked_by_a_lock_that_may_commit_first() {
    for start_ts in [19, 21, 29, 3] {
        let rule = "a lock holder that started below the commit timestamp may still commit below it";
        let blocked = Response::Locked(holder(start_ts));
        for locks in [[("y", start_ts), ("a", 1)], [("x", start_ts), ("z", 31)], [("z", start_ts), ("x", 20)]]
        {
            check_validation(rule, shard_with(&[], &locks), blocked.clone());
        }
        for value in [Some("red".into()), None] {
            let mut shard = shard_with(&[("x", 31, None), ("y", 2, Some("red"))], &[]);
            shard.locks.insert("y".into(), Lock { holder: holder(start_ts), value });
            check_validation(rule, shard, blocked.clone());
        }
    }
    let rule =
        "the transaction's own locks, those of later transactions and those on other keys do not matter";
    check_validation(rule, shard_with(&[], &[("a", 25), ("x", 20), ("y", 31)]), Response::Ok);
}

/// A transaction writes `y` and only reads 4 other keys. The `Validate` for one of them is delayed.
#[test]
fn part_d_commit_waits_for_every_validation() {
    // The key a is in the same shard as y.
    for late in ["c", "x", "z", "a"] {
        let mut store = Store::new(Isolation::Serializable);
        let transaction = store.begin(reading("a c x z").appending("y"));
        store.hold(move |packet| packet.is("Validate", late));
        store.run_for(MOMENT);
        let rule = format!(
            "a transaction that has read {late} does not propose to commit until {late} is validated"
        );
        store.expect(&rule, None, store.sent.iter().find(|it| it.proposes_commit()).map(|it| &it.command));

        store.release();
        store.await_commit(transaction);
    }

    // This transaction writes every key that it reads.
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("x y"));
    let proposed = store.sent.iter().any(Packet::proposes_commit);
    store.expect("a transaction with nothing to validate proposes to commit", true, proposed);
}

/// Each transaction reads the key that the other writes. Both are interrupted at every possible step.
/// `check_history` reports a cycle if both commit without seeing each other.
#[test]
fn part_d_write_skew_is_prevented() {
    let start = || {
        let mut store = Store::new(Isolation::Serializable);
        let first = store.begin(reading("x").appending("y"));
        (store, first)
    };

    // `c2` is interrupted after `count` messages.
    for count in 0..24 {
        at_every_step(start, |store, first| {
            store.pause(first);
            let second = store.begin(reading("y").appending("x"));
            store.deliver(count);
            store.case += &format!("Then c2 gets up to {count} messages, and c1 continues first.");
            store.pause(second);

            store.resume(first);
            store.run_for(MOMENT);
            store.resume(second);

            store.await_commit(first);
            store.await_commit(second);
            store.check_history("x y");
        });
    }
}

/// If `c1` validates `x` before it has its commit timestamp, `c2` can write `x` in between. The read-only
/// `c3` then sees `c2` but not `c1`, although `c1` has not seen `c2`.
/// `check_history` reports that as a cycle.
#[test]
fn part_d_reads_stay_valid_until_the_commit_timestamp() {
    let start = || {
        let mut store = Store::new(Isolation::Serializable);
        let first = store.begin(reading("x").appending("y"));
        (store, first)
    };

    at_every_step(start, |store, first| {
        store.pause(first);
        store.commit(appending("x"));
        let witness = store.begin(reading("x y"));
        store.run_for(MOMENT);

        store.resume(first);
        store.await_commit(first);
        store.await_commit(witness);
        store.check_history("x y");
    });
}

/// Returns a store in which `c2` has taken a timestamp, and has called `begin_at` with it. The transaction watches
/// `a`, `c` and `x`, and writes `x` and `y`.
fn with_watcher() -> (Store, Handle) {
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("a x"));
    store.settle();
    let (client, start_ts) = store.timestamp();
    let watches = keys("a c x").into_iter().map(|key| (key, start_ts)).collect();
    let writes = writes(&[("x", Some("c2")), ("y", Some("c2"))]);
    let watcher = store.spawn_on(client, |client| client.begin_at(start_ts, watches, writes));
    (store, watcher)
}

/// `c2` watches keys without reading them. It must commit if none of them changes, and never above a later
/// write to one of them.
#[test]
fn part_d_watched_keys_are_validated() {
    let (mut store, watcher) = with_watcher();
    store.run_for(MOMENT);
    let rule = "a transaction from begin_at commits without reading, if no watched key is written";
    store.expect(rule, &Some(Outcome::Committed), &store.task(watcher).outcome);

    let values = store.commit(reading("a c x y"));
    store.expect(rule, "a=[c1] c=[] x=[c2] y=[c2]", &values);

    for key in ["a", "c", "x"] {
        at_every_step(with_watcher, |store, watcher| {
            store.case += &format!("Then c3 appends to {key}, which c2 watches.");
            store.pause(watcher);
            store.commit(appending(key));
            store.settle();
            let written_at = store.newest(&key.into()).commit_ts;

            store.resume(watcher);
            let outcome = store.finish(watcher);
            store.run_for(MOMENT);

            let rule = "a transaction commits only below every later write to a key that it watches";
            let commit_ts = store.newest(&"y".into()).commit_ts;
            if commit_ts > written_at {
                let expected = format!("WatchFailed, or a commit below {written_at}");
                store.fail(rule, &expected, &format!("{outcome:?}, and y has a version at {commit_ts}"));
            }
            let expected =
                if store.has_committed(watcher) { Outcome::Committed } else { Outcome::WatchFailed };
            store.expect(rule, expected, outcome);
            store.expect_no_locks("no attempt leaves locks behind");
        });
    }

    // Another client aborts the first attempt.
    let (mut store, watcher) = with_watcher();
    store.wound(watcher);
    store.run_for(MOMENT);
    let rule = "the second attempt of a transaction from begin_at reads the watched keys, and becomes ready";
    store.expect(rule, "a=[c1] c=[] x=[c1]", &store.values(watcher));

    store.write(watcher, &[("y", Some("c2"))]);
    store.await_commit(watcher);
}

/// Another transaction overwrites what `c1` has read, but `c1` comes first in the serial order, so it must
/// not retry.
#[test]
fn part_d_write_after_the_commit_timestamp_causes_no_retry() {
    let mut store = Store::new(Isolation::Serializable);
    store.case = "c2 writes x and z after c1 has obtained its commit timestamp".to_string();
    let first = store.begin(reading("x z").appending("y"));
    store.hold(move |packet| packet.client == first.0 && packet.command.name() == "Validate");
    store.run_for(MOMENT);

    store.commit(appending("x z"));
    store.release();
    store.await_commit(first);
    store.expect_attempts("a write above the commit timestamp is no conflict", first, 1);
    store.check_history("x y z");

    let mut store = Store::new(Isolation::Serializable);

    // A read-only transaction takes effect at its start timestamp.
    let reader = store.begin_reading("x y");
    store.commit(appending("x y"));
    store.settle();
    let already_sent = store.sent.len();
    store.write(reader, &[]);
    let rule = "a read-only transaction is Committed at once, without validation";
    store.expect(rule, &Some(Outcome::Committed), &store.task(reader).outcome);
    let sent: Vec<_> = store.sent[already_sent..].iter().map(|packet| packet.command.name()).collect();
    store.expect(rule, vec![], sent);
}

/// `c2` has read 4 keys. Before each of its attempts to commit, another transaction writes one of them.
#[test]
fn part_d_failed_validation_is_rolled_back_and_retried() {
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("a b"));
    let transaction = store.begin_reading("a b");
    store.read_more(transaction, "c z");

    // The keys b and z share a shard, as do a and y. The keys c and z do not exist at first.
    for key in ["a", "b", "c", "z"] {
        for value in [Some("new"), None] {
            store.case = format!("another transaction writes {key}, and then c2 sets x and y to {value:?}");
            let ready_events = store.task(transaction).ready_events;
            store.commit(appending(key));
            store.write(transaction, &[("x", value), ("y", value)]);
            store.run_for(MOMENT);
            let rule = "every attempt validates all keys that it has read, and retries if one has changed";
            store.expect(rule, &None, &store.task(transaction).outcome);
            store.expect(rule, 1, store.task(transaction).ready_events - ready_events);
            store.expect_no_locks("an attempt whose validation fails is rolled back");
        }
    }

    store.case = "c2 has written c in an earlier attempt, and only reads it in this one".to_string();
    for written in ["c", "x"] {
        store.commit(appending("c"));
        store.write(transaction, &[(written, Some("new"))]);
        store.run_for(MOMENT);
        store.expect("a transaction retries if c has changed", &None, &store.task(transaction).outcome);
    }

    store.write(transaction, &[("x", Some("new"))]);
    store.await_commit(transaction);

    // Shards begin to respond with `TooOld` while a validating transaction is interrupted.
    for fenced in ["c", "z", "c x y z"] {
        at_every_step(with_validating_writer, |store, writer| {
            store.case += &format!("Then the shards of [{fenced}] are fenced above its start timestamp.");
            store.pause(writer);
            store.raise_fences(fenced);
            store.resume(writer);
            store.await_commit(writer);
            store.run_for(MOMENT);
            store.expect_no_locks("no attempt leaves locks behind");
            store.check_history("x y");
        });
    }

    let mut store = Store::new(Isolation::Serializable);
    store.case = "c2 has read c, and the shard of c is fenced before it is validated".to_string();
    store.commit(appending("c"));
    let writer = store.begin(reading("c").appending("x y"));
    store.hold(|packet| packet.command.name() == "Validate");
    store.run_for(MOMENT);

    store.raise_fences("c");
    store.release();
    store.run_for(MOMENT);
    store.expect_attempts("TooOld to Validate leads to a new attempt", writer, 2);

    check_deleted_key_is_validated();
    check_large_read_set_is_validated();
    check_reads_are_validated_with_any_writes();
}

/// A transaction reads the tombstone of `c`, and another one creates `c` again.
fn check_deleted_key_is_validated() {
    let mut store = Store::new(Isolation::Serializable);
    store.case = "c2 deletes c, c3 reads it, and c4 creates it again before c3 writes x".to_string();
    store.commit(appending("c"));
    let deleter = store.begin_reading("");
    store.write(deleter, &[("c", None)]);
    store.await_commit(deleter);

    let transaction = store.begin_reading("c");
    store.commit(appending("c"));
    store.write(transaction, &[("x", Some("new"))]);
    store.run_for(MOMENT);

    let rule = "a transaction retries if a key that it has read as deleted is created again";
    store.expect_attempts(rule, transaction, 2);
}

/// A transaction reads many keys of one shard, and another one writes the first, a middle or the last of them.
fn check_large_read_set_is_validated() {
    const KEYS: usize = 300;
    let shard = LAYOUT.shard_of(b"c");
    let candidates = (0..10_000).map(|number| format!("k{number:04}"));
    let names: Vec<String> =
        candidates.filter(|name| LAYOUT.shard_of(name.as_bytes()) == shard).take(KEYS).collect();

    for changed in [&names[0], &names[KEYS / 2], &names[KEYS - 1]] {
        let mut store = Store::new(Isolation::Serializable);
        store.case = format!("c1 reads {KEYS} keys of {shard:?}, and c2 writes {changed} before c1 writes x");
        let transaction = store.begin_reading(&names.join(" "));

        store.commit(appending(changed));
        store.write(transaction, &[("x", Some("new"))]);
        store.run_for(MOMENT);

        let rule = "a transaction retries if any key that it has read has changed, however many it has read";
        store.expect_attempts(rule, transaction, 2);
    }
}

/// A transaction writes fewer keys than it has read, as many, or more, and some of them without reading them.
/// Whatever it writes, it must retry if another transaction has changed one of the keys that it has read.
fn check_reads_are_validated_with_any_writes() {
    // The keys a and y share a shard, as do b and z.
    for reads in ["a", "x", "a x", "a c x"] {
        for written in ["y", "z", "x y", "y z", "a y z", "b x y z"] {
            for changed in reads.split_whitespace() {
                check_changed_read_causes_a_retry(reads, changed, written);
            }
        }
    }
}

/// `c1` reads the keys `reads`, `c2` writes the key `changed`, and then `c1` writes the keys `written`.
fn check_changed_read_causes_a_retry(reads: &str, changed: &str, written: &str) {
    let mut store = Store::new(Isolation::Serializable);
    store.case = format!("c1 reads [{reads}], and c2 writes {changed} before c1 writes [{written}]");
    let transaction = store.begin_reading(reads);

    store.commit(appending(changed));
    let pairs: Vec<_> = written.split_whitespace().map(|key| (key, Some("new"))).collect();
    store.write(transaction, &pairs);
    store.run_for(MOMENT);

    let rule = "a transaction retries if a key that it has read has changed, whichever keys it writes";
    store.expect_attempts(rule, transaction, 2);
}

/// Returns a store in which `c1` has begun to read `c` and `z`, and to append to `x` and `y`. These keys are in
/// 4 shards.
fn with_validating_writer() -> (Store, Handle) {
    let mut store = Store::new(Isolation::Serializable);
    let writer = store.begin(reading("c z").appending("x y"));
    (store, writer)
}

/// A transaction gives up at every possible step, including those of its validation. `give_up` checks that
/// the outcome is `Unknown` if it has an open proposal to commit, and that it is otherwise `Aborted`, with no
/// locks left.
#[test]
fn part_d_timeout_during_validation_is_an_abort() {
    let after_a_wound = || {
        let (mut store, writer) = with_validating_writer();
        store.wound(writer);
        (store, writer)
    };
    let after_a_failed_validation = || {
        let (mut store, writer) = with_validating_writer();
        store.overtake(writer, "c");
        (store, writer)
    };
    let with_nothing_to_validate = || {
        let mut store = Store::new(Isolation::Serializable);
        let writer = store.begin(appending("x y"));
        (store, writer)
    };

    for start in [with_validating_writer, after_a_wound, after_a_failed_validation, with_nothing_to_validate]
    {
        at_every_step(start, |store, writer| {
            store.give_up(writer);
            store.check_history("c x y");
        });
    }

    at_every_step(with_watcher, |store, watcher| {
        store.give_up(watcher);
        let values = store.commit(reading("x y"));
        let expected = if store.has_committed(watcher) { "x=[c2] y=[c2]" } else { "x=[c1] y=[]" };
        store.expect(
            "a transaction from begin_at that gives up leaves all writes or none",
            expected,
            &values,
        );
    });
}

/// Runs storms with validation, but without moves or garbage collection. Each storm checks that a transaction
/// has one decision (invariant 3), that the history is strictly serializable (4), and that all transactions
/// finish once the faults stop (5).
#[test]
fn part_d_history_is_strictly_serializable_in_any_storm() {
    // The coverage goals are a validation that finds a write, and a wound.
    Campaign::new(this_test!())
        .seeds(400)
        .reaching(&[coverage_goal::INVALID_READ, coverage_goal::WOUNDED])
        .firing(&["crash", "partition", "pause", "replay"])
        .run(|trial| {
            shards::storm_with(trial, &|roles| {
                roles.changes = Vec::new();
                roles.movers = 0;
                roles.collectors = 0;
            })
        });
}
