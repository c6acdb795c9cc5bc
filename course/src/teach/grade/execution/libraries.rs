//! Finds the shared libraries of a program, because a sandbox has no other system files.

use crate::teach::grade::isolation::confine::Mount;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the paths at which the dynamic loader finds itself and the libraries of `program`.
pub fn of(program: &Path) -> Result<BTreeSet<PathBuf>> {
    // `ldd` runs the dynamic loader, but not the student's program.
    let output = Command::new("ldd")
        .env("LC_ALL", "C")
        .arg(program)
        .output()
        .context("cannot run `ldd`; next: install the C library's tools (libc-bin on Debian)")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    let is_static = errors.contains("dynamic executable") || errors.contains("dynamic program");
    ensure!(output.status.success() || is_static, "`ldd` failed with {}: {errors}", output.status);

    let listing = String::from_utf8_lossy(&output.stdout);
    Ok(listing.lines().filter_map(path_in).filter(|path| path.exists()).collect())
}

/// Returns the path in a line such as `libm.so.6 => /lib/libm.so.6 (0x1000)` or `/lib/ld.so (0x2000)`.
fn path_in(line: &str) -> Option<PathBuf> {
    let (library, _address) = line.rsplit_once(" (")?;
    // If the program names its loader by another path than `ldd` uses, that path comes first.
    let path = library.split(" => ").map(str::trim).find(|path| path.starts_with('/'))?;
    Some(path.into())
}

/// Returns mounts that make the libraries at these `paths` visible there.
pub fn mounts(paths: BTreeSet<PathBuf>) -> Result<Vec<Mount>> {
    let mut mounts = Vec::new();
    for to in paths {
        let from = to.canonicalize().with_context(|| format!("cannot read {}", to.display()))?;
        mounts.push(Mount { from, to, writable: false });
    }
    Ok(mounts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_may_have_spaces() {
        for (line, path) in [
            ("\tlibm.so.6 => /my tools/libm.so.6 (0x10)", Some("/my tools/libm.so.6")),
            ("\t/lib64/ld.so (0x10)", Some("/lib64/ld.so")),
            ("\tlinux-vdso.so.1 (0x10)", None),
        ] {
            assert_eq!(path_in(line), path.map(PathBuf::from), "{line}");
        }
    }
}
