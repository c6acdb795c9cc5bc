//! Runs libzmq peers as Python processes, using pyzmq from a virtual environment under `target/`.

use simnet::test_kit::Program;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

/// The pip requirement for pyzmq, whose wheel bundles libzmq 4.3.5.
const PYZMQ: &str = "pyzmq==27.1.0";

/// Returns the interpreter that has pyzmq. The first call installs it, and concurrent calls wait.
pub fn python() -> PathBuf {
    static PYTHON: OnceLock<PathBuf> = OnceLock::new();
    PYTHON.get_or_init(install).clone()
}

fn install() -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pyzmq-27.1.0");
    // Several test programs share this environment, and may run at the same time.
    let lock = std::fs::File::create(dir.with_file_name("pyzmq.lock")).expect("create the lock file");
    lock.lock().expect("lock the file");
    let python = dir.join("bin/python3");
    let is_installed = || {
        let import = Command::new(&python).args(["-c", "import zmq"]).stderr(Stdio::null()).status();
        import.is_ok_and(|status| status.success())
    };
    if !is_installed() {
        let run = |program: &Path, arguments: &[&str]| {
            let done = Command::new(program).args(arguments).output();
            let done = done.unwrap_or_else(|error| panic!("could not run {}: {error}", program.display()));
            let stderr = String::from_utf8_lossy(&done.stderr);
            assert!(
                done.status.success(),
                "{} {arguments:?} failed; this test needs python3-venv and access to PyPI:\n{stderr}",
                program.display()
            );
        };
        run(Path::new("python3"), &["-m", "venv", &dir.to_string_lossy()]);
        run(&python, &["-m", "pip", "install", "--quiet", "--disable-pip-version-check", PYZMQ]);
    }
    python
}

/// A libzmq socket in a `peer.py` process. The process is killed on drop.
pub struct Peer {
    program: Program,
    /// The endpoint that the socket is bound or connected to.
    pub endpoint: String,
}

impl Peer {
    /// Starts a socket of type `kind`. `mode` is `bind` or `connect`, and `options` holds the options of
    /// `peer.py`.
    pub fn start(
        python: &Path,
        kind: &str,
        mode: &str,
        endpoint: &str,
        rounds: usize,
        options: &[&str],
    ) -> Self {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/zmq_interop/peer.py");
        let mut command = Command::new(python);
        command.args([script, kind, mode, endpoint, &rounds.to_string()]).args(options);
        let mut peer = Peer { program: Program::start(&mut command), endpoint: String::new() };
        peer.endpoint =
            peer.read_line().strip_prefix("at ").expect("the first line contains the endpoint").to_string();
        peer
    }

    /// Returns the next line of output. Panics on a timeout, or if the peer has written to stderr.
    pub fn read_line(&self) -> String {
        let line = self.program.stdout.next_line();
        assert_eq!(self.program.log(), "", "the libzmq peer reported an error");
        line
    }

    /// Returns the next line of output if one is available, without blocking.
    pub fn try_read_line(&self) -> Option<String> {
        self.program.stdout.next_within(Duration::ZERO).ok()
    }

    /// Writes a line to the peer's stdin.
    pub fn write_line(&mut self, line: &str) {
        self.program.write_line(line);
    }

    /// Asserts that the peer reports that all messages were correct.
    pub fn expect_ok(&self) {
        assert_eq!(self.read_line(), "ok");
    }
}
