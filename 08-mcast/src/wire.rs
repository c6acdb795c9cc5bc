//! The wire format of `epgm`: PGM packets in UDP datagrams, as libzmq and OpenPGM exchange them (RFC 3208,
//! sections 8 and 9).

use crate::packet::{Data, MAX_NAK_SQNS, Packet, Tsi};
use crate::serial::Sqn;
use std::net::Ipv4Addr;

/// The size of the PGM header: ports, type, options, checksum, source identifier and payload length.
const HEADER_LEN: usize = 16;
/// The prefix of an IPv4 address on the wire: the address family and 2 reserved bytes.
const IPV4: [u8; 4] = [0, 1, 0, 0];
/// The header flag that means that options follow the packet's fixed fields.
const HAS_OPTIONS: u8 = 0x01;
/// The header flag that means that routers must examine the options.
const FOR_NETWORK: u8 = 0x02;
/// The type code of the packet option that lists further sequence numbers of a retransmission request (NAK)
/// or its confirmation (NCF).
const NAK_LIST: u8 = 0x02;
/// The type of the option that marks the end of a session.
const FIN: u8 = 0x0e;
/// The bit in an option's type that marks the last option.
const LAST: u8 = 0x80;

/// The reason why a datagram could not be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The datagram is truncated, or a length field does not match its size.
    #[error("the datagram is truncated or has a wrong length field ({0} bytes)")]
    Length(usize),
    /// The datagram is corrupted.
    #[error("the checksum is wrong")]
    Checksum,
    /// The packet belongs to a group with another port.
    #[error("the packet is for port {0}")]
    Port(u16),
    /// The header's type byte is not one that this lab implements.
    #[error("unknown packet type {0:#04x}")]
    Type(u8),
    /// An address field has a family other than IPv4.
    #[error("the packet contains an address that is not IPv4")]
    Address,
}

/// Returns the type byte of a packet, or `None` for `Publish` and `End`, which are local requests and have no
/// wire format.
fn kind(packet: &Packet) -> Option<u8> {
    Some(match packet {
        Packet::Spm { .. } => 0x00,
        Packet::Odata { .. } => 0x04,
        Packet::Rdata { .. } => 0x05,
        Packet::Nak { .. } => 0x08,
        Packet::Ncf { .. } => 0x0a,
        Packet::Spmr { .. } => 0x0c,
        Packet::Publish(_) | Packet::End => return None,
    })
}

/// Encodes a packet for the given group and port. Returns `None` for `Publish` and `End`, which are local
/// requests and have no wire format.
pub fn encode(packet: &Packet, group: Ipv4Addr, port: u16) -> Option<Vec<u8>> {
    let tsi = packet.tsi()?;
    let kind = kind(packet)?;

    let mut bytes = Vec::with_capacity(HEADER_LEN + 1_500);
    // Packets that travel upstream, toward the source, have the two ports swapped.
    let upstream = matches!(packet, Packet::Nak { .. } | Packet::Spmr { .. });
    let ports = if upstream { [port, tsi.port] } else { [tsi.port, port] };
    for port in ports {
        bytes.extend(port.to_be_bytes());
    }
    // The zeros are placeholders for the option flags, the checksum and the payload length.
    bytes.extend([kind, 0, 0, 0]);
    bytes.extend(tsi.gsi);
    bytes.extend([0, 0]);

    write(&mut bytes, packet, group);
    let sum = checksum(&bytes);
    bytes[6..8].copy_from_slice(&sum.to_be_bytes());
    Some(bytes)
}

/// Appends the packet's fields and options to `bytes`, which already holds the header. Part E of the handout
/// gives the format.
///
/// It also completes the header: byte 5 is `HAS_OPTIONS` for an SPM with `fin`, and
/// `HAS_OPTIONS | FOR_NETWORK` for a NAK or NCF with more than one sequence number. Bytes 14 and 15 are the
/// payload length of ODATA and RDATA, which may be 0. A list keeps the order of its sequence numbers.
fn write(bytes: &mut Vec<u8>, packet: &Packet, group: Ipv4Addr) {
    // solution: begin — Part E: write a packet
    match packet {
        Packet::Spm { number, trail, lead, path, fin, .. } => {
            for sqn in [number, trail, lead] {
                bytes.extend(sqn.0.to_be_bytes());
            }
            bytes.extend(IPV4);
            bytes.extend(path.octets());
            if *fin {
                bytes[5] = HAS_OPTIONS;
                // The option that gives the total length of the options (8), and then the FIN option.
                bytes.extend([0, 4, 0, 8, FIN | LAST, 4, 0, 0]);
            }
        }
        Packet::Odata { sqn, trail, tsdu, .. } | Packet::Rdata { sqn, trail, tsdu, .. } => {
            bytes.extend(sqn.0.to_be_bytes());
            bytes.extend(trail.0.to_be_bytes());
            bytes.extend(&*tsdu.0);
            let length = u16::try_from(tsdu.0.len()).expect("a payload fits in a datagram");
            bytes[14..16].copy_from_slice(&length.to_be_bytes());
        }
        Packet::Nak { sqns, source, .. } | Packet::Ncf { sqns, source, .. } => {
            let (first, more) = sqns.split_first().expect("a NAK or NCF lists at least one packet");
            bytes.extend(first.0.to_be_bytes());
            for address in [*source, group] {
                bytes.extend(IPV4);
                bytes.extend(address.octets());
            }
            if !more.is_empty() {
                bytes[5] = HAS_OPTIONS | FOR_NETWORK;
                // The list has a 4-byte header, and follows the 4-byte option that gives the total length.
                let length = 4 + 4 * u8::try_from(more.len()).expect("a NAK list has at most 62 entries");
                bytes.extend([0, 4]);
                bytes.extend((4 + u16::from(length)).to_be_bytes());
                bytes.extend([NAK_LIST | LAST, length, 0, 0]);
                for sqn in more {
                    bytes.extend(sqn.0.to_be_bytes());
                }
            }
        }
        _ => {}
    }
    // solution: end
}

/// Decodes a datagram that was received for the group with the port `port`.
///
/// # Errors
/// Fails if the datagram is malformed or corrupted, or is meant for another port.
pub fn decode(bytes: &[u8], port: u16) -> Result<Packet, WireError> {
    let length_error = WireError::Length(bytes.len());
    let (header, body) = bytes.split_at_checked(HEADER_LEN).ok_or(length_error.clone())?;
    let u16_at = |at: usize| u16::from_be_bytes([header[at], header[at + 1]]);
    let kind = header[4];
    let has_options = header[5] & HAS_OPTIONS != 0;
    let length = usize::from(u16_at(14));

    let has_data = matches!(kind, 0x04 | 0x05); // ODATA or RDATA

    // A checksum of 0 means "none", which is allowed only for packets without a payload.
    if (u16_at(6) != 0 || has_data) && !has_valid_checksum(bytes) {
        return Err(WireError::Checksum);
    }

    // A NAK or an SPMR travels toward the source, and has the two ports swapped.
    let upstream = matches!(kind, 0x08 | 0x0c);
    let source_port = if upstream { u16_at(2) } else { u16_at(0) };
    let group_port = if upstream { u16_at(0) } else { u16_at(2) };
    if group_port != port {
        return Err(WireError::Port(group_port));
    }
    let tsi = Tsi { gsi: header[8..14].try_into().expect("six bytes"), port: source_port };
    read(kind, tsi, has_options, length, Fields(body))
}

/// Parses the fields that follow the header, as the inverse of `write`. `kind` is the type byte, and `length`
/// is the payload length from the header.
///
/// If `has_options` is set, options follow the fixed fields and precede any payload. Unknown options are
/// skipped, before or after a known one. A payload may be empty. The function must not panic on any input, and
/// every packet that it returns can be encoded again.
///
/// # Errors
/// Returns `WireError::Length` if a field is truncated or the payload's size differs from `length`, and
/// `WireError::Type(kind)` for an unknown `kind`.
fn read(
    kind: u8,
    tsi: Tsi,
    has_options: bool,
    length: usize,
    mut fields: Fields<'_>,
) -> Result<Packet, WireError> {
    // solution: begin — Part E: read a packet
    Ok(match kind {
        0x00 => {
            let number = fields.sqn()?;
            let trail = fields.sqn()?;
            let lead = fields.sqn()?;
            let path = fields.address()?;
            let fin = has_options && fields.options()?.iter().any(|(option, _)| *option == FIN);
            Packet::Spm { tsi, number, trail, lead, path, fin }
        }
        0x04 | 0x05 => {
            let sqn = fields.sqn()?;
            let trail = fields.sqn()?;
            if has_options {
                fields.options()?;
            }
            if fields.0.len() != length {
                return Err(WireError::Length(length));
            }
            let tsdu = Data::from(fields.0.to_vec());
            if kind == 0x04 {
                Packet::Odata { tsi, sqn, trail, tsdu }
            } else {
                Packet::Rdata { tsi, sqn, trail, tsdu }
            }
        }
        0x08 | 0x0a => {
            let mut sqns = vec![fields.sqn()?];
            let source = fields.address()?;
            fields.address()?;
            if has_options {
                for (option, value) in fields.options()? {
                    if option == NAK_LIST {
                        for sqn in value.as_chunks().0 {
                            sqns.push(Sqn(u32::from_be_bytes(*sqn)));
                        }
                    }
                }
                sqns.truncate(MAX_NAK_SQNS);
            }
            if kind == 0x08 { Packet::Nak { tsi, sqns, source } } else { Packet::Ncf { tsi, sqns, source } }
        }
        0x0c => Packet::Spmr { tsi },
        other => return Err(WireError::Type(other)),
    })
    // solution: end
}

/// A cursor over the unread bytes of a packet. Each method consumes one field, or fails if it is malformed.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or(WireError::Length(self.0.len()))?;
        self.0 = rest;
        Ok(*taken)
    }

    fn sqn(&mut self) -> Result<Sqn, WireError> {
        self.take().map(|bytes| Sqn(u32::from_be_bytes(bytes)))
    }

    fn address(&mut self) -> Result<Ipv4Addr, WireError> {
        if self.take()? != IPV4 {
            return Err(WireError::Address);
        }
        self.take::<4>().map(Ipv4Addr::from)
    }

    /// Reads all options, and returns the type (without the `LAST` bit) and the value of each.
    fn options(&mut self) -> Result<Vec<(u8, &'a [u8])>, WireError> {
        let length_error = WireError::Length(self.0.len());
        // The first option (type 0, length 4) gives the total length of all options, including itself.
        let total = match self.0 {
            [0, 4, high, low, ..] => usize::from(u16::from_be_bytes([*high, *low])),
            _ => return Err(length_error),
        };
        let (options, rest) = self.0.split_at_checked(total).ok_or(length_error.clone())?;
        let mut left = options.get(4..).ok_or(length_error.clone())?;

        let mut found = Vec::new();
        while let [kind, length, ..] = left {
            let (option, after) = left.split_at_checked(usize::from(*length)).ok_or(length_error.clone())?;
            // The value follows the option's 4-byte header.
            let value = option.get(4..).ok_or(length_error.clone())?;
            found.push((kind & !LAST, value));
            if kind & LAST != 0 {
                break;
            }
            left = after;
        }
        self.0 = rest;
        Ok(found)
    }
}

/// Computes the Internet checksum of a packet whose checksum field is 0. Because 0 means "no checksum", that
/// result is sent as `ffff`.
fn checksum(bytes: &[u8]) -> u16 {
    match !sum(bytes) {
        0 => 0xffff,
        sum => sum,
    }
}

/// Returns whether a packet's checksum is valid.
fn has_valid_checksum(bytes: &[u8]) -> bool {
    sum(bytes) == 0xffff
}

/// Returns the one's complement sum of the big-endian 16-bit words of `bytes` (RFC 1071), without inverting
/// it.
///
/// Every carry out of 16 bits is added back, including a carry that this addition causes. An odd last byte is
/// padded with a zero byte.
fn sum(bytes: &[u8]) -> u16 {
    // solution: begin — Part E: the checksum
    let mut sum: u64 = 0;
    for word in bytes.chunks(2) {
        let low = word.get(1).copied().unwrap_or(0);
        sum += u64::from(u16::from_be_bytes([word[0], low]));
    }
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    sum as u16
    // solution: end
}
