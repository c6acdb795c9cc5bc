//! Part D: the publisher, the zero-copy subscriber, and its count of missed samples.

mod golden;
mod harness;
mod raw_peer;
mod report;

use bytes::Bytes;
use flatbuf::generated::topic::my_pub_sub::{Topic, TopicArgs, root_as_topic};
use flatbuf::limits::{Limits, Refusal};
use flatbuf::pubsub::publisher::{Plan, PublishError, Publisher};
use flatbuf::pubsub::stream::{Heard, Stream};
use flatbuf::pubsub::subscriber::{MOST_REFUSED, SubscribeError, Subscriber, Told, only_frame};
use flatbuf::sample::{END, Sample};
use flatbuf::stamp::stamp;
use flatbuf::topic::read::to_sample;
use flatbuf::topic::write::Writer;
use harness::{ANY_PORT, ClosedPort, TIMEOUT, Tasks, await_or_task_panic, run_test, timed_out, waiting};
use report::{Text, text};
use simnet::random::{Purpose, Random};
use simnet::rule::{expect, expect_ok, expect_that};
use std::cell::Cell;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use zeromq::{PubSocket, Socket, SocketRecv, SocketSend, SubSocket, ZmqMessage};

fn plan(samples: u32) -> Plan {
    Plan { samples, length: 5, name: "DATA".to_string(), interval: Duration::ZERO }
}

fn written(sample: &Sample) -> Vec<u8> {
    Writer::default().write(sample).to_vec()
}

/// Builds a sample's buffer with generated code only, so that it does not depend on the student's writer.
fn generated_buffer(seq_no: u32, name: &str) -> Vec<u8> {
    let mut builder = flatbuffers::FlatBufferBuilder::new();
    let name = Some(builder.create_string(name));
    let data = Some(builder.create_vector(&[seq_no]));
    let topic = Topic::create(&mut builder, &TopicArgs { seq_no, ts: 1.0, name, data });
    builder.finish(topic, None);
    builder.finished_data().to_vec()
}

/// Builds the buffer of a sample that has neither a name nor data.
fn bare_buffer(seq_no: u32, ts: f64) -> Vec<u8> {
    let mut builder = flatbuffers::FlatBufferBuilder::new();
    let topic = Topic::create(&mut builder, &TopicArgs { seq_no, ts, name: None, data: None });
    builder.finish(topic, None);
    builder.finished_data().to_vec()
}

/// A ZeroMQ subscription matches a prefix of the message. A FlatBuffer starts with the offset to its root
/// table rather than the topic name, so no subscription can select a topic.
#[test]
fn part_d_subscription_prefix_cannot_select_a_buffers_topic() {
    let beginnings: Vec<[u8; 4]> =
        ["DATA", "END"].map(|name| generated_buffer(3, name)[..4].try_into().unwrap()).to_vec();
    expect("buffers of different topics start with the same 4 bytes", beginnings[0], beginnings[1]);
    expect("a buffer starts with its root offset", 16_u32.to_le_bytes(), beginnings[0]);
}

/// Formats a subscriber's counts of received and missed samples, and whether END has arrived, as labeled text
/// for failure messages.
fn progress(received: u64, missed: u64, ended: bool) -> Text {
    text(format!("received {received}, missed {missed}, ended {ended}"))
}

/// Gaps in the sequence numbers and the END marker are reported and counted.
#[test]
fn part_d_sequence_gaps_and_the_end_marker_are_reported() {
    let mut stream = Stream::default();
    let heard: Vec<Heard> = [(0, "DATA"), (1, "DATA"), (4, "x"), (5, ""), (11, END)]
        .map(|(seq_no, name)| stream.hear(seq_no, name))
        .to_vec();
    let sample = |missed| Heard::Sample { missed };
    let expected = vec![sample(0), sample(0), sample(2), sample(0), Heard::End { missed: 4 }];
    expect(
        "each message reports the gap before it (samples 0, 1, 4, 5, then END numbered 11)",
        expected,
        heard,
    );
    let counted = progress(stream.received, stream.missed, stream.ended);
    expect("the counters add up the samples and the gaps", progress(4, 6, true), counted);

    let mut stream = Stream::default();
    for seq_no in 0..5 {
        stream.hear(seq_no, "ENDING");
    }
    expect(
        "only the exact name END marks the end",
        progress(5, 0, false),
        progress(stream.received, stream.missed, stream.ended),
    );
    let rule = "an END whose number is too small has no gap, and is not a restart (samples 0..5, then END numbered 2)";
    expect(rule, Heard::End { missed: 0 }, stream.hear(2, END));
    expect(rule, counters(5, 0, 0, 0), counters(stream.received, stream.missed, stream.again, stream.odd));
}

/// In 100 random streams with gaps and restarts, each message reports its own gap, and no counter loses its
/// earlier counts. A repeated number is a restart.
#[test]
fn part_d_stream_counters_accumulate_across_publisher_restarts() {
    for seed in 0..100 {
        let mut random = Random::new(seed, Purpose::Workload);
        let mut stream = Stream::default();
        let mut numbers = Vec::new();
        let mut next = 0_u64;
        let mut missed = 0;
        let mut restarts = 0;
        // The subscriber has already rejected a message, and seen an outlier.
        stream.refused = 1;
        stream.odd = 1;

        for _ in 0..5 {
            let mut gap: u64 = *random.pick(&[0, 1, 8, 100_000]);
            if next > 0 && *random.pick(&[false, true]) {
                gap = gap.min(next - 2);
                next = 0;
                restarts += 1;
            }
            missed += gap;
            next += gap;

            // Two consecutive samples follow each jump, so that the jump is not taken for a corrupt number.
            for gap in [gap, 0] {
                let name = *random.pick(&["DATA", "", "end", "THE END"]);
                let heard = stream.hear(next as u32, name);
                numbers.push(next);
                next += 1;

                let history = format!("samples {numbers:?}, the last named {name:?}");
                let rule =
                    format!("a sample reports its own gap, counted from 0 after a restart ({history})");
                expect(rule, Heard::Sample { missed: gap }, heard);
                expect(
                    format!("the counters add up across gaps and restarts ({history})"),
                    counters(numbers.len() as u64, missed, restarts, 1),
                    counters(stream.received, stream.missed, stream.again, stream.odd),
                );
            }
        }

        let gap = *random.pick(&[0, 1, 8]);
        let end = next + gap + 1;
        let rule =
            format!("END reports its own gap, and adds it (samples {numbers:?}, then END numbered {end})");
        expect(&rule, Heard::End { missed: gap }, stream.hear(end as u32, END));
        let expected = progress(numbers.len() as u64, missed + gap, true);
        expect(&rule, expected, progress(stream.received, stream.missed, stream.ended));
        expect(format!("counting samples leaves `refused` alone (samples {numbers:?})"), 1, stream.refused);
    }

    for numbers in [&[0, 0][..], &[0, 1, 1][..], &[u32::MAX - 1, u32::MAX, 0][..]] {
        let mut stream = Stream::default();
        for number in numbers {
            stream.hear(*number, "DATA");
        }
        expect(
            format!("every number below `next` is a restart (restarts after {numbers:?})"),
            1,
            stream.again,
        );
    }
}

/// END as the first message, and the largest sequence numbers, are counted without overflow.
#[test]
fn part_d_empty_stream_and_largest_sequence_numbers_are_counted() {
    for (seq_no, missed) in [(1, 0), (0, 0), (1001, 1000), (u32::MAX, u64::from(u32::MAX) - 1)] {
        let mut stream = Stream::default();
        let heard = stream.hear(seq_no, END);
        expect(
            format!("END numbered n + 1 follows n samples (the only message is END numbered {seq_no})"),
            Heard::End { missed },
            heard,
        );
        expect(
            "END ends the stream, and is not counted as a sample",
            progress(0, missed, true),
            progress(stream.received, stream.missed, stream.ended),
        );
    }
    let heard = Stream::default().hear(u32::MAX, "DATA");
    let max = u64::from(u32::MAX);
    expect("the sequence number u32::MAX does not overflow", Heard::Sample { missed: max }, heard);
}

/// Formats a subscriber's counts of received samples, missed samples, publisher restarts and corrupt sequence
/// numbers as labeled text for failure messages.
fn counters(received: u64, missed: u64, restarts: u64, outliers: u64) -> Text {
    text(format!(
        "received {received}, missed {missed}, again (restarts) {restarts}, odd (outliers) {outliers}"
    ))
}

/// Simulates a subscriber that receives samples with the sequence numbers `numbers`, and then the END marker
/// of a stream of 100 samples. Returns its counters as text.
fn counted(numbers: impl IntoIterator<Item = u32>) -> Text {
    let mut stream = Stream::default();
    for number in numbers {
        stream.hear(number, "DATA");
    }
    stream.hear(101, END);
    counters(stream.received, stream.missed, stream.again, stream.odd)
}

/// Counting continues after the publisher restarts, and a corrupted sequence number loses only its own sample.
#[test]
fn part_d_counting_recovers_from_restart_or_bad_sequence_number() {
    let rule = "samples are counted again after the publisher restarts (samples 0..70, then 0..100)";
    expect(rule, counters(170, 0, 1, 0), counted((0..70).chain(0..100)));
    let rule = "after a restart, the gap is counted from 0 (samples 0..70, then 28..100)";
    expect(rule, counters(142, 28, 1, 0), counted((0..70).chain(28..100)));
    for corrupted in 0..100 {
        for bit in 0..32 {
            let wrong = |number| if number == corrupted { number ^ (1 << bit) } else { number };
            let rule = format!(
                "a corrupt sequence number costs exactly one sample (samples 0..100, bit {bit} of number {corrupted} flipped)"
            );
            expect(rule, counters(99, 1, 0, 1), counted((0..100).map(wrong)));
        }
    }
}

/// A message of one frame is returned without a copy, and a longer one is rejected with its number of frames,
/// including empty ones.
#[test]
fn part_d_only_single_frame_messages_are_accepted_without_copy() {
    let buffer = Bytes::from(golden::DATA.to_vec());
    let frame = only_frame(ZmqMessage::from(buffer.clone()));
    let frame = expect_ok("a message of one frame is accepted", "the frame", frame);
    let rule = "nothing is copied: the frame keeps its memory address";
    expect(rule, buffer.as_ptr(), frame.as_ptr());
    let mut two = ZmqMessage::from(buffer.clone());
    two.push_back(buffer);
    expect("a message of two frames is rejected", Err(Refusal::Frames(2)), only_frame(two));

    let got = only_frame(ZmqMessage::from(Bytes::new()));
    expect("a message of one empty frame is accepted", Ok(Bytes::new()), got);
    for frames in [&["", "a"][..], &["a", ""][..], &["a", "b", "c"][..]] {
        let mut message = ZmqMessage::from(frames[0]);
        for frame in &frames[1..] {
            message.push_back(Bytes::from(*frame));
        }
        let rule = format!("the error counts every frame, even an empty one (frames {frames:?})");
        expect(rule, Err(Refusal::Frames(frames.len())), only_frame(message));
    }
}

/// Subscribes to `endpoint` and passes each event to `on_event`, until the stream ends. The clock always
/// returns 0.
async fn follow(endpoint: &str, on_event: impl FnMut(Told<'_>)) -> Result<Stream, SubscribeError> {
    follow_with_clock(endpoint, || 0, on_event).await
}

/// Like [`follow`], with the clock `now`. Fails the test if the subscriber times out.
async fn follow_with_clock(
    endpoint: &str,
    now: impl Fn() -> u64,
    on_event: impl FnMut(Told<'_>),
) -> Result<Stream, SubscribeError> {
    let mut subscriber = Subscriber::connect(endpoint, Limits::default(), TIMEOUT).await?;
    follow_connected(&mut subscriber, now, on_event).await
}

/// Calls `follow` on a connected subscriber, and fails the test if it times out.
async fn follow_connected(
    subscriber: &mut Subscriber,
    now: impl Fn() -> u64,
    mut on_event: impl FnMut(Told<'_>),
) -> Result<Stream, SubscribeError> {
    let mut events = 0;
    let following = subscriber.follow(now, |event| {
        events += 1;
        on_event(event);
    });
    let stream = waiting("the test", "the subscriber's `follow` to return", following).await;
    if let Err(SubscribeError::Silent(_)) = stream {
        let awaited = format!("another message from the publisher, after {events} calls of its callback");
        timed_out("the subscriber follows the stream until END", "the subscriber", &awaited);
    }
    stream
}

/// Starts a publisher that sends the encoded `messages`, and connects a subscriber whose size limit is the 80
/// bytes of [`golden::DATA`].
async fn subscribe_to_script(tasks: &mut Tasks, messages: Vec<u8>) -> Subscriber {
    let limits = Limits { longest: golden::DATA.len(), ..Limits::default() };
    subscribe_with_limits(tasks, messages, limits).await
}

/// Starts a publisher that sends the encoded `messages`, and connects a subscriber that has `limits`.
async fn subscribe_with_limits(tasks: &mut Tasks, messages: Vec<u8>, limits: Limits) -> Subscriber {
    let (listener, endpoint) = raw_peer::listen().await;
    tasks.spawn(async move {
        let mut stream = raw_peer::accept(&listener).await;
        stream.write_all(&messages).await.unwrap();
        std::future::pending::<()>().await;
    });
    let connected = await_or_task_panic(tasks, Subscriber::connect(&endpoint, limits, TIMEOUT)).await;
    connected.expect("the test's publisher is listening")
}

/// Returns a well-formed buffer that exceeds the size limit of [`subscribe_to_script`] by 1 byte.
fn oversized_buffer() -> Vec<u8> {
    [golden::DATA, &[0]].concat()
}

/// Connects a plain SUB socket, and waits until `publisher` has received its subscription.
async fn connect_plain_subscriber(publisher: &mut Publisher) -> SubSocket {
    let mut socket = SubSocket::new();
    socket.connect(&publisher.endpoint).await.unwrap();
    socket.subscribe("").await.unwrap();
    wait_for_subscribers(publisher, 1).await;
    socket
}

/// Waits until `publisher` has received `count` subscriptions in total.
async fn wait_for_subscribers(publisher: &mut Publisher, count: usize) {
    let rule = "the publisher sees each subscription";
    let awaited = format!("subscription {count}");
    match waiting("the publisher", &awaited, publisher.wait_for(count)).await {
        Ok(()) => {}
        Err(PublishError::Missing { .. }) => timed_out(rule, "the publisher", &awaited),
        Err(error) => panic!("rule broken: {rule}\n  expected: {awaited}\n  got: an error: {error}"),
    }
}

const SENDS_ALL: &str = "the publisher sends all samples";

/// Publishes the samples of `plan` with the clock `now`, and fails the test with `rule` unless that succeeds.
async fn publish_all(rule: &str, publisher: &mut Publisher, plan: &Plan, now: impl Fn() -> u64) {
    match waiting("the test", "the publisher's `publish` to return", publisher.publish(plan, now, |_| {}))
        .await
    {
        Ok(()) => {}
        Err(PublishError::Stalled(_)) => {
            timed_out(rule, "the publisher", "a subscriber to read its messages")
        }
        Err(error) => panic!("rule broken: {rule}\n  expected: Ok(())\n  got: an error: {error}"),
    }
}

/// 1000 samples arrive in order, followed by END with the number 1001 and no data.
#[test]
fn part_d_samples_arrive_in_order_followed_by_the_end_marker() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let endpoint = publisher.endpoint.clone();
        let mut got = Vec::new();
        let listen = follow(&endpoint, |event| {
            if let Told::Sample { topic, .. } = event {
                got.push(to_sample(&topic));
            }
        });
        let plan = plan(1000);
        let publish = async {
            wait_for_subscribers(&mut publisher, 1).await;
            publish_all(SENDS_ALL, &mut publisher, &plan, || 1_500_000_000).await;
        };
        let (stream, ()) = tokio::join!(listen, publish);
        let stream = expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        let counts = |received: u64, missed: u64, again: u64, refused: u64| {
            text(format!("received {received}, missed {missed}, restarts {again}, rejected {refused}"))
        };
        let counted = counts(stream.received, stream.missed, stream.again, stream.refused);
        expect("every sample is received exactly once", counts(1000, 0, 0, 0), counted);
        let stamped = |sample: Sample| Sample { ts: 1.5, ..sample };
        let mut expected: Vec<Sample> =
            (0..1000).map(|seq_no| stamped(Sample::numbered(seq_no, "DATA", 5))).collect();
        expected.push(stamped(Sample { seq_no: 1001, name: END.to_string(), ..Sample::default() }));
        expect("the callback is called for each of 1000 samples and for END", expected.len(), got.len());
        for (expected, got) in expected.into_iter().zip(got) {
            expect(
                "samples arrive unchanged and in order, followed by END with number 1001 and no data",
                expected,
                got,
            );
        }
    });
}

/// Each sample has the plan's name and length and the clock's exact time, and `on_sent` receives the sample
/// that was sent.
#[test]
fn part_d_published_samples_have_the_planned_name_and_length() {
    run_test(async {
        // The clock stands still once, and then steps back. Its last time is for END.
        let times = [1_700_000_000_123_456_789, 1_700_000_000_123_456_789, 5, 7];
        for (name, length) in [("wind", 3), ("", 0)] {
            let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
            let mut subscriber = connect_plain_subscriber(&mut publisher).await;
            let plan = Plan { name: name.to_string(), length, ..plan(3) };
            let calls = Cell::new(0_usize);
            let now = || times[calls.replace(calls.get() + 1) % times.len()];

            let mut reported = Vec::new();
            let publish = publisher.publish(&plan, now, |sample| reported.push(sample.clone()));
            let published = waiting("the test", "the publisher's `publish` to return", publish).await;
            expect_ok(SENDS_ALL, "Ok(())", published);
            let received = receive_until_end(&mut subscriber).await;

            let mut expected: Vec<Sample> =
                (0..3).map(|seq_no| Sample::numbered(seq_no, name, length)).collect();
            expected.push(Sample::end(3));
            for (sample, time) in expected.iter_mut().zip(times) {
                sample.ts = stamp(time);
            }
            expect(
                "each sample follows the plan, and has the timestamp `stamp(now())`",
                &expected,
                &received,
            );
            expect("`on_sent` receives each sample as it was sent", &expected, &reported);
        }
    });
}

/// Returns the samples that `socket` receives, up to and including the END marker.
async fn receive_until_end(socket: &mut SubSocket) -> Vec<Sample> {
    let mut samples = Vec::new();
    loop {
        let message = waiting("a plain SUB socket", "the publisher's END", socket.recv()).await;
        let bytes: Vec<u8> = message.unwrap().into_vec().concat();
        let topic = expect_ok("each message is one valid buffer", "a topic", root_as_topic(&bytes));
        samples.push(to_sample(&topic));
        if topic.name() == Some(END) {
            return samples;
        }
    }
}

/// The names and data of 41 samples point into the received frames, which are not copied.
#[test]
fn part_d_sample_view_borrows_from_the_received_frame() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let endpoint = publisher.endpoint.clone();
        let mut seen = 0;
        let mut addresses = Vec::new();
        let listen = follow(&endpoint, |event| {
            let Told::Sample { topic, frame, .. } = event else { return };
            let frame_range = frame.as_ptr_range();
            let within = |bytes: &[u8]| {
                bytes.is_empty()
                    || (frame_range.contains(&bytes.as_ptr()) && bytes.as_ptr_range().end <= frame_range.end)
            };
            let name = topic.name().unwrap_or_default();
            let data = topic.data().unwrap_or_default();
            let inside = format!("an address in {frame_range:?}");
            expect_that(
                "the view's name points into the received frame",
                &inside,
                within(name.as_bytes()),
                name.as_ptr(),
            );
            expect_that(
                "the view's data points into the received frame",
                &inside,
                within(data.bytes()),
                data.bytes().as_ptr(),
            );
            expect_that(
                "the frame is the one that the socket returned, not a copy",
                "a frame that shares the socket's read buffer",
                !frame.is_unique(),
                text("a frame with an allocation of its own"),
            );
            addresses.push(frame.as_ptr() as usize % 4);
            seen += 1;
        });
        // Vary the length of the name, so that frames start at different addresses in the socket's read
        // buffer.
        let publish = async {
            wait_for_subscribers(&mut publisher, 1).await;
            for number in 0..40 {
                let name = "x".repeat(number as usize % 7);
                publisher.send(Bytes::from(generated_buffer(number, &name))).await.unwrap();
            }
            publisher.send(Bytes::from(generated_buffer(41, END))).await.unwrap();
        };
        let (stream, ()) = tokio::join!(listen, publish);
        expect("all 41 frames are reported as samples, whatever their memory address", 41, seen);
        let stream = expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        expect("no valid frame is counted as rejected", 0, stream.refused);
        let aligned = addresses.iter().filter(|address| **address == 0).count();
        // The socket does not guarantee any alignment, so this count is only printed, not checked.
        println!("{aligned} of {} frames were 4-byte-aligned in memory", addresses.len());
    });
}

/// Samples without a name, with an invalid timestamp, or after a gap or restart are reported with their gap
/// and latency. The subscriber's own limits apply, whether they are above or below the defaults.
#[test]
fn part_d_subscriber_reports_gap_and_latency_of_unusual_samples() {
    run_test(async {
        const SECOND: i64 = 1_000_000_000;
        let report = |heard: Heard, latency: Option<i64>| text(format!("{heard:?}, latency {latency:?} ns"));
        let sample = |missed, latency| report(Heard::Sample { missed }, latency);
        // By the subscriber's clock, the first message arrives at 1 s, the second at 2 s, and so on.
        let script = [
            (bare_buffer(0, 1.0), sample(0, Some(0))),
            (oversized_buffer(), text("rejected: TooLong { length: 81, longest: 80 }")),
            (bare_buffer(1, f64::NAN), sample(0, None)),
            (bare_buffer(2, -1.0), sample(0, None)),
            (bare_buffer(3, 1e300), sample(0, None)),
            (bare_buffer(7, 0.5), sample(3, Some(6 * SECOND - SECOND / 2))),
            (bare_buffer(8, 0.0), sample(0, None)),
            // The publisher restarts.
            (bare_buffer(0, 7.0), sample(0, Some(SECOND))),
            (bare_buffer(1, 1.0), sample(0, Some(8 * SECOND))),
            (generated_buffer(5, END), report(Heard::End { missed: 2 }, Some(9 * SECOND))),
        ];
        let messages = script.iter().flat_map(|(buffer, _)| raw_peer::frame(buffer)).collect();
        let mut tasks = Tasks::new();
        let mut subscriber = subscribe_to_script(&mut tasks, messages).await;

        let clock = Cell::new(0_u64);
        let now = || {
            clock.set(clock.get() + SECOND as u64);
            clock.get()
        };
        let mut events = Vec::new();
        let listen = follow_connected(&mut subscriber, now, |event| {
            events.push(match event {
                Told::Sample { heard, latency, .. } => report(heard, latency),
                Told::Refused(why) => text(format!("rejected: {why:?}")),
            });
        });
        let stream = await_or_task_panic(&mut tasks, listen).await;

        let stream = expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        let expected: Vec<Text> = script.into_iter().map(|(_, event)| event).collect();
        let rule = "each message within `self.limits` is reported with its gap, and with a latency if its timestamp is valid and not 0";
        expect(rule, expected, events);
        expect(
            "every valid sample is counted, whatever its name and timestamp",
            counters(8, 3 + 2, 1, 0),
            counters(stream.received, stream.missed, stream.again, stream.odd),
        );

        check_each_limit_applies().await;
    });
}

/// Each subscriber changes one of the default limits, which reverses the verdict on a well-formed sample.
async fn check_each_limit_applies() {
    let default = Limits::default();
    let mut large = golden::DATA.to_vec();
    large.resize(default.longest + 1, 0);
    let cases = [
        (Limits { longest: large.len(), ..default }, &large[..], "accepted"),
        (Limits { depth: 0, ..default }, golden::DATA, "rejected"),
        (Limits { looks: 0, ..default }, golden::DATA, "rejected"),
    ];

    for (limits, buffer, expected) in cases {
        // Some of these limits would reject END too, so a run of invalid messages makes `follow` return.
        let mut messages = raw_peer::frame(buffer);
        for _ in 0..MOST_REFUSED {
            messages.extend(raw_peer::frame(b"junk"));
        }
        let mut tasks = Tasks::new();
        let mut subscriber = subscribe_with_limits(&mut tasks, messages, limits).await;

        let mut verdicts = Vec::new();
        let on_event = |event: Told<'_>| match event {
            Told::Sample { .. } => verdicts.push("accepted"),
            Told::Refused(_) => verdicts.push("rejected"),
        };
        let listen = follow_connected(&mut subscriber, || 0, on_event);
        let _ = await_or_task_panic(&mut tasks, listen).await;

        let rule = format!("a sample is verified under `self.limits` ({} bytes, {limits:?})", buffer.len());
        expect(rule, Some(expected), verdicts.first().copied());
    }
}

/// With two scripted clocks, every timestamp and every latency is correct.
#[test]
fn part_d_timestamps_and_latencies_follow_the_scripted_clocks() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let endpoint = publisher.endpoint.clone();
        // The publisher and the subscriber each get a fake clock that advances whenever it is read. The
        // publisher's clock starts at 0, and is ahead of the subscriber's at the second sample.
        let sent = Cell::new(0_u64);
        let arrived = Cell::new(0_u64);
        let ticks = |clock: &Cell<u64>, by: u64| {
            clock.set(clock.get() + by);
            clock.get()
        };
        let mut latencies = Vec::new();
        let listen = async {
            let on_event = |event: Told<'_>| {
                if let Told::Sample { latency, topic, .. } = event {
                    latencies.push((topic.ts(), latency));
                }
            };
            let now = || ticks(&arrived, 4_000_000_000).saturating_sub(7_500_000_000);
            follow_with_clock(&endpoint, now, on_event).await
        };
        let plan = plan(4);
        let publish = async {
            wait_for_subscribers(&mut publisher, 1).await;
            let now = || ticks(&sent, 1_000_000_000) - 1_000_000_000;
            publish_all(SENDS_ALL, &mut publisher, &plan, now).await;
        };
        let (stream, ()) = tokio::join!(listen, publish);
        expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        expect("the subscriber receives 4 samples and END from `publish`", 5, latencies.len());
        let half = 500_000_000;
        let expected = vec![
            (0.0, None),
            (1.0, Some(-half)),
            (2.0, Some(5 * half)),
            (3.0, Some(11 * half)),
            (4.0, Some(17 * half)),
        ];
        let rule = "each sample gets a fresh timestamp, and its latency is arrival - timestamp: signed, and None for timestamp 0";
        let labeled = |samples: Vec<(f64, Option<i64>)>| -> Vec<Text> {
            samples.iter().map(|(ts, latency)| text(format!("ts {ts:?} s: latency {latency:?} ns"))).collect()
        };
        expect(rule, labeled(expected), labeled(latencies));
    });
}

/// Invalid messages are reported, counted and skipped.
#[test]
fn part_d_invalid_messages_are_reported_counted_and_skipped() {
    run_test(async {
        let mut tasks = Tasks::new();
        let (listener, endpoint) = raw_peer::listen().await;
        tasks.spawn(async move {
            let mut stream = raw_peer::accept(&listener).await;
            let two_frames = [&[1, 1, b'a'][..], &raw_peer::frame(&generated_buffer(1, "a"))].concat();
            let messages = [
                raw_peer::frame(&generated_buffer(0, "a")),
                raw_peer::frame(b"hello"),
                two_frames,
                raw_peer::frame(&generated_buffer(1, "a")),
                raw_peer::frame(&vec![0; 1_600_000]),
                raw_peer::frame(&golden::DATA[..60]),
                raw_peer::frame(&[]),
                raw_peer::frame(&generated_buffer(2, "a")),
                raw_peer::frame(&generated_buffer(4, END)),
            ];
            stream.write_all(&messages.concat()).await.unwrap();
            std::future::pending::<()>().await;
        });
        let mut events = Vec::new();
        let listen = follow(&endpoint, |event| {
            events.push(match event {
                Told::Sample { topic, .. } => topic.seq_no().to_string(),
                Told::Refused(Refusal::Frames(frames)) => format!("{frames} frames"),
                Told::Refused(Refusal::TooLong { .. }) => "too long".to_string(),
                Told::Refused(_) => "rejected".to_string(),
            });
        });
        let stream = await_or_task_panic(&mut tasks, listen).await;
        let expected = ["0", "rejected", "2 frames", "1", "too long", "rejected", "rejected", "2", "4"];
        let expected = expected.map(str::to_string).to_vec();
        expect(
            "each invalid message is reported, and the next one is still received (numbers are samples)",
            expected,
            events,
        );
        let stream = expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        let counts = |received: u64, missed: u64, refused: u64| {
            text(format!("received {received}, missed {missed}, refused {refused}"))
        };
        expect(
            "invalid messages are counted in `refused`",
            counts(3, 0, 5),
            counts(stream.received, stream.missed, stream.refused),
        );
    });
    only_consecutive_rejections_end_the_stream();
}

/// Sends one invalid message too few, a sample, and then enough invalid messages.
fn only_consecutive_rejections_end_the_stream() {
    run_test(async {
        let invalid = raw_peer::frame(b"hello");
        let two_frames = [&[1, 1, b'a'][..], &raw_peer::frame(b"b")].concat();
        let other_kinds = [raw_peer::frame(&[]), raw_peer::frame(&oversized_buffer()), two_frames];
        let messages = [
            invalid.repeat(MOST_REFUSED as usize - 1),
            // This sample is valid, although it follows a gap and has no timestamp.
            raw_peer::frame(&bare_buffer(5, 0.0)),
            invalid.repeat(MOST_REFUSED as usize - other_kinds.len()),
            other_kinds.concat(),
            raw_peer::frame(&generated_buffer(7, END)),
        ];
        let mut tasks = Tasks::new();
        let mut subscriber = subscribe_to_script(&mut tasks, messages.concat()).await;

        let mut rejected = 0;
        let on_event = |event: Told<'_>| rejected += u64::from(matches!(event, Told::Refused(_)));
        let listen = follow_connected(&mut subscriber, || 0, on_event);
        let stream = await_or_task_panic(&mut tasks, listen).await;

        let gave_up = matches!(stream, Err(SubscribeError::Nonsense(Refusal::Frames(2))));
        expect_that(
            "the subscriber gives up after 1,000 invalid messages of any kind in a row, with the last one's reason",
            "Err(Nonsense(Frames(2)))",
            gave_up,
            stream,
        );
        let rule = "the count of rejections restarts after a valid message, and the 1,000th in a row is not reported";
        expect(rule, 2 * (MOST_REFUSED - 1), rejected);
        let rule = "`refused` counts every invalid message, including the 1,000th in a row";
        expect(rule, 2 * MOST_REFUSED - 1, subscriber.stream.refused);
    });
}

/// The subscriber gives up after 1000 consecutive invalid messages.
#[test]
fn part_d_subscriber_gives_up_after_many_invalid_messages() {
    run_test(async {
        let mut tasks = Tasks::new();
        let (listener, endpoint) = raw_peer::listen().await;
        tasks.spawn(async move {
            let mut stream = raw_peer::accept(&listener).await;
            let garbage: Vec<u8> = raw_peer::frame(b"this is no FlatBuffer").repeat(100);
            while stream.write_all(&garbage).await.is_ok() {}
        });
        let mut events = 0;
        let got = await_or_task_panic(&mut tasks, follow(&endpoint, |_| events += 1)).await;
        let gave_up = matches!(&got, Err(SubscribeError::Nonsense(Refusal::Invalid { .. })));
        expect_that(
            "the subscriber gives up after 1000 consecutive invalid messages",
            "Err(Nonsense(Invalid { .. }))",
            gave_up,
            &got,
        );
        expect(
            "the callback is called for the first 999 invalid messages, but not for the last",
            999,
            events,
        );
    });
}

/// A subscriber that joins after 25 samples reports 25 missed samples.
#[test]
fn part_d_late_subscriber_reports_the_samples_it_missed() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let endpoint = publisher.endpoint.clone();
        for number in 0..25 {
            publisher.send(Bytes::from(generated_buffer(number, "DATA"))).await.unwrap();
        }
        let publish = async {
            wait_for_subscribers(&mut publisher, 1).await;
            for number in 25..40 {
                publisher.send(Bytes::from(generated_buffer(number, "DATA"))).await.unwrap();
            }
            publisher.send(Bytes::from(generated_buffer(41, END))).await.unwrap();
        };
        let (stream, ()) = tokio::join!(follow(&endpoint, |_| {}), publish);
        let stream = expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        expect(
            "a late subscriber counts the 25 earlier samples as missed",
            progress(15, 25, true),
            progress(stream.received, stream.missed, stream.ended),
        );
    });
}

/// Missing subscribers, a silent publisher and a closed port each time out with their own error.
#[test]
fn part_d_waits_for_missing_or_silent_peers_time_out() {
    run_test(async {
        let short = Duration::from_millis(50);
        let mut publisher = Publisher::bind(ANY_PORT, short).await.unwrap();
        let waited = publisher.wait_for(1).await;
        let timed_out = matches!(waited, Err(PublishError::Missing { here: 0, expected: 1, .. }));
        expect_that(
            "waiting for subscribers times out",
            "Err(Missing { here: 0, expected: 1, .. })",
            timed_out,
            waited,
        );
        let endpoint = publisher.endpoint.clone();
        let mut subscriber = Subscriber::connect(&endpoint, Limits::default(), TIMEOUT)
            .await
            .expect("the publisher is listening");
        // Connecting needs a generous timeout on a busy machine. A paused clock skips the wait for its expiry.
        tokio::time::pause();
        let silent = subscriber.recv().await.map(|_| "a message");
        tokio::time::resume();
        expect_that(
            "waiting for a message times out",
            "Err(Silent(_))",
            matches!(silent, Err(SubscribeError::Silent(_))),
            silent,
        );
        let closed_port = ClosedPort::reserve();
        let connected = Subscriber::connect(&closed_port.endpoint(), Limits::default(), short).await;
        let connected = connected.map(|_| "a subscriber");
        expect_that(
            "connecting to a closed port times out",
            "Err(Attach(_))",
            matches!(connected, Err(SubscribeError::Attach(_))),
            &connected,
        );
    });
}

/// Five subscribers that disconnect affect neither the publisher nor the remaining subscriber.
#[test]
fn part_d_disconnecting_subscribers_do_not_affect_the_others() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let endpoint = publisher.endpoint.clone();
        for round in 1..=5 {
            let gone = Subscriber::connect(&endpoint, Limits::default(), TIMEOUT);
            let (gone, ()) = tokio::join!(gone, wait_for_subscribers(&mut publisher, round));
            drop(gone);
        }
        let plan = plan(100);
        let publish = async {
            wait_for_subscribers(&mut publisher, 6).await;
            let rule = "subscribers that have disconnected do not block the publisher";
            publish_all(rule, &mut publisher, &plan, || 0).await;
        };
        let (stream, ()) = tokio::join!(follow(&endpoint, |_| {}), publish);
        let stream = expect_ok("the subscriber follows the stream until END", "the final counters", stream);
        expect(
            "the remaining subscriber receives every sample",
            progress(100, 0, true),
            progress(stream.received, stream.missed, stream.ended),
        );
    });
}

/// When a subscriber stops reading, `publish` returns the error of the first send that times out, and does
/// not report that sample as sent.
#[test]
fn part_d_a_failed_send_ends_publishing() {
    run_test(async {
        // The subscriber never reads, so some send times out on every machine. A short timeout saves time.
        let mut publisher = Publisher::bind(ANY_PORT, Duration::from_millis(20)).await.unwrap();
        let mut subscriber = SubSocket::new();
        subscriber.connect(&publisher.endpoint).await.unwrap();
        subscriber.subscribe("").await.unwrap();
        // The timeout also applies to `wait_for`, so one call may be too short.
        let subscribed = async { while publisher.wait_for(1).await.is_err() {} };
        waiting("the publisher", "subscription 1", subscribed).await;
        // These 200 MiB are far more than the connection can buffer.
        let plan = Plan { name: "x".repeat(1 << 20), ..plan(200) };

        let stamped = Cell::new(0_u32);
        let now = || {
            stamped.set(stamped.get() + 1);
            0
        };
        let mut reported = 0_u32;
        let publish = publisher.publish(&plan, now, |_| reported += 1);
        let published = waiting("the test", "the publisher's `publish` to return", publish).await;

        let rule = "`publish` returns the error of the first send that fails";
        expect_that(rule, "Err(Stalled(_))", matches!(published, Err(PublishError::Stalled(_))), published);
        expect_that(
            rule,
            "fewer than 200 samples reported, and only the failed one timestamped after them",
            reported < plan.samples && stamped.get() == reported + 1,
            text(format!("{reported} calls of `on_sent`, {} calls of `now`", stamped.get())),
        );
    });
}

/// A plain SUB socket receives only the buffers, and the subscriber works with a plain PUB socket.
///
/// Other ZeroMQ programs send and expect one frame that contains only the buffer.
#[test]
fn part_d_both_sides_interoperate_with_plain_zeromq_sockets() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.unwrap();
        let mut plain_subscriber = connect_plain_subscriber(&mut publisher).await;
        let plan = plan(3);
        let nanoseconds = 2_500_000_000;
        let publish = publish_all(SENDS_ALL, &mut publisher, &plan, || nanoseconds);
        let listen = async {
            let mut got = Vec::new();
            for number in 1..=4 {
                let awaited = format!("the publisher's message {number} of 4 (3 samples and END)");
                let message = waiting("a plain SUB socket", &awaited, plain_subscriber.recv()).await;
                got.push(message.unwrap().into_vec().concat());
            }
            got
        };
        let ((), got) = tokio::join!(publish, listen);
        let ts = stamp(nanoseconds);
        let mut expected: Vec<Vec<u8>> =
            (0..3).map(|number| written(&Sample { ts, ..Sample::numbered(number, "DATA", 5) })).collect();
        expected.push(written(&Sample { ts, ..Sample::end(3) }));
        for (number, (expected, got)) in expected.iter().zip(&got).enumerate() {
            report::expect_bytes(
                format!("a plain SUB socket receives the buffer and nothing else (message {number})"),
                expected,
                got,
            );
        }

        let mut plain_publisher = PubSocket::new();
        let endpoint = plain_publisher.bind(ANY_PORT).await.unwrap().to_string();
        let mut events = 0;
        let listen = follow(&endpoint, |_| events += 1);
        let publish = async {
            // A PUB socket cannot see subscriptions, so repeat END until the subscriber has received it.
            loop {
                plain_publisher.send(ZmqMessage::from(generated_buffer(1, END))).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        let stream = tokio::select! { stream = listen => stream, () = publish => unreachable!("the publishing loop never ends") };
        let ended = stream.as_ref().is_ok_and(|stream| stream.ended);
        expect_that(
            "the subscriber accepts END from a plain PUB socket",
            "a stream that has ended",
            ended,
            stream,
        );
        expect("the subscriber stops at the first END (number of events)", 1, events);
    });
}
