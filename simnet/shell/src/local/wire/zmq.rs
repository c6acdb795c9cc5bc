//! The `zmq` transport: each node has a ZeroMQ ROUTER that listens, and a DEALER for each peer that it sends to.
//!
//! Its connections are those of the transport [`tcp`](super::tcp). Each begins with the handshake of [ZMTP](super::zmtp), and each frame is one message
//! of ZeroMQ: a DEALER of any ZeroMQ library can send to a node, and its ROUTER can stand in a node's place. The node reads ZMTP itself, since the
//! crate `zeromq` 0.7 allocates any length that a frame announces, and can neither name nor disconnect a peer.

use super::framing::Framing;
use super::tcp::Tcp;
use super::transport::{Addresses, Place, Transport, Wire};
use std::io;
use std::net::SocketAddr;

/// A listening ROUTER.
#[derive(Debug)]
pub struct Zmq(Tcp);

impl Transport for Zmq {
    async fn bind(address: SocketAddr) -> io::Result<Self> {
        Tcp::bind(address).await.map(Zmq)
    }

    fn address(&self) -> SocketAddr {
        self.0.address()
    }

    fn start(self, place: Place, addresses: Addresses) -> Wire {
        self.0.start_with(Framing::Zmtp, place, &addresses)
    }
}
