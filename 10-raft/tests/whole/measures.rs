//! Compares what `raft run` measures with hand calculations, and tests the faults on the leader.

use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};
use simnet::lab::result::outcome::{self, Outcome};
use simnet::test_kit::run_locally;
use simnet::trace::{Kind, Trace};
use std::process::Command;

const RAFT: &str = env!("CARGO_BIN_EXE_raft");

/// Simulates 3 clients that send requests for several seconds, with these `faults`.
fn simulate_with(faults: &str) -> Outcome {
    simulate(RAFT, &format!("faults = [{faults}]\nroles = {{ requests = 100 }}{FIVE_MS}"))
}

/// Returns the description and the start of each fault that a run has had.
fn injected(report: &Outcome) -> Vec<(&str, u64)> {
    let series = report.times.series.as_ref().expect("the report should have a time series");
    series.faults.iter().map(|fault| (&*fault.what, fault.from_us)).collect()
}

#[test]
fn request_takes_two_round_trips() {
    // One is from the client to the leader, and one from the leader to its followers. With a pause of 20 ms, a
    // client starts a request every 40 ms. Its first one completes at 350 ms, so 13 of 30 start after the warm-up.
    let experiment = "roles = { requests = 30, reading = 'log' }\nmeasure = { warmup = '1s' }";
    let report = simulate(RAFT, &format!("{experiment}{FIVE_MS}"));
    assert_latencies(&report, &["Asked to Answered: 39 samples, median 20ms, longest 20ms"]);
    assert_eq!(report.times.medians_us["Answered to Asked"], 20_000);
    let throughput = report.times.throughput.expect("the run has requests");
    assert_eq!((throughput.requests, throughput.period_us), (39, 12 * 40_000 + 20_000));
}

#[test]
fn each_kind_of_fault_hits_the_leader_of_its_time() {
    for kind in ["crash", "pause", "isolate"] {
        let fault = |at| format!("{{ fault = '{kind}', node = 'leader', at = '{at}', duration = '900ms' }}");
        let report = simulate_with(&format!("{}, {}", fault("1s"), fault("2s")));
        let [first, second, third] = &report.times.leaders[..] else {
            panic!("{kind}: expected 3 leaders, got {:?}", report.times.leaders);
        };
        let expected = [format!("{kind} {}", first.node), format!("{kind} {}", second.node)];
        assert_eq!(injected(&report), [(&*expected[0], 1_000_000), (&*expected[1], 2_000_000)]);

        let failovers_us = [second.from_us - 1_000_000, third.from_us - 2_000_000];
        let failover = report.times.latencies["failover"];
        assert_eq!(failover.count, 2, "{kind}");
        assert_eq!(failover.p50_us, failovers_us[0].min(failovers_us[1]), "{kind}");
        assert_eq!(failover.longest_us, failovers_us[0].max(failovers_us[1]), "{kind}");
        assert_eq!(report.notes, [""; 0]);
    }
}

#[test]
fn overlapping_faults_on_one_leader_are_one_failover() {
    let fault = |kind, at| format!("{{ fault = '{kind}', node = 'leader', at = '{at}', duration = '1s' }}");
    let report = simulate_with(&format!("{}, {}", fault("pause", "1s"), fault("isolate", "1050ms")));
    let failover = report.times.latencies["failover"];
    assert_eq!((failover.count, failover.p50_us), (1, report.times.leaders[1].from_us - 1_000_000));
}

#[test]
fn leader_without_a_successor_gives_a_note_and_no_sample() {
    // The third member cannot win an election alone, so the run reaches its limit.
    let crash = |at| format!("{{ fault = 'crash', node = 'leader', at = '{at}' }}");
    let faults = format!("faults = [{}, {}]", crash("1s"), crash("2s"));
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("experiment.toml");
    std::fs::write(
        &path,
        format!("limit = '4s'\n{faults}\nroles = {{ members = 3, requests = 1000 }}{FIVE_MS}"),
    )
    .unwrap();
    let output = Command::new(RAFT).args(["run", "--json", "--experiment"]).arg(path).output().unwrap();

    let report = outcome::parse(&String::from_utf8_lossy(&output.stdout)).unwrap();
    let failover = report.times.latencies["failover"];
    assert_eq!((failover.count, report.times.omitted["failover"]), (1, 1));
    assert!(report.notes[0].contains("no successor"), "{:?}", report.notes);
}

#[test]
fn fault_on_the_leader_gives_the_same_run_as_naming_that_node() {
    let aimed = simulate_with("{ fault = 'crash', node = 'leader', at = '1s' }");
    let leader = &aimed.times.leaders[0].node;
    let named = simulate_with(&format!("{{ fault = 'crash', node = '{leader}', at = '1s' }}"));
    assert_eq!(aimed.trace_hash, named.trace_hash);
}

#[test]
fn newest_leader_is_hit_while_a_paused_one_still_has_its_role() {
    let report = simulate_with(
        "{ fault = 'pause', node = 'leader', at = '1s' }, { fault = 'crash', node = 'leader', at = '2s' }",
    );
    let leaders = &report.times.leaders;
    assert_eq!(leaders[0].until_us, None);
    assert_eq!(injected(&report)[1].0, format!("crash {}", leaders[1].node));
}

#[test]
fn report_says_which_faults_were_not_injected() {
    let report = simulate_with(
        "{ fault = 'pause', node = 'leader', at = '10ms' }, { fault = 'pause', node = 'm1..m2', at = '9s' }",
    );
    assert_eq!(injected(&report), []);
    let notes = [
        "skipping faults[0] (at 10ms: pause leader), because no node was the leader at that time",
        "skipping faults[1] (at 9s: pause m1), because the run ended before that time",
        "skipping faults[1] (at 9s: pause m2), because the run ended before that time",
    ];
    assert_eq!(report.notes, notes);
}

/// On a busy machine, there may be no leader when a fault is due, so the experiment tries every 2 s for 6 s. Only
/// `m1` can lead, which makes the expected target independent of timing.
#[test]
fn real_processes_report_their_leadership_to_the_driver() {
    let fault = |at| format!("{{ fault = 'crash', node = 'leader', at = '{at}s', duration = '100ms' }}");
    let faults = [2, 4, 6].map(fault).join(", ");
    let experiment = format!("faults = [{faults}]\nroles = {{ members = 1, clients = 1, requests = 1 }}");
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("trace.jsonl");
    let output = run_locally(Command::new(RAFT).args(["run", "--json", "--trace"]).arg(&path), &experiment);
    assert!(output.status.success(), "{output:?}");

    let report = outcome::parse(&String::from_utf8_lossy(&output.stdout)).unwrap();
    let trace = Trace::read(&std::fs::read(path).unwrap()[..]).unwrap();
    let crashes = trace.events.iter().filter(|event| event.kind == Kind::Crash);
    let crashed: Vec<_> = crashes.filter_map(|event| event.node.as_deref()).collect();
    assert!(!crashed.is_empty() && crashed.iter().all(|node| *node == "m1"), "{crashed:?}");
    let skipped = report.notes.iter().filter(|note| note.starts_with("skipping")).count();
    assert_eq!(crashed.len() + skipped, 3, "each fault is injected or has a note: {:?}", report.notes);
}

#[test]
fn operations_add_up_under_faults() {
    let program = RAFT;
    let roles = "roles = { requests = 60, every = '1ms' }";
    under_faults(program, roles, &["leader", "m1", "c1"], &["leader", "c2"], 300..1_200, |run| {
        assert_eq!(run.report.outcome["answered"], run.count("ok"));
        assert!(run.count("failed") <= run.crashes("c"), "only the crash of its client fails a request");
        assert!(!run.has_finished || run.count("pending") == 0, "a finished run has no pending request");
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A client starts a request every 40 ms.
    let roles = "roles = { clients = 1, requests = 40 }";
    assert_outage(RAFT, roles, "c1", 1_002..2_002, 40);
}

#[test]
fn refused_change_is_a_failed_operation() {
    // The operator requests changes at random, of which the leader refuses some. The clients send nothing.
    let report = simulate(RAFT, "roles = { changes = 10, clients = 0 }");

    let counts = report.times.operations.unwrap();
    assert!(counts.failed > 0 && counts.ok > 0, "{counts:?}");
    assert_eq!(report.times.latencies["Asked to Answered"].count, counts.ok);
}

#[test]
fn run_ends_without_a_client_that_was_killed_before_its_start() {
    let experiment = "faults = [{ fault = 'crash', node = 'c1', at = '0s' }]";

    let output = run_locally(Command::new(RAFT).args(["run", "--json"]), experiment);

    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
