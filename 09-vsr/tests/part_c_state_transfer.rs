//! Part C: state transfer, and the first storms.

mod group;

use group::crash::expect_log_is_stored_before_view;
use group::*;
use simnet::{Campaign, DiskOutcome, this_test};
use vsr::log::Log;
use vsr::rules::coverage_goal;
use vsr::setup::{Storms, test_case};

fn get_state(number: u32, op: u64) -> Message {
    Message::GetState { view: view(number), op }
}

fn new_state(number: u32, log: Log<vsr::store::Store>, commit: u64) -> Message {
    Message::NewState { view: view(number), log, commit, changing: false }
}

/// Checks gaps of 1 and 3 operations, after an empty log and after one with an uncommitted request.
fn check_any_gap_is_fetched() {
    for last in [0, 1] {
        for commit in [last + 1, last + 3] {
            let requests = vec![set(7, commit + 1)];
            let prepare = Message::Prepare { view: view(0), op: commit + 1, requests, commit };
            for message in [Message::Commit { view: view(0), commit }, prepare] {
                let mut backup = replica(R2, 3);
                if last > 0 {
                    backup.receive(R1, prepare_up_to(last, 0));
                }

                let rule =
                    format!("a backup whose log ends at op {last} calls `fetch_state` for {message:?}");
                expect_sent(&rule, &backup.receive(R1, message), &[(R1, get_state(0, last))]);
            }
        }
    }
}

#[test]
fn part_c_backup_fetches_missing_operations_after_a_gap() {
    let mut backup = replica(R2, 3);
    let second = Message::Prepare { view: view(0), op: 2, requests: vec![set(7, 2)], commit: 1 };
    let rule = "a backup that lacks operation 1 sends GetState, and does not acknowledge operation 2";
    let sent = backup.receive(R1, second);
    expect_sent(rule, &sent, &[(R1, get_state(0, 0))]);
    expect_no_acknowledgment_after(rule, &sent, 0);
    backup.receive(R1, new_state(0, log(7, 2), 1));
    expect_numbers("a backup adopts the log and the commit-number of a NewState", &backup, 2, 1);
    let commit = Message::Commit { view: view(0), commit: 3 };
    expect_sent(
        "a Commit beyond the end of the log triggers a GetState",
        &backup.receive(R1, commit),
        &[(R1, get_state(0, 2))],
    );
    backup.receive(R3, new_state(0, log(7, 3).after(2), 3));
    expect_numbers("a NewState of the same view may start at the end of the log", &backup, 3, 3);

    let mut backup = replica_with(R2, 3, log_on_disk());
    backup.receive(R1, prepare_up_to(2, 0));
    let sent = backup.receive(
        R1,
        Message::Prepare { view: view(0), op: 5, requests: vec![set(7, 4), set(7, 5)], commit: 3 },
    );
    expect_sent("a gap before a batch is fetched from the end of the log", &sent, &[(R1, get_state(0, 2))]);
    // This reply answers an earlier GetState.
    let sent = backup.receive(R1, new_state(0, log(7, 5).after(1), 3));
    let rule = "a NewState of the same view may overlap the log, and may have uncommitted requests";
    expect_numbers(rule, &backup, 5, 3);
    expect_executed(rule, &backup, &log(7, 5), 3);
    expect_durable("a fetched log is persisted before it is acknowledged", &sent);
    backup.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_op_number("with log_on_disk, a fetched log survives a crash", &backup, 5);

    check_any_gap_is_fetched();
}

#[test]
fn part_c_uncommitted_entries_are_kept_until_new_state_arrives() {
    let mut backup = replica(R1, 5);
    backup.receive(CLIENTS, request_message(set(7, 1)));
    let sent = backup.receive(R2, Message::Commit { view: view(1), commit: 0 });
    expect_sent("a GetState for a later view starts at the commit-number", &sent, &[(R2, get_state(1, 0))]);
    let prepare = Message::Prepare { view: view(1), op: 2, requests: vec![set(8, 2)], commit: 0 };
    let rule = "(1) a replica does not take part in a later view until it has that view's log";
    expect_no(rule, &backup.receive(R2, prepare), &["PrepareOk"]);
    // The reply is lost, and the change to view 2 starts. That view may need this replica's entry.
    backup.receive(R4, Message::StartViewChange { view: view(2) });
    let sent = backup.receive(R5, Message::StartViewChange { view: view(2) });
    let report = Message::DoViewChange { view: view(2), last_normal: view(0), log: log(7, 1), commit: 0 };
    expect_sent(
        "(4) a replica keeps its uncommitted entries until the NewState arrives",
        &sent,
        &[(R3, report)],
    );

    let mut backup = replica(R3, 3);
    backup.receive(R1, prepare_up_to(2, 1));
    backup.receive(R2, Message::StartViewChange { view: view(1) });
    expect_sent(
        "a GetState for a view that the replica has joined, but not entered, starts at the commit-number",
        &backup.receive(R2, Message::Commit { view: view(1), commit: 1 }),
        &[(R2, get_state(1, 1))],
    );
    backup.receive(R2, new_state(1, log(7, 1).after(1), 1));
    let rule = "a replica that missed the StartView enters the view with the log of a NewState";
    expect_status(rule, &backup, "backup in view 0.1");
    expect_op_number(rule, &backup, 1);

    // The suffix in this DoViewChange starts after operation 2, and R2 knows only that operation 1 is committed.
    let mut primary = replica(R2, 3);
    primary.receive(R1, prepare_up_to(2, 1));
    let report =
        Message::DoViewChange { view: view(4), last_normal: view(2), log: log(7, 3).after(2), commit: 3 };
    expect_sent(
        "a GetState goes to `from`, which need not be the primary of the view",
        &primary.receive(R3, report),
        &[(R3, get_state(4, 1))],
    );
}

/// Checks that a NewState of a later view replaces the log of a replica in any role, however long the new log is.
fn check_later_state_replaces_any_log() {
    for last in [0, 1, 2] {
        let mut old_primary = replica(R1, 3);
        old_primary.receive(CLIENTS, request_message(set(7, 1)));
        let mut changing = replica(R3, 3);
        changing.receive(R1, prepare_up_to(1, 0));
        changing.receive(R2, Message::StartViewChange { view: view(1) });

        for (role, mut replica) in
            [("the old primary", old_primary), ("a replica that is changing to view 1", changing)]
        {
            let rule =
                format!("(1) {role} replaces its 1 uncommitted request with the {last} requests of view 4");
            replica.receive(R2, Message::Commit { view: view(4), commit: 0 });
            replica.receive(R2, new_state(4, log(8, last), 0));
            expect_status(&rule, &replica, "backup in view 0.4");
            expect_numbers(&rule, &replica, last, 0);
            replica.receive(R2, Message::Commit { view: view(4), commit: last });
            expect_executed(&rule, &replica, &log(8, last), last);
        }
    }
}

#[test]
fn part_c_log_of_a_later_view_replaces_what_was_not_committed() {
    let mut backup = replica(R3, 3);
    let requests = vec![set(7, 1), set(7, 2), set(7, 3)];
    backup.receive(R1, Message::Prepare { view: view(0), op: 3, requests, commit: 1 });
    backup.receive(R2, Message::Commit { view: view(1), commit: 2 });
    let mut later = log(7, 1);
    later.push(set(8, 1));
    backup.receive(R2, new_state(1, later.after(1), 2));
    expect_numbers("(1) the log of a later view replaces all uncommitted entries", &backup, 2, 2);
    expect_executed("(1) the log of a later view replaces all uncommitted entries", &backup, &later, 2);
    expect_status("a replica enters the view of a NewState", &backup, "backup in view 0.1");
    let sent = backup.receive(R2, Message::Commit { view: view(1), commit: 3 });
    expect_sent("a replica that has entered a view can fetch state again", &sent, &[(R2, get_state(1, 2))]);

    expect_log_is_stored_before_view(R3, &[(R2, new_state(1, log(7, 2), 0))], 1, &log(7, 2));

    check_later_state_replaces_any_log();
}

#[test]
fn part_c_get_state_is_answered_only_in_the_requested_view() {
    let mut backup = replica(R2, 3);
    backup.receive(R1, Message::Prepare { view: view(0), op: 1, requests: vec![set(7, 1)], commit: 0 });
    expect_sent(
        "a normal replica answers a GetState for its view",
        &backup.receive(R3, get_state(0, 0)),
        &[(R3, new_state(0, log(7, 1), 0))],
    );
    expect_no("a GetState for a later view is ignored", &backup.receive(R3, get_state(1, 0)), &["NewState"]);
    backup.receive(R3, Message::StartViewChange { view: view(1) });
    expect_no(
        "a GetState is ignored during a view change",
        &backup.receive(R3, get_state(1, 0)),
        &["NewState"],
    );
    backup.receive(
        R3,
        Message::DoViewChange { view: view(1), last_normal: view(0), log: log(7, 1), commit: 0 },
    );
    expect_sent(
        "a GetState is answered once the view has started",
        &backup.receive(R3, get_state(1, 0)),
        &[(R3, new_state(1, log(7, 1), 0))],
    );
    expect_sent(
        "a GetState is answered even if no operation follows, because its sender needs the reply to enter the view",
        &backup.receive(R1, get_state(1, 1)),
        &[(R1, new_state(1, log(7, 1).after(1), 0))],
    );
    expect_no(
        "a GetState for an earlier view is ignored",
        &backup.receive(R3, get_state(0, 0)),
        &["NewState"],
    );

    let mut backup = replica_with(R2, 3, short_messages());
    backup.receive(R1, prepare_up_to(30, 29));
    expect_sent(
        "a NewState has the whole log after the requested op-number, and the commit-number",
        &backup.receive(R3, get_state(0, 28)),
        &[(R3, new_state(0, log(7, 30).after(28), 29))],
    );
    expect_chunks(&backup.receive(R3, get_state(0, 0)), R3, "NewState");

    let mut recovering = replica(R2, 3);
    recovering.crash_and_restart(DiskOutcome::LoseUnsynced);
    let sent = recovering.receive(R3, get_state(0, 0));
    expect_no("(4) a replica that has lost its log ignores a GetState", &sent, &["NewState"]);
}

#[test]
fn part_c_stale_new_state_is_ignored() {
    let mut backup = replica(R2, 3);
    let requests = vec![set(7, 1), set(7, 2)];
    backup.receive(R1, Message::Prepare { view: view(0), op: 2, requests, commit: 0 });
    backup.receive(R1, new_state(0, log(7, 1), 0));
    expect_numbers("a delayed NewState does not shorten the log", &backup, 2, 0);
    backup.receive(R1, new_state(0, log(7, 4).after(3), 0));
    expect_numbers("a NewState that would leave a gap is ignored", &backup, 2, 0);
    backup.receive(R3, new_state(2, log(8, 3).after(1), 0));
    let rule = "(1) a NewState of a later view is ignored if it starts after the commit-number";
    expect_status(rule, &backup, "backup in view 0.0");
    expect_op_number(rule, &backup, 2);
    backup.receive(R3, Message::StartViewChange { view: view(2) });
    backup.receive(R1, new_state(0, log(7, 3), 0));
    let rule = "(6) a NewState of an earlier view is ignored";
    expect_status(rule, &backup, "view change in view 0.2");
    expect_op_number(rule, &backup, 2);
    backup.receive(R3, new_state(2, log(8, 3).after(1), 0));
    let rule =
        "(1) a replica that has only joined a view ignores a NewState that starts after its commit-number";
    expect_status(rule, &backup, "view change in view 0.2");

    backup.receive(R3, new_state(2, log(7, 2), 0));
    backup.receive(R1, new_state(0, log(7, 3), 0));
    let rule = "(6) a backup ignores a NewState of an earlier view, even with a longer log";
    expect_status(rule, &backup, "backup in view 0.2");
    expect_op_number(rule, &backup, 2);
}

#[test]
fn part_c_keeps_all_rules_in_any_weather() {
    Campaign::new(this_test!())
        .seeds(1_500)
        .reaching(&[
            coverage_goal::VIEW,
            coverage_goal::TAIL,
            coverage_goal::TRANSFER,
            coverage_goal::BATCH,
            coverage_goal::AGAIN,
        ])
        .reaching_often(20, &[coverage_goal::AGAIN_TAKEN])
        .run(|trial| test_case(trial.seed, Storms::OfTheNetwork).check_safety(trial));
}
