//! The **notes** of a run: the ways in which it differs from its experiment file, such as a fault that its world
//! cannot inject.
//!
//! **Invariant:** every such difference is a note, and never only a printed line. A world supplies its own through
//! `World::notes`.
//!
//! The run's JSON report lists them, so that a study can show them beside its results. A study merges equal
//! notes, so a note's text must not depend on the seed, except for the details at its end, such as the nodes that it
//! concerns.

use simnet_core::text::warn;

/// The notes of one run, without duplicates.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notes {
    pub all: Vec<String>,
    /// The faults that the nodes of a live run have applied, but that have affected no message.
    pub idle_faults: Vec<String>,
    /// Whether notes are only recorded. By default, each is also printed as a warning when it is added.
    pub is_quiet: bool,
}

impl Notes {
    pub fn add(&mut self, note: impl Into<String>) {
        let note = note.into();
        if self.all.contains(&note) {
            return;
        }
        if !self.is_quiet {
            warn(format_args!("warning: {note}"));
        }
        self.all.push(note);
    }

    pub fn add_all(&mut self, notes: impl IntoIterator<Item = String>) {
        for note in notes {
            self.add(note);
        }
    }

    /// Records that the run ended before `what`, a fault or a link cut, was due.
    pub fn add_too_late(&mut self, what: &str) {
        self.add(format!("skipping {what}, because the run ended before that time"));
    }
}

/// Returns the details of a note that name its `nodes`.
#[cfg(feature = "lab")]
pub(crate) fn concerning<'a>(nodes: impl IntoIterator<Item = &'a str>) -> String {
    const MAX_NAMED: usize = 3;
    let mut nodes = nodes.into_iter();
    let named: Vec<&str> = nodes.by_ref().take(MAX_NAMED).collect();
    match nodes.count() {
        0 => format!("; this concerns {}", named.join(", ")),
        more => format!("; this concerns {} and {more} more", named.join(", ")),
    }
}
