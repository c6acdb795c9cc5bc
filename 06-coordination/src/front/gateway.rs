//! The gateway for real ZooKeeper clients. It decodes their frames into [`Message`]s, and encodes the
//! server's messages as frames. [`clients`] manages the sockets and enforces the limits. Provided code.

use crate::front::inspect;
use crate::front::traffic::Traffic;
use crate::front::wire;
use crate::message::Message;
use crate::request::{Change, Request};
use simnet::NodeId;
use simnet::local::clients::{self, Clients, Conversation, Limits};
use simnet::local::gateway::Gateway;
use std::marker::PhantomData;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// The buffer space, in bytes, reserved for a reply that may be a long list or text. At this size, the buffer
/// limits allow one such reply in flight per client and 8 in total, which bounds memory use however many
/// clients send requests.
const LARGE_REPLY_BYTES: usize = 32 << 20;
/// The buffer space, in bytes, reserved for the reply to a handshake.
const HANDSHAKE_REPLY_BYTES: usize = 64;

/// The connection statistics, shared between the tasks that read requests and the code that writes replies.
#[derive(Clone, Default)]
struct SharedTraffic(Arc<Mutex<Traffic>>);

impl SharedTraffic {
    fn lock(&self) -> MutexGuard<'_, Traffic> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Accepts connections from `listener`, at most `max_per_address` from each address (0 means unlimited). The
/// server sees all clients as the single node `clients`, which is also the source of any message passed to
/// the returned sender.
///
/// `M` is the message type of the server's process. `unwrap` extracts the messages that are meant for
/// clients.
pub fn open<M: From<Message> + Send + 'static>(
    listener: TcpListener,
    clients: NodeId,
    max_per_address: usize,
    unwrap: impl Fn(M) -> Option<Message> + Send + 'static,
) -> (Gateway<M>, mpsc::Sender<M>) {
    let shared = SharedTraffic::default();
    let traffic = shared.clone();
    let limits = Limits { from_one_address: max_per_address, ..Limits::default() };
    let begin = move |connection, address: std::net::SocketAddr| {
        shared.lock().open(connection, address);
        Decoder {
            connection,
            // A dual-stack socket reports an IPv4 client as ::ffff:a.b.c.d, but ACLs refer to it as a.b.c.d.
            address: address.ip().to_canonical(),
            phase: Phase::New,
            traffic: shared.clone(),
            messages: PhantomData,
        }
    };
    clients::open(listener, clients, limits, begin, move |clients, message| {
        if let Some(message) = unwrap(message) {
            send_to_client(clients, message, &traffic);
        }
    })
}

fn send_to_client(clients: &Clients, message: Message, traffic: &SharedTraffic) {
    match message {
        Message::Opened { connection, granted } => {
            let knows_read_only = traffic.lock().granted(connection, granted.as_ref());
            clients.answer(connection, |to| wire::write_granted(granted.as_ref(), knows_read_only, to));
        }
        Message::Answer { connection, xid, zxid, result, .. } => {
            traffic.lock().answered(connection, zxid);
            clients.answer(connection, |to| wire::write_answer(xid, zxid, &result, to));
        }
        Message::Notify { connection, event, .. } => {
            traffic.lock().told(connection);
            clients.push(connection, |to| wire::write_event(&event, to));
        }
        Message::Inspected { connection, text } => {
            let text = traffic.lock().complete(connection, text);
            clients.answer(connection, |to| to.extend_from_slice(text.as_bytes()));
            clients.end(connection);
        }
        Message::Refused { connection, why } => {
            if let Some(address) = clients.address(connection) {
                clients.warn(format_args!("refused the client at {address}: {why}"));
            }
        }
        Message::Close { connection } => clients.end(connection),
        _ => {}
    }
}

/// The decoder for one client connection.
struct Decoder<M> {
    connection: u64,
    address: IpAddr,
    phase: Phase,
    traffic: SharedTraffic,
    messages: PhantomData<fn() -> M>,
}

/// The protocol state of a connection, which determines how its next bytes are decoded.
enum Phase {
    /// Nothing has been received. The client starts with a handshake or a four-letter monitoring command,
    /// such as `ruok`.
    New,
    /// A four-letter command was received. Any further bytes, such as a newline, are discarded.
    FourLetterCommand,
    /// The handshake was received, followed by this number of requests.
    Requests(u64),
}

impl<M: From<Message> + Send + 'static> Conversation for Decoder<M> {
    type Message = M;

    fn read(&mut self, bytes: &[u8]) -> Result<Option<clients::Request<M>>, String> {
        let connection = self.connection;
        if bytes.is_empty() {
            return Ok(None);
        }
        if let Phase::FourLetterCommand = self.phase {
            return Ok(Some(clients::Request::skip(bytes.len())));
        }

        // The first 4 bytes are either a four-letter command or the length of a frame.
        let Some(prefix) = bytes.first_chunk::<4>() else { return Ok(None) };
        if let Phase::New = self.phase
            && let Ok(word) = std::str::from_utf8(prefix)
            && inspect::WORDS.contains(&word)
        {
            self.phase = Phase::FourLetterCommand;
            self.traffic.lock().inspected(connection, word);
            let command = Message::Inspect { connection, word: word.to_string() };
            return Ok(Some(clients::Request::new(4, command.into()).with_answer(LARGE_REPLY_BYTES)));
        }

        let length = i32::from_be_bytes(*prefix);
        let max_bytes = wire::MAX_REQUEST_BYTES;
        if length < 0 || length as usize > max_bytes {
            return Err(format!("a request must have 0–{max_bytes} bytes (jute.maxbuffer), got {length}"));
        }
        let length = length as usize;
        let Some(body) = bytes.get(4..4 + length) else { return Ok(None) };

        let (message, reply_bytes) = match &mut self.phase {
            Phase::Requests(count) => {
                let (xid, request) = wire::read_request(body)
                    .map_err(|_| "a request is too short to contain an xid and an opcode".to_string())?;
                let reply_bytes = max_reply_bytes(&request, length);
                let place = *count;
                *count += 1;
                self.traffic.lock().asked(connection, request.name(), xid);
                (Message::Ask { connection, place, xid, request }, reply_bytes)
            }
            _ => {
                let (handshake, knows_read_only) = wire::read_handshake(body)
                    .map_err(|_| "its first message is not a ZooKeeper handshake".to_string())?;
                self.traffic.lock().greeted(connection, knows_read_only);
                self.phase = Phase::Requests(0);
                (
                    Message::Open { connection, address: Some(self.address.to_string()), handshake },
                    HANDSHAKE_REPLY_BYTES,
                )
            }
        };
        Ok(Some(clients::Request::new(4 + length, message.into()).with_answer(reply_bytes)))
    }

    fn gone(self) -> Option<M> {
        self.traffic.lock().end(self.connection);
        Some(Message::Gone { connection: self.connection }.into())
    }
}

/// Estimates an upper bound on the size of the reply to a request of `length` bytes.
fn max_reply_bytes(request: &Request, length: usize) -> usize {
    match request {
        Request::GetData { .. } | Request::GetAcl { .. } => wire::MAX_REQUEST_BYTES,
        Request::GetChildren { .. } | Request::GetEphemerals { .. } | Request::MultiRead(_) => {
            LARGE_REPLY_BYTES
        }
        // Each operation takes at least 13 bytes in the request, and its result may include a 68-byte `Stat`,
        // so the reply is less than 8 times as long.
        Request::Write(Change::Multi(_)) => 8 * length,
        // The reply may repeat the path, and every watch in a `SetWatches` may fire at once.
        _ => 256 + 4 * length,
    }
}
