//! `raft inspect`: describes the data directory of a stopped member, and salvages a damaged one. Provided code.

use super::{serve, zookeeper};
use anyhow::{Context, bail, ensure};
use coordination::tree::Tree;
use raft::Config;
use raft::disk::Image;
use raft::log::{Entry, Position};
use raft::store::Store;
use serde::de::DeserializeOwned;
use simnet::StateMachine;
use simnet::local::cluster::Inspection;
use simnet::report::print_line;
use simnet::storage::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Print the cluster, the last entry and any damage of a stopped member's data directory.
#[derive(clap::Args, Clone, Debug)]
pub struct Inspect {
    /// The data directory of one member, such as raft-data/m1. It is never changed
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Copy everything before the damage to this new directory, from which you can force a new cluster
    #[arg(long, value_name = "COPY")]
    salvage: Option<PathBuf>,
}

impl Inspect {
    /// Prints the description, and creates the copy if one is requested.
    ///
    /// # Errors
    /// Fails if the directory cannot be read or cannot be salvaged.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let inspection = Inspection::read(&self.directory)?;
        print_line(inspection.describe_cluster())?;
        match &inspection.journal.damage {
            Some(damage) => print_line(format!("damage: in the journal {damage}"))?,
            None => print_line("damage: none")?,
        }
        print_line(format!("log: {}", describe_log(&inspection)))?;

        if let Some(copy) = &self.salvage {
            salvage(&inspection, copy).with_context(|| format!("cannot create {}", copy.display()))?;
            print_line(format!(
                "copied the intact part to {}; next: start the member on it with --force-new-cluster",
                copy.display()
            ))?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Describes where the intact part of the log ends, and what is lost after it.
fn describe_log(inspection: &Inspection) -> String {
    let journal = &inspection.journal;
    if journal.may_lack_checkpoint {
        return "unusable, because the damage includes the snapshot or precedes it".to_string();
    }
    let Some(Position { term, index }) = last_entry(inspection, &journal.writes) else {
        return "unknown, because another program wrote it".to_string();
    };
    let intact = match index {
        0 => "no entry".to_string(),
        _ => format!("last entry (term {term}, index {index})"),
    };
    if journal.damage.is_none() {
        return intact;
    }

    let end = match last_entry(inspection, &journal.later_writes) {
        Some(Position { term, index: index @ 1.. }) => format!("at least up to (term {term}, index {index})"),
        _ => "whose number is unknown".to_string(),
    };
    format!("{intact} before the damage\nlost: all entries written after index {index}, {end}")
}

fn salvage(inspection: &Inspection, copy: &Path) -> anyhow::Result<()> {
    const ADVICE: &str = "next: use another member's directory, or a backup";
    let journal = &inspection.journal;
    ensure!(journal.damage.is_some(), "the journal is not damaged; next: use the directory as it is");
    ensure!(!journal.may_lack_checkpoint, "the snapshot would be lost, and all data with it; {ADVICE}");
    match last_entry(inspection, &journal.writes) {
        None => bail!("only `raft serve` and `raft coordination` can force a new cluster; {ADVICE}"),
        Some(Position { index: 0, .. }) => bail!("no entry precedes the damage; {ADVICE}"),
        Some(_) => Ok(inspection.copy_intact_prefix(copy)?),
    }
}

/// Returns the position at which the log ends after `writes`, or `None` if they are those of another program.
fn last_entry(inspection: &Inspection, writes: &[Write]) -> Option<Position> {
    match inspection.program() {
        Some(serve::PROGRAM) => last_entry_of::<Store>(writes),
        Some(zookeeper::PROGRAM) => last_entry_of::<Tree>(writes),
        Some(_) => None,
        None => last_entry_of::<Store>(writes).or_else(|| last_entry_of::<Tree>(writes)),
    }
}

/// Decodes `writes` in the formats of `src/disk.rs`.
fn last_entry_of<S: StateMachine>(writes: &[Write]) -> Option<Position> {
    let mut last = Position::default();
    for write in writes {
        match write {
            Write::Record { .. } => {}
            Write::Append { entry } => {
                let (index, entry): (u64, Entry<S>) = decode(entry)?;
                last = Position { term: entry.term, index };
            }
            Write::Checkpoint { state } => {
                let (base, _, _, entries): (Position, Config, Image, Vec<Entry<S>>) = decode(state)?;
                last = match entries.last() {
                    Some(entry) => Position { term: entry.term, index: base.index + entries.len() as u64 },
                    None => base,
                };
            }
        }
    }
    Some(last)
}

/// Decodes a value that takes up all of `bytes`.
fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Some(value),
        _ => None,
    }
}
