//! The messages of the pipeline: one frame of text, words with a space between. Each names its batch, so that messages of an earlier one can be told
//! apart.

use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// The longest name of a worker, in bytes: the sink keeps one for each result.
pub const LONGEST_NAME: usize = 64;

/// A message of the pipeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// From the source to the sink, before the first task.
    Begin {
        /// The number of the batch.
        batch: u64,
        /// How many tasks it has.
        tasks: u32,
        /// The number of workers.
        workers: u32,
        /// The time that one worker would need, in milliseconds.
        total_ms: u64,
        /// How long its longest task takes.
        longest_ms: u32,
    },
    /// From the source to a worker.
    Task {
        /// The number of the batch.
        batch: u64,
        /// The number of the task.
        id: u32,
        /// How long it takes, in milliseconds.
        ms: u32,
    },
    /// From the source to each worker, after the last task.
    End {
        /// The number of the batch.
        batch: u64,
    },
    /// From a worker to the sink.
    Done {
        /// The number of the batch.
        batch: u64,
        /// The number of the task.
        id: u32,
        /// The name of the worker.
        worker: String,
    },
}

/// The error for text that is no message of the pipeline.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "read the message `{}`, expected begin, task, end or done with their numbers",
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
        fn number<T: FromStr>(text: &str) -> Option<T> {
            text.parse().ok()
        }
        let words: Vec<&str> = text.split(' ').collect();
        let read = || {
            Some(match words[..] {
                ["begin", batch, tasks, workers, total, longest] => Message::Begin {
                    batch: number(batch)?,
                    tasks: number(tasks)?,
                    workers: number(workers)?,
                    total_ms: number(total)?,
                    longest_ms: number(longest)?,
                },
                ["task", batch, id, ms] => {
                    Message::Task { batch: number(batch)?, id: number(id)?, ms: number(ms)? }
                }
                ["end", batch] => Message::End { batch: number(batch)? },
                ["done", batch, id, worker] if (1..=LONGEST_NAME).contains(&worker.len()) => {
                    Message::Done { batch: number(batch)?, id: number(id)?, worker: worker.to_string() }
                }
                _ => return None,
            })
        };
        read().ok_or_else(|| NoMessage(text.to_string()))
    }
}
