//! The node library for Rust. Provided code. [`echo`](crate::echo) is an example of its use.
//!
//! The library answers `init`, parses messages and keeps timers. A [`Node`] handles one event at a time, and
//! gets the time and its random numbers from the [`Context`], so that a seed determines the whole run.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use simnet::random::Purpose;
use simnet::{Random, RandomSource, Time};
use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Duration;

/// The state and the event handlers of one node. Derive `Clone`, `PartialEq`, `Eq` and `Hash` for it.
pub trait Node: Clone + Eq + Hash {
    /// The bodies of all messages that the node receives, from clients and from other nodes. This is usually
    /// an enum with `#[serde(tag = "type", rename_all = "snake_case")]`.
    type Body: DeserializeOwned;

    /// Creates the node when `init` arrives. It may already send messages and set timers.
    fn new(ctx: &mut Context) -> Self;

    /// Handles a message.
    fn receive(&mut self, from: &Sender, body: Self::Body, ctx: &mut Context);

    /// Handles the expiry of the timer `name`.
    fn timer(&mut self, name: &'static str, ctx: &mut Context) {
        let _ = (name, ctx);
    }
}

/// The origin of a message. Keep a clone of it to [reply](Context::reply) later.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sender {
    /// The name of the node or client, such as `n1` or `c2`.
    pub name: String,
    pub(crate) msg_id: Option<u64>,
}

/// A node's access to the network, the clock and random numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Context {
    pub(crate) nodes: Vec<String>,
    pub(crate) index: usize,
    pub(crate) now: Time,
    pub(crate) seed: u64,
    /// The deadline of each pending timer.
    pub(crate) timers: BTreeMap<&'static str, Time>,
    /// The messages of the current step, as lines of JSON.
    pub(crate) outbox: Vec<String>,
}

impl Context {
    /// Returns the name of this node, such as `n0`.
    pub fn name(&self) -> &str {
        &self.nodes[self.index]
    }

    /// Returns the names of all nodes, including this one. Every node gets them in the same order.
    pub fn nodes(&self) -> &[String] {
        &self.nodes
    }

    /// Returns the index of this node in [`nodes`](Self::nodes).
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the names of all other nodes.
    pub fn peers(&self) -> Vec<String> {
        self.nodes.iter().filter(|node| *node != self.name()).cloned().collect()
    }

    /// Returns the reading of this node's clock.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns a uniformly random number in `0..bound`, or 0 if `bound` is 0.
    pub fn random(&mut self, bound: usize) -> usize {
        let mut random = Random::new(self.seed, Purpose::Workload);
        self.seed = random.bits();
        random.below(bound as u64) as usize
    }

    /// Sends `body` to the node `to`. The network may lose, delay or duplicate the message.
    ///
    /// # Panics
    /// Panics unless `body` serializes as a JSON object.
    pub fn send(&mut self, to: &str, body: impl Serialize) {
        self.push(to, to_object(body));
    }

    /// Sends `body` as the reply to a message from `to`, which sets its `in_reply_to`.
    ///
    /// # Panics
    /// Panics unless `body` serializes as a JSON object.
    pub fn reply(&mut self, to: &Sender, body: impl Serialize) {
        let mut body = to_object(body);
        if let Some(id) = to.msg_id {
            body["in_reply_to"] = id.into();
        }
        self.push(&to.name, body);
    }

    /// Makes the library call [`Node::timer`] with `name` once, after `delay`. This replaces a pending timer
    /// of the same name. For a periodic timer, set it again in the handler.
    pub fn set_timer(&mut self, name: &'static str, delay: Duration) {
        self.timers.insert(name, self.now + delay);
    }

    /// Returns whether the timer `name` is set and has not expired yet.
    pub fn has_timer(&self, name: &str) -> bool {
        self.timers.contains_key(name)
    }

    /// Cancels the timer `name`, if it is pending.
    pub fn cancel_timer(&mut self, name: &str) {
        self.timers.remove(name);
    }

    fn push(&mut self, to: &str, body: Value) {
        let src = json!(self.name());
        let dest = json!(to);
        self.outbox.push(format!(r#"{{"src":{src},"dest":{dest},"body":{body}}}"#));
    }
}

fn to_object(body: impl Serialize) -> Value {
    match serde_json::to_value(body) {
        Ok(object @ Value::Object(_)) => object,
        Ok(other) => panic!(r#"a body must be a JSON object, got {other}; use #[serde(tag = "type")]"#),
        Err(error) => panic!("cannot serialize a body as JSON: {error}"),
    }
}
