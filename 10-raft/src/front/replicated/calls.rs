//! [`Calls`], which limits the commands in flight, and gives each write a client session. Provided code.

use super::encoded::{Command, Encoded, encode};
use super::error::CallError;
use super::requests::{Requests, lock};
use crate::front::json;
use crate::sessions::Serial;
use crate::{Ask, Reply};
use simnet::StateMachine;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::sleep;

/// The maximum number of a member's calls in flight.
const MAX_CALLS: usize = 64;
/// The maximum total size of their commands. Several copies of them fit into the transport's queue for the leader.
const MAX_BYTES: usize = 4 << 20;

/// The calls of all handles of one member.
pub(super) struct Calls<S: StateMachine> {
    pub requests: Requests<Encoded<S>>,
    /// The member's runtime.
    runtime: Handle,
    free_calls: Arc<Semaphore>,
    free_bytes: Arc<Semaphore>,
    /// The latest serial of each unused session. A session stores only one response, so each write in flight needs its own.
    idle_sessions: Mutex<Vec<Serial>>,
}

impl<S: StateMachine + Send + Sync> Calls<S> {
    pub fn new(requests: Requests<Encoded<S>>) -> Self {
        Calls {
            requests,
            runtime: Handle::current(),
            free_calls: Arc::new(Semaphore::new(MAX_CALLS)),
            free_bytes: Arc::new(Semaphore::new(MAX_BYTES)),
            idle_sessions: Mutex::default(),
        }
    }

    pub async fn execute(self: Arc<Self>, command: S::Command) -> Result<S::Response, CallError> {
        let call_permit = self.acquire(&self.free_calls, 1).await?;
        let json =
            encode(&command).map_err(|problem| CallError::Refused(format!("the command {problem}")))?;
        let bytes_permit = self.acquire(&self.free_bytes, json.len() as u32).await?;
        let is_read = S::is_read(&command);
        let command = Command { json, is_read, now_ms: 0 };

        // The task keeps the permits of a cancelled call, so that callers with short timeouts cannot flood the leader.
        let (caller, result) = oneshot::channel();
        self.runtime.clone().spawn(async move {
            let result = if is_read {
                self.read(command, || caller.is_closed()).await
            } else {
                self.write(command, || caller.is_closed()).await
            };
            drop((call_permit, bytes_permit));
            let _ = caller.send(result);
        });

        let response =
            result.await.map_err(|_| CallError::Unknown("the member's runtime has shut down".into()))??;
        json::decode(&response).map_err(|error| {
            let reason = format!("the leader's response {response:.200} cannot be decoded: {error}");
            if is_read { CallError::Refused(reason) } else { CallError::NoResponse(reason) }
        })
    }

    /// Waits for `count` permits. A long wait counts as overload only if the cluster had one leader throughout.
    async fn acquire(&self, free: &Arc<Semaphore>, count: u32) -> Result<OwnedSemaphorePermit, CallError> {
        let max_wait = self.requests.max_wait();
        let mut permit = pin!(free.clone().acquire_many_owned(count));
        loop {
            let view = self.requests.view()?;
            tokio::select! {
                biased;
                permit = &mut permit => return Ok(permit.expect("the semaphore is never closed")),
                () = self.requests.leader_changed(view) => {}
                () = sleep(max_wait), if view.leader.is_some() => break,
            }
        }
        Err(CallError::Refused(format!(
            "the cluster is overloaded, and the call has waited for {max_wait:?} behind others (a member runs up to {MAX_CALLS} calls with {MAX_BYTES} bytes at once); next: make fewer calls at a time"
        )))
    }

    async fn read(&self, command: Command, is_cancelled: impl Fn() -> bool) -> Result<String, CallError> {
        let answer = self.requests.ask_leader(Ask::DoAtLeastOnce(command), is_cancelled).await?;
        match answer.reply {
            Reply::Done(response) => response.map_err(CallError::Refused),
            _ => Err(answer.into_error()),
        }
    }

    async fn write(&self, command: Command, is_cancelled: impl Fn() -> bool) -> Result<String, CallError> {
        loop {
            let serial = self.next_serial(&is_cancelled).await?;
            let answer =
                self.requests.ask_leader(Ask::Do { serial, command: command.clone() }, &is_cancelled).await;
            if let Ok(answer) = &answer
                && answer.reply == Reply::Expired
                && !answer.is_ambiguous
            {
                // The session was evicted before the only copy arrived, so another session can take the command.
                continue;
            }
            lock(&self.idle_sessions).push(serial);

            let answer = answer?;
            return match answer.reply {
                Reply::Done(response) => response.map_err(CallError::NoResponse),
                _ => Err(answer.into_error()),
            };
        }
    }

    /// Takes an unused session or opens one, and returns its next serial.
    async fn next_serial(&self, is_cancelled: impl Fn() -> bool) -> Result<Serial, CallError> {
        if let Some(latest) = lock(&self.idle_sessions).pop() {
            return Ok(Serial { number: latest.number + 1, ..latest });
        }
        let answer = self.requests.ask_leader(Ask::Open, is_cancelled).await?;
        match answer.reply {
            Reply::Opened { session } => Ok(Serial { session, number: 1 }),
            _ => Err(answer.into_error()),
        }
    }
}
