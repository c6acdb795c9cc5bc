//! The released `door` module, implemented on top of [`crate::relay`]. Provided code.

use crate::relay::{self, Inbound};
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

pub type Door = Inbound;

pub const STALLED: Duration = Duration::from_secs(5);

pub type SentAway = Arc<dyn Fn(String) + Send + Sync>;

pub fn told_on_stderr() -> SentAway {
    Arc::new(|why| {
        let _ = writeln!(io::stderr(), "disconnected a peer: {why}");
    })
}

#[derive(Clone)]
pub struct Rules {
    pub sent_away: SentAway,
    pub stalled: Option<Duration>,
    pub repeats: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Rules { sent_away: told_on_stderr(), stalled: Some(STALLED), repeats: false }
    }
}

impl From<Rules> for relay::Rules {
    fn from(Rules { sent_away, stalled, repeats }: Rules) -> Self {
        let sent_away: relay::DisconnectCallback = Arc::new(move |why| sent_away(why.to_string()));
        relay::Rules { sent_away, stalled, repeats, ..relay::Rules::default() }
    }
}

pub mod told {
    pub type Told = crate::relay::subscribed::Subscribed;
}

pub mod way {
    pub use crate::relay::outbound::connect;

    pub type Way = crate::relay::Outbound;
}

pub mod wire {
    pub use crate::relay::wire::{Listener, Wire, dial};
}

pub mod heartbeats {
    use simnet::local::zmtp::{COMMAND, Reader, frame};

    /// The maximum number of context bytes that a PONG echoes.
    const MAX_CONTEXT: usize = 16;

    pub fn answer(command: &[u8]) -> Option<Vec<u8>> {
        let context = command.strip_prefix(b"\x04PING")?.get(2..)?;
        Some(frame(COMMAND, &[b"\x04PONG", &context[..context.len().min(MAX_CONTEXT)]].concat()))
    }

    #[derive(Clone, Debug, Default)]
    pub struct Messages(Reader);

    impl Messages {
        pub fn follow(&mut self, bytes: &[u8]) -> Option<usize> {
            self.0.last_gap(bytes)
        }

        pub fn is_between(&self) -> bool {
            self.0.is_between_messages()
        }
    }
}

pub mod lengths {
    pub use crate::relay::lengths::{LONGEST_MESSAGE, MOST_FRAMES};
    pub use simnet::local::zmtp::{COMMAND, GREETING, LONG, MORE};

    use crate::relay::{self, Guard};
    use simnet::local::zmtp::{self, Reader, ZmtpError};

    #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
    pub enum GateError {
        #[error("the peer sent `{0}` instead of the greeting of ZMTP 3")]
        NotZmtp(String),
        #[error("the peer uses the security mechanism `{0}`, but only NULL is supported")]
        Mechanism(String),
        #[error("a frame has {bytes} bytes, but the limit is {most}")]
        TooLong { bytes: u64, most: usize },
        #[error(
            "a message has {bytes} bytes in {frames} frames, but the limit is {LONGEST_MESSAGE} in {MOST_FRAMES}"
        )]
        TooMuch { bytes: usize, frames: usize },
        #[error("a frame has the invalid flags {0:#04x}")]
        Flags(u8),
        #[error("the peer sent a message before the READY command")]
        NotReady,
        #[error("the peer sent too many subscriptions")]
        TooMany,
        #[error(transparent)]
        Other(ZmtpError),
    }

    impl From<ZmtpError> for GateError {
        fn from(error: ZmtpError) -> Self {
            match error {
                ZmtpError::NotZmtp { found } => GateError::NotZmtp(found),
                ZmtpError::Mechanism { found } => GateError::Mechanism(found),
                ZmtpError::TooLong { bytes, most } => GateError::TooLong { bytes, most },
                ZmtpError::TooMuch { bytes, frames, .. } => GateError::TooMuch { bytes, frames },
                ZmtpError::Flags { found } => GateError::Flags(found),
                ZmtpError::Ready { .. } => GateError::NotReady,
                ZmtpError::TooMany { .. } => GateError::TooMany,
                other => GateError::Other(other),
            }
        }
    }

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Head {
        pub flags: u8,
        pub bytes: usize,
        pub length: u64,
    }

    impl Head {
        pub fn read(bytes: &[u8]) -> Option<Self> {
            let (head, rest) = zmtp::Head::split(bytes)?;
            Some(Head { flags: head.flags, bytes: bytes.len() - rest.len(), length: head.length })
        }

        pub fn is_message(&self) -> bool {
            self.flags & (COMMAND | MORE) == 0
        }
    }

    pub fn head(bytes: &[u8], most: usize) -> Result<Option<(u8, usize, usize)>, GateError> {
        if let Some(&found) = bytes.first().filter(|flags| **flags & !(MORE | LONG | COMMAND) != 0) {
            return Err(GateError::Flags(found));
        }
        let Some(head) = Head::read(bytes) else { return Ok(None) };
        match usize::try_from(head.length) {
            Ok(length) if length <= most => Ok(Some((head.flags, head.bytes, head.bytes + length))),
            _ => Err(GateError::TooLong { bytes: head.length, most }),
        }
    }

    pub fn greeting(bytes: &[u8]) -> Result<bool, GateError> {
        Ok(Reader::default().read(&mut &bytes[..bytes.len().min(GREETING)])?.is_some())
    }

    #[derive(Clone, Debug, Default)]
    pub struct Lengths {
        guard: relay::lengths::Lengths,
        forwarded: usize,
    }

    impl Lengths {
        pub fn pass(&mut self, bytes: &[u8]) -> Result<Vec<u8>, GateError> {
            let mut passed = Vec::new();
            self.guard.pass(bytes, &mut passed)?;
            self.forwarded = self.forwarded.saturating_add(passed.len());
            Ok(passed)
        }

        pub fn is_ready(&self) -> bool {
            self.forwarded > GREETING
        }

        pub fn pong(&mut self) -> Option<Vec<u8>> {
            self.guard.pong()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::lengths::{GREETING, GateError, Head, Lengths, greeting, head};
    use super::*;
    use simnet::local::zmtp::handshake;
    use tokio::io::AsyncWriteExt;
    use zeromq::Socket;

    #[test]
    fn frame_headers_and_greetings_are_parsed() {
        assert_eq!(Head::read(&[0, 3]), Some(Head { flags: 0, bytes: 2, length: 3 }));
        assert_eq!(head(&[1, 3], 3), Ok(Some((1, 2, 5))));
        assert_eq!(head(&[2, 0], 3), Ok(None));
        assert_eq!(head(&[0, 4], 3), Err(GateError::TooLong { bytes: 4, most: 3 }));
        assert_eq!(head(&[8], 3), Err(GateError::Flags(8)));
        assert_eq!(greeting(&handshake("PUSH")), Ok(true));
        assert_eq!(greeting(&handshake("PUSH")[..20]), Ok(false));
        assert!(greeting(b"GET / HTTP/1.1\r\n").is_err());
    }

    #[test]
    fn handshake_and_heartbeats_are_tracked() {
        let hello = handshake("PUSH");
        let mut lengths = Lengths::default();
        assert_eq!(lengths.pass(&hello[..GREETING]).unwrap(), hello[..GREETING]);
        assert!(!lengths.is_ready());
        lengths.pass(&[&hello[GREETING..], b"\x04\x08\x04PING\0\0x"].concat()).unwrap();
        assert!(lengths.is_ready());
        assert_eq!(lengths.pong().unwrap(), heartbeats::answer(b"\x04PING\0\0x").unwrap());
        let mut messages = heartbeats::Messages::default();
        assert_eq!(messages.follow(&[&hello[..], &[0, 2, 7]].concat()), Some(hello.len()));
        assert!(!messages.is_between());
    }

    #[tokio::test]
    async fn door_reports_a_rejected_peer_as_text() {
        let (sender, mut reasons) = tokio::sync::mpsc::unbounded_channel();
        let rules = Rules {
            sent_away: Arc::new(move |why| {
                let _ = sender.send(why);
            }),
            ..Rules::default()
        };
        let mut socket = zeromq::PullSocket::new();
        let door = Door::with("tcp://127.0.0.1:0", &mut socket, rules).await.unwrap();
        let mut peer =
            tokio::net::TcpStream::connect(door.address.trim_start_matches("tcp://")).await.unwrap();
        peer.write_all(b"GET / HTTP/1.1\r\n").await.unwrap();
        let reason = tokio::time::timeout(Duration::from_secs(20), reasons.recv()).await.unwrap().unwrap();
        assert!(reason.contains("GET / HTTP"), "{reason}");
    }
}
