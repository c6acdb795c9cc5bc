//! The descriptions of text figures, for screen readers.
//!
//! A description is a comment on the line before the figure's code block, where a Git host does not show it:
//! `<!-- figure: The client sends its request twice. -->`.

use simnet::page::escape_html;

/// The opening tag of a rendered description. The style sheets hide it from sight.
pub const DESCRIPTION_TAG: &str = "<p class=\"figure-description\">";

/// Returns the sentence of `line`, if that line of Markdown is a description.
pub fn description(line: &str) -> Option<&str> {
    let sentence = line.trim().strip_circumfix("<!-- figure:", "-->")?;
    Some(sentence.trim())
}

/// Renders the sentence of a description.
pub fn description_html(sentence: &str) -> String {
    format!("{DESCRIPTION_TAG}Figure: {}</p>\n", escape_html(&sentence.replace('`', "")))
}
