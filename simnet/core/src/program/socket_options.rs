//! The options of a simulated socket.
//!
//! Options that change what a program can observe take effect: address reuse, buffer sizes, a linger time of
//! 0, keepalive, the user timeout, broadcast and multicast loopback. The others are only stored.

use std::time::Duration;

/// The default size of a TCP socket's send buffer and of its receive buffer, in bytes.
const TCP_BUFFER_SIZE: u32 = 64 << 10;
/// The largest buffer that a program may request, in bytes: Linux's default for `net.core.rmem_max`.
const MAX_REQUESTED_BUFFER_SIZE: u32 = 212_992;
/// The smallest send buffer, in bytes.
const MIN_SEND_BUFFER_SIZE: u32 = 4_608;
/// The smallest receive buffer, in bytes.
const MIN_RECV_BUFFER_SIZE: u32 = 2_304;

/// The options of a TCP or UDP socket. The fields have the names of tokio's getters.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    pub reuseaddr: bool,
    pub reuseport: bool,
    pub send_buffer_size: u32,
    pub recv_buffer_size: u32,
    pub linger: Option<Duration>,
    pub keepalive: bool,
    /// How long a connection must be idle before the first keepalive probe.
    pub keepalive_time_us: u64,
    pub keepalive_interval_us: u64,
    pub keepalive_retries: u32,
    /// `TCP_USER_TIMEOUT`: how long sent data may remain unacknowledged before the connection fails.
    pub user_timeout_us: Option<u64>,
    pub nodelay: bool,
    pub quickack: bool,
    pub ttl: u32,
    pub tos_v4: u32,
    pub tclass_v6: u32,
    pub device: Option<&'static str>,
    pub broadcast: bool,
    pub multicast_loop_v4: bool,
    pub multicast_loop_v6: bool,
    pub multicast_ttl_v4: u32,
}

/// The defaults of Linux, apart from the buffer sizes, which Linux adjusts while a connection runs.
impl Default for Options {
    fn default() -> Self {
        Options {
            reuseaddr: false,
            reuseport: false,
            send_buffer_size: TCP_BUFFER_SIZE,
            recv_buffer_size: TCP_BUFFER_SIZE,
            linger: None,
            keepalive: false,
            keepalive_time_us: 7_200_000_000,
            keepalive_interval_us: 75_000_000,
            keepalive_retries: 9,
            user_timeout_us: None,
            nodelay: false,
            quickack: true,
            ttl: 64,
            tos_v4: 0,
            tclass_v6: 0,
            device: None,
            broadcast: false,
            multicast_loop_v4: true,
            multicast_loop_v6: true,
            multicast_ttl_v4: 1,
        }
    }
}

impl Options {
    /// Sets the size of the send buffer. Like Linux, this doubles the request and applies limits.
    pub fn request_send_buffer(&mut self, bytes: u32) {
        self.send_buffer_size = (bytes.min(MAX_REQUESTED_BUFFER_SIZE) * 2).max(MIN_SEND_BUFFER_SIZE);
    }

    /// Sets the size of the receive buffer. Like Linux, this doubles the request and applies limits.
    pub fn request_recv_buffer(&mut self, bytes: u32) {
        self.recv_buffer_size = (bytes.min(MAX_REQUESTED_BUFFER_SIZE) * 2).max(MIN_RECV_BUFFER_SIZE);
    }
}
