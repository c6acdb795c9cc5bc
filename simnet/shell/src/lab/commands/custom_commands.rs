//! Helpers for lab-specific commands.

use anyhow::Context;
use std::hash::{BuildHasher, RandomState};

/// Runs `program` to completion on a single-threaded tokio runtime, which is faster than a multi-threaded one
/// for a program that mostly waits for messages.
///
/// # Errors
/// Fails if the runtime cannot be created or `program` fails.
pub fn block_on<T>(program: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.context("cannot create the tokio runtime")?;
    let done = runtime.block_on(program);
    // Do not wait for blocking tasks, such as a read from stdin, because they may never finish.
    runtime.shutdown_background();
    done
}

/// Returns an unpredictable random number, for use as the seed, ID or secret of a real node.
#[allow(clippy::disallowed_methods, reason = "only protocol code must be deterministic")]
pub fn fresh_seed() -> u64 {
    RandomState::new().hash_one(std::process::id())
}
