//! The state machine for at-least-once delivery: it decides which lines to send, and when to send them again.
//! It does no I/O; the caller passes in the time and each response.
//!
//! Three byte offsets into the spool (the file that queues lines for the server) describe the progress:
//!
//! ```text
//!   ├───────────────┼───────────────────┼──────────────────────┤
//!                settled              sent                    end
//!      deletable        acknowledged            not yet sent
//! ```
//!
//! - `end` is the end of the last line.
//! - `sent` is the end of the lines that the server has acknowledged or permanently rejected.
//! - `settled` is the end of the lines that were acknowledged at least `settle_us` ago.
//!
//! Some servers acknowledge lines before they are on disk, and lose them in a crash. So whenever the server
//! may have crashed, everything after `settled` is sent again. This is safe if writes are idempotent, as they
//! are in InfluxDB.

use super::backoff::Backoff;
use super::verdict::Verdict;
use std::collections::VecDeque;

/// The default for how long a server may keep acknowledged lines only in memory.
///
/// VictoriaMetrics collects new rows every second, and every 5 s it writes those that are at least 5 s old.
/// That adds up to at most 13 s; the rest is a margin for a busy machine.
pub const SETTLE_US: u64 = 20_000_000;

/// The limits of a [`Delivery`]. Times are in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The maximum number of lines in a batch.
    pub most_lines: usize,
    /// The settle period: how long a line is kept for resending after its acknowledgment, in case the server
    /// crashes before it has written the line to disk.
    pub settle_us: u64,
    /// The nominal backoff after the first failure.
    pub first_pause_us: u64,
    /// The maximum backoff, unless the server requests a longer one.
    pub most_pause_us: u64,
}

impl Default for Bounds {
    fn default() -> Self {
        Bounds { most_lines: 5000, settle_us: SETTLE_US, first_pause_us: 100_000, most_pause_us: 30_000_000 }
    }
}

/// What the thread that sends lines to the database should do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send a batch.
    Send {
        /// The offset of the first line.
        from: u64,
        /// The maximum number of lines.
        most_lines: usize,
    },
    /// Back off.
    Wait {
        /// The time at which sending may resume.
        until_us: u64,
    },
    /// Send nothing until there are more lines.
    Idle,
}

/// The lines that one write request contained, as a byte range of the spool file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The offset of the first line.
    pub from: u64,
    /// The offset after the last line.
    pub to: u64,
    /// The number of lines.
    pub lines: usize,
}

/// The outcome of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answered {
    /// The server accepted the batch.
    Acknowledged,
    /// The batch is a single line that the server will never accept. The caller moves it to the dead-letter
    /// file, which collects rejected lines.
    PutAside,
    /// All or some of its lines must be sent again.
    Again,
}

/// Tracks which lines of a spool file have been sent and acknowledged, and decides what to send next; see the
/// [module documentation](self).
#[derive(Clone, Debug)]
pub struct Delivery {
    bounds: Bounds,
    backoff: Backoff,
    end: u64,
    sent: u64,
    settled: u64,
    /// `(acknowledgment time, end offset)` of each batch that has not settled, oldest first. A batch settles
    /// once it was acknowledged so long ago that the server must have written it to disk.
    acknowledged: VecDeque<(u64, u64)>,
    /// The current limit on lines per batch.
    batch_size: usize,
    /// The limit to which `batch_size` may grow. It shrinks when the server reports a batch as too large.
    ceiling: usize,
    /// Lines before this offset have already been resent once because a connection closed.
    resent_until: u64,
    failures: u32,
    /// The number of consecutive lines that were rejected.
    rejected_in_a_row: u32,
    /// The end of the current backoff.
    not_before_us: u64,
    refused: bool,
}

impl Delivery {
    /// Starts delivering the lines from offset `settled` to `end`. `seed` determines the backoff's jitter.
    pub fn new(bounds: Bounds, settled: u64, end: u64, seed: u64) -> Self {
        assert!(settled <= end, "settled offset {settled} is past the end {end}");
        let max_lines = bounds.most_lines.max(1);
        Delivery {
            bounds,
            backoff: Backoff::new(bounds.first_pause_us, bounds.most_pause_us, seed),
            end,
            sent: settled,
            settled,
            acknowledged: VecDeque::new(),
            batch_size: max_lines,
            ceiling: max_lines,
            resent_until: settled,
            failures: 0,
            rejected_in_a_row: 0,
            not_before_us: 0,
            refused: false,
        }
    }

    /// Records that lines were appended to the spool, up to offset `end`.
    pub fn grown(&mut self, end: u64) {
        assert!(end >= self.end, "the end offset must not decrease");
        self.end = end;
    }

    /// Returns what the sender should do at `now_us`.
    ///
    /// | condition, in this order | step |
    /// |---|---|
    /// | every line has been sent | `Idle` |
    /// | `now_us` is before `not_before_us` | `Wait` until then |
    /// | otherwise | `Send` up to `batch_size` lines from `sent` |
    pub fn next(&self, now_us: u64) -> Step {
        // solution: begin — Part E: choose the sender's next step
        if self.sent == self.end {
            return Step::Idle;
        }
        if now_us < self.not_before_us {
            return Step::Wait { until_us: self.not_before_us };
        }
        Step::Send { from: self.sent, most_lines: self.batch_size }
        // solution: end
    }

    /// Updates the delivery state with `verdict`, the classified response to `batch`. The batch must start at
    /// `sent`. Each row applies whatever the earlier responses were, and the batch size changes only where a
    /// row or its helper says so.
    ///
    /// | verdict | effect | result |
    /// |---|---|---|
    /// | `Taken` | the batch is acknowledged (`accept`) | `Acknowledged` |
    /// | `Malformed` or `TooLarge`, one line | the line is skipped (`reject`) | `PutAside` |
    /// | `Malformed`, several lines | `batch_size` becomes half of `batch.lines`; no backoff | `Again` |
    /// | `TooLarge`, several lines | the same, and `ceiling` drops to that size | `Again` |
    /// | `Later` | backoff that honors `Retry-After` (`back_off`); `sent` stays | `Again` |
    /// | `Away` | unsettled lines are sent again (`rewind`), after a backoff | `Again` |
    /// | `Refused` | counts as a failure; waits exactly `bounds.most_pause_us` | `Again` |
    pub fn answered(&mut self, now_us: u64, batch: Batch, verdict: Verdict) -> Answered {
        assert!(
            batch.from == self.sent && batch.lines > 0 && batch.to <= self.end,
            "{batch:?} is not the next batch of {self:?}"
        );
        self.refused = verdict == Verdict::Refused;
        // solution: begin — Part E: update the delivery state after a response
        match verdict {
            Verdict::Taken => {
                self.accept(now_us, batch.to);
                Answered::Acknowledged
            }
            Verdict::Malformed | Verdict::TooLarge if batch.lines == 1 => {
                self.reject(now_us, batch.to);
                Answered::PutAside
            }
            Verdict::Malformed | Verdict::TooLarge => {
                self.batch_size = (batch.lines / 2).max(1);
                if verdict == Verdict::TooLarge {
                    self.ceiling = self.batch_size;
                }
                Answered::Again
            }
            Verdict::Later(retry_after_s) => self.back_off(now_us, retry_after_s),
            Verdict::Away => {
                self.rewind(self.settled);
                self.back_off(now_us, None)
            }
            Verdict::Refused => {
                self.failures = self.failures.saturating_add(1);
                self.not_before_us = now_us.saturating_add(self.bounds.most_pause_us);
                Answered::Again
            }
        }
        // solution: end
    }

    /// Handles a connection that closed between requests when reconnecting failed. The server has probably
    /// crashed, so all unsettled lines (those that it may not have written to disk) are sent again.
    pub fn away(&mut self, now_us: u64) {
        self.resent_until = self.settled;
        self.rewind(self.settled);
        self.back_off(now_us, None);
    }

    /// Handles a connection that closed between requests when reconnecting succeeded. The server has probably
    /// only closed an idle connection, but it may also have restarted.
    ///
    /// The unsettled lines are therefore sent again, but each only once for this reason. Otherwise, delivery
    /// to a server that closes the connection after every response would never make progress.
    pub fn broke(&mut self, now_us: u64) {
        let resend_from = self.settled.max(self.resent_until);
        if self.sent > resend_from {
            self.resent_until = self.sent;
            self.rewind(resend_from);
            self.back_off(now_us, None);
        }
    }

    /// Moves `sent` back to `to`, so that the lines after it are sent again.
    ///
    /// Their earlier acknowledgments no longer count, and must never make them settle. Acknowledgments of
    /// batches that end at or before `to` stay valid.
    fn rewind(&mut self, to: u64) {
        assert!(
            (self.settled..=self.sent).contains(&to),
            "cannot rewind to {to}, which is outside the unsettled range of {self:?}"
        );
        // solution: begin — Part E: rewind to resend unsettled lines
        // The server may have lost these batches, so forget their acknowledgments. Otherwise, they would
        // later count as safely stored.
        self.acknowledged.retain(|(_, end)| *end <= to);
        self.sent = to;
        // solution: end
    }

    /// Advances `sent` to `to`, resets the backoff, and starts the settle period of those lines, after which
    /// they count as safely stored.
    fn advance(&mut self, now_us: u64, to: u64) {
        self.sent = to;
        self.acknowledged.push_back((now_us, to));
        self.failures = 0;
        self.not_before_us = 0;
    }

    /// Records that the server accepted the lines up to `to`, and doubles the batch size up to the ceiling.
    fn accept(&mut self, now_us: u64, to: u64) {
        self.advance(now_us, to);
        self.batch_size = self.batch_size.saturating_mul(2).min(self.ceiling);
        self.rejected_in_a_row = 0;
    }

    /// Skips the rejected line that ends at `to`. Bad lines often come in runs, so the batch size stays
    /// small, and consecutive rejections are separated by a short delay.
    fn reject(&mut self, now_us: u64, to: u64) {
        self.advance(now_us, to);
        if self.rejected_in_a_row > 0 {
            self.not_before_us = now_us.saturating_add(self.backoff.pause_us(1, None));
        }
        self.rejected_in_a_row = self.rejected_in_a_row.saturating_add(1);
    }

    /// Counts a failure and starts a backoff. Always returns [`Answered::Again`].
    fn back_off(&mut self, now_us: u64, retry_after_s: Option<u64>) -> Answered {
        self.failures = self.failures.saturating_add(1);
        self.not_before_us = now_us.saturating_add(self.backoff.pause_us(self.failures, retry_after_s));
        Answered::Again
    }

    /// Advances `settled` past every batch that was acknowledged at least `bounds.settle_us` before `now_us`,
    /// removes those batches from `acknowledged`, and returns `settled`.
    ///
    /// A batch that was acknowledged at time `t` settles at exactly `t + settle_us`.
    pub fn settle(&mut self, now_us: u64) -> u64 {
        // solution: begin — Part E: settle old acknowledged batches
        let settle_us = self.bounds.settle_us;
        while let Some((_, to)) =
            self.acknowledged.pop_front_if(|(at_us, _)| at_us.saturating_add(settle_us) <= now_us)
        {
            self.settled = to;
        }
        self.settled
        // solution: end
    }

    /// Returns the time at which the oldest acknowledged batch will settle (count as safely stored), or
    /// `None` if no batch is waiting to settle.
    pub fn settles_at_us(&self) -> Option<u64> {
        self.acknowledged.front().map(|(at_us, _)| at_us.saturating_add(self.bounds.settle_us))
    }

    /// Returns the offset up to which the server has acknowledged the lines.
    pub fn sent(&self) -> u64 {
        self.sent
    }

    /// Returns whether every line has settled: it was acknowledged at least `settle_us` ago, and never needs
    /// to be sent again.
    pub fn is_settled(&self) -> bool {
        self.settled == self.end
    }

    /// Whether everything has been acknowledged.
    pub fn is_done(&self) -> bool {
        self.sent == self.end
    }

    /// Returns the number of consecutive failed requests.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// Returns whether the server refused the last request because of a wrong token, organization, bucket or
    /// path ([`Verdict::Refused`]).
    pub fn is_refused(&self) -> bool {
        self.refused
    }
}
