//! Tests that keep a lab's handout accurate. They run its terminal transcripts and compare the actual output
//! with the documented output, and they check its points, hours and line counts against `lab.toml` and the
//! sources.
//!
//! A handout consists of `README.md`, the [pages that it lists](page_names) and an optional `APPENDIX.md`.
//! The transcripts of the pages run in reading order. Those of the appendix run concurrently with them, so
//! the two groups must not share a file or a fixed port.
//!
//! A transcript is a code block marked `console`:
//!
//! - `$ command` runs a command, and the lines after it are the expected output. The command must start with
//!   the name of the lab's binary, with `cargo run … --` (which runs the same binary) or with
//!   `cargo course run`.
//! - `client$ command` is equivalent, for transcripts that show several terminals.
//! - `name$ command`, with any other name, starts the command in a background terminal, where it keeps
//!   running until the block ends. A later line `name:` introduces more output from that terminal.
//! - `$ echo $?` prints the exit status of the previous command.
//!
//! Output that varies between runs is matched loosely:
//!
//! | in the handout | matches |
//! |---|---|
//! | the `127.0.0.1` port in a background terminal's first line | the actual port, also in later commands |
//! | any other port of `127.0.0.1` | any port |
//! | a number with a decimal point before ns, µs, ms or s | any number |
//! | the bars of a histogram | one or more bars |
//! | a number in a block marked `console measured` | any number |
//! | `…` | any text, or any number of lines if it is alone on its line |
//! | trailing text after three or more spaces, starting with a letter | nothing: it is an annotation |

#![allow(clippy::disallowed_methods, reason = "real timeouts keep a hung program from hanging the test")]

mod pages;

use crate::ChildGuard;
pub use pages::{Page, page_names, read_pages};
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// The timeout for one command. It allows for building the `course` tool on a slow, busy machine.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(20);

/// The timeout for each line of output from a background terminal.
const LINE_TIMEOUT: Duration = Duration::from_mins(5);

/// A lab's handout, together with the binary that its transcripts run.
#[derive(Clone, Debug)]
pub struct Handout {
    lab: PathBuf,
    name: String,
    program: PathBuf,
}

impl Handout {
    /// Creates a checker for the handout in the directory `lab`. The command `name` in a transcript runs the
    /// binary at `program`.
    pub fn new(lab: impl Into<PathBuf>, name: &str, program: impl Into<PathBuf>) -> Self {
        Handout { lab: lab.into(), name: name.to_string(), program: program.into() }
    }

    fn pages(&self) -> Vec<Page> {
        read_pages(&self.lab).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs every transcript and returns the number of transcripts.
    ///
    /// # Panics
    /// Panics if any output differs from the handout. The message lists every mismatching command with its
    /// page, its line number and its actual output.
    pub fn check_transcripts(&self) -> usize {
        let appendix = fs::read_to_string(self.lab.join("APPENDIX.md")).unwrap_or_default();
        // A transcript may depend on earlier ones, so only the appendix runs in parallel with the pages.
        let results = thread::scope(|scope| {
            let appendix = scope.spawn(move || self.check_file("APPENDIX.md", &appendix));
            let mut results = Vec::new();
            for page in self.pages() {
                results.push(self.check_file(&page.name, &page.text));
            }
            results.push(appendix.join().unwrap_or_else(|panic| resume_unwind(panic)));
            results
        });

        let mut count = 0;
        let mut mismatches = Vec::new();
        for (file_count, file_mismatches) in results {
            count += file_count;
            mismatches.extend(file_mismatches);
        }
        assert!(
            mismatches.is_empty(),
            "the handout differs from the actual output:\n\n{}",
            mismatches.join("\n")
        );
        count
    }

    /// Runs the transcripts in `text`, and returns their number and a description of each mismatch.
    fn check_file(&self, file: &str, text: &str) -> (usize, Vec<String>) {
        let transcripts = transcripts(text);
        let mut mismatches = Vec::new();
        for Transcript { first_line, measured, lines } in &transcripts {
            mismatches.extend(self.check_transcript(file, *first_line, *measured, lines));
        }
        (transcripts.len(), mismatches)
    }

    /// Runs the transcript whose code block opens at `first_line`, and describes each step that does not
    /// match.
    fn check_transcript(&self, file: &str, first_line: usize, measured: bool, lines: &[&str]) -> Vec<String> {
        let mut mismatches = Vec::new();
        let mut terminals: Vec<(&str, Terminal)> = Vec::new();
        let mut ports: Vec<(String, String)> = Vec::new();
        let mut status = 0;
        let mut next_line = first_line + 1;

        for step in steps(lines) {
            let location = format!("{file}, line {next_line}");
            next_line += 1 + step.shown.len();

            let command_line = step.command_line.map(|command_line| substitute_ports(command_line, &ports));
            let got = match (step.terminal, command_line) {
                (Some(name), Some(command_line)) => {
                    let started = Terminal::start(self.command(&command_line));
                    let output = started.read_lines(step.shown.len(), &command_line);
                    if let (Some(shown), Some(output)) = (step.shown.first(), output.first()) {
                        ports.extend(self::ports(shown).into_iter().zip(self::ports(output)));
                    }
                    terminals.retain(|(other, _)| *other != name);
                    terminals.push((name, started));
                    output
                }
                (Some(name), None) => match terminals.iter().find(|(other, _)| *other == name) {
                    Some((_, terminal)) => terminal.read_lines(step.shown.len(), name),
                    None => panic!("{location}: no command was started in the terminal `{name}`"),
                },
                (None, Some(command_line)) if command_line == "echo $?" => vec![status.to_string()],
                (None, Some(command_line)) => {
                    let (output, code) = self.run(&command_line);
                    status = code;
                    output
                }
                (None, None) => unreachable!("every step has a command or a terminal"),
            };

            if !output_matches(&step.shown.join("\n"), &got.join("\n"), measured) {
                mismatches.push(format!(
                    "{location}: `{}`\n--- handout\n{}\n--- actual\n{}\n--- end\n",
                    step.command_line.or(step.terminal).unwrap_or_default(),
                    step.shown.join("\n"),
                    got.join("\n")
                ));
            }
        }
        mismatches
    }

    fn command(&self, command_line: &str) -> Command {
        let words: Vec<&str> = command_line.split(' ').collect();
        let cargo = PathBuf::from(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        let (program, arguments) = match words[..] {
            [first, ..] if first == self.name => (&self.program, words[1..].to_vec()),
            ["cargo", "run", ..] => {
                (&self.program, words.iter().copied().skip_while(|word| *word != "--").skip(1).collect())
            }
            ["cargo", "course", "run", ..] => (&cargo, [&words[1..], &["--width", "100"]].concat()),
            _ => panic!(
                "unsupported command `{command_line}` in the handout; expected `{} …`, `cargo run … -- …`, `cargo course run …` or `echo $?`",
                self.name
            ),
        };
        let mut command = Command::new(program);
        for name in ["SIMNET_SEEDS", "SIMNET_SEED", "SIMNET_TRACE", "SIMNET_KEPT", "COURSE_ROOT"] {
            command.env_remove(name);
        }
        command.args(arguments).env("COURSE_PROGRAM", &self.program);
        command.current_dir(self.lab.parent().expect("a lab has a parent directory")).stdin(Stdio::null());
        command
    }

    /// Runs a command to completion, and returns its output lines and exit status. Stderr is appended only if
    /// the command starts with the binary's name, which leaves out Cargo's build messages.
    fn run(&self, command_line: &str) -> (Vec<String>, i32) {
        // `cargo course run` stores the most recent run of each lab, so concurrent calls would overwrite each
        // other's files.
        static TOOL: Mutex<()> = Mutex::new(());
        let _guard = if command_line.starts_with("cargo course") {
            Some(TOOL.lock().unwrap_or_else(PoisonError::into_inner))
        } else {
            None
        };

        let mut command = self.command(command_line);
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command should start");
        let out = read_all(child.stdout.take().expect("stdout is piped"));
        let errors = read_all(child.stderr.take().expect("stderr is piped"));
        let texts = (out.recv_timeout(COMMAND_TIMEOUT), errors.recv_timeout(COMMAND_TIMEOUT));
        let (Ok(mut text), Ok(errors)) = texts else {
            let _ = child.kill();
            let _ = child.wait();
            return (vec![format!("(timed out after {COMMAND_TIMEOUT:?})")], -1);
        };
        let status = child.wait().expect("waiting for the child should succeed");
        if command_line.starts_with(&self.name) {
            text.extend(errors.split_inclusive('\n').filter(|line| !line.starts_with(crate::WAIT_NOTICE)));
        }
        (text.lines().map(str::to_string).collect(), status.code().unwrap_or(-1))
    }

    /// Checks the numbers in the handout against `lab.toml` and the sources: the points, hours and solution
    /// size of each part (in the table of parts and under each part's heading), and the number of tests that
    /// pass in a fresh starter.
    ///
    /// # Panics
    /// Panics if a number differs.
    pub fn check_figures(&self) {
        let pages = self.pages();
        let manifest =
            fs::read_to_string(self.lab.join("lab.toml")).expect("the lab's lab.toml should be readable");
        let manifest = tables_of_parts(&manifest);
        for (part, id) in manifest.split("[[part]]").skip(1).zip('A'..) {
            self.check_part_figures(&pages, part, id);
        }
        check_totals(&pages[0].text, &manifest);
        check_test_counts(&pages, &manifest);
    }

    /// Checks the figures of part `id`. `part` is its section of `lab.toml`.
    fn check_part_figures(&self, pages: &[Page], part: &str, id: char) {
        let points = total(part, "points");
        let hours = total(part, "hours");
        // A starter (a student's workspace) has no `// solution:` regions, so the size of the solution
        // cannot be checked there.
        let lines = match source_lines(&self.lab.join("src"), id) {
            0 => String::new(),
            size => format!(" {size} lines"),
        };

        let size = if lines.is_empty() { String::new() } else { format!("{lines} |") };
        let cells = format!("| {points} | {hours} |{size}");
        let first_cells = [format!("| [Part {id}]("), format!("| {id} | ")];
        let mut rows = pages[0].text.lines();
        let Some(row) = rows.find(|row| first_cells.iter().any(|cell| row.starts_with(cell))) else {
            panic!("README.md: the table of parts has no row for Part {id}");
        };
        assert!(row.contains(&cells), "README.md: expected `{cells}` in the row `{row}`");

        // The numbers may be repeated under the part's heading, where the text may wrap at any point.
        let expected = format!("{hours} hours · {points} points · our solution:{lines}");
        for page in pages {
            let Some((_, below)) = page.text.split_once(&format!("# Part {id}: ")) else { continue };
            let below = below.split("\n```").next().unwrap_or_default();
            let below = below.split_whitespace().collect::<Vec<_>>().join(" ");
            let has_numbers = below.contains(" points · our solution:");
            assert!(
                !has_numbers || below.contains(&expected),
                "{}, Part {id}: expected `{expected}`",
                page.name
            );
        }
    }
}

/// Returns the tables of `lab.toml` that describe the parts and their tests. Other tables, such as
/// `[practical]`, have keys with the same names, which do not count toward any part.
fn tables_of_parts(manifest: &str) -> String {
    let mut tables = String::new();
    let mut is_in_part = false;
    for line in manifest.lines() {
        if line.starts_with('[') {
            let name = line.trim_start_matches('[');
            is_in_part = name.starts_with("part]") || name.starts_with("part.");
        }
        if is_in_part {
            tables.push_str(line);
            tables.push('\n');
        }
    }
    tables
}

/// Checks the total points and hours, if the README's `text` has a row for them.
fn check_totals(text: &str, manifest: &str) {
    let all = format!("| | {} | {} |", total(manifest, "points"), total(manifest, "hours"));
    let row = ["| | total ", "| | all "]
        .iter()
        .find_map(|label| text.lines().find_map(|line| line.strip_prefix(label)));
    assert!(
        row.is_none_or(|row| row.starts_with(&all)),
        "README.md: expected the totals `{all}`, got {row:?}"
    );
}

/// Checks that a page states how many tests pass and fail in the starter.
fn check_test_counts(pages: &[Page], manifest: &str) {
    let count = |what: &str| manifest.lines().filter(|line| *line == what).count();
    let green = count("starter = \"green\"");
    let all = count("[[part.test]]");

    let verb = if green == 1 { "passes" } else { "pass" };
    let sentence = |fail: &str| format!("**{green} of {all} tests {verb}, and {} {fail}**", all - green);
    let sentences = ["fail", "must be red"].map(sentence);
    let is_stated = pages.iter().any(|page| sentences.iter().any(|sentence| page.text.contains(sentence)));
    assert!(is_stated, "README.md: expected the sentence `{}`", sentences[0]);
}

/// Sums all values of `key` in an excerpt of `lab.toml`.
fn total(manifest: &str, key: &str) -> f32 {
    let values = manifest.lines().filter_map(|line| line.strip_prefix(key)?.strip_prefix(" = "));
    values.filter_map(|value| value.parse::<f32>().ok()).sum()
}

/// A code block that is marked `console`.
struct Transcript<'a> {
    /// The line number of the opening fence.
    first_line: usize,
    /// Whether the block is marked `measured`, so that its numbers match any number.
    measured: bool,
    lines: Vec<&'a str>,
}

/// Finds the transcripts in Markdown text.
fn transcripts(text: &str) -> Vec<Transcript<'_>> {
    let mut found = Vec::new();
    let mut lines = text.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let Some(kind) = line.strip_prefix("```") else { continue };
        // Consume every block with its closing fence, which would otherwise look like an opening one.
        let block =
            lines.by_ref().map(|(line, _)| line).take_while(|line| !line.starts_with("```")).collect();
        if kind.starts_with("console") {
            found.push(Transcript { first_line: number, measured: kind == "console measured", lines: block });
        }
    }
    found
}

/// One step of a transcript with its expected output: a command, or a read from a background terminal.
struct Step<'a> {
    /// The name of the background terminal, or `None` for a command that runs to completion.
    terminal: Option<&'a str>,
    command_line: Option<&'a str>,
    shown: Vec<&'a str>,
}

fn steps<'a>(lines: &[&'a str]) -> Vec<Step<'a>> {
    let mut steps: Vec<Step<'a>> = Vec::new();
    for line in lines {
        let is_name = |name: &str| name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
        match (line.split_once("$ "), line.strip_suffix(':')) {
            (Some((name, command_line)), _) if is_name(name) => {
                let terminal = if matches!(name, "" | "client") { None } else { Some(name) };
                steps.push(Step { terminal, command_line: Some(command_line), shown: Vec::new() });
            }
            (_, Some(name)) if steps.iter().any(|step| step.terminal == Some(name)) => {
                steps.push(Step { terminal: Some(name), command_line: None, shown: Vec::new() });
            }
            _ => steps.last_mut().expect("a transcript must start with a command").shown.push(line),
        }
    }
    steps
}

fn read_all(mut from: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = from.read_to_end(&mut bytes);
        sender.send(String::from_utf8_lossy(&bytes).into_owned())
    });
    receiver
}

/// A program running in the background. It is killed on drop, at the end of its transcript.
struct Terminal {
    _child: ChildGuard,
    lines: Receiver<String>,
}

impl Terminal {
    fn start(mut command: Command) -> Self {
        let mut child =
            command.stdout(Stdio::piped()).spawn().map(ChildGuard::new).expect("the command should start");
        let out = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let (sender, lines) = channel();
        thread::spawn(move || out.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Terminal { _child: child, lines }
    }

    /// Reads the next `count` lines. If the program exits or times out first, the last line describes the
    /// error.
    fn read_lines(&self, count: usize, what: &str) -> Vec<String> {
        let mut output = Vec::new();
        while output.len() < count {
            match self.lines.recv_timeout(LINE_TIMEOUT) {
                Ok(line) => output.push(line),
                Err(why) => {
                    output.push(format!("({what}: {why})"));
                    break;
                }
            }
        }
        output
    }
}

/// The loopback address, as it appears before a port number.
const LOOPBACK: &str = "127.0.0.1:";

/// Returns the port of each loopback address in `line`.
fn ports(line: &str) -> Vec<String> {
    let digits = |rest: &str| rest.chars().take_while(char::is_ascii_digit).collect();
    line.split(LOOPBACK).skip(1).map(digits).collect()
}

/// Replaces the handout's ports in a command with the actual ones. `ports` holds (handout, actual) pairs.
fn substitute_ports(command_line: &str, ports: &[(String, String)]) -> String {
    let substitute = |word: &str| {
        let mut word = word.to_string();
        for (shown, got) in ports.iter().filter(|(shown, _)| !shown.is_empty()) {
            if word == *shown {
                return got.clone();
            }
            word = word.replace(&format!("{LOOPBACK}{shown}"), &format!("{LOOPBACK}{got}"));
        }
        word
    };
    command_line.split(' ').map(substitute).collect::<Vec<_>>().join(" ")
}

fn is_number(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_digit() || c == '.')
}

/// Collapses whitespace, and replaces the parts of a line that vary between runs with placeholders.
fn normalized(line: &str, measured: bool) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    // A histogram row consists of a lower bound, a unit, a count and an optional bar.
    if let [from, "µs", count, rest @ ..] = &words[..]
        && is_number(from)
        && is_number(count)
        && rest.iter().all(|bar| bar.chars().all(|c| c == '█'))
    {
        return "(bars)".to_string();
    }
    let mut normalized = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let is_time = word.contains('.') && words.get(index + 1).is_some_and(|next| is_time_unit(next));
        let bare = word.trim_end_matches([',', ':']);
        if is_number(bare) && (measured || is_time) {
            normalized.push(word.replace(bare, "(number)"));
        } else {
            normalized.push(without_ports(word));
        }
    }
    normalized.join(" ")
}

fn is_time_unit(word: &str) -> bool {
    ["ns", "µs", "ms", "s"].contains(&word.trim_end_matches(','))
}

/// Replaces the port of each loopback address in `word` by a placeholder.
fn without_ports(word: &str) -> String {
    let mut pieces = word.split(LOOPBACK);
    let mut result = pieces.next().unwrap_or_default().to_string();
    for piece in pieces {
        let after_port = piece.trim_start_matches(|c: char| c.is_ascii_digit());
        result += &format!("{LOOPBACK}(port){after_port}");
    }
    result
}

/// A line of output in its original and its normalized form.
struct Line<'a> {
    printed: &'a str,
    normalized: String,
    /// Whether the line is identical in every run. Only then is whitespace compared, because variable values
    /// can change the column widths.
    is_fixed: bool,
}

impl<'a> Line<'a> {
    fn read(printed: &'a str, measured: bool) -> Self {
        let normalized = normalized(printed, measured);
        let folded = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        Line { printed, is_fixed: !measured && !printed.contains('…') && normalized == folded, normalized }
    }
}

fn lines(text: &str, measured: bool) -> Vec<Line<'_>> {
    let lines = text.lines().map(str::trim_end);
    let mut lines: Vec<Line> = lines.map(|printed| Line::read(printed, measured)).collect();
    lines.dedup_by(|next, last| next.normalized == last.normalized && last.normalized == "(bars)");
    while lines.last().is_some_and(|line| line.normalized.is_empty()) {
        lines.pop();
    }
    lines
}

/// Returns whether the handout's line equals the actual line followed by an annotation.
fn is_annotated(shown: &Line, got: &Line) -> bool {
    let is_annotation =
        |rest: &str| rest.starts_with("   ") && rest.trim_start().starts_with(char::is_alphanumeric);
    !got.printed.is_empty() && shown.printed.strip_prefix(got.printed).is_some_and(is_annotation)
}

/// Compares one line, treating `…` in the handout as a wildcard.
fn text_matches(shown: &str, got: &str) -> bool {
    let Some((before, after)) = shown.split_once('…') else { return shown == got };
    let Some(rest) = got.strip_prefix(before) else { return false };
    let mut starts = rest.char_indices().map(|(at, _)| at).chain([rest.len()]);
    starts.any(|at| text_matches(after, &rest[at..]))
}

/// Returns whether the handout's line matches the actual line. Spacing counts only if both lines are fixed.
fn line_matches(shown: &Line, got: &Line) -> bool {
    let are_fixed = shown.is_fixed && got.is_fixed;
    let spacing_matches = !are_fixed || text_matches(shown.printed, got.printed);
    (text_matches(&shown.normalized, &got.normalized) && spacing_matches) || is_annotated(shown, got)
}

/// Compares two sequences of lines. A handout line that consists of `…` matches any number of lines.
fn matches(shown: &[Line], got: &[Line]) -> bool {
    match (shown, got) {
        ([], _) => got.is_empty(),
        ([first, rest @ ..], _) if first.normalized == "…" => {
            (0..=got.len()).any(|skip| matches(rest, &got[skip..]))
        }
        ([first, rest @ ..], [line, later @ ..]) => line_matches(first, line) && matches(rest, later),
        (_, []) => false,
    }
}

/// Returns whether the actual output `got` matches the documented output `shown`, ignoring the parts that
/// vary between runs (see the [module documentation](self)). If `measured` is true, all numbers are ignored.
pub fn output_matches(shown: &str, got: &str, measured: bool) -> bool {
    matches(&lines(shown, measured), &lines(got, measured))
}

/// Counts the lines in the solution regions of `part`, excluding blank lines and comments.
fn source_lines(folder: &Path, part: char) -> usize {
    let mut count = 0;
    for entry in fs::read_dir(folder).expect("the source directory should be readable").map(Result::unwrap) {
        if entry.path().is_dir() {
            count += source_lines(&entry.path(), part);
            continue;
        }
        let mut is_in_region = false;
        for line in fs::read_to_string(entry.path())
            .expect("the source file should be readable")
            .lines()
            .map(str::trim)
        {
            if let Some(task) = line.strip_prefix("// solution: begin — Part ") {
                is_in_region = task.starts_with(part);
            } else if line == "// solution: end" {
                is_in_region = false;
            } else if is_in_region && !line.is_empty() && !line.starts_with("//") {
                count += 1;
            }
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A practical's hours count toward no part, wherever its table is.
    #[test]
    fn only_the_tables_of_parts_are_summed() {
        let part = "[[part]]\nhours = 4\n[[part.test]]\npoints = 3\n";
        let practical = "[practical]\nhours = 2\n[[practical.test]]\nname = \"x\"\n";
        let tables = tables_of_parts(&[practical, part, practical, part, practical].concat());
        assert_eq!(tables, [part, part].concat());
    }

    /// Each wildcard matches only the kind of text that it is meant for.
    #[test]
    fn wildcards_match_only_variable_output() {
        let same = output_matches;
        assert!(same("20! = 24\n1 round trips: min 1.5 µs", "20! = 24\n1 round trips: min 27.0 µs", false));
        assert!(!same("20! = 24", "20! = 25", false));
        assert!(!same("2 round trips: min 1.5 µs", "1 round trips: min 1.5 µs", false));
        assert!(same("a\n   4 µs  7  ██\n   8 µs  0", "a\n  16 µs  9  █", false));
        assert!(!same("a\n   4 µs  7  ██", "a", false));
        assert!(same("127.0.0.1:1 done", "127.0.0.1:22 done", false));
        assert!(!same("127.0.0.1:1 done", "127.0.0.1:22 gone", false));
        assert!(same("on tcp://127.0.0.1:1, (REP)", "on tcp://127.0.0.1:22, (REP)", false));
        assert!(!same("on tcp://127.0.0.1:1 (REP)", "on ipc://127.0.0.1:1 (REP)", false));
        assert!(same("poll  5 ms  1.0", "poll  17 ms  2.5", true));
        assert!(!same("poll  5 ms  1.0", "threads  17 ms  2.5", true));
        assert!(same("speed-up 3.9, at best 4:", "speed-up 3.8, at best 5:", true));
        assert!(same("…\nb\n…", "a\nb\nc\nd", false) && !same("…\nx\n…", "a\nb", false));
        assert!(same("why: …", "why: this", false) && !same("why: …!", "why: this", false));
        assert!(!same("a\nb", "a", false) && !same("a", "a\nb", false));
        assert!(!same("  s   │  x", "  s  │  x", false) && same("a   b", "a b", true));
        assert!(same("  s   p1 Yes → c      p1 is prepared", "  s   p1 Yes → c", false));
        assert!(!same("  s   p1 Yes → c      p1 is prepared", "  s   p1 No → c", false));
        assert!(
            !same("  s   p1 Yes → c p2", "  s   p1 Yes → c", false) && !same("  s       │", "  s", false)
        );
    }

    #[cfg(unix)]
    #[test]
    fn every_mismatch_is_reported_with_its_line_and_actual_output() {
        let text =
            "```console\n$ echo a\nwrong\n$ echo b\nb\n$ echo c\n```\n\n```console\n$ echo d\nwrong\n```\n";
        let (count, mismatches) = Handout::new("/lab", "echo", "echo").check_file("README.md", text);
        assert_eq!((count, mismatches.len()), (2, 3), "{mismatches:?}");
        for (mismatch, (line, output)) in mismatches.iter().zip([(2, "a"), (6, "c"), (10, "d")]) {
            assert!(mismatch.starts_with(&format!("README.md, line {line}: `echo {output}`")), "{mismatch}");
            assert!(mismatch.contains(&format!("--- actual\n{output}\n")), "{mismatch}");
        }
    }

    /// Creates a lab with one part, whose README has `row` in its table of pages.
    fn lab_with_row(row: &str) -> tempfile::TempDir {
        let lab = tempfile::tempdir().unwrap();
        let readme = format!("## Pages\n\n{row}\n\n**0 of 1 tests pass, and 1 fail**\n");
        fs::write(lab.path().join("README.md"), readme).unwrap();
        fs::write(lab.path().join("part-a.md"), "# Part A: Echo\n\n```console\n$ echo a\nb\n```\n").unwrap();
        fs::write(lab.path().join("lab.toml"), "[[part]]\nhours = 2\n[[part.test]]\npoints = 3\n").unwrap();
        fs::create_dir(lab.path().join("src")).unwrap();
        lab
    }

    #[cfg(unix)]
    #[test]
    #[should_panic(expected = "part-a.md, line 4: `echo a`")]
    fn the_transcripts_of_listed_pages_run() {
        let lab = lab_with_row("| [Part A](part-a.md) | 3 | 2 |");
        Handout::new(lab.path(), "echo", "echo").check_transcripts();
    }

    #[test]
    fn figures_are_found_in_both_kinds_of_row() {
        for row in ["| [Part A](part-a.md) | echo | 3 | 2 |", "| A | echo | 3 | 2 |"] {
            let lab = lab_with_row(row);
            Handout::new(lab.path(), "echo", "echo").check_figures();
        }
    }

    #[test]
    #[should_panic(expected = "README.md: expected `| 3 | 2 |`")]
    fn a_wrong_figure_in_the_table_of_pages_is_reported() {
        let lab = lab_with_row("| [Part A](part-a.md) | echo | 4 | 2 |");
        Handout::new(lab.path(), "echo", "echo").check_figures();
    }

    #[test]
    fn actual_ports_replace_documented_ports() {
        let shown = ports("up tcp://127.0.0.1:11, down tcp://127.0.0.1:12 (x)");
        assert_eq!(shown, ["11", "12"]);
        let ports: Vec<_> = shown.into_iter().zip(["7".to_string(), "8".to_string()]).collect();
        assert_eq!(
            substitute_ports("x --port 11 tcp://127.0.0.1:12 110", &ports),
            "x --port 7 tcp://127.0.0.1:8 110"
        );
    }

    #[test]
    fn transcript_is_split_into_commands_and_terminal_reads() {
        let lines = ["sink$ a --b", "first:", "$ c", "why: no", "sink:", "last", "client$ d"];
        let steps = steps(&lines);
        let cut: Vec<_> =
            steps.iter().map(|step| (step.terminal, step.command_line, &step.shown[..])).collect();
        let expected = [
            (Some("sink"), Some("a --b"), &["first:"][..]),
            (None, Some("c"), &["why: no"][..]),
            (Some("sink"), None, &["last"][..]),
            (None, Some("d"), &[][..]),
        ];
        assert_eq!(cut, expected);
    }
}
