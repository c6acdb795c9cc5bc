//! The combinations of a study, each with an experiment that the lab's program accepts.

use super::effect;
use super::sweep::{self, Sweep, TRANSPORT, WORLD};
use super::table::Row;
use crate::lab::Lab;
use crate::nodes;
use crate::run::{self, Args};
use anyhow::{Result, bail};
use serde_json::{Map, Value};
use simnet::lab::{MEASURED, NodeList, experiment, measured_sync};
use simnet::text::{quoted, warn};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The keys of an experiment's file.
type Experiment = Map<String, Value>;

/// One combination of the values, ready to run.
pub struct Cell {
    /// The values that differ from combination to combination.
    pub swept: Vec<(String, String)>,
    /// The lab, the world, the transport and all keys of the experiment.
    pub parameters: Vec<(String, String)>,
    /// The world.
    pub world: String,
    /// The transport, where one was requested.
    pub transport: Option<String>,
    /// The file with its experiment.
    pub experiment: PathBuf,
}

impl Cell {
    /// Whether this row is a run of the combination under the seed.
    pub fn has(&self, seed: u64, row: &Row) -> bool {
        let is_here = |(key, value): &(String, String)| row.parameter(key) == value;
        row.seed == seed
            && row.parameters.len() == self.parameters.len()
            && self.parameters.iter().all(is_here)
    }
}

/// All combinations. Their experiments are written into `folder`.
pub fn all(args: &Args, lab: &Lab, program: &Path, sweeps: &[Sweep], folder: &Path) -> Result<Vec<Cell>> {
    let file = lab.experiment(args.experiment.as_deref());
    let base = base(args, file.as_deref(), sweeps)?;
    let (mut cells, mut said) = (Vec::new(), BTreeSet::new());
    for combination in sweep::combinations(sweeps) {
        let of = |name: &str| combination.iter().find(|(key, _)| *key == name).map(|(_, value)| *value);
        let world = of(WORLD).unwrap_or(run::world(args, lab)).to_owned();
        let transport = of(TRANSPORT).or(args.transport.as_deref()).map(str::to_owned);
        let keys: Vec<_> = combination.iter().copied().filter(|(key, _)| is_of_the_file(key)).collect();
        let swept: Vec<_> =
            combination.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        let experiment = folder.join(format!("{}.json", cells.len()));
        let (own, nodes) = match accepted(&base, &keys, program, &experiment)? {
            Ok(accepted) => accepted,
            Err(error) => bail!(sweep::explained(&error, file.as_deref(), &swept)),
        };
        let mut parameters =
            vec![("lab".to_owned(), lab.folder.name.clone()), (WORLD.to_owned(), world.clone())];
        parameters.extend(transport.iter().map(|transport| (TRANSPORT.to_owned(), transport.clone())));
        parameters.extend(sweep::parameters(&own).into_iter().filter(|(_, value)| !value.is_empty()));
        // A network has many keys: those that are not swept are named by their table.
        let named = parameters.iter().map(|(key, _)| match key.split('.').next() {
            Some(table @ ("topology" | "placement")) if of(key).is_none() => table,
            _ => key.as_str(),
        });
        let by = transport.clone().or(nodes.map(|nodes| nodes.transport)).unwrap_or_default();
        for line in effect::without(named.collect::<BTreeSet<_>>().into_iter(), &world, &by) {
            if said.insert(line.clone()) {
                warn(&line);
            }
        }
        cells.push(Cell { swept, parameters, world, transport, experiment });
    }
    Ok(cells)
}

fn is_of_the_file(key: &str) -> bool {
    ![WORLD, TRANSPORT].contains(&key)
}

/// The experiment that all combinations begin with.
///
/// The faults of a lab's default scene name its nodes, at moments of its own run. With other nodes or links they would be refused, or hit nothing.
fn base(args: &Args, file: Option<&Path>, sweeps: &[Sweep]) -> Result<Experiment> {
    let Some(file) = file else { return Ok(Experiment::new()) };
    let mut base: Experiment = experiment::read(file)?;
    base.retain(|key, _| !["seed", "measure", "hold"].contains(&key.as_str()));
    let is_another_scene = args.experiment.is_none()
        && args.study.sweep.iter().any(|sweep| is_of_the_file(&sweep.key))
        && !sweeps.iter().any(|sweep| sweep.key.starts_with("faults"));
    if is_another_scene && base.remove("faults").is_some() {
        warn(format_args!(
            "left out: the faults of the lab's default scene, which fit its own nodes and times; --experiment {} keeps them",
            quoted(file)
        ));
    }
    Ok(base)
}

/// Writes the experiment with these values to `path`, and returns it with its nodes, or the program's refusal.
fn accepted(
    base: &Experiment,
    keys: &[(&str, &str)],
    program: &Path,
    path: &Path,
) -> Result<Result<(Experiment, Option<NodeList>), String>> {
    let ask = |own: &Experiment| -> Result<_> {
        let mut written = own.clone();
        // Measured once, so that all runs have the same disk.
        if let Some(sync) = written.get_mut("sync").filter(|sync| **sync == MEASURED) {
            *sync = measured_sync().map_err(anyhow::Error::msg)?.to_string().into();
        }
        fs::write(path, serde_json::to_string(&written)?)?;
        Ok(nodes::ask(program, Some(path)).map(|line| serde_json::from_str(&line?).ok()))
    };
    let mut own = base.clone();
    for (key, value) in keys {
        sweep::set(&mut own, key, value, false)?;
        // A number that the lab reads as text, such as the frequency "50".
        if ask(&own)?.is_err_and(|error| error.contains("invalid type")) {
            sweep::set(&mut own, key, value, true)?;
        }
    }
    Ok(ask(&own)?.map(|nodes| (own, nodes)))
}
