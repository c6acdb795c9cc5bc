//! Part D: recovery from a crash that erases the log.

mod group;

use group::*;
use simnet::rule::expect_that;
use simnet::{Campaign, DiskOutcome, NodeId, Observe, Solo, this_test};
use vsr::Settings;
use vsr::log::Log;
use vsr::node::Sight;
use vsr::rules::coverage_goal;
use vsr::setup::{Node, Storms, test_case};
use vsr::store::Store;

/// Returns a backup that logged one operation and then restarted, and the nonce of its recovery.
fn crashed(me: NodeId, replicas: u32) -> (Solo<Node>, u64) {
    let mut replica = replica(me, replicas);
    replica.receive(R1, Message::Prepare { view: view(0), op: 1, requests: vec![set(7, 1)], commit: 0 });
    let nonce = restart(&mut replica);
    (replica, nonce)
}

fn restart(replica: &mut Solo<Node>) -> u64 {
    let sent = replica.crash_and_restart(DiskOutcome::LoseUnsynced);
    match sent.first().map(|sent| &sent.message) {
        Some(Message::Recovery { nonce, .. }) => *nonce,
        other => panic!(
            "rule broken: a replica that has lost its log starts a recovery\n  expected: a Recovery message\n  got: {other:?}"
        ),
    }
}

fn response(number: u32, nonce: u64, state: Option<(Log<Store>, u64)>) -> Message {
    Message::RecoveryResponse { view: view(number), nonce, state }
}

/// Checks that the replica is still recovering, and has adopted no log.
#[track_caller]
fn expect_recovering(rule: &str, replica: &Solo<Node>) {
    let got = replica.process().view();
    let holds = matches!(got, Sight::Replica { status: "recovering", op: 0, .. });
    expect_that(rule, "the status is recovering, and the log is empty", holds, got);
}

#[test]
fn part_d_recovering_replica_ignores_protocol_messages() {
    let (mut backup, _) = crashed(R3, 3);
    let prepare = Message::Prepare { view: view(0), op: 1, requests: vec![set(7, 1)], commit: 0 };
    expect_no("a recovering replica ignores a Prepare", &backup.receive(R1, prepare), &["PrepareOk"]);
    let start_view_change = Message::StartViewChange { view: view(1) };
    expect_no(
        "a recovering replica ignores a StartViewChange",
        &backup.receive(R2, start_view_change),
        &["StartViewChange", "DoViewChange"],
    );
    let recovery = Message::Recovery { nonce: 1, view: view(0) };
    expect_no(
        "a recovering replica ignores another replica's Recovery",
        &backup.receive(R2, recovery),
        &["RecoveryResponse"],
    );
    backup.receive(R2, Message::Recovery { nonce: 2, view: view(1) });
    expect_recovering("a recovering replica does not start the view change of a later Recovery", &backup);
}

/// Checks the responses of a backup that has a log, and of a primary whose log is empty or longer than one batch.
fn check_response_depends_only_on_the_role() {
    let recovery = Message::Recovery { nonce: 5, view: view(0) };
    let mut backup = replica(R3, 3);
    backup.receive(R2, Message::StartView { view: view(1), log: log(7, 2), commit: 1 });
    for from in [R1, R2] {
        let rule = "a backup answers any replica's Recovery with its own view, and no log";
        expect_sent(rule, &backup.receive(from, recovery.clone()), &[(from, response(1, 5, None))]);
    }

    for last in [0, 3] {
        let mut primary = replica_with(R1, 3, Settings { batch: set(7, 1).size(), ..Settings::default() });
        for number in 1..=last {
            primary.receive(CLIENTS, request_message(set(7, number)));
            primary.receive(R2, Message::PrepareOk { view: view(0), op: number });
        }
        expect_sent(
            &format!(
                "the primary answers a Recovery with its whole log (here: {last} requests, in batches of 1)"
            ),
            &primary.receive(R3, recovery.clone()),
            &[(R3, response(0, 5, Some((log(7, last), last))))],
        );
    }
}

#[test]
fn part_d_only_the_primary_answers_recovery_with_its_log() {
    let recovery = Message::Recovery { nonce: 5, view: view(0) };
    let mut backup = replica(R2, 3);
    expect_sent(
        "a backup answers a Recovery with its view but no log",
        &backup.receive(R3, recovery.clone()),
        &[(R3, response(0, 5, None))],
    );
    let mut primary = replica(R1, 3);
    primary.receive(CLIENTS, request_message(set(7, 1)));
    let sent = primary.receive(R3, recovery);
    expect_sent(
        "the primary answers a Recovery with its whole log",
        &sent,
        &[(R3, response(0, 5, Some((log(7, 1), 0))))],
    );
    // R1 is also the primary of view 3, but that view's log has not been selected yet.
    primary.receive(R2, Message::StartViewChange { view: view(3) });
    let recovery = Message::Recovery { nonce: 6, view: view(0) };
    expect_no(
        "(4) a Recovery is ignored during a view change",
        &primary.receive(R3, recovery),
        &["RecoveryResponse"],
    );

    let recovery = Message::Recovery { nonce: 7, view: view(0) };
    let mut primary = replica(R2, 3);
    primary.receive(R3, Message::StartViewChange { view: view(1) });
    primary.receive(
        R3,
        Message::DoViewChange { view: view(1), last_normal: view(0), log: log(7, 2), commit: 1 },
    );
    expect_sent(
        "a Recovery with an earlier view is answered with the current view, the log and the commit-number",
        &primary.receive(R1, recovery.clone()),
        &[(R1, response(1, 7, Some((log(7, 2), 1))))],
    );
    let mut alone = replica_with(R1, 1, short_messages());
    for number in 1..=30 {
        let _ = alone.receive(CLIENTS, request_message(set(7, number)));
    }
    expect_chunks(&alone.receive(R2, recovery), R2, "RecoveryResponse");

    check_response_depends_only_on_the_role();
}

/// Checks that exactly f + 1 responses complete a recovery, if the primary's comes first and whatever its log is.
fn check_recovery_ends_with_the_last_needed_response() {
    for (replicas, needed) in [(2, 1), (3, 2), (4, 2), (5, 3)] {
        for last in [0, 2] {
            let me = NodeId(replicas - 1);
            let mut backup = replica(me, replicas);
            let nonce = restart(&mut backup);
            let rule = format!(
                "recovery in a group of {replicas} needs {needed} responses (here: a log of {last} requests)"
            );

            backup.receive(R1, response(0, nonce, Some((log(7, last), last))));
            for from in 1..needed {
                expect_recovering(&rule, &backup);
                backup.receive(NodeId(from), response(0, nonce, None));
            }

            expect_status(&rule, &backup, "backup in view 0.0");
            expect_numbers(&rule, &backup, last, last);
        }
    }

    let mut primary = replica(R1, 3);
    let nonce = restart(&mut primary);
    for from in [R2, R3] {
        primary.receive(from, response(0, nonce, None));
    }
    expect_recovering(
        "(4) a primary that has lost its log waits until another replica has replaced it",
        &primary,
    );
}

#[test]
fn part_d_recovery_waits_for_the_log_of_the_latest_primary() {
    let (mut backup, nonce) = crashed(R5, 5);
    backup.receive(R1, response(0, nonce, Some((log(7, 9), 9))));
    expect_recovering("recovery needs 3 responses, and has 1", &backup);
    backup.receive(R3, response(1, nonce, None));
    expect_recovering("recovery needs 3 responses, and has 2", &backup);
    backup.receive(R4, response(1, nonce, None));
    expect_recovering("recovery needs the log of the latest view's primary", &backup);
    backup.receive(R2, response(1, nonce, Some((log(8, 2), 1))));
    expect_status("a recovered replica enters the latest view", &backup, "backup in view 0.1");
    expect_numbers("a recovered replica has the state of the latest view's primary", &backup, 2, 1);
    expect_executed("a recovered replica executes the committed operations", &backup, &log(8, 2), 1);
    restart(&mut backup);
    expect_status(
        "(6) the view that a replica has recovered into survives a crash",
        &backup,
        "recovering in view 0.1",
    );

    // The role of primary rotates, so R1 is the primary of both view 0 and view 5.
    let (mut backup, nonce) = crashed(R5, 5);
    backup.receive(R1, response(0, nonce, Some((log(7, 9), 9))));
    backup.receive(R3, response(5, nonce, None));
    backup.receive(R4, response(5, nonce, None));
    expect_recovering("the log that r1 sent in view 0 does not count for view 5", &backup);
    backup.receive(R1, response(5, nonce, Some((log(8, 2), 1))));
    expect_numbers("a response from a later view replaces the sender's earlier one", &backup, 2, 1);

    let (mut backup, nonce) = crashed(R5, 5);
    for _ in 0..3 {
        backup.receive(R1, response(0, nonce, Some((log(7, 1), 1))));
    }
    backup.receive(R3, response(0, nonce, None));
    expect_recovering("duplicate responses count once, and 2 are not enough in a group of 5", &backup);
    backup.receive(R3, response(1, nonce, None));
    backup.receive(R3, response(0, nonce, None));
    backup.receive(R4, response(0, nonce, None));
    expect_recovering("a delayed response does not replace the sender's response from a later view", &backup);

    let (mut backup, nonce) = crashed(R5, 5);
    backup.receive(R1, response(0, nonce, Some((log(7, 1), 1))));
    backup.receive(R3, response(0, nonce, None));
    backup.receive(R4, response(1, nonce, None));
    expect_recovering("the last of the 3 responses shows that r1 is no longer the primary", &backup);

    check_recovery_ends_with_the_last_needed_response();
}

#[test]
fn part_d_recovery_responses_with_an_old_nonce_are_ignored() {
    let (mut backup, first) = crashed(R3, 3);
    let second = restart(&mut backup);
    expect_that(
        "each recovery has a different nonce",
        &format!("any nonce but {first}"),
        second != first,
        second,
    );
    backup.receive(R1, response(0, first, Some((log(7, 1), 1))));
    backup.receive(R2, response(0, first, None));
    expect_numbers("responses with the nonce of an earlier recovery are ignored", &backup, 0, 0);
    backup.receive(R1, response(0, second, Some((log(7, 2), 1))));
    expect_recovering("a backup's response to an earlier recovery does not count toward f + 1", &backup);

    let (mut backup, first) = crashed(R3, 3);
    let second = restart(&mut backup);
    backup.receive(R2, response(0, second, None));
    backup.receive(R1, response(0, first, Some((log(7, 1), 1))));
    expect_recovering(
        "(4) the primary's response to an earlier recovery may lack acknowledged requests",
        &backup,
    );

    let responses = [(R2, response(0, second, None)), (R1, response(0, second, Some((log(7, 2), 1))))];
    for (from, message) in responses.clone() {
        backup.receive(from, message);
    }
    backup.receive(R1, Message::Prepare { view: view(0), op: 3, requests: vec![set(7, 3)], commit: 2 });
    for (from, message) in responses {
        backup.receive(from, message);
    }
    expect_numbers("(4) duplicate responses are ignored once the recovery is complete", &backup, 3, 2);
}

#[test]
fn part_d_replica_never_recovers_into_an_earlier_view() {
    let mut backup = replica(R3, 3);
    backup.receive(R2, Message::StartViewChange { view: view(1) });
    let nonce = restart(&mut backup);
    backup.receive(R1, response(0, nonce, Some((log(7, 1), 0))));
    backup.receive(R2, response(0, nonce, None));
    expect_recovering("(6) a replica that has joined view 1 does not recover into view 0", &backup);
    expect_numbers("(6) a replica that has joined view 1 does not adopt the log of view 0", &backup, 0, 0);
    backup.receive(R1, response(1, nonce, None));
    backup.receive(R2, response(1, nonce, Some((log(7, 1), 0))));
    expect_numbers("the recovery completes once view 1 has started", &backup, 1, 0);
}

#[test]
fn part_d_recovery_with_a_later_view_starts_a_view_change() {
    let mut backup = replica(R2, 3);
    let sent = backup.receive(R3, Message::Recovery { nonce: 5, view: view(1) });
    let start_view_change = Message::StartViewChange { view: view(1) };
    expect_sent(
        "a Recovery with a later view starts the change to that view",
        &sent,
        &[(R1, start_view_change.clone()), (R3, start_view_change)],
    );

    for (me, role) in [(R1, "the primary"), (R2, "a backup")] {
        let mut replica = replica(me, 3);
        let sent = replica.receive(R3, Message::Recovery { nonce: 5, view: view(4) });
        let rule =
            format!("{role} starts the change to exactly the view of a later Recovery, instead of replying");
        expect_status(&rule, &replica, "view change in view 0.4");
        expect_no(&rule, &sent, &["RecoveryResponse"]);
    }
}

#[test]
fn part_d_keeps_all_rules_through_crashes() {
    Campaign::new(this_test!())
        .seeds(1_500)
        .reaching(&[
            coverage_goal::VIEW,
            coverage_goal::TAIL,
            coverage_goal::TRANSFER,
            coverage_goal::RECOVERED,
        ])
        .reaching_often(20, &[coverage_goal::AGAIN_TAKEN])
        .reaching_often(3, &[coverage_goal::RIVALS, coverage_goal::OLD_ANSWERS])
        .firing(&["crash", "crash_amid"])
        .run(|trial| test_case(trial.seed, Storms::WithCrashes).check_safety(trial));
}
