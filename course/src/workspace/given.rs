//! Decides which of a student's changes to provided files count for grading.
//!
//! A student may create new files, and may add fields, `mod` lines and `use` lines to provided files. Grading
//! reverts every other change, because the provided code checks the student's code. The grader and
//! `cargo course test` both use this module, so local results match graded results.

pub mod additions;
pub mod checksums;

use crate::tree;
use crate::workspace::modules::{module_dir, other_path};
use crate::workspace::plan::Plan;
use crate::workspace::tasks;
use anyhow::{Result, bail};
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::{Workspace, files};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

/// The directory in a starter that holds an unmodified copy of every file.
pub const FOLDER: &str = ".given";

/// The maximum size of the diff table, in 4-byte entries. Larger differences are treated as a single hunk.
const MAX_DIFF_TABLE_ENTRIES: usize = 16_000_000;

/// Returns the path of the copy of the file at `path`. Both are relative to the workspace root.
pub fn copy_path(path: &str) -> String {
    format!("{FOLDER}/{path}")
}

/// Returns the path of the real file, if `path` is that of a copy.
pub fn real_path(path: &str) -> Option<&str> {
    path.strip_prefix(FOLDER)?.strip_prefix('/')
}

/// A provided file merged with a student's allowed additions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Merged {
    /// The provided text plus the allowed additions.
    pub text: String,
    /// The number of additions.
    pub added: usize,
    /// The 1-based line in the student's file of the first change that was discarded.
    pub lost: Option<usize>,
}

/// A range of lines in which two texts differ.
pub struct Hunk {
    /// The 0-based lines of the provided text.
    pub given: Range<usize>,
    /// The 0-based lines that replace them in the student's text.
    pub own: Range<usize>,
}

/// Applies the allowed additions in the student's text `own` to the provided text `given`.
pub fn merge(given: &str, own: &str) -> Merged {
    let merged = merge_lines(given, own);
    if merged.lost.is_some()
        && let Some(added) = additions::count(given, own)
    {
        return Merged { text: own.to_owned(), added, lost: None };
    }
    merged
}

/// Keeps the additions that are on lines of their own, and discards all other changes.
fn merge_lines(given: &str, own: &str) -> Merged {
    let old: Vec<&str> = given.lines().collect();
    let new: Vec<&str> = own.lines().collect();
    let mut lines: Vec<&str> = Vec::new();
    let mut added = 0;
    let mut lost = None;
    let mut done = 0;
    for hunk in hunks(&old, &new) {
        lines.extend(&old[done..hunk.given.start]);
        let removed = &old[hunk.given.clone()];
        let inserted = &new[hunk.own.clone()];
        if is_addition(removed, inserted, given) {
            lines.extend(inserted);
            added += inserted.len();
        } else {
            lines.extend(removed);
            lost.get_or_insert(hunk.own.start + 1);
        }
        done = hunk.given.end;
    }
    lines.extend(&old[done..]);

    let text = lines.into_iter().flat_map(|line| [line, "\n"]).collect();
    Merged { text, added, lost }
}

/// Computes a line diff from the longest common subsequence of two texts.
pub fn hunks(old: &[&str], new: &[&str]) -> Vec<Hunk> {
    // Skip the lines that both texts start and end with.
    let before = old.iter().zip(new).take_while(|(a, b)| a == b).count();
    let from_end = old[before..].iter().rev().zip(new[before..].iter().rev());
    let after = from_end.take_while(|(a, b)| a == b).count();
    let old = &old[before..old.len() - after];
    let new = &new[before..new.len() - after];
    if old.len().saturating_mul(new.len()) > MAX_DIFF_TABLE_ENTRIES {
        return vec![Hunk { given: before..before + old.len(), own: before..before + new.len() }];
    }

    let common = CommonLengths::of(old, new);
    let mut a = 0;
    let mut b = 0;
    let mut found = Vec::new();
    let is_end = |a: usize, b: usize| a == old.len() && b == new.len();
    let is_same = |a: usize, b: usize| a < old.len() && b < new.len() && old[a] == new[b];
    while !is_end(a, b) {
        if is_same(a, b) {
            a += 1;
            b += 1;
            continue;
        }
        let from_a = a;
        let from_b = b;
        while !is_end(a, b) && !is_same(a, b) {
            let is_removal =
                b == new.len() || (a < old.len() && common.get(a + 1, b) >= common.get(a, b + 1));
            if is_removal {
                a += 1;
            } else {
                b += 1;
            }
        }
        found.push(Hunk { given: before + from_a..before + a, own: before + from_b..before + b });
    }
    found
}

/// The lengths of the longest common subsequences of all suffixes of two texts, `old` and `new`.
struct CommonLengths {
    width: usize,
    lengths: Vec<u32>,
}

impl CommonLengths {
    fn of(old: &[&str], new: &[&str]) -> Self {
        let width = new.len() + 1;
        let mut table = CommonLengths { width, lengths: vec![0; (old.len() + 1) * width] };
        for (a, old_line) in old.iter().enumerate().rev() {
            for (b, new_line) in new.iter().enumerate().rev() {
                table.lengths[a * width + b] = if old_line == new_line {
                    table.get(a + 1, b + 1) + 1
                } else {
                    table.get(a + 1, b).max(table.get(a, b + 1))
                };
            }
        }
        table
    }

    /// Returns the length of the longest common subsequence of `old[a..]` and `new[b..]`.
    fn get(&self, a: usize, b: usize) -> u32 {
        self.lengths[a * self.width + b]
    }
}

/// Returns whether a hunk only adds fields, modules, imports or comments, and so cannot change the behavior
/// of the provided code.
fn is_addition(removed: &[&str], inserted: &[&str], given: &str) -> bool {
    let known: BTreeSet<&str> = identifiers(given).collect();
    if removed.is_empty() {
        return inserted.iter().all(|line| may_be_inserted(line, &known));
    }
    // Editors add an import by extending an existing `use` list, which replaces the line.
    match (imports(removed), imports(inserted)) {
        (Some(before), Some(after)) => {
            before.is_subset(&after) && after.difference(&before).all(|path| is_new_import(path, &known))
        }
        _ => false,
    }
}

/// Returns whether a student may insert `line` into a provided file that uses the identifiers in `known`.
fn may_be_inserted(line: &str, known: &BTreeSet<&str>) -> bool {
    let mut line = line.trim();
    if let Some((code, _comment)) = line.split_once(" // ") {
        line = code.trim_end();
    }

    let is_comment = line.starts_with("//") && !line.starts_with("//!");
    if line.is_empty() || is_comment || is_field(line) {
        return true;
    }
    if let Some(rest) = without_visibility(line).strip_prefix("mod ")
        && let Some(module) = rest.strip_suffix(';')
    {
        return is_new_name(module, known);
    }
    match imports(&[line]) {
        Some(paths) => paths.iter().all(|path| is_new_import(path, known)),
        None => false,
    }
}

/// Returns whether `path` ends with a new name. Importing a name that the provided code already uses could shadow
/// the original item.
fn is_new_import(path: &str, known: &BTreeSet<&str>) -> bool {
    let name = path.rsplit("::").next().unwrap_or(path);
    is_new_name(name, known)
}

fn is_new_name(name: &str, known: &BTreeSet<&str>) -> bool {
    is_name(name) && !known.contains(name)
}

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

fn is_name(word: &str) -> bool {
    identifiers(word).eq([word]) && !word.starts_with(|first: char| first.is_ascii_digit())
}

/// Removes a leading `pub` or `pub(…)`. The parentheses may contain only a module path, so that they cannot hide
/// other code.
fn without_visibility(line: &str) -> &str {
    if let Some(rest) = line.strip_prefix("pub(")
        && let Some((scope, item)) = rest.split_once(") ")
        && scope.trim_start_matches("in ").split("::").all(is_name)
    {
        return item.trim_start();
    }
    line.trim_prefix("pub ").trim_start()
}

/// Returns whether `line` has the form `name: Type,` or `name: value,`, with no control flow in the value.
fn is_field(line: &str) -> bool {
    let Some((name, rest)) = without_visibility(line).split_once(": ") else { return false };
    let rest = &rest.replace("vec![]", "[]");
    let is_plain = |c: char| c.is_alphanumeric() || " _:<>()[],.&'".contains(c);
    is_name(name)
        && rest.ends_with(',')
        && rest.chars().all(is_plain)
        && !identifiers(rest).any(|word| ["return", "break", "continue"].contains(&word))
}

/// Returns the paths that `lines` import from `std`, `core`, `crate` or `simnet`. Returns `None` if they
/// contain anything else.
fn imports(lines: &[&str]) -> Option<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    let text = lines.join(" ");
    for statement in text.split_terminator(';') {
        let path = statement.trim().strip_prefix("use ")?;
        if path.contains(" as ") {
            return None;
        }
        let path = path.replace(' ', "");
        let (prefix, names) = match path.split_once('{') {
            Some((prefix, names)) => (prefix, names.strip_suffix('}')?),
            None => path.rsplit_once("::")?,
        };
        let prefix = prefix.trim_end_matches("::");
        let is_allowed_crate = ["std", "core", "crate", "simnet"].contains(&prefix.split("::").next()?);
        if !is_allowed_crate || !prefix.split("::").all(is_name) {
            return None;
        }
        for name in names.split(',').filter(|name| !name.is_empty()) {
            if !is_name(name) || name == "self" {
                return None;
            }
            found.insert(format!("{prefix}::{name}"));
        }
    }

    let is_complete = text.is_empty() || text.trim_end().ends_with(';');
    if is_complete { Some(found) } else { None }
}

/// Restores the provided files of a lab, keeping the allowed additions.
pub fn restore(workspace: &Workspace, lab: &Lab) -> Result<()> {
    let originals = workspace.root.join(FOLDER).join(&lab.folder.name);
    if !originals.is_dir() {
        bail!(
            "the original files cannot be restored, because {} does not exist; next: run the tests without --given",
            originals.display()
        );
    }
    let mut plan = Plan::new(workspace);
    for file in given_files(&originals, lab)? {
        if !file.ends_with(".rs") {
            let given = tree::read_file(&originals.join(&file))?;
            let is_intact =
                files::read(&originals.join(&file)).is_ok_and(|text| lab.read(&file) == Some(text));
            if !is_intact {
                plan.write(&lab.file(&file), given);
            }
            continue;
        }
        let given = files::read(&originals.join(&file))?;
        let file = current_path(lab, file);
        let text = match lab.read(&file) {
            Some(text) if file.starts_with("src/") => merge(&given, &text).text,
            _ => given,
        };
        plan.write(&lab.file(&file), text.into());
    }
    if let Some(backup) = plan.apply()? {
        show::out(&backup.to_string());
    }
    Ok(())
}

/// Returns the path that the provided `file` has now, because a student may have moved `x.rs` to `x/mod.rs`, or the
/// reverse.
pub fn current_path(lab: &Lab, file: String) -> String {
    let exists = |file: &str| lab.folder.path.join(file).exists();
    match other_path(&file) {
        Some(other) if !exists(&file) && exists(&other) => other,
        _ => file,
    }
}

/// Returns the text of the student files and of the new Rust files in `src/`, by their path within the lab.
pub fn own_sources(workspace: &Workspace, lab: &Lab) -> BTreeMap<String, String> {
    let mut own = new_files(workspace, lab);
    own.retain(|file| file.starts_with("src/") && file.ends_with(".rs"));
    own.extend(lab.sheet.student_files.iter().cloned());
    own.into_iter().filter_map(|file| lab.read(&file).map(|text| (file, text))).collect()
}

/// Returns the files that the student has added to `lab`, or none if the workspace has no copy of the original files.
pub fn new_files(workspace: &Workspace, lab: &Lab) -> Vec<String> {
    let originals = workspace.root.join(FOLDER).join(&lab.folder.name);
    if !originals.is_dir() {
        return Vec::new();
    }
    let mut all: Vec<String> =
        files::list_recursive(&lab.folder.path).unwrap_or_default().into_iter().collect();
    all.retain(|file| !originals.join(file).exists() && !lab.is_in_practical(file));
    all
}

/// Returns whether `file`, relative to the lab's directory, differs from the version that was handed out.
pub fn differs(lab: &Lab, file: &str) -> bool {
    let original = lab.folder.of_lab().path.with_file_name(FOLDER).join(lab.file(file));
    files::read(&original).ok() != lab.read(file)
}

/// Returns the provided files that the lab's tests depend on, relative to the lab's directory.
pub fn given_files(originals: &Path, lab: &Lab) -> Result<BTreeSet<String>> {
    let all = files::list_recursive(originals)?;
    let code = code_that_names_files(originals, &all);
    let edited_by_students = lab.with_practical().sheet.student_files;
    // A whole-file task that was handed out solved has submodules, which are the student's too.
    let designs = tasks::listed(lab).into_iter().filter(|task| task.is_whole_file);
    let design_dirs: Vec<String> = designs.map(|task| module_dir(&task.file)).collect();
    let is_own = |file: &String| {
        edited_by_students.contains(file) || design_dirs.iter().any(|dir| file.starts_with(dir))
    };
    Ok(all.into_iter().filter(|file| affects_tests(file, &code) && !is_own(file)).collect())
}

/// Returns whether the tests may compile or read `file`. Other files, such as most experiments, are the student's to edit.
fn affects_tests(file: &str, code: &str) -> bool {
    let (directory, _) = file.split_once('/').unwrap_or_default();
    if file.ends_with(".rs")
        || ["Cargo.toml", "Cargo.lock", "lab.toml"].contains(&file)
        || ["src", "tests"].contains(&directory)
    {
        return true;
    }
    // Students put their programs in other languages there.
    if directory == "external" || file.ends_with(".md") {
        return false;
    }

    // The code may also compute the name, as in `format!("schema/{name}.fbs")`.
    let computed = file.match_indices('/').map(|(slash, _)| format!("{}/{{", &file[..slash]));
    let mut mentions = computed.chain([format!("\"{file}\""), format!("/{file}\"")]);
    mentions.any(|mention| code.contains(&mention))
}

/// Returns the lines with which the build and the graded tests in `originals` can refer to `all` files there.
fn code_that_names_files(originals: &Path, all: &[String]) -> String {
    let mut code = String::new();
    let has_parts = all.iter().any(|file| file.starts_with("tests/part_"));
    for file in all.iter().filter(|file| file.ends_with(".rs")) {
        let is_graded = match file.strip_prefix("tests/") {
            Some(test) => !has_parts || test.starts_with("part_") || test.ends_with("/mod.rs"),
            None => file == "build.rs",
        };
        if is_graded || file.starts_with("src/") {
            let text = files::read(&originals.join(file)).unwrap_or_default();
            code.extend(text.lines().filter(|line| is_graded || line.contains("include_")));
        }
    }
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIVEN: &str = "\
use std::collections::BTreeSet;

mod member;

pub struct Member {
    votes: BTreeSet<u32>,
}

impl Member {
    fn new() -> Self {
        Member {
            votes: BTreeSet::new(),
        }
    }

    fn is_sound(&self) -> bool {
        assert!(self.votes.len() < 9);
        true
    }
}
";

    #[track_caller]
    fn expect(from: &str, to: &str, is_kept: bool) {
        assert!(GIVEN.contains(from));
        let own = GIVEN.replacen(from, to, 1);
        let merged = merge(GIVEN, &own);
        assert_eq!(merged.lost.is_none(), is_kept, "{to}: {merged:?}");
        assert_eq!(merged.text, if is_kept { own } else { GIVEN.to_owned() }, "{to}");
    }

    #[test]
    fn new_fields_modules_and_imports_are_kept() {
        let field = "    votes: BTreeSet<u32>,\n";
        expect(field, &format!("{field}    /// Mine.\n    pub(crate) seen: crate::util::Seen<u8>,\n"), true);
        let value = "            votes: BTreeSet::new(),\n";
        expect(value, &format!("{value}            since: Duration::from_millis(5),\n"), true);
        expect("mod member;\n", "mod member;\npub mod util;\n", true);
        expect("mod member;\n", "mod member;\nmod util;\n\nuse crate::util::Seen;\n", true);
        expect("use std::collections::BTreeSet;\n", "use std::collections::{BTreeMap, BTreeSet};\n", true);
        expect(
            "use std::collections::BTreeSet;\n",
            "use std::collections::BTreeSet;\nuse std::time::Duration;\n",
            true,
        );
    }

    #[test]
    fn comments_empty_vecs_and_reformatted_imports_are_kept() {
        let value = "            votes: BTreeSet::new(),\n";
        expect(value, &format!("{value}            seen: vec![], // mine!\n"), true);
        let own = "use std::a::{B, C};\n";
        assert_eq!(
            merge("use std::a::{\n    B,\n};\n", own),
            Merged { text: own.to_owned(), added: 1, lost: None }
        );
    }

    #[test]
    fn changes_that_could_affect_provided_code_are_discarded() {
        let check = "        assert!(self.votes.len() < 9);\n";
        expect(check, "", false);
        expect(check, &format!("        return true;\n{check}"), false);
        expect(check, &format!("        #[cfg(any())]\n{check}"), false);
        expect(check, &format!("        /*\n{check}        */\n"), false);
        expect("    fn new", "    fn more(&self) {}\n\n    fn new", false);
        let value = "            votes: BTreeSet::new(),\n";
        for cheat in ["x: return,", "x: { return },", "x: panic!(),"] {
            expect(value, &format!("{value}            {cheat}\n"), false);
        }
        // An import must not shadow a name that the provided code uses.
        let import = "use std::collections::BTreeSet;\n";
        expect(import, &format!("{import}use crate::util::assert;\n"), false);
        expect(import, &format!("{import}use crate::util::cheat as assert;\n"), false);
        expect(import, "use crate::util::BTreeSet;\n", false);
    }

    #[test]
    fn visibility_cannot_hide_other_code() {
        let module = "mod member;\n";
        expect(module, &format!("{module}pub(in crate::member) mod util;\n"), true);
        expect(module, &format!("{module}pub(crate)fn more(){{}}pub(crate) mod util;\n"), false);
        expect(module, &format!("{module}pub(crate/*) mod util;\n"), false);
    }

    #[test]
    fn additions_are_kept_when_another_change_is_discarded() {
        let own = GIVEN
            .replace("mod member;\n", "mod member;\nmod util;\n")
            .replace("len() < 9", "len() < 99")
            .replace('\n', "\r\n");
        let merged = merge(GIVEN, &own);
        assert_eq!(merged.text, GIVEN.replace("mod member;\n", "mod member;\nmod util;\n"));
        assert_eq!((merged.added, merged.lost), (1, Some(18)));
        assert_eq!(merge(GIVEN, &GIVEN.replace('\n', "\r\n")).added, 0);
    }
}
