//! The [labels](crate::Message::label) of a trace's messages and outputs.

use crate::explain::trace::{Event, Trace};
use crate::judge::panics;
use crate::text;
use std::borrow::Cow;

/// A longer label would not even fit the several lines that a failure's diagram gives a message.
const MAX_LABEL_CHARS: usize = 400;

impl Trace {
    /// Asks `label_of` for the label of each event.
    #[doc(hidden)]
    #[must_use]
    pub fn with_labels(mut self, label_of: &dyn Fn(&Event) -> Option<String>) -> Self {
        for event in &mut self.events {
            event.label = checked_label(&|| label_of(event));
        }
        self
    }

    /// Returns the trace to draw, in which each label replaces the body of its event.
    #[doc(hidden)]
    pub fn for_diagram(&self) -> Cow<'_, Trace> {
        if self.events.iter().all(|event| event.label.is_none()) {
            return Cow::Borrowed(self);
        }
        let mut trace = self.clone();
        for event in &mut trace.events {
            match event.label.take() {
                Some(label) if label.is_empty() => event.body = None,
                Some(label) => event.body = Some(label.into()),
                None => {}
            }
        }
        Cow::Owned(trace)
    }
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
