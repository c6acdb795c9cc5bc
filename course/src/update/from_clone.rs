//! `cargo course starter WORKSPACE --update` in a starter: a student upgrades their own workspace from a fresh clone of
//! the instructor's starter. The new files are those in the clone's `.given/`.

use super::hand_edits::{HandEdits, MissingEdits};
use super::merge::read_given;
use super::{NewStarter, changed_copies};
use crate::tree;
use crate::workspace::git::{git, is_shallow};
use crate::workspace::given;
use crate::workspace::given::checksums::{self, Checksums};
use crate::workspace::plan::Plan;
use crate::workspace::solved::Solved;
use crate::workspace::{COMMIT_FILE, LOCK_FILE};
use anyhow::{Context, Result, bail, ensure};
use course_run::lab::{self, primer};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::text::quoted;
use std::path::Path;

/// Continues the error about any other use of `starter` in a starter.
pub const USAGE: &str = ", which accepts only `cargo course starter WORKSPACE --update` (see \"Get fixes and upgrades\" in README.md)";

/// The advice if the command runs in the wrong directory.
const USE_A_FRESH_CLONE: &str =
    "run this command in a fresh clone of your instructor's starter, and name your own workspace";

/// Whether the tool's arguments ask for this update or for its help, and for nothing else that `starter` does.
pub fn is_requested() -> bool {
    let arguments = std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned());
    let (flags, words): (Vec<String>, Vec<String>) =
        arguments.partition(|argument| argument.starts_with('-'));
    let are_allowed = flags.iter().all(|flag| ["--update", "--help", "-h"].contains(&flag.as_str()));
    match words.as_slice() {
        [help, command] if help == "help" => command == "starter",
        [command, ..] => command == "starter" && are_allowed && !flags.is_empty(),
        [] => false,
    }
}

/// Updates the workspace at `out` to the starter `clone`, and prints the git commands that record the update.
/// For the last argument, see [`NewStarter::silence_warnings`].
pub fn run(out: &Path, clone: &Workspace, silence_warnings: fn(&str) -> String) -> Result<u8> {
    let existing = Workspace::at(out).ok().filter(Workspace::is_starter).with_context(|| {
        format!(
            "{} is not a student's workspace; next: name the directory that has your labs and their Cargo.toml",
            out.display()
        )
    })?;
    super::ensure_known_version(&existing, USE_A_FRESH_CLONE)?;
    ensure_separate(clone, &existing)?;
    ensure_no_unfinished_merge(&existing)?;
    let new = read_starter(clone, silence_warnings)?;
    ensure_nothing_is_taken_back(&new, &existing)?;
    ensure_not_older(clone, &existing)?;

    let mut plan = Plan::new(&existing);
    let mut page = changed_copies::undo(&mut plan, &new.files)?;
    let edits = HandEdits::find(clone, &new, &plan)?;
    let restored = edits.undo_withdrawn(&mut plan)?;
    page.push_str(&super::plan_merge(&mut plan, &new, out)?);
    let changed_in_clone = adopt_checksums(clone, &mut plan)?;
    let missing = edits.merge(&mut plan)?;
    page.push_str(&super::apply(plan)?);
    let commands = git_commands(clone, &existing, &missing);

    let source = clone.root.display();
    page.push_str(&list(
        &format!("warning: the update has used these changed copies in {source}/{}; tell your instructor if the clone is fresh", given::FOLDER),
        &changed_in_clone,
    ));
    page.push_str(&list("restored these files, because your instructor has withdrawn an edit", &restored));
    page.push_str(&list(
        &format!("you and your instructor have both edited these files; merge those in {source} into yours"),
        &missing.contested,
    ));
    page.push_str(&list(
        &format!(
            "kept your versions of these files; unless the changes are your own, make them match {source}"
        ),
        &missing.unexplained,
    ));
    if commands.is_empty() {
        page.push_str(&list(
            &format!("your instructor has edited these files; copy them from {source}"),
            &missing.changed,
        ));
        page.push_str(&list("your instructor has deleted these files; delete yours too", &missing.deleted));
    }

    show::out(&page);

    let mut next = format!("\nnext:\n  cd {}\n", quoted(out));
    for command in commands {
        next.push_str(&format!("  {command}\n"));
    }
    show::out(&format!("{next}  cargo course labs\n"));
    show::out(&super::ignored::warning(out, &new.files));
    // The build can take minutes, and an interruption must not hide the conflicts or the commands.
    show::out(&super::own_code::build(&existing, &new));
    Ok(0)
}

/// Gives the workspace of `plan` the checksums of `clone`, so that no changed copy of the clone passes for an original.
/// Returns the paths of those copies.
fn adopt_checksums(clone: &Workspace, plan: &mut Plan) -> Result<Vec<String>> {
    let Some(checksums) = Checksums::read(clone) else { return Ok(Vec::new()) };
    let path = given::copy_path(checksums::FILE);
    plan.write(&path, tree::read_file(&clone.root.join(&path))?);
    Ok(Vec::from_iter(checksums.changed_copies(clone)))
}

/// Formats `paths` below a `heading`. The text is empty if there are none.
fn list(heading: &str, paths: &[String]) -> String {
    if paths.is_empty() { String::new() } else { format!("\n{heading}:\n  {}\n", paths.join("\n  ")) }
}

/// Reads the starter in the `.given/` directory of `clone`.
fn read_starter(clone: &Workspace, silence_warnings: fn(&str) -> String) -> Result<NewStarter> {
    let pristine = Workspace { root: clone.root.join(given::FOLDER) };
    ensure!(
        pristine.is_starter(),
        "{} is missing or incomplete, and the update takes its files from there; next: {USE_A_FRESH_CLONE}",
        pristine.root.display()
    );

    let mut files = read_given(clone)?;
    files.extend(tree::read_existing(&clone.root, [LOCK_FILE, COMMIT_FILE])?);
    let mut labs = lab::all(&pristine)?;
    labs.extend(primer::find(&pristine)?);
    Ok(NewStarter { files, labs, solved: Solved::read(&pristine), silence_warnings })
}

fn ensure_separate(clone: &Workspace, existing: &Workspace) -> Result<()> {
    ensure!(
        clone.root != existing.root,
        "a workspace cannot be updated from itself; next: {USE_A_FRESH_CLONE}"
    );
    ensure!(
        !clone.root.starts_with(&existing.root),
        "this clone is inside {}, so git would add it to your repository; next: move the clone next to your workspace",
        existing.root.display()
    );
    Ok(())
}

/// Fails if a `git pull` has stopped at conflicts. It has then replaced `.given/`, and left markers in the student's code.
fn ensure_no_unfinished_merge(existing: &Workspace) -> Result<()> {
    for (marker, command) in [("MERGE_HEAD", "merge"), ("rebase-merge", "rebase"), ("rebase-apply", "rebase")]
    {
        if let Some(path) = git(existing, &["rev-parse", "--git-path", marker])
            && existing.root.join(path).exists()
        {
            bail!(
                "{0} is in the middle of a git {command}; next: undo it with `git -C {0} {command} --abort`, and repeat this command",
                quoted(&existing.root)
            );
        }
    }
    Ok(())
}

/// Fails if the update would remove a lab or a solution from the `existing` workspace.
fn ensure_nothing_is_taken_back(new: &NewStarter, existing: &Workspace) -> Result<()> {
    let next = "check that this is a fresh clone of the starter that your workspace came from";
    let already_solved = Solved::read(existing);
    for folder in lab::folders(existing)? {
        let Some(lab) = new.labs.iter().find(|lab| lab.folder.name == folder.name) else {
            // A student's own directory, such as a backup, may be named like a lab.
            ensure!(
                !existing.root.join(given::FOLDER).join(&folder.name).is_dir(),
                "your workspace has the lab {}, which this starter lacks; next: {next}",
                folder.name
            );
            continue;
        };
        for part in &lab.sheet.parts {
            ensure!(
                !already_solved.contains(&folder.name, &part.id)
                    || new.solved.contains(&folder.name, &part.id),
                "your workspace came with the solution of Part {} of {}, which this starter lacks; next: {next}",
                part.id.to_uppercase(),
                folder.name
            );
        }
    }
    Ok(())
}

/// Fails if git shows that the `existing` workspace already has a later starter than `clone`.
fn ensure_not_older(clone: &Workspace, existing: &Workspace) -> Result<()> {
    // With the same checksums, a later commit in `.given/` is only a student's slip.
    if Checksums::read(clone).is_some_and(|checksums| Checksums::read(existing) == Some(checksums)) {
        return Ok(());
    }

    let Some(commit) = git(clone, &["rev-list", "-1", "HEAD", "--", given::FOLDER]) else { return Ok(()) };
    if git(existing, &["merge-base", "--is-ancestor", &commit, "HEAD"]).is_none() {
        return Ok(());
    }
    // The workspace may have recorded the commit as merged, but not yet have its files.
    let later =
        git(existing, &["rev-list", &format!("{commit}..HEAD"), "--", given::FOLDER]).unwrap_or_default();
    ensure!(
        later.is_empty() || read_given(clone)? == read_given(existing)?,
        "{} already has a later starter than this one; next: {USE_A_FRESH_CLONE}",
        existing.root.display()
    );
    Ok(())
}

/// Returns the commands that commit the update, and record the commit of `clone` as merged without changing any file.
/// There are none unless both are git repositories.
fn git_commands(clone: &Workspace, existing: &Workspace, missing: &MissingEdits) -> Vec<String> {
    let Some(commit) = git(clone, &["rev-parse", "--short=12", "HEAD"]) else { return Vec::new() };
    let Some(status) = git(existing, &["status", "--porcelain", "--untracked-files=normal"]) else {
        return Vec::new();
    };
    let source = quoted(&clone.root);

    let mut commands = Vec::new();
    if is_shallow(clone) {
        commands.push(format!("git -C {source} fetch --unshallow"));
    }
    commands.push(format!("git fetch {source}"));
    if !status.is_empty() || !missing.changed.is_empty() || !missing.deleted.is_empty() {
        commands.push("git add --all".to_owned());
        commands
            .extend(missing.changed.iter().map(|path| format!("git checkout {commit} -- {}", quoted(path))));
        commands.extend(missing.deleted.iter().map(|path| format!("git rm --force -- {}", quoted(path))));
        commands.push("git commit --quiet --allow-empty --message 'Upgrade the starter'".to_owned());
    }
    // A repository that was made from a template or an archive shares no commit with the instructor's.
    commands
        .push(format!("git merge --strategy=ours --no-ff --no-edit --allow-unrelated-histories {commit}"));
    // A rebase would drop that merge, and apply the student's old commits to the new starter.
    commands.push("git config pull.rebase false".to_owned());
    commands
}
