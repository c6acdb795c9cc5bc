//! Tests `run --topo` and `--link` with the simulations of the real labs 01 and 07.

use crate::fixture::{self, CommandOutput};
use serde_json::Value;
use std::fs;
use std::path::Path;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const EXPERIMENT: &str = "01-zmq/experiments/shapes.toml";
const FIGURE: &str = "01-zmq/experiments/shapes.svg";

/// Runs the tool in this repository, with the words of `line` and then `more`.
pub(crate) fn course(line: &str, more: &[&str]) -> CommandOutput {
    let arguments: Vec<&str> = line.split_whitespace().chain(more.iter().copied()).collect();
    let mut command = fixture::command(Path::new(ROOT), &arguments);
    let package = match arguments[1] {
        "06" => "lab-coordination",
        "07" => "lab-paxos",
        "10" => "lab-raft",
        "12" => "lab-pubsub",
        "14" => "lab-shards",
        _ => "lab-zmq",
    };
    fixture::output_of(command.env("COURSE_PROGRAM", simnet::test_kit::cargo_build(&["-p", package])))
}

pub(crate) fn report(line: &str, more: &[&str]) -> Value {
    serde_json::from_str(&course(line, &[more, &["--json"]].concat()).expect(0, &[]).stdout).unwrap()
}

/// Returns the number of links between the publisher, which is on h2, and the subscriber on the host `number`.
fn links_to(shape: &str, number: u64) -> u64 {
    match shape {
        "single" => 2,
        "linear" => 2 + (number - 2),
        // The hosts h1 to h4 share a switch. The other paths lead through the root.
        "tree,depth=2,fanout=4" if number <= 4 => 2,
        "tree,depth=2,fanout=4" => 4,
        _ => panic!("{shape} has no hand calculation"),
    }
}

#[test]
fn study_on_the_mininet_page_agrees_with_a_hand_calculation() {
    let page = fs::read_to_string(Path::new(ROOT).join("mininet/README.md")).unwrap().replace("\\\n", "");
    let command = page.lines().find_map(|line| line.strip_prefix("cargo course ")).unwrap();
    let (study, _figure) = command.split_once("--plot").unwrap();
    let plot = tempfile::NamedTempFile::with_suffix(".svg").unwrap();

    let report = report(study, &["--plot", plot.path().to_str().unwrap()]);

    let points = report["points"].as_array().unwrap();
    assert_eq!((points.len(), &report["notes"]), (12, &Value::Array(Vec::new())));
    for point in points {
        let shape = point["parameters"]["topology"].as_str().unwrap();
        let subscribers: u64 = point["parameters"]["roles.subscribers"].as_str().unwrap().parse().unwrap();
        // The subscribers are on h3, h4, …, in the order of their distance.
        let median_host = 2 + subscribers.div_ceil(2);
        let expected_us = 2_000 * links_to(shape, median_host);
        assert_eq!(point["measures"]["Received latency"]["median"], expected_us, "{}", point["parameters"]);
    }
    let is_current = fs::read(plot.path()).unwrap() == fs::read(Path::new(ROOT).join(FIGURE)).unwrap();
    assert!(is_current, "{FIGURE} is out of date; next: cargo course {study} --plot {FIGURE}");
}

#[test]
fn study_in_the_readme_of_lab_01_gives_its_table() {
    let page = fs::read_to_string(Path::new(ROOT).join("01-zmq/README.md")).unwrap().replace("\\\n", "");
    let mut commands = page.lines().filter_map(|line| line.strip_prefix("cargo course "));
    let study = commands.find(|command| command.contains("roles.dissemination")).unwrap().replace('\'', "");

    let report = report(&study, &[]);

    let points = report["points"].as_array().unwrap();
    assert_eq!((points.len(), &report["notes"]), (6, &Value::Array(Vec::new())));
    let (direct, brokered) = points.split_at(3);
    for (direct, brokered) in direct.iter().zip(brokered) {
        let shape = direct["parameters"]["topology"].as_str().unwrap();
        let [direct_ms, brokered_ms] = [direct, brokered]
            .map(|point| point["measures"]["Received latency"]["median"].as_u64().unwrap() / 1_000);
        let row = format!("| `{shape}` | {direct_ms}ms | {brokered_ms}ms |");
        assert!(page.contains(&row), "the README lacks the row {row}");
    }
}

#[test]
fn run_that_ends_before_its_fault_meets_no_bound() {
    let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
    let path = file.path().to_str().unwrap();
    let fault = "faults = [{ fault = 'crash', node = 'a1', at = '5s' }]";
    let cut = "topology = { delay = '1ms', cuts = [{ link = 'h1-s1', at = '5s' }] }";

    let lossy = format!("{fault}\nnetwork.loss = '1%'");
    let second = "faults = [{ fault = 'crash', node = 'a2', at = '1ms' }, { fault = 'crash', node = 'a1', at = '5s' }]";

    for late in [fault, cut, &lossy, second] {
        fs::write(&file, format!("{late}\nhold = {{ messages = '..1000' }}")).unwrap();
        course("run 07 --runs 2 --experiment", &[path]).expect(1, &["2 of 2 runs skipped a fault"]);
    }
    fs::write(&file, format!("{fault}\nhold = {{ messages = '..1000' }}")).unwrap();
    course("run 07 --experiment", &[path]).expect(1, &["bound not met: the run skipped a fault"]);
    course("run 07 --sweep faults[0].at=1ms --experiment", &[path]).expect(0, &["bound met"]);
}

#[test]
fn wrong_role_is_reported_as_a_flag() {
    let output = course("topo 07 -t single,3 --role acceptrs=5", &[]);

    output.expect_usage_error(&["--role acceptrs: unknown field"]);
    assert!(!output.stderr.contains("line"), "{}", output.stderr);
}

#[test]
fn one_shape_is_a_single_run_with_the_files_other_keys() {
    let report = report("run 01 --topo tree,depth=3 --experiment", &[EXPERIMENT]);

    // The publisher is on h2, and the two subscribers are on h3 and h4, under the neighbouring switch.
    assert_eq!(report["times"]["latencies"]["Received latency"]["p50_us"], 4 * 2_000);
    assert_eq!(report["notes"], Value::Array(Vec::new()));
}

#[test]
fn real_processes_are_suggested_in_a_world_that_has_the_shape() {
    course("run 01 --topo linear --no-diagram", &[]).expect(0, &["--topo linear --on mininet"]);
}

#[test]
fn shared_hosts_and_ideal_links_are_stated_once() {
    let output = course("run 01 --topo single --topo tree --sweep roles.subscribers=1,2", &[]);

    output.expect(0, &["in 2 of 4 runs (topology=tree): some nodes share a host", "--link tc,delay=2ms"]);
    assert_eq!(["share a host", "no link has"].map(|note| output.stdout.matches(note).count()), [1, 1]);
}

#[test]
fn link_sets_the_defaults_and_single_links_keep_their_values() {
    let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
    let path = file.path().to_str().unwrap();
    let experiment = fs::read_to_string(Path::new(ROOT).join(EXPERIMENT)).unwrap();
    fs::write(path, experiment + "[[topology.links]]\nlink = 'h2-s1'\ndelay = '1ms'\n").unwrap();

    let single = report("run 01 --link tc,delay=5ms --experiment", &[path]);
    let study = report("run 01 --link tc,delay=5ms --runs 1 --experiment", &[path]);

    assert_eq!(single["times"]["latencies"]["Received latency"]["p50_us"], 1_000 + 5_000);
    assert_eq!(study["points"][0]["measures"]["Received latency"]["median"], 1_000 + 5_000);
    assert!(single["notes"][0].as_str().unwrap().contains("their own delay, such as h2-s1"));
    assert_eq!(single["notes"][0], study["notes"][0]["text"]);
}

#[test]
fn wrong_guesses_get_the_right_spelling() {
    for (flags, advice) in [
        ("--link", "use --links"),
        ("--link --json", "use --links"),
        ("--links tc,bw=10", "use --link tc,"),
        ("--links=tc", "use --link tc,"),
        ("--link tc,bw=1 --sweep topology.rate=2mbit", "would replace --link"),
        ("--topo my.py", "topo --import my.py"),
        ("--topo Abilene.graphml", "topo --import Abilene.graphml"),
        ("--topo linear,3,2", "topo LAB -t linear,3,2"),
        ("--topo torus,3,3", "topo --import FILE.py --topo torus,3,3"),
    ] {
        let output = course(&format!("run 07 {flags}"), &[]);
        assert!(output.expect(2, &[]).stderr.contains(advice), "{flags}: {}", output.stderr);
    }
    let output = course("run 07 --on mininet --exec", &["a1 true"]);
    assert!(output.expect(2, &[]).stderr.contains("write `h3`"), "{}", output.stderr);
}

#[test]
fn idle_fault_fails_only_an_experiment_that_the_user_names() {
    let named = ["--experiment", "07-paxos/experiments/default.toml"];
    // The partition is over before the first request has reached a proposer.
    course("run 07 --link tc,delay=50ms --json", &[]).expect(0, &["had no effect"]);
    course("run 07 --link tc,delay=50ms --json", &named).expect(1, &["no effect from"]);

    let out = tempfile::tempdir().unwrap();
    for (flags, has_faults) in [(&[][..], false), (&named[..], true)] {
        course("topo 07 --out", &[&[out.path().to_str().unwrap()], flags].concat()).expect(0, &[]);
        let written = fs::read_to_string(out.path().join("experiment.toml")).unwrap();
        assert_eq!(written.contains("[[faults]]"), has_faults, "{written}");
    }
}

#[test]
fn counter_of_an_absent_or_uncounted_link_is_missing() {
    let report =
        report("run 01 --topo single --topo tree,2,3 --topo single,1001 --measure", &["h1>s1 bytes"]);

    let has_counter = [0, 1, 2].map(|point| report["points"][point]["measures"].get("h1>s1 bytes").is_some());
    assert_eq!(has_counter, [true, false, false]);
    let notes = report["notes"].to_string();
    assert!(notes.contains("has no such link") && notes.contains("at most 1,000 links"), "{notes}");
}

#[test]
fn resumed_study_tags_all_points_with_their_shape() {
    let folder = tempfile::tempdir().unwrap();
    let [csv, points] = ["runs.csv", "points.lp"].map(|name| folder.path().join(name).display().to_string());
    let files = ["--csv", &csv, "--points", &points];
    let first = report("run 07 --topo linear", &files);
    assert_eq!(first["points"][0]["parameters"]["topology"], "linear");
    // An earlier release wrote no tag for a single shape.
    let tagged = fs::read_to_string(&points).unwrap();
    fs::write(&points, tagged.replace(",topology=linear", "")).unwrap();

    let output = course("run 07 --topo linear --topo single", &files);

    assert!(output.expect(0, &[]).stderr.contains("1 of 2 runs are already"), "{}", output.stderr);
    let resumed = fs::read_to_string(&points).unwrap();
    assert_eq!(resumed.matches(",topology=linear,").count(), tagged.lines().count());
    assert!(resumed.contains(",topology=single,"), "{resumed}");
}

#[test]
fn neighbouring_labels_of_six_shapes_are_in_different_rows() {
    let plot = tempfile::NamedTempFile::with_suffix(".svg").unwrap();
    let shapes: String = (2..8).map(|fanout| format!(" --topo tree,depth=2,fanout={fanout}")).collect();

    course(&format!("run 01{shapes} --plot"), &[plot.path().to_str().unwrap()]).expect(0, &[]);

    let svg = fs::read_to_string(&plot).unwrap();
    let svg = roxmltree::Document::parse(&svg).unwrap();
    let labels =
        svg.descendants().filter(|node| node.text().is_some_and(|text| text.trim().starts_with("tree,")));
    let rows: Vec<&str> = labels.filter_map(|label| label.attribute("y")).collect();
    assert!(rows.len() == 6 && rows.windows(2).all(|pair| pair[0] != pair[1]), "{rows:?}");
}
