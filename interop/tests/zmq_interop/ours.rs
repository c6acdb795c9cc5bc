//! Our side of each test case: one socket of the `zeromq` crate, used as in lab 01's programs.

use crate::libzmq::Peer;
use bytes::Bytes;
use futures_util::StreamExt;
use simnet::test_kit::TIMEOUT;
use std::future::Future;
use std::time::Duration;
use tokio::time::timeout;
use zeromq::{
    DealerSocket, PubSocket, PullSocket, PushSocket, RepSocket, ReqSocket, RouterSocket, Socket, SocketEvent,
    SocketRecv, SocketSend, SubSocket, XPubSocket, XSubSocket, ZmqMessage,
};

const TOPIC: &str = "t";
const SIZES: [usize; 6] = [0, 1, 255, 256, 1000, 70_000];

/// Returns the frames of message `number`. This must match `payload` in `peer.py`.
fn payload(number: usize) -> Vec<Vec<u8>> {
    vec![number.to_string().into_bytes(), vec![(number % 251) as u8; SIZES[number % SIZES.len()]]]
}

/// Builds a multipart message. Panics if `frames` is empty.
pub fn message(frames: Vec<Vec<u8>>) -> ZmqMessage {
    ZmqMessage::try_from(frames.into_iter().map(Bytes::from).collect::<Vec<_>>()).expect("at least one frame")
}

fn frames(message: ZmqMessage) -> Vec<Vec<u8>> {
    message.into_vec().into_iter().map(|frame| frame.to_vec()).collect()
}

/// Awaits `done`. Panics with the label `what` if it fails or takes longer than [`TIMEOUT`].
pub async fn with_timeout<T, E: std::fmt::Display>(
    what: &str,
    done: impl Future<Output = Result<T, E>>,
) -> T {
    let done = timeout(TIMEOUT, done).await.unwrap_or_else(|_| panic!("{what}: timed out after {TIMEOUT:?}"));
    done.unwrap_or_else(|error| panic!("{what}: {error}"))
}

/// One test case against a libzmq socket of type `theirs`. `bind` is true if our socket binds.
pub struct PairTest<'a> {
    pub python: &'a std::path::Path,
    pub theirs: &'a str,
    pub bind: bool,
    /// The endpoint to bind. Port 0 selects a free port.
    pub endpoint: String,
    pub rounds: usize,
    pub options: &'a [&'a str],
}

impl PairTest<'_> {
    /// Creates both sockets and waits until they are connected. A `zeromq` socket cannot send without a peer,
    /// and a listening one skips peers that are still in the handshake.
    async fn join<S: Socket>(&self) -> (S, Peer) {
        let mut socket = S::new();
        let start =
            |mode, at: &str| Peer::start(self.python, self.theirs, mode, at, self.rounds, self.options);
        let peer = if self.bind {
            let at = with_timeout("bind", socket.bind(&self.endpoint)).await;
            let mut events = socket.monitor();
            let peer = start("connect", &at.to_string());
            match timeout(TIMEOUT, events.next()).await {
                Ok(Some(SocketEvent::Accepted(..))) => peer,
                other => panic!("expected a connection from libzmq, got {other:?}"),
            }
        } else {
            let peer = start("bind", &self.endpoint);
            with_timeout("connect", socket.connect(&peer.endpoint)).await;
            peer
        };
        (socket, peer)
    }

    async fn ask<S: Socket + SocketSend + SocketRecv>(&self, envelope: &[Vec<u8>]) {
        let (mut socket, peer) = self.join::<S>().await;
        for number in 0..self.rounds {
            let sent = [envelope, &payload(number)].concat();
            with_timeout("our request", socket.send(message(sent.clone()))).await;
            let got = frames(with_timeout("a reply", socket.recv()).await);
            assert_eq!(got, sent, "reply {number}");
        }
        peer.expect_ok();
    }

    async fn answer<S: Socket + SocketSend + SocketRecv>(&self, envelope: usize) {
        let (mut socket, peer) = self.join::<S>().await;
        for number in 0..self.rounds {
            let got = with_timeout("a request", socket.recv()).await;
            assert_eq!(frames(got.clone())[envelope..], payload(number), "request {number}");
            with_timeout("our reply", socket.send(got)).await;
        }
        peer.expect_ok();
    }

    async fn push(&self) {
        let (mut socket, peer) = self.join::<PushSocket>().await;
        for number in 0..self.rounds {
            with_timeout("our message", socket.send(message(payload(number)))).await;
        }
        peer.expect_ok();
    }

    async fn pull(&self) {
        let (mut socket, mut peer) = self.join::<PullSocket>().await;
        for number in 0..self.rounds {
            let got = frames(with_timeout("a message", socket.recv()).await);
            assert_eq!(got, payload(number), "message {number}");
        }
        peer.write_line("done");
        peer.expect_ok();
    }

    /// Sends `hello` until the subscriber confirms its subscription, then publishes the messages.
    async fn publish<S: Socket + SocketSend>(&self, mut socket: S, peer: Peer) {
        let hello = || message(vec![TOPIC.into(), b"hello".to_vec()]);
        let subscribed = async {
            while peer.try_read_line().as_deref() != Some("subscribed") {
                socket.send(hello()).await?;
                // Pace the messages so that no queue fills up before the confirmation arrives.
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            Ok::<(), zeromq::ZmqError>(())
        };
        with_timeout("wait for the subscriber", subscribed).await;
        for number in 0..self.rounds {
            for topic in ["other", TOPIC] {
                let sent = [vec![topic.as_bytes().to_vec()], payload(number)].concat();
                with_timeout("publish", socket.send(message(sent))).await;
            }
        }
        peer.expect_ok();
    }

    /// Checks that our XPUB socket receives the peer's subscription message, and then publishes the test
    /// messages.
    async fn publish_with_xpub(&self) {
        let (mut socket, peer) = self.join::<XPubSocket>().await;
        let seen = frames(with_timeout("a subscription", socket.recv()).await);
        assert_eq!(seen, vec![b"\x01t".to_vec()], "the subscription");
        self.publish(socket, peer).await;
    }

    /// Receives and checks the published messages. The socket must already be subscribed.
    async fn receive_published<S: Socket + SocketRecv>(&self, mut socket: S, mut peer: Peer) {
        let mut got = frames(with_timeout("something published", socket.recv()).await);
        if got == [TOPIC.as_bytes(), b"hello"] {
            peer.write_line("subscribed");
            while got == [TOPIC.as_bytes(), b"hello"] {
                got = frames(with_timeout("something published", socket.recv()).await);
            }
        }
        for number in 0..self.rounds {
            let expected = [vec![TOPIC.as_bytes().to_vec()], payload(number)].concat();
            assert_eq!(got, expected, "publication {number}");
            if number + 1 < self.rounds {
                got = frames(with_timeout("something published", socket.recv()).await);
            }
        }
        peer.write_line("done");
        peer.expect_ok();
    }

    /// Runs the test case with a socket of type `ours` on our side.
    pub async fn run_with(&self, ours: &str) {
        match (ours, self.theirs) {
            ("REQ", _) => self.ask::<ReqSocket>(&[]).await,
            ("DEALER", "REP") => self.ask::<DealerSocket>(&[Vec::new()]).await,
            ("DEALER", _) => self.ask::<DealerSocket>(&[]).await,
            ("REP", _) => self.answer::<RepSocket>(0).await,
            ("ROUTER", "REQ") => self.answer::<RouterSocket>(2).await,
            ("ROUTER", _) => self.answer::<RouterSocket>(1).await,
            ("PUSH", _) => self.push().await,
            ("PULL", _) => self.pull().await,
            ("PUB", _) => {
                let (socket, peer) = self.join::<PubSocket>().await;
                self.publish(socket, peer).await;
            }
            ("XPUB", _) => self.publish_with_xpub().await,
            ("SUB", _) => {
                let (mut socket, peer) = self.join::<SubSocket>().await;
                with_timeout("subscribe", socket.subscribe(TOPIC)).await;
                self.receive_published(socket, peer).await;
            }
            ("XSUB", _) => {
                let (mut socket, peer) = self.join::<XSubSocket>().await;
                with_timeout("subscribe", socket.send(message(vec![b"\x01t".to_vec()]))).await;
                self.receive_published(socket, peer).await;
            }
            (other, _) => unreachable!("unknown socket type {other}"),
        }
    }
}
