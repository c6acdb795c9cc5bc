//! Part A: the hand-written reader.

mod golden;
mod report;

use flatbuf::generated::topic::my_pub_sub::{Topic as Generated, TopicArgs, root_as_topic};
use flatbuf::wire::buffer::Buffer;
use flatbuf::wire::malformed::Malformed;
use flatbuf::wire::reader::Topic;
use flatbuf::wire::table::Table;
use flatbuffers::FlatBufferBuilder;
use golden::{DATA, END};
use report::{hex, text};
use simnet::local::mutation::Mutations;
use simnet::rule::{expect, expect_ok, expect_that};

/// The label that the tests pass as the `what` argument of `Buffer`'s read methods. Each error must contain
/// it unchanged.
const WHAT: &str = "the value";

/// Generated code reads the two golden buffers that flatc wrote.
#[test]
fn part_a_generated_code_reads_the_golden_buffers() {
    for (bytes, sample) in [(DATA, golden::data()), (END, golden::end())] {
        let topic = expect_ok("generated code reads the golden buffers", "a topic", root_as_topic(bytes));
        expect("`seq_no` has the value that flatc wrote", sample.seq_no, topic.seq_no());
        expect("`name` has the value that flatc wrote", Some(sample.name.as_str()), topic.name());
    }
}

/// `slice` returns a range that is in bounds, and otherwise an error that describes it, even if the end overflows.
#[test]
fn part_a_slice_rejects_a_range_that_is_out_of_bounds() {
    let buffer = Buffer(&[1, 2, 3, 4]);
    for (at, length, expected) in [
        (0, 4, Some(&[1, 2, 3, 4][..])),
        (1, 2, Some(&[2, 3])),
        (4, 0, Some(&[])),
        (0, 5, None),
        (4, 1, None),
        (5, 0, None),
        (usize::MAX, 1, None),
        (1, usize::MAX, None),
        (usize::MAX, usize::MAX, None),
    ] {
        let got = buffer.slice(at, length, WHAT);
        let rule =
            format!("slice(at: {at}, length: {length}) of a 4-byte buffer succeeds only if it is in bounds");
        expect(rule, expected, got.clone().ok());
        if expected.is_none() {
            let named = Malformed::Outside { what: WHAT, at, length, buffer: 4 };
            expect("the error names the value, its range and the buffer's size", Err(named), got);
        }
    }
}

/// Scalars are little-endian, at any memory address; an unaligned or out-of-bounds scalar is an error.
#[test]
fn part_a_scalars_are_little_endian_aligned_and_in_bounds() {
    let bytes: Vec<u8> = (1..=16).collect();
    let buffer = Buffer(&bytes);
    expect("a u16 is little-endian", Ok(0x0403), buffer.u16(2, WHAT));
    expect("a u32 is little-endian", Ok(0x0807_0605), buffer.u32(4, WHAT));
    let float = f64::from_le_bytes([9, 10, 11, 12, 13, 14, 15, 16]);
    expect("an f64 is little-endian", Ok(float), buffer.f64(8, WHAT));
    let unaligned = |at, to| Malformed::Unaligned { what: WHAT, at, to };
    let rule = "a scalar's position must be a multiple of its size";
    expect(rule, Err(unaligned(1, 2)), buffer.u16(1, WHAT));
    expect(rule, Err(unaligned(2, 4)), buffer.u32(2, WHAT));
    expect(rule, Err(unaligned(4, 8)), buffer.f64(4, WHAT));
    let outside = Malformed::Outside { what: WHAT, at: 16, length: 4, buffer: 16 };
    expect("a scalar beyond the end of the buffer is an error", Err(outside), buffer.u32(16, WHAT));
    expect("an i32 can be negative", Ok(-2), Buffer(&[0xfe, 0xff, 0xff, 0xff]).i32(0, WHAT));

    let outside = Malformed::Outside { what: WHAT, at: 4, length: 4, buffer: 7 };
    expect("a scalar that lacks its last byte is an error", Err(outside), Buffer(&bytes[..7]).u32(4, WHAT));
    expect("a scalar of 1 byte is aligned at every position", Ok([4]), buffer.number::<1>(3, WHAT));
    let rule = "alignment depends on the position, not on the memory address (a buffer shifted by 1 byte)";
    expect(rule, Ok(0x0504_0302), Buffer(&bytes[1..]).u32(0, WHAT));
}

/// An offset is unsigned, and relative to its own position, which must be aligned and in bounds.
#[test]
fn part_a_offset_is_relative_to_its_own_position() {
    let buffer = Buffer(&[9, 0, 0, 0, 12, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]);
    expect("the offset 9 at position 0 points to position 9", Ok(9), buffer.follow(0, WHAT));
    expect("an offset is relative to its own position (12 at position 4)", Ok(16), buffer.follow(4, WHAT));
    let far = buffer.follow(8, WHAT);
    let rule = "an offset is unsigned, so it never points backward (offset 0xffff_ffff at position 8)";
    expect(rule, Ok(8_usize.saturating_add(0xffff_ffff)), far);
    let got = buffer.follow(12, WHAT);
    expect_that("an offset that is itself out of bounds cannot be read", "an error", got.is_err(), got);

    let zeros = Buffer(&[0; 8]);
    expect("an offset of 0 points to itself (at position 4)", Ok(4), zeros.follow(4, WHAT));
    let unaligned = Malformed::Unaligned { what: WHAT, at: 2, to: 4 };
    expect("an offset that is itself unaligned cannot be read", Err(unaligned), zeros.follow(2, WHAT));
}

fn string(length: u32, rest: &[u8]) -> Vec<u8> {
    [&length.to_le_bytes(), rest].concat()
}

/// A string must be UTF-8 and null-terminated, and an error gives the position of the offending byte. Its
/// length must be aligned, and fit in the buffer.
#[test]
fn part_a_string_must_be_utf8_and_null_terminated() {
    let text = |bytes: &[u8]| Buffer(bytes).text(0, WHAT).map(str::to_string);
    expect(
        "a string is a length, the text and a null terminator",
        Ok("DATA".to_string()),
        text(&string(4, b"DATA\0")),
    );
    expect("a string may be empty", Ok(String::new()), text(&string(0, b"\0")));
    expect(
        "a string's length counts bytes, not characters",
        Ok("é".to_string()),
        text(&string(2, "é\0".as_bytes())),
    );
    expect(
        "a zero byte inside the text does not end the string",
        Ok("a\0b".to_string()),
        text(&string(3, b"a\0b\0")),
    );
    let rule = "a null terminator must follow the text";
    expect(rule, Err(Malformed::NoTerminator { what: WHAT, at: 8 }), text(&string(4, b"DATA!")));
    expect(rule, Err(Malformed::NoTerminator { what: WHAT, at: 8 }), text(&string(4, b"DATA")));
    let rule = "a string must be UTF-8, and the error gives the buffer position of the first invalid byte";
    expect(rule, Err(Malformed::NotText { what: WHAT, at: 6 }), text(&string(4, b"DA\xffA\0")));
    let got = text(&string(u32::MAX, b"DATA\0"));
    expect_that(
        "a string whose length (u32::MAX) exceeds the buffer is rejected",
        "an error",
        got.is_err(),
        got,
    );

    let rule = "an error's position counts from the start of the buffer (a string at position 8)";
    for (rest, error) in [
        (b"DA\xffA\0", Malformed::NotText { what: WHAT, at: 14 }),
        (b"DATA!", Malformed::NoTerminator { what: WHAT, at: 16 }),
    ] {
        let bytes = [vec![0; 8], string(4, rest)].concat();
        expect(rule, Err(error), Buffer(&bytes).text(8, WHAT));
    }
    let got = Buffer(DATA).text(usize::MAX - 3, WHAT);
    expect_that("a string at position usize::MAX - 3 is rejected", "an error", got.is_err(), got);

    let rule = "an empty string also needs its null terminator";
    expect(rule, Err(Malformed::NoTerminator { what: WHAT, at: 4 }), text(&string(0, b"!")));
    expect(rule, Err(Malformed::NoTerminator { what: WHAT, at: 4 }), text(&string(0, b"")));
    let rule = "spaces and zero bytes at the ends of the text belong to it";
    expect(rule, Ok(" a \0".to_string()), text(&string(4, b" a \0\0")));
    let rule = "a text that ends in the middle of a character is not UTF-8";
    expect(rule, Err(Malformed::NotText { what: WHAT, at: 5 }), text(&string(2, b"a\xc3\0")));
    let got = text(&string(9, b"DATA\0"));
    let is_outside = matches!(got, Err(Malformed::Outside { what: WHAT, .. }));
    expect_that("a text that exceeds the buffer gives the error of `slice`", "Outside", is_outside, got);
    let unaligned = Malformed::Unaligned { what: WHAT, at: 2, to: 4 };
    expect("a string's length must be aligned", Err(unaligned), Buffer(&[0; 8]).text(2, WHAT));

    let length = usize::from(u16::MAX) + 2;
    let long = string(length as u32, &[vec![b'x'; length], vec![0]].concat());
    expect("a string's length has 32 bits (bytes read)", Ok(length), text(&long).map(|read| read.len()));
}

/// A vector's elements are read in place. A count that is unaligned or exceeds the buffer is rejected.
#[test]
fn part_a_vector_is_read_in_place_with_a_checked_length() {
    let bytes = [3_u32, 10, 20, 0xffff_fffe].map(u32::to_le_bytes).concat();
    let read = expect_ok("a valid vector is read", "3 elements", Buffer(&bytes).numbers(0, WHAT));
    expect(
        "a vector's elements are read in order",
        vec![10, 20, 0xffff_fffe],
        read.iter().collect::<Vec<_>>(),
    );
    let rule = "nothing is copied: the elements' address is inside the buffer";
    expect(rule, bytes[4..].as_ptr(), read.bytes().as_ptr());
    let none = Buffer(&[0; 4]).numbers(0, WHAT).map(|numbers| numbers.iter().count());
    expect("an empty vector has 0 elements", Ok(0), none);
    for claimed in [4_u32, 0x4000_0000, 0x4000_0001, u32::MAX] {
        let claims = [&claimed.to_le_bytes(), &bytes[4..]].concat();
        let got = Buffer(&claims).numbers(0, WHAT).map(|numbers| numbers.iter().len());
        let rule = format!(
            "a vector whose count exceeds the buffer is rejected (count {claimed}, 3 elements present)"
        );
        expect_that(rule, "an error", got.is_err(), got);
    }
    let got = Buffer(&bytes).numbers(usize::MAX - 3, WHAT);
    expect_that("a vector at position usize::MAX - 3 is rejected", "an error", got.is_err(), got);

    let got = Buffer(&bytes[..bytes.len() - 1]).numbers(0, WHAT);
    let is_outside = matches!(got, Err(Malformed::Outside { what: WHAT, .. }));
    expect_that("a vector whose last element lacks a byte is rejected", "Outside", is_outside, got);
    let unaligned = Malformed::Unaligned { what: WHAT, at: 2, to: 4 };
    expect("a vector's count must be aligned", Err(unaligned), Buffer(&[0; 8]).numbers(2, WHAT));
}

/// Vtables before and after their table are found, and each malformed vtable is rejected with the right
/// error.
#[test]
fn part_a_vtable_is_found_and_a_malformed_one_is_rejected() {
    let layout = |at: usize, vtable: usize, size: usize| {
        text(format!("table at {at}, vtable at {vtable}, vtable size {size}"))
    };
    let root = Table::root(Buffer(DATA)).map(|table| layout(table.at, table.vtable, table.vtable_length));
    expect("the root table and vtable of topic-data.bin are found", Ok(layout(16, 4, 12)), root);
    // A negative distance puts the vtable after the table.
    let vtable_after = [&4_u32.to_le_bytes()[..], &(-4_i32).to_le_bytes(), &[4, 0, 4, 0]].concat();
    let root =
        Table::root(Buffer(&vtable_after)).map(|table| layout(table.at, table.vtable, table.vtable_length));
    expect("a vtable may come after its table", Ok(layout(4, 8, 4)), root);
    for (back, vtable, why) in [
        (5_i32, [4, 0], "a vtable before the start of the buffer"),
        (-100, [4, 0], "a vtable beyond the end of the buffer"),
        (i32::MIN, [4, 0], "a vtable at distance i32::MIN"),
        (i32::MAX, [4, 0], "a vtable at distance i32::MAX"),
        (-4, [5, 0], "a vtable of odd size"),
        (-4, [0, 0], "a vtable of size 0"),
        (-4, [2, 0], "a vtable of size 2, which is shorter than its header,"),
        (-4, [10, 0], "a vtable that extends beyond the end of the buffer"),
        (-5, [4, 0], "a vtable at an odd position"),
    ] {
        let bytes = [&4_u32.to_le_bytes()[..], &back.to_le_bytes(), &vtable, &[4, 0, 0, 0, 0, 0]].concat();
        let got =
            Table::root(Buffer(&bytes)).map(|table| layout(table.at, table.vtable, table.vtable_length));
        expect_that(format!("{why} is rejected"), "an error", got.is_err(), got);
    }
    let got = Table::root(Buffer(&[200, 0, 0, 0])).map(|table| table.at);
    expect_that("a root table outside the buffer is rejected", "an error", got.is_err(), got);
    let got = Table::root(Buffer(&[])).map(|table| table.at);
    expect_that("an empty buffer is rejected", "an error", got.is_err(), got);

    // The root offset, 4, doubles as the size of a vtable at position 0.
    let vtable_first = [4, 0, 0, 0, 4, 0, 0, 0];
    let root = Table::root(Buffer(&vtable_first)).map(|table| table.vtable);
    expect("a vtable may be at position 0", Ok(0), root);
    for (position, size, expected) in [
        (10, 4, "accepted"),
        (8, 16, "accepted"),
        (8, 18, "Outside"),
        (-2, 4, "Outside"),
        (24, 4, "Outside"),
        (9, 4, "Unaligned"),
        (8, 5, "OddVtable { at: 8, length: 5 }"),
        (8, 2, "OddVtable { at: 8, length: 2 }"),
    ] {
        let verdict = match Table::root(Buffer(&with_vtable(position, size))) {
            Ok(_) => text("accepted"),
            Err(Malformed::Outside { .. }) => text("Outside"),
            Err(Malformed::Unaligned { .. }) => text("Unaligned"),
            Err(other) => text(format!("{other:?}")),
        };
        let rule = format!(
            "each defect of a vtable has its own error (position {position}, size {size}, in a buffer of 24 bytes)"
        );
        expect(rule, text(expected), verdict);
    }
}

/// Returns a buffer of 24 bytes whose root table is at position 4, and has its vtable at `position`. The
/// vtable declares `size` bytes, if that position is in the buffer.
fn with_vtable(position: i32, size: u16) -> Vec<u8> {
    let table = 4_i32;
    let mut bytes = [table.to_le_bytes(), (table - position).to_le_bytes()].concat();
    bytes.resize(24, 0);
    if (8..=22).contains(&position) {
        bytes[position as usize..][..2].copy_from_slice(&size.to_le_bytes());
    }
    bytes
}

/// A field's position comes from its vtable entry; an entry that is 0 or missing means that it is absent.
#[test]
fn part_a_vtable_entry_gives_field_position_or_absence() {
    let table = Table::root(Buffer(DATA)).unwrap();
    for (id, position) in (0..).zip([Some(20), Some(32), Some(24), Some(28), None, None]) {
        let rule = format!(
            "a field is at table + vtable entry, or absent if the vtable has no entry for it (field {id} of topic-data.bin)"
        );
        expect(rule, Ok(position), table.field(id));
    }
    // The position of a large id's entry does not fit in 16 bits, and must not wrap around to another entry.
    const FIRST_OVERFLOWING_ID: u16 = u16::MAX / 2 - 1;
    for id in [1 << 8, 1 << 14, FIRST_OVERFLOWING_ID, 1 << 15, u16::MAX] {
        expect(
            format!("field {id} is beyond the end of the vtable, and so absent"),
            Ok(None),
            table.field(id),
        );
    }
    // An 8-byte vtable in which field 0 is absent and field 1 is present.
    let bytes =
        [&12_u32.to_le_bytes()[..], &[8, 0, 8, 0, 0, 0, 4, 0], &8_i32.to_le_bytes(), &77_u32.to_le_bytes()]
            .concat();
    let table = Table::root(Buffer(&bytes)).unwrap();
    expect("a field whose vtable entry is 0 is absent", Ok(None), table.field(0));
    expect("a field after an absent field is still found", Ok(Some(16)), table.field(1));

    // A table at position 4 is followed by a vtable of 300 entries, which use all 16 bits.
    let entries: Vec<u16> = (1..=300).map(|number| 200 * number).collect();
    let mut bytes = [4_i32.to_le_bytes(), (-4_i32).to_le_bytes()].concat();
    let vtable_size = 4 + 2 * entries.len() as u16;
    let table_size = u16::MAX;
    for value in [vtable_size, table_size].iter().chain(&entries) {
        bytes.extend(value.to_le_bytes());
    }
    let table = Table::root(Buffer(&bytes)).unwrap();
    for (id, entry) in (0..).zip(entries) {
        let rule = format!(
            "a field is at table + vtable entry, even outside the buffer (table at 4, field {id}, entry {entry})"
        );
        expect(rule, Ok(Some(4 + usize::from(entry))), table.field(id));
    }
    expect("the field after the last entry is absent (field 300)", Ok(None), table.field(300));
}

/// The hand-written reader reads both golden buffers without copying.
#[test]
fn part_a_hand_written_reader_reads_the_golden_buffers() {
    for (bytes, sample) in [(DATA, golden::data()), (END, golden::end())] {
        let topic =
            expect_ok("the hand-written reader accepts the golden buffers", "a topic", Topic::read(bytes));
        expect("each field has the value that flatc wrote", sample, topic.to_sample());
        let name = topic.name.expect("the golden buffers have a name");
        let inside = bytes.as_ptr_range().contains(&name.as_ptr());
        expect_that(
            "nothing is copied: the name points into the buffer",
            &format!("an address in {:?}", bytes.as_ptr_range()),
            inside,
            name.as_ptr(),
        );
    }
}

/// Absent scalars are 0, absent strings and vectors are `None`, and empty ones are present, in every
/// combination.
#[test]
fn part_a_absent_fields_are_read_as_their_defaults() {
    let mut builder = FlatBufferBuilder::new();
    let topic = Generated::create(&mut builder, &TopicArgs::default());
    builder.finish(topic, None);
    let read = expect_ok("a table without fields is valid", "a topic", Topic::read(builder.finished_data()));
    expect(
        "absent scalars are 0, and absent strings and vectors are None",
        Topic { seq_no: 0, ts: 0.0, name: None, data: None },
        read,
    );
    let mut builder = FlatBufferBuilder::new();
    let name = builder.create_string("");
    let data = builder.create_vector::<u32>(&[]);
    let fields = TopicArgs { name: Some(name), data: Some(data), ..TopicArgs::default() };
    let topic = Generated::create(&mut builder, &fields);
    builder.finish(topic, None);
    let read = expect_ok(
        "a table with an empty string and an empty vector is valid",
        "a topic",
        Topic::read(builder.finished_data()),
    );
    expect("an empty string is present, not absent", Some(""), read.name);
    expect(
        "an empty vector is present, and has 0 elements",
        Some(0),
        read.data.map(|data| data.iter().len()),
    );

    // Each field is absent, empty or present, whatever the others are. The builder omits a scalar of 0.
    for (seq_no, ts) in [(0, 0.0), (u32::MAX, 0.0), (0, -0.1), (1, f64::NAN)] {
        for name in [None, Some(""), Some("wind")] {
            for data in [None, Some(&[][..]), Some(&[7_u32, 0][..])] {
                let mut builder = FlatBufferBuilder::new();
                let name = name.map(|name| builder.create_string(name));
                let data = data.map(|data| builder.create_vector(data));
                let topic = Generated::create(&mut builder, &TopicArgs { seq_no, ts, name, data });
                builder.finish(topic, None);

                agrees(builder.finished_data());
            }
        }
    }
}

/// Checks that the hand-written reader and the crate's verifier agree on `bytes`: both reject them, or both
/// read the same values. Only our reader must reject a vtable of fewer than 4 bytes. Returns whether our
/// reader accepts.
fn agrees(bytes: &[u8]) -> bool {
    let ours = Topic::read(bytes);
    let theirs = root_as_topic(bytes);
    if theirs.as_ref().is_ok_and(|theirs| theirs._tab.vtable().num_bytes() < 4) {
        expect_that("a vtable of fewer than 4 bytes is rejected", "an error", ours.is_err(), &ours);
        return false;
    }
    match (&ours, &theirs) {
        (Ok(ours), Ok(theirs)) => {
            let name = theirs.name();
            let data = theirs.data().map(|data| data.iter().collect::<Vec<_>>());
            let fields = |seq_no: u32, ts: f64, name: Option<&str>, data: Option<Vec<u32>>| {
                text(format!(
                    "seq_no {seq_no}, ts {ts:?} (bits {:#x}), name {name:?}, data {data:?}",
                    ts.to_bits()
                ))
            };
            let expected = fields(theirs.seq_no(), theirs.ts(), name, data);
            let data = ours.data.map(|data| data.iter().collect::<Vec<_>>());
            expect(
                "the hand-written reader reads the same values as generated code",
                expected,
                fields(ours.seq_no, ours.ts, ours.name, data),
            );
        }
        (Err(_), Err(_)) => {}
        _ => {
            let verdict = theirs.map_or_else(
                |why| {
                    format!(
                        "an error, like the verifier's: {}",
                        why.to_string().lines().next().unwrap_or_default()
                    )
                },
                |_| "a topic".to_string(),
            );
            let got = text(format!("{ours:?} for the buffer {}", hex(bytes)));
            expect_that(
                "the hand-written reader accepts exactly the buffers that the verifier accepts",
                &verdict,
                false,
                got,
            );
        }
    }
    ours.is_ok()
}

/// The reader and the crate's verifier agree on all 138 prefixes of the golden buffers.
#[test]
fn part_a_reader_agrees_with_the_verifier_on_truncated_buffers() {
    for bytes in [DATA, END] {
        let read: Vec<usize> = (0..=bytes.len()).filter(|length| agrees(&bytes[..*length])).collect();
        // The bytes after the last string's null terminator are padding, and may be missing.
        let min_length = bytes.len() - bytes.iter().rev().take_while(|byte| **byte == 0).count() + 1;
        let rule = "the accepted prefix lengths are exactly those that include the last null terminator";
        expect(rule, (min_length..=bytes.len()).collect::<Vec<_>>(), read);
    }
}

/// The reader and the crate's verifier agree on the verdict and the values for 20,000 mutated buffers.
#[test]
fn part_a_reader_agrees_with_the_verifier_on_damaged_buffers() {
    let mut mutations = Mutations::new(41);
    let tries = mutations.bounded(20_000);
    let mut read = 0;
    for number in 0..tries {
        let good = if number % 3 == 0 { END } else { DATA };
        read += u64::from(agrees(mutations.mutate(good)));
    }
    let share = (tries / 20..tries * 19 / 20).contains(&read);
    expect_that(
        "some mutated buffers are accepted and some are rejected",
        "5% to 95% accepted",
        share,
        text(format!("{read} of {tries} accepted")),
    );
}
