//! Part E: checkpoints and log compaction.

mod group;

use group::*;
use simnet::rule::expect;
use simnet::{Campaign, DiskOutcome, Solo, this_test};
use vsr::client_table::Known;
use vsr::log::Log;
use vsr::rules::coverage_goal;
use vsr::setup::{Node, Storms, test_case};
use vsr::store::Store;
use vsr::{ClientId, Configuration, Settings};

/// Returns the primary of 3 replicas after it has executed requests 1 to `last` of client 7, with a
/// checkpoint every 10 operations.
fn primary_after(last: u64) -> Solo<Node> {
    let mut primary = replica_with(R1, 3, Settings { checkpoint: 10, ..Settings::default() });
    for number in 1..=last {
        primary.receive(CLIENTS, request_message(set(7, number)));
        primary.receive(R2, Message::PrepareOk { view: view(0), op: number });
    }
    primary
}

/// Returns the log with which `replica` answers a `GetState` for the operations after `op`.
fn state_after(replica: &mut Solo<Node>, op: u64) -> Log<Store> {
    let sent = replica.receive(R3, Message::GetState { view: view(0), op });
    match expect_message("a GetState is answered", &sent, R3, "NewState") {
        Message::NewState { log, .. } => log,
        other => unreachable!("{other:?} is not a NewState"),
    }
}

/// Checks which operations `log` stores, and the op-number of its checkpoint.
#[track_caller]
fn expect_log(rule: &str, log: &Log<Store>, start: u64, end: u64, checkpoint: Option<u64>) {
    let describe = |start: u64, end: u64, checkpoint: Option<u64>| {
        let checkpoint =
            checkpoint.map_or("no checkpoint".to_owned(), |op| format!("a checkpoint at op {op}"));
        format!("operations {} to {end}, and {checkpoint}", start + 1)
    };
    let expected = describe(start, end, checkpoint);
    let got = describe(log.start(), log.op_number(), log.checkpoint().map(|checkpoint| checkpoint.op));
    assert!(got == expected, "rule broken: {rule}\n  expected: {expected}\n  got: {got}");
}

/// Checks checkpoints that are taken in view 1, and early, because the requests have reached `checkpoint_bytes`.
fn check_early_checkpoints_in_a_later_view() {
    let settings = Settings { checkpoint_bytes: 3 * set(7, 1).size(), ..Settings::default() };
    let mut backup = replica_with(R1, 3, settings);
    backup.receive(R2, Message::StartView { view: view(1), log: log(7, 9), commit: 9 });

    let sent = backup.receive(R3, Message::GetState { view: view(1), op: 0 });
    let Message::NewState { log, .. } = expect_message("a GetState is answered", &sent, R3, "NewState")
    else {
        unreachable!("the message is a NewState")
    };

    expect_log(
        "after checkpoints at ops 3, 6 and 9, the log starts after the previous one",
        &log,
        6,
        9,
        Some(9),
    );
    let checkpoint = log.checkpoint().expect("the log has a checkpoint");
    expect(
        "(4) the `epoch` of a checkpoint is view 0, even if it is taken in view 1",
        view(0),
        checkpoint.epoch,
    );
    expect(
        "a checkpoint has the whole configuration",
        &Configuration::new([R1, R2, R3]),
        &checkpoint.configuration,
    );
}

/// The primary takes the checkpoint at op 20 while a request of client 8 is in its queue. Unlike a backup, it must have
/// recorded that request as in progress.
fn check_primary_checkpoints_only_executed_requests() {
    let mut primary = primary_after(19);
    primary.receive(CLIENTS, request_message(set(7, 20)));
    primary.receive(CLIENTS, request_message(set(8, 1)));

    primary.receive(R2, Message::PrepareOk { view: view(0), op: 20 });

    let log = state_after(&mut primary, 0);
    expect_log(
        "a checkpoint is taken at the commit-number, although a request waits",
        &log,
        10,
        21,
        Some(20),
    );
    let got = log.checkpoint().map(|checkpoint| checkpoint.clients.look_up(ClientId(8), 1));
    let rule =
        "the client table of the primary's checkpoint lacks the request of client 8, which is not executed";
    expect(rule, Some(Known::New), got);
}

#[test]
fn part_e_log_keeps_one_interval_before_the_checkpoint() {
    let mut primary = primary_after(25);
    let whole = state_after(&mut primary, 0);
    expect_log(
        "the checkpoint at op 20 keeps the log after the previous checkpoint",
        &whole,
        10,
        25,
        Some(20),
    );
    let end = state_after(&mut primary, 12);
    expect_log("a replica that is slightly behind gets no checkpoint", &end, 12, 25, None);

    let mut backup = replica_with(R2, 3, Settings { checkpoint: 10, ..Settings::default() });
    backup.receive(R1, prepare_up_to(12, 10));
    let log = state_after(&mut backup, 0);
    expect_log("the first checkpoint drops no operations", &log, 0, 12, None);
    backup.receive(R1, prepare_up_to(22, 20));
    let log = state_after(&mut backup, 0);
    expect_log(
        "a checkpoint is taken at the commit-number, not at the end of the log",
        &log,
        10,
        22,
        Some(20),
    );
    let got = log.checkpoint().map(|checkpoint| checkpoint.clients.look_up(ClientId(7), 22));
    expect("the client table of a checkpoint lacks request 22, which is not executed", Some(Known::New), got);

    check_primary_checkpoints_only_executed_requests();
    check_early_checkpoints_in_a_later_view();
}

/// Checks a backup of view 1 that already has an older state. No operation follows the checkpoint.
fn check_checkpoint_replaces_an_older_state() {
    let settings = Settings { checkpoint: 10, ..log_on_disk() };
    let mut backup = replica_with(R3, 3, settings);
    backup.receive(R2, Message::StartView { view: view(1), log: log(7, 12), commit: 12 });
    let state = state_after(&mut primary_after(30), 12);

    backup.receive(R2, Message::NewState { view: view(1), log: state, commit: 30, changing: false });
    let rule = "(1) a checkpoint replaces the service and the commit-number, and leaves the view unchanged";
    expect_numbers(rule, &backup, 30, 30);
    expect_executed(rule, &backup, &log(7, 30), 30);
    expect_status(rule, &backup, "backup in view 0.1");

    backup.crash_and_restart(DiskOutcome::LoseUnsynced);
    let rule = "(1) a replica with its log on disk restarts from its checkpoint";
    expect_numbers(rule, &backup, 30, 30);
    expect_executed(rule, &backup, &log(7, 30), 30);
    expect_status(rule, &backup, "backup in view 0.1");
}

#[test]
fn part_e_lagging_replica_catches_up_from_a_checkpoint() {
    let mut primary = primary_after(25);
    let log = state_after(&mut primary, 0);
    let mut backup = replica(R3, 3);
    backup.receive(R1, Message::Commit { view: view(0), commit: 25 });
    backup.receive(R1, Message::NewState { view: view(0), log, commit: 25, changing: false });
    expect_numbers("a replica restores the checkpoint and executes the rest of the log", &backup, 25, 25);
    let Node::Replica(backup) = backup.process() else { panic!("the node is a replica") };
    let Node::Replica(primary) = primary.process() else { panic!("the node is a replica") };
    let expected = primary.service();
    let got = backup.service();
    assert!(
        got == expected,
        "rule broken: (1) a restored service has the primary's state\n  expected: {expected:?}\n  got: {got:?}"
    );

    check_checkpoint_replaces_an_older_state();
}

/// The primary takes the checkpoint at op 10 while a request of client 8 is in its queue.
fn check_checkpoint_leaves_the_client_table_unchanged() {
    let mut primary = primary_after(9);
    primary.receive(CLIENTS, request_message(set(7, 10)));
    primary.receive(CLIENTS, request_message(set(8, 1)));
    primary.receive(R2, Message::PrepareOk { view: view(0), op: 10 });

    primary.receive(CLIENTS, request_message(set(8, 1)));
    primary.receive(R2, Message::PrepareOk { view: view(0), op: 11 });
    expect_numbers("(2) a request stays in progress while the primary takes a checkpoint", &primary, 11, 11);

    let sent = primary.receive(CLIENTS, request_message(set(7, 10)));
    expect_sent("(2) a result stays cached after a checkpoint", &sent, &[(CLIENTS, reply(0, 7, 10))]);
}

#[test]
fn part_e_request_before_the_checkpoint_is_not_executed_again() {
    let mut primary = primary_after(20);
    let log = state_after(&mut primary, 0);
    // R2 executes only the first two requests, catches up from the checkpoint, and then becomes the primary.
    let mut next = replica(R2, 3);
    next.receive(R1, prepare_up_to(2, 1));
    next.receive(R1, Message::Commit { view: view(0), commit: 20 });
    next.receive(R1, Message::NewState { view: view(0), log: log.clone(), commit: 20, changing: false });
    next.receive(R3, Message::StartViewChange { view: view(1) });
    next.receive(R3, Message::DoViewChange { view: view(1), last_normal: view(0), log, commit: 20 });
    let sent = next.receive(CLIENTS, request_message(set(7, 20)));
    expect_sent("(2) the client table is part of the checkpoint", &sent, &[(CLIENTS, reply(1, 7, 20))]);

    check_checkpoint_leaves_the_client_table_unchanged();
}

#[test]
fn part_e_keeps_all_rules_with_a_short_log() {
    Campaign::new(this_test!())
        .seeds(1_500)
        .reaching(&[
            coverage_goal::CHECKPOINT,
            coverage_goal::RECOVERED,
            coverage_goal::TAIL,
            coverage_goal::AGAIN,
        ])
        .reaching_often(20, &[coverage_goal::AGAIN_TAKEN])
        .firing(&["crash"])
        .run(|trial| test_case(trial.seed, Storms::WithCheckpoints).check_safety(trial));
}
