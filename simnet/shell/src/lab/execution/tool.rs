//! The relation between this process and the `course` tool, if the tool has started it.

/// The environment variable in which the `course` tool passes its process ID to this binary.
const TOOL_PID_VAR: &str = "COURSE_TOOL";

/// Returns whether the `course` tool has started this process.
pub(crate) fn is_run_by_tool() -> bool {
    std::env::var_os(TOOL_PID_VAR).is_some()
}

/// Asks the kernel to terminate this process when the `course` tool dies, even from SIGKILL. Otherwise the
/// nodes would keep running until the experiment ends.
pub(crate) fn exit_when_tool_dies() {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Signal, getppid, set_parent_process_death_signal};
        let tool = std::env::var(TOOL_PID_VAR).ok().and_then(|tool| tool.parse().ok());
        // To enter a network namespace, this binary starts a second copy of itself. That copy is not a child
        // of the tool, and exits with the first copy instead.
        if tool.is_some() && tool == getppid().map(|parent| parent.as_raw_nonzero().get()) {
            let _ = set_parent_process_death_signal(Some(Signal::TERM));
        }
    }
}
