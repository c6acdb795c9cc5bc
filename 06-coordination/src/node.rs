//! The [`Process`] that a cluster node runs: a server, a client, or the store (the storage service that a
//! lock protects). Provided code.

use crate::client::Client;
use crate::error::Error;
use crate::message::Message;
use crate::request::{SessionId, Zxid};
use crate::server::Server;
use crate::store::Store;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process};

/// A node's access to time, timers, messages and storage.
pub type Ctx<'a> = Context<'a, Node>;

/// The timers of servers and clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Server: expire the sessions that have timed out.
    Expire,
    /// Server: delete empty container znodes and expired TTL znodes.
    CleanUp,
    /// Client: send a ping, or reconnect.
    Check,
    /// Client: continue the program after a pause.
    Resume,
}

/// An event that a client or the storage node reports, so that the invariant monitor and the tests can check
/// it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// Client: is about to enter a barrier.
    Arrived {
        /// The number of clients that must arrive.
        of: u32,
    },
    /// Client: has passed the barrier.
    Passed,
    /// Client: has left the double barrier, because all clients are done.
    Left,
    /// Client: has acquired a lock, or has been elected leader.
    Holds {
        /// The fencing token of this acquisition.
        token: Zxid,
        /// Whether this is a read lock, which other readers may hold at the same time.
        shared: bool,
    },
    /// Client: is about to release its lock.
    Releases {
        /// The fencing token from `Holds`.
        token: Zxid,
    },
    /// Store: has accepted a write.
    Stored {
        /// The writer's fencing token.
        token: Zxid,
    },
    /// Store: has rejected a write, because its token is stale.
    Refused {
        /// The writer's fencing token.
        token: Zxid,
    },
    /// Client: has added an item with this data to the queue.
    Offered(String),
    /// Client: has claimed the queue item with this name.
    Took(String),
    /// Client: describes what it has just read, such as the members of a group.
    Sees(String),
    /// Client: has read this version of the configuration.
    Version(i32),
    /// Client: has learned that its session expired, and restarts the current round of its program in a new
    /// session.
    Expired,
    /// Client: its program has finished.
    Done,
    /// Client: its program returned an error.
    Failed(Error),
}

/// A cluster node, which has exactly one of three roles.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// Stores the data tree and serves requests.
    Server(Box<Server>),
    /// Runs a program against the server.
    Client(Box<Client>),
    /// Stores the writes that a lock protects.
    Store(Store),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Server(server) => server.start(ctx),
            Node::Client(client) => client.start(ctx),
            Node::Store(_) => {}
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Store(store), Message::Store { token }) => store.write(token, ctx),
            (Node::Server(server), message) => server.receive(from, message, ctx),
            (Node::Client(client), message) => client.receive(message, ctx),
            (Node::Store(_), message) => {
                ctx.note(format!("ignored {message:?}, because the store handles only writes"))
            }
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Server(server), Timer::Expire) => server.expire(ctx),
            (Node::Server(server), Timer::CleanUp) => server.clean_up(ctx),
            (Node::Client(client), timer) => client.alarm(timer, ctx),
            (_, timer) => unreachable!("this node's role never sets the timer {timer:?}"),
        }
    }

    fn output_label(output: &Self::Output, _names: &Names) -> Option<String> {
        crate::labels::output(output)
    }
}

/// A summary of a node's state, which traces and diagrams show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// The server's data tree.
    Server {
        /// The zxid of the last applied transaction.
        zxid: Zxid,
        /// The ids of the open sessions.
        sessions: Vec<SessionId>,
        /// The paths of all znodes except the system znodes.
        nodes: Vec<String>,
    },
    /// A client's session.
    Client {
        /// The session id. The server may already have expired it.
        session: Option<SessionId>,
    },
    /// The state of the storage node, which rejects writes with stale fencing tokens.
    Store {
        /// The highest fencing token of any accepted write.
        highest: Zxid,
    },
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Server(server) => {
                let tree = server.tree();
                let paths = tree.nodes().iter().map(|(path, _)| path);
                View::Server {
                    zxid: tree.zxid(),
                    sessions: tree.sessions().keys().copied().collect(),
                    nodes: paths.filter(|path| path != "/" && !path.starts_with("/zookeeper")).collect(),
                }
            }
            Node::Client(client) => View::Client { session: client.session() },
            Node::Store(store) => View::Store { highest: store.highest },
        }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        match self {
            Node::Client(client) => client.waits_for(),
            Node::Server(_) | Node::Store(_) => None,
        }
    }
}
