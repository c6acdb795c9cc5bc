//! Finds out which commands are in a slot, so that a report can show more than their digest. Provided code.
//!
//! A design reports a value only as `Digest::of(&value)`. That call hashes every [`Command`] in the value,
//! whatever its type is. So this module calls [`Design::slot`], and records the commands that are hashed
//! meanwhile. The result is used only in the text of reports.

use crate::interface::{Design, Digest, Slot};
use crate::node::Observed;
use crate::store::Command;
use simnet::text::truncate;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The maximum length of a label, in characters.
const MAX_LABEL: usize = 90;

thread_local! {
    /// The commands that have been hashed during the current call of [`label`], or `None` outside of it.
    static HASHED: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// Records that `command` is being hashed.
pub(crate) fn record(command: &Command) {
    HASHED.with_borrow_mut(|hashed| {
        if let Some(hashed) = hashed {
            hashed.push(describe(command));
        }
    });
}

/// Formats a command, as diagrams do: `Put(key=k1 value=c1.2;)`.
pub(crate) fn describe(command: &Command) -> String {
    match command {
        Command::Get { key } => format!("Get(key={key})"),
        Command::Put { key, value } => format!("Put(key={key} value={value})"),
        Command::Append { key, suffix } => format!("Append(key={key} suffix={suffix})"),
    }
}

/// Ends the recording when it is dropped, also if `slot` panics.
struct Recording;

impl Drop for Recording {
    fn drop(&mut self) {
        HASHED.set(None);
    }
}

/// Returns the commands in a slot of `server`, in parentheses after a space. The result is empty if the value has
/// no command, or if the design has computed its digest earlier.
pub(crate) fn label<D: Design>(server: &Observed<D>, index: u64) -> String {
    let _recording = Recording;
    HASHED.set(Some(Vec::new()));
    server.slot(index);

    let commands = HASHED.take().unwrap_or_default();
    if commands.is_empty() {
        return String::new();
    }
    format!(" ({})", truncate(&commands.join(", "), MAX_LABEL))
}

/// The label of each value that a run has had, so that a report can also name a value that has been replaced.
#[derive(Clone, Debug, Default)]
pub(crate) struct Labels(BTreeMap<Digest, Arc<str>>);

impl Labels {
    /// Remembers the label of `value`, if that is the value in the slot `index` of `server`.
    pub fn learn<D: Design>(&mut self, value: Digest, server: &Observed<D>, index: u64) {
        if !self.0.contains_key(&value) && server.slot(index).value() == Some(value) {
            self.0.insert(value, label(server, index).into());
        }
    }

    /// Formats a value, as in `#3676294340 (Put(key=k1 value=c1.2;))`.
    pub fn value(&self, value: Digest) -> String {
        format!("{value}{}", self.label_of(Some(value)))
    }

    /// Formats a slot, followed by the label of its value.
    pub fn slot(&self, slot: Slot) -> String {
        format!("{slot}{}", self.label_of(slot.value()))
    }

    fn label_of(&self, value: Option<Digest>) -> &str {
        let Some(value) = value else { return "" };
        match self.0.get(&value) {
            Some(label) => label.as_ref(),
            None => "",
        }
    }
}

/// Labels do not affect any verdict, so the model checker must not distinguish states by them.
impl PartialEq for Labels {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for Labels {}

impl Hash for Labels {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}
