//! Tests of the liveness invariants that are checked during experiments.

use pubsub::cluster::{Contract, Roles, Way};
use pubsub::directory::Kind;
use pubsub::rules::{AGREED, GROUP, LISTED};
use pubsub::setup::dies;
use simnet::lab::{Setup, TestCase};
use simnet::{Chance, Fault, Plan, Storm, Trial};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// Runs under `plan`, with a monitor that knows only the faults in `known`. Returns the violated invariant
/// and the second in which it was reported.
fn broken(roles: &Roles, plan: &Plan, known: Plan) -> Option<(String, u64)> {
    let mut case = TestCase::fault_free(roles.clone());
    case.storm.plan = plan.clone();
    let rules = roles.rules_in(&Storm { plan: known, ..Storm::fault_free() });
    let mut sim = case.begin(&Trial::new(1, false)).with_monitor(rules);
    sim.run_for(Duration::from_secs(6));
    sim.violation().map(|violation| (violation.rule.clone(), sim.now().as_micros() / 1_000_000))
}

fn without(message: &str, from: &str) -> Plan {
    let message = message.into();
    let from = vec![from.into()];
    Plan::new().at(Duration::ZERO, Fault::Filter { message, from, to: Vec::new(), chance: Chance::ALWAYS })
}

/// Dropping one kind of message without informing the monitor imitates a wrong solution. The monitor must
/// report the resulting disagreement after 10 leases, which is 3 s.
#[test]
fn disagreement_is_a_violation_after_ten_leases_unless_a_fault_is_active() {
    let busy = Roles { contract: Contract::History, samples: 300, ..Roles::default() };
    let direct = Roles { way: Way::Direct, ..busy };
    let two_groups = Roles { publishers: 4, subscribers: 4, topics: 4, groups: 2, high: 120, ..busy };
    for (roles, plan, rule) in [
        (direct.clone(), without("Found", "d1"), LISTED),
        (Roles { directory: Kind::Kademlia, ..direct }, without("FindValue", "sub1"), LISTED),
        (two_groups, without("History", "b2"), GROUP),
        (busy.clone(), without("Led", "d1"), AGREED),
        (Roles { contract: Contract::Exclusive, ..direct }, without("History", "pub1"), AGREED),
    ] {
        assert_eq!(broken(&roles, &plan, Plan::new()), Some((rule.to_string(), 3)), "{roles}: {plan}");
        assert_eq!(broken(&roles, &plan, plan.clone()), None, "{roles}: {plan}");
    }
}

#[test]
fn agreement_is_not_required_while_the_directory_is_down() {
    let plan = dies("d1", Duration::ZERO);
    assert_eq!(broken(&Roles::default(), &plan, plan.clone()), None);
}

#[test]
fn run_command_checks_the_liveness_invariants() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("far.toml");
    std::fs::write(&file, "timeout_factor = 1\n[roles]\nway = 'direct'\n[network]\ndelay = '2s'")
        .expect("the temporary directory should be writable");
    let output =
        Command::new(env!("CARGO_BIN_EXE_pubsub")).args(["run", "--json", "--experiment"]).arg(file).output();
    let output = output.expect("pubsub should start");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(1) && text.contains(LISTED), "{text}");
}
