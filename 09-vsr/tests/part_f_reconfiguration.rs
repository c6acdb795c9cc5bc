//! Part F: reconfiguration, and storms that combine all features.

mod group;

use group::crash::crash_at_every_step;
use group::*;
use simnet::lab::TestCase;
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{Campaign, DiskOutcome, NodeId, Observe, Solo, this_test};
use std::collections::VecDeque;
use std::time::Duration;
use vsr::log::Log;
use vsr::node::Sight;
use vsr::rules::coverage_goal;
use vsr::setup::{Node, Roles, reconfiguration_test_case};
use vsr::store::{Command, Store};
use vsr::{Answer, ClientId, Configuration, Operation, Settings, Timer, View};

const EPOCH_1: View = View { epoch: 1, number: 0 };
const R6: NodeId = NodeId(5);

/// Returns a request of client 7 to reconfigure the group to `replicas`.
fn regroup(number: u64, replicas: &[NodeId]) -> Request {
    let group = Configuration::new(replicas.iter().copied());
    Request { client: ClientId(7), number, operation: Operation::Reconfigure(group) }
}

/// Decides whether a message between connected replicas is delivered.
type Filter<'a> = &'a dyn Fn(&Message) -> bool;

/// Several replicas, connected by a network in which the test chooses which messages are lost.
struct Network {
    replicas: Vec<Solo<Node>>,
    /// The messages that were sent to clients.
    replies: Vec<Message>,
}

impl Network {
    /// Delivers `sent` and all messages that follow from it, if they are among `nodes` and pass `filter`.
    fn deliver(&mut self, from: NodeId, sent: Vec<Sent<Message>>, nodes: &[NodeId], filter: Filter<'_>) {
        let mut queue: VecDeque<_> = sent.into_iter().map(|sent| (from, sent)).collect();
        while let Some((from, Sent { to, message, .. })) = queue.pop_front() {
            if to == CLIENTS {
                self.replies.push(message);
            } else if nodes.contains(&to) && filter(&message) {
                let sent = self.replicas[to.index()].receive(from, message);
                queue.extend(sent.into_iter().map(|sent| (to, sent)));
            }
        }
    }

    /// Sends a client's request to `primary` while only `nodes` are connected, and returns the answer. Any
    /// `Commit` is lost, so that only the primary knows that the request is committed.
    fn request(
        &mut self,
        primary: NodeId,
        epoch: u32,
        request: Request,
        nodes: &[NodeId],
    ) -> Option<Answer<Store>> {
        self.replies.clear();
        let sent = self.replicas[primary.index()].receive(CLIENTS, Message::Request { epoch, request });
        self.deliver(primary, sent, nodes, &|message| !matches!(message, Message::Commit { .. }));
        self.replies.drain(..).find_map(|message| match message {
            Message::Reply { answer, .. } => Some(answer),
            _ => None,
        })
    }

    /// Fires the timers of `node` up to `timer`, and delivers only the messages that `timer` causes.
    fn fire(&mut self, node: NodeId, timer: &Timer, nodes: &[NodeId], filter: Filter<'_>) {
        for _ in 0..100 {
            let Some((fired, sent)) = self.replicas[node.index()].fire_next_timer() else { break };
            if fired == *timer {
                return self.deliver(node, sent, nodes, filter);
            }
        }
        panic!("the timer {timer:?} of r{} never fired", node.0 + 1);
    }
}

/// Checks that a replica that joins an epoch after a view change cannot make the next view lose a committed
/// write. No replica crashes in this schedule; messages are only lost.
fn check_late_joiner_keeps_committed_write() {
    let mut net =
        Network { replicas: (0..6).map(|me| replica(NodeId(me), 5)).collect(), replies: Vec::new() };
    // R6 replaces R5, but receives none of the messages.
    net.request(R1, 0, regroup(1, &[R1, R2, R3, R4, R6]), &[R1, R2, R3, R4, R5]);
    // In view 1.0, R1, R2 and R3 commit a write. Only R1 knows that it is committed.
    let written = Some(Answer::Response("8.1".to_owned()));
    let got = net.request(R1, 1, set(8, 1), &[R1, R2, R3]);
    assert!(
        got == written,
        "rule broken: the new group serves requests\n  expected: answer {written:?}\n  got: answer {got:?}"
    );
    // View 1.1 starts at R2 with that write as an uncommitted entry. The StartView messages are lost.
    net.fire(R3, &Timer::ViewChange, &[R2, R3, R4], &|message| !matches!(message, Message::StartView { .. }));
    expect_numbers("(4) view 1.1 starts with the write of view 1.0", &net.replicas[R2.index()], 2, 1);
    // R2's heartbeat reaches R6, which fetches the state and enters view 1.1.
    net.fire(R2, &Timer::Heartbeat, &[R2, R6], &|message| !matches!(message, Message::Prepare { .. }));
    let (joined_with, _) = numbers(&net.replicas[R6.index()]);
    // View 1.2 starts with R3, R4 and R6. R6 has the latest last normal view, so its log is selected.
    net.fire(R3, &Timer::ViewChange, &[R3, R4, R6], &|_| true);
    let operation = Operation::Command(Command::Get { key: "k".to_owned() });
    let got = net.request(R3, 1, Request { client: ClientId(8), number: 2, operation }, &[R3, R4, R6]);
    assert!(
        got == written,
        "rule broken: (4) a replica that joins an epoch late gets the whole log of the view that it enters\n  expected: a read in view 1.2 returns {written:?}, which was committed as operation 2\n  got: {got:?}, after r6 joined view 1.1 with op-number {joined_with}"
    );
}

/// Checks that a replica stops sending `StartEpoch`, given that a quorum of the new group has started.
#[track_caller]
fn expect_hand_over_ends(replica: &mut Solo<Node>) {
    let timers = std::iter::from_fn(|| replica.fire_next_timer()).take(10);
    // The timer that is already set may still fire.
    let repeated = timers.filter(|(timer, _)| *timer == Timer::Epoch).skip(1).count();
    expect("Timer::Epoch is not set again once a quorum of the new group has started", 0, repeated);
}

/// Checks that a backup can crash at any point while it executes a reconfiguration, and that the checkpoint
/// of the new epoch has the new group.
fn check_reconfiguration_is_executed_once() {
    let group = [R1, R2, R4];
    let prepare = Message::Prepare { view: view(0), op: 1, requests: vec![regroup(1, &group)], commit: 0 };
    let commit = Message::Commit { view: view(0), commit: 1 };
    for mut backup in crash_at_every_step(R2, &[(R1, prepare), (R1, commit.clone())]) {
        backup.receive(R1, commit.clone());
        backup.receive(R1, Message::Commit { view: EPOCH_1, commit: 1 });
        backup.receive(CLIENTS, request_message(set(8, 1)));
        let rule = format!("(2) a reconfiguration is executed exactly once, despite {}", backup.crash);
        let expected = Sight::Replica { status: "backup", view: EPOCH_1, op: 1, commit: 1 };
        expect(&rule, expected, backup.process().view());
        let redirect = Message::NewEpoch { view: EPOCH_1, configuration: Configuration::new(group) };
        let sent = backup.sent();
        expect_that(&rule, "a NewEpoch with the new group", sent.contains(&(CLIENTS, redirect)), sent);
    }
}

/// Returns the log of view 1.0 after a reconfiguration to r1, r2 and r4, and one more request.
fn log_of_epoch_1() -> Log<Store> {
    let mut log = log(8, 2);
    log.push(regroup(1, &[R1, R2, R4]));
    log.push(set(8, 3));
    log
}

/// Checks that a replica ignores a `NewState` of a later epoch if it is too short or leaves a gap.
fn check_unusable_state_is_ignored() {
    for (log, defect) in [(log(8, 1), "ends before"), (log_of_epoch_1().after(3), "starts after")] {
        let mut backup = replica(R2, 3);
        let requests = vec![set(8, 1), set(8, 2), set(9, 1)];
        backup.receive(R1, Message::Prepare { view: view(0), op: 3, requests, commit: 2 });
        let sent = backup.receive(R1, Message::NewState { view: EPOCH_1, log, commit: 1, changing: false });
        let rule = format!("a NewState of a later epoch is ignored if its log {defect} the commit-number");
        expect_status(&rule, &backup, "backup in view 0.0");
        expect_no(&rule, &sent, &["EpochStarted"]);
    }
}

/// Checks that a joining replica can crash at any point, and neither enters nor confirms the epoch without
/// having its state on disk.
fn check_state_is_stored_before_it_is_confirmed() {
    let state = Message::NewState { view: EPOCH_1, log: log_of_epoch_1(), commit: 3, changing: false };
    for new in crash_at_every_step(R4, &[(R1, state)]) {
        let Sight::Replica { view, commit, .. } = new.process().view() else {
            panic!("the node is a replica")
        };
        let has_confirmed = new.sent().iter().any(|(_, sent)| matches!(sent, Message::EpochStarted { .. }));
        expect_that(
            format!(
                "(4) a replica that has entered or confirmed an epoch has its state, despite {}",
                new.crash
            ),
            "view 1.0 and commit-number 3, or view 0.0 if no EpochStarted was sent",
            (view, commit) == (EPOCH_1, 3) || (view.epoch == 0 && !has_confirmed),
            new.process().view(),
        );
    }
}

/// Checks each message that can make R3 execute a reconfiguration in a view above 0. The group stays the same, or loses R3.
fn check_any_message_can_begin_the_epoch() {
    for (group, status) in
        [([R1, R2, R3], "backup in view 1.0"), ([R1, R2, R4], "not in the group in view 1.0")]
    {
        let mut log = Log::default();
        log.push(regroup(1, &group));
        let start_view = |commit| Message::StartView { view: view(1), log: log.clone(), commit };
        let report =
            Message::DoViewChange { view: view(2), last_normal: view(0), log: log.clone(), commit: 1 };
        for history in [
            vec![start_view(1)],
            vec![start_view(0), Message::Commit { view: view(1), commit: 1 }],
            vec![Message::NewState { view: view(1), log: log.clone(), commit: 1, changing: false }],
            vec![Message::StartViewChange { view: view(2) }, report],
        ] {
            let rule = format!(
                "(5) a replica that executes a reconfiguration moves to view 1.0 (here: after {history:?})"
            );
            let mut replica = replica_with(R3, 3, log_on_disk());
            let mut sent = Vec::new();
            for message in history {
                sent = replica.receive(R2, message);
            }
            expect_status(&rule, &replica, status);
            expect_sent(&rule, &sent, &[R1, R2].map(|to| (to, Message::StartEpoch { view: EPOCH_1 })));

            replica.crash_and_restart(DiskOutcome::LoseUnsynced);
            let rule = "a replica takes a checkpoint at the start of an epoch, whether it stays or leaves";
            expect_status(rule, &replica, status);
            expect_numbers(rule, &replica, 1, 1);
        }
    }
}

#[test]
fn part_f_reconfiguration_is_the_last_operation_of_its_epoch() {
    let mut primary = replica(R1, 3);
    for request in [set(9, 1), regroup(1, &[R1, R2, R4]), set(8, 1)] {
        primary.receive(CLIENTS, request_message(request));
    }
    primary.receive(R2, Message::PrepareOk { view: view(0), op: 1 });
    expect_op_number("no request follows a reconfiguration in the same epoch", &primary, 2);

    // This request is admitted, because the reconfiguration has already left the queue.
    let mut primary = replica(R1, 3);
    primary.receive(CLIENTS, request_message(regroup(1, &[R2, R3, R4])));
    primary.receive(CLIENTS, request_message(set(8, 1)));
    primary.receive(R2, Message::PrepareOk { view: view(0), op: 1 });
    expect_status("a replica that is not in the new group leaves", &primary, "not in the group in view 1.0");
    expect_op_number("(5) a primary that has left prepares no more requests", &primary, 1);

    check_reconfiguration_is_executed_once();
    check_any_message_can_begin_the_epoch();
}

/// Fires timers until `Timer::Epoch` fires, and returns the messages that its handler sends.
fn fire_epoch_timer(replica: &mut Solo<Node>) -> Vec<Sent<Message>> {
    let mut timers = std::iter::from_fn(|| replica.fire_next_timer()).take(10);
    timers.find(|(timer, _)| *timer == Timer::Epoch).map(|(_, sent)| sent).unwrap_or_default()
}

/// R1 hands over to groups of several sizes, whose members confirm one at a time.
fn check_hand_over_waits_for_the_new_quorum() {
    let resend = Duration::from_millis(17);
    for (size, quorum) in [(1, 1), (2, 2), (4, 3), (5, 3)] {
        let group: Vec<NodeId> = (1..=size).map(NodeId).collect();
        let mut old = replica_with(R1, 1, Settings { resend, ..Settings::default() });
        old.receive(CLIENTS, request_message(regroup(1, &group)));

        for started in 0..quorum {
            let rule =
                format!("StartEpoch is retransmitted while {started} of {size} new members have started");
            let timer = old.timers().find(|(timer, _)| **timer == Timer::Epoch);
            expect(format!("{rule}, after `settings.resend`"), Some((&Timer::Epoch, resend)), timer);
            let missing = group[started..].iter().map(|to| (*to, Message::StartEpoch { view: EPOCH_1 }));
            expect_sent(&rule, &fire_epoch_timer(&mut old), &Vec::from_iter(missing));
            old.receive(group[started], Message::EpochStarted { view: EPOCH_1 });
        }
        expect_hand_over_ends(&mut old);
    }
}

/// R1 executes a second reconfiguration before anyone has confirmed the first.
fn check_next_epoch_restarts_the_hand_over() {
    let mut primary = replica(R1, 1);
    primary.receive(CLIENTS, request_message(regroup(1, &[R1, R2, R3])));
    primary.receive(CLIENTS, Message::Request { epoch: 1, request: regroup(2, &[R1, R4, R5]) });

    let sent = primary.receive(R2, Message::PrepareOk { view: EPOCH_1, op: 2 });
    let epoch_2 = EPOCH_1.next_epoch();
    let notified = [R4, R5].map(|to| (to, Message::StartEpoch { view: epoch_2 }));
    expect_sent("each epoch is announced to its own group", &sent, &notified);

    primary.receive(R4, Message::EpochStarted { view: epoch_2 });
    expect_hand_over_ends(&mut primary);
}

#[test]
fn part_f_start_epoch_is_retransmitted_until_a_quorum_starts() {
    let mut primary = replica(R1, 3);
    primary.receive(CLIENTS, request_message(regroup(1, &[R2, R4, R5])));
    let sent = primary.receive(R2, Message::PrepareOk { view: view(0), op: 1 });
    let start = Message::StartEpoch { view: EPOCH_1 };
    for replica in [R2, R4, R5] {
        expect_sent(
            "StartEpoch is sent to every member of the new group",
            &sent,
            &[(replica, start.clone())],
        );
    }
    let answer = Message::Reply { view: view(0), client: ClientId(7), number: 1, answer: Answer::Epoch(1) };
    expect_sent("the primary replies to a reconfiguration", &sent, &[(CLIENTS, answer)]);
    primary.receive(R2, Message::EpochStarted { view: EPOCH_1 });
    let (_, sent) = primary
        .fire_next_timer()
        .expect("rule broken: Timer::Epoch is set until a quorum of the new group has started");
    expect_sent(
        "StartEpoch is retransmitted while only 1 of 3 new members has started",
        &sent,
        &[(R4, start.clone()), (R5, start)],
    );
    primary.receive(R5, Message::EpochStarted { view: EPOCH_1 });
    expect_hand_over_ends(&mut primary);

    let mut backup = replica(R2, 3);
    let requests = vec![regroup(1, &[R2, R4, R5])];
    let sent = backup.receive(R1, Message::Prepare { view: view(0), op: 1, requests, commit: 1 });
    expect_status(
        "a member of the new group enters view 0 of the next epoch",
        &backup,
        "primary in view 1.0",
    );
    let notified = [R4, R5].map(|to| (to, Message::StartEpoch { view: EPOCH_1 }));
    expect_sent("every replica that executes a reconfiguration notifies the new group", &sent, &notified);
    backup.receive(R4, Message::StartViewChange { view: EPOCH_1.next() });
    let sent = fire_epoch_timer(&mut backup);
    expect_sent("StartEpoch has view 0 of the epoch, even after a view change", &sent, &notified);
    // R2 itself is one of the 2 members that have started.
    backup.receive(R4, Message::EpochStarted { view: EPOCH_1 });
    expect_hand_over_ends(&mut backup);

    check_hand_over_waits_for_the_new_quorum();
    check_next_epoch_restarts_the_hand_over();
}

/// Checks the `NewState` with which `replica` answers a `GetState` from epoch 0 for the operations after 1.
#[track_caller]
fn expect_state(role: &str, replica: &mut Solo<Node>, view: View, last: u64, changing: bool) {
    let sent = replica.receive(R5, Message::GetState { view: View::default(), op: 1 });
    let state = Message::NewState { view, log: log_of_epoch_1().up_to(last).after(1), commit: 3, changing };
    expect_sent(
        &format!("(4) {role} sends its log after operation 1, up to operation {last}"),
        &sent,
        &[(R5, state)],
    );
}

/// Checks what a replica in each status sends to an earlier epoch. Operation 3 is committed, and operation 4 is not.
fn check_state_depends_on_the_status() {
    let state = |view| Message::NewState { view, log: log_of_epoch_1(), commit: 3, changing: false };
    let mut backup = replica(R4, 3);
    backup.receive(R2, state(EPOCH_1.next()));
    expect_state("a backup", &mut backup, EPOCH_1.next(), 4, false);

    let changing_to = View { epoch: 1, number: 3 };
    backup.receive(R2, Message::StartViewChange { view: changing_to });
    expect_state("a replica in a view change", &mut backup, changing_to, 3, true);

    let mut removed = replica(R3, 3);
    removed.receive(R1, state(EPOCH_1));
    expect_state("a replica that has left", &mut removed, EPOCH_1, 3, false);

    let mut old = replica_with(R1, 1, short_messages());
    for number in 1..=30 {
        old.receive(CLIENTS, request_message(set(8, number)));
    }
    old.receive(CLIENTS, request_message(regroup(1, &[R2])));
    expect_chunks(&old.receive(R2, Message::GetState { view: view(0), op: 0 }), R2, "NewState");
}

#[test]
fn part_f_new_replica_gets_its_state_before_it_takes_part() {
    let mut old = replica(R1, 3);
    old.receive(CLIENTS, request_message(set(8, 1)));
    old.receive(R2, Message::PrepareOk { view: view(0), op: 1 });
    old.receive(CLIENTS, request_message(regroup(1, &[R2, R3, R4])));
    old.receive(R2, Message::PrepareOk { view: view(0), op: 2 });
    let mut new = replica(R4, 3);
    let sent = new.receive(R1, Message::StartEpoch { view: EPOCH_1 });
    let get_state = Message::GetState { view: view(0), op: 0 };
    expect_sent(
        "a new replica answers StartEpoch by requesting the state",
        &sent,
        &[(R1, get_state.clone())],
    );
    let state = expect_message(
        "a replica that has left still serves its state",
        &old.receive(R4, get_state),
        R4,
        "NewState",
    );
    let sent = new.receive(R1, state);
    expect_numbers("a new replica executes all operations up to its epoch", &new, 2, 2);
    expect_status("a new replica enters the view of its state", &new, "backup in view 1.0");
    let started = Message::EpochStarted { view: EPOCH_1 };
    expect_sent("a new replica confirms that it has the state", &sent, &[(R1, started)]);
    let commit = Message::Commit { view: EPOCH_1, commit: 3 };
    expect_message(
        "a replica that has joined can fetch state again",
        &new.receive(R2, commit),
        R2,
        "GetState",
    );

    check_unusable_state_is_ignored();
    check_state_is_stored_before_it_is_confirmed();
    check_late_joiner_keeps_committed_write();
    check_state_depends_on_the_status();
}

/// Checks that a replica leaves if it learns of its removal from a checkpoint, during a view change.
fn check_removed_replica_leaves() {
    let mut old = replica_with(R1, 3, Settings { checkpoint: 1, ..Settings::default() });
    for (op, request) in [(1, set(8, 1)), (2, regroup(1, &[R1, R2, R4]))] {
        old.receive(CLIENTS, request_message(request));
        old.receive(R2, Message::PrepareOk { view: view(0), op });
    }
    old.receive(R2, Message::StartViewChange { view: EPOCH_1.next() });
    let rule = "a replica that is not a member of the new group gets the state, and leaves";
    let sent = old.receive(R3, Message::GetState { view: view(0), op: 0 });
    let mut removed = replica(R3, 3);
    removed.receive(R1, expect_message(rule, &sent, R3, "NewState"));
    expect_status(rule, &removed, "not in the group in view 1.1");
}

/// Returns a backup of view 0.0 that has executed 2 operations. Its 3 further ones conflict with [`log_of_epoch_1`].
fn stale_backup(me: NodeId) -> Solo<Node> {
    let mut backup = replica(me, 3);
    let requests = vec![set(8, 1), set(8, 2), set(9, 1), set(9, 2), set(9, 3)];
    backup.receive(R1, Message::Prepare { view: view(0), op: 5, requests, commit: 2 });
    backup
}

/// Checks that a member of the old group follows the new epoch from any status.
fn check_old_member_joins_from_any_status() {
    let later = View { epoch: 1, number: 2 };
    for (me, changing, status) in [
        (R2, false, "backup in view 1.2"),
        (R2, true, "view change in view 1.2"),
        (R3, false, "not in the group in view 1.2"),
    ] {
        let mut in_view_change = stale_backup(me);
        in_view_change.receive(R1, Message::StartViewChange { view: view(3) });
        let mut recovering = stale_backup(me);
        recovering.crash_and_restart(DiskOutcome::LoseUnsynced);

        for (before, mut old) in [
            ("a backup", stale_backup(me)),
            ("a replica in a view change", in_view_change),
            ("a recovering replica", recovering),
        ] {
            let (_, commit) = numbers(&old);
            let last = if changing { 3 } else { 4 };
            let log = log_of_epoch_1().up_to(last).after(commit);
            old.receive(R1, Message::StartEpoch { view: EPOCH_1 });
            let sent = old.receive(R1, Message::NewState { view: later, log, commit: 3, changing });

            let rule =
                format!("{before} adopts the log of a later epoch, follows its view, and confirms that");
            expect_status(&rule, &old, status);
            expect_numbers(&rule, &old, last, 3);
            expect_executed(&rule, &old, &log_of_epoch_1(), 3);
            expect_message(&rule, &sent, R1, "EpochStarted");
        }
    }
}

/// R4 has joined the view change from a checkpoint, so its last normal view is still one of epoch 0.
fn check_last_normal_views_are_compared_by_epoch_first() {
    let next = EPOCH_1.next();
    let mut primary = replica(R2, 3);
    primary
        .receive(R1, Message::NewState { view: EPOCH_1, log: log_of_epoch_1(), commit: 3, changing: false });
    primary.receive(R4, Message::StartViewChange { view: next });

    let log = log_of_epoch_1().up_to(3);
    primary.receive(R4, Message::DoViewChange { view: next, last_normal: view(5), log, commit: 3 });

    let rule = "(4) a log from view 1.0 wins over one from view 0.5";
    expect_status(rule, &primary, "primary in view 1.1");
    expect_op_number(rule, &primary, 4);
}

#[test]
fn part_f_new_replica_joins_a_view_change() {
    let mut old = replica(R1, 3);
    old.receive(CLIENTS, request_message(regroup(1, &[R1, R2, R4])));
    old.receive(R2, Message::PrepareOk { view: view(0), op: 1 });
    old.receive(CLIENTS, Message::Request { epoch: 1, request: set(8, 1) });
    // R1 joins a view change in the new epoch. If R2 fails now, the group has no quorum without R4.
    let next = EPOCH_1.next();
    old.receive(R2, Message::StartViewChange { view: next });
    let state = old.receive(R4, Message::GetState { view: view(0), op: 0 });
    let rule = "a replica in a view change still serves its state to an earlier epoch";
    let state = expect_message(rule, &state, R4, "NewState");
    let mut new = replica(R4, 3);
    new.receive(R1, Message::StartEpoch { view: EPOCH_1 });
    let sent = new.receive(R1, state);
    for replica in [R1, R2] {
        let rule = "(4) a new replica joins the view change if the view has not started";
        expect_sent(rule, &sent, &[(replica, Message::StartViewChange { view: next })]);
    }
    expect_numbers("a replica in a view change sends only committed operations", &new, 1, 1);

    check_removed_replica_leaves();

    old.crash_and_restart(DiskOutcome::LoseUnsynced);
    let sent = old.receive(R4, Message::GetState { view: view(0), op: 0 });
    expect_no("a recovering replica has no state to send", &sent, &["NewState"]);

    check_old_member_joins_from_any_status();
    check_last_normal_views_are_compared_by_epoch_first();
}

#[test]
fn part_f_client_learns_of_the_new_group() {
    let mut old = replica(R1, 3);
    old.receive(CLIENTS, request_message(regroup(1, &[R2, R3, R4])));
    old.receive(R2, Message::PrepareOk { view: view(0), op: 1 });
    let configuration = Configuration::new([R2, R3, R4]);
    let sent = old.receive(CLIENTS, request_message(set(8, 1)));
    expect_sent(
        "a request with an outdated epoch is answered with NewEpoch",
        &sent,
        &[(CLIENTS, Message::NewEpoch { view: EPOCH_1, configuration })],
    );
}

#[test]
fn part_f_reconfiguration_survives_view_changes_and_crashes() {
    Campaign::new(this_test!())
        .seeds(600)
        .reaching(&[coverage_goal::RECOVERY_AHEAD])
        .reaching_often(
            10,
            &[coverage_goal::LATE_JOIN, coverage_goal::INTERRUPTED, coverage_goal::JOINS_VIEW_CHANGE],
        )
        .firing(&["crash", "crash_amid", "partition", "isolate"])
        .run(|trial| reconfiguration_test_case(trial.seed).check_safety_and_liveness(trial));
}

#[test]
fn part_f_every_request_is_answered_after_any_storm() {
    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[
            coverage_goal::VIEW,
            coverage_goal::TAIL,
            coverage_goal::TRANSFER,
            coverage_goal::BATCH,
            coverage_goal::AGAIN,
            coverage_goal::RECOVERED,
            coverage_goal::RETURNED,
            coverage_goal::CHECKPOINT,
            coverage_goal::EPOCH,
            coverage_goal::LATE_JOIN,
        ])
        .reaching_often(
            10,
            &[
                coverage_goal::AGAIN_TAKEN,
                coverage_goal::RIVALS,
                coverage_goal::ONTO_ANOTHER,
                coverage_goal::OLD_ANSWERS,
            ],
        )
        .firing(&["crash", "crash_amid", "partition", "one_way", "deaf", "mute", "replay", "pause", "clock"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
    Campaign::new(this_test!()).seeds(500).run(vsr::setup::silent_storm);
}
