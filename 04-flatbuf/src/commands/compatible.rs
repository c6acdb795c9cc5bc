//! `flatbuf compatible`: lists the breaking changes between two versions of a schema. Provided code.

use super::file;
use anyhow::Result;
use clap::Args;
use flatbuf::evolution::compatibility::{Change, changes};
use simnet::report::INVARIANT_VIOLATED;
use simnet::text::print_line;
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `flatbuf compatible`.
#[derive(Args)]
pub struct Arguments {
    /// The current schema, as written by `flatc --binary --schema`.
    old: PathBuf,
    /// The proposed schema, in the same format.
    new: PathBuf,
}

/// Prints each change. The exit status is 1 if any change is breaking.
pub fn compatible(arguments: &Arguments) -> Result<ExitCode> {
    let found = changes(&file::schema(&arguments.old)?, &file::schema(&arguments.new)?);
    for change in &found {
        print_line(format_args!("{}: {change}", if change.breaks() { "breaking" } else { "note" }));
    }
    if found.iter().any(Change::breaks) {
        return Ok(ExitCode::from(INVARIANT_VIOLATED));
    }
    print_line("compatible: programs with either schema can read buffers written with the other");
    print_line(
        "not compared: defaults of strings and vectors, which binary schemas omit (flatc --conform compares them)",
    );
    Ok(ExitCode::SUCCESS)
}
