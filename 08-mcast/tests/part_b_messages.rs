//! Part B: the framing of messages in packets, and the token bucket.

use mcast::Data;
use mcast::rate::TokenBucket;
use mcast::stream::{MOST_DATA, Packer, Parts, Unpacker};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use simnet::Time;
use simnet::rule::{expect, expect_that};
use std::ops::Range;
use std::time::Duration;

fn message(parts: &[&[u8]]) -> Parts {
    parts.iter().map(|part| Data::from(part.to_vec())).collect()
}

fn packets(messages: &[Parts]) -> Vec<Data> {
    let mut packer = Packer::default();
    for message in messages.iter() {
        packer.push(message);
    }
    std::iter::from_fn(|| packer.take().map(|(data, _)| data)).collect()
}

fn unpack(unpacker: &mut Unpacker, packets: &[Data]) -> Vec<Parts> {
    packets
        .iter()
        .flat_map(|packet| unpacker.push(&packet.0).expect("packets from the packer are well-formed"))
        .collect()
}

fn part_sizes(messages: &[Parts]) -> Vec<Vec<usize>> {
    messages.iter().map(|parts| parts.iter().map(|part| part.0.len()).collect()).collect()
}

/// Checks that `got` equals `expected`. Messages can be long, so a failure shows only their sizes, or else the bytes
/// around the first difference.
#[track_caller]
fn expect_messages(rule: &str, expected: &[Parts], got: &[Parts]) {
    const SHOWN_BYTES: usize = 16;
    expect(format!("{rule} (the sizes of each message's parts)"), part_sizes(expected), part_sizes(got));

    for (number, (expected, got)) in expected.iter().zip(got).enumerate() {
        for (part, (expected, got)) in expected.iter().zip(got).enumerate() {
            let chunks = expected.0.chunks(SHOWN_BYTES).zip(got.0.chunks(SHOWN_BYTES));
            for (index, (expected, got)) in chunks.enumerate() {
                let offset = index * SHOWN_BYTES;
                expect(
                    format_args!("{rule} (message {number}, part {part}, from byte {offset})"),
                    expected,
                    got,
                );
            }
        }
    }
}

#[test]
fn part_b_small_messages_share_a_packet_as_zeromq_packs_them() {
    let packets = packets(&[message(&[b"topic", b"part two"]), message(&[b"E000"])]);
    let expected = b"\0\0\x06\x01topic\x09\0part two\x05\0E000";
    expect(
        "small messages share one packet, in the format of ZeroMQ",
        vec![Data::from(expected.to_vec())],
        packets,
    );
}

#[test]
fn part_b_messages_of_any_size_come_back_whole() {
    let sizes = [0, 1, 253, 254, 255, 1_400, MOST_DATA, 5_000];
    let mut messages: Vec<Parts> = sizes.iter().map(|size| message(&[b"size", &vec![b'x'; *size]])).collect();
    // Any part can be empty, and so can a whole message.
    messages.extend([
        message(&[b"", b"body"]),
        message(&[b"a", b"", b"b"]),
        message(&[b""]),
        message(&[b""]),
    ]);
    let packets = packets(&messages);
    let lengths: Vec<usize> = packets.iter().map(|packet| packet.0.len()).collect();
    let all_fit = lengths.iter().all(|length| *length <= MOST_DATA);
    expect_that(
        "each payload fits in a packet",
        &format!("at most {MOST_DATA} bytes each"),
        all_fit,
        lengths,
    );
    expect_messages(
        "the unpacked messages equal the packed ones",
        &messages,
        &unpack(&mut Unpacker::default(), &packets),
    );
    // Cut the same stream into payloads of 1 byte, so that every length field is split too.
    let stream = packets.iter().flat_map(|packet| packet.0[2..].to_vec());
    let offset = |index| if index == 0 { 0 } else { 0xff };
    let tiny: Vec<Data> =
        stream.enumerate().map(|(index, byte)| vec![offset(index), offset(index), byte].into()).collect();
    expect_messages("a frame can be split at any byte", &messages, &unpack(&mut Unpacker::default(), &tiny));
}

#[test]
fn part_b_late_receiver_begins_at_the_next_message() {
    let long = message(&[&[b'x'; 4_000]]);
    let packets = packets(&[long, message(&[b"next"]), message(&[b"last"])]);
    for missed in 1..packets.len() {
        let got = unpack(&mut Unpacker::default(), &packets[missed..]);
        expect_messages(
            &format!("a receiver that missed the first {missed} packets begins at the next message"),
            &[message(&[b"next"]), message(&[b"last"])],
            &got,
        );
    }
}

#[test]
fn part_b_after_a_loss_no_message_is_made_of_two() {
    let messages: Vec<Parts> = (0..4_u8).map(|number| message(&[&[number; 2_000]])).collect();
    let packets = packets(&messages);
    for lost in 0..packets.len() {
        let mut unpacker = Unpacker::default();
        let mut got = unpack(&mut unpacker, &packets[..lost]);
        unpacker.lost();
        got.extend(unpack(&mut unpacker, &packets[lost + 1..]));
        let are_intact = got.iter().all(|message| messages.contains(message));
        expect_that(
            format!("the loss of packet {lost} affects only the messages in it"),
            "at least 2 of the 4 messages of 2,000 bytes, each intact",
            got.len() >= 2 && are_intact,
            format_args!("parts of sizes {:?}, all intact: {are_intact}", part_sizes(&got)),
        );
    }
}

#[test]
fn part_b_bucket_lets_pass_its_rate_and_one_burst() {
    let mut bucket = TokenBucket::new(10_000, 1_000);
    let at = |ms: u64| Time::ZERO + Duration::from_millis(ms);
    expect("a new bucket holds 1,000 tokens", Ok(()), bucket.take(600, at(0)));
    expect(
        "200 tokens are missing, which take 20 ms at 10,000 per second",
        Err(Duration::from_millis(20)),
        bucket.take(600, at(0)),
    );
    expect("after 20 ms, the bucket has exactly 600 tokens", Ok(()), bucket.take(600, at(20)));
    expect("the bucket is full after a long pause", Ok(()), bucket.take(1_000, at(9_000)));
    expect(
        "the level never exceeds the capacity",
        Err(Duration::from_micros(100)),
        bucket.take(1, at(9_000)),
    );
    expect(
        "an oversized packet waits for a full bucket",
        Err(Duration::from_millis(50)),
        bucket.take(5_000, at(9_050)),
    );
    expect("an oversized packet passes when the bucket is full", Ok(()), bucket.take(5_000, at(9_100)));
    expect(
        "an oversized packet costs the bucket's capacity",
        Err(Duration::from_micros(100)),
        bucket.take(1, at(9_100)),
    );

    let mut bucket = TokenBucket::new(10_000, 1_000);
    expect("a bucket that was never used is full", Ok(()), bucket.take(1_000, at(5_000)));
    expect(
        "the time that a bucket spends full earns no tokens",
        Err(Duration::from_millis(10)),
        bucket.take(100, at(5_000)),
    );

    let mut bucket = TokenBucket::new(3, 1);
    let at = |us: u64| Time::ZERO + Duration::from_micros(us);
    expect("a new bucket is full", Ok(()), bucket.take(1, at(0)));
    for now in [0, 1, 100_000, 333_333] {
        let rule =
            format!("at 3 tokens per second, fractions are kept and the wait is rounded up (at {now} µs)");
        expect(rule, Err(Duration::from_micros(333_334 - now)), bucket.take(1, at(now)));
    }
    expect("a packet passes after the wait that was returned", Ok(()), bucket.take(1, at(333_334)));

    // This bucket needs more than 3 s to fill. After 1.5 s, it has 4.5 tokens.
    let mut bucket = TokenBucket::new(3, 10);
    expect("a new bucket is full", Ok(()), bucket.take(10, at(0)));
    expect("0 bytes need no tokens", Ok(()), bucket.take(0, at(0)));
    expect("9 tokens take 3 s at 3 per second", Err(Duration::from_secs(3)), bucket.take(9, at(0)));
    expect("the bucket refills for longer than a second", Ok(()), bucket.take(4, at(1_500_000)));
    expect(
        "half a token remains after a packet, so the wait is for the other half",
        Err(Duration::from_micros(166_667)),
        bucket.take(1, at(1_500_000)),
    );

    // At 1 Gbit/s, the bucket gains 125 tokens per microsecond.
    let mut bucket = TokenBucket::new(125_000_000, 1_500);
    expect("a new bucket is full", Ok(()), bucket.take(1_500, at(0)));
    expect(
        "at 125 tokens per µs, 1,500 tokens take 12 µs, of which 2 have passed",
        Err(Duration::from_micros(10)),
        bucket.take(1_500, at(2)),
    );
}

#[test]
fn part_b_malformed_streams_are_refused_without_their_memory() {
    for stream in [&b"\0\0\xff\x7f\0\0\0\0\0\0\0\0"[..], b"\0\0\0", b"\0\x09ab", b"\0", b""] {
        let got = Unpacker::default().push(stream);
        expect_that(format!("the malformed payload {stream:?} is rejected"), "an error", got.is_err(), got);
    }
    // After an error, the unpacker resynchronizes at the next message.
    let mut unpacker = Unpacker::default();
    let got = unpacker.push(b"\0\0\0");
    expect_that("a frame of length 0 is rejected", "an error", got.is_err(), got);
    expect_messages(
        "the message after a malformed payload is unpacked",
        &[message(&[b"well"])],
        &unpack(&mut unpacker, &packets(&[message(&[b"well"])])),
    );

    // The unpacker is now synchronized. The frame "ok" has the length 3, which includes its flags byte.
    let rule = "a synchronized unpacker ignores the offset, even one beyond the payload";
    expect(rule, Ok(vec![message(&[b"ok"])]), unpacker.push(b"\0\x63\x03\0ok"));
    let got = unpacker.push(b"\0\0\x03\0ok\0");
    expect_that(
        "a frame of length 0 is also rejected after a complete message",
        "an error",
        got.is_err(),
        got,
    );
}

/// Generates messages whose parts are often empty, or near the size at which a frame's length field grows.
fn any_messages() -> impl Strategy<Value = Vec<Parts>> {
    let size = prop_oneof![3 => Just(0_usize), 3 => 1_usize..4, 1 => 252_usize..257, 1 => 0_usize..4_000];
    // The bytes include 0x00, 0x01 and 0xff, which have a meaning in a frame's header.
    let part = size.prop_map(|size| Data::from((0..size).map(|index| index as u8).collect::<Vec<u8>>()));
    vec(vec(part, 1..5), 0..12)
}

/// Returns the frames of `messages` as one stream, and the range that each message occupies in it.
fn stream_of(messages: &[Parts]) -> (Vec<u8>, Vec<Range<usize>>) {
    let mut stream = Vec::new();
    let mut ranges = Vec::new();
    for message in messages {
        let start = stream.len();
        for packet in packets(std::slice::from_ref(message)) {
            stream.extend_from_slice(&packet.0[2..]);
        }
        ranges.push(start..stream.len());
    }
    (stream, ranges)
}

/// Cuts the stream of `messages` into packets of the repeating `lengths`, and loses the packets whose numbers
/// are in `lost`. Each other packet must yield the messages that end in it and have lost no byte.
fn check_each_packet(messages: &[Parts], lengths: &[usize], lost: &[usize]) {
    let (stream, ranges) = stream_of(messages);
    let mut unpacker = Unpacker::default();
    let mut intact_from = 0;
    let mut end = 0;

    for (number, length) in lengths.iter().cycle().enumerate() {
        let start = end;
        end = stream.len().min(start + length);
        if start == end {
            break;
        }
        if lost.contains(&number) {
            unpacker.lost();
            intact_from = end;
            continue;
        }

        let offset = match ranges.iter().find(|range| (start..end).contains(&range.start)) {
            Some(range) => (range.start - start) as u16,
            None => 0xffff,
        };
        let payload = [&offset.to_be_bytes()[..], &stream[start..end]].concat();
        let got = unpack(&mut unpacker, &[Data::from(payload)]);

        let mut expected = Vec::new();
        for (message, range) in messages.iter().zip(&ranges) {
            if range.start >= intact_from && start < range.end && range.end <= end {
                expected.push(message.clone());
            }
        }
        let rule = format!(
            "packet {number}, with offset {offset} and bytes {start}..{end} of the stream, yields the intact \
             messages that end in it"
        );
        expect_messages(&rule, &expected, &got);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, rng_seed: RngSeed::Fixed(8), ..ProptestConfig::with_cases(64) })]

    #[test]
    fn part_b_any_messages_come_back(
        messages in any_messages(),
        lengths in vec(prop_oneof![1_usize..8, 200_usize..MOST_DATA - 2], 2..6),
        lost in vec(0_usize..8, 0..3),
    ) {
        let got = unpack(&mut Unpacker::default(), &packets(&messages));
        expect_messages("the unpacked messages equal the packed ones", &messages, &got);

        check_each_packet(&messages, &lengths, &lost);
    }
}
