//! `cargo course similar`: reports submissions of a class that share code which was not given to them.
//!
//! Each file becomes a sequence of tokens without names, comments and layout. Every run of [`RUN`] tokens has a hash, and of [`WINDOW`] hashes in a
//! row the smallest is kept (Schleimer, Wilkerson and Aiken's winnowing): two files that share `RUN + WINDOW - 1` tokens in a row share a hash,
//! wherever the tokens stand. Hashes of the starter are left out, and those that most of the class has: but where two submissions are the same from end to
//! end, the common ones count as well, since most of a class may have copied.

use super::tokens::{self, Token};
use super::{Upload, choose_lab, digest, solved_files, submissions, uploads};
use crate::lab::Lab;
use crate::teach::{starter, tree};
use crate::workspace::Workspace;
use crate::{show, table};
use anyhow::Result;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The command line of `similar`.
#[derive(clap::Args)]
pub struct Args {
    /// The folder with a folder, a .zip or a .tar.gz for each student
    submissions: PathBuf,
    /// The lab: `7`, `07-paxos` or `paxos`; needed when the submissions hold several
    #[arg(long, value_name = "LAB")]
    lab: Option<String>,
    /// Only pairs that share at least this much of the smaller one's own code
    #[arg(long, value_name = "PERCENT", default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..=100))]
    over: u64,
    /// Print the pairs as JSON
    #[arg(long)]
    json: bool,
}

/// How many tokens in a row are one piece.
const RUN: usize = 24;

/// Of how many pieces in a row one is kept.
const WINDOW: usize = 8;

/// The fewest pieces of its own with which a submission is compared: below it, chance is as likely as copying.
const FEWEST: usize = 8;

/// Two submissions that share this much of *all* their own code are copies, in percent. Their authors have solved the same tasks, but nobody writes a
/// hundred lines in the same way twice.
const SAME: usize = 90;

/// The fewest pieces for that: about seventy lines.
const MANY: usize = 150;

/// From so many copies on, each is listed once, beside the first of them.
const GROUP: usize = 4;

/// The name of the solution in the report. No file can have it.
const SOLUTION: &str = "(the solution)";

/// A piece of a submission.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Piece {
    file: String,
    first: usize,
    last: usize,
    /// The hash of the same tokens with their names.
    named: String,
}

/// The pieces of a submission by their hashes.
type Pieces = BTreeMap<String, Piece>;

/// Two submissions that share code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Pair {
    one: String,
    other: String,
    /// How much of the smaller one the other has too, in percent.
    shared: usize,
    /// How much of the shared code has the same names as well, in percent.
    same_names: usize,
    /// The longest place that they share.
    at: String,
    /// The same place in the other.
    other_at: String,
}

/// Compares all submissions and prints the pairs.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let entries = uploads::all(&args.submissions)?;
    let lab = choose_lab(workspace, args.lab.as_deref(), &entries)?;
    let (_, given) = starter::derive(workspace, std::slice::from_ref(&lab.folder), &starter::Solved::new())?;
    let sources = tree::sources(&given).filter(|(path, _)| path.starts_with(&lab.file("")));
    // All pieces, not only the kept ones: which are kept depends on their surroundings.
    let skeleton = sources.flat_map(|(path, text)| in_order(path, text)).map(|(hash, _)| hash).collect();
    let pieces = |files: BTreeMap<String, Vec<u8>>| {
        own(files.iter().map(|(file, bytes)| (&**file, &**bytes)), &skeleton)
    };
    let read =
        |upload: &Upload| (upload.student.clone(), pieces(submissions::read(upload, &lab, &given).files));
    let class = entries.iter().map(read).collect();
    let solution = pieces(solved_files(&lab)?);
    let pairs = found(class, solution, usize::try_from(args.over)?);
    if args.json {
        show::out(&format!("{}\n", serde_json::to_string(&pairs)?));
    } else {
        let (pairs, groups) = grouped(pairs);
        show::out(&page(&lab, entries.len(), &pairs, &groups, args.over));
    }
    Ok(0)
}

/// The pairs of a class, and those with the solution.
fn found(mut class: BTreeMap<String, Pieces>, solution: Pieces, over: usize) -> Vec<Pair> {
    let mut whole = class.clone();
    whole.insert(SOLUTION.to_owned(), solution.clone());
    whole.retain(|_, pieces| pieces.len() >= MANY);
    let mut found = pairs(&whole, SAME.max(over));
    leave_out_common(&mut class);
    class.insert(SOLUTION.to_owned(), solution);
    let known: BTreeSet<(String, String)> = found.iter().map(Pair::names).collect();
    found.extend(pairs(&class, over).into_iter().filter(|pair| !known.contains(&pair.names())));
    // Those that share most first.
    found.sort_by_key(|pair| (Reverse((pair.shared, pair.same_names)), pair.names()));
    found
}

/// The same pairs, but of a group of copies only those with its first one; and the groups.
fn grouped(pairs: Vec<Pair>) -> (Vec<Pair>, Vec<Vec<String>>) {
    let mut groups: Vec<Vec<String>> = Vec::new();
    for pair in pairs.iter().filter(|pair| pair.shared >= SAME) {
        let at = |name: &String| groups.iter().position(|group| group.contains(name));
        match (at(&pair.one), at(&pair.other)) {
            (Some(one), Some(other)) if one != other => {
                let moved = groups.remove(one.max(other));
                groups[one.min(other)].extend(moved);
            }
            (Some(_), Some(_)) => {}
            (Some(group), None) => groups[group].push(pair.other.clone()),
            (None, Some(group)) => groups[group].push(pair.one.clone()),
            (None, None) => groups.push(vec![pair.one.clone(), pair.other.clone()]),
        }
    }
    groups.retain(|group| group.len() >= GROUP);
    groups.iter_mut().for_each(|group| group.sort());
    let is_told = |pair: &Pair| {
        let group = groups.iter().find(|group| group.contains(&pair.one) && group.contains(&pair.other));
        group.is_none_or(|group| [&pair.one, &pair.other].contains(&&group[0]))
    };
    (pairs.into_iter().filter(is_told).collect(), groups)
}

/// A student's own part of a submission: the pieces that were not given.
fn own<'a>(files: impl Iterator<Item = (&'a str, &'a [u8])>, skeleton: &BTreeSet<String>) -> Pieces {
    let mut pieces = Pieces::new();
    for (file, bytes) in files {
        let all: Vec<(String, Piece)> = in_order(file, &String::from_utf8_lossy(bytes));
        for window in all.windows(WINDOW.min(all.len()).max(1)) {
            if let Some((hash, piece)) = window.iter().min_by_key(|(hash, _)| hash)
                && !skeleton.contains(hash)
            {
                pieces.entry(hash.clone()).or_insert_with(|| piece.clone());
            }
        }
    }
    pieces
}

fn in_order(file: &str, text: &str) -> Vec<(String, Piece)> {
    let tokens = tokens::read(text);
    let piece = |run: &[Token]| {
        let hash = |word: fn(&Token) -> &str| digest(&run.iter().map(word).collect::<Vec<_>>());
        let piece = Piece {
            file: file.to_owned(),
            first: run[0].line,
            last: run[run.len() - 1].line,
            named: hash(|token| &token.text),
        };
        (hash(Token::shape), piece)
    };
    tokens.windows(RUN).map(piece).collect()
}

/// A piece that more than half of a class has, and at least five submissions, is the usual solution of the task.
fn leave_out_common(class: &mut BTreeMap<String, Pieces>) {
    let mut having: BTreeMap<String, usize> = BTreeMap::new();
    for hash in class.values().flat_map(BTreeMap::keys) {
        *having.entry(hash.clone()).or_default() += 1;
    }
    let most = (class.len() / 2).max(4);
    for pieces in class.values_mut() {
        pieces.retain(|hash, _| having[hash] <= most);
    }
}

/// The pairs that share at least so much.
fn pairs(class: &BTreeMap<String, Pieces>, over: usize) -> Vec<Pair> {
    let all: Vec<(&String, &Pieces)> = class.iter().filter(|(_, pieces)| pieces.len() >= FEWEST).collect();
    let mut pairs = Vec::new();
    for (index, (one, pieces)) in all.iter().enumerate() {
        for (other, others) in &all[index + 1..] {
            let both: Vec<(&Piece, &Piece)> =
                pieces.iter().filter_map(|(hash, piece)| Some((piece, others.get(hash)?))).collect();
            let shared = both.len() * 100 / pieces.len().min(others.len());
            if shared < over || both.is_empty() {
                continue;
            }
            let (at, other_at) = longest(&both);
            pairs.push(Pair {
                one: (*one).clone(),
                other: (*other).clone(),
                shared,
                same_names: both.iter().filter(|(a, b)| a.named == b.named).count() * 100 / both.len(),
                at,
                other_at,
            });
        }
    }
    pairs
}

impl Pair {
    fn names(&self) -> (String, String) {
        (self.one.clone(), self.other.clone())
    }
}

/// The longest stretch of lines whose pieces follow each other in both.
fn longest(both: &[(&Piece, &Piece)]) -> (String, String) {
    let mut in_order: Vec<&(&Piece, &Piece)> = both.iter().collect();
    in_order.sort_by_key(|(a, b)| (&a.file, a.first, a.last, &b.file, b.first));
    let mut stretches: Vec<(Piece, Piece)> = Vec::new();
    for (a, b) in in_order {
        match stretches.last_mut() {
            Some((x, y))
                if x.file == a.file
                    && y.file == b.file
                    && a.first <= x.last + 1
                    && b.first <= y.last + 1
                    && b.last >= y.first =>
            {
                x.last = x.last.max(a.last);
                y.last = y.last.max(b.last);
            }
            _ => stretches.push(((*a).clone(), (*b).clone())),
        }
    }
    let best = stretches.iter().max_by_key(|(x, _)| x.last - x.first);
    let shown = |piece: &Piece| format!("{}:{}-{}", piece.file, piece.first, piece.last);
    best.map_or_else(Default::default, |(x, y)| (shown(x), shown(y)))
}

fn page(lab: &Lab, submissions: usize, pairs: &[Pair], groups: &[Vec<String>], over: u64) -> String {
    let of = show::count(submissions, "submission");
    if pairs.is_empty() {
        return format!("lab {}: no two of {of} share {over} % of what was not given\n", lab.short());
    }
    let mut table = table::headed(&["submission", "and", ">shared", ">same names", "longest place", "there"]);
    for pair in pairs {
        table.add_row([
            pair.one.clone(),
            pair.other.clone(),
            format!("{} %", pair.shared),
            format!("{} %", pair.same_names),
            pair.at.clone(),
            pair.other_at.clone(),
        ]);
    }
    let groups: String = groups
        .iter()
        .map(|group| {
            let said = format!(
                "{} are nearly the same, and each stands beside the first only: {}",
                group.len(),
                group.join(", ")
            );
            show::wrap(&said, 0, table::width()) + "\n"
        })
        .collect();
    format!(
        "{}\n{groups}{} of {of} share at least {over} % of what the smaller one has written.\nThe starter is left out, and what most have.\nIt \
         says where to look, not who copied: read both places.\n",
        table::text(&table),
        show::count(pairs.len(), "pair")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A function of many statements, each with an operator of its own.
    fn function(name: &str, operators: &str) -> String {
        let lines: String =
            operators.chars().map(|op| format!("    {name} = {name} {op} other.{name}(3);\n")).collect();
        format!("fn {name}(other: &Other) {{\n{lines}}}\n")
    }

    fn pieces(text: &str, given: &str) -> Pieces {
        let skeleton = in_order("a.rs", given).into_iter().map(|(hash, _)| hash).collect();
        own([("a.rs", text.as_bytes())].into_iter(), &skeleton)
    }

    #[test]
    fn what_was_renamed_is_still_shared_and_what_was_given_is_not() {
        let given = function("given", "+-*/%&|^+-*/%&|^");
        let (copied, renamed) = (function("a", "+*-/+&%|^^+-"), function("b", "+*-/+&%|^^+-"));
        let own_work = function("c", "^^|&-+%%*/-&");
        let class = BTreeMap::from([
            ("one".to_owned(), pieces(&format!("{given}{copied}"), &given)),
            ("other".to_owned(), pieces(&format!("{renamed}\n{given}"), &given)),
            ("third".to_owned(), pieces(&format!("{given}{own_work}"), &given)),
        ]);
        let found = pairs(&class, 40);
        assert_eq!(found.len(), 1, "{found:?}");
        assert_eq!((found[0].one.as_str(), found[0].other.as_str()), ("one", "other"));
        assert!(found[0].shared >= 80, "{found:?}");
        assert!(found[0].same_names < 20, "{found:?}");
        assert!(pieces(&given, &given).is_empty());
    }

    #[test]
    fn copies_are_found_when_most_have_copied() {
        // A long solution of random statements; each student's own is another.
        let work = |seed: u64| {
            let mut random = simnet::random::Random::new(seed, simnet::random::Purpose::Workload);
            let mut sign = || *random.pick(&['+', '-', '*', '/', '%', '&', '|', '^']);
            let line = |_| format!("    a = a {} other.a(3) {} a {} 3;\n", sign(), sign(), sign());
            let lines: String = (0..150).map(line).collect();
            pieces(&format!("fn a(other: &Other) {{\n{lines}}}\n"), "")
        };
        let class: BTreeMap<String, Pieces> = (0..12)
            .map(|student| (format!("s{student:02}"), work(if student < 7 { 99 } else { student })))
            .collect();
        let found = found(class, work(99), 40);
        // Seven students and the solution.
        assert_eq!(found.len(), 8 * 7 / 2, "{found:?}");
        let (pairs, groups) = grouped(found);
        assert_eq!((pairs.len(), groups.len(), groups[0].len()), (7, 1, 8));
        assert!(groups[0].contains(&"s06".to_owned()) && !groups[0].contains(&"s07".to_owned()));
    }
}
