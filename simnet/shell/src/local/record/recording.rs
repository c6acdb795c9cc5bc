//! Trace files of real processes. Each incarnation of each node writes its own file as it runs.
//!
//! A node writes each event to the file before any effect of that event leaves the node. A process can
//! therefore be killed at any moment, and every received message still has its send recorded in some file.
//! Only a crash of the whole machine can lose events.

use super::merge::merge_owned;
use simnet_core::record::MAX_NODES_WITH_CLOCKS;
use simnet_core::trace::{Event, Header, Name, ReadError, Trace, line};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

/// A trace file that is being written.
#[derive(Debug)]
pub struct Recording {
    file: File,
    seq: u64,
}

impl Recording {
    /// Creates the trace file for one incarnation of `node` in `folder`.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub fn begin(folder: &Path, node: &Name, incarnation: u64, header: &Header) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let mut file = File::create(folder.join(format!("{node}.{incarnation}.jsonl")))?;
        file.write_all(line(header).as_bytes())?;
        Ok(Recording { file, seq: 0 })
    }

    /// Appends `events` with a single write. As in the simulation, events of large clusters are stored
    /// without their vector clocks.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn add(&mut self, events: Vec<Event>) -> io::Result<()> {
        let mut lines = String::new();
        for mut event in events {
            event.seq = self.seq;
            self.seq += 1;
            if event.clock.as_ref().is_some_and(|clock| clock.len() > MAX_NODES_WITH_CLOCKS) {
                event.clock = None;
            }
            lines += &line(&event);
        }
        self.file.write_all(lines.as_bytes())
    }
}

/// Reads and merges all trace files in `folder`, or returns `None` if there are none. `dead` lists the nodes
/// that were killed and not restarted.
///
/// # Errors
/// Fails if a file is unreadable or malformed. An incomplete last line, as left by a killed process, is
/// skipped.
pub fn collect(folder: &Path, dead: &[Name]) -> Result<Option<Trace>, ReadError> {
    let mut incarnations = Vec::new();
    let entries = match fs::read_dir(folder) {
        // The directory does not exist until a node starts recording.
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        entries => entries?,
    };
    for entry in entries {
        let path = entry?.path();
        let parts: Vec<&str> =
            path.file_name().and_then(|name| name.to_str()).unwrap_or("").split('.').collect();
        if let [node, incarnation, "jsonl"] = parts[..]
            && let Ok(incarnation) = incarnation.parse::<u64>()
        {
            incarnations.push((node.to_string(), incarnation, path));
        }
    }
    incarnations.sort();
    let mut traces = Vec::new();
    for (_, _, path) in &incarnations {
        match read(path) {
            // The node was killed before it finished writing the header, so it had sent no messages.
            Err(ReadError::Empty) => {}
            trace => traces.push(trace?),
        }
    }
    Ok(merge_owned(traces, dead))
}

/// Reads a trace file, without its last line if that is incomplete.
fn read(path: &Path) -> Result<Trace, ReadError> {
    let bytes = fs::read(path)?;
    let end = match bytes.iter().rposition(|byte| *byte == b'\n') {
        Some(last_newline) => last_newline + 1,
        None => 0,
    };
    Trace::read(&bytes[..end])
}
