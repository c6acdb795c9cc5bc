//! Compares lab 04's FlatBuffers with postcard, JSON and Protocol Buffers on the same sample.
//!
//! - `cargo bench -p peers --bench codecs`: the tables
//! - `cargo bench -p peers --bench codecs -- --test`: a smoke test with one small round
//!
//! - **encode**: serializes a sample into a reused buffer.
//! - **decode**: verifies the buffer (FlatBuffers, with lab 04's limits) or deserializes it (the other
//!   formats), and reads every number.
//! - **one field**: verifies or deserializes the buffer, but reads only `seq_no`.
//! - **access**: reads one field of an already verified FlatBuffer. For the other formats this would be a
//!   plain struct access.
//! - **pub/sub**: encodes, sends, receives and decodes samples, and reports messages per second.
//!
//! Every round measures all formats, on one thread and with the same values, and `black_box` keeps the
//! results from being optimized away. JSON and postcard borrow the sample's name, whereas prost copies it.
//! prost also converts the sample to its generated struct first, as an application with its own types would.

#![allow(missing_docs, reason = "a benchmark")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::float_arithmetic,
    reason = "real time is measured"
)]

mod pubsub;
mod sample;
#[path = "../stats.rs"]
mod stats;

use comfy_table::{CellAlignment, Table, TableStyle};
use flatbuf::limits::Limits;
use flatbuf::sample::Sample;
use flatbuf::topic::read::read;
use sample::{ALL, Codec, Encoder};
use stats::{Rounds, is_full_run};
use std::hint::black_box;
use std::time::Instant;

/// Calls `work` `count` times, and returns the mean duration of a call in nanoseconds.
fn nanoseconds(count: u32, mut work: impl FnMut(u32)) -> f64 {
    let started = Instant::now();
    for index in 0..count {
        work(index);
    }
    started.elapsed().as_nanos() as f64 / f64::from(count)
}

/// Measures one format once. Returns the encode, decode and one-field times, and the pub/sub rate.
fn measure(codec: Codec, sample: &Sample, count: u32, messages: u32) -> [f64; 4] {
    let mut encoder = Encoder::new(codec);
    let mut changing = sample.clone();
    let encode = nanoseconds(count, |number| {
        changing.seq_no = number;
        black_box(encoder.encode(black_box(&changing)));
    });
    let bytes = encoder.encode(sample).to_vec();
    let decode = nanoseconds(count, |_| {
        black_box(codec.read_all(black_box(&bytes)));
    });
    let one = nanoseconds(count, |_| {
        black_box(codec.read_one(black_box(&bytes)));
    });
    [encode, decode, one, pubsub::measure(codec, sample, messages)]
}

/// Returns the time to read a field of a verified buffer, in nanoseconds.
fn access(sample: &Sample, count: u32) -> f64 {
    let bytes = Encoder::new(Codec::FlatBuffers).encode(sample).to_vec();
    let topic = read(&bytes, &Limits::default()).expect("the benchmark encoded a valid sample");
    nanoseconds(count, |_| {
        black_box(black_box(&topic).seq_no());
    })
}

fn main() {
    let (rounds, divisor) = if is_full_run() { (7, 1) } else { (1, 100) };
    println!("Medians of {rounds} rounds; in parentheses, the median ratio to FlatBuffers within a round.");
    for (length, count, messages) in [(5, 200_000, 100_000), (1000, 20_000, 20_000)] {
        let sample = Sample { ts: 1_700_000_000.25, ..Sample::numbered(1_000_000, "DATA", length) };
        // Spread the numbers over the whole `u32` range, because small ones would favor variable-length
        // encodings.
        let sample =
            Sample { data: (0..length).map(|at| at.wrapping_mul(2_654_435_761)).collect(), ..sample };
        table(&sample, rounds, count / divisor, messages / divisor);
    }
}

fn table(sample: &Sample, rounds: usize, count: u32, messages: u32) {
    let mut measured: Vec<[Rounds; 4]> = ALL.map(|_| Default::default()).to_vec();
    let mut accesses = Rounds::default();
    for _ in 0..rounds {
        for (codec, of) in ALL.into_iter().zip(&mut measured) {
            for (rounds, value) in of.iter_mut().zip(measure(codec, sample, count, messages)) {
                rounds.0.push(value);
            }
        }
        accesses.0.push(access(sample, count));
    }
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_header([
        "format",
        "bytes",
        "encode, ns",
        "decode, ns",
        "one field, ns",
        "pub/sub, k messages/s",
    ]);
    let base = measured[0].clone();
    let first = Encoder::new(ALL[0]).encode(sample).len() as f64;
    for (codec, of) in ALL.into_iter().zip(&measured) {
        let length = Encoder::new(codec).encode(sample).len();
        let cell = |index: usize| {
            format!("{:.0} ({:.2})", of[index].median(), of[index].over(&base[index]).median())
        };
        let size = format!("{length} ({:.2})", length as f64 / first);
        table.add_row([codec.name().to_string(), size, cell(0), cell(1), cell(2), cell(3)]);
    }
    for column in 1..6 {
        table.column_mut(column).expect("six columns").set_cell_alignment(CellAlignment::Right);
    }
    println!("\nA sample of {} numbers:\n{table}", sample.data.len());
    println!("access to one field of a buffer that has been verified: {:.1} ns", accesses.median());
}
