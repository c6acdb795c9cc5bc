//! Runs the DHT nodes of a PyPI package in a child process, and controls them with one JSON request per line.

use serde_json::Value;
use simnet::test_kit::Program;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

/// A Python process that runs DHT nodes. It is killed on drop.
pub struct Python(Program);

impl Python {
    /// Installs `package` (such as `kademlia==2.2.3`) and starts `script`, a path relative to `interop/tests`.
    /// Also returns the list of nodes that the script prints as `ready` in its first line.
    pub fn start(package: &str, script: &str, arguments: &[String]) -> (Self, Value) {
        let mut command = Command::new(venv(package).join("bin/python3"));
        command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(script)).args(arguments);
        let python = Python(Program::start(&mut command));
        let ready = python.read_response()["ready"].take();
        assert!(ready.is_array(), "the first line must list the nodes that are ready");
        (python, ready)
    }

    fn read_response(&self) -> Value {
        let line = self.0.stdout.next_line();
        serde_json::from_str(&line).expect("the response is JSON")
    }

    /// Sends a request and returns the response.
    pub fn ask(&mut self, request: Value) -> Value {
        self.0.write_line(&request.to_string());
        self.read_response()
    }
}

/// Returns the virtual environment with `package`. The first call creates it, and concurrent calls wait.
fn venv(package: &str) -> PathBuf {
    static INSTALL_LOCK: Mutex<()> = Mutex::new(());
    let _guard = INSTALL_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(package.replace("==", "-"));
    let done = dir.join("installed");
    if !done.exists() {
        run(Command::new("python3").args(["-m", "venv"]).arg(&dir));
        let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", package];
        run(Command::new(dir.join("bin/python3")).args(pip));
        std::fs::write(done, "").expect("write the installation marker");
    }
    dir
}

fn run(command: &mut Command) {
    let status = command.stdin(Stdio::null()).status();
    assert!(status.as_ref().is_ok_and(|status| status.success()), "{command:?}: {status:?}");
}
