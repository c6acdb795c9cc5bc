//! Tests the provided code: the checkers, the experiments and the command line. These tests are not graded.

mod orders;

use replication::history::{INITIAL, Key, Kind, Operation};
use replication::rules::Model;
use replication::setup::{AbdSetup, CausalSetup, QuorumSetup};
use serde_json::{Value, json};
use simnet::handout::read_pages;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};
use simnet::lab::{Setup, conformance};
use simnet::random::Purpose;
use simnet::{Chance, Judgement, Random};
use std::collections::BTreeSet;
use std::process::{Command, Output};

const PROGRAM: &str = env!("CARGO_BIN_EXE_replication");
const SCRATCH: &str = env!("CARGO_TARGET_TMPDIR");

/// Generates a history that is causally consistent, and then changes one read in half of the cases.
fn random_history(random: &mut Random) -> Vec<Operation> {
    let mut history: Vec<Operation> = Vec::new();
    // For each session and each operation, the indices of the operations that are visible to it.
    let mut views = vec![BTreeSet::new(); random.between(2..4) as usize];
    let mut pasts: Vec<BTreeSet<usize>> = Vec::new();
    let mut next_start = vec![0; views.len()];
    for index in 0..random.between(4..orders::MAX_OPERATIONS as u64 + 1) as usize {
        let session = random.between(0..views.len() as u64) as usize;
        let view = &mut views[session];
        if !pasts.is_empty() && random.happens(Chance::percent(40)) {
            view.extend(random.pick(&pasts));
        }
        view.insert(index);
        pasts.push(view.clone());

        let key = *random.pick(&['x', 'x', 'y']);
        let start = next_start[session] + random.between(0..3);
        let time = start..start + random.between(0..8);
        next_start[session] = time.end + 1;
        if random.happens(Chance::percent(if index < 3 { 70 } else { 25 })) {
            history.push(Operation::write(session as u32, key, index as u64 + 1, time));
        } else {
            let visible = view.range(..index).map(|other| &history[*other]);
            history.push(Operation::read(session as u32, key, last_value(visible, key), time));
        }
    }

    let source = *random.pick(&history);
    let read = history.iter_mut().rfind(|read| read.kind == Kind::Read && read.key == source.key);
    if let Some(read) = read
        && random.happens(Chance::percent(50))
    {
        read.value = source.value;
    }
    history
}

fn last_value<'a>(operations: impl Iterator<Item = &'a Operation>, key: Key) -> u64 {
    match operations.filter(|write| write.kind == Kind::Write && write.key == key).last() {
        Some(write) => write.value,
        None => INITIAL,
    }
}

/// An operation in a candidate order, and the positions of the earlier ones that are visible to it, as bits.
struct Placed {
    operation: Operation,
    visible: u32,
}

/// Applies the definition of causal convergence: tries every order of the operations, and for each read every
/// transitive set of visible operations that includes its session's past.
fn is_causal(history: &[Operation], placed: &mut Vec<Placed>) -> bool {
    let mut remaining = history.to_vec();
    remaining.retain(|operation| placed.iter().all(|other| other.operation != *operation));
    for &operation in &remaining {
        if remaining.iter().any(|other| orders::session_order(other, &operation)) {
            continue;
        }
        for visible in visible_sets(&operation, placed) {
            placed.push(Placed { operation, visible });
            if is_causal(history, placed) {
                return true;
            }
            placed.pop();
        }
    }
    remaining.is_empty()
}

fn visible_sets(operation: &Operation, placed: &[Placed]) -> Vec<u32> {
    let required = match placed.iter().rposition(|other| other.operation.session == operation.session) {
        Some(previous) => placed[previous].visible | (1 << previous),
        None => 0,
    };
    if operation.kind == Kind::Write {
        return vec![required];
    }

    let mut sets = Vec::new();
    for set in (0..1_u32 << placed.len()).filter(|set| set & required == required) {
        let members =
            (0..placed.len()).filter(|position| set >> position & 1 == 1).map(|position| &placed[position]);
        let is_transitive = members.clone().all(|member| member.visible & !set == 0);
        if is_transitive
            && last_value(members.map(|member| &member.operation), operation.key) == operation.value
        {
            sets.push(set);
        }
    }
    sets
}

/// Applies the definition of regularity to each read.
fn is_regular(history: &[Operation]) -> bool {
    history.iter().filter(|read| read.kind == Kind::Read).all(|read| {
        let writes = history.iter().filter(|write| write.kind == Kind::Write && write.key == read.key);
        let mut completed = writes.clone().filter(|write| orders::real_time(write, read));
        match writes.clone().find(|write| write.value == read.value) {
            Some(source) => {
                !orders::real_time(read, source) && !completed.any(|write| orders::real_time(source, write))
            }
            None => read.value == INITIAL && completed.next().is_none(),
        }
    })
}

fn holds(model: Model, history: &[Operation]) -> bool {
    match model.check(history) {
        Judgement::Held => true,
        Judgement::Broken(violation) => {
            assert!(
                violation.got.starts_with("a history with these operations"),
                "not explained: {violation}"
            );
            false
        }
        Judgement::Unknown(why) => panic!("{why}"),
    }
}

#[test]
fn checkers_match_brute_force() {
    let random = &mut Random::new(1, Purpose::Workload);
    let mut not_causal = 0;
    let mut only_causal = 0;
    let mut only_regular = 0;
    for _ in 0..4_000 {
        let history = random_history(random);
        let causal = is_causal(&history, &mut Vec::new());
        let regular = is_regular(&history);
        let linearizable = orders::brute_force(&history, orders::real_time).is_some();
        assert_eq!(holds(Model::Causal, &history), causal, "{history:?}");
        assert_eq!(holds(Model::Regular, &history), regular, "{history:?}");
        assert_eq!(holds(Model::Linearizable, &history), linearizable, "{history:?}");

        not_causal += u32::from(!causal);
        only_causal += u32::from(causal && orders::brute_force(&history, orders::session_order).is_none());
        only_regular += u32::from(regular && !linearizable);
    }
    let counts = [not_causal, only_causal, only_regular];
    assert!(counts.iter().all(|count| *count >= 20), "too few histories lie between the models: {counts:?}");
}

#[test]
fn causal_violation_is_explained_as_a_cycle() {
    let history = [
        Operation::write(1, 'x', 1, 0..1),
        Operation::write(1, 'x', 2, 2..3),
        Operation::read(2, 'x', 2, 4..5),
        Operation::read(2, 'x', 1, 6..7),
    ];
    let Judgement::Broken(violation) = Model::Causal.check(&history) else {
        panic!("the history was accepted")
    };
    let reason: Vec<&str> = violation.got.lines().skip(3).collect();
    assert_eq!(
        reason,
        [
            "c1's w(x,1) precedes c1's w(x,2) in their session.",
            "c1's w(x,2) precedes c1's w(x,1), because c2's r(x)=1 returns the second despite the first:",
            "  c1's w(x,2) precedes c2's r(x)=2, which reads it.",
            "  c2's r(x)=2 precedes c2's r(x)=1 in their session.",
            "These constraints form a cycle, so no order satisfies them.",
        ]
    );
}

fn run(experiment: &str) -> (Option<i32>, Value) {
    let command = Command::new(PROGRAM).args(["run", "--json", "--experiment", experiment]).output();
    let Output { status, stdout, .. } = command.expect("the program should start");
    (status.code(), serde_json::from_slice(&stdout).expect("the program should print a report"))
}

#[test]
fn experiments_have_the_results_that_the_handout_states() {
    for name in ["default", "abd", "causal"] {
        let (status, report) = run(&format!("experiments/{name}.toml"));
        assert_eq!(status, Some(0), "{name}: {report}");
    }

    let (status, report) = run("experiments/inversion.toml");
    assert_eq!(status, Some(1), "{report}");
    let pages = read_pages(env!("CARGO_MANIFEST_DIR")).expect("the handout should be readable");
    for line in report["violations"][0]["got"].as_str().expect("there should be a violation").lines() {
        assert!(pages.iter().any(|page| page.text.contains(line)), "the handout does not quote `{line}`");
    }
}

fn error_of<S: Setup>(roles: Value) -> String {
    match serde_json::from_value::<S>(roles) {
        Ok(setup) => setup.check().expect_err("the roles should be rejected"),
        Err(error) => error.to_string(),
    }
}

#[test]
fn invalid_roles_are_rejected() {
    let cases = [
        (error_of::<QuorumSetup>(json!({"read_quorum": 4})), "read_quorum must be 1–3, got 4"),
        (error_of::<QuorumSetup>(json!({"sticky": true})), "`sticky` applies only to the protocol `causal`"),
        (
            error_of::<AbdSetup>(json!({"write_quorum": 1})),
            "`write_quorum` applies only to the protocol `quorum`",
        ),
        (error_of::<CausalSetup>(json!({"abandon_after": "5ms"})), "`abandon_after` does not apply"),
        (
            error_of::<AbdSetup>(json!({"scripts": ["r(x)"], "keys": 2})),
            "`keys` cannot be combined with `scripts`",
        ),
        (error_of::<AbdSetup>(json!({"scripts": ["w(x,1)", "w(x,1)"]})), "the scripts have w(x,1) twice"),
        (error_of::<AbdSetup>(json!({"scripts": ["w(x,0)"]})), "invalid step `w(x,0)`"),
        (error_of::<AbdSetup>(json!({"scripts": ["r(x) 5ms"]})), "ends with a pause"),
    ];
    for (error, expected) in cases {
        assert!(error.contains(expected), "expected `{expected}` in: {error}");
    }
}

/// ABD has the same nodes and the same setup, except for the client.
#[test]
fn command_line_conforms_for_the_quorum_store() {
    conformance::check::<QuorumSetup>("16-replication", PROGRAM, SCRATCH);
}

#[test]
fn command_line_conforms_for_the_causal_store() {
    conformance::check::<CausalSetup>("16-replication", PROGRAM, SCRATCH);
}

#[test]
fn measured_operation_takes_one_round_trip_and_a_write_of_abd_two() {
    // The reads of ABD find the same tag at all replicas, so they need no write-back.
    let roles = "roles = { clients = 3, operations = 4, workload = 'write_then_read' }";
    for (protocol, write_ms) in [("quorum", 10), ("abd", 20), ("causal", 10)] {
        let report = simulate(
            env!("CARGO_BIN_EXE_replication"),
            &format!("protocol = '{protocol}'\n{roles}{FIVE_MS}"),
        );
        assert_latencies(
            &report,
            &[&format!("Asked to Answered: 12 samples, median 10ms, longest {write_ms}ms")],
        );
        assert_eq!(report.outcome["median_read_us"], 10_000, "{protocol}");
        assert_eq!(report.outcome["median_write_us"], 1_000 * write_ms, "{protocol}");
    }
}

#[test]
fn measured_latencies_exclude_abandoned_operations() {
    // A write of ABD takes 20 ms, so the client abandons the first one.
    let roles = "protocol = 'abd'\nroles = { scripts = ['w(x,1) r(y) r(y)'], abandon_after = '15ms' }";
    let report = simulate(env!("CARGO_BIN_EXE_replication"), &format!("{roles}{FIVE_MS}"));
    assert_latencies(&report, &["Asked to Answered: 2 samples, median 10ms, longest 10ms"]);
    assert_eq!(report.times.series.map(|series| series.incomplete), Some(1));
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_replication");
    let roles = "protocol = 'abd'\nroles = { clients = 3, operations = 20, abandon_after = '60ms' }";
    under_faults(program, roles, &["r1", "r2", "c1"], &["r3"], 10..300, |run| {
        assert_eq!(run.rows.len(), 60);
        let completed = ["reads", "writes"].map(|key| run.report.outcome[key].as_u64().unwrap());
        assert_eq!(completed.iter().sum::<u64>(), run.count("ok"));
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A client starts an operation every 25 ms at most.
    let roles = "protocol = 'abd'\nroles = { clients = 1, operations = 20 }";
    assert_outage(env!("CARGO_BIN_EXE_replication"), roles, "c1", 102..1_102, 25);
}
