//! What this repository's tests of real processes share. It is not part of simnet's stable interface.
//!
//! | A test needs | It uses |
//! |---|---|
//! | a child process and its output | [`Program`], or [`ChildGuard`](crate::ChildGuard) if it reads no output |
//! | ports for a server | [`reserve_ports`], or [`reserve_ip`] if the ports are fixed |
//! | a program of another package | [`cargo_build`] |
//! | Linux namespaces | [`unshare`] |
//! | a limit for a wait | [`TIMEOUT`], which [`Program`], [`wait_for`] and [`run_locally`] apply |
//! | a wait that ends when a program crashes | those, [`accept`] and [`output`], or [`fail_after_crash`] in a loop of its own |
//! | sockets of its own | [`explain_lack_of_descriptors`], or [`allow_many_open_files`] for a whole cluster |
//! | many seeds, or a large input | [`size`] |

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "real processes run in real time")]

mod crashes;
mod descriptors;
mod ports;
mod program;

pub use crashes::{fail_after_crash, watch_log};
pub use descriptors::{allow_many_open_files, explain_lack_of_descriptors};
pub use ports::{reserve_ip, reserve_ports};
pub use program::{Lines, Program, signal};

pub(crate) use program::ignore_terminal_settings;

use program::Transcript;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The limit of every wait for something that must happen. It only keeps a broken program from hanging its
/// test, so it is far longer than any step takes on a busy machine.
pub const TIMEOUT: Duration = Duration::from_mins(2);

/// How long [`wait_for`] sleeps between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns `full` if the variable `SIMNET_FULL_SIZE` is set, as in `.ci/deep`, and otherwise `small`. An ungraded test uses
/// this if its full size takes more than about 2 CPU-seconds.
pub fn size<T>(small: T, full: T) -> T {
    if std::env::var_os("SIMNET_FULL_SIZE").is_some() { full } else { small }
}

/// Calls `check` until it returns a value. `what` completes the sentence "the test waits until …".
///
/// # Panics
/// Panics if `check` has returned no value after [`TIMEOUT`], or [after a crash](fail_after_crash).
#[track_caller]
pub fn wait_for<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    poll(what, None, check)
}

/// Like [`wait_for`], but ignores a crash of the `awaited` program.
#[track_caller]
fn poll<T>(what: &str, awaited: Option<&Arc<Transcript>>, mut check: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = check() {
            return value;
        }
        crashes::fail_after_crash_beside(awaited);
        assert!(start.elapsed() < TIMEOUT, "timed out after {TIMEOUT:?} of waiting until {what}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Like [`TcpListener::accept`], but waits as [`wait_for`] does.
#[track_caller]
pub fn accept(listener: &TcpListener) -> TcpStream {
    listener.set_nonblocking(true).expect("the listener should be open");
    let (stream, _) = wait_for("a client connects", || listener.accept().ok());
    listener.set_nonblocking(false).expect("the listener should be open");
    // On macOS, the connection inherits the listener's mode.
    stream.set_nonblocking(false).expect("the connection should be open");
    stream
}

/// Like [`Command::output`] for a command without input, but waits as [`wait_for`] does.
#[track_caller]
pub fn output(command: &mut Command) -> Output {
    let mut program = Program::start_with(command, Stdio::null(), Stdio::piped());
    let stdout: String = program.stdout.rest().into_iter().map(|line| line + "\n").collect();
    program.stderr.rest();
    program.wait_for_exit();
    let status = program.child.wait().expect("the child should have a status");
    Output { status, stdout: stdout.into(), stderr: program.log().into() }
}

/// Executes a lab's `run` command with `--on local`. `experiment` is the text of a TOML experiment, which may
/// be empty. Its time limit is replaced with [`TIMEOUT`], because a busy machine can exceed the default.
///
/// # Panics
/// Panics if `experiment` is not TOML, or if the program cannot be started.
#[track_caller]
pub fn run_locally(run: &mut Command, experiment: &str) -> Output {
    let mut keys: toml::Table = experiment.parse().expect("the experiment should be TOML");
    keys.insert("limit".to_string(), format!("{}s", TIMEOUT.as_secs()).into());
    let file = tempfile::NamedTempFile::with_suffix(".toml").expect("a temporary file should be created");
    std::fs::write(&file, keys.to_string()).expect("the temporary file should be writable");

    run.args(["--on", "local", "--experiment"]).arg(file.path());
    run.output().unwrap_or_else(|error| panic!("could not start {run:?}: {error}"))
}

/// Returns the command `unshare`, whose program will be root. Root itself gets no user namespace, in which it would lose
/// access to the files of other users, such as a checkout in a private home directory.
pub fn unshare() -> Command {
    let mut command = Command::new("unshare");
    #[cfg(unix)]
    if !rustix::process::geteuid().is_root() {
        command.arg("--map-root-user");
    }
    command
}

/// Runs `cargo build` with `arguments`, such as `["-p", "lab-raft"]`, and returns the path of the program.
/// Later calls with the same arguments return that path without starting Cargo.
///
/// # Panics
/// Panics if the build fails, or if the arguments do not select exactly one program.
#[track_caller]
pub fn cargo_build(arguments: &[&str]) -> PathBuf {
    static BUILT: Mutex<BTreeMap<String, PathBuf>> = Mutex::new(BTreeMap::new());
    let mut built = BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    let key = arguments.join(" ");
    if let Some(program) = built.get(&key) {
        return program.clone();
    }

    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
    cargo.args(["build", "--quiet", "--message-format=json-render-diagnostics"]).args(arguments);
    let output = cargo.stderr(Stdio::inherit()).output().expect("Cargo should start");
    assert!(output.status.success(), "`cargo build {key}` failed");

    let messages = String::from_utf8_lossy(&output.stdout);
    let messages = messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let programs: Vec<PathBuf> =
        messages.filter_map(|message| message["executable"].as_str().map(PathBuf::from)).collect();
    let [program] = &programs[..] else {
        panic!("`cargo build {key}` should build one program, but built {programs:?}");
    };
    built.insert(key, program.clone());
    program.clone()
}
