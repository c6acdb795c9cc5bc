//! Measures the fsync latency of this machine's disk, so that the simulator can use a realistic value.

use crate::local::disk::folder::Folder;
use crate::local::disk::storage::FileStorage;
use simnet_core::delay::Delay;
use simnet_core::report::{real_us_since, wall_clock};
use simnet_core::storage::Write;
use std::sync::OnceLock;

/// The value of an experiment's `sync` key that selects [`measured_sync`].
pub const MEASURED: &str = "measured";

/// The number of syncs to time.
const SYNCS: usize = 40;

/// Measures the sync latency in the system's temporary directory, where the nodes of the `local` world store
/// their data. Returns a uniform delay between the 10th and the 90th percentile. The result is cached for the
/// lifetime of the process.
///
/// # Errors
/// Fails if the temporary directory is not writable.
pub fn measured_sync() -> Result<Delay, String> {
    static SYNC: OnceLock<Result<Delay, String>> = OnceLock::new();
    SYNC.get_or_init(|| measure().map_err(|error| format!("sync = \"{MEASURED}\": {error}"))).clone()
}

fn measure() -> anyhow::Result<Delay> {
    let folder = tempfile::tempdir()?;
    let (mut storage, _) = FileStorage::open(Folder::take(&folder.path().join("data"))?)?;
    let mut took_us = Vec::new();
    for _ in 0..SYNCS {
        let started = wall_clock();
        storage.commit(vec![Write::Append { entry: vec![0; 100] }])?;
        took_us.push(real_us_since(started));
    }
    took_us.sort_unstable();
    let sync = Delay::Uniform { min_us: took_us[SYNCS / 10], max_us: took_us[SYNCS * 9 / 10] };
    simnet_core::text::warn(format_args!("measured: a sync takes {sync} on this machine"));
    Ok(sync)
}
