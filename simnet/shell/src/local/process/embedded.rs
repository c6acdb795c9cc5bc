//! A node embedded in a program that manages its own connections: adds a clock and a disk to an [`Engine`].
//!
//! A [`node`](super::node) is a whole program, with simnet's transports, traces and options. A library that
//! speaks another protocol and is called from the same program needs less: it passes in the messages that it
//! receives, and gets back those to send.

use super::cluster::{Gate, Membership};
use super::engine::{Action, DECODING_ADVICE, Engine};
use super::node::{NodeError, RunClock};
use crate::local::disk::folder::Folder;
use crate::local::disk::storage::{FileStorage, Opened};
use crate::local::or_never;
use crate::local::wire::frame::Envelope;
use crate::local::wire::transport::Identity;
use simnet_core::text::warn;
use simnet_core::trace::Name;
use simnet_core::{NodeId, Process};
use std::ops::ControlFlow;
use std::path::Path;
use tokio::sync::mpsc;
use tokio::time::sleep_until;

/// The maximum number of messages taken from one queue before the other event sources are polled.
const BATCH: usize = 256;

/// An embedded node that is ready to [run](Embedded::run).
pub struct Embedded<P: Process> {
    engine: Engine<P>,
    /// Dropping the gate waits for its write to the directory, so it precedes the `disk`, which holds the lock.
    gate: Gate,
    disk: Option<FileStorage<Folder>>,
    /// The incarnation number.
    life: u64,
    written: u64,
    /// Measures time since the Unix epoch.
    clock: RunClock,
}

impl<P: Process> Embedded<P> {
    /// Creates node `me` of the cluster `names`, with its storage in the directory `data`, or in memory if
    /// that is `None`. The last name is the [node without a process](simnet_core::Cluster::outsider) that
    /// represents the embedding program.
    ///
    /// # Errors
    /// Fails if the storage cannot be opened.
    ///
    /// # Panics
    /// Panics if `me` is out of range or is the last node.
    pub fn new(process: P, me: NodeId, names: Vec<Name>, data: Option<&Path>) -> Result<Self, NodeError> {
        Self::open(process, me, names, None, data)
    }

    /// Like [`new`](Embedded::new), for a node that records and checks its [cluster](super::cluster).
    ///
    /// # Errors
    /// Fails if the storage cannot be opened, or was created with another `membership`.
    ///
    /// # Panics
    /// Panics like [`new`](Embedded::new).
    pub fn member(
        process: P,
        me: NodeId,
        names: Vec<Name>,
        membership: Membership,
        data: Option<&Path>,
    ) -> Result<Self, NodeError> {
        Self::open(process, me, names, Some(membership), data)
    }

    fn open(
        process: P,
        me: NodeId,
        names: Vec<Name>,
        membership: Option<Membership>,
        data: Option<&Path>,
    ) -> Result<Self, NodeError> {
        let (disk, opened) = match data {
            Some(folder) => {
                let name = names.get(me.index()).map_or("", |name| name);
                let (disk, opened) = FileStorage::open_for(Folder::take(folder)?, me, name, P::REPAIRS_LOG)?;
                (Some(disk), opened)
            }
            None => (None, Opened::default()),
        };
        let clock = RunClock::start(0);
        let nodes = u32::try_from(names.len()).expect("fewer than 2^32 nodes");
        assert!(me.0 + 1 < nodes, "{me} must be one of the names, and not the last, got {nodes} names");
        let mut gate = Gate::new(membership, me, &names);
        if let (Some(directory), Some(disk)) = (data, &disk) {
            gate.open(directory, disk.owner_name(), &opened.contents)?;
        }
        let identity = Identity { run: 0, me, nodes, life: clock.now_us() };
        // Seed each incarnation differently, because nodes with identical random delays would keep colliding.
        let engine = Engine::new(process, identity, names, identity.life, opened.contents);
        let engine = engine.with_gateway(NodeId(nodes - 1)).without_events();
        Ok(Embedded { engine, disk, gate, life: identity.life, written: opened.written, clock })
    }

    /// Runs the node until `notify` returns `Break`.
    ///
    /// `envelopes` supplies messages from other nodes, and `requests` those from the embedding program.
    /// `send` is called with messages for other nodes, and `notify` with those for the program. Neither may
    /// block.
    ///
    /// # Errors
    /// Fails if the storage fails or a handler panics.
    pub async fn run(
        self,
        envelopes: mpsc::Receiver<Envelope>,
        requests: mpsc::UnboundedReceiver<P::Message>,
        send: impl FnMut(NodeId, Envelope),
        notify: impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<(), NodeError> {
        self.run_from(envelopes, requests, send, notify).await
    }

    /// Like [`run`](Embedded::run), for a queue whose items wrap an [`Envelope`]. The rest of an item, such
    /// as a semaphore permit, is dropped when the node handles it.
    ///
    /// # Errors
    /// Fails like [`run`](Embedded::run).
    pub async fn run_from(
        mut self,
        envelopes: mpsc::Receiver<impl Into<Envelope>>,
        requests: mpsc::UnboundedReceiver<P::Message>,
        mut send: impl FnMut(NodeId, Envelope),
        notify: impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<(), NodeError> {
        let ended = self.handle_events(envelopes, requests, &mut send, notify).await;
        ended.map_err(|error| self.gate.fail(error))?;
        self.gate.close();
        self.flush_gate(&mut send);
        Ok(())
    }

    async fn handle_events(
        &mut self,
        mut envelopes: mpsc::Receiver<impl Into<Envelope>>,
        mut requests: mpsc::UnboundedReceiver<P::Message>,
        mut send: impl FnMut(NodeId, Envelope),
        mut notify: impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<(), NodeError> {
        self.gate.start(self.life, || self.engine.start(self.written, self.clock.now_us()).map(|()| None))?;
        let mut arrived = Vec::new();
        let mut request_batch = Vec::new();
        let mut requests_open = true;
        loop {
            if self.execute_actions(&mut send, &mut notify)?.is_break() {
                return Ok(());
            }
            let wakes_at = self.engine.wakes_at().map(|at_us| self.clock.instant(at_us));
            let gate_wakes_at = self.gate.wakes_at_us().map(|at_us| self.clock.instant(at_us));
            tokio::select! {
                _ = envelopes.recv_many(&mut arrived, BATCH), if !envelopes.is_closed() => {
                    for envelope in arrived.drain(..) {
                        self.gate.receive(envelope.into(), self.clock.now_us())?;
                    }
                    while let Some(envelope) = self.gate.next_admitted() {
                        let had_logged = self.engine.has_logged();
                        if let Err(why) = self.engine.receive(&envelope, self.clock.now_us())? {
                            let from = self.engine.name(envelope.from);
                            warn(format_args!("refused a message from {from}: {why}; next: {DECODING_ADVICE}"));
                        }
                        if !had_logged && self.engine.has_logged() {
                            self.gate.join_sender_of(&envelope);
                        }
                    }
                }
                count = requests.recv_many(&mut request_batch, BATCH), if requests_open => {
                    requests_open = count > 0;
                    for request in request_batch.drain(..) {
                        self.engine.request(request, self.clock.now_us())?;
                    }
                }
                () = or_never(wakes_at.map(sleep_until)) => self.engine.wake(self.clock.now_us())?,
                () = or_never(gate_wakes_at.map(sleep_until)) => self.gate.wake(self.clock.now_us()),
            }
        }
    }

    fn flush_gate(&mut self, send: &mut impl FnMut(NodeId, Envelope)) {
        while let Some((to, envelope)) = self.gate.next_outgoing() {
            send(to, envelope);
        }
    }

    /// Executes actions until none is left. Returns `Break`, after the current batch, if `notify` does.
    fn execute_actions(
        &mut self,
        send: &mut impl FnMut(NodeId, Envelope),
        notify: &mut impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, NodeError> {
        loop {
            let actions = self.engine.take_actions();
            let for_program = self.engine.take_foreign();
            if actions.is_empty() && for_program.is_empty() {
                self.flush_gate(send);
                return Ok(ControlFlow::Continue(()));
            }
            // Deliver to the embedding program before sending to peers, so that no message is acknowledged
            // before the program has it.
            let mut should_stop = false;
            for message in for_program {
                let flow = notify(message);
                if flow.is_break() {
                    should_stop = true;
                }
            }
            for action in actions {
                match action {
                    Action::Send { to, letter: envelope } => {
                        self.gate.send(to, envelope);
                        self.flush_gate(send);
                    }
                    Action::Commit(writes) => {
                        self.gate.observe(&writes);
                        if let Some(disk) = &mut self.disk {
                            disk.commit(writes)?;
                        }
                        self.gate.synced();
                        self.engine.synced(self.clock.now_us());
                    }
                    Action::Output(_) => {}
                }
            }
            if should_stop {
                return Ok(ControlFlow::Break(()));
            }
        }
    }
}
