//! Keeps an instructor's stray files, such as a backup of a solution, from reaching students.

use super::{AGENTS_TEMPLATE, is_for_instructors, manifest, regions, whole_file};
use crate::teach::bugs::bug;
use crate::tree::{self, Tree};
use anyhow::{Context, Result, bail, ensure};
use course_run::lab::{self, Lab, primer};
use course_run::workspace::Workspace;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What to do about a [`Marker`].
pub const REMEDY: &str = "delete the file, or move it out of the lab";

/// The mode with which git's index lists a submodule.
const SUBMODULE_MODE: &str = "160000";

/// The most files that an error lists.
const MAX_LISTED: usize = 20;

/// Files and directories that git does not track. There are none unless the course is in a repository.
#[derive(Default)]
pub struct Untracked(BTreeSet<PathBuf>);

impl Untracked {
    /// Returns those that git ignores. There are none if git fails, which [`refuse_untracked`] reports.
    pub fn ignored(workspace: &Workspace) -> Self {
        Self::list(workspace, &["--ignored", "--directory"]).unwrap_or_default()
    }

    fn list(workspace: &Workspace, flags: &[&str]) -> Result<Self> {
        let mut untracked = BTreeSet::new();
        let mut repositories = Vec::new();
        if is_in_repository(workspace)? {
            repositories.push(PathBuf::new());
        }
        while let Some(repository) = repositories.pop() {
            let dir = workspace.root.join(&repository);
            let listing = ls_files(&dir, &[&["--others", "--exclude-standard"], flags].concat())?;
            untracked.extend(listing.split_terminator('\0').map(|path| repository.join(path)));

            // That listing omits the files in submodules.
            for entry in ls_files(&dir, &["--stage"])?.split_terminator('\0') {
                let Some((_, path)) =
                    entry.strip_prefix(SUBMODULE_MODE).and_then(|rest| rest.split_once('\t'))
                else {
                    continue;
                };
                if dir.join(path).join(".git").exists() {
                    repositories.push(repository.join(path));
                } else {
                    untracked.insert(repository.join(path));
                }
            }
        }
        Ok(Untracked(untracked))
    }

    /// Whether `path`, relative to the course's root, is one of the files, or is in one of the directories.
    pub fn contains(&self, path: &str) -> bool {
        Path::new(path).ancestors().any(|ancestor| self.0.contains(ancestor))
    }
}

/// Whether the course is the top level of a repository, or a directory that an enclosing repository tracks.
fn is_in_repository(workspace: &Workspace) -> Result<bool> {
    match workspace.root.ancestors().position(|dir| dir.join(".git").exists()) {
        None => Ok(false),
        Some(0) => Ok(true),
        Some(_) => Ok(!ls_files(&workspace.root, &[manifest::ROOT])?.is_empty()),
    }
}

fn ls_files(dir: &Path, arguments: &[&str]) -> Result<String> {
    let mut git = Command::new("git");
    git.current_dir(dir).args(["ls-files", "-z"]).args(arguments);
    let output = git.output().context("cannot run `git`")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the files of the course from which the `starter` with these `labs` was made.
pub fn sources(labs: &[Lab], starter: &Tree) -> Result<BTreeSet<String>> {
    let mut sources: BTreeSet<String> = starter.keys().cloned().collect();
    sources.remove("README.md");
    if sources.remove("AGENTS.md") {
        sources.insert(AGENTS_TEMPLATE.to_owned());
    }
    for lab in labs {
        sources.extend(stubs(lab));
        // The hints quote the headers of the wrong solutions.
        for path in bug::paths(&lab.folder.path)? {
            sources.insert(bug::in_workspace(lab, &path));
        }
    }
    Ok(sources)
}

/// Returns the paths of the stubs that students get for the whole-file tasks of `lab`.
pub fn stubs(lab: &Lab) -> Vec<String> {
    let files = whole_file::files(&lab.with_practical()).into_keys();
    let stubs = files.map(|file| format!("{}/{file}", whole_file::STUB_DIR));
    stubs.filter(|stub| lab.folder.path.join(stub).is_file()).map(|stub| lab.file(&stub)).collect()
}

/// Fails if git neither tracks nor ignores one of the files that would be `published`, or if git fails.
pub fn refuse_untracked(workspace: &Workspace, published: &BTreeSet<String>) -> Result<()> {
    let untracked = match Untracked::list(workspace, &[]) {
        Ok(untracked) => untracked,
        Err(error) => bail!(
            "git cannot list the course's files, so nothing can be published: {error:#}\nnext: make `git status` work in {}",
            workspace.root.display()
        ),
    };

    let mut paths: Vec<String> = published.iter().filter(|path| untracked.contains(path)).cloned().collect();
    if paths.len() > MAX_LISTED {
        let rest = paths.split_off(MAX_LISTED);
        paths.push(format!("and {} more", rest.len()));
    }
    ensure!(
        paths.is_empty(),
        "nothing can be published, because students would get these files, which git does not track:\n  {}\n\
         next: for each one, run `git add` if it is for students; otherwise list it in .gitignore, or move it out of the course",
        paths.join("\n  ")
    );
    Ok(())
}

/// The first solution marker in a file that students would get as it is.
pub struct Marker {
    /// The file, relative to the course's root.
    pub path: String,
    /// The 1-based line.
    pub line: usize,
}

/// Returns the markers that remain in the files of `lab` once its solutions and the `ignored` files are removed.
pub fn markers(workspace: &Workspace, lab: &Lab, ignored: &Untracked) -> Result<Vec<Marker>> {
    let mut files = tree::read_dir(&workspace.root, &lab.folder.name)?;
    let mut stubs = BTreeSet::new();
    for file in whole_file::solution_files(&lab.with_practical()) {
        files.remove(&lab.file(&file));
        stubs.insert(lab.file(&format!("{}/{file}", whole_file::STUB_DIR)));
    }

    let mut markers = Vec::new();
    for (path, file) in files {
        let is_omitted = is_for_instructors(&path) || ignored.contains(&path);
        if (!is_omitted || stubs.contains(&path))
            && let Some(line) = line_of_marker(&file.bytes)
        {
            markers.push(Marker { path, line });
        }
    }
    Ok(markers)
}

/// Returns the first 1-based line that has a marker, possibly as a line of a diff.
fn line_of_marker(bytes: &[u8]) -> Option<usize> {
    // A marker's keywords are ASCII, so this also finds them in Latin-1 and UTF-16.
    let text = String::from_utf8_lossy(bytes).replace('\0', "");
    if !text.contains("solution") {
        return None;
    }
    let prefixes = ['+', '-', '<', '>', '!', ' ', '\u{feff}', char::REPLACEMENT_CHARACTER];
    let index = text.lines().position(|line| regions::any(line.trim_start_matches(prefixes)))?;
    Some(index + 1)
}

/// Fails, naming each file, if `labs` have any [`markers`].
pub fn refuse_markers<'a>(
    workspace: &Workspace,
    labs: impl IntoIterator<Item = &'a Lab>,
    ignored: &Untracked,
) -> Result<()> {
    let mut places = String::new();
    for lab in labs {
        for Marker { path, line } in markers(workspace, lab, ignored)? {
            places.push_str(&format!("  {path}:{line}\n"));
        }
    }
    ensure!(
        places.is_empty(),
        "a file for students has a solution marker, so nothing was written:\n{places}next: {REMEDY}"
    );
    Ok(())
}

/// Fails if a lab or the primer has any [`markers`].
pub fn refuse_stray_solutions(workspace: &Workspace) -> Result<()> {
    let mut labs = lab::all(workspace)?;
    labs.extend(primer::find(workspace)?);
    refuse_markers(workspace, &labs, &Untracked::ignored(workspace))
}

/// Removes the ignored files from the `paths` of a book, and names them. Fails if git does not track another one.
pub fn omit_ignored(workspace: &Workspace, paths: &mut BTreeSet<String>) -> Result<()> {
    let ignored = Untracked::ignored(workspace);
    for path in paths.iter().filter(|path| ignored.contains(path)) {
        warn(format_args!(
            "warning: the book omits {path}, because git ignores it; next: remove any link to it"
        ));
    }
    paths.retain(|path| !ignored.contains(path));
    refuse_untracked(workspace, paths)
}
