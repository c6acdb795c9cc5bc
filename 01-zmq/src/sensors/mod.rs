//! One subscriber for several publishers, built from a poller and upcalls. Provided code.
//!
//! The subscriber has one socket per quantity, and connects each to every publisher. A poller waits on all
//! sockets at once. Each message is delivered by an **upcall**: the library calls the application's code,
//! instead of the other way around.
//!
//! | module | contents |
//! |---|---|
//! | [`reading`] | a measurement, and the subscriptions that match it; no I/O |
//! | [`upcall`] | the application's callbacks, and dispatching to them; no I/O |
//! | [`poller`] | fair polling of several sockets |
//! | [`publisher`] | publishes readings (PUB) |
//! | [`subscriber`] | the event loop |

pub mod poller;
pub mod publisher;
pub mod reading;
pub mod subscriber;
pub mod upcall;
