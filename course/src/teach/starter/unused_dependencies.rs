//! Removes the entries of `[workspace.dependencies]` and `[workspace.package]` that a subset of the course does not
//! use, because Cargo warns about each of them before every command.

use super::manifest;
use crate::tree::{self, Tree};
use anyhow::Result;
use std::collections::BTreeSet;
use toml::{Table, Value};

/// Removes each dependency and package field of the workspace in `tree` that no member inherits. A path dependency of a
/// member is a member too.
pub fn remove(tree: &mut Tree) -> Result<()> {
    let root = manifest::parse(tree::text(tree, manifest::ROOT)?, manifest::ROOT)?;
    let mut unused = declared(&root, "dependencies");
    let mut unused_fields = declared(&root, "package");

    let mut pending: Vec<String> = manifest::members(&root).into_iter().map(str::to_owned).collect();
    let mut visited = BTreeSet::new();
    while let Some(member) = pending.pop() {
        let file = format!("{member}/Cargo.toml");
        if !visited.insert(member) || !tree.contains_key(&file) {
            continue;
        }
        let package = manifest::parse(tree::text(tree, &file)?, &file)?;
        unused_fields.retain(|field, _| !inherits(&package, field));
        for (name, dependency) in dependencies(&package) {
            if dependency.get("workspace").is_none() {
                pending.extend(directory_of(dependency, &file));
            } else if let Some(inherited) = unused.remove(name) {
                pending.extend(directory_of(&inherited, manifest::ROOT));
            }
        }
    }

    for name in unused.keys() {
        manifest::remove_keys(tree, manifest::ROOT, &[&format!("workspace.dependencies.{name}")])?;
    }
    for field in unused_fields.keys() {
        manifest::remove_keys(tree, manifest::ROOT, &[&format!("workspace.package.{field}")])?;
    }
    Ok(())
}

/// Returns the table `[workspace.NAME]` of the manifest `root`, or an empty one.
fn declared(root: &Table, name: &str) -> Table {
    let table = root.get("workspace").and_then(|workspace| workspace.get(name)?.as_table());
    table.cloned().unwrap_or_default()
}

/// Returns whether a package takes its `field`, such as `version`, from the workspace.
fn inherits(package: &Table, field: &str) -> bool {
    package.get("package").and_then(|fields| fields.get(field)?.get("workspace")).is_some()
}

/// Returns the dependencies of a package, of every kind and for every platform.
fn dependencies(package: &Table) -> Vec<(&String, &Value)> {
    let mut found = Vec::new();
    for kind in ["dependencies", "dev-dependencies", "build-dependencies"] {
        if let Some(Value::Table(table)) = package.get(kind) {
            found.extend(table);
        }
    }
    if let Some(Value::Table(platforms)) = package.get("target") {
        found.extend(platforms.values().filter_map(Value::as_table).flat_map(dependencies));
    }
    found
}

/// Returns the directory of a path dependency that the manifest `file` declares.
fn directory_of(dependency: &Value, file: &str) -> Option<String> {
    tree::resolve(file, dependency.get("path")?.as_str()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_inherited_package_fields_are_kept() {
        let kept = "[workspace]\nmembers = ['a']\n[workspace.package]\nedition = '2024'\n";
        let files = [
            (manifest::ROOT, &*format!("{kept}# Why.\npublish = false\n")),
            ("a/Cargo.toml", "package = { edition.workspace = true, publish = true }"),
        ];
        let mut tree: Tree = files.map(|(path, text)| (path.to_owned(), text.to_owned().into())).into();

        remove(&mut tree).unwrap();

        assert_eq!(tree::text(&tree, manifest::ROOT).unwrap(), kept);
    }

    #[test]
    fn only_what_members_inherit_is_kept() {
        let kept = "[workspace]\nmembers = ['a']\n[workspace.dependencies]\nb = { path = 'b' }\nlibc = '1'\n";
        let files = [
            (manifest::ROOT, &*format!("{kept}# Why.\nzip = '1'\n")),
            ("a/Cargo.toml", "dev-dependencies = { b.workspace = true, zip = '2' }"),
            ("b/Cargo.toml", "dependencies.c.path = '../c'"),
            ("c/Cargo.toml", "target.'cfg(unix)'.dependencies = { libc.workspace = true, a.path = '../a' }"),
            ("no-member/Cargo.toml", "dependencies.zip.workspace = true"),
        ];
        let mut tree: Tree = files.map(|(path, text)| (path.to_owned(), text.to_owned().into())).into();

        remove(&mut tree).unwrap();

        assert_eq!(tree::text(&tree, manifest::ROOT).unwrap(), kept);
    }
}
