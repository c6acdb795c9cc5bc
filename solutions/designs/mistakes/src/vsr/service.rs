//! The store with its client table.

use super::message::Request;
use super::mistake::Mistake;
use judge::{Response, Store};
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Service {
    pub store: Store,
    /// The number and the result of each client's latest executed request.
    client_table: BTreeMap<NodeId, (u64, Response)>,
}

/// What the client table says about a request.
pub enum Lookup {
    New,
    Latest(Response),
    Outdated,
}

impl Service {
    pub fn look_up(&self, request: &Request) -> Lookup {
        let Some((latest, result)) = self.client_table.get(&request.client) else { return Lookup::New };
        if request.number == *latest {
            Lookup::Latest(result.clone())
        } else if request.number > *latest || Mistake::OnlyLatestIsDuplicate.is_planted() {
            Lookup::New
        } else {
            Lookup::Outdated
        }
    }

    /// Executes `request` if it is new, and returns its result in that case.
    pub fn execute(&mut self, request: &Request) -> Option<Response> {
        if matches!(self.look_up(request), Lookup::New) || Mistake::FiltersOnlyOnArrival.is_planted() {
            let result = self.store.execute(&request.operation);
            self.client_table.insert(request.client, (request.number, result.clone()));
            return Some(result);
        }
        None
    }

    /// Returns the copy that a checkpoint holds.
    pub fn copy_for_checkpoint(&self) -> Service {
        if Mistake::SnapshotWithoutSessions.is_planted() {
            return Service { store: self.store.clone(), client_table: BTreeMap::new() };
        }
        self.clone()
    }
}
