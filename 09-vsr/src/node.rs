//! A node of the cluster: a replica or a client, as a [`Process`]. Given whole.

use crate::client::Client;
use crate::message::{Answer, Message, Operation};
use crate::replica::{Replica, Status};
use crate::view::View;
use serde::{Deserialize, Serialize};
use simnet::trace::Name;
use simnet::{Context, Names, NodeId, Observe, Process, StateMachine};

/// The world, as a replica or a client of the service `S` sees it.
pub type Ctx<'a, S> = Context<'a, Node<S>>;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node<S: StateMachine> {
    /// A replica of the service.
    Replica(Box<Replica<S>>),
    /// A client of it.
    Client(Client<S>),
}

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Primary: the next heartbeat is due.
    Heartbeat,
    /// Backup: has heard nothing of the primary for a while. In a view change: the new view does not begin.
    ViewChange,
    /// Replica: an answer to a view change or a recovery is missing.
    Resend,
    /// Replica: the answer to a `GetState` is missing.
    Fetch,
    /// Replica: some of the new group have not started.
    Epoch,
    /// Client: no answer has come.
    Retry,
    /// Replica: some others have not answered its greeting.
    FirstStart,
}

/// The outputs of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Output<S: StateMachine> {
    /// Client: has requested this operation.
    Asked(Operation<S>),
    /// Client: has received this answer.
    Answered(Answer<S>),
    /// Client: all its work is done.
    Finished,
    /// Replica: its status is normal, in this view.
    Entered(View),
    /// Replica: it has an empty disk, and the group has begun without it, or knows that it had data. It comes as a new member.
    LostItsDisk,
}

impl<S: StateMachine> Node<S> {
    /// The replica, unless this node is a client.
    pub fn replica(&self) -> Option<&Replica<S>> {
        match self {
            Node::Replica(replica) => Some(replica),
            Node::Client(_) => None,
        }
    }
}

impl<S: StateMachine> Process for Node<S> {
    type Message = Message<S>;
    type Timer = Timer;
    type Output = Output<S>;

    fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Replica(replica) => replica.start(ctx),
            Node::Client(client) => client.start(ctx),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Replica(replica) => replica.receive(from, message, ctx),
            Node::Client(client) => client.receive(message, ctx),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Replica(replica) => replica.alarm(&timer, ctx),
            Node::Client(client) => client.retry(ctx),
        }
    }

    fn show_record(record: &str, value: &[u8], _names: &[Name]) -> Option<String> {
        // The record begins with these two views; the configuration follows.
        let (view, last_normal): (View, View) =
            postcard::from_bytes(value).ok().filter(|_| record == "view")?;
        Some(format!("{view} last_normal={last_normal}"))
    }
}

/// A node's state, as monitors and pictures see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Sight {
    /// A replica.
    Replica {
        /// Its status, in a word.
        status: &'static str,
        /// Its view.
        view: View,
        /// The op-number.
        op: u64,
        /// The commit-number.
        commit: u64,
    },
    /// A client.
    Client {
        /// How many operations are left.
        left: usize,
    },
}

impl<S: StateMachine> Observe for Node<S> {
    type View = Sight;

    fn view(&self) -> Sight {
        match self {
            Node::Replica(replica) => Sight::Replica {
                status: match replica.status {
                    Status::Normal if replica.is_primary() => "primary",
                    Status::Normal => "backup",
                    Status::ViewChange { .. } => "view change",
                    Status::Recovering { .. } => "recovering",
                    Status::Outside => "not in the group",
                    Status::Greeting { .. } => "new",
                    Status::Returning(_) => "returning",
                },
                view: replica.view,
                op: replica.log.op_number(),
                commit: replica.commit,
            },
            Node::Client(client) => Sight::Client { left: client.left() },
        }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        let replica = match self {
            Node::Replica(replica) => replica,
            Node::Client(client) => {
                return (client.left() > 0).then(|| format!("the reply to its request {}", client.number));
            }
        };
        let quorum = replica.configuration.quorum();
        match &replica.status {
            Status::ViewChange { started, .. } if started.len() + 1 < quorum => Some(format!(
                "{quorum} replicas that want view {}, has itself and {}",
                replica.view,
                names.list(started)
            )),
            Status::ViewChange { .. } => Some(format!(
                "the StartView of {}, the primary of view {}",
                names.of(replica.configuration.primary(replica.view)),
                replica.view
            )),
            Status::Recovering { responses, .. } => Some(format!(
                "{} answers to its recovery, and among them the state of the primary of the latest view, at least view {}; has {}",
                replica.configuration.failures() + 1,
                replica.view,
                names.list(responses.keys())
            )),
            Status::Normal if replica.is_primary() && replica.commit < replica.log.op_number() => {
                Some(format!("{quorum} replicas that have operation {}", replica.log.op_number()))
            }
            Status::Greeting { answered } => Some(format!(
                "the other replicas, which may know it from before; has {}",
                names.list(answered)
            )),
            Status::Returning(_) => Some(
                "a new epoch: its disk is empty and the group has data, so it comes as a new member"
                    .to_string(),
            ),
            Status::Normal | Status::Outside => None,
        }
    }
}
