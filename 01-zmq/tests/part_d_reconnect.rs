//! Part D: a socket that reconnects to its server, and what that guarantees.

mod harness;
mod raw;
mod readable;
mod stepped_clock;

use harness::{ANY_PORT, TIMEOUT, run_test, waiting, with_rule};
use raw::Raw;
use readable::expect;
use simnet::rule::expect_ok;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use stepped_clock::use_stepped_clock;
use tokio::net::TcpListener;
use zeromq::{RouterSocket, Socket, SocketRecv, SocketSend, ZmqMessage};
use zmq::attach::{frames, message};
use zmq::endpoint;
use zmq::envelope::Frames;
use zmq::reconnect::{Arrival, Away, Dealer, Unanswered};

fn frames_of(texts: &[&str]) -> Frames {
    texts.iter().map(|word| word.as_bytes().to_vec()).collect()
}

fn numbered(number: usize) -> Frames {
    vec![number.to_string().into_bytes()]
}

async fn router(endpoint: &str) -> (RouterSocket, String) {
    let mut socket = RouterSocket::new();
    let bound = endpoint::bind(&mut socket, endpoint).await;
    (socket, expect_ok("the server can bind its port", "an endpoint", bound))
}

async fn send(dealer: &mut Dealer, frames: Frames) -> Result<(), Away> {
    waiting("the test", "`Dealer::send` to return", dealer.send(frames)).await
}

/// Calls `recv` after the server has closed the connection.
async fn recv_lost(dealer: &mut Dealer) -> Arrival {
    let receiving = waiting("the test", "`Dealer::recv` to return `Lost`", dealer.recv());
    with_rule("`recv` reports a disconnection", receiving).await
}

/// Calls `recv` after the server has restarted.
async fn recv_back(dealer: &mut Dealer) -> Arrival {
    let receiving = waiting("the test", "`Dealer::recv` to reconnect and return `Back`", dealer.recv());
    with_rule("`recv` reconnects to the restarted server, and reports it", receiving).await
}

async fn receive(server: &mut RouterSocket) -> ZmqMessage {
    waiting("the test's server", "a message that was passed to `Dealer::send`", server.recv()).await.unwrap()
}

/// A dealer reports a disconnection, returns an unsent message and reconnects, even if calls of `recv` are canceled.
#[test]
fn part_d_dealer_returns_unsent_message_and_reconnects() {
    run_test(async {
        let (mut server, endpoint) = router(ANY_PORT).await;
        let mut dealer =
            waiting("the dealer", "a connection to the server", Dealer::connect(&endpoint, TIMEOUT))
                .await
                .unwrap();
        expect(
            "a send succeeds while the server is connected",
            Ok(()),
            send(&mut dealer, frames_of(&["hello"])).await,
        );
        // Wait for the message first: a `zeromq` socket that is closed while it accepts a connection leaks
        // that connection.
        receive(&mut server).await;
        server.close().await;
        expect("`recv` reports a disconnection without a send", Arrival::Lost, recv_lost(&mut dealer).await);
        let request = frames_of(&["", "kept"]);
        let rule = "a message that cannot be sent is returned to the caller";
        expect(rule, Err(Away(request.clone())), send(&mut dealer, request.clone()).await);

        let (mut server, _) = router(&endpoint).await;
        expect(
            "`recv` reconnects to the restarted server, and reports it",
            Arrival::Back,
            recv_back(&mut dealer).await,
        );
        for number in 0..100 {
            let sent = send(&mut dealer, numbered(number)).await;
            expect("sends succeed after the reconnect", Ok(()), sent);
        }
        let mut identity = None;
        for number in 0..100 {
            let mut got = frames(receive(&mut server).await);
            identity = Some(got.remove(0));
            expect("the restarted server receives each message once, in order", numbered(number), got);
        }
        server.send(message(vec![identity.unwrap(), b"reply".to_vec()])).await.unwrap();
        expect(
            "replies arrive after the reconnect",
            Arrival::Message(frames_of(&["reply"])),
            waiting("the dealer", "the server's reply", dealer.recv()).await,
        );
    });
    run_test(check_that_reconnecting_has_no_timeout());
    run_test(check_arrivals("`recv` returns the messages that have arrived, and then `Lost`", Dealer::recv));
    run_test(check_arrivals(
        "`recv` is cancel safe: a dropped call loses no message or event",
        recv_with_cancellations,
    ));
    run_test(check_that_a_canceled_reconnect_is_repeated());
    run_test(check_three_connections_in_a_row());
}

/// The server closes two connections. A failed `send` is the first sign of the first, and `recv` notices the second.
async fn check_three_connections_in_a_row() {
    use_stepped_clock();
    let (mut dealer, mut server, listener) = connect_to_raw_server().await;
    let request = frames_of(&["", "request", ""]);

    for sends_first in [true, false] {
        drop(server);
        if sends_first {
            let sending = async {
                loop {
                    match send(&mut dealer, request.clone()).await {
                        Ok(()) => tokio::task::yield_now().await,
                        Err(away) => return away,
                    }
                }
            };
            let rule =
                "a message that the socket rejects is returned, even before `recv` has reported `Lost`";
            let sending = waiting("the test", "`Dealer::send` to fail", sending);
            expect(rule, Away(request.clone()), with_rule(rule, sending).await);
        }

        // The server accepts at once, so a dealer that skips `Lost` returns `Back` here instead of waiting.
        let receiving = async {
            let rule = "`recv` reports every disconnection, even one that has made a send fail";
            expect(rule, Arrival::Lost, recv_lost(&mut dealer).await);
            expect("`recv` reports every reconnect", Arrival::Back, recv_back(&mut dealer).await);
        };
        let accepting = async {
            let mut server = Raw::accept(&listener).await;
            server.handshake("ROUTER").await;
            server
        };
        server = tokio::join!(receiving, accepting).1;

        let rule = "messages keep their empty frames in both directions";
        expect(rule, Ok(()), send(&mut dealer, request.clone()).await);
        let got =
            waiting("the test's server", "a message that was passed to `Dealer::send`", server.recv()).await;
        expect(rule, Some(request.clone()), got);
        server.send(&[b""]).await;
        server.send(&[b"", b"reply"]).await;
        for expected in [frames_of(&[""]), frames_of(&["", "reply"])] {
            let arrival = waiting("the dealer", "the server's message", dealer.recv()).await;
            expect(rule, Arrival::Message(expected), arrival);
        }
    }
}

/// Connects a dealer to a server whose every byte the test controls. The listener keeps the port reserved.
async fn connect_to_raw_server() -> (Dealer, Raw, TcpListener) {
    let (listener, endpoint) = raw::listen().await;
    let accepting = async {
        let mut server = Raw::accept(&listener).await;
        server.handshake("ROUTER").await;
        server
    };
    let (dealer, server) = tokio::join!(Dealer::connect(&endpoint, TIMEOUT), accepting);
    (dealer.unwrap(), server, listener)
}

/// Calls `recv` until a call returns. The first call is dropped when it waits for the first time, the second when it
/// waits for the second time, and so on.
async fn recv_with_cancellations(dealer: &mut Dealer) -> Arrival {
    let mut allowed_waits = 0;
    loop {
        let mut call = pin!(dealer.recv());
        let mut waits = 0;
        let polling = poll_fn(|context| match call.as_mut().poll(context) {
            Poll::Ready(arrival) => Poll::Ready(Some(arrival)),
            Poll::Pending if waits == allowed_waits => Poll::Ready(None),
            Poll::Pending => {
                waits += 1;
                Poll::Pending
            }
        });
        if let Some(arrival) = polling.await {
            return arrival;
        }
        allowed_waits += 1;
    }
}

/// The server sends 20 messages and closes the connection, before the first call of `recv`.
async fn check_arrivals(rule: &'static str, recv: impl AsyncFn(&mut Dealer) -> Arrival) {
    let (mut dealer, mut server, _listener) = connect_to_raw_server().await;
    for number in 0..20 {
        server.send(&[number.to_string().as_bytes()]).await;
    }
    drop(server);

    for expected in (0..20).map(numbered).map(Arrival::Message).chain([Arrival::Lost]) {
        let receiving = waiting("the test", "`Dealer::recv` to return", recv(&mut dealer));
        expect(rule, expected, with_rule(rule, receiving).await);
    }
}

/// A timeout drops a call of `recv` while the server is down. The server then restarts.
async fn check_that_a_canceled_reconnect_is_repeated() {
    let (mut server, endpoint) = router(ANY_PORT).await;
    let mut dealer = Dealer::connect(&endpoint, TIMEOUT).await.unwrap();
    send(&mut dealer, numbered(0)).await.unwrap();
    receive(&mut server).await;
    server.close().await;
    expect("`recv` reports a disconnection", Arrival::Lost, recv_lost(&mut dealer).await);

    let arrival = tokio::time::timeout(Duration::from_millis(1), dealer.recv()).await;
    expect("after `Lost`, `recv` returns nothing until it has reconnected", None, arrival.ok());
    let (mut server, _) = router(&endpoint).await;

    let rule = "`recv` is cancel safe: if a call is dropped while it reconnects, the next call reconnects";
    let receiving = waiting("the test", "`Dealer::recv` to reconnect and return `Back`", dealer.recv());
    expect(rule, Arrival::Back, with_rule(rule, receiving).await);
    expect(rule, Ok(()), send(&mut dealer, numbered(1)).await);
    with_rule(rule, receive(&mut server)).await;
}

/// The server closes the connection, and completes no further handshake. The paused clock skips the wait.
async fn check_that_reconnecting_has_no_timeout() {
    let (mut dealer, server, _listener) = connect_to_raw_server().await;
    drop(server);
    let lost = recv_lost(&mut dealer).await;
    expect("`recv` reports a disconnection", Arrival::Lost, lost);

    tokio::time::pause();
    let arrival = tokio::time::timeout(Duration::from_secs(6), dealer.recv()).await;
    expect("after `Lost`, `recv` returns nothing until it has reconnected", None, arrival.ok());
}

/// At-least-once delivery: a client that keeps its unanswered requests loses none in a server restart.
#[test]
fn part_d_unanswered_requests_are_resent_after_a_server_crash() {
    run_test(async {
        let (mut server, endpoint) = router(ANY_PORT).await;
        let mut dealer =
            waiting("the dealer", "a connection to the server", Dealer::connect(&endpoint, TIMEOUT))
                .await
                .unwrap();
        let mut unanswered = Unanswered::default();
        for text in ["a", "b", "c"] {
            let number = unanswered.ask(frames_of(&[text])) as usize;
            send(&mut dealer, [numbered(number), frames_of(&[text])].concat()).await.unwrap();
        }
        // The server answers b, and crashes before answering a and c.
        let requests = [receive(&mut server).await, receive(&mut server).await, receive(&mut server).await];
        let second = requests.into_iter().nth(1).unwrap();
        server.send(second).await.unwrap();
        let Arrival::Message(reply) = waiting("the dealer", "the server's reply", dealer.recv()).await else {
            panic!("the reply to b should arrive")
        };
        expect(
            "`answered` returns the request with the reply's number",
            Some(frames_of(&["b"])),
            unanswered.answered(u64::from(reply[0][0] - b'0')),
        );
        server.close().await;
        expect("`recv` reports the disconnection", Arrival::Lost, recv_lost(&mut dealer).await);
        let (mut server, _) = router(&endpoint).await;
        expect("`recv` reports the reconnect", Arrival::Back, recv_back(&mut dealer).await);
        for (number, request) in unanswered.again() {
            send(&mut dealer, [numbered(number as usize), request.clone()].concat()).await.unwrap();
        }
        for expected in [["1", "a"], ["3", "c"]] {
            let got = frames(receive(&mut server).await);
            expect(
                "the unanswered requests are resent, oldest first",
                frames_of(&expected),
                got[1..].to_vec(),
            );
        }
    });
}
