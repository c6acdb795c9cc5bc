//! Plans the faults of a live run, and begins and ends each of them.

use super::{Description, Driver};
use crate::local::record::merge::event;
use crate::local::run::actions::{Action, ActionKind, actions_of, links_of, rules_of, sort};
use crate::local::run::injection::Injection;
use crate::local::run::injection_method::{self, Means, is_cut};
use crate::local::run::launch::Launch;
use crate::local::run::live_run::{LiveRunError, failed};
use crate::local::run::world::{Change, Cuts, PacketLoss};
use simnet_core::NodeId;
use simnet_core::fault::Fault;
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::trace::{Event, Kind};

impl Driver<'_> {
    /// Chooses the means of each fault, and returns the actions of those that can be injected.
    pub(super) fn plan_faults(&mut self) -> Vec<Action> {
        let &Description { roster, transport, is_traced, .. } = self.description;
        let transport = if is_traced { Some(transport) } else { None };
        let mut actions = Vec::new();
        for (fault, planned) in self.faults.iter().enumerate() {
            let means = injection_method::choose(planned, self.world, transport, self.notes);
            self.means.push(means);
            if means == Means::Unsupported {
                continue;
            }

            let own_actions = actions_of(fault, planned, &roster.names);
            if own_actions.is_empty() {
                self.notes.add(format!("skipping {planned}, because it names an unknown node"));
            }
            actions.extend(own_actions);
            if means == Means::Nodes {
                for (node, rule) in rules_of(fault, planned, &roster.names) {
                    self.nodes[node.index()].rules.push(rule);
                }
            }
        }
        actions
    }

    /// Sends the listening nodes their rules, and begins the faults of time 0. Injecting a fault takes a while, so a
    /// message or a whole short run could otherwise escape it.
    pub(super) async fn prepare_faults(
        &mut self,
        launch: &mut Launch,
        actions: &mut Vec<Action>,
    ) -> Result<(), LiveRunError> {
        for node in self.ids() {
            self.send_rules(launch, node).await;
        }
        while let Some(position) =
            actions.iter().position(|action| action.at.is_zero() && self.begins_fault(action))
        {
            let action = actions.remove(position);
            self.perform(launch, action, actions).await?;
        }
        Ok(())
    }

    /// Returns whether `action` begins a fault or a link cut.
    pub(super) fn begins_fault(&self, action: &Action) -> bool {
        use ActionKind::*;
        match action.effect {
            AimAtLeader | Kill(_) | Pause(_) | Impair(_) => true,
            Change(position) => !self.changes[position].heals,
            Join(_) | Restart(_) | Resume(_) | Heal => false,
        }
    }

    /// Sends a node's new process its rules. Even an empty list makes it report the overflows that a fault causes.
    pub(super) async fn send_rules(&self, launch: &mut Launch, node: NodeId) {
        let has_faults = !self.faults.is_empty() || !self.changes.is_empty();
        if has_faults && self.description.is_traced && self.world.lets_nodes_apply_faults() {
            launch.add_rules(node, self.nodes[node.index()].rules.clone()).await;
        }
    }

    /// Makes the current leader the target of `fault`, and adds the fault's actions to `remaining`.
    async fn aim_at_leader(&mut self, launch: &mut Launch, fault: usize, remaining: &mut Vec<Action>) {
        let nodes = &self.description.roster.names;
        let planned = &mut self.faults[fault];
        let Some(leader) = launch.leader() else {
            self.notes.add(planned.no_leader_note());
            return;
        };
        planned.aim_at(&nodes[leader.index()]);
        remaining.splice(..0, actions_of(fault, planned, nodes));
        sort(remaining);

        if self.means[fault] == Means::Nodes {
            for (node, rule) in rules_of(fault, planned, nodes) {
                let state = &mut self.nodes[node.index()];
                state.rules.push(rule.clone());
                if !state.is_down {
                    launch.add_rules(node, vec![rule]).await;
                }
            }
        }
    }

    /// Performs `action`, which may add further actions to `remaining`.
    pub(super) async fn perform(
        &mut self,
        launch: &mut Launch,
        action: Action,
        remaining: &mut Vec<Action>,
    ) -> Result<(), LiveRunError> {
        let fault = action.fault;
        let began_us = micros(self.elapsed());
        let earlier = self.injections.len();
        match action.effect {
            ActionKind::AimAtLeader => self.aim_at_leader(launch, fault, remaining).await,
            ActionKind::Join(node) => {
                self.nodes[node.index()].up_since = self.elapsed();
                launch.join(node).await;
            }
            ActionKind::Kill(node) if !self.nodes[node.index()].is_down => {
                self.kill(launch, node).await?;
                self.nodes[node.index()].crashed_by = Some(fault);
            }
            ActionKind::Restart(node) if self.nodes[node.index()].crashed_by == Some(fault) => {
                return self.begin_restart(launch, node, Some(action)).await;
            }
            ActionKind::Pause(node) => self.pause(launch, node, fault)?,
            ActionKind::Resume(node) if self.nodes[node.index()].paused_by == Some(fault) => {
                self.resume(launch, node)?
            }
            // As in the simulation, a fault that finds its node down or paused neither begins nor ends.
            ActionKind::Kill(node) => self.note_no_effect(fault, node, "was down"),
            ActionKind::Restart(_) | ActionKind::Resume(_) => {}
            ActionKind::Impair(ref links) => self.impair(fault, links)?,
            ActionKind::Heal => self.heal(fault)?,
            ActionKind::Change(position) => {
                let Change { heals, kind: name, described, .. } = self.changes[position].clone();
                let changed = self.world.change(position);
                changed.map_err(failed(format!("{described}: could not change the network")))?;
                warn(&described);
                let kind = if heals { Kind::Heal } else { Kind::Partition };
                self.record_change(micros(self.elapsed()), kind, name, described);
            }
        }

        if self.injections.len() > earlier
            && let Some(step) = self.step_of(&action)
        {
            self.injections[earlier].step = Some(step);
            self.injections[earlier].window_us = began_us..=micros(self.elapsed());
            self.injections[earlier].links = self.links_hit_by(&action);
        }
        Ok(())
    }

    /// Returns the links between nodes that `action` may affect.
    fn links_hit_by(&self, action: &Action) -> Cuts {
        let fault = match action.effect {
            // Any path may lead over a link of the topology.
            ActionKind::Change(_) => &Fault::OneWay { from: Vec::new(), to: Vec::new() },
            _ => &self.faults[action.fault].scheduled.fault,
        };
        links_of(fault, &self.description.roster.names).unwrap_or_default()
    }

    /// Begins a fault on `links`.
    fn impair(&mut self, fault: usize, links: &Cuts) -> Result<(), LiveRunError> {
        let scheduled = &self.faults[fault].scheduled;
        let planned_us = scheduled.at.0;
        let kind = if is_cut(&scheduled.fault) { Kind::Partition } else { Kind::Fault };

        if self.means[fault] == Means::Nodes {
            self.idle_faults.insert(fault);
        } else if let Fault::Loss { chance, .. } = scheduled.fault {
            let (senders, receivers) = links.iter().copied().unzip();
            self.losses.insert(fault, PacketLoss { senders, receivers, chance });
            self.apply_losses()?;
        } else {
            let all = self.cuts.cut(fault, links.clone());
            self.world.cut(&all).map_err(failed("could not partition the network"))?;
        }
        self.record_link_fault(kind, fault, planned_us);
        Ok(())
    }

    /// Ends a fault on links.
    fn heal(&mut self, fault: usize) -> Result<(), LiveRunError> {
        // Record the heal before restoring the links, so that it precedes any message that crosses them.
        self.record_link_fault(Kind::Heal, fault, self.faults[fault].until_us());
        if self.means[fault] == Means::Nodes {
            Ok(())
        } else if self.losses.remove(&fault).is_some() {
            self.apply_losses()
        } else {
            self.world.cut(&self.cuts.heal(fault)).map_err(failed("could not heal the network"))
        }
    }

    fn apply_losses(&mut self) -> Result<(), LiveRunError> {
        let losses: Vec<PacketLoss> = self.losses.values().cloned().collect();
        self.world.lose_packets(&losses).map_err(failed("could not change the network's packet loss"))
    }

    /// Returns the time for the trace of a step of `fault` that the driver performs now. The nodes do not wait for the
    /// driver, so their steps happen at `planned_us`.
    pub(super) fn effective_us(&self, fault: usize, planned_us: u64) -> u64 {
        let now_us = micros(self.elapsed());
        if self.means[fault] == Means::Nodes { planned_us.min(now_us) } else { now_us }
    }

    /// Logs and records the start or end of a network fault.
    fn record_link_fault(&mut self, kind: Kind, fault: usize, planned_us: u64) {
        let at_us = self.effective_us(fault, planned_us);
        let fault = &self.faults[fault].scheduled.fault;
        let verb = if kind == Kind::Heal { "fault ended" } else { "fault started" };
        warn(format_args!("{verb}: {fault}"));
        self.record_change(at_us, kind, fault.kind(), fault.to_string());
    }

    fn record_change(&mut self, at_us: u64, kind: Kind, name: &str, why: String) {
        self.injections.push(Injection::exact(Event {
            name: Some(name.into()),
            why: Some(why),
            ..event(at_us, kind, None)
        }));
    }
}
