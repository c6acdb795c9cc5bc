//! Part B: the replica, the quorum client, and the schedule that shows its limit.
//!
//! A message arrives only when a test delivers it. `exchange` is one round trip between a client and some
//! replicas. `perform` invokes an operation, and exchanges messages with the given replicas until it
//! completes. `lose` drops the messages in flight to and from a client.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.

mod schedules;
mod shrinking;

use replication::examples;
use replication::history::Key;
use replication::message::{Message, OperationId, Response, Tag, Version};
use replication::node::Node;
use replication::rules::{Model, coverage_goal};
use replication::schedule::Step;
use replication::setup::Protocol;
use schedules::properties::AfterWrite;
use schedules::{C1, C2, C3, C4, R1, R2, R3, Run, Store, properties, read, write};
use simnet::random::Purpose;
use simnet::{Campaign, DiskOutcome, Judgement, NodeId, Random, Solo, rule, this_test};
use std::collections::{BTreeMap, BTreeSet};

const KEYS: [Key; 3] = ['x', 'y', 'z'];

#[derive(Clone, Copy, PartialEq)]
enum Crashes {
    Never,
    AtRandom,
}

/// Sends random `Store`s to one replica. Checks that it acknowledges each, and then reports the version with
/// the highest tag for every key.
fn expect_highest_tags_kept(rule: &str, crashes: Crashes) {
    let may_crash = crashes == Crashes::AtRandom;
    for seed in 0..100 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let (mut replica, _) = Solo::start(NodeId(0), Node::replica);
        let mut highest: BTreeMap<Key, Version> = BTreeMap::new();
        let mut steps = Vec::new();

        for _ in 0..12 {
            let client = NodeId(random.between(3..6) as u32);
            let id = OperationId(random.between(1..9));
            let key = *random.pick(&KEYS);
            let tag = Tag(random.between(0..4), random.between(0..3));
            // The value depends on the tag, and is 0 for the initial tag and for some others.
            let sent = Version { tag, value: (tag.0 * 2 + tag.1 * 4) % 3 };
            steps.push(format!("Store {key} = {sent}"));

            let replies = replica.receive(client, Message::Store { id, key, version: sent });
            let ack =
                replies.iter().find(|reply| reply.to == client && reply.message == Message::Stored { id });
            let expected = format!("a Stored with {id:?} to {client}, after {steps:?}");
            rule::expect_that("a replica acknowledges every Store", &expected, ack.is_some(), &replies);
            if may_crash {
                let is_durable = replies.iter().all(|reply| reply.durable);
                let rule = "a replica writes and syncs a version before it acknowledges it";
                rule::expect_that(rule, "a reply that is sent after the sync", is_durable, &replies);
            }

            let kept = highest.entry(key).or_default();
            if sent.tag > kept.tag {
                *kept = sent;
            }
            while may_crash && random.between(0..3) == 0 {
                steps.push("crash".to_owned());
                replica.crash_and_restart(DiskOutcome::LoseUnsynced);
            }
            for key in KEYS {
                let value = Message::Value { id, version: highest.get(&key).copied().unwrap_or_default() };
                let replies = replica.receive(client, Message::Query { id, key });
                let is_right = !replies.is_empty()
                    && replies.iter().all(|reply| reply.to == client && reply.message == value);
                rule::expect_that(
                    rule,
                    &format!("{value:?} to {client} for {key}, after {steps:?}"),
                    is_right,
                    &replies,
                );
            }
        }
    }
}

/// One replica receives 12 `Store`s with random keys and tags, for each of 100 seeds. It must acknowledge
/// every one, even an outdated one, and answer each `Query` with the highest tag that it has received for the
/// key.
#[test]
fn part_b_replica_keeps_the_highest_tag_and_always_acknowledges() {
    let rule = "a replica reports the version with the highest tag";
    expect_highest_tags_kept(rule, Crashes::Never);
}

/// One replica receives random `Store`s, and often crashes right after one, which loses its unsynced writes.
/// It must sync before each acknowledgment, and still answer each `Query` with the highest tag.
#[test]
fn part_b_acknowledged_write_survives_a_crash() {
    let rule = "a replica reports the version with the highest tag, even after a crash";
    expect_highest_tags_kept(rule, Crashes::AtRandom);
}

/// For every N up to 5, every R and W, and every quorum, c1 performs one read or write. The operation must
/// still be in progress (`None`) while one reply is missing, and complete with that reply.
#[test]
fn part_b_operation_needs_one_round_trip_to_its_quorum() {
    let rule = "an operation completes exactly when R or W replicas have replied";
    for replicas in 1..=5 {
        for read_quorum in 1..=replicas {
            for write_quorum in 1..=replicas {
                let store = Store::Quorum { replicas, read_quorum, write_quorum };
                for (request, response) in
                    [(read('x'), Response::Value(0)), (write('y', 8), Response::Written)]
                {
                    for quorum in store.quorums(request) {
                        let mut run = Run::new(store);
                        let (last_to_reply, others) = quorum.split_at(1);
                        run.invoke(C1, request);

                        run.exchange(C1, others);
                        run.expect_response(rule, C1, None);

                        run.exchange(C1, last_to_reply);
                        run.expect_response(rule, C1, Some(response));
                    }
                }
            }
        }
    }
}

/// One replica of c1's read quorum holds the newest version of y, and the others hold stale ones. The read
/// must return the newest value after one round trip, and a second round trip must bring it to the whole
/// quorum.
#[test]
fn part_b_read_returns_the_highest_tag_and_repairs_stale_replicas() {
    // A tag is a time and a tie-breaker.
    let newest = Version { tag: Tag(7, 5), value: 20 };
    let higher_tie_breaker_and_value = Version { tag: Tag(6, 9), value: 30 };
    let same_time = Version { tag: Tag(7, 4), value: 10 };
    let same_value = Version { tag: Tag(2, 2), value: 20 };
    let stale_versions = [Version::default(), higher_tie_breaker_and_value, same_time, same_value];

    for read_quorum in 2..=4 {
        let quorum: Vec<u32> = (R2..R2 + read_quorum).collect();
        for &holder in &quorum {
            // The stale replicas all have the same version in some runs, and different ones in others.
            // `first` and `stride` select them from `stale_versions`.
            for (first, stride) in [(0, 0), (1, 0), (2, 0), (3, 0), (0, 1), (2, 1)] {
                let mut run = Run::new(Store::Quorum { replicas: 5, read_quorum, write_quorum: 1 });
                for &replica in &quorum {
                    let stale = stale_versions[(first + stride * replica as usize) % stale_versions.len()];
                    run.preload(&[replica], 'y', if replica == holder { newest } else { stale });
                }

                run.invoke(C1, read('y'));
                run.exchange(C1, &quorum);
                let rule = "a read returns the value with the highest tag, without waiting for its repair";
                run.expect_response(rule, C1, Some(Response::Value(newest.value)));

                run.exchange(C1, &quorum);
                for &replica in &quorum {
                    let got = run.version_at(replica, 'y');
                    run.expect(
                        &format!("a read repairs each stale replica of its quorum (r{replica})"),
                        Some(newest),
                        got,
                    );
                }
            }
        }
    }
}

/// No two writes may share a tag, and a write that is invoked later must have a higher one. Each write
/// reaches one replica, and each read asks all three, so a read returns the value with the highest tag.
#[test]
fn part_b_tags_are_unique_and_follow_the_clock() {
    let store = Store::Quorum { replicas: 3, read_quorum: 3, write_quorum: 1 };

    // The listed clients each start a write while their clocks show the same time.
    properties::uses_unique_tags(store, &[C1, C2, C3, C4], AfterWrite::KeepRunning);
    properties::uses_unique_tags(store, &[C1, C1, C1, C1], AfterWrite::KeepRunning);
    properties::uses_unique_tags(store, &[C2, C2, C2, C2], AfterWrite::Restart);

    // The writes are only microseconds apart, and each reaches just one replica.
    let mut run = Run::new(store);
    for (client, replica, value) in
        [(C3, R1, 50), (C1, R2, 40), (C4, R3, u64::MAX), (C2, R1, 0), (C2, R2, 9), (C1, R3, 8)]
    {
        run.perform(client, write('x', value), &[replica]);
        run.lose(client);

        run.perform(C4, read('x'), &[R1, R2, R3]);
        run.lose(C4);
        run.expect_response("a later write has a higher tag", C4, Some(Response::Value(value)));
    }

    // Many operations within one microsecond must not move a client's tags ahead of its clock.
    let mut run = Run::new(store);
    let now_us = 5_000;
    run.stop_clock(C1, now_us);
    for value in 1..=5 {
        run.perform(C1, write('x', value), &[R1]);
        run.lose(C1);
        run.perform(C1, read('x'), &[R1, R2, R3]);
        run.lose(C1);
    }

    run.stop_clock(C2, now_us + 1);
    run.perform(C2, write('x', 9), &[R2]);
    run.perform(C2, read('x'), &[R1, R2, R3]);
    let rule = "a write that is invoked at a later microsecond has a higher tag";
    run.expect_response(rule, C2, Some(Response::Value(9)));
}

/// All replicas of a quorum but one reply again and again. A read or write must stay in progress until the
/// last replica replies, because duplicates do not make a quorum.
#[test]
fn part_b_quorum_counts_distinct_replicas() {
    for store in [
        Store::Quorum { replicas: 3, read_quorum: 2, write_quorum: 2 },
        Store::Quorum { replicas: 4, read_quorum: 2, write_quorum: 3 },
        Store::Quorum { replicas: 5, read_quorum: 4, write_quorum: 2 },
        Store::Quorum { replicas: 5, read_quorum: 5, write_quorum: 5 },
    ] {
        properties::counts_distinct_replicas(store);
    }
}

/// A client completes an operation, abandons it or crashes, and then starts another. The replies to the first
/// one arrive again, and must neither complete the second one nor change its result.
#[test]
fn part_b_replies_to_earlier_operations_are_ignored() {
    for store in [
        Store::Quorum { replicas: 1, read_quorum: 1, write_quorum: 1 },
        Store::Quorum { replicas: 3, read_quorum: 2, write_quorum: 2 },
        Store::Quorum { replicas: 4, read_quorum: 2, write_quorum: 3 },
        Store::Quorum { replicas: 5, read_quorum: 4, write_quorum: 2 },
    ] {
        properties::ignores_earlier_replies(store);
    }
}

/// Before each reply, all of a client's messages are lost 4 times, and `tick` is called after each loss. The
/// operation must complete with one reply from each replica of a quorum, and a write must keep its tag.
#[test]
fn part_b_retransmission_completes_operations_despite_loss() {
    for store in [
        Store::Quorum { replicas: 1, read_quorum: 1, write_quorum: 1 },
        Store::Quorum { replicas: 3, read_quorum: 2, write_quorum: 2 },
        Store::Quorum { replicas: 4, read_quorum: 1, write_quorum: 4 },
        Store::Quorum { replicas: 5, read_quorum: 4, write_quorum: 2 },
    ] {
        properties::retransmits(store);
    }
}

/// With R + W = N + 1, every history must be regular: first in random schedules of 2 to 5 replicas, and then
/// in storms, in some of which a client crashes during a write or abandons it.
#[test]
fn part_b_overlapping_quorums_are_regular_in_any_storm() {
    let schedule_count = 500;
    schedules::random::check_schedules(schedule_count, Model::Regular, |random| {
        let replicas = random.between(2..6);
        let read_quorum = random.between(1..replicas + 1);
        let write_quorum = replicas + 1 - read_quorum;
        Store::Quorum {
            replicas: replicas as u32,
            read_quorum: read_quorum as u32,
            write_quorum: write_quorum as u32,
        }
    });

    Campaign::new(this_test!())
        .seeds(500)
        .reaching(&[coverage_goal::CRASH_IN_WRITE, coverage_goal::ABANDONED_WRITE])
        .firing(&["drop", "duplicate", "partition", "crash", "disk_unsynced_lost"])
        .run(|trial| replication::storm(Protocol::Quorum, trial));
}

/// Your schedule runs on your quorum store. Its history must be regular but not linearizable. Each write
/// needs a value of its own, so that a read shows which write it has observed.
#[test]
fn part_b_schedule_shows_a_new_old_inversion() {
    let steps = examples::new_old_inversion();
    let mut values = BTreeSet::from([0]);
    for step in &steps {
        let is_allowed = match *step {
            Step::Read { .. } | Step::Exchange { .. } => true,
            Step::Write { value, .. } => values.insert(value),
            Step::Swap { .. } => false,
        };
        let expected = "a read, an exchange, or a write of a new value other than 0";
        rule::expect_that("the schedule has only reads and distinct writes", expected, is_allowed, step);
    }

    let mut run = Run::new(Store::Quorum { replicas: 3, read_quorum: 2, write_quorum: 2 });
    run.play(&steps);

    run.expect_model(Model::Regular);
    if !matches!(Model::Linearizable.check(run.history()), Judgement::Broken(_)) {
        let expected = "a read of a new value, and a read of an older one that starts after it has ended";
        run.fail("the schedule's history is not linearizable", expected);
    }
}
