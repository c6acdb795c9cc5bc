//! Checks the names of the workspace's packages, and the dependencies between them.
//!
//! A lab may depend on `simnet` and on lower-numbered labs. Neither the tool nor `simnet` may depend on a
//! lab. Any package may depend on `workspace-hack`.

use super::Linter;
use crate::experiment::installed::PROGRAMS;
use crate::prebuilt::WORKSPACE_HACK;
use crate::teach::starter::manifest;
use anyhow::Result;
use course_run::lab::{self, Folder};
use course_run::workspace::files;
use std::collections::BTreeSet;
use std::path::Path;
use toml::{Table, Value};

/// Checks the manifests of the framework, the tool and the labs in `folders`.
pub fn check(linter: &mut Linter, folders: &[Folder]) -> Result<()> {
    let workspace = linter.workspace;
    let root = manifest::parse(&files::read(&workspace.root.join("Cargo.toml"))?, "Cargo.toml")?;
    let members = manifest::members(&root);
    let workspace_packages: BTreeSet<String> =
        members.iter().filter_map(|member| read_package_name(&workspace.root.join(member))).collect();

    let only_simnet = BTreeSet::from(["simnet".to_owned()]);
    check_dependencies(linter, "simnet", &BTreeSet::new(), &workspace_packages)?;
    check_dependencies(linter, "course", &only_simnet, &workspace_packages)?;
    let framework = workspace_packages.iter().filter(|name| name.starts_with("simnet")).cloned().collect();
    for part in members.iter().filter(|member| member.starts_with("simnet/") || member.starts_with("course/"))
    {
        check_dependencies(linter, part, &framework, &workspace_packages)?;
    }

    let all_folders = lab::folders(workspace)?;
    for folder in folders {
        if !members.contains(&folder.name.as_str()) {
            let found = format!("members without \"{}\"", folder.name);
            linter.file("Cargo.toml").at(
                "members",
                &found,
                "every lab listed as a workspace member",
                "add it to members and default-members",
            );
        }

        let mut allowed = only_simnet.clone();
        if workspace_packages.contains("simtest") {
            allowed.insert("simtest".to_owned());
        }
        let earlier_labs = all_folders.iter().filter(|other| other.number < folder.number);
        allowed.extend(earlier_labs.map(Folder::package));
        check_dependencies(linter, &folder.name, &allowed, &workspace_packages)?;
        check_names(linter, folder)?;
        check_docker_image(linter, folder);
    }
    Ok(())
}

/// Returns the name of the package in `dir`, or `None` if its manifest is missing or invalid.
pub(super) fn read_package_name(dir: &Path) -> Option<String> {
    let text = files::read(&dir.join("Cargo.toml")).ok()?;
    let manifest: Table = text.parse().ok()?;
    name(manifest.get("package")).map(str::to_owned)
}

/// Checks that the Docker image includes the lab's program.
fn check_docker_image(linter: &mut Linter, folder: &Folder) {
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
        let found = format!("PROGRAMS without `{}` at {}", folder.topic, folder.number);
        let expected = "every lab's program, at the index of the lab's number";
        linter.file("course/src/experiment/installed.rs").at_line(1, &found, expected, "add it");
    }
}

/// Returns the `name` key of a manifest table.
fn name(table: Option<&Value>) -> Option<&str> {
    table?.get("name")?.as_str()
}

/// Checks that the package in `folder` depends on no workspace packages other than those in `allowed`.
fn check_dependencies(
    linter: &mut Linter,
    folder: &str,
    allowed: &BTreeSet<String>,
    workspace_packages: &BTreeSet<String>,
) -> Result<()> {
    let mut file = linter.file(format!("{folder}/Cargo.toml"));
    let table = manifest::parse(&file.text, &file.name)?;
    let package_name = name(table.get("package"));
    for name in lab::dependencies(&table) {
        // A package may depend on itself, to enable features in tests, and on its own subcrates, such as
        // `simnet-derive`.
        let rest = package_name.and_then(|package_name| name.strip_prefix(package_name));
        let is_same_family = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'));
        if workspace_packages.contains(&name)
            && !allowed.contains(&name)
            && !is_same_family
            && name != WORKSPACE_HACK
        {
            let allowed_names = allowed.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            let expected = if allowed_names.is_empty() {
                "no dependencies on workspace packages".to_owned()
            } else {
                format!("only these workspace packages: {allowed_names}")
            };
            let next = "remove it; move shared code into simnet or a lower-numbered lab";
            file.at(&name, &format!("the dependency `{name}`"), &expected, next);
        }
    }
    Ok(())
}

/// Checks that the package, the library and the binary are named after the topic.
fn check_names(linter: &mut Linter, folder: &Folder) -> Result<()> {
    let mut file = linter.file(format!("{}/Cargo.toml", folder.name));
    if !folder.path.join("Cargo.toml").exists() {
        file.at_line(1, "no such file", "the lab's manifest", "create it");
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
            let found = format!("{heading} name: {}", name(table).unwrap_or("none"));
            file.at(heading, &found, &format!("{heading} name = \"{expected}\""), "correct the name");
        }
    }
    if bins.len() > 1 {
        let found = format!("{} binaries", bins.len());
        file.at(
            "[[bin]]",
            &found,
            "one binary, with a subcommand for each role",
            "turn the others into subcommands",
        );
    }
    Ok(())
}
