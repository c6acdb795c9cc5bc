//! Generates the CSV files that Canvas and Moodle import.
//!
//! The formats follow `lib/gradebook_importer.rb` in Canvas, and `mod/assign/feedback/offline` and
//! `grade/import/csv` in Moodle.

use super::csv::for_excel;
use crate::teach::grade::gradebook::Gradebook;
use crate::teach::grade::gradebook::importable::Export;
use simnet::lab::operations::csv::line;

/// The heading of the instructor's comments in `moodle.csv`. Moodle ignores it. Under Moodle's own heading, the column
/// would replace the feedback of every student in the file, even where it is empty.
const MOODLE_COMMENT: &str = "Manual comment";

/// Returns `canvas.csv`.
///
/// Canvas requires the columns `Student`, `ID` and `Section` in this order, and finds a student by the ID. It
/// treats every further column as an assignment, and uses `Points Possible` only to create a new assignment.
pub fn canvas(export: &Export<'_>) -> String {
    let mut text = line(&["Student", "ID", "Section", export.heading].map(str::to_owned));
    text += &line(&["Points Possible", "", "", &export.max.to_string()].map(str::to_owned));
    for score in &export.scores {
        let account = score.account;
        text += &line(&[account.name.clone(), account.id.clone(), String::new(), score.points.to_string()]);
    }
    for_excel(text)
}

/// Returns `moodle.csv`.
///
/// Moodle's grading worksheet requires the identifier, the grade and its modification time. The email address is for
/// the gradebook's own CSV import, which does not know the identifiers.
pub fn moodle(book: &Gradebook, mut export: Export<'_>) -> String {
    let email = |account| book.member(account).map(|member| member.email.clone()).unwrap_or_default();
    // The gradebook's import gives the grade in a row without an address to the student in the previous row. If such a
    // row comes first, it rejects the file instead.
    export.scores.sort_by_key(|score| !email(score.account).is_empty());

    let sheet = book.worksheet();
    let has_comments = export.scores.iter().any(|score| !score.row.comment().is_empty());
    let mut header =
        vec![&sheet.identifier, "Full name", "Email address", &sheet.grade, "Maximum Grade", &sheet.modified];
    if has_comments {
        header.push(MOODLE_COMMENT);
    }
    let mut text = line(&header.into_iter().map(str::to_owned).collect::<Vec<_>>());

    let prefix = identifier_prefix(book);
    for score in &export.scores {
        let mut fields = vec![
            format!("{prefix}{}", score.account.id),
            score.account.name.clone(),
            email(score.account),
            score.points.to_string(),
            export.max.to_string(),
            score.since.clone(),
        ];
        if has_comments {
            fields.push(score.row.comment().to_owned());
        }
        text += &line(&fields);
    }
    for_excel(text)
}

/// Returns the text before a participant's number. Moodle removes a prefix of fixed length, which depends on the
/// language.
fn identifier_prefix<'a>(book: &'a Gradebook) -> &'a str {
    let first = book.roster.as_ref().and_then(|roster| roster.members.first());
    first
        .map_or("", |member| member.identifier.trim_end_matches(|character: char| character.is_ascii_digit()))
}
