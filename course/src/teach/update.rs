//! Repairs in mid-term: brings a starter, or a student's workspace made from one, to the course's current files. What students have written stays.

use crate::given;
use crate::lab::{self, Folder, Lab};
use crate::show;
use crate::teach::starter::{self, Solved};
use crate::teach::tree::{self, File, Tree};
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, bail};
use simnet::text::quoted;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

/// Cargo writes it anew for the packages of a starter.
const LOCK: &str = "Cargo.lock";

/// The folder for replaced files of which `.given/` has no copy: a student may have written in them.
const REPLACED: &str = ".replaced";

/// Brings the starter at `out` up to date, and adds labs to it. `solved` are parts to hand out solved, beside those that were.
pub fn run(out: &Path, add: &[String], solved: Solved, workspace: &Workspace) -> Result<u8> {
    let shown = out.display();
    let there = Workspace::at(out).ok().filter(Workspace::is_starter);
    let there = there
        .with_context(|| format!("{shown} is no starter; next: write one, without --add and --update"))?;
    let known: Vec<String> = lab::folders(&there)?.into_iter().map(|folder| folder.name).collect();
    let added: Vec<Folder> =
        add.iter().map(|read| lab::find_folder(workspace, read)).collect::<Result<_>>()?;
    // Without a list, all labs of a starter are to be done.
    let mut to_do = Some(there.to_do()).filter(|labs| !labs.is_empty()).unwrap_or_else(|| known.clone());
    if let Some(again) = added.iter().find(|folder| to_do.contains(&folder.name)) {
        bail!("{shown} has {} already; expected labs that it lacks", again.name);
    }
    let old = known.iter().map(|name| lab::find_folder(workspace, name)).collect::<Result<Vec<_>>>()?;
    to_do.extend(added.iter().map(|folder| folder.name.clone()));
    let mut all_solved = was_solved(&there)?;
    all_solved.extend(solved);
    let asked: Vec<Folder> = old.into_iter().chain(added).collect();
    let (labs, mut tree) = starter::derive(workspace, &asked, &all_solved)?;
    starter::expect_handed_out(&all_solved, &labs)?;
    if to_do.len() == labs.len() {
        to_do.clear();
    }
    starter::set_list(&mut tree, "labs", &to_do)?;

    let said = Merge::of(&there, &labs, &tree)?.write(&there)?;
    tree.remove(LOCK);
    tree::write(&there.root.join(given::FOLDER), &tree)?;
    starter::prune_lock(&there.root);

    let new: Vec<&Lab> = labs.iter().filter(|lab| !known.contains(&lab.folder.name)).collect();
    let mut page = if new.is_empty() { String::new() } else { format!("\nadded to {shown}:\n") };
    page.extend(new.iter().map(|lab| format!("  {}  {}\n", lab.folder.name, lab.sheet.title)));
    page.push_str(&said);
    let next = match add.first() {
        Some(lab) => format!("cargo course watch {}", lab::find(workspace, lab)?.short()),
        None => "git diff --stat".to_owned(),
    };
    show::out(&format!("{page}\nnext:\n  cd {}\n  {next}\n", quoted(out)));
    Ok(0)
}

/// The parts that a starter was handed out with solved, as its manifest says.
fn was_solved(there: &Workspace) -> Result<Solved> {
    let list: Vec<String> = there.says("course", "solved").map_or(Ok(Vec::new()), toml::Value::try_into)?;
    let parts = list.iter().filter_map(|one| one.split_once(':'));
    Ok(parts.map(|(lab, part)| (lab.to_owned(), part.to_owned())).collect())
}

/// The changes to a workspace.
#[derive(Default)]
struct Merge {
    /// The files to write.
    write: Tree,
    /// The given files that are no more.
    remove: Vec<String>,
    /// Files that are replaced or removed, and kept in [`REPLACED`].
    replaced: Tree,
    /// Files in which the course and the student have changed different lines.
    both: Vec<String>,
    /// A line for each file in which they have changed the same lines, with what lies beside it now.
    conflicts: Vec<String>,
}

impl Merge {
    /// Compares each file as it was handed out, as the student has it, and as the course has it now.
    fn of(there: &Workspace, labs: &[Lab], tree: &Tree) -> Result<Self> {
        let copies = there.root.join(given::FOLDER);
        let mut kept = Tree::new();
        for path in if copies.is_dir() { files::below(&copies)? } else { Vec::new() } {
            kept.insert(path.clone(), tree::read_file(&copies.join(path))?);
        }
        let students: BTreeSet<String> = labs.iter().flat_map(Lab::student_paths).collect();
        let mut merge = Merge::default();
        for path in kept.keys().chain(tree.keys()).collect::<BTreeSet<_>>() {
            let own_path = there.root.join(path);
            let own = if own_path.is_file() { Some(tree::read_file(&own_path)?) } else { None };
            merge.one(path, kept.get(path), own, tree.get(path), students.contains(path))?;
        }
        if kept.is_empty() {
            merge.clear_away(there, labs, tree)?;
        }
        Ok(merge)
    }

    /// Removes from a starter without copies the files that the course no longer has, and that cargo would still build.
    fn clear_away(&mut self, there: &Workspace, labs: &[Lab], tree: &Tree) -> Result<()> {
        let mut own = Tree::new();
        let folders = labs.iter().map(|lab| &*lab.folder.name).chain(["simnet", "course"]);
        for folder in folders.filter(|folder| there.root.join(folder).is_dir()) {
            own.extend(tree::read_folder(&there.root, folder)?);
        }
        for (path, file) in own.into_iter().filter(|(path, _)| !tree.contains_key(path)) {
            let Some(module) = path.strip_suffix("/mod.rs").or(path.strip_suffix(".rs")) else { continue };
            let has_moved = [".rs", "/mod.rs"].iter().any(|end| tree.contains_key(&format!("{module}{end}")));
            if has_moved || path.starts_with("simnet/") || path.starts_with("course/") {
                self.remove.push(path.clone());
                self.replaced.insert(path, file);
            }
        }
        Ok(())
    }

    fn one(
        &mut self,
        path: &str,
        kept: Option<&File>,
        own: Option<File>,
        new: Option<&File>,
        is_students: bool,
    ) -> Result<()> {
        let same = |one: Option<&File>, other: Option<&File>| {
            one.map(|file| &file.bytes) == other.map(|file| &file.bytes)
        };
        if same(own.as_ref(), new) || kept.is_some() && same(kept, new) {
            return Ok(());
        }
        let is_untouched = same(kept, own.as_ref());
        let Some(new) = new else {
            self.remove.extend(is_untouched.then(|| path.to_owned()));
            return Ok(());
        };
        let mut write = |path: &str, file: &File| drop(self.write.insert(path.to_owned(), file.clone()));
        match (own.filter(|_| !is_untouched && path != LOCK), kept) {
            // A file that the student has removed, and the course has repaired, comes back, too.
            (None, _) => write(path, new),
            // Without a copy, a student's lines cannot be told from those that the course has removed.
            (Some(_), None) if is_students => {}
            (Some(own), None) => {
                write(path, new);
                self.replaced.insert(path.to_owned(), own);
            }
            (Some(own), Some(kept)) => {
                match merged(&own, kept, new)? {
                    Some(bytes) => {
                        write(path, &File { bytes, executable: new.executable });
                        self.both.push(path.to_owned());
                    }
                    None if is_students => {
                        write(&format!("{path}.new"), new);
                        self.conflicts.push(format!("  {path}: stays as it is; the repaired one has changes in the same lines: {path}.new\n"));
                    }
                    None => {
                        write(&format!("{path}.mine"), &own);
                        write(path, new);
                        self.conflicts.push(format!("  {path}: repaired; it had changes in the same lines, and is kept as {path}.mine\n"));
                    }
                }
            }
        }
        Ok(())
    }

    /// Writes the files, and reports what was done.
    fn write(self, there: &Workspace) -> Result<String> {
        for (path, file) in &self.replaced {
            tree::write_file(&there.root.join(REPLACED).join(path), file)?;
        }
        for path in &self.remove {
            let path = there.root.join(path);
            if path.is_file() {
                fs::remove_file(&path).with_context(|| format!("{} cannot be removed", path.display()))?;
            }
        }
        self.write.iter().try_for_each(|(path, file)| tree::write_file(&there.root.join(path), file))?;
        let written = self.write.keys().filter(|path| *path != LOCK).count();
        let changed = written + self.remove.len() - self.conflicts.len();
        let mut said = match changed {
            0 => "\nall given files are current\n".to_owned(),
            _ => format!("\nbrought {} up to date\n", show::count(changed, "file")),
        };
        said.extend(
            self.both.iter().map(|path| format!("  {path}: repaired, with the changes that were there\n")),
        );
        if !self.replaced.is_empty() {
            let files = show::count(self.replaced.len(), "file");
            said.push_str(&format!(
                "  {REPLACED}/ keeps {files} from before: look there for lines of your own\n"
            ));
        }
        Ok(said + &self.conflicts.concat())
    }
}

/// Both changes in one file, as git merges them; `None` when they touch the same lines, or without git.
fn merged(own: &File, kept: &File, new: &File) -> Result<Option<Vec<u8>>> {
    let folder = tempfile::tempdir()?;
    for (name, file) in [("own", own), ("kept", kept), ("new", new)] {
        fs::write(folder.path().join(name), &file.bytes)?;
    }
    let mut git = Command::new("git");
    git.current_dir(folder.path()).args(["merge-file", "--stdout", "--quiet", "own", "kept", "new"]);
    let done = git.output().ok();
    Ok(done.filter(|done| done.status.success()).map(|done| done.stdout))
}
