//! Drives a live run: handles events from its nodes, and injects the planned faults.

mod fault_notes;
mod faults;
mod nodes;

use super::actions::{Action, ActionKind, CutLinks, sort};
use super::descendants::Descendants;
use super::host_load::LoadMeter;
use super::injection::Injection;
use super::injection_method::{self, Means};
use super::lateness::Lateness;
use super::launch::{LISTEN_TIMEOUT, Launch, Listens, NodeEvent, SHUTDOWN_TIMEOUT, Update};
use super::live_run::{KillTrigger, LiveRunError, RunEvent, failed};
use super::notes::Notes;
use super::targets::{Planned, expand};
use super::world::{Change, Host, PacketLoss, Run, World};
use crate::local::process::child::Signals;
use crate::local::process::fault_rules::Rule;
use crate::local::process::node::{Options, WireReport, unix_us};
use crate::local::process::todo::Todo;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::cluster::Roster;
use simnet_core::delay::Delay;
use simnet_core::fault::Plan;
use simnet_core::text::{plural, warn};
use simnet_core::trace::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::process;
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

    /// Passes an event to `watch`, and stores its result in `done`.
    fn report(&mut self, run_event: RunEvent<Value>, more_follow: bool) -> Result<(), LiveRunError> {
        self.done = (self.watch)(&run_event, more_follow).map_err(|error| {
            let RunEvent::Told(node, output) = run_event else { unreachable!("only outputs are read") };
            LiveRunError::Output { node: self.name(node), output: output.to_string(), error }
        })?;
        Ok(())
    }
}
