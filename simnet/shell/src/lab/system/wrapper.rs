//! The wrapper of one node. It speaks the control protocol for a program, runs its probes, and kills all its processes
//! when stdin is closed.

use super::group::Group;
use super::protocol::{ESCAPED, IN_BACKGROUND, Report, Spec, send};
use super::{output, pipefail};
use crate::lab::commands::custom_commands::block_on;
use crate::lab::experiment;
use crate::local::process::control::{FromNode, FromWrapper, LeaderChange, ToNode, ToWrapper};
use crate::local::process::node::unix_us;
use crate::local::run::descendants::Descendants;
use crate::local::run::world::{ProcessSignal, signal_group};
use anyhow::{Context, Result, bail};
use serde::Deserialize;
use simnet_core::delay::Micros;
use simnet_core::text::warn;
use std::collections::BTreeMap;
use std::future::pending;
use std::net::SocketAddr;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, ChildStderr};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The time from the start of one probe to the start of the next.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_millis(200);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_PROBE_OUTPUT_BYTES: u64 = 4_096;
/// The default of `ready_within`.
const READY_WITHIN: Micros = Micros(60_000_000);
const TICK_INTERVAL: Duration = Duration::from_millis(200);
/// How long to wait for the end of a killed program's output. A daemon may keep it open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a program may take to exit after SIGTERM.
pub(super) const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The status of a command that SIGPIPE has killed.
const BROKEN_PIPE: i32 = 141;
/// The variables that configure this run, and would mislead a lab's program that runs as a node.
const OWN_VARIABLES: [&str; 4] = [experiment::USERS_FILE, "COURSE_TOOL", "COURSE_STUDY", "SIMNET_MININET"];

#[derive(Deserialize)]
#[serde(untagged)]
enum FromDriver {
    Node(ToNode),
    Wrapper(ToWrapper),
}

/// Runs the wrapper until the run is over, stdin is closed, or the program fails.
pub(super) fn run(spec: &Spec) -> Result<()> {
    block_on(async {
        if let Err(error) = serve(spec).await {
            Report::Fatal(format!("{error:#}")).send();
        }
        Ok(())
    })
}

async fn serve(spec: &Spec) -> Result<()> {
    let mut driver = listen_to_driver();
    let Some(FromDriver::Node(ToNode::Listen(host))) = driver.recv().await else { return Ok(()) };
    let group = Group::new().context("could not start `sh`")?;
    send(&FromWrapper::ProcessGroup(group.id()));
    send(&FromNode::Listening((host.ip(), spec.port).into()));

    // A server gets the addresses before time 0 is known. A client, or a restarted server, gets that time first.
    let mut epoch_us = None;
    let addresses = loop {
        match driver.recv().await {
            Some(FromDriver::Node(ToNode::Epoch(us))) => epoch_us = Some(us),
            Some(FromDriver::Node(ToNode::Addresses(addresses))) => break addresses,
            _ => return Ok(()),
        }
    };
    if let Some(epoch_us) = epoch_us {
        sleep(Duration::from_micros(epoch_us.saturating_sub(unix_us()))).await;
    }

    let shell = Shell::new(spec, host, &addresses);
    let mut command = shell.command(&spec.entry.run, Pipefail::On);
    let mut readers = output::capture(&mut command, &spec.log).context("could not capture the output")?;
    let inherited = output::exit_pipe(&mut readers)?;
    let child = group.spawn(command).context("could not start `bash`")?;
    drop(inherited);
    if let Some(id) = child.id() {
        send(&FromWrapper::Program(id));
    }

    let mut program =
        Program { group, child, readers, terminated: Descendants::default(), has_escaped: false };
    let result = tokio::select! {
        biased;
        request = tick_until_end(&mut driver) => Ok(request),
        Err(error) = program.watch(&shell, epoch_us.is_none()) => Err(error),
    };
    if let Ok(Some(ToWrapper::Terminate)) = result {
        tokio::select! {
            () = program.terminate() => {}
            _ = tick_until_end(&mut driver) => {}
        }
    }
    program.stop().await;
    // After Ctrl-C or an error, there may be no report with this note.
    if program.has_escaped && !matches!(result, Ok(Some(_))) {
        warn(format_args!("warning: {} {ESCAPED}", spec.variables["NODE"]));
    }
    result.map(drop)
}

/// Returns the driver's messages, which end when stdin is closed.
fn listen_to_driver() -> UnboundedReceiver<FromDriver> {
    let (sender, receiver) = unbounded_channel();
    spawn_blocking(move || {
        for message in
            serde_json::Deserializer::from_reader(std::io::stdin().lock()).into_iter().map_while(Result::ok)
        {
            if let FromDriver::Node(ToNode::Epoch(epoch_us)) = message {
                Report::Epoch(epoch_us).send();
            }
            let _ = sender.send(message);
        }
    });
    receiver
}

/// Returns the driver's request to end the program, or `None` when stdin is closed.
async fn tick_until_end(driver: &mut UnboundedReceiver<FromDriver>) -> Option<ToWrapper> {
    loop {
        match timeout(TICK_INTERVAL, driver.recv()).await {
            Ok(None) => return None,
            Ok(Some(FromDriver::Wrapper(request))) => return Some(request),
            _ => Report::Tick.send(),
        }
    }
}

struct Program {
    group: Group,
    child: Child,
    readers: JoinSet<()>,
    /// The processes outside the group that have got SIGTERM.
    terminated: Descendants,
    /// Whether a process has survived the end of the program.
    has_escaped: bool,
}

impl Program {
    /// Probes the program until it exits. Returns only if the run cannot continue.
    async fn watch(&mut self, shell: &Shell<'_>, is_awaited: bool) -> Result<!> {
        let status = tokio::select! {
            status = self.child.wait() => status?,
            Err(error) = shell.run_probes(is_awaited) => return Err(error),
        };
        if is_missing(status) {
            bail!("has a command that is missing or not executable ({status})");
        }
        if !shell.spec.entry.client {
            if status.success() && shell.spec.entry.ends_in_background() {
                bail!(IN_BACKGROUND);
            }
            bail!(
                "exited before the end of the run ({status}), and only a node with `client = true` may exit"
            );
        }

        self.stop().await;
        report_leadership(false);
        Report::Finished { failure: if status.success() { None } else { Some(status.to_string()) } }.send();
        pending().await
    }

    /// Sends SIGTERM to all processes of the program, and waits a bounded time until they have exited.
    async fn terminate(&mut self) {
        Report::Terminating.send();
        self.terminated.signal_new(self.group.id(), self.child.id(), ProcessSignal::Terminate);
        self.group.terminate();
        let exit = async {
            let _ = self.child.wait().await;
            while self.readers.join_next().await.is_some() {}
        };
        if timeout(EXIT_TIMEOUT, exit).await.is_err() {
            Report::Overdue.send();
        }
    }

    /// Kills all processes of the program, and passes on the rest of their output.
    async fn stop(&mut self) {
        // Paused processes can neither fork nor react to the end of the others.
        signal_group(self.group.id(), ProcessSignal::Stop);
        let mut descendants = Descendants::default();
        descendants.pause(self.group.id(), self.child.id());
        descendants.release(ProcessSignal::Kill);
        self.terminated.release(ProcessSignal::Kill);
        self.group.kill();

        let _ = self.child.kill().await;
        while let Ok(Some(_)) = timeout(DRAIN_TIMEOUT, self.readers.join_next()).await {}
        if !self.readers.is_empty() {
            self.readers.detach_all();
            Report::Escaped.send();
            self.has_escaped = true;
        }
    }
}

/// Returns whether bash has exited because it could not execute a command.
fn is_missing(status: ExitStatus) -> bool {
    matches!(status.code(), Some(126 | 127))
}

fn report_leadership(is_leader: bool) {
    send(&LeaderChange { is_leader });
    Report::Leads { at_us: unix_us(), is_leader }.send();
}

/// Runs the scripts of one node. Values reach them only as environment variables, so no value is ever executed.
struct Shell<'a> {
    spec: &'a Spec,
    variables: BTreeMap<String, String>,
}

/// Whether a pipeline fails if any of its commands does, and not only the last.
#[derive(Clone, Copy, PartialEq)]
enum Pipefail {
    On,
    Off,
}

enum Probed {
    Succeeded,
    /// Holds the status and the end of the error output.
    Failed(String),
    TimedOut,
}

impl<'a> Shell<'a> {
    fn new(spec: &'a Spec, host: SocketAddr, addresses: &[Option<SocketAddr>]) -> Self {
        let mut variables = spec.variables.clone();
        // With `topology.multicast`, `host` is the group on which the nodes of a lab would listen.
        let own = addresses[spec.node.index()].unwrap_or(host);
        variables.insert("IP".to_string(), own.ip().to_string());
        variables.insert("PORT".to_string(), spec.port.to_string());
        for (name, nodes) in &spec.groups {
            let of_group = nodes.iter().filter_map(|node| addresses[node.index()]);
            let of_group: Vec<String> = of_group.map(|address| address.to_string()).collect();
            variables.insert(format!("AT_{name}"), of_group.join(" "));
        }
        Shell { spec, variables }
    }

    fn command(&self, script: &str, pipefail: Pipefail) -> Command {
        let option = if pipefail == Pipefail::On { "-o" } else { "+o" };
        let mut command = Command::new("bash");
        command.args(["-eu", option, "pipefail", "-c", script]).current_dir(&self.spec.directory);
        command.stdin(Stdio::null()).envs(&self.variables).env("TERM", "dumb").env("NO_COLOR", "1");
        // A missing command or variable is recognized by bash's English message.
        command.env("LANGUAGE", "C");
        for variable in OWN_VARIABLES {
            command.env_remove(variable);
        }
        command
    }

    /// Reports when the program is ready, if it `is_awaited`, and then each change of its leadership.
    async fn run_probes(&self, is_awaited: bool) -> Result<!> {
        let mut is_leader = false;
        if is_awaited {
            self.await_ready().await?;
            // A fault may hit the leader right at the start.
            self.update_leadership(&mut is_leader).await?;
            send(&FromWrapper::Ready);
        }
        loop {
            let next = Instant::now() + PROBE_INTERVAL;
            self.update_leadership(&mut is_leader).await?;
            sleep_until(next).await;
        }
    }

    async fn await_ready(&self) -> Result<()> {
        let Some(script) = &self.spec.entry.ready else { return Ok(()) };
        let within = self.spec.entry.ready_within.unwrap_or(READY_WITHIN);
        let started = Instant::now();
        loop {
            let last_result = match self.probe("ready", script).await? {
                Probed::Succeeded => return Ok(()),
                Probed::Failed(why) => why,
                Probed::TimedOut => format!("no result within {PROBE_TIMEOUT:?}"),
            };
            if started.elapsed() >= within.into() {
                bail!("was not ready within {within}; its probe `ready` ended with {last_result}");
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    async fn update_leadership(&self, is_leader: &mut bool) -> Result<()> {
        let Some(script) = &self.spec.entry.leader else { return Ok(()) };
        let leads_now = match self.probe("leader", script).await? {
            Probed::Succeeded => true,
            Probed::Failed(_) => false,
            // A paused leader does not reply, and may still have its role.
            Probed::TimedOut => *is_leader,
        };
        if std::mem::replace(is_leader, leads_now) != leads_now {
            report_leadership(leads_now);
        }
        Ok(())
    }

    /// Runs the `script` of the probe `key` once.
    async fn probe(&self, key: &str, script: &str) -> Result<Probed> {
        self.probe_with(key, &pipefail::with_drained_pipes(script), Pipefail::On).await
    }

    async fn probe_with(&self, key: &str, script: &str, pipefail: Pipefail) -> Result<Probed> {
        let group = Group::new()?;
        let mut command = self.command(script, pipefail);
        command.stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = group.spawn(command)?;
        let stderr = tokio::spawn(first_bytes(child.stderr.take().expect("it is piped")));
        let Ok(status) = timeout(PROBE_TIMEOUT, child.wait()).await else { return Ok(Probed::TimedOut) };
        let status = status?;
        if status.success() {
            return Ok(Probed::Succeeded);
        }

        group.kill();
        if status.code() == Some(BROKEN_PIPE) && pipefail == Pipefail::On {
            // Another reader, such as `sed 1q`, has closed its pipe early, which says nothing about the node.
            return Box::pin(self.probe_with(key, script, Pipefail::Off)).await;
        }
        let printed = timeout(DRAIN_TIMEOUT, stderr).await.unwrap_or(Ok(Vec::new()))?;
        let why = match output::tail(&printed).pop() {
            Some(line) => format!("{status} ({line})"),
            None => status.to_string(),
        };
        // In a pipeline, the status is that of a later command.
        if is_missing(status) || why.contains(": command not found") || why.contains(": unbound variable") {
            bail!("cannot run its probe `{key}`, which ended with {why}");
        }
        Ok(Probed::Failed(why))
    }
}

/// Returns the beginning of a probe's error output, and discards the rest.
async fn first_bytes(mut stderr: ChildStderr) -> Vec<u8> {
    let mut printed = Vec::new();
    let _ = (&mut stderr).take(MAX_PROBE_OUTPUT_BYTES).read_to_end(&mut printed).await;
    let _ = tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await;
    printed
}
