//! `run --on` a world with real sockets: the nodes as processes, their traces replayed under the rules of the simulated world.

use super::node::delay;
use super::result;
use super::roles::{Conditions, Ending, Roles};
use super::run::Arguments;
use super::shell::Shell;
use crate::local::fault_injector::BadWire;
use crate::local::live_run::{Ambush, Description, play};
use crate::local::node::Options;
use crate::local::transport::TransportKind;
use crate::local::world::World;
use anyhow::{Context, bail};
use simnet_core::campaign::write_trace;
use simnet_core::monitor::Judgement;
use simnet_core::report::{INTERRUPTED, RunReport, real_us_since, wall_clock};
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
    let added = Duration::from_millis(arguments.delay);
    conditions.longest = conditions.longest.filter(|_| !may_lose).map(|longest| longest + added);
    let program = std::env::current_exe().context("the path of this program cannot be found out")?;
    let json = roles.json()?.to_string();
    let command = |node: &Options| {
        let mut command = Command::new(&program);
        command.args(["node", "--protocol", protocol, "--roles", &json, "--options", &node.to_string()]);
        Ok(command)
    };
    // Only nodes that keep their memory on a disk may crash.
    let ambush = |after| Ambush { nodes: roles.bounds().may_crash, after, forget: arguments.forget };
    let ambush = arguments.kill_after.clone().map(ambush);
    if ambush.as_ref().is_some_and(|ambush| ambush.nodes.is_empty()) {
        bail!(
            "--kill-after is for nodes that keep their memory on a disk, and no node of `{protocol}` does: leave it out"
        );
    }
    let mut worst = 0;
    for iteration in 0..arguments.iterations {
        let begun = wall_clock();
        let run = Description {
            lab: shell.lab,
            described: &roles.words(),
            roster: &roles.roster(),
            seed: seed.wrapping_add(iteration),
            faults: &conditions.storm.plan,
            transport: conditions.transport,
            wire: BadWire::from(&conditions.storm.weather),
            delay: delay(arguments.delay),
            ambush: ambush.as_ref(),
            limit: conditions.limit,
        };
        let played = play(&run, world, &command, &mut roles.follower(nodes))?;
        let (real_us, trace) = (real_us_since(begun), arguments.trace.as_deref());
        if let Some(path) = trace {
            write_trace(&played.trace, path)
                .with_context(|| format!("{} cannot be written", path.display()))?;
        }
        if played.interrupted {
            simnet_core::text::warn("interrupted: all nodes have ended");
            return Ok(ExitCode::from(INTERRUPTED));
        }
        let (replayed, judged, Ending { done, outcome, times, waits }) =
            roles.replay(&conditions, &played.trace).map_err(anyhow::Error::msg)?;
        let (judged, unknown) = match judged {
            Judgement::Held => (None, None),
            Judgement::Broken(violation) => (Some(violation), None),
            Judgement::Unknown(what) => (None, Some(what)),
        };
        let told = played.report(shell.lab, run.transport, &replayed, waits);
        let violation = told.violation.or(judged.as_ref());
        let report = times.in_report(RunReport { outcome, done, violation, unknown, real_us, trace, ..told });
        worst = worst.max(result::tell(shell, arguments, &report, Some(&played.trace)));
    }
    Ok(ExitCode::from(worst))
}
