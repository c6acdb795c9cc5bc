//! `cargo course exam`: papers from the questions of the labs, `exam.toml`, and their solutions. Starters lack that file.
//!
//! Each question shows a run or a piece of code to judge. Code is taken from the lab when the paper is printed, right or with one of its wrong solutions:
//! so it is always that of today, and the tests show what is wrong with it.

mod material;
mod verify;

use crate::book::chapters::Chapter;
use crate::book::links::Places;
use crate::book::render;
use crate::lab::Lab;
use crate::markup::escaped;
use crate::show;
use crate::workspace::{Workspace, files};
use anyhow::{Result, anyhow, bail};
pub use material::Material;
use serde::Deserialize;
use simnet::random::{Purpose, Random};
use std::path::PathBuf;

/// The name of the questions' file in a lab's folder.
pub const FILE: &str = "exam.toml";

/// The command line of `exam`.
#[derive(clap::Args)]
pub struct Args {
    /// The labs: `7`, `07-paxos` or `paxos` [default: all with questions]
    #[arg(value_name = "LAB")]
    labs: Vec<String>,
    /// How many questions, as many of each lab as possible [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    number: Option<u32>,
    /// Chooses among the questions: the same seed gives the same paper
    #[arg(long, value_name = "SEED", default_value = "0", value_parser = crate::seed::parse)]
    seed: u64,
    /// With the solutions
    #[arg(long)]
    solutions: bool,
    /// Write the paper to this file, as a page to print when it ends with .html, else as Markdown
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print no paper, but run the experiments anew and see that the runs in the questions are theirs
    #[arg(long, conflicts_with_all = ["number", "solutions", "out"])]
    verify: bool,
}

/// The questions of a lab.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Questions {
    #[serde(rename = "question", default)]
    questions: Vec<Question>,
}

/// A question.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Question {
    /// Its name, which no other question of the lab has.
    pub id: String,
    /// The part of the lab that it is about.
    pub part: String,
    /// Its points.
    pub points: u32,
    /// The question, in Markdown.
    pub ask: String,
    /// The answer, in Markdown.
    pub answer: String,
    /// A wrong solution of `bugs/`: the functions that it changes are shown as it has them.
    pub bug: Option<String>,
    /// Functions of the solution, `src/commit.rs:commit_to`, as they are.
    #[serde(default)]
    pub code: Vec<String>,
    /// A drawn run, or what a program has printed.
    pub run: Option<String>,
    /// The experiment that gives this run, relative to the lab's folder.
    pub experiment: Option<String>,
    /// Its seed, when it is not the experiment's own.
    pub seed: Option<u64>,
}

/// The questions of a lab; none without a file.
pub fn questions(lab: &Lab) -> Result<Vec<Question>> {
    let path = lab.folder.path.join(FILE);
    if !path.exists() {
        return Ok(Vec::new());
    }
    let read: Questions = toml::from_str(&files::read(&path)?)
        .map_err(|error| anyhow!("{}: {}", lab.file(FILE), error.to_string().trim_end()))?;
    Ok(read.questions)
}

/// Prints a paper, or checks the runs of the questions.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let mut labs = Vec::new();
    for lab in super::named_labs(workspace, &args.labs, |_| true)? {
        let questions = questions(&lab)?;
        if !questions.is_empty() {
            labs.push((lab, questions));
        } else if !args.labs.is_empty() {
            bail!(
                "{0} has no questions; next: write some into {0}/{FILE}, as course/TEACHING.md says",
                lab.folder.name
            );
        }
    }
    if args.verify {
        return verify::run(workspace, &labs);
    }
    let there: usize = labs.iter().map(|(_, questions)| questions.len()).sum();
    let number = args.number.map_or(there, |number| number as usize);
    if number > there || there == 0 {
        bail!("read --number {number}, expected at most {there}: these labs have no more questions");
    }
    let paper = paper(workspace, &chosen(labs, number, args.seed), args)?;
    let Some(out) = &args.out else {
        show::out(&paper);
        return Ok(0);
    };
    let is_page = out.extension().is_some_and(|extension| extension == "html");
    files::write(out, if is_page { page(workspace, paper) } else { paper })?;
    show::out(&format!("{}\n", workspace.shown(out)));
    Ok(0)
}

/// So many questions, as evenly from all labs as they allow, in the order of the labs' parts.
fn chosen(labs: Vec<(Lab, Vec<Question>)>, number: usize, seed: u64) -> Vec<(Lab, Vec<Question>)> {
    let mut random = Random::new(seed, Purpose::Workload);
    let mut counts = vec![0; labs.len()];
    // Where it does not come out even, the seed says which labs have one more.
    let mut turns: Vec<usize> = (0..labs.len()).collect();
    random.shuffle(&mut turns);
    for &lab in turns.iter().cycle() {
        if counts.iter().sum::<usize>() == number {
            break;
        }
        counts[lab] += usize::from(counts[lab] < labs[lab].1.len());
    }
    let choose = |((lab, questions), count): ((Lab, Vec<Question>), usize)| {
        let mut places: Vec<usize> = (0..questions.len()).collect();
        random.shuffle(&mut places);
        places.truncate(count);
        places.sort_unstable();
        (lab, places.into_iter().map(|place| questions[place].clone()).collect::<Vec<_>>())
    };
    labs.into_iter().zip(counts).map(choose).filter(|(_, questions)| !questions.is_empty()).collect()
}

/// The paper in Markdown.
fn paper(workspace: &Workspace, labs: &[(Lab, Vec<Question>)], args: &Args) -> Result<String> {
    let all = || labs.iter().flat_map(|(_, questions)| questions);
    let (count, points) = (all().count(), all().map(|question| question.points).sum::<u32>());
    let titles: Vec<&str> = labs.iter().map(|(lab, _)| &*lab.sheet.title).collect();
    let mut out = format!("# {}{}\n\n", if args.solutions { "Solutions: " } else { "" }, titles.join(", "));
    if !args.solutions {
        out.push_str("Name: ____________________________\n\n");
    }
    out.push_str(&format!(
        "{}, {points} points. Give a reason for each answer.\n",
        show::count(count, "question")
    ));
    let asked =
        labs.iter().flat_map(|(lab, questions)| questions.iter().map(move |question| (lab, question)));
    for (number, (lab, question)) in (1..).zip(asked) {
        let points = show::count(question.points as usize, "point");
        out.push_str(&format!("\n## {number}. {} ({points})\n\n", lab.sheet.title));
        let material = Material::of(workspace, lab, question)?;
        out.push_str(&format!("{}\n{}", question.ask.trim(), material.shown));
        if args.solutions {
            out.push_str(&format!("\n**Answer.** {}\n{}", question.answer.trim(), material.solution));
        }
    }
    if args.solutions {
        return Ok(out);
    }
    let labs: String = labs.iter().map(|(lab, _)| format!(" {}", lab.short())).collect();
    let again = format!("cargo course exam{labs} --number {count} --seed {} --solutions", args.seed);
    simnet::text::warn(format_args!("solutions: {again}"));
    Ok(out)
}

/// The paper as a page to print.
fn page(workspace: &Workspace, paper: String) -> String {
    let chapter = Chapter::new(FILE, paper);
    let content = render::chapter(&chapter, &Places { root: &workspace.root, chapters: &[] }).html;
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>{}</title>\n<style>\n{STYLE}</style>\n{content}",
        escaped(chapter.title())
    )
}

const STYLE: &str = "\
body { font: 11pt/1.45 system-ui, 'Noto Sans', 'DejaVu Sans', sans-serif; max-width: 46rem; margin: 2rem auto; padding: 0 1rem; color: #111; background: #fff }
h1 { font-size: 17pt } h2 { font-size: 12.5pt; margin-top: 2.2em; break-after: avoid } .here { display: none }
pre { padding: .7em .9em; border: 1px solid #bbb; border-radius: 4px; font-size: 8.5pt; line-height: 1.25; white-space: pre-wrap; break-inside: avoid }
code, pre { font-family: ui-monospace, 'DejaVu Sans Mono', monospace } table { border-collapse: collapse } td, th { border: 1px solid #bbb; padding: .2em .6em }
@page { margin: 18mm } @media print { body { margin: 0; max-width: none; padding: 0 } }
";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab;
    use crate::lab::Folder;
    use std::path::Path;

    #[test]
    fn paper_is_even_over_the_labs_and_fixed_by_its_seed() {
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
            let chosen = chosen(vec![lab("01-a"), lab("02-b"), lab("03-c")], number, seed);
            chosen
                .iter()
                .map(|(_, questions)| questions.iter().map(|one| one.id.clone()).collect())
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
