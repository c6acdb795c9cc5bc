//! One measured message. Provided code.

/// The measurement that `metrics subscribe` writes, through your own pipeline.
pub const PIPELINE: &str = "delivery";
/// The measurement that this package writes, through the `influxdb2` crate.
pub const LIBRARY: &str = "library";

/// A message that the subscriber received, and its latency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The message's topic.
    pub topic: String,
    /// The publisher's name.
    pub publisher: String,
    /// The publisher's sequence number, from 1.
    pub seq: i64,
    /// The one-way latency. It can be negative if the clocks differ.
    pub latency_ns: i64,
    /// The send time, in nanoseconds since 1970.
    pub sent_ns: i64,
}
