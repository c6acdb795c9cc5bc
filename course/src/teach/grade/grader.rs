//! Grades one submission: replaces the starter's files by its own, compiles them, and runs each graded test in a process of its own.

use super::compile::{Compiler, Complaint};
use super::confine::{Confined, End, Ended, Isolation, Limits, Mount};
use super::dropped_functions;
use super::harness;
use super::marks::{Broken, Mark, Marks, Verdict};
use super::plan::Plan;
use super::slot::{BUILT, COURSE, Slot};
use super::submissions::Submission;
use crate::failure::Failure;
use crate::lab::{Lab, Part, Test};
use crate::limits::Clock;
use crate::teach::tree::{self, File, Tree};
use anyhow::{Context, Result, bail};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The setup for grading all submissions of a lab.
pub struct Grader<'a> {
    /// The lab.
    pub lab: &'a Lab,
    /// How it is compiled.
    pub plan: &'a Plan,
    /// The starter's files, with the graded tests as programs.
    pub starter: &'a Tree,
    /// The isolation of submissions.
    pub isolation: Isolation,
    /// The resources that a test may use, unless it is listed below.
    pub limits: Limits,
    /// The limits of each test, by its name.
    pub times: BTreeMap<String, Limits>,
    /// How long a test may take after another of the submission was stopped: tests that hang take the time of the others.
    pub hurried: BTreeMap<String, Limits>,
    /// How long all tests of a submission may take together.
    pub total: Duration,
    /// The environment of the tests.
    pub variables: Vec<(String, String)>,
}

/// The longest text kept of a failing test's output.
const LONGEST_TEXT: usize = 64 << 10;

/// The starter's tests as programs that prove a pass.
pub fn with_programs(starter: &Tree, lab: &Lab) -> Result<Tree> {
    let mut tree = starter.clone();
    let files = lab.test_files();
    for file in &files {
        let path = format!("{}/tests/{file}.rs", lab.folder.name);
        let text = tree::text(starter, &path)?;
        let names = lab.graded().filter(|test| test.file == *file);
        let names: BTreeSet<&str> = names.map(|test| test.name.as_str()).collect();
        tree.insert(path, harness::module(text, file, &names)?.into());
    }
    let root = format!("{}/tests/{}.rs", lab.folder.name, harness::PROGRAM);
    tree.insert(root, harness::program(&files).into());
    Ok(tree)
}

impl Grader<'_> {
    /// Compiles the starter, so that submissions are compiled in half the time.
    pub fn warm_up(&self, slot: &Slot) -> Result<()> {
        tree::remove(&slot.kept_notes())?;
        slot.prepare(self.starter, self.lab)?;
        // An error in the starter is told when it is graded.
        Compiler { plan: self.plan, lab: self.lab, slot }.build()?;
        slot.keep_notes()
    }

    /// Grades a submission in a slot.
    pub fn grade(&self, submission: &Submission, slot: &Slot) -> Result<Marks> {
        let clock = Clock::start();
        let broken = self.compile(submission, slot)?;
        let libraries = self.libraries(slot)?;
        slot.seal()?;
        let tests = Clock::start();
        let mut marks = Vec::new();
        for (part, test) in self.lab.tests() {
            let left = self.total.saturating_sub(tests.elapsed());
            marks.push(if left.is_zero() {
                let said = format!(
                    "not run: the tests of this submission had used up their {} s",
                    self.total.as_secs()
                );
                Mark::none(part, test, Verdict::NotRun, said)
            } else {
                let is_hurried = marks.iter().any(|mark: &Mark| mark.verdict == Verdict::Stopped);
                let times = if is_hurried { &self.hurried } else { &self.times };
                let limits = *times.get(&test.name).unwrap_or(&self.limits);
                let wall_ms = limits.wall_ms.min(left.as_millis() as u64);
                self.run(part, test, slot, &libraries, Limits { wall_ms, ..limits })?
            });
        }
        Ok(Marks {
            student: submission.name.clone(),
            lab: self.lab.folder.name.clone(),
            points: marks.iter().map(|test| test.points).sum(),
            possible: self.lab.points(),
            notes: submission.notes.clone(),
            broken,
            tests: marks,
            millis: clock.elapsed().as_millis() as u64,
            ..Marks::default()
        })
    }

    /// Compiles the submission. It leaves out functions that do not compile, and where that does not help, replaces the student's file by the
    /// starter's, until the rest compiles.
    fn compile(&self, submission: &Submission, slot: &Slot) -> Result<Vec<Broken>> {
        let compiler = Compiler { plan: self.plan, lab: self.lab, slot };
        let mut files = submission.files.clone();
        let mut broken: BTreeMap<String, Broken> = BTreeMap::new();
        // A secret in memory proves a pass, and only unsafe code can read it. Most labs forbid unsafe code by a compiler flag.
        if !self.plan.library.arguments.iter().any(|word| word == "--forbid=unsafe_code") {
            let word = b"unsafe";
            files.retain(|file, bytes| {
                let is_safe = !bytes.windows(word.len()).any(|at| at == word);
                if !is_safe {
                    let error = "error: read `unsafe`, expected safe code only";
                    broken.insert(file.clone(), Broken::whole(file, error));
                }
                is_safe
            });
        }
        loop {
            slot.prepare(&self.sources(&files), self.lab)?;
            let complaints = compiler.build()?;
            let Some(first) = complaints.first() else { break };
            if files.is_empty() {
                bail!(
                    "the starter of {} does not compile as it is graded:\n{}",
                    self.lab.folder.name,
                    first.text
                );
            }
            if self.leave_functions_out(&complaints, &mut files, &mut broken) {
                continue;
            }
            let mut blamed = compiler.blamed(&complaints, &files);
            if blamed.is_empty() {
                // The error is in a given file: a student's file has changed a signature or a type that it relies on.
                blamed = self.culprit(&files, &compiler)?;
            }
            for file in blamed {
                let path = format!("{}/{file}", self.lab.folder.name);
                let own = complaints.iter().find(|complaint| complaint.files.contains(&path));
                files.remove(&file);
                // The first error is more useful than those that follow from it.
                let error = &own.unwrap_or(first).text;
                broken.entry(file.clone()).or_insert_with(|| Broken::whole(&file, error)).functions.clear();
            }
        }
        let in_order = self.lab.sheet.student_files.iter();
        let mut all: Vec<Broken> = in_order.filter_map(|file| broken.remove(file)).collect();
        all.extend(broken.into_values());
        Ok(all)
    }

    /// Leaves out the student's functions that have errors in them; returns whether there was one.
    fn leave_functions_out(
        &self,
        complaints: &[Complaint],
        files: &mut BTreeMap<String, Vec<u8>>,
        broken: &mut BTreeMap<String, Broken>,
    ) -> bool {
        let mut is_changed = false;
        for complaint in complaints {
            let inside = format!("{}/", self.lab.folder.name);
            let Some(file) = complaint.files.first().and_then(|file| file.strip_prefix(&inside)) else {
                continue;
            };
            let text = files.get(file).and_then(|bytes| std::str::from_utf8(bytes).ok());
            let Some((text, name)) =
                text.and_then(|text| dropped_functions::without_function(text, complaint.line))
            else {
                continue;
            };
            files.insert(file.to_owned(), text.into_bytes());
            let known = broken.entry(file.to_owned()).or_insert_with(|| Broken::whole(file, &complaint.text));
            known.functions.push(name);
            is_changed = true;
        }
        is_changed
    }

    /// The one file without which the rest compiles; all, when there is no such file.
    fn culprit(&self, files: &BTreeMap<String, Vec<u8>>, compiler: &Compiler) -> Result<BTreeSet<String>> {
        for file in files.keys() {
            let mut others = files.clone();
            others.remove(file);
            compiler.slot.prepare(&self.sources(&others), self.lab)?;
            if compiler.check()?.is_empty() {
                return Ok(BTreeSet::from([file.clone()]));
            }
        }
        Ok(files.keys().cloned().collect())
    }

    /// The starter with these files of the student's.
    fn sources(&self, files: &BTreeMap<String, Vec<u8>>) -> Tree {
        let mut tree = self.starter.clone();
        for (file, bytes) in files {
            let file_in_tree = File { bytes: bytes.clone(), executable: false };
            tree.insert(format!("{}/{file}", self.lab.folder.name), file_in_tree);
        }
        tree
    }

    /// The shared libraries that the tests need. There is no other program in their file system.
    fn libraries(&self, slot: &Slot) -> Result<Vec<Mount>> {
        let mut found: BTreeMap<PathBuf, PathBuf> = BTreeMap::new();
        let programs = [&self.plan.tests].into_iter().chain(&self.plan.program).map(|call| &call.name);
        for name in programs {
            // `ldd` reads the program and starts the loader, not the program.
            let done = Command::new("ldd")
                .arg(slot.built().from.join(name))
                .output()
                .context("`ldd` cannot be started; next: install the C library's tools")?;
            for line in String::from_utf8_lossy(&done.stdout).lines() {
                let path = line.split_whitespace().find(|word| word.starts_with('/'));
                if let Some(path) = path.map(PathBuf::from)
                    && let Ok(real) = path.canonicalize()
                {
                    found.insert(path, real);
                }
            }
        }
        Ok(found.into_iter().map(|(to, from)| Mount { from, to, writable: false }).collect())
    }

    /// Runs one test. It has passed when its process prints the secret, which the student's code never sees.
    fn run(
        &self,
        part: &Part,
        test: &Test,
        slot: &Slot,
        libraries: &[Mount],
        limits: Limits,
    ) -> Result<Mark> {
        let secret = secret()?;
        let folder = format!("{COURSE}/{}", self.lab.folder.name);
        let mut mounts = libraries.to_vec();
        mounts.extend([slot.sources(), slot.built()]);
        let mut variables = self.variables.clone();
        let own = [
            ("RUST_BACKTRACE", "0"),
            ("CARGO_MANIFEST_DIR", &folder),
            ("CARGO_PKG_NAME", &self.lab.package()),
        ];
        variables.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let ended = Confined {
            program: Path::new(BUILT).join(harness::PROGRAM),
            arguments: vec![test.name.clone()],
            variables,
            scratch: ["/tmp", &format!("{COURSE}/target"), &format!("{folder}/target")]
                .map(PathBuf::from)
                .to_vec(),
            folder: folder.into(),
            processes: false,
            isolation: slot.isolation,
            mounts,
            limits,
            root: slot.root(),
            user: slot.user,
        }
        .run(Some(&secret))?;
        Ok(mark(part, test, &ended, &secret, &limits))
    }
}

/// 128 random bits, too many to guess.
pub fn secret() -> Result<String> {
    let mut bytes = [0; 16];
    fs::File::open("/dev/urandom")?.read_exact(&mut bytes).context("/dev/urandom cannot be read")?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

fn mark(part: &Part, test: &Test, ended: &Ended, secret: &str, limits: &Limits) -> Mark {
    let output = String::from_utf8_lossy(&ended.output);
    let mut mark = Mark::none(part, test, Verdict::Failed, String::new());
    mark.printed = ended.written;
    mark.millis = ended.wall_ms;
    mark.cpu_millis = ended.cpu_ms;
    if output.contains(secret) {
        mark.points = test.points;
        mark.verdict = Verdict::Passed;
        return mark;
    }
    let failure = Failure::read(&output);
    mark.text = shortened(from_the_rule(&failure.text, LONGEST_TEXT), LONGEST_TEXT);
    match ended.end {
        // The exit status of a program whose test has failed.
        End::Exited(101) => {
            if failure.unwritten.is_some() {
                mark.verdict = Verdict::Unwritten;
            }
            mark.said = failure.headline().to_owned();
            mark.seed = failure.seed;
        }
        End::Exited(code) => {
            mark.said = format!("the program was ended with exit status {code} before its test had returned");
        }
        End::Signalled(_) if output.contains("has overflowed its stack") => {
            mark.said = "it called itself until its stack was full".to_owned();
        }
        End::Signalled(_) => mark.said = ended.end.in_words(limits),
        End::OutOfTime | End::OutOfCpu | End::OutOfMemory => {
            mark.verdict = Verdict::Stopped;
            mark.said = ended.end.in_words(limits);
        }
    }
    if !mark.text.contains(&mark.said) {
        mark.text = format!("{}\n{}", mark.said, mark.text).trim_end().to_owned();
    }
    mark
}

/// Of a long text the end that has the broken rule: debug output may stand before it.
fn from_the_rule(text: &str, most: usize) -> &str {
    let Some(end) = text.len().checked_sub(most) else { return text };
    let begin = text.find("rule broken: ").unwrap_or(end).min(end);
    let begin = (0..=begin).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
    &text[begin..]
}

/// The beginning of a text, cut between letters.
pub fn shortened(text: &str, most: usize) -> String {
    if text.len() <= most {
        return text.to_owned();
    }
    let end = (0..=most).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
    format!("{}\n… and {} bytes more", &text[..end], text.len() - end)
}
