//! The lab's own commands and reports. Provided code.
//!
//! [`matrix`] runs all combinations of the configuration, [`hops`] measures lookups, and [`figures`] plots
//! both. [`timeline`] summarizes one run, and [`hosts`] writes the files for Mininet's prompt. [`dht`]
//! reads a `dht.json`. The commands of the service are in `commands/`, which only the program compiles.

pub mod dht;
pub mod figures;
pub mod hops;
pub mod hosts;
pub mod matrix;
pub mod timeline;
