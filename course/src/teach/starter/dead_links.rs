//! Removes the Markdown links that would be broken in a starter, such as links to labs that it omits.

use crate::book::render;
use crate::tree::{File, Tree, resolve};
use course_run::lab::Folder;
use course_run::workspace::{Workspace, files};
use pulldown_cmark::{Event, LinkType, Options, Parser, Tag};
use simnet::text::warn;
use std::ops::Range;
use std::path::Path;

/// What the course's own labs link to, although a starter may lack it. They also link to other labs.
const OPTIONAL_TARGETS: [&str; 5] = ["UPGRADING.md", "capstone", "docker", "interop", "simnet"];

/// Replaces each link to a file or heading that `tree` lacks with the text of the link.
///
/// The framework's pages stay as they are, because its crates include them, so that a change would cause a rebuild.
pub fn remove(tree: &mut Tree) {
    let mut pages = Tree::new();
    for (path, file) in tree.iter() {
        if path.ends_with(".md")
            && !path.starts_with("simnet/")
            && let Some(text) = file.text()
        {
            let unlinked = unlink(text, |target| is_dead(tree, path, target));
            pages.insert(path.clone(), File::from(unlinked));
        }
    }
    tree.extend(pages);
}

/// Warns about each file, such as a syllabus, to which a lab's page links in the course, but which `starter` lacks.
pub fn name_unexpected(workspace: &Workspace, starter: &Tree) {
    for page in starter.keys().filter(|path| is_in_lab(path) && path.ends_with(".md")) {
        let text = files::read(&workspace.root.join(page)).unwrap_or_default();
        for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
            let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = event else {
                continue;
            };
            let Some(path) = resolve(page, dest_url.split('#').next().unwrap_or_default()) else { continue };
            let is_optional = is_in_lab(&path)
                || OPTIONAL_TARGETS.iter().any(|target| Path::new(&path).starts_with(target));
            if !is_optional && !starter.contains_key(&path) && workspace.root.join(&path).is_file() {
                warn(format_args!(
                    "warning: {page} links to {path}, which starters omit, so students get no link; next: move the file into the lab, or see docs/teaching/adapting.md"
                ));
            }
        }
    }
}

fn is_in_lab(path: &str) -> bool {
    path.split_once('/').is_some_and(|(folder, _)| Folder::read(Path::new(folder)).is_some())
}

/// Whether a link from `page` to `target` is broken. URLs are never considered broken.
fn is_dead(tree: &Tree, page: &str, target: &str) -> bool {
    let (relative, anchor) = target.split_once('#').unwrap_or((target, ""));
    if relative.contains(':') || relative.is_empty() {
        return false;
    }
    let Some(path) = resolve(page, relative) else { return true };
    match tree.get(&path) {
        Some(file) if path.ends_with(".md") && !anchor.is_empty() => {
            render::anchors(file.text().unwrap_or_default()).iter().all(|id| id != anchor)
        }
        Some(_) => false,
        None => !path.is_empty() && !tree.keys().any(|file| file.starts_with(&format!("{path}/"))),
    }
}

/// Removes the markup of the links and images whose target `is_dead`, and keeps their text.
fn unlink(page: &str, is_dead: impl Fn(&str) -> bool) -> String {
    let mut markup: Vec<Range<usize>> = Vec::new();
    for (event, range) in Parser::new_ext(page, Options::ENABLE_TABLES).into_offset_iter() {
        let (opening, link_type, target) = match event {
            Event::Start(Tag::Link { link_type, dest_url, .. }) => ("[", link_type, dest_url),
            Event::Start(Tag::Image { link_type, dest_url, .. }) => ("![", link_type, dest_url),
            _ => continue,
        };
        let closing = match link_type {
            LinkType::Inline => "](",
            LinkType::Reference => "][",
            LinkType::Shortcut => "]",
            _ => continue,
        };
        if is_dead(&target)
            && let Some(text_end) = page[range.clone()].rfind(closing)
        {
            markup.push(range.start..range.start + opening.len());
            markup.push(range.start + text_end..range.end);
        }
    }
    // Delete from the end, so that the remaining offsets stay valid.
    markup.sort_by_key(|range| range.start);
    let mut page = page.to_owned();
    for range in markup.into_iter().rev() {
        page.replace_range(range, "");
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `page` as it would appear at `docs/page.md` in a small starter.
    fn cleaned(page: &str) -> String {
        let files = [("docs/page.md", page), ("README.md", "# Labs\n"), ("simnet/src/node.rs", "")];
        let mut tree: Tree = files.map(|(path, text)| (path.to_owned(), text.to_owned().into())).into();
        remove(&mut tree);
        tree["docs/page.md"].text().unwrap().to_owned()
    }

    #[test]
    fn links_to_missing_files_and_headings_become_plain_text() {
        for (page, expected) in [
            ("See [`[links]` of lab 07](../07-paxos/README.md#a).", "See `[links]` of lab 07."),
            ("[grading](teaching.md), [limits](../README.md#limits)", "grading, limits"),
            ("[![plot](../peers/plot.svg)](../../outside)", "plot"),
            ("[text][id]\n\n[id]: teaching.md\n", "text\n\n[id]: teaching.md\n"),
        ] {
            assert_eq!(cleaned(page), expected);
        }
    }

    #[test]
    fn working_links_and_code_are_unchanged() {
        let page = "[a](../simnet/src/node.rs#L3) [b](../simnet/) [c](../README.md#labs) [d](#top) \
                    [e](https://example.org/x) `[f](missing.md)`";
        assert_eq!(cleaned(page), page);
    }
}
