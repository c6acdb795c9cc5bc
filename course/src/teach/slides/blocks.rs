//! The parts of a handout, one below the other.

use crate::book::chapters::Section;
use pulldown_cmark::{CodeBlockKind, Event, Tag, TagEnd, html};

/// A part of a handout.
#[derive(Clone, Debug)]
pub enum Block<'a> {
    /// A heading.
    Heading {
        /// 1 for the title of the handout.
        level: usize,
        /// Its words.
        title: String,
    },
    /// A paragraph.
    Text(Vec<Event<'a>>),
    /// A list, with the number of its first item when it has numbers.
    List(Option<u64>, Vec<Vec<Event<'a>>>),
    /// A table.
    Table(Vec<Event<'a>>),
    /// A block of code or a diagram.
    Code {
        /// The language, `text` for a diagram; commands have none.
        language: String,
        /// Its lines.
        text: String,
    },
    /// A picture, by its file from the workspace's root.
    Picture(String),
    /// What the reader unfolds.
    Folded {
        /// The words that are always there.
        summary: String,
        /// What is below them.
        inside: Vec<Event<'a>>,
    },
}

/// Reads the parts. Links become their words: slides have no other pages.
pub fn read<'a>(events: Vec<Event<'a>>, sections: &[Section]) -> Vec<Block<'a>> {
    let is_link = |event: &Event| matches!(event, Event::Start(Tag::Link { .. }) | Event::End(TagEnd::Link));
    let mut events = events.into_iter().filter(|event| !is_link(event));
    let mut headings = sections.iter();
    let mut blocks = Vec::new();
    while let Some(event) = events.next() {
        match event {
            Event::Start(Tag::Heading { .. }) => {
                inside(&mut events);
                let Some(Section { level, title, .. }) = headings.next() else { continue };
                blocks.push(Block::Heading { level: *level, title: title.clone() });
            }
            Event::Start(Tag::Paragraph) => {
                let text = inside(&mut events);
                blocks.push(match text.first() {
                    Some(Event::Start(Tag::Image { dest_url, .. })) => Block::Picture(dest_url.to_string()),
                    _ => Block::Text(text),
                });
            }
            Event::Start(Tag::List(first)) => blocks.push(Block::List(first, items(inside(&mut events)))),
            Event::Start(tag @ Tag::Table(_)) => {
                let (end, rows) = (Event::End(tag.to_end()), inside(&mut events));
                blocks.push(Block::Table([vec![Event::Start(tag)], rows, vec![end]].concat()));
            }
            Event::Start(Tag::CodeBlock(kind)) => {
                let language = match kind {
                    CodeBlockKind::Fenced(language) => language.to_string(),
                    CodeBlockKind::Indented => String::new(),
                };
                let lines = inside(&mut events);
                let text = lines
                    .iter()
                    .filter_map(|event| if let Event::Text(text) = event { Some(&**text) } else { None });
                blocks.push(Block::Code { language, text: text.collect() });
            }
            Event::Start(Tag::HtmlBlock) => {
                let markup = html_of(inside(&mut events));
                if let Some((_, rest)) = markup.split_once("<summary>") {
                    let summary = rest.split("</summary>").next().unwrap_or_default().to_owned();
                    let is_end =
                        |event: &Event| matches!(event, Event::Html(markup) if markup.contains("</details>"));
                    let mut folded: Vec<Event> = events.by_ref().take_while(|event| !is_end(event)).collect();
                    // The end of the fold is a block of its own, which has just begun.
                    folded.retain(|event| !matches!(event, Event::Start(Tag::HtmlBlock)));
                    blocks.push(Block::Folded { summary, inside: folded });
                }
            }
            Event::Start(_) => blocks.push(Block::Text(inside(&mut events))),
            _ => {}
        }
    }
    blocks
}

/// The events up to the end of the element that has begun.
fn inside<'a>(events: &mut impl Iterator<Item = Event<'a>>) -> Vec<Event<'a>> {
    let mut found = Vec::new();
    let mut depth = 0_usize;
    for event in events {
        match event {
            Event::Start(_) => depth += 1,
            Event::End(_) if depth == 0 => break,
            Event::End(_) => depth -= 1,
            _ => {}
        }
        found.push(event);
    }
    found
}

fn items(events: Vec<Event<'_>>) -> Vec<Vec<Event<'_>>> {
    let mut events = events.into_iter();
    // A list has nothing but items.
    std::iter::from_fn(|| events.next().map(|_| inside(&mut events))).collect()
}

/// Events as HTML.
pub fn html_of<'a>(events: impl IntoIterator<Item = Event<'a>>) -> String {
    let mut out = String::new();
    html::push_html(&mut out, events.into_iter());
    out.trim_end().to_owned()
}

/// The sentences of a paragraph. A full stop within bold words or a link ends none.
pub fn sentences<'a>(text: &[Event<'a>]) -> Vec<Vec<Event<'a>>> {
    let (mut found, mut open) = (Vec::new(), Vec::new());
    let mut depth = 0_usize;
    let is_end = |text: &str| text.ends_with(['.', '?', '!']);
    for event in text {
        match event {
            Event::Start(_) => depth += 1,
            Event::End(_) => depth -= 1,
            _ => {}
        }
        match event {
            Event::Text(words) if depth == 0 => {
                let mut rest = &**words;
                while let Some(at) = next_end(rest) {
                    let (sentence, more) = rest.split_at(at);
                    open.push(Event::Text(sentence.to_owned().into()));
                    found.push(std::mem::take(&mut open));
                    rest = more.trim_start();
                }
                open.push(Event::Text(rest.to_owned().into()));
            }
            Event::SoftBreak
                if depth == 0 && matches!(open.last(), Some(Event::Text(words)) if is_end(words)) =>
            {
                found.push(std::mem::take(&mut open));
            }
            event => open.push(event.clone()),
        }
    }
    found.push(open);
    found.retain(|sentence| {
        sentence.iter().any(|event| !matches!(event, Event::Text(words) if words.trim().is_empty()))
    });
    found
}

/// Where a sentence ends within a text, when another follows.
fn next_end(text: &str) -> Option<usize> {
    let mut ends = text.match_indices(' ').map(|(at, _)| at);
    ends.find(|at| text[..*at].ends_with(['.', '?', '!']) && !text[..*at].ends_with("e.g."))
}

/// The letters that a reader sees.
pub fn length(events: &[Event<'_>]) -> usize {
    let seen = |event: &Event| match event {
        Event::Text(text) => text.chars().count(),
        // Code within a line is markup by now.
        Event::InlineHtml(markup) => {
            markup.split('<').map(|part| part.split('>').nth(1).unwrap_or_default().chars().count()).sum()
        }
        Event::SoftBreak => 1,
        _ => 0,
    };
    events.iter().map(seen).sum()
}
