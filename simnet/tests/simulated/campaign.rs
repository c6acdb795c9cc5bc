//! Tests of campaigns (one test run over many seeds): their reports, their coverage requirements, and the
//! failing seeds that they save.

use crate::toy::{self, Puppet, Step, Toy, puppets};
use simnet::campaign::{Campaign, TestId, failures_dir, parse_seed};
use simnet::monitor::{Coverage, Monitor, MonitorEvent, Nodes};
use simnet::report::{RunReport, UNDECIDED};
use simnet::{Judgement, Time, Trial, Violation, this_test};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A monitor that records deliveries as a coverage goal, and reports a violation when the forbidden number is
/// delivered.
struct ForbidNumber {
    forbidden: u64,
}

impl Monitor<Puppet> for ForbidNumber {
    fn check(
        &mut self,
        _: Time,
        event: &MonitorEvent<'_, Puppet>,
        _: &dyn Nodes<Puppet>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if let MonitorEvent::Delivered { message: Toy::Plain(number), .. } = event {
            coverage.reach("a plain message arrives");
            if *number == self.forbidden {
                return Err(Violation::new("no forbidden number", "another number", format!("{number}")));
            }
        }
        Ok(())
    }
}

/// Node a sends node b a random number below 100. The run fails if the number is 13.
fn trial(trial: &Trial) -> simnet::Sim<Puppet> {
    let (cluster, [a, b, _], x) = puppets();
    let mut sim = trial.sim(&cluster).with_monitor(ForbidNumber { forbidden: 13 });
    sim.inject(x, a, Toy::Do(vec![Step::Random(100)]));
    sim.run_for(Duration::from_millis(50));
    let toy::Observed::Value(number) = toy::outputs_of(&sim, a)[0] else {
        panic!("a should output a number")
    };
    sim.inject(a, b, Toy::Plain(number));
    sim.run_for(Duration::from_millis(50));
    sim
}

pub fn panic_text(run: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(run)).expect_err("the closure should panic");
    panic.downcast_ref::<String>().cloned().expect("the panic payload should be a String")
}

#[test]
fn the_report_does_not_depend_on_the_number_of_threads() {
    let explore = |threads| {
        let report = Campaign::new(this_test!()).seeds(2_000).threads(threads).explore(trial);
        (
            report.seeds,
            report.failures,
            report.marks,
            report.faults,
            report.messages,
            report.events,
            report.virtual_us,
        )
    };
    let one = explore(1);
    assert!(one.1.len() > 5, "about 1% of the seeds should generate 13");
    for threads in [2, 3, 8] {
        assert_eq!(explore(threads), one, "{threads} threads");
    }
}

#[test]
fn the_first_failure_is_the_lowest_seed_whatever_the_number_of_threads() {
    let lowest = Campaign::new(this_test!()).seeds(2_000).threads(1).explore(trial).failures[0].seed;
    for threads in [1, 2, 8] {
        let text = panic_text(|| {
            Campaign::new(this_test!()).seeds(2_000).threads(threads).run(trial);
        });
        assert!(text.contains(&format!("seed: {lowest} ")), "{threads} threads, {lowest} expected: {text}");
        // Delete the saved failing seed, because the next campaign would otherwise try it first.
        let _ = std::fs::remove_dir_all(failures_dir("simnet"));
    }
}

/// Each run is expensive here, so searching all seeds for a shorter failure would take 100 times as long as
/// the test itself. The explanation timeout must cut that search short.
#[test]
fn violation_and_seed_are_reported_even_if_shrinking_times_out() {
    let id = TestId { lab: "00-slow".into(), test: "rule_and_seed_are_told".into() };
    let runs = AtomicU64::new(0);
    let slow = |one: &Trial| {
        runs.fetch_add(1, Ordering::Relaxed);
        std::hint::black_box((0..300_000_u64).fold(one.seed, |sum, next| std::hint::black_box(sum ^ next)));
        trial(one)
    };
    let _ = std::fs::remove_dir_all(failures_dir(&id.lab));
    let text = panic_text(|| {
        Campaign::new(id.clone())
            .seeds(2_000)
            .threads(1)
            .explanation_timeout(Duration::from_millis(20))
            .run(slow);
    });
    assert!(text.starts_with("rule broken: no forbidden number\n") && text.contains("\n  seed: "), "{text}");
    let seed = text.split("(tried ").nth(1).and_then(|rest| rest.split(' ').next()?.parse::<u64>().ok());
    let explained =
        runs.load(Ordering::Relaxed) - seed.expect("the message should state the number of seeds tried");
    assert!(explained < 900, "the explanation took {explained} runs despite its timeout");
}

#[test]
fn failing_seed_is_reported_saved_and_tried_first_next_time() {
    let id = TestId { lab: "00-campaign".into(), test: "a_failure_explains_itself".into() };
    let folder = failures_dir(&id.lab);
    let _ = std::fs::remove_dir_all(&folder);
    let text = panic_text(|| {
        Campaign::new(id.clone()).seeds(2_000).run(trial);
    });
    let seed: u64 = Campaign::new(id.clone()).seeds(2_000).explore(trial).failures[0].seed;
    for line in [
        "rule broken: no forbidden number",
        "  expected: another number",
        "  got: 13",
        &format!("  seed: {seed} (tried {} of 2000)", seed + 1),
        &format!("  replay: cargo course replay 00 --test a_failure_explains_itself --seed {seed}"),
        "  trace: ",
        "VIOLATION",
    ] {
        assert!(text.contains(line), "`{line}` in\n{text}");
    }
    // The trace file exists and ends with the violation.
    let path = folder.join(format!("a_failure_explains_itself-{seed}.jsonl"));
    let trace =
        simnet::trace::Trace::read(std::io::BufReader::new(std::fs::File::open(path).unwrap())).unwrap();
    assert_eq!((trace.header.seed, trace.header.lab.as_str()), (seed, "00-campaign"));
    assert_eq!(trace.events.last().map(|event| event.kind), Some(simnet::trace::Kind::Violation));
    // The saved seed runs first, even if it is outside the campaign's range of seeds.
    let text = panic_text(|| {
        Campaign::new(id.clone()).seeds(1).run(trial);
    });
    assert!(text.contains(&format!("seed: {seed} (saved from an earlier failure)")), "{text}");
    // Once the bug is fixed, the seed passes and is removed from the file.
    let fixed = |trial: &Trial| {
        let (cluster, ..) = puppets();
        trial.sim(&cluster)
    };
    Campaign::new(id.clone()).seeds(10).run(fixed);
    assert_eq!(std::fs::read_to_string(folder.join("a_failure_explains_itself.seeds")).unwrap(), "");
    let _ = std::fs::remove_dir_all(&folder);
}

#[test]
fn a_saved_seed_is_kept_for_the_campaign_in_which_it_failed() {
    let id = TestId { lab: "03-campaign".into(), test: "two_campaigns".into() };
    let _ = std::fs::remove_dir_all(failures_dir(&id.lab));
    let passing = |trial: &Trial| trial.sim(&puppets().0);
    // Campaigns are numbered per thread, so a new thread stands for a new invocation of the test.
    let invoke_test = |seeds: u64| {
        let test = || {
            Campaign::new(id.clone()).seeds(seeds).run(passing);
            Campaign::new(id.clone()).seeds(seeds).run(trial);
        };
        std::thread::scope(|scope| scope.spawn(|| panic_text(test)).join().unwrap())
    };

    invoke_test(2_000);
    let text = invoke_test(1);
    assert!(text.contains("(saved from an earlier failure)"), "{text}");
    let _ = std::fs::remove_dir_all(failures_dir(&id.lab));
}

#[test]
fn the_seeds_of_all_campaigns_of_a_test_are_counted() {
    let id = TestId { lab: "02-campaign".into(), test: "three_campaigns".into() };
    let passing = |trial: &Trial| trial.sim(&puppets().0);
    let fails_at_4 = |trial: &Trial| {
        assert!(trial.seed < 4, "four is too many");
        passing(trial)
    };
    for _ in 0..2 {
        Campaign::new(id.clone()).seeds(20).run(passing);
    }
    let text = panic_text(|| {
        Campaign::new(id.clone()).seeds(30).run(fails_at_4);
    });
    assert!(text.contains("seed: 4 (tried 45: 40 in earlier campaigns, then 5 of 30)"), "{text}");
    // A different test on the same thread starts its own count.
    let other = TestId { test: "one_campaign".into(), ..id };
    let text = panic_text(|| {
        Campaign::new(other).seeds(30).run(fails_at_4);
    });
    assert!(text.contains("seed: 4 (tried 5 of 30)"), "{text}");
    let _ = std::fs::remove_dir_all(failures_dir("02-campaign"));
}

#[test]
fn campaign_fails_if_it_misses_a_coverage_goal() {
    let passing = |trial: &Trial| {
        let (cluster, [a, b, _], _) = puppets();
        let mut sim = trial.sim(&cluster).with_monitor(ForbidNumber { forbidden: u64::MAX });
        sim.inject(a, b, Toy::Plain(1));
        sim.run_for(Duration::from_millis(50));
        sim
    };
    Campaign::new(this_test!()).seeds(5).reaching(&["a plain message arrives"]).run(passing);
    let text = panic_text(|| {
        Campaign::new(this_test!())
            .seeds(5)
            .reaching(&["an eclipse"])
            .reaching_often(6, &["a plain message arrives"])
            .firing(&["crash"])
            .run(passing);
    });
    assert!(text.contains("rule broken: the test reaches its coverage goals"), "{text}");
    assert!(text.contains("goals not reached: an eclipse, a plain message arrives (reached 5 times, needs 6); faults that never took effect: crash"), "{text}");
}

#[test]
fn unknown_verdict_is_neither_a_pass_nor_a_violation() {
    // The checker gives up on every odd seed.
    let unjudged = |one: &Trial| {
        let mut sim = trial(one);
        sim.conclude(if one.seed % 2 == 1 {
            Judgement::Unknown("an order (gave up)".into())
        } else {
            Judgement::Held
        });
        sim
    };
    let all = 2_000;
    let report = Campaign::new(this_test!()).seeds(all).threads(2).explore(unjudged);
    let broken: Vec<u64> = report.failures.iter().map(|failure| failure.seed).collect();
    let unknown: Vec<u64> = report.unknown.iter().map(|(seed, _)| *seed).collect();
    let odd: Vec<u64> = (0..all).filter(|seed| seed % 2 == 1 && !broken.contains(seed)).collect();
    assert_eq!(unknown, odd, "a seed with a definite violation must not also count as unknown");
    assert!(broken.iter().any(|seed| seed % 2 == 1), "some odd seed should generate 13");
    let text = format!("undecided for {} seeds, first for seed {}: an order (gave up)", odd.len(), odd[0]);
    assert!(report.to_string().contains(&text), "{report}");

    // An unknown verdict fails the test, but is not reported as a violation.
    let text = panic_text(|| drop(Campaign::new(this_test!()).seeds(2).threads(1).run(unjudged)));
    assert!(text.starts_with("unknown: an order (gave up)\n  expected: "), "{text}");
    assert!(
        text.contains("got: no verdict for 1 of 2 seeds")
            && text.contains("SIMNET_SEED=1 cargo test unknown_verdict"),
        "{text}"
    );
    assert!(!text.contains("rule broken"), "{text}");

    // A single run with an unknown verdict is undecided, even if its workload completed.
    let report = |seed| {
        let sim = unjudged(&Trial::new(seed, false));
        let report = RunReport { done: true, ..RunReport::of_sim("lab", &sim) };
        (report.status(), report.to_json().get("unknown").cloned(), report.to_json().get("waits").cloned())
    };
    assert_eq!(report(0), (0, None, None));
    assert_eq!(report(1), (UNDECIDED, Some("an order (gave up)".into()), None));
}

#[test]
fn panic_in_the_test_body_is_reported_with_its_seed() {
    let id = TestId { lab: "01-campaign".into(), test: "a_panic_of_the_test".into() };
    let text = panic_text(|| {
        Campaign::new(id).seeds(50).run(|trial: &Trial| {
            assert!(trial.seed < 30, "thirty is too many");
            let (cluster, ..) = puppets();
            trial.sim(&cluster)
        });
    });
    assert!(text.contains("thirty is too many") && text.contains("seed: 30 (tried 31 of 50)"), "{text}");
    let _ = std::fs::remove_dir_all(failures_dir("01-campaign"));
}

#[test]
fn failed_expectation_in_the_test_body_is_reported_as_the_violation() {
    let report = Campaign::new(this_test!()).seeds(1).explore(|trial: &Trial| {
        simnet::rule::expect("every job is delivered", 100, 95);
        trial.sim(&puppets().0)
    });
    assert_eq!(report.failures[0].violation, Violation::new("every job is delivered", "100", "95"));
}

#[test]
fn this_test_macro_returns_the_test_name() {
    let id = this_test!();
    assert_eq!((id.lab.as_str(), id.test.as_str()), ("simnet", "this_test_macro_returns_the_test_name"));
    // The macro also works inside a closure.
    let inside = || this_test!();
    let id = inside();
    assert_eq!(id.test, "this_test_macro_returns_the_test_name");
}

#[test]
fn any_u64_parses_as_a_seed() {
    for (text, seed) in
        [("0", 0), ("18446744073709551615", u64::MAX), ("0xffffffffffffffff", u64::MAX), ("0X2a", 42)]
    {
        assert_eq!(parse_seed(text), Ok(seed));
    }
    for bad in
        ["", "-1", "18446744073709551616", "0x", "0x10000000000000000", "1e3", "7.0", "seven", "+5", "2a"]
    {
        let error = parse_seed(bad).unwrap_err();
        assert!(
            error.contains(&format!("invalid seed `{bad}`")) && error.contains("18446744073709551615"),
            "{error}"
        );
    }
}

/// A process whose message handler is still a `todo!`.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Unimplemented;

impl simnet::Process for Unimplemented {
    type Message = Toy;
    type Timer = ();
    type Output = ();

    fn receive(&mut self, _: simnet::NodeId, _: Toy, _: &mut simnet::Context<'_, Self>) {
        todo!("Part A: answer")
    }
}

#[test]
#[ignore = "run as a subprocess by todo_is_reported_in_one_line"]
fn stops_at_a_todo() {
    let mut cluster = simnet::Cluster::new();
    let a = cluster.node("a", || Unimplemented);
    let mut sim = simnet::Sim::new(1, &cluster);
    sim.inject(a, a, Toy::Plain(1));
    sim.run_for(Duration::from_millis(1));
    let violation = sim.violation().expect("the `todo!` should be reported as a violation");
    assert_eq!(violation.rule, "not yet implemented: Part A: answer");
    assert!(
        violation.got.starts_with("`todo!` on a (") && violation.got.contains("campaign.rs:"),
        "{violation}"
    );
}

/// Runs itself in a child process, with `SIMNET_SCENARIO` set.
#[test]
fn a_scenario_runs_only_in_the_campaign_that_it_names() {
    if std::env::var_os("SIMNET_SCENARIO").is_some() {
        for number in 1..=3 {
            Campaign::new(this_test!()).run(|trial| {
                println!("campaign {number} runs");
                trial.sim(&puppets().0)
            });
        }
        return;
    }
    let path = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("second-campaign.txt");
    std::fs::write(&path, "version 2\ncampaign 2\nnodes a b c x\n").unwrap();
    let done = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "campaign::a_scenario_runs_only_in_the_campaign_that_it_names", "--nocapture"])
        .env("SIMNET_SCENARIO", path)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{text}{}", String::from_utf8_lossy(&done.stderr));
    let ran = [1, 2, 3].map(|number| text.contains(&format!("campaign {number} runs")));
    assert_eq!(ran, [false, true, false], "{text}");
}

/// Runs itself in a child process, with `SIMNET_SCENARIO` set.
#[test]
fn a_tests_assertion_about_its_whole_run_does_not_fail_a_shrunk_scenario() {
    if std::env::var_os("SIMNET_SCENARIO").is_some() {
        Campaign::new(this_test!()).run(|trial| {
            let mut sim = trial.sim(&puppets().0);
            sim.run_for(Duration::from_secs(1));
            assert!(sim.tally().delivered > 0, "the whole run delivers a message");
            sim
        });
        return;
    }
    for (comment, passes) in [("# rule broken: an invariant\n", true), ("", false)] {
        let path = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("partial-run.txt");
        std::fs::write(&path, format!("{comment}version 2\nnodes a b c x\n")).unwrap();
        let test = "campaign::a_tests_assertion_about_its_whole_run_does_not_fail_a_shrunk_scenario";
        let done = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", test])
            .env("SIMNET_SCENARIO", path)
            .output()
            .unwrap();
        assert_eq!(done.status.success(), passes, "{}", String::from_utf8_lossy(&done.stdout));
    }
}

#[test]
fn todo_is_reported_in_one_line() {
    let done = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "campaign::stops_at_a_todo", "--include-ignored", "--nocapture"])
        .env("RUST_BACKTRACE", "1")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{text}");
    let reported: Vec<&str> = text.lines().filter(|line| line.contains("not yet implemented")).collect();
    assert_eq!(reported.len(), 1, "{text}");
    assert!(
        reported[0].contains("campaign.rs:")
            && reported[0].ends_with(": not yet implemented: Part A: answer"),
        "{text}"
    );
    assert!(!text.contains("panicked at") && !text.contains("stack backtrace"), "{text}");
}

#[test]
fn polling_loop_stops_and_reports_the_violation() {
    let report = Campaign::new(this_test!()).seeds(1).explore(|trial| {
        let (cluster, [a, b, _], _) = puppets();
        let mut sim = trial.sim(&cluster).with_monitor(ForbidNumber { forbidden: 13 });
        sim.inject(a, b, Toy::Plain(13));
        while sim.now() < Time::ZERO + Duration::from_secs(1) {
            sim.run_for(Duration::from_millis(1));
        }
        sim
    });
    let reported = report.failures[0].violation.to_string();
    assert!(
        reported.contains("no forbidden number")
            && reported.contains("the test keeps running the simulation"),
        "{reported}"
    );
}

#[test]
fn in_flight_message_limit_applies_only_in_campaigns() {
    let flood = |trial: &Trial| {
        let (cluster, [a, b, _], _) = puppets();
        let mut sim = trial.sim(&cluster);
        for number in 0..60_000 {
            sim.inject(a, b, Toy::Plain(number));
        }
        sim.run_for(Duration::from_secs(1));
        sim
    };
    let report = Campaign::new(this_test!()).seeds(1).explore(flood);
    assert_eq!(
        report.by_rule().into_keys().collect::<Vec<_>>(),
        ["the number of messages in flight is bounded"]
    );
    assert_eq!(flood(&Trial::new(0, false)).violation(), None);
}
