//! From the parts of a handout to slides: short words for the wall, the whole text for the speaker.

use super::blocks::{Block, html_of, length, sentences};
use super::figures;
use crate::markup::escaped;
use anyhow::Result;
use pulldown_cmark::{Event, TagEnd};

/// A slide.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Slide {
    /// `title`, `question`, or nothing.
    pub class: &'static str,
    /// Where it belongs, above the title.
    pub above: String,
    /// Its title.
    pub title: String,
    /// Its content, as HTML.
    pub body: String,
    /// The text behind it, as HTML, for the speaker alone.
    pub notes: String,
}

impl Slide {
    /// The slide as HTML.
    pub fn html(&self) -> String {
        let above = if self.above.is_empty() {
            String::new()
        } else {
            format!("<small>{}</small>", escaped(&self.above))
        };
        let level = if self.class == "title" { "h1" } else { "h2" };
        format!(
            "<section class=\"{}\">\n<{level}>{above}{}</{level}>\n<div class=\"body\">\n{}</div>\n<aside>\n{}</aside>\n</section>\n",
            self.class,
            escaped(&self.title),
            self.body,
            self.notes
        )
    }
}

/// The sections of a handout that a lecture is about; the others are for the keyboard.
const TOLD: [&str; 7] =
    ["outcomes", "background", "invariants", "predict", "part ", "questions", "what you will have built"];

/// So much fits on a slide, in half lines: a paragraph has half a line below it. The script makes the text a little smaller where that is not enough.
const ROOM: usize = 33;
/// So many letters fit on a line.
const LETTERS: usize = 82;
/// A paragraph of so many letters is shown whole, of a longer one the first sentences.
const SHORT: usize = 310;
const SHOWN: usize = 240;

/// The lecture of a handout. `page` is that of its drawn run, `read` reads a file of the course.
pub fn slides(
    blocks: Vec<Block<'_>>,
    page: Option<&str>,
    read: &dyn Fn(&str) -> Result<String>,
) -> Result<Vec<Slide>> {
    let mut deck = Deck::default();
    let mut blocks = blocks.into_iter().peekable();
    while let Some(block) = blocks.next() {
        match block {
            Block::Heading { level, title } => deck.begin(level, &title),
            _ if !deck.is_told => {}
            Block::Text(text) if matches!(blocks.peek(), Some(Block::Folded { summary, .. }) if summary == "Answer") => {
                if let Some(Block::Folded { inside, .. }) = blocks.next() {
                    deck.question(&html_of(text), inside);
                }
            }
            Block::Folded { summary, inside } => deck.question(&summary, inside),
            Block::Text(text) => match blocks.next_if(|next| is_figure(next)) {
                Some(Block::Code { text: figure, .. }) => {
                    let after = blocks.next_if(|next| matches!(next, Block::Text(text) if !is_aside(text)));
                    let after = if let Some(Block::Text(after)) = after { after } else { Vec::new() };
                    deck.figure(text, &figures::diagram(&figure), after);
                }
                _ => deck.text(text),
            },
            Block::Code { ref text, .. } if is_figure(&block) => {
                deck.figure(Vec::new(), &figures::diagram(text), Vec::new())
            }
            // Commands are for the keyboard.
            Block::Code { .. } => {}
            Block::Picture(file) => {
                if let Some(run) = figures::picture(&read(&file)?, page) {
                    deck.alone("", &run, String::new());
                }
            }
            Block::List(first, items) => deck.list(first, items),
            Block::Table(table) => {
                let rows = table.iter().filter(|event| matches!(event, Event::End(TagEnd::TableRow))).count();
                deck.add(&html_of(table), 2 * (rows + 2), "");
            }
        }
    }
    deck.end();
    Ok(deck.slides)
}

fn is_figure(block: &Block) -> bool {
    matches!(block, Block::Code { language, .. } if !language.is_empty() && language != "mininet")
}

/// What is for the keyboard: a remark in brackets, such as how a run is drawn, or one on files and tasks.
fn is_aside(text: &[Event]) -> bool {
    let names_code = |event: &Event| match event {
        Event::InlineHtml(markup) => ["todo!", ".rs<", ".toml<"].iter().any(|end| markup.contains(end)),
        _ => false,
    };
    let is_remark = matches!(text.first(), Some(Event::Text(words)) if words.starts_with('('));
    // A part's story may begin with the names of its files.
    let opening = if text.first().is_some_and(names_code) { 4 } else { 0 };
    is_remark || text.iter().skip(opening).any(names_code)
}

/// The slides so far, and the one under construction.
#[derive(Default)]
struct Deck {
    slides: Vec<Slide>,
    /// The lab's title and the section's.
    titles: [String; 2],
    /// The heading of what comes next within the section.
    below: Option<String>,
    is_told: bool,
    open: Slide,
    /// How much it has, in half lines.
    size: usize,
}

impl Deck {
    fn begin(&mut self, level: usize, title: &str) {
        let small = title.to_lowercase();
        let is_told = level == 1 || TOLD.iter().any(|told| small.starts_with(told));
        if level > 2 {
            // The tasks are for the keyboard, too.
            self.is_told =
                small != "tasks" && TOLD.iter().any(|told| self.titles[1].to_lowercase().starts_with(told));
            self.below = Some(title.to_owned());
            return;
        }
        self.end();
        self.titles[level - 1] = title.to_owned();
        self.titles[level..].iter_mut().for_each(String::clear);
        (self.is_told, self.below) = (is_told, None);
    }

    /// A slide with the titles of this place.
    fn slide(&self) -> Slide {
        let [lab, section] = &self.titles;
        let (above, title) = if section.is_empty() { ("", lab) } else { (&**lab, section) };
        Slide { above: above.to_owned(), title: title.clone(), ..Slide::default() }
    }

    /// Ends the open slide, if it has anything.
    fn end(&mut self) {
        let Slide { body, notes, .. } = std::mem::take(&mut self.open);
        self.size = 0;
        if !body.is_empty() {
            let class = if self.slides.is_empty() { "title" } else { "" };
            self.slides.push(Slide { class, body, notes, ..self.slide() });
        }
    }

    /// Adds content of so many half lines, on the next slide if this one is full.
    fn add(&mut self, html: &str, size: usize, notes: &str) {
        let heading = self.below.take().map(|title| format!("<h3>{}</h3>\n", escaped(&title)));
        let size = size + if heading.is_some() { 4 } else { 0 };
        if self.size > 0 && self.size + size > ROOM {
            self.end();
        }
        self.open.body.extend(heading.as_deref().into_iter().chain([html]));
        self.open.body.push('\n');
        self.open.notes.push_str(notes);
        self.size += size;
    }

    /// A slide that has only this.
    fn alone(&mut self, class: &'static str, html: &str, notes: String) {
        self.end();
        let mut slide = self.slide();
        if let Some(below) = self.below.take() {
            (slide.above, slide.title) = (slide.title, below);
        }
        self.slides.push(Slide { class, body: html.to_owned(), notes, ..slide });
    }

    fn text(&mut self, text: Vec<Event<'_>>) {
        let notes = format!("<p>{}</p>\n", html_of(text.clone()));
        let shown = first_sentences(&text);
        if is_aside(&text) || shown.is_empty() {
            self.open.notes.push_str(&notes);
            return;
        }
        let size = 2 * length(&shown).div_ceil(LETTERS) + 1;
        self.add(&format!("<p>{}</p>", html_of(shown)), size, &notes);
    }

    fn list(&mut self, first: Option<u64>, items: Vec<Vec<Event<'_>>>) {
        for (place, item) in (0..).zip(items) {
            let size = 2 * length(&item).div_ceil(LETTERS) + 1;
            let (begin, end) = match first {
                Some(first) => (format!("<ol start=\"{}\">", first + place), "</ol>"),
                None => ("<ul>".to_owned(), "</ul>"),
            };
            self.add(&format!("{begin}<li>{}</li>{end}", html_of(item)), size, "");
        }
    }

    /// A figure with the end of what is said before it, and at last what follows from it.
    fn figure(&mut self, before: Vec<Event<'_>>, figure: &str, after: Vec<Event<'_>>) {
        let notes = [&before, &after].map(|text| format!("<p>{}</p>\n", html_of(text.clone()))).concat();
        let caption = if length(&before) <= 2 * LETTERS {
            before
        } else {
            sentences(&before).pop().unwrap_or_default()
        };
        let mut body = String::new();
        if length(&caption) > 0 {
            body.push_str(&format!("<p>{}</p>\n", html_of(caption)));
        }
        body.push_str(figure);
        if length(&after) > 0 {
            body.push_str(&format!("<p class=\"step\">{}</p>\n", html_of(after)));
        }
        self.alone("", &body, notes);
    }

    /// A question, whose answer is the next step.
    fn question(&mut self, question: &str, answer: Vec<Event<'_>>) {
        let answer = html_of(answer);
        let question = question.trim_start_matches("<p>").trim_end_matches("</p>");
        let body = format!("<p>{question}</p>\n<div class=\"step\">{answer}</div>\n");
        self.alone("question", &body, format!("{answer}\n"));
    }
}

/// The first sentences of a paragraph, but not one that only names files.
fn first_sentences<'a>(text: &[Event<'a>]) -> Vec<Event<'a>> {
    let letters = |event: &Event| match event {
        Event::Text(words) => words.matches(char::is_alphabetic).count(),
        _ => 0,
    };
    let names_files = |sentence: &Vec<Event>| sentence.iter().map(letters).sum::<usize>() <= "and".len();
    let most = if length(text) <= SHORT { SHORT } else { SHOWN };
    let mut shown: Vec<Event> = Vec::new();
    for sentence in sentences(text).into_iter().skip_while(names_files) {
        if !shown.is_empty() {
            if length(&shown) + length(&sentence) > most {
                break;
            }
            shown.push(Event::Text(" ".into()));
        }
        shown.extend(sentence);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::book::render;
    use crate::teach::slides::blocks;
    use pulldown_cmark::{Options, Parser};

    const HANDOUT: &str = "\
# Lab 01: a counter

It counts. More is told only by the speaker, who has a long text about what counting is, how it began, what it costs today, and who pays for
it. He may also tell of the first counters, of those that forgot, and of those that two people turned at once. Nobody reads that on a wall, and
so it stands in the notes.

## First minute

Type this.

## Part A: counting (1 hour)

`src/counter.rs`. Two count at once:

```text
 ms  a  b
 1.000  o  │  a
 2.000  │  o  b
```

So one is lost.

## Questions

**1. Why?**

<details><summary>Answer</summary>

Because.
</details>
";

    #[test]
    fn handout_becomes_short_slides_with_the_whole_text_as_notes() {
        let events = Parser::new_ext(HANDOUT, Options::ENABLE_TABLES).collect();
        let slides =
            slides(blocks::read(events, &render::sections(HANDOUT)), None, &|_| Ok(String::new())).unwrap();
        let titles: Vec<(&str, &str)> = slides.iter().map(|slide| (slide.class, &*slide.title)).collect();
        let expected =
            [("title", "Lab 01: a counter"), ("", "Part A: counting (1 hour)"), ("question", "Questions")];
        assert_eq!(titles, expected);
        let on_wall = |words: &str| slides[0].body.contains(words);
        assert!(on_wall("<p>It counts. More") && !on_wall("Nobody reads"), "{slides:?}");
        assert!(slides[0].notes.contains("Nobody reads that on a wall"));
        let [_, part, question] = &slides[..] else { panic!("{slides:?}") };
        assert!(
            part.body.starts_with("<p>")
                && part.body.contains("Two count at once:</p>\n<pre class=\"figure\">"),
            "{part:?}"
        );
        assert!(part.body.ends_with("<p class=\"step\">So one is lost.</p>\n"), "{part:?}");
        assert!(
            question.body.contains("<strong>1. Why?</strong>") && question.notes.contains("Because."),
            "{question:?}"
        );
    }
}
