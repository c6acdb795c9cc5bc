//! What a question shows: a run, functions of the solution, or functions as a wrong solution has them.

use super::Question;
use crate::given;
use crate::lab::Lab;
use crate::teach::bug::{self, Bug};
use crate::teach::functions::{self, Function};
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, bail};

/// The material of a question, in Markdown.
#[derive(Debug, Default)]
pub struct Material {
    /// For the paper.
    pub shown: String,
    /// For the solutions: what is different in the right code, and the tests that show it.
    pub solution: String,
}

impl Material {
    /// Collects it.
    pub fn of(workspace: &Workspace, lab: &Lab, question: &Question) -> Result<Self> {
        let mut material = Material::default();
        if let Some(run) = &question.run {
            material.show("text", run.trim_matches('\n'));
        }
        for place in &question.code {
            material.show("rust", &function(lab, place)?);
        }
        if let Some(id) = &question.bug {
            let bug = bug::all(&lab.folder.path)?.into_iter().find(|bug| bug.id == *id);
            let bug =
                bug.with_context(|| format!("{} has no wrong solution `{id}` in bugs/", lab.folder.name))?;
            material.add_bug(workspace, lab, &bug)?;
        }
        Ok(material)
    }

    fn show(&mut self, language: &str, text: &str) {
        self.shown.push_str(&format!("\n```{language}\n{}\n```\n", text.trim_end()));
    }

    /// The functions that a wrong solution changes, and in the solutions how they are right.
    fn add_bug(&mut self, workspace: &Workspace, lab: &Lab, bug: &Bug) -> Result<()> {
        let mut differs = String::new();
        for (file, wrong) in bug.changed(&workspace.root)? {
            let right = std::fs::read_to_string(workspace.root.join(file))?;
            for (right, wrong) in changed(&right, &wrong) {
                self.show("rust", &wrong);
                differs.push_str(&difference(&right, &wrong));
            }
        }
        if differs.is_empty() {
            bail!("{} of {} changes no function, and questions show functions", bug.id, lab.folder.name);
        }
        let tests: Vec<String> = bug.caught_by.iter().map(|test| format!("`{test}`")).collect();
        self.solution =
            format!("\nThe right code:\n\n```diff\n{differs}```\n\nIt is shown by {}.\n", tests.join(", "));
        Ok(())
    }
}

/// A function of the lab, `src/commit.rs:commit_to`, without comments.
pub fn function(lab: &Lab, place: &str) -> Result<String> {
    let (file, name) =
        place.split_once(':').with_context(|| format!("read `{place}`, expected `src/FILE.rs:FUNCTION`"))?;
    let text = files::read(&lab.folder.path.join(file))?;
    let found = functions::all(&text).into_iter().find(|function| function.name == name);
    Ok(functions::code(
        &text,
        &found.with_context(|| format!("{} has no function `{name}`", lab.file(file)))?,
    ))
}

/// The functions that differ: first as they are right, then as they are wrong.
fn changed(right: &str, wrong: &str) -> Vec<(String, String)> {
    // Inner functions are shown with those around them.
    let outer = |text: &str| {
        let all = functions::all(text);
        let is_inner =
            |one: &Function| all.iter().any(|other| other.begins < one.begins && one.ends <= other.ends);
        let named = |one: &Function| (one.name.clone(), functions::code(text, one));
        all.iter().filter(|one| !is_inner(one)).map(named).collect::<Vec<_>>().into_iter()
    };
    // The order of the functions stays.
    let mut before = outer(right);
    let pairs = outer(wrong).map_while(|(name, code)| Some((before.find(|(old, _)| *old == name)?.1, code)));
    pairs.filter(|(old, code)| old != code).collect()
}

/// The lines that differ, and one before and after them.
fn difference(right: &str, wrong: &str) -> String {
    let (right, wrong): (Vec<&str>, Vec<&str>) = (right.lines().collect(), wrong.lines().collect());
    let mut all: Vec<(char, &str)> = Vec::new();
    let mut done = 0;
    for hunk in given::hunks(&wrong, &right) {
        all.extend(wrong[done..hunk.given.start].iter().map(|line| (' ', *line)));
        all.extend(wrong[hunk.given.clone()].iter().map(|line| ('-', *line)));
        all.extend(right[hunk.own].iter().map(|line| ('+', *line)));
        done = hunk.given.end;
    }
    all.extend(wrong[done..].iter().map(|line| (' ', *line)));
    let is_near =
        |at: usize| all[at.saturating_sub(1)..(at + 2).min(all.len())].iter().any(|(sign, _)| *sign != ' ');
    let near = all.iter().enumerate().filter(|(at, _)| is_near(*at));
    near.map(|(_, (sign, line))| format!("{sign}{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_functions_that_differ_are_shown() {
        let right = "fn a() {\n    1\n}\nfn b() {\n    // Two.\n    2\n}\n";
        let found = changed(right, &right.replace("    2\n", "    3\n"));
        assert_eq!(found, [("fn b() {\n    2\n}\n".to_owned(), "fn b() {\n    3\n}\n".to_owned())]);
        assert_eq!(difference(&found[0].0, &found[0].1), " fn b() {\n-    3\n+    2\n }\n");
        assert!(changed(right, &right.replace("Two", "Three")).is_empty(), "comments are not shown");
    }
}
