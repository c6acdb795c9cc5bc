//! Interprets a server's responses to find a wrong address, token, bucket or clock.

use super::verdict::blames_a_line;

/// What [`check`](super::check::check) sent to a server, and what it received.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// The server's URL, for messages.
    pub address: String,
    /// The response to `GET /ping`, or the error.
    pub ping: Option<Result<Ping, String>>,
    /// The status and body of the response to a write of one malformed line, or the error.
    pub write: Option<Result<(u16, String), String>>,
    /// Whether a token was sent.
    pub has_token: bool,
    /// The bucket that the write named.
    pub bucket: String,
    /// The organization that the write named.
    pub org: String,
}

/// The response to `GET /ping`.
#[derive(Clone, Debug, Default)]
pub struct Ping {
    /// The value of the `X-Influxdb-Version` header.
    pub version: Option<String>,
    /// The server's `Date` header, in whole seconds since 1970.
    pub date_s: Option<i64>,
    /// The local time before the request, in nanoseconds since 1970.
    pub before_ns: i64,
    /// The local time after the response, in nanoseconds since 1970.
    pub after_ns: i64,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What was checked, such as `token`.
    pub what: &'static str,
    /// Whether the check failed.
    pub wrong: bool,
    /// The message for the user, with advice if the check failed.
    pub says: String,
}

fn finding(what: &'static str, wrong: bool, says: impl Into<String>) -> Finding {
    Finding { what, wrong, says: says.into() }
}

/// Returns the findings in the order in which the user should fix them.
pub fn diagnose(observed: &Observed) -> Vec<Finding> {
    let mut findings = Vec::new();
    let address = &observed.address;
    match &observed.ping {
        None => {}
        Some(Err(why)) => findings.push(finding("address", true, why)),
        Some(Ok(ping)) => {
            let name = match &ping.version {
                Some(version) => format!("InfluxDB {version}"),
                None => "it reports no version".to_string(),
            };
            findings.push(finding("address", false, format!("{address} is reachable; {name}")));
            if let Some(date_s) = ping.date_s {
                findings.push(diagnose_clock(date_s, ping.before_ns, ping.after_ns));
            }
        }
    }

    match &observed.write {
        None => {}
        Some(Err(why)) => findings.push(finding("write", true, why)),
        // VictoriaMetrics responds to a wrong path with 400, before it checks anything else.
        Some(Ok((_, body))) if body.contains("unsupported path") => {
            let says = format!(
                "the server has no /api/v2/write at {address}: {body}; next: pass the address without a path"
            );
            findings.push(finding("address", true, says));
        }
        // InfluxDB 1 calls a bucket a database.
        Some(Ok((404, body))) if body.contains("database not found") => {
            let says = format!(
                "there is no database `{}` (404): {body}; next: create it with `CREATE DATABASE`, or set --bucket",
                observed.bucket
            );
            findings.push(finding("bucket", true, says));
        }
        Some(Ok((status, body))) => {
            // Keep an empty body for status 400, because `diagnose_write` treats it specially.
            let body = if body.is_empty() && *status != 400 { "no reason given" } else { body };
            findings.extend(diagnose_write(observed, *status, body));
        }
    }
    findings
}

/// Returns the minimum and maximum possible offset of the server's clock (server minus local), in
/// nanoseconds.
///
/// The server read its clock at some local time between `before_ns` and `after_ns`. It truncated the reading
/// to whole seconds, so the reading was between `date_s` and `date_s + 1` seconds. Both ranges count as
/// inclusive, and the arithmetic saturates.
pub fn clock_range_ns(date_s: i64, before_ns: i64, after_ns: i64) -> (i64, i64) {
    // solution: begin — Part E: bound the offset of the server's clock
    let date_ns = date_s.saturating_mul(1_000_000_000);
    let min = date_ns.saturating_sub(after_ns);
    let max = date_ns.saturating_add(1_000_000_000).saturating_sub(before_ns);
    (min, max)
    // solution: end
}

fn diagnose_clock(date_s: i64, before_ns: i64, after_ns: i64) -> Finding {
    let (min, max) = clock_range_ns(date_s, before_ns, after_ns);
    let seconds = |ns: i64| format!("{}.{}", ns / 1_000_000_000, ns % 1_000_000_000 / 100_000_000);
    if min <= 0 && max >= 0 {
        let apart = seconds(max.max(min.saturating_neg()));
        let says = format!("the server's clock and the local clock differ by at most {apart} s");
        return finding("clock", false, says);
    }

    let (direction, min, max) =
        if min > 0 { ("ahead of", min, max) } else { ("behind", max.saturating_neg(), min.saturating_neg()) };
    let says = format!(
        "the server's clock is {} to {} s {direction} the local clock, so queries such as \"the last hour\" miss points; next: synchronize both with NTP",
        seconds(min),
        seconds(max)
    );
    finding("clock", true, says)
}

/// Returns a warning that VictoriaMetrics acknowledges but drops points older than its retention period. No
/// response reveals this, so the check cannot test for it.
fn retention() -> Finding {
    let says =
        "points older than -retentionPeriod (one month by default) are acknowledged with 204 but dropped";
    finding("history", false, says)
}

/// Interprets the response to a write of one deliberately malformed line.
///
/// A server checks the token, then the organization and bucket, and then the line. So a complaint about the
/// line means that everything else is correct. The first matching case applies. Each finding is listed as its
/// `what`. The wording of its message is up to you, except for the values that it must mention.
///
/// - 400 with `incorrect influx line` (VictoriaMetrics): no failure. Reports `token` and `bucket`, which this server
///   does not check, and also `lines` and `retention()`.
/// - 400 or 422 for which [`blames_a_line`] is true: no failure. Reports `token`, `bucket` and `lines`.
/// - 400 or 422 with an empty body, or one that contains `org` in any case: `org` fails.
/// - Any other 400 or 422: `request` fails.
/// - 401 with a token: `token` fails, and mentions the status.
/// - 401 without a token: `token` fails, and mentions `INFLUX_TOKEN`.
/// - 403: `token` fails, and mentions `write`, the missing permission.
/// - 404 with `bucket` or `organization` in the body: `bucket` fails, and mentions the names of both.
/// - Any other 404: `address` fails, and mentions `/api/v2/write`.
/// - 2xx: no failure. Like the first case, but `lines` mentions the status.
/// - 429 or 5xx: `server` fails, and mentions the status.
/// - Any other status: `server` fails.
fn diagnose_write(observed: &Observed, status: u16, body: &str) -> Vec<Finding> {
    let org = &observed.org;
    let bucket = &observed.bucket;
    let token = |wrong, says: &str| finding("token", wrong, says);
    // solution: begin — Part E: diagnose a rejected write
    let not_checked = |what| finding(what, false, "this server does not check it");
    match status {
        // Only VictoriaMetrics sends this message, and it has neither tokens nor buckets.
        400 if body.contains("incorrect influx line") => vec![
            not_checked("token"),
            not_checked("bucket"),
            finding("lines", false, "a malformed line is refused, as it should be"),
            retention(),
        ],
        400 | 422 if blames_a_line(body) => vec![
            token(false, "the token has write permission"),
            finding("bucket", false, format!("`{bucket}` exists in the organization `{org}`")),
            finding("lines", false, "a malformed line is refused, as it should be"),
        ],
        400 | 422 if body.is_empty() || body.to_lowercase().contains("org") => {
            let says = format!(
                "the server rejected the request before parsing a line ({status}): {body}; InfluxDB 2 requires an organization, and `{org}` was sent; next: set --org"
            );
            vec![finding("org", true, says)]
        }
        400 | 422 => {
            let says = format!(
                "the server rejected the request before parsing a line ({status}): {body}; next: check the bucket `{bucket}`, and that the address has no path"
            );
            vec![finding("request", true, says)]
        }
        401 if observed.has_token => vec![token(
            true,
            "the server rejected the token (401); next: create a token with `influx auth create`, and copy all of it",
        )],
        401 => vec![token(
            true,
            "the server requires a token (401); next: set INFLUX_TOKEN, or pass --token-file",
        )],
        403 => vec![token(
            true,
            "the token may not write to this bucket (403); next: grant write permission, or use another token",
        )],
        404 if body.contains("bucket") || body.contains("organization") => {
            let says = format!(
                "the organization `{org}` has no bucket `{bucket}` (404): {body}; next: create it with `influx bucket create`, or set --bucket"
            );
            vec![token(false, "the server accepts the token"), finding("bucket", true, says)]
        }
        404 => vec![finding(
            "address",
            true,
            "the server has no /api/v2/write (404); next: check that the server is InfluxDB 2, and that the address has no path",
        )],
        200..=299 => {
            let says = format!(
                "a malformed line gets the status {status}, like a valid one, so a write is confirmed only once it is read back"
            );
            vec![not_checked("token"), not_checked("bucket"), finding("lines", false, says), retention()]
        }
        429 | 500..=599 => {
            vec![finding(
                "server",
                true,
                format!("the server is unavailable ({status}): {body}; next: try again later"),
            )]
        }
        _ => vec![finding(
            "server",
            true,
            format!("unexpected status {status}: {body}; next: check that the server is InfluxDB 2"),
        )],
    }
    // solution: end
}

/// Parses an HTTP date, such as `Sun, 06 Nov 1994 08:49:37 GMT`, into seconds since 1970. Returns `None` if
/// it is malformed.
pub fn http_date(text: &str) -> Option<i64> {
    const MONTHS: [&str; 12] =
        ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
    let parts: Vec<&str> = text.split([' ', ':']).collect();
    let [_, day, month, year, hour, minute, second, "GMT"] = parts[..] else { return None };

    let month = MONTHS.iter().position(|name| *name == month)? as i64 + 1;
    let year = parse_within(year, 1970..=9999)?;
    let day = parse_within(day, 1..=31)?;
    let hour = parse_within(hour, 0..=23)?;
    let minute = parse_within(minute, 0..=59)?;
    let second = parse_within(second, 0..=60)?;

    // Count years from March, so that the leap day is the last day of its year.
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let leap_days = year / 4 - year / 100 + year / 400;
    // From March on, the lengths of the months repeat every 5 months, which have 153 days.
    let day_of_year = (153 * month + 2) / 5 + day - 1;
    let days_before_1970 = 719_468;
    let days = 365 * year + leap_days + day_of_year - days_before_1970;
    Some(((days * 24 + hour) * 60 + minute) * 60 + second)
}

/// Parses `text` as an integer in `range`.
fn parse_within(text: &str, range: std::ops::RangeInclusive<i64>) -> Option<i64> {
    let number = text.parse().ok()?;
    if range.contains(&number) { Some(number) } else { None }
}
