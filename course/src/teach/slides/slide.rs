//! Renders one slide as HTML.

use super::layout::{Bond, Item, Kind};
use simnet::page::escape_html;

/// One slide with its speaker notes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Slide {
    /// The CSS class: `title`, `question`, or empty for an ordinary slide.
    pub class: &'static str,
    /// The name of the enclosing lab or section, shown above the title.
    pub breadcrumb: String,
    /// The title, as plain text.
    pub title: String,
    /// The content, as HTML.
    pub body: String,
    /// The speaker notes, as HTML.
    pub notes: String,
}

impl Slide {
    /// Renders the slide as a `<section>` element.
    pub fn html(&self) -> String {
        let breadcrumb = if self.breadcrumb.is_empty() {
            String::new()
        } else {
            format!("<small>{}</small>", escape_html(&self.breadcrumb))
        };
        let level = if self.class == "title" { "h1" } else { "h2" };
        format!(
            "<section class=\"{}\">\n<{level}>{breadcrumb}{}</{level}>\n<div class=\"body\">\n{}</div>\n<aside>\n{}</aside>\n</section>\n",
            self.class,
            escape_html(&self.title),
            self.body,
            self.notes
        )
    }
}

/// Renders the body of a slide. Sentences become bullet points, unless they accompany a figure, a list or a
/// table.
pub fn body(items: &[Item]) -> String {
    let is_prose = items.iter().all(|item| matches!(item.kind, Kind::Sentence | Kind::Heading));
    let groups = items.chunk_by(|item, next| item.kind == next.kind);
    groups.map(|group| render_group(group, is_prose)).collect()
}

/// Renders adjacent items of the same kind. `is_prose` is set if their slide has only sentences and headings.
fn render_group(group: &[Item], is_prose: bool) -> String {
    match &group[0].kind {
        Kind::Heading => group.iter().map(|item| format!("<h3>{}</h3>\n", escape_html(&item.html))).collect(),
        Kind::Sentence if !is_prose => format!("<p>{}</p>\n", wrap_each(group, "", " ").trim_end()),
        Kind::Sentence => bullet_points(group),
        Kind::ListItem(None) => format!("<ul>{}</ul>\n", wrap_each(group, "<li>", "</li>")),
        Kind::ListItem(Some(number)) => {
            format!("<ol start=\"{number}\">{}</ol>\n", wrap_each(group, "<li>", "</li>"))
        }
        Kind::Row(header) => format!("<table>{header}{}</table>\n", wrap_each(group, "", "")),
        Kind::Command | Kind::Figure => wrap_each(group, "", ""),
    }
}

/// Concatenates the HTML of `items`, with each one between `open` and `close`.
fn wrap_each(items: &[Item], open: &str, close: &str) -> String {
    items.iter().map(|item| format!("{open}{}{close}", item.html)).collect()
}

/// Renders sentences as a list. A sentence that depends on the previous one shares its bullet point.
fn bullet_points(sentences: &[Item]) -> String {
    let mut list = "<ul>".to_owned();
    for point in sentences.chunk_by(|_, next| next.bond == Bond::Dependent) {
        let texts: Vec<&str> = point.iter().map(|sentence| &*sentence.html).collect();
        list.push_str(&format!("<li>{}</li>", texts.join(" ")));
    }
    list + "</ul>\n"
}
