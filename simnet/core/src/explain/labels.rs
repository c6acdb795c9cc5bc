//! The [labels](crate::Message::label) of a trace's messages and outputs.
//!
//! In memory, they are kept beside the [`Trace`]. In its file, a `send` or `output` event has the optional key `label`.

use crate::explain::trace::{Event, ReadError, Trace};
use crate::judge::panics;
use crate::text;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};
use std::path::Path;

/// A longer label would not even fit the several lines that a failure's diagram gives a message.
const MAX_LABEL_CHARS: usize = 400;

/// The labels of a trace, by the `seq` of their events.
pub(crate) type Labels = BTreeMap<u64, String>;

/// A trace with its labels.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub struct LabeledTrace {
    pub trace: Trace,
    pub(crate) labels: Labels,
}

impl LabeledTrace {
    /// Asks `label_of` for the label of each event.
    pub fn new(trace: Trace, label_of: &dyn Fn(&Event) -> Option<String>) -> Self {
        let mut labels = Labels::new();
        for event in &trace.events {
            if let Some(label) = checked_label(&|| label_of(event)) {
                labels.insert(event.seq, label);
            }
        }
        LabeledTrace { trace, labels }
    }

    /// Returns the label of one of the trace's events.
    pub fn label(&self, event: &Event) -> Option<&str> {
        self.labels.get(&event.seq).map(String::as_str)
    }

    /// Returns the trace to draw, in which each label replaces the body of its event.
    pub fn for_diagram(&self) -> Cow<'_, Trace> {
        with_labels_as_bodies(&self.trace, &self.labels)
    }

    /// Like [`Trace::read`], but keeps the labels.
    pub fn read(from: &mut dyn BufRead) -> Result<Self, ReadError> {
        #[derive(Deserialize)]
        struct Line {
            label: Option<String>,
        }

        let mut labels = Labels::new();
        let trace = Trace::parse(from, &mut |line| {
            let event: Event = serde_json::from_str(line)?;
            if let Line { label: Some(label) } = serde_json::from_str(line)? {
                labels.insert(event.seq, label);
            }
            Ok(event)
        })?;
        Ok(LabeledTrace { trace, labels })
    }

    /// Like [`Trace::write`], but with the labels.
    pub fn write(&self, to: &mut dyn Write) -> io::Result<()> {
        #[derive(Serialize)]
        struct Line<'a> {
            #[serde(flatten)]
            event: &'a Event,
            #[serde(skip_serializing_if = "Option::is_none")]
            label: Option<&'a str>,
        }

        serde_json::to_writer(&mut *to, &self.trace.header)?;
        to.write_all(b"\n")?;
        for event in &self.trace.events {
            serde_json::to_writer(&mut *to, &Line { event, label: self.label(event) })?;
            to.write_all(b"\n")?;
        }
        to.flush()
    }

    /// Writes the file at `path`, creating parent directories as needed.
    pub fn save(&self, path: &Path) -> io::Result<()> {
        text::write(path, |to| self.write(to))
    }
}

pub(super) fn with_labels_as_bodies<'a>(trace: &'a Trace, labels: &Labels) -> Cow<'a, Trace> {
    if labels.is_empty() {
        return Cow::Borrowed(trace);
    }
    let mut trace = trace.clone();
    for event in &mut trace.events {
        match labels.get(&event.seq) {
            Some(label) if label.is_empty() => event.body = None,
            Some(label) => event.body = Some(label.as_str().into()),
            None => {}
        }
    }
    Cow::Owned(trace)
}

/// Calls a protocol's `label` function, and returns its result as one bounded line that a scenario can contain.
/// Returns `None` if the function panics, as a student's decoder may.
#[doc(hidden)]
pub fn checked_label(label: &dyn Fn() -> Option<String>) -> Option<String> {
    panics::install_hook();
    let label = panics::quietly(label).ok()??;
    // In a scenario, "# " would start a comment.
    let line = label.replace(text::is_unprintable, " ").replace("# ", "#· ");
    Some(text::truncate(line.trim(), MAX_LABEL_CHARS))
}
