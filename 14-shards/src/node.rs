//! The [`Process`] that the simulator and the other worlds run: a group or a worker. Provided code.

use crate::client::RequestId;
use crate::group::Group;
use crate::machine::Machine;
use crate::message::{Command, Response};
use crate::migration::Slot;
use crate::outbox::Request;
use crate::placement::Assignment;
use crate::replicated::batch::Batched;
use crate::transaction::Outcome;
use crate::worker::{PROGRESS_RECORD, Progress, Worker};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::trace::Name;
use simnet::{Context, Names, NodeId, Observe, Process};
use std::collections::BTreeMap;

pub(crate) type Ctx<'a> = Context<'a, Node>;

/// A message between a worker and a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
// The derived code becomes inherent functions, which the trait impls in `trace_format` call.
#[serde(remote = "Self")]
#[non_exhaustive]
pub enum Message {
    /// A command for the receiving group.
    Request(Command, RequestId),
    /// The response to the request with the same id.
    Reply(Response, RequestId),
    /// A message to, from or within a Raft group.
    Raft(raft::Message<Batched>),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Request(command, _) => command.name(),
            Message::Reply(response, _) => response.name(),
            // A batch is named after its first command or response.
            Message::Raft(raft::Message::Request { ask: raft::Ask::DoAtLeastOnce(batch), .. })
                if !batch.is_empty() =>
            {
                batch[0].name()
            }
            Message::Raft(raft::Message::Reply { reply: raft::Reply::Done(batch), .. })
                if !batch.is_empty() =>
            {
                batch[0].name()
            }
            Message::Raft(message) => message.name(),
        }
    }

    /// A worker's request waits even on Raft, because its id depends on the stored incarnation number.
    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Request(..) | Message::Reply(..) | Message::Raft(raft::Message::Request { .. }) => true,
            Message::Raft(message) => message.waits_for_sync(),
        }
    }

    fn label(&self, names: &Names) -> Option<String> {
        match self {
            Message::Raft(message) => message.label(names),
            Message::Request(..) | Message::Reply(..) => None,
        }
    }
}

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Timer {
    /// The client's next timeout or delayed request is due.
    Deadline,
    /// The administrator's next request is due.
    Change,
    /// A timer of a Raft member.
    Raft(raft::Timer),
    /// The next write of an open-loop workload is due.
    Arrival,
}

/// What a worker reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Output {
    /// A transaction begins.
    Invoked {
        /// Its unique name, such as `c1.3`, which is also the element that it appends.
        name: String,
        /// The keys that it will append to.
        appends: Vec<String>,
    },
    /// A transaction has ended.
    Completed {
        /// The name under which it was invoked.
        name: String,
        /// How it ended.
        outcome: Outcome,
        /// The lists that its last attempt read, by key.
        reads: BTreeMap<String, Vec<String>>,
    },
    /// An application has committed all of its transactions, or the administrator has seen its changes
    /// complete.
    Finished,
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Node {
    /// The directory, or a group that stores shards.
    Group(Group),
    /// A client of the groups.
    Worker(Box<Worker>),
    /// A member of a group that is replicated with Raft.
    Member(Box<raft::Member<Batched>>),
}

impl Node {
    /// Returns the node's state machine, unless it is a worker.
    pub fn machine(&self) -> Option<&Machine> {
        match self {
            Node::Group(group) => Some(&group.machine),
            Node::Member(member) => Some(&member.service().0),
            Node::Worker(_) => None,
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Group(group) => group.start(ctx),
            Node::Worker(worker) => worker.start(ctx),
            Node::Member(member) => {
                ctx.part(Message::Raft, Timer::Raft, |ctx| member.start(ctx));
            }
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Group(group), Message::Request(command, id)) => {
                let response = group.execute(command, ctx);
                ctx.send(from, Message::Reply(response, id));
            }
            (Node::Worker(worker), Message::Reply(response, id)) => worker.on_response(id, response, ctx),
            (Node::Worker(worker), Message::Raft(message)) => worker.on_batch(from, message, ctx),
            (Node::Member(member), Message::Raft(message)) => {
                ctx.part(Message::Raft, Timer::Raft, |ctx| member.receive(from, message, ctx));
            }
            (_, message) => ctx.note(format!("ignored {message:?}, which this role does not handle")),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Worker(worker), timer) => worker.on_timer(timer, ctx),
            (Node::Member(member), Timer::Raft(timer)) => {
                ctx.part(Message::Raft, Timer::Raft, |ctx| member.alarm(timer, ctx));
            }
            _ => {}
        }
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        if record != PROGRESS_RECORD {
            return raft::node::show_vote(record, value, names);
        }
        let progress: Progress = postcard::from_bytes(value).ok()?;
        Some(format!("completed={}", progress.completed))
    }
}

impl Observe for Node {
    type View = Value;

    /// Returns a summary whose size does not depend on the stored data.
    fn view(&self) -> Value {
        if let Some(machine) = self.machine() {
            return describe_machine(machine, describe_state);
        }
        let Node::Worker(worker) = self else { return Value::Null };
        match worker.client.transactions().next() {
            Some(transaction) => {
                json!({ "phase": format!("{:?}", transaction.phase), "start_ts": transaction.start_ts })
            }
            None => json!({ "completed": worker.progress.completed }),
        }
    }

    fn waits_for(&self, _: &Names) -> Option<String> {
        let Node::Worker(worker) = self else {
            let shards = describe_machine(self.machine()?, describe_rows);
            return Some(format!("commands, with {shards}"));
        };

        let requests: Vec<String> = worker.client.requests().map(describe_request).collect();
        let requests = requests.join(" and ");
        match worker.client.transactions().next() {
            Some(transaction) if requests.is_empty() => {
                Some(format!("nothing, in phase {:?}", transaction.phase))
            }
            Some(transaction) => Some(format!("{requests}, in phase {:?}", transaction.phase)),
            None if requests.is_empty() => None,
            None => Some(requests),
        }
    }

    fn protocol_state(&self, _: &Names) -> Value {
        let Some(machine) = self.machine() else { return self.view() };
        let mut state = describe_machine(machine, describe_rows);
        if let Node::Member(member) = self {
            let role = if member.leads() { "leader" } else { "follower" };
            let term = member.status().term;
            state["raft"] = format!("{role} in term {term}, commit index {}", member.commit_index()).into();
        }
        state
    }
}

fn describe_request(request: &Request) -> String {
    match request {
        Request::Timestamp => "a timestamp".to_string(),
        Request::Directory(command) => format!("{command:?} at the directory"),
        Request::Shard(shard, command) => format!("{command:?} at {shard:?}"),
        Request::Move(group, shard, epoch, command) => {
            let name = Command::Move(*shard, *epoch, command.clone()).name();
            format!("{name} of {shard:?} in epoch {epoch} at {group:?}")
        }
    }
}

/// Returns one entry per shard: its assignment in the directory, or its slot in any other group.
fn describe_machine(machine: &Machine, describe: fn(&Slot) -> String) -> Value {
    let mut shards = Map::new();
    if let Machine::Directory(directory) = machine {
        for (shard, assignment) in directory.placement().shards.iter().enumerate() {
            shards.insert(format!("s{shard}"), describe_assignment(assignment).into());
        }
    }
    for (shard, slot) in machine.slots() {
        shards.insert(format!("{shard:?}"), describe(slot).into());
    }
    shards.into()
}

fn describe_assignment(Assignment { owner, epoch, destination }: &Assignment) -> String {
    match destination {
        Some(destination) => format!("{owner:?}→{destination:?} e{epoch}"),
        None => format!("{owner:?} e{epoch}"),
    }
}

fn describe_state(slot: &Slot) -> String {
    format!("{:?} e{}", slot.state, slot.epoch)
}

/// Describes a slot with its first rows, as in `Serving e0, x@4=c1.1, y locked by 5, 3: Commit(4)`.
fn describe_rows(slot: &Slot) -> String {
    const MAX_ROWS: usize = 20;
    let shard = &slot.shard;
    let locks = shard.locks.iter().map(|(key, lock)| format!("{key} locked by {}", lock.holder.start_ts));
    let versions = shard.versions.iter().map(|(key, version)| {
        format!("{key}@{}={}", version.commit_ts, version.value.unwrap_or_else(|| "deleted".into()))
    });
    let decisions = shard.decisions.iter().map(|(start_ts, decision)| format!("{start_ts}: {decision:?}"));

    let mut parts = vec![describe_state(slot)];
    if shard.fence > 0 {
        parts.push(format!("fence {}, safe point {}", shard.fence, shard.safe_point));
    }
    let mut rows = locks.chain(versions).chain(decisions);
    parts.extend(rows.by_ref().take(MAX_ROWS));
    if rows.next().is_some() {
        parts.push("…".to_string());
    }
    parts.join(", ")
}
