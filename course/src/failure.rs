//! The output of a failing graded test: the broken rule, the seed that broke it, the command to replay it.
//!
//! ```text
//! rule broken: at most one value is chosen
//!   expected: …
//!   got: …
//!   seed: 17 (tried 18 of 200)
//!   replay: cargo course replay 07 --test part_c_x --seed 17
//!   trace: target/failures/….jsonl
//!   page: target/failures/….html
//! ```

use crate::seed;
use serde::{Deserialize, Serialize};
use std::process::ExitStatus;

/// A failing test's output, parsed as far as possible.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The rule, in words.
    pub rule: Option<String>,
    /// The seed that broke it.
    pub seed: Option<u64>,
    /// How many seeds were tried until then.
    pub tried: Option<u64>,
    /// The unwritten task, `Part B: answer a Prepare`.
    pub unwritten: Option<String>,
    /// Where the first panic was, `07-paxos/src/acceptor.rs:42`; a file of the workspace if possible.
    pub place: Option<String>,
    /// Whether a picture of the run follows the rule: a failure with a page is drawn in the terminal too.
    pub drawn: bool,
    /// The whole output of the test, without the frame that the test harness puts around it.
    pub text: String,
    /// Whether a signal has ended the test's program, such as after a stack overflow: then no check of the test has failed.
    #[serde(skip)]
    pub crashed: bool,
}

const UNWRITTEN: &str = "not yet implemented: ";
const RULE: &str = "rule broken: ";
/// Before the smallest case that fails a test of proptest. The panics of all larger ones stand above it.
const SMALLEST: &str = "Test failed: ";

/// The text for a test that was stopped.
pub const HUNG: &str = "\
it had not ended when its time was up, so it was stopped
Does a loop in your code never end? Does a function call itself for ever?
Does it wait for something that never comes?
A slow machine may need more time: --limit SECONDS";

impl Failure {
    /// Reads the output of a failing test.
    pub fn read(captured: &str) -> Self {
        let mut failure = Failure::default();
        let mut kept = Vec::new();
        let mut in_rule = false;
        for line in captured.lines() {
            if let Some(place) = panicked_at(line) {
                // Rust puts an empty line before each panic. Without it, repeated panics are repeated lines.
                kept.pop_if(|line: &mut &str| line.is_empty());
                // Code of the standard library has an absolute path, and says nothing to a student.
                let is_own = |place: &String| !place.starts_with('/');
                if failure.place.is_none() || is_own(&place) && !failure.place.as_ref().is_some_and(is_own) {
                    failure.place = Some(place);
                }
                continue;
            }
            if line.starts_with("note: run with `RUST_BACKTRACE") {
                continue;
            }
            let line = match line.strip_prefix(SMALLEST) {
                // All before it are larger cases of the same failure.
                Some(rest) if rest.starts_with(RULE) => {
                    (failure.rule, failure.seed, failure.tried) = (None, None, None);
                    kept.clear();
                    rest
                }
                _ => line,
            };
            kept.push(line);
            if let Some((_, what)) = line.split_once(UNWRITTEN) {
                // Also as a broken rule, since a simulation reports a panic of a node so.
                failure.unwritten.get_or_insert(what.trim().to_owned());
            } else if let Some((_, rule)) = line.split_once(RULE) {
                in_rule = failure.rule.is_none();
                failure.rule.get_or_insert(rule.trim().to_owned());
            } else if in_rule && line.starts_with(' ') {
                let fact = line.trim_start();
                failure.drawn |= fact.starts_with("page: ");
                if let Some(said) = fact.strip_prefix("seed: ") {
                    let (seed, rest) = said.split_once(' ').unwrap_or((said, ""));
                    failure.seed = seed::parse(seed).ok();
                    failure.tried = rest
                        .strip_prefix("(tried ")
                        .and_then(|rest| rest.split(|letter: char| !letter.is_ascii_digit()).next())
                        .and_then(|tried| tried.parse().ok());
                }
            } else if !line.is_empty() {
                in_rule = false;
            }
        }
        let mut kept: Vec<&str> = kept.into_iter().skip_while(|line| line.trim().is_empty()).collect();
        drop_blank_end(&mut kept);
        failure.text = kept.join("\n");
        failure
    }

    /// The failure of a test whose program has ended before the test did.
    pub fn cut_off(status: ExitStatus, text: &str) -> Self {
        Failure { crashed: status.code().is_none(), ..Self::read(text) }
    }

    /// One line that summarises the failure.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub fn headline(&self) -> &str {
        let first = || self.text.lines().next().unwrap_or("no message").trim();
        self.rule.as_deref().or(self.unwritten.as_deref()).unwrap_or_else(first)
    }

    /// The shortest run that breaks the rule, as a trace; `None` when the test does not simulate.
    pub fn shortest_trace(&self) -> Option<&str> {
        let path =
            |what: &str| self.rule_lines().into_iter().find_map(|line| line.trim_start().strip_prefix(what));
        path("shortened: ").or_else(|| path("trace: "))
    }

    /// The lines of the broken rule: the rule and the lines indented below it.
    pub fn rule_lines(&self) -> Vec<&str> {
        let mut lines = self.text.lines().skip_while(|line| !line.contains(RULE));
        lines.next().into_iter().chain(lines.take_while(|line| line.starts_with(' '))).collect()
    }

    /// The file of the schedule that breaks the rule, when one was written.
    pub fn scenario(&self) -> Option<&str> {
        self.text.lines().find_map(|line| line.strip_prefix("  scenario: "))
    }

    /// The expected and the actual event, when the failure is that a schedule does not apply any more.
    pub fn deviation(&self) -> Option<Vec<&str>> {
        let mut lines = self.text.lines().skip_while(|line| *line != simnet::scenario::NO_LONGER);
        lines.next()?;
        Some(lines.take_while(|line| line.starts_with("  ") && !line.starts_with("  scenario: ")).collect())
    }

    /// The text with the lines of the broken rule first, then the lines after them, then those before, at most `most` lines; but all lines of the
    /// rule, since its last ones have the command to see the failure again.
    pub fn rule_first(&self, most: usize) -> Vec<String> {
        let lines: Vec<&str> = self.text.lines().collect();
        let begins = |words: &str| lines.iter().position(|line| line.contains(words));
        let start = begins(RULE).or_else(|| begins(SMALLEST)).unwrap_or_default();
        // A rule says what is wrong. Without one, the place of the panic is the best that there is.
        let place = self.place.as_ref().filter(|_| self.rule.is_none() && self.unwritten.is_none());
        let place = place.map(|place| format!("panicked at {place}"));
        let mut ordered: Vec<&str> =
            place.as_deref().into_iter().chain(lines[start..].iter().copied()).collect();
        if start > 0 {
            ordered.push("");
            ordered.extend(&lines[..start]);
        }
        drop_blank_end(&mut ordered);
        let mut lines = without_repeats(&ordered);
        let more = lines.len().saturating_sub(most.max(self.rule_lines().len()));
        if more > 0 {
            lines.truncate(lines.len() - more);
            lines.push(format!("… and {}", crate::show::count(more, "more line")));
        }
        lines
    }
}

fn drop_blank_end(lines: &mut Vec<&str>) {
    while lines.pop_if(|line| line.trim().is_empty()).is_some() {}
}

/// A repeated sentence is shown once, with its count: one panic in each of a thousand runs is one piece of news.
fn without_repeats(lines: &[&str]) -> Vec<String> {
    let told = |same: &[&str]| match same {
        [line, _, _, ..] if line.starts_with(char::is_alphanumeric) => {
            vec![format!("{line}   ({} times)", same.len())]
        }
        _ => same.iter().map(|line| (*line).to_owned()).collect(),
    };
    lines.chunk_by(|one, other| one == other).flat_map(told).collect()
}

/// `thread 'x' (123) panicked at src/a.rs:4:5:` gives `src/a.rs:4`.
fn panicked_at(line: &str) -> Option<String> {
    let rest = line.strip_prefix("thread '")?;
    let (_, place) = rest.split_once(" panicked at ")?;
    let (place, _column) = place.trim_end_matches(':').rsplit_once(':')?;
    Some(place.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_rule_is_understood() {
        let failure = Failure::read(
            "\
some output

thread 'part_c_x' (77) panicked at 07-paxos/tests/part_c.rs:31:9:
rule broken: at most one value is chosen
  expected: one value
  got: `a` and `b`
  seed: 0x11 (tried 18 of 200)
  replay: cargo course replay 07 --test part_c_x --seed 17
  trace: target/failures/x.jsonl
  page: target/failures/x.html
note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace
",
        );
        assert_eq!(failure.rule.as_deref(), Some("at most one value is chosen"));
        assert_eq!((failure.seed, failure.tried), (Some(17), Some(18)));
        assert_eq!(failure.place.as_deref(), Some("07-paxos/tests/part_c.rs:31"));
        let lines = failure.rule_first(10);
        assert_eq!(lines[0], "rule broken: at most one value is chosen");
        assert_eq!(lines[6], "  page: target/failures/x.html");
        assert_eq!(lines[7..], ["", "some output"]);
        assert_eq!(failure.rule_lines(), lines[..7]);
        assert!(failure.drawn);
        assert_eq!(failure.rule_first(7)[7], "… and 2 more lines");
        assert_eq!(failure.rule_first(2), failure.rule_first(7), "the rule is never cut");
    }

    #[test]
    fn a_line_that_comes_again_and_again_is_counted() {
        let said = "rule broken: x\n  got: y\n\n".to_owned() + &"a.rs:9: it panics\n".repeat(871) + "the end";
        let lines = Failure::read(&said).rule_first(10);
        assert_eq!(lines, ["rule broken: x", "  got: y", "", "a.rs:9: it panics   (871 times)", "the end"]);
        let picture = Failure::read("rule broken: x\n\n│  │\n│  │\n│  │");
        assert_eq!(picture.rule_first(10).len(), 5, "lines of a picture stay");
    }

    #[test]
    fn a_seed_without_its_count_is_enough() {
        let failure = Failure::read("rule broken: x\n  seed: 4\n");
        assert_eq!((failure.seed, failure.tried, failure.drawn), (Some(4), None, false));
    }

    #[test]
    fn seeds_of_earlier_campaigns_are_counted() {
        let failure =
            Failure::read("rule broken: x\n  seed: 4 (tried 45: after 40 of earlier campaigns, 5 of 20)\n");
        assert_eq!((failure.seed, failure.tried), (Some(4), Some(45)));
    }

    #[test]
    fn what_is_not_written_is_named() {
        let failure = Failure::read(
            "thread 'x' panicked at 07-paxos/src/acceptor.rs:9:5:\nnot yet implemented: Part B: answer a Prepare\n",
        );
        assert_eq!(failure.unwritten.as_deref(), Some("Part B: answer a Prepare"));
        assert_eq!(failure.place.as_deref(), Some("07-paxos/src/acceptor.rs:9"));
        // A simulation reports it in one line, and then as a broken rule.
        let failure = Failure::read(
            "07-paxos/src/acceptor.rs:9: not yet implemented: Part B: answer a Prepare\n\
             rule broken: not yet implemented: Part B: answer a Prepare\n  expected: a solution\n",
        );
        assert_eq!((failure.unwritten.as_deref(), failure.rule), (Some("Part B: answer a Prepare"), None));
    }

    #[test]
    fn panic_without_a_rule_is_shown_with_its_place() {
        let said = "\
thread 'x' (7) panicked at /rustc/1a2b/library/core/src/option.rs:1:1:
out of range
thread 'x' (7) panicked at 00-sockets/src/message.rs:85:9:
out of range
thread 'x' (7) panicked at 00-sockets/tests/part_a.rs:9:1:
Test failed
";
        let lines =
            ["panicked at 00-sockets/src/message.rs:85", "out of range", "out of range", "Test failed"];
        assert_eq!(Failure::read(said).rule_first(9), lines);
        let of_rule = format!("{said}rule broken: x\n");
        assert_eq!(Failure::read(&of_rule).rule_first(9)[0], "rule broken: x");
    }

    #[test]
    fn rule_is_that_of_the_smallest_case() {
        let case = |got: &str| {
            format!("\nthread 'x' (7) panicked at a/tests/c.rs:9:1:\nrule broken: x\n  got: {got}\n")
        };
        let end = "\nthread 'x' (7) panicked at a/tests/c.rs:5:1:\nTest failed: rule broken: x\n  got: 0.\nminimal failing input: n = 0\n";
        let lines = Failure::read(&(case("77") + &case("3") + end)).rule_first(9);
        assert_eq!(lines, ["rule broken: x", "  got: 0.", "minimal failing input: n = 0"]);
    }

    #[test]
    fn smallest_case_of_a_property_stands_first() {
        let panic = "\nthread 'x' (7) panicked at a/src/b.rs:8:1:\nout of range\n";
        let end = "\nthread 'x' (7) panicked at a/tests/c.rs:9:1:\nTest failed: out of range.\nminimal failing input: noise = []\n";
        let lines = Failure::read(&(panic.repeat(99) + end)).rule_first(9);
        let first =
            ["panicked at a/src/b.rs:8", "Test failed: out of range.", "minimal failing input: noise = []"];
        assert_eq!(lines[..3], first);
        assert_eq!(lines[3..], ["", "out of range   (99 times)"]);
    }
}
