//! Compiles a submission: first the lab's library with the student's files, then the graded tests.
//!
//! The compiler is sandboxed too, because `include_str!` in a student's file can read any file that the
//! compiler can.

use super::flatc;
use super::plan::{Call, Plan};
use super::slot::{INCREMENTAL_CACHE, Slot};
use crate::scoring::partial_build::{CompileError, compile_errors, ensure_no_machine_fault};
use crate::teach::grade::isolation::confine::{
    Confined, Limits, Mount, Outcome, SYSTEM_PATH, Termination, system_mounts,
};
use crate::teach::grade::isolation::fault;
use anyhow::{Context, Result, bail};
use course_run::show;
use std::fs;
use std::path::{Path, PathBuf};

/// Compiles a submission by rerunning the rustc invocations that were recorded while Cargo built the starter.
pub struct Compiler<'a> {
    /// The rustc invocations that were recorded while Cargo built the starter.
    pub plan: &'a Plan,
    /// This worker's directory, which holds the sources and receives the compiled files.
    pub slot: &'a Slot,
}

/// The resource limits for rustc. They are generous, but a `const fn` could otherwise keep it busy forever.
pub(super) const LIMITS: Limits = Limits {
    wall_ms: 300_000,
    cpu_ms: 300_000,
    memory_mb: 3_000,
    address_space_mb: 32_000,
    tasks: 512,
    file_mb: 1_024,
    scratch_mb: 1_024,
};

/// The file name of the [`JobServer`] pipe in the output directory.
const JOBSERVER_PIPE: &str = "jobs";

/// A GNU make jobserver without tokens, which limits rustc to one codegen thread.
///
/// By default, rustc compiles up to 32 codegen units in parallel and needs 50% more memory, which is more
/// than a small container has. The grader compiles several submissions in parallel instead.
struct JobServer(PathBuf);

impl JobServer {
    fn open(folder: &Path) -> Result<Self> {
        let pipe = folder.join(JOBSERVER_PIPE);
        #[cfg(target_os = "linux")]
        {
            use rustix::fs::{CWD, FileType, Mode, chmod, mknodat};
            let all = Mode::from_raw_mode(0o666);
            mknodat(CWD, &pipe, FileType::Fifo, all, 0)
                .and_then(|()| chmod(&pipe, all))
                .with_context(|| format!("cannot create {}", pipe.display()))?;
        }
        Ok(JobServer(pipe))
    }
}

impl Drop for JobServer {
    /// Removes the pipe, because tests could otherwise use it to communicate with each other.
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

impl Compiler<'_> {
    /// Compiles the library, the binary if it is needed, and the tests. Returns the compile errors, if any.
    ///
    /// With `only_check`, the code is type-checked but not generated, which is faster. Fails if the machine
    /// prevented the compiler from finishing.
    pub fn build(&self, only_check: bool) -> Result<Vec<CompileError>> {
        for call in [&self.plan.library].into_iter().chain(&self.plan.program).chain([&self.plan.tests]) {
            let compile_errors = self.call(call, only_check)?;
            if !compile_errors.is_empty() {
                return Ok(compile_errors);
            }
        }
        Ok(Vec::new())
    }

    fn call(&self, call: &Call, only_check: bool) -> Result<Vec<CompileError>> {
        let outcome = self.run_rustc(call, only_check)?;
        let errors = self.errors_in(&outcome)?;
        let has_crashed = matches!(outcome.end, Termination::Exited(_) | Termination::Signalled(_))
            && errors.iter().any(CompileError::has_no_location);
        // A crash of the compiler or the linker is due to the submission only if it can be repeated.
        if has_crashed {
            return self.errors_in(&self.run_rustc(call, only_check)?);
        }
        Ok(errors)
    }

    /// Returns the errors of a finished compiler. Fails if they are due to the machine.
    fn errors_in(&self, outcome: &Outcome) -> Result<Vec<CompileError>> {
        if outcome.end == Termination::Exited(0) {
            return Ok(Vec::new());
        }
        if outcome.has_stalled() {
            bail!(
                "the compiler did not finish: it stalled for {} s",
                (outcome.own_ms - outcome.cpu_ms) / 1_000
            );
        }

        let text = String::from_utf8_lossy(&outcome.output);
        let mut errors = compile_errors(&text);
        if errors.is_empty() || !matches!(outcome.end, Termination::Exited(_)) {
            // Omit the JSON diagnostics, because they quote the submission.
            let plain: Vec<&str> = text.lines().filter(|line| !line.contains("\"$message_type\"")).collect();
            let end = outcome.end.describe(&LIMITS);
            let text = format!("the compiler did not finish: {end}\n{}", show::tail(&plain.join("\n"), 20));
            errors = vec![CompileError { files: Vec::new(), line: 0, text }];
        }

        ensure_no_machine_fault(&errors)?;
        for error in errors.iter().filter(|error| error.has_no_location()) {
            if let Some(line) = error.text.lines().find(|line| fault::reports_outside_signal(line)) {
                bail!("the compiler did not finish: {}", line.trim());
            }
            fault::ensure_free_space(&self.slot.built().from)?;
        }
        Ok(errors)
    }

    fn run_rustc(&self, call: &Call, only_check: bool) -> Result<Outcome> {
        let sysroot = &self.plan.sysroot;
        let mut mounts = system_mounts();
        mounts.extend([sysroot, &self.plan.target].map(|path| Mount::read_only(path)));
        mounts.push(self.slot.sources());
        mounts.push(Mount { writable: true, ..self.slot.built() });

        let mut variables: Vec<(String, String)> =
            call.variables.iter().map(|(name, value)| (name.clone(), self.variable(name, value))).collect();
        variables.push(("PATH".to_owned(), SYSTEM_PATH.to_owned()));
        let _jobs = JobServer::open(&self.slot.built().from)?;
        variables.push((
            "MAKEFLAGS".to_owned(),
            format!("--jobserver-auth=fifo:{}/{JOBSERVER_PIPE}", self.built()),
        ));

        Confined {
            program: sysroot.join("bin/rustc"),
            arguments: self.arguments(call, only_check),
            variables,
            folder: self.relocate(&self.plan.working_dir.to_string_lossy()).into(),
            isolation: self.slot.isolation,
            mounts,
            scratch: vec!["/tmp".into()],
            // The linker reads its own path from `/proc`. This is safe, because no student code runs here.
            processes: true,
            limits: LIMITS,
            root: self.slot.root(),
            user: self.slot.user,
        }
        .run(None)
        .context("the compiler did not finish")
    }

    /// Returns the path of the workspace as rustc sees it.
    fn workspace_path(&self) -> String {
        self.slot.path_with_proc(&self.slot.sources())
    }

    /// Returns the path of the output directory as rustc sees it.
    fn built(&self) -> String {
        self.slot.path_with_proc(&self.slot.built())
    }

    /// Rewrites the paths in `text` that point into the starter, so that they point into the submission's
    /// workspace.
    fn relocate(&self, text: &str) -> String {
        text.replace(&*self.plan.root.to_string_lossy(), &self.workspace_path())
    }

    fn variable(&self, name: &str, value: &str) -> String {
        match name.strip_prefix("CARGO_BIN_EXE_") {
            Some(program) => format!("{}/{program}", self.built()),
            None if name == "CARGO_TARGET_TMPDIR" => "/tmp".to_owned(),
            None if name == "OUT_DIR" && self.plan.build_script.is_some() => self.built(),
            None => self.relocate(value),
        }
    }

    /// Adapts Cargo's recorded rustc arguments to this worker's directories, and replaces the libtest harness
    /// with the grader's.
    fn arguments(&self, call: &Call, only_check: bool) -> Vec<String> {
        let library = &self.plan.library.name;
        let is_library = call.name == *library && self.plan.library.arguments == call.arguments;
        let is_tests = call.name == self.plan.tests.name;
        let built = self.built();

        let mut out = vec!["-L".to_owned(), format!("dependency={built}")];
        let is_incremental = is_library && !only_check;
        if is_incremental {
            out.extend(["-C".to_owned(), format!("incremental={built}/{INCREMENTAL_CACHE}")]);
        }

        let mut arguments = call.arguments.iter();
        while let Some(argument) = arguments.next() {
            match argument.as_str() {
                "--out-dir" => {
                    arguments.next();
                    out.extend(["--out-dir".to_owned(), built.clone()]);
                }
                "--test" => out.extend(["--crate-type".to_owned(), "bin".to_owned()]),
                "-C" => {
                    let value = arguments.next().cloned().unwrap_or_default();
                    // Incremental compilation works best with more codegen units than Cargo requests.
                    let dropped = value.starts_with("incremental=")
                        || (value.starts_with("codegen-units=") && is_incremental)
                        || (value.starts_with("extra-filename=") && !is_library);
                    // Each test runs only once, so optimizing the tests costs much more time than it saves.
                    let skip_optimization = is_tests && value.starts_with("opt-level=");
                    let value = if skip_optimization { "opt-level=0".to_owned() } else { value };
                    if !dropped {
                        out.extend(["-C".to_owned(), value]);
                    }
                }
                "--extern" => {
                    let value = arguments.next().cloned().unwrap_or_default();
                    let value = flatc::without_unsound_runtime(value, &call.arguments);
                    out.extend(["--extern".to_owned(), self.relocate_extern(value, only_check)]);
                }
                argument if argument.starts_with("--json=") => {}
                argument if argument.starts_with("--emit=") => {
                    let emit = match (only_check, is_library) {
                        (true, _) => "metadata",
                        (false, true) => "metadata,link",
                        (false, false) => "link",
                    };
                    out.push(format!("--emit={emit}"));
                }
                argument => out.push(self.relocate(argument)),
            }
        }
        out
    }

    /// If the `value` of an `--extern` argument names the lab's library, points it to the submission's build.
    fn relocate_extern(&self, value: String, only_check: bool) -> String {
        let library = &self.plan.library.name;
        let Some(path) = value.strip_prefix(&format!("{library}=")) else { return value };
        let Some(file_name) = Path::new(path).file_name() else { return value };

        let mut file = PathBuf::from(file_name);
        if only_check {
            file.set_extension("rmeta");
        }
        format!("{library}={}/{}", self.built(), file.display())
    }
}
