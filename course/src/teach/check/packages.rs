//! Data flows up the ladder: a lab imports `simnet` and lower labs, the tool imports no lab, the framework neither.

use super::Linter;
use crate::installed::PROGRAMS;
use crate::lab::{self, Folder};
use crate::teach::manifest;
use crate::workspace::files;
use anyhow::Result;
use std::collections::BTreeSet;
use toml::{Table, Value};

/// Checks the manifests of the workspace.
pub fn check(linter: &mut Linter, folders: &[Folder]) -> Result<()> {
    let workspace = linter.workspace;
    let root = manifest::parse(&files::read(&workspace.root.join("Cargo.toml"))?, "Cargo.toml")?;
    let members = manifest::members(&root);
    let package = |folder: &&str| {
        let manifest: Table =
            files::read(&workspace.root.join(folder).join("Cargo.toml")).ok()?.parse().ok()?;
        name(manifest.get("package")).map(str::to_owned)
    };
    let ours: BTreeSet<String> = members.iter().filter_map(package).collect();
    let simnet = || BTreeSet::from(["simnet".to_owned()]);
    imports(linter, "simnet", &BTreeSet::new(), &ours)?;
    imports(linter, "course", &simnet(), &ours)?;
    let framework = ours.iter().filter(|name| name.starts_with("simnet")).cloned().collect();
    for part in members.iter().filter(|member| member.starts_with("simnet/") || member.starts_with("course/"))
    {
        imports(linter, part, &framework, &ours)?;
    }
    for folder in folders {
        if !members.contains(&folder.name.as_str()) {
            let read = format!("members without \"{}\"", folder.name);
            linter.file("Cargo.toml").at(
                "members",
                &read,
                "every lab a member",
                "add it to members and default-members",
            );
        }
        let lower = folders.iter().filter(|other| other.number < folder.number).map(Folder::package);
        imports(linter, &folder.name, &simnet().into_iter().chain(lower).collect(), &ours)?;
        names(linter, folder)?;
        image(linter, folder);
    }
    Ok(())
}

/// Checks that the containers' image has the program of a lab.
fn image(linter: &mut Linter, folder: &Folder) {
    let mut file = linter.file("docker/programs/src/main.rs");
    if file.text.is_empty() {
        return;
    }
    let program = format!("{}/src/main.rs", folder.name);
    if !file.text.contains(&program) {
        let next = "add it, and its package to docker/programs/Cargo.toml";
        file.at("programs! {", &format!("programs! without {program}"), "every lab's program", next);
    }
    if PROGRAMS.get(folder.number as usize) != Some(&&*folder.topic) {
        let read = format!("PROGRAMS without `{}` at {}", folder.topic, folder.number);
        let expected = "every lab's program, by the lab's number";
        linter.file("course/src/installed.rs").at_line(1, &read, expected, "add it");
    }
}

/// The name in a table of a manifest.
fn name(table: Option<&Value>) -> Option<&str> {
    table?.get("name")?.as_str()
}

/// Checks that a package depends on no packages of ours except those allowed.
fn imports(
    linter: &mut Linter,
    folder: &str,
    allowed: &BTreeSet<String>,
    ours: &BTreeSet<String>,
) -> Result<()> {
    let mut file = linter.file(format!("{folder}/Cargo.toml"));
    let table = manifest::parse(&file.text, &file.name)?;
    let own = name(table.get("package"));
    for name in lab::dependencies(&table) {
        // A package may depend on itself with other features, for its tests, and on its own macros: `simnet-derive`.
        let rest = own.and_then(|own| name.strip_prefix(own));
        let is_own = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'));
        if ours.contains(&name) && !allowed.contains(&name) && !is_own {
            let expected = match allowed.iter().map(String::as_str).collect::<Vec<_>>().join(", ") {
                none if none.is_empty() => "none of ours".to_owned(),
                some => format!("of ours only: {some}"),
            };
            let next = "take it away; what is shared belongs into simnet or into a lower lab";
            file.at(&name, &format!("the dependency `{name}`"), &expected, next);
        }
    }
    Ok(())
}

/// Checks that the package, the library and the binary are named after the topic.
fn names(linter: &mut Linter, folder: &Folder) -> Result<()> {
    let mut file = linter.file(format!("{}/Cargo.toml", folder.name));
    if !folder.path.join("Cargo.toml").exists() {
        file.at_line(1, "no such file", "the lab's manifest", "write it");
        return Ok(());
    }
    let table = manifest::parse(&file.text, &file.name)?;
    let bins = table.get("bin").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    for (heading, table, expected) in [
        ("[package]", table.get("package"), &folder.package()),
        ("[lib]", table.get("lib"), &folder.topic),
        ("[[bin]]", bins.first(), &folder.topic),
    ] {
        if name(table) != Some(expected) {
            let read = format!("{heading} name: {}", name(table).unwrap_or("none"));
            file.at(heading, &read, &format!("{heading} name = \"{expected}\""), "correct the name");
        }
    }
    if bins.len() > 1 {
        let read = format!("{} binaries", bins.len());
        file.at("[[bin]]", &read, "one, with a subcommand for each role", "make the others subcommands");
    }
    Ok(())
}
