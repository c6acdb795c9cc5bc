//! Functions that several subcommands share.

use metrics::clock::wall;

/// The usual port.
pub const PORT: u16 = 5556;

/// Now, in nanoseconds since 1970.
pub fn now() -> u64 {
    u64::try_from(wall::now_ns()).unwrap_or(0)
}
