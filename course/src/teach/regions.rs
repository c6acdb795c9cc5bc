//! The regions of a source file that a student must write.
//!
//! ```text
//! // solution: begin — Part B: answer a Prepare
//! …
//! // solution: end
//! ```
//!
//! A region is whole statements within one function body. In the starter it becomes `todo!("Part B: answer a Prepare")`, so that a run which reaches
//! it names the missing task.

use std::collections::BTreeMap;
use std::fmt;

/// A region of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region {
    /// The line of its begin, from 1.
    pub begin: usize,
    /// The line of its end.
    pub end: usize,
    /// The part's letter, `b`.
    pub part: String,
    /// `Part B: answer a Prepare`.
    pub task: String,
}

/// An error in the regions of a file, or in the header of a patch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The line, from 1.
    pub line: usize,
    /// The text found.
    pub read: String,
    /// The expected form.
    pub expected: String,
}

impl Fault {
    /// An error in this line.
    pub fn new(line: usize, read: impl Into<String>, expected: &str) -> Self {
        Fault { line, read: read.into(), expected: expected.to_owned() }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: read {}; expected {}", self.line, self.read, self.expected)
    }
}

const BEGIN: &str = "`// solution: begin — Part B: what is to be written`";

enum Marker {
    Begin { part: String, task: String },
    End,
}

/// Reads a line as a marker: `None` when it is none, an error when it is nearly one.
fn marker(line: &str) -> Option<Result<Marker, String>> {
    let comment = line.trim().strip_prefix("//")?;
    let said = comment.trim_start_matches(['/', '!']).trim();
    let rest = said.strip_prefix("solution")?.trim_start().strip_prefix(':')?.trim();
    if rest.starts_with("end") {
        let is_exact = line.trim() == "// solution: end";
        return Some(if is_exact { Ok(Marker::End) } else { Err("`// solution: end`".to_owned()) });
    }
    // Only a begin or an end is a marker; a sentence may mention a solution.
    let rest = rest.strip_prefix("begin")?;
    let task = line.trim().strip_prefix("// solution: begin — ");
    let read = task.and_then(|task| {
        let (part, what) = task.strip_prefix("Part ")?.split_once(": ")?;
        let letter = part.len() == 1 && part.bytes().all(|b| b.is_ascii_uppercase());
        (letter && !what.trim().is_empty())
            .then(|| Marker::Begin { part: part.to_lowercase(), task: task.to_owned() })
    });
    Some(read.ok_or_else(|| match rest.trim_start().chars().next() {
        Some('-' | '–' | ':') => format!("{BEGIN}, with an em dash (—)"),
        _ => BEGIN.to_owned(),
    }))
}

/// Whether a file has a line that is, or nearly is, a marker.
pub fn any(text: &str) -> bool {
    text.lines().any(|line| marker(line).is_some())
}

/// Reads the regions of a file, or returns all errors in them.
pub fn read(text: &str) -> Result<Vec<Region>, Vec<Fault>> {
    let mut regions = Vec::new();
    let mut faults = Vec::new();
    let mut open: Option<(usize, String, String)> = None;
    for (number, line) in (1..).zip(text.lines()) {
        let fault = |read: String, expected: &str| Fault::new(number, read, expected);
        match marker(line) {
            None => {}
            Some(Err(expected)) => faults.push(fault(format!("`{}`", line.trim()), &expected)),
            Some(Ok(Marker::Begin { part, task })) => {
                if let Some((begun, ..)) = &open {
                    faults.push(fault(
                        format!("a begin inside the region that begins at line {begun}"),
                        "`// solution: end` before it: regions do not nest",
                    ));
                }
                open = Some((number, part, task));
            }
            Some(Ok(Marker::End)) => match open.take() {
                None => faults.push(fault(
                    "an end without a begin".to_owned(),
                    &format!("{BEGIN} on a line before it"),
                )),
                Some((begin, part, task)) => {
                    let region = Region { begin, end: number, part, task };
                    faults.extend(unbalanced(text, &region));
                    regions.push(region);
                }
            },
        }
    }
    if let Some((line, ..)) = open {
        faults.push(Fault::new(line, "a begin without an end", "`// solution: end` on a line after it"));
    }
    if faults.is_empty() { Ok(regions) } else { Err(faults) }
}

/// Checks that a region is whole statements: it must close every brace that it opens, and no other.
fn unbalanced(text: &str, region: &Region) -> Option<Fault> {
    let fault = |line, read: &str| Some(Fault::new(line, read, "whole statements within one function body"));
    let mut depth = 0_i64;
    let mut inside = 0_i64;
    for (line, c) in code(text) {
        let step = match c {
            '{' | '(' | '[' => 1,
            '}' | ')' | ']' => -1,
            _ => continue,
        };
        if line < region.begin {
            depth += step;
        } else if line < region.end {
            inside += step;
            if inside < 0 {
                return fault(line, &format!("a `{c}` that closes what stands before the region"));
            }
        }
    }
    if depth < 1 {
        return fault(region.begin, "a region outside of every function");
    }
    fault(region.end, "an end before what the region opened is closed").filter(|_| inside > 0)
}

/// The letters of a Rust file that are code, with their lines: no comments, no strings, no characters.
pub fn code(text: &str) -> Vec<(usize, char)> {
    let (mut found, mut line, mut rest) = (Vec::new(), 1, text);
    while let Some(letter) = rest.chars().next() {
        let before = text[..text.len() - rest.len()].chars().next_back().unwrap_or(' ');
        let after = after_no_code(rest, before).unwrap_or_else(|| {
            found.push((line, letter));
            skip(rest, 1)
        });
        line += rest[..rest.len() - after.len()].matches('\n').count();
        rest = after;
    }
    found
}

/// The text after the comment, the string or the character that begins `text`; `None` when code begins it. `before` is the letter before the text.
fn after_no_code(text: &str, before: char) -> Option<&str> {
    let after = |from: usize, end: &str| skip(text, from).split_once(end).map_or("", |(_, rest)| rest);
    // An `r` that ends a name begins no string; one after a `b` or `c` prefix does.
    let ends_name = (before.is_alphanumeric() || before == '_') && !matches!(before, 'b' | 'c');
    match text.as_bytes() {
        [b'/', b'/', ..] => Some(text.trim_start_matches(|letter| letter != '\n')),
        [b'/', b'*', ..] => {
            let (mut depth, mut rest) = (1, skip(text, 2));
            while depth > 0 && !rest.is_empty() {
                (depth, rest) = match rest.split_at_checked(2) {
                    Some(("/*", rest)) => (depth + 1, rest),
                    Some(("*/", rest)) => (depth - 1, rest),
                    _ => (depth, skip(rest, 1)),
                };
            }
            Some(rest)
        }
        [b'r', rest @ ..] if !ends_name => {
            let hashes = rest.iter().take_while(|byte| **byte == b'#').count();
            (rest.get(hashes) == Some(&b'"')).then(|| after(hashes + 2, &format!("\"{}", "#".repeat(hashes))))
        }
        [b'"', ..] => {
            let mut rest = skip(text, 1);
            while !rest.is_empty() && !rest.starts_with('"') {
                rest = skip(rest, if rest.starts_with('\\') { 2 } else { 1 });
            }
            Some(skip(rest, 1))
        }
        // An escaped character: '\'' or '\u{1F600}'.
        [b'\'', b'\\', ..] => Some(after(3, "'")),
        [b'\'', ..] => skip(text, 2).strip_prefix('\''),
        _ => None,
    }
}

/// A text without so many first letters.
fn skip(text: &str, letters: usize) -> &str {
    text.char_indices().nth(letters).map_or("", |(at, _)| &text[at..])
}

/// The file as a student gets it: each region is a `todo!`, except those that are `solved`.
pub fn starter(text: &str, solved: impl Fn(&Region) -> bool) -> Result<String, Vec<Fault>> {
    let regions = read(text)?;
    let lines: Vec<&str> = text.lines().collect();
    let letters = code(text);
    let mut out = String::new();
    let mut next = 0;
    for region in &regions {
        put(&mut out, &lines[next..region.begin - 1]);
        next = region.end;
        if solved(region) {
            put(&mut out, &lines[region.begin..region.end - 1]);
            continue;
        }
        let begin = lines[region.begin - 1];
        let indent = &begin[..begin.len() - begin.trim_start().len()];
        // The last expression in a block may be its value, which a semicolon would discard.
        let after = letters.iter().find(|(line, c)| *line > region.end && !c.is_whitespace());
        let end = if after.is_some_and(|(_, c)| *c == '}') { "" } else { ";" };
        out.push_str(&format!("{indent}{}{end}\n", unwritten(region)));
    }
    put(&mut out, &lines[next..]);
    Ok(out)
}

/// Adds lines to a text.
fn put(text: &mut String, lines: &[&str]) {
    text.extend(lines.iter().flat_map(|line| [line, "\n"]));
}

/// The `todo!` of a region.
fn unwritten(region: &Region) -> String {
    // The task is a format string there.
    let task = region.task.replace('\\', "\\\\").replace('"', "\\\"").replace('{', "{{").replace('}', "}}");
    format!("todo!(\"{task}\")")
}

/// The variable that is set while a part of the [`switched`] lab is not written: `COURSE_UNWRITTEN_10_raft_b`. Looking for a variable that is not set
/// allocates nothing, which matters to tests that count allocations.
pub fn switch(lab: &str, part: &str) -> String {
    format!("COURSE_UNWRITTEN_{}_{part}", lab.replace('-', "_"))
}

/// The file as it is with any number of parts solved: at each region its [`switch`] decides, when the program runs, between the solution and the `todo!`.
/// So one build shows what a student has after each part. `until` has what the handout gives in the place of later tasks. Lines keep their numbers.
pub fn switched(text: &str, lab: &str, until: &BTreeMap<String, String>) -> Result<String, Vec<Fault>> {
    let regions = read(text)?;
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    for region in &regions {
        let asked = format!(
            "if {{ static IS_LATER: ::std::sync::OnceLock<bool> = ::std::sync::OnceLock::new(); *IS_LATER.get_or_init(|| \
             ::std::env::var_os(\"{}\").is_some()) }}",
            switch(lab, &region.part)
        );
        let (begin, end) = match until.get(&region.task) {
            Some(given) => (format!("{asked} {{ {given} }} else {{"), "}"),
            None => (format!("{asked} {{ {} }}", unwritten(region)), ""),
        };
        lines[region.begin - 1] = begin;
        lines[region.end - 1] = end.to_owned();
    }
    Ok(lines.join("\n") + "\n")
}

/// Keeps the starter of a crate free of warnings: code that `todo!` leaves unused or unreached is not the student's fault.
const ALLOW: &str = "\
// A `todo!()` leaves variables, imports and functions unused until it is written. Delete this when nothing is left
// to write: the compiler's warnings are worth reading then.
#![allow(unused_variables, unused_mut, unused_imports, unused_assignments, unused_labels)]
#![allow(unreachable_code, dead_code)]
#![allow(clippy::diverging_sub_expression, clippy::never_loop, clippy::needless_return, clippy::let_unit_value)]
#![allow(clippy::new_without_default, clippy::ptr_arg, clippy::needless_pass_by_value, clippy::match_single_binding)]
";

/// Puts the `allow` into a crate's root, after its documentation.
pub fn allow(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let docs = lines.iter().take_while(|line| line.trim().is_empty() || line.starts_with("//!")).count();
    // Blank lines after the documentation stay after it.
    let docs = lines[..docs].iter().rposition(|line| line.starts_with("//!")).map_or(0, |last| last + 1);
    let mut out = String::new();
    put(&mut out, &lines[..docs]);
    if docs > 0 {
        out.push('\n');
    }
    out.push_str(ALLOW);
    if lines.get(docs).is_some_and(|line| !line.trim().is_empty()) {
        out.push('\n');
    }
    put(&mut out, &lines[docs..]);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "\
//! An acceptor.

impl Acceptor {
    /// Answers a Prepare.
    fn prepare(&mut self, ballot: u64) -> bool {
        // solution: begin — Part A: answer a Prepare
        if ballot > self.promised { // an unmatched { in a comment
            self.promised = ballot; let _ = ('{', '\\'', \"}\", r#\"\"}\"#);
        }
        ballot >= self.promised
        // solution: end
    }

    fn accept<'a>(&'a mut self) -> u64 {
        // solution: begin — Part B: accept a \"value\" {x}
        self.n += 1;
        // solution: end
        self.n
    }
}
";

    #[test]
    fn regions_are_found_with_their_parts() {
        let regions = read(FILE).unwrap();
        let seen: Vec<_> =
            regions.iter().map(|r| (r.begin, r.end, r.part.as_str(), r.task.as_str())).collect();
        assert_eq!(
            seen,
            [(6, 11, "a", "Part A: answer a Prepare"), (15, 17, "b", "Part B: accept a \"value\" {x}"),]
        );
    }

    #[test]
    fn a_starter_has_a_todo_for_each_region() {
        let starter = starter(FILE, |_| false).unwrap();
        assert_eq!(
            starter,
            "\
//! An acceptor.

impl Acceptor {
    /// Answers a Prepare.
    fn prepare(&mut self, ballot: u64) -> bool {
        todo!(\"Part A: answer a Prepare\")
    }

    fn accept<'a>(&'a mut self) -> u64 {
        todo!(\"Part B: accept a \\\"value\\\" {{x}}\");
        self.n
    }
}
"
        );
        assert!(!any(&starter));
    }

    /// Wraps `body` in a function that begins at line 1, and gives the faults.
    fn faults(body: &str) -> Vec<Fault> {
        read(&format!("fn f() {{\n{body}\n}}\n")).unwrap_err()
    }

    #[test]
    fn switch_stands_at_each_region_and_the_lines_stay() {
        let given = BTreeMap::from([("Part A: answer a Prepare".to_owned(), "false".to_owned())]);
        let text = switched(FILE, "07-paxos", &given).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), FILE.lines().count());
        assert!(
            lines[5].ends_with("_07_paxos_a\").is_some()) } { false } else {") && lines[10] == "}",
            "{text}"
        );
        assert!(
            lines[14].starts_with("if {")
                && lines[14].ends_with("todo!(\"Part B: accept a \\\"value\\\" {{x}}\") }")
        );
        assert!(!any(&text));
    }

    #[test]
    fn markers_must_pair() {
        let found = faults("// solution: begin — Part A: x");
        assert_eq!((found[0].line, found[0].read.as_str()), (2, "a begin without an end"));
        let found = faults("// solution: end");
        assert_eq!((found[0].line, found[0].read.as_str()), (2, "an end without a begin"));
        let found =
            faults("// solution: begin — Part A: x\n// solution: begin — Part A: y\n// solution: end");
        assert_eq!(
            (found[0].line, found[0].read.as_str()),
            (3, "a begin inside the region that begins at line 2")
        );
    }

    #[test]
    fn a_begin_names_its_part_and_its_task_after_an_em_dash() {
        for begin in [
            "// solution: begin",
            "// solution: begin - Part A: x",
            "// solution: begin – Part A: x",
            "// solution: begin — Part: x",
            "// solution: begin — Part A",
            "// solution: begin — Part A: ",
            "// solution: begin — Part AB: x",
            "// solution: begin — part a: x",
            "//solution: begin — Part A: x",
            "/// solution: begin — Part A: x",
        ] {
            let found = read(&format!("fn f() {{\n{begin}\n// solution: end\n}}")).unwrap_err();
            assert_eq!(found[0].line, 2, "{begin}");
            assert!(found[0].read.contains("solution: begin"), "{begin}: {found:?}");
            assert!(found[0].expected.contains("begin — Part B: "), "{begin}: {found:?}");
        }
        let found = faults("// solution: begin - Part A: x");
        assert!(found[0].expected.contains("em dash"), "{found:?}");
    }

    #[test]
    fn a_sentence_may_speak_of_a_solution() {
        assert_eq!(read("// solution: beyond this file\n// the solution: begin with it\n"), Ok(vec![]));
    }

    #[test]
    fn a_region_is_whole_statements_within_a_function() {
        let found = faults("// solution: begin — Part A: x\n}\nfn g() {\n// solution: end");
        assert!(found[0].read.contains("closes what stands before"), "{found:?}");
        let found = faults("// solution: begin — Part A: x\nif a {\n// solution: end\n}");
        assert!(found[0].read.contains("an end before"), "{found:?}");
        let found = read("// solution: begin — Part A: x\nfn f() {}\n// solution: end\n").unwrap_err();
        assert!(found[0].read.contains("outside of every function"), "{found:?}");
    }

    #[test]
    fn a_comment_after_a_region_does_not_hide_the_end_of_the_block() {
        let text =
            "fn f() -> u8 {\n    // solution: begin — Part A: x\n    1\n    // solution: end\n    // }\n}\n";
        assert!(starter(text, |_| false).unwrap().contains("todo!(\"Part A: x\")\n"));
    }

    #[test]
    fn the_allow_stands_between_documentation_and_items() {
        let out = allow("//! A lab.\n//!\n//! More.\n\nmod a;\n");
        assert!(out.starts_with("//! A lab.\n//!\n//! More.\n\n// A `todo!()`"), "{out}");
        assert!(out.ends_with("clippy::match_single_binding)]\n\nmod a;\n"), "{out}");
        assert!(allow("mod a;\n").starts_with("// A `todo!()`"));
        let bare = allow("mod a;\n");
        assert!(bare.ends_with(")]\n\nmod a;\n"), "{bare}");
    }
}
