//! Compiles the wrong solutions of one package together, with the [`switch`] of the generated mutants.
//!
//! Only a patch that changes nothing but the bodies of functions can be an arm of the switch. The others, and those
//! whose arms do not compile, are left to builds of their own.

use super::bodies::{self, ChangedBody};
use super::bug::Bug;
use super::{ScratchCopy, Trial, patch};
use crate::scoring::graded::{Report, TestRun};
use crate::teach::mutants::switch::{self, Arm, Function, Location};
use crate::tree::{self, Tree};
use anyhow::{Result, ensure};
use course_run::cargo::Built;
use course_run::limits::Clock;
use course_run::show;
use simnet::text::warn;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::OnceLock;

/// A wrong solution that changes only the bodies of functions.
struct Switched<'a> {
    bug: &'a Bug,
    /// The bodies, by the path of their file in the workspace.
    files: BTreeMap<&'a str, Vec<ChangedBody>>,
}

/// A build that contains several wrong solutions. It is valid until its scratch copy is written again.
pub struct SharedBuild<'a> {
    copy: &'a ScratchCopy<'a>,
    /// The wrong solutions in the build. Each is selected by its index.
    pub bugs: Vec<&'a Bug>,
    built: OnceLock<Built>,
}

impl<'a> SharedBuild<'a> {
    /// Builds as many of `bugs` as possible in `copy`, and checks that the reference solution passes `reference`.
    /// That run must include all tests that the bugs need, and those must be in one package.
    pub fn new(copy: &'a ScratchCopy<'a>, bugs: &[&'a Bug], reference: &TestRun) -> Result<Self> {
        let practical = reference.selected().find_map(|test| test.package.as_deref());
        let package = practical.map_or(copy.lab.folder.name.clone(), |package| copy.lab.file(package));
        let built = OnceLock::new();
        let bugs = compile(&copy.root, copy.tree_for(reference), &package, bugs, || {
            match copy.run_reference(&TestRun { built: Some(&built), ..reference.clone() })? {
                Report::NotBuilt(errors) => Ok(Some(errors)),
                Report::Ran { .. } => Ok(None),
            }
        })?;
        Ok(SharedBuild { copy, bugs, built })
    }

    /// Tests the wrong solution with this `index` in [`Self::bugs`].
    pub fn try_bug(&self, index: usize) -> Result<Trial> {
        let clock = Clock::start();
        let bug = self.bugs[index];
        let test_run = TestRun {
            variables: vec![(switch::ACTIVE, index.to_string())],
            built: Some(&self.built),
            ..self.copy.tests_for(&[bug])
        };
        Ok(self.copy.test_bug(bug, &test_run)?.timed(&clock))
    }
}

/// Writes the `original` files to `root`, with as many of `bugs` as compile together in the directory `package`. Returns
/// those, in the order of their indices. `build` compiles the package, and returns the compiler's errors if it fails.
pub fn compile<'a>(
    root: &Path,
    original: &Tree,
    package: &str,
    bugs: &[&'a Bug],
    build: impl Fn() -> Result<Option<String>>,
) -> Result<Vec<&'a Bug>> {
    let mut switched: Vec<Switched> =
        bugs.iter().filter_map(|bug| Switched::of(bug, original, package)).collect();

    // The compiler checks borrows only in functions without type errors, so this may take a few rounds.
    loop {
        let count = show::count(switched.len(), "wrong solution");
        warn(format_args!("{:>12} {package} with {count} in one build", "Building"));
        let mut tree = original.clone();
        let locations = insert(&mut tree, package, &switched)?;
        tree::write(root, &tree)?;
        let Some(errors) = build()? else {
            return Ok(switched.iter().map(|switched| switched.bug).collect());
        };
        ensure!(!switched.is_empty(), "the reference solution does not compile:\n{errors}");

        let mut invalid = Vec::new();
        for (file, line) in switch::error_locations(&errors) {
            // The compiler names the files of a practical relative to its package.
            let path = if file.starts_with("src/") { format!("{package}/{file}") } else { file };
            invalid.extend(switch::mutant_at(&locations, &path, line).map(|index| switched[index].bug));
        }
        if invalid.is_empty() {
            // Any of the patches can cause an error outside their arms.
            switched.clear();
        }
        switched.retain(|switched| !invalid.contains(&switched.bug));
    }
}

impl<'a> Switched<'a> {
    /// Returns `None` unless `bug` applies to `tree`, and changes only bodies in the sources of `package`.
    fn of(bug: &'a Bug, tree: &Tree, package: &str) -> Option<Self> {
        let mut base = Tree::new();
        for path in &bug.files {
            if !path.starts_with(&format!("{package}/src/")) || !path.ends_with(".rs") {
                return None;
            }
            base.insert(path.clone(), tree.get(path)?.clone());
        }

        let patched = patch::patched_tree(&bug.path, &bug.files, &base).ok()?;
        let mut files = BTreeMap::new();
        for path in &bug.files {
            let changed = bodies::changed(tree::text(tree, path).ok()?, patched.get(path.as_str())?)?;
            files.insert(path.as_str(), changed);
        }
        Some(Switched { bug, files })
    }
}

/// Adds each of `switched` to the sources of `package` in `tree`, so that its index selects it.
fn insert(tree: &mut Tree, package: &str, switched: &[Switched]) -> Result<Vec<Location>> {
    let mut functions: BTreeMap<(&str, usize), Function> = BTreeMap::new();
    for (index, Switched { files, .. }) in switched.iter().enumerate() {
        for (&path, bodies) in files {
            let text = tree::text(tree, path)?;
            for ChangedBody { original, code } in bodies {
                let function = functions.entry((path, original.start)).or_insert_with(|| Function {
                    path: path.to_owned(),
                    body: original.clone(),
                    original: text[original.clone()].to_owned(),
                    arms: Vec::new(),
                });
                function.arms.push(Arm { index, code: code.clone() });
            }
        }
    }
    switch::insert_functions(tree, package, &Vec::from_iter(functions.into_values()), switched.len())
}
