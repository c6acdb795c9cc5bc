//! The commands that clients submit. Provided code.

use crate::setup::Roles;
use crate::store::Command;
use serde::{Deserialize, Serialize};
use simnet::random::Purpose;
use simnet::{Random, RandomSource};

/// A pattern of commands. Every written value is unique, so a read identifies the write that it observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Workload {
    /// Each client writes new keys of its own, and reads them back. Executing a command twice is harmless, so
    /// Parts A to C need no duplicate detection.
    Idempotent,
    /// All clients get, put and append on the same keys.
    Mixed,
    /// The client `c1` only reads the key `k1`, and the others only write it.
    OneReader,
    /// Each client overwrites the keys in turn, so the log grows while the store does not.
    Overwrite,
    /// The client `c1` only writes the key `k1`, and the others only read it.
    OneWriter,
}

/// Returns the command with this `number` of this `client`. Both are counted from 1.
pub fn command(roles: &Roles, client: u32, number: u32) -> Command {
    let seed = roles.workload_seed ^ (u64::from(client) << 32 | u64::from(number));
    let mut random = Random::new(seed, Purpose::Workload);
    // The client and the number make the value unique, and dots pad it to its minimum size.
    let label = format!("c{client}.{number};");
    let value = format!("{label:.<width$}", width = roles.value_bytes as usize);
    match roles.workload {
        // Every third command reads one of the keys that the commands 1, 4, 7, … have written.
        Workload::Idempotent if number.is_multiple_of(3) => {
            Command::Get { key: format!("c{client}.k{}", 1 + 3 * random.below((number / 3).into())) }
        }
        Workload::Idempotent => Command::Put { key: format!("c{client}.k{number}"), value },
        Workload::Mixed => {
            let key = format!("k{}", 1 + random.below(roles.keys.into()));
            match random.below(6) {
                0 => Command::Put { key, value },
                1 | 2 => Command::Get { key },
                _ => Command::Append { key, suffix: value },
            }
        }
        Workload::OneReader if client == 1 => Command::Get { key: "k1".to_string() },
        Workload::OneReader => Command::Put { key: "k1".to_string(), value },
        Workload::OneWriter if client == 1 => Command::Put { key: "k1".to_string(), value },
        Workload::OneWriter => Command::Get { key: "k1".to_string() },
        Workload::Overwrite => Command::Put { key: format!("k{}", 1 + number % roles.keys), value },
    }
}
