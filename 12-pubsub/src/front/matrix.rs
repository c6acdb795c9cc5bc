//! `pubsub matrix`: each directory with each way and each contract, under the same load, as a table and as figures.
//!
//! The runs are those of `cargo course run 12` with `experiments/matrix.toml`. They are made in this process, since the figures need each sample's time.

use super::figures;
use super::hops::Hops;
use crate::cluster::{Contract, Roles, Way};
use crate::directory::Kind;
use crate::measure::Measures;
use crate::node::Output;
use anyhow::{Context, Result, bail};
use simnet::lab::experiment::{self, File};
use simnet::lab::{Episode, Setup};
use simnet::sim::TimedOutput;
use simnet::{DiskFate, Fault, Plan, Trial};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The ways, in the order of the figures.
pub const WAYS: [Way; 3] = [Way::Direct, Way::Broker, Way::Multicast];
/// The contracts.
pub const CONTRACTS: [Contract; 3] = [Contract::None, Contract::History, Contract::Exclusive];

/// One simulated run.
pub struct Run {
    /// Its roles.
    pub roles: Roles,
    /// Its seed.
    pub seed: u64,
    /// What it has measured.
    pub measures: Measures,
    /// How many messages were sent.
    pub messages: u64,
    /// What its nodes have told.
    pub told: Vec<TimedOutput<Output>>,
}

/// The experiment of all runs, with its roles as `change` has them.
pub fn load(change: impl FnOnce(Roles) -> Roles) -> File<Roles> {
    let file = base();
    File { roles: change(file.roles), ..file }
}

fn base() -> File<Roles> {
    toml::from_str(include_str!("../../experiments/matrix.toml"))
        .expect("experiments/matrix.toml is an experiment")
}

/// A node dies for good, so long after the start.
pub fn dies(node: &str, after: Duration) -> Plan {
    Plan::new().at(after, Fault::Crash { node: node.into(), disk: DiskFate::Keep })
}

/// Simulates an experiment.
///
/// # Errors
/// When a rule was broken, or the run does not end.
pub fn run(mut file: File<Roles>, seed: u64) -> Result<Run> {
    let roles = file.roles.clone();
    let placed = experiment::place(file.topology.take(), None, roles.cluster().names(), seed);
    let experiment = file.experiment(Roles::weather());
    let episode =
        Episode { setup: roles.clone(), storm: experiment.storm(), length: experiment.limit.into() };
    let mut sim = episode.begin(&Trial::new(seed, false));
    if let Some(placed) = placed.map_err(anyhow::Error::msg)? {
        sim = sim.counting_bytes().with_hub(placed.hub_of_streams(&episode.storm.weather));
    }
    let is_done = episode.run(&mut sim);
    if let Some(violation) = sim.violation() {
        bail!("{roles}, seed {seed}: {violation}");
    }
    if !is_done {
        bail!("{roles}, seed {seed}: subscribers still wait for samples after {}", experiment.limit);
    }
    let told = sim.outputs().to_vec();
    let (measures, messages) = (Measures::of(&told), sim.tally().messages().count);
    Ok(Run { roles, seed, measures, messages, told })
}

/// The word that an experiment has for a value.
pub fn word(value: impl serde::Serialize) -> String {
    serde_json::to_value(value).ok().and_then(|word| word.as_str().map(str::to_string)).unwrap_or_default()
}

/// The table's head.
const HEAD: &str = "world,directory,way,contract,seed,publishers,subscribers,published,heard,missed,shadowed,twice,p50_us,p90_us,p99_us,max_us,messages,takeover_us\n";

fn row(run: &Run) -> String {
    let Run { roles, seed, measures, messages, .. } = run;
    let words = [word(roles.directory), word(roles.way), word(roles.contract)].join(",");
    let Measures { published, heard, missed, shadowed, twice, takeover_us, .. } = measures;
    let latencies = [50, 90, 99, 100].map(|percent| measures.percentile(percent).to_string()).join(",");
    let (publishers, subscribers) = (roles.publishers, roles.subscribers);
    format!(
        "sim,{words},{seed},{publishers},{subscribers},{published},{heard},{missed},{shadowed},{twice},{latencies},{messages},{takeover_us}\n"
    )
}

/// The error for a folder that takes no files.
pub fn unwritable(out: &Path) -> String {
    format!("{} cannot be written; name another folder with --out", out.display())
}

/// Runs all combinations with so many seeds each, counts hops in networks of so many `nodes`, and writes tables and figures into the folder `out`.
/// Returns the names of the files.
///
/// # Errors
/// When a rule was broken, or a file cannot be written.
pub fn write(out: &Path, seeds: u64, nodes: &BTreeSet<u32>) -> Result<Vec<String>> {
    fs::create_dir_all(out).with_context(|| unwritable(out))?;
    let (mut table, mut runs) = (HEAD.to_string(), Vec::new());
    for directory in Kind::ALL {
        for way in WAYS {
            for contract in CONTRACTS {
                for seed in 1..=seeds {
                    let run = run(load(|roles| Roles { directory, way, contract, ..roles }), seed)?;
                    table.push_str(&row(&run));
                    runs.push(Run { told: Vec::new(), ..run });
                }
            }
        }
    }
    let hops = nodes.iter().flat_map(|nodes| [Hops::of_chord(*nodes), Hops::of_kademlia(*nodes)]);
    let hops: Vec<Hops> = hops.collect::<Result<_>>()?;
    let rows: String = hops.iter().map(Hops::row).collect();
    let mut files = vec![("matrix.csv", table), ("hops.csv", format!("{}{rows}", Hops::HEAD))];
    for (name, chart) in figures::all(&runs, &hops, seeds)? {
        files.push((name, chart.draw().map_err(anyhow::Error::msg)?));
    }
    for (name, text) in &files {
        fs::write(out.join(name), text).with_context(|| unwritable(out))?;
    }
    Ok(files.iter().map(|(name, _)| name.to_string()).collect())
}
