//! Runs a Flux query against InfluxDB. Provided code.
//!
//! The `influxdb2` crate defines the request, but `tables` decodes the response. The crate's own decoder holds all
//! rows in memory, and loses a tag named `result` or `table`. The crate has 120 dependencies, so this module is
//! behind the default feature `flux`.

use super::address::Target;
use super::connection::MAX_BODY_BYTES;
use super::flux::flux;
use super::{advice, tables};
use crate::point::Point;
use crate::query::Query;
use anyhow::{Context, Error, Result, anyhow, bail};
use influxdb2::models::Query as FluxQuery;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE};
use reqwest::{Client, Response, StatusCode};
use simnet::text::truncate;
use std::collections::VecDeque;
use std::io::{self, Read};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// The server's messages are truncated to this many characters.
const MAX_MESSAGE_CHARS: usize = 300;

/// Returns the points that match `query`. Each point has only the queried field.
///
/// # Errors
/// Fails if [`for_each_point`] does.
pub fn points(target: &Target, query: &Query, time_limit: Duration) -> Result<Vec<Point>> {
    let mut points = Vec::new();
    for_each_point(target, query, time_limit, &mut |point| points.push(point))?;
    Ok(points)
}

/// Passes each point that matches `query` to `each`, as it arrives. Each point has only the queried field.
///
/// # Errors
/// Fails if the query names a tag that InfluxDB cannot return, if the server rejects the query, or if the response
/// is not complete within `time_limit`. Errors never contain the token.
pub fn for_each_point(
    target: &Target,
    query: &Query,
    time_limit: Duration,
    each: &mut dyn FnMut(Point),
) -> Result<()> {
    check_tags(query)?;
    // An empty value selects the points that lack the tag, but in Flux a missing tag is not an empty string. And
    // `result` and `table` are also columns of every response. So those conditions are checked here.
    let (local, filter): (Vec<_>, Vec<_>) = query
        .filter
        .iter()
        .cloned()
        .partition(|(key, value)| value.is_empty() || ["result", "table"].contains(&key.as_str()));
    let source = flux(&Query { filter, ..query.clone() }, &target.bucket);
    let mut select = |point: Point| {
        if local.iter().all(|(key, value)| point.tag_value(key).unwrap_or_default() == value) {
            each(point);
        }
    };

    let runtime =
        Builder::new_current_thread().enable_all().build().context("could not start the runtime")?;
    let response = match runtime.block_on(send(target, &source, time_limit)) {
        Ok(response) => response,
        Err(error) if error.is_timeout() => return Err(too_slow(target, time_limit)),
        Err(error) => return Err(failed(target, &error.to_string(), "run `metrics serve-check`")),
    };
    let status = response.status();
    let mut body = Body { runtime: &runtime, response, unread: VecDeque::new(), timed_out: false };
    if status != StatusCode::OK {
        return Err(rejected(target, status, body, &source));
    }

    match tables::read(&mut body, &mut select) {
        Ok(()) => Ok(()),
        Err(_) if body.timed_out => Err(too_slow(target, time_limit)),
        Err(error) => Err(failed(target, &error.to_string(), &try_it(&source))),
    }
}

/// Fails if the query groups or filters by a tag whose name InfluxDB uses itself.
fn check_tags(query: &Query) -> Result<()> {
    for key in query.by.iter().chain(query.filter.iter().map(|(key, _)| key)) {
        let why = match key.as_str() {
            "time" | "_field" | "_measurement" => "it rejects every point that has this tag",
            "_start" | "_stop" | "_time" | "_value" => "Flux has a column of its own with this name",
            _ => continue,
        };
        bail!(
            "InfluxDB cannot report on the tag `{key}`, because {why}; next: report from the file, or rename the tag"
        );
    }
    Ok(())
}

/// Sends the Flux query `source`. `time_limit` also covers reading the body of the response.
async fn send(target: &Target, source: &str, time_limit: Duration) -> reqwest::Result<Response> {
    // Ignore proxy settings in the environment, as the write path does.
    let client = Client::builder().no_proxy().timeout(time_limit).build()?;
    let body = serde_json::to_string(&FluxQuery::new(source.to_string())).expect("a query is valid JSON");
    let mut request = client
        .post(format!("{}/api/v2/query", target.address))
        .query(&[("org", &target.org)])
        .header(CONTENT_TYPE, "application/json")
        .body(body);
    if !target.token.is_empty() {
        request = request.header(AUTHORIZATION, format!("Token {}", target.token.reveal()));
    }
    request.send().await
}

/// Explains a response whose status is not 200.
fn rejected(target: &Target, status: StatusCode, body: Body<'_>, source: &str) -> Error {
    let mut bytes = Vec::new();
    // The status and the start of the body are worth reporting even if the rest is missing.
    let _ = body.take(MAX_BODY_BYTES).read_to_end(&mut bytes);
    let message = String::from_utf8_lossy(&bytes);

    let next = match advice::for_query(status.as_u16(), &message) {
        Some(advice) => advice.to_string(),
        // An error in the query has a position, such as `@6:18-6:19`.
        None if message.contains("error @") => try_it(source),
        None => "run `metrics serve-check`".to_string(),
    };
    failed(target, &format!("{status}: {}", message.trim()), &next)
}

fn try_it(source: &str) -> String {
    format!("try this query in InfluxDB's Data Explorer:\n{}", source.trim_end())
}

fn failed(target: &Target, why: &str, next: &str) -> Error {
    // Redact before truncating, because a truncated token would no longer be recognized.
    let why = truncate(&target.token.hide_in(why), MAX_MESSAGE_CHARS);
    anyhow!("the query to {} failed: {why}; next: {next}", target.address)
}

fn too_slow(target: &Target, time_limit: Duration) -> Error {
    anyhow!(
        "{} did not answer the query within {time_limit:?}; next: query a shorter range, or raise --timeout",
        target.address
    )
}

/// A blocking reader for the body of a response.
struct Body<'a> {
    runtime: &'a Runtime,
    response: Response,
    /// The rest of the latest chunk.
    unread: VecDeque<u8>,
    timed_out: bool,
}

impl Read for Body<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            match self.runtime.block_on(self.response.chunk()) {
                Ok(Some(chunk)) => self.unread = Vec::from(chunk).into(),
                Ok(None) => return Ok(0),
                Err(error) => {
                    self.timed_out = error.is_timeout();
                    return Err(io::Error::other(error));
                }
            }
        }
        self.unread.read(to)
    }
}
