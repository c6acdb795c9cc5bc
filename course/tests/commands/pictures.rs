//! Tests SVG space-time diagrams, and the check that a lab's `run.svg` is up to date. A shell script stands
//! in for the lab's binary.

use crate::fixture::{Fixture, write_script};

/// A fake lab binary whose trace has two nodes, a delivered message, a lost message and a crash. The first
/// message contains the seed.
const PROGRAM: &str = r#"#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in --seed) seed=$2;; --trace) trace=$2;; esac
  shift
done
cat >"$trace" <<EOF
{"simnet_trace":1,"lab":"01-counter","seed":$seed,"world":"sim","nodes":["a","<b>"],"run":"Counting & losing"}
{"at":0,"seq":0,"kind":"send","node":"a","peer":"<b>","id":1,"name":"Step","body":{"by":$seed}}
{"at":1000,"seq":1,"kind":"deliver","node":"<b>","peer":"a","id":1,"name":"Step"}
{"at":1000,"seq":2,"kind":"send","node":"<b>","peer":"a","id":2,"name":"Sum","body":{"is":1},"label":"so far 1"}
{"at":1500,"seq":3,"kind":"drop","node":"<b>","peer":"a","id":2,"name":"Sum","why":"lossy link"}
{"at":2000,"seq":4,"kind":"crash","node":"a"}
{"at":3000,"seq":5,"kind":"restart","node":"a"}
EOF
echo "{\"lab\":\"01-counter\",\"world\":\"sim\",\"seed\":$seed,\"nodes\":[\"a\",\"<b>\"],\"outcome\":{},\"violations\":[],\"messages\":{},\"faults\":{},\"trace_hash\":\"0x1\",\"virtual_us\":3000,\"real_us\":12,\"trace\":\"$trace\"}"
"#;

/// Returns a course and the path of the fake binary.
fn course() -> (Fixture, String) {
    let course = Fixture::new();
    let path = course.path("program");
    write_script(&path, PROGRAM);
    course.write("01-counter/experiments/steps.toml", "seed = 5\n");
    course.replace(
        "01-counter/lab.toml",
        "worlds = [\"sim\"]\n",
        "worlds = [\"sim\"]\npicture = \"experiments/steps.toml\"\n",
    );
    (course, path.to_str().unwrap().to_owned())
}

#[test]
fn run_and_replay_draw_the_same_diagram() {
    let (course, program) = course();
    let result = course
        .course_with_program(&program, &["run", "01", "--seed", "5", "--no-diagram", "--svg", "new/one.svg"]);
    result.expect(0, &["diagram: new/one.svg\n"]);
    let picture = course.read("new/one.svg");
    // Labels are not truncated, a loss shows its reason, and names are XML-escaped.
    for shown in [
        ">Counting &amp; losing</text>",
        ">&lt;b&gt;</text>",
        "<tspan class=\"name t0\">Step</tspan> by=5 → &lt;b&gt;",
        "Sum lost (lossy link)",
        "a crashes",
    ] {
        assert!(picture.contains(shown), "no {shown} in {picture}");
    }
    assert_eq!(picture.matches("marker-end").count(), 1, "one message is delivered: {picture}");
    assert_eq!(picture.matches("class=\"cross\"").count(), 2, "a loss and a crash: {picture}");
    assert_eq!(
        picture.matches("class=\"down\"").count(),
        1,
        "the interval in which node a is down: {picture}"
    );

    let trace = "target/course/runs/01-counter-sim-5.jsonl";
    course.course(&["replay", trace, "--svg", "two.svg"]).expect(0, &["diagram: two.svg\n"]);
    assert!(course.read("two.svg") == picture, "replaying the trace must draw the same diagram");
}

#[test]
fn outdated_diagram_is_reported() {
    let (course, program) = course();
    let pictures =
        |arguments: &[&str]| course.course_with_program(&program, &[&["pictures"], arguments].concat());
    pictures(&["--check"])
        .expect(1, &["01-counter/run.svg:1\n", "no such file", "next      cargo course pictures 01\n"]);
    assert!(!course.path("01-counter/run.svg").exists(), "--check writes nothing");
    pictures(&[]).expect(0, &["01-counter/run.svg: written\n"]);
    pictures(&["--check"]).expect(0, &["01-counter/run.svg: up to date\n"]);

    course.write("01-counter/experiments/steps.toml", "seed = 6\n");
    let before = course.read("01-counter/run.svg");
    pictures(&["--check"]).expect(1, &["01-counter/run.svg:1\n", "an outdated diagram"]);
    assert!(course.read("01-counter/run.svg") == before, "--check writes nothing");
    pictures(&["counter"]).expect(0, &["01-counter/run.svg: written\n"]);
    assert!(course.read("01-counter/run.svg").contains("by=6"));
}

#[test]
fn recorded_run_is_replayed_and_linked_without_a_build() {
    let (course, program) = course();
    course.course(&["replay", "01"]).expect_usage_error(&["has no recorded run"]);
    course.course_with_program(&program, &["pictures"]).expect(0, &["01-counter/run.jsonl: written\n"]);
    course.write("01-counter/README.md", "# Counter\n\n![A run](run.svg)\n");
    course.write("01-counter/src/lib.rs", "this does not compile");

    let replay = course.course(&["replay", "01"]);
    course.course(&["book"]).expect(0, &[]);

    replay.expect(0, &["Sum so far 1", "page: target/course/runs/01-counter-handout.html\n"]);
    assert!(course.read("01-counter/run.svg").contains("so far 1"));
    assert!(course.read("target/book/01-counter.html").contains("<a href=\"01-counter/run.jsonl.html\""));
    assert!(course.read("target/book/01-counter/run.jsonl.html").contains(r#""summary":"so far 1""#));
}

#[test]
fn large_passing_run_names_a_small_one() {
    let (course, program) = course();
    let timers = r#"$(seq -f '{"at":4000,"seq":%g,"kind":"timer","node":"a","name":"Tick"}' 6 300)"#;
    write_script(&course.path("program"), &PROGRAM.replace("\nEOF", &format!("\n{timers}\nEOF")));

    let plain = course.course_with_program(&program, &["run", "01"]);
    let with_lines = course.course_with_program(&program, &["run", "01", "--lines", "200"]);

    plain.expect(
        0,
        &["passed", "--page", "cargo course run 01 --experiment 01-counter/experiments/steps.toml"],
    );
    assert!(!plain.stdout.contains("Tick"), "{}", plain.stdout);
    with_lines.expect(0, &["timer Tick", "lines omitted"]);
}

/// Returns a course whose lab has an `[overview]` with `rows`, and the path of the fake binary.
fn course_with_overview(rows: &[&str]) -> (Fixture, String) {
    let (course, program) = course();
    let columns = r#"[{ node = "a", role = "client" }, { node = "<b>", role = "server" }]"#;
    let table = format!("\n[overview]\ncolumns = {columns}\nrows = {rows:?}\n");
    course.write("01-counter/lab.toml", &(course.read("01-counter/lab.toml") + &table));
    (course, program)
}

#[test]
fn diagrams_are_written_beside_the_pages() {
    let (course, program) = course_with_overview(&["a -> <b>: Step"]);
    course.split_handout();
    course.course_with_program(&program, &["pictures"]).expect(0, &["01-counter/run.svg: written\n"]);

    course.move_pages();
    let check = course.course_with_program(&program, &["pictures", "--check"]);
    course.course_with_program(&program, &["pictures"]).expect(0, &[]);

    for name in ["run.svg", "overview.svg"] {
        let moved = format!("01-counter/handout/{name}");
        check.expect(1, &[&format!("{moved}:1\n  found     no such file")]);
        assert_eq!(course.read(&moved), course.read(&format!("01-counter/{name}")));
    }
}

#[test]
fn overview_shows_the_selected_events_without_their_fields() {
    let rows = ["a -> <b>: Step", "<b>: adds & replies", "<b> -x a: Sum", "a crashes"];
    let (course, program) = course_with_overview(&rows);
    course
        .course_with_program(&program, &["pictures"])
        .expect(0, &["01-counter/run.svg: written\n", "01-counter/overview.svg: written\n"]);

    let figure = course.read("01-counter/overview.svg");
    let labels: Vec<&str> =
        figure.lines().filter_map(|line| line.strip_suffix("</text>")?.rsplit('>').next()).collect();
    let footer = "Selected events of one run. Time flows down.";
    assert_eq!(
        labels,
        ["client", "a", "server", "&lt;b&gt;", "Step", "adds &amp; replies", "Sum", "crashes", footer]
    );
    assert_eq!(figure.matches("class=\"arrow ").count(), 2, "{figure}");
    assert_eq!(figure.matches("class=\"cross\"").count(), 1, "one message is lost: {figure}");
}

#[test]
fn outdated_overview_is_reported() {
    let (course, program) = course_with_overview(&["a -> <b>: Step", "<b>: adds"]);
    course.course_with_program(&program, &["pictures"]).expect(0, &[]);
    let check = || course.course_with_program(&program, &["pictures", "--check"]);
    check().expect(0, &["01-counter/overview.svg: up to date\n"]);

    course.replace("01-counter/lab.toml", "<b>: adds", "<b>: counts");
    check().expect(
        1,
        &["01-counter/run.svg: up to date\n", "01-counter/overview.svg:1\n", "an outdated diagram"],
    );
    assert!(!course.read("01-counter/overview.svg").contains("counts"), "--check writes nothing");
}

#[test]
fn invalid_overview_is_refused() {
    let long_note = format!("a: {}", "x".repeat(47));
    let cases: [(&[&str], &str); 9] = [
        (&["a -> <b>: Step"; 13], "it has 13 arrows, but the limit is 12"),
        (&["a -> <b>: Step"; 12], "the run has no \"a -> <b>: Step\" after \"a -> <b>: Step\""),
        (&["<b> -> a: Sum"], "the run has no \"<b> -> a: Sum\";"),
        (&["<b> crashes"], "the run has no \"<b> crashes\";"),
        (&["a crashes", "a -> <b>: Step"], "the run has no \"a -> <b>: Step\" after \"a crashes\""),
        (&["c: waits"], "a row names \"c\", which has no column"),
        (&[&long_note], "is longer than 46 characters"),
        (&["a-><b>: Step"], "\"a-><b>: Step\" is not a row"),
        (&["a -> a: Step"], "\"a -> a: Step\" is not a row"),
    ];
    for (rows, error) in cases {
        let (course, program) = course_with_overview(rows);
        let result = course.course_with_program(&program, &["pictures", "01"]);
        result.expect_usage_error(&[error]);
        assert!(!course.path("01-counter/overview.svg").exists(), "{rows:?} was drawn");
    }
}

#[test]
fn overview_needs_two_nodes_of_the_run() {
    for (server, error) in [
        (", { node = \"c\", role = \"server\" }", "the run has no node \"c\"; next: use one of a, <b>"),
        ("", "`columns` must have 2 to 6 nodes, but has 1"),
    ] {
        let (course, program) = course_with_overview(&["a crashes"]);
        course.replace("01-counter/lab.toml", ", { node = \"<b>\", role = \"server\" }", server);
        course.course_with_program(&program, &["pictures"]).expect_usage_error(&[error]);
    }
}

#[test]
fn replay_with_svg_requires_a_seed() {
    let (course, _) = course();
    course
        .course(&["replay", "01", "--test", "part_a_counts_every_step", "--svg", "x.svg"])
        .expect_usage_error(&["--svg draws one run of a test; add --seed N"]);
}

#[test]
fn real_labs_pictures_are_readable_at_100_columns() {
    for (lab, label) in [
        ("00-sockets", r#"Request id=1 Append("k0", "c1.0;")"#),
        ("01-zmq", "Found pub1 [light]"),
        ("05-kademlia", "Nodes [n2 n4]"),
        ("06-coordination", r#"create /foo-1 "bar" ephemeral"#),
        ("07-paxos", "Accept ballot=1.1 value=red"),
        ("08-mcast", "ODATA sqn=2 trail=0"),
        ("09-vsr", "StartView view=0.1 log=[1]"),
        ("10-raft", "AppendEntries term=1 prev=0.0 entries=[1.1]"),
        ("11-channels", r#"Deliver "2.1""#),
        ("12-pubsub", "Sample humidity number=1 value=36 of pub1"),
    ] {
        let trace = format!("{}/../{lab}/handout/run.jsonl", env!("CARGO_MANIFEST_DIR"));

        let output = Fixture::new().course(&["replay", &trace, "--width", "100", "--lines", "0"]);

        output.expect(0, &[label]);
        let messages: Vec<&str> = output.stdout.lines().filter(|line| line.contains(['→', '─'])).collect();
        let cut = messages.iter().filter(|line| line.contains('…')).count();
        assert!(cut * 20 <= messages.len(), "{cut} of {} lines are cut:\n{}", messages.len(), output.stdout);
    }
}

#[test]
fn trace_is_checked_only_if_the_lab_has_one() {
    let (course, program) = course();
    course.course_with_program(&program, &["pictures"]).expect(0, &[]);

    course.write("01-counter/run.jsonl", "outdated");
    course.course_with_program(&program, &["pictures", "--check"]).expect(1, &["run.jsonl"]);

    std::fs::remove_file(course.path("01-counter/run.jsonl")).unwrap();
    course.course_with_program(&program, &["pictures", "--check"]).expect(0, &["run.svg: up to date"]);
}
