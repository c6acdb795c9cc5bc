//! Resumes a study: checks the rows that its CSV file already has, and finds the runs that it lacks.

use super::combinations::Combination;
use super::log_files::{Labels, LogFiles, Runs, TAG_COLUMN};
use super::options::changes_shape;
use super::table::{Index, Row};
use super::{Study, cdf, versions};
use crate::spreadsheet;
use anyhow::{Result, bail};
use course_run::sweep::{self, Sweep, WORLD};
use course_run::{measures, shape};
use simnet::WorldKind;
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A run that a study has to perform.
pub(super) struct Missing<'a> {
    pub seed: u64,
    pub combination: &'a Combination,
    /// The position of the row that the run replaces, if it has one.
    pub saved: Option<usize>,
}

impl Study<'_> {
    /// Restores the parameters of the `rows` that are already in the CSV file. Fails if they or the program
    /// differ from the study's.
    pub(super) fn check_saved_rows(&self, rows: &mut [Row]) -> Result<()> {
        let Some(path) = &self.args.study.csv else { return Ok(()) };
        let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (key, value) in self.combinations.iter().flat_map(|combination| &combination.parameters) {
            values.entry(key).or_default().insert(value);
        }

        for row in rows.iter_mut() {
            restore_parameters(row, &values);
            self.check_parameters(row, values.keys().copied(), path)?;
        }
        self.check_added_values(rows, path)?;
        versions::check(self, rows, path)
    }

    /// Fails if a combination needs a larger timeout factor than the saved `rows` have, and than their own combinations need.
    fn check_added_values(&self, rows: &[Row], path: &Path) -> Result<()> {
        let Some(factor) = self.timeout_factor() else { return Ok(()) };
        let saved: BTreeSet<BTreeSet<_>> = rows.iter().map(|row| row.parameters.iter().collect()).collect();
        let mut covered = factor;
        for Combination { parameters, needed_factor, .. } in &self.combinations {
            if saved.contains(&parameters.iter().collect()) {
                covered = covered.max(*needed_factor);
            }
        }

        for Combination { swept, needed_factor, .. } in &self.combinations {
            if *needed_factor > covered {
                bail!(
                    "{} needs the timeout factor {needed_factor}, but the runs in {} have {factor}; next: pass a new \
                     file to --csv, so that all runs have the same timeouts",
                    self.assignments(swept),
                    self.workspace.shown(path)
                );
            }
        }
        Ok(())
    }

    /// Checks that `row`, which was read from `path`, differs from this study only in the values of swept keys.
    /// `study_keys` are the parameters that any combination has.
    fn check_parameters<'k>(
        &self,
        row: &'k Row,
        study_keys: impl Iterator<Item = &'k str>,
        path: &Path,
    ) -> Result<()> {
        for key in study_keys.chain(row.parameters.iter().map(|(key, _)| key.as_str())) {
            let in_file = row.parameter(key);
            let is_swept = self.sweeps.iter().any(|sweep| sweep.key == *key);
            let in_study = match self.combinations.first() {
                Some(combination) => sweep::value(&combination.parameters, key),
                None => "",
            };
            let is_compatible = if is_swept { !in_file.is_empty() } else { in_file == in_study };
            if is_compatible || self.is_part_of_value(key) {
                continue;
            }

            let file = self.workspace.shown(path);
            let in_file = describe_value(in_file);
            let in_study = if is_swept { "other values" } else { describe_value(in_study) };
            bail!(
                "{file} has runs with different parameters: {key} is {in_file} in the file, but {in_study} in this study; next: pass another file to --csv"
            );
        }
        Ok(())
    }

    /// Returns whether the parameter `key` belongs to a swept table or to a shape, each of which has its own keys.
    fn is_part_of_value(&self, key: &str) -> bool {
        (!self.args.topo.is_empty() && changes_shape(key))
            || self.sweeps.iter().any(|sweep| sweep.sets_part(key))
    }

    /// Returns the runs for which `rows` has no complete row, or only one that is not `is_usable`.
    pub(super) fn missing_runs(&self, rows: &[Row], is_usable: impl Fn(&Row) -> bool) -> Vec<Missing<'_>> {
        let index = Index::of(rows);
        let mut missing = Vec::new();
        for seed in self.seeds() {
            for combination in &self.combinations {
                let saved = index.position(&combination.parameters, seed);
                let is_done = saved.is_some_and(|row| self.is_complete(&rows[row]) && is_usable(&rows[row]));
                if !is_done || self.is_drawn(seed) {
                    missing.push(Missing { seed, combination, saved });
                }
            }
        }
        missing
    }

    /// Like [`Self::missing_runs`], but also returns the runs that one of `files` lacks. The files keep the lines of
    /// the rows that will not be replaced.
    pub(super) fn missing_logs(&self, rows: &[Row], files: &mut LogFiles) -> Result<Vec<Missing<'_>>> {
        let tag_of = |row: &Row| sweep::value(&row.others, TAG_COLUMN).to_owned();
        let mut stored: Vec<BTreeSet<String>> = Vec::new();
        let mut missing = self.missing_runs(rows, |_| true);
        for file in &files.all {
            stored.push(file.tags()?);
            let is_stored =
                |row: &Row| !has_operations(row) || stored.iter().all(|tags| tags.contains(&tag_of(row)));
            let missing_before = missing.len();
            missing = self.missing_runs(rows, is_stored);
            if missing.len() > missing_before {
                warn(format_args!(
                    "warning: repeating {} of the saved runs and replacing their rows, because {} lacks their {}",
                    missing.len() - missing_before,
                    self.workspace.shown(file.path),
                    file.contents()
                ));
            }
        }

        let replaced: BTreeSet<usize> = missing.iter().filter_map(|run| run.saved).collect();
        let mut kept = Runs::new();
        for (_, row) in rows.iter().enumerate().filter(|(position, _)| !replaced.contains(position)) {
            let swept =
                self.sweeps.iter().map(|sweep| (sweep.key.clone(), self.swept_value(row, sweep))).collect();
            kept.insert(
                tag_of(row),
                Labels { world: row.parameter(WORLD).to_owned(), seed: row.seed, swept },
            );
        }
        kept.remove("");
        files.keep(kept);
        Ok(missing)
    }

    /// Returns the value of `sweep` in a saved `row`. A shape is saved as several parameters.
    fn swept_value(&self, row: &Row, sweep: &Sweep) -> String {
        if !sweep.has_shapes() {
            return row.parameter(&sweep.key).to_owned();
        }
        let mut unswept = row.parameters.clone();
        unswept.retain(|(key, _)| self.sweeps.iter().all(|other| other.key != *key));
        let Some(saved) = shape::Shape::of_parameters(&unswept) else { return String::new() };
        self.args.topo.iter().find(|given| given.keys == saved.keys).unwrap_or(&saved).to_string()
    }

    /// Returns whether `row` has the latency distribution that `--cdf` needs, and any link counter or measure of
    /// failures that the study names. The file of an earlier release may lack those.
    fn is_complete(&self, row: &Row) -> bool {
        let mut named = self.named_measures();
        let lacks_failures = row.measure("silence").is_some() && row.measure("failed").is_none();
        if lacks_failures
            && named.clone().any(|name| {
                ["failed", "pending", "gap"].contains(&&**name) || name.ends_with(measures::OMITTED)
            })
        {
            return false;
        }
        if named.clone().any(|name| row.lacks_outage(name)) {
            return false;
        }
        let has_links = !matches!(
            row.parameter(WORLD).into(),
            WorldKind::Local | WorldKind::Docker | WorldKind::Kubernetes
        );
        if has_links && !row.has_counters() && named.any(|name| measures::is_counter(name)) {
            return false;
        }
        !self.measure.quantiles || !cdf::lacks_distribution(row, self.selected())
    }
}

/// Undoes what a spreadsheet may have done to the parameters of `row`, such as saving `5%` as `0.05`. `values` has
/// those of the study.
fn restore_parameters(row: &mut Row, values: &BTreeMap<&str, BTreeSet<&str>>) {
    for (key, cell) in &mut row.parameters {
        if let Some(values) = values.get(key.as_str())
            && !values.contains(cell.as_str())
            && let Some(value) = values.iter().find(|value| spreadsheet::is_same(cell, value))
        {
            *cell = (*value).to_owned();
        }
    }
}

pub(super) fn has_operations(row: &Row) -> bool {
    row.measure("failed").or(row.measure("silence")).is_some()
}

fn describe_value(value: &str) -> &str {
    if value.is_empty() { "its default" } else { value }
}
