//! Communication between nodes: the wire formats, the four transports, and fault injection.

mod accept;
pub mod address;
pub mod datagram;
mod datagram_socket;
pub(super) mod dead_host;
mod dealer;
mod dial;
pub mod fault_injector;
pub mod frame;
mod framing;
pub(crate) mod keepalive;
pub(super) mod listener;
mod loss;
mod multicast;
pub mod mutation;
pub mod packet;
mod queue;
pub mod reliable;
pub mod tcp;
pub mod transport;
pub mod udp;
#[cfg(feature = "zmq")]
pub mod zmq;
pub mod zmtp;
