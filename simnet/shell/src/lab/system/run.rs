//! The `run` command of a system, which starts one wrapper per node on the hosts of a world, and prints the report.

use super::SUBCOMMAND;
use super::file::System;
use super::observer::{Observer, log_path};
use super::protocol::Spec;
use crate::lab::execution::faults;
use crate::lab::execution::tool::exit_when_tool_dies;
use crate::lab::execution::untraced::Report;
use crate::lab::execution::worlds::{check_exec, in_real_world};
use crate::lab::experiment::ignored_keys::Keys;
use crate::lab::experiment::measure::Measure;
use crate::lab::experiment::{self, Claims, File, links, shown};
use crate::lab::operations::{FAILOVER, NodeLocations, Times, caveats};
use crate::lab::result::outcome::VALUES;
use crate::local::process::node::Options;
use crate::local::run::driver::Description;
use crate::local::run::host_load::LoadMeter;
use crate::local::run::live_run::{LiveRunError, Playback, play_until_exit};
use crate::local::run::notes::Notes;
use crate::local::run::ports;
use crate::local::run::world::World;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use anyhow::{Context, Result, anyhow, bail, ensure};
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use simnet_core::WorldKind;
use simnet_core::cluster::Roster;
use simnet_core::delay::Delay;
use simnet_core::fault::{Fault, Scheduled};
use simnet_core::report::{INTERRUPTED, UNDECIDED, print_line, real_us_since, wall_clock};
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::topology::Placed;
use simnet_core::trace::Trace;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, ExitCode};
use std::{fs, io};

/// The number of consecutive ports that each node gets.
const PORTS_PER_NODE: u16 = 10;
/// The first port on Mininet, whose hosts belong to one run.
const FIRST_EMULATED_PORT: u16 = 20_000;

/// The flags that the tool passes to a lab's `run`, and the directory for the nodes' logs and files.
#[derive(clap::Args)]
pub(super) struct Arguments {
    #[arg(long)]
    on: WorldKind,
    #[arg(long)]
    experiment: Option<PathBuf>,
    #[arg(long)]
    seed: u64,
    #[arg(long)]
    operations: Option<PathBuf>,
    #[arg(long)]
    exec: Vec<String>,
    #[arg(long)]
    time_series: bool,
    #[arg(long, required = true)]
    json: bool,
    #[arg(long)]
    logs: PathBuf,
}

/// A validated experiment on the system file at `path`.
struct Run<'a> {
    path: &'a Path,
    arguments: &'a Arguments,
    system: System,
    file: File<IgnoredAny>,
    measure: Measure,
    roster: Roster,
    /// The topology, if the experiment has one and the world emulates it.
    placed: Option<Placed>,
}

pub(super) fn run(path: &Path, arguments: &Arguments) -> Result<ExitCode> {
    let Arguments { on, seed, exec, .. } = arguments;
    ensure!(
        matches!(on, WorldKind::Local | WorldKind::Mininet),
        "a system file runs only in the worlds local and mininet, got `{on}`"
    );
    check_exec(exec, on)?;
    exit_when_tool_dies();

    let experiment = arguments.experiment.as_deref();
    let invalid = |error: String| anyhow!("{}: {error}", shown(experiment));
    let system = System::read(path, experiment)?;
    let file = experiment::shared(experiment)?;
    let roster = Roster::of(&system.names());
    faults::check_targets(&file.faults, &roster, true).map_err(invalid)?;
    if system.entries.iter().all(|entry| entry.leader.is_none())
        && faults::check_targets(&file.faults, &roster, false).is_err()
    {
        return Err(invalid(format!("`node = \"leader\"` needs a probe `leader` in {}", path.display())));
    }

    let placed = experiment::place(file.topology.clone(), file.placement.clone(), &roster.names, *seed)
        .map_err(invalid)?;
    let placed = if on.has_links() { placed } else { None };

    let measure = experiment.map(experiment::read::<Claims>).transpose()?.unwrap_or_default().measure;
    let run = Run { path, arguments, system, file, measure, roster, placed };
    in_real_world(on, run.placed.clone(), &run.roster.names, *seed, exec, |world| run.perform(world))
}

impl Run<'_> {
    fn perform(&self, world: &mut dyn World) -> Result<ExitCode> {
        let Arguments { seed, logs, .. } = self.arguments;
        let mut notes = self.ignored_keys()?;
        if let Some(placed) = &self.placed {
            notes.add_all(links::notes(placed, self.file.placement.as_ref()));
        }
        let ports = self.ports()?;
        fs::create_dir_all(logs).with_context(|| format!("cannot create {}", logs.display()))?;

        let servers = self.system.groups().into_iter().filter(|(entry, _)| !entry.client);
        let stages: Vec<_> = servers.map(|(_, nodes)| nodes).collect();
        let description = Description {
            lab: SUBCOMMAND,
            described: &self.file.title,
            roster: &self.roster,
            seed: *seed,
            faults: &self.file.faults,
            transport: TransportKind::Tcp,
            wire: WireFaults::NONE,
            delay: Delay::NONE,
            kill_trigger: None,
            limit: self.file.limit.into(),
            is_traced: false,
            stages: Some(&stages),
        };
        let mut observer = Observer::new(&self.system, logs, self.last_fault_us(world), self.may_lose());
        let command = |options: &Options| self.wrapper(options, ports[options.me.index()]);
        let started = wall_clock();
        let playback =
            play_until_exit(&description, world, &command, &mut |event, _| observer.watch(event), &mut notes);
        let error = observer.error();
        if let (Err(_), Some(error)) = (&playback, &error) {
            bail!("{error}");
        }
        let Playback { result, meter, exited } = playback?;
        if result.interrupted {
            warn("interrupted: all nodes have been stopped");
            return Ok(ExitCode::from(INTERRUPTED));
        }

        let mut report = Report {
            lab: self.path.display().to_string(),
            real_us: real_us_since(started),
            host: meter.map(LoadMeter::finish),
            notes: notes.all,
            ..Report::of(&description, world, &result)
        };
        self.add_results(&mut report, &mut observer, &result.trace)?;
        let error = error.or(exited.map(|node| LiveRunError::Ended(node).to_string()));
        // A run that has failed still reports what it has measured.
        if error.is_none() || report.times.operations.is_some() || report.outcome.contains_key(VALUES) {
            print_line(report.to_json())?;
        }
        match error {
            Some(error) => bail!(error),
            None if report.waits.is_empty() && !observer.has_failed_client() => Ok(ExitCode::SUCCESS),
            None => Ok(ExitCode::from(UNDECIDED)),
        }
    }

    /// Adds to `report` what the programs have printed, and saves the log of operations. `trace` has the faults.
    fn add_results(&self, report: &mut Report, observer: &mut Observer<'_>, trace: &Trace) -> Result<()> {
        let (recording, notes) = observer.finish(faults::recorded_spans(trace, self.placed.as_ref()));
        recording.log.save(self.arguments.operations.as_deref(), &self.roster.names)?;
        report.notes.extend(notes);
        report.waits = observer.waits();
        report.virtual_us = observer.elapsed_us();

        let locations = NodeLocations::new(&self.roster.names, self.placed.as_ref());
        report.times = Times::of(&recording, &locations, self.measure.reporting(self.arguments.time_series));
        report.failures = observer.failures();
        // Advice on the measures would distract from a failure.
        if !observer.has_failed() {
            report.notes.extend(report.times.failover_note());
            report.notes.extend(observer.terms.note(report.times.latencies.contains_key(FAILOVER)));
            report.notes.extend(caveats(&recording, &self.roster.names, None));
        }

        let values = observer.values.medians(&self.roster.names, &mut report.notes);
        if !values.is_empty() {
            report.outcome.insert(VALUES.to_string(), values.into());
        }
        report.outcome.insert("logs".to_string(), json!(self.arguments.logs));
        Ok(())
    }

    fn ignored_keys(&self) -> Result<Notes> {
        let keys = Keys::read(self.arguments.experiment.as_deref())?;
        // The tool prints the notes of the report.
        let mut notes = Notes { is_quiet: true, ..Notes::default() };
        notes.add_all(keys.note_on_links(&self.arguments.on));
        notes.add_all(
            keys.note(
                &["network", "sync", "protocol"],
                "a system's programs use their own sockets and files",
            ),
        );
        notes.add_all(keys.note(&["timeout_factor"], "a system's programs choose their own timeouts"));
        Ok(notes)
    }

    /// Returns the first port of each node.
    fn ports(&self) -> Result<Vec<u16>> {
        let nodes = 0..self.system.nodes.len() as u16;
        if self.arguments.on.has_links() {
            return Ok(nodes.map(|node| FIRST_EMULATED_PORT + node * PORTS_PER_NODE).collect());
        }
        nodes.map(|_| ports::reserve(PORTS_PER_NODE).context("this machine has too few free ports")).collect()
    }

    /// Returns whether the experiment has a fault, or an emulated link with a cut or a loss.
    fn may_lose(&self) -> bool {
        let mut links = self.placed.iter().flat_map(|placed| &placed.graph().links);
        !self.file.faults.faults.is_empty() || links.any(|link| link.loss_ppm > 0 || !link.down_us.is_empty())
    }

    /// Returns the time at which the last link cut or supported fault begins or ends.
    fn last_fault_us(&self, world: &dyn World) -> u64 {
        let mut last_us = world.changes().iter().map(|change| micros(change.at)).max().unwrap_or(0);
        for Scheduled { at, lasts, fault, .. } in &self.file.faults.faults {
            if is_supported(fault, world) {
                last_us = last_us.max(at.0.saturating_add(lasts.map_or(0, |lasts| lasts.0)));
            }
        }
        last_us
    }

    /// Builds the command that starts or restarts a node's wrapper.
    fn wrapper(&self, options: &Options, port: u16) -> io::Result<Command> {
        let node = &self.system.nodes[options.me.index()];
        let data = absolute(options.data.as_ref().expect("the driver gives each node a directory"))?;
        fs::create_dir_all(&data)?;
        let out = absolute(self.arguments.logs.join(&*node.name))?;
        fs::create_dir_all(&out)?;

        let mut variables = BTreeMap::from([
            ("NODE".to_string(), node.name.to_string()),
            ("INDEX".to_string(), node.index.to_string()),
            ("DATA".to_string(), data.display().to_string()),
            ("NODE_OUT".to_string(), out.display().to_string()),
            ("SEED".to_string(), self.arguments.seed.to_string()),
        ]);
        for (role, value) in &self.system.roles {
            let text = if let Value::String(text) = value { text.clone() } else { value.to_string() };
            variables.insert(role.clone(), text);
        }

        let file = absolute(self.path)?;
        let spec = Spec {
            node: options.me,
            entry: self.system.entry(node).clone(),
            directory: file.with_file_name(""),
            variables,
            groups: self
                .system
                .groups()
                .into_iter()
                .map(|(entry, nodes)| (entry.name.clone(), nodes))
                .collect(),
            port,
            log: absolute(log_path(&self.arguments.logs, &node.name))?,
        };
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(SUBCOMMAND).arg(file).arg("node").arg(serde_json::to_string(&spec)?);
        Ok(command)
    }
}

/// Returns whether `world` can inject `fault` without the help of the nodes.
fn is_supported(fault: &Fault, world: &dyn World) -> bool {
    use Fault::*;
    match fault {
        Crash { .. } => true,
        Loss { .. } => world.can_lose_packets(),
        Partition { .. } | OneWay { .. } | Isolate { .. } => world.can(fault),
        Deaf { .. } | Mute { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => world.can(fault),
        CrashAmid { .. } | Pause { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => world.can(fault),
    }
}
