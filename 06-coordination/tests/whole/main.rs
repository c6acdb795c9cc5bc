//! The tests that are not graded. They are one program: it is linked once, and tests that wait run beside tests that compute.

mod served;
#[path = "../service/mod.rs"]
mod service;

mod clients;
mod details;
mod durability;
mod lives;
mod program;
mod script;
