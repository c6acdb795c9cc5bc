//! The default port and the clock, which several subcommands share. Provided code.

use metrics::clock::wall;

/// The publisher's default TCP port.
pub const PORT: u16 = 5556;

/// Returns the wall-clock time, in nanoseconds since the Unix epoch.
pub fn now() -> u64 {
    u64::try_from(wall::now_ns()).unwrap_or(0)
}
