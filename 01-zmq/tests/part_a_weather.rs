//! Part A: publish-subscribe with prefix filtering.

mod background;
mod ipc;
mod raw;
mod readable;
mod stepped_clock;

use background::{TIMEOUT, expect_success, spawn_background, with_timeout};
use futures_util::future::join;
use raw::Raw;
use readable::{expect, show};
use simnet::rule::expect_that;
use std::time::Duration;
use stepped_clock::{expect_duration, use_stepped_clock};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::AbortHandle;
use tokio::time::Instant;
use zeromq::{Socket, SocketRecv, SocketSend, SubSocket, XPubSocket, ZmqMessage};
use zmq::endpoint::{bind, connect};
use zmq::weather::average::Average;
use zmq::weather::publisher::{Heard, Pace, publish};
use zmq::weather::report::Report;
use zmq::weather::stations::Stations;
use zmq::weather::subscriber::{WeatherError, average};
use zmq::weather::subscription::Subscription;

fn mean(values: &[i32]) -> Average {
    let mut average = Average::default();
    for value in values {
        average.add(*value);
    }
    average
}

/// A report is three integers in their valid ranges, and any other text is rejected.
#[test]
fn part_a_weather_report_parses_only_three_valid_integers() {
    for (zip, temperature, humidity) in
        [(1, -80, 10), (10_001, 0, 0), (99_999, 134, 100), (7, -1000, 1), (7, 100_000, 1)]
    {
        let report = Report { zip, temperature, humidity };
        let text = format!("{zip} {temperature} {humidity}");
        expect("a report is formatted as `zip temperature humidity`", text.clone(), report.to_string());
        expect("parsing a formatted report returns the same report", Ok(report), text.parse());
    }
    for wrong in [
        "",
        "1 2",
        "1 2 3 4",
        "1  2 3",
        "0 1 1",
        "100000 1 1",
        "1 1 101",
        "1 1 -1",
        "a 1 1",
        "1 2 3\n",
        " 1 2 3",
        "1 2 3 ",
        "1\t2 3",
        "1  3",
        "1 warm 3",
        "1 2.5 3",
        "1 2 x",
        "-1 2 3",
        "1 2 256",
    ] {
        let got = wrong.parse::<Report>();
        expect_that(format!("{wrong:?} is not a valid report"), "an error", got.is_err(), got);
    }
}

/// The mean is rounded to the nearest tenth, including negative means, ties and an empty input.
#[test]
fn part_a_average_is_rounded_to_the_nearest_tenth() {
    for (values, expected) in [
        (&[][..], "none"),
        (&[7], "7.0"),
        (&[0], "0.0"),
        (&[-3, 3], "0.0"),
        (&[1, 1, 1, 2], "1.3"),
        (&[-1, -1, -1, -2], "-1.3"),
        (&[1, 2], "1.5"),
        (&[1, 1, 2], "1.3"),
        (&[1, 2, 2], "1.7"),
        (&[-1, -1, -2], "-1.3"),
        (&[-1, -2, -2], "-1.7"),
        (&[-1, 0, 0], "-0.3"),
        (&[i32::MAX, i32::MAX, i32::MAX], "2147483647.0"),
    ] {
        let rule = format!("the mean of {values:?}, rounded to the nearest tenth");
        expect(rule, expected, mean(values).to_string().as_str());
    }
    let twenty: Vec<i32> = [0; 19].into_iter().chain([1]).collect();
    expect("a tie is rounded away from zero", "0.1", mean(&twenty).to_string().as_str());
    let twenty: Vec<i32> = twenty.iter().map(|value| -value).collect();
    expect("a tie is rounded away from zero", "-0.1", mean(&twenty).to_string().as_str());

    // The mean of 20 values is a multiple of 0.05, so every odd sum is a tie.
    for sum in -100..=100_i32 {
        let mut values = [0; 20];
        values[0] = sum;
        let tenths = (sum + sum.signum()) / 2;
        let rule =
            format!("the mean of 20 values whose sum is {sum} is rounded to the nearest tenth (in tenths)");
        expect(rule, Some(i64::from(tenths)), mean(&values).tenths());
    }
}

/// A subscription survives encoding and decoding, and malformed ones are rejected.
#[test]
fn part_a_subscription_survives_encoding_and_decoding() {
    for topic in [&b""[..], b"10001", b"\xff\0", b"\x01\x01", b"\0\0", b" a "] {
        for subscription in [Subscription::Begin(topic.to_vec()), Subscription::End(topic.to_vec())] {
            let bytes = subscription.to_bytes();
            expect(
                "decoding an encoded subscription returns the same subscription",
                Ok(subscription),
                Subscription::from_frames(&[&bytes]),
            );
        }
    }
    for wrong in [
        &[][..],
        &[&b""[..]],
        &[b"\x0210001"],
        &[b"110001"],
        &[b"\x01a", b"b"],
        &[b"\0a", b"b"],
        &[b"\x01a", b""],
        &[b"", b"\x01a"],
    ] {
        let got = Subscription::from_frames(wrong);
        expect_that(
            format!("the frames {} are not a valid subscription", show(&wrong)),
            "an error",
            got.is_err(),
            format_args!("{}", show(&got)),
        );
    }
}

/// A publisher that runs in the background until the test ends.
struct Publisher {
    at: String,
    events: UnboundedReceiver<Heard>,
    task: AbortHandle,
}

impl Publisher {
    async fn start(at: &str, seed: u64, pace: Pace) -> Self {
        let mut socket = XPubSocket::new();
        let at = bind(&mut socket, at).await.expect("a free address");
        let (sender, events) = unbounded_channel();
        let publishing = async move {
            let observe = |event| {
                let _ = sender.send(event);
            };
            publish(&mut socket, Stations::new(seed), pace, observe)
                .await
                .expect("the socket should be able to send");
        };
        Publisher { at, events, task: spawn_background(publishing) }
    }

    /// Returns the next event, which the message `cause` should produce.
    async fn next_including_errors(&mut self, cause: &str) -> Heard {
        let rule = "the publisher reports everything that it receives";
        let awaited = format!("the publisher to receive {cause} and pass it to `observe`");
        let receiving = async { self.events.recv().await.ok_or("`publish` has returned") };
        expect_success(rule, "the test", &awaited, receiving).await
    }

    /// Connects a peer that sends a malformed message and then a PING, which makes the socket's `recv` fail.
    async fn expect_reports_of_a_faulty_peer(&mut self) {
        let mut peer = Raw::connect(&self.at).await;
        peer.handshake("SUB").await;

        peer.send(&[b"\x02junk"]).await;
        let event = self.next("a malformed message").await;
        let holds = matches!(event, Heard::Malformed(_));
        expect_that("a malformed message is reported", "Malformed(…)", holds, event);

        peer.ping().await;
        let event = self.next_including_errors("an error").await;
        expect_that("a receive error is reported", "Broken(…)", matches!(event, Heard::Broken(_)), event);
    }

    /// Returns the next event, which the message `cause` should produce. Skips `Broken`: a subscriber that
    /// disconnects with unread reports causes one.
    async fn next(&mut self, cause: &str) -> Heard {
        loop {
            match self.next_including_errors(cause).await {
                Heard::Broken(_) => {}
                event => return event,
            }
        }
    }
}

impl Drop for Publisher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn pace(subscribers: usize) -> Pace {
    Pace { every: Duration::ZERO, subscribers }
}

/// The first ten reports with a prefix are averaged, and the subscriber then unsubscribes.
///
/// The publisher waits for its subscriber, so the subscriber gets the seed's first reports and the average is
/// known.
#[tokio::test]
async fn part_a_subscriber_averages_matching_reports_over_tcp_and_ipc() {
    let dir = ipc::directory();
    let path = format!("ipc://{}", dir.path().join("weather").display());
    for (at, seed, prefix) in
        [("tcp://127.0.0.1:0", 7, "1"), (&*path, 8, "100"), ("tcp://127.0.0.1:0", 9, "")]
    {
        let expected: Vec<i32> = Stations::new(seed)
            .filter(|report| report.to_string().starts_with(prefix))
            .take(10)
            .map(|report| report.temperature)
            .collect();
        let mut publisher = Publisher::start(at, seed, pace(1)).await;
        let mut socket = SubSocket::new();
        connect(&mut socket, &publisher.at, TIMEOUT).await.expect("a publisher");
        let rule = "a subscriber receives the reports that match its prefix";
        let awaited = format!("10 reports with prefix `{prefix}` from the publisher");
        let got =
            expect_success(rule, "the subscriber", &awaited, average(&mut socket, prefix, 10, TIMEOUT)).await;
        let rule = format!(
            "seed {seed}: the publisher waits for the subscriber, which averages the first 10 reports with prefix `{prefix}`"
        );
        expect(rule, mean(&expected), got);
        let rule = "the subscriber subscribes and then unsubscribes, and the publisher reports both";
        let event = publisher.next("the subscription that `average` must send").await;
        expect(rule, Heard::Subscription(Subscription::Begin(prefix.into())), event);
        let event = publisher.next("the unsubscription that `average` must send").await;
        expect(rule, Heard::Subscription(Subscription::End(prefix.into())), event);
    }
}

/// A publisher that waits for two subscribers sends its first report to both.
///
/// If the publisher started before the second subscription, the late subscriber would miss the first report.
#[tokio::test]
async fn part_a_publisher_waits_for_subscribers_before_publishing() {
    let mut publisher = Publisher::start("tcp://127.0.0.1:0", 7, pace(2)).await;
    let mut early = SubSocket::new();
    connect(&mut early, &publisher.at, TIMEOUT).await.unwrap();
    early.subscribe("").await.unwrap();
    publisher.next("the first subscription").await;
    // An unsubscription must not count as a subscription.
    early.unsubscribe("nothing").await.unwrap();
    publisher.next("an unsubscription").await;
    // Neither must a malformed message or an error.
    publisher.expect_reports_of_a_faulty_peer().await;
    let mut late = SubSocket::new();
    connect(&mut late, &publisher.at, TIMEOUT).await.unwrap();
    late.subscribe("").await.unwrap();
    let first = Stations::new(7).next().unwrap().to_string();
    for (who, socket) in [("early", &mut early), ("late", &mut late)] {
        let rule = "publishing starts once both subscriptions have arrived";
        let waiter = format!("the {who} subscriber");
        let message = expect_success(rule, &waiter, "the publisher's first report", socket.recv()).await;
        let rule = format!(
            "nothing is published before 2 subscriptions, so the {who} subscriber gets the first report"
        );
        expect(rule, first.clone(), String::try_from(message).unwrap());
    }
}

/// The publisher receives subscriptions at full speed, and survives subscribers that disconnect.
#[tokio::test]
async fn part_a_publisher_continues_while_subscribers_join_and_leave() {
    let mut publisher = Publisher::start("tcp://127.0.0.1:0", 7, pace(0)).await;
    publisher.expect_reports_of_a_faulty_peer().await;
    for round in 0..5 {
        let mut gone = SubSocket::new();
        connect(&mut gone, &publisher.at, TIMEOUT).await.unwrap();
        gone.subscribe("").await.unwrap();
        let rule = "the publisher receives subscriptions while it publishes at full speed";
        expect(
            rule,
            Heard::Subscription(Subscription::Begin(Vec::new())),
            publisher.next("a new subscription").await,
        );
        drop(gone);
        let mut socket = SubSocket::new();
        connect(&mut socket, &publisher.at, TIMEOUT).await.unwrap();
        let rule = format!("a disconnected subscriber does not affect others (round {} of 5)", round + 1);
        let awaited = "10 reports with prefix `2` from the publisher";
        let got =
            expect_success(&rule, "the subscriber", awaited, average(&mut socket, "2", 10, TIMEOUT)).await;
        expect_that(rule, "the average of 10 reports", got.count() == 10, got);
        publisher.next("the subscription that `average` must send").await;
        publisher.next("the unsubscription that `average` must send").await;
    }
    drop(publisher);
    check_that_a_subscription_costs_no_report().await;
    check_that_publishing_ends_with_the_reports().await;
}

/// After each report, the subscriber changes a subscription, which arrives during the publisher's pause.
async fn check_that_a_subscription_costs_no_report() {
    let pace = Pace { every: Duration::from_millis(10), subscribers: 1 };
    let publisher = Publisher::start("tcp://127.0.0.1:0", 7, pace).await;
    let mut subscriber = SubSocket::new();
    connect(&mut subscriber, &publisher.at, TIMEOUT).await.unwrap();
    subscriber.subscribe("").await.unwrap();

    let rule =
        "every report is published, even if a subscription or an unsubscription arrives during its pause";
    for (number, report) in Stations::new(7).take(6).enumerate() {
        let message = expect_success(rule, "the subscriber", "the next report", subscriber.recv()).await;
        expect(rule, report.to_string(), String::try_from(message).unwrap());
        if number.is_multiple_of(2) {
            subscriber.subscribe("other").await.unwrap();
        } else {
            subscriber.unsubscribe("other").await.unwrap();
        }
    }
}

/// Publishes 3 reports without a subscriber. The paused clock skips the pauses.
async fn check_that_publishing_ends_with_the_reports() {
    let mut socket = XPubSocket::new();
    bind(&mut socket, "tcp://127.0.0.1:0").await.unwrap();
    tokio::time::pause();
    let begun = Instant::now();
    let every = Duration::from_secs(1);
    let publishing = publish(&mut socket, Stations::new(7).take(3), Pace { every, subscribers: 0 }, |_| {});

    let rule = "`publish` returns the number of reports that it has published";
    let published = expect_success(rule, "the test", "`publish` to return after 3 reports", publishing).await;
    expect(rule, 3, published);
    let took = begun.elapsed();
    expect_that("each report follows a pause", "at least 3s for 3 pauses of 1s", took >= 3 * every, took);
}

/// The subscriber subscribes to exactly its prefix, so that the publisher does the filtering.
///
/// The test acts as the publisher, so it sees the exact subscription and chooses the reports.
#[tokio::test]
async fn part_a_subscriber_subscribes_to_exactly_its_prefix() {
    let mut publisher = XPubSocket::new();
    let at = bind(&mut publisher, "tcp://127.0.0.1:0").await.unwrap();
    let mut socket = SubSocket::new();
    connect(&mut socket, &at, TIMEOUT).await.unwrap();
    let publishing = async {
        let rule = "the subscriber sends a subscription";
        let awaited = "a subscription from `average`";
        let asked = expect_success(rule, "the test's publisher", awaited, publisher.recv()).await;
        let rule = "the subscription is the prefix, so that the publisher does the filtering";
        expect(rule, Subscription::Begin(b"10001".to_vec()).to_bytes(), Vec::try_from(asked).unwrap());
        for temperature in [10, 20, 60, 1000] {
            publisher.send(ZmqMessage::from(format!("10001 {temperature} 50"))).await.unwrap();
        }
    };
    let awaited = "`average` to return the mean of 3 of the 4 reports that the test sent";
    let averaging = average(&mut socket, "10001", 3, TIMEOUT);
    let averaging = expect_success("three reports are averaged", "the test", awaited, averaging);
    let ((), got) = join(publishing, averaging).await;
    expect("exactly the first `samples` reports are averaged", mean(&[10, 20, 60]), got);

    let rule = "an average of 0 reports needs no report";
    let averaging = average(&mut socket, "2", 0, Duration::from_secs(1));
    let got = expect_success(rule, "the test", "`average` to return an empty average", averaging).await;
    expect(rule, mean(&[]), got);
}

/// A timeout and a malformed report cause different errors.
#[tokio::test]
async fn part_a_subscriber_distinguishes_timeout_and_malformed_report() {
    let mut publisher = XPubSocket::new();
    let at = bind(&mut publisher, "tcp://127.0.0.1:0").await.unwrap();
    let mut socket = SubSocket::new();
    connect(&mut socket, &at, TIMEOUT).await.unwrap();
    let awaited = "`average` to return an error after its timeout of 30ms";
    let timeout = Duration::from_millis(30);
    let averaging = average(&mut socket, "1", 10, timeout);
    let got = with_timeout("every wait has a timeout", "the test", awaited, averaging).await;
    let holds = matches!(&got, Err(WeatherError::Silent(prefix, reported, 0)) if prefix == "1" && *reported == timeout);
    expect_that("a silent publisher causes a timeout error", "Silent(\"1\", 30ms, 0)", holds, got);

    let mut two_frames = ZmqMessage::from("10001 20 50");
    two_frames.push_back("and more".into());
    check_that_a_malformed_report_is_an_error(ZmqMessage::from("10001 warm 50")).await;
    check_that_a_malformed_report_is_an_error(two_frames).await;
    check_that_each_report_has_its_own_timeout().await;
}

/// The publisher sends a valid report, `malformed`, and another valid report.
async fn check_that_a_malformed_report_is_an_error(malformed: ZmqMessage) {
    let mut publisher = XPubSocket::new();
    let at = bind(&mut publisher, "tcp://127.0.0.1:0").await.unwrap();
    let mut socket = SubSocket::new();
    connect(&mut socket, &at, TIMEOUT).await.unwrap();
    let rule = format!("a message that `read` rejects causes an error ({malformed:?})");
    let publishing = async {
        expect_success(&rule, "the test's publisher", "a subscription from `average`", publisher.recv())
            .await;
        for message in [ZmqMessage::from("10001 10 50"), malformed, ZmqMessage::from("10001 30 50")] {
            publisher.send(message).await.unwrap();
        }
    };

    let averaging =
        with_timeout(&rule, "the test", "`average` to return", average(&mut socket, "1", 2, TIMEOUT));
    let ((), got) = join(publishing, averaging).await;

    expect_that(&rule, "NoReport", matches!(got, Err(WeatherError::NoReport(_))), got);
}

/// The publisher sends 3 of 10 reports, at intervals of 2/5 of the timeout, so that none arrives at a deadline.
async fn check_that_each_report_has_its_own_timeout() {
    let timeout = Duration::from_millis(160);
    let pause = timeout * 2 / 5;
    let mut publisher = XPubSocket::new();
    let at = bind(&mut publisher, "tcp://127.0.0.1:0").await.unwrap();
    let mut socket = SubSocket::new();
    connect(&mut socket, &at, TIMEOUT).await.unwrap();
    use_stepped_clock();

    let rule = "the timeout applies to each report separately (3 reports arrive 64ms apart, and the timeout is 160ms)";
    let publishing = async {
        expect_success(rule, "the test's publisher", "a subscription from `average`", publisher.recv()).await;
        for _ in 0..3 {
            tokio::time::sleep(pause).await;
            publisher.send(ZmqMessage::from("10001 20 50")).await.unwrap();
        }
    };
    let averaging =
        with_timeout(rule, "the test", "`average` to time out", average(&mut socket, "1", 10, timeout));
    let (got, ()) = join(expect_duration(rule, 3 * pause + timeout, averaging), publishing).await;

    expect_that(rule, "Silent, after 3 reports", matches!(got, Err(WeatherError::Silent(_, _, 3))), got);
}
