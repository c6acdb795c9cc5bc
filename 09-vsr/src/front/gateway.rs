//! The gateway, through which external clients exchange [`Message`]s with a replica, as one line of JSON
//! each. Provided code.
//!
//! An invalid request gets the reply `{"error": REASON}`. [`clients`] enforces the limits on connections.

use crate::message::{ClientId, Message, Operation, Request};
use crate::store::{Command, Store};
use serde_json::json;
use simnet::NodeId;
use simnet::local::clients::{self, Clients, Conversation, Limits};
use simnet::local::gateway::Gateway;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::net::TcpListener;

/// The maximum length of a line in bytes, which also limits the size of a key and its value.
pub const MAX_LINE_BYTES: usize = 1 << 20;
/// The maximum number of client-ids whose replies are routed to one connection.
const MAX_CLIENTS: usize = 1_000;

/// Maps each client-id to the connection of its latest request.
#[derive(Clone, Default)]
struct Connections(Arc<Mutex<BTreeMap<ClientId, u64>>>);

impl Connections {
    fn table(&self) -> MutexGuard<'_, BTreeMap<ClientId, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Listens for clients on `address`. Their messages appear to come from the node `outside`.
///
/// # Errors
///
/// Fails if the address cannot be bound.
pub async fn open(address: SocketAddr, outside: NodeId) -> io::Result<Gateway<Message<Store>>> {
    let listener = TcpListener::bind(address).await.map_err(|error| {
        io::Error::new(error.kind(), format!("could not listen for clients on {address}: {error}"))
    })?;
    simnet::text::warn(format_args!("the port for clients is bound to {}", listener.local_addr()?));
    let connections = Connections::default();
    let known = connections.clone();
    let begin = move |connection, _| Lines {
        connection,
        connections: connections.clone(),
        clients: VecDeque::new(),
        is_discarding: false,
    };
    let respond = move |clients: &Clients, message| forward(clients, &known, &message);
    let (gateway, _) = clients::open(listener, outside, Limits::default(), begin, respond);
    Ok(gateway)
}

/// Writes a message from the replica to the connections that need it.
fn forward(clients: &Clients, connections: &Connections, message: &Message<Store>) {
    match message {
        Message::Reply { client, .. } | Message::Pong { client } => {
            let connection = connections.table().get(client).copied();
            if let Some(connection) = connection {
                clients.answer_to(connection, client.0, |bytes| write_line(message, bytes));
            }
        }
        // `NewEpoch` does not name its client, so send it to all connections. Clients that already know the
        // epoch ignore it.
        Message::NewEpoch { .. } => {
            for connection in clients.connections() {
                clients.push(connection, |bytes| write_line(message, bytes));
            }
        }
        _ => {}
    }
}

fn write_line(message: &Message<Store>, bytes: &mut Vec<u8>) {
    serde_json::to_writer(&mut *bytes, message).expect("a message can always be serialized");
    bytes.push(b'\n');
}

/// The protocol state of one connection.
struct Lines {
    connection: u64,
    connections: Connections,
    /// The client-ids that have used this connection, oldest first.
    clients: VecDeque<ClientId>,
    /// Whether the next bytes are the rest of an overlong line, and must be discarded.
    is_discarding: bool,
}

impl Lines {
    /// Passes a message from a line of `length` bytes to the replica, unless clients may not send it.
    fn admit(&mut self, message: Message<Store>, length: usize) -> clients::Request<Message<Store>> {
        let (client, reply_bytes) = match &message {
            Message::Request { request, .. } => (request.client, max_reply_bytes(request, length)),
            Message::Ping { client } => (*client, length),
            _ => {
                return refused(
                    length,
                    "a line must be a Request as JSON; other messages are only for replicas",
                );
            }
        };
        self.remember(client);
        clients::Request::new(length, message).with_number(client.0).with_answer(reply_bytes)
    }

    /// Directs a client's replies to this connection.
    fn remember(&mut self, client: ClientId) {
        let previous = self.connections.table().insert(client, self.connection);
        if previous == Some(self.connection) {
            return;
        }
        self.clients.push_back(client);
        if self.clients.len() > MAX_CLIENTS
            && let Some(oldest) = self.clients.pop_front()
        {
            self.forget(oldest);
        }
    }

    /// Stops directing a client's replies to this connection, unless it has since moved to another one.
    fn forget(&self, client: ClientId) {
        let mut known = self.connections.table();
        if known.get(&client) == Some(&self.connection) {
            known.remove(&client);
        }
    }
}

/// Consumes `length` bytes of input, and replies with an error.
fn refused(length: usize, why: impl std::fmt::Display) -> clients::Request<Message<Store>> {
    clients::Request::answered(length, format!("{}\n", json!({ "error": why.to_string() })))
}

impl Conversation for Lines {
    type Message = Message<Store>;

    fn read(&mut self, bytes: &[u8]) -> Result<Option<clients::Request<Message<Store>>>, String> {
        let newline = bytes.iter().position(|byte| *byte == b'\n');
        let is_complete = newline.is_some();
        let length = newline.map_or(bytes.len(), |index| index + 1);

        if self.is_discarding {
            self.is_discarding = !is_complete;
            return Ok(if length == 0 { None } else { Some(clients::Request::skip(length)) });
        }
        if length > MAX_LINE_BYTES {
            self.is_discarding = !is_complete;
            let why = format!(
                "a request must be at most {MAX_LINE_BYTES} bytes of JSON, including its key and value"
            );
            return Ok(Some(refused(length, why)));
        }

        let line = bytes[..length].trim_ascii();
        // Accept a final line that has no newline, if it is a complete JSON object.
        if !is_complete && !line.ends_with(b"}") {
            return Ok(None);
        }
        if line.is_empty() {
            return Ok(Some(clients::Request::skip(length)));
        }
        match serde_json::from_slice(line) {
            Ok(message) => Ok(Some(self.admit(message, length))),
            Err(_) if !is_complete => Ok(None),
            Err(error) => Ok(Some(refused(length, format!("a line must be a Request as JSON: {error}")))),
        }
    }

    fn gone(self) -> Option<Message<Store>> {
        for client in &self.clients {
            self.forget(*client);
        }
        None
    }
}

/// Returns an upper bound on the size of the reply to a request of `length` bytes.
fn max_reply_bytes(request: &Request<Store>, length: usize) -> usize {
    match request.operation {
        Operation::Command(Command::Get { .. }) => MAX_LINE_BYTES,
        // The reply to a `Set` repeats the value, and 256 bytes cover the other fields.
        _ => length + 256,
    }
}
