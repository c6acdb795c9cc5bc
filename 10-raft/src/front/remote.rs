//! A client as a program of its own: it finds the leader, and has each command carried out once.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "this is a program of its own, outside the protocol"
)]

use crate::front::wire;
use crate::member::{LONGEST_COMMAND, length_of};
use crate::message::{Ask, Reply};
use crate::sessions::Serial;
use crate::store::{Command, Response, Store};
use simnet::StateMachine;
use simnet::local::peers::Host;
use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

/// After this time without an answer, the client asks the next member.
const SILENCE: Duration = Duration::from_secs(2);
/// The pause after all members were asked without success.
const PAUSE: Duration = Duration::from_millis(50);

/// A client of the cluster. It has one request under way at a time.
#[derive(Debug)]
pub struct Remote {
    /// The members' addresses for clients, by id.
    members: Vec<Host>,
    /// How long a request may take, with all attempts.
    patience: Duration,
    /// The member that it asks.
    turn: usize,
    /// The connection to that member, and its bytes that are no whole frame yet.
    connection: Option<(TcpStream, Vec<u8>)>,
    session: Option<u64>,
    /// The number of the last command.
    number: u64,
    /// The number of the last frame.
    frame: u32,
}

impl Remote {
    /// A client of the members that listen for clients on these hosts.
    pub fn new(members: Vec<Host>, patience: Duration) -> Self {
        Remote { members, patience, turn: 0, connection: None, session: None, number: 0, frame: 0 }
    }

    /// Asks this member first from now on. After the last member comes the first.
    pub fn turn_to(&mut self, member: usize) {
        (self.turn, self.connection) = (member % self.members.len(), None);
    }

    /// Sends a command until it is answered. It is carried out at most once.
    ///
    /// # Errors
    /// When the command is too long. Or when no member answers in time, or the session has expired: then it may have been carried out.
    pub fn command(&mut self, command: Command) -> Result<Response, String> {
        let bytes = length_of(&command);
        if bytes > LONGEST_COMMAND {
            return Err(too_long(bytes as u64, LONGEST_COMMAND as u64));
        }
        let serial = if Store::is_read(&command) {
            Serial { session: 0, number: 0 }
        } else {
            let session = match self.session {
                Some(session) => session,
                None => match self.ask(&Ask::Open)? {
                    Reply::Opened { session } => *self.session.insert(session),
                    other => return Err(format!("asked for a session, got {other:?}")),
                },
            };
            self.number += 1;
            Serial { session, number: self.number }
        };
        match self.ask(&Ask::Do { serial, command })? {
            Reply::Done(response) => Ok(response),
            Reply::TooLong { bytes, most } => Err(too_long(bytes, most)),
            Reply::Expired => {
                self.session = None;
                Err("the session has expired: look whether the command was carried out, and try again"
                    .to_string())
            }
            other => Err(format!("asked for a command, got {other:?}")),
        }
    }

    /// Asks the leader.
    ///
    /// # Errors
    /// When no member answers in time.
    pub fn ask(&mut self, ask: &Ask<Store>) -> Result<Reply<Store>, String> {
        let until = Instant::now() + self.patience;
        let mut last = "nobody leads".to_string();
        let mut attempts = 0;
        while Instant::now() < until {
            match self.attempt(ask) {
                Ok(Reply::NotLeader { leader: Some(leader) }) if leader.index() != self.turn => {
                    self.turn_to(leader.index());
                }
                Ok(Reply::NotLeader { .. }) => self.turn_to(self.turn + 1),
                Ok(reply) => return Ok(reply),
                Err(error) => {
                    last = format!("{}: {error}", self.members[self.turn]);
                    self.turn_to(self.turn + 1);
                }
            }
            attempts += 1;
            if attempts % self.members.len() == 0 {
                std::thread::sleep(PAUSE);
            }
        }
        Err(format!("no answer within {:?}; {last}. Is a majority of the members running?", self.patience))
    }

    /// Asks the member whose turn it is, once, whether it leads or not.
    ///
    /// # Errors
    /// When it does not answer.
    pub fn attempt(&mut self, ask: &Ask<Store>) -> io::Result<Reply<Store>> {
        // Only an answer puts the connection back: after an error, the next attempt makes a new one.
        let (mut stream, mut bytes) = match self.connection.take() {
            Some(connection) => connection,
            None => (connect(&self.members[self.turn])?, Vec::new()),
        };
        self.frame = self.frame.wrapping_add(1);
        let mut frame = Vec::new();
        wire::write(&mut frame, self.frame, ask).map_err(io::Error::other)?;
        stream.write_all(&frame)?;
        let mut room = vec![0; 64 << 10];
        loop {
            while let Some((number, reply, length)) = wire::read(&bytes).map_err(io::Error::other)? {
                bytes.drain(..length);
                if number == self.frame {
                    self.connection = Some((stream, bytes));
                    return Ok(reply);
                }
            }
            match stream.read(&mut room)? {
                0 => return Err(io::ErrorKind::ConnectionReset.into()),
                length => bytes.extend_from_slice(&room[..length]),
            }
        }
    }
}

fn too_long(bytes: u64, most: u64) -> String {
    format!("not done: a command must have at most {most} bytes, with its key and value, got {bytes}")
}

fn connect(host: &Host) -> io::Result<TcpStream> {
    let address = (host.name.as_str(), host.port).to_socket_addrs()?.next();
    let address = address.ok_or_else(|| io::Error::other("the name has no address"))?;
    let stream = TcpStream::connect_timeout(&address, SILENCE)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(SILENCE))?;
    Ok(stream)
}
