//! `cargo course check`: the course's own linter. It reports violations of the house's rules, and how to correct them.

mod bugs;
mod exam;
mod graded;
mod handout;
mod hints;
mod packages;
mod parts;
mod sheet;
mod solution;
mod sources;
mod starter;

use crate::finding::Finding;
use crate::lab::{self, Folder, Lab};
use crate::show;
use crate::workspace::Workspace;
use anyhow::{Result, bail};
use std::fs;
use std::path::Path;

/// The command line of `check`.
#[derive(clap::Args)]
pub struct Args {
    /// Also derive the starter, build it, and see that the right tests are red; this takes minutes
    #[arg(long)]
    starter: bool,
    /// Also see that each part's tests pass with its tasks and those of earlier parts, and with nothing of later ones; for these labs, or for all.
    /// This builds the labs once more
    #[arg(long, value_name = "LAB", num_args = 0..)]
    parts: Option<Vec<String>>,
    /// With it, write how long the solution takes in each test: a student's may take 20 times as long
    #[arg(long, requires = "parts")]
    times: bool,
}

/// Checks everything and prints the findings.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let folders = lab::folders(workspace)?;
    let mut findings = Vec::new();
    let mut labs = Vec::new();
    let mut questions = 0;
    packages::check(workspace, &folders, &mut findings)?;
    for folder in ["simnet", "course"] {
        sources::check(workspace, folder, &mut findings)?;
    }
    for folder in &folders {
        sources::check(workspace, &folder.name, &mut findings)?;
        handout::check(folder, &mut findings);
        let Some(lab) = load(folder, &mut findings) else { continue };
        sheet::check(&lab, &mut findings);
        graded::check(&lab, &mut findings)?;
        solution::check(&lab, &mut findings)?;
        hints::check(&lab, &mut findings)?;
        bugs::check(workspace, &lab, &mut findings)?;
        questions += exam::check(workspace, &lab, &mut findings);
        labs.push(lab);
    }
    if args.starter {
        if labs.is_empty() {
            bail!("{} has no labs to make a starter of", workspace.root.display());
        }
        starter::check(workspace, &labs, &mut findings)?;
    }
    if let Some(asked) = &args.parts {
        let asked = asked.iter().map(|lab| lab::find(workspace, lab)).collect::<Result<Vec<_>>>()?;
        parts::check(workspace, if asked.is_empty() { &labs } else { &asked }, args.times, &mut findings)?;
    }
    findings.sort();
    findings.dedup();
    let mut page: String = findings.iter().map(|finding| format!("{finding}\n")).collect();
    page.push_str(&bugs::caught_late(&labs));
    let questions = if questions == 0 { String::new() } else { format!(", {questions} exam questions") };
    page.push_str(&format!(
        "checked {} with {} and {}{questions}{}: {}\n",
        show::count(folders.len(), "lab", "labs"),
        show::count(labs.iter().map(|lab| lab.tests().count()).sum(), "graded test", "graded tests"),
        show::count(bugs::count(&labs)?, "wrong solution", "wrong solutions"),
        if args.starter { ", and the starter" } else { "" },
        match findings.len() {
            0 => "nothing found".to_owned(),
            n => show::count(n, "finding", "findings"),
        }
    ));
    show::out(&page);
    Ok(u8::from(!findings.is_empty()))
}

/// A lab whose sheet can be read.
fn load(folder: &Folder, findings: &mut Vec<Finding>) -> Option<Lab> {
    let file = format!("{}/lab.toml", folder.name);
    if !folder.path.join("lab.toml").exists() {
        findings.push(Finding::new(
            file,
            1,
            "no such file",
            "the lab's sheet: number, topic, title, parts, graded tests",
            "write it as course/README.md, \"lab.toml\", says",
        ));
        return None;
    }
    match Lab::load(folder.clone()) {
        Ok(lab) => Some(lab),
        Err(error) => {
            findings.push(unread(&file, &format!("{:#}", error.root_cause()), "lab.toml"));
            None
        }
    }
}

/// The toml crate's error for a file, with the section of course/README.md that documents its keys.
fn unread(file: &str, whole: &str, section: &str) -> Finding {
    unread_in(file, whole, &format!("course/README.md, \"{section}\""))
}

/// The same, with the place of the documentation.
fn unread_in(file: &str, whole: &str, documented: &str) -> Finding {
    // It begins with "TOML parse error at line 5, column 1".
    let line = whole
        .split_once("at line ")
        .and_then(|(_, rest)| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok())
        .unwrap_or(1);
    let shown = whole.split("\nnext:").next().unwrap_or(whole);
    let expected = format!("the keys of {documented}");
    Finding::new(file, line, shown, expected, "correct the line; then: cargo course check")
}

/// The text of a file of a lab; `None` when there is none, which another rule reports.
fn text(path: &Path) -> Option<String> {
    fs::read_to_string(path).ok()
}
