//! Tests what shrinking removes, and how the report describes the shrunk run.

use crate::campaign::panic_text;
use serde::{Deserialize, Serialize};
use simnet::campaign::{Campaign, TestId};
use simnet::diagram::{Options, excerpt, render};
use simnet::trace::Trace;
use simnet::{
    Cluster, Context, DiskOutcome, Fault, Message, NodeId, Observe, Process, Scenario, Sim, Trial, Violation,
};
use std::time::Duration;

const SERVER: NodeId = NodeId(0);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Echo {
    padding: String,
    operation: u64,
}

impl Message for Echo {
    fn name(&self) -> &'static str {
        "Echo"
    }
}

/// The client sends the operations 1 to 30, one at a time. The server outputs each with the time on its clock.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Node;

fn send_next(previous: u64, ctx: &mut Context<'_, Node>) {
    if let Some(operation) = (previous + 1..=30).find(|number| !ctx.skips_operation(*number)) {
        ctx.send(SERVER, Echo { padding: "word ".repeat(14), operation });
    }
}

impl Process for Node {
    type Message = Echo;
    type Timer = ();
    type Output = (u64, u64);

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if ctx.me() != SERVER {
            send_next(0, ctx);
        }
    }

    fn receive(&mut self, from: NodeId, echo: Echo, ctx: &mut Context<'_, Self>) {
        if ctx.me() == SERVER {
            ctx.output((echo.operation, ctx.now().as_micros()));
            ctx.send(from, echo);
        } else {
            send_next(echo.operation, ctx);
        }
    }
}

impl Observe for Node {
    type View = ();

    fn view(&self) {}
}

fn sim(trial: &Trial) -> Sim<Node> {
    let mut cluster = Cluster::new();
    cluster.node("s", || Node);
    cluster.node("c", || Node);
    trial.sim(&cluster)
}

/// Returns the report of a failing test, and its scenario.
fn report(name: &str, test: impl Fn(&Trial) -> Sim<Node> + Sync) -> (String, String) {
    let id = TestId { lab: "shrinking".into(), test: name.into() };
    let text = panic_text(|| drop(Campaign::new(id).seeds(1).run(test)));
    let path = text.lines().find_map(|line| line.strip_prefix("  scenario: ")).expect(&text);
    let scenario = std::fs::read_to_string(path).unwrap();
    assert!(scenario.ends_with(&Scenario::read(&scenario).unwrap().to_string()), "{scenario}");
    (text, scenario)
}

#[test]
fn operations_that_the_failure_does_not_need_are_skipped() {
    let (text, scenario) = report("operations", |trial| {
        let mut sim = sim(trial);
        sim.run_for(Duration::from_secs(1));
        let executed: Vec<u64> = sim.outputs().iter().map(|timed| timed.output.0).collect();
        if executed.contains(&4) && executed.contains(&9) {
            sim.violate(Violation::new("4 excludes 9", "one of them", format!("{executed:?}")));
        }
        sim
    });
    assert!(text.contains("\n  got: [4, 9]\n"), "the values are those of the shrunk run: {text}");
    assert!(text.contains("it needs 3 of 60 messages.") && !text.contains("  shrinking: "), "{text}");
    assert!(scenario.contains("version 4\n") && scenario.contains("\nskip c 1 2 3 5 6 7 8\n"), "{scenario}");
}

#[test]
fn a_failure_that_needs_a_wrong_clock_has_a_scenario() {
    let (text, scenario) = report("clock", |trial| {
        let mut sim = sim(trial);
        sim.begin(Fault::Clock { node: "s".into(), ahead_us: 5_000_000, drift_ppm: 0 });
        sim.crash(SERVER, DiskOutcome::Keep);
        sim.restart(SERVER);
        sim.run_for(Duration::from_secs(1));
        if sim.outputs().iter().any(|timed| timed.output.1 > timed.at.as_micros()) {
            sim.violate(Violation::new("no time is in the future", "the true time", "a later one"));
        }
        sim
    });
    assert!(scenario.contains("clock s 5000000 us 0 ppm\n"), "{scenario}");
    assert!(text.contains("it needs 1 of 60 messages and 0 of 1 crash."), "{text}");
}

/// Returns the report of a failing test whose run need not have a scenario.
fn report_text(name: &str, test: impl Fn(&Trial) -> Sim<Node> + Sync) -> String {
    let id = TestId { lab: "shrinking".into(), test: name.into() };
    panic_text(|| drop(Campaign::new(id).seeds(1).run(test)))
}

#[test]
fn a_check_with_a_premise_keeps_its_faults_and_messages() {
    let assertion = report_text("assertion", |trial| {
        let mut sim = sim(trial).with_premise();
        sim.crash(SERVER, DiskOutcome::Keep);
        sim.restart(SERVER);
        sim.run_for(Duration::from_secs(1));
        if sim.outputs().len() < 100 {
            sim.violate(Violation::new("100 operations follow a restart", "100", "fewer"));
        }
        sim
    });
    let deadline = report_text("deadline", |trial| {
        let mut sim = sim(trial).with_premise();
        sim.begin(Fault::Clock { node: "s".into(), ahead_us: 5_000_000, drift_ppm: 0 });
        sim.must_reach("the wrong clock is detected", Duration::from_secs(1), |_| false);
        sim
    });
    for text in [assertion, deadline] {
        assert!(text.contains("  trace: "), "{text}");
        assert!(!text.contains("  shortened: ") && !text.contains("  scenario: "), "{text}");
    }
}

#[test]
fn a_check_with_a_premise_does_not_affect_the_shrinking_of_an_invariant() {
    let (text, _) = report("invariant", |trial| {
        let mut sim = sim(trial).with_premise();
        sim.run_for(Duration::from_secs(1));
        // This holds in the seeded run, but not once messages have been removed.
        if sim.outputs().len() < 30 {
            sim.violate(Violation::new("all operations are executed", "30", "fewer"));
        }
        if sim.outputs().iter().any(|timed| timed.output.0 == 4) {
            sim.conclude(simnet::Judgement::Broken(Violation::new("4 is never executed", "no 4", "4")));
        }
        sim
    });
    assert!(text.contains("4 is never executed") && text.contains("it needs 1 of 60 messages."), "{text}");
}

#[test]
fn shrinking_keeps_the_earlier_messages_of_a_reliable_fifo_link() {
    let (_, scenario) = report("fifo", |trial| {
        let fifo = simnet::NetworkConditions { fifo: true, ..Default::default() };
        let mut sim = sim(trial).with_hub(fifo.hub()).assuming_reliable_fifo_links();
        sim.inject(NodeId(1), SERVER, Echo { padding: String::new(), operation: 99 });
        sim.run_for(Duration::from_secs(1));
        let executed: Vec<u64> = sim.outputs().iter().map(|timed| timed.output.0).collect();
        if executed.contains(&99) {
            sim.violate(Violation::new("99 is never executed", "no 99", format!("{executed:?}")));
        }
        sim
    });
    let delivers = scenario.lines().filter(|line| line.starts_with("deliver ")).count();
    // The client's first operation is on the link before 99.
    assert_eq!(delivers, 2, "{scenario}");
}

fn trace_that_fails_with(got: &str) -> Trace {
    let mut sim = sim(&Trial::new(0, true));
    sim.run_for(Duration::from_secs(1));
    sim.violate(Violation::new("a rule", "something else", got));
    assert!(sim.violation().is_some());
    sim.trace("shrinking").expect("the run is recorded")
}

#[test]
fn a_long_violation_leaves_room_for_the_last_events_with_all_their_fields() {
    let trace = trace_that_fails_with(&"a line\n".repeat(70));
    let diagram = render(&trace, &Options { max_lines: Some(60), ..Options::default() });
    assert!(diagram.contains("operation=30") && diagram.contains("operation=29"), "{diagram}");
    assert_eq!(diagram.matches("a line").count(), 70);
}

#[test]
fn an_excerpt_fits_its_room_and_has_the_last_steps_and_those_that_the_violation_names() {
    let trace = trace_that_fails_with("17 was executed");
    let draw = |width, lines| excerpt(&trace, &Options { width, color: false, max_lines: Some(lines) });
    let drawn = draw(100, 16);
    assert!(drawn.contains("operation=30") && drawn.contains("operation=17"), "{drawn}");
    assert!(!drawn.contains("operation=12") && !drawn.contains('…'), "{drawn}");

    for width in [40, 77, 100] {
        for lines in 0..30 {
            let drawn = draw(width, lines);
            assert!(drawn.lines().count() <= lines, "{drawn}");
            assert!(drawn.lines().all(|line| line.chars().count() <= width), "{drawn}");
        }
    }
}
