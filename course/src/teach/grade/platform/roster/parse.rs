//! Parses a roster: Canvas's grade or group export, Moodle's grading worksheet in any language, or a list of
//! students. A spreadsheet may have changed the separator, added title rows, or reformatted the numbers.

use super::index::Index;
use super::{Member, Roster, Worksheet, simplified};
use crate::spreadsheet::{self, Record};
use crate::teach::grade::platform::account::{Account, Platform};
use crate::teach::grade::platform::points::{Points, is_thousands_separator};
use anyhow::{Context, Result, bail};
use simnet::lab::operations::csv::unprotect;
use std::collections::BTreeSet;
use std::ops::Range;

/// The characters that may separate the cells.
pub const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];

/// The number of rows that are searched for the header.
const MAX_HEADER_ROW: usize = 20;

/// The simplified names of the columns that hold a student's full name.
pub const NAME_COLUMNS: [&str; 4] = ["student", "fullname", "name", "studentname"];
/// The simplified names of the columns that hold an email address.
pub const EMAIL_COLUMNS: [&str; 2] = ["email", "emailaddress"];
/// The simplified names of the columns that hold an ID or a login.
pub const ID_COLUMNS: [&str; 12] = [
    "id",
    "studentid",
    "idnumber",
    "identifier",
    "username",
    "login",
    "loginid",
    "userid",
    "sisuserid",
    "sisloginid",
    "githubusername",
    "sid",
];

/// A row of the file that is not blank.
#[derive(Default)]
pub struct Row {
    /// The 1-based line.
    pub line: u64,
    /// The cells, without surrounding whitespace and a spreadsheet's marks for text.
    pub cells: Vec<String>,
    /// The row as the file has it.
    record: Record,
    /// Whether the row is in a copy that the tool has saved, whose quotation marks and missing IDs are not checked.
    is_saved: bool,
}

impl Row {
    /// Returns the cell in `column`, or an empty string if there is none.
    pub fn get(&self, column: impl Into<Option<usize>>) -> &str {
        match column.into() {
            Some(column) if column < self.cells.len() => &self.cells[column],
            _ => "",
        }
    }

    /// Returns the cell in `column` with any `'` or `=` at its start.
    pub fn as_typed(&self, column: impl Into<Option<usize>>) -> &str {
        match column.into().and_then(|column| self.record.cells.get(column)) {
            Some(cell) => cell.trim().trim_start_matches('\u{feff}'),
            None => "",
        }
    }

    /// Like [`get`](Self::get), for a name, which may really start with `'`.
    fn text(&self, column: impl Into<Option<usize>>) -> String {
        let cell = self.as_typed(column);
        match text_formula(cell) {
            Some(text) => text.to_owned(),
            None => unprotect(cell),
        }
    }

    /// Returns the lines of the cell in `column`, each with its number in the file.
    pub fn lines(&self, column: usize) -> Vec<(u64, &str)> {
        let Some(cell) = self.record.cells.get(column) else { return Vec::new() };
        (self.record.line_of(column)..).zip(cell.split(['\n', '\r'])).collect()
    }

    /// Fails if the name or ID in `column` has a line break. Two stray quotation marks have then joined several rows.
    pub fn check_single_line(&self, column: usize) -> Result<()> {
        if !self.is_saved && self.get(column).contains(['\n', '\r']) {
            bail!(
                "a name or an ID continues on the next line; next: close its quotation mark, or remove the line break"
            );
        }
        Ok(())
    }
}

/// Fails if a cell of `rows` has a wrong quotation mark.
pub fn check_quotes(rows: &[Row]) -> Result<()> {
    rows.iter().filter(|row| !row.is_saved).try_for_each(|row| row.record.check_quotes())
}

/// A candidate for the header, and the rows below it.
struct Table<'a> {
    header: &'a Row,
    rows: Vec<&'a Row>,
    /// All rows of the file, including those above the header.
    file: &'a [Row],
}

/// The columns that describe a student.
struct Columns {
    platform: Platform,
    id: Option<usize>,
    name: Option<usize>,
    group: Option<usize>,
    /// The columns that may hold the groups, if the headings do not show which one does.
    possible_groups: Range<usize>,
}

/// Parses the text of a roster.
pub fn roster(text: &str) -> Result<Roster> {
    from_candidates(text, SEPARATORS.map(|separator| rows(text, separator)))
}

/// Like [`roster`], but takes a cell with a wrong quotation mark as it was typed.
pub fn saved_roster(text: &str) -> Result<Roster> {
    let mut candidates = SEPARATORS.map(|separator| rows(text, separator));
    for row in candidates.iter_mut().flatten() {
        row.is_saved = true;
    }
    from_candidates(text, candidates)
}

/// Parses a roster from the rows that each separator splits its `text` into.
fn from_candidates(text: &str, mut candidates: [Vec<Row>; SEPARATORS.len()]) -> Result<Roster> {
    // The right separator splits the file into the most cells.
    candidates.sort_by_key(|rows| std::cmp::Reverse(rows.iter().map(|row| row.cells.len()).sum::<usize>()));

    let best_rows = &candidates[0];
    let roster = match with_header(&candidates) {
        Some(roster) => roster?,
        None if best_rows.iter().all(|row| row.cells.len() == 1) => one_name_per_line(best_rows)?,
        None => {
            check_quotes(best_rows)?;
            bail!(
                "no header was recognized; expected Canvas's grade export, Moodle's grading worksheet, a table with a column `name`, `id` or `email`, or one name per line"
            )
        }
    };
    if roster.members.is_empty() {
        bail!("it lists no students");
    }
    Ok(Roster { text: text.to_owned(), ..roster })
}

/// Parses a list of names that has no header.
fn one_name_per_line(rows: &[Row]) -> Result<Roster> {
    let header = Row::default();
    let columns =
        Columns { platform: Platform::Other, id: None, name: Some(0), group: None, possible_groups: 0..0 };
    Table { header: &header, rows: rows.iter().collect(), file: rows }.roster(&columns)
}

/// Parses the first table among `candidates` whose header is recognized, and returns `None` if there is none. A
/// platform's export takes precedence over a plain list.
fn with_header(candidates: &[Vec<Row>]) -> Option<Result<Roster>> {
    for table in possible_tables(candidates) {
        if let Some(roster) = table.canvas() {
            return Some(roster);
        }
        if let Some(roster) = table.moodle() {
            return Some(roster);
        }
    }
    possible_tables(candidates).find_map(|table| table.list())
}

/// Returns a table for each row of each candidate that may be the header.
fn possible_tables(candidates: &[Vec<Row>]) -> impl Iterator<Item = Table<'_>> {
    candidates.iter().flat_map(|rows| (0..rows.len().min(MAX_HEADER_ROW)).map(move |at| Table::at(rows, at)))
}

/// Splits `text` into rows of trimmed cells, without blank rows and `#` comments.
pub fn rows(text: &str, separator: char) -> Vec<Row> {
    let mut rows = Vec::new();
    for record in spreadsheet::records(text, separator) {
        let cells = record.cells.iter().map(|cell| cleaned(cell)).collect();
        let row = Row { line: record.line, cells, record, is_saved: false };
        let is_blank = row.cells.iter().all(String::is_empty);
        if !is_blank && !row.get(0).starts_with("# ") {
            rows.push(row);
        }
    }
    rows
}

/// Removes whitespace, and the characters that make a spreadsheet treat a cell as text, as in `'1001` and `="1001"`.
fn cleaned(cell: &str) -> String {
    let cell = cell.trim().trim_start_matches('\u{feff}');
    text_formula(cell).unwrap_or(cell.trim_start_matches(['\'', '='])).to_owned()
}

/// Returns the text in a formula such as `="1001"`.
fn text_formula(cell: &str) -> Option<&str> {
    cell.strip_circumfix("=\"", '"').filter(|text| !text.contains('"'))
}

/// Returns the digits of a Canvas ID that a spreadsheet may have formatted as `1,001` or `1001.00`.
fn canvas_id(cell: &str) -> Option<String> {
    let whole = [".0", ".00", ",0", ",00"].iter().find_map(|zeros| cell.strip_suffix(zeros)).unwrap_or(cell);
    whole.replace(is_thousands_separator, "").parse::<u64>().ok().map(|id| id.to_string())
}

/// Splits a Moodle identifier such as `Participant 2002` into its prefix and its number.
fn participant(cell: &str) -> Option<(&str, &str)> {
    let prefix = cell.trim_end_matches(|character: char| character.is_ascii_digit());
    let number = &cell[prefix.len()..];
    if number.is_empty() || !prefix.contains(char::is_alphabetic) {
        return None;
    }
    Some((prefix, number))
}

/// Whether a heading of Canvas's grade export ends with an assignment's ID, as in `Lab 7 (4711)`.
fn is_assignment(heading: &str) -> bool {
    let Some(rest) = heading.strip_suffix(')') else { return false };
    let Some((_title, id)) = rest.rsplit_once(" (") else { return false };
    id.parse::<u64>().is_ok()
}

/// Whether a cell of a Moodle worksheet looks like a time in any language, or is the `-` of a missing time.
fn is_time(cell: &str) -> bool {
    let has_year = cell.as_bytes().windows(4).any(|year| year.iter().all(u8::is_ascii_digit));
    cell == "-" || (cell.contains(' ') && has_year)
}

impl<'a> Table<'a> {
    fn at(file: &'a [Row], header_index: usize) -> Self {
        let header = &file[header_index];
        let rows = &file[header_index + 1..];
        // Exports that were pasted together repeat the header.
        Table { header, rows: rows.iter().filter(|row| row.cells != header.cells).collect(), file }
    }

    /// Returns the column with the first of these simplified names that the header has.
    fn column(&self, names: &[&str]) -> Option<usize> {
        names.iter().find_map(|name| self.header.cells.iter().position(|cell| simplified(cell) == *name))
    }

    /// Returns the cells of `column` below the header.
    fn cells(&self, column: usize) -> impl Iterator<Item = &str> {
        self.rows.iter().map(move |row| row.get(column))
    }

    fn canvas(&self) -> Option<Result<Roster>> {
        let is_grade_export = self.column(&["student", "lastname"]).is_some()
            && self.column(&["section", "sisloginid", "sisuserid"]).is_some();
        let id = match self.column(&["canvasuserid"]) {
            Some(column) => column,
            None if is_grade_export => self.column(&["id"])?,
            None => return None,
        };
        // The group export starts with the name, whose column is translated.
        let name = match self.column(&NAME_COLUMNS) {
            None if id == 1 => Some(0),
            column => column,
        };
        let columns = Columns {
            platform: Platform::Canvas,
            id: Some(id),
            name,
            group: self.column(&["groupname"]),
            possible_groups: 0..0,
        };

        let assignments = self.canvas_assignments();
        Some(self.roster(&columns).map(|roster| Roster { assignments, ..roster }))
    }

    /// Returns the heading and the maximum score of each assignment in Canvas's grade export.
    fn canvas_assignments(&self) -> Vec<(String, Option<Points>)> {
        let points_row =
            self.rows.iter().find(|row| row.cells.iter().any(|cell| simplified(cell) == "pointspossible"));
        let mut assignments = Vec::new();
        for (column, heading) in self.header.cells.iter().enumerate() {
            if is_assignment(heading) {
                let max = points_row.and_then(|row| Points::parse(row.get(column)));
                assignments.push((heading.clone(), max));
            }
        }
        assignments
    }

    fn moodle(&self) -> Option<Result<Roster>> {
        let (columns, worksheet) = match self.english_worksheet() {
            Some(english) => english,
            None => self.translated_worksheet()?,
        };
        Some(self.roster(&columns).map(|roster| Roster { worksheet: Some(worksheet), ..roster }))
    }

    /// Recognizes an English worksheet by its headings.
    fn english_worksheet(&self) -> Option<(Columns, Worksheet)> {
        let id = self.column(&["identifier"])?;
        if !self.cells(id).any(|cell| cell.to_lowercase().starts_with("participant")) {
            return None;
        }

        let max = self.column(&["maximumgrade"]);
        let max_grade = self.rows.iter().find_map(|row| Points::parse(row.get(max)));
        let uses_scale = max.is_none() && self.column(&["scale"]).is_some();
        let name = self.column(&NAME_COLUMNS);
        let group = self.column(&["group"]);
        let worksheet = Worksheet { max_grade, uses_scale, ..Worksheet::default() };
        Some((
            Columns { platform: Platform::Moodle, id: Some(id), name, group, possible_groups: 0..0 },
            worksheet,
        ))
    }

    /// Recognizes a worksheet in another language by its cells. Its columns are the identifier, the name, some that
    /// depend on the assignment, the grade, the maximum grade or the scale, and later the two modification times.
    fn translated_worksheet(&self) -> Option<(Columns, Worksheet)> {
        let first = self.rows.first()?;
        let (prefix, _) = participant(first.get(0))?;
        if !self.cells(0).all(|cell| participant(cell).is_some_and(|(other, _)| other == prefix)) {
            return None;
        }

        let modified = (4..self.header.cells.len()).rfind(|column| self.cells(*column).all(is_time))?;
        // Every row has the same maximum grade, or else the same scale, with one label per line. A text that a
        // student has typed may have lines too, but it follows the time of the submission.
        let mut constant = (3..modified).filter(|column| self.distinct_cells(*column) == 1);
        let scale = constant
            .clone()
            .find(|column| first.get(*column).contains('\n') && !is_time(first.get(column - 1)));
        let max = scale.or(constant.rfind(|column| Points::parse(first.get(*column)).is_some()))?;
        let submitted = match (max + 1..modified).find(|column| self.cells(*column).all(is_time)) {
            Some(column) => self.header.get(column).to_owned(),
            None => Worksheet::default().submitted,
        };

        let worksheet = Worksheet {
            submitted,
            uses_scale: scale.is_some(),
            identifier: self.header.get(0).to_owned(),
            grade: self.header.get(max - 1).to_owned(),
            modified: self.header.get(modified).to_owned(),
            max_grade: if scale.is_some() { None } else { Points::parse(first.get(max)) },
        };
        Some((self.translated_columns(max), worksheet))
    }

    /// Describes a translated worksheet that has the maximum grade in the column `max`.
    fn translated_columns(&self, max: usize) -> Columns {
        // An anonymous worksheet has the status, which has few different values, in place of the name.
        let has_names = max > 3 && 2 * self.distinct_cells(1) > self.rows.len();
        let name = if has_names { Some(1) } else { None };
        Columns { platform: Platform::Moodle, id: Some(0), name, group: None, possible_groups: 2..max - 1 }
    }

    /// Returns the number of different values in `column`.
    fn distinct_cells(&self, column: usize) -> usize {
        self.cells(column).collect::<BTreeSet<_>>().len()
    }

    fn list(&self) -> Option<Result<Roster>> {
        let id = self.column(&ID_COLUMNS);
        let name = self.column(&NAME_COLUMNS);
        let identifies_students = id.is_some()
            || name.is_some()
            || self.column(&EMAIL_COLUMNS).is_some()
            || self.column(&["lastname", "surname"]).is_some();
        if !identifies_students {
            return None;
        }
        Some(self.roster(&Columns {
            platform: Platform::Other,
            id,
            name,
            group: self.column(&["group", "groupname", "team"]),
            possible_groups: 0..0,
        }))
    }

    /// Reads the students. A student who is listed twice, for example in two sections, appears once.
    fn roster(&self, columns: &Columns) -> Result<Roster> {
        check_quotes(self.file)?;
        let mut members: Vec<Member> = Vec::new();
        let mut ids = BTreeSet::new();
        let mut aliases = BTreeSet::new();
        let identifying = self.identifying_columns(columns);
        for row in &self.rows {
            for &column in &identifying {
                row.check_single_line(column).with_context(|| format!("line {}", row.line))?;
            }
            let Some(member) = self.member(row, columns)? else { continue };
            let has_new_id = ids.insert(member.account.id.clone());
            let has_new_aliases = aliases.insert(member.aliases.clone());
            let is_new = if member.account.id.is_empty() { has_new_aliases } else { has_new_id };
            if is_new {
                members.push(Member { position: members.len(), ..member });
            }
        }
        let headings = columns.possible_groups.clone().map(|column| self.header.get(column).to_owned());
        let possible_group_columns = headings.collect();
        Ok(Roster { index: Index::of(&members), members, possible_group_columns, ..Roster::default() })
    }

    /// Returns the columns that hold names, IDs, email addresses or groups.
    fn identifying_columns(&self, columns: &Columns) -> Vec<usize> {
        let mut all = vec![columns.id, columns.name, columns.group];
        for heading in ID_COLUMNS.iter().chain(&EMAIL_COLUMNS).chain(&["firstname", "lastname", "surname"]) {
            all.push(self.column(&[heading]));
        }
        all.into_iter().flatten().collect()
    }

    /// Returns the student in `row`, or `None` if the row holds something else.
    fn member(&self, row: &Row, columns: &Columns) -> Result<Option<Member>> {
        let name = match columns.name {
            Some(column) => row.text(column),
            None => format!("{} {}", self.first_name(row), self.last_name(row)).trim().to_owned(),
        };
        // Canvas lists the maximum scores and its own test student among the students.
        let label = if name.is_empty() { row.get(0) } else { &name };
        if matches!(simplified(label).as_str(), "pointspossible" | "studenttest" | "teststudent") {
            return Ok(None);
        }

        // The rosters of Classroom 50 and Gradescope include the staff.
        let role = simplified(row.get(self.column(&["role"])));
        if matches!(role.as_str(), "teacher" | "instructor" | "hta" | "ta") {
            return Ok(None);
        }

        let identifier = row.get(columns.id);
        let id = match columns.platform {
            Platform::Canvas => canvas_id(identifier),
            Platform::Moodle => participant(identifier).map(|(_, id)| id.to_owned()),
            Platform::Other => Some(identifier.to_owned()),
        };
        let Some(id) = id else {
            if identifier.contains(char::is_numeric) {
                bail!(
                    "line {}: `{identifier}` is not a student's ID; next: export the file again, and do not reformat its IDs",
                    row.line
                );
            }
            if !name.is_empty() && !row.is_saved {
                bail!(
                    "line {}: `{name}` has no ID; next: restore it, or delete the line if it is not a student's",
                    row.line
                );
            }
            return Ok(None);
        };

        let email = row
            .cells
            .iter()
            .find(|cell| cell.contains('@') && !cell.contains(' '))
            .cloned()
            .unwrap_or_default();
        let mut account =
            Account { platform: columns.platform, id, name, late: false, submitters: Vec::new() };
        let aliases = self.aliases(row, &account, &email);
        if aliases.is_empty() {
            return Ok(None);
        }
        if account.label().is_empty() {
            account.name = email.clone();
        }

        let headings = self.header.cells.iter().enumerate();
        let cells = headings.map(|(column, heading)| (heading.to_lowercase(), row.get(column).to_owned()));
        Ok(Some(Member {
            position: 0,
            cells: cells.collect(),
            account,
            identifier: identifier.to_owned(),
            email,
            group: row.text(columns.group),
            aliases,
        }))
    }

    /// Returns the simplified names, IDs and logins by which an upload of the student in `row` may be named.
    fn aliases(&self, row: &Row, account: &Account, email: &str) -> Vec<String> {
        let mut names = vec![
            account.name.clone(),
            account.id.clone(),
            account.label(),
            format!("{}{}", self.last_name(row), self.first_name(row)),
        ];
        // Canvas writes "Lee, Anna" where Moodle writes "Anna Lee".
        if let Some((last, first)) = account.name.split_once(',') {
            names.push(format!("{first}{last}"));
        }

        for heading in ID_COLUMNS {
            names.push(row.get(self.column(&[heading])).to_owned());
        }
        let login = email.split('@').next().unwrap_or_default();
        names.push(email.to_owned());
        names.push(login.to_owned());

        // Canvas's file names start with the family name, which may consist of several words.
        let words: Vec<&str> = account.name.split_whitespace().collect();
        for at in 1..words.len() {
            let (given, family) = words.split_at(at);
            names.push(family.concat() + &given.concat());
        }
        names.iter().map(|name| simplified(name)).filter(|alias| !alias.is_empty()).collect()
    }

    fn first_name(&self, row: &Row) -> String {
        row.text(self.column(&["firstname"]))
    }

    fn last_name(&self, row: &Row) -> String {
        row.text(self.column(&["lastname", "surname"]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(text: &str) -> Vec<String> {
        roster(text).unwrap().members.iter().map(|member| member.account.label()).collect()
    }

    #[test]
    fn canvas_export_is_read_as_downloaded_and_as_a_spreadsheet_saves_it() {
        let downloaded = "Student,ID,SIS User ID,SIS Login ID,Section,Paxos (77),Current Score\n,,,,,Manual Posting,\n\
            \"    Points Possible\",,,,,50.00,(read only)\n\"Lee, Anna\",1001,s1,alee,A,,\n\"Müller, Jörg\",1002,s2,jm,A,,\n\
            \"Student, Test\",1999,,f00,A,,\n";
        let saved = "sep=;\nAutumn term;;\n\nSTUDENT; ID ;Section;Paxos (77)\nPoints Possible;;;50,00\nLee, Anna;1.001;A\n;;;\n\
            Müller, Jörg;1002,00;A;\nLee, Anna;1001;B;\n";
        for text in [downloaded, saved] {
            assert_eq!(labels(text), ["Lee, Anna_1001", "Müller, Jörg_1002"]);
            assert_eq!(roster(text).unwrap().assignments, [("Paxos (77)".to_owned(), Some(50.into()))]);
        }
        assert_eq!(labels("LastName\tFirstName\tID\tSection\nLee\tAnna\t1001\tA\n"), ["Anna Lee_1001"]);
    }

    #[test]
    fn moodle_worksheet_is_recognized_in_another_language() {
        let text = "ID;Vollständiger Name;E-Mail-Adresse;Status;Gruppe;Bewertung;Bestwertung;Änderbar;Abgabe;Zuletzt geändert (Bewertung);Feedback\n\
            Teilnehmer/in11;Anna Lee;a@example.org;Abgegeben;Rot;;20,00;Ja;Montag, 1. Juni 2026, 14:32;-;\n\
            Teilnehmer/in12;Ben Bo;b@example.org;Keine Abgabe;Blau;;20,00;Ja;-;-;\n";
        let Roster { members, worksheet, .. } = roster(text).unwrap();
        let expected = Worksheet {
            identifier: "ID".to_owned(),
            grade: "Bewertung".to_owned(),
            modified: "Zuletzt geändert (Bewertung)".to_owned(),
            max_grade: Some(20.into()),
            submitted: "Abgabe".to_owned(),
            uses_scale: false,
        };
        assert_eq!(worksheet, Some(expected.clone()));
        assert_eq!(members[1].account.label(), "Ben Bo_12");
        let with_scale = roster(&text.replace("20,00", "\"nein\nja\"")).unwrap();
        assert_eq!(with_scale.worksheet, Some(Worksheet { uses_scale: true, max_grade: None, ..expected }));
    }

    #[test]
    fn a_list_needs_no_platform_and_no_header() {
        assert_eq!(labels("anna\nben\n\nanna\n"), ["anna", "ben"]);
        assert_eq!(labels("First name,Last name,Email address\nAnna,Lee,a@example.org\n"), ["Anna Lee"]);
    }

    #[test]
    fn names_arrive_as_typed() {
        let text = "name;id\n't Hooft, Gerard;'1\n\"\"\"Buzz\"\" \"\"B\"\"\";=\"2\"\n\"Lee; Anna\";3\n";
        assert_eq!(labels(text), ["'t Hooft, Gerard_1", "\"Buzz\" \"B\"_2", "Lee; Anna_3"]);
    }

    #[test]
    fn unusable_rosters_are_rejected_with_the_cause() {
        for (text, cause) in [
            ("Student,ID,Section\nAnna,1.23E+11,A\n", "line 2: `1.23E+11` is not a student's ID"),
            ("Student,ID,Section\nAnna,,A\n", "line 2: `Anna` has no ID"),
            ("Student,ID,Section\n", "no students"),
            ("", "no students"),
            ("name,id\n\"Lee, Anna,1\nBen,2\n\"Do, Cy\",3\n", "line 2: a cell opens with a quotation mark"),
            ("\"name\";\"id\"\n\"Anna\";\"1\"\n\"Ben\" Bo;\"2\"\n", "line 3: a cell opens"),
            ("anna\n\"ben\ncy\n", "line 2: a cell opens"),
            ("name,id\n\"ada,1\nbob,2\ncy\",3\n", "line 2: a name or an ID continues"),
            ("name,id\nada,1\nbob,\"2\ncy,3\"\n", "line 3: a name or an ID continues"),
            ("\"ada\nbob\"\n", "line 1: a name or an ID continues"),
            ("a,b\nc,d\n", "no header was recognized"),
        ] {
            let error = format!("{:#}", roster(text).unwrap_err());
            assert!(error.contains(cause), "{text}: {error}");
        }
    }

    #[test]
    fn saved_roster_keeps_every_student_despite_its_quotation_marks() {
        for name in ["\"Bob\" Smith", "\"Smith, Bob\" Jr", "\"Bob", "\"Bob\nSmith\"", "\"Bob\nSmith\" Jr"] {
            let text = format!("Student,ID,Section\n{name},1,A\nCy,2,A\n\"Lee, Anna\",3,A\n");
            assert!(roster(&text).is_err(), "{name}");

            let members = saved_roster(&text).unwrap().members;
            assert_eq!(
                Vec::from_iter(members.iter().map(|member| &member.account.id)),
                ["1", "2", "3"],
                "{name}"
            );
        }
    }
}
