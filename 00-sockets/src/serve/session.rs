//! Serves one connection with blocking I/O. The iterative and the threaded server both use this code.

use super::{Ending, Event, House};
use crate::deadline::Until;
use crate::message::Reply;
use crate::socket_options::unless_closed;
use crate::stream::{self, StreamError};
use std::io::{self, Read};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

/// The maximum number of bytes to discard from a rejected client before closing the connection anyway.
const MAX_DISCARDED_BYTES: u64 = 1 << 20;

/// Sets the socket's timeouts, runs the [`session`], and reports how the connection ended.
pub fn attend(mut stream: TcpStream, peer: SocketAddr, house: &House) {
    let result = match unless_closed(configure(&stream, house.settings.patience)) {
        Ok(()) => session(&mut stream, peer, house),
        Err(error) => Err(error.into()),
    };
    if let Err(StreamError::TooLong(_)) = result {
        lingering_close(&stream, house.settings.patience);
    }
    house.tell(Event::Closed(peer, Ending::of(&result)));
}

/// Sets the socket options of an accepted connection.
fn configure(stream: &TcpStream, timeout: Duration) -> io::Result<()> {
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    // Each reply is written in one call, so Nagle's algorithm could only delay it.
    stream.set_nodelay(true)
}

/// Answers each request once and in order, and returns `Ok(())` at EOF between two frames.
///
/// For each request, it writes the frame that [`House::answer`] returns, and reports [`Event::Answered`]. A
/// client that half-closes after its last request still gets every reply. Payloads are limited to
/// `house.settings.longest_frame`.
///
/// Every frame within that limit is a request, even an empty one. It is passed to [`House::answer`] once, and
/// is reported as answered even if it needs no reply.
///
/// # Errors
/// Returns any error from reading or writing. Before it returns `TooLong`, it sends the client a framed
/// [`Reply::Malformed`] with that error's text.
pub fn session(stream: &mut TcpStream, peer: SocketAddr, house: &House) -> Result<(), StreamError> {
    // solution: begin — Part B: serve a connection until EOF
    loop {
        match stream::read_frame(stream, house.settings.longest_frame) {
            Ok(None) => return Ok(()),
            Ok(Some(payload)) => {
                stream::write_full(stream, &house.answer(&payload))?;
                house.tell(Event::Answered(peer));
            }
            Err(StreamError::TooLong(why)) => {
                stream::write_frame(stream, &Reply::Malformed(why.to_string()).to_bytes())?;
                return Err(why.into());
            }
            Err(error) => return Err(error),
        }
    }
    // solution: end
}

/// Performs a lingering close, so that a rejected client can still read the error reply.
///
/// Closing a socket with unread bytes sends a reset (RFC 1122, §4.2.2.13), which fails the client's writes
/// and may destroy the reply. This function therefore shuts down only the sending side, and discards input
/// until EOF. It reads at most `MAX_DISCARDED_BYTES`, and reads through `rest` so that one deadline covers
/// all reads.
fn lingering_close(stream: &TcpStream, timeout: Duration) {
    let rest = Until::new(stream, timeout);
    let discard = || -> io::Result<u64> {
        // solution: begin — Part C: perform a lingering close
        stream.shutdown(Shutdown::Write)?;
        io::copy(&mut rest.take(MAX_DISCARDED_BYTES), &mut io::sink())
        // solution: end
    };
    // An error means that the client disconnected or the deadline passed. Either way, the socket can be
    // closed.
    let _ = discard();
}
