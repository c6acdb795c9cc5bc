//! Former names of public items, kept so that released code continues to compile.
//!
//! Each submodule holds the aliases of one module, which re-exports them with a glob import.

#![allow(deprecated, missing_docs)]

#[cfg(feature = "local")]
pub mod local {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `standalone`")]
    pub mod alone {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `Standalone`")]
        pub type Alone = crate::local::process::standalone::Standalone;
        #[doc(hidden)]
        #[deprecated(note = "renamed to `run_standalone`")]
        pub use crate::local::process::standalone::run_standalone as run_alone;
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `fault_injector`")]
    pub mod mischief {
        pub use crate::local::wire::fault_injector::{
            BadWire, FaultInjector as Mischief, InjectedFaults as Done,
        };
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `live_run`")]
    pub mod stage {
        pub use crate::local::run::live_run::{
            Ambush, LiveRun as Stage, LiveRunError as StageError, News, Played,
        };
    }
}

#[cfg(feature = "local")]
pub mod local_clients {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `RESERVED_DESCRIPTORS`")]
    pub const KEPT_DESCRIPTORS: usize = crate::local::clients::RESERVED_DESCRIPTORS;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `PER_CONNECTION_BYTES`")]
    pub const OWN: usize = crate::local::clients::PER_CONNECTION_BYTES;

    impl crate::local::clients::Clients {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `push`")]
        pub fn tell(&self, connection: u64, write: impl FnOnce(&mut Vec<u8>)) {
            self.push(connection, write);
        }
    }
}

#[cfg(feature = "local")]
pub mod local_fault_injector {
    use crate::local::wire::fault_injector::{FaultInjector, InjectedFaults};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `WireFaults`")]
    pub type BadWire = crate::local::wire::fault_injector::WireFaults;

    impl FaultInjector {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `injected`")]
        pub fn done(&self) -> InjectedFaults {
            self.injected()
        }
    }
}

#[cfg(feature = "local")]
pub mod local_frame {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Envelope`")]
    pub type Letter = crate::local::wire::frame::Envelope;
}

#[cfg(feature = "local")]
pub mod local_launch {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `NodeEvent`")]
    pub use crate::local::run::launch::NodeEvent as Told;
}

#[cfg(feature = "local")]
pub mod local_live_run {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `KillTrigger`")]
    pub type Ambush = crate::local::run::live_run::KillTrigger;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `LiveRunResult`")]
    pub type Played = crate::local::run::live_run::LiveRunResult;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `RunEvent`")]
    pub use crate::local::run::live_run::RunEvent as News;
}

#[cfg(feature = "local")]
pub mod local_node {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Notification`")]
    pub use crate::local::process::node::Notification as News;
}

#[cfg(feature = "local")]
pub mod local_packet {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Route`")]
    pub type Envelope = crate::local::wire::packet::Route;
}

#[cfg(feature = "local")]
mod local_replay {
    use serde::de::DeserializeOwned;
    use simnet_core::monitor::Coverage;
    use simnet_core::{NodeId, Process};

    impl<P: Process<Output: DeserializeOwned>> crate::local::record::replay::Replay<'_, P> {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `coverage`")]
        pub fn marks(&self) -> &Coverage {
            self.coverage()
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `outputs_before_start`")]
        pub fn life(&self, node: NodeId) -> Option<usize> {
            self.outputs_before_start(node)
        }
    }
}

#[cfg(feature = "local")]
mod local_stop {
    impl crate::local::process::stop::Stop {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `requested`")]
        pub async fn asked(&mut self) {
            self.requested().await;
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `is_requested`")]
        pub fn is_asked(&self) -> bool {
            self.is_requested()
        }
    }
}

#[cfg(feature = "local")]
pub mod local_transport {
    use crate::local::wire::fault_injector::InjectedFaults;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `Identity`")]
    pub type Place = crate::local::wire::transport::Identity;

    impl crate::local::wire::transport::WireCounts {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `injected_faults`")]
        pub fn mischief_done(&self) -> InjectedFaults {
            self.injected_faults()
        }
    }
}

#[cfg(feature = "lab")]
pub mod lab {
    use crate::lab::commands::node::NodeArgs;
    use crate::lab::protocol::progress::Progress;
    use crate::lab::protocol::setup::Setup;
    use crate::lab::protocol::test_case::TestCase;
    use crate::local::process::peers::Host;
    use simnet_core::campaign::Trial;
    use simnet_core::sim::{Sim, TimedOutput};
    use simnet_core::swarm::{NetworkConditions, Storm};
    use simnet_core::{NodeId, Process};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `TestCase`")]
    pub type Episode<S> = TestCase<S>;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `NodeArgs`")]
    pub type ByHand = NodeArgs;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Leadership`")]
    pub type Led = crate::lab::operations::Leadership;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `LeaderFn`")]
    pub type Leads<P> = crate::lab::operations::LeaderFn<P>;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `LatencySummary`")]
    pub type Span = crate::lab::operations::LatencySummary;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `NodeInfo`")]
    pub type Listed = crate::lab::experiment::node_list::NodeInfo;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `reliable_fifo`")]
    pub fn in_order() -> NetworkConditions {
        crate::lab::protocol::bounds::reliable_fifo()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `keep_links_reliable`")]
    pub fn never_lost(storm: &mut Storm) {
        crate::lab::protocol::bounds::keep_links_reliable(storm);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `run_node`")]
    pub fn by_hand<S: Setup>(
        lab: &str,
        setup: &S,
        me: NodeId,
        listen: std::net::SocketAddr,
        hosts: &[Host],
        arguments: &NodeArgs,
    ) -> anyhow::Result<std::process::ExitCode> {
        crate::lab::commands::node::run_node(lab, setup, me, listen, hosts, arguments)
    }

    impl<S: Setup> TestCase<S> {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `from_seed`")]
        pub fn draw(seed: u64) -> Self {
            Self::from_seed(seed)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `fault_free`")]
        pub fn calm(setup: S) -> Self {
            Self::fault_free(setup)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `check_safety`")]
        pub fn survive(&self, trial: &Trial) -> Sim<S::Node> {
            self.check_safety(trial)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `check_safety_and_liveness`")]
        pub fn survive_and_reach_the_goal(&self, trial: &Trial) -> Sim<S::Node> {
            self.check_safety_and_liveness(trial)
        }
    }

    impl<'a, P: Process> Progress<'a, P> {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `outputs`")]
        pub fn told(&self) -> &'a [TimedOutput<P::Output>] {
            self.outputs()
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `outputs_since_start`")]
        pub fn of_this_life(&self, node: NodeId) -> impl Iterator<Item = &'a P::Output> {
            self.outputs_since_start(node)
        }
    }
}

#[cfg(feature = "handout")]
pub mod handout {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `output_matches`")]
    pub fn is_same(shown: &str, got: &str, measured: bool) -> bool {
        crate::handout::output_matches(shown, got, measured)
    }

    impl crate::handout::Handout {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `check_transcripts`")]
        pub fn play_transcripts(&self) -> usize {
            self.check_transcripts()
        }
    }
}
