//! `run` in the worlds with real sockets. Each node runs as an OS process, and the recorded trace is then
//! replayed against the same invariants as in the simulator.

use super::node::delay;
use super::run_arguments::Arguments;
use super::shell::Shell;
use crate::lab::commands::run_report;
use crate::lab::execution::clocks;
use crate::lab::execution::conditions::Conditions;
use crate::lab::execution::roles::{Roles, RunSummary};
use crate::lab::execution::worlds::MAX_PROCESSES;
use crate::lab::experiment::links;
use crate::local::process::node::Options;
use crate::local::run::driver::Description;
use crate::local::run::host_load::LoadMeter;
use crate::local::run::interrupt::Interrupt;
use crate::local::run::live_run::{KillTrigger, play};
use crate::local::run::notes::Notes;
use crate::local::run::world::World;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use anyhow::{Context, bail};
use simnet_core::monitor::Judgement;
use simnet_core::report::{INTERRUPTED, RunReport, real_us_since, wall_clock};
use std::collections::BTreeMap;
use std::process::{Command, ExitCode};
use std::time::Duration;

/// Runs the experiment `--iterations` times and reports each run. Returns the highest exit status.
pub(crate) fn run(
    shell: &Shell,
    arguments: &Arguments,
    world: &mut dyn World,
    (protocol, roles): (&str, &dyn Roles),
    mut conditions: Conditions,
    seed: u64,
    known_notes: &Notes,
) -> anyhow::Result<ExitCode> {
    let nodes = conditions.locations.names.len();
    if nodes > MAX_PROCESSES {
        bail!(
            "worlds with real sockets start one process per node and support at most {MAX_PROCESSES} nodes, got {nodes}; \
            next: reduce the node counts in the experiment's [roles], or use --on sim"
        );
    }

    // Message delay is unbounded if datagrams can be lost or a receiver can be killed.
    let may_lose = conditions.transport == TransportKind::Datagram || arguments.kill_after.is_some();
    if may_lose {
        conditions.longest = None;
    } else if let Some(longest) = &mut conditions.longest {
        *longest += Duration::from_millis(arguments.delay);
    }

    let program = crate::lab::execution::own_path::find()?;
    let json = roles.json()?.to_string();
    let command = |node: &Options| {
        let mut command = Command::new(&program);
        command.args(["node", "--protocol", protocol, "--roles", &json, "--options", &node.to_string()]);
        Ok(command)
    };

    // With `--kill-after`, kill only the nodes that keep their state on disk (`may_crash`).
    let kill_trigger = arguments.kill_after.clone().map(|after| KillTrigger {
        nodes: roles.bounds().may_crash,
        after,
        forget: arguments.wipe,
    });
    if kill_trigger.as_ref().is_some_and(|trigger| trigger.nodes.is_empty()) {
        bail!(
            "--kill-after requires nodes with durable state, and `{protocol}` has none; next: remove the flag"
        );
    }

    let mut interrupt = Interrupt::listen().context("cannot install signal handlers")?;
    let mut worst_status = 0;
    for iteration in 0..arguments.iterations {
        let started = wall_clock();
        let run = Description {
            lab: shell.lab,
            described: &roles.description(),
            roster: &roles.roster(),
            seed: seed.wrapping_add(iteration),
            faults: &conditions.storm.plan,
            transport: conditions.transport,
            wire: WireFaults::from(&conditions.storm.weather),
            delay: delay(arguments.delay),
            ambush: kill_trigger.as_ref(),
            limit: conditions.limit,
            is_traced: true,
            stages: None,
        };
        let mut notes = known_notes.clone();
        let (played, meter) = play(&run, world, &command, &mut roles.completion_check(nodes), &mut notes)?;
        let real_us = real_us_since(started);

        let trace = arguments.trace.as_deref();
        let is_shown = trace.is_some() || run_report::is_drawn(arguments, nodes);
        let labeled = if is_shown { Some(roles.labeled(played.trace.clone())) } else { None };
        if let (Some(path), Some(labeled)) = (trace, &labeled) {
            labeled.save(path).with_context(|| format!("cannot write {}", path.display()))?;
        }
        if played.interrupted {
            simnet_core::text::warn("interrupted: all nodes have been stopped");
            return Ok(ExitCode::from(INTERRUPTED));
        }

        conditions.shares_clock = world.shares_clock();
        let host = meter.map(LoadMeter::finish);
        let check_and_print = || {
            let (replayed, judged, RunSummary { done, outcome, times, log, caveats, waits }) =
                roles.replay(&conditions, &played.trace).map_err(anyhow::Error::msg)?;
            notes.add_all(times.failover_note());
            notes.add_all(caveats);
            log.save(arguments.operations.as_deref(), &conditions.locations.names)?;
            let (final_violation, unknown) = match judged {
                Judgement::Held => (None, None),
                Judgement::Broken(violation) => (Some(violation), None),
                Judgement::Unknown(what) => (None, Some(what)),
            };

            if !conditions.shares_clock {
                notes.add(clocks::note(&times));
            }

            let mut base_report = played.report(shell.lab, run.transport, &replayed, waits);
            base_report.more.insert("host".to_string(), serde_json::json!(host));
            base_report.more.insert("notes".to_string(), serde_json::json!(notes.all));
            base_report.idle_faults = notes.idle_faults;
            let machines: BTreeMap<_, _> = run.roster.names.iter().zip(world.machines()).collect();
            if !machines.is_empty() {
                base_report.more.insert("machines".to_string(), serde_json::json!(machines));
            }
            links::report_counts(&world.link_counts(), &mut base_report.more);
            let violation = base_report.violation.or(final_violation.as_ref());
            let report = times.in_report(RunReport {
                outcome,
                done,
                violation,
                unknown,
                real_us,
                trace,
                ..base_report
            });
            anyhow::Ok(run_report::print_report(shell, arguments, &report, labeled.as_ref()))
        };
        let status = interrupt.exit_during(check_and_print)?;
        worst_status = worst_status.max(status);
    }
    Ok(ExitCode::from(worst_status))
}
