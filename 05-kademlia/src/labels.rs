//! How diagrams show messages and outputs. Provided code.
//!
//! An id has 8 digits, as in violations. An RPC id has 4, which is enough to match a reply to its request.

use crate::contact::Address;
use crate::message::{Message, Output, Step};
use crate::value::Value;
use simnet::Names;

pub(crate) fn message(message: &Message, names: &Names) -> String {
    match message {
        Message::Ping { rpc, me } | Message::Pong { rpc, me } => format!("me={me:?} rpc={rpc:.4}"),
        Message::FindNode { rpc, target, .. } => format!("target={target:?} rpc={rpc:.4}"),
        Message::FindValue { rpc, key, .. } => format!("key={key:?} rpc={rpc:.4}"),
        Message::Nodes { rpc, nodes } => {
            format!("{} rpc={rpc:.4}", list(nodes.iter().map(|contact| contact.address), names))
        }
        Message::Found { rpc, value, lives } => format!("{value:?} ttl={lives:.0?} rpc={rpc:.4}"),
        Message::Store { rpc, key, value, lives, .. } => {
            format!("key={key:?} {value:?} ttl={lives:.0?} rpc={rpc:.4}")
        }
        Message::Stored { rpc } | Message::Save { rpc } => format!("rpc={rpc:.4}"),
        Message::Put { key, value, .. } => format!("key={key:?} {value:?}"),
        Message::Get { key, .. } => format!("key={key:?}"),
        Message::Done { value, copies: 0, steps, .. } => {
            format!("{} {}", found(value.as_ref()), contacted(steps, names))
        }
        Message::Done { copies, steps, .. } => format!("copies={copies} {}", contacted(steps, names)),
        Message::Outside { peer, message } => format!("{} peer={peer}", self::message(message, names)),
    }
}

pub(crate) fn output(output: &Output) -> Option<String> {
    match output {
        Output::Stored { key, value, copies, .. } => {
            Some(format!("Stored key={key:?} {value:?} copies={copies}"))
        }
        Output::Looked { key, value, .. } => Some(format!("Looked key={key:?} {}", found(value.as_ref()))),
        Output::Missed(keys) => Some(format!("Missed {keys:?}")),
        Output::Joined(contacts) => Some(format!("Joined contacts={contacts}")),
        Output::Unanswered | Output::Finished => None,
    }
}

fn found(value: Option<&Value>) -> String {
    match value {
        Some(value) => format!("{value:?}"),
        None => "nothing".to_owned(),
    }
}

fn contacted(steps: &[Step], names: &Names) -> String {
    format!("contacted={}", list(steps.iter().map(|step| step.node), names))
}

fn list(addresses: impl Iterator<Item = Address>, names: &Names) -> String {
    let name = |address| match address {
        Address::Node(node) => names.of(node),
        Address::Udp(..) => address.to_string(),
    };
    format!("[{}]", addresses.map(name).collect::<Vec<_>>().join(" "))
}
