//! Runs one job with a process for each node. Provided code.
//!
//! `run --on local` also does that, but it records every message for a replay, which suits only small inputs.

use super::executions::Executions;
use super::input::Split;
use super::node::{self, Assignment};
use super::progress::{MAX_EXECUTIONS_PER_TASK, Progress};
use super::{Arguments, Ending};
use crate::{Output, Roles, Task};
use anyhow::{Context, Result};
use serde::Deserialize;
use serde_json::json;
use simnet::lab::{Setup, TestCase, block_on, fresh_seed};
use simnet::local::child::Signals;
use simnet::local::fault_injector::WireFaults;
use simnet::local::launch::{Launch, NodeEvent};
use simnet::local::node::{Options, unix_us};
use simnet::local::run_folder::RunFolder;
use simnet::local::todo;
use simnet::text::{plural, warn};
use simnet::trace::Name;
use simnet::{Delay, NodeId, Trial};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;

const LAB: &str = "17-mapreduce";
/// There is one reduce task for this much input, so that no execution blocks its worker's heartbeats for
/// long.
const BYTES_PER_REDUCE: usize = 4_000_000;
/// The time without any output of any node after which the job is abandoned.
const STALL_TIMEOUT: Duration = Duration::from_mins(1);

/// Runs this program's job on `splits`. No process or temporary file outlives the call.
pub(super) fn run(splits: Vec<Split>, arguments: &Arguments) -> Result<Ending> {
    exit_if_unimplemented();
    block_on(async {
        let mut signals = Signals::listen().context("could not install signal handlers")?;
        let folder = RunFolder::make(LAB).context("could not create a temporary directory")?;
        node::write_splits(&splits, folder.path())?;
        let maps = splits.len();
        let bytes: usize = splits.iter().map(|split| split.text.len()).sum();
        let reduces = bytes.div_ceil(BYTES_PER_REDUCE).max(arguments.workers as usize);
        warn(format_args!(
            "{} in {}, {}",
            plural(bytes, "byte"),
            plural(maps, "split"),
            plural(reduces, "partition")
        ));
        drop(splits);

        let roles = json!({
            "workers": arguments.workers, "maps": maps, "reduces": reduces,
            "replicas": 0, "map_time": "0ms", "reduce_time": "0ms", "tagged": false,
            "tick": "100ms", "timeout": "3s", "block_bytes": 250_000,
        });
        let mut cluster = Cluster::start(&serde_json::from_value(roles)?, folder.path()).await?;
        let ending = tokio::select! {
            () = signals.arrive() => Ok(Ending::Interrupted),
            ending = cluster.watch(Progress::new(maps, reduces), arguments.kill) => ending,
        };
        for line in cluster.executions.explain_repetitions() {
            warn(line);
        }
        cluster.stop().await?;
        ending
    })
}

/// Simulates a small job, so that a `todo!` is reported once, before any process has started.
fn exit_if_unimplemented() {
    let case = TestCase::fault_free(Roles::default());
    let mut sim = case.begin(&Trial::new(0, false));
    case.run(&mut sim);
    if let Some(violation) = sim.violation() {
        todo::exit_if_todo(violation);
    }
}

/// The processes of a job.
struct Cluster {
    launch: Launch,
    names: Vec<Name>,
    /// The workers that are still running.
    workers: BTreeSet<NodeId>,
    executions: Executions,
}

impl Cluster {
    /// Starts the nodes on the loopback interface, with their data under `directory`.
    async fn start(roles: &Roles, directory: &Path) -> Result<Self> {
        let names: Vec<Name> = roles.cluster().names().cloned().collect();
        let run = unix_us();
        let mut commands = Vec::new();
        for (id, name) in (0..).zip(&names) {
            let options = Options {
                lab: LAB.to_owned(),
                run_text: roles.to_string(),
                run,
                transport: Roles::TRANSPORT,
                wire: WireFaults::NONE,
                seed: fresh_seed(),
                names: names.clone(),
                me: NodeId(id),
                epoch_us: run,
                data: Some(directory.join(&**name)),
                traces: None,
                delay: Delay::NONE,
                halt_after: None,
                watched_message: None,
            };
            commands.push(
                Assignment { directory: directory.to_owned(), roles: roles.clone(), options }.command()?,
            );
        }
        let launch = Launch::start(commands).await.context("could not start the cluster")?;
        launch.set_names(names.clone());

        let workers = BTreeSet::from_iter(roles.bounds().may_crash);
        let mut processes = Vec::new();
        for worker in &workers {
            if let Some(process) = launch.process_id(*worker) {
                processes.push(format!("{} is process {process}", names[worker.index()]));
            }
        }
        warn(processes.join(", "));
        Ok(Cluster { launch, names, workers, executions: Executions::default() })
    }

    /// Follows the job until it ends. With `should_kill`, kills the worker that completes half of the map
    /// phase.
    async fn watch(&mut self, mut progress: Progress, mut should_kill: bool) -> Result<Ending> {
        loop {
            if let Some(words) = progress.result() {
                return Ok(Ending::Finished { files: progress.into_files(), words });
            }
            if self.workers.is_empty() {
                return Ok(Ending::Stalled("all workers have exited".to_owned()));
            }
            if progress.is_looping() {
                let reason =
                    format!("the job has needed more than {MAX_EXECUTIONS_PER_TASK} executions per task");
                return Ok(Ending::Stalled(reason));
            }
            let Ok((node, event)) = timeout(STALL_TIMEOUT, self.launch.next()).await else {
                return Ok(Ending::Stalled(self.describe_stall()));
            };

            let name = &self.names[node.index()];
            match event {
                NodeEvent::Output(output) => {
                    let Ok(output) = Output::deserialize(&output) else {
                        // A job has printed JSON that looks like a node's report.
                        warn(format_args!("{name}: {}", json!({ "output": output })));
                        continue;
                    };
                    let has_mapped = matches!(output, Output::Ended { task: Task::Map(_) });
                    match output {
                        Output::Started { task, .. } => self.executions.start(task, name),
                        Output::Ended { task } => self.executions.end(task, name),
                        _ => {}
                    }
                    progress.record(output);
                    if should_kill && has_mapped && progress.is_half_mapped() {
                        should_kill = false;
                        self.launch.kill(node).await.with_context(|| format!("could not kill {name}"))?;
                        self.workers.remove(&node);
                        self.executions.exit(name);
                        warn(format_args!("killed {name}, and its map output is lost"));
                    }
                }
                NodeEvent::Ended if self.workers.contains(&node) => {
                    self.workers.remove(&node);
                    self.executions.exit(name);
                    warn(format_args!("{name} has exited, and its map output is lost"));
                }
                NodeEvent::Ended => return Ok(Ending::Stalled(format!("{name} has exited"))),
                _ => {}
            }
        }
    }

    fn describe_stall(&self) -> String {
        let reason = format!("the job has made no progress for {STALL_TIMEOUT:?}");
        let unfinished = self.executions.unfinished();
        if unfinished.is_empty() {
            return reason;
        }
        format!("{reason}, in which these executions did not end: {}", unfinished.join(", "))
    }

    /// Kills all nodes. None has anything to save, and a clean shutdown would wait for a paused worker.
    async fn stop(mut self) -> Result<()> {
        for (id, name) in (0..).zip(&self.names) {
            if self.launch.process_id(NodeId(id)).is_some() {
                self.launch.kill(NodeId(id)).await.with_context(|| format!("could not stop {name}"))?;
            }
        }
        Ok(())
    }
}
