//! Compares what a history reads with what it writes, to tell a mistake of the recorder from one of the system.

use super::{HistoryKind, fields};
use crate::history::Outcome;
use crate::jepsen::{Call, Datum, Event, LineError};
use std::collections::{BTreeMap, BTreeSet};

/// If this many reads miss a completed write, and no read finds anything, the results were probably not recorded.
const MAX_EMPTY_READS: usize = 10;

/// One value that an operation has read or written.
pub(super) struct KeyValue<'a> {
    pub(super) call: &'a Call,
    /// `nil` in the history of a single register.
    pub(super) key: Datum,
    /// For a read of a list, its last element, or `nil` if it is empty.
    pub(super) value: Datum,
}

impl KeyValue<'_> {
    fn is_from(&self, function: &str) -> bool {
        self.call.invocation.function.name() == Some(function)
    }

    fn last_event(&self) -> &Event {
        self.call.completion.as_ref().unwrap_or(&self.call.invocation)
    }
}

/// The values of a history, in the order of the invocations.
#[derive(Default)]
pub(super) struct Values<'a> {
    /// What successful operations have found.
    pub(super) reads: Vec<KeyValue<'a>>,
    /// What operations have tried to write, with any outcome.
    pub(super) writes: Vec<KeyValue<'a>>,
}

/// Returns a text that `1`, `1.0` and `"1"` have in common, and likewise `:x` and `"x"`.
fn without_type(value: &Datum) -> String {
    match value {
        Datum::String(text) | Datum::Keyword(text) => text.to_string(),
        Datum::Literal(text) => text.trim_end_matches(".0").to_string(),
        _ => value.to_string(),
    }
}

impl Values<'_> {
    /// Rejects a history whose results are in an unknown field, or which spells a key in two ways.
    pub(super) fn reject_misspellings(&self) -> Result<(), LineError> {
        if self.results().all(|read| read.value == Datum::Nil) {
            let mut events = self.results().map(KeyValue::last_event);
            if let Some(event) = events.find(|event| fields::misnamed_value(event).is_some()) {
                return Err(fields::missing_value(event));
            }
        }

        let mut keys = BTreeSet::new();
        let mut spellings = BTreeMap::new();
        for KeyValue { call, key, .. } in self.writes.iter().chain(&self.reads) {
            if keys.insert(key)
                && let Some(other) = spellings.insert(without_type(key), key)
            {
                return Err(call.invocation.reject(format!(
                    "the keys {} and {} differ only in their types; record each key in one way",
                    key.excerpt(),
                    other.excerpt()
                )));
            }
        }
        Ok(())
    }

    /// Returns the reads whose values come from the system. A `cas` only confirms a value of the client.
    fn results(&self) -> impl Iterator<Item = &KeyValue<'_>> + Clone {
        self.reads.iter().filter(|read| !read.is_from("cas"))
    }

    /// Returns why a history without a violation shows nothing, if that is so.
    pub(super) fn missing_evidence(&self) -> Option<String> {
        if self.reads.iter().any(|read| read.value != Datum::Nil) {
            return None;
        }
        if self.reads.is_empty() && self.writes.is_empty() {
            return Some("no operation reads or writes a value, so there is nothing to check".to_string());
        }
        if !self.writes.is_empty()
            && self.writes.iter().all(|write| write.value == Datum::Nil && !write.is_from("delete"))
        {
            return Some(
                "every value is nil, so no read can be wrong; record what is written and read".to_string(),
            );
        }
        let late_reads = self.reads.len() - self.early_reads().len();
        let has_deletes = self.writes.iter().any(|write| write.value == Datum::Nil);
        if late_reads >= MAX_EMPTY_READS && !has_deletes {
            return Some(format!(
                "no read returned a value, although {late_reads} reads follow a write to their key; record the \
                 results in the events of the type ok"
            ));
        }
        None
    }

    /// Returns the reads that were invoked before any write to their key had succeeded.
    fn early_reads(&self) -> Vec<&KeyValue<'_>> {
        let mut first_writes = BTreeMap::new();
        for write in &self.writes {
            if let Some(completion) = write.call.success() {
                let first = first_writes.entry(&write.key).or_insert(completion.index);
                *first = completion.index.min(*first);
            }
        }
        let reads = self.reads.iter();
        reads
            .filter(|read| first_writes.get(&read.key).is_none_or(|&at| read.call.invocation.index <= at))
            .collect()
    }

    /// Returns the first attempt to write each value to each key.
    fn first_attempts(&self) -> BTreeMap<(&Datum, &Datum), &Call> {
        let mut attempts = BTreeMap::new();
        for write in &self.writes {
            attempts.entry((&write.key, &write.value)).or_insert(write.call);
        }
        attempts
    }

    /// Describes the problem if reads never return a written value, but do return one with another type.
    pub(super) fn type_mismatch(&self) -> Option<String> {
        let written: BTreeSet<&Datum> = self.writes.iter().map(|write| &write.value).collect();
        let mut results = self.results().filter(|read| read.value != Datum::Nil);
        if results.clone().any(|read| written.contains(&read.value)) {
            return None;
        }
        let spellings: BTreeMap<_, _> =
            written.into_iter().map(|value| (without_type(value), value)).collect();
        results.find_map(|read| {
            let written = spellings.get(&without_type(&read.value))?;
            Some(format!(
                "line {} reads {}, but {} was written; record values with the same type in reads and writes",
                read.last_event().line,
                read.value.excerpt(),
                written.excerpt()
            ))
        })
    }

    /// Suggests `--initial` if the registers seem to start with another value than `nil`.
    pub(super) fn initial_advice(&self, kind: HistoryKind) -> Option<String> {
        let early_reads = self.early_reads();
        if early_reads.iter().any(|read| read.value == Datum::Nil) {
            return None;
        }
        let attempts = self.first_attempts();
        let read = early_reads.into_iter().find(|read| {
            let writer = attempts.get(&(&read.key, &read.value));
            writer.is_none_or(|writer| writer.invocation.index > read.last_event().index)
        })?;
        // Transactions must not write the initial value.
        if kind.has_transactions() && self.writes.iter().any(|write| write.value == read.value) {
            return None;
        }
        Some(format!(
            "line {} finds {} before any operation has written it; if registers start with that value, pass --initial {}",
            read.last_event().line,
            read.value.excerpt(),
            simnet::text::quoted(&read.value.to_string())
        ))
    }

    /// Suggests the type `info` if a write has timed out, is recorded as failed, and its value was read.
    pub(super) fn timeout_advice(&self) -> Option<String> {
        let read: BTreeSet<_> = self.reads.iter().map(|read| (&read.key, &read.value)).collect();
        let write = self.writes.iter().find(|write| {
            write.call.outcome == Outcome::Failed
                && fields::is_timeout(&write.last_event().error)
                && read.contains(&(&write.key, &write.value))
        })?;
        let line = write.last_event().line;
        Some(format!(
            "line {line} records a timeout as fail; if that write may have taken effect, use the type info"
        ))
    }
}
