//! The command `pubsub`: the contract that all labs keep, and its experiments.

use pubsub::Roles;
use simnet::lab::conformance;

#[test]
fn program_keeps_the_contract_of_all_labs() {
    conformance::check::<Roles>("12-pubsub", env!("CARGO_BIN_EXE_pubsub"), env!("CARGO_TARGET_TMPDIR"));
}
