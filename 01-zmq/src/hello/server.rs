//! The server: one REP socket serves any number of clients, one request at a time.

use super::answer::answer;
use std::time::Duration;
use tokio::time::sleep;
use zeromq::{RepSocket, SocketRecv, SocketSend, ZmqMessage};

/// An event that the server reports to its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// This reply was sent.
    Answered(String),
    /// The reply could not be sent, because the client has disconnected. Holds the socket's error.
    Gone(String),
    /// Receiving failed, for example because a peer does not speak ZMTP. The server continues.
    Malformed(String),
}

/// Serves requests forever. Each takes `service_time`, and requests that arrive meanwhile wait.
///
/// Every request, valid or not, gets exactly one reply: the result of [`answer`]. After sending it, the
/// server passes [`Event::Answered`] to `observe`. If sending fails, it passes [`Event::Gone`] instead and
/// continues.
pub async fn serve(socket: &mut RepSocket, service_time: Duration, mut observe: impl FnMut(Event)) -> ! {
    loop {
        let request = match socket.recv().await {
            Ok(request) => request,
            Err(error) => {
                observe(Event::Malformed(error.to_string()));
                continue;
            }
        };
        sleep(service_time).await;
        let frames: Vec<&[u8]> = request.iter().map(|frame| &frame[..]).collect();
        // solution: begin — Part A: send one reply per request
        let reply = answer(&frames);
        match socket.send(ZmqMessage::from(reply.as_str())).await {
            Ok(()) => observe(Event::Answered(reply)),
            Err(error) => observe(Event::Gone(error.to_string())),
        }
        // solution: end
    }
}
