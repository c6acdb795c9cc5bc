//! `cargo course book`: renders the handouts and reference pages as a static HTML book.
//!
//! Each chapter becomes one page. `chapters.rs` lists the chapters, `links.rs` resolves their links,
//! `render.rs` converts Markdown to HTML, and `page.rs` adds the sidebar and navigation. Linked source files
//! and traces also become pages, and images are copied, so the book is self-contained and needs no server or network.
//!
//! The book is meant for students, unless `--solutions` is given. `audience.rs` decides which files they may
//! read, and those are shown as a starter has them.

pub mod audience;
pub mod chapters;
mod highlight;
pub mod links;
mod page;
pub mod recorded_run;
pub mod render;
mod solved_parts;

use crate::finding::Finding;
use anyhow::{Context, Result, bail};
use audience::{Audience, StarterRules};
use chapters::Chapter;
use course_run::show;
use course_run::workspace::{Workspace, files};
use links::LinkResolver;
use recorded_run::Introduction;
use render::Layout;
use simnet::text;
use simnet::trace::Trace;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The arguments of `book`.
#[derive(clap::Args)]
pub struct Args {
    /// The output directory [default: target/book]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Add the instructors' pages, and show linked files with their solutions; do not publish such a book
    #[arg(long)]
    solutions: bool,
}

/// Writes the book and reports broken links. Returns exit status 1 if there are any.
pub fn run(args: &Args, workspace: &Workspace, rules: StarterRules) -> Result<u8> {
    let out = args.out.clone().unwrap_or_else(|| workspace.target().join("book"));
    let audience = if args.solutions { Audience::Instructors } else { Audience::Students(rules) };
    let chapters = chapters::all(workspace)?;
    let mut readable: BTreeSet<String> = chapters.iter().map(|chapter| chapter.file.clone()).collect();
    readable.retain(|file| audience.may_read(file));
    if !args.solutions && !workspace.is_starter() {
        (rules.refuse_stray_solutions)(workspace)?;
        (rules.omit_ignored)(workspace, &mut readable)?;
    }
    let published: Vec<&Chapter> =
        chapters.iter().filter(|chapter| readable.contains(&chapter.file)).collect();
    if published.is_empty() {
        bail!("{} has no README.md to build the book from", workspace.root.display());
    }

    write(&published, &LinkResolver { root: &workspace.root, chapters: &chapters, audience }, &out)?;

    // A starter omits some of the files that the handouts link to, so broken links are expected there.
    let findings =
        if workspace.is_starter() { Vec::new() } else { broken_links(&workspace.root, &chapters, audience) };
    for finding in &findings {
        show::out(&format!("{finding}\n"));
    }

    let mut summary = show::count(published.len(), "chapter");
    if args.solutions {
        summary.push_str(", with the reference solutions and the instructors' pages");
    }
    if !findings.is_empty() {
        summary.push_str(&format!(", {}", show::count(findings.len(), "broken link")));
    }
    show::out(&format!("{}: {summary}\n", workspace.shown(&out.join(&published[0].page))));
    Ok(u8::from(!findings.is_empty()))
}

/// Removes the pages of an earlier build, which may have had solutions or the instructors' pages.
fn remove_old_pages(out: &Path) -> Result<()> {
    if !out.is_dir() {
        return Ok(());
    }
    for file in files::list_recursive(out)? {
        let path = out.join(&file);
        if file.ends_with(".html") && files::read(&path).is_ok_and(|html| page::is_generated(&html)) {
            fs::remove_file(&path).with_context(|| format!("could not remove {}", path.display()))?;
        }
    }
    Ok(())
}

/// Replaces the book in `out` with the chapters, and the images and the files that they refer to. It changes nothing if
/// one of those must not be published.
fn write(chapters: &[&Chapter], resolver: &LinkResolver<'_>, out: &Path) -> Result<()> {
    let mut images = BTreeSet::new();
    // Each linked file, with the first chapter that links to it.
    let mut sources = BTreeMap::new();
    let mut pages = Vec::new();
    for (position, chapter) in chapters.iter().enumerate() {
        let rendered = render::chapter(chapter, resolver, Layout::Pages);
        pages.push(page::chapter(chapters, position, &rendered.html));
        images.extend(rendered.images);
        for file in rendered.sources {
            sources.entry(file).or_insert(*chapter);
        }
    }

    let workspace = Workspace::at(resolver.root)?;
    if let Audience::Students(rules) = resolver.audience
        && !workspace.is_starter()
    {
        (rules.omit_ignored)(&workspace, &mut images)?;
        let mut kept = sources.keys().cloned().collect();
        (rules.omit_ignored)(&workspace, &mut kept)?;
        sources.retain(|file, _| kept.contains(file));
    }

    remove_old_pages(out)?;
    for (chapter, html) in chapters.iter().zip(pages) {
        files::write(&out.join(&chapter.page), html)?;
    }
    let whole_book =
        page::whole_book(chapters, |chapter| render::chapter(chapter, resolver, Layout::WholeBook).html);
    files::write(&out.join(page::WHOLE_BOOK), whole_book)?;
    for image in images {
        let bytes =
            fs::read(resolver.root.join(&image)).with_context(|| format!("could not read {image}"))?;
        files::write(&out.join(resolver.path_in_book(&image)), bytes)?;
    }
    for (file, linking) in sources {
        let mut text = text::read(resolver.root.join(&file))?;
        if let Audience::Students(rules) = resolver.audience {
            text = (rules.without_solutions)(&file, text)?;
        }
        let path = resolver.path_in_book(&file);
        let html = match Trace::read(text.as_bytes()) {
            Ok(trace) => Introduction::in_book(chapters, linking, &file, &path).page(&trace, None),
            Err(_) => page::source(&file, &path, &text),
        };
        files::write(&out.join(format!("{path}.html")), html)?;
    }
    for (name, text) in page::files(chapters) {
        files::write(&out.join(name), text)?;
    }
    Ok(())
}

/// Checks the links of all chapters, including those that `audience` may not read.
fn broken_links(root: &Path, chapters: &[Chapter], audience: Audience) -> Vec<Finding> {
    let mut findings = Vec::new();
    for chapter in chapters {
        let audience = if audience.may_read(&chapter.file) { audience } else { Audience::Instructors };
        let resolver = LinkResolver { root, chapters, audience };
        let (_, rendered) = render::events(chapter, &resolver, Layout::Pages);
        findings.extend(rendered.findings);
    }
    findings
}
