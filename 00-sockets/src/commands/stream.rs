//! `sockets stream`: measures how much batching small messages saves in system calls. Provided code.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the benchmark uses real threads and measures real time"
)]

use comfy_table::Table;
use simnet::report::print_line;
use sockets::frame::{self, HEADER, announced};
use sockets::stream::{read_frame, write_frame, write_full};
use std::io::{BufReader, ErrorKind, Read};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

/// The number of bytes per `write` and per `read` when messages are batched.
const BATCH_BYTES: usize = 64 * 1024;

/// The number of runs per strategy. The fastest is reported, because other load can only slow a run down.
const RUNS: u32 = 5;

/// How messages are written and read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Strategy {
    /// Each message takes one write and two reads: one for the header and one for the payload.
    OneByOne,
    /// Many messages share a write and a read. [`read_frame`] then copies each into a `Vec`.
    Batched,
    /// Many messages share a write and a read, and each is parsed in the receive buffer without a copy.
    InPlace,
}

#[derive(clap::Args)]
pub struct Arguments {
    /// The number of messages to send.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    messages: u64,
    /// The size of each message in bytes.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(..=65_536))]
    size: u32,
}

/// Measures each strategy, and prints its throughput.
pub fn stream(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let mut table = Table::new();
    table.load_style(comfy_table::TableStyle::new());
    table.set_header(["strategy", "messages/s", "speedup"]);
    print_line(format_args!("messages of {} bytes, fastest of {RUNS} runs", arguments.size))?;
    // The unbatched strategy is much slower, so it sends only 10% of the messages.
    let unbatched_rate = fastest(arguments, arguments.messages.div_ceil(10), Strategy::OneByOne)?;
    table.add_row(["1 write, 2 reads per message", &unbatched_rate.to_string(), "1"]);
    for (label, strategy) in
        [("64 KiB batches", Strategy::Batched), ("64 KiB batches, zero-copy", Strategy::InPlace)]
    {
        let batched_rate = fastest(arguments, arguments.messages, strategy)?;
        let speedup_tenths = batched_rate * 10 / unbatched_rate.max(1);
        let speedup = format!("{}.{}", speedup_tenths / 10, speedup_tenths % 10);
        table.add_row([label, &batched_rate.to_string(), &speedup]);
    }
    print_line(table)?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the highest throughput of `RUNS` runs, in messages per second.
fn fastest(arguments: &Arguments, messages: u64, strategy: Strategy) -> anyhow::Result<u128> {
    let mut best = 0;
    for _ in 0..RUNS {
        let took = send(arguments.size as usize, messages, strategy)?;
        best = best.max(u128::from(messages) * 1_000_000_000 / took.as_nanos().max(1));
    }
    Ok(best)
}

/// Sends `messages` messages of `size` bytes to a thread that counts them, and returns the elapsed time.
fn send(size: usize, messages: u64, strategy: Strategy) -> anyhow::Result<Duration> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let mut out = TcpStream::connect(listener.local_addr()?)?;
    let (mut incoming, _) = listener.accept()?;
    // Disable Nagle's algorithm, as the client and servers do. Otherwise the kernel would batch the writes.
    out.set_nodelay(true)?;
    let reader = thread::spawn(move || match strategy {
        Strategy::OneByOne => count_copied(&mut incoming, size),
        Strategy::Batched => count_copied(&mut BufReader::with_capacity(BATCH_BYTES, incoming), size),
        Strategy::InPlace => count_in_place(&mut incoming, size),
    });

    let payload = vec![0; size];
    let started = Instant::now();
    let mut batch = Vec::with_capacity(BATCH_BYTES + HEADER + size);
    for _ in 0..messages {
        if strategy == Strategy::OneByOne {
            write_frame(&mut out, &payload)?;
            continue;
        }
        frame::encode(&payload, &mut batch);
        if batch.len() >= BATCH_BYTES {
            write_full(&mut out, &batch)?;
            batch.clear();
        }
    }
    write_full(&mut out, &batch)?;
    // Closing the connection gives the reader its EOF.
    drop(out);

    let count: u64 = reader.join().expect("the reader does not panic")?;
    anyhow::ensure!(count == messages, "sent {messages} messages, but {count} arrived");
    Ok(started.elapsed())
}

/// Counts frames until EOF, copying each payload.
fn count_copied(from: &mut impl Read, limit: usize) -> anyhow::Result<u64> {
    let mut count = 0;
    while read_frame(from, limit)?.is_some() {
        count += 1;
    }
    Ok(count)
}

/// Counts frames until EOF, without copying their payloads.
fn count_in_place(from: &mut impl Read, limit: usize) -> anyhow::Result<u64> {
    let mut buffer = vec![0; BATCH_BYTES + HEADER + limit];
    let mut filled = 0;
    let mut count = 0;
    loop {
        match from.read(&mut buffer[filled..]) {
            Ok(0) if filled == 0 => return Ok(count),
            Ok(0) => anyhow::bail!("the stream ended after {filled} bytes of a frame"),
            Ok(got) => filled += got,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }

        let mut consumed = 0;
        while let Some(header) = buffer[consumed..filled].first_chunk() {
            let frame_end = consumed + HEADER + announced(*header, limit)?;
            if frame_end > filled {
                break;
            }
            consumed = frame_end;
            count += 1;
        }

        // Move the incomplete last frame to the front, where the next read will complete it.
        buffer.copy_within(consumed..filled, 0);
        filled -= consumed;
    }
}
