//! Small, correct designs of lab 13, in which the environment variable `MISTAKE` plants one mistake.
//!
//! The variable holds a variant of the design's `Mistake` enum in kebab case, such as `fixed-timeout`, so one
//! build serves all mistakes. The designs share no protocol code, so that a mistake in each of them is a
//! separate check of the graded tests.

pub mod raft;
pub mod vsr;

use serde::de::value::Error;
use serde::de::{DeserializeOwned, IntoDeserializer};
use simnet::NodeId;

/// Returns the mistake that `MISTAKE` names, or `None` if the variable is empty or not set.
///
/// # Panics
/// Panics with a list of the valid names if `M` has no such variant.
fn mistake_from_environment<M: DeserializeOwned>() -> Option<M> {
    let name = std::env::var_os("MISTAKE")?;
    if name.is_empty() {
        return None;
    }
    let parsed: Result<M, Error> = M::deserialize(name.to_string_lossy().into_deserializer());
    match parsed {
        Ok(mistake) => Some(mistake),
        Err(error) => panic!("invalid value of MISTAKE: {error}"),
    }
}

/// Returns `nodes` in an order that differs from call to call.
#[allow(clippy::disallowed_types, reason = "this is the mistake that the designs plant")]
fn in_hash_order(nodes: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
    let set: std::collections::HashSet<NodeId> = nodes.collect();
    set.into_iter().collect()
}
