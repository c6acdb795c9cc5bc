//! `cargo course starter`: generates a student's workspace from the reference solution.

pub mod dead_links;
mod docker;
pub mod hint_data;
pub mod manifest;
mod outdated;
pub mod prerequisites;
mod readme;
pub mod regions;
mod rust_tools;
pub mod strays;
pub mod subset;
pub mod unfinished;
mod unused_dependencies;
pub mod update;
pub mod whole_file;

use crate::feedback::mistakes;
use crate::prebuilt;
use crate::scoring::external;
use crate::teach::bugs::variant;
use crate::teach::exam;
use crate::tree::{self, Tree};
use crate::update::UNKNOWN_COMMIT;
use crate::workspace::paths::{self, Paths};
use crate::workspace::route::Route;
use crate::workspace::selection::Selection;
use crate::workspace::solved::Solved;
use crate::workspace::{COMMIT_FILE, given, tasks};
use anyhow::{Result, bail};
use course_run::cargo::layout::Layout;
use course_run::cargo::stale;
use course_run::lab::{self, Folder, Lab, Practical, primer};
use course_run::show;
use course_run::workspace::Workspace;
use prerequisites::Graph;
use simnet::text::{quoted, warn};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use strays::Untracked;

/// The directory of the package `simtest`, which a starter has only if one of its labs depends on it.
const SIMTEST_DIR: &str = "simnet/simtest";

/// Arguments of `cargo course starter`.
#[derive(clap::Args)]
pub struct Args {
    /// The output directory; it must be new or empty, except when updating
    out: PathBuf,
    /// Follow this path from paths.toml, such as `short`: include its labs, and the solutions of the parts that it
    /// skips
    #[arg(long, value_name = "NAME", conflicts_with_all = ["lab", "submission"])]
    path: Option<String>,
    /// Hand out the path up to this stage [default: 1]; without --path, update an existing starter to this stage
    #[arg(long, value_name = "N", conflicts_with_all = ["lab", "submission"])]
    stage: Option<usize>,
    /// Update an existing starter or student workspace to the current course, keeping the student's code, and build that code without a sandbox
    #[arg(long, conflicts_with_all = ["lab", "submission"])]
    update: bool,
    /// Update as with --update, and add this lab; unchanged crates are not rebuilt (repeatable)
    #[arg(long, value_name = "LAB", conflicts_with_all = ["lab", "submission"])]
    add: Vec<String>,
    /// Include only this lab and the labs that it depends on (repeatable)
    #[arg(long, value_name = "LAB")]
    lab: Vec<String>,
    /// Include the solution of this lab (`01`), or of its first parts (`01:a-b`), for students who skip them
    /// (repeatable)
    #[arg(long, value_name = "LAB[:PARTS]")]
    solved: Vec<String>,
    /// Copy the student's files, including those of a practical, from this workspace or archive into the starter; missing
    /// files keep their `todo!()`s
    #[arg(long, value_name = "PATH", requires = "lab")]
    submission: Option<PathBuf>,
}

/// The directories of the framework and the tool that a starter omits.
const INSTRUCTOR_DIRS: [&str; 8] = [
    "course/run/tests/",
    "course/src/teach/",
    "course/tests/",
    "simnet/benches/",
    "simnet/fuzz/",
    "simnet/mutants/",
    "simnet/simtest/tests/",
    "simnet/tests/",
];

/// The settings for editors and the dev container, which a starter includes if they exist.
const EDITOR_FILES: [&str; 3] =
    [".devcontainer/Dockerfile", ".devcontainer/devcontainer.json", ".vscode/settings.json"];

/// The file that students get as `AGENTS.md`, if it exists. It has another name, so that it does not apply to the
/// course's own repository.
const AGENTS_TEMPLATE: &str = "course/src/teach/starter/agents_template.md";

/// The reference pages that a starter includes, if they exist, each with its description for the README.
const STUDENT_DOCS: [(&str, &str); 15] = [
    ("docs/commands.md", "all `cargo course` commands"),
    ("docs/debugging.md", "reading a diagram, replaying a seed, using a debugger"),
    ("docs/explorer.md", "stepping through a run of your own code"),
    ("docs/experiments.md", "experiments and parameter studies"),
    ("docs/experiment-files.md", "the keys of an experiment file"),
    ("docs/machines.md", "running your programs on several machines, and with your class"),
    ("docker/README.md", "running your programs in containers"),
    ("docs/kubernetes.md", "running your programs on Kubernetes"),
    ("mininet/README.md", "running your programs on emulated networks"),
    ("docs/roles.md", "each lab's keys for its nodes and workload"),
    ("docs/scenarios.md", "the steps of a scenario"),
    ("docs/simtest.md", "testing nodes that are written in any language"),
    ("docs/simtest-check.md", "checking the recorded history of any system"),
    ("docs/file-formats.md", "the files that the tool reads and writes"),
    ("docs/glossary.md", "the terms used in this course"),
];

/// The labs that the capstone builds on. A starter that has them also has the capstone.
const CAPSTONE_LABS: [u32; 2] = [1, 6];

/// The end of an error that refuses a solution, which the instructor may have meant for students who are behind.
const CATCHING_UP: &str = "; to hand out the solution of a past step, \
    see \"Help a student who missed a week\" in docs/teaching/term.md";

/// Generates a starter, or updates an existing one, and prints the next steps.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    // `main` has refused everything but `--update`.
    if workspace.is_starter() {
        return crate::update::from_clone::run(&args.out, workspace, unfinished::silence_warnings);
    }

    let mut solved = solved(workspace, &args.solved)?;
    let changes_stage = args.stage.is_some() && args.path.is_none();
    if args.update || !args.add.is_empty() || changes_stage {
        let changes =
            update::Changes { add: &args.add, solved, path: args.path.as_deref(), stage: args.stage };
        return update::run(&args.out, changes, workspace);
    }

    let mut route = None;
    let requested: Vec<Folder> = if let Some(name) = &args.path {
        let handout = PathHandout::new(workspace, name, args.stage.unwrap_or(1), &solved)?;
        solved.add_all(&handout.solved);
        route = Some(handout.route);
        handout.labs
    } else if args.lab.is_empty() {
        lab::all(workspace)?.into_iter().map(|lab| lab.folder).collect()
    } else {
        args.lab.iter().map(|spec| find_lab(workspace, spec)).collect::<Result<_>>()?
    };
    if requested.is_empty() {
        bail!(
            "{} contains no labs; expected directories such as 07-paxos, each with a lab.toml",
            workspace.root.display()
        );
    }

    check_output_dir(&args.out, workspace)?;
    let (labs, mut tree) = derive_for_students(workspace, &requested, &solved, route.as_ref())?;
    ensure_solved_labs_included(&solved, &labs)?;
    warn_about_unsolved_dependencies(workspace, &solved, &labs, route.as_ref())?;
    strays::refuse_untracked(workspace, &strays::sources(&labs, &tree)?)?;
    dead_links::name_unexpected(workspace, &tree);

    let count = tree.len();
    let pristine_copies = pristine_copies(&tree);
    let missing = match &args.submission {
        Some(folder) => apply_submission(folder, &labs, &requested, &mut tree)?,
        None => Vec::new(),
    };
    tree.extend(pristine_copies);
    if let Err(error) = tree::write(&args.out, &tree) {
        // The directory was new or empty, so deleting it removes only the incomplete starter.
        let _ = fs::remove_dir_all(&args.out);
        return Err(error);
    }
    crate::update::prune_lock(&args.out);
    reuse_build(workspace, &Workspace::at(&args.out)?);

    let page = summary(&args.out, count, &labs, &requested, &missing, route.as_ref());
    show::out(&page);
    if args.submission.is_some() {
        show::out(
            "\nThese commands run the student's code without a sandbox; `cargo course grade` has one.\n",
        );
    }
    show::out(&crate::update::ignored::warning(&args.out, &tree));
    Ok(0)
}

/// Finds the directory of the lab that `--lab` names. A practical stands for its lab, because a starter has both.
fn find_lab(workspace: &Workspace, spec: &str) -> Result<Folder> {
    match spec.split_once(':') {
        Some((_, Practical::ID)) => Ok(Selection::parse_with_practical(workspace, spec)?.lab.folder),
        _ => lab::find_folder(workspace, spec),
    }
}

/// Copies the workspace's build of the framework to where Cargo will build `starter`.
fn reuse_build(workspace: &Workspace, starter: &Workspace) {
    let build = Layout::of(&starter.root, None).canonical_build();
    if build == Layout::of(&workspace.root, None).canonical_build() {
        // This records that the builds there are the reference solution's, so the starter's tool replaces them.
        stale::invalidate(&workspace.root, None);
        stale::warn_about_sharing(&workspace.root, &starter.root, &build);
    }
    prebuilt::fill_with_framework(workspace, &starter.root, &build);
}

/// Describes a new starter, and the commands to run next. `missing` lists the files that were not submitted.
fn summary(
    out: &Path,
    file_count: usize,
    labs: &[Lab],
    requested: &[Folder],
    missing: &[String],
    route: Option<&Route>,
) -> String {
    let mut page = format!("\nwrote {} in {}:\n", show::count(file_count, "file"), out.display());
    for lab in labs {
        page.push_str(&format!("  {}  {}\n", lab.folder.name, lab.sheet.title));
    }
    for file in missing {
        page.push_str(&format!("  not submitted, so its tasks are unimplemented: {file}\n"));
    }
    page.push_str("  simnet, course, the reference pages and Cargo's files\n");

    let commands = match route {
        Some(route) => {
            page.push_str(&format!("\n{}:\n{}", route.heading(), list_steps(route)));
            "cargo course watch".to_owned()
        }
        None => {
            let lab = first_requested(labs, requested).short();
            format!("cargo course test {lab}\n  cargo course watch {lab}")
        }
    };
    page.push_str(&format!("\nnext:\n  cd {}\n  cargo course labs\n  {commands}\n", quoted(out)));
    page
}

/// What a starter contains in one stage of a path.
pub struct PathHandout {
    /// The steps of this stage and the earlier ones.
    pub route: Route,
    /// The labs that those stages assign or hand out solved.
    pub labs: Vec<Folder>,
    /// The parts that they hand out solved.
    pub solved: Solved,
}

impl PathHandout {
    /// Looks up a stage of the path `name`.
    ///
    /// Fails if the path lacks a prerequisite, or if it or `also_solved` reveals an assignment that is not due yet.
    pub fn new(workspace: &Workspace, name: &str, stage: usize, also_solved: &Solved) -> Result<Self> {
        let paths = Paths::read(workspace)?;
        let path = paths.find(name)?;
        let route = Route::new(workspace, path, stage)?;

        let problems = Graph::new(workspace, &paths)?.problems(workspace, path, stage, also_solved)?;
        if let Some(problem) = problems.first() {
            let catching_up = if also_solved.labs().next().is_some() { CATCHING_UP } else { "" };
            bail!(
                "{problem}; next: create a new starter with other solved parts, or change the path in {}{catching_up}",
                paths::FILE
            );
        }

        let solved = prerequisites::solved_in_stage(workspace, path, stage)?;
        let mut labs: BTreeSet<Folder> =
            route.assignments.iter().map(|assignment| assignment.lab().folder.clone()).collect();
        for name in solved.labs() {
            labs.insert(lab::find_folder(workspace, name)?);
        }
        Ok(PathHandout { route, labs: labs.into_iter().collect(), solved })
    }
}

/// Lists the assignments of a route, one per line.
pub fn list_steps(route: &Route) -> String {
    let lengths = route.assignments.iter().map(|assignment| assignment.selection.label().len());
    let width = lengths.max().unwrap_or_default();

    let mut lines = String::new();
    for assignment in &route.assignments {
        let parts = assignment.selection.label();
        lines.push_str(&format!("{:>3}. {parts:<width$}  {}\n", assignment.step, assignment.topic));
    }
    lines
}

/// Rejects `--solved` for a lab that is not in the starter. Otherwise, adding that lab later would
/// unexpectedly hand out its solution.
pub fn ensure_solved_labs_included(solved: &Solved, labs: &[Lab]) -> Result<()> {
    if let Some(other) = solved.labs().find(|name| labs.iter().all(|lab| lab.folder.name != **name)) {
        bail!(
            "--solved names {other}, which is not in this starter; expected a selected lab or one of its dependencies"
        );
    }
    Ok(())
}

/// Returns the contents of `.given/`: an unmodified copy of every file in the starter, and their checksums.
///
/// `cargo course test` uses the copies to warn about changes that grading ignores, and `--update` uses them
/// as the merge base.
fn pristine_copies(tree: &Tree) -> Tree {
    let copies = given::checksums::with_copies_of(tree).into_iter();
    copies.map(|(path, file)| (given::copy_path(&path), file)).collect()
}

/// Returns the lab to start with: the first requested lab, skipping those that are only dependencies.
fn first_requested<'a>(labs: &'a [Lab], requested: &[Folder]) -> &'a Lab {
    labs.iter().find(|lab| requested.contains(&lab.folder)).unwrap_or(&labs[0])
}

/// Parses the values of `--solved`. A lab without parts stands for all of its parts.
pub fn solved(workspace: &Workspace, specs: &[String]) -> Result<Solved> {
    let mut solved = Solved::new();
    for spec in specs {
        let Selection { lab, has_first, .. } = Selection::parse(workspace, spec)?;
        let last = lab.sheet.parts.last().map_or("", |part| &part.id);
        if !has_first {
            bail!(
                "`{spec}` skips the first part, but a solved part needs the code of the earlier ones; next: use `{}:{last}`{CATCHING_UP}",
                lab.short()
            );
        }
        solved.add(&lab);
    }
    Ok(solved)
}

/// Warns about each solved lab that uses a lab whose tasks the students must still implement, unless `route`
/// assigns that lab.
pub fn warn_about_unsolved_dependencies(
    workspace: &Workspace,
    solved: &Solved,
    labs: &[Lab],
    route: Option<&Route>,
) -> Result<()> {
    let assignments = route.iter().flat_map(|route| &route.assignments);
    let assigned: Vec<&Folder> = assignments.map(|assignment| &assignment.lab().folder).collect();
    for lab in labs.iter().filter(|lab| solved.labs().any(|name| *name == lab.folder.name)) {
        let imports = lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?;
        for other in labs.iter().filter(|other| other.folder != lab.folder && imports.contains(&other.folder))
        {
            if !solved.has_whole_lab(other) && !assigned.contains(&&other.folder) {
                warn(format_args!(
                    "warning: the solution of {} uses {}, so some of its tests or programs may fail until students implement that lab; next: to hand it out solved too, add --solved {}",
                    lab.folder.name,
                    other.folder.name,
                    other.short()
                ));
            }
        }
    }
    Ok(())
}

/// Returns whether `path`, relative to the workspace root, reveals solutions or exam questions.
pub fn is_for_instructors(path: &str) -> bool {
    // This includes backups, such as `exam.toml.bak`.
    if path.to_lowercase().contains(exam::FILE) {
        return true;
    }
    let Some((folder, file)) = path.split_once('/') else { return false };
    let Some((dir, _)) = file.split_once('/') else { return false };
    Folder::read(Path::new(folder)).is_some() && ["bugs", variant::DIR, whole_file::STUB_DIR].contains(&dir)
}

/// Returns the text of the file at `path` with a `todo!` in place of each solution region.
pub fn without_solutions(path: &str, text: String) -> Result<String> {
    // The tool's own sources contain markers only as examples and test data.
    if path.starts_with("course/") || !regions::any(&text) {
        return Ok(text);
    }
    if regions::is_all_solution(&text) {
        return Ok("Students write this file themselves.".to_owned());
    }
    regions::starter(&text, |_| false)
        .map_err(|syntax_errors| anyhow::anyhow!("{path}: {}; next: cargo course check", syntax_errors[0]))
}

/// Generates a starter for grading, in memory. Returns the requested labs with their dependencies, and all files.
pub fn derive(workspace: &Workspace, requested: &[Folder], solved: &Solved) -> Result<(Vec<Lab>, Tree)> {
    derive_with(workspace, requested, solved, None, None, &Untracked::default())
}

/// Like [`derive()`], but without [`strays`], for an autograder whose files students can read.
pub fn derive_for_autograder(workspace: &Workspace, lab: &Folder) -> Result<(Vec<Lab>, Tree)> {
    let ignored = Untracked::ignored(workspace);
    let (labs, tree) =
        derive_with(workspace, std::slice::from_ref(lab), &Solved::new(), None, None, &ignored)?;
    strays::refuse_markers(workspace, &labs, &ignored)?;
    Ok((labs, tree))
}

/// Like [`derive()`], but the starter has no [`strays`], and follows `route` if there is one. It also has the primer,
/// `AGENTS.md`, the course's commit and the settings for [Rust's tools](rust_tools).
pub fn derive_for_students(
    workspace: &Workspace,
    requested: &[Folder],
    solved: &Solved,
    route: Option<&Route>,
) -> Result<(Vec<Lab>, Tree)> {
    let primer = primer::find(workspace)?;
    let ignored = Untracked::ignored(workspace);
    let (labs, mut tree) = derive_with(workspace, requested, solved, route, primer.as_ref(), &ignored)?;
    strays::refuse_markers(workspace, labs.iter().chain(&primer), &ignored)?;

    rust_tools::configure(&mut tree, labs.iter().chain(&primer))?;
    tree.insert(COMMIT_FILE.to_owned(), format!("{}\n", commit(workspace)).into());
    let attributes = tree.entry(".gitattributes".to_owned()).or_insert_with(|| String::new().into());
    // Students add their own lines at the end.
    attributes.bytes.splice(0..0, format!("/{COMMIT_FILE} merge=union\n\n").into_bytes());
    let template = workspace.root.join(AGENTS_TEMPLATE);
    if template.is_file() && !ignored.contains(AGENTS_TEMPLATE) {
        tree.insert("AGENTS.md".to_owned(), tree::read_file(&template)?);
    }
    Ok((labs, tree))
}

/// Returns the course's commit. That of a repository which merely contains the course does not count.
fn commit(workspace: &Workspace) -> String {
    match workspace.commit_variable() {
        Some((_, commit)) if workspace.root.join(".git").exists() => commit,
        _ => UNKNOWN_COMMIT.to_owned(),
    }
}

fn derive_with(
    workspace: &Workspace,
    requested: &[Folder],
    solved: &Solved,
    route: Option<&Route>,
    primer: Option<&Lab>,
    ignored: &Untracked,
) -> Result<(Vec<Lab>, Tree)> {
    let labs: Vec<Lab> =
        lab::with_imports(workspace, requested)?.into_iter().map(Lab::load).collect::<Result<_>>()?;
    let mut members = requested.to_vec();
    members.extend(primer.map(|primer| primer.folder.clone()));
    let mut tree = subset::read(workspace, &members, true)?;
    remove_instructor_files(&mut tree)?;
    unused_dependencies::remove(&mut tree)?;
    remove_unused_simtest(&mut tree)?;
    // These directories are not workspace members.
    let mut directories = vec!["mininet", "systems", "docs/commands", "docs/experiments"];
    if CAPSTONE_LABS.iter().all(|number| labs.iter().any(|lab| lab.folder.number == *number)) {
        directories.push("capstone");
    }
    for directory in directories {
        if workspace.root.join(directory).is_dir() {
            tree.extend(tree::read_dir(&workspace.root, directory)?);
        }
    }
    if tree.keys().any(|path| path.ends_with("/fuzz/Cargo.toml")) {
        tree.extend(tree::read_existing(&workspace.root, ["fuzz/Cargo.toml", "fuzz/Cargo.lock"])?);
    }
    tree.extend(tree::read_existing(&workspace.root, STUDENT_DOCS.map(|(path, _)| path))?);
    tree.extend(tree::read_existing(&workspace.root, ["docs/explorer.png"])?);
    tree.extend(docker::read(workspace, &labs)?);
    tree.extend(tree::read_existing(&workspace.root, EDITOR_FILES)?);
    tree.retain(|path, _| !ignored.contains(path));
    for lab in labs.iter().chain(primer) {
        if let Some(path) = lab.student_paths().chain(strays::stubs(lab)).find(|path| ignored.contains(path))
        {
            bail!(
                "students need {path}, but git ignores it; next: add it to git, or leave its lab out with --lab"
            );
        }
    }

    for lab in &labs {
        remove_solution(lab, solved, ignored, &mut tree)?;
    }
    if let Some(primer) = primer {
        remove_solution(primer, solved, ignored, &mut tree)?;
        // Otherwise, an exercise that does not compile would stop a plain `cargo test` of the labs.
        manifest::edit(&mut tree, manifest::ROOT, |root| {
            manifest::remove_default_member(root, primer::NAME)
        })?;
    }

    let first_lab = match route {
        Some(route) => route.assignments[0].lab(),
        None => first_requested(&labs, requested),
    };
    let readme = readme::write(&labs, first_lab, route, &tree);
    tree.insert("README.md".to_owned(), readme.into());
    dead_links::remove(&mut tree);

    manifest::edit(&mut tree, manifest::ROOT, manifest::mark_as_starter)?;
    if let Some(route) = route {
        tree.extend(tree::read_existing(&workspace.root, [paths::FILE])?);
        manifest::edit(&mut tree, manifest::ROOT, |root| {
            manifest::set_starter_path(root, &route.path.name, route.stage)
        })?;
    }
    if requested.len() < labs.len() {
        let assigned: Vec<String> = requested.iter().map(|lab| lab.name.clone()).collect();
        manifest::set_starter_list(&mut tree, "labs", &assigned)?;
    }
    for (key, entries) in solved.manifest_lists() {
        manifest::set_starter_list(&mut tree, key, &entries)?;
    }
    Ok((labs, tree))
}

/// Removes what students do not need: the instructor commands, and the tests, benchmarks and mutation-testing
/// patches of `simnet` and the `course` tool.
fn remove_instructor_files(tree: &mut Tree) -> Result<()> {
    let stub = tree.remove("course/src/teach/stub.rs");
    tree.retain(|path, _| !INSTRUCTOR_DIRS.iter().any(|dir| path.starts_with(dir)));
    if let Some(stub) = stub {
        tree.insert("course/src/teach.rs".to_owned(), stub);
    }

    manifest::remove_keys(tree, manifest::ROOT, &["workspace.metadata.course-check"])?;
    manifest::remove_keys(tree, "simnet/Cargo.toml", &["bench", "test"])?;
    if tree.contains_key("simnet/Cargo.toml") {
        manifest::edit(tree, "simnet/Cargo.toml", manifest::remove_test_dependencies)?;
    }
    manifest::edit(tree, "course/Cargo.toml", manifest::remove_instructor_dependencies)?;
    // Make `cargo course` run the full `course` binary directly. A student's first command needs it anyway,
    // so building the small `course-run` launcher first would save no time.
    if tree.contains_key(manifest::CARGO_CONFIG) {
        manifest::edit(tree, manifest::CARGO_CONFIG, manifest::alias_complete_tool)?;
        manifest::edit(tree, manifest::CARGO_CONFIG, manifest::make_coverage_optional)?;
    }
    Ok(())
}

/// Removes simtest unless a lab depends on it. It is then no member of the workspace, so Cargo would refuse to build it.
fn remove_unused_simtest(tree: &mut Tree) -> Result<()> {
    let root = manifest::parse(tree::text(tree, manifest::ROOT)?, manifest::ROOT)?;
    let dependency =
        root.get("workspace").and_then(|workspace| workspace.get("dependencies")?.get("simtest"));
    if dependency.is_none() {
        tree.retain(|path, _| !Path::new(path).starts_with(SIMTEST_DIR));
    }
    Ok(())
}

/// Removes a lab's wrong solutions, variants and exam questions, and replaces its regions with `todo!()`s, except in
/// the `solved` parts.
fn remove_solution(lab: &Lab, solved: &Solved, ignored: &Untracked, tree: &mut Tree) -> Result<()> {
    let lab = &lab.with_practical();
    let name = &lab.folder.name;
    tree.retain(|path, _| !is_for_instructors(path));
    let mut crate_roots = vec!["src/lib.rs".to_owned()];
    crate_roots.extend(lab.sheet.practical.iter().flat_map(crate_roots_of));
    for file in whole_file::solution_files(lab) {
        tree.remove(&lab.file(&file));
    }
    for (file, text) in student_files(lab, solved)? {
        if file == "src/main.rs" || file.starts_with("src/bin/") {
            crate_roots.push(file.clone());
        }
        tree.insert(lab.file(&file), text.into());
    }

    // Store the task list and the known mistakes for the hints, because neither can be derived once the
    // solutions are removed.
    let tasks = serde_json::to_string_pretty(&hint_data::tasks(lab))?;
    let mistakes =
        mistakes::rot13(&serde_json::to_string_pretty(&hint_data::mistakes_without(lab, ignored))?);
    tree.insert(format!("{name}/{}", tasks::FILE), (tasks + "\n").into());
    tree.insert(format!("{name}/{}", mistakes::FILE), (mistakes + "\n").into());

    for root in crate_roots {
        let path = format!("{name}/{root}");
        if let Some(text) = tree.get(&path).and_then(tree::File::text) {
            let allowed = regions::allow(text);
            tree.insert(path, allowed.into());
        }
    }

    // Solution markers are only processed in student files, so a marked solution in any other file would be
    // handed out.
    let leaked = tree::task_sources(tree, lab).find(|(_, text)| regions::any(text));
    if let Some((path, _)) = leaked {
        bail!(
            "{path} has a solution region but is not in student_files of {}; next: list it there, or move it out of the lab",
            lab.manifest_file()
        );
    }
    Ok(())
}

/// Returns the student files of `lab` as a starter has them, keyed by their path within the lab.
fn student_files(lab: &Lab, solved: &Solved) -> Result<BTreeMap<String, String>> {
    let is_solved = |region: &regions::Region| solved.contains(&lab.folder.name, &region.part);
    let mut files = whole_file::student_code(lab, is_solved, &placeholders(lab, solved))?;
    for text in files.values_mut() {
        *text = unfinished::silence_warnings(text);
    }
    Ok(files)
}

/// Returns the placeholders of the tasks that follow a solved part, whose solution may call them.
///
/// Students who write that part themselves add the placeholders as the handout tells them to.
fn placeholders(lab: &Lab, solved: &Solved) -> BTreeMap<String, String> {
    let Some(first_solved) = lab.sheet.parts.iter().find(|part| solved.contains(&lab.folder.name, &part.id))
    else {
        return BTreeMap::new();
    };
    let mut placeholders = lab.sheet.until.clone();
    placeholders.retain(|task, _| regions::part_of_task(task).is_some_and(|part| part > first_solved.id));
    placeholders
}

/// Returns the files, relative to the lab, that may be the root of a crate with tasks of `practical`.
fn crate_roots_of(practical: &Practical) -> Vec<String> {
    let package = Path::new(&practical.package);
    let mut roots =
        vec![format!("{}/src/lib.rs", practical.package), format!("{}/src/main.rs", practical.package)];
    for file in practical.files.iter().filter(|file| file.ends_with(".rs")) {
        if ["tests", "src/bin"].iter().any(|dir| Path::new(file).parent() == Some(&package.join(dir))) {
            roots.push(file.clone());
        }
    }
    roots
}

/// Replaces the starter's files with those in the workspace or archive `folder`, and returns the student files that are
/// missing.
fn apply_submission(
    folder: &Path,
    labs: &[Lab],
    requested: &[Folder],
    tree: &mut Tree,
) -> Result<Vec<String>> {
    let mut submitted = BTreeSet::new();
    let mut missing = Vec::new();
    for lab in labs.iter().filter(|lab| requested.contains(&lab.folder)) {
        let name = &lab.folder.name;
        if !folder.is_file() && !folder.join(name).is_dir() {
            bail!("{} has no directory {name}; expected a student's workspace or archive", folder.display());
        }
        for package in [lab.clone()].into_iter().chain(lab.practical_package()) {
            for (file, bytes) in super::grade::accepted_files(folder, &package, tree) {
                let executable = external::contains(&package, &file);
                submitted.insert(package.file(&file));
                tree.insert(package.file(&file), tree::File { bytes, executable });
            }
        }
        if folder.is_file() && !submitted.iter().any(|path| path.starts_with(&lab.file(""))) {
            bail!(
                "no file of {name} can be read from {}; expected the archive of `cargo course submit`, or a student's workspace",
                folder.display()
            );
        }
        missing.extend(lab.with_practical().student_paths().filter(|path| !submitted.contains(path)));
    }
    Ok(missing)
}

/// Rejects an output directory that is not empty or is inside the course repository.
fn check_output_dir(out: &Path, workspace: &Workspace) -> Result<()> {
    match fs::read_dir(out).map(|mut entries| entries.next()) {
        Ok(Some(_)) => bail!("{} is not empty; next: choose a new or empty directory", out.display()),
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            bail!(
                "cannot use {} as the output directory: {error}; next: choose a new or empty directory",
                out.display()
            )
        }
        _ => {}
    }

    let absolute = std::path::absolute(out)?;
    // A path that does not exist yet cannot be canonicalized, so use its closest existing ancestor.
    let existing_ancestor =
        absolute.ancestors().find_map(|folder| folder.canonicalize().ok()).unwrap_or(absolute);
    if existing_ancestor.starts_with(&workspace.root) && !existing_ancestor.starts_with(workspace.target()) {
        bail!(
            "{} is inside the course repository; next: choose a directory outside it, such as ../my-labs",
            out.display()
        );
    }
    Ok(())
}
