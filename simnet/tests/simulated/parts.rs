//! Tests the fragmentation of large messages on a network that loses, duplicates and reorders them, and the
//! invariant that a message must fit its transport.

use serde::{Deserialize, Serialize};
use simnet::hub::{Duplicate, Lossy, Reorder};
use simnet::parts::{Next, Part, Parts};
use simnet::{Chance, Cluster, Context, Delay, Message, NodeId, Process, Sim};
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Transfer {
    /// A version number and the sender's complete state at that version.
    State(u8, Vec<u8>),
    Got(u8),
    Part(Part),
    Next(Next),
}

impl Message for Transfer {
    fn name(&self) -> &'static str {
        match self {
            Transfer::State(..) => "State",
            Transfer::Got(_) => "Got",
            Transfer::Part(_) => "Part",
            Transfer::Next(_) => "Next",
        }
    }
}

/// Sends successive versions of its state, and retransmits each one until the receiver acknowledges it.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Replica {
    parts: Parts,
    length: usize,
    version: u8,
    /// The maximum message size in bytes. Larger messages are split into parts.
    max_bytes: usize,
}

const VERSIONS: u8 = 3;
const MAX_BYTES: usize = 200;

fn state(version: u8, length: usize) -> Vec<u8> {
    (0..length).map(|index| (index % 251) as u8 ^ version).collect()
}

impl Replica {
    fn send_state(&mut self, ctx: &mut Context<'_, Self>) {
        if self.version < VERSIONS {
            let to = NodeId(1);
            let message = Transfer::State(self.version, state(self.version, self.length));
            ctx.send(to, self.parts.send(to, message, self.max_bytes).unwrap_or_else(Transfer::Part));
            ctx.set_timer((), Duration::from_millis(50));
        }
    }
}

impl Process for Replica {
    type Message = Transfer;
    type Timer = ();
    type Output = (u8, Vec<u8>);

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if ctx.me() == NodeId(0) {
            self.send_state(ctx);
        }
    }

    fn receive(&mut self, from: NodeId, message: Transfer, ctx: &mut Context<'_, Self>) {
        match message {
            Transfer::State(version, state) => {
                ctx.output((version, state));
                ctx.send(from, Transfer::Got(version));
            }
            Transfer::Got(version) if version == self.version => {
                self.version += 1;
                self.send_state(ctx);
            }
            Transfer::Got(_) => {}
            Transfer::Next(next) => {
                if let Some(part) = self.parts.next(from, next, self.max_bytes) {
                    ctx.send(from, Transfer::Part(part));
                }
            }
            Transfer::Part(part) => {
                let (next, whole) = self.parts.take(from, part);
                if let Some(next) = next {
                    ctx.send(from, Transfer::Next(next));
                }
                if let Some(message) = whole {
                    self.receive(from, message, ctx);
                }
            }
        }
    }

    fn alarm(&mut self, (): (), ctx: &mut Context<'_, Self>) {
        self.send_state(ctx);
    }
}

fn sim(seed: u64, length: usize, max_bytes: usize) -> Sim<Replica> {
    let mut cluster = Cluster::new();
    for name in ["a", "b"] {
        cluster.node(name, move || Replica { parts: Parts::default(), length, version: 0, max_bytes });
    }
    Sim::new(seed, &cluster).with_max_message_bytes(MAX_BYTES)
}

#[test]
fn large_message_is_reassembled_over_an_unreliable_network() {
    for seed in 0..200 {
        let delays = Reorder::new(Delay::uniform(Duration::from_millis(1), Duration::from_millis(20)));
        let hub = Lossy::new(Chance::percent(20), Duplicate::new(Chance::percent(50), delays));
        let length = [0, 190, 3_000][seed as usize % 3];
        let mut sim = sim(seed, length, MAX_BYTES).with_hub(hub);
        let done = sim.run_until(Duration::from_mins(1), |sim| {
            sim.process(NodeId(0)).is_some_and(|replica| replica.version == VERSIONS)
        });
        assert!(done && sim.violation().is_none(), "seed {seed}: {:?}", sim.violation());
        for version in 0..VERSIONS {
            let outputs = sim.outputs().iter().map(|outputs| &outputs.output);
            let mut outputs = outputs.filter(|(of, _)| *of == version).map(|(_, state)| state).peekable();
            assert!(outputs.peek().is_some(), "seed {seed}: version {version} is missing");
            assert!(outputs.all(|got| *got == state(version, length)), "seed {seed}");
        }
        // Duplicated requests and parts must not trigger further duplicates.
        let parts = 1 + length as u64 / 100;
        let max_messages = 200 * parts * u64::from(VERSIONS);
        assert!(sim.tally().delivered < max_messages, "seed {seed}: {} messages", sim.tally().delivered);
    }
}

#[test]
fn message_above_the_transport_limit_is_a_violation() {
    let mut fits = sim(1, MAX_BYTES - 4, usize::MAX);
    fits.run_for(Duration::from_secs(1));
    assert_eq!(fits.violation(), None);
    let mut long = sim(1, MAX_BYTES - 3, usize::MAX);
    long.run_for(Duration::from_secs(1));
    let violation = long.violation().expect("a 201-byte message should exceed the limit").to_string();
    assert_eq!(
        violation,
        "rule broken: a message fits its transport\n  expected: at most 200 bytes per message\n  got: State of 201 bytes"
    );
}
