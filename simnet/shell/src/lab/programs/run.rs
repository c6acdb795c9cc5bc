//! The `run` command, which starts one process per node on the hosts of a world, and prints the report.

use super::node::Finished;
use super::{Client, Programs, TRANSPORT, arrivals, names, print_json, read_checked};
use crate::lab::execution::faults;
use crate::lab::execution::tool::{exit_when_tool_dies, is_run_by_tool};
use crate::lab::execution::untraced::Report;
use crate::lab::execution::worlds::{check_exec, in_real_world};
use crate::lab::experiment::ignored_keys::Keys;
use crate::lab::experiment::measure::Measure;
use crate::lab::experiment::{self, Claims, DEFAULT_SEED, File, links, shown};
use crate::lab::operations::{NodeLocations, Recording, Times, caveats};
use crate::local::process::node::{Options, unix_us};
use crate::local::run::driver::Description;
use crate::local::run::host_load::LoadMeter;
use crate::local::run::live_run::{RunEvent, play};
use crate::local::run::notes::Notes;
use crate::local::run::world::World;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use anyhow::{Result, anyhow, bail};
use serde::Deserialize;
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::WorldKind;
use simnet_core::campaign::parse_seed;
use simnet_core::cluster::Roster;
use simnet_core::delay::{Delay, Micros};
use simnet_core::fault::Fault;
use simnet_core::report::{INTERRUPTED, INVARIANT_VIOLATED, UNDECIDED, real_us_since, wall_clock};
use simnet_core::text::warn;
use simnet_core::topology::{Link, Placed};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

/// How much longer than the run's time limit a node waits, so that the limit ends the run and not the node.
const TIMEOUT_MARGIN_US: u64 = 60_000_000;

/// The arguments of `run`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Where to run: local, docker or mininet
    #[arg(long, value_name = "WORLD", default_value = "local")]
    on: WorldKind,
    /// The experiment file, which sets roles, topology, faults and limit (TOML or JSON)
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The seed. It only determines a random placement [default: the experiment's, or else 7]
    #[arg(long, value_parser = parse_seed, allow_hyphen_values = true)]
    seed: Option<u64>,
    /// The transport. This lab supports only zmq
    #[arg(long, default_value = TRANSPORT)]
    transport: String,
    /// Not supported: runs of this lab have no trace
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Write the run's requests and deliveries to this file, as CSV
    #[arg(long, value_name = "FILE")]
    operations: Option<PathBuf>,
    /// Print the report as one line of JSON
    #[arg(long)]
    json: bool,
    /// On Mininet: also run a shell command on a host until the run ends, as in 'h2 ping h4'. Repeat the flag for
    /// more commands
    #[arg(long, value_name = "'HOST COMMAND'")]
    exec: Vec<String>,
    /// Internal: add the requests and faults over time to the report, for `cargo course run --timeline`
    #[arg(long, hide = true)]
    time_series: bool,
}

/// A validated experiment.
struct Run<P: Programs> {
    file: File<P>,
    measure: Measure,
    roster: Roster,
    seed: u64,
    /// The topology, if the experiment has one and the world emulates it.
    placed: Option<Placed>,
}

pub(super) fn run<P: Programs>(arguments: &Arguments) -> Result<ExitCode> {
    check_flags(P::LAB, arguments)?;
    exit_when_tool_dies();
    let run = Run::<P>::read(arguments)?;
    in_real_world(&arguments.on, run.placed.clone(), &run.roster.names, run.seed, &arguments.exec, |world| {
        run.perform(world, arguments, ignored_settings(arguments)?)
    })
}

fn check_flags(lab: &str, arguments: &Arguments) -> Result<()> {
    if !matches!(arguments.on, WorldKind::Local | WorldKind::Docker | WorldKind::Mininet) {
        bail!(
            "unsupported world `{}`: this lab measures real clocks on real sockets; next: pass --on local, docker or mininet, as in cargo course run {lab} --on local",
            arguments.on
        );
    }
    if arguments.transport != TRANSPORT {
        bail!("unsupported transport `{}`: expected {TRANSPORT}", arguments.transport);
    }
    check_exec(&arguments.exec, &arguments.on)
}

/// Returns the notes on the keys and flags that have no effect in these labs.
fn ignored_settings(arguments: &Arguments) -> Result<Notes> {
    let mut notes = Notes { is_quiet: is_run_by_tool(), ..Notes::default() };
    // `cargo course run` passes the flag to every lab, and reports a missing trace itself.
    if arguments.trace.is_some() && !is_run_by_tool() {
        notes.add("ignoring --trace, because this lab does not run simnet processes and so records no trace");
    }

    let keys = Keys::read(arguments.experiment.as_deref())?;
    notes.add_all(keys.note_on_links(&arguments.on));
    notes.add_all(keys.note(&["network"], "this lab uses a real network; next: use [topology] on mininet"));
    notes.add_all(keys.note(&["sync"], "this lab's nodes have no simulated disks"));
    notes.add_all(keys.note(&["timeout_factor"], "this lab has no timers"));
    Ok(notes)
}

impl<P: Programs> Run<P> {
    fn read(arguments: &Arguments) -> Result<Self> {
        let path = arguments.experiment.as_deref();
        let invalid = |error: String| anyhow!("{}: {error}", shown(path));
        let file = read_checked::<P>(path)?;
        let measure = path.map(experiment::read::<Claims>).transpose()?.unwrap_or_default().measure;
        let roster = Roster::of(&names(&file.roles));
        let seed = arguments.seed.or(file.seed).unwrap_or(DEFAULT_SEED);

        faults::check_targets(&file.faults, &roster, false).map_err(invalid)?;
        if file.faults.faults.iter().any(|scheduled| is_crash(&scheduled.fault)) {
            let why = "this lab's nodes cannot rejoin a run after a crash; next: use `pause`, or `isolate` with --on mininet or --on docker";
            return Err(invalid(why.to_string()));
        }

        let placed = experiment::place(file.topology.clone(), file.placement.clone(), &roster.names, seed);
        let mut placed = placed.map_err(invalid)?;
        if !arguments.on.has_links() {
            placed = None;
        }
        if let Some(placed) = &placed {
            links::check(placed.graph(), &arguments.on, TransportKind::Zmq).map_err(invalid)?;
        }
        Ok(Run { file, measure, roster, seed, placed })
    }

    /// Runs the nodes until every client has finished or the time limit expires, and prints the report.
    fn perform(&self, world: &mut dyn World, arguments: &Arguments, mut notes: Notes) -> Result<ExitCode> {
        if let Some(placed) = &self.placed {
            notes.add_all(links::notes(placed, self.file.placement.as_ref()));
        }
        let program = crate::lab::execution::own_path::find()?;
        let roles = serde_json::to_string(&self.file.roles)?;
        let timeout = Micros(self.file.limit.0.saturating_add(TIMEOUT_MARGIN_US)).to_string();
        let command = |node: &Options| {
            let mut command = Command::new(&program);
            command.args(["node", "--roles", &roles, "--timeout", &timeout, "--options", &node.to_string()]);
            Ok(command)
        };

        let mut finished = BTreeMap::new();
        let mut epoch_us = None;
        let mut end_us = 0;
        let expected = self.roster.names.len() - 1;
        let mut watch = |event: &RunEvent<Value>, _more_follow| {
            if let RunEvent::Told(node, output) = event {
                let output = Finished::<P::Observed>::deserialize(output)?;
                end_us = unix_us().saturating_sub(output.epoch_us);
                epoch_us = Some(output.epoch_us);
                finished.insert(*node, output.observed);
            }
            Ok(finished.len() == expected)
        };
        let started = wall_clock();
        let (played, meter) = play(&self.description(), world, &command, &mut watch, &mut notes)?;
        let real_us = real_us_since(started);
        if played.interrupted {
            warn("interrupted: all nodes have been stopped");
            return Ok(ExitCode::from(INTERRUPTED));
        }
        let host = meter.map(LoadMeter::finish);

        let waits = self.waits(&finished);
        let clients: Vec<_> =
            finished.into_iter().map(|(node, observed)| self.client(node, observed)).collect();
        let summary = self.file.roles.summarize(&clients);
        if waits.is_empty() {
            self.file.roles.store(world.name(), self.seed, &clients)?;
        } else {
            end_us = self.file.limit.0;
            notes.add("a subscriber did not finish and has reported nothing, so none of its deliveries counts as completed");
        }

        let recording = Recording {
            faults: faults::recorded_spans(&played.trace, self.placed.as_ref()),
            end_us,
            ..arrivals::record(&self.file.roles, &clients, &summary.arrivals, epoch_us.unwrap_or_default())
        };
        let locations = NodeLocations::new(&self.roster.names, self.placed.as_ref());
        let times = Times::of(&recording, &locations, self.measure.reporting(arguments.time_series));
        if !clients.is_empty() {
            notes.add_all(caveats(&recording, &self.roster.names, self.file.roles.requested_cadence()));
        }
        recording.log.save(arguments.operations.as_deref(), &self.roster.names)?;

        let report = Report {
            outcome: summary.outcome,
            violations: summary.violations,
            waits,
            messages: summary.messages,
            times,
            trace_hash: "none: real sockets",
            virtual_us: end_us,
            real_us,
            transport: Some(TRANSPORT),
            host,
            notes: notes.all,
            ..Report::of(&self.description(), world, &played)
        };
        print_json(&report.to_json(), arguments.json)?;

        if !report.violations.is_empty() {
            return Ok(ExitCode::from(INVARIANT_VIOLATED));
        }
        Ok(ExitCode::from(if report.waits.is_empty() { 0 } else { UNDECIDED }))
    }

    fn description(&self) -> Description<'_> {
        Description {
            lab: P::LAB,
            described: &self.file.title,
            roster: &self.roster,
            seed: self.seed,
            faults: &self.file.faults,
            transport: TransportKind::Zmq,
            wire: WireFaults::NONE,
            delay: Delay::NONE,
            kill_trigger: None,
            limit: self.file.limit.into(),
            is_traced: false,
            stages: None,
        }
    }

    /// Returns a line for each client that has not finished.
    fn waits(&self, finished: &BTreeMap<NodeId, P::Observed>) -> Vec<String> {
        let mut waits = Vec::new();
        for (node, name) in (0..).map(NodeId).zip(&self.roster.names).skip(1) {
            if !finished.contains_key(&node) {
                waits.push(format!("{name}: the last message of {}", P::SERVER));
            }
        }
        waits
    }

    fn client(&self, node: NodeId, observed: P::Observed) -> Client<P::Observed> {
        let path = self.placed.as_ref().map(|placed| path_from_server(placed, node));
        Client { name: self.roster.names[node.index()].clone(), path, observed }
    }
}

fn path_from_server(placed: &Placed, client: NodeId) -> Vec<Link> {
    let graph = placed.graph();
    let path = graph.path(placed.host_of(NodeId(0)), placed.host_of(client));
    path.into_iter().map(|(link, _)| graph.links[link].clone()).collect()
}

/// Returns whether `fault` is a crash, either between two handlers or within one.
fn is_crash(fault: &Fault) -> bool {
    use Fault::*;
    match fault {
        Crash { .. } | CrashAmid { .. } => true,
        Partition { .. } | OneWay { .. } | Isolate { .. } => false,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
        Pause { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => false,
    }
}
