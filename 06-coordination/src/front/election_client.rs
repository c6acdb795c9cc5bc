//! The client that [`Leadership`](super::leadership::Leadership) passes to the election recipe. Provided code.

use crate::error::Error;
use crate::front::remote::Remote;
use crate::node::Output;
use crate::path;
use crate::recipes::lock::in_order;
use crate::request::{Change, Event, Operation, Request, Response, SessionId, Zxid};
use crate::zk::{Step, Stop, Zk};
use std::time::Duration;

/// The length of the number that a server appends to the name of a sequential znode.
const SEQUENCE_DIGITS: usize = 10;

/// What a contender does when it loses its server, its session or its znode.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnLoss {
    Fail,
    Retry,
}

/// A client that lists only its own znode and the contenders before it, and that can wait for the end of an outage.
pub(super) struct ElectionClient {
    pub remote: Remote,
    pub on_loss: OnLoss,
    /// The name of the recipe's latest znode, without its sequence number.
    own_prefix: Option<String>,
}

/// Returns the number that the last 10 characters of `name` form, if they are digits. Any text may precede them.
pub(super) fn sequence_number(name: &str) -> Option<i64> {
    let digits = name.get(name.len().checked_sub(SEQUENCE_DIGITS)?..)?;
    if digits.bytes().all(|byte| byte.is_ascii_digit()) { digits.parse().ok() } else { None }
}

impl ElectionClient {
    pub fn new(remote: Remote, on_loss: OnLoss) -> Self {
        ElectionClient { remote, on_loss, own_prefix: None }
    }

    fn is_own(&self, name: &str) -> bool {
        let Some(prefix) = &self.own_prefix else { return false };
        name.starts_with(prefix) && sequence_number(name).is_some()
    }

    /// Answers a `request` for the children of `root` with the client's own znode and those that have a lower number.
    ///
    /// The recipe [sorts](in_order) by the number after the last `-`, and puts other names first. It would therefore wait
    /// for a later child such as kazoo's `…__lock__0000000007`, which may in turn wait for this client.
    fn list_queue(&mut self, root: &str, request: &Request) -> Step<Response> {
        loop {
            let Response::Children { mut names, stat } = self.ask_server(request)? else {
                return Err(Error::Marshalling.into());
            };
            let Some(own) = names.iter().find(|name| self.is_own(name)).cloned() else {
                return Ok(Response::Children { names: Vec::new(), stat });
            };
            let own_number = sequence_number(&own);
            names.retain(|name| sequence_number(name).is_some() && sequence_number(name) < own_number);
            names.push(own);

            let names = in_order(names);
            match names.last() {
                // The recipe would not wait for this child, because its prefix ends in a digit, as `host-1` does.
                Some(last) if !self.is_own(last) => self.await_change(&path::join(root, last))?,
                _ => return Ok(Response::Children { names, stat }),
            }
        }
    }

    fn await_change(&mut self, path: &str) -> Step<()> {
        match <dyn Zk>::get_and_watch(self, path) {
            Ok(_) => self.wait_for(path).map(drop),
            Err(Stop::Error(Error::NoNode)) => Ok(()),
            Err(stop) => Err(stop),
        }
    }

    fn ask_server(&mut self, request: &Request) -> Step<Response> {
        let mut result = self.remote.ask(request.clone());
        while self.should_await_server(&result) {
            self.await_server()?;
            if matches!(request, Request::Write(_)) {
                // Only the recipe can find out whether its write was applied.
                break;
            }
            result = self.remote.ask(request.clone());
        }
        result
    }

    fn should_await_server<T>(&self, result: &Step<T>) -> bool {
        self.on_loss == OnLoss::Retry && matches!(result, Err(Stop::Error(Error::ConnectionLoss)))
    }

    /// Waits until the session has a connection again, or is known to have ended.
    fn await_server(&mut self) -> Step<()> {
        let mut is_server_up = false;
        while self.remote.exists("/") == Err(Error::ConnectionLoss.into()) {
            if is_server_up {
                // A ZooKeeper that has lost its data disconnects its former clients without reporting an expiry.
                return Err(Error::SessionExpired.into());
            }
            is_server_up = self.remote.can_open_session();
        }
        Ok(())
    }
}

impl Zk for ElectionClient {
    fn ask(&mut self, request: Request) -> Step<Response> {
        match &request {
            Request::GetChildren { path, .. } => return self.list_queue(path, &request),
            Request::Write(Change::One(Operation::Create { path, sequential: true, .. })) => {
                self.own_prefix = Some(path::name(path).to_string());
            }
            _ => {}
        }
        self.ask_server(&request)
    }

    fn wait_for(&mut self, path: &str) -> Step<Event> {
        loop {
            let result = self.remote.wait_for(path);
            if !self.should_await_server(&result) {
                return result;
            }
            self.await_server()?;
        }
    }

    fn pause(&mut self, time: Duration) -> Step<()> {
        self.remote.pause(time)
    }

    fn tell(&mut self, output: Output) {
        self.remote.tell(output);
    }

    fn store(&mut self, token: Zxid) {
        self.remote.store(token);
    }

    fn session(&mut self) -> SessionId {
        self.remote.session()
    }
}
