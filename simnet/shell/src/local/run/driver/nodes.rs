//! Starts, kills, restarts, pauses and resumes the nodes' processes.

use super::{Driver, Node, Restart};
use crate::local::process::node::Options;
use crate::local::record::merge::event;
use crate::local::run::actions::Action;
use crate::local::run::injection::Injection;
use crate::local::run::injection_method::Means;
use crate::local::run::launch::Launch;
use crate::local::run::live_run::{LiveRunError, RunEvent, failed, traces};
use crate::local::run::world::{ProcessSignal, signal_group};
use crate::local::wire::fault_injector::WireFaults;
use simnet_core::NodeId;
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::trace::Kind;
use std::io;
use std::process::Stdio;
use tokio::time::Instant;

impl Driver<'_> {
    /// Kills and restarts `node` if it has halted after its trigger message, and a peer has received that
    /// message.
    pub(super) async fn kill_if_triggered(
        &mut self,
        launch: &mut Launch,
        node: NodeId,
    ) -> Result<(), LiveRunError> {
        if let Node { is_halted: true, trigger_received: true, was_killed: false, .. } =
            self.nodes[node.index()]
        {
            self.kill(launch, node).await?;
            self.begin_restart(launch, node, None).await?;
        }
        Ok(())
    }

    /// Kills a node that is up.
    pub(super) async fn kill(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
        let name = self.name(node);
        let began_us = micros(self.elapsed());
        if launch.process_group(node).is_some() {
            for output in launch.kill_program(node).await {
                self.report(RunEvent::Told(node, output), true)?;
            }
        } else if let Some(process) = launch.process_id(node) {
            self.world.kill(node, process).map_err(failed(format!("could not kill {name}")))?;
        }
        launch.kill(node).await.map_err(failed(format!("could not kill {name}")))?;
        warn(format_args!("killed {name}"));
        // Killing is quick, whereas passing on the last lines or removing a container is not.
        let crash = Injection::exact(event(began_us, Kind::Crash, Some(name)));
        self.injections.push(Injection { window_us: began_us..=micros(self.elapsed()), ..crash });
        self.kills += 1;
        // A kill trigger fires at most once per node, so reset its state.
        let Node { rules, up_since, .. } = std::mem::take(&mut self.nodes[node.index()]);
        self.nodes[node.index()] =
            Node { was_killed: true, is_down: true, rules, up_since, ..Node::default() };
        self.report(RunEvent::Killed(node), false)
    }

    /// Spawns a new process for a killed node. That can take seconds, so the driver does not wait for it.
    pub(super) async fn begin_restart(
        &mut self,
        launch: &mut Launch,
        node: NodeId,
        action: Option<Action>,
    ) -> Result<(), LiveRunError> {
        if !self.nodes[node.index()].is_down {
            return Ok(());
        }
        let spawned = async { launch.respawn(node, self.command(node)?).await };
        spawned.await.map_err(failed(format!("could not restart {}", self.name(node))))?;
        self.nodes[node.index()].restart = Some(Restart { spawned: Instant::now(), action });
        Ok(())
    }

    /// Subjects a node whose new process is listening to the current faults, and starts it.
    pub(super) async fn finish_restart(
        &mut self,
        launch: &mut Launch,
        node: NodeId,
    ) -> Result<(), LiveRunError> {
        let name = self.name(node);
        self.world.restarted(node);
        let cuts = self.cuts.all();
        if !cuts.is_empty() {
            self.world.cut(&cuts).map_err(failed(format!("could not reapply the partition to {name}")))?;
        }
        self.send_rules(launch, node).await;
        launch.join(node).await;
        warn(format_args!("restarted {name}"));

        let now = self.elapsed();
        let state = &mut self.nodes[node.index()];
        state.is_down = false;
        state.up_since = now;
        let action = state.restart.take().and_then(|restart| restart.action);
        let step = action.and_then(|action| self.step_of(&action));
        self.injections
            .push(Injection { step, ..Injection::exact(event(micros(now), Kind::Restart, Some(name))) });
        self.report(RunEvent::Restarted(node), false)
    }

    /// Pauses a node on behalf of `fault`, unless it is down or already paused.
    pub(super) fn pause(&mut self, launch: &Launch, node: NodeId, fault: usize) -> Result<(), LiveRunError> {
        let name = self.name(node);
        let state = &mut self.nodes[node.index()];
        // As in the simulation, a pause ends with the process that it has hit.
        state.rules.retain(|rule| rule.fault != fault);
        if state.is_down || state.paused_by.is_some() {
            let condition = if state.is_down { "was down" } else { "was already paused" };
            self.note_no_effect(fault, node, condition);
            return Ok(());
        }
        state.paused_by = Some(fault);
        let Some(process) = launch.process_id(node) else {
            self.note_no_effect(fault, node, "had exited");
            return Ok(());
        };
        if let Some(group) = launch.process_group(node) {
            signal_group(group, ProcessSignal::Stop);
        } else if self.means[fault] == Means::World {
            self.world.pause(node, process).map_err(failed(format!("could not pause {name}")))?;
        }
        warn(format_args!("paused {name}"));
        let at_us = self.effective_us(fault, self.faults[fault].scheduled.at.0);
        self.injections.push(Injection::exact(event(at_us, Kind::Pause, Some(name))));
        // The search takes a while, so it follows the recorded start of the pause.
        if let Some(group) = launch.process_group(node) {
            self.nodes[node.index()].paused_descendants.pause(group, launch.program_id(node));
        }
        Ok(())
    }

    /// Resumes a node if it is paused.
    pub(super) fn resume(&mut self, launch: &Launch, node: NodeId) -> Result<(), LiveRunError> {
        let name = self.name(node);
        let Some(fault) = self.nodes[node.index()].paused_by.take() else { return Ok(()) };
        let Some(process) = launch.process_id(node) else { return Ok(()) };
        // Record this before resuming the node, so that it precedes the node's next events.
        let at_us = self.effective_us(fault, self.faults[fault].until_us());
        self.injections.push(Injection::exact(event(at_us, Kind::Resume, Some(name.clone()))));
        if let Some(group) = launch.process_group(node) {
            self.nodes[node.index()].paused_descendants.release(ProcessSignal::Continue);
            signal_group(group, ProcessSignal::Continue);
        } else if self.means[fault] == Means::World {
            self.world.resume(node, process).map_err(failed(format!("could not resume {name}")))?;
        }
        warn(format_args!("resumed {name}"));
        Ok(())
    }

    /// Builds the command that starts or restarts a node on its host.
    pub(super) fn command(&self, node: NodeId) -> io::Result<tokio::process::Command> {
        let description = self.description;
        let name = self.name(node);
        let host = &self.hosts[node.index()];
        let is_restart = self.nodes[node.index()].was_killed;
        let kill_trigger = description.kill_trigger;
        let data = match kill_trigger {
            // A new directory name makes the node restart without its data.
            Some(trigger) if trigger.forget && is_restart => format!("{name}-{}", self.kills),
            _ => name.to_string(),
        };
        let halt_after = match kill_trigger {
            Some(trigger) if !is_restart && trigger.nodes.contains(&node) => Some(trigger.after.clone()),
            _ => None,
        };
        // As in the simulation, a restarted node must not draw the numbers of an earlier incarnation. Only the upper
        // bits change, because a study gives consecutive seeds to its runs.
        let seed = if is_restart { description.seed ^ (self.kills << 40) } else { description.seed };

        let options = Options {
            lab: description.lab.to_string(),
            run_text: format!("{}, over {}", description.described, description.transport),
            run: self.run,
            transport: description.transport,
            wire: if description.transport.has_datagrams() { description.wire } else { WireFaults::NONE },
            seed,
            names: description.roster.names.clone(),
            me: node,
            // A placeholder: `Launch` sends the real start time once all nodes are listening.
            epoch_us: self.run,
            data: Some(host.folder.join("data").join(data)),
            traces: Some(traces(&host.folder)),
            delay: description.delay,
            halt_after,
            watched_message: kill_trigger.map(|trigger| trigger.after.clone()),
        };
        let mut command = host.wrap((self.command)(&options)?);
        command.stderr(Stdio::inherit());
        Ok(command.into())
    }
}
