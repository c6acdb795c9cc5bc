//! Watches the free space of a member's disk, and tells the member when it is nearly full. Provided code.

use simnet::local::disk_space::{is_nearly_full, keep_reserve};
use simnet::text::warn;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::mpsc;

/// The time between two checks. It is short, because clients can write several megabytes in it.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// While the disk is full, the member is notified again after this many checks, and then compacts its log.
const CHECKS_PER_REMINDER: u32 = 40;

/// Sends `report(is_full)` to `member` whenever the state of the disk that holds `directory` changes, until
/// the member stops. Every `CHECKS_PER_REMINDER` checks, it also repeats the report of a full disk, and
/// calls [`keep_reserve`].
pub async fn watch<M>(directory: PathBuf, member: mpsc::Sender<M>, report: fn(bool) -> M) {
    watch_with_advice(directory, member, report, "free some space, or delete data from the service").await;
}

/// Like [`watch`], with the `advice` that the operator gets for a full disk.
pub(crate) async fn watch_with_advice<M>(
    directory: PathBuf,
    member: mpsc::Sender<M>,
    report: fn(bool) -> M,
    advice: &str,
) {
    let mut was_full = false;
    for check in (0..CHECKS_PER_REMINDER).cycle() {
        let is_full = is_nearly_full(&directory);
        let has_changed = is_full != was_full;
        let is_reminder_due = check == 0;
        if has_changed {
            let state = match is_full {
                true => &format!("the disk is nearly full; next: {advice}"),
                false => "the disk has free space again",
            };
            warn(format_args!("{}: {state}", directory.display()));
        }
        if has_changed || (is_full && is_reminder_due) {
            let sent = member.send(report(is_full)).await;
            if sent.is_err() {
                return;
            }
        }
        if is_reminder_due {
            // Ignore errors: the member works without a reserve, and the next attempt follows soon.
            let _ = keep_reserve(&directory);
        }
        was_full = is_full;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
