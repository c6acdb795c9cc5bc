//! Runs a workload on madsim, in a child process. The benchmark of async programs also uses this file.
//!
//! madsim simulates only if it and its dependencies are compiled with `--cfg madsim`, and it then replaces
//! the clock and the random source of the whole process. `benchmarks/madsim-bench` is therefore a separate
//! workspace, which this module builds with that flag in `target/madsim`.

use crate::Measured;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The build timeout, which allows for downloading and compiling all dependencies.
const BUILD_TIMEOUT: Duration = Duration::from_mins(10);
const RUN_TIMEOUT: Duration = Duration::from_mins(1);

/// A built `madsim-bench`.
pub struct Madsim {
    target: PathBuf,
}

impl Madsim {
    /// Builds `madsim-bench`, or returns the first line of the error.
    pub fn build() -> Result<Self, String> {
        let target = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).with_file_name("madsim");
        fs::create_dir_all(&target).map_err(|error| format!("cannot make {}: {error}", target.display()))?;
        let madsim = Madsim { target };
        eprintln!("building madsim-bench in {}", madsim.target.display());
        madsim.cargo(&["build"], &[], BUILD_TIMEOUT)?;
        Ok(madsim)
    }

    /// Runs the workload that `arguments` describe.
    pub fn run(&self, arguments: &[String]) -> Result<Measured, String> {
        let line = self.cargo(&["run", "--quiet"], arguments, RUN_TIMEOUT)?;
        parse(&line)
            .ok_or_else(|| format!("madsim-bench printed {line:?}; expected delivered=N nanoseconds=N"))
    }

    /// Runs a Cargo command, and returns its output or the first line of its error.
    fn cargo(&self, command: &[&str], arguments: &[String], within: Duration) -> Result<String, String> {
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        // madsim gets the same compiler flags as the other simulators.
        let flags = std::env::var("RUSTFLAGS").unwrap_or_default() + " --cfg madsim";
        // Write stderr to a file, because an unread pipe would fill up and block the command.
        let error_log = self.target.join("stderr.txt");
        let stderr = File::create(&error_log).map_err(|error| format!("{}: {error}", error_log.display()))?;
        let mut child = Command::new(cargo)
            .args(command)
            .args(["--release", "--locked", "--manifest-path"])
            .arg(crate::MADSIM_BENCH)
            .arg("--target-dir")
            .arg(&self.target)
            .arg("--")
            .args(arguments)
            .env("RUSTFLAGS", flags)
            // This variable would override RUSTFLAGS.
            .env_remove("CARGO_ENCODED_RUSTFLAGS")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(stderr)
            .spawn()
            .map_err(|error| format!("cannot start cargo: {error}"))?;
        let deadline = Instant::now() + within;
        while child.try_wait().map_err(|error| error.to_string())?.is_none() {
            if Instant::now() >= deadline {
                // On Unix, `cargo run` execs the program, so this kills the program too.
                child.kill().and_then(|()| child.wait()).map_err(|error| error.to_string())?;
                return Err(format!("cargo {} took more than {within:?}", command[0]));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        let output = child.wait_with_output().map_err(|error| error.to_string())?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
        }
        let error_log = fs::read_to_string(&error_log).unwrap_or_default();
        let is_error = |line: &&str| line.starts_with("error") || line.contains("panicked at");
        let why = error_log.lines().find(is_error).or_else(|| error_log.lines().next());
        Err(why.map_or_else(|| output.status.to_string(), str::to_owned))
    }
}

fn parse(line: &str) -> Option<Measured> {
    let (delivered, nanoseconds) = line.strip_prefix("delivered=")?.split_once(" nanoseconds=")?;
    Some(Measured {
        delivered: delivered.parse().ok()?,
        elapsed: Duration::from_nanos(nanoseconds.parse().ok()?),
    })
}
