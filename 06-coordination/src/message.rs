//! The messages of clients and servers, in every world. Given whole.
//!
//! A client speaks to a server by a *connection*: a stream that loses nothing until it breaks. The sockets of the local world are such streams.
//! Elsewhere each message carries its place in the stream, so that a gap is seen, and ends the connection.

use crate::error::Error;
use crate::request::{Change, Event, Operation, Request, Response, SessionId, Zxid};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The first message of a client: it asks for a new session, or goes on with one that it has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Handshake {
    /// The last transaction that the client has seen. On a server that is behind, its session cannot go on.
    pub seen: Zxid,
    /// How long the session should outlive the client's last message, in milliseconds.
    pub timeout_ms: i32,
    /// The session to go on with; 0 asks for a new one.
    pub session: SessionId,
    /// The password that the server gave the client when the session began.
    pub password: Vec<u8>,
}

impl Handshake {
    /// The handshake of a client that has seen this transaction, and goes on with `session` if it has one.
    pub fn new(seen: Zxid, timeout: Duration, session: Option<&Granted>) -> Self {
        let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
        let (session, password) = session.map(|had| (had.session, had.password.to_vec())).unwrap_or_default();
        Handshake { seen, timeout_ms, session, password }
    }
}

/// A session that the server grants.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Granted {
    /// The session.
    pub session: SessionId,
    /// The password for the client's next connection.
    pub password: [u8; 16],
    /// How long the session outlives its client's last message, in milliseconds.
    pub timeout_ms: u32,
}

/// The messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Client to server: the first message of a connection.
    Open {
        /// The client's number for it.
        connection: u64,
        /// The client's address, where it has one.
        address: Option<String>,
        /// The session that it asks for.
        handshake: Handshake,
    },
    /// Client to server: a request.
    Ask {
        /// The request.
        request: Request,
        /// The connection.
        connection: u64,
        /// Its place in the stream, from 0.
        place: u64,
        /// The client's number for the request.
        xid: i32,
    },
    /// Client to server: the connection has ended.
    Gone {
        /// The connection.
        connection: u64,
    },
    /// Client to server: an operator's question, of four letters.
    Inspect {
        /// The connection.
        connection: u64,
        /// The question.
        word: String,
    },
    /// Gateway to server: whether the disk has room for more.
    Disk {
        /// Whether it has none.
        full: bool,
    },
    /// Server to client: the answer to `Open`.
    Opened {
        /// The connection.
        connection: u64,
        /// The session, or `None` when it has ended.
        granted: Option<Granted>,
    },
    /// Server to client: the answer to `Ask`.
    Answer {
        /// Its result.
        result: Result<Response, Error>,
        /// The last transaction that the server has applied.
        zxid: Zxid,
        /// The connection.
        connection: u64,
        /// Its place in the stream, from 0. Events are counted too.
        place: u64,
        /// The client's number for the request.
        xid: i32,
    },
    /// Server to client: a watch has fired.
    Notify {
        /// The change.
        event: Event,
        /// The connection.
        connection: u64,
        /// Its place in the stream.
        place: u64,
    },
    /// Server to client: the answer to `Inspect`.
    Inspected {
        /// The connection.
        connection: u64,
        /// The answer.
        text: String,
    },
    /// Client to store: a write under a lock.
    Store {
        /// The writer's fencing token.
        token: Zxid,
    },
    /// Server to client: nothing more comes by this connection.
    Close {
        /// The connection.
        connection: u64,
    },
    /// Server to gateway: a client was refused, which the server's terminal should say.
    Refused {
        /// The connection.
        connection: u64,
        /// The reason, in words.
        why: String,
    },
}

impl Message {
    /// The connection that a message to a client goes by; `None` of one to a server.
    pub fn to_client(&self) -> Option<u64> {
        match self {
            Message::Opened { connection, .. }
            | Message::Answer { connection, .. }
            | Message::Notify { connection, .. }
            | Message::Inspected { connection, .. }
            | Message::Close { connection }
            | Message::Refused { connection, .. } => Some(*connection),
            _ => None,
        }
    }
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Open { .. } => "Open",
            Message::Ask { request, .. } => request.name(),
            Message::Gone { .. } => "Gone",
            Message::Inspect { .. } => "Inspect",
            Message::Disk { .. } => "Disk",
            Message::Opened { .. } => "Opened",
            Message::Answer { .. } => "Answer",
            Message::Notify { .. } => "Notify",
            Message::Inspected { .. } => "Inspected",
            Message::Store { .. } => "Store",
            Message::Close { .. } => "Close",
            Message::Refused { .. } => "Refused",
        }
    }
}

impl Request {
    /// The name that ZooKeeper's API has for it.
    pub fn name(&self) -> &'static str {
        match self {
            Request::Write(Change::One(operation)) => match operation {
                Operation::Create { .. } => "create",
                Operation::Delete { .. } => "delete",
                Operation::SetData { .. } => "setData",
                Operation::SetAcl { .. } => "setACL",
                Operation::Check { .. } => "check",
            },
            Request::Write(Change::Multi(_)) => "multi",
            Request::Write(Change::OpenSession { .. }) => "createSession",
            Request::Write(Change::CloseSession) => "closeSession",
            Request::Exists { .. } => "exists",
            Request::GetData { .. } => "getData",
            Request::GetChildren { .. } => "getChildren",
            Request::GetAcl { .. } => "getACL",
            Request::MultiRead(_) => "multiRead",
            Request::Sync { .. } => "sync",
            Request::Ping => "ping",
            Request::Authenticate { .. } => "addAuth",
            Request::SetWatches(_) => "setWatches",
            Request::AddWatch { .. } => "addWatch",
            Request::CheckWatches { .. } => "checkWatches",
            Request::RemoveWatches { .. } => "removeWatches",
            Request::GetEphemerals { .. } => "getEphemerals",
            Request::CountDescendants { .. } => "getAllChildrenNumber",
            Request::WhoAmI => "whoAmI",
            Request::Refused(_) => "refused",
        }
    }
}
