//! A blocking implementation of the [client API](crate::zk) over TCP. It works with this lab's server and
//! with any ZooKeeper server. Provided code.

use crate::error::Error;
use crate::front::connection::IO_TIMEOUT;
use crate::front::session::{RECONNECT_DELAY, Session};
use crate::node::Output;
use crate::request::{Change, Event, Request, Response, SessionId, Zxid};
use crate::zk::{Step, Zk};
use std::io;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

/// A session with a real server. It has all [methods of `dyn Zk`](Zk#implementations), as in `remote.get("/config")`,
/// and `&mut remote` can be passed to a recipe. `examples/watch.rs` is a complete program.
///
/// A background thread sends pings and reconnects, so even an idle client keeps its session, its ephemeral znodes and its
/// watches across a restart of a server that has `--data`. If the session expires nevertheless, [`Zk::session`] returns 0,
/// one call fails with [`Error::SessionExpired`], and the call after that opens a new session. So [`Zk::session`]
/// may block while it connects. Whenever it returns 0, the next request fails with [`Error::SessionExpired`].
/// Dropping the client closes its session, and waits at most 5 s for the server to confirm that.
///
/// # In an async program
///
/// Every request blocks. Use `spawn_blocking` for short calls, but `std::thread::spawn` for those that may wait forever,
/// such as [`Zk::wait_for`] or a lock, because tokio does not exit until its blocking tasks have returned. For an
/// election, use [`Leadership`](crate::front::leadership::Leadership).
pub struct Remote {
    server: String,
    timeout: Duration,
    session: Arc<Session>,
    /// Whether the caller has learned that `session` has ended.
    is_end_reported: bool,
    /// Whether `session` must never be replaced.
    is_pinned: bool,
    on_output: Box<dyn FnMut(&Output) + Send>,
}

impl Remote {
    /// Opens a session with the server at `host:port`, and requests the session timeout `timeout`. `on_output` receives
    /// what a recipe passes to [`Zk::tell`], so most programs pass `|_| {}`.
    ///
    /// # Errors
    /// Fails if no ZooKeeper server responds at this address.
    pub fn connect(
        server: &str,
        timeout: Duration,
        on_output: impl FnMut(&Output) + Send + 'static,
    ) -> io::Result<Self> {
        Ok(Remote {
            server: server.to_string(),
            timeout,
            session: Session::open(server, timeout, Vec::new())?,
            is_end_reported: false,
            is_pinned: false,
            on_output: Box::new(on_output),
        })
    }

    /// Removes and returns the watch events that have arrived but were not consumed by `wait_for`. Does not
    /// block.
    ///
    /// A client that is cut off receives no events, so their absence does not show that it still holds a lock. Use
    /// [`Leadership::current`](crate::front::leadership::Leadership::current) for that.
    pub fn news(&mut self) -> Vec<Event> {
        self.session.take_events()
    }

    /// Returns the timeout of the current session, which the server may have raised or lowered.
    pub(super) fn granted_timeout(&self) -> Duration {
        self.session.granted_timeout()
    }

    /// Returns the current session. Once that has ended, every call fails, instead of opening a new one.
    pub(super) fn pin_session(&mut self) -> Arc<Session> {
        self.is_pinned = true;
        self.session.clone()
    }

    /// Closes the current session, and opens another one with the same identities.
    pub(super) fn replace_session(&mut self) -> io::Result<()> {
        self.session.close(IO_TIMEOUT);
        self.session = Session::open(&self.server, self.timeout, self.session.credentials())?;
        self.is_end_reported = false;
        Ok(())
    }

    /// Returns whether the server grants new sessions. The current one is not affected.
    pub(super) fn can_open_session(&self) -> bool {
        Remote::connect(&self.server, self.timeout, |_| {}).is_ok()
    }

    fn call<T>(&mut self, operation: impl FnOnce(&Session) -> Result<T, Error>) -> Step<T> {
        self.replace_ended_session()?;
        let result = operation(&self.session);
        self.is_end_reported = matches!(result, Err(Error::SessionExpired));
        Ok(result?)
    }

    fn replace_ended_session(&mut self) -> Step<()> {
        if !self.is_end_reported || self.is_pinned {
            return Ok(());
        }
        if self.replace_session().is_err() {
            // Callers such as `ensure` retry at once.
            self.pause(RECONNECT_DELAY)?;
            return Err(Error::ConnectionLoss.into());
        }
        Ok(())
    }
}

impl Deref for Remote {
    type Target = dyn Zk;

    fn deref(&self) -> &Self::Target {
        self
    }
}

impl DerefMut for Remote {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self
    }
}

impl Drop for Remote {
    /// Closes the session, so that its ephemeral znodes are deleted at once rather than after the timeout.
    fn drop(&mut self) {
        self.session.close(IO_TIMEOUT);
    }
}

impl Zk for Remote {
    fn ask(&mut self, request: Request) -> Step<Response> {
        let response = self.call(|session| session.ask(&request))?;
        if request == Request::Write(Change::CloseSession) {
            self.is_end_reported = true;
            self.replace_ended_session()?;
        }
        Ok(response)
    }

    fn wait_for(&mut self, path: &str) -> Step<Event> {
        self.call(|session| session.wait_for(path))
    }

    #[allow(clippy::disallowed_methods, reason = "a real client runs in real time")]
    fn pause(&mut self, time: Duration) -> Step<()> {
        std::thread::sleep(time);
        Ok(())
    }

    fn tell(&mut self, output: Output) {
        (self.on_output)(&output);
    }

    fn store(&mut self, token: Zxid) {
        // Only simulated clusters have a storage node to write to, so just report the write as an output.
        (self.on_output)(&Output::Stored { token });
    }

    fn session(&mut self) -> SessionId {
        // Recipes name their znodes after the session that will create them. Without one, the next request must fail,
        // because it could otherwise create a znode whose name starts with 0, like that of another client.
        if self.replace_ended_session().is_err() {
            self.is_end_reported = false;
        }
        self.session.id().unwrap_or(0)
    }
}
