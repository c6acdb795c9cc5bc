//! The members and gateways of the service as one [`Process`] type. Provided code.

use super::command::Command;
use super::gateway::Gateway;
use super::identity::{Identified, Mismatch};
use crate::placement::GroupId;
use raft::node::Notice;
use serde::{Deserialize, Serialize};
use simnet::{Context, NodeId, Observe, Process};

pub(super) type Ctx<'a> = Context<'a, Node>;

/// A message between nodes, or between a gateway and its connections.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    Raft(raft::Message<Identified>),
    /// A command, and the size of its request.
    Request {
        connection: u64,
        command: Command,
        bytes: usize,
    },
    /// The encoded reply to the connection's oldest request.
    Reply {
        connection: u64,
        reply: Vec<u8>,
    },
    /// Asks for a connection to be closed, or reports that it has been.
    Close {
        connection: u64,
    },
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Raft(message) => message.name(),
            _ => "Redis",
        }
    }

    fn waits_for_sync(&self) -> bool {
        matches!(self, Message::Raft(message) if message.waits_for_sync())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    Raft(raft::Timer),
    /// The earliest deadline of a gateway's client and links.
    Deadline,
    /// A gateway's periodic work.
    Tick,
}

/// What a node reports to the operator, and to `shards up`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    Noticed(Notice),
    /// The gateway is waiting for this group's members to run.
    Needs(GroupId),
    /// The gateway has reached the leaders of all groups.
    Ready,
    /// The gateway is not ready, because this group has had no leader for a whole command timeout.
    NoLeader(GroupId),
    /// The gateway refuses to use a group.
    Mismatch(Mismatch),
    /// The gateway is not ready, because a group waits for this member before its first start.
    AwaitsMember(NodeId),
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Node {
    Member(Box<raft::Member<Identified>>),
    Gateway(Box<Gateway>),
}

/// Calls a handler of a Raft member, and passes its notices on.
fn in_raft(ctx: &mut Ctx<'_>, handler: impl FnOnce(&mut raft::node::Ctx<'_, Identified>)) {
    for output in ctx.part(Message::Raft, Timer::Raft, handler) {
        if let raft::Output::Noticed(notice) = output {
            ctx.output(Output::Noticed(notice));
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    const REPAIRS_LOG: bool = true;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Member(member) => in_raft(ctx, |ctx| member.start(ctx)),
            Node::Gateway(gateway) => gateway.start(ctx),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Member(member), Message::Raft(message)) => {
                in_raft(ctx, |ctx| member.receive(from, message, ctx))
            }
            (Node::Member(_), _) => {}
            (Node::Gateway(gateway), message) => gateway.receive(from, message, ctx),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Member(member), Timer::Raft(timer)) => in_raft(ctx, |ctx| member.alarm(timer, ctx)),
            (Node::Member(_), _) => {}
            (Node::Gateway(gateway), timer) => gateway.alarm(&timer, ctx),
        }
    }
}

/// The service records no trace, so it needs no view.
impl Observe for Node {
    type View = ();

    fn view(&self) {}
}
