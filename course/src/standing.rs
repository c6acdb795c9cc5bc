//! A student's progress: the last result of each graded test, kept under `target/course/`.

use crate::graded::{Graded, Verdict};
use crate::lab::{Lab, Part, Test};
use crate::next_failure::Red;
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use simnet::TraceHash;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::Hasher;
use std::path::{Path, PathBuf};

/// The tests of a lab that have been run, by name: whether each passed when it last ran.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The lab's folder.
    pub lab: String,
    /// Whether each test passed.
    pub tests: BTreeMap<String, bool>,
    /// The unwritten task that each test last stopped at, `Part A: answer a Prepare`; kept when it is written.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stopped: BTreeMap<String, String>,
    /// The fingerprint of the lab's sources when tests last ran.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub code: String,
    /// The tests that have run with these sources. The results of others are those of earlier code.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub current: BTreeSet<String>,
    /// The first test that was red when tests last ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub red: Option<Red>,
}

/// The lab to go on with: of those begun and not done the one whose tests ran last, else the first that is to be done, and is not.
pub fn under_way<'a>(workspace: &Workspace, labs: &'a [Lab]) -> Option<&'a Lab> {
    let standing = |lab: &Lab| Standing::read(workspace, lab);
    let undone = || labs.iter().filter(|lab| standing(lab).is_none_or(|s| s.points(lab) < lab.points()));
    let ran = |lab: &&Lab| fs::metadata(path(workspace, lab)).and_then(|data| data.modified()).ok();
    let to_do = workspace.to_do();
    let begun = undone().filter(|lab| ran(lab).is_some()).max_by_key(ran);
    begun.or_else(|| undone().find(|lab| to_do.contains(&lab.folder.name))).or_else(|| undone().next())
}

fn path(workspace: &Workspace, lab: &Lab) -> PathBuf {
    workspace.target().join("course").join(format!("{}.json", lab.folder.name))
}

/// The fingerprint of the files below a folder.
fn fingerprint(folder: &Path) -> String {
    let (mut hash, mut open) = (TraceHash::default(), vec![folder.to_owned()]);
    while let Some(path) = open.pop() {
        let Ok(entries) = fs::read_dir(&path) else {
            hash.write(path.as_os_str().as_encoded_bytes());
            hash.write(&fs::read(&path).unwrap_or_default());
            continue;
        };
        let mut entries: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        entries.sort();
        open.extend(entries);
    }
    format!("{:016x}", hash.finish())
}

impl Standing {
    /// The standing of a lab; `None` when its tests never ran. An unreadable file counts as none.
    pub fn read(workspace: &Workspace, lab: &Lab) -> Option<Self> {
        files::read_json(&path(workspace, lab))
    }

    /// Records the results of these tests, beside the known ones of others.
    pub fn update(workspace: &Workspace, lab: &Lab, ran: &[Graded]) -> Result<Self> {
        let mut standing = Self::read(workspace, lab).unwrap_or_default();
        standing.lab = lab.folder.name.clone();
        let code = fingerprint(&lab.folder.path.join("src"));
        if standing.code != code {
            (standing.code, standing.current) = (code, BTreeSet::new());
        }
        for graded in ran.iter().filter(|graded| graded.verdict != Verdict::NotRun) {
            standing.current.insert(graded.name.clone());
            standing.tests.insert(graded.name.clone(), graded.verdict == Verdict::Passed);
            if let Verdict::Failed(failure) = &graded.verdict
                && let Some(task) = &failure.unwritten
            {
                standing.stopped.insert(graded.name.clone(), task.clone());
            }
        }
        standing.red = Red::first(ran);
        // A test that the lab no longer has is forgotten.
        standing.tests.retain(|name, _| lab.graded().any(|test| test.name == *name));
        standing.stopped.retain(|name, _| lab.graded().any(|test| test.name == *name));
        files::write(&path(workspace, lab), serde_json::to_string_pretty(&standing)? + "\n")
            .context("the result could not be kept")?;
        Ok(standing)
    }

    /// Whether a test passed when it last ran.
    pub fn has_passed(&self, test: &Test) -> bool {
        self.tests.get(&test.name) == Some(&true)
    }

    /// Whether all results are those of the present code.
    pub fn is_current(&self, lab: &Lab) -> bool {
        lab.graded().all(|test| self.current.contains(&test.name))
    }

    /// The first part with a test that has not passed; `None` when the lab is done.
    pub fn next_part<'a>(&self, lab: &'a Lab) -> Option<&'a Part> {
        lab.sheet.parts.iter().find(|part| part.tests.iter().any(|test| !self.has_passed(test)))
    }

    /// The points reached.
    pub fn points(&self, lab: &Lab) -> u32 {
        lab.graded().filter(|test| self.has_passed(test)).map(|test| test.points).sum()
    }
}
