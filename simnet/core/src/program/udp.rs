//! The part of `tokio::net` that sends datagrams.

use super::address::{ToSocketAddrs, own};
use super::here;
use super::net::{drop_of_life, of_life, seen_from, would_block};
use super::stack::{LONGEST_DATAGRAM, Mailbox};
use std::future::poll_fn;
use std::io::{Error, ErrorKind, Result};
use std::net::SocketAddr;
use std::task::{Context, Poll};
use tokio::io::ReadBuf;

/// A port for datagrams. They may be lost, doubled and overtaken; those to a port that nobody has open are lost silently.
#[derive(Debug)]
pub struct UdpSocket {
    life: u64,
    address: SocketAddr,
}

impl UdpSocket {
    /// Opens a port; port 0 is any free one.
    ///
    /// # Errors
    /// When the port is in use, or the address another node's.
    pub async fn bind<A: ToSocketAddrs>(address: A) -> Result<Self> {
        let addresses = address.addresses()?;
        here::with(|here| {
            let (port, is_local, address) = own(here, &addresses)?;
            let port = here.stack.bind(port, is_local)?;
            Ok(UdpSocket { life: here.stack.life, address: SocketAddr::new(address, port) })
        })
    }

    #[track_caller]
    fn with<T>(&self, using: impl FnOnce(&mut Mailbox) -> T) -> T {
        of_life(self.life, |here| using(here.stack.mailbox(self.address.port())))
    }

    /// The port's address.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        Ok(self.address)
    }

    /// The address that the socket is connected to.
    ///
    /// # Errors
    /// When it is not connected.
    pub fn peer_addr(&self) -> Result<SocketAddr> {
        self.with(|mailbox| mailbox.peer)
            .map(|(_, address)| address)
            .ok_or_else(|| ErrorKind::NotConnected.into())
    }

    /// Lets the socket send to one address, and receive from that alone.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn connect<A: ToSocketAddrs>(&self, address: A) -> Result<()> {
        let address = first(address)?;
        of_life(self.life, |here| {
            let node = here.hosts.at(address.ip(), here.stack.me)?;
            here.stack.mailbox(self.address.port()).peer = Some((node, address));
            Ok(())
        })
    }

    /// Sends a datagram to the address that the socket is connected to.
    ///
    /// # Errors
    /// When it is not connected, or the datagram is longer than 65,507 bytes.
    pub async fn send(&self, bytes: &[u8]) -> Result<usize> {
        self.try_send_to(bytes, self.peer_addr()?)
    }

    /// Sends a datagram.
    ///
    /// # Errors
    /// When there is no such node, or the datagram is longer than 65,507 bytes.
    pub async fn send_to<A: ToSocketAddrs>(&self, bytes: &[u8], address: A) -> Result<usize> {
        self.try_send_to(bytes, first(address)?)
    }

    /// Sends a datagram at once.
    ///
    /// # Errors
    /// When there is no such node, or the datagram is longer than 65,507 bytes.
    pub fn try_send_to(&self, bytes: &[u8], address: SocketAddr) -> Result<usize> {
        if bytes.len() > LONGEST_DATAGRAM {
            let text = format!("a datagram of {} bytes; expected at most {LONGEST_DATAGRAM}", bytes.len());
            return Err(Error::new(ErrorKind::InvalidInput, text));
        }
        of_life(self.life, |here| {
            let node = here.hosts.at(address.ip(), here.stack.me)?;
            here.stack.post(self.address.port(), node, address.port(), bytes.to_vec());
            Ok(bytes.len())
        })
    }

    /// Waits for a datagram of the address that the socket is connected to. What is longer than `bytes` is cut.
    pub async fn recv(&self, bytes: &mut [u8]) -> Result<usize> {
        self.recv_from(bytes).await.map(|(length, _)| length)
    }

    /// Waits for a datagram. What is longer than `bytes` is cut.
    pub async fn recv_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        let mut buffer = ReadBuf::new(bytes);
        let from = poll_fn(|context| self.poll_recv_from(context, &mut buffer)).await?;
        Ok((buffer.filled().len(), from))
    }

    /// Waits until a datagram is there.
    pub async fn readable(&self) -> Result<()> {
        poll_fn(|context| {
            self.with(|mailbox| {
                if mailbox.is_empty() { mailbox.reader.add(context.waker()) } else { Poll::Ready(Ok(())) }
            })
        })
        .await
    }

    /// Returns at once: a datagram never waits for room.
    pub async fn writable(&self) -> Result<()> {
        Ok(())
    }

    /// The same as [`send`](UdpSocket::send).
    pub fn try_send(&self, bytes: &[u8]) -> Result<usize> {
        self.try_send_to(bytes, self.peer_addr()?)
    }

    /// [`recv`](UdpSocket::recv), or `WouldBlock` when no datagram is there.
    pub fn try_recv(&self, bytes: &mut [u8]) -> Result<usize> {
        self.try_recv_from(bytes).map(|(length, _)| length)
    }

    /// [`recv_from`](UdpSocket::recv_from), or `WouldBlock` when no datagram is there.
    pub fn try_recv_from(&self, bytes: &mut [u8]) -> Result<(usize, SocketAddr)> {
        let mut buffer = ReadBuf::new(bytes);
        self.take(&mut buffer).map_or_else(would_block, |from| Ok((buffer.filled().len(), from)))
    }

    /// Polls for a datagram.
    pub fn poll_recv_from(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<SocketAddr>> {
        match self.take(buffer) {
            Some(from) => Poll::Ready(Ok(from)),
            None => self.with(|mailbox| mailbox.reader.add(context.waker())),
        }
    }

    /// Moves the next datagram into `buffer`, and returns its sender.
    fn take(&self, buffer: &mut ReadBuf<'_>) -> Option<SocketAddr> {
        of_life(self.life, |here| {
            let (node, port, bytes) = here.stack.mailbox(self.address.port()).take()?;
            buffer.put_slice(&bytes[..bytes.len().min(buffer.remaining())]);
            Some(seen_from(here, node, port))
        })
    }
}

fn first(address: impl ToSocketAddrs) -> Result<SocketAddr> {
    let none = || Error::new(ErrorKind::InvalidInput, "there is no address to send to");
    address.addresses()?.first().copied().ok_or_else(none)
}

impl Drop for UdpSocket {
    fn drop(&mut self) {
        drop_of_life(self.life, |here| here.stack.unbind(self.address.port()));
    }
}
