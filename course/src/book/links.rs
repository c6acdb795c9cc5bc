//! The targets of a chapter's links: another page, a file of the course, or none.

use super::chapters::Chapter;
use simnet::nearest;
use std::path::{Component, Path};

/// The possible targets of links.
pub struct Places<'a> {
    /// The workspace.
    pub root: &'a Path,
    /// Its chapters.
    pub chapters: &'a [Chapter],
}

/// The target of a link.
#[derive(Debug, PartialEq, Eq)]
pub enum Target {
    /// An address for the page.
    Address(String),
    /// A file or a folder of the course that is no chapter, from the workspace's root.
    File(String),
    /// None; the text describes the expected target.
    Broken(String),
}

impl Places<'_> {
    /// The target of `link` in this chapter.
    pub fn find(&self, chapter: &Chapter, link: &str) -> Target {
        let is_elsewhere = link.split_once(':').is_some_and(|(scheme, _)| {
            !scheme.is_empty() && scheme.chars().all(|letter| letter.is_ascii_alphanumeric())
        });
        if is_elsewhere {
            return Target::Address(link.to_owned());
        }
        let (path, section) = link.split_once('#').unwrap_or((link, ""));
        let Some(file) = self.file(chapter, path) else {
            return Target::Broken(format!("a file that is there, from {}", folder(&chapter.file)));
        };
        // A link to a folder shows its README on GitHub.
        let readme = format!("{file}/README.md");
        let Some(to) = self.chapters.iter().find(|to| to.file == file || to.file == readme) else {
            return Target::File(file);
        };
        if section.is_empty() {
            return Target::Address(to.page.clone());
        }
        let ids = || to.sections.iter().map(|section| section.id.as_str());
        if !ids().any(|id| id == section) {
            return Target::Broken(format!("a heading of {}{}", to.file, nearest::hint(section, ids())));
        }
        let page = if to.page == chapter.page { "" } else { &to.page };
        Target::Address(format!("{page}#{section}"))
    }

    /// The file of a path in a chapter, from the workspace's root; none when there is no such file.
    fn file(&self, chapter: &Chapter, path: &str) -> Option<String> {
        if path.is_empty() {
            return Some(chapter.file.clone());
        }
        let mut parts: Vec<String> = Vec::new();
        for part in Path::new(folder(&chapter.file)).join(path).components() {
            match part {
                Component::Normal(part) => parts.push(part.to_str()?.to_owned()),
                Component::ParentDir => drop(parts.pop()?),
                Component::CurDir => {}
                Component::RootDir | Component::Prefix(_) => return None,
            }
        }
        let file = parts.join("/");
        self.root.join(&file).exists().then_some(file)
    }
}

/// The folder of a file, `.` for the root.
fn folder(file: &str) -> &str {
    file.rsplit_once('/').map_or(".", |(folder, _)| folder)
}
