//! `run` in the worlds with real sockets. Each node runs as an OS process, and the recorded trace is then
//! replayed against the same invariants as in the simulator.

use super::node::delay;
use super::run_arguments::Arguments;
use super::shell::Shell;
use crate::lab::commands::run_report;
use crate::lab::execution::clocks;
use crate::lab::execution::conditions::Conditions;
use crate::lab::execution::erased_setup::{ErasedSetup, RunSummary};
use crate::lab::execution::worlds::MAX_PROCESSES;
use crate::lab::experiment::links;
use crate::local::process::node::Options;
use crate::local::run::driver::Description;
use crate::local::run::host_load::{HostLoad, LoadMeter};
use crate::local::run::interrupt::Interrupt;
use crate::local::run::live_run::{KillTrigger, LiveRunResult, play};
use crate::local::run::notes::Notes;
use crate::local::run::world::World;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use anyhow::{Context, bail};
use simnet_core::monitor::Judgement;
use simnet_core::report::{INTERRUPTED, RunReport, real_us_since, wall_clock};
use simnet_core::trace::Trace;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

/// Runs the experiment `--iterations` times and reports each run. Returns the highest exit status.
pub(crate) fn run(
    shell: &Shell,
    arguments: &Arguments,
    world: &mut dyn World,
    (protocol, setup): (&str, &dyn ErasedSetup),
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

    conditions.longest = longest_delay(&conditions, arguments);
    let mut runner = Runner {
        shell,
        arguments,
        protocol,
        setup,
        conditions,
        program: crate::lab::execution::own_path::find()?,
        kill_trigger: kill_trigger(arguments, protocol, setup)?,
    };

    let mut interrupt = Interrupt::listen().context("cannot install signal handlers")?;
    let mut worst_status = 0;
    for iteration in 0..arguments.iterations {
        let Some(finished) = runner.run_once(world, seed.wrapping_add(iteration), known_notes.clone())?
        else {
            simnet_core::text::warn("interrupted: all nodes have been stopped");
            return Ok(ExitCode::from(INTERRUPTED));
        };
        runner.conditions.shares_clock = world.shares_clock();
        let status = interrupt.exit_during(|| runner.check_and_print(&*world, finished))?;
        worst_status = worst_status.max(status);
    }
    Ok(ExitCode::from(worst_status))
}

/// Returns the bound on a message's delay. There is none if datagrams can be lost or a receiver can be killed.
fn longest_delay(conditions: &Conditions, arguments: &Arguments) -> Option<Duration> {
    if conditions.transport == TransportKind::Datagram || arguments.kill_after.is_some() {
        return None;
    }
    Some(conditions.longest? + Duration::from_millis(arguments.delay))
}

/// Returns the trigger for `--kill-after`, which kills only the nodes that keep their state on disk.
fn kill_trigger(
    arguments: &Arguments,
    protocol: &str,
    setup: &dyn ErasedSetup,
) -> anyhow::Result<Option<KillTrigger>> {
    let Some(after) = arguments.kill_after.clone() else { return Ok(None) };
    let nodes = setup.bounds().may_crash;
    if nodes.is_empty() {
        bail!(
            "--kill-after requires nodes with durable state, and `{protocol}` has none; next: remove the flag"
        );
    }
    Ok(Some(KillTrigger { nodes, after, forget: arguments.wipe }))
}

/// What all iterations of an experiment share.
struct Runner<'a> {
    shell: &'a Shell,
    arguments: &'a Arguments,
    protocol: &'a str,
    setup: &'a dyn ErasedSetup,
    conditions: Conditions,
    /// The lab's binary, which also runs each node.
    program: PathBuf,
    kill_trigger: Option<KillTrigger>,
}

/// A run whose nodes have stopped, and whose trace is not checked yet.
struct FinishedRun {
    result: LiveRunResult,
    /// The trace with its labels, if it is saved or drawn.
    labeled: Option<Trace>,
    host_load: Option<HostLoad>,
    notes: Notes,
    real_us: u64,
}

impl Runner<'_> {
    /// Runs the nodes once, and saves the trace. Returns `None` if a signal has interrupted the run.
    fn run_once(
        &self,
        world: &mut dyn World,
        seed: u64,
        mut notes: Notes,
    ) -> anyhow::Result<Option<FinishedRun>> {
        let json = self.setup.json()?.to_string();
        let command = |node: &Options| {
            let mut command = Command::new(&self.program);
            command.args([
                "node",
                "--protocol",
                self.protocol,
                "--roles",
                &json,
                "--options",
                &node.to_string(),
            ]);
            Ok(command)
        };

        let started = wall_clock();
        let description = Description {
            lab: self.shell.lab,
            described: &self.setup.description(),
            roster: &self.setup.roster(),
            seed,
            faults: &self.conditions.storm.plan,
            transport: self.conditions.transport,
            wire: WireFaults::from(&self.conditions.storm.weather),
            delay: delay(self.arguments.delay),
            kill_trigger: self.kill_trigger.as_ref(),
            limit: self.conditions.limit,
            is_traced: true,
            stages: None,
        };
        let nodes = self.conditions.locations.names.len();
        let (result, meter) =
            play(&description, world, &command, &mut self.setup.completion_check(nodes), &mut notes)?;
        let real_us = real_us_since(started);

        let labeled = self.label_and_save(&result.trace)?;
        if result.interrupted {
            return Ok(None);
        }
        Ok(Some(FinishedRun { result, labeled, host_load: meter.map(LoadMeter::finish), notes, real_us }))
    }

    /// Labels `trace`, and writes it to the file of `--trace`. Returns `None` if it is neither saved nor drawn.
    fn label_and_save(&self, trace: &Trace) -> anyhow::Result<Option<Trace>> {
        let path = self.arguments.trace.as_deref();
        if path.is_none() && !run_report::is_drawn(self.arguments, self.conditions.locations.names.len()) {
            return Ok(None);
        }
        let labeled = self.setup.labeled(trace.clone());
        if let Some(path) = path {
            labeled.save(path).with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(Some(labeled))
    }

    /// Replays the run's trace under the invariants, prints its report, and returns its exit status.
    fn check_and_print(&self, world: &dyn World, finished: FinishedRun) -> anyhow::Result<u8> {
        let FinishedRun { result, labeled, host_load, mut notes, real_us } = finished;
        let (replayed, judged, RunSummary { done, outcome, times, log, caveats, waits }) =
            self.setup.replay(&self.conditions, &result.trace).map_err(anyhow::Error::msg)?;
        notes.add_all(times.failover_note());
        notes.add_all(caveats);
        log.save(self.arguments.operations.as_deref(), &self.conditions.locations.names)?;
        if !self.conditions.shares_clock {
            notes.add(clocks::note(&times));
        }

        let (final_violation, unknown) = match judged {
            Judgement::Held => (None, None),
            Judgement::Broken(violation) => (Some(violation), None),
            Judgement::Unknown(what) => (None, Some(what)),
        };

        let mut base_report = result.report(self.shell.lab, self.conditions.transport, &replayed, waits);
        base_report.more.insert("host".to_string(), serde_json::json!(host_load));
        base_report.more.extend(self.conditions.timeouts_for_report());
        base_report.more.insert("notes".to_string(), serde_json::json!(notes.all));
        base_report.idle_faults = notes.idle_faults;
        let roster = self.setup.roster();
        let machines: BTreeMap<_, _> = roster.names.iter().zip(world.machines()).collect();
        if !machines.is_empty() {
            base_report.more.insert("machines".to_string(), serde_json::json!(machines));
        }
        links::report_counts(&world.link_counts(), &mut base_report.more);

        let violation = base_report.violation.or(final_violation.as_ref());
        let trace = self.arguments.trace.as_deref();
        let report =
            times.in_report(RunReport { outcome, done, violation, unknown, real_us, trace, ..base_report });
        Ok(run_report::print_report(self.shell, self.arguments, &report, labeled.as_ref()))
    }
}
