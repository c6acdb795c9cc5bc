//! The commands that all labs share. `dispatch.rs` parses the command line, and each command has the file of its name.

pub(crate) mod check;
pub(crate) mod custom_commands;
pub(crate) mod dispatch;
pub mod duration_flag;
pub(crate) mod live;
pub(crate) mod node;
pub(crate) mod nodes;
pub(crate) mod position;
pub(crate) mod run;
pub(crate) mod run_arguments;
pub(crate) mod run_report;
pub(crate) mod search;
pub(crate) mod shell;
pub(crate) mod simulate;
pub(crate) mod startup;
pub mod waiting;
