//! The channel API for applications, over gRPC. The protocol does not depend on it. Provided code.
//!
//! | module | contents |
//! |---|---|
//! | [`program`] | an API modeled on `tokio::sync::mpsc` |
//! | [`long`] | messages that are too large for a channel |
//! | `grpc`, `incoming` | the transport between nodes |

mod grpc;
mod incoming;
pub mod long;
pub mod program;
