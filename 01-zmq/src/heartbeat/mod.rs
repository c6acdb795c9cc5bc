//! Heartbeats, which detect a peer that has failed without closing its connection. Provided code.
//!
//! TCP reports a failure only if the peer's operating system closes the connection. After a power failure, a
//! pulled cable or a hung process, nothing arrives. So each side sends a heartbeat when it has nothing else
//! to send, and presumes the peer dead after `liveness` intervals without a message. `zeromq` has no
//! heartbeats of its own, and does not understand the PING of a libzmq peer that sets `ZMQ_HEARTBEAT_IVL`.
//! These heartbeats are ordinary messages, so they work with every peer.
//!
//! [`heart`] is the failure detector, without I/O or a clock; [`watch`] owns the socket.

pub mod heart;
pub mod watch;
