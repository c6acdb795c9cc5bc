//! Long messages in parts, over a network that loses, doubles and reorders them; and the rule that a message fits its transport.

use serde::{Deserialize, Serialize};
use simnet::hub::{Duplicate, Lossy, Reorder};
use simnet::parts::{Next, Part, Parts};
use simnet::{Chance, Cluster, Context, Delay, Message, NodeId, Process, Sim};
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Talk {
    /// The sender's whole state, in its version.
    State(u8, Vec<u8>),
    Got(u8),
    Part(Part),
    Next(Next),
}

impl Message for Talk {
    fn name(&self) -> &'static str {
        match self {
            Talk::State(..) => "State",
            Talk::Got(_) => "Got",
            Talk::Part(_) => "Part",
            Talk::Next(_) => "Next",
        }
    }
}

/// Sends versions of its state, each until the reader has it.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Replica {
    parts: Parts,
    length: usize,
    version: u8,
    /// The most bytes of a message.
    longest: usize,
}

const VERSIONS: u8 = 3;
const LONGEST: usize = 200;

fn state(version: u8, length: usize) -> Vec<u8> {
    (0..length).map(|place| (place % 251) as u8 ^ version).collect()
}

impl Replica {
    fn say(&mut self, ctx: &mut Context<'_, Self>) {
        if self.version < VERSIONS {
            let to = NodeId(1);
            let message = Talk::State(self.version, state(self.version, self.length));
            ctx.send(to, self.parts.send(to, message, self.longest).unwrap_or_else(Talk::Part));
            ctx.set_timer((), Duration::from_millis(50));
        }
    }
}

impl Process for Replica {
    type Message = Talk;
    type Timer = ();
    type Output = (u8, Vec<u8>);

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if ctx.me() == NodeId(0) {
            self.say(ctx);
        }
    }

    fn receive(&mut self, from: NodeId, message: Talk, ctx: &mut Context<'_, Self>) {
        match message {
            Talk::State(version, state) => {
                ctx.output((version, state));
                ctx.send(from, Talk::Got(version));
            }
            Talk::Got(version) if version == self.version => {
                self.version += 1;
                self.say(ctx);
            }
            Talk::Got(_) => {}
            Talk::Next(next) => {
                if let Some(part) = self.parts.next(from, next, self.longest) {
                    ctx.send(from, Talk::Part(part));
                }
            }
            Talk::Part(part) => {
                let (next, whole) = self.parts.take(from, part);
                next.into_iter().for_each(|next| ctx.send(from, Talk::Next(next)));
                whole.into_iter().for_each(|message| self.receive(from, message, ctx));
            }
        }
    }

    fn alarm(&mut self, (): (), ctx: &mut Context<'_, Self>) {
        self.say(ctx);
    }
}

fn sim(seed: u64, length: usize, longest: usize) -> Sim<Replica> {
    let mut cluster = Cluster::new();
    for name in ["a", "b"] {
        cluster.node(name, move || Replica { parts: Parts::default(), length, version: 0, longest });
    }
    Sim::new(seed, &cluster).with_longest_message(LONGEST)
}

#[test]
fn a_long_message_arrives_whole_over_a_bad_network() {
    for seed in 0..200 {
        let delays = Reorder::new(Delay::uniform(Duration::from_millis(1), Duration::from_millis(20)));
        let hub = Lossy::new(Chance::percent(20), Duplicate::new(Chance::percent(50), delays));
        let length = [0, 190, 3_000][seed as usize % 3];
        let mut sim = sim(seed, length, LONGEST).with_hub(hub);
        let done = sim.run_until(Duration::from_secs(60), |sim| {
            sim.process(NodeId(0)).is_some_and(|replica| replica.version == VERSIONS)
        });
        assert!(done && sim.violation().is_none(), "seed {seed}: {:?}", sim.violation());
        for version in 0..VERSIONS {
            let told = sim.outputs().iter().map(|told| &told.output);
            let mut told = told.filter(|(of, _)| *of == version).map(|(_, state)| state).peekable();
            assert!(told.peek().is_some(), "seed {seed}: version {version} is missing");
            assert!(told.all(|got| *got == state(version, length)), "seed {seed}");
        }
        // Copies of questions and parts make no further copies.
        let parts = 1 + length as u64 / 100;
        let most = 200 * parts * u64::from(VERSIONS);
        assert!(sim.tally().delivered < most, "seed {seed}: {} messages", sim.tally().delivered);
    }
}

#[test]
fn a_message_longer_than_its_transport_carries_breaks_a_rule() {
    let mut fits = sim(1, LONGEST - 4, usize::MAX);
    fits.run_for(Duration::from_secs(1));
    assert_eq!(fits.violation(), None);
    let mut long = sim(1, LONGEST - 3, usize::MAX);
    long.run_for(Duration::from_secs(1));
    let violation = long.violation().expect("a message has 201 bytes").to_string();
    assert_eq!(
        violation,
        "rule broken: a message fits its transport\n  expected: at most 200 bytes a message\n  got: State of 201 bytes"
    );
}
