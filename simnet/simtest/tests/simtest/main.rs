//! Tests of the library and the program. Those that need Python are in `interop/tests/simtest/`.

mod check;
mod command_line;
mod nodes;
mod store;
mod workloads;
