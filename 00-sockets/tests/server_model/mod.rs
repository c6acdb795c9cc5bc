//! The model that the tests of Part D compare your RPC server with.
//!
//! **This file gives away much of the solution of `src/rpc/server.rs`.** You do not need to read it, because a failure
//! prints the request and the expected result.

use super::SentCall;
use simnet::NodeId;
use sockets::rpc::{Answer, Registry, Semantics, View};
use std::collections::BTreeMap;

/// A server that never crashes, and whose request IDs never wrap around.
pub struct Model {
    pub semantics: Semantics,
    pub registry: Registry,
    pub executions: u64,
    pub table: BTreeMap<NodeId, LatestCall>,
}

/// The latest call that the model has executed for a client.
pub struct LatestCall {
    number: u32,
    answer: Answer,
}

impl Model {
    /// Returns the answer to a request, or `None` if the request is ignored.
    pub fn request(&mut self, client: NodeId, sent: &SentCall) -> Option<Answer> {
        if self.semantics == Semantics::AtMostOnce
            && let Some(latest) = self.table.get(&client)
        {
            if sent.number == latest.number {
                return Some(latest.answer.clone());
            }
            if sent.number < latest.number {
                return None;
            }
        }

        let answer = self.registry.execute(&sent.call);
        self.executions += 1;
        self.table.insert(client, LatestCall { number: sent.number, answer: answer.clone() });
        Some(answer)
    }

    pub fn view(&self) -> View {
        View::Server { registry: self.registry.clone(), carried_out: self.executions }
    }
}
