//! An inbound proxy, in front of a socket that listens.
//!
//! It costs one more copy over loopback in each direction. Messages that a socket has sent may still be in the proxy, so a program that ends drops its
//! socket and waits for [`Inbound::finish`].
//!
//! [`Inbound::for_publishers`] stands in front of an XSUB that repeats its subscriptions, and passes each on to a publisher once.
//!
//! [`Inbound::for_subscribers`] does more, for an XPUB: it unsubscribes for subscribers that vanish. An XPUB of libzmq receives the end of each
//! subscription of a subscriber that has gone. The crate's does not report it, and a proxy would keep receiving publications without a subscriber.

use super::lengths::GateError;
use super::wire::Listener;
use super::{Guard, Rules, SentAway, relay, serve};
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
use zeromq::{Socket, SocketRecv, XPubSocket, XSubSocket};

/// An inbound proxy. Dropping it stops new connections; existing ones stay until the socket, or the peer, hangs up.
#[derive(Debug)]
pub struct Inbound {
    /// The address for peers.
    pub address: String,
    visits: Arc<Visits>,
    /// Tells the proxy to close. Dropping this makes it stop accepting peers.
    closing: watch::Sender<bool>,
    keeper: JoinHandle<()>,
}

/// A proxy's record of its connections.
#[derive(Debug, Default)]
pub struct Visits {
    /// The address of each peer, by the port of the proxy's connection to the socket. The number of ports bounds it.
    from: Mutex<BTreeMap<u16, String>>,
    /// How many peers have disconnected after a complete handshake.
    pub(super) gone: AtomicUsize,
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
    /// Opens a proxy at the address `text`, and binds `socket` behind it. The reason for each disconnected peer goes to standard error.
    ///
    /// # Errors
    /// When the text is no address, another program listens there, or the system refuses.
    pub async fn open(text: &str, socket: &mut impl Socket) -> Result<Self, EndpointError> {
        Self::with(text, socket, Rules::default()).await
    }

    /// Opens a proxy with rules of its own.
    ///
    /// # Errors
    /// As [`Inbound::open`].
    pub async fn with(text: &str, socket: &mut impl Socket, rules: Rules) -> Result<Self, EndpointError> {
        let (listener, address) = Listener::open(text).await?;
        let behind = bind(socket, "tcp://127.0.0.1:0").await?;
        let behind = behind.trim_start_matches("tcp://").to_string();
        let visits = rules.visits.clone();
        let (closing, told) = watch::channel(false);
        Ok(Inbound { address, visits, closing, keeper: tokio::spawn(keep(listener, behind, rules, told)) })
    }

    /// Opens a proxy that passes each subscription on to a publisher once, even if the socket repeats it.
    ///
    /// # Errors
    /// As [`Inbound::open`].
    pub async fn for_publishers(text: &str, socket: &mut XSubSocket) -> Result<Self, EndpointError> {
        Self::with(text, socket, Rules { repeats: true, ..Rules::default() }).await
    }

    /// Opens a proxy that counts subscriptions, and ends those of a subscriber that has gone.
    ///
    /// # Errors
    /// As [`Inbound::open`].
    pub async fn for_subscribers(
        text: &str,
        socket: &mut XPubSocket,
        sent_away: SentAway,
    ) -> Result<Self, EndpointError> {
        let rules = Rules { guard: Arc::new(|| Box::new(Gate::default())), sent_away, ..Rules::default() };
        Self::with(text, socket, rules).await
    }

    /// How many peers have disconnected after a complete handshake.
    pub fn gone(&self) -> usize {
        self.visits.gone.load(Ordering::SeqCst)
    }

    /// The outside address for the socket's address `inside`: the proxy's own, or that of a peer.
    pub fn outside(&self, inside: &str) -> String {
        let port = inside.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        let from = self.visits.from.lock().unwrap_or_else(PoisonError::into_inner);
        port.and_then(|port: u16| from.get(&port).cloned()).unwrap_or_else(|| self.address.clone())
    }

    /// Closes the proxy at once, and all connections with it: after that its address is free.
    pub async fn close(mut self) {
        self.keeper.abort();
        let _ = (&mut self.keeper).await;
    }

    /// Closes the proxy once all messages that the socket has sent have left. The socket must have been dropped before.
    ///
    /// # Errors
    /// When that takes longer than `bound`.
    pub async fn finish(mut self, bound: Duration) -> Result<(), Lingering> {
        self.closing.send_replace(true);
        timeout(bound, &mut self.keeper).await.map(|_| ()).map_err(|_| Lingering(bound))
    }

    /// As [`Inbound::finish`], for an XPUB that is still in use. Subscriptions may have come since it last received; if it were dropped with them, their
    /// subscribers would lose what they have not read. So it receives until all have left.
    ///
    /// # Errors
    /// As [`Inbound::finish`].
    pub async fn finish_publisher(self, mut socket: XPubSocket, bound: Duration) -> Result<(), Lingering> {
        let receiving = async {
            loop {
                let _ = socket.recv().await;
            }
        };
        tokio::select! {
            finished = self.finish(bound) => finished,
            never = receiving => never,
        }
    }
}

/// Connects peers with the socket that listens at `behind`, until the proxy is closed; then waits until all have gone.
pub async fn keep(listener: Listener, behind: String, rules: Rules, closing: watch::Receiver<bool>) {
    let mut ending = closing.clone();
    let end = async { _ = ending.changed().await };
    serve(listener, end, rules.shares_panics, |peer, from| {
        let (behind, rules, closing) = (behind.clone(), rules.clone(), closing.clone());
        async move {
            let Ok(socket) = TcpStream::connect(behind).await else { return };
            let _ = socket.set_nodelay(true);
            if let Ok(own) = socket.local_addr() {
                rules.visits.from.lock().unwrap_or_else(PoisonError::into_inner).insert(own.port(), from);
            }
            relay(peer, Box::new(socket), &rules, closing, true).await;
        }
    })
    .await;
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::endpoint::connect;
    use simnet::local::zmtp::handshake;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::sleep;
    use zeromq::{PullSocket, PushSocket, SocketSend, SubSocket, ZmqMessage};

    pub const BOUND: Duration = Duration::from_secs(20);
    pub const ANYWHERE: &str = "tcp://127.0.0.1:0";

    /// A new socket, and the proxy in front of it.
    pub async fn listening<S: Socket>(rules: Rules) -> (S, Inbound) {
        let mut socket = S::new();
        let proxy = Inbound::with(ANYWHERE, &mut socket, rules).await.unwrap();
        (socket, proxy)
    }

    /// Connects without the crate, as a socket of this kind, and sends these frames.
    async fn by_hand(proxy: &Inbound, kind: &str, frames: &[u8]) -> TcpStream {
        let mut peer = TcpStream::connect(proxy.address.trim_start_matches("tcp://")).await.unwrap();
        peer.write_all(&[&handshake(kind), frames].concat()).await.unwrap();
        peer
    }

    /// An XPUB that waits for its subscriber however slow that is, its proxy, and that subscriber to everything.
    async fn patient_publisher() -> (XPubSocket, Inbound, TcpStream) {
        let (mut publisher, proxy) =
            listening::<XPubSocket>(Rules { stalled: None, ..Rules::default() }).await;
        let peer = by_hand(&proxy, "SUB", b"\0\x01\x01").await;
        publisher.recv().await.unwrap();
        (publisher, proxy, peer)
    }

    /// An XPUB of the crate writes to each subscriber in turn, and waits for it.
    #[tokio::test]
    async fn who_reads_nothing_stops_the_others_for_so_long_and_no_longer() {
        let rules = Rules { stalled: Some(Duration::from_millis(50)), ..Rules::default() };
        let (mut publisher, proxy) = listening::<XPubSocket>(rules).await;
        let mut subscribers = [SubSocket::new(), SubSocket::new()];
        for subscriber in &mut subscribers {
            connect(subscriber, &proxy.address, BOUND).await.unwrap();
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
        let all = timeout(BOUND, async { tokio::join!(publishing, reading) }).await;
        assert!(all.is_ok(), "the publisher waits for a subscriber that reads nothing");
        assert_eq!(proxy.gone(), 1, "it has been sent away");
    }

    /// The crate's XSUB panics at a STREAM. Another publisher is heard all the same.
    #[tokio::test]
    async fn socket_of_an_unknown_type_is_refused_by_name() {
        let (tell, mut refusals) = tokio::sync::mpsc::unbounded_channel();
        let sent_away: SentAway = Arc::new(move |why| _ = tell.send(why.to_string()));
        let (mut subscriber, proxy) = listening::<XSubSocket>(Rules { sent_away, ..Rules::default() }).await;
        for unknown in ["STREAM", "CLIENT"] {
            let _peer = by_hand(&proxy, unknown, b"").await;
            let refused = timeout(BOUND, refusals.recv()).await.expect("it is refused").unwrap();
            assert!(refused.starts_with(&format!("it is a ZeroMQ {unknown}, expected one of ")), "{refused}");
        }
        let _peer = by_hand(&proxy, "PUB", b"\0\x01x").await;
        let message = timeout(BOUND, subscriber.recv()).await.expect("it is heard").unwrap();
        assert_eq!(message.get(0).unwrap()[..], *b"x");
    }

    /// Its connection is full in both directions, and then it is no more.
    #[tokio::test]
    async fn who_breaks_off_in_the_middle_of_everything_stops_nobody() {
        let (mut publisher, _proxy, mut peer) = patient_publisher().await;
        let many = [0, 2, 1, b'x'].repeat(10_000);
        while timeout(Duration::from_millis(100), peer.write_all(&many)).await.is_ok() {}
        let large = ZmqMessage::from(vec![7_u8; 60_000]);
        while timeout(Duration::from_millis(100), publisher.send(large.clone())).await.is_ok() {}
        peer.set_zero_linger().unwrap();
        drop(peer);
        let sent = timeout(BOUND, publisher.send(large)).await;
        assert!(sent.is_ok(), "the publisher waits for a subscriber that has gone");
    }

    /// If the XPUB's connection were closed with a subscription unread, the system would reset it, and destroy what the subscriber has not read.
    async fn subscribes_late(is_dropped: bool) {
        let (mut publisher, proxy, mut peer) = patient_publisher().await;
        // Publications fill all buffers up to the peer.
        let (large, mut sent) = (ZmqMessage::from(vec![7_u8; 60_000]), 0);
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
                proxy.finish(BOUND).await.unwrap();
            } else {
                proxy.finish_publisher(publisher, BOUND).await.unwrap();
            }
        };
        let reading = async {
            sleep(Duration::from_millis(50)).await;
            peer.write_all(b"\0\x02\x01y").await.unwrap();
            sleep(Duration::from_millis(50)).await;
            let mut all = Vec::new();
            timeout(BOUND, peer.read_to_end(&mut all)).await.expect("the end").expect("no reset before it");
            all.len()
        };
        let ((), read) = tokio::join!(finishing, reading);
        assert!(read > sent, "the subscriber read {read} bytes of {sent}");
    }

    #[tokio::test]
    async fn late_subscription_costs_a_slow_subscriber_nothing() {
        subscribes_late(true).await;
        subscribes_late(false).await;
    }

    /// The crate keeps the connections of an XPUB that was dropped while it waited for subscriptions.
    #[tokio::test]
    async fn a_proxy_is_finished_also_where_a_subscriber_stays() {
        let (mut publisher, proxy) = listening::<XPubSocket>(Rules::default()).await;
        let mut subscriber = SubSocket::new();
        connect(&mut subscriber, &proxy.address, BOUND).await.unwrap();
        subscriber.subscribe("").await.unwrap();
        publisher.recv().await.unwrap();
        assert!(timeout(Duration::from_millis(1), publisher.recv()).await.is_err(), "it waits");
        for _ in 0..100 {
            publisher.send(ZmqMessage::from(vec![7_u8; 1000])).await.unwrap();
        }
        drop(publisher);
        proxy.finish(BOUND).await.unwrap();
        for _ in 0..100 {
            timeout(BOUND, subscriber.recv()).await.expect("all of it arrives").unwrap();
        }
    }

    /// A finished proxy has delivered every message, even if the program ends right after its last one.
    #[tokio::test]
    async fn a_proxy_that_is_finished_has_passed_on_everything() {
        let (mut push, proxy) = listening::<PushSocket>(Rules::default()).await;
        let mut pull = PullSocket::new();
        connect(&mut pull, &proxy.address, BOUND).await.unwrap();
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
        crate::linger::close(push, BOUND).await.unwrap();
        proxy.finish(BOUND).await.unwrap();
        timeout(BOUND, reading).await.expect("all of it arrives").unwrap();
    }
}
