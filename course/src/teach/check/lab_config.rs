//! Checks that a lab's `lab.toml` is consistent with itself and with the lab's directory.

use super::{Checked, Linter};
use course_run::lab::{Lab, StarterResult, Test};
use simnet::WorldKind;
use std::collections::BTreeSet;

/// The entry of `worlds` for a lab that can be model checked.
const CHECKED: &str = "checked";

/// The topology for trying a lab at Mininet's prompt (`mn --custom`), relative to the lab's directory.
const MININET_TOPOLOGY: &str = "mininet/topo.py";

/// Checks the metadata, files, parts and tests that `lab.toml` declares.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let mut file = linter.file(lab.file("lab.toml"));
    check_metadata(&mut file, lab);
    check_worlds(&mut file, lab);
    check_files(&mut file, lab);
    check_parts(&mut file, lab);
    check_tests(&mut file, lab);
}

/// Checks the number, topic, title and summary.
fn check_metadata(file: &mut Checked, lab: &Lab) {
    let Lab { sheet, folder } = lab;
    for (key, found, expected) in [
        ("number", sheet.number.to_string(), folder.number.to_string()),
        ("topic", format!("{:?}", sheet.topic), format!("{:?}", folder.topic)),
    ] {
        if found != expected {
            let next = format!("correct the {key}, or rename the directory");
            file.at(
                key,
                &format!("{key} = {found}"),
                &format!("{key} = {expected}, to match the directory name"),
                &next,
            );
        }
    }
    for (key, value) in [("title", &sheet.title), ("summary", &sheet.summary)] {
        if value.trim().is_empty() {
            file.at(key, &format!("an empty {key}"), &format!("a {key} for the lab"), "write one");
        }
    }
}

/// Checks that the worlds are known, and that Mininet has a topology.
fn check_worlds(file: &mut Checked, lab: &Lab) {
    let Lab { sheet, folder } = lab;
    let mut known = WorldKind::BUILT_IN.map(|world| world.to_string()).to_vec();
    known.insert(1, CHECKED.to_owned());
    let worlds = known.join(", ");
    if sheet.worlds.is_empty() {
        file.at(
            "worlds",
            "no worlds",
            &format!("some of: {worlds}"),
            "list the worlds that the lab's program supports",
        );
    }
    for world in sheet.worlds.iter().filter(|world| !known.contains(&world.to_string())) {
        file.at("worlds", &format!("the world \"{world}\""), &format!("one of: {worlds}"), "correct it");
    }
    if sheet.worlds.contains(&WorldKind::Mininet) && !folder.path.join(MININET_TOPOLOGY).is_file() {
        let expected = format!("a Mininet topology in {}", lab.file(MININET_TOPOLOGY));
        let next = "create the topology, or remove \"mininet\" from `worlds`";
        file.at("worlds", "the world \"mininet\" without a topology", &expected, next);
    }
}

/// Checks that the listed files exist, and that every student file belongs to a part.
fn check_files(file: &mut Checked, lab: &Lab) {
    let Lab { sheet, folder } = lab;
    for path in sheet.student_files.iter().chain(&sheet.picture) {
        if !folder.path.join(path).is_file() {
            let found = format!("\"{path}\", which does not exist");
            file.at(
                path,
                &found,
                &format!("a file in {}", folder.name),
                "correct the name, or create the file",
            );
        }
    }
    for student_file in &sheet.student_files {
        if !lab.with_practical().sheet.parts.iter().any(|part| part.files.contains(student_file)) {
            let found =
                format!("\"{student_file}\", which is in student_files but not in the `files` of any part");
            let expected = "every student file listed in the part that edits it";
            file.at(student_file, &found, expected, "add it to `files` of a [[part]]");
        }
    }
}

fn check_parts(file: &mut Checked, lab: &Lab) {
    for (letter, part) in ('a'..).zip(&lab.sheet.parts) {
        if part.id != letter.to_string() {
            let found = format!("a part with id = \"{}\"", part.id);
            let expected = format!("id = \"{letter}\": parts are a, b, c, … in order");
            file.at(&part.id, &found, &expected, "correct the id, and the names of its tests");
        }
        if part.tests.is_empty() {
            let found = format!("{} without a [[part.test]]", part.name());
            file.at(&part.title, &found, "at least one graded test in every part", "add one");
        } else if part.points() == 0 {
            let found = format!("{} without points", part.name());
            file.at(
                &part.title,
                &found,
                "at least one point in every part",
                "give points to one of its tests",
            );
        }
        if !part.hours.is_finite() || part.hours <= 0.0 {
            let found = format!("hours = {}", part.hours);
            file.at(&part.title, &found, "a positive number of hours", "estimate how long the part takes");
        }
        for part_file in part.files.iter().filter(|part_file| !lab.sheet.student_files.contains(part_file)) {
            let found = format!("\"{part_file}\", which is in {} but not in student_files", part.name());
            let next = "add it to student_files, or remove it from the part";
            file.at(part_file, &found, "a file that a student may change", next);
        }
    }
}

fn check_tests(file: &mut Checked, lab: &Lab) {
    let mut names = BTreeSet::new();
    for (part, test @ Test { name, .. }) in lab.tests() {
        if let Some(with) = &test.with {
            let is_earlier_part = *with < part.id && lab.sheet.parts.iter().any(|other| other.id == *with);
            if !is_earlier_part || test.starter == StarterResult::Green {
                let expected = format!("a part before {}, on a test with starter = \"red\"", part.id);
                file.at(
                    "with",
                    &format!("with = \"{with}\" on {name}"),
                    &expected,
                    "correct or remove `with`",
                );
            }
        }

        let prefix = format!("part_{}_", part.id);
        for (what, name) in [("test", name), ("test file", &test.file)] {
            if !name.starts_with(&prefix) {
                let found = format!("the {what} `{name}` in {}", part.name());
                let expected =
                    format!("a name that starts with `{prefix}` and states the property being tested");
                file.at(name, &found, &expected, "rename it, here and in tests/");
            }
        }

        let mut report =
            |what: &str, expected, next| file.at(name, &format!("`{name}` {what}"), expected, next);
        if !names.insert(name) {
            report("twice", "a unique name for every graded test", "remove or rename one of them");
        }
        if test.points == 0 && test.starter == StarterResult::Red {
            report(
                "with points = 0",
                "at least one point, unless the test passes in the starter",
                "give it points, or remove it from lab.toml",
            );
        }
        if test.proves.trim().is_empty() {
            report("with an empty `proves`", "one sentence that states what a pass proves", "write one");
        }
    }

    if !lab.graded().any(|test| test.starter == StarterResult::Green) {
        let expected =
            "at least one test that passes in a fresh starter, so that students can verify their setup";
        let next = "set starter = \"green\" on a test that needs none of the tasks";
        file.at("starter", "no test with starter = \"green\"", expected, next);
    }
}
