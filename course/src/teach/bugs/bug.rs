//! Parses and applies wrong solutions: patches that plant a typical bug in the reference solution, which the
//! graded tests must catch. Each is a file `bugs/<name>.patch` with a header and a diff.

use crate::teach::bugs::patch::{self, Header};
use crate::teach::starter::regions::SyntaxError;
use crate::tree;
use anyhow::Result;
use course_run::lab::Lab;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A wrong solution: a patch that introduces a bug into a lab's reference solution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bug {
    /// The identifier, such as `S3`, which is unique within the lab.
    pub id: String,
    /// A one-line summary of the bug.
    pub title: String,
    /// One or two sentences that explain the mistake.
    pub wrong: String,
    /// The tests that must fail.
    pub caught_by: Vec<String>,
    /// Text that must appear in the failure message of at least one test in `caught_by`.
    pub rule: Option<String>,
    /// Whether the lab's model checker finds the bug. `None` if the header has no `Check:` line.
    pub check: Option<Check>,
    /// The header's `Later:` line, which explains why only the tests of a later part of the lab can catch the
    /// bug.
    pub later: Option<String>,
    /// The files that the diff changes, relative to the workspace.
    pub files: Vec<String>,
    /// The path of the patch file.
    pub path: PathBuf,
}

/// The expected result of model checking a wrong solution with the lab's `check` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Check {
    /// The model checker finds the bug within the bounds that these arguments set.
    Finds(Vec<String>),
    /// The model checker cannot find the bug, for this reason.
    Misses(String),
}

const KEYS: [&str; 7] = ["Bug", "Title", "Wrong", "Caught-by", "Rule", "Check", "Later"];

/// In a patch header, a `Check:` value with this prefix explains why the model checker misses the bug. Any
/// other value lists the model checker's arguments.
const MISSES_PREFIX: &str = "no, ";

impl Bug {
    /// Parses the header of the patch at `path`, and collects the files that its diff changes.
    pub fn parse(text: &str, path: &Path) -> Result<Self, SyntaxError> {
        let header = Header::parse(text, &KEYS)?;
        let caught_by = header
            .required("Caught-by")?
            .split(',')
            .map(|name| name.trim().to_owned())
            .filter(|name| !name.is_empty())
            .collect();
        Ok(Bug {
            id: header.required("Bug")?,
            title: header.required("Title")?,
            wrong: header.required("Wrong")?,
            caught_by,
            rule: header.optional("Rule"),
            check: header.optional("Check").map(|check| match check.strip_prefix(MISSES_PREFIX) {
                Some(why) => Check::Misses(why.to_owned()),
                None => Check::Finds(check.split_whitespace().map(str::to_owned).collect()),
            }),
            later: header.optional("Later"),
            files: patch::changed_files(text),
            path: path.to_owned(),
        })
    }

    /// Applies the patch to the workspace at `root`. With `dry_run`, only checks that it would apply.
    pub fn apply(&self, root: &Path, dry_run: bool) -> Result<()> {
        patch::apply(&self.path, root, dry_run)
    }

    /// Returns the patched contents of each file that the patch changes, without modifying the workspace at
    /// `root`.
    pub fn changed(&self, root: &Path) -> Result<BTreeMap<&str, String>> {
        patch::patched(&self.path, &self.files, root)
    }

    /// Returns whether the patch changes the practical of `lab`, whose tests must then catch it.
    pub fn is_in_practical(&self, lab: &Lab) -> bool {
        patch::is_in_practical(&self.files, lab)
    }

    /// Returns a key that sorts identifiers in natural order, so that `S10` follows `S9`.
    pub fn order(&self) -> (String, u64, String) {
        patch::natural_order(&self.id)
    }
}

/// Returns the sorted paths of the patches in a lab's `bugs/` directory.
pub fn paths(lab: &Path) -> Result<Vec<PathBuf>> {
    tree::listed(&lab.join("bugs"), "patch")
}

/// Returns the path from the workspace's root of one of the [`paths`] of `lab`.
pub fn in_workspace(lab: &Lab, path: &Path) -> String {
    lab.file(&format!("bugs/{}", path.file_name().unwrap_or_default().display()))
}

/// Parses all wrong solutions of a lab, and sorts them by identifier.
pub fn all(lab: &Path) -> Result<Vec<Bug>> {
    let mut bugs = patch::read_all(&lab.join("bugs"), Bug::parse)?;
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

    fn parse(text: &str) -> Result<Bug, SyntaxError> {
        Bug::parse(text, Path::new("s3.patch"))
    }

    #[test]
    fn header_is_parsed() {
        let bug = parse(PATCH).unwrap();
        assert_eq!(bug.id, "S3");
        assert_eq!(bug.wrong, "The acceptor takes any Accept, also one below its promise.");
        assert_eq!(bug.caught_by, ["part_a_x", "part_c_y", "part_c_z"]);
        assert_eq!(bug.rule.as_deref(), Some("below its promise"));
        assert_eq!(bug.files, ["07-paxos/src/acceptor.rs"]);
    }

    #[test]
    fn rule_is_optional_but_id_and_title_are_required() {
        assert_eq!(parse(&PATCH.replace("Rule: below its promise\n", "")).unwrap().rule, None);
        for line in ["Bug: S3\n", "Title: an Accept is not checked\n"] {
            let syntax_error = parse(&PATCH.replace(line, "")).unwrap_err();
            let key = line.split(':').next().unwrap();
            assert!(syntax_error.found.contains(&format!("without `{key}: …`")), "{syntax_error:?}");
        }
    }

    #[test]
    fn check_header_holds_model_checker_arguments_or_why_the_bug_is_missed() {
        assert_eq!(parse(PATCH).unwrap().check, None);
        let with = |line: &str| {
            parse(&PATCH.replace("Rule: below", &format!("Check: {line}\nRule: below"))).unwrap().check
        };
        let arguments = ["--ballots", "2", "--crashes", "1"].map(str::to_owned).to_vec();
        assert_eq!(with("--ballots 2\n  --crashes 1"), Some(Check::Finds(arguments)));
        assert_eq!(with("no, it only waits"), Some(Check::Misses("it only waits".to_owned())));
    }

    #[test]
    fn invalid_header_is_reported_with_its_line() {
        let syntax_error = parse(&PATCH.replace("Rule:", "Rules:")).unwrap_err();
        assert_eq!(syntax_error.line, 7);
        assert_eq!(syntax_error.found, "`Rules: below its promise`");
        assert!(syntax_error.expected.starts_with("one of: `Bug: …`"), "{syntax_error:?}");
        let syntax_error = parse(&PATCH.replace("Rule: below its promise", "Title: again")).unwrap_err();
        assert!(syntax_error.found.contains("a second `Title:`"), "{syntax_error:?}");
        let syntax_error = parse("Bug: S3\nTitle: x\n").unwrap_err();
        assert!(syntax_error.found.contains("no `diff --git` line"), "{syntax_error:?}");
    }

    #[test]
    fn ids_sort_in_natural_order() {
        let key = |id: &str| parse(&PATCH.replace("S3", id)).unwrap().order();
        assert!(key("S9") < key("S10"));
        assert!(key("S21") < key("V1"));
    }
}
