//! Tests that replay scenarios in a lab's binary: those that `cargo course explore` has saved, and the lab's
//! puzzles.
//!
//! ```no_run
//! // In a lab's test, pass env!("CARGO_BIN_EXE_paxos").
//! simnet::lab::scenarios::check("target/debug/paxos");
//! ```

use simnet_core::explorer::{Advance, Position, Request, Response};
use simnet_core::random::{Purpose, Random, RandomSource};
use simnet_core::trace::Name;
use simnet_core::trace::Trace;
use simnet_core::{Scenario, diagram, text};
use std::path::Path;
use std::process::Command;

/// The number of moves in a random walk.
const WALK_MOVES: usize = 40;

/// Replays every file in `tests/scenarios` with `program`, the lab's binary. A file with a `test` line is only
/// parsed, because that test replays it.
///
/// In the course repository, this also checks that each file in `puzzles` is unsolved, and that the steps in
/// the file of the same name in `bugs/puzzles` solve it. Starters omit these solutions.
///
/// # Panics
/// Panics if a scenario cannot be parsed, violates an invariant, or has a step that cannot be executed.
pub fn check(program: &str) {
    for path in Scenario::saved_in(Path::new("")) {
        let (text, scenario) = read(&path);
        match scenario.test() {
            None => drop(must_hold(program, &path, text)),
            Some(test) => assert!(
                mentions(Path::new("tests"), test),
                "{} is never replayed, because this lab has no test `{test}`; next: correct its `test` line",
                path.display()
            ),
        }
    }
    if Path::new("bugs").is_dir() {
        for entry in std::fs::read_dir("puzzles").into_iter().flatten() {
            check_puzzle(program, &entry.expect("the directory should be readable").path());
        }
    }
}

/// Returns whether `path`, or a Rust file below it, contains the identifier `name`.
fn mentions(path: &Path, name: &str) -> bool {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().any(|entry| mentions(&entry.path(), name));
    }
    let has_name =
        |code: String| code.split(|c: char| !c.is_alphanumeric() && c != '_').any(|word| word == name);
    path.extension().is_some_and(|extension| extension == "rs") && text::read(path).is_ok_and(has_name)
}

fn check_puzzle(program: &str, path: &Path) {
    let (puzzle, scenario) = read(path);
    let goal = scenario.goal().unwrap_or_else(|| panic!("{} has no `goal` line", path.display()));
    let is_solved =
        |path: &Path, text| must_hold(program, path, text).reached.iter().any(|other| other == goal);
    assert!(!is_solved(path, puzzle.clone()), "{} is solved from the start", path.display());
    let solution = Path::new("bugs").join(path);
    let steps = text::read(&solution).unwrap_or_else(|error| panic!("{error}"));
    assert!(
        is_solved(&solution, format!("{puzzle}\n{steps}")),
        "{} does not reach `{goal}`",
        solution.display()
    );
}

fn read(path: &Path) -> (String, Scenario) {
    let text = text::read(path).unwrap_or_else(|error| panic!("{error}"));
    let scenario = Scenario::read(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    (text, scenario)
}

/// Asserts that every step of `scenario`, the text of the file at `path`, is executed without a violation.
fn must_hold(program: &str, path: &Path, scenario: String) -> Position {
    let path = std::path::absolute(path).expect("the current directory should exist");
    let location =
        format!("  scenario: {}\n  explore: cargo course explore {}", path.display(), text::quoted(&path));
    let position = ask(program, scenario, Advance::default(), &location)
        .unwrap_or_else(|deviation| panic!("{deviation}\n{location}"));
    if let Some(violation) = &position.violation {
        let trace = Trace::read(position.trace.as_bytes()).expect("the trace should parse");
        panic!(
            "{violation}\n{location}\n\n{}",
            diagram::render(&trace.for_diagram(), &diagram::Options::default())
        );
    }
    position
}

/// Asks `program` for a position. `context` is printed if the program fails.
fn ask(program: &str, scenario: String, advance: Advance, context: &str) -> Response {
    let file = tempfile::NamedTempFile::new().expect("creating a temporary file should succeed");
    let request = Request { scenario, advance, with_assertions: false };
    serde_json::to_writer(&file, &request).expect("the temporary file should be writable");
    let output = Command::new(program).arg("position").arg(file.path()).output();
    let output = output.unwrap_or_else(|error| panic!("{program}: {error}"));
    assert!(output.status.success(), "{}{context}", String::from_utf8_lossy(&output.stderr));
    let response = std::fs::read(file.path()).expect("the response should be readable");
    serde_json::from_slice(&response).expect("the response should parse")
}

/// Takes random steps from those that the explorer offers, and asserts that each can be executed and that the
/// resulting scenario replays to the same trace hash.
pub(crate) fn check_random_walk(program: &str, protocol: &str, nodes: &[Name]) {
    let mut random = Random::new(7, Purpose::Workload);
    let replay = |text: &str, steps| {
        let advance = Advance { steps, among: Vec::new(), timers: true };
        ask(program, text.to_owned(), advance, text).unwrap_or_else(|deviation| panic!("{deviation}\n{text}"))
    };
    let mut text = format!("protocol {protocol}\nnodes {}\nsyncs by hand\n", nodes.join(" "));
    let mut position = replay(&text, 0);
    for _ in 0..WALK_MOVES {
        let offered = offered_steps(&position);
        let longer = format!("{text}{}\n", random.pick(&offered));
        let next = replay(&longer, random.below(5) as usize);
        // Some protocols assume reliable links or no crashes. Like a user, go back after a violation.
        if next.violation.is_none() {
            text = longer;
            for step in &next.appended {
                text.push_str(step);
                text.push('\n');
            }
            position = next;
        }
    }
    let saved = Scenario::read(&text).expect("the walk should be a valid scenario");
    assert!(saved.len() >= WALK_MOVES / 2, "most moves should keep the invariants:\n{text}");
    assert_eq!(replay(&saved.to_string(), 0).trace_hash, position.trace_hash, "{text}");
}

fn offered_steps(position: &Position) -> Vec<String> {
    let mut steps = vec!["wait 20 ms".to_owned()];
    for message in &position.messages {
        if message.is_deliverable {
            steps.push(message.step("deliver"));
        }
        steps.extend(["lose", "duplicate"].map(|verb| message.step(verb)));
    }
    for timer in &position.timers {
        steps.extend([timer.step(), timer.early_step()]);
    }
    for node in &position.nodes {
        if node.is_up {
            steps.push(format!("crash {}", node.name));
        }
        if node.can_restart {
            steps.push(format!("restart {}", node.name));
        }
        if node.is_syncing {
            steps.push(format!("sync {}", node.name));
        }
    }
    steps
}
