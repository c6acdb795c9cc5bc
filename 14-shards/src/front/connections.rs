//! Translates between Redis connections and messages. The [accept loop](simnet::local::clients) enforces the
//! limits on connections, idle time and memory. Provided code.

use super::ConnectionId;
use super::command::{Command, Operation};
use super::job::can_share;
use super::node::Message;
use super::resp::{MAX_ARGUMENTS, MAX_REQUEST_BYTES, Parsed, Parser};
use super::session::{COMMAND_OVERHEAD, MAX_SESSION_BYTES};
use crate::limits::{MAX_READ_BYTES, MAX_VALUE_BYTES};
use simnet::NodeId;
use simnet::local::clients::{self, Conversation, Limits, Request};
use simnet::local::gateway::Gateway;
use std::time::Duration;
use tokio::net::TcpListener;

/// The memory that is reserved for even the smallest request, which covers the state of its transaction. With
/// the default [`Limits`], about 256 requests per connection and 2,048 in total are then in flight.
const MIN_RESERVED_BYTES: usize = 128 << 10;
/// How long a new connection may stay silent. The connection pools of Redis clients open connections long
/// before they use them, and Redis itself has no such limit.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_hours(24);

/// Starts accepting connections. `clients` is the node that their messages come from.
pub(super) fn open(listener: TcpListener, clients: NodeId) -> Gateway<Message> {
    let limits = Limits { first_request: FIRST_REQUEST_TIMEOUT, ..Limits::default() };
    let (gateway, _) = clients::open(listener, clients, limits, |id, _| Connection::new(id), respond);
    gateway
}

/// Passes a message of the gateway to the connection that it is for.
fn respond(clients: &clients::Clients, message: Message) {
    match message {
        Message::Reply { connection, reply } => clients.answer(connection, |output| output.extend(reply)),
        Message::Close { connection } => clients.end(connection),
        _ => {}
    }
}

/// Returns the command that rejects a request that is too large, and begins with the bytes `start`.
fn too_large(start: &[u8]) -> Command {
    // The name is the first word that is not a RESP header.
    let mut words = start.split(u8::is_ascii_whitespace);
    let name = words.find(|word| !matches!(word.first(), None | Some(b'*' | b'$')));
    let error =
        format!("ERR a request may have at most {MAX_REQUEST_BYTES} bytes and {MAX_ARGUMENTS} arguments");
    Command::invalid(name.unwrap_or_default(), error)
}

struct Connection {
    id: ConnectionId,
    parser: Parser,
    reservations: Reservations,
    has_quit: bool,
}

impl Connection {
    fn new(id: ConnectionId) -> Self {
        Connection { id, parser: Parser::default(), reservations: Reservations::default(), has_quit: false }
    }
}

impl Conversation for Connection {
    type Message = Message;

    fn read(&mut self, input: &[u8]) -> Result<Option<Request<Message>>, String> {
        if input.is_empty() {
            return Ok(None);
        }
        if self.has_quit {
            return Ok(Some(Request::skip(input.len())));
        }

        // Errors go through the gateway too, so that they follow the replies to earlier requests.
        let (command, bytes) = match self.parser.parse(input) {
            Ok(None) => return Ok(None),
            Ok(Some((Parsed::Ignored, bytes))) => return Ok(Some(Request::skip(bytes))),
            Ok(Some((Parsed::Request(request), bytes))) => (Command::parse(&request), bytes),
            Ok(Some((Parsed::TooLarge, bytes))) => (too_large(&input[..bytes]), bytes),
            Err(error) => (Command::Quit(Some(format!("ERR Protocol error: {error}"))), input.len()),
        };

        self.has_quit = matches!(command, Command::Quit(_));
        let reserved = self.reservations.reserve(&command, bytes);
        let message = Message::Request { connection: self.id, command, bytes };
        Ok(Some(Request::new(bytes, message).with_answer(reserved)))
    }

    fn gone(self) -> Option<Message> {
        Some(Message::Close { connection: self.id })
    }
}

/// Computes how much memory the accept loop reserves for each request of a connection.
#[derive(Debug, Default)]
pub struct Reservations {
    /// The number of values that the commands since `MULTI` read, or `None` outside a block.
    values_in_block: Option<usize>,
    /// The size of the queued commands and watched keys, which the transaction of the next `EXEC` holds.
    session_bytes: usize,
}

impl Reservations {
    /// Returns the bytes that `command` can occupy until it is answered, apart from its request of `bytes` bytes.
    pub fn reserve(&mut self, command: &Command, bytes: usize) -> usize {
        let session_bytes = self.track_session(command, bytes);
        let value_count = self.track_values(command, bytes);
        let value_bytes = value_count.saturating_mul(MAX_VALUE_BYTES);
        session_bytes + value_bytes.clamp(MIN_RESERVED_BYTES, MAX_READ_BYTES)
    }

    /// Updates the size of the session. Returns that size if `command` ends the session, and otherwise 0.
    fn track_session(&mut self, command: &Command, bytes: usize) -> usize {
        let is_in_block = self.values_in_block.is_some();
        let ends_session = match command {
            Command::Exec | Command::Discard => is_in_block,
            Command::Unwatch => !is_in_block,
            _ => false,
        };
        if ends_session {
            return std::mem::take(&mut self.session_bytes);
        }
        if is_in_block || matches!(command, Command::Watch(_)) {
            self.session_bytes = MAX_SESSION_BYTES.min(self.session_bytes + bytes + COMMAND_OVERHEAD);
        }
        0
    }

    /// Updates the number of values that the block reads, and returns how many to reserve memory for now.
    fn track_values(&mut self, command: &Command, bytes: usize) -> usize {
        match (command, &mut self.values_in_block) {
            (Command::Exec | Command::Discard, _) => self.values_in_block.take().unwrap_or(0),
            (Command::Multi, None) => {
                self.values_in_block = Some(0);
                0
            }
            (Command::Multi, Some(count)) => *count,
            (_, Some(count)) => {
                *count += command.values_read();
                0
            }
            // Each such write is a transaction of its own. The larger reservation admits only 64 per connection,
            // so that the last one in a pipeline does not time out behind the others on a slow disk.
            (Command::Operation(Operation::Set(_)), None) if !can_share(command, bytes) => 1,
            (_, None) => command.values_read(),
        }
    }
}
