//! The record of a run: a trace file of each life of each node, all of them merged into one, and run again under monitors.

pub mod merge;
mod processes;
pub mod recording;
pub mod replay;
