//! The `run` command, which runs one experiment in one world. The `course` tool depends on its JSON report.

use super::live;
use super::shell::Shell;
use crate::lab::commands::run_arguments::Arguments;
use crate::lab::commands::run_report;
use crate::lab::commands::shell::protocol_of;
use crate::lab::execution::conditions::Conditions;
use crate::lab::execution::erased_setup::{ErasedSetup, RunSummary};
use crate::lab::execution::scaling::{Scaled, scale};
use crate::lab::execution::tool::{exit_when_tool_dies, is_run_by_tool};
use crate::lab::execution::worlds::{check_exec, in_real_world};
use crate::lab::execution::{faults, long_run};
use crate::lab::experiment::ignored_keys::Keys;
use crate::lab::experiment::{self, DEFAULT_SEED, links, read, shown, timeouts};
use crate::lab::operations::NodeLocations;
use crate::lab::protocol::test_case::longest_delay;
use crate::local::run::kubernetes::{Kubernetes, Settings, Target};
use crate::local::run::notes::Notes;
use anyhow::{Context, anyhow, bail};
use simnet_core::WorldKind;
use simnet_core::campaign::Trial;
use simnet_core::delay::Delay;
use simnet_core::report::{RunReport, real_us_since, wall_clock};
use simnet_core::text::warn;
use std::process::ExitCode;
use std::time::Duration;

/// Runs the experiment and prints its report.
pub(crate) fn run(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let path = arguments.experiment.as_deref();
    let protocol = protocol_of(shell, arguments.protocol.as_deref(), path)?;
    check_exec(&arguments.exec, &arguments.on)?;
    for (flag, is_given) in
        [("--image", arguments.image.is_some()), ("--resources", arguments.resources.is_some())]
    {
        if is_given && arguments.on != WorldKind::Kubernetes {
            bail!(
                "{flag} applies only to the kubernetes world, got the world {}; next: remove it",
                arguments.on
            );
        }
    }
    exit_when_tool_dies();

    let mut file = experiment::shared(path)?;
    let keys = Keys::read(path)?;
    let setup = (protocol.read)(path)?;
    let seed = arguments.seed.or(file.seed).unwrap_or(DEFAULT_SEED);
    let topology = file.topology.take();
    let mentions_multicast = topology.as_ref().is_some_and(|topology| topology.multicast.is_some());
    let placement = file.placement.take();
    let default_network = (protocol.default_network)();
    let mut experiment = file.experiment(default_network);
    if !keys.has("network.fifo") {
        experiment.network.fifo = default_network.fifo;
    }

    let invalid = |error| anyhow!("{}: {error}", shown(path));
    setup.check().map_err(invalid)?;
    if arguments.on == WorldKind::Sim {
        setup.check_simulated().map_err(invalid)?;
    }
    let roster = setup.roster();
    faults::check_targets(&experiment.faults, &roster, setup.has_leader()).map_err(invalid)?;
    let placed = experiment::place(topology, placement.clone(), &roster.names, seed).map_err(invalid)?;

    let round_trip = timeouts::longest_round_trip(placed.as_ref(), experiment.network.delay);
    let Scaled { setup, timeouts, note } = scale(setup, &keys, round_trip).with_context(|| shown(path))?;
    let setup = &*setup;

    let storm = experiment.storm();
    let locations = NodeLocations::new(&roster.names, placed.as_ref());
    let has_links = arguments.on.has_links();

    // The links of a simulated or emulated topology can drop and delay messages, so a run that uses them has
    // no maximum message delay.
    let longest = if placed.is_some() && has_links { None } else { longest_delay(&storm) };
    let transport = arguments.transport.unwrap_or(protocol.transport);
    let mut known_notes = notes_on_keys(&keys, &arguments.on, setup);
    known_notes.extend(note);
    if let Some(placed) = &placed
        && has_links
    {
        links::check(placed.graph(), &arguments.on, transport).map_err(invalid)?;
        known_notes.extend(links::notes(placed, placement.as_ref()));
    }
    // Without a topology, Mininet connects all hosts to one switch.
    let counts_bytes = (placed.is_some() && has_links) || arguments.on == WorldKind::Mininet;
    if counts_bytes && setup.multicasts() && !mentions_multicast {
        known_notes.push(links::MISSING_MULTICAST.to_string());
    }
    let claims = path.map(read::<experiment::Claims>).transpose()?;
    let measure = claims.unwrap_or_default().measure;
    let limit = timeouts.scaled.get("limit").copied().unwrap_or(experiment.limit).into();
    let with_series = arguments.time_series;
    let conditions = Conditions {
        storm,
        limit,
        timeouts,
        transport,
        placed,
        locations,
        longest,
        measure,
        with_series,
        shares_clock: true,
    };

    // A report for people lists the notes, so they are not printed before it.
    let is_quiet = is_run_by_tool() || run_report::is_interactive(arguments);
    let mut notes = Notes { is_quiet, ..Notes::default() };
    match &arguments.on {
        WorldKind::Sim => {
            notes.add_all(known_notes);
            simulated(shell, arguments, setup, conditions, seed, notes)
        }
        world @ (WorldKind::Local | WorldKind::Docker | WorldKind::Mininet) => {
            in_real_world(world, conditions.placed.clone(), &roster.names, seed, &arguments.exec, |world| {
                // On Mininet, two copies of this program run the code above, but only one gets here.
                notes.add_all(known_notes);
                live::run(shell, arguments, world, (protocol.name, setup), conditions, seed, &notes)
            })
        }
        WorldKind::Kubernetes => {
            let mut world = kubernetes(shell, arguments, limit)?;
            notes.add_all(known_notes);
            live::run(shell, arguments, &mut world, (protocol.name, setup), conditions, seed, &notes)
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

/// Returns the notes on the `keys` that have no effect in `world` or with `setup`.
fn notes_on_keys(keys: &Keys, world: &WorldKind, setup: &dyn ErasedSetup) -> Vec<String> {
    let mut notes = keys.ignored_in(world);
    if let Some((overriding, overridden)) = setup.overridden_keys() {
        let overridden: Vec<String> = overridden.iter().map(|key| format!("roles.{key}")).collect();
        notes.extend(keys.note(&overridden, &format!("roles.{overriding} takes precedence")));
    }
    notes
}

fn simulated(
    shell: &Shell,
    arguments: &Arguments,
    setup: &dyn ErasedSetup,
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
        arguments.trace.is_some() || run_report::is_drawn(arguments, conditions.locations.names.len());
    let (sim, RunSummary { done, outcome, times, log, caveats, waits }, link_counts) =
        long_run::watch(conditions.limit, || {
            setup.simulate(&conditions, &Trial::new(seed, is_recorded), &mut notes)
        });
    let real_us = real_us_since(started);
    notes.add_all(times.failover_note());
    notes.add_all(caveats);
    log.save(arguments.operations.as_deref(), &conditions.locations.names)?;
    drop(log);

    let recorded = sim.trace(shell.lab);
    if let (Some(path), Some(trace)) = (&arguments.trace, &recorded) {
        trace.save(path).with_context(|| format!("cannot write {}", path.display()))?;
    }

    let trace = arguments.trace.as_deref();
    let report = RunReport { outcome, done, real_us, trace, ..sim.results().report(shell.lab, waits) };
    let mut report = times.in_report(report);
    links::report_counts(&link_counts, &mut report.more);
    report.more.extend(conditions.timeouts_for_report());
    report.more.insert("notes".to_string(), notes.all.into());
    Ok(ExitCode::from(run_report::print_report(shell, arguments, &report, recorded.as_ref())))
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
