//! An incremental parser for ZMTP 3, the protocol between ZeroMQ sockets (ZeroMQ RFCs 23 and 37). It turns
//! bytes into [parts](Part), and does no I/O.
//!
//! Each side begins with a greeting of 64 bytes: a signature, the version, the security mechanism. Then it
//! sends frames:
//!
//! | bytes | meaning |
//! |---|---|
//! | 1 | flags: [`MORE`] frames of this message follow, the length is [`LONG`], the frame is a [`COMMAND`] |
//! | 1, or 8 with `LONG` | the length of the body, most significant byte first |
//! | that many | the body |
//!
//! The first frame is the READY command, which declares the socket type. It is followed by messages of one or
//! more frames, with other commands between them. A peer that sends PING closes the connection unless it
//! receives PONG.
//!
//! # Why not use the `zeromq` crate's parser?
//! Version 0.7 allocates whatever length a frame declares, so 9 bytes from a peer can exhaust memory. It also
//! never answers a PING. Every lab that uses the crate therefore reads each connection through a
//! relay first (as in lab 01), which combines a [`Reader`] with a traffic filter. The `zmq`
//! transport between nodes needs neither the crate nor the proxy, because it takes its messages directly from
//! the reader.
//!
//! | filter | allowed traffic |
//! |---|---|
//! | `dealer.rs`, for nodes | single-frame messages from one DEALER |
//! | lab 01, `relay/lengths.rs` | messages of bounded length, in a bounded number of frames |
//! | lab 01, `proxy/gate.rs` | a bounded number of subscriptions, which end with their subscriber |
//! | lab 04, `gate.rs` | all messages, truncated if they are too long |

pub use super::dealer::{Gate, MAX_MESSAGE};
use std::mem::take;

/// The length of a greeting, in bytes.
pub const GREETING: usize = 64;
/// Flag: more frames of the same message follow.
pub const MORE: u8 = 1;
/// Flag: the length field has 8 bytes instead of 1.
pub const LONG: u8 = 2;
/// Flag: the frame is a command.
pub const COMMAND: u8 = 4;

/// The maximum length of a command, in bytes.
pub const MAX_COMMAND: usize = 1024;
/// The maximum length of a READY command, in bytes.
pub const MAX_READY: usize = MAX_COMMAND;
/// The maximum length of the PING context that a PONG echoes, in bytes.
const MAX_CONTEXT: usize = 16;

/// Why a ZeroMQ connection must be closed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ZmtpError {
    /// The peer speaks another protocol.
    #[error(
        "the peer sent `{}` instead of the greeting of ZeroMQ's ZMTP 3; is the peer a ZeroMQ program?",
        found.escape_debug()
    )]
    NotZmtp {
        /// The first bytes, as text.
        found: String,
    },
    /// The peer uses a ZMTP version older than 3.
    #[error("the peer uses ZMTP version {found}, but version 3 is required")]
    Version {
        /// The major version in the greeting.
        found: u8,
    },
    /// The peer requires authentication, which is not supported.
    #[error(
        "the peer uses the security mechanism {found:?}, but only NULL (no passwords or keys) is supported"
    )]
    Mechanism {
        /// The security mechanism in the greeting.
        found: String,
    },
    /// The first frame is not a valid READY.
    #[error("the handshake is not a valid READY of at most {MAX_READY} bytes: {reason}")]
    Ready {
        /// What is wrong with the frame.
        reason: &'static str,
    },
    /// The peer's socket has the wrong type.
    #[error("the peer is a ZeroMQ {found}, but it must be {}", expected(found))]
    SocketType {
        /// The socket type in the peer's READY.
        found: String,
    },
    /// A frame has invalid flags.
    #[error("the peer sent a ZMTP frame with the flags {found:#04x}, of which some are reserved")]
    Flags {
        /// The frame's flags byte.
        found: u8,
    },
    /// A command after the handshake, where only heartbeats are expected.
    #[error("the peer sent a ZMTP command after the handshake that is neither PING nor PONG")]
    Command,
    /// A message of several frames, where one is expected.
    #[error("the peer sent a message of several parts, but only one is allowed")]
    Parts,
    /// A message that is too long for a node.
    #[error("the peer announced a message of {length} bytes, but the limit is {MAX_MESSAGE}")]
    Oversized {
        /// The declared length, in bytes.
        length: u64,
    },
    /// A frame that is too long.
    #[error("the peer announced a frame of {bytes} bytes, but the limit is {most}")]
    TooLong {
        /// The declared length, in bytes.
        bytes: u64,
        /// The limit, in bytes.
        most: usize,
    },
    /// A message has too many frames, or too many bytes in total.
    #[error(
        "the peer's message has {bytes} bytes in {frames} frames so far, but the limit is {most_bytes} bytes in {most_frames} frames"
    )]
    TooMuch {
        /// The total length declared so far, in bytes.
        bytes: usize,
        /// The number of frames so far.
        frames: usize,
        /// The limit on the total length, in bytes.
        most_bytes: usize,
        /// The limit on the number of frames.
        most_frames: usize,
    },
    /// Too many subscriptions on one connection.
    #[error("the peer has exceeded the limit of {most} subscriptions")]
    TooMany {
        /// The limit on subscriptions per connection.
        most: usize,
    },
    /// The peer does not read what it is sent.
    #[error("the peer has stopped reading, and is blocking other peers")]
    Stalled,
}

/// The socket types that the `zeromq` crate supports. STREAM is excluded, because the crate only recognizes
/// its name, and its XSUB panics on such a peer.
const SOCKET_TYPES: [&str; 11] =
    ["PAIR", "PUB", "SUB", "REQ", "REP", "DEALER", "ROUTER", "PULL", "PUSH", "XPUB", "XSUB"];

/// Describes, for an error message, the socket type that was expected instead of `found`. If `found` is a
/// supported type, it must have been rejected by a simnet node, which accepts only DEALER.
fn expected(found: &str) -> String {
    if SOCKET_TYPES.contains(&found) {
        return "a DEALER".to_string();
    }
    format!("one of {}", SOCKET_TYPES.join(" "))
}

/// The header of a ZMTP frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// A combination of [`MORE`], [`LONG`] and [`COMMAND`].
    pub flags: u8,
    /// The length of the body, in bytes.
    pub length: u64,
}

impl Head {
    /// Splits `bytes` into the leading header and the rest. Returns `None` if the header is incomplete.
    pub fn split(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (&flags, rest) = bytes.split_first()?;
        let (length, rest) = if flags & LONG == 0 {
            rest.split_first().map(|(length, rest)| (u64::from(*length), rest))?
        } else {
            rest.split_first_chunk().map(|(length, rest)| (u64::from_be_bytes(*length), rest))?
        };
        Some((Head { flags, length }, rest))
    }

    /// Encodes the header. Uses the long form if [`LONG`] is set or the length exceeds 255.
    pub fn to_bytes(self) -> Vec<u8> {
        match u8::try_from(self.length) {
            Ok(length) if self.flags & LONG == 0 => vec![self.flags, length],
            _ => [&[self.flags | LONG][..], &self.length.to_be_bytes()].concat(),
        }
    }
}

/// Encodes a frame with these flags and this body.
pub fn frame(flags: u8, body: &[u8]) -> Vec<u8> {
    let mut frame = Head { flags, length: body.len() as u64 }.to_bytes();
    frame.extend_from_slice(body);
    frame
}

/// Encodes the greeting and READY command for a socket type such as `SUB`.
pub fn handshake(socket_type: &str) -> Vec<u8> {
    let mut greeting = vec![0; GREETING];
    // The signature, and then the major version.
    greeting[0] = 0xFF;
    greeting[9] = 0x7F;
    greeting[10] = 3;
    greeting[12..16].copy_from_slice(b"NULL");
    [greeting, ready(&[("Socket-Type", socket_type.as_bytes())])].concat()
}

/// Returns the `Socket-Type` values in a READY frame. There are several only if the property is repeated.
pub(super) fn socket_types(ready: &[u8]) -> Result<Vec<&[u8]>, &'static str> {
    let body = Head::split(ready).and_then(|(_, body)| body.strip_prefix(b"\x05READY"));
    let mut rest = body.ok_or("it is a command other than READY")?;
    let mut found = Vec::new();
    while let Some((&length, after)) = rest.split_first() {
        let (name, after) = after.split_at_checked(length.into()).ok_or("a property's name is truncated")?;
        let (length, after) = after.split_first_chunk::<4>().ok_or("a property's length is truncated")?;
        let length = u32::from_be_bytes(*length) as usize;
        let (value, after) = after.split_at_checked(length).ok_or("a property's value is truncated")?;
        if name.eq_ignore_ascii_case(b"Socket-Type") {
            found.push(value);
        }
        rest = after;
    }
    if found.is_empty() { Err("it has no Socket-Type") } else { Ok(found) }
}

/// Returns whether `command`, a whole frame, is a PING or a PONG.
pub(super) fn is_heartbeat(command: &[u8]) -> bool {
    Head::split(command)
        .is_some_and(|(_, body)| body.starts_with(b"\x04PING") || body.starts_with(b"\x04PONG"))
}

/// Builds the error for a peer of socket type `found`.
pub(super) fn wrong_type(found: &[u8]) -> ZmtpError {
    ZmtpError::SocketType { found: String::from_utf8_lossy(&found[..found.len().min(16)]).into_owned() }
}

/// Encodes a READY command with these properties.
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

/// One piece of a ZMTP byte stream, as parsed by a [`Reader`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part<'a> {
    /// A valid greeting.
    Greeting(Vec<u8>),
    /// The READY command, as a whole frame.
    Ready(Vec<u8>),
    /// A later command, as a whole frame. If it is a PING, [`Reader::pong`] returns the reply.
    Command(Vec<u8>),
    /// The header of a message frame.
    Head(Head),
    /// The next bytes of that frame's body.
    Body(&'a [u8]),
}

/// Parses one direction of one connection.
///
/// It performs the checks that every filter needs: the greeting, the flags, the length of each frame, and
/// that the first frame is a READY with a supported socket type. It buffers a greeting, header or command
/// until it is complete, but never buffers message bodies.
#[derive(Clone, Debug)]
pub struct Reader {
    longest: usize,
    /// The bytes received so far of an incomplete greeting, header or command.
    piece: Vec<u8>,
    greeted: bool,
    ready: bool,
    /// The number of bytes remaining in the current message frame.
    body: u64,
    /// Whether another frame of the same message follows.
    more: bool,
    pong: Option<Vec<u8>>,
}

/// Creates a reader with no limit on message frames, for the output of local sockets and for filters that
/// enforce their own limit.
impl Default for Reader {
    fn default() -> Self {
        Reader::new(usize::MAX)
    }
}

impl Reader {
    /// Creates a reader that rejects message frames longer than `longest` bytes.
    pub fn new(longest: usize) -> Self {
        Reader { longest, piece: Vec::new(), greeted: false, ready: false, body: 0, more: false, pong: None }
    }

    /// Reads the next part from the front of `bytes`. Returns `None` once `bytes` is exhausted.
    ///
    /// # Errors
    /// Fails if the connection must be closed. Parts returned earlier remain valid.
    pub fn read<'a>(&mut self, bytes: &mut &'a [u8]) -> Result<Option<Part<'a>>, ZmtpError> {
        while let Some((&byte, rest)) = bytes.split_first() {
            if self.body > 0 {
                let length = self.body.min(bytes.len() as u64) as usize;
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

    /// Validates a partial greeting, so that another protocol is rejected at its first byte. `rest` is the
    /// remaining input, which the error quotes.
    fn greeting(&mut self, rest: &[u8]) -> Result<Option<Part<'static>>, ZmtpError> {
        // Bytes 0 and 9 are the signature, byte 10 is the major version, and bytes 12 to 31 are the mechanism.
        let differs_at = |at: usize, byte: u8| self.piece.get(at).is_some_and(|read| *read != byte);
        if differs_at(0, 0xFF) || differs_at(9, 0x7F) {
            let found: Vec<u8> = self.piece.iter().chain(rest).take(16).copied().collect();
            return Err(ZmtpError::NotZmtp { found: String::from_utf8_lossy(&found).into_owned() });
        }
        if let Some(&found) = self.piece.get(10)
            && found < 3
        {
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

    /// Validates a partial header or command, and returns it once it is complete.
    fn frame(&mut self) -> Result<Option<Part<'static>>, ZmtpError> {
        let flags = self.piece[0];
        let has_reserved_flags = flags & !(MORE | LONG | COMMAND) != 0;
        // A command has one frame, so it never has `MORE`.
        let is_multipart_command = flags & COMMAND != 0 && flags & MORE != 0;
        if has_reserved_flags || is_multipart_command {
            return Err(ZmtpError::Flags { found: flags });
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
            self.body = head.length;
            self.more = head.flags & MORE != 0;
            return Ok(Some(Part::Head(head)));
        }

        if (body.len() as u64) < head.length {
            return Ok(None);
        }
        if self.ready {
            if let Some(pong) = pong(body) {
                self.pong = Some(pong);
            }
            return Ok(Some(Part::Command(take(&mut self.piece))));
        }

        let types = socket_types(&self.piece).map_err(|reason| ZmtpError::Ready { reason })?;
        for found in types {
            if !SOCKET_TYPES.iter().any(|known| known.as_bytes() == found) {
                return Err(wrong_type(found));
            }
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

    /// Parses bytes that a local ZeroMQ socket sends. Returns the last offset in them that is between two
    /// messages, where a command such as PONG may be inserted.
    pub fn last_gap(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut rest = bytes;
        let mut last = None;
        while let Ok(Some(_)) = self.read(&mut rest) {
            if self.is_between_messages() {
                last = Some(bytes.len() - rest.len());
            }
        }
        last
    }

    /// Takes the reply to the latest PING, if one has arrived since the last call. Send it between two
    /// messages.
    pub fn pong(&mut self) -> Option<Vec<u8>> {
        self.pong.take()
    }
}

/// Returns the PONG for `command` if it is a PING. A PING consists of its name, a TTL in tenths of a second,
/// and a context to echo.
fn pong(command: &[u8]) -> Option<Vec<u8>> {
    let context = command.strip_prefix(b"\x04PING")?.get(2..)?;
    Some(frame(COMMAND, &[b"\x04PONG", &context[..context.len().min(MAX_CONTEXT)]].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn unsupported_socket_types_are_refused_by_name() {
        let read_all = |bytes: &[u8]| {
            let mut reader = Reader::default();
            let mut rest = bytes;
            while reader.read(&mut rest)?.is_some() {}
            Ok::<_, ZmtpError>(())
        };
        for known in SOCKET_TYPES {
            assert_eq!(read_all(&handshake(known)), Ok(()), "{known}");
        }
        for unknown in ["STREAM", "SERVER", "CLIENT", "DGRAM", "xsub", ""] {
            let refused = read_all(&handshake(unknown)).unwrap_err().to_string();
            assert!(
                refused.starts_with(&format!("the peer is a ZeroMQ {unknown}, but it must be one of PAIR ")),
                "{refused}"
            );
        }
        // A repeated property is rejected whatever its case, and whichever value comes first.
        for names in [["Socket-Type", "socket-type"], ["socket-type", "Socket-Type"], ["Socket-Type"; 2]] {
            for types in [["STREAM", "PUB"], ["PUB", "STREAM"]] {
                let twice = ready(&[(names[0], types[0].as_bytes()), (names[1], types[1].as_bytes())]);
                let all = [&handshake("PUB")[..GREETING], &twice].concat();
                assert_matches!(read_all(&all), Err(ZmtpError::SocketType { .. }), "{names:?} {types:?}");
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
    fn commands_may_be_inserted_only_between_messages_however_the_input_is_split() {
        let mut bytes = handshake("SUB");
        let mut gaps = vec![bytes.len()];
        bytes.extend([MORE, 1, b'a', MORE, 0, 0, 2, b'b', b'c']);
        gaps.push(bytes.len());
        bytes.extend([LONG, 0, 0, 0, 0, 0, 0, 1, 0]);
        bytes.extend([7; 256]);
        gaps.push(bytes.len());
        bytes.extend([0, 0]);
        gaps.push(bytes.len());
        bytes.extend([0, 1]);
        for pieces in [1, 2, 3, 7, 64, 1000] {
            let mut reader = Reader::default();
            let mut at = 0;
            for piece in bytes.chunks(pieces) {
                let gap = reader.last_gap(piece).map(|gap| at + gap);
                let expected = gaps.iter().rfind(|gap| (at + 1..=at + piece.len()).contains(*gap));
                assert_eq!(gap, expected.copied(), "pieces of {pieces}, at {at}");
                at += piece.len();
                assert_eq!(reader.is_between_messages(), gaps.contains(&at), "pieces of {pieces}, at {at}");
            }
        }
    }
}
