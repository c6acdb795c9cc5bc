//! Lays out an exam as an HTML page for printing on A4 or Letter paper.

use super::FILE;
use crate::book::audience::Audience;
use crate::book::chapters::Chapter;
use crate::book::links::LinkResolver;
use crate::book::render::{self, Layout};
use course_run::workspace::Workspace;
use simnet::page::escape_html;

/// The style sheet for printed questions.
pub const STYLE: &str = include_str!("exam.css");

/// The height that a question's listings may take, in tenths of a point. The rest of a Letter page is left for
/// the question's text.
const LISTINGS_HEIGHT: usize = 5_400;
/// The width of a listing, in tenths of a point.
const LISTING_WIDTH: usize = 4_850;
/// The usual font size of a listing, in tenths of a point.
const MAX_FONT_SIZE: usize = 85;
/// The smallest font size of a listing that is easy to read on paper, in tenths of a point.
const MIN_FONT_SIZE: usize = 60;

/// One question of an exam, in Markdown.
pub struct PrintedQuestion {
    /// The heading, the question and its listings, which must share a page.
    pub question: String,
    /// The answer. If it is `None`, the page leaves room for a handwritten one.
    pub solution: Option<String>,
    /// The points for a correct answer, which determine the room for it.
    pub points: u32,
}

/// Returns the HTML page. `header` is the Markdown above the first question.
pub fn html(workspace: &Workspace, header: &str, questions: &[PrintedQuestion]) -> String {
    let links = LinkResolver { root: &workspace.root, chapters: &[], audience: Audience::Instructors };
    let render = |markdown: &str| {
        render::chapter(&Chapter::new(FILE, markdown.to_owned()), &links, Layout::Standalone).html
    };
    let mut out = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>{}</title>\n<style>\n{STYLE}</style>\n{}",
        escape_html(Chapter::new(FILE, header.to_owned()).title()),
        render(header)
    );
    for (number, PrintedQuestion { question, solution, points }) in (1..).zip(questions) {
        let answer = match solution {
            Some(solution) => render(solution),
            // The lines are labeled, because those of a long question are on the next page.
            None => format!(
                "<div class=\"answer\">Answer to question {number}{}</div>\n",
                "<hr>".repeat(answer_lines(*points))
            ),
        };
        out.push_str(&format!(
            "<section>\n<div class=\"question\" style=\"--listing: calc({}pt / 10)\">\n{}</div>\n{answer}</section>\n",
            font_size(question),
            render(question)
        ));
    }
    out
}

/// Returns the number of ruled lines for the answer to a question that is worth `points`.
fn answer_lines(points: u32) -> usize {
    2 + 2 * points.min(12) as usize
}

/// Returns the largest font size, in tenths of a point, at which the listings in `markdown` fit on one page without wrapping, within
/// the limits of legibility.
fn font_size(markdown: &str) -> usize {
    let listings = || markdown.split("\n```").skip(1).step_by(2);
    // The padding and margin of a listing take about 3 lines, one of which is counted as its opening fence.
    let lines: usize = listings().map(|listing| listing.lines().count() + 2).sum();
    let columns = listings().flat_map(str::lines).map(|line| line.chars().count()).max().unwrap_or(0);
    // A line is 1.25 times as high as the font size, and a character 0.61 times as wide.
    let size =
        (LISTINGS_HEIGHT * 100 / (125 * lines.max(1))).min(LISTING_WIDTH * 100 / (61 * columns.max(1)));
    size.clamp(MIN_FONT_SIZE, MAX_FONT_SIZE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_or_wide_listings_get_a_smaller_font() {
        let question =
            |line: &str, count| format!("Why?\n\n```rust\n{}```\n", format!("{line}\n").repeat(count));
        assert_eq!(font_size(&question("x", 10)), MAX_FONT_SIZE);
        assert_eq!(font_size(&question("x", 58)), 70);
        assert_eq!(font_size(&question(&"x".repeat(110), 1)), 72);
        assert_eq!(font_size(&question("x", 500)), MIN_FONT_SIZE);
    }
}
