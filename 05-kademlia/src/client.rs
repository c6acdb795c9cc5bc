//! The workload generator of an experiment: publishes values and looks them up through randomly chosen nodes.
//! Provided code.

use crate::id::Id;
use crate::message::{Message, Output, Step, Timer};
use crate::node::Ctx;
use crate::value::Value;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The workload of a [`Client`]: how many values it publishes and looks up, and when.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Work {
    /// The delay from the start of the run to the first request.
    pub begins: Duration,
    /// The interval between requests. The client does not wait for a reply before it sends the next request.
    pub pause: Duration,
    /// The number of values to publish.
    pub values: u32,
    /// The number of lookups to perform after publishing.
    pub lookups: u32,
    /// The time that a node needs to fill its routing table after joining. It gets no requests before then.
    pub settles: Duration,
    /// The request timeout, after which the client retries at a randomly chosen node.
    pub patience: Duration,
    /// The delay before each audit. An audit looks up every stored value again, and audits repeat once the
    /// workload is finished.
    pub audit: Duration,
}

/// The membership schedule of one node, which the client uses to pick nodes that are running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// The node's address in the cluster.
    pub node: NodeId,
    /// The time at which the node starts.
    pub joins: Time,
    /// The time at which the node leaves, or `None` if it stays.
    pub leaves: Option<Time>,
    /// Whether the node runs in client mode, like `kademlia get`, and so never enters a routing table.
    pub is_client: bool,
}

/// A pending request. Each variant holds the index of the value that it concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Request {
    Put(u32),
    Get(u32),
    Audit(u32),
}

/// A process that runs a [`Work`] against the network, and outputs the results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Client {
    members: Vec<Member>,
    work: Work,
    pending: BTreeMap<Id, Request>,
    /// The indices of the values whose `Put` has completed.
    stored: Vec<u32>,
    puts: u32,
    gets: u32,
    requests: u32,
    has_finished: bool,
    /// The keys that were not found in the current audit (a round that looks up every stored value again).
    missed: Vec<Id>,
}

/// Returns the key of the workload's value with index `number`.
pub fn key(number: u32) -> Id {
    Id::of(format!("key {number}"))
}

/// Returns the workload's value with index `number`.
pub fn value(number: u32) -> Value {
    Value::Text(format!("value {number}"))
}

impl Client {
    /// Creates a client that sends the requests of `work` to `members`.
    pub fn new(members: Vec<Member>, work: Work) -> Self {
        Client { members, work, ..Client::default() }
    }

    /// Returns the number of requests sent so far, including retries.
    pub fn requests(&self) -> u32 {
        self.requests
    }

    /// Returns the number of pending requests.
    pub fn waits(&self) -> usize {
        self.pending.len()
    }

    /// Returns the request `rpc`, if the client is waiting for its reply.
    pub(crate) fn pending_request(&self, rpc: &Id) -> Option<Request> {
        self.pending.get(rpc).copied()
    }

    /// Returns the RPC id of the latest request.
    pub(crate) fn latest_rpc(&self) -> Id {
        Id::of(self.requests.to_be_bytes())
    }

    pub(crate) fn start(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Work, self.work.begins);
    }

    /// Sends the next request of the workload, and schedules the one after it.
    fn send_next(&mut self, ctx: &mut Ctx<'_>) {
        if self.puts < self.work.values {
            self.puts += 1;
            self.ask(Request::Put(self.puts - 1), ctx);
        } else if self.gets < self.work.lookups {
            // Skip the lookup until at least one `Put` has completed, because each lookup picks a stored
            // value.
            if !self.stored.is_empty() {
                self.gets += 1;
                let number = self.stored[ctx.random(self.stored.len() as u64) as usize];
                self.ask(Request::Get(number), ctx);
            }
        } else {
            self.report_if_complete(ctx);
            return;
        }
        ctx.set_timer(Timer::Work, self.work.pause);
    }

    /// Outputs the result of the workload, or of the current audit (a round that looks up every stored value
    /// again), if it is complete. Then schedules the next audit.
    fn report_if_complete(&mut self, ctx: &mut Ctx<'_>) {
        if !self.pending.is_empty() || self.puts < self.work.values || self.gets < self.work.lookups {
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
            self.ask(Request::Audit(number), ctx);
        }
    }

    /// Sends a request to a random node that, according to its schedule, is in the network.
    fn ask(&mut self, kind: Request, ctx: &mut Ctx<'_>) {
        let now = ctx.now();
        let available: Vec<NodeId> = self
            .members
            .iter()
            .filter(|member| member.joins + self.work.settles <= now)
            .filter(|member| member.leaves.is_none_or(|leaves| now < leaves))
            .map(|member| member.node)
            .collect();

        self.requests += 1;
        let rpc = self.latest_rpc();
        self.pending.insert(rpc, kind);
        ctx.set_timer(Timer::Answer(rpc), self.work.patience);

        // If no node is available, nothing is sent, and the timer triggers a retry.
        let index = ctx.random(available.len() as u64) as usize;
        if let Some(&node) = available.get(index) {
            let request = match kind {
                Request::Put(number) => Message::Put { rpc, key: key(number), value: value(number) },
                Request::Get(number) | Request::Audit(number) => Message::Get { rpc, key: key(number) },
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
        let Some(asked) = self.pending.remove(&rpc) else { return };
        ctx.cancel_timer(Timer::Answer(rpc));
        match asked {
            Request::Put(number) => {
                self.stored.push(number);
                ctx.output(Output::Stored { key: key(number), value: value(number), copies, steps });
            }
            Request::Get(number) => ctx.output(Output::Looked { key: key(number), value: found, steps }),
            Request::Audit(number) => {
                if found.is_none() {
                    self.missed.push(key(number));
                }
            }
        }
        self.report_if_complete(ctx);
    }

    pub(crate) fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match timer {
            Timer::Work => self.send_next(ctx),
            Timer::Audit => self.audit(ctx),
            Timer::Answer(rpc) => {
                if let Some(asked) = self.pending.remove(&rpc) {
                    ctx.output(Output::Unanswered);
                    self.ask(asked, ctx);
                }
            }
            timer => unreachable!("the client never sets the timer {timer:?}"),
        }
    }
}
