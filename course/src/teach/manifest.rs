//! Reads and edits Cargo manifests: a copy of the workspace has fewer members.

use crate::lab::Folder;
use crate::teach::tree::{self, Tree};
use anyhow::{Context, Result, bail};
use std::path::Path;
use toml::{Table, Value};

/// Reads a manifest.
pub fn parse(text: &str, name: &str) -> Result<Table> {
    text.parse::<Table>().with_context(|| format!("{name} is not valid TOML"))
}

/// The members of a workspace.
pub fn members(manifest: &Table) -> Vec<&str> {
    let members = manifest.get("workspace").and_then(|workspace| workspace.get("members")?.as_array());
    members.into_iter().flatten().filter_map(Value::as_str).collect()
}

/// The line, from 1, on which `key` is set or named; 1 when there is none.
pub fn line_of(text: &str, key: &str) -> usize {
    let line = text.lines().position(|line| sets(line.trim_start(), key) || line.trim_start() == key);
    line.or_else(|| text.lines().position(|line| line.contains(&format!("\"{key}\"")))).map_or(1, |at| at + 1)
}

/// Whether a line begins with this key and sets it.
fn sets(line: &str, key: &str) -> bool {
    line.strip_prefix(key).is_some_and(|rest| rest.trim_start().starts_with(['=', '.']))
}

/// The workspace's manifest with these members only; the other tables stay as they are written.
pub fn with_members(text: &str, members: &[String]) -> Result<String> {
    let before = parse(text, "Cargo.toml")?;
    let Some(workspace) = before.get("workspace").and_then(Value::as_table) else {
        bail!("read Cargo.toml, expected a table [workspace]");
    };
    let list = || Value::from(members.to_vec());
    let mut fewer = workspace.clone();
    fewer.insert("members".to_owned(), list());
    if fewer.contains_key("default-members") {
        fewer.insert("default-members".to_owned(), list());
    }
    // Exclusions below a removed member are removed too.
    if let Some(Value::Array(excluded)) = fewer.get_mut("exclude") {
        excluded.retain(|path| {
            let path = path.as_str().unwrap_or_default();
            members.iter().any(|member| path.starts_with(&format!("{member}/")))
        });
    }
    // Dependencies on folders that are not copied are removed too.
    let mut gone: Vec<String> = Vec::new();
    let mut remove = |table: &mut Table, is_absent: &dyn Fn(&str, &Value) -> bool| {
        gone.extend(
            table.iter().filter(|(name, value)| is_absent(name, value)).map(|(name, _)| name.clone()),
        );
        table.retain(|name, value| !is_absent(name, value));
    };
    if let Some(Value::Table(dependencies)) = fewer.get_mut("dependencies") {
        let is_absent = |path: &str| members.iter().all(|member| member != path.trim_end_matches('/'));
        remove(dependencies, &|_, value| value.get("path").and_then(Value::as_str).is_some_and(is_absent));
    }
    let mut after = before.clone();
    after.insert("workspace".to_owned(), Value::Table(fewer.clone()));
    // Cargo warns about a profile for an absent package. Profiles of foreign packages stay, since every workspace of the course has those packages.
    let is_copied = |old: &str| members.iter().any(|member| Path::new(old).starts_with(member));
    let absent = self::members(&before).into_iter().filter(|old| !is_copied(old));
    let absent: Vec<String> = absent.map(package_of).collect();
    for profiled in after.get_mut("profile").into_iter().flat_map(profiled_packages) {
        remove(profiled, &|name, _| absent.iter().any(|package| package == name));
    }

    let mut out = String::new();
    let mut in_workspace = false;
    for line in text.lines() {
        if line.starts_with('[') {
            in_workspace = line.trim_end() == "[workspace]";
        }
        if line.trim_end() == "[workspace]" {
            let keys = fewer.iter().filter(|(_, value)| !value.is_table());
            let keys: String = keys.map(|(key, value)| format!("{key} = {value}\n")).collect();
            out.push_str(&format!("[workspace]\n{keys}\n"));
        } else if !in_workspace && !gone.iter().any(|name| sets(line, name)) {
            out.push_str(line);
            out.push('\n');
        }
    }
    if parse(&out, "the new Cargo.toml").ok() != Some(after) {
        bail!(
            "the workspace's Cargo.toml could not be reduced to {}; expected a table headed by a line `[workspace]` and a \
             line for each key of [workspace.dependencies]",
            members.join(", ")
        );
    }
    Ok(out)
}

/// A manifest of the tree, changed.
pub fn edit(tree: &mut Tree, name: &str, change: fn(&mut toml::Table)) -> Result<()> {
    let mut manifest = parse(tree::text(tree, name)?, name)?;
    change(&mut manifest);
    tree.insert(name.to_owned(), toml::to_string(&manifest)?.into());
    Ok(())
}

/// For each profile, the packages that have an entry in its table `package`.
fn profiled_packages(profiles: &mut Value) -> impl Iterator<Item = &mut Table> {
    let profiles = profiles.as_table_mut().into_iter().flat_map(Table::iter_mut);
    profiles.filter_map(|(_, profile)| profile.get_mut("package")?.as_table_mut())
}

/// The package in a member's folder: other than a lab's, it is called as the folder, `course-run` in `course/run`.
fn package_of(member: &str) -> String {
    Folder::read(Path::new(member)).map_or_else(|| member.replace('/', "-"), |folder| folder.package())
}

/// Removes the programs from a package: its library and its tests stay.
pub fn without_programs(manifest: &mut Table) {
    manifest.remove("bin");
    if let Some(package) = manifest.get_mut("package").and_then(Value::as_table_mut) {
        package.insert("autobins".to_owned(), Value::Boolean(false));
    }
}

/// Sets a workspace to build tests without debug information.
pub fn without_debug_information(manifest: &mut Table) {
    let empty = || Value::Table(Table::new());
    let profiles = manifest.entry("profile").or_insert_with(empty);
    let dev = profiles.as_table_mut().map(|profiles| profiles.entry("dev").or_insert_with(empty));
    if let Some(dev) = dev.and_then(Value::as_table_mut) {
        dev.insert("debug".to_owned(), Value::Boolean(false));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOT: &str = r#"# The workspace.
[workspace]
resolver = "3"
members = [
    "simnet",
    "07-paxos", # a lab
    "peers",
]
# peers are heavy
default-members = ["simnet", "07-paxos"]
exclude = ["peers/other", "simnet/fuzz"]

[workspace.dependencies]
lab-paxos = { path = "07-paxos" }
# the framework
simnet = { path = "simnet" }
toml = "1"

[profile.dev]
opt-level = 1

[profile.dev.package]
lab-paxos = { opt-level = 0 }
lab-raft = { opt-level = 0 }
serde_json = { opt-level = 1 }

[profile.release.package]
lab-paxos = { codegen-units = 1 }
"#;

    #[test]
    fn members_are_reduced_and_the_rest_is_kept() {
        let members = ["simnet".to_owned(), "10-raft".to_owned()];
        let out = with_members(ROOT, &members).unwrap();
        assert_eq!(
            out,
            r#"# The workspace.
[workspace]
default-members = ["simnet", "10-raft"]
exclude = ["simnet/fuzz"]
members = ["simnet", "10-raft"]
resolver = "3"

[workspace.dependencies]
# the framework
simnet = { path = "simnet" }
toml = "1"

[profile.dev]
opt-level = 1

[profile.dev.package]
lab-raft = { opt-level = 0 }
serde_json = { opt-level = 1 }

[profile.release.package]
"#
        );
    }

    #[test]
    fn what_is_no_workspace_is_refused() {
        assert!(with_members("[package]\nname = \"x\"\n", &[]).is_err());
        assert!(with_members("not toml", &[]).is_err());
    }

    #[test]
    fn a_light_copy_has_no_programs_and_no_debug_information() {
        let mut package =
            parse("[package]\nname = \"x\"\n[lib]\nname = \"y\"\n[[bin]]\nname = \"y\"\n", "x").unwrap();
        without_programs(&mut package);
        let left = "[package]\nname = \"x\"\nautobins = false\n[lib]\nname = \"y\"\n";
        assert_eq!(package, parse(left, "x").unwrap());
        for before in ["[profile.dev]\nopt-level = 1\ndebug = \"line-tables-only\"\n", "[workspace]\n"] {
            let mut root = parse(before, "x").unwrap();
            without_debug_information(&mut root);
            assert_eq!(root["profile"]["dev"]["debug"], Value::Boolean(false));
        }
    }

    #[test]
    fn the_line_of_a_key() {
        assert_eq!(line_of(ROOT, "members"), 4);
        assert_eq!(line_of(ROOT, "peers"), 7);
        assert_eq!(line_of(ROOT, "simnet"), 16);
        assert_eq!(line_of("[lib]\nname = \"x\"\n", "[lib]"), 1);
    }
}
