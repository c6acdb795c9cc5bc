//! The command `channels`: the contract that all labs keep, and its experiments.

use channels::setup::Roles;
use simnet::lab::conformance;

#[test]
fn program_keeps_the_contract_of_all_labs() {
    conformance::check::<Roles>("11-channels", env!("CARGO_BIN_EXE_channels"), env!("CARGO_TARGET_TMPDIR"));
}
