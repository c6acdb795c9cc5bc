//! A blocking client that finds the leader, and uses a session so that retried commands execute at most once.
//! Provided code.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "this is an external client, not protocol code"
)]

use crate::front::wire;
use crate::member::{MAX_COMMAND_BYTES, encoded_size};
use crate::message::{Ask, Change, Refusal, Reply, names};
use crate::overload::MAX_WAIT;
use crate::sessions::Serial;
use crate::store::{Command, Response, Store};
use simnet::local::address::remote_advice;
use simnet::local::peers::Host;
use simnet::{NodeId, StateMachine};
use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

/// How long the client waits for one member before it tries the next.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// The bandwidth that a client first assumes for a large request, which is 8 Mbit/s.
const BYTES_PER_MS: usize = 1_000;
/// The time that a large request gets doubles this many times.
const MAX_DOUBLINGS: u32 = 3;
/// The pause after all members have been tried without success.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug)]
struct Connection {
    stream: TcpStream,
    /// The received bytes that do not form a complete frame yet.
    received: Vec<u8>,
    /// The request number of the last frame sent.
    frame: u32,
}

impl Connection {
    /// Sends a request, and returns its number.
    fn send(&mut self, ask: &Ask<Store>) -> io::Result<u32> {
        self.frame = self.frame.wrapping_add(1);
        let mut bytes = Vec::new();
        wire::write(&mut bytes, self.frame, ask).map_err(io::Error::other)?;
        self.stream.write_all(&bytes)?;
        Ok(self.frame)
    }

    /// Waits for the next reply, and returns it with the number of its request.
    fn receive(&mut self) -> io::Result<(u32, Reply<Store>)> {
        let mut buffer = vec![0; 64 << 10];
        loop {
            if let Some((number, reply, length)) = wire::read(&self.received).map_err(io::Error::other)? {
                self.received.drain(..length);
                return Ok((number, reply));
            }
            match self.stream.read(&mut buffer)? {
                0 => return Err(io::ErrorKind::ConnectionReset.into()),
                length => self.received.extend_from_slice(&buffer[..length]),
            }
        }
    }
}

/// A client of a running cluster. It has one request in flight at a time.
///
/// Like the [gateway](crate::front::gateway::open), it works only with the state machine [`Store`].
#[derive(Debug)]
pub struct Remote {
    /// The members' client addresses, indexed by node id.
    members: Vec<Host>,
    /// The time limit for a request, including all retries.
    timeout: Duration,
    /// The index of the member that requests are sent to.
    target: usize,
    /// The connection to that member.
    connection: Option<Connection>,
    session: Option<u64>,
    /// The sequence number of the last write command.
    number: u64,
    /// The members that have replied that they have no data, or `None` once a member has had data.
    empty_members: Option<BTreeSet<NodeId>>,
}

impl Remote {
    /// Creates a client for the members with these client addresses. Each request fails after `timeout`.
    pub fn new(members: Vec<Host>, timeout: Duration) -> Self {
        Remote {
            members,
            timeout,
            target: 0,
            connection: None,
            session: None,
            number: 0,
            empty_members: Some(BTreeSet::new()),
        }
    }

    /// Sends the next request to the member with this index, which wraps around after the last member.
    pub fn turn_to(&mut self, member: usize) {
        self.target = member % self.members.len();
        self.connection = None;
    }

    /// Sends a command, and retries until it is answered. The command executes at most once.
    ///
    /// # Errors
    /// Fails if the command is too large, if the cluster is overloaded or its disks are full, if no leader replies in
    /// time, or if the session has expired. Except in the first case, an attempt may have been executed.
    pub fn command(&mut self, command: Command) -> Result<Response, String> {
        let bytes = encoded_size(&command);
        if bytes > MAX_COMMAND_BYTES {
            return Err(too_long(bytes as u64, MAX_COMMAND_BYTES as u64));
        }

        let is_read = Store::is_read(&command);
        let serial = if is_read {
            Serial { session: 0, number: 0 }
        } else {
            let session = self.open_session()?;
            self.number += 1;
            Serial { session, number: self.number }
        };

        let caveat = if is_read { "" } else { " The write may still take effect." };
        match self.ask(&Ask::Do { serial, command }).map_err(|error| error + caveat)? {
            // An earlier attempt may have been executed, even though its reply never arrived.
            Reply::Refused(refusal) => Err(format!("{refusal}.{caveat}")),
            Reply::Done(response) => Ok(response),
            Reply::TooLong { bytes, most } => Err(too_long(bytes, most)),
            Reply::Expired => {
                self.session = None;
                Err("the session has expired; next: check whether the command took effect, and retry if not"
                    .to_string())
            }
            other => Err(format!("unexpected reply to a command: {other:?}")),
        }
    }

    /// Returns the client's session, and opens one if it has none.
    ///
    /// # Errors
    /// Fails if no leader replies in time.
    pub fn open_session(&mut self) -> Result<u64, String> {
        if let Some(session) = self.session {
            return Ok(session);
        }
        match self.ask(&Ask::Open)? {
            Reply::Opened { session } => {
                self.session = Some(session);
                Ok(session)
            }
            other => Err(format!("unexpected reply when opening a session: {other:?}")),
        }
    }

    /// Requests a membership change or a leadership transfer. The reply is [`Reply::Changed`] only once the
    /// change is committed or the target has become leader. Temporary refusals are retried until the timeout.
    ///
    /// # Errors
    /// Fails if the request names a node that is not listed, if no leader replies in time, or if the target
    /// of a transfer does not become leader in time.
    pub fn administer(&mut self, ask: &Ask<Store>) -> Result<Reply<Store>, String> {
        let node = match ask {
            Ask::Change(change) | Ask::ForceChange(change) => {
                let (Change::Learn(node) | Change::Promote(node) | Change::Remove(node)) = change;
                *node
            }
            Ask::Transfer(node) => *node,
            _ => return self.ask(ask),
        };
        let name = format!("m{}", node.index() + 1);
        let count = self.members.len();
        if node.index() >= count {
            return Err(format!("not done: {name} is not in the member list, which has m1–m{count}"));
        }
        let until = Instant::now() + self.timeout;
        loop {
            let reply = self.ask(ask)?;
            let is_late = Instant::now() >= until;
            match reply {
                Reply::Refused(Refusal::UnderWay | Refusal::TooEarly | Refusal::Behind) if !is_late => {}
                // For a transfer, this reply means only that it has begun.
                Reply::Changed if matches!(ask, Ask::Transfer(_)) => {
                    let has_become_leader = self.wait_until_leader(node);
                    if has_become_leader {
                        return Ok(Reply::Changed);
                    }
                    if is_late {
                        return Err(format!(
                            "not done: {name} did not become leader within {:?}; next: check with `members` that it is running and up to date",
                            self.timeout
                        ));
                    }
                }
                reply => return Ok(reply),
            }
            std::thread::sleep(RETRY_PAUSE);
        }
    }

    /// Polls the status of `node`, and returns whether it becomes leader within [`ATTEMPT_TIMEOUT`].
    fn wait_until_leader(&mut self, node: NodeId) -> bool {
        let until = Instant::now() + ATTEMPT_TIMEOUT;
        self.turn_to(node.index());
        while Instant::now() < until {
            let reply = self.attempt(&Ask::Status);
            if let Ok(Reply::Status(status)) = reply
                && status.leader == Some(node)
            {
                return true;
            }
            std::thread::sleep(RETRY_PAUSE);
        }
        false
    }

    /// Sends a request to the leader, following redirects and retrying other members as needed.
    ///
    /// # Errors
    /// Fails if no leader replies within the timeout.
    pub fn ask(&mut self, ask: &Ask<Store>) -> Result<Reply<Store>, String> {
        let until = Instant::now() + self.timeout;
        let mut last_failure = "there is no leader".to_string();
        let mut attempts = 0;
        let mut timeouts = 0;
        // Every attempt transmits the whole request again, so on a slow link only a longer attempt can succeed.
        let transmission_time = Duration::from_millis((encoded_size(ask) / BYTES_PER_MS) as u64);
        // Only commands and new sessions wait behind a backlog of writes.
        let probe_until = if matches!(ask, Ask::Do { .. } | Ask::Open) { until } else { Instant::now() };
        while Instant::now() < until {
            let timeout = ATTEMPT_TIMEOUT + transmission_time * (1 << timeouts.min(MAX_DOUBLINGS));
            match self.attempt_within(ask, timeout, probe_until) {
                Ok(Reply::NotLeader { leader: Some(leader) }) if leader.index() != self.target => {
                    self.turn_to(leader.index());
                }
                Ok(Reply::NotLeader { .. }) => {
                    self.ask_for_data();
                    self.turn_to(self.target + 1);
                }
                // Try again only if there is time to wait for admission, and then for the commit.
                Ok(Reply::Refused(Refusal::Overloaded)) if Instant::now() + 2 * MAX_WAIT <= until => {}
                Ok(reply) => return Ok(reply),
                Err(error) => {
                    if let Some(empty) = &mut self.empty_members {
                        empty.remove(&NodeId(self.target as u32));
                    }
                    if is_timeout(&error) {
                        timeouts += 1;
                    }
                    last_failure = format!("{}: {error}", self.members[self.target]);
                    if error.kind() == io::ErrorKind::ConnectionRefused {
                        last_failure += &remote_advice(&self.members[self.target], "entry in --members");
                    }
                    self.turn_to(self.target + 1);
                }
            }
            attempts += 1;
            if attempts % self.members.len() == 0 {
                std::thread::sleep(RETRY_PAUSE);
            }
        }
        Err(format!("no answer within {:?}; {last_failure}. {}", self.timeout, self.advice()))
    }

    /// Asks the current member, which knows no leader, whether it has data. One such member ends these questions.
    fn ask_for_data(&mut self) {
        if self.empty_members.is_none() {
            return;
        }
        let Ok(Reply::Status(status)) = self.attempt(&Ask::Status) else { return };
        if status.has_data() {
            self.empty_members = None;
        } else if let Some(empty) = &mut self.empty_members {
            empty.insert(NodeId(self.target as u32));
        }
    }

    /// Returns what to do about a cluster without a leader.
    fn advice(&self) -> String {
        let listed: BTreeSet<NodeId> = (0..self.members.len() as u32).map(NodeId).collect();
        match &self.empty_members {
            Some(empty) if !empty.is_empty() && *empty != listed => format!(
                "The cluster waits for its first start: there is no data on {}, and no reply from {}. A new cluster needs all initial members, and a majority of the list; next: start the missing members",
                names(empty),
                names(&(&listed - empty))
            ),
            _ => "Is a majority of the members running?".to_string(),
        }
    }

    /// Sends a request once to the current member, whether or not it is the leader.
    ///
    /// # Errors
    /// Fails if the member cannot be reached or does not reply within 2 seconds.
    pub fn attempt(&mut self, ask: &Ask<Store>) -> io::Result<Reply<Store>> {
        self.attempt_within(ask, ATTEMPT_TIMEOUT, Instant::now())
    }

    /// Like [`attempt`](Self::attempt), but fails only if a read or a write makes no progress for `timeout`.
    ///
    /// A second copy of the request would only add to the backlog of a busy leader. So until `probe_until`, the client
    /// asks a silent member for its status after half of the timeout, and keeps waiting if that member is the leader.
    fn attempt_within(
        &mut self,
        ask: &Ask<Store>,
        timeout: Duration,
        probe_until: Instant,
    ) -> io::Result<Reply<Store>> {
        // The connection is put back only after a reply, so that the next attempt reconnects after an error.
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                Connection { stream: connect(&self.members[self.target])?, received: Vec::new(), frame: 0 }
            }
        };
        // Without a write timeout, a large request on a dead connection would wait for TCP's own backoff.
        connection.stream.set_write_timeout(Some(timeout))?;
        connection.stream.set_read_timeout(Some(timeout / 2))?;
        let request = connection.send(ask)?;

        let target = NodeId(self.target as u32);
        let mut is_silent = false;
        loop {
            match connection.receive() {
                Ok((number, reply)) if number == request => {
                    self.connection = Some(connection);
                    return Ok(reply);
                }
                Ok((_, Reply::Status(status))) if status.leader == Some(target) => is_silent = false,
                Ok(_) => {}
                Err(error) if is_timeout(&error) && !is_silent => {
                    is_silent = true;
                    if Instant::now() < probe_until {
                        connection.send(&Ask::Status)?;
                    }
                }
                Err(error) => return Err(error),
            }
        }
    }
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut)
}

fn too_long(bytes: u64, most: u64) -> String {
    format!("not done: a command must be at most {most} bytes, including its key and value, got {bytes}")
}

fn connect(host: &Host) -> io::Result<TcpStream> {
    let mut last_error = io::Error::other("the host name does not resolve to an address");
    for address in (host.name.as_str(), host.port).to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, ATTEMPT_TIMEOUT) {
            Ok(stream) => {
                stream.set_nodelay(true)?;
                return Ok(stream);
            }
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}
