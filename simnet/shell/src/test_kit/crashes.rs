//! Ends a test's wait as soon as one of its programs has **crashed**: it has ended at a `todo!`, or its main thread has
//! panicked. Its peers would otherwise wait for it until their timeouts.

use super::program::Transcript;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

/// The start of the panic message of `todo!("…")`, by which `cargo course` recognizes an unsolved task.
const TODO_PREFIX: &str = "not yet implemented: ";

thread_local! {
    /// The programs that this test has started. Each test has its own thread.
    static PROGRAMS: RefCell<Vec<Weak<Transcript>>> = const { RefCell::new(Vec::new()) };
    /// The files to which its other children write their standard error.
    static LOGS: RefCell<BTreeSet<PathBuf>> = const { RefCell::new(BTreeSet::new()) };
}

/// Watches a program until the test drops it.
pub(super) fn watch(program: &Arc<Transcript>) {
    PROGRAMS.with_borrow_mut(|programs| programs.push(Arc::downgrade(program)));
}

/// Makes [`fail_after_crash`] also look at the file `log`, which has the standard error of a child. Any `todo!` in it
/// counts, because a lab's program exits at the first one.
pub fn watch_log(log: &Path) {
    LOGS.with_borrow_mut(|logs| logs.insert(log.to_owned()));
}

/// Fails the test if a program that this thread has started has crashed. Every wait of this module calls it.
///
/// # Panics
/// Panics with that program's `todo!` or panic.
#[track_caller]
pub fn fail_after_crash() {
    fail_after_crash_beside(None);
}

/// Like [`fail_after_crash`], but ignores the `awaited` program, whose end the caller notices anyway.
#[track_caller]
pub(super) fn fail_after_crash_beside(awaited: Option<&Arc<Transcript>>) {
    // A destructor may wait for a child while the test is already failing.
    if std::thread::panicking() {
        return;
    }
    for program in PROGRAMS.with_borrow(Vec::clone).iter().filter_map(Weak::upgrade) {
        let is_awaited = awaited.is_some_and(|awaited| Arc::ptr_eq(awaited, &program));
        if let Some(crash) = program.crash.get()
            && !is_awaited
        {
            panic!("{crash}");
        }
    }
    for log in LOGS.with_borrow(BTreeSet::clone) {
        let stderr = std::fs::read_to_string(&log).unwrap_or_default();
        if let Some(crash) = describe(&format!("the writer of {}", log.display()), &stderr) {
            panic!("{crash}");
        }
    }
}

/// Returns the test's failure message if the `stderr` of `program` shows a crash.
pub(super) fn describe(program: &str, stderr: &str) -> Option<String> {
    if let Some(start) = stderr.find(TODO_PREFIX) {
        return stderr[start..].lines().next().map(str::to_owned);
    }
    let panic = stderr[stderr.find("thread 'main'")?..].trim_end();
    Some(format!("a program has crashed\n  expected: {program} keeps running\n  got: {panic}"))
}
