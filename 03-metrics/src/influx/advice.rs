//! Advice for those errors of InfluxDB 2 whose status does not show their cause. Provided code.

/// Returns advice if the error response `body` says that the organization does not exist. InfluxDB sends the
/// same status, 404, for a missing bucket.
pub(super) fn for_organization(body: &str) -> Option<&'static str> {
    if body.contains("organization name ") && body.contains("not found") {
        return Some("set --org or INFLUX_ORG to a name that `influx org list` shows");
    }
    None
}

/// Returns advice for the error response to a query, if the response points to the configuration.
#[cfg(feature = "flux")]
pub(super) fn for_query(status: u16, body: &str) -> Option<&'static str> {
    match status {
        // InfluxDB hides a bucket from a token that may not read it.
        404 if body.contains("could not find bucket") => Some(
            "check --bucket; if the bucket exists, the token may not read it, so create one with `influx auth create --read-bucket ID`",
        ),
        403 => Some("the token may not read, so create one with `influx auth create --read-bucket ID`"),
        _ => for_organization(body),
    }
}
