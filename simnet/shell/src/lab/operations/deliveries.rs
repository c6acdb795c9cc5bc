//! Writes the rows of one stream of numbered messages, from one publisher to one receiver.

use super::log::{Log, RowId, Status};
use std::ops::{Bound, RangeBounds};

/// The row of each message of a stream, whose numbers have the type `N`.
#[derive(Clone, Debug, Default)]
pub struct Deliveries<N> {
    /// The numbers and their rows, in ascending order.
    rows: Vec<(N, RowId)>,
    /// No row before this index is pending.
    settled: usize,
}

impl<N: Copy + Ord> Deliveries<N> {
    /// Returns the index of `number`, or the index at which it belongs.
    fn search(&self, number: N) -> Result<usize, usize> {
        // Messages are usually published and delivered in order.
        match (self.rows.get(self.settled), self.rows.last()) {
            (Some((oldest, _)), _) if *oldest == number => Ok(self.settled),
            (_, Some((newest, _))) if *newest < number => Err(self.rows.len()),
            _ => self.rows.binary_search_by_key(&number, |(known, _)| *known),
        }
    }

    /// Records that `row` is the delivery of the message `number`.
    ///
    /// A restarted publisher may repeat a number, which the receiver delivers only once. The new message then takes
    /// the place of a pending one, and is skipped otherwise.
    pub fn expect(&mut self, log: &mut Log, number: N, row: RowId) {
        match self.search(number) {
            Ok(index) if log.status(self.rows[index].1) == Status::Pending => {
                let replaced = std::mem::replace(&mut self.rows[index].1, row);
                log.set(replaced, Status::Skipped);
            }
            Ok(_) => log.set(row, Status::Skipped),
            Err(index) => {
                self.rows.insert(index, (number, row));
                self.settled = self.settled.min(index);
            }
        }
    }

    /// Returns the row of the message `number`, if it has been published.
    pub fn row(&self, number: N) -> Option<RowId> {
        let index = self.search(number).ok()?;
        Some(self.rows[index].1)
    }

    /// Sets the status of the messages `numbers`, except for those that have been delivered.
    pub fn report(&mut self, log: &mut Log, numbers: impl RangeBounds<N>, status: Status) {
        let first = match numbers.start_bound() {
            Bound::Included(start) => self.rows.partition_point(|(number, _)| number < start),
            Bound::Excluded(start) => self.rows.partition_point(|(number, _)| number <= start),
            Bound::Unbounded => 0,
        };
        for &(_, row) in self.rows[first..].iter().take_while(|(number, _)| numbers.contains(number)) {
            if ![Status::Ok, status].contains(&log.status(row)) {
                log.set(row, status);
            }
        }
        if status == Status::Pending {
            self.settled = self.settled.min(first);
        }
    }

    /// Ends the pending deliveries of a receiver that has crashed. Those that may still have been on their way are
    /// skipped. Those that are older than the stream's longest latency have failed.
    pub fn crash(&mut self, log: &mut Log) {
        let rows = self.rows.iter().map(|(_, row)| log.row(*row));
        let longest_us =
            rows.filter(|row| row.status == Status::Ok).map(|row| row.latency_us).max().unwrap_or(0);
        for &(_, row) in &self.rows[self.settled..] {
            let is_overdue = log.row(row).start_us.saturating_add(longest_us) < log.now_us;
            log.end(row, if is_overdue { Status::Failed } else { Status::Skipped });
        }
        self.settled = self.rows.len();
    }

    /// Sets the status of the pending messages among `numbers`, a range without a start. Returns how many there were.
    pub fn end_pending(&mut self, log: &mut Log, numbers: impl RangeBounds<N>, status: Status) -> u64 {
        let mut ended = 0;
        while let Some(&(number, row)) = self.rows.get(self.settled)
            && numbers.contains(&number)
        {
            ended += u64::from(log.status(row) == Status::Pending);
            log.end(row, status);
            self.settled += 1;
        }
        ended
    }
}
