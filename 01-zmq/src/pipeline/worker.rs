//! A worker, which executes the tasks that it receives one at a time. Provided code.

use super::message::{Message, NoMessage};
use std::time::Duration;
use tokio::time::sleep;
use zeromq::{PullSocket, PushSocket, SocketRecv, SocketSend, ZmqError, ZmqMessage};

/// A worker's share of a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Worked {
    /// The number of tasks executed.
    pub tasks: u32,
    /// The sum of their nominal durations, in milliseconds.
    pub ms: u64,
}

/// Executes tasks until an `End` message arrives. Unexpected messages are passed to `on_ignored` and skipped.
///
/// # Errors
/// Fails if a result cannot be sent.
pub async fn work(
    tasks: &mut PullSocket,
    results: &mut PushSocket,
    name: &str,
    mut on_ignored: impl FnMut(String),
) -> Result<Worked, ZmqError> {
    let mut worked = Worked::default();
    loop {
        match read(tasks.recv().await) {
            Ok(Message::Task { batch, id, ms }) => {
                sleep(Duration::from_millis(ms.into())).await;
                worked.tasks += 1;
                worked.ms += u64::from(ms);
                let done = Message::Done { batch, id, worker: name.to_string() };
                results.send(ZmqMessage::from(done.to_string())).await?;
            }
            Ok(Message::End { .. }) => return Ok(worked),
            Ok(other) => on_ignored(format!("expected a task, got `{other}`")),
            Err(why) => on_ignored(why),
        }
    }
}

/// Parses the result of a `recv` as a pipeline message.
///
/// # Errors
/// Returns a description of the socket error or of the malformed message.
pub fn read(received: Result<ZmqMessage, ZmqError>) -> Result<Message, String> {
    let message = received.map_err(|error| format!("a connection broke: {error}"))?;
    let parsed = match (message.get(0), message.len()) {
        (Some(text), 1) => String::from_utf8_lossy(text).parse::<Message>(),
        (_, parts) => Err(NoMessage(format!("of {parts} parts"))),
    };
    parsed.map_err(|error| error.to_string())
}
