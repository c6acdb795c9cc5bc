//! Runs `peer.py` as a child process and exchanges lines with it.

use crate::tools::{lab, run, venv};
use simnet::test_kit::Program;
use std::path::Path;
use std::process::Command;

/// A running `peer.py`. It is killed on drop.
pub struct Python(Program);

impl Python {
    /// Generates Python code for the schema in `dir`, then starts `peer.py` with `arguments`.
    pub fn start(dir: &Path, arguments: &[&str]) -> Self {
        let mut flatc = Command::new(venv().join("bin/flatc"));
        run(flatc.arg("--python").arg("-o").arg(dir).arg(lab().join("schema/topic.fbs")));
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/flatbuf_interop/peer.py");
        let mut python = Command::new(venv().join("bin/python3"));
        Python(Program::start(python.arg(script).args(arguments).env("PYTHONPATH", dir)))
    }

    /// Returns the next line of output. Panics on a timeout, or if the script has written to stderr.
    pub fn read_line(&self) -> String {
        let line = self.0.stdout.next_line();
        assert_eq!(self.0.log(), "", "Python reported an error");
        line
    }

    /// Writes a line to the script's stdin.
    pub fn write_line(&mut self, line: &str) {
        self.0.write_line(line);
    }
}
