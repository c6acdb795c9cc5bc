//! Runs nodes on real sockets, and implements the `kademlia` commands. The protocol does not depend on this
//! module. Provided code.
//!
//! | module | purpose |
//! |---|---|
//! | [`gateway`] | connects a node to a UDP socket, using the format of [`wire`](crate::wire) |
//! | [`dht`] | an async API to start a node, and to publish and look up values |
//! | [`discovery`] | lets lab 01's subscribers find publishers through the DHT |
//! | [`crawl`] | discovers all nodes of a network |
//! | `joins` | recognizes the nodes that join |
//! | `route` | keeps loopback addresses from being sent to other machines |
//! | `commands` | the command line |

pub mod crawl;
pub mod dht;
pub mod discovery;
pub mod gateway;
mod joins;
mod route;
