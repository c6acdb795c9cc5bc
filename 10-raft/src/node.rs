//! Members and clients as one [`Process`]. Given whole.

use crate::client::{Client, Task};
use crate::log::Position;
use crate::member::{Member, Role};
use crate::message::{Message, Poll, Reply};
use serde::{Deserialize, Serialize};
use simnet::trace::Name;
use simnet::{Context, Names, NodeId, Observe, Process, StateMachine};
use std::fmt;

/// The world, as a role sees it.
pub type Ctx<'a, S> = Context<'a, Node<S>>;

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Member: no leader was heard in time.
    Election,
    /// Leader: the next heartbeat.
    Heartbeat,
    /// Client: no answer yet, or the next request is due.
    Retry,
}

/// The outputs of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Output<S: StateMachine> {
    /// Client: begins this task.
    Asked(Task<S>),
    /// Client: has received this reply.
    Answered(Reply<S>),
    /// Client: all its tasks are done.
    Finished,
    /// Member: has news for its operator.
    Noticed(Notice),
}

/// News of a member for its operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Notice {
    /// It has what a leader of its time has committed: clients can use the cluster.
    Serves,
    /// Its disk is empty, and other nodes have data.
    Returns,
    /// It takes part again after its disk was emptied.
    Renewed,
    /// It was told to begin the cluster anew, as at its last start.
    AlreadyAlone,
    /// It was told to begin the cluster anew, and has no log to do so with.
    NothingToBeginWith,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Notice::Serves => "serves",
            Notice::Returns => {
                "has no data, and other members have some: it does not vote before the leader has given it a new place. If all members have lost their data, stop them, empty their folders, and start them together"
            }
            Notice::Renewed => "has a new place, and gets the log from the leader",
            Notice::AlreadyAlone => {
                "ignores --force-new-cluster: an earlier start had it, too. To begin the cluster anew after another loss, start it once without the flag, then with it"
            }
            Notice::NothingToBeginWith => {
                "ignores --force-new-cluster: it has no data to begin a cluster with. It asks the other members for theirs"
            }
        })
    }
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node<S: StateMachine> {
    /// A member of the cluster, or one to be.
    Member(Box<Member<S>>),
    /// A client.
    Client(Client<S>),
}

impl<S: StateMachine> Node<S> {
    /// The member, unless this node is a client.
    pub fn member(&self) -> Option<&Member<S>> {
        match self {
            Node::Member(member) => Some(member),
            Node::Client(_) => None,
        }
    }
}

impl<S: StateMachine> Process for Node<S> {
    type Message = Message<S>;
    type Timer = Timer;
    type Output = Output<S>;

    const REPAIRS_LOG: bool = true;

    fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Member(member) => member.start(ctx),
            Node::Client(client) => client.start(ctx),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        match (self, message) {
            (Node::Member(member), message) => member.receive(from, message, ctx),
            (Node::Client(client), Message::Reply { tag, reply }) => client.answered(tag, reply, ctx),
            // Clients take part in nothing.
            (Node::Client(_), _) => {}
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Member(member) => member.alarm(timer, ctx),
            Node::Client(client) => client.wake(ctx),
        }
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        show_vote(record, value, names)
    }
}

/// The record of term and vote, for pictures: `term=2 for=m1`, or `term=2 for=-` before the member has voted.
pub fn show_vote(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
    let (term, vote): (u64, Option<NodeId>) =
        postcard::from_bytes(value).ok().filter(|_| record == "vote")?;
    let voted = vote.and_then(|node| names.get(node.index())).map_or("-", |name| name);
    Some(format!("term={term} for={voted}"))
}

/// A node's state, as monitors and pictures see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// A member.
    Member {
        /// Follower, candidate or leader.
        role: &'static str,
        /// Its term.
        term: u64,
        /// The end of its log.
        last: Position,
        /// Its commit index.
        commit: u64,
    },
    /// A client.
    Client {
        /// How many of its requests were answered.
        answered: usize,
    },
}

impl<S: StateMachine> Observe for Node<S> {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Member(member) => View::Member {
                role: match member.role {
                    Role::Follower => "follower",
                    Role::Candidate { poll: Poll::Pre, .. } => "pre-candidate",
                    Role::Candidate { .. } => "candidate",
                    Role::Leader(_) => "leader",
                },
                term: member.term,
                last: member.log.last(),
                commit: member.commit,
            },
            Node::Client(client) => View::Client { answered: client.done },
        }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        match self {
            Node::Member(member) if member.newcomer.is_some() => {
                Some("the others: its disk is empty".to_string())
            }
            Node::Member(member) => match &member.role {
                Role::Follower => member.leader.is_none().then(|| "a leader".to_string()),
                Role::Candidate { votes, .. } => {
                    Some(format!("a majority of votes for term {}, has {}", member.term, names.list(votes)))
                }
                Role::Leader(_) if member.commit < member.log.last().index => {
                    Some(format!("a majority for entry {}", member.commit + 1))
                }
                Role::Leader(_) => None,
            },
            Node::Client(client) => (client.done < client.tasks())
                .then(|| format!("the answer to request {} of {}", client.done + 1, client.tasks())),
        }
    }
}
