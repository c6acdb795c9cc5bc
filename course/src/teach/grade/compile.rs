//! Compiles a submission: the lab's library with the student's files, and the graded tests against it.
//!
//! The compiler is confined as well: `include_str!` in a student's file reads any file that the compiler can read.

use super::confine::{Confined, End, Ended, Limits, Mount};
use super::plan::{Call, Plan};
use super::slot::{NOTES, Slot};
use crate::compiler::counts;
use crate::lab::Lab;
use crate::show;
use anyhow::Result;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// An error of the compiler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complaint {
    /// The files that it names, relative to the workspace, the one with the error first.
    pub files: Vec<String>,
    /// The line of the error in the first of them; 0 when it names none.
    pub line: usize,
    /// Its words.
    pub text: String,
}

/// Compiles in a slot, by the plan.
pub struct Compiler<'a> {
    /// How the lab is compiled.
    pub plan: &'a Plan,
    /// The lab.
    pub lab: &'a Lab,
    /// Where the sources and the results lie.
    pub slot: &'a Slot,
}

/// The limits of the compiler: it needs much for one file, and a `const fn` can keep it busy for ever.
const LIMITS: Limits = Limits {
    wall_ms: 300_000,
    cpu_ms: 300_000,
    memory_mb: 3_000,
    address_space_mb: 32_000,
    tasks: 512,
    file_mb: 1_024,
    scratch_mb: 1_024,
};

/// The name of the [`JobServer`] among the compiled files.
const JOBS: &str = "jobs";

/// Grants the compiler no second thread, by make's protocol: a pipe without a token. Left to itself it compiles up to 32 units of code at one time,
/// and needs half as much memory again: more than a small container has. Submissions are compiled side by side instead.
struct JobServer(PathBuf);

impl JobServer {
    fn open(folder: &Path) -> Result<Self> {
        let pipe = folder.join(JOBS);
        #[cfg(target_os = "linux")]
        {
            use anyhow::Context;
            use rustix::fs::{CWD, FileType, Mode, chmod, mknodat};
            let all = Mode::from_raw_mode(0o666);
            mknodat(CWD, &pipe, FileType::Fifo, all, 0)
                .and_then(|()| chmod(&pipe, all))
                .with_context(|| format!("{} cannot be made", pipe.display()))?;
        }
        Ok(JobServer(pipe))
    }
}

impl Drop for JobServer {
    /// The tests must not find it: they could pass messages to each other.
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// A diagnostic of the compiler, as far as it matters here.
#[derive(Deserialize)]
struct Diagnostic {
    level: String,
    rendered: Option<String>,
    #[serde(default)]
    spans: Vec<Span>,
    #[serde(default)]
    children: Vec<Diagnostic>,
}

#[derive(Deserialize)]
struct Span {
    file_name: String,
    #[serde(default)]
    line_start: usize,
    is_primary: bool,
}

impl Compiler<'_> {
    /// Compiles everything that the tests need; returns the errors, when it does not compile.
    pub fn build(&self) -> Result<Vec<Complaint>> {
        self.all(false)
    }

    /// The same without writing programs, which is quicker.
    pub fn check(&self) -> Result<Vec<Complaint>> {
        self.all(true)
    }

    fn all(&self, only_check: bool) -> Result<Vec<Complaint>> {
        for call in [&self.plan.library].into_iter().chain(&self.plan.program).chain([&self.plan.tests]) {
            let complaints = self.call(call, only_check)?;
            if !complaints.is_empty() {
                return Ok(complaints);
            }
        }
        Ok(Vec::new())
    }

    fn call(&self, call: &Call, only_check: bool) -> Result<Vec<Complaint>> {
        let sysroot = &self.plan.sysroot;
        let system =
            ["/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache", "/etc/alternatives"].map(Path::new);
        let seen = system
            .into_iter()
            .filter(|path| path.symlink_metadata().is_ok())
            .chain([&**sysroot, &self.plan.target]);
        let mut mounts: Vec<Mount> =
            seen.map(|path| Mount { from: path.into(), to: path.into(), writable: false }).collect();
        mounts.push(self.slot.sources());
        mounts.push(Mount { writable: true, ..self.slot.built() });
        let mut variables: Vec<(String, String)> =
            call.variables.iter().map(|(name, value)| (name.clone(), self.variable(name, value))).collect();
        variables.push(("PATH".to_owned(), "/usr/local/bin:/usr/bin:/bin".to_owned()));
        let jobs = JobServer::open(&self.slot.built().from)?;
        variables.push(("MAKEFLAGS".to_owned(), format!("--jobserver-auth=fifo:{}/{JOBS}", self.built())));
        let Ended { end, output, .. } = Confined {
            program: sysroot.join("bin/rustc"),
            arguments: self.arguments(call, only_check),
            variables,
            folder: self.course().into(),
            isolation: self.slot.isolation,
            mounts,
            scratch: vec!["/tmp".into()],
            // The linker reads its own path there. None of the student's code runs.
            processes: true,
            limits: LIMITS,
            root: self.slot.root(),
            user: self.slot.user,
        }
        .run(None)?;
        drop(jobs);
        let text = String::from_utf8_lossy(&output);
        let complaints = complaints(&text);
        match end {
            End::Exited(0) => Ok(Vec::new()),
            End::Exited(_) if !complaints.is_empty() => Ok(complaints),
            end => {
                let text = format!(
                    "the compiler did not finish: {}\n{}",
                    end.in_words(&LIMITS),
                    show::tail(&text, 20)
                );
                Ok(vec![Complaint { files: Vec::new(), line: 0, text }])
            }
        }
    }

    /// The workspace with the submission, as the compiler sees it.
    fn course(&self) -> String {
        self.slot.for_compiler(&self.slot.sources())
    }

    /// The folder for the compiler's results.
    fn built(&self) -> String {
        self.slot.for_compiler(&self.slot.built())
    }

    /// A path of the workspace as the compiler sees it.
    fn moved(&self, text: &str) -> String {
        text.replace(&*self.plan.root.to_string_lossy(), &self.course())
    }

    fn variable(&self, name: &str, value: &str) -> String {
        match name.strip_prefix("CARGO_BIN_EXE_") {
            Some(program) => format!("{}/{program}", self.built()),
            None if name == "CARGO_TARGET_TMPDIR" => "/tmp".to_owned(),
            None => self.moved(value),
        }
    }

    /// Cargo's arguments, with other paths, and without Rust's test harness.
    fn arguments(&self, call: &Call, only_check: bool) -> Vec<String> {
        let library = &self.plan.library.name;
        let is_library = call.name == *library && self.plan.library.arguments == call.arguments;
        let is_tests = call.name == self.plan.tests.name;
        let built = self.built();
        let mut out = vec!["-L".to_owned(), format!("dependency={built}")];
        let has_notes = is_library && !only_check;
        if has_notes {
            out.extend(["-C".to_owned(), format!("incremental={built}/{NOTES}")]);
        }
        let mut arguments = call.arguments.iter();
        while let Some(word) = arguments.next() {
            match word.as_str() {
                "--out-dir" => {
                    arguments.next();
                    out.extend(["--out-dir".to_owned(), built.clone()]);
                }
                "--test" => out.extend(["--crate-type".to_owned(), "bin".to_owned()]),
                "-C" => {
                    let value = arguments.next().cloned().unwrap_or_default();
                    // With notes the compiler works in smaller pieces than cargo asks for.
                    let dropped = value.starts_with("incremental=")
                        || (value.starts_with("codegen-units=") && has_notes)
                        || (value.starts_with("extra-filename=") && !is_library);
                    // Optimizing the tests takes many times as long as it saves when each of them runs once.
                    let is_quick = is_tests && value.starts_with("opt-level=");
                    let value = if is_quick { "opt-level=0".to_owned() } else { value };
                    if !dropped {
                        out.extend(["-C".to_owned(), value]);
                    }
                }
                "--extern" => {
                    let value = arguments.next().cloned().unwrap_or_default();
                    let own = value.strip_prefix(&format!("{library}=")).map(Path::new);
                    let moved = |file: &Path| format!("{library}={built}/{}", file.display());
                    let value = match own.and_then(Path::file_name).map(Path::new) {
                        Some(file) if only_check => moved(&file.with_extension("rmeta")),
                        Some(file) => moved(file),
                        None => value,
                    };
                    out.extend(["--extern".to_owned(), value]);
                }
                word if word.starts_with("--json=") => {}
                word if word.starts_with("--emit=") => {
                    let what = match (only_check, is_library) {
                        (true, _) => "metadata",
                        (false, true) => "metadata,link",
                        (false, false) => "link",
                    };
                    out.push(format!("--emit={what}"));
                }
                word => out.push(self.moved(word)),
            }
        }
        out
    }

    /// The student's `files` that these complaints blame, relative to the lab's folder.
    pub fn blamed(&self, complaints: &[Complaint], files: &BTreeMap<String, Vec<u8>>) -> BTreeSet<String> {
        let inside = format!("{}/", self.lab.folder.name);
        let own =
            |file: &String| files.get_key_value(file.strip_prefix(&inside)?).map(|(own, _)| own.clone());
        complaints.iter().filter_map(|complaint| complaint.files.iter().find_map(own)).collect()
    }
}

/// Reads the errors among the compiler's diagnostics, which come a line each.
fn complaints(text: &str) -> Vec<Complaint> {
    let read = |line: &str| {
        let said: Diagnostic = serde_json::from_str(line).ok()?;
        // The last one only counts the others.
        if !said.level.starts_with("error")
            || (said.spans.is_empty() && said.rendered.as_deref().is_some_and(counts))
        {
            return None;
        }
        let primary = said.spans.iter().filter(|span| span.is_primary);
        let others = said.spans.iter().filter(|span| !span.is_primary);
        let notes = said.children.iter().flat_map(|child| &child.spans);
        let line = primary.clone().next().map_or(0, |span| span.line_start);
        let files = primary.chain(others).chain(notes).map(|span| span.file_name.clone()).collect();
        Some(Complaint { files, line, text: said.rendered.unwrap_or_default().trim_end().to_owned() })
    };
    text.lines().filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_file_with_the_error_first() {
        let text = r#"{"message":"x","level":"error","spans":[{"file_name":"b.rs","is_primary":false},{"file_name":"a.rs","line_start":7,"is_primary":true}],"children":[{"level":"note","spans":[{"file_name":"c.rs","is_primary":true}],"children":[]}],"rendered":"error: x\n"}
{"message":"w","level":"warning","spans":[],"children":[],"rendered":"warning: w"}
{"message":"aborting due to 1 previous error","level":"error","spans":[],"children":[],"rendered":"error: aborting due to 1 previous error\n"}
not json"#;
        let expected = Complaint {
            files: ["a.rs", "b.rs", "c.rs"].map(str::to_owned).to_vec(),
            line: 7,
            text: "error: x".to_owned(),
        };
        assert_eq!(complaints(text), [expected]);
    }
}
