//! Generates the summary table for the instructor.

use super::csv::{cell, total};
use crate::teach::grade::scores::score::SubmissionScore;
use course_run::lab::Lab;
use simnet::lab::result::table;

/// Returns a table with one row per student: the points for each part, the total, and a remark.
pub fn text(lab: &Lab, all: &[&SubmissionScore]) -> String {
    let mut headings = vec!["student".to_owned()];
    headings
        .extend(lab.sheet.parts.iter().map(|part| format!(">{}/{}", part.id.to_uppercase(), part.points())));
    headings.push(format!(">of {}", lab.points()));
    let with_manual_points = all.iter().find(|score| score.manual.is_some());
    if let Some(score) = with_manual_points {
        headings.push(">manual".to_owned());
        headings.push(format!(">total/{}", score.total_possible()));
    }
    headings.push("remark".to_owned());
    let mut table = table::with_header(&headings.iter().map(String::as_str).collect::<Vec<_>>());
    for score in all {
        let mut row = vec![sanitized(&score.student)];
        row.extend(lab.sheet.parts.iter().map(|part| cell(score, score.of_part(&part.id))));
        row.push(cell(score, score.points));
        if with_manual_points.is_some() {
            row.push(score.manual_points().map(|points| points.to_string()).unwrap_or_default());
            row.push(total(score));
        }
        row.push(sanitized(&score.remark()));
        table.add_row(row);
    }
    table::text(&table)
}

/// Replaces control characters, so that a submission cannot inject terminal escape sequences.
pub(super) fn sanitized(text: &str) -> String {
    text.chars().map(|character| if character.is_control() { '\u{b7}' } else { character }).collect()
}
