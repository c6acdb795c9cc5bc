//! Type-checks every wrong solution of the real labs, which takes far less time than testing them.

use super::bug::{self, Bug};
use super::shared_build;
use crate::teach::starter::subset;
use crate::tree;
use course_run::cargo::Build;
use course_run::lab::{self, Lab};
use course_run::workspace::Workspace;
use std::path::Path;

/// Returns the directory of the package that `bug` changes, relative to the workspace.
fn package_of(lab: &Lab, bug: &Bug) -> String {
    match &lab.sheet.practical {
        Some(practical) if bug.is_in_practical(lab) => lab.file(&practical.package),
        _ => lab.folder.name.clone(),
    }
}

#[test]
#[ignore = "needs flatc and several minutes; `.ci/run wrong-solutions` runs it"]
fn every_wrong_solution_compiles() -> anyhow::Result<()> {
    let workspace = Workspace::at(Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap())?;
    let original = subset::read(&workspace, &lab::folders(&workspace)?, false)?;
    let root = workspace.target().join("bugs/type-check");
    // The lints have already checked the dependencies there.
    let target = workspace.target().join("lint");
    let errors_of = |package: &str| {
        let build = Build { root: &root, target: Some(&target), verbose: false };
        let built = build.run(&["check", "--manifest-path", &format!("{package}/Cargo.toml")])?;
        anyhow::Ok(if built.ok { None } else { Some(built.errors) })
    };

    let mut checked = 0;
    let mut broken = Vec::new();
    for lab in lab::all(&workspace)? {
        let bugs = bug::all(&lab.folder.path)?;
        for (package, bugs) in course_run::show::grouped(bugs.iter().map(|bug| (package_of(&lab, bug), bug)))
        {
            let shared = shared_build::compile(&root, &original, &package, &bugs, || errors_of(&package))?;
            for bug in bugs.iter().filter(|bug| !shared.contains(bug)) {
                tree::write(&root, &original)?;
                bug.apply(&root, false)?;
                broken
                    .extend(errors_of(&package)?.map(|errors| format!("{}:\n{errors}", bug.path.display())));
            }
            checked += bugs.len();
        }
    }

    println!("{checked} wrong solutions were checked");
    assert!(checked > 0 && broken.is_empty(), "these do not compile:\n{}", broken.join("\n"));
    Ok(())
}
