//! Parses the output of a failing graded test: the violated invariant, the seed, and the replay command.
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

use course_run::lab::{Lab, Test};
use course_run::limits::format_duration;
use course_run::limits::own_time::OwnTime;
use course_run::{seed, show};
use serde::{Deserialize, Serialize};
use simnet::campaign::prints;
use simnet::lab::result::table;
use std::process::ExitStatus;
use std::time::Duration;

/// The parsed output of a failing test. A field is `None` if the output does not contain it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The violated invariant: the text after `rule broken:`.
    pub rule: Option<String>,
    /// The seed that produced the violation.
    pub seed: Option<u64>,
    /// The number of seeds tried, including the failing one.
    pub tried: Option<u64>,
    /// The task whose `todo!` the test reached, such as `Part B: answer a Prepare`.
    pub unwritten: Option<String>,
    /// The location of the first panic, such as `07-paxos/src/acceptor.rs:42`. Workspace files are preferred.
    pub place: Option<String>,
    /// Whether a campaign, and not `simtest`, has drawn a space-time diagram. This is detected by the `page:` line
    /// among the violation's details, which gives the path of the run's HTML page.
    pub drawn: bool,
    /// The test's output, without the lines that the test harness adds.
    pub text: String,
    /// What the run of the failing seed has printed, and then what its shrunk run has printed. If there is an entry, `text`
    /// omits the output of all other runs. For a test that was stopped, it is the end of its output.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prints: Vec<String>,
    /// The number of lines of `text` before the first panic.
    #[serde(default)]
    pub lines_before_panic: usize,
    /// Whether a signal killed the test process, as after a stack overflow, so that no assertion failed.
    #[serde(skip)]
    pub crashed: bool,
    /// How the test has ended.
    #[serde(default)]
    pub cause: Cause,
    /// Whether the test has given up waiting for something while a busy machine delayed it.
    #[serde(default)]
    pub was_delayed: bool,
}

/// How a failing test has ended. Its output alone never determines this, because a test can print anything.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The test harness has reported the failure. A saved result without a cause also counts as this.
    #[default]
    Reported,
    /// The process exited or crashed before the test finished.
    EarlyExit,
    /// The out-of-memory killer or another process ended the test, with SIGKILL or SIGTERM.
    Killed,
    /// The test exceeded a limit on its memory.
    OutOfMemory,
    /// The test was stopped after it had used up its time.
    OutOfTime,
    /// The test was stopped at its time limit, but may have spent that time waiting for a core.
    PossiblyStarved,
}

const UNWRITTEN: &str = "not yet implemented: ";
const RULE: &str = "rule broken: ";
/// The text that proptest prints before its minimal failing case. The panics of larger cases appear earlier
/// in the output.
const PROPTEST_MINIMAL_CASE: &str = "Test failed: ";

/// The advice for a test that has used too much memory.
const OUT_OF_MEMORY: &str =
    "The test exceeded its memory limit. Check for a loop that allocates without bound";

/// How Rust reports a failed allocation, before it aborts the process.
const ALLOCATION_FAILED: &str = "memory allocation of";

/// How much of the output of a stopped test is kept.
const MAX_PRINTED_BYTES: usize = 8 << 10;

/// More output than this can slow a test down noticeably.
pub const HEAVY_PRINTING_BYTES: u64 = 1 << 20;

/// The advice after a timeout that the machine's load cannot explain.
const CHECK_FOR_A_LOOP: &str = "\
Check your code for an infinite loop or infinite recursion,
or for a wait on something that never happens.";

/// A shorter delay is unlikely to make a test give up waiting.
const HARMLESS_DELAY: Duration = Duration::from_secs(5);

/// Returns the advice for a test that has exceeded a time limit, if its `printed_bytes` may be the cause.
pub fn heavy_printing(printed_bytes: u64) -> Option<String> {
    if printed_bytes <= HEAVY_PRINTING_BYTES {
        return None;
    }
    Some(format!(
        "It printed {} MB, which takes time. Remove your `println!`, `eprintln!` and `dbg!` calls.",
        printed_bytes >> 20
    ))
}

impl Failure {
    /// Parses the captured output of a failing test.
    pub fn read(captured: &str) -> Self {
        let mut parser = Parser::default();
        let report = parser.read_runs(captured);
        for line in report.lines() {
            parser.read_line(line);
        }
        parser.finish()
    }

    /// Returns the failure of a test whose process exited before the test finished, after it had printed `output`.
    pub fn of_early_exit(status: ExitStatus, output: &str) -> Self {
        // If Rust, its test harness or simnet's watchdog has ended the process, the last lines say why.
        let last_lines = output.len().saturating_sub(show::tail(output, 12).len());
        let starts = ["thread '", "error: ", ALLOCATION_FAILED, RULE]
            .into_iter()
            .filter_map(|start| output.rfind(start));
        let start = starts.filter(|start| *start >= last_lines).min().unwrap_or(output.len());
        let (printed, reason) = output.split_at(start);

        let mut cause = if is_kill(status) { Cause::Killed } else { Cause::EarlyExit };
        let mut text = format!("the test process exited ({status}) before the test finished");
        if matches!(status.code(), Some(0 | 101)) && !reason.starts_with("error: ") {
            text.push_str(
                "\nCheck whether your code calls `std::process::exit`, which also terminates the test",
            );
        } else if reason.contains(ALLOCATION_FAILED) {
            cause = Cause::OutOfMemory;
            text.push_str(&format!("\n{OUT_OF_MEMORY}"));
        }
        if !reason.is_empty() {
            text.push_str(&format!("; its output ended with:\n{reason}"));
        }
        Failure { crashed: status.code().is_none(), cause, ..Self::read(&text) }.with_last_prints(printed)
    }

    /// Returns the failure of a test that was stopped for its memory, after it had printed `output`.
    pub fn of_memory_limit(used_mb: u64, limit_mb: u64, output: &str) -> Self {
        let text = format!(
            "the test used {used_mb} MB of memory, but grading allows only {limit_mb} MB\n{OUT_OF_MEMORY}"
        );
        Failure { crashed: true, cause: Cause::OutOfMemory, ..Self::read(&text) }.with_last_prints(output)
    }

    /// Adds the end of the `output` of a test that has not finished.
    pub fn with_last_prints(mut self, output: &str) -> Self {
        let end = &output.as_bytes()[output.len().saturating_sub(MAX_PRINTED_BYTES)..];
        self.prints.push(String::from_utf8_lossy(end).trim_matches('\n').to_owned());
        self
    }

    /// Returns whether the test has exceeded a limit on its memory.
    pub fn is_out_of_memory(&self) -> bool {
        self.cause == Cause::OutOfMemory
    }

    /// Returns the failure of a test that was stopped after `time`. `command` runs it again with a higher limit.
    pub fn of_timeout(time: &OwnTime, command: Option<&str>) -> Self {
        let elapsed = format_duration(time.elapsed);
        let advice = if time.is_unmeasured {
            format!(
                "This system does not show for how much of those {elapsed} it waited for a core.\n\
                 The cause may be a busy machine, or code that never returns."
            )
        } else if time.is_starved() {
            format!("It hardly ran in {elapsed}, because the machine was busy or the test was suspended.")
        } else {
            let cpu = format_duration(time.cpu);
            let asleep = format_duration(time.asleep);
            format!(
                "{CHECK_FOR_A_LOOP}\nIt computed for {cpu} and slept for {asleep}. Waiting for a core did not count."
            )
        };

        let mut text = format!("the test timed out and was stopped\n{advice}");
        if let Some(command) = command {
            text.push_str(&format!("\nOn a slow machine, raise the limit: {command}"));
        }
        let cause =
            if time.is_unmeasured || time.is_starved() { Cause::PossiblyStarved } else { Cause::OutOfTime };
        Failure { cause, ..Self::read(&text) }
    }

    /// Returns whether the test was stopped at a time limit that it may have reached through no fault of the code.
    pub fn may_be_due_to_load(&self) -> bool {
        self.cause == Cause::PossiblyStarved || self.was_delayed
    }

    /// Adds a note if the test has given up waiting for something, and the machine has delayed it for longer than it ran.
    pub fn note_delay(&mut self, time: &OwnTime) {
        if self.is_timeout() && time.delay() > time.total().max(HARMLESS_DELAY) {
            self.was_delayed = true;
            self.text.push_str(&format!(
                "\nThe test waited {} for a core, which can cause this timeout; run it again on an idle machine",
                format_duration(time.delay())
            ));
        }
    }

    /// Returns a one-line summary: the invariant, the unimplemented task, or the first line of output.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub fn headline(&self) -> &str {
        let first = || self.text.lines().next().unwrap_or("no message").trim();
        self.rule.as_deref().or(self.unwritten.as_deref()).unwrap_or_else(first)
    }

    /// Returns whether the test was stopped or has crashed, so that only the end of its output is kept.
    pub fn has_lost_output(&self) -> bool {
        self.cause != Cause::Reported
    }

    /// Returns whether the test was stopped at its time limit.
    pub fn was_stopped(&self) -> bool {
        matches!(self.cause, Cause::OutOfTime | Cause::PossiblyStarved)
    }

    /// Returns whether the test waited in vain, or was stopped at its time limit.
    pub fn is_timeout(&self) -> bool {
        self.was_stopped() || self.text.contains("got: timed out")
    }

    /// Returns the path of the shrunk trace, or else of the full trace. `None` if the test wrote neither.
    pub fn shortest_trace(&self) -> Option<&str> {
        let path =
            |what: &str| self.rule_lines().into_iter().find_map(|line| line.trim_start().strip_prefix(what));
        path("shortened: ").or_else(|| path("trace: "))
    }

    /// Returns what the run that the report draws has printed, if the test has marked that.
    pub fn prints_of_drawn_run(&self) -> Option<&String> {
        let is_shrunk = self.text.contains("\n  shortened: ") || self.text.contains("\nShrunk from ");
        if is_shrunk { self.prints.last() } else { self.prints.first() }
    }

    /// Returns what the test, or the drawn run of its campaign, has printed before it reached a `todo!`.
    pub fn prints_before_todo(&self) -> String {
        let lines: Vec<&str> = match self.prints_of_drawn_run() {
            Some(printed) => printed.lines().collect(),
            None => self.text.lines().take(self.lines_before_panic).collect(),
        };
        // A simulation catches a node's `todo!`, and prints a line of its own instead of the panic.
        let end = lines.iter().position(|line| line.contains(UNWRITTEN)).unwrap_or(lines.len());
        lines[..end].join("\n")
    }

    /// Returns the `rule broken:` line and the indented lines that follow it.
    pub fn rule_lines(&self) -> Vec<&str> {
        let mut lines = self.text.lines().skip_while(|line| !line.contains(RULE));
        let Some(rule) = lines.next() else { return Vec::new() };
        let mut found = vec![rule];
        found.extend(lines.take_while(|line| line.starts_with(' ')));
        found
    }

    /// Returns the path of the scenario that reproduces the violation, if the test wrote one.
    pub fn scenario(&self) -> Option<&str> {
        self.text.lines().find_map(|line| line.strip_prefix("  scenario: "))
    }

    /// Returns the expected and actual events, if the test failed because the run diverged from a replayed
    /// schedule.
    pub fn deviation(&self) -> Option<Vec<&str>> {
        let mut lines = self.text.lines().skip_while(|line| *line != simnet::scenario::DEVIATION_HEADER);
        lines.next()?;
        Some(lines.take_while(|line| line.starts_with("  ") && !line.starts_with("  scenario: ")).collect())
    }

    /// Returns the output reordered so that the violation comes first, followed by the later and then the
    /// earlier lines.
    ///
    /// The result is truncated to `max_lines`, but the violation is never cut, because it ends with the
    /// replay command.
    pub fn rule_first(&self, max_lines: usize) -> Vec<String> {
        let Sections { earlier, report: mut lines } = self.sections();
        if !earlier.is_empty() {
            lines.push(String::new());
            lines.extend(earlier);
        }
        let more = lines.len().saturating_sub(max_lines.max(self.rule_lines().len()));
        if more > 0 {
            lines.truncate(lines.len() - more);
            lines.push(format!("… and {}", course_run::show::count(more, "more line")));
        }
        lines
    }

    /// Returns the output, with a line that says where the first panic was, unless a task or a seed explains the failure.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub fn text_with_place(&self) -> String {
        let mut lines: Vec<&str> = self.text.lines().collect();
        let position = self.lines_before_panic.min(lines.len());
        let is_violation = lines.get(position).is_some_and(|line| line.contains(RULE));
        let Some(place) = &self.place else { return self.text.clone() };
        if self.unwritten.is_some() || self.seed.is_some() || is_violation {
            return self.text.clone();
        }

        // A crate's path starts with the grader's home directory and the name of a registry.
        let in_crate = place.split_once("/registry/src/").and_then(|(_, path)| path.split_once('/'));
        let panicked = format!("panicked at {}", in_crate.map_or(place.as_str(), |(_, path)| path));
        lines.insert(position, &panicked);
        lines.join("\n")
    }

    /// Splits the output where the violation begins.
    pub fn sections(&self) -> Sections {
        let mut earlier: Vec<&str> = self.text.lines().collect();
        let begins = |marker: &str| earlier.iter().position(|line| line.contains(marker));
        let start = begins(RULE).or_else(|| begins(PROPTEST_MINIMAL_CASE));
        let start = start.unwrap_or(self.lines_before_panic.min(earlier.len()));
        let mut report = without_repeats(&earlier.split_off(start));
        trim_trailing_blank_lines(&mut earlier);

        // A panic in another thread, such as a server's, is the cause of the violation that the test reports later.
        if let (Some(place), Some(_)) = (&self.place, &self.rule)
            && self.seed.is_none()
            && self.lines_before_panic < earlier.len()
        {
            let message = earlier.remove(self.lines_before_panic);
            let position = report.len().min(self.rule_lines().len());
            report.insert(position, format!("  earlier, a thread panicked at {place}: {message}"));
        }
        // Without a named invariant or task, the panic location is the most useful first line.
        if let (Some(place), None, None) = (&self.place, &self.rule, &self.unwritten) {
            report.insert(0, format!("panicked at {place}"));
        }
        Sections { earlier: without_repeats(&earlier), report }
    }
}

/// The lines of a failing test's output.
pub struct Sections {
    /// The lines before the violation.
    pub earlier: Vec<String>,
    /// The violation and all that follows it, or else the output from the first panic on.
    pub report: Vec<String>,
}

/// Builds a [`Failure`] from a test's output, one line at a time.
#[derive(Default)]
struct Parser<'a> {
    failure: Failure,
    /// The lines that become [`Failure::text`].
    kept: Vec<&'a str>,
    /// Whether an indented line is a detail of the first violation.
    in_first_violation: bool,
}

impl<'a> Parser<'a> {
    /// Reads the output of a campaign's runs, and returns the report that follows it.
    fn read_runs(&mut self, captured: &'a str) -> &'a str {
        let Some((runs, rest)) = captured.rsplit_once(prints::END) else { return captured };
        for place in runs.lines().filter_map(panicked_at) {
            self.record_panic(place);
        }
        for marked in runs.split(prints::BEGIN).skip(1) {
            let printed = marked.split(prints::END).next().unwrap_or_default();
            // A panic ends the run, and the violation has its message.
            let printed = printed.split("\nthread '").next().unwrap_or_default();
            self.failure.prints.push(printed.trim_matches('\n').to_owned());
        }
        // The test's own panic comes last. Further runs may have printed before it.
        &rest[rest.rfind("\nthread '").unwrap_or(0)..]
    }

    fn read_line(&mut self, line: &'a str) {
        if line.starts_with("note: run with `RUST_BACKTRACE") {
            return;
        }
        if let Some(place) = panicked_at(line) {
            self.record_panic(place);
        } else if let Some(minimal_case) = line.strip_prefix(PROPTEST_MINIMAL_CASE)
            && minimal_case.starts_with(RULE)
        {
            self.discard_larger_cases();
            self.read_message(minimal_case);
        } else {
            self.read_message(line);
        }
    }

    fn record_panic(&mut self, place: String) {
        // Drop the blank line that Rust prints before each panic, so that repeated panics become adjacent
        // identical lines.
        self.kept.pop_if(|line| line.is_empty());

        if self.failure.place.is_none() {
            self.failure.lines_before_panic =
                self.kept.iter().skip_while(|line| line.trim().is_empty()).count();
        }

        let is_better = match &self.failure.place {
            Some(earlier) => is_in_workspace(&place) && !is_in_workspace(earlier),
            None => true,
        };
        if is_better {
            self.failure.place = Some(place);
        }
    }

    /// Discards the output before proptest's minimal case, which shows larger cases of the same failure.
    fn discard_larger_cases(&mut self) {
        self.failure.rule = None;
        self.failure.seed = None;
        self.failure.tried = None;
        self.kept.clear();
    }

    /// Reads a line that the test itself has printed.
    fn read_message(&mut self, line: &'a str) {
        self.kept.push(line);
        if let Some((_, task)) = line.split_once(UNWRITTEN) {
            // The simulation reports a node's panic as a `rule broken:` line, so such a line may name an
            // unimplemented task too.
            self.failure.unwritten.get_or_insert(task.trim().to_owned());
        } else if let Some((_, rule)) = line.split_once(RULE) {
            self.in_first_violation = self.failure.rule.is_none();
            if self.in_first_violation {
                self.failure.rule = Some(rule.trim().to_owned());
            }
        } else if self.in_first_violation && line.starts_with(' ') {
            self.read_detail(line.trim_start());
        } else if !line.is_empty() {
            self.in_first_violation = false;
        }
    }

    /// Reads a detail of the violation, such as `seed: 17 (tried 18 of 200)`.
    fn read_detail(&mut self, detail: &str) {
        if detail.starts_with("page: ") {
            self.failure.drawn = true;
        } else if let Some(value) = detail.strip_prefix("seed: ") {
            let (seed, remark) = value.split_once(' ').unwrap_or((value, ""));
            self.failure.seed = seed::parse(seed).ok();
            self.failure.tried = seeds_tried(remark);
        }
    }

    fn finish(self) -> Failure {
        let mut lines: Vec<&str> = self.kept.into_iter().skip_while(|line| line.trim().is_empty()).collect();
        trim_trailing_blank_lines(&mut lines);
        Failure { text: lines.join("\n"), ..self.failure }
    }
}

/// Returns whether SIGKILL or SIGTERM has ended a process.
#[cfg(unix)]
fn is_kill(status: ExitStatus) -> bool {
    use std::os::unix::process::ExitStatusExt;
    const SIGKILL: i32 = 9;
    const SIGTERM: i32 = 15;
    matches!(status.signal(), Some(SIGKILL | SIGTERM))
}

#[cfg(not(unix))]
fn is_kill(_status: ExitStatus) -> bool {
    false
}

/// Locations in the standard library are absolute paths, and do not help a student.
fn is_in_workspace(place: &str) -> bool {
    !place.starts_with('/')
}

/// Extracts 18 from `(tried 18 of 200)`.
fn seeds_tried(remark: &str) -> Option<u64> {
    let rest = remark.strip_prefix("(tried ")?;
    let digits = rest.split(|c: char| !c.is_ascii_digit()).next()?;
    digits.parse().ok()
}

fn trim_trailing_blank_lines(lines: &mut Vec<&str>) {
    while lines.pop_if(|line| line.trim().is_empty()).is_some() {}
}

/// Collapses three or more identical lines of text into one line with a count. Diagram lines are kept.
fn without_repeats(lines: &[&str]) -> Vec<String> {
    let collapse = |same: &[&str]| match same {
        [line, _, _, ..] if line.starts_with(char::is_alphanumeric) => {
            vec![format!("{line}   ({} times)", same.len())]
        }
        _ => same.iter().map(|line| (*line).to_owned()).collect(),
    };
    lines.chunk_by(|a, b| a == b).flat_map(collapse).collect()
}

/// Extracts `src/a.rs:4` from a line such as `thread 'x' (123) panicked at src/a.rs:4:5:`.
fn panicked_at(line: &str) -> Option<String> {
    let rest = line.strip_prefix("thread '")?;
    let (_, location) = rest.split_once(" panicked at ")?;
    let (location, _column) = location.trim_end_matches(':').rsplit_once(':')?;
    Some(location.to_owned())
}

/// Formats the first lines of a failure: what the test checks, and then its name and its file.
pub fn failure_heading(lab: &Lab, test: &Test) -> String {
    let checked = show::wrap(&format!("FAIL {}", test.proves), 0, table::width());
    let identifier = show::wrap(&format!("{} ({})", test.name, lab.file_of(test)), 2, table::width());
    checked + &identifier
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_places_a_panic_inside_a_crate() {
        let output = "sending\n\nthread 'main' panicked at /home/ta/.cargo/registry/src/index-1/zip-2.0.0/src/read.rs:7:5:\nout of range\n";

        assert_eq!(
            Failure::read(output).text_with_place(),
            "sending\npanicked at zip-2.0.0/src/read.rs:7\nout of range"
        );
    }

    #[test]
    fn timeout_inside_a_test_is_doubted_only_after_a_long_delay() {
        for (asleep, is_doubted) in [(9, false), (2, true)] {
            let [elapsed, asleep] = [10, asleep].map(Duration::from_secs);
            let mut failure = Failure::read("rule broken: x\n  got: timed out");
            failure.note_delay(&OwnTime { elapsed, asleep, ..OwnTime::default() });
            assert_eq!(failure.may_be_due_to_load(), is_doubted, "{}", failure.text);
        }
    }

    #[test]
    fn timeout_suggests_an_infinite_loop_only_if_the_test_has_had_its_time() {
        let waited = OwnTime { elapsed: Duration::from_secs(400), ..OwnTime::default() };
        for time in [waited, OwnTime { is_unmeasured: true, ..waited }] {
            let failure = Failure::of_timeout(&time, None);
            assert!(failure.is_timeout() && failure.may_be_due_to_load(), "{}", failure.text);
            assert!(failure.text.contains("busy") && !failure.text.contains("loop"), "{}", failure.text);
        }

        let failure = Failure::of_timeout(&OwnTime { cpu: Duration::from_secs(21), ..waited }, None);
        assert!(failure.text.contains("infinite loop") && !failure.may_be_due_to_load(), "{}", failure.text);
        assert!(failure.text.contains("computed for 21.0 s and slept for 0.0 s"), "{}", failure.text);
    }

    #[test]
    fn cause_is_saved_and_never_taken_from_the_text() {
        let waited = OwnTime { elapsed: Duration::from_secs(400), ..OwnTime::default() };
        let mut delayed = Failure::read("rule broken: x\n  got: timed out");
        delayed.note_delay(&waited);
        for failure in [Failure::of_timeout(&waited, None), Failure::of_memory_limit(900, 512, ""), delayed] {
            let saved: Failure = serde_json::from_str(&serde_json::to_string(&failure).unwrap()).unwrap();
            assert!(saved.may_be_due_to_load() || saved.is_out_of_memory(), "{saved:?}");

            let printed = Failure::read(&failure.text);
            assert!(!printed.may_be_due_to_load() && !printed.has_lost_output(), "{printed:?}");
        }
    }

    #[test]
    fn saved_failure_without_a_cause_opens() {
        let saved = r#"{"rule":"x","drawn":false,"text":"rule broken: x"}"#;
        assert_eq!(serde_json::from_str::<Failure>(saved).unwrap(), Failure::read("rule broken: x"));
    }

    #[cfg(unix)]
    #[test]
    fn early_exit_is_classified_by_its_signal_and_last_output() {
        use std::os::unix::process::ExitStatusExt;
        let [success, sigabrt, sigkill, sigterm] = [0, 6, 9, 15].map(ExitStatus::from_raw);
        for (status, output, cause) in [
            (success, "", Cause::EarlyExit),
            (sigabrt, "", Cause::EarlyExit),
            (sigabrt, "memory allocation of 8 bytes failed", Cause::OutOfMemory),
            (sigkill, "", Cause::Killed),
            (sigterm, "", Cause::Killed),
        ] {
            assert_eq!(Failure::of_early_exit(status, output).cause, cause, "{status}");
        }
    }

    #[test]
    fn panic_in_another_thread_is_shown_with_its_place_below_the_violation() {
        let failure = Failure::read(
            "a print\n\nthread '<unnamed>' (7) panicked at 00-x/src/serve.rs:12:5:\nindex out of bounds\n\n\
             thread 'part_b' (6) panicked at 00-x/tests/part_b.rs:3:5:\nrule broken: a reply\n  expected: one\n  got: none",
        );
        let Sections { earlier, report } = failure.sections();
        assert_eq!(earlier, ["a print"]);
        assert_eq!(
            report[3..],
            ["  earlier, a thread panicked at 00-x/src/serve.rs:12: index out of bounds"]
        );
    }

    #[test]
    fn parses_a_violation() {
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
        assert_eq!(failure.rule_first(2), failure.rule_first(7), "the violation is never truncated");
    }

    #[test]
    fn repeated_lines_are_collapsed() {
        let printed =
            "rule broken: x\n  got: y\n\n".to_owned() + &"a.rs:9: it panics\n".repeat(871) + "the end";
        let lines = Failure::read(&printed).rule_first(10);
        assert_eq!(lines, ["rule broken: x", "  got: y", "", "a.rs:9: it panics   (871 times)", "the end"]);
        let picture = Failure::read("rule broken: x\n\n│  │\n│  │\n│  │");
        assert_eq!(picture.rule_first(10).len(), 5, "diagram lines are not collapsed");
    }

    #[test]
    fn seed_line_is_parsed_without_the_number_of_seeds_tried() {
        let failure = Failure::read("rule broken: x\n  seed: 4\n");
        assert_eq!((failure.seed, failure.tried, failure.drawn), (Some(4), None, false));
    }

    #[test]
    fn number_of_seeds_tried_includes_earlier_campaigns_of_the_test() {
        let failure =
            Failure::read("rule broken: x\n  seed: 4 (tried 45: after 40 of earlier campaigns, 5 of 20)\n");
        assert_eq!((failure.seed, failure.tried), (Some(4), Some(45)));
    }

    #[test]
    fn parses_the_unimplemented_task() {
        let failure = Failure::read(
            "thread 'x' panicked at 07-paxos/src/acceptor.rs:9:5:\nnot yet implemented: Part B: answer a Prepare\n",
        );
        assert_eq!(failure.unwritten.as_deref(), Some("Part B: answer a Prepare"));
        assert_eq!(failure.place.as_deref(), Some("07-paxos/src/acceptor.rs:9"));
        // The simulation prints the panic on one line, and then reports it as a violation.
        let failure = Failure::read(
            "07-paxos/src/acceptor.rs:9: not yet implemented: Part B: answer a Prepare\n\
             rule broken: not yet implemented: Part B: answer a Prepare\n  expected: a solution\n",
        );
        assert_eq!((failure.unwritten.as_deref(), failure.rule), (Some("Part B: answer a Prepare"), None));
    }

    #[test]
    fn plain_panic_is_shown_with_its_location() {
        let printed = "\
thread 'x' (7) panicked at /rustc/1a2b/library/core/src/option.rs:1:1:
out of range
thread 'x' (7) panicked at 00-sockets/src/message.rs:85:9:
out of range
thread 'x' (7) panicked at 00-sockets/tests/part_a.rs:9:1:
Test failed
";
        let lines =
            ["panicked at 00-sockets/src/message.rs:85", "out of range", "out of range", "Test failed"];
        assert_eq!(Failure::read(printed).rule_first(9), lines);
        let of_rule = format!("{printed}rule broken: x\n");
        assert_eq!(Failure::read(&of_rule).rule_first(9)[0], "rule broken: x");
    }

    #[test]
    fn violation_comes_from_the_minimal_proptest_case() {
        let case = |got: &str| {
            format!("\nthread 'x' (7) panicked at a/tests/c.rs:9:1:\nrule broken: x\n  got: {got}\n")
        };
        let end = "\nthread 'x' (7) panicked at a/tests/c.rs:5:1:\nTest failed: rule broken: x\n  got: 0.\nminimal failing input: n = 0\n";
        let lines = Failure::read(&(case("77") + &case("3") + end)).rule_first(9);
        assert_eq!(lines, ["rule broken: x", "  got: 0.", "minimal failing input: n = 0"]);
    }

    #[test]
    fn minimal_proptest_case_is_shown_first() {
        let panic = "\nthread 'x' (7) panicked at a/src/b.rs:8:1:\nout of range\n";
        let end = "\nthread 'x' (7) panicked at a/tests/c.rs:9:1:\nTest failed: out of range.\nminimal failing input: noise = []\n";
        let lines = Failure::read(&(panic.repeat(99) + end)).rule_first(9);
        let first =
            ["panicked at a/src/b.rs:8", "Test failed: out of range.", "minimal failing input: noise = []"];
        assert_eq!(lines[..3], first);
        assert_eq!(lines[3..], ["", "out of range   (99 times)"]);
    }
}
