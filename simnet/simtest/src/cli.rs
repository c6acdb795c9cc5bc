//! The command line.

use crate::check::{CheckOptions, check};
use crate::mode::{self, ProgramOptions};
use crate::options::Options;
use crate::store;
use clap::{Parser, Subcommand};
use simnet::Judgement;
use simnet::report::print_error;
use simnet::text::{self, plural, print_line, quoted};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// The exit status for invalid arguments. It is Maelstrom's, in which 2 means an unknown verdict.
const USAGE_ERROR: u8 = 254;
const DEFAULT_STORE: &str = "store";

/// Tests Maelstrom nodes, written in any language, in a deterministic simulation
#[derive(Parser)]
#[command(name = "simtest", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a workload against a program, and check the replies
    #[command(args_override_self = true, about = "Run a workload against a program, and check the replies")]
    #[command(after_help = "Exit status: 0 valid, 1 invalid, 2 unknown, 254 usage error.")]
    Test {
        #[command(flatten)]
        program: ProgramOptions,
        #[command(flatten)]
        options: Box<Options>,
        /// Print one JSON report instead of text
        #[arg(long)]
        json: bool,
    },
    /// Check a history that any system has recorded, in Jepsen's EDN or JSON format
    #[command(after_help = "Exit status: 0 valid, 1 invalid, 2 unknown, 254 usage error or malformed file.")]
    Check(CheckOptions),
    /// List the stored results. Their pages open in a browser without a server
    Serve {
        /// The directory that `test` has written to
        #[arg(long, value_name = "DIR", default_value = DEFAULT_STORE)]
        store: PathBuf,
    },
}

/// Runs the `simtest` command line. `args` begins with the program's name. The executable must have called
/// [`run_launcher_if_requested`](crate::run_launcher_if_requested).
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args = restore_hyphens(args.into_iter().collect());
    let status = match Cli::try_parse_from(&args).map(|cli| cli.command) {
        Ok(Command::Test { program, options, json }) => test(*options, program, json, &args),
        Ok(Command::Check(options)) => check(&options),
        Ok(Command::Serve { store }) => list_results(store),
        Err(error) => {
            // clap also reports `--help` and `--version` as errors, but prints them to stdout.
            let is_printed = error.print().is_ok();
            Ok(if is_printed && !error.use_stderr() { 0 } else { USAGE_ERROR })
        }
    };
    let error = match status {
        Ok(status) => match text::check_stdout() {
            Ok(()) => return ExitCode::from(status),
            Err(error) => error.to_string(),
        },
        Err(error) => error,
    };
    print_error(error);
    ExitCode::from(USAGE_ERROR)
}

/// Replaces the dash at the start of a flag, which web pages often print instead of `--`. The program's own
/// arguments after `--` are left as they are.
fn restore_hyphens(mut args: Vec<OsString>) -> Vec<OsString> {
    for arg in args.iter_mut().take_while(|arg| *arg != "--") {
        if let Some(name) = arg.to_str().and_then(|arg| arg.strip_prefix(['–', '—'])) {
            *arg = format!("--{}", name.trim_start_matches('-')).into();
        }
    }
    args
}

fn test(
    mut options: Options,
    mut program: ProgramOptions,
    json: bool,
    args: &[OsString],
) -> Result<u8, String> {
    program.launcher =
        std::env::current_exe().map_err(|error| format!("could not find simtest's own path: {error}"))?;
    options.store.get_or_insert_with(|| DEFAULT_STORE.into());
    options.replay = Some(replay_command(args));
    // Logs on stderr would be mixed up with the progress bar.
    options.shows_progress = !(program.log_stderr || options.log_net_send || options.log_net_recv);
    let report = mode::test(&options, &program, &|text| {
        if !json {
            print_line(text);
        }
    })?;
    print_line(match &report.verdict {
        _ if json => report.json.to_string(),
        Judgement::Held => format!("valid: no rule was broken in {}", plural(report.all_stats.len(), "seed")),
        Judgement::Broken(violation) => {
            format!("\ninvalid: seed {} breaks the rule: {}", report.seed, violation.rule)
        }
        Judgement::Unknown(_) => {
            format!("\nunknown: seed {} does not show whether the nodes are correct", report.seed)
        }
    });
    Ok(report.exit_status())
}

/// Returns the command `args` without `--json`, and with its seed flags replaced by `--seed {seed}`.
fn replay_command(args: &[OsString]) -> String {
    let flags_end = args.iter().position(|arg| arg == "--").unwrap_or(args.len());
    let (flags, rest) = args.split_at(flags_end);
    let mut words = Vec::new();
    let mut flags = flags.iter().map(|arg| quoted(arg).into_owned());
    while let Some(word) = flags.next() {
        let name = word.split('=').next().unwrap_or_default();
        if !["--seed", "--seeds", "--test-count", "--json"].contains(&name) {
            words.push(word);
        } else if name == word && name != "--json" {
            // The flag has no `=`, so its value is the next word, which is dropped too.
            flags.next();
        }
    }
    words.push("--seed {seed}".to_string());
    words.extend(rest.iter().map(|arg| quoted(arg).into_owned()));
    words.join(" ")
}

fn list_results(store: PathBuf) -> Result<u8, String> {
    let entries = std::fs::read_dir(store.join("simtest"))
        .map_err(|error| format!("{} has no results ({error}); run `simtest test` first", store.display()))?;
    let mut directories: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    directories.sort();
    for directory in directories {
        let mut pages = [store::FAILURE_PAGE, store::PAGE].map(|name| directory.join(name)).into_iter();
        print_line(pages.find(|page| page.exists()).unwrap_or(directory).display());
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typographic_dashes_start_flags_but_not_arguments_of_the_program() {
        let args = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        let restored = restore_hyphens(args("test –-nemesis partition —rate 5 -- –x"));
        assert_eq!(restored, args("test --nemesis partition --rate 5 -- –x"));
    }
}
