//! One test for each guarantee in the docs of `Process`: messages, timers, crashes and storage.

use crate::toy::{Observed, Puppet, Step, Toy, ms, outputs_of, puppets, timed_outputs_of};
use simnet::fault::{Fault, Plan};
use simnet::hub::{Hold, Reorder};
use simnet::{Chance, Cluster, Context, Delay, DiskOutcome, NodeId, Observe, Process, Sim};
use std::time::Duration;

/// Builds a simulation of scriptable `Puppet` processes in which every message takes exactly 1 ms.
fn sim() -> (Sim<Puppet>, [NodeId; 3], NodeId) {
    let (cluster, nodes, x) = puppets();
    (Sim::new(1, &cluster).with_hub(Reorder::new(Delay::fixed(ms(1)))), nodes, x)
}

#[test]
fn effects_happen_in_the_order_in_which_they_were_recorded() {
    let (mut sim, [a, b, _], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Send(b, 1), Step::Send(b, 2), Step::Output(7), Step::Send(b, 3)]));
    sim.run_for(ms(10));
    assert_eq!(outputs_of(&sim, b), [Observed::Plain(1), Observed::Plain(2), Observed::Plain(3)]);
    assert_eq!(outputs_of(&sim, a), [Observed::Value(7)]);
}

#[test]
fn a_message_to_oneself_is_never_lost_and_takes_no_time() {
    let (sim, [a, ..], x) = sim();
    // The network loses every message, and the node's outgoing links are also cut.
    let lossy = simnet::hub::Lossy::new(simnet::Chance::ALWAYS, Reorder::new(Delay::fixed(ms(1))));
    let mut sim = sim.with_hub(Hold);
    sim.inject(x, a, Toy::Do(vec![Step::Send(a, 5)]));
    sim.release(ms(1), |_| true);
    let mut sim = sim.with_hub(lossy);
    sim.begin(Fault::OneWay { from: vec!["a".into()], to: vec![] });
    sim.run_for(ms(10));
    assert_eq!(timed_outputs_of(&sim, a), [(1_000, Observed::Plain(5))]);
}

#[test]
fn setting_a_timer_again_replaces_its_deadline() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 5), Step::Alarm(2, 6), Step::Alarm(1, 20)]));
    sim.run_for(ms(100));
    // The message arrives at 1 ms, so timer 1 fires at 1 + 20 ms instead of 1 + 5 ms.
    assert_eq!(timed_outputs_of(&sim, a), [(7_000, Observed::Alarm(2)), (21_000, Observed::Alarm(1))]);
}

#[test]
fn a_canceled_timer_does_not_fire_and_can_be_set_again() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 5), Step::Cancel(1), Step::Cancel(9)]));
    sim.run_for(ms(50));
    assert_eq!(outputs_of(&sim, a), []);
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 5)]));
    sim.run_for(ms(50));
    assert_eq!(outputs_of(&sim, a), [Observed::Alarm(1)]);
}

#[test]
fn a_crash_drops_the_process_and_its_timers_and_a_restart_builds_a_new_process() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 5)]));
    sim.run_for(ms(2));
    assert!(sim.crash(a, DiskOutcome::Keep));
    assert!(!sim.crash(a, DiskOutcome::Keep), "a node that is down does not crash again");
    assert!(sim.process(a).is_none() && !sim.is_up(a));
    assert!(sim.restart(a));
    assert!(!sim.restart(a), "a node that is up does not restart");
    sim.run_for(ms(50));
    assert_eq!(outputs_of(&sim, a), [], "a crash cancels all timers");
    let starts: Vec<_> =
        sim.outputs().iter().filter(|record| record.node == a).map(|record| &record.output).collect();
    assert_eq!(starts, [&Observed::Started(None), &Observed::Started(None)]);
}

#[test]
fn a_restarted_process_remembers_nothing_but_its_storage() {
    let (mut sim, [a, ..], x) = sim();
    for number in 0..3 {
        sim.inject(x, a, Toy::Plain(number));
    }
    sim.run_for(ms(5));
    assert_eq!(sim.process(a).map(Puppet::view), Some(3), "the process counts its messages");
    sim.crash(a, DiskOutcome::Keep);
    sim.restart(a);
    assert_eq!(sim.process(a).map(Puppet::view), Some(0), "the count was not stored");
}

#[test]
fn a_timer_set_after_a_restart_ignores_its_deadline_from_before_the_crash() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 20)]));
    sim.run_for(ms(5));
    sim.crash(a, DiskOutcome::Keep);
    sim.restart(a);
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 100)]));
    sim.run_for(ms(200));
    assert_eq!(
        timed_outputs_of(&sim, a),
        [(106_000, Observed::Alarm(1))],
        "the old timer must not fire at 21 ms"
    );
}

#[test]
fn each_node_has_an_independent_random_stream() {
    let sample = |extra: usize| {
        let (mut sim, [a, b, _], x) = sim();
        sim.inject(x, a, Toy::Do(vec![Step::Random(1_000_000); 8 + extra]));
        sim.inject(x, b, Toy::Do(vec![Step::Random(1_000_000); 8]));
        sim.run_for(ms(5));
        (outputs_of(&sim, a), outputs_of(&sim, b))
    };
    let (of_a, of_b) = sample(0);
    assert_ne!(of_a, of_b);
    assert_eq!(sample(3).1, of_b, "a's random choices must not affect b's");
}

#[test]
fn a_message_to_a_node_that_is_down_is_lost() {
    let (mut sim, [a, b, _], x) = sim();
    sim.crash(b, DiskOutcome::Keep);
    sim.inject(x, b, Toy::Plain(1));
    sim.run_for(ms(5));
    sim.restart(b);
    sim.inject(x, b, Toy::Plain(2));
    sim.inject(x, a, Toy::Plain(3));
    sim.run_for(ms(5));
    assert_eq!(outputs_of(&sim, b), [Observed::Plain(2)]);
    assert_eq!(sim.tally().dropped, 1);
}

#[test]
fn messages_to_an_external_client_go_to_its_mailbox() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Send(x, 4)]));
    sim.run_for(ms(5));
    assert_eq!(sim.mailbox(x), [(a, Toy::Plain(4))]);
}

#[test]
fn a_process_reads_its_own_writes_at_once() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(
        x,
        a,
        Toy::Do(vec![Step::Write(5), Step::Read, Step::Append(2), Step::Append(3), Step::ReadLog]),
    );
    sim.run_for(ms(5));
    assert_eq!(outputs_of(&sim, a), [Observed::Value(5), Observed::Value(5)]);
}

#[test]
fn synced_writes_survive_every_crash_except_a_wipe() {
    for outcome in [DiskOutcome::Keep, DiskOutcome::LoseUnsynced, DiskOutcome::TearLastWrite] {
        let (mut sim, [a, ..], x) = sim();
        sim.inject(x, a, Toy::Do(vec![Step::Write(5), Step::Append(7), Step::Sync]));
        sim.run_for(ms(5));
        sim.crash(a, outcome);
        sim.restart(a);
        sim.inject(x, a, Toy::Do(vec![Step::Read, Step::ReadLog]));
        sim.run_for(ms(5));
        assert_eq!(outputs_of(&sim, a), [Observed::Value(5), Observed::Value(7)], "{outcome}");
    }
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Write(5), Step::Sync]));
    sim.run_for(ms(5));
    sim.crash(a, DiskOutcome::Wipe);
    sim.restart(a);
    assert_eq!(sim.outputs().last().map(|record| record.output.clone()), Some(Observed::Started(None)));
    assert_eq!(sim.tally().faults().get("disk_wiped"), Some(&1));
}

#[test]
fn the_disk_outcome_decides_whether_unsynced_writes_survive() {
    for (outcome, kept, counter) in [
        (DiskOutcome::Keep, Some(6), "disk_kept"),
        (DiskOutcome::LoseUnsynced, Some(5), "disk_unsynced_lost"),
    ] {
        let (mut sim, [a, ..], x) = sim();
        sim.inject(x, a, Toy::Do(vec![Step::Write(5), Step::Sync, Step::Write(6)]));
        sim.run_for(ms(5));
        sim.crash(a, outcome);
        sim.restart(a);
        assert_eq!(
            sim.outputs().last().map(|record| record.output.clone()),
            Some(Observed::Started(kept)),
            "{outcome}"
        );
        assert_eq!(sim.tally().faults().get(counter), Some(&1), "{outcome}");
    }
}

#[test]
fn a_torn_write_keeps_a_strict_prefix_of_the_unsynced_writes() {
    let mut sums = std::collections::BTreeSet::new();
    for seed in 0..200 {
        let (cluster, [a, ..], x) = puppets();
        let mut sim = Sim::new(seed, &cluster);
        sim.inject(
            x,
            a,
            Toy::Do(vec![
                Step::Append(1),
                Step::Sync,
                Step::Append(10),
                Step::Append(100),
                Step::Append(1000),
            ]),
        );
        sim.run_for(ms(20));
        sim.crash(a, DiskOutcome::TearLastWrite);
        sim.restart(a);
        sim.inject(x, a, Toy::Do(vec![Step::ReadLog]));
        sim.run_for(ms(20));
        let [Observed::Value(sum)] = outputs_of(&sim, a)[..] else { panic!("expected exactly one output") };
        sums.insert(sum);
    }
    // The synced entry always survives, followed by a prefix of the unsynced entries. The last entry is never
    // kept.
    assert_eq!(sums.into_iter().collect::<Vec<_>>(), [1, 11, 111]);
}

#[test]
fn a_node_with_a_flipped_bit_does_not_start_again() {
    let (mut sim, [a, ..], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Write(5), Step::Sync]));
    sim.run_for(ms(5));
    sim.crash(a, DiskOutcome::FlipBit);
    assert!(sim.is_damaged(a));
    assert!(!sim.restart(a) && !sim.is_up(a));
    // A node that has stored nothing has no bit to flip.
    let (mut sim, [_, b, _], _) = self::sim();
    sim.crash(b, DiskOutcome::FlipBit);
    assert!(sim.restart(b));
    assert_eq!(sim.tally().faults().get("disk_bit_flipped"), None);
}

#[test]
fn a_node_with_a_missing_truncated_or_swapped_journal_does_not_restart() {
    for outcome in [DiskOutcome::Missing, DiskOutcome::Shortened, DiskOutcome::Exchanged] {
        let (mut sim, [a, b, _], x) = sim();
        sim.inject(x, a, Toy::Do(vec![Step::Write(5), Step::Sync]));
        sim.run_for(ms(5));
        sim.crash(a, outcome);
        assert!(sim.is_damaged(a) && !sim.restart(a) && !sim.is_up(a), "{outcome}");
        // A node that has stored nothing loses nothing.
        sim.crash(b, outcome);
        assert!(sim.restart(b), "{outcome}");
    }
}

#[test]
fn sends_and_outputs_after_a_sync_wait_for_it_to_complete() {
    let (sim, [a, b, _], x) = sim();
    let mut sim = sim.with_sync_delay(Delay::fixed(ms(10)));
    let steps = vec![Step::Write(1), Step::Send(b, 1), Step::Sync, Step::Send(b, 2), Step::Output(3)];
    sim.inject(x, a, Toy::Do(steps));
    // Messages from a later handler also wait for the sync.
    sim.run_for(ms(2));
    sim.inject(x, a, Toy::Do(vec![Step::Send(b, 4)]));
    sim.run_for(ms(50));
    // The handler runs at 1 ms and its sync completes at 11 ms. Each message then takes 1 ms.
    assert_eq!(
        timed_outputs_of(&sim, b),
        [(2_000, Observed::Plain(1)), (12_000, Observed::Plain(2)), (12_000, Observed::Plain(4))]
    );
    assert_eq!(timed_outputs_of(&sim, a), [(11_000, Observed::Value(3))]);
}

#[test]
fn a_crash_during_a_sync_drops_the_messages_waiting_for_it() {
    let (sim, [a, b, _], x) = sim();
    let mut sim = sim.with_sync_delay(Delay::fixed(ms(10)));
    sim.inject(x, a, Toy::Do(vec![Step::Write(1), Step::Sync, Step::Send(b, 2)]));
    sim.run_for(ms(5));
    sim.crash(a, DiskOutcome::LoseUnsynced);
    sim.restart(a);
    sim.run_for(ms(50));
    assert_eq!(outputs_of(&sim, b), [], "the message waited for a sync that never ended");
    assert_eq!(sim.outputs().last().map(|record| record.output.clone()), Some(Observed::Started(None)));
    // The message is also not released by a sync of the next incarnation.
    sim.inject(x, a, Toy::Do(vec![Step::Write(3), Step::Sync, Step::Send(b, 4)]));
    sim.run_for(ms(50));
    assert_eq!(outputs_of(&sim, b), [Observed::Plain(4)]);
}

#[test]
fn a_sync_interrupted_by_a_crash_does_not_complete_a_later_sync() {
    let (sim, [a, b, _], x) = sim();
    let mut sim = sim.with_sync_delay(Delay::fixed(ms(10)));
    sim.inject(x, a, Toy::Do(vec![Step::Write(1), Step::Sync, Step::Send(b, 1)]));
    sim.run_for(ms(5));
    sim.crash(a, DiskOutcome::LoseUnsynced);
    sim.restart(a);
    sim.inject(x, a, Toy::Do(vec![Step::Write(2), Step::Sync, Step::Send(b, 2)]));
    sim.run_for(ms(50));
    // The first sync would have completed at 11 ms. The second starts at 6 ms and completes at 16 ms.
    assert_eq!(timed_outputs_of(&sim, b), [(17_000, Observed::Plain(2))]);
}

#[test]
fn the_disk_may_batch_queued_syncs() {
    let mut ends = std::collections::BTreeSet::new();
    for seed in 0..40 {
        let (cluster, [a, b, _], x) = puppets();
        let mut sim = Sim::new(seed, &cluster)
            .with_hub(Reorder::new(Delay::fixed(ms(1))))
            .with_sync_delay(Delay::fixed(ms(10)));
        for number in 1..=3 {
            sim.inject(x, a, Toy::Do(vec![Step::Append(number), Step::Sync, Step::Send(b, number)]));
        }
        sim.run_for(ms(100));
        assert_eq!(
            outputs_of(&sim, b),
            [Observed::Plain(1), Observed::Plain(2), Observed::Plain(3)],
            "the order is kept"
        );
        ends.insert(timed_outputs_of(&sim, b)[2].0);
    }
    // Three separate syncs take 1 + 3 · 10 + 1 ms. If the last two are batched, they take 1 + 2 · 10 + 1 ms.
    assert_eq!(ends.into_iter().collect::<Vec<_>>(), [22_000, 32_000]);
}

#[test]
fn a_crash_may_come_between_any_two_effects() {
    for effects in 0..=4 {
        let (mut sim, [a, b, _], x) = sim();
        sim.begin(Fault::CrashAmid { node: "a".into(), effects, disk: DiskOutcome::LoseUnsynced });
        sim.inject(x, a, Toy::Do(vec![Step::Send(b, 1), Step::Write(9), Step::Sync, Step::Send(b, 2)]));
        sim.run_for(ms(20));
        let expected: &[Observed] = match effects {
            0 => &[],
            1..=3 => &[Observed::Plain(1)],
            _ => &[Observed::Plain(1), Observed::Plain(2)],
        };
        assert_eq!(outputs_of(&sim, b), expected, "after {effects} effects");
        assert_eq!(sim.is_up(a), effects >= 4, "after {effects} effects");
        sim.restart(a);
        let kept = (effects >= 3).then_some(9);
        if effects < 4 {
            assert_eq!(
                sim.outputs().last().map(|record| record.output.clone()),
                Some(Observed::Started(kept)),
                "{effects}"
            );
        }
    }
}

#[test]
fn a_full_disk_stops_the_node_until_space_is_available() {
    let (sim, [a, b, _], x) = sim();
    let plan = Plan::new().during(ms(10), ms(20), Fault::DiskFull { node: "a".into() });
    let mut sim = sim.with_plan(&plan);
    sim.run_for(ms(15));
    assert!(sim.is_up(a), "a full disk has no effect until the node writes");
    sim.inject(x, a, Toy::Do(vec![Step::Send(b, 1), Step::Write(1), Step::Send(b, 2)]));
    sim.run_for(ms(5));
    assert!(!sim.is_up(a));
    assert_eq!(outputs_of(&sim, b), [Observed::Plain(1)]);
    sim.run_for(ms(20));
    assert!(sim.is_up(a), "the node restarts when the disk has space");
    assert_eq!(sim.tally().faults().get("disk_full"), Some(&1));
}

#[test]
fn a_paused_node_handles_its_queued_events_in_order_when_it_resumes() {
    let (sim, [a, b, _], x) = sim();
    let mut sim = sim.with_plan(&Plan::new().during(ms(5), ms(20), Fault::Pause { node: "a".into() }));
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(1, 10)]));
    sim.run_for(ms(6));
    sim.inject(x, a, Toy::Plain(1));
    sim.inject(x, b, Toy::Plain(1));
    sim.run_for(ms(10));
    assert_eq!(outputs_of(&sim, a), []);
    assert_eq!(outputs_of(&sim, b), [Observed::Plain(1)]);
    sim.run_for(ms(20));
    // The message due at 7 ms and the timer due at 11 ms both wait until the node resumes at 25 ms.
    assert_eq!(timed_outputs_of(&sim, a), [(25_000, Observed::Plain(1)), (25_000, Observed::Alarm(1))]);
}

/// Two messages use the same link. The first is queued at the paused node. The second arrives at the instant
/// at which the node resumes, and must still be handled after the first.
#[test]
fn messages_queued_at_a_paused_node_are_not_overtaken_when_it_resumes() {
    let (sim, [a, ..], x) = sim();
    let mut sim = sim.with_plan(&Plan::new().during(ms(5), ms(20), Fault::Pause { node: "a".into() }));
    sim.run_for(ms(6));
    sim.inject(x, a, Toy::Plain(1));
    sim.run_for(ms(18));
    sim.inject(x, a, Toy::Plain(2));
    sim.run_for(ms(10));
    assert_eq!(timed_outputs_of(&sim, a), [(25_000, Observed::Plain(1)), (25_000, Observed::Plain(2))]);
    assert_eq!(sim.tally().faults().get("reorder"), None);
}

#[test]
fn timers_and_now_follow_the_nodes_own_clock() {
    let (mut sim, [a, ..], x) = sim();
    sim.run_for(ms(9));
    // The clock jumps 30 minutes ahead and runs twice as fast.
    sim.begin(Fault::Clock { node: "a".into(), ahead_us: 1_800_000_000, drift_ppm: 1_000_000 });
    sim.inject(x, a, Toy::Do(vec![Step::Clock, Step::Alarm(1, 100)]));
    sim.run_for(ms(200));
    // At 10 ms the clock shows 30 minutes + 9 ms + 2 · 1 ms. Its 100 ms timer takes 50 ms of simulated time.
    assert_eq!(
        timed_outputs_of(&sim, a),
        [(10_000, Observed::Value(1_800_011_000)), (60_000, Observed::Alarm(1))]
    );
    assert_eq!(sim.tally().faults().get("clock"), Some(&1));
}

#[test]
fn a_panic_in_a_handler_is_a_violation_that_names_the_node() {
    let (mut sim, [_, b, _], x) = sim();
    sim.inject(x, b, Toy::Do(vec![Step::Panic]));
    sim.run_for(ms(5));
    let violation = sim.violation().expect("the panic ends the run");
    assert_eq!(violation.rule, "a process never panics");
    assert!(violation.got.contains("scripted panic") && violation.got.contains("on b"), "{violation}");
    let now = sim.now();
    sim.run_for(ms(5));
    assert_eq!(sim.now(), now, "the run stops at the violation");
}

#[test]
fn a_panic_during_a_restart_is_a_violation_that_names_the_node() {
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct CannotRecover;

    impl Process for CannotRecover {
        type Message = Toy;
        type Timer = ();
        type Output = ();

        fn start(&mut self, ctx: &mut Context<'_, Self>) {
            let mut storage = ctx.storage();
            assert!(storage.read::<bool>("started").is_none(), "cannot recover");
            storage.write("started", &true);
            storage.sync();
        }

        fn receive(&mut self, _: NodeId, _: Toy, _: &mut Context<'_, Self>) {}

        fn alarm(&mut self, (): (), _: &mut Context<'_, Self>) {}
    }

    let mut cluster = Cluster::new();
    let node = cluster.node("n1", || CannotRecover);
    let mut sim = Sim::new(1, &cluster);
    sim.run_for(ms(100));
    sim.crash(node, DiskOutcome::Keep);
    sim.restart(node);
    let violation = sim.violation().expect("the panic ends the run");
    assert_eq!(violation.rule, "a process never panics");
    assert!(violation.got.contains("cannot recover") && violation.got.contains("on n1"), "{violation}");
}

#[test]
fn exceeding_the_event_limit_is_a_violation() {
    let (sim, [a, ..], x) = sim();
    let mut sim = sim.with_event_limit(1_000);
    sim.inject(x, a, Toy::Do(vec![]));
    for _ in 0..2_000 {
        sim.inject(x, a, Toy::Plain(1));
    }
    sim.run_for(ms(10));
    assert_eq!(
        sim.violation().map(|violation| violation.rule.as_str()),
        Some("the run ends within the event limit")
    );
}

#[test]
fn a_stuck_run_reports_what_each_node_is_waiting_for() {
    let (mut sim, [a, b, _], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(3, 500)]));
    sim.crash(b, DiskOutcome::Keep);
    sim.must_reach("every node receives a message", ms(100), |_| false);
    let violation = sim.violation().expect("the goal is unreachable");
    assert_eq!(violation.rule, "every node receives a message");
    let report = violation.to_string();
    for part in [
        "within 100ms",
        "\n    a has no pending work (3 in 401ms)\n",
        "\n    b is down (no timer set)\n",
        "\n    c waits for a first message, such as one from b (no timer set)",
    ] {
        assert!(report.contains(part), "{part:?} in {report}");
    }
    // Every line after the first is indented, which is how parsers find the end of the report.
    assert!(report.lines().skip(1).all(|line| line.starts_with("  ")), "{report}");
    assert_eq!(sim.waits()[1], "b is down (no timer set)");
}

#[test]
fn a_stuck_run_reports_what_each_running_node_lacks() {
    let (mut sim, [_, b, _], _) = sim();
    sim.crash(b, DiskOutcome::Keep);

    sim.must_reach_explained("all get a gift", ms(100), |_| false, &|_, _| Some("a gift".to_owned()));

    let got = &sim.violation().expect("the goal is unreachable").got;
    assert!(got.contains("\nb is down (no timer set)\n"), "{got}");
    assert!(got.contains("\nc waits for a gift, and for a first message"), "{got}");
}

#[test]
fn lines_of_idle_and_crashed_nodes_are_recognized() {
    let (mut sim, [a, b, _], x) = sim();
    sim.inject(x, a, Toy::Do(vec![Step::Alarm(3, 500)]));
    sim.crash(b, DiskOutcome::Keep);
    sim.run_for(ms(100));

    let report = sim.stall_report();
    let idle: Vec<&str> = report.lines().filter(|line| simnet::sim::is_idle_line(line)).collect();
    assert_eq!(idle, sim.waits()[..2], "{report}");
}

#[test]
fn messages_and_encoded_bytes_are_counted_by_sender_receiver_and_name() {
    let (sim, [a, b, _], x) = sim();
    let mut sim = sim.counting_bytes();
    let order = Toy::Do(vec![Step::Send(b, 300), Step::Send(b, 1), Step::Send(x, 1)]);
    let order_len = postcard::to_vec(&order).unwrap().len() as u64;
    sim.inject(x, a, order);
    sim.run_for(ms(10));
    let pairs: Vec<_> =
        sim.tally().by_pair().into_iter().map(|(key, count)| (key, count.count, count.bytes)).collect();
    // In postcard, a variant's tag takes 1 byte, the number 300 takes 2, and the number 1 takes 1.
    assert_eq!(pairs, [((a, b, "Plain"), 2, 5), ((a, x, "Plain"), 1, 2), ((x, a, "Do"), 1, order_len)]);
    assert_eq!(sim.tally().messages().count, 4);
    assert_eq!(sim.tally().delivered, 4);
}

/// Sends a message to its peer when it starts and then every millisecond.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Greeter {
    peer: NodeId,
}

impl Process for Greeter {
    type Message = Toy;
    type Timer = ();
    type Output = u64;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.alarm((), ctx);
    }

    fn receive(&mut self, _from: NodeId, _message: Toy, ctx: &mut Context<'_, Self>) {
        let now = ctx.now().as_micros();
        ctx.output(now);
    }

    fn alarm(&mut self, _timer: (), ctx: &mut Context<'_, Self>) {
        ctx.send(self.peer, Toy::Plain(1));
        ctx.set_timer((), ms(1));
    }
}

#[test]
fn a_fault_at_time_0_begins_after_the_nodes_have_started() {
    let mut cluster = Cluster::new();
    cluster.node("a", || Greeter { peer: NodeId(1) });
    cluster.node("b", || Greeter { peer: NodeId(0) });
    let arrived = |plan: Plan| {
        let hub = Reorder::new(Delay::fixed(ms(10)));
        let mut sim = Sim::new(1, &cluster).with_hub(hub).with_plan(&plan);
        sim.run_for(ms(30));
        sim.outputs()
            .iter()
            .filter(|record| record.node == NodeId(1))
            .map(|record| record.output)
            .collect::<Vec<_>>()
    };
    let baseline = arrived(Plan::new());
    assert_eq!((baseline[0], baseline[1], baseline.len()), (10_000, 11_000, 21));
    let slow = Fault::Slow { from: vec!["a".into()], to: vec!["b".into()], by: ms(9).into() };
    let slowed = arrived(Plan::new().at(Duration::ZERO, slow));
    assert_eq!((slowed[0], slowed[1]), (10_000, 20_000), "only the second message is slowed");
    let mute = Fault::Mute { node: "a".into(), chance: Chance::ALWAYS };
    assert_eq!(
        arrived(Plan::new().at(Duration::ZERO, mute)),
        [10_000],
        "the first message precedes the fault"
    );
    let cut = Fault::Isolate { node: "a".into() };
    assert_eq!(
        arrived(Plan::new().at(Duration::ZERO, cut)),
        [0; 0],
        "isolation also drops messages in flight"
    );
    let crash = Fault::Crash { node: "a".into(), disk: DiskOutcome::Keep };
    assert_eq!(
        arrived(Plan::new().at(Duration::ZERO, crash)),
        [10_000],
        "a sends its first message before it crashes"
    );
}
