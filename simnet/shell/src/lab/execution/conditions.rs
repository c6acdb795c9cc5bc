//! The settings of one run that do not depend on the protocol.

use crate::lab::execution::faults;
use crate::lab::experiment::measure::Measure;
use crate::lab::experiment::timeouts::{TIMEOUT_FACTOR, Timeouts};
use crate::lab::operations::{NodeLocations, Recording, Reporting, Times};
use crate::lab::protocol::setup::facts;
use crate::local::run::targets::{Planned, expand};
use crate::local::wire::transport::TransportKind;
use serde_json::{Map, Value, json};
use simnet_core::swarm::Storm;
use simnet_core::topology::Placed;
use std::time::Duration;

/// The protocol-independent settings of an experiment, resolved for the world in which it runs.
pub(crate) struct Conditions {
    pub storm: Storm,
    /// The time limit of the run.
    pub limit: Duration,
    pub timeouts: Timeouts,
    pub transport: TransportKind,
    pub placed: Option<Placed>,
    pub locations: NodeLocations,
    /// The maximum message delay, or `None` if messages can be lost or delayed without bound.
    pub longest: Option<Duration>,
    pub measure: Measure,
    /// Whether the report includes the requests and faults over time.
    pub with_series: bool,
    /// Whether all nodes read the same clock.
    pub shares_clock: bool,
}

impl Conditions {
    /// Returns the faults of `storm`, without ranges of nodes.
    pub fn faults(&self) -> Vec<Planned> {
        expand(&self.storm.plan, &self.locations.names)
    }

    /// Returns `storm` with `faults` as its plan.
    pub fn storm_with(&self, faults: &[Planned]) -> Storm {
        Storm { plan: faults::plan_of(faults), ..self.storm.clone() }
    }

    /// Returns the entries of the run's report that describe its timeouts.
    pub fn timeouts_for_report(&self) -> Map<String, Value> {
        let Timeouts { factor, scaled, .. } = &self.timeouts;
        facts([(TIMEOUT_FACTOR, json!(factor)), ("scaled_keys", json!(scaled))])
    }

    pub fn times(&self, recording: &Recording) -> Times {
        let reporting =
            Reporting { has_several_clocks: !self.shares_clock, ..self.measure.reporting(self.with_series) };
        Times::of(recording, &self.locations, reporting)
    }
}
