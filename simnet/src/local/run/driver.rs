//! Drives a live run: handles the news of its nodes, and carries out the planned faults.

use super::acts::{Act, Ledger, What, acts_of, add_changes, find};
use super::launch::{Launch, Listens, NodeEvent};
use super::live_run::{Ambush, LiveRunError, News, failed, traces};
use super::world::{Change, Host, Run, World};
use crate::delay::Delay;
use crate::fault::Plan;
use crate::local::child::Signals;
use crate::local::fault_injector::BadWire;
use crate::local::node::{Options, WireReport, unix_us};
use crate::local::transport::TransportKind;
use crate::node::NodeId;
use crate::trace::{Event, Kind, Name};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::process::{self, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The description of a live run, without the type of its processes: so its driver is compiled once, and not again for each protocol.
pub(crate) struct Description<'a> {
    pub lab: &'a str,
    pub described: &'a str,
    pub names: Vec<Name>,
    pub seed: u64,
    pub faults: &'a Plan,
    pub transport: TransportKind,
    pub wire: BadWire,
    pub delay: Delay,
    /// The nodes that join during the run, and when.
    pub joining: Vec<(NodeId, Duration)>,
    pub ambush: Option<&'a Ambush>,
    pub limit: Duration,
}

/// Makes the command that plays a node.
pub(super) type Start<'a> = &'a dyn Fn(&Options) -> io::Result<process::Command>;
/// Gets the news, with each output as JSON, and returns whether all is done.
pub(super) type Watch<'a> = &'a mut dyn FnMut(News<Value>) -> Result<bool, LiveRunError>;

/// The driver of one live run.
pub(super) struct Driver<'a> {
    description: &'a Description<'a>,
    world: &'a mut dyn World,
    hosts: Vec<Host>,
    folder: &'a Path,
    /// The run's number distinguishes it from earlier runs on the same ports.
    run: u64,
    command: Start<'a>,
    watch: Watch<'a>,
    /// The last result of `watch`.
    done: bool,
    kills: u64,
    /// Nodes that have halted and wait for their kill.
    halted: BTreeSet<NodeId>,
    /// Nodes whose message, the trigger of the ambush, has arrived.
    heard: BTreeSet<NodeId>,
    killed: BTreeSet<NodeId>,
    down: BTreeSet<NodeId>,
    /// Paused nodes, by the fault that has paused them.
    paused: BTreeMap<NodeId, usize>,
    cuts: Ledger,
    /// The changes that the world makes by itself.
    changes: Vec<Change>,
    /// The driver's actions on nodes and network.
    troubles: Vec<Event>,
    /// The node that has ended by itself.
    ended: Option<Name>,
}

/// The results of a run, for its report.
pub(super) struct End {
    /// Nodes that were killed and not started again.
    pub dead: Vec<Name>,
    pub kills: u64,
    /// The node that has ended by itself.
    pub ended: Option<Name>,
    /// The driver's actions on nodes and network.
    pub troubles: Vec<Event>,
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
            world,
            hosts: Vec::new(),
            folder,
            run: unix_us(),
            command,
            watch,
            done: false,
            kills: 0,
            halted: BTreeSet::new(),
            heard: BTreeSet::new(),
            killed: BTreeSet::new(),
            down: BTreeSet::new(),
            paused: BTreeMap::new(),
            cuts: Ledger::default(),
            changes: Vec::new(),
            troubles: Vec::new(),
            ended: None,
        }
    }

    pub fn end(self) -> End {
        let dead = self.down.iter().map(|node| self.name(*node)).collect();
        End { dead, kills: self.kills, ended: self.ended, troubles: self.troubles }
    }

    fn name(&self, node: NodeId) -> Name {
        self.description.names[node.index()].clone()
    }

    /// Plays it to its end. Returns the counters of the sockets, and whether a signal has ended the run.
    pub async fn run(&mut self) -> Result<(WireReport, bool), LiveRunError> {
        let description = self.description;
        let world = self.world.name().to_string();
        if description.wire != BadWire::NONE && !description.transport.has_datagrams() {
            crate::text::warn(format_args!(
                "left out, since {} mends them: loss, duplicates, stragglers",
                description.transport
            ));
        }
        let (mut acts, left_out) =
            acts_of(description.faults, &description.names, &world, |fault| self.world.can(fault));
        left_out.iter().for_each(crate::text::warn);
        self.changes = self.world.changes();
        add_changes(&mut acts, &self.changes);
        let joins = description.joining.iter();
        acts.extend(joins.map(|(node, at)| Act { at: *at, fault: usize::MAX, what: What::Join(*node) }));
        acts.sort_by_key(|act| act.at);
        // Before any node starts: a signal from now on ends the run normally.
        let mut signals = Signals::listen().map_err(failed("signals cannot be waited for"))?;
        let run = Run { lab: description.lab, names: &description.names, folder: self.folder };
        self.hosts = self.world.open(&run).map_err(failed(format!("the world {world} cannot be had")))?;
        let nodes = (0..description.names.len()).map(|node| NodeId(node as u32));
        let commands = nodes.map(|node| Ok((self.command(node)?, self.listens(node))));
        let commands = commands.collect::<io::Result<Vec<_>>>();
        let commands = commands.map_err(failed("the nodes' commands cannot be made"))?;
        let joining = description.joining.iter().map(|(node, _)| *node).collect();
        let mut launch = Launch::start_all_but(commands, joining)
            .await
            .map_err(failed("the cluster cannot be started"))?;
        crate::text::warn(format_args!(
            "{} nodes run, by {}",
            description.names.len(),
            description.transport
        ));
        let interrupted = tokio::select! {
            () = signals.arrive() => true,
            directed = self.direct(&mut launch, acts) => { directed?; false }
        };
        // A paused node could not end normally.
        for node in std::mem::take(&mut self.paused).into_keys() {
            self.resume(&launch, node)?;
        }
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
                        crate::text::warn(format_args!("nothing more is waited for: the limit of {limit:?} is reached"));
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
            What::Pause(node) => {
                if !self.down.contains(&node) && !self.paused.contains_key(&node) {
                    self.pause(launch, node)?;
                    self.paused.insert(node, fault);
                }
            }
            What::Resume(node) => {
                if self.paused.get(&node) == Some(&fault) {
                    self.paused.remove(&node);
                    self.resume(launch, node)?;
                }
            }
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
                let Change { heals, kind, described, .. } = self.changes[place].clone();
                self.world
                    .change(place)
                    .map_err(failed(format!("{described}: the network cannot be changed")))?;
                crate::text::warn(&described);
                self.record(
                    launch,
                    if heals { Kind::Heal } else { Kind::Partition },
                    None,
                    Some((kind, described)),
                );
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
            NodeEvent::Output(output) => self.done = (self.watch)(News::Told(node, output))?,
            NodeEvent::Halted => drop(self.halted.insert(node)),
            NodeEvent::Heard(from) => self.heard.extend(find(&self.description.names, &from)),
            NodeEvent::Done(_) => {}
            NodeEvent::Ended if self.down.contains(&node) => {}
            NodeEvent::Ended => self.ended = Some(self.name(node)),
        }
        let due = self.halted.iter().copied().find(|halted| self.heard.contains(halted));
        if let Some(due) = due.filter(|due| !self.killed.contains(due)) {
            self.kill(launch, due).await?;
            self.start_again(launch, due).await?;
        }
        Ok(())
    }

    async fn kill(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
        // Two crashes of one node may overlap.
        if self.down.contains(&node) {
            return Ok(());
        }
        let name = self.name(node);
        let killed = match launch.process_id(node) {
            Some(process) => self.world.kill(node, process),
            None => Ok(()),
        };
        killed.map_err(failed(format!("{name} cannot be killed")))?;
        launch.kill(node).await.map_err(failed(format!("{name} cannot be killed")))?;
        crate::text::warn(format_args!("killed {name}"));
        self.record(launch, Kind::Crash, Some(name), None);
        self.kills += 1;
        self.killed.insert(node);
        self.down.insert(node);
        self.halted.remove(&node);
        self.paused.remove(&node);
        self.done = (self.watch)(News::Killed(node))?;
        Ok(())
    }

    async fn start_again(&mut self, launch: &mut Launch, node: NodeId) -> Result<(), LiveRunError> {
        if !self.down.contains(&node) {
            return Ok(());
        }
        let name = self.name(node);
        let what = format!("{name} cannot be started again");
        let started = match self.command(node) {
            Ok(command) => launch.spawn_again(node, command).await,
            Err(error) => Err(error),
        };
        started.map_err(failed(what))?;
        let cuts = self.cuts.all();
        if !cuts.is_empty() {
            self.world.cut(&cuts).map_err(failed(format!("{name} cannot be cut off again")))?;
        }
        launch.announce(node).await;
        crate::text::warn(format_args!("started {name} again"));
        self.down.remove(&node);
        self.done = (self.watch)(News::StartedAgain(node))?;
        Ok(())
    }

    fn pause(&mut self, launch: &Launch, node: NodeId) -> Result<(), LiveRunError> {
        let name = self.name(node);
        // A node that has ended by itself is reported separately.
        let Some(process) = launch.process_id(node) else { return Ok(()) };
        self.world.pause(node, process).map_err(failed(format!("{name} cannot be paused")))?;
        crate::text::warn(format_args!("paused {name}"));
        self.record(launch, Kind::Pause, Some(name), None);
        Ok(())
    }

    fn resume(&mut self, launch: &Launch, node: NodeId) -> Result<(), LiveRunError> {
        let name = self.name(node);
        let Some(process) = launch.process_id(node) else { return Ok(()) };
        // Recorded before the node goes on, so that its next events come after it.
        self.record(launch, Kind::Resume, Some(name.clone()), None);
        self.world.resume(node, process).map_err(failed(format!("{name} cannot go on")))?;
        crate::text::warn(format_args!("{name} goes on"));
        Ok(())
    }

    /// Reports and records that this fault of the plan has changed the network.
    fn record_cut(&mut self, launch: &Launch, kind: Kind, fault: usize) {
        let fault = &self.description.faults.faults[fault].fault;
        let verb = if kind == Kind::Heal { "ended" } else { "begun" };
        crate::text::warn(format_args!("{verb}: {fault}"));
        self.record(launch, kind, None, Some((fault.kind(), fault.to_string())));
    }

    fn record(
        &mut self,
        launch: &Launch,
        kind: Kind,
        node: Option<Name>,
        fault: Option<(&'static str, String)>,
    ) {
        let (name, why) = fault.unzip();
        self.troubles.push(Event {
            at: unix_us().saturating_sub(launch.epoch_us()),
            seq: 0,
            kind,
            node,
            peer: None,
            id: None,
            name: name.map(Name::from),
            body: None,
            why,
            clock: None,
        });
    }

    fn listens(&self, node: NodeId) -> Listens {
        let host = &self.hosts[node.index()];
        Listens { on: host.listen, announced: host.announce }
    }

    /// The command that plays a node on its host, in its first life or a later one.
    fn command(&self, node: NodeId) -> io::Result<tokio::process::Command> {
        let description = self.description;
        let name = self.name(node);
        let host = &self.hosts[node.index()];
        let first = !self.killed.contains(&node);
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
            names: description.names.clone(),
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
