//! A process of a protocol, and the rules of the world around it.

use crate::context::Context;
use crate::node::{Name, Names, NodeId};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::hash::Hash;

/// A message between processes.
pub trait Message: Clone + Debug + Eq + Hash + Serialize + DeserializeOwned + 'static {
    /// The message's name in the paper, short: it stands in traces, in pictures and in the table of counters.
    fn name(&self) -> &'static str;

    /// Whether the message waits until everything is durable that its sender synced before: the rule of [storage](Process). With `false` it leaves at
    /// once, and may overtake earlier messages. That is right only for a message that promises nothing about the sender's own storage.
    fn waits_for_sync(&self) -> bool {
        true
    }
}

/// The bytes of a message, as the live transports encode it.
pub(crate) fn encoded_len<M: Message>(message: &M) -> u64 {
    postcard::experimental::serialized_size(message).map_or(0, |size| size as u64)
}

/// The rule that a message is no longer than its transport carries.
#[doc(hidden)]
pub const FITS: &str = "a message fits its transport";

/// What [`FITS`] expects of a message, and what it got. Lengths are in bytes, encoded.
#[doc(hidden)]
pub fn too_long(name: &str, length: usize, longest: usize) -> (String, String) {
    (format!("at most {longest} bytes a message"), format!("{name} of {length} bytes"))
}

/// A process of a distributed protocol, as papers describe one.
///
/// It reacts to one event at a time: a start, a message, an alarm. It holds the protocol's state and nothing else; the
/// roles of one protocol (proposer, acceptor, learner, client) are variants of one enum that is the `Process`.
///
/// # The rules of the world
///
/// **Pure.** A process touches no socket, clock, thread, file or random source. It asks its [`Context`] for all of these, and the same calls with the
/// same answers leave the same state. It keeps `BTreeMap`s, not `HashMap`s, whose order differs from run to run. Handlers run one at a time, to the
/// end, and do not wait.
///
/// **Effects.** The context only records requests; the world carries them out after the handler, in the order recorded. A crash may come between any
/// two effects of one handler.
///
/// **Messages** may be lost, late, duplicated and out of order, as the world's hub and its faults decide. They are never forged and never altered. A
/// message of a node to itself is never lost, unless the node crashes first. Requests from outside are messages too; they come from client nodes. A
/// process reports results to the outside by [`Context::output`].
///
/// **Length.** Each transport carries messages up to a stated length, encoded: 8 MB over a stream, 60 kB in a datagram. A longer one breaks a rule in the
/// simulation. A protocol bounds its batches by bytes, and sends what may grow without bound [in parts](crate::parts).
///
/// **Timers.** There is at most one pending alarm for each value of [`Process::Timer`]: setting it again moves it. Alarms are measured
/// by the node's own clock, which may be ahead, behind, fast or slow.
///
/// **Crashes.** A crash drops the process' value and all its alarms. A restart builds a new value, by the same factory that built the first one, and
/// calls [`start`](Process::start). Only [storage](Context::storage) survives.
///
/// **Storage.** A write is volatile until [`sync`](crate::storage::Storage::sync). A send recorded before a sync may leave before the sync has ended;
/// nothing recorded after it, in this handler or a later one, leaves until it has. Only [messages that need not wait](Message::waits_for_sync) go earlier. The
/// world may carry out several syncs as one. A crash decides the fate of unsynced writes: kept, lost, or a part of each. A write that fails, because the
/// disk is full, stops the node. A node whose synced bytes turn out damaged does not start again, unless it can [repair its
/// log](Process::REPAIRS_LOG).
///
/// # Panics
///
/// A panic in a handler is a broken rule: the run ends there and shows it. Assert the paper's invariants.
///
/// # Example
///
/// A process that adds up the numbers it receives and answers with the sum:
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
/// assert_eq!(sim.outputs()[0].output, 3);
/// ```
pub trait Process: Sized + Clone + Eq + Hash + 'static {
    /// The messages between these processes.
    type Message: Message;
    /// The purposes of alarms. Often an enum with one variant a purpose.
    type Timer: Clone + Debug + Eq + Hash;
    /// The results reported to the outside: a decided value, a client's response.
    type Output: Clone + Debug + Serialize;

    /// Whether the process can start without a log entry that was damaged, because other nodes have it: see
    /// [`Storage::log_after_damage`](crate::storage::Storage::log_after_damage). By default a node with a damaged disk does not start.
    const REPAIRS_LOG: bool = false;

    /// Whether an [output](Context::output) waits for earlier syncs, as [messages](Message::waits_for_sync) do. With `false` it is reported at once.
    const OUTPUT_WAITS: bool = true;

    /// The node starts; also after a restart, when [`Context::storage`] has the writes that survived.
    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        let _ = ctx;
    }

    /// A message has arrived.
    fn receive(&mut self, from: NodeId, message: Self::Message, ctx: &mut Context<'_, Self>);

    /// An alarm has gone off. It is no longer pending.
    fn alarm(&mut self, timer: Self::Timer, ctx: &mut Context<'_, Self>) {
        let _ = (timer, ctx);
    }

    /// The value of a written record in a few words, for traces and pictures: `term=2 for=m1`. `value` has the bytes of
    /// [`Storage::write`](crate::storage::Storage::write), in postcard's format; `names` are those of the nodes, by id. By default a picture shows the
    /// record's name alone.
    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        let _ = (record, value, names);
        None
    }
}

/// A process whose state can be inspected: by monitors, by pictures, by a run that explains why it is stuck.
pub trait Observe: Process {
    /// The part of the state that the protocol's invariants are about, as plain data.
    type View: Clone + Debug + PartialEq + Serialize;

    /// The view of the process' present state.
    fn view(&self) -> Self::View;

    /// What the process waits for, in words, or `None` when it has nothing to do: "a quorum of promises for ballot 3.0, has a1".
    /// Other nodes are called by their `names`.
    fn waits_for(&self, names: &Names) -> Option<String> {
        let _ = names;
        None
    }
}
