//! The chapters of the book: their files, in order, and their sections.

use super::render;
use crate::lab;
use crate::workspace::Workspace;
use anyhow::Result;
use simnet::text;

/// A chapter: a file of the course, and a page of the book.
#[derive(Debug, Default)]
pub struct Chapter {
    /// The file, from the workspace's root: `07-paxos/README.md`.
    pub file: String,
    /// The page: `07-paxos.html`.
    pub page: String,
    /// The words above the chapter in the side bar, where a group begins.
    pub group: Option<&'static str>,
    /// Whether it belongs to the chapter before it.
    pub is_appendix: bool,
    /// Its Markdown.
    pub text: String,
    /// Its sections, of which the first has its title.
    pub sections: Vec<Section>,
}

/// A heading and the text below it, up to the next heading.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Section {
    /// 1 for `#`, 2 for `##`.
    pub level: usize,
    /// The anchor of links to it; as on GitHub.
    pub id: String,
    /// The heading without markup.
    pub title: String,
    /// The words below it, for the search.
    pub words: String,
}

impl Chapter {
    /// A chapter with this text, without a place in a book.
    pub fn new(file: &str, text: String) -> Self {
        Chapter { file: file.to_owned(), sections: render::sections(&text), text, ..Chapter::default() }
    }

    /// Its title.
    pub fn title(&self) -> &str {
        self.sections.first().map_or(&self.file, |section| &section.title)
    }
}

/// The files after the labs; a starter lacks some of them.
const REFERENCE: [&str; 7] = [
    "course/README.md",
    "course/TEACHING.md",
    "docker/README.md",
    "mininet/README.md",
    "peers/README.md",
    "INSTRUCTORS.md",
    "AUTHORING.md",
];

/// All existing chapters.
pub fn all(workspace: &Workspace) -> Result<Vec<Chapter>> {
    let mut chapters: Vec<Chapter> = Vec::new();
    let mut add =
        |file: &str, page: String, group: Option<&'static str>, is_appendix: bool| -> Result<bool> {
            let path = workspace.root.join(file);
            if !path.is_file() {
                return Ok(false);
            }
            chapters.push(Chapter { page, group, is_appendix, ..Chapter::new(file, text::read(&path)?) });
            Ok(true)
        };
    add("README.md", "index.html".to_owned(), None, false)?;
    let mut group = Some("Labs");
    for folder in lab::folders(workspace)? {
        let name = &folder.name;
        if add(&format!("{name}/README.md"), format!("{name}.html"), group, false)? {
            group = None;
        }
        // Reference material, which is not read in one go.
        add(&format!("{name}/APPENDIX.md"), format!("{name}-appendix.html"), None, true)?;
    }
    group = Some("Reference");
    for file in REFERENCE {
        let name = file.trim_end_matches(".md").trim_end_matches("/README").to_lowercase();
        if add(file, format!("{name}.html"), group, false)? {
            group = None;
        }
    }
    Ok(chapters)
}
