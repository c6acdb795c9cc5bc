//! Keeps a student's own packages in the workspace when an update changes the root `Cargo.toml`.
//!
//! `cargo new` and `starter --add` both edit the list `members`, which a merge of lines can report as a conflict.
//! So the student's entries move into the course's new version first, and only the other changes are merged by lines.

use crate::tree::{self, File, Tree};
use crate::workspace::ROOT_MANIFEST;
use course_run::workspace::files;
use std::collections::BTreeSet;
use std::path::Path;
use toml_edit::{Array, DocumentMut, Item, TableLike};

/// The lists of packages in `[workspace]`.
const LISTS: [&str; 3] = ["members", "default-members", "exclude"];
/// The tables of `[workspace]` from which a package can inherit.
const INHERITED_TABLES: [&str; 2] = ["package", "dependencies"];

/// The student's version of the root manifest and the course's new one, ready for a merge of lines.
pub struct Manifests {
    /// The student's version, without the additions.
    pub own: File,
    /// The course's version, with them.
    pub new: File,
}

/// Moves what the student's packages in `root` need from `own` to `new`. `base` is the version that was handed out.
///
/// Returns `None` if the student has added no package, or if a version is not the manifest of a workspace.
pub fn carry_over(root: &Path, base: &File, own: &File, new: &File) -> Option<Manifests> {
    let base_manifest = parse(base)?;
    let mut own_manifest = parse(own)?;
    let mut new_manifest = parse(new)?;
    let base_workspace = base_manifest.get("workspace")?.as_table_like()?;
    let own_workspace = own_manifest.get_mut("workspace")?.as_table_like_mut()?;
    let new_workspace = new_manifest.get_mut("workspace")?.as_table_like_mut()?;

    let mut packages = BTreeSet::new();
    for key in LISTS {
        packages.extend(move_additions(key, base_workspace, own_workspace, new_workspace));
    }
    if packages.is_empty() {
        return None;
    }

    let mut inherited = BTreeSet::new();
    for package in packages {
        let text = files::read(&root.join(package).join("Cargo.toml")).unwrap_or_default();
        if let Ok(manifest) = text.parse::<DocumentMut>() {
            add_inherited_keys(manifest.as_table(), &mut inherited);
        }
    }
    for key in INHERITED_TABLES {
        if let Some(own_table) = own_workspace.get_mut(key).and_then(Item::as_table_like_mut)
            && let Some(new_table) = new_workspace.get_mut(key).and_then(Item::as_table_like_mut)
        {
            keep_inherited(&inherited, base_workspace.get(key), own_table, new_table);
        }
    }

    Some(Manifests { own: own_manifest.to_string().into(), new: new_manifest.to_string().into() })
}

/// Returns the directories of the student's packages among the members of the workspace at `root`, whose other files come
/// from `starter`.
pub fn members(root: &Path, starter: &Tree) -> Vec<String> {
    let Some(manifest) = tree::read_file(&root.join(ROOT_MANIFEST)).ok().as_ref().and_then(parse) else {
        return Vec::new();
    };
    let Some(workspace) = manifest.get("workspace").and_then(Item::as_table_like) else { return Vec::new() };

    let mut members = paths(workspace, "members");
    members.retain(|member| {
        let manifest = format!("{member}/Cargo.toml");
        root.join(&manifest).is_file() && !starter.contains_key(&manifest)
    });
    members
}

/// Formats a list of packages with one on each line, so that git can merge a student's new package with a new lab.
pub fn package_list(paths: &[String]) -> Item {
    let mut list = Array::from_iter(paths);
    for path in list.iter_mut() {
        path.decor_mut().set_prefix("\n    ");
    }
    if !list.is_empty() {
        list.set_trailing_comma(true);
        list.set_trailing("\n");
    }
    toml_edit::value(list)
}

fn parse(file: &File) -> Option<DocumentMut> {
    file.text()?.replace("\r\n", "\n").parse().ok()
}

/// Returns the paths in the list `key` of a `[workspace]` table.
fn paths(workspace: &dyn TableLike, key: &str) -> Vec<String> {
    let values = workspace.get(key).and_then(Item::as_array).into_iter().flatten();
    values.filter_map(|value| value.as_str().map(str::to_owned)).collect()
}

/// Moves the paths that the student has added to the list `key` into the `new` list, and returns them.
fn move_additions(
    key: &str,
    base: &dyn TableLike,
    own: &mut dyn TableLike,
    new: &mut dyn TableLike,
) -> Vec<String> {
    let handed_out = paths(base, key);
    let mut added = paths(own, key);
    added.retain(|path| !handed_out.contains(path));
    if added.is_empty() {
        return added;
    }

    let mut merged = paths(new, key);
    for path in &added {
        if !merged.contains(path) {
            merged.push(path.clone());
        }
    }
    *new.entry(key).or_insert(Item::None) = package_list(&merged);
    match base.get(key) {
        Some(list) => *own.entry(key).or_insert(Item::None) = list.clone(),
        None => _ = own.remove(key),
    }
    added
}

/// Adds each key of `table` and its subtables that has `workspace = true`.
fn add_inherited_keys(table: &dyn TableLike, keys: &mut BTreeSet<String>) {
    for (key, item) in table.iter() {
        match item.as_table_like() {
            Some(child) if child.contains_key("workspace") => _ = keys.insert(key.to_owned()),
            Some(child) => add_inherited_keys(child, keys),
            None => {}
        }
    }
}

/// Gives the `new` table the `inherited` entries that it lacks, because the student has added them or the labs no longer
/// need them. An entry that both sides have added with different values stays, so that the merge reports a conflict.
fn keep_inherited(
    inherited: &BTreeSet<String>,
    base: Option<&Item>,
    own: &mut dyn TableLike,
    new: &mut dyn TableLike,
) {
    for key in inherited {
        let Some(entry) = own.get(key) else { continue };
        let new_entry = new.entry(key).or_insert(entry.clone());
        let is_carried_over = new_entry.to_string().trim() == entry.to_string().trim();
        let was_handed_out = base.is_some_and(|table| table.get(key).is_some());
        if is_carried_over && !was_handed_out {
            own.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: &str = "[workspace]\nmembers = [\"simnet\"]\n\n[workspace.package]\npublish = false\n\n\
                        [workspace.dependencies]\ntokio = \"1\"\n";

    fn file(text: &str) -> File {
        text.to_owned().into()
    }

    /// The student's package inherits a dependency that the student has added, and a field that the course has removed.
    #[test]
    fn new_manifest_gets_the_package_and_what_it_inherits() {
        let root = tempfile::tempdir().unwrap();
        let package = "[package]\npublish.workspace = true\n[dependencies]\nitoa = { workspace = true }\n";
        files::write(&root.path().join("mine/Cargo.toml"), package).unwrap();
        let own = BASE.replace("[\"simnet\"]", "[\n  \"mine\",\n  \"simnet\",\n]") + "itoa = \"1\"\n";
        let new = BASE.replace("\"simnet\"", "\"simnet\", \"07-paxos\"").replace("publish = false\n", "");

        let merged = carry_over(root.path(), &file(BASE), &file(&own), &file(&new)).unwrap();

        let members = "\n    \"simnet\",\n    \"07-paxos\",\n    \"mine\",\n";
        let expected = BASE.replace("\"simnet\"", members) + "itoa = \"1\"\n";
        assert_eq!(merged.new.text(), Some(expected.as_str()));
        assert_eq!(merged.own.text(), Some(BASE));
    }

    #[test]
    fn dependency_that_both_have_added_is_not_dropped() {
        let root = tempfile::tempdir().unwrap();
        files::write(&root.path().join("mine/Cargo.toml"), "[dependencies]\nitoa.workspace = true\n")
            .unwrap();
        let own = BASE.replace("\"simnet\"", "\"simnet\", \"mine\"") + "itoa = \"1\"\n";
        let new = BASE.to_owned() + "itoa = \"2\"\n";

        let merged = carry_over(root.path(), &file(BASE), &file(&own), &file(&new)).unwrap();

        assert!(merged.own.text().unwrap().ends_with("itoa = \"1\"\n"));
        assert!(merged.new.text().unwrap().ends_with("itoa = \"2\"\n"));
    }

    #[test]
    fn other_edits_are_left_to_the_merge_of_lines() {
        for own in [BASE.replace("tokio", "serde"), "not toml".to_owned()] {
            assert!(carry_over(Path::new("."), &file(BASE), &file(&own), &file(BASE)).is_none(), "{own}");
        }
    }
}
