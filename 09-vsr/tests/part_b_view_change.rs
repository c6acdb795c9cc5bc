//! Part B: the view change, tested on a single replica with scripted messages.

mod group;

use group::crash::expect_log_is_stored_before_view;
use group::*;
use simnet::rule::expect;
use simnet::{DiskOutcome, NodeId, Solo};
use vsr::View;
use vsr::log::Log;
use vsr::setup::Node;
use vsr::store::Store;

fn start_view_change(number: u32) -> Message {
    Message::StartViewChange { view: view(number) }
}

fn do_view_change(number: u32, last_normal: View, log: Log<Store>, commit: u64) -> Message {
    Message::DoViewChange { view: view(number), last_normal, log, commit }
}

/// Returns one of 3 replicas after it has received a `Prepare` for requests 1 to `last` of client 7.
fn backup(me: NodeId, last: u64) -> Solo<Node> {
    let mut backup = replica(me, 3);
    backup.receive(R1, prepare_up_to(last, 0));
    backup
}

/// Checks a replica whose view change fails, and which then crashes during the next one, with its log on disk.
fn check_every_view_change_is_persisted() {
    let mut backup = replica_with(R4, 5, log_on_disk());
    time_out_primary(&mut backup);
    let announcements = [R1, R2, R3, R5].map(|to| (to, start_view_change(2)));

    let sent = time_out_primary(&mut backup);
    expect_sent("a replica whose view change fails announces the next view", &sent, &announcements);
    expect_durable("(6) the view is persisted before StartViewChange is sent", &sent);

    let sent = backup.crash_and_restart(DiskOutcome::LoseUnsynced);
    let rule = "(6) a replica with its log on disk resumes its latest view change after a crash";
    expect_status(rule, &backup, "view change in view 0.2");
    expect_sent(rule, &sent, &announcements);
}

#[test]
fn part_b_primary_timeout_starts_a_view_change() {
    let mut backup = replica(R3, 3);
    let sent = time_out_primary(&mut backup);
    expect_durable("(6) the view is persisted before StartViewChange is sent", &sent);
    expect_sent(
        "a backup that times out sends StartViewChange to all others",
        &sent,
        &[(R1, start_view_change(1)), (R2, start_view_change(1))],
    );
    expect_status("a backup that times out joins the next view", &backup, "view change in view 0.1");
    backup.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_status(
        "(6) the view that a replica has joined survives a crash",
        &backup,
        "recovering in view 0.1",
    );

    check_every_view_change_is_persisted();
}

/// Checks that a StartViewChange for a failed view change does not count for the next one, and the quorum of an even group.
fn check_only_current_joiners_count() {
    let mut backup = replica(R4, 4);
    backup.receive(R1, start_view_change(1));

    let mut sent = time_out_primary(&mut backup);
    sent.extend(backup.receive(R2, start_view_change(2)));
    expect_no(
        "DoViewChange waits for 3 of 4 replicas, and r1 has joined only view 1",
        &sent,
        &["DoViewChange"],
    );

    expect_sent(
        "once 3 of 4 replicas have joined, DoViewChange is sent even with an empty log",
        &backup.receive(R1, start_view_change(2)),
        &[(R3, do_view_change(2, view(0), Log::default(), 0))],
    );
}

#[test]
fn part_b_do_view_change_is_sent_once_a_quorum_has_joined() {
    let mut backup = backup(R3, 2);
    let sent = backup.receive(R1, start_view_change(1));
    let report = do_view_change(1, view(0), log(7, 2), 0);
    expect_sent(
        "a replica joins a view change, and sends DoViewChange once 2 of 3 have joined",
        &sent,
        &[(R1, start_view_change(1)), (R2, start_view_change(1)), (R2, report)],
    );
    // Now all 3 have joined. The DoViewChange may have been lost, so it must still be retransmitted.
    backup.receive(R2, start_view_change(1));
    let (timer, sent) = backup.fire_next_timer().expect("a replica in a view change has a timer set");
    expect("the retransmission timer must fire first", vsr::Timer::Resend, timer);
    let report = do_view_change(1, view(0), log(7, 2), 0);
    expect_sent("DoViewChange is retransmitted until the view starts", &sent, &[(R2, report)]);

    let mut backup = replica(R5, 5);
    backup.receive(R1, prepare_up_to(2, 1));
    for (from, number) in [(R2, 1), (R4, 2), (R4, 2), (R1, 1)] {
        expect_no(
            "DoViewChange waits for 3 of 5 replicas. A duplicate, or a message for an earlier view, does not count",
            &backup.receive(from, start_view_change(number)),
            &["DoViewChange"],
        );
    }
    expect_sent(
        "once 3 of 5 replicas have joined, DoViewChange is sent with the log and the commit-number",
        &backup.receive(R1, start_view_change(2)),
        &[(R3, do_view_change(2, view(0), log(7, 2), 1))],
    );

    let mut backup = replica_with(R3, 3, short_messages());
    backup.receive(R1, prepare_up_to(30, 0));
    expect_chunks(&backup.receive(R1, start_view_change(1)), R2, "DoViewChange");

    check_only_current_joiners_count();
}

/// R2 is the primary of views 1 and 5 in a group of 4. The change to view 1 fails after R2 has received the log of R3,
/// which may commit more requests before it joins view 5.
fn check_failed_view_change_is_forgotten() {
    let report = |number| do_view_change(number, view(0), log(7, 1), 0);
    for cause in [None, Some(start_view_change(5)), Some(report(5))] {
        let mut primary = replica(R2, 4);
        primary.receive(R3, report(1));
        match cause {
            Some(message) => drop(primary.receive(R4, message)),
            None => {
                for _view in 2..=5 {
                    time_out_primary(&mut primary);
                }
            }
        }
        expect_status("a replica leaves a view change for a later one", &primary, "view change in view 0.5");

        primary.receive(R4, start_view_change(5));
        primary.receive(R1, start_view_change(5));
        primary.receive(R4, report(5));
        let rule = "(4) view 5 needs the logs of 3 of 4 replicas, and the one that r3 sent for view 1 does not count";
        expect_status(rule, &primary, "view change in view 0.5");

        primary.receive(R1, report(5));
        expect_status("the view starts with the logs of 3 of 4 replicas", &primary, "primary in view 0.5");
    }
}

#[test]
fn part_b_do_view_change_for_an_earlier_view_does_not_count() {
    // The role of primary rotates, so R2 is the primary of both view 1 and view 4.
    let mut primary = backup(R2, 1);
    primary.receive(R3, start_view_change(4));
    let mut late = primary.receive(R3, do_view_change(1, view(0), log(7, 1), 0));
    late.extend(primary.receive(R1, start_view_change(4)));
    expect_no("(4) a DoViewChange for view 1 does not count for view 4", &late, &["StartView"]);
    let sent = primary.receive(R3, do_view_change(4, view(2), log(8, 2), 0));
    let start = Message::StartView { view: view(4), log: log(8, 2), commit: 0 };
    expect_sent(
        "a view starts once a quorum has sent DoViewChange for it",
        &sent,
        &[(R1, start.clone()), (R3, start)],
    );

    let mut primary = replica(R2, 5);
    let mut sent = primary.receive(R3, do_view_change(1, view(0), log(7, 1), 0));
    expect_status(
        "a DoViewChange for a later view makes its primary join",
        &primary,
        "view change in view 0.1",
    );
    sent.extend(primary.receive(R3, start_view_change(1)));
    sent.extend(primary.receive(R4, start_view_change(1)));
    sent.extend(primary.receive(R3, do_view_change(1, view(0), log(7, 1), 0)));
    expect_no("(4) a duplicate DoViewChange counts once, and 2 of 5 are not a quorum", &sent, &["StartView"]);
    primary.receive(R4, do_view_change(1, view(0), log(7, 1), 0));
    expect_status("the view starts with the logs of 3 of 5 replicas", &primary, "primary in view 0.1");

    check_failed_view_change_is_forgotten();
}

#[test]
fn part_b_replica_in_a_view_change_ignores_earlier_views() {
    let mut backup = backup(R3, 1);
    backup.receive(R2, start_view_change(1));
    let late = Message::Prepare { view: view(0), op: 2, requests: vec![set(7, 2)], commit: 1 };
    expect_no(
        "(6) a replica that has joined a view never participates in an earlier one",
        &backup.receive(R1, late),
        &["PrepareOk"],
    );
    expect_numbers("(6) a Prepare from an earlier view is not logged", &backup, 1, 0);
    backup.receive(R2, start_view_change(4));
    backup.receive(R1, start_view_change(3));
    backup.receive(R2, Message::StartView { view: view(1), log: log(7, 2), commit: 0 });
    let rule = "(6) a StartViewChange or StartView for an earlier view is ignored";
    expect_status(rule, &backup, "view change in view 0.4");
    expect_op_number(rule, &backup, 1);
}

/// Checks that the latest normal view wins for any length of its log, and whichever replica has it.
fn check_latest_normal_view_wins_at_any_length() {
    for (latest, others) in [(0, 2), (2, 2), (3, 2)] {
        for winner in [R1, R2, R3] {
            // R3 is the primary of view 7. Each replica was last normal in view 0 or view 1.
            let knowledge =
                |replica| if replica == winner { (1, log(8, latest)) } else { (0, log(7, others)) };
            let mut primary = replica(R3, 5);
            primary.receive(R1, prepare_up_to(others, 0));
            if winner == R3 {
                primary.receive(R2, Message::StartView { view: view(1), log: log(8, latest), commit: 0 });
            }

            let mut sent = Vec::new();
            for from in [R1, R2] {
                primary.receive(from, start_view_change(7));
            }
            for from in [R1, R2] {
                let (last_normal, log) = knowledge(from);
                sent = primary.receive(from, do_view_change(7, view(last_normal), log, 0));
            }

            let rule = format!(
                "(4) the log from the latest normal view wins (here: that of r{}, with {latest} requests against {others})",
                winner.0 + 1
            );
            let start = Message::StartView { view: view(7), log: log(8, latest), commit: 0 };
            expect_sent(&rule, &sent, &[(R4, start)]);
            expect_op_number(&rule, &primary, latest);
        }
    }
}

#[test]
fn part_b_latest_normal_view_wins_and_not_the_longest_log() {
    // R1 and R2 were last normal in view 0, where 3 requests never committed. R3 was last normal in view 2.
    let mut primary = replica(R1, 5);
    for number in 1..=3 {
        let _ = primary.receive(CLIENTS, request_message(set(7, number)));
    }
    primary.receive(R2, start_view_change(5));
    primary.receive(R3, start_view_change(5));
    primary.receive(R2, do_view_change(5, view(0), log(7, 3), 0));
    let sent = primary.receive(R3, do_view_change(5, view(2), log(8, 1), 0));
    let start = Message::StartView { view: view(5), log: log(8, 1), commit: 0 };
    expect_sent(
        "(4) the log from the latest normal view wins, even if it is shorter",
        &sent,
        &[R2, R3, R4, R5].map(|to| (to, start.clone())),
    );

    check_latest_normal_view_wins_at_any_length();
}

/// Checks that logs are compared by their op-numbers when a DoViewChange has only a suffix.
fn check_suffixes_are_compared_by_op_number() {
    let mut primary = backup(R2, 3);
    primary.receive(R3, start_view_change(1));

    primary.receive(R3, do_view_change(1, view(0), log(7, 4).after(2), 3));

    let rule = "(4) a suffix with operations 3 and 4 wins over a log with operations 1 to 3";
    expect_numbers(rule, &primary, 4, 3);
    expect_executed(rule, &primary, &log(7, 4), 3);
}

#[test]
fn part_b_longest_log_wins_within_a_view() {
    let mut primary = backup(R2, 1);
    primary.receive(R3, start_view_change(1));
    let sent = primary.receive(R3, do_view_change(1, view(0), log(7, 2), 0));
    let start = Message::StartView { view: view(1), log: log(7, 2), commit: 0 };
    expect_sent(
        "(4) among logs from the same view, the longest wins",
        &sent,
        &[(R1, start.clone()), (R3, start)],
    );

    // The DoViewChange messages of both other replicas overtake their StartViewChange messages.
    let mut primary = backup(R2, 2);
    let mut sent = primary.receive(R1, do_view_change(1, view(0), log(7, 1), 0));
    sent.extend(primary.receive(R3, do_view_change(1, view(0), log(7, 1), 0)));
    sent.extend(primary.receive(R3, start_view_change(1)));
    let start = Message::StartView { view: view(1), log: log(7, 2), commit: 0 };
    expect_sent("the quorum of logs includes the new primary's own", &sent, &[(R3, start)]);

    let history = [(R3, start_view_change(1)), (R3, do_view_change(1, view(0), log(7, 2), 0))];
    expect_log_is_stored_before_view(R2, &history, 1, &log(7, 2));

    let mut primary = replica_with(R2, 3, short_messages());
    primary.receive(R3, start_view_change(1));
    expect_chunks(&primary.receive(R3, do_view_change(1, view(0), log(7, 30), 0)), R3, "StartView");

    check_suffixes_are_compared_by_op_number();
}

#[test]
fn part_b_new_primary_uses_the_highest_commit_number() {
    let mut primary = backup(R2, 2);
    primary.receive(R3, start_view_change(1));
    // R3 has a shorter log, but a higher commit-number.
    let sent = primary.receive(R3, do_view_change(1, view(0), log(7, 1), 1));
    expect_numbers("the new primary uses the highest commit-number of any DoViewChange", &primary, 2, 1);
    let start = Message::StartView { view: view(1), log: log(7, 2), commit: 1 };
    expect_sent("StartView has the highest commit-number of any DoViewChange", &sent, &[(R3, start)]);
    expect_executed("the new primary executes the committed operations", &primary, &log(7, 2), 1);

    // The primary has the higher commit-number, and R3 the longer log.
    let mut primary = backup(R2, 2);
    primary.receive(R1, Message::Commit { view: view(0), commit: 2 });
    primary.receive(R3, start_view_change(1));
    let sent = primary.receive(R3, do_view_change(1, view(0), log(7, 3), 1));
    let start = Message::StartView { view: view(1), log: log(7, 3), commit: 2 };
    expect_sent("the highest commit-number may be the new primary's own", &sent, &[(R3, start)]);
}

#[test]
fn part_b_failed_view_change_keeps_the_last_normal_view() {
    let mut backup = backup(R1, 0);
    // Views 1 and 2 never start.
    backup.receive(R3, start_view_change(1));
    backup.receive(R3, start_view_change(2));
    let sent = backup.receive(R2, start_view_change(4));
    let report = do_view_change(4, view(0), Log::default(), 0);
    expect_sent("a view change that never completes does not change last_normal", &sent, &[(R2, report)]);
    backup.receive(R2, Message::StartView { view: view(4), log: log(8, 1), commit: 0 });
    expect_sent(
        "a DoViewChange reports the last view that the replica has entered",
        &backup.receive(R2, start_view_change(5)),
        &[(R3, do_view_change(5, view(4), log(8, 1), 0))],
    );
}

/// Checks that a StartView replaces the uncommitted requests of a replica in any role, however long the new log is.
fn check_start_view_replaces_any_log() {
    for last in [0, 1, 2] {
        let mut old_primary = replica(R1, 3);
        old_primary.receive(CLIENTS, request_message(set(7, 1)));
        let mut changing = backup(R3, 1);
        changing.receive(R2, start_view_change(1));

        for (role, mut replica) in [
            ("the old primary", old_primary),
            ("a backup", backup(R3, 1)),
            ("a replica that is changing to view 1", changing),
        ] {
            let rule =
                format!("(1) {role} replaces its 1 uncommitted request with the {last} requests of view 4");
            replica.receive(R2, Message::StartView { view: view(4), log: log(8, last), commit: 0 });
            expect_status(&rule, &replica, "backup in view 0.4");
            expect_numbers(&rule, &replica, last, 0);
            replica.receive(R2, Message::Commit { view: view(4), commit: last });
            expect_executed(&rule, &replica, &log(8, last), last);
        }
    }

    let mut replica = backup(R3, 2);
    replica.receive(R1, Message::Commit { view: view(0), commit: 2 });
    let sent = replica.receive(R2, Message::StartView { view: view(1), log: log(7, 4).after(2), commit: 3 });
    let rule = "a backup appends the suffix in a StartView to its committed operations";
    expect_sent(rule, &sent, &[(R2, Message::PrepareOk { view: view(1), op: 4 })]);
    expect_executed(rule, &replica, &log(7, 4), 3);
}

#[test]
fn part_b_backup_stores_and_acknowledges_the_new_views_log() {
    let mut backup = backup(R3, 1);
    let sent = backup.receive(R2, Message::StartView { view: view(1), log: log(7, 2), commit: 1 });
    let confirms = Message::PrepareOk { view: view(1), op: 2 };
    expect_sent("a backup acknowledges the log of the new view", &sent, &[(R2, confirms)]);
    expect_numbers("a backup adopts the log and the commit-number of a StartView", &backup, 2, 1);
    expect_status("a backup enters the view of a StartView", &backup, "backup in view 0.1");
    backup.receive(R1, Message::StartView { view: view(3), log: log(7, 1), commit: 1 });
    expect_numbers("the log of a new view replaces a longer one", &backup, 1, 1);

    let start = Message::StartView { view: view(1), log: log(7, 2), commit: 0 };
    expect_log_is_stored_before_view(R3, &[(R2, start.clone())], 1, &log(7, 2));
    expect_log_is_stored_before_view(R3, &[(R2, start_view_change(1)), (R2, start)], 1, &log(7, 2));

    check_start_view_replaces_any_log();
}

#[test]
fn part_b_delayed_view_change_messages_have_no_effect() {
    let mut follower = backup(R3, 0);
    let start = Message::StartView { view: view(1), log: log(7, 1), commit: 0 };
    follower.receive(R2, start.clone());
    follower.receive(R2, Message::Prepare { view: view(1), op: 2, requests: vec![set(7, 2)], commit: 0 });
    follower.receive(R2, start);
    expect_op_number("a duplicate StartView does not shorten the log", &follower, 2);
    follower.receive(R1, start_view_change(1));
    expect_status("a backup ignores a StartViewChange for its view", &follower, "backup in view 0.1");
    follower.receive(R1, Message::StartView { view: view(3), log: log(7, 2), commit: 0 });
    follower.receive(R2, Message::StartView { view: view(1), log: log(7, 1), commit: 0 });
    follower.receive(R2, start_view_change(2));
    let rule = "(6) a backup ignores a StartView or StartViewChange for an earlier view";
    expect_status(rule, &follower, "backup in view 0.3");
    expect_op_number(rule, &follower, 2);

    // Delayed messages of the view change must not restart it.
    let mut primary = backup(R2, 2);
    primary.receive(R3, start_view_change(1));
    primary.receive(R3, do_view_change(1, view(0), log(7, 2), 0));
    expect_no(
        "a StartViewChange for a view that has started is ignored",
        &primary.receive(R1, start_view_change(1)),
        &["StartViewChange"],
    );
    expect_no(
        "a DoViewChange for a view that has started is ignored",
        &primary.receive(R1, do_view_change(1, view(0), log(7, 1), 0)),
        &["StartViewChange"],
    );
    expect_status("a view that has started does not start again", &primary, "primary in view 0.1");
    expect_op_number("a view that has started keeps its log", &primary, 2);
    primary.receive(R3, start_view_change(4));
    primary.receive(R3, do_view_change(4, view(1), log(7, 2), 0));
    primary.receive(R1, do_view_change(1, view(0), log(7, 1), 0));
    expect_status(
        "(6) a primary ignores a DoViewChange for an earlier view",
        &primary,
        "primary in view 0.4",
    );
}

/// R1 is the primary of views 0 and 5. In between, a request of client 9 replaces its operation 1.
fn check_primary_starts_each_view_afresh() {
    let prepare_ok = |number, op| Message::PrepareOk { view: view(number), op };
    let mut primary = replica(R1, 5);
    primary.receive(CLIENTS, request_message(set(7, 1)));
    primary.receive(CLIENTS, request_message(set(8, 1)));
    primary.receive(R2, prepare_ok(0, 1));
    for from in [R3, R4] {
        primary.receive(from, start_view_change(5));
        primary.receive(from, do_view_change(5, view(2), log(9, 1), 0));
    }

    primary.receive(R3, prepare_ok(5, 1));
    expect_numbers(
        "(3) an acknowledgment that was counted in view 0 does not count in view 5",
        &primary,
        1,
        0,
    );

    primary.receive(CLIENTS, request_message(set(9, 1)));
    primary.receive(R4, prepare_ok(5, 1));
    let rule =
        "(2) a new primary logs neither its old queue nor a duplicate of a request that it has inherited";
    expect_numbers(rule, &primary, 1, 1);

    let sent = primary.receive(CLIENTS, request_message(set(9, 1)));
    expect_sent("a cached reply has the current view", &sent, &[(CLIENTS, reply(5, 9, 1))]);

    let sent = primary.receive(CLIENTS, request_message(set(7, 1)));
    let prepare = Message::Prepare { view: view(5), op: 2, requests: vec![set(7, 1)], commit: 1 };
    expect_sent("a request that the view change has dropped counts as new", &sent, &[(R2, prepare)]);
}

#[test]
fn part_b_acknowledgement_of_an_earlier_view_does_not_count() {
    let mut primary = backup(R2, 1);
    primary.receive(R3, start_view_change(1));
    primary.receive(R3, Message::PrepareOk { view: view(1), op: 1 });
    expect_numbers("(3) a PrepareOk commits nothing before the view has started", &primary, 1, 0);
    primary.receive(R3, do_view_change(1, view(0), log(7, 1), 0));
    primary.receive(R3, Message::PrepareOk { view: view(0), op: 1 });
    expect_numbers("(3) a PrepareOk from view 0 commits nothing in view 1", &primary, 1, 0);
    primary.receive(R3, Message::PrepareOk { view: view(1), op: 1 });
    expect_numbers("a PrepareOk from the current view commits the operation", &primary, 1, 1);

    check_primary_starts_each_view_afresh();
}
