//! ZMTP 3, the protocol between ZeroMQ sockets (ZeroMQ's RFCs 23 and 37), read as its bytes arrive. Pure: bytes in, [parts](Part) out.
//!
//! Each side begins with a greeting of 64 bytes: a signature, the version, the security mechanism. Then it sends frames:
//!
//! | bytes | meaning |
//! |---|---|
//! | 1 | flags: [`MORE`] frames of this message follow, the length is [`LONG`], the frame is a [`COMMAND`] |
//! | 1, or 8 with `LONG` | the length of the body, most significant byte first |
//! | that many | the body |
//!
//! The first frame is the command READY, which names the type of the socket. Messages follow, of one frame or several, and other commands between
//! them. A peer that sends PING expects PONG, or it closes the connection.
//!
//! # Why not the crate's own reader
//! The crate `zeromq` 0.7 allocates any length that a frame announces, so nine bytes of a peer can take all memory; and it treats a PING as an error.
//! So a proxy inside the program reads each connection before the crate does: `relay` in lab 01, which all labs on the crate share. It has a [`Reader`],
//! and a rule that filters the traffic. The transport `zmq` between nodes needs neither crate nor proxy: it takes its messages from the reader.
//!
//! | rule | allowed traffic |
//! |---|---|
//! | `dealer.rs`, for nodes | one DEALER; messages of one frame |
//! | lab 01, `relay/lengths.rs` | messages of bounded length, in a bounded number of frames |
//! | lab 01, `proxy/gate.rs` | a bounded number of subscriptions, which end with their subscriber |
//! | lab 04, `gate.rs` | every message, each cut off where it is too long |

pub use super::dealer::{Gate, MAX_MESSAGE};
use std::mem::take;

/// The length of a greeting.
pub const GREETING: usize = 64;
/// Flag: more frames of the same message follow.
pub const MORE: u8 = 1;
/// Flag: the length has eight bytes.
pub const LONG: u8 = 2;
/// Flag: the frame is a command.
pub const COMMAND: u8 = 4;

/// The most bytes that a command may have.
pub const MAX_COMMAND: usize = 1024;
/// The most bytes that a handshake may have.
pub const MAX_READY: usize = MAX_COMMAND;
/// How many bytes of a PING its PONG returns.
const MAX_CONTEXT: usize = 16;

/// Why a connection is closed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ZmtpError {
    /// The peer speaks another protocol.
    #[error(
        "read `{}`, expected the greeting of ZeroMQ's ZMTP 3: is it a ZeroMQ program that speaks there?",
        found.escape_debug()
    )]
    NotZmtp {
        /// The first bytes, as text.
        found: String,
    },
    /// A version before 3.
    #[error("read a greeting of ZMTP version {found}, expected 3")]
    Version {
        /// The version read.
        found: u8,
    },
    /// The peer wants to authenticate.
    #[error(
        "read a greeting with the security mechanism {found:?}, expected NULL: passwords and keys are not supported"
    )]
    Mechanism {
        /// The mechanism read.
        found: String,
    },
    /// The first frame is not a valid READY.
    #[error("read a handshake that is malformed: {reason}; expected READY of at most {MAX_READY} bytes")]
    Ready {
        /// The error.
        reason: &'static str,
    },
    /// A socket of the wrong type.
    #[error("it is a ZeroMQ {found}, expected {}", expected(found))]
    SocketType {
        /// The type read.
        found: String,
    },
    /// Flags that no frame has.
    #[error("read a ZMTP frame with flags {found:#04x}, of which some are reserved")]
    Flags {
        /// The flags read.
        found: u8,
    },
    /// A command after the handshake, where none is expected.
    #[error("read a ZMTP command after the handshake, such as a heartbeat's; nodes send none")]
    Command,
    /// A message of several frames, where one is expected.
    #[error("read a message of several parts, expected one")]
    Parts,
    /// A message that is too long for a node.
    #[error("read the head of a message of {length} bytes, expected at most {MAX_MESSAGE}")]
    Oversized {
        /// The length announced.
        length: u64,
    },
    /// A frame that is too long.
    #[error("read a frame of {bytes} bytes, expected at most {most}")]
    TooLong {
        /// The length announced.
        bytes: u64,
        /// The greatest length allowed.
        most: usize,
    },
    /// A message whose frames are too many, or too long together.
    #[error(
        "read a message of {bytes} bytes in {frames} frames so far, expected at most {most_bytes} in {most_frames}"
    )]
    TooMuch {
        /// The bytes announced so far.
        bytes: usize,
        /// The frames so far.
        frames: usize,
        /// The most bytes allowed.
        most_bytes: usize,
        /// The most frames allowed.
        most_frames: usize,
    },
    /// Too many subscriptions on one connection.
    #[error("read another subscription after {most}, expected no more")]
    TooMany {
        /// The most subscriptions allowed.
        most: usize,
    },
    /// The peer does not read what it is sent.
    #[error("it reads nothing, and others wait")]
    Stalled,
}

/// The types of sockets that the crate `zeromq` speaks with. It knows STREAM by name only, and its XSUB panics at one.
const SOCKET_TYPES: [&str; 11] =
    ["PAIR", "PUB", "SUB", "REQ", "REP", "DEALER", "ROUTER", "PULL", "PUSH", "XPUB", "XSUB"];

/// The types expected in the place of this one: a node of ours refuses even those that others accept.
fn expected(found: &str) -> String {
    if SOCKET_TYPES.contains(&found) {
        return "a DEALER".to_string();
    }
    format!("one of {}", SOCKET_TYPES.join(" "))
}

/// The head of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// [`MORE`], [`LONG`], [`COMMAND`].
    pub flags: u8,
    /// The length of the body.
    pub length: u64,
}

impl Head {
    /// Splits bytes into the head at their beginning and the rest. `None` while the head is incomplete.
    pub fn split(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (&flags, rest) = bytes.split_first()?;
        let (length, rest) = if flags & LONG == 0 {
            rest.split_first().map(|(length, rest)| (u64::from(*length), rest))?
        } else {
            rest.split_first_chunk().map(|(length, rest)| (u64::from_be_bytes(*length), rest))?
        };
        Some((Head { flags, length }, rest))
    }

    /// The head as bytes: with `LONG` if it is set, or needed.
    pub fn to_bytes(self) -> Vec<u8> {
        match u8::try_from(self.length) {
            Ok(length) if self.flags & LONG == 0 => vec![self.flags, length],
            _ => [&[self.flags | LONG][..], &self.length.to_be_bytes()].concat(),
        }
    }
}

/// A frame with this body.
pub fn frame(flags: u8, body: &[u8]) -> Vec<u8> {
    let mut frame = Head { flags, length: body.len() as u64 }.to_bytes();
    frame.extend_from_slice(body);
    frame
}

/// The greeting and READY of a socket of this type, such as `SUB`.
pub fn handshake(socket_type: &str) -> Vec<u8> {
    let mut greeting = vec![0; GREETING];
    (greeting[0], greeting[9], greeting[10]) = (0xFF, 0x7F, 3);
    greeting[12..16].copy_from_slice(b"NULL");
    [greeting, ready(&[("Socket-Type", socket_type.as_bytes())])].concat()
}

/// The types of socket that a READY names, whose frame this is: one, unless it repeats the property.
pub(super) fn socket_types(ready: &[u8]) -> Result<Vec<&[u8]>, &'static str> {
    let body = Head::split(ready).and_then(|(_, body)| body.strip_prefix(b"\x05READY"));
    let mut rest = body.ok_or("it is another command")?;
    let mut found = Vec::new();
    while let Some((&length, after)) = rest.split_first() {
        let (name, after) = after.split_at_checked(length.into()).ok_or("a property's name is cut off")?;
        let (length, after) = after.split_first_chunk::<4>().ok_or("a property's length is cut off")?;
        let length = u32::from_be_bytes(*length) as usize;
        let (value, after) = after.split_at_checked(length).ok_or("a property's value is cut off")?;
        if name.eq_ignore_ascii_case(b"Socket-Type") {
            found.push(value);
        }
        rest = after;
    }
    if found.is_empty() { Err("it names no Socket-Type") } else { Ok(found) }
}

/// The refusal of a socket of this type.
pub(super) fn wrong_type(found: &[u8]) -> ZmtpError {
    ZmtpError::SocketType { found: String::from_utf8_lossy(&found[..found.len().min(16)]).into_owned() }
}

/// READY with these properties.
pub fn ready(properties: &[(&str, &[u8])]) -> Vec<u8> {
    let mut body = b"\x05READY".to_vec();
    for (name, value) in properties {
        body.push(name.len() as u8);
        body.extend_from_slice(name.as_bytes());
        body.extend_from_slice(&(value.len() as u32).to_be_bytes());
        body.extend_from_slice(value);
    }
    frame(COMMAND, &body)
}

/// A part read by a [`Reader`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part<'a> {
    /// A valid greeting.
    Greeting(Vec<u8>),
    /// READY, the whole frame.
    Ready(Vec<u8>),
    /// A later command, the whole frame. If it is a PING, [`Reader::pong`] has the answer.
    Command(Vec<u8>),
    /// The head of a message's frame.
    Head(Head),
    /// The next bytes of that frame's body.
    Body(&'a [u8]),
}

/// Reads one direction of one connection, and checks the needs of every rule: the greeting, the flags, that READY comes first and names a type of socket
/// that the crate can speak with, the length of each frame. It keeps a greeting, a head or a command until that is complete, but no bodies of messages.
#[derive(Clone, Debug)]
pub struct Reader {
    longest: usize,
    /// The greeting, head or command that is still incomplete.
    piece: Vec<u8>,
    greeted: bool,
    ready: bool,
    /// How many bytes of a message's frame are still to come.
    body: u64,
    /// Whether another frame of the same message follows.
    more: bool,
    pong: Option<Vec<u8>>,
}

/// Without a limit for the frames of messages: for the bytes of our own sockets, and for rules that have a limit of their own.
impl Default for Reader {
    fn default() -> Self {
        Reader::new(usize::MAX)
    }
}

impl Reader {
    /// A reader that refuses frames of messages with more than `longest` bytes.
    pub fn new(longest: usize) -> Self {
        Reader { longest, piece: Vec::new(), greeted: false, ready: false, body: 0, more: false, pong: None }
    }

    /// Reads the next part from the front of `bytes`. `None` when all of them are read.
    ///
    /// # Errors
    /// When the connection must be closed. Parts returned before are valid.
    pub fn read<'a>(&mut self, bytes: &mut &'a [u8]) -> Result<Option<Part<'a>>, ZmtpError> {
        while let Some((&byte, rest)) = bytes.split_first() {
            if self.body > 0 {
                let length = usize::try_from(self.body).map_or(bytes.len(), |body| body.min(bytes.len()));
                let (body, rest) = bytes.split_at(length);
                self.body -= length as u64;
                *bytes = rest;
                return Ok(Some(Part::Body(body)));
            }
            self.piece.push(byte);
            *bytes = rest;
            let part = if self.greeted { self.frame()? } else { self.greeting(rest)? };
            if part.is_some() {
                return Ok(part);
            }
        }
        Ok(None)
    }

    /// Checks a greeting as it grows: the first byte reveals another protocol. `rest` is the input after it.
    fn greeting(&mut self, rest: &[u8]) -> Result<Option<Part<'static>>, ZmtpError> {
        let wrong = |at: usize, byte: u8| self.piece.get(at).is_some_and(|read| *read != byte);
        if wrong(0, 0xFF) || wrong(9, 0x7F) {
            let found: Vec<u8> = self.piece.iter().chain(rest).take(16).copied().collect();
            return Err(ZmtpError::NotZmtp { found: String::from_utf8_lossy(&found).into_owned() });
        }
        if let Some(&found) = self.piece.get(10).filter(|version| **version < 3) {
            return Err(ZmtpError::Version { found });
        }
        if self.piece.len() < GREETING {
            return Ok(None);
        }
        let mechanism = self.piece[12..32].split(|byte| *byte == 0).next().unwrap_or_default();
        if mechanism != b"NULL" {
            return Err(ZmtpError::Mechanism { found: String::from_utf8_lossy(mechanism).into_owned() });
        }
        self.greeted = true;
        Ok(Some(Part::Greeting(take(&mut self.piece))))
    }

    /// Checks a head or a command as it grows.
    fn frame(&mut self) -> Result<Option<Part<'static>>, ZmtpError> {
        let found = self.piece[0];
        // A command has one frame, so it never has `MORE`.
        if found & !(MORE | LONG | COMMAND) != 0 || found & (COMMAND | MORE) == COMMAND | MORE {
            return Err(ZmtpError::Flags { found });
        }
        let Some((head, body)) = Head::split(&self.piece) else { return Ok(None) };
        let is_command = head.flags & COMMAND != 0;
        let most = if is_command { MAX_COMMAND } else { self.longest };
        if head.length > most as u64 {
            return Err(ZmtpError::TooLong { bytes: head.length, most });
        }
        if !is_command {
            if !self.ready {
                return Err(ZmtpError::Ready { reason: "it is a message" });
            }
            self.piece.clear();
            (self.body, self.more) = (head.length, head.flags & MORE != 0);
            return Ok(Some(Part::Head(head)));
        }
        if (body.len() as u64) < head.length {
            return Ok(None);
        }
        if self.ready {
            self.pong = pong(body).or(self.pong.take());
            return Ok(Some(Part::Command(take(&mut self.piece))));
        }
        let types = socket_types(&self.piece).map_err(|reason| ZmtpError::Ready { reason })?;
        let is_known = |found: &&[u8]| SOCKET_TYPES.iter().any(|known| known.as_bytes() == *found);
        if let Some(found) = types.into_iter().find(|found| !is_known(found)) {
            return Err(wrong_type(found));
        }
        self.ready = true;
        Ok(Some(Part::Ready(take(&mut self.piece))))
    }

    /// Whether READY has been read.
    pub fn is_ready(&self) -> bool {
        self.ready
    }

    /// Whether the last frame is complete, and the next has not begun.
    pub fn is_between_frames(&self) -> bool {
        self.piece.is_empty() && self.body == 0
    }

    /// Whether a command may be inserted here: after the handshake, and not within a message.
    pub fn is_between_messages(&self) -> bool {
        self.ready && self.is_between_frames() && !self.more
    }

    /// Reads bytes that one of our sockets sends. Returns the last place among them where a command may be inserted.
    pub fn last_gap(&mut self, bytes: &[u8]) -> Option<usize> {
        let (mut rest, mut last) = (bytes, None);
        while let Ok(Some(_)) = self.read(&mut rest) {
            if self.is_between_messages() {
                last = Some(bytes.len() - rest.len());
            }
        }
        last
    }

    /// The answer to the last PING, if one has been read since the last call. Send it between two messages.
    pub fn pong(&mut self) -> Option<Vec<u8>> {
        self.pong.take()
    }
}

/// The PONG that answers a PING: a name, how long the peer waits in tenths of a second, and a context to return.
fn pong(command: &[u8]) -> Option<Vec<u8>> {
    let context = command.strip_prefix(b"\x04PING")?.get(2..)?;
    Some(frame(COMMAND, &[b"\x04PONG", &context[..context.len().min(MAX_CONTEXT)]].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn socket_of_a_type_that_the_crate_does_not_speak_with_is_refused_by_name() {
        let said = |bytes: &[u8]| {
            let (mut reader, mut rest) = (Reader::default(), bytes);
            while reader.read(&mut rest)?.is_some() {}
            Ok::<_, ZmtpError>(())
        };
        for known in SOCKET_TYPES {
            assert_eq!(said(&handshake(known)), Ok(()), "{known}");
        }
        for unknown in ["STREAM", "SERVER", "CLIENT", "DGRAM", "xsub", ""] {
            let refused = said(&handshake(unknown)).unwrap_err().to_string();
            assert!(
                refused.starts_with(&format!("it is a ZeroMQ {unknown}, expected one of PAIR ")),
                "{refused}"
            );
        }
        // Under one name or the other, first or last.
        for names in [["Socket-Type", "socket-type"], ["socket-type", "Socket-Type"], ["Socket-Type"; 2]] {
            for types in [["STREAM", "PUB"], ["PUB", "STREAM"]] {
                let twice = ready(&[(names[0], types[0].as_bytes()), (names[1], types[1].as_bytes())]);
                let all = [&handshake("PUB")[..GREETING], &twice].concat();
                assert!(matches!(said(&all), Err(ZmtpError::SocketType { .. })), "{names:?} {types:?}");
            }
        }
    }

    #[test]
    fn pong_returns_the_context_of_its_ping() {
        assert_eq!(pong(b"\x04PING\0\x0a").unwrap(), b"\x04\x05\x04PONG");
        assert_eq!(pong(b"\x04PING\0\x0aagain").unwrap(), b"\x04\x0a\x04PONGagain");
        assert_eq!(pong(&[b"\x04PING\0\x0a", &[7; 200][..]].concat()).unwrap()[7..], [7; 16]);
        for other in
            [&b""[..], b"\x04PING", b"\x04PING\0", b"\x04PONG\0\x0a", b"\x05READY\0\x0a", b"\x05PING\0\0"]
        {
            assert_eq!(pong(other), None, "{other:?}");
        }
    }

    #[test]
    fn commands_fit_between_messages_only_however_the_bytes_are_cut() {
        let mut bytes = handshake("SUB");
        let mut places = vec![bytes.len()];
        bytes.extend([MORE, 1, b'a', MORE, 0, 0, 2, b'b', b'c']);
        places.push(bytes.len());
        bytes.extend([LONG, 0, 0, 0, 0, 0, 0, 1, 0]);
        bytes.extend([7; 256]);
        places.push(bytes.len());
        bytes.extend([0, 0]);
        places.push(bytes.len());
        bytes.extend([0, 1]);
        for pieces in [1, 2, 3, 7, 64, 1000] {
            let (mut reader, mut at) = (Reader::default(), 0);
            for piece in bytes.chunks(pieces) {
                let place = reader.last_gap(piece).map(|place| at + place);
                let expected = places.iter().rfind(|place| (at + 1..=at + piece.len()).contains(*place));
                assert_eq!(place, expected.copied(), "pieces of {pieces}, at {at}");
                at += piece.len();
                assert_eq!(reader.is_between_messages(), places.contains(&at), "pieces of {pieces}, at {at}");
            }
        }
    }
}
