//! A client's blocking TCP connection to a ZooKeeper server. Provided code.

use crate::front::wire;
use crate::message::{Granted, Handshake};
use crate::request::Request;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The timeout for connecting, for the handshake, and for closing a session.
pub(super) const IO_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection on which one thread receives, and any thread may send.
pub(super) struct Connection {
    stream: TcpStream,
    /// Keeps a ping from being written into the middle of a large request.
    write_lock: Mutex<()>,
}

impl Connection {
    /// Connects to `server`, and sends `handshake`. Returns `None` if the server replies that the session has expired.
    pub fn open(server: &str, handshake: &Handshake) -> io::Result<Option<(Self, Granted)>> {
        let opened = connect(server).and_then(|stream| Self::shake_hands(stream, handshake));
        opened.map_err(|error| io::Error::new(error.kind(), format!("{server}: {error}")))
    }

    fn shake_hands(mut stream: TcpStream, handshake: &Handshake) -> io::Result<Option<(Self, Granted)>> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        let mut bytes = Vec::new();
        wire::write_handshake(handshake, &mut bytes);
        stream.write_all(&bytes)?;

        let connection = Connection { stream, write_lock: Mutex::new(()) };
        let Ok(reply) = wire::read_granted(&connection.receive()?) else {
            let why = "the reply is not a ZooKeeper handshake; next: check the address and the port";
            return Err(io::Error::new(ErrorKind::InvalidData, why));
        };
        let Some(granted) = reply else { return Ok(None) };

        // The server answers every ping, so a connection that is silent for two thirds of the timeout is dead. The last
        // third remains for resuming the session on a new one.
        let session_timeout = Duration::from_millis(u64::from(granted.timeout_ms).max(1));
        connection.stream.set_read_timeout(Some(session_timeout * 2 / 3))?;
        connection.stream.set_write_timeout(Some(session_timeout))?;
        Ok(Some((connection, granted)))
    }

    /// Sends a request. A failure closes the connection, so that [`receive`](Self::receive) reports it.
    pub fn send(&self, xid: i32, request: &Request) {
        let mut bytes = Vec::new();
        wire::write_request(xid, request, &mut bytes);
        let _writing = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
        if (&self.stream).write_all(&bytes).is_err() {
            self.close();
        }
    }

    /// Returns the body of the next frame.
    pub fn receive(&self) -> io::Result<Vec<u8>> {
        let mut stream = &self.stream;
        let mut prefix = [0; 4];
        stream.read_exact(&mut prefix)?;
        let length = u64::try_from(i32::from_be_bytes(prefix)).map_err(|_| ErrorKind::InvalidData)?;

        // Let the buffer grow as bytes arrive, because the length field is untrusted.
        let mut body = Vec::new();
        stream.take(length).read_to_end(&mut body)?;
        if body.len() as u64 == length { Ok(body) } else { Err(ErrorKind::UnexpectedEof.into()) }
    }

    /// Closes the connection, which also interrupts the calls of other threads.
    pub fn close(&self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

/// Connects to the first address of `server` that accepts a connection.
fn connect(server: &str) -> io::Result<TcpStream> {
    let mut last_error = io::Error::new(ErrorKind::NotFound, "no such host");
    for address in server.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, IO_TIMEOUT) {
            Ok(stream) => return Ok(stream),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn silence_leaves_time_to_resume_the_session() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut server, _) = listener.accept().unwrap();
        let mut reply = Vec::new();
        wire::write_granted(
            Some(&Granted { session: 1, password: [0; 16], timeout_ms: 6_000 }),
            true,
            &mut reply,
        );
        server.write_all(&reply).unwrap();

        let handshake = Handshake::new(0, Duration::MAX, None);
        let (connection, _) = Connection::shake_hands(client, &handshake).unwrap().unwrap();

        assert_eq!(connection.stream.read_timeout().unwrap(), Some(Duration::from_secs(4)));
    }
}
