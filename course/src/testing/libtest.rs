//! Parses the output of Rust's test harness: which tests passed, which failed, and the output of each.

use std::collections::BTreeMap;

/// The outcome that the harness reported for a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The test passed.
    Passed,
    /// The test failed with this captured output.
    Failed(String),
    /// The test is marked `#[ignore]`, with this reason, which may be empty.
    Ignored(String),
}

/// Returns the outcome of each finished test, by name. A test that hung or crashed the process is absent.
pub fn read(output: &str) -> BTreeMap<String, Ended> {
    let mut ended = BTreeMap::new();
    for line in output.lines() {
        let Some((name, how)) = line.strip_prefix("test ").and_then(|rest| rest.rsplit_once(" ... ")) else {
            continue;
        };
        let name = name.strip_suffix(" - should panic").unwrap_or(name);
        let how = match how.split([' ', ',']).next().unwrap_or_default() {
            "ok" => Ended::Passed,
            "FAILED" => Ended::Failed(String::new()),
            "ignored" => Ended::Ignored(how.strip_prefix("ignored, ").unwrap_or_default().to_owned()),
            _ => continue,
        };
        ended.insert(name.to_owned(), how);
    }

    add_captured_output(output, &mut ended);
    for how in ended.values_mut() {
        if let Ended::Failed(text) = how {
            text.truncate(text.trim_end().len());
        }
    }
    ended
}

/// Appends the captured output of each failed test to its entry in `ended`.
fn add_captured_output(output: &str, ended: &mut BTreeMap<String, Ended>) {
    // Captured output appears between the first and the last `failures:` line. A test may print that line
    // itself.
    let lines: Vec<&str> = output.lines().collect();
    let Some(first) = lines.iter().position(|line| *line == "failures:") else { return };
    let rest = &lines[first + 1..];
    let Some(last) = rest.iter().rposition(|line| *line == "failures:") else { return };

    let mut current_test = "";
    for &line in &rest[..last] {
        if let Some(name) = test_of_heading(line)
            && matches!(ended.get(name), Some(Ended::Failed(_)))
        {
            current_test = name;
        } else if let Some(Ended::Failed(text)) = ended.get_mut(current_test) {
            text.push_str(line);
            text.push('\n');
        }
    }
}

/// Extracts the test's name from a line such as `---- part_a_x stdout ----`.
fn test_of_heading(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("---- ")?;
    rest.strip_suffix(" stdout ----").or_else(|| rest.strip_suffix(" stderr ----"))
}

/// Returns what `test` itself has printed, given the `output` of running only it with `--nocapture` on several threads.
pub fn uncaptured<'a>(output: &'a str, test: &str) -> &'a str {
    let printed = output.strip_prefix("\nrunning 1 test\n").unwrap_or(output);
    let end = printed.rfind(&format!("test {test} ")).unwrap_or(printed.len());
    printed[..end].trim_matches('\n')
}

/// Returns whether the harness ran to completion, which it shows by printing its summary line.
pub fn is_complete(output: &str) -> bool {
    output.lines().rev().find(|line| !line.is_empty()).is_some_and(|line| line.starts_with("test result: "))
}

/// Finds `#[cfg_attr(CONDITION, ignore = "REASON")]` on the function `test` in a source file. Returns the
/// condition and the reason, which keeps its quotes.
pub fn platform_ignore<'a>(source: &'a str, test: &str) -> Option<(&'a str, &'a str)> {
    let (before, _) = source.split_once(&format!("fn {test}("))?;
    let (_, attribute) = before.rsplit_once("#[cfg_attr(")?;
    let (arguments, between) = attribute.split_once(")]")?;
    // The attribute may belong to an earlier function.
    if between.contains("fn ") {
        return None;
    }
    let (condition, reason) = arguments.split_once("ignore = ")?;
    Some((condition.trim().strip_suffix(',')?, reason.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "
running 4 tests
test part_a_passes ... ok
test part_a_later ... ignored, needs a peer
test part_a_panics - should panic ... ok
test part_a_fails ... FAILED
test part_a_also_fails ... FAILED

failures:

---- part_a_fails stdout ----
a line
failures:
---- not a test stdout ----

thread 'part_a_fails' (12) panicked at tests/a.rs:3:5:
rule broken: x
note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace

---- part_a_also_fails stdout ----
second


failures:
    part_a_also_fails
    part_a_fails

test result: FAILED. 2 passed; 2 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.00s
";

    #[test]
    fn outcome_of_every_test_is_parsed_from_harness_output() {
        let ended = read(OUTPUT);
        assert_eq!(ended.len(), 5);
        assert_eq!(ended["part_a_passes"], Ended::Passed);
        assert_eq!(ended["part_a_panics"], Ended::Passed);
        assert_eq!(ended["part_a_later"], Ended::Ignored("needs a peer".to_owned()));
    }

    #[test]
    fn platform_attribute_belongs_to_the_next_function_only() {
        let source = "fn a() {}\n#[cfg_attr(\n    not(unix),\n    ignore = \"needs Unix\"\n)]\n#[test]\nfn b() {}\nfn c() {}";
        let found = ["a", "b", "c"].map(|test| platform_ignore(source, test));
        assert_eq!(found, [None, Some(("not(unix)", "\"needs Unix\"")), None]);
    }

    #[test]
    fn each_failure_gets_only_its_own_output() {
        let ended = read(OUTPUT);
        let Ended::Failed(text) = &ended["part_a_fails"] else { panic!("it failed") };
        assert!(text.starts_with("a line\nfailures:\n---- not a test stdout ----\n"), "{text}");
        assert!(text.contains("rule broken: x"), "{text}");
        assert!(!text.contains("second"), "{text}");
        assert_eq!(ended["part_a_also_fails"], Ended::Failed("second".to_owned()));
    }

    #[test]
    fn truncated_output_yields_the_finished_tests() {
        let ended = read("running 2 tests\ntest a ... ok\ntest b ... ");
        assert_eq!(ended.len(), 1);
        assert!(is_complete(OUTPUT) && !is_complete("running 2 tests\ntest a ... ok\ntest b ... "));
        assert_eq!(read("not a harness at all"), BTreeMap::new());
        assert_eq!(read("test a ... FAILED\nfailures:\n")["a"], Ended::Failed(String::new()));
    }
}
