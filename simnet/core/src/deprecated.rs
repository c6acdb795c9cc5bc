//! Former names of public items, kept so that released code continues to compile.
//!
//! Each submodule holds the aliases of one module, which re-exports them with a glob import.

#![allow(deprecated, missing_docs)]

pub mod storage {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `DiskOutcome`")]
    pub use crate::node::storage::DiskOutcome as DiskFate;
}

pub mod swarm {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `NetworkConditions`")]
    pub type Weather = crate::network::swarm::NetworkConditions;
}

pub mod hub {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Envelope`")]
    pub type Letter<'a, M> = crate::network::hub::Envelope<'a, M>;
}

pub mod parts {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_MESSAGE_BYTES`")]
    pub const LONGEST: u64 = crate::node::parts::MAX_MESSAGE_BYTES;
}

pub mod text {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_FILE_BYTES`")]
    pub const LONGEST: u64 = crate::text::MAX_FILE_BYTES;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `print_line`")]
    pub fn say(line: impl std::fmt::Display) {
        crate::text::print_line(line);
    }
    #[doc(hidden)]
    #[deprecated(note = "renamed to `check_stdout`")]
    pub fn all_said() -> std::io::Result<()> {
        crate::text::check_stdout()
    }
    #[doc(hidden)]
    #[deprecated(note = "renamed to `sanitize`")]
    pub fn clean(text: &str) -> std::borrow::Cow<'_, str> {
        crate::text::sanitize(text)
    }
    #[doc(hidden)]
    #[deprecated(note = "renamed to `truncate`")]
    pub fn short(text: &str, max_chars: usize) -> String {
        crate::text::truncate(text, max_chars)
    }
}

impl crate::network::delay::Delay {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `sample`")]
    pub fn draw(self, random: &mut crate::node::random::Random) -> std::time::Duration {
        self.sample(random)
    }
    #[doc(hidden)]
    #[deprecated(note = "renamed to `sample_us`")]
    pub fn draw_us(self, random: &mut crate::node::random::Random) -> u64 {
        self.sample_us(random)
    }
}

impl crate::network::swarm::Swarm {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `generate`")]
    pub fn draw(&self, random: &mut crate::node::random::Random) -> crate::network::swarm::Storm {
        self.generate(random)
    }
}

impl crate::network::swarm::Storm {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `fault_free`")]
    pub fn calm() -> Self {
        Self::fault_free()
    }
}

impl crate::network::fault::Plan {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `check_node_names`")]
    pub fn names_nodes_of(&self, roster: &crate::node::cluster::Roster) -> Result<(), String> {
        self.check_node_names(roster)
    }
}

impl<R: Default> crate::network::experiment::Experiment<R> {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `check_node_names`")]
    pub fn names_nodes_of<P: crate::node::process::Process>(
        &self,
        cluster: &crate::node::cluster::Cluster<P>,
    ) -> Result<(), String> {
        self.check_node_names(cluster)
    }
}

impl crate::topology::Graph {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `path`")]
    pub fn way(&self, from: usize, to: usize) -> Vec<(usize, usize)> {
        self.path(from, to)
    }
}

impl crate::topology::Placed {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `check_cuts_took_effect`")]
    pub fn every_cut_must_have_lost(
        &self,
        now: crate::node::time::Time,
        tally: &crate::judge::tally::Tally,
    ) -> crate::judge::monitor::Judgement {
        self.check_cuts_took_effect(now, tally)
    }
    #[doc(hidden)]
    #[deprecated(note = "renamed to `stream_hub`")]
    pub fn hub_of_streams<M: crate::node::process::Message>(
        &self,
        conditions: &crate::network::swarm::NetworkConditions,
    ) -> Box<dyn crate::network::hub::Hub<M>> {
        self.stream_hub(conditions)
    }
}

pub mod campaign {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `EXPLANATION_TIMEOUT`")]
    pub const EXPLAINING: std::time::Duration = crate::campaign::EXPLANATION_TIMEOUT;
}

pub mod shrink {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_RUNS`")]
    pub const MOST_RUNS: u32 = crate::campaign::shrink::MAX_RUNS;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_EVENTS`")]
    pub const MOST_STEPS: u64 = crate::campaign::shrink::MAX_EVENTS;
}

pub mod scenario {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `DEVIATION_HEADER`")]
    pub const NO_LONGER: &str = crate::sim::scenario::DEVIATION_HEADER;

    impl<P: crate::node::process::Process> crate::sim::scenario::Played<P> {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `diagram`")]
        pub fn picture(&self) -> String {
            self.diagram()
        }
    }
}

pub mod sim {
    use crate::judge::monitor::Coverage;
    use crate::network::hub::Hub;
    use crate::node::NodeId;
    use crate::node::process::{Observe, Process};
    use crate::sim::Sim;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `NodeStatus`")]
    pub use crate::sim::NodeStatus as Standing;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `ClockSkew`")]
    pub type Clocked = crate::sim::ClockSkew;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `ActiveFault`")]
    pub type InForce = crate::sim::ActiveFault;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `TimedOutput`")]
    pub use crate::judge::calls::TimedOutput as Told;

    impl<P: Process> Sim<P> {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `with_max_message_bytes`")]
        pub fn with_longest_message(self, bytes: usize) -> Self {
            self.with_max_message_bytes(bytes)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `coverage`")]
        pub fn marks(&self) -> &Coverage {
            self.coverage()
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `first_output_index`")]
        pub fn life(&self, node: NodeId) -> Option<usize> {
            self.first_output_index(node)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `stop_faults`")]
        pub fn calm(&mut self, core: &[NodeId], hub: impl Hub<P::Message> + 'static) -> Vec<NodeId> {
            self.stop_faults(core, hub)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `stop_faults_keeping_hub`")]
        pub fn calm_with_the_same_hub(&mut self, core: &[NodeId]) -> Vec<NodeId> {
            self.stop_faults_keeping_hub(core)
        }
    }

    impl<P: Observe> Sim<P> {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `stall_report`")]
        pub fn who_waits(&self) -> String {
            self.stall_report()
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `starts_and_crashes`")]
        pub fn lives(&self) -> u64 {
            self.starts_and_crashes()
        }
    }
}

pub mod diagram {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MessageOutcome`")]
    pub use crate::explain::diagram::MessageOutcome as Fate;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `NodeStatus`")]
    pub use crate::explain::diagram::NodeStatus as Life;

    impl crate::explain::diagram::Entry {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `text_lines`")]
        #[must_use]
        pub fn words(&self, max_width: usize) -> Vec<String> {
            self.text_lines(max_width)
        }
    }
}

pub mod linearizability {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Linearized`")]
    pub type Linearised<Ret> = crate::judge::linearizability::Linearized<Ret>;
}

pub mod monitor {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Coverage`")]
    pub type Marks = crate::judge::monitor::Coverage;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MonitorEvent`")]
    pub use crate::judge::monitor::MonitorEvent as Happening;
}

pub mod report {
    use std::fmt::Display;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `USAGE_ERROR`")]
    pub const WRONG_USE: u8 = crate::judge::report::USAGE_ERROR;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `INVARIANT_VIOLATED`")]
    pub const BROKEN: u8 = crate::judge::report::INVARIANT_VIOLATED;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `print_line`")]
    pub fn say(line: impl Display) -> std::io::Result<()> {
        crate::judge::report::print_line(line)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `print_error`")]
    pub fn complain(error: impl Display) {
        crate::judge::report::print_error(error);
    }
}

impl<'a> crate::explain::page::Explained<'a> {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `shrunk_to`")]
    pub fn shortened_to(self, trace: &'a crate::explain::trace::Trace, removed: &'a [String]) -> Self {
        self.shrunk_to(trace, removed)
    }
}

impl<P: crate::node::process::Process> crate::judge::solo::Solo<P> {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `fire_next_timer`")]
    pub fn next_alarm(&mut self) -> Option<crate::judge::solo::Reaction<P>> {
        self.fire_next_timer()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `timers`")]
    pub fn alarms(&self) -> impl Iterator<Item = (&P::Timer, std::time::Duration)> {
        self.timers()
    }
}

#[cfg(feature = "checked")]
impl<P, M> crate::checked::Question<P, M>
where
    P: crate::node::process::Observe + Send + Sync,
    P::Message: Send + Sync,
    P::Timer: Send + Sync,
    P::Output: Send + Sync,
    M: crate::judge::monitor::Monitor<P> + Clone + Eq + std::hash::Hash + Send + Sync + 'static,
{
    #[doc(hidden)]
    #[deprecated(note = "renamed to `with_max_states`")]
    pub fn at_most_states(self, states: usize) -> Self {
        self.with_max_states(states)
    }
    #[doc(hidden)]
    #[deprecated(note = "renamed to `keeping_obsolete_messages`")]
    pub fn keeping_spent_messages(self) -> Self {
        self.keeping_obsolete_messages()
    }
}

#[cfg(feature = "async")]
impl crate::program::Programs {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `stop_faults`")]
    pub fn calm(&self, sim: &mut crate::sim::Sim<crate::program::Program>) {
        self.stop_faults(sim);
    }
}

#[cfg(feature = "hyper")]
pub mod program {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `with_fixed_date`")]
    pub fn dated<B>(response: http::Response<B>) -> http::Response<B> {
        crate::program::with_fixed_date(response)
    }
}
