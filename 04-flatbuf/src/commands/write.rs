//! Write the buffer of a sample to a file.

use anyhow::{Context, Result};
use clap::Args;
use flatbuf::sample::Sample;
use flatbuf::topic::write::Writer;
use flatbuf::wire;
use simnet::text::{self, say};
use std::io::Write;
use std::num::ParseIntError;
use std::path::PathBuf;
use std::process::ExitCode;

/// Numbers with commas between.
fn numbers(text: &str) -> Result<Box<[u32]>, ParseIntError> {
    text.split(',').filter(|_| !text.is_empty()).map(str::parse).collect()
}

/// The arguments of `flatbuf write`.
#[derive(Args)]
pub struct Arguments {
    /// Where to write it.
    file: PathBuf,
    /// Which one it is.
    #[arg(long, default_value_t = 7)]
    seq_no: u32,
    /// When it was sent, in seconds since 1970.
    #[arg(long, default_value_t = 1.5)]
    ts: f64,
    /// The sample's name.
    #[arg(long, default_value = "DATA")]
    name: String,
    /// The numbers, with commas between; "" is an empty vector, as at the end.
    #[arg(long, default_value = "0,1,2,3,4", value_parser = numbers)]
    data: Box<[u32]>,
    /// Write it by hand, without generated code: the bytes are the same.
    #[arg(long)]
    by_hand: bool,
}

/// Writes.
pub fn write(arguments: &Arguments) -> Result<ExitCode> {
    let Arguments { file, seq_no, ts, name, data, by_hand } = arguments;
    let sample = Sample { seq_no: *seq_no, ts: *ts, name: name.clone(), data: data.to_vec() };
    let bytes =
        if *by_hand { wire::writer::write(&sample) } else { Writer::default().write(&sample).to_vec() };
    text::write(file, |to| to.write_all(&bytes))
        .with_context(|| format!("could not write {}", file.display()))?;
    say(format_args!("{} bytes in {}", bytes.len(), file.display()));
    Ok(ExitCode::SUCCESS)
}
