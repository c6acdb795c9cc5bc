//! Seeded mutation of byte strings, for testing decoders.

use simnet_core::random::{Purpose, Random, RandomSource};

/// A generator of corrupted inputs.
///
/// It is a simple fuzzer that runs anywhere. It has no coverage feedback, but it needs no nightly compiler,
/// and a seed always produces the same inputs.
#[derive(Debug)]
pub struct Mutations {
    random: Random,
    bytes: Vec<u8>,
}

impl Mutations {
    /// Creates a generator whose output is determined by `seed`.
    pub fn new(seed: u64) -> Self {
        Mutations { random: Random::new(seed, Purpose::Faults), bytes: Vec::new() }
    }

    /// Returns the number of inputs to try: `SIMNET_MUTATIONS` if that environment variable is set, and
    /// `default_count` otherwise.
    pub fn bounded(&self, default_count: u64) -> u64 {
        std::env::var("SIMNET_MUTATIONS").ok().and_then(|text| text.parse().ok()).unwrap_or(default_count)
    }

    /// Returns `good` with 1 to 4 mutations or, in 1 of 16 calls, up to 63 random bytes.
    pub fn mutate(&mut self, good: &[u8]) -> &[u8] {
        self.bytes.clear();
        if self.random.below(16) == 0 {
            for _ in 0..self.random.below(64) {
                self.bytes.push(self.random.bits() as u8);
            }
            return &self.bytes;
        }
        self.bytes.extend_from_slice(good);
        for _ in 0..=self.random.below(4) {
            self.mutate_once();
        }
        &self.bytes
    }

    fn mutate_once(&mut self) {
        let length = self.bytes.len();
        if length == 0 {
            self.bytes.push(self.random.bits() as u8);
            return;
        }
        let at = self.random.below(length as u64) as usize;
        match self.random.below(7) {
            0 => self.bytes[at] ^= 1 << self.random.below(8),
            1 => self.bytes[at] = *self.random.pick(&[0, 1, 0x7F, 0x80, 0xFE, 0xFF]),
            2 => self.bytes[at] = self.random.bits() as u8,
            3 => self.bytes.truncate(at),
            4 => self.bytes.insert(at, self.random.bits() as u8),
            5 => {
                self.bytes.remove(at);
            }
            _ => {
                // Insert a copy of a random range at a random offset.
                let end = at + self.random.below((length - at) as u64 + 1) as usize;
                let piece = self.bytes[at..end].to_vec();
                let to = self.random.below(length as u64 + 1) as usize;
                self.bytes.splice(to..to, piece);
            }
        }
    }
}
