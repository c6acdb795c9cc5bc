//! Validates and tracks the [ZMTP](simnet::local::zmtp) byte stream of one subscriber, so that its
//! subscriptions can be canceled when it disconnects. No I/O.

pub use simnet::local::zmtp::ZmtpError as GateError;

use crate::weather::subscription::Subscription;
use simnet::local::zmtp::{self, Head, MORE, Part, Reader};
use std::collections::BTreeMap;

/// The maximum size of a subscription frame in bytes, including the byte before the topic.
pub const LONGEST_SUBSCRIPTION: usize = 64 << 10;
/// The maximum number of subscriptions per subscriber.
pub const MOST_SUBSCRIPTIONS: usize = 10_000;

/// A filter between one subscriber and the XPUB socket, which records the subscriber's subscriptions.
#[derive(Clone, Debug)]
pub struct Gate {
    pub(crate) reader: Reader,
    /// The frame that is being received.
    frame: Vec<u8>,
    /// The number of active subscriptions to each topic.
    open: BTreeMap<Vec<u8>, usize>,
    /// The sum of the counts in `open`.
    count: usize,
}

impl Default for Gate {
    fn default() -> Self {
        let reader = Reader::new(LONGEST_SUBSCRIPTION);
        Gate { reader, frame: Vec::new(), open: BTreeMap::new(), count: 0 }
    }
}

impl Gate {
    /// Validates the next bytes from the subscriber, and returns the bytes to forward. Only whole frames are
    /// forwarded, so that other frames can be inserted between them.
    ///
    /// # Errors
    /// Fails if the subscriber violates the protocol or a limit. The caller must then close the connection.
    pub fn pass(&mut self, mut bytes: &[u8]) -> Result<Vec<u8>, GateError> {
        let mut passed = Vec::new();
        while let Some(part) = self.reader.read(&mut bytes)? {
            match part {
                Part::Greeting(handshake) | Part::Ready(handshake) => passed.extend(handshake),
                Part::Command(_) => {}
                Part::Head(head) if head.flags & MORE != 0 => return Err(GateError::Parts),
                Part::Head(head) => self.frame = head.to_bytes(),
                Part::Body(body) => self.frame.extend_from_slice(body),
            }
            if self.reader.is_between_frames() {
                let frame = std::mem::take(&mut self.frame);
                if let Some((_, body)) = Head::split(&frame) {
                    for _ in 0..self.copies(body)? {
                        passed.extend(&frame);
                    }
                }
            }
        }
        Ok(passed)
    }

    /// Returns how many copies of the subscriber's message `body` to forward to the XPUB socket; 0 drops it.
    /// A valid subscription or unsubscription is also recorded.
    fn copies(&mut self, body: &[u8]) -> Result<usize, GateError> {
        match Subscription::from_frames(&[body]) {
            Ok(subscription) => self.record(&subscription),
            // Forward a malformed message, so that the program that reads the XPUB socket can report it.
            Err(_) => Ok(1),
        }
    }

    /// Records a subscription or an unsubscription, and returns how many copies of it to forward.
    ///
    /// An unsubscription without a matching subscription is dropped, because it would cancel another
    /// subscriber's. libzmq sends every repeated subscription but only the last unsubscription, so that one
    /// is forwarded once per subscription.
    fn record(&mut self, subscription: &Subscription) -> Result<usize, GateError> {
        let topic = subscription.topic().to_vec();
        match subscription {
            Subscription::Begin(_) if self.count == MOST_SUBSCRIPTIONS => {
                Err(GateError::TooMany { most: MOST_SUBSCRIPTIONS })
            }
            Subscription::Begin(_) => {
                *self.open.entry(topic).or_default() += 1;
                self.count += 1;
                Ok(1)
            }
            Subscription::End(_) => {
                let begun = self.open.remove(&topic).unwrap_or(0);
                self.count -= begun;
                Ok(begun)
            }
        }
    }

    /// Returns the bytes that cancel all active subscriptions of a subscriber that has disconnected.
    ///
    /// They consist of one [`frame`] with a [`Subscription::End`] for each subscription, so a topic that was
    /// subscribed to twice appears twice. Topics are in ascending order. Afterwards the gate has no
    /// subscriptions, and a second call returns nothing.
    pub fn goodbye(&mut self) -> Vec<u8> {
        let mut frames = Vec::new();
        // solution: begin — Part B: cancel a disconnected subscriber's subscriptions
        for (topic, count) in std::mem::take(&mut self.open) {
            for _ in 0..count {
                frames.extend(frame(&Subscription::End(topic.clone()).to_bytes()));
            }
        }
        self.count = 0;
        // solution: end
        frames
    }
}

/// Encodes `body` as a ZMTP message of one frame.
pub fn frame(body: &[u8]) -> Vec<u8> {
    zmtp::frame(0, body)
}
