//! The runs of a study as a CSV file: a row a run, with its parameters, its seed, what came of it, and its measures.
//!
//! The file is written anew as runs end, whole or not at all, so that a study that was stopped goes on from there.

use crate::measures::Measured;
use anyhow::{Context, Result, bail};
use simnet::lab::measure::Unit;
use simnet::report::wall_clock;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The columns between a run's parameters and its measures.
const BETWEEN: [&str; 3] = ["seed", "commit", "result"];
/// The end of a time's column.
const MICROSECONDS: &str = " [us]";
/// What came of a run that did all that it was to do.
pub const HELD: &str = "held";

/// One run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The lab, the world, the transport and all keys of the experiment, each with its value.
    pub parameters: Vec<(String, String)>,
    /// The seed.
    pub seed: u64,
    /// The commit of the source; empty outside of git.
    pub commit: String,
    /// What came of it: [`HELD`], or why it does not count as finished.
    pub result: String,
    /// The measures.
    pub measures: Vec<Measured>,
}

impl Row {
    /// The value of a parameter; empty where the experiment does not have it.
    pub fn parameter(&self, key: &str) -> &str {
        super::sweep::value(&self.parameters, key)
    }
}

/// Reads the runs of a file; none where there is no file.
pub fn read(path: &Path) -> Result<Vec<Row>> {
    if !path.exists() {
        return Ok(Vec::new());
    }
    let name = path.display();
    if !path.is_file() {
        bail!("{name} must be a file: its rows are read when the study goes on");
    }
    let mut reader = csv::Reader::from_path(path).with_context(|| format!("{name} cannot be read"))?;
    let head: Vec<String> = reader.headers()?.iter().map(str::to_owned).collect();
    let foreign = || format!("{name} must be a table of `cargo course run --csv`; name another file");
    let place = head.iter().position(|column| column == BETWEEN[0]).with_context(foreign)?;
    let (parameters, rest) = head.split_at(place);
    if !parameters.contains(&"world".to_owned()) || !rest.iter().map(String::as_str).take(3).eq(BETWEEN) {
        bail!(foreign());
    }
    let mut rows = Vec::new();
    for record in reader.records() {
        let record = record.with_context(|| format!("{name} cannot be read"))?;
        let cell = |column: usize| record.get(column).unwrap_or_default();
        let filled = |columns: std::ops::Range<usize>| columns.filter(|column| !cell(*column).is_empty());
        let wrong = |column: usize| {
            format!("{name}: {} must be a whole number, got `{}`", head[column], cell(column))
        };
        let measure = |column: usize| {
            let number = cell(column).parse().with_context(|| wrong(column))?;
            Ok(match head[column].strip_suffix(MICROSECONDS) {
                Some(name) => Measured::new(name, Unit::Time, number),
                None => Measured::new(&*head[column], Unit::Count, number),
            })
        };
        rows.push(Row {
            parameters: filled(0..place)
                .map(|column| (head[column].clone(), cell(column).to_owned()))
                .collect(),
            seed: cell(place).parse().with_context(|| wrong(place))?,
            commit: cell(place + 1).to_owned(),
            result: cell(place + 2).to_owned(),
            measures: filled(place + 3..head.len()).map(measure).collect::<Result<_>>()?,
        });
    }
    Ok(rows)
}

/// The measures that any of the runs has, in the order in which they come first.
pub fn units<'a>(rows: impl Iterator<Item = &'a Row>) -> Vec<(&'a str, Unit)> {
    let mut known = BTreeSet::new();
    let all = rows.flat_map(|row| &row.measures).map(|measured| (&*measured.name, measured.unit));
    all.filter(|(name, _)| known.insert(*name)).collect()
}

/// The file of a study under way, where it has one. Writing takes a tenth of the study's time at most, so thousands of short runs are written in batches.
pub struct Kept<'a> {
    path: Option<&'a Path>,
    is_behind: bool,
    due: Duration,
}

impl<'a> Kept<'a> {
    /// The file at this path.
    pub fn at(path: Option<&'a Path>) -> Self {
        Kept { path, is_behind: false, due: Duration::ZERO }
    }

    /// Notes a new row, and writes the file when it is due.
    pub fn added(&mut self, rows: &[Row]) -> Result<()> {
        self.is_behind = true;
        if wall_clock() < self.due { Ok(()) } else { self.flush(rows) }
    }

    /// Writes the file if it lacks a row.
    pub fn flush(&mut self, rows: &[Row]) -> Result<()> {
        if let Some(path) = self.path.filter(|_| self.is_behind) {
            let begun = wall_clock();
            write(path, rows)?;
            (self.is_behind, self.due) = (false, begun + 10 * wall_clock().saturating_sub(begun));
        }
        Ok(())
    }
}

/// Writes the runs in the place of the file.
fn write(path: &Path, rows: &[Row]) -> Result<()> {
    let mut known = BTreeSet::new();
    let keys = rows.iter().flat_map(|row| &row.parameters).map(|(key, _)| &**key);
    let parameters: Vec<&str> = keys.filter(|key| known.insert(*key)).collect();
    let measures = units(rows.iter());
    let ending = |unit| if unit == Unit::Time { MICROSECONDS } else { "" };
    let mut head: Vec<String> = parameters.iter().chain(&BETWEEN).map(|name| (*name).to_owned()).collect();
    head.extend(measures.iter().map(|&(name, unit)| format!("{name}{}", ending(unit))));
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let written = || -> Result<()> {
        fs::create_dir_all(folder)?;
        let file = tempfile::Builder::new().prefix(".rows-").tempfile_in(folder)?;
        let mut writer = csv::Writer::from_writer(&file);
        writer.write_record(&head)?;
        for row in rows {
            let number = |(name, _): &(&str, Unit)| {
                let measured = row.measures.iter().find(|measured| measured.name == *name);
                measured.map_or_else(String::new, |measured| measured.number.to_string())
            };
            let mut cells: Vec<String> = parameters.iter().map(|key| row.parameter(key).to_owned()).collect();
            cells.extend([row.seed.to_string(), row.commit.clone(), row.result.clone()]);
            cells.extend(measures.iter().map(number));
            writer.write_record(&cells)?;
        }
        writer.flush()?;
        drop(writer);
        // Others may read what the user's other files let them.
        #[cfg(unix)]
        fs::set_permissions(file.path(), std::os::unix::fs::PermissionsExt::from_mode(0o644))?;
        file.persist(path)?;
        Ok(())
    };
    written().with_context(|| format!("{} cannot be written", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_read_as_they_were_written() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("new/out.csv");
        let row = |seed, key: &str, measures: Vec<Measured>| Row {
            parameters: vec![
                ("world".to_owned(), "sim".to_owned()),
                (key.to_owned(), "a,\"b\"\n".to_owned()),
            ],
            seed,
            commit: "1f-dirty".to_owned(),
            result: HELD.to_owned(),
            measures,
        };
        let time = Measured::new("last Done", Unit::Time, 7);
        let rows = [
            row(u64::MAX, "roles.x", vec![time.clone()]),
            row(2, "y", vec![Measured::new("messages", Unit::Count, 0), time]),
        ];
        write(&path, &rows[..1]).unwrap();
        write(&path, &rows).unwrap();
        let mut read = read(&path).unwrap();
        read[1].measures.reverse();
        assert_eq!(read, rows);
        fs::write(&path, "a,b\n1,2\n").unwrap();
        assert!(
            super::read(&path)
                .unwrap_err()
                .to_string()
                .contains("must be a table of `cargo course run --csv`")
        );
    }
}
