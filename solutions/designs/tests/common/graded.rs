//! The graded tests of lab 13.
//!
//! The tests import `multipaxos::design::Node`. Each test binary takes the name `multipaxos`, and re-exports the
//! lab with another `design` module.

#![allow(clippy::duplicate_mod, reason = "each file of tests declares the module of shared schedules")]

#[path = "../../../../13-multipaxos/tests/part_a_agreement.rs"]
mod part_a_agreement;
#[path = "../../../../13-multipaxos/tests/part_b_failover.rs"]
mod part_b_failover;
#[path = "../../../../13-multipaxos/tests/part_c_crashes.rs"]
mod part_c_crashes;
#[path = "../../../../13-multipaxos/tests/part_d_clients.rs"]
mod part_d_clients;
#[path = "../../../../13-multipaxos/tests/part_e_compaction.rs"]
mod part_e_compaction;
#[path = "../../../../13-multipaxos/tests/part_f_budgets.rs"]
mod part_f_budgets;
