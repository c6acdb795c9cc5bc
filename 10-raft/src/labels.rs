//! How diagrams show messages and outputs. Provided code.
//!
//! A log entry is written `term.index`, and `2.3..2.5` stands for three entries. `round` is omitted while it is 0. A
//! message that has no label here is shown with all its fields.

use crate::client::Task;
use crate::log::{Entry, Position};
use crate::message::{Appended, Ask, Change, Message, Poll, Reply};
use crate::node::Output;
use crate::store::{self, Op};
use simnet::diagram::compact;
use simnet::{Names, StateMachine};
use std::any::Any;

pub(crate) fn message<S: StateMachine>(message: &Message<S>, names: &Names) -> Option<String> {
    Some(match message {
        Message::Request { tag, ask } => format!("{} tag={tag}", show_request(ask, names)),
        Message::Reply { tag, reply } => format!("{} tag={tag}", show_reply(reply, names)),
        Message::RequestVote { term, last, poll: Poll::Pre | Poll::Real } => {
            format!("term={term} last={}", show_position(*last))
        }
        Message::Vote { term, granted, .. } => format!("term={term} granted={granted}"),
        Message::AppendEntries { term, round, prev, entries, commit } => {
            let entries = show_entries(*prev, entries);
            format!(
                "term={term} prev={}{entries} commit={commit}{}",
                show_position(*prev),
                show_round(*round)
            )
        }
        Message::Appended { term, round, result } => {
            let result = match result {
                Appended::Matches(index) => format!("match={index}"),
                Appended::Conflicts { prev, hint } => {
                    format!("conflict={prev} hint={}", show_position(*hint))
                }
                Appended::Lost(_) => compact(result),
            };
            format!("term={term} {result}{}", show_round(*round))
        }
        Message::InstallSnapshot { term, last, offset, bytes, done, .. } => {
            format!(
                "term={term} last={} offset={offset} bytes={} done={done}",
                show_position(*last),
                bytes.len()
            )
        }
        Message::SnapshotNext { term, last, offset, .. } => {
            format!("term={term} last={} offset={offset}", show_position(*last))
        }
        _ => return None,
    })
}

pub(crate) fn output<S: StateMachine>(output: &Output<S>, names: &Names) -> Option<String> {
    match output {
        Output::Asked(Task::Do(command)) => Some(format!("Asked {}", show_command::<S>(command))),
        Output::Asked(Task::Change(change)) => Some(format!("Asked {}", show_change(change, names))),
        Output::Asked(Task::Transfer(node)) => Some(format!("Asked Transfer {}", names.of(*node))),
        Output::Asked(Task::Lead(node)) => Some(format!("Asked Lead {}", names.of(*node))),
        Output::Answered(reply) => Some(format!("Answered {}", show_reply(reply, names))),
        Output::Finished | Output::Noticed(_) => None,
    }
}

fn show_position(Position { term, index }: Position) -> String {
    format!("{term}.{index}")
}

fn show_round(round: u64) -> String {
    if round == 0 { String::new() } else { format!(" round={round}") }
}

fn show_entries<S: StateMachine>(prev: Position, entries: &[Entry<S>]) -> String {
    let mut ranges = Vec::new();
    let mut last = prev.index;
    for same_term in entries.chunk_by(|one, next| one.term == next.term) {
        let term = same_term[0].term;
        let first = last + 1;
        last += same_term.len() as u64;
        ranges.push(if first == last {
            format!("{term}.{first}")
        } else {
            format!("{term}.{first}..{term}.{last}")
        });
    }
    if ranges.is_empty() { String::new() } else { format!(" entries=[{}]", ranges.join(" ")) }
}

fn show_request<S: StateMachine>(ask: &Ask<S>, names: &Names) -> String {
    match ask {
        Ask::Do { serial, command } => {
            format!("{} session={} number={}", show_command::<S>(command), serial.session, serial.number)
        }
        Ask::DoAtLeastOnce(command) => show_command::<S>(command),
        Ask::Change(change) => show_change(change, names),
        Ask::ForceChange(change) => format!("{} forced", show_change(change, names)),
        Ask::Transfer(node) => format!("Transfer {}", names.of(*node)),
        Ask::Open | Ask::Status => compact(ask),
    }
}

fn show_change(change: &Change, names: &Names) -> String {
    match change {
        Change::Learn(node) => format!("Learn {}", names.of(*node)),
        Change::Promote(node) => format!("Promote {}", names.of(*node)),
        Change::Remove(node) => format!("Remove {}", names.of(*node)),
    }
}

fn show_reply<S: StateMachine>(reply: &Reply<S>, names: &Names) -> String {
    match reply {
        Reply::Done(response) => compact(response),
        Reply::NotLeader { leader } => format!("NotLeader leader={}", names.list(leader)),
        _ => compact(reply),
    }
}

/// Shows a command of this lab's store without its table and time, and that of any other state machine in full.
fn show_command<S: StateMachine>(command: &S::Command) -> String {
    let Some(store::Command { op, .. }) = (command as &dyn Any).downcast_ref() else {
        return compact(command);
    };
    match op {
        Op::Get { key } => format!("Get {key}"),
        Op::Put { key, value, lease: None } => format!("Put {key} {value:?}"),
        Op::Cas { key, expected, value, lease: None } => {
            format!("Cas {key} {value:?} if {}", compact(expected))
        }
        Op::Delete { key, holder: None } => format!("Delete {key}"),
        _ => compact(op),
    }
}
