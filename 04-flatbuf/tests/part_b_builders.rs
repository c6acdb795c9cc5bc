//! Part B: writing buffers, by hand and with the crate's builder.

mod golden;
mod report;

use flatbuf::generated::topic::my_pub_sub::{Topic as Generated, TopicArgs, root_as_topic};
use flatbuf::sample::Sample;
use flatbuf::station::generated::{
    Body as Kind, Message as Flat, Quality as FlatQuality, Reading as FlatReading, root_as_message,
};
use flatbuf::station::message::{Body, Message, Quality, Reading};
use flatbuf::station::write as station;
use flatbuf::topic::read::to_sample;
use flatbuf::topic::write::Writer;
use flatbuf::wire::backward::Backward;
use flatbuf::wire::writer;
use flatbuffers::FlatBufferBuilder;
use golden::{DATA, END};
use report::{Text, expect_bytes, text};
use simnet::rule::{expect, expect_ok, expect_that};
use std::panic::catch_unwind;

/// Returns 1,124 samples. Most combine default and non-default scalars with names and vectors of lengths that
/// need every amount of padding, and the rest are the [`unusual_samples`].
fn samples() -> Vec<Sample> {
    let mut samples = Vec::new();
    for seq_no in [0, 1, 1001, u32::MAX] {
        for ts in [0.0, -0.0, 1.5, -2.25, f64::INFINITY] {
            for name in ["", "E", "DA", "END", "DATA", "topic", "Übergröße", "twenty-one characters"] {
                for length in [0, 1, 2, 3, 4, 5, 9] {
                    samples.push(Sample { ts, ..Sample::numbered(seq_no, name, length) });
                }
            }
        }
    }
    samples.extend(unusual_samples());
    samples
}

/// Returns 4 samples whose values would not survive rounding, trimming, sorting or a length of one byte.
fn unusual_samples() -> [Sample; 4] {
    [
        Sample { seq_no: 256, ts: 1e-300, name: " a\0b ".to_string(), data: vec![9, u32::MAX, 9, 9, 0] },
        Sample { seq_no: u32::MAX, ts: 1_700_000_000.123_456, name: String::new(), data: vec![0, 0] },
        Sample { ts: f64::NAN, ..Sample::numbered(1, &"x".repeat(300), 300) },
        Sample { ts: -0.1, ..Sample::numbered(0, "END", 1) },
    ]
}

/// Serializes `sample` with the crate's builder, as the reference for the expected bytes.
fn reference_bytes(sample: &Sample) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let name = Some(builder.create_string(&sample.name));
    let data = Some(builder.create_vector(&sample.data));
    let topic =
        Generated::create(&mut builder, &TopicArgs { seq_no: sample.seq_no, ts: sample.ts, name, data });
    builder.finish(topic, None);
    builder.finished_data().to_vec()
}

/// The crate's builder writes the same bytes as flatc.
#[test]
fn part_b_crate_builder_writes_the_same_bytes_as_flatc() {
    for (bytes, sample) in [(DATA, golden::data()), (END, golden::end())] {
        expect_bytes("the crate's builder writes the same bytes as flatc", bytes, &reference_bytes(&sample));
    }
}

/// Padding is minimal for alignments from 1 to 16, and the finished buffer has the largest alignment used.
#[test]
fn part_b_padding_is_the_minimum_needed_for_alignment() {
    for to in [4_usize, 8, 1, 2, 16] {
        for existing in 0..=to {
            for length in 0..=to + 1 {
                let mut buffer = Backward::default();
                buffer.put(&vec![1; existing]);
                buffer.pad(length, to);

                let zeros = (existing + length).next_multiple_of(to) - (existing + length);
                let rule = format!(
                    "after {existing} bytes, pad(length: {length}, to: {to}) adds the fewest zeros that align what follows (number of zeros)"
                );
                expect(rule, zeros, buffer.place() - existing);
            }
        }
    }

    let mut buffer = Backward::default();
    buffer.number(1.0_f64.to_le_bytes());
    buffer.number(2_u32.to_le_bytes());
    let root = buffer.number(3_u32.to_le_bytes());
    let whole = buffer.finish(root);
    let rule = "`pad` records the largest alignment, so that `finish` aligns the whole buffer";
    expect_that(rule, "a length that is a multiple of 8", whole.len() % 8 == 0, whole.len());

    // The largest alignment comes neither first nor last.
    let mut buffer = Backward::default();
    buffer.number(1_u16.to_le_bytes());
    buffer.number(2.0_f64.to_le_bytes());
    buffer.number(3_u32.to_le_bytes());
    let root = buffer.number(4_u32.to_le_bytes());
    let whole = buffer.finish(root);
    expect_that(rule, "a length that is a multiple of 8", whole.len() % 8 == 0, whole.len());
}

/// A written offset is aligned with minimal padding, and points to its target.
#[test]
fn part_b_written_offset_is_aligned_and_points_to_its_target() {
    let mut buffer = Backward::default();
    let place = buffer.number(7_u32.to_le_bytes());
    buffer.put(&[0; 6]);
    let offset_place = buffer.offset(place);
    let bytes = buffer.finish(offset_place);
    let at = bytes.len() - offset_place;
    let offset = u32::from_le_bytes(bytes[at..at + 4].try_into().unwrap()) as usize;
    let rule = "an offset is the distance from its own first byte to its target";
    let target = text(format!("offset {offset} at position {at}, which points to {}", at + offset));
    let expected = format!("an offset that points to {}", bytes.len() - place);
    expect_that(rule, &expected, bytes.get(at + offset) == Some(&7), target);
    expect_that(
        "an offset is 4-byte-aligned",
        "a place that is a multiple of 4",
        offset_place % 4 == 0,
        offset_place,
    );

    // The gap between the offset and its target needs each amount of padding, or more than 16 bits.
    for gap in [0, 1, 2, 3, 4, 70_000_usize] {
        let mut buffer = Backward::default();
        let target = buffer.number(7_u32.to_le_bytes());
        buffer.put(&vec![1; gap]);
        let offset_place = buffer.offset(target);
        let bytes = buffer.finish(offset_place);

        let distance = gap.next_multiple_of(4) + 4;
        let rule =
            format!("an offset has minimal padding, and points to its target across {gap} other bytes");
        expect(format!("{rule} (its place)"), target + distance, offset_place);
        expect_bytes(rule, &(distance as u32).to_le_bytes(), &bytes[bytes.len() - offset_place..][..4]);
    }
}

/// Strings and vectors start with an aligned length; strings are null-terminated, and elements are in order.
#[test]
fn part_b_strings_and_vectors_start_with_an_aligned_length() {
    let long = "x".repeat(usize::from(u16::MAX) + 2);
    for text in ["", "END", "DATA", "topic", "é", " a\0", long.as_str()] {
        let shown: String = text.chars().take(20).collect();
        let mut buffer = Backward::default();
        let place = buffer.text(text);
        let bytes = buffer.finish(place);
        let at = bytes.len() - place;
        let expected = [&(text.len() as u32).to_le_bytes(), text.as_bytes(), b"\0"].concat();
        let rule = format!("the string {shown:?} is stored as its length, its bytes and a null terminator");
        expect_bytes(rule, expected.as_slice(), &bytes[at..at + expected.len()]);
        expect_that(
            "a string's length is 4-byte-aligned",
            "a place that is a multiple of 4",
            place % 4 == 0,
            place,
        );
        let rule = format!("the padding of the string {shown:?} is as short as possible (its place)");
        expect(rule, expected.len().next_multiple_of(4), place);
    }
    let mut buffer = Backward::default();
    let place = buffer.numbers(&[1, 2, 0xffff_ffff]);
    let bytes = buffer.finish(place);
    let expected = [3, 1, 2, 0xffff_ffff_u32].map(u32::to_le_bytes).concat();
    let rule = "a vector is stored as its count and then its elements, from first to last";
    expect_bytes(rule, &expected, &bytes[bytes.len() - place..]);

    let rule = "the padding depends on the bytes that are already written";
    let mut buffer = Backward::default();
    buffer.put(&[1; 3]);
    expect(format!("{rule} (the place of \"DATA\" after 3 bytes)"), 12, buffer.text("DATA"));
    buffer.put(&[1]);
    let place = buffer.numbers(&[7]);
    let bytes = buffer.finish(place);
    let expected = [1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 1];
    let rule = format!("{rule} (the vector [7] after 13 bytes)");
    expect_bytes(rule, &expected, &bytes[bytes.len() - place..][..expected.len()]);

    let mut buffer = Backward::default();
    buffer.put(&[1]);
    expect("an empty vector is aligned too (its place after 1 byte)", 4 + 4, buffer.numbers(&[]));
    buffer.put(&[1]);
    expect("an empty string is aligned too (its place after 9 bytes)", 12 + 4, buffer.text(""));
}

/// A vtable has its own size, the table's size, and an entry per field that is 0 for an absent field.
#[test]
fn part_b_written_vtable_has_the_sizes_and_an_entry_per_field() {
    let mut buffer = Backward::default();
    // These bytes follow the table in the buffer, so they do not count towards its size.
    buffer.put(&[1; 4]);
    let end = buffer.place();
    let second = buffer.number(5_u32.to_le_bytes());
    let first = buffer.number(6_u16.to_le_bytes());
    let table = buffer.vtable(end, &[first, 0, second]);
    let bytes = buffer.finish(table);
    let at = bytes.len() - table;
    let back = i32::from_le_bytes(bytes[at..at + 4].try_into().unwrap()) as usize;
    let numbers: Vec<usize> = bytes[at - back..at]
        .chunks(2)
        .map(|two| usize::from(u16::from_le_bytes(two.try_into().unwrap())))
        .collect();
    let expected = vec![10, 12, 6, 0, 8];
    expect(
        "a vtable is [vtable size, table size, field 0, field 1, field 2], with 0 for the absent field 1",
        expected,
        numbers,
    );

    // The table's 400 bytes of fields have the places 4 to 400, so the table's own place is 404.
    for (places, expected) in [
        (&[][..], &[4_u16, 404][..]),
        (&[0, 0][..], &[8, 404, 0, 0][..]),
        (&[0, 4, 400, 0][..], &[12, 404, 0, 400, 4, 0][..]),
    ] {
        let mut buffer = Backward::default();
        let end = buffer.place();
        buffer.put(&[1; 400]);
        let table = buffer.vtable(end, places);
        let vtable = buffer.place();
        let bytes = buffer.finish(table);

        let expected: Vec<u8> = expected.iter().flat_map(|value| value.to_le_bytes()).collect();
        let rule = format!(
            "a vtable has its size, the table's size and an entry for every field (table at place 404, fields at {places:?})"
        );
        expect_bytes(rule, &expected, &bytes[bytes.len() - vtable..bytes.len() - table]);
    }
}

/// The hand-written writer reproduces both golden buffers byte for byte.
#[test]
fn part_b_hand_written_writer_reproduces_the_golden_buffers() {
    for (bytes, sample) in [(DATA, golden::data()), (END, golden::end())] {
        expect_bytes(
            format!("the hand-written writer produces flatc's bytes for {sample}"),
            bytes,
            &writer::write(&sample),
        );
    }
}

/// The hand-written writer and the crate's builder produce the same bytes for 1,124 samples.
#[test]
fn part_b_hand_written_writer_matches_the_crate_builder() {
    for sample in samples() {
        let rule = format!("the hand-written writer produces the builder's bytes for {sample}");
        expect_bytes(rule, &reference_bytes(&sample), &writer::write(&sample));
    }
}

/// One reused builder writes 1,124 samples that read back unchanged.
#[test]
fn part_b_samples_written_with_the_builder_read_back_unchanged() {
    let mut writer = Writer::default();
    for sample in samples() {
        let bytes = writer.write(&sample);
        let topic = expect_ok("the written buffer passes the verifier", "a topic", root_as_topic(bytes));
        // -0.0 equals the default of 0.0, so it is omitted and loses its sign.
        let expected = Sample { ts: if sample.ts == 0.0 { 0.0 } else { sample.ts }, ..sample.clone() };
        let rule = |field: &str| format!("`{field}` is read back as it was written, for {sample}");
        expect(rule("seq_no"), expected.seq_no, topic.seq_no());
        expect_that(
            rule("ts"),
            &format!("{:?}", expected.ts),
            expected.ts.to_bits() == topic.ts().to_bits(),
            topic.ts(),
        );
        expect(rule("name"), Some(expected.name.as_str()), topic.name());
        expect(rule("data"), Some(expected.data), topic.data().map(|data| data.iter().collect::<Vec<_>>()));
        expect_bytes(
            format!("the buffer has flatc's layout, for {sample}"),
            &reference_bytes(&sample),
            bytes,
        );
    }
}

/// Later buffers reuse the builder's memory, and contain nothing of earlier ones.
#[test]
fn part_b_builder_reuses_its_memory_for_later_buffers() {
    let mut writer = Writer::default();
    let sample = |seq_no| Sample { ts: 1.0, ..Sample::numbered(seq_no, "DATA", 100) };
    let end = writer.write(&sample(1)).as_ptr_range().end;
    for seq_no in 2..100 {
        let bytes = writer.write(&sample(seq_no));
        expect(
            "the builder's memory is reused, so buffers of equal size end at the same address",
            end,
            bytes.as_ptr_range().end,
        );
        expect_bytes(
            "a buffer contains nothing of the previous one",
            &reference_bytes(&sample(seq_no)),
            bytes,
        );
    }
    let small = writer.write(&golden::end()).to_vec();
    expect_bytes("a short buffer contains nothing of a longer previous one", END, &small);
}

/// An absent name or vector is converted to an empty one, and every other field is copied unchanged.
#[test]
fn part_b_absent_name_or_vector_is_converted_to_an_empty_one() {
    let mut builder = FlatBufferBuilder::new();
    let topic = Generated::create(&mut builder, &TopicArgs { seq_no: 3, ..TopicArgs::default() });
    builder.finish(topic, None);
    let read = to_sample(&root_as_topic(builder.finished_data()).unwrap());
    expect(
        "an absent name and an absent vector become empty",
        Sample { seq_no: 3, ..Sample::default() },
        read,
    );
    let read = to_sample(&root_as_topic(DATA).unwrap());
    expect("fields that are present are copied", golden::data(), read);

    for sample in unusual_samples() {
        let read = to_sample(&root_as_topic(&reference_bytes(&sample)).unwrap());
        // The samples are compared as text, because NaN is not equal to itself.
        expect("fields that are present are copied", text(sample.to_string()), text(read.to_string()));
    }

    for (name, data) in [(Some("wind"), None), (None, Some([7_u32, 0]))] {
        let mut builder = FlatBufferBuilder::new();
        let fields = TopicArgs {
            seq_no: 3,
            ts: 1.5,
            name: name.map(|name| builder.create_string(name)),
            data: data.map(|data| builder.create_vector(&data)),
        };
        let topic = Generated::create(&mut builder, &fields);
        builder.finish(topic, None);

        let read = to_sample(&root_as_topic(builder.finished_data()).unwrap());
        let name = name.unwrap_or_default().to_string();
        let data = data.map(Vec::from).unwrap_or_default();
        expect("an absent field does not affect the others", Sample { seq_no: 3, ts: 1.5, name, data }, read);
    }
}

/// Verifies a station buffer and returns a view of it, using only generated code.
fn flat(bytes: &[u8]) -> Flat<'_> {
    expect_ok("the written buffer passes the verifier", "a message", root_as_message(bytes))
}

/// A message with a struct, an enum, a union and nested tables has the same fields as flatc's.
#[test]
fn part_b_station_message_has_the_same_fields_as_from_flatc() {
    let bytes = station::write(&golden::readings());
    expect_bytes("bytes 4 to 7 of a station buffer are the file identifier STN1", b"STN1", &bytes[4..8]);
    let ours = flat(&bytes);
    let flatcs = flat(golden::READINGS);
    let shape = |message: &Flat<'_>| text(format!("{message:?}"));
    expect("the message has the same fields as flatc's station-readings.bin", shape(&flatcs), shape(&ours));
    let readings = ours.body_as_readings().and_then(|body| body.readings()).map(|readings| {
        readings
            .iter()
            .map(|reading| {
                (
                    reading.sensor(),
                    reading.value(),
                    reading.quality(),
                    reading.parts().map_or(0, |parts| parts.len()),
                )
            })
            .collect::<Vec<_>>()
    });
    let expected = vec![
        (1, -7.5, FlatQuality::Good, 0),
        (2, 0.0, FlatQuality::Doubtful, 2),
        (3, 693.25, FlatQuality::Unknown, 0),
    ];
    expect("each reading keeps its (sensor, value, quality, number of parts)", Some(expected), readings);
    expect(
        "the position's latitude is written",
        golden::readings().position.map(|at| at.latitude),
        ours.position().map(|at| at.latitude()),
    );
}

/// In 40 messages that combine each kind of body with absent, empty and zero fields, every field and the file
/// identifier are written.
#[test]
fn part_b_station_fields_are_written_in_every_combination() {
    for message in golden::station_messages() {
        let bytes = station::write(&message);
        let view = flat(&bytes);

        let rule = |field: &str| format!("{field} is written as it is, for {message:?}");
        expect_bytes(rule("the file identifier"), b"STN1", &bytes[4..8]);
        expect(rule("`seq_no`"), message.seq_no, view.seq_no());
        expect(rule("`ts`"), message.ts, view.ts());
        expect(rule("`station`"), message.station.as_str(), view.station());
        expect(rule("`battery_percent`"), message.battery_percent, view.battery_percent());
        expect(
            rule("`position` (latitude, longitude, height)"),
            message.position.map(|at| (at.latitude, at.longitude, at.height_m)),
            view.position().map(|at| (at.latitude(), at.longitude(), at.height_m())),
        );
        expect_body(&rule("`body`"), message.body.as_ref(), &view);
    }
}

/// Checks that the union in `view` holds `body`. An empty list of readings may be absent.
fn expect_body(rule: &str, body: Option<&Body>, view: &Flat<'_>) {
    match body {
        None => expect(rule, Kind::NONE, view.body_type()),
        Some(Body::Readings(readings)) => {
            let expected: Vec<Text> = readings.iter().map(describe_reading).collect();
            let written: Option<Vec<Text>> = view
                .body_as_readings()
                .map(|table| table.readings().into_iter().flatten().map(describe_table).collect());
            expect(rule, Some(expected), written);
        }
        Some(Body::Alarm { text: description, cause }) => {
            let written = view.body_as_alarm().map(|alarm| (alarm.text(), alarm.cause().map(describe_table)));
            expect(rule, Some((description.as_str(), cause.as_ref().map(describe_reading))), written);
        }
        Some(Body::Goodbye { reason }) => {
            expect(rule, Some(reason.as_deref()), view.body_as_goodbye().map(|goodbye| goodbye.reason()));
        }
        Some(Body::Unknown(_)) => unreachable!("an unknown body cannot be written"),
    }
}

fn describe_reading(reading: &Reading) -> Text {
    let Reading { sensor, value, quality, parts } = reading;
    text(format!("sensor {sensor}: {value:?}, {quality:?}, {} parts", parts.len()))
}

/// Describes a written reading in the format of [`describe_reading`].
fn describe_table(table: FlatReading<'_>) -> Text {
    let parts = table.parts().into_iter().flatten().count();
    text(format!("sensor {}: {:?}, {:?}, {parts} parts", table.sensor(), table.value(), table.quality()))
}

/// Each union member is written with its tag and contents, and a missing body with the tag NONE. An unknown
/// body causes a panic.
#[test]
fn part_b_union_members_are_written_with_tag_and_contents() {
    let alarm = station::write(&golden::alarm());
    let goodbye = station::write(&golden::goodbye());
    expect(
        "an `Alarm` message has the same fields as flatc's station-alarm.bin",
        text(format!("{:?}", flat(golden::ALARM))),
        text(format!("{:?}", flat(&alarm))),
    );
    expect(
        "a `Goodbye` message has the same fields as flatc's station-goodbye.bin",
        text(format!("{:?}", flat(golden::GOODBYE))),
        text(format!("{:?}", flat(&goodbye))),
    );
    let kind = |message: &Message| flat(&station::write(message)).body_type();
    expect("a message without a body has the union tag NONE", Kind::NONE, kind(&Message::default()));
    let readings = Message { body: Some(Body::Readings(Vec::new())), ..Message::default() };
    expect("an empty list of readings still has the union tag Readings", Kind::Readings, kind(&readings));
    let cause = Reading { quality: Quality::Doubtful, ..golden::reading(1, 2.0) };
    let alarm = Message {
        body: Some(Body::Alarm { text: "x".to_string(), cause: Some(cause) }),
        ..Message::default()
    };
    let bytes = station::write(&alarm);
    let read = flat(&bytes).body_as_alarm().and_then(|alarm| alarm.cause()).map(|cause| cause.quality());
    expect("the cause of an `Alarm` is written, with its quality", Some(FlatQuality::Doubtful), read);
    let with_reason =
        Message { body: Some(Body::Goodbye { reason: Some("dusk".to_string()) }), ..Message::default() };
    let bytes = station::write(&with_reason);
    let read = flat(&bytes).body_as_goodbye().and_then(|goodbye| goodbye.reason().map(str::to_string));
    expect("the reason of a `Goodbye` is written", Some("dusk".to_string()), read);

    let unknown = Message { body: Some(Body::Unknown(9)), ..Message::default() };
    let written = catch_unwind(|| station::write(&unknown));
    expect_that("`Body::Unknown` cannot be written", "a panic", written.is_err(), text("a buffer"));
}

/// An optional scalar is written whatever its value, even 0, and absent fields and defaults are omitted.
#[test]
fn part_b_optional_scalar_is_written_even_if_it_is_zero() {
    let with = |battery_percent| Message { battery_percent, ..golden::goodbye() };
    let battery = |message: &Message| flat(&station::write(message)).battery_percent();
    expect(
        "a battery level of 0 is written, because 0 differs from absent",
        Some(0),
        battery(&with(Some(0))),
    );
    expect("a battery level of None stays absent", None, battery(&with(None)));
    expect("a battery level of 100 is written", Some(100), battery(&with(Some(100))));
    expect("the writer does not validate the battery level", Some(255), battery(&with(Some(255))));
    let without_position = station::write(&golden::goodbye());
    expect_that(
        "a position of None stays absent",
        "None",
        flat(&without_position).position().is_none(),
        flat(&without_position).position(),
    );
    let zero = Message { seq_no: 0, ..with(None) };
    let one = Message { seq_no: 1, ..with(None) };
    let default_size = station::write(&zero).len();
    let other_size = station::write(&one).len();
    let got = text(format!("{default_size} bytes with seq_no 0, {other_size} bytes with seq_no 1"));
    expect_that(
        "a scalar that equals its default takes no space",
        "a shorter buffer with seq_no 0",
        default_size < other_size,
        got,
    );
}
