//! `TcpStream` and its halves.

use super::TcpSocket;
use super::byte_stream::{self, ByteStream, ReadMode, Readiness};
use super::handle::Handle;
use crate::program::address::{self, Family, ToSocketAddrs};
use crate::program::errors::os_error;
use crate::program::pacing::pace;
use crate::program::stack::Connection;
use std::future::poll_fn;
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio::io::{Interest, ReadBuf, Ready};

/// A simulated TCP connection.
#[derive(Debug)]
pub struct TcpStream {
    pub(super) handle: Handle,
}

impl TcpStream {
    /// Connects to an address such as `"server:80"`.
    ///
    /// # Errors
    /// Fails with `ConnectionRefused` if the port is closed, or with `TimedOut` after 127 seconds if the node
    /// does not respond.
    pub async fn connect<A: ToSocketAddrs>(address: A) -> Result<Self> {
        pace().await;
        let mut last_error = None;
        for address in address.addresses()? {
            match TcpSocket::new(Family::of(address)).connect(address).await {
                Ok(stream) => return Ok(stream),
                Err(error) => last_error = Some(error),
            }
        }
        Err(last_error.unwrap_or_else(address::no_address))
    }

    #[track_caller]
    pub(super) fn with<T>(&self, f: impl FnOnce(&mut Connection) -> T) -> T {
        self.handle.with(|current, key| f(current.stack.connection(key)))
    }

    fn register_reader(&self, waker: Option<&Waker>) {
        self.handle.register(waker, |stack, key| &mut stack.connection(key).reader);
    }

    pub(super) fn register_writer(&self, waker: Option<&Waker>) {
        self.handle.register(waker, |stack, key| &mut stack.connection(key).writer);
    }

    /// Returns the address of this end of the connection.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        self.handle.with(|current, key| {
            let Connection { family, link, .. } = *current.stack.connection(key);
            Ok(family.export(link.local(current.stack.me)))
        })
    }

    /// Returns the address of the remote end of the connection.
    ///
    /// # Errors
    /// Fails with `NotConnected` once the connection has failed, or both ends have shut it down.
    pub fn peer_addr(&self) -> Result<SocketAddr> {
        self.with(|Connection { tcp, family, link, .. }| {
            if tcp.is_disconnected() {
                Err(os_error(ErrorKind::NotConnected))
            } else {
                Ok(family.export(link.remote()))
            }
        })
    }

    /// Returns and clears the error with which the connection has failed, if no operation has reported it yet.
    pub fn take_error(&self) -> Result<Option<Error>> {
        Ok(self.with(|connection| connection.tcp.take_error()).err())
    }

    /// Waits for data and reads it without consuming it, so the next read returns the same bytes.
    ///
    /// # Errors
    /// Fails if the connection has failed.
    pub async fn peek(&self, bytes: &mut [u8]) -> Result<usize> {
        poll_fn(|context| self.poll_peek(context, &mut ReadBuf::new(bytes))).await
    }

    /// The polling form of [`peek`](Self::peek).
    pub fn poll_peek(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<usize>> {
        byte_stream::read(self, Some(context.waker()), buffer, ReadMode::Peek)
    }

    tcp_options!();
    ttl_option!();
    plain_options! {
        "TCP_QUICKACK" quickack set_quickack: bool, "has no effect";
    }
}

impl Readiness for TcpStream {
    fn poll_readiness(&self, waker: Option<&Waker>, interest: Interest) -> Poll<Ready> {
        let all = self.with(|connection| connection.tcp.readiness());
        let poll = byte_stream::matching_readiness(all, interest);
        if poll.is_pending() && interest.is_writable() {
            self.register_writer(waker);
        }
        if poll.is_pending() && (interest.is_readable() || interest.is_error()) {
            self.register_reader(waker);
        }
        poll
    }

    fn clear_readable(&self) {
        self.with(|connection| connection.tcp.seems_readable = false);
    }
}

impl ByteStream for TcpStream {
    fn poll_receive(
        &self,
        waker: Option<&Waker>,
        buffer: &mut ReadBuf<'_>,
        mode: ReadMode,
    ) -> Poll<Result<()>> {
        let poll = self.handle.with(|current, key| {
            let tcp = &mut current.stack.connection(key).tcp;
            let Some(unread) = tcp.peek()? else {
                tcp.seems_readable = false;
                return Poll::Pending;
            };
            let length = current.faults.shorten(unread.len().min(buffer.remaining()));
            byte_stream::copy_prefix(unread, length, buffer);
            if mode == ReadMode::Consume && length > 0 {
                tcp.consume(length);
                // tokio's `poll_read`, unlike `try_read`, concludes from a partial read that no data is left.
                if waker.is_some() && buffer.remaining() > 0 {
                    tcp.seems_readable = false;
                }
            }
            Poll::Ready(Ok(()))
        });
        if poll.is_pending() {
            self.register_reader(waker);
        }
        poll
    }

    fn poll_transmit(&self, waker: Option<&Waker>, slices: &[IoSlice<'_>]) -> Poll<Result<usize>> {
        let poll = self.handle.with(|current, key| {
            let is_killed = current.is_killed();
            let tcp = &mut current.stack.connection(key).tcp;
            let capacity = tcp.write_capacity()?;
            let offered = slices.iter().map(|slice| slice.len()).sum();
            if capacity == 0 && offered > 0 {
                return Poll::Pending;
            }
            let length = current.faults.shorten(capacity.min(offered));
            // Only a destructor can write after a kill, and a real process would not have run it.
            if !is_killed {
                byte_stream::write_prefix(slices, length, |bytes| tcp.write(bytes));
            }
            Poll::Ready(Ok(length))
        });
        if poll.is_pending() {
            self.register_writer(waker);
        }
        poll
    }

    fn close_write(&self) {
        self.handle.on_drop(|stack, key| stack.connection(key).tcp.close());
    }
}

impl_byte_stream!(TcpStream, SocketAddr);
impl_descriptor!(TcpStream);
impl_std_conversions!(TcpStream);

macro_rules! impl_peeking {
    ($($half:ty),*) => {$(
        impl $half {
            /// Waits for data and reads it without consuming it, as [`TcpStream::peek`] does.
            pub async fn peek(&mut self, bytes: &mut [u8]) -> Result<usize> {
                self.stream.peek(bytes).await
            }

            /// The polling form of [`peek`](Self::peek).
            pub fn poll_peek(&mut self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<usize>> {
                self.stream.poll_peek(context, buffer)
            }
        }
    )*};
}
impl_peeking!(ReadHalf<'_>, OwnedReadHalf);
