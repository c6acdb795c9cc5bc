//! Compares the rows and measures of small runs with hand calculations.

use super::failover::{Failover, Leaders};
use super::recording::Unfinished;
use super::time_series::{FaultSpan, TimeSeries};
use super::*;
use serde_json::{Value, json};
use simnet_core::{Name, NodeId};

const C1: NodeId = NodeId(0);
const C2: NodeId = NodeId(1);

fn locations() -> NodeLocations {
    let names = ["c1", "c2", "m1"].map(Name::from).to_vec();
    NodeLocations { names, sites: Some(["paris", "rome", "rome"].map(Name::from).to_vec()) }
}

/// Records a run of 100 µs with these outputs. The output `"crash"` stands for a crash.
fn record(outputs: &[(u64, NodeId, impl Clone + Into<Value>)]) -> Recording {
    let mut run = Unfinished::default();
    for (at_us, node, output) in outputs {
        match output.clone().into() {
            crash if crash == "crash" => run.crash(*at_us, *node),
            output => run.output(*at_us, *node, &output, Status::Ok),
        }
    }
    run.finish(Vec::new(), 100)
}

fn times(recording: &Recording) -> Times {
    Times::of(recording, &locations(), Reporting::default())
}

fn rows(log: &Log) -> Vec<String> {
    let mut csv = Vec::new();
    log.write_csv(&mut csv, &locations().names).unwrap();
    String::from_utf8(csv).unwrap().lines().skip(1).map(String::from).collect()
}

/// Returns the stopwatch of `run`, at the time `now_us`.
fn at(run: &mut Unfinished, now_us: u64) -> &mut Stopwatch {
    run.stopwatch.log.now_us = now_us;
    &mut run.stopwatch
}

#[test]
fn latencies_are_reported_overall_per_node_and_per_site() {
    let times = times(&record(&[
        (0, C1, json!({"Asked": 1})),
        (5, C2, json!({"Asked": 1})),
        (40, C1, json!("Answered")),
        (55, C2, json!("Answered")),
        (56, C2, json!({"Received": {"latency_us": 7, "number": 3}})),
    ]));

    let of = |name: &str| times.latencies[name].p50_us;
    assert_eq!((times.last_us["Answered"], of("Asked to Answered")), (55, 40));
    assert_eq!((of("Asked to Answered of c2"), of("Asked to Answered at rome")), (50, 50));
    assert_eq!((of("Received latency"), times.medians_us["Answered to Received"]), (7, 1));
    assert_eq!(times.operations.unwrap().ok, 2);
}

#[test]
fn next_request_or_crash_fails_a_request() {
    let outputs = [
        (10, "Asked"),
        (40, "Asked"),
        (45, "Answered"),
        (50, "Asked"),
        (60, "crash"),
        (70, "Began"),
        (80, "Asked"),
    ];
    let recording = record(&outputs.map(|(at_us, kind)| (at_us, C1, kind)));

    let expected = ["10,40,,failed", "40,45,5,ok", "50,60,,failed", "80,,,pending"];
    assert_eq!(rows(&recording.log), expected.map(|row| format!("Asked to Answered,c1,c1,{row}")));
    let times = times(&recording);
    assert_eq!(times.silences_us, [(50, 100), (10, 45)]);
    assert_eq!(times.throughput, Some(Throughput { requests: 1, period_us: 90 }));
    assert_eq!((times.omitted["Asked to Answered"], times.gap_us), (3, Some(55)));
}

#[test]
fn gap_shows_the_outage_of_one_client() {
    let mut outputs = vec![(0, C2, "Asked"), (5, C2, "Answered"), (6, C2, "Asked"), (85, C2, "Answered")];
    for at_us in (0..90).step_by(10) {
        outputs.extend([(at_us, C1, "Asked"), (at_us + 9, C1, "Answered")]);
    }

    let times = times(&record(&outputs));
    assert_eq!((times.silences_us[0], times.gap_us), ((9, 19), Some(80)));
}

#[test]
fn warmup_excludes_the_requests_that_start_during_it() {
    let outputs = [
        (0, "Asked"),
        (1, "Asked"),
        (50, "Answered"),
        (60, "Asked"),
        (69, "Answered"),
        (70, "Asked"),
        (73, "Answered"),
    ];
    let recording = record(&outputs.map(|(at_us, kind)| (at_us, C1, kind)));
    let reporting = Reporting { warmup_us: 45, with_quantiles: true, ..Reporting::default() };

    let times = Times::of(&recording, &locations(), reporting);
    assert_eq!(times.quantiles_us["Asked to Answered"], [3, 9]);
    assert_eq!((times.silences_us[0], times.gap_us), ((60, 69), Some(19)));
    assert_eq!((times.omitted.len(), times.operations.unwrap().failed), (0, 1));
}

#[test]
fn measures_that_compare_two_clocks_are_marked() {
    let reporting = Reporting { has_several_clocks: true, ..Reporting::default() };
    let marked = |recording| Times::of(&recording, &locations(), reporting).two_clocks;

    let requests = [(0, C1, "Asked"), (4, C1, "Answered"), (5, C2, "Asked")];
    assert_eq!(marked(record(&requests[..2])), [""; 0]);
    assert_eq!(marked(record(&requests)), ["silence", "throughput"]);
    assert_eq!(times(&record(&requests)).two_clocks, [""; 0]);

    let received = [(9, C2, json!({"Received": {"latency_us": 7}}))];
    assert_eq!(marked(record(&received)), ["Received latency", "silence", "throughput"]);

    let mut run = Unfinished::default();
    run.stopwatch.start(1);
    run.stopwatch.stop("round trip", C1, 1);
    run.stopwatch.stop("to arrival", C2, 1);
    assert_eq!(marked(run.finish(Vec::new(), 100)), ["to arrival"]);
}

#[test]
fn stopwatch_runs_from_the_first_start_to_the_first_stop_at_each_node() {
    let mut run = Unfinished::default();
    at(&mut run, 1).start(7);
    at(&mut run, 2).start(7);
    at(&mut run, 5).stop("a, b", C1, 7);
    at(&mut run, 6).stop("a, b", C1, 7);
    at(&mut run, 8).stop("a, b", C1, 9);
    at(&mut run, 9).stop("a, b", C2, 7);

    assert_eq!(
        rows(&run.finish(Vec::new(), 100).log),
        [r#""a, b",c1,c1,1,5,4,ok"#, r#""a, b",c1,c2,1,9,8,ok"#]
    );
}

#[test]
fn gap_includes_a_final_message_that_no_node_receives() {
    let mut run = Unfinished::default();
    at(&mut run, 1).start(1);
    at(&mut run, 5).stop("job", C2, 1);
    at(&mut run, 10).start(2);

    assert_eq!(times(&run.finish(Vec::new(), 100)).gap_us, Some(95));
}

#[test]
fn stopwatch_counts_each_request_once_although_a_restart_reuses_keys() {
    let mut run = Unfinished::default();
    at(&mut run, 1).start(1);
    run.crash(3, C1);
    at(&mut run, 10).start(1);
    at(&mut run, 12).stop("read", C1, 1);
    at(&mut run, 20).start(2);
    at(&mut run, 22).stop("write", C1, 2);
    at(&mut run, 25).stop("write and sync", C1, 2);
    at(&mut run, 30).start(3);
    at(&mut run, 34).abandon(3);

    let times = times(&run.finish(Vec::new(), 100));
    assert_eq!(times.operations, Some(Counts { ok: 2, failed: 2, pending: 0, skipped: 0 }));
    assert_eq!(["read", "write", "write and sync"].map(|name| times.latencies[name].p50_us), [2, 2, 5]);
    assert_eq!(times.silences_us[..2], [(1, 12), (30, 34)]);
}

/// Returns the start and the end of each failover. `terms` has the time, the node and its new term, if any. A node's
/// first letter is its group.
fn failovers(
    terms: &[(u64, &str, Option<u32>)],
    faults: &[(&str, u64, Option<u64>)],
) -> Vec<(u64, Option<u64>)> {
    let mut leaders = Leaders::default();
    for &(at_us, node, term) in terms {
        leaders.update(at_us, node, node.as_bytes()[0].into(), term.map(|term| term.to_string()));
    }
    let mut spans = Vec::new();
    for &(node, from_us, until_us) in faults {
        spans.push(FaultSpan {
            node: Some(node.into()),
            ..FaultSpan::new(node.to_string(), from_us, until_us)
        });
    }
    partitions::add_partitions(&mut spans, None);
    leaders.failovers(&spans).into_iter().map(|Failover { from_us, until_us }| (from_us, until_us)).collect()
}

#[test]
fn failover_needs_a_fault_that_replaces_the_newest_leader() {
    let terms = [
        (0, "a1", Some(1)),
        (100, "a1", None),
        (130, "a2", Some(2)),
        (250, "a3", Some(3)),
        (290, "a2", None),
        (510, "a1", Some(4)),
    ];
    let faults = [
        ("a2", 50, Some(60)),
        ("a1", 100, Some(110)),
        ("a2", 200, Some(280)),
        ("a2", 285, None),
        ("a3", 300, Some(310)),
    ];
    assert_eq!(failovers(&terms, &faults), [(100, Some(130)), (200, Some(250))]);
}

#[test]
fn partition_gives_a_failover_only_if_it_cuts_off_the_leader() {
    let terms = [(0, "a1", Some(1)), (30, "a1", None), (40, "a2", Some(2))];
    let minority = "partition {a1 c1} | {a2 a3}";
    let majority = "partition {a1 a2} | {a3}";

    assert_eq!(failovers(&terms, &[(minority, 10, None)]), [(10, Some(40))]);
    assert_eq!(failovers(&terms, &[(minority, 10, Some(35))]), [(10, Some(40))]);
    assert_eq!(failovers(&terms, &[(minority, 10, Some(20))]), []);
    assert_eq!(failovers(&terms, &[(majority, 10, Some(35))]), []);
    assert_eq!(failovers(&terms[..1], &[(minority, 10, None)]), []);
    assert_eq!(failovers(&terms, &[("partition {a1} | {a2}", 10, None), ("a1", 30, None)]), [(30, Some(40))]);
    for healed_us in [None, Some(35)] {
        assert_eq!(failovers(&terms, &[(majority, 10, healed_us), ("a1", 30, None)]), [(30, Some(40))]);
    }
}

#[test]
fn successor_is_in_the_same_group() {
    let terms = [(0, "a1", Some(1)), (5, "b1", Some(1)), (20, "b2", Some(2)), (40, "a2", Some(2))];
    assert_eq!(failovers(&terms, &[("a1", 10, None)]), [(10, Some(40))]);
    assert_eq!(failovers(&terms[..3], &[("a1", 10, None)]), [(10, None)]);
}

#[test]
fn same_node_succeeds_itself_only_in_a_later_term() {
    let terms = |next| [(0, "a1", Some(1)), (10, "a1", None), (30, "a1", Some(next))];
    assert_eq!(failovers(&terms(2), &[("a1", 10, Some(20))]), [(10, Some(30))]);
    assert_eq!(failovers(&terms(1), &[("a1", 10, Some(20))]), []);
}

/// Returns a log whose operations complete at the times at which they start.
fn completed_at(times_us: impl Iterator<Item = u64>) -> Log {
    let mut log = Log::default();
    let kind = log.kind("read");
    for at_us in times_us {
        log.now_us = at_us;
        let row = log.start(kind, C1, Some(C1));
        log.set(row, Status::Ok);
    }
    log
}

#[test]
fn million_requests_give_a_small_series_that_keeps_the_outlier_and_all_counts() {
    let mut log = completed_at((0..1_000_000).map(|number| 10 * number));
    log.rows[123_456].latency_us = 900_000;
    for row in &mut log.rows[..5_000] {
        row.status = Status::Failed;
    }

    let series = TimeSeries::of(&log, String::new(), Vec::new(), 10_000_000);
    assert!(serde_json::to_string(&series).unwrap().len() < 50_000);
    assert!(series.requests_us.contains(&(1_234_560, 900_000)));
    assert_eq!(
        (series.completed(), series.incomplete, &series.incomplete_us[..]),
        (995_000, 5_000, &[0, 25_000][..])
    );
}

/// Returns the start in ms and the completions per second of each steady period of a run of 6 s.
fn rates(times_ms: impl Iterator<Item = u64>) -> Vec<(u64, u64)> {
    let series =
        TimeSeries::of(&completed_at(times_ms.map(|ms| 1_000 * ms)), String::new(), Vec::new(), 5_999_999);
    let mut rates = Vec::new();
    for Rate { period_us, count } in series.rates() {
        rates.push((period_us.start / 1_000, count * 1_000_000 / (period_us.end - period_us.start)));
    }
    rates
}

#[test]
fn regular_bursts_are_one_steady_rate() {
    for every_ms in [1, 3, 7, 20, 33, 150] {
        for burst in [1, 3, 100] {
            let mut rates = rates((500..5_500).step_by(every_ms).flat_map(|ms| vec![ms; burst]));
            rates.retain(|(_, rate)| *rate > 0);

            let expected = (1_000 * burst / every_ms) as u64;
            let is_steady = matches!(rates[..], [(_, rate)] if rate.abs_diff(expected) <= expected / 100);
            assert!(is_steady, "{burst} every {every_ms} ms: {rates:?}");
        }
    }
}

#[test]
fn outage_and_slowdown_keep_their_edges() {
    let times_ms = (0..1_230).chain(1_570..4_110).chain((4_110..6_000).step_by(2));
    assert_eq!(rates(times_ms), [(0, 1_000), (1_230, 0), (1_570, 1_000), (4_110, 500)]);
}

#[test]
fn only_a_stopped_sender_gets_a_note() {
    let notes = |kind: &str, node: &str| {
        let what = format!("{kind} {node}");
        let fault =
            FaultSpan { node: Some(node.into()), is_crash: kind == "crash", ..FaultSpan::new(what, 5, None) };
        let log = completed_at([0, 1, 2, 9_000_000].into_iter());
        caveats(&Recording { log, faults: vec![fault], ..Recording::default() }, &locations().names, None)
            .concat()
    };

    assert_eq!([notes("isolate", "c1"), notes("crash", "c2"), notes("pause", "m1")], [""; 3]);
    assert!(notes("crash", "c1").starts_with("a sender was crashed"));
    assert!(notes("pause", "c1").starts_with("a sender was paused"));
}
