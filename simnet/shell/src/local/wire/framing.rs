//! How frames travel on a connection: one after the other, or each as a message of ZeroMQ. Pure.

use super::dealer::Messages;
use super::frame::{Decoder, Frame};
use super::transport::Stranger;
use super::zmtp::{self, Head};
use std::mem::take;

/// The form of the bytes on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    /// Frames and nothing else.
    Bare,
    /// A handshake of a DEALER, which dials, and a ROUTER. Then a message for each frame.
    #[cfg_attr(not(feature = "zmq"), allow(dead_code, reason = "the transport is absent"))]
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

    /// The listening side of a new connection: the bytes that it sends, and its reader.
    pub(super) fn accept(self) -> (Vec<u8>, Frames) {
        match self {
            Framing::Bare => (Vec::new(), Frames::Bare(Decoder::default())),
            Framing::Zmtp => (zmtp::handshake("ROUTER"), Frames::Zmtp(Messages::default())),
        }
    }
}

/// Takes the frames out of the bytes of one connection.
pub(super) enum Frames {
    Bare(Decoder),
    Zmtp(Messages),
}

impl Frames {
    /// Reads the next frame from the front of `bytes`. `None` until more bytes come.
    pub(super) fn read(&mut self, bytes: &mut &[u8]) -> Result<Option<Frame>, Stranger> {
        Ok(match self {
            Frames::Bare(decoder) => {
                if !bytes.is_empty() {
                    decoder.push(take(bytes));
                }
                decoder.next()?
            }
            Frames::Zmtp(messages) => messages.read(bytes)?.map(|body| Frame::decode(&body)).transpose()?,
        })
    }
}
