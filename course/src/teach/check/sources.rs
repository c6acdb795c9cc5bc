//! Checks that source files have descriptive names and start with a module doc comment.

use super::Linter;
use crate::teach::starter::regions;
use crate::tree;
use anyhow::Result;

/// File and directory names that reveal nothing about the contents.
const VAGUE_NAMES: [&str; 8] = ["utils", "util", "common", "helpers", "helper", "manager", "misc", "shared"];

/// The items that every lab keeps in a file of the same name: a pattern that identifies the item, a
/// description, and the file.
const STANDARD_FILES: [(&str, &str, &str); 2] = [
    (" Setup for ", "the roles, cluster, storms and goal", "setup.rs"),
    (" struct Invariants", "the invariants", "rules.rs"),
];

/// Checks every Rust file under `folder`, which is relative to the workspace root.
pub fn check(linter: &mut Linter, folder: &str) -> Result<()> {
    let root = &linter.workspace.root;
    if !root.join(folder).is_dir() {
        return Ok(());
    }
    for (path, text) in tree::sources(&tree::read_dir(root, folder)?) {
        let mut file = linter.file(path);
        let mut names = path.trim_end_matches(".rs").split('/').skip(1);
        if let Some(name) = names.find(|name| VAGUE_NAMES.contains(name)) {
            let expected = "a name that describes the contents, using the paper's term";
            file.at_line(
                1,
                &format!("the name `{name}`"),
                expected,
                "rename it after the one concept that it holds, or split it",
            );
        }

        for (pattern, description, standard_file) in STANDARD_FILES {
            if path.ends_with(standard_file) {
                continue;
            }
            let defines_item = |line: &str| {
                (line.starts_with("impl") || line.starts_with("pub struct")) && line.contains(pattern)
            };
            if let Some((number, line)) = (1..).zip(text.lines()).find(|(_, line)| defines_item(line)) {
                let expected = format!("{description} in a file named `{standard_file}`, as in every lab");
                file.at_line(number, &format!("`{line}`"), &expected, "move it there");
            }
        }

        let marker_lines = if regions::is_all_solution(text) { 1 } else { 0 };
        let first = text.lines().nth(marker_lines).unwrap_or_default();
        let in_source = path.contains("/src/");
        if in_source && !first.starts_with("//!") && !first.contains("@generated") {
            file.at_line(
                1,
                &format!("`{first}`"),
                "a first line `//! …` that describes the file",
                "write it",
            );
        }
    }
    Ok(())
}
