//! The core of `simnet`: the process interface, the simulator, the model checker and their reports. Depend on
//! `simnet` instead, which re-exports this crate and has the overview documentation.
//!
//! Items marked `#[doc(hidden)]` are public only for `simnet-shell` or for a macro, and may change.

pub mod adversary;
pub mod campaign;
#[cfg(feature = "checked")]
pub mod checked;
mod deprecated;
mod explain;
#[cfg(feature = "intercept")]
mod intercept;
mod judge;
mod network;
mod node;
#[cfg(feature = "async")]
pub mod program;
pub mod sim;
pub mod text;
pub mod topology;

#[doc(inline)]
pub use campaign::{Campaign, Trial};
#[doc(hidden)]
pub use campaign::{explorer, shard, shrink};
pub use cluster::Cluster;
pub use context::{Context, Effect, EffectOf};
pub use delay::Delay;
pub use explain::{diagram, page, trace};
#[doc(hidden)]
pub use explain::{record, world_kind::WorldKind};
pub use fault::{Fault, Plan};
pub use hash::TraceHash;
#[doc(hidden)]
pub use judge::panics;
#[cfg(feature = "async")]
use judge::warnings;
pub use judge::{history, linearizability, monitor, report, rule, solo, transactions};
pub(crate) use judge::{tally, work_limit};
pub use monitor::{Coverage, Judgement, Monitor, MonitorEvent, Nodes, Violation};
pub use network::{buffer, delay, experiment, fault, hub, swarm};
pub use node::log_row::{LogCell, LogRow};
#[doc(hidden)]
pub use node::{Name, checksum, cluster, context, process, time};
pub use node::{Names, NodeId};
pub use node::{admission, parts, random, storage};
pub(crate) use node::{hash, pairs, state_machine};
pub use process::{Message, Observe, Process};
#[cfg(feature = "async")]
#[doc(no_inline)]
pub use program::tokio;
pub use random::{Chance, Random, RandomSource};
#[doc(inline)]
pub use scenario::Scenario;
#[doc(inline)]
pub use sim::Sim;
#[doc(hidden)]
pub use sim::{determinism, scenario};
pub use solo::Solo;
pub use state_machine::StateMachine;
pub use storage::{DiskOutcome, Storage};
pub use swarm::{NetworkConditions, Storm, Swarm};
pub use tally::{Count, Tally};
#[doc(hidden)]
pub use text::nearest;
pub use time::Time;

#[doc(hidden)]
#[allow(deprecated)]
pub use deprecated::{monitor::Happening, monitor::Marks, storage::DiskFate, swarm::Weather};

/// Runs the example in simnet's README, because that crate has no doc tests.
#[cfg(doctest)]
#[doc = include_str!("../../README.md")]
struct Readme;
