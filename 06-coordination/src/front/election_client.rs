//! The client that [`Leadership`](super::leadership::Leadership) passes to the election recipe. Provided code.

use crate::error::Error;
use crate::front::remote::Remote;
use crate::node::Output;
use crate::request::{Event, Request, Response, SessionId, Zxid};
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

/// A client that lists only sequential children, and that can wait for the end of an outage.
pub(super) struct ElectionClient {
    pub remote: Remote,
    pub on_loss: OnLoss,
}

/// Returns whether a child of the election's root is a contender. The recipe sorts by the number after the last `-`.
pub(super) fn has_sequence_number(name: &str) -> bool {
    let Some((_, number)) = name.rsplit_once('-') else { return false };
    number.len() == SEQUENCE_DIGITS && number.bytes().all(|byte| byte.is_ascii_digit())
}

impl ElectionClient {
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
        let mut result = self.remote.ask(request.clone());
        while self.should_await_server(&result) {
            self.await_server()?;
            if matches!(request, Request::Write(_)) {
                // Only the recipe can find out whether its write was applied.
                break;
            }
            result = self.remote.ask(request.clone());
        }

        if let Ok(Response::Children { names, .. }) = &mut result {
            names.retain(|name| has_sequence_number(name));
        }
        result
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
