//! The channel API for applications, over gRPC. The protocol does not depend on it. Provided code.
//!
//! | module | contents |
//! |---|---|
//! | [`program`] | an API modeled on `tokio::sync::mpsc` |
//! | `encoding`, `nulls` | how a message becomes bytes, and is checked |
//! | `json` | [`Json`](crate::Json), a message that travels as JSON |
//! | [`long`] | messages that are too large for a channel |
//! | `grpc`, `incoming`, `outage` | the transport between nodes |
//! | `addresses`, `joining`, `callback`, `hosted` | nodes that join with an unlisted address |
//! | [`commands`] | `channels serve` |

mod addresses;
mod callback;
pub mod commands;
mod encoding;
mod grpc;
mod hosted;
mod incoming;
mod joining;
pub(crate) mod json;
pub mod long;
mod nulls;
mod outage;
pub mod program;
