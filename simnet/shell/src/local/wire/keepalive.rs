//! Detects dead TCP connections.
//!
//! By default, TCP doubles its retransmission timeout for up to 15 minutes, and never probes an idle
//! connection. After an outage, a connection would therefore stay silent for about as long as the outage
//! lasted. The socket options in this module end such a connection early, so that the sender opens a new one.
//! They need no cooperation from the peer, and do not change the bytes on the connection.

use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::time::Duration;
use tokio::net::TcpStream;

/// A connection is closed when the peer's host has acknowledged nothing for this long. Retransmission
/// timeouts double, so a connection that survives an outage resumes within half of this time.
pub(crate) const DEAD_AFTER: Duration = Duration::from_secs(10);
/// The number of unanswered keepalive probes, 1 s apart, that precede the closing of an idle connection.
const PROBES: u32 = 6;

/// Makes reads and writes on `stream` fail with [`io::ErrorKind::TimedOut`] after [`DEAD_AFTER`].
///
/// On macOS, keepalive covers every case, because it also applies while data is unacknowledged. Linux probes
/// only idle connections, and needs `TCP_USER_TIMEOUT` (RFC 5482) for the others. That option also closes a
/// connection whose receiver is alive, but has left its buffers full for the same time.
pub(super) fn detect_dead_peer(stream: &TcpStream) -> io::Result<()> {
    let socket = SockRef::from(stream);
    let interval = Duration::from_secs(1);
    let keepalive = TcpKeepalive::new().with_time(DEAD_AFTER - interval * PROBES);
    socket.set_tcp_keepalive(&keepalive.with_interval(interval).with_retries(PROBES))?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(DEAD_AFTER))?;
    Ok(())
}
