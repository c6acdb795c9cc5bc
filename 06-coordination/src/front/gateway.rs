//! The gateway for ZooKeeper's clients: their bytes as [`Message`]s, and the server's messages as bytes. [`clients`] has their sockets and limits.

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

/// The room for an answer that may be a list or a long text, in bytes. A client gets one of these at a time, and 8 clients together: so the lists
/// under way take little memory, however many ask.
const LIST: usize = 32 << 20;

/// The state that both directions of the connections share.
#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Traffic>>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Traffic> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Takes connections from `listener`, at most `most` from one address; 0 is any number. `clients` is the node that stands for them. Messages that are
/// sent by the returned sender come from that node, too.
///
/// The process has messages of its own, `M`: `read` finds those for clients among them.
pub fn open<M: From<Message> + Send + 'static>(
    listener: TcpListener,
    clients: NodeId,
    most: usize,
    read: impl Fn(M) -> Option<Message> + Send + 'static,
) -> (Gateway<M>, mpsc::Sender<M>) {
    let shared = Shared::default();
    let traffic = shared.clone();
    let limits = Limits { from_one_address: most, ..Limits::default() };
    let begin = move |connection, address: std::net::SocketAddr| {
        shared.lock().open(connection, address);
        Talk {
            connection,
            // A socket for both families names an IPv4 client ::ffff:a.b.c.d, and rights name it a.b.c.d.
            address: address.ip().to_canonical(),
            said: Said::Nothing,
            traffic: shared.clone(),
            messages: PhantomData,
        }
    };
    clients::open(listener, clients, limits, begin, move |clients, message| {
        if let Some(message) = read(message) {
            answer(clients, message, &traffic);
        }
    })
}

fn answer(clients: &Clients, message: Message, traffic: &Shared) {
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
            clients.tell(connection, |to| wire::write_event(&event, to));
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

/// One connection.
struct Talk<M> {
    connection: u64,
    address: IpAddr,
    said: Said,
    traffic: Shared,
    messages: PhantomData<fn() -> M>,
}

/// What a client has said so far.
enum Said {
    Nothing,
    /// An operator's question. Nothing comes after it but the end of a line.
    Word,
    /// The handshake, and so many requests.
    Requests(u64),
}

impl<M: From<Message> + Send + 'static> Conversation for Talk<M> {
    type Message = M;

    fn read(&mut self, bytes: &[u8]) -> Result<Option<clients::Request<M>>, String> {
        let connection = self.connection;
        if let Said::Word = self.said {
            return Ok((!bytes.is_empty()).then(|| clients::Request::skip(bytes.len())));
        }
        let Some(head) = bytes.first_chunk::<4>() else { return Ok(None) };
        if let (Said::Nothing, Ok(word)) = (&self.said, std::str::from_utf8(head))
            && inspect::WORDS.contains(&word)
        {
            self.said = Said::Word;
            self.traffic.lock().inspected(connection, word);
            let question = Message::Inspect { connection, word: word.to_string() };
            return Ok(Some(clients::Request::new(4, question.into()).with_answer(LIST)));
        }
        let length = i32::from_be_bytes(*head);
        let longest = wire::LONGEST;
        let Some(length) = usize::try_from(length).ok().filter(|length| *length <= longest) else {
            return Err(format!("a request must have 0–{longest} bytes (jute.maxbuffer), got {length}"));
        };
        let Some(body) = bytes.get(4..4 + length) else { return Ok(None) };
        let (message, answer) = match &mut self.said {
            Said::Requests(place) => {
                let (xid, request) =
                    wire::read_request(body).map_err(|_| "a request has no number".to_string())?;
                let (answer, asked) = (longest_answer(&request, length), *place);
                *place += 1;
                self.traffic.lock().asked(connection, request.name(), xid);
                (Message::Ask { connection, place: asked, xid, request }, answer)
            }
            _ => {
                let (handshake, knows_read_only) = wire::read_handshake(body)
                    .map_err(|_| "its first message is no handshake of ZooKeeper's protocol".to_string())?;
                self.traffic.lock().greeted(connection, knows_read_only);
                self.said = Said::Requests(0);
                (Message::Open { connection, address: Some(self.address.to_string()), handshake }, 64)
            }
        };
        Ok(Some(clients::Request::new(4 + length, message.into()).with_answer(answer)))
    }

    fn gone(self) -> Option<M> {
        self.traffic.lock().end(self.connection);
        Some(Message::Gone { connection: self.connection }.into())
    }
}

/// About the most bytes that the answer to a request of `length` bytes may have.
fn longest_answer(request: &Request, length: usize) -> usize {
    match request {
        Request::GetData { .. } | Request::GetAcl { .. } => wire::LONGEST,
        Request::GetChildren { .. } | Request::GetEphemerals { .. } | Request::MultiRead(_) => LIST,
        // Each operation takes 13 bytes or more, and its result has the node's numbers.
        Request::Write(Change::Multi(_)) => 8 * length,
        // The answer repeats a path, or each watch has fired.
        _ => 256 + 4 * length,
    }
}
