//! Decides from a receiver's outputs whether it has missed messages. Provided code.

use crate::{Output, Tsi};
use simnet::text::plural;
use std::collections::VecDeque;

/// The number of ended sessions that are remembered, in order to recognize one that reappears.
const MAX_ENDED_SESSIONS: usize = 4_096;

/// What a subscriber knows about the messages that it has missed.
#[derive(Default)]
pub struct Losses {
    /// The sessions that have ended or expired, oldest first.
    ended: VecDeque<Tsi>,
}

impl Losses {
    /// Returns a warning if `output` shows that messages are missing, or may be.
    pub fn check(&mut self, output: &Output) -> Option<String> {
        let warning = match output {
            Output::Lost { tsi, packets } => {
                format!(
                    "lost: {} of {tsi} could not be recovered, so some messages are missing",
                    plural(packets, "packet")
                )
            }
            // After a long outage, the session has expired, and the receiver starts again as a late joiner.
            Output::Joined { tsi, .. } if self.ended.contains(tsi) => {
                format!(
                    "lost: {tsi} is back after its session expired, so any messages sent in between are missing"
                )
            }
            Output::Ended { tsi } => {
                if self.ended.len() == MAX_ENDED_SESSIONS {
                    self.ended.pop_front();
                }
                self.ended.push_back(*tsi);
                return None;
            }
            _ => return None,
        };
        Some(warning)
    }
}
