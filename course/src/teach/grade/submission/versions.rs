//! Chooses among the versions that an upload has of each of a lab's files.
//!
//! If several of a student's directories, archives and single files contain the same file, this **precedence** applies:
//!
//! 1. A version that the student has changed beats the starter's.
//! 2. A later upload such as `anna (1).zip` beats an earlier one.
//! 3. Among files that were submitted together, a directory beats a single file, and a single file beats an archive.
//! 4. A newer archive beats an older one, judged by Canvas's file ID, the number in otherwise equal names, or else a
//!    modification time that is at least 2 s later.

use crate::scoring::external;
use crate::scoring::own_files::is_same_text;
use crate::teach::grade::download::sources::{Kind, Source};
use crate::teach::grade::submission::earlier_starters;
use crate::teach::grade::submission::loose_files::{Layout, LooseFile};
use crate::tree::{self, Tree};
use crate::workspace::given;
use crate::workspace::given::checksums::{self, Checksums};
use crate::workspace::modules::{ModuleTree, module_dir, other_path};
use crate::workspace::{Files, backup};
use course_run::lab::{Folder, Lab};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// One submitted version of a file of the lab.
#[derive(Clone)]
pub struct Version {
    /// The contents.
    pub bytes: Vec<u8>,
    /// The position of its source in the order of precedence.
    pub source: usize,
    /// The path within that source.
    pub path: String,
    /// Whether the file had to be matched by its name alone.
    pub is_loose: bool,
    /// Whether the file is as it was handed out.
    pub is_unchanged: bool,
}

/// Versions of a lab's files, keyed by their path within the lab.
pub type Versions = BTreeMap<String, Version>;

/// The files that one source has for the lab.
pub struct Offer {
    /// The lab's directory within the source, with a final slash unless it is empty. `None` if there is none.
    pub root: Option<String>,
    /// The files.
    pub versions: Versions,
}

/// Returns the remark about an upload without any file of `lab`.
pub fn no_file_note(lab: &Lab) -> String {
    format!(
        "no file of {0} was found; expected {0}/{1} and the other student files",
        lab.folder.name, lab.sheet.student_files[0]
    )
}

/// Returns the modules of the starter's `lab` with `files` laid over it.
pub fn module_tree(files: &Files, lab: &Lab, starter: &Tree) -> ModuleTree {
    let src = lab.file("src/");
    let mut sources = Files::new();
    for (path, file) in starter {
        if let Some(inside) = path.strip_prefix(&src) {
            sources.insert(format!("src/{inside}"), file.bytes.clone());
        }
    }
    sources.extend(files.clone());
    ModuleTree::of(&sources)
}

/// Returns the files of which a submission for `lab` has at least one.
pub fn main_files(lab: &Lab) -> impl Iterator<Item = &str> {
    let commands = if lab.sheet.external_limit.is_some() { Some(external::COMMANDS) } else { None };
    lab.sheet.student_files.iter().map(String::as_str).chain(commands)
}

/// Returns every path that one of the [`main_files`] can have.
pub(crate) fn main_paths(lab: &Lab) -> Vec<String> {
    main_files(lab).map(str::to_owned).chain(main_files(lab).filter_map(other_path)).collect()
}

/// Whether the student has changed one of the [`main_files`] in `versions`.
pub fn has_work(versions: &Versions, lab: &Lab) -> bool {
    main_files(lab).filter_map(|file| versions.get(file)).any(|version| !version.is_unchanged)
}

/// Combines all sources of a student into one version of each file.
#[derive(Default)]
pub struct Merge {
    /// The version of each file that takes precedence.
    pub chosen: Versions,
    /// What each source has, whether or not it was used.
    pub offers: Vec<Offer>,
    /// The student files that an archive or a directory has supplied, each with whether it was unchanged.
    from_trees: BTreeMap<String, bool>,
    /// Whether a source was skipped because newer ones have all of its student files.
    pub has_older_attempt: bool,
}

impl Merge {
    /// Combines `sources`, which start with the one that takes precedence, and adds the remarks on them to `notes`.
    pub fn of(sources: &[Source], layout: &Layout, notes: &mut Vec<String>) -> Self {
        let mut merge = Merge::default();
        for (index, source) in sources.iter().enumerate() {
            notes.extend_from_slice(&source.found.notes);
            let offer = offer(source, index, layout, notes);
            merge.add(&offer.versions, source.kind, layout.lab);
            merge.offers.push(offer);
        }
        merge
    }

    /// Adds the files of a source that has lower precedence than all sources added so far.
    ///
    /// A student file as it was handed out never hides a version that the student has worked on.
    fn add(&mut self, versions: &Versions, kind: Kind, lab: &Lab) {
        let is_student_file = |file: &String| main_files(lab).any(|main| main == file);
        let student_files: Vec<(&String, &Version)> =
            versions.iter().filter(|(file, _)| is_student_file(file)).collect();

        // Skip an unrelated or outdated source completely, so that its other files cannot break the build.
        let is_used = if self.from_trees.is_empty() {
            kind == Kind::SingleFiles || !student_files.is_empty()
        } else {
            student_files.iter().any(|(file, version)| self.adds_work(file, version))
        };
        if !is_used {
            self.has_older_attempt |= !student_files.is_empty();
            return;
        }

        if kind != Kind::SingleFiles {
            for (file, version) in student_files {
                let is_unchanged = self.from_trees.entry(file.clone()).or_insert(true);
                *is_unchanged &= version.is_unchanged;
            }
        }

        for (file, version) in versions {
            let is_preferred = match self.chosen.get(file) {
                Some(chosen) => chosen.is_unchanged && !version.is_unchanged && is_student_file(file),
                None => !other_path(file).is_some_and(|other| self.chosen.contains_key(&other)),
            };
            if is_preferred {
                self.chosen.insert(file.clone(), version.clone());
            }
        }
    }

    /// Whether the student has worked on this `version` of `file`, and on none in the archives and directories so far.
    fn adds_work(&self, file: &str, version: &Version) -> bool {
        let was_unchanged = self.from_trees.get(file).copied().unwrap_or(true);
        was_unchanged && !version.is_unchanged
    }
}

/// Returns the files for the lab in `source`, which has the position `index` in the order of precedence.
pub(crate) fn offer(source: &Source, index: usize, layout: &Layout, notes: &mut Vec<String>) -> Offer {
    let Layout { lab, starter, .. } = *layout;
    // If the whole workspace was submitted, `.given/` holds the files as this student received them.
    let is_pristine_copy = |path: &str| path.split('/').any(|part| part == given::FOLDER);
    let (pristine, files): (Files, Files) =
        source.found.files.clone().into_iter().partition(|(path, _)| is_pristine_copy(path));
    let pristine = without_edited_copies(pristine);
    let add = |versions: &mut Versions, file: &str, path: &str, bytes: &[u8], is_loose: bool| {
        let file = path_in_starter(file, lab, starter);
        let is_unchanged = is_as_handed_out(&lab.file(&file), bytes, &pristine, starter);
        // A source may have both `x.rs` and `x/mod.rs`.
        if versions.get(&file).is_none_or(|other| other.is_unchanged) {
            let path = path.to_owned();
            versions
                .insert(file, Version { bytes: bytes.to_vec(), source: index, path, is_loose, is_unchanged });
        }
    };
    let under = |root: &str| {
        let mut versions = Versions::new();
        for (path, bytes) in files.range(root.to_owned()..) {
            let Some(file) = path.strip_prefix(root) else { break };
            add(&mut versions, file, path, bytes, false);
        }
        versions
    };

    let mut roots = roots(files.keys(), lab);
    // A hidden directory, such as `.replaced/`, has backups.
    roots.sort_by_cached_key(|root| {
        (root.split('/').any(|part| part.starts_with('.')), !has_work(&under(root), lab))
    });
    if let Some((root, others)) = roots.split_first() {
        notes.extend(others.iter().map(|other| format!("{other} was ignored in favor of {root}")));
        return Offer { root: Some(root.clone()), versions: under(root) };
    }

    let mut versions = Versions::new();
    for (file, LooseFile { path, bytes, .. }) in layout.place(files, notes) {
        add(&mut versions, &file, &path, &bytes, true);
    }
    Offer { root: None, versions }
}

/// Removes the uploaded `copies` that may have the student's code: those that do not match their uploaded checksum, and
/// the backups of copies.
fn without_edited_copies(mut copies: Files) -> Files {
    copies.retain(|path, _| !path.split('/').any(|part| part == backup::FOLDER));
    for (directory, checksums) in uploaded_checksums(&copies) {
        copies.retain(|path, bytes| match path.strip_prefix(&directory) {
            Some(real_path) => checksums.is_original(real_path, bytes),
            None => true,
        });
    }
    copies
}

/// Returns the valid checksums among `files`, by their directory, such as `my-labs/.given/`.
pub fn uploaded_checksums(files: &Files) -> BTreeMap<String, Checksums> {
    let mut found = BTreeMap::new();
    for (path, bytes) in files {
        if let Some(directory) = path.strip_suffix(checksums::FILE)
            && let Some(checksums) = Checksums::parse(&String::from_utf8_lossy(bytes))
        {
            found.insert(directory.to_owned(), checksums);
        }
    }
    found
}

/// Returns the path under which the starter has the module in `file`, because `x.rs` and `x/mod.rs` are the same
/// module. Any other file keeps its path.
fn path_in_starter(file: &str, lab: &Lab, starter: &Tree) -> String {
    match other_path(file) {
        Some(other) if starter.contains_key(&lab.file(&other)) => other,
        _ => file.to_owned(),
    }
}

/// Whether `bytes` equal the workspace's `file` in the student's `pristine` copies or in the starter, apart from line
/// endings.
fn is_as_handed_out(file: &str, bytes: &[u8], pristine: &Files, starter: &Tree) -> bool {
    let pristine_path = format!("{}/{file}", given::FOLDER);
    if pristine.iter().any(|(path, given)| path.ends_with(&pristine_path) && is_same_text(given, bytes)) {
        return true;
    }
    let Ok(given) = tree::text(starter, file) else { return false };
    given.lines().eq(String::from_utf8_lossy(bytes).lines())
}

/// Selects the files that count: student files, new source files, and the permitted additions to provided
/// files.
pub fn accepted(chosen: &Versions, lab: &Lab, starter: &Tree, notes: &mut Vec<String>) -> Files {
    let mut taken = Files::new();
    for (file, version) in chosen {
        let file = file.clone();
        let bytes = version.bytes.clone();
        if lab.sheet.student_files.contains(&file) || is_own_submodule(&file, lab, starter) {
            taken.insert(file, bytes);
        } else if file.starts_with("src/") && !version.is_unchanged {
            let Ok(given) = tree::text(starter, &lab.file(&file)) else {
                taken.insert(file, bytes);
                continue;
            };
            if let Some(text) = with_additions(lab, &file, given, &String::from_utf8_lossy(&bytes), notes) {
                taken.insert(file, text.into_bytes());
            }
        }
    }

    taken.extend(external_programs(chosen, lab, notes));
    // An upload with only new files is not a submission for this lab.
    if !main_files(lab).any(|file| taken.contains_key(file)) {
        taken.clear();
    }
    taken
}

/// Whether `file` is a submodule of a student file in `src/`, and is not provided code. It counts even if it is unchanged,
/// because a task that is handed out solved can have several files.
fn is_own_submodule(file: &str, lab: &Lab, starter: &Tree) -> bool {
    let is_submodule = lab.sheet.student_files.iter().any(|parent| file.starts_with(&module_dir(parent)));
    file.starts_with("src/") && is_submodule && !starter.contains_key(&lab.file(file))
}

/// Returns the `given` text of a provided file with the permitted additions from `own`, if there are any. Any other
/// change gets a remark.
fn with_additions(lab: &Lab, file: &str, given: &str, own: &str, notes: &mut Vec<String>) -> Option<String> {
    let updated = earlier_starters::updated(lab, file, own, given);
    let merged = given::merge(given, updated.as_deref().unwrap_or(own));
    if let Some(line) = merged.lost {
        let consequence = if merged.added > 0 {
            "only its new fields, modules and imports were used"
        } else {
            "the change was ignored"
        };
        let mut note = format!("{file} is provided code and was changed at line {line}: {consequence}");
        if !earlier_starters::are_known(lab, file) {
            note.push_str(" (it may be the course's own change, if the starter is older)");
        }
        notes.push(note);
    }
    if merged.added > 0 { Some(merged.text) } else { None }
}

/// Returns the files of the student's external programs, or nothing if the student has selected none.
fn external_programs(chosen: &Versions, lab: &Lab, notes: &mut Vec<String>) -> Files {
    let changed =
        chosen.iter().filter(|(file, version)| external::contains(lab, file) && !version.is_unchanged);
    let files: Files = changed.map(|(file, version)| (file.clone(), version.bytes.clone())).collect();
    if let Some(commands) = files.get(external::COMMANDS)
        && external::selects_a_program(commands)
    {
        return files;
    }

    if let Some(file) = files.into_keys().find(|file| file != external::COMMANDS) {
        notes.push(format!("{file} was ignored, because {} selects no program", external::COMMANDS));
    }
    Files::new()
}

/// If `path` is one of the `main_paths` in a directory with the lab's name, returns that directory, such as
/// `work/07-paxos/`.
pub(crate) fn named_lab_dir(path: &str, lab: &Lab, main_paths: &[String]) -> Option<String> {
    let lab_dir = format!("{}/", lab.folder.name);
    for file in main_paths {
        if let Some(root) = path.strip_suffix(file)
            && let Some(above) = root.strip_suffix(&lab_dir)
            && (above.is_empty() || above.ends_with('/'))
        {
            return Some(root.to_owned());
        }
    }
    None
}

/// Whether `path` is in the practical of `lab` or, if `lab` is a practical's package, in the rest of its lab. The two are
/// separate assignments, which may have files of the same name.
pub fn is_other_assignment(path: &str, lab: &Lab) -> bool {
    if lab.folder.is_practical() {
        return path.contains(&format!("{}/src/", lab.folder.of_lab().name));
    }
    lab.sheet
        .practical
        .as_ref()
        .is_some_and(|practical| path.contains(&format!("{}/", lab.file(&practical.package))))
}

/// Returns the candidates for the lab's directory, shallowest first. Directories with the lab's name take
/// precedence over others that contain student files.
fn roots<'a>(paths: impl Iterator<Item = &'a String>, lab: &Lab) -> Vec<String> {
    let main_paths = main_paths(lab);
    let mut named = BTreeSet::new();
    let mut bare = BTreeSet::new();
    for path in paths {
        if let Some(root) = named_lab_dir(path, lab, &main_paths) {
            named.insert((root.matches('/').count(), root));
            continue;
        }
        for file in &main_paths {
            let Some(root) = path.strip_suffix(file) else { continue };
            let other_lab = Folder::read(Path::new(root)).is_some() || is_other_assignment(path, lab);
            if (root.is_empty() || root.ends_with('/')) && !other_lab {
                bare.insert((root.matches('/').count(), root.to_owned()));
            }
        }
    }
    let chosen = if named.is_empty() { bare } else { named };
    chosen.into_iter().map(|(_, root)| root).collect()
}
