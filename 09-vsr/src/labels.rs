//! How diagrams show messages and outputs. Provided code.
//!
//! A log is shown as the op-numbers of its requests. A message that has no label here is shown with all its fields.

use crate::log::Log;
use crate::message::{Answer, Message, Operation};
use crate::node::Output;
use simnet::StateMachine;
use simnet::diagram::compact;

pub(crate) fn message<S: StateMachine>(message: &Message<S>) -> Option<String> {
    Some(match message {
        Message::Request { epoch, request } => {
            format!("{} number={} epoch={epoch}", show_operation(&request.operation), request.number)
        }
        Message::Reply { view, number, answer, .. } => {
            format!("{} number={number} view={view}", show_answer(answer))
        }
        Message::Prepare { view, op, requests, commit } => {
            let operations: Vec<String> =
                requests.iter().map(|request| show_operation(&request.operation)).collect();
            format!("view={view} op={op} commit={commit} [{}]", operations.join(" "))
        }
        Message::DoViewChange { view, last_normal, log, commit } => {
            format!("view={view} last_normal={last_normal} {} commit={commit}", show_log(log))
        }
        Message::StartView { view, log, commit }
        | Message::NewState { view, log, commit, changing: false } => {
            format!("view={view} {} commit={commit}", show_log(log))
        }
        Message::NewState { view, log, commit, changing: true } => {
            format!("view={view} {} commit={commit} changing", show_log(log))
        }
        Message::RecoveryResponse { view, nonce, state: Some((log, commit)) } => {
            format!("view={view} nonce={nonce} {} commit={commit}", show_log(log))
        }
        Message::Part { part, .. } => {
            format!("offset={} bytes={} length={}", part.offset, part.bytes.len(), part.length)
        }
        _ => return None,
    })
}

pub(crate) fn output<S: StateMachine>(output: &Output<S>) -> Option<String> {
    match output {
        Output::Asked(operation) => Some(format!("Asked {}", show_operation(operation))),
        Output::Answered(answer) => Some(format!("Answered {}", show_answer(answer))),
        Output::Entered(view) => Some(format!("Entered view={view}")),
        Output::Finished | Output::LostItsDisk | Output::AwaitsReply(_) => None,
    }
}

fn show_operation<S: StateMachine>(operation: &Operation<S>) -> String {
    match operation {
        Operation::Command(command) => compact(command),
        Operation::Reconfigure(_) => compact(operation),
    }
}

fn show_answer<S: StateMachine>(answer: &Answer<S>) -> String {
    match answer {
        Answer::Response(response) => format!("result={}", compact(response)),
        Answer::Epoch(_) | Answer::Forgotten => compact(answer),
    }
}

fn show_log<S: StateMachine>(log: &Log<S>) -> String {
    let last = log.op_number();
    let requests = match last - log.start() {
        0 => format!("log=[] op={last}"),
        1 => format!("log=[{last}]"),
        _ => format!("log=[{}..{last}]", log.start() + 1),
    };
    match log.checkpoint() {
        Some(checkpoint) => format!("checkpoint={} {requests}", checkpoint.op),
        None => requests,
    }
}
