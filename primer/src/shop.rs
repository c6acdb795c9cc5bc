//! A slow service for the chapters on async code. Provided code.

use std::time::Duration;
use tokio::time::sleep;

/// The error for an item that the shop does not sell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownItem;

/// Looks up the price of `item`.
///
/// | item | result | takes |
/// |---|---|---|
/// | `"tea"` | `Ok(3)` | 100 ms |
/// | `"cake"` | `Ok(5)` | 250 ms |
/// | any other | `Err(UnknownItem)` | 50 ms |
pub async fn price(item: &str) -> Result<u32, UnknownItem> {
    let (result, delay_ms) = match item {
        "tea" => (Ok(3), 100),
        "cake" => (Ok(5), 250),
        _ => (Err(UnknownItem), 50),
    };
    sleep(Duration::from_millis(delay_ms)).await;
    result
}
