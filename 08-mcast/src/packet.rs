//! The packets of sources and receivers (RFC 3208, section 8). Given whole.

use crate::serial::Sqn;
use crate::stream::Parts;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;
use std::sync::Arc;

/// A transport session identifier: one source, from its start to its end. A source that starts again is another session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tsi {
    /// The globally unique source identifier.
    pub gsi: [u8; 6],
    /// The source's own port.
    pub port: u16,
}

impl fmt::Display for Tsi {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.gsi.iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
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
        let read = || {
            let (gsi, port) = text.split_once(':')?;
            let gsi = u64::from_str_radix(gsi, 16).ok().filter(|_| gsi.len() == 12)?;
            Some(Tsi { gsi: gsi.to_be_bytes()[2..].try_into().ok()?, port: port.parse().ok()? })
        };
        read().ok_or_else(|| format!("a session must be twelve hexadecimal digits and a port, got `{text}`"))
    }
}

/// A message to a node. Packets of a source go to the whole group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Packet {
    /// Source path message: the bounds of the transmit window, and the address for NAKs.
    Spm {
        /// The session.
        tsi: Tsi,
        /// Its own number: an older one is ignored.
        number: Sqn,
        /// The oldest packet that can be repaired.
        trail: Sqn,
        /// The newest packet sent; one behind `trail` when there is none.
        lead: Sqn,
        /// The source's address for NAKs.
        path: Ipv4Addr,
        /// The source has ended: nothing comes after `lead`.
        fin: bool,
    },
    /// Original data.
    Odata {
        /// The session.
        tsi: Tsi,
        /// The packet's number.
        sqn: Sqn,
        /// The oldest packet that can be repaired.
        trail: Sqn,
        /// The data.
        tsdu: Data,
    },
    /// Repair data: the same, sent again.
    Rdata {
        /// The session.
        tsi: Tsi,
        /// The packet's number.
        sqn: Sqn,
        /// The oldest packet that can be repaired.
        trail: Sqn,
        /// The data.
        tsdu: Data,
    },
    /// A receiver asks its source for these packets.
    Nak {
        /// The session.
        tsi: Tsi,
        /// Their numbers, 1 to [`MOST_NAKS`].
        sqns: Vec<Sqn>,
        /// The source's address, from its SPM.
        source: Ipv4Addr,
    },
    /// NAK confirmation: the source has heard a NAK for these packets.
    Ncf {
        /// The session.
        tsi: Tsi,
        /// Their numbers.
        sqns: Vec<Sqn>,
        /// The source's address.
        source: Ipv4Addr,
    },
    /// A receiver that has not heard an SPM asks for one.
    Spmr {
        /// The session.
        tsi: Tsi,
    },
    /// From the source's own program, not a packet: send these messages.
    Publish(Vec<Parts>),
    /// From the source's own program, not a packet: no more messages follow.
    End,
}

impl Packet {
    /// Its session; `None` for messages of the program.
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
}

/// As text in readable formats, and as its numbers in packets between simulated nodes.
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

/// A NAK asks for so many packets at most.
pub const MOST_NAKS: usize = 63;

/// The data of a packet (its TSDU), or a part of a message. Copies share their bytes.
///
/// In text, such as a trace, it is its printable characters, with `\xNN` for all others.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Data(pub Arc<[u8]>);

impl From<Vec<u8>> for Data {
    fn from(bytes: Vec<u8>) -> Self {
        Data(bytes.into())
    }
}

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&text(&self.0), f)
    }
}

fn text(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for &byte in bytes {
        match byte {
            b' '..=b'~' if byte != b'\\' => text.push(byte.into()),
            _ => text.push_str(&format!("\\x{byte:02x}")),
        }
    }
    text
}

fn bytes(text: &str) -> Option<Vec<u8>> {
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
            serializer.serialize_str(&text(&self.0))
        } else {
            serializer.serialize_bytes(&self.0)
        }
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            bytes(&text)
                .map(Data::from)
                .ok_or_else(|| D::Error::custom("expected `\\x` and two hexadecimal digits"))
        } else {
            <&[u8]>::deserialize(deserializer).map(|bytes| Data(bytes.into()))
        }
    }
}
