//! Handlers for the paper's four RPCs (§2.3). When a handler runs, the routing table has already been updated
//! with the sender.
//!
//! [`Message`] says what each request and reply means.
//!
//! # Properties for Part C
//!
//! 1. **Every request gets exactly one reply**, which the requester can match to it. A node that has nothing to
//!    report would otherwise be taken for dead.
//! 2. **A reply helps to find all k closest nodes**, not only the closest one. It has the best k contacts that this
//!    node can offer that requester, wherever this node itself lies.
//!
//! # Properties for Part E
//!
//! 3. **A lookup finds a value exactly where an unexpired copy is stored**, whatever the value is. At any other
//!    node it continues, with property 2. Only `values` counts: what this node once published may be outdated.
//! 4. **Reading a value does not prolong its life**, although the requester may pass it on with the reported TTL.
//! 5. **`Stored` is a promise.** When it leaves, this node has that value or a newer one on disk, and will republish
//!    it until it expires. The sender has chosen the node, so that holds for any key.

use crate::contact::Address;
use crate::id::Id;
use crate::message::Message;
use crate::node::Ctx;
use crate::peer::Peer;
use crate::value::Value;
use std::time::Duration;

impl Peer {
    /// Handles PING by replying with a `Pong` that carries this node's id.
    pub(crate) fn answer_ping(&self, from: Address, rpc: Id, ctx: &mut Ctx<'_>) {
        self.send(from, Message::Pong { rpc, me: self.id }, ctx);
    }

    /// Handles FIND_NODE from the node `asker` at the address `from`, with properties 1 and 2.
    ///
    /// It may use `self.table` and [`Peer::send`].
    pub(crate) fn answer_find_node(&self, from: Address, rpc: Id, asker: Id, target: Id, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: answer a FindNode
        self.send(from, Message::Nodes { rpc, nodes: self.table.closest(target, asker) }, ctx);
        // solution: end
    }

    /// Handles FIND_VALUE from the node `asker` at the address `from`, with properties 1, 3 and 4.
    ///
    /// It may use `self.values` and the other handlers.
    pub(crate) fn answer_find_value(&self, from: Address, rpc: Id, asker: Id, key: Id, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: answer a FindValue
        match self.values.get(key, ctx.now()) {
            None => self.answer_find_node(from, rpc, asker, key, ctx),
            Some(kept) => {
                let lives = kept.expires - ctx.now();
                self.send(from, Message::Found { rpc, value: kept.value.clone(), lives }, ctx);
            }
        }
        // solution: end
    }

    /// Handles STORE of `value` with the TTL `lives`, with properties 1 and 5. It may use [`Peer::keep`].
    ///
    /// If the value does not fit, the provided check replies with a `Pong`, which shows that the node is alive
    /// without confirming the store.
    pub(crate) fn answer_store(
        &mut self,
        from: Address,
        rpc: Id,
        key: Id,
        value: Value,
        lives: Duration,
        ctx: &mut Ctx<'_>,
    ) {
        if !self.values.has_room(key, value.size()) {
            self.answer_ping(from, rpc, ctx);
            return;
        }
        // solution: begin — Part E: answer a Store
        self.keep(key, value, lives, ctx);
        self.send(from, Message::Stored { rpc }, ctx);
        // solution: end
    }
}
