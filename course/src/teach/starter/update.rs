//! `cargo course starter --update` in the course's repository: generates the current version of an existing starter,
//! which [`crate::update`] then merges into it.

use crate::teach::starter::unfinished::silence_warnings;
use crate::teach::starter::{self, PathHandout, dead_links, manifest, strays};
use crate::update::{self, NewStarter};
use crate::workspace::given;
use crate::workspace::given::checksums::Checksums;
use crate::workspace::paths;
use crate::workspace::plan::Plan;
use crate::workspace::solved::Solved;
use anyhow::{Context, Result, bail};
use course_run::lab::{self, Folder, primer};
use course_run::show;
use course_run::workspace::{Workspace, files};
use simnet::text::quoted;
use std::path::Path;

/// What an update changes, apart from bringing the files up to date.
pub struct Changes<'a> {
    /// The labs to add.
    pub add: &'a [String],
    /// The parts to hand out with their solutions, in addition to those that already were.
    pub solved: Solved,
    /// The path to follow from now on.
    pub path: Option<&'a str>,
    /// The stage of the path to move to.
    pub stage: Option<usize>,
}

/// Updates the starter at `out`.
pub fn run(out: &Path, changes: Changes, workspace: &Workspace) -> Result<u8> {
    let out_name = out.display();
    let existing = Workspace::at(out).ok().filter(Workspace::is_starter);
    let existing = existing.with_context(|| {
        format!(
            "{out_name} is not a starter; next: create one by running this command without --add and --update, and with --path if it has --stage"
        )
    })?;
    update::ensure_known_version(&existing, "update the course first")?;

    let existing_labs: Vec<String> = lab::folders(&existing)?.into_iter().map(|folder| folder.name).collect();
    let mut added: Vec<Folder> =
        changes.add.iter().map(|name| lab::find_folder(workspace, name)).collect::<Result<_>>()?;
    // If the manifest has no `labs` list, every lab in the starter is assigned.
    let mut assigned_labs = existing.assigned_labs();
    if assigned_labs.is_empty() {
        assigned_labs = existing_labs.clone();
        // A failed update can have left the directories of labs that it was adding only as dependencies.
        let root = manifest::parse(&files::read(&existing.root.join(manifest::ROOT))?, manifest::ROOT)?;
        assigned_labs.retain(|name| manifest::members(&root).contains(&name.as_str()));
    }
    if let Some(duplicate) = added.iter().find(|folder| was_assigned(&existing, folder)) {
        bail!("{out_name} already includes {}; next: use --update to update it", duplicate.name);
    }
    assigned_labs.retain(|name| added.iter().all(|folder| folder.name != *name));

    let mut all_solved = Solved::read(&existing);
    all_solved.add_all(&changes.solved);
    let mut route = None;
    if let Some(handout) = path_handout(&existing, &changes, &all_solved, workspace)? {
        all_solved.add_all(&handout.solved);
        for folder in handout.labs {
            if !assigned_labs.contains(&folder.name) && !added.contains(&folder) {
                added.push(folder);
            }
        }
        route = Some(handout.route);
    }

    assigned_labs.extend(added.iter().map(|folder| folder.name.clone()));
    let mut requested =
        existing_labs.iter().map(|name| lab::find_folder(workspace, name)).collect::<Result<Vec<_>>>()?;
    requested.extend(added);
    let (mut labs, mut tree) =
        starter::derive_for_students(workspace, &requested, &all_solved, route.as_ref())?;
    starter::ensure_solved_labs_included(&all_solved, &labs)?;
    starter::warn_about_unsolved_dependencies(workspace, &all_solved, &labs, route.as_ref())?;
    strays::refuse_untracked(workspace, &strays::sources(&labs, &tree)?)?;
    dead_links::name_unexpected(workspace, &tree);
    if assigned_labs.len() == labs.len() {
        assigned_labs.clear();
    }
    manifest::set_starter_list(&mut tree, "labs", &assigned_labs)?;

    labs.extend(primer::find(workspace)?);
    let new = NewStarter { files: tree, labs, solved: all_solved, silence_warnings };
    let mut plan = Plan::new(&existing);
    let mut page = update::changed_copies::undo(&mut plan, &new.files)?;
    let outdated = super::outdated::summary(workspace, &plan, &new)?;
    page.push_str(&update::plan_merge(&mut plan, &new, out)?);
    page.push_str(&update::apply(plan)?);
    page.push_str(&outdated);

    let next = match (changes.add.first(), &route) {
        (Some(lab), _) => format!("cargo course watch {}", lab::find(workspace, lab)?.short()),
        (None, Some(route)) if changes.path.is_some() || changes.stage.is_some() => {
            page.push_str(&format!("\n{}:\n{}", route.heading(), starter::list_steps(route)));
            "cargo course next".to_owned()
        }
        _ => "git diff --stat".to_owned(),
    };
    // The build can take minutes, and an interruption must not hide the conflicts.
    show::out(&page);
    show::out(&update::own_code::build(&existing, &new));
    show::out(&format!("\nnext:\n  cd {}\n  {next}\n", quoted(out)));
    show::out(&update::ignored::warning(out, &new.files));
    Ok(0)
}

/// Whether the `existing` workspace has got `lab` as an assignment, and not only a part of it from a failed update.
fn was_assigned(existing: &Workspace, lab: &Folder) -> bool {
    // An update writes the checksums last, so without them it may be incomplete.
    let Some(checksums) = Checksums::read(existing) else { return false };
    let assigned = Workspace { root: existing.root.join(given::FOLDER) }.assigned_labs();
    checksums.contains(&format!("{}/Cargo.toml", lab.name))
        && !checksums.has_changed(existing, manifest::ROOT)
        && (assigned.is_empty() || assigned.contains(&lab.name))
}

/// Returns the stage that the workspace is in after the update, or `None` if it follows no path.
fn path_handout(
    existing: &Workspace,
    changes: &Changes,
    solved: &Solved,
    workspace: &Workspace,
) -> Result<Option<PathHandout>> {
    let (name, current_stage) = match (paths::recorded_path(existing)?, changes.path) {
        (Some((name, _)), Some(other)) if other != name => (other.to_owned(), 1),
        (Some(recorded), _) => recorded,
        (None, Some(name)) => (name.to_owned(), 1),
        (None, None) if changes.stage.is_some() => {
            bail!(
                "{} follows no path, so it has no stages; next: add --update --path NAME",
                existing.root.display()
            )
        }
        (None, None) => return Ok(None),
    };

    let stage = changes.stage.unwrap_or(current_stage);
    if (1..current_stage).contains(&stage) {
        bail!(
            "{} is in stage {current_stage}, and an update cannot take back its solutions; next: create a new starter with --path {name} --stage {stage}",
            existing.root.display()
        );
    }
    Ok(Some(PathHandout::new(workspace, &name, stage, solved)?))
}
