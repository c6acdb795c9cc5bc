//! Backoff for the attempts to a full receiver. Provided code.
//!
//! A full receiver sends a [`Message::Room`] once it has space. That message may be lost, so [`Peer::watch_flights`] tries
//! such a receiver with one message in every check. With large messages, those attempts alone would fill a link, so this
//! module makes the check skip the receiver for a pause that doubles with each refusal.

use crate::message::{Answer, End, Message};
use crate::pacing::transmission_time;
use crate::peer::Peer;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The size in bytes from which a refused message causes a pause.
const LARGE_BYTES: usize = 1 << 10;
/// The longest pause, as a multiple of `Pace::silence`. The message's transmission time is added to it.
const MAX_PAUSE_TIMEOUTS: u32 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Pause {
    length: Duration,
    until: Time,
}

/// The receivers that have refused a large message, and have not accepted one since.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FullReceivers(BTreeMap<End, Pause>);

impl FullReceivers {
    /// Records that `message` has arrived from the node `from`. The caller must still handle it.
    pub(crate) fn observe(&mut self, from: NodeId, message: &Message, peer: &Peer, now: Time) {
        let Message::Receipt { life, attempt, answer, .. } = message else { return };
        let Some(link) = peer.outgoing.get(&from) else { return };
        let Some(flight) = link.flights.get(attempt) else { return };
        if Some(*life) != peer.life {
            return;
        }
        let bytes = flight.parcel.body.bytes().len();
        if *answer != Answer::Full || bytes < LARGE_BYTES {
            self.0.remove(&flight.to);
            return;
        }

        let pause = self.0.entry(flight.to).or_insert(Pause { length: peer.pace.resend, until: now });
        // The refusals of one burst count once.
        if now >= pause.until {
            let longest = MAX_PAUSE_TIMEOUTS * peer.pace.silence + transmission_time(bytes, &peer.pace);
            pause.length = longest.min(2 * pause.length);
            pause.until = now + pause.length;
        }
    }

    /// Runs `check`, in which each paused receiver seems to have an attempt in flight, so that it gets no other.
    pub(crate) fn skip_during(&mut self, peer: &mut Peer, now: Time, check: impl FnOnce(&mut Peer)) {
        self.0.retain(|end, _| peer.spaces.contains_key(end));
        let mut skipped = Vec::new();
        for (end, pause) in &self.0 {
            if let Some(space) = peer.spaces.get_mut(end)
                && space.room == 0
                && now < pause.until
            {
                space.flying += 1;
                skipped.push(end);
            }
        }

        check(peer);

        for end in skipped {
            if let Some(space) = peer.spaces.get_mut(end) {
                space.flying = space.flying.saturating_sub(1);
            }
        }
    }
}
