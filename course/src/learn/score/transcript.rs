//! Parses the output of a whole `cargo test`, which runs several test binaries one after another.
//!
//! With `--nocapture`, the tests' own output may appear anywhere, even between a test's name and its result. The summary
//! at the end of a binary therefore decides. The lines of single tests decide only for a binary that has crashed, and
//! only if no printed text may be taken for a result.

use std::collections::{BTreeMap, BTreeSet};

/// The words with which the harness reports a result.
const RESULTS: [(&str, Verdict); 3] =
    [("ok", Verdict::Passed), ("FAILED", Verdict::Failed), ("ignored", Verdict::Ignored)];

/// How a test has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    Failed,
    Ignored,
    /// Text that the tests have printed hides the result.
    Unclear,
}

/// What the output shows of one test binary.
#[derive(Debug, Default)]
pub struct Binary {
    /// The name of its file in `tests/`, without `.rs`. Cargo prints that to stderr, so it is usually missing.
    pub file: Option<String>,
    /// The number of its tests, including those that a filter has left out. It is unknown after a crash.
    pub size: Option<usize>,
    /// The tests that have started, each with its verdict if it has finished.
    pub tests: BTreeMap<String, Option<Verdict>>,
    /// Whether it has started, but has not printed its summary.
    pub has_died: bool,
    /// Whether a filter has left out some of its tests.
    pub is_filtered: bool,
    /// If it has died, the tests that the harness had reported as slow.
    pub slow_tests: Vec<String>,
}

/// Reads the output line by line.
pub struct Transcript<'a> {
    /// The names of the graded tests of all labs.
    graded: &'a BTreeSet<&'a str>,
    binaries: Vec<Binary>,
    /// The sections since the last summary. There is at least one.
    sections: Vec<Section>,
    /// The file in Cargo's last `Running` line, until its binary starts.
    next_file: Option<String>,
    /// The indented lines since the last `failures:`, if there has been one.
    failures: Option<BTreeSet<String>>,
    /// Whether the last line with any text was `failures:` or `successes:`.
    is_after_heading: bool,
    /// Whether the harness has begun to print the captured output of tests.
    is_in_report: bool,
    /// Whether a binary has passed tests without naming any, as it does with `--quiet`.
    pub is_quiet: bool,
}

/// The output from a line such as `running 3 tests` to the next one. A test may have printed that line.
#[derive(Default)]
struct Section {
    file: Option<String>,
    /// The number in that line, or `None` for the output before any such line.
    announced: Option<usize>,
    /// The text before the first test. If a test has printed the section's first line, this text continues that test's.
    preamble: Started,
    tests: Vec<Started>,
    slow_tests: Vec<String>,
}

/// A test, and what follows its `test NAME ... ` until the next test starts.
#[derive(Default)]
struct Started {
    name: String,
    /// The result that the lines suggest.
    verdict: Option<Verdict>,
    mentions_ignored: bool,
    /// Whether the last line ends in `ok`, which may be the result or the test's own text.
    ends_in_ok: bool,
    /// The verdict if no summary follows.
    unconfirmed: Option<Verdict>,
    /// Whether the rest of the line with the name has been read.
    has_text: bool,
}

/// The counts in a line such as `test result: ok. 3 passed; 0 failed; …`.
#[derive(Default)]
struct Summary {
    passed: usize,
    failed: usize,
    ignored: usize,
    filtered: usize,
}

impl<'a> Transcript<'a> {
    pub fn new(graded: &'a BTreeSet<&'a str>) -> Self {
        Transcript {
            graded,
            binaries: Vec::new(),
            sections: vec![Section::default()],
            next_file: None,
            failures: None,
            is_after_heading: false,
            is_in_report: false,
            is_quiet: false,
        }
    }

    /// Reads the next line, which has no line ending and no colors.
    pub fn read_line(&mut self, line: &str) {
        if line.is_empty() {
            return;
        }
        if let Some(summary) = Summary::parse(line)
            && let Some(first) = self.first_section_of(&summary)
        {
            self.end_binary(first, &summary);
            return;
        }

        if line == "failures:" {
            self.failures = Some(BTreeSet::new());
        } else if let (Some(failures), Some(name)) = (&mut self.failures, line.strip_prefix("    ")) {
            failures.insert(name.to_owned());
        }
        self.is_in_report |=
            self.is_after_heading && line.starts_with("---- ") && line.ends_with(" stdout ----");
        self.is_after_heading = line == "failures:" || line == "successes:";
        if self.is_in_report {
            return;
        }

        if let Some(count) = announced_tests(line) {
            let file = self.next_file.take();
            self.sections.push(Section { file, announced: Some(count), ..Section::default() });
        } else if let Some(file) = test_file(line) {
            self.next_file = Some(file.to_owned());
        } else if let Some(name) = slow_test(line) {
            self.sections.last_mut().expect("there is always a section").slow_tests.push(name.to_owned());
        } else {
            self.read_test_line(line);
        }
    }

    /// Returns the binaries in the order in which they ran.
    pub fn finish(mut self) -> Vec<Binary> {
        self.binaries.extend(self.sections.into_iter().map(Section::without_summary));
        self.binaries
    }

    fn read_test_line(&mut self, line: &str) {
        let Section { preamble, tests, .. } = self.sections.last_mut().expect("there is always a section");
        // The harness ends one test's line before it names the next, so any other name before that is just text.
        let is_between_tests = tests.last().is_none_or(|test| test.verdict.is_some() || test.ends_in_ok);
        let mut rest = line;
        for (name, after) in named_tests(line) {
            if self.graded.contains(name) || (is_between_tests && rest.len() == line.len()) {
                tests.last_mut().unwrap_or(preamble).end();
                tests.push(Started { name: name.to_owned(), ..Started::default() });
                rest = after;
            }
        }
        tests.last_mut().unwrap_or(preamble).read(rest);
    }

    /// Returns the index of the section that starts the binary which `summary` ends, if there is one.
    fn first_section_of(&self, summary: &Summary) -> Option<usize> {
        let count = summary.tests_run();
        let mut started = 0;
        let mut first = if self.sections.len() == 1 { Some(0) } else { None };
        for (index, section) in self.sections.iter().enumerate().rev() {
            started += section.tests.len();
            if section.announced == Some(count) {
                first = Some(index);
                if started >= count {
                    break;
                }
            }
        }
        first
    }

    /// Ends the binary that starts with the section `first`. Those of the earlier sections have crashed.
    fn end_binary(&mut self, first: usize, summary: &Summary) {
        let mut own = self.sections.split_off(first);
        let earlier = std::mem::replace(&mut self.sections, vec![Section::default()]);
        self.binaries.extend(earlier.into_iter().map(Section::without_summary));

        let file = own[0].file.take();
        let mut tests: Vec<Started> = Vec::new();
        for section in own {
            if let Some(interrupted) = tests.last_mut() {
                interrupted.verdict = interrupted.verdict.or(section.preamble.verdict);
                interrupted.mentions_ignored |= section.preamble.mentions_ignored;
            }
            tests.extend(section.tests);
        }
        self.is_quiet |= tests.is_empty() && summary.passed > 0;
        let failures = self.failures.take().unwrap_or_default();
        self.binaries.push(Binary {
            file,
            size: Some(summary.tests_run().saturating_add(summary.filtered)),
            tests: summary.verdicts(tests, &failures),
            is_filtered: summary.filtered > 0,
            ..Binary::default()
        });
        self.is_in_report = false;
    }
}

impl Section {
    /// Returns a binary whose results are those that the lines of its tests show.
    fn without_summary(self) -> Binary {
        let tests = self.tests.into_iter().map(|test| (test.name, test.unconfirmed)).collect();
        let has_died = self.announced.is_some() || !self.slow_tests.is_empty();
        Binary { file: self.file, tests, has_died, slow_tests: self.slow_tests, ..Binary::default() }
    }
}

impl Started {
    /// Reads the `text` after the test's name, or a later line. Either may have the result.
    fn read(&mut self, text: &str) {
        self.read_unconfirmed(text);
        self.mentions_ignored |= text.contains("ignored");
        self.ends_in_ok = text.ends_with("ok");
        // The result may follow output that has no line break.
        if text == "FAILED" || (self.verdict.is_none() && text.ends_with("FAILED")) {
            self.verdict = Some(Verdict::Failed);
        } else if self.verdict.is_none() && (text == "ignored" || text.starts_with("ignored, ")) {
            self.verdict = Some(Verdict::Ignored);
        } else if text == "ok" && self.verdict != Some(Verdict::Failed) {
            self.verdict = Some(Verdict::Passed);
        }
    }

    /// Without a summary, a result counts only if it is alone beside the name, and no later line ends in another one.
    fn read_unconfirmed(&mut self, text: &str) {
        let is_beside_name = !std::mem::replace(&mut self.has_text, true);
        for (word, verdict) in RESULTS {
            let is_result = text == word || (verdict == Verdict::Ignored && text.starts_with("ignored, "));
            if is_beside_name && is_result {
                self.unconfirmed = Some(verdict);
                return;
            }
        }

        for (word, verdict) in RESULTS {
            let may_be_result = match self.unconfirmed {
                Some(known) => known != verdict && text.ends_with(word),
                None => text.contains(word),
            };
            if may_be_result {
                self.unconfirmed = Some(Verdict::Unclear);
            }
        }
    }

    /// Records that the next test has started, so this one has a result.
    fn end(&mut self) {
        if self.ends_in_ok {
            self.verdict.get_or_insert(Verdict::Passed);
        }
    }
}

impl Summary {
    fn parse(line: &str) -> Option<Self> {
        let (verdict, counts) = line.strip_prefix("test result: ")?.split_once(". ")?;
        if !["ok", "FAILED"].contains(&verdict) || !counts.contains(" passed;") {
            return None;
        }
        let mut summary = Summary::default();
        for (number, what) in counts.split(';').filter_map(|count| count.trim().split_once(' ')) {
            match what {
                "passed" => summary.passed = number.parse().ok()?,
                "failed" => summary.failed = number.parse().ok()?,
                "ignored" => summary.ignored = number.parse().ok()?,
                "filtered out" => summary.filtered = number.parse().ok()?,
                _ => {}
            }
        }
        Some(summary)
    }

    fn tests_run(&self) -> usize {
        self.passed.saturating_add(self.failed).saturating_add(self.ignored)
    }

    /// Returns the verdicts of a binary's `tests`. `failures` has the list that precedes this summary.
    fn verdicts(
        &self,
        tests: Vec<Started>,
        failures: &BTreeSet<String>,
    ) -> BTreeMap<String, Option<Verdict>> {
        if failures.len() < self.failed {
            // The list has been cut out of the output.
            return Section { tests, ..Section::default() }.without_summary().tests;
        }
        let (failed, others): (Vec<Started>, Vec<Started>) =
            tests.into_iter().partition(|test| self.failed > 0 && failures.contains(&test.name));

        // The summary counts the ignored tests, but does not list them.
        let may_be_ignored = others.iter().filter(|test| test.mentions_ignored).count();
        let seem_ignored = others.iter().filter(|test| test.verdict == Some(Verdict::Ignored)).count();
        let mut verdicts = BTreeMap::new();
        for test in others {
            let verdict = match test.verdict {
                _ if self.ignored == 0 || !test.mentions_ignored => Verdict::Passed,
                _ if may_be_ignored <= self.ignored => Verdict::Ignored,
                _ if seem_ignored != self.ignored => Verdict::Unclear,
                Some(Verdict::Ignored) => Verdict::Ignored,
                _ => Verdict::Passed,
            };
            verdicts.insert(test.name, Some(verdict));
        }
        verdicts.extend(failed.into_iter().map(|test| (test.name, Some(Verdict::Failed))));
        verdicts
    }
}

/// Returns the number in a line such as `running 3 tests`.
fn announced_tests(line: &str) -> Option<usize> {
    match line.strip_prefix("running ")?.split_once(' ')? {
        (count, "test" | "tests") => count.parse().ok(),
        _ => None,
    }
}

/// Returns the test that `line` reports as slow. The harness prints that only if it runs tests on more than one thread.
pub fn slow_test(line: &str) -> Option<&str> {
    line.strip_circumfix("test ", " has been running for over 60 seconds")
}

/// Returns `NAME` from Cargo's line `Running tests/NAME.rs (…)` or `Running tests/NAME/main.rs (…)`.
fn test_file(line: &str) -> Option<&str> {
    let path = line.trim_start().strip_prefix("Running tests")?.strip_prefix(['/', '\\'])?;
    path.split(['.', '/', '\\']).next()
}

/// Returns each `NAME` in a `test NAME ... ` of `line`, with the rest of the line.
fn named_tests(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.match_indices(" ... ").filter_map(|(at, dots)| {
        let (_, name) = line[..at].rsplit_once("test ")?;
        Some((name.trim_suffix(" - should panic"), &line[at + dots.len()..]))
    })
}
