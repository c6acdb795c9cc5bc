//! The tests that are not graded. They are one program: it is linked once, and tests that wait run beside tests that compute.

#[path = "../group/mod.rs"]
mod group;

mod disks;
mod limits;
mod program;
