//! A three-way merge of an edit of the solution with a patch.
//!
//! `git merge-file` reports a conflict whenever two changes touch. That would reject the most common edit, such as a new
//! comment directly above the line that a wrong solution changes, although the order of the two is certain.

use crate::tree::{File, Tree};
use crate::workspace::git;
use anyhow::{Context, Result, ensure};
use std::ops::Range;

/// A change of consecutive lines.
#[derive(PartialEq)]
struct Hunk<'a> {
    /// The 0-based lines of the base that are replaced. An insertion has an empty range.
    old: Range<usize>,
    new: Vec<&'a str>,
}

/// Returns `base` with the changes of both `edited` and `patched`. Fails if both change the same line, or if the edit has
/// changed a neighbor of the place at which the patch only inserts lines.
pub fn three_way(base: &str, edited: &str, patched: &str) -> Result<String> {
    let mut all = hunks(base, edited)?;
    let mut of_patch = hunks(base, patched)?;
    of_patch.retain(|hunk| !all.contains(hunk));
    for hunk in &of_patch {
        ensure!(
            !all.iter().any(|edit| is_conflict(&edit.old, &hunk.old)),
            "the edit touches the patch's change at its former line {}",
            hunk.old.start + 1
        );
    }
    all.append(&mut of_patch);
    all.sort_by_key(|hunk| (hunk.old.start, hunk.old.end));

    let lines: Vec<&str> = base.split_inclusive('\n').collect();
    let mut merged: Vec<&str> = Vec::new();
    let mut copied = 0;
    for Hunk { old, new } in all {
        merged.extend(&lines[copied..old.start]);
        merged.extend(new);
        copied = old.end;
    }
    merged.extend(&lines[copied..]);
    Ok(merged.concat())
}

fn is_conflict(edit: &Range<usize>, patch: &Range<usize>) -> bool {
    if patch.is_empty() {
        // Only its neighbors say where an insertion belongs.
        return edit.start <= patch.start && patch.start <= edit.end;
    }
    edit.start < patch.end && patch.start < edit.end
}

/// Returns the changes that turn `base` into `changed`.
fn hunks<'a>(base: &str, changed: &'a str) -> Result<Vec<Hunk<'a>>> {
    let [before, after] =
        [base, changed].map(|text| Tree::from([("file".to_owned(), File::from(text.to_owned()))]));
    let lines: Vec<&str> = changed.split_inclusive('\n').collect();

    let mut hunks = Vec::new();
    for header in git::diff(&before, &after, &["--unified=0"])?.lines().filter(|line| line.starts_with("@@ "))
    {
        let mut ranges = header.split(' ').skip(1).map_while(parse_range);
        let (old, new) =
            ranges.next().zip(ranges.next()).with_context(|| format!("git has printed `{header}`"))?;
        hunks.push(Hunk { old, new: lines[new].to_vec() });
    }
    Ok(hunks)
}

/// Parses one side of a hunk's header, such as `-12,3`. An empty range names the line before it.
fn parse_range(text: &str) -> Option<Range<usize>> {
    let numbers = text.strip_prefix(['-', '+'])?;
    let (first, length) = numbers.split_once(',').unwrap_or((numbers, "1"));
    let first: usize = first.parse().ok()?;
    let length: usize = length.parse().ok()?;
    let start = if length == 0 { first } else { first - 1 };
    Some(start..start + length)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Merges two changes of the lines `a` to `d`. Each character stands for a line.
    fn merged(edited: &str, patched: &str) -> Option<String> {
        let [base, edited, patched] =
            ["abcd", edited, patched].map(|text| text.chars().map(|c| format!("{c}\n")).collect::<String>());
        Some(three_way(&base, &edited, &patched).ok()?.replace('\n', ""))
    }

    #[test]
    fn neighboring_changes_merge() {
        assert_eq!(merged("axbcd", "aBcd").unwrap(), "axBcd");
        assert_eq!(merged("abxcd", "aBcd").unwrap(), "aBxcd");
        assert_eq!(merged("AbCd", "acd").unwrap(), "ACd");
        assert_eq!(merged("xabcd", "abcdy").unwrap(), "xabcdy");
    }

    #[test]
    fn uncertain_places_conflict() {
        assert_eq!(merged("axcd", "aBcd"), None);
        assert_eq!(merged("acd", "aBcd"), None);
        assert_eq!(merged("abxcd", "aBCd"), None);
        assert_eq!(merged("axbcd", "aybcd"), None);
        assert_eq!(merged("acd", "abycd"), None);
    }
}
