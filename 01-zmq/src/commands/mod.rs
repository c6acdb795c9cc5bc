//! The subcommands of `zmq`, one module each. Provided code.

pub mod broker;
pub mod hello;
pub mod joiner;
pub mod middleware;
pub mod monitor;
mod options;
pub mod pipeline;
pub mod pirate;
pub mod proxy;
pub mod sensors;
pub mod terminal;
pub mod tiers;
pub mod weather;
