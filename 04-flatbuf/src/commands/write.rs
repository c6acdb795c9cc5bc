//! `flatbuf write`: serializes one sample to a file. Provided code.

use anyhow::{Context, Result};
use clap::Args;
use flatbuf::sample::Sample;
use flatbuf::topic::write::Writer;
use flatbuf::wire;
use simnet::text::{self, print_line};
use std::io::Write;
use std::num::ParseIntError;
use std::path::PathBuf;
use std::process::ExitCode;

/// Parses a comma-separated list of numbers. An empty string is an empty list.
fn numbers(text: &str) -> Result<Box<[u32]>, ParseIntError> {
    if text.is_empty() {
        return Ok(Box::default());
    }
    text.split(',').map(str::parse).collect()
}

/// The arguments of `flatbuf write`.
#[derive(Args)]
pub struct Arguments {
    /// The output file.
    file: PathBuf,
    /// The sample's sequence number.
    #[arg(long, default_value_t = 7)]
    seq_no: u32,
    /// The sample's timestamp, in seconds since the Unix epoch.
    #[arg(long, default_value_t = 1.5, allow_negative_numbers = true)]
    ts: f64,
    /// The sample's topic name.
    #[arg(long, default_value = "DATA")]
    name: String,
    /// The vector's elements, separated by commas. Pass "" for an empty vector, as in the END marker.
    #[arg(long, default_value = "0,1,2,3,4", value_parser = numbers)]
    data: Box<[u32]>,
    /// Use the hand-written writer of Part B instead of generated code. The bytes are the same.
    #[arg(long)]
    by_hand: bool,
}

/// Writes the buffer, and prints its size.
pub fn write(arguments: &Arguments) -> Result<ExitCode> {
    let Arguments { file, seq_no, ts, name, data, by_hand } = arguments;
    let sample = Sample { seq_no: *seq_no, ts: *ts, name: name.clone(), data: data.to_vec() };
    let bytes =
        if *by_hand { wire::writer::write(&sample) } else { Writer::default().write(&sample).to_vec() };
    text::write(file, |to| to.write_all(&bytes))
        .with_context(|| format!("could not write {}", file.display()))?;
    print_line(format_args!("wrote {} bytes to {}", bytes.len(), file.display()));
    Ok(ExitCode::SUCCESS)
}
