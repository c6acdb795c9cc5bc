//! Finds the crates that use the real tokio although the project has replaced it by the stand-in. Cargo selects the
//! real one without a warning if the stand-in does not meet a crate's requirement, or if the lock file is older than
//! the patch.

use crate::judge::warnings;
use crate::text::{self, quoted};
use semver::{Version, VersionReq};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The version of the stand-in.
const STAND_IN: Version = Version::new(1, 999, 0);

/// The output of `cargo metadata`.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
    resolve: Resolve,
}

#[derive(Deserialize)]
struct Package {
    id: String,
    name: String,
    version: String,
    /// The registry or repository. It is `None` for a crate on the local disk.
    source: Option<String>,
    manifest_path: PathBuf,
    dependencies: Vec<Requirement>,
    features: BTreeMap<String, Vec<String>>,
}

#[derive(Deserialize)]
struct Requirement {
    name: String,
    req: String,
    /// `dev`, `build`, or `None` for an ordinary dependency.
    kind: Option<String>,
    /// The name under which the manifest lists the crate, if it differs.
    rename: Option<String>,
    /// The platforms to which the dependency is limited.
    target: Option<String>,
    features: Vec<String>,
}

#[derive(Deserialize)]
struct Resolve {
    /// The package that is being tested.
    root: Option<String>,
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
struct Node {
    id: String,
    deps: Vec<Edge>,
}

#[derive(Deserialize)]
struct Edge {
    pkg: String,
    dep_kinds: Vec<EdgeKind>,
}

#[derive(Deserialize)]
struct EdgeKind {
    /// `dev`, `build`, or `None` for an ordinary dependency.
    kind: Option<String>,
}

/// Checks the package that Cargo is testing. A program that Cargo has not started is not checked.
///
/// # Errors
/// Returns a message that names each crate that uses the real tokio, and the commands that repair it.
pub(super) fn check() -> Result<(), String> {
    let Some(cargo) = std::env::var_os("CARGO") else { return Ok(()) };
    let Some(directory) = std::env::var_os("CARGO_MANIFEST_DIR") else { return Ok(()) };
    let manifest = Path::new(&directory).join("Cargo.toml");
    match read_metadata(&cargo, &manifest) {
        Ok(metadata) => metadata.check(&manifest),
        Err(error) => {
            let text = format!(
                "could not check that every crate uses the stand-in for tokio: {error}\n  \
                 next: check that `cargo tree --invert tokio@{STAND_IN}` lists them"
            );
            warnings::warn("real tokio", &text);
            Ok(())
        }
    }
}

fn read_metadata(cargo: &OsStr, manifest: &Path) -> Result<Metadata, String> {
    let version = output_of(Command::new(cargo).arg("-vV"))?;
    let host = version.lines().find_map(|line| line.strip_prefix("host: "));
    let host = host.ok_or("`cargo -vV` names no host")?;

    // The crates of other platforms may not have been downloaded.
    let mut command = Command::new(cargo);
    command.args(["metadata", "--format-version=1", "--frozen", "--filter-platform", host]);
    let json = output_of(command.arg("--manifest-path").arg(manifest))?;
    serde_json::from_str(&json).map_err(|error| format!("unexpected output of `cargo metadata`: {error}"))
}

fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("could not start Cargo: {error}"))?;
    if !output.status.success() {
        return Err(format!("Cargo failed: {}", String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

impl Package {
    fn is_stand_in(&self) -> bool {
        self.name == "tokio" && self.version == STAND_IN.to_string()
    }

    fn is_real_tokio(&self) -> bool {
        self.name == "tokio" && !self.is_stand_in()
    }

    /// Returns whether the crate is part of the simulator, which needs the real tokio.
    fn is_simulator(&self) -> bool {
        ["simnet", "simnet-core", "simnet-shell", "tokio"].contains(&self.name.as_str())
    }
}

impl Metadata {
    fn check(&self, manifest: &Path) -> Result<(), String> {
        let users = self.users_of_real_tokio();
        if users.is_empty() {
            return Ok(());
        }

        let mut text =
            "some crates use the real tokio instead of the stand-in, so they cannot be simulated".to_owned();
        for package in users {
            text += &format!("\n  {} {}: {}", package.name, package.version, self.cause_and_remedy(package));
        }
        text += &format!("\n  next: cargo generate-lockfile --manifest-path {}", quoted(manifest));
        Err(text)
    }

    /// Returns the crates in the test's program that depend on the real tokio. A crate that also depends on the
    /// stand-in does so on purpose.
    fn users_of_real_tokio(&self) -> Vec<&Package> {
        let mut users = Vec::new();
        let mut seen = BTreeSet::new();
        let mut pending = Vec::new();
        if let Some(id) = &self.resolve.root
            && let Some(root) = self.package(id)
        {
            pending.push(root);
        }

        while let Some(package) = pending.pop() {
            if package.is_simulator() || !seen.insert(&package.id) {
                continue;
            }
            let dependencies = self.linked_dependencies(package);
            let has_real_tokio = dependencies.iter().any(|dependency| dependency.is_real_tokio());
            let has_stand_in = dependencies.iter().any(|dependency| dependency.is_stand_in());
            if has_real_tokio && !has_stand_in {
                users.push(package);
            }
            pending.extend(dependencies);
        }
        users.sort_by_key(|package| &package.name);
        users
    }

    fn package(&self, id: &str) -> Option<&Package> {
        self.packages.iter().find(|package| package.id == id)
    }

    /// Returns the dependencies of `package` that become part of the test's program.
    fn linked_dependencies(&self, package: &Package) -> Vec<&Package> {
        let is_root = self.resolve.root.as_ref() == Some(&package.id);
        let is_linked = |edge: &EdgeKind| match edge.kind.as_deref() {
            None => true,
            Some("dev") => is_root,
            Some(_) => false,
        };
        let Some(node) = self.resolve.nodes.iter().find(|node| node.id == package.id) else {
            return Vec::new();
        };
        let edges = node.deps.iter().filter(|edge| edge.dep_kinds.iter().any(is_linked));
        edges.filter_map(|edge| self.package(&edge.pkg)).collect()
    }

    /// Explains why `package` does not use the stand-in.
    fn cause_and_remedy(&self, package: &Package) -> String {
        let stand_in = self.packages.iter().find(|package| package.is_stand_in());
        for requirement in &package.dependencies {
            if requirement.name != "tokio" || requirement.kind.is_some() {
                continue;
            }
            if VersionReq::parse(&requirement.req).is_ok_and(|versions| !versions.matches(&STAND_IN)) {
                return format!(
                    "its requirement `{}` excludes the stand-in's version, {STAND_IN}\n{}",
                    requirement.req,
                    relax_requirement(package, requirement)
                );
            }
            for feature in &requirement.features {
                if stand_in.is_some_and(|stand_in| !stand_in.features.contains_key(feature)) {
                    return format!(
                        "it enables tokio's feature `{feature}`, which the stand-in lacks\n    \
                         update simnet, or remove the feature from {}",
                        package.manifest_path.display()
                    );
                }
            }
        }
        "Cargo.lock selects the real tokio, or `[patch.crates-io]` lacks the line for `tokio`".to_owned()
    }
}

/// Returns the instructions that make `requirement` of `package` accept every tokio 1.x.
fn relax_requirement(package: &Package, requirement: &Requirement) -> String {
    let mut command = "cargo add tokio@1".to_owned();
    if let Some(name) = &requirement.rename {
        command += &format!(" --rename {name}");
    }
    if let Some(target) = &requirement.target {
        command += &format!(" --target {}", quoted(target));
    }

    if package.source.is_some() {
        let name = &package.name;
        let source = quoted(package.manifest_path.parent().unwrap_or(&package.manifest_path));
        return format!(
            "    run: cp -r {source} {name} && {command} --manifest-path {name}/Cargo.toml\n    \
             and add to `[patch.crates-io]`: {name} = {{ path = \"{name}\" }}"
        );
    }
    // `cargo add` would drop the features that the crate inherits from its workspace.
    let manifest = text::read(&package.manifest_path).unwrap_or_default();
    if manifest.lines().any(|line| line.contains("tokio") && line.contains("workspace")) {
        return "    set tokio's version to \"1\" in `[workspace.dependencies]` of its workspace".to_owned();
    }
    format!("    run: {command} --manifest-path {}", quoted(&package.manifest_path))
}
