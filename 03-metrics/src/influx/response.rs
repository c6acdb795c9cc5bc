//! Parses the head of an HTTP response (the status line and the headers) from untrusted bytes.

use thiserror::Error;

/// The maximum length of a response head, in bytes.
pub const LONGEST_HEAD: usize = 16 * 1024;

/// The reason why a response is not valid HTTP.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NotHttp {
    /// The server sent a TLS record, or reported that it requires TLS.
    #[error("it speaks TLS, which this client does not support")]
    Tls,
    /// The server uses another protocol. The value is the start of its response.
    #[error("it does not speak HTTP: its response starts with `{0}` instead of `HTTP/1.1`")]
    Other(String),
    /// The head is longer than [`LONGEST_HEAD`].
    #[error("its response head exceeds {LONGEST_HEAD} bytes")]
    TooLong,
}

/// How the end of a response body is determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Body {
    /// The body has this many bytes.
    Length(u64),
    /// The body uses chunked transfer encoding.
    Chunked,
    /// The body ends when the connection closes.
    ToTheEnd,
}

/// The status of a response, and the headers that this client uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The status code, such as 204.
    pub status: u16,
    /// The `Retry-After` header, if it is a non-negative number of seconds. A date is ignored.
    pub retry_after_s: Option<u64>,
    /// The `Date` header, unparsed.
    pub date: Option<String>,
    /// The `X-Influxdb-Version` header.
    pub version: Option<String>,
    /// How to find the end of the body.
    pub body: Body,
    /// Whether the connection can be reused (keep-alive).
    pub keep: bool,
    /// The length of the head in bytes, including the final `\r\n\r\n`.
    pub length: usize,
}

/// Parses the response head at the start of `bytes`. Returns `None` if its final `\r\n\r\n` has not arrived
/// yet. The bytes after the head do not count toward [`LONGEST_HEAD`]. Neither they nor the headers have to
/// be UTF-8.
///
/// Header names are case-insensitive, and values are trimmed. [`Head::body`] is the first case that applies:
///
/// | response | body |
/// |---|---|
/// | status 1xx, 204 or 304 | `Length(0)` |
/// | has `Transfer-Encoding` | `Chunked` |
/// | has a valid `Content-Length` | `Length` |
/// | otherwise | `ToTheEnd` |
///
/// [`Head::keep`] is true for HTTP/1.1, unless the body is `ToTheEnd` or the `Connection` header is `close`,
/// which is compared case-insensitively.
///
/// # Errors
/// - `Tls` if the bytes start like a TLS record: 0x15 or 0x16, followed by 0x03.
/// - `Other`, with the text from `excerpt`, as soon as the bytes cannot start with `HTTP/` (case-sensitive),
///   even if the head is incomplete. Also if the status line of a complete head does not start with
///   `HTTP/1.0` or `HTTP/1.1`, a space, and a three-digit status from 100 to 599.
/// - `TooLong` if more than [`LONGEST_HEAD`] bytes have arrived without the end of the head.
pub fn head(bytes: &[u8]) -> Result<Option<Head>, NotHttp> {
    // solution: begin — Part E: parse the head of an HTTP response
    // A TLS alert or handshake record, of protocol version 3.x.
    if let [0x15 | 0x16, 0x03, ..] = bytes {
        return Err(NotHttp::Tls);
    }
    let prefix_len = bytes.len().min(5);
    if bytes[..prefix_len] != b"HTTP/"[..prefix_len] {
        return Err(NotHttp::Other(excerpt(bytes)));
    }
    let Some(end) = bytes.windows(4).take(LONGEST_HEAD).position(|window| window == b"\r\n\r\n") else {
        return if bytes.len() > LONGEST_HEAD { Err(NotHttp::TooLong) } else { Ok(None) };
    };

    let text = String::from_utf8_lossy(&bytes[..end]);
    let mut lines = text.split("\r\n");
    let first = lines.next().unwrap_or_default();
    let mut parts = first.split(' ');
    let protocol = parts.next().unwrap_or_default();
    let status = parts.next().unwrap_or_default();
    let known = ["HTTP/1.0", "HTTP/1.1"].contains(&protocol) && status.len() == 3;
    let status: u16 = match status.parse() {
        Ok(status @ 100..600) if known => status,
        _ => return Err(NotHttp::Other(excerpt(first.as_bytes()))),
    };

    let headers: Vec<(String, &str)> = lines
        .filter_map(|line| line.split_once(':'))
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim()))
        .collect();
    let find = |wanted: &str| headers.iter().find(|(name, _)| name == wanted).map(|(_, value)| *value);

    let content_length = find("content-length").and_then(|length| length.parse().ok());
    let body = if status < 200 || status == 204 || status == 304 {
        Body::Length(0)
    } else if find("transfer-encoding").is_some() {
        Body::Chunked
    } else if let Some(length) = content_length {
        Body::Length(length)
    } else {
        Body::ToTheEnd
    };
    let close = find("connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
    Ok(Some(Head {
        status,
        retry_after_s: find("retry-after").and_then(|value| value.parse().ok()),
        date: find("date").map(str::to_string),
        version: find("x-influxdb-version").map(str::to_string),
        body,
        keep: protocol == "HTTP/1.1" && !close && body != Body::ToTheEnd,
        length: end + 4,
    }))
    // solution: end
}

/// Returns the first 20 characters of a response, escaped for an error message.
fn excerpt(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(40)]);
    text.chars().take(20).collect::<String>().escape_debug().to_string()
}
