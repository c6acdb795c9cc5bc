//! Part C: ABD.
//!
//! A message arrives only when a test delivers it. `exchange` is one round trip between a client and some
//! replicas. `perform` invokes an operation, and exchanges messages with the given replicas until it
//! completes. `lose` drops the messages in flight to and from a client.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.

mod schedules;
mod shrinking;

use replication::message::{Response, Tag, Version};
use replication::rules::{Model, coverage_goal};
use replication::setup::Protocol;
use schedules::properties::AfterWrite;
use schedules::{C1, C2, C3, C4, R1, R2, R3, R4, R5, Run, Store, properties, read, write};
use simnet::{Campaign, this_test};
use std::ops::RangeInclusive;

/// Returns an ABD store for each number of replicas in `sizes`.
fn stores_with_replicas(sizes: RangeInclusive<u32>) -> impl Iterator<Item = Store> {
    sizes.map(|replicas| Store::Abd { replicas })
}

fn majorities(store: Store) -> Vec<Vec<u32>> {
    store.quorums(read('x'))
}

/// A write of `value` to x that completes its query phase, but whose `Store` reaches only one replica.
struct PartialWrite<'a> {
    value: u64,
    queries: &'a [u32],
    reaches: u32,
}

fn write_partly(run: &mut Run, client: u32, PartialWrite { value, queries, reaches }: PartialWrite<'_>) {
    run.invoke(client, write('x', value));
    run.exchange(client, queries);
    run.deliver_requests(client, &[reaches]);
    run.lose(client);
}

/// Reads x from `majority`. Nothing that the read sends to other replicas, or leaves in flight, ever arrives.
fn read_from(run: &mut Run, client: u32, majority: &[u32]) {
    run.perform(client, read('x'), majority);
    run.lose(client);
}

/// Clients operate one after another, on two majorities, `first` and `second`. Each `exchange` is one round
/// trip. A read whose replies have the same tag must complete after one, and any other operation after two.
#[test]
fn part_c_round_trips_are_within_budget() {
    let rule = "a read whose replies agree completes in one round trip";
    for store in stores_with_replicas(1..=6) {
        let majorities = majorities(store);
        for (first, second) in majorities.iter().zip(majorities.iter().rev()) {
            let mut run = Run::new(store);

            // All replicas have the initial version.
            run.invoke(C1, read('x'));
            run.exchange(C1, first);
            run.expect_response(rule, C1, Some(Response::Value(0)));

            // The write queries `first`, and stores its value on `second`.
            run.invoke(C1, write('x', u64::MAX));
            run.exchange(C1, first);
            run.exchange(C1, second);
            run.expect_response(schedules::COMPLETES, C1, Some(Response::Written));

            // All of `second` has the new version.
            run.invoke(C2, read('x'));
            run.exchange(C2, second);
            run.expect_response(rule, C2, Some(Response::Value(u64::MAX)));

            // Some of `first` may lack it, so this read may need a write-back.
            run.invoke(C3, read('x'));
            run.exchange(C3, first);
            run.exchange(C3, second);
            run.expect_response(schedules::COMPLETES, C3, Some(Response::Value(u64::MAX)));
        }
    }
}

/// An unfinished write has reached only a minority. c2 reads, and then c3 reads from another majority. If c2
/// has returned the new value, c3 must not return an older one, so c2 has to write back what it returns.
#[test]
fn part_c_read_is_never_followed_by_an_older_one() {
    for store in stores_with_replicas(2..=5) {
        let majorities = majorities(store);
        for first in &majorities {
            for &holder in first {
                for second in &majorities {
                    let mut run = Run::new(store);
                    write_partly(&mut run, C1, PartialWrite { value: 7, queries: first, reaches: holder });

                    read_from(&mut run, C2, first);
                    read_from(&mut run, C3, second);

                    run.expect_model(Model::Linearizable);
                }
            }
        }
    }

    // The replies to the first read have the same value, but not the same tag: r1 has the first 7, and r2
    // the second. Without a write-back, c3 would read the 8 that r3 has.
    let mut run = Run::new(Store::Abd { replicas: 3 });
    run.perform(C1, write('x', 7), &[R1, R2]);
    run.lose(C1);
    run.perform(C1, write('x', 8), &[R2, R3]);
    run.lose(C1);
    write_partly(&mut run, C1, PartialWrite { value: 7, queries: &[R2, R3], reaches: R2 });

    read_from(&mut run, C2, &[R1, R2]);
    read_from(&mut run, C3, &[R1, R3]);

    run.expect_model(Model::Linearizable);

    // A newer version is reported while the first read stores an older one.
    for late_replica in [R4, R5] {
        let mut run = Run::new(Store::Abd { replicas: 5 });
        run.preload(&[R1], 'x', Version { tag: Tag(1, 1), value: 7 });
        run.preload(&[late_replica], 'x', Version { tag: Tag(2, 1), value: 8 });

        // The replies of r4 and r5 are delayed, so the query phase ends with r1's 7.
        run.invoke(C2, read('x'));
        run.deliver_requests(C2, &[R4, R5]);
        run.exchange(C2, &[R1, R2, R3]);

        // The write-back has reached 2 replicas when `repeat_replies` delivers the delayed replies, and a
        // duplicate of every earlier one. If c2 returned the 8 of `late_replica`, which no majority has, c3
        // would read the older 7 after it.
        run.exchange(C2, &[R1, R2]);
        run.repeat_replies(C2);
        run.complete(C2, &[R3, R2, R1]);
        run.lose(C2);
        read_from(&mut run, C3, &[R1, R2, R3]);

        run.expect_model(Model::Linearizable);
    }
}

/// Five writes complete one after another, each on a majority, while the writers' clocks are wrong. c4 reads
/// after every write, or only after the last. It must read the latest value, so a tag must come from the
/// query phase and not from a clock.
#[test]
fn part_c_later_write_wins_despite_clock_skew() {
    for store in stores_with_replicas(2..=5) {
        let majorities = majorities(store);
        // Each offset gives another sequence of majorities.
        for offset in 0..majorities.len() {
            let mut run = Run::new(store);
            let mut quorums = majorities.iter().cycle().skip(offset).step_by(offset + 1);

            // Clients, values and clocks mostly decrease, so that only a tag's counter can order the writes.
            let last_value = 2;
            let writes = [(C3, 9, 9_000_000), (C2, 8, 5_000), (C1, 0, 0), (C1, 8, 0), (C3, last_value, 7)];
            for (client, value, clock_us) in writes {
                run.stop_clock(client, clock_us);
                run.perform(client, write('x', value), quorums.next().expect("the cycle is endless"));
                run.lose(client);

                // Half of the runs read only at the end, so that no write-back helps the next writer.
                if offset % 2 == 0 || value == last_value {
                    read_from(&mut run, C4, quorums.next().expect("the cycle is endless"));
                }
            }

            run.expect_model(Model::Linearizable);
        }
    }
}

/// c1 and c2 write at the same time, and their query phases find the same highest tag. They must still choose
/// different tags, so that c3 reads the same winner from every majority.
#[test]
fn part_c_concurrent_writes_have_one_winner() {
    // Four clients each start a write, with the same clock and the same replies.
    properties::uses_unique_tags(Store::Abd { replicas: 3 }, &[C1, C2, C3, C4], AfterWrite::KeepRunning);

    for store in stores_with_replicas(3..=5) {
        let majorities = majorities(store);
        for (first, second) in majorities.iter().zip(majorities.iter().rev()) {
            // Both writers see the same tags, and the replicas receive their Stores in different orders.
            let mut run = Run::new(store);
            run.invoke(C1, write('x', 5));
            run.invoke(C2, write('x', 6));
            run.exchange(C1, first);
            run.exchange(C2, second);

            // c2's Store arrives first at all but one replica of its majority.
            run.deliver_requests(C2, &second[1..]);
            run.complete(C1, first);
            run.complete(C2, second);

            for majority in &majorities {
                read_from(&mut run, C3, majority);
            }
            run.expect_model(Model::Linearizable);
        }
    }
}

/// The listed clients start one write each, in turn. Every `Store` is lost, so each query phase finds the
/// same highest tag, and the clocks stand still. No two writes may get the same tag, even if one client
/// starts both.
#[test]
fn part_c_restarted_writer_does_not_reuse_a_tag() {
    for store in [Store::Abd { replicas: 3 }, Store::Abd { replicas: 4 }] {
        properties::uses_unique_tags(store, &[C1, C1, C1, C1], AfterWrite::Restart);
        properties::uses_unique_tags(store, &[C2, C2, C2, C2], AfterWrite::KeepRunning);
        properties::uses_unique_tags(store, &[C1, C2, C1, C3, C2, C1], AfterWrite::Restart);
    }
}

/// In each phase, all replicas of a majority but one reply, and the client also receives duplicates and the
/// replies to earlier phases and operations. The phase must end only when the last replica replies.
#[test]
fn part_c_each_phase_counts_its_own_replies_once() {
    for store in stores_with_replicas(2..=6) {
        properties::counts_distinct_replicas(store);
        properties::ignores_earlier_replies(store);
    }
}

/// In both phases, all of a client's messages are lost 4 times before each reply, and `tick` is called after
/// each loss. The operation must complete with one reply per phase from each replica of a majority, and a
/// write must keep its tag.
#[test]
fn part_c_retransmission_completes_both_phases_despite_loss() {
    for store in stores_with_replicas(1..=5) {
        properties::retransmits(store);
    }
}

/// Every history must be linearizable despite crashes and wrong clocks: first in random schedules of 3 to 5
/// replicas, and then in storms, after which every operation must complete.
#[test]
fn part_c_linearizable_and_live_in_any_storm() {
    let schedule_count = 2_000;
    schedules::random::check_schedules(schedule_count, Model::Linearizable, |random| Store::Abd {
        replicas: *random.pick(&[3, 3, 4, 5]),
    });

    Campaign::new(this_test!())
        .seeds(500)
        .reaching(&[coverage_goal::CRASH_IN_WRITE, coverage_goal::ABANDONED_WRITE])
        .firing(&["drop", "duplicate", "partition", "crash", "disk_unsynced_lost", "clock"])
        .run(|trial| replication::storm(Protocol::Abd, trial));
}

/// The adversarial search chooses every delivery and crash itself. It fails the test if it finds a run of ABD
/// that violates an invariant, such as linearizability.
#[test]
fn part_c_search_finds_no_violation() {
    let max_events = 500_000;
    replication::search(Protocol::Abd, this_test!(), max_events);
}
