//! A common interface for TCP and Unix socket connections. Provided code.

use super::watched::WatchedStream;
use crate::endpoint::{EndpointError, endpoint, listen_ipc};
use simnet::local::ShutdownOnDrop;
use simnet::local::address::listen_ip;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream, lookup_host};
use tokio::time::timeout;
use zeromq::{Endpoint, Host};

/// A byte stream over either transport.
pub trait Wire: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Wire for T {}

/// A listener for either transport.
#[derive(Debug)]
pub enum Listener {
    /// A TCP listener.
    Tcp(ShutdownOnDrop),
    /// A Unix socket listener, whose file is removed when it is dropped.
    Ipc(UnixListener, PathBuf),
}

impl Drop for Listener {
    fn drop(&mut self) {
        if let Listener::Ipc(_, path) = self {
            let _ = std::fs::remove_file(path);
        }
    }
}

impl Listener {
    /// Listens on the address `text`. Also returns the endpoint that peers connect to.
    ///
    /// # Errors
    /// Fails if the address is invalid or in use, or if the operating system rejects it.
    pub async fn open(text: &str) -> Result<(Self, String), EndpointError> {
        let endpoint = endpoint(text, None)?;
        Self::bind(&endpoint).await.map_err(|error| EndpointError::Busy(endpoint, error))
    }

    /// Listens on a full endpoint. Also returns the actual endpoint, in case the port is 0 or the host is
    /// [a name](simnet::local::address).
    ///
    /// # Errors
    /// Fails if the endpoint is in use or names a network interface, or if the operating system rejects it.
    pub async fn bind(endpoint: &str) -> io::Result<(Self, String)> {
        match endpoint.parse() {
            Ok(Endpoint::Tcp(host, port)) => {
                let listener = TcpListener::bind((listen_ip(&host.to_string())?, port)).await?;
                let address = address_of(listener.local_addr()?);
                Ok((Listener::Tcp(ShutdownOnDrop(listener)), address))
            }
            Ok(Endpoint::Ipc(Some(path))) => {
                let listener = listen_ipc(&path)?;
                listener.set_nonblocking(true)?;
                Ok((Listener::Ipc(UnixListener::from_std(listener)?, path), endpoint.to_string()))
            }
            _ => Err(no_endpoint()),
        }
    }

    /// Accepts the next connection, and returns it with the peer's address.
    ///
    /// # Errors
    /// Fails on an operating system error, such as running out of file descriptors.
    pub async fn accept(&self) -> io::Result<(Box<dyn Wire>, String)> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                Ok((Box::new(WatchedStream::new(stream)), address_of(from)))
            }
            Listener::Ipc(listener, _) => Ok((Box::new(listener.accept().await?.0), "ipc://".to_string())),
        }
    }
}

/// Makes one attempt to connect to an endpoint.
///
/// # Errors
/// Fails if no program listens there.
pub async fn dial(endpoint: &str) -> io::Result<Box<dyn Wire>> {
    dial_within(endpoint, Duration::MAX).await
}

/// Like [`dial`], but gives up on each of the host's addresses after `limit`. Looking up its name may take longer.
pub(super) async fn dial_within(endpoint: &str, limit: Duration) -> io::Result<Box<dyn Wire>> {
    match endpoint.parse() {
        Ok(Endpoint::Tcp(host, port)) => {
            let mut last_error = io::Error::new(ErrorKind::InvalidInput, "the host has no address");
            for address in lookup_host((host.to_string(), port)).await? {
                match timeout(limit, TcpStream::connect(address)).await {
                    Ok(Ok(stream)) => return Ok(Box::new(WatchedStream::new(stream))),
                    Ok(Err(error)) => last_error = error,
                    Err(elapsed) => last_error = elapsed.into(),
                }
            }
            Err(last_error)
        }
        Ok(Endpoint::Ipc(Some(path))) => Ok(Box::new(UnixStream::connect(path).await?)),
        _ => Err(no_endpoint()),
    }
}

fn no_endpoint() -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, "expected tcp:// or ipc://")
}

pub(super) fn address_of(address: SocketAddr) -> String {
    Endpoint::Tcp(Host::from(address.ip()), address.port()).to_string()
}
