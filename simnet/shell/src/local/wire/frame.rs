//! The wire format for messages between live nodes. This module does no I/O.
//!
//! | bytes | field |
//! |---|---|
//! | 3 | `SIM` |
//! | 1 | the format version, [`VERSION`] |
//! | 4 | the length of the body, little-endian; at most [`MAX_BODY`] |
//! | 4 | CRC-32C of the length and the body, little-endian |
//! | … | the body: a [`Frame`], encoded with postcard |
//!
//! A body is either a [`Hello`], which identifies the sender, or an [`Envelope`], which holds a message ID,
//! the sender's vector clock (Fidge 1988, Mattern 1989) and the separately encoded protocol message. The
//! clock allows the traces of several processes to be merged. The ID distinguishes a duplicate from a new
//! message with the same contents.
//!
//! ```
//! use simnet::NodeId;
//! use simnet::local::frame::{Decoder, Frame, Envelope};
//!
//! let envelope = Envelope { from: NodeId(1), id: 7, clock: vec![3, 9], message: vec![42] };
//! let bytes = Frame::Letter(envelope.clone()).encode();
//! let mut decoder = Decoder::default();
//! // A stream may deliver bytes in chunks of any size, here one at a time.
//! for byte in &bytes[..bytes.len() - 1] {
//!     decoder.push(&[*byte]);
//!     assert_eq!(decoder.next(), Ok(None));
//! }
//! decoder.push(&bytes[bytes.len() - 1..]);
//! assert_eq!(decoder.next(), Ok(Some(Frame::Letter(envelope))));
//! ```

use serde::{Deserialize, Serialize};
use simnet_core::NodeId;
use simnet_core::checksum::crc32c;

/// The version of the format that this code writes, and the only one it reads.
pub const VERSION: u8 = 1;
/// The maximum length of a body, in bytes. A longer one is rejected before any memory is allocated for it.
#[doc(hidden)]
pub const MAX_BODY: usize = 8 << 20;

const MAGIC: [u8; 3] = *b"SIM";
/// The length of the frame header, in bytes.
pub const HEAD: usize = 12;

/// The first frame on a connection, which identifies the sender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The sender's run ID. Nodes of different runs reject each other, even if one reuses another's port.
    pub run: u64,
    /// The sending node, which must differ from `to`.
    pub from: NodeId,
    /// The intended receiver.
    pub to: NodeId,
    /// The number of nodes in the sender's cluster.
    pub nodes: u32,
}

/// An encoded protocol message, with the metadata needed to trace it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The sending node, which must match the connection's [`Hello`].
    pub from: NodeId,
    /// The message ID, which is unique across all incarnations of the sender.
    pub id: u64,
    /// The sender's vector clock at the time of sending, with one entry per node.
    pub clock: Vec<u64>,
    /// The protocol message, encoded with postcard.
    #[serde(with = "serde_bytes")]
    pub message: Vec<u8>,
}

/// The body of one frame.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Frame {
    /// Identifies the sender.
    Hello(Hello),
    /// Carries a protocol message.
    Letter(Envelope),
}

/// Why bytes could not be decoded as a frame.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The bytes belong to another protocol.
    #[error("the peer sent {found:?}, but a frame begins with \"SIM\"; is the peer a simnet node?")]
    NotAFrame {
        /// The first bytes, as text.
        found: String,
    },
    /// The frame has an unsupported format version.
    #[error(
        "the frame has format version {found}, but this node uses version {VERSION}; next: start all nodes from the same build"
    )]
    Version {
        /// The version in the frame header.
        found: u8,
    },
    /// The length is too large.
    #[error("the frame has {length} bytes, but the limit is {MAX_BODY}")]
    Oversized {
        /// The body length that the header declares, in bytes.
        length: u32,
    },
    /// The frame was corrupted in transit.
    #[error(
        "the frame was corrupted in transit: it carries the checksum {found:#010x}, but its contents have {computed:#010x}"
    )]
    Checksum {
        /// The checksum in the frame.
        found: u32,
        /// The checksum computed from the received bytes.
        computed: u32,
    },
    /// The body is malformed.
    #[error("the frame's body of {length} bytes is neither a hello nor an envelope: {reason}")]
    Body {
        /// The length of the body, in bytes.
        length: usize,
        /// Why the body could not be decoded.
        reason: String,
    },
}

impl Frame {
    /// Encodes the frame, including its header.
    ///
    /// # Panics
    /// Panics if the body is longer than [`MAX_BODY`]. A node never sends such a frame; see
    /// [`longest_message`](super::transport::TransportKind::longest_message).
    pub fn encode(&self) -> Vec<u8> {
        seal(&postcard::to_vec(self).expect("frames are plain data"))
    }

    /// Decodes `bytes` as exactly one frame.
    ///
    /// # Errors
    /// Fails if the frame is invalid, incomplete or followed by more bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        let reason = match take(bytes)? {
            Some((frame, taken)) if taken == bytes.len() => return Ok(frame),
            Some((_, taken)) => format!("{} bytes follow the frame", bytes.len() - taken),
            None => "the frame is truncated".to_string(),
        };
        Err(FrameError::Body { length: bytes.len().saturating_sub(HEAD), reason })
    }
}

/// Prepends a header with a valid checksum to an arbitrary `body`.
///
/// # Panics
/// Panics if `body` is longer than [`MAX_BODY`].
pub fn seal(body: &[u8]) -> Vec<u8> {
    let length = body.len();
    assert!(length <= MAX_BODY, "the frame body has {length} bytes, and the limit is {MAX_BODY}");
    let length = (length as u32).to_le_bytes();
    [&MAGIC[..], &[VERSION], &length, &crc32c(&[&length, body]).to_le_bytes(), body].concat()
}

/// Decodes frames from a byte stream. It buffers at most one frame plus the bytes pushed since.
#[derive(Debug, Default)]
pub struct Decoder {
    bytes: Vec<u8>,
    /// The number of leading bytes that have already been decoded.
    taken: usize,
}

impl Decoder {
    /// Appends received bytes to the buffer.
    pub fn push(&mut self, bytes: &[u8]) {
        // Discard decoded bytes here instead of after each frame, so that the buffer is shifted only once per
        // read.
        self.bytes.drain(..self.taken);
        self.taken = 0;
        self.bytes.extend_from_slice(bytes);
    }

    /// Returns the next frame, or `None` if more bytes are needed.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid frame. The stream cannot be resynchronized, so close the
    /// connection.
    #[allow(
        clippy::should_implement_trait,
        reason = "unlike an iterator, this yields more frames after `None`"
    )]
    pub fn next(&mut self) -> Result<Option<Frame>, FrameError> {
        let Some((frame, taken)) = take(&self.bytes[self.taken..])? else { return Ok(None) };
        self.taken += taken;
        Ok(Some(frame))
    }

    /// Returns whether no undecoded bytes remain, so that the stream may end cleanly here.
    pub fn is_empty(&self) -> bool {
        self.taken == self.bytes.len()
    }
}

/// Decodes the frame at the start of `bytes`, and returns it with its length. Returns `None` if it is
/// incomplete.
fn take(bytes: &[u8]) -> Result<Option<(Frame, usize)>, FrameError> {
    // Reject another protocol at its first wrong byte, without waiting for a whole header.
    let magic = &bytes[..bytes.len().min(3)];
    if !MAGIC.starts_with(magic) {
        let found = String::from_utf8_lossy(&bytes[..bytes.len().min(16)]).into_owned();
        return Err(FrameError::NotAFrame { found });
    }
    if let Some(&found) = bytes.get(3)
        && found != VERSION
    {
        return Err(FrameError::Version { found });
    }

    let Some(head) = bytes.first_chunk::<HEAD>() else { return Ok(None) };
    let word = |at: usize| u32::from_le_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
    let length = word(4);
    let found = word(8);
    if length as usize > MAX_BODY {
        return Err(FrameError::Oversized { length });
    }

    let end = HEAD + length as usize;
    let Some(body) = bytes.get(HEAD..end) else { return Ok(None) };
    let computed = crc32c(&[&head[4..8], body]);
    if found != computed {
        return Err(FrameError::Checksum { found, computed });
    }

    let malformed = |reason: String| FrameError::Body { length: body.len(), reason };
    match simnet_core::encoding::take_from_bytes(body) {
        Ok((frame, [])) => Ok(Some((frame, end))),
        Ok((_, rest)) => Err(malformed(format!("{} trailing bytes", rest.len()))),
        Err(error) => Err(malformed(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::wire::mutation::Mutations;
    use proptest::prelude::*;
    use std::assert_matches;

    fn envelope() -> Frame {
        Frame::Letter(Envelope { from: NodeId(2), id: 300, clock: vec![1, 0, 200], message: b"ask".to_vec() })
    }

    /// Released nodes use these bytes, so a change requires a new format version.
    #[test]
    fn encoding_matches_golden_bytes() {
        let hello = Frame::Hello(Hello { run: 0xFEED, from: NodeId(1), to: NodeId(0), nodes: 3 });
        assert_eq!(
            hello.encode(),
            [b'S', b'I', b'M', 1, 7, 0, 0, 0, 0x25, 0x0D, 0xF2, 0xEE, 0, 0xED, 0xFD, 0x03, 1, 0, 3],
            "{:02x?}",
            hello.encode()
        );
        assert_eq!(
            envelope().encode(),
            [
                b'S', b'I', b'M', 1, 13, 0, 0, 0, 0x80, 0x83, 0x9F, 0xE4, 1, 2, 0xAC, 0x02, 3, 1, 0, 0xC8,
                0x01, 3, b'a', b's', b'k'
            ],
            "{:02x?}",
            envelope().encode()
        );
    }

    #[test]
    fn errors_report_what_was_read_and_what_was_expected() {
        let refused = |bytes: &[u8]| Frame::decode(bytes).unwrap_err().to_string();
        assert!(
            refused(b"GET / HTTP/1.1\r\n\r\n")
                .starts_with("the peer sent \"GET / HTTP/1.1\\r\\n\", but a frame")
        );
        assert!(
            refused(b"SIM\x02").starts_with("the frame has format version 2, but this node uses version 1")
        );
        assert!(
            refused(b"SIM\x01\xFF\xFF\xFF\xFF....")
                .starts_with("the frame has 4294967295 bytes, but the limit is")
        );
        let mut altered = envelope().encode();
        *altered.last_mut().unwrap() ^= 1;
        assert!(refused(&altered).contains("corrupted in transit"));
        altered.pop();
        assert!(refused(&altered).contains("the frame is truncated"));
    }

    #[test]
    fn another_protocol_is_rejected_at_its_first_byte() {
        let mut decoder = Decoder::default();
        decoder.push(b"G");
        assert_matches!(decoder.next(), Err(FrameError::NotAFrame { .. }));
    }

    #[test]
    fn an_oversized_frame_is_rejected_before_its_body_arrives() {
        let mut decoder = Decoder::default();
        decoder.push(b"SIM\x01\xFF\xFF\xFF\x7F\0\0\0\0");
        assert_eq!(decoder.next(), Err(FrameError::Oversized { length: 0x7FFF_FFFF }));
    }

    fn frames() -> impl Strategy<Value = Frame> {
        let hello =
            (any::<u64>(), any::<u32>(), any::<u32>(), any::<u32>()).prop_map(|(run, from, to, nodes)| {
                Frame::Hello(Hello { run, from: NodeId(from), to: NodeId(to), nodes })
            });
        let envelope = (any::<u32>(), any::<u64>(), any::<Vec<u64>>(), any::<Vec<u8>>()).prop_map(
            |(from, id, clock, message)| Frame::Letter(Envelope { from: NodeId(from), id, clock, message }),
        );
        prop_oneof![hello, envelope]
    }

    proptest! {
        #[test]
        fn frames_round_trip_however_the_stream_is_split(
            sent in prop::collection::vec(frames(), 1..5),
            cuts in prop::collection::vec(1_usize..40, 1..40),
        ) {
            let bytes: Vec<u8> = sent.iter().flat_map(Frame::encode).collect();
            let mut decoder = Decoder::default();
            let mut received = Vec::new();
            let mut rest = &bytes[..];
            for cut in cuts.iter().cycle() {
                let (now, later) = rest.split_at(rest.len().min(*cut));
                decoder.push(now);
                while let Some(frame) = decoder.next().unwrap() {
                    received.push(frame);
                }
                rest = later;
                if rest.is_empty() {
                    break;
                }
            }
            prop_assert_eq!(received, sent);
            prop_assert!(decoder.is_empty());
        }
    }

    /// A corrupted frame must never be decoded. The checksum detects every mutation that leaves the header
    /// intact.
    #[test]
    fn mutated_frames_are_refused_and_never_panic() {
        let sent = [envelope().encode(), envelope().encode()].concat();
        let mut mutations = Mutations::new(1);
        let mut refused = 0;
        for _ in 0..mutations.bounded(100_000) {
            let mut decoder = Decoder::default();
            decoder.push(mutations.mutate(&sent));
            loop {
                match decoder.next() {
                    Ok(Some(frame)) => assert_eq!(frame, envelope()),
                    Ok(None) => break,
                    Err(_) => {
                        refused += 1;
                        break;
                    }
                }
            }
        }
        assert!(refused > 10_000, "only {refused} were refused: the mutations are too weak");
    }
}
