//! Runs the nodes of a local cluster as child processes of this program. Provided code.

use anyhow::Context;
use serde::de::DeserializeOwned;
use serde_json::Value;
use simnet::local::todo::{self, Todo};
use simnet::text::quoted;
use std::ffi::OsString;
use std::io;
use std::process::{ExitStatus, Stdio};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::mpsc;

/// The environment variable that is set for the children of a [`Supervisor`].
const SUPERVISED: &str = "RAFT_SUPERVISED";

/// Makes this process exit when the [`Supervisor`] that has started it is gone. Does nothing in other processes.
///
/// A supervisor that is killed cannot stop its children, but the operating system closes their standard input.
///
/// # Errors
/// Fails if a thread cannot be started.
#[allow(clippy::disallowed_methods, reason = "a read of standard input blocks its thread")]
pub fn exit_with_supervisor() -> io::Result<()> {
    if std::env::var_os(SUPERVISED).is_some() {
        todo::report_to_parent();
        std::thread::Builder::new().name("supervisor".to_string()).spawn(|| {
            // An error also means that the pipe is closed.
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            std::process::exit(0);
        })?;
    }
    Ok(())
}

/// The child processes of a cluster. Dropping the supervisor kills them, and a child that has called
/// [`exit_with_supervisor`] also exits if the supervisor's process is killed.
#[derive(Debug)]
pub struct Supervisor {
    children: Vec<Supervised>,
    lines: mpsc::Receiver<Line>,
    sender: mpsc::Sender<Line>,
}

/// A child process, with what is needed to restart it.
#[derive(Debug)]
struct Supervised {
    name: String,
    arguments: Vec<OsString>,
    process: Child,
}

impl Supervised {
    /// Returns whether the supervisor has yet to collect the child's exit status.
    fn is_running(&self) -> bool {
        self.process.id().is_some()
    }
}

/// A line of a child's standard output.
#[derive(Debug)]
struct Line {
    /// The child's index.
    child: usize,
    /// `None` at the end of the output, when the child exits.
    text: Option<String>,
}

/// An event of a child whose process has outputs of the type `O`.
#[derive(Debug)]
#[non_exhaustive]
pub enum ChildEvent<O> {
    /// The child has reported this output.
    Output(O),
    /// The child has exited.
    Exited {
        /// The child's exit status.
        status: ExitStatus,
        /// The arguments that restart the child, quoted for a shell.
        arguments: String,
    },
}

impl Default for Supervisor {
    fn default() -> Self {
        let (sender, lines) = mpsc::channel(1);
        Supervisor { children: Vec::new(), lines, sender }
    }
}

impl Supervisor {
    /// Starts this program with `arguments` as the node `name`, and returns the process id.
    ///
    /// # Errors
    /// Fails if the process cannot be started.
    pub fn start(&mut self, name: &str, arguments: Vec<OsString>) -> anyhow::Result<u32> {
        let program = std::env::current_exe().context("cannot find the path of this executable")?;
        let mut command = Command::new(program);
        command.args(&arguments).env(SUPERVISED, "1");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().with_context(|| format!("cannot start {name}"))?;

        let mut lines = BufReader::new(child.stdout.take().context("stdout is not piped")?).lines();
        let index = self.children.len();
        let sender = self.sender.clone();
        let id = child.id().unwrap_or(0);
        tokio::spawn(async move {
            // Sending fails only after the supervisor has been dropped.
            while let Ok(Some(line)) = lines.next_line().await {
                let _ = sender.send(Line { child: index, text: Some(line) }).await;
            }
            let _ = sender.send(Line { child: index, text: None }).await;
        });
        self.children.push(Supervised { name: name.to_string(), arguments, process: child });
        Ok(id)
    }

    /// Waits for the next event, and returns it with the child's name. Returns `None` once all children have
    /// exited. Outputs that are not of the type `O` are skipped.
    ///
    /// # Errors
    /// Fails if a child has reached a `todo!`, or if its exit status cannot be read.
    pub async fn next<O: DeserializeOwned>(&mut self) -> anyhow::Result<Option<(String, ChildEvent<O>)>> {
        while self.children.iter().any(Supervised::is_running)
            && let Some(Line { child, text }) = self.lines.recv().await
        {
            let Supervised { name, arguments, process } = &mut self.children[child];
            let Some(line) = text else {
                let arguments = arguments.iter().map(quoted).collect::<Vec<_>>().join(" ");
                let status = process.wait().await?;
                return Ok(Some((name.clone(), ChildEvent::Exited { status, arguments })));
            };
            if let Some(todo) = Todo::from_child(&line) {
                return Err(todo.into());
            }
            let report: Value = serde_json::from_str(&line).unwrap_or_default();
            if let Ok(output) = O::deserialize(&report["output"]) {
                return Ok(Some((name.clone(), ChildEvent::Output(output))));
            }
        }
        Ok(None)
    }

    /// Kills the running children, and waits until they have exited.
    ///
    /// # Errors
    /// Fails if a child cannot be killed.
    pub async fn stop(mut self) -> anyhow::Result<()> {
        for child in &mut self.children {
            if child.is_running() {
                child.process.kill().await?;
            }
        }
        Ok(())
    }
}
