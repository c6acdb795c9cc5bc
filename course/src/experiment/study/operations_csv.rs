//! `--operations` in a study: one CSV file with the logs of operations of all runs. Each row starts with the labels of its run.

use super::log_files::{Labels, Runs, TAG_COLUMN};
use super::quantities::BaseUnit;
use anyhow::Result;
use course_run::sweep::{self, Sweep, WORLD};
use csv::{ByteRecord, Reader, ReaderBuilder};
use simnet::lab::operations::{LOG_COLUMNS, csv as cells};
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, Write};
use std::path::Path;

/// The columns of the swept keys.
pub struct Columns(Vec<Column>);

struct Column {
    key: String,
    /// The values that the study sweeps.
    values: Vec<String>,
    /// The unit of its cells, or `None` if they are text.
    unit: Option<BaseUnit>,
}

/// The rows of a log or of this file.
struct Rows {
    reader: Reader<Box<dyn BufRead>>,
    /// The positions of the [`LOG_COLUMNS`].
    positions: Vec<usize>,
}

impl Columns {
    pub fn new(sweeps: &[Sweep]) -> Self {
        let keys = sweeps.iter().filter(|sweep| sweep.key != WORLD);
        Columns(
            keys.map(|sweep| Column { key: sweep.key.clone(), values: sweep.values.clone(), unit: None })
                .collect(),
        )
    }

    /// Returns the run tags in the file at `path`. A file with other headings has none.
    pub fn tags(path: &Path) -> io::Result<BTreeSet<String>> {
        let mut tags = BTreeSet::new();
        let Some(mut rows) = Rows::open(path)? else { return Ok(tags) };
        for row in rows.reader.byte_records() {
            tags.insert(tag_of(&row?).to_owned());
        }
        Ok(tags)
    }

    /// Chooses the units that suit the swept values and those of `runs`. Then writes the headings, and the rows of
    /// `runs` in the file at `from`.
    pub fn copy_runs(&mut self, from: &Path, to: &mut dyn Write, runs: &Runs) -> io::Result<()> {
        let mut headings = [TAG_COLUMN, WORLD, "seed"].map(String::from).to_vec();
        for column in &mut self.0 {
            let saved = runs.values().map(|labels| sweep::value(&labels.swept, &column.key).to_owned());
            let values: Vec<String> = saved.chain(column.values.clone()).collect();
            column.unit = BaseUnit::parse_all(&values).map(|(unit, _)| unit);
            headings.push(column.heading());
        }
        headings.extend(LOG_COLUMNS.map(String::from));
        to.write_all(cells::line(&headings).as_bytes())?;

        let Some(rows) = Rows::open(from)? else { return Ok(()) };
        let starts: BTreeMap<&str, Vec<String>> =
            runs.iter().map(|(tag, labels)| (&**tag, self.start(tag, labels))).collect();
        rows.copy(to, |row| starts.get(tag_of(row)))
    }

    /// Writes the rows of the run whose log of operations is at `log`.
    pub fn write_run(&self, to: &mut dyn Write, log: &Path, tag: &str, labels: &Labels) -> Result<()> {
        let rows = Rows::open(log)?.ok_or(io::Error::other("the run's log has unknown columns"))?;
        let start = self.start(tag, labels);
        Ok(rows.copy(to, |_| Some(&start))?)
    }

    /// Returns the cells with which each row of a run starts.
    fn start(&self, tag: &str, labels: &Labels) -> Vec<String> {
        let mut start = vec![tag.to_owned(), labels.world.clone(), labels.seed.to_string()];
        for Column { key, unit, .. } in &self.0 {
            let value = sweep::value(&labels.swept, key);
            start.push(match unit {
                // A float would round a large integer.
                None | Some(BaseUnit::None) => value.to_owned(),
                Some(unit) => unit.parse(value).map(|number| number.to_string()).unwrap_or_default(),
            });
        }
        start.iter().map(|text| cells::protect(text)).collect()
    }
}

impl Column {
    fn heading(&self) -> String {
        let suffix = match self.unit {
            None | Some(BaseUnit::None) => "",
            Some(BaseUnit::Percent) => " [%]",
            Some(BaseUnit::Microseconds) => " [us]",
            Some(BaseUnit::BitsPerSecond) => " [bit/s]",
        };
        sweep::standard_key(&self.key) + suffix
    }
}

impl Rows {
    /// Opens the file at `path`. Returns `None` if it lacks one of the [`LOG_COLUMNS`].
    fn open(path: &Path) -> io::Result<Option<Self>> {
        // A study that was killed may have left half of a row.
        let mut reader = ReaderBuilder::new()
            .flexible(true)
            .from_reader(text::open_records(path).map_err(io::Error::other)?);
        let headings = reader.byte_headers()?;
        let positions =
            LOG_COLUMNS.iter().map(|name| headings.iter().position(|heading| heading == name.as_bytes()));
        Ok(positions.collect::<Option<_>>().map(|positions| Rows { reader, positions }))
    }

    /// Writes each row for which `start_of` returns the first cells.
    fn copy<'a>(
        mut self,
        to: &mut dyn Write,
        start_of: impl Fn(&ByteRecord) -> Option<&'a Vec<String>>,
    ) -> io::Result<()> {
        let mut writer = csv::Writer::from_writer(to);
        let mut row = ByteRecord::new();
        while self.reader.read_byte_record(&mut row)? {
            let Some(start) = start_of(&row) else { continue };
            let of_log = self.positions.iter().map(|position| row.get(*position).unwrap_or_default());
            writer.write_record(start.iter().map(String::as_bytes).chain(of_log))?;
        }
        writer.flush()
    }
}

fn tag_of(row: &ByteRecord) -> &str {
    str::from_utf8(row.get(0).unwrap_or_default()).unwrap_or_default()
}
