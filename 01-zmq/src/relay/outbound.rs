//! The outbound relay, which sits between a connecting socket and its peer, which validates what the
//! peer sends. It normally ends with its connection, but the relay of a SUB or XSUB lives as long as the
//! socket, because those reconnect by themselves. Provided code.

use super::lengths::GateError;
use super::redial::{ATTEMPT_TIMEOUT, Backend, backend_freed, redial, socket_dropped};
use super::wire::{Listener, Wire, dial_within};
use super::{RETRY_DELAY, Rules, SocketKind, closed, relay, serve};
use crate::endpoint::{EndpointError, endpoint, is_unreachable_for_now, retry_connect};
use crate::linger::Lingering;
use simnet::text::warn;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use zeromq::{Socket, SocketType, ZmqError};

/// The timeout of each attempt of [`reach`]. It allows for a slow link, but keeps TCP from backing off for a minute during a cut.
const REACH_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

/// A handle to the outbound relay of a connected socket. The relay keeps running if this is dropped.
#[derive(Debug)]
pub struct Outbound {
    /// Completes when the relay's task ends and drops the sender.
    ends: oneshot::Receiver<!>,
    closing: watch::Sender<bool>,
}

impl Outbound {
    /// Waits until the connection has closed. For a SUB or XSUB, which reconnects, waits until the socket is
    /// dropped. For a DEALER or ROUTER, keep a call of `recv` pending, because the connection closes only when the
    /// socket has read the end of the stream.
    pub async fn ended(&mut self) {
        let _ = (&mut self.ends).await;
    }

    /// Waits until everything that the socket sent has been forwarded, or the connection has closed. Drop the
    /// socket first.
    ///
    /// # Errors
    /// Fails if that takes longer than `bound`.
    pub async fn finish(self, bound: Duration) -> Result<(), Lingering> {
        self.closing.send_replace(true);
        match timeout(bound, self.ends).await {
            Ok(_) => Ok(()),
            Err(_) => Err(Lingering(bound)),
        }
    }
}

/// Connects `socket` like [`endpoint::connect`](crate::endpoint::connect), but through an in-process relay
/// that validates what the peer sends. A program that exits right after sending must
/// [finish](Outbound::finish) the relay first.
///
/// A SUB or XSUB keeps dialing an absent peer until the socket is dropped, and `zeromq` cannot disconnect from a single
/// peer. If peers come and go, give each its own socket.
///
/// # Errors
/// Fails if the address is invalid, no peer responds within `timeout`, or the peer is incompatible with this
/// socket type.
pub async fn connect(
    socket: &mut impl Socket,
    text: &str,
    timeout: Duration,
) -> Result<Outbound, EndpointError> {
    let peer = endpoint(text, None)?;
    let (rules, mut rejections) = rules_for(&peer);
    let trying = retry_connect(socket, &peer, timeout, |socket, peer| {
        let rules = rules.clone();
        Box::pin(async move { start_relay(socket, reach(peer).await?, peer, rules).await })
    });
    tokio::select! {
        biased;
        Some(why) = rejections.recv() => Err(EndpointError::Stranger(peer.clone(), why.to_string())),
        ended = trying => ended,
    }
}

/// Makes one brief attempt to [`connect`]. The peer may be a process that is exiting and will never respond.
pub(crate) async fn try_connect(socket: &mut impl Socket, text: &str) -> Option<Outbound> {
    let peer = endpoint(text, None).ok()?;
    let wire = dial_within(&peer, ATTEMPT_TIMEOUT).await.ok()?;
    let (rules, _rejections) = rules_for(&peer);
    timeout(ATTEMPT_TIMEOUT, start_relay(socket, wire, &peer, rules)).await.ok()?.ok()
}

/// Returns the rules of a relay to `peer`, and a receiver of the reasons for which it rejects that peer. Once the
/// receiver is dropped, they go to standard error.
fn rules_for(peer: &str) -> (Rules, mpsc::UnboundedReceiver<GateError>) {
    let (sender, rejections) = mpsc::unbounded_channel();
    let peer = peer.to_string();
    let on_disconnect = move |why: GateError| {
        if let Err(mpsc::error::SendError(why)) = sender.send(why) {
            warn(format_args!("disconnected from {peer}: {why}"));
        }
    };
    (Rules { sent_away: Arc::new(on_disconnect), stalled: None, ..Rules::default() }, rejections)
}

/// Starts a relay on a loopback port for `wire`, which leads to `peer`, and connects `socket` to the relay.
async fn start_relay(
    socket: &mut impl Socket,
    wire: Box<dyn Wire>,
    peer: &str,
    rules: Rules,
) -> Result<Outbound, ZmqError> {
    let (listener, inside) = Listener::bind("tcp://127.0.0.1:0").await?;
    let (running, ends) = oneshot::channel();
    let (closing, mut close_signal) = watch::channel(false);
    let peer = peer.to_string();
    let backend = Arc::downgrade(&socket.backend());
    let socket_type = socket.backend().socket_type();
    let kind = match socket_type {
        SocketType::DEALER | SocketType::ROUTER => SocketKind::DealerOrRouter,
        _ => SocketKind::Connecting,
    };

    // Dropping the `JoinSet` aborts the relay's task, unless the attempt succeeds and detaches it.
    let mut relaying = JoinSet::new();
    relaying.spawn(async move {
        // This sender is dropped when the task ends, which completes `Outbound::ends`.
        let _running: oneshot::Sender<!> = running;
        if matches!(socket_type, SocketType::SUB | SocketType::XSUB) {
            // These sockets reconnect, so the relay accepts until it is closed or the socket is dropped.
            let closing = close_signal.clone();
            let end = closed(&mut close_signal);
            keep_for(Some(backend), listener, wire, peer, rules, closing, end).await;
        } else if let Ok((socket, _)) = listener.accept().await {
            drop(listener);
            relay(wire, socket, &rules, close_signal, kind).await;
        }
    });
    socket.connect(&inside).await?;
    relaying.detach_all();
    Ok(Outbound { ends, closing })
}

/// Relays each connection from a reconnecting socket to `peer`, until `end` completes. `first` is the
/// existing connection to the peer.
///
/// `zeromq` doubles its delay after each failed attempt, up to 30 s. So while the peer is absent, the relay keeps the
/// socket's attempt waiting, and dials the peer itself.
pub async fn keep(
    listener: Listener,
    first: Box<dyn Wire>,
    peer: String,
    rules: Rules,
    closing: watch::Receiver<bool>,
    end: impl Future<Output = ()>,
) {
    keep_for(None, listener, first, peer, rules, closing, end).await;
}

/// Like [`keep`], but also ends when the socket with this `backend` is dropped.
async fn keep_for(
    backend: Option<Backend>,
    listener: Listener,
    first: Box<dyn Wire>,
    peer: String,
    rules: Rules,
    closing: watch::Receiver<bool>,
    end: impl Future<Output = ()>,
) {
    let (end_sender, end_signal) = watch::channel(false);
    let connection_ended = Arc::new(Notify::new());
    let end = async {
        tokio::select! {
            () = end => {}
            () = backend_freed(backend.as_ref(), &connection_ended) => {}
        }
        end_sender.send_replace(true);
    };

    let mut first = Some(first);
    serve(listener, end, &rules, |socket, _| {
        let first = first.take();
        let backend = backend.clone();
        let peer = peer.clone();
        let rules = rules.clone();
        let closing = closing.clone();
        let mut end_signal = end_signal.clone();
        let connection_ended = connection_ended.clone();
        async move {
            let wire = match first {
                Some(wire) => wire,
                None => tokio::select! {
                    biased;
                    () = socket_dropped(backend) => return,
                    () = closed(&mut end_signal) => return,
                    wire = redial(&peer) => wire,
                },
            };
            relay(wire, socket, &rules, closing, SocketKind::Connecting).await;
            connection_ended.notify_one();
        }
    })
    .await;
}

/// Connects to a peer, retrying until it listens and the network reaches it.
///
/// # Errors
/// Fails on errors that a retry cannot fix, such as an unknown host name.
pub async fn reach(peer: &str) -> io::Result<Box<dyn Wire>> {
    loop {
        match dial_within(peer, REACH_ATTEMPT_TIMEOUT).await {
            Err(error) if is_not_listening_yet(peer, &error) => sleep(RETRY_DELAY).await,
            dialed => return dialed,
        }
    }
}

fn is_not_listening_yet(peer: &str, error: &io::Error) -> bool {
    is_unreachable_for_now(error) || (error.kind() == ErrorKind::NotFound && peer.starts_with("ipc:"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attach;
    use crate::linger;
    use crate::relay::Inbound;
    use crate::relay::inbound::tests::{
        ANY_PORT, TIMEOUT, UNREAD_FRAMES, expect_unread_messages, listening, send_past_the_close_timeout,
    };
    use crate::relay::wire::address_of;
    use futures_util::StreamExt;
    use std::assert_matches;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use zeromq::{
        DealerSocket, PubSocket, PullSocket, PushSocket, SocketEvent, SocketRecv, SocketSend, SubSocket,
        XPubSocket, XSubSocket, ZmqMessage,
    };

    /// Returns a new socket that is connected to `at`, and its relay.
    async fn connected<S: Socket>(at: &str) -> (S, Outbound) {
        let mut socket = S::new();
        let outbound = connect(&mut socket, at, TIMEOUT).await.unwrap();
        (socket, outbound)
    }

    /// Returns a plain TCP listener, its endpoint, and the handshake bytes for socket type `kind`.
    async fn raw_peer(kind: &str) -> (TcpListener, String, Vec<u8>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().map(address_of).unwrap();
        (listener, at, simnet::local::zmtp::handshake(kind))
    }

    /// Accepts a connection, and sends the ZMTP handshake bytes `hello` on it.
    async fn greet(listener: &TcpListener, hello: &[u8]) -> TcpStream {
        let (mut peer, _) = listener.accept().await.unwrap();
        peer.write_all(hello).await.unwrap();
        peer
    }

    async fn expect_bytes(peer: &mut TcpStream, expected: &[u8]) {
        let mut read = vec![0; expected.len()];
        timeout(TIMEOUT, peer.read_exact(&mut read))
            .await
            .expect("the expected bytes should arrive")
            .unwrap();
        assert_eq!(read, expected);
    }

    #[tokio::test]
    async fn server_pings_are_answered_between_messages() {
        let (listener, at, hello) = raw_peer("PUB").await;
        let serving = async {
            let mut peer = greet(&listener, &hello).await;
            peer.read_exact(&mut [0; 64]).await.unwrap();
            // Skip the READY command.
            let mut head = [0; 2];
            peer.read_exact(&mut head).await.unwrap();
            peer.read_exact(&mut vec![0; head[1].into()]).await.unwrap();
            expect_bytes(&mut peer, b"\0\x01\x01").await;
            for number in *b"123" {
                peer.write_all(&[b"\x04\x08\x04PING\0\x0a", &[number][..]].concat()).await.unwrap();
                expect_bytes(&mut peer, &[b"\x04\x06\x04PONG", &[number][..]].concat()).await;
                peer.write_all(&[0, 1, number]).await.unwrap();
            }
            peer
        };
        let receiving = async {
            let (mut socket, _outbound) = connected::<SubSocket>(&at).await;
            socket.subscribe("").await.unwrap();
            for number in *b"123" {
                let message =
                    timeout(TIMEOUT, socket.recv()).await.expect("the message should arrive").unwrap();
                assert_eq!(message.get(0).unwrap()[..], [number]);
            }
        };
        tokio::join!(serving, receiving);
    }

    /// Starts a publisher at `at`, and publishes until `socket` receives a message.
    async fn expect_reconnect(socket: &mut SubSocket, at: &str) {
        let mut publisher = PubSocket::new();
        let _inbound = Inbound::open(at, &mut publisher).await.unwrap();
        let publishing = async {
            loop {
                publisher.send("again".into()).await.unwrap();
                sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            received = timeout(TIMEOUT, async { while socket.recv().await.is_err() {} }) => received.expect("the subscriber should reconnect"),
            () = publishing => {}
        }
    }

    /// A SUB reconnects by itself, so its relay must wait for the peer to return.
    #[tokio::test]
    async fn subscriber_reconnects_to_a_restarted_publisher() {
        let (publisher, inbound) = listening::<PubSocket>(Rules::default()).await;
        let at = inbound.address.clone();
        let (mut socket, _outbound) = connected::<SubSocket>(&at).await;
        socket.subscribe("").await.unwrap();
        drop(publisher);
        inbound.close().await;
        expect_reconnect(&mut socket, &at).await;
    }

    /// Connects a SUB to a publisher that then disappears, and returns once the socket has noticed that.
    async fn subscriber_without_publisher() -> (SubSocket, Outbound, String) {
        let (publisher, inbound) = listening::<PubSocket>(Rules::default()).await;
        let at = inbound.address.clone();
        let (mut socket, outbound) = connected::<SubSocket>(&at).await;
        socket.subscribe("").await.unwrap();
        let mut events = attach::watch(&mut socket);

        drop(publisher);
        inbound.close().await;
        tokio::select! {
            () = async { while socket.recv().await.is_err() {} } => panic!("nothing was published"),
            event = events.next() => assert!(matches!(event, Some(SocketEvent::Disconnected(_))), "{event:?}"),
        }
        (socket, outbound, at)
    }

    /// For 20 attempts, the peer's port accepts connections and closes them, as a container's published port does.
    /// If each counted as a failure of the socket, they would take more than 5 minutes.
    #[tokio::test]
    async fn failed_attempts_do_not_delay_the_next_one() {
        let (mut socket, _outbound, at) = subscriber_without_publisher().await;

        let listener = TcpListener::bind(at.trim_start_matches("tcp://")).await.unwrap();
        let rejecting = async {
            for _ in 0..20 {
                listener.accept().await.unwrap();
            }
        };
        timeout(TIMEOUT, rejecting).await.expect("the relay should keep dialing at the same rate");
        drop(listener);

        expect_reconnect(&mut socket, &at).await;
    }

    /// A program that opens and drops many subscribers would otherwise run out of file descriptors.
    #[tokio::test]
    async fn relay_ends_with_the_connection_of_a_dropped_socket() {
        let (_publisher, inbound) = listening::<PubSocket>(Rules::default()).await;
        let (socket, mut outbound) = connected::<SubSocket>(&inbound.address).await;

        // A paused clock does not advance while a blocking task runs, so no periodic check can end the relay.
        tokio::time::pause();
        let (_resume, paused) = std::sync::mpsc::channel::<()>();
        let clock_stopper = tokio::task::spawn_blocking(move || paused.recv_timeout(TIMEOUT));
        drop(socket);

        tokio::select! {
            () = outbound.ended() => {}
            _ = clock_stopper => panic!("the relay should end without a timer"),
        }
    }

    #[tokio::test]
    async fn relay_ends_if_its_socket_is_dropped_during_an_outage() {
        let (socket, mut outbound, at) = subscriber_without_publisher().await;
        // The relay dials only while an attempt of the socket is waiting.
        let listener = TcpListener::bind(at.trim_start_matches("tcp://")).await.unwrap();
        listener.accept().await.unwrap();
        drop(listener);

        drop(socket);

        timeout(TIMEOUT, outbound.ended()).await.expect("the relay should end");
    }

    #[tokio::test]
    async fn finish_delivers_every_message() {
        let (mut pull, inbound) = listening::<PullSocket>(Rules::default()).await;
        let (mut push, outbound) = connected::<PushSocket>(&inbound.address).await;
        let sending = async {
            for _ in 0..100 {
                while push.send(ZmqMessage::from(vec![7_u8; 60_000])).await.is_err() {
                    tokio::task::yield_now().await;
                }
            }
            linger::close(push, TIMEOUT).await.unwrap();
            outbound.finish(TIMEOUT).await.unwrap();
        };
        let reading = async {
            for _ in 0..100 {
                pull.recv().await.unwrap();
            }
        };
        timeout(TIMEOUT, async { tokio::join!(sending, reading) })
            .await
            .expect("every message should arrive");
    }

    /// The XPUB is dropped after it has waited for subscriptions, and its subscriber never disconnects.
    #[tokio::test]
    async fn finish_returns_while_a_subscriber_is_still_connected() {
        let (mut subscriber, inbound) = listening::<XSubSocket>(Rules::default()).await;
        subscriber.subscribe("").await.unwrap();
        let (mut publisher, outbound) = connected::<XPubSocket>(&inbound.address).await;
        publisher.recv().await.unwrap();
        assert!(
            timeout(Duration::from_millis(1), publisher.recv()).await.is_err(),
            "no further subscription should arrive"
        );
        publisher.send("last".into()).await.unwrap();
        drop(publisher);
        outbound.finish(TIMEOUT).await.unwrap();
        timeout(TIMEOUT, subscriber.recv()).await.expect("the message should arrive").unwrap();
    }

    /// Returns the address that the monitored socket has connected to, which is its relay's loopback port.
    async fn inside(events: &mut attach::Events) -> String {
        match timeout(TIMEOUT, events.next()).await {
            Ok(Some(SocketEvent::Connected(endpoint, _))) => {
                endpoint.to_string().trim_start_matches("tcp://").to_string()
            }
            other => panic!("expected a Connected event, got {other:?}"),
        }
    }

    async fn expect_port_closed(inside: &str) {
        let gone = async { while TcpStream::connect(inside).await.is_ok() {} };
        timeout(TIMEOUT, gone).await.expect("the relay should close its port");
    }

    /// A server that disconnects every client must not make the client leak one port per attempt.
    #[tokio::test]
    async fn relay_closes_its_port_when_no_longer_needed() {
        let mut server = zeromq::RouterSocket::new();
        let mut publisher = PubSocket::new();
        let at = Inbound::open(ANY_PORT, &mut server).await.unwrap();
        let mut dealer = DealerSocket::new();
        let mut events = attach::watch(&mut dealer);
        connect(&mut dealer, &at.address, TIMEOUT).await.unwrap();
        expect_port_closed(&inside(&mut events).await).await;

        let at = Inbound::open(ANY_PORT, &mut publisher).await.unwrap();
        let mut subscriber = SubSocket::new();
        let mut events = attach::watch(&mut subscriber);
        connect(&mut subscriber, &at.address, TIMEOUT).await.unwrap();
        let inside = inside(&mut events).await;
        TcpStream::connect(&inside).await.expect("a SUB's relay should keep listening for reconnects");
        drop(subscriber);
        expect_port_closed(&inside).await;
    }

    /// A REP replaces the publisher, and an unrelated program connects to the relay's loopback port. Then the
    /// publisher returns.
    #[tokio::test]
    async fn subscriber_reconnects_despite_a_wrong_server_and_an_unrelated_client() {
        let (publisher, inbound) = listening::<PubSocket>(Rules::default()).await;
        let at = inbound.address.clone();
        let mut socket = SubSocket::new();
        let mut events = attach::watch(&mut socket);
        connect(&mut socket, &at, TIMEOUT).await.unwrap();
        socket.subscribe("").await.unwrap();
        let _unrelated = TcpStream::connect(inside(&mut events).await).await.unwrap();
        drop(publisher);
        inbound.close().await;

        let listener = TcpListener::bind(at.trim_start_matches("tcp://")).await.unwrap();
        let hello = simnet::local::zmtp::handshake("REP");
        let wrong = async {
            loop {
                let mut peer = greet(&listener, &hello).await;
                // The unrelated program sends nothing. The SUB sends its handshake, and then disconnects from
                // the REP.
                if timeout(Duration::from_millis(500), peer.read_exact(&mut [0; 64])).await.is_ok() {
                    let ended = timeout(TIMEOUT, peer.read_to_end(&mut Vec::new())).await;
                    return ended.expect("the SUB should disconnect").unwrap();
                }
            }
        };
        tokio::select! {
            _ = wrong => {}
            () = async { while socket.recv().await.is_err() {} } => panic!("nothing was published"),
        }
        drop(listener);

        expect_reconnect(&mut socket, &at).await;
    }

    /// The publisher sends more than the subscriber will ever read. The subscriber's last message must still
    /// arrive.
    #[tokio::test]
    async fn last_message_is_delivered_while_the_peer_floods() {
        let (listener, at, hello) = raw_peer("XPUB").await;
        let serving = async {
            let (mut from_socket, mut to_socket) = greet(&listener, &hello).await.into_split();
            let flood = async {
                let many = [0, 1, 7].repeat(10_000);
                while to_socket.write_all(&many).await.is_ok() {}
            };
            let mut received = Vec::new();
            let receiving = async {
                while !received.ends_with(b"\0\x02\0x") {
                    let read = from_socket
                        .read_buf(&mut received)
                        .await
                        .expect("the connection should not be reset");
                    assert!(read > 0, "the connection closed before the unsubscription: {received:?}");
                }
            };
            tokio::select! {
                () = async { tokio::join!(flood, std::future::pending::<()>()); } => {}
                () = receiving => {}
            }
        };
        let leaving = async {
            let (mut socket, outbound) = connected::<SubSocket>(&at).await;
            socket.subscribe("x").await.unwrap();
            socket.subscribe("").await.unwrap();
            socket.recv().await.unwrap();
            socket.unsubscribe("x").await.unwrap();
            drop(socket);
            outbound.finish(TIMEOUT).await.unwrap();
        };
        timeout(TIMEOUT, async { tokio::join!(serving, leaving) })
            .await
            .expect("the unsubscription should arrive");
    }

    /// The publisher fills all buffers and resets the connection, so the socket's last messages have no
    /// receiver.
    #[tokio::test]
    async fn relay_ends_after_both_sides_have_closed() {
        let (listener, at, hello) = raw_peer("PUB").await;
        let serving = async {
            let mut peer = greet(&listener, &hello).await;
            let many = [0, 1, 7].repeat(10_000);
            while timeout(Duration::from_millis(100), peer.write_all(&many)).await.is_ok() {}
            peer.set_zero_linger().unwrap();
        };
        let connecting = async {
            let (mut socket, outbound) = connected::<SubSocket>(&at).await;
            socket.subscribe("").await.unwrap();
            (socket, outbound)
        };
        let ((mut socket, outbound), ()) = tokio::join!(connecting, serving);
        for word in ["x", "y", "z"] {
            // This fails if the socket has already noticed the reset.
            let _ = socket.subscribe(word).await;
            sleep(Duration::from_millis(10)).await;
        }
        drop(socket);
        outbound.finish(TIMEOUT / 2).await.unwrap();
    }

    #[tokio::test]
    async fn push_notices_a_disconnection_through_the_relay() {
        let (pull, inbound) = listening::<PullSocket>(Rules::default()).await;
        let (mut push, _outbound) = connected::<PushSocket>(&inbound.address).await;
        let mut events = attach::watch(&mut push);

        drop(pull);
        inbound.close().await;

        let event = timeout(TIMEOUT, events.next()).await;
        assert_matches!(event, Ok(Some(SocketEvent::Disconnected(_))));
        assert!(push.send("late".into()).await.is_err());
    }

    #[tokio::test]
    async fn dealer_keeps_unread_replies_while_it_sends_to_a_closed_server() {
        crate::stepped_clock::use_stepped_clock();
        let (listener, at, hello) = raw_peer("ROUTER").await;
        let ((mut dealer, mut outbound), mut server) =
            tokio::join!(connected::<DealerSocket>(&at), greet(&listener, &hello));
        server.write_all(UNREAD_FRAMES).await.unwrap();
        server.shutdown().await.unwrap();

        send_past_the_close_timeout(&mut dealer, "request".into()).await;

        expect_unread_messages(&mut dealer).await;
        tokio::select! {
            () = async { while dealer.recv().await.is_err() {} } => panic!("the dealer received an extra reply"),
            ended = timeout(TIMEOUT, outbound.ended()) => ended.expect("the relay should end after the last reply"),
        }
    }

    #[tokio::test]
    async fn connect_errors_include_the_peer_address() {
        let mut first = PullSocket::new();
        let at = crate::endpoint::bind(&mut first, ANY_PORT).await.unwrap();
        let error = connect(&mut PullSocket::new(), &at, TIMEOUT).await.unwrap_err();
        assert_matches!(&error, EndpointError::Stranger(peer, _) if *peer == at, "{error}");
        first.close().await;
        let timeout = Duration::from_millis(100);
        let error = connect(&mut PushSocket::new(), &at, timeout).await.unwrap_err();
        assert_matches!(&error, EndpointError::Unreachable(peer, same) if *peer == at && *same == timeout,
            "{error}");
        let error = connect(&mut PushSocket::new(), "no..name:1", TIMEOUT).await.unwrap_err();
        assert!(error.to_string().starts_with("could not connect to tcp://no..name:1: "), "{error}");
    }

    #[tokio::test]
    async fn server_with_an_unknown_socket_type_is_rejected_and_the_type_reported() {
        let (listener, at, hello) = raw_peer("STREAM").await;
        let mut socket = XSubSocket::new();
        let (_peer, refused) = tokio::join!(greet(&listener, &hello), connect(&mut socket, &at, TIMEOUT));
        let error = refused.unwrap_err().to_string();
        assert!(
            error.contains(&at) && error.contains("the peer is a ZeroMQ STREAM, but it must be one of "),
            "{error}"
        );
    }

    /// Covers an oversized frame both during and after the handshake.
    #[tokio::test]
    async fn oversized_frame_is_an_error_and_does_not_abort() {
        let huge = [&[2][..], &u64::MAX.to_be_bytes()].concat();
        let (listener, at, hello) = raw_peer("ROUTER").await;
        let serving = async {
            let peer = greet(&listener, &[&hello[..64], &huge].concat()).await;
            let mut second = greet(&listener, &hello).await;
            second.read_exact(&mut [0; 64]).await.unwrap();
            (peer, second)
        };
        let connecting = async {
            let error = connect(&mut DealerSocket::new(), &at, TIMEOUT).await.unwrap_err();
            let expected =
                "the peer announced a frame of 18446744073709551615 bytes, but the limit is 1048576";
            assert!(error.to_string().ends_with(expected), "{error}");
            let mut socket = DealerSocket::new();
            let mut events = attach::watch(&mut socket);
            connect(&mut socket, &at, TIMEOUT).await.unwrap();
            assert_matches!(events.next().await, Some(SocketEvent::Connected(..)));
            (socket, events)
        };
        let ((_first, mut second), (mut socket, mut events)) = tokio::join!(serving, connecting);
        second.write_all(&huge).await.unwrap();
        let notices = async {
            tokio::select! {
                message = socket.recv() => panic!("{message:?}"),
                event = events.next() => event,
            }
        };
        let event = timeout(TIMEOUT, notices).await.expect("the socket should be disconnected");
        assert_matches!(event, Some(SocketEvent::Disconnected(_)));
    }

    #[test]
    fn only_temporary_errors_are_retried() {
        const EINVAL: i32 = 22;
        let is_retried = |error: io::Error| is_not_listening_yet("tcp://alpha:5555", &error);

        assert!(is_retried(ErrorKind::NetworkUnreachable.into()));
        assert!(is_retried(ErrorKind::TimedOut.into()));
        assert!(is_retried(io::Error::from_raw_os_error(EINVAL)));
        assert!(!is_retried(io::Error::new(ErrorKind::InvalidInput, "the host has no address")));
        assert!(!is_retried(ErrorKind::NotFound.into()));
    }
}
