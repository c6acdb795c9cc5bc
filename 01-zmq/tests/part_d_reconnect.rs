//! Part D: a socket that reconnects to its server, and what that guarantees.

mod harness;
mod raw;
mod readable;

use harness::{ANY_PORT, TIMEOUT, run_test, waiting};
use raw::Raw;
use readable::expect;
use simnet::rule::expect_ok;
use std::time::Duration;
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

async fn receive(server: &mut RouterSocket) -> ZmqMessage {
    waiting("the test's server", "a message that was passed to `Dealer::send`", server.recv()).await.unwrap()
}

#[test]
fn part_d_a_dealer_gives_back_what_it_cannot_hand_over() {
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
        expect(
            "`recv` reports a disconnection without a send",
            Arrival::Lost,
            waiting("the test", "`Dealer::recv` to return `Lost`", dealer.recv()).await,
        );
        let request = frames_of(&["", "kept"]);
        let rule = "a message that cannot be sent is returned to the caller";
        expect(rule, Err(Away(request.clone())), send(&mut dealer, request.clone()).await);

        let (mut server, _) = router(&endpoint).await;
        expect(
            "`recv` reconnects to the restarted server, and reports it",
            Arrival::Back,
            waiting("the test", "`Dealer::recv` to reconnect and return `Back`", dealer.recv()).await,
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
}

/// The server closes the connection, and completes no further handshake. The paused clock skips the wait.
async fn check_that_reconnecting_has_no_timeout() {
    let (listener, endpoint) = raw::listen().await;
    let accepting = async {
        let mut server = Raw::accept(&listener).await;
        server.handshake("ROUTER").await;
        server
    };
    let (dealer, server) = tokio::join!(Dealer::connect(&endpoint, TIMEOUT), accepting);
    let mut dealer = dealer.unwrap();
    drop(server);
    let lost = waiting("the test", "`Dealer::recv` to return `Lost`", dealer.recv()).await;
    expect("`recv` reports a disconnection", Arrival::Lost, lost);

    tokio::time::pause();
    let arrival = tokio::time::timeout(Duration::from_secs(6), dealer.recv()).await;
    expect("after `Lost`, `recv` returns nothing until it has reconnected", None, arrival.ok());
}

/// At-least-once delivery: a client that keeps its unanswered requests loses none in a server restart.
#[test]
fn part_d_what_is_not_answered_is_sent_again_to_the_next_server() {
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
        expect(
            "`recv` reports the disconnection",
            Arrival::Lost,
            waiting("the test", "`Dealer::recv` to return `Lost`", dealer.recv()).await,
        );
        let (mut server, _) = router(&endpoint).await;
        expect(
            "`recv` reports the reconnect",
            Arrival::Back,
            waiting("the test", "`Dealer::recv` to reconnect and return `Back`", dealer.recv()).await,
        );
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
