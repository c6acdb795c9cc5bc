//! The publish-subscribe pattern (PUB, SUB), with the weather example of the ZeroMQ guide. Provided code.
//!
//! A subscription is a message prefix. It is sent to the publisher, which filters messages before sending
//! them. The publisher stores nothing, so a late subscriber misses all earlier messages.
//!
//! This publisher uses an XPUB, which is a PUB that also passes subscriptions to the program. That lets it
//! wait for its subscribers (`--subscribers`).
//!
//! | module | contents |
//! |---|---|
//! | [`report`] | one message: zip code, temperature, humidity; no I/O |
//! | [`average`] | the exact mean of integers; no I/O |
//! | [`stations`] | random reports from a seed; no I/O |
//! | [`subscription`] | the wire format of subscriptions; no I/O |
//! | [`publisher`] | sends reports, and receives subscriptions |
//! | [`subscriber`] | subscribes to a prefix, and averages the temperatures |

pub mod average;
pub mod publisher;
pub mod report;
pub mod stations;
pub mod subscriber;
pub mod subscription;
