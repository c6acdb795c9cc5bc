//! How long this machine's disk takes for a sync, so that the simulation can take as long.

use crate::local::folder::Folder;
use crate::local::storage::FileStorage;
use simnet_core::delay::Delay;
use simnet_core::report::{real_us_since, wall_clock};
use simnet_core::storage::Write;
use std::sync::OnceLock;

/// The value of an experiment's `sync` that asks for [`measured_sync`].
pub const MEASURED: &str = "measured";

/// How many syncs are measured.
const SYNCS: usize = 40;

/// How long a sync takes where the nodes of the world `local` keep their data, the system's temporary folder: from the shortest to the longest of
/// the middle eight tenths. It is measured once for each program.
///
/// # Errors
/// When nothing can be written there.
pub fn measured_sync() -> Result<Delay, String> {
    static SYNC: OnceLock<Result<Delay, String>> = OnceLock::new();
    SYNC.get_or_init(|| measure().map_err(|error| format!("sync = \"{MEASURED}\": {error}"))).clone()
}

fn measure() -> anyhow::Result<Delay> {
    let folder = tempfile::tempdir()?;
    let (mut storage, _) = FileStorage::open(Folder::take(&folder.path().join("data"))?)?;
    let mut took_us = Vec::new();
    for _ in 0..SYNCS {
        let begun = wall_clock();
        storage.commit(vec![Write::Append { entry: vec![0; 100] }])?;
        took_us.push(real_us_since(begun));
    }
    took_us.sort_unstable();
    let sync = Delay::Uniform { min_us: took_us[SYNCS / 10], max_us: took_us[SYNCS * 9 / 10] };
    simnet_core::text::warn(format_args!("measured: a sync takes {sync} on this machine"));
    Ok(sync)
}
