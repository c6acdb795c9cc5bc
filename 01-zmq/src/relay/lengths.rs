//! A guard (a filter for a peer's bytes) that limits the size of messages and their number of frames. No I/O.
//! Provided code.
//!
//! `zeromq` buffers a message's frames until the last one arrives, so the whole message must be limited, not
//! just each frame. Commands after READY are not forwarded, because the crate does not support any.

use super::Guard;
use simnet::local::zmtp::{Head, MORE, Part, Reader};

pub use simnet::local::zmtp::ZmtpError as GateError;

/// The maximum total size of a message's frames, in bytes.
pub const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// The maximum number of frames per message. Even an empty frame takes memory.
pub const MAX_FRAMES: usize = 1000;

/// The default [`Guard`], which counts the bytes and frames of one peer's messages.
#[derive(Clone, Debug)]
pub struct Lengths {
    reader: Reader,
    /// The number of frames in the current message so far.
    frames: usize,
    /// The total size of the current message's frames so far, in bytes.
    bytes: usize,
}

impl Default for Lengths {
    fn default() -> Self {
        Lengths { reader: Reader::new(MAX_MESSAGE_BYTES), frames: 0, bytes: 0 }
    }
}

impl Guard for Lengths {
    fn pass(&mut self, mut bytes: &[u8], passed: &mut Vec<u8>) -> Result<(), GateError> {
        while let Some(part) = self.reader.read(&mut bytes)? {
            match part {
                Part::Greeting(handshake) | Part::Ready(handshake) => passed.extend(handshake),
                Part::Command(_) => {}
                Part::Head(head) => {
                    self.begin(head)?;
                    passed.extend(head.to_bytes());
                }
                Part::Body(body) => passed.extend_from_slice(body),
            }
        }
        Ok(())
    }

    fn pong(&mut self) -> Option<Vec<u8>> {
        self.reader.pong()
    }
}

impl Lengths {
    /// Counts a new frame of the current message, and checks the limits.
    fn begin(&mut self, head: Head) -> Result<(), GateError> {
        self.frames += 1;
        self.bytes += head.length as usize;
        if self.frames > MAX_FRAMES || self.bytes > MAX_MESSAGE_BYTES {
            let bytes = self.bytes;
            let frames = self.frames;
            return Err(GateError::TooMuch {
                bytes,
                frames,
                most_bytes: MAX_MESSAGE_BYTES,
                most_frames: MAX_FRAMES,
            });
        }
        if head.flags & MORE == 0 {
            self.frames = 0;
            self.bytes = 0;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet::local::zmtp::{COMMAND, GREETING, LONG, MAX_COMMAND, handshake};
    use std::assert_matches;

    /// Feeds `bytes` to a `Lengths` filter, both at once and byte by byte. Returns the forwarded bytes and
    /// the reply to the last PING.
    fn passed(bytes: &[u8]) -> Result<(Vec<u8>, Option<Vec<u8>>), GateError> {
        let in_pieces_of = |length| {
            let mut lengths = Lengths::default();
            let mut passed = Vec::new();
            bytes.chunks(length).try_for_each(|piece| lengths.pass(piece, &mut passed))?;
            Ok((passed, lengths.pong()))
        };
        let whole = in_pieces_of(bytes.len());
        assert_eq!(whole, in_pieces_of(1));
        whole
    }

    /// Asserts that the filter forwards all of `bytes` and produces no PONG. Returns its error if it rejects
    /// them.
    fn check_forwarded(bytes: &[u8]) -> Result<(), GateError> {
        passed(bytes).map(|passed| assert_eq!(passed, (bytes.to_vec(), None)))
    }

    fn after_hello(bytes: &[u8]) -> Result<(), GateError> {
        check_forwarded(&[&handshake("PUSH")[..], bytes].concat())
    }

    #[test]
    fn frame_above_the_size_limit_is_rejected() {
        let long = |bytes: u64| [&[LONG][..], &bytes.to_be_bytes()].concat();
        let refused = |bytes: u64| Err(GateError::TooLong { bytes, most: MAX_MESSAGE_BYTES });
        let max = MAX_MESSAGE_BYTES as u64;
        assert_eq!(after_hello(&[long(max), vec![7; MAX_MESSAGE_BYTES], vec![0, 0]].concat()), Ok(()));
        assert_eq!(after_hello(&long(max + 1)), refused(max + 1));
        assert_eq!(after_hello(&long(u64::MAX)), refused(u64::MAX));
        // The READY command has a size limit too.
        let early = [&handshake("PUSH")[..GREETING], &[COMMAND | LONG], &u64::MAX.to_be_bytes()].concat();
        assert_eq!(check_forwarded(&early), Err(GateError::TooLong { bytes: u64::MAX, most: MAX_COMMAND }));
    }

    #[test]
    fn message_with_too_many_frames_or_bytes_is_rejected() {
        let frames = |count| [MORE, 0].repeat(count);
        assert_eq!(after_hello(&[frames(MAX_FRAMES - 1), vec![0, 0], frames(MAX_FRAMES)].concat()), Ok(()));
        let many = after_hello(&frames(MAX_FRAMES + 1));
        assert_matches!(many, Err(GateError::TooMuch { bytes: 0, frames: 1001, .. }));
        let mut frame = [&[MORE | LONG][..], &(MAX_MESSAGE_BYTES as u64 / 16).to_be_bytes()].concat();
        frame.extend(vec![7; MAX_MESSAGE_BYTES / 16]);
        assert_matches!(after_hello(&frame.repeat(17)), Err(GateError::TooMuch { frames: 17, .. }));
    }

    #[test]
    fn plain_security_mechanism_is_rejected() {
        let mut greeting = handshake("PUSH");
        greeting[12..17].copy_from_slice(b"PLAIN");
        assert_eq!(check_forwarded(&greeting), Err(GateError::Mechanism { found: "PLAIN".to_string() }));
    }

    #[test]
    fn invalid_zmtp_is_rejected_with_its_cause() {
        let error = Lengths::default().pass(b"GET / HTTP/1.1\r\n", &mut Vec::new()).unwrap_err();
        assert_eq!(error, GateError::NotZmtp { found: "GET / HTTP/1.1\r\n".to_string() });
        assert_eq!(after_hello(&[8, 0]), Err(GateError::Flags { found: 8 }));
        let early = check_forwarded(&[&handshake("PUSH")[..GREETING], &[0, 0]].concat());
        assert_eq!(early, Err(GateError::Ready { reason: "it is a message" }));
    }

    #[test]
    fn commands_are_not_forwarded_and_ping_gets_a_pong() {
        let ping = |context: &[u8]| {
            let body = [&b"\x04PING\0\x0a"[..], context].concat();
            [&[COMMAND, body.len() as u8][..], &body].concat()
        };
        let first = [MORE, 1, b'a'];
        let second = [0, 1, b'b'];
        let other = [&[COMMAND | LONG][..], &300_u64.to_be_bytes(), &[7; 300]].concat();
        let sent =
            [&handshake("PUSH")[..], &ping(b"one"), &first, &other, &[COMMAND, 0], &second, &ping(b"two")]
                .concat();
        let (through, pong) = passed(&sent).unwrap();
        assert_eq!(through, [&handshake("PUSH")[..], &first, &second].concat());
        assert_eq!(pong.unwrap(), b"\x04\x08\x04PONGtwo");
    }
}
