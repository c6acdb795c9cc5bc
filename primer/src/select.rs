//! The exercises of `select.md`.

use crate::shop::{UnknownItem, price};
use futures_util::future::select_all;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use tokio::time::sleep;

/// An action of the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// The user pressed this key.
    Key(char),
    /// The user scrolled by this many lines.
    Scroll(i32),
}

/// Waits for the next value on either channel, and returns it. If one channel is closed, this still waits for the
/// other. Returns `None` if both are closed.
pub async fn next_input(keys: &mut Receiver<char>, scrolls: &mut Receiver<i32>) -> Option<Input> {
    // solution: begin — Chapter select: wait for two channels
    tokio::select! {
        Some(key) = keys.recv() => Some(Input::Key(key)),
        Some(lines) = scrolls.recv() => Some(Input::Scroll(lines)),
        else => None,
    }
    // solution: end
}

/// Waits for the next job, and returns its number. If both channels have a job, the urgent one is taken. While
/// `is_busy` is true, routine jobs stay in their channel. Returns `None` if no job can be taken any more, because
/// the channels that count are closed.
pub async fn next_job(urgent: &mut Receiver<u32>, routine: &mut Receiver<u32>, is_busy: bool) -> Option<u32> {
    // solution: begin — Chapter select: prefer urgent jobs
    tokio::select! {
        biased;
        Some(job) = urgent.recv() => Some(job),
        Some(job) = routine.recv(), if !is_busy => Some(job),
        else => None,
    }
    // solution: end
}

/// Returns the [`price`] of `item`. While it waits, it pushes a `.` onto `progress` each time that `interval` has
/// passed.
pub async fn price_with_progress(
    item: &str,
    interval: Duration,
    progress: &mut String,
) -> Result<u32, UnknownItem> {
    // solution: begin — Chapter select: show progress without cancelling
    let mut lookup = pin!(price(item));
    loop {
        tokio::select! {
            result = &mut lookup => return result,
            () = sleep(interval) => progress.push('.'),
        }
    }
    // solution: end
}

/// Looks up the [`price`] of all items at the same time, and returns the first price that arrives. Errors are
/// ignored. Returns `None` if no lookup succeeds, or if there are no items.
pub async fn first_price(items: &[&str]) -> Option<u32> {
    // solution: begin — Chapter select: wait for the first of many
    let mut lookups: Vec<_> = items.iter().map(|item| Box::pin(price(item))).collect();
    while !lookups.is_empty() {
        let (result, _, others) = select_all(lookups).await;
        if let Ok(amount) = result {
            return Some(amount);
        }
        lookups = others;
    }
    None
    // solution: end
}
