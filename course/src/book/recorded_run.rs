//! The page of a handout's recorded run, with a header that introduces the run.

use super::chapters::Chapter;
use super::page::path_to_root;
use course_run::lab::Lab;
use pulldown_cmark::{Event, Parser, Tag, TagEnd, html};
use simnet::page::{self, Additions, Explained, escape_html};
use simnet::trace::Kind;
use simnet::trace::Trace;

/// The heading of the **guide**: the section of a handout that says what to watch in its recorded run.
const GUIDE_TITLE: &str = "Step through a run";
/// The anchor of that heading.
pub const GUIDE_ANCHOR: &str = "step-through-a-run";

/// What the header of a recorded run shows.
pub struct Introduction {
    title: String,
    guide_html: Option<String>,
    /// The URL of the handout, if the page is part of the book.
    handout_url: Option<String>,
}

impl Introduction {
    /// Returns the introduction for a page outside the book.
    pub fn of_lab(lab: &Lab) -> Self {
        let guide_html = lab.pages().iter().find_map(|page| render_guide(&lab.read(page)?));
        Introduction { title: lab.title(), guide_html, handout_url: None }
    }

    /// Returns the introduction for the trace `file`, whose page is at `path_in_book`. `linking` is a chapter that
    /// links to the trace, to which the page leads back unless the trace has a guide.
    pub fn in_book(chapters: &[&Chapter], linking: &Chapter, file: &str, path_in_book: &str) -> Self {
        let readme = chapters.iter().find(|chapter| chapter.lab.is_some() && chapter.lab == linking.lab);
        let title = readme.copied().unwrap_or(linking).title().to_owned();
        let root = path_to_root(path_in_book);

        for chapter in chapters {
            if chapter.trace_file() == file
                && let Some(guide) = render_guide(&chapter.text)
            {
                let url = format!("{root}{}#{GUIDE_ANCHOR}", chapter.page);
                return Introduction { title, guide_html: Some(guide), handout_url: Some(url) };
            }
        }
        Introduction { title, guide_html: None, handout_url: Some(format!("{root}{}", linking.page)) }
    }

    /// Renders the page of `trace`. `command` reproduces the run.
    pub fn page(&self, trace: &Trace, command: Option<&str>) -> String {
        let mut run = Explained::of(trace);
        if let Some(command) = command {
            run = run.replayed_by(command);
        }

        // A violation needs the header for itself, so the introduction then goes below it.
        let has_violation = trace.events.iter().any(|event| event.kind == Kind::Violation);
        let tag = if has_violation { "" } else { "<p class=\"tag held\">No invariant was violated</p>" };
        let introduction = self.html(tag);
        let mut additions = Additions::default();
        if has_violation {
            additions.section = &introduction;
        } else {
            additions.verdict = Some(introduction.as_str());
        }
        page::render_with(&run, &additions)
    }

    fn html(&self, verdict_tag: &str) -> String {
        let title = escape_html(&self.title);
        let guide = self.guide_html.as_deref().unwrap_or_default();
        let link = match &self.handout_url {
            Some(url) => format!("<a href=\"{}\">Back to the handout</a>", escape_html(url)),
            None => String::new(),
        };
        format!(
            "<div id=\"introduction\"><h1>{title}</h1>{verdict_tag}{link}<div id=\"guide\">{guide}</div></div>"
        )
    }
}

/// Returns the guide as HTML, if `markdown` has it. Links and images are reduced to their text, because the run's
/// page is a single file.
fn render_guide(markdown: &str) -> Option<String> {
    let events: Vec<Event<'_>> = Parser::new(markdown).collect();
    let heading = events.windows(3).position(|window| match window {
        [Event::Start(Tag::Heading { .. }), Event::Text(title), Event::End(_)] => {
            title.eq_ignore_ascii_case(GUIDE_TITLE)
        }
        _ => false,
    })?;

    let mut body = Vec::new();
    for event in events.into_iter().skip(heading + 3) {
        match event {
            Event::Start(Tag::Heading { .. }) | Event::Rule => break,
            Event::Start(Tag::Link { .. } | Tag::Image { .. }) | Event::End(TagEnd::Link | TagEnd::Image) => {
            }
            Event::Html(_) | Event::InlineHtml(_) => {}
            event => body.push(event),
        }
    }
    let mut guide = String::new();
    html::push_html(&mut guide, body.into_iter());
    Some(guide)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guide_is_one_section_without_links() {
        let start = "# Lab\n\nBefore.\n\n## Step through a run\n\nWatch [`keys`](a.md).\n\n";

        for end in ["", "## Next\n\nAfter.\n", "---\n\nNext: [Part A](a.md)\n"] {
            assert_eq!(render_guide(&format!("{start}{end}")).unwrap(), "<p>Watch <code>keys</code>.</p>\n");
        }
        assert_eq!(render_guide("```\n## Step through a run\n```\n"), None);
    }
}
