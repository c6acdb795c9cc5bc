//! Describes how an old kernel or a restricted container weakens the sandbox.
//!
//! The sandbox makes the same system calls on every kernel. The newest features that it uses are the count of
//! out-of-memory kills (Linux 4.13), ambient capabilities (4.3) and `/proc/self/setgroups` (3.19).

use super::confine::{Isolation, RUN_AS_ROOT};
use std::fs;
use std::path::Path;

/// The major and minor number of a release of Linux.
type Release = (u32, u32);

/// The oldest release that grading supports.
const OLDEST_SUPPORTED: Release = (4, 14);

/// The first release that applies `RLIMIT_NPROC` to each user namespace separately.
const SEPARATE_PROCESS_LIMITS: Release = (5, 14);

/// Returns a warning for each way in which this machine weakens the sandbox. Submissions are built in `folder`.
pub fn warnings(isolation: Isolation, folder: &Path) -> Vec<String> {
    let mut warnings = release_warnings(&release(), super::confine::is_root());
    if isolation == Isolation::Container {
        warnings.push(
            "namespaces are unavailable, so only this container isolates the submissions, and they can use its network"
                .to_owned(),
        );
        if forbids_devices(folder) {
            warnings.push(format!(
                "{} allows no devices, so tests get empty files in place of /dev/null and /dev/urandom",
                folder.display()
            ));
        }
    }
    warnings
}

/// Whether submissions that are graded at the same time would share one limit on threads, so that one could make another
/// fail.
pub fn shares_thread_limit() -> bool {
    parse(&release()).is_some_and(|release| has_shared_limit(release, super::confine::is_root()))
}

fn has_shared_limit(release: Release, is_root: bool) -> bool {
    // Root gives each job a user of its own, and so a limit of its own.
    release < SEPARATE_PROCESS_LIMITS && !is_root
}

fn release() -> String {
    fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim().to_owned()
}

fn release_warnings(text: &str, is_root: bool) -> Vec<String> {
    let Some(release) = parse(text) else {
        return vec![
            "the kernel's version is unknown, so the sandbox may be weaker than SECURITY.md states"
                .to_owned(),
        ];
    };
    let mut warnings = Vec::new();
    if release < OLDEST_SUPPORTED {
        warnings.push(format!(
            "Linux {text} is older than 4.14, so a test that fails because the machine is out of memory may cost points"
        ));
    }
    if has_shared_limit(release, is_root) {
        warnings.push(format!(
            "on Linux {text}, all of your processes share the limit on threads with the submissions, so `grade` takes one at a time; next: {RUN_AS_ROOT}, or grade on Linux 5.14 or later"
        ));
    }
    warnings
}

/// Parses a text such as `4.14.355-275.amzn2.x86_64`.
fn parse(text: &str) -> Option<Release> {
    let mut numbers = text.split(|character: char| !character.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(target_os = "linux")]
fn forbids_devices(folder: &Path) -> bool {
    use rustix::fs::{StatVfsMountFlags, statvfs};
    statvfs(folder).is_ok_and(|disk| disk.f_flag.contains(StatVfsMountFlags::NODEV))
}

#[cfg(not(target_os = "linux"))]
fn forbids_devices(_: &Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_weaker_sandbox_gets_a_warning() {
        for (release, is_root, expected) in [
            ("4.14.355-275.amzn2.x86_64", true, None),
            ("4.14.355-275.amzn2.x86_64", false, Some("limit on threads")),
            ("5.4.0", false, Some("limit on threads")),
            ("5.14-rc1", false, None),
            ("4.4.0", true, Some("older than 4.14")),
            ("", true, Some("unknown")),
        ] {
            let warnings = release_warnings(release, is_root);
            assert_eq!(warnings.len(), usize::from(expected.is_some()), "{release}: {warnings:?}");
            assert!(warnings.concat().contains(expected.unwrap_or_default()), "{release}: {warnings:?}");
        }
    }
}
