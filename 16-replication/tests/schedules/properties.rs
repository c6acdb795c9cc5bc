//! Tests of the properties that the `Client` trait states, for both of its implementations.

use super::{COMPLETES, Run, Store, read, write};
use replication::message::{Request, Response, Tag, Version};

const DISTINCT: &str = "each round trip waits for a quorum of distinct replicas";
const CURRENT: &str = "a reply counts only for the operation and the phase that requested it";
const RETRANSMITS: &str = "any tick repairs a loss, and replies from before the tick still count";
const ONE_TAG: &str = "all Stores of one write have the same tag";

const ON_ONE_REPLICA: Version = Version { tag: Tag(3, 8), value: 55 };

/// Returns a run in which only `replica` has a version of x, so that a read with ABD needs both round trips.
fn run_with_unfinished_write(store: Store, replica: u32) -> Run {
    let mut run = Run::new(store);
    run.preload(&[replica], 'x', ON_ONE_REPLICA);
    run
}

fn response_to(request: Request) -> Option<Response> {
    match request {
        Request::Read { .. } => Some(Response::Value(ON_ONE_REPLICA.value)),
        Request::Write { .. } => Some(Response::Written),
    }
}

/// In each round trip, one replica too few replies many times. Each quorum must have at least 2 replicas.
pub fn counts_distinct_replicas(store: Store) {
    for request in [read('x'), write('x', 6)] {
        let quorum = &store.replicas()[..store.quorum(request)];
        let (last, others) = quorum.split_last().expect("a quorum is not empty");
        let mut run = run_with_unfinished_write(store, 1);
        run.invoke(1, request);

        for remaining in (1..=store.round_trips()).rev() {
            for _ in 0..3 {
                run.exchange(1, others);
                run.repeat_replies(1);
                run.tick(1);
            }
            run.expect_response(DISTINCT, 1, None);
            if remaining > 1 && matches!(request, Request::Write { .. }) {
                run.expect(
                    "a write chooses its tag only after a majority has replied",
                    vec![],
                    run.stores_in_flight(1),
                );
            }
            run.exchange(1, &[*last]);
        }
        run.expect_response(COMPLETES, 1, response_to(request));
    }
}

/// How the earlier operation of a client ends.
#[derive(Clone, Copy)]
enum Ending {
    Completed,
    Abandoned,
    Crashed,
}

/// All replies to an earlier operation arrive during each round trip of the next one, and after it.
pub fn ignores_earlier_replies(store: Store) {
    for earlier in [read('y'), write('y', 7)] {
        for ending in [Ending::Completed, Ending::Abandoned, Ending::Crashed] {
            for request in [read('x'), write('x', 6)] {
                // The IDs of consecutive operations rise in some runs, and fall in others.
                for warm_ups in 0..3 {
                    let mut run = run_with_unfinished_write(store, 1);
                    for _ in 0..warm_ups {
                        run.invoke(2, read('z'));
                    }
                    run_earlier_operation(&mut run, earlier, ending);
                    run_amid_old_replies(&mut run, request);
                }
            }
        }
    }
}

fn run_earlier_operation(run: &mut Run, request: Request, ending: Ending) {
    let all = run.store.replicas();
    run.preload(&all[..1], 'y', Version { tag: Tag(900, 1), value: 91 });
    run.preload(&all[1..], 'y', Version { tag: Tag(800, 1), value: 81 });

    run.invoke(1, request);
    for _ in 1..run.store.round_trips() {
        run.exchange(1, &all[..run.store.quorum(request)]);
    }
    run.deliver_requests(1, &all);
    match ending {
        Ending::Completed => run.complete(1, &all),
        Ending::Abandoned => {}
        Ending::Crashed => run.restart_client(1),
    }
}

fn run_amid_old_replies(run: &mut Run, request: Request) {
    let quorum = &run.store.replicas()[..run.store.quorum(request)];
    let (last, others) = quorum.split_last().expect("a quorum is not empty");
    run.invoke(1, request);
    for _ in 0..run.store.round_trips() {
        run.repeat_replies(1);
        run.exchange(1, others);
        run.expect_response(CURRENT, 1, None);
        run.exchange(1, &[*last]);
    }
    run.expect_response(CURRENT, 1, response_to(request));

    run.repeat_replies(1);
    run.exchange(1, &run.store.replicas());
    run.expect_response(CURRENT, 1, response_to(request));
}

/// Before each single reply, all messages are lost several times.
pub fn retransmits(store: Store) {
    for request in [read('y'), write('y', 6)] {
        for quorum in store.quorums(request) {
            let mut run = Run::new(store);
            run.preload(&quorum[..1], 'y', ON_ONE_REPLICA);
            run.invoke(1, request);

            let mut versions = Vec::new();
            for _ in 0..store.round_trips() {
                for &replica in &quorum {
                    for _ in 0..4 {
                        versions.extend(run.stores_in_flight(1));
                        run.lose(1);
                        run.tick(1);
                    }
                    run.exchange(1, &[replica]);
                }
            }
            run.expect_response(RETRANSMITS, 1, response_to(request));

            if let Request::Write { .. } = request {
                versions.dedup();
                let first: Vec<Version> = versions.iter().copied().take(1).collect();
                run.expect(ONE_TAG, first, versions);
            }
        }
    }
}

/// What a writer does after its `Store`s are lost.
#[derive(Clone, Copy, PartialEq)]
pub enum AfterWrite {
    /// It keeps its memory, and abandons the write if it starts another.
    KeepRunning,
    /// It crashes, and restarts with only what it has synced.
    Restart,
}

/// Starts writes that see the same clock and the same replies, none of which reaches a replica. [`Run`]
/// checks their tags.
pub fn uses_unique_tags(store: Store, writers: &[u32], after_write: AfterWrite) {
    let quorum = &store.replicas()[..store.quorum(write('x', 1))];
    for clock in [0, 5_000] {
        let mut run = Run::new(store);
        for (&client, value) in writers.iter().zip(1..) {
            run.stop_clock(client, clock);
            run.invoke(client, write('x', value));
            for _ in 1..store.round_trips() {
                run.exchange(client, quorum);
            }

            let tag = run.stores_in_flight(client).first().map(|version| version.tag);
            if tag <= Some(Tag(0, 0)) {
                run.violate(
                    "a write has a tag above the initial one",
                    "a Store".to_owned(),
                    format!("{tag:?}"),
                );
            }
            run.lose(client);
            if after_write == AfterWrite::Restart {
                run.restart_client(client);
            }
        }
        run.expect_no_violation();
    }
}
