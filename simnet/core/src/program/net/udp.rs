//! `UdpSocket`.

use super::byte_stream::{self, ReadMode, Readiness};
use super::handle::Handle;
use crate::program::address::{self, ToSocketAddrs};
use crate::program::current_node::{self, Effect};
use crate::program::errors::{no_destination, os_error};
use crate::program::pacing::{pace, poll_pace};
use crate::program::udp::Udp;
use bytes::BufMut;
use std::future::poll_fn;
use std::io::{Error, ErrorKind, Result};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::task::{Context, Poll, Waker};
use tokio::io::{Interest, ReadBuf, Ready};

/// A simulated UDP socket. Datagrams may be lost, duplicated or reordered.
///
/// The send buffer is never full. A received datagram that is longer than the caller's buffer is truncated. If a
/// connected socket sends to a closed port, its next send or receive fails with `ConnectionRefused`.
#[derive(Debug)]
pub struct UdpSocket {
    handle: Handle,
}

/// Creating, addresses and readiness.
impl UdpSocket {
    /// Binds a socket to `address`. Port 0 selects a free port.
    ///
    /// # Errors
    /// Fails if the port is in use or the address is not one of this node's.
    pub async fn bind<A: ToSocketAddrs>(address: A) -> Result<Self> {
        address::try_each(address, |address| {
            current_node::with(|current| {
                let key = current.stack.bind_udp(address)?;
                Ok(UdpSocket { handle: Handle::new(&current.stack, key) })
            })
        })
        .await
    }

    #[track_caller]
    fn with<T>(&self, f: impl FnOnce(&mut Udp) -> T) -> T {
        self.handle.with(|current, key| f(current.stack.udp(key)))
    }

    /// Returns the bound address, including the port that was selected for port 0.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        Ok(self.with(|socket| socket.family.export(socket.address)))
    }

    /// Returns the address passed to [`connect`](UdpSocket::connect).
    ///
    /// # Errors
    /// Fails if the socket is not connected.
    pub fn peer_addr(&self) -> Result<SocketAddr> {
        self.with(|socket| socket.peer.map(|peer| socket.family.export(peer)))
            .ok_or_else(|| os_error(ErrorKind::NotConnected))
    }

    /// Sets the destination of [`send`](UdpSocket::send), and drops datagrams from any other address.
    ///
    /// # Errors
    /// Fails if the host name is unknown, or the socket cannot reach the address from its own.
    pub async fn connect<A: ToSocketAddrs>(&self, address: A) -> Result<()> {
        address::try_each(address, |address| {
            self.handle.with(|current, key| current.stack.connect_udp(&current.hosts, key, address))
        })
        .await
    }

    /// Returns and clears the pending `ConnectionRefused`, if there is one.
    pub fn take_error(&self) -> Result<Option<Error>> {
        Ok(self.with(Udp::take_error).err())
    }

    /// Waits until the socket is ready for at least one operation in `interest`, and returns its readiness.
    pub async fn ready(&self, interest: Interest) -> Result<Ready> {
        Ok(byte_stream::ready(self, interest).await)
    }

    /// Waits until the socket is readable. As in tokio, the next receive may still fail with `WouldBlock`.
    pub async fn readable(&self) -> Result<()> {
        self.ready(Interest::READABLE).await.map(drop)
    }

    /// Succeeds, because the send buffer is never full.
    pub async fn writable(&self) -> Result<()> {
        pace().await;
        Ok(())
    }

    /// The polling form of [`readable`](Self::readable).
    pub fn poll_recv_ready(&self, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.poll_readiness(Some(context.waker()), Interest::READABLE).map(|_| Ok(()))
    }

    /// The polling form of [`writable`](Self::writable).
    pub fn poll_send_ready(&self, context: &mut Context<'_>) -> Poll<Result<()>> {
        poll_pace(context.waker()).map(Ok)
    }

    custom_io_methods!();
}

/// Sending.
impl UdpSocket {
    /// Sends a datagram to the connected address, and returns its length.
    ///
    /// # Errors
    /// Fails if the socket is not connected, or the datagram is longer than 65,507 bytes.
    pub async fn send(&self, bytes: &[u8]) -> Result<usize> {
        pace().await;
        self.try_send(bytes)
    }

    /// The synchronous form of [`send`](Self::send). It never returns `WouldBlock`.
    pub fn try_send(&self, bytes: &[u8]) -> Result<usize> {
        self.try_send_to(bytes, self.peer_addr().map_err(|_| no_destination())?)
    }

    /// The polling form of [`send`](Self::send).
    pub fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        std::task::ready!(poll_pace(context.waker()));
        Poll::Ready(self.try_send(bytes))
    }

    /// Sends a datagram to `address`, and returns its length.
    ///
    /// # Errors
    /// Fails if the host name is unknown, or the datagram is longer than 65,507 bytes.
    pub async fn send_to<A: ToSocketAddrs>(&self, bytes: &[u8], address: A) -> Result<usize> {
        pace().await;
        self.try_send_to(bytes, *address.addresses()?.first().ok_or_else(address::no_address)?)
    }

    /// The synchronous form of [`send_to`](Self::send_to). It never returns `WouldBlock`.
    pub fn try_send_to(&self, bytes: &[u8], address: SocketAddr) -> Result<usize> {
        self.handle.with(|current, key| {
            let is_sent = current.stack.send_datagram(&current.hosts, key, address, bytes)?;
            if !is_sent {
                current.push_effect(Effect::Note(format!(
                    "a datagram to {address} is lost: no node has that address"
                )));
            }
            Ok(bytes.len())
        })
    }

    /// The polling form of [`send_to`](Self::send_to).
    pub fn poll_send_to(
        &self,
        context: &mut Context<'_>,
        bytes: &[u8],
        address: SocketAddr,
    ) -> Poll<Result<usize>> {
        std::task::ready!(poll_pace(context.waker()));
        Poll::Ready(self.try_send_to(bytes, address))
    }
}

/// Receiving.
impl UdpSocket {
    /// Copies the oldest datagram to `buffer` once the socket is ready for `interest`, and returns its sender.
    fn poll_datagram(
        &self,
        waker: Option<&Waker>,
        interest: Interest,
        buffer: &mut ReadBuf<'_>,
        mode: ReadMode,
    ) -> Poll<Result<SocketAddr>> {
        std::task::ready!(self.poll_readiness(waker, interest));
        let poll = self.with(|socket| {
            socket.take_error()?;
            let Some((from, bytes)) = socket.peek() else {
                socket.seems_readable = false;
                return Poll::Pending;
            };
            buffer.put_slice(&bytes[..bytes.len().min(buffer.remaining())]);
            if mode == ReadMode::Consume {
                socket.consume();
            }
            Poll::Ready(Ok(from))
        });
        if poll.is_pending() {
            self.register_reader(waker);
        }
        poll
    }

    fn register_reader(&self, waker: Option<&Waker>) {
        self.handle.register(waker, |stack, key| &mut stack.udp(key).reader);
    }

    /// Waits for a datagram or an error. In tokio, only the `async` methods wake up for an error.
    async fn datagram(&self, bytes: &mut [u8], mode: ReadMode) -> Result<(usize, SocketAddr)> {
        let mut buffer = ReadBuf::new(bytes);
        let interest = Interest::READABLE | Interest::ERROR;
        let from =
            poll_fn(|context| self.poll_datagram(Some(context.waker()), interest, &mut buffer, mode)).await?;
        Ok((buffer.filled().len(), from))
    }

    fn try_datagram(&self, bytes: &mut [u8], mode: ReadMode) -> Result<(usize, SocketAddr)> {
        let mut buffer = ReadBuf::new(bytes);
        let from =
            byte_stream::or_would_block(self.poll_datagram(None, Interest::READABLE, &mut buffer, mode))?;
        Ok((buffer.filled().len(), from))
    }

    /// Waits for a datagram, and returns its length and sender.
    pub async fn recv_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        self.datagram(bytes, ReadMode::Consume).await
    }

    /// Like [`recv_from`](Self::recv_from), but fails with `WouldBlock` instead of waiting.
    pub fn try_recv_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        self.try_datagram(bytes, ReadMode::Consume)
    }

    /// The polling form of [`recv_from`](Self::recv_from).
    pub fn poll_recv_from(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<SocketAddr>> {
        self.poll_datagram(Some(context.waker()), Interest::READABLE, buffer, ReadMode::Consume)
    }

    derived_recv_methods!();

    /// Like [`recv_from`](Self::recv_from), but leaves the datagram in the queue.
    pub async fn peek_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        self.datagram(bytes, ReadMode::Peek).await
    }

    /// Like [`peek_from`](Self::peek_from), but fails with `WouldBlock` instead of waiting.
    pub fn try_peek_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        self.try_datagram(bytes, ReadMode::Peek)
    }

    /// The polling form of [`peek_from`](Self::peek_from).
    pub fn poll_peek_from(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<SocketAddr>> {
        self.poll_datagram(Some(context.waker()), Interest::READABLE, buffer, ReadMode::Peek)
    }

    /// Like [`recv`](Self::recv), but leaves the datagram in the queue.
    pub async fn peek(&self, bytes: &mut [u8]) -> Result<usize> {
        self.peek_from(bytes).await.map(|(length, _)| length)
    }

    /// Like [`peek`](Self::peek), but fails with `WouldBlock` instead of waiting.
    pub fn try_peek(&self, bytes: &mut [u8]) -> Result<usize> {
        self.try_peek_from(bytes).map(|(length, _)| length)
    }

    /// The polling form of [`peek`](Self::peek).
    pub fn poll_peek(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        self.poll_peek_from(context, buffer).map_ok(drop)
    }

    /// Waits for a datagram, and returns its sender without removing it from the queue.
    pub async fn peek_sender(&self) -> Result<SocketAddr> {
        self.peek_from(&mut []).await.map(|(_, from)| from)
    }

    /// Like [`peek_sender`](Self::peek_sender), but fails with `WouldBlock` instead of waiting.
    pub fn try_peek_sender(&self) -> Result<SocketAddr> {
        self.try_peek_from(&mut []).map(|(_, from)| from)
    }

    /// The polling form of [`peek_sender`](Self::peek_sender).
    pub fn poll_peek_sender(&self, context: &mut Context<'_>) -> Poll<Result<SocketAddr>> {
        self.poll_peek_from(context, &mut ReadBuf::new(&mut []))
    }
}

/// Options and multicast.
impl UdpSocket {
    ttl_option!();
    routing_options!();
    plain_options! {
        "SO_BROADCAST" broadcast set_broadcast: bool, "allows sending to all nodes at 255.255.255.255";
        "IP_MULTICAST_LOOP" multicast_loop_v4 set_multicast_loop_v4: bool, "delivers multicasts to this node too";
        "IP_MULTICAST_TTL" multicast_ttl_v4 set_multicast_ttl_v4: u32, "has no effect";
        "IPV6_MULTICAST_LOOP" multicast_loop_v6 set_multicast_loop_v6: bool, "has no effect";
    }

    /// Makes this node receive the datagrams that any node sends to `group`. A node has only one interface for
    /// multicast, so the second argument is ignored.
    ///
    /// # Errors
    /// Fails if `group` is not a multicast address, or this socket has already joined it.
    pub fn join_multicast_v4(&self, group: Ipv4Addr, _interface: Ipv4Addr) -> Result<()> {
        if !group.is_multicast() {
            return Err(Error::new(ErrorKind::InvalidInput, format!("{group} is not a multicast address")));
        }
        self.with(|socket| {
            if socket.groups.contains(&group.into()) {
                return Err(Error::new(
                    ErrorKind::AddrInUse,
                    format!("the socket has already joined {group}"),
                ));
            }
            socket.groups.push(group.into());
            Ok(())
        })
    }

    /// Leaves a multicast group.
    ///
    /// # Errors
    /// Fails if this socket has not joined `group`.
    pub fn leave_multicast_v4(&self, group: Ipv4Addr, _interface: Ipv4Addr) -> Result<()> {
        self.with(|socket| {
            let Some(index) = socket.groups.iter().position(|joined| *joined == group) else {
                return Err(not_joined(group));
            };
            socket.groups.remove(index);
            Ok(())
        })
    }

    /// Always fails, because `::1` is a node's only IPv6 address.
    pub fn join_multicast_v6(&self, group: &Ipv6Addr, _interface: u32) -> Result<()> {
        let text = format!("cannot join {group}: simulated nodes are connected only by IPv4");
        Err(Error::new(ErrorKind::Unsupported, text))
    }

    /// Always fails, because a socket cannot join an IPv6 group.
    pub fn leave_multicast_v6(&self, group: &Ipv6Addr, _interface: u32) -> Result<()> {
        Err(not_joined(group))
    }
}

fn not_joined(group: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::AddrNotAvailable, format!("the socket has not joined {group}"))
}

impl Readiness for UdpSocket {
    fn poll_readiness(&self, waker: Option<&Waker>, interest: Interest) -> Poll<Ready> {
        let poll = byte_stream::matching_readiness(self.with(|socket| socket.readiness()), interest);
        if poll.is_pending() && (interest.is_readable() || interest.is_error()) {
            self.register_reader(waker);
        }
        poll
    }

    fn clear_readable(&self) {
        self.with(|socket| socket.seems_readable = false);
    }
}

impl_descriptor!(UdpSocket);
impl_std_conversions!(UdpSocket);
