//! Connections over TCP and over a path, treated alike. A shell.

use crate::endpoint::{EndpointError, endpoint, listen_ipc};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::PathBuf;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use zeromq::{Endpoint, Host};

/// A connection.
pub trait Wire: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Wire for T {}

/// A listener for connections.
#[derive(Debug)]
pub enum Listener {
    /// At a port.
    Tcp(TcpListener),
    /// At a path, which is removed with the listener.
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
    /// Listens at the address `text`, and returns the address that peers connect to.
    ///
    /// # Errors
    /// When the text is no address, another program listens there, or the system refuses.
    pub async fn open(text: &str) -> Result<(Self, String), EndpointError> {
        let endpoint = endpoint(text, None)?;
        Self::bind(&endpoint).await.map_err(|error| EndpointError::Busy(endpoint, error))
    }

    /// Listens at an endpoint, and returns its address: with port 0 the system chooses.
    ///
    /// # Errors
    /// When another program listens there, or the system refuses.
    pub async fn bind(endpoint: &str) -> io::Result<(Self, String)> {
        match endpoint.parse() {
            Ok(Endpoint::Tcp(host, port)) => {
                let listener = TcpListener::bind((host.to_string().as_str(), port)).await?;
                let address = address_of(listener.local_addr()?);
                Ok((Listener::Tcp(listener), address))
            }
            Ok(Endpoint::Ipc(Some(path))) => {
                let listener = listen_ipc(&path)?;
                listener.set_nonblocking(true)?;
                Ok((Listener::Ipc(UnixListener::from_std(listener)?, path), endpoint.to_string()))
            }
            _ => Err(no_endpoint()),
        }
    }

    /// The next connection, and the address it comes from.
    ///
    /// # Errors
    /// When the system refuses, for example without free file descriptors. The connection still waits.
    pub async fn accept(&self) -> io::Result<(Box<dyn Wire>, String)> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                let _ = stream.set_nodelay(true);
                Ok((Box::new(stream), address_of(from)))
            }
            Listener::Ipc(listener, _) => Ok((Box::new(listener.accept().await?.0), "ipc://".to_string())),
        }
    }
}

/// Connects to an endpoint.
///
/// # Errors
/// When no program answers there.
pub async fn dial(endpoint: &str) -> io::Result<Box<dyn Wire>> {
    match endpoint.parse() {
        Ok(Endpoint::Tcp(host, port)) => {
            let stream = TcpStream::connect((host.to_string().as_str(), port)).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream))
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
