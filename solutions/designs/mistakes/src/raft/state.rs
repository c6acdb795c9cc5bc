//! The replicated state: the store and the client sessions.

use super::message::Request;
use super::mistake::Mistake;
use judge::{Response, Store};
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct State {
    pub store: Store,
    pub sessions: BTreeMap<NodeId, Session>,
}

/// The latest executed write of a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Session {
    pub number: u64,
    pub response: Response,
}

impl State {
    /// Executes `request` and returns its response, unless it is a duplicate.
    pub fn apply(&mut self, request: &Request) -> Option<Response> {
        if self.is_duplicate(request) && !Mistake::FiltersOnlyOnArrival.is_planted() {
            return None;
        }
        let response = self.store.execute(&request.command);
        self.sessions.insert(request.client, Session { number: request.number, response: response.clone() });
        Some(response)
    }

    pub fn is_duplicate(&self, request: &Request) -> bool {
        match self.sessions.get(&request.client) {
            None => false,
            Some(session) if Mistake::OnlyLatestIsDuplicate.is_planted() => request.number == session.number,
            Some(session) => request.number <= session.number,
        }
    }
}
