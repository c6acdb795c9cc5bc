//! Facts that only the process at the sockets has, for operators' questions: its clients' addresses, how long answers take, its open files. Given whole.
//!
//! The server's own answer is [`crate::front::inspect::answer`]; [`Traffic::complete`] adds the rest, in the form that ZooKeeper's monitors read.

#![allow(clippy::disallowed_types, reason = "this is the shell: it measures how long clients wait")]

use crate::message::Granted;
use crate::request::Zxid;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write;
use std::net::SocketAddr;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// How long answers have taken.
#[derive(Clone, Copy, Debug, Default)]
struct Latency {
    answers: u64,
    total_us: u64,
    shortest_us: u64,
    longest_us: u64,
}

impl Latency {
    fn add(&mut self, took_us: u64) {
        self.shortest_us = if self.answers == 0 { took_us } else { self.shortest_us.min(took_us) };
        self.longest_us = self.longest_us.max(took_us);
        self.total_us += took_us;
        self.answers += 1;
    }

    fn average_us(&self) -> u64 {
        self.total_us / self.answers.max(1)
    }

    /// The shortest, the average and the longest, in milliseconds. As in ZooKeeper, only the average has a fraction.
    fn shown(&self) -> [String; 3] {
        let (whole, part) = (self.average_us() / 1_000, format!("{:03}", self.average_us() % 1_000));
        let part = part.trim_end_matches('0');
        [
            (self.shortest_us / 1_000).to_string(),
            format!("{whole}.{}", if part.is_empty() { "0" } else { part }),
            (self.longest_us / 1_000).to_string(),
        ]
    }
}

/// One connection.
#[derive(Debug, Default)]
struct Connection {
    address: String,
    /// Whether its client is an old one, which knows nothing of read-only servers: the answer to its handshake is shorter.
    is_old: bool,
    /// When it began, in milliseconds of the Unix epoch.
    since_ms: u128,
    /// The operator's question that came by it.
    word: Option<String>,
    /// When each request came that has no answer yet.
    waiting: VecDeque<Instant>,
    received: u64,
    sent: u64,
    session: Option<Granted>,
    operation: &'static str,
    xid: i32,
    zxid: Zxid,
    /// When the last answer left, in milliseconds since the process began.
    answered_ms: u128,
    last_us: u64,
    latency: Latency,
}

/// The connections of a process, and how long their answers take.
#[derive(Debug)]
pub struct Traffic {
    begun: Instant,
    connections: BTreeMap<u64, Connection>,
    latency: Latency,
}

impl Default for Traffic {
    fn default() -> Self {
        Traffic { begun: Instant::now(), connections: BTreeMap::new(), latency: Latency::default() }
    }
}

impl Traffic {
    /// A client has connected.
    pub fn open(&mut self, connection: u64, address: SocketAddr) {
        let since_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis());
        // An IPv4 client of a socket for both families is shown by its own address.
        let address = SocketAddr::new(address.ip().to_canonical(), address.port()).to_string();
        let new = Connection { address, since_ms, operation: "NA", ..Connection::default() };
        self.connections.insert(connection, new);
    }

    /// The connection has ended.
    pub fn end(&mut self, connection: u64) {
        self.connections.remove(&connection);
    }

    /// An operator has asked.
    pub fn inspected(&mut self, connection: u64, word: &str) {
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.received += 1;
            connection.word = Some(word.to_string());
        }
    }

    /// A request has come.
    pub fn asked(&mut self, connection: u64, operation: &'static str, xid: i32) {
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.received += 1;
            connection.operation = operation;
            // Pings and the like have numbers below 0.
            connection.xid = if xid < 0 { connection.xid } else { xid };
            connection.waiting.push_back(Instant::now());
        }
    }

    /// A handshake has come.
    pub fn greeted(&mut self, connection: u64, knows_read_only: bool) {
        self.asked(connection, "SESS", 0);
        self.connections.entry(connection).and_modify(|connection| connection.is_old = !knows_read_only);
    }

    /// The handshake is answered. Returns whether the client knows of read-only servers.
    pub fn granted(&mut self, connection: u64, session: Option<&Granted>) -> bool {
        self.answered(connection, session.map_or(0, |granted| granted.session));
        let Some(connection) = self.connections.get_mut(&connection) else { return true };
        connection.session = session.cloned();
        !connection.is_old
    }

    /// The oldest request of a connection is answered.
    pub fn answered(&mut self, connection: u64, zxid: Zxid) {
        let Some(connection) = self.connections.get_mut(&connection) else { return };
        connection.sent += 1;
        connection.zxid = connection.zxid.max(zxid);
        let Some(asked) = connection.waiting.pop_front() else { return };
        connection.answered_ms = self.begun.elapsed().as_millis();
        let took_us = u64::try_from(asked.elapsed().as_micros()).unwrap_or(u64::MAX);
        connection.last_us = took_us;
        connection.latency.add(took_us);
        self.latency.add(took_us);
    }

    /// A client was told of a change.
    pub fn told(&mut self, connection: u64) {
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.sent += 1;
        }
    }

    /// The answer to the question that came by `connection`: the server's `text`, and what this process knows.
    pub fn complete(&self, connection: u64, text: String) -> String {
        let word = self.connections.get(&connection).and_then(|connection| connection.word.as_deref());
        let [shortest, average, longest] = self.latency.shown();
        match word {
            // A member of an ensemble without a leader.
            _ if text.starts_with("This ZooKeeper instance is not") => text,
            Some("cons") => self.clients(true) + "\n",
            Some("stat" | "srvr") => {
                let mut whole = String::new();
                for line in text.split_inclusive('\n') {
                    match line {
                        "Clients:\n" => whole += &(line.to_string() + &self.clients(false)),
                        _ if line.starts_with("Latency") => {
                            let _ = writeln!(whole, "Latency min/avg/max: {shortest}/{average}/{longest}");
                        }
                        // Another member's clients, by a leader of an earlier version.
                        _ if line.starts_with(" /") => {}
                        _ => whole += line,
                    }
                }
                whole
            }
            Some("mntr") => {
                let (open, most) = open_files();
                let uptime = self.begun.elapsed().as_millis();
                text + &format!(
                    "zk_avg_latency\t{average}\nzk_min_latency\t{shortest}\nzk_max_latency\t{longest}\n\
                     zk_open_file_descriptor_count\t{open}\nzk_max_file_descriptor_count\t{most}\nzk_uptime\t{uptime}\n"
                )
            }
            _ => text,
        }
    }

    /// A line for each client.
    fn clients(&self, whole: bool) -> String {
        let mut lines = String::new();
        for connection in self.connections.values() {
            let Connection { address, received, sent, .. } = connection;
            let queued = connection.waiting.len();
            let listens = u8::from(connection.word.is_none());
            let _ = write!(lines, " /{address}[{listens}](queued={queued},recved={received},sent={sent}");
            if let (true, Some(session)) = (whole, &connection.session) {
                let Connection { operation, since_ms, xid, zxid, latency, .. } = connection;
                let _ = write!(
                    lines,
                    ",sid=0x{:x},lop={operation},est={since_ms},to={},lcxid=0x{xid:x},lzxid=0x{zxid:x},lresp={},\
                     llat={},minlat={},avglat={},maxlat={}",
                    session.session,
                    session.timeout_ms,
                    connection.answered_ms,
                    connection.last_us / 1_000,
                    latency.shortest_us / 1_000,
                    latency.average_us() / 1_000,
                    latency.longest_us / 1_000,
                );
            }
            lines.push_str(")\n");
        }
        lines
    }
}

/// How many files this process has open, and how many it may have. -1 is unknown, or no limit.
fn open_files() -> (i64, i64) {
    // The folder itself is open while it is read.
    let open = std::fs::read_dir("/dev/fd").map_or(-1, |files| files.count() as i64 - 1);
    let most = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    (open, most.and_then(|most| i64::try_from(most).ok()).unwrap_or(-1))
}
