//! Drives a `Delivery` with random responses, and compares it with the tables in its doc comments.

use metrics::influx::delivery::{Answered, Batch, Bounds, Delivery, Step};
use metrics::influx::verdict::Verdict;
use simnet::Random;
use simnet::random::Purpose;
use std::fmt::Debug;
use std::ops::RangeInclusive;

const SECOND: u64 = 1_000_000;
const BOUNDS: Bounds =
    Bounds { most_lines: 6, settle_us: 3 * SECOND, first_pause_us: 80_000, most_pause_us: SECOND / 2 };
const LINE_BYTES: u64 = 10;
/// An earlier run of the program has settled the lines before this offset.
const FIRST_OFFSET: u64 = 1000;
const REQUESTS: usize = 12;
const NO_PAUSE: RangeInclusive<u64> = 0..=0;

/// The responses to draw from. One that is listed twice is twice as likely.
const VERDICTS: [Verdict; 12] = [
    Verdict::Taken,
    Verdict::Taken,
    Verdict::Taken,
    Verdict::Malformed,
    Verdict::Malformed,
    Verdict::TooLarge,
    Verdict::Later(None),
    Verdict::Later(Some(0)),
    Verdict::Later(Some(2)),
    Verdict::Away,
    Verdict::Away,
    Verdict::Refused,
];

/// Answers 12 requests at random. Between them, time passes, and connections close.
pub fn check_random_responses(seed: u64) {
    let mut model = Model::new(seed);
    model.append_if_idle();

    for _ in 0..REQUESTS {
        let batch = model.next_batch();
        model.respond(batch);

        match model.random.between(0..6) {
            0 => model.close_connection(),
            1 | 2 => model.settle(),
            _ => {}
        }
    }
    model.next_batch();
}

struct Acknowledgment {
    at_us: u64,
    to: u64,
}

/// A delivery, and the state that it should have.
struct Model {
    delivery: Delivery,
    random: Random,
    /// The events so far, one per line, for failure messages.
    history: String,
    now_us: u64,
    end: u64,
    sent: u64,
    settled: u64,
    acknowledged: Vec<Acknowledgment>,
    batch_size: usize,
    ceiling: usize,
    failures: u32,
    rejected_in_a_row: u32,
}

impl Model {
    fn new(seed: u64) -> Self {
        Model {
            delivery: Delivery::new(BOUNDS, FIRST_OFFSET, FIRST_OFFSET, seed),
            random: Random::new(seed, Purpose::Network),
            history: format!("seed {seed}, {BOUNDS:?}"),
            now_us: 0,
            end: FIRST_OFFSET,
            sent: FIRST_OFFSET,
            settled: FIRST_OFFSET,
            acknowledged: Vec::new(),
            batch_size: BOUNDS.most_lines,
            ceiling: BOUNDS.most_lines,
            failures: 0,
            rejected_in_a_row: 0,
        }
    }

    fn log(&mut self, event: &str) {
        self.history += &format!("\n  at {} µs: {event}", self.now_us);
    }

    /// Fails the test, and lists the events that led to the failure.
    fn fail(&self, rule: &str, label: &str, expected: impl Debug, got: impl Debug) -> ! {
        let history = &self.history;
        panic!(
            "rule broken: {rule}\n  expected: {label} = {expected:?}\n  got: {label} = {got:?}\n\n{history}"
        )
    }

    fn check<T: Debug + PartialEq>(&self, rule: &str, label: &str, expected: T, got: T) {
        if got != expected {
            self.fail(rule, label, expected, got);
        }
    }

    /// Appends up to 15 lines if all lines have been sent.
    fn append_if_idle(&mut self) {
        if self.sent < self.end {
            return;
        }
        let rule = "the sender is idle when all lines are sent";
        self.check(rule, "next", Step::Idle, self.delivery.next(self.now_us));

        self.end += LINE_BYTES * self.random.between(1..16);
        self.delivery.grown(self.end);
        self.log(&format!("the spool grows to offset {}", self.end));
    }

    /// Checks that the next step is to send, and returns that batch.
    fn next_batch(&self) -> Batch {
        let rule = "the next batch starts at `sent`, and is limited by the batch size";
        let send = Step::Send { from: self.sent, most_lines: self.batch_size };
        self.check(rule, "next", send, self.delivery.next(self.now_us));

        let to = self.end.min(self.sent + LINE_BYTES * self.batch_size as u64);
        Batch { from: self.sent, to, lines: ((to - self.sent) / LINE_BYTES) as usize }
    }

    /// Answers `batch` with a random verdict, checks its effect, and waits for the end of the backoff.
    fn respond(&mut self, batch: Batch) {
        let verdict = VERDICTS[self.random.between(0..VERDICTS.len() as u64) as usize];
        self.now_us += self.random.between(0..SECOND);
        self.log(&format!("{verdict:?} for {batch:?}"));

        let answered = self.delivery.answered(self.now_us, batch, verdict);
        let (expected, allowed_pause_us) = self.apply(batch, verdict);
        let rule =
            &format!("the verdict {verdict:?} has the same effect, whatever the earlier responses were");
        self.check(rule, "result", expected, answered);
        self.check(rule, "sent", self.sent, self.delivery.sent());
        self.check(rule, "failures", self.failures, self.delivery.failures());

        self.append_if_idle();
        let pause_us = self.wait();
        if !allowed_pause_us.contains(&pause_us) {
            self.fail(rule, "pause in µs", allowed_pause_us, pause_us);
        }
    }

    /// Updates the expected state. Returns the expected result, and the range of the pause that follows.
    fn apply(&mut self, batch: Batch, verdict: Verdict) -> (Answered, RangeInclusive<u64>) {
        match verdict {
            Verdict::Taken => {
                self.advance(batch.to);
                self.batch_size = self.ceiling.min(2 * self.batch_size);
                self.rejected_in_a_row = 0;
                (Answered::Acknowledged, NO_PAUSE)
            }
            Verdict::Malformed | Verdict::TooLarge if batch.lines == 1 => {
                self.advance(batch.to);
                self.rejected_in_a_row += 1;
                let pause_us = if self.rejected_in_a_row == 1 { NO_PAUSE } else { backoff_us(1, None) };
                (Answered::PutAside, pause_us)
            }
            Verdict::Malformed | Verdict::TooLarge => {
                self.halve(batch.lines);
                if verdict == Verdict::TooLarge {
                    self.ceiling = self.batch_size;
                }
                // This response is no failure, so it may also end a series of failures.
                self.failures = self.failures.min(self.delivery.failures());
                (Answered::Again, NO_PAUSE)
            }
            Verdict::Later(retry_after_s) => {
                self.failures += 1;
                (Answered::Again, backoff_us(self.failures, retry_after_s))
            }
            Verdict::Away => {
                self.rewind(self.settled);
                self.failures += 1;
                (Answered::Again, backoff_us(self.failures, None))
            }
            Verdict::Refused => {
                self.failures += 1;
                (Answered::Again, BOUNDS.most_pause_us..=BOUNDS.most_pause_us)
            }
        }
    }

    fn advance(&mut self, to: u64) {
        self.sent = to;
        self.acknowledged.push(Acknowledgment { at_us: self.now_us, to });
        self.failures = 0;
    }

    /// Sets the batch size to half of `lines`, which the delivery may round either way.
    fn halve(&mut self, lines: usize) {
        let rounded_up = Step::Send { from: self.sent, most_lines: lines.div_ceil(2) };
        let rounds_up = self.delivery.next(self.now_us) == rounded_up;
        self.batch_size = if rounds_up { lines.div_ceil(2) } else { lines / 2 };
    }

    fn rewind(&mut self, to: u64) {
        self.sent = to;
        self.acknowledged.retain(|batch| batch.to <= to);
    }

    /// Advances the time to the end of the backoff, if there is one, and returns its length.
    fn wait(&mut self) -> u64 {
        let Step::Wait { until_us } = self.delivery.next(self.now_us) else { return 0 };
        let pause_us = until_us.saturating_sub(self.now_us);
        self.now_us += pause_us;
        pause_us
    }

    /// Closes an idle connection. Provided code decides how far that rewinds, so the model adopts its result.
    fn close_connection(&mut self) {
        self.delivery.broke(self.now_us);
        self.log(&format!("the connection closes, and `sent` is {}", self.delivery.sent()));

        self.rewind(self.delivery.sent());
        self.failures = self.delivery.failures();
        self.wait();
    }

    /// Lets some time pass, and checks which batches settle.
    fn settle(&mut self) {
        self.now_us += self.random.between(0..BOUNDS.settle_us);
        self.log("`settle` is called");
        while !self.acknowledged.is_empty() && self.acknowledged[0].at_us + BOUNDS.settle_us <= self.now_us {
            self.settled = self.acknowledged.remove(0).to;
        }

        let settles_at_us = self.acknowledged.first().map(|batch| batch.at_us + BOUNDS.settle_us);
        let settled = self.delivery.settle(self.now_us);
        let rule = "a batch settles `settle_us` after its acknowledgment, unless it was rewound";
        self.check(rule, "settled", self.settled, settled);
        self.check(rule, "settles_at_us", settles_at_us, self.delivery.settles_at_us());
    }
}

/// Returns the range of the backoff after `failures` consecutive failures.
fn backoff_us(failures: u32, retry_after_s: Option<u64>) -> RangeInclusive<u64> {
    let nominal_us = (BOUNDS.first_pause_us << (failures - 1)).min(BOUNDS.most_pause_us);
    let requested_us = retry_after_s.unwrap_or(0) * SECOND;
    requested_us.max(nominal_us / 2)..=requested_us.max(nominal_us)
}
