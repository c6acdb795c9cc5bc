//! An outbound proxy, between a socket that connects and its peer. It ends with its connection. SUB and XSUB connect again by themselves, so theirs
//! lives as long as they do.

use super::lengths::GateError;
use super::wire::{Listener, Wire, dial};
use super::{PATIENCE, PAUSE, Rules, closed, relay, serve};
use crate::endpoint::{EndpointError, endpoint, keep_trying};
use crate::linger::Lingering;
use std::convert::Infallible;
use std::io::{self, ErrorKind, Write};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use zeromq::{Socket, SocketType, ZmqError};

/// How often to check whether a socket still exists.
const LOOK: Duration = Duration::from_secs(1);

/// The outbound proxy of a socket that has connected. It goes on when this is dropped.
#[derive(Debug)]
pub struct Outbound {
    /// Ends when the proxy does.
    ends: oneshot::Receiver<Infallible>,
    closing: watch::Sender<bool>,
}

impl Outbound {
    /// Waits until the connection has ended. A SUB or XSUB connects again by itself, so its proxy ends only with the socket.
    pub async fn ended(&mut self) {
        let _ = (&mut self.ends).await;
    }

    /// Waits until all messages that the socket has sent have left this program, or its connection has ended. The socket must have been dropped
    /// before.
    ///
    /// # Errors
    /// When that takes longer than `bound`.
    pub async fn finish(self, bound: Duration) -> Result<(), Lingering> {
        self.closing.send_replace(true);
        timeout(bound, self.ends).await.map(|_| ()).map_err(|_| Lingering(bound))
    }
}

/// Connects `socket`, as [`endpoint::connect`](crate::endpoint::connect) does, through an outbound proxy. A program that ends after it has sent a
/// message must [finish](Outbound::finish) the proxy.
///
/// # Errors
/// When the text is no address, no peer answers within `patience`, or the peer is not one that a socket of this kind talks to.
pub async fn connect(
    socket: &mut impl Socket,
    text: &str,
    patience: Duration,
) -> Result<Outbound, EndpointError> {
    let peer = endpoint(text, None)?;
    // While the socket connects, a disconnected peer is an error of `connect`. Later the reason goes to standard error.
    let (tell, mut strange) = mpsc::unbounded_channel::<GateError>();
    let name = peer.clone();
    let hung_up = move |why| {
        if let Err(why) = tell.send(why) {
            let _ = writeln!(io::stderr(), "hung up on {name}: {}", why.0);
        }
    };
    let rules = Rules { sent_away: Arc::new(hung_up), stalled: None, ..Rules::default() };
    let trying =
        keep_trying(socket, &peer, patience, |socket, peer| Box::pin(attempt(socket, peer, rules.clone())));
    tokio::select! {
        biased;
        Some(why) = strange.recv() => Err(EndpointError::Stranger(peer.clone(), why.to_string())),
        ended = trying => ended,
    }
}

async fn attempt(socket: &mut impl Socket, peer: &str, rules: Rules) -> Result<Outbound, ZmqError> {
    let wire = reach(peer).await?;
    let (listener, inside) = Listener::bind("tcp://127.0.0.1:0").await?;
    let (end, ends) = oneshot::channel();
    let (closing, mut told) = watch::channel(false);
    let peer = peer.to_string();
    let (owner, kind) = (Arc::downgrade(&socket.backend()), socket.backend().socket_type());
    // Dropping this ends the proxy's task, unless the attempt succeeds.
    let mut relaying = JoinSet::new();
    relaying.spawn(async move {
        let _end: oneshot::Sender<Infallible> = end;
        if matches!(kind, SocketType::SUB | SocketType::XSUB) {
            let closing = told.clone();
            let end = async {
                while owner.strong_count() > 0 && timeout(LOOK, closed(&mut told)).await.is_err() {}
            };
            keep(listener, wire, peer, rules, closing, end).await;
        } else if let Ok((socket, _)) = listener.accept().await {
            drop(listener);
            relay(wire, socket, &rules, told, false).await;
        }
    });
    socket.connect(&inside).await?;
    relaying.detach_all();
    Ok(Outbound { ends, closing })
}

/// Connects a socket with its peer, each time that it connects, until `end`. The `first` connection to the peer is there already.
pub async fn keep(
    listener: Listener,
    first: Box<dyn Wire>,
    peer: String,
    rules: Rules,
    closing: watch::Receiver<bool>,
    end: impl Future<Output = ()>,
) {
    let mut first = Some(first);
    serve(listener, end, rules.shares_panics, |socket, _| {
        let (first, peer, rules, closing) = (first.take(), peer.clone(), rules.clone(), closing.clone());
        async move {
            let wire = match first {
                Some(wire) => Ok(Ok(wire)),
                None => timeout(PATIENCE, reach(&peer)).await,
            };
            // If the peer does not answer, the socket's connection is closed, and the socket tries again.
            if let Ok(Ok(wire)) = wire {
                relay(wire, socket, &rules, closing, false).await;
            }
        }
    })
    .await;
}

/// Connects to a peer as soon as it listens.
///
/// # Errors
/// When the system cannot even try.
pub async fn reach(peer: &str) -> io::Result<Box<dyn Wire>> {
    loop {
        match dial(peer).await {
            Err(error) if is_nobody_yet(peer, &error) => sleep(PAUSE).await,
            dialled => return dialled,
        }
    }
}

fn is_nobody_yet(peer: &str, error: &io::Error) -> bool {
    match error.kind() {
        ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable => true,
        ErrorKind::NotFound => peer.starts_with("ipc:"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attach;
    use crate::linger;
    use crate::relay::Inbound;
    use crate::relay::inbound::tests::{ANYWHERE, BOUND, listening};
    use crate::relay::wire::address_of;
    use futures_util::StreamExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use zeromq::{
        DealerSocket, PubSocket, PullSocket, PushSocket, SocketEvent, SocketRecv, SocketSend, SubSocket,
        XPubSocket, XSubSocket, ZmqMessage,
    };

    /// A new socket that has connected to this address, and its proxy.
    async fn connected<S: Socket>(at: &str) -> (S, Outbound) {
        let mut socket = S::new();
        let outbound = connect(&mut socket, at, BOUND).await.unwrap();
        (socket, outbound)
    }

    /// Listens without the crate, and plays a socket of this kind.
    async fn by_hand(kind: &str) -> (TcpListener, String, Vec<u8>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().map(address_of).unwrap();
        (listener, at, simnet::local::zmtp::handshake(kind))
    }

    /// Accepts a connection, and begins with these bytes.
    async fn greet(listener: &TcpListener, hello: &[u8]) -> TcpStream {
        let (mut peer, _) = listener.accept().await.unwrap();
        peer.write_all(hello).await.unwrap();
        peer
    }

    async fn says(peer: &mut TcpStream, expected: &[u8]) {
        let mut read = vec![0; expected.len()];
        timeout(BOUND, peer.read_exact(&mut read)).await.expect("it says something").unwrap();
        assert_eq!(read, expected);
    }

    #[tokio::test]
    async fn a_servers_heartbeat_is_answered_and_its_messages_come() {
        let (listener, at, hello) = by_hand("PUB").await;
        let serving = async {
            let mut peer = greet(&listener, &hello).await;
            peer.read_exact(&mut [0; 64]).await.unwrap();
            // One frame, read to its end: READY.
            let mut head = [0; 2];
            peer.read_exact(&mut head).await.unwrap();
            peer.read_exact(&mut vec![0; head[1].into()]).await.unwrap();
            says(&mut peer, b"\0\x01\x01").await;
            for number in *b"123" {
                peer.write_all(&[b"\x04\x08\x04PING\0\x0a", &[number][..]].concat()).await.unwrap();
                says(&mut peer, &[b"\x04\x06\x04PONG", &[number][..]].concat()).await;
                peer.write_all(&[0, 1, number]).await.unwrap();
            }
            peer
        };
        let hearing = async {
            let (mut socket, _outbound) = connected::<SubSocket>(&at).await;
            socket.subscribe("").await.unwrap();
            for number in *b"123" {
                let message = timeout(BOUND, socket.recv()).await.expect("it comes").unwrap();
                assert_eq!(message.get(0).unwrap()[..], [number]);
            }
        };
        tokio::join!(serving, hearing);
    }

    /// Publishes at this address until the socket hears it.
    async fn hears_again(socket: &mut SubSocket, at: &str) {
        let mut publisher = PubSocket::new();
        let _inbound = Inbound::open(at, &mut publisher).await.unwrap();
        let publishing = async {
            loop {
                publisher.send("again".into()).await.unwrap();
                sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            heard = timeout(BOUND, async { while socket.recv().await.is_err() {} }) => heard.expect("it is heard again"),
            () = publishing => {}
        }
    }

    /// A SUB connects again by itself, and its proxy waits for the peer.
    #[tokio::test]
    async fn a_publisher_that_comes_back_is_heard_again() {
        let (publisher, inbound) = listening::<PubSocket>(Rules::default()).await;
        let at = inbound.address.clone();
        let (mut socket, _outbound) = connected::<SubSocket>(&at).await;
        socket.subscribe("").await.unwrap();
        drop(publisher);
        inbound.close().await;
        hears_again(&mut socket, &at).await;
    }

    #[tokio::test]
    async fn a_proxy_that_is_finished_has_passed_on_everything() {
        let (mut pull, inbound) = listening::<PullSocket>(Rules::default()).await;
        let (mut push, outbound) = connected::<PushSocket>(&inbound.address).await;
        let sending = async {
            for _ in 0..100 {
                while push.send(ZmqMessage::from(vec![7_u8; 60_000])).await.is_err() {
                    tokio::task::yield_now().await;
                }
            }
            linger::close(push, BOUND).await.unwrap();
            outbound.finish(BOUND).await.unwrap();
        };
        let reading = async {
            for _ in 0..100 {
                pull.recv().await.unwrap();
            }
        };
        timeout(BOUND, async { tokio::join!(sending, reading) }).await.expect("all of it arrives");
    }

    /// The crate keeps the connection of an XPUB that was dropped while it waited for subscriptions.
    #[tokio::test]
    async fn a_proxy_is_finished_also_where_a_subscriber_stays() {
        let (mut subscriber, inbound) = listening::<XSubSocket>(Rules::default()).await;
        subscriber.subscribe("").await.unwrap();
        let (mut publisher, outbound) = connected::<XPubSocket>(&inbound.address).await;
        publisher.recv().await.unwrap();
        assert!(timeout(Duration::from_millis(1), publisher.recv()).await.is_err(), "it waits");
        publisher.send("last".into()).await.unwrap();
        drop(publisher);
        outbound.finish(BOUND).await.unwrap();
        timeout(BOUND, subscriber.recv()).await.expect("it arrives").unwrap();
    }

    /// The address to which the socket behind these events has connected: the inside of its proxy.
    async fn inside(events: &mut attach::Events) -> String {
        match timeout(BOUND, events.next()).await {
            Ok(Some(SocketEvent::Connected(endpoint, _))) => {
                endpoint.to_string().trim_start_matches("tcp://").to_string()
            }
            other => panic!("expected that it has connected, got {other:?}"),
        }
    }

    async fn is_gone(inside: &str) {
        let gone = async { while TcpStream::connect(inside).await.is_ok() {} };
        timeout(BOUND, gone).await.expect("nobody listens there any more");
    }

    /// A server that hangs up on every client must not cost a port each time.
    #[tokio::test]
    async fn a_proxy_has_a_port_no_longer_than_it_needs_one() {
        let (mut server, mut publisher) = (zeromq::RouterSocket::new(), PubSocket::new());
        let at = Inbound::open(ANYWHERE, &mut server).await.unwrap();
        let mut dealer = DealerSocket::new();
        let mut events = attach::watch(&mut dealer);
        connect(&mut dealer, &at.address, BOUND).await.unwrap();
        is_gone(&inside(&mut events).await).await;

        let at = Inbound::open(ANYWHERE, &mut publisher).await.unwrap();
        let mut subscriber = SubSocket::new();
        let mut events = attach::watch(&mut subscriber);
        connect(&mut subscriber, &at.address, BOUND).await.unwrap();
        let inside = inside(&mut events).await;
        TcpStream::connect(&inside).await.expect("a SUB may come back");
        drop(subscriber);
        is_gone(&inside).await;
    }

    /// Another kind of socket takes the publisher's place, and a foreign program connects to the proxy's inside; then the publisher is back.
    #[tokio::test]
    async fn neither_a_wrong_server_nor_a_stranger_inside_keeps_a_subscriber_from_its_publisher() {
        let (publisher, inbound) = listening::<PubSocket>(Rules::default()).await;
        let at = inbound.address.clone();
        let mut socket = SubSocket::new();
        let mut events = attach::watch(&mut socket);
        connect(&mut socket, &at, BOUND).await.unwrap();
        socket.subscribe("").await.unwrap();
        let _stranger = TcpStream::connect(inside(&mut events).await).await.unwrap();
        drop(publisher);
        inbound.close().await;

        let listener = TcpListener::bind(at.trim_start_matches("tcp://")).await.unwrap();
        let hello = simnet::local::zmtp::handshake("REP");
        let wrong = async {
            loop {
                let mut peer = greet(&listener, &hello).await;
                // The stranger says nothing. A SUB says all that it has for a REP, and hangs up.
                if timeout(Duration::from_millis(500), peer.read_exact(&mut [0; 64])).await.is_ok() {
                    let ended = timeout(BOUND, peer.read_to_end(&mut Vec::new())).await;
                    return ended.expect("it hangs up").unwrap();
                }
            }
        };
        tokio::select! {
            _ = wrong => {}
            () = async { while socket.recv().await.is_err() {} } => panic!("nothing was published"),
        }
        drop(listener);

        hears_again(&mut socket, &at).await;
    }

    /// The publisher sends more than the subscriber will ever read. The subscriber's last message still arrives.
    #[tokio::test]
    async fn the_last_words_of_a_socket_pass_a_flood() {
        let (listener, at, hello) = by_hand("XPUB").await;
        let serving = async {
            let (mut from_socket, mut to_socket) = greet(&listener, &hello).await.into_split();
            let flood = async {
                let many = [0, 1, 7].repeat(10_000);
                while to_socket.write_all(&many).await.is_ok() {}
            };
            let mut heard = Vec::new();
            let hearing = async {
                while !heard.ends_with(b"\0\x02\0x") {
                    let read =
                        from_socket.read_buf(&mut heard).await.expect("no reset before its last words");
                    assert!(read > 0, "it ended without its last words: {heard:?}");
                }
            };
            tokio::select! {
                () = async { tokio::join!(flood, std::future::pending::<()>()); } => {}
                () = hearing => {}
            }
        };
        let leaving = async {
            let (mut socket, outbound) = connected::<SubSocket>(&at).await;
            socket.subscribe("x").await.unwrap();
            socket.subscribe("").await.unwrap();
            socket.recv().await.unwrap();
            socket.unsubscribe("x").await.unwrap();
            drop(socket);
            outbound.finish(BOUND).await.unwrap();
        };
        timeout(BOUND, async { tokio::join!(serving, leaving) }).await.expect("it is heard");
    }

    /// The publisher has sent more than any peer will read, and breaks off; so the socket's last message has no receiver.
    #[tokio::test]
    async fn a_proxy_between_two_that_have_gone_ends() {
        let (listener, at, hello) = by_hand("PUB").await;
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
            // The socket may have noticed.
            let _ = socket.subscribe(word).await;
            sleep(Duration::from_millis(10)).await;
        }
        drop(socket);
        outbound.finish(BOUND / 2).await.unwrap();
    }

    /// A PUSH never reads: it notices the end when it writes, as it does without a proxy.
    #[tokio::test]
    async fn who_does_not_read_notices_the_end_of_its_peer_when_it_writes() {
        let (pull, inbound) = listening::<PullSocket>(Rules::default()).await;
        let (mut push, _outbound) = connected::<PushSocket>(&inbound.address).await;
        drop(pull);
        inbound.close().await;
        let noticing = async {
            while push.send("lost".into()).await.is_ok() {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(BOUND, noticing).await.expect("it notices");
    }

    #[tokio::test]
    async fn errors_name_the_peer() {
        let mut first = PullSocket::new();
        let at = crate::endpoint::bind(&mut first, ANYWHERE).await.unwrap();
        let error = connect(&mut PullSocket::new(), &at, BOUND).await.unwrap_err();
        assert!(matches!(&error, EndpointError::Stranger(peer, _) if *peer == at), "{error}");
        first.close().await;
        let patience = Duration::from_millis(100);
        let error = connect(&mut PushSocket::new(), &at, patience).await.unwrap_err();
        assert!(
            matches!(&error, EndpointError::Unreachable(peer, same) if *peer == at && *same == patience),
            "{error}"
        );
        let error = connect(&mut PushSocket::new(), "no..name:1", BOUND).await.unwrap_err();
        assert!(error.to_string().starts_with("could not connect to tcp://no..name:1: "), "{error}");
    }

    #[tokio::test]
    async fn server_of_an_unknown_type_is_refused_by_name() {
        let (listener, at, hello) = by_hand("STREAM").await;
        let mut socket = XSubSocket::new();
        let (_peer, refused) = tokio::join!(greet(&listener, &hello), connect(&mut socket, &at, BOUND));
        let error = refused.unwrap_err().to_string();
        assert!(error.contains(&at) && error.contains("it is a ZeroMQ STREAM, expected one of "), "{error}");
    }

    /// Before the handshake is over, and after it.
    #[tokio::test]
    async fn a_length_that_nobody_can_keep_is_an_error_and_no_end_of_the_program() {
        let huge = [&[2][..], &u64::MAX.to_be_bytes()].concat();
        let (listener, at, hello) = by_hand("ROUTER").await;
        let serving = async {
            let peer = greet(&listener, &[&hello[..64], &huge].concat()).await;
            let mut second = greet(&listener, &hello).await;
            second.read_exact(&mut [0; 64]).await.unwrap();
            (peer, second)
        };
        let connecting = async {
            let error = connect(&mut DealerSocket::new(), &at, BOUND).await.unwrap_err();
            let expected = "read a frame of 18446744073709551615 bytes, expected at most 1048576";
            assert!(error.to_string().ends_with(expected), "{error}");
            let mut socket = DealerSocket::new();
            let mut events = attach::watch(&mut socket);
            connect(&mut socket, &at, BOUND).await.unwrap();
            assert!(matches!(events.next().await, Some(SocketEvent::Connected(..))));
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
        let event = timeout(BOUND, notices).await.expect("it notices");
        assert!(matches!(event, Some(SocketEvent::Disconnected(_))), "{event:?}");
    }
}
