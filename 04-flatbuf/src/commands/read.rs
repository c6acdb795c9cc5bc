//! Verify a buffer, and say what is in it, or why it is refused.

use super::file;
use anyhow::Result;
use clap::Args;
use flatbuf::limits::Limits;
use flatbuf::{station, topic, wire};
use simnet::report::BROKEN;
use simnet::text::say;
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `flatbuf read`.
#[derive(Args)]
pub struct Arguments {
    /// The buffer: a station's, where it says so, else a topic's.
    file: PathBuf,
    /// Read it by hand, without generated code; only a topic's.
    #[arg(long)]
    by_hand: bool,
    /// The longest buffer, in bytes.
    #[arg(long, default_value_t = Limits::default().longest)]
    longest: usize,
}

/// Reads.
pub fn read(arguments: &Arguments) -> Result<ExitCode> {
    let bytes = file::buffer(&arguments.file, arguments.longest)?;
    let limits = Limits { longest: arguments.longest, ..Limits::default() };
    let read = || -> Result<String> {
        Ok(match (arguments.by_hand, file::is_station(&bytes)) {
            (true, _) => wire::reader::Topic::read(&bytes)?.to_sample().to_string(),
            (false, true) => format!("{:#?}", station::read::read(&bytes, &limits)?),
            (false, false) => topic::read::to_sample(&topic::read::read(&bytes, &limits)?).to_string(),
        })
    };
    let (line, status) = match read() {
        Ok(text) => (text, ExitCode::SUCCESS),
        Err(why) => (format!("refused: {why}"), ExitCode::from(BROKEN)),
    };
    say(line);
    Ok(status)
}
