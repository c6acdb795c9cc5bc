//! The lab at the command line: [`matrix`] has the tool run all combinations, [`hops`] measures lookups, [`figures`] draws both, [`scene`] sums up one run, and
//! [`hosts`] writes the files for Mininet's prompt. Given whole.

pub mod figures;
pub mod hops;
pub mod hosts;
pub mod matrix;
pub mod scene;
