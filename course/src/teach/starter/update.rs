//! `cargo course starter --update`: merges changes to the course into a starter or a student's workspace,
//! keeping the student's code.

use crate::lab::{self, Folder, Lab, primer};
use crate::learn::paths::route;
use crate::learn::tasks::{self, Task};
use crate::show;
use crate::teach::starter::manifest;
use crate::teach::starter::regions;
use crate::teach::starter::{self, PathHandout, Solved};
use crate::teach::starter::{unfinished, whole_file};
use crate::teach::tree::{self, File, Tree};
use crate::testing::given;
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, bail};
use simnet::text::quoted;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

/// The lock file is never merged, because Cargo regenerates it for the packages in the starter.
const LOCK_FILE: &str = "Cargo.lock";

/// The backup directory for overwritten files that have no copy in `.given/`, and so may contain a student's
/// changes.
const BACKUP_DIR: &str = ".replaced";

/// What an update changes, apart from bringing the files up to date.
pub struct Changes<'a> {
    /// The labs to add.
    pub add: &'a [String],
    /// The parts to hand out with their solutions, in addition to those that already were.
    pub solved: Solved,
    /// The path to follow from now on.
    pub path: Option<&'a str>,
    /// The stage of the path to move to.
    pub stage: Option<usize>,
}

/// Updates the starter at `out`.
pub fn run(out: &Path, changes: Changes, workspace: &Workspace) -> Result<u8> {
    let out_name = out.display();
    let existing = Workspace::at(out).ok().filter(Workspace::is_starter);
    let existing = existing.with_context(|| {
        format!(
            "{out_name} is not a starter; next: create one by running this command without --add and --update, and with --path if it has --stage"
        )
    })?;
    if let Some(toml::Value::Integer(version)) = existing.metadata("course", "version")
        && version > manifest::STARTER_VERSION
    {
        bail!(
            "{out_name} is a starter of version {version}, but this tool writes version {}; next: update the course first",
            manifest::STARTER_VERSION
        );
    }

    let existing_labs: Vec<String> = lab::folders(&existing)?.into_iter().map(|folder| folder.name).collect();
    let mut added: Vec<Folder> =
        changes.add.iter().map(|name| lab::find_folder(workspace, name)).collect::<Result<_>>()?;
    // If the manifest has no `labs` list, every lab in the starter is assigned.
    let mut assigned_labs = existing.assigned_labs();
    if assigned_labs.is_empty() {
        assigned_labs = existing_labs.clone();
    }
    if let Some(duplicate) = added.iter().find(|folder| assigned_labs.contains(&folder.name)) {
        bail!("{out_name} already includes {}; next: use --update to update it", duplicate.name);
    }

    let already_solved = Solved::read(&existing);
    let mut all_solved = already_solved.clone();
    all_solved.add_all(&changes.solved);
    let mut route = None;
    if let Some(handout) = path_handout(&existing, &changes, &all_solved, workspace)? {
        all_solved.add_all(&handout.solved);
        for folder in handout.labs {
            if !assigned_labs.contains(&folder.name) && !added.contains(&folder) {
                added.push(folder);
            }
        }
        route = Some(handout.route);
    }

    assigned_labs.extend(added.iter().map(|folder| folder.name.clone()));
    let mut requested =
        existing_labs.iter().map(|name| lab::find_folder(workspace, name)).collect::<Result<Vec<_>>>()?;
    requested.extend(added);
    let (labs, mut tree) = starter::derive_for_students(workspace, &requested, &all_solved, route.as_ref())?;
    starter::ensure_solved_labs_included(&all_solved, &labs)?;
    starter::warn_about_unsolved_dependencies(workspace, &all_solved, &labs, route.as_ref())?;
    if assigned_labs.len() == labs.len() {
        assigned_labs.clear();
    }
    manifest::set_starter_list(&mut tree, "labs", &assigned_labs)?;

    let before_solving = files_before_solving(&labs, &already_solved, &tree)?;
    let primer = primer::find(workspace)?;
    let had_primer = primer::folder(&existing).is_some();
    let with_primer: Vec<Lab> = labs.iter().chain(&primer).cloned().collect();
    let summary = Merge::of(&existing, &with_primer, &tree, before_solving)?.write(&existing)?;
    tree.remove(LOCK_FILE);
    tree::write(&existing.root.join(given::FOLDER), &tree)?;
    starter::prune_lock(&existing.root);

    let mut new: Vec<&Lab> = labs.iter().filter(|lab| !existing_labs.contains(&lab.folder.name)).collect();
    if !had_primer {
        new.extend(&primer);
    }
    let mut page = if new.is_empty() { String::new() } else { format!("\nadded to {out_name}:\n") };
    page.extend(new.iter().map(|lab| format!("  {}  {}\n", lab.folder.name, lab.sheet.title)));
    page.push_str(&summary);
    let next = match (changes.add.first(), &route) {
        (Some(lab), _) => format!("cargo course watch {}", lab::find(workspace, lab)?.short()),
        (None, Some(route)) if changes.path.is_some() || changes.stage.is_some() => {
            page.push_str(&format!("\n{}:\n{}", route.heading(), starter::list_steps(route)));
            "cargo course next".to_owned()
        }
        _ => "git diff --stat".to_owned(),
    };
    show::out(&format!("{page}\nnext:\n  cd {}\n  {next}\n", quoted(out)));
    Ok(0)
}

/// Returns the stage that the workspace is in after the update, or `None` if it follows no path.
fn path_handout(
    existing: &Workspace,
    changes: &Changes,
    solved: &Solved,
    workspace: &Workspace,
) -> Result<Option<PathHandout>> {
    let (name, current_stage) = match (route::recorded_path(existing)?, changes.path) {
        (Some((name, _)), Some(other)) if other != name => (other.to_owned(), 1),
        (Some(recorded), _) => recorded,
        (None, Some(name)) => (name.to_owned(), 1),
        (None, None) if changes.stage.is_some() => {
            bail!(
                "{} follows no path, so it has no stages; next: add --update --path NAME",
                existing.root.display()
            )
        }
        (None, None) => return Ok(None),
    };

    let stage = changes.stage.unwrap_or(current_stage);
    if (1..current_stage).contains(&stage) {
        bail!(
            "{} is in stage {current_stage}, and an update cannot take back its solutions; next: create a new starter with --path {name} --stage {stage}",
            existing.root.display()
        );
    }
    Ok(Some(PathHandout::new(workspace, &name, stage, solved)?))
}

/// Reads the files as they were handed out. The result is empty if the workspace has no `.given/` directory.
fn read_merge_base(existing: &Workspace) -> Result<Tree> {
    let base_dir = existing.root.join(given::FOLDER);
    let mut base = Tree::new();
    if base_dir.is_dir() {
        for path in files::list_recursive(&base_dir)? {
            let file = with_unix_line_endings(tree::read_file(&base_dir.join(&path))?);
            base.insert(path, file);
        }
    }
    Ok(base)
}

/// Returns the paths of the files that are whole-file tasks in `lab`, but were not when `base` was handed out.
fn new_whole_file_tasks(lab: &Lab, base: &Tree) -> Vec<String> {
    let list = tree::text(base, &lab.file(tasks::FILE)).unwrap_or_default();
    let old_tasks: Vec<Task> = serde_json::from_str(list).unwrap_or_default();
    let mut files = whole_file::files(lab);
    for task in old_tasks {
        if task.is_whole_file {
            files.remove(&task.file);
        }
    }
    files.keys().map(|file| lab.file(file)).collect()
}

/// Returns the files of `tree` in which the update solves tasks, as they would be with only the `already_solved`
/// parts. Whole-file tasks are left out, because a student's design cannot be mixed with the reference solution's.
fn files_before_solving(labs: &[Lab], already_solved: &Solved, tree: &Tree) -> Result<Tree> {
    let mut files = Tree::new();
    for lab in labs {
        let whole_files = whole_file::files(lab);
        for (file, text) in starter::student_files(lab, already_solved)? {
            let path = lab.file(&file);
            let before = File::from(text);
            if !whole_files.contains_key(&file) && !same_contents(Some(&before), tree.get(&path)) {
                files.insert(path, before);
            }
        }
    }
    Ok(files)
}

/// How a file is updated if both the course and the student have changed it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FileKind {
    /// The changes are merged. After a conflict, the course's version is used.
    Provided,
    /// The changes are merged. After a conflict, the student's version is kept.
    Student,
    /// The student's version is kept. The file has become a whole-file task, so even a merge without conflicts
    /// would remove fields and functions that the student's code uses.
    NewWholeFileTask,
}

/// The planned changes to a workspace.
#[derive(Default)]
struct Merge {
    /// The files to create or overwrite.
    write: Tree,
    /// The provided files that the course no longer has.
    remove: Vec<String>,
    /// The previous contents of files that are backed up in [`BACKUP_DIR`].
    replaced: Tree,
    /// The files in which changes by the course and by the student were merged cleanly.
    merged_cleanly: Vec<String>,
    /// One message for each file with conflicting changes, which names the `.new` or `.mine` file.
    conflicts: Vec<String>,
    /// The result of [`files_before_solving`].
    before_solving: Tree,
}

impl Merge {
    /// Plans a three-way merge of the files as they were handed out, the student's files, and the current
    /// files in `tree`.
    fn of(existing: &Workspace, labs: &[Lab], tree: &Tree, before_solving: Tree) -> Result<Self> {
        let base = read_merge_base(existing)?;
        let labs: &[Lab] = &labs.iter().map(Lab::with_practical).collect::<Vec<_>>();
        let student_files: BTreeSet<String> = labs.iter().flat_map(Lab::student_paths).collect();
        let redesigned: Vec<String> = labs.iter().flat_map(|lab| new_whole_file_tasks(lab, &base)).collect();

        let mut merge = Merge { before_solving, ..Merge::default() };
        for path in base.keys().chain(tree.keys()).collect::<BTreeSet<_>>() {
            let local_path = existing.root.join(path);
            let local = if local_path.is_file() { Some(tree::read_file(&local_path)?) } else { None };
            let kind = if !student_files.contains(path) {
                FileKind::Provided
            } else if redesigned.contains(path) {
                FileKind::NewWholeFileTask
            } else {
                FileKind::Student
            };
            let lab = labs.iter().find(|lab| Path::new(path).starts_with(&lab.folder.name));
            merge.plan_file(path, base.get(path), local, tree.get(path), kind, lab)?;
        }
        if base.is_empty() {
            merge.remove_obsolete_sources(existing, labs, tree)?;
        }
        Ok(merge)
    }

    /// Plans the removal of source files that the course no longer has but that Cargo would still compile.
    /// This is needed only if the workspace has no `.given/` directory.
    fn remove_obsolete_sources(&mut self, existing: &Workspace, labs: &[Lab], tree: &Tree) -> Result<()> {
        let mut local = Tree::new();
        let folders = labs.iter().map(|lab| &*lab.folder.name).chain(["simnet", "course"]);
        for folder in folders.filter(|folder| existing.root.join(folder).is_dir()) {
            local.extend(tree::read_dir(&existing.root, folder)?);
        }
        for (path, file) in local.into_iter().filter(|(path, _)| !tree.contains_key(path)) {
            let Some(module) = path.strip_suffix("/mod.rs").or(path.strip_suffix(".rs")) else { continue };
            let has_moved = [".rs", "/mod.rs"].iter().any(|end| tree.contains_key(&format!("{module}{end}")));
            if has_moved || path.starts_with("simnet/") || path.starts_with("course/") {
                self.remove.push(path.clone());
                self.replaced.insert(path, file);
            }
        }
        Ok(())
    }

    /// Plans the update of one file. `base` is the version that was handed out, `local` is the student's
    /// version, and `new` is the course's. Each is `None` if that version does not exist. `lab` is the lab
    /// that contains the file, if any.
    fn plan_file(
        &mut self,
        path: &str,
        base: Option<&File>,
        local: Option<File>,
        new: Option<&File>,
        kind: FileKind,
        lab: Option<&Lab>,
    ) -> Result<()> {
        // Git may have changed the line endings, which is no edit. Only a script has to get its own back.
        let has_crlf = local.as_ref().and_then(File::text).is_some_and(|text| text.contains("\r\n"));
        let local = local.map(with_unix_line_endings);
        if let Some(local) = &local
            && has_crlf
            && local.bytes.starts_with(b"#!")
        {
            self.plan_write(path, local);
        }
        let new = new.cloned().map(with_unix_line_endings);
        let new = new.as_ref();

        let is_student_file = kind != FileKind::Provided;
        let is_up_to_date = same_contents(local.as_ref(), new);
        let is_unchanged_in_course = base.is_some() && same_contents(base, new);
        if is_up_to_date || is_unchanged_in_course {
            return Ok(());
        }

        let is_untouched = same_contents(base, local.as_ref());
        let Some(new) = new else {
            if is_untouched {
                self.write.remove(path);
                self.remove.push(path.to_owned());
            }
            return Ok(());
        };

        let modified = if is_untouched || path == LOCK_FILE { None } else { local };
        match (modified, base) {
            // The file is unmodified or was deleted by the student. Either way, write the new version.
            (None, _) => self.plan_write(path, new),
            // Leave the student's file unchanged. Without the version that was handed out, the student's
            // lines cannot be distinguished from lines that the course removed.
            (Some(_), None) if is_student_file => {}
            (Some(local), None) => {
                self.plan_write(path, new);
                self.replaced.insert(path.to_owned(), local);
            }
            (Some(_), Some(_)) if kind == FileKind::NewWholeFileTask => {
                self.plan_write(&format!("{path}.new"), new);
                self.conflicts.push(format!(
                    "  {path}: now a whole-file task; your file is unchanged and still valid, and the new version is {path}.new\n"
                ));
            }
            (Some(local), Some(base)) => {
                let mut own = with_current_titles(&local, lab);
                let mut base = with_current_titles(base, lab);
                if is_student_file {
                    silence_warnings(&mut own, &mut base)?;
                }
                match merge_file(&own, &base, new, &[])? {
                    Some(bytes) => {
                        self.plan_write(path, &File { bytes, executable: new.executable });
                        self.merged_cleanly.push(path.to_owned());
                    }
                    None if is_student_file => self.plan_student_conflict(path, &own, &base, new)?,
                    None => {
                        self.plan_write(&format!("{path}.mine"), &local);
                        self.plan_write(path, new);
                        self.conflicts.push(format!(
                            "  {path}: conflict; the file was updated, and your version is {path}.mine\n"
                        ));
                    }
                }
            }
        }
        Ok(())
    }

    /// Plans the update of a student file in which the student's changes conflict with the course's.
    ///
    /// If only newly solved tasks conflict, the student's lines are kept, and the other tasks get their solutions.
    fn plan_student_conflict(&mut self, path: &str, own: &File, base: &File, new: &File) -> Result<()> {
        self.plan_write(&format!("{path}.new"), new);

        if let Some(before) = self.before_solving.get(path)
            && let Some(bytes) = merge_file(own, base, before, &[])?
            && let Some(bytes) = merge_file(&File { bytes, ..*own }, before, new, &["--ours"])?
            && bytes != own.bytes
        {
            self.plan_write(path, &File { bytes, ..*new });
            self.conflicts.push(format!(
                "  {path}: solutions were added, except where you have changed the lines; {path}.new has all of them\n"
            ));
        } else {
            self.conflicts.push(format!(
                "  {path}: conflict; your file is unchanged, and the updated version is {path}.new\n"
            ));
        }
        Ok(())
    }

    /// Plans to create or overwrite the file at `path`.
    fn plan_write(&mut self, path: &str, file: &File) {
        self.write.insert(path.to_owned(), file.clone());
    }

    /// Applies the planned changes, and returns a summary for the user.
    fn write(self, existing: &Workspace) -> Result<String> {
        for (path, file) in &self.replaced {
            tree::write_file(&existing.root.join(BACKUP_DIR).join(path), file)?;
        }
        for path in &self.remove {
            let path = existing.root.join(path);
            if path.is_file() {
                fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
            }
        }
        for (path, file) in &self.write {
            tree::write_file(&existing.root.join(path), file)?;
        }

        let written = self.write.keys().filter(|path| *path != LOCK_FILE).count();
        let changed = written + self.remove.len() - self.conflicts.len();
        let mut summary = match changed {
            0 => "\nall provided files are up to date\n".to_owned(),
            _ => format!("\nupdated {}\n", show::count(changed, "file")),
        };
        for path in &self.merged_cleanly {
            summary.push_str(&format!("  {path}: updated and merged with your changes\n"));
        }
        if !self.replaced.is_empty() {
            let files = show::count(self.replaced.len(), "file");
            summary.push_str(&format!(
                "  {BACKUP_DIR}/ has backups of {files}; check them for changes of your own\n"
            ));
        }
        Ok(summary + &self.conflicts.concat())
    }
}

/// Replaces each CRLF in a text file with LF. Like Git, it takes a file with a zero byte for binary.
fn with_unix_line_endings(file: File) -> File {
    match file.text() {
        Some(text) if !text.contains('\0') => File { bytes: text.replace("\r\n", "\n").into_bytes(), ..file },
        _ => file,
    }
}

/// Returns whether two files have the same bytes, or are both missing.
fn same_contents(a: Option<&File>, b: Option<&File>) -> bool {
    a.map(|file| &file.bytes) == b.map(|file| &file.bytes)
}

/// Returns `file` with the current titles in the `todo!` calls of renamed tasks. Without this, a new title would
/// conflict with the solution that a student has written in place of the `todo!`.
fn with_current_titles(file: &File, lab: Option<&Lab>) -> File {
    let (Some(text), Some(lab)) = (file.text(), lab) else { return file.clone() };
    let mut text = text.to_owned();
    for (former, current) in &lab.sheet.former_titles {
        text = text.replace(&regions::todo_with_title(former), &regions::todo_with_title(current));
    }
    File { bytes: text.into_bytes(), executable: file.executable }
}

/// Adds the lines that [silence the warnings of tasks](unfinished) to a file from a starter that lacks them.
///
/// The student's version, `own`, gets them only where its neighboring lines are unchanged. Otherwise, each of them
/// would conflict with the solution that has replaced the `todo!`. Both versions lose the lines that starters no
/// longer have.
fn silence_warnings(own: &mut File, base: &mut File) -> Result<()> {
    let Some(text) = base.text() else { return Ok(()) };
    let silenced = File::from(unfinished::silence_warnings(text));
    if let Some(bytes) = merge_file(own, base, &silenced, &["--ours"])? {
        own.bytes = bytes;
        base.bytes = silenced.bytes;
    }

    for file in [own, base] {
        if let Some(text) = file.text() {
            file.bytes = unfinished::without_function_attributes(text).into_bytes();
        }
    }
    Ok(())
}

/// Runs a three-way merge with `git merge-file` and its `flags`. Returns `None` if there is a conflict or git is
/// not installed.
pub fn merge_file(local: &File, base: &File, new: &File, flags: &[&str]) -> Result<Option<Vec<u8>>> {
    let folder = tempfile::tempdir()?;
    for (name, file) in [("own", local), ("kept", base), ("new", new)] {
        fs::write(folder.path().join(name), &file.bytes)?;
    }
    let mut git = Command::new("git");
    // `git merge-file` takes the local version, the base, and the other version, in that order.
    git.current_dir(folder.path())
        .args(["merge-file", "--stdout", "--quiet"])
        .args(flags)
        .args(["own", "kept", "new"]);
    match git.output() {
        Ok(output) if output.status.success() => Ok(Some(output.stdout)),
        _ => Ok(None),
    }
}
