//! Lets the shared commands run any lab's protocol without knowing its types.
//!
//! Each protocol has its own [`Setup`] type, with its own nodes, messages and outputs. Lab 02 alone has seven
//! protocols, and `messages run --protocol commit` chooses one only at run time. If the commands were generic over
//! `Setup`, each of them would be compiled again for every protocol of the course.
//!
//! The commands therefore use the trait object [`ErasedSetup`], whose methods mention none of those types. For
//! example, `run` reads the `[roles]` table of an experiment into the protocol's `Setup`, and wraps it with
//! [`erased`]. It then calls [`ErasedSetup::simulate`], which builds the nodes, runs them, and returns their
//! results as JSON in a [`RunSummary`].

use super::clocks::ClockFilter;
use super::{fault_notes, faults, long_run};
use crate::lab::execution::conditions::Conditions;
use crate::lab::experiment::links::LinkCounts;
use crate::lab::experiment::with_changes;
use crate::lab::operations::{Log, Recorder, Sources, Times, caveats};
use crate::lab::protocol::bounds::Bounds;
use crate::lab::protocol::progress::{Folds, Progress};
use crate::lab::protocol::setup::{Outputs, Setup};
use crate::lab::protocol::test_case::TestCase;
use crate::local::process::child::{Ended, play_reporting_leadership, serve_narrated};
use crate::local::process::cluster::Membership;
use crate::local::process::node::{NodeError, Options};
use crate::local::process::peers::Host;
use crate::local::record::replay::{Replay, Replayed};
use crate::local::run::live_run::RunEvent;
use crate::local::run::notes::Notes;
use crate::local::run::targets::Planned;
use serde::Deserialize;
use serde_json::{Map, Value};
use simnet_core::campaign::Trial;
use simnet_core::checked::AnyQuestion;
use simnet_core::cluster::Roster;
use simnet_core::delay::Micros;
use simnet_core::monitor::Judgement;
use simnet_core::sim::{Run, TimedOutput};
use simnet_core::topology::Placed;
use simnet_core::trace::{Event, Kind, Trace};
use simnet_core::{Names, NodeId, Tally, Time};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// The parts of a report that depend on the lab's types.
pub(crate) struct RunSummary {
    pub done: bool,
    pub outcome: Map<String, Value>,
    pub times: Times,
    pub log: Log,
    /// The notes on measures that could mislead.
    pub caveats: Vec<String>,
    /// One line per node that describes what the node is waiting for.
    pub waits: Vec<String>,
}

/// Receives each event of a live run, and returns whether the workload is complete. The check may scan all
/// outputs, so it is skipped if the second argument announces another event.
pub(crate) type CompletionCheck<'a> = Box<dyn FnMut(&RunEvent<Value>, bool) -> serde_json::Result<bool> + 'a>;

/// The object-safe interface to any [`Setup`]. Undocumented methods forward to the `Setup` method of the same
/// name.
pub(crate) trait ErasedSetup: Sync {
    fn check(&self) -> Result<(), String>;
    fn check_simulated(&self) -> Result<(), String>;
    fn multicasts(&self) -> bool;
    fn overridden_keys(&self) -> Option<(&'static str, &'static [&'static str])>;
    /// Returns [`Setup::ROUND_TRIP`].
    fn round_trip(&self) -> Duration;
    fn timers(&self) -> Vec<(&'static str, Micros)>;
    /// Returns a copy of the setup whose timers are `factor` times as long.
    fn with_timers_scaled(&self, factor: u32) -> Box<dyn ErasedSetup>;
    fn derived_defaults(&self, is_stated: &dyn Fn(&str) -> bool) -> Vec<(&'static str, Micros)>;
    fn has_leader(&self) -> bool;
    fn clients(&self) -> Vec<NodeId>;
    fn formation_time(&self) -> Duration;
    fn bounds(&self) -> Bounds;
    fn sized(&self, count: &dyn Fn(&str) -> u32) -> Box<dyn ErasedSetup>;
    fn question(&self, bounds: &Bounds) -> AnyQuestion;
    /// Returns the names and IDs of the cluster's nodes.
    fn roster(&self) -> Arc<Roster>;
    /// Returns the setup's `Display` text.
    fn description(&self) -> String;
    /// Serializes the setup as a `[roles]` table.
    fn json(&self) -> serde_json::Result<Value>;
    /// Returns a copy of the setup in which the fields of the JSON object `changes` override its parameters.
    fn with_changes(&self, changes: Option<&str>) -> anyhow::Result<Box<dyn ErasedSetup>>;
    /// Runs an experiment in the simulator and checks its invariants.
    fn simulate(
        &self,
        conditions: &Conditions,
        trial: &Trial,
        notes: &mut Notes,
    ) -> (Box<dyn Run>, RunSummary, LinkCounts);
    /// Runs the script of `trial` under the invariants, and then checks the outputs.
    fn replay_script(&self, trial: &Trial) -> Box<dyn Run>;
    /// Creates a [`CompletionCheck`] for a live run with this many nodes.
    fn completion_check(&self, nodes: usize) -> CompletionCheck<'_>;
    /// Replays the trace of a live run against the invariants, and then checks its outputs.
    fn replay(
        &self,
        conditions: &Conditions,
        trace: &Trace,
    ) -> Result<(Replayed, Judgement, RunSummary), String>;
    /// Returns the label of an event in a trace of this protocol.
    fn label_of(&self, event: &Event, names: &Names) -> Option<String>;
    /// Adds the labels to a trace of this protocol.
    fn labeled(&self, trace: Trace) -> Trace {
        let names = Names::from_list(&trace.header.nodes);
        trace.with_labels(&|event| self.label_of(event, &names))
    }
    /// Runs one node of a cluster, in a child process that the `run` command started.
    fn play(&self, options: &Options) -> Result<(), NodeError>;
    /// Runs one node of a manually started cluster. A client exits when it receives its answer. Returns
    /// `None` if the node has no process.
    fn serve(
        &self,
        options: &Options,
        hosts: (SocketAddr, &[Host]),
        within: Option<Duration>,
    ) -> Option<Result<Ended, NodeError>>;
}

/// Wraps `setup` in a trait object.
pub(crate) fn erased(setup: impl Setup) -> Box<dyn ErasedSetup> {
    Box::new(Typed(setup))
}

/// Returns the nodes that have crashed in `trace`.
fn killed_nodes(trace: &Trace) -> BTreeSet<NodeId> {
    let crashes = trace.events.iter().filter(|event| event.kind == Kind::Crash);
    let names: BTreeSet<_> = crashes.filter_map(|event| event.node.as_ref()).collect();
    let nodes = (0..).map(NodeId).zip(&trace.header.nodes);
    nodes.filter(|(_, name)| names.contains(name)).map(|(node, _)| node).collect()
}

struct Typed<S>(S);

impl<S: Setup> Typed<S> {
    fn sources(&self) -> Sources<S::Node> {
        Sources {
            logger: self.0.operation_logger(),
            is_failure: S::is_failure,
            latencies: S::LATENCIES,
            leads: S::LEADS,
            group: S::leader_group,
        }
    }

    /// Returns the verdict on a run, and the lab's own results: those of its outputs and nodes, and then those of its
    /// messages.
    fn evaluate<'a>(
        &self,
        longest: Option<Duration>,
        outputs: &Outputs<S>,
        process: &dyn Fn(NodeId) -> Option<&'a S::Node>,
        tally: &Tally,
    ) -> (Judgement, Map<String, Value>) {
        let (judgement, mut outcome) = self.0.judge_with_outcome(longest, outputs, process);
        outcome.extend(self.0.message_outcome(tally));
        (judgement, outcome)
    }
}

impl<S: Setup> ErasedSetup for Typed<S> {
    fn check(&self) -> Result<(), String> {
        self.0.check()
    }

    fn check_simulated(&self) -> Result<(), String> {
        self.0.check_simulated()
    }

    fn multicasts(&self) -> bool {
        self.0.multicasts()
    }

    fn overridden_keys(&self) -> Option<(&'static str, &'static [&'static str])> {
        self.0.overridden_keys()
    }

    fn round_trip(&self) -> Duration {
        S::ROUND_TRIP
    }

    fn timers(&self) -> Vec<(&'static str, Micros)> {
        self.0.clone().timers().into_iter().map(|(key, timer)| (key, *timer)).collect()
    }

    fn with_timers_scaled(&self, factor: u32) -> Box<dyn ErasedSetup> {
        let mut setup = self.0.clone();
        for (_, timer) in setup.timers() {
            timer.0 = timer.0.saturating_mul(factor.into());
        }
        erased(setup)
    }

    fn derived_defaults(&self, is_stated: &dyn Fn(&str) -> bool) -> Vec<(&'static str, Micros)> {
        self.0.derived_defaults(is_stated)
    }

    fn has_leader(&self) -> bool {
        self.0.has_leader()
    }

    fn clients(&self) -> Vec<NodeId> {
        self.0.clients()
    }

    fn formation_time(&self) -> Duration {
        self.0.formation_time()
    }

    fn bounds(&self) -> Bounds {
        self.0.bounds()
    }

    fn sized(&self, count: &dyn Fn(&str) -> u32) -> Box<dyn ErasedSetup> {
        erased(self.0.clone().sized(count))
    }

    fn question(&self, bounds: &Bounds) -> AnyQuestion {
        self.0.question(bounds).erased()
    }

    fn roster(&self) -> Arc<Roster> {
        self.0.cluster().roster().clone()
    }

    fn description(&self) -> String {
        self.0.to_string()
    }

    fn json(&self) -> serde_json::Result<Value> {
        serde_json::to_value(&self.0)
    }

    fn with_changes(&self, changes: Option<&str>) -> anyhow::Result<Box<dyn ErasedSetup>> {
        Ok(erased(with_changes(self.0.clone(), changes)?))
    }

    fn simulate(
        &self,
        conditions: &Conditions,
        trial: &Trial,
        notes: &mut Notes,
    ) -> (Box<dyn Run>, RunSummary, LinkCounts) {
        let Conditions { storm, limit, transport, placed, locations, longest, .. } = conditions;
        let all_faults = conditions.faults();
        let (on_leader, on_named): (Vec<Planned>, Vec<Planned>) =
            all_faults.iter().cloned().partition(|planned| planned.targets_leader(&locations.names));

        let case =
            TestCase { setup: self.0.clone(), storm: conditions.storm_with(&on_named), length: *limit };
        let description = format!("{}; {storm}", self.0);
        let sim = case.begin_with(self.0.rules_in(&conditions.storm_with(&all_faults)), trial);
        let sim = sim.described(&description);
        let mut sim = sim.counting_bytes().with_max_message_bytes(self.0.longest_message(*transport));
        let mut counted = None;
        if let Some(placed) = placed {
            let (hub, counters) = placed.transport_hub(&storm.weather, transport.has_datagrams());
            sim = sim.with_hub(hub).described(format!("{description}; {placed}"));
            counted = Some((counters, placed.graph()));
        }
        let recorder = Recorder::default();
        sim = sim.with_monitor(recorder.monitor(self.sources()));

        let leader = || recorder.leader();
        let mut is_done = case.when_done();
        let done = faults::run_with_leader_faults(
            &mut sim,
            *limit,
            &mut |sim| {
                long_run::reach(sim.now());
                is_done(sim)
            },
            on_leader,
            &leader,
            notes,
        );
        let (judged, mut outcome) =
            self.evaluate(*longest, sim.outputs(), &|node| sim.process(node), sim.tally());
        sim.conclude(judged);
        let cuts = match placed {
            Some(placed) => placed.check_cuts_took_effect(sim.now(), sim.tally()),
            None => Judgement::Held,
        };
        if !fault_notes::is_in_study() {
            // These faults were written by hand, so a fault without any effect is a mistake in the experiment.
            sim.conclude(cuts);
            sim.every_fault_must_have_fired();
        } else if sim.violation().is_none() {
            notes.add_all(fault_notes::without_effect(&all_faults, &sim.results(), &cuts));
        }
        // Only a topology models TCP. The real worlds have notes of their own.
        if placed.is_some() && !transport.has_datagrams() {
            notes.add_all(fault_notes::unlike_tcp(&all_faults, sim.now().as_micros()));
        }

        let graph = placed.as_ref().map(Placed::graph);
        if sim.violation().is_none() {
            faults::note_late_faults(&all_faults, graph, sim.now().as_micros(), notes);
        }
        let recording =
            recorder.finish(faults::simulated_spans(&sim.results(), placed.as_ref()), sim.now().as_micros());
        outcome.extend(self.0.operations_outcome(&recording.log));
        let done =
            done || self.0.is_enough(&Progress::new(sim.outputs(), &|node| sim.first_output_index(node)));
        let ending = RunSummary {
            done,
            caveats: caveats(&recording, &locations.names, self.0.requested_cadence()),
            outcome,
            times: conditions.times(&recording),
            log: recording.log,
            waits: sim.waits(),
        };
        let link_counts = counted.map(|(counters, graph)| counters.read(graph));
        (Box::new(sim), ending, link_counts.unwrap_or_default())
    }

    fn replay_script(&self, trial: &Trial) -> Box<dyn Run> {
        let case = TestCase::fault_free(self.0.clone());
        let mut sim = case.begin(trial).described(self.description()).parsing_messages();
        sim.run_until(Duration::ZERO, case.when_done());
        // A script can delay a message for any time.
        sim.conclude(self.0.judge_with_delay(None, sim.outputs()));
        Box::new(sim)
    }

    fn completion_check(&self, nodes: usize) -> CompletionCheck<'_> {
        let mut node_outputs = Vec::new();
        // For each node, the number of outputs when it last started, or `None` while it is down.
        let mut outputs_before_start = vec![Some(0); nodes];
        let mut killed = BTreeSet::new();
        let folds = Folds::default();
        Box::new(move |event, more_follow| {
            match *event {
                // Only the order of the outputs matters here. Their timestamps are in the trace.
                RunEvent::Told(node, ref output) => node_outputs.push(TimedOutput {
                    at: Time::ZERO,
                    node,
                    output: Deserialize::deserialize(output)?,
                }),
                RunEvent::Killed(node) => {
                    outputs_before_start[node.index()] = None;
                    killed.insert(node);
                }
                RunEvent::Restarted(node) => outputs_before_start[node.index()] = Some(node_outputs.len()),
            }
            let life = |node: NodeId| outputs_before_start[node.index()];
            Ok(!more_follow
                && self.0.is_done(&Progress::continuing(&node_outputs, &life, &folds).with_killed(&killed)))
        })
    }

    fn replay(
        &self,
        conditions: &Conditions,
        trace: &Trace,
    ) -> Result<(Replayed, Judgement, RunSummary), String> {
        let monitor = self.0.rules_in(&conditions.storm_with(&conditions.faults()));
        let mut rules = ClockFilter::new(monitor, &self.0, conditions);
        let recorder = Recorder::default();
        let mut timing = recorder.monitor(self.sources());
        let replay = Replay::run(trace, &self.0.cluster(), vec![&mut rules, &mut timing])?;
        let node_outputs: &Outputs<S> = replay.outputs();
        let life = |node| replay.outputs_before_start(node);
        let killed = killed_nodes(trace);
        let progress = Progress::new(node_outputs, &life).with_killed(&killed);
        let end_us = trace.events.last().map_or(0, |event| event.at);
        let recording = recorder.finish(faults::recorded_spans(trace, conditions.placed.as_ref()), end_us);
        let done = self.0.is_done(&progress) || self.0.is_enough(&progress);
        let (judged, mut outcome) = self.evaluate(
            conditions.longest,
            node_outputs,
            &|node| replay.process(node),
            &replay.replayed.tally,
        );
        outcome.extend(self.0.operations_outcome(&recording.log));
        let ending = RunSummary {
            done,
            caveats: caveats(&recording, &conditions.locations.names, self.0.requested_cadence()),
            outcome,
            times: conditions.times(&recording),
            log: recording.log,
            waits: replay.waits(),
        };
        Ok((replay.into_replayed(), rules.weaken(judged), ending))
    }

    fn label_of(&self, event: &Event, names: &Names) -> Option<String> {
        super::labels::label_of::<S::Node>(event, names)
    }

    fn play(&self, options: &Options) -> Result<(), NodeError> {
        let open = async || self.0.gateway(options.me).await;
        play_reporting_leadership(&self.0.cluster(), options.clone(), open, S::LEADS)
    }

    fn serve(
        &self,
        options: &Options,
        hosts: (SocketAddr, &[Host]),
        within: Option<Duration>,
    ) -> Option<Result<Ended, NodeError>> {
        let is_client = self.0.clients().contains(&options.me);
        let mut has_remarked = false;
        let done = |output: &_| {
            if !has_remarked && let Some(remark) = S::remark(output) {
                has_remarked = true;
                crate::local::console::warn(remark);
            }
            is_client && S::is_answer(output)
        };
        let open = async || self.0.gateway(options.me).await;
        let program = format!("{} {}", options.lab, S::PROTOCOL);
        let mut membership = if self.0.is_replica(options.me) {
            Membership::of_role(&program, options.me, &options.names)
                .with_replicas(|node| self.0.is_replica(node))
        } else {
            Membership::new(&program, [options.me])
        };
        membership.accepts_standalone_directory = S::HAD_STANDALONE_REPLICAS;
        if let Some(count) = self.0.initial_members() {
            membership = membership.with_initial_members(count);
        }
        let process = self.0.cluster_for_manual_start().build(options.me)?;
        let needs_storage = self.0.bounds().may_crash.contains(&options.me);
        Some(serve_narrated(process, options.clone(), membership, needs_storage, hosts, open, done, within))
    }
}
