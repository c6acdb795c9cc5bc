//! Part F: garbage collection.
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
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them. The goal `FENCED` is reached when a
//! command gets `TooOld`.

mod harness;

use harness::{
    Handle, MOMENT, Packet, Store, appending, at_every_step, contents, holder, keys, reading, rows,
    shard_with, version,
};
use shards::message::{Command, Decision, DirectoryCommand, Response, ShardCommand};
use shards::rules::{self, coverage_goal};
use shards::shard::{COLLECT_BATCH, Shard};
use shards::transaction::{Isolation, Outcome};
use shards::{Key, ShardId};
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, StateMachine, this_test};
use std::collections::BTreeSet;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(100);

/// Repeats `Collect` until the response is `Ok`. Returns the most versions, or decisions, that one call has discarded.
fn collect(shard: &mut Shard, safe_point: u64) -> usize {
    let mut most_discarded = 0;
    for _ in 0..shard.versions.iter().count() + shard.decisions.len() + 2 {
        let versions = shard.versions.iter().count();
        let decisions = shard.decisions.len();
        let response = shard.apply(ShardCommand::Collect { safe_point });
        most_discarded = most_discarded.max(versions.saturating_sub(shard.versions.iter().count()));
        most_discarded = most_discarded.max(decisions.saturating_sub(shard.decisions.len()));
        if response == Response::Ok {
            return most_discarded;
        }
        expect("Collect responds with Ok or MoreGarbage", Response::MoreGarbage, response);
    }
    panic!(
        "{}",
        simnet::Violation::new("repeating Collect discards all garbage", "Ok", "MoreGarbage every time")
    )
}

/// A shard whose oldest lock is from 20 gets a series of `Fence` commands, including a duplicate and delayed
/// ones.
#[test]
fn part_f_fence_rises_and_reports_old_locks() {
    let locked = Response::Locked(holder(20));

    // The command's safe point, the expected response, and the shard's fence afterward.
    let cases = [
        (20, Response::Ok, 20),
        (25, locked.clone(), 25),
        (25, locked.clone(), 25),
        (22, locked, 25),
        (10, Response::Ok, 25),
    ];
    let mut shard = shard_with(&[("z", 2, Some("old")), ("z", 4, None)], &[("x", 30), ("y", 20)]);
    shard.decisions.insert(3, Decision::Commit(4));

    for (safe_point, response, fence) in cases {
        let rule =
            format!("Fence at {safe_point} reports a lock only if it is older, among {}", rows(&shard));
        expect(rule, response, shard.apply(ShardCommand::Fence { safe_point }));
        expect(format!("Fence at {safe_point} raises the fence, and never lowers it"), fence, shard.fence);
    }
    expect(
        "Fence changes nothing but the fence",
        "[z@2=old, z@4 deleted, x locked by 30 for new, y locked by 20 for new], decisions {3: Commit(4)}, \
         fence 25, safe point 0",
        &contents(&shard),
    );
    let read = ShardCommand::Read { start_ts: 24, key: "z".into() };
    expect("a transaction below the fence cannot read", Response::TooOld, shard.apply(read));

    let mut shard = shard_with(&[], &[("x", 20)]);
    shard.decisions.insert(20, Decision::Abort);
    let rule = "Fence at 25 reports a lock from 20, even if its transaction has a decision";
    expect(rule, Response::Locked(holder(20)), shard.apply(ShardCommand::Fence { safe_point: 25 }));

    let mut shard = Shard::default();
    let rule = "Fence at 25 raises the fence of an empty shard";
    expect(rule, Response::Ok, shard.apply(ShardCommand::Fence { safe_point: 25 }));
    expect(rule, 25, shard.fence);
}

#[test]
fn part_f_collect_keeps_what_can_still_be_read() {
    let old = Some("old");
    let new = Some("new");
    let mut shard = shard_with(
        &[
            [("a", 2, old)].as_slice(),
            &[("b", 2, old), ("b", 4, old), ("b", 6, new), ("b", 12, new), ("b", 14, new)],
            &[("c", 2, old), ("c", 4, None)],
            &[("d", 2, None), ("d", 4, new)],
            &[("e", 2, old), ("e", 12, None)],
            &[("f", 2, old), ("f", 4, None), ("f", 12, new)],
            &[("g", 2, old), ("g", 4, Some(""))],
            &[("h", 4, None)],
        ]
        .concat(),
        &[("a", 11), ("c", 30)],
    );
    shard.decisions.extend([(1, Decision::Commit(2)), (9, Decision::Commit(12)), (10, Decision::Abort)]);
    shard.decisions.extend([(5, Decision::Abort), (13, Decision::Commit(14))]);
    // Another collector has fenced this shard at a later safe point, but may not have fenced the others.
    shard.fence = 25;
    let rule =
        format!("Collect at 10 keeps exactly what a snapshot from 10 on can read, among {}", rows(&shard));
    for safe_point in [10, 10, 3] {
        collect(&mut shard, safe_point);
        expect("Collect does not change the fence", 25, shard.fence);
        let expected = "a@2=old, b@6=new, b@12=new, b@14=new, d@4=new, e@2=old, e@12 deleted, f@12=new, g@4=, \
                        a locked by 11 for new, c locked by 30 for new";
        expect(&rule, expected, &rows(&shard));
        let decided = Vec::from_iter(shard.decisions.keys().copied());
        expect(
            "Collect at 10 discards the decisions of the transactions 1, 5 and 9, but not of 10 and 13",
            vec![10, 13],
            decided,
        );
        expect("Collect raises the safe point, and never lowers it", 10, shard.safe_point);
    }
    for safe_point in [20, 25] {
        collect(&mut shard, safe_point);
        expect("Collect raises the safe point, even if it finds no garbage", safe_point, shard.safe_point);
        let expected =
            "a@2=old, b@14=new, d@4=new, f@12=new, g@4=, a locked by 11 for new, c locked by 30 for new";
        expect("a later Collect discards the rest", expected, &rows(&shard));
    }
}

/// The numbers of obsolete versions and of decisions in a shard.
struct Garbage {
    overwrites: usize,
    decisions: usize,
}

/// Returns a shard with this garbage. All versions are of the key `a`, which also has a current one.
fn with_garbage(Garbage { overwrites, decisions }: Garbage) -> Shard {
    let mut shard = Shard::default();
    for ts in 1..=overwrites as u64 + 1 {
        shard.versions.insert("a".into(), version(ts, Some("old")));
    }
    shard.decisions.extend((1..=decisions as u64).map(|start_ts| (start_ts, Decision::Abort)));
    shard
}

/// Each shard has more garbage than fits into one batch, and all of it is below the safe point. Only the
/// current version of `a` may remain.
#[test]
fn part_f_collect_does_bounded_work() {
    let safe_point = 1_000_000;
    let many = 3 * COLLECT_BATCH + 1;
    let mut tombstones = with_garbage(Garbage { overwrites: 0, decisions: 0 });
    for commit_ts in 1..=many as u64 {
        tombstones.versions.insert(format!("k{commit_ts}").as_str().into(), version(commit_ts, None));
    }

    for mut shard in [
        with_garbage(Garbage { overwrites: many, decisions: 0 }),
        with_garbage(Garbage { overwrites: 0, decisions: many }),
        with_garbage(Garbage { overwrites: many, decisions: 5 }),
        with_garbage(Garbage { overwrites: 5, decisions: many }),
        with_garbage(Garbage { overwrites: COLLECT_BATCH, decisions: COLLECT_BATCH + 1 }),
        tombstones,
    ] {
        let discarded = collect(&mut shard, safe_point);
        let expected = format!("at most {COLLECT_BATCH} rows of one kind");
        expect_that("one Collect does bounded work", &expected, discarded <= COLLECT_BATCH, discarded);
        let left = format!("{} version, {} decisions", shard.versions.iter().count(), shard.decisions.len());
        expect("Collect responds with Ok only when no garbage is left", "1 version, 0 decisions", &left);
    }
}

/// A group executes other commands between two batches, and the collector may crash there.
/// After each of 5 batches, the test therefore requests every decision, and reads every key at and above the
/// safe point.
#[test]
fn part_f_shard_is_consistent_between_batches() {
    const SAFE_POINT: u64 = 2 * COLLECT_BATCH as u64 + 500;
    const KEYS: u64 = 97;
    let key = |number: u64| Key::from(format!("k{}", number % KEYS).as_str());

    // Every timestamp but the safe point gets a version and a decision. The versions are spread over the
    // keys, and every third one is a tombstone.
    let mut shard = Shard::default();
    for ts in (1..SAFE_POINT).chain(SAFE_POINT + 1..SAFE_POINT + 50) {
        let value = ts.to_string();
        let value = if ts.is_multiple_of(3) { None } else { Some(value.as_str()) };
        shard.versions.insert(key(ts * 7), version(ts, value));
        shard
            .decisions
            .insert(ts, if ts.is_multiple_of(2) { Decision::Abort } else { Decision::Commit(ts + 1) });
    }
    shard.fence = SAFE_POINT;
    let original = shard.clone();

    for _ in 0..5 {
        shard.apply(ShardCommand::Collect { safe_point: SAFE_POINT });
        for (&start_ts, &decision) in &original.decisions {
            let expected =
                if start_ts < SAFE_POINT { Response::Forgotten } else { Response::Decided(decision) };
            let rule = format!(
                "every batch of Collect at {SAFE_POINT} raises the safe point, and keeps the decisions above it; \
                 the status of {start_ts} is requested after a batch"
            );
            expect(rule, expected, shard.apply(ShardCommand::Status { start_ts }));
        }
        for key in (0..KEYS).map(key) {
            for start_ts in [SAFE_POINT, u64::MAX] {
                let rule =
                    format!("no batch of Collect at {SAFE_POINT} changes the value of {key} at {start_ts}");
                let expected = original.versions.newest_below(&key, start_ts).value;
                expect(rule, expected, shard.versions.newest_below(&key, start_ts).value);
            }
        }
    }
}

/// Returns whether every shard has one version of each key, and no locks or decisions (invariant 6).
fn is_collected(store: &Store) -> bool {
    let has_collector = true;
    store.groups.values().all(|machine| rules::has_no_garbage(machine, has_collector))
}

fn start_collector(store: &mut Store) -> Handle {
    store.spawn(|client| client.start_collector(INTERVAL))
}

#[track_caller]
fn await_no_garbage(store: &mut Store) {
    store.run_until("a collector leaves one version per key, and no locks or decisions", is_collected);
}

/// Gives every shard more decisions to discard than one `Collect` may, and returns their total number.
fn add_old_decisions(store: &mut Store) -> usize {
    // Use up 10,000 timestamps, which the decisions need as their `start_ts`. `change_shards` passes a new
    // timestamp, which is above all of them.
    store.administer(DirectoryCommand::Timestamps(10_000));
    store.change_shards(|shard, timestamp| {
        let first = timestamp - 2 * COLLECT_BATCH as u64 - 1;
        shard.decisions.extend((first..timestamp).map(|start_ts| (start_ts, Decision::Abort)));
    });
    count_decisions(store)
}

fn count_decisions(store: &Store) -> usize {
    store.slots().map(|(_, _, slot)| slot.shard.decisions.len()).sum()
}

/// A collector starts in a store that needs several batches per shard. It must finish that round without
/// pausing, collect later garbage too, and run at most one round per interval.
#[test]
fn part_f_collector_runs_round_after_round() {
    let mut store = Store::new(Isolation::Serializable);
    let decisions = add_old_decisions(&mut store);

    start_collector(&mut store);
    store.run_until("a collector begins to discard garbage", |store| count_decisions(store) < decisions);
    store.run_for(INTERVAL / 2);
    store.expect("one round repeats Collect until no decision is left", 0, count_decisions(&store));

    // Two transactions leave an obsolete version in every shard. A round's safe point is the timestamp from
    // the start of the previous round, so collecting takes up to 2 rounds. The test allows 4 intervals.
    for _ in 0..3 {
        store.commit(appending("c x y z"));
        store.commit(appending("c x y z"));
        store.run_for(INTERVAL * 4);
        let is_clean = is_collected(&store);
        store.expect("after 4 intervals, each key has one version, and no decision is left", true, is_clean);
    }
    store.check_history("c x y z");

    // Each round has a safe point of its own.
    let already_sent = store.sent.len();
    store.run_for(INTERVAL * 10);
    let mut safe_points = BTreeSet::new();
    for packet in &store.sent[already_sent..] {
        if let Command::Shard(_, ShardCommand::Fence { safe_point }) = packet.command {
            safe_points.insert(safe_point);
        }
    }
    if safe_points.len() > 10 {
        let got = format!("rounds with the safe points {safe_points:?}");
        store.fail("a collector pauses between rounds", "at most 10 rounds in 10 intervals", &got);
    }

    let shards = 70;
    check_uneven_round(shards, ShardId(0));
    check_uneven_round(shards, ShardId(shards - 1));
}

/// Checks that one round cleans a store in which `fullest` needs several batches, and every other shard needs one.
fn check_uneven_round(shards: u32, fullest: ShardId) {
    let mut store = Store::with_shards(Isolation::Serializable, shards);
    store.case = format!("all {shards} shards have garbage, and only {fullest:?} has more than one batch");
    // Use up the timestamps that the decisions need as their `start_ts`.
    store.administer(DirectoryCommand::Timestamps(10_000));
    let layout = store.config.layout;
    for shard in layout.all_shards() {
        let count = if shard == fullest { 2 * COLLECT_BATCH as u64 + 1 } else { 1 };
        let owner = store.groups.entry(layout.initial_owner(shard)).or_default();
        for start_ts in 1..=count {
            owner.apply(Command::Shard(shard, ShardCommand::Decide { start_ts, proposal: Decision::Abort }));
        }
    }
    let decisions = count_decisions(&store);

    start_collector(&mut store);
    store.run_until("a collector begins to discard garbage", |store| count_decisions(store) < decisions);
    store.run_for(INTERVAL / 2);

    let with_decisions = store.slots().filter(|(_, _, slot)| !slot.shard.decisions.is_empty());
    let unfinished: BTreeSet<ShardId> = with_decisions.map(|(_, shard, _)| shard).collect();
    if !unfinished.is_empty() {
        let rule = "one round discards all garbage below its safe point in every shard";
        store.fail(rule, "no decisions", &format!("decisions in {unfinished:?}"));
    }
}

/// A writer and a reader begin at various times in the collector's cycle, and take 99% of its interval. The
/// writer must commit, and the reader must still find the version of `y` in its snapshot.
#[test]
fn part_f_collector_spares_recent_transactions() {
    // The interval differs from that of the other tests, so that no constant can replace it.
    let interval = INTERVAL * 3;

    // In the first case, the transaction begins before the collector starts.
    for quarters in 0..14 {
        let mut store = Store::new(Isolation::Serializable);
        store.case = format!("the transaction begins {quarters} quarters of an interval after the collector");
        // The commit is delayed by half an interval below, and must not time out.
        store.config.request_timeout = interval;
        store.commit(appending("x y"));
        if quarters > 0 {
            store.spawn(|client| client.start_collector(interval));
            store.run_for(interval * quarters / 4);
        }
        let transaction = store.begin_reading("x");
        if quarters == 0 {
            store.spawn(|client| client.start_collector(interval));
        }
        let reader = store.begin_reading("");
        store.commit(appending("y"));

        // The writer waits for 49% of the interval before it prewrites, and holds its locks for another 50%.
        store.run_for(interval * 49 / 100);
        store.hold(Packet::proposes_commit);
        store.write(transaction, &[("c", Some("new")), ("z", Some("new"))]);
        store.run_for(interval / 2);
        store.release();
        store.settle();

        let rule = "a collector does not affect an attempt that takes 99% of its interval";
        store.expect(rule, &Some(Outcome::Committed), &store.task(transaction).outcome);

        store.read_more(reader, "y");
        store.expect(rule, "y=[c1]", &store.values(reader));
    }
}

/// If the writer's decision is discarded while another shard still has one of its locks, no client can
/// find out whether to roll that lock forward or back. The harness checks the fences at every `Collect`.
#[test]
fn part_f_no_shard_is_collected_until_all_are_fenced() {
    for late in ["c", "x", "y", "z"] {
        let start = || {
            let mut store = Store::new(Isolation::Serializable);
            let writer = store.begin(appending("x y z"));
            (store, writer)
        };

        // The writer crashes at every possible step, and one shard's `Fence` is delayed for several rounds.
        at_every_step(start, |store, writer| {
            store.case += &format!("The Fence for the shard of {late} is delayed.");
            store.pause(writer);
            store.hold(move |packet| packet.is("Fence", late));
            start_collector(store);
            store.run_for(INTERVAL * 4);

            store.release();
            await_no_garbage(store);
            store.check_history("x y z");
        });
    }

    // A round that needs several batches, or whose Collect is slow, must not make the collector miscount the
    // shards that have responded. If it did, a later round would send `Collect` while a `Fence` is delayed,
    // or would never end.
    for late in ["c", "x", "y", "z"] {
        let mut store = Store::new(Isolation::Serializable);
        start_collector(&mut store);
        for name in ["Collect", "Fence", "Collect"] {
            store.case = format!("the {name} for the shard of {late} is delayed, after earlier rounds");
            add_old_decisions(&mut store);
            store.hold(move |packet| packet.is(name, late));
            store.run_for(INTERVAL * 4);
        }
        store.release();
        await_no_garbage(&mut store);
    }
}

/// `c2` has read `x` when `c3` overwrites `x` and `y`, and a collector discards the old versions. The next
/// read of `c2` gets `TooOld`, so it must read both keys from a new snapshot.
#[test]
fn part_f_fenced_transaction_retries() {
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("x y"));
    let reader = store.spawn(|client| client.begin(keys("x"), Vec::new()));
    store.run_for(MOMENT);
    store.commit(appending("x y"));
    start_collector(&mut store);
    await_no_garbage(&mut store);

    store.with(reader, |client, task| client.read(task, keys("y")));
    store.run_for(MOMENT);
    let rule = "a transaction whose snapshot has been collected reads a new one";
    store.expect(rule, "x=[c1 c3] y=[c1 c3]", &store.values(reader));

    // A writer is interrupted for several rounds. It must commit, unless its decision has been discarded.
    let start = || {
        let mut store = Store::new(Isolation::Serializable);
        let writer = store.begin(reading("c").appending("x y z"));
        (store, writer)
    };

    at_every_step(start, |store, writer| {
        store.case += "Then a collector runs for several rounds.";
        store.pause(writer);
        start_collector(store);
        store.run_for(INTERVAL * 4);
        store
            .expect_no_locks("a collector is older than all transactions, so it waits for no lock to expire");
        store.resume(writer);
        let outcome = store.finish(writer);
        let is_forgotten = store
            .received
            .iter()
            .any(|packet| packet.proposes_commit() && packet.response == Some(Response::Forgotten));
        if !is_forgotten {
            store.expect("a transaction is retried until it commits", Outcome::Committed, outcome);
        }
        await_no_garbage(store);
        store.check_history("x y z");
    });
}

/// `c1` has committed, but the responses with its decision are delayed until a collector has discarded that
/// decision. A retransmission of its proposal gets `Forgotten`.
#[test]
fn part_f_discarded_decision_is_reported_as_unknown() {
    let mut store = Store::new(Isolation::Serializable);
    let writer = store.begin(appending("x y"));
    store.hold(|packet| packet.proposes_commit() && matches!(packet.response, Some(Response::Decided(_))));
    store.run_for(MOMENT);

    start_collector(&mut store);
    await_no_garbage(&mut store);
    store.run_for(MOMENT);
    store.release();

    let outcome = store.finish(writer);
    store.expect(
        "a transaction whose decision has been discarded may have committed",
        Outcome::Unknown,
        outcome,
    );
    store.check_history("x y");
}

/// Runs storms with transactions, moves and garbage collection together. Each storm checks all six
/// invariants.
#[test]
fn part_f_all_invariants_hold_in_any_storm() {
    // `src/rules.rs` describes these coverage goals.
    Campaign::new(this_test!())
        .seeds(400)
        .reaching(&[
            coverage_goal::FENCED,
            coverage_goal::MOVED_LOCK,
            coverage_goal::RIVAL_MOVERS,
            coverage_goal::WOUNDED,
            coverage_goal::UNKNOWN,
        ])
        .firing(&["crash", "partition", "pause", "replay"])
        .run(shards::storm);
}
