//! Records the hosts on which this program's relays have given up, and reports each outage once. Provided code.

use simnet::text::warn;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use tokio::time::Instant;

/// When each host was last reported.
static REPORTED_AT: Mutex<BTreeMap<IpAddr, Instant>> = Mutex::new(BTreeMap::new());

/// Reports the loss of a connection to `host`, unless the host has been reported since that connection was opened.
pub(super) fn report(host: IpAddr, opened_at: Instant) {
    let mut reported_at = REPORTED_AT.lock().unwrap_or_else(PoisonError::into_inner);
    if reported_at.get(&host).is_some_and(|at| *at >= opened_at) {
        return;
    }
    reported_at.insert(host, Instant::now());
    drop(reported_at);
    warn(format_args!(
        "gave up on the host {host} and closed its connection, because it no longer answers; messages may be lost"
    ));
}

/// If a relay of this program has given up on a host, returns a clause that says so. The host may have returned since.
pub fn dead_host_note() -> Option<String> {
    let reported_at = REPORTED_AT.lock().unwrap_or_else(PoisonError::into_inner);
    let (host, _) = reported_at.iter().max_by_key(|(_, at)| **at)?;
    Some(format!("a connection to {host} was lost earlier, while that host was unreachable"))
}

/// Returns `advice` for an error about missing messages, followed by the [`dead_host_note`] if there is one.
pub fn with_dead_host_note(advice: &str) -> String {
    match dead_host_note() {
        Some(note) => format!("{advice} ({note})"),
        None => advice.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn note_follows_the_usual_advice() {
        report(IpAddr::from([127, 0, 0, 1]), Instant::now());

        let advice = with_dead_host_note("is it running?");

        assert!(advice.starts_with("is it running? (a connection to "), "{advice}");
    }
}
