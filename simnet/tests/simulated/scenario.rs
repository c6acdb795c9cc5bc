//! Scenario files: their syntax, the effect of each step, and the errors when a run deviates from the
//! scenario.

use crate::toy::{Observed, Puppet, Step, Toy, outputs_of, puppets, timed_outputs_of};
use simnet::campaign::{Campaign, TestId, failures_dir};
use simnet::monitor::{Coverage, Monitor, MonitorEvent, Nodes};
use simnet::scenario::{End, Scenario};
use simnet::trace::Kind;
use simnet::{Delay, Fault, Plan, Sim, Time, Trial, Violation};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

const NODES: &str = "nodes a b c x\n";

/// Reports a violation when `c` receives a `Plain` message with this number.
struct Forbidden(u64);

impl Monitor<Puppet> for Forbidden {
    fn check(
        &mut self,
        _: Time,
        event: &MonitorEvent<'_, Puppet>,
        nodes: &dyn Nodes<Puppet>,
        _: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Delivered { to, message: Toy::Plain(number), .. }
                if *number == self.0 && nodes.name(*to) == "c" =>
            {
                Err(Violation::new("no forbidden number", "another number", format!("{number}")))
            }
            _ => Ok(()),
        }
    }
}

fn scenario(text: &str) -> Scenario {
    Scenario::read(&format!("{NODES}{text}")).unwrap_or_else(|error| panic!("{error}"))
}

fn run(text: &str) -> (Sim<Puppet>, End) {
    let played = scenario(text).run(&puppets().0, Forbidden(13));
    let end = played.end().clone();
    (played.into_sim(), end)
}

fn held(text: &str) -> Sim<Puppet> {
    let (sim, end) = run(text);
    assert_eq!(end, End::Held);
    sim
}

/// Runs a scenario that is expected to deviate, and returns the line number and the reason.
fn deviation(text: &str) -> (usize, String) {
    match run(text).1 {
        End::Deviated(deviation) => (deviation.line, deviation.why),
        end => panic!("expected a deviation, got {end:?}"),
    }
}

/// Returns the scenario lines in which the external client `x` makes `node` execute `steps`.
fn instruct(node: &str, steps: &[Step]) -> String {
    let json = serde_json::to_string(&Toy::Do(steps.to_vec())).unwrap();
    format!("send x→{node} {json}\ndeliver x→{node} Do\n")
}

#[test]
fn only_messages_named_by_a_step_are_delivered() {
    let (_, [_, b, c], _) = puppets();
    let sent = instruct("a", &[Step::Send(b, 1), Step::Send(b, 2), Step::Send(c, 3), Step::Alarm(1, 5)]);
    let sim = held(&sent);
    assert_eq!((outputs_of(&sim, b), outputs_of(&sim, c)), (vec![], vec![]));
    // Deliver one message out of order and twice, and lose another.
    let sim = held(&format!(
        "{sent}deliver a→b Plain 2\nrepeat a->b Plain 2\nlose a→c Plain\nalarm a 1\nabsent a→c Plain\n"
    ));
    assert_eq!(outputs_of(&sim, b), [Observed::Plain(2), Observed::Plain(2)]);
    assert_eq!(outputs_of(&sim, c), []);
    assert_eq!((sim.tally().delivered, sim.tally().dropped), (3, 1));
    // A line with several receivers delivers to each in turn.
    let sim = held(&format!("{}deliver a→b,c Plain\n", instruct("a", &[Step::Send(b, 7), Step::Send(c, 7)])));
    assert_eq!(
        (outputs_of(&sim, b), outputs_of(&sim, c)),
        (vec![Observed::Plain(7)], vec![Observed::Plain(7)])
    );
}

#[test]
fn scenarios_are_deterministic() {
    let (_, [_, b, _], _) = puppets();
    let text = instruct("a", &[Step::Random(1_000_000), Step::Send(b, 1)]);
    let first = held(&text);
    let second = held(&text);
    assert_eq!((first.hash(), first.outputs()), (second.hash(), second.outputs()));
    let seeded = held(&format!("seed 0x2a\n{text}"));
    assert_ne!(first.outputs(), seeded.outputs(), "random choices should depend on the scenario's seed");
}

#[test]
fn wait_advances_the_clocks() {
    let (_, [a, ..], _) = puppets();
    let text = format!("{}wait 30 ms\n{}", instruct("a", &[Step::Clock]), instruct("a", &[Step::Clock]));
    let readings: Vec<_> = timed_outputs_of(&held(&text), a);
    // Each step takes 1 ms, except that the step after the `wait` comes 30 ms after the previous one.
    assert_eq!(readings, [(2_000, Observed::Value(2_000)), (33_000, Observed::Value(33_000))]);
}

#[test]
fn crash_options_decide_which_writes_survive() {
    let (_, [a, ..], _) = puppets();
    let write = instruct("a", &[Step::Write(5), Step::Sync, Step::Write(6)]);
    let read = instruct("a", &[Step::Read]);
    let after = |crash: &str| outputs_of(&held(&format!("{write}{crash}\nrestart a\n{read}")), a);
    assert_eq!(after("crash a"), [Observed::Value(5)]);
    assert_eq!(after("crash a losing unsynced writes"), [Observed::Value(5)]);
    assert_eq!(after("crash a keeping all writes"), [Observed::Value(6)]);
    assert_eq!(after("crash a wiping the disk"), [Observed::Value(0)]);
    // Crash during a handler, after the write, the sync and the first output, but before the second output.
    let mid_handler = instruct("a", &[Step::Write(5), Step::Sync, Step::Output(1), Step::Output(2)]);
    let sim = held(&format!("crash a after 3 effects\n{mid_handler}restart a\n{read}"));
    assert_eq!(outputs_of(&sim, a), [Observed::Value(1), Observed::Value(5)]);
    // With `syncs by hand`, a sync does not complete until a `sync` line completes it.
    let sim = held(&format!("syncs by hand\n{write}crash a\nrestart a\n{read}"));
    assert_eq!(outputs_of(&sim, a), [Observed::Value(0)]);
    let sim = held(&format!("syncs by hand\n{write}sync a\ncrash a\nrestart a\n{read}"));
    assert_eq!(outputs_of(&sim, a), [Observed::Value(5)]);
}

#[test]
fn partition_drops_the_messages_between_its_sides_until_it_heals() {
    let (_, [_, b, c], _) = puppets();
    let send = |number| instruct("a", &[Step::Send(b, number), Step::Send(c, number)]);
    let before = send(1);
    let during = send(2);
    let after = send(3);
    let sim = held(&format!(
        "{before}partition c\nabsent a→c Plain\n{during}absent a→c Plain\nheal\n{after}\
         deliver a→b Plain 1\ndeliver a→b Plain 2\ndeliver a→c Plain\n"
    ));
    assert_eq!(outputs_of(&sim, c), [Observed::Plain(3)]);

    let trace = sim.trace("scenario").unwrap();
    let mut faults = Vec::new();
    for event in &trace.events {
        if matches!(event.kind, Kind::Partition | Kind::Heal) || event.why.as_deref() == Some("partition") {
            faults.push((event.kind, event.why.as_deref().unwrap()));
        }
    }
    let sides = "partition {c} | {a b x}";
    let dropped = (Kind::Drop, "partition");
    assert_eq!(faults, [(Kind::Partition, sides), dropped, dropped, (Kind::Heal, sides)]);
}

#[test]
fn partition_replaces_the_previous_one_and_also_stops_repeated_messages() {
    let (_, [_, b, _], _) = puppets();
    let sent = instruct("a", &[Step::Send(b, 1)]);
    held(&format!("partition b\npartition c\n{sent}deliver a→b Plain\n"));

    let (_, why) = deviation(&format!("{sent}deliver a→b Plain\npartition a | b\nrepeat a→b Plain\n"));
    assert_eq!(why, "a partition separates a from b");
    assert_eq!(deviation("partition a\nheal\nheal\n"), (4, "the network is not partitioned".to_owned()));
}

#[test]
fn scenario_of_any_version_is_written_in_the_latest() {
    for (version, steps) in [
        ("", "restart a\n"),
        ("version 2\n", "duplicate a→b Plain\n"),
        ("version 3\n", "partition a b | c\nheal\n"),
        ("version 4\n", "clock a -5 us 100 ppm\ndisk a full\ndisk a free\n"),
        ("version 4\n", "deliver a→b @2 Plain\n"),
    ] {
        let body = format!("seed 0\n{NODES}\n{steps}");
        let scenario = Scenario::read(&format!("{version}{body}")).unwrap();
        assert_eq!(scenario.to_string(), format!("version 4\n{body}"));
    }
}

#[test]
fn nodes_that_are_left_out_never_start() {
    let sim = held("without b c\n");
    let started: Vec<_> = sim.outputs().iter().map(|output| sim.name(output.node)).collect();
    assert_eq!(started, ["a"]);
    assert_eq!(deviation(&format!("without b\n{}", instruct("b", &[]))).0, 4);
}

#[test]
fn an_impossible_step_reports_its_line_and_the_alternatives() {
    let (_, [_, b, c], _) = puppets();
    let sent = instruct("a", &[Step::Send(b, 1), Step::Send(b, 2), Step::Send(c, 3)]);
    for (step, why) in [
        ("deliver a→c Plain 4", "no matching message; in flight: a→c Plain 3, a→b Plain 1, a→b Plain 2"),
        ("deliver a→b Plain", "two messages match: `Plain 1` and `Plain 2`; next: add a field"),
        ("repeat a→b Plain 1", "no matching message; delivered so far: x→a Do"),
        ("absent a→b Plain 1", "a matching message is in flight: Plain 1"),
        ("sent b→a Plain", "no matching message; in flight: a→b Plain 1"),
        ("alarm a 3", "a has no such timer; its timers: none"),
        ("restart a", "a is not down, or cannot start"),
        ("sync a", "a has no sync in progress"),
        ("send x→a {\"Nonsense\":1}", "is not a valid message of this protocol: unknown variant"),
    ] {
        let (line, got) = deviation(&format!("{sent}\n# Comments count as lines.\n{step}\n"));
        assert_eq!(line, 6, "{step}");
        assert!(got.contains(why), "{step}: expected `{why}` in `{got}`");
    }
    let (line, why) = deviation(&format!("{sent}deliver a→b Plain 1\ndeliver a→b Plain 1\n"));
    assert_eq!((line, why.starts_with("the message was already delivered")), (5, true), "{why}");
    let (line, why) = deviation(&format!("{sent}crash b\ndeliver a→b Plain 1\n"));
    assert_eq!((line, why.as_str()), (5, "b is down"));
    // A scenario for a different cluster is rejected before any step runs.
    let other = Scenario::read("nodes a b\n").unwrap().run(&puppets().0, Forbidden(13));
    let End::Deviated(other) = other.end() else { panic!("{:?}", other.end()) };
    assert!(other.why.contains("the cluster has different nodes: a b c x"), "{other}");
}

#[test]
fn must_hold_panics_with_the_reason_and_a_diagram() {
    let (cluster, [_, b, c], _) = puppets();
    let panic_message = |text: &str| {
        let played = scenario(text).run(&cluster, Forbidden(13));
        let panic = catch_unwind(AssertUnwindSafe(|| drop(played.must_hold())))
            .expect_err("the closure should panic");
        panic.downcast_ref::<String>().cloned().expect("the panic payload should be a String")
    };
    let broken = panic_message(&format!(
        "{}deliver a→c Plain 13\n",
        instruct("a", &[Step::Send(b, 1), Step::Send(c, 13)])
    ));
    for text in ["rule broken: no forbidden number", "VIOLATION", "Plain 1 → b (never delivered)"] {
        assert!(broken.contains(text), "`{text}` in\n{broken}");
    }
    let deviated = panic_message("deliver a→c Plain 13\n");
    for text in ["the schedule does not apply", "expected: deliver a→c Plain 13 (line 2)", "in flight: none"]
    {
        assert!(deviated.contains(text), "`{text}` in\n{deviated}");
    }
}

#[test]
fn syntax_errors_report_their_line() {
    for (text, line, read, expected) in [
        ("deliver a→b M", 1, "the node `a`", "a line `nodes …` before it"),
        ("", 1, "the end of the file", "a line like `nodes p1 a1 a2`"),
        ("nodes a a", 1, "the node `a` twice", "each node once"),
        ("nodes a b\nnodes c", 2, "`nodes c`", "one line with the names of all nodes"),
        ("nodes a b\n\ndelivr a→b M", 3, "`delivr`", "did you mean `deliver`?"),
        ("nodes a1 b1\ndeliver a1→b2 M", 2, "the node `b2`", "one of a1 b1; did you mean `b1`?"),
        ("nodes a b\ndeliver a b M", 2, "`deliver a b M`", "a link, as in `deliver p1→a1 …`"),
        ("nodes a b\ndeliver a→b", 2, "`deliver a→b`", "a message name after the link"),
        ("nodes a b\ndeliver →b M", 2, "`deliver →b M`", "a node on each side of the arrow"),
        (
            "nodes a b\ncrash a loosing unsynced writes",
            2,
            "`loosing unsynced writes`",
            "did you mean `losing unsynced writes`?",
        ),
        ("nodes a b\ncrash a after some effects", 2, "`after some effects`", "a number of effects"),
        ("nodes a b\nrestart a now", 2, "`now` after a", "the end of the line"),
        ("nodes a b\nalarm a", 2, "`alarm a`", "a timer after the node"),
        ("nodes a b\npartition", 2, "a side without nodes", "as in `partition a1 a2`"),
        ("nodes a b\npartition a |", 2, "a side without nodes", "as in `partition a1 a2`"),
        ("nodes a b\npartition a | a b", 2, "the node `a` twice", "each node on one side"),
        ("nodes a b\npartition a b", 2, "all nodes on one side", "at least two sides"),
        ("nodes a b\nheal a", 2, "`a` after `heal`", "the end of the line"),
        ("version 5\nnodes a b", 1, "`version 5`", "1 to 4"),
        ("nodes a b\nskip a one", 2, "`skip a one`", "the numbers of operations"),
        ("nodes a b\nclock a 5 ms", 2, "`clock a 5 ms`", "an offset and a drift"),
        ("nodes a b\ndisk a", 2, "`disk a`", "`full` or `free`"),
        ("nodes a b\ndeliver a→b @0 Plain", 2, "`@0 Plain`", "a positive number"),
        ("nodes a b\nwait long", 2, "`wait long`", "whole us, ms or s"),
        ("nodes a b\nwait 99999999999999999999 s", 2, "`wait 9999", "whole us, ms or s"),
        ("nodes a b\nsyncs sometimes", 2, "`syncs sometimes`", "`syncs by hand`"),
        ("seed -1\nnodes a", 1, "the seed `-1`", "a 64-bit number"),
        ("lab\nnodes a", 1, "`lab `", "one word after `lab`"),
        ("nodes a b\nsend a→a,b {}", 2, "2 receivers", "exactly one receiver for `send`"),
    ] {
        let error = Scenario::read(text).expect_err(text);
        assert_eq!(error.line, line, "{error}");
        assert!(error.read.contains(read), "`{read}` in {error}");
        assert!(error.expected.contains(expected), "`{expected}` in {error}");
    }
    let many = format!("nodes a b\n{}", "deliver a→b M\n".repeat(100_002));
    assert!(Scenario::read(&many).expect_err("too many").expected.contains("at most 100000"));
}

#[test]
fn scenarios_round_trip_through_text() {
    let text = "\
version 4
lab 07-paxos
test part_c
seed 9
nodes p1 a1 a2 x
without x
syncs by hand

deliver p1→a1,a2 Prepare ballot=1.0
repeat p1→a1 Prepare ballot=1.0
wait 30 ms
lose a1→p1 Promise ballot=1.0 accepted={ballot=1.0 value=red}
wait 7 us
alarm p1 Resend
crash a1 after 2 effects losing unsynced writes
crash a2 wiping the disk
restart a1
sync a1
send x→p1 {\"Request\":{\"value\":\"red\"}}
sent p1→a2 Accept
absent p1→a1 Accept
";
    let read = Scenario::read(text).unwrap();
    assert_eq!(read.to_string(), text);
    assert_eq!((read.len(), read.lab(), read.test()), (10, Some("07-paxos"), Some("part_c")));
    // Trailing comments, extra whitespace and the ASCII arrow do not change the scenario.
    let loose = text
        .replace("→", " -> ")
        .replace("a1,a2", "a1, a2")
        .replace("restart a1", "  restart a1   # up again");
    assert_eq!(Scenario::read(&loose).unwrap().to_string(), text);
}

/// A run in which `a` eventually sends the forbidden number to `c`. The messages and 2 crashes of `b`, the
/// timers and the reordering are noise that shrinking should remove.
fn noisy(trial: &Trial) -> Sim<Puppet> {
    let (cluster, [a, b, c], x) = puppets();
    let ms = Duration::from_millis;
    let crash = || Fault::Crash { node: "b".into(), disk: Default::default() };
    let mut sim = trial
        .sim(&cluster)
        .with_hub(simnet::hub::Reorder::new(Delay::uniform(ms(1), ms(9))))
        .with_plan(&Plan::new().during(ms(20), ms(5), crash()).during(ms(40), ms(5), crash()))
        .with_monitor(Forbidden(13));
    for round in 0..40 {
        sim.inject(x, b, Toy::Do(vec![Step::Send(a, round), Step::Send(c, round + 100)]));
        sim.inject(x, a, Toy::Do(vec![Step::Send(c, round % 14), Step::Alarm(1, 3)]));
        sim.run_for(ms(2));
    }
    sim.run_for(ms(50));
    sim
}

#[test]
fn a_failing_campaign_writes_a_minimal_scenario_with_the_same_violation() {
    let id = TestId { lab: "00-scenario".into(), test: "a_failing_campaign".into() };
    let directory = failures_dir(&id.lab);
    let _ = std::fs::remove_dir_all(&directory);
    let panic = catch_unwind(AssertUnwindSafe(|| drop(Campaign::new(id.clone()).seeds(3).run(noisy))));
    let text = panic
        .expect_err("the closure should panic")
        .downcast_ref::<String>()
        .cloned()
        .expect("the panic payload should be a String");
    assert!(text.contains("  scenario: ") && text.contains("and 0 of 1 crash,"), "{text}");
    let written = std::fs::read_to_string(directory.join("a_failing_campaign-0.txt")).unwrap();
    assert!(
        written.starts_with("# rule broken: no forbidden number\n#   expected: another number\n"),
        "{written}"
    );
    // Only one request to `a` and the resulting message to `c` are relevant to the violation.
    let scenario = Scenario::read(&written).unwrap();
    assert_eq!(
        scenario.to_string(),
        written.split_once("\nversion ").map(|(_, rest)| format!("version {rest}")).unwrap()
    );
    assert_eq!(scenario.len(), 3, "{written}");
    assert!(written.contains("without b"), "{written}");
    let played = scenario.run(&puppets().0, Forbidden(13));
    assert_eq!(*played.end(), End::Broken(Violation::new("no forbidden number", "another number", "13")));
    // The same scenario passes once 13 is no longer forbidden.
    assert_eq!(*scenario.run(&puppets().0, Forbidden(14)).end(), End::Held);
    let trace = played.sim().trace("x").unwrap();
    assert_eq!(trace.events.last().map(|event| event.kind), Some(Kind::Violation));
    let _ = std::fs::remove_dir_all(&directory);
}
