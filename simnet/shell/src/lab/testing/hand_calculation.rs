//! Compares what a lab's program measures with a hand calculation. It serves this repository's tests, and is not part of
//! simnet's stable interface.

use crate::lab::result::is_partial;
use crate::lab::result::outcome::{self, Outcome};
use simnet_core::delay::Micros;
use simnet_core::random::{Purpose, Random};
use std::assert_matches;
use std::collections::BTreeSet;
use std::ops::Range;
use std::process::Command;

/// The end of an experiment file, with which every message takes exactly 5 ms.
pub const FIVE_MS: &str = "\n[network]\ndelay = '5ms'\nfifo = true\n";

/// Simulates the TOML `experiment` with a lab's `program`, and returns the report.
///
/// # Panics
/// Panics unless the run passes.
#[track_caller]
pub fn simulate(program: &str, experiment: &str) -> Outcome {
    let run = Logged::of(program, experiment, false);
    assert!(run.has_finished, "the run did not pass:\n{experiment}\n{:?}", run.report);
    run.report
}

/// A simulated run and its log of operations.
#[non_exhaustive]
pub struct Logged {
    /// The run's report.
    pub report: Outcome,
    /// Whether the run has completed its workload without a violation.
    pub has_finished: bool,
    /// The rows that `--operations` has written.
    pub rows: Vec<Operation>,
}

/// One row of the file of `--operations`.
#[derive(Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are the file's columns")]
pub struct Operation {
    pub kind: String,
    pub receiver: String,
    pub start_us: u64,
    pub end_us: Option<u64>,
    pub latency_us: Option<u64>,
    pub outcome: String,
}

impl Operation {
    fn parse(line: &str) -> Self {
        let cells: Vec<&str> = line.split(',').collect();
        let [kind, _, receiver, start_us, end_us, latency_us, outcome] = cells[..] else {
            panic!("expected 7 columns, got `{line}`")
        };
        Operation {
            kind: kind.into(),
            receiver: receiver.into(),
            start_us: start_us.parse().expect("every row should have a start"),
            end_us: end_us.parse().ok(),
            latency_us: latency_us.parse().ok(),
            outcome: outcome.into(),
        }
    }
}

impl Logged {
    /// Simulates `experiment`. If the run `is_in_study`, a fault without an effect is not a violation.
    ///
    /// # Panics
    /// Panics if there is no report.
    #[track_caller]
    pub fn of(program: &str, experiment: &str, is_in_study: bool) -> Self {
        let folder = tempfile::tempdir().expect("a temporary directory should be created");
        let file = folder.path().join("experiment.toml");
        let csv = folder.path().join("operations.csv");
        std::fs::write(&file, experiment).expect("the temporary file should be writable");

        let mut run = Command::new(program);
        run.args(["run", "--on", "sim", "--json", "--time-series", "--experiment"]).arg(file);
        run.arg("--operations").arg(&csv).env("COURSE_STUDY", is_in_study.to_string());
        let output = run.output().unwrap_or_else(|error| panic!("could not start {run:?}: {error}"));
        let stdout = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_matches!(output.status.code(), Some(0 | 1 | 3), "{experiment}\n{stdout}\n{stderr}");

        let report = outcome::parse(outcome::line(&stdout).unwrap_or_default())
            .expect("the last line should be the report");
        let csv = std::fs::read_to_string(csv).expect("the run should write its operations");
        Logged {
            report,
            has_finished: output.status.success(),
            rows: csv.lines().skip(1).map(Operation::parse).collect(),
        }
    }

    /// Counts the rows that have `outcome`.
    pub fn count(&self, outcome: &str) -> u64 {
        self.count_if(|row| row.outcome == outcome)
    }

    /// Counts the rows for which `matches` holds.
    pub fn count_if(&self, matches: impl Fn(&Operation) -> bool) -> u64 {
        self.rows.iter().filter(|row| matches(row)).count() as u64
    }

    /// Counts the crashes of the nodes whose names start with `prefix`.
    pub fn crashes(&self, prefix: &str) -> u64 {
        let faults = self.report.times.series.iter().flat_map(|series| &series.faults);
        faults.filter(|fault| fault.what.starts_with(&format!("crash {prefix}"))).count() as u64
    }

    /// Asserts that the latencies and the timeline have as many operations as the file.
    fn assert_consistent(&self) {
        let times = &self.report.times;
        for kind in self.rows.iter().map(|row| &row.kind).collect::<BTreeSet<_>>() {
            let count = |outcome: &str| self.count_if(|row| row.kind == *kind && row.outcome == outcome);
            assert_eq!(
                times.latencies.get(kind).map_or(0, |latency| latency.count),
                count("ok"),
                "samples of {kind}"
            );
            assert_eq!(
                *times.omitted.get(kind).unwrap_or(&0),
                count("failed") + count("pending"),
                "omitted of {kind}"
            );
        }
        let counts = times.operations.unwrap_or_default();
        let series = times.series.as_ref().expect("the report should have a time series");
        assert_eq!(
            (series.completed(), series.incomplete),
            (counts.ok, counts.failed + counts.pending),
            "the timeline"
        );
    }
}

/// Simulates `experiment` with 20 seeds, or `SIMNET_SEEDS`, and calls `check` with each run. Each run isolates one of
/// `nodes`, pauses one, and crashes one of `crashing`. These faults begin within `period_ms`, and each lasts at most as long.
///
/// # Panics
/// Panics if a report contradicts its log, or if no run has an operation that never completed.
pub fn under_faults(
    program: &str,
    experiment: &str,
    nodes: &[&str],
    crashing: &[&str],
    period_ms: Range<u64>,
    check: impl Fn(&Logged),
) {
    let seeds = std::env::var("SIMNET_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(20);
    let mut incomplete = 0;
    for seed in 0..seeds {
        let random = &mut Random::new(seed, Purpose::Swarm);
        let mut faults = String::new();
        for (fault, targets) in [("isolate", nodes), ("pause", nodes), ("crash", crashing)] {
            if targets.is_empty() {
                continue;
            }
            let node = random.pick(targets);
            let at = random.between(period_ms.clone());
            let duration = random.between(1..period_ms.end - period_ms.start);
            faults += &format!(
                "{{ fault = '{fault}', node = '{node}', at = '{at}ms', duration = '{duration}ms' }}, "
            );
        }

        let experiment = format!("seed = {seed}\nfaults = [{faults}]\n{experiment}");
        // A failed test shows its output, which then ends with the experiment that it failed on.
        println!("{experiment}\n");
        let run = Logged::of(program, &experiment, true);
        run.assert_consistent();
        check(&run);
        incomplete += run.count("failed") + run.count("pending");
    }
    assert!(incomplete > 0, "every operation of {seeds} runs completed, so the faults have tested nothing");
}

/// Simulates `experiment` with [`FIVE_MS`], while the messages to and from `node` are held during `outage_ms`. Asserts that
/// `silence` is that outage, and that `gap` is as long. An edge may be off by `cycle_ms`, the time from one operation to
/// the next.
///
/// # Panics
/// Panics if the run does not finish, or a measure differs.
#[track_caller]
pub fn assert_outage(program: &str, experiment: &str, node: &str, outage_ms: Range<u64>, cycle_ms: u64) {
    let Range { start, end } = outage_ms;
    let length = end - start;
    let fault = format!(
        "fault = 'isolate', node = '{node}', at = '{start}ms', duration = '{length}ms', late = 'in_order'"
    );
    let times = simulate(program, &format!("faults = [{{ {fault} }}]\n{experiment}{FIVE_MS}")).times;

    let (from_us, until_us) = times.silences_us[0];
    let is_outage =
        (from_us / 1_000).abs_diff(start) <= cycle_ms && (end..=end + cycle_ms).contains(&(until_us / 1_000));
    assert!(is_outage, "the outage is {outage_ms:?} ms, but the silence is {from_us}..{until_us} µs");
    let gap_ms = times.gap_us.unwrap_or_default() / 1_000;
    assert!(
        (length..=length + 2 * cycle_ms).contains(&gap_ms),
        "the outage lasts {length} ms, but the gap is {gap_ms} ms"
    );
}

/// Asserts that a report has exactly the `expected` latencies, apart from those of single nodes and sites. Each is
/// written as in `Asked to Answered: 6 samples, median 10ms, longest 20ms`.
///
/// # Panics
/// Panics if a latency differs, is missing, or is not expected.
#[track_caller]
pub fn assert_latencies(report: &Outcome, expected: &[&str]) {
    let mut reported = Vec::new();
    for (name, latency) in &report.times.latencies {
        if !is_partial(name) {
            let median = Micros(latency.p50_us);
            let longest = Micros(latency.longest_us);
            reported.push(format!("{name}: {} samples, median {median}, longest {longest}", latency.count));
        }
    }
    assert_eq!(reported, expected, "the reported latencies (left) differ from the hand calculation (right)");
}
