//! The iterative model: serves one connection at a time, while all others wait in the backlog. Provided code.

use super::{House, accept_each, session};
use std::io;
use std::net::TcpListener;

/// Serves connections one at a time, until the shutdown flag `house.stop` is set.
///
/// # Errors
/// Fails if the listener becomes unusable.
pub fn serve(listener: &TcpListener, house: &House) -> io::Result<()> {
    accept_each(listener, house, |stream, peer| session::attend(stream, peer, house))
}
