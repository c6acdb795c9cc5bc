//! `UnixListener`.

use super::names::{self, Bound};
use super::pipe::{Woken, lock};
use super::stream::UnixStream;
use crate::program::waiters::Waiters;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{Error, Result};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use tokio::net::unix::SocketAddr;

/// The connections that are waiting to be accepted.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    waiting: VecDeque<UnixStream>,
    acceptors: Waiters,
}

impl Backlog {
    pub fn push(&mut self, stream: UnixStream, woken: &mut Woken) {
        self.waiting.push_back(stream);
        woken.add(&mut self.acceptors);
    }
}

impl Drop for Backlog {
    fn drop(&mut self) {
        for stream in self.waiting.drain(..) {
            stream.reset();
        }
    }
}

/// A simulated Unix socket that listens for connections from its own node.
#[derive(Debug)]
pub struct UnixListener {
    path: PathBuf,
    backlog: Arc<Mutex<Backlog>>,
}

impl UnixListener {
    /// Listens at `path`.
    ///
    /// # Errors
    /// Fails if another socket has that path, or the path is too long for a socket address.
    pub fn bind<P: AsRef<Path>>(path: P) -> Result<Self> {
        let listener = UnixListener { path: path.as_ref().to_owned(), backlog: Arc::default() };
        names::bind(&listener.path, Bound::Listener(Arc::downgrade(&listener.backlog)))?;
        Ok(listener)
    }

    /// Like [`bind`](Self::bind), but takes an address.
    pub fn bind_addr(address: &SocketAddr) -> Result<Self> {
        Self::bind(names::path(address))
    }

    /// Waits for an incoming connection, and returns it with the peer's address.
    pub async fn accept(&self) -> Result<(UnixStream, SocketAddr)> {
        poll_fn(|context| self.poll_accept(context)).await
    }

    /// Polls for an incoming connection.
    pub fn poll_accept(&self, context: &mut Context<'_>) -> Poll<Result<(UnixStream, SocketAddr)>> {
        let mut backlog = lock(&self.backlog);
        let Some(stream) = backlog.waiting.pop_front() else { return backlog.acceptors.add(context.waker()) };
        Poll::Ready(stream.peer_addr().map(|peer| (stream, peer)))
    }

    /// Returns the address at which this socket listens.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        names::address(&self.path)
    }

    /// Returns `None`, because a listener has no pending errors.
    pub fn take_error(&self) -> Result<Option<Error>> {
        Ok(None)
    }
}

refuse_std_conversions!(UnixListener);
