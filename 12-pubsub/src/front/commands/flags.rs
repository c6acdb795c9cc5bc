//! The flags that several commands share. Provided code.

use pubsub::contract::{Offer, Ownership, Policy, Reliability, Request};
use pubsub::service::PACE;
use pubsub::service::client::{Bytes, MAX_HISTORY, check_topic};
use simnet::delay::Micros;
use simnet::local::peers::Host;
use std::ffi::OsString;

/// The default port for clients.
pub const DEFAULT_PORT: u16 = 7201;
/// The default number of messages that a publisher retains.
pub const DEFAULT_HISTORY: u32 = 1_000;

/// The topic and the gateway of a client.
#[derive(clap::Args, Clone, Debug)]
pub struct Target {
    /// The name of the topic
    topic: OsString,
    /// The address that `pubsub up` has printed
    #[arg(long, value_name = "HOST:PORT", env = "PUBSUB_GATEWAY", default_value = "127.0.0.1:7201")]
    pub gateway: Host,
}

impl Target {
    /// Returns the name of the topic, or an error if it is too long.
    pub fn topic(&self) -> anyhow::Result<Bytes> {
        let topic = self.topic.as_encoded_bytes();
        check_topic(topic).map_err(anyhow::Error::msg)?;
        Ok(Bytes::from(topic))
    }
}

/// The QoS flags that publishers and subscribers have in common.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
#[command(next_help_heading = "Quality of service")]
pub struct Qos {
    /// RELIABILITY: do not retransmit lost messages, and do not wait for a slow subscriber [default: reliable]
    #[arg(long)]
    best_effort: bool,
    /// OWNERSHIP: deliver only the messages of the topic's strongest live publisher. Both sides must pass it
    #[arg(long)]
    exclusive: bool,
    /// DEADLINE: the maximum time between two messages, such as 500ms. An exclusive publisher that exceeds
    /// it loses the topic [default: infinite]
    #[arg(long, value_name = "TIME", value_parser = milliseconds)]
    deadline: Option<u32>,
    /// LIVELINESS: the maximum time until a publisher that has stopped is presumed dead [default: 1500ms for
    /// a publisher, infinite for a subscriber]
    #[arg(long, value_name = "TIME", value_parser = milliseconds)]
    lease: Option<u32>,
}

impl Qos {
    /// Returns the QoS of a subscriber that wants `history` earlier messages.
    pub fn request(self, history: u32) -> Request {
        Request {
            reliability: if self.best_effort { Reliability::BestEffort } else { Reliability::Reliable },
            history,
            deadline_ms: self.deadline,
            lease_ms: self.lease,
            ownership: if self.exclusive { Ownership::Exclusive } else { Ownership::Shared },
        }
    }

    /// Returns the QoS of a publisher that retains `history` messages.
    pub fn offer(self, history: u32, strength: u32) -> Offer {
        let Request { reliability, deadline_ms, lease_ms, ownership, .. } = self.request(history);
        let lease_ms = lease_ms.unwrap_or(PACE.lease.as_millis() as u32);
        Offer { reliability, history, deadline_ms, lease_ms, ownership, strength }
    }
}

fn milliseconds(text: &str) -> Result<u32, String> {
    let Micros(us) = text.parse()?;
    match u32::try_from(us / 1_000) {
        Ok(ms @ 1..=86_400_000) => {
            if !us.is_multiple_of(1_000) {
                simnet::text::warn(format_args!(
                    "warning: using {ms}ms for {text}, because a policy holds whole milliseconds"
                ));
            }
            Ok(ms)
        }
        _ => Err("the time must be between 1ms and 86400s".to_string()),
    }
}

/// Returns the parser of a history depth.
pub fn history_depth() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(..=i64::from(MAX_HISTORY))
}

/// Explains an incompatible policy in terms of the flags.
pub fn explain(policy: Policy) -> String {
    let reason = match policy {
        Policy::Reliability => "the publisher has --best-effort, and the subscriber does not",
        Policy::History => "the subscriber's --history is greater than the publisher's",
        Policy::Deadline => "the subscriber's --deadline is shorter than the publisher's",
        Policy::Lease => "the subscriber's --lease is shorter than the publisher's",
        Policy::Ownership => "only one of them has --exclusive",
    };
    format!("incompatible {policy}: {reason}")
}
