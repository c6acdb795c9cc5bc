//! Part E: the slow joiner problem, and the handshake that solves it.

mod harness;
mod ipc;
mod raw;
mod readable;
mod stepped_clock;

use harness::{ANY_PORT, TIMEOUT, Tasks, run_test, waiting, watch_tasks};
use raw::Raw;
use readable::expect;
use simnet::rule::{expect_ok, expect_that};
use std::collections::BTreeSet;
use std::time::Duration;
use stepped_clock::{expect_duration, use_stepped_clock};
use zeromq::{PubSocket, Socket, SocketSend, SubSocket};
use zmq::attach;
use zmq::endpoint;
use zmq::envelope::Frames;
use zmq::joiner::gate::Gate;
use zmq::joiner::publisher::{PublishError, Publisher};
use zmq::joiner::subscriber::{SubscribeError, Subscriber};

const SHORT_TIMEOUT: Duration = Duration::from_millis(100);

fn numbered(number: u64) -> Frames {
    vec![format!("n {number}").into_bytes()]
}

fn topics() -> Vec<String> {
    vec!["n".to_string()]
}

async fn join(endpoint: &str, topics: &[String]) -> Result<Subscriber, SubscribeError> {
    waiting("a subscriber", "the publisher's welcome", Subscriber::join(endpoint, topics, TIMEOUT)).await
}

/// Demonstrates the slow joiner problem: messages that are published before a subscription arrives are lost.
/// The subscriber has connected, but the test delays its subscription.
#[test]
fn part_e_slow_joiner_misses_messages_published_too_early() {
    run_test(async {
        let mut publisher = PubSocket::new();
        let endpoint = endpoint::bind(&mut publisher, ANY_PORT).await.unwrap();
        let mut subscriber = Raw::connect(&endpoint).await;
        subscriber.handshake("SUB").await;
        for number in 1..=5 {
            let sent = publisher.send(attach::message(numbered(number))).await;
            expect_ok("a PUB reports success even if no subscription has arrived", "Ok", sent);
        }
        subscriber.send(&[b"\x01n"]).await;
        let first = async { subscriber.recv().await };
        let more = async {
            for number in 6..=u64::MAX {
                publisher.send(attach::message(numbered(number))).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        let first = tokio::select! { first = first => first, () = more => None };
        let number = first.and_then(|frames| str::from_utf8(&frames[0][2..]).unwrap().parse::<u64>().ok());
        let rule = "messages that are published before the subscription arrives are lost";
        expect_that(
            rule,
            "a first message numbered 6 or higher",
            number.is_some_and(|number| number >= 6),
            number,
        );
    });
}

/// The publisher distinguishes a join from an ordinary subscription, an unsubscription and a malformed frame.
#[test]
fn part_e_gate_distinguishes_a_join_from_other_subscriptions() {
    let mut gate = Gate::default();
    for (frame, welcome, joined, why) in [
        (&b"\x01temperature"[..], None, 0, "a subscription to an application topic is not a join"),
        (b"\x01", None, 0, "a subscription to all topics is not a join"),
        (b"\x01join/1", Some(&b"join/1"[..]), 1, "a subscription to a join topic is welcomed on that topic"),
        (b"\x01join/2", Some(b"join/2"), 2, "a second subscriber is welcomed on its own topic"),
        (b"\x01join/1", Some(b"join/1"), 2, "a repeated join is welcomed again, but counted once"),
        (b"\x00join/1", None, 2, "an unsubscription is not a join"),
        (b"join/3", None, 2, "a frame without the subscription byte is not a join"),
        (b"", None, 2, "an empty frame is not a join"),
        (b"\x00join/3", None, 2, "an unsubscription from an unknown join topic is not a join"),
        (b"\x02join/3", None, 2, "only the byte 1 starts a subscription"),
        (b"\x01\x01join/3", None, 2, "only the first byte precedes the topic"),
        (b"\x01join", None, 2, "a subscription to a prefix of `join/` is not a join"),
        (b"\x01join/10", Some(b"join/10"), 3, "a join topic may start with another one"),
        (b"\x01join/\xff", Some(b"join/\xff"), 4, "a join topic may contain any bytes"),
    ] {
        expect(why, welcome.map(<[u8]>::to_vec), gate.hear(frame));
        expect(format!("{why} (number of joined subscribers)"), joined, gate.joined());
    }
}

/// A subscriber has not joined until its join topic arrives, and then receives every message.
#[test]
fn part_e_publisher_waits_until_all_subscribers_have_joined() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        publisher.patience = SHORT_TIMEOUT;
        let mut held = Raw::connect(&publisher.endpoint).await;
        held.handshake("SUB").await;
        let waited =
            waiting("the test", "`wait_for` to return an error after 100ms", publisher.wait_for(1)).await;
        let missing = matches!(waited, Err(PublishError::Missing { joined: 0, expected: 1, .. }));
        let rule = "a subscriber that has only connected has not joined";
        expect_that(rule, "0 of 1 have joined", missing, waited.map_err(|error| error.to_string()));
        publisher.patience = TIMEOUT;
        held.send(&[b"\x01n"]).await;
        held.send(&[b"\x01join/me"]).await;
        expect_ok(
            "a subscriber joins by subscribing to a join topic",
            "1 of 1 has joined",
            waiting("the publisher", "its gate to count the subscriber", publisher.wait_for(1)).await,
        );
        for number in 1..=3 {
            publisher.publish(numbered(number)).await.unwrap();
        }
        let welcome = vec![b"join/me".to_vec()];
        expect(
            "the welcome precedes later publications",
            Some(welcome),
            waiting("the test's subscriber", "the publisher's welcome", held.recv()).await,
        );
        for number in 1..=3 {
            expect(
                "every publication after the welcome arrives, in order",
                Some(numbered(number)),
                waiting("the test's subscriber", &format!("publication {number} of 3"), held.recv()).await,
            );
        }
    });
}

/// The publisher is already running, so publications arrive before the subscription is confirmed. The
/// subscriber must keep them.
#[test]
fn part_e_subscriber_keeps_messages_received_before_the_welcome() {
    run_test(async {
        let (listener, endpoint) = raw::listen().await;
        let publish = async {
            let mut publisher = Raw::accept(&listener).await;
            publisher.handshake("XPUB").await;
            let first =
                waiting("the test's publisher", "the subscription to the topic `n`", publisher.recv())
                    .await
                    .expect("a subscription");
            expect("the application's topics are subscribed to first", vec![b"\x01n".to_vec()], first);
            let own = waiting("the test's publisher", "the subscription to a join topic", publisher.recv())
                .await
                .expect("a subscription")
                .remove(0);
            expect_that(
                "the join topic is subscribed to last",
                "the byte 1, then join/…",
                own.starts_with(b"\x01join/"),
                own.escape_ascii().to_string(),
            );
            // Only the first frame is a message's topic, so this one is not the welcome.
            publisher.send(&[b"n 0", &own[1..]]).await;
            publisher.send(&[b"n 1"]).await;
            publisher.send(&[b"join/somebody else"]).await;
            publisher.send(&[b"n 2"]).await;
            publisher.send(&[&own[1..]]).await;
            publisher.send(&[b"n 3"]).await;
            let last =
                waiting("the test's publisher", "the unsubscription from the join topic", publisher.recv())
                    .await;
            expect(
                "the join topic is unsubscribed after the welcome",
                Some(vec![[&[0], &own[1..]].concat()]),
                last,
            );
            publisher
        };
        let topics = topics();
        let (joined, _publisher) = tokio::join!(join(&endpoint, &topics), publish);
        let mut subscriber = expect_ok("joining succeeds when the welcome arrives", "a subscriber", joined);
        for number in 0..=3 {
            let got =
                waiting("the subscriber", &format!("the publication `n {number}`"), subscriber.recv()).await;
            expect(
                "messages that arrive before the welcome are kept, in order",
                Some(numbered(number)),
                got.ok().map(|frames| frames[..1].to_vec()),
            );
        }
    });
    run_test(check_joining_with(&["b", "", "a"]));
    run_test(check_joining_with(&[]));
}

/// Joins with `topics`. If there are any, the publisher sends some unusual messages before the welcome.
async fn check_joining_with(topics: &[&str]) {
    let topics: Vec<String> = topics.iter().map(|topic| topic.to_string()).collect();
    let unusual: [&[&[u8]]; 5] = [&[b""], &[b"a", b"", b"body"], &[b"b"], &[b"b"], &[b"joint"]];
    let early = if topics.is_empty() { &unusual[..0] } else { &unusual[..] };
    let (listener, endpoint) = raw::listen().await;
    let publishing = async {
        let mut publisher = Raw::accept(&listener).await;
        publisher.handshake("XPUB").await;
        let mut subscribed = BTreeSet::new();
        let join_topic = loop {
            let frames = waiting("the test's publisher", "the next subscription", publisher.recv()).await;
            let topic = frames.expect("a subscription")[0][1..].to_vec();
            if topic.starts_with(b"join/") {
                break topic;
            }
            subscribed.insert(String::from_utf8(topic).unwrap());
        };
        let rule = "each topic, even the empty one, is subscribed to before the join topic";
        expect(rule, BTreeSet::from_iter(topics.clone()), subscribed);

        for frames in early {
            publisher.send(frames).await;
        }
        publisher.send(&[&join_topic[..]]).await;
        // If a message was discarded, the test gets this one in its place, and need not wait.
        if !topics.is_empty() {
            publisher.send(&[b"a last one"]).await;
        }
        publisher
    };

    let (joined, _publisher) = tokio::join!(join(&endpoint, &topics), publishing);

    let mut subscriber = expect_ok("joining succeeds when the welcome arrives", "a subscriber", joined);
    for frames in early {
        let expected: Frames = frames.iter().map(|frame| frame.to_vec()).collect();
        let got = waiting("the subscriber", "a buffered publication", subscriber.recv()).await;
        expect(
            "every application message before the welcome is kept, with all of its frames",
            Some(expected),
            got.ok(),
        );
    }
}

/// Joining a plain PUB, which sends no welcome, times out, even while other messages arrive.
#[test]
fn part_e_join_times_out_if_the_publisher_sends_no_welcome() {
    run_test(async {
        let mut publisher = PubSocket::new();
        let endpoint = endpoint::bind(&mut publisher, ANY_PORT).await.unwrap();
        // Connect separately with the long timeout, because the machine may be busy.
        let mut socket = SubSocket::new();
        endpoint::connect(&mut socket, &endpoint, TIMEOUT).await.unwrap();
        let topics = topics();
        use_stepped_clock();
        let joining = Subscriber::join_on(socket, &endpoint, &topics, SHORT_TIMEOUT);
        let joining = expect_duration("`join_on` waits for `timeout`", SHORT_TIMEOUT, joining);
        let joined = waiting("the test", "`join_on` to return an error after 100ms", joining).await;
        let none = matches!(&joined, Err(SubscribeError::NoWelcome { .. }));
        let error = joined.err().map(|error| error.to_string());
        expect_that("joining times out if the publisher sends no welcome", "NoWelcome", none, error);
    });
    run_test(check_that_other_messages_do_not_extend_the_wait());
}

/// The publisher keeps sending publications and the welcomes of other subscribers. The test advances a paused
/// clock between them, so their spacing does not depend on the speed of the machine.
async fn check_that_other_messages_do_not_extend_the_wait() {
    let timeout = Duration::from_secs(1);
    let (listener, endpoint) = raw::listen().await;
    let mut socket = SubSocket::new();
    let accepting = async {
        let mut publisher = Raw::accept(&listener).await;
        publisher.0.set_nodelay(true).unwrap();
        publisher.handshake("XPUB").await;
        publisher
    };
    let (connected, mut publisher) =
        tokio::join!(endpoint::connect(&mut socket, &endpoint, TIMEOUT), accepting);
    connected.unwrap();

    let publishing = async {
        // Wait for the subscriptions to the application's topic and to the join topic.
        publisher.recv().await;
        publisher.recv().await;
        tokio::time::pause();
        for _ in 0..30 {
            publisher.send(&[b"n"]).await;
            publisher.send(&[b"join/other"]).await;
            tokio::time::advance(timeout / 10).await;
        }
    };
    let all_topics = [String::new()];
    let outcome = tokio::select! {
        biased;
        joined = Subscriber::join_on(socket, &endpoint, &all_topics, timeout) => match joined {
            Err(SubscribeError::NoWelcome { .. }) => "NoWelcome".to_string(),
            Err(error) => error.to_string(),
            Ok(_) => "a subscriber, although its own welcome never arrived".to_string(),
        },
        () = publishing => "still waiting 3s after a call with a timeout of 1s".to_string(),
    };
    expect(
        "publications and the welcomes of other subscribers neither end nor extend the wait",
        "NoWelcome",
        &outcome,
    );
}

/// Subscribers join a publisher that never pauses. Their messages must have no gaps.
#[test]
fn part_e_subscriber_joining_a_running_publisher_sees_no_gaps() {
    run_test(async {
        let mut tasks = Tasks::new();
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let endpoint = publisher.endpoint.clone();
        tasks.spawn(async move {
            for number in 1..=u64::MAX {
                publisher.publish(numbered(number)).await.unwrap();
                tokio::task::yield_now().await;
            }
        });
        for _ in 0..10 {
            let topics = topics();
            let joining = Subscriber::join(&endpoint, &topics, TIMEOUT);
            let joined = watch_tasks(&mut tasks, "the subscriber", "the publisher's welcome", joining).await;
            let mut subscriber =
                expect_ok("a subscriber can join a running publisher", "a subscriber", joined);
            let mut expected = None;
            for _ in 0..200 {
                let got = watch_tasks(&mut tasks, "the subscriber", "a publication", subscriber.recv())
                    .await
                    .unwrap();
                let number: u64 = str::from_utf8(&got[0][2..]).unwrap().parse().unwrap();
                expect("message numbers after the first have no gaps", expected.unwrap_or(number), number);
                expected = Some(number + 1);
            }
        }
    });
}

/// Starts `count` publishers one after another, each with three subscribers and ten messages. Each startup has its own
/// time limit, so that a busy machine does not fail the test.
fn start_ups(count: u64, endpoint: impl Fn(u64) -> String) {
    for start_up in 0..count {
        run_test(async {
            let mut publisher = Publisher::bind(&endpoint(start_up), TIMEOUT).await.unwrap();
            let at = publisher.endpoint.clone();
            let topics = topics();
            let counting = waiting("the publisher", "its gate to count 3 subscribers", publisher.wait_for(3));
            let (waited, a, b, c) =
                tokio::join!(counting, join(&at, &topics), join(&at, &topics), join(&at, &topics));
            expect_ok("all three subscribers join", "3 of 3 have joined", waited);
            for number in 1..=10 {
                publisher.publish(numbered(number)).await.unwrap();
            }
            for joined in [a, b, c] {
                let mut subscriber =
                    expect_ok("each subscriber receives its welcome", "a subscriber", joined);
                for number in 1..=10 {
                    let rule = format!("startup {start_up}: every message arrives, starting with the first");
                    let awaited = format!("publication {number} of 10 in startup {start_up} of {count}");
                    let got = waiting("a subscriber", &awaited, subscriber.recv()).await;
                    expect(rule, Some(numbered(number)), got.ok());
                }
            }
        });
    }
}

/// Returns how many times the test starts a publisher and its subscribers: 200, unless `ZMQ_START_UPS` is set
/// (the CI script `.ci/deep` uses 1,000).
fn tries() -> u64 {
    match std::env::var("ZMQ_START_UPS") {
        Ok(text) => text.parse().expect("ZMQ_START_UPS should be an integer, such as 10000"),
        Err(_) => 200,
    }
}

/// 200 startups with three subscribers each lose no message.
#[test]
fn part_e_first_message_after_joining_is_never_lost() {
    let dir = ipc::directory();
    start_ups(tries(), |number| {
        // Use TCP for only half of them, because each TCP connection leaves a port in TIME_WAIT for a minute.
        if number % 2 == 0 {
            ANY_PORT.to_string()
        } else {
            format!("ipc://{}/{number}", dir.path().display())
        }
    });
}
