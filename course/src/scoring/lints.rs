//! Keeps the user's lint flags out of the builds that decide a score.
//!
//! With `RUSTFLAGS="-D warnings"`, an unused variable would cost points, and `--cap-lints allow` would admit unsafe code.
//! The same variable may also select a linker, and Cargo's configuration files have such flags too. So the tool acts as
//! Cargo's `RUSTC_WRAPPER`, and removes only the lint flags. The levels in the package's manifest still apply.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::{env, fs, io};

/// The environment variable that makes the tool act as the wrapper.
const WRAPPER_VAR: &str = "COURSE_WRAPS_RUSTC";

/// The environment variable with the user's own wrapper, through which the tool then runs rustc.
const USERS_WRAPPER_VAR: &str = "COURSE_USERS_RUSTC_WRAPPER";

/// The flags of rustc that set the level of lints. Each takes a value.
const LINT_FLAGS: [&str; 10] =
    ["-A", "-W", "-D", "-F", "--allow", "--warn", "--force-warn", "--deny", "--forbid", "--cap-lints"];

/// Returns the environment variables with which Cargo ignores the user's lint flags.
pub fn variables() -> io::Result<Vec<(&'static str, PathBuf)>> {
    Ok(vec![
        (WRAPPER_VAR, "1".into()),
        // This replaces a compiler cache such as sccache, unless `users_wrapper` is set too.
        ("RUSTC_WRAPPER", env::current_exe()?),
        ("CARGO_BUILD_WARNINGS", "warn".into()),
    ])
}

/// Returns the variable that keeps the user's `RUSTC_WRAPPER` in use, if there is one.
pub fn users_wrapper() -> Option<(&'static str, OsString)> {
    let wrapper = env::var_os("RUSTC_WRAPPER").filter(|wrapper| !wrapper.is_empty())?;
    Some((USERS_WRAPPER_VAR, wrapper))
}

/// If Cargo has started the tool as the wrapper, runs rustc and returns its exit code.
pub fn called() -> Option<ExitCode> {
    env::var_os(WRAPPER_VAR)?;
    let mut arguments = env::args_os().skip(1);
    let compiler = arguments.next()?;
    let mut arguments = without_user_lints(arguments);
    // Cargo's own cap for third-party crates has been removed too.
    if env::var_os("CARGO_PRIMARY_PACKAGE").is_none() && arguments.iter().any(|word| word == "--out-dir") {
        arguments.push("--cap-lints=allow".into());
    }

    let mut command = match env::var_os(USERS_WRAPPER_VAR) {
        Some(wrapper) => {
            let mut command = Command::new(wrapper);
            command.arg(compiler);
            command
        }
        None => Command::new(compiler),
    };
    command.args(arguments).env_remove(WRAPPER_VAR);

    Some(hand_over(&mut command).unwrap_or_else(|error| {
        eprintln!("error: cannot run {}: {error}", command.get_program().display());
        ExitCode::FAILURE
    }))
}

/// Replaces this process with `command`, so that Cargo sees a signal that kills the compiler.
#[cfg(unix)]
fn hand_over(command: &mut Command) -> io::Result<ExitCode> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

/// Runs `command`, and returns whether it has succeeded.
#[cfg(not(unix))]
fn hand_over(command: &mut Command) -> io::Result<ExitCode> {
    Ok(if command.status()?.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Removes the user's lint flags from the `arguments` that Cargo passes to rustc. Those of the manifest precede
/// `--out-dir`, and the user's follow it.
pub fn without_user_lints(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut kept = Vec::new();
    let mut is_after_out_dir = false;
    let mut arguments = arguments.flat_map(expand_argument_file);
    while let Some(argument) = arguments.next() {
        let text = argument.to_string_lossy();
        is_after_out_dir |= text == "--out-dir";
        match LINT_FLAGS.iter().find(|flag| text.starts_with(*flag)) {
            Some(flag) if is_after_out_dir => {
                if text == *flag {
                    arguments.next();
                }
            }
            _ => kept.push(argument),
        }
    }
    kept
}

/// Replaces an argument `@FILE` with the lines of that file, as rustc does.
fn expand_argument_file(argument: OsString) -> Vec<OsString> {
    if let Some(path) = argument.to_str().and_then(|text| text.strip_prefix('@'))
        && let Ok(text) = fs::read_to_string(path)
    {
        return text.lines().map(OsString::from).collect();
    }
    vec![argument]
}

#[cfg(test)]
mod tests {
    use super::*;

    const OF_CARGO: &str = "--crate-name a --forbid=unsafe_code --warn=missing_docs --out-dir deps -L deps";

    /// Returns what remains of a command line that ends with the user's `flags`.
    fn filtered(flags: &str) -> String {
        let line = format!("{OF_CARGO} {flags}");
        let kept = without_user_lints(line.split(' ').map(OsString::from));
        kept.join(" ".as_ref()).into_string().unwrap()
    }

    #[test]
    fn only_the_users_lint_flags_are_removed() {
        let linker = "-C linker=clang -Clink-arg=-Wl,-z,now";
        for lints in
            ["-D warnings", "-Dwarnings", "--deny=unused -F unused", "--cap-lints allow", "--force-warn x"]
        {
            assert_eq!(filtered(&format!("{lints} {linker} {lints}")), format!("{OF_CARGO} {linker}"));
        }
    }

    #[test]
    fn argument_file_cannot_hide_a_lint_flag() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "--cap-lints\nallow\n-g\n").unwrap();

        assert_eq!(filtered(&format!("@{}", file.path().display())), format!("{OF_CARGO} -g"));
    }
}
