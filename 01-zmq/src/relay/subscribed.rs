//! Filters out the duplicate subscriptions that an XSUB sends to one publisher. No I/O. Provided code.
//!
//! The XSUB of `zeromq` may skip a publisher that is connecting while it subscribes. The pub/sub proxy
//! therefore resends all subscriptions whenever a publisher connects. This filter drops the duplicates,
//! because a publisher that received a subscription twice would need two unsubscriptions.

use simnet::local::zmtp::{Head, MORE, Part, Reader};
use std::collections::BTreeSet;

/// The topics that one publisher has been asked for.
#[derive(Clone, Debug, Default)]
pub struct Subscribed {
    reader: Reader,
    /// The frame that is being received.
    frame: Vec<u8>,
    topics: BTreeSet<Vec<u8>>,
}

impl Subscribed {
    /// Returns the socket's `bytes` without duplicate subscriptions, and without unsubscriptions from unknown
    /// topics.
    pub fn filter(&mut self, mut bytes: &[u8]) -> Vec<u8> {
        let mut forwarded = Vec::new();
        while let Some(part) = self.reader.read(&mut bytes).expect("our own socket sends valid ZMTP") {
            match part {
                Part::Greeting(all) | Part::Ready(all) | Part::Command(all) => forwarded.extend(all),
                Part::Head(head) => self.frame = head.to_bytes(),
                Part::Body(body) => self.frame.extend_from_slice(body),
            }
            if self.reader.is_between_frames() {
                let frame = std::mem::take(&mut self.frame);
                let must_forward = self.record(&frame);
                if must_forward {
                    forwarded.extend(frame);
                }
            }
        }
        forwarded
    }

    /// Updates the topics if `frame` is a subscription (the byte 1 and a topic) or an unsubscription (the byte 0
    /// and a topic). Returns whether to forward it: `false` only for one of these that changes nothing.
    fn record(&mut self, frame: &[u8]) -> bool {
        let Some((head, body)) = Head::split(frame) else { return true };
        if head.flags & MORE != 0 {
            return true;
        }
        match body {
            [1, topic @ ..] => self.topics.insert(topic.to_vec()),
            [0, topic @ ..] => self.topics.remove(topic),
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result must not depend on how the bytes are split into reads.
    #[test]
    fn duplicate_subscriptions_and_unsubscriptions_are_dropped() {
        let hello = simnet::local::zmtp::handshake("XSUB");
        let long = [&[2, 0, 0, 0, 0, 0, 0, 1, 0, 1][..], &[7; 255]].concat();
        let begin = &b"\0\x02\x01a"[..];
        let end = &b"\0\x02\0a"[..];
        let sent =
            [&hello[..], end, begin, begin, &long, b"\0\x01\x01", begin, end, end, &long, begin].concat();
        let received = [&hello[..], begin, &long, b"\0\x01\x01", end, begin].concat();
        for pieces in [1, 2, 3, 64, 1000] {
            let mut subscribed = Subscribed::default();
            let forwarded: Vec<u8> = sent.chunks(pieces).flat_map(|piece| subscribed.filter(piece)).collect();
            assert_eq!(forwarded, received, "pieces of {pieces}");
        }
    }
}
