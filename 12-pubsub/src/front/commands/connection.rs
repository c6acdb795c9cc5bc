//! One end of a ZMTP connection. ZeroMQ programs and the `pubsub` commands use the same port of the gateway.
//! The commands connect as a DEALER, and send each request and receive each event as one postcard frame.
//! Provided code.

use anyhow::{Context, bail};
use pubsub::service::client::{MAX_PAYLOAD_BYTES, MAX_TOPIC_BYTES};
use serde::Serialize;
use serde::de::DeserializeOwned;
use simnet::local::zmtp::{self, COMMAND, Head, MORE, Part};
use socket2::SockRef;
use std::collections::VecDeque;
use std::mem::MaybeUninit;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Interval, MissedTickBehavior};

/// The interval between two heartbeats of a command or the gateway.
pub const HEARTBEAT: Duration = Duration::from_secs(1);
/// The number of heartbeat intervals without input after which a command or the gateway closes the
/// connection. Counting intervals, instead of reading a clock, ignores the time for which a process is paused.
pub const MAX_SILENT_HEARTBEATS: u32 = 10;

/// The maximum size of a frame: a topic, a payload, and the encoding of a request or event around them.
const MAX_FRAME_BYTES: usize = MAX_PAYLOAD_BYTES + MAX_TOPIC_BYTES + 64;
/// The size of the read buffer, and the amount of unwritten output at which a connection counts as full.
const BUFFER_BYTES: usize = 64 << 10;

/// What has happened on a connection.
pub enum Activity {
    /// The peer has completed its handshake, with this socket type.
    Ready(String),
    /// The peer has sent a message, which has one or two frames.
    Message(Vec<Vec<u8>>),
    /// The peer has sent a message that exceeds a limit, and was skipped for this reason.
    Skipped(String),
    /// The peer has closed the connection.
    Closed,
    /// Some bytes were read or written.
    Progress,
}

/// A connection that reads and writes at the same time, so that neither direction can block the other.
pub struct Connection {
    stream: TcpStream,
    parser: zmtp::Reader,
    buffer: Vec<u8>,
    /// The frames of the incoming message so far.
    frames: Vec<Vec<u8>>,
    /// Why the rest of the incoming message is being skipped, if it is.
    skip_reason: Option<String>,
    parsed: VecDeque<anyhow::Result<Activity>>,
    output: VecDeque<u8>,
    /// Whether a write has failed. Input that has already arrived is still read.
    is_broken: bool,
    silent_heartbeats: u32,
    /// The reply to the peer's latest PING.
    last_pong: Option<Vec<u8>>,
}

/// Returns a timer that fires every `period`, and does not catch up after a pause.
pub fn ticker(period: Duration) -> Interval {
    let mut ticker = tokio::time::interval_at(tokio::time::Instant::now() + period, period);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticker
}

/// Decodes a request or event from the frames of a message.
pub fn decode<T: DeserializeOwned>(frames: &[Vec<u8>]) -> anyhow::Result<T> {
    const FOREIGN: &str = "the peer sent a message that does not come from this version of `pubsub`";
    let [frame] = frames else { bail!(FOREIGN) };
    postcard::from_bytes(frame).ok().context(FOREIGN)
}

/// Returns the value of the `Socket-Type` property in a READY command that the parser has validated.
fn socket_type(ready: &[u8]) -> Option<String> {
    // A property consists of a 1-byte length, the name, a 4-byte length and the value.
    const PROPERTY: &[u8] = b"\x0bSocket-Type";
    let at = ready.windows(PROPERTY.len()).position(|name| name.eq_ignore_ascii_case(PROPERTY))?;
    let (length, value) = ready[at + PROPERTY.len()..].split_first_chunk()?;
    let length = u32::from_be_bytes(*length) as usize;
    String::from_utf8(value.get(..length)?.to_vec()).ok()
}

impl Connection {
    pub fn new(stream: TcpStream) -> Self {
        // Without this option, the connection only has a higher latency.
        let _ = stream.set_nodelay(true);
        Connection {
            stream,
            parser: zmtp::Reader::default(),
            buffer: vec![0; BUFFER_BYTES],
            frames: Vec::new(),
            skip_reason: None,
            parsed: VecDeque::new(),
            output: VecDeque::new(),
            is_broken: false,
            silent_heartbeats: 0,
            last_pong: None,
        }
    }

    /// Queues bytes for writing.
    pub fn write(&mut self, bytes: &[u8]) {
        if !self.is_broken {
            self.output.extend(bytes);
        }
    }

    /// Queues a message of two frames, for a ZeroMQ subscriber.
    pub fn write_pair(&mut self, topic: &[u8], payload: &[u8]) {
        self.write(&zmtp::frame(MORE, topic));
        self.write(&zmtp::frame(0, payload));
    }

    /// Queues a request or an event.
    pub fn send(&mut self, value: &impl Serialize) {
        self.write(&zmtp::frame(0, &postcard::to_vec(value).expect("messages are plain data")));
    }

    /// Queues a heartbeat, unless other output is waiting.
    pub fn ping(&mut self) {
        if self.output.is_empty() {
            self.write(&zmtp::frame(COMMAND, b"\x04PING\0\0"));
        }
    }

    /// Repeats the reply to the peer's latest heartbeat, if it uses heartbeats. While its input is not being
    /// read, this keeps the peer from closing the connection and discarding what it has queued.
    pub fn repeat_pong(&mut self) {
        if !self.is_full()
            && let Some(pong) = self.last_pong.clone()
        {
            self.write(&pong);
        }
    }

    /// Counts a heartbeat interval, and returns whether the peer has been silent for too many.
    pub fn has_timed_out(&mut self) -> bool {
        if self.has_unhandled_input() {
            self.silent_heartbeats = 0;
        } else {
            self.silent_heartbeats += 1;
        }
        self.silent_heartbeats > MAX_SILENT_HEARTBEATS
    }

    /// Returns whether input is waiting here or in the socket. That shows that this process is slow, not the peer.
    fn has_unhandled_input(&self) -> bool {
        // The socket does not block, so the call fails if there is no input.
        !self.parsed.is_empty() || SockRef::from(&self.stream).peek(&mut [MaybeUninit::uninit()]).is_ok()
    }

    /// Returns whether the caller should wait before it queues more output.
    pub fn is_full(&self) -> bool {
        self.output.len() >= BUFFER_BYTES
    }

    /// Returns whether all output has been passed to the operating system.
    pub fn is_flushed(&self) -> bool {
        self.output.is_empty() && !self.is_broken
    }

    /// Returns whether a write has failed.
    pub fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Writes queued output and, if `may_read`, reads input, until one of them makes progress. This method is
    /// cancel safe.
    pub async fn next(&mut self, may_read: bool) -> anyhow::Result<Activity> {
        if may_read && let Some(activity) = self.parsed.pop_front() {
            return activity;
        }
        let (mut reader, mut writer) = self.stream.split();
        tokio::select! {
            read = reader.read(&mut self.buffer), if may_read => match read? {
                0 => return Ok(Activity::Closed),
                length => {
                    self.silent_heartbeats = 0;
                    if let Err(error) = self.parse(length) {
                        self.parsed.push_back(Err(error));
                    }
                }
            },
            written = writer.write(self.output.as_slices().0), if !self.output.is_empty() => {
                self.is_broken = written.is_err();
                match written {
                    Ok(length) => {
                        self.output.drain(..length);
                    }
                    Err(_) => self.output.clear(),
                }
            }
            else => std::future::pending().await,
        }
        Ok(Activity::Progress)
    }

    /// Parses the first `length` bytes of the buffer.
    fn parse(&mut self, length: usize) -> anyhow::Result<()> {
        let mut bytes = &self.buffer[..length];
        while let Some(part) = self.parser.read(&mut bytes)? {
            match part {
                Part::Ready(ready) => {
                    self.parsed.push_back(Ok(Activity::Ready(socket_type(&ready).unwrap_or_default())));
                }
                Part::Head(_) | Part::Body(_) if self.skip_reason.is_some() => {}
                Part::Head(Head { length, .. }) if length > MAX_FRAME_BYTES as u64 => {
                    self.skip_reason =
                        Some(format!("a payload may have at most {MAX_PAYLOAD_BYTES} bytes, got {length}"));
                }
                Part::Head(_) if self.frames.len() == 2 => {
                    self.skip_reason =
                        Some("a message may have at most 2 frames, a topic and a payload".into());
                }
                Part::Head(_) => self.frames.push(Vec::new()),
                Part::Body(body) => {
                    self.frames.last_mut().context("the peer sent data outside a frame")?.extend(body)
                }
                Part::Greeting(_) | Part::Command(_) => {}
            }
            if self.parser.is_between_messages() {
                let frames = std::mem::take(&mut self.frames);
                if let Some(reason) = self.skip_reason.take() {
                    self.parsed.push_back(Ok(Activity::Skipped(reason)));
                } else if !frames.is_empty() {
                    self.parsed.push_back(Ok(Activity::Message(frames)));
                }
            }
        }
        if let Some(pong) = self.parser.pong() {
            self.last_pong = Some(pong);
            self.repeat_pong();
        }
        Ok(())
    }

    /// Writes the queued output, and waits briefly for the peer to close its end. Closing a socket that has
    /// unread input would reset the connection, which can discard that output.
    pub async fn close(mut self) {
        let close = async {
            self.stream.write_all(self.output.make_contiguous()).await?;
            self.stream.shutdown().await?;
            tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await
        };
        let _ = tokio::time::timeout(2 * HEARTBEAT, close).await;
    }
}
