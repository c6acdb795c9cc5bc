//! Remote procedure calls (RPC) over a network that may lose, delay and duplicate datagrams (Birrell and
//! Nelson, *Implementing Remote Procedure Calls*, 1984). Provided code.
//!
//! The client's **stub** marshals a call into bytes. The server's **skeleton** unmarshals the call, executes
//! it and marshals the answer. A client that gets no reply retransmits its request. If only the *reply* was
//! lost, the server has already executed the call, and it can treat the duplicate in two ways:
//!
//! - **At-least-once**: it executes every request that arrives. This is safe only if neither a repeated nor a
//!   late request changes the state.
//! - **At-most-once**: it recognizes a duplicate by its request ID, and does not execute the call again.
//!
//! If the client keeps retransmitting, and the server's state survives crashes, each call executes exactly
//! once.

pub mod call;
pub mod client;
mod labels;
pub mod node;
pub mod registry;
pub mod request_id;
pub mod rules;
pub mod server;
pub mod setup;

pub use call::{Answer, Call};
pub use client::Client;
pub use node::{Message, Node, Output, Timer, View};
pub use registry::Registry;
pub use request_id::RequestId;
pub use server::{Semantics, Server};
