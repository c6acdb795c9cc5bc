//! `UnixStream` and its halves.

use super::UCred;
use super::names::{self, Bound};
use super::pipe::{Pipe, Woken, lock};
use crate::program::current_node;
use crate::program::errors::os_error;
use crate::program::net::byte_stream::{self, ByteStream, ReadMode, Readiness, when};
use crate::program::pacing::pace;
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use tokio::io::{Interest, ReadBuf, Ready};
use tokio::net::unix::SocketAddr;

/// A simulated Unix stream between two tasks of one node.
#[derive(Debug)]
pub struct UnixStream {
    incoming: Arc<Mutex<Pipe>>,
    outgoing: Arc<Mutex<Pipe>>,
    local: PathBuf,
    peer: PathBuf,
}

impl UnixStream {
    /// Connects to the listener at `path`.
    ///
    /// # Errors
    /// Fails with `NotFound` if this node has no such file, or with `ConnectionRefused` if its socket is closed. The
    /// real machine's sockets are not reachable.
    pub async fn connect<P: AsRef<Path>>(path: P) -> Result<Self> {
        pace().await;
        Self::connect_from(Path::new(""), path.as_ref())
    }

    /// Connects a socket with the name `local` to the listener at `path`.
    pub(super) fn connect_from(local: &Path, path: &Path) -> Result<Self> {
        let Bound::Listener(backlog) = names::find(path)? else { return Err(names::wrong_type(path)) };
        let (mut client, mut server) = Self::pair()?;
        client.peer = path.to_owned();
        server.local = path.to_owned();
        client.local = local.to_owned();
        server.peer = local.to_owned();
        let backlog = backlog.upgrade().expect("`find` returns a socket that exists");
        let mut woken = Woken::default();
        lock(&backlog).push(server, &mut woken);
        Ok(client)
    }

    /// Like [`connect`](Self::connect), but takes an address.
    pub async fn connect_addr(address: &SocketAddr) -> Result<Self> {
        Self::connect(names::path(address)).await
    }

    /// Creates two unnamed sockets that are connected to each other.
    pub fn pair() -> Result<(Self, Self)> {
        let there = Arc::new(Mutex::new(Pipe::default()));
        let back = Arc::new(Mutex::new(Pipe::default()));
        let end = |incoming, outgoing| UnixStream { incoming, outgoing, local: "".into(), peer: "".into() };
        Ok((end(back.clone(), there.clone()), end(there, back)))
    }

    /// Closes the stream so that its peer's next read fails with `ConnectionReset`.
    pub(super) fn reset(self) {
        lock(&self.outgoing).is_reset = true;
    }

    /// Returns the address of this end of the connection.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        names::address(&self.local)
    }

    /// Returns the address of the remote end of the connection.
    pub fn peer_addr(&self) -> Result<SocketAddr> {
        names::address(&self.peer)
    }

    /// Returns the credentials of the peer, which is the same program.
    pub fn peer_cred(&self) -> Result<UCred> {
        Ok(UCred(()))
    }

    /// Returns and clears the pending `ConnectionReset`, if the peer was dropped with unread data.
    pub fn take_error(&self) -> Result<Option<Error>> {
        let was_reset = std::mem::take(&mut lock(&self.incoming).is_reset);
        if was_reset { Ok(Some(os_error(ErrorKind::ConnectionReset))) } else { Ok(None) }
    }
}

/// Returns how many of `length` bytes a read or write transfers.
fn shorten(length: usize) -> usize {
    current_node::with(|current| current.faults.shorten(length))
}

impl Readiness for UnixStream {
    fn poll_readiness(&self, waker: Option<&Waker>, interest: Interest) -> Poll<Ready> {
        let mut incoming = lock(&self.incoming);
        let mut outgoing = lock(&self.outgoing);
        let all = when(!incoming.bytes.is_empty(), Ready::READABLE)
            | when(incoming.is_closed, Ready::READABLE | Ready::READ_CLOSED)
            | when(outgoing.free_space() > 0 || outgoing.is_closed, Ready::WRITABLE)
            | when(incoming.is_closed && outgoing.is_closed, Ready::WRITE_CLOSED)
            | when(incoming.is_reset, Ready::ERROR);
        byte_stream::select_readiness(all, interest, waker, &mut incoming.readers, &mut outgoing.writers)
    }

    /// Does nothing, because the readiness of a Unix stream is always exact.
    fn clear_readable(&self) {}
}

impl ByteStream for UnixStream {
    fn poll_receive(
        &self,
        waker: Option<&Waker>,
        buffer: &mut ReadBuf<'_>,
        mode: ReadMode,
    ) -> Poll<Result<()>> {
        let mut woken = Woken::default();
        let mut incoming = lock(&self.incoming);
        if incoming.bytes.is_empty() {
            if incoming.is_reset {
                incoming.is_reset = false;
                return Poll::Ready(Err(os_error(ErrorKind::ConnectionReset)));
            }
            if !incoming.is_closed {
                return byte_stream::wait(&mut incoming.readers, waker);
            }
        }
        let length = shorten(incoming.bytes.len().min(buffer.remaining()));
        byte_stream::copy_prefix(&incoming.bytes, length, buffer);
        if mode == ReadMode::Consume {
            incoming.bytes.drain(..length);
            woken.add(&mut incoming.writers);
        }
        Poll::Ready(Ok(()))
    }

    fn poll_transmit(&self, waker: Option<&Waker>, slices: &[IoSlice<'_>]) -> Poll<Result<usize>> {
        let mut woken = Woken::default();
        let mut outgoing = lock(&self.outgoing);
        let offered: usize = slices.iter().map(|slice| slice.len()).sum();
        if outgoing.is_closed {
            return Poll::Ready(Err(os_error(ErrorKind::BrokenPipe)));
        }
        if outgoing.free_space() == 0 && offered > 0 {
            return byte_stream::wait(&mut outgoing.writers, waker);
        }
        let length = shorten(outgoing.free_space().min(offered));
        byte_stream::write_prefix(slices, length, |bytes| outgoing.bytes.extend(bytes));
        woken.add(&mut outgoing.readers);
        Poll::Ready(Ok(length))
    }

    fn close_write(&self) {
        let mut woken = Woken::default();
        lock(&self.outgoing).close(&mut woken);
    }
}

impl Drop for UnixStream {
    fn drop(&mut self) {
        let mut woken = Woken::default();
        let mut incoming = lock(&self.incoming);
        let mut outgoing = lock(&self.outgoing);
        outgoing.is_reset |= !incoming.bytes.is_empty();
        incoming.close(&mut woken);
        outgoing.close(&mut woken);
    }
}

impl_byte_stream!(UnixStream, SocketAddr);
refuse_std_conversions!(UnixStream);
