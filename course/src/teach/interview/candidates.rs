//! Finds the mutants that a question could be about: removals of code that the student wrote.

use crate::syntax::{self, tokens};
use crate::teach::mutants::mutant::{self, Kind, Mutant};
use crate::teach::starter::whole_file;
use crate::tree::Tree;
use crate::workspace::Files;
use crate::workspace::selection::Selection;
use anyhow::{Result, anyhow};
use encoding_rs::UTF_8;
use simnet::random::Random;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of lines that a question removes.
const MAX_REMOVED_LINES: usize = 5;

/// The maximum number of mutants in one build.
const MAX_SAMPLE_MUTANTS: usize = 80;

/// The maximum size of the code that one build adds. Each mutant adds a copy of its function.
const MAX_SAMPLE_BYTES: usize = 150_000;

/// The maximum size of a file that is parsed. Parsing happens outside the sandbox, so it needs its own limits.
const MAX_FILE_BYTES: usize = 256 << 10;

/// The maximum [`depth_bound`] of a file that is parsed.
const MAX_DEPTH: usize = 4_000;

/// The stack size for parsing, which is enough for [`MAX_DEPTH`] levels of recursion.
const STACK_BYTES: usize = 512 << 20;

/// A student's code and its mutants.
pub struct OwnCode {
    /// The student's files, with the text to which the mutants refer.
    pub files: Files,
    /// The mutants, in the order of the source.
    pub mutants: Vec<Mutant>,
    /// A remark for each file that has no mutants because it could not be analyzed.
    pub skipped: Vec<String>,
}

/// Finds the mutants of `files`, except those of code that the student was given.
pub fn find(files: &Files, selection: &Selection, starter: &Tree) -> Result<OwnCode> {
    let mut given = BTreeMap::new();
    for (path, text) in whole_file::handed_out(selection, starter)? {
        if let Some(file) = path.strip_prefix("src/")
            && file.ends_with(".rs")
        {
            given.insert(file.to_owned(), text);
        }
    }
    std::thread::scope(|scope| {
        #[allow(clippy::disallowed_methods, reason = "the parser needs a larger stack than a worker has")]
        let parser = std::thread::Builder::new().stack_size(STACK_BYTES);
        let parser = parser.spawn_scoped(scope, || analyze(files, &given))?;
        parser.join().map_err(|_| anyhow!("the parser of the submission's Rust files panicked"))?
    })
}

fn analyze(files: &Files, given: &BTreeMap<String, String>) -> Result<OwnCode> {
    let mut own = OwnCode { files: files.clone(), mutants: Vec::new(), skipped: Vec::new() };
    let mut texts = BTreeMap::new();
    for (path, bytes) in files {
        let Some(file) = path.strip_prefix("src/") else { continue };
        // Every module of a submission that compiles is UTF-8, so no other encoding needs decoding.
        let (text, _) = UTF_8.decode_with_bom_removal(bytes);
        let text = text.replace("\r\n", "\n");
        if text.len() > MAX_FILE_BYTES || depth_bound(&text) > MAX_DEPTH {
            own.skipped.push(format!("{path} is too large or too deeply nested to ask about"));
        } else if syn::parse_str::<syn::File>(&text).is_ok() {
            // The submission compiles, so a file with a syntax error is not one of its modules.
            own.files.insert(path.clone(), text.clone().into_bytes());
            texts.insert(file.to_owned(), text);
        }
    }

    let provided: BTreeSet<String> =
        mutants_of(given)?.iter().map(|mutant| identity(mutant, &given[&mutant.file])).collect();
    for mutant in mutants_of(&texts)? {
        let is_removal = matches!(mutant.kind, Kind::Delete | Kind::DropClause);
        let is_short = mutant.last_line - mutant.line < MAX_REMOVED_LINES;
        if is_removal && is_short && !provided.contains(&identity(&mutant, &texts[&mutant.file])) {
            own.mutants.push(mutant);
        }
    }
    Ok(own)
}

fn mutants_of(texts: &BTreeMap<String, String>) -> Result<Vec<Mutant>> {
    let sources: Vec<(&str, &str)> = texts.iter().map(|(file, text)| (&**file, &**text)).collect();
    mutant::in_files(&sources)
}

/// Identifies a mutant by its function and the code that it removes, regardless of how that is formatted.
fn identity(mutant: &Mutant, text: &str) -> String {
    let characters = syntax::code(&text[mutant.range.clone()]).into_iter().map(|(_, character)| character);
    // Formatters also add and remove commas, semicolons and braces.
    let code: String = characters.filter(|c| !c.is_whitespace() && !",;{}".contains(*c)).collect();
    format!("{} {} {code}", mutant.file, mutant.function)
}

/// Returns an upper bound for the depth of a file's syntax tree: the largest number of tokens in statements
/// that are unfinished at the same time.
fn depth_bound(text: &str) -> usize {
    // The depth at which each open bracket started.
    let mut open = Vec::new();
    let mut depth = 0;
    let mut max_depth = 0;
    for token in tokens::read(text) {
        depth += 1;
        max_depth = max_depth.max(depth);
        match token.text.as_str() {
            "(" | "[" | "{" => open.push(depth),
            ")" | "]" | "}" => depth = open.pop().unwrap_or(depth),
            ";" => depth = open.last().copied().unwrap_or(0),
            _ => {}
        }
    }
    max_depth
}

impl OwnCode {
    /// Returns the text of the file that `mutant` changes.
    pub fn text(&self, mutant: &Mutant) -> &str {
        let bytes = &self.files[&format!("src/{}", mutant.file)];
        std::str::from_utf8(bytes).expect("a file with mutants was stored from a string")
    }

    /// Divides the mutants at random into samples that are small enough to compile quickly. Within a sample,
    /// they keep the order of the source.
    pub fn samples(&self, random: &mut Random) -> Vec<Vec<Mutant>> {
        let mut indices: Vec<usize> = (0..self.mutants.len()).collect();
        random.shuffle(&mut indices);

        let mut samples = Vec::new();
        let mut sample = BTreeSet::new();
        let mut bytes = 0;
        for index in indices {
            if sample.len() == MAX_SAMPLE_MUTANTS || bytes >= MAX_SAMPLE_BYTES {
                samples.push(std::mem::take(&mut sample));
                bytes = 0;
            }
            sample.insert(index);
            bytes += self.mutants[index].body.len();
        }
        samples.push(sample);
        samples
            .iter()
            .map(|sample| sample.iter().map(|index| self.mutants[*index].clone()).collect())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn own_code(given: &str, submitted: &str) -> OwnCode {
        let files = Files::from([("src/a.rs".to_owned(), submitted.as_bytes().to_vec())]);
        analyze(&files, &BTreeMap::from([("a.rs".to_owned(), given.to_owned())])).unwrap()
    }

    #[test]
    fn provided_code_has_no_mutants_even_if_it_is_reformatted() {
        let given = "fn f() { log.push(1, 2); todo!() }";
        let submitted = "\u{feff}fn f() {\r\n  log.push(\r\n1, // ü\r\n2,\r\n);\r\n  log.sync();\r\n}\r\n";
        let own = own_code(given, submitted);
        let [mutant] = &own.mutants[..] else { panic!("{:?}", own.mutants) };
        assert_eq!(&own.text(mutant)[mutant.range.clone()], "log.sync();");
        assert_eq!(mutant.line, 6);
    }

    #[test]
    fn only_removals_are_candidates() {
        let own = own_code("", "fn f() { x = a.min(b) < c.wrapping_add(1); x = d.first(); }");
        let kinds: Vec<Kind> = own.mutants.iter().map(|mutant| mutant.kind).collect();
        assert_eq!(kinds, [Kind::Delete, Kind::Delete]);
    }

    #[test]
    fn deeply_nested_file_is_skipped_with_a_remark() {
        for expression in ["(".repeat(9_000) + &")".repeat(9_000), "1 + ".repeat(9_000) + "1"] {
            let own = own_code("", &format!("fn f() {{ x = {expression}; }}"));
            assert_eq!(own.skipped, ["src/a.rs is too large or too deeply nested to ask about"]);
        }
    }

    #[test]
    fn samples_cover_all_mutants_and_are_small_for_long_functions() {
        let statements: String = (0..600).map(|number| format!("field_{number} = 1;\n")).collect();
        let own = own_code("", &format!("fn f() {{ {statements} }}"));
        let samples = own.samples(&mut Random::new(0, simnet::random::Purpose::Workload));
        assert_eq!(samples.iter().map(Vec::len).sum::<usize>(), 600);
        assert!(
            samples.iter().all(|sample| sample.len() < 20 && sample.is_sorted_by_key(|mutant| mutant.line))
        );
    }
}
