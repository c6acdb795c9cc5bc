//! Tests the provided code: the notation, the forger, the experiments and the command line. These tests are not
//! graded.

use byzantine::message::Message;
use byzantine::node::Node;
use byzantine::setup::{BrachaSetup, SimplexSetup};
use byzantine::signature::{Key, Signed};
use byzantine::statement::Statement;
use serde_json::{Value, json};
use simnet::handout::read_pages;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, simulate};
use simnet::lab::{Setup, conformance};
use simnet::{Coverage, Monitor, MonitorEvent, Nodes, Sim, Time, Violation};
use std::collections::BTreeSet;
use std::process::{Command, Output};
use std::time::Duration;

const PROGRAM: &str = env!("CARGO_BIN_EXE_byzantine");
const SCRATCH: &str = env!("CARGO_TARGET_TMPDIR");

fn sign(signer: u32, statement: Statement) -> Signed {
    Key::issue(signer).sign(statement)
}

#[track_caller]
fn assert_round_trip(message: &Message) {
    let text = serde_json::to_string(message).expect("the message should be serializable");
    assert_eq!(serde_json::from_str(&text).ok().as_ref(), Some(message), "{text}");
    let bytes = postcard::to_vec(message).expect("the message should be serializable");
    assert_eq!(postcard::from_bytes(&bytes).as_ref(), Ok(message));
}

#[test]
fn messages_have_a_short_text_form() {
    let vote = Statement::Vote { view: 2, value: 'A' };
    let skip = Statement::Skip { view: 1 };
    let cases = [
        (Message::Single(sign(3, vote)), json!({"Vote": "(2,A) by r3"})),
        (Message::Single(Signed::counterfeit(3, skip)), json!({"Skip": "(1) by r3?"})),
        (Message::Certificate(Vec::new()), json!({"Certificate": ""})),
        (
            Message::Certificate(vec![
                sign(1, vote),
                sign(1, vote),
                Signed::counterfeit(2, vote),
                sign(3, skip),
            ]),
            json!({"Certificate": "Vote(2,A) by r1,r1,r2? + Skip(1) by r3"}),
        ),
    ];
    for (message, text) in cases {
        assert_eq!(json!(message), text);
        assert_round_trip(&message);
    }
}

#[test]
fn every_statement_survives_a_round_trip() {
    for value in ['A', 'é', ',', ' ', '(', ')', '+', '?'] {
        let view = u32::MAX;
        let statements = [
            Statement::Initial { value },
            Statement::Echo { value },
            Statement::Ready { value },
            Statement::Propose { view, value, parent: 0 },
            Statement::Vote { view, value },
            Statement::Final { view, value },
            Statement::Skip { view },
        ];
        let signatures = statements.map(|statement| sign(12, statement));
        for signed in signatures {
            assert_round_trip(&Message::Single(signed));
        }
        assert_round_trip(&Message::Certificate(signatures.into()));
    }
}

#[test]
fn malformed_text_is_rejected() {
    let texts = [
        json!({}),
        json!({"Vote": ""}),
        json!({"Vote": "(2) by r3"}),
        json!({"Vote": "(2,AB) by r3"}),
        json!({"Vote": "(2,A,1) by r3"}),
        json!({"Vote": "(2,A) by r1,r2"}),
        json!({"Skip": "(4294967296) by r3"}),
        json!({"Promise": "(2) by r3"}),
        json!({"Certificate": "Skip(1) by "}),
    ];
    for text in texts {
        let error = serde_json::from_value::<Message>(text).expect_err("the text should be rejected");
        assert!(error.to_string().contains("expected one such as"), "{error}");
    }
}

/// A monitor that records the flaws of the certificates that have enough entries for a quorum of 3.
struct Flaws;

impl Monitor<Node> for Flaws {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        _nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let MonitorEvent::Sent { message: Message::Certificate(signatures), .. } = event else {
            return Ok(());
        };
        if signatures.len() < 3 {
            return Ok(());
        }
        if signatures.iter().any(|signed| !signed.verify()) {
            coverage.reach("counterfeit");
        }
        if signatures.iter().any(|signed| signed.statement() != signatures[0].statement()) {
            coverage.reach("mixed");
        }
        if BTreeSet::from_iter(signatures).len() < signatures.len() {
            coverage.reach("repeated");
        }

        let genuine = BTreeSet::from_iter(signatures.iter().filter(|signed| signed.verify()));
        for signed in &genuine {
            let signers = genuine.iter().filter(|other| other.statement() == signed.statement()).count();
            if signers >= 3 && signers < signatures.len() {
                coverage.reach("quorum with junk");
            }
            if signed.statement().view() > 1_000 {
                coverage.reach("view far ahead");
            }
        }
        Ok(())
    }
}

#[test]
fn forger_pads_certificates_in_every_way() {
    let flaws_of = |junk: bool| {
        let roles = json!({"behavior": "forger", "forgeries": 1_000, "junk": junk});
        let setup: SimplexSetup = serde_json::from_value(roles).expect("the roles are valid");
        let mut coverage = Coverage::default();
        for seed in 0..10 {
            let mut sim = Sim::new(seed, &setup.cluster()).with_monitor(Flaws);
            sim.run_for(Duration::from_millis(500));
            assert_eq!(sim.violation(), None);
            coverage.add(sim.coverage());
        }
        Vec::from_iter(coverage.iter().map(|(flaw, _)| flaw.to_owned()))
    };
    assert_eq!(flaws_of(false), ["counterfeit", "mixed", "repeated"]);
    assert_eq!(flaws_of(true), ["counterfeit", "mixed", "quorum with junk", "repeated", "view far ahead"]);
}

fn run(name: &str) -> (Option<i32>, Value) {
    let experiment = format!("experiments/{name}.toml");
    let command = Command::new(PROGRAM).args(["run", "--json", "--experiment", &experiment]).output();
    let Output { status, stdout, .. } = command.expect("the program should start");
    (status.code(), serde_json::from_slice(&stdout).expect("the program should print a report"))
}

#[test]
fn experiments_have_the_results_that_the_handout_states() {
    for (name, label) in [("default", "decided"), ("bracha", "delivered")] {
        let (status, report) = run(name);
        assert_eq!(status, Some(0), "{name}: {report}");
        assert_eq!(report["outcome"][label], json!({"r2": "A", "r3": "A", "r4": "A"}), "{name}");
    }
    let (status, report) = run("forger");
    assert_eq!(status, Some(0), "{report}");

    let (status, report) = run("three");
    assert_eq!(status, Some(1), "{report}");
    assert_eq!(report["outcome"]["decided"], json!({"r2": "A", "r3": "B"}));
    let violation: Violation =
        serde_json::from_value(report["violations"][0].clone()).expect("there should be a violation");
    let pages = read_pages(env!("CARGO_MANIFEST_DIR")).expect("the handout should be readable");
    for line in violation.to_string().lines() {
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
        (json!({"replicas": 0}), "replicas must be 2–13, got 0"),
        (json!({"tolerate": 3}), "tolerate must be 0–2, got 3"),
        (json!({"faulty": [0]}), "each entry of faulty must be 1–4, got 0"),
        (json!({"faulty": [1, 2, 3, 4]}), "the number of faulty replicas must be 0–3, got 4"),
        (json!({"behavior": "liar"}), "expected one of `twins`, `forger`, `silent`"),
        (json!({"forgeries": 5}), "`forgeries` applies only to the behavior `forger`"),
        (json!({"timeout": "0ms"}), "timeout (in µs) must be"),
        (
            json!({"omit": {"twin1a": ["r1"]}}),
            "`omit` names `r1`, but the nodes are twin1a, twin1b, r2, r3, r4",
        ),
        (json!({"omit": {"r2": ["r3"]}}), "a correct replica sends to all"),
    ];
    for (roles, expected) in cases {
        let error = error_of::<SimplexSetup>(roles);
        assert!(error.contains(expected), "expected `{expected}` in: {error}");
    }
    let error = error_of::<BrachaSetup>(json!({"timeout": "5ms"}));
    assert!(error.contains("`timeout` applies only to the protocol `simplex`"), "{error}");
}

#[test]
fn command_line_conforms_for_simplex() {
    conformance::check::<SimplexSetup>("18-byzantine", PROGRAM, SCRATCH);
}

#[test]
fn command_line_conforms_for_the_broadcast() {
    conformance::check::<BrachaSetup>("18-byzantine", PROGRAM, SCRATCH);
}

#[test]
fn measured_agreement_takes_three_messages_with_a_correct_leader() {
    // Both protocols send a proposal, and then two rounds of votes.
    for (protocol, output) in [("simplex", "Decided"), ("bracha", "Delivered")] {
        let roles = "roles = { faulty = [4], behavior = 'silent' }";
        let report =
            simulate(env!("CARGO_BIN_EXE_byzantine"), &format!("protocol = '{protocol}'\n{roles}{FIVE_MS}"));
        assert_latencies(&report, &[]);
        assert_eq!(report.times.last_us[output], 15_000, "{protocol}");
    }
}
