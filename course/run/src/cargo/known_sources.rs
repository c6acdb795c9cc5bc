//! Remembers the contents of the student's files, so that a `chmod` is not mistaken for the arrival of a file.
//!
//! Both change a file's status and leave an old modification time, so its times alone cannot tell them apart.

use crate::workspace::files;
use serde::{Deserialize, Serialize};
use simnet::TraceHash;
use std::collections::BTreeMap;
use std::fs;
use std::hash::Hasher;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// The file in a build directory that maps the path of each source to its [`Contents`].
const FILE: &str = "course-sources.json";

/// The times of a file or directory, since 1970.
pub struct FileTimes {
    /// The modification time, which programs can set.
    pub modified: Duration,
    /// When it was last written, renamed or dated (`ctime`), which no program can set. Windows has only its creation.
    pub changed: Duration,
}

impl FileTimes {
    pub fn of(path: &Path) -> Option<Self> {
        let metadata = path.metadata().ok()?;
        #[cfg(unix)]
        let changed = {
            use std::os::unix::fs::MetadataExt;
            Duration::new(metadata.ctime().try_into().ok()?, metadata.ctime_nsec().try_into().ok()?)
        };
        #[cfg(not(unix))]
        let changed = metadata.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
        let modified = metadata.modified().ok()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        Some(FileTimes { modified, changed })
    }
}

/// What a source has contained at the last check.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Contents {
    hash: u64,
    /// The file's [`FileTimes::changed`] when it was first seen with this hash.
    since: Duration,
    /// The same at the last check. While it stays the same, the file need not be read.
    changed: Duration,
}

/// The sources as they were at the last check of a build directory, and as they are now.
pub struct KnownSources {
    file: PathBuf,
    last_check: Duration,
    earlier: BTreeMap<PathBuf, Contents>,
    current: BTreeMap<PathBuf, Contents>,
}

impl KnownSources {
    /// Reads the last check of the directory `build`.
    pub fn read(build: &Path) -> Self {
        let file = build.join(FILE);
        KnownSources {
            last_check: FileTimes::of(&file).map(|times| times.modified).unwrap_or_default(),
            earlier: files::read_json(&file).unwrap_or_default(),
            current: BTreeMap::new(),
            file,
        }
    }

    /// Records the current contents of `source`, and returns whether it is known to have had them at `time`.
    pub fn is_unchanged_since(&mut self, source: &Path, time: Duration) -> bool {
        let Some(contents) = self.current.get(source).copied().or_else(|| self.examine(source)) else {
            return false;
        };
        self.current.insert(source.to_owned(), contents);

        let was_checked = self.earlier.get(source).is_some_and(|earlier| earlier.hash == contents.hash);
        was_checked && (contents.since..=self.last_check).contains(&time)
    }

    fn examine(&self, source: &Path) -> Option<Contents> {
        let changed = FileTimes::of(source)?.changed;
        let earlier = self.earlier.get(source);
        if let Some(earlier) = earlier
            && earlier.changed == changed
        {
            return Some(*earlier);
        }

        let mut hasher = TraceHash::default();
        hasher.write(&fs::read(source).ok()?);
        let hash = hasher.finish();
        let since = match earlier {
            Some(earlier) if earlier.hash == hash => earlier.since,
            _ => changed,
        };
        Some(Contents { hash, since, changed })
    }

    /// Stores this check.
    pub fn write(self) {
        if !self.current.is_empty() {
            // Without the file, a `chmod` only causes a rebuild.
            let _ = files::write(&self.file, serde_json::to_string(&self.current).unwrap_or_default());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks `source` as one command of the tool does.
    fn check(source: &Path, compiled: Duration) -> bool {
        let mut known = KnownSources::read(source.parent().unwrap());
        let is_unchanged = known.is_unchanged_since(source, compiled);
        known.write();
        is_unchanged
    }

    #[test]
    fn only_other_contents_are_a_change() {
        let directory = tempfile::tempdir().unwrap();
        let source = directory.path().join("a.rs");
        fs::write(&source, "old").unwrap();
        let compiled = FileTimes::of(&source).unwrap().changed;
        assert!(!check(&source, compiled), "nothing is known before the first check");

        fs::set_permissions(&source, source.metadata().unwrap().permissions()).unwrap();
        assert!(check(&source, compiled));
        assert!(!check(&source, Duration::MAX), "a later build may have compiled other contents");

        // A clock with coarse ticks could hide this write, which a real build would separate from the check.
        while FileTimes::of(&source).unwrap().changed <= KnownSources::read(directory.path()).last_check {
            fs::write(&source, "new").unwrap();
        }
        assert!(!check(&source, compiled));
    }
}
