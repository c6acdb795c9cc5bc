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

/// A message of two parts and a message of one part are packed into a single payload.
#[test]
fn part_b_small_messages_share_a_packet_as_zeromq_packs_them() {
    let packets = packets(&[message(&[b"topic", b"part two"]), message(&[b"E000"])]);

    // The payload starts with the 2-byte offset of its first message, 0. Each part is then a frame: a length
    // that counts the flags byte and the text, the flags (1 if another part follows), and the text. For
    // example, `\x06\x01topic` has the length 1 + 5, and is not its message's last part.
    let expected = b"\0\0\x06\x01topic\x09\0part two\x05\0E000";
    expect(
        "small messages share one packet, in the format of ZeroMQ",
        vec![Data::from(expected.to_vec())],
        packets,
    );
}

/// Messages with parts of 0 to 5,000 bytes are packed, and must be unpacked unchanged.
#[test]
fn part_b_messages_of_any_size_are_reassembled() {
    // A part of 253 bytes is the largest whose frame has a 1-byte length field. One of 1,400 bytes is just
    // smaller than a packet's largest payload, `MOST_DATA`, and the last two cannot fit in one packet.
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
    // `[2..]` removes each packet's 2-byte offset. The new offsets are `00 00` in the first payload, where a
    // message begins, and `ff ff` ("no message begins here") in all others.
    let stream = packets.iter().flat_map(|packet| packet.0[2..].to_vec());
    let offset = |index| if index == 0 { 0 } else { 0xff };
    let tiny: Vec<Data> =
        stream.enumerate().map(|(index, byte)| vec![offset(index), offset(index), byte].into()).collect();
    expect_messages("a frame can be split at any byte", &messages, &unpack(&mut Unpacker::default(), &tiny));
}

/// A receiver joins in the middle of a long message, and must deliver only the two short ones after it.
#[test]
fn part_b_late_receiver_begins_at_the_next_message() {
    // A packet carries 1,426 bytes of the stream, so the long message spans 3 packets. Both short messages
    // are in the third, which the receiver always gets.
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

/// Each packet in turn is lost, and the unpacker must not join the bytes before and after the gap.
#[test]
fn part_b_packet_loss_never_yields_a_corrupt_message() {
    // Each message is filled with its own number, so that a mixture of two is recognized. It is longer than a
    // packet, so one lost packet damages at most 2 of the 4 messages.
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

/// Packets of various sizes ask a bucket for tokens, and either pass (`Ok`) or get the time to wait (`Err`).
/// The calls are `TokenBucket::new(tokens per second, capacity)` and `take(bytes, now)`.
#[test]
fn part_b_token_bucket_enforces_its_rate_and_capacity() {
    // This bucket holds 1,000 tokens, and gains 10 per ms, which is one every 100 µs.
    let mut bucket = TokenBucket::new(10_000, 1_000);
    let at = |ms: u64| Time::ZERO + Duration::from_millis(ms);
    expect("a new bucket holds 1,000 tokens", Ok(()), bucket.take(600, at(0)));
    expect(
        "200 tokens are missing, which take 20 ms at 10,000 per second",
        Err(Duration::from_millis(20)),
        bucket.take(600, at(0)),
    );
    expect("after 20 ms, the bucket has exactly 600 tokens", Ok(()), bucket.take(600, at(20)));

    // A pause of almost 9 s earns only 1,000 tokens, so one more byte waits 100 µs.
    expect("the bucket is full after a long pause", Ok(()), bucket.take(1_000, at(9_000)));
    expect(
        "the level never exceeds the capacity",
        Err(Duration::from_micros(100)),
        bucket.take(1, at(9_000)),
    );

    // A packet of 5,000 bytes exceeds the capacity. At 9,050 ms the bucket is half full, and needs 50 ms
    // more.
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

    // The same kind of bucket is first used after 5 s. Once it is empty, 100 tokens take 10 ms.
    let mut bucket = TokenBucket::new(10_000, 1_000);
    expect("a bucket that was never used is full", Ok(()), bucket.take(1_000, at(5_000)));
    expect(
        "the time that a bucket spends full earns no tokens",
        Err(Duration::from_millis(10)),
        bucket.take(100, at(5_000)),
    );

    // This bucket holds 1 token, and gains one in a third of a second. From here on, `at` takes microseconds.
    let mut bucket = TokenBucket::new(3, 1);
    let us_per_token = 1_000_000_u64.div_ceil(3);
    let at = |us: u64| Time::ZERO + Duration::from_micros(us);
    expect("a new bucket is full", Ok(()), bucket.take(1, at(0)));
    for now in [0, 1, 100_000, 333_333] {
        let rule =
            format!("at 3 tokens per second, fractions are kept and the wait is rounded up (at {now} µs)");
        expect(rule, Err(Duration::from_micros(us_per_token - now)), bucket.take(1, at(now)));
    }
    expect("a packet passes after the wait that was returned", Ok(()), bucket.take(1, at(us_per_token)));

    // This bucket needs more than 3 s to fill. After 1.5 s, it has 4.5 tokens.
    let mut bucket = TokenBucket::new(3, 10);
    expect("a new bucket is full", Ok(()), bucket.take(10, at(0)));
    expect("0 bytes need no tokens", Ok(()), bucket.take(0, at(0)));
    expect("9 tokens take 3 s at 3 per second", Err(Duration::from_secs(3)), bucket.take(9, at(0)));
    expect("the bucket refills for longer than a second", Ok(()), bucket.take(4, at(1_500_000)));
    expect(
        "half a token remains after a packet, so the wait is for the other half",
        Err(Duration::from_micros(us_per_token / 2)),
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

/// The unpacker gets malformed payloads, including one with a forged length, and must return an error. A
/// payload is a 2-byte offset, followed by frames of a length, flags and a body.
#[test]
fn part_b_unpacker_rejects_invalid_lengths_and_offsets() {
    for stream in [
        // `\xff` announces an 8-byte length, here 0x7f00_0000_0000_0000, far above the limit of 1 GiB.
        &b"\0\0\xff\x7f\0\0\0\0\0\0\0\0"[..],
        // The frame has the length 0, which leaves no room for its flags byte.
        b"\0\0\0",
        // The offset is 9, but only 2 bytes follow it.
        b"\0\x09ab",
        // The last two are too short to hold an offset.
        b"\0",
        b"",
    ] {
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
    // The offset before it, 0x63 = 99, points beyond the payload.
    let rule = "a synchronized unpacker ignores the offset, even one beyond the payload";
    expect(rule, Ok(vec![message(&[b"ok"])]), unpacker.push(b"\0\x63\x03\0ok"));

    // The same frame is followed by a frame of length 0.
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
    // The position in the stream just after the latest lost packet.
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

        // Build the packet. Its offset points to the first message that begins in it, or is 0xffff if none
        // does.
        let offset = match ranges.iter().find(|range| (start..end).contains(&range.start)) {
            Some(range) => (range.start - start) as u16,
            None => 0xffff,
        };
        let payload = [&offset.to_be_bytes()[..], &stream[start..end]].concat();
        let got = unpack(&mut unpacker, &[Data::from(payload)]);

        // A message is due if it began after the latest loss, and its last byte is in this packet.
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

    /// Random messages are unpacked twice: from the packer's packets, and then from packets of random
    /// lengths, some of which are lost.
    #[test]
    fn part_b_random_messages_survive_packing_and_unpacking(
        messages in any_messages(),
        // 2 to 5 packet lengths, each tiny, so that it splits frame headers, or large enough for many frames.
        lengths in vec(prop_oneof![1_usize..8, 200_usize..MOST_DATA - 2], 2..6),
        // Up to 2 of the first 8 packets are lost.
        lost in vec(0_usize..8, 0..3),
    ) {
        let got = unpack(&mut Unpacker::default(), &packets(&messages));
        expect_messages("the unpacked messages equal the packed ones", &messages, &got);

        check_each_packet(&messages, &lengths, &lost);
    }
}
