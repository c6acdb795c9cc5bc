//! The `run` command, which runs one experiment in one world. The `course` tool depends on its JSON report.

use super::experiment::{self, read};
use super::faults;
use super::ignored_keys::{self, Keys};
use super::links;
use super::live;
use super::result;
use super::roles::{Conditions, Roles, RunSummary};
use super::shell::{Protocol, Shell};
use super::test_case::longest_delay;
use super::times::NodeLocations;
use crate::local::docker::Docker;
use crate::local::kubernetes::{Kubernetes, Resources, Settings, Target};
#[cfg(unix)]
use crate::local::mininet::{self, Entered};
use crate::local::notes::Notes;
use crate::local::transport::TransportKind;
use crate::local::world::{ThisMachine, World};
use anyhow::{Context, anyhow, bail};
use serde::Deserialize;
use simnet_core::campaign::{Trial, parse_seed, write_trace};
use simnet_core::delay::Delay;
use simnet_core::report::{RunReport, real_us_since, wall_clock};
use simnet_core::text::warn;
use simnet_core::topology::Placed;
#[cfg(unix)]
use simnet_core::topology::{Placement, Topology};
use simnet_core::trace::Name;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// The seed to use if neither the command line nor the experiment gives one.
pub(super) const DEFAULT_SEED: u64 = 7;
/// The worlds in which nodes are processes on this machine, with real sockets.
pub(super) const REAL_WORLDS: [&str; 3] = ["local", "docker", "mininet"];

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Where to run: sim, local, docker, mininet or kubernetes
    #[arg(long, value_name = "WORLD", default_value = "sim")]
    on: String,
    /// The protocol [default: the experiment's, or else the lab's first]
    #[arg(long)]
    protocol: Option<String>,
    /// The experiment file, which sets roles, network, faults and limit (TOML or JSON)
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The seed: a 64-bit number, decimal or 0x… [default: the experiment's, or else 7]
    #[arg(long, value_parser = parse_seed, allow_hyphen_values = true)]
    seed: Option<u64>,
    /// Write the trace of the run to this file
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Print the report as one JSON object on the last line
    #[arg(long)]
    pub json: bool,
    /// The transport: tcp, udp, zmq or datagram [default: the one that the protocol is designed for]. In the
    /// simulator, it sets the maximum message size
    #[arg(long)]
    transport: Option<TransportKind>,
    /// With real sockets: delay each message by a random time of up to this many milliseconds
    #[arg(short, long, default_value_t = 0, value_name = "MS")]
    pub delay: u64,
    /// With real sockets: repeat the run with consecutive seeds, and exit with the highest status
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub iterations: u64,
    /// With real sockets: SIGKILL each node after its first message of this type has been delivered, then
    /// restart it from its data directory
    #[arg(long, value_name = "MESSAGE")]
    pub kill_after: Option<String>,
    /// With --kill-after: restart on an empty data directory. The node loses its state, which the invariants
    /// should detect
    #[arg(long, alias = "forget", requires = "kill_after")]
    pub wipe: bool,
    /// On Mininet: also run a shell command on a host until the run ends, as in 'h2 ping h4'. Repeat the flag for
    /// more commands
    #[arg(long, value_name = "'HOST COMMAND'")]
    exec: Vec<String>,
    /// On Kubernetes: the container image with this program, as built by `docker/build` [default: course]
    #[arg(long, value_name = "IMAGE")]
    image: Option<String>,
    /// On Kubernetes: the requests and limits of each pod, as in requests.cpu=100m,limits.memory=128Mi
    #[arg(long, value_name = "KEY=QUANTITY,…")]
    resources: Option<Resources>,
    /// Internal: the Kubernetes context and namespace that `cargo course run` has announced
    #[arg(long, hide = true)]
    target: Option<Target>,
    /// Internal: the checksum of the sources from which the image must have been built
    #[arg(long, hide = true)]
    sources: Option<String>,
    /// Internal: add the requests and faults over time to the report, for `cargo course run --timeline`
    #[arg(long, hide = true)]
    time_series: bool,
}

/// Selects the protocol from `--protocol` and the experiment file, which must agree if both name one.
pub(super) fn protocol_of<'a>(
    shell: &'a Shell,
    protocol: Option<&str>,
    experiment: Option<&Path>,
) -> anyhow::Result<&'a Protocol> {
    /// Only this key is parsed, because the type of `[roles]` depends on the protocol.
    #[derive(Deserialize)]
    struct ProtocolOnly {
        protocol: Option<serde_json::Value>,
    }

    let file = shown(experiment);
    let value = match experiment {
        Some(path) => read::<ProtocolOnly>(path)?.protocol,
        None => None,
    };
    let from_file = match value {
        None => None,
        Some(serde_json::Value::String(name)) => Some(shell.find(Some(&name)).context(file.clone())?),
        Some(other) => bail!("{file}: protocol must be a string, got {other}"),
    };
    let from_flag = protocol.map(|name| shell.find(Some(name))).transpose()?;

    match (from_flag, from_file) {
        (Some(from_flag), Some(from_file)) if from_flag.name != from_file.name => {
            bail!(
                "--protocol is {}, but {file} specifies {}; next: remove one of the two",
                from_flag.name,
                from_file.name
            )
        }
        (Some(protocol), _) | (None, Some(protocol)) => Ok(protocol),
        (None, None) => shell.find(None),
    }
}

/// Returns the name by which error messages refer to the experiment.
pub(super) fn shown(path: Option<&Path>) -> String {
    match path {
        Some(path) => experiment::users_file(path).display().to_string(),
        None => "the experiment".to_string(),
    }
}

/// The environment variable in which the `course` tool passes its process ID to this binary.
const TOOL_PID_VAR: &str = "COURSE_TOOL";

/// Returns whether the `course` tool has started this process.
pub(super) fn is_run_by_tool() -> bool {
    std::env::var_os(TOOL_PID_VAR).is_some()
}

/// Asks the kernel to terminate this process when the `course` tool dies, even from SIGKILL. Otherwise the
/// nodes would keep running until the experiment ends.
pub(super) fn exit_when_tool_dies() {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Signal, getppid, set_parent_process_death_signal};
        let tool = std::env::var(TOOL_PID_VAR).ok().and_then(|tool| tool.parse().ok());
        // To enter a network namespace, this binary starts a second copy of itself. That copy is not a child
        // of the tool, and exits with the first copy instead.
        if tool.is_some() && tool == getppid().map(|parent| parent.as_raw_nonzero().get()) {
            let _ = set_parent_process_death_signal(Some(Signal::TERM));
        }
    }
}

/// Runs the experiment and prints its report.
pub(super) fn run(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let path = arguments.experiment.as_deref();
    let protocol = protocol_of(shell, arguments.protocol.as_deref(), path)?;
    check_exec(&arguments.exec, &arguments.on)?;
    for (flag, is_given) in
        [("--image", arguments.image.is_some()), ("--resources", arguments.resources.is_some())]
    {
        if is_given && arguments.on != "kubernetes" {
            bail!(
                "{flag} applies only to the kubernetes world, got the world {}; next: remove it",
                arguments.on
            );
        }
    }
    exit_when_tool_dies();

    let mut file = experiment::shared(path)?;
    let roles = &*(protocol.read)(path)?;
    let seed = arguments.seed.or(file.seed).unwrap_or(DEFAULT_SEED);
    let topology = file.topology.take();
    let mentions_multicast = topology.as_ref().is_some_and(|topology| topology.multicast.is_some());
    let placement = file.placement.take();
    let experiment = file.experiment((protocol.weather)());

    let invalid = |error| anyhow!("{}: {error}", shown(path));
    roles.check().map_err(invalid)?;
    if arguments.on == "sim" {
        roles.check_simulated().map_err(invalid)?;
    }
    let roster = roles.roster();
    faults::check_targets(&experiment.faults, &roster, roles.has_leader()).map_err(invalid)?;
    let placed = experiment::place(topology, placement, &roster.names, seed).map_err(invalid)?;

    let storm = experiment.storm();
    let locations = NodeLocations {
        names: roster.names.clone(),
        sites: placed.as_ref().map(|placed| placed.nodes().map(|(_, host)| host.clone()).collect()),
    };
    let has_links = ignored_keys::has_links(&arguments.on);

    // The links of a simulated or emulated topology can drop and delay messages, so a run that uses them has
    // no maximum message delay.
    let longest = if placed.is_some() && has_links { None } else { longest_delay(&storm) };
    let transport = arguments.transport.unwrap_or(protocol.transport);
    if let Some(placed) = &placed
        && has_links
    {
        links::check(placed.graph(), &arguments.on, transport).map_err(invalid)?;
    }
    // Without a topology, Mininet connects all hosts to one switch.
    let counts_bytes = (placed.is_some() && has_links) || arguments.on == "mininet";
    let mut known_notes = notes_on_keys(path, &arguments.on, roles)?;
    if counts_bytes && roles.multicasts() && !mentions_multicast {
        known_notes.push(links::MISSING_MULTICAST.to_string());
    }
    let claims = path.map(read::<experiment::Claims>).transpose()?;
    let measure = claims.unwrap_or_default().measure;
    let limit = experiment.limit.into();
    let with_series = arguments.time_series;
    let conditions = Conditions {
        storm,
        limit,
        transport,
        placed,
        locations,
        longest,
        measure,
        with_series,
        shares_clock: true,
    };

    match arguments.on.as_str() {
        "sim" => {
            // A report for people follows at once, and it lists the notes.
            let is_quiet = is_run_by_tool() || result::is_interactive(arguments);
            let mut notes = Notes { is_quiet, ..Notes::default() };
            notes.add_all(known_notes);
            simulated(shell, arguments, roles, conditions, seed, notes)
        }
        world if REAL_WORLDS.contains(&world) => {
            in_real_world(world, conditions.placed.clone(), &roster.names, seed, &arguments.exec, |world| {
                // On Mininet, two copies of this program run the code above, but only one gets here.
                let mut notes = Notes::default();
                notes.add_all(known_notes);
                live::run(shell, arguments, world, (protocol.name, roles), conditions, seed, &notes)
            })
        }
        "kubernetes" => {
            let mut world = kubernetes(shell, arguments, limit)?;
            let mut notes = Notes::default();
            notes.add_all(known_notes);
            live::run(shell, arguments, &mut world, (protocol.name, roles), conditions, seed, &notes)
        }
        other => bail!("the world must be one of: sim local docker mininet kubernetes, got `{other}`"),
    }
}

/// Creates the Kubernetes world for runs with the time limit `limit`, and prints where they will take place.
fn kubernetes(shell: &Shell, arguments: &Arguments, limit: Duration) -> anyhow::Result<Kubernetes> {
    let target = match &arguments.target {
        Some(announced) => announced.clone(),
        None => Target::current().inspect(|target| warn(target))?,
    };
    let image = arguments.image.clone().unwrap_or_else(|| "course".to_string());
    let resources = arguments.resources.clone().unwrap_or_default();
    let settings =
        Settings { target, program: shell.name, image, resources, sources: arguments.sources.clone(), limit };
    Kubernetes::new(settings).context("cannot install signal handlers")
}

/// Checks that `world` has hosts for the `commands` of `--exec`.
pub(super) fn check_exec(commands: &[String], world: &str) -> anyhow::Result<()> {
    if !commands.is_empty() && world != "mininet" {
        bail!("--exec needs the hosts of the mininet world, got the world {world}; next: pass --on mininet");
    }
    Ok(())
}

/// Returns the notes on the keys of the experiment at `path` that have no effect in `world` or with `roles`.
fn notes_on_keys(path: Option<&Path>, world: &str, roles: &dyn Roles) -> anyhow::Result<Vec<String>> {
    let keys = Keys::read(path)?;
    let mut notes = keys.ignored_in(world);
    if let Some((overriding, overridden)) = roles.overridden_keys() {
        let overridden: Vec<String> = overridden.iter().map(|key| format!("roles.{key}")).collect();
        notes.extend(keys.note(&overridden, &format!("roles.{overriding} takes precedence")));
    }
    Ok(notes)
}

/// Calls `run` with the world `name`, which is one of [`REAL_WORLDS`]. On Mininet, a copy of this program
/// makes that call inside the network of `placed`, or else of one switch, beside the `commands` of `--exec`.
#[cfg_attr(not(unix), allow(unused_variables))]
pub(super) fn in_real_world(
    name: &str,
    placed: Option<Placed>,
    nodes: &[Name],
    seed: u64,
    commands: &[String],
    run: impl FnOnce(&mut dyn World) -> anyhow::Result<ExitCode>,
) -> anyhow::Result<ExitCode> {
    match name {
        "local" => run(&mut ThisMachine),
        "docker" => run(&mut Docker::new()),
        #[cfg(unix)]
        "mininet" => {
            let placed = match placed {
                Some(placed) => placed,
                None => Topology::default()
                    .place(&Placement::default(), nodes, seed)
                    .map_err(anyhow::Error::msg)?,
            };
            match mininet::enter_with_commands(&placed, commands)? {
                Entered::Inside(mut world) => run(&mut world),
                Entered::Ended(status) => Ok(ExitCode::from(status)),
            }
        }
        other => bail!("the world `{other}` is not available on this operating system"),
    }
}

fn simulated(
    shell: &Shell,
    arguments: &Arguments,
    roles: &dyn Roles,
    mut conditions: Conditions,
    seed: u64,
    mut notes: Notes,
) -> anyhow::Result<ExitCode> {
    note_live_flags(arguments, &mut notes);

    let started = wall_clock();
    if conditions.placed.is_some() {
        // With a topology, message delays come from its links.
        conditions.storm.weather.delay = Delay::NONE;
    }
    let is_recorded =
        arguments.trace.is_some() || result::is_drawn(arguments, conditions.locations.names.len());
    let (sim, RunSummary { done, outcome, times, waits }, link_counts) =
        roles.simulate(&conditions, &Trial::new(seed, is_recorded), &mut notes);
    let real_us = real_us_since(started);

    let recorded = sim.trace(shell.lab);
    if let (Some(path), Some(trace)) = (&arguments.trace, &recorded) {
        write_trace(trace, path).with_context(|| format!("cannot write {}", path.display()))?;
    }

    let trace = arguments.trace.as_deref();
    let report = RunReport { outcome, done, real_us, trace, ..sim.results().report(shell.lab, waits) };
    let mut report = times.in_report(report);
    links::report_counts(&link_counts, &mut report.more);
    report.more.insert("notes".to_string(), notes.all.into());
    Ok(ExitCode::from(result::print_report(shell, arguments, &report, recorded.as_ref())))
}

/// Adds a note for each given flag that has no effect in the simulator.
fn note_live_flags(arguments: &Arguments, notes: &mut Notes) {
    let live_flags = [
        ("--delay", arguments.delay != 0),
        ("--iterations", arguments.iterations != 1),
        ("--kill-after", arguments.kill_after.is_some()),
    ];
    for (flag, is_given) in live_flags {
        if is_given {
            notes.add(format!(
                "ignoring {flag}, because it applies only to worlds with real sockets, such as local"
            ));
        }
    }
}
