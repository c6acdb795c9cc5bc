//! How the compiler is called for a lab: recorded once while cargo builds the starter, then repeated for each submission.
//!
//! So dependencies and the framework are built once for the class, cargo never runs on a student's files, and the compiler sees only the lab's own
//! sources. The tool stands between cargo and the compiler as `RUSTC_WORKSPACE_WRAPPER`, records each call, and passes it on.

use super::harness;
use crate::cargo::{self, Build};
use crate::lab::Lab;
use crate::workspace::files;
use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The variable with the folder for the recorded calls, when cargo starts the tool in place of the compiler.
const NOTES: &str = "COURSE_GRADE_NOTES";

/// A call of the compiler.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Call {
    /// The crate's name.
    pub name: String,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// The variables that cargo sets for the crate.
    pub variables: BTreeMap<String, String>,
}

impl Call {
    /// The same call for another file of tests.
    fn renamed(mut self, from: &str, to: &str) -> Self {
        let (old, new) = (format!("tests/{from}.rs"), format!("tests/{to}.rs"));
        for word in &mut self.arguments {
            if word == from {
                *word = to.to_owned();
            } else if let Some(folder) = word.strip_suffix(&old) {
                *word = format!("{folder}{new}");
            }
        }
        self.name = to.to_owned();
        self
    }
}

/// How a lab is compiled.
pub struct Plan {
    /// The workspace with the starter.
    pub root: PathBuf,
    /// The folder with cargo's build results.
    pub target: PathBuf,
    /// The compiler's own folder.
    pub sysroot: PathBuf,
    /// The lab's library.
    pub library: Call,
    /// Its program, when graded tests start it.
    pub program: Option<Call>,
    /// The program with all its graded tests. They share the compiled code of the lab's types, so one program builds much faster than one for each
    /// file.
    pub tests: Call,
}

/// Acts as the compiler, when cargo has started the tool as one.
pub fn called() -> Option<ExitCode> {
    let folder = PathBuf::from(std::env::var_os(NOTES)?);
    let mut arguments = std::env::args_os().skip(1);
    let compiler = arguments.next()?;
    let arguments: Vec<_> = arguments.collect();
    let words: Vec<String> = arguments.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let noted = note(&folder, words).context("the compiler's call could not be noted");
    let done = Command::new(&compiler).args(&arguments).status();
    Some(match noted.and(done.with_context(|| compiler.display().to_string())) {
        Ok(status) => ExitCode::from(u8::try_from(status.code().unwrap_or(1)).unwrap_or(1)),
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    })
}

fn note(folder: &Path, arguments: Vec<String>) -> Result<()> {
    let after =
        |flag: &str| arguments.iter().position(|word| word == flag).and_then(|at| arguments.get(at + 1));
    // Cargo also asks the compiler for its version and settings.
    let (Some(name), Some(_)) = (after("--crate-name"), after("--out-dir")) else { return Ok(()) };
    let kind = kind(&arguments);
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let variables = variables.filter(|(name, _)| is_told_to_crates(name)).collect();
    let call = Call { name: name.clone(), arguments: arguments.clone(), variables };
    files::write(&folder.join(format!("{kind}-{name}.json")), serde_json::to_string(&call)?)
}

fn kind(arguments: &[String]) -> &'static str {
    let has = |one: &str| arguments.iter().any(|word| word == one);
    if has("--test") {
        "test"
    } else if arguments.windows(2).any(|two| two == ["--crate-type", "bin"]) {
        "bin"
    } else {
        "lib"
    }
}

/// Whether a crate may read this variable with `env!`. None of them has a token of cargo's.
fn is_told_to_crates(name: &str) -> bool {
    ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_"].iter().any(|start| name.starts_with(start))
        || ["CARGO_CRATE_NAME", "CARGO_PRIMARY_PACKAGE", "CARGO_TARGET_TMPDIR", "OUT_DIR"].contains(&name)
}

impl Plan {
    /// Builds the lab's starter in `root`, and records the calls of the compiler.
    pub fn make(root: &Path, target: &Path, lab: &Lab, uses_program: bool) -> Result<Self> {
        let sysroot = sysroot(root)?;
        let version = told(Command::new("rustc").current_dir(root).arg("-vV"))?;
        // Recorded calls are valid for one version of the compiler only.
        let edition = version.lines().next().unwrap_or_default().replace([' ', '(', ')'], "_");
        let notes = target.join("notes").join(&lab.folder.name).join(edition);
        let files = lab.test_files();
        let read =
            |kind: &str, name: &str| files::read_json::<Call>(&notes.join(format!("{kind}-{name}.json")));
        let is_complete = read("lib", &lab.sheet.topic).is_some()
            && (!uses_program || read("bin", &lab.sheet.topic).is_some())
            && files.iter().all(|file| read("test", file).is_some());
        if !is_complete {
            // Cargo does not rebuild an up-to-date crate, and then there is no call to record.
            let clean = ["clean", "--offline", "--package", &lab.package()];
            told(
                Command::new(cargo::program()).current_dir(root).env("CARGO_TARGET_DIR", target).args(clean),
            )?;
        }
        let variables = [(NOTES, &*notes), ("RUSTC_WORKSPACE_WRAPPER", &std::env::current_exe()?)];
        let built = Build { root, target: Some(target), talk: true }.tests(lab, &files, &variables)?;
        if !built.ok {
            bail!("the starter of {} does not build; next: cargo course check --starter", lab.folder.name);
        }
        let found = |kind: &str, name: &str| {
            read(kind, name).with_context(|| {
                format!(
                    "cargo built the {kind} `{name}` without a call of the compiler; next: delete {}",
                    target.display()
                )
            })
        };
        let first = files.first().context("the lab has no graded tests")?;
        Ok(Plan {
            root: root.to_owned(),
            target: target.to_owned(),
            sysroot,
            library: found("lib", &lab.sheet.topic)?,
            program: if uses_program { Some(found("bin", &lab.sheet.topic)?) } else { None },
            tests: found("test", first)?.renamed(first, harness::PROGRAM),
        })
    }
}

/// The folder of the compiler that builds the workspace at `root`.
pub fn sysroot(root: &Path) -> Result<PathBuf> {
    let told = told(Command::new("rustc").current_dir(root).args(["--print", "sysroot"]))?;
    Ok(PathBuf::from(told.trim()))
}

/// The output of a command.
fn told(command: &mut Command) -> Result<String> {
    let done = command.output().with_context(|| format!("{command:?} cannot be started"))?;
    if !done.status.success() {
        bail!("{command:?} ended with {}: {}", done.status, String::from_utf8_lossy(&done.stderr).trim());
    }
    Ok(String::from_utf8_lossy(&done.stdout).into_owned())
}
