//! `cargo course book`: the README files of the course as one book for the browser.
//!
//! A chapter is a page. `chapters.rs` lists the chapters, `links.rs` finds the targets of their links, `render.rs` turns the Markdown into HTML, and
//! `page.rs` puts it between the side bar and the links to the neighbours. Other files that a chapter links to become pages of their own, so the book
//! can be read anywhere. It needs no server and no network.

pub mod chapters;
pub mod links;
mod page;
pub mod render;

use crate::show;
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, bail};
use links::Places;
use simnet::text;
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// The command line of `book`.
#[derive(clap::Args)]
pub struct Args {
    /// The folder to write [default: target/book]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Writes the book, and reports broken links.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let out = args.out.clone().unwrap_or_else(|| workspace.target().join("book"));
    let chapters = chapters::all(workspace)?;
    if chapters.is_empty() {
        bail!("{} has no README.md, expected the course's own", workspace.root.display());
    }
    let places = Places { root: &workspace.root, chapters: &chapters };
    let (mut findings, mut sources) = (Vec::new(), BTreeSet::new());
    for (place, chapter) in chapters.iter().enumerate() {
        let rendered = render::chapter(chapter, &places);
        files::write(&out.join(&chapter.page), page::html(&chapters, place, &rendered.html))?;
        for image in rendered.images {
            let bytes =
                fs::read(workspace.root.join(&image)).with_context(|| format!("{image} cannot be read"))?;
            files::write(&out.join(&image), bytes)?;
        }
        findings.extend(rendered.findings);
        sources.extend(rendered.sources);
    }
    for file in sources {
        let text = text::read(workspace.root.join(&file))?;
        files::write(&out.join(format!("{file}.html")), page::source(&file, &text))?;
    }
    for (name, text) in page::files(&chapters) {
        files::write(&out.join(name), text)?;
    }
    // A starter has the handouts of the course, but not all files that they link to.
    if workspace.is_starter() {
        findings.clear();
    }
    findings.iter().for_each(|finding| show::out(&format!("{finding}\n")));
    show::out(&format!(
        "{}: {}{}\n",
        workspace.shown(&out.join(&chapters[0].page)),
        show::count(chapters.len(), "chapter"),
        match findings.len() {
            0 => String::new(),
            broken => format!(", {}", show::count(broken, "broken link")),
        }
    ));
    Ok(u8::from(!findings.is_empty()))
}
