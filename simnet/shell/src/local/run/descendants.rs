//! Finds the processes of a wrapper's program that have left its process group, such as PostgreSQL's workers. They are
//! found through their parents in Linux's `/proc`, so a daemon is not, and other systems have none.

use super::world::{ProcessSignal, signal};
use std::fs;

/// Bounds a pause, because another user's process cannot be stopped and may keep forking.
const MAX_SEARCHES: usize = 100;

/// The descendants of a program outside its group, with parents before their children. They are killed when this value
/// is dropped, because nothing can find them once their parents have exited.
#[derive(Default)]
pub(crate) struct Descendants(Vec<Process>);

struct Process {
    id: u32,
    parent: u32,
    group: u32,
    /// Distinguishes this process from a later one with the same ID.
    start_time: u64,
}

impl Descendants {
    /// Sends `kind` to the descendants of `group` that are not known yet, and returns whether it has reached any.
    /// `program` is the process that the wrapper has started in that group.
    pub fn signal_new(&mut self, group: u32, program: Option<u32>, kind: ProcessSignal) -> bool {
        let known = self.0.len();
        for process in outside_of(group, program) {
            if !self.0.iter().any(|other| other.is(&process)) && signal(process.id, kind).is_ok() {
                self.0.push(process);
            }
        }
        self.0.len() > known
    }

    /// Pauses the descendants of a paused `group`.
    pub fn pause(&mut self, group: u32, program: Option<u32>) {
        // A process may have forked between the search and its signal.
        for _ in 0..MAX_SEARCHES {
            if !self.signal_new(group, program, ProcessSignal::Stop) {
                return;
            }
        }
    }

    /// Sends `kind` to the known processes that still exist, and forgets them.
    pub fn release(&mut self, kind: ProcessSignal) {
        for process in self.0.drain(..).rev() {
            if Process::read(process.id).is_some_and(|current| current.is(&process)) {
                let _ = signal(process.id, kind);
            }
        }
    }
}

impl Drop for Descendants {
    fn drop(&mut self) {
        self.release(ProcessSignal::Kill);
    }
}

impl Process {
    /// Reads the fields that proc_pid_stat(5) describes, unless the process is gone.
    fn read(id: u32) -> Option<Self> {
        let bytes = fs::read(format!("/proc/{id}/stat")).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        let (_id_and_name, rest) = text.rsplit_once(") ")?;
        let fields: Vec<&str> = rest.split(' ').collect();
        Some(Process {
            id,
            parent: fields.get(1)?.parse().ok()?,
            group: fields.get(2)?.parse().ok()?,
            start_time: fields.get(19)?.parse().ok()?,
        })
    }

    fn is(&self, other: &Process) -> bool {
        self.id == other.id && self.start_time == other.start_time
    }
}

fn all_processes() -> Vec<Process> {
    // The IDs in the `/proc` of another PID namespace would lead to unrelated processes.
    if fs::read_link("/proc/self").ok() != Some(std::process::id().to_string().into()) {
        return Vec::new();
    }
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| Process::read(entry.file_name().to_str()?.parse().ok()?)).collect()
}

/// Returns the processes outside `group` that descend from its members, or from `program`, which may have left it too.
fn outside_of(group: u32, program: Option<u32>) -> Vec<Process> {
    let wrapper = Process::read(group).map(|leader| leader.parent);
    let (mut found, mut others): (Vec<Process>, Vec<Process>) =
        all_processes().into_iter().partition(|process| {
            process.group == group || (Some(process.id) == program && Some(process.parent) == wrapper)
        });

    let mut next = 0;
    while let Some(&Process { id, .. }) = found.get(next) {
        found.extend(others.extract_if(.., |other| other.parent == id));
        next += 1;
    }
    found.retain(|process| process.group != group);
    found
}
