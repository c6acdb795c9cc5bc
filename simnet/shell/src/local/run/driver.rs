//! Drives a live run: handles events from its nodes, and injects the planned faults.

use super::actions::{Action, ActionKind, CutLinks, actions_of, links_of, rules_of, sort};
use super::descendants::Descendants;
use super::host_load::LoadMeter;
use super::injection::Injection;
use super::injection_method::{self, Means, is_cut};
use super::lateness::{Lateness, Step};
use super::launch::{LISTEN_TIMEOUT, Launch, Listens, NodeEvent, SHUTDOWN_TIMEOUT, Update};
use super::live_run::{KillTrigger, LiveRunError, RunEvent, failed, traces};
use super::notes::Notes;
use super::targets::{Planned, expand};
use super::world::{Change, Cuts, Host, PacketLoss, ProcessSignal, Run, World, signal_group};
use crate::local::process::child::Signals;
use crate::local::process::fault_rules::{FaultReport, Rule};
use crate::local::process::node::{Options, WireReport, unix_us};
use crate::local::process::todo::Todo;
use crate::local::record::merge::event;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::{QUEUE, QUEUE_BYTES, TransportKind};
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::cluster::Roster;
use simnet_core::delay::{Delay, Micros};
use simnet_core::fault::{Fault, Plan};
use simnet_core::text::{plural, warn};
use simnet_core::time::micros;
use simnet_core::trace::{Event, Kind, Name};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::process::{self, Stdio};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};

/// The time between two checks for lost hosts and stuck restarts.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A type-erased description of a live run, so that the driver is compiled once instead of once per protocol.
pub(crate) struct Description<'a> {
    pub lab: &'a str,
    pub described: &'a str,
    pub roster: &'a Roster,
    pub seed: u64,
    pub faults: &'a Plan,
    pub transport: TransportKind,
    pub wire: WireFaults,
    pub delay: Delay,
    pub kill_trigger: Option<&'a KillTrigger>,
    pub limit: Duration,
    /// Whether the nodes are simnet processes, which write traces and can apply faults. If not, the run's trace has
    /// only the injected faults.
    pub is_traced: bool,
    /// If the nodes are wrappers: the groups of them that start before time 0, each once the previous one is ready.
    pub stages: Option<&'a [Vec<NodeId>]>,
}

/// Builds the command that runs a node.
pub(super) type Start<'a> = &'a dyn Fn(&Options) -> io::Result<process::Command>;
/// Receives each event of the run, with outputs as JSON, and returns whether the run is done. If the second
/// argument is true, another event follows immediately, so an expensive check can wait for that one.
pub(crate) type Watch<'a> = &'a mut dyn FnMut(&RunEvent<Value>, bool) -> serde_json::Result<bool>;

/// The driver of one live run: it starts, kills and observes the node processes, and injects the faults.
pub(super) struct Driver<'a> {
    description: &'a Description<'a>,
    world: &'a mut dyn World,
    notes: &'a mut Notes,
    /// The faults to inject. Once a fault on the leader has begun, it names the actual node.
    pub faults: Vec<Planned>,
    /// How each of `faults` is injected.
    means: Vec<Means>,
    /// The network changes that the world itself has scheduled, such as the link failures of a Mininet
    /// topology.
    changes: Vec<Change>,
    hosts: Vec<Host>,
    folder: &'a Path,
    /// The run ID, which distinguishes this run from earlier ones on the same ports.
    run: u64,
    command: Start<'a>,
    watch: Watch<'a>,
    /// Whether the `watch` callback reported the run as done after the most recent event.
    done: bool,
    pub kills: u64,
    nodes: Vec<Node>,
    cuts: CutLinks,
    /// The active `loss` faults that the world injects, by their index.
    losses: BTreeMap<usize, PacketLoss>,
    /// The faults on links that the nodes have begun to apply, and that are not known to have affected a message.
    idle_faults: BTreeSet<usize>,
    pub lateness: Lateness,
    /// The run's time 0, once it has come.
    begun: Option<Instant>,
    /// How long the nodes have run, once the run has ended.
    pub duration: Duration,
    /// The faults that the driver has injected.
    pub injections: Vec<Injection>,
    /// The node that exited unexpectedly, if any.
    pub ended: Option<Name>,
    /// The first `todo!` that a node has reported before it exited.
    pub todo: Arc<OnceLock<Todo>>,
    /// Measures the machine's load while the nodes run. Starting them is not part of the run's times.
    pub meter: Option<LoadMeter>,
}

/// The state of a node, as the driver knows it.
#[derive(Default)]
struct Node {
    /// Whether the node has halted and is waiting to be killed.
    is_halted: bool,
    /// Whether a peer has received the message after which this node is to be killed (see `KillTrigger`).
    trigger_received: bool,
    was_killed: bool,
    is_down: bool,
    /// The index of the fault that crashed the node. Only the end of that fault restarts it.
    crashed_by: Option<usize>,
    /// The index of the fault that paused the node.
    paused_by: Option<usize>,
    paused_descendants: Descendants,
    restart: Option<Restart>,
    /// When the node last joined or restarted, or 0 if it has run from the start.
    up_since: Duration,
    /// The rules that the node's next process has to apply.
    rules: Vec<Rule>,
}

/// A restart whose process is not listening yet.
struct Restart {
    spawned: Instant,
    /// The action that has caused it, unless a `KillTrigger` has.
    action: Option<Action>,
}

impl<'a> Driver<'a> {
    pub fn new(
        description: &'a Description<'a>,
        world: &'a mut dyn World,
        folder: &'a Path,
        command: Start<'a>,
        watch: Watch<'a>,
        notes: &'a mut Notes,
    ) -> Self {
        Driver {
            description,
            notes,
            faults: expand(description.faults, &description.roster.names),
            means: Vec::new(),
            changes: world.changes(),
            world,
            hosts: Vec::new(),
            folder,
            run: unix_us(),
            command,
            watch,
            done: false,
            kills: 0,
            nodes: std::iter::repeat_with(Node::default).take(description.roster.names.len()).collect(),
            cuts: CutLinks::default(),
            losses: BTreeMap::new(),
            idle_faults: BTreeSet::new(),
            lateness: Lateness::default(),
            begun: None,
            duration: Duration::ZERO,
            injections: Vec::new(),
            ended: None,
            todo: Arc::default(),
            meter: None,
        }
    }

    /// Returns the nodes that were killed and not restarted.
    pub fn dead(&self) -> Vec<Name> {
        self.ids().filter(|node| self.nodes[node.index()].is_down).map(|node| self.name(node)).collect()
    }

    fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u32).map(NodeId)
    }

    fn name(&self, node: NodeId) -> Name {
        self.description.roster.names[node.index()].clone()
    }

    /// Runs the cluster to completion. Returns the transport counters, and whether a signal interrupted the
    /// run.
    pub async fn run(&mut self, signals: &mut Signals) -> Result<(WireReport, bool), LiveRunError> {
        let &Description { lab, roster, transport, wire, .. } = self.description;
        let world = self.world.name().to_string();
        if wire != WireFaults::NONE && !transport.has_datagrams() {
            self.notes.add(format!(
                "skipping packet loss, duplication and reordering, because {transport} hides them"
            ));
        }

        if !self.description.is_traced && self.changes.iter().any(|change| change.heals) {
            self.notes.add(format!("topology.cuts {}", injection_method::MAY_STALL));
        }

        let mut actions = self.plan_faults();
        // Simultaneous actions happen in this order: planned faults, network changes that the world schedules
        // (such as Mininet link failures), then nodes joining.
        for (position, change) in self.changes.iter().enumerate() {
            actions.push(Action { at: change.at, fault: 0, effect: ActionKind::Change(position) });
        }
        let joining = roster.joining();
        for &(node, at) in &joining {
            actions.push(Action { at, fault: 0, effect: ActionKind::Join(node) });
        }
        sort(&mut actions);

        let run = Run { lab, names: &roster.names, folder: self.folder };
        self.hosts = match self.world.open(&run) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                return Ok((WireReport::default(), true));
            }
            hosts => hosts.map_err(failed(format!("could not set up the {world} world")))?,
        };
        self.notes.add_all(self.world.notes());
        let mut commands = Vec::new();
        for (node, host) in self.ids().zip(&self.hosts) {
            let command = self.command(node).map_err(failed("could not build a node's command"))?;
            commands.push((command, Listens { on: host.listen, announced: host.announce }));
        }

        let mut launch = Launch::empty(self.todo.clone());
        launch.clock_offsets_us = self.ids().map(|node| self.world.clock_offset_us(node)).collect();
        let start_and_drive = async {
            launch.spawn_all(commands).await.map_err(failed("could not start the cluster"))?;
            self.start_stages(&mut launch).await?;
            if self.ended.is_some() {
                return Ok(());
            }
            self.prepare_faults(&mut launch, &mut actions).await?;
            let begun = launch.start_all_but(joining.iter().map(|(node, _)| *node).collect()).await;
            self.begun = Some(begun);
            let nodes = plural(self.nodes.len(), "node");
            match self.description.stages {
                Some(_) => warn(format_args!("{nodes} running")),
                None => warn(format_args!("{nodes} running over {transport}")),
            }
            if self.world.is_on_this_machine() {
                self.meter =
                    Some(LoadMeter::start().map_err(failed("could not measure the machine's load"))?);
            }
            self.drive(&mut launch, begun, actions).await
        };
        let mut interrupted = tokio::select! {
            biased;
            () = signals.arrive() => true,
            result = start_and_drive => { result?; false }
        };

        self.duration = self.elapsed();
        if let Some(meter) = &mut self.meter {
            meter.stop();
        }
        // Resume paused nodes, so that they can shut down cleanly.
        for node in self.ids() {
            self.resume(&launch, node)?;
        }
        if !interrupted {
            tokio::select! {
                () = signals.arrive() => interrupted = true,
                result = self.stop_stages(&mut launch) => result?,
            }
        }
        let wire = launch.stop_nodes().await.map_err(failed("could not stop the cluster"))?;
        self.note_effects(&launch);
        Ok((wire, interrupted))
    }

    /// Starts the nodes that must be ready before time 0. A wrapper exits if its program takes too long.
    async fn start_stages(&mut self, launch: &mut Launch) -> Result<(), LiveRunError> {
        for stage in self.description.stages.unwrap_or_default() {
            for &node in stage {
                warn(format_args!("starting {}", self.name(node)));
                launch.start_early(node).await;
            }
            let mut ready = 0;
            while ready < stage.len() {
                match launch.next_update().await {
                    (node, Update::Event(event)) => self.handle_node_event(launch, node, event).await?,
                    (_, Update::Ready) => ready += 1,
                    (_, Update::Respawned) => {}
                }
                if self.ended.is_some() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Stops the programs of wrappers in the reverse order of their start, and passes on their last outputs.
    async fn stop_stages(&mut self, launch: &mut Launch) -> Result<(), LiveRunError> {
        let Some(stages) = self.description.stages else { return Ok(()) };
        let servers = stages.concat();
        let clients: Vec<NodeId> = self.ids().filter(|node| !servers.contains(node)).collect();

        for stage in stages.iter().chain([&clients]).rev() {
            launch.terminate_programs(stage).await;
            let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
            while !launch.have_ended(stage)
                && let Ok((node, update)) = timeout_at(deadline, launch.next_update()).await
            {
                if let Update::Event(NodeEvent::Output(output)) = update {
                    self.report(RunEvent::Told(node, output), true)?;
                }
            }
        }
        Ok(())
    }

    /// Returns the time since the nodes started, or 0 before that.
    fn elapsed(&self) -> Duration {
        self.begun.map(|begun| begun.elapsed()).unwrap_or_default()
    }

    /// Chooses the means of each fault, and returns the actions of those that can be injected.
    fn plan_faults(&mut self) -> Vec<Action> {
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

    /// Sends the listening nodes their rules, and begins the network faults of time 0, so that no message escapes them.
    async fn prepare_faults(
        &mut self,
        launch: &mut Launch,
        actions: &mut Vec<Action>,
    ) -> Result<(), LiveRunError> {
        for node in self.ids() {
            self.send_rules(launch, node).await;
        }
        let is_initial =
            |action: &Action| action.at.is_zero() && matches!(action.effect, ActionKind::Impair(_));
        while let Some(position) = actions.iter().position(is_initial) {
            let action = actions.remove(position);
            self.perform(launch, action, actions).await?;
        }
        Ok(())
    }

    /// Sends a node's new process its rules. Even an empty list makes it report the overflows that a fault causes.
    async fn send_rules(&self, launch: &mut Launch, node: NodeId) {
        let has_faults = !self.faults.is_empty() || !self.changes.is_empty();
        if has_faults && self.description.is_traced && self.world.lets_nodes_apply_faults() {
            launch.add_rules(node, self.nodes[node.index()].rules.clone()).await;
        }
    }

    /// Handles node events and performs the scheduled actions until the run ends.
    async fn drive(
        &mut self,
        launch: &mut Launch,
        begun: Instant,
        mut actions: Vec<Action>,
    ) -> Result<(), LiveRunError> {
        let limit = self.description.limit;
        let mut next_check = begun + CHECK_INTERVAL;
        while self.ended.is_none() {
            if self.done && actions.is_empty() && self.nodes.iter().all(|node| node.restart.is_none()) {
                break;
            }
            let next = actions.iter().position(|action| action.at < limit && !self.awaits_restart(action));
            let due = next.map_or(limit, |position| actions[position].at);
            tokio::select! {
                () = sleep_until(begun + due) => {
                    let Some(position) = next else {
                        warn(format_args!("stopping the run: the time limit of {limit:?} is reached"));
                        self.note_unperformed(&actions);
                        break;
                    };
                    let action = actions.remove(position);
                    self.perform(launch, action, &mut actions).await?;
                }
                (node, update) = launch.next_update() => match update {
                    Update::Event(node_event) => self.handle_node_event(launch, node, node_event).await?,
                    Update::Respawned => self.finish_restart(launch, node).await?,
                    Update::Ready => {}
                },
                () = sleep_until(next_check) => {
                    self.check_hosts()?;
                    next_check = Instant::now() + CHECK_INTERVAL;
                }
            }
        }
        Ok(())
    }

    /// Returns whether `action` has to wait, because it affects a node that is restarting.
    fn awaits_restart(&self, action: &Action) -> bool {
        action.effect.node().is_some_and(|node| self.nodes[node.index()].restart.is_some())
    }

    /// Fails if the world has lost a host, or a restart is stuck.
    fn check_hosts(&mut self) -> Result<(), LiveRunError> {
        self.world.check_hosts().map_err(failed("could not finish the run"))?;
        for node in self.ids() {
            if let Some(restart) = &self.nodes[node.index()].restart
                && restart.spawned.elapsed() > LISTEN_TIMEOUT
            {
                let error = io::Error::other(format!("it did not start listening within {LISTEN_TIMEOUT:?}"));
                return Err(failed(format!("could not restart {}", self.name(node)))(error));
            }
        }
        Ok(())
    }

    /// Returns the step that `action` performs, if the driver is responsible for its time.
    fn step_of(&self, action: &Action) -> Option<Step> {
        let due = action.at;
        let step = match action.effect {
            ActionKind::Join(_) | ActionKind::AimAtLeader => return None,
            ActionKind::Change(position) => {
                return Some(Step {
                    described: format!("`{}`", self.changes[position].described),
                    due,
                    lasts: None,
                });
            }
            // The nodes keep the schedule themselves, and report if they cannot.
            _ if self.means[action.fault] == Means::Nodes => return None,
            ActionKind::Kill(_) | ActionKind::Pause(_) | ActionKind::Impair(_) => "the start of",
            ActionKind::Resume(_) | ActionKind::Heal => "the end of",
            ActionKind::Restart(_) => "the restart after",
        };
        let planned = &self.faults[action.fault];
        Some(Step { described: format!("{step} {}", planned.label()), due, lasts: planned.scheduled.lasts })
    }

    /// Adds the notes on how the faults have turned out, once the nodes have stopped.
    fn note_effects(&mut self, launch: &Launch) {
        for &(node, report) in &launch.fault_reports {
            match report {
                FaultReport::TookEffect { fault } => _ = self.idle_faults.remove(&fault),
                FaultReport::BeganLate { fault, at_us } => {
                    let Some(planned) = self.faults.get(fault) else { continue };
                    let due = self.nodes[node.index()].up_since.max(planned.scheduled.at.into());
                    // A restarted node also receives the rules of faults that are over.
                    if micros(due) < planned.until_us() {
                        let delay = Duration::from_micros(at_us).saturating_sub(due);
                        self.lateness.record(format!("the start of {}", planned.label()), planned.scheduled.lasts, delay);
                    }
                }
                // Messages to a node that stays down would be lost anyway.
                FaultReport::Overflowed { to } if self.nodes.get(to.index()).is_none_or(|to| to.is_down) => {}
                FaultReport::Overflowed { .. } => self.notes.add(format!(
                    "messages were dropped, because a send queue overflowed (its limits are {QUEUE} messages and \
                     {QUEUE_BYTES} bytes)"
                )),
            }
        }
        for node in self.ids() {
            if let Some(Restart { action: Some(action), .. }) = self.nodes[node.index()].restart.take()
                && let Some(step) = self.step_of(&action)
            {
                self.lateness.record_step(step, self.duration);
            }
        }

        for &fault in &self.idle_faults {
            let planned = &self.faults[fault];
            self.notes.add(format!("{planned} affected no message"));
            self.notes.idle_faults.push(planned.scheduled.to_string());
        }
    }

    /// Adds a note for each fault or link cut among `actions`, which the end of the run has prevented.
    fn note_unperformed(&mut self, actions: &[Action]) {
        for action in actions {
            match action.effect {
                ActionKind::AimAtLeader
                | ActionKind::Kill(_)
                | ActionKind::Pause(_)
                | ActionKind::Impair(_) => {
                    self.notes.add_too_late(&self.faults[action.fault].to_string());
                }
                ActionKind::Change(position) if !self.changes[position].heals => {
                    let Change { at, described, .. } = &self.changes[position];
                    self.notes.add_too_late(&format!("`{described}` at {}", Micros::from(*at)));
                }
                _ => {}
            }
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
    async fn perform(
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

    async fn handle_node_event(
        &mut self,
        launch: &mut Launch,
        node: NodeId,
        node_event: NodeEvent,
    ) -> Result<(), LiveRunError> {
        match node_event {
            NodeEvent::Output(output) => {
                self.report(RunEvent::Told(node, output), launch.has_output_ready())?
            }
            NodeEvent::Halted => {
                self.nodes[node.index()].is_halted = true;
                self.kill_if_triggered(launch, node).await?;
            }
            NodeEvent::Heard(from) => {
                if let Some(from) = self.description.roster.find(&from) {
                    self.nodes[from.index()].trigger_received = true;
                    self.kill_if_triggered(launch, from).await?;
                }
            }
            NodeEvent::Done(_) => {}
            NodeEvent::Ended => self.ended = Some(self.name(node)),
        }
        Ok(())
    }

    /// Kills and restarts `node` if it has halted after its trigger message, and a peer has received that
    /// message.
    async fn kill_if_triggered(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
        if let Node { is_halted: true, trigger_received: true, was_killed: false, .. } =
            self.nodes[node.index()]
        {
            self.kill(launch, node).await?;
            self.begin_restart(launch, node, None).await?;
        }
        Ok(())
    }

    /// Passes an event to `watch`, and stores its result in `done`.
    fn report(&mut self, run_event: RunEvent<Value>, more_follow: bool) -> Result<(), LiveRunError> {
        self.done = (self.watch)(&run_event, more_follow).map_err(|error| {
            let RunEvent::Told(node, output) = run_event else { unreachable!("only outputs are read") };
            LiveRunError::Output { node: self.name(node), output: output.to_string(), error }
        })?;
        Ok(())
    }

    /// Kills a node that is up.
    async fn kill(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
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
    async fn begin_restart(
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
    async fn finish_restart(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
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
    fn pause(&mut self, launch: &Launch, node: NodeId, fault: usize) -> Result<(), LiveRunError> {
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

    /// Notes that `fault` has found `node` in a `condition` in which it does nothing.
    fn note_no_effect(&mut self, fault: usize, node: NodeId, condition: &str) {
        let note = self.faults[fault].no_effect_note();
        self.notes.add(format!("{note}; this concerns {}, which {condition}", self.name(node)));
    }

    /// Resumes a node if it is paused.
    fn resume(&mut self, launch: &Launch, node: NodeId) -> Result<(), LiveRunError> {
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

    /// Returns the time for the trace of a step of `fault` that the driver performs now. The nodes do not wait for the
    /// driver, so their steps happen at `planned_us`.
    fn effective_us(&self, fault: usize, planned_us: u64) -> u64 {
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

    /// Builds the command that starts or restarts a node on its host.
    fn command(&self, node: NodeId) -> io::Result<tokio::process::Command> {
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
