//! Turns the steps of `simtest` into calls of a [`Node`]'s handlers. Provided code.

use crate::broadcast::BroadcastNode;
use crate::crdt::{CounterNode, SetNode};
use crate::echo::EchoNode;
use crate::node::{Context, Node, Sender};
use crate::transactions::TransactionNode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use simnet::{Time, Violation, text};
use simtest::{Input, Server, Step};
use std::fmt::Display;

/// The length to which an error message cuts a message that cannot be parsed.
const MAX_SHOWN_CHARS: usize = 300;

/// The services that have a Rust node. They are named after their workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Service {
    /// The example, which returns each request's payload
    Echo,
    /// Broadcast (Parts A to C)
    Broadcast,
    /// A grow-only set (Part D)
    GSet,
    /// A grow-only counter (Part D)
    GCounter,
    /// A counter that can also decrease (Part D)
    PnCounter,
    /// Transactions on registers (Part E)
    TxnRwRegister,
}

/// The Rust node of a [`Service`], together with the library's state.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct RustNode {
    ctx: Context,
    node: AnyNode,
}

/// Each node is `None` until `init` arrives.
#[derive(Clone, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "the sizes depend on the solution")]
enum AnyNode {
    Echo(Option<EchoNode>),
    Broadcast(Option<BroadcastNode>),
    Set(Option<SetNode>),
    Counter(Option<CounterNode>),
    Transactions(Option<TransactionNode>),
}

impl RustNode {
    /// Creates a node that waits for `init`.
    pub fn new(service: Service) -> Self {
        let node = match service {
            Service::Echo => AnyNode::Echo(None),
            Service::Broadcast => AnyNode::Broadcast(None),
            Service::GSet => AnyNode::Set(None),
            Service::GCounter | Service::PnCounter => AnyNode::Counter(None),
            Service::TxnRwRegister => AnyNode::Transactions(None),
        };
        RustNode { ctx: Context::default(), node }
    }
}

impl Server for RustNode {
    fn step(&mut self, now: Time, input: Input<'_>) -> Result<Step, Violation> {
        let ctx = &mut self.ctx;
        ctx.now = now;
        match &mut self.node {
            AnyNode::Echo(node) => handle(node, input, ctx),
            AnyNode::Broadcast(node) => handle(node, input, ctx),
            AnyNode::Set(node) => handle(node, input, ctx),
            AnyNode::Counter(node) => handle(node, input, ctx),
            AnyNode::Transactions(node) => handle(node, input, ctx),
        }?;

        let lines = std::mem::take(&mut ctx.outbox);
        let earliest_deadline = ctx.timers.values().min().copied();
        Ok(Step { lines, wake: earliest_deadline })
    }
}

#[derive(Deserialize)]
struct Envelope {
    src: String,
    body: Value,
}

#[derive(Deserialize)]
struct Init {
    node_id: String,
    node_ids: Vec<String>,
}

/// Passes `input` to `node`, which is created when `init` arrives.
fn handle<N: Node>(node: &mut Option<N>, input: Input<'_>, ctx: &mut Context) -> Result<(), Violation> {
    match input {
        Input::Start { seed } => ctx.seed = seed,
        Input::Deliver(line) => {
            let Envelope { src, body } = serde_json::from_str(line).map_err(|error| unparsed(line, error))?;
            let from = Sender { name: src, msg_id: body["msg_id"].as_u64() };
            match node {
                Some(node) => node.receive(&from, parse(body, line)?, ctx),
                None if body["type"] == "init" => {
                    let Init { node_id, node_ids } = parse(body, line)?;
                    let index = node_ids.iter().position(|name| *name == node_id);
                    ctx.index = index.ok_or_else(|| unparsed(line, "`node_ids` lacks `node_id`"))?;
                    ctx.nodes = node_ids;
                    ctx.reply(&from, json!({"type": "init_ok"}));
                    *node = Some(N::new(ctx));
                }
                // Under Maelstrom, a message from a faster node can arrive before `init`. It counts as lost.
                None => {}
            }
        }
        // A step runs one timer, so that a timer which sets itself without a delay cannot stop the clock.
        Input::Wake => {
            let earliest = ctx.timers.iter().map(|(name, deadline)| (*deadline, *name)).min();
            if let Some(node) = node
                && let Some((deadline, name)) = earliest
                && deadline <= ctx.now
            {
                ctx.cancel_timer(name);
                node.timer(name, ctx);
            }
        }
    }
    Ok(())
}

fn parse<T: DeserializeOwned>(body: Value, line: &str) -> Result<T, Violation> {
    serde_json::from_value(body).map_err(|error| unparsed(line, error))
}

fn unparsed(line: &str, error: impl Display) -> Violation {
    Violation::new(
        "a node can parse every message that it receives",
        "a message whose body deserializes as the node's `Body`",
        format!("{error}, in {}", text::truncate(line, MAX_SHOWN_CHARS)),
    )
}
