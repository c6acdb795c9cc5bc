//! Finds the deliveries of a run that a database lacks, by their sequence numbers. Provided code.

use crate::database::{Database, Product};
use crate::delivery::Delivery;
use anyhow::{Context, Result, bail};
use influxdb2_structmap::value::Value;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

const NS_PER_MS: i64 = 1_000_000;

/// How the points of one measurement differ from the deliveries of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// The number of deliveries that the database has.
    pub stored: usize,
    /// The number of deliveries that it lacks.
    pub lost: usize,
    /// The number of extra copies of the stored deliveries.
    pub duplicates: usize,
    /// The sequence numbers of the lost deliveries.
    pub gaps: Vec<RangeInclusive<i64>>,
}

/// Identifies a delivery among those of all runs. The time is in milliseconds, because VictoriaMetrics keeps
/// no more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Id {
    sent_ms: i64,
    seq: i64,
}

/// Compares the deliveries of a run with the points of `measurement`. Points of other runs are ignored.
///
/// # Errors
/// Fails if the database cannot be queried.
pub async fn losses(database: &Database, measurement: &str, run: &[Delivery]) -> Result<Losses> {
    let times = run.iter().map(|delivery| delivery.sent_ns);
    let (Some(first_ns), Some(last_ns)) = (times.clone().min(), times.max()) else {
        return Ok(Losses::default());
    };
    let ids = match database.product().await? {
        Product::InfluxDb => query_ids(database, measurement, first_ns..=last_ns).await?,
        Product::VictoriaMetrics => export_ids(database, measurement, first_ns..=last_ns).await?,
    };
    let mut copies: BTreeMap<Id, usize> = BTreeMap::new();
    for id in ids {
        *copies.entry(id).or_default() += 1;
    }

    let mut losses = Losses::default();
    for delivery in run {
        let id = Id { sent_ms: delivery.sent_ns.div_euclid(NS_PER_MS), seq: delivery.seq };
        if let Some(count) = copies.get(&id) {
            losses.stored += 1;
            losses.duplicates += count - 1;
        } else {
            losses.add_lost(delivery.seq);
        }
    }
    Ok(losses)
}

impl Losses {
    fn add_lost(&mut self, seq: i64) {
        self.lost += 1;
        match self.gaps.last_mut() {
            Some(gap) if gap.end().checked_add(1) == Some(seq) => *gap = *gap.start()..=seq,
            _ => self.gaps.push(seq..=seq),
        }
    }
}

/// Reads the ids of the stored points from InfluxDB.
async fn query_ids(database: &Database, measurement: &str, times_ns: RangeInclusive<i64>) -> Result<Vec<Id>> {
    let source = database.flux_source();
    let from_ns = times_ns.start();
    let until_ns = times_ns.end().saturating_add(1);
    let flux = format!(
        r#"{source}
  |> range(start: time(v: {from_ns}), stop: time(v: {until_ns}))
  |> filter(fn: (r) => r._measurement == "{measurement}" and r._field == "seq")"#
    );

    let mut ids = Vec::new();
    for row in database.query(flux).await? {
        match (row.values.get("_time"), row.values.get("_value")) {
            (Some(Value::TimeRFC(time)), Some(Value::Long(seq))) => {
                ids.push(Id { sent_ms: time.timestamp_millis(), seq: *seq });
            }
            _ => bail!("expected a time and an integer `seq` in `{measurement}`, got {:?}", row.values),
        }
    }
    Ok(ids)
}

/// One line of VictoriaMetrics' export: some points of one series.
#[derive(Deserialize)]
struct Series {
    values: Vec<f64>,
    timestamps: Vec<i64>,
}

/// Reads the ids of the stored points from VictoriaMetrics, which has no Flux.
async fn export_ids(
    database: &Database,
    measurement: &str,
    times_ns: RangeInclusive<i64>,
) -> Result<Vec<Id>> {
    // Without this, points that were written in the last few seconds would count as lost.
    database.get("/internal/force_flush", &[]).await?;

    let name = format!("{measurement}_seq");
    let start_s = (times_ns.start() / 1_000_000_000 - 1).to_string();
    let end_s = (times_ns.end() / 1_000_000_000 + 1).to_string();
    let export =
        database.get("/api/v1/export", &[("match[]", &name), ("start", &start_s), ("end", &end_s)]).await?;

    let mut ids = Vec::new();
    for line in export.lines() {
        let series: Series = serde_json::from_str(line).context("could not parse VictoriaMetrics' export")?;
        for (seq, sent_ms) in series.values.into_iter().zip(series.timestamps) {
            ids.push(Id { sent_ms, seq: seq.round() as i64 });
        }
    }
    Ok(ids)
}
