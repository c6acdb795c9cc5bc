//! The readers of one server, and the samples that are on their way to them. Provided code.
//!
//! A `Subscribe` reports the reader's position when it was sent. On a busy link, later samples are always on their way
//! by then, and a reply that repeated them would double the traffic.

use super::PACE;
use crate::message::{History, Message};
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long a sample counts as being on its way.
const TRANSIT: Duration = Duration::from_secs(2);
/// How long a reader is sent samples after its last renewal. A broker keeps its subscription for longer.
const MAX_SILENCE: Duration = PACE.lease.saturating_mul(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct SentSample {
    session: u64,
    number: u64,
    at: Time,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Reader {
    last_renewal: Time,
    /// The recent samples of each publisher, oldest first.
    sent: BTreeMap<NodeId, VecDeque<SentSample>>,
}

/// The nodes that have recently subscribed at a node of this server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Readers(BTreeMap<NodeId, Reader>);

impl Readers {
    /// Records the renewal in a message from the node `from`, if it has one.
    pub fn record_renewal(&mut self, from: NodeId, message: &Message, now: Time) {
        let reader = match message {
            Message::Subscribe { .. } => from,
            Message::Replica { subscriber, .. } => *subscriber,
            _ => return,
        };
        self.0.entry(reader).or_default().last_renewal = now;
    }

    /// Forgets the readers that have stopped renewing their subscriptions.
    pub fn forget_silent(&mut self, now: Time) {
        self.0.retain(|_, reader| now < reader.last_renewal + MAX_SILENCE);
    }

    /// Returns whether to send a sample to `reader`, and if so records it. A reader that is only slow asks for the
    /// samples that it has missed.
    pub fn admit_sample(
        &mut self,
        reader: NodeId,
        publisher: NodeId,
        session: u64,
        number: u64,
        now: Time,
    ) -> bool {
        let Some(reader) = self.0.get_mut(&reader) else { return false };
        let sent = reader.sent.entry(publisher).or_default();
        while sent.pop_front_if(|oldest| now >= oldest.at + TRANSIT).is_some() {}
        sent.push_back(SentSample { session, number, at: now });
        true
    }

    /// Returns whether the first sample that `history` would repeat is on its way to `reader`. Forgets the earlier
    /// ones, which the reader has.
    pub fn is_on_its_way(&mut self, reader: NodeId, history: &History, now: Time) -> bool {
        if history.welcome {
            return false;
        }
        let Some(reader) = self.0.get_mut(&reader) else { return false };
        let Some(sent) = reader.sent.get_mut(&history.publisher) else { return false };
        sent.retain(|sample| sample.session == history.session && sample.number >= history.first);
        match (sent.front(), history.samples.first()) {
            (Some(oldest), Some(first)) => oldest.number == first.number && now < oldest.at + TRANSIT,
            _ => false,
        }
    }
}
