//! The page of a student: the points, and each failure with the rule, the picture of the run, and the command to replay it.

use super::super::marks::{Marks, Verdict};
use crate::lab::Lab;
use crate::markup::escaped;

const HEAD: &str = "<!doctype html>
<html lang=\"en\">
<meta charset=\"utf-8\">
<meta name=\"viewport\" content=\"width=device-width\">
<style>
body { font: 16px/1.5 system-ui, sans-serif; max-width: 60rem; margin: 2rem auto; padding: 0 1rem; color: #222; background: #fff }
table { border-collapse: collapse } td, th { padding: .2rem .8rem .2rem 0; text-align: left; vertical-align: top }
td.n { text-align: right } .ok { color: #176b2c } .no { color: #a3221b }
pre { background: #f4f4f1; padding: .8rem; overflow-x: auto; font-size: 13px; line-height: 1.35 }
</style>
";

/// The whole page. All text of the submission is shown as text.
pub fn text(lab: &Lab, marks: &Marks) -> String {
    let mut out = HEAD.to_owned();
    let (title, student) = (escaped(&lab.title()), escaped(&marks.student));
    out.push_str(&format!("<title>{title}, {student}</title>\n<h1>{title}</h1>\n"));
    out.push_str(&format!("<p><b>{student}</b>: {} of {} points</p>\n", marks.points, marks.possible));
    if !marks.notes.is_empty() {
        let notes: String = marks.notes.iter().map(|note| format!("<li>{}\n", escaped(note))).collect();
        out.push_str(&format!("<ul>\n{notes}</ul>\n"));
    }
    for broken in &marks.broken {
        out.push_str(&format!(
            "<h2>{} does not compile</h2>\n<p>{}. The compiler's first error:</p>\n<pre>{}</pre>\n",
            escaped(&broken.file),
            escaped(&broken.instead()),
            escaped(&broken.error)
        ));
    }
    out.push_str("<h2>Tests</h2>\n");
    if let Some(seed) = marks.first_seed {
        let lab = lab.short();
        out.push_str(&format!(
            "<p>The simulated tests counted their seeds from {seed} here, and from 0 in <code>cargo course test {lab}</code>. So a mistake may show \
             here alone. The line <code>replay:</code> of a failure repeats it at home; <code>SIMNET_FIRST_SEED={seed} cargo course test \
             {lab}</code> repeats all tests with these seeds.</p>\n"
        ));
    }
    out.push_str("<table>\n<tr><th>part<th>test<th>points<th>\n");
    for test in &marks.tests {
        let (class, word) = match test.verdict {
            Verdict::Passed => ("ok", "ok"),
            Verdict::Failed => ("no", "failed"),
            Verdict::Unwritten => ("no", "not written"),
            Verdict::Stopped => ("no", "stopped"),
            Verdict::NotRun => ("no", "not run"),
        };
        let name = escaped(&test.test);
        let shown = if is_told(test.verdict) { format!("<a href=\"#{name}\">{name}</a>") } else { name };
        out.push_str(&format!(
            "<tr><td>{}<td>{shown}<td class=\"n\">{}/{}<td class=\"{class}\">{word}\n",
            escaped(&test.part.to_uppercase()),
            test.points,
            test.possible
        ));
    }
    out.push_str("</table>\n");
    for test in marks.tests.iter().filter(|test| is_told(test.verdict)) {
        out.push_str(&format!(
            "<h2 id=\"{0}\">{0}</h2>\n<p>A pass proves: {1}</p>\n<pre>{2}</pre>\n",
            escaped(&test.test),
            escaped(&test.proves),
            escaped(&test.text)
        ));
    }
    out
}

/// Whether the page has details beyond the table.
fn is_told(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Failed | Verdict::Stopped)
}
