//! `cargo course similar`: reports submissions that share code, ignoring provided code.
//!
//! [`languages`] turns each file into tokens, [`fingerprints`] selects hashes of them, and [`pairs`] compares those.

mod fingerprints;
mod languages;
mod pairs;

use crate::teach::bugs::variant;
use crate::teach::grade::assignment::choose_lab;
use crate::teach::grade::download::uploads;
use crate::teach::grade::known_class;
use crate::teach::grade::submission::submissions::{self, Submission};
use crate::teach::starter::whole_file::solved_files;
use crate::teach::starter::{self, unfinished, whole_file};
use crate::workspace::paths::Paths;
use crate::workspace::selection::{self, Selection};
use crate::workspace::solved::Solved;
use anyhow::Result;
use course_run::lab::{Lab, Part};
use course_run::show;
use course_run::workspace::Workspace;
use fingerprints::{Fingerprint, Provided};
use pairs::{Class, Pair};
use simnet::lab::result::table;
use simnet::text::warn;
use std::path::PathBuf;

/// Introduces the lines of [`solved_on_paths`].
const SOLVED_NOTE: &str = "\
note: these paths hand out some of the compared parts solved, so even untouched starters match.
If your class is on one of them, give --lab only the assigned parts.";

/// Arguments of `cargo course similar`.
#[derive(clap::Args)]
pub struct Args {
    /// A download from Canvas or Moodle, or a directory with one subdirectory, .zip or .tar.gz per student
    submissions: PathBuf,
    /// The lab (`7`, `07-paxos` or `paxos`), or its assigned parts (`07:d-e`) if you handed out the others solved,
    /// or its practical (`07:practical`); required for a practical, and if the submissions contain several labs
    #[arg(long, value_name = "LAB[:PARTS]")]
    lab: Option<String>,
    /// Report only pairs that share at least this percentage of the smaller submission's own code
    #[arg(long, value_name = "PERCENT", default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..=100))]
    over: u64,
    /// Print the pairs as JSON
    #[arg(long)]
    json: bool,
}

/// Compares all submissions with each other, with the reference solution and with its variants, and prints the similar pairs.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let download = uploads::all(&args.submissions, &known_class(workspace)?)?;
    let selection = match &args.lab {
        Some(name) => Selection::parse_for_grading(workspace, name)?,
        None => choose_lab(workspace, None, &download.uploads)?,
    };
    let lab = &selection.lab;
    let (_, starter) = starter::derive(workspace, &[lab.folder.of_lab()], &Solved::new())?;

    // A student may have received the parts that are not selected either solved or unsolved.
    let handed_out = whole_file::handed_out(&selection, &starter)?;
    let unsolved = whole_file::student_code(lab, |_| false, &lab.sheet.until)?;
    let mut versions = Vec::new();
    for (path, text) in handed_out.iter().chain(&unsolved) {
        // A student may have kept or deleted the lines that silence the warnings of a task.
        versions.push((path, unfinished::silence_warnings(text)));
        versions.push((path, text.clone()));
    }
    let provided = Provided::new(versions.iter().map(|(path, text)| (path.as_str(), text.as_str())));

    let mut class = Class::new();
    for upload in &download.uploads {
        let submission = match submissions::read_for_grading(upload, &selection, &starter) {
            Ok((submission, _design)) => submission,
            Err(error) => {
                warn(format_args!("warning: {} was not compared: {error}", upload.student));
                continue;
            }
        };
        let fingerprints = fingerprints::of_submission(&submission.files, &provided);
        if let Some(limitation) = limitation(&submission, &fingerprints) {
            warn(format_args!("warning: {} {limitation}", upload.student));
        }
        class.insert(upload.student.clone(), fingerprints);
    }

    let solution = fingerprints::of_submission(&solved_files(lab)?, &provided);
    let mut variants = Class::new();
    let whole_lab = Lab::load(lab.folder.of_lab())?;
    for variant in variant::all(&whole_lab.folder.path)? {
        if variant.is_in_practical(&whole_lab) != selection.is_practical() {
            continue;
        }
        let name = format!("(variant {})", variant.id);
        match variant.applied_to(solved_files(lab)?, lab, workspace) {
            Ok(files) => {
                variants.insert(name, fingerprints::of_submission(&files, &provided));
            }
            Err(error) => warn(format_args!("warning: {name} was not compared: {error:#}")),
        }
    }
    let mut pairs = pairs::find(class, solution, variants, usize::try_from(args.over)?);
    if args.json {
        show::out(&format!("{}\n", serde_json::to_string(&pairs)?));
    } else {
        let groups = pairs::group(&mut pairs);
        show::out(&format_report(lab, download.uploads.len(), &pairs, &groups, args.over));
    }
    // A damaged paths.toml must not hide the report. `cargo course check` names its mistakes.
    let solved = solved_on_paths(workspace, lab).unwrap_or_default();
    if !solved.is_empty() {
        warn(format_args!("{SOLVED_NOTE}\n{}", solved.join("\n")));
    }
    Ok(0)
}

/// Returns a line for each path that hands out some of the compared parts of `lab` solved, without assigning them.
fn solved_on_paths(workspace: &Workspace, lab: &Lab) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for path in Paths::read(workspace)?.all {
        let steps = path.stages.iter().flat_map(|stage| &stage.steps);
        let assigned = selection::parts_in(workspace, lab, steps.flat_map(|step| &step.parts))?;
        let handed_out = path.stages.iter().flat_map(|stage| stage.solved.iter().chain(&stage.solved_parts));
        let solved = selection::parts_in(workspace, lab, handed_out)?;

        let provided = solved.difference(&assigned).flat_map(|id| lab.part(id));
        let names: Vec<String> = provided.map(Part::name).collect();
        if !names.is_empty() {
            lines.push(format!("  `{}`: {}", path.name, names.join(", ")));
        }
    }
    Ok(lines)
}

/// Returns why a copy of this submission could go unnoticed, if it could.
fn limitation(submission: &Submission, fingerprints: &[Fingerprint]) -> Option<String> {
    if submission.files.is_empty() {
        Some(format!("was not compared: {}", submission.notes.join("; ")))
    } else if fingerprints.is_empty() {
        Some("was not compared: the submission has too little code of its own".to_owned())
    } else if fingerprints::is_binary(fingerprints) {
        Some("submitted binary files without their source, so only identical files are found".to_owned())
    } else {
        None
    }
}

fn format_report(lab: &Lab, submissions: usize, pairs: &[Pair], groups: &[Vec<String>], over: u64) -> String {
    let class_size = show::count(submissions, "submission");
    if pairs.is_empty() {
        return format!("lab {}: no pair among {class_size} shares {over} % of its own code\n", lab.short());
    }
    let mut table = table::with_header(&[
        "submission",
        "similar to",
        ">shared",
        ">same names",
        "longest match",
        "matches",
    ]);
    for pair in pairs {
        table.add_row([
            pair.left.clone(),
            pair.right.clone(),
            format!("{} %", pair.shared),
            format!("{} %", pair.same_names),
            pair.at.clone(),
            pair.other_at.clone(),
        ]);
    }
    let groups: String = groups
        .iter()
        .map(|group| {
            let message = format!(
                "{} submissions are almost identical, and are listed only against the first: {}",
                group.len(),
                group.join(", ")
            );
            show::wrap(&message, 0, table::width()) + "\n"
        })
        .collect();
    format!(
        "{}\n{groups}{} among {class_size} with at least {over} % of the smaller submission's code in common.\nProvided code and short passages that most submissions share are ignored.\nSimilarity does not prove copying, so read both passages.\n",
        table::text(&table),
        show::count(pairs.len(), "pair")
    )
}
