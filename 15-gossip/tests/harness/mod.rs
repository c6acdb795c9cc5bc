//! Runs `simtest` for the graded tests, and checks budgets.

#![allow(dead_code, reason = "each test file uses only some of these items")]

use simnet::campaign::{TestId, failures_dir, parse_seed};
use simnet::{Judgement, Violation};
use simtest::{Options, Report};
use std::path::Path;
use std::time::Duration;

/// The flags of every test. Every request must succeed, Maelstrom's key-value services do not exist, and the
/// nodes have 5 s to converge after the last request and the last fault.
const COMMON_FLAGS: &str =
    "--availability total --no-services --recovery-time 5 --allow-extra-fields --shrink-time 20";

/// A partition that starts in the first half of the requests, and heals a minute after the last. No request
/// then prompts the nodes to exchange their updates.
pub const LASTING_PARTITION: &str = "--nemesis partition --nemesis-interval 200 --extend-faults 60";
/// A minute without requests, after which the nodes must still repair what a partition drops.
pub const QUIET_PERIOD: &str = "--quiet-period 60 --nemesis partition --nemesis-interval 3 --extend-faults 1";

/// One seed of a graded test.
pub struct Seed<'a> {
    id: &'a TestId,
    seed: u64,
    /// The seed's position among those of the test, as in `tried 2 of 5`.
    progress: String,
}

/// Runs `seeds` seeds of `simtest` with `flags`, and panics at the first that breaks a rule.
pub fn check(id: TestId, seeds: u64, flags: &str) {
    check_each(id, seeds, flags, &[""]);
}

/// Like [`check`], but runs each seed once for each of the `scenarios`, which add to `flags` or override them.
pub fn check_each(id: TestId, seeds: u64, flags: &str, scenarios: &[&str]) {
    for_each_seed(id, seeds, |seed| {
        for scenario in scenarios {
            seed.run(&format!("{flags} {scenario}"));
        }
    });
}

/// Runs the workload of `flags` on 2 or 3 nodes, with a handful of requests that end during a fault. The nodes
/// then often have states that differ although they are equally large, which is rare after many requests.
pub fn check_tiny_runs(id: TestId, flags: &str) {
    const SCENARIOS: [&str; 4] = [
        "--node-count 2 --rate 2 --nemesis partition",
        "--node-count 2 --rate 4 --nemesis partition",
        "--node-count 2 --rate 6 --nemesis partition",
        "--node-count 3 --rate 4 --nemesis partition,loss",
    ];
    for_each_seed(id, 40, |seed| {
        let scenario = SCENARIOS[(seed.seed % SCENARIOS.len() as u64) as usize];
        // So few requests may all be reads, and the verdict is then unknown.
        seed.run_unless_broken(&format!(
            "{flags} {scenario} --time-limit 1 --nemesis-interval 200 --extend-faults 1"
        ));
    });
}

/// Calls `test` for `seeds` seeds, or for those that simnet's environment variables select.
pub fn for_each_seed(id: TestId, seeds: u64, test: impl Fn(&Seed)) {
    let variable = |name: &str| {
        let text = std::env::var(name).ok()?;
        Some(parse_seed(&text).unwrap_or_else(|error| panic!("{name}: {error}")))
    };
    let (first, count) = match variable("SIMNET_SEED") {
        Some(seed) => (seed, 1),
        None => (variable("SIMNET_FIRST_SEED").unwrap_or(0), variable("SIMNET_SEEDS").unwrap_or(seeds)),
    };
    for index in 0..count {
        let progress = format!("tried {} of {count}", index + 1);
        test(&Seed { id: &id, seed: first.wrapping_add(index), progress });
    }
}

impl Seed<'_> {
    /// Runs `simtest` with `flags`, and panics unless the run is valid.
    pub fn run(&self, flags: &str) -> Report {
        let report = self.run_unless_broken(flags);
        if let Judgement::Unknown(reason) = &report.verdict {
            self.fail("the run can be checked", "a complete history", reason);
        }
        for warning in &report.stats.warnings {
            eprintln!("warning: {warning}");
        }
        report
    }

    /// Runs `simtest` with `flags`, and panics if the run breaks a rule. The verdict may be unknown.
    pub fn run_unless_broken(&self, flags: &str) -> Report {
        let mut options: Options = format!("{COMMON_FLAGS} {flags}").parse().expect("the flags are valid");
        options.seed = self.seed;
        options.replay = Some(self.id.replay_command(self.seed));
        let report = self.test(options);
        if let (Some(trace), Some(copy)) = (report.json["trace"].as_str(), std::env::var_os("SIMNET_TRACE")) {
            std::fs::copy(trace, copy).expect("SIMNET_TRACE should name a writable file");
        }
        if is_broken(&report) {
            let line = format!("  seed: {}", self.seed);
            panic!("{}", report.to_string().replacen(&line, &format!("{line} ({})", self.progress), 1));
        }
        report
    }

    /// Runs `simtest`. It explains a failure and writes its files, unless only the verdict is needed.
    fn test(&self, options: Options) -> Report {
        let test = |options: &Options| {
            gossip::runner::test(options, Path::new(env!("CARGO_BIN_EXE_gossip")))
                .unwrap_or_else(|error| panic!("{error:#}"))
        };
        let mut verdict_only = options.clone();
        verdict_only.shrink_time = Duration::ZERO;
        // Tools that need only the verdict set this variable.
        if std::env::var("SIMNET_KEPT").is_ok_and(|value| value == "0") {
            return test(&verdict_only);
        }

        let mut stored = options;
        stored.store = Some(failures_dir(&self.id.lab).join(&self.id.test));
        if gossip::runner::has_external_programs().unwrap_or_else(|error| panic!("{error:#}")) {
            return test(&stored);
        }
        // Rust nodes have no logs to keep, and the page of a run takes longer than the run itself.
        explain_if_broken(test(&verdict_only), || test(&stored))
    }

    /// Panics unless the nodes sent fewer than `limit` messages to each other per client request.
    pub fn check_messages(&self, report: &Report, limit: u64) {
        if report.stats.msgs_per_op() >= limit * 100 {
            let expected = format!("fewer than {limit} messages between nodes per operation");
            self.fail("the nodes stay within the message budget", &expected, &format!("\n{}", report.stats));
        }
    }

    /// Panics unless the median and the maximum stable latency are below the limits, in milliseconds.
    pub fn check_latency(&self, report: &Report, median: u128, max: u128) {
        let latency = report.stats.stable_latency.expect("a valid run has acknowledged values");
        if latency.median.as_millis() >= median || latency.max.as_millis() >= max {
            let expected =
                format!("a stable latency with a median below {median} ms, and a maximum below {max} ms");
            self.fail("values spread within the latency budget", &expected, &format!("\n{}", report.stats));
        }
    }

    /// Panics with a report in the format of all graded tests.
    pub fn fail(&self, rule: &str, expected: &str, got: &str) -> ! {
        let violation = Violation::new(rule, expected, got);
        let replay = self.id.replay_command(self.seed);
        panic!("{violation}\n  seed: {} ({})\n  replay: {replay}", self.seed, self.progress)
    }
}

fn is_broken(report: &Report) -> bool {
    matches!(report.verdict, Judgement::Broken(_))
}

/// If the `first` run of a seed has broken a rule, returns the more detailed report of `run_again`. A node that is not
/// deterministic may pass the second run, and then the first still counts.
pub fn explain_if_broken(first: Report, run_again: impl FnOnce() -> Report) -> Report {
    if !is_broken(&first) {
        return first;
    }
    let second = run_again();
    if is_broken(&second) {
        return second;
    }
    eprintln!("warning: the seed passed when it ran again, so the node is not deterministic");
    first
}

/// Returns the total size of the messages that nodes sent to other nodes.
pub fn bytes_between_nodes(report: &Report) -> u64 {
    let links = report.json["links"].as_array().expect("the report lists the traffic of each link");
    let is_node = |name: &serde_json::Value| name.as_str().is_some_and(|name| name.starts_with('n'));
    let links = links.iter().filter(|link| is_node(&link["from"]) && is_node(&link["to"]));
    links.map(|link| link["bytes"].as_u64().expect("the report counts bytes")).sum()
}
