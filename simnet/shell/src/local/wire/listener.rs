//! Frees the address of a TCP listener even while the program starts a child process.

use socket2::SockRef;
use std::net::Shutdown;
use std::ops::Deref;
use tokio::net::TcpListener;

/// A [`TcpListener`] that stops listening when it is dropped.
///
/// Closing a socket is not enough. A child process that another thread is starting has a copy of it until the child
/// executes its program, and that copy would keep the address.
///
/// This works only on Linux. On macOS, for example, the address stays in use for that moment.
#[derive(Debug)]
pub struct ShutdownOnDrop(pub TcpListener);

impl Deref for ShutdownOnDrop {
    type Target = TcpListener;

    fn deref(&self) -> &TcpListener {
        &self.0
    }
}

impl Drop for ShutdownOnDrop {
    fn drop(&mut self) {
        let _ = SockRef::from(&self.0).shutdown(Shutdown::Both);
    }
}
