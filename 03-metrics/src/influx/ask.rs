//! Queries a real InfluxDB, in its language Flux, with the crate `influxdb2`. A shell.
//!
//! The crate is used for queries only. Its write hides the headers of an answer, `Retry-After` among them, reads the text of an error without a
//! bound, and panics on a malformed address: so [`super::connection`] does the writes. It also brings 120 crates with it: the feature `flux`, which
//! is on by default, can be left out.

use super::address::Target;
use super::flux::flux;
use super::prefixing;
use crate::point::{Point, Value};
use crate::query::Query;
use anyhow::{Context, Result, anyhow, bail};
use influxdb2::ClientBuilder;
use influxdb2::models::Query as Question;
use influxdb2_structmap::GenericMap;
use influxdb2_structmap::value::Value as Cell;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::timeout;

/// Asks for the points of a query; each has the one field that was asked for.
///
/// # Errors
/// When there is no answer within `patience`, or the server refuses. No error shows the token.
pub fn points(target: &Target, query: &Query, patience: Duration) -> Result<Vec<Point>> {
    let address = target.address.to_string();
    let refused = |why: &dyn Display| {
        anyhow!("{address} did not answer the query: {why}; `metrics serve-check` says what is wrong")
    };
    let runtime = Builder::new_current_thread().enable_all().build().context("could not start")?;
    // The address is used as it is: no proxy from the environment.
    let mut http = reqwest::ClientBuilder::new().no_proxy();
    if !target.address.prefix.is_empty() {
        let proxy = runtime.block_on(prefixing::open(&target.address)).context("could not start")?;
        http = http.proxy(reqwest::Proxy::http(proxy).map_err(|error| refused(&error))?);
    }
    let builder =
        ClientBuilder::with_builder(http, address.as_str(), target.org.as_str(), target.token.reveal());
    let client = builder.build().map_err(|error| refused(&error))?;
    let question = Question::new(flux(query, &target.bucket));
    // The crate panics on a cell that does not fit its column's type, such as an empty number.
    let asked = catch_unwind(AssertUnwindSafe(|| {
        runtime.block_on(async { timeout(patience, client.query_raw(Some(question))).await })
    }));
    match asked.map_err(|_| refused(&"its answer cannot be read"))? {
        Ok(Ok(records)) => Ok(records.iter().filter_map(|record| point(&record.values)).collect()),
        Ok(Err(error)) => {
            let why: String = target.token.hide_in(&error.to_string()).chars().take(300).collect();
            Err(refused(&why))
        }
        Err(_) => bail!(
            "{address} has not answered the query within {patience:?}; ask for a shorter range, or wait longer with --patience"
        ),
    }
}

/// The point of a row: columns with an underscore are the database's own, the others tags.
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
        let own = key.starts_with('_') || ["result", "table", ""].contains(&key.as_str());
        if let (false, Cell::String(value)) = (own, cell) {
            point = point.tag(key, value);
        }
    }
    Some(point)
}
