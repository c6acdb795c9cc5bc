//! The lab's program keeps the contract of all labs.

use kademlia::setup::Roles;

#[test]
fn program_keeps_the_contract_of_all_labs() {
    simnet::lab::conformance::check::<Roles>(
        "05-kademlia",
        env!("CARGO_BIN_EXE_kademlia"),
        env!("CARGO_TARGET_TMPDIR"),
    );
}
