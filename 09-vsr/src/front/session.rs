//! The protocol of `vsr client`, without any I/O, so that simulations can run it too. Provided code.
//!
//! A request or its reply may be large, and take seconds on a slow link. So when a request times out, the client
//! does not retransmit it, but sends a small read, the **probe**, to all servers. Only the primary answers the
//! probe. Connections deliver in order, so if that answer arrives before the reply to the request, then the
//! request or its reply was lost. Only then does the client retransmit the request, and only to that server.

use crate::message::{Answer, ClientId, Message, Operation, Request};
use crate::store::{Command, Store};
use std::time::Duration;

/// How long a client waits for a message before it sends its first probe.
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(400);
/// The longest pause between two probes.
const MAX_PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns how long to wait for a message before the next probe, if the request began `waited` ago. The pause grows,
/// so that waiting clients do not add to the load of a busy group.
pub fn probe_timeout(waited: Duration) -> Duration {
    (waited / 2).clamp(PROBE_TIMEOUT, MAX_PROBE_TIMEOUT)
}

/// What the client must do next. A server is identified by its index in the list of members.
#[derive(Debug)]
pub enum Step {
    /// Send the message to this server.
    Send(usize, Message<Store>),
    /// Send the message to all servers.
    SendToAll(Message<Store>),
    /// Keep waiting.
    Wait,
    /// Report the result of the request.
    Done(Answer<Store>),
}

/// The state of a client that has one request outstanding at a time.
#[derive(Debug)]
pub struct Session {
    id: ClientId,
    /// The request-number of the latest request.
    number: u64,
    /// The operation of that request, until it is answered.
    operation: Option<Operation<Store>>,
    /// The request-number of the probes that follow the latest transmission of a request.
    probe_number: u64,
    /// The latest epoch that the client knows.
    epoch: u32,
    /// The server that sent the last reply.
    primary: usize,
}

impl Session {
    /// Creates a client. Its probes use a second client-id, which differs from `id` in the lowest bit.
    pub fn new(id: ClientId) -> Self {
        Session { id, number: 0, operation: None, probe_number: 0, epoch: 0, primary: 0 }
    }

    /// Starts a request for `operation`, and abandons any earlier request.
    pub fn begin(&mut self, operation: Operation<Store>) -> Step {
        self.number += 1;
        self.operation = Some(operation);
        self.send_request()
    }

    /// Returns the step to take when no message has arrived for [`probe_timeout`].
    pub fn probe(&self) -> Step {
        let operation = Operation::Command(Command::Get { key: String::new() });
        let request = Request { client: self.probe_id(), number: self.probe_number, operation };
        Step::SendToAll(Message::Request { epoch: self.epoch, request })
    }

    /// Handles a message from `server`.
    pub fn receive(&mut self, server: usize, message: Message<Store>) -> Step {
        if self.operation.is_none() {
            return Step::Wait;
        }
        match message {
            Message::Reply { client, number, answer, .. } if client == self.id && number == self.number => {
                self.primary = server;
                self.operation = None;
                Step::Done(answer)
            }
            Message::Reply { client, number, .. }
                if client == self.probe_id() && number == self.probe_number =>
            {
                self.primary = server;
                self.send_request()
            }
            Message::NewEpoch { view, .. } if view.epoch > self.epoch => {
                self.epoch = view.epoch;
                self.probe()
            }
            _ => Step::Wait, // A reply to an earlier request or probe.
        }
    }

    fn send_request(&mut self) -> Step {
        let Some(operation) = self.operation.clone() else { return Step::Wait };
        // The answer to an earlier probe says nothing about this transmission.
        self.probe_number += 1;
        let request = Request { client: self.id, number: self.number, operation };
        Step::Send(self.primary, Message::Request { epoch: self.epoch, request })
    }

    fn probe_id(&self) -> ClientId {
        ClientId(self.id.0 ^ 1)
    }
}
