//! A node inside a program that has its own connections: the clock and the disk around an [`Engine`].
//!
//! A [`node`](super::node) is a program of its own, with our transports, records and options. A library that speaks a foreign protocol, and whose
//! user calls it from the same program, needs less: it passes in received messages, and gets those to send.

use super::engine::{Action, Engine};
use super::node::{NodeError, RunClock};
use crate::local::folder::Folder;
use crate::local::frame::Letter;
use crate::local::or_never;
use crate::local::storage::{FileStorage, Opened};
use crate::local::transport::Place;
use simnet_core::text::warn;
use simnet_core::trace::Name;
use simnet_core::{NodeId, Process};
use std::ops::ControlFlow;
use std::path::Path;
use tokio::sync::mpsc;
use tokio::time::sleep_until;

/// So many messages of one kind are handled before the other kinds have their turn.
const BATCH: usize = 256;

/// A node, about to start.
pub struct Embedded<P: Process> {
    engine: Engine<P>,
    disk: Option<FileStorage<Folder>>,
    written: u64,
    /// It counts from the Unix epoch.
    clock: RunClock,
}

impl<P: Process> Embedded<P> {
    /// The node `me` of these, with its storage in the folder `data`; without one, it lasts as long as the node. The last of the names is that of the
    /// [listed node without a process](simnet_core::Cluster::outsider) that stands for the program.
    ///
    /// # Errors
    /// When the storage cannot be used.
    ///
    /// # Panics
    /// When `me` is not among the names.
    pub fn new(process: P, me: NodeId, names: Vec<Name>, data: Option<&Path>) -> Result<Self, NodeError> {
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
        let place = Place { run: 0, me, nodes, life: clock.now_us() };
        // Each life has a seed of its own: nodes with the same random delays would collide.
        let engine = Engine::new(process, place, names, place.life, opened.contents);
        let engine = engine.with_gateway(NodeId(nodes - 1)).without_events();
        Ok(Embedded { engine, disk, written: opened.written, clock })
    }

    /// Runs the node until `tell` breaks. `tell` gets the node's messages to the program, `send` those to other nodes; neither may block. `letters`
    /// come from other nodes, `requests` from the program.
    ///
    /// # Errors
    /// When the storage fails, or a handler panics.
    pub async fn run(
        self,
        letters: mpsc::Receiver<Letter>,
        requests: mpsc::UnboundedReceiver<P::Message>,
        send: impl FnMut(NodeId, Letter),
        tell: impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<(), NodeError> {
        self.run_from(letters, requests, send, tell).await
    }

    /// The same as [`run`](Embedded::run), for a queue whose items are more than a letter: what belongs to a letter, such as its room in the queue, is
    /// dropped when the node handles it.
    ///
    /// # Errors
    /// As [`run`](Embedded::run).
    pub async fn run_from(
        mut self,
        mut letters: mpsc::Receiver<impl Into<Letter>>,
        mut requests: mpsc::UnboundedReceiver<P::Message>,
        mut send: impl FnMut(NodeId, Letter),
        mut tell: impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<(), NodeError> {
        self.engine.start(self.written, self.clock.now_us())?;
        let (mut arrived, mut asked, mut is_asked) = (Vec::new(), Vec::new(), true);
        loop {
            if self.carry_out(&mut send, &mut tell)?.is_break() {
                return Ok(());
            }
            let wakes_at = self.engine.wakes_at().map(|at_us| self.clock.instant(at_us));
            tokio::select! {
                _ = letters.recv_many(&mut arrived, BATCH), if !letters.is_closed() => {
                    for letter in arrived.drain(..) {
                        let letter: Letter = letter.into();
                        if let Err(why) = self.engine.receive(&letter, self.clock.now_us())? {
                            let from = self.engine.name(letter.from);
                            warn(format_args!("refused a message of {from}: {why}; start all nodes from the same build"));
                        }
                    }
                }
                count = requests.recv_many(&mut asked, BATCH), if is_asked => {
                    is_asked = count > 0;
                    for request in asked.drain(..) {
                        self.engine.request(request, self.clock.now_us())?;
                    }
                }
                () = or_never(wakes_at.map(sleep_until)) => self.engine.wake(self.clock.now_us())?,
            }
        }
    }

    fn carry_out(
        &mut self,
        send: &mut impl FnMut(NodeId, Letter),
        tell: &mut impl FnMut(P::Message) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, NodeError> {
        loop {
            let (actions, said) = (self.engine.take_actions(), self.engine.take_foreign());
            if actions.is_empty() && said.is_empty() {
                return Ok(ControlFlow::Continue(()));
            }
            // The program comes first: so an acknowledgement leaves only after the program has the message.
            let ends = said.into_iter().fold(false, |ends, message| ends | tell(message).is_break());
            for action in actions {
                match action {
                    Action::Send { to, letter } => send(to, letter),
                    Action::Commit(writes) => {
                        if let Some(disk) = &mut self.disk {
                            disk.commit(writes)?;
                        }
                        self.engine.synced(self.clock.now_us());
                    }
                    Action::Output(_) => {}
                }
            }
            if ends {
                return Ok(ControlFlow::Break(()));
            }
        }
    }
}
