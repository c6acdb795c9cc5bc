//! Finds the changes in a student's workspace that grading would discard, and says what to do about each.

use crate::scoring::own_files;
use crate::syntax::tokens::{self, Token};
use crate::workspace::given::checksums::Checksums;
use crate::workspace::given::{self, FOLDER, additions};
use course_run::lab::{self, Lab, Part};
use course_run::show;
use course_run::workspace::{Workspace, files};
use simnet::lab::result::table;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The maximum number of changes that a warning lists.
const MAX_LISTED: usize = 4;

/// A change that the local tests use, but grading does not.
struct Change {
    /// The path from the workspace root.
    file: String,
    /// The 1-based line, if the change has one.
    line: Option<usize>,
    kind: Kind,
}

enum Kind {
    /// A change to a provided file in the lab's `src/`.
    ProvidedSource,
    /// A change to a provided test.
    Test,
    /// A change to the dependencies or other settings of a `Cargo.toml`.
    Manifest,
    /// A change to any other provided file, such as one of simnet.
    OtherProvided,
    /// A provided file has been deleted.
    Missing,
    /// A new file that the build uses, but that is not a Rust file in `src/`.
    OutsideSubmission,
    /// The lab uses this item, which the student has added to an earlier lab.
    ItemOfEarlierLab(String),
}

/// Returns a paragraph that lists the changes to `lab` that grading would discard. It is empty if there are none, or
/// if the workspace has no copy of the original files.
pub fn warning(workspace: &Workspace, lab: &Lab) -> String {
    list(
        workspace,
        lab,
        MAX_LISTED,
        "warning: grading discards these changes, so your grade may be lower than this score:",
    )
}

/// Like [`warning`] for the `whole` lab, and then for its practical if the parts that the student has `reached` include it.
pub fn warning_with_practical(workspace: &Workspace, whole: &Lab, reached: &Lab) -> String {
    let mut text = warning(workspace, whole);
    if reached.sheet.parts.iter().any(Part::is_practical)
        && let Some(package) = whole.practical_package()
    {
        text.push_str(&warning(workspace, &package));
    }
    text
}

/// Like [`warning`], but lists all changes, for a score that was earned without them.
pub fn complete_list(workspace: &Workspace, lab: &Lab) -> String {
    list(
        workspace,
        lab,
        usize::MAX,
        "warning: grading discards these changes, so the archive leaves them out:",
    )
}

fn list(workspace: &Workspace, lab: &Lab, max_listed: usize, heading: &str) -> String {
    // The primer is not graded.
    if lab.is_primer() {
        return String::new();
    }
    let mut changes = changed_provided_files(workspace, lab);
    if lab.folder.is_practical() {
        changes.extend(changed_files_beside_practical(workspace, lab));
    } else {
        changes.extend(changed_dependencies(workspace));
        changes.extend(changed_framework_files(workspace));
    }
    changes.extend(files_outside_submission(workspace, lab));
    changes.extend(items_of_earlier_labs(workspace, lab));
    // A difference from a changed copy shows nothing, and has its own warning.
    if let Some(checksums) = Checksums::read(workspace) {
        changes.retain(|change| !checksums.has_changed(workspace, &change.file));
    }
    if changes.is_empty() {
        return String::new();
    }

    let mut text = format!("\n{}", show::wrap(heading, 0, table::width()));
    for change in changes.iter().take(max_listed) {
        text.push_str(&change.describe());
    }
    if changes.len() > max_listed {
        text.push_str(&format!("  … and {}\n", show::count(changes.len() - max_listed, "more file")));
    }
    text
}

impl Change {
    /// Formats the place, the advice and, for a provided file, the command that restores it.
    fn describe(&self) -> String {
        let advice = match &self.kind {
            Kind::ProvidedSource => {
                "In a provided file, grading keeps only added fields, `mod` lines and `use` lines. Move other code \
                 into a file of your own."
            }
            Kind::Test => "Grading runs the original tests. Put tests of your own in a new file.",
            Kind::Manifest => {
                "Grading has only the original dependencies and settings. Use those and `std` instead."
            }
            Kind::OtherProvided => "Grading uses the original file.",
            Kind::Missing => "This provided file is missing.",
            Kind::OutsideSubmission => {
                "Grading takes only the Rust files in the lab's src/. Move the contents into one of them."
            }
            Kind::ItemOfEarlierLab(name) => &format!(
                "Grading uses the course's version of that lab, which has no `{name}`. Move it into this lab."
            ),
        };
        let line = self.line.map(|line| format!(":{line}")).unwrap_or_default();
        let mut text = format!("  {}{line}\n{}", self.file, show::wrap(advice, 4, table::width()));
        if !matches!(self.kind, Kind::OutsideSubmission | Kind::ItemOfEarlierLab(_)) {
            text.push_str(&format!("    restore it: cargo course reset {}\n", self.file));
        }
        text
    }
}

/// Returns the first discarded change in each provided file of `lab`.
fn changed_provided_files(workspace: &Workspace, lab: &Lab) -> Vec<Change> {
    let originals = workspace.root.join(FOLDER).join(&lab.folder.name);
    let mut files = given::given_files(&originals, lab).unwrap_or_default();
    // The practical is an assignment of its own.
    files.retain(|file| !lab.is_in_practical(file));

    let mut changes = Vec::new();
    for file in files {
        if !file.ends_with(".rs") && !file.ends_with(".toml") {
            changes.extend(change_in_data_file(lab, &originals, &file));
            continue;
        }
        let Ok(original) = files::read(&originals.join(&file)) else { continue };
        let file = given::current_path(lab, file);
        let Some(own) = lab.read(&file) else {
            changes.push(Change { file: lab.file(&file), line: None, kind: Kind::Missing });
            continue;
        };

        if own == original {
            continue;
        }

        let kind = match file.split('/').next() {
            Some("src") => Kind::ProvidedSource,
            Some("tests") => Kind::Test,
            Some("Cargo.toml") => Kind::Manifest,
            _ => Kind::OtherProvided,
        };
        if file.ends_with(".toml") {
            if original.parse::<toml::Table>().ok() != own.parse().ok() {
                changes.push(Change { file: lab.file(&file), line: None, kind });
            }
            continue;
        }
        let merged = given::merge(&original, &own);
        // Grading keeps additions only in `src/`.
        let loses_additions = merged.added > 0 && !matches!(kind, Kind::ProvidedSource);
        if merged.lost.is_some() || loses_additions {
            changes.push(Change { file: lab.file(&file), line: merged.lost, kind });
        }
    }
    changes
}

/// Compares a provided `file` that is neither Rust nor TOML, and may be binary, with its copy in `originals`.
fn change_in_data_file(lab: &Lab, originals: &Path, file: &str) -> Option<Change> {
    let original = fs::read(originals.join(file)).ok()?;
    let kind = match fs::read(lab.folder.path.join(file)) {
        Ok(own) if own_files::is_same_text(&original, &own) => return None,
        Ok(_) => Kind::OtherProvided,
        Err(_) => Kind::Missing,
    };
    Some(Change { file: lab.file(file), line: None, kind })
}

/// Returns the changed files of a lab that its practical depends on: `lab.toml`, and the modules that the tests of the
/// practical's `package` include with `#[path]`.
fn changed_files_beside_practical(workspace: &Workspace, package: &Lab) -> Vec<Change> {
    let Ok(lab) = Lab::load(package.folder.of_lab()) else { return Vec::new() };
    let test_files = files::list_recursive(&package.folder.path.join("tests")).unwrap_or_default();
    let tests: String = test_files.iter().filter_map(|file| package.read(&format!("tests/{file}"))).collect();

    let mut changes = changed_provided_files(workspace, &lab);
    changes.retain(|change| {
        let file = change.file.strip_prefix(&lab.file("")).unwrap_or_default();
        file == "lab.toml" || tests.contains(&format!("../{file}\""))
    });
    changes
}

/// Returns the workspace's manifest if its dependencies have changed. Its profiles do not affect a score.
fn changed_dependencies(workspace: &Workspace) -> Option<Change> {
    let file = "Cargo.toml";
    let original: toml::Table = files::read(&workspace.root.join(FOLDER).join(file)).ok()?.parse().ok()?;
    let own: toml::Table = files::read(&workspace.root.join(file)).ok()?.parse().ok()?;

    let dependencies = |manifest: &toml::Table| manifest.get("workspace")?.get("dependencies").cloned();
    if dependencies(&original) == dependencies(&own) && original.get("patch") == own.get("patch") {
        return None;
    }
    Some(Change { file: file.to_owned(), line: None, kind: Kind::Manifest })
}

/// Returns the source files of simnet whose code the student has changed.
fn changed_framework_files(workspace: &Workspace) -> Vec<Change> {
    let originals = workspace.root.join(FOLDER);
    let mut changes = Vec::new();
    for file in files::list_recursive(&originals.join("simnet")).unwrap_or_default() {
        let path = format!("simnet/{file}");
        if file.ends_with(".rs")
            && fs::read(originals.join(&path)).ok() != fs::read(workspace.root.join(&path)).ok()
            && let Ok(original) = files::read(&originals.join(&path))
            && let Ok(own) = files::read(&workspace.root.join(&path))
            && original != own
            && additions::count(&original, &own) != Some(0)
        {
            changes.push(Change { file: path, line: None, kind: Kind::OtherProvided });
        }
    }
    changes
}

/// Returns the new files that the student's build seems to use, but that grading does not take.
fn files_outside_submission(workspace: &Workspace, lab: &Lab) -> Vec<Change> {
    let sources = given::own_sources(workspace, lab);
    let mut changes = Vec::new();
    for file in given::new_files(workspace, lab) {
        let name = file.rsplit('/').next().unwrap_or(&file);
        let literals = [format!("\"{name}\""), format!("/{name}\"")];
        let is_named = sources.values().any(|text| literals.iter().any(|literal| text.contains(literal)));
        if !sources.contains_key(&file) && (is_named || file == "build.rs") {
            changes.push(Change { file: lab.file(&file), line: None, kind: Kind::OutsideSubmission });
        }
    }
    changes
}

/// Returns the public items that the student has added to the labs that `lab` imports, and uses in `lab`.
///
/// An item is recognized by its name, so only a name counts that neither lab had when it was handed out.
fn items_of_earlier_labs(workspace: &Workspace, lab: &Lab) -> Vec<Change> {
    let mut added = Vec::new();
    let folders = lab::with_imports(workspace, std::slice::from_ref(&lab.folder)).unwrap_or_default();
    for folder in folders.iter().filter(|folder| **folder != lab.folder) {
        added.extend(added_public_items(workspace, folder).into_iter().map(|item| (folder, item)));
    }
    if added.is_empty() {
        return Vec::new();
    }

    let mut used = BTreeSet::new();
    let mut defined = BTreeSet::new();
    for text in given::own_sources(workspace, lab).values() {
        let tokens = tokens::read(text);
        defined
            .extend(tokens.windows(2).filter(|pair| is_item(&pair[0].text)).map(|pair| pair[1].text.clone()));
        used.extend(foreign_names(&tokens));
    }

    let mut changes = Vec::new();
    for (folder, item) in added {
        let Kind::ItemOfEarlierLab(name) = &item.kind else { continue };
        if used.contains(name)
            && !defined.contains(name)
            && !was_handed_out(workspace, folder, name)
            && !was_handed_out(workspace, &lab.folder, name)
        {
            changes.push(item);
        }
    }
    changes
}

/// Returns the names that may belong to another crate: those that are imported, or follow a path or a value.
fn foreign_names(tokens: &[Token]) -> Vec<String> {
    let mut names = Vec::new();
    let mut is_in_import = false;
    for window in tokens.windows(3) {
        let [first, second, name] = [0, 1, 2].map(|index| window[index].text.as_str());
        if first == "use" {
            is_in_import = true;
        } else if second == ";" {
            is_in_import = false;
        }
        if is_in_import || second == "." || (first, second) == (":", ":") {
            names.push(name.to_owned());
        }
    }
    names
}

/// Returns the public items in the `src/` of a lab whose names the original of their file does not have.
fn added_public_items(workspace: &Workspace, folder: &lab::Folder) -> Vec<Change> {
    let originals = workspace.root.join(FOLDER);
    if !originals.join(&folder.name).is_dir() {
        return Vec::new();
    }

    let mut items = Vec::new();
    for file in files::list_recursive(&folder.path.join("src")).unwrap_or_default() {
        let path = format!("{}/src/{file}", folder.name);
        let own = files::read(&workspace.root.join(&path)).unwrap_or_default();
        let original = files::read(&originals.join(&path)).unwrap_or_default();
        // Most files only have their tasks filled in, and splitting them into tokens is slow.
        let has_new_public_line =
            own != original && own.lines().any(|line| line.contains("pub ") && !original.contains(line));
        if !file.ends_with(".rs") || !has_new_public_line {
            continue;
        }
        let tokens = tokens::read(&own);
        for (index, _) in tokens.iter().enumerate().filter(|(_, token)| token.text == "pub") {
            // An item may have several keywords, as in `pub const fn`.
            let rest = &tokens[index + 1..];
            let keywords =
                rest.iter().take_while(|token| is_item(&token.text) || token.text == "async").count();
            if keywords > 0
                && let Some(name) = rest.get(keywords)
                && !has_name(&original, &name.text)
            {
                let kind = Kind::ItemOfEarlierLab(name.text.clone());
                items.push(Change { file: path.clone(), line: Some(name.line), kind });
            }
        }
    }
    items
}

fn is_item(keyword: &str) -> bool {
    ["fn", "struct", "enum", "const", "static", "type", "trait"].contains(&keyword)
}

fn has_name(source: &str, name: &str) -> bool {
    source.contains(name) && tokens::read(source).iter().any(|token| token.text == name)
}

/// Returns whether `name` occurs in the code that was handed out in a lab's `src/`.
fn was_handed_out(workspace: &Workspace, folder: &lab::Folder, name: &str) -> bool {
    let originals = workspace.root.join(FOLDER).join(&folder.name).join("src");
    let files = files::list_recursive(&originals).unwrap_or_default();
    files.iter().any(|file| files::read(&originals.join(file)).is_ok_and(|text| has_name(&text, name)))
}
