//! The tests that are not graded. They are one program: it is linked once, and tests that wait run beside tests that compute.

mod determinism;
mod handout;
mod program;
mod rules;
mod standstill;
