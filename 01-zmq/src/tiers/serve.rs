//! A tier's event loop: a ROUTER for its clients, and one DEALER per server of the next tier. Provided code.

use super::flight::InFlight;
use super::tier::{Refused, Step, Tier, refusal};
use crate::attach;
use crate::endpoint::EndpointError;
use crate::envelope::{Envelope, Frames};
use crate::reconnect::{Arrival, Away, Dealer};
use crate::relay::Inbound;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use zeromq::{RouterSocket, Socket, SocketRecv, SocketSend};

/// The maximum number of requests that are being processed here or are in flight to the next tier. Further
/// ones wait at their clients.
const MAX_IN_FLIGHT: usize = 1000;
/// After this long, an unanswered request stops counting toward the limit. A later reply is still forwarded.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The configuration of a tier's [`Server`].
#[derive(Debug, Clone)]
pub struct Settings {
    /// The name that is prepended to each request.
    pub name: String,
    /// The endpoint to listen on.
    pub listen: String,
    /// The endpoints of the next tier's servers. Empty for the last tier.
    pub next: Vec<String>,
    /// The processing time of a request in this tier.
    pub work: Duration,
    /// The timeout for the first connection to each server of the next tier.
    pub patience: Duration,
}

/// An event that a tier reports to its caller. Servers of the next tier are identified by their index.
#[derive(Debug)]
pub enum Event {
    /// A request with this text was forwarded to a server of the next tier.
    Forwarded(usize, String),
    /// This tier, which is the last, answered a request with this text.
    Answered(String),
    /// A reply with this text was passed back toward the client.
    Replied(String),
    /// A request was rejected. The client got an error reply if the request had return addresses.
    Refused(Refused),
    /// A reply was dropped, because its client has disconnected.
    NobodyAsks,
    /// The connection to a server of the next tier was lost.
    Lost(usize),
    /// The connection to a server of the next tier was reestablished.
    Back(usize),
}

/// A message to the event loop from the task that handles the connection to one server of the next tier.
#[derive(Debug, PartialEq)]
enum Downstream {
    Arrival(usize, Arrival),
    /// The request could not be sent, and should go to another server.
    Away(usize, Frames),
}

/// One server of a tier, bound and connected.
pub struct Server {
    front: RouterSocket,
    inbound: Inbound,
    settings: Settings,
    next: Vec<Dealer>,
}

impl Server {
    /// Connects to the servers of the next tier, then listens.
    ///
    /// # Errors
    /// Fails if one of them does not respond, or if the endpoint is invalid or in use.
    pub async fn bind(settings: Settings) -> Result<Self, EndpointError> {
        let mut next = Vec::new();
        for endpoint in &settings.next {
            next.push(Dealer::connect(endpoint, settings.patience).await?);
        }
        let mut front = RouterSocket::new();
        let inbound = Inbound::open(&settings.listen, &mut front).await?;
        Ok(Server { front, inbound, settings, next })
    }

    /// Returns the endpoint that the server listens on.
    pub fn endpoint(&self) -> &str {
        &self.inbound.address
    }

    /// Serves requests until the future is dropped.
    ///
    /// This loop drains the channel that the DEALER tasks fill, so blocking on one of their channels could
    /// deadlock. It therefore reads no more requests than those channels can hold. Further requests wait at
    /// the clients (backpressure).
    pub async fn serve(self, mut observe: impl FnMut(Event)) {
        let Server { mut front, settings, next, inbound: _inbound } = self;
        let mut tier = Tier::new(&settings.name, next.len());
        let start = Instant::now();
        let mut flight = InFlight::new(next.len(), REQUEST_TIMEOUT);

        // Dropping the `JoinSet` aborts its tasks, so none outlives this future.
        let mut tasks = JoinSet::new();
        let (events, mut downstream) = channel(MAX_IN_FLIGHT);
        let mut queues = Vec::new();
        for (number, dealer) in next.into_iter().enumerate() {
            let (queue, requests) = channel(MAX_IN_FLIGHT);
            tasks.spawn(link(number, dealer, requests, events.clone()));
            queues.push(queue);
        }

        let mut working = FuturesUnordered::new();
        loop {
            let has_room = flight.count(start.elapsed()) + working.len() < MAX_IN_FLIGHT;
            // This is zero if no request is in flight.
            let expiry = flight.next_given_up().unwrap_or_default();
            // A branch either produces the next step for a request, or handles its event and continues the loop.
            let step = tokio::select! {
                asked = front.recv(), if has_room => match asked {
                    Ok(message) if settings.work.is_zero() => tier.request(attach::frames(message)),
                    Ok(message) => {
                        working.push(work(settings.work, attach::frames(message)));
                        continue;
                    }
                    Err(_) => continue,
                },
                // Wake up when the oldest request expires, because that frees a slot.
                () = sleep_until(start + expiry), if !has_room && !expiry.is_zero() => continue,
                // After a task's panic, its requests would never get a reply. Only the runtime's shutdown cancels one.
                Some(Err(error)) = tasks.join_next() => match error.try_into_panic() {
                    Ok(panic) => std::panic::resume_unwind(panic),
                    Err(_) => return,
                },
                Some(request) = working.next() => tier.request(request),
                Some(event) = downstream.recv() => match event {
                    Downstream::Arrival(number, Arrival::Message(reply)) => {
                        flight.ended(number);
                        let text = last_frame_text(&reply);
                        let sent = front.send(attach::message(reply)).await;
                        observe(if sent.is_ok() { Event::Replied(text) } else { Event::NobodyAsks });
                        continue;
                    }
                    Downstream::Arrival(number, Arrival::Lost) => {
                        tier.next.lost(number);
                        flight.lost(number);
                        observe(Event::Lost(number));
                        continue;
                    }
                    Downstream::Arrival(number, Arrival::Back) => {
                        tier.next.back(number);
                        observe(Event::Back(number));
                        continue;
                    }
                    Downstream::Away(number, frames) => {
                        tier.next.lost(number);
                        flight.ended(number);
                        tier.again(frames)
                    }
                },
            };

            match step {
                Ok(Step::Reply(frames)) => {
                    let text = last_frame_text(&frames);
                    let sent = front.send(attach::message(frames)).await;
                    observe(if sent.is_ok() { Event::Answered(text) } else { Event::NobodyAsks });
                }
                Ok(Step::Forward(to, frames)) => {
                    let text = last_frame_text(&frames);
                    match enqueue(&queues[to], to, frames) {
                        Ok(()) => {
                            flight.sent(to, start.elapsed());
                            observe(Event::Forwarded(to, text));
                        }
                        Err((why, frames)) => {
                            let _ = front.send(attach::message(frames)).await;
                            observe(Event::Refused(why));
                        }
                    }
                }
                Ok(Step::Refuse(why, frames)) => {
                    let _ = front.send(attach::message(frames)).await;
                    observe(Event::Refused(why));
                }
                Err(why) => observe(Event::Refused(why.into())),
            }
        }
    }
}

/// Queues a request for the task of server `to`. Expired requests no longer count toward the limit but may
/// still fill the channel, in which case this returns the error reply.
fn enqueue(queue: &Sender<Frames>, to: usize, request: Frames) -> Result<(), (Refused, Frames)> {
    let Err(full) = queue.try_send(request) else { return Ok(()) };
    let why = Refused::TakesNoMore { next: to };
    let request = Envelope::open(full.into_inner()).expect("a forwarded request has an envelope");
    let reply = refusal(request, &why);
    Err((why, reply))
}

/// Simulates processing: returns the request after `time`.
async fn work(time: Duration, request: Frames) -> Frames {
    sleep(time).await;
    request
}

/// Owns the DEALER for one server: sends the queued requests, and reports everything that arrives.
async fn link(number: usize, mut dealer: Dealer, mut requests: Receiver<Frames>, events: Sender<Downstream>) {
    loop {
        let event = tokio::select! {
            // Receive first, because the dealer reports a disconnection only after the replies before it, and until
            // then it accepts requests that are lost.
            biased;
            arrival = dealer.recv() => Downstream::Arrival(number, arrival),
            request = requests.recv() => match request {
                None => return,
                Some(frames) => match dealer.send(frames).await {
                    Ok(()) => continue,
                    Err(Away(frames)) => Downstream::Away(number, frames),
                },
            },
        };
        if events.send(event).await.is_err() {
            return;
        }
    }
}

fn last_frame_text(frames: &Frames) -> String {
    frames.last().map(|text| String::from_utf8_lossy(text).into_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet::local::zmtp::handshake;
    use simnet::test_kit::TIMEOUT;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    /// Returns a dealer whose server has sent `count` replies and closed the connection.
    async fn dealer_with_unread_replies(count: usize) -> Dealer {
        const REPLY_FRAME: &[u8] = b"\0\x05reply";
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = listener.local_addr().unwrap().to_string();
        let accepting = async {
            let (mut server, _) = listener.accept().await.unwrap();
            server.write_all(&handshake("ROUTER")).await.unwrap();
            server
        };
        let (dealer, mut server) = tokio::join!(Dealer::connect(&endpoint, TIMEOUT), accepting);

        server.write_all(&REPLY_FRAME.repeat(count)).await.unwrap();
        server.shutdown().await.unwrap();
        // The relay closes this connection and its connection to the socket in one step of this single thread.
        timeout(TIMEOUT, server.read_to_end(&mut Vec::new())).await.unwrap().unwrap();
        dealer.unwrap()
    }

    #[tokio::test]
    #[ignore = "needs the finished lab"]
    async fn request_for_a_closed_server_is_returned_after_its_replies() {
        const REPLY_COUNT: usize = 20;
        let dealer = dealer_with_unread_replies(REPLY_COUNT).await;
        let (queue, requests) = channel(1);
        let (events, mut downstream) = channel(MAX_IN_FLIGHT);
        let request = vec![b"request".to_vec()];
        queue.try_send(request.clone()).unwrap();

        tokio::spawn(link(0, dealer, requests, events));

        let mut next_event = async || {
            timeout(TIMEOUT, downstream.recv()).await.expect("the link should report another event").unwrap()
        };
        for _ in 0..REPLY_COUNT {
            assert_eq!(next_event().await, Downstream::Arrival(0, Arrival::Message(vec![b"reply".to_vec()])));
        }
        assert_eq!(next_event().await, Downstream::Arrival(0, Arrival::Lost));
        assert_eq!(next_event().await, Downstream::Away(0, request));
    }

    #[test]
    #[ignore = "needs the finished lab"]
    fn full_queue_gives_the_client_an_error_reply() {
        let sealed = |text: &str| Envelope { path: vec![b"id".into()], body: vec![text.into()] }.seal();
        let (queue, mut requests) = channel(1);
        assert_eq!(enqueue(&queue, 3, sealed("first")), Ok(()));
        let why = Refused::TakesNoMore { next: 3 };
        let reply = sealed(&format!("error: {why}"));
        assert_eq!(enqueue(&queue, 3, sealed("second")), Err((why, reply)));
        assert_eq!(requests.try_recv(), Ok(sealed("first")));
        assert_eq!(enqueue(&queue, 3, sealed("third")), Ok(()), "the channel has capacity again");
    }
}
