//! Decides whether an upload is **doubtful**: whether its score may be that of other code than the student meant to
//! hand in.
//!
//! A doubt holds the score back. A full score lifts those about another [edition], and about a **stray file**: an unused
//! file inside the lab's directory that is graded.
//!
//! Every file that the student has changed must be compiled, or lose to another version by the precedence in
//! `versions.rs`, or belong to something else than the lab. Names and contents are compared here only to raise a doubt,
//! and never to choose a file.

use super::earlier_starters;
use super::edition::{self, OtherEdition};
use super::loose_files::{Layout, Resemblance, split_upload_number};
use super::versions::{Merge, Version};
use crate::scoring::{external, own_files};
use crate::teach::grade::download::archive::Skipped;
use crate::teach::grade::download::sources::{Kind, Source};
use crate::teach::grade::submission::versions;
use crate::tree;
use crate::workspace::Files;
use crate::workspace::given::additions;
use crate::workspace::modules::{ModuleTree, other_path};
use crate::workspace::selection::Selection;
use course_run::lab::Folder;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The maximum number of reasons that are given for one upload.
const MAX_REASONS: usize = 10;

/// The end of the reason about an inner archive. Stored acceptances have the digest of the reason without it.
pub const INNER_ARCHIVE_RULE: &str =
    " if it is next to another archive or a file of the lab, or is nested more deeply";

/// The most files of one name that are considered, which bounds the work for each uploaded file.
const MAX_NAMESAKES: usize = 16;

/// Why the files of a submission may not be those that the student meant to hand in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Doubts {
    /// One message for each cause. It is empty for most uploads.
    pub reasons: Vec<String>,
    /// Whether there are causes, and a full score lifts each of them.
    pub are_lifted_by_full_score: bool,
    /// How the upload's edition differs from the course's, if it does.
    pub edition: Option<OtherEdition>,
}

/// One cause of doubt.
struct Reason {
    text: String,
    is_stray: bool,
}

impl From<String> for Reason {
    fn from(text: String) -> Self {
        Reason { text, is_stray: false }
    }
}

/// An upload, and what was made of it.
pub struct Review<'a> {
    /// The parts that are graded.
    pub selection: &'a Selection,
    /// The lab and its starter.
    pub layout: &'a Layout<'a>,
    /// The student's uploads, starting with the one that takes precedence.
    pub sources: &'a [Source],
    /// The versions that were chosen from `sources`.
    pub merge: &'a Merge,
    /// The files that are graded.
    pub accepted: &'a Files,
    /// The modules of the starter with `accepted` laid over it.
    pub modules: &'a ModuleTree,
}

impl Review<'_> {
    /// Returns the reasons why the upload is doubtful, if there are any.
    pub fn doubts(&self) -> Doubts {
        let mut reasons = Vec::new();
        for index in 0..self.sources.len() {
            if !self.is_superseded(index) {
                reasons.extend(self.unreadable(index));
            }
        }
        if self.accepted.is_empty() {
            reasons.push(versions::no_file_note(self.layout.lab).into());
        } else {
            reasons.extend(self.badly_encoded());
            reasons.extend(self.undeclared());
            reasons.extend(self.also_in_copies());
            reasons.extend(self.unordered());
            reasons.extend(self.older_program().map(Reason::from));
        }

        let are_only_strays = reasons.iter().all(|reason| reason.is_stray);
        let (edition, edition_reason) = self.other_edition().unzip();
        let mut texts = Vec::from_iter(edition_reason);
        texts.extend(reasons.into_iter().map(|reason| reason.text));
        texts.truncate(MAX_REASONS);
        Doubts { are_lifted_by_full_score: !texts.is_empty() && are_only_strays, reasons: texts, edition }
    }

    /// Describes the first of the files that a solution needs which has another edition than the lab.
    fn other_edition(&self) -> Option<(OtherEdition, String)> {
        let mut versions = self.needed_files().into_iter().filter_map(|file| self.merge.chosen.get(file));
        versions.find_map(|version| {
            edition::compare(version, &self.sources[version.source].found, self.layout.lab)
        })
    }

    /// Whether `path` in a source is inside a lab's directory whose work is graded, and not in a second such directory
    /// within it.
    fn is_in_graded_dir(&self, index: usize, path: &str) -> bool {
        let Some(root) = &self.merge.offers[index].root else { return false };
        let Some(inside) = path.strip_prefix(root) else { return false };
        let lab = self.layout.lab;
        let is_in_copy = inside.contains("/src/")
            || inside.contains(&format!("/{}/", external::DIR))
            || inside.split('/').any(|part| part == lab.folder.name);

        let mut graded = versions::main_files(lab).filter_map(|file| self.merge.chosen.get(file));
        !is_in_copy && graded.any(|version| version.source == index && !version.is_unchanged)
    }

    /// Whether the precedence puts the source `one` before the source `other`.
    fn outranks(&self, one: usize, other: usize) -> bool {
        // A subdirectory that is not the lab's directory may be a backup, such as `old/`.
        let source = &self.sources[one];
        if source.kind == Kind::Directory
            && self.merge.offers[one].root.is_none()
            && source.is_same_attempt(&self.sources[other])
        {
            return false;
        }
        one < other && source.is_known_to_precede(&self.sources[other])
    }

    /// Whether sources that outrank this one have a complete solution, so that its contents cannot matter.
    fn is_superseded(&self, index: usize) -> bool {
        let mut has_work = false;
        for file in self.needed_files() {
            match self.merge.chosen.get(file) {
                Some(version) if self.outranks(version.source, index) => has_work |= !version.is_unchanged,
                _ => return false,
            }
        }
        has_work
    }

    /// Returns the files that a complete solution has.
    fn needed_files(&self) -> Vec<&str> {
        if self.accepted.contains_key(external::COMMANDS) {
            return vec![external::COMMANDS];
        }
        let files = self.layout.lab.sheet.student_files.iter().map(String::as_str);
        files.filter(|file| self.selection.needs(file)).collect()
    }

    /// Describes an external program that is graded in place of a solution in Rust that outranks it.
    fn older_program(&self) -> Option<String> {
        if !self.accepted.contains_key(external::COMMANDS) {
            return None;
        }
        let program = self.merge.chosen.get(external::COMMANDS)?.source;
        let rust_files = self.layout.lab.sheet.student_files.iter();
        let newer = rust_files
            .filter_map(|file| self.merge.chosen.get(file))
            .find(|version| !version.is_unchanged && self.outranks(version.source, program))?;
        let older = &self.sources[program].name;
        Some(format!("{older} selects an external program, but {} is from a later upload", newer.path))
    }

    /// Describes what could not be read in a source, as far as it may be a part of the lab.
    fn unreadable(&self, index: usize) -> Vec<Reason> {
        let Source { name, found, error, .. } = &self.sources[index];
        let offer = &self.merge.offers[index];
        let mut reasons = Vec::from_iter(error.clone().map(Reason::from));

        for Skipped { path, reason } in &found.skipped {
            let file = path.strip_prefix(offer.root.as_deref().unwrap_or_default());
            let is_for_lab = match (&offer.root, file) {
                (None, _) => !self.is_in_other_lab(path),
                (Some(_), Some(file)) if external::contains(self.layout.lab, file) => {
                    self.accepted.contains_key(external::COMMANDS)
                }
                (Some(_), file) => file.is_some_and(|file| file.starts_with("src/")),
            };
            if is_for_lab {
                let is_unused = file.is_some_and(|file| file.starts_with("src/") && !self.is_module(file));
                let is_stray = is_unused && self.is_in_graded_dir(index, path);
                reasons.push(Reason { text: reason.clone(), is_stray });
            }
        }

        // A workspace may contain an archive of itself, which then has lower precedence.
        let is_complete = self.needed_files().into_iter().all(|file| offer.versions.contains_key(file));
        if let Some(inner) = &found.inner_archive
            && !(is_complete && versions::has_work(&offer.versions, self.layout.lab))
        {
            let text = format!(
                "{name} contains the archive {inner}, and an archive in an archive is not read{INNER_ARCHIVE_RULE}"
            );
            reasons.push(text.into());
        }
        reasons
    }

    /// Whether a module declares the lab's `file` under either of its paths, even if the file is missing.
    fn is_module(&self, file: &str) -> bool {
        let mut paths = [Some(file.to_owned()), other_path(file)].into_iter().flatten();
        paths.any(|path| self.modules.declares(&path) || self.modules.missing.contains(&path))
    }

    /// Describes the modules that the compiler cannot read, because an editor or a mail program has re-encoded them.
    fn badly_encoded(&self) -> Vec<Reason> {
        let mut reasons = Vec::new();
        for (file, bytes) in self.accepted {
            if self.modules.compiled.contains(file) && std::str::from_utf8(bytes).is_err() {
                reasons.push(format!("{file} cannot be read, because it is not UTF-8").into());
            }
        }
        reasons
    }

    /// Describes the new and changed files in `src/` that no module declares.
    fn undeclared(&self) -> Vec<Reason> {
        let Layout { lab, starter, .. } = *self.layout;
        let mut candidates: Vec<(&String, &Version)> = self.merge.chosen.iter().collect();
        candidates.retain(|(file, version)| {
            file.starts_with("src/")
                && self.accepted.contains_key(*file)
                && !version.is_unchanged
                && !self.layout.is_provided(file)
                && !self.modules.declares(file)
        });
        if candidates.is_empty() {
            return Vec::new();
        }

        // Grading discards a `#[cfg(test)]` in a provided file, which cannot change a score.
        let as_uploaded =
            self.merge.chosen.iter().map(|(file, version)| (file.clone(), version.bytes.clone()));
        let unit_tests = versions::module_tree(&as_uploaded.collect(), lab, starter).unit_tests;
        // A later upload may have replaced the file that declared a module.
        let mut formerly_declared = Vec::new();
        for (index, offer) in self.merge.offers.iter().enumerate() {
            let mut tree = ModuleTree::default();
            if self.is_outranked(index) {
                let files = versions::accepted(&offer.versions, lab, starter, &mut Vec::new());
                tree = versions::module_tree(&files, lab, starter);
            }
            formerly_declared.push(tree);
        }

        let mut reasons = Vec::new();
        for (file, version) in candidates {
            let is_stray = self.is_in_graded_dir(version.source, &version.path);
            if (is_stray && reasons.len() >= MAX_REASONS)
                || formerly_declared[version.source].declares(file)
                || unit_tests.contains(file)
                || earlier_starters::was_provided(lab, file, &version.bytes)
            {
                continue;
            }
            let text = own_files::undeclared(if version.is_loose { &version.path } else { file });
            reasons.push(Reason { text, is_stray });
            // Stray files must not hide a later reason of another kind.
            if reasons.len() >= MAX_REASONS && !is_stray {
                break;
            }
        }
        reasons
    }

    /// Describes the modules and additions that were dropped because the upload's `.given/` has them too. Without
    /// checksums, they can be either the student's or those of an older starter.
    fn also_in_copies(&self) -> Vec<Reason> {
        let Layout { lab, starter, .. } = *self.layout;
        let mut reasons = Vec::new();
        for (file, version) in &self.merge.chosen {
            if !file.starts_with("src/") || !version.is_unchanged || self.accepted.contains_key(file) {
                continue;
            }
            let adds_code = match tree::text(starter, &lab.file(file)) {
                Ok(given) => additions::count(given, &String::from_utf8_lossy(&version.bytes)) > Some(0),
                Err(_) => true,
            };
            if adds_code
                && reasons.len() < MAX_REASONS
                && versions::uploaded_checksums(&self.sources[version.source].found.files).is_empty()
                && !earlier_starters::was_provided(lab, file, &version.bytes)
            {
                let text = format!(
                    "{file} was ignored because it equals its copy in .given/, but it may have the student's code; \
                     if so, delete that copy from the upload"
                );
                reasons.push(Reason { text, is_stray: true });
            }
        }
        reasons
    }

    /// Describes the unused files that may be a better version of a file of the lab.
    fn unordered(&self) -> Vec<Reason> {
        let recognizer = self.recognizer();
        let mut reasons = Vec::new();
        for (index, source) in self.sources.iter().enumerate() {
            let versions = &self.merge.offers[index].versions;
            let placed: BTreeMap<&String, &String> =
                versions.iter().map(|(file, version)| (&version.path, file)).collect();
            let is_outranked = self.is_outranked(index);

            for (path, bytes) in source.found.files.iter().chain(&source.found.other_texts) {
                if self.belongs_elsewhere(index, path) || recognizer.known.contains(&without_returns(bytes)) {
                    continue;
                }
                let mut is_stray = false;
                let contested = match placed.get(path).copied() {
                    Some(file) if versions[file].is_unchanged => None,
                    Some(file) if recognizer.own.contains(file) => self.unless_lost(file, index),
                    Some(file) if self.layout.is_provided(file) => match self.merge.chosen.get(file) {
                        Some(winner) if winner.source == index => self.unsolved_namesake(winner, &recognizer),
                        _ if is_outranked => None,
                        _ => Some(file.clone()),
                    },
                    _ => {
                        is_stray = self.is_in_graded_dir(index, path);
                        self.contested_file(index, path, recognizer.candidates(path, bytes))
                    }
                };
                let Some(file) = contested else { continue };

                let place = match source.kind {
                    Kind::SingleFiles => path.clone(),
                    Kind::Archive | Kind::Directory => format!("{path} in {}", source.name),
                };
                let text = format!("{place} is not compiled, but may be the intended version of {file}");
                reasons.push(Reason { text, is_stray });
                if reasons.len() >= MAX_REASONS && !is_stray {
                    return reasons;
                }
            }
        }
        reasons
    }

    fn recognizer(&self) -> Recognizer<'_> {
        let Layout { lab, starter, .. } = *self.layout;
        let lab_dir = lab.file("");
        let handed_out = starter.iter().filter(|(path, _)| path.starts_with(&lab_dir));
        let mut known: BTreeSet<Vec<u8>> = handed_out.map(|(_, file)| without_returns(&file.bytes)).collect();
        for (file, version) in &self.merge.chosen {
            // A commands file that is not accepted has only comments.
            let is_considered = self.accepted.contains_key(file) || file == external::COMMANDS;
            if is_considered || (!version.is_loose && self.layout.is_provided(file)) {
                known.insert(without_returns(&version.bytes));
            }
        }

        let main_files: Vec<String> = versions::main_files(lab).map(str::to_owned).collect();
        let mut own: BTreeSet<String> = main_files.iter().chain(&self.modules.missing).cloned().collect();
        for file in self.accepted.keys().filter(|file| !self.layout.is_provided(file)) {
            if self.modules.compiled.contains(file) || external::contains(lab, file) {
                own.insert(file.clone());
            }
        }

        let mut by_name: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for file in &own {
            by_name.entry(module_name(file)).or_default().push(file.clone());
            if file.ends_with("/mod.rs") || self.modules.missing.contains(file) {
                by_name.entry(module_name("mod.rs")).or_default().push(file.clone());
            }
        }
        Recognizer { known, own, by_name, resemblance: self.layout.resemblance(&main_files) }
    }

    /// Whether a source that outranks this one has supplied a file.
    fn is_outranked(&self, index: usize) -> bool {
        self.merge.chosen.values().any(|version| self.outranks(version.source, index))
    }

    /// Returns `file`, unless its chosen version outranks the one in this source.
    fn unless_lost(&self, file: &str, index: usize) -> Option<String> {
        match self.merge.chosen.get(file) {
            Some(winner) if self.outranks(winner.source, index) => None,
            _ => Some(file.to_owned()),
        }
    }

    /// Returns a file of the student's that has no work and the name of `version`, which was taken for a provided file.
    fn unsolved_namesake(&self, version: &Version, recognizer: &Recognizer) -> Option<String> {
        let is_unsolved = |file: &String| self.merge.chosen.get(file).is_none_or(|own| own.is_unchanged);
        recognizer.namesakes(&version.path).into_iter().find(is_unsolved)
    }

    /// Returns one of the `candidates`, the files of which `path` in a source may be a version, unless the precedence
    /// decides against `path`.
    fn contested_file(&self, index: usize, path: &str, candidates: Vec<String>) -> Option<String> {
        if let Some(missing) = candidates.iter().find(|file| self.modules.missing.contains(*file)) {
            return Some(missing.clone());
        }
        let has_lost = candidates.iter().filter_map(|file| self.merge.chosen.get(file)).any(|winner| {
            let is_later_copy = winner.source == index && is_later_upload(&winner.path, path);
            !winner.is_unchanged && (is_later_copy || self.outranks(winner.source, index))
        });
        if has_lost { None } else { candidates.into_iter().next() }
    }

    /// Whether `path` in a source is hidden, as `.given/` is, or is in another lab or another directory of the starter,
    /// such as the tool or a practical.
    fn belongs_elsewhere(&self, index: usize, path: &str) -> bool {
        if path.split('/').any(|part| part.starts_with('.')) || self.is_in_other_lab(path) {
            return true;
        }
        let Some(root) = &self.merge.offers[index].root else { return false };
        let lab_dir = self.layout.lab.file("");
        let (inside, in_starter) = match (path.strip_prefix(root), root.strip_suffix(&lab_dir)) {
            (Some(inside), _) => (inside, &*lab_dir),
            (None, Some(workspace)) => (path.strip_prefix(workspace).unwrap_or_default(), ""),
            (None, None) => return false,
        };

        let Some((top, _)) = inside.split_once('/') else { return false };
        let dir = format!("{in_starter}{top}/");
        let first_after = self.layout.starter.range(dir.clone()..).next();
        !["src", external::DIR].contains(&top) && first_after.is_some_and(|(file, _)| file.starts_with(&dir))
    }

    fn is_in_other_lab(&self, path: &str) -> bool {
        let folder = path.rsplit('/').find_map(|part| Folder::read(Path::new(part)));
        folder.is_some_and(|folder| folder.number != self.layout.lab.folder.number)
            || versions::is_other_assignment(path, self.layout.lab)
    }
}

/// Finds the files of the lab of which an unused file may be a version.
struct Recognizer<'a> {
    /// The contents that raise no doubt wherever they are, because they were handed out or have been considered.
    known: BTreeSet<Vec<u8>>,
    /// The student's files of the lab, including those that are missing.
    own: BTreeSet<String>,
    /// Those files by their [`module_name`].
    by_name: BTreeMap<String, Vec<String>>,
    resemblance: Resemblance<'a>,
}

impl Recognizer<'_> {
    fn namesakes(&self, path: &str) -> Vec<String> {
        self.by_name.get(&module_name(path)).into_iter().flatten().take(MAX_NAMESAKES).cloned().collect()
    }

    /// Returns the student's files with the name of `path` or, if there are none, those that `bytes` resemble.
    fn candidates(&self, path: &str, bytes: &[u8]) -> Vec<String> {
        let namesakes = self.namesakes(path);
        if namesakes.is_empty() { Vec::from_iter(self.resemblance.files_like(bytes)) } else { namesakes }
    }
}

/// Returns `x` for `x.rs`, `X (1).rs`, `x.rs.txt` and `x/mod.rs`, and the name of any other file.
fn module_name(path: &str) -> String {
    let (name, _) = split_upload_number(path);
    let name = name.to_lowercase().replace(".rs.txt", ".rs");
    match (name.trim_end_matches(".rs"), path.rsplit('/').nth(1)) {
        ("mod", Some(directory)) => directory.to_lowercase(),
        (stem, _) => stem.to_owned(),
    }
}

/// Whether `later` is a repeated upload of `earlier`, as `log (1).rs` is of `log.rs`.
fn is_later_upload(later: &str, earlier: &str) -> bool {
    Path::new(later).parent() == Path::new(earlier).parent()
        && earlier.ends_with(".rs")
        && split_upload_number(later).1 > split_upload_number(earlier).1
}

fn without_returns(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().copied().filter(|byte| *byte != b'\r').collect()
}
