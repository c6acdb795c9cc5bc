//! The RPC server: a key-value store (the registry), plus the client table that detects duplicate requests.

use super::call::dispatch;
use super::node::{Ctx, Message};
use super::registry::Registry;
use super::request_id::RequestId;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeMap;

/// How the server treats a duplicate request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Semantics {
    /// Execute every request that arrives, including duplicates.
    AtLeastOnce,
    /// Execute each call at most once, and answer a duplicate with the stored answer.
    AtMostOnce,
}

/// A client's most recently executed call: its request ID and its marshaled answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct LastCall {
    id: RequestId,
    answer: Vec<u8>,
}

/// The server's state. It is rebuilt from the log after a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server {
    semantics: Semantics,
    pub(crate) registry: Registry,
    /// The number of calls executed, including those replayed from the log after a restart.
    pub(crate) carried_out: u64,
    /// The client table: the last executed call of each client, which is used to detect duplicate requests.
    table: BTreeMap<NodeId, LastCall>,
}

impl Server {
    /// Creates a server with an empty registry and client table.
    pub fn new(semantics: Semantics) -> Self {
        Server { semantics, registry: Registry::default(), carried_out: 0, table: BTreeMap::new() }
    }

    /// Recovers the registry and the client table by replaying the log that [`request`](Self::request) wrote.
    ///
    /// This runs at every start, including the first, when the log is empty. It sends no messages.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: recover the server from its log
        for (client, id, call) in ctx.storage().log::<(NodeId, RequestId, Vec<u8>)>() {
            self.execute(client, id, &call);
        }
        // solution: end
    }

    /// Handles a request from `client`, which may be a duplicate.
    ///
    /// | case | action |
    /// |---|---|
    /// | at-least-once semantics | execute and reply |
    /// | `client` is not in the table, or `id` is newer than its entry | execute and reply |
    /// | `id` equals the entry's | reply with the stored answer |
    /// | otherwise | ignore the request |
    ///
    /// A malformed call is answered like any other, with what `execute` returns.
    ///
    /// A reply is one [`Message::Reply`] with the same `id`. An executed call must be appended to the log and
    /// synced *before* its reply is sent. The type of a log entry is up to you, but [`start`](Self::start)
    /// must read the same type; `(NodeId, RequestId, Vec<u8>)` works.
    pub fn request(&mut self, client: NodeId, id: RequestId, call: Vec<u8>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: handle a request that may be a duplicate
        if self.semantics == Semantics::AtMostOnce
            && let Some(last) = self.table.get(&client)
            && !id.is_newer_than(last.id)
        {
            // A client makes one call at a time, so it no longer waits for a reply to an older request.
            if id == last.id {
                ctx.send(client, Message::Reply { id, answer: last.answer.clone() });
            }
            return;
        }
        let answer = self.execute(client, id, &call);
        // The effect must survive a crash once the client sees the reply. A single log entry makes the
        // registry and the client table durable atomically.
        ctx.storage().append(&(client, id, call));
        ctx.storage().sync();
        ctx.send(client, Message::Reply { id, answer });
        // solution: end
    }

    /// Executes a call, records it in the client table, and returns the marshaled answer. It does not touch
    /// the log.
    fn execute(&mut self, client: NodeId, id: RequestId, call: &[u8]) -> Vec<u8> {
        let answer = dispatch(&mut self.registry, call);
        self.carried_out += 1;
        self.table.insert(client, LastCall { id, answer: answer.clone() });
        answer
    }
}
