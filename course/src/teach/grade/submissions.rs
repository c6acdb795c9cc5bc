//! The submission of a student: the files of a lab that count, found in whatever was uploaded.

use super::archive::{self, Found, MOST_ENTRIES};
use super::uploads::{self, Upload, name_of, numbered};
use crate::given;
use crate::lab::{Folder, Lab};
use crate::teach::tree::{self, Tree};
use anyhow::{Context, Result, bail};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// One student's submission for one lab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submission {
    /// The name of the folder or archive, which is the student's.
    pub name: String,
    /// The accepted files, relative to the lab's folder: those with tasks, new ones, and given ones with what the student has added.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The files not accepted, and why.
    pub notes: Vec<String>,
}

/// Folders that never hold a student's own files.
pub const PASSED_OVER: [&str; 5] = ["target", ".git", "node_modules", "__MACOSX", ".idea"];

/// Files that systems leave in folders.
pub const LEFT_BEHIND: [&str; 3] = ["desktop.ini", "Thumbs.db", "Icon\r"];

/// How deep a submission may be nested.
const DEEPEST: usize = 16;

/// Reads one student's submission for a lab, whose files as they were handed out are `starter`. An unreadable file is a note, not an error: the others
/// are graded.
pub fn read(upload: &Upload, lab: &Lab, starter: &Tree) -> Submission {
    let mut notes = upload.notes.clone();
    let name = upload.student.clone();
    let files = match found(upload, std::slice::from_ref(lab)) {
        Ok(found) => {
            notes.extend(found.notes);
            found.files
        }
        Err(error) => {
            notes.push(format!("the submission cannot be read: {error:#}"));
            return Submission { name, files: BTreeMap::new(), notes };
        }
    };
    // The files as the student got them, when the whole workspace was handed in.
    let is_kept = |path: &str| path.split('/').any(|part| part == given::FOLDER);
    let (kept, files): (BTreeMap<_, _>, BTreeMap<_, _>) =
        files.into_iter().partition(|(path, _)| is_kept(path));
    let is_untouched = |file: &str, bytes: &[u8]| {
        let end = format!("{}/{}/{file}", given::FOLDER, lab.folder.name);
        kept.iter().any(|(path, given)| given == bytes && path.ends_with(&end))
    };
    let roots = roots(files.keys(), lab);
    let own: BTreeMap<String, Vec<u8>> = match roots.split_first() {
        Some((root, others)) => {
            notes.extend(others.iter().map(|other| format!("{other} was passed over: {root} was taken")));
            let inside =
                |(path, bytes): (String, Vec<u8>)| Some((path.strip_prefix(root)?.to_owned(), bytes));
            files.into_iter().filter_map(inside).collect()
        }
        None => by_name(files, lab, starter, &mut notes),
    };
    let files = accepted(own, lab, starter, &is_untouched, &mut notes);
    if files.is_empty() {
        notes.push(format!(
            "no file of {0} was found; expected {0}/{1} and its neighbours",
            lab.folder.name, lab.sheet.student_files[0]
        ));
    } else {
        let missing = lab.sheet.student_files.iter().filter(|file| !files.contains_key(*file));
        notes.extend(missing.map(|file| format!("{file} was not handed in")));
    }
    Submission { name, files, notes }
}

/// The files that count: those that students write, new ones, and of the given ones what was added to them.
fn accepted(
    own: BTreeMap<String, Vec<u8>>,
    lab: &Lab,
    starter: &Tree,
    is_untouched: &dyn Fn(&str, &[u8]) -> bool,
    notes: &mut Vec<String>,
) -> BTreeMap<String, Vec<u8>> {
    let mut taken = BTreeMap::new();
    for (file, bytes) in own {
        if lab.sheet.student_files.contains(&file) {
            taken.insert(file, bytes);
        } else if file.starts_with("src/") && !is_untouched(&file, &bytes) {
            let Ok(given) = tree::text(starter, &lab.file(&file)) else {
                taken.insert(file, bytes);
                continue;
            };
            let merged = given::merge(given, &String::from_utf8_lossy(&bytes));
            if let Some(line) = merged.lost {
                let what =
                    if merged.added > 0 { "only new fields and names in it were" } else { "it was not" };
                notes.push(format!("{file} is given, and changed in line {line}: {what} taken"));
            }
            if merged.added > 0 {
                taken.insert(file, merged.text.into_bytes());
            }
        }
    }
    // New files alone are no submission of this lab.
    if !taken.keys().any(|file| lab.sheet.student_files.contains(file)) {
        taken.clear();
    }
    taken
}

/// Files that came without their folders, by their names.
fn by_name(
    files: BTreeMap<String, Vec<u8>>,
    lab: &Lab,
    starter: &Tree,
    notes: &mut Vec<String>,
) -> BTreeMap<String, Vec<u8>> {
    let inside = format!("{}/", lab.folder.name);
    let given =
        starter.keys().filter_map(|path| path.strip_prefix(&inside)).filter(|path| path.starts_with("src/"));
    let known: Vec<&str> = given.chain(lab.sheet.student_files.iter().map(String::as_str)).collect();
    let mut taken: BTreeMap<String, (u32, String, Vec<u8>)> = BTreeMap::new();
    let is_alone = files.len() == 1;
    for (path, bytes) in files {
        // With its folder it would have been found: it belongs to something else.
        if path.split('/').any(|part| part == "src") {
            continue;
        }
        let (name, number) = plain_name(&path);
        let fits: BTreeSet<&str> = known.iter().copied().filter(|file| fits(&name, file, is_alone)).collect();
        let file = match fits.into_iter().collect::<Vec<_>>().as_slice() {
            [] => format!("src/{name}"),
            [file] => (*file).to_owned(),
            several => {
                notes.push(format!(
                    "{path} may be any of {}; next: ask for the folders as well",
                    several.join(", ")
                ));
                continue;
            }
        };
        if let Some((other, by, _)) = taken.get(&file) {
            if *other >= number {
                notes.push(format!("{path} was passed over: {by} was taken"));
                continue;
            }
            notes.push(format!("{by} was passed over: {path} was taken"));
        }
        taken.insert(file, (number, path, bytes));
    }
    let named: Vec<String> = taken
        .iter()
        .filter(|(file, _)| lab.sheet.student_files.contains(file))
        .map(|(file, (_, path, _))| format!("{path} came by itself and was taken for {file}"))
        .collect();
    match named.as_slice() {
        [] => {}
        [one] => notes.push(one.clone()),
        several => notes.push(format!(
            "{} files came without their folders, and were taken by their names",
            several.len()
        )),
    }
    taken.into_iter().map(|(file, (_, _, bytes))| (file, bytes)).collect()
}

/// The name of a file without the number of a second upload: `log (1).rs`, or Canvas' `log-1.rs`.
fn plain_name(path: &str) -> (String, u32) {
    let name = path.rsplit('/').next().unwrap_or(path);
    let stem = name.strip_suffix(".rs").unwrap_or(name);
    let (first, number) = numbered(stem);
    let again = first.rsplit_once('-').and_then(|(first, again)| Some((first, again.parse::<u32>().ok()?)));
    let (first, number) = if number == 0 { again.unwrap_or((first, 0)) } else { (first, number) };
    (format!("{first}.rs"), number)
}

/// Whether an uploaded file is this one, by its name. Course pages put the student's name and numbers before it; before one that came alone, anything
/// may stand.
fn fits(name: &str, file: &str, is_alone: bool) -> bool {
    let own = file.rsplit('/').next().unwrap_or(file);
    name.strip_suffix(own).is_some_and(|before| {
        let by = before.strip_suffix(['_', '-', ' ']);
        before.is_empty() || by.is_some_and(|by| is_alone || by.ends_with(|last: char| last.is_ascii_digit()))
    })
}

/// The labs of which an upload has the folder with files that students may change.
pub fn labs_in<'a>(upload: &Upload, labs: &'a [Lab]) -> Vec<&'a Lab> {
    let files = found(upload, labs).map(|found| found.files).unwrap_or_default();
    labs.iter().filter(|lab| files.keys().any(|file| under_its_name(file, lab).is_some())).collect()
}

/// The folders above a student's file, when the lab's folder has its name: `work/07-paxos/`.
fn under_its_name(path: &str, lab: &Lab) -> Option<String> {
    lab.sheet.student_files.iter().find_map(|file| {
        let root = path.strip_suffix(file.as_str())?;
        let above = root.strip_suffix(&format!("{}/", lab.folder.name))?;
        (above.is_empty() || above.ends_with('/')).then(|| root.to_owned())
    })
}

/// The folders that may be the lab's, the likeliest first: one with its name, then one that has the files.
fn roots<'a>(paths: impl Iterator<Item = &'a String>, lab: &Lab) -> Vec<String> {
    let mut named = BTreeSet::new();
    let mut bare = BTreeSet::new();
    for path in paths {
        if let Some(root) = under_its_name(path, lab) {
            named.insert((root.matches('/').count(), root));
            continue;
        }
        for file in &lab.sheet.student_files {
            let Some(root) = path.strip_suffix(file.as_str()) else { continue };
            let other_lab = Folder::read(Path::new(root)).is_some();
            if (root.is_empty() || root.ends_with('/')) && !other_lab {
                bare.insert((root.matches('/').count(), root.to_owned()));
            }
        }
    }
    let chosen = if named.is_empty() { bare } else { named };
    chosen.into_iter().map(|(_, root)| root).collect()
}

/// Whether a file may be a student's code: neither of the framework, nor a test.
fn is_wanted(path: &str) -> bool {
    let parts: Vec<&str> = path.split('/').collect();
    // A whole workspace may lie in a folder of any name.
    let lab = parts.iter().rposition(|part| Folder::read(Path::new(part)).is_some());
    let inside = &parts[lab.map_or(0, |lab| lab + 1)..];
    path.ends_with(".rs")
        && !parts.iter().any(|part| PASSED_OVER.contains(part))
        && !inside.iter().any(|part| ["simnet", "tests"].contains(part))
}

/// The files of code in an upload.
fn found(upload: &Upload, labs: &[Lab]) -> Result<Found> {
    let path = match upload.paths.as_slice() {
        [path] if path.is_symlink() => {
            bail!("it is a link, and links are not followed; next: put what it leads to in its place")
        }
        [path] if path.is_dir() => path,
        [path] if archive::is_archive(&name_of(path)) => return archive::read(path, &is_wanted),
        paths => {
            let mut all = Found::default();
            paths.iter().try_for_each(|path| alone(path, &mut all))?;
            return Ok(all);
        }
    };
    let mut walk = Walk::default();
    walk.folder(path, "", 0)?;
    let is_own = |path: &String| {
        let (name, _) = plain_name(path);
        labs.iter().flat_map(|lab| &lab.sheet.student_files).any(|file| fits(&name, file, true))
    };
    if walk.found.files.keys().any(is_own) {
        return Ok(walk.found);
    }
    // Course pages provide a folder for each student with the uploaded files in it: one archive, or one for each attempt.
    walk.archives.sort_by_key(|packed| uploads::newest_last(packed));
    if let Some((newest, older)) = walk.archives.split_last() {
        let mut found = archive::read(newest, &is_wanted)?;
        found.notes.extend(uploads::passed_over(newest, older));
        return Ok(found);
    }
    // One file may tell why there are none of the wanted ones.
    let tells = |name: &str| archive::foreign(name).is_some() || name == TYPED;
    match walk.others.iter().find(|other| tells(&name_of(other))) {
        Some(other) => alone(other, &mut walk.found).map(|()| walk.found),
        None => Ok(walk.found),
    }
}

/// The file in which Moodle puts text that was typed into its page.
const TYPED: &str = "onlinetext.html";

/// Reads a file that is no archive: a file of code by itself.
fn alone(path: &Path, found: &mut Found) -> Result<()> {
    let name = name_of(path);
    if path.is_symlink() {
        found.is_link(&name);
        return Ok(());
    }
    if let Some(ending) = archive::foreign(&name) {
        bail!(
            "{name} is a {ending}, which is not read; next: unpack it into a folder of that name, or ask for a .zip"
        );
    }
    if name == TYPED {
        bail!("it has only text that was typed into the course page; next: ask for the files");
    }
    if !name.ends_with(".rs") {
        bail!("{name} is neither a folder nor an archive; expected a folder, a .zip or a .tar.gz");
    }
    let reader = File::open(path).with_context(|| format!("{name} cannot be read"))?;
    found.take(name, reader.metadata()?.len(), reader)
}

/// A walk through a folder that never follows a link.
#[derive(Default)]
struct Walk {
    seen: usize,
    found: Found,
    archives: Vec<PathBuf>,
    /// The other files.
    others: Vec<PathBuf>,
}

impl Walk {
    fn folder(&mut self, folder: &Path, inside: &str, depth: usize) -> Result<()> {
        let mut entries: Vec<_> = fs::read_dir(folder)
            .with_context(|| format!("{} cannot be read", folder.display()))?
            .collect::<std::io::Result<_>>()?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            self.seen += 1;
            if self.seen > MOST_ENTRIES {
                bail!("it has more than {MOST_ENTRIES} files");
            }
            let Some(name) = entry.file_name().to_str().map(str::to_owned) else { continue };
            let path = format!("{inside}{name}");
            let kind = entry.file_type()?;
            if kind.is_dir() {
                if !PASSED_OVER.contains(&name.as_str()) && depth < DEEPEST {
                    self.folder(&entry.path(), &format!("{path}/"), depth + 1)?;
                }
            } else if is_wanted(&path) {
                if kind.is_file() {
                    let file = File::open(entry.path()).with_context(|| format!("{path} cannot be read"))?;
                    let length = file.metadata()?.len();
                    self.found.take(path, length, file)?;
                } else {
                    self.found.is_link(&path);
                }
            } else if kind.is_file() && archive::is_archive(&name) {
                self.archives.push(entry.path());
            } else if kind.is_file() && !name.starts_with('.') && !LEFT_BEHIND.contains(&name.as_str()) {
                self.others.push(entry.path());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_known_by_its_name_however_it_was_uploaded() {
        for (uploaded, number) in [
            ("log.rs", 0),
            ("a/log (2).rs", 2),
            ("log-1.rs", 1),
            ("lee_12_345_log-3.rs", 3),
            ("lee_19 log.rs", 0),
        ] {
            let (name, is) = plain_name(uploaded);
            assert!(fits(&name, "src/log.rs", false) && is == number, "{uploaded}: {name} {is}");
        }
        for other in ["my_log.rs", "backlog.rs", "logs.rs"] {
            assert!(!fits(&plain_name(other).0, "src/log.rs", false), "{other}");
        }
        assert!(fits("anna_log.rs", "src/log.rs", true));
    }

    #[test]
    fn code_of_students_is_looked_at_wherever_the_workspace_lies() {
        for path in
            ["course/07-paxos/src/a.rs", "a.rs", "simnet/07-paxos/src/b/c.rs", ".given/07-paxos/src/a.rs"]
        {
            assert!(is_wanted(path), "{path}");
        }
        for path in ["simnet/src/a.rs", "07-paxos/tests/a.rs", "x/target/a.rs", "a.txt"] {
            assert!(!is_wanted(path), "{path}");
        }
    }
}
