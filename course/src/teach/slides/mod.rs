//! `cargo course slides`: a lecture about a lab, made of its handout. There is no second text to keep.
//!
//! `blocks.rs` takes the handout apart, `deck.rs` makes slides of it, `figures.rs` the drawn runs that go on step by step. The result is one file that
//! any browser shows without a network.

mod blocks;
mod deck;
mod figures;

use crate::book::chapters;
use crate::book::links::Places;
use crate::book::render;
use crate::lab::Lab;
use crate::markup::escaped;
use crate::teach::{named_labs, pictures};
use crate::workspace::{Workspace, files};
use crate::{picture, show};
use anyhow::{Context, Result};
use deck::Slide;
use simnet::page::Explained;
use simnet::text;
use std::path::PathBuf;

/// The command line of `slides`.
#[derive(clap::Args)]
pub struct Args {
    /// The labs: `7`, `07-paxos` or `paxos` [default: all]
    #[arg(value_name = "LAB")]
    labs: Vec<String>,
    /// The folder to write [default: target/slides]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also make the page of the drawn run, with what each node knows at each step; this builds the lab's program
    #[arg(long)]
    explore: bool,
}

const STYLE: &str = include_str!("slides.css");
const SCRIPT: &str = include_str!("slides.js");

/// Writes the slides of each lab.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let out = args.out.clone().unwrap_or_else(|| workspace.target().join("slides"));
    let labs = named_labs(workspace, &args.labs, |lab| lab.folder.path.join("README.md").is_file())?;
    let chapters = chapters::all(workspace)?;
    let places = Places { root: &workspace.root, chapters: &chapters };
    let read = |file: &str| Ok(text::read(workspace.root.join(file))?);
    for lab in &labs {
        let file = lab.file("README.md");
        let chapter = chapters.iter().find(|chapter| chapter.file == file);
        let chapter = chapter.with_context(|| format!("{file} is not there, and slides are made of it"))?;
        let named = lab.sheet.picture.as_ref().filter(|_| args.explore);
        let page = named.map(|experiment| explored(workspace, lab, experiment, &out)).transpose()?;
        let (events, _) = render::events(chapter, &places);
        let slides = deck::slides(blocks::read(events, &chapter.sections), page.as_deref(), &read)?;
        let path = out.join(format!("{}.html", lab.folder.name));
        files::write(&path, html(chapter.title(), &slides))?;
        show::out(&format!("{}: {}\n", workspace.shown(&path), show::count(slides.len(), "slide")));
    }
    show::out(
        "next: open it in a browser; → goes on, n shows the notes, s opens them in a window of their own\n",
    );
    Ok(0)
}

/// Writes the page of the run that the handout shows, and returns its name.
fn explored(workspace: &Workspace, lab: &Lab, experiment: &str, out: &std::path::Path) -> Result<String> {
    let (trace, _) = pictures::recorded(workspace, lab)?;
    let name = format!("{}-run.html", lab.folder.name);
    let replay = format!("cargo course run {} --experiment {}", lab.short(), lab.file(experiment));
    picture::write_page(&Explained::of(&trace).replayed_by(&replay), &out.join(&name))?;
    Ok(name)
}

/// The whole file.
fn html(title: &str, slides: &[Slide]) -> String {
    let all: String = slides.iter().map(Slide::html).collect();
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<title>{}</title>\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n<meta name=\"color-scheme\" content=\"light dark\">\n\
         <style>\n{STYLE}</style>\n</head>\n<body>\n<main>\n{all}</main>\n<script>\n{SCRIPT}</script>\n</body>\n</html>\n",
        escaped(title)
    )
}
