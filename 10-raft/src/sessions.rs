//! Client sessions, which make each command execute at most once (thesis §6.3).
//!
//! A client that gets no reply retries, possibly with another leader, so the log can contain a command twice.
//! Each session stores its latest sequence number and the response. Sessions are part of the replicated
//! state, so all members filter the same duplicates.

use crate::compaction::encode_in_place;
use crate::log::Payload;
use crate::member::encoded_size;
use crate::message::Reply;
use serde::{Deserialize, Serialize};
use serde_bytes::Bytes;
use simnet::StateMachine;
use std::collections::BTreeMap;

/// Identifies a command, so that a retry can be recognized.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Serial {
    /// The id of the client's session.
    pub session: u64,
    /// The command's sequence number within the session, counted from 1.
    pub number: u64,
}

/// The maximum number of open sessions. Beyond it, the least recently used session is evicted. Recency is
/// measured by log index, so all members evict the same one.
pub const MOST_SESSIONS: usize = 10_000;

/// A stored response counts as large above this many bytes.
const LARGE_RESPONSE_BYTES: usize = 1 << 10;
/// The maximum total size of the large stored responses. Beyond it, the oldest ones are discarded. Their
/// sessions stay open, so the commands still execute at most once.
const MAX_LARGE_RESPONSES_BYTES: usize = 32 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
struct Session<S: StateMachine> {
    /// The index of the session's latest entry.
    last_used: u64,
    /// The highest sequence number that has been executed, or 0.
    number: u64,
    /// The response to that command, unless it has been discarded to save memory.
    response: Option<S::Response>,
}

/// A state machine together with its client sessions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Sessions<S: StateMachine> {
    service: S,
    open: BTreeMap<u64, Session<S>>,
    /// The size of each large stored response in bytes, by session.
    large_responses: BTreeMap<u64, usize>,
}

impl<S: StateMachine> Sessions<S> {
    /// Returns the wrapped state machine.
    pub fn service(&self) -> &S {
        &self.service
    }

    /// Applies the committed entry at `index`, and returns the reply for its client, if it needs one.
    pub fn apply(&mut self, index: u64, payload: &Payload<S>) -> Option<Reply<S>> {
        match payload {
            Payload::Noop => None,
            Payload::Config(_) => Some(Reply::Changed),
            Payload::Open => {
                self.open.insert(index, Session { last_used: index, number: 0, response: None });
                self.evict_if_full();
                Some(Reply::Opened { session: index })
            }
            Payload::Command { serial, command } => {
                let reply = self.command(index, *serial, command);
                self.limit_responses(serial.session);
                if reply.is_none() && self.has_discarded_response(*serial) {
                    return Some(Reply::Expired);
                }
                reply
            }
        }
    }

    /// Returns whether `serial` is the latest command of its session, and its response has been discarded.
    fn has_discarded_response(&self, serial: Serial) -> bool {
        let Some(session) = self.open.get(&serial.session) else { return false };
        session.number > 0 && session.number == serial.number && session.response.is_none()
    }

    /// Applies the client command at log index `index` unless it is a duplicate, and returns the reply.
    ///
    /// If the session is not open, nothing is executed, and the reply is `Reply::Expired`. Otherwise the
    /// session's `last_used` becomes `index`, and the result depends on the sequence number:
    ///
    /// - Above the session's latest number, by any amount: the command is executed. Its number and response
    ///   are stored, and the response is returned as `Reply::Done`.
    /// - Equal to the latest: the stored response is returned again. If it has been discarded, the result is
    ///   `None`.
    /// - Below the latest: the client has moved on, so the result is `None`.
    fn command(&mut self, index: u64, serial: Serial, command: &S::Command) -> Option<Reply<S>> {
        // solution: begin — Part B: apply each command once
        let Some(session) = self.open.get_mut(&serial.session) else { return Some(Reply::Expired) };
        session.last_used = index;
        if serial.number < session.number {
            // The client has sent a later command, so it no longer waits for this one.
            return None;
        }
        if serial.number > session.number {
            session.number = serial.number;
            session.response = Some(self.service.apply(command.clone()));
        }
        session.response.clone().map(Reply::Done)
        // solution: end
    }

    /// Executes a read-only command on the current state.
    pub fn read(&mut self, command: S::Command) -> S::Response {
        debug_assert!(S::is_read(&command), "{command:?} modifies the state, so it must go through the log");
        self.service.apply(command)
    }

    fn evict_if_full(&mut self) {
        if self.open.len() > MOST_SESSIONS
            && let Some((&oldest, _)) = self.open.iter().min_by_key(|(_, session)| session.last_used)
        {
            self.open.remove(&oldest);
            self.large_responses.remove(&oldest);
        }
    }

    /// Accounts for the response that session `id` stores, and discards the oldest large responses if they
    /// exceed their limit.
    fn limit_responses(&mut self, id: u64) {
        let bytes = self.open.get(&id).map_or(0, |session| encoded_size(&session.response));
        if bytes <= LARGE_RESPONSE_BYTES {
            self.large_responses.remove(&id);
            return;
        }
        self.large_responses.insert(id, bytes);

        let mut total: usize = self.large_responses.values().sum();
        while total > MAX_LARGE_RESPONSES_BYTES {
            let last_used = |id: &u64| self.open.get(id).map(|session| session.last_used);
            let Some(oldest) = self.large_responses.keys().copied().min_by_key(last_used) else { break };
            total -= self.large_responses.remove(&oldest).unwrap_or(0);
            if let Some(session) = self.open.get_mut(&oldest) {
                session.response = None;
            }
        }
    }

    /// Encodes the state machine and all sessions.
    pub fn snapshot(&self) -> Vec<u8> {
        encode_in_place(&self.open, self.service.snapshot())
    }

    /// Decodes the result of [`snapshot`](Sessions::snapshot).
    ///
    /// # Errors
    /// Fails if the bytes are malformed.
    pub fn restore(bytes: &[u8]) -> Result<Self, String> {
        let (open, service): (BTreeMap<u64, Session<S>>, &Bytes) = simnet::encoding::from_bytes(bytes)
            .map_err(|error| format!("invalid sessions in the snapshot: {error}"))?;
        let mut large_responses = BTreeMap::new();
        for (id, session) in &open {
            let bytes = encoded_size(&session.response);
            if bytes > LARGE_RESPONSE_BYTES {
                large_responses.insert(*id, bytes);
            }
        }
        Ok(Sessions { service: S::restore(service)?, open, large_responses })
    }
}
