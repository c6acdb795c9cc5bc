//! `flatbuf show`: prints an annotated hex dump of a buffer. Provided code.

use super::file;
use anyhow::Result;
use clap::Args;
use flatbuf::anatomy::{dissect::dissect, print::lines};
use flatbuf::limits::Limits;
use simnet::report::INVARIANT_VIOLATED;
use simnet::text::print_line;
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `flatbuf show`.
#[derive(Args)]
pub struct Arguments {
    /// The buffer to show.
    file: PathBuf,
    /// The buffer's schema, as written by `flatc --binary --schema`. The default is `Station.Message` if the
    /// buffer has that schema's file identifier, otherwise `Topic`.
    #[arg(long, value_name = "FILE")]
    schema: Option<PathBuf>,
    /// The maximum size of the buffer, in bytes.
    #[arg(long, alias = "longest", default_value_t = Limits::default().longest)]
    max_bytes: usize,
}

/// Prints the hex dump, and then a line for each part that is malformed. The exit status is 1 if there are
/// any.
pub fn show(arguments: &Arguments) -> Result<ExitCode> {
    let bytes = file::buffer(&arguments.file, arguments.max_bytes)?;
    let schema = match &arguments.schema {
        Some(path) => file::schema(path)?,
        None => file::builtin_schema(&bytes)?,
    };
    let anatomy = dissect(&schema, &bytes);
    for line in lines(&bytes, &anatomy) {
        print_line(&line);
    }
    for trouble in &anatomy.trouble {
        print_line(format_args!("problem: {trouble}"));
    }
    Ok(if anatomy.trouble.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(INVARIANT_VIOLATED) })
}
