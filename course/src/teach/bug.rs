//! A wrong solution: `bugs/<name>.patch`, a header and a diff.

use crate::teach::regions::Fault;
use crate::teach::tree;
use crate::workspace::files;
use anyhow::{Context, Result, anyhow, ensure};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A patch that makes a lab's solution wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bug {
    /// Its short name, `S3`.
    pub id: String,
    /// Its title.
    pub title: String,
    /// The mistake.
    pub wrong: String,
    /// The tests that must fail.
    pub caught_by: Vec<String>,
    /// The words that the failure of one of them must hold.
    pub rule: Option<String>,
    /// The arguments of the lab's `check` that find it too, or why there are none.
    pub check: Option<Check>,
    /// Why only the tests of a later part than its task's can catch it.
    pub later: Option<String>,
    /// The files that the diff changes, relative to the workspace.
    pub files: Vec<String>,
    /// The path of the patch.
    pub path: PathBuf,
}

/// The result of `check`, which explores every schedule within bounds, for a wrong solution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Check {
    /// It is found within the bounds that these arguments set.
    Finds(Vec<String>),
    /// It is not found, for this reason.
    Misses(String),
}

const KEYS: [&str; 7] = ["Bug", "Title", "Wrong", "Caught-by", "Rule", "Check", "Later"];

/// The first words of the reason why `check` does not find a wrong solution.
const MISSES: &str = "no, ";

impl Bug {
    /// Reads a patch.
    pub fn parse(text: &str, path: &Path) -> Result<Self, Fault> {
        let mut values: [Option<String>; 7] = Default::default();
        let mut last: Option<usize> = None;
        let diff_at = text.lines().position(|line| line.starts_with("diff --git "));
        for (number, line) in (1..).zip(text.lines().take(diff_at.unwrap_or(usize::MAX))) {
            if line.trim().is_empty() {
                last = None;
            } else if line.starts_with([' ', '\t']) {
                let alone =
                    || Fault::new(number, format!("`{}`", line.trim()), "a `Key: value` line before it");
                values[last.ok_or_else(alone)?].get_or_insert_default().extend([" ", line.trim()]);
            } else {
                let place = |key: &str| KEYS.iter().position(|known| *known == key);
                let Some((key, value)) =
                    line.split_once(':').and_then(|(key, value)| Some((place(key)?, value)))
                else {
                    let keys = KEYS.map(|key| format!("`{key}: …`")).join(", ");
                    let expected = format!("one of: {keys}, then a blank line and `diff --git`");
                    return Err(Fault::new(number, format!("`{line}`"), &expected));
                };
                if values[key].replace(value.trim().to_owned()).is_some() {
                    return Err(Fault::new(number, format!("a second `{}:`", KEYS[key]), "one"));
                }
                last = Some(key);
            }
        }
        let Some(diff_at) = diff_at else {
            let expected = "the output of `git diff` after the header";
            return Err(Fault::new(text.lines().count().max(1), "no `diff --git` line", expected));
        };
        let [id, title, wrong, caught_by, rule, check, later] = values;
        let needed = |value: Option<String>, key: &str| {
            let absent =
                || Fault::new(diff_at.max(1), format!("a header without `{key}: …`"), "one before the diff");
            value.filter(|value| !value.trim().is_empty()).ok_or_else(absent)
        };
        let caught_by = needed(caught_by, "Caught-by")?
            .split(',')
            .map(|name| name.trim().to_owned())
            .filter(|name| !name.is_empty())
            .collect();
        let mut files: Vec<String> = text
            .lines()
            .skip(diff_at)
            .filter_map(|line| line.strip_prefix("--- a/").or_else(|| line.strip_prefix("+++ b/")))
            .map(|file| file.split('\t').next().unwrap_or(file).to_owned())
            .collect();
        files.sort();
        files.dedup();
        Ok(Bug {
            id: needed(id, "Bug")?,
            title: needed(title, "Title")?,
            wrong: needed(wrong, "Wrong")?,
            caught_by,
            rule: rule.filter(|rule| !rule.is_empty()),
            check: check.map(|check| match check.strip_prefix(MISSES) {
                Some(why) => Check::Misses(why.to_owned()),
                None => Check::Finds(check.split_whitespace().map(str::to_owned).collect()),
            }),
            later: later.filter(|why| !why.is_empty()),
            files,
            path: path.to_owned(),
        })
    }

    /// Applies the patch to the workspace at `root`, or only tries to.
    pub fn apply(&self, root: &Path, only_try: bool) -> Result<()> {
        let mut git = Command::new("git");
        git.current_dir(root)
            .args(["apply", "--whitespace=nowarn"])
            .args(only_try.then_some("--check"))
            .arg(&self.path);
        // Within a repository `git apply` silently skips files outside of the current folder's path in it. A scratch copy under `target/` is no part
        // of the repository around it, so git must not find that one.
        for variable in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_PREFIX"] {
            git.env_remove(variable);
        }
        git.envs(root.parent().map(|parent| ("GIT_CEILING_DIRECTORIES", parent)));
        let done = git
            .output()
            .context("`git` could not be started, and patches are applied with it; next: install git")?;
        ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr).trim());
        Ok(())
    }

    /// The files that it changes, as they are with it, of the workspace at `root`.
    pub fn changed(&self, root: &Path) -> Result<BTreeMap<&str, String>> {
        let scratch = tempfile::tempdir()?;
        for file in &self.files {
            tree::write_file(&scratch.path().join(file), &tree::read_file(&root.join(file))?)?;
        }
        self.apply(scratch.path(), false)
            .with_context(|| format!("{} does not apply", self.path.display()))?;
        self.files.iter().map(|file| Ok((&**file, fs::read_to_string(scratch.path().join(file))?))).collect()
    }

    /// The package that it changes, where that is not the lab's own but one in a folder of the lab: `05-kademlia/libp2p`. The tests of such a
    /// package have no points.
    pub fn inner_package(&self) -> Option<&str> {
        let (package, _) = self.files.first()?.split_once("/src/")?;
        package.contains('/').then_some(package)
    }

    /// `S10` after `S9`.
    pub fn order(&self) -> (String, u64, String) {
        let letters: String = self.id.chars().take_while(|c| !c.is_ascii_digit()).collect();
        let number = self.id[letters.len()..].parse().unwrap_or(u64::MAX);
        (letters, number, self.id.clone())
    }
}

/// The patches of a lab's folder `bugs`, unread, in the order of their names.
pub fn paths(lab: &Path) -> Result<Vec<PathBuf>> {
    tree::listed(&lab.join("bugs"), "patch")
}

/// All bugs of a lab, by their short names.
pub fn all(lab: &Path) -> Result<Vec<Bug>> {
    let mut bugs = Vec::new();
    for path in paths(lab)? {
        let named = |Fault { line, read, expected }| {
            anyhow!("{}:{line}: read {read}, expected {expected}", path.display())
        };
        bugs.push(Bug::parse(&files::read(&path)?, &path).map_err(named)?);
    }
    bugs.sort_by_key(Bug::order);
    Ok(bugs)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATCH: &str = "\
Bug: S3
Title: an Accept is not checked
Wrong: The acceptor takes any Accept,
  also one below its promise.
Caught-by: part_a_x, part_c_y,
  part_c_z
Rule: below its promise

diff --git a/07-paxos/src/acceptor.rs b/07-paxos/src/acceptor.rs
--- a/07-paxos/src/acceptor.rs
+++ b/07-paxos/src/acceptor.rs
@@ -1 +1 @@
-a
+b
";

    fn parse(text: &str) -> Result<Bug, Fault> {
        Bug::parse(text, Path::new("s3.patch"))
    }

    #[test]
    fn a_header_is_read() {
        let bug = parse(PATCH).unwrap();
        assert_eq!(bug.id, "S3");
        assert_eq!(bug.wrong, "The acceptor takes any Accept, also one below its promise.");
        assert_eq!(bug.caught_by, ["part_a_x", "part_c_y", "part_c_z"]);
        assert_eq!(bug.rule.as_deref(), Some("below its promise"));
        assert_eq!(bug.files, ["07-paxos/src/acceptor.rs"]);
    }

    #[test]
    fn the_rule_is_optional_and_the_rest_is_not() {
        assert_eq!(parse(&PATCH.replace("Rule: below its promise\n", "")).unwrap().rule, None);
        for line in ["Bug: S3\n", "Title: an Accept is not checked\n"] {
            let fault = parse(&PATCH.replace(line, "")).unwrap_err();
            let key = line.split(':').next().unwrap();
            assert!(fault.read.contains(&format!("without `{key}: …`")), "{fault:?}");
        }
    }

    #[test]
    fn what_check_makes_of_it_is_read() {
        assert_eq!(parse(PATCH).unwrap().check, None);
        let with = |line: &str| {
            parse(&PATCH.replace("Rule: below", &format!("Check: {line}\nRule: below"))).unwrap().check
        };
        let arguments = ["--ballots", "2", "--crashes", "1"].map(str::to_owned).to_vec();
        assert_eq!(with("--ballots 2\n  --crashes 1"), Some(Check::Finds(arguments)));
        assert_eq!(with("no, it only waits"), Some(Check::Misses("it only waits".to_owned())));
    }

    #[test]
    fn what_is_no_header_is_named_with_its_line() {
        let fault = parse(&PATCH.replace("Rule:", "Rules:")).unwrap_err();
        assert_eq!(fault.line, 7);
        assert_eq!(fault.read, "`Rules: below its promise`");
        assert!(fault.expected.starts_with("one of: `Bug: …`"), "{fault:?}");
        let fault = parse(&PATCH.replace("Rule: below its promise", "Title: again")).unwrap_err();
        assert!(fault.read.contains("a second `Title:`"), "{fault:?}");
        let fault = parse("Bug: S3\nTitle: x\n").unwrap_err();
        assert!(fault.read.contains("no `diff --git` line"), "{fault:?}");
    }

    #[test]
    fn ten_comes_after_nine() {
        let named = |id: &str| parse(&PATCH.replace("S3", id)).unwrap().order();
        assert!(named("S9") < named("S10"));
        assert!(named("S21") < named("V1"));
    }
}
