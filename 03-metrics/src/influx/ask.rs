//! Runs a Flux query against InfluxDB, using the `influxdb2` crate. Provided code.
//!
//! Writes use [`super::connection`] instead, because the crate hides response headers such as `Retry-After`,
//! reads error bodies without a size limit, and panics on a malformed address. It also has 120 dependencies,
//! so this module is behind the default feature `flux`.

use super::address::Target;
use super::flux::flux;
use super::prefixing;
use crate::point::{Point, Value};
use crate::query::Query;
use anyhow::{Context, Result, anyhow, bail};
use influxdb2::ClientBuilder;
use influxdb2::models::Query as FluxQuery;
use influxdb2_structmap::GenericMap;
use influxdb2_structmap::value::Value as Cell;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::timeout;

pub use crate::deprecated::ask::*;

/// Returns the points that match `query`. Each point has only the queried field.
///
/// # Errors
/// Fails if the server rejects the query or does not respond within `time_limit`. Errors never contain the
/// token.
pub fn points(target: &Target, query: &Query, time_limit: Duration) -> Result<Vec<Point>> {
    let address = target.address.to_string();
    let refused =
        |why: &dyn Display| anyhow!("the query to {address} failed: {why}; next: run `metrics serve-check`");
    let runtime =
        Builder::new_current_thread().enable_all().build().context("could not start the runtime")?;

    // Ignore proxy settings in the environment, as the write path does.
    let mut http = reqwest::ClientBuilder::new().no_proxy();
    if !target.address.prefix.is_empty() {
        let proxy =
            runtime.block_on(prefixing::open(&target.address)).context("could not start the local proxy")?;
        http = http.proxy(reqwest::Proxy::http(proxy).map_err(|error| refused(&error))?);
    }
    let builder =
        ClientBuilder::with_builder(http, address.as_str(), target.org.as_str(), target.token.reveal());
    let client = builder.build().map_err(|error| refused(&error))?;

    let flux_query = FluxQuery::new(flux(query, &target.bucket));
    // The crate panics on a cell that does not fit its column's type, such as an empty number.
    let response = catch_unwind(AssertUnwindSafe(|| {
        runtime.block_on(async { timeout(time_limit, client.query_raw(Some(flux_query))).await })
    }));
    match response.map_err(|_| refused(&"the response could not be parsed"))? {
        Ok(Ok(records)) => Ok(records.iter().filter_map(|record| point(&record.values)).collect()),
        Ok(Err(error)) => {
            let why: String = target.token.hide_in(&error.to_string()).chars().take(300).collect();
            Err(refused(&why))
        }
        Err(_) => bail!(
            "{address} did not answer the query within {time_limit:?}; next: query a shorter range, or raise --timeout"
        ),
    }
}

/// Converts a result row to a point. Columns that start with `_` are InfluxDB's own, and the other string
/// columns are tags.
fn point(row: &GenericMap) -> Option<Point> {
    let text = |key: &str| match row.get(key) {
        Some(Cell::String(text)) => Some(text.as_str()),
        _ => None,
    };
    let time_ns = match row.get("_time")? {
        Cell::TimeRFC(time) => time.timestamp_nanos_opt()?,
        _ => return None,
    };
    let value = match row.get("_value")? {
        Cell::Double(value) => Value::Float(value.into_inner()),
        Cell::Long(value) => Value::Integer(*value),
        Cell::UnsignedLong(value) => Value::Unsigned(*value),
        Cell::Bool(value) => Value::Boolean(*value),
        Cell::String(value) => Value::Text(value.clone()),
        _ => return None,
    };

    let mut point = Point::new(text("_measurement")?).field(text("_field")?, value).at(time_ns);
    for (key, cell) in row {
        let is_builtin = key.starts_with('_') || ["result", "table", ""].contains(&key.as_str());
        if !is_builtin && let Cell::String(value) = cell {
            point = point.tag(key, value);
        }
    }
    Some(point)
}
