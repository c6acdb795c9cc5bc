//! The files of a test: the nodes' logs, the history, the traces, the plots and the page.

use crate::options::{Options, flag_name};
use simnet::text;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

pub(crate) const HISTORY: &str = "history.txt";
pub(crate) const TRACE: &str = "trace.jsonl";
pub(crate) const DRAWN_TRACE: &str = "diagram.jsonl";
pub(crate) const SHRUNK_TRACE: &str = "shrunk.jsonl";
pub(crate) const EDN_HISTORY: &str = "history.edn";
pub(crate) const PAGE: &str = "run.html";
/// A copy of the page, which exists only after a violation.
pub(crate) const FAILURE_PAGE: &str = "failure.html";
pub(crate) const LATENCY_PLOT: &str = "latency.svg";
pub(crate) const STABLE_LATENCY_PLOT: &str = "stable-latency.svg";
pub(crate) const THROUGHPUT_PLOT: &str = "throughput.svg";
pub(crate) const MESSAGES_PLOT: &str = "messages.svg";
const FILES: [&str; 11] = [
    HISTORY,
    EDN_HISTORY,
    TRACE,
    SHRUNK_TRACE,
    DRAWN_TRACE,
    PAGE,
    FAILURE_PAGE,
    LATENCY_PLOT,
    STABLE_LATENCY_PLOT,
    THROUGHPUT_PLOT,
    MESSAGES_PLOT,
];
/// The link in the store that leads to the directory of the last run.
const LATEST: &str = "latest";

/// Returns the directory for this workload's files, if the test keeps any. Each seed replaces them.
pub(crate) fn directory(options: &Options) -> Option<PathBuf> {
    Some(options.store.as_ref()?.join(relative_directory(options)))
}

fn relative_directory(options: &Options) -> PathBuf {
    Path::new("simtest").join(flag_name(&options.workload))
}

/// Points the link `latest` at this workload's directory. A failure is only a warning.
pub(crate) fn link_latest(options: &Options) {
    let Some(store) = &options.store else { return };
    let link = store.join(LATEST);
    if let Err(error) = replace_link(&link, &relative_directory(options)) {
        text::warn(format_args!("warning: could not create the link {}: {error}", link.display()));
    }
}

/// Creates or replaces a symbolic link in one step, because several tests may share a store.
fn replace_link(link: &Path, target: &Path) -> io::Result<()> {
    static CREATED: AtomicU64 = AtomicU64::new(0);
    if link.symlink_metadata().is_ok_and(|existing| !existing.is_symlink()) {
        return Err(io::Error::other("a file or directory has that name; move it away"));
    }
    let number = CREATED.fetch_add(1, Ordering::Relaxed);
    let temporary = link.with_file_name(format!(".{LATEST}-{}-{number}", std::process::id()));
    std::os::unix::fs::symlink(target, &temporary)?;
    fs::rename(&temporary, link)
}

pub(crate) fn log_file(directory: &Path, node: &str) -> PathBuf {
    directory.join("node-logs").join(format!("{node}.log"))
}

/// Creates `directory`, and removes the files of an earlier run from it.
pub(crate) fn reset(directory: &Path) -> io::Result<()> {
    let logs = directory.join("node-logs");
    fs::create_dir_all(&logs)?;
    let old_logs = fs::read_dir(logs)?.flatten().map(|entry| entry.path());
    let old_logs = old_logs.filter(|path| path.extension().is_some_and(|extension| extension == "log"));
    for path in old_logs.chain(FILES.map(|name| directory.join(name))) {
        if let Err(error) = fs::remove_file(path)
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(error);
        }
    }
    Ok(())
}

/// Writes a file, and returns whether that worked. A failure is only a warning, because the verdict stands.
pub(crate) fn write(path: &Path, contents: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> bool {
    let written = text::write(path, |to| contents(to));
    if let Err(error) = &written {
        text::warn(format_args!("warning: could not write {}: {error}", path.display()));
    }
    written.is_ok()
}
