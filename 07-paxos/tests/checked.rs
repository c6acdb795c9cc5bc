//! Tests of `paxos check`, which model-checks a small cluster.

use std::path::PathBuf;
use std::process::{Command, Output};

fn check(arguments: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_paxos"))
        .arg("check")
        .args(arguments.split_whitespace())
        .output()
        .expect("failed to run the paxos binary")
}

/// Runs a check that must pass, and returns the number of unique states and the depth.
fn states_and_depth(arguments: &str) -> (u64, u64) {
    let output = check(arguments);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "`paxos check {arguments}` ended with {}: {text}{errors}",
        output.status
    );
    assert!(text.ends_with("no schedule within these bounds violates an invariant\n"), "{arguments}: {text}");
    let number = |key: &str| {
        let at = text.find(key).unwrap_or_else(|| panic!("no {key} in {text}")) + key.len();
        let digits: String = text[at..].chars().take_while(char::is_ascii_digit).collect();
        digits.parse().expect("the key is followed by a number")
    };
    (number("unique="), number("depth="))
}

#[test]
fn smallest_cluster_has_five_states() {
    // Initially, p1 has sent its Prepare. Only one sequence of steps is possible: a1 promises, p1 proposes,
    // a1 accepts, and p1 is done. Duplicates add no states: a repeated Prepare produces an obsolete Promise,
    // and a repeated Accept changes nothing. So there are 5 states and 4 steps.
    assert_eq!(states_and_depth("--acceptors 1 --proposers 1 --ballots 1"), (5, 4));
}

#[test]
fn model_checker_finds_fewer_states_with_reductions_and_equally_many_with_two_threads() {
    for bounds in ["", "--crashes 1", "--duplicates 0", "--duplicates 1"] {
        let bounds = format!("--acceptors 2 --ballots 1 {bounds}");
        let plain = states_and_depth(&format!("{bounds} --no-symmetry --keep-obsolete"));
        let symmetric = states_and_depth(&format!("{bounds} --keep-obsolete"));
        let without_obsolete = states_and_depth(&format!("{bounds} --no-symmetry"));
        let both = states_and_depth(&bounds);
        let two_threads = states_and_depth(&format!("{bounds} --threads 2"));
        assert_eq!(both.0, two_threads.0, "{bounds}");
        assert!(both.0 <= symmetric.0 && both.0 <= without_obsolete.0, "{bounds}");
        // Two acceptors have 2 permutations, so symmetry at most halves the number of states.
        assert!(symmetric.0 < plain.0 && plain.0 <= 2 * symmetric.0, "{bounds}: {plain:?} {symmetric:?}");
        assert!(
            both.0 < without_obsolete.0 && without_obsolete.0 <= 2 * both.0,
            "{bounds}: {without_obsolete:?} {both:?}"
        );
    }
}

#[test]
fn state_count_for_one_ballot_matches_the_appendix() {
    assert_eq!(states_and_depth("--ballots 1"), (3_682, 20));
}

#[test]
fn incomplete_search_exits_with_status_3() {
    let output = check("--ballots 1 --max-states 100");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("incomplete: the search stopped"));
}

#[test]
fn invalid_bounds_are_usage_errors() {
    for (arguments, expected) in [
        ("--acceptors 0", "acceptors must be 1–100, got 0"),
        ("--proposers 0", "proposers must be 1–100, got 0"),
        ("--ballots 0", "ballots must be 1–100, got 0"),
        ("--threads 0", "0 is not in 1..=256"),
        ("--duplicates some", "invalid number of duplicates `some`"),
    ] {
        let output = check(arguments);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{arguments}: {stderr}");
        assert!(stderr.contains(expected), "{arguments}: {stderr}");
    }
    let nowhere = PathBuf::from("Cargo.toml/no/such/folder/trace.jsonl");
    let output = check(&format!("--acceptors 1 --proposers 1 --ballots 1 --trace {}", nowhere.display()));
    assert_eq!(
        output.status.code(),
        Some(0),
        "a check without a violation must not write a trace: {output:?}"
    );
}
