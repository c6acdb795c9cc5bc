//! `cargo course exam`: generates exams and their solutions from each lab's `exam.toml`, which starters omit.
//!
//! Each question shows a run or a piece of code to analyze. Code is extracted from the reference solution or
//! from a wrong solution when the exam is generated, so it is always current, and the lab's tests confirm the
//! answer. Labs in which students choose the design show pseudocode instead.

mod material;
mod page;
mod verify;

use anyhow::{Result, anyhow, bail};
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::{Workspace, files};
pub use material::Material;
use page::PrintedQuestion;
pub use page::STYLE;
use serde::Deserialize;
use simnet::random::{Purpose, Random};
use std::path::PathBuf;

/// The name of the file of questions in a lab's directory.
pub const FILE: &str = "exam.toml";

/// Arguments of `cargo course exam`.
#[derive(clap::Args)]
pub struct Args {
    /// The labs (`7`, `07-paxos` or `paxos`), or some of their parts (`07:a-c`) [default: all that have
    /// questions]
    #[arg(value_name = "LAB[:PARTS]")]
    labs: Vec<String>,
    /// The number of questions, spread evenly over the labs [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    number: Option<u32>,
    /// The seed for selecting questions; the same seed gives the same exam
    #[arg(long, value_name = "SEED", default_value = "0", value_parser = course_run::seed::parse)]
    seed: u64,
    /// Include the solutions
    #[arg(long)]
    solutions: bool,
    /// Write the exam to this file: as printable HTML if the name ends in .html, otherwise as Markdown
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Instead of printing an exam, rerun the experiments and check that the runs quoted in the questions are
    /// up to date
    #[arg(long, conflicts_with_all = ["number", "solutions", "out"])]
    verify: bool,
}

/// The contents of an `exam.toml`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Questions {
    #[serde(default)]
    top_level_invariants: Vec<u32>,
    #[serde(rename = "question", default)]
    questions: Vec<Question>,
}

/// One `[[question]]` table of an `exam.toml`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Question {
    /// An identifier that is unique within the lab.
    pub id: String,
    /// The letter of the part that the question covers.
    pub part: String,
    /// The points for a correct answer; at least 1.
    pub points: u32,
    /// The question, in Markdown.
    pub ask: String,
    /// The answer, in Markdown.
    pub answer: String,
    /// The identifier of a wrong solution. The question shows the functions that it changes, with the bug
    /// applied.
    pub bug: Option<String>,
    /// Functions of the reference solution to show, each in the form `src/commit.rs:commit_to`.
    #[serde(default)]
    pub code: Vec<String>,
    /// An algorithm to show that does not depend on the reference solution's design or language.
    pub pseudocode: Option<String>,
    /// A space-time diagram or other program output to show.
    pub run: Option<String>,
    /// The experiment file that produces `run`, relative to the lab's directory.
    pub experiment: Option<String>,
    /// The seed that produces `run`, if it differs from the experiment's seed.
    pub seed: Option<u64>,
}

/// Reads the questions of `lab`. A lab without an `exam.toml` has none.
pub fn questions(lab: &Lab) -> Result<Vec<Question>> {
    Ok(read(lab)?.questions)
}

/// Returns the numbers of the invariants that state what the lab's protocol guarantees to its users.
pub fn top_level_invariants(lab: &Lab) -> Result<Vec<u32>> {
    Ok(read(lab)?.top_level_invariants)
}

fn read(lab: &Lab) -> Result<Questions> {
    let path = lab.folder.path.join(FILE);
    if !path.exists() {
        return Ok(Questions::default());
    }
    toml::from_str(&files::read(&path)?)
        .map_err(|error| anyhow!("{}: {}", lab.file(FILE), error.to_string().trim_end()))
}

/// Prints an exam or, with `--verify`, checks the runs that the questions quote.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let selections = super::selections(workspace, &args.labs, |_| true)?;
    let mut labs: Vec<(Lab, Vec<Question>)> = Vec::new();
    let mut arguments = Vec::new();
    for selection in &selections {
        let lab = &selection.lab;
        let mut questions = questions(lab)?;
        questions.retain(|question| selection.contains(&question.part));
        if questions.is_empty() {
            if args.labs.is_empty() {
                continue;
            }
            bail!(
                "{} has no exam questions; next: add some to {}, as described in docs/teaching/exams.md",
                selection.title(),
                lab.file(FILE)
            );
        }
        arguments.push(selection.argument());
        // A lab may be named more than once, as in `07:a-a 07:d-e`.
        match labs.iter_mut().find(|(known, _)| known.folder == lab.folder) {
            Some((_, known)) => {
                questions.retain(|question| known.iter().all(|other| other.id != question.id));
                known.extend(questions);
            }
            None => labs.push((lab.clone(), questions)),
        }
    }

    if args.verify {
        return verify::run(workspace, &labs);
    }

    let available: usize = labs.iter().map(|(_, questions)| questions.len()).sum();
    let number = args.number.map_or(available, |number| number as usize);
    if number > available || available == 0 {
        bail!("--number is {number}, but these labs have {}", show::count(available, "question"));
    }
    let (header, questions) = paper(workspace, &select_questions(labs, number, args.seed), args.solutions)?;
    if !args.solutions {
        // The selection depends on all candidate labs, including those from which no question was chosen.
        simnet::text::warn(format_args!(
            "solutions: cargo course exam {} --number {number} --seed {} --solutions",
            arguments.join(" "),
            args.seed
        ));
    }

    let Some(out) = &args.out else {
        show::out(&markdown(header, &questions));
        return Ok(0);
    };
    let is_html = out.extension().is_some_and(|extension| extension == "html");
    files::write(
        out,
        if is_html { page::html(workspace, &header, &questions) } else { markdown(header, &questions) },
    )?;
    show::out(&format!("{}\n", workspace.shown(out)));
    Ok(0)
}

/// Selects `number` questions, spread as evenly as possible over the labs. The questions keep their order.
fn select_questions(labs: Vec<(Lab, Vec<Question>)>, number: usize, seed: u64) -> Vec<(Lab, Vec<Question>)> {
    let mut random = Random::new(seed, Purpose::Workload);
    let mut counts = vec![0; labs.len()];
    // If the questions cannot be spread evenly, the seed decides which labs get an extra one.
    let mut lab_order: Vec<usize> = (0..labs.len()).collect();
    random.shuffle(&mut lab_order);
    for &lab in lab_order.iter().cycle() {
        if counts.iter().sum::<usize>() == number {
            break;
        }
        let (_, questions) = &labs[lab];
        if counts[lab] < questions.len() {
            counts[lab] += 1;
        }
    }

    let mut selected = Vec::new();
    for ((lab, questions), count) in labs.into_iter().zip(counts) {
        let mut indices: Vec<usize> = (0..questions.len()).collect();
        random.shuffle(&mut indices);
        indices.truncate(count);
        indices.sort_unstable();
        let chosen: Vec<Question> = indices.into_iter().map(|index| questions[index].clone()).collect();
        if !chosen.is_empty() {
            selected.push((lab, chosen));
        }
    }
    selected
}

/// Returns the header of the exam in Markdown, and its numbered questions.
fn paper(
    workspace: &Workspace,
    labs: &[(Lab, Vec<Question>)],
    solutions: bool,
) -> Result<(String, Vec<PrintedQuestion>)> {
    let mut printed = Vec::new();
    for (lab, questions) in labs {
        for question in questions {
            let number = printed.len() + 1;
            printed.push(format_question(workspace, lab, question, number, solutions)?);
        }
    }

    let count = printed.len();
    let points: u32 = printed.iter().map(|question| question.points).sum();
    let titles: Vec<&str> = labs.iter().map(|(lab, _)| &*lab.sheet.title).collect();
    let mut header = format!("# {}{}\n\n", if solutions { "Solutions: " } else { "" }, titles.join(", "));
    if !solutions {
        header.push_str("Name: ________________________________ Student ID: ________________\n\n");
    }
    header.push_str(&format!("{}, {points} points. Justify each answer.\n", show::count(count, "question")));
    Ok((header, printed))
}

/// Formats a question with its material and, if `solutions` is set, its answer.
fn format_question(
    workspace: &Workspace,
    lab: &Lab,
    question: &Question,
    number: usize,
    solutions: bool,
) -> Result<PrintedQuestion> {
    let points = show::count(question.points as usize, "point");
    let material = Material::of(workspace, lab, question)?;
    let title = &lab.sheet.title;
    let ask = question.ask.trim();
    let answer = question.answer.trim();
    let solution =
        if solutions { Some(format!("\n**Answer.** {answer}\n{}", material.solution)) } else { None };
    Ok(PrintedQuestion {
        question: format!("\n## {number}. {title} ({points})\n\n{ask}\n{}", material.shown),
        solution,
        points: question.points,
    })
}

/// Formats the exam as one Markdown document.
fn markdown(header: String, questions: &[PrintedQuestion]) -> String {
    let mut document = header;
    for printed in questions {
        document.push_str(&printed.question);
        if let Some(solution) = &printed.solution {
            document.push_str(solution);
        }
    }
    document
}

#[cfg(test)]
mod tests {
    use super::*;
    use course_run::lab;
    use course_run::lab::Folder;
    use std::path::Path;

    #[test]
    fn selection_is_balanced_and_determined_by_the_seed() {
        let sheet = "number = 1\ntopic = \"x\"\ntitle = \"\"\nsummary = \"\"\nstudent_files = []\nworlds = []\npart = []\n";
        let lab = |name: &str| {
            let folder = Folder::read(Path::new(name)).unwrap();
            let question = |id: usize| {
                let text = format!("id = \"{id}\"\npart = \"a\"\npoints = 1\nask = \"\"\nanswer = \"\"\n");
                toml::from_str::<Question>(&text).unwrap()
            };
            (Lab { folder, sheet: lab::parse(sheet).unwrap() }, (0..6).map(question).collect::<Vec<_>>())
        };
        let paper = |number, seed| {
            let select_questions =
                select_questions(vec![lab("01-a"), lab("02-b"), lab("03-c")], number, seed);
            select_questions
                .iter()
                .map(|(_, questions)| questions.iter().map(|selected| selected.id.clone()).collect())
                .collect::<Vec<Vec<_>>>()
        };
        assert_eq!(paper(7, 3), paper(7, 3));
        assert_ne!(paper(7, 3), paper(7, 4));
        let mut sizes: Vec<usize> = paper(7, 3).iter().map(Vec::len).collect();
        sizes.sort_unstable();
        assert_eq!(sizes, [2, 2, 3]);
        assert_eq!(paper(18, 0).iter().map(Vec::len).sum::<usize>(), 18);
        assert_eq!(paper(2, 0).len(), 2);
    }
}
