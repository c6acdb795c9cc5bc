//! The packet format of the `udp` transport. This module does no I/O.
//!
//! | bytes | field |
//! |---|---|
//! | 4 | `SIU` and the format version |
//! | 4 | CRC-32C of all that follows, because UDP's checksum misses 1 in 65,536 corrupt packets |
//! | 8 | the run ID, so that nodes ignore packets from other runs |
//! | 4, 4 | the sender and the intended receiver |
//! | 8, 8 | the sender's incarnation, and the receiver's as known to the sender (0 if unknown) |
//! | 4, 8 | the next expected sequence number, and a bitmap of which of the 64 after it have arrived |
//! | 1 | flags: 1 = has a fragment, 2 = more fragments follow, 4 = requests the receiver's incarnation |
//! | 4 | the fragment's sequence number |
//! | … | the fragment, at most [`MAX_FRAGMENT`] bytes |
//!
//! All numbers are little-endian.

use simnet_core::NodeId;
use simnet_core::checksum::crc32c;

/// The version of the format that this code writes, and the only one it reads.
pub const VERSION: u8 = 1;
/// The maximum message bytes in one packet, chosen so that the packet fits in an Ethernet frame with all
/// headers.
pub const MAX_FRAGMENT: usize = 1200;
/// The length of the packet header, in bytes.
pub const HEAD: usize = 57;

const MAGIC: [u8; 3] = *b"SIU";
const FRAGMENT: u8 = 1;
const MORE: u8 = 2;
const ASKS: u8 = 4;

/// The addressing fields of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The run ID, which the sender and receiver must share.
    pub run: u64,
    /// The node that sent the packet.
    pub from: NodeId,
    /// The intended receiver.
    pub to: NodeId,
}

/// A piece of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fragment {
    /// The fragment's sequence number, which wraps around.
    pub seq: u32,
    /// Whether the message continues in the next fragment.
    pub more: bool,
    /// The payload, at most [`MAX_FRAGMENT`] bytes.
    pub bytes: Vec<u8>,
}

/// What one side of a [link](super::reliable::Link) sends to the other in one packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The sender's incarnation, which increases with every restart.
    pub life: u64,
    /// The receiver's incarnation as known to the sender, or 0 if it is unknown.
    pub to_life: u64,
    /// The cumulative acknowledgment: the next sequence number that the sender expects.
    pub ack: u32,
    /// The selective acknowledgment: bit *i* is set if fragment `ack + 1 + i` has arrived.
    pub sack: u64,
    /// Whether the sender asks the receiver to reply with its incarnation number, which the sender needs
    /// before it can send data.
    pub asks: bool,
    /// The data carried, or `None` in a pure acknowledgment or handshake.
    pub fragment: Option<Fragment>,
}

/// Why a datagram could not be decoded as a packet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PacketError {
    /// The datagram belongs to another protocol, or has an invalid length.
    #[error("a datagram of {length} bytes is not a packet, which has {HEAD} to {most} bytes and begins with \"SIU\"", most = HEAD + MAX_FRAGMENT)]
    NotAPacket {
        /// The length of the datagram, in bytes.
        length: usize,
    },
    /// The packet has an unsupported format version.
    #[error(
        "the packet has format version {found}, but this node uses version {VERSION}; next: start all nodes from the same build"
    )]
    Version {
        /// The version in the packet header.
        found: u8,
    },
    /// The packet was corrupted in transit.
    #[error("the packet was corrupted in transit: its checksum does not match")]
    Checksum,
    /// The flags are invalid, or inconsistent with the payload.
    #[error(
        "the packet has the flags {found:#04x} and a payload of {length} bytes, which is not a valid combination"
    )]
    Flags {
        /// The flags in the packet header.
        found: u8,
        /// The length of the payload, in bytes.
        length: usize,
    },
}

/// Fills in a valid checksum for an arbitrary packet. Does nothing if `bytes` is shorter than a header.
pub fn seal(bytes: &mut [u8]) {
    if bytes.len() >= HEAD {
        let checksum = crc32c(&[&bytes[8..]]);
        bytes[4..8].copy_from_slice(&checksum.to_le_bytes());
    }
}

impl Segment {
    /// Encodes the segment as a packet.
    pub fn encode(&self, route: Route) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEAD + self.fragment.as_ref().map_or(0, |data| data.bytes.len()));
        bytes.extend_from_slice(&MAGIC);
        bytes.push(VERSION);
        // Leave space for the checksum, which `seal` fills in.
        bytes.extend_from_slice(&[0; 4]);
        bytes.extend_from_slice(&route.run.to_le_bytes());
        bytes.extend_from_slice(&route.from.0.to_le_bytes());
        bytes.extend_from_slice(&route.to.0.to_le_bytes());
        bytes.extend_from_slice(&self.life.to_le_bytes());
        bytes.extend_from_slice(&self.to_life.to_le_bytes());
        bytes.extend_from_slice(&self.ack.to_le_bytes());
        bytes.extend_from_slice(&self.sack.to_le_bytes());
        let asks = if self.asks { ASKS } else { 0 };
        match &self.fragment {
            None => bytes.extend_from_slice(&[asks, 0, 0, 0, 0]),
            Some(fragment) => {
                bytes.push(asks | FRAGMENT | if fragment.more { MORE } else { 0 });
                bytes.extend_from_slice(&fragment.seq.to_le_bytes());
                bytes.extend_from_slice(&fragment.bytes);
            }
        }
        seal(&mut bytes);
        bytes
    }

    /// Decodes a packet.
    ///
    /// # Errors
    /// Fails if `bytes` is not a valid packet.
    pub fn decode(bytes: &[u8]) -> Result<(Route, Self), PacketError> {
        let length = bytes.len();
        if !bytes.starts_with(&MAGIC) || length > HEAD + MAX_FRAGMENT {
            return Err(PacketError::NotAPacket { length });
        }
        let head = bytes.first_chunk::<HEAD>().ok_or(PacketError::NotAPacket { length })?;
        if head[3] != VERSION {
            return Err(PacketError::Version { found: head[3] });
        }
        if head[4..8] != crc32c(&[&bytes[8..]]).to_le_bytes() {
            return Err(PacketError::Checksum);
        }

        // The offsets follow from the table in the module documentation.
        let u32_at = |at: usize| u32::from_le_bytes(head[at..at + 4].try_into().expect("4 bytes"));
        let u64_at = |at: usize| u64::from_le_bytes(head[at..at + 8].try_into().expect("8 bytes"));
        let flags = head[52];
        let rest = &bytes[HEAD..];
        let fragment = match flags & !ASKS {
            0 if rest.is_empty() => None,
            flags if flags & !MORE == FRAGMENT => {
                Some(Fragment { seq: u32_at(53), more: flags & MORE != 0, bytes: rest.to_vec() })
            }
            _ => return Err(PacketError::Flags { found: flags, length: rest.len() }),
        };

        let route = Route { run: u64_at(8), from: NodeId(u32_at(16)), to: NodeId(u32_at(20)) };
        let asks = flags & ASKS != 0;
        let segment = Segment {
            life: u64_at(24),
            to_life: u64_at(32),
            ack: u32_at(40),
            sack: u64_at(44),
            asks,
            fragment,
        };
        Ok((route, segment))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::wire::mutation::Mutations;
    use proptest::prelude::*;

    const ROUTE: Route = Route { run: 0xFEED, from: NodeId(1), to: NodeId(2) };

    fn segment() -> Segment {
        let fragment = Some(Fragment { seq: u32::MAX, more: true, bytes: b"ask".to_vec() });
        Segment { life: 9, to_life: 8, ack: 7, sack: 5, asks: false, fragment }
    }

    /// Released nodes use these bytes, so a change requires a new format version.
    #[test]
    fn encoding_matches_golden_bytes() {
        let golden = "534955010b7afbeaedfe0000000000000100000002000000090000000000000008000000000000000700000005000000000000\
                      0003ffffffff61736b";
        let hex: String = segment().encode(ROUTE).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, golden);
    }

    #[test]
    fn errors_report_what_was_read_and_what_was_expected() {
        let refused = |bytes: &[u8]| Segment::decode(bytes).unwrap_err().to_string();
        assert!(refused(b"hello").starts_with("a datagram of 5 bytes is not a packet, which has 57 to 1257"));
        let mut altered = segment().encode(ROUTE);
        altered[20] ^= 1;
        assert!(refused(&altered).contains("corrupted in transit"));
        altered[3] = 2;
        assert!(refused(&altered).contains("version 2, but this node uses version 1"));
    }

    proptest! {
        #[test]
        fn packets_round_trip(
            (life, to_life, sack, ack) in any::<(u64, u64, u64, u32)>(),
            asks in any::<bool>(),
            data in any::<Option<(u32, bool, Vec<u8>)>>(),
        ) {
            let fragment = data.map(|(seq, more, bytes)| Fragment { seq, more, bytes });
            let segment = Segment { life, to_life, ack, sack, asks, fragment };
            prop_assert_eq!(Segment::decode(&segment.encode(ROUTE)), Ok((ROUTE, segment)));
        }
    }

    #[test]
    fn mutated_packets_are_refused_and_never_panic() {
        let sent = segment().encode(ROUTE);
        let mut mutations = Mutations::new(3);
        for _ in 0..mutations.bounded(100_000) {
            let mutated = mutations.mutate(&sent);
            if let Ok(read) = Segment::decode(mutated) {
                assert_eq!(read, (ROUTE, segment()));
            }
        }
    }
}
