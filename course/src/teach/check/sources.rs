//! Checks that files are named for their content, and begin with a line that describes it.

use super::Linter;
use crate::teach::tree;
use anyhow::Result;

/// Names without information.
const EMPTY_NAMES: [&str; 8] = ["utils", "util", "common", "helpers", "helper", "manager", "misc", "shared"];

/// What each lab keeps in a file of the same name: how its code begins, and the file.
const ROLES: [(&str, &str, &str); 2] = [
    (" Setup for ", "the roles, cluster, storms and goal", "setup.rs"),
    (" struct Invariants", "the invariants", "rules.rs"),
];

/// Checks the Rust files of a folder of the workspace.
pub fn check(linter: &mut Linter, folder: &str) -> Result<()> {
    let root = &linter.workspace.root;
    if !root.join(folder).is_dir() {
        return Ok(());
    }
    for (path, text) in tree::sources(&tree::read_folder(root, folder)?) {
        let mut file = linter.file(path);
        let mut names = path.trim_end_matches(".rs").split('/').skip(1);
        if let Some(name) = names.find(|name| EMPTY_NAMES.contains(name)) {
            let expected = "a name that says what is in it, with the paper's word for it";
            file.at_line(
                1,
                &format!("the name `{name}`"),
                expected,
                "rename it after its one idea, or split it",
            );
        }
        for (code, what, own) in ROLES.into_iter().filter(|(_, _, own)| !path.ends_with(own)) {
            let is_it = |line: &str| {
                (line.starts_with("impl") || line.starts_with("pub struct")) && line.contains(code)
            };
            if let Some((number, line)) = (1..).zip(text.lines()).find(|(_, line)| is_it(line)) {
                let expected = format!("{what} in a file `{own}`, as in every lab");
                file.at_line(number, &format!("`{line}`"), &expected, "move it there");
            }
        }
        let first = text.lines().next().unwrap_or_default();
        let in_source = path.contains("/src/");
        if in_source && !first.starts_with("//!") && !first.contains("@generated") {
            file.at_line(
                1,
                &format!("`{first}`"),
                "a first line `//! …` that says what the file is",
                "write it",
            );
        }
    }
    Ok(())
}
