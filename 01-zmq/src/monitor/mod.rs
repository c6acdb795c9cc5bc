//! A socket's connection events, as a typed stream. Provided code.
//!
//! A ZeroMQ socket hides its connections: `send` and `recv` never report that a peer has come or gone. The
//! socket monitor does. The raw events of `zeromq` identify a connection sometimes by identity and sometimes
//! by address. This module numbers the connections, and gives every event both the number and the address.
//!
//! | module | contents |
//! |---|---|
//! | [`ledger`] | tracks open connections and translates events; no I/O |
//! | [`watch`] | the stream of translated events |
//!
//! `zeromq` has two limitations here. Most sockets notice a disconnection only while they receive (PUB and
//! PUSH notice it immediately, and XPUB never reports it). Also, at most 1024 events are buffered, and further
//! ones are lost.

pub mod ledger;
pub mod watch;
