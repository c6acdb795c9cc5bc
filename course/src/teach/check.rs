//! `cargo course check`: the course's own linter. It reports violations of the house's rules, and how to correct them.

mod bugs;
mod exam;
mod graded;
mod handout;
mod hints;
mod ladder;
mod packages;
mod parts;
mod sheet;
mod solution;
mod sources;
mod starter;

use crate::finding::Finding;
use crate::lab::{self, Folder, Lab};
use crate::show;
use crate::teach::manifest::line_of;
use crate::workspace::Workspace;
use anyhow::{Result, bail};
use std::fs;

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

/// The course under inspection, and the findings so far.
struct Linter<'a> {
    workspace: &'a Workspace,
    findings: Vec<Finding>,
}

/// A file under inspection.
struct Checked<'a> {
    /// Its path from the workspace's root.
    name: String,
    /// Its text; empty when there is no such file, which another rule reports.
    text: String,
    findings: &'a mut Vec<Finding>,
}

impl Linter<'_> {
    /// The file with this path from the workspace's root.
    fn file(&mut self, name: impl Into<String>) -> Checked<'_> {
        let name = name.into();
        let text =
            String::from_utf8_lossy(&fs::read(self.workspace.root.join(&name)).unwrap_or_default()).into();
        Checked { name, text, findings: &mut self.findings }
    }
}

impl Checked<'_> {
    /// Adds a finding about a line.
    fn at_line(&mut self, line: usize, read: &str, expected: &str, next: &str) {
        self.findings.push(Finding::new(&self.name, line, read, expected, next));
    }

    /// Adds a finding about the line that sets or names `key`.
    fn at(&mut self, key: &str, read: &str, expected: &str, next: &str) {
        self.at_line(line_of(&self.text, key), read, expected, next);
    }

    /// The first such line, from 1; 1 when there is none.
    fn line(&self, is_it: impl FnMut(&str) -> bool) -> usize {
        self.text.lines().position(is_it).map_or(1, |at| at + 1)
    }

    /// Adds the toml crate's error for the file, with the place that documents its keys.
    fn unread(&mut self, error: &str, documented: &str) {
        // It begins with "TOML parse error at line 5, column 1".
        let line = error.split_once("at line ").and_then(|(_, rest)| rest.split(',').next()?.parse().ok());
        let read = error.split("\nnext:").next().unwrap_or(error);
        let expected = format!("the keys of {documented}");
        self.at_line(line.unwrap_or(1), read, &expected, "correct the line; then: cargo course check");
    }
}

/// Checks everything and prints the findings.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let folders = lab::folders(workspace)?;
    let mut linter = Linter { workspace, findings: Vec::new() };
    let mut labs = Vec::new();
    let mut questions = 0;
    packages::check(&mut linter, &folders)?;
    for folder in ["simnet", "course"] {
        sources::check(&mut linter, folder)?;
    }
    for folder in &folders {
        sources::check(&mut linter, &folder.name)?;
        handout::check(&mut linter, folder)?;
        let Some(lab) = load(&mut linter, folder) else { continue };
        sheet::check(&mut linter, &lab);
        ladder::check(&mut linter, &lab);
        graded::check(&mut linter, &lab)?;
        solution::check(&mut linter, &lab)?;
        hints::check(&mut linter, &lab)?;
        bugs::check(&mut linter, &lab)?;
        questions += exam::check(&mut linter, &lab);
        labs.push(lab);
    }
    if args.starter {
        if labs.is_empty() {
            bail!("{} has no labs to make a starter of", workspace.root.display());
        }
        starter::check(&mut linter, &labs)?;
    }
    if let Some(asked) = &args.parts {
        let asked = asked.iter().map(|lab| lab::find(workspace, lab)).collect::<Result<Vec<_>>>()?;
        parts::check(&mut linter, if asked.is_empty() { &labs } else { &asked }, args.times)?;
    }
    let mut findings = linter.findings;
    findings.sort();
    findings.dedup();
    let mut page: String = findings.iter().map(|finding| format!("{finding}\n")).collect();
    page.push_str(&bugs::caught_late(&labs));
    let questions = if questions == 0 { String::new() } else { format!(", {questions} exam questions") };
    page.push_str(&format!(
        "checked {} with {} and {}{questions}{}: {}\n",
        show::count(folders.len(), "lab"),
        show::count(labs.iter().map(|lab| lab.tests().count()).sum(), "graded test"),
        show::count(bugs::count(&labs)?, "wrong solution"),
        if args.starter { ", and the starter" } else { "" },
        match findings.len() {
            0 => "nothing found".to_owned(),
            n => show::count(n, "finding"),
        }
    ));
    show::out(&page);
    Ok(u8::from(!findings.is_empty()))
}

/// A lab whose sheet can be read.
fn load(linter: &mut Linter, folder: &Folder) -> Option<Lab> {
    let mut file = linter.file(format!("{}/lab.toml", folder.name));
    if !folder.path.join("lab.toml").exists() {
        let expected = "the lab's sheet: number, topic, title, parts, graded tests";
        file.at_line(1, "no such file", expected, "write it as course/README.md, \"lab.toml\", says");
        return None;
    }
    let unread =
        |error: anyhow::Error| file.unread(&error.root_cause().to_string(), "course/README.md, \"lab.toml\"");
    Lab::load(folder.clone()).map_err(unread).ok()
}
