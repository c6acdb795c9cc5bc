//! The pipeline's messages. Each is one text frame of space-separated fields, and includes its batch number
//! so that leftovers of an earlier batch can be recognized. Provided code.

use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// The maximum length of a worker's name, in bytes. The sink stores a name for each result.
pub const MAX_NAME_BYTES: usize = 64;

/// A message of the pipeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Announces a batch. The source sends it to the sink before the first task.
    Begin {
        /// The ID of the batch, which is the random seed from which its tasks were generated.
        batch: u64,
        /// The number of tasks in the batch.
        tasks: u32,
        /// The number of workers.
        workers: u32,
        /// The sum of all task durations, in milliseconds.
        total_ms: u64,
        /// The duration of the longest task, in milliseconds.
        longest_ms: u32,
    },
    /// Assigns a task. The source sends it to a worker.
    Task {
        /// The ID of the batch that the task belongs to.
        batch: u64,
        /// The task's ID within the batch.
        id: u32,
        /// The task's duration, in milliseconds.
        ms: u32,
    },
    /// Ends a batch. The source sends one to each worker after the last task.
    End {
        /// The ID of the batch that has ended.
        batch: u64,
    },
    /// Reports a result. A worker sends it to the sink.
    Done {
        /// The ID of the batch that the completed task belongs to.
        batch: u64,
        /// The ID of the completed task.
        id: u32,
        /// The name of the worker.
        worker: String,
    },
}

/// The error for text that is not a valid [`Message`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "invalid message `{}`: expected `begin`, `task`, `end` or `done`, followed by its fields",
    self.0.chars().take(80).collect::<String>().escape_debug()
)]
pub struct NoMessage(pub String);

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Begin { batch, tasks, workers, total_ms, longest_ms } => {
                write!(f, "begin {batch} {tasks} {workers} {total_ms} {longest_ms}")
            }
            Message::Task { batch, id, ms } => write!(f, "task {batch} {id} {ms}"),
            Message::End { batch } => write!(f, "end {batch}"),
            Message::Done { batch, id, worker } => write!(f, "done {batch} {id} {worker}"),
        }
    }
}

impl FromStr for Message {
    type Err = NoMessage;

    fn from_str(text: &str) -> Result<Self, NoMessage> {
        let fields: Vec<&str> = text.split(' ').collect();
        parse_fields(&fields).ok_or_else(|| NoMessage(text.to_string()))
    }
}

/// Parses the space-separated fields of a message, or returns `None` if they are invalid.
fn parse_fields(fields: &[&str]) -> Option<Message> {
    let message = match *fields {
        ["begin", batch, tasks, workers, total, longest] => Message::Begin {
            batch: number(batch)?,
            tasks: number(tasks)?,
            workers: number(workers)?,
            total_ms: number(total)?,
            longest_ms: number(longest)?,
        },
        ["task", batch, id, ms] => Message::Task { batch: number(batch)?, id: number(id)?, ms: number(ms)? },
        ["end", batch] => Message::End { batch: number(batch)? },
        ["done", batch, id, worker] if (1..=MAX_NAME_BYTES).contains(&worker.len()) => {
            Message::Done { batch: number(batch)?, id: number(id)?, worker: worker.to_string() }
        }
        _ => return None,
    };
    Some(message)
}

fn number<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}
