//! The gateway for external clients, which translates between their [frames](crate::front::wire) and
//! messages. Provided code.
//!
//! The [accept loop](simnet::local::clients) enforces the limits on connections, idle time and memory.

use crate::front::wire;
use crate::member::MAX_COMMAND_BYTES;
use crate::message::{Ask, Message};
use crate::store::{MAX_LIST_BYTES, Op, Store};
use simnet::NodeId;
use simnet::local::clients::{self, Conversation, Limits, Request};
use simnet::local::gateway::Gateway;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// The size in bytes that is reserved for a reply that contains no value or list.
const SMALL_REPLY_BYTES: usize = 256;

/// Starts accepting client connections on `listener`, and returns the gateway that turns their requests into
/// messages, and a sender for further messages. They come from `outside`, the node id that stands for all clients.
///
/// Its wire format has only the commands of [`Store`]. For another state machine, use
/// [`Replicated`](crate::Replicated).
pub fn open(
    listener: TcpListener,
    outside: NodeId,
) -> (Gateway<Message<Store>>, mpsc::Sender<Message<Store>>) {
    let begin = |connection, _| Frames { connection };
    clients::open(listener, outside, Limits::default(), begin, |clients, message| {
        if let Message::Reply { tag, reply } = message {
            // `Frames::read` has packed the connection and the request number into the tag.
            let connection = tag >> 32;
            let number = tag as u32;
            clients.answer_to(connection, number.into(), |bytes| {
                if let Err(error) = wire::write(bytes, number, &reply) {
                    clients.warn(format_args!("cannot send a reply to a client: {error}"));
                }
            });
        }
    })
}

/// The frame parser of one connection. The connection's number forms the upper 32 bits of its requests' tags.
struct Frames {
    connection: u64,
}

impl Conversation for Frames {
    type Message = Message<Store>;

    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<Message<Store>>>, String> {
        let Some((number, ask, length)) = wire::read::<Ask<Store>>(bytes)? else { return Ok(None) };
        let answer = max_reply_bytes(&ask);
        let tag = self.connection << 32 | u64::from(number);
        let request = Request::new(length, Message::Request { tag, ask });
        Ok(Some(request.with_answer(answer).with_number(number.into())))
    }
}

/// Returns the maximum size of the reply to `ask`, in bytes.
fn max_reply_bytes(ask: &Ask<Store>) -> usize {
    match ask {
        Ask::Do { command, .. } | Ask::DoAtLeastOnce(command) => match command.op {
            Op::Range { .. } | Op::Prefix { .. } | Op::Tables => MAX_LIST_BYTES,
            // The reply contains the key's current value.
            Op::Get { .. } | Op::Cas { .. } => MAX_COMMAND_BYTES,
            _ => SMALL_REPLY_BYTES,
        },
        _ => SMALL_REPLY_BYTES,
    }
}
