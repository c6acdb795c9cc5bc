//! Classifies the server's response to a write.

/// What a response means for the batch that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The server accepted the batch.
    Taken,
    /// The server is temporarily unable to accept it. The value is its `Retry-After`, in seconds.
    Later(Option<u64>),
    /// The server is unreachable, directly or through a proxy. It may have crashed and lost recently
    /// acknowledged lines.
    Away,
    /// At least one line is malformed or conflicts with stored data. The other lines must still be written.
    Malformed,
    /// The request body is too large.
    TooLarge,
    /// The request itself is wrong: its token, organization, bucket or path. Retrying will not help until the
    /// configuration is fixed.
    Refused,
}

/// Phrases in a response body that blame a line, rather than the request.
const LINE_ERROR_PHRASES: [&str; 11] = [
    // InfluxDB 1 and 2: `unable to parse 'm f=': missing field value`.
    "unable to parse",
    "bad timestamp",
    // InfluxDB 1, 2 and 3: `partial write: field type conflict: …`, `partial write: points beyond retention
    // policy dropped=1`.
    "partial write",
    "field type conflict",
    // InfluxDB 3, which accepts all lines or none: `write buffer error: parsing for line protocol
    // failed` since 3.4, and `… line protocol parse failed: …` since 3.8.1.
    "\"original_line\"",
    "\"line_number\"",
    "invalid line protocol",
    "parsing for line protocol failed",
    "line protocol parse failed",
    // VictoriaMetrics before 1.105: `too long line: more than 262144 bytes`.
    "too long line",
    // VictoriaMetrics, from 1.105 on: `incorrect influx line "m f=": …`.
    "incorrect influx line",
];

/// Returns whether the body of an error response reports an invalid line in the batch. Other errors concern
/// the request (a wrong path, organization or database) or an overloaded server, and are no reason to reject
/// a line.
pub fn blames_a_line(body: &str) -> bool {
    let body = body.to_lowercase();
    LINE_ERROR_PHRASES.iter().any(|phrase| body.contains(phrase))
}

/// Returns how many points the server dropped as older than the bucket's retention period, if that was the
/// only problem. The server has stored the other points.
pub fn too_old(status: u16, body: &str) -> Option<usize> {
    super::retention::expired_count(status, body)
}

/// Classifies a response. The first matching row applies.
///
/// | status | verdict |
/// |---|---|
/// | 2xx | `Taken` |
/// | 400 or 422, if [`blames_a_line`] is true for `body` | `Malformed` |
/// | 400 with `Retry-After` | `Later(retry_after_s)` |
/// | 413 | `TooLarge` |
/// | 502, 504 | `Away` |
/// | 408, 425, 429, other 5xx | `Later(retry_after_s)` |
/// | anything else | `Refused` |
pub fn verdict(status: u16, retry_after_s: Option<u64>, body: &str) -> Verdict {
    // solution: begin — Part E: classify an HTTP response
    match status {
        200..=299 => Verdict::Taken,
        400 | 422 if blames_a_line(body) => Verdict::Malformed,
        // `Retry-After` shows that the server is only overloaded.
        400 if retry_after_s.is_some() => Verdict::Later(retry_after_s),
        413 => Verdict::TooLarge,
        // A proxy could not reach the server, which may have crashed and lost acknowledged lines.
        502 | 504 => Verdict::Away,
        408 | 425 | 429 | 500..=599 => Verdict::Later(retry_after_s),
        _ => Verdict::Refused,
    }
    // solution: end
}
