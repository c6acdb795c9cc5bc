//! How frames are laid out on a connection: back to back, or each wrapped in a ZeroMQ message. This module
//! does no I/O.

use super::dealer::Messages;
use super::frame::{Decoder, Frame};
use super::transport::Rejection;
use super::zmtp::{self, Head};
use std::mem::take;

/// The framing used on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    /// Frames are sent back to back.
    Bare,
    /// A ZMTP handshake between a connecting DEALER and a ROUTER, followed by one ZeroMQ message per frame.
    #[cfg_attr(not(feature = "zmq"), allow(dead_code, reason = "only the zmq transport uses it"))]
    Zmtp,
}

impl Framing {
    /// Appends an encoded frame to the bytes to send.
    pub(super) fn write(self, frame: &[u8], batch: &mut Vec<u8>) {
        if self == Framing::Zmtp {
            batch.extend(Head { flags: 0, length: frame.len() as u64 }.to_bytes());
        }
        batch.extend_from_slice(frame);
    }

    /// Returns the handshake to send on a newly accepted connection, and the decoder for its input.
    pub(super) fn accept(self) -> (Vec<u8>, Frames) {
        match self {
            Framing::Bare => (Vec::new(), Frames::Bare(Decoder::default())),
            Framing::Zmtp => (zmtp::handshake("ROUTER"), Frames::Zmtp(Messages::default())),
        }
    }
}

/// Decodes the frames of one connection.
pub(super) enum Frames {
    Bare(Decoder),
    Zmtp(Messages),
}

impl Frames {
    /// Reads the next frame from the front of `bytes`. Returns `None` if more bytes are needed.
    pub(super) fn read(&mut self, bytes: &mut &[u8]) -> Result<Option<Frame>, Rejection> {
        match self {
            Frames::Bare(decoder) => {
                if !bytes.is_empty() {
                    decoder.push(take(bytes));
                }
                Ok(decoder.next()?)
            }
            Frames::Zmtp(messages) => {
                let Some(body) = messages.read(bytes)? else { return Ok(None) };
                Ok(Some(Frame::decode(&body)?))
            }
        }
    }

    /// Takes the reply to the peer's latest heartbeat, if one is owed.
    pub(super) fn pong(&mut self) -> Option<Vec<u8>> {
        match self {
            Frames::Bare(_) => None,
            Frames::Zmtp(messages) => messages.pong(),
        }
    }
}
