//! Records the coverage goals about writes that never complete. Provided code.

use super::coverage_goal;
use crate::history::{Key, Value};
use crate::message::{Output, Request, Response};
use simnet::{Coverage, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Follows the clients' operations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct LateWrites {
    in_progress: BTreeMap<NodeId, Request>,
    interrupted: Vec<InterruptedWrite>,
}

/// A write whose client has crashed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct InterruptedWrite {
    key: Key,
    value: Value,
    /// Whether a read that started after the crash has returned another value.
    was_missed: bool,
    /// The clients whose current read of `key` started after the crash, and after any such read had ended.
    readers: BTreeSet<NodeId>,
}

impl LateWrites {
    pub(super) fn on_crash(&mut self, node: NodeId, coverage: &mut Coverage) {
        if let Some(Request::Write { key, value }) = self.in_progress.remove(&node) {
            coverage.reach(coverage_goal::CRASH_IN_WRITE);
            self.interrupted.push(InterruptedWrite {
                key,
                value,
                was_missed: false,
                readers: BTreeSet::new(),
            });
        }
    }

    pub(super) fn on_output(&mut self, client: NodeId, output: Output, coverage: &mut Coverage) {
        match output {
            Output::Asked(request) => self.on_invocation(client, request, coverage),
            Output::Answered(response) => self.on_response(client, response, coverage),
            Output::Finished => {}
        }
    }

    fn on_invocation(&mut self, client: NodeId, request: Request, coverage: &mut Coverage) {
        let abandoned = self.in_progress.insert(client, request);
        if let Some(Request::Write { .. }) = abandoned {
            coverage.reach(coverage_goal::ABANDONED_WRITE);
        }
        for write in &mut self.interrupted {
            if request == (Request::Read { key: write.key }) {
                write.readers.insert(client);
            } else {
                write.readers.remove(&client);
            }
        }
    }

    fn on_response(&mut self, client: NodeId, response: Response, coverage: &mut Coverage) {
        self.in_progress.remove(&client);
        for write in &mut self.interrupted {
            let was_reading = write.readers.remove(&client);
            if !was_reading {
                continue;
            }
            let has_observed = response == Response::Value(write.value);
            if has_observed && write.was_missed {
                coverage.reach(coverage_goal::LATE_WRITE);
            } else if !has_observed && !write.was_missed {
                write.was_missed = true;
                write.readers.clear();
            }
        }
    }
}
