//! Uses sequence numbers to count received and missed samples, and recognizes the END marker.

use crate::sample::END;
use std::fmt;

/// A subscriber's counters for the samples of one publisher. A stream of n samples has the sequence numbers 0
/// to n - 1, and its END marker has n + 1, as in the Python programs of Vanderbilt's course CS 6381.
///
/// ZeroMQ preserves order, so an unexpected sequence number means that samples were lost, the publisher
/// restarted, or the number is corrupt. The next sample decides, as in RTP (RFC 3550, A.1). If it continues
/// the earlier sequence, the unexpected number was an outlier and its effect on the counters is undone. If it
/// continues the new sequence, the jump was real.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stream {
    /// The sequence number that is expected next.
    next: u64,
    /// The number of samples received, not counting the END marker or samples with a corrupt sequence number.
    pub received: u64,
    /// The number of samples that were skipped, and so will never arrive.
    pub missed: u64,
    /// The number of times that the publisher has restarted.
    pub again: u64,
    /// The number of samples with a corrupt sequence number. Each also counts as missed.
    pub odd: u64,
    /// The number of messages that were rejected as invalid.
    pub refused: u64,
    /// Whether the END marker has arrived.
    pub ended: bool,
    /// The counters from before the last sample, saved only if its sequence number was unexpected. They are
    /// restored if the next sample shows that the number was corrupt.
    checkpoint: Option<Checkpoint>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Checkpoint {
    next: u64,
    received: u64,
    missed: u64,
    again: u64,
}

/// Formats a count with a noun in the right number: `1 sample`, `2 samples`.
pub fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

impl fmt::Display for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} missed", counted(self.received, "sample"), self.missed)?;
        for (count, what) in [(self.odd, "with a corrupt sequence number"), (self.refused, "rejected")] {
            if count > 0 {
                write!(f, ", {count} {what}")?;
            }
        }
        if self.again > 0 {
            write!(f, "; the publisher restarted {}", counted(self.again, "time"))?;
        }
        Ok(())
    }
}

/// The result of recording a message with [`Stream::hear`]: whether it is a sample or the END marker, and how
/// many samples were missed before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Heard {
    /// An ordinary sample.
    Sample {
        /// The number of samples missed between the previous sample and this one.
        missed: u64,
    },
    /// The END marker.
    End {
        /// The number of samples missed between the last sample and the marker.
        missed: u64,
    },
}

impl Stream {
    /// Records a received message. It is the END marker if `name` is [`END`], and a sample otherwise.
    pub fn hear(&mut self, seq_no: u32, name: &str) -> Heard {
        let seq_no = u64::from(seq_no);
        // The END marker skips one sequence number (see `Sample::end`).
        let number = if name == END { seq_no.saturating_sub(1) } else { seq_no };
        self.undo_outlier(number);

        let Stream { next, received, missed, again, .. } = *self;
        let heard = self.count(seq_no, name);
        self.checkpoint =
            if seq_no == next { None } else { Some(Checkpoint { next, received, missed, again }) };
        heard
    }

    /// Checks whether the previous sample's unexpected sequence number was corrupt, and if so restores the
    /// counters from before that sample. It counts as corrupt if the current sequence number, `number`,
    /// follows the samples before it with a gap no larger than the gap after it.
    fn undo_outlier(&mut self, number: u64) {
        let gap = |next: u64| number.checked_sub(next).unwrap_or(u64::MAX);
        if let Some(Checkpoint { next, received, missed, again }) = self.checkpoint
            && gap(next) <= gap(self.next)
        {
            *self = Stream { next, received, missed, again, odd: self.odd + 1, ..*self };
        }
    }

    /// Updates the counters for one message, assuming that `seq_no` is correct. Returns the size of the gap
    /// before the message, which is also added to `missed`.
    ///
    /// - A sample increments `received` and advances `next` past it. The gap is the numbers skipped since
    ///   `next`, which starts at 0, so a late subscriber counts the earlier samples as missed.
    /// - A sample below `next` means that the publisher has restarted from 0. It also increments `again`, and
    ///   its gap is counted from 0.
    /// - The END marker sets `ended`, and is neither a sample nor a restart. Its `seq_no` is n + 1 after
    ///   samples 0 to n - 1, and the gap is those from `next` on. If `seq_no` is too small for that, even 0,
    ///   the gap is 0.
    ///
    /// The counters cover the subscriber's whole run, so a restart resets none of them.
    fn count(&mut self, seq_no: u64, name: &str) -> Heard {
        // solution: begin — Part D: count missed samples and detect the end
        if name == END {
            // END is numbered n + 1 after samples 0 to n - 1, so number n is unused and not missed.
            let missed = seq_no.saturating_sub(1).saturating_sub(self.next);
            self.missed += missed;
            self.ended = true;
            return Heard::End { missed };
        }
        if seq_no < self.next {
            self.again += 1;
            self.next = 0;
        }
        let missed = seq_no - self.next;
        self.missed += missed;
        self.received += 1;
        self.next = seq_no + 1;
        Heard::Sample { missed }
        // solution: end
    }
}
