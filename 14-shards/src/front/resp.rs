//! RESP, the wire protocol of Redis (<https://redis.io/docs/latest/develop/reference/protocol-spec/>).
//! Provided code.
//!
//! A request is an array of bulk strings, such as `*2\r\n$3\r\nGET\r\n$1\r\nx\r\n`, or an **inline command**,
//! which is a line of words. The parser allocates nothing for a length that it has only read.

use crate::bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The maximum size of a request, in bytes.
pub const MAX_REQUEST_BYTES: usize = 2 << 20;
/// The maximum number of arguments in a request, including the command's name.
pub const MAX_ARGUMENTS: usize = 4_096;
/// The maximum size of an inline command, in bytes.
const MAX_INLINE_BYTES: usize = 16 << 10;
/// The maximum size of a line that holds a length, in bytes.
const MAX_HEADER_BYTES: usize = 24;
const CRLF: &[u8] = b"\r\n";

/// The meaning of some bytes of input.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Parsed {
    /// A request: the command's name, followed by its arguments.
    Request(Vec<Bytes>),
    /// The start of a request that exceeds a limit. The parser discards the rest of it.
    TooLarge,
    /// An empty request, or a part of one that is too large.
    Ignored,
}

/// The request parser of one connection.
#[derive(Debug, Default)]
pub struct Parser {
    /// The bytes that remain of the current argument, in a request that is too large.
    bytes_to_discard: usize,
    /// The number of arguments that follow that one.
    arguments_to_discard: usize,
}

impl Parser {
    /// Parses the start of `input`, and returns its meaning and the number of bytes to consume, which is at
    /// least 1. Returns `None` if more input is needed, which happens only below [`MAX_REQUEST_BYTES`] plus
    /// one header.
    ///
    /// # Errors
    /// Fails if the input is not RESP. The connection cannot be used any further.
    pub fn parse(&mut self, input: &[u8]) -> Result<Option<(Parsed, usize)>, String> {
        if input.is_empty() {
            Ok(None)
        } else if self.bytes_to_discard > 0 {
            let consumed = self.bytes_to_discard.min(input.len());
            self.bytes_to_discard -= consumed;
            Ok(Some((Parsed::Ignored, consumed)))
        } else if self.arguments_to_discard > 0 {
            let Some(header) = header(input, b'$')? else { return Ok(None) };
            self.bytes_to_discard = header.length.saturating_add(CRLF.len());
            self.arguments_to_discard -= 1;
            Ok(Some((Parsed::Ignored, header.bytes)))
        } else if input.starts_with(b"*") {
            self.array(input)
        } else {
            inline(input)
        }
    }

    fn array(&mut self, input: &[u8]) -> Result<Option<(Parsed, usize)>, String> {
        let Some(Header { length: count, bytes: mut offset }) = header(input, b'*')? else { return Ok(None) };
        let mut arguments = Vec::new();
        while arguments.len() < count {
            let Some(header) = header(&input[offset..], b'$')? else { return Ok(None) };
            let start = offset + header.bytes;
            let length = header.length.saturating_add(CRLF.len());
            if count > MAX_ARGUMENTS || start.saturating_add(length) > MAX_REQUEST_BYTES {
                self.bytes_to_discard = length;
                self.arguments_to_discard = count - arguments.len() - 1;
                return Ok(Some((Parsed::TooLarge, start)));
            }

            offset = start + length;
            let Some(terminated) = input.get(start..offset) else { return Ok(None) };
            let argument = terminated.strip_suffix(CRLF).ok_or("a bulk string must end with CRLF")?;
            arguments.push(argument);
        }
        Ok(Some((request(arguments), offset)))
    }
}

fn request(arguments: Vec<&[u8]>) -> Parsed {
    if arguments.is_empty() {
        return Parsed::Ignored;
    }
    Parsed::Request(arguments.into_iter().map(Bytes::from).collect())
}

fn inline(input: &[u8]) -> Result<Option<(Parsed, usize)>, String> {
    let Some(line) = line(input, MAX_INLINE_BYTES)? else { return Ok(None) };
    let words: Vec<&[u8]> = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
    // A web page can make a browser post commands to a local port, so HTTP must not pass for inline commands.
    if words.len() == 3 && words[2].starts_with(b"HTTP/") {
        return Err("this port serves Redis commands, not HTTP requests".to_string());
    }
    if line.contains(&b'"') || line.contains(&b'\'') {
        return Err("an inline command cannot contain quotes; next: use redis-cli".to_string());
    }
    let parsed = if words.len() > MAX_ARGUMENTS { Parsed::TooLarge } else { request(words) };
    Ok(Some((parsed, line.len())))
}

/// A line such as `$3\r\n`, which precedes a bulk string or an array.
struct Header {
    /// The number in the line.
    length: usize,
    /// The size of the line itself.
    bytes: usize,
}

/// Parses a header that must start with `kind`.
fn header(input: &[u8], kind: u8) -> Result<Option<Header>, String> {
    let Some(line) = line(input, MAX_HEADER_BYTES)? else { return Ok(None) };
    if let Some(rest) = line.strip_prefix(&[kind])
        && let Some(digits) = rest.strip_suffix(CRLF)
        && let Ok(digits) = str::from_utf8(digits)
        && let Ok(length) = digits.parse()
    {
        return Ok(Some(Header { length, bytes: line.len() }));
    }
    Err(format!("the line `{}` must consist of `{}` and a length", line.escape_ascii(), char::from(kind)))
}

/// Returns the first line of `input`, including its line feed.
fn line(input: &[u8], max_bytes: usize) -> Result<Option<&[u8]>, String> {
    match input.iter().take(max_bytes).position(|byte| *byte == b'\n') {
        None if input.len() >= max_bytes => Err(format!("this line may have at most {max_bytes} bytes")),
        None => Ok(None),
        Some(end) => Ok(Some(&input[..=end])),
    }
}

/// The version of RESP in which a connection gets its replies. Requests are the same in both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Protocol {
    /// The protocol of a new connection.
    #[default]
    Resp2,
    /// The protocol after `HELLO 3`, which has types for null, maps and text.
    Resp3,
}

/// A reply to a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reply {
    Status(&'static str),
    /// One line of text, whose first word is the error code.
    Error(String),
    Integer(i64),
    Bulk(Option<Bytes>),
    Array(Option<Vec<Reply>>),
    /// Named values. RESP2 sends them as an array in which names and values alternate.
    Map(Vec<(&'static str, Reply)>),
    /// Text for people to read. RESP3 sends it as a verbatim string, and RESP2 as a bulk string.
    Text(String),
}

impl Reply {
    pub const OK: Reply = Reply::Status("OK");

    pub fn bulk(text: &str) -> Reply {
        Reply::Bulk(Some(text.into()))
    }

    /// Returns the total size of the bulk strings in the reply.
    pub fn payload_bytes(&self) -> usize {
        match self {
            Reply::Bulk(Some(bytes)) => bytes.len(),
            Reply::Text(text) => text.len(),
            Reply::Array(Some(items)) => items.iter().map(Reply::payload_bytes).sum(),
            _ => 0,
        }
    }

    pub fn encode(&self, protocol: Protocol, output: &mut Vec<u8>) {
        let is_resp3 = protocol == Protocol::Resp3;
        match self {
            Reply::Bulk(None) | Reply::Array(None) if is_resp3 => output.extend(b"_\r\n"),
            Reply::Status(text) => output.extend([b"+", text.as_bytes(), b"\r\n"].concat()),
            Reply::Error(text) => output.extend(format!("-{}\r\n", text.replace(['\r', '\n'], " ")).bytes()),
            Reply::Integer(number) => output.extend(format!(":{number}\r\n").bytes()),
            Reply::Bulk(None) => output.extend(b"$-1\r\n"),
            Reply::Bulk(Some(bytes)) => {
                output.extend(format!("${}\r\n", bytes.len()).bytes());
                output.extend_from_slice(bytes);
                output.extend(b"\r\n");
            }
            Reply::Array(None) => output.extend(b"*-1\r\n"),
            Reply::Array(Some(items)) => {
                output.extend(format!("*{}\r\n", items.len()).bytes());
                for item in items {
                    item.encode(protocol, output);
                }
            }
            Reply::Map(entries) => {
                let count = entries.len();
                let header = if is_resp3 { format!("%{count}\r\n") } else { format!("*{}\r\n", 2 * count) };
                output.extend(header.bytes());
                for (name, value) in entries {
                    Reply::bulk(name).encode(protocol, output);
                    value.encode(protocol, output);
                }
            }
            Reply::Text(text) if is_resp3 => {
                let verbatim = format!("txt:{text}");
                output.extend(format!("={}\r\n{verbatim}\r\n", verbatim.len()).bytes());
            }
            Reply::Text(text) => Reply::bulk(text).encode(protocol, output),
        }
    }
}
