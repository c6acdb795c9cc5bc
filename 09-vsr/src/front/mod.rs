//! The interface for external clients. The protocol does not depend on this module. Provided code.
//!
//! | Module | Contents |
//! |---|---|
//! | [`gateway`] | requests and replies as lines of JSON over TCP |
//! | [`session`] | when `vsr client` retransmits a request |
//! | `commands`, `client` | `vsr server` and `vsr client`, compiled into the binary |

pub mod gateway;
pub mod session;
