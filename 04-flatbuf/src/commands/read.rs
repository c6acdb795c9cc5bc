//! `flatbuf read`: verifies a buffer, and prints its contents or the reason for rejecting it. Provided code.

use super::{file, size_prefix};
use anyhow::{Result, anyhow};
use clap::Args;
use flatbuf::limits::Limits;
use flatbuf::{station, topic, wire};
use simnet::report::INVARIANT_VIOLATED;
use simnet::text::{print_line, warn};
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `flatbuf read`.
#[derive(Args)]
pub struct Arguments {
    /// The buffer to read: a `Station.Message` if it has that schema's file identifier, otherwise a `Topic`.
    file: PathBuf,
    /// Use the hand-written reader of Part A instead of generated code. It reads only a `Topic`.
    #[arg(long)]
    by_hand: bool,
    /// The maximum size of the buffer, in bytes.
    #[arg(long, default_value_t = Limits::default().longest)]
    max_bytes: usize,
}

/// Prints the buffer's contents. The exit status is 1 if the buffer is rejected.
pub fn read(arguments: &Arguments) -> Result<ExitCode> {
    let bytes = file::buffer(&arguments.file, arguments.max_bytes)?;
    let limits = Limits { longest: arguments.max_bytes, ..Limits::default() };
    let (line, status) = match describe_file(&bytes, &limits, arguments.by_hand) {
        Ok(text) => (text, ExitCode::SUCCESS),
        Err(why) => (format!("rejected: {why}"), ExitCode::from(INVARIANT_VIOLATED)),
    };
    print_line(line);
    Ok(status)
}

/// Describes `bytes` as a plain buffer, or as one with a size prefix.
fn describe_file(bytes: &[u8], limits: &Limits, by_hand: bool) -> Result<String> {
    let Some(plain) = size_prefix::to_plain(bytes) else { return describe(bytes, limits, by_hand) };

    match describe(&plain, limits, by_hand) {
        Ok(text) => {
            warn("the buffer has a size prefix");
            Ok(text)
        }
        Err(prefixed_error) => describe(bytes, limits, by_hand)
            .map_err(|error| anyhow!("{error}; read with a size prefix: {prefixed_error}")),
    }
}

/// Verifies the buffer, and formats its contents. `by_hand` selects the hand-written reader for a `Topic`.
fn describe(bytes: &[u8], limits: &Limits, by_hand: bool) -> Result<String> {
    if file::is_station(bytes) {
        if by_hand {
            warn("warning: ignoring --by-hand, because the buffer is a `Station.Message`");
        }
        let message = station::read::read(bytes, limits)?;
        Ok(format!("{message:#?}"))
    } else if by_hand {
        let view = wire::reader::Topic::read(bytes)?;
        Ok(view.to_sample().to_string())
    } else {
        let view = topic::read::read(bytes, limits)?;
        Ok(topic::read::to_sample(&view).to_string())
    }
}
