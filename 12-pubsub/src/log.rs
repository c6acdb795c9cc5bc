//! The samples of one publisher, as the publisher keeps them, and each broker.

use crate::contract::{Offer, Reliability, Request};
use crate::message::{History, Place, Sample};
use simnet::NodeId;
use simnet::trace::Name;
use std::collections::VecDeque;

/// The last samples of a publisher.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Log {
    /// The topic.
    pub topic: Name,
    /// The contract: also says how many samples are kept.
    pub offer: Offer,
    /// The publisher's life.
    pub session: u64,
    /// The samples, oldest first.
    samples: VecDeque<Sample>,
    /// The last sample that is no longer here.
    forgotten: u64,
    /// The last sample that was passed on, or is lost.
    last: u64,
    /// The number of the next sample.
    next: u64,
}

impl Log {
    /// An empty log, which begins with the sample `next`.
    pub fn new(topic: Name, offer: Offer, session: u64, next: u64) -> Self {
        Log { topic, offer, session, samples: VecDeque::new(), forgotten: next - 1, last: next - 1, next }
    }

    /// The number of the next sample.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Keeps a new sample, and forgets the oldest if there are more than the offer's `history`. Returns it as it is passed on: with `last` as the sample
    /// before it. Then `last` and `next` follow from this one.
    pub fn keep(&mut self, number: u64, value: u32) -> Sample {
        // solution: begin — Part B: keep the last samples
        let sample = Sample { number, previous: self.last, value };
        (self.last, self.next) = (number, number + 1);
        self.samples.push_back(sample.clone());
        while self.samples.len() > self.offer.history as usize {
            self.forgotten = self.samples.pop_front().map_or(self.forgotten, |oldest| oldest.number);
        }
        sample
        // solution: end
    }

    /// The samples before `next` are not passed on: they are shadowed.
    pub fn skip(&mut self, next: u64) {
        self.next = self.next.max(next);
    }

    /// The samples before `next` are lost. Those that are kept would leave a gap, so they go, too.
    pub fn lose(&mut self, next: u64) {
        self.samples.clear();
        (self.forgotten, self.last, self.next) = (next - 1, next - 1, next);
    }

    /// The answer to a reader that has all samples before its `place`, or is new: the samples from `first` on. A place in another life of the publisher says
    /// nothing about these samples, so that reader is new, too. The answer to a new reader is a `welcome`.
    pub fn history(&self, publisher: NodeId, place: Option<Place>, request: &Request) -> History {
        // solution: begin — Part B: put the history together
        let place = place.filter(|place| place.session == self.session);
        let first = self.first(place, request);
        let samples = self.samples.iter().filter(|sample| sample.number >= first).cloned().collect();
        let (session, topic, offer, next) = (self.session, self.topic.clone(), self.offer, self.next);
        History { publisher, session, topic, offer, welcome: place.is_none(), first, samples, next }
        // solution: end
    }

    /// The first sample that this reader gets. A newcomer gets as many as it has asked for. Of lost samples nobody gets what is no longer here, and a
    /// reader that wants best effort gets none.
    fn first(&self, place: Option<Place>, request: &Request) -> u64 {
        // solution: begin — Part B: choose where a reader begins
        let Some(place) = place else {
            let before = self.samples.len().saturating_sub(request.history as usize);
            return self.samples.get(before).map_or(self.next, |sample| sample.number);
        };
        match request.reliability {
            Reliability::BestEffort => place.next.max(self.last + 1),
            Reliability::Reliable => place.next.max(self.forgotten + 1),
        }
        // solution: end
    }
}
