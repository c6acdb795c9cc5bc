//! What a student has changed in files that are given, and what of it grading takes.
//!
//! A student may write new files and, in given ones, add fields, `mod` and `use` lines. Grading replaces all else of a given file, since its code checks the
//! student's. The grader and `cargo course test` decide by the same rules, so that what counts at home counts there.

use crate::lab::Lab;
use crate::workspace::{Workspace, files};
use anyhow::{Result, bail};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

/// The folder of a starter that has all files as they were handed out.
pub const FOLDER: &str = ".given";

/// The most pairs of lines that are compared, four bytes each. Longer texts count as one change.
const MOST_PAIRS: usize = 16_000_000;

/// A given file with what a student has added to it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(dead_code, reason = "only the grader reads the text")]
pub struct Merged {
    /// The given text with the additions that count.
    pub text: String,
    /// How many lines were added, or have gained a name.
    pub added: usize,
    /// The student's first line with another change, from 1.
    pub lost: Option<usize>,
}

/// Where texts differ.
pub struct Hunk {
    /// The lines of the given one, from 0.
    pub given: Range<usize>,
    /// Those that the other has in their place.
    pub own: Range<usize>,
}

/// Takes a student's additions over into the given text.
pub fn merge(given: &str, own: &str) -> Merged {
    let (old, new): (Vec<&str>, Vec<&str>) = (given.lines().collect(), own.lines().collect());
    let mut merged = Merged { text: String::new(), added: 0, lost: None };
    let mut done = 0;
    let mut put = |lines: &[&str]| lines.iter().for_each(|line| merged.text.extend([line, "\n"]));
    for hunk in hunks(&old, &new) {
        put(&old[done..hunk.given.start]);
        let (gone, come) = (&old[hunk.given.clone()], &new[hunk.own.clone()]);
        if is_addition(gone, come, given) {
            put(come);
            merged.added += come.len();
        } else {
            put(gone);
            merged.lost.get_or_insert(hunk.own.start + 1);
        }
        done = hunk.given.end;
    }
    put(&old[done..]);
    merged
}

/// The differences of two texts, by their longest common subsequence.
pub fn hunks(old: &[&str], new: &[&str]) -> Vec<Hunk> {
    let before = old.iter().zip(new).take_while(|(a, b)| a == b).count();
    let rest = || old[before..].iter().rev().zip(new[before..].iter().rev());
    let after = rest().take_while(|(a, b)| a == b).count();
    let (old, new) = (&old[before..old.len() - after], &new[before..new.len() - after]);
    if old.len().saturating_mul(new.len()) > MOST_PAIRS {
        return vec![Hunk { given: before..before + old.len(), own: before..before + new.len() }];
    }
    // The length of the longest common subsequence of what follows each pair of places.
    let width = new.len() + 1;
    let mut common = vec![0_u32; (old.len() + 1) * width];
    for a in (0..old.len()).rev() {
        for b in (0..new.len()).rev() {
            common[a * width + b] = if old[a] == new[b] {
                common[(a + 1) * width + b + 1] + 1
            } else {
                common[(a + 1) * width + b].max(common[a * width + b + 1])
            };
        }
    }
    let (mut a, mut b) = (0, 0);
    let mut found = Vec::new();
    let is_end = |a: usize, b: usize| a == old.len() && b == new.len();
    let is_same = |a: usize, b: usize| a < old.len() && b < new.len() && old[a] == new[b];
    while !is_end(a, b) {
        if is_same(a, b) {
            (a, b) = (a + 1, b + 1);
            continue;
        }
        let (from_a, from_b) = (a, b);
        while !is_end(a, b) && !is_same(a, b) {
            if b == new.len() || a < old.len() && common[(a + 1) * width + b] >= common[a * width + b + 1] {
                a += 1;
            } else {
                b += 1;
            }
        }
        found.push(Hunk { given: before + from_a..before + a, own: before + from_b..before + b });
    }
    found
}

/// Whether these lines only add fields and names to the given text, and cannot change what it does.
fn is_addition(gone: &[&str], come: &[&str], given: &str) -> bool {
    let known: BTreeSet<&str> = words(given).collect();
    // A new name that the text uses already would give it another meaning there.
    let is_new = |name: &str| is_name(name) && !known.contains(name);
    let are_new =
        |paths: BTreeSet<String>| paths.iter().all(|path| is_new(path.rsplit("::").next().unwrap_or(path)));
    let is_lawful = |line: &&str| {
        // A comment may end the line.
        let line = line.trim();
        let line = line.split_once(" // ").map_or(line, |(code, _)| code.trim_end());
        let declared = without_visibility(line).strip_prefix("mod ").and_then(|rest| rest.strip_suffix(';'));
        line.is_empty()
            || line.starts_with("//") && !line.starts_with("//!")
            || is_field(line)
            || declared.is_some_and(is_new)
            || imports(&[line]).is_some_and(are_new)
    };
    if gone.is_empty() {
        return come.iter().all(is_lawful);
    }
    // An editor adds a name to the list of an import.
    match (imports(gone), imports(come)) {
        (Some(before), Some(after)) => before.is_subset(&after) && are_new(&after - &before),
        _ => false,
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

fn is_name(word: &str) -> bool {
    words(word).eq([word]) && !word.starts_with(|first: char| first.is_ascii_digit())
}

fn without_visibility(line: &str) -> &str {
    let line = line.strip_prefix("pub").map_or(line, |rest| match rest.split_once(") ") {
        Some((place, rest)) if place.starts_with('(') => rest,
        _ => rest.strip_prefix(' ').unwrap_or(line),
    });
    line.trim_start()
}

/// `name: Type,` or `name: value,`, where the value has no statements.
fn is_field(line: &str) -> bool {
    let Some((name, rest)) = without_visibility(line).split_once(": ") else { return false };
    let rest = &rest.replace("vec![]", "[]");
    let is_plain = |letter: char| letter.is_alphanumeric() || " _:<>()[],.&'".contains(letter);
    is_name(name)
        && rest.ends_with(',')
        && rest.chars().all(is_plain)
        && !words(rest).any(|word| ["return", "break", "continue"].contains(&word))
}

/// The paths that these lines import from the library or from the lab; `None` when they are anything else.
fn imports(lines: &[&str]) -> Option<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    let text = lines.join(" ");
    for statement in text.split_terminator(';') {
        let path = statement.trim().strip_prefix("use ")?;
        if path.contains(" as ") {
            return None;
        }
        let path = path.replace(' ', "");
        let (above, names) = match path.split_once('{') {
            Some((above, names)) => (above, names.strip_suffix('}')?),
            None => path.rsplit_once("::").map(|(above, _)| (above, &path[above.len() + 2..]))?,
        };
        let above = above.trim_end_matches("::");
        let is_near = ["std", "core", "crate", "simnet"].contains(&above.split("::").next()?);
        if !is_near || !above.split("::").all(is_name) {
            return None;
        }
        for name in names.split(',').filter(|name| !name.is_empty()) {
            if !is_name(name) || name == "self" {
                return None;
            }
            found.insert(format!("{above}::{name}"));
        }
    }
    (text.is_empty() || text.trim_end().ends_with(';')).then_some(found)
}

/// Gives the given files of a lab their text back, with the additions that count.
pub fn restore(workspace: &Workspace, lab: &Lab) -> Result<()> {
    let kept = workspace.root.join(FOLDER).join(&lab.folder.name);
    if !kept.is_dir() {
        bail!(
            "{} is not there, which has the files as they were handed out; next: run the tests without --given",
            kept.display()
        );
    }
    for file in given_files(&kept, lab)? {
        let given = files::read(&kept.join(&file))?;
        let text = match lab.read(&file) {
            Some(text) if file.starts_with("src/") => merge(&given, &text).text,
            _ => given,
        };
        files::write(&lab.folder.path.join(file), text)?;
    }
    Ok(())
}

/// The changes in the given files of a lab that grading will not take, each with its line. Nothing where there is no copy of what was handed out.
pub fn lost(workspace: &Workspace, lab: &Lab) -> Vec<String> {
    let kept = workspace.root.join(FOLDER).join(&lab.folder.name);
    let lost = |file: &String| {
        // An unreadable file gets no warning.
        let given = files::read(&kept.join(file)).ok()?;
        let Some(own) = lab.read(file) else { return Some(lab.file(file)) };
        let merged = merge(&given, &own);
        let line = merged.lost.or((merged.added > 0 && !file.starts_with("src/")).then_some(1))?;
        Some(format!("{}:{line}", lab.file(file)))
    };
    given_files(&kept, lab).unwrap_or_default().iter().filter_map(lost).collect()
}

/// The given files of a lab that its tests depend on, by their paths in the lab's folder.
fn given_files(kept: &Path, lab: &Lab) -> Result<BTreeSet<String>> {
    let counts = |file: &String| file.ends_with(".rs") || ["Cargo.toml", "lab.toml"].contains(&&**file);
    let all = files::below(kept)?.into_iter();
    Ok(all.filter(|file| counts(file) && !lab.sheet.student_files.contains(file)).collect())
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
    fn expect(from: &str, to: &str, is_taken: bool) {
        assert!(GIVEN.contains(from));
        let own = GIVEN.replacen(from, to, 1);
        let merged = merge(GIVEN, &own);
        assert_eq!(merged.lost.is_none(), is_taken, "{to}: {merged:?}");
        assert_eq!(merged.text, if is_taken { own } else { GIVEN.to_owned() }, "{to}");
    }

    #[test]
    fn fields_files_and_imports_are_taken() {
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
    fn comments_empty_lists_and_imports_on_fewer_lines_are_taken() {
        let value = "            votes: BTreeSet::new(),\n";
        expect(value, &format!("{value}            seen: vec![], // mine!\n"), true);
        let own = "use std::a::{B, C};\n";
        assert_eq!(
            merge("use std::a::{\n    B,\n};\n", own),
            Merged { text: own.to_owned(), added: 1, lost: None }
        );
    }

    #[test]
    fn what_could_change_given_code_is_not_taken() {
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
        // Names that the text uses keep their meaning.
        let import = "use std::collections::BTreeSet;\n";
        expect(import, &format!("{import}use crate::util::assert;\n"), false);
        expect(import, &format!("{import}use crate::util::cheat as assert;\n"), false);
        expect(import, "use crate::util::BTreeSet;\n", false);
    }

    #[test]
    fn another_change_leaves_the_additions() {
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
