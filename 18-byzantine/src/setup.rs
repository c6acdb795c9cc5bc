//! The [`Setup`] of each protocol: how runs are generated, which faults they inject, and when they are complete.
//! Provided code.

use crate::config::SENDER;
use crate::node::Node;
use crate::roles::{Behavior, MAX_FORGERIES, Roles};
use crate::rules::{Invariants, PROGRESS};
use crate::signature::ReplicaId;
use crate::statement::View;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts};
use simnet::trace::Name;
use simnet::{Chance, Cluster, Delay, NodeId, Observe, Random, Sim, Storm, Swarm};
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

/// The time within which a replica must obtain what it has missed, once the faults have stopped: 10 ticks.
const CATCH_UP: Duration = Duration::from_millis(500);

/// A timeout with which a view of a correct leader must decide, once the faults have stopped. A message then
/// takes at most 10 ms, and a sync at most 4 ms.
const SUFFICIENT_TIMEOUT: Duration = Duration::from_millis(100);

/// The default number of states after which the model checker stops.
const MAX_CHECKED_STATES: usize = 500_000;

/// The two protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Protocol {
    /// Single-shot Simplex, from Parts C and D.
    Simplex,
    /// Bracha's reliable broadcast, from Part B.
    Bracha,
}

/// A cluster of the [`Protocol`] with the discriminant `INDEX`. It is serialized as the `[roles]` table of an
/// experiment file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ProtocolSetup<const INDEX: usize>(Roles);

/// A cluster of Simplex.
pub type SimplexSetup = ProtocolSetup<{ Protocol::Simplex as usize }>;
/// A cluster of Bracha's broadcast.
pub type BrachaSetup = ProtocolSetup<{ Protocol::Bracha as usize }>;

impl<const INDEX: usize> ProtocolSetup<INDEX> {
    const KIND: Protocol = [Protocol::Simplex, Protocol::Bracha][INDEX];

    /// Runs Simplex until it is `done`, or has had enough views to decide in.
    ///
    /// A limit on time alone would have to be long, and replicas whose timeout does not grow would fill it with
    /// hundreds of views.
    fn run_enough_views(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        let timeout = Duration::from(self.0.timeout());
        let current = highest_view(sim);
        let first_long_view = SUFFICIENT_TIMEOUT.as_micros().div_ceil(timeout.as_micros()) as View;
        // f leaders in a row may be faulty, and the views before and after them may be incomplete.
        let last = current.max(first_long_view).saturating_add(self.0.committee().f as View + 3);

        let longest_view = SUFFICIENT_TIMEOUT + 2 * timeout * last;
        sim.run_until((last - current + 1) * longest_view, |sim| done(sim) || highest_view(sim) > last);
    }

    /// Returns whether the run is a broadcast that need not finish, because its sender is faulty and no correct
    /// replica has delivered.
    fn may_stay_undelivered(&self, sim: &Sim<Node>) -> bool {
        let correct = self.0.correct_nodes();
        let has_delivered = sim.outputs().iter().any(|timed| correct.contains(&timed.node));
        Self::KIND == Protocol::Bracha && self.0.faulty.contains(&SENDER) && !has_delivered
    }
}

fn highest_view(sim: &Sim<Node>) -> View {
    sim.nodes().filter_map(|node| sim.process(node)?.view().view).max().unwrap_or(1)
}

impl<const INDEX: usize> fmt::Display for ProtocolSetup<INDEX> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let committee = self.0.committee();
        write!(f, "n = {}, f = {}", committee.n, committee.f)?;
        if Self::KIND == Protocol::Simplex {
            write!(f, ", timeout {}", self.0.timeout())?;
        }

        let members = self.0.members();
        let faulty: Vec<&str> =
            members.iter().filter(|member| member.is_faulty).map(|member| member.name.as_str()).collect();
        if !faulty.is_empty() {
            write!(f, ", faulty: {}", faulty.join(" "))?;
        }
        for (sender, receivers) in &self.0.omit {
            write!(f, ", {sender} omits {}", receivers.join(" "))?;
        }
        Ok(())
    }
}

impl<const INDEX: usize> Setup for ProtocolSetup<INDEX> {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = match Self::KIND {
        Protocol::Simplex => "simplex",
        Protocol::Bracha => "bracha",
    };
    const STORM_TEST: &'static str = match Self::KIND {
        Protocol::Simplex => "part_d_decides_after_any_storm",
        Protocol::Bracha => "part_b_all_or_none_deliver_in_any_storm",
    };
    const GOAL: &'static str = PROGRESS;

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        if Self::KIND != Protocol::Simplex {
            return Vec::new();
        }
        let timeout = self.0.timeout();
        vec![("timeout", self.0.timeout.insert(timeout))]
    }

    fn check(&self) -> Result<(), String> {
        self.0.check(Self::KIND)
    }

    fn cluster(&self) -> Cluster<Node> {
        self.0.cluster(Self::KIND)
    }

    fn rules(&self) -> Invariants {
        Invariants::new(&self.0)
    }

    fn draw(random: &mut Random) -> Self {
        let behavior = match random.between(0..10) {
            0 => Behavior::Silent,
            1..5 => Behavior::Twins,
            _ => Behavior::Forger,
        };
        ProtocolSetup(random_roles(Self::KIND, behavior, random))
    }

    fn swarm(&self) -> Swarm {
        match Self::KIND {
            Protocol::Simplex => Swarm {
                messages: ["Propose", "Vote", "Final", "Skip", "Certificate"].map(Name::from).into(),
                crashing: self.cluster().names().cloned().collect(),
                ..Swarm::default()
            },
            Protocol::Bracha => {
                Swarm { messages: ["Initial", "Echo", "Ready"].map(Name::from).into(), ..Swarm::default() }
            }
        }
    }

    /// Shortens slow syncs. They continue after the faults have stopped, and a timeout that grows linearly would
    /// take many seconds to exceed them.
    fn restrict_faults(&self, storm: &mut Storm) {
        if storm.sync_delay != Delay::NONE {
            storm.sync_delay = Delay::Uniform { min_us: 100, max_us: 4_000 };
        }
    }

    /// Stops the faulty nodes in half of the runs, because progress must not depend on their help.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        if random.happens(Chance::percent(50)) { self.0.correct_nodes() } else { usable.to_vec() }
    }

    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        sim.run_until(CATCH_UP, &mut *done);
        if self.may_stay_undelivered(sim) {
            return;
        }
        if Self::KIND == Protocol::Simplex {
            self.run_enough_views(sim, done);
        }
        sim.must_reach(PROGRESS, CATCH_UP, done);
    }

    /// The last step of [`recover`](Self::recover) has this limit.
    fn liveness_timeout(&self) -> Duration {
        CATCH_UP
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let mut running = self.0.correct_nodes();
        running.retain(|node| progress.is_up(*node));
        !running.is_empty() && running.iter().all(|node| progress.outputs_since_start(*node).next().is_some())
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut values = Map::new();
        for member in self.0.members() {
            if !member.is_faulty {
                let last = outputs.iter().rfind(|timed| timed.node == member.node);
                values.insert(member.name, json!(last.map(|timed| timed.output.value())));
            }
        }
        let label = match Self::KIND {
            Protocol::Simplex => "decided",
            Protocol::Bracha => "delivered",
        };
        facts([(label, Value::Object(values))])
    }

    /// Leaves out silent replicas, because the adversary can withhold any message itself.
    fn draw_for_search(random: &mut Random) -> Self {
        let behavior = *random.pick(&[Behavior::Twins, Behavior::Forger]);
        ProtocolSetup(random_roles(Self::KIND, behavior, random))
    }

    fn small() -> Self {
        Self::default()
    }

    fn bounds(&self) -> Bounds {
        let may_crash = match Self::KIND {
            Protocol::Simplex => self.0.correct_nodes(),
            Protocol::Bracha => Vec::new(),
        };
        Bounds { may_crash, max_states: Some(MAX_CHECKED_STATES), ..Bounds::default() }
    }
}

/// Generates a cluster of 4 to 7 replicas, of which f are faulty.
fn random_roles(protocol: Protocol, behavior: Behavior, random: &mut Random) -> Roles {
    let replicas = *random.pick(&[4, 4, 4, 4, 5, 6, 7]);
    let mut roles = Roles { replicas, behavior, ..Roles::default() };

    let mut candidates: Vec<ReplicaId> = roles.committee().replicas().collect();
    random.shuffle(&mut candidates);
    roles.faulty = BTreeSet::from_iter(candidates.into_iter().take(roles.committee().f));

    if behavior != Behavior::Silent && random.happens(Chance::percent(60)) {
        omit_random_receivers(&mut roles, random);
    }
    if behavior == Behavior::Forger {
        roles.forgeries = Some(*random.pick(&[5, 20, 100, 300, MAX_FORGERIES]));
        roles.junk = Some(random.happens(Chance::percent(60)));
    }
    if protocol == Protocol::Simplex {
        roles.timeout = Some(Micros(*random.pick(&[5_000, 10_000, 30_000])));
    }
    roles
}

/// Makes each faulty node leave about a quarter of the correct replicas out of its broadcasts.
fn omit_random_receivers(roles: &mut Roles, random: &mut Random) {
    let (faulty, correct): (Vec<_>, Vec<_>) =
        roles.members().into_iter().partition(|member| member.is_faulty);
    for sender in &faulty {
        for receiver in &correct {
            if random.happens(Chance::percent(25)) {
                roles.omit.entry(sender.name.clone()).or_default().push(receiver.name.clone());
            }
        }
    }
}
