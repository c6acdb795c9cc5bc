//! The inbound relay, which sits in front of a listening socket, which validates what peers send.
//! Provided code.
//!
//! It costs one extra copy over loopback in each direction. Sent messages may still be in the relay, so a
//! program must drop its socket and await [`Inbound::finish`] before it exits.
//!
//! [`Inbound::for_publishers`] serves an XSUB that resends its subscriptions, and forwards each one to a
//! publisher only once.
//!
//! [`Inbound::for_subscribers`] serves an XPUB, and unsubscribes on behalf of subscribers that disconnect.
//! libzmq's XPUB does this itself, but that of `zeromq` does not, so a pub/sub proxy would keep receiving
//! publications that no subscriber wants.

use super::lengths::GateError;
use super::wire::Listener;
use super::{DisconnectCallback, Guard, Rules, SocketKind, relay, serve};
use crate::endpoint::{EndpointError, bind};
use crate::linger::Lingering;
use crate::proxy::gate::Gate;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use zeromq::{Socket, SocketRecv, SocketType, XPubSocket, XSubSocket};

/// A handle to an inbound relay. Dropping it stops new connections; existing ones stay open until the socket
/// or the peer closes them.
#[derive(Debug)]
pub struct Inbound {
    /// The endpoint that peers connect to.
    pub address: String,
    visits: Arc<Visits>,
    /// Signals the relay to close. Dropping this sender only stops it from accepting peers.
    closing: watch::Sender<bool>,
    task: JoinHandle<()>,
}

/// A relay's statistics and address table for its connections.
#[derive(Debug, Default)]
pub struct Visits {
    /// Each peer's address, keyed by the local port of the relay's connection to the socket. The number of
    /// ports bounds its size.
    from: Mutex<BTreeMap<u16, String>>,
    /// The number of peers that disconnected after completing the handshake.
    pub(super) gone: AtomicUsize,
    /// The number of disconnected peers whose connections to the socket are still open.
    pub(super) departed: watch::Sender<usize>,
}

impl Guard for Gate {
    fn pass(&mut self, bytes: &[u8], passed: &mut Vec<u8>) -> Result<(), GateError> {
        passed.extend(Gate::pass(self, bytes)?);
        Ok(())
    }

    fn pong(&mut self) -> Option<Vec<u8>> {
        self.reader.pong()
    }

    fn goodbye(&mut self) -> Vec<u8> {
        Gate::goodbye(self)
    }
}

impl Inbound {
    /// Starts a relay on the endpoint `text`, and binds `socket` behind it. If the relay disconnects a peer,
    /// it prints the reason to standard error.
    ///
    /// # Errors
    /// Fails if the address is invalid or in use, or if the operating system rejects it.
    pub async fn open(text: &str, socket: &mut impl Socket) -> Result<Self, EndpointError> {
        Self::with(text, socket, Rules::default()).await
    }

    /// Starts a relay that is configured by [`Rules`] on the endpoint `text`, and binds `socket` behind it.
    ///
    /// # Errors
    /// Fails if the address is invalid or in use, or if the operating system rejects it.
    pub async fn with(
        text: &str,
        socket: &mut impl Socket,
        rules: impl Into<Rules>,
    ) -> Result<Self, EndpointError> {
        let rules = rules.into();
        let (listener, address) = Listener::open(text).await?;
        let behind = bind(socket, "tcp://127.0.0.1:0").await?;
        let behind = behind.trim_start_matches("tcp://").to_string();
        let visits = rules.visits.clone();
        let (closing, close_signal) = watch::channel(false);
        let kind = match socket.backend().socket_type() {
            SocketType::DEALER | SocketType::ROUTER => SocketKind::DealerOrRouter,
            _ => SocketKind::Listening,
        };
        Ok(Inbound {
            address,
            visits,
            closing,
            task: tokio::spawn(keep_with_kind(kind, listener, behind, rules, close_signal)),
        })
    }

    /// Starts a relay that forwards each subscription to a publisher only once, even if the socket resends
    /// it.
    ///
    /// # Errors
    /// Fails if the address is invalid or in use, or if the operating system rejects it.
    pub async fn for_publishers(text: &str, socket: &mut XSubSocket) -> Result<Self, EndpointError> {
        Self::with(text, socket, Rules { repeats: true, ..Rules::default() }).await
    }

    /// Starts a relay that tracks subscriptions, and cancels those of a subscriber that disconnects.
    ///
    /// # Errors
    /// Fails if the address is invalid or in use, or if the operating system rejects it.
    pub async fn for_subscribers(
        text: &str,
        socket: &mut XPubSocket,
        sent_away: DisconnectCallback,
    ) -> Result<Self, EndpointError> {
        let rules = Rules { guard: Arc::new(|| Box::new(Gate::default())), sent_away, ..Rules::default() };
        Self::with(text, socket, rules).await
    }

    /// Returns the number of peers that disconnected after completing the handshake.
    pub fn gone(&self) -> usize {
        self.visits.gone.load(Ordering::SeqCst)
    }

    /// Translates a loopback address that the socket reports into the external one: a peer's, or else the
    /// relay's own.
    pub fn outside(&self, inside: &str) -> String {
        let peers = self.visits.from.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, port)) = inside.rsplit_once(':')
            && let Ok(port) = port.parse::<u16>()
            && let Some(peer) = peers.get(&port)
        {
            return peer.clone();
        }
        self.address.clone()
    }

    /// Closes the relay and all of its connections immediately. Its endpoint is free when this returns.
    pub async fn close(mut self) {
        self.task.abort();
        let _ = (&mut self.task).await;
    }

    /// Closes the relay after it has forwarded everything that the socket sent. Drop the socket first.
    ///
    /// # Errors
    /// Fails if that takes longer than `bound`.
    pub async fn finish(mut self, bound: Duration) -> Result<(), Lingering> {
        self.forward_rest(bound).await
    }

    async fn forward_rest(&mut self, bound: Duration) -> Result<(), Lingering> {
        self.closing.send_replace(true);
        match timeout(bound, &mut self.task).await {
            Ok(_) => Ok(()),
            Err(_) => Err(Lingering(bound)),
        }
    }

    /// Closes an XPUB and its relay after everything that it sent has been forwarded, and keeps receiving on
    /// the socket meanwhile. Dropping it with unread subscriptions would reset its connections, and the
    /// subscribers would lose their unread messages.
    ///
    /// # Errors
    /// Fails if that takes longer than `bound`. The relay is closed nevertheless.
    pub async fn finish_publisher(
        mut self,
        mut socket: XPubSocket,
        bound: Duration,
    ) -> Result<(), Lingering> {
        let receiving = async {
            loop {
                let _ = socket.recv().await;
            }
        };
        let finished = tokio::select! {
            finished = self.forward_rest(bound) => finished,
            never = receiving => never,
        };
        if finished.is_err() {
            self.close().await;
        }
        finished
    }
}

/// Relays each accepted peer to the socket that listens at `behind`. After the relay is closed, waits for the
/// open connections to end.
///
/// For a DEALER or ROUTER, use [`Inbound`], which waits until the socket has read the messages of a disconnected peer.
pub async fn keep(listener: Listener, behind: String, rules: Rules, closing: watch::Receiver<bool>) {
    keep_with_kind(SocketKind::Listening, listener, behind, rules, closing).await;
}

/// Like [`keep`], for a socket of a known kind.
async fn keep_with_kind(
    kind: SocketKind,
    listener: Listener,
    behind: String,
    rules: Rules,
    closing: watch::Receiver<bool>,
) {
    // Accepting ends when the relay is closed, and also when its handle is dropped.
    let mut ending = closing.clone();
    let end = async { _ = ending.changed().await };
    serve(listener, end, &rules, |peer, from| {
        let behind = behind.clone();
        let rules = rules.clone();
        let closing = closing.clone();
        async move {
            let Ok(socket) = TcpStream::connect(behind).await else { return };
            let _ = socket.set_nodelay(true);
            // The socket sees only this connection's local port, so record which peer it stands for.
            if let Ok(own) = socket.local_addr() {
                rules.visits.from.lock().unwrap_or_else(PoisonError::into_inner).insert(own.port(), from);
            }
            relay(peer, Box::new(socket), &rules, closing, kind).await;
        }
    })
    .await;
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::endpoint::connect;
    use crate::relay::CLOSE_TIMEOUT;
    use futures_util::StreamExt;
    use simnet::local::zmtp::handshake;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::{Instant, sleep};
    use zeromq::{PullSocket, PushSocket, SocketSend, SubSocket, ZmqMessage};

    pub const TIMEOUT: Duration = Duration::from_secs(20);
    pub const ANY_PORT: &str = "tcp://127.0.0.1:0";

    /// Returns a new socket behind an inbound relay.
    pub async fn listening<S: Socket>(rules: Rules) -> (S, Inbound) {
        let mut socket = S::new();
        let relay = Inbound::with(ANY_PORT, &mut socket, rules).await.unwrap();
        (socket, relay)
    }

    /// The messages `1`, `2` and `3`, as ZMTP frames.
    pub const UNREAD_FRAMES: &[u8] = b"\0\x011\0\x012\0\x013";

    /// Sends `message` repeatedly, for longer than a relay waits for other kinds of sockets to close.
    pub async fn send_past_the_close_timeout(socket: &mut impl SocketSend, message: ZmqMessage) {
        const SEND_INTERVAL: Duration = Duration::from_millis(100);
        let end = Instant::now() + CLOSE_TIMEOUT * 3 / 2;
        while Instant::now() < end {
            socket.send(message.clone()).await.expect("the relay should accept the socket's writes");
            sleep(SEND_INTERVAL).await;
        }
    }

    /// Checks that `socket` receives the messages of [`UNREAD_FRAMES`].
    pub async fn expect_unread_messages(socket: &mut impl SocketRecv) {
        for expected in ["1", "2", "3"] {
            let received = timeout(TIMEOUT, socket.recv()).await.expect("an unread message is lost");
            let frames = received.expect("an unread message is lost").into_vec();
            assert_eq!(frames.last().unwrap(), expected);
        }
    }

    /// Connects over plain TCP, completes the handshake as socket type `kind`, and sends `frames`.
    async fn raw_peer(relay: &Inbound, kind: &str, frames: &[u8]) -> TcpStream {
        let mut peer = TcpStream::connect(relay.address.trim_start_matches("tcp://")).await.unwrap();
        peer.write_all(&[&handshake(kind), frames].concat()).await.unwrap();
        peer
    }

    /// Returns an XPUB whose relay never disconnects a stalled peer, the relay, and a raw subscriber to all
    /// topics.
    async fn publisher_without_stall_limit() -> (XPubSocket, Inbound, TcpStream) {
        let (mut publisher, relay) =
            listening::<XPubSocket>(Rules { stalled: None, ..Rules::default() }).await;
        let peer = raw_peer(&relay, "SUB", b"\0\x01\x01").await;
        publisher.recv().await.unwrap();
        (publisher, relay, peer)
    }

    /// The XPUB of `zeromq` writes to its subscribers one after another, so a subscriber that stops reading
    /// would block the others unless the relay disconnects it.
    #[tokio::test]
    async fn stalled_subscriber_is_disconnected_after_the_timeout() {
        crate::stepped_clock::use_stepped_clock();
        let rules = Rules { stalled: Some(Duration::from_millis(500)), ..Rules::default() };
        let (mut publisher, relay) = listening::<XPubSocket>(rules).await;
        let mut subscribers = [SubSocket::new(), SubSocket::new()];
        for subscriber in &mut subscribers {
            connect(subscriber, &relay.address, TIMEOUT).await.unwrap();
            subscriber.subscribe("").await.unwrap();
            publisher.recv().await.unwrap();
        }
        let [_stalled, mut reader] = subscribers;
        let large = ZmqMessage::from(vec![7_u8; 60_000]);
        let publishing = async {
            for _ in 0..500 {
                publisher.send(large.clone()).await.unwrap();
            }
        };
        let reading = async {
            for _ in 0..500 {
                reader.recv().await.unwrap();
            }
        };
        let all = timeout(TIMEOUT, async { tokio::join!(publishing, reading) }).await;
        assert!(all.is_ok(), "the publisher is blocked by a subscriber that reads nothing");
        assert_eq!(relay.gone(), 1, "the stalled subscriber should have been disconnected");
    }

    /// The relay must reject a peer of an unsupported socket type, such as STREAM, on which the XSUB of
    /// `zeromq` would panic. Other publishers must be unaffected.
    #[tokio::test]
    async fn peer_with_an_unknown_socket_type_is_rejected_and_the_type_reported() {
        let (sender, mut refusals) = tokio::sync::mpsc::unbounded_channel();
        let sent_away: DisconnectCallback = Arc::new(move |why| {
            let _ = sender.send(why.to_string());
        });
        let (mut subscriber, relay) = listening::<XSubSocket>(Rules { sent_away, ..Rules::default() }).await;
        for unknown in ["STREAM", "CLIENT"] {
            let _peer = raw_peer(&relay, unknown, b"").await;
            let refused =
                timeout(TIMEOUT, refusals.recv()).await.expect("the peer should be rejected").unwrap();
            assert!(
                refused.starts_with(&format!("the peer is a ZeroMQ {unknown}, but it must be one of ")),
                "{refused}"
            );
        }
        let _peer = raw_peer(&relay, "PUB", b"\0\x01x").await;
        let message = timeout(TIMEOUT, subscriber.recv()).await.expect("the message should arrive").unwrap();
        assert_eq!(message.get(0).unwrap()[..], *b"x");
    }

    #[tokio::test]
    async fn half_a_request_never_reaches_the_socket() {
        let (mut server, relay) = listening::<zeromq::RepSocket>(Rules::default()).await;
        let mut events = crate::attach::watch(&mut server);
        let mut client = raw_peer(&relay, "REQ", b"\x01\0\0\x05Hel").await;
        events.next().await.expect("the client should be accepted");

        client.shutdown().await.unwrap();

        tokio::select! {
            biased;
            received = server.recv() => panic!("the socket received {received:?}"),
            event = events.next() => assert!(matches!(event, Some(zeromq::SocketEvent::Disconnected(_))), "{event:?}"),
        }
    }

    #[tokio::test]
    async fn router_keeps_unread_requests_while_it_replies_to_a_closed_client() {
        crate::stepped_clock::use_stepped_clock();
        let (mut router, relay) = listening::<zeromq::RouterSocket>(Rules::default()).await;
        let mut client = raw_peer(&relay, "DEALER", b"\0\x05first").await;
        let first_request = timeout(TIMEOUT, router.recv()).await.unwrap().unwrap();
        client.write_all(UNREAD_FRAMES).await.unwrap();
        client.shutdown().await.unwrap();

        send_past_the_close_timeout(&mut router, first_request).await;

        expect_unread_messages(&mut router).await;
        // Dropping `closing` stops the relay from accepting, so its task ends when this connection has closed.
        let Inbound { task, closing, .. } = relay;
        drop(closing);
        tokio::select! {
            received = router.recv() => panic!("the router received an extra request: {received:?}"),
            ended = timeout(TIMEOUT, task) => ended.expect("the relay should close after the last request").unwrap(),
        }
    }

    #[tokio::test]
    async fn next_peer_waits_until_the_socket_has_read_a_departed_one() {
        let rules = Rules { max_departed: Some(1), ..Rules::default() };
        let mut departed = rules.visits.departed.subscribe();
        let (mut router, relay) = listening::<zeromq::RouterSocket>(rules.clone()).await;
        raw_peer(&relay, "DEALER", UNREAD_FRAMES).await.shutdown().await.unwrap();
        timeout(TIMEOUT, departed.wait_for(|count| *count == 1)).await.unwrap().unwrap();
        let (listener, address) = Listener::open(ANY_PORT).await.unwrap();
        let _next = TcpStream::connect(address.trim_prefix("tcp://")).await.unwrap();
        let mut accepting = Box::pin(crate::relay::accept(&listener, &rules));

        tokio::select! {
            biased;
            _ = &mut accepting => panic!("a peer was accepted although the limit is reached"),
            () = expect_unread_messages(&mut router) => {}
        }

        tokio::select! {
            received = router.recv() => panic!("the router received an extra request: {received:?}"),
            accepted = timeout(TIMEOUT, accepting) => assert!(accepted.expect("the peer should be accepted").is_ok()),
        }
    }

    /// The peer resets its connection while the buffers are full in both directions.
    #[tokio::test]
    async fn reset_with_full_buffers_does_not_block_the_publisher() {
        let (mut publisher, _relay, mut peer) = publisher_without_stall_limit().await;
        let many = [0, 2, 1, b'x'].repeat(10_000);
        while timeout(Duration::from_millis(100), peer.write_all(&many)).await.is_ok() {}
        let large = ZmqMessage::from(vec![7_u8; 60_000]);
        while timeout(Duration::from_millis(100), publisher.send(large.clone())).await.is_ok() {}
        peer.set_zero_linger().unwrap();
        drop(peer);
        let sent = timeout(TIMEOUT, publisher.send(large)).await;
        assert!(sent.is_ok(), "the publisher is blocked by a subscriber that has disconnected");
    }

    /// Checks that a slow subscriber gets all publications although it sends a subscription while the
    /// publisher shuts down. Closing the connection with that subscription unread would reset it, and discard
    /// the subscriber's unread data. `is_dropped` selects whether the XPUB is dropped before the relay
    /// finishes.
    async fn subscribes_late(is_dropped: bool) {
        let (mut publisher, relay, mut peer) = publisher_without_stall_limit().await;
        // Publications fill all buffers up to the peer.
        let large = ZmqMessage::from(vec![7_u8; 60_000]);
        let mut sent = 0;
        while timeout(Duration::from_millis(100), publisher.send(large.clone())).await.is_ok() {
            sent += 60_000;
        }
        if !is_dropped {
            peer.write_all(b"\0\x02\x01x").await.unwrap();
            sleep(Duration::from_millis(50)).await;
        }
        let finishing = async {
            if is_dropped {
                drop(publisher);
                relay.finish(TIMEOUT).await.unwrap();
            } else {
                relay.finish_publisher(publisher, TIMEOUT).await.unwrap();
            }
        };
        let reading = async {
            sleep(Duration::from_millis(50)).await;
            peer.write_all(b"\0\x02\x01y").await.unwrap();
            sleep(Duration::from_millis(50)).await;
            let mut all = Vec::new();
            timeout(TIMEOUT, peer.read_to_end(&mut all))
                .await
                .expect("the connection should close")
                .expect("it should not be reset");
            all.len()
        };
        let ((), read) = tokio::join!(finishing, reading);
        assert!(read > sent, "the subscriber read {read} bytes of {sent}");
    }

    #[tokio::test]
    async fn late_subscription_does_not_lose_a_slow_subscribers_data() {
        subscribes_late(true).await;
        subscribes_late(false).await;
    }

    /// The XPUB is dropped after it has waited for subscriptions, and its subscriber never disconnects.
    #[tokio::test]
    async fn finish_returns_while_a_subscriber_is_still_connected() {
        let (mut publisher, relay) = listening::<XPubSocket>(Rules::default()).await;
        let mut subscriber = SubSocket::new();
        connect(&mut subscriber, &relay.address, TIMEOUT).await.unwrap();
        subscriber.subscribe("").await.unwrap();
        publisher.recv().await.unwrap();
        assert!(
            timeout(Duration::from_millis(1), publisher.recv()).await.is_err(),
            "no further subscription should arrive"
        );
        for _ in 0..100 {
            publisher.send(ZmqMessage::from(vec![7_u8; 1000])).await.unwrap();
        }
        drop(publisher);
        relay.finish(TIMEOUT).await.unwrap();
        for _ in 0..100 {
            timeout(TIMEOUT, subscriber.recv()).await.expect("every message should arrive").unwrap();
        }
    }

    /// A finished relay has delivered every message, so the program may exit immediately afterwards.
    #[tokio::test]
    async fn finish_delivers_every_message() {
        let (mut push, relay) = listening::<PushSocket>(Rules::default()).await;
        let mut pull = PullSocket::new();
        connect(&mut pull, &relay.address, TIMEOUT).await.unwrap();
        for _ in 0..100 {
            while push.send(ZmqMessage::from(vec![7_u8; 60_000])).await.is_err() {
                tokio::task::yield_now().await;
            }
        }
        let reading = tokio::spawn(async move {
            for _ in 0..100 {
                pull.recv().await.unwrap();
            }
        });
        crate::linger::close(push, TIMEOUT).await.unwrap();
        relay.finish(TIMEOUT).await.unwrap();
        timeout(TIMEOUT, reading).await.expect("every message should arrive").unwrap();
    }
}
