//! Enters the worlds whose nodes are processes on this machine.

use crate::local::run::docker::Docker;
#[cfg(unix)]
use crate::local::run::mininet::{self, Entered};
use crate::local::run::world::{ThisMachine, World};
use anyhow::bail;
use simnet_core::WorldKind;
use simnet_core::topology::Placed;
#[cfg(unix)]
use simnet_core::topology::{Placement, Topology};
use simnet_core::trace::Name;
use std::process::ExitCode;

/// Checks that `world` has hosts for the `commands` of `--exec`.
pub(crate) fn check_exec(commands: &[String], world: &WorldKind) -> anyhow::Result<()> {
    if !commands.is_empty() && *world != WorldKind::Mininet {
        bail!("--exec needs the hosts of the mininet world, got the world {world}; next: pass --on mininet");
    }
    Ok(())
}

/// Calls `run` with `world`, whose nodes are on this machine. On Mininet, a copy of this program
/// makes that call inside the network of `placed`, or else of one switch, beside the `commands` of `--exec`.
#[cfg_attr(not(unix), allow(unused_variables))]
pub(crate) fn in_real_world(
    world: &WorldKind,
    placed: Option<Placed>,
    nodes: &[Name],
    seed: u64,
    commands: &[String],
    run: impl FnOnce(&mut dyn World) -> anyhow::Result<ExitCode>,
) -> anyhow::Result<ExitCode> {
    match world {
        WorldKind::Local => run(&mut ThisMachine),
        WorldKind::Docker => run(&mut Docker::new()),
        #[cfg(unix)]
        WorldKind::Mininet => {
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

/// The maximum number of node processes. More would overload a typical machine.
pub(crate) const MAX_PROCESSES: usize = 250;
