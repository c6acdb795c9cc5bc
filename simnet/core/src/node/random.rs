//! Seeded random numbers. Each purpose has its own stream, and the generator never changes, so seeds stay
//! reproducible.

use crate::node::time::micros;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

/// A source of random choices. The simulator uses a seeded stream, while the model checker explores every
/// possible value.
pub trait RandomSource {
    /// Returns a uniformly random number in `0..bound`, or 0 if `bound` is 0.
    fn below(&mut self, bound: u64) -> u64;

    /// Returns a duration in `range`, for a timer. The model checker, which does not model time, always
    /// returns the start of the range instead of exploring every value.
    fn duration(&mut self, range: Range<Duration>) -> Duration;
}

/// Selects one of the independent random streams of a run, so that using one more number for one purpose does
/// not change the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Message loss, duplication and delays.
    Network,
    /// Choices within a fault, such as which bit flips or which message is replayed.
    Faults,
    /// The requests that clients make.
    Workload,
    /// The parameters of a run, such as cluster size, network conditions and the fault plan.
    Swarm,
    /// The latency of storage syncs.
    Storage,
    /// The assignment of nodes to hosts.
    Placement,
    /// The choices of the node with this id, through [`Context::random`](crate::Context::random).
    Node(u32),
}

impl Purpose {
    fn salt(self) -> u64 {
        match self {
            Purpose::Network => 1,
            Purpose::Faults => 2,
            Purpose::Workload => 3,
            Purpose::Swarm => 4,
            Purpose::Storage => 5,
            Purpose::Placement => 6,
            Purpose::Node(node) => 1 << 32 | u64::from(node),
        }
    }
}

/// A seeded random number generator: xoshiro256++ (Blackman and Vigna, 2018), whose output does not depend on
/// a library version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Random(Xoshiro256PlusPlus);

impl Random {
    /// Creates the stream for `purpose` in the run with this `seed`.
    pub fn new(seed: u64, purpose: Purpose) -> Self {
        // Mix twice, so that adjacent seeds and salts give unrelated streams.
        let mixed = mix(mix(seed).wrapping_add(purpose.salt()));
        Random(Xoshiro256PlusPlus::seed_from_u64(mixed))
    }

    /// Returns 64 uniformly random bits.
    pub fn bits(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Returns a uniformly random number in `range`, or its start if the range is empty.
    pub fn between(&mut self, range: Range<u64>) -> u64 {
        range.start + self.below(range.end.saturating_sub(range.start))
    }

    /// Returns `true` with probability `chance`.
    pub fn happens(&mut self, chance: Chance) -> bool {
        if chance == Chance::NEVER {
            return false;
        }
        self.below(Chance::ALWAYS.0.into()) < u64::from(chance.0)
    }

    /// Returns a uniformly random element of `items`.
    ///
    /// # Panics
    /// Panics if `items` is empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        assert!(!items.is_empty(), "cannot pick an element from an empty slice");
        &items[self.below(items.len() as u64) as usize]
    }

    /// Shuffles `items` in place, with the Fisher–Yates algorithm.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = self.below(last as u64 + 1) as usize;
            items.swap(last, other);
        }
    }
}

impl RandomSource for Random {
    #[inline]
    fn below(&mut self, bound: u64) -> u64 {
        // Lemire 2019 without the rejection step: the bias is below bound / 2^64.
        ((u128::from(self.0.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    fn duration(&mut self, range: Range<Duration>) -> Duration {
        Duration::from_micros(self.between(micros(range.start)..micros(range.end)))
    }
}

/// Scrambles the bits of `word` with the SplitMix64 finalizer (Steele, Lea and Flood, 2014).
#[inline]
pub(crate) fn mix(word: u64) -> u64 {
    let word = word.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let word = (word ^ (word >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    word ^ (word >> 31)
}

/// A probability, stored in millionths and written as a percentage, such as `0.5%`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Chance(u32);

impl Chance {
    /// A probability of 0%.
    pub const NEVER: Chance = Chance(0);
    /// A probability of 100%.
    pub const ALWAYS: Chance = Chance(1_000_000);

    /// Creates a probability from a percentage. Values above 100 are clamped.
    pub const fn percent(percent: u32) -> Self {
        Chance(if percent > 100 { 1_000_000 } else { percent * 10_000 })
    }

    /// Creates a probability from millionths. Values above 1,000,000 are clamped.
    pub const fn millionths(millionths: u32) -> Self {
        Chance(if millionths > 1_000_000 { 1_000_000 } else { millionths })
    }

    /// Returns the probability in millionths, from 0 to 1,000,000.
    pub const fn as_millionths(self) -> u32 {
        self.0
    }
}

impl fmt::Display for Chance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = self.0 / 10_000;
        let rest = self.0 % 10_000;
        if rest == 0 {
            write!(f, "{whole}%")
        } else {
            write!(f, "{whole}.{}%", format!("{rest:04}").trim_end_matches('0'))
        }
    }
}

impl FromStr for Chance {
    type Err = String;

    /// Parses a percentage with up to 4 decimal places, such as `20%` or `0.5%`.
    fn from_str(text: &str) -> Result<Self, String> {
        match percentage_in_millionths(text) {
            Some(millionths) if millionths <= Chance::ALWAYS.0 => Ok(Chance(millionths)),
            _ => Err(format!(
                "invalid probability `{text}`: expected a percentage from 0% to 100%, such as 20% or 0.5%"
            )),
        }
    }
}

/// Parses a percentage with up to 4 decimal places. The result may exceed 100%.
fn percentage_in_millionths(text: &str) -> Option<u32> {
    let number = text.trim().strip_suffix('%')?.trim();
    let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
    if decimals.is_empty() || decimals.len() > 4 || !decimals.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    let whole: u32 = whole.parse().ok()?;
    // One percent is 10,000 millionths, so padding to 4 digits converts the decimals to millionths.
    let decimals: u32 = format!("{decimals:0<4}").parse().ok()?;
    whole.checked_mul(10_000)?.checked_add(decimals)
}

/// Parses a 64-bit seed, in decimal or in hexadecimal with the prefix `0x`.
///
/// # Errors
/// Returns a message that quotes the text and describes the expected format.
pub fn parse_seed(text: &str) -> Result<u64, String> {
    let digits = text.trim();
    let hex = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X"));
    let number = match hex {
        Some(hex) => u64::from_str_radix(hex, 16),
        None => digits.parse(),
    };
    match number {
        // Reject a plus sign, which the standard library accepts.
        Ok(seed) if !digits.contains('+') => Ok(seed),
        _ => Err(format!(
            "invalid seed `{text}`: expected a number from 0 to {}, in decimal or hexadecimal (0x2a)",
            u64::MAX
        )),
    }
}
