//! Performs one run of an experiment: its conditions, its faults, its world and its verdict.

pub(crate) mod clocks;
pub(crate) mod conditions;
pub(crate) mod erased_setup;
pub(crate) mod fault_notes;
pub(crate) mod faults;
mod labels;
pub(crate) mod long_run;
pub(crate) mod own_path;
pub(crate) mod scaling;
pub(crate) mod tool;
pub(crate) mod untraced;
pub(crate) mod worlds;
