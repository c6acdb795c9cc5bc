//! Part B: the versions, locks and decisions of one shard.
//!
//! `shard_with` takes the versions as `(key, commit_ts, value)`, where `None` is a tombstone, and then the
//! locks as `(key, start_ts)`. `rows` prints a version as `x@10=red`.

mod harness;

use harness::{contents, holder, rows, shard_with, version, writes};
use shards::message::Decision::{self, Abort, Commit};
use shards::message::{Lock, Response, ShardCommand};
use shards::shard::Shard;
use simnet::rule::expect;

fn read(shard: &mut Shard, start_ts: u64, key: &str) -> Response {
    shard.apply(ShardCommand::Read { start_ts, key: key.into() })
}

fn prewrite(shard: &mut Shard, start_ts: u64, pairs: &[(&str, Option<&str>)]) -> Response {
    shard.apply(ShardCommand::Prewrite { start_ts, primary: holder(start_ts).primary, writes: writes(pairs) })
}

fn decide(shard: &mut Shard, start_ts: u64, proposal: Decision) -> Response {
    shard.apply(ShardCommand::Decide { start_ts, proposal })
}

/// The key `x` is written at 10 and 20, and deleted at 30. Transactions read it at timestamps around those.
#[test]
fn part_b_read_sees_its_snapshot() {
    let mut shard =
        shard_with(&[("x", 10, Some("red")), ("x", 20, Some("blue")), ("x", 30, None)], &[("y", 1)]);

    // A reader's `start_ts`, and the `commit_ts` and the value that it finds. A key without a version has the
    // `commit_ts` 0.
    let snapshots =
        [(9, 0, None), (11, 10, Some("red")), (19, 10, Some("red")), (21, 20, Some("blue")), (31, 30, None)];
    for (start_ts, commit_ts, value) in snapshots {
        let rule =
            format!("a read of x at {start_ts} finds the newest version below it, among {}", rows(&shard));
        expect(rule, Response::Value(version(commit_ts, value)), read(&mut shard, start_ts, "x"));
    }

    let mut shard = shard_with(&[("x", 10, None), ("x", 20, Some("")), ("xx", 15, Some("red"))], &[]);
    for (start_ts, expected) in [(16, version(10, None)), (1 << 40, version(20, Some("")))] {
        let rule =
            format!("an empty value is not a tombstone; x is read at {start_ts}, among {}", rows(&shard));
        expect(rule, Response::Value(expected), read(&mut shard, start_ts, "x"));
    }
}

#[test]
fn part_b_only_an_older_lock_blocks_a_read() {
    let mut shard = shard_with(&[("x", 10, Some("red"))], &[("x", 20)]);
    let rule = "a read at 21 is blocked by a lock from 20, whose holder may commit below 21";
    expect(rule, Response::Locked(holder(20)), read(&mut shard, 21, "x"));
    for start_ts in [19, 20] {
        let rule = format!("a read at {start_ts} ignores a lock from 20, whose holder commits above 20");
        expect(rule, Response::Value(version(10, Some("red"))), read(&mut shard, start_ts, "x"));
    }

    // The oldest lock of the shard is on another key.
    for versions in [&[][..], &[("x", 10, None)], &[("x", 10, Some("new"))]] {
        for value in [Some("new".into()), None] {
            let mut shard = shard_with(versions, &[("a", 5)]);
            shard.locks.insert("x".into(), Lock { holder: holder(12), value });
            let rule =
                format!("a read of x at 5000 is blocked by the older lock on x, among {}", rows(&shard));
            expect(rule, Response::Locked(holder(12)), read(&mut shard, 5000, "x"));
        }
    }
}

#[test]
fn part_b_prewrite_locks_its_keys() {
    let mut shard = shard_with(&[("x", 10, Some("red")), ("z", 30, Some("red"))], &[("a", 5)]);
    for rule in ["a prewrite locks its keys and creates no version", "a duplicate prewrite succeeds too"] {
        expect(rule, Response::Ok, prewrite(&mut shard, 20, &[("x", Some("blue")), ("y", None)]));
        let expected =
            "x@10=red, z@30=red, a locked by 5 for new, x locked by 20 for blue, y locked by 20 for deletion";
        expect(rule, expected, &rows(&shard));
    }
    expect("a lock names its holder's primary key", Some(&holder(20)), shard.locks.holder(&"y".into()));

    let rule = "a transaction can prewrite more keys, together with keys that it has locked";
    expect(rule, Response::Ok, prewrite(&mut shard, 20, &[("x", Some("blue")), ("zz", Some(""))]));
    let expected = "x@10=red, z@30=red, a locked by 5 for new, x locked by 20 for blue, \
                    y locked by 20 for deletion, zz locked by 20 for ";
    expect(rule, expected, &rows(&shard));

    let mut shard = shard_with(&[("x", 10, Some("red")), ("y", 19, None)], &[]);
    let rule = "a write that does not change the value needs a lock too";
    expect(rule, Response::Ok, prewrite(&mut shard, 20, &[("x", Some("red")), ("y", None)]));
    expect(
        rule,
        "x@10=red, y@19 deleted, x locked by 20 for red, y locked by 20 for deletion",
        &rows(&shard),
    );
}

#[test]
fn part_b_first_committer_wins() {
    // The later version may restore the earlier value, or have the value that the prewrite has.
    for value in [Some("red"), Some("old"), Some("mine"), None] {
        for (key, commit_ts) in [("y", 21), ("x", 22), ("z", 5000)] {
            let mut shard = shard_with(&[(key, 10, Some("old")), (key, commit_ts, value)], &[("a", 20)]);
            let before = rows(&shard);
            let response = prewrite(&mut shard, 20, &[("x", None), ("y", Some("mine")), ("z", None)]);
            let rule = format!("a prewrite at 20 conflicts with a later version, among {before}");
            expect(rule, Response::Conflict, response);
            expect("a prewrite that fails locks none of its keys", before, rows(&shard));
        }
    }

    let mut shard = shard_with(&[("y", 21, Some("red"))], &[("x", 20)]);
    let before = rows(&shard);
    let rule = format!("a prewrite at 20 checks all keys, even if it has locked one of them, among {before}");
    expect(&rule, Response::Conflict, prewrite(&mut shard, 20, &[("x", Some("new")), ("y", None)]));
    expect(&rule, before, rows(&shard));
}

#[test]
fn part_b_any_other_lock_blocks_a_prewrite() {
    for other in [19, 21, 3, 5000] {
        // In the last two cases, the writer has locked one of its keys already.
        for locks in [[("y", other), ("a", 2)], [("x", other), ("z", 20)], [("z", other), ("x", 20)]] {
            let mut shard = shard_with(&[], &locks);
            let before = rows(&shard);
            let response = prewrite(&mut shard, 20, &[("x", Some("new")), ("y", None), ("z", Some("new"))]);
            expect(
                format!("a prewrite at 20 is blocked when {before}"),
                Response::Locked(holder(other)),
                response,
            );
            expect("a prewrite that is blocked locks none of its keys", before, rows(&shard));
        }
    }
}

#[test]
fn part_b_resolve_applies_the_decision_to_its_own_locks() {
    let committed = "x@10=red, x@25=new, y@25 deleted, z locked by 21 for new";
    for (decision, expected) in [(Commit(25), committed), (Abort, "x@10=red, z locked by 21 for new")] {
        let mut shard = shard_with(&[("x", 10, Some("red"))], &[("x", 20), ("z", 21)]);
        shard.locks.insert("y".into(), Lock { holder: holder(20), value: None });
        let rule = format!("{decision:?} is applied once to the locks of 20, among {}", rows(&shard));
        for _ in 0..2 {
            shard.apply(ShardCommand::Resolve { start_ts: 20, decision });
            expect(&rule, expected, &rows(&shard));
        }
    }

    // 20 writes the value that x already has, deletes the deleted y, and creates z with an empty value. The
    // older transaction 19 holds a lock too, and 17 has no locks.
    let mut shard =
        shard_with(&[("x", 8, Some("old")), ("x", 10, Some("new")), ("y", 10, None)], &[("a", 19)]);
    for (key, value) in [("x", Some("new".into())), ("y", None), ("z", Some("".into()))] {
        shard.locks.insert(key.into(), Lock { holder: holder(20), value });
    }
    let rule =
        format!("20 commits at 90, which adds a version for each of its locks, among {}", rows(&shard));
    for (start_ts, decision) in [(17, Abort), (20, Commit(90)), (17, Abort)] {
        shard.apply(ShardCommand::Resolve { start_ts, decision });
    }
    let expected = "x@8=old, x@10=new, x@90=new, y@10 deleted, y@90 deleted, z@90=, a locked by 19 for new";
    expect(rule, expected, &rows(&shard));
}

#[test]
fn part_b_first_decision_is_final() {
    for (first, second, expected) in [(Commit(25), Abort, "x@25=new"), (Abort, Commit(25), "")] {
        let mut shard = shard_with(&[], &[("x", 20)]);
        for proposal in [first, second, first] {
            let rule =
                format!("after {first:?} was proposed first, proposing {proposal:?} returns {first:?}");
            expect(rule, Response::Decided(first), decide(&mut shard, 20, proposal));
            expect(
                format!("deciding {first:?} resolves the transaction's lock on x"),
                expected,
                &rows(&shard),
            );
        }
        let statuses = [20, 21].map(|start_ts| shard.apply(ShardCommand::Status { start_ts }));
        expect(
            "only transaction 20 has a decision",
            [Response::Decided(first), Response::Undecided],
            statuses,
        );
    }

    let mut shard = shard_with(&[], &[("x", 20), ("y", 18), ("z", 22)]);
    let decisions = [(30, Commit(31)), (20, Commit(40)), (7, Abort), (24, Commit(26))];
    for (start_ts, decision) in decisions {
        let rule = format!("the first proposal for {start_ts} is stored, whether or not it has locks here");
        expect(rule, Response::Decided(decision), decide(&mut shard, start_ts, decision));
    }
    let decided = contents(&shard);
    for (start_ts, decision) in decisions {
        let rule = format!("the decision of {start_ts} outlasts other decisions and later proposals");
        expect(&rule, Response::Decided(decision), decide(&mut shard, start_ts, Commit(50)));
        expect(&rule, &decided, &contents(&shard));
    }
    let rule = "a decision affects only the locks of its own transaction";
    expect(rule, "x@40=new, y locked by 18 for new, z locked by 22 for new", &rows(&shard));
}

#[test]
fn part_b_abort_can_overtake_the_prewrite() {
    let mut shard = Shard::default();
    expect(
        "a transaction without locks can be aborted",
        Response::Decided(Abort),
        decide(&mut shard, 20, Abort),
    );
    prewrite(&mut shard, 20, &[("x", Some("red"))]);
    let rule = "an abort is recorded even if it arrives before the transaction's prewrite";
    expect(rule, Response::Decided(Abort), decide(&mut shard, 20, Commit(25)));
    expect("the recorded decision, not the proposal, is applied to the locks", "", &rows(&shard));
}
