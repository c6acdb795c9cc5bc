//! The wire format of the Python package `kademlia`: one message per UDP datagram, with a MessagePack body.
//!
//! ```text
//! 00  RPC id (20 bytes)  [name, [arguments]]     a request
//! 01  RPC id (20 bytes)  result                  its reply
//! ```
//!
//! | message | request name | arguments | reply | result |
//! |---|---|---|---|---|
//! | `Ping` | `ping` | `me` | `Pong` | the responder's id |
//! | `FindNode` | `find_node` | `me`, `target` | `Nodes` | an array of `[id, ip, port]` |
//! | `FindValue` | `find_value` | `me`, `key` | `Found` or `Nodes` | `{"value": value}`, or as above |
//! | `Store` | `store` | `me`, `key`, `value` | `Stored` | `true` |
//!
//! Ids are 20-byte `bin` values. A reply does not name its RPC, so the type of the result determines the
//! message.

use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::message::Message;
use crate::value::Value;
use rmpv::Value as Pack;
use rmpv::decode::read_value_with_max_depth;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

const REQUEST: u8 = 0;
const REPLY: u8 = 1;

/// The maximum MessagePack nesting depth to decode. Valid messages nest arrays only two levels deep.
const MAX_DEPTH: usize = 8;

/// The TTL given to every received value, because the wire format has no TTL field.
const DEFAULT_TTL: Duration = Duration::from_hours(24);

/// A decoded datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Datagram {
    /// One of the four RPCs, or a reply.
    Message(Message),
    /// A `stun` request with this RPC id, which asks for the sender's address as the receiver sees it.
    Stun(Id),
}

/// The reason why a datagram was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The datagram, of this length, is too short for a header and a body.
    #[error("a datagram must have at least 22 bytes, got {0}")]
    Short(usize),
    /// The type byte is invalid.
    #[error("the first byte must be 0 for a request or 1 for a reply, got {0}")]
    Type(u8),
    /// The body is not valid MessagePack.
    #[error("the body must be MessagePack: {0}")]
    Pack(String),
    /// The request has an unknown name or invalid arguments.
    #[error("the request must be ping, find_node, find_value, store or stun with valid arguments, got {0}")]
    Request(String),
    /// The reply has an invalid result.
    #[error("a reply must be an id, an array of contacts, a map with a value, or true, got {0}")]
    Answer(String),
}

/// Decodes a datagram.
///
/// # Errors
/// Fails if the datagram is malformed. The caller should drop it without a reply.
pub fn read(datagram: &[u8]) -> Result<Datagram, WireError> {
    let (&[kind], rest) = datagram.split_first_chunk().ok_or(WireError::Short(0))?;
    let Some((number, mut content)) = rest.split_first_chunk() else {
        return Err(WireError::Short(datagram.len()));
    };
    if content.is_empty() {
        return Err(WireError::Short(datagram.len()));
    }
    if !matches!(kind, REQUEST | REPLY) {
        return Err(WireError::Type(kind));
    }

    let rpc = Id(*number);
    let content = read_value_with_max_depth(&mut content, MAX_DEPTH)
        .map_err(|error| WireError::Pack(error.to_string()))?;
    if kind == REQUEST {
        return read_request(rpc, content);
    }
    match decode_reply(rpc, &content) {
        Some(message) => Ok(Datagram::Message(message)),
        None => Err(WireError::Answer(excerpt(&content))),
    }
}

fn read_request(rpc: Id, content: Pack) -> Result<Datagram, WireError> {
    let invalid = || WireError::Request(excerpt(&content));
    let Some([name, arguments]) = content.as_array().map(Vec::as_slice) else { return Err(invalid()) };
    let (Some(name), Some(arguments)) = (name.as_str(), arguments.as_array()) else { return Err(invalid()) };
    if name == "stun" && arguments.is_empty() {
        return Ok(Datagram::Stun(rpc));
    }
    decode_request(rpc, name, arguments).map(Datagram::Message).ok_or_else(invalid)
}

/// Decodes a `ping`, `find_node`, `find_value` or `store` request, as listed in the module's table. A `Store`
/// gets the TTL [`DEFAULT_TTL`].
///
/// Returns `None` for any other name, for too few or too many arguments, and for an invalid id or value. The
/// input is untrusted, so this must never panic.
fn decode_request(rpc: Id, name: &str, arguments: &[Pack]) -> Option<Message> {
    // solution: begin — Part F: read a request
    Some(match (name, arguments) {
        ("ping", [me]) => Message::Ping { rpc, me: decode_id(me)? },
        ("find_node", [me, target]) => {
            Message::FindNode { rpc, me: decode_id(me)?, target: decode_id(target)? }
        }
        ("find_value", [me, key]) => Message::FindValue { rpc, me: decode_id(me)?, key: decode_id(key)? },
        ("store", [me, key, content]) => Message::Store {
            rpc,
            me: decode_id(me)?,
            key: decode_id(key)?,
            value: decode_value(content)?,
            lives: DEFAULT_TTL,
        },
        _ => return None,
    })
    // solution: end
}

/// Decodes the result of a reply, as listed in the module's table. A `Found` gets the TTL [`DEFAULT_TTL`].
///
/// Invalid contacts in an array are skipped, and the others keep their order. Returns `None` for any other
/// result, including `false`, an invalid id, and a map without a valid `"value"`.
fn decode_reply(rpc: Id, content: &Pack) -> Option<Message> {
    // solution: begin — Part F: read an answer
    Some(match content {
        Pack::Binary(_) => Message::Pong { rpc, me: decode_id(content)? },
        Pack::Boolean(true) => Message::Stored { rpc },
        // Python nodes pass on contacts with malformed ids, which must not invalidate the whole reply.
        Pack::Array(nodes) => {
            Message::Nodes { rpc, nodes: nodes.iter().filter_map(decode_contact).collect() }
        }
        Pack::Map(fields) => {
            let (_, content) = fields.iter().find(|(name, _)| name.as_str() == Some("value"))?;
            Message::Found { rpc, value: decode_value(content)?, lives: DEFAULT_TTL }
        }
        _ => return None,
    })
    // solution: end
}

/// Encodes an RPC or a reply, as listed in the module's table, byte for byte as the Python package does. TTLs
/// are not transmitted, and contacts without a UDP address are omitted.
///
/// Returns `None` for the messages that have no wire format: `Put`, `Get`, `Done`, `Save` and `Outside`.
pub fn write(message: &Message) -> Option<Vec<u8>> {
    // solution: begin — Part F: write a message
    let request = |rpc: &Id, name: &str, arguments: Vec<Pack>| {
        datagram(REQUEST, *rpc, &Pack::Array(vec![name.into(), Pack::Array(arguments)]))
    };
    Some(match message {
        Message::Ping { rpc, me } => request(rpc, "ping", vec![encode_id(me)]),
        Message::FindNode { rpc, me, target } => {
            request(rpc, "find_node", vec![encode_id(me), encode_id(target)])
        }
        Message::FindValue { rpc, me, key } => {
            request(rpc, "find_value", vec![encode_id(me), encode_id(key)])
        }
        Message::Store { rpc, me, key, value, .. } => {
            request(rpc, "store", vec![encode_id(me), encode_id(key), encode_value(value)])
        }
        Message::Pong { rpc, me } => datagram(REPLY, *rpc, &encode_id(me)),
        Message::Stored { rpc } => datagram(REPLY, *rpc, &true.into()),
        Message::Found { rpc, value, .. } => {
            datagram(REPLY, *rpc, &Pack::Map(vec![("value".into(), encode_value(value))]))
        }
        Message::Nodes { rpc, nodes } => {
            datagram(REPLY, *rpc, &Pack::Array(nodes.iter().filter_map(encode_contact).collect()))
        }
        // The remaining messages never leave the process.
        _ => return None,
    })
    // solution: end
}

/// Encodes the reply to a `stun` request, which contains the requester's address `asker`.
pub fn stunned(rpc: Id, asker: SocketAddr) -> Vec<u8> {
    let content = vec![asker.ip().to_canonical().to_string().into(), asker.port().into()];
    datagram(REPLY, rpc, &Pack::Array(content))
}

/// Builds a datagram from its type byte ([`REQUEST`] or [`REPLY`]), RPC id and body.
fn datagram(kind: u8, Id(number): Id, content: &Pack) -> Vec<u8> {
    let mut datagram = vec![kind];
    datagram.extend(number);
    rmpv::encode::write_value(&mut datagram, content).expect("writing to a `Vec` cannot fail");
    datagram
}

/// Decodes an id, which must be a MessagePack byte string (`bin`) of exactly 20 bytes.
fn decode_id(content: &Pack) -> Option<Id> {
    match content {
        Pack::Binary(bytes) => bytes.as_slice().try_into().ok().map(Id),
        _ => None,
    }
}

/// Encodes an id as a MessagePack byte string (`bin`).
fn encode_id(id: &Id) -> Pack {
    Pack::Binary(id.0.to_vec())
}

/// Decodes an `[id, ip, port]` contact. Returns `None` if it is malformed, or if it cannot be a node's
/// address: port 0, the unspecified address or a multicast address.
fn decode_contact(content: &Pack) -> Option<Contact> {
    let [node, ip, port] = content.as_array()?.as_slice() else { return None };
    let ip: IpAddr = ip.as_str()?.parse().ok()?;
    let port = u16::try_from(port.as_u64()?).ok()?;
    if port == 0 || ip.is_unspecified() || ip.is_multicast() {
        return None;
    }
    Some(Contact { id: decode_id(node)?, address: SocketAddr::new(ip, port).into() })
}

/// Encodes a contact as `[id, ip, port]`. Returns `None` if it has no UDP address.
fn encode_contact(contact: &Contact) -> Option<Pack> {
    match contact.address {
        Address::Udp(ip, port) => {
            Some(Pack::Array(vec![encode_id(&contact.id), ip.to_string().into(), port.into()]))
        }
        Address::Node(_) => None,
    }
}

/// Decodes a value. Returns `None` for types that the Python package `kademlia` does not store, and for
/// invalid UTF-8.
fn decode_value(content: &Pack) -> Option<Value> {
    match content {
        Pack::Integer(number) => match number.as_i64() {
            Some(signed) => Some(Value::Int(signed.into())),
            None => Some(Value::Int(number.as_u64()?.into())),
        },
        Pack::F64(number) => Some(Value::Float(number.to_bits())),
        Pack::F32(number) => Some(Value::Float(f64::from(*number).to_bits())),
        Pack::Boolean(is_true) => Some(Value::Bool(*is_true)),
        Pack::String(text) => text.as_str().map(Value::from),
        Pack::Binary(bytes) => Some(Value::Bytes(bytes.clone())),
        Pack::Nil | Pack::Array(_) | Pack::Map(_) | Pack::Ext(..) => None,
    }
}

/// Encodes a value as the corresponding MessagePack type.
fn encode_value(value: &Value) -> Pack {
    match value {
        Value::Int(number) => match (i64::try_from(*number), u64::try_from(*number)) {
            (Ok(number), _) => number.into(),
            (_, Ok(number)) => number.into(),
            // This case does not occur: an integer that fits neither `i64` nor `u64` is rejected when a value
            // is parsed or decoded.
            _ => Pack::Nil,
        },
        Value::Float(bits) => Pack::F64(f64::from_bits(*bits)),
        Value::Bool(is_true) => (*is_true).into(),
        Value::Text(text) => text.as_str().into(),
        Value::Bytes(bytes) => Pack::Binary(bytes.clone()),
    }
}

/// Formats received data for an error message, truncated to 60 characters.
fn excerpt(content: &Pack) -> String {
    let text = content.to_string();
    if text.chars().count() > 60 { text.chars().take(59).chain(['…']).collect() } else { text }
}
