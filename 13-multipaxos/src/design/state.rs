// solution: omit
//! The replicated state: the store, and the sessions that make each request execute at most once.

use super::message::Request;
use crate::{Response, Store};
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeMap;

/// The state that results from applying the log. The sessions are part of it, so every server filters the
/// same duplicates, also after a restart or after installing a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct State {
    pub store: Store,
    /// The number and the response of each client's latest request. A client has only one request
    /// outstanding, so it never needs an earlier response.
    sessions: BTreeMap<NodeId, (u64, Response)>,
}

impl State {
    /// Executes `request`, unless it has been executed before.
    pub fn apply(&mut self, request: &Request) {
        if !self.has_executed(request) {
            let response = self.store.execute(&request.command);
            self.sessions.insert(request.client, (request.number, response));
        }
    }

    pub fn has_executed(&self, request: &Request) -> bool {
        self.sessions.get(&request.client).is_some_and(|(latest, _)| request.number <= *latest)
    }

    /// Returns the response to `request`, if it is the latest executed request of its client.
    pub fn response(&self, request: &Request) -> Option<Response> {
        let (latest, response) = self.sessions.get(&request.client)?;
        if *latest == request.number { Some(response.clone()) } else { None }
    }
}
