//! `raft inspect`: describes the data directory of a stopped member, and salvages a damaged one. Provided code.

use super::{serve, zookeeper};
use anyhow::{Context, bail, ensure};
use coordination::tree::Tree;
use raft::disk::Image;
use raft::log::{Entry, Position};
use raft::store::Store;
use raft::{Config, Encoded, LIBRARY_PROGRAM};
use serde::de::DeserializeOwned;
use simnet::StateMachine;
use simnet::local::cluster::Inspection;
use simnet::report::print_line;
use simnet::storage::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The record of `src/disk.rs` that holds where the log ended before the member lost part of it.
const LOST_RECORD: &str = "lost";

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
        print_line(describe(&inspection, "the journal"))?;
        if let Some(missing) = describe_discarded(&inspection) {
            print_line(format!("discarded: {missing}"))?;
        }

        if let Some(evidence) = inspection.contradiction()? {
            print_line(format!("contradicted: {evidence}"))?;
        }

        let kept_copy = self.choose_kept_copy(&inspection)?;
        let source = kept_copy.as_ref().unwrap_or(&inspection);

        if let Some(copy) = &self.salvage {
            salvage(source, copy).with_context(|| format!("cannot create {}", copy.display()))?;
            let setting =
                if is_of_library(&inspection) { "`force_new_cluster`" } else { "--force-new-cluster" };
            print_line(format!(
                "copied the intact part to {}; next: start the member on it with {setting}",
                copy.display()
            ))?;
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Describes the copies that repairs have kept. Returns the one with the latest entry, if that is later than the
    /// journal's.
    fn choose_kept_copy(&self, inspection: &Inspection) -> anyhow::Result<Option<Inspection>> {
        let journal_end = usable_end(inspection);
        let mut latest_end = journal_end;
        let mut chosen = None;
        for name in Inspection::kept_copies(&self.directory)? {
            let kept = inspection.read_kept_copy(&name)?;
            print_line(format!("kept copy: {name} has the journal as it was before a repair"))?;
            for line in describe(&kept, "the copy").lines() {
                print_line(format!("  {line}"))?;
            }

            let end = usable_end(&kept);
            if end <= journal_end {
                print_line("  the copy has no later entry than the journal, so --salvage ignores it")?;
            } else if end >= latest_end {
                latest_end = end;
                chosen = Some((name, kept));
            }
        }

        let Some((name, kept)) = chosen else { return Ok(None) };
        print_line(format!("{name} has the latest entry, so --salvage uses it"))?;
        Ok(Some(kept))
    }
}

/// Describes the damage and the log of a journal, which the text calls `name`.
fn describe(inspection: &Inspection, name: &str) -> String {
    let damage = match &inspection.journal.damage {
        Some(damage) => format!("in {name} {damage}"),
        None if describe_discarded(inspection).is_some() => {
            "repaired or disk replaced, and entries are missing".to_string()
        }
        None => "none".to_string(),
    };
    format!("damage: {damage}\nlog: {}", describe_log(inspection))
}

/// Describes the entries that the member has given up after a disk failure, unless a leader has replaced them.
fn describe_discarded(inspection: &Inspection) -> Option<String> {
    let record = inspection.journal.writes.iter().rev().find_map(|write| match write {
        Write::Record { name, value } if name == LOST_RECORD => Some(value),
        _ => None,
    });
    let former_end: Position = decode(record?)?;
    let end = usable_end(inspection)?;
    // A member that starts on an empty disk records the highest position, because it does not know its former log.
    if former_end <= end || former_end.index == u64::MAX {
        return None;
    }
    Some(format!(
        "the entries after index {}, up to (term {}, index {}), which no leader has sent again",
        end.index, former_end.term, former_end.index
    ))
}

/// Returns the end of the log's intact part, if a member could start from that part.
fn usable_end(inspection: &Inspection) -> Option<Position> {
    if inspection.journal.may_lack_checkpoint {
        return None;
    }
    last_entry(inspection, &inspection.journal.writes)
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
        // The entries of the library have the same type for every state machine.
        Some(_) if is_of_library(inspection) => last_entry_of::<Encoded<Store>>(writes),
        Some(_) => None,
        None => last_entry_of::<Store>(writes).or_else(|| last_entry_of::<Tree>(writes)),
    }
}

/// Returns whether [`raft::Replicated`] wrote the directory.
fn is_of_library(inspection: &Inspection) -> bool {
    inspection.program().is_some_and(|program| program.starts_with(LIBRARY_PROGRAM))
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
