//! A publisher and a subscriber for samples. Provided code.
//!
//! Each message is a single frame that holds only the buffer, as in the Python programs of Vanderbilt's CS
//! 6381, so the two interoperate. The drawback is that subscribers cannot filter by topic: a ZeroMQ
//! subscription matches a prefix of the message, and a buffer starts with its root offset.
//!
//! | module | contents |
//! |---|---|
//! | [`stream`] | counts received and missed samples, and recognizes the END marker |
//! | [`publisher`] | timestamps samples and sends them on an XPUB socket |
//! | [`subscriber`] | receives samples on a SUB socket and reads them in place |

pub mod publisher;
pub mod stream;
pub mod subscriber;
