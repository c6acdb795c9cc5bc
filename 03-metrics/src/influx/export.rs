//! Queries VictoriaMetrics, which does not support Flux, through its JSON-lines export API. Provided code.
//!
//! VictoriaMetrics has no buckets, and stores each field as a separate series named `measurement_field`.
//! Values are 64-bit floats and timestamps are milliseconds, so points within one millisecond come back in
//! any order. A point that was sent twice is stored twice.

use super::request::percent_encode;
use crate::point::Point;
use crate::query::Query;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// The maximum number of points per line of the response.
const MAX_ROWS_PER_LINE: u32 = 10_000;

/// The end of the queried range. Without one, the server stops at its current time, and omits points from a
/// clock that is ahead. It is a date because all versions parse dates the same way.
const END: &str = "2262-01-01T00:00:00Z";

/// Returns the request path that exports the query's field. The caller must apply the time range and the tag
/// filter with [`Query::takes`].
pub fn path(query: &Query) -> String {
    let name = format!("{}_{}", query.measurement.as_deref().unwrap_or_default(), query.field);
    // The selector uses the same string syntax as JSON.
    let selector = format!("{{__name__={}}}", Value::from(name));
    let selector = percent_encode(&selector);
    let end = percent_encode(END);
    format!("/api/v1/export?match%5B%5D={selector}&end={end}&max_rows_per_line={MAX_ROWS_PER_LINE}")
}

/// One line of the export: some points of one series.
#[derive(Deserialize)]
struct Series {
    metric: BTreeMap<String, String>,
    /// NaN values are exported as `null`.
    values: Vec<Option<f64>>,
    timestamps: Vec<i64>,
}

/// Parses one line of the export into points that have the queried field. Returns `None` if it is malformed.
pub fn points(line: &[u8], query: &Query) -> Option<Vec<Point>> {
    let Series { metric, values, timestamps } = serde_json::from_slice(line).ok()?;
    let mut series = Point::new(query.measurement.as_deref().unwrap_or_default());
    for (key, value) in metric {
        if key != "__name__" {
            series = series.tag(key, value);
        }
    }

    let mut points = Vec::new();
    for (value, time_ms) in values.into_iter().zip(timestamps) {
        let Some(value) = value else { continue };
        let time_ns = time_ms.saturating_mul(1_000_000);
        points.push(series.clone().field(query.field.as_str(), value).at(time_ns));
    }
    Some(points)
}
