//! The rows of a run's log, one for each request or expected delivery.

use super::csv;
use anyhow::Context;
use serde::{Deserialize, Serialize};
use simnet_core::{Name, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::Path;

/// The columns of a saved log.
pub const LOG_COLUMNS: [&str; 7] =
    ["kind", "node", "receiver", "start_us", "end_us", "latency_us", "outcome"];

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The request has done its job, or the message was delivered.
    Ok,
    /// It was refused or got a wrong answer, or its receiver has stopped waiting for it. A failed write may still have been applied.
    Failed,
    /// Its receiver is still waiting for it.
    Pending,
    /// The delivery was not owed, for example because the receiver was not running.
    Skipped,
}

/// The number of operations with each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are the variants of `Status`")]
pub struct Counts {
    pub ok: u64,
    pub failed: u64,
    pub pending: u64,
    pub skipped: u64,
}

/// A kind of operation in one [`Log`]. Its name is that of its latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kind(pub(super) u16);

/// Identifies a row of one [`Log`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowId(usize);

#[derive(Clone, Debug)]
pub(super) struct KindInfo {
    pub name: String,
    /// Whether the rows only time another phase of operations that have their own rows. They then give a latency, but
    /// count in no other measure.
    pub is_secondary: bool,
    /// Whether a node has computed the latency from a timestamp in a message.
    pub is_reported: bool,
}

/// One operation. Times are in microseconds since the start of the run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    pub kind: Kind,
    pub status: Status,
    /// The node at which the operation started.
    pub node: NodeId,
    /// The node at which it completes, or `None` while that could be any node.
    pub receiver: Option<NodeId>,
    pub start_us: u64,
    /// The time at which the row got its status.
    pub end_us: u64,
    /// The latency, if the status is `Ok`.
    pub latency_us: u64,
}

/// The operations of a run. Each change happens at the time of the run's current event.
#[derive(Clone, Debug, Default)]
pub struct Log {
    pub(crate) now_us: u64,
    pub(super) kinds: Vec<KindInfo>,
    pub(super) rows: Vec<Row>,
    /// The name of a further latency, which pools all main kinds.
    pub(super) pooled: Option<&'static str>,
    /// The lab's explanations of its rows.
    pub(super) notes: BTreeSet<&'static str>,
}

impl Log {
    /// Returns the kind called `name`, which is added if it is new.
    pub fn kind(&mut self, name: &str) -> Kind {
        let index = self.kinds.iter().position(|kind| kind.name == name).unwrap_or(self.kinds.len());
        if index == self.kinds.len() {
            self.kinds.push(KindInfo { name: name.to_string(), is_secondary: false, is_reported: false });
        }
        Kind(index.try_into().expect("a lab has few kinds of operation"))
    }

    /// Like [`kind`](Self::kind), for rows that give a latency but count in no other measure.
    pub fn secondary_kind(&mut self, name: &str) -> Kind {
        let kind = self.kind(name);
        self.info_mut(kind).is_secondary = true;
        kind
    }

    /// Also reports the latency of all main kinds together, as `name`.
    pub fn pool_as(&mut self, name: &'static str) {
        self.pooled = Some(name);
    }

    /// Adds a note to the run's report, unless it has that note already.
    pub fn note(&mut self, note: &'static str) {
        self.notes.insert(note);
    }

    /// Adds a pending operation that starts at `node`. The `receiver` of a request is that node too.
    pub fn start(&mut self, kind: Kind, node: NodeId, receiver: Option<NodeId>) -> RowId {
        let start_us = self.now_us;
        self.add(Row {
            kind,
            status: Status::Pending,
            node,
            receiver,
            start_us,
            end_us: start_us,
            latency_us: 0,
        })
    }

    /// Sets the status of a row.
    pub fn set(&mut self, id: RowId, status: Status) {
        let row = &mut self.rows[id.0];
        row.status = status;
        // The clocks of real nodes may differ slightly.
        row.end_us = self.now_us.max(row.start_us);
        row.latency_us = row.end_us - row.start_us;
    }

    /// Sets the status of a row, if it is pending.
    pub fn end(&mut self, id: RowId, status: Status) {
        if self.status(id) == Status::Pending {
            self.set(id, status);
        }
    }

    /// Completes an operation at `receiver`, and returns its row. Each completion after the first gets a new row.
    pub fn complete_at(&mut self, id: RowId, receiver: NodeId) -> RowId {
        let id = if self.status(id) == Status::Ok { self.add(self.rows[id.0]) } else { id };
        self.rows[id.0].receiver = Some(receiver);
        self.set(id, Status::Ok);
        id
    }

    /// Replaces the latency of a completed row with the one that its receiver has measured.
    pub fn report_latency(&mut self, id: RowId, latency_us: u64) {
        self.rows[id.0].latency_us = latency_us;
        self.info_mut(self.rows[id.0].kind).is_reported = true;
    }

    /// Moves a row to another kind.
    pub fn set_kind(&mut self, id: RowId, kind: Kind) {
        self.rows[id.0].kind = kind;
    }

    /// Returns the latencies of the successful operations of the kind called `name`, in ascending order.
    pub fn latencies_us(&self, name: &str) -> Vec<u64> {
        let rows =
            self.rows.iter().filter(|row| row.status == Status::Ok && self.info(row.kind).name == name);
        let mut latencies_us: Vec<u64> = rows.map(|row| row.latency_us).collect();
        latencies_us.sort_unstable();
        latencies_us
    }

    /// Returns the status of a row.
    pub fn status(&self, id: RowId) -> Status {
        self.rows[id.0].status
    }

    /// Returns whether a row starts after the current time.
    #[cfg(unix)]
    pub(crate) fn starts_later(&self, id: RowId) -> bool {
        self.rows[id.0].start_us > self.now_us
    }

    /// Makes `epoch_us` the time 0 of all rows. Earlier times become 0, and latencies stay.
    #[cfg(unix)]
    pub(crate) fn start_at(&mut self, epoch_us: u64) {
        for row in &mut self.rows {
            row.start_us = row.start_us.saturating_sub(epoch_us);
            row.end_us = row.end_us.saturating_sub(epoch_us);
        }
    }

    /// Returns the latest time at which an owed operation has started or ended.
    #[cfg(unix)]
    pub(crate) fn last_change_us(&self) -> u64 {
        self.owed().map(|row| row.end_us).max().unwrap_or(0)
    }

    pub(super) fn add(&mut self, row: Row) -> RowId {
        self.rows.push(row);
        RowId(self.rows.len() - 1)
    }

    pub(super) fn row(&self, id: RowId) -> &Row {
        &self.rows[id.0]
    }

    pub(super) fn row_mut(&mut self, id: RowId) -> &mut Row {
        &mut self.rows[id.0]
    }

    pub(super) fn info(&self, kind: Kind) -> &KindInfo {
        &self.kinds[usize::from(kind.0)]
    }

    pub(super) fn info_mut(&mut self, kind: Kind) -> &mut KindInfo {
        &mut self.kinds[usize::from(kind.0)]
    }

    /// Moves the rows of `other` to this log. If this log has rows already, the new ones are secondary.
    pub(super) fn append(&mut self, other: Log) {
        if self.rows.is_empty() {
            *self = other;
            return;
        }
        let offset = self.kinds.len() as u16;
        self.kinds.extend(other.kinds.into_iter().map(|kind| KindInfo { is_secondary: true, ..kind }));
        self.rows.extend(other.rows.into_iter().map(|row| Row { kind: Kind(row.kind.0 + offset), ..row }));
    }

    pub(super) fn main_rows(&self) -> impl Iterator<Item = &Row> + Clone {
        self.rows.iter().filter(|row| !self.info(row.kind).is_secondary)
    }

    /// Returns the rows of the main kinds that were not skipped.
    pub(super) fn owed(&self) -> impl Iterator<Item = &Row> + Clone {
        self.main_rows().filter(|row| row.status != Status::Skipped)
    }

    /// Returns the [owed](Self::owed) rows by the name of their kind, or nothing unless they have several kinds.
    pub(super) fn split_by_kind(&self) -> BTreeMap<&str, Vec<&Row>> {
        let mut by_kind: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
        for row in self.owed() {
            by_kind.entry(&self.info(row.kind).name).or_default().push(row);
        }
        if by_kind.len() > 1 { by_kind } else { BTreeMap::new() }
    }

    /// Counts the rows of the main kinds.
    pub(crate) fn counts(&self) -> Counts {
        let mut counts = Counts::default();
        for row in self.main_rows() {
            match row.status {
                Status::Ok => counts.ok += 1,
                Status::Failed => counts.failed += 1,
                Status::Pending => counts.pending += 1,
                Status::Skipped => counts.skipped += 1,
            }
        }
        counts
    }

    /// Writes the log as CSV, if there is a `path`. `names` has the name of each node.
    pub(crate) fn save(&self, path: Option<&Path>, names: &[Name]) -> anyhow::Result<()> {
        let Some(path) = path else { return Ok(()) };
        simnet_core::text::write(path, |file| self.write_csv(file, names))
            .with_context(|| format!("cannot write the operations to {}", path.display()))
    }

    pub(crate) fn write_csv(&self, to: &mut dyn Write, names: &[Name]) -> io::Result<()> {
        let kinds: Vec<String> = self.kinds.iter().map(|kind| csv::cell(&kind.name)).collect();
        let names: Vec<String> = names.iter().map(|name| csv::cell(name)).collect();
        let mut rows: Vec<&Row> = self.rows.iter().collect();
        rows.sort_by_key(|row| row.start_us);

        writeln!(to, "{}", LOG_COLUMNS.join(","))?;
        for &Row { kind, status, node, receiver, start_us, end_us, latency_us } in rows {
            let receiver = receiver.map_or("", |receiver| &names[receiver.index()]);
            write!(to, "{},{},{receiver},{start_us},", kinds[usize::from(kind.0)], names[node.index()])?;
            match status {
                Status::Ok => writeln!(to, "{end_us},{latency_us},ok")?,
                Status::Failed => writeln!(to, "{end_us},,failed")?,
                Status::Pending => writeln!(to, ",,pending")?,
                Status::Skipped => writeln!(to, "{end_us},,skipped")?,
            }
        }
        Ok(())
    }
}
