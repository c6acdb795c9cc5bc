//! The **agent**: the first process of a pod. It keeps the pod alive while its node is down, kills the node on
//! request, and exports the traces, because the image has no shell, `kill` or `tar`.

use crate::local::process::node::unix_us;
use serde::{Deserialize, Serialize};
use simnet_core::trace::line;
use std::fs::{self, File};
use std::io::{self, BufRead, Error, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// The hidden command of a lab's program that runs the agent.
pub(crate) const COMMAND: &str = "pod";
/// The agent's error once its session has closed.
pub(super) const DISCONNECTED: &str = "the driver has disconnected";
/// How long the agent waits for its first request. A driver that has died before it could connect sends none.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_mins(1);
/// The last line of an export, which shows that nothing was cut off.
const END_OF_EXPORT: &str = "end\n";

/// The arguments of [`COMMAND`].
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Instead of running the agent, write the files of this directory to stdout
    #[arg(long, value_name = "DIR")]
    export: Option<PathBuf>,
}

/// A line that the driver sends.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    Status,
    /// Kill all other processes of the pod.
    Kill,
}

/// The reply to every request.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Status {
    /// The time on the pod's clock, in microseconds since the Unix epoch.
    pub unix_us: u64,
    /// The checksum of the program's sources, which `docker/compile` has stored beside the program.
    pub sources: Option<String>,
}

/// Runs [`COMMAND`]. The agent always ends with an error, so that its Job fails and ends the other pods.
pub(crate) fn run(arguments: &Arguments) -> io::Result<()> {
    if let Some(directory) = &arguments.export {
        return export(directory, &mut io::stdout().lock());
    }
    // Anywhere else, a request to kill would hit all of the user's processes.
    if std::process::id() != 1 {
        return Err(Error::other("this command runs only as the first process of a container"));
    }

    let sources = fs::read_to_string(std::env::current_exe()?.with_extension("sources")).ok();
    let sources = sources.map(|checksum| checksum.trim().to_string());
    let (sender, requests) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        for request in io::stdin().lock().lines().map_while(Result::ok) {
            let _ = sender.send(request);
        }
    })?;

    let first =
        requests.recv_timeout(FIRST_REQUEST_TIMEOUT).map_err(|_| Error::other("no driver has connected"))?;
    for request in [first].into_iter().chain(requests) {
        if let Request::Kill = serde_json::from_str(&request)? {
            kill_other_processes()?;
        }
        let status = Status { unix_us: unix_us(), sources: sources.clone() };
        io::stdout().write_all(line(&status).as_bytes())?;
    }
    Err(Error::other(DISCONNECTED))
}

/// Kills every process of the container except this one, and returns once all are dead.
fn kill_other_processes() -> io::Result<()> {
    loop {
        let mut has_found_one = false;
        for entry in fs::read_dir("/proc")? {
            let entry = entry?;
            let Ok(process @ 2..) = entry.file_name().to_string_lossy().parse() else { continue };
            // A dead process has no command line.
            if fs::read(entry.path().join("cmdline")).is_ok_and(|command_line| !command_line.is_empty()) {
                has_found_one |= crate::local::run::world::kill(process).is_ok();
            }
        }
        if !has_found_one {
            return Ok(());
        }
        thread::yield_now();
    }
}

/// Writes each file of `directory` as a line with its length and name, followed by its bytes.
fn export(directory: &Path, out: &mut impl Write) -> io::Result<()> {
    // A node that has never started has no directory.
    if directory.exists() {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let length = entry.metadata()?.len();
            writeln!(out, "{length} {}", entry.file_name().to_string_lossy())?;
            io::copy(&mut File::open(entry.path())?.take(length), out)?;
        }
    }
    out.write_all(END_OF_EXPORT.as_bytes())?;
    out.flush()
}

/// Stores the files of an export in `directory`.
pub(super) fn import(mut exported: &[u8], directory: &Path) -> io::Result<()> {
    let damaged =
        || Error::new(ErrorKind::InvalidData, "a pod's files have arrived incomplete; next: run again");
    fs::create_dir_all(directory)?;
    loop {
        let mut header = String::new();
        exported.read_line(&mut header)?;
        if header == END_OF_EXPORT {
            return Ok(());
        }

        let (length, name) = header.trim_end().split_once(' ').ok_or_else(damaged)?;
        let length = length.parse().map_err(|_| damaged())?;
        let (contents, rest) = exported.split_at_checked(length).ok_or_else(damaged)?;
        // Only the last component is used, so that no file is written outside of `directory`.
        let name = Path::new(name).file_name().ok_or_else(damaged)?;
        fs::write(directory.join(name), contents)?;
        exported = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_survive_an_export_and_every_truncation_is_detected() {
        let from = tempfile::tempdir().unwrap();
        let files: [(&str, &[u8]); 3] =
            [("a1.5.jsonl", b"{}\nend\n{\"cut"), ("a1.9.jsonl", b""), ("a b", b"\xff")];
        for (name, contents) in files {
            fs::write(from.path().join(name), contents).unwrap();
        }
        let mut exported = Vec::new();
        export(from.path(), &mut exported).unwrap();

        let to = tempfile::tempdir().unwrap();
        import(&exported, to.path()).unwrap();
        for (name, contents) in files {
            assert_eq!(fs::read(to.path().join(name)).unwrap(), contents, "{name}");
        }
        for length in 0..exported.len() {
            assert!(import(&exported[..length], to.path()).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn a_node_without_traces_exports_nothing() {
        let mut exported = Vec::new();
        export(&tempfile::tempdir().unwrap().path().join("missing"), &mut exported).unwrap();
        assert_eq!(exported, END_OF_EXPORT.as_bytes());
    }
}
