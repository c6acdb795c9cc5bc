//! Detects that the host at the other end of a TCP connection is gone, without closing the connection of a live peer
//! that merely does not read.
//!
//! No socket option of Linux does both. Keepalive stops while data is unacknowledged, and `TCP_USER_TIMEOUT` also
//! closes a connection whose receiver leaves its buffers full. So this module enables keepalive, and reads the number of
//! unanswered retransmissions and probes from `/proc/net/tcp`, as `netstat --timers` does. Without that file, only
//! keepalive applies.

use socket2::{SockRef, TcpKeepalive};
use std::collections::BTreeMap;
use std::future::pending;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

/// A host is dead once it has answered nothing for this long. Retransmission timeouts double, so after an outage of
/// 20 s, the next attempt can take another 20 s.
const DEAD_AFTER: Duration = Duration::from_secs(45);
/// The interval between keepalive probes, and between two checks of a connection.
const INTERVAL: Duration = Duration::from_secs(5);
/// The number of keepalive probes that fit into [`DEAD_AFTER`].
const KEEPALIVE_PROBES: u32 = 8;
/// The probes of a full connection are up to 2 minutes apart, so a few lost ones do not show that the host is dead.
const MIN_UNANSWERED_PACKETS: u32 = 3;
/// How long all connections share one reading of the kernel's tables.
const MAX_SNAPSHOT_AGE: Duration = Duration::from_secs(1);

/// Watches the host at the other end of `stream`. Within 60 s after that host has stopped answering, either the stream
/// fails, or the returned future completes and the caller should drop the stream.
///
/// A connection survives an outage of 20 s, and a peer that does not read for any length of time. If the host of such a
/// peer dies, that can take 6 minutes to detect, because TCP probes a full connection rarely.
pub fn dead_host(stream: &TcpStream) -> impl Future<Output = ()> + Send + use<> {
    let is_remote = stream.peer_addr().is_ok_and(|peer| !peer.ip().to_canonical().is_loopback());
    let mut watched_inode = None;
    if is_remote {
        let keepalive = TcpKeepalive::new().with_time(INTERVAL).with_interval(INTERVAL);
        // This fails only if the connection is already broken, which the next read reports.
        let _ = SockRef::from(stream).set_tcp_keepalive(&keepalive.with_retries(KEEPALIVE_PROBES));
        watched_inode = inode_of(stream);
    }

    async move {
        let Some(inode) = watched_inode else { return pending().await };
        let mut outage = Outage::default();
        while !outage.is_fatal() {
            sleep(INTERVAL).await;
            outage.record(unanswered_packets(inode));
        }
    }
}

/// The period in which a host has answered nothing.
#[derive(Default)]
struct Outage {
    length: Duration,
    unanswered_packets: u32,
}

impl Outage {
    /// Records the kernel's count after another [`INTERVAL`]. Every answer resets that count.
    fn record(&mut self, unanswered_packets: u32) {
        if self.unanswered_packets > 0 && unanswered_packets >= self.unanswered_packets {
            self.length += INTERVAL;
        } else {
            self.length = Duration::ZERO;
        }
        self.unanswered_packets = unanswered_packets;
    }

    fn is_fatal(&self) -> bool {
        self.length >= DEAD_AFTER && self.unanswered_packets >= MIN_UNANSWERED_PACKETS
    }
}

#[cfg(target_os = "linux")]
fn inode_of(stream: &TcpStream) -> Option<u64> {
    Some(rustix::fs::fstat(stream).ok()?.st_ino)
}

#[cfg(not(target_os = "linux"))]
fn inode_of(_: &TcpStream) -> Option<u64> {
    None
}

/// One reading of the kernel's tables of TCP sockets.
struct Snapshot {
    read_at: Instant,
    unanswered_by_inode: BTreeMap<u64, u32>,
}

impl Snapshot {
    fn read() -> Self {
        let mut unanswered_by_inode = BTreeMap::new();
        for path in ["/proc/net/tcp", "/proc/net/tcp6"] {
            let table = std::fs::read_to_string(path).unwrap_or_default();
            unanswered_by_inode.extend(table.lines().filter_map(parse_row));
        }
        Snapshot { read_at: Instant::now(), unanswered_by_inode }
    }
}

/// Returns how many retransmissions and probes the socket `inode` has sent since its peer's last answer.
fn unanswered_packets(inode: u64) -> u32 {
    static LATEST: Mutex<Option<Snapshot>> = Mutex::new(None);
    let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    latest.take_if(|snapshot| snapshot.read_at.elapsed() > MAX_SNAPSHOT_AGE);
    let snapshot = latest.get_or_insert_with(Snapshot::read);
    snapshot.unanswered_by_inode.get(&inode).copied().unwrap_or(0)
}

/// Returns the inode and the number of unanswered packets in a row of `/proc/net/tcp`.
fn parse_row(row: &str) -> Option<(u64, u32)> {
    let columns: Vec<&str> = row.split_whitespace().collect();
    let [_slot, _local, _remote, _state, _queues, _timer, retransmissions, _user, probes, inode, ..] =
        columns[..]
    else {
        return None;
    };
    let retransmissions = u32::from_str_radix(retransmissions, 16).ok()?;
    let probes: u32 = probes.parse().ok()?;
    Some((inode.parse().ok()?, retransmissions + probes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second at which the host counts as dead, given the kernel's count at each check.
    fn dead_at(counts: &[u32]) -> Option<u64> {
        let mut outage = Outage::default();
        for (check, count) in (1..).zip(counts) {
            outage.record(*count);
            if outage.is_fatal() {
                return Some(check * INTERVAL.as_secs());
            }
        }
        None
    }

    #[test]
    fn only_a_long_outage_is_fatal() {
        assert_eq!(dead_at(&[4, 5, 6, 6, 6, 7, 7, 7, 7, 7, 8]), Some(50));
        assert_eq!(
            dead_at(&[4, 5, 6, 6, 6, 4, 5, 6, 6, 6, 0]),
            None,
            "two outages with an answer between them"
        );
        assert_eq!(dead_at(&[1; 24]), None, "one lost probe of a full connection");
    }

    #[test]
    fn retransmissions_and_probes_are_added() {
        let row = "1: 0100090A:1C21 0200090A:C350 01 00000064:00000000 01:00000A00 0000000A 1000 2 4711 2";
        assert_eq!(parse_row(row), Some((4711, 12)));
    }
}
