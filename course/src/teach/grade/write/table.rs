//! The summary table for the instructor.

use super::super::marks::Marks;
use crate::lab::Lab;
use crate::table;

/// A line for each student: the points of each part, the sum, and a remark.
pub fn text(lab: &Lab, all: &[&Marks]) -> String {
    let mut headings = vec!["student".to_owned()];
    headings
        .extend(lab.sheet.parts.iter().map(|part| format!(">{}/{}", part.id.to_uppercase(), part.points())));
    headings.push(format!(">of {}", lab.points()));
    headings.push("remark".to_owned());
    let mut table = table::headed(&headings.iter().map(String::as_str).collect::<Vec<_>>());
    for marks in all {
        let mut row = vec![plain(&marks.student)];
        row.extend(lab.sheet.parts.iter().map(|part| marks.of_part(&part.id).to_string()));
        row.extend([marks.points.to_string(), plain(&marks.remark())]);
        table.add_row(row);
    }
    table::text(&table)
}

/// Text without control characters, which could steer a terminal.
fn plain(text: &str) -> String {
    text.chars().map(|letter| if letter.is_control() { '\u{b7}' } else { letter }).collect()
}
