//! The front end: ZooKeeper's wire protocol, and the commands of the `coordination` program. You do not need
//! to read it for the tasks. Provided code.
//!
//! | module | contents |
//! |---|---|
//! | [`jute`], [`wire`] | encoding and decoding, for both clients and servers |
//! | [`gateway`], [`serve`], `standalone`, `session_log` | the TCP server for real ZooKeeper clients |
//! | [`inspect`], [`traffic`] | four-letter monitoring commands, and their statistics |
//! | [`remote`], `session`, `connection` | the [client API](crate::zk) over TCP |
//! | [`leadership`] | a leader election for your own program |
//! | [`commands`], `election`, [`mod@shell`] | the client commands and the interactive shell |

pub mod commands;
mod connection;
#[doc(hidden)]
pub mod election;
mod election_client;
pub mod gateway;
pub mod inspect;
pub mod jute;
pub mod leadership;
pub mod remote;
pub mod serve;
mod session;
mod session_log;
pub mod shell;
// This module is public only so that the tests in `tests/whole/` can run the server in virtual time.
#[doc(hidden)]
pub mod standalone;
pub mod traffic;
pub mod wire;
