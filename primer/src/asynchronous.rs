//! The exercises of `async.md`.

use crate::shop::{UnknownItem, price};
use std::time::Duration;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;

/// Looks up the [`price`] of each item, one after the other, and returns the sum. Stops at the first error, and
/// returns it.
pub async fn total(items: &[&str]) -> Result<u32, UnknownItem> {
    // solution: begin — Chapter async: add up prices
    let mut sum = 0;
    for item in items {
        sum += price(item).await?;
    }
    Ok(sum)
    // solution: end
}

/// Returns the same result as [`total`], but looks up all prices at the same time, each in a task of its own.
pub async fn total_concurrently(items: Vec<String>) -> Result<u32, UnknownItem> {
    let mut handles: Vec<JoinHandle<Result<u32, UnknownItem>>> = Vec::new();
    // solution: begin — Chapter async: look up prices concurrently
    for item in items {
        handles.push(tokio::spawn(async move { price(&item).await }));
    }
    let mut sum = 0;
    for handle in handles {
        sum += handle.await.expect("`price` should not panic")?;
    }
    Ok(sum)
    // solution: end
}

/// The outcome of a lookup with a time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quote {
    /// The shop answered in time with this price.
    Price(u32),
    /// The shop answered in time that it does not sell the item.
    Unknown,
    /// The shop did not answer in time.
    TimedOut,
}

/// Looks up the [`price`] of `item`, and waits at most `limit` for the answer.
pub async fn quote(item: &str, limit: Duration) -> Quote {
    // solution: begin — Chapter async: limit the wait for a price
    match timeout(limit, price(item)).await {
        Ok(Ok(amount)) => Quote::Price(amount),
        Ok(Err(UnknownItem)) => Quote::Unknown,
        Err(_) => Quote::TimedOut,
    }
    // solution: end
}

/// Returns `compress(file)` for each file, in order. `compress` blocks, so it must not run on the thread that runs
/// the async tasks.
pub async fn compress_all(files: Vec<Vec<u8>>, compress: fn(Vec<u8>) -> Vec<u8>) -> Vec<Vec<u8>> {
    // solution: begin — Chapter async: call a function that blocks
    let mut compressed = Vec::new();
    for file in files {
        let handle = spawn_blocking(move || compress(file));
        compressed.push(handle.await.expect("`compress` should not panic"));
    }
    compressed
    // solution: end
}
