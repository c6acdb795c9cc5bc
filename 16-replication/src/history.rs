//! Operations and histories. Provided code.
//!
//! A **history** lists the operations that clients invoked on a store, with their results and times. In this
//! lab it is a slice of [`Operation`]s, in any order.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

/// The name of one register of the store, such as `'x'`.
pub type Key = char;

/// The contents of a register.
pub type Value = u64;

/// The value of every key before its first write.
pub const INITIAL: Value = 0;

/// Whether an operation reads or writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// The operation returned its value.
    Read,
    /// The operation stores its value.
    Write,
}

/// One read or write, as its client observed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Operation {
    /// The number of the client. Each operation of a session starts after the previous one has ended.
    pub session: u32,
    /// Whether the operation reads or writes.
    pub kind: Kind,
    /// The key that was read or written.
    pub key: Key,
    /// The value that a read returned, or that a write stores.
    pub value: Value,
    /// The time of the invocation.
    pub start: u64,
    /// The time of the response, which is not before `start`. It is `None` for a **pending** write, whose
    /// client received no response. A read without a response has no result, so histories omit it.
    pub end: Option<u64>,
}

impl Operation {
    /// Creates a read of `key` that returned `value`. It was invoked at `time.start`, and ended at
    /// `time.end`.
    pub fn read(session: u32, key: Key, value: Value, time: Range<u64>) -> Self {
        Operation { session, kind: Kind::Read, key, value, start: time.start, end: Some(time.end) }
    }

    /// Creates a write of `value` to `key`. It was invoked at `time.start`, and ended at `time.end`.
    pub fn write(session: u32, key: Key, value: Value, time: Range<u64>) -> Self {
        Operation { session, kind: Kind::Write, key, value, start: time.start, end: Some(time.end) }
    }

    /// Creates a write that was invoked at `start`, and has no response.
    pub fn pending_write(session: u32, key: Key, value: Value, start: u64) -> Self {
        Operation { session, kind: Kind::Write, key, value, start, end: None }
    }

    /// Returns the operation in the handout's notation, as in `w(x,1)` or `r(x)=1`.
    fn label(&self) -> String {
        match self.kind {
            Kind::Read => format!("r({})={}", self.key, self.value),
            Kind::Write => format!("w({},{})", self.key, self.value),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}'s {}", self.session, self.label())
    }
}

/// Draws `history` with one row per session. Time flows to the right, and is not to scale.
///
/// ```
/// use replication::history::{Operation, draw};
///
/// let history = [Operation::pending_write(1, 'x', 1, 0), Operation::read(2, 'x', 1, 5..9)];
/// assert_eq!(draw(&history), "c1  ├─── w(x,1) ────···\nc2    ├─ r(x)=1 ─┤");
/// ```
pub fn draw(history: &[Operation]) -> String {
    let mut bars = layout(history);
    bars.sort_by_key(|bar| (bar.operation.session, bar.left));

    let mut rows: Vec<Row> = Vec::new();
    for bar in bars {
        let session = bar.operation.session;
        // The operations that follow a pending write of the same client need a row of their own.
        if rows.last().is_none_or(|row| row.session != session || row.width() > bar.left) {
            rows.push(Row { session, text: String::new() });
        }
        let row = rows.last_mut().expect("there is a row for this session");
        row.text += &" ".repeat(bar.left - row.width());
        row.text += &bar.text();
    }

    let lines: Vec<String> = rows.iter().map(|row| format!("c{:<2} {}", row.session, row.text)).collect();
    lines.join("\n")
}

/// The number of columns between two consecutive times.
const GAP: usize = 2;

/// One line of a drawing.
struct Row {
    session: u32,
    text: String,
}

impl Row {
    fn width(&self) -> usize {
        self.text.chars().count()
    }
}

/// An operation, and the columns of its two ends.
struct Bar {
    operation: Operation,
    left: usize,
    right: usize,
}

impl Bar {
    fn text(&self) -> String {
        let label = format!(" {} ", self.operation.label());
        let width = self.right - self.left - 1;
        let ending = if self.operation.end.is_some() { "┤" } else { "─···" };
        format!("├{label:─^width$}{ending}")
    }
}

/// Assigns columns that keep the order of all times, and leave room for each label.
fn layout(history: &[Operation]) -> Vec<Bar> {
    const START: u8 = 0;
    const END: u8 = 1;
    let mut events = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        events.push((operation.start, START, index));
        events.push((operation.end.unwrap_or(u64::MAX), END, index));
    }
    // At equal times, starts come first, so that such operations are drawn as overlapping.
    events.sort_unstable();

    let mut bars: BTreeMap<usize, Bar> = BTreeMap::new();
    let mut column = 0;
    for (_, _, index) in events {
        let operation = history[index];
        if let Some(bar) = bars.get_mut(&index) {
            // The operation already has a bar, so this event is its end.
            let min_width = format!("├─ {} ─", operation.label()).chars().count();
            column = column.max(bar.left + min_width);
            bar.right = column;
        } else {
            bars.insert(index, Bar { operation, left: column, right: column });
        }
        column += GAP;
    }
    bars.into_values().collect()
}
