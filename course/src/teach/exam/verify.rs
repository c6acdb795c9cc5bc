//! Whether the runs in the questions are those of their experiments: these are run anew.

use super::{FILE, Question};
use crate::finding::Finding;
use crate::lab::Lab;
use crate::picture;
use crate::program::{self, Ended, Profile, Run};
use crate::show;
use crate::workspace::Workspace;
use anyhow::Result;
use simnet::diagram::{self, Options};
use simnet::lab::experiment;
use std::path::PathBuf;

/// The diagram that questions quote.
const OPTIONS: Options = Options { width: 100, color: false, max_lines: None };

/// Runs each experiment that a question names, and compares.
pub fn run(workspace: &Workspace, labs: &[(Lab, Vec<Question>)]) -> Result<u8> {
    let (mut checked, mut wrong) = (0, 0);
    for (lab, questions) in labs {
        let mut program = None;
        for question in questions {
            let (Some(quoted), Some(named)) = (&question.run, &question.experiment) else { continue };
            let program = match &program {
                Some(built) => built,
                None => program.insert(program::build(workspace, lab, Profile::Dev)?),
            };
            let file = lab.folder.path.join(named);
            let seed = question.seed.or(experiment::seed(&file)?).unwrap_or(crate::run::SEED);
            let trace = PathBuf::from(format!("target/course/runs/{}-exam.jsonl", lab.folder.name));
            let run = Run {
                world: "sim",
                transport: None,
                seed,
                experiment: Some(&file),
                trace: Some(&trace),
                quiet: false,
            };
            checked += 1;
            let drawn = match run.of(workspace, lab, program)? {
                Ended::Reported { .. } => {
                    diagram::render(&picture::read(&workspace.root.join(trace))?, &OPTIONS)
                }
                Ended::Refused { .. } => String::new(),
            };
            if let Some(line) = missing(quoted, &drawn) {
                wrong += 1;
                let next = format!(
                    "cargo course run {} --experiment {} --seed {seed}, and quote that",
                    lab.short(),
                    lab.file(named)
                );
                let at = lab
                    .read(FILE)
                    .and_then(|text| text.lines().position(|one| one == line))
                    .map_or(1, |at| at + 1);
                let finding =
                    Finding::new(lab.file(FILE), at, line, "a line of the run that the question names", next);
                show::out(&finding.to_string());
            }
        }
    }
    show::out(&format!("{}: {wrong} not current\n", show::count(checked, "quoted run")));
    Ok(u8::from(wrong > 0))
}

/// The first line of a quotation that the diagram does not have after those before it. `…` stands for lines that are left out.
fn missing<'a>(quoted: &'a str, drawn: &str) -> Option<&'a str> {
    let mut lines = drawn.lines().map(str::trim_end);
    let told = quoted.lines().map(str::trim_end).filter(|line| !line.is_empty() && line.trim() != "…");
    told.into_iter().find(|line| !lines.any(|drawn| drawn == *line))
}

#[cfg(test)]
mod tests {
    #[test]
    fn quotation_has_lines_of_the_run_in_their_order() {
        let drawn = "ms a b\n1 x\n2 y\n3 z\n";
        assert_eq!(super::missing("ms a b\n1 x\n…\n3 z\n", drawn), None);
        assert_eq!(super::missing("3 z\n2 y\n", drawn), Some("2 y"));
    }
}
