//! The subcommands of `flatbuf`, one per file. Provided code.

pub mod compatible;
pub mod experiment;
mod file;
mod latencies;
pub mod publish;
pub mod read;
pub mod show;
pub mod subscribe;
pub mod terminal;
pub mod write;
