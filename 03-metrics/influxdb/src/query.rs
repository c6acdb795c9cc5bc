//! Asks InfluxDB for a percentile of the latencies, per topic and time window.

use crate::database::Database;
use crate::delivery::LIBRARY;
use anyhow::{Context, Result, bail};
use influxdb2::api::query::FluxRecord;
use influxdb2_structmap::value::Value;

/// Which percentile to compute, and over which time windows. Times are nanoseconds since 1970.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// The start of the range, which is included. It is a multiple of `every_ns`.
    pub from_ns: i64,
    /// The end of the range, which is excluded.
    pub until_ns: i64,
    /// The length of a window, which is positive. Windows start at its multiples.
    pub every_ns: i64,
    /// The percentile, from 1 to 100.
    pub percent: u8,
}

/// The percentile of one topic in one time window.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Window {
    /// The topic.
    pub topic: String,
    /// The start of the window, in nanoseconds since 1970.
    pub start_ns: i64,
    /// The percentile of the window's latencies.
    pub latency_ns: i64,
}

/// Returns the Flux query for `request`. `source` is its first stage, such as `from(bucket: "metrics")`.
///
/// The query reads the field `latency_ns` of the measurement [`LIBRARY`]. Its result has one row for each topic
/// and window that has points, with the latencies of all publishers together. A row has at least these columns:
///
/// | column | type | content |
/// |---|---|---|
/// | `topic` | string | the topic |
/// | `_start` | time | the start of the window |
/// | `_value` | integer | the exact nearest-rank percentile, as in Part C |
pub fn flux(source: &str, request: Request) -> String {
    // solution: begin — Practical: query percentiles in Flux
    let Request { from_ns, until_ns, every_ns, percent } = request;
    let quantile = f64::from(percent) / 100.0;
    format!(
        r#"{source}
  |> range(start: time(v: {from_ns}), stop: time(v: {until_ns}))
  |> filter(fn: (r) => r._measurement == "{LIBRARY}" and r._field == "latency_ns")
  |> group(columns: ["topic"])
  |> window(every: {every_ns}ns)
  |> quantile(q: {quantile:.2}, method: "exact_selector")"#
    )
    // solution: end
}

/// Converts the rows of the query's result to windows, sorted by topic and then by start.
///
/// The rows may be in any order. Columns other than the three of [`flux`] are ignored.
///
/// # Errors
/// Fails, and never panics, if a row lacks one of the three columns or has another type in it. The error
/// contains the name of that column. Also fails if a start does not fit in `start_ns`.
pub fn windows(rows: &[FluxRecord]) -> Result<Vec<Window>> {
    // solution: begin — Practical: decode the result
    let mut windows = Vec::new();
    for row in rows {
        let topic = match row.values.get("topic") {
            Some(Value::String(topic)) => topic.clone(),
            other => bail!("expected a string in the column `topic`, got {other:?}"),
        };
        let start_ns = match row.values.get("_start") {
            Some(Value::TimeRFC(start)) => start.timestamp_nanos_opt().context("`_start` is out of range")?,
            other => bail!("expected a time in the column `_start`, got {other:?}"),
        };
        let latency_ns = match row.values.get("_value") {
            Some(Value::Long(latency_ns)) => *latency_ns,
            other => bail!("expected an integer in the column `_value`, got {other:?}"),
        };
        windows.push(Window { topic, start_ns, latency_ns });
    }

    windows.sort();
    Ok(windows)
    // solution: end
}

/// Runs the query for `request`, and decodes its result.
///
/// # Errors
/// Fails if the query fails, or if [`windows`] rejects its result.
pub async fn percentiles(database: &Database, request: Request) -> Result<Vec<Window>> {
    let rows = database.query(flux(&database.flux_source(), request)).await?;
    windows(&rows)
}
