//! Generates CSV files for spreadsheets and grade books.

use crate::teach::grade::platform::points::Points;
use crate::teach::grade::scores::score::SubmissionScore;
use course_run::lab::Lab;
use simnet::lab::operations::csv::line;

/// Returns `grades.csv`, which has one row per student with the points of the tests, of each part, and in total. The
/// points of a submission that was not graded are empty. If the file `is_export`, so is the total of a student who is not
/// exported.
pub fn grades(lab: &Lab, all: &[&SubmissionScore], is_export: bool) -> String {
    let mut header = ["student", "lab", "points", "max"].map(str::to_owned).to_vec();
    header.extend(lab.sheet.parts.iter().map(|part| format!("part_{}", part.id)));
    header.extend(
        ["remark", "id", "name", "late", "manual", "total", "total_max", "comment"].map(str::to_owned),
    );
    let mut out = line(&header);
    for score in all {
        let mut fields = vec![
            score.student.clone(),
            score.lab.clone(),
            cell(score, score.points),
            score.possible.to_string(),
        ];
        fields.extend(lab.sheet.parts.iter().map(|part| cell(score, score.of_part(&part.id))));
        fields.push(score.remark());
        fields.extend(match &score.account {
            Some(account) => {
                [account.id.clone(), account.name.clone(), if account.late { "late" } else { "" }.to_owned()]
            }
            None => [String::new(), score.student.clone(), String::new()],
        });
        fields.extend([
            score.manual_points().map(|points| points.to_string()).unwrap_or_default(),
            if is_export && !score.is_exported() { String::new() } else { total(score) },
            score.total_possible().to_string(),
            score.comment().to_owned(),
        ]);
        out.push_str(&line(&fields));
    }
    for_excel(out)
}

/// Formats some of a student's points, or returns an empty cell if the submission was not graded.
pub fn cell(score: &SubmissionScore, points: impl Into<Points>) -> String {
    match score.not_graded {
        Some(_) => String::new(),
        None => points.into().to_string(),
    }
}

/// Formats a student's total, or returns an empty cell if there is none.
pub fn total(score: &SubmissionScore) -> String {
    score.total().map(|total| total.to_string()).unwrap_or_default()
}

/// Returns a sheet of manual points that has a row for each student, and no points.
pub fn blank_sheet(all: &[SubmissionScore]) -> String {
    let mut out = line(&["student", "bonus", "late", "comment"].map(str::to_owned));
    for score in all {
        out.push_str(&line(&[score.student.as_str(), "", "", ""].map(str::to_owned)));
    }
    for_excel(out)
}

/// Returns `tests.csv`, which has one row per student and test.
pub fn tests(all: &[&SubmissionScore]) -> String {
    let header = ["student", "lab", "part", "test", "seed", "passed", "points", "max", "ms"];
    let mut out = line(&header.map(str::to_owned));
    for score in all {
        for test in &score.tests {
            out.push_str(&line(&[
                score.student.clone(),
                score.lab.clone(),
                test.part.clone(),
                test.test.clone(),
                test.seed.map(|seed| seed.to_string()).unwrap_or_default(),
                test.passed().to_string(),
                test.points.to_string(),
                test.possible.to_string(),
                test.millis.to_string(),
            ]));
        }
    }
    for_excel(out)
}

/// Prepends a byte-order mark unless `text` is ASCII, because Excel otherwise assumes a legacy encoding.
pub fn for_excel(text: String) -> String {
    if text.is_ascii() { text } else { format!("\u{feff}{text}") }
}
