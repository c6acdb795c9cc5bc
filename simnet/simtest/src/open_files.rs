//! Makes room for the pipes of the nodes' programs. A terminal on macOS allows 256 open files, which suffices for only 35.

/// The descriptors that this process has for one running program: its three streams, its log and its guard.
const FILES_PER_NODE: u64 = 7;

/// The descriptors that a test needs apart from those.
const OTHER_FILES: u64 = 32;

/// The limit that leaves room for the largest cluster, or for several tests that run in one process at once.
const AMPLE_FILES: u64 = 4_096;

/// Raises the soft limit on open files. Fails if it is still too low for `nodes` programs, which must not be blamed
/// for that.
pub(crate) fn make_room_for(nodes: usize) -> Result<(), String> {
    let limit = rlimit::increase_nofile_limit(AMPLE_FILES)
        .map_err(|error| format!("could not raise the limit on open files: {error}"))?;

    let needed = OTHER_FILES + FILES_PER_NODE * nodes as u64;
    if limit < needed {
        return Err(format!(
            "{nodes} nodes need {needed} open files, but the limit is {limit}; next: use fewer nodes, or raise the hard limit (ulimit -Hn)"
        ));
    }
    Ok(())
}
