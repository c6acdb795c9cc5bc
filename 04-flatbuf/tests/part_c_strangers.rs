//! Part C: untrusted buffers and oversized messages.

mod golden;
mod raw_peer;
mod report;

use flatbuf::anatomy::dissect::dissect;
use flatbuf::anatomy::print::lines;
use flatbuf::gate::{Gate, GateError, LONGEST_FRAME};
use flatbuf::generated::topic::my_pub_sub::{Topic, TopicArgs, root_as_topic};
use flatbuf::limits::{Limits, Refusal};
use flatbuf::sample::Sample;
use flatbuf::schema;
use flatbuf::stamp::{nanoseconds, stamp};
use flatbuf::station::generated as flat;
use flatbuf::station::message::{Body, Message, Position, Quality, Reading};
use flatbuf::station::read::{identified, read};
use flatbuf::station::write::write;
use flatbuf::topic::read as topic;
use flatbuf::wire::reader;
use flatbuffers::{FlatBufferBuilder, InvalidFlatbuffer, VerifierOptions};
use golden::{ALARM, DATA, END, GOODBYE, READINGS};
use report::{expect_bytes, text};
use simnet::local::mutation::Mutations;
use simnet::local::zmtp::Head;
use simnet::rule::{expect, expect_ok, expect_that};

const TOPIC_SCHEMA: &[u8] = include_bytes!("../buffers/topic.bfbs");
const STATION_SCHEMA: &[u8] = include_bytes!("../buffers/station.bfbs");

fn limits() -> Limits {
    Limits::default()
}

/// Shows three unusual buffers that the FlatBuffers verifier accepts because they are well-formed: one with
/// non-zero padding, one with two offsets to the same data, and one with an unknown union tag.
#[test]
fn part_c_verifier_accepts_unusual_but_well_formed_buffers() {
    // Non-zero padding gives a different buffer with the same value.
    let mut padded = DATA.to_vec();
    padded[77] = 0xaa;
    let same = |bytes: &[u8]| root_as_topic(bytes).map(|topic| format!("{topic:?}")).ok();
    expect("the verifier ignores the contents of padding", same(DATA), same(&padded));
    // Point the name's offset at the data vector.
    let mut shared = DATA.to_vec();
    shared[24] = 20;
    let read = root_as_topic(&shared).map(|topic| topic.name().map(str::to_string));
    expect(
        "the verifier accepts two offsets with the same target",
        Ok(Some("\0\0\0\0\u{1}".to_string())),
        read,
    );
    // A union tag that the schema does not define.
    let modified = modified_station(|fields| fields.body_type = flat::Body(9));
    let kind = flat::root_as_message(&modified).map(|message| message.body_type().0);
    expect("the verifier accepts an unknown union tag", Ok(9), kind);
}

/// Builds a valid station buffer, except for the fields that `modify` changes.
fn modified_station(modify: impl FnOnce(&mut flat::MessageArgs<'_>)) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let station = builder.create_string("odd");
    let goodbye = flat::Goodbye::create(&mut builder, &flat::GoodbyeArgs::default());
    let mut fields = flat::MessageArgs {
        station: Some(station),
        body_type: flat::Body::Goodbye,
        body: Some(goodbye.as_union_value()),
        ..flat::MessageArgs::default()
    };
    modify(&mut fields);
    let message = flat::Message::create(&mut builder, &fields);
    flat::finish_message_buffer(&mut builder, message);
    builder.finished_data().to_vec()
}

/// Builds a station buffer whose body is one reading with the given fields.
fn with_reading(fields: &flat::ReadingArgs<'_>) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let station = builder.create_string("odd");
    let reading = flat::Reading::create(&mut builder, fields);
    let readings = Some(builder.create_vector(&[reading]));
    let body = flat::Readings::create(&mut builder, &flat::ReadingsArgs { readings });
    finish(builder, station, flat::Body::Readings, body.as_union_value())
}

fn finish<'a>(
    mut builder: FlatBufferBuilder<'a>,
    station: flatbuffers::WIPOffset<&'a str>,
    body_type: flat::Body,
    body: flatbuffers::WIPOffset<flatbuffers::UnionWIPOffset>,
) -> Vec<u8> {
    let fields = flat::MessageArgs {
        station: Some(station),
        body_type,
        body: Some(body),
        ..flat::MessageArgs::default()
    };
    let message = flat::Message::create(&mut builder, &fields);
    flat::finish_message_buffer(&mut builder, message);
    builder.finished_data().to_vec()
}

/// Builds a station buffer with `levels` nested readings. Each has `offsets` parts that all point to the same
/// next reading, so the verifier's work is exponential in `levels`.
fn bomb(levels: usize, offsets: usize) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let station = builder.create_string("bomb");
    let mut reading = flat::Reading::create(
        &mut builder,
        &flat::ReadingArgs { value: 1.0, ..flat::ReadingArgs::default() },
    );
    for _ in 1..levels {
        let parts = Some(builder.create_vector(&vec![reading; offsets]));
        reading =
            flat::Reading::create(&mut builder, &flat::ReadingArgs { parts, ..flat::ReadingArgs::default() });
    }
    let readings = Some(builder.create_vector(&[reading]));
    let body = flat::Readings::create(&mut builder, &flat::ReadingsArgs { readings });
    finish(builder, station, flat::Body::Readings, body.as_union_value())
}

fn invalid(got: Result<impl Sized, Refusal>) -> Option<InvalidFlatbuffer> {
    match got {
        Err(Refusal::Invalid { why, .. }) => Some(why),
        _ => None,
    }
}

/// The verifier's options follow `Limits`, and those on tables and apparent size scale with the buffer's
/// length, without overflow.
#[test]
fn part_c_verifier_limits_scale_with_the_buffer_length() {
    let limits = Limits { longest: 1 << 20, depth: 5, looks: 16 };
    for length in [0, 4, 80, 83, 1000, 1 << 20] {
        let expected = VerifierOptions {
            max_depth: 5,
            max_tables: length / 4,
            max_apparent_size: length * 16,
            ignore_missing_null_terminator: false,
        };
        let rule =
            format!("the options for a buffer of {length} bytes scale with its length (depth 5, looks 16)");
        expect(rule, expected, limits.options(length));
    }
    let huge = Limits { looks: usize::MAX, ..limits };
    expect(
        "`max_apparent_size` saturates instead of overflowing",
        usize::MAX,
        huge.options(1000).max_apparent_size,
    );

    for (depth, looks) in [(1, 2), (100, 40)] {
        let limits = Limits { longest: 5000, depth, looks };
        let expected = VerifierOptions {
            max_depth: depth,
            max_tables: 12 / 4,
            max_apparent_size: 12 * looks,
            ignore_missing_null_terminator: false,
        };
        expect(
            format!("the options for a buffer of 12 bytes follow {limits:?}"),
            expected,
            limits.options(12),
        );
    }
}

/// A 2 KiB buffer that describes 40^5 tables is rejected early, and 1000 legitimate readings are accepted.
#[test]
fn part_c_billion_laughs_buffer_is_rejected_early() {
    let bytes = bomb(6, 40);
    expect_that(
        "the buffer that describes 40^5 tables is small",
        "less than 2 KiB",
        bytes.len() < 2048,
        bytes.len(),
    );
    let default_verdict = flat::root_as_message(&bytes).err();
    expect(
        "with its default limits, the verifier gives up only after a million tables",
        Some(InvalidFlatbuffer::TooManyTables),
        default_verdict,
    );
    // This buffer describes fewer than a million tables, so the default limits of the `flatbuffers` crate
    // accept it.
    let smaller = bomb(4, 40);
    let verified = flat::root_as_message(&smaller).map(drop);
    expect_that(
        "with its default limits, the verifier accepts a small buffer that describes 64,000 tables",
        "accepted",
        verified.is_ok(),
        &verified,
    );
    for bytes in [&bytes, &smaller] {
        let why = invalid(read(bytes, &limits()));
        let bounded =
            matches!(why, Some(InvalidFlatbuffer::TooManyTables | InvalidFlatbuffer::ApparentSizeTooLarge));
        let rule = "a buffer that describes more tables than fit in it is rejected";
        expect_that(rule, "Some(TooManyTables) or Some(ApparentSizeTooLarge)", bounded, why);
    }
    // The limits must not reject a legitimate buffer: 1000 readings that share a vtable.
    let mut legitimate = golden::readings();
    legitimate.body = Some(Body::Readings((0..1000).map(|number| golden::reading(number, 0.5)).collect()));
    let bytes = write(&legitimate);
    let got = read(&bytes, &limits());
    expect("a valid buffer with 1000 readings is accepted", Ok(legitimate), got);
}

/// A `Topic` is verified with the caller's limits for its own length, and one without any fields is accepted.
#[test]
fn part_c_topic_is_verified_with_the_callers_limits() {
    // The name points to the vector, so the verifier visits 100 of its 400 bytes twice.
    let mut builder = FlatBufferBuilder::new();
    let data = builder.create_vector(&[0_u32; 100]);
    let name = flatbuffers::WIPOffset::new(data.value());
    let fields = TopicArgs { name: Some(name), data: Some(data), ..TopicArgs::default() };
    let root = Topic::create(&mut builder, &fields);
    builder.finish(root, None);
    let bytes = builder.finished_data();

    let verdict = |limits: Limits| topic::read(bytes, &limits).map(drop);
    let invalid = |why| Err(Refusal::Invalid { length: bytes.len(), why });
    let rule = "the verifier runs with `limits.options` for the buffer's length";
    expect(format!("{rule} (looks 2)"), Ok(()), verdict(Limits { looks: 2, ..limits() }));
    expect(
        format!("{rule} (looks 1, and two offsets share a target)"),
        invalid(InvalidFlatbuffer::ApparentSizeTooLarge),
        verdict(Limits { looks: 1, ..limits() }),
    );
    expect(
        format!("{rule} (depth 0)"),
        invalid(InvalidFlatbuffer::DepthLimitReached),
        verdict(Limits { depth: 0, ..limits() }),
    );

    let mut builder = FlatBufferBuilder::new();
    let root = Topic::create(&mut builder, &TopicArgs::default());
    builder.finish(root, None);
    let got = topic::read(builder.finished_data(), &limits()).map(drop);
    expect("a `Topic` without any fields is valid", Ok(()), got);
}

/// Nested tables are accepted up to the depth limit, and rejected beyond it.
#[test]
fn part_c_tables_nested_beyond_the_depth_limit_are_rejected() {
    let shallow = Limits { depth: 5, ..limits() };
    for (levels, passes) in [(1, true), (3, true), (4, false), (40, false)] {
        // The message table and its body table add 2 levels of nesting, so a depth limit of 5 allows 3 nested
        // readings.
        let got = read(&bomb(levels, 1), &shallow);
        let rule =
            format!("the depth limit of 5 applies to a message, its body and {levels} nested readings");
        expect_that(&rule, if passes { "a message" } else { "an error" }, got.is_ok() == passes, &got);
        if !passes {
            expect(rule, Some(InvalidFlatbuffer::DepthLimitReached), invalid(got));
        }
    }
}

/// A buffer above the size limit is rejected before its contents are read.
#[test]
fn part_c_oversized_buffer_is_rejected_before_it_is_read() {
    let short = Limits { longest: 79, ..limits() };
    let got = topic::read(DATA, &short).map(|topic| topic.seq_no());
    expect(
        "a buffer 1 byte above the size limit is rejected",
        Err(Refusal::TooLong { length: 80, longest: 79 }),
        got,
    );
    let exact = Limits { longest: 80, ..limits() };
    expect(
        "a buffer exactly at the size limit is accepted",
        Ok(7),
        topic::read(DATA, &exact).map(|topic| topic.seq_no()),
    );
    let long = vec![0xff; 100];
    let got = topic::read(&long, &short).map(|topic| topic.seq_no());
    expect(
        "the size limit is checked before the contents",
        Err(Refusal::TooLong { length: 100, longest: 79 }),
        got,
    );
}

/// Prefixes of five golden buffers are rejected exactly when the verifier rejects them, with its error.
#[test]
fn part_c_truncated_buffer_gets_the_same_verdict_as_the_verifier() {
    for bytes in [DATA, END] {
        for length in 0..=bytes.len() {
            let got = topic::read(&bytes[..length], &limits()).map(|topic| topic::to_sample(&topic));
            match root_as_topic(&bytes[..length]) {
                Ok(_) => {
                    expect_ok("a buffer that the verifier accepts is read", "a sample", got);
                }
                Err(why) => {
                    let rule = format!(
                        "the first {length} of {} bytes are rejected with `Refusal::Invalid` and the verifier's error",
                        bytes.len()
                    );
                    expect(rule, Some(why), invalid(got));
                }
            }
        }
    }
    for bytes in [READINGS, ALARM, GOODBYE] {
        for length in 0..bytes.len() - 4 {
            let got = read(&bytes[..length], &limits());
            let same = flat::root_as_message(&bytes[..length]).is_ok() && length >= 8;
            let rule = format!(
                "the first {length} of {} bytes of a station buffer get the verifier's verdict",
                bytes.len()
            );
            expect_that(rule, if same { "a message" } else { "an error" }, got.is_ok() == same, &got);
        }
    }
}

/// No reader panics on 20,000 mutated buffers.
///
/// Tries 20,000 mutated buffers, or the number in `SIMNET_MUTATIONS`.
#[test]
fn part_c_readers_never_panic_on_damaged_buffers() {
    let schemas = [TOPIC_SCHEMA, STATION_SCHEMA]
        .map(|bytes| schema::read::read(bytes).expect("flatc's output is valid"));
    let valid_buffers = [DATA, END, READINGS, ALARM, GOODBYE];
    let mut mutations = Mutations::new(42);
    let mut accepted = 0_u64;
    let mut refused = 0_u64;
    let bomb = bomb(5, 4);
    for number in 0..mutations.bounded(20_000) {
        let index = (number % 6) as usize;
        let good = valid_buffers.get(index).copied().unwrap_or(&bomb);
        let bytes = mutations.mutate(good);
        let is_read = if index < 2 {
            let read = topic::read(bytes, &limits()).map(|topic| topic::to_sample(&topic));
            let _ = reader::Topic::read(bytes).map(|topic| topic.to_sample());
            read.is_ok()
        } else {
            read(bytes, &limits()).is_ok()
        };
        *if is_read { &mut accepted } else { &mut refused } += 1;
        if number % 16 == 0 {
            let schema = &schemas[usize::from(index >= 2)];
            lines(bytes, &dissect(schema, bytes));
        }
    }
    let both = accepted > 100 && refused > 100;
    let got = text(format!("{accepted} accepted, {refused} rejected"));
    expect_that(
        "some mutated buffers are accepted and some are rejected",
        "more than 100 of each",
        both,
        got,
    );
}

/// A buffer is read correctly at 16 consecutive memory addresses, including unaligned ones.
#[test]
fn part_c_buffer_is_read_at_unaligned_memory_addresses() {
    let mut unaligned = 0;
    for shift in 0..16 {
        let mut bytes = vec![0x55; shift];
        bytes.extend(DATA);
        let moved = &bytes[shift..];
        unaligned += moved.as_ptr() as usize % 4;
        let got = topic::read(moved, &limits()).map(|topic| topic::to_sample(&topic));
        expect(
            format!("a buffer is read at any memory address (address shifted by {shift})"),
            Ok(golden::data()),
            got,
        );
    }
    expect_that("the test covers unaligned addresses", "more than 0", unaligned > 0, unaligned);
}

/// Short and long frame headers are parsed only when they are complete.
#[test]
fn part_c_frame_header_is_parsed_only_when_it_is_complete() {
    let long = |length: u64| [&[2][..], &length.to_be_bytes()].concat();
    let whole = |flags, length| Some(Head { flags, length });
    for (bytes, expected) in [
        (vec![], None),
        (vec![0], None),
        (vec![0, 0], whole(0, 0)),
        (vec![0, 255, 7], whole(0, 255)),
        (vec![4, 25], whole(4, 25)),
        (long(256), whole(2, 256)),
        (long(u64::MAX), whole(2, u64::MAX)),
        (long(1 << 40)[..8].to_vec(), None),
    ] {
        expect(
            format!("the frame header at the start of {bytes:?} is parsed only if it is complete"),
            expected,
            Head::split(&bytes).map(|(head, _)| head),
        );
    }
}

/// Feeds `bytes`, in chunks of `chunk_size` bytes, to a `Gate` (the filter that truncates oversized messages)
/// with a limit of 1000 bytes. Returns the forwarded bytes, and the error that stopped the filter, if any.
fn through_the_gate(bytes: &[u8], chunk_size: usize) -> (Vec<u8>, Option<GateError>) {
    let mut gate = Gate::new(1000);
    let mut forwarded = Vec::new();
    let stopped = bytes.chunks(chunk_size).find_map(|part| gate.pass(part, &mut forwarded).err());
    (forwarded, stopped)
}

/// Returns the length of each frame in `bytes`, which must start at a frame boundary.
fn frame_lengths(mut bytes: &[u8]) -> Vec<u64> {
    let mut lengths = Vec::new();
    while let Some((header, rest)) = Head::split(bytes) {
        lengths.push(header.length);
        bytes = rest.get(header.length as usize..).unwrap_or_default();
    }
    lengths
}

/// Each message is cut to the budget without affecting the next, and four invalid headers stop the gate, for
/// nine chunk sizes each.
#[test]
fn part_c_gate_truncates_messages_to_the_budget() {
    let before =
        [raw_peer::greeting(), raw_peer::ready("XPUB"), raw_peer::frame(DATA), raw_peer::frame(&[7; 1000])]
            .concat();
    let frame = |more: u8, announced: u64, length: usize| {
        [&[2 | more][..], &announced.to_be_bytes(), &vec![1; length]].concat()
    };
    let two = [&[1, 4, 1, 2, 3, 4], &raw_peer::frame(DATA)[..]].concat();
    for (what, message, passes) in [
        ("a frame of 1001 bytes", frame(0, 1001, 1001), frame(0, 1001, 1001)),
        ("a frame of 5000 bytes", frame(0, 5000, 5000), frame(0, 1001, 1001)),
        ("a short message of 2 frames", two.clone(), two),
        (
            "a message of 3 frames of 600 bytes",
            [frame(1, 600, 600), frame(1, 600, 600), frame(0, 600, 600)].concat(),
            [frame(1, 600, 600), frame(1, 401, 401), frame(0, 0, 0)].concat(),
        ),
        (
            "a message of 1000 empty frames, each charged 64 bytes",
            [[1, 0].repeat(999), vec![0, 0]].concat(),
            [[1, 0].repeat(16), vec![0, 0]].concat(),
        ),
        (
            "a message of 100 frames of 10 bytes, each charged 64 bytes",
            [frame(1, 10, 10).repeat(99), frame(0, 10, 10)].concat(),
            [frame(1, 10, 10).repeat(16), frame(0, 0, 0)].concat(),
        ),
        (
            "a message whose first frame exceeds the budget, then a frame of 1100 bytes",
            [frame(1, 1100, 1100), frame(1, 10, 10), frame(0, 10, 10), frame(0, 1100, 1100)].concat(),
            [frame(1, 1001, 1001), frame(0, 0, 0), frame(0, 1001, 1001)].concat(),
        ),
        (
            "a message whose first frame uses exactly the budget",
            [frame(1, 1001, 1001), frame(1, 0, 0), frame(0, 10, 10)].concat(),
            [frame(1, 1001, 1001), frame(0, 0, 0)].concat(),
        ),
        (
            "a message whose first frame leaves 1 byte of the budget",
            [frame(1, 1000, 1000), frame(1, 10, 10), frame(1, 10, 10), frame(0, 10, 10)].concat(),
            [frame(1, 1000, 1000), frame(1, 1, 1), frame(0, 0, 0)].concat(),
        ),
        (
            "a message of an empty frame, charged 64 bytes, and a frame of 1000 bytes",
            [frame(1, 0, 0), frame(0, 1000, 1000)].concat(),
            [frame(1, 0, 0), frame(0, 1001 - 64, 1001 - 64)].concat(),
        ),
        (
            "an empty message, then two frames of 1100 bytes that are messages of their own",
            [frame(0, 0, 0), frame(0, 1100, 1100).repeat(2)].concat(),
            [frame(0, 0, 0), frame(0, 1001, 1001).repeat(2)].concat(),
        ),
    ] {
        let [all, expected] =
            [message, passes].map(|message| [&before[..], &message, &raw_peer::frame(DATA)].concat());
        for chunk_size in [1, 2, 3, 7, 64, 65, 100, 1000, all.len()] {
            let rule = format!(
                "a message is cut to a budget of 1001 bytes, and the next message is intact ({what}, then one of 80 bytes; chunks of {chunk_size})"
            );
            let (forwarded, error) = through_the_gate(&all, chunk_size);
            expect_that(&rule, "no error", error.is_none(), error);
            let frames = |bytes: &[u8]| {
                text(format!(
                    "frames of {:?} bytes",
                    frame_lengths(bytes.get(before.len()..).unwrap_or_default())
                ))
            };
            expect(&rule, frames(&expected), frames(&forwarded));
            expect_bytes(&rule, &expected, &forwarded);
        }
    }
    let too_long = |bytes| GateError::TooLong { bytes, most: LONGEST_FRAME };
    let longer = LONGEST_FRAME as u64 + 1;
    for (head, why) in [
        (frame(0, longer, 0), too_long(longer)),
        (frame(0, u64::MAX, 0), too_long(u64::MAX)),
        (vec![0x80, 1], GateError::Flags { found: 0x80 }),
        (frame(4, 5000, 0), GateError::TooLong { bytes: 5000, most: 1024 }),
    ] {
        let bytes = [&before[..], &head, &[1; 50]].concat();
        for chunk_size in [1, 2, 3, 7, 64, 65, 100, 1000, bytes.len()] {
            let rule = format!(
                "the invalid frame header {head:?} stops the gate, which forwards only what precedes it (chunks of {chunk_size})"
            );
            let (forwarded, error) = through_the_gate(&bytes, chunk_size);
            expect(&rule, Some(why.clone()), error);
            expect_bytes(&rule, &before, &forwarded);
        }
    }
    let (_, stop) = through_the_gate(b"HTTP/1.1 400", 12);
    let is_not_zmtp = matches!(stop, Some(GateError::NotZmtp { .. }));
    expect_that("a peer that does not speak ZMTP stops the gate", "Some(NotZmtp { .. })", is_not_zmtp, stop);
}

/// A wrong file identifier is rejected, and so is a buffer that is too short to have one.
#[test]
fn part_c_wrong_file_identifier_is_rejected() {
    for bytes in [READINGS, ALARM, GOODBYE] {
        expect("a buffer with the file identifier STN1 is accepted", Ok(()), identified(bytes));
    }
    for length in 0..8 {
        let got = identified(&READINGS[..length]);
        let rule = format!("a buffer of {length} bytes is too short to have a file identifier");
        expect_that(rule, "Err(Identifier { .. })", matches!(got, Err(Refusal::Identifier { .. })), got);
    }
    let mut other = GOODBYE.to_vec();
    other[7] = b'2';
    let refused = Refusal::Identifier { found: "\"STN2\"".to_string(), expected: "STN1" };
    expect(
        "a different file identifier is rejected, and quoted in the error",
        Err(refused.clone()),
        identified(&other),
    );
    expect("`read` checks the file identifier", Err(refused), read(&other, &limits()));
    let got = read(DATA, &limits());
    expect_that(
        "a `Topic` buffer is not read as a station message",
        "Err(Identifier { .. })",
        matches!(got, Err(Refusal::Identifier { .. })),
        got,
    );

    let escaped = Refusal::Identifier { found: r#""S\n\xff1""#.to_string(), expected: "STN1" };
    expect("the identifier in the error is escaped", Err(escaped), identified(b"STN1S\n\xff1"));

    expect("8 bytes are enough for a file identifier", Ok(()), identified(b"\0\0\0\0STN1"));
    for other in ["XTN1", "SXN1", "STX1", "stn1", "\0\0\0\0"] {
        let got = identified(format!("STN1{other}STN1").as_bytes());
        let rule = format!("each of bytes 4 to 7 must match exactly (identifier {other:?})");
        expect_that(rule, "Err(Identifier { .. })", matches!(got, Err(Refusal::Identifier { .. })), got);
    }
}

/// Timestamps, positions, battery levels and readings are validated, at their boundaries and with each kind
/// of body. Valid messages are read unchanged.
#[test]
fn part_c_validation_rejects_out_of_range_field_values() {
    for (bytes, value) in
        [(READINGS, golden::readings()), (ALARM, golden::alarm()), (GOODBYE, golden::goodbye())]
    {
        expect("a message with valid values is read", Ok(value), read(bytes, &limits()));
    }
    let accepted = || text("accepted");
    let invalid_field = |field: &str| text(format!("Refusal::Value for `{field}`"));
    let expected_verdict = |field: Option<&str>| field.map_or_else(accepted, invalid_field);
    let verdict = |bytes: &[u8]| match read(bytes, &limits()) {
        Ok(_) => accepted(),
        Err(Refusal::Value { field, .. }) => invalid_field(field),
        Err(other) => text(format!("{other:?}")),
    };
    for ts in [f64::NAN, f64::INFINITY, -1.0, -0.5, 1.9e10, 1e300] {
        let modified = modified_station(|fields| fields.ts = ts);
        expect(format!("the timestamp {ts:?} is invalid"), invalid_field("ts"), verdict(&modified));
    }
    let late = modified_station(|fields| fields.ts = 1.8e10);
    expect("every timestamp that `nanoseconds` accepts is valid (1.8e10)", accepted(), verdict(&late));
    for (percent, expected) in [(100, None), (101, Some("battery_percent")), (255, Some("battery_percent"))] {
        let modified = modified_station(|fields| fields.battery_percent = Some(percent));
        expect(
            format!("a battery level must be at most 100 (level {percent})"),
            expected_verdict(expected),
            verdict(&modified),
        );
    }
    let infinite = f32::INFINITY;
    for (latitude, longitude, height_m, expected) in [
        (90.0, 180.0, 0.0, None),
        (-90.0, -180.0, -400.0, None),
        (0.0, 0.0, f32::MAX, None),
        (0.0, 0.0, f32::MIN, None),
        (90.000_000_001, 0.0, 0.0, Some("latitude")),
        (-90.000_000_001, 10.0, 5.0, Some("latitude")),
        (90.0, 180.000_000_001, 5.0, Some("longitude")),
        (-10.0, -180.000_000_001, -5.0, Some("longitude")),
        (10.0, -20.0, f32::NAN, Some("height_m")),
        (90.1, 0.0, 0.0, Some("latitude")),
        (-91.0, 0.0, 0.0, Some("latitude")),
        (f64::NAN, 0.0, 0.0, Some("latitude")),
        (0.0, 180.5, 0.0, Some("longitude")),
        (0.0, -180.5, 0.0, Some("longitude")),
        (0.0, f64::NAN, 0.0, Some("longitude")),
        (0.0, 0.0, infinite, Some("height_m")),
        (0.0, 0.0, f32::NEG_INFINITY, Some("height_m")),
        (0.0, 0.0, f32::NAN, Some("height_m")),
    ] {
        let position = flat::Position::new(latitude, longitude, height_m);
        let mut builder = FlatBufferBuilder::new();
        let station = Some(builder.create_string("odd"));
        let fields = flat::MessageArgs { station, position: Some(&position), ..flat::MessageArgs::default() };
        let message = flat::Message::create(&mut builder, &fields);
        flat::finish_message_buffer(&mut builder, message);
        let rule = format!(
            "a position must be in range and finite (latitude {latitude}, longitude {longitude}, height {height_m})"
        );
        expect(rule, expected_verdict(expected), verdict(builder.finished_data()));
    }
    let modified = with_reading(&flat::ReadingArgs { value: f64::NAN, ..flat::ReadingArgs::default() });
    expect("a reading of NaN is invalid", invalid_field("value"), verdict(&modified));

    let alarm = Body::Alarm { text: "x".to_string(), cause: Some(golden::reading(1, f64::NAN)) };
    let bytes = write(&Message { body: Some(alarm), ..golden::goodbye() });
    expect("an alarm whose cause is a reading of NaN is invalid", invalid_field("value"), verdict(&bytes));
    let goodbye =
        Message { body: Some(Body::Goodbye { reason: Some("dusk".to_string()) }), ..golden::goodbye() };
    let bytes = write(&goodbye);
    expect("the reason of a `Goodbye` is read", Ok(goodbye), read(&bytes, &limits()));

    let beyond_the_pole = Position { latitude: 91.0, longitude: 0.0, height_m: 0.0 };
    for valid in golden::station_messages() {
        for (field, message) in [
            ("ts", Message { ts: -1.0, ..valid.clone() }),
            ("battery_percent", Message { battery_percent: Some(101), ..valid.clone() }),
            ("latitude", Message { position: Some(beyond_the_pole), ..valid.clone() }),
        ] {
            let rule = format!("a field is validated whatever the other fields are, in {message:?}");
            expect(rule, invalid_field(field), verdict(&write(&message)));
        }
    }

    let not_a_number = golden::reading(1, f64::NAN);
    let mean = Reading { parts: vec![not_a_number.clone()], ..golden::reading(2, 1.0) };
    for body in [
        Body::Readings(vec![golden::reading(3, 1.0), not_a_number, golden::reading(4, 1.0)]),
        Body::Readings(vec![golden::reading(3, 1.0), mean.clone()]),
        Body::Alarm { text: String::new(), cause: Some(mean) },
    ] {
        let rule = format!("one invalid reading makes the whole message invalid, in {body:?}");
        let bytes = write(&Message { body: Some(body), ..golden::goodbye() });
        expect(rule, invalid_field("value"), verdict(&bytes));
    }
}

/// 40 valid messages with absent, empty and zero fields are read unchanged, and an absent vector of readings
/// is read as an empty one.
#[test]
fn part_c_station_messages_read_back_unchanged() {
    for message in golden::station_messages() {
        let got = read(&write(&message), &limits());
        expect("a valid message is read as it was written", Ok(message), got);
    }

    let mut builder = FlatBufferBuilder::new();
    let station = builder.create_string("odd");
    let table = flat::Readings::create(&mut builder, &flat::ReadingsArgs { readings: None });
    let bytes = finish(builder, station, flat::Body::Readings, table.as_union_value());
    let body = read(&bytes, &limits()).map(|message| message.body);
    expect("`Readings` without its vector has no readings", Ok(Some(Body::Readings(Vec::new()))), body);
}

/// Union tags and enum values from a newer schema are read as unknown.
#[test]
fn part_c_newer_union_tags_and_enum_values_are_read_as_unknown() {
    let body = |bytes: &[u8]| read(bytes, &limits()).map(|message| message.body);
    for tag in [9, flat::Body::ENUM_MAX + 1, u8::MAX] {
        let modified = modified_station(|fields| fields.body_type = flat::Body(tag));
        expect(
            "an unknown union tag is read as `Body::Unknown`",
            Ok(Some(Body::Unknown(tag))),
            body(&modified),
        );
    }
    let none = modified_station(|fields| {
        fields.body_type = flat::Body::NONE;
        fields.body = None;
    });
    expect("the union tag NONE is read as no body", Ok(None), body(&none));
    for (number, expected) in [
        (0, Quality::Unknown),
        (1, Quality::Good),
        (2, Quality::Doubtful),
        (3, Quality::Unknown),
        (4, Quality::Unknown),
        (5, Quality::Unknown),
        (129, Quality::Unknown),
        (255, Quality::Unknown),
    ] {
        let modified = with_reading(&flat::ReadingArgs {
            quality: flat::Quality(number),
            ..flat::ReadingArgs::default()
        });
        let quality = match body(&modified) {
            Ok(Some(Body::Readings(readings))) => readings.first().map(|reading| reading.quality),
            _ => None,
        };
        expect(
            format!("known qualities are converted, and all others become `Unknown` (enum value {number})"),
            Some(expected),
            quality,
        );
    }
}

/// Timestamps convert to within 500 ns, and nine invalid ones give `None`.
#[test]
fn part_c_timestamp_converts_to_nanoseconds_or_none_if_invalid() {
    for time in [0, 1, 999_999_999, 1_000_000_000, 1_700_000_000_250_000_000, 4_000_000_000_123_456_789] {
        let round_trip_error = nanoseconds(stamp(time)).map(|back| back.abs_diff(time));
        let near = round_trip_error.is_some_and(|off| off <= 500);
        expect_that(
            "a time survives the conversion to a timestamp and back",
            &format!("{time} ns, give or take 500"),
            near,
            nanoseconds(stamp(time)),
        );
    }
    expect("the timestamp 1.5 is converted exactly", Some(1_500_000_000), nanoseconds(1.5));
    // `u64::MAX` nanoseconds are about 18,446,744,073.7 s.
    let just_too_late = 18_446_744_073.9;
    for wrong in
        [f64::NAN, f64::INFINITY, f64::NEG_INFINITY, -0.001, -1e-12, -1e300, 1e300, 2e10, just_too_late]
    {
        expect(format!("the timestamp {wrong:?} is invalid"), None, nanoseconds(wrong));
    }
    let sample = Sample::default();
    expect("the default timestamp, 0, is valid", Some(0), nanoseconds(sample.ts));
    let late = nanoseconds(1.8e10);
    expect_that(
        "a timestamp is valid if its nanoseconds fit in a u64 (1.8e10 s)",
        "Some(..)",
        late.is_some(),
        late,
    );
    let is_near = late.is_some_and(|late| late.abs_diff(18_000_000_000_000_000_000) <= 500);
    expect_that("a late timestamp is converted too (1.8e10 s)", "1.8e19 ns, give or take 500", is_near, late);
}
