//! Deprecated names, kept so that existing code still compiles. Provided code.
#![allow(deprecated)]

use crate::{Roles, Timeouts};
use simnet::trace::Name;

pub mod message {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Timeouts`")]
    pub type Pace = crate::message::Timeouts;
}

pub mod setup {
    use crate::Roles;
    use crate::setup::Storms;
    use simnet::lab::TestCase;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `test_case`")]
    pub fn episode(seed: u64, storms: Storms) -> TestCase<Roles> {
        crate::setup::test_case(seed, storms)
    }
}

impl Roles {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `timeouts`")]
    pub fn pace(&self) -> Timeouts {
        self.timeouts()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Setup::sized`")]
    pub fn named(nodes: &[Name]) -> Self {
        let count = |role: char| nodes.iter().filter(|name| name.starts_with(role)).count();
        let values: Vec<&str> = ["red", "blue", "green"].into_iter().cycle().take(count('c')).collect();
        Roles::new(count('p') as u32, count('a') as u32, count('l') as u32, &values, Timeouts::default())
    }
}

#[doc(hidden)]
#[deprecated(note = "renamed to `rules`")]
pub mod invariants {
    pub use crate::rules::*;
}

#[doc(hidden)]
#[deprecated(note = "use `setup` and `simnet::lab::TestCase`")]
pub mod scene {
    use crate::{Node, Roles, setup};
    use simnet::lab::{Outputs, Setup, TestCase};
    use simnet::swarm::Storm;
    use simnet::{Judgement, NodeId, Sim, Swarm, Trial};
    use std::fmt;
    use std::time::Duration;

    pub use crate::setup::{HISTORY, LIVENESS, Storms, all_know};

    /// A [`TestCase`] whose `setup` field is named `roles`.
    #[derive(Clone, Debug)]
    pub struct Scene {
        pub roles: Roles,
        pub storm: Storm,
        pub length: Duration,
    }

    impl Scene {
        pub fn draw(seed: u64, storms: Storms) -> Self {
            Self::from_test_case(setup::test_case(seed, storms))
        }

        pub fn calm(roles: Roles) -> Self {
            Self::from_test_case(TestCase::fault_free(roles))
        }

        pub fn begin(&self, trial: &Trial) -> Sim<Node> {
            self.test_case().begin(trial)
        }

        pub fn survive(&self, trial: &Trial) -> Sim<Node> {
            self.test_case().check_safety(trial)
        }

        pub fn survive_and_decide(&self, trial: &Trial) -> Sim<Node> {
            self.test_case().check_safety_and_liveness(trial)
        }

        fn from_test_case(TestCase { setup, storm, length }: TestCase<Roles>) -> Self {
            Scene { roles: setup, storm, length }
        }

        fn test_case(&self) -> TestCase<Roles> {
            TestCase { setup: self.roles.clone(), storm: self.storm.clone(), length: self.length }
        }
    }

    impl fmt::Display for Scene {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.test_case().fmt(f)
        }
    }

    pub fn swarm(roles: &Roles, storms: Storms, length: Duration) -> Swarm {
        Swarm { nodes: roles.cluster().names().cloned().collect(), length, ..setup::swarm(roles, storms) }
    }

    pub fn known(sim: &Sim<Node>, node: NodeId) -> Option<String> {
        known_by(sim.process(node)?)
    }

    pub fn known_by(node: &Node) -> Option<String> {
        setup::known_value(node).map(|value| value.to_string())
    }

    pub fn check_history(sim: &mut Sim<Node>, roles: &Roles) {
        sim.conclude(judge_history(sim.outputs(), roles));
    }

    pub fn judge_history(outputs: &Outputs<Roles>, roles: &Roles) -> Judgement {
        roles.judge(outputs)
    }
}
