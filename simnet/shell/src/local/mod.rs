//! The local world: runs each node as an operating system process, over real sockets and files.
//!
//! The core of a node is an [`Engine`](engine::Engine), which implements the semantics of
//! [`Process`](simnet_core::Process) without doing any I/O. The [`node`] module adds the clock, a
//! [`transport`] carries the messages, and a data directory holds the storage. A
//! [`LiveRun`](live_run::LiveRun) starts a whole cluster. Each start or restart of a node begins a new
//! **incarnation** of that node.
//!
//! To run a node inside your own async program, use [`NodeHandle`].
//!
//! The recordings of all nodes are merged in causal order into one trace, which is then [replayed](replay).
//! This lets the simulation's monitors check every state of a real run.
//!
//! # Layers
//!
//! A directory may import only from those below it in this table.
//!
//! | directory | contents |
//! |---|---|
//! | `run/` | a whole cluster: [`live_run`] drives it on the hosts of a [`world`] |
//! | `process/` | one node: its [`engine`], its event loop ([`node`]) and its `main` ([`child`]) |
//! | `clients/` | external clients: their [connections](clients), and the [`gateway`] into a node |
//! | `record/` | traces: [`recording`], merging and [`replay`] |
//! | `wire/` | messages between nodes: the [format](frame), the [`transport`]s and the [`fault_injector`] |
//! | `disk/` | durable storage: the journal and its data directory |

pub mod clients;
pub(crate) mod console;
pub(crate) mod disk;
pub(crate) mod process;
pub(crate) mod record;
pub(crate) mod run;
pub(crate) mod wire;

#[doc(inline)]
pub use clients::gateway;
pub use disk::disk_space;
pub use process::handle::NodeHandle;
pub use process::{child, cluster, embedded, engine, node, peers, standalone, stop};
pub use record::{recording, replay};
pub use run::{host_load, live_run, world};
pub use wire::dead_host::dead_host;
pub use wire::listener::ShutdownOnDrop;
pub use wire::{address, fault_injector, frame, mutation, transport, zmtp};

// Internals that labs do not use directly.
#[doc(hidden)]
pub use disk::{folder, journal, medium, storage};
#[doc(hidden)]
pub use process::{control, experiment_node::is_experiment_node, todo};
#[doc(hidden)]
pub use record::merge;
#[cfg(feature = "lab")]
#[doc(hidden)]
pub use run::kubernetes;
#[cfg(unix)]
#[doc(hidden)]
pub use run::mininet;
#[doc(hidden)]
pub use run::{docker, launch, run_folder};
#[cfg(feature = "zmq")]
#[doc(hidden)]
pub use wire::zmq;
#[doc(hidden)]
pub use wire::{datagram, packet, reliable, tcp, udp};

/// A boxed future. Returning one from a non-generic function compiles its code once in this crate, instead of
/// once in every lab that awaits it.
#[doc(hidden)]
pub type Boxed<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Awaits `future`, or waits forever if it is `None`.
async fn or_never<F: Future>(future: Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}
