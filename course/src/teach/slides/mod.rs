//! `cargo course slides`: generates lecture slides from a lab's handout, so that there is no second text to
//! maintain.
//!
//! `blocks` splits each page of the handout, `pages` joins the pages, `deck` selects the content, `layout` chooses
//! the slide breaks, `slide` renders a slide, and `figures` animates the diagrams. The result is a single HTML file
//! that works offline.

mod blocks;
mod deck;
mod figures;
mod layout;
mod pages;
mod slide;

use crate::book::audience::Audience;
use crate::book::chapters;
use crate::book::links::LinkResolver;
use crate::book::recorded_run::Introduction;
use crate::book::render::{self, Layout};
use crate::teach::{pictures, selections};
use anyhow::{Context, Result};
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::{Workspace, files};
use simnet::page::escape_html;
use simnet::text;
use slide::Slide;
use std::path::PathBuf;

/// Arguments of `cargo course slides`.
#[derive(clap::Args)]
pub struct Args {
    /// The labs (`7`, `07-paxos` or `paxos`), or some of their parts (`07:a-c`) [default: all]
    #[arg(value_name = "LAB[:PARTS]")]
    labs: Vec<String>,
    /// The output directory [default: target/slides]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also generate an interactive viewer for the handout's run, with each node's state at each step (builds
    /// the lab)
    #[arg(long)]
    explore: bool,
}

const STYLE: &str = include_str!("slides.css");
const SCRIPT: &str = include_str!("slides.js");

/// Writes one HTML file of slides for each selected lab.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let out = args.out.clone().unwrap_or_else(|| workspace.target().join("slides"));
    let selections = selections(workspace, &args.labs, |lab| lab.folder.path.join("README.md").is_file())?;
    let chapters = chapters::all(workspace)?;
    let links = LinkResolver { root: &workspace.root, chapters: &chapters, audience: Audience::Instructors };
    let read = |file: &str| Ok(text::read(workspace.root.join(file))?);
    for selection in &selections {
        let lab = &selection.lab;
        let mut handout = Vec::new();
        for page in lab.pages() {
            let file = lab.file(&page);
            let chapter = chapters.iter().find(|chapter| chapter.file == file);
            handout.push(
                chapter
                    .with_context(|| format!("{file} is missing, and the slides are generated from it"))?,
            );
        }

        let page = match &lab.sheet.picture {
            Some(experiment) if args.explore => Some(write_trace_viewer(workspace, lab, experiment, &out)?),
            _ => None,
        };

        let blocks = handout.iter().map(|chapter| {
            let (events, _) = render::events(chapter, &links, Layout::Standalone);
            blocks::read(events, &chapter.sections)
        });
        let blocks = deck::selected(pages::join(blocks), selection);
        let slides = deck::slides(blocks, page.as_deref(), &read)?;
        let path = out.join(format!("{}.html", selection.file_stem()));
        files::write(&path, html(handout[0].title(), &slides))?;
        show::out(&format!("{}: {}\n", workspace.shown(&path), show::count(slides.len(), "slide")));
    }
    show::out(
        "next: open the file in a browser; press → to advance, n to show the notes, s to open them in a separate window\n",
    );
    Ok(0)
}

/// Writes the interactive viewer for the run that the handout shows, and returns its file name.
fn write_trace_viewer(
    workspace: &Workspace,
    lab: &Lab,
    experiment: &str,
    out: &std::path::Path,
) -> Result<String> {
    let (trace, _) = pictures::recorded(workspace, lab)?;
    let name = format!("{}-run.html", lab.folder.name);
    let replay = format!("cargo course run {} --experiment {}", lab.short(), lab.file(experiment));
    files::write(&out.join(&name), Introduction::of_lab(lab).page(&trace, Some(&replay)))?;
    Ok(name)
}

/// Returns the complete HTML document, with its styles and script inlined.
fn html(title: &str, slides: &[Slide]) -> String {
    let all: String = slides.iter().map(Slide::html).collect();
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<title>{}</title>\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n<meta name=\"color-scheme\" content=\"light dark\">\n\
         <style>\n{STYLE}</style>\n</head>\n<body>\n<main>\n{all}</main>\n<script>\n{SCRIPT}</script>\n</body>\n</html>\n",
        escape_html(title)
    )
}
