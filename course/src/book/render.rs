//! From Markdown to HTML.

use super::chapters::{Chapter, Section};
use super::links::{Places, Target};
use crate::finding::Finding;
use crate::markup::escaped;
use pulldown_cmark::{CowStr, Event, Options, Parser, Tag, TagEnd, html};
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The extensions of Markdown that GitHub supports and the files of the course use.
const DIALECT: Options = Options::ENABLE_TABLES
    .union(Options::ENABLE_STRIKETHROUGH)
    .union(Options::ENABLE_TASKLISTS)
    .union(Options::ENABLE_FOOTNOTES)
    .union(Options::ENABLE_GFM);

/// A chapter as HTML.
#[derive(Default)]
pub struct Rendered {
    /// The content of the page.
    pub html: String,
    /// The images that it shows, from the workspace's root.
    pub images: BTreeSet<String>,
    /// The files that it links to and that are no chapters, from the workspace's root.
    pub sources: BTreeSet<String>,
    /// Broken links.
    pub findings: Vec<Finding>,
}

/// The sections of a text.
pub fn sections(text: &str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let mut in_heading = false;
    for event in Parser::new_ext(text, DIALECT) {
        match event {
            Event::Start(Tag::Heading { level, .. }) => {
                in_heading = true;
                sections.push(Section { level: level as usize, ..Section::default() });
            }
            Event::End(TagEnd::Heading(_)) => {
                in_heading = false;
                let Some(section) = sections.last_mut() else { continue };
                let name = anchor(&section.title);
                let before = seen.entry(name.clone()).or_default();
                section.id = if *before == 0 { name } else { format!("{name}-{before}") };
                *before += 1;
            }
            Event::Text(words) | Event::Code(words) => {
                let Some(section) = sections.last_mut() else { continue };
                if in_heading { &mut section.title } else { &mut section.words }.push_str(&words);
            }
            // A word that ends a paragraph and one that begins the next stay apart.
            Event::SoftBreak
            | Event::HardBreak
            | Event::End(TagEnd::Paragraph | TagEnd::Item | TagEnd::TableCell) => {
                if let Some(section) = sections.last_mut().filter(|_| !in_heading) {
                    section.words.push(' ');
                }
            }
            _ => {}
        }
    }
    sections
}

/// The anchor that GitHub gives a heading.
fn anchor(title: &str) -> String {
    let letters = title.trim().chars().flat_map(char::to_lowercase);
    letters
        .filter(|&letter| letter.is_alphanumeric() || matches!(letter, ' ' | '-' | '_'))
        .map(|letter| if letter == ' ' { '-' } else { letter })
        .collect()
}

/// Renders a chapter.
pub fn chapter(chapter: &Chapter, places: &Places<'_>) -> Rendered {
    let (events, mut rendered) = events(chapter, places);
    html::push_html(&mut rendered.html, events.into_iter());
    rendered
}

/// The parts of a chapter with the book's links, and what belongs to them; not yet as HTML.
pub fn events<'a>(chapter: &'a Chapter, places: &'a Places<'_>) -> (Vec<Event<'a>>, Rendered) {
    let mut writer = Writer { chapter, places, rendered: Rendered::default(), headings: 0, is_named: false };
    let mut events = Vec::new();
    for (event, range) in Parser::new_ext(&chapter.text, DIALECT).into_offset_iter() {
        writer.event(event, range, &mut events);
    }
    (events, writer.rendered)
}

/// Replaces the events of a chapter that differ in the book.
struct Writer<'a> {
    chapter: &'a Chapter,
    places: &'a Places<'a>,
    rendered: Rendered,
    /// How many headings have begun.
    headings: usize,
    /// Whether the open link shows only the name of its file.
    is_named: bool,
}

impl<'a> Writer<'a> {
    fn event(&mut self, event: Event<'a>, range: Range<usize>, to: &mut Vec<Event<'a>>) {
        match event {
            Event::Start(Tag::Heading { level, classes, attrs, .. }) => {
                let id = self.chapter.sections[self.headings].id.clone();
                self.headings += 1;
                to.push(Event::Start(Tag::Heading { level, id: Some(id.clone().into()), classes, attrs }));
                to.push(raw(format!(
                    "<a class=\"here\" href=\"#{}\" aria-hidden=\"true\" tabindex=\"-1\">#</a>",
                    escaped(&id)
                )));
            }
            Event::Start(Tag::Link { link_type, dest_url, title, id }) => {
                let dest_url = match self.places.find(self.chapter, &dest_url) {
                    Target::Address(address) => address.into(),
                    // A folder or a binary file has no page.
                    Target::File(file) if text::read(self.places.root.join(&file)).is_err() => {
                        self.is_named = true;
                        to.push(raw(format!("<span class=\"file\" title=\"{}\">", escaped(&file))));
                        return;
                    }
                    Target::File(file) => {
                        let page = format!("{file}.html");
                        self.rendered.sources.insert(file);
                        page.into()
                    }
                    Target::Broken(expected) => {
                        self.broken(&dest_url, expected, &range);
                        dest_url
                    }
                };
                to.push(Event::Start(Tag::Link { link_type, dest_url, title, id }));
            }
            Event::End(TagEnd::Link) if std::mem::take(&mut self.is_named) => to.push(raw("</span>")),
            Event::Start(Tag::Image { link_type, dest_url, title, id }) => {
                let dest_url = self.image(dest_url, &range);
                to.push(Event::Start(Tag::Image { link_type, dest_url, title, id }));
            }
            Event::Code(words) => to.push(raw(code(&words))),
            // A wide table scrolls within the page, so that the page does not.
            Event::Start(Tag::Table(_)) => to.extend([raw("<div class=\"wide\">"), event]),
            Event::End(TagEnd::Table) => to.extend([Event::End(TagEnd::Table), raw("</div>")]),
            Event::Html(markup) | Event::InlineHtml(markup) => {
                // The book cannot check or follow such a link.
                if [" src=", " href="].iter().any(|attribute| markup.contains(attribute)) {
                    let expected = "a link or an image in Markdown, which the book can follow";
                    self.finding(markup.trim(), expected, &range);
                }
                to.push(Event::Html(markup));
            }
            event => to.push(event),
        }
    }

    /// The address of an image, which is copied beside the pages.
    fn image(&mut self, link: CowStr<'a>, range: &Range<usize>) -> CowStr<'a> {
        match self.places.find(self.chapter, &link) {
            Target::File(file) => {
                self.rendered.images.insert(file.clone());
                return file.into();
            }
            Target::Address(_) => self.finding(
                &link,
                "an image that lies in the course: the book is read without a network",
                range,
            ),
            Target::Broken(expected) => self.broken(&link, expected, range),
        }
        link
    }

    fn broken(&mut self, link: &str, expected: String, range: &Range<usize>) {
        self.finding(&format!("a link to `{link}`"), &expected, range);
    }

    fn finding(&mut self, read: &str, expected: &str, range: &Range<usize>) {
        let line = 1 + self.chapter.text[..range.start].matches('\n').count();
        let next = "correct it; then: cargo course book";
        self.rendered.findings.push(Finding::new(&self.chapter.file, line, read, expected, next));
    }
}

/// Code within a line. A browser would end the line within `--flag`.
fn code(words: &str) -> String {
    const MOST: usize = 40;
    let words = words.split(' ').map(|word| match escaped(word) {
        safe if word.contains('-') && word.len() <= MOST => format!("<span>{safe}</span>"),
        safe => safe,
    });
    format!("<code>{}</code>", words.collect::<Vec<_>>().join(" "))
}

/// HTML as it is.
fn raw<'a>(markup: impl Into<CowStr<'a>>) -> Event<'a> {
    Event::InlineHtml(markup.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_are_called_as_on_github() {
        let text = "# The `watch` screen: what's new?\n## Part A — the log\ntext\n## Run\n## Run\n```\n# no heading\n```\n";
        let ids: Vec<String> = sections(text).into_iter().map(|section| section.id).collect();
        assert_eq!(ids, ["the-watch-screen-whats-new", "part-a--the-log", "run", "run-1"]);
    }
}
