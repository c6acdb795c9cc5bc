//! Tests what the `search` command reports for a design that is not the lab's own.

use serde_json::Value;
use simnet::explorer::{Request, Response};
use std::process::{Command, Output};

fn run(mistake: &str, arguments: &[&str]) -> Output {
    let mut program = Command::new(env!("CARGO_BIN_EXE_mistakes"));
    program.args(arguments).env("MISTAKE", mistake).output().unwrap()
}

/// Returns the JSON report of a search that finds `mistake`. Its files are named after the seed, so each test
/// passes a different `first_seed`.
fn search(mistake: &str, first_seed: &str) -> Value {
    let output = run(mistake, &["search", "--json", "--events", "3000000", "--first-seed", first_seed]);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn read(report: &Value, file: &str) -> String {
    std::fs::read_to_string(report[file].as_str().unwrap()).unwrap()
}

/// Replays the scenario of `report` as the explorer does.
fn explore(mistake: &str, report: &Value) -> Response {
    let file = format!("{}/request-{}.json", env!("CARGO_TARGET_TMPDIR"), report["seed"]);
    let request = Request { scenario: read(report, "scenario"), ..Request::default() };
    std::fs::write(&file, serde_json::to_vec(&request).unwrap()).unwrap();
    let output = run(mistake, &["position", &file]);
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap()
}

fn assert_explorer_shows_the_violation(mistake: &str, report: &Value) {
    let position = explore(mistake, report).unwrap();
    assert_eq!(serde_json::to_value(position.violation).unwrap(), report["violation"]);
}

#[test]
fn a_stale_read_is_explained_with_at_most_three_commands() {
    // A write without a response has no such explanation, so look for a seed whose read misses a finished one.
    let mut reports =
        (100..1_100).step_by(50).map(|seed| search("read-counts-earlier-acks", &seed.to_string()));
    let explanation = |report: &Value| report["violation"]["got"].as_str().unwrap().to_owned();
    let report = reports
        .find(|report| explanation(report).starts_with("the last response lacks the write before it"))
        .unwrap();
    let got = explanation(&report);
    assert!((3..=4).contains(&got.lines().count()), "{got}");
    assert_explorer_shows_the_violation("read-counts-earlier-acks", &report);
}

#[test]
fn a_repeated_write_is_explained_with_two_commands() {
    // A repeated Put has no such explanation, so look for a seed whose run repeats an Append.
    let reports = (2_000..3_000).step_by(50).map(|seed| search("filters-only-on-arrival", &seed.to_string()));
    let mut explanations = reports.map(|report| report["violation"]["got"].as_str().unwrap().to_owned());
    let got = explanations.find(|got| got.starts_with("a write took effect more than once")).unwrap();
    assert_eq!(got.lines().count(), 3, "{got}");
}

#[test]
fn the_page_shows_the_commands_in_each_log() {
    let report = search("read-counts-earlier-acks", "4000");
    let page = read(&report, "page");
    assert!(page.contains("decided #") && (page.contains("(Put(key=k1") || page.contains("(Append(key=k1")));
}

#[test]
fn a_lost_value_replays_in_the_explorer_only_with_the_mistake() {
    let report = search("entries-not-synced", "5000");
    assert_explorer_shows_the_violation("entries-not-synced", &report);
    if let Ok(position) = explore("", &report) {
        assert_eq!(position.violation, None);
    }
}

#[test]
fn the_text_report_has_the_commands_that_repeat_the_run() {
    let output = run("entries-not-synced", &["search", "--first-seed", "6000"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    for part in
        ["rule broken: ", "\n  replay: cargo course search 13 --seed ", "\n  explore: cargo course explore "]
    {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}
