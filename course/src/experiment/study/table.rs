//! Stores a study as a CSV file, with one row per run: its parameters, seed, result and measures.
//!
//! The file is updated as runs finish, so that an interrupted study can resume from it.

use super::{log_files, notes, overload};
use crate::spreadsheet;
use anyhow::{Context, Result, bail};
use course_run::measures::{self, Measured};
use simnet::lab::measure::Unit;
use simnet::lab::operations::csv;
use simnet::report::wall_clock;
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Seek, Write};
use std::path::Path;
use std::time::Duration;

/// The columns between a run's parameters and its measures.
const FIXED_COLUMNS: [&str; 3] = ["seed", "commit", "result"];
/// The suffix of a column that holds a time.
const MICROSECONDS: &str = " [us]";
/// The suffix of a column whose numbers need not be whole.
const DECIMAL: &str = " [decimal]";
/// The value in the `result` column for a run that completed its workload without violating an invariant.
pub const HELD: &str = "held";
/// The value in the `result` column for a run that is like [`HELD`], except that an invariant could not be verified.
pub const UNKNOWN: &str = "unknown";

/// The value in the `result` column for a complete run of a system file, which has no invariants.
pub const FINISHED: &str = "finished";

/// The record of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row {
    /// The lab, the world, the transport and every experiment key, each with its value.
    pub parameters: Vec<(String, String)>,
    /// The seed that reproduces the run.
    pub seed: u64,
    /// The git commit of the sources, or an empty string outside a repository.
    pub commit: String,
    /// [`HELD`], [`UNKNOWN`], [`FINISHED`], or else the reason why the run does not count as finished.
    pub result: String,
    /// The measures that the run reported. Times are in microseconds.
    pub measures: Vec<Measured>,
    /// The other cells, by column: latency distributions, notes, the load of the host, and text that the user has added.
    pub others: Vec<(String, String)>,
    /// The cells that are written back as the file had them, because any of them may be the user's.
    pub saved_cells: Vec<SavedCell>,
}

/// A cell to the right of the column `result`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedCell {
    /// The index of its column in [`Table::headings`].
    position: usize,
    /// The name of its column, or an empty string if that has none or repeats an earlier one.
    column: String,
    text: String,
}

/// The contents of a study's CSV file.
#[derive(Debug, Default)]
pub struct Table {
    /// One row per run.
    pub rows: Vec<Row>,
    /// The headings to the right of `result`. They keep their order, because a formula refers to a column's position.
    pub headings: Vec<String>,
}

impl Row {
    /// Replaces the results with those of the `repeated` run, and keeps the cells that the user has added.
    pub fn replace_with(&mut self, mut repeated: Row) {
        let is_replaced = |column: &str| {
            is_result_column(column)
                || repeated
                    .measures
                    .iter()
                    .any(|measured| measured.name == column && measured.unit != Unit::Time)
                || repeated.others.iter().any(|(other, _)| other == column)
        };
        self.others.retain(|(column, _)| !is_replaced(column));
        self.saved_cells.retain(|cell| !is_replaced(&cell.column));
        repeated.others.append(&mut self.others);
        repeated.saved_cells.append(&mut self.saved_cells);
        *self = repeated;
    }

    /// Returns whether the run has counted the traffic on its links.
    pub fn has_counters(&self) -> bool {
        self.measures.iter().any(|measured| measures::is_counter(&measured.name))
    }

    /// Returns whether the run has completed its workload without a violation, so that its times count.
    pub fn is_finished(&self) -> bool {
        [HELD, UNKNOWN, FINISHED].contains(&&*self.result)
    }

    /// Returns the value of a measure, if the run has reported it.
    pub fn measure(&self, name: &str) -> Option<u64> {
        Some(self.measures.iter().find(|measured| measured.name == name)?.number)
    }

    /// Returns whether `name` is a measure such as `write silence`, which the row lacks although it has that kind.
    pub fn lacks_outage(&self, name: &str) -> bool {
        let Some((kind, _)) = measures::split_outage(name) else { return false };
        self.measure(kind).is_some()
            && self.measure(name).is_none()
            && measures::of_only_kind(&self.measures, name).is_none()
    }

    /// Returns the value of a parameter, or an empty string if the experiment does not set it.
    pub fn parameter(&self, key: &str) -> &str {
        course_run::sweep::value(&self.parameters, key)
    }
}

/// Returns whether `column` holds a result that only some runs have.
fn is_result_column(column: &str) -> bool {
    [DECIMAL, " messages", measures::OMITTED].iter().any(|suffix| column.ends_with(suffix))
        || notes::is_column(column)
        || column == log_files::TAG_COLUMN
}

/// Returns the heading of the column of the measure `name`.
fn heading(name: &str, unit: Unit) -> String {
    match unit {
        Unit::Time => format!("{name}{MICROSECONDS}"),
        Unit::Decimal => format!("{name}{DECIMAL}"),
        _ => name.to_owned(),
    }
}

/// Finds the row of a run among those of a study, without comparing it with all of them.
pub struct Index(BTreeMap<(u64, BTreeSet<(String, String)>), usize>);

impl Index {
    /// Indexes `rows`. If a run has several, the first counts.
    pub fn of(rows: &[Row]) -> Self {
        let mut positions = BTreeMap::new();
        for (position, row) in rows.iter().enumerate() {
            positions.entry((row.seed, row.parameters.iter().cloned().collect())).or_insert(position);
        }
        Index(positions)
    }

    /// Returns the position of the row that has exactly these `parameters`, in any order, and this `seed`.
    pub fn position(&self, parameters: &[(String, String)], seed: u64) -> Option<usize> {
        self.0.get(&(seed, parameters.iter().cloned().collect())).copied()
    }
}

/// Reads the rows of a CSV file, which a spreadsheet may have saved. Returns no rows if the file does not exist.
pub fn read(path: &Path) -> Result<Table> {
    if !path.exists() {
        return Ok(Table::default());
    }
    let name = path.display();
    if !path.is_file() {
        bail!("{name} must be a regular file, because it is read to resume the study");
    }

    let wrong_format =
        || format!("{name} was not written by `cargo course run --csv`; next: choose another file");
    let records = spreadsheet::saved_rows(&read_text(path)?.with_context(wrong_format)?);
    let width = records.iter().map(Vec::len).max().unwrap_or(0);
    let Some((headings, records)) = records.split_first() else { return Ok(Table::default()) };
    let mut headings = headings.clone();
    headings.resize(width, String::new());
    let seed_column =
        headings.iter().position(|column| column.trim() == FIXED_COLUMNS[0]).with_context(wrong_format)?;
    // A measure may have the name of a parameter.
    let first_saved = width.min(seed_column + FIXED_COLUMNS.len());
    let names = [column_names(&headings[..first_saved]), column_names(&headings[first_saved..])].concat();
    let head: Vec<&str> = names.iter().map(String::as_str).collect();
    if !head[..seed_column].contains(&"world") || !head[seed_column..].starts_with(&FIXED_COLUMNS) {
        bail!(wrong_format());
    }

    let mut rows = Vec::new();
    for record in records {
        let unprotected: Vec<String> = record.iter().map(|cell| csv::unprotect(cell)).collect();
        let mut row = parse_row(&unprotected, &head, seed_column, path)?;
        row.saved_cells = saved_cells(record.get(first_saved..).unwrap_or_default(), &head[first_saved..]);
        rows.push(row);
    }
    Ok(Table { rows, headings: headings.split_off(first_saved) })
}

/// Reads a file, which distributions can make larger than `text::read` allows. Returns `None` if the start of a file of
/// that size has no header.
fn read_text(path: &Path) -> Result<Option<String>> {
    let unreadable = || format!("could not read {}", path.display());
    let mut file = text::open_records(path)?;
    let mut bytes = Vec::new();
    let length = file.by_ref().take(text::MAX_FILE_BYTES).read_to_end(&mut bytes).with_context(unreadable)?;
    if length as u64 == text::MAX_FILE_BYTES && !String::from_utf8_lossy(&bytes).contains("commit") {
        return Ok(None);
    }

    file.read_to_end(&mut bytes).with_context(unreadable)?;
    Ok(Some(String::from_utf8(bytes).with_context(unreadable)?))
}

/// Returns the name of each column. One that repeats an earlier heading gets an empty name.
fn column_names(headings: &[String]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut names = Vec::new();
    for heading in headings {
        let name = csv::unprotect(heading).trim().to_owned();
        names.push(if seen.insert(name.clone()) { name } else { String::new() });
    }
    names
}

/// Returns the `cells` of these `columns`, except for the measures whose format a spreadsheet may have changed.
fn saved_cells(cells: &[String], columns: &[&str]) -> Vec<SavedCell> {
    let mut saved = Vec::new();
    for (position, (text, column)) in cells.iter().zip(columns).enumerate() {
        let is_reformatted =
            column.ends_with(MICROSECONDS) || (column.ends_with(DECIMAL) && text.contains(','));
        if !text.is_empty() && !is_reformatted {
            saved.push(SavedCell { position, column: (*column).to_owned(), text: text.clone() });
        }
    }
    saved
}

/// Parses one record of the file at `path`. `head` holds the names of the columns.
fn parse_row(record: &[String], head: &[&str], seed_column: usize, path: &Path) -> Result<Row> {
    let name = path.display();
    let cell = |column: usize| record.get(column).map_or("", |cell| cell);
    let number = |column: usize| {
        spreadsheet::whole_number(cell(column)).with_context(|| {
            format!("{name}: {} must be a whole number, got `{}`", head[column], cell(column))
        })
    };
    let commit = cell(seed_column + 1).trim().to_owned();
    let result = cell(seed_column + 2).trim().to_owned();
    // Scientific notation, such as `1.8E+19`, drops the last digits.
    if cell(seed_column).contains(['E', 'e']) {
        bail!(
            "{name}: a spreadsheet has rounded a seed to {}; next: restore the file, and format the column as text",
            cell(seed_column)
        );
    }

    let mut row = Row { seed: number(seed_column)?, commit, result, ..Row::default() };
    for (column, &heading) in head.iter().enumerate() {
        // pandas saves its index in a column without a name.
        let is_index = heading.is_empty() || heading.starts_with("Unnamed: ");
        if is_index || cell(column).trim().is_empty() {
            continue;
        }

        let text = (heading.to_owned(), cell(column).to_owned());
        if column < seed_column {
            row.parameters.push(text);
        } else if column < seed_column + FIXED_COLUMNS.len() {
            // The seed, the commit and the result were read above.
        } else if overload::COLUMNS.contains(&heading) {
            row.others.push(text);
        } else if let Some(measure) = heading.strip_suffix(MICROSECONDS) {
            row.measures.push(Measured::new(measure, Unit::Time, number(column)?));
        } else if let Some(measure) = heading.strip_suffix(DECIMAL) {
            let thousandths = spreadsheet::number(cell(column)).and_then(measures::thousandths);
            let thousandths = thousandths
                .with_context(|| format!("{name}: {heading} must be a number, got `{}`", cell(column)))?;
            row.measures.push(Measured::new(measure, Unit::Decimal, thousandths));
        } else if let Ok(count) = number(column) {
            row.measures.push(Measured::new(heading, Unit::Count, count));
        } else {
            row.others.push(text);
        }
    }
    for value in head.iter().filter_map(|heading| heading.strip_suffix(DECIMAL)) {
        if row.measure(value).is_none() && notes::has_unfit_value(&row, value) {
            row.measures.push(Measured::new(value, Unit::Decimal, measures::UNREACHED));
        }
    }
    measures::mark_unreached(&mut row.measures);
    Ok(row)
}

/// Returns the name and unit of every measure in `rows`, in order of first appearance. A count is
/// decimal if any row has a decimal number for it.
pub fn units<'a>(rows: impl Iterator<Item = &'a Row>) -> Vec<(&'a str, Unit)> {
    let mut positions = BTreeMap::new();
    let mut units = Vec::new();
    for Measured { name, unit, .. } in rows.flat_map(|row| &row.measures) {
        let position = *positions.entry(name.as_str()).or_insert(units.len());
        if position == units.len() {
            units.push((name.as_str(), *unit));
        } else if (units[position].1, *unit) == (Unit::Count, Unit::Decimal) {
            units[position].1 = Unit::Decimal;
        }
    }
    units
}

/// Keeps the CSV file up to date while runs finish. A row is appended if the file has all its columns. Otherwise the
/// file is replaced, but so rarely that this takes at most 10% of the total time.
pub struct CsvWriter<'a> {
    path: Option<&'a Path>,
    /// The [`Table::headings`] that the file had when the study was resumed.
    saved_headings: Vec<String>,
    /// The file and its columns, while it has all rows.
    complete: Option<(File, Columns)>,
    has_changed: bool,
    next_write_at: Duration,
}

impl<'a> CsvWriter<'a> {
    /// Creates a writer for `path`. With `None`, the writer does nothing.
    pub fn at(path: Option<&'a Path>, saved_headings: Vec<String>) -> Self {
        CsvWriter { path, saved_headings, complete: None, has_changed: false, next_write_at: Duration::ZERO }
    }

    /// Records that the last of `rows` is new.
    pub fn added(&mut self, rows: &[Row]) -> Result<()> {
        if let (Some((file, columns)), Some(row)) = (&mut self.complete, rows.last())
            && columns.suffice_for(row)
            && append(file, &columns.line(row)).is_ok()
        {
            return Ok(());
        }
        self.changed(rows)
    }

    /// Records that any of `rows` has changed, and replaces the file if enough time has passed since the last write.
    pub fn changed(&mut self, rows: &[Row]) -> Result<()> {
        self.complete = None;
        self.has_changed = true;
        if wall_clock() < self.next_write_at { Ok(()) } else { self.flush(rows) }
    }

    /// Atomically replaces the file, unless no row has changed since the writer was created.
    pub fn flush(&mut self, rows: &[Row]) -> Result<()> {
        let Some(path) = self.path else { return Ok(()) };
        if !self.has_changed {
            return Ok(());
        }

        let started = wall_clock();
        let columns = Columns::of(rows, &self.saved_headings);
        let file = write_records(path, &columns, rows)
            .with_context(|| format!("could not write {}", path.display()))?;
        self.complete = Some((file, columns));

        let write_time = wall_clock().saturating_sub(started);
        self.next_write_at = started + 10 * write_time;
        Ok(())
    }
}

/// Appends all of `line` or none of it, because a part would be read as a run that lacks some measures.
fn append(file: &mut File, line: &str) -> io::Result<()> {
    let length = file.stream_position()?;
    file.write_all(line.as_bytes()).or_else(|error| file.set_len(length).and(Err(error)))
}

fn write_records(path: &Path, columns: &Columns, rows: &[Row]) -> Result<File> {
    let folder = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    fs::create_dir_all(folder)?;
    let file = tempfile::Builder::new().prefix(".rows-").tempfile_in(folder)?;

    let mut writer = BufWriter::new(&file);
    writer.write_all(columns.header().as_bytes())?;
    for row in rows {
        writer.write_all(columns.line(row).as_bytes())?;
    }
    writer.flush()?;
    drop(writer);

    // A temporary file is private by default, so give it ordinary permissions.
    #[cfg(unix)]
    fs::set_permissions(file.path(), std::os::unix::fs::PermissionsExt::from_mode(0o644))?;
    Ok(file.persist(path)?)
}

/// The columns of a CSV file, other than the [`FIXED_COLUMNS`].
struct Columns {
    parameters: Vec<String>,
    measures: Vec<(String, Unit)>,
    others: Vec<String>,
    /// The columns to the right of `result`, in the order of the file.
    layout: Vec<Column>,
}

/// A column to the right of `result`.
struct Column {
    /// The heading, formatted as a cell.
    heading: String,
    /// The index among the measures, followed by the others. It is `None` if the column has only saved cells.
    value: Option<usize>,
    /// The index in [`Table::headings`], unless the column is new.
    saved_position: Option<usize>,
}

/// Places the columns with these `names`, of which the first `measures` are measures, under the `saved` headings. A new
/// measure follows the last saved one, and any other new column comes last. The headings of the `generated` columns are
/// protected against formulas, because they can come from a program's output.
fn layout(names: &[String], measures: usize, saved: &[String], generated: &BTreeSet<String>) -> Vec<Column> {
    let mut unplaced: BTreeMap<&str, usize> = names.iter().map(String::as_str).zip(0..).collect();
    let saved_names = column_names(saved);
    let mut layout = Vec::new();
    for (position, name) in saved_names.iter().enumerate() {
        let mut heading =
            if generated.contains(name) { csv::cell(name) } else { spreadsheet::quoted(&saved[position]) };
        let mut value = unplaced.remove(name.as_str());
        // A count becomes decimal once a run has a fraction.
        let decimal = format!("{name}{DECIMAL}");
        if unplaced.contains_key(&*decimal) && !saved_names.contains(&decimal) {
            heading = csv::cell(&decimal);
            value = unplaced.remove(&*decimal);
        }
        layout.push(Column { heading, value, saved_position: Some(position) });
    }

    let is_measure = |column: &Column| column.value.is_some_and(|index| index < measures);
    for index in BTreeSet::from_iter(unplaced.into_values()) {
        let column = Column { heading: csv::cell(&names[index]), value: Some(index), saved_position: None };
        match layout.iter().rposition(is_measure) {
            Some(last) if is_measure(&column) => layout.insert(last + 1, column),
            _ => layout.push(column),
        }
    }
    layout
}

/// Returns the names of the columns in which the tool formats a cell itself, and which are therefore not the user's.
fn generated_columns(rows: &[Row]) -> BTreeSet<String> {
    let mut generated = BTreeSet::new();
    for row in rows {
        let saved: BTreeSet<&str> = row.saved_cells.iter().map(|cell| cell.column.as_str()).collect();
        let measures = row.measures.iter().map(|measured| heading(&measured.name, measured.unit));
        let others = row.others.iter().map(|(column, _)| column.clone());
        generated.extend(measures.chain(others).filter(|column| !saved.contains(column.as_str())));
    }
    generated
}

impl Columns {
    /// Collects the columns that any of `rows` needs, in order of first appearance.
    fn of(rows: &[Row], saved_headings: &[String]) -> Self {
        let mut parameters = Vec::new();
        for (key, _) in rows.iter().flat_map(|row| &row.parameters) {
            if !parameters.contains(key) {
                parameters.push(key.clone());
            }
        }

        let measures = units(rows.iter());
        let mut known: BTreeSet<&str> = measures.iter().map(|(name, _)| *name).collect();
        let mut others = Vec::new();
        for (column, _) in rows.iter().flat_map(|row| &row.others) {
            if known.insert(column.as_str()) {
                others.push(column.clone());
            }
        }
        // The load of the host comes last, because `None` sorts first.
        others.sort_by_key(|column| overload::COLUMNS.iter().position(|last| last == column));
        let mut names: Vec<String> = measures.iter().map(|(name, unit)| heading(name, *unit)).collect();
        names.extend_from_slice(&others);
        let layout = layout(&names, measures.len(), saved_headings, &generated_columns(rows));
        let measures = measures.into_iter().map(|(name, unit)| (name.to_owned(), unit)).collect();
        Columns { parameters, measures, others, layout }
    }

    /// Returns whether each value of `row` has a column with its unit.
    fn suffice_for(&self, row: &Row) -> bool {
        let units: BTreeMap<&str, Unit> =
            self.measures.iter().map(|(name, unit)| (name.as_str(), *unit)).collect();
        let has_column = |measured: &Measured| {
            units.get(measured.name.as_str()).is_some_and(|unit| measured.in_unit(*unit).is_some())
        };
        row.parameters.iter().all(|(key, _)| self.parameters.contains(key))
            && row.measures.iter().all(has_column)
            && row.others.iter().all(|(column, _)| self.others.contains(column))
    }

    fn header(&self) -> String {
        let mut cells: Vec<String> = self.parameters.iter().map(|key| csv::cell(key)).collect();
        cells.extend(FIXED_COLUMNS.map(str::to_owned));
        cells.extend(self.layout.iter().map(|column| column.heading.clone()));
        cells.join(",") + "\n"
    }

    fn line(&self, row: &Row) -> String {
        let mut cells: Vec<String> =
            self.parameters.iter().map(|key| csv::cell(row.parameter(key))).collect();
        cells.extend([row.seed.to_string(), csv::cell(&row.commit), csv::cell(&row.result)]);

        let mut saved_cells = row.saved_cells.iter().peekable();
        for column in &self.layout {
            cells.push(match saved_cells.next_if(|cell| Some(cell.position) == column.saved_position) {
                Some(saved) => spreadsheet::quoted(&saved.text),
                None => column.value.map(|index| self.cell(row, index)).unwrap_or_default(),
            });
        }
        cells.join(",") + "\n"
    }

    /// Formats the cell of `row` in the column whose [`Column::value`] is `index`.
    fn cell(&self, row: &Row, index: usize) -> String {
        let Some((name, unit)) = self.measures.get(index) else {
            return csv::cell(course_run::sweep::value(
                &row.others,
                &self.others[index - self.measures.len()],
            ));
        };
        match row.measures.iter().find(|measured| measured.name == *name) {
            Some(measured) if *unit != Unit::Count && measured.number == measures::UNREACHED => String::new(),
            Some(measured) if measured.unit == Unit::Decimal => Unit::Decimal.show(measured.number),
            Some(measured) => measured.number.to_string(),
            None => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_with_known_columns_is_saved_at_once() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut writer = CsvWriter::at(Some(file.path()), Vec::new());
        let mut rows = Vec::new();

        for seed in 0..5 {
            let parameters = vec![("world".to_owned(), "sim".to_owned())];
            let measures = vec![Measured::new("end", Unit::Time, seed)];
            rows.push(Row { parameters, seed, measures, ..Row::default() });
            writer.added(&rows).unwrap();
            assert_eq!(read(file.path()).unwrap().rows, rows);
        }
    }

    #[test]
    fn rows_round_trip() {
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
            others: vec![("note".to_owned(), "slow disk".to_owned())],
            saved_cells: Vec::new(),
        };
        let time = Measured::new("last Done", Unit::Time, 7);
        let rows = [
            row(u64::MAX, "roles.x", vec![time.clone(), Measured::new("hops", Unit::Decimal, 1_250)]),
            row(2, "y", vec![Measured::new("messages", Unit::Count, 0), time]),
        ];
        let mut writer = CsvWriter::at(Some(&path), Vec::new());
        writer.added(&rows[..1]).unwrap();
        writer.added(&rows).unwrap();
        writer.flush(&rows).unwrap();
        let mut read = read(&path).unwrap().rows;
        for row in &mut read {
            row.saved_cells.clear();
        }
        read[1].measures.reverse();
        assert_eq!(read, rows);
        fs::write(&path, "a,b\n1,2\n").unwrap();
        assert!(
            super::read(&path)
                .unwrap_err()
                .to_string()
                .contains("was not written by `cargo course run --csv`")
        );
    }

    /// Repeats the first run in the file `text`, which now has these `measures`, and returns the new file.
    fn repeat_first_run(text: &str, measures: Vec<Measured>) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, text).unwrap();
        let Table { mut rows, headings } = read(file.path()).unwrap();
        let repeated = Row { measures, others: Vec::new(), saved_cells: Vec::new(), ..rows[0].clone() };
        rows[0].replace_with(repeated);
        CsvWriter::at(Some(file.path()), headings).changed(&rows).unwrap();
        fs::read_to_string(&file).unwrap()
    }

    #[test]
    fn users_columns_keep_their_cells_and_places() {
        let header = "world,seed,commit,result,end [us],Nak messages,+/-,empty,rank,,rank,ms,end";
        let own = "\"-1,5\",,007,no heading,'=x,=E2/1000,@home";
        let saved = format!("{header}\nsim,1,,held,5,2,{own}\nsim,2,,held,6,3,{own}\n");
        let measures = vec![Measured::new("end", Unit::Time, 9)];

        let expected = format!("{header}\nsim,1,,held,9,,{own}\nsim,2,,held,6,3,{own}\n");
        assert_eq!(repeat_first_run(&saved, measures), expected);
    }

    #[test]
    fn only_the_tools_headings_become_protected() {
        let saved = "world,seed,commit,result,-put [us],-get,+/-\nsim,1,,held,5,2,7\n";
        let measures = vec![Measured::new("-get", Unit::Count, 3), Measured::new("-put", Unit::Time, 9)];

        let expected = "world,seed,commit,result,'-put [us],'-get,+/-\nsim,1,,held,9,3,7\n";
        assert_eq!(repeat_first_run(saved, measures), expected);
    }

    #[test]
    fn stray_quotation_marks_lose_no_row() {
        let saved = "world,seed,commit,result,note\nsim,1,,held,\"open\nsim,2,,held,\"cold\" cache\n";
        let expected =
            "world,seed,commit,result,note\nsim,1,,held,\"\"\"open\"\nsim,2,,held,\"\"\"cold\"\" cache\"\n";
        assert_eq!(repeat_first_run(saved, Vec::new()), expected);
    }

    #[test]
    fn count_that_becomes_decimal_keeps_its_column() {
        let saved = "world,seed,commit,result,hops\nsim,1,,held,2\nsim,2,,held,3\n";
        let expected = "world,seed,commit,result,hops [decimal]\nsim,1,,held,2.5\nsim,2,,held,3\n";
        assert_eq!(repeat_first_run(saved, vec![Measured::new("hops", Unit::Decimal, 2_500)]), expected);
    }
}
