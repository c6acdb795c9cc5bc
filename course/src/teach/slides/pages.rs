//! Joins the pages of a handout into the blocks of a one-page handout, in which each page is a `##` section.

use super::blocks::{Block, plain_text};
use super::deck::starts_with_any;
use pulldown_cmark::Event;

/// The heading prefixes of the sections on the background page that are not part of the background itself.
const SEPARATE_SECTIONS: [&str; 5] =
    ["the code and the tests", "how to design", "how the tests", "invariants", "predict"];

/// Joins the blocks of the pages. The first page is the README.
pub fn join<'a>(pages: impl IntoIterator<Item = Vec<Block<'a>>>) -> Vec<Block<'a>> {
    let mut pages = pages.into_iter();
    let mut blocks = pages.next().unwrap_or_default();
    blocks.retain(|block| !matches!(block, Block::Text(text) if is_only_anchors(text)));
    for mut page in pages {
        remove_file_lists(&mut page);
        lower_headings(&mut page);
        blocks.extend(page);
    }
    blocks
}

fn is_only_anchors(text: &[Event<'_>]) -> bool {
    matches!(text.first(), Some(Event::Html(_))) && plain_text(text).trim().is_empty()
}

/// Removes the files to edit and to read, each of which is a paragraph that a list may follow.
fn remove_file_lists(page: &mut Vec<Block<'_>>) {
    let mut follows_label = false;
    page.retain(|block| {
        let is_list_of_files = follows_label && matches!(block, Block::List(..));
        follows_label =
            matches!(block, Block::Text(text) if starts_with_any(&plain_text(text), &["edit:", "read:"]));
        !follows_label && !is_list_of_files
    });
}

/// Turns the page's title into a section, and its sections into subsections unless they stand on their own.
fn lower_headings(page: &mut [Block<'_>]) {
    let mut page_title = String::new();
    for block in page {
        let Block::Heading { level, title } = block else { continue };
        if *level == 1 {
            page_title = title.to_lowercase();
        }
        let is_separate = is_separate_section(&page_title, title);
        if *level != 2 || !is_separate {
            *level += 1;
        }
    }
}

/// Returns whether the section `title` stands on its own, as all sections of the closing page do. `page_title` is
/// in lowercase.
fn is_separate_section(page_title: &str, title: &str) -> bool {
    if page_title.starts_with("background") {
        return starts_with_any(title, &SEPARATE_SECTIONS);
    }
    page_title.contains("questions") && !page_title.starts_with("part ")
}
