//! Decodes the result of a Flux query, which is annotated CSV, one row at a time. Provided code.
//!
//! ```text
//! #datatype,string,long,dateTime:RFC3339,long,string,string,string
//! ,result,table,_time,_value,_field,_measurement,result
//! ,,0,2019-05-02T16:12:41Z,84000,latency_ns,delivery,ok
//! ```
//!
//! Tags come last, and may repeat the name of an earlier column, as `result` does here. So columns are identified
//! by their position.

use crate::point::{Point, Value};
use anyhow::{Context, Result, bail};
use chrono::DateTime;
use csv::{ReaderBuilder, StringRecord};
use std::io::Read;

/// The columns that InfluxDB adds to every table. The first one has no name, and holds the annotations.
const OWN_COLUMNS: [&str; 9] =
    ["", "result", "table", "_start", "_stop", "_time", "_value", "_field", "_measurement"];

/// Passes each row of `response` to `each`, as a point with one field.
///
/// # Errors
/// Fails if the response cannot be read, is malformed, or ends with the server's report of an error.
pub(super) fn read(response: impl Read, each: &mut dyn FnMut(Point)) -> Result<()> {
    let mut reader = ReaderBuilder::new().has_headers(false).flexible(true).from_reader(response);
    let mut row = StringRecord::new();
    // The types of a table whose header has not been read yet.
    let mut types = None;
    let mut layout = None;

    while reader.read_record(&mut row)? {
        let annotation = row.get(0).unwrap_or_default();
        if annotation == "#datatype" {
            types = Some(row.clone());
        } else if annotation.starts_with('#') {
            continue;
        } else if let Some(types) = types.take() {
            if row.get(1) == Some("error") {
                reader.read_record(&mut row)?;
                bail!("{}", row.get(1).unwrap_or("the server gave no reason"));
            }
            layout = Some(Layout::new(&types, &row)?);
        } else {
            let layout = layout.as_ref().context("the response is not annotated CSV")?;
            each(layout.point(&row)?);
        }
    }
    if types.is_some() {
        bail!("the response ends before the header of a table");
    }
    Ok(())
}

/// The positions of a table's columns.
struct Layout {
    width: usize,
    measurement: usize,
    field: usize,
    time: usize,
    value: usize,
    value_type: String,
    /// The position and the key of each tag.
    tags: Vec<(usize, String)>,
}

impl Layout {
    fn new(types: &StringRecord, header: &StringRecord) -> Result<Self> {
        let first = |name: &str| header.iter().position(|column| column == name);
        let required = |name: &str| first(name).with_context(|| format!("the result has no column `{name}`"));

        let mut tags = Vec::new();
        for (at, name) in header.iter().enumerate() {
            let is_own = OWN_COLUMNS.contains(&name) && first(name) == Some(at);
            if !is_own {
                tags.push((at, name.to_string()));
            }
        }
        let value = required("_value")?;
        Ok(Layout {
            width: header.len(),
            measurement: required("_measurement")?,
            field: required("_field")?,
            time: required("_time")?,
            value,
            value_type: types.get(value).unwrap_or_default().to_string(),
            tags,
        })
    }

    fn point(&self, row: &StringRecord) -> Result<Point> {
        if row.len() != self.width {
            bail!("a row has {} cells, but its header has {}", row.len(), self.width);
        }
        let time = &row[self.time];
        let time_ns = parse_time(time).with_context(|| format!("`{time}` is not a valid time"))?;
        let value = &row[self.value];
        let value = parse_value(value, &self.value_type)
            .with_context(|| format!("`{value}` is not a value of the type `{}`", self.value_type))?;

        let mut point = Point::new(&row[self.measurement]).field(&row[self.field], value).at(time_ns);
        for (at, key) in &self.tags {
            point = point.tag(key, &row[*at]);
        }
        Ok(point)
    }
}

fn parse_time(text: &str) -> Option<i64> {
    DateTime::parse_from_rfc3339(text).ok()?.timestamp_nanos_opt()
}

fn parse_value(text: &str, value_type: &str) -> Option<Value> {
    match value_type {
        "double" => text.parse().ok().map(Value::Float),
        "long" => text.parse().ok().map(Value::Integer),
        "unsignedLong" => text.parse().ok().map(Value::Unsigned),
        "boolean" => text.parse().ok().map(Value::Boolean),
        "string" => Some(Value::Text(text.to_string())),
        _ => None,
    }
}
