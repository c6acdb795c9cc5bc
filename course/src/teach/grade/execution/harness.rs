//! A test harness whose passes cannot be forged.
//!
//! Rust's test harness prints `ok`, but any code in the same process can print that too. The grader therefore
//! gives the tests its own `main`, which reads a secret from stdin before any student code runs, runs one
//! test, and prints the secret if the test returns successfully. The grader generates a new secret for every
//! run of every test.

use crate::scoring::libtest::platform_ignore;
use anyhow::{Result, bail};
use std::collections::BTreeSet;

/// The name of the binary that contains all graded tests of a lab.
pub const PROGRAM: &str = "graded";

/// The start of the line that a test prints instead of running, if this platform cannot run it.
pub const SKIPPED: &str = "skipped on this platform: ";

/// Converts a test file into a module of the grading binary. Fails if a test in `names` is missing.
///
/// Line numbers are preserved, because failure messages refer to them.
pub fn module(text: &str, file: &str, names: &BTreeSet<&str>) -> Result<String> {
    let mut out = String::new();
    let mut found = BTreeSet::new();
    let mut is_test = false;
    // An attribute of the next test that only Rust's own harness honors.
    let mut unsupported = None;
    for line in text.lines() {
        let code = line.trim();
        if code.starts_with("#[should_panic") || code.starts_with("#[ignore") {
            unsupported = Some(code);
            out.push('\n');
            continue;
        }
        if code == "#[test]" {
            is_test = true;
            out.push('\n');
            continue;
        }
        if let Some(arguments) = code.strip_prefix("#[tokio::test") {
            is_test = true;
            out.push_str(&tokio_main_attribute(arguments));
            continue;
        }
        let function = code.trim_prefix("async ");
        if is_test
            && let Some(name) = function.strip_prefix("fn ").and_then(|rest| rest.split(['(', '<']).next())
        {
            // A practical's file may also have ignored tests, which need other software.
            if let Some(attribute) = unsupported.take()
                && names.contains(name)
            {
                bail!(
                    "tests/{file}.rs uses `{attribute}`, which `cargo course grade` does not support; next: remove it from the graded test"
                );
            }
            found.insert(name);
            is_test = false;
        }
        out.push_str(line);
        out.push('\n');
    }
    if let Some(name) = names.iter().find(|name| !found.contains(**name)) {
        bail!("tests/{file}.rs has no test `{name}`, which lab.toml lists; next: cargo course check");
    }

    // The test file becomes a module, so its `crate::` paths must point into that module.
    let mut out = out
        .replace("$crate::", "$\u{1}::")
        .replace("crate::", &format!("crate::{file}::"))
        .replace('\u{1}', "crate");
    out.push_str(&lookup_function(text, &found));
    Ok(out)
}

/// Returns the source of `graded_tests`, which finds one of the `tests` of the file `text` by its name.
fn lookup_function(text: &str, tests: &BTreeSet<&str>) -> String {
    let mut arms = String::new();
    for &name in tests {
        if let Some((condition, reason)) = platform_ignore(text, name) {
            let skip = format!("println!(\"{SKIPPED}{{}}\", {reason}); Ok(())");
            arms += &format!("        \"{name}\" if cfg!({condition}) => Some(|| {{ {skip} }}),\n");
        }
        arms += &format!("        \"{name}\" => Some(|| crate::graded_program::Ended::ended({name}())),\n");
    }
    format!(
        "\npub(crate) fn graded_tests(name: &str) -> Option<fn() -> Result<(), String>> {{\n    match name {{\n{arms}        \
         _ => None,\n    }}\n}}\n"
    )
}

/// Returns the crate root of the grading binary, which has one module per test file.
pub fn program(files: &BTreeSet<&str>) -> String {
    let modules: String =
        files.iter().map(|file| format!("#[path = \"{file}.rs\"]\nmod {file};\n")).collect();
    let lookups: String =
        files.iter().map(|file| format!("        .or_else(|| {file}::graded_tests(&name))\n")).collect();
    modules + &MAIN.replace("        // files\n", &lookups)
}

/// Returns the `#[tokio::main]` equivalent of a `#[tokio::test]` attribute, which works only with Rust's own
/// harness.
fn tokio_main_attribute(arguments: &str) -> String {
    let options = arguments.trim_start_matches('(').trim_end_matches([')', ']']);
    match options {
        "" => "#[tokio::main(flavor = \"current_thread\")]\n".to_owned(),
        options if options.contains("flavor") => format!("#[tokio::main({options})]\n"),
        options => format!("#[tokio::main(flavor = \"current_thread\", {options})]\n"),
    }
}

/// The source of the harness, which follows the module declarations.
const MAIN: &str = r#"
fn main() {
    let name = std::env::args().nth(1).unwrap_or_default();
    let test = None
        // files
        .unwrap_or_else(|| panic!("no test `{name}`"));
    graded_program::run(name, test)
}

mod graded_program {
    use std::io::{Read, Write};
    use std::os::fd::AsFd;

    /// The return types that a test may have.
    pub trait Ended {
        fn ended(self) -> Result<(), String>;
    }

    impl Ended for () {
        fn ended(self) -> Result<(), String> {
            Ok(())
        }
    }

    impl<E: std::fmt::Debug> Ended for Result<(), E> {
        fn ended(self) -> Result<(), String> {
            self.map_err(|error| format!("{error:?}"))
        }
    }

    pub fn run(name: String, test: fn() -> Result<(), String>) {
        // Bypass the stdin buffer and drain the pipe, so that student code cannot read the secret.
        let mut secret = String::new();
        let input = std::io::stdin().as_fd().try_clone_to_owned().expect("stdin is open");
        std::fs::File::from(input).read_to_string(&mut secret).expect("the secret is UTF-8");
        let ended = std::thread::Builder::new().name(name).spawn(test).expect("cannot spawn the test thread").join();
        match ended {
            Ok(Ok(())) => {
                let mut out = std::io::stdout().lock();
                let _ = write!(out, "\n{secret}\n");
                let _ = out.flush();
                std::process::exit(0)
            }
            Ok(Err(error)) => {
                eprintln!("Error: {error}");
                std::process::exit(101)
            }
            Err(_) => std::process::exit(101),
        }
    }
}
"#;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_become_functions_on_the_same_lines() {
        let text = "//! Part A.\n\n#[test]\nfn part_a_x() {\n    assert!(true);\n}\n\n#[test]\n#[allow(dead_code)]\nfn part_a_y() -> Result<(), u8> {\n    crate::z()\n}\n";
        let out = module(text, "part_a", &BTreeSet::from(["part_a_x", "part_a_y"])).unwrap();
        assert_eq!(out.lines().position(|line| line == "fn part_a_x() {"), Some(3));
        assert!(!out.contains("#[test]"), "{out}");
        assert!(
            out.contains("\"part_a_x\" => Some(|| crate::graded_program::Ended::ended(part_a_x())),"),
            "{out}"
        );
        assert!(out.contains("\"part_a_y\" =>"), "{out}");
        assert!(out.contains("    crate::part_a::z()\n"), "{out}");
    }

    #[test]
    fn async_tests_keep_their_runtime_flavor() {
        let text =
            "#[tokio::test]\nasync fn a() {}\n#[tokio::test(flavor = \"multi_thread\")]\nasync fn b() {}\n";
        let out = module(text, "part_a", &BTreeSet::from(["a", "b"])).unwrap();
        assert!(out.starts_with("#[tokio::main(flavor = \"current_thread\")]\nasync fn a() {}\n"), "{out}");
        assert!(out.contains("#[tokio::main(flavor = \"multi_thread\")]\nasync fn b() {}\n"), "{out}");
    }

    #[test]
    fn missing_and_ignored_tests_are_errors() {
        let error = module("#[test]\nfn a() {}\n", "part_a", &BTreeSet::from(["b"])).unwrap_err().to_string();
        assert!(error.contains("tests/part_a.rs has no test `b`"), "{error}");
        let ignored = "#[test]\n#[ignore]\nfn a() {}\n#[test]\nfn b() {}\n";
        let error = module(ignored, "part_a", &BTreeSet::from(["a"])).unwrap_err().to_string();
        assert!(error.contains("`#[ignore]`"), "{error}");
        assert!(!module(ignored, "part_a", &BTreeSet::from(["b"])).unwrap().contains("#[ignore]"));
    }
}
