//! Lab 07's practical: integration tests that run your Paxos in containers, with [`testcontainers`].
//! Provided code.
//!
//! A [`Deployment`] describes how each node is run. You write the functions in [`container`], which start and
//! observe one node, and the tests in [`scenarios`], which use them.

pub mod container;
mod deployment;
mod namespace;
pub mod scenarios;

pub use deployment::{Deployment, Flaw, NODES, Service, Volume};
