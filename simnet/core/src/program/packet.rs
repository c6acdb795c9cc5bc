//! The packets that programs exchange. They are ordinary messages of the simulation, so every network fault
//! applies to them.

use crate::node::process::Message;
use crate::sim::determinism::CHECKING_DETERMINISM;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt::{self, Write};
use std::net::IpAddr;

/// The type of a packet, which replaces TCP's flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Kind {
    /// Requests a connection.
    Syn,
    /// Accepts a connection request.
    SynAck,
    /// Carries bytes of a stream.
    Data,
    /// Carries only an acknowledgment. All other packets of an open connection include one too.
    Ack,
    /// Ends the sender's direction of the stream.
    Fin,
    /// Reports that the connection does not exist, or has been aborted.
    Rst,
    /// A UDP datagram.
    Datagram,
    /// Sent by a node to itself, and delivered once its earlier writes are durable.
    Synced,
    /// Sent by a node to itself when the test or another node has woken one of its tasks.
    Wake,
    /// A signal from the test.
    Signal,
    /// Reports that a datagram was sent to a closed port, like ICMP's "port unreachable".
    Unreachable,
}

/// The IP addresses of a packet's sender and receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Addresses {
    pub from: IpAddr,
    pub to: IpAddr,
}

impl Addresses {
    pub fn reversed(self) -> Self {
        Addresses { from: self.to, to: self.from }
    }
}

/// A TCP segment or a UDP datagram.
///
/// Its message name, which a [`Filter`](crate::Fault::Filter) can match, is `Syn`, `SynAck`, `Data`, `Ack`,
/// `Fin`, `Rst`, `Datagram` or `Unreachable`. Traces and diagrams show the start of its payload as text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Packet {
    pub(super) kind: Kind,
    /// The sender's port.
    pub(super) from: u16,
    /// The receiver's port.
    pub(super) to: u16,
    /// The receive window: how many bytes after `ack` the sender of this packet can accept.
    pub(super) window: u32,
    /// The connection ID, which distinguishes successive connections between the same ports.
    pub(super) connection: u64,
    /// The sequence number of the first byte. A `SynAck`, `Synced`, `Signal` or `Datagram` has none, and stores another
    /// value here, which has its own accessor. A separate field would change the hash of every run.
    pub(super) at: u64,
    /// The cumulative acknowledgment: all bytes before this sequence number have been received.
    pub(super) ack: u64,
    #[serde(with = "serde_bytes")]
    pub(super) bytes: Vec<u8>,
    /// Only loopback, broadcast and multicast packets carry addresses. For all others, the sending and the
    /// receiving node determine them.
    pub(super) addresses: Option<Box<Addresses>>,
}

impl Packet {
    pub(super) fn datagram(from: u16, to: u16, bytes: Vec<u8>) -> Self {
        Packet {
            kind: Kind::Datagram,
            from,
            to,
            window: 0,
            connection: 0,
            at: 0,
            ack: 0,
            bytes,
            addresses: None,
        }
    }

    pub(super) fn synced(number: u64) -> Self {
        Packet { kind: Kind::Synced, at: number, ..Packet::datagram(0, 0, Vec::new()) }
    }

    pub(super) fn wake() -> Self {
        Packet { kind: Kind::Wake, ..Packet::synced(0) }
    }

    /// Returns the packet for a signal. Its payload only serves to show the number in diagrams.
    pub(super) fn signal(number: u64) -> Self {
        Packet { kind: Kind::Signal, bytes: number.to_string().into_bytes(), ..Packet::synced(number) }
    }

    /// Returns the number of the sync that a `Synced` reports.
    pub(super) fn sync_number(&self) -> u64 {
        self.at
    }

    /// Returns the number of the signal that a `Signal` delivers.
    pub(super) fn signal_number(&self) -> i32 {
        self.at as i32
    }

    /// Returns the server's part of the connection ID, which a `SynAck` carries.
    pub(super) fn server_id(&self) -> u64 {
        self.at
    }

    /// Sets whether the sender of this datagram must learn if the port is closed.
    pub(super) fn set_wants_unreachable(&mut self, is_wanted: bool) {
        self.at = u64::from(is_wanted);
    }

    /// Returns whether this is a datagram whose sender must learn if the port is closed.
    pub(super) fn wants_unreachable(&self) -> bool {
        self.kind == Kind::Datagram && self.at == 1
    }

    /// Returns the `Rst` or `Unreachable` with which a node responds if it has no socket for this packet.
    pub(super) fn rejection(&self) -> Self {
        let Packet { from, to, connection, .. } = *self;
        let kind = if self.kind == Kind::Datagram { Kind::Unreachable } else { Kind::Rst };
        let addresses = self.addresses.as_ref().map(|addresses| Box::new(addresses.reversed()));
        Packet { kind, connection, addresses, ..Packet::datagram(to, from, Vec::new()) }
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
            Kind::Wake => "Wake",
            Kind::Signal => "Signal",
            Kind::Unreachable => "Unreachable",
        }
    }

    /// Only the `Synced` notification is held back until a sync completes. A program decides for itself which
    /// of its packets wait for the disk.
    fn waits_for_sync(&self) -> bool {
        self.kind == Kind::Synced
    }
}

/// The maximum number of payload bytes that `Display` shows.
const MAX_SHOWN_BYTES: usize = 60;

/// Shows the start of the payload as text. Sequence numbers and ports are omitted, so that a packet keeps the
/// same text when shrinking removes earlier packets.
impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.bytes.is_empty() {
            return f.write_str(self.name());
        }
        // Leading whitespace is omitted, and any other run of whitespace becomes one space.
        let mut skips_whitespace = true;
        for &byte in self.bytes.iter().take(MAX_SHOWN_BYTES) {
            let character = match byte {
                b' ' | b'\r' | b'\n' | b'\t' if skips_whitespace => continue,
                b' ' | b'\r' | b'\n' | b'\t' => ' ',
                b'!'..=b'~' => char::from(byte),
                _ => '·',
            };
            skips_whitespace = character == ' ';
            f.write_char(character)?;
        }
        if self.bytes.len() > MAX_SHOWN_BYTES {
            write!(f, "… ({} bytes)", self.bytes.len())
        } else {
            Ok(())
        }
    }
}

impl Serialize for Packet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            // This is not recursion: `#[serde(remote = "Self")]` derives an inherent function of this name.
            Packet::serialize(self, serializer)
        } else if CHECKING_DETERMINISM.get() {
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
                "cannot parse a packet from text, which omits most of it; send the packet from a program",
            ));
        }
        // This is not recursion: `#[serde(remote = "Self")]` derives an inherent function of this name.
        Packet::deserialize(deserializer)
    }
}
