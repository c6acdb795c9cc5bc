//! The store as a service for Redis clients, and the subcommands of `shards`. Provided code.
//!
//! A **gateway** is a node without stored state. It accepts Redis connections, and runs their commands as
//! transactions on a [`Client`](crate::client::Client). It also runs a mover and a garbage collector.
//!
//! | module | contents |
//! |---|---|
//! | [`resp`], `connections` | the wire protocol, and its translation to messages |
//! | `command`, `session`, `handshake` | the Redis commands, `MULTI` and `WATCH`, `HELLO` and `INFO` |
//! | `gateway`, `job`, `latches` | running commands as transactions |
//! | `dispatch`, `timestamps` | sending the client's commands, and issuing timestamps from a block |
//! | `admin`, `move_guard` | adding and removing groups, and moves to full disks |
//! | `lost_group`, `handover` | removing a lost group without losing data |
//! | `identity`, `first_start` | detecting a group that has lost all of its data, or has never started |
//! | `node` | members and gateways as one [`Process`](simnet::Process) |
//! | [`commands`] | the subcommands |

mod admin;
pub mod commands;
mod dispatch;
mod first_start;
mod handover;
mod handshake;
mod job;
mod latches;
mod lost_group;
mod move_guard;
pub mod resp;
mod session;
mod timestamps;

// These modules are public only so that the tests in `tests/whole/` can run a gateway in virtual time.
#[doc(hidden)]
pub mod command;
#[doc(hidden)]
pub mod connections;
#[doc(hidden)]
pub mod gateway;
#[doc(hidden)]
pub mod identity;
#[doc(hidden)]
pub mod node;

/// The number that the accept loop has given to a Redis connection.
type ConnectionId = u64;
