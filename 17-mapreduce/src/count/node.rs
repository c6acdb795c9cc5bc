//! One process of the cluster that `count` starts, and the files through which it receives the input. Provided code.

use anyhow::{Context, Result};
use mapreduce::Roles;
use simnet::lab::Setup;
use simnet::local::child;
use simnet::local::node::Options;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// The arguments of the hidden command `count-node`.
#[derive(clap::Args)]
pub struct Arguments {
    /// The directory with the splits
    directory: PathBuf,
    /// The roles, as JSON
    roles: String,
    /// The node's options, as JSON
    options: Options,
}

/// Runs one node until the parent process stops it.
pub fn run(arguments: Arguments) -> Result<ExitCode> {
    let name = arguments.options.names[arguments.options.me.index()].clone();
    let mut roles: Roles = serde_json::from_str(&arguments.roles).context("the roles are malformed")?;
    // The job has no replicas, so only the store needs the input.
    if &*name == "store" {
        roles = roles.with_input(read_splits(&arguments.directory)?);
    }
    child::play(&roles.cluster(), arguments.options).with_context(|| format!("{name} has failed"))?;
    Ok(ExitCode::SUCCESS)
}

/// Writes each of `splits` to a file in `directory`, and returns their number.
pub fn write_splits(splits: &[&str], directory: &Path) -> Result<usize> {
    for (number, split) in splits.iter().enumerate() {
        let path = split_file(directory, number);
        fs::write(&path, split).with_context(|| format!("could not write {}", path.display()))?;
    }
    Ok(splits.len())
}

fn read_splits(directory: &Path) -> Result<Vec<Arc<str>>> {
    let mut splits = Vec::new();
    for path in (0..).map(|number| split_file(directory, number)).take_while(|path| path.exists()) {
        let text = fs::read_to_string(&path).with_context(|| format!("could not read {}", path.display()))?;
        splits.push(text.into());
    }
    Ok(splits)
}

fn split_file(directory: &Path, number: usize) -> PathBuf {
    directory.join(format!("split-{number}"))
}
