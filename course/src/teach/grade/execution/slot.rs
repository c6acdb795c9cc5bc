//! A grading slot: the working directory and user ID that one worker uses for one submission at a time.

use super::harness;
use crate::prebuilt;
use crate::teach::grade::args::MAX_SLOTS;
use crate::teach::grade::isolation::confine::{Isolation, Mount};
use crate::tree::{self, Tree, set_mode};
use anyhow::{Result, anyhow};
use course_run::lab::Lab;
use course_run::workspace::files;
use std::fs;
use std::path::{Path, PathBuf};

/// The path of the workspace inside the sandbox.
pub const COURSE: &str = "/course";

/// The path of the compiled submission inside the sandbox.
pub const BUILT: &str = "/built";

/// The name of rustc's incremental cache in the output directory. Starting from the starter's cache halves a
/// submission's compile time, because only changed code is optimized again.
pub const INCREMENTAL_CACHE: &str = "notes";

/// The lowest user ID for sandboxed programs, if the tool runs as root. Each parallel grading worker has its
/// own ID.
const FIRST_USER: u32 = 2_100_000_000;

/// The directory and user for compiling and testing one submission.
pub struct Slot {
    folder: PathBuf,
    /// The user ID for sandboxed programs, or `None` if the tool itself is unprivileged.
    pub user: Option<u32>,
    /// The sandboxing mechanism, which determines the slot's directory layout.
    pub isolation: Isolation,
}

impl Slot {
    /// Returns slot `number` under `folder`, without creating any files.
    pub fn new(folder: &Path, number: u32, isolation: Isolation) -> Result<Self> {
        // The kernel counts a user's processes across the whole machine, including all containers. Choose the
        // user ID at random, so that concurrent grading runs do not share a process limit.
        let first = FIRST_USER + MAX_SLOTS * u32::from_str_radix(&secret()?[..4], 16)?;
        let user =
            if crate::teach::grade::isolation::confine::is_root() { Some(first + number) } else { None };
        Ok(Slot { folder: folder.join(format!("slot-{number}")), user, isolation })
    }

    /// Writes `sources`, and resets the output directory to contain only the starter's incremental cache.
    pub fn prepare(&self, sources: &Tree, lab: &Lab) -> Result<()> {
        let sources_folder = self.sources().from;
        let built = self.built().from;
        files::create_dir(&self.folder)?;
        #[cfg(unix)]
        if let (Isolation::Container, Some(user)) = (self.isolation, self.user) {
            // Submissions that other workers are grading can see this directory, but must not be able to read
            // its contents.
            std::os::unix::fs::chown(&self.folder, Some(0), Some(user))?;
            set_mode(&self.folder, 0o750)?;
        }

        tree::write_public(&sources_folder, sources)?;
        if self.isolation == Isolation::Container {
            set_mode(&self.root(), 0o755)?;
        }
        // Create the mount points of the scratch directories now, because the sources are mounted read-only.
        for folder in ["target", &format!("{}/target", lab.folder.name)] {
            fs::create_dir_all(sources_folder.join(folder))?;
        }

        tree::remove(&built)?;
        files::create_dir(&built)?;
        set_mode(&built, 0o755)?;
        if self.shared_cache().is_dir() {
            prebuilt::copy_dir(&self.shared_cache(), &built.join(INCREMENTAL_CACHE))?;
        }
        #[cfg(unix)]
        if let Some(user) = self.user {
            chown_recursive(&built, user)?;
        }
        Ok(())
    }

    /// Deletes the compiled files, to free their disk space.
    pub fn clear(&self) -> Result<()> {
        tree::remove(&self.built().from)
    }

    /// Returns the path of the rustc incremental cache from compiling the starter, which every submission's
    /// build starts from.
    pub fn shared_cache(&self) -> PathBuf {
        self.folder.with_file_name(INCREMENTAL_CACHE)
    }

    /// Saves rustc's incremental cache so that all grading workers can reuse it. Call this after compiling
    /// the starter.
    pub fn save_cache(&self) -> Result<()> {
        let cache = self.built().from.join(INCREMENTAL_CACHE);
        if cache.is_dir() {
            #[cfg(unix)]
            if self.user.is_some() {
                chown_recursive(&cache, 0)?;
            }
            fs::rename(cache, self.shared_cache())?;
        }
        Ok(())
    }

    /// Makes the compiled files read-only for the sandbox user. Call this before running the tests.
    pub fn seal(&self) -> Result<()> {
        // The tests do not need the incremental cache, so free its disk space.
        tree::remove(&self.built().from.join(INCREMENTAL_CACHE))?;
        // The tests of external programs see `/proc`, but neither they nor those programs may read the secret
        // from the harness's memory. Linux prevents that if the executable is not readable.
        set_mode(&self.built().from.join(harness::PROGRAM), 0o111)?;
        // With namespaces, the read-only mount already protects the directory.
        #[cfg(unix)]
        if self.isolation == Isolation::Container {
            let built = self.built().from;
            for entry in fs::read_dir(&built)? {
                let path = entry?.path();
                std::os::unix::fs::lchown(&path, Some(0), Some(0))?;
                set_mode(&path, 0o711)?;
            }
            std::os::unix::fs::chown(&built, Some(0), Some(0))?;
        }
        Ok(())
    }

    /// Returns the read-only mount of the workspace that contains the submission.
    pub fn sources(&self) -> Mount {
        Mount { from: self.host_path("sources", COURSE), to: COURSE.into(), writable: false }
    }

    /// Returns the read-only mount of the compiled files.
    pub fn built(&self) -> Mount {
        Mount { from: self.host_path("built", BUILT), to: BUILT.into(), writable: false }
    }

    /// Returns the host path of the directory that tests see at `sandbox_path`. Without mounts, it must be
    /// inside the chroot from the start.
    fn host_path(&self, name: &str, sandbox_path: &str) -> PathBuf {
        match self.isolation {
            Isolation::Namespaces => self.folder.join(name),
            Isolation::Container => self.root().join(sandbox_path.trim_start_matches('/')),
        }
    }

    /// Returns the path at which a program that can see `/proc`, such as rustc, sees a mounted directory.
    pub fn path_with_proc(&self, folder: &Mount) -> String {
        let path = match self.isolation {
            Isolation::Namespaces => &folder.to,
            Isolation::Container => &folder.from,
        };
        path.display().to_string()
    }

    /// Returns the directory in which the sandbox's root file system is assembled.
    pub fn root(&self) -> PathBuf {
        self.folder.join("root")
    }
}

impl Drop for Slot {
    /// Deletes the compiled files. Under `sudo` they belong to the slot's user, and would make `cargo clean` and a later
    /// grading without `sudo` fail.
    fn drop(&mut self) {
        let _ = self.clear();
    }
}

/// Recursively changes the owner and group of `path` to `user`.
#[cfg(unix)]
fn chown_recursive(path: &Path, user: u32) -> Result<()> {
    std::os::unix::fs::lchown(path, Some(user), Some(user))?;
    if path.symlink_metadata()?.is_dir() {
        for entry in fs::read_dir(path)? {
            chown_recursive(&entry?.path(), user)?;
        }
    }
    Ok(())
}

/// Returns 128 random bits in hexadecimal.
pub fn secret() -> Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| anyhow!("cannot generate a random secret: {error}"))?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}
