//! `run --on` a world with real sockets: the nodes as processes, their traces replayed under the rules of the simulated world.

use super::node::delay;
use super::result;
use super::roles::{Conditions, Ending, Roles};
use super::run::Arguments;
use super::shell::Shell;
use crate::campaign::write_trace;
use crate::local::fault_injector::BadWire;
use crate::local::live_run::{Ambush, Description, play};
use crate::local::node::Options;
use crate::local::transport::TransportKind;
use crate::local::world::World;
use crate::monitor::Judgement;
use crate::report::{INTERRUPTED, RunReport, real_us_since, wall_clock};
use anyhow::{Context, bail};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// More processes than this overload a usual machine.
const MOST_PROCESSES: usize = 250;

/// Runs as often as asked, and reports each run. The exit status is the worst.
pub(super) fn run(
    shell: &Shell,
    arguments: &Arguments,
    world: &mut dyn World,
    (protocol, roles): (&str, &dyn Roles),
    mut conditions: Conditions,
    seed: u64,
) -> anyhow::Result<ExitCode> {
    let nodes = conditions.places.names.len();
    if nodes > MOST_PROCESSES {
        bail!(
            "a world with real sockets runs {MOST_PROCESSES} nodes at most, each as a process, got {nodes}: lower the numbers of [roles] in \
             the experiment, or run it with --on sim"
        );
    }
    // Datagrams may be lost, and so may the messages to a node that is killed.
    let may_lose = conditions.transport == TransportKind::Datagram || arguments.kill_after.is_some();
    conditions.longest = conditions
        .longest
        .filter(|_| !may_lose)
        .map(|longest| longest + Duration::from_millis(arguments.delay));
    let mut worst = 0;
    for iteration in 0..arguments.iterations {
        let seed = seed.wrapping_add(iteration);
        worst = worst.max(once(shell, arguments, world, (protocol, roles), &conditions, seed)?);
        if worst == INTERRUPTED {
            break;
        }
    }
    Ok(ExitCode::from(worst))
}

fn once(
    shell: &Shell,
    arguments: &Arguments,
    world: &mut dyn World,
    (protocol, roles): (&str, &dyn Roles),
    conditions: &Conditions,
    seed: u64,
) -> anyhow::Result<u8> {
    let program = std::env::current_exe().context("the path of this program cannot be found out")?;
    let json = roles.json()?.to_string();
    let command = |node: &Options| {
        let mut command = Command::new(&program);
        command.args(["node", "--protocol", protocol, "--roles", &json]);
        command.args(["--options", &node.to_string()]);
        Ok(command)
    };
    let (roster, ambush) = (roles.roster(), ambush(arguments, protocol, roles)?);
    let begun = wall_clock();
    let run = Description {
        lab: shell.lab,
        described: &roles.words(),
        names: roster.names.clone(),
        seed,
        faults: &conditions.storm.plan,
        transport: conditions.transport,
        wire: BadWire::from(&conditions.storm.weather),
        delay: delay(arguments.delay),
        joining: roster.joining(),
        ambush: ambush.as_ref(),
        limit: conditions.limit,
    };
    let played = play(&run, world, &command, &mut roles.follower(run.names.len()))?;
    let real_us = real_us_since(begun);
    if let Some(path) = &arguments.trace {
        write_trace(&played.trace, path).with_context(|| format!("{} cannot be written", path.display()))?;
    }
    if played.interrupted {
        crate::text::warn("interrupted: all nodes have ended");
        return Ok(INTERRUPTED);
    }
    let (replayed, judged, Ending { done, outcome, times, waits }) =
        roles.replay(conditions, &played.trace).map_err(anyhow::Error::msg)?;
    let (judged, unknown) = match judged {
        Judgement::Held => (None, None),
        Judgement::Broken(violation) => (Some(violation), None),
        Judgement::Unknown(what) => (None, Some(what)),
    };
    let told = RunReport::of_played(shell.lab, run.transport, &played, &replayed, waits);
    let violation = told.violation.or(judged.as_ref());
    let trace = arguments.trace.as_deref();
    let report = times.in_report(RunReport { outcome, done, violation, unknown, real_us, trace, ..told });
    Ok(result::tell(shell, arguments, &report, Some(&played.trace)))
}

/// The kills of `--kill-after`: of the nodes that keep their memory on a disk, since only they may crash.
fn ambush(arguments: &Arguments, protocol: &str, roles: &dyn Roles) -> anyhow::Result<Option<Ambush>> {
    let Some(after) = arguments.kill_after.clone() else { return Ok(None) };
    let nodes = roles.bounds().may_crash;
    if nodes.is_empty() {
        bail!(
            "--kill-after is for nodes that keep their memory on a disk, and no node of `{protocol}` does: leave it out"
        );
    }
    Ok(Some(Ambush { nodes, after, forget: arguments.forget }))
}
