//! The tests that are not graded. They are one program: it is linked once, and tests that wait run beside tests that compute.

#[path = "../alone/mod.rs"]
mod alone;

mod clients;
mod damage;
mod ensemble;
mod program;
mod promises;
mod servers;
