//! Measures lookups in Chord and Kademlia. In both, the hop count is the length of the chain of nodes up to
//! and including the key's first replica. Provided code.

use crate::chord::{self, Settings};
use kademlia::message::Output;
use simnet::lab::{Setup, TestCase};
use simnet::{Sim, Trial};
use std::time::Duration;

/// The minimum number of lookups in each network.
const LOOKUPS: u32 = 1_000;

/// The measurements of one network.
pub struct Hops {
    /// `chord` or `kademlia`.
    pub table: &'static str,
    /// The number of nodes in the network.
    pub nodes: u32,
    /// The hop count of each lookup, in ascending order. It is never empty.
    hops: Vec<u32>,
    /// The total number of requests of all lookups.
    requests: usize,
}

impl Hops {
    /// The CSV header for [`row`](Hops::row).
    pub const HEAD: &str = "table,nodes,lookups,mean_hops,p99_hops,mean_requests\n";

    fn new(table: &'static str, nodes: u32, mut hops: Vec<u32>, requests: usize) -> anyhow::Result<Self> {
        let ended = hops.len();
        anyhow::ensure!(
            ended >= LOOKUPS as usize,
            "{table} with {nodes} nodes completed only {ended} of {LOOKUPS} lookups; next: make its tests pass first"
        );
        hops.sort_unstable();
        Ok(Hops { table, nodes, hops, requests })
    }

    /// Measures lookups in a Chord ring of `nodes` nodes, after its finger tables have been filled.
    ///
    /// # Errors
    /// Fails if some lookups do not complete.
    pub fn of_chord(nodes: u32) -> anyhow::Result<Self> {
        let settings = Settings { period: Duration::from_secs(1), ..Settings::default() };
        let mut sim = Sim::new(1, &chord::hops::ring(nodes, settings));
        // Run long enough to fill the finger tables. Each period refreshes one finger, and the factor of 2
        // allows for nodes with a close successor, which have more than log₂ N distinct fingers.
        sim.run_for(settings.period * 2 * (nodes.ilog2() + 1));
        // Add one hop, because Chord's own count ends at the owner's predecessor.
        let hops: Vec<u32> =
            chord::hops::measure(&mut sim, nodes, LOOKUPS).iter().map(|hops| hops + 1).collect();
        let requests = hops.iter().sum::<u32>() as usize;
        Hops::new("chord", nodes, hops, requests)
    }

    /// Measures lookups in a Kademlia network (lab 05) of `nodes` nodes, with the parameters of the Kademlia
    /// paper.
    ///
    /// # Errors
    /// Fails if some lookups do not complete.
    pub fn of_kademlia(nodes: u32) -> anyhow::Result<Self> {
        let within = Duration::from_secs(10).into();
        let roles =
            kademlia::setup::Roles { nodes, values: LOOKUPS, lookups: 0, within, ..Default::default() };
        let length = roles.begins() + Duration::from(within) + Duration::from_secs(1);
        roles.check().map_err(anyhow::Error::msg)?;
        let mut sim = TestCase::fault_free(roles).begin(&Trial::new(1, false));
        sim.run_for(length);
        let mut hops = Vec::new();
        let mut requests = 0;
        for timed in sim.outputs() {
            if let Output::Stored { steps, .. } = &timed.output {
                // The steps are sorted by distance, so the first live one is the closest node.
                if let Some(closest) = steps.iter().find(|step| !step.failed) {
                    hops.push(u32::from(closest.hop));
                }
                requests += steps.len();
            }
        }
        Hops::new("kademlia", nodes, hops, requests)
    }

    /// Returns the mean hop count, multiplied by 100.
    pub fn hundredths(&self) -> usize {
        100 * self.hops.iter().sum::<u32>() as usize / self.hops.len()
    }

    /// Formats the measurements as a CSV row.
    pub fn row(&self) -> String {
        let Hops { table, nodes, hops, requests } = self;
        let lookups = hops.len();
        let decimal = |hundredths: usize| format!("{}.{:02}", hundredths / 100, hundredths % 100);
        let mean_hops = decimal(self.hundredths());
        let mean_requests = decimal(100 * requests / lookups);
        let p99 = simnet::report::percentile(hops, 99).expect("there is a lookup");
        format!("{table},{nodes},{lookups},{mean_hops},{p99},{mean_requests}\n")
    }
}
