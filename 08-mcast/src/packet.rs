//! The packets that sources and receivers exchange (RFC 3208, sections 8 and 13). Provided code.

use crate::serial::Sqn;
use crate::stream::Parts;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;
use std::sync::Arc;

/// A transport session identifier, which identifies one run of a source. A restarted source gets a new one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tsi {
    /// The globally unique source identifier.
    pub gsi: [u8; 6],
    /// The source's port, which distinguishes sessions that have the same `gsi`.
    pub port: u16,
}

impl fmt::Display for Tsi {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in self.gsi {
            write!(f, "{byte:02x}")?;
        }
        write!(f, ":{}", self.port)
    }
}

impl fmt::Debug for Tsi {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Tsi {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_tsi(text).ok_or_else(|| {
            format!("a session identifier must be 12 hexadecimal digits, a colon and a port, got `{text}`")
        })
    }
}

fn parse_tsi(text: &str) -> Option<Tsi> {
    let (digits, port) = text.split_once(':')?;
    if digits.len() != 12 {
        return None;
    }
    // The 12 digits fill only the last 6 of the 8 bytes.
    let [_, _, gsi @ ..] = u64::from_str_radix(digits, 16).ok()?.to_be_bytes();
    Some(Tsi { gsi, port: port.parse().ok()? })
}

/// A packet of the PGM multicast protocol, or a request from the local program that publishes through a
/// source. A source multicasts all its packets to the group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Packet {
    /// Source path message: announces the edges of the transmit window, and the address for NAKs.
    Spm {
        /// The session that sent the packet.
        tsi: Tsi,
        /// The sequence number of this source path message (SPM). It is separate from the numbers of data
        /// packets, and lets receivers ignore stale SPMs.
        number: Sqn,
        /// The trailing edge: the oldest packet that the source can still retransmit.
        trail: Sqn,
        /// The leading edge: the newest packet sent, or `trail - 1` if none has been sent.
        lead: Sqn,
        /// The source's address, to which receivers send their retransmission requests (NAKs).
        path: Ipv4Addr,
        /// Whether the source has finished, so that `lead` is its last packet.
        fin: bool,
    },
    /// Original data.
    Odata {
        /// The session that sent the packet.
        tsi: Tsi,
        /// The packet's sequence number.
        sqn: Sqn,
        /// The oldest packet that the source can still retransmit.
        trail: Sqn,
        /// The payload (transport service data unit).
        tsdu: Data,
    },
    /// Repair data: a retransmission of an ODATA packet.
    Rdata {
        /// The session that sent the packet.
        tsi: Tsi,
        /// The sequence number of the original packet.
        sqn: Sqn,
        /// The oldest packet that the source can still retransmit.
        trail: Sqn,
        /// The payload of the original packet.
        tsdu: Data,
    },
    /// Negative acknowledgment: a receiver requests the retransmission of packets.
    Nak {
        /// The session whose packets are missing.
        tsi: Tsi,
        /// The sequence numbers of the missing packets: at least 1, and at most [`MAX_NAK_SQNS`].
        sqns: Vec<Sqn>,
        /// The source's address, as announced in its source path messages (SPMs).
        source: Ipv4Addr,
    },
    /// NAK confirmation: the source has received a NAK, and retransmits these packets.
    Ncf {
        /// The session that sent the confirmation.
        tsi: Tsi,
        /// The sequence numbers that are confirmed.
        sqns: Vec<Sqn>,
        /// The source's address, as announced in its source path messages (SPMs).
        source: Ipv4Addr,
    },
    /// A request for a source path message (SPM). A receiver sends it if it has data from a source but no SPM
    /// yet, because it needs the address in the SPM to request retransmissions.
    Spmr {
        /// The session whose source is asked to send a source path message.
        tsi: Tsi,
    },
    /// A request from the local program that the source publish these messages. It never appears on the wire.
    Publish(Vec<Parts>),
    /// A request from the local program that the source end its session. It never appears on the wire.
    End,
}

impl Packet {
    /// Returns the packet's transport session identifier, or `None` for `Publish` and `End`, which are local
    /// requests rather than network packets.
    pub fn tsi(&self) -> Option<Tsi> {
        match self {
            Packet::Spm { tsi, .. }
            | Packet::Odata { tsi, .. }
            | Packet::Rdata { tsi, .. }
            | Packet::Nak { tsi, .. }
            | Packet::Ncf { tsi, .. }
            | Packet::Spmr { tsi } => Some(*tsi),
            Packet::Publish(_) | Packet::End => None,
        }
    }
}

impl simnet::Message for Packet {
    fn name(&self) -> &'static str {
        match self {
            Packet::Spm { .. } => "SPM",
            Packet::Odata { .. } => "ODATA",
            Packet::Rdata { .. } => "RDATA",
            Packet::Nak { .. } => "NAK",
            Packet::Ncf { .. } => "NCF",
            Packet::Spmr { .. } => "SPMR",
            Packet::Publish(_) => "PUBLISH",
            Packet::End => "END",
        }
    }

    fn label(&self, _names: &simnet::Names) -> Option<String> {
        crate::labels::message(self)
    }
}

/// Serializes as text in human-readable formats, and as a tuple in binary ones.
impl Serialize for Tsi {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            (self.gsi, self.port).serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Tsi {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
        } else {
            <([u8; 6], u16)>::deserialize(deserializer).map(|(gsi, port)| Tsi { gsi, port })
        }
    }
}

/// The maximum number of sequence numbers in one retransmission request (NAK): one in the header, and 62 in
/// the NAK list option.
pub const MAX_NAK_SQNS: usize = 63;

/// The payload of a packet, or one part of a message. Clones share their bytes.
///
/// In text formats such as traces, printable ASCII is shown as it is, and other bytes as `\xNN`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Data(pub Arc<[u8]>);

impl From<Vec<u8>> for Data {
    fn from(bytes: Vec<u8>) -> Self {
        Data(bytes.into())
    }
}

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&escape(&self.0), f)
    }
}

/// Returns `bytes` as text, with `\xNN` for a backslash and for each byte that is not printable ASCII.
fn escape(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for &byte in bytes {
        match byte {
            b' '..=b'~' if byte != b'\\' => text.push(byte.into()),
            _ => text.push_str(&format!("\\x{byte:02x}")),
        }
    }
    text
}

/// Reverses [`escape`]. Returns `None` if an escape sequence is malformed.
fn unescape(text: &str) -> Option<Vec<u8>> {
    let mut pieces = text.split('\\');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (digits, plain) = piece.strip_prefix('x')?.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend_from_slice(plain.as_bytes());
    }
    Some(bytes)
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_str(&escape(&self.0))
        } else {
            serializer.serialize_bytes(&self.0)
        }
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            unescape(&text).map(Data::from).ok_or_else(|| {
                D::Error::custom("a backslash must be followed by `x` and two hexadecimal digits")
            })
        } else {
            <&[u8]>::deserialize(deserializer).map(|bytes| Data(bytes.into()))
        }
    }
}
