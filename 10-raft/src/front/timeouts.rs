//! The `--election` and `--heartbeat` flags of a member that serves real clients. Provided code.

use crate::member::Pace;
use simnet::lab::duration_flag;
use std::time::Duration;

/// The size of a snapshot chunk. It is large because only one chunk is in flight at a time, and a snapshot
/// can be hundreds of megabytes.
const SNAPSHOT_CHUNK_BYTES: usize = 1 << 20;

/// The timeouts of a member.
#[derive(clap::Args, Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Timeouts {
    /// The minimum election timeout, in milliseconds or with a unit. Each timeout is random, up to twice this long
    #[arg(long, default_value_t = 1_000, value_name = "MS", value_parser = duration_flag::whole_millis::<u64>(10..=600_000))]
    pub election: u64,
    /// The heartbeat interval, in milliseconds or with a unit
    #[arg(long, default_value_t = 100, value_name = "MS", value_parser = duration_flag::whole_millis::<u64>(1..=300_000))]
    pub heartbeat: u64,
}

impl Timeouts {
    /// Returns the settings of a member with these timeouts.
    ///
    /// # Errors
    /// Fails if the election timeout is shorter than 2 heartbeat intervals.
    pub fn pace(self) -> anyhow::Result<Pace> {
        let Timeouts { election, heartbeat } = self;
        if election < 2 * heartbeat {
            anyhow::bail!("--election must be at least twice --heartbeat, got {election} and {heartbeat}");
        }
        Ok(Pace {
            election: Duration::from_millis(election),
            heartbeat: Duration::from_millis(heartbeat),
            part: SNAPSHOT_CHUNK_BYTES,
            ..Pace::default()
        })
    }
}
