//! Runs one node, and shows what it recovers after a crash, even one in the middle of a handler.

use simnet::random::Purpose;
use simnet::solo::Sent;
use simnet::storage::{Contents, Write};
use simnet::{Context, Effect, NodeId, Process, Random, Time};
use sockets::rpc::node::Ctx;
use sockets::rpc::{Message, Node};

/// A node with the history of its writes. Unlike `Solo`, it ignores timers and outputs.
pub struct CrashPoints {
    id: NodeId,
    /// The node before its start handler has run. A restart begins from this state.
    initial: Node,
    node: Node,
    storage: Contents,
    writes: Vec<Write>,
    /// The number of `writes` that are durable.
    synced: usize,
    /// The number of `writes` that were durable when the node sent its latest message.
    synced_at_last_send: usize,
}

impl CrashPoints {
    /// Starts `node` with an empty disk. Also returns the messages that it sent at startup.
    pub fn start(id: NodeId, node: Node) -> (Self, Vec<Sent<Message>>) {
        Self::start_with_disk(id, node, &[])
    }

    /// Delivers a message, and returns the messages that the node sends in response.
    pub fn receive(&mut self, from: NodeId, message: Message) -> Vec<Sent<Message>> {
        self.run_handler(|node, ctx| node.receive(from, message, ctx))
    }

    /// Returns the node, so that a test can inspect its state.
    pub fn process(&self) -> &Node {
        &self.node
    }

    /// Returns a copy of the node that has crashed now and restarted, and the messages that it sent at startup.
    pub fn crash(&self) -> (Self, Vec<Sent<Message>>) {
        Self::start_with_disk(self.id, self.initial.clone(), &self.writes[..self.synced])
    }

    /// Like [`crash`](Self::crash), but the copy has crashed right after it sent its latest message.
    pub fn crash_after_last_send(&self) -> (Self, Vec<Sent<Message>>) {
        Self::start_with_disk(self.id, self.initial.clone(), &self.writes[..self.synced_at_last_send])
    }

    fn start_with_disk(id: NodeId, node: Node, writes: &[Write]) -> (Self, Vec<Sent<Message>>) {
        let mut storage = Contents::default();
        for write in writes {
            storage.apply(write.clone());
        }

        let mut started = CrashPoints {
            id,
            initial: node.clone(),
            node,
            storage,
            writes: writes.to_vec(),
            synced: writes.len(),
            synced_at_last_send: writes.len(),
        };
        let sent = started.run_handler(|node, ctx| node.start(ctx));
        (started, sent)
    }

    fn run_handler(&mut self, handler: impl FnOnce(&mut Node, &mut Ctx<'_>)) -> Vec<Sent<Message>> {
        let mut random = Random::new(self.writes.len() as u64, Purpose::Node(self.id.0));
        let mut effects = Vec::new();
        let mut ctx = Context::new(self.id, Time::ZERO, &mut random, &mut self.storage, &mut effects);
        handler(&mut self.node, &mut ctx);

        let mut sent = Vec::new();
        for effect in effects {
            match effect {
                Effect::Write(write) => self.writes.push(*write),
                Effect::Sync => self.synced = self.writes.len(),
                Effect::Send { to, message } => {
                    self.synced_at_last_send = self.synced;
                    sent.push(Sent { to, message, durable: self.synced == self.writes.len() });
                }
                _ => {}
            }
        }
        sent
    }
}
