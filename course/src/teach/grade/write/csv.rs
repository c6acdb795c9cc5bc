//! Tables for spreadsheets and grade books.

use super::super::marks::Marks;
use crate::lab::Lab;

/// A line for each student: the points of each part and of all.
pub fn grades(lab: &Lab, all: &[&Marks]) -> String {
    let mut heading = ["student", "lab", "points", "max"].map(str::to_owned).to_vec();
    heading.extend(lab.sheet.parts.iter().map(|part| format!("part_{}", part.id)));
    heading.push("remark".to_owned());
    let mut out = line(&heading);
    for marks in all {
        let mut fields = vec![
            marks.student.clone(),
            marks.lab.clone(),
            marks.points.to_string(),
            marks.possible.to_string(),
        ];
        fields.extend(lab.sheet.parts.iter().map(|part| marks.of_part(&part.id).to_string()));
        fields.push(marks.remark());
        out.push_str(&line(&fields));
    }
    out
}

/// A line for each test of each student.
pub fn tests(all: &[&Marks]) -> String {
    let heading = ["student", "lab", "part", "test", "seed", "passed", "points", "max", "ms"];
    let mut out = line(&heading.map(str::to_owned));
    for marks in all {
        for test in &marks.tests {
            out.push_str(&line(&[
                marks.student.clone(),
                marks.lab.clone(),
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
    out
}

/// A line. A field with a comma, a quote or a line break is quoted; one that a spreadsheet would take for a formula is marked as text.
fn line(fields: &[String]) -> String {
    let field = |text: &String| {
        let formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
        let text = if formula { format!("'{text}") } else { text.clone() };
        if text.contains([',', '"', '\n', '\r']) {
            format!("\"{}\"", text.replace('"', "\"\""))
        } else {
            text
        }
    };
    fields.iter().map(field).collect::<Vec<_>>().join(",") + "\n"
}

#[cfg(test)]
mod tests {
    #[test]
    fn fields_are_quoted_where_they_must_be() {
        let fields = ["a", "b,c", "say \"x\"", "=1+1"].map(str::to_owned);
        assert_eq!(super::line(&fields), "a,\"b,c\",\"say \"\"x\"\"\",'=1+1\n");
    }
}
