//! The lab's program keeps the contract of all labs.

use coordination::setup::Roles;

#[test]
fn program_keeps_the_contract_of_the_course() {
    let (program, scratch) = (env!("CARGO_BIN_EXE_coordination"), env!("CARGO_TARGET_TMPDIR"));
    simnet::lab::conformance::check::<Roles>("06-coordination", program, scratch);
}
