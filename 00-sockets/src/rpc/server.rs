// solution: file — Part D: the RPC server
//! The RPC server. It executes calls on a key-value store, the registry, with [`dispatch`].
//!
//! The network may lose, delay, reorder and duplicate messages, and the server may crash between any two uses of
//! `ctx`. Each client makes one call at a time, and numbers its own calls. Its [`RequestId`]s grow and wrap around,
//! and the server may never receive some of them.
//!
//! # Properties
//!
//! These hold across crashes, and for every call, even a get or a malformed one.
//!
//! 1. **Progress.** Every request gets a reply with its call's answer, unless the server has executed a later call
//!    of the same client. A client waits until a reply arrives, and any reply may be lost.
//! 2. **Durability.** A crash undoes no execution whose reply has been sent, because the client may have acted on it.
//!
//! With [`Semantics::AtMostOnce`]:
//!
//! 3. **At most once.** A call is executed at most once, and never after a later call of the same client.
//!    Otherwise a delayed request could overwrite a newer value. An execution that a crash has undone does not count.
//! 4. **One answer.** All replies to a call are equal, because the client may receive any one of them.
//!
//! With [`Semantics::AtLeastOnce`], which exists to show what goes wrong without properties 3 and 4:
//!
//! 5. **No filter.** Every request is executed and answered, even a duplicate or a late one.
//!
//! # Choices that the tests fix
//!
//! - A request causes at most one message, a [`Message::Reply`] with the same ID, which is sent at once. The server
//!   sends nothing else, and sets no timer.
//! - A request gets a reply only if property 1 or 5 demands one.
//!
//! Try to keep the work per call and the memory per client constant. One test makes 70,000 calls on 1,000 keys
//! within a time limit, and is about ten times slower if each call stores the whole registry. The disk's usage may
//! grow with the number of calls.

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
    /// Execute each call at most once.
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
    /// The number of executions that `registry` reflects, including gets, malformed calls and those before a crash.
    pub(crate) carried_out: u64,
    /// The client table: the last executed call of each client, which is used to detect duplicate requests.
    table: BTreeMap<NodeId, LastCall>,
}

impl Server {
    /// Creates a server with an empty registry. After a crash, this is called again.
    pub fn new(semantics: Semantics) -> Self {
        Server { semantics, registry: Registry::default(), carried_out: 0, table: BTreeMap::new() }
    }

    /// Handles the node's first start and each restart. The properties must hold across the restart.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        for (client, id, call) in ctx.storage().log::<(NodeId, RequestId, Vec<u8>)>() {
            self.execute(client, id, &call);
        }
    }

    /// Handles a [`Message::Request`] from `client`, with properties 1 to 5.
    ///
    /// It may use [`dispatch`] and [`RequestId::is_newer_than`].
    pub fn request(&mut self, client: NodeId, id: RequestId, call: Vec<u8>, ctx: &mut Ctx<'_>) {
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
