//! The receiving side: the publishers that a subscriber or a broker hears, and which of them has the word.

use crate::contract::Ownership;
use crate::incoming::{Incoming, Taken};
use crate::message::{History, Place, Sample};
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// What has become of samples.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    /// The reader was welcomed by a publisher, or by its next life.
    Welcome,
    /// This sample is heard.
    Heard(Sample),
    /// So many samples were shadowed, up to the one before `next`.
    Shadowed {
        /// The number of the next sample.
        next: u64,
        /// How many.
        count: u64,
    },
    /// So many samples are lost, up to the one before `next`.
    Missed {
        /// The number of the next sample.
        next: u64,
        /// How many.
        count: u64,
    },
}

/// What a message has brought.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Brought {
    /// What has become of samples, in order.
    pub news: Vec<News>,
    /// Whether samples are missing: ask for them.
    pub lacks: bool,
}

/// A reader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reader {
    /// By publisher.
    pub publishers: BTreeMap<NodeId, Incoming>,
    /// Whether the owner of a topic is decided here. Behind a broker it is not: only the owner's samples come.
    pub decides: bool,
    /// Whether the reader does without lost samples.
    best_effort: bool,
    /// Who was heard last, by topic.
    pub voices: BTreeMap<Name, NodeId>,
}

impl Reader {
    /// A reader that hears nobody.
    pub fn new(decides: bool, best_effort: bool) -> Self {
        Reader { publishers: BTreeMap::new(), decides, best_effort, voices: BTreeMap::new() }
    }

    /// The reader's place in the samples of each publisher.
    pub fn places(&self) -> BTreeMap<NodeId, Place> {
        self.publishers.iter().map(|(node, incoming)| (*node, incoming.place())).collect()
    }

    /// The publisher of an exclusive topic that is heard now: of those that are there, the strongest. Of equals it is the one with the lower id. A broker's
    /// reader also has publishers of other topics, and publishers that share theirs.
    pub fn owner(&self, topic: &Name, now: Time) -> Option<NodeId> {
        // solution: begin — Part C: find the owner
        let is_exclusive = |incoming: &Incoming| incoming.offer.ownership == Ownership::Exclusive;
        let all = self.publishers.iter().filter(|(_, other)| other.topic == *topic && is_exclusive(other));
        let there = all.filter(|(_, incoming)| incoming.is_there(now));
        let strongest = there.max_by_key(|(node, incoming)| (incoming.offer.strength, Reverse(**node)));
        strongest.map(|(node, _)| *node)
        // solution: end
    }

    /// Earlier samples have come: as a welcome, or as the answer to a question for missing ones.
    ///
    /// The answer says all about the numbers before `history.next`. Those before `history.first` will not come any more, and those that are not among
    /// the samples were shadowed. A second welcome says neither: it was sent before the reader knew what it knows now.
    pub fn history(&mut self, history: History, now: Time) -> Brought {
        let mut brought = Brought::default();
        let publisher = history.publisher;
        if !self.admit(&history, now, &mut brought) {
            return brought;
        }
        let says_all = brought.news.contains(&News::Welcome) || !history.welcome;
        // solution: begin — Part B: take in earlier samples
        if let Some(incoming) = self.publishers.get_mut(&publisher) {
            incoming.alive_at = now;
            if says_all && history.first > incoming.next {
                let count = history.first - incoming.next;
                (incoming.missed, incoming.next) = (incoming.missed + count, history.first);
                brought.news.push(News::Missed { next: history.first, count });
            }
        }
        for sample in history.samples {
            self.take(publisher, history.session, sample, now, &mut brought);
            if brought.lacks {
                return brought;
            }
        }
        if let Some(incoming) = self.publishers.get_mut(&publisher)
            && says_all
            && history.next > incoming.next
        {
            let count = history.next - incoming.next;
            (incoming.shadowed, incoming.next) = (incoming.shadowed + count, history.next);
            brought.news.push(News::Shadowed { next: history.next, count });
        }
        // solution: end
        brought
    }

    /// Returns whether an answer counts, by the publisher's life that it is of.
    ///
    /// | the answer is of | and | the reader |
    /// |---|---|---|
    /// | an earlier life than the reader knows | | drops it |
    /// | the life that it knows | | takes it |
    /// | a later life, or an unknown publisher | no welcome | drops it, and `lacks` samples: it has to ask as a newcomer |
    /// | | a welcome | takes it, with a new [`Incoming`] and [`News::Welcome`] |
    ///
    /// The next life of a publisher goes on in its place: it keeps the `sample_at` of the earlier one.
    fn admit(&mut self, history: &History, now: Time, brought: &mut Brought) -> bool {
        // solution: begin — Part B: tell the lives of a publisher apart
        let known = self.publishers.get(&history.publisher);
        if let Some(known) = known.filter(|known| known.session >= history.session) {
            return known.session == history.session;
        }
        if !history.welcome {
            brought.lacks = true;
            return false;
        }
        let mut incoming = Incoming::new(history, self.best_effort, now);
        incoming.sample_at = known.and_then(|earlier| earlier.sample_at);
        self.publishers.insert(history.publisher, incoming);
        brought.news.push(News::Welcome);
        true
        // solution: end
    }

    /// A new sample has come.
    pub fn sample(&mut self, publisher: NodeId, session: u64, sample: Sample, now: Time) -> Brought {
        let mut brought = Brought::default();
        self.take(publisher, session, sample, now, &mut brought);
        brought
    }

    /// Takes a sample, and adds to `brought` what has become of it and of those before it, in the order of their numbers. A new one, also one that
    /// comes too early, shows that its publisher is there, and sets `sample_at` and `alive_at`; a copy does not.
    ///
    /// The next sample is heard: it is counted, and its publisher is the topic's voice. But where the reader `decides` and the offer is exclusive,
    /// `contest` says what becomes of it.
    fn take(&mut self, publisher: NodeId, session: u64, sample: Sample, now: Time, brought: &mut Brought) {
        let incoming = match self.publishers.get_mut(&publisher) {
            Some(incoming) if incoming.session == session => incoming,
            // Of a publisher, or a life of it, that has not welcomed this reader: it has to ask. Of an earlier life: late.
            known => return brought.lacks |= known.is_none_or(|known| known.session < session),
        };
        // solution: begin — Part B: say what has become of a sample
        if sample.number >= incoming.next {
            (incoming.sample_at, incoming.alive_at) = (Some(now), now);
        }
        let (missed, shadowed) = (incoming.missed, incoming.shadowed);
        let taken = incoming.take(&sample);
        let (missed, shadowed) = (incoming.missed - missed, incoming.shadowed - shadowed);
        if missed > 0 {
            brought.news.push(News::Missed { next: sample.previous + 1, count: missed });
        }
        if shadowed > 0 {
            brought.news.push(News::Shadowed { next: sample.number, count: shadowed });
        }
        match taken {
            Taken::Copy => {}
            Taken::Gap => brought.lacks = true,
            Taken::New if self.decides && incoming.offer.ownership == Ownership::Exclusive => {
                self.contest(publisher, sample, now, brought);
            }
            Taken::New => {
                incoming.heard += 1;
                self.voices.insert(incoming.topic.clone(), publisher);
                brought.news.push(News::Heard(sample));
            }
        }
        // solution: end
    }

    /// The next sample of an exclusive publisher has come. The owner's is heard, as any sample of a shared topic is. Any other is counted and reported
    /// as shadowed, and leaves the topic's voice as it is.
    fn contest(&mut self, publisher: NodeId, sample: Sample, now: Time, brought: &mut Brought) {
        // solution: begin — Part C: hear the owner alone
        let topic = self.publishers[&publisher].topic.clone();
        let is_owner = self.owner(&topic, now) == Some(publisher);
        let Some(incoming) = self.publishers.get_mut(&publisher) else { return };
        if is_owner {
            incoming.heard += 1;
            self.voices.insert(topic, publisher);
            brought.news.push(News::Heard(sample));
        } else {
            incoming.shadowed += 1;
            brought.news.push(News::Shadowed { next: sample.number + 1, count: 1 });
        }
        // solution: end
    }

    /// The reader decides from now on. Whoever was heard last gets time anew, since its silence may have been the earlier leader's; the others have
    /// to speak first.
    pub fn resume(&mut self, now: Time) {
        // solution: begin — Part D: give the owner its time anew
        for (node, incoming) in &mut self.publishers {
            let is_owner = self.voices.get(&incoming.topic) == Some(node);
            (incoming.alive_at, incoming.sample_at) = (now, is_owner.then_some(now));
        }
        // solution: end
    }
}
