//! Selects the files of `docker/` that the labs of a starter can use.

use crate::tree::{self, Tree};
use anyhow::Result;
use course_run::lab::Lab;
use course_run::workspace::Workspace;

const README: &str = "docker/README.md";

/// The multi-call binary, which depends on every lab.
const PROGRAMS: Feature = Feature { path: "docker/programs/", heading: "## A small image for instructors" };

/// The Compose cluster, which runs the lab [`COMPOSE_TOPIC`].
const COMPOSE: Feature = Feature { path: "docker/compose.yml", heading: "## A long-running cluster" };
const COMPOSE_TOPIC: &str = "paxos";

/// Something in `docker/` that a starter may lack.
struct Feature {
    /// Its file or directory.
    path: &'static str,
    /// The heading of its section in the README.
    heading: &'static str,
}

/// Reads `docker/` and `.dockerignore` for a starter with `labs`. A course need not have them.
pub fn read(workspace: &Workspace, labs: &[Lab]) -> Result<Tree> {
    let mut tree = tree::read_existing(&workspace.root, [".dockerignore"])?;
    if workspace.root.join("docker").is_dir() {
        tree.extend(tree::read_dir(&workspace.root, "docker")?);
    }

    remove(&mut tree, &PROGRAMS);
    if labs.iter().all(|lab| lab.folder.topic != COMPOSE_TOPIC) {
        remove(&mut tree, &COMPOSE);
    }
    Ok(tree)
}

/// Removes a feature's files and its section of the README.
fn remove(tree: &mut Tree, feature: &Feature) {
    tree.retain(|path, _| !path.starts_with(feature.path));
    if let Some(page) = tree.get(README).and_then(tree::File::text) {
        let page = without_section(page, feature.heading);
        tree.insert(README.to_owned(), page.into());
    }
}

/// Returns `page` without the second-level section that starts with the line `heading`.
fn without_section(page: &str, heading: &str) -> String {
    let mut kept = String::new();
    let mut is_in_section = false;
    for line in page.lines() {
        if line.starts_with("## ") {
            is_in_section = line == heading;
        }
        if !is_in_section {
            kept.push_str(line);
            kept.push('\n');
        }
    }
    format!("{}\n", kept.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;
    use course_run::lab;
    use std::path::Path;

    /// Returns the real course's `docker/`, as a starter with only the lab `number` has it.
    fn files_for(number: &str) -> Tree {
        let workspace = Workspace::at(Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()).unwrap();
        read(&workspace, &[lab::find(&workspace, number).unwrap()]).unwrap()
    }

    #[test]
    fn starter_with_paxos_has_the_compose_cluster() {
        let files = files_for("07");
        assert!(files["docker/build"].executable);
        assert!(files.contains_key(".dockerignore"));
        assert!(files.contains_key(COMPOSE.path));
        let readme = tree::text(&files, README).unwrap();
        assert!(readme.contains(COMPOSE.heading) && !readme.contains(PROGRAMS.path), "{readme}");
        assert!(files.keys().all(|path| !path.starts_with(PROGRAMS.path)));
    }

    #[test]
    fn starter_without_paxos_does_not_mention_it() {
        let files = files_for("00");
        assert!(files.contains_key("docker/build"));
        for (path, file) in &files {
            let text = file.text().unwrap().to_lowercase();
            for word in ["paxos", "acceptor", "07", "compose.yml"] {
                assert!(!text.contains(word), "{path} mentions {word}");
            }
        }
    }
}
