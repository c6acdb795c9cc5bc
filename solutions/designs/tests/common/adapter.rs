//! The part of a [`Design`] that does not depend on the protocol.

use judge::{Command, Config, Design, Digest, Response, Slot, Status, Store};
use simnet::{Context, Names, NodeId, Observe, Process};
use std::hash::Hash;
use std::time::Duration;

/// The time after which a client sends its command again.
pub const RETRY_TIMEOUT: Duration = Duration::from_millis(100);

/// The unmodified node of an earlier lab, in the role of a server.
pub trait Server: Observe<Message: Send + Sync, Timer: Send + Sync> + Send + Sync {
    /// A client that speaks this server's protocol.
    type Client: Client<Self>;

    /// Creates the server `me`.
    fn create(me: NodeId, config: &Config) -> Self;

    /// Brings `summary` up to date after a handler.
    fn summarize(&self, summary: &mut Summary);

    /// Returns the server's copy of the store.
    fn store(&self) -> &Store;
}

/// A client of the server `S`, which takes its commands from the tests.
pub trait Client<S: Server>: Clone + Eq + Hash + Send + Sync {
    /// Creates a client without a command.
    fn new(config: &Config) -> Self;

    /// Sends a new command, and sets the retry timer.
    fn submit(&mut self, command: Command, ctx: &mut Context<'_, Adapter<S>>);

    /// Handles a message, and outputs the response if the message has it.
    fn receive(&mut self, from: NodeId, message: S::Message, ctx: &mut Context<'_, Adapter<S>>);

    /// Handles the retry timer.
    fn retry(&mut self, ctx: &mut Context<'_, Adapter<S>>);
}

/// A copy of the state that the inspection interface reports.
///
/// A server exposes its log only through `protocol_state`, which is too slow to call for every slot.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Summary {
    /// The current term or view.
    pub epoch: u64,
    /// Whether the server leads that epoch.
    pub is_leader: bool,
    /// The number of applied slots.
    pub applied: u64,
    /// The number of slots that a snapshot has replaced.
    pub compacted: u64,
    /// The epoch and the value of each slot after the snapshot.
    pub slots: Vec<(u64, Digest)>,
    /// The digest of the state from which `slots` was copied. The copy is repeated when it changes.
    pub version: Option<Digest>,
}

/// A server or a client.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Adapter<S: Server> {
    /// A server, with its state after its latest handler.
    Server(S, Summary),
    /// A client.
    Client(S::Client),
}

impl<S: Server> Adapter<S> {
    /// Calls a handler of the server, and updates its summary. Does nothing at a client.
    fn forward(&mut self, ctx: &mut Context<'_, Self>, handler: impl FnOnce(&mut S, &mut Context<'_, S>)) {
        if let Adapter::Server(server, summary) = self {
            ctx.part(|message| message, |timer| timer, |ctx| handler(server, ctx));
            server.summarize(summary);
        }
    }
}

impl<S: Server> Process for Adapter<S> {
    type Message = S::Message;
    type Timer = S::Timer;
    type Output = Response;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.forward(ctx, |server, ctx| server.start(ctx));
    }

    fn receive(&mut self, from: NodeId, message: S::Message, ctx: &mut Context<'_, Self>) {
        match self {
            Adapter::Client(client) => client.receive(from, message, ctx),
            Adapter::Server(..) => self.forward(ctx, |server, ctx| server.receive(from, message, ctx)),
        }
    }

    fn alarm(&mut self, timer: S::Timer, ctx: &mut Context<'_, Self>) {
        match self {
            Adapter::Client(client) => client.retry(ctx),
            Adapter::Server(..) => self.forward(ctx, |server, ctx| server.alarm(timer, ctx)),
        }
    }
}

impl<S: Server> Design for Adapter<S> {
    fn server(me: NodeId, config: &Config) -> Self {
        Adapter::Server(S::create(me, config), Summary::default())
    }

    fn client(_me: NodeId, config: &Config) -> Self {
        Adapter::Client(S::Client::new(config))
    }

    fn submit(&mut self, command: Command, ctx: &mut Context<'_, Self>) {
        if let Adapter::Client(client) = self {
            client.submit(command, ctx);
        }
    }

    fn status(&self) -> Option<Status<'_>> {
        let Adapter::Server(server, summary) = self else { return None };
        Some(Status {
            epoch: summary.epoch,
            leads: summary.is_leader.then_some(summary.epoch),
            applied: summary.applied,
            last_slot: summary.compacted + summary.slots.len() as u64,
            store: server.store(),
        })
    }

    fn slot(&self, index: u64) -> Slot {
        let Adapter::Server(_, summary) = self else { return Slot::Empty };
        let Some(offset) = index.checked_sub(summary.compacted + 1) else { return Slot::Compacted };
        match summary.slots.get(offset as usize) {
            None => Slot::Empty,
            Some(&(_, value)) if index <= summary.applied => Slot::Decided(value),
            Some(&(epoch, value)) => Slot::Accepted { epoch, value },
        }
    }

    fn describe(&self, names: &Names) -> Option<String> {
        if let Adapter::Server(server, _) = self { server.waits_for(names) } else { None }
    }
}
