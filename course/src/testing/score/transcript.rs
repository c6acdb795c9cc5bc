//! Parses the output of a whole `cargo test`, which runs several test binaries one after another.

use crate::testing::libtest::Ended;
use anyhow::{Result, ensure};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the result of each finished test by name, without its output. If a name occurs several times, a failure
/// takes precedence.
///
/// Fails if tests ran but their names are missing, as with `--quiet`.
pub fn read(output: &str) -> Result<BTreeMap<String, Ended>> {
    let output = console::strip_ansi_codes(output);
    let mut results = BTreeMap::new();
    let mut binary = Binary::default();
    for line in output.lines() {
        if is_header(line) && !binary.is_in_report {
            binary.finish(false, &mut results);
        } else if let Some(counts) = line.strip_prefix("test result: ") {
            let has_passes = !counts.contains(". 0 passed;");
            ensure!(
                !has_passes || !binary.started.is_empty(),
                "the output does not name the tests that passed; next: run `cargo test` without --quiet"
            );
            binary.finish(true, &mut results);
        } else {
            binary.read_line(line);
        }
    }
    binary.finish(false, &mut results);
    Ok(results)
}

/// Whether `line` starts the output of a test binary, as `running 3 tests` does.
fn is_header(line: &str) -> bool {
    let words: Vec<&str> = line.split(' ').collect();
    matches!(words[..], ["running", count, "test" | "tests"] if count.parse::<u32>().is_ok())
}

/// What one test binary has printed so far.
#[derive(Default)]
struct Binary {
    /// The tests that have a line, each with its result if that line has one.
    started: BTreeMap<String, Option<Ended>>,
    /// Whether the results have ended, and the captured output of the tests has begun.
    is_in_report: bool,
    /// The names below the most recent `failures:` line.
    listed_failures: BTreeSet<String>,
}

impl Binary {
    fn read_line(&mut self, line: &str) {
        if line == "failures:" || line == "successes:" {
            self.is_in_report = true;
            self.listed_failures.clear();
        } else if self.is_in_report {
            if let Some(name) = line.strip_prefix("    ") {
                self.listed_failures.insert(name.to_owned());
            }
        } else if let Some((before, result)) = line.split_once(" ... ")
            && let Some((_, name)) = before.rsplit_once("test ")
        {
            let name = name.strip_suffix(" - should panic").unwrap_or(name);
            let result = match result.split([' ', ',']).next() {
                Some("ok") => Some(Ended::Passed),
                Some("FAILED") => Some(Ended::Failed(String::new())),
                Some("ignored") => Some(Ended::Ignored(String::new())),
                _ => None,
            };
            self.started.insert(name.to_owned(), result);
        }
    }

    /// Moves this binary's results into `results`. `is_complete` states whether it printed its summary.
    fn finish(&mut self, is_complete: bool, results: &mut BTreeMap<String, Ended>) {
        let binary = std::mem::take(self);
        for (name, result) in binary.started {
            // Output that was not captured can separate a test's name from its result, but the summary lists all failures.
            let result = match result {
                Some(result) => result,
                None if !is_complete => continue,
                None if binary.listed_failures.contains(&name) => Ended::Failed(String::new()),
                None => Ended::Passed,
            };
            if !matches!(results.get(&name), Some(Ended::Failed(_))) {
                results.insert(name, result);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(output: &str) -> String {
        let describe = |(name, result): (String, Ended)| match result {
            Ended::Passed => format!("{name}:ok"),
            Ended::Failed(_) => format!("{name}:failed"),
            Ended::Ignored(_) => format!("{name}:ignored"),
        };
        read(output).unwrap().into_iter().map(describe).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn captured_output_is_not_taken_for_results() {
        let output = "running 2 tests\ntest a ... \x1b[32mok\x1b(B\x1b[m\ntest b ... FAILED\n\nfailures:\n\n---- b stdout ----\n\
            running 1 test\ntest b ... ok\ntest c ... ok\n\nfailures:\n    b\n\ntest result: FAILED. 1 passed; 1 failed;\n\n\
            running 1 test\r\ntest d ... ignored, slow\r\ntest result: ok. 0 passed; 0 failed;\r\n";
        assert_eq!(summary(output), "a:ok b:failed d:ignored");
    }

    #[test]
    fn a_crash_loses_only_the_unfinished_tests() {
        let output = "running 3 tests\ntest a ... ok\ntest b ... \nrunning 1 test\ntest d ... ok\ntest result: ok. 1 passed;\n";
        assert_eq!(summary(output), "a:ok d:ok");
    }

    #[test]
    fn a_result_that_is_separated_from_its_name_is_taken_from_the_summary() {
        let output = "running 2 tests\ntest a ... listening\nok\ntest b ... listening\nFAILED\n\nfailures:\n\nfailures:\n    b\n\n\
            test result: FAILED. 1 passed; 1 failed;\n";
        assert_eq!(summary(output), "a:ok b:failed");
    }

    #[test]
    fn quiet_output_is_rejected() {
        let error = read("running 2 tests\n..\ntest result: ok. 2 passed; 0 failed;\n").unwrap_err();
        assert!(error.to_string().contains("without --quiet"), "{error}");
    }
}
