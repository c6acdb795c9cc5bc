//! HTTP basic authentication (RFC 7617), which VictoriaMetrics requires instead of a token. Provided code.
//!
//! The user passes `USER:PASSWORD` as the token. A connection first sends it as a token, which InfluxDB 1 accepts,
//! and switches to basic authentication if the server asks for that.

use base64::prelude::{BASE64_STANDARD, Engine};

const TOKEN_HEADER: &[u8] = b"\r\nAuthorization: Token ";

/// Returns whether a response head has a `WWW-Authenticate` header for basic authentication.
pub(super) fn is_requested(head: &[u8]) -> bool {
    let head = String::from_utf8_lossy(head).to_ascii_lowercase();
    head.lines()
        .filter_map(|line| line.strip_prefix("www-authenticate:"))
        .any(|value| value.contains("basic"))
}

/// A request that has been converted to basic authentication.
pub(super) struct Converted {
    pub(super) request: Vec<u8>,
    /// The encoded user and password, which must not appear in output.
    pub(super) secret: String,
}

/// Replaces the token in `request` with basic authentication. Returns `None` unless the token has the form
/// `USER:PASSWORD`.
pub(super) fn convert(request: &[u8]) -> Option<Converted> {
    let head = &request[..find(request, b"\r\n\r\n")?];
    let (before, header) = request.split_at(find(head, TOKEN_HEADER)?);
    let value = &header[TOKEN_HEADER.len()..];
    let (token, after) = value.split_at(find(value, b"\r\n")?);
    if !token.contains(&b':') {
        return None;
    }

    let secret = BASE64_STANDARD.encode(token);
    Some(Converted {
        request: [before, b"\r\nAuthorization: Basic ", secret.as_bytes(), after].concat(),
        secret,
    })
}

/// Returns the position of the first occurrence of `wanted` in `bytes`.
fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}
