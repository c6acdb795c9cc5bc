//! The async model: one tokio task per connection.
//!
//! The code reads like the blocking session, but the compiler turns it into a state machine like the one that
//! [`poll`](super::poll) implements by hand.

use super::{Ending, Event, House, not_accepted};
use crate::frame::{self, Decoder, TooLong};
use crate::message::Reply;
use crate::socket_options::unless_closed;
// In the tests of src/storms.rs, the sockets and timers of this file are simulated.
#[cfg(all(test, feature = "storms"))]
use simnet::tokio;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// The maximum number of bytes per `read`.
const READ_BUFFER_BYTES: usize = 16 * 1024;

/// The maximum number of bytes to discard from a rejected client before closing the connection anyway.
const MAX_DISCARDED_BYTES: u64 = 1 << 20;

/// Serves connections on a new single-threaded runtime until the shutdown flag `house.stop` is set.
///
/// # Errors
/// Fails if the listener becomes unusable or the runtime cannot start.
pub fn serve(listener: std::net::TcpListener, house: &House) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = TcpListener::from_std(listener)?;
        loop {
            match listener.accept().await {
                Ok(_) if house.is_closing() => return Ok(()),
                Ok((stream, peer)) => {
                    house.tell(Event::Accepted(peer));
                    tokio::spawn(attend(stream, peer, house.clone()));
                }
                Err(error) => sleep(not_accepted(error, house)?).await,
            }
        }
    })
}

/// Serves a connection until it closes, and reports how it ended.
pub(crate) async fn attend(mut stream: TcpStream, peer: SocketAddr, house: House) {
    let ending = match unless_closed(stream.set_nodelay(true)) {
        Ok(()) => match session(&mut stream, peer, &house).await {
            Ok(()) => Ending::Done,
            Err(ending) => ending,
        },
        Err(error) => Ending::Gone(error.to_string()),
    };
    house.tell(Event::Closed(peer, ending));
}

/// Answers each request once and in order with [`House::answer`], and reports [`Event::Answered`] for each.
///
/// Every frame within the limit is a request, even an empty one. It is passed to [`House::answer`] once, and
/// is reported as answered even if it needs no reply.
///
/// All pending replies must be written before the next read. This provides backpressure, and it ensures that
/// a client that half-closes gets every reply. Every read and write must go through `with_timeout`.
/// Each read gets the whole `idle_timeout`, because a client that sends a request slowly is not idle.
///
/// | event | result |
/// |---|---|
/// | EOF between frames | `Ok(())` |
/// | EOF inside a frame | `Err(Ending::Gone(..))` |
/// | a frame that is too long | `Err` with the result of `reject`, which takes the unsent replies and `idle_timeout` |
/// | a timeout or an I/O error | the error from `with_timeout` |
async fn session(stream: &mut TcpStream, peer: SocketAddr, house: &House) -> Result<(), Ending> {
    let idle_timeout = house.settings.patience;
    let mut decoder = Decoder::new(house.settings.longest_frame);
    let mut buffer = vec![0; READ_BUFFER_BYTES];
    let mut replies: Vec<u8> = Vec::new();
    // solution: begin — Part B: serve a connection asynchronously
    loop {
        loop {
            match decoder.next_frame() {
                Ok(Some(payload)) => {
                    replies.extend(house.answer(&payload));
                    house.tell(Event::Answered(peer));
                }
                Ok(None) => break,
                Err(why) => return Err(reject(stream, replies, why, idle_timeout).await),
            }
        }
        with_timeout(idle_timeout, stream.write_all(&replies)).await?;
        replies.clear();
        match with_timeout(idle_timeout, stream.read(&mut buffer)).await? {
            0 if decoder.is_between_frames() => return Ok(()),
            0 => return Err(Ending::Gone("the stream ended within a frame".to_string())),
            count => decoder.push(&buffer[..count]),
        }
    }
    // solution: end
}

/// Awaits `work`. A timeout becomes [`Ending::Silent`], and an I/O error becomes [`Ending::Gone`].
async fn with_timeout<T>(
    idle_timeout: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, Ending> {
    match timeout(idle_timeout, work).await {
        Ok(Ok(done)) => Ok(done),
        Ok(Err(error)) => Err(Ending::Gone(error.to_string())),
        Err(_) => Err(Ending::Silent),
    }
}

/// Sends the pending `replies` and an error reply, and then performs a lingering close so that the client can
/// read them.
async fn reject(
    stream: &mut TcpStream,
    mut replies: Vec<u8>,
    why: TooLong,
    idle_timeout: Duration,
) -> Ending {
    frame::encode(&Reply::Malformed(why.to_string()).to_bytes(), &mut replies);
    let linger = async {
        stream.write_all(&replies).await?;
        stream.shutdown().await?;
        // Closing with unread bytes sends a reset, which could destroy the error reply.
        tokio::io::copy(&mut stream.take(MAX_DISCARDED_BYTES), &mut tokio::io::sink()).await
    };
    let _ = with_timeout(idle_timeout, linger).await;
    Ending::Refused(why.to_string())
}
