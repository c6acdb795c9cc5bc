//! The workload parameters, faults and liveness goal for a link with one sender and one receiver. Provided
//! code.

use super::message::Settings;
use super::node::{Node, View};
use super::number::largest_window;
use super::receiver::Receiver;
use super::rules::{Invariants, coverage_goal};
use super::sender::Sender;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::Order;
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range};
use simnet::local::transport::TransportKind;
use simnet::{Cluster, NodeId, Observe, Random, RandomSource, Swarm};
use std::time::Duration;

/// The maximum window size. The receiver allocates a slot for every segment of its window.
const MAX_WINDOW: u64 = 100_000;
/// The maximum total size of the messages of one run, in bytes.
const MAX_BYTES: u64 = 64 << 20;

/// The ID of the sender, `s`.
pub const SENDER: NodeId = NodeId(0);
/// The ID of the receiver, `r`.
pub const RECEIVER: NodeId = NodeId(1);

/// The settings of a link, and the messages that it must deliver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of messages to deliver.
    pub messages: u64,
    /// The maximum message length in bytes. Lengths vary up to this limit.
    pub longest_message: usize,
    /// The maximum payload of a segment, in bytes.
    pub fragment: usize,
    /// The size of the sequence number space.
    pub numbers: u32,
    /// The sequence number of the first segment.
    pub first: u32,
    /// The maximum number of segments in flight. Defaults to the largest safe window, capped at 32.
    pub window: Option<u32>,
    /// The initial retransmission timeout.
    pub resend: Micros,
    /// The maximum retransmission timeout.
    pub longest: Micros,
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            messages: 12,
            longest_message: 30,
            fragment: 16,
            numbers: 1 << 16,
            first: (1 << 16) - 4,
            window: Some(4),
            resend: Micros(25_000),
            longest: Micros(400_000),
        }
    }
}

impl Roles {
    /// Returns the settings that both ends use.
    pub fn settings(&self) -> Settings {
        Settings {
            numbers: self.numbers,
            first: self.first,
            window: self.window.unwrap_or_else(|| largest_window(self.numbers).clamp(1, 32)),
            fragment: self.fragment,
            resend: self.resend.into(),
            longest: self.longest.into(),
        }
    }

    /// Returns the messages to send, which are all distinct and vary in length.
    pub fn work(&self) -> Vec<Vec<u8>> {
        (0..self.messages).map(|number| work(number, self.longest_message)).collect()
    }
}

/// Generates message `number`: the number in decimal, padded with letters to a pseudorandom length of up to
/// `longest` bytes.
pub fn work(number: u64, longest: usize) -> Vec<u8> {
    let mut message = format!("{number}").into_bytes();
    let length = (number.wrapping_mul(7_919) % (longest as u64 + 1)) as usize;
    for index in message.len()..length {
        let letter = (index as u64 + number) % 26;
        message.push(b'a' + letter as u8);
    }
    message
}

impl std::fmt::Display for Roles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Roles { messages, longest_message, fragment, numbers, first, resend, longest, .. } = self;
        let window = self.settings().window;
        write!(f, "{messages} messages of up to {longest_message} bytes, {fragment} bytes per segment, ")?;
        write!(f, "window {window}, {numbers} sequence numbers starting at {first}, ")?;
        write!(f, "retransmission timeout {resend} to {longest}")
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "link";
    const STORM_TEST: &'static str = "part_b_carries_everything_through_any_storm";
    const GOAL: &'static str = "(B4) once the network recovers, every message is delivered and acknowledged";

    const SETTLED: Option<&'static str> = Some(coverage_goal::KNOWN);

    // The link provides reliability itself, so it runs directly on datagrams.
    const TRANSPORT: TransportKind = TransportKind::Datagram;

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("resend", &mut self.resend), ("longest", &mut self.longest)]
    }

    fn check(&self) -> Result<(), String> {
        let highest = u64::from(self.numbers).saturating_sub(1);
        let ranges = [
            ("messages", self.messages, 1..=1_000_000),
            ("longest_message", self.longest_message as u64, 0..=1_000_000),
            ("fragment", self.fragment as u64, 1..=60_000),
            ("numbers", u64::from(self.numbers), 2..=u64::from(u32::MAX)),
            ("first", u64::from(self.first), 0..=highest),
            ("window", u64::from(self.window.unwrap_or(1)), 1..=MAX_WINDOW.min(highest)),
            ("resend", self.resend.0, 1..=60_000_000),
            ("longest", self.longest.0, self.resend.0..=3_600_000_000),
        ];
        in_range(&ranges)?;
        // Both ends and the monitor keep all messages in memory.
        let bytes = self.messages * self.longest_message as u64;
        if bytes > MAX_BYTES {
            return Err(format!(
                "the messages must fit into {MAX_BYTES} bytes, got {} messages of up to {} bytes",
                self.messages, self.longest_message
            ));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let settings = self.settings();
        let roles = self.clone();
        cluster.node("s", move || Node::Sender(Sender::new(settings, RECEIVER, roles.work())));
        cluster.node("r", move || Node::Receiver(Receiver::new(settings)));
        cluster
    }

    fn rules(&self) -> Invariants {
        Invariants::new(self.settings(), self.work())
    }

    fn draw(random: &mut Random) -> Self {
        let fragment = *random.pick(&[1, 4, 16]);
        let numbers = 1 << 16;
        Roles {
            messages: *random.pick(&[1, 10, 40]),
            longest_message: fragment * *random.pick(&[1, 3, 5]),
            fragment,
            numbers,
            // Start near the largest sequence number, so that the run wraps around.
            first: numbers - 1 - random.below(20) as u32,
            window: Some(*random.pick(&[1, 2, 7, 32])),
            resend: Micros(*random.pick(&[3_000, 20_000, 80_000])),
            longest: Micros(*random.pick(&[80_000, 300_000])),
        }
    }

    fn swarm(&self) -> Swarm {
        // Crashes are excluded, because the sequence numbers are not stored on disk.
        Swarm { messages: ["Segment", "Ack"].map(Into::into).to_vec(), ..Swarm::default() }
    }

    fn liveness_timeout(&self) -> Duration {
        // In the worst case, the sender starts at the maximum timeout and needs one round trip per segment.
        let segments = self.messages * (self.longest_message.div_ceil(self.fragment) as u64 + 1);
        Duration::from(self.longest) * 2 + Duration::from_millis(25) * segments as u32
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        progress.outputs().len() as u64 >= self.messages
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut outcome = facts([("messages", json!(self.messages)), ("delivered", json!(outputs.len()))]);
        if let Some(View::Sender { waiting, outstanding, .. }) = process(SENDER).map(Observe::view) {
            outcome.insert("waiting".to_string(), json!(waiting));
            outcome.insert("segments_not_acknowledged".to_string(), json!(outstanding));
        }
        outcome
    }

    fn small() -> Self {
        Roles {
            messages: 6,
            longest_message: 0,
            fragment: 1,
            numbers: 4,
            first: 3,
            window: None,
            // Disable exponential backoff. The model checker fires timers at any time, so different timeouts
            // would only add equivalent states.
            resend: Micros(1_000),
            longest: Micros(1_000),
        }
    }

    fn bounds(&self) -> Bounds {
        Bounds { order: Order::Lossy { most: 2 }, ..Bounds::default() }
    }
}
