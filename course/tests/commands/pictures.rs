//! The pictures of runs: what they show, and that a lab's own picture is that of its experiment. A script plays the lab's program.

use crate::fixture::Fixture;
use std::fs;
use std::os::unix::fs::PermissionsExt;

/// Two nodes: a message that is read, one that is lost, a crash. The seed decides what is sent.
const PROGRAM: &str = r#"#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in --seed) seed=$2;; --trace) trace=$2;; esac
  shift
done
cat >"$trace" <<EOF
{"simnet_trace":1,"lab":"01-counter","seed":$seed,"world":"sim","nodes":["a","<b>"],"run":"Counting & losing"}
{"at":0,"seq":0,"kind":"send","node":"a","peer":"<b>","id":1,"name":"Step","body":{"by":$seed}}
{"at":1000,"seq":1,"kind":"deliver","node":"<b>","peer":"a","id":1,"name":"Step"}
{"at":1000,"seq":2,"kind":"send","node":"<b>","peer":"a","id":2,"name":"Sum","body":{"is":1}}
{"at":1500,"seq":3,"kind":"drop","node":"<b>","peer":"a","id":2,"name":"Sum","why":"lossy link"}
{"at":2000,"seq":4,"kind":"crash","node":"a"}
{"at":3000,"seq":5,"kind":"restart","node":"a"}
EOF
echo "{\"lab\":\"01-counter\",\"world\":\"sim\",\"seed\":$seed,\"nodes\":[\"a\",\"<b>\"],\"outcome\":{},\"violations\":[],\"messages\":{},\"faults\":{},\"trace_hash\":\"0x1\",\"virtual_us\":3000,\"real_us\":12,\"trace\":\"$trace\"}"
"#;

/// The course, and the path of the lab's program.
fn course() -> (Fixture, String) {
    let course = Fixture::new();
    course.write("program", PROGRAM);
    let path = course.path("program");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    course.write("01-counter/experiments/steps.toml", "seed = 5\n");
    course.replace(
        "01-counter/lab.toml",
        "worlds = [\"sim\"]\n",
        "worlds = [\"sim\"]\npicture = \"experiments/steps.toml\"\n",
    );
    (course, path.to_str().unwrap().to_owned())
}

#[test]
fn a_run_and_its_trace_give_the_same_picture() {
    let (course, program) = course();
    let said = course
        .course_with_program(&program, &["run", "01", "--seed", "5", "--no-diagram", "--svg", "new/one.svg"]);
    said.expect(0, &["picture: new/one.svg\n"]);
    let picture = course.read("new/one.svg");
    // Whole words beside the columns, what was lost with its reason, and nothing of a name is markup.
    for shown in [
        ">Counting &amp; losing</text>",
        ">&lt;b&gt;</text>",
        "<tspan class=\"name t0\">Step</tspan> by=5 → &lt;b&gt;",
        "Sum lost (lossy link)",
        "a crashes",
    ] {
        assert!(picture.contains(shown), "no {shown} in {picture}");
    }
    assert_eq!(picture.matches("marker-end").count(), 1, "one message is read: {picture}");
    assert_eq!(picture.matches("class=\"cross\"").count(), 2, "a loss and a crash: {picture}");
    assert_eq!(picture.matches("class=\"down\"").count(), 1, "the time without a: {picture}");

    let trace = "target/course/runs/01-counter-sim-5.jsonl";
    course.course(&["replay", trace, "--svg", "two.svg"]).expect(0, &["picture: two.svg\n"]);
    assert!(course.read("two.svg") == picture, "a trace gives the picture of its run");
}

#[test]
fn a_picture_that_is_not_current_is_named() {
    let (course, program) = course();
    let pictures =
        |arguments: &[&str]| course.course_with_program(&program, &[&["pictures"], arguments].concat());
    pictures(&["--check"])
        .expect(1, &["01-counter/run.svg:1\n", "no such file", "next      cargo course pictures 01\n"]);
    assert!(!course.path("01-counter/run.svg").exists(), "--check writes nothing");
    pictures(&[]).expect(0, &["01-counter/run.svg: written\n"]);
    pictures(&["--check"]).expect(0, &["01-counter/run.svg: current\n"]);

    course.write("01-counter/experiments/steps.toml", "seed = 6\n");
    let before = course.read("01-counter/run.svg");
    pictures(&["--check"]).expect(1, &["01-counter/run.svg:1\n", "a picture of another run"]);
    assert!(course.read("01-counter/run.svg") == before, "--check writes nothing");
    pictures(&["counter"]).expect(0, &["01-counter/run.svg: written\n"]);
    assert!(course.read("01-counter/run.svg").contains("by=6"));
}

#[test]
fn a_test_without_a_seed_has_no_picture() {
    let (course, _) = course();
    course
        .course(&["replay", "01", "--test", "part_a_counts_every_step", "--svg", "x.svg"])
        .expect_wrong_use(&["--svg draws one run of a test; add --seed N"]);
}
