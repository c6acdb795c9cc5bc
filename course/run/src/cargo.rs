//! Builds with cargo, and returns the programs and the messages.

use crate::lab::Lab;
use crate::{limits, running, terminal};
use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{BufRead, BufReader, stderr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A build to run.
pub struct Build<'a> {
    /// The workspace.
    pub root: &'a Path,
    /// The target folder, when it is not the workspace's own.
    pub target: Option<&'a Path>,
    /// Whether to show the messages of cargo and the compiler as they come.
    pub talk: bool,
}

/// The result of a build.
#[derive(Default)]
pub struct Built {
    /// Whether all of it was built.
    pub ok: bool,
    /// The programs, by kind (`bin`, `test`) and name.
    pub programs: BTreeMap<(String, String), PathBuf>,
    /// The compiler's warnings about the workspace's own packages.
    pub warnings: Vec<String>,
    /// The errors of cargo and the compiler, when they were not shown as they came.
    pub errors: String,
}

impl Built {
    /// The program of this kind and name.
    pub fn program(&self, kind: &str, name: &str) -> Result<PathBuf> {
        let program = self.programs.get(&(kind.to_owned(), name.to_owned()));
        program.cloned().with_context(|| format!("cargo built no {kind} program `{name}`"))
    }
}

/// A line of `cargo --message-format=json`, as far as it matters here.
#[derive(Deserialize)]
struct Line {
    target: Option<Target>,
    executable: Option<PathBuf>,
    message: Option<Message>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

#[derive(Deserialize)]
struct Message {
    level: String,
    rendered: Option<String>,
}

/// The cargo that started this program, so that one toolchain does all.
pub fn program() -> OsString {
    std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into())
}

impl Build<'_> {
    /// Builds. The arguments are `build` or `test --no-run`, and what follows these.
    pub fn run(&self, arguments: &[&str]) -> Result<Built> {
        self.run_with(arguments, &[])
    }

    /// Builds these files of a lab's tests, with these variables in cargo's environment.
    pub fn tests(&self, lab: &Lab, files: &BTreeSet<&str>, variables: &[(&str, &Path)]) -> Result<Built> {
        let package = lab.package();
        let mut arguments = vec!["test", "--no-run", "--package", &package];
        arguments.extend(files.iter().flat_map(|file| ["--test", file]));
        self.run_with(&arguments, variables)
    }

    /// Builds a lab's program, with further arguments.
    pub fn program(&self, lab: &Lab, more: &[&str]) -> Result<PathBuf> {
        let topic = &lab.folder.topic;
        let built = self.run(&[&["build", "--package", &lab.package(), "--bin", topic], more].concat())?;
        if !built.ok && self.talk {
            bail!("{} does not build; what the compiler says stands above", lab.folder.name);
        }
        ensure!(built.ok, "{} does not build:\n{}", lab.package(), built.errors);
        built.program("bin", topic)
    }

    fn run_with(&self, arguments: &[&str], variables: &[(&str, &Path)]) -> Result<Built> {
        let colour = self.talk && terminal::has_colour(&stderr());
        let format = if colour { "json-diagnostic-rendered-ansi" } else { "json" };
        let mut cargo = Command::new(program());
        cargo.current_dir(self.root).args(arguments).arg(format!("--message-format={format}"));
        cargo.envs(self.target.map(|target| ("CARGO_TARGET_DIR", target))).envs(variables.iter().copied());
        let mut said = tempfile::tempfile()?;
        if !self.talk {
            cargo.stderr(said.try_clone()?);
        }
        let (mut child, _running) = running::start(cargo.stdin(Stdio::null()).stdout(Stdio::piped()))
            .context("`cargo` could not be started; next: install Rust from https://rustup.rs")?;
        let mut built = Built::default();
        let mut shown = String::new();
        let mut said_before = BTreeSet::new();
        let lines = BufReader::new(child.stdout.take().expect("it is piped"));
        for line in lines.lines() {
            // Any line that is no message of cargo's is a build script's own output.
            let Ok(line) = serde_json::from_str::<Line>(&line?) else { continue };
            if let (Some(target), Some(program)) = (line.target, line.executable) {
                let kind = target.kind.into_iter().next().unwrap_or_default();
                built.programs.insert((kind, target.name), program);
            }
            // A library is compiled once for itself and once for its own tests; showing its warnings once is enough.
            if let Some(Message { level, rendered: Some(rendered) }) = line.message
                && said_before.insert(rendered.clone())
            {
                if self.talk {
                    eprint!("{rendered}");
                }
                if level == "warning" {
                    built.warnings.push(rendered);
                } else {
                    shown.push_str(&rendered);
                }
            }
        }
        built.ok = child.wait()?.success();
        if !built.ok && !self.talk {
            let said = limits::whole(&mut said)?;
            // Progress lines do not help after a failure.
            let progress =
                ["Compiling", "Checking", "Locking", "Updating", "Downloading", "Downloaded", "Blocking"];
            let is_progress = |line: &str| progress.iter().any(|word| line.trim_start().starts_with(word));
            shown.extend(said.split_inclusive('\n').filter(|line| !is_progress(line)));
        }
        built.errors = shown.trim_end().to_owned();
        Ok(built)
    }
}
