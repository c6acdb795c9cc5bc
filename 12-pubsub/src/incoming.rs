//! The samples of one publisher, as a reader gets them.

use crate::contract::{Offer, Reliability};
use crate::message::{History, Place, Sample};
use simnet::Time;
use simnet::trace::Name;
use std::time::Duration;

/// What a reader does with a sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// It is new, and the next.
    New,
    /// The reader has it already, or does without it.
    Copy,
    /// An earlier one is missing, which will be sent again.
    Gap,
}

/// A reader's state of one publisher.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Incoming {
    /// The topic.
    pub topic: Name,
    /// The contract.
    pub offer: Offer,
    /// The publisher's life.
    pub session: u64,
    /// Whether lost samples are sent again.
    repairs: bool,
    /// The first sample that counts.
    pub first: u64,
    /// The number of the next sample.
    pub next: u64,
    /// Samples that were heard.
    pub heard: u64,
    /// Samples that are lost.
    pub missed: u64,
    /// Samples that were dropped, here or at the broker, since a stronger publisher was there.
    pub shadowed: u64,
    /// When the last sample came, by the reader's clock. `None` before the first.
    pub sample_at: Option<Time>,
    /// When anything came.
    pub alive_at: Time,
}

impl Incoming {
    /// The state of a reader that was just welcomed.
    pub fn new(welcome: &History, best_effort: bool, now: Time) -> Self {
        let History { session, ref topic, offer, first, .. } = *welcome;
        Incoming {
            topic: topic.clone(),
            offer,
            session,
            repairs: offer.reliability == Reliability::Reliable && !best_effort,
            first,
            next: first,
            heard: 0,
            missed: 0,
            shadowed: 0,
            sample_at: None,
            alive_at: now,
        }
    }

    /// Up to where the reader has all samples.
    pub fn place(&self) -> Place {
        Place { session: self.session, next: self.next }
    }

    /// Whether the next sample is this one, and what has become of those before it. `next` rises, and each number that it passes is counted once: as
    /// missed, as shadowed, or as this sample, which the caller counts.
    ///
    /// The samples after `sample.previous` and before `sample.number` were shadowed. If others are missing, they are lost, unless lost samples are
    /// sent again: then this one has to wait for them.
    pub fn take(&mut self, sample: &Sample) -> Taken {
        // solution: begin — Part B: take each sample once, in order
        if sample.number < self.next {
            return Taken::Copy;
        }
        if sample.previous >= self.next {
            if self.repairs {
                return Taken::Gap;
            }
            self.missed += sample.previous + 1 - self.next;
            self.next = sample.previous + 1;
        }
        self.shadowed += sample.number - self.next;
        self.next = sample.number + 1;
        Taken::New
        // solution: end
    }

    /// Whether the publisher is there: something has come within its lease, and a sample within its deadline. Both are measured by the reader's
    /// clock, and the deadline begins with the first sample.
    pub fn is_there(&self, now: Time) -> bool {
        // solution: begin — Part C: is the publisher there?
        let ms = |ms: u32| Duration::from_millis(ms.into());
        let Some(sample_at) = self.sample_at else { return false };
        now - self.alive_at <= ms(self.offer.lease_ms)
            && self.offer.deadline_ms.is_none_or(|deadline| now - sample_at <= ms(deadline))
        // solution: end
    }
}
