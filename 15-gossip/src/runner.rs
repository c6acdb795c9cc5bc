//! Runs a test on the node that you have selected for its workload. Provided code.
//!
//! `external/commands.toml` maps workloads to the commands of **external programs**, which may be written in
//! any language. A workload without an entry uses its Rust node.

use crate::driver::{RustNode, Service};
use anyhow::{Context, Result, anyhow, bail};
use clap::ValueEnum;
use simnet::{nearest, text};
use simtest::{Mode, Options, ProgramOptions, Report, Workload};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The environment variable that names a file to use instead of `external/commands.toml`.
const COMMANDS_VARIABLE: &str = "GOSSIP_COMMANDS";

/// Runs the test that `options` describes. `launcher` is the path of the `gossip` binary, through which
/// external programs are started.
///
/// # Errors
/// Fails if the workload has no node, if the commands file is invalid, or if its program cannot be run
/// deterministically on this platform. A broken rule is not an error, but a part of the report.
pub fn test(options: &Options, launcher: &Path) -> Result<Report> {
    options.validate().map_err(|error| anyhow!(error))?;
    let file = commands_file();
    let workload = name(&options.workload);
    let commands = read_commands(&file)?;
    if let Some(command) = commands.get(&workload)
        && let Some((program, arguments)) = command.split_first()
    {
        let program = ProgramOptions::new(program, arguments, Mode::Deterministic, launcher);
        return simtest::test_program(options, &program).map_err(|error| {
            anyhow!("cannot run the command for {workload} in {}: {error}", file.display())
        });
    }
    let Ok(service) = Service::from_str(&workload, false) else {
        bail!("{workload} has no Rust node; add a command for it to {}", file.display());
    };
    Ok(simtest::test_in_process(options, move || RustNode::new(service)))
}

/// Returns whether any workload has an external program.
///
/// # Errors
/// Fails if the commands file is invalid.
pub fn has_external_programs() -> Result<bool> {
    Ok(!read_commands(&commands_file())?.is_empty())
}

fn commands_file() -> PathBuf {
    match std::env::var_os(COMMANDS_VARIABLE) {
        Some(file) => PathBuf::from(file),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join("external/commands.toml"),
    }
}

/// Returns the words of each workload's command. A word that names a file next to `file` becomes its path.
fn read_commands(file: &Path) -> Result<BTreeMap<String, Vec<PathBuf>>> {
    let shown = file.display();
    let commands: BTreeMap<String, String> = toml::from_str(&text::read(file)?)
        .with_context(|| format!(r#"{shown} must have lines such as broadcast = "python3 broadcast.py""#))?;
    let workloads: Vec<String> = Workload::value_variants().iter().map(name).collect();

    let mut parsed = BTreeMap::new();
    for (workload, command) in commands {
        if !workloads.contains(&workload) {
            let hint = nearest::hint(&workload, workloads.iter().map(String::as_str));
            bail!(
                "{shown}: `{workload}` is not a workload{hint}; the workloads are {}",
                workloads.join(", ")
            );
        }
        if command.trim().is_empty() {
            bail!("{shown}: the command for {workload} is empty; remove the line to test the Rust node");
        }
        let words = command.split_whitespace().map(|word| resolve_word(file, word)).collect();
        parsed.insert(workload, words);
    }
    Ok(parsed)
}

/// Returns the path of the file named `word` next to `file`, or `word` itself if there is no such file.
fn resolve_word(file: &Path, word: &str) -> PathBuf {
    let path = file.with_file_name(word);
    if path.is_file() { path } else { PathBuf::from(word) }
}

/// Returns the name by which flags and files refer to `value`, such as `g-set`.
pub(crate) fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}
