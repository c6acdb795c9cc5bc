//! Makes Cargo, debuggers and editors work in a student's starter as they do in any Rust project.
//!
//! The starters for grading lack these settings, so a change here outdates no result.

use super::manifest;
use crate::testing::given;
use crate::tree::Tree;
use crate::update::backup;
use crate::update::own_settings::SEARCH_IGNORE_FILE;
use anyhow::{Context, Result};
use course_run::lab::Lab;
use std::path::Path;
use toml_edit::Item;

/// Adds the settings for `labs` to their `starter`.
pub fn configure<'a>(starter: &mut Tree, labs: impl IntoIterator<Item = &'a Lab>) -> Result<()> {
    let unsearched = format!("/{}/\n/{}/\n", given::FOLDER, backup::FOLDER);
    starter.insert(SEARCH_IGNORE_FILE.to_owned(), unsearched.into());

    for lab in labs {
        enable_unit_tests(starter, lab, &lab.folder.name)?;
        manifest::edit(starter, manifest::ROOT, |root| manifest::enable_debug_info(root, &lab.package()))?;
        if let Some(practical) = &lab.sheet.practical {
            configure_practical(starter, lab, &lab.file(&practical.package))?;
        }
    }
    Ok(())
}

/// Makes `cargo test` run the unit tests in the library of the package in `directory`, and in each of its programs that
/// is a student file of `lab`.
pub fn enable_unit_tests(starter: &mut Tree, lab: &Lab, directory: &str) -> Result<()> {
    let student_files: Vec<String> = lab.with_practical().student_paths().collect();
    manifest::edit(starter, &format!("{directory}/Cargo.toml"), |package| {
        if let Some(library) = package.get_mut("lib").and_then(Item::as_table_mut)
            && library.remove("test").is_some()
        {
            // The table's comment explains the removed key.
            library.decor_mut().clear();
        }

        let Some(programs) = package.get_mut("bin").and_then(Item::as_array_of_tables_mut) else {
            return Ok(());
        };
        for program in programs.iter_mut() {
            let file = program.get("path").and_then(Item::as_str).unwrap_or("src/main.rs");
            if student_files.contains(&format!("{directory}/{file}")) {
                program.remove("test");
            }
        }
        Ok(())
    })
}

/// Configures the package in `directory`, which is a workspace of its own.
fn configure_practical(starter: &mut Tree, lab: &Lab, directory: &str) -> Result<()> {
    enable_unit_tests(starter, lab, directory)?;
    manifest::edit(starter, &format!("{directory}/Cargo.toml"), |practical| {
        let name = practical.get("package").and_then(|package| package.get("name")?.as_str());
        let name = name.context("the package has no name")?.to_owned();
        manifest::enable_debug_info(practical, &name)
    })?;

    let root = "../".repeat(Path::new(directory).components().count());
    let config = format!("{directory}/{}", manifest::CARGO_CONFIG);
    starter.entry(config.clone()).or_insert_with(|| String::new().into());
    manifest::edit(starter, &config, |config| {
        manifest::alias_tool_of(config, &format!("{root}{}", manifest::ROOT))
    })
}
