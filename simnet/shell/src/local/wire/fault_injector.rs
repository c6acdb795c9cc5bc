//! Seeded fault injection for datagram transports: drops, duplicates and reorders datagrams. This module does
//! no I/O.

use serde::{Deserialize, Serialize};
use simnet_core::random::{Chance, Purpose, Random, RandomSource};
use simnet_core::swarm::NetworkConditions;

/// The probability of each fault, per datagram.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireFaults {
    /// The probability that a datagram is dropped.
    pub drop: Chance,
    /// The probability that a datagram is sent twice.
    pub duplicate: Chance,
    /// The probability that a datagram is held back until a few later ones have been sent.
    pub reorder: Chance,
}

impl WireFaults {
    /// Injects no faults.
    pub const NONE: WireFaults =
        WireFaults { drop: Chance::NEVER, duplicate: Chance::NEVER, reorder: Chance::NEVER };
}

impl From<&NetworkConditions> for WireFaults {
    /// Uses the conditions' loss and duplication rates. Their rate of stragglers (messages with an unusually
    /// long delay) becomes the reordering rate.
    fn from(conditions: &NetworkConditions) -> Self {
        WireFaults {
            drop: conditions.loss,
            duplicate: conditions.duplication,
            reorder: conditions.straggling,
        }
    }
}

/// The number of datagrams affected by each injected fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InjectedFaults {
    /// Datagrams that were discarded.
    pub dropped: u64,
    /// Datagrams that were sent twice.
    pub duplicated: u64,
    /// Datagrams that were held back until later ones had been sent.
    pub reordered: u64,
}

/// Loses, duplicates and reorders datagrams.
#[derive(Clone, Debug)]
pub struct FaultInjector {
    random: Random,
    wire: WireFaults,
    /// Held datagrams, each with the number of further sends before its release.
    held: Vec<(u64, Vec<u8>)>,
    injected: InjectedFaults,
}

/// The maximum number of datagrams that overtake a held one.
const MAX_OVERTAKES: u64 = 6;

impl FaultInjector {
    /// Creates an injector with these probabilities, whose decisions are determined by `seed`.
    pub fn new(seed: u64, wire: WireFaults) -> Self {
        let random = Random::new(seed, Purpose::Network);
        FaultInjector { random, wire, held: Vec::new(), injected: InjectedFaults::default() }
    }

    /// The faults injected so far.
    pub fn injected(&self) -> InjectedFaults {
        self.injected
    }

    /// Returns the datagrams to transmit when `datagram` is sent: zero, one or two copies of it, and any held
    /// datagrams that are due.
    pub fn pass(&mut self, datagram: Vec<u8>) -> Vec<Vec<u8>> {
        let mut out = Vec::new();
        if self.random.happens(self.wire.drop) {
            self.injected.dropped += 1;
        } else {
            if self.random.happens(self.wire.duplicate) {
                self.injected.duplicated += 1;
                out.push(datagram.clone());
            }
            if self.random.happens(self.wire.reorder) {
                self.injected.reordered += 1;
                self.held.push((1 + self.random.below(MAX_OVERTAKES), datagram));
            } else {
                out.push(datagram);
            }
        }

        for (sends_left, held) in &mut self.held {
            *sends_left -= 1;
            if *sends_left == 0 {
                out.push(std::mem::take(held));
            }
        }
        self.held.retain(|(sends_left, _)| *sends_left > 0);
        out
    }
}
