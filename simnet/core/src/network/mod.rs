//! Network models and fault injection: everything that can happen to a message between two nodes.
//!
//! **Invariant:** every fault counts how often it took effect.

pub mod buffer;
pub mod delay;
pub mod experiment;
pub mod fault;
pub mod hub;
pub mod links;
pub mod rate;
pub mod swarm;

pub(crate) use links::*;
