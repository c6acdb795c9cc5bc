//! The wire format of the time service. Each message is one line of text.
//!
//! ```text
//! clock? <t1>                        request, with the client's send time
//! clock! <t1> <t2> <t3> <machine>    reply, with the server's receive and send times and its machine id
//! done                               the client has finished
//! bye                                reply to `done`
//! ```

use super::offset::Exchange;
use thiserror::Error;

/// Longer messages are rejected without being parsed.
const MAX_MESSAGE_BYTES: usize = 256;

/// A message from a client to the time server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Asks for the server's time. The value is `t1`, the client's send time.
    Time(i64),
    /// Announces that the client will send no more requests.
    Done,
}

/// The server's reply to [`Request::Time`]. Times are in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The client's send time, copied from the request.
    pub t1: i64,
    /// When the server received the request.
    pub t2: i64,
    /// When the server sent the reply.
    pub t3: i64,
    /// The server's machine id; see [`machine`](super::same::machine).
    pub machine: String,
}

/// The bytes are not a valid message of the time service.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "invalid time service message `{got}`: expected {expected}; next: check that this is a publisher's clock port"
)]
pub struct NoMessage {
    got: String,
    expected: &'static str,
}

fn text<'a>(bytes: &'a [u8], expected: &'static str) -> Result<&'a str, NoMessage> {
    if bytes.len() <= MAX_MESSAGE_BYTES
        && let Ok(text) = str::from_utf8(bytes)
    {
        return Ok(text);
    }
    let excerpt = String::from_utf8_lossy(&bytes[..bytes.len().min(40)]);
    Err(NoMessage { got: excerpt.escape_debug().to_string(), expected })
}

impl Request {
    /// Encodes the request.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Request::Time(t1) => format!("clock? {t1}").into_bytes(),
            Request::Done => b"done".to_vec(),
        }
    }

    /// Parses a request.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid request.
    pub fn read(bytes: &[u8]) -> Result<Self, NoMessage> {
        let expected = "`clock? TIME` or `done`";
        let text = text(bytes, expected)?;
        let malformed = || NoMessage { got: text.escape_debug().to_string(), expected };
        match text.strip_prefix("clock? ") {
            Some(t1) => t1.parse().map(Request::Time).map_err(|_| malformed()),
            None if text == "done" => Ok(Request::Done),
            None => Err(malformed()),
        }
    }
}

impl Reply {
    /// Encodes the reply.
    pub fn to_bytes(&self) -> Vec<u8> {
        format!("clock! {} {} {} {}", self.t1, self.t2, self.t3, self.machine).into_bytes()
    }

    /// Parses a reply.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid reply.
    pub fn read(bytes: &[u8]) -> Result<Self, NoMessage> {
        let expected = "`clock! TIME TIME TIME MACHINE`";
        let text = text(bytes, expected)?;
        let malformed = || NoMessage { got: text.escape_debug().to_string(), expected };
        let parts: Vec<&str> = text.split(' ').collect();
        let ["clock!", t1, t2, t3, machine] = parts[..] else { return Err(malformed()) };
        let time = |text: &str| text.parse::<i64>().map_err(|_| malformed());
        Ok(Reply { t1: time(t1)?, t2: time(t2)?, t3: time(t3)?, machine: machine.to_string() })
    }

    /// Combines this reply, received at `t4`, with the request that was sent at `t1`.
    ///
    /// Returns `None` if the reply carries a different `t1`, which means that it answers another request.
    /// Nothing else is checked here, because [`Exchange::delay_ns`] validates the timestamps.
    pub fn exchange(&self, t1: i64, t4: i64) -> Option<Exchange> {
        // solution: begin — Part D: match a reply with its request
        if self.t1 != t1 {
            return None;
        }
        Some(Exchange { t1, t2: self.t2, t3: self.t3, t4 })
        // solution: end
    }
}
