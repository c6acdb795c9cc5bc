//! Drives a live run: handles the news of its nodes, and carries out the planned faults.

use super::acts::{Act, Ledger, What, acts_of, sort};
use super::launch::{Launch, Listens, NodeEvent};
use super::live_run::{Ambush, LiveRunError, News, failed, traces};
use super::world::{Change, Host, Run, World};
use crate::local::child::Signals;
use crate::local::fault_injector::BadWire;
use crate::local::merge::event;
use crate::local::node::{Options, WireReport, unix_us};
use crate::local::transport::TransportKind;
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::cluster::Roster;
use simnet_core::delay::Delay;
use simnet_core::fault::Plan;
use simnet_core::text::warn;
use simnet_core::trace::{Event, Kind, Name};
use std::io;
use std::path::Path;
use std::process::{self, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The description of a live run, without the type of its processes: so its driver is compiled once, and not again for each protocol.
pub(crate) struct Description<'a> {
    pub lab: &'a str,
    pub described: &'a str,
    pub roster: &'a Roster,
    pub seed: u64,
    pub faults: &'a Plan,
    pub transport: TransportKind,
    pub wire: BadWire,
    pub delay: Delay,
    pub ambush: Option<&'a Ambush>,
    pub limit: Duration,
}

/// Makes the command that plays a node.
pub(super) type Start<'a> = &'a dyn Fn(&Options) -> io::Result<process::Command>;
/// Gets the news, with each output as JSON, and returns whether all is done.
pub(crate) type Watch<'a> = &'a mut dyn FnMut(&News<Value>) -> serde_json::Result<bool>;

/// The driver of one live run.
pub(super) struct Driver<'a> {
    description: &'a Description<'a>,
    world: &'a mut dyn World,
    /// The world's own changes.
    changes: Vec<Change>,
    hosts: Vec<Host>,
    folder: &'a Path,
    /// The run's number distinguishes it from earlier runs on the same ports.
    run: u64,
    command: Start<'a>,
    watch: Watch<'a>,
    /// The last result of `watch`.
    done: bool,
    pub kills: u64,
    nodes: Vec<Node>,
    cuts: Ledger,
    /// The driver's actions on nodes and network.
    pub troubles: Vec<Event>,
    /// The node that has ended by itself.
    pub ended: Option<Name>,
}

/// The state of a node, as the driver knows it.
#[derive(Clone, Default)]
struct Node {
    /// It has halted, and waits for its kill.
    is_halted: bool,
    /// Its message, the trigger of the ambush, has arrived.
    is_heard: bool,
    was_killed: bool,
    is_down: bool,
    /// The fault that has paused it.
    paused_by: Option<usize>,
}

impl<'a> Driver<'a> {
    pub fn new(
        description: &'a Description<'a>,
        world: &'a mut dyn World,
        folder: &'a Path,
        command: Start<'a>,
        watch: Watch<'a>,
    ) -> Self {
        Driver {
            description,
            changes: world.changes(),
            world,
            hosts: Vec::new(),
            folder,
            run: unix_us(),
            command,
            watch,
            done: false,
            kills: 0,
            nodes: vec![Node::default(); description.roster.names.len()],
            cuts: Ledger::default(),
            troubles: Vec::new(),
            ended: None,
        }
    }

    /// Nodes that were killed and not started again.
    pub fn dead(&self) -> Vec<Name> {
        self.ids().filter(|node| self.nodes[node.index()].is_down).map(|node| self.name(node)).collect()
    }

    fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u32).map(NodeId)
    }

    fn name(&self, node: NodeId) -> Name {
        self.description.roster.names[node.index()].clone()
    }

    /// Plays it to its end. Returns the counters of the sockets, and whether a signal has ended the run.
    pub async fn run(&mut self) -> Result<(WireReport, bool), LiveRunError> {
        let &Description { lab, roster, faults, transport, wire, .. } = self.description;
        let world = self.world.name().to_string();
        if wire != BadWire::NONE && !transport.has_datagrams() {
            warn(format_args!("left out, since {transport} mends them: loss, duplicates, stragglers"));
        }
        let (mut acts, left_out) = acts_of(faults, &roster.names, &world, |fault| self.world.can(fault));
        left_out.iter().for_each(warn);
        // At the same time, the world's own changes come after the faults, and joins after these.
        let (changes, joining) = (self.changes.iter().enumerate(), roster.joining());
        acts.extend(changes.map(|(place, change)| Act {
            at: change.at,
            fault: 0,
            what: What::Change(place),
        }));
        acts.extend(joining.iter().map(|&(node, at)| Act { at, fault: 0, what: What::Join(node) }));
        sort(&mut acts);
        // Before any node starts: a signal from now on ends the run normally.
        let mut signals = Signals::listen().map_err(failed("signals cannot be waited for"))?;
        let run = Run { lab, names: &roster.names, folder: self.folder };
        self.hosts = self.world.open(&run).map_err(failed(format!("the world {world} cannot be had")))?;
        let mut commands = Vec::new();
        for (node, host) in self.ids().zip(&self.hosts) {
            let command = self.command(node).map_err(failed("the nodes' commands cannot be made"))?;
            commands.push((command, Listens { on: host.listen, announced: host.announce }));
        }
        let launch = Launch::start_all_but(commands, joining.iter().map(|(node, _)| *node).collect());
        let mut launch = launch.await.map_err(failed("the cluster cannot be started"))?;
        warn(format_args!("{} nodes run, by {transport}", self.nodes.len()));
        let interrupted = tokio::select! {
            () = signals.arrive() => true,
            directed = self.direct(&mut launch, acts) => { directed?; false }
        };
        // A paused node could not end normally.
        self.ids().try_for_each(|node| self.resume(&launch, node))?;
        let wire = launch.stop().await.map_err(failed("the cluster cannot be stopped"))?;
        Ok((wire, interrupted))
    }

    /// Handles the news of the nodes, and carries out the planned acts.
    async fn direct(&mut self, launch: &mut Launch, mut acts: Vec<Act>) -> Result<(), LiveRunError> {
        let (begun, limit) = (Instant::now(), self.description.limit);
        while !(self.done && acts.is_empty()) && self.ended.is_none() {
            let next = acts.first().map_or(limit, |act| act.at.min(limit));
            tokio::select! {
                () = sleep_until(begun + next) => {
                    if next == limit {
                        warn(format_args!("nothing more is waited for: the limit of {limit:?} is reached"));
                        return Ok(());
                    }
                    self.perform(launch, acts.remove(0)).await?;
                }
                (node, told) = launch.next() => self.follow(launch, node, told).await?,
            }
        }
        Ok(())
    }

    async fn perform(&mut self, launch: &mut Launch, act: Act) -> Result<(), LiveRunError> {
        let fault = act.fault;
        match act.what {
            What::Join(node) => launch.join(node).await,
            What::Kill(node) => self.kill(launch, node).await?,
            What::StartAgain(node) => self.start_again(launch, node).await?,
            What::Pause(node) => self.pause(launch, node, fault)?,
            What::Resume(node) if self.nodes[node.index()].paused_by == Some(fault) => {
                self.resume(launch, node)?
            }
            What::Resume(_) => {}
            What::Cut(cuts) => {
                let all = self.cuts.cut(fault, cuts);
                self.world.cut(&all).map_err(failed("the network cannot be cut"))?;
                self.record_cut(launch, Kind::Partition, fault);
            }
            What::Heal => {
                // Recorded before the links are whole, so that messages over them come after it.
                self.record_cut(launch, Kind::Heal, fault);
                let all = self.cuts.heal(fault);
                self.world.cut(&all).map_err(failed("the network cannot be healed"))?;
            }
            What::Change(place) => {
                let Change { heals, kind: name, described, .. } = self.changes[place].clone();
                let changed = self.world.change(place);
                changed.map_err(failed(format!("{described}: the network cannot be changed")))?;
                warn(&described);
                let kind = if heals { Kind::Heal } else { Kind::Partition };
                self.record_change(launch, kind, name, described);
            }
        }
        Ok(())
    }

    async fn follow(
        &mut self,
        launch: &mut Launch,
        node: NodeId,
        told: NodeEvent,
    ) -> Result<(), LiveRunError> {
        match told {
            NodeEvent::Output(output) => self.report(News::Told(node, output))?,
            NodeEvent::Halted => self.nodes[node.index()].is_halted = true,
            NodeEvent::Heard(from) => {
                if let Some(from) = self.description.roster.find(&from) {
                    self.nodes[from.index()].is_heard = true;
                }
            }
            NodeEvent::Done(_) => {}
            NodeEvent::Ended if self.nodes[node.index()].is_down => {}
            NodeEvent::Ended => self.ended = Some(self.name(node)),
        }
        let due = self.ids().zip(&self.nodes).find(|(_, node)| node.is_halted && node.is_heard);
        if let Some((due, Node { was_killed: false, .. })) = due {
            self.kill(launch, due).await?;
            self.start_again(launch, due).await?;
        }
        Ok(())
    }

    /// Passes news on to `watch`.
    fn report(&mut self, news: News<Value>) -> Result<(), LiveRunError> {
        self.done = (self.watch)(&news).map_err(|error| {
            let News::Told(node, output) = news else { unreachable!("only outputs are read") };
            LiveRunError::Output { node: self.name(node), output: output.to_string(), error }
        })?;
        Ok(())
    }

    async fn kill(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
        // Two crashes of one node may overlap.
        if self.nodes[node.index()].is_down {
            return Ok(());
        }
        let name = self.name(node);
        if let Some(process) = launch.process_id(node) {
            self.world.kill(node, process).map_err(failed(format!("{name} cannot be killed")))?;
        }
        launch.kill(node).await.map_err(failed(format!("{name} cannot be killed")))?;
        warn(format_args!("killed {name}"));
        self.troubles.push(now(launch, Kind::Crash, Some(name)));
        self.kills += 1;
        // A node that was killed is in no ambush any more.
        self.nodes[node.index()] = Node { was_killed: true, is_down: true, ..Node::default() };
        self.report(News::Killed(node))
    }

    async fn start_again(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
        if !self.nodes[node.index()].is_down {
            return Ok(());
        }
        let name = self.name(node);
        let started = async { launch.spawn_again(node, self.command(node)?).await };
        started.await.map_err(failed(format!("{name} cannot be started again")))?;
        let cuts = self.cuts.all();
        if !cuts.is_empty() {
            self.world.cut(&cuts).map_err(failed(format!("{name} cannot be cut off again")))?;
        }
        launch.announce(node).await;
        warn(format_args!("started {name} again"));
        self.nodes[node.index()].is_down = false;
        self.report(News::StartedAgain(node))
    }

    /// Pauses a node by this fault, unless it is down or paused.
    fn pause(&mut self, launch: &Launch, node: NodeId, fault: usize) -> Result<(), LiveRunError> {
        let name = self.name(node);
        let state @ Node { is_down: false, paused_by: None, .. } = &mut self.nodes[node.index()] else {
            return Ok(());
        };
        state.paused_by = Some(fault);
        // A node that has ended by itself is reported separately.
        let Some(process) = launch.process_id(node) else { return Ok(()) };
        self.world.pause(node, process).map_err(failed(format!("{name} cannot be paused")))?;
        warn(format_args!("paused {name}"));
        self.troubles.push(now(launch, Kind::Pause, Some(name)));
        Ok(())
    }

    /// Lets a node go on, if it is paused.
    fn resume(&mut self, launch: &Launch, node: NodeId) -> Result<(), LiveRunError> {
        let (name, paused_by) = (self.name(node), self.nodes[node.index()].paused_by.take());
        let Some(process) = paused_by.and(launch.process_id(node)) else { return Ok(()) };
        // Recorded before the node goes on, so that its next events come after it.
        self.troubles.push(now(launch, Kind::Resume, Some(name.clone())));
        self.world.resume(node, process).map_err(failed(format!("{name} cannot go on")))?;
        warn(format_args!("{name} goes on"));
        Ok(())
    }

    /// Reports and records that this fault of the plan has changed the network.
    fn record_cut(&mut self, launch: &Launch, kind: Kind, fault: usize) {
        let fault = &self.description.faults.faults[fault].fault;
        let verb = if kind == Kind::Heal { "ended" } else { "begun" };
        warn(format_args!("{verb}: {fault}"));
        self.record_change(launch, kind, fault.kind(), fault.to_string());
    }

    fn record_change(&mut self, launch: &Launch, kind: Kind, name: &str, why: String) {
        self.troubles.push(Event { name: Some(name.into()), why: Some(why), ..now(launch, kind, None) });
    }

    /// The command that plays a node on its host, in its first life or a later one.
    fn command(&self, node: NodeId) -> io::Result<tokio::process::Command> {
        let description = self.description;
        let name = self.name(node);
        let host = &self.hosts[node.index()];
        let first = !self.nodes[node.index()].was_killed;
        let ambush = description.ambush;
        let data = match ambush {
            Some(ambush) if ambush.forget && !first => format!("{name}-{}", self.kills),
            _ => name.to_string(),
        };
        let options = Options {
            lab: description.lab.to_string(),
            run_text: format!("{}, by {}", description.described, description.transport),
            run: self.run,
            transport: description.transport,
            wire: if description.transport.has_datagrams() { description.wire } else { BadWire::NONE },
            seed: description.seed,
            names: description.roster.names.clone(),
            me: node,
            // The launch sends the time when all nodes listen.
            epoch_us: self.run,
            data: Some(host.folder.join("data").join(data)),
            traces: Some(traces(&host.folder)),
            delay: description.delay,
            halt_after: ambush
                .filter(|ambush| first && ambush.nodes.contains(&node))
                .map(|ambush| ambush.after.clone()),
            tell_of: ambush.map(|ambush| ambush.after.clone()),
        };
        let mut command = host.wrap((self.command)(&options)?);
        command.stderr(Stdio::inherit());
        Ok(command.into())
    }
}

/// An action of the driver at this moment, as an event of the trace.
fn now(launch: &Launch, kind: Kind, node: Option<Name>) -> Event {
    event(unix_us().saturating_sub(launch.epoch_us()), kind, node)
}
