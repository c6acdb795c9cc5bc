//! Knows where Cargo puts what it builds. No other module of the tool assumes a path below Cargo's directories.
//!
//! Cargo reports the directories themselves. It does not report where it keeps a **unit**, which is one run of the
//! compiler or of a build script. A unit has the directory `build/PACKAGE/HASH/`, with `fingerprint/` and `out/`.

use crate::workspace::files::entries;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The subdirectory for the profiles `dev` and `test`.
pub const DEV: &str = "debug";
/// The subdirectory for the profile `release`.
pub const RELEASE: &str = "release";

/// The directories in which Cargo builds one workspace.
pub struct Layout {
    /// `build.target-dir`, which has the finished programs.
    pub target: PathBuf,
    /// `build.build-dir`, which has the libraries and the tests. By default, it is the target directory.
    pub build: PathBuf,
    /// The directory of each member of the workspace, by the name of its package.
    pub(super) members: BTreeMap<String, PathBuf>,
}

/// The relevant output of `cargo metadata`.
#[derive(Deserialize)]
struct Metadata {
    target_directory: PathBuf,
    build_directory: PathBuf,
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
}

/// Returns a Cargo command for the workspace at `root`. With `target`, it builds only there, whatever the user has
/// configured.
pub fn command(root: &Path, target: Option<&Path>) -> Command {
    let mut cargo = Command::new(super::program());
    cargo.current_dir(root);
    // `cargo course` is a `cargo run`, which sets these for the tool's own package. Some build scripts, such as ring's,
    // run again whenever one of them differs from the last build.
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(is_crate_variable) {
            cargo.env_remove(name);
        }
    }
    if let Some(target) = target {
        cargo.env("CARGO_TARGET_DIR", target).env("CARGO_BUILD_BUILD_DIR", target);
    }
    cargo
}

/// Whether Cargo sets this variable to describe the crate that it compiles or runs. The list excludes registry tokens.
pub fn is_crate_variable(name: &str) -> bool {
    ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_"].iter().any(|start| name.starts_with(start))
        || ["CARGO_CRATE_NAME", "CARGO_PRIMARY_PACKAGE", "CARGO_TARGET_TMPDIR", "OUT_DIR"].contains(&name)
}

/// Returns the build directory that has the test binary `program`.
pub fn build_dir_of(program: &Path) -> Option<&Path> {
    program.ancestors().find(|directory| directory.ends_with(DEV))?.parent()
}

impl Layout {
    /// Asks Cargo where [`command`] builds with these arguments. Without an answer, as outside a workspace or under
    /// a plain `sudo`, it assumes that no configuration file has moved the directories.
    pub fn of(root: &Path, target: Option<&Path>) -> Self {
        let output = command(root, target).args(["metadata", "--no-deps", "--format-version=1"]).output();
        let stdout = output.map(|output| output.stdout).unwrap_or_default();
        let Ok(metadata) = serde_json::from_slice::<Metadata>(&stdout) else {
            let default = std::env::var_os("CARGO_TARGET_DIR").unwrap_or("target".into());
            let target = root.join(target.unwrap_or(Path::new(&default)));
            return Layout { build: target.clone(), target, members: BTreeMap::new() };
        };

        let mut members = BTreeMap::new();
        for package in metadata.packages {
            members.insert(package.name, package.manifest_path.with_file_name(""));
        }
        Layout { target: metadata.target_directory, build: metadata.build_directory, members }
    }

    /// Creates the build directory, and returns its canonical path, which is the same for all workspaces that share it.
    pub fn canonical_build(&self) -> PathBuf {
        // Cargo itself reports a directory that cannot be created.
        let _ = fs::create_dir_all(&self.build);
        self.build.canonicalize().unwrap_or_else(|_| self.build.clone())
    }

    /// Returns the units that have been built in the subdirectory `profile`, for any platform.
    pub fn units(&self, profile: &str) -> Vec<Unit> {
        let mut platforms = entries(&self.build);
        platforms.retain(|directory| is_platform(directory));
        platforms.push(self.build.clone());

        platforms.iter().flat_map(|platform| units_in(&platform.join(profile))).collect()
    }
}

/// Whether `directory` has the builds for a `build.target`, such as `x86_64-unknown-linux-gnu`, and is not the build
/// directory of another workspace.
fn is_platform(directory: &Path) -> bool {
    file_name(directory).matches('-').count() >= 2 && !directory.join(".rustc_info.json").exists()
}

/// Returns the units of one profile and platform.
fn units_in(directory: &Path) -> Vec<Unit> {
    let mut units = Vec::new();
    for package in entries(&directory.join("build")) {
        for unit in entries(&package) {
            let fingerprint = unit.join("fingerprint");
            if fingerprint.is_dir() {
                let outputs = entries(&unit.join("out"));
                units.push(Unit { package: file_name(&package), directory: unit, fingerprint, outputs });
            }
        }
    }
    units
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The files of one unit.
pub struct Unit {
    /// The name of its package.
    pub package: String,
    /// The directory that another build directory needs in order to reuse it.
    pub directory: PathBuf,
    /// The directory with which Cargo decides whether it is up to date.
    fingerprint: PathBuf,
    outputs: Vec<PathBuf>,
}

impl Unit {
    /// Whether other packages can depend on it: it is a library or belongs to a build script.
    pub fn is_dependency(&self) -> bool {
        let mut names = entries(&self.fingerprint).into_iter().map(|path| file_name(&path));
        names.any(|name| name.starts_with("lib-") || name.contains("build-script"))
    }

    /// Returns the variables that its code has read with `env!`, according to the compiler's dependency file.
    pub(super) fn compiled_variables(&self) -> BTreeMap<String, String> {
        let mut variables = BTreeMap::new();
        for line in self.dependency_file().lines() {
            if let Some(variable) = line.strip_prefix("# env-dep:")
                && let Some((name, value)) = variable.split_once('=')
            {
                variables.insert(name.to_owned(), value.replace(r"\\", r"\"));
            }
        }
        variables
    }

    /// Returns the files that the compiler has read, each absolute or relative to the workspace root.
    pub(super) fn sources(&self) -> Vec<PathBuf> {
        let text = self.dependency_file();
        let paths =
            text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.strip_suffix(':'));
        paths.map(|path| path.replace(r"\ ", " ").into()).collect()
    }

    fn dependency_file(&self) -> String {
        let files = self.outputs.iter().filter(|file| file.extension() == Some("d".as_ref()));
        files.filter_map(|file| fs::read_to_string(file).ok()).collect()
    }

    /// Returns Cargo's list of its inputs. Cargo dates that file to the start of the compilation.
    pub(super) fn list_of_inputs(&self) -> Option<PathBuf> {
        entries(&self.fingerprint).into_iter().find(|file| file_name(file).starts_with("dep-"))
    }

    /// Makes Cargo compile it again, and returns whether that is a change. Its outputs stay, because a running
    /// `cargo test` may be about to execute them.
    pub(super) fn invalidate(&self) -> bool {
        self.list_of_inputs().is_some_and(|list| fs::remove_file(list).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::files;

    #[test]
    fn units_of_a_configured_target_are_found() {
        let directory = tempfile::tempdir().unwrap();
        let build = directory.path();
        for file in [
            "x86_64-unknown-linux-gnu/debug/build/own/01/fingerprint/lib-own",
            "my-other-build/.rustc_info.json",
            "my-other-build/debug/build/other/02/fingerprint/lib-other",
            "lint/debug/build/other/03/fingerprint/lib-other",
        ] {
            files::write(&build.join(file), "").unwrap();
        }

        let units = Layout::of(build, Some(build)).units(DEV);

        assert_eq!(Vec::from_iter(units.iter().map(|unit| &unit.package)), ["own"]);
    }

    #[test]
    fn dependencies_have_all_their_files() {
        let directory = tempfile::tempdir().unwrap();
        let build = directory.path();
        let reusable = [
            "build/md-5/02/fingerprint/run-build-script-build-script-build",
            "build/md-5/02/out/table.rs",
            "build/md-5/03/fingerprint/lib-md5",
            "build/md-5/03/out/libmd5-03.rlib",
        ];
        let of_tests = ["build/md-5/05/fingerprint/test-lib-md5", "build/md-5/05/out/md5-05"];
        for file in reusable.iter().chain(&of_tests) {
            files::write(&build.join(DEV).join(file), "").unwrap();
        }

        let units = Layout::of(build, Some(build)).units(DEV);

        for file in reusable.iter().chain(&of_tests) {
            let path = build.join(DEV).join(file);
            let unit = units.iter().find(|unit| path.starts_with(&unit.directory)).expect(file);
            assert_eq!(unit.package, "md-5", "{file}");
            assert_eq!(unit.is_dependency(), reusable.contains(file), "{file}");
            assert_eq!(build_dir_of(&path), Some(build), "{file}");
        }
    }
}
