//! Part A: request-reply.

mod background;
mod ipc;
mod raw;
mod stepped_clock;

use background::{TIMEOUT, expect_success, spawn_background, with_timeout};
use futures_util::future::join;
use raw::Raw;
use simnet::rule::{expect, expect_that};
use std::time::Duration;
use stepped_clock::{expect_duration, use_stepped_clock};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::AbortHandle;
use zeromq::{RepSocket, ReqSocket, Socket, SocketRecv, SocketSend, ZmqError, ZmqMessage};
use zmq::endpoint::{bind, connect};
use zmq::hello::answer::{NoReply, answer};
use zmq::hello::client::{HelloError, ask};
use zmq::hello::server::{Event, serve};

/// A server that runs in the background until the test ends.
struct Server {
    at: String,
    events: UnboundedReceiver<Event>,
    task: AbortHandle,
}

impl Server {
    async fn start(at: &str) -> Self {
        let mut socket = RepSocket::new();
        let at = bind(&mut socket, at).await.expect("a free address");
        let (sender, events) = unbounded_channel();
        let serving = async move {
            serve(&mut socket, Duration::ZERO, |event| {
                let _ = sender.send(event);
            })
            .await;
        };
        Server { at, events, task: spawn_background(serving) }
    }

    async fn next(&mut self) -> Event {
        let awaited = "the server to pass its next event to `observe`";
        let receiving = async { self.events.recv().await.ok_or("`serve` has returned") };
        expect_success("the server reports each reply", "the test", awaited, receiving).await
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn client(at: &str) -> ReqSocket {
    let mut socket = ReqSocket::new();
    connect(&mut socket, at, TIMEOUT).await.expect("a server");
    socket
}

/// Sends an arbitrary request, and returns the single-frame reply.
async fn send_request(socket: &mut ReqSocket, message: ZmqMessage) -> String {
    socket.send(message).await.expect("the REQ should be ready to send");
    let rule = "each request gets one reply, even a malformed one";
    let reply = expect_success(rule, "the test's client", "the server's reply", socket.recv()).await;
    String::try_from(reply).expect("the reply should be one text frame")
}

/// Calls `ask`, and fails the test with `rule` unless that succeeds.
async fn expect_world(rule: &str, socket: &mut ReqSocket) {
    expect_success(rule, "the client", "the server's reply `World`", ask(socket, TIMEOUT)).await;
}

/// `Hello` gets the reply `World`, and any other request gets an error reply.
#[test]
fn part_a_hello_gets_world_and_other_requests_get_an_error() {
    expect("`Hello` is answered with `World`", "World", answer(&[b"Hello"]).as_str());
    let wrong_requests: [&[&[u8]]; 10] = [
        &[b"hello"],
        &[b"Hell"],
        &[b"Hello\n"],
        &[b"Hello\xff"],
        &[b""],
        &[],
        &[b"Hello", b"Hello"],
        &[b"Hello", b""],
        &[b"", b"Hello"],
        &[b"Hel", b"lo"],
    ];
    for wrong in wrong_requests {
        let reply = answer(wrong);
        let holds = reply.starts_with("error: ")
            && reply.contains(" request ")
            && reply.ends_with(" expected `Hello`");
        expect_that(
            "any other request gets an error reply",
            "error: invalid request …; expected `Hello`",
            holds,
            reply,
        );
    }

    let reply = answer(&[b"Hullo"]);
    let rule = "an error reply describes the request with `shown`";
    expect_that(rule, "a reply that contains `Hullo`", reply.contains("`Hullo`"), reply);
}

/// Sends ten requests over TCP, and ten over a Unix socket.
#[tokio::test]
async fn part_a_each_request_gets_its_reply_over_tcp_and_ipc() {
    let dir = ipc::directory();
    let path = format!("ipc://{}", dir.path().join("hello").display());
    for at in ["tcp://127.0.0.1:0", &path] {
        let mut server = Server::start(at).await;
        let mut client = client(&server.at).await;
        for number in 1..=10 {
            let rule = format!("each request is answered (request {number} of 10, at {at})");
            expect_world(&rule, &mut client).await;
            expect(
                "the server reports each reply",
                Event::Answered("World".to_string()),
                server.next().await,
            );
        }
    }
}

/// A request with wrong text or extra frames gets a reply too, and the server keeps serving.
#[tokio::test]
async fn part_a_server_keeps_serving_after_a_malformed_request() {
    let mut server = Server::start("tcp://127.0.0.1:0").await;
    let mut client = client(&server.at).await;
    let mut parts = ZmqMessage::from("Hello");
    parts.push_back("Hello".into());
    for wrong in [ZmqMessage::from("Hullo"), ZmqMessage::from(""), parts] {
        let reply = send_request(&mut client, wrong).await;
        expect_that(
            "a malformed request gets an error reply",
            "error: …",
            reply.starts_with("error: "),
            &reply,
        );
        expect("the server reports each reply", Event::Answered(reply), server.next().await);
        expect_world("the server keeps serving after a malformed request", &mut client).await;
        expect("the server reports each reply", Event::Answered("World".to_string()), server.next().await);
    }
}

/// A client disconnects before its reply arrives. The server must keep serving the others.
#[tokio::test]
async fn part_a_disconnected_client_does_not_affect_other_clients() {
    let mut server = Server::start("tcp://127.0.0.1:0").await;
    for _ in 0..20 {
        let mut departing = client(&server.at).await;
        departing.send(ZmqMessage::from("Hello")).await.expect("the REQ should be ready to send");
        let mut remaining = client(&server.at).await;
        drop(departing);
        expect_world("a disconnected client does not affect other clients", &mut remaining).await;
    }
    let mut answered = 0;
    while answered < 20 {
        answered += usize::from(matches!(server.next().await, Event::Answered(_)));
    }
    check_that_a_failed_reply_is_reported().await;
}

/// The REP socket of `zeromq` cannot reply to a peer that has sent a PING, so the send is certain to fail.
async fn check_that_a_failed_reply_is_reported() {
    let mut server = Server::start("tcp://127.0.0.1:0").await;
    let mut peer = Raw::connect(&server.at).await;
    peer.handshake("REQ").await;
    peer.ping().await;
    peer.send(&[b"", b"Hello"]).await;

    let mut event = server.next().await;
    while let Event::Malformed(_) = event {
        event = server.next().await;
    }
    expect_that(
        "a reply that cannot be sent is reported as `Gone`",
        "Gone(…)",
        matches!(event, Event::Gone(_)),
        event,
    );
    expect_world("the server keeps serving after a failed send", &mut client(&server.at).await).await;
}

/// Eight concurrent clients get 25 replies each.
#[tokio::test]
async fn part_a_concurrent_clients_all_get_their_replies() {
    let server = Server::start("tcp://127.0.0.1:0").await;
    let clients = (0..8).map(|_| async {
        let mut client = client(&server.at).await;
        for _ in 0..25 {
            expect_world("each of 8 concurrent clients gets 25 replies", &mut client).await;
        }
    });
    let rule = "each of 8 concurrent clients gets 25 replies";
    let all = futures_util::future::join_all(clients);
    with_timeout(rule, "the 8 clients", "25 replies each from the server", all).await;
}

/// A client stops waiting when its timeout expires, and reports the timeout.
///
/// The server accepts requests but never replies.
#[tokio::test]
async fn part_a_client_times_out_if_the_server_never_replies() {
    let mut silent = RepSocket::new();
    let at = bind(&mut silent, "tcp://127.0.0.1:0").await.unwrap();
    let mut client = client(&at).await;
    let timeout = Duration::from_millis(30);
    let rule = "every wait has a timeout";
    let awaited = "`ask` to return an error after its timeout of 30ms";
    use_stepped_clock();
    let asking = with_timeout(rule, "the test", awaited, ask(&mut client, timeout));
    let got = expect_duration("`ask` waits for `timeout`", timeout, asking).await;
    let holds = matches!(got, Err(HelloError::Silent(reported)) if reported == timeout);
    expect_that("the error reports the timeout that expired", "Silent(30ms)", holds, got);
    let awaited = "the second call of `ask` to return an error";
    let again = with_timeout(rule, "the test", awaited, ask(&mut client, timeout)).await;
    let holds = matches!(again, Err(HelloError::Broken(_)));
    expect_that("a REQ cannot send again until it has received a reply", "Broken(…)", holds, again);
}

/// An error reply and an unexpected reply cause different errors.
#[tokio::test]
async fn part_a_client_distinguishes_error_and_unexpected_replies() {
    let mut other = RepSocket::new();
    let at = bind(&mut other, "tcp://127.0.0.1:0").await.unwrap();
    let answering = tokio::spawn(async move {
        for reply in ["Wurld", "error: closed today"] {
            other.recv().await.expect("a request");
            other.send(ZmqMessage::from(reply)).await.expect("a client");
        }
        other
    });
    let mut client = client(&at).await;
    for expected in [NoReply::Malformed("`Wurld`".to_string()), NoReply::Refused("closed today".to_string())]
    {
        let rule = "the client checks the reply";
        let awaited = "`ask` to send a request and return an error for the wrong reply";
        let got = with_timeout(rule, "the test", awaited, ask(&mut client, TIMEOUT)).await;
        let holds = matches!(&got, Err(HelloError::NoReply(why)) if *why == expected);
        expect_that(rule, &format!("{expected:?}"), holds, got);
    }
    drop(answering.await);

    check_that_every_frame_of_the_reply_counts().await;
    check_that_a_closed_connection_is_reported().await;
}

/// The server replies with `World` and a second frame.
async fn check_that_every_frame_of_the_reply_counts() {
    let mut server = RepSocket::new();
    let at = bind(&mut server, "tcp://127.0.0.1:0").await.unwrap();
    let mut client = client(&at).await;
    let answering = async {
        server.recv().await.expect("a request");
        let mut reply = ZmqMessage::from("World");
        reply.push_back("and more".into());
        server.send(reply).await.expect("a client");
    };

    let rule = "the client passes all frames of the reply to `check`";
    let exchange = join(ask(&mut client, TIMEOUT), answering);
    let (got, ()) = with_timeout(rule, "the test", "`ask` to send a request and return", exchange).await;

    let holds = matches!(got, Err(HelloError::NoReply(NoReply::Malformed(_))));
    expect_that(rule, "NoReply(Malformed(…)) for a reply of 2 frames", holds, got);
}

/// The server reads the request, and closes the connection without a reply.
async fn check_that_a_closed_connection_is_reported() {
    let (listener, at) = raw::listen().await;
    let crashing = async {
        let mut server = Raw::accept(&listener).await;
        server.handshake("REP").await;
        server.recv().await;
    };
    let asking = async { ask(&mut client(&at).await, TIMEOUT).await };

    let rule = "a failure to receive is reported as `Broken`";
    let (got, ()) = with_timeout(rule, "the test", "`ask` to return", join(asking, crashing)).await;

    expect_that(rule, "Broken(…)", matches!(got, Err(HelloError::Broken(_))), got);
}

/// Shows a difference from libzmq: without a peer, a REQ fails immediately instead of blocking.
#[tokio::test]
async fn part_a_req_socket_without_a_peer_fails_immediately() {
    let rule = "a REQ without a peer returns the message";
    let mut socket = ReqSocket::new();
    let sent = with_timeout(rule, "the test", "`send` to fail", socket.send(ZmqMessage::from("Hello"))).await;
    let holds = matches!(sent, Err(ZmqError::ReturnToSender { .. }));
    expect_that(rule, "ReturnToSender", holds, sent);
}
