//! `cargo course submit`: packs the files of a lab that grading takes, and scores them in a scratch copy of the starter.

use crate::feedback::discarded;
use crate::learn::position;
use crate::prebuilt;
use crate::scoring::checkout::{Checkout, PRACTICAL_LIMIT, Settings, build_and_test};
use crate::scoring::failure::failure_heading;
use crate::scoring::graded::{Graded, MEMORY_LIMIT_MB};
use crate::scoring::own_files::{self, OwnFiles};
use crate::scoring::results::LabResults;
use crate::scoring::{external, machine, needs};
use crate::tree::{self, File, Tree};
use crate::workspace::given;
use crate::workspace::given::checksums::{self, Checksums};
use crate::workspace::route::Route;
use crate::workspace::selection::Selection;
use crate::workspace::{Files, own_parts, second_version};
use anyhow::{Context, Result, bail, ensure};
use course_run::lab::{self, Folder, Lab, Part};
use course_run::show;
use course_run::workspace::{Workspace, files};
use simnet::lab::result::table;
use simnet::text::warn;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The arguments of `submit`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab (`07`); with parts (`07:a-c`), only those are scored, and the archive is the same; a practical (`05:practical`) has its own archive
    #[arg(value_name = "LAB[:PARTS]")]
    lab: String,
    /// The time limit for each test, without the time in which it waits for a core [default: 20 times the reference
    /// solution's, or 180 in a practical]
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS", value_parser = simnet::lab::duration_flag::whole_seconds(1..=86_400))]
    limit: Option<u64>,
}

/// The name of the document that the report of `grade` shows to the instructor.
const DESIGN_DOCUMENT: &str = "DESIGN.md";

/// What a changed copy in `.given/` means for the archive.
const UNVERIFIED: &str = "The points are unverified, because the archive was scored with those copies. \
    You can upload it, but it lacks any work that is only in a copy.";

/// Writes the archive, and prints its files, its score and the changes that it leaves out. Failing tests do not affect
/// the exit status.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let selection = Selection::parse_with_practical(workspace, &args.lab)?;
    let mut lab = selection.package();
    let given = Workspace { root: workspace.root.join(given::FOLDER) };
    let originals = given.root.join(&lab.folder.name);
    ensure!(
        originals.is_dir(),
        "{} does not exist, so your changes cannot be told from the provided code; next: run this command in a starter, and restore {}/ with git if you have deleted it",
        workspace.shown(&originals),
        given::FOLDER
    );
    let changed_copies = checksums::warning(workspace);
    // The student may have edited `lab.toml`, or damaged its copy.
    let manifest_root = match Selection::parse_for_grading(&given, &args.lab) {
        Ok(original) => {
            lab.sheet = original.lab.sheet;
            &given.root
        }
        Err(error) if changed_copies.is_empty() => return Err(error),
        Err(_) => &workspace.root,
    };

    let dir = workspace.target().join("submit");
    files::create_dir(&dir)?;
    // `target` may be a link to a disk that classmates can read. Some file systems have no permissions.
    let _ = tree::set_mode(&dir, 0o700);
    let lock = fs::File::create(dir.join("lock"))?;
    // A file system without locks must not prevent the submission.
    let _ = lock.lock();
    let archive = dir.join(format!("{}.zip", lab.folder.file_stem()));

    ensure_no_conflict(workspace, &lab).with_context(|| not_written(workspace, &archive))?;
    let own = OwnFiles::read(&lab, &originals, Checksums::read(workspace).as_ref())
        .with_context(|| not_written(workspace, &archive))?;
    let packed = pack(&lab, &own.taken, manifest_root).with_context(|| not_written(workspace, &archive))?;
    tree::write_zip(&archive, &packed).with_context(|| not_written(workspace, &archive))?;
    let names: String = packed.keys().map(|path| format!("  {path}\n")).collect();
    let archive = workspace.shown(&archive);
    show::out(&format!("wrote {archive}, with {}:\n{names}\n", show::count(packed.len(), "file")));

    let scratch = Workspace { root: dir.join("workspace") };
    let needs = if selection.is_practical() { needs::provide(&selection.lab) } else { Ok(()) };
    let score = match needs {
        Ok(()) => write_scratch_copy(workspace, &lab, &packed, &scratch)
            .and_then(|()| score(&scratch, args, &given))
            .or_else(|error| explain_machine_fault(error, &workspace.target())),
        Err(unmet) => Ok(format!("{}warning: the archive is complete, but was not scored\n", unmet.advice)),
    };
    if let Ok(score) = &score {
        show::out(score);
    }
    show::out(&left_out(workspace, &lab, &own, &packed)?);
    if !changed_copies.is_empty() {
        show::out(&format!("{changed_copies}\n{}", show::wrap(UNVERIFIED, 0, table::width())));
        score.with_context(|| format!("{archive} was written, but could not be scored"))?;
        show::out(&format!("\nnext: restore the copies; then: cargo course submit {}\n", args.lab));
        return Ok(0);
    }
    score.with_context(|| format!("{archive} is complete, but could not be scored"))?;
    show::out(&format!("\nnext: upload {archive} as it is\n"));
    Ok(0)
}

/// Fails if an update could not merge an assigned file of `lab`. That file lacks the course's changes, although the
/// archive would state the current edition.
fn ensure_no_conflict(workspace: &Workspace, lab: &Lab) -> Result<()> {
    for file in assigned_parts(workspace, lab)?.iter().flat_map(|part| &part.files) {
        let path = lab.file(file);
        let new = second_version(&path);
        if workspace.root.join(&new).exists() {
            bail!(
                "an update has left a conflict in {path}; next: move your code into {new} and rename that to {path}, or delete {new} if your file passes the tests"
            );
        }
    }
    Ok(())
}

/// Returns the parts in the archive of `lab`, whichever are selected, except those that the student's path leaves out.
fn assigned_parts(workspace: &Workspace, lab: &Lab) -> Result<Vec<Part>> {
    if lab.folder.is_practical() {
        return Ok(lab.sheet.parts.clone());
    }
    let mut whole = Lab::load(lab.folder.clone())?;
    // A damaged path must not prevent the submission.
    if let Ok(Some(route)) = Route::of(workspace) {
        let unassigned = own_parts::unassigned(workspace, &route, &whole);
        whole.sheet.parts.retain(|part| unassigned.part(&part.id).is_err());
    }
    Ok(whole.sheet.parts)
}

/// Says that `archive` was not written, so that an earlier one is not mistaken for the new one.
fn not_written(workspace: &Workspace, archive: &Path) -> String {
    let note = if archive.exists() { ", which still has your earlier code" } else { "" };
    format!("cannot write {}{note}", workspace.shown(archive))
}

/// Returns the text that replaces the score if the machine has caused `error`, and otherwise that error.
fn explain_machine_fault(error: anyhow::Error, build_dir: &Path) -> Result<String> {
    let fault = match error.downcast::<machine::Fault>() {
        Ok(fault) => fault,
        Err(error) => match machine::check_failed_build(build_dir, &format!("{error:#}")) {
            Err(fault) => fault,
            Ok(()) => return Err(error),
        },
    };
    Ok(format!("warning: the archive was not scored: {fault}\n"))
}

/// Returns the line that tells a student how to hand in `lab`. It is empty if there is nothing to hand in.
pub fn reminder(workspace: &Workspace, lab: &Lab) -> String {
    if lab.is_primer() || !workspace.is_starter() {
        return String::new();
    }
    format!(
        "to hand in lab {0}: cargo course submit {0}\n{1}",
        lab.short(),
        practical_reminder(workspace, lab)
    )
}

/// Like [`reminder`], for the practical of `lab`. It is empty until that has earned points.
pub fn practical_reminder(workspace: &Workspace, lab: &Lab) -> String {
    let Ok(practical) = Selection::practical(lab) else { return String::new() };
    let points = LabResults::read(workspace, lab).unwrap_or_default().points(&practical.lab);
    if points == 0 || !workspace.is_starter() {
        return String::new();
    }
    format!("to hand in the practical: cargo course submit {}\n", practical.argument())
}

/// Returns the contents of the archive: the `taken` files and the design document, under the lab's directory. The
/// lab's manifest from `manifest_root` states their edition.
fn pack(lab: &Lab, taken: &Files, manifest_root: &Path) -> Result<Tree> {
    let manifest = format!("{}/{}", lab.folder.of_lab().name, lab::MANIFEST);
    let mut packed = tree::read_existing(manifest_root, [manifest.as_str()])?;
    for (file, bytes) in taken {
        let is_external = external::contains(lab, file);
        let max = own_files::max_bytes(is_external);
        ensure!(
            bytes.len() as u64 <= max,
            "{} has {} bytes, but grading takes only files of up to {} MB; next: split it, or move it out of the lab",
            lab.file(file),
            bytes.len(),
            max >> 20
        );
        packed.insert(lab.file(file), File { bytes: bytes.clone(), executable: is_external });
    }

    for file in files::list_recursive(&lab.folder.path)? {
        let name = file.rsplit('/').next().unwrap_or(&file);
        if name.eq_ignore_ascii_case(DESIGN_DOCUMENT) && !external::contains(lab, &file) {
            packed.insert(lab.file(&file), tree::read_file(&lab.folder.path.join(&file))?);
        }
    }
    Ok(packed)
}

/// Makes `scratch` a copy of the starter, with the `packed` files and the student's code of the labs that `lab` uses.
fn write_scratch_copy(workspace: &Workspace, lab: &Lab, packed: &Tree, scratch: &Workspace) -> Result<()> {
    let given = Workspace { root: workspace.root.join(given::FOLDER) };
    let mut copy = Tree::new();
    for path in files::list_recursive(&given.root)? {
        let file = tree::read_file(&given.root.join(&path))?;
        copy.insert(path, file);
    }
    copy.extend(tree::read_existing(&workspace.root, ["Cargo.lock"])?);

    let original = Folder { path: given.root.join(&lab.folder.name), ..lab.folder.clone() };
    let imports = lab::with_imports(&given, &[original])?;
    for earlier in imports.iter().filter(|folder| folder.name != lab.folder.name) {
        let sources = format!("{}/src", earlier.name);
        copy.retain(|path, _| !path.starts_with(&format!("{sources}/")));
        copy.extend(tree::read_dir(&workspace.root, &sources)?);
    }
    copy.extend(packed.clone());

    tree::write(&scratch.root, &copy)?;
    prebuilt::fill_for(lab, workspace, &scratch.root, &build_dir(scratch, lab));
    Ok(())
}

/// Returns the directory in which `scratch` builds `lab`. The copy needs its own, because Cargo would mistake its builds
/// for the workspace's.
fn build_dir(scratch: &Workspace, lab: &Lab) -> PathBuf {
    if lab.folder.is_practical() {
        scratch.root.with_file_name(lab.folder.file_stem())
    } else {
        scratch.target()
    }
}

/// Grades those of the student's own parts that `args` selects in `scratch`, and describes the result.
fn score(scratch: &Workspace, args: &Args, given: &Workspace) -> Result<String> {
    machine::check_temp_dir()?;
    let selection = Selection::parse_for_grading(scratch, &args.lab)?;
    let lab = &own_parts::to_score(scratch, &selection.lab);
    let solved_note = own_parts::note_on_solved(scratch, &selection.lab);
    warn(format_args!("{:>12} these files in a copy of the starter", "Grading"));
    let mut checkout = Checkout::read(scratch, lab, given.root.join(&lab.folder.name))?;
    checkout.target = Some(build_dir(scratch, lab));
    let default_limit = if selection.is_practical() { Some(PRACTICAL_LIMIT) } else { None };
    let settings = Settings {
        limit: args.limit.map(Duration::from_secs).or(default_limit),
        // Only each test has a time limit, because the first build on a slow machine can take long.
        total: Duration::MAX,
        command: Some(format!("cargo course submit {}", selection.argument())),
        prints_failures: false,
        memory_mb: MEMORY_LIMIT_MB,
        variables: Vec::new(),
    };
    let results = build_and_test(&checkout, &settings)?;

    let has_passed = |name: &str| {
        results.iter().any(|result: &Graded| result.name == name && result.verdict.earns_points())
    };
    let mut table = table::with_header(&["part", ">points", ">failing tests"]);
    let mut total = 0;
    for part in &lab.sheet.parts {
        let (passed, failed): (Vec<_>, Vec<_>) = part.tests.iter().partition(|test| has_passed(&test.name));
        let points: u32 = passed.iter().map(|test| test.points).sum();
        total += points;
        table.add_row([part.name(), format!("{points}/{}", part.points()), failed.len().to_string()]);
    }

    // Each step is graded by itself, so a sum over several steps would be nobody's grade.
    let steps = position::points_by_step(scratch, lab, |test| has_passed(&test.name));
    let is_one_assignment = Route::of(scratch)?.is_some_and(|route| {
        route.assignments_in(lab).any(|assignment| assignment.lab().points() == lab.points())
    });
    let earned = if own_parts::of(scratch, lab).sheet.parts.is_empty() {
        format!("The code that was handed out earns {total} of {} points.\n", lab.points())
    } else if steps.is_empty() || is_one_assignment {
        format!("The archive earns {total} of {} points.\n", lab.points())
    } else {
        format!("The archive earns, in each step of your path:\n  {}\n", steps.join("\n  "))
    };

    let mut note = differences_from_grading(&selection).to_owned();
    if !lab.graded().all(|test| has_passed(&test.name)) {
        note.push_str(&format!(" `{}` explains a test that fails there too.", selection.test_command()));
    }
    let note = show::wrap(&note, 0, table::width());
    Ok(format!(
        "{}\n{}\n{earned}{solved_note}{note}{}",
        selection.title(),
        table::text(&table),
        first_exceeded_limit(lab, &results)
    ))
}

/// Says what the score of `selection` depends on, besides the archive.
fn differences_from_grading(selection: &Selection) -> &'static str {
    if !selection.is_practical() {
        "This score uses your own earlier labs and the public seeds. Grading uses the course's solutions of earlier \
         labs, and may use secret seeds."
    } else if selection.lab.graded().any(|test| test.needs.iter().any(|need| need == "image")) {
        "This score uses the image of your own lab. Grading uses that of the course's solution."
    } else {
        "Like grading, this score omits the tests that need other software and have no points."
    }
}

/// Explains the first of `results` that has exceeded its time or memory. The text is empty if there is none.
fn first_exceeded_limit(lab: &Lab, results: &[Graded]) -> String {
    for Graded { name, verdict, .. } in results {
        if let Some(failure) = verdict.failure()
            && (verdict.is_hung() || failure.is_out_of_memory())
            && let Some(test) = lab.graded().find(|test| test.name == *name)
        {
            return format!("\n{}  {}\n", failure_heading(lab, test), failure.text.replace('\n', "\n  "));
        }
    }
    String::new()
}

/// Lists every change of the student's that the archive lacks. The text is empty if there is none.
fn left_out(workspace: &Workspace, lab: &Lab, own: &OwnFiles, packed: &Tree) -> Result<String> {
    let mut text = discarded::complete_list(workspace, lab);
    for doubt in &own.doubts {
        let advice = "If you need that code, move it to a file that a `mod` line declares.";
        let warning = format!("warning: {doubt}, so the archive leaves it out. {advice}");
        text.push_str(&format!("\n{}", show::wrap(&warning, 0, table::width())));
    }

    for (file, bytes) in &own.taken {
        if file.starts_with("src/") && std::str::from_utf8(bytes).is_err() {
            text.push_str(&format!(
                "\nwarning: {file} is not UTF-8, so it cannot be graded. Save it as UTF-8.\n"
            ));
        }
    }

    let originals = workspace.root.join(given::FOLDER).join(&lab.folder.name);
    let provided = given::given_files(&originals, lab)?;
    let mut others = Vec::new();
    let mut of_practical = String::new();
    for name in ["node_modules", "target"] {
        let dir = format!("{}/{name}/", external::DIR);
        if lab.folder.path.join(&dir).is_dir() {
            others.push(format!("  {}\n", lab.file(&dir)));
        }
    }
    for file in files::list_recursive(&lab.folder.path)? {
        let is_covered = packed.contains_key(&lab.file(&file))
            || provided.contains(&file)
            || own.moved.contains(&file)
            || own.doubts.contains(&own_files::undeclared(&file));
        // The archive has a practical's file if `student_files` lists it, but that file earns the lab no points.
        if is_covered && !lab.is_in_practical(&file) {
            continue;
        }
        let bytes = tree::read_file(&lab.folder.path.join(&file))?.bytes;
        // A change to a lock file is Cargo's, and not the student's.
        let original = fs::read(originals.join(&file));
        if file.ends_with("Cargo.lock")
            || original.is_ok_and(|original| own_files::is_same_text(&original, &bytes))
        {
            continue;
        }
        if lab.is_in_practical(&file) {
            of_practical.push_str(&format!("  {}\n", lab.file(&file)));
        } else {
            others.push(format!("  {}\n", lab.file(&file)));
        }
    }
    if !others.is_empty() {
        others.sort();
        text.push_str(&format!("\nGrading does not use these new or changed files:\n{}", others.concat()));
    }
    if !of_practical.is_empty() {
        let practical = Selection::practical(lab)?;
        let command = if practical.can_be_submitted() {
            format!("to hand it in: cargo course submit {}", practical.argument())
        } else {
            format!("to test it: {}", practical.test_command())
        };
        text.push_str(&format!(
            "\nThe practical is an assignment of its own, so this score leaves out:\n{of_practical}{command}\n"
        ));
    }
    Ok(text)
}
