//! The data directory of a cluster, and the file that records which cluster it belongs to. Provided code.
//!
//! | Path | Contents |
//! |---|---|
//! | `cluster.json` | The cluster's ID and its number of brokers |
//! | `NAME/cluster.json` | The same, so that a server's directory cannot be used in another cluster |
//! | `NAME/journal/` | The server's storage, which records the server's name |

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};
use simnet::local::cluster::replace_file;
use simnet::local::folder::create_data_directory;
use simnet::local::node::unix_us;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

/// The maximum number of brokers.
pub const MAX_BROKERS: u8 = 9;
const DEFAULT_BROKERS: u8 = 3;
const FILE: &str = "cluster.json";
const VERSION: u32 = 1;

/// The contents of `cluster.json`. It has no addresses, so a cluster can move to other ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    version: u32,
    /// Servers refuse connections from servers with another ID.
    pub id: u64,
    pub brokers: u8,
}

impl Identity {
    /// Reads the identity of the cluster in `data`, or creates a cluster if that directory is empty.
    ///
    /// # Errors
    /// Fails if the directory has other contents, or if its cluster has another number of `brokers`.
    pub fn open(data: &Path, brokers: Option<u8>) -> anyhow::Result<Self> {
        let new = Identity { version: VERSION, id: unix_us(), brokers: brokers.unwrap_or(DEFAULT_BROKERS) };
        let stored = new.read_or_write(data)?;
        if let Some(brokers) = brokers
            && brokers != stored.brokers
        {
            bail!(
                "{} belongs to a cluster with --brokers {}, got --brokers {brokers}; next: omit the flag, or pass another --data",
                data.display(),
                stored.brokers
            );
        }
        Ok(stored)
    }

    /// Reads the identity that is stored in `dir`.
    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join(FILE);
        let text = simnet::text::read(&path)?;
        if let Ok(stored) = serde_json::from_str::<Identity>(&text)
            && stored.version == VERSION
            && (1..=MAX_BROKERS).contains(&stored.brokers)
        {
            return Ok(stored);
        }
        bail!(
            "{} is damaged, or was not written by this version of `pubsub up`; next: pass another --data",
            path.display()
        )
    }

    /// Returns the directory in `data` for the storage of the server `name`.
    ///
    /// # Errors
    /// Fails if the server's directory belongs to another cluster.
    pub fn journal(self, data: &Path, name: &str) -> anyhow::Result<PathBuf> {
        let dir = data.join(name);
        let stored = self.read_or_write(&dir)?;
        if stored != self {
            bail!(
                "{} belongs to cluster {}, but {} to cluster {}; next: move it away, and {name} will start with an empty one",
                dir.display(),
                stored.id,
                data.display(),
                self.id
            );
        }
        Ok(dir.join("journal"))
    }

    /// Returns the identity that is stored in `dir`, after storing this one if `dir` is missing or empty.
    fn read_or_write(self, dir: &Path) -> anyhow::Result<Self> {
        if dir.join(FILE).exists() {
            return Identity::read(dir);
        }

        let unusable = || format!("cannot use {} as a data directory", dir.display());
        create_data_directory(dir)?;
        let names = fs::read_dir(dir).with_context(unusable)?.flatten().map(|entry| entry.file_name());
        // An interrupted first start can leave an unfinished file, whose name is that of `FILE` with a suffix.
        let is_foreign = |name: &OsString| !name.to_string_lossy().starts_with(FILE) && name != "lost+found";
        if let Some(name) = names.filter(is_foreign).min() {
            bail!(
                "{} contains `{}` but no {FILE}, so `pubsub up` did not create it; next: pass an empty directory as --data",
                dir.display(),
                name.display()
            );
        }

        replace_file(dir, FILE, &serde_json::to_string(&self)?).with_context(unusable)?;
        Ok(self)
    }
}
