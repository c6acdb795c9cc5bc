//! Distributes the content of one section over slides.
//!
//! Filling each slide in turn would leave nearly empty slides at the end of every topic. Instead, as in
//! TeX's line breaking, every possible slide and break has a penalty, and dynamic programming finds the
//! breaks with the lowest total.

use std::ops::Range;

/// The height of a slide's body, in CSS pixels. `slides.js` shrinks the text of a slide that overflows
/// anyway.
pub const BODY_HEIGHT: usize = 550;
/// The maximum number of words on a slide, unless a single item has more.
pub const MAX_WORDS: usize = 90;
/// A slide without a figure is penalized for having fewer words than this.
const SPARSE_WORDS: usize = 32;
/// A slide is penalized for having more words than this.
const DENSE_WORDS: usize = 60;
/// The penalty for every slide, which keeps the deck short.
const SLIDE_PENALTY: usize = 10;
/// The penalty for a heading in the middle of a slide.
const INNER_HEADING_PENALTY: usize = 40;

/// The smallest unit of content, which is never split across slides.
#[derive(Clone, Debug)]
pub struct Item {
    /// How the item is displayed.
    pub kind: Kind,
    /// The content, as HTML. For a heading, it is plain text.
    pub html: String,
    /// The estimated height, in CSS pixels.
    pub height: usize,
    /// The number of words of prose. The labels of a figure do not count.
    pub words: usize,
    /// How strongly the item should stay on the same slide as the previous one.
    pub bond: Bond,
    /// The speaker notes that accompany the item, as HTML.
    pub notes: String,
}

/// How an [`Item`] is displayed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The heading of a subsection.
    Heading,
    /// A sentence of a paragraph.
    Sentence,
    /// A list item, with its number if the list is ordered.
    ListItem(Option<u64>),
    /// A table row, with the HTML of the table's header, which every slide of the table repeats.
    Row(String),
    /// A command whose output or explanation follows.
    Command,
    /// A diagram, an image or a code listing. A slide has at most one.
    Figure,
}

/// How closely an item belongs to the previous one. The value is the penalty for a break between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bond {
    /// The item starts a new block.
    None = 0,
    /// The item continues a paragraph, or is the list or table that follows one.
    Continues = 6,
    /// The item continues a list or a table, which is easier to read on one slide.
    Sibling = 30,
    /// The previous item introduces this one, as a caption introduces a figure.
    Introduced = 60,
    /// The item is a sentence that makes no sense without the previous item, such as one that starts with "It".
    Dependent = 200,
}

/// One way to distribute items over slides. Layouts are ordered by their penalty first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Layout {
    total_penalty: usize,
    /// The index of the first item on the last slide.
    last_slide_start: usize,
}

/// Returns the items of each slide, as consecutive ranges that cover `items`.
pub fn paginate(items: &[Item]) -> Vec<Range<usize>> {
    // `best[end]` is the layout of `items[..end]` with the lowest penalty.
    let mut best = vec![Layout { total_penalty: 0, last_slide_start: 0 }];
    for end in 1..=items.len() {
        let mut candidates = Vec::new();
        for start in (0..end).rev() {
            let Some(slide_penalty) = penalty(&items[start..end]) else { break };
            let total_penalty = best[start].total_penalty + slide_penalty;
            candidates.push(Layout { total_penalty, last_slide_start: start });
        }
        best.push(candidates.into_iter().min().expect("a single item always fits on a slide"));
    }

    let mut slides = Vec::new();
    let mut end = items.len();
    while end > 0 {
        let start = best[end].last_slide_start;
        slides.push(start..end);
        end = start;
    }
    slides.reverse();
    slides
}

/// Returns the penalty for a slide with these items, or `None` if they do not fit.
fn penalty(items: &[Item]) -> Option<usize> {
    let first = items.first()?;
    let last = items.last()?;
    // A heading at the top becomes the slide's title, and takes no space in the body.
    let body = if first.kind == Kind::Heading { &items[1..] } else { items };
    let count = |kind: Kind| body.iter().filter(|item| item.kind == kind).count();
    let words: usize = body.iter().map(|item| item.words).sum();
    let height: usize = body.iter().map(|item| item.height).sum();
    let figures = count(Kind::Figure);
    if body.len() > 1 && (words > MAX_WORDS || height > BODY_HEIGHT || figures > 1) {
        return None;
    }

    let missing_words = if figures == 0 { SPARSE_WORDS.saturating_sub(words) } else { 0 };
    let stranded_heading = if last.kind == Kind::Heading { 10_000 } else { 0 };
    Some(
        SLIDE_PENALTY
            + first.bond as usize
            + missing_words.pow(2) / 4
            + words.saturating_sub(DENSE_WORDS).pow(2) / 40
            + count(Kind::Heading) * INNER_HEADING_PENALTY
            + stranded_heading,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(kind: Kind, words: usize, height: usize, bond: Bond) -> Item {
        Item { kind, html: String::new(), height, words, bond, notes: String::new() }
    }

    fn sentence(words: usize) -> Item {
        item(Kind::Sentence, words, 50, Bond::Continues)
    }

    #[test]
    fn text_is_balanced_instead_of_leaving_a_nearly_empty_slide() {
        assert_eq!(paginate(&[22, 22, 22, 22, 5].map(sentence)), [0..2, 2..5]);
    }

    #[test]
    fn a_caption_stays_with_its_figure() {
        let figure = item(Kind::Figure, 0, 480, Bond::Introduced);
        assert_eq!(paginate(&[sentence(20), sentence(20), sentence(10), figure]), [0..2, 2..4]);
    }

    #[test]
    fn a_heading_stays_with_an_item_that_is_too_large_for_any_slide() {
        let heading = item(Kind::Heading, 0, 50, Bond::None);
        assert_eq!(paginate(&[sentence(40), heading, sentence(200), sentence(40)]), [0..1, 1..3, 3..4]);
    }
}
