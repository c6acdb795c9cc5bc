//! The payloads of the latest samples, by publisher, session and sequence number. Provided code.

use super::client::{Bytes, MAX_HISTORY_BYTES, cost};
use crate::message::{History, Message};
use simnet::NodeId;
use std::collections::BTreeMap;

/// Stores at most [`MAX_HISTORY_BYTES`] for the latest session of each publisher.
///
/// A broker evicts by the same rule as the gateway, and has only samples that the gateway had before it. It
/// therefore never evicts a payload that the gateway still stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Payloads(BTreeMap<NodeId, Session>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Session {
    session: u64,
    payloads: BTreeMap<u64, Bytes>,
    bytes: usize,
}

/// Returns the publisher and session of the samples in `message`, if it is of a kind that carries samples.
pub(super) fn origin(message: &Message) -> Option<(NodeId, u64)> {
    match message {
        Message::Sample { publisher, session, .. } => Some((*publisher, *session)),
        Message::History { history, .. } => Some((history.publisher, history.session)),
        _ => None,
    }
}

impl Payloads {
    /// Stores a payload, unless a later session is known. Evicts the lowest sequence numbers first.
    pub fn insert(&mut self, publisher: NodeId, session: u64, number: u64, payload: Bytes) {
        let stored = self.0.entry(publisher).or_default();
        if session < stored.session {
            return;
        }
        if session > stored.session {
            *stored = Session { session, ..Session::default() };
        }
        stored.bytes += cost(&payload);
        if let Some(replaced) = stored.payloads.insert(number, payload) {
            stored.bytes -= cost(&replaced);
        }
        while stored.bytes > MAX_HISTORY_BYTES
            && let Some((_, oldest)) = stored.payloads.pop_first()
        {
            stored.bytes -= cost(&oldest);
        }
    }

    /// Returns the payloads of the samples in `message`, or `None` if the message cannot be sent because its
    /// only sample has been evicted.
    ///
    /// A history is shortened to start after its last evicted sample, so that a reader which lacks that
    /// sample counts it as missed.
    pub fn attach(&self, message: &mut Message) -> Option<BTreeMap<u64, Bytes>> {
        match message {
            Message::Sample { publisher, session, sample, .. } => {
                let payload = self.payload(*publisher, *session, sample.number)?;
                Some(BTreeMap::from([(sample.number, payload.clone())]))
            }
            Message::History { history, .. } => {
                let mut payloads = BTreeMap::new();
                for sample in history.samples.iter().rev() {
                    let Some(payload) = self.payload(history.publisher, history.session, sample.number)
                    else {
                        break;
                    };
                    payloads.insert(sample.number, payload.clone());
                }

                let evicted = history.samples.len() - payloads.len();
                if evicted > 0 {
                    history.first = history.samples[evicted - 1].number + 1;
                    history.samples.drain(..evicted);
                }
                Some(payloads)
            }
            _ => Some(BTreeMap::new()),
        }
    }

    /// Returns the total cost of the stored payloads of `history`, which is at most [`MAX_HISTORY_BYTES`].
    pub fn bytes_of(&self, history: &History) -> usize {
        let numbers = history.samples.iter().map(|sample| sample.number);
        let stored = numbers.filter_map(|number| self.payload(history.publisher, history.session, number));
        stored.map(|payload| cost(payload)).sum()
    }

    /// Returns the payload of a sample, if it is stored.
    fn payload(&self, publisher: NodeId, session: u64, number: u64) -> Option<&Bytes> {
        let stored = self.0.get(&publisher)?;
        if stored.session != session {
            return None;
        }
        stored.payloads.get(&number)
    }

    /// Returns the total cost of the stored payloads.
    pub fn bytes(&self) -> usize {
        self.0.values().map(|stored| stored.bytes).sum()
    }
}
