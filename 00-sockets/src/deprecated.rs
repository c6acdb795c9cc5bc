//! Deprecated names, kept so that existing code still compiles. Provided code.
#![allow(deprecated)]

use crate::rpc::setup::{Roles, Scene};
use crate::rpc::{Answer, Call, Node, Registry};
use simnet::{Sim, Trial};
use std::fmt;

impl Registry {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `execute`")]
    pub fn carry_out(&mut self, call: &Call) -> Answer {
        self.execute(call)
    }
}

impl Scene {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `from_seed`")]
    pub fn draw(seed: u64, crashes: bool) -> Self {
        Self::from_seed(seed, crashes)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `fault_free`")]
    pub fn calm(roles: Roles) -> Self {
        Self::fault_free(roles)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `check_safety_and_liveness`")]
    pub fn survive_and_answer(&self, trial: &Trial) -> Sim<Node> {
        self.check_safety_and_liveness(trial)
    }
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.test_case().fmt(f)
    }
}

pub mod rpc {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `rules`")]
    pub mod invariants {
        use crate::rpc::{Node, Output, Semantics, rules};
        use simnet::monitor::{Coverage, Judgement, Monitor, MonitorEvent, Nodes, Violation};
        use simnet::sim::TimedOutput;
        use simnet::{NodeId, Time};

        pub use crate::rpc::rules::{ANSWERED, HISTORY, KEPT, ONCE, coverage_goal, judge_history};

        /// A [`rules::Invariants`] monitor for a server with any node ID.
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        pub struct Invariants {
            server: NodeId,
            inner: rules::Invariants,
        }

        impl Invariants {
            pub fn new(server: NodeId) -> Self {
                Self::of(server, Semantics::AtMostOnce)
            }

            pub fn of(server: NodeId, semantics: Semantics) -> Self {
                Invariants { server, inner: rules::Invariants::of(semantics) }
            }
        }

        impl Monitor<Node> for Invariants {
            fn check(
                &mut self,
                _at: Time,
                event: &MonitorEvent<'_, Node>,
                nodes: &dyn Nodes<Node>,
                coverage: &mut Coverage,
            ) -> Result<(), Violation> {
                self.inner.observe(self.server, event, nodes, coverage)
            }
        }

        pub fn unexplained(outputs: &[TimedOutput<Output>]) -> Option<Violation> {
            match judge_history(outputs) {
                Judgement::Broken(violation) => Some(violation),
                Judgement::Held | Judgement::Unknown(_) => None,
            }
        }
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `setup`")]
    pub mod scene {
        use crate::rpc::{Node, rules};
        use simnet::Sim;

        pub use crate::rpc::setup::{Roles, Scene, all_done};

        pub fn check_history(sim: &mut Sim<Node>) {
            sim.conclude(rules::judge_history(sim.outputs()));
        }
    }
}
