//! The clients' operations in a scripted run, which shrinking can skip.

use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An operation that a client has begun.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Operation {
    pub client: NodeId,
    pub number: u64,
    /// The number of executed steps, including the one in which the operation began.
    pub steps: usize,
}

/// Answers [`Context::skips_operation`](crate::Context::skips_operation), and lists the operations that it lets begin.
#[derive(Clone, Debug, Default)]
pub(crate) struct Operations {
    pub skipped: BTreeSet<(NodeId, u64)>,
    pub begun: Vec<Operation>,
    /// The number of executed steps, including the current one.
    pub steps: usize,
}

impl Operations {
    pub fn skips(&mut self, client: NodeId, number: u64) -> bool {
        if self.skipped.contains(&(client, number)) {
            return true;
        }
        self.begun.push(Operation { client, number, steps: self.steps });
        false
    }
}
