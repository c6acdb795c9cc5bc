//! The specification against which histories are checked. Provided code.

use crate::store::{Command, Store};
use simnet::StateMachine;
use simnet::linearizability::Specification;

/// The sequential specification of the store, for the linearizability check. Keys are checked independently.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoreSpecification;

impl Specification for StoreSpecification {
    type State = Store;
    type Op = Command;
    type Ret = String;
    type Key = String;

    fn initial(&self) -> Store {
        Store::default()
    }

    fn apply(&self, state: &mut Store, op: &Command) -> String {
        state.apply(op.clone())
    }

    fn observes(&self, op: &Command, _: &String) -> bool {
        matches!(op, Command::Get { .. })
    }

    fn key(&self, op: &Command) -> Option<String> {
        let (Command::Get { key } | Command::Set { key, .. }) = op;
        Some(key.clone())
    }
}
