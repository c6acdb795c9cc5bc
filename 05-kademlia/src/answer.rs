//! Handlers for the paper's four RPCs (§2.3). When a handler runs, the routing table has already been updated
//! with the sender.
//!
//! Each handler sends exactly one reply to `from`, with the request's `rpc` id.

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

    /// Handles FIND_NODE by replying with `Nodes`: the k known contacts closest to `target`, closest first.
    ///
    /// The reply omits the requester, whose id is `asker`. It includes contacts that are farther from
    /// `target` than this node is, because a lookup must find all k closest nodes. It is sent even if it has
    /// no contacts.
    pub(crate) fn answer_find_node(&self, from: Address, rpc: Id, asker: Id, target: Id, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: answer a FindNode
        self.send(from, Message::Nodes { rpc, nodes: self.table.closest(target, asker) }, ctx);
        // solution: end
    }

    /// Handles FIND_VALUE. If an unexpired value is stored under `key`, replies with `Found`, which carries
    /// the value and its remaining TTL. Otherwise, replies as FIND_NODE does for `key`.
    ///
    /// Any value counts as found, including 0, `false` and the empty string.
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

    /// Handles STORE: stores `value` with the TTL `lives`, and then replies with `Stored`.
    ///
    /// The value must be stored through [`Peer::keep`], which also persists it and starts its timers, so that
    /// it is durable before the reply leaves. The reply is `Stored` even if the node already has a newer
    /// value. If the value does not fit, the provided check replies with a `Pong`, which shows that the node
    /// is alive without confirming the store.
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
