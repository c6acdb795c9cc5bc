//! The command line that all labs share. It builds a lab's binary from a description of its protocol.
//!
//! A lab implements [`Setup`] to describe its cluster, invariants, faults and liveness goal, and its `main`
//! function passes that type to a [`Shell`]:
//!
//! ```no_run
//! # mod example {
//! #     use simnet::lab::{Bounds, Outputs, Progress, Setup};
//! #     use simnet::{Cluster, Context, MonitorEvent, Coverage, Monitor, NodeId, Nodes, Observe, Process, Random, Swarm, Time, Violation};
//! #     use serde::{Deserialize, Serialize};
//! #     use std::time::Duration;
//! #     #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! #     pub struct Node;
//! #     #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
//! #     pub struct Hello;
//! #     impl simnet::Message for Hello { fn name(&self) -> &'static str { "Hello" } }
//! #     impl Process for Node {
//! #         type Message = Hello;
//! #         type Timer = ();
//! #         type Output = Hello;
//! #         fn start(&mut self, ctx: &mut Context<'_, Self>) { ctx.output(Hello) }
//! #         fn receive(&mut self, _: NodeId, _: Hello, _: &mut Context<'_, Self>) {}
//! #         fn alarm(&mut self, _: (), _: &mut Context<'_, Self>) {}
//! #     }
//! #     impl Observe for Node { type View = (); fn view(&self) {} }
//! #     #[derive(Clone, PartialEq, Eq, Hash)]
//! #     pub struct Rules;
//! #     impl Monitor<Node> for Rules {
//! #         fn check(&mut self, _: Time, _: &MonitorEvent<'_, Node>, _: &dyn Nodes<Node>, _: &mut Coverage) -> Result<(), Violation> { Ok(()) }
//! #     }
//! #     #[derive(Clone, Debug, Default, Serialize, Deserialize)]
//! #     pub struct Roles {}
//! #     impl std::fmt::Display for Roles { fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result { f.write_str("one node") } }
//! #     impl Setup for Roles {
//! #         type Node = Node;
//! #         type Rules = Rules;
//! #         const PROTOCOL: &'static str = "hello";
//! #         const STORM_TEST: &'static str = "part_a_says_hello";
//! #         const GOAL: &'static str = "each node says hello";
//! #         fn check(&self) -> Result<(), String> { Ok(()) }
//! #         fn cluster(&self) -> Cluster<Node> { let mut nodes = Cluster::new(); nodes.node("n1", || Node); nodes }
//! #         fn rules(&self) -> Rules { Rules }
//! #         fn draw(_: &mut Random) -> Self { Roles {} }
//! #         fn swarm(&self) -> Swarm { Swarm::default() }
//! #         fn liveness_timeout(&self) -> Duration { Duration::from_secs(1) }
//! #         fn is_done(&self, progress: &Progress<'_, Node>) -> bool { !progress.outputs().is_empty() }
//! #         fn outcome<'a>(&self, _: &Outputs<Self>, _: &dyn Fn(NodeId) -> Option<&'a Node>) -> serde_json::Map<String, serde_json::Value> { Default::default() }
//! #         fn small() -> Self { Roles {} }
//! #         fn bounds(&self) -> Bounds { Bounds::default() }
//! #     }
//! # }
//! # use example::Roles;
//! use simnet::lab::{NoCommands, Shell};
//!
//! fn main() -> std::process::ExitCode {
//!     Shell::new("07-paxos", "paxos", "Single-decree Paxos.").protocol::<Roles>().main(|own: NoCommands| match own {})
//! }
//! ```
//!
//! As a result, every lab's binary has the same commands, flags, reports and exit statuses:
//!
//! | command | action |
//! |---|---|
//! | `run --on WORLD` | runs one experiment in one world and prints a [report](simnet_core::report) |
//! | `simulate --seeds N` | injects random faults, checking safety throughout and liveness once they stop |
//! | `check` | model checks a small cluster within stated bounds |
//! | `search` | runs the [adversarial search](simnet_core::adversary), in a lab that calls [`Shell::with_search`] |
//! | `nodes` | lists the nodes of an experiment and the resources that they need ([`NodeList`]) |
//! | `node NAME --peers LIST` | runs one node of a cluster that spans terminals, containers or machines |
//!
//! A lab tests all of these commands with one call to [`conformance::check`], and its saved scenarios with [`scenarios::check`]. [`block_on`] and [`fresh_seed`]
//! are helpers for lab-specific commands. A lab whose nodes open their own sockets implements
//! [`programs::Programs`] instead of [`Setup`].
//!
//! # Layers
//!
//! A directory may import only from those below it in this table.
//!
//! | directory | contents |
//! |---|---|
//! | `testing/` | the checks that a lab's tests run against its binary |
//! | `system/` | the commands of a system file, whose nodes are arbitrary programs |
//! | `programs/` | the commands of a lab whose nodes open their own sockets |
//! | `commands/` | the commands of all other labs |
//! | `result/` | a report as tables |
//! | `execution/` | one run, with its faults and its verdict |
//! | `experiment/` | the experiment file |
//! | `protocol/` | what a lab declares |
//! | `operations/` | the log of operations, and the measures |

pub(crate) mod commands;
pub(crate) mod execution;
pub mod experiment;
#[doc(hidden)]
pub mod operations;
pub mod programs;
pub(crate) mod protocol;
#[doc(hidden)]
pub mod result;
#[cfg(unix)]
#[doc(hidden)]
pub mod system;
pub(crate) mod testing;

pub use commands::custom_commands::{block_on, fresh_seed};
pub use commands::node::{NodeArgs, delay, run_node};
pub use commands::shell::{NoCommands, Shell};
#[doc(hidden)]
pub use commands::{duration_flag, waiting};
#[doc(hidden)]
pub use experiment::links;
#[doc(inline)]
pub use experiment::measure;
pub use experiment::node_list::{NodeInfo, NodeList};
pub use experiment::sync::{MEASURED, measured_sync};
#[doc(hidden)]
pub use operations::time_series;
#[doc(inline)]
pub use operations::{Latencies, LatencySummary, LeaderFn, Leadership, Stopwatch, Throughput, Times};
pub use protocol::bounds::{Bounds, in_range, keep_links_reliable, reliable_fifo};
pub use protocol::progress::Progress;
pub use protocol::setup::{GatewayOf, Outputs, Setup, facts, quotient};
pub use protocol::test_case::TestCase;
pub use simnet_core::history::{Call, history_of};
#[doc(inline)]
pub use testing::conformance;
#[doc(hidden)]
pub use testing::hand_calculation;
#[doc(inline)]
pub use testing::scenarios;
