//! Part B: one subscriber for several publishers, with a poller and upcalls.

mod background;

use background::{TIMEOUT, expect_success, with_timeout};
use futures_util::FutureExt;
use simnet::rule::{expect, expect_ok, expect_that};
use std::collections::{BTreeMap, VecDeque};
use std::pin::{Pin, pin};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use zeromq::{Socket, SocketRecv, SocketSend, XPubSocket, ZmqError, ZmqMessage, ZmqResult};
use zmq::endpoint::bind;
use zmq::sensors::poller::Poller;
use zmq::sensors::reading::{Reading, Station, Wanted};
use zmq::sensors::subscriber::{SensorsError, open, run};
use zmq::sensors::upcall::{Quantity, Upcalls, call};
use zmq::weather::subscription::Subscription;

fn reading(name: &str, value: u32, station: &str) -> Reading {
    Reading { name: name.to_string(), value, station: station.to_string() }
}

fn wanted(exactly: bool) -> [Wanted; 3] {
    [("temp", 7), ("pressure", 30), ("humidity", 50)].map(|(name, value)| Wanted {
        name: name.to_string(),
        value,
        exactly,
    })
}

/// An application that records its upcalls.
#[derive(Default)]
struct Application(Vec<String>);

impl Upcalls for Application {
    fn temperature(&mut self, reading: &Reading) {
        self.0.push(format!("T {reading}"));
    }

    fn pressure(&mut self, reading: &Reading) {
        self.0.push(format!("P {reading}"));
    }

    fn humidity(&mut self, reading: &Reading) {
        self.0.push(format!("H {reading}"));
    }

    fn unexpected(&mut self, why: String) {
        self.0.push(format!("? {why}"));
    }
}

/// A reading survives formatting and parsing, and malformed text is rejected.
#[test]
fn part_b_reading_survives_formatting_and_parsing() {
    for written in [reading("temp", 70, "s1"), reading("pressure", 0, "x"), reading("é", u32::MAX, "s:1")] {
        expect(
            "parsing a formatted reading returns the same reading",
            Ok(written.clone()),
            written.to_string().parse(),
        );
    }
    for wrong in [
        "",
        "temp:70",
        "temp 70",
        "temp:x s1",
        ":70 s1",
        "temp:70 ",
        "temp:70 s 1",
        "temp:-1 s1",
        "a:b:70 s1",
        "a b:70 s1",
        " temp:70 s1",
        "temp: s1",
        "temp: 70 s1",
        "temp:7.5 s1",
        "temp:4294967296 s1",
        "temp:70  s1",
        "temp:70 s1 ",
    ] {
        let got = wrong.parse::<Reading>();
        expect_that(format!("`{wrong}` is not a valid reading"), "an error", got.is_err(), got);
    }
}

/// A subscription to 7 also matches 70 to 79, unless it is exact.
#[test]
fn part_b_subscription_matches_by_prefix_unless_it_is_exact() {
    let check = |exactly, value, received: u32, should_match: bool| {
        let topic = Wanted { name: "temp".to_string(), value, exactly }.topic();
        let text = reading("temp", received, "s1").to_string();
        let rule = format!(
            "a subscription to the value {value} matches {}",
            if exactly { "only that value" } else { "by prefix" }
        );
        let expected =
            format!("a topic that {} a prefix of {text:?}", if should_match { "is" } else { "is not" });
        expect_that(rule, &expected, text.starts_with(&topic) == should_match, topic);
    };
    for (value, received, prefix) in [
        (7, 7, true),
        (7, 70, true),
        (7, 79, true),
        (70, 700, true),
        (70, 7, false),
        (0, 0, true),
        (0, 5, false),
    ] {
        check(false, value, received, prefix);
        check(true, value, received, value == received);
    }

    for exactly in [false, true] {
        let topic = Wanted { name: "pressure".to_string(), value: 1013, exactly }.topic();
        let holds = "pressure:1013 north".starts_with(&topic) && !"humidity:1013 north".starts_with(&topic);
        let rule = "a subscription matches the readings of its own quantity, from any station";
        expect_that(rule, "a prefix of \"pressure:1013 north\" only", holds, topic);
    }
}

/// Each quantity has its own upcall, and anything else goes to `unexpected`.
#[test]
fn part_b_each_reading_is_dispatched_to_its_own_upcall() {
    let mut application = Application::default();
    for (quantity, name) in Quantity::ALL.into_iter().zip(["temp", "pressure", "humidity"]) {
        call(&mut application, quantity, name, &format!("{name}:7 s1"));
    }
    expect(
        "each quantity goes to its own upcall",
        vec!["T temp:7 s1", "P pressure:7 s1", "H humidity:7 s1"],
        application.0.iter().map(String::as_str).collect(),
    );

    for quantity in Quantity::ALL {
        for text in ["", "temp:7", "temperature:7 s1", "te:7 s1", "TEMP:7 s1", "pressure:7 s1"] {
            let mut application = Application::default();
            call(&mut application, quantity, "temp", text);
            let holds = matches!(&application.0[..], [called] if called.starts_with("? "));
            let rule = format!(
                "a malformed reading, or one with another name, goes to `unexpected` (`{text}` for `temp`)"
            );
            expect_that(rule, "one call of `unexpected` (?), and no other upcall", holds, application.0);
        }
    }

    let mut application = Application::default();
    call(&mut application, Quantity::Humidity, "temp", "temp:7 s1");
    let rule = "`quantity` selects the upcall, whatever the reading's name is";
    expect(rule, vec!["H temp:7 s1".to_string()], application.0);
}

/// A fake socket that returns its queued messages immediately, and then stays pending forever.
struct FakeSocket(VecDeque<&'static str>);

impl SocketRecv for FakeSocket {
    fn recv<'a, 'b>(&'a mut self) -> Pin<Box<dyn Future<Output = ZmqResult<ZmqMessage>> + Send + 'b>>
    where
        'a: 'b,
        Self: 'b,
    {
        Box::pin(async {
            match self.0.pop_front() {
                Some(text) => Ok(ZmqMessage::from(text)),
                None => std::future::pending().await,
            }
        })
    }
}

/// Four sockets, two of them always busy, are served round-robin, and no message is lost.
#[tokio::test]
async fn part_b_poller_does_not_let_a_busy_socket_starve_others() {
    let has = |count| FakeSocket(std::iter::repeat_n("x", count).collect());
    let mut sockets = [has(100), has(0), has(100), has(1)];
    let mut poller = Poller::default();
    let mut served = BTreeMap::<usize, u32>::new();
    let mut order = Vec::new();
    for _ in 0..41 {
        let rule = "the poller returns a waiting message";
        let awaited = "`poll` to return a message that is already queued";
        let (index, message) = with_timeout(rule, "the test", awaited, poller.poll(&mut sockets)).await;
        expect_ok("the poller returns the socket's message", "a message", message);
        *served.entry(index).or_default() += 1;
        order.push(index);
    }
    let rule = "ready sockets are served round-robin (values are socket indices)";
    expect(rule, vec![0, 2, 3, 0, 2, 0, 2], order[..7].to_vec());
    expect(
        "each socket gets a fair share (socket index: messages served)",
        BTreeMap::from([(0, 20), (2, 20), (3, 1)]),
        served,
    );
    let left: Vec<usize> = sockets.iter().map(|socket| socket.0.len()).collect();
    expect("unserved messages stay in their sockets (values are queue lengths)", vec![80, 0, 80, 0], left);

    // Socket 2 was served last, and socket 1 has never been served.
    sockets[1].0.push_back("x");
    let rule = "the search starts after the socket that was served last, however long the others have waited";
    for expected in [0, 1, 2] {
        let awaited = "`poll` to return a message that is already queued";
        let (index, _) = with_timeout(rule, "the test", awaited, poller.poll(&mut sockets)).await;
        expect(format!("{rule} (socket index)"), expected, index);
    }

    check_idle_and_failing_sockets().await;
}

/// A fake socket that returns the results that the test sends to it.
struct ChannelSocket(UnboundedReceiver<ZmqResult<ZmqMessage>>);

impl SocketRecv for ChannelSocket {
    fn recv<'a, 'b>(&'a mut self) -> Pin<Box<dyn Future<Output = ZmqResult<ZmqMessage>> + Send + 'b>>
    where
        'a: 'b,
        Self: 'b,
    {
        Box::pin(async move { self.0.recv().await.expect("the test keeps the sender") })
    }
}

/// Three sockets are idle at first. Later, socket 0 has errors while the others have messages.
async fn check_idle_and_failing_sockets() {
    let mut senders = Vec::new();
    let mut sockets = Vec::new();
    for _ in 0..3 {
        let (sender, receiver) = unbounded_channel();
        senders.push(sender);
        sockets.push(ChannelSocket(receiver));
    }
    let mut poller = Poller::default();

    let rule = "`poll` waits on all sockets at once (socket index)";
    for ready in [1, 0, 2] {
        let mut polling = pin!(poller.poll(&mut sockets));
        expect(rule, None, polling.as_mut().now_or_never().map(|(index, _)| index));
        senders[ready].send(Ok(ZmqMessage::from("x"))).unwrap();
        let (index, _) =
            with_timeout(rule, "the test", "`poll` to return a message that has arrived", polling).await;
        expect(rule, ready, index);
    }

    // This call is dropped while it waits, so socket 2 remains the one that was served last.
    expect(rule, None, poller.poll(&mut sockets).now_or_never().map(|(index, _)| index));
    for _ in 0..2 {
        senders[0].send(Err(ZmqError::NoMessage)).unwrap();
        senders[1].send(Ok(ZmqMessage::from("one"))).unwrap();
        senders[2].send(Ok(ZmqMessage::from("two"))).unwrap();
    }
    let rule = "a dropped call serves no socket, and an error takes its socket's turn like a message";
    for expected in ["0: an error", "1: one", "2: two", "0: an error"] {
        let polling = poller.poll(&mut sockets);
        let got = match with_timeout(rule, "the test", "`poll` to return a queued result", polling).await {
            (index, Ok(message)) => format!("{index}: {}", String::try_from(message).unwrap()),
            (index, Err(_)) => format!("{index}: an error"),
        };
        expect(format!("{rule} (socket index: result)"), expected, got.as_str());
    }
}

async fn next_subscription(station: &mut XPubSocket) -> ZmqMessage {
    let rule = "each publisher receives the subscriptions";
    expect_success(rule, "the test's station", "the subscriber's 3 subscriptions", station.recv()).await
}

/// Of 6,000 readings from two stations, every matching one reaches its upcall, with prefix and with exact matching.
///
/// The test acts as two stations, so it sees their subscriptions and chooses their readings.
#[tokio::test]
async fn part_b_readings_of_all_stations_reach_their_upcalls() {
    for exactly in [false, true] {
        let wanted = wanted(exactly);
        let mut stations = [XPubSocket::new(), XPubSocket::new()];
        let mut addresses = Vec::new();
        for station in &mut stations {
            addresses.push(bind(station, "tcp://127.0.0.1:0").await.unwrap());
        }
        let mut sockets = open(&addresses, &wanted, TIMEOUT).await.expect("publishers");
        for station in &mut stations {
            let mut topics = Vec::new();
            for _ in 0..3 {
                let received = next_subscription(station).await;
                let received = Subscription::from_frames(&[received.get(0).unwrap()]).unwrap();
                topics.push(String::from_utf8(received.topic().to_vec()).unwrap());
            }
            topics.sort();
            let mut expected: Vec<String> = wanted.iter().map(Wanted::topic).collect();
            expected.sort();
            expect("each publisher receives exactly the three subscriptions", expected, topics);
        }
        let mut expected = Vec::new();
        for (number, station) in stations.iter_mut().enumerate() {
            for reading in Station::new(&format!("s{number}"), number as u64).take(3000) {
                let calls = wanted.iter().zip(["T", "P", "H"]);
                for (wanted, name) in calls {
                    if reading.to_string().starts_with(&wanted.topic()) {
                        expected.push(format!("{name} {reading}"));
                    }
                }
                station.send(ZmqMessage::from(reading.to_string())).await.unwrap();
            }
        }
        let mut application = Application::default();
        let count = expected.len() as u64;
        let rule = "every matching reading of every station reaches its upcall";
        let awaited = format!("the {count} matching readings that the test sent");
        let running = run(&mut sockets, &wanted, count, TIMEOUT, &mut application);
        expect_success(rule, "the subscriber", &awaited, running).await;
        expected.sort();
        application.0.sort();
        assert!(count > 20, "expected more than 20 matching readings, got {count}");
        expect(rule, expected, application.0);
    }
}

/// A timeout is an error, a malformed reading causes an upcall, and the next reading is delivered.
#[tokio::test]
async fn part_b_subscriber_reports_timeouts_and_malformed_readings() {
    let wanted = wanted(false);
    let mut station = XPubSocket::new();
    let at = bind(&mut station, "tcp://127.0.0.1:0").await.unwrap();
    let mut sockets = open(&[at], &wanted, TIMEOUT).await.expect("a publisher");
    for _ in 0..3 {
        next_subscription(&mut station).await;
    }
    let mut application = Application::default();
    let timeout = Duration::from_millis(30);
    let awaited = "`run` to return an error after its timeout of 30ms";
    let running = run(&mut sockets, &wanted, 1, timeout, &mut application);
    let ran = with_timeout("every wait has a timeout", "the test", awaited, running).await;
    let holds = matches!(ran, Err(SensorsError::Silent(..)));
    expect_that("silent publishers cause a timeout error", "Silent", holds, ran);
    station.send(ZmqMessage::from("temp:7x s1")).await.unwrap();
    let mut parts = ZmqMessage::from("temp:7 s1");
    parts.push_back("and more".into());
    station.send(parts).await.unwrap();
    station.send(ZmqMessage::from("temp:7 s1")).await.unwrap();
    let rule = "each message reaches an upcall, even a malformed one";
    let running = run(&mut sockets, &wanted, 3, TIMEOUT, &mut application);
    expect_success(rule, "the subscriber", "the 3 messages that the test sent", running).await;
    let reported: Vec<char> = application.0.iter().map(|called| called.chars().next().unwrap()).collect();
    expect(
        "malformed readings go to `unexpected` (?), and the next valid one to `temperature` (T)",
        vec!['?', '?', 'T'],
        reported,
    );
}
