//! How diagrams show messages and outputs. Provided code.
//!
//! An attempt is shown as its last 4 hexadecimal digits, which are enough to match a receipt to its delivery. A broadcast's
//! id is its origin and its number, as in `n1.3`.

use crate::message::{Id, Message};
use crate::registry::Command;
use crate::user::Output;
use simnet::{Message as _, Names};

pub(crate) fn message(message: &Message, names: &Names) -> Option<String> {
    Some(match message {
        Message::Log(raft::Message::Request { tag, ask: raft::Ask::Do { command, .. } }) => {
            format!("{} tag={tag}", show_command(command, names))
        }
        Message::Log(message) => message.label(names)?,
        Message::Deliver { attempt, parcel, .. } => {
            let mut label =
                format!("{:?} number={} attempt={}", parcel.body, parcel.number, show_attempt(*attempt));
            if let Some(claim) = parcel.claim {
                label += &format!(" claim={claim}");
            }
            label
        }
        Message::Receipt { attempt, answer, room, .. } => {
            format!("{answer:?} room={room} attempt={}", show_attempt(*attempt))
        }
        Message::Reminder { attempts, .. } => {
            let shown: Vec<String> = attempts.iter().map(|(attempt, _)| show_attempt(*attempt)).collect();
            format!("attempts=[{}]", shown.join(" "))
        }
        Message::Room { end, room } => format!("room={room} receiver={}", end.number),
        Message::Heard(ids) | Message::Want(ids) => {
            let shown: Vec<String> = ids.iter().map(|id| show_id(id, names)).collect();
            format!("[{}]", shown.join(" "))
        }
        Message::Rumor { id, channel, body } => format!("{channel} {body:?} id={}", show_id(id, names)),
        Message::Ping | Message::Pong | Message::Call(_) | Message::Event(_) => return None,
    })
}

pub(crate) fn output(output: &Output) -> String {
    match output {
        Output::Sent(body) => format!("Sent {body:?}"),
        Output::Settled(body, outcome) => format!("Settled {body:?} {outcome}"),
        Output::Received(body) => format!("Received {body:?}"),
        Output::Heard(body) => format!("Heard {body:?}"),
    }
}

fn show_command(command: &Command, names: &Names) -> String {
    match command {
        Command::Open { channel, end, capacity } => {
            format!("Open {channel} at {} capacity={capacity}", names.of(end.node))
        }
        Command::Close { channel, end } => format!("Close {channel} at {}", names.of(end.node)),
        Command::Evict { node, life } => format!("Evict {} life={life}", names.of(*node)),
        Command::Claim(_) => simnet::diagram::compact(command),
    }
}

fn show_attempt(attempt: u64) -> String {
    format!("{:04x}", attempt & 0xffff)
}

fn show_id(id: &Id, names: &Names) -> String {
    format!("{}.{}", names.of(id.node), id.number)
}
