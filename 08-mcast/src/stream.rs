//! ZeroMQ's framing of messages in PGM packets: a continuous stream of ZMTP 1.0 frames, cut into packets.
//!
//! A packet's payload starts with a 2-byte offset. It gives the position, in the rest of the payload, of the
//! first *message* that begins there, or is `ffff` if none does. A receiver uses it to resynchronize after
//! joining late or after a loss.

use crate::packet::Data;
use std::collections::VecDeque;

/// A message, which consists of one or more parts.
pub type Parts = Vec<Data>;

/// The maximum payload of a packet: an MTU of 1,500 bytes, minus the headers of IP (20), UDP (8) and PGM
/// (24), and the 20 bytes that OpenPGM reserves for an option.
pub const MOST_DATA: usize = 1_428;

/// The offset that means that no message begins in this packet.
const NO_MESSAGE: u16 = 0xffff;

/// The frame flag that means that more parts of the message follow.
const MORE: u8 = 1;

/// The maximum size of a part, in bytes. Without a limit, a forged length could exhaust the receiver's
/// memory.
pub const LONGEST_PART: u64 = 1 << 30;

/// Packs messages into packets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Packer {
    /// The encoded frames that have not been sent yet.
    waiting: VecDeque<u8>,
    /// The offsets in `waiting` at which messages begin.
    beginnings: VecDeque<usize>,
}

impl Packer {
    /// Appends a message to the queue.
    pub fn push(&mut self, message: &[Data]) {
        self.beginnings.push_back(self.waiting.len());
        for (index, part) in message.iter().enumerate() {
            // The length includes the flags byte.
            let length = part.0.len() as u64 + 1;
            if length < 0xff {
                self.waiting.push_back(length as u8);
            } else {
                self.waiting.push_back(0xff);
                self.waiting.extend(length.to_be_bytes());
            }
            self.waiting.push_back(if index + 1 < message.len() { MORE } else { 0 });
            self.waiting.extend(&*part.0);
        }
    }

    /// Returns the size of the next packet's payload, or `None` if the queue is empty.
    pub fn next_length(&self) -> Option<usize> {
        if self.waiting.is_empty() {
            return None;
        }
        // The payload starts with a 2-byte offset.
        Some(2 + self.waiting.len().min(MOST_DATA - 2))
    }

    /// Removes the next packet's payload, which is as large as possible. Returns it with the number of
    /// messages that begin in it, or `None` if the queue is empty.
    pub fn take(&mut self) -> Option<(Data, u32)> {
        // The number of bytes to take from the queue, which excludes the 2-byte offset.
        let length = self.next_length()? - 2;
        let offset = match self.beginnings.front() {
            Some(&beginning) if beginning < length => beginning as u16,
            _ => NO_MESSAGE,
        };

        let mut data = Vec::with_capacity(length + 2);
        data.extend(offset.to_be_bytes());
        let (first, second) = self.waiting.as_slices();
        let from_first = length.min(first.len());
        data.extend_from_slice(&first[..from_first]);
        data.extend_from_slice(&second[..length - from_first]);
        self.waiting.drain(..length);

        let begun = self.beginnings.iter().take_while(|beginning| **beginning < length).count();
        self.beginnings.drain(..begun);
        for beginning in &mut self.beginnings {
            *beginning -= length;
        }
        Some((data.into(), begun as u32))
    }
}

/// Reassembles messages from the payloads of one source's packets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Unpacker {
    /// Whether the unpacker is synchronized, which means that it has found the start of a message.
    joined: bool,
    /// The bytes of the current, incomplete frame.
    rest: Vec<u8>,
    /// The complete parts of the current, incomplete message.
    parts: Parts,
}

/// An error in the framing of a packet. The unpacker resynchronizes at the next message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Malformed(&'static str);

impl Unpacker {
    /// Discards the incomplete message after an unrecoverable loss, and waits for the next message to begin.
    pub fn lost(&mut self) {
        *self = Unpacker::default();
    }

    /// Consumes the payload of the next packet, and returns the messages that it completes.
    ///
    /// # Errors
    /// Fails if the payload is malformed. The incomplete message is then discarded.
    pub fn push(&mut self, tsdu: &[u8]) -> Result<Vec<Parts>, Malformed> {
        let unpacked = self.unpack(tsdu);
        if unpacked.is_err() {
            self.lost();
        }
        unpacked
    }

    /// Returns the messages that this payload completes, in order. Frames and messages can span packets.
    /// An empty part is kept like any other, even if it is the only part of its message.
    ///
    /// Until the unpacker is synchronized, it skips the bytes before the big-endian `offset`, or the whole
    /// packet if the offset is `NO_MESSAGE`. After that, it ignores offsets.
    ///
    /// # Errors
    /// Fails if an offset that it needs is beyond the end of the payload, or if `frame` fails.
    fn unpack(&mut self, tsdu: &[u8]) -> Result<Vec<Parts>, Malformed> {
        let Some((offset, mut data)) = tsdu.split_first_chunk::<2>() else {
            return Err(Malformed("a packet must start with a 2-byte offset"));
        };
        // solution: begin — Part B: unpack messages from packets
        if !self.joined {
            let offset = u16::from_be_bytes(*offset);
            if offset == NO_MESSAGE {
                return Ok(Vec::new());
            }
            data = data.get(offset.into()..).ok_or(Malformed("the offset is beyond the packet"))?;
            self.joined = true;
        }

        self.rest.extend_from_slice(data);
        let mut messages = Vec::new();
        let mut at = 0;
        while let Some((more, body)) = frame(&self.rest[at..])? {
            self.parts.push(self.rest[at + body.start..at + body.end].to_vec().into());
            at += body.end;
            if !more {
                messages.push(std::mem::take(&mut self.parts));
            }
        }
        self.rest.drain(..at);
        Ok(messages)
        // solution: end
    }
}

/// Parses the first frame of `bytes`. Returns whether more parts follow and the range of the frame's body,
/// which ends where the frame ends. Returns `None` if the frame is incomplete.
fn frame(bytes: &[u8]) -> Result<Option<(bool, std::ops::Range<usize>)>, Malformed> {
    let (length, header_len) = match bytes {
        [] => return Ok(None),
        [0xff, rest @ ..] => match rest.first_chunk::<8>() {
            None => return Ok(None),
            Some(length) => (u64::from_be_bytes(*length), 9),
        },
        [length, ..] => (u64::from(*length), 1),
    };

    if length == 0 {
        return Err(Malformed("a frame must have a flags byte"));
    }
    // The length includes the flags byte.
    let body_len = length - 1;
    if body_len > LONGEST_PART {
        return Err(Malformed("a part is longer than 1 GiB"));
    }

    let body_start = header_len + 1;
    let body_end = body_start + body_len as usize;
    if bytes.len() < body_end {
        return Ok(None);
    }
    let has_more = bytes[header_len] & MORE != 0;
    Ok(Some((has_more, body_start..body_end)))
}
