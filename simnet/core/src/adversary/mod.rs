//! Adversarial search for safety violations.
//!
//! A simulation with random delays spends most of its time on ordinary schedules. A model checker tries every
//! schedule, but only of a few dozen steps. The [`Adversary`] lies between them: it chooses every step itself,
//! without regard to realistic timing, and explores runs of several hundred steps.
//!
//! # Failure model
//!
//! - A message between two nodes may be lost, or arrive in any order, at any later time and any number of times.
//!   The search is therefore unsuitable for a protocol that assumes reliable or first-in, first-out links.
//! - A sync may take any time.
//! - The timers of a node fire in order and never early, but arbitrarily late. Clocks are otherwise correct.
//! - The nodes of [`Target::with_crashes`] may crash between two handlers, keep any prefix of their unsynced
//!   writes, and restart.
//!
//! # Method
//!
//! Each seed is an independent search of [`EVENTS_PER_SEED`] events, with one of three strategies:
//!
//! - **Probes**: runs take random steps, and faults are likeliest just after a node has changed its
//!   [view](crate::Observe::view) or written to storage. Copies of intermediate states are given worst-case
//!   continuations: all servers restart, old messages arrive again, or a majority continues alone before the
//!   clients turn to the minority.
//! - **Rounds**, if the target [has leaders](Target::with_leaders): bare majorities elect one leader after another,
//!   and each leader reaches only some servers. Probes follow most rounds.
//! - **Novelty search**: random runs continue from the [kinds of state](Target::with_features) that have been
//!   rare so far.
//!
//! If the target has leaders, some runs also hold copies of the messages to a leader until that server has won
//! another election, and deliver them just after its state has changed.
//!
//! A violation counts only after its steps have been replayed as a [`Scenario`] in an ordinary simulation. It is
//! then shrunk and reported like any other failure of a [`Campaign`].
//!
//! The search checks only safety, and it samples schedules, so finding no violation proves nothing.
//!
//! # Example
//!
//! ```
//! # use serde::{Deserialize, Serialize};
//! # use simnet::{Cluster, Context, Coverage, Message, Monitor, MonitorEvent, NodeId, Nodes, Observe, Process};
//! # use simnet::{Time, Violation, this_test};
//! # #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
//! # struct Ping;
//! # impl Message for Ping { fn name(&self) -> &'static str { "Ping" } }
//! # #[derive(Clone, Default, PartialEq, Eq, Hash)]
//! # struct Server;
//! # impl Process for Server {
//! #     type Message = Ping; type Timer = (); type Output = ();
//! #     fn start(&mut self, ctx: &mut Context<'_, Self>) { ctx.send(NodeId((ctx.me().0 + 1) % 3), Ping) }
//! #     fn receive(&mut self, from: NodeId, ping: Ping, ctx: &mut Context<'_, Self>) { ctx.send(from, ping) }
//! # }
//! # impl Observe for Server { type View = (); fn view(&self) {} }
//! # #[derive(Clone)]
//! # struct Invariants;
//! # impl Monitor<Server> for Invariants {
//! #     fn check(&mut self, _: Time, _: &MonitorEvent<'_, Server>, _: &dyn Nodes<Server>, _: &mut Coverage) -> Result<(), Violation> { Ok(()) }
//! # }
//! use simnet::adversary::{Adversary, Target};
//!
//! Adversary::new(this_test!()).events(200_000).run(|_seed| {
//!     let mut cluster = Cluster::new();
//!     let servers = ["s1", "s2", "s3"].map(|name| cluster.node(name, Server::default));
//!     Target::new(&cluster, Invariants).with_crashes(&servers)
//! });
//! ```

mod faults;
mod held;
mod node_set;
mod novelty;
mod probes;
mod rounds;
mod run;
mod scheduler;
mod target;
mod world;

pub use target::Target;
#[doc(hidden)]
pub use world::AnyTarget;

use crate::campaign::shrink::{Budget, shrink};
use crate::campaign::{Campaign, EXPLANATION_TIMEOUT, RunMode, TestId, Trial};
use crate::explain::trace::Trace;
use crate::judge::monitor::{Judgement, Violation};
use crate::judge::{panics, work_limit};
use crate::node::process::Observe;
use crate::node::random::{Purpose, Random};
use crate::sim::Run;
use crate::sim::scenario::Scenario;
use std::fmt;

/// The number of events that the search spends on each seed. An event is a delivery, a timer, a sync, a crash
/// or a restart. The number is small, because each seed has its own cluster, and many bugs need a particular one.
pub const EVENTS_PER_SEED: u64 = 20_000;

/// The number of steps of a run that starts from the beginning.
const STEPS_PER_RUN: usize = 400;

#[derive(Clone, Copy)]
enum Strategy {
    Probes,
    Rounds,
    Novelty,
}

/// The strategies of consecutive seeds.
const STRATEGIES: [Strategy; 5] =
    [Strategy::Probes, Strategy::Rounds, Strategy::Novelty, Strategy::Probes, Strategy::Rounds];

/// A function that describes the cluster for each seed.
type Targets<'a> = &'a (dyn Fn(u64) -> AnyTarget + Sync);

/// Searches clusters for a schedule that violates a safety invariant. See the [module docs](self).
///
/// The result depends only on the code, the budget and the first seed, which `SIMNET_FIRST_SEED` sets.
/// `SIMNET_SEEDS` has no effect, because a seed of the search takes as long as many simulations.
pub struct Adversary<'a> {
    id: TestId,
    events: u64,
    first_seed: Option<u64>,
    threads: Option<usize>,
    progress: Option<&'a (dyn Fn(u64, u64) + Sync)>,
}

impl<'a> Adversary<'a> {
    /// Creates a search with a budget of 1,000,000 events, which takes a few seconds of CPU time.
    pub fn new(id: TestId) -> Self {
        Adversary { id, events: 1_000_000, first_seed: None, threads: None, progress: None }
    }

    /// Sets the budget. It is rounded up to a multiple of [`EVENTS_PER_SEED`].
    #[must_use]
    pub fn events(mut self, events: u64) -> Self {
        self.events = events;
        self
    }

    /// Sets the number of threads, which defaults to the number of cores. It does not affect the result.
    #[must_use]
    pub fn threads(mut self, threads: usize) -> Self {
        self.threads = Some(threads);
        self
    }

    /// Starts at `seed`, whatever `SIMNET_FIRST_SEED` is.
    #[doc(hidden)]
    #[must_use]
    pub fn first_seed(mut self, seed: u64) -> Self {
        self.first_seed = Some(seed);
        self
    }

    /// Calls `progress` after each seed, with the number of finished seeds and the total.
    #[doc(hidden)]
    #[must_use]
    pub fn progress(mut self, progress: &'a (dyn Fn(u64, u64) + Sync)) -> Self {
        self.progress = Some(progress);
        self
    }

    /// Searches the cluster that `target` returns for each seed, until the budget is spent.
    ///
    /// # Panics
    /// Panics like [`Campaign::run`] if it finds a violation, or one that does not replay, or if the
    /// target's judge gives up.
    pub fn run<P: Observe>(&self, target: impl Fn(u64) -> Target<P> + Sync) {
        self.campaign().run_test(&|trial| run_trial(&target(trial.seed).into(), trial));
    }

    /// Searches like [`Adversary::run`], but returns the result instead of panicking. The counterexample is not
    /// shrunk yet.
    #[doc(hidden)]
    pub fn find(&self, target: Targets<'_>) -> Finding {
        let campaign = self.campaign();
        let report = campaign.run_until_failure(&|trial| run_trial(&target(trial.seed), trial));
        if let Some(failure) = report.failures.into_iter().next() {
            return Finding::Violation { seed: failure.seed, violation: failure.violation };
        }
        if let Some((seed, why)) = report.unknown.into_iter().next() {
            return Finding::Unknown { seed, why };
        }
        Finding::Nothing { events: report.seeds * EVENTS_PER_SEED }
    }

    fn campaign(&self) -> Campaign<'a> {
        let seeds = self.events.div_ceil(EVENTS_PER_SEED);
        let mut campaign = Campaign::new(self.id.clone()).fixed_seeds(self.first_seed, seeds);
        if let Some(threads) = self.threads {
            campaign = campaign.threads(threads);
        }
        if let Some(progress) = self.progress {
            campaign = campaign.progress(progress);
        }
        campaign
    }
}

impl fmt::Debug for Adversary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adversary")
            .field("id", &self.id)
            .field("events", &self.events)
            .finish_non_exhaustive()
    }
}

/// The result of [`Adversary::find`].
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// No violation was found in this many events.
    Nothing { events: u64 },
    /// The search of `seed` found a violation that has been replayed, or has panicked outside any handler.
    Violation { seed: u64, violation: Violation },
    /// The search of `seed` found a violation that does not replay, or the judge has given up.
    Unknown { seed: u64, why: String },
}

/// A shrunk run that violates an invariant.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The steps, without the lines that name the lab and its cluster.
    pub scenario: Scenario,
    pub trace: Trace,
    pub violation: Violation,
}

impl Counterexample {
    /// Searches `seed` again, and shrinks its violation of `rule`. Returns `None` if the violation does not
    /// repeat, or if the time limit expires first.
    pub fn of(target: &AnyTarget, seed: u64, rule: &str, lab: &str) -> Option<Self> {
        let attempt = |trial: Trial| panics::quietly(|| run_trial(target, &trial)).ok();
        let budget = Budget::shared_by(1);
        let short = work_limit::with_timeout(EXPLANATION_TIMEOUT, || shrink(seed, rule, budget, &attempt))?;
        let script = (**short.script()?).clone();
        if let Some(limit) = short.stopped_by {
            crate::text::warn(format_args!("shrinking: {limit}"));
        }

        let run = attempt(Trial { seed, record: true, mode: short.mode })?;
        let trace = run.trace(lab)?;
        let scenario = Scenario { seed, nodes: trace.header.nodes.clone(), script, ..Scenario::default() };
        Some(Counterexample { scenario, trace, violation: run.results().violation?.clone() })
    }

    /// Returns the scenario with the lines from which the explorer builds its cluster.
    pub fn scenario_in(&self, lab: &str, protocol: &str, roles: serde_json::Value) -> Scenario {
        Scenario {
            comments: self.violation.to_string().lines().map(str::to_owned).collect(),
            lab: Some(lab.to_owned()),
            protocol: Some(protocol.to_owned()),
            roles: Some(roles),
            ..self.scenario.clone()
        }
    }
}

/// Returns the number of events that the search of `seed` spends until it finds a violation or gives up.
#[doc(hidden)]
pub fn events_of_seed(target: &AnyTarget, seed: u64) -> u64 {
    let start = start(target, seed);
    search(target, &start, seed);
    start.events_of_search()
}

fn start(target: &AnyTarget, seed: u64) -> run::Run {
    run::Run::new(target.0.start(seed), target.0.roles())
}

/// Spends the budget of one seed, and returns the first run that violates an invariant.
fn search(target: &AnyTarget, start: &run::Run, seed: u64) -> Option<run::Run> {
    if start.has_failed() {
        // A `start` handler has failed, and the replay will repeat that without any step.
        return None;
    }
    let random = &mut Random::new(seed, Purpose::Network);
    match STRATEGIES[(seed % STRATEGIES.len() as u64) as usize] {
        Strategy::Rounds if target.0.has_leaders() => rounds::search(start, EVENTS_PER_SEED, random),
        Strategy::Probes | Strategy::Rounds => probes::search(start, EVENTS_PER_SEED, random),
        Strategy::Novelty => novelty::search(start, EVENTS_PER_SEED, random),
    }
}

/// Runs one trial of the campaign. Unless the trial has a script already, its seed is searched first. The result
/// is always an ordinary simulation, which has no steps if the search has found nothing.
fn run_trial(target: &AnyTarget, trial: &Trial) -> Box<dyn Run> {
    if matches!(trial.mode, RunMode::Scripted(_) | RunMode::Explored(_)) {
        return target.0.replay(trial, None, Judgement::Held);
    }
    let Some(failed) = search(target, &start(target, trial.seed), trial.seed) else {
        return target.0.replay(trial, None, Judgement::Held);
    };

    let script = target.0.script(trial.seed, &failed.steps);
    let rule = failed.world.violation().map_or("an invariant", |violation| &violation.rule);
    let verdict_if_not_repeated = Judgement::Unknown(format!(
        "the search found a violation of `{rule}`, but the same steps do not repeat it; \
         next: look for a HashMap, a system clock or a global variable in the processes"
    ));
    target.0.replay(trial, Some(script), verdict_if_not_repeated)
}
