//! The links of a topology under a stream, as TCP is one: a packet that a link loses is sent again, and what follows it waits.

use super::route::{LOST_ON_LINK, Routed};
use crate::hub::{Copies, Hub, Letter};
use crate::node::NodeId;
use crate::process::Message;
use crate::random::Random;
use std::collections::BTreeMap;
use std::time::Duration;

/// The least time, beside a round trip, after which TCP sends a packet again that was not acknowledged; each further time is twice as long.
const TIMEOUT_US: u64 = 200_000;
/// The longest time between two attempts.
const LONGEST_US: u64 = 120_000_000;
/// After so many attempts TCP gives the connection up.
const ATTEMPTS: u32 = 15;

/// Routes messages over the links of a network as streams carry them.
///
/// It promises what [`Routed`] does, and: the first message from one node to another waits for a round trip, in which the connection is opened. A message
/// that a link loses at random is sent again until it arrives, and messages between two nodes stay in order. What a link loses while it is down is lost.
#[derive(Clone, Debug)]
pub struct Streamed {
    routed: Routed,
    /// When the last message from one node to another arrives.
    last_us: BTreeMap<(NodeId, NodeId), u64>,
}

impl Streamed {
    /// Streams over these links.
    pub fn over(routed: Routed) -> Self {
        Streamed { routed, last_us: BTreeMap::new() }
    }
}

impl<M: Message> Hub<M> for Streamed {
    fn route(&mut self, letter: &Letter<'_, M>, random: &mut Random, copies: &mut Copies) {
        let pair = (letter.from, letter.to);
        let round_trip_us = 2 * self.routed.delay_us(letter.from, letter.to);
        let mut leaves_us = letter.at.0;
        if !self.last_us.contains_key(&pair) {
            leaves_us = leaves_us.saturating_add(round_trip_us);
        }
        let mut timeout_us = TIMEOUT_US.saturating_add(round_trip_us);
        let mut attempts = 1;
        let arrives_us = loop {
            match self.routed.pass(letter, leaves_us, random) {
                Err(LOST_ON_LINK) if attempts < ATTEMPTS => {
                    attempts += 1;
                    leaves_us = leaves_us.saturating_add(timeout_us);
                    timeout_us = timeout_us.saturating_mul(2).min(LONGEST_US);
                }
                Err(why) => return copies.lose(why),
                Ok(at_us) => break at_us,
            }
        };
        let last_us = self.last_us.entry(pair).or_default();
        *last_us = arrives_us.max(*last_us);
        copies.deliver_after(Duration::from_micros((*last_us - letter.at.0).max(1)));
    }
}
