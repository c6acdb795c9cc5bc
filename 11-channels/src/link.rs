//! Retransmission and deduplication between two nodes.
//!
//! An **attempt** is one try to deliver a message to one receiver. The sender retransmits it under the same
//! number until it gets an answer. The receiver stores its answers, so a duplicate gets the same answer and
//! has no other effect. The sender also reports a watermark, `settled`, below which it needs no more answers.
//! The receiver discards those answers, and ignores late duplicates.
//!
//! For at-most-once delivery, the first answer is final. For the other guarantees, a buffered message is
//! first answered with [`Answer::Pending`], and the final answer follows when the user takes it, which may be
//! hours later. The sender keeps the message until then, so that it can try another receiver if this one
//! fails. The attempt's number [encodes which kind it is](waits_for_user).

use crate::message::{Answer, End, Parcel};
use simnet::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The value from which delivery attempts are numbered. Stored scenarios contain these numbers.
const FIRST_ATTEMPT: u64 = 1 << 48;

/// Returns the number of the delivery attempt that follows `last`, which is 0 before the first attempt. The
/// number is odd if the sender waits until the receiving application has taken the message from its buffer.
pub fn next_attempt(last: u64, waits_for_user: bool) -> u64 {
    let next_even = (last.max(FIRST_ATTEMPT) / 2 + 1) * 2;
    if waits_for_user { next_even + 1 } else { next_even }
}

/// Returns whether the sender of this delivery attempt waits until the receiving application has taken the
/// message. At-most-once senders wait only until it is buffered.
pub fn waits_for_user(attempt: u64) -> bool {
    attempt >= FIRST_ATTEMPT && attempt % 2 == 1
}

/// Returns the receiver's first answer to a delivery attempt whose message it has buffered. The answer is
/// final unless the sender waits for the receiving application, or the message must still be claimed.
pub fn accepted(attempt: u64, parcel: &Parcel) -> Answer {
    let is_final = !waits_for_user(attempt) && parcel.claim.is_none();
    if is_final { Answer::Taken } else { Answer::Pending }
}

/// An attempt to deliver a message to one receiver, for which the sender has no final answer yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Flight {
    /// The receiver that the attempt is addressed to.
    pub to: End,
    /// The number of the local sender that owns the message.
    pub sender: u32,
    /// The tag that the sending application chose for the message, which is reported back with its outcome.
    pub tag: u64,
    /// The message, kept for retransmission.
    pub parcel: Parcel,
    /// When the attempt was first sent. For a very old attempt, it is moved forward to limit the backoff.
    pub since: Time,
    /// When the attempt was last transmitted, or a `Message::Reminder` last asked for its answer.
    pub sent: Time,
    /// Whether the receiver has confirmed that the message is in its buffer.
    pub is_held: bool,
}

/// The sender's side of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Outgoing {
    /// The number of the latest attempt, or 0.
    last: u64,
    /// The attempts that are retransmitted until they are answered, by number.
    pub flights: BTreeMap<u64, Flight>,
    /// The delivery attempts that were answered with `Pending` (buffered, but not taken by the application
    /// yet), by number.
    pub held: BTreeMap<u64, Flight>,
}

impl Outgoing {
    /// Records a new attempt, and returns its number.
    pub fn begin(&mut self, flight: Flight, waits_for_user: bool) -> u64 {
        self.last = next_attempt(self.last, waits_for_user);
        self.flights.insert(self.last, flight);
        self.last
    }

    /// Removes and returns an attempt from `flights` or `held`. Returns `None` if it has already ended.
    pub fn end(&mut self, attempt: u64) -> Option<Flight> {
        if let Some(flight) = self.flights.remove(&attempt) {
            return Some(flight);
        }
        self.held.remove(&attempt)
    }

    /// Removes and returns all attempts.
    pub fn end_all(&mut self) -> impl Iterator<Item = Flight> + use<> {
        let held = std::mem::take(&mut self.held);
        let flights = std::mem::take(&mut self.flights);
        held.into_values().chain(flights.into_values())
    }

    /// Returns when the oldest delivery attempt without a final answer was first sent, or `None` if there is
    /// no such attempt.
    pub fn owed_since(&self) -> Option<Time> {
        let oldest_of_each = [self.flights.values().next(), self.held.values().next()];
        oldest_of_each.into_iter().flatten().map(|flight| flight.since).min()
    }

    /// Returns up to `max_attempts` attempts in `held` for which it is time to ask the receiver again for a
    /// final answer, grouped by receiver, and marks them as sent. Each comes with whether its message is
    /// exactly-once, and so needs a claim in the registry.
    ///
    /// The interval between these reminders starts at `pause` and doubles, because the receiving application
    /// may take a long time.
    pub fn remind(
        &mut self,
        now: Time,
        pause: Duration,
        max_attempts: usize,
    ) -> BTreeMap<End, Vec<(u64, bool)>> {
        let mut due: BTreeMap<End, Vec<(u64, bool)>> = BTreeMap::new();
        let mut count = 0;
        for (attempt, flight) in &mut self.held {
            if count == max_attempts {
                break;
            }
            let backoff = pause.max(flight.sent - flight.since);
            if now >= flight.sent + backoff {
                flight.sent = now;
                due.entry(flight.to).or_default().push((*attempt, flight.parcel.claim.is_some()));
                count += 1;
            }
        }
        due
    }

    /// Returns the number of attempts made so far.
    pub fn attempts(&self) -> u64 {
        // Each attempt uses up a pair of numbers; see `next_attempt`.
        self.last.saturating_sub(FIRST_ATTEMPT) / 2
    }

    /// Returns the watermark below which no attempt will be retransmitted.
    ///
    /// This is the lowest number in `flights`, or the number after `last` if `flights` is empty. Attempts in
    /// `held` do not count, because they have had their first answer.
    pub fn settled(&self) -> u64 {
        // solution: begin — Part B: compute the watermark of settled attempts
        self.flights.keys().next().copied().unwrap_or(self.last + 1)
        // solution: end
    }
}

/// How a receiver classifies an incoming attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The attempt has not been answered before.
    New,
    /// The attempt is a duplicate, and must get this same answer again.
    Again(Answer),
    /// The sender no longer needs an answer, so the attempt must be ignored.
    Late,
}

/// The receiver's side of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Incoming {
    /// The sender's latest known incarnation.
    life: u64,
    /// The highest watermark that this incarnation of the sender has reported. It will not retransmit
    /// attempts below this number.
    settled: u64,
    /// The answers to the attempts at or above `settled`.
    answers: BTreeMap<u64, Answer>,
    /// The attempts whose messages are still in a buffer on this node.
    held: BTreeSet<u64>,
}

impl Incoming {
    /// Classifies an attempt from the sender's incarnation `life`, and updates the link with the sender's
    /// watermark `settled`.
    ///
    /// A newer incarnation resets the whole link, because it numbers its attempts from the start. An attempt
    /// is `Late` if it is from an older incarnation, or below the highest watermark received before this
    /// call. Otherwise it is `Again` if an answer is stored, and `New` if not.
    ///
    /// The watermark never decreases, and an older incarnation cannot change it. When it rises, the answers
    /// below it are discarded. This method stores no answer; [`answer`](Self::answer) does that.
    pub fn admit(&mut self, life: u64, attempt: u64, settled: u64) -> Admission {
        // solution: begin — Part B: deduplicate attempts
        if life > self.life {
            *self = Incoming { life, ..Incoming::default() };
        }
        if life < self.life || attempt < self.settled {
            return Admission::Late;
        }
        if settled > self.settled {
            self.settled = settled;
            self.answers = self.answers.split_off(&settled);
        }
        match self.answers.get(&attempt) {
            Some(answer) => Admission::Again(*answer),
            None => Admission::New,
        }
        // solution: end
    }

    /// Stores the answer to an attempt, unless the sender no longer needs it, and tracks whether the message
    /// is still buffered.
    pub fn answer(&mut self, life: u64, attempt: u64, answer: Answer) {
        if life != self.life {
            return;
        }
        if attempt >= self.settled {
            self.answers.insert(attempt, answer);
        }
        if answer == Answer::Pending {
            self.held.insert(attempt);
        } else {
            self.held.remove(&attempt);
        }
    }

    /// Returns whether the message of this attempt is still in a buffer on this node.
    pub fn holds(&self, life: u64, attempt: u64) -> bool {
        life == self.life && self.held.contains(&attempt)
    }

    /// Returns the number of stored answers.
    pub fn remembered(&self) -> usize {
        self.answers.len()
    }
}
