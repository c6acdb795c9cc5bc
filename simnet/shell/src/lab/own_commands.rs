//! Functions for the commands that only one lab has.

use anyhow::Context;
use std::hash::{BuildHasher, RandomState};

/// Runs a program to its end, on one thread: that is faster than several for a program that waits for messages most of the time.
///
/// # Errors
/// When the system has no room for a runtime, or the program fails.
pub fn block_on<T>(program: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.context("could not start")?;
    let done = runtime.block_on(program);
    // Tasks that still block, such as a read of standard input, are not waited for.
    runtime.shutdown_background();
    done
}

/// A different number each time, which no other program can guess: for the seed, the id or the secret of a real node.
#[allow(clippy::disallowed_methods, reason = "this is the shell, outside of every protocol")]
pub fn fresh_seed() -> u64 {
    RandomState::new().hash_one(std::process::id())
}
