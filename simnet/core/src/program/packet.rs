//! Packets between programs. They are the messages of the simulation, so that every fault applies to them.

use crate::determinism::IS_COMPARED;
use crate::process::Message;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt::{self, Write};

/// The purpose of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Kind {
    /// Asks for a connection.
    Syn,
    /// Agrees to one.
    SynAck,
    /// Bytes of a stream.
    Data,
    /// Nothing but an acknowledgement; all other packets of an open connection have one too.
    Ack,
    /// The end of a stream, one way.
    Fin,
    /// There is no such connection, or no longer.
    Rst,
    /// A datagram of UDP.
    Datagram,
    /// A node's message to itself: its disk has all that it wrote before.
    Synced,
}

/// A packet: a segment of TCP, or a datagram of UDP.
///
/// It is called `Syn`, `SynAck`, `Data`, `Ack`, `Fin`, `Rst` or `Datagram`: that is how a [`Filter`](crate::Fault::Filter) names it. Traces and pictures
/// show the beginning of its bytes as text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Packet {
    pub(super) kind: Kind,
    /// The sender's port.
    pub(super) from: u16,
    /// The reader's port.
    pub(super) to: u16,
    /// How many bytes after `ack` the sender of this packet has room for.
    pub(super) window: u32,
    /// Tells the connections apart that use the same ports, one after the other.
    pub(super) connection: u64,
    /// The number of the first byte. A `SynAck` has the number that its sender gives the connection.
    pub(super) at: u64,
    /// All bytes before this one have arrived.
    pub(super) ack: u64,
    #[serde(with = "serde_bytes")]
    pub(super) bytes: Vec<u8>,
}

impl Packet {
    pub(super) fn datagram(from: u16, to: u16, bytes: Vec<u8>) -> Self {
        Packet { kind: Kind::Datagram, from, to, window: 0, connection: 0, at: 0, ack: 0, bytes }
    }

    pub(super) fn synced(number: u64) -> Self {
        Packet { kind: Kind::Synced, at: number, ..Packet::datagram(0, 0, Vec::new()) }
    }

    /// The answer to a packet of a connection that this node does not have.
    pub(super) fn refusal(&self) -> Self {
        let Packet { from, to, connection, .. } = *self;
        Packet { kind: Kind::Rst, connection, ..Packet::datagram(to, from, Vec::new()) }
    }
}

impl Message for Packet {
    fn name(&self) -> &'static str {
        match self.kind {
            Kind::Syn => "Syn",
            Kind::SynAck => "SynAck",
            Kind::Data => "Data",
            Kind::Ack => "Ack",
            Kind::Fin => "Fin",
            Kind::Rst => "Rst",
            Kind::Datagram => "Datagram",
            Kind::Synced => "Synced",
        }
    }

    /// A program decides by itself what waits for its files: only the message that tells it of a sync's end waits for that.
    fn waits_for_sync(&self) -> bool {
        self.kind == Kind::Synced
    }
}

/// How many bytes are shown.
const SHOWN: usize = 60;

/// The beginning of the bytes as text. Numbers and ports are left out: so a message is the same one in a shortened run, where others before it are missing.
impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.bytes.is_empty() {
            return f.write_str(self.name());
        }
        let mut blank = true;
        for &byte in self.bytes.iter().take(SHOWN) {
            let letter = match byte {
                b' ' | b'\r' | b'\n' | b'\t' if blank => continue,
                b' ' | b'\r' | b'\n' | b'\t' => ' ',
                0x21..=0x7E => char::from(byte),
                _ => '·',
            };
            blank = letter == ' ';
            f.write_char(letter)?;
        }
        if self.bytes.len() > SHOWN { write!(f, "… ({} bytes)", self.bytes.len()) } else { Ok(()) }
    }
}

impl Serialize for Packet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            Packet::serialize(self, serializer)
        } else if IS_COMPARED.get() {
            let Packet { from, to, bytes, .. } = self;
            serializer.collect_str(&format_args!("port {from} to {to}: {}", bytes.escape_ascii()))
        } else {
            serializer.collect_str(self)
        }
    }
}

impl<'de> Deserialize<'de> for Packet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Err(D::Error::custom(
                "a packet's text has only the beginning of its bytes; let a program send it",
            ));
        }
        Packet::deserialize(deserializer)
    }
}
