//! Deprecated names that keep programs written against earlier releases compiling. Provided code.
//!
//! Each module here is re-exported by the module of the same name, and `root` by the crate root.

#![allow(deprecated, missing_docs)]

/// Defines the aliases `invariants` and `scene` for the modules `rules` and `setup` of one protocol.
macro_rules! module_aliases {
    ($protocol:ident) => {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `rules`")]
        pub mod invariants {
            pub use crate::$protocol::rules::*;
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `setup`")]
        pub mod scene {
            pub use crate::$protocol::setup::*;
        }
    };
}

pub mod ben_or {
    pub use super::ben_or_setup::*;

    module_aliases!(ben_or);
}

pub mod ben_or_setup {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_PROCESSES`")]
    pub const MOST_PROCESSES: usize = crate::ben_or::MAX_PROCESSES;
}

pub mod clocks {
    module_aliases!(clocks);
}

pub mod commit {
    module_aliases!(commit);
}

pub mod link {
    module_aliases!(link);
}

pub mod mutex {
    module_aliases!(mutex);
}

pub mod snapshot {
    module_aliases!(snapshot);
}

pub mod root {
    #[doc(hidden)]
    #[deprecated(note = "use `messages::shell()`, which selects a protocol by name")]
    pub mod protocol {
        use super::scene::Scene;
        use crate::{ben_or, clocks, commit, link, mutex, snapshot};

        /// The protocols of this lab, as a command-line value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
        pub enum Protocol {
            /// Part B: a reliable FIFO link.
            Link,
            /// Part C: Lamport clocks and vector clocks.
            Clocks,
            /// Part C: Lamport's mutual exclusion algorithm.
            Mutex,
            /// Part D: snapshots of a bank.
            #[value(alias = "snapshot")]
            Bank,
            /// Part D: termination detection with snapshots.
            Termination,
            /// Part E: two-phase commit.
            Commit,
            /// Part E: Ben-Or's randomized consensus.
            BenOr,
        }

        /// An operation that is generic over the protocol.
        pub trait Job {
            type Done;

            fn with<S: Scene>(self) -> Self::Done;
        }

        impl Protocol {
            /// Runs `job` with this protocol's parameter type.
            pub fn give<J: Job>(self, job: J) -> J::Done {
                match self {
                    Protocol::Link => job.with::<link::setup::Roles>(),
                    Protocol::Clocks => job.with::<clocks::setup::Roles>(),
                    Protocol::Mutex => job.with::<mutex::setup::Roles>(),
                    Protocol::Bank => job.with::<snapshot::setup::BankRoles>(),
                    Protocol::Termination => job.with::<snapshot::setup::DiffusingRoles>(),
                    Protocol::Commit => job.with::<commit::Roles>(),
                    Protocol::BenOr => job.with::<ben_or::Roles>(),
                }
            }
        }
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Setup`, `TestCase` and `Bounds` from `simnet::lab`")]
    pub mod scene {
        use serde::Serialize;
        use serde::de::DeserializeOwned;
        use serde_json::{Map, Value};
        use simnet::checked::{Duplicates, Order, Question};
        use simnet::lab::{self, Progress, Setup};
        use simnet::local::transport::TransportKind;
        use simnet::monitor::Judgement;
        use simnet::random::Purpose;
        use simnet::sim::TimedOutput;
        use simnet::swarm::{NetworkConditions, Storm, Swarm};
        use simnet::{
            Cluster, DiskOutcome, Fault, Monitor, NodeId, Observe, Process, Random, Sim, Trial, Violation,
        };
        use std::fmt::{self, Debug, Display};
        use std::hash::Hash;
        use std::time::Duration;

        pub type Outputs<S> = [TimedOutput<<<S as Scene>::Node as Process>::Output>];

        /// The predecessor of [`Setup`], which documents the methods. Every `Setup` implements this trait.
        pub trait Scene:
            Clone + Debug + Default + Display + Serialize + DeserializeOwned + Send + Sync + 'static
        {
            type Node: Observe<
                    Message: Send + Sync,
                    Timer: Send + Sync,
                    Output: Debug + PartialEq + DeserializeOwned + Send + Sync,
                > + Send
                + Sync;
            type Rules: Monitor<Self::Node> + Clone + Eq + Hash + Send + Sync + 'static;

            const PROTOCOL: &'static str;
            const STORM_TEST: &'static str;
            const GOAL: &'static str;
            const TRANSPORT: TransportKind = TransportKind::Tcp;
            const SETTLED: Option<&'static str> = None;

            fn check(&self) -> Result<(), String>;
            fn cluster(&self) -> Cluster<Self::Node>;
            fn rules(&self) -> Self::Rules;
            fn draw(random: &mut Random) -> Self;
            fn swarm(&self) -> Swarm;
            fn patience(&self) -> Duration;
            fn is_done(&self, outputs: &Outputs<Self>, is_up: &dyn Fn(NodeId) -> bool) -> bool;
            fn outcome<'a>(
                &self,
                outputs: &Outputs<Self>,
                process: &dyn Fn(NodeId) -> Option<&'a Self::Node>,
            ) -> Map<String, Value>;
            fn small() -> Self;
            fn bounds(&self) -> Bounds;

            fn weather() -> NetworkConditions {
                NetworkConditions::default()
            }

            fn tame(&self, _storm: &mut Storm) {}

            fn core(&self, usable: &[NodeId], _random: &mut Random) -> Vec<NodeId> {
                usable.to_vec()
            }

            fn judge(&self, _outputs: &Outputs<Self>) -> Option<Violation> {
                None
            }

            fn is_within(&self, _node: &Self::Node) -> bool {
                true
            }

            fn question(&self, bounds: &Bounds) -> Question<Self::Node, Self::Rules> {
                let scene = self.clone();
                Question::new(&self.cluster(), self.rules())
                    .with_crashes(bounds.crashes, &bounds.may_crash)
                    .with_duplicates(bounds.duplicates)
                    .with_order(bounds.order)
                    .within(move |node: &Self::Node| scene.is_within(node))
            }
        }

        impl<S: Setup> Scene for S {
            type Node = <S as Setup>::Node;
            type Rules = <S as Setup>::Rules;

            const PROTOCOL: &'static str = <S as Setup>::PROTOCOL;
            const STORM_TEST: &'static str = <S as Setup>::STORM_TEST;
            const GOAL: &'static str = <S as Setup>::GOAL;
            const TRANSPORT: TransportKind = <S as Setup>::TRANSPORT;
            const SETTLED: Option<&'static str> = <S as Setup>::SETTLED;

            fn check(&self) -> Result<(), String> {
                Setup::check(self)
            }

            fn cluster(&self) -> Cluster<Self::Node> {
                Setup::cluster(self)
            }

            fn rules(&self) -> Self::Rules {
                Setup::rules(self)
            }

            fn draw(random: &mut Random) -> Self {
                Setup::draw(random)
            }

            fn swarm(&self) -> Swarm {
                Setup::swarm(self)
            }

            fn patience(&self) -> Duration {
                Setup::patience(self)
            }

            fn is_done(&self, outputs: &Outputs<Self>, is_up: &dyn Fn(NodeId) -> bool) -> bool {
                Setup::is_done(self, &Progress::new(outputs, &|node| is_up(node).then_some(0)))
            }

            fn outcome<'a>(
                &self,
                outputs: &Outputs<Self>,
                process: &dyn Fn(NodeId) -> Option<&'a Self::Node>,
            ) -> Map<String, Value> {
                Setup::outcome(self, outputs, process)
            }

            fn small() -> Self {
                Setup::small()
            }

            fn bounds(&self) -> Bounds {
                let lab::Bounds { crashes, may_crash, duplicates, order, within, .. } = Setup::bounds(self);
                Bounds { crashes, may_crash, duplicates, order, within }
            }

            fn weather() -> NetworkConditions {
                <S as Setup>::weather()
            }

            fn tame(&self, storm: &mut Storm) {
                Setup::tame(self, storm);
            }

            fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
                Setup::core(self, usable, random)
            }

            fn judge(&self, outputs: &Outputs<Self>) -> Option<Violation> {
                match Setup::judge(self, outputs) {
                    Judgement::Broken(violation) => Some(violation),
                    Judgement::Held | Judgement::Unknown(_) => None,
                }
            }

            fn is_within(&self, node: &Self::Node) -> bool {
                Setup::is_within(self, node)
            }
        }

        /// [`lab::Bounds`] without its `limits` field.
        #[derive(Clone, Debug)]
        pub struct Bounds {
            pub crashes: u32,
            pub may_crash: Vec<NodeId>,
            pub duplicates: Duplicates,
            pub order: Order,
            pub within: String,
        }

        impl Display for Bounds {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let Bounds { crashes, may_crash, duplicates, order, within } = self.clone();
                let bounds =
                    lab::Bounds { crashes, may_crash, duplicates, order, within, limits: Vec::new() };
                write!(f, "{bounds}")
            }
        }

        pub fn in_order() -> NetworkConditions {
            lab::reliable_fifo()
        }

        pub fn never_lost(storm: &mut Storm) {
            lab::keep_links_reliable(storm);
        }

        /// The predecessor of [`lab::TestCase`]. It cannot be an alias, because it has a different field name
        /// and accepts any [`Scene`].
        #[derive(Clone, Debug)]
        pub struct Episode<S> {
            pub scene: S,
            pub storm: Storm,
            pub length: Duration,
        }

        impl<S: Scene> Episode<S> {
            pub fn draw(seed: u64) -> Self {
                let mut random = Random::new(seed, Purpose::Swarm);
                let scene = S::draw(&mut random);
                let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
                Self::in_a_storm(scene, length, &mut random)
            }

            pub fn in_a_storm(scene: S, length: Duration, random: &mut Random) -> Self {
                let nodes = scene.cluster().names().cloned().collect();
                let mut storm = Swarm { nodes, length, ..scene.swarm() }.generate(random);
                scene.tame(&mut storm);
                Episode { scene, storm, length }
            }

            pub fn calm(scene: S) -> Self {
                let storm = Storm { weather: S::weather(), ..Storm::fault_free() };
                Episode { scene, storm, length: Duration::from_secs(10) }
            }

            pub fn begin(&self, trial: &Trial) -> Sim<S::Node> {
                trial
                    .sim(&self.scene.cluster())
                    .with_hub(self.storm.weather.hub())
                    .with_sync_delay(self.storm.sync_delay)
                    .with_plan(&self.storm.plan)
                    .with_monitor(self.scene.rules())
                    .described(self.to_string())
            }

            pub fn run(&self, sim: &mut Sim<S::Node>) -> bool {
                let done = sim.run_until(self.length, self.when_done());
                self.judge(sim);
                done
            }

            pub fn survive(&self, trial: &Trial) -> Sim<S::Node> {
                let mut sim = self.begin(trial);
                sim.run_for(self.length);
                self.judge(&mut sim);
                sim
            }

            pub fn survive_and_reach_the_goal(&self, trial: &Trial) -> Sim<S::Node> {
                let mut sim = self.begin(trial);
                sim.run_for(self.length);
                let core = self.core(&sim, trial.seed);
                let network = &self.storm.weather;
                if *network == (NetworkConditions { delay: network.delay, ..in_order() }) {
                    // A new hub would let later messages overtake the messages in flight.
                    sim.stop_faults_keeping_hub(&core);
                } else {
                    let fault_free = NetworkConditions { fifo: network.fifo, ..NetworkConditions::default() };
                    sim.stop_faults(&core, fault_free.hub());
                }
                sim.must_reach(S::GOAL, self.scene.patience(), self.when_done());
                self.judge(&mut sim);
                sim
            }

            pub fn when_done(&self) -> impl FnMut(&Sim<S::Node>) -> bool {
                let mut cache_key = None;
                let mut done = false;
                move |sim| {
                    let key = Some((sim.outputs().len(), sim.starts_and_crashes()));
                    if cache_key != key {
                        cache_key = key;
                        done = self.scene.is_done(sim.outputs(), &|node| sim.is_up(node));
                    }
                    done && S::SETTLED.is_none_or(|goal| sim.coverage().count(goal) > 0)
                }
            }

            /// Selects the nodes for the fault-free phase, excluding those with damaged or wiped storage.
            fn core(&self, sim: &Sim<S::Node>, seed: u64) -> Vec<NodeId> {
                let mut usable = Vec::new();
                for (node, name) in (0..).map(NodeId).zip(self.scene.cluster().names()) {
                    let wipe = Fault::Crash { node: name.clone(), disk: DiskOutcome::Wipe };
                    let was_wiped = self.storm.plan.faults.iter().any(|scheduled| scheduled.fault == wipe);
                    if !was_wiped && !sim.is_damaged(node) {
                        usable.push(node);
                    }
                }
                self.scene.core(&usable, &mut Random::new(seed, Purpose::Workload))
            }

            fn judge(&self, sim: &mut Sim<S::Node>) {
                if let Some(violation) = self.scene.judge(sim.outputs()) {
                    sim.violate(violation);
                }
            }
        }

        impl<S: Scene> Display for Episode<S> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}; {}", self.scene, self.storm)
            }
        }
    }
}
