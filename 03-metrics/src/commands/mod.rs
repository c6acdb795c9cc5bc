//! The subcommands of `metrics`, one per file. Provided code.

pub mod experiment;
mod latency_summary;
mod options;
pub mod publish;
pub mod report;
pub mod send;
pub mod serve_check;
pub mod subscribe;
pub mod terminal;
