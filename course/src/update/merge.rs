//! The three-way merge of the files as they were handed out, the student's files, and the course's current files.

use super::{NewStarter, own_packages, own_settings, solving};
use crate::pages::handout_dir;
use crate::syntax::todo_with_title;
use crate::tree::{self, File, Tree, same_contents, with_unix_line_endings};
use crate::workspace::git::merge_file;
use crate::workspace::given::checksums::Checksums;
use crate::workspace::leftovers::ALLOW_UNREACHABLE;
use crate::workspace::plan::Plan;
use crate::workspace::solved::Solved;
use crate::workspace::tasks::{self, Task};
use crate::workspace::{ROOT_MANIFEST, is_generated, second_version};
use anyhow::Result;
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::Workspace;
use std::collections::BTreeSet;
use std::path::Path;

/// What to do with the second versions that an update has saved.
const RESOLVE_CONFLICTS: &str = "
before you commit, remove each second version, because no later update merges it:
  FILE.new   move your code into it and rename it to FILE, or delete it if your FILE passes the tests
  FILE.mine  copy your additions from it into FILE, and delete it
";

/// Reads the files of a workspace as they were handed out. The result is empty if it has no `.given/` directory.
pub fn read_given(workspace: &Workspace) -> Result<Tree> {
    Plan::new(workspace).given()
}

/// Returns the tasks of `lab` in the files of a `starter`.
pub fn tasks_in(starter: &Tree, lab: &Lab) -> Vec<Task> {
    let list = tree::text(starter, &lab.file(tasks::FILE)).unwrap_or_default();
    serde_json::from_str(list).unwrap_or_default()
}

/// Returns the paths of the files of `lab` that are whole-file tasks in a `starter`.
fn whole_file_tasks(starter: &Tree, lab: &Lab) -> BTreeSet<String> {
    tasks_in(starter, lab).iter().filter(|task| task.is_whole_file).map(|task| lab.file(&task.file)).collect()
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

/// The result of the merge.
pub struct Merge {
    /// The files to create or overwrite.
    write: Tree,
    /// The provided files that the course no longer has.
    remove: Vec<String>,
    /// The files that the course no longer has, but that stay because they were edited.
    kept: Vec<String>,
    /// The files in which changes by the course and by the student were merged cleanly.
    merged_cleanly: Vec<String>,
    /// One message for each file with conflicting changes, which names the `.new` or `.mine` file.
    conflicts: Vec<String>,
    /// The `.new` and `.mine` files of earlier updates, which may have failed before they could name them.
    unresolved: Vec<String>,
    /// The result of [`solving::files_before`].
    before_solving: Tree,
    /// Whether the workspace has checksums, so that a file without a base is known to have the student's changes.
    has_checksums: bool,
    /// See [`NewStarter::silence_warnings`].
    silence_warnings: fn(&str) -> String,
}

impl Merge {
    /// Merges `new` into the workspace of `plan`, which was handed out as `base`.
    pub fn of(plan: &Plan, base: &Tree, new: &NewStarter) -> Result<Self> {
        let NewStarter { files: tree, labs, solved, silence_warnings } = new;
        let existing = plan.workspace;
        let already_solved = Solved::read(existing);
        let labs: &[Lab] = &labs.iter().map(Lab::with_practical).collect::<Vec<_>>();
        let student_files: BTreeSet<String> = labs.iter().flat_map(Lab::student_paths).collect();

        let mut merge = Merge {
            write: Tree::new(),
            remove: Vec::new(),
            kept: Vec::new(),
            merged_cleanly: Vec::new(),
            conflicts: Vec::new(),
            unresolved: Vec::new(),
            before_solving: Tree::new(),
            has_checksums: Checksums::read(existing).is_some(),
            silence_warnings: *silence_warnings,
        };
        let mut redesigned = BTreeSet::new();
        for lab in labs {
            redesigned.extend(&whole_file_tasks(tree, lab) - &whole_file_tasks(base, lab));
            let name = &lab.folder.name;
            let is_newly_solved =
                |part: &str| solved.contains(name, part) && !already_solved.contains(name, part);
            merge.before_solving.extend(solving::files_before(lab, is_newly_solved, base, tree));
        }

        for path in base.keys().chain(tree.keys()).collect::<BTreeSet<_>>() {
            if is_generated(path) {
                merge.write.extend(tree.get(path).map(|file| (path.clone(), file.clone())));
                continue;
            }

            let local = plan.read(path)?;
            if path == ROOT_MANIFEST
                && let (Some(local), Some(new)) = (&local, tree.get(path))
                && merge.plan_own_packages(existing, base.get(path), local, new)?
            {
                continue;
            }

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

        for path in tree.keys() {
            for saved in [format!("{path}.mine"), second_version(path)] {
                if existing.root.join(&saved).is_file() && !merge.write.contains_key(&saved) {
                    merge.unresolved.push(saved);
                }
            }
        }
        Ok(merge)
    }

    /// Plans the update of the root manifest if it lists a package of the student's, and returns whether it does.
    fn plan_own_packages(
        &mut self,
        existing: &Workspace,
        base: Option<&File>,
        local: &File,
        new: &File,
    ) -> Result<bool> {
        let Some(manifests) = own_packages::carry_over(&existing.root, base.unwrap_or(new), local, new)
        else {
            return Ok(false);
        };
        if same_contents(base, Some(new)) {
            return Ok(true);
        }

        self.plan_file(
            ROOT_MANIFEST,
            base,
            Some(manifests.own),
            Some(&manifests.new),
            FileKind::Provided,
            None,
        )?;
        // A copy that is saved for the student must have their additions too.
        if let Some(copy) = self.write.get_mut(&format!("{ROOT_MANIFEST}.mine")) {
            *copy = local.clone();
        }
        Ok(true)
    }

    /// Plans the removal of source files that the course no longer has but that Cargo would still compile.
    /// This is needed only if the workspace has no `.given/` directory.
    fn remove_obsolete_sources(&mut self, existing: &Workspace, labs: &[Lab], tree: &Tree) -> Result<()> {
        let mut local = Tree::new();
        let folders = labs.iter().map(|lab| &*lab.folder.name).chain(["simnet", "course"]);
        for folder in folders.filter(|folder| existing.root.join(folder).is_dir()) {
            local.extend(tree::read_dir(&existing.root, folder)?);
        }
        for path in local.into_keys().filter(|path| !tree.contains_key(path)) {
            let Some(module) = path.strip_suffix("/mod.rs").or(path.strip_suffix(".rs")) else { continue };
            let has_moved = [".rs", "/mod.rs"].iter().any(|end| tree.contains_key(&format!("{module}{end}")));
            if has_moved || path.starts_with("simnet/") || path.starts_with("course/") {
                self.remove.push(path);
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
        // Git may have changed the line endings, which is not an edit. Only a script has to get its own back.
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
            } else {
                self.kept.push(path.to_owned());
            }
            return Ok(());
        };

        let modified = if is_untouched { None } else { local };
        match (modified, base) {
            // The file is unmodified or was deleted by the student. Either way, write the new version.
            (None, _) => self.plan_write(path, new),
            // Leave the student's file unchanged. Without the version that was handed out, the student's
            // lines cannot be distinguished from lines that the course removed.
            (Some(_), None) if is_student_file => {
                if self.has_checksums {
                    self.plan_second_version(path, new);
                }
            }
            (Some(local), None) if self.has_checksums => self.plan_provided_conflict(path, &local, None, new),
            (Some(local), None) => {
                if !self.plan_editor_file(path, None, &local, new) {
                    self.plan_write(path, new);
                }
            }
            (Some(_), Some(_)) if kind == FileKind::NewWholeFileTask => {
                self.plan_write(&second_version(path), new);
                self.conflicts.push(format!(
                    "  {path}: now a whole-file task; your file is unchanged and still valid, and the new version is {path}.new\n"
                ));
            }
            (Some(local), Some(base)) => {
                let mut own = with_current_titles(&local, lab);
                let mut base = with_current_titles(base, lab);
                let new = &mut new.clone();
                if is_student_file {
                    silence_warnings(&mut own, &mut base, self.silence_warnings)?;
                    follow_deleted_first_line(&own, [&mut base, new]);
                }
                if path == ROOT_MANIFEST
                    && let Some(newer_own) = own_settings::with_new_profile_keys(&own, &base, new)
                    && let Some(newer_base) = own_settings::with_new_profile_keys(&base, &base, new)
                {
                    own = newer_own;
                    base = newer_base;
                }
                match merge_file(&own, &base, new, &[])?.filter(|merged| !repeats_a_test(path, merged)) {
                    Some(bytes) => {
                        self.plan_write(path, &File { bytes, executable: new.executable });
                        self.merged_cleanly.push(path.to_owned());
                    }
                    None if is_student_file => self.plan_student_conflict(path, &own, &base, new)?,
                    None => self.plan_provided_conflict(path, &local, Some(&base), new),
                }
            }
        }
        Ok(())
    }

    /// Plans the update of a provided file in which the student's changes conflict with the course's.
    fn plan_provided_conflict(&mut self, path: &str, own: &File, base: Option<&File>, new: &File) {
        if self.plan_editor_file(path, base, own, new) {
            return;
        }
        self.plan_write(&format!("{path}.mine"), own);
        self.plan_write(path, new);
        self.conflicts
            .push(format!("  {path}: conflict; the file was updated, and your version is {path}.mine\n"));
    }

    /// Plans the update of `path` if it holds an editor's settings, and returns whether it does.
    fn plan_editor_file(&mut self, path: &str, base: Option<&File>, own: &File, new: &File) -> bool {
        let Some(merged) = own_settings::merge_editor_file(path, base, own, new) else { return false };
        self.plan_write(path, &merged);
        self.merged_cleanly.push(path.to_owned());
        true
    }

    /// Plans to leave the student file at `path` as it is, and to put the `new` version next to it.
    fn plan_second_version(&mut self, path: &str, new: &File) {
        self.plan_write(&second_version(path), new);
        self.conflicts.push(format!(
            "  {path}: conflict; your file is unchanged, and the updated version is {path}.new\n"
        ));
    }

    /// Plans the update of a student file in which the student's changes conflict with the course's.
    ///
    /// If only newly solved tasks conflict, the student's lines are kept, and the other tasks get their solutions.
    fn plan_student_conflict(&mut self, path: &str, own: &File, base: &File, new: &File) -> Result<()> {
        if let Some(before) = self.before_solving.get(path)
            && let Some(bytes) = merge_file(own, base, before, &[])?
            && let Some(bytes) = merge_file(&File { bytes, ..*own }, before, new, &["--ours"])?
            && bytes != own.bytes
        {
            self.plan_write(path, &File { bytes, ..*new });
            self.plan_write(&second_version(path), new);
            self.conflicts.push(format!(
                "  {path}: solutions were added, except where you have changed the lines; {path}.new has all of them\n"
            ));
        } else {
            self.plan_second_version(path, new);
        }
        Ok(())
    }

    /// Plans to create or overwrite the file at `path`.
    fn plan_write(&mut self, path: &str, file: &File) {
        self.write.insert(path.to_owned(), file.clone());
    }

    /// Adds the changes to `plan`, and returns a summary for the user.
    pub fn add_to(self, plan: &mut Plan) -> String {
        for path in &self.remove {
            plan.remove(path);
        }
        for (path, file) in &self.write {
            plan.write(path, file.clone());
        }

        let written = self.write.keys().filter(|path| !is_generated(path)).count();
        let changed = written + self.remove.len() - self.conflicts.len();
        let mut summary = match changed {
            0 => "\nall provided files are up to date\n".to_owned(),
            _ => format!("\nupdated {}\n", show::count(changed, "file")),
        };
        for path in &self.merged_cleanly {
            summary.push_str(&format!("  {path}: updated and merged with your changes\n"));
        }
        for path in &self.kept {
            summary.push_str(&self.describe_kept(path));
        }
        summary.push_str(&self.conflicts.concat());
        for path in &self.unresolved {
            summary.push_str(&format!("  {path}: a second version from an earlier update\n"));
        }
        if !self.conflicts.is_empty() || !self.unresolved.is_empty() {
            summary.push_str(RESOLVE_CONFLICTS);
        }
        summary
    }

    /// Returns the summary's line about an edited file that the course no longer has at `path`.
    fn describe_kept(&self, path: &str) -> String {
        match self.write.keys().find(|new| handout_dir::flat_path(new).as_deref() == Some(path)) {
            Some(new) => format!("  {path}: kept, because it was edited; the current version is {new}\n"),
            None => format!("  {path}: kept, because it was edited; the course has moved or removed it\n"),
        }
    }
}

/// Whether `path` is a manifest in which both sides have declared the same `[[test]]`, so that Cargo would reject it.
fn repeats_a_test(path: &str, merged: &[u8]) -> bool {
    if !path.ends_with("/Cargo.toml") {
        return false;
    }
    let manifest: toml::Table = String::from_utf8_lossy(merged).parse().unwrap_or_default();
    let Some(tests) = manifest.get("test").and_then(toml::Value::as_array) else { return false };
    let names: BTreeSet<&str> = tests.iter().filter_map(|test| test.get("name")?.as_str()).collect();
    names.len() < tests.len()
}

/// Returns `file` with the current titles in the `todo!` calls of renamed tasks. Without this, a new title would
/// conflict with the solution that a student has written in place of the `todo!`.
pub fn with_current_titles(file: &File, lab: Option<&Lab>) -> File {
    let (Some(text), Some(lab)) = (file.text(), lab) else { return file.clone() };
    let mut text = text.to_owned();
    for (former, current) in &lab.sheet.former_titles {
        text = text.replace(&todo_with_title(former), &todo_with_title(current));
    }
    File { bytes: text.into_bytes(), executable: file.executable }
}

/// Adds the lines that silence the warnings of tasks to a file from a starter that lacks them.
///
/// The student's version, `own`, gets them only where its neighboring lines are unchanged. Otherwise, each of them
/// would conflict with the solution that has replaced the `todo!`.
fn silence_warnings(own: &mut File, base: &mut File, add_lines: fn(&str) -> String) -> Result<()> {
    let Some(text) = base.text() else { return Ok(()) };
    let silenced = File::from(add_lines(text));
    if let Some(bytes) = merge_file(own, base, &silenced, &["--ours"])? {
        own.bytes = bytes;
        base.bytes = silenced.bytes;
    }
    Ok(())
}

/// Deletes [`ALLOW_UNREACHABLE`] from the course's `versions` of a file if the student has deleted it from their `own`.
/// Otherwise that deletion would conflict with any change of the opening comment, which follows it.
fn follow_deleted_first_line(own: &File, versions: [&mut File; 2]) {
    if own.text().is_none_or(|text| text.contains(ALLOW_UNREACHABLE)) {
        return;
    }
    for version in versions {
        if let Some(rest) = version.bytes.strip_prefix(ALLOW_UNREACHABLE.as_bytes()) {
            version.bytes = rest.to_vec();
        }
    }
}
