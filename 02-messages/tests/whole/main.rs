//! The ungraded tests. They form one binary, so that they are linked once and can all run in parallel.

mod determinism;
mod handout;
mod program;
mod rules;
mod standstill;
