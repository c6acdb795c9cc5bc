//! `flatbuf show`: prints an annotated hex dump of a buffer. Provided code.

use super::{file, size_prefix};
use anyhow::Result;
use clap::Args;
use flatbuf::anatomy::{Anatomy, dissect::dissect, print::lines};
use flatbuf::limits::Limits;
use flatbuf::schema::Schema;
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
    #[arg(long, default_value_t = Limits::default().longest)]
    max_bytes: usize,
}

/// Prints the hex dump, and then a line for each part that is malformed. The exit status is 1 if there are
/// any.
pub fn show(arguments: &Arguments) -> Result<ExitCode> {
    let bytes = file::buffer(&arguments.file, arguments.max_bytes)?;
    let schema = arguments.schema.as_deref().map(file::schema).transpose()?;
    let anatomy = dissect_file(schema.as_ref(), &bytes)?;
    for line in lines(&bytes, &anatomy) {
        print_line(&line);
    }
    for trouble in &anatomy.trouble {
        print_line(format_args!("problem: {trouble}"));
    }
    Ok(if anatomy.trouble.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(INVARIANT_VIOLATED) })
}

/// Dissects `bytes` as a plain buffer, or as one with a size prefix.
fn dissect_file(schema: Option<&Schema>, bytes: &[u8]) -> Result<Anatomy> {
    let Some(plain) = size_prefix::to_plain(bytes) else { return dissect_plain(schema, bytes) };

    let mut prefixed = dissect_plain(schema, &plain)?;
    if prefixed.trouble.is_empty() {
        size_prefix::restore(&mut prefixed, bytes.len());
        return Ok(prefixed);
    }

    let mut anatomy = dissect_plain(schema, bytes)?;
    if !anatomy.trouble.is_empty() {
        for problem in prefixed.trouble {
            anatomy.trouble.push(format!("read with a size prefix: {problem}"));
        }
    }
    Ok(anatomy)
}

fn dissect_plain(schema: Option<&Schema>, bytes: &[u8]) -> Result<Anatomy> {
    match schema {
        Some(schema) => Ok(dissect(schema, bytes)),
        None => Ok(dissect(&file::builtin_schema(bytes)?, bytes)),
    }
}
