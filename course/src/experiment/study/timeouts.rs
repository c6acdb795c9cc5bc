//! Gives all combinations of a study one timeout factor.
//!
//! With a factor for each combination, a sweep of the delay would also sweep the timeouts, and a figure would show the
//! sum of both effects.

use super::combinations::Combination;
use super::options::is_swept;
use super::table::Row;
use crate::experiment::nodes;
use crate::spreadsheet;
use anyhow::{Context, Result, anyhow};
use course_run::default_experiment;
use course_run::run::Request;
use course_run::sweep::Sweep;
use serde_json::{Map, Value};
use simnet::lab::NodeList;
use simnet::lab::experiment::timeouts::{TIMEOUT_FACTOR, Timeouts};
use std::path::Path;

/// The factor of a study.
pub struct CommonFactor {
    /// The factor that each combination would get in a study of its own.
    pub needed: Vec<u32>,
    /// The base experiment with the study's timeouts, or `None` if the combinations need no change.
    pub base: Option<Map<String, Value>>,
}

/// Chooses the factor of the `combinations` of `base`: that of the `saved` rows, or else the largest that one of them
/// needs. A factor that the user has stated or swept stays.
pub fn common_factor(
    request: &Request,
    program: &Path,
    base: &Map<String, Value>,
    sweeps: &[Sweep],
    combinations: &[Combination],
    saved: &[Row],
) -> Result<CommonFactor> {
    if base.contains_key(TIMEOUT_FACTOR) {
        return Ok(CommonFactor { needed: Vec::new(), base: None });
    }
    let mut all = Vec::new();
    for combination in combinations {
        all.push(timeouts_of(request, program, combination)?);
    }

    let is_default_file = request.args.experiment.is_none();
    let timers: Vec<String> = all.iter().flat_map(|timeouts| timeouts.stated_timers.clone()).collect();
    let has_users_timer = timers.iter().any(|timer| !is_default_file || is_swept(sweeps, timer));
    let mut base = base.clone();
    if is_swept(sweeps, TIMEOUT_FACTOR) {
        if is_default_file && !has_users_timer {
            let largest = all.iter().map(|timeouts| timeouts.factor).max().unwrap_or(1);
            default_experiment::remove_timers(&mut base, &timers, largest);
        }
        return Ok(CommonFactor { needed: Vec::new(), base: Some(base) });
    }

    let needed: Vec<u32> =
        all.iter().map(|timeouts| if has_users_timer { 1 } else { timeouts.needed_factor }).collect();
    let factor = match saved.first() {
        Some(row) if !has_users_timer => saved_factor(row)?,
        _ => needed.iter().copied().max().unwrap_or(1),
    };
    if factor == 1 && all.iter().all(|timeouts| timeouts.factor == 1) {
        return Ok(CommonFactor { needed, base: None });
    }

    if is_default_file {
        default_experiment::remove_timers(&mut base, &timers, factor);
    }
    base.insert(TIMEOUT_FACTOR.to_owned(), factor.into());
    Ok(CommonFactor { needed, base: Some(base) })
}

/// Asks the lab's binary for the timeouts of `combination`, whose placement is valid by now.
fn timeouts_of(request: &Request, program: &Path, combination: &Combination) -> Result<Timeouts> {
    let answer = nodes::query(request.subject.command(program), Some(&combination.experiment));
    let line = answer.map_err(|error| anyhow!("{}", error.trim().trim_start_matches("error: ")))?;
    // A binary that cannot list its nodes does not scale its timers either.
    let list = line.and_then(|line| serde_json::from_str::<NodeList>(&line).ok());
    Ok(list.map(|list| list.timeouts).unwrap_or_default())
}

/// Returns the factor with which `row` was run. The factor 1 has no column.
fn saved_factor(row: &Row) -> Result<u32> {
    let cell = row.parameter(TIMEOUT_FACTOR);
    if cell.is_empty() {
        return Ok(1);
    }
    let factor = spreadsheet::whole_number(cell).and_then(|number| u32::try_from(number).ok());
    factor.with_context(|| format!("the CSV file's {TIMEOUT_FACTOR} must be a whole number, got `{cell}`"))
}
