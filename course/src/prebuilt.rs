//! Seeds a new target directory with the crates that the workspace has already built.

use course_run::workspace::{Workspace, files};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;

/// The directory and package name of the crate that unifies the features of third-party dependencies.
pub const WORKSPACE_HACK: &str = "workspace-hack";

/// Copies the `dev` builds of third-party crates from the workspace's target directory to `target`, unless it
/// already has a `debug` directory.
///
/// This saves minutes of build time. Cargo still builds any crate that is missing or was built with different
/// settings. Files are copied rather than linked, so that a student's code cannot modify the workspace's
/// files through them.
pub fn fill(workspace: &Workspace, target: &Path) {
    fill_with(workspace, &workspace.root, target, is_third_party);
}

/// Like [`fill`], but also copies the build of simnet, for use by the subset of the workspace at `root`. It copies
/// no build of a lab, because that contains the solution.
pub fn fill_with_framework(workspace: &Workspace, root: &Path, target: &Path) {
    if target.join("debug").exists() {
        return;
    }
    for directory in ["simnet", WORKSPACE_HACK] {
        copy_modification_times(&workspace.root.join(directory), &root.join(directory));
    }
    fill_with(workspace, root, target, |package| is_third_party(package) || is_framework(package));
}

/// Like [`fill`], but also copies the builds of the workspace's own packages, for use by the unmodified copy of
/// the workspace at `root`.
pub fn fill_with_own_packages(workspace: &Workspace, root: &Path, target: &Path) {
    copy_modification_times(&workspace.root, root);
    fill_with(workspace, root, target, |_| true);
}

fn is_third_party(package: &toml::Value) -> bool {
    package.get("source").is_some()
}

fn is_framework(package: &toml::Value) -> bool {
    let name = package.get("name").and_then(toml::Value::as_str).unwrap_or_default();
    name.starts_with("simnet") || name == WORKSPACE_HACK
}

/// Gives each file in `copy` that equals its counterpart in `original` the same modification time, so that Cargo
/// rebuilds only what has changed.
fn copy_modification_times(original: &Path, copy: &Path) {
    for file in files::list_recursive(copy).unwrap_or_default() {
        let from = original.join(&file);
        let to = copy.join(&file);
        if fs::read(&from).ok() == fs::read(&to).ok() {
            // After an error the file keeps its newer time, which only causes a rebuild.
            let _ = copy_modification_time(&from, &to);
        }
    }
}

/// Copies the builds of the packages whose entry in the `Cargo.lock` of `root` matches `filter`.
fn fill_with(workspace: &Workspace, root: &Path, target: &Path, filter: fn(&toml::Value) -> bool) {
    let from = workspace.target().join("debug");
    let to = target.join("debug");
    if !from.is_dir() || to.exists() {
        return;
    }

    let lock = fs::read_to_string(root.join("Cargo.lock")).unwrap_or_default();
    if copy(&from, &to, &package_names(&lock, filter)).is_err() {
        // The copy is only an optimization, so discard it if it is incomplete.
        let _ = fs::remove_dir_all(&to);
    }
}

fn copy(from: &Path, to: &Path, packages: &BTreeSet<String>) -> io::Result<()> {
    // A crate's name may differ from its package's. The fingerprint directory records both.
    let mut crates = BTreeSet::new();
    for kind in [".fingerprint", "build"] {
        for entry in fs::read_dir(from.join(kind))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if !packages.contains(without_hash(&name)) {
                continue;
            }
            copy_dir(&entry.path(), &to.join(kind).join(&name))?;
            for file in fs::read_dir(entry.path())? {
                let file_name = file?.file_name();
                if let Some(crate_name) = file_name.to_string_lossy().strip_prefix("lib-") {
                    crates.insert(crate_name.to_owned());
                }
            }
        }
    }

    fs::create_dir_all(to.join("deps"))?;
    for entry in fs::read_dir(from.join("deps"))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let stem = without_hash(&name);
        let is_selected =
            crates.contains(stem) || stem.strip_prefix("lib").is_some_and(|stem| crates.contains(stem));
        // A file without an extension is the program of a crate's unit tests.
        if is_selected && entry.path().extension().is_some() {
            copy_file(&entry.path(), &to.join("deps").join(&name))?;
        }
    }
    Ok(())
}

/// Returns the names of the packages in a `Cargo.lock` that match `filter`.
fn package_names(lock: &str, filter: fn(&toml::Value) -> bool) -> BTreeSet<String> {
    let lock: toml::Table = lock.parse().unwrap_or_default();
    let packages = lock.get("package").and_then(toml::Value::as_array).into_iter().flatten();
    packages
        .filter(|package| filter(package))
        .filter_map(|package| package.get("name")?.as_str())
        .map(str::to_owned)
        .collect()
}

/// Strips the hash and extension from a file name: `serde-0123456789abcdef.d` becomes `serde`.
fn without_hash(name: &str) -> &str {
    name.rsplit_once('-').map_or(name, |(name, _)| name)
}

/// Recursively copies a directory, preserving modification times.
pub fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_dir(&entry.path(), &to)?;
        } else {
            copy_file(&entry.path(), &to)?;
        }
    }
    Ok(())
}

/// Copies a file and its modification time, because Cargo rebuilds output that is older than its inputs.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    fs::copy(from, to)?;
    copy_modification_time(from, to)
}

fn copy_modification_time(from: &Path, to: &Path) -> io::Result<()> {
    File::open(to)?.set_modified(fs::metadata(from)?.modified()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_third_party_crates_are_copied() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        let write = |path: &str| {
            let path = root.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, "x").unwrap();
        };
        fs::write(
            root.join("Cargo.lock"),
            "version = 4\n\n[[package]]\nname = \"lab-a\"\nversion = \"1.0.0\"\n\n[[package]]\nname = \"md-5\"\nversion = \"1.0.0\"\nsource = \"registry\"\n",
        )
        .unwrap();
        let third_party_files = [
            ".fingerprint/md-5-0123/lib-md5",
            "build/md-5-4567/out/x.rs",
            "deps/libmd5-0123.rlib",
            "deps/md5-0123.d",
        ];
        let workspace_files = [".fingerprint/lab-a-0123/lib-a", "deps/liba-0123.rlib", "deps/a-0123.d", "a"];
        for path in third_party_files.iter().chain(&workspace_files) {
            write(&format!("target/debug/{path}"));
        }
        let workspace = Workspace { root: root.to_owned() };
        fill(&workspace, &root.join("new"));
        for path in third_party_files {
            let time = |folder: &str| fs::metadata(root.join(folder).join(path)).unwrap().modified().unwrap();
            assert_eq!(time("new/debug"), time("target/debug"), "{path}");
        }
        for path in workspace_files {
            assert!(!root.join("new/debug").join(path).exists(), "{path}");
        }
        // An existing target directory is not modified.
        fs::remove_file(root.join("new/debug/deps/md5-0123.d")).unwrap();
        fill(&workspace, &root.join("new"));
        assert!(!root.join("new/debug/deps/md5-0123.d").exists());
    }

    #[test]
    fn framework_is_copied_without_the_labs_and_stays_fresh_only_if_it_is_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        let original = folder.path().join("course");
        let starter = folder.path().join("starter");
        let lock = "[[package]]\nname = \"lab-a\"\n\n[[package]]\nname = \"simnet\"\n";
        for build in [".fingerprint/simnet-01/lib-simnet", ".fingerprint/lab-a-01/lib-a", "build/x-01/output"]
        {
            files::write(&original.join("target/debug").join(build), b"").unwrap();
        }
        for library in ["libsimnet-01.rlib", "liba-01.rlib"] {
            files::write(&original.join("target/debug/deps").join(library), b"").unwrap();
        }
        for (source, copied) in [("simnet/same.rs", "old"), ("simnet/changed.rs", "new")] {
            files::write(&original.join(source), b"old").unwrap();
            File::open(original.join(source)).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
            files::write(&starter.join(source), copied.as_bytes()).unwrap();
        }
        files::write(&starter.join("Cargo.lock"), lock.as_bytes()).unwrap();

        fill_with_framework(&Workspace { root: original }, &starter, &starter.join("target"));

        let copied = files::list_recursive(&starter.join("target/debug")).unwrap();
        assert_eq!(copied, [".fingerprint/simnet-01/lib-simnet", "deps/libsimnet-01.rlib"]);
        let modified = |source: &str| fs::metadata(starter.join(source)).unwrap().modified().unwrap();
        assert_eq!(modified("simnet/same.rs"), std::time::UNIX_EPOCH);
        assert_ne!(modified("simnet/changed.rs"), std::time::UNIX_EPOCH);
    }
}
