//! A client: publishes values and looks for them, at nodes that it picks at random. Given whole.

use crate::id::Id;
use crate::message::{Message, Output, Step, Timer};
use crate::node::Ctx;
use crate::value::Value;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The work of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Work {
    /// When it begins, after the start of the run.
    pub begins: Duration,
    /// How long it waits between two requests. It does not wait for answers.
    pub pause: Duration,
    /// How many values it publishes.
    pub values: u32,
    /// How many lookups of them follow.
    pub lookups: u32,
    /// How long a node needs to get to know others. It is not asked earlier.
    pub settles: Duration,
    /// How long it waits for an answer before it asks another node.
    pub patience: Duration,
    /// How long it waits, after all that, before it looks for all values once more.
    pub audit: Duration,
}

/// A node of the network, as its clients know it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// The node.
    pub node: NodeId,
    /// When it joins.
    pub joins: Time,
    /// When it leaves.
    pub leaves: Option<Time>,
    /// It is a client, as `kademlia get` is one, and no member of the network.
    pub is_client: bool,
}

/// A request without an answer, about the value of this number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Asked {
    Put(u32),
    Get(u32),
    Audit(u32),
}

/// A client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Client {
    members: Vec<Member>,
    work: Work,
    waiting: BTreeMap<Id, Asked>,
    /// The numbers of the values that were stored.
    stored: Vec<u32>,
    puts: u32,
    gets: u32,
    requests: u32,
    has_finished: bool,
    /// The keys that the audit under way has not found.
    missed: Vec<Id>,
}

/// The key of the client's value of this number.
pub fn key(number: u32) -> Id {
    Id::of(format!("key {number}"))
}

/// The value of this number.
pub fn value(number: u32) -> Value {
    Value::Text(format!("value {number}"))
}

impl Client {
    /// A client that does this `work` at these nodes.
    pub fn new(members: Vec<Member>, work: Work) -> Self {
        Client { members, work, ..Client::default() }
    }

    /// How many requests it has sent.
    pub fn requests(&self) -> u32 {
        self.requests
    }

    /// Requests without an answer.
    pub fn waits(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn start(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Work, self.work.begins);
    }

    /// The next request.
    fn work(&mut self, ctx: &mut Ctx<'_>) {
        if self.puts < self.work.values {
            self.puts += 1;
            self.ask(Asked::Put(self.puts - 1), ctx);
        } else if self.gets < self.work.lookups {
            // Lookups begin once a value is stored.
            if !self.stored.is_empty() {
                self.gets += 1;
                let number = self.stored[ctx.random(self.stored.len() as u64) as usize];
                self.ask(Asked::Get(number), ctx);
            }
        } else {
            return self.go_on(ctx);
        }
        ctx.set_timer(Timer::Work, self.work.pause);
    }

    /// When nothing waits for an answer, the work or an audit is over.
    fn go_on(&mut self, ctx: &mut Ctx<'_>) {
        if !self.waiting.is_empty() || self.puts < self.work.values || self.gets < self.work.lookups {
            return;
        }
        if self.has_finished {
            ctx.output(Output::Missed(std::mem::take(&mut self.missed)));
        } else {
            self.has_finished = true;
            ctx.output(Output::Finished);
        }
        ctx.set_timer(Timer::Audit, self.work.audit);
    }

    fn audit(&mut self, ctx: &mut Ctx<'_>) {
        for number in self.stored.clone() {
            self.ask(Asked::Audit(number), ctx);
        }
    }

    /// Asks a node that is in the network, as far as the client knows.
    fn ask(&mut self, what: Asked, ctx: &mut Ctx<'_>) {
        let now = ctx.now();
        let is_there = |member: &&Member| {
            member.joins + self.work.settles <= now && member.leaves.is_none_or(|leaves| now < leaves)
        };
        let there: Vec<NodeId> = self.members.iter().filter(is_there).map(|member| member.node).collect();
        self.requests += 1;
        let rpc = Id::of(self.requests.to_be_bytes());
        self.waiting.insert(rpc, what);
        ctx.set_timer(Timer::Answer(rpc), self.work.patience);
        if let Some(&node) = there.get(ctx.random(there.len() as u64) as usize) {
            let request = match what {
                Asked::Put(number) => Message::Put { rpc, key: key(number), value: value(number) },
                Asked::Get(number) | Asked::Audit(number) => Message::Get { rpc, key: key(number) },
            };
            ctx.send(node, request);
        }
    }

    pub(crate) fn answered(
        &mut self,
        rpc: Id,
        found: Option<Value>,
        copies: u32,
        steps: Vec<Step>,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(asked) = self.waiting.remove(&rpc) else { return };
        ctx.cancel_timer(Timer::Answer(rpc));
        match asked {
            Asked::Put(number) => {
                self.stored.push(number);
                ctx.output(Output::Stored { key: key(number), value: value(number), copies, steps });
            }
            Asked::Get(number) => ctx.output(Output::Looked { key: key(number), value: found, steps }),
            Asked::Audit(number) => self.missed.extend(found.is_none().then(|| key(number))),
        }
        self.go_on(ctx);
    }

    pub(crate) fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match timer {
            Timer::Work => self.work(ctx),
            Timer::Audit => self.audit(ctx),
            Timer::Answer(rpc) => {
                if let Some(asked) = self.waiting.remove(&rpc) {
                    ctx.output(Output::Unanswered);
                    self.ask(asked, ctx);
                }
            }
            timer => unreachable!("a client sets no {timer:?}"),
        }
    }
}
