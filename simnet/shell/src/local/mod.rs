//! The local world: the same processes as programs of the operating system, over real sockets and files.
//!
//! A node is an [`Engine`](engine::Engine), which keeps the rules of [`Process`](simnet_core::Process) and knows nothing of the machine. Around it,
//! [`node`] has the clock, a [`transport`] carries the messages, and a folder holds the storage. A [`LiveRun`](live_run::LiveRun) starts a whole
//! cluster.
//!
//! The recordings of all nodes are merged by vector clocks into one trace of the usual format, and [run again](replay): the monitors of
//! the simulated world check every state of a real run.
//!
//! # Folders
//!
//! A folder imports only from those below it in this table.
//!
//! | folder | contents |
//! |---|---|
//! | `run/` | a whole run: [`live_run`] as a lab starts it, the [hosts](world) it may use (containers, Mininet) |
//! | `process/` | one node: its rules in the [`engine`], its life in [`node`], its `main` in [`child`] |
//! | `clients/` | programs outside the cluster: their [connections](clients), and the [`gateway`] to a node |
//! | `record/` | the traces of a run: [`recording`], their merging, [`replay`] |
//! | `wire/` | messages between nodes: the [format](frame), the [`transport`]s, the [`fault_injector`] below them |
//! | `disk/` | storage that survives its process: its journal, and the folder that holds it |

pub mod clients;
mod disk;
mod process;
mod record;
mod run;
mod wire;

#[doc(inline)]
pub use clients::gateway;
pub use process::{alone, child, embedded, engine, node, peers, stop};
pub use record::{recording, replay};
pub use run::{live_run, world};
pub use wire::{fault_injector, frame, mutation, transport, zmtp};

// The parts that no lab uses by itself.
#[doc(hidden)]
pub use disk::{folder, journal, medium, storage};
#[doc(hidden)]
pub use process::control;
#[doc(hidden)]
pub use record::merge;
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

/// The future of a function that is not generic. In a box, its code is compiled once, here, and not again in each lab that awaits it.
#[doc(hidden)]
pub type Boxed<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Waits for this future, or for ever when there is none.
async fn or_never<F: Future>(future: Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

/// The earlier name of [`fault_injector`].
#[doc(hidden)]
pub mod mischief {
    pub use super::fault_injector::{BadWire, FaultInjector as Mischief, InjectedFaults as Done};
}

/// The earlier name of [`live_run`].
#[doc(hidden)]
pub mod stage {
    pub use super::live_run::{Ambush, LiveRun as Stage, LiveRunError as StageError, News, Played};
}
