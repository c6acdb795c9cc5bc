//! The part of a node that has the lab's types: its engine, its gateway, and the reader of its news. The [`node`](super::node) around it sees letters
//! and writes only, so it is compiled once for the labs' shared commands. [`run`](super::node::run) keeps the types, so that its future can be `Send`.

use super::engine::{Action, Engine};
use super::node::{News, Options};
use crate::local::frame::Letter;
use crate::local::gateway::Gateway;
use crate::local::transport::Place;
use simnet_core::monitor::Violation;
use simnet_core::storage::{Contents, Write};
use simnet_core::trace::{Event, Name};
use simnet_core::{NodeId, Observe, Tally};
use std::task::{Context, Poll};

/// The inside of a node. Methods without a comment are those of the [`Engine`].
pub(super) trait Inside {
    /// See [`Process::REPAIRS_LOG`](simnet_core::Process::REPAIRS_LOG).
    fn repairs_log(&self) -> bool;
    /// Builds the engine, once the storage is read.
    fn open(&mut self, place: Place, options: &Options, contents: Contents);
    /// Takes the requests of the gateway, as soon as there is one.
    fn poll_requests(&mut self, context: &mut Context<'_>) -> Poll<()>;
    /// Takes requests that have come meanwhile, `most` at most. Returns whether there are any.
    fn take_requests(&mut self, most: usize) -> bool;
    /// Lets the process react to the requests that were taken.
    fn serve(&mut self, now_us: u64) -> Result<(), Violation>;
    /// Gives the gateway the messages for foreign programs. Returns whether there were any.
    fn answer(&mut self) -> bool;
    /// Reports the senders of watched messages and the outputs, and adds the letters to send. Returns the writes to commit.
    fn act(&mut self, heard: &[Name], letters: &mut Vec<(NodeId, Letter)>) -> Option<Vec<Write>>;
    /// Reports that the node has halted.
    fn tell_halted(&mut self);
    fn start(&mut self, written: u64, now_us: u64) -> Result<(), Violation>;
    fn receive(&mut self, letter: &Letter, now_us: u64) -> Result<Result<(), String>, Violation>;
    fn wake(&mut self, now_us: u64) -> Result<(), Violation>;
    fn wakes_at(&mut self) -> Option<u64>;
    fn synced(&mut self, now_us: u64);
    fn take_unsynced(&mut self) -> Vec<Write>;
    fn take_events(&mut self) -> Vec<Event>;
    fn tally(&mut self) -> &Tally;
}

/// The inside of a node with the process `P`, which reports to `T`.
pub(super) struct Typed<P: Observe, T> {
    /// The process, until the engine has it.
    process: Option<P>,
    engine: Option<Engine<P>>,
    gateway: Option<Gateway<P::Message>>,
    requests: Vec<P::Message>,
    tell: T,
}

impl<P: Observe, T: FnMut(News<'_, P::Output>)> Typed<P, T> {
    pub fn new(process: P, gateway: Option<Gateway<P::Message>>, tell: T) -> Self {
        Typed { process: Some(process), engine: None, gateway, requests: Vec::new(), tell }
    }

    fn engine(&mut self) -> &mut Engine<P> {
        self.engine.as_mut().expect("a node opens its engine first")
    }
}

impl<P: Observe, T: FnMut(News<'_, P::Output>)> Inside for Typed<P, T> {
    fn repairs_log(&self) -> bool {
        P::REPAIRS_LOG
    }

    fn open(&mut self, place: Place, options: &Options, contents: Contents) {
        let process = self.process.take().expect("a node opens its engine once");
        let engine = Engine::new(process, place, options.names.clone(), options.seed, contents);
        let mut engine = engine.with_longest_message(options.transport.longest_message());
        if options.traces.is_some() {
            engine = engine.recording_views();
        } else if options.halt_after.is_none() && options.tell_of.is_none() {
            // Without a trace, events serve only to find watched messages.
            engine = engine.without_events();
        }
        if let Some(gateway) = &self.gateway {
            engine = engine.with_gateway(gateway.node());
        }
        self.engine = Some(engine);
    }

    fn poll_requests(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(gateway) = &mut self.gateway else { return Poll::Pending };
        gateway.poll_requests(context, &mut self.requests)
    }

    fn take_requests(&mut self, most: usize) -> bool {
        while self.requests.len() < most
            && let Some(request) = self.gateway.as_mut().and_then(Gateway::waiting)
        {
            self.requests.push(request);
        }
        !self.requests.is_empty()
    }

    fn serve(&mut self, now_us: u64) -> Result<(), Violation> {
        for request in std::mem::take(&mut self.requests) {
            self.engine().request(request, now_us)?;
        }
        Ok(())
    }

    fn answer(&mut self) -> bool {
        let foreign = self.engine().take_foreign();
        let Some(gateway) = &mut self.gateway else { return false };
        let has_answers = !foreign.is_empty();
        foreign.into_iter().for_each(|message| gateway.answer(message));
        has_answers
    }

    fn act(&mut self, heard: &[Name], letters: &mut Vec<(NodeId, Letter)>) -> Option<Vec<Write>> {
        for from in heard {
            (self.tell)(News::Heard(from));
        }
        let mut commit = None;
        for action in self.engine().take_actions() {
            match action {
                Action::Send { to, letter } => letters.push((to, letter)),
                Action::Output(output) => (self.tell)(News::Output(&output)),
                Action::Commit(writes) => commit = Some(writes),
            }
        }
        commit
    }

    fn tell_halted(&mut self) {
        (self.tell)(News::Halted);
    }

    fn start(&mut self, written: u64, now_us: u64) -> Result<(), Violation> {
        self.engine().start(written, now_us)
    }

    fn receive(&mut self, letter: &Letter, now_us: u64) -> Result<Result<(), String>, Violation> {
        self.engine().receive(letter, now_us)
    }

    fn wake(&mut self, now_us: u64) -> Result<(), Violation> {
        self.engine().wake(now_us)
    }

    fn wakes_at(&mut self) -> Option<u64> {
        self.engine().wakes_at()
    }

    fn synced(&mut self, now_us: u64) {
        self.engine().synced(now_us);
    }

    fn take_unsynced(&mut self) -> Vec<Write> {
        self.engine().take_unsynced()
    }

    fn take_events(&mut self) -> Vec<Event> {
        self.engine().take_events()
    }

    fn tally(&mut self) -> &Tally {
        self.engine().tally()
    }
}
