//! Part C: transactions with snapshot isolation, and lock resolution.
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

use harness::{Handle, LOCK_TTL, MOMENT, Packet, Store, appending, at_every_step, keys, reading, writes};
use shards::Key;
use shards::limits::MAX_KEYS;
use shards::message::{Response, Version, Writes};
use shards::rules::coverage_goal;
use shards::transaction::{Isolation, Outcome};
use simnet::{Campaign, StateMachine, this_test};

fn store() -> Store {
    Store::new(Isolation::Snapshot)
}

/// Returns a store in which `c1` has begun to append to `x`, `y` and `z`, which are in 3 shards.
fn with_writer() -> (Store, Handle) {
    let mut store = store();
    let writer = store.begin(appending("x y z"));
    (store, writer)
}

/// A transaction reads some keys and writes none. It must be ready only when it has all values, and send
/// nothing more.
#[test]
fn part_c_read_only_transaction_only_reads() {
    for (names, expected) in [("", ""), ("x", "x=[]"), ("a x y", "a=[] x=[] y=[]")] {
        let mut store = store();
        let values = store.commit(reading(names));
        store.expect("a transaction is ready when it has read all of its keys", expected, &values);

        store.run_for(MOMENT);
        let mut others: Vec<_> = store.sent.iter().map(|packet| packet.command.name()).collect();
        others.retain(|name| !["Query", "Timestamps", "Read"].contains(name));
        store.expect("a read-only transaction sends nothing after its reads", vec![], others);
    }

    // The keys a and y are in the same shard.
    for late in ["a", "x", "z"] {
        let mut store = store();
        store.commit(appending("a x"));
        store.commit(appending("x y z"));
        store.case = format!("the reads in the shard of {late} are delayed");
        store.hold(move |packet| packet.is("Read", late));

        let reader = store.begin(reading("a c x y z"));
        store.run_for(MOMENT);
        store.expect(
            "a transaction is not ready while a read is missing",
            0,
            store.task(reader).ready_events,
        );

        store.release();
        store.await_commit(reader);
        let rule = "each value is stored under its own key, in whichever order the responses arrive";
        store.expect(rule, "a=[c1] c=[] x=[c1 c2] y=[c2] z=[c2]", &store.values(reader));
    }

    let mut store = store();
    store.case = format!("the transaction reads {MAX_KEYS} keys, which is the limit");
    let names: Vec<String> = (0..MAX_KEYS).map(|number| format!("k{number}")).collect();
    let reader = store.begin_reading(&names.join(" "));

    let rule = "a transaction is ready when it has read all of its keys";
    let got = format!("a snapshot of {} keys", store.task(reader).values.len());
    store.expect(rule, format!("a snapshot of {MAX_KEYS} keys"), got);
}

/// Commits `writes` after reading `reads`, and checks that exactly the written keys get a new version.
#[track_caller]
fn check_commit(store: &mut Store, reads: &str, writes: Writes) {
    let only_read: Vec<Key> = keys(reads).into_iter().filter(|key| !writes.contains_key(key)).collect();
    let before: Vec<Version> = only_read.iter().map(|key| store.newest(key)).collect();
    let (_, earlier_ts) = store.timestamp();

    let writer = store.begin_reading(reads);
    store.with(writer, |client, task| client.commit(task, writes.clone()));
    store.await_commit(writer);
    store.run_for(MOMENT);
    store.expect_no_locks("a committed transaction resolves its own locks");

    let commit_ts = writes.keys().map(|key| store.newest(key).commit_ts).max().unwrap_or(0);
    store.expect("a committed transaction adds new versions", true, commit_ts > earlier_ts);

    for (key, value) in writes {
        let rule = format!("the write of {key} becomes a version at the transaction's commit timestamp");
        store.expect(&rule, Version { commit_ts, value }, store.newest(&key));
    }
    let after: Vec<Version> = only_read.iter().map(|key| store.newest(key)).collect();
    store.expect(&format!("the keys {only_read:?} are only read, and get no version"), before, after);
}

/// One transaction after another reads and writes keys in several shards; `None` deletes a key.
/// `check_commit` checks that exactly the written keys get a version, all at one timestamp, and that no lock
/// is left.
#[test]
fn part_c_commit_writes_every_shard() {
    let mut store = store();
    let old = Some("old");
    let new = Some("new");
    for (reads, pairs) in [
        ("a x y z", &[("a", old), ("x", old), ("y", old), ("z", old)][..]),
        ("", &[("x", None), ("y", new)]),
        ("a c x", &[("z", new)]),
        ("a y", &[("a", new), ("y", Some(""))]),
        // The next two transactions write what they have read.
        ("a x z", &[("a", new), ("x", None), ("z", new)]),
        ("c", &[("c", None)]),
        ("", &[("a", None), ("b", None), ("c", None)]),
    ] {
        store.case = format!("the transaction reads [{reads}] and writes {pairs:?}");
        check_commit(&mut store, reads, writes(pairs));
    }

    store.case = "the transaction reads and writes 300 keys".to_string();
    let names: Vec<String> = (0..300).map(|number| format!("k{number}")).collect();
    let pairs: Vec<_> = names.iter().map(|name| (name.as_str(), Some(name.as_str()))).collect();
    check_commit(&mut store, &names.join(" "), writes(&pairs));

    store.case = "the first Resolve for each shard is lost".to_string();
    store.hold(Packet::cleans_up);
    store.commit(appending("x y z"));
    store.settle();
    store.lose_held();
    store.run_for(LOCK_TTL);
    store.expect_no_locks("a committed transaction resolves its own locks, even if a message is lost");
}

/// `c1` writes `x` and `y`, `c2` reads `x`, and `c3` overwrites both. The further reads of `c2` must not see
/// `c3`.
#[test]
fn part_c_later_reads_use_the_same_snapshot() {
    let mut store = store();
    store.commit(appending("x y"));
    let reader = store.begin_reading("x");
    store.commit(appending("x y"));

    for names in ["y", "x", ""] {
        store.read_more(reader, names);
        store.expect(
            "all reads of an attempt are at its start timestamp",
            "x=[c1] y=[c1]",
            &store.values(reader),
        );
    }
}

/// A transaction watches `x` since a timestamp, after which another one has written `x` or `y`. The client
/// detects a write to `x` by the commit timestamp of the version in the watcher's snapshot.
#[test]
fn part_c_watch_fails_only_if_its_key_was_written() {
    // The second write restores the value, and the third one deletes the key.
    for (key, value) in [("x", Some("new")), ("x", Some("c1")), ("x", None), ("y", Some("new"))] {
        let mut store = store();
        store.case = format!("x is watched, and then {key} is set to {value:?}");
        store.commit(appending("x y"));
        let (_, since) = store.timestamp();
        let writer = store.begin_reading("");
        store.write(writer, &[(key, value)]);
        store.await_commit(writer);

        // The watcher reads `y`, watches `x`, and writes `z`.
        let watcher = store.spawn(|client| client.begin(keys("y"), vec![("x".into(), since)]));
        store.run_for(MOMENT);
        store.write(watcher, &[("z", Some("new"))]);
        let expected = if key == "x" { Outcome::WatchFailed } else { Outcome::Committed };
        let outcome = store.finish(watcher);
        store.expect("the snapshot has each version with its own commit timestamp", expected, outcome);
    }
}

/// A reader starts while one of the writer's prewrites is delayed, and finds no lock on that key. The writer
/// must therefore commit above the reader's snapshot, so that the reader sees none of its writes.
#[test]
fn part_c_commit_timestamp_follows_all_prewrites() {
    for late in ["x", "y", "z"] {
        let (mut store, writer) = with_writer();
        store.case = format!("c1's prewrite of {late} is delayed until c2 has read {late}");
        store.hold(move |packet| packet.is("Prewrite", late));
        store.run_for(MOMENT);
        let reader = store.begin_reading(late);

        store.release();
        store.await_commit(writer);

        store.read_more(reader, "x y z");
        store.expect(
            "a snapshot has all writes of a transaction or none",
            "x=[] y=[] z=[]",
            &store.values(reader),
        );
    }
}

/// `c2` writes one of the keys of `c1` while `c1` is interrupted. If `c1` retried with its old reads, it
/// would overwrite the append of `c2`, and `check_history` would report the lost update.
#[test]
fn part_c_retry_starts_from_a_new_snapshot() {
    for key in ["y", "x", "z"] {
        at_every_step(with_writer, |store, first| {
            store.case += &format!("Then c2 appends to {key}.");
            store.pause(first);
            store.commit(appending(key));
            store.resume(first);
            store.await_commit(first);
            store.check_history("x y z");
        });
    }

    let (mut store, writer) = with_writer();
    store.case = "each of the first 20 attempts of c1 has a conflict".to_string();
    for attempt in 1..=20 {
        store
            .run_until("a conflict starts a new attempt", |store| store.task(writer).ready_events == attempt);
        store.pause(writer);
        store.commit(appending(["x", "y", "z"][attempt % 3]));
        store.resume(writer);
    }

    store.await_commit(writer);
    store.check_history("x y z");
}

/// The first attempt of `c1` fails after it has locked some keys. The second attempt writes other keys, so
/// any lock, value or response of the first one is a leftover.
#[test]
fn part_c_retry_leaves_nothing_of_the_old_attempt() {
    for (conflicting, slow) in [("y", "x"), ("x", "y"), ("z", "y"), ("x", "z")] {
        let mut store = store();
        store.case =
            format!("c1 has a conflict on {conflicting}, and the Ok to its prewrite of {slow} is delayed");
        let loser = store.begin_reading("c");
        store.read_more(loser, conflicting);
        // The transaction has been ready once for each of its two reads.
        let earlier_ready_events = 2;
        store.commit(appending(&format!("c {conflicting}")));
        store.settle();

        store.hold(move |packet| packet.is("Prewrite", slow) && packet.response == Some(Response::Ok));
        store.write(loser, &[("x", Some("old")), ("y", Some("old")), ("z", Some("old"))]);
        store.run_for(MOMENT);

        // A design may wait for the delayed response before it retries.
        store.release();
        store.run_until("a conflict starts a new attempt", |store| {
            store.task(loser).ready_events > earlier_ready_events
        });
        let expected = format!("c=[c2] {conflicting}=[c2]");
        store.expect("the new attempt reads all of the read set again", expected, store.values(loser));

        store.run_for(MOMENT);
        store.expect_no_locks("the old attempt is rolled back");

        let rule =
            "the new attempt becomes ready once, because it gets no response that was meant for the old one";
        store.expect(rule, 1, store.task(loser).ready_events - earlier_ready_events);

        store.write(loser, &[("b", Some("new"))]);
        store.await_commit(loser);
        let values = store.commit(reading(&format!("b {slow}")));
        store.expect("only the last attempt's writes take effect", format!("b=[new] {slow}=[]"), values);
    }

    // Another client aborts the first attempt, and the messages that roll it back are lost once.
    let mut store = store();
    let loser = store.begin_reading("");
    store.write(loser, &[("x", Some("old")), ("y", Some("old")), ("z", Some("old"))]);
    store.wound(loser);
    store.hold(Packet::cleans_up);
    store.settle();
    store.lose_held();
    store.run_for(LOCK_TTL);
    store.expect_attempts("a decision to abort starts a new attempt", loser, 2);
    store.expect_no_locks("the old attempt is rolled back, even if a message is lost");

    store.write(loser, &[]);
    store.await_commit(loser);
    let values = store.commit(reading("x y z"));
    store.expect("only the last attempt's writes take effect", "x=[] y=[] z=[]", &values);
}

/// Shards begin to respond with `TooOld` while `c1` is interrupted. It must still commit once, and leave no
/// locks.
#[test]
fn part_c_attempt_that_is_too_old_is_retried() {
    for fenced in ["x", "y", "z", "x y z"] {
        at_every_step(with_writer, |store, writer| {
            store.case += &format!("Then the shards of [{fenced}] are fenced above its start timestamp.");
            store.pause(writer);
            store.raise_fences(fenced);
            store.resume(writer);
            store.await_commit(writer);
            store.run_for(MOMENT);
            store.expect_no_locks("no attempt leaves locks behind");
            store.check_history("x y z");
        });
    }
}

/// While `c1` is interrupted, `c2` writes only keys that `c1` does not write. `c1` must commit in its first
/// attempt.
#[test]
fn part_c_only_a_conflict_causes_a_retry() {
    let start = || {
        let mut store = store();
        let writer = store.begin(reading("a c").appending("x y"));
        (store, writer)
    };

    at_every_step(start, |store, writer| {
        store.case += "Then c2 appends to a and c, which c1 only reads, and to z.";
        store.pause(writer);
        store.commit(appending("a c z"));
        store.resume(writer);
        store.await_commit(writer);
        store.expect_attempts("under snapshot isolation, only the written keys can conflict", writer, 1);
        store.check_history("a c x y z");
    });
}

/// `c1` crashes at every possible step. One reader meets its lock on `first_key`, and a second one then reads
/// all keys.
#[test]
fn part_c_crashed_client_leaves_all_or_nothing() {
    for first_key in ["x", "y", "z"] {
        at_every_step(with_writer, |store, writer| {
            store.pause(writer);
            store.commit(reading(first_key));

            let has_committed = store.has_committed(writer);
            let expected = if has_committed { "x=[c1] y=[c1] z=[c1]" } else { "x=[] y=[] z=[]" };
            let values = store.commit(reading("x y z"));
            store.expect(
                "readers roll a crashed transaction forward if it committed, or else back",
                expected,
                &values,
            );
        });
    }
}

/// `c1` has committed, but the responses to its proposal are delayed while `c2` appends to `y`. `c1` must
/// wait for the decision instead of retrying.
#[test]
fn part_c_lost_response_commits_once() {
    let (mut store, writer) = with_writer();
    store.hold(move |packet| {
        packet.client == writer.0 && packet.proposes_commit() && packet.response.is_some()
    });
    store.run_for(LOCK_TTL * 2);
    store.expect(
        "a transaction has no outcome before it learns its decision",
        &None,
        &store.task(writer).outcome,
    );

    store.commit(appending("y"));
    store.release();
    store.await_commit(writer);
    let values = store.commit(reading("x y z"));
    store.expect("a transaction commits once", "x=[c1] y=[c1 c2] z=[c1]", &values);

    let (mut store, writer) = with_writer();

    // The proposal is delayed until the safe point has passed the transaction, so its response is
    // `Forgotten`.
    store.hold(Packet::proposes_commit);
    store.settle();
    store.change_shards(|shard, timestamp| shard.safe_point = timestamp);
    store.release();
    store.run_for(MOMENT);
    let rule = "a transaction whose decision has been discarded may have committed";
    store.expect(rule, &Some(Outcome::Unknown), &store.task(writer).outcome);
}

/// `c1` gives up at every possible step of its first attempt, or of the attempt after a wound or a conflict.
/// `give_up` checks that the outcome is `Unknown` if `c1` has an open proposal to commit, and that it is
/// otherwise `Aborted`, with no locks left.
#[test]
fn part_c_timeout_is_not_an_abort() {
    let after_a_wound = || {
        let (mut store, writer) = with_writer();
        store.wound(writer);
        (store, writer)
    };
    let after_a_conflict = || {
        let (mut store, writer) = with_writer();
        store.overtake(writer, "y");
        (store, writer)
    };

    for start in [with_writer, after_a_wound, after_a_conflict] {
        at_every_step(start, |store, writer| {
            store.give_up(writer);
            store.check_history("x y z");
        });
    }

    let mut store = store();
    store.case = "c1 gives up while it is ready".to_string();
    let reader = store.begin_reading("x");
    store.give_up(reader);
}

/// The older `c1` writes a key that the younger `c2` has locked. `c2` has proposed to commit, but that
/// proposal is delayed.
#[test]
fn part_c_older_transaction_wounds_a_younger_one() {
    for (key, expected) in [("y", "x=[c2] y=[c1 c2]"), ("x", "x=[c1 c2] y=[c2]")] {
        let mut store = store();
        let older = store.begin_reading("");
        let younger = store.begin(appending("x y"));
        store.hold(move |packet| packet.client == younger.0 && packet.proposes_commit());
        store.run_for(MOMENT);

        store.write(older, &[(key, Some("c1"))]);
        store.run_for(MOMENT);
        let rule = "an older transaction aborts a younger lock holder without waiting for the lock to expire";
        store.expect(rule, &Some(Outcome::Committed), &store.task(older).outcome);

        store.release();
        store.await_commit(younger);
        let values = store.commit(reading("x y"));
        store.expect("a wounded transaction retries", expected, &values);
    }

    for key in ["x", "y"] {
        let mut store = store();
        store.case =
            format!("c2 has committed, but has not resolved its locks when the older c1 prewrites {key}");
        let older = store.begin_reading("");
        let younger = store.begin(appending("x y"));
        store.hold(move |packet| packet.client == younger.0 && packet.cleans_up());
        store.run_for(MOMENT);

        store.write(older, &[(key, Some("c1"))]);
        store.run_for(MOMENT);
        let values = store.commit(reading("x y"));
        store.expect("a wound that comes too late rolls the lock forward", "x=[c2] y=[c2]", &values);
    }
}

/// The older `c1` holds its locks, and its proposal to commit is delayed for 90% of their TTL. The younger
/// `c2` needs one of the locked keys meanwhile.
#[test]
fn part_c_younger_transaction_waits_for_an_older_one() {
    for (reads, appends) in [("", "y"), ("", "x"), ("z", ""), ("x y z", "")] {
        let (mut store, older) = with_writer();
        store.case = format!("c2 reads [{reads}] and appends to [{appends}]");
        store.hold(Packet::proposes_commit);
        store.run_for(MOMENT);

        let younger = store.begin(reading(reads).appending(appends));
        store.run_for(LOCK_TTL * 9 / 10);

        store.release();
        store.await_commit(older);
        let rule = "a younger transaction does not abort an older lock holder before the lock expires";
        store.expect_attempts(rule, older, 1);
        store.await_commit(younger);
        store.check_history("x y z");
    }

    let (mut store, older) = with_writer();
    store.case = "the locks of c1 expire, but its commit arrives before the proposal to abort it".to_string();
    store.hold(|packet| packet.command.name() == "Decide");
    store.run_for(MOMENT);
    let younger = store.begin(reading("x y z"));
    store.run_for(LOCK_TTL * 2);

    // This hold replaces the first, so both proposals now arrive.
    store.hold(move |packet| packet.client == older.0 && packet.cleans_up());
    store.await_commit(younger);
    let rule = "an expired lock is rolled forward if its transaction has committed";
    store.expect(rule, "x=[c1] y=[c1] z=[c1]", &store.values(younger));
}

/// `c1` commits, but its `Resolve` commands are delayed, and then it crashes. A reader must get past its
/// locks without any time passing. The same holds for the locks of a transaction that has aborted.
#[test]
fn part_c_committed_lock_is_resolved_without_waiting() {
    let (mut store, writer) = with_writer();
    store.hold(move |packet| packet.client == writer.0 && packet.cleans_up());
    store.run_for(MOMENT);
    let rule = "a transaction is Committed as soon as it has the decision, even if Resolve gets no response";
    store.expect(rule, &Some(Outcome::Committed), &store.task(writer).outcome);

    store.pause(writer);
    let reader = store.begin(reading("x y z"));
    store.settle();
    let rule = "a reader asks the primary shard and rolls a committed lock forward, without waiting";
    store.expect(rule, "x=[c1] y=[c1] z=[c1]", &store.values(reader));

    // A reader meets the locks. Before its request for the decision arrives, they are resolved and the decision
    // is discarded.
    let (mut store, writer) = with_writer();
    store.hold(|packet| packet.cleans_up() || packet.command.name() == "Status");
    store.await_commit(writer);
    let reader = store.begin(reading("x y z"));
    store.settle();

    store.hold(move |packet| packet.client == reader.0);
    store.run_until("a committed transaction resolves its own locks", |store| store.locked_keys().is_empty());
    store.change_shards(|shard, timestamp| {
        shard.decisions.clear();
        shard.safe_point = timestamp;
    });
    store.release();
    store.settle();

    let rule = "after Forgotten, a blocked command is sent again without waiting";
    store.expect(rule, "x=[c1] y=[c1] z=[c1]", &store.values(reader));

    check_aborted_locks_are_resolved();
}

/// `c1` is aborted and crashes, and then duplicates of its prewrites arrive. It now has locks in all of its
/// shards, including the primary shard, which has the decision. `Status` reports that decision, but removes no
/// lock. The younger `c2` must get past all of these locks without any time passing.
fn check_aborted_locks_are_resolved() {
    // `c2` needs fewer than 100 messages. The limit stops a client that repeats its command endlessly.
    const MAX_MESSAGES: usize = 1000;

    for (reads, appends) in [("x y z", ""), ("", "x y z")] {
        let (mut store, aborted) = with_writer();
        store.wound(aborted);
        store.pause(aborted);
        store.case += "Then c1 crashes, and duplicates of its prewrites lock x, y and z again. ";
        for packet in store.sent.clone() {
            if packet.command.name() == "Prewrite" {
                store.groups.entry(packet.group).or_default().apply(packet.command);
            }
        }

        store.case += &format!("Then c2 reads [{reads}] and appends to [{appends}].");
        let younger = store.begin(reading(reads).appending(appends));
        store.deliver(MAX_MESSAGES);

        let rule =
            "a transaction resolves an aborted holder's locks without waiting, even in the primary shard";
        store.expect(rule, &Some(Outcome::Committed), &store.task(younger).outcome);
        store.check_history("x y z");
    }
}

/// 18 transactions start at once, and each appends to two of the same three keys.
#[test]
fn part_c_transactions_on_hot_keys_all_commit() {
    let mut store = store();
    let handles: Vec<_> =
        (0..18).map(|index| store.begin(appending(["x y", "y z", "x z"][index % 3]))).collect();

    store.run_for(LOCK_TTL / 2);
    let unfinished = handles.iter().filter(|handle| store.task(**handle).outcome.is_none()).count();
    let rule = "wound-wait lets 18 conflicting transactions finish before any lock expires";
    store.expect(rule, "0 are unfinished", &format!("{unfinished} are unfinished"));

    for handle in handles {
        store.await_commit(handle);
    }
    store.check_history("x y z");
}

/// Runs storms under snapshot isolation, without moves or garbage collection. Each storm checks that a
/// transaction has one decision (invariant 3), that the history satisfies snapshot isolation (4), and that
/// all transactions finish once the faults stop (5).
#[test]
fn part_c_snapshot_isolation_holds_in_any_storm() {
    // The coverage goals are a wound, a wound that comes too late, and an unknown outcome.
    Campaign::new(this_test!())
        .seeds(400)
        .reaching(&[coverage_goal::WOUNDED, coverage_goal::LATE_WOUND, coverage_goal::UNKNOWN])
        .firing(&["crash", "partition", "pause", "replay"])
        .run(|trial| {
            shards::storm_with(trial, &|roles| {
                roles.isolation = Isolation::Snapshot;
                roles.changes = Vec::new();
                roles.movers = 0;
                roles.collectors = 0;
            })
        });
}
