//! Part A: normal operation, tested on a single replica with scripted messages.

mod group;

use group::*;
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::{DiskOutcome, NodeId, Random, RandomSource, Solo};
use vsr::client_table::{ClientTable, Known};
use vsr::log::Log;
use vsr::setup::Node;
use vsr::store::{Command, Store};
use vsr::{Answer, ClientId, Configuration, Operation, Settings};

fn prepare(op: u64, requests: &[Request], commit: u64) -> Message {
    Message::Prepare { view: view(0), op, requests: requests.to_vec(), commit }
}

fn prepare_ok(op: u64) -> Message {
    Message::PrepareOk { view: view(0), op }
}

/// Returns the primary of 5 replicas after it has received requests 1 to `last` of client 7, and no
/// `PrepareOk`.
fn busy_primary(last: u64) -> Solo<Node> {
    let mut primary = replica(R1, 5);
    for number in 1..=last {
        primary.receive(CLIENTS, request_message(set(7, number)));
    }
    primary
}

#[test]
fn part_a_new_backup_has_an_empty_log_and_a_view_change_timer() {
    let backup = replica(R2, 3);
    expect_numbers("a new replica has an empty log", &backup, 0, 0);
    assert!(
        backup.timers().count() > 0,
        "rule broken: a backup times out its primary\n  expected: Timer::ViewChange is set\n  got: no timer set"
    );
}

#[test]
fn part_a_primary_sends_a_request_to_all_backups() {
    let mut primary = replica(R1, 3);
    let sent = primary.receive(CLIENTS, request_message(set(7, 1)));
    let message = prepare(1, &[set(7, 1)], 0);
    expect_sent(
        "the first request is sent to every backup as operation 1",
        &sent,
        &[(R2, message.clone()), (R3, message)],
    );
}

#[test]
fn part_a_backup_ignores_client_requests() {
    let mut backup = replica(R2, 3);
    expect_no(
        "only the primary orders requests",
        &backup.receive(CLIENTS, request_message(set(7, 1))),
        &["Prepare", "Reply"],
    );
    expect_numbers("a backup does not log a client's request", &backup, 0, 0);
}

#[test]
fn part_a_request_is_executed_when_a_quorum_has_it() {
    let mut primary = busy_primary(1);
    expect_no("(3) 2 of 5 replicas are not a quorum", &primary.receive(R2, prepare_ok(1)), &["Reply"]);
    expect_no("(3) a duplicate PrepareOk counts once", &primary.receive(R2, prepare_ok(1)), &["Reply"]);
    let of_another_view = Message::PrepareOk { view: view(5), op: 1 };
    expect_no("a PrepareOk counts in its own view only", &primary.receive(R3, of_another_view), &["Reply"]);
    expect_sent(
        "the primary replies once 3 of 5 replicas have the request",
        &primary.receive(R4, prepare_ok(1)),
        &[(CLIENTS, reply(0, 7, 1))],
    );
    expect_no("a further PrepareOk causes no second reply", &primary.receive(R5, prepare_ok(1)), &["Reply"]);

    for (replicas, quorum) in [(1, 1), (2, 2), (3, 2), (4, 3)] {
        let rule = format!("(3) a group of {replicas} commits once {quorum} of its members have the request");
        let mut primary = replica(R1, replicas);
        let mut sent = primary.receive(CLIENTS, request_message(set(7, 1)));
        for backup in 1..quorum {
            expect_no(&rule, &sent, &["Reply"]);
            sent = primary.receive(NodeId(backup), prepare_ok(1));
        }
        expect_sent(&rule, &sent, &[(CLIENTS, reply(0, 7, 1))]);
    }

    let mut backup = replica(R2, 3);
    backup.receive(R1, prepare_up_to(1, 0));
    backup.receive(R3, prepare_ok(1));
    expect_numbers("only the primary counts acknowledgments", &backup, 1, 0);
}

/// Returns a log in which each request writes its own key, so that the service shows which ones were executed.
fn log_of_distinct_keys(last: u64) -> Log<Store> {
    let mut log = Log::default();
    for number in 1..=last {
        let command = Command::Set { key: format!("k{number}"), value: number.to_string() };
        log.push(Request { client: ClientId(7), number, operation: Operation::Command(command) });
    }
    log
}

/// Sends a backup random Prepares that leave no gap, so that they are new, overlapping or delayed, and compares it with a
/// model.
fn check_backup_follows_its_model() {
    const STEPS: u64 = 12;
    const MAX_BATCH: u64 = 3;
    let log = log_of_distinct_keys(STEPS * MAX_BATCH);
    for seed in 0..30 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let mut backup = replica_with(R2, 3, log_on_disk());
        let mut last: u64 = 0;
        let mut executed = 0;

        for _ in 0..STEPS {
            let before = last.saturating_sub(random.below(MAX_BATCH + 1));
            let op = before + 1 + random.below(MAX_BATCH);
            let commit = before.saturating_sub(random.below(3));
            let rule = format!(
                "a backup logs what it lacks, acknowledges it, and executes what is committed (here: operations {} to {op} and commit-number {commit}, for a log that ends at {last})",
                before + 1
            );
            let sent = backup.receive(R1, prepare(op, log.clone().up_to(op).requests_after(before), commit));

            last = last.max(op);
            executed = executed.max(commit);
            expect_numbers(&rule, &backup, last, executed);
            expect_executed(&rule, &backup, &log, executed);
            let is_acknowledged = (op..=last).any(|op| messages(&sent).contains(&(R1, prepare_ok(op))));
            expect_that(
                &rule,
                &format!("a PrepareOk to r1 that covers operation {op}"),
                is_acknowledged,
                &sent,
            );
            expect_no_acknowledgment_after(&rule, &sent, last);
            expect_durable("the log is persisted before a PrepareOk is sent", &sent);
        }

        backup.crash_and_restart(DiskOutcome::LoseUnsynced);
        expect_op_number("a backup persists every request that it acknowledges", &backup, last);
    }
}

#[test]
fn part_a_backup_acknowledges_each_prepare() {
    let mut backup = replica(R2, 3);
    let first = prepare(1, &[set(7, 1)], 0);
    expect_sent(
        "a backup acknowledges a Prepare",
        &backup.receive(R1, first.clone()),
        &[(R1, prepare_ok(1))],
    );
    expect_sent(
        "a duplicate Prepare is acknowledged again",
        &backup.receive(R1, first),
        &[(R1, prepare_ok(1))],
    );
    // The primary has not received the acknowledgment, so its next Prepare repeats the first request.
    let second = prepare(2, &[set(7, 1), set(8, 1)], 0);
    expect_sent(
        "a backup appends only the requests that it lacks",
        &backup.receive(R1, second),
        &[(R1, prepare_ok(2))],
    );
    expect_numbers("each request is logged once, and is not executed before it is committed", &backup, 2, 0);
    backup.receive(R1, prepare(1, &[set(7, 1)], 0));
    expect_op_number("a delayed Prepare does not shorten the log", &backup, 2);
    backup.receive(R1, prepare(4, &[set(8, 1), set(9, 1), set(7, 2)], 0));
    backup.receive(R1, prepare(4, &[set(7, 2)], 4));
    expect_numbers("a Prepare without new requests still advances the commit-number", &backup, 4, 4);
    let mut in_order = replica(R3, 3);
    in_order.receive(R1, prepare(4, &[set(7, 1), set(8, 1), set(9, 1), set(7, 2)], 4));
    let [expected, got] =
        [&in_order, &backup].map(|node| node.process().replica().map(|node| node.service()));
    expect("(1) overlapping Prepares produce the same state as a single one", expected, got);

    check_backup_follows_its_model();
}

#[test]
fn part_a_backup_executes_what_is_committed() {
    let mut backup = replica(R2, 3);
    backup.receive(R1, prepare(2, &[set(7, 1), set(8, 1)], 1));
    expect_numbers("a backup executes up to the commit-number of a Prepare", &backup, 2, 1);
    backup.receive(R1, Message::Commit { view: view(0), commit: 2 });
    expect_numbers("a backup executes up to the commit-number of a Commit", &backup, 2, 2);
    backup.receive(R1, Message::Commit { view: view(0), commit: 1 });
    expect_numbers("a delayed Commit changes nothing", &backup, 2, 2);

    let mut backup = replica(R2, 3);
    backup.receive(R1, prepare_up_to(3, 0));
    backup.receive(R1, Message::Commit { view: view(0), commit: 2 });
    let rule = "a Commit executes all operations up to its commit-number, and no later one";
    expect_numbers(rule, &backup, 3, 2);
    expect_executed(rule, &backup, &log(7, 3), 2);
}

/// Sends the primary of 2 to 5 replicas random requests and acknowledgments, and compares it with a model. The request of
/// client `n` becomes operation `n`.
fn check_primary_follows_its_model() {
    for seed in 0..40 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let (replicas, quorum) = *random.pick(&[(2, 2), (3, 2), (4, 3), (5, 3)]);
        let mut primary = replica_with(R1, replicas, log_on_disk());
        let mut requests = 0;
        let mut commit = 0;
        // The highest op-number that each replica is known to have. The primary is first.
        let mut logged = vec![0; replicas as usize];

        for _ in 0..40 {
            let backup = 1 + random.below(u64::from(replicas) - 1) as usize;
            let (from, message) = if logged[0] == 0 || random.below(4) == 0 {
                requests += 1;
                (CLIENTS, request_message(set(requests, 1)))
            } else {
                // Half of the acknowledgments cover the whole log, and the others may be delayed.
                let op = if random.below(2) == 0 { logged[0] } else { 1 + random.below(logged[0]) };
                logged[backup] = logged[backup].max(op);
                (NodeId(backup as u32), prepare_ok(op))
            };
            let rule = format!(
                "(3) the primary commits what {quorum} of {replicas} have, replies, and then prepares its queue (here: {message:?}, with op-numbers {logged:?})"
            );
            let sent = primary.receive(from, message);

            let mut required = Vec::new();
            while logged.iter().filter(|op| **op > commit).count() >= quorum {
                commit += 1;
                required.push((CLIENTS, reply(0, commit, 1)));
            }
            if commit == logged[0] && requests > commit {
                let batch: Vec<Request> = (commit + 1..=requests).map(|client| set(client, 1)).collect();
                required.extend((1..replicas).map(|to| (NodeId(to), prepare(requests, &batch, commit))));
                logged[0] = requests;
            }
            expect_numbers(&rule, &primary, logged[0], commit);
            expect_sent(&rule, &sent, &required);
        }

        primary.crash_and_restart(DiskOutcome::LoseUnsynced);
        expect_op_number("the primary persists every batch that it prepares", &primary, logged[0]);
    }
}

#[test]
fn part_a_prepare_ok_acknowledges_all_earlier_operations() {
    let mut primary = busy_primary(1);
    primary.receive(CLIENTS, request_message(set(8, 1)));
    primary.receive(CLIENTS, request_message(set(9, 1)));
    primary.receive(R2, prepare_ok(1));
    primary.receive(R3, prepare_ok(1));
    // Operations 2 and 3 are in flight. R4 and R5 never acknowledged operation 1.
    primary.receive(R4, prepare_ok(3));
    let sent = primary.receive(R5, prepare_ok(3));
    expect_sent(
        "a PrepareOk acknowledges all operations up to its op-number",
        &sent,
        &[(CLIENTS, reply(0, 8, 1)), (CLIENTS, reply(0, 9, 1))],
    );

    primary.receive(CLIENTS, request_message(set(7, 2)));
    primary.receive(R2, prepare_ok(4));
    primary.receive(R2, prepare_ok(1));
    primary.receive(R3, prepare_ok(4));
    expect_numbers("a delayed PrepareOk does not undo a later one from the same backup", &primary, 4, 4);

    check_primary_follows_its_model();
}

#[test]
fn part_a_waiting_requests_are_batched_into_the_next_prepare() {
    let mut primary = replica(R1, 3);
    primary.receive(CLIENTS, request_message(set(7, 1)));
    primary.receive(CLIENTS, request_message(set(8, 1)));
    expect_op_number("a request waits while a Prepare is in flight", &primary, 1);
    primary.receive(CLIENTS, request_message(set(9, 1)));
    expect_op_number("a request waits while a Prepare is in flight", &primary, 1);
    let sent = primary.receive(R3, prepare_ok(1));
    let next = prepare(3, &[set(8, 1), set(9, 1)], 1);
    expect_sent(
        "after a commit, the primary replies, and sends all queued requests in one Prepare",
        &sent,
        &[(CLIENTS, reply(0, 7, 1)), (R2, next.clone()), (R3, next)],
    );

    let mut primary = replica_with(R1, 3, Settings { batch: 2 * set(7, 1).size(), ..Settings::default() });
    for client in 4..=9 {
        let _ = primary.receive(CLIENTS, request_message(set(client, 1)));
    }
    for (commit, batch) in [(1, &[set(5, 1), set(6, 1)][..]), (3, &[set(7, 1), set(8, 1)]), (5, &[set(9, 1)])]
    {
        expect_sent(
            "the queue is sent in batches of at most `settings.batch` bytes, which is 2 requests here",
            &primary.receive(R2, prepare_ok(commit)),
            &[(R3, prepare(commit + batch.len() as u64, batch, commit))],
        );
    }
}

#[test]
fn part_a_repeated_request_is_executed_once() {
    let mut primary = replica(R1, 3);
    primary.receive(CLIENTS, request_message(set(7, 1)));
    expect_no(
        "(2) a duplicate of a request in progress is ignored",
        &primary.receive(CLIENTS, request_message(set(7, 1))),
        &["Reply"],
    );
    primary.receive(R2, prepare_ok(1));
    // The client has reconnected through another node.
    let again = primary.receive(NodeId(8), request_message(set(7, 1)));
    expect_sent(
        "a duplicate of an executed request gets the cached reply",
        &again,
        &[(NodeId(8), reply(0, 7, 1))],
    );
    expect_numbers("(2) a duplicate request is not logged again", &primary, 1, 1);

    // The queue ends with a reconfiguration, so `takes` admits no new request.
    primary.receive(CLIENTS, request_message(set(8, 1)));
    let operation = Operation::Reconfigure(Configuration::new([R1, R2]));
    primary.receive(CLIENTS, request_message(Request { client: ClientId(9), number: 1, operation }));
    expect_sent(
        "a duplicate of an executed request gets the cached reply even while the primary is busy",
        &primary.receive(CLIENTS, request_message(set(7, 1))),
        &[(CLIENTS, reply(0, 7, 1))],
    );
}

#[test]
fn part_a_outdated_client_request_is_ignored() {
    let mut primary = replica(R1, 3);
    for number in [1, 2] {
        primary.receive(CLIENTS, request_message(set(7, number)));
        primary.receive(R2, prepare_ok(number));
    }
    expect_no(
        "a request older than its client's latest is ignored",
        &primary.receive(CLIENTS, request_message(set(7, 1))),
        &["Reply"],
    );
    expect_numbers("(2) a duplicate request is not logged again", &primary, 2, 2);

    let mut table = ClientTable::<Store>::default();
    let look_up = |table: &ClientTable<Store>| [1, 2, 3, 4].map(|number| table.look_up(ClientId(7), number));
    let answer = Answer::Response("7.2".to_owned());
    table.begin(&set(7, 2));
    let expected = [Known::Old, Known::UnderWay, Known::New, Known::New];
    expect("`look_up` classifies requests 1 to 4 while 2 is in progress", expected, look_up(&table));
    table.finish(ClientId(7), 2, answer.clone());
    let expected = [Known::Old, Known::Answered(answer), Known::New, Known::New];
    expect("`look_up` classifies requests 1 to 4 after 2 was executed", expected, look_up(&table));
    table.begin(&set(7, 3));
    let expected = [Known::Old, Known::Old, Known::UnderWay, Known::New];
    expect("`look_up` classifies requests 1 to 4 while 3 is in progress", expected, look_up(&table));
    table.finish(ClientId(7), 3, Answer::Forgotten);
    let expected = [Known::Old, Known::Old, Known::Answered(Answer::Forgotten), Known::New];
    expect(
        "(2) request 3 still counts as executed when its result has been evicted",
        expected,
        look_up(&table),
    );
}

/// Admits, executes and drops random requests of one client, and compares the client table with a model.
fn check_client_table_follows_its_model() {
    let answer = |number: u64| Answer::Response(format!("7.{number}"));
    for seed in 0..50 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let mut table = ClientTable::<Store>::default();
        let mut steps = Vec::new();
        let mut executed = 0;
        let mut latest = 0;

        for _ in 0..8 {
            match random.below(5) {
                0 | 1 => {
                    latest += 1 + random.below(2);
                    table.begin(&set(7, latest));
                    steps.push(format!("begin {latest}"));
                }
                // A replica that catches up also executes requests that it has never admitted.
                2 | 3 => {
                    executed += 1 + random.below(2);
                    latest = latest.max(executed);
                    table.finish(ClientId(7), executed, answer(executed));
                    steps.push(format!("finish {executed}"));
                }
                _ => {
                    latest = executed;
                    table.restart([]);
                    steps.push("restart".to_owned());
                }
            }

            for number in 1..=latest + 2 {
                let expected = if number > latest {
                    Known::New
                } else if number < latest {
                    Known::Old
                } else if number == executed {
                    Known::Answered(answer(number))
                } else {
                    Known::UnderWay
                };
                let rule = format!("`look_up` classifies request {number} after: {}", steps.join(", "));
                expect(rule, expected, table.look_up(ClientId(7), number));
            }
            expect("each client numbers its requests separately", Known::New, table.look_up(ClientId(8), 1));
        }
    }
}

#[test]
fn part_a_overlapping_requests_of_restarted_client_execute_once() {
    let mut primary = busy_primary(1);
    // The client has restarted, and continues with its next request-number.
    primary.receive(CLIENTS, request_message(set(7, 2)));
    expect_no(
        "(2) a delayed duplicate of request 1 is ignored",
        &primary.receive(CLIENTS, request_message(set(7, 1))),
        &["Reply"],
    );
    primary.receive(R2, prepare_ok(1));
    primary.receive(R3, prepare_ok(1));
    expect_no(
        "(2) request 2 is still in progress after request 1 was executed",
        &primary.receive(CLIENTS, request_message(set(7, 2))),
        &["Reply"],
    );
    primary.receive(R2, prepare_ok(2));
    primary.receive(R3, prepare_ok(2));
    expect_numbers("(2) a duplicate request is not logged again", &primary, 2, 2);

    check_client_table_follows_its_model();
}

#[test]
fn part_a_request_dropped_by_a_full_queue_is_admitted_on_retry() {
    let mut primary = replica_with(R1, 3, Settings { checkpoint_bytes: usize::MAX, ..Settings::default() });
    for client in 0..20 {
        let command = Command::Set { key: "k".to_string(), value: "v".repeat(1 << 20) };
        let request = Request { client: ClientId(client), number: 1, operation: Operation::Command(command) };
        primary.receive(CLIENTS, request_message(request));
    }
    // The queue now holds more than 16 MiB, so this request is not admitted.
    primary.receive(CLIENTS, request_message(set(99, 1)));
    expect_op_number("requests stay in the queue while a Prepare is in flight", &primary, 1);
    let mut answers = Vec::new();
    for op in 1..=20 {
        answers.extend(messages(&primary.receive(R2, prepare_ok(op))));
        answers.extend(messages(&primary.receive(CLIENTS, request_message(set(99, 1)))));
    }
    let replies =
        answers.iter().filter(|(_, message)| matches!(message, Message::Reply { client: ClientId(19), .. }));
    expect("a request that finds the queue full is not admitted, and gets no reply", 0, replies.count());
    assert!(
        answers.contains(&(CLIENTS, reply(0, 99, 1))),
        "rule broken: a request that was not admitted counts as new when it is retransmitted\n  expected: a Reply to request 1 of client 99\n  got: no such Reply after 20 retransmissions"
    );
}

#[test]
fn part_a_sent_or_acknowledged_request_survives_a_crash() {
    let settings = log_on_disk();
    let mut primary = replica_with(R1, 3, settings);
    let mut backup = replica_with(R2, 3, settings);
    let mut sent = primary.receive(CLIENTS, request_message(set(7, 1)));
    sent.extend(backup.receive(R1, prepare(1, &[set(7, 1)], 0)));
    expect_durable("the log is persisted before a Prepare or PrepareOk is sent", &sent);
    for replica in [&mut primary, &mut backup] {
        replica.crash_and_restart(DiskOutcome::LoseUnsynced);
        expect_numbers(
            "with log_on_disk, the primary and the backup keep a request across a crash",
            replica,
            1,
            0,
        );
    }

    let mut alone = replica_with(R1, 1, settings);
    let sent = alone.receive(CLIENTS, request_message(set(7, 1)));
    expect_durable("a group of one persists a request before it replies", &sent);
    alone.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_op_number("with log_on_disk, a group of one keeps a request across a crash", &alone, 1);
}

#[test]
fn part_a_clients_with_equal_request_numbers_get_own_replies() {
    let mut primary = replica(R1, 3);
    let seven = NodeId(7);
    let eight = NodeId(8);
    primary.receive(seven, request_message(set(7, 1)));
    primary.receive(eight, request_message(set(8, 1)));
    let rule = "clients that use the same request-number each get their own reply";
    expect_sent(rule, &primary.receive(R2, prepare_ok(1)), &[(seven, reply(0, 7, 1))]);
    expect_sent(rule, &primary.receive(R2, prepare_ok(2)), &[(eight, reply(0, 8, 1))]);

    // Client 7 restarts on another node while its request 2 is in progress.
    primary.receive(seven, request_message(set(7, 2)));
    primary.receive(CLIENTS, request_message(set(7, 3)));
    let mut sent = primary.receive(R2, prepare_ok(3));
    sent.extend(primary.receive(R2, prepare_ok(4)));
    let is_redirected =
        sent.iter().any(|sent| sent.to == CLIENTS) && sent.iter().all(|sent| sent.to != seven);
    let rule = "`addresses` has the node from which a client's latest request has arrived";
    expect_that(rule, "a Reply to node 9, and none to node 7", is_redirected, &sent);
}

#[test]
fn part_a_backup_does_not_log_a_prepare_after_a_gap() {
    let mut backup = replica(R2, 3);
    // Announce a later epoch, so that the provided code sends a GetState. While that is outstanding,
    // `fetch_state` returns early, so this test does not need Part C to be solved.
    backup.receive(R3, Message::StartEpoch { view: view(0).next_epoch() });
    let sent = backup.receive(R1, prepare(2, &[set(7, 2)], 0));
    expect_no_acknowledgment_after(
        "a backup that lacks operation 1 does not acknowledge operation 2",
        &sent,
        0,
    );
    expect_numbers("a backup does not log a request after a gap", &backup, 0, 0);
    backup.receive(R1, prepare_up_to(1, 0));
    backup.receive(R1, Message::Commit { view: view(0), commit: 2 });
    expect_numbers(
        "a Commit beyond the end of the log executes the operations before the gap",
        &backup,
        1,
        1,
    );
}
