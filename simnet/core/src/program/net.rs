//! `tokio::net` of a simulated program: the sockets.

use super::address::{self, own};
use super::here::{self, Here};
use super::stack::{Connection, Key};
use crate::node::NodeId;
use std::future::poll_fn;
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf, Ready};

pub use super::address::{ToSocketAddrs, lookup_host};
pub use super::udp::UdpSocket;

/// The address of a peer, as this node sees it.
pub(super) fn seen_from(here: &Here, peer: NodeId, port: u16) -> SocketAddr {
    let address = if peer == here.stack.me { Ipv4Addr::LOCALHOST.into() } else { address::address(peer) };
    SocketAddr::new(address, port)
}

/// This node's address at a connection with `peer`.
fn local(here: &Here, peer: SocketAddr, port: u16) -> SocketAddr {
    let address = if peer.ip().is_loopback() { peer.ip() } else { address::address(here.stack.me) };
    SocketAddr::new(address, port)
}

/// A socket knows the life of the program that made it: it works nowhere else.
#[track_caller]
pub(super) fn of_life<T>(life: u64, using: impl FnOnce(&mut Here) -> T) -> T {
    here::with(|here| {
        assert!(
            life == here.stack.life,
            "a socket belongs to one node: this one was made on another, or before a crash"
        );
        using(here)
    })
}

/// Closes a socket, if its program still runs.
pub(super) fn drop_of_life(life: u64, using: impl FnOnce(&mut Here)) {
    here::try_with(|here| {
        if life == here.stack.life {
            using(here);
        }
    });
}

/// The result of a `try_…` that would have to wait.
pub(super) fn would_block<T>() -> Result<T> {
    here::fruitless("`WouldBlock`");
    Err(ErrorKind::WouldBlock.into())
}

macro_rules! refuse_real_sockets {
    ($($kind:ident),*) => {$(
        impl $kind {
            /// Lets a module compile whose start-up code takes a socket of the real machine.
            ///
            /// # Panics
            /// Always: a simulated program cannot use that socket.
            #[track_caller]
            pub fn from_std(_: std::net::$kind) -> Result<Self> {
                panic!("a simulated program has simulated sockets: `from_std` got a real one; use `bind` or `connect` of `simnet::tokio::net`")
            }
        }
    )*};
}
refuse_real_sockets!(TcpListener, TcpStream, UdpSocket);

/// Accepts connections to a port.
#[derive(Debug)]
pub struct TcpListener {
    life: u64,
    address: SocketAddr,
}

impl TcpListener {
    /// Opens a port; port 0 is any free one. `127.0.0.1` is reached by this node alone, `0.0.0.0` by all.
    ///
    /// # Errors
    /// When the port is in use, or the address another node's.
    pub async fn bind<A: ToSocketAddrs>(address: A) -> Result<Self> {
        let addresses = address.addresses()?;
        here::with(|here| {
            let (port, is_local, address) = own(here, &addresses)?;
            let port = here.stack.listen(port, is_local)?;
            Ok(TcpListener { life: here.stack.life, address: SocketAddr::new(address, port) })
        })
    }

    /// Waits for a connection.
    pub async fn accept(&self) -> Result<(TcpStream, SocketAddr)> {
        poll_fn(|context| self.poll_accept(context)).await
    }

    /// Polls for a connection.
    pub fn poll_accept(&self, context: &mut Context<'_>) -> Poll<Result<(TcpStream, SocketAddr)>> {
        of_life(self.life, |here| {
            let key = ready!(here.stack.accept(self.address.port(), context.waker()));
            let (node, mine, theirs) = here.stack.connection(key).link;
            let peer = seen_from(here, node, theirs);
            let local = local(here, peer, mine);
            Poll::Ready(Ok((TcpStream { life: self.life, key, local, peer }, peer)))
        })
    }

    /// The port's address.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        Ok(self.address)
    }
}

impl Drop for TcpListener {
    fn drop(&mut self) {
        drop_of_life(self.life, |here| here.stack.stop_listening(self.address.port()));
    }
}

/// A connection.
#[derive(Debug)]
pub struct TcpStream {
    life: u64,
    key: Key,
    local: SocketAddr,
    peer: SocketAddr,
}

impl TcpStream {
    /// Connects to a node: `"server:80"`.
    ///
    /// # Errors
    /// When nobody listens there (at once), or nobody answers (after 127 seconds).
    pub async fn connect<A: ToSocketAddrs>(address: A) -> Result<Self> {
        let mut failed = Error::new(ErrorKind::InvalidInput, "there is no address to connect to");
        for address in address.addresses()? {
            match TcpStream::connect_to(address).await {
                Ok(stream) => return Ok(stream),
                Err(error) => failed = error,
            }
        }
        Err(failed)
    }

    async fn connect_to(peer: SocketAddr) -> Result<Self> {
        // The stream is there from the beginning: so a future that is dropped leaves no connection behind.
        let stream = here::with(|here| {
            let me = here.stack.me;
            let key = here.stack.connect(here.hosts.at(peer.ip(), me)?, peer.port())?;
            let mine = here.stack.connection(key).link.1;
            Ok::<_, Error>(TcpStream { life: here.stack.life, key, local: local(here, peer, mine), peer })
        })?;
        poll_fn(|context| {
            stream.with(|connection| match connection.tcp.unbroken() {
                Ok(()) if !connection.tcp.is_open() => connection.writer.add(context.waker()),
                ended => Poll::Ready(ended),
            })
        })
        .await?;
        Ok(stream)
    }

    /// Uses the connection. At the end of the event the stack looks whether it has something to send.
    #[track_caller]
    fn with<T>(&self, using: impl FnOnce(&mut Connection) -> T) -> T {
        of_life(self.life, |here| {
            here.stack.touch(self.key);
            using(here.stack.connection(self.key))
        })
    }

    /// The address at this end.
    pub fn local_addr(&self) -> Result<SocketAddr> {
        Ok(self.local)
    }

    /// The address at the other end.
    pub fn peer_addr(&self) -> Result<SocketAddr> {
        Ok(self.peer)
    }

    /// Has no effect: what is written in an event leaves at its end.
    pub fn set_nodelay(&self, _nodelay: bool) -> Result<()> {
        Ok(())
    }

    /// Whether bytes leave without delay. They do.
    pub fn nodelay(&self) -> Result<bool> {
        Ok(true)
    }

    /// Splits the stream into two halves that borrow it.
    pub fn split(&mut self) -> (tcp::ReadHalf<'_>, tcp::WriteHalf<'_>) {
        (tcp::ReadHalf(self), tcp::WriteHalf(self))
    }

    /// Splits the stream into two halves for two tasks. Dropping the writing half ends the stream that way.
    pub fn into_split(self) -> (tcp::OwnedReadHalf, tcp::OwnedWriteHalf) {
        let stream = Arc::new(self);
        (tcp::OwnedReadHalf(stream.clone()), tcp::OwnedWriteHalf { stream, closes: true })
    }

    /// Waits until a read would return at once.
    pub async fn readable(&self) -> Result<()> {
        self.ready(Interest::READABLE).await.map(drop)
    }

    /// Waits until a write would return at once.
    pub async fn writable(&self) -> Result<()> {
        self.ready(Interest::WRITABLE).await.map(drop)
    }

    /// Waits until a read or a write would return at once, as far as `interest` names them.
    pub async fn ready(&self, interest: Interest) -> Result<Ready> {
        poll_fn(|context| {
            self.with(|Connection { tcp, reader, writer, .. }| {
                let mut ready = Ready::EMPTY;
                for (is_wanted, is_ready, way, waiters) in [
                    (interest.is_readable(), tcp.is_readable(), Ready::READABLE, reader),
                    (interest.is_writable(), tcp.is_writable(), Ready::WRITABLE, writer),
                ] {
                    match (is_wanted, is_ready) {
                        (true, true) => ready |= way,
                        (true, false) => _ = waiters.add::<()>(context.waker()),
                        (false, _) => {}
                    }
                }
                if ready.is_empty() { Poll::Pending } else { Poll::Ready(Ok(ready)) }
            })
        })
        .await
    }

    /// Reads what is there.
    ///
    /// # Errors
    /// When there is nothing to read yet, or the connection is broken.
    pub fn try_read(&self, bytes: &mut [u8]) -> Result<usize> {
        if !self.with(|connection| connection.tcp.is_readable()) {
            return would_block();
        }
        let mut buffer = ReadBuf::new(bytes);
        match self.poll_read_shared(&mut Context::from_waker(Waker::noop()), &mut buffer, true) {
            Poll::Ready(read) => read.map(|()| buffer.filled().len()),
            Poll::Pending => would_block(),
        }
    }

    /// Writes what there is room for.
    ///
    /// # Errors
    /// When there is no room, or the connection is broken.
    pub fn try_write(&self, bytes: &[u8]) -> Result<usize> {
        if !self.with(|connection| connection.tcp.is_writable()) {
            return would_block();
        }
        match self.poll_write_shared(&mut Context::from_waker(Waker::noop()), &[IoSlice::new(bytes)]) {
            Poll::Ready(written) => written,
            Poll::Pending => would_block(),
        }
    }

    /// Reads bytes that the next read returns again.
    ///
    /// # Errors
    /// When the connection is broken.
    pub async fn peek(&self, bytes: &mut [u8]) -> Result<usize> {
        let mut buffer = ReadBuf::new(bytes);
        poll_fn(|context| self.poll_read_shared(context, &mut buffer, false)).await?;
        Ok(buffer.filled().len())
    }

    fn poll_read_shared(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
        consumes: bool,
    ) -> Poll<Result<()>> {
        let room = buffer.remaining();
        let read = self.with(|connection| {
            let Some(bytes) = connection.tcp.peek()? else { return connection.reader.add(context.waker()) };
            let length = bytes.len().min(buffer.remaining());
            buffer.put_slice(&bytes[..length]);
            if consumes && length > 0 {
                connection.tcp.consume(length);
            }
            Poll::Ready(Ok(()))
        });
        match read {
            Poll::Ready(Err(_)) => here::fruitless("an error"),
            Poll::Ready(Ok(())) if buffer.remaining() == room => here::fruitless("0 bytes"),
            _ => {}
        }
        read
    }

    fn poll_write_shared(&self, context: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<Result<usize>> {
        let written = self.with(|connection| {
            let mut written = 0;
            for slice in slices {
                match connection.tcp.write(slice)? {
                    Some(bytes) => written += bytes,
                    None if written == 0 => return connection.writer.add(context.waker()),
                    None => break,
                }
            }
            Poll::Ready(Ok(written))
        });
        if let Poll::Ready(Err(_)) = written {
            here::fruitless("an error");
        }
        written
    }

    fn shutdown(&self) -> Poll<Result<()>> {
        self.with(|connection| Poll::Ready(connection.tcp.close()))
    }
}

impl Drop for TcpStream {
    fn drop(&mut self) {
        drop_of_life(self.life, |here| here.stack.leave(self.key));
    }
}

macro_rules! reads {
    ($($kind:ty: $self:ident => $stream:expr),*) => {$(
        impl AsyncRead for $kind {
            fn poll_read($self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
                $stream.poll_read_shared(context, buffer, true)
            }
        }
    )*};
}
reads!(TcpStream: self => self, tcp::ReadHalf<'_>: self => self.0, tcp::OwnedReadHalf: self => self.0);

macro_rules! writes {
    ($($kind:ty: $self:ident => $stream:expr),*) => {$(
        impl AsyncWrite for $kind {
            fn poll_write($self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
                $stream.poll_write_shared(context, &[IoSlice::new(bytes)])
            }

            fn poll_write_vectored(
                $self: Pin<&mut Self>,
                context: &mut Context<'_>,
                slices: &[IoSlice<'_>],
            ) -> Poll<Result<usize>> {
                $stream.poll_write_shared(context, slices)
            }

            fn is_write_vectored(&self) -> bool {
                true
            }

            fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
                Poll::Ready(Ok(()))
            }

            fn poll_shutdown($self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
                $stream.shutdown()
            }
        }
    )*};
}
writes!(TcpStream: self => self, tcp::WriteHalf<'_>: self => self.0, tcp::OwnedWriteHalf: self => self.stream);

/// The halves of a [`TcpStream`].
pub mod tcp {
    use super::{Arc, Result, SocketAddr, TcpStream};

    /// The reading half of a borrowed stream.
    #[derive(Debug)]
    pub struct ReadHalf<'a>(pub(super) &'a TcpStream);

    /// The writing half of a borrowed stream.
    #[derive(Debug)]
    pub struct WriteHalf<'a>(pub(super) &'a TcpStream);

    /// The reading half of a stream.
    #[derive(Debug)]
    pub struct OwnedReadHalf(pub(super) Arc<TcpStream>);

    /// The writing half of a stream. When it is dropped, the stream ends that way.
    #[derive(Debug)]
    pub struct OwnedWriteHalf {
        pub(super) stream: Arc<TcpStream>,
        pub(super) closes: bool,
    }

    impl Drop for OwnedWriteHalf {
        fn drop(&mut self) {
            if self.closes {
                super::drop_of_life(self.stream.life, |here| {
                    here.stack.touch(self.stream.key);
                    // A broken connection is closed already.
                    let _ = here.stack.connection(self.stream.key).tcp.close();
                });
            }
        }
    }

    /// Two halves are not of the same stream.
    #[derive(Debug, thiserror::Error)]
    #[error("tried to reunite halves that are not from the same socket")]
    pub struct ReuniteError(pub OwnedReadHalf, pub OwnedWriteHalf);

    impl OwnedReadHalf {
        /// Puts the halves together again.
        ///
        /// # Errors
        /// When they are not of the same stream.
        pub fn reunite(self, mut other: OwnedWriteHalf) -> std::result::Result<TcpStream, ReuniteError> {
            if !Arc::ptr_eq(&self.0, &other.stream) {
                return Err(ReuniteError(self, other));
            }
            other.closes = false;
            drop(other);
            Ok(Arc::try_unwrap(self.0).expect("a stream has two halves"))
        }
    }

    impl OwnedWriteHalf {
        /// Puts the halves together again.
        ///
        /// # Errors
        /// When they are not of the same stream.
        pub fn reunite(self, other: OwnedReadHalf) -> std::result::Result<TcpStream, ReuniteError> {
            other.reunite(self)
        }

        /// Drops the half without ending the stream.
        pub fn forget(mut self) {
            self.closes = false;
        }
    }

    macro_rules! have_their_direction {
        ($($read:ty, $write:ty: $stream:tt);*) => {$(
            impl $read {
                /// See [`TcpStream::readable`].
                pub async fn readable(&self) -> Result<()> {
                    self.0.readable().await
                }

                /// See [`TcpStream::try_read`].
                pub fn try_read(&self, bytes: &mut [u8]) -> Result<usize> {
                    self.0.try_read(bytes)
                }

                /// See [`TcpStream::peek`].
                pub async fn peek(&mut self, bytes: &mut [u8]) -> Result<usize> {
                    self.0.peek(bytes).await
                }
            }

            impl $write {
                /// See [`TcpStream::writable`].
                pub async fn writable(&self) -> Result<()> {
                    self.$stream.writable().await
                }

                /// See [`TcpStream::try_write`].
                pub fn try_write(&self, bytes: &[u8]) -> Result<usize> {
                    self.$stream.try_write(bytes)
                }
            }
        )*};
    }
    have_their_direction!(ReadHalf<'_>, WriteHalf<'_>: 0; OwnedReadHalf, OwnedWriteHalf: stream);

    macro_rules! have_addresses {
        ($($kind:ty: $stream:tt),*) => {$(
            impl $kind {
                /// The address at this end.
                pub fn local_addr(&self) -> Result<SocketAddr> {
                    self.$stream.local_addr()
                }

                /// The address at the other end.
                pub fn peer_addr(&self) -> Result<SocketAddr> {
                    self.$stream.peer_addr()
                }
            }
        )*};
    }
    have_addresses!(ReadHalf<'_>: 0, WriteHalf<'_>: 0, OwnedReadHalf: 0, OwnedWriteHalf: stream);
}
