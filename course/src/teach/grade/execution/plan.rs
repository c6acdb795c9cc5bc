//! Records the rustc invocations for a lab while Cargo builds the starter, so that they can be replayed for
//! each submission.
//!
//! As a result, dependencies are built once per class, Cargo never runs on a student's files, and rustc sees
//! only the lab's own sources. To record the invocations, the tool acts as Cargo's `RUSTC_WRAPPER`. Unlike
//! `RUSTC_WORKSPACE_WRAPPER`, that leaves the repository's own build of the framework valid.

use super::flatc::Flatc;
use super::harness;
use crate::scoring::lints;
use crate::teach::grade::hashing::digest;
use crate::teach::grade::isolation::confine::RUN_AS_ROOT;
use anyhow::{Context, Result, bail};
use course_run::cargo::{Build, layout};
use course_run::lab::{Folder, Lab};
use course_run::workspace::files;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The environment variable that makes the tool act as a rustc wrapper. Its value is the directory for the
/// recordings.
const RECORDING_DIR_VAR: &str = "COURSE_GRADE_NOTES";

/// The version of the recordings. Those before version 2 may have the user's lint flags.
const RECORDING_VERSION: u32 = 2;

/// The crate name that Cargo gives to `build.rs`.
const BUILD_SCRIPT_CRATE: &str = "build_script_build";

/// A recorded rustc invocation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Call {
    /// The value of `--crate-name`.
    pub name: String,
    /// All command-line arguments, without the path of rustc.
    pub arguments: Vec<String>,
    /// The environment variables that Cargo sets for the crate.
    pub variables: BTreeMap<String, String>,
}

impl Call {
    /// Returns the path of the executable that this invocation has written.
    fn executable(&self) -> Option<PathBuf> {
        let suffix = self.arguments.iter().find_map(|argument| argument.strip_prefix("extra-filename="));
        let name = format!("{}{}", self.name, suffix.unwrap_or_default());
        Some(Path::new(value_of("--out-dir", &self.arguments)?).join(name))
    }

    /// Adapts the invocation for `tests/{from}.rs` to compile `tests/{to}.rs`.
    fn renamed(mut self, from: &str, to: &str) -> Self {
        let old = format!("tests/{from}.rs");
        let new = format!("tests/{to}.rs");
        for argument in &mut self.arguments {
            if argument == from {
                *argument = to.to_owned();
            } else if let Some(folder) = argument.strip_suffix(&old) {
                *argument = format!("{folder}{new}");
            }
        }
        self.name = to.to_owned();
        self
    }
}

/// The rustc invocations that compile a lab, and the paths that they refer to.
pub struct Plan {
    /// The root of the starter's workspace.
    pub root: PathBuf,
    /// The directory in which Cargo has started rustc. Only for a practical does it differ from `root`.
    pub working_dir: PathBuf,
    /// Cargo's target directory, which holds the compiled dependencies.
    pub target: PathBuf,
    /// The root directory of the Rust toolchain.
    pub sysroot: PathBuf,
    /// The invocation for the lab's library.
    pub library: Call,
    /// The invocation for the lab's binary, if any graded test runs it.
    pub program: Option<Call>,
    /// The invocation for one binary with all graded tests. It builds much faster than one binary per test
    /// file, because generic code is instantiated only once.
    pub tests: Call,
    /// The executable of the starter's own `build.rs`, if the package has one.
    pub build_script: Option<PathBuf>,
    /// The flatc that the build script and the tests run, if they need one.
    pub flatc: Option<Flatc>,
}

/// If Cargo started the tool as a rustc wrapper, records the invocation, which [`lints::called`] then runs. Returns an
/// exit code only if the recording fails.
pub fn called() -> Option<ExitCode> {
    let folder = PathBuf::from(std::env::var_os(RECORDING_DIR_VAR)?);
    // If the user has a `RUSTC_WORKSPACE_WRAPPER`, its path precedes that of rustc.
    let of_rustc = std::env::args_os().skip_while(|argument| argument != "--crate-name");
    let arguments = lints::without_user_lints(of_rustc);
    let lossy_arguments = arguments.iter().map(|argument| argument.to_string_lossy().into_owned()).collect();

    let error = record(&folder, lossy_arguments).err()?;
    eprintln!("cannot record the rustc invocation: {error:#}");
    Some(ExitCode::FAILURE)
}

fn record(folder: &Path, arguments: Vec<String>) -> Result<()> {
    // Ignore the invocations with which Cargo only queries rustc's version and configuration.
    let Some(name) = value_of("--crate-name", &arguments) else { return Ok(()) };
    if value_of("--out-dir", &arguments).is_none() {
        return Ok(());
    }
    // A dependency may have the same crate name as the lab.
    if std::env::var_os("CARGO_PRIMARY_PACKAGE").is_none() {
        return Ok(());
    }

    let kind = kind(&arguments);
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let variables = variables.filter(|(name, _)| layout::is_crate_variable(name)).collect();
    let call = Call { name: name.clone(), arguments: arguments.clone(), variables };
    files::write(&folder.join(format!("{kind}-{name}.json")), serde_json::to_string(&call)?)
}

/// Returns the argument that follows `flag`.
fn value_of<'a>(flag: &str, arguments: &'a [String]) -> Option<&'a String> {
    let position = arguments.iter().position(|argument| argument == flag)?;
    arguments.get(position + 1)
}

fn kind(arguments: &[String]) -> &'static str {
    if arguments.iter().any(|argument| argument == "--test") {
        "test"
    } else if arguments.windows(2).any(|pair| pair == ["--crate-type", "bin"]) {
        "bin"
    } else {
        "lib"
    }
}

impl Plan {
    /// Builds the starter at `root`, and records the rustc invocations for `lab`.
    pub fn make(root: &Path, target: &Path, lab: &Lab, uses_program: bool) -> Result<Self> {
        let working_dir = lab.folder.cargo_workspace(root);
        let sysroot = sysroot(root)?;
        let version = stdout_of(Command::new("rustc").current_dir(root).arg("-vV"))?;
        let flatc = Flatc::needed_by(lab)?;
        let has_build_script = lab.folder.is_practical() && working_dir.join("build.rs").is_file();
        // A recording is valid only for the compilers that it was made with.
        let version_dir = digest(&(RECORDING_VERSION, version, &flatc));
        let recording_dir = target.join("notes").join(&lab.folder.name).join(version_dir);
        // One test file shows how all are compiled. It is the same for every selection of parts.
        let whole_lab = Lab::load(lab.folder.clone())?;
        let first = whole_lab.test_files().pop_first().context("the lab has no graded tests")?;
        let read = |kind: &str, name: &str| {
            let call = files::read_json::<Call>(&recording_dir.join(format!("{kind}-{name}.json")))?;
            // The checkout may have been moved or copied since the recording.
            let out_dir = Path::new(value_of("--out-dir", &call.arguments)?);
            if out_dir.starts_with(target) { Some(call) } else { None }
        };

        let is_complete = read("lib", &lab.sheet.topic).is_some()
            && (!uses_program || read("bin", &lab.sheet.topic).is_some())
            && (!has_build_script || read("bin", BUILD_SCRIPT_CRATE).is_some())
            && read("test", first).is_some();
        if !is_complete {
            // Force a rebuild, because Cargo does not invoke rustc for a crate that is up to date.
            clean(&working_dir, target, std::slice::from_ref(&lab.folder))?;
        }

        let of_wrapper = lints::variables()?;
        let mut variables = vec![(RECORDING_DIR_VAR, &*recording_dir)];
        variables.extend(of_wrapper.iter().map(|(name, value)| (*name, value.as_path())));
        let build = Build { root, target: Some(target), verbose: true };
        let built = build.tests(lab, &BTreeSet::from([first]), &variables)?;
        if !built.ok {
            bail!("the starter of {} does not build; next: cargo course check --starter", lab.folder.name);
        }

        let found = |kind: &str, name: &str| {
            read(kind, name).with_context(|| {
                format!(
                    "Cargo built the {kind} `{name}` without invoking rustc; next: delete {}",
                    target.display()
                )
            })
        };
        Ok(Plan {
            root: root.to_owned(),
            working_dir,
            target: target.to_owned(),
            sysroot,
            library: found("lib", &lab.sheet.topic)?,
            program: if uses_program { Some(found("bin", &lab.sheet.topic)?) } else { None },
            tests: found("test", first)?.renamed(first, harness::PROGRAM),
            build_script: if has_build_script {
                found("bin", BUILD_SCRIPT_CRATE)?.executable()
            } else {
                None
            },
            flatc,
        })
    }
}

/// Deletes from `target` the builds of `labs`, which are members of the workspace at `root`. There must be at least one.
pub fn clean(root: &Path, target: &Path, labs: &[Folder]) -> Result<()> {
    let mut command = layout::command(root, Some(target));
    command.arg("clean");
    // The tool's own build has fetched the dependencies of the labs, but not those of a practical.
    if !labs.iter().any(Folder::is_practical) {
        command.arg("--offline");
    }
    for lab in labs {
        command.args(["--package", &lab.package()]);
    }
    stdout_of(&mut command)?;
    Ok(())
}

/// Returns the sysroot of the toolchain that builds the workspace at `root`.
pub fn sysroot(root: &Path) -> Result<PathBuf> {
    let output = stdout_of(Command::new("rustc").current_dir(root).args(["--print", "sysroot"]))?;
    Ok(PathBuf::from(output.trim()))
}

/// Runs `command` and returns its stdout. Fails if the command does not succeed.
fn stdout_of(command: &mut Command) -> Result<String> {
    let result = match command.output() {
        Err(error) if error.kind() == ErrorKind::NotFound && std::env::var_os("SUDO_UID").is_some() => {
            bail!("sudo's PATH has no `{}`; next: {RUN_AS_ROOT}", command.get_program().display())
        }
        result => result.with_context(|| format!("cannot run {command:?}"))?,
    };
    if !result.status.success() {
        bail!(
            "{command:?} failed with {}: {}",
            result.status,
            String::from_utf8_lossy(&result.stderr).trim()
        );
    }
    Ok(String::from_utf8_lossy(&result.stdout).into_owned())
}
