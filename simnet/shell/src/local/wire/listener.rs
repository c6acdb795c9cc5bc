//! A TCP listener whose address is free as soon as it is dropped.

use socket2::SockRef;
use std::net::Shutdown;
use std::ops::Deref;
use tokio::net::TcpListener;

/// A [`TcpListener`] that stops listening when it is dropped.
///
/// Closing a socket is not enough. A child process that another thread is starting has a copy of it until the child
/// executes its program, and that copy would keep the address.
#[derive(Debug)]
pub struct Listener(pub TcpListener);

impl Deref for Listener {
    type Target = TcpListener;

    fn deref(&self) -> &TcpListener {
        &self.0
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // Linux stops listening on every copy. Other systems, such as macOS, return an error.
        let _ = SockRef::from(&self.0).shutdown(Shutdown::Both);
    }
}
