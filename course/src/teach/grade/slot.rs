//! A slot of the grader: the folder and the user for one submission at a time.

use super::confine::{Isolation, Mount};
use super::grader::secret;
use crate::lab::Lab;
use crate::teach::prebuilt;
use crate::teach::tree::{self, Tree, set_mode};
use crate::workspace::files;
use anyhow::Result;
use std::fs;
use std::path::{Path, PathBuf};

/// The workspace's path for confined programs.
pub const COURSE: &str = "/course";

/// The path, for them, of the compiled submission.
pub const BUILT: &str = "/built";

/// The compiler's notes on the library, among the compiled files. With those on the starter it compiles a submission in half the time: only what has
/// changed is optimized anew.
pub const NOTES: &str = "notes";

/// The first of the users that confined programs run as when the tool runs as root; each slot has its own.
const FIRST_USER: u32 = 2_100_000_000;

/// The most slots at one time.
pub const MOST: u32 = 256;

/// Where a submission is compiled and tested.
pub struct Slot {
    folder: PathBuf,
    /// The user that confined programs run as; none when the tool itself has no more rights than they may have.
    pub user: Option<u32>,
    /// The isolation of programs in this slot.
    pub isolation: Isolation,
}

impl Slot {
    /// The slot of this number below `folder`.
    pub fn new(folder: &Path, number: u32, isolation: Isolation) -> Result<Self> {
        // The kernel counts a user's processes over the whole machine, all containers included. Each slot draws its user at random, so that two
        // classes graded at once do not use up each other's limit.
        let first = FIRST_USER + MOST * u32::from_str_radix(&secret()?[..4], 16)?;
        let user = super::is_root().then_some(first + number);
        Ok(Slot { folder: folder.join(format!("slot-{number}")), user, isolation })
    }

    /// Writes the sources anew, and empties the folder for the compiled files.
    pub fn prepare(&self, sources: &Tree, lab: &Lab) -> Result<()> {
        let (sources_folder, built) = (self.sources().from, self.built().from);
        files::make(&self.folder)?;
        #[cfg(unix)]
        if let (Isolation::Container, Some(user)) = (self.isolation, self.user) {
            // Programs of other slots see this folder, but must not see its content.
            std::os::unix::fs::chown(&self.folder, Some(0), Some(user))?;
            set_mode(&self.folder, 0o750)?;
        }
        tree::write(&sources_folder, sources)?;
        // Places of scratch folders; they must be there, since the sources are read-only.
        for folder in ["target", &format!("{}/target", lab.folder.name)] {
            fs::create_dir_all(sources_folder.join(folder))?;
        }
        tree::remove(&built)?;
        files::make(&built)?;
        if self.kept_notes().is_dir() {
            prebuilt::copy_folder(&self.kept_notes(), &built.join(NOTES))?;
        }
        #[cfg(unix)]
        if let Some(user) = self.user {
            give(&built, user)?;
        }
        Ok(())
    }

    /// The compiler's notes on the starter, which all slots begin with.
    pub fn kept_notes(&self) -> PathBuf {
        self.folder.with_file_name(NOTES)
    }

    /// Keeps the notes on the starter, which was just compiled here.
    pub fn keep_notes(&self) -> Result<()> {
        let notes = self.built().from.join(NOTES);
        if notes.is_dir() {
            #[cfg(unix)]
            if self.user.is_some() {
                give(&notes, 0)?;
            }
            fs::rename(notes, self.kept_notes())?;
        }
        Ok(())
    }

    /// Takes the compiled files away from the user that has compiled them, before the tests run.
    pub fn seal(&self) -> Result<()> {
        // The tests do not need them, and they take room.
        tree::remove(&self.built().from.join(NOTES))?;
        // Elsewhere the folder is mounted read-only for the tests.
        #[cfg(unix)]
        if self.isolation == Isolation::Container {
            let built = self.built().from;
            for entry in fs::read_dir(&built)? {
                let path = entry?.path();
                std::os::unix::fs::lchown(&path, Some(0), Some(0))?;
                // Linux lets no program read the memory of one whose file its user cannot read.
                set_mode(&path, 0o711)?;
            }
            std::os::unix::fs::chown(&built, Some(0), Some(0))?;
        }
        Ok(())
    }

    /// The workspace with the submission, as programs see it.
    pub fn sources(&self) -> Mount {
        Mount { from: self.place("sources", COURSE), to: COURSE.into(), writable: false }
    }

    /// The compiled files, as programs see them.
    pub fn built(&self) -> Mount {
        Mount { from: self.place("built", BUILT), to: BUILT.into(), writable: false }
    }

    /// The path of a folder that tests see at `seen`. Without mounts it must be in their file system from the beginning.
    fn place(&self, name: &str, seen: &str) -> PathBuf {
        match self.isolation {
            Isolation::Namespaces => self.folder.join(name),
            Isolation::Container => self.root().join(seen.trim_start_matches('/')),
        }
    }

    /// The path at which the compiler sees one of these folders.
    pub fn for_compiler(&self, folder: &Mount) -> String {
        let path = match self.isolation {
            Isolation::Namespaces => &folder.to,
            Isolation::Container => &folder.from,
        };
        path.display().to_string()
    }

    /// The folder on which a confined program's file system is built.
    pub fn root(&self) -> PathBuf {
        self.folder.join("root")
    }
}

/// Gives a folder and all that is in it to a user.
#[cfg(unix)]
fn give(path: &Path, user: u32) -> Result<()> {
    std::os::unix::fs::lchown(path, Some(user), Some(user))?;
    if path.symlink_metadata()?.is_dir() {
        for entry in fs::read_dir(path)? {
            give(&entry?.path(), user)?;
        }
    }
    Ok(())
}
