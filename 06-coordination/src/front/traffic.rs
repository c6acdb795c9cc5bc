//! Statistics for the four-letter commands that only the gateway can collect: client addresses, request
//! latencies and open file descriptors. Provided code.
//!
//! [`crate::front::inspect::answer`] produces the server's part of a reply, and [`Traffic::complete`] adds
//! these statistics in ZooKeeper's format.

#![allow(clippy::disallowed_types, reason = "latencies are measured in real time, outside the protocol code")]

use crate::message::Granted;
use crate::request::Zxid;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write;
use std::net::SocketAddr;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// The count, sum, minimum and maximum of request latencies.
#[derive(Clone, Copy, Debug, Default)]
struct Latency {
    samples: u64,
    total_us: u64,
    min_us: u64,
    max_us: u64,
}

impl Latency {
    fn add(&mut self, took_us: u64) {
        self.min_us = if self.samples == 0 { took_us } else { self.min_us.min(took_us) };
        self.max_us = self.max_us.max(took_us);
        self.total_us += took_us;
        self.samples += 1;
    }

    fn average_us(&self) -> u64 {
        self.total_us / self.samples.max(1)
    }

    /// Formats the minimum, average and maximum in milliseconds. As in ZooKeeper, only the average has
    /// decimals.
    fn format_ms(&self) -> [String; 3] {
        let whole = self.average_us() / 1_000;
        let fraction = format!("{:03}", self.average_us() % 1_000);
        let fraction = fraction.trim_end_matches('0');
        [
            (self.min_us / 1_000).to_string(),
            format!("{whole}.{}", if fraction.is_empty() { "0" } else { fraction }),
            (self.max_us / 1_000).to_string(),
        ]
    }
}

/// The statistics of one client connection, as the `cons` command reports them.
#[derive(Debug, Default)]
struct Connection {
    address: String,
    /// Whether the client predates read-only servers (ZooKeeper 3.4), and so expects a shorter handshake
    /// reply.
    lacks_read_only_flag: bool,
    /// When the connection was opened, in milliseconds since the Unix epoch.
    since_ms: u128,
    /// The four-letter monitoring command, such as `stat`, that was received on this connection, if any.
    word: Option<String>,
    /// The arrival times of the unanswered requests, oldest first.
    waiting: VecDeque<Instant>,
    received: u64,
    sent: u64,
    session: Option<Granted>,
    operation: &'static str,
    xid: i32,
    zxid: Zxid,
    /// When the last reply was sent, in milliseconds since the process started.
    answered_ms: u128,
    last_us: u64,
    latency: Latency,
}

/// Request counts and latencies, per connection and for the whole process.
#[derive(Debug)]
pub struct Traffic {
    started: Instant,
    connections: BTreeMap<u64, Connection>,
    latency: Latency,
}

impl Default for Traffic {
    fn default() -> Self {
        Traffic { started: Instant::now(), connections: BTreeMap::new(), latency: Latency::default() }
    }
}

impl Traffic {
    /// Starts tracking a new connection.
    pub fn open(&mut self, connection: u64, address: SocketAddr) {
        let since_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis());
        // A dual-stack socket reports an IPv4 client as an IPv4-mapped IPv6 address. Show the IPv4 form.
        let address = SocketAddr::new(address.ip().to_canonical(), address.port()).to_string();
        let new = Connection { address, since_ms, operation: "NA", ..Connection::default() };
        self.connections.insert(connection, new);
    }

    /// Stops tracking a closed connection.
    pub fn end(&mut self, connection: u64) {
        self.connections.remove(&connection);
    }

    /// Records that `connection` sent the four-letter monitoring command `word`, such as `stat`.
    pub fn inspected(&mut self, connection: u64, word: &str) {
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.received += 1;
            connection.word = Some(word.to_string());
        }
    }

    /// Records a request, and starts measuring its latency.
    pub fn asked(&mut self, connection: u64, operation: &'static str, xid: i32) {
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.received += 1;
            connection.operation = operation;
            // Negative request ids are reserved for pings and other special requests, so they do not replace
            // the connection's last xid.
            if xid >= 0 {
                connection.xid = xid;
            }
            connection.waiting.push_back(Instant::now());
        }
    }

    /// Records that a client sent its handshake, and whether that included the read-only flag, which clients
    /// older than ZooKeeper 3.4 omit.
    pub fn greeted(&mut self, connection: u64, knows_read_only: bool) {
        self.asked(connection, "SESS", 0);
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.lacks_read_only_flag = !knows_read_only;
        }
    }

    /// Records the reply to a handshake. Returns whether that reply must include the read-only flag.
    pub fn granted(&mut self, connection: u64, session: Option<&Granted>) -> bool {
        // A session's id is the zxid of the transaction that opened it.
        self.answered(connection, session.map_or(0, |granted| granted.session));
        let Some(connection) = self.connections.get_mut(&connection) else { return true };
        connection.session = session.cloned();
        !connection.lacks_read_only_flag
    }

    /// Records the reply to the connection's oldest unanswered request, and that request's latency.
    pub fn answered(&mut self, connection: u64, zxid: Zxid) {
        let Some(connection) = self.connections.get_mut(&connection) else { return };
        connection.sent += 1;
        connection.zxid = connection.zxid.max(zxid);
        let Some(received_at) = connection.waiting.pop_front() else { return };
        connection.answered_ms = self.started.elapsed().as_millis();
        let took_us = u64::try_from(received_at.elapsed().as_micros()).unwrap_or(u64::MAX);
        connection.last_us = took_us;
        connection.latency.add(took_us);
        self.latency.add(took_us);
    }

    /// Records that a watch event was sent.
    pub fn told(&mut self, connection: u64) {
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.sent += 1;
        }
    }

    /// Takes `text`, the server's reply to the four-letter monitoring command on `connection`, and returns it
    /// with the connection and latency statistics added.
    pub fn complete(&self, connection: u64, text: String) -> String {
        let word = self.connections.get(&connection).and_then(|connection| connection.word.as_deref());
        let [min, average, max] = self.latency.format_ms();
        match word {
            // An ensemble member without a leader reports no statistics.
            _ if text.starts_with("This ZooKeeper instance is not") => text,
            Some("cons") => self.clients(true) + "\n",
            Some("stat" | "srvr") => {
                let mut reply = String::new();
                for line in text.split_inclusive('\n') {
                    match line {
                        "Clients:\n" => {
                            reply += line;
                            reply += &self.clients(false);
                        }
                        _ if line.starts_with("Latency") => {
                            let _ = writeln!(reply, "Latency min/avg/max: {min}/{average}/{max}");
                        }
                        _ => reply += line,
                    }
                }
                reply
            }
            Some("mntr") => {
                let (open, max_open) = open_files();
                let uptime = self.started.elapsed().as_millis();
                text + &format!(
                    "zk_avg_latency\t{average}\nzk_min_latency\t{min}\nzk_max_latency\t{max}\n\
                     zk_open_file_descriptor_count\t{open}\nzk_max_file_descriptor_count\t{max_open}\nzk_uptime\t{uptime}\n"
                )
            }
            _ => text,
        }
    }

    /// Formats one line per connection. `with_session` adds the session details that `cons` reports.
    fn clients(&self, with_session: bool) -> String {
        let mut lines = String::new();
        for connection in self.connections.values() {
            let Connection { address, received, sent, .. } = connection;
            let queued = connection.waiting.len();
            let listens = u8::from(connection.word.is_none());
            let _ = write!(lines, " /{address}[{listens}](queued={queued},recved={received},sent={sent}");
            if with_session && let Some(session) = &connection.session {
                let Connection { operation, since_ms, xid, zxid, latency, .. } = connection;
                let _ = write!(
                    lines,
                    ",sid=0x{:x},lop={operation},est={since_ms},to={},lcxid=0x{xid:x},lzxid=0x{zxid:x},lresp={},\
                     llat={},minlat={},avglat={},maxlat={}",
                    session.session,
                    session.timeout_ms,
                    connection.answered_ms,
                    connection.last_us / 1_000,
                    latency.min_us / 1_000,
                    latency.average_us() / 1_000,
                    latency.max_us / 1_000,
                );
            }
            lines.push_str(")\n");
        }
        lines
    }
}

/// Returns the number of open file descriptors and their limit. -1 means unknown or unlimited.
fn open_files() -> (i64, i64) {
    // Subtract the descriptor that is used to read the directory.
    let open = std::fs::read_dir("/dev/fd").map_or(-1, |files| files.count() as i64 - 1);
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    (open, limit.and_then(|limit| i64::try_from(limit).ok()).unwrap_or(-1))
}
