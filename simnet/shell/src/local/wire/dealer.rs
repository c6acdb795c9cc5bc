//! Parses a ZeroMQ connection, and admits only what a node would send: single-frame messages of bounded size
//! from a DEALER, and heartbeats. This module does no I/O.

use super::frame;
use super::zmtp::{self, Head, MORE, Part, Reader, ZmtpError};
use std::mem::take;

/// The maximum size of a ZeroMQ message between nodes, in bytes.
pub const MAX_MESSAGE: usize = frame::HEAD + frame::MAX_BODY;

/// Reads the next part from the front of `bytes`, and rejects any part that a node would not send.
fn allowed<'a>(reader: &mut Reader, bytes: &mut &'a [u8]) -> Result<Option<Part<'a>>, ZmtpError> {
    match reader.read(bytes)? {
        Some(Part::Ready(ready)) => {
            let types = zmtp::socket_types(&ready).map_err(|reason| ZmtpError::Ready { reason })?;
            match types.into_iter().find(|found| *found != b"DEALER") {
                Some(found) => Err(zmtp::wrong_type(found)),
                None => Ok(Some(Part::Ready(ready))),
            }
        }
        Some(Part::Command(command)) if !zmtp::is_heartbeat(&command) => Err(ZmtpError::Command),
        Some(Part::Head(Head { flags, .. })) if flags & MORE != 0 => Err(ZmtpError::Parts),
        Some(Part::Head(Head { length, .. })) if length > MAX_MESSAGE as u64 => {
            Err(ZmtpError::Oversized { length })
        }
        part => Ok(part),
    }
}

/// Decodes the messages of one connection. Memory grows with the bytes received, never with the declared
/// length.
#[derive(Debug, Default)]
pub(super) struct Messages {
    reader: Reader,
    body: Vec<u8>,
}

impl Messages {
    /// Reads the next message from the front of `bytes`. Returns `None` once `bytes` is exhausted.
    pub(super) fn read(&mut self, bytes: &mut &[u8]) -> Result<Option<Vec<u8>>, ZmtpError> {
        while let Some(part) = allowed(&mut self.reader, bytes)? {
            match part {
                Part::Head(_) => {}
                Part::Body(body) => self.body.extend_from_slice(body),
                // These are not part of a message, so they cannot complete one.
                Part::Greeting(_) | Part::Ready(_) | Part::Command(_) => continue,
            }
            if self.reader.is_between_frames() {
                return Ok(Some(take(&mut self.body)));
            }
        }
        Ok(None)
    }

    /// Takes the reply to the latest PING, if one has arrived since the last call.
    pub(super) fn pong(&mut self) -> Option<Vec<u8>> {
        self.reader.pong()
    }
}

/// A filter that admits only node traffic, for a proxy in front of a library's ROUTER socket. It rewrites the
/// peer's identity, and buffers at most one handshake.
#[derive(Debug)]
pub struct Gate {
    reader: Reader,
    identity: Vec<u8>,
}

impl Gate {
    /// Creates a filter that presents the peer to the ROUTER as `identity`.
    ///
    /// # Panics
    /// Panics if `identity` is longer than 100 bytes.
    pub fn new(identity: &[u8]) -> Self {
        assert!(identity.len() <= 100, "the identity has {} bytes, and the limit is 100", identity.len());
        Gate { reader: Reader::default(), identity: identity.to_vec() }
    }

    /// Filters the next input bytes, and returns those to forward. Heartbeats are not forwarded; answer them
    /// with [`Gate::pong`].
    ///
    /// # Errors
    /// Fails if the bytes violate the protocol. The caller must then close the connection.
    pub fn pass(&mut self, mut bytes: &[u8]) -> Result<Vec<u8>, ZmtpError> {
        let mut out = Vec::with_capacity(bytes.len());
        while let Some(part) = allowed(&mut self.reader, &mut bytes)? {
            match part {
                Part::Ready(_) => {
                    out.extend(zmtp::ready(&[("Socket-Type", b"DEALER"), ("Identity", &self.identity)]))
                }
                Part::Greeting(whole) => out.extend(whole),
                Part::Command(_) => {}
                Part::Head(head) => out.extend(head.to_bytes()),
                Part::Body(body) => out.extend_from_slice(body),
            }
        }
        Ok(out)
    }

    /// Takes the reply to the latest PING, if one has arrived since the last call. Send it to the peer
    /// between two messages.
    pub fn pong(&mut self) -> Option<Vec<u8>> {
        self.reader.pong()
    }
}

#[cfg(test)]
mod tests {
    use super::zmtp::{GREETING, LONG};
    use super::*;
    use crate::local::wire::mutation::Mutations;

    fn greeting() -> Vec<u8> {
        zmtp::handshake("DEALER")[..GREETING].to_vec()
    }

    fn ready(kind: &str) -> Vec<u8> {
        zmtp::ready(&[("Socket-Type", kind.as_bytes())])
    }

    fn long(length: u64) -> Vec<u8> {
        [&[LONG][..], &length.to_be_bytes()].concat()
    }

    /// Passes `bytes` through a new `Gate` (the ZeroMQ traffic filter) in chunks of `cut` bytes, and returns
    /// the output.
    fn passed(bytes: &[u8], cut: usize) -> Result<Vec<u8>, ZmtpError> {
        let mut gate = Gate::new(b"7");
        let mut out = Vec::new();
        for part in bytes.chunks(cut) {
            out.extend(gate.pass(part)?);
        }
        Ok(out)
    }

    #[test]
    fn gate_rewrites_the_identity_however_the_input_is_split() {
        let messages = [&[0, 3][..], b"ask", &[0, 0], &long(300), &[7; 300]].concat();
        let input = [greeting(), ready("DEALER"), messages.clone()].concat();
        let renamed = b"\x04\x2A\x05READY\x0BSocket-Type\0\0\0\x06DEALER\x08Identity\0\0\0\x017";
        let forwarded = [&greeting()[..], renamed, &messages].concat();
        assert_eq!(renamed.len() - 2, usize::from(renamed[1]));
        for cut in [1, 2, 7, 64, 65, input.len()] {
            assert_eq!(passed(&input, cut).as_ref(), Ok(&forwarded), "chunks of {cut} bytes");
            let mut messages = Messages::default();
            let mut read = Vec::new();
            for mut piece in input.chunks(cut) {
                read.extend(std::iter::from_fn(|| messages.read(&mut piece).unwrap()));
            }
            assert_eq!(read, [&b"ask"[..], b"", &[7; 300]], "chunks of {cut} bytes");
        }
    }

    #[test]
    fn gate_answers_a_ping_instead_of_forwarding_it() {
        let mut gate = Gate::new(b"7");
        gate.pass(&[greeting(), ready("DEALER")].concat()).unwrap();
        assert_eq!(gate.pass(b"\x04\x07\x04PING\0\0\0\x01a").unwrap(), b"\0\x01a");
        assert_eq!(gate.pong().unwrap(), b"\x04\x05\x04PONG");
        assert_eq!(gate.pong(), None);
    }

    #[test]
    fn errors_report_what_was_read_and_what_was_expected() {
        let after_hello = |more: &[u8]| [&greeting()[..], &ready("DEALER"), more].concat();
        let mut curve = greeting();
        curve[12..17].copy_from_slice(b"CURVE");
        let mut old = greeting();
        old[10] = 1;
        let cases = [
            (b"GET / HTTP/1.1\r\n\r\n".to_vec(), "sent `GET / HTTP/1.1\\r\\n` instead of the greeting"),
            ([&[0xFF][..], &[0; 20]].concat(), "instead of the greeting"),
            (old, "version 1, but version 3 is required"),
            (curve, "mechanism \"CURVE\", but only NULL"),
            ([greeting(), ready("SUB")].concat(), "the peer is a ZeroMQ SUB, but it must be a DEALER"),
            ([greeting(), vec![0, 1, 2]].concat(), "it is a message"),
            ([greeting(), vec![4, 6, 4], b"PING\0".to_vec()].concat(), "it is a command other than READY"),
            ([greeting(), vec![6, 0, 0, 0, 0, 0xFF, 0, 0, 0]].concat(), "bytes, but the limit is 1024"),
            (after_hello(&[8, 1]), "flags 0x08"),
            (after_hello(b"\x04\x06\x05ERROR"), "a ZMTP command after the handshake"),
            (after_hello(&[1, 5]), "several parts, but only one"),
            (
                after_hello(&long(u64::MAX)),
                "a message of 18446744073709551615 bytes, but the limit is 8388620",
            ),
            (after_hello(&long(MAX_MESSAGE as u64 + 1)), "a message of 8388621 bytes"),
        ];
        for (input, expected) in cases {
            for cut in [1, input.len()] {
                let refused = passed(&input, cut).expect_err(expected).to_string();
                // With one-byte chunks, the error quotes only the first byte.
                let expected = if cut == 1 { expected.split("GET").next().unwrap() } else { expected };
                assert!(refused.contains(expected), "{refused}, expected {expected}");
            }
        }
    }

    #[test]
    fn mutated_input_never_panics_or_amplifies() {
        let input = [greeting(), ready("DEALER"), long(300), vec![7; 300], vec![0, 2, 1, 1]].concat();
        let mut mutations = Mutations::new(21);
        let mut passing = 0_u64;
        for _ in 0..mutations.bounded(100_000) {
            let mutated = mutations.mutate(&input);
            let mut messages = Messages::default();
            let mut rest = mutated;
            let read = std::iter::from_fn(|| messages.read(&mut rest).ok()?);
            assert!(read.map(|message| message.len()).sum::<usize>() <= mutated.len());
            if let Ok(out) = passed(mutated, 50) {
                // The output may exceed the input only by the identity that the filter inserts into the READY
                // command.
                assert!(out.len() <= mutated.len() + 128);
                passing += 1;
            }
        }
        assert!(passing > 1_000, "{passing} passed");
    }
}
