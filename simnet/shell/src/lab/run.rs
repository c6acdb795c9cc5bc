//! `run`: one experiment in one world, reported as one JSON object (the contract with the course's tool).

use super::episode::longest_delay;
use super::experiment::{self, read};
use super::live;
use super::result;
use super::roles::{Conditions, Ending, Roles};
use super::shell::{Protocol, Shell};
use super::times::Places;
use crate::local::docker::Docker;
#[cfg(unix)]
use crate::local::mininet::{self, Entered};
use crate::local::transport::TransportKind;
use crate::local::world::{ThisMachine, World};
use anyhow::{Context, anyhow, bail};
use serde::Deserialize;
use simnet_core::campaign::{Trial, parse_seed, write_trace};
use simnet_core::delay::Delay;
use simnet_core::report::{RunReport, real_us_since, wall_clock};
use simnet_core::text::warn;
use simnet_core::topology::{Placement, Topology};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The seed of a run when neither the command line nor the experiment has one.
const SEED: u64 = 7;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The world: sim, local, docker, mininet
    #[arg(long, value_name = "WORLD", default_value = "sim")]
    on: String,
    /// The protocol [default: the experiment's, else the first]
    #[arg(long)]
    protocol: Option<String>,
    /// The experiment file: roles, weather, faults, limit (TOML, or JSON with the same keys)
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The seed: any 64-bit number, decimal or 0x… [default: the experiment's, else 7]
    #[arg(long, value_parser = parse_seed, allow_hyphen_values = true)]
    seed: Option<u64>,
    /// Record the run in this file
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Print the report as one JSON object on the last line
    #[arg(long)]
    pub json: bool,
    /// The transport: tcp, udp, zmq or datagram [default: the one that the protocol rests on]. In the simulation it sets how long a message may be
    #[arg(long)]
    transport: Option<TransportKind>,
    /// With real sockets: delay each message by a random time, in milliseconds at most
    #[arg(short, long, default_value_t = 0, value_name = "MS")]
    pub delay: u64,
    /// With real sockets: repeat the run, with the next seed each time; the exit status is the worst
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub iterations: u64,
    /// With real sockets: kill -9 each node after its first message of this name has arrived, and start it again on its data
    #[arg(long, value_name = "MESSAGE")]
    pub kill_after: Option<String>,
    /// … or on an empty folder, so that it forgets its promises: the rules must notice
    #[arg(long, requires = "kill_after")]
    pub forget: bool,
}

/// The protocol of the command line and that of the experiment; they are one where both are named.
pub(super) fn protocol_of<'a>(
    shell: &'a Shell,
    protocol: Option<&str>,
    experiment: Option<&Path>,
) -> anyhow::Result<&'a Protocol> {
    /// Reads this key only: the others follow once the protocol is known.
    #[derive(Deserialize)]
    struct Head {
        protocol: Option<serde_json::Value>,
    }
    let file = shown(experiment);
    let asked = match experiment.map(read::<Head>).transpose()?.and_then(|head| head.protocol) {
        None => None,
        Some(serde_json::Value::String(name)) => Some(shell.find(Some(&name)).context(file.clone())?),
        Some(other) => bail!("{file}: protocol must be a name in quotes, got {other}"),
    };
    let told = protocol.map(|name| shell.find(Some(name))).transpose()?;
    match (told, asked) {
        (Some(told), Some(asked)) if told.name != asked.name => {
            bail!("--protocol is {}, and {file} is for {}: leave one of them out", told.name, asked.name)
        }
        (told, asked) => told.or(asked).map_or_else(|| shell.find(None), Ok),
    }
}

pub(super) fn shown(path: Option<&Path>) -> String {
    path.map_or("the experiment".to_string(), |path| experiment::users_file(path).display().to_string())
}

/// The variable with the process id of the course's tool, which runs this program.
const TOOL: &str = "COURSE_TOOL";

/// Asks the system to end this program when the tool dies, even by `kill -9`: else its nodes would go on to the end of the experiment.
fn end_with_the_tool() {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Signal, getppid, set_parent_process_death_signal};
        let tool = std::env::var(TOOL).ok().and_then(|tool| tool.parse().ok());
        // A program that enters another network starts itself again: then it ends with its first process.
        if tool.is_some() && tool == getppid().map(|parent| parent.as_raw_nonzero().get()) {
            let _ = set_parent_process_death_signal(Some(Signal::TERM));
        }
    }
}

/// Runs the experiment, and reports it.
pub(super) fn run(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let path = arguments.experiment.as_deref();
    let protocol = protocol_of(shell, arguments.protocol.as_deref(), path)?;
    end_with_the_tool();
    let mut file = experiment::shared(path)?;
    let roles = &*(protocol.read)(path)?;
    let seed = arguments.seed.or(file.seed).unwrap_or(SEED);
    let (topology, placement) = (file.topology.take(), file.placement.take());
    let experiment = file.experiment((protocol.weather)());
    let wrong = |error| anyhow!("{}: {error}", shown(path));
    roles.check().map_err(wrong)?;
    if arguments.on == "sim" {
        roles.check_simulated().map_err(wrong)?;
    }
    let roster = roles.roster();
    experiment.faults.names_nodes_of(&roster).map_err(wrong)?;
    let placed = experiment::place(topology, placement, &roster.names, seed).map_err(wrong)?;
    let storm = experiment.storm();
    let places = Places {
        names: roster.names.clone(),
        sites: placed.as_ref().map(|placed| placed.nodes().map(|(_, host)| host.clone()).collect()),
    };
    let has_links = !["local", "docker"].contains(&&*arguments.on);
    if placed.is_some() && !has_links {
        warn(format_args!("left out: topology and placement, since the world {} has no links", arguments.on));
    }
    // Links may lose messages, and add their own delays.
    let longest = longest_delay(&storm).filter(|_| placed.is_none() || !has_links);
    let transport = arguments.transport.unwrap_or(protocol.transport);
    let conditions = Conditions { storm, limit: experiment.limit.into(), transport, placed, places, longest };
    let live = |world: &mut dyn World, conditions| {
        live::run(shell, arguments, world, (protocol.name, roles), conditions, seed)
    };
    match arguments.on.as_str() {
        "sim" => simulated(shell, arguments, roles, conditions, seed),
        "local" => live(&mut ThisMachine, conditions),
        "docker" => live(&mut Docker::new(), conditions),
        #[cfg(unix)]
        "mininet" => {
            let usual = || Topology::default().place(&Placement::default(), &roster.names, seed);
            let placed = conditions.placed.clone().map_or_else(usual, Ok);
            match mininet::enter(&placed.map_err(anyhow::Error::msg)?)? {
                Entered::Inside(mut world) => live(&mut world, conditions),
                Entered::Ended(status) => Ok(ExitCode::from(status)),
            }
        }
        other => bail!("the world must be one of: sim local docker mininet, got `{other}`"),
    }
}

fn simulated(
    shell: &Shell,
    arguments: &Arguments,
    roles: &dyn Roles,
    mut conditions: Conditions,
    seed: u64,
) -> anyhow::Result<ExitCode> {
    let begun = wall_clock();
    if conditions.placed.is_some() {
        // The links set the delay of messages.
        conditions.storm.weather.delay = Delay::NONE;
    }
    let is_recorded = arguments.trace.is_some() || result::is_drawn(arguments, conditions.places.names.len());
    let (sim, Ending { done, outcome, times, waits }) =
        roles.simulate(&conditions, &Trial::new(seed, is_recorded));
    let real_us = real_us_since(begun);
    let recorded = sim.trace(shell.lab);
    if let (Some(path), Some(trace)) = (&arguments.trace, &recorded) {
        write_trace(trace, path).with_context(|| format!("{} cannot be written", path.display()))?;
    }
    let trace = arguments.trace.as_deref();
    let report = RunReport { outcome, done, real_us, trace, ..sim.results().report(shell.lab, waits) };
    let report = times.in_report(report);
    Ok(ExitCode::from(result::tell(shell, arguments, &report, recorded.as_ref())))
}
