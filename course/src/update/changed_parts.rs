//! Names the parts whose graded tests or points an update changes.

use crate::syntax::code_lines;
use crate::tree::{self, Tree};
use course_run::lab::{self, Lab, Manifest, Part};
use std::collections::{BTreeMap, BTreeSet};

/// Returns a paragraph about the `labs` of the starter `new` that `old` has too. It is empty if no part has changed.
pub fn summary(labs: &[Lab], old: &Tree, new: &Tree) -> String {
    let mut lines = String::new();
    for lab in labs.iter().filter(|lab| !lab.is_primer()) {
        let name = &lab.folder.name;
        let Ok(text) = tree::text(old, &lab.manifest_file()) else { continue };
        let Ok(before) = lab::parse::<Manifest>(text) else {
            lines.push_str(&format!("  {name}: possibly, because its earlier lab.toml cannot be read\n"));
            continue;
        };

        for part in &lab.sheet.parts {
            let changes = match before.parts.iter().find(|earlier| earlier.id == part.id) {
                Some(earlier) => changes(lab, earlier, part, old, new),
                None => vec!["added".to_owned()],
            };
            if !changes.is_empty() {
                lines.push_str(&format!("  {name}, {}: {}\n", part.name(), changes.join("; ")));
            }
        }
        for removed in before.parts.iter().filter(|part| lab.part(&part.id).is_err()) {
            lines.push_str(&format!("  {name}, {}: removed\n", removed.name()));
        }
    }
    if lines.is_empty() { lines } else { format!("\ngraded tests or points have changed in:\n{lines}") }
}

fn changes(lab: &Lab, earlier: &Part, part: &Part, old: &Tree, new: &Tree) -> Vec<String> {
    let old_points = points_by_test(earlier);
    let new_points = points_by_test(part);

    let mut changes = Vec::new();
    if old_points.keys().ne(new_points.keys()) || test_code(lab, earlier, old) != test_code(lab, part, new) {
        changes.push("tests".to_owned());
    }
    if earlier.points() != part.points() {
        changes.push(format!("points, from {} to {}", earlier.points(), part.points()));
    } else if old_points != new_points {
        changes.push("points, with the same total".to_owned());
    }
    changes
}

fn points_by_test(part: &Part) -> BTreeMap<&str, u32> {
    part.tests.iter().map(|test| (test.name.as_str(), test.points)).collect()
}

/// Returns the code of the test files of `part`, and of the modules that they declare.
fn test_code<'a>(lab: &Lab, part: &Part, starter: &'a Tree) -> Vec<&'a str> {
    let files: BTreeSet<String> = part.tests.iter().map(|test| lab.file_of(test)).collect();
    let own: Vec<&str> =
        files.iter().filter_map(|path| tree::text(starter, path).ok()).flat_map(code_lines).collect();

    let mut code = own.clone();
    for (path, text) in tree::sources(starter) {
        let Some(name) = path.strip_prefix(&lab.file("tests/")) else { continue };
        let declaration = format!("mod {};", name.split(['/', '.']).next().unwrap_or_default());
        let attribute = format!("#[path = \"{name}\"]");
        if own.iter().any(|line| line.ends_with(&declaration) || *line == attribute) {
            code.extend(code_lines(text));
        }
    }
    code
}
