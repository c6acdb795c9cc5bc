//! The messages between clients and servers. Provided code.
//!
//! A client talks to a server over a *connection*, which delivers messages in order and without loss until it
//! breaks, as TCP does. The simulated network can lose messages, so each one carries a sequence number
//! (`place`), and a receiver that sees a gap closes the connection.

use crate::error::Error;
use crate::request::{Change, Event, Operation, Request, Response, SessionId, Zxid};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The first message of a connection, which opens a new session or resumes an existing one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Handshake {
    /// The highest zxid (transaction id) that the client has seen. A server that has not applied that
    /// transaction refuses to resume the session.
    pub seen: Zxid,
    /// The requested session timeout, in milliseconds.
    pub timeout_ms: i32,
    /// The session to resume, or 0 to open a new one.
    pub session: SessionId,
    /// The password that the server issued when it opened the session.
    pub password: Vec<u8>,
}

impl Handshake {
    /// Creates a handshake that resumes `session`, or opens a new session if that is `None`.
    pub fn new(seen: Zxid, timeout: Duration, session: Option<&Granted>) -> Self {
        let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
        match session {
            Some(granted) => {
                Handshake { seen, timeout_ms, session: granted.session, password: granted.password.to_vec() }
            }
            None => Handshake { seen, timeout_ms, session: 0, password: Vec::new() },
        }
    }
}

/// The server's reply to a successful handshake.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Granted {
    /// The id of the session that was opened or resumed.
    pub session: SessionId,
    /// The password that the client needs to resume the session on another connection.
    pub password: [u8; 16],
    /// The negotiated session timeout, in milliseconds.
    pub timeout_ms: u32,
}

/// A message between a client, the server, the gateway (the TCP front end for real clients) and the store
/// (the storage node that a lock protects).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Client to server: opens a connection.
    Open {
        /// The id of the new connection, which is unique among those of the sending node.
        connection: u64,
        /// The client's IP address, for `ip` ACLs. Simulated clients have none.
        address: Option<String>,
        /// The session to open or resume.
        handshake: Handshake,
    },
    /// Client to server: a request in the connection's session.
    Ask {
        /// The operation and its arguments.
        request: Request,
        /// The id of the connection that carries the request.
        connection: u64,
        /// The message's sequence number on the connection, starting at 0.
        place: u64,
        /// The client's id for the request, which the reply repeats.
        xid: i32,
    },
    /// Client to server: the client has disconnected. Its session stays open.
    Gone {
        /// The id of the closed connection.
        connection: u64,
    },
    /// Client to server: a four-letter monitoring command.
    Inspect {
        /// The id of the connection to reply on.
        connection: u64,
        /// The command, such as `ruok`.
        word: String,
    },
    /// Gateway (the TCP front end) to server: reports whether the disk is full.
    Disk {
        /// Whether the server must reject writes.
        full: bool,
    },
    /// Server to client: the reply to `Open`.
    Opened {
        /// The connection id from `Open`.
        connection: u64,
        /// The session, or `None` if it has expired or cannot be resumed.
        granted: Option<Granted>,
    },
    /// Server to client: the reply to `Ask`.
    Answer {
        /// The response, or the reason why the request failed.
        result: Result<Response, Error>,
        /// The zxid of the last transaction that the server has applied.
        zxid: Zxid,
        /// The id of the connection that carried the request.
        connection: u64,
        /// The message's sequence number on the connection, starting at 0. Replies and events share one
        /// sequence.
        place: u64,
        /// The id of the request.
        xid: i32,
    },
    /// Server to client: a watch has fired.
    Notify {
        /// The type of the change, and the znode's path.
        event: Event,
        /// The id of the connection that set the watch.
        connection: u64,
        /// The message's sequence number on the connection.
        place: u64,
    },
    /// Server to client: the reply to a four-letter monitoring command (`Inspect`).
    Inspected {
        /// The connection id from `Inspect`.
        connection: u64,
        /// The command's output, in ZooKeeper's format.
        text: String,
    },
    /// Client to store: a write that is protected by a lock.
    Store {
        /// The writer's fencing token.
        token: Zxid,
    },
    /// Server to client: the server has closed the connection.
    Close {
        /// The id of the closed connection.
        connection: u64,
    },
    /// Server to gateway (the TCP front end): asks the gateway to log why a client was refused.
    Refused {
        /// The id of the refused client's connection.
        connection: u64,
        /// The reason, for the operator to read.
        why: String,
    },
}

impl Message {
    /// Returns the connection id of a server-to-client message, and `None` for any other message.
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

    fn label(&self, _names: &simnet::Names) -> Option<String> {
        crate::labels::message(self)
    }
}

impl Request {
    /// Returns the operation's name in ZooKeeper's API, such as `getData`.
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
