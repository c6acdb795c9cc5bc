//! The ungraded tests. They form one binary, so that it is linked only once and tests that wait run in
//! parallel with tests that compute.

mod served;
#[path = "../service/mod.rs"]
mod service;

mod clients;
mod commands;
mod details;
mod durability;
mod election;
mod leadership;
mod outages;
mod pauses;
mod program;
mod restarts;
mod script;
mod storms;
mod watch_leaks;
