//! How diagrams show messages and outputs. Provided code.
//!
//! A message is decoded with your `from_bytes`. If that fails, or is not written yet, a diagram shows the bytes.

use super::call::{Answer, Call};
use super::node::{Message, Output};

pub(super) fn message(message: &Message) -> Option<String> {
    Some(match message {
        Message::Request { id, call } => format!("id={} {}", id.0, show_call(&Call::from_bytes(call).ok()?)),
        Message::Reply { id, answer } => format!("id={} {:?}", id.0, Answer::from_bytes(answer).ok()?),
    })
}

pub(super) fn output(output: &Output) -> String {
    match output {
        Output::Called(call) => format!("Called {}", show_call(call)),
        Output::Answered(answer) => format!("Answered {answer:?}"),
        Output::Finished => "Finished".to_owned(),
    }
}

fn show_call(call: &Call) -> String {
    match call {
        Call::Get { key } => format!("Get({key:?})"),
        Call::Put { key, value } => format!("Put({key:?}, {value:?})"),
        Call::Append { key, text } => format!("Append({key:?}, {text:?})"),
    }
}
