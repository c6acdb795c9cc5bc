//! The [`Process`] trait, and the system model that every world (the simulator, the model checker and the
//! real runtimes) implements.

use crate::node::context::Context;
use crate::node::log_row::LogRow;
use crate::node::{Name, Names, NodeId};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::hash::Hash;

/// A message that processes send to each other, usually an enum with one variant per message in the paper.
///
/// # Encoding
///
/// Real nodes encode messages with [postcard](https://docs.rs/postcard), which stores neither names nor types.
///
/// - All nodes need the same definition. If two builds order their fields or variants differently, values can be
///   swapped without an error.
/// - A message cannot contain a `serde_json::Value`, or use serde's `tag`, `untagged`, `flatten` or
///   `skip_serializing_if`. The simulation does not decode messages, so such a type may fail only on real sockets.
pub trait Message: Clone + Debug + Eq + Hash + Serialize + DeserializeOwned + 'static {
    /// Returns a short name for this kind of message, such as `"Prepare"`.
    ///
    /// The name labels the message in traces, diagrams and counters. [`Fault::Filter`](crate::Fault::Filter)
    /// selects messages by it.
    fn name(&self) -> &'static str;

    /// Returns whether this message is held back until the sender's earlier [syncs](crate::Storage::sync)
    /// have completed. The default is `true`.
    ///
    /// With `false`, the message is sent immediately and may overtake earlier messages. This is safe only if
    /// the message makes no promise about what the sender has stored.
    fn waits_for_sync(&self) -> bool {
        true
    }

    /// Returns the **label** of this message: what diagrams show after its [name](Self::name), such as `sqn=2 trail=0`.
    /// If this returns `None` or panics, they show all fields. The trace and the page of a run keep the whole message.
    ///
    /// Put the most important field first. Spell a value as violations do, because the excerpt of a failing run
    /// prefers the events that share words with its violation.
    fn label(&self, names: &Names) -> Option<String> {
        let _ = names;
        self.decoded_fields()
    }

    /// Returns the fields of a message that holds marshaled bytes. They are its default [label](Self::label).
    fn decoded_fields(&self) -> Option<String> {
        None
    }
}

/// Returns the size of `message` in bytes, as the real transports encode it.
pub(crate) fn encoded_len<M: Message>(message: &M) -> u64 {
    postcard::serialized_size(message).map_or(0, |size| size as u64)
}

/// The name of the invariant that no message exceeds the size limit of its transport.
#[doc(hidden)]
pub const FITS: &str = "a message fits its transport";

/// Returns the `expected` and `got` texts for a violation of [`FITS`]. Lengths are in encoded bytes.
#[doc(hidden)]
pub fn too_long(name: &str, length: usize, max_bytes: usize) -> (String, String) {
    (format!("at most {max_bytes} bytes per message"), format!("{name} of {length} bytes"))
}

/// One node's part in a distributed protocol, written as an event-driven state machine.
///
/// The implementing type holds the protocol state of one node. The **world** (the simulator, the model
/// checker, or a runtime with real sockets) calls one of three handlers for each event:
///
/// | handler | called when |
/// |---|---|
/// | [`start`](Process::start) | the node starts, or restarts after a crash |
/// | [`receive`](Process::receive) | a message arrives |
/// | [`alarm`](Process::alarm) | a timer fires |
///
/// A handler updates the state, and uses its [`Context`] to send messages, set timers and write to storage.
/// All nodes of a cluster have the same `Process` type. If a protocol has several roles, such as proposer,
/// acceptor and client, make them the variants of one enum.
///
/// # System model
///
/// ## Determinism
///
/// Given the same events and the same values from its [`Context`], a process must behave in the same way, or
/// a failing run cannot be replayed. It must therefore not use sockets, clocks, threads, files or random
/// number generators directly. Use `BTreeMap` instead of `HashMap`, whose iteration order differs between
/// runs. Handlers run one at a time and to completion, and must not block.
///
/// ## Effects
///
/// A call such as [`Context::send`] only records an **effect**. The world executes the effects in order after
/// the handler has returned. They are not atomic: the node can crash between any two effects of one handler.
///
/// ## Messages
///
/// The network may drop, delay, duplicate and reorder messages, but it never forges or corrupts them. A
/// message that a node sends to itself is lost only if the node crashes first. Client requests are ordinary
/// messages, sent by client nodes. A process reports its results with [`Context::output`].
///
/// Every transport limits the encoded size of a message: 8 MB over a stream, and 60 kB in a datagram. The
/// simulation reports a larger message as an invariant violation. Limit batches by their size in bytes, and
/// send anything that can grow without bound [in parts](crate::parts).
///
/// ## Timers
///
/// Each value of [`Process::Timer`] identifies one timer. A timer fires once, and setting a pending timer
/// again replaces its deadline. Timers use the node's local clock, which may be ahead or behind and may run
/// fast or slow.
///
/// ## Crashes
///
/// A crash destroys the process and cancels its timers. Only [storage](Context::storage) survives. On
/// restart, the world builds a new process with the factory that was passed to
/// [`Cluster::node`](crate::Cluster::node), and calls [`start`](Process::start), which should recover the
/// state from storage.
///
/// ## Storage
///
/// A write is durable only after a [`sync`](crate::storage::Storage::sync). A crash may keep all, some or
/// none of the unsynced writes.
///
/// A message that is sent after a sync, in the same handler or a later one, does not leave the node until the
/// sync has completed, unless it [opts out](Message::waits_for_sync). A message that is sent before the sync
/// may leave earlier. So to make a promise that survives a crash: **write, sync, then send**. The world may
/// combine several syncs into one (group commit).
///
/// A write that fails because the disk is full stops the node. A node whose synced data is damaged does not
/// restart, unless it can [repair its log](Process::REPAIRS_LOG).
///
/// # Panics
///
/// A panic in a handler ends the run and is reported as an invariant violation, so use `assert!` freely to
/// check the paper's invariants.
///
/// # Example
///
/// This process adds up the numbers that it receives, and replies with the sum:
///
/// ```
/// use simnet::{Cluster, Context, Message, NodeId, Process, Sim};
/// use serde::{Deserialize, Serialize};
/// use std::time::Duration;
///
/// #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
/// enum Counting { Add(u64), Sum(u64) }
///
/// impl Message for Counting {
///     fn name(&self) -> &'static str {
///         match self { Counting::Add(_) => "Add", Counting::Sum(_) => "Sum" }
///     }
/// }
///
/// #[derive(Clone, PartialEq, Eq, Hash, Default)]
/// struct Counter { sum: u64 }
///
/// impl Process for Counter {
///     type Message = Counting;
///     type Timer = ();
///     type Output = u64;
///
///     fn receive(&mut self, from: NodeId, message: Counting, ctx: &mut Context<'_, Self>) {
///         match message {
///             Counting::Add(number) => {
///                 self.sum += number;
///                 ctx.send(from, Counting::Sum(self.sum));
///             }
///             Counting::Sum(sum) => ctx.output(sum),
///         }
///     }
/// }
///
/// let mut cluster = Cluster::new();
/// let server = cluster.node("server", Counter::default);
/// let client = cluster.node("client", Counter::default);
/// let mut sim = Sim::new(7, &cluster);
/// sim.inject(client, server, Counting::Add(3));
/// sim.run_for(Duration::from_secs(1));
/// assert_eq!(sim.violation(), None);
/// assert_eq!(sim.outputs()[0].output, 3);
/// ```
pub trait Process: Sized + Clone + Eq + Hash + 'static {
    /// The messages that these processes exchange.
    type Message: Message;
    /// Identifies a timer. Usually an enum with one variant per purpose, or `()` if there is at most one
    /// timer.
    type Timer: Clone + Debug + Eq + Hash;
    /// The results that the process reports to tests and users, such as a decided value or a client's
    /// response.
    type Output: Clone + Debug + Serialize;

    /// Whether the process can restart with a damaged log entry missing, and recover that entry from other
    /// nodes.
    ///
    /// See [`Storage::log_after_damage`](crate::storage::Storage::log_after_damage). By default, a node with
    /// a damaged disk does not restart.
    const REPAIRS_LOG: bool = false;

    /// Whether an [output](Context::output) is held back until earlier syncs have completed, as
    /// [messages](Message::waits_for_sync) are. With `false`, it is reported immediately.
    const OUTPUT_WAITS: bool = true;

    /// Called before any other handler, when the node first starts and after every restart.
    ///
    /// After a restart, [`Context::storage`] holds the writes that survived the crash, and no timer is set.
    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        let _ = ctx;
    }

    /// Called when `message` arrives from the node `from`. The message may be a duplicate, or arbitrarily
    /// old.
    fn receive(&mut self, from: NodeId, message: Self::Message, ctx: &mut Context<'_, Self>);

    /// The timer handler: called when a timer that was set with [`Context::set_timer`] fires.
    ///
    /// The timer is no longer pending. To make it periodic, set it again here.
    fn alarm(&mut self, timer: Self::Timer, ctx: &mut Context<'_, Self>) {
        let _ = (timer, ctx);
    }

    /// Formats a stored record for traces and diagrams, for example as `term=2 for=m1`.
    ///
    /// `value` is the postcard encoding of what was passed to
    /// [`Storage::write`](crate::storage::Storage::write), and `names` holds the node names, indexed by id.
    /// With the default, `None`, a diagram shows only the name of the record.
    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        let _ = (record, value, names);
        None
    }

    /// Returns what diagrams show for `output`, such as `Stored key=2c26`. It is like [`Message::label`], but includes
    /// the name.
    fn output_label(output: &Self::Output, names: &Names) -> Option<String> {
        let _ = (output, names);
        None
    }
}

/// A process that exposes its state to monitors, diagrams and the reports of stalled runs.
pub trait Observe: Process {
    /// The part of the state that the protocol's invariants refer to, as plain data.
    type View: Clone + Debug + PartialEq + Serialize;

    /// Returns a snapshot of the current state.
    fn view(&self) -> Self::View;

    /// Returns the state that a trace records whenever it changes, and that the page of a run shows.
    /// The default is the [`View`](Self::View). If this panics, the state is not recorded, and the run continues.
    fn recorded_state(&self) -> serde_json::Value {
        serde_json::to_value(self.view()).unwrap_or_default()
    }

    /// Describes what the process is waiting for, or returns `None` if it is idle.
    ///
    /// The text is printed when a run stalls. An example is "a quorum of promises for ballot 3.0, has a1".
    /// Use `names` to refer to other nodes.
    fn waits_for(&self, names: &Names) -> Option<String> {
        let _ = names;
        None
    }

    /// Returns the voting members according to this node's state, if the protocol can change them.
    ///
    /// A real node needs them once, to agree on a cluster identity for a data directory that has none.
    fn current_members(&self) -> Option<Vec<NodeId>> {
        None
    }

    /// Returns the state that the explorer shows for this node, as a JSON object. The default is the
    /// [`View`](Self::View).
    ///
    /// Override it to show the variables of the protocol's paper, such as Raft's term, vote, log and commit
    /// index. Unlike the view, it is not recorded after every event, so it may be larger.
    fn protocol_state(&self, names: &Names) -> serde_json::Value {
        let _ = names;
        serde_json::to_value(self.view()).unwrap_or_default()
    }

    /// Returns this node's copy of a replicated log, or `None` if it has none, which is the default.
    ///
    /// The explorer shows the logs of all nodes in one table. That table replaces the field `log` of
    /// [`protocol_state`](Self::protocol_state), which then appears only in a node's full state.
    fn log_row(&self, names: &Names) -> Option<LogRow> {
        let _ = names;
        None
    }
}
