//! One process of a job's cluster, and the files through which it receives the input. Provided code.
//!
//! A node runs the same program with the same arguments as the user's command, so that it has the same functions.
//! An environment variable tells it that it is a node.

use super::input::Split;
use crate::code::{FileJob, Piece};
use crate::functions::Functions;
use crate::roles::Roles;
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use simnet::lab::Setup;
use simnet::local::child;
use simnet::local::node::Options;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::{env, fs};
use tokio::process::Command;

/// The environment variable that holds a node's [`Assignment`], as JSON.
const VARIABLE: &str = "MAPREDUCE_NODE";
/// The file that holds the pieces of all splits, as JSON.
const PIECES_FILE: &str = "pieces.json";

/// What a process needs to know to run as one node.
#[derive(Serialize, Deserialize)]
pub struct Assignment {
    /// The directory with the splits.
    pub directory: PathBuf,
    pub roles: Roles,
    pub options: Options,
}

impl Assignment {
    /// Returns the assignment of this process, if it is a node.
    pub fn of_this_process() -> Result<Option<Self>> {
        let Ok(json) = env::var(VARIABLE) else { return Ok(None) };
        serde_json::from_str(&json).with_context(|| format!("{VARIABLE} is malformed; next: unset it"))
    }

    /// Returns the command that starts the node.
    pub fn command(&self) -> Result<Command> {
        let program = env::current_exe().context("could not determine the path of this program")?;
        let mut command = Command::new(program);
        command.args(env::args_os().skip(1)).env(VARIABLE, serde_json::to_string(self)?);
        Ok(command)
    }

    /// Runs the node until the parent process stops it. Without `functions`, the job counts words.
    pub fn run(self, functions: Option<Box<dyn Functions>>, files: Vec<String>) -> Result<ExitCode> {
        let Assignment { directory, mut roles, options } = self;
        let name = options.names[options.me.index()].clone();
        // The job has no replicas, so only the store needs the input.
        if &*name == "store" {
            roles = roles.with_input(read_splits(&directory)?);
        }
        if let Some(functions) = functions {
            let pieces = serde_json::from_str(&read(&directory.join(PIECES_FILE))?)?;
            roles.file_job = Some(Arc::new(FileJob { functions, files, pieces }));
        }
        child::play(&roles.cluster(), options).with_context(|| format!("{name} has failed"))?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Writes each of `splits` to a file in `directory`.
pub fn write_splits(splits: &[Split], directory: &Path) -> Result<()> {
    for (number, split) in splits.iter().enumerate() {
        write(&split_file(directory, number), &split.text)?;
    }
    let pieces: Vec<&[Piece]> = splits.iter().map(|split| &split.pieces[..]).collect();
    write(&directory.join(PIECES_FILE), &serde_json::to_string(&pieces)?)
}

fn read_splits(directory: &Path) -> Result<Vec<Arc<str>>> {
    let mut splits = Vec::new();
    for path in (0..).map(|number| split_file(directory, number)).take_while(|path| path.exists()) {
        splits.push(read(&path)?.into());
    }
    Ok(splits)
}

fn split_file(directory: &Path, number: usize) -> PathBuf {
    directory.join(format!("split-{number}"))
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("could not read {}", path.display()))
}

fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).with_context(|| format!("could not write {}", path.display()))
}
