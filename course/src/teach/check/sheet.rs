//! Checks that a `lab.toml` agrees with itself and with the folder.

use super::{Checked, Linter};
use crate::lab::{Lab, Light, Test};
use std::collections::BTreeSet;

const WORLDS: [&str; 5] = ["sim", "checked", "local", "docker", "mininet"];

/// Checks the sheet of a lab.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let mut file = linter.file(lab.file("lab.toml"));
    let Lab { sheet, folder } = lab;
    for (key, read, expected) in [
        ("number", sheet.number.to_string(), folder.number.to_string()),
        ("topic", format!("{:?}", sheet.topic), format!("{:?}", folder.topic)),
    ] {
        if read != expected {
            let next = format!("correct the {key}, or rename the folder");
            file.at(
                key,
                &format!("{key} = {read}"),
                &format!("{key} = {expected}, as the folder says"),
                &next,
            );
        }
    }
    for (key, value) in [("title", &sheet.title), ("summary", &sheet.summary)] {
        if value.trim().is_empty() {
            file.at(key, &format!("an empty {key}"), &format!("the {key} in words"), "write it");
        }
    }
    let worlds = WORLDS.join(", ");
    if sheet.worlds.is_empty() {
        file.at("worlds", "no worlds", &format!("some of: {worlds}"), "name those of the binary");
    }
    for world in sheet.worlds.iter().filter(|world| !WORLDS.contains(&world.as_str())) {
        file.at("worlds", &format!("the world \"{world}\""), &format!("one of: {worlds}"), "correct it");
    }
    for named in sheet.student_files.iter().chain(&sheet.picture) {
        if !folder.path.join(named).is_file() {
            let read = format!("\"{named}\", which does not exist");
            file.at(
                named,
                &read,
                &format!("a file of {}", folder.name),
                "correct the name, or write the file",
            );
        }
    }
    for student in &sheet.student_files {
        if !sheet.parts.iter().any(|part| part.files.contains(student)) {
            let read = format!("\"{student}\" among student_files and in no part's files");
            let expected = "each file of a student in the part that it is written in";
            file.at(student, &read, expected, "add it to `files` of a [[part]]");
        }
    }
    check_parts(&mut file, lab);
    check_tests(&mut file, lab);
}

fn check_parts(file: &mut Checked, lab: &Lab) {
    for (letter, part) in ('a'..).zip(&lab.sheet.parts) {
        if part.id != letter.to_string() {
            let read = format!("a part with id = \"{}\"", part.id);
            let expected = format!("id = \"{letter}\": parts are a, b, c, … in order");
            file.at(&part.id, &read, &expected, "correct the id, and the names of its tests");
        }
        if part.tests.is_empty() {
            let read = format!("{} without a [[part.test]]", part.name());
            file.at(&part.title, &read, "at least one graded test: a part ends with its tests", "add one");
        }
        if !part.hours.is_finite() || part.hours <= 0.0 {
            let read = format!("hours = {}", part.hours);
            file.at(&part.title, &read, "how long the part takes", "write an estimate");
        }
        for one in part.files.iter().filter(|one| !lab.sheet.student_files.contains(one)) {
            let read = format!("\"{one}\" in {} and not among student_files", part.name());
            let next = "add it to student_files, or take it out of the part";
            file.at(one, &read, "a file that a student may change", next);
        }
    }
}

fn check_tests(file: &mut Checked, lab: &Lab) {
    let mut names = BTreeSet::new();
    for (part, test @ Test { name, .. }) in lab.tests() {
        let is_earlier =
            |with: &String| *with < part.id && lab.sheet.parts.iter().any(|other| other.id == *with);
        if let Some(with) =
            test.with.as_ref().filter(|with| !is_earlier(with) || test.starter == Light::Green)
        {
            let expected = format!("a part before {}, at a test that is red in a starter", part.id);
            file.at("with", &format!("with = \"{with}\" at {name}"), &expected, "correct it, or take it out");
        }
        let prefix = format!("part_{}_", part.id);
        for (what, name) in [("test", name), ("test file", &test.file)] {
            if !name.starts_with(&prefix) {
                let read = format!("the {what} `{name}` in {}", part.name());
                let expected = format!("a name that begins with `{prefix}` and says what must hold");
                file.at(name, &read, &expected, "rename it, here and in tests/");
            }
        }
        let mut find =
            |what: &str, expected, next| file.at(name, &format!("`{name}` {what}"), expected, next);
        if !names.insert(name) {
            find("twice", "each graded test once", "take one away, or rename it");
        }
        if test.points == 0 {
            find("with points = 0", "at least one point", "give it points, or do not grade it");
        }
        if test.proves.trim().is_empty() {
            find("with an empty `proves`", "what its pass proves, one sentence", "write it");
        }
    }
    if !lab.graded().any(|test| test.starter == Light::Green) {
        let expected =
            "at least one that passes in the first minute, so that a student sees that all is set up";
        let next = "mark one that needs nothing of the student's";
        file.at("starter", "no test with starter = \"green\"", expected, next);
    }
}
