//! `UnixDatagram`.

use super::names::{self, Bound};
use super::pipe::{Woken, lock};
use crate::program::errors::{message_too_long, os_error};
use crate::program::net::byte_stream::{self, Readiness};
use crate::program::waiters::Waiters;
use bytes::BufMut;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{Error, ErrorKind, Result};
use std::net::Shutdown;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};
use tokio::io::{Interest, ReadBuf, Ready};
use tokio::net::unix::SocketAddr;

/// The number of queued datagrams at which senders wait, as with Linux's default `net.unix.max_dgram_qlen`.
const MAX_QUEUED: usize = 11;
/// The size of the largest datagram on Linux, in bytes.
const MAX_SIZE: usize = 212_960;

/// The state of a datagram socket.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    /// The queued datagrams, each with the name of its sender.
    datagrams: VecDeque<(PathBuf, Vec<u8>)>,
    peer: Option<(PathBuf, Weak<Mutex<Mailbox>>)>,
    is_read_closed: bool,
    is_write_closed: bool,
    readers: Waiters,
    /// The tasks that are waiting to send to this socket.
    senders: Waiters,
}

impl Drop for Mailbox {
    fn drop(&mut self) {
        // Dropping the temporary `Woken` wakes the senders, which then find that this socket is gone.
        Woken::default().add(&mut self.senders);
    }
}

/// A simulated Unix datagram socket. Datagrams arrive once and in order, and a sender waits while the receiver's
/// queue is full. A received datagram that is longer than the caller's buffer is truncated.
#[derive(Debug)]
pub struct UnixDatagram {
    path: PathBuf,
    mailbox: Arc<Mutex<Mailbox>>,
}

fn mailbox_at(path: &Path) -> Result<Weak<Mutex<Mailbox>>> {
    let Bound::Datagram(mailbox) = names::find(path)? else { return Err(names::wrong_type(path)) };
    Ok(mailbox)
}

/// Creating, addresses and readiness.
impl UnixDatagram {
    /// Creates a socket with the name `path`.
    ///
    /// # Errors
    /// Fails if another socket has that path, or the path is too long for a socket address.
    pub fn bind<P: AsRef<Path>>(path: P) -> Result<Self> {
        let socket = UnixDatagram { path: path.as_ref().to_owned(), mailbox: Arc::default() };
        names::bind(&socket.path, Bound::Datagram(Arc::downgrade(&socket.mailbox)))?;
        Ok(socket)
    }

    /// Creates an unnamed socket.
    pub fn unbound() -> Result<Self> {
        Self::bind("")
    }

    /// Creates two unnamed sockets that are connected to each other.
    pub fn pair() -> Result<(Self, Self)> {
        let a = Self::unbound()?;
        let b = Self::unbound()?;
        lock(&a.mailbox).peer = Some((PathBuf::new(), Arc::downgrade(&b.mailbox)));
        lock(&b.mailbox).peer = Some((PathBuf::new(), Arc::downgrade(&a.mailbox)));
        Ok((a, b))
    }

    /// Sets the destination of [`send`](Self::send), and rejects datagrams from any other socket.
    ///
    /// # Errors
    /// Fails if this node has no socket at `path`.
    pub fn connect<P: AsRef<Path>>(&self, path: P) -> Result<()> {
        let peer = mailbox_at(path.as_ref())?;
        lock(&self.mailbox).peer = Some((path.as_ref().to_owned(), peer));
        Ok(())
    }

    /// Returns the address of this socket.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        names::address(&self.path)
    }

    /// Returns the address of the peer, or fails with `NotConnected`.
    pub fn peer_addr(&self) -> Result<SocketAddr> {
        match &lock(&self.mailbox).peer {
            Some((path, _)) => names::address(path),
            None => Err(os_error(ErrorKind::NotConnected)),
        }
    }

    /// Returns `None`, because each send reports its own error.
    pub fn take_error(&self) -> Result<Option<Error>> {
        Ok(None)
    }

    /// Stops sending, receiving or both. Later sends in a stopped direction fail with `BrokenPipe`.
    pub fn shutdown(&self, how: Shutdown) -> Result<()> {
        let mut woken = Woken::default();
        let mut mailbox = lock(&self.mailbox);
        mailbox.is_read_closed |= how != Shutdown::Write;
        mailbox.is_write_closed |= how != Shutdown::Read;
        woken.add(&mut mailbox.readers);
        woken.add(&mut mailbox.senders);
        Ok(())
    }

    /// Waits until the socket is ready for at least one operation in `interest`, and returns its readiness.
    pub async fn ready(&self, interest: Interest) -> Result<Ready> {
        Ok(byte_stream::ready(self, interest).await)
    }

    /// Waits until a datagram is available.
    pub async fn readable(&self) -> Result<()> {
        self.ready(Interest::READABLE).await.map(drop)
    }

    /// Waits until the connected peer, if there is one, has space for a datagram.
    pub async fn writable(&self) -> Result<()> {
        self.ready(Interest::WRITABLE).await.map(drop)
    }

    /// The polling form of [`readable`](Self::readable).
    pub fn poll_recv_ready(&self, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.poll_readiness(Some(context.waker()), Interest::READABLE).map(|_| Ok(()))
    }

    /// The polling form of [`writable`](Self::writable).
    pub fn poll_send_ready(&self, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.poll_readiness(Some(context.waker()), Interest::WRITABLE).map(|_| Ok(()))
    }

    custom_io_methods!();
}

/// Sending.
impl UnixDatagram {
    /// Sends a datagram to `path`, or to the connected peer.
    fn poll_transmit(&self, waker: Option<&Waker>, bytes: &[u8], path: Option<&Path>) -> Poll<Result<usize>> {
        if let Some(waker) = waker {
            std::task::ready!(crate::program::pacing::poll_pace(waker));
        }

        let target = match path {
            Some(path) => mailbox_at(path)?,
            None => match &lock(&self.mailbox).peer {
                Some((_, peer)) => peer.clone(),
                None => return Poll::Ready(Err(os_error(ErrorKind::NotConnected))),
            },
        };
        if bytes.len() > MAX_SIZE {
            return Poll::Ready(Err(message_too_long()));
        }
        if lock(&self.mailbox).is_write_closed {
            return Poll::Ready(Err(os_error(ErrorKind::BrokenPipe)));
        }
        let Some(target) = target.upgrade() else {
            lock(&self.mailbox).peer = None;
            return Poll::Ready(Err(os_error(ErrorKind::ConnectionRefused)));
        };

        let mut woken = Woken::default();
        let mut target = lock(&target);
        // A connected socket accepts datagrams only from its peer.
        if target.peer.as_ref().is_some_and(|(_, peer)| peer.as_ptr() != Arc::as_ptr(&self.mailbox)) {
            return Poll::Ready(Err(Error::from_raw_os_error(libc::EPERM)));
        }
        if target.is_read_closed {
            return Poll::Ready(Err(os_error(ErrorKind::BrokenPipe)));
        }
        if target.is_full() {
            return byte_stream::wait(&mut target.senders, waker);
        }

        target.datagrams.push_back((self.path.clone(), bytes.to_vec()));
        woken.add(&mut target.readers);
        Poll::Ready(Ok(bytes.len()))
    }

    /// Sends a datagram to the connected peer, and returns its length.
    pub async fn send(&self, bytes: &[u8]) -> Result<usize> {
        poll_fn(|context| self.poll_send(context, bytes)).await
    }

    /// Like [`send`](Self::send), but fails with `WouldBlock` instead of waiting.
    pub fn try_send(&self, bytes: &[u8]) -> Result<usize> {
        byte_stream::or_would_block(self.poll_transmit(None, bytes, None))
    }

    /// The polling form of [`send`](Self::send).
    pub fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.poll_transmit(Some(context.waker()), bytes, None)
    }

    /// Sends a datagram to the socket at `path`, and returns its length.
    pub async fn send_to<P: AsRef<Path>>(&self, bytes: &[u8], path: P) -> Result<usize> {
        let path = path.as_ref();
        poll_fn(|context| self.poll_send_to(context, bytes, path)).await
    }

    /// Like [`send_to`](Self::send_to), but fails with `WouldBlock` instead of waiting.
    pub fn try_send_to<P: AsRef<Path>>(&self, bytes: &[u8], path: P) -> Result<usize> {
        byte_stream::or_would_block(self.poll_transmit(None, bytes, Some(path.as_ref())))
    }

    /// The polling form of [`send_to`](Self::send_to).
    pub fn poll_send_to<P: AsRef<Path>>(
        &self,
        context: &mut Context<'_>,
        bytes: &[u8],
        path: P,
    ) -> Poll<Result<usize>> {
        self.poll_transmit(Some(context.waker()), bytes, Some(path.as_ref()))
    }
}

/// Receiving.
impl UnixDatagram {
    fn poll_receive(
        &self,
        waker: Option<&Waker>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<(usize, SocketAddr)>> {
        let mut woken = Woken::default();
        let mut mailbox = lock(&self.mailbox);
        let Some((from, bytes)) = mailbox.datagrams.pop_front() else {
            return byte_stream::wait(&mut mailbox.readers, waker);
        };
        let length = bytes.len().min(buffer.remaining());
        buffer.put_slice(&bytes[..length]);
        woken.add(&mut mailbox.senders);
        Poll::Ready(names::address(&from).map(|from| (length, from)))
    }

    /// Waits for a datagram, and returns its length and sender.
    pub async fn recv_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        poll_fn(|context| self.poll_receive(Some(context.waker()), &mut ReadBuf::new(bytes))).await
    }

    /// Like [`recv_from`](Self::recv_from), but fails with `WouldBlock` instead of waiting.
    pub fn try_recv_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        byte_stream::or_would_block(self.poll_receive(None, &mut ReadBuf::new(bytes)))
    }

    /// The polling form of [`recv_from`](Self::recv_from).
    pub fn poll_recv_from(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<SocketAddr>> {
        self.poll_receive(Some(context.waker()), buffer).map_ok(|(_, from)| from)
    }

    derived_recv_methods!();
}

impl Mailbox {
    fn is_full(&self) -> bool {
        self.datagrams.len() >= MAX_QUEUED
    }
}

impl Readiness for UnixDatagram {
    fn poll_readiness(&self, waker: Option<&Waker>, interest: Interest) -> Poll<Ready> {
        // The peer may be this socket itself, so never hold both locks.
        let peer = lock(&self.mailbox).peer.as_ref().and_then(|(_, peer)| peer.upgrade());
        let full_peer = peer.filter(|peer| lock(peer).is_full());
        if interest.is_writable()
            && let Some(peer) = &full_peer
        {
            _ = byte_stream::wait::<()>(&mut lock(peer).senders, waker);
        }

        let mut mailbox = lock(&self.mailbox);
        let all = byte_stream::when(!mailbox.datagrams.is_empty(), Ready::READABLE)
            | byte_stream::when(full_peer.is_none(), Ready::WRITABLE);
        byte_stream::select_readiness(all, interest, waker, &mut mailbox.readers, &mut Waiters::default())
    }

    /// Does nothing, because the readiness of a Unix socket is always exact.
    fn clear_readable(&self) {}
}

refuse_std_conversions!(UnixDatagram);
