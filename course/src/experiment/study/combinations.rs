//! Expands the `--sweep` values into all parameter combinations, and writes a validated experiment file for
//! each.

use super::placement;
use super::table::Row;
use crate::experiment::nodes;
use anyhow::{Result, bail};
use course_run::evidence::Intended;
use course_run::run::{self, Request};
use course_run::subject::Subject;
use course_run::sweep::{self, Sweep, TRANSPORT, WORLD};
use serde_json::{Map, Value};
use simnet::WorldKind;
use simnet::lab::experiment::support::Plan;
use simnet::lab::measure::Measure;
use simnet::lab::{MEASURED, NodeList, measured_sync};
use simnet::text::quoted;
use simnet::trace::Name;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The key that makes a run report its latency distributions. It does not change the run, so it is not a parameter.
const QUANTILES: &str = "measure.quantiles";

/// The top-level keys and values of an experiment file.
type Experiment = Map<String, Value>;

/// One combination of the swept values, ready to run.
pub struct Combination {
    /// The swept keys, with their values in this combination.
    pub swept: Vec<(String, String)>,
    /// The lab, the world, the transport and every experiment key, as recorded in the CSV file.
    pub parameters: Vec<(String, String)>,
    /// The world to run in, such as `sim`.
    pub world: WorldKind,
    /// The transport, or `None` for the lab's default.
    pub transport: Option<String>,
    /// The path of the generated experiment file.
    pub experiment: PathBuf,
    /// The names of the nodes, or none if the lab's binary cannot list them.
    pub nodes: Vec<Name>,
    /// The faults of its experiment, or `None` if that is invalid.
    pub plan: Option<Plan>,
}

/// The experiment of a combination, and what the lab's binary says about it.
struct Validated {
    experiment: Experiment,
    /// It is `None` if the binary cannot list its nodes.
    list: Option<NodeList>,
}

/// Returns all combinations of `sweeps`, and writes an experiment file for each into `folder`. Adds to `notes`
/// whatever makes the combinations differ from what the file and the sweeps ask for.
pub fn all(
    request: &Request,
    program: &Path,
    sweeps: &[Sweep],
    measure: &Measure,
    saved: &[Row],
    folder: &Path,
    notes: &mut Vec<String>,
) -> Result<Vec<Combination>> {
    let Request { args, subject, file, .. } = request;
    let subject = subject.as_ref();
    let mut base = base(request, sweeps, saved, notes)?;
    if measure.warmup.0 > 0 {
        sweep::set(&mut base, "measure.warmup", &measure.warmup.to_string(), true)?;
    }
    if measure.quantiles {
        sweep::set(&mut base, QUANTILES, "true", false)?;
    }

    let program = &|| subject.command(program);
    let mut combinations = Vec::new();
    let mut experiments = Vec::new();
    for values in sweep::combinations(sweeps) {
        let value_of = |name: &str| values.iter().find(|(key, _)| *key == name).map(|(_, value)| *value);
        let world = WorldKind::from(value_of(WORLD).unwrap_or(run::world(args, subject).name()));
        let transport = value_of(TRANSPORT).or(args.transport.as_deref()).map(str::to_owned);
        let swept: Vec<_> = values.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();

        let mut keys: Vec<_> = values.iter().copied().filter(|(key, _)| is_experiment_key(key)).collect();
        // A whole table is set before any of its keys, which it would otherwise replace.
        keys.sort_by_key(|(key, _)| !sweeps.iter().any(|sweep| sweep.key.starts_with(&format!("{key}."))));
        let experiment = folder.join(format!("{}.json", combinations.len()));
        let own = match validated(&base, &keys, program, &experiment)? {
            Ok(validated) => validated,
            Err(error) => {
                let roles = role_names(&base, program, &experiment)?;
                bail!(sweep::explain_error(
                    &error,
                    file.as_deref(),
                    &sweep::as_written(sweeps, &swept),
                    &roles
                ))
            }
        };

        let mut parameters = csv_parameters(subject, world.name(), transport.as_deref(), &own.experiment);
        name_links(&mut parameters, own.experiment.clone(), &keys)?;
        if !args.exec.is_empty() {
            parameters.push(("exec".to_owned(), args.exec.join("; ")));
        }
        let nodes = node_names(own.list.as_ref());
        let plan = Plan::of(&own.experiment);
        combinations.push(Combination { swept, parameters, world, transport, experiment, nodes, plan });
        experiments.push(own);
    }
    check_evidence(request, &combinations, &experiments)?;
    let effective_roles: Vec<Value> =
        experiments.into_iter().map(|own| own.list.map(|list| list.roles).unwrap_or_default()).collect();
    notes.extend(overridden_roles(sweeps, &effective_roles));

    let mut unswept_nodes = Vec::new();
    if base.contains_key("placement")
        && let Ok(unswept) = validated(&base, &[], program, &folder.join("base.json"))?
    {
        unswept_nodes = node_names(unswept.list.as_ref());
    }
    notes.extend(placement::prepare(&combinations, &unswept_nodes, args.link.as_ref())?);
    Ok(combinations)
}

/// Fails if a combination would ignore a parameter in which it differs from another, or skip a fault despite bounds.
fn check_evidence(request: &Request, combinations: &[Combination], experiments: &[Validated]) -> Result<()> {
    let mut occurrences: BTreeMap<&(String, String), usize> = BTreeMap::new();
    for parameter in combinations.iter().flat_map(|combination| &combination.parameters) {
        *occurrences.entry(parameter).or_default() += 1;
    }

    for (combination, Validated { experiment, list }) in combinations.iter().zip(experiments) {
        let Combination { world, transport, parameters, .. } = combination;
        let Some(list) = list else { continue };
        let Some(intended) = Intended::new(&*request.subject, experiment, world, transport.as_deref(), list)
        else {
            continue;
        };

        let varied = parameters.iter().filter(|parameter| occurrences[parameter] < combinations.len());
        intended.check_varied(&Vec::from_iter(varied.map(|(key, _)| key.clone())))?;
        if !request.claims.hold.is_empty() {
            intended.check_faults()?;
        }
    }
    Ok(())
}

/// Returns the parameters that identify a combination in the CSV file.
fn csv_parameters(
    subject: &dyn Subject,
    world: &str,
    transport: Option<&str>,
    experiment: &Experiment,
) -> Vec<(String, String)> {
    let mut parameters =
        vec![("lab".to_owned(), subject.name().to_owned()), (WORLD.to_owned(), world.to_owned())];
    if let Some(transport) = transport {
        parameters.push((TRANSPORT.to_owned(), transport.to_owned()));
    }
    for (key, value) in sweep::parameters(experiment) {
        if !value.is_empty() && key != QUANTILES {
            parameters.push((key, value));
        }
    }
    parameters
}

/// Gives each parameter of a link that is swept by its name the swept key, instead of the one with an index.
fn name_links(
    parameters: &mut [(String, String)],
    mut experiment: Experiment,
    swept: &[(&str, &str)],
) -> Result<()> {
    for (swept_key, _) in swept {
        let indexed_key = sweep::index_link(&mut experiment, swept_key)?;
        if let Some((key, _)) = parameters.iter_mut().find(|(key, _)| *key == indexed_key) {
            *key = (*swept_key).to_owned();
        }
    }
    Ok(())
}

/// Returns a note for each swept role for which the lab's binary uses the same value in all combinations.
/// `effective_roles` holds what it uses in each.
fn overridden_roles(sweeps: &[Sweep], effective_roles: &[Value]) -> Vec<String> {
    let mut notes = Vec::new();
    for Sweep { key, values, .. } in sweeps {
        let Some(role) = key.strip_prefix("roles.") else { continue };
        let Some(used) = effective_roles.first().and_then(|roles| roles.get(role)) else { continue };
        if values.len() > 1 && effective_roles.iter().all(|roles| roles.get(role) == Some(used)) {
            notes.push(format!("{key} has no effect, because the lab uses {used} for each of its values"));
        }
    }
    notes
}

/// Returns the keys of `[roles]` that the lab's binary knows. The file at `path` is overwritten.
fn role_names(base: &Experiment, program: &dyn Fn() -> Command, path: &Path) -> Result<Vec<String>> {
    match query_nodes(base, program, path)? {
        Ok(Some(NodeList { roles: Value::Object(roles), .. })) => Ok(roles.keys().cloned().collect()),
        _ => Ok(Vec::new()),
    }
}

fn node_names(list: Option<&NodeList>) -> Vec<Name> {
    let Some(list) = list else { return Vec::new() };
    list.nodes.iter().map(|node| node.name.clone()).collect()
}

fn is_experiment_key(key: &str) -> bool {
    ![WORLD, TRANSPORT].contains(&key)
}

/// Returns the base experiment, to which each combination's swept values are then applied.
///
/// The faults in a lab's default experiment refer to specific nodes and times. With other nodes or links they
/// would be rejected or have no effect, so a sweep drops them. So do several shapes, but a study that is resumed
/// with more or fewer shapes follows its `saved` rows.
fn base(request: &Request, sweeps: &[Sweep], saved: &[Row], notes: &mut Vec<String>) -> Result<Experiment> {
    let Request { args, file, .. } = request;
    let mut base = request.experiment()?;
    base.retain(|key, _| !["seed", "measure", "hold"].contains(&key.as_str()));
    let Some(file) = file else { return Ok(base) };

    let varies_shape = match saved.first() {
        Some(row) if !args.topo.is_empty() => {
            !row.parameters.iter().any(|(key, _)| key.starts_with("faults"))
        }
        _ => args.topo.len() > 1,
    };
    let varies_keys = varies_shape || args.study.sweep.iter().any(|sweep| is_experiment_key(&sweep.key));
    let drops_faults = args.experiment.is_none()
        && varies_keys
        && !sweeps.iter().any(|sweep| sweep.key.starts_with("faults"));
    if drops_faults && base.contains_key("faults") {
        if !request.claims.hold.is_empty() {
            bail!(
                "the bounds in [hold] cannot be checked, because a sweep skips the faults of the lab's default experiment; next: pass --experiment {} to keep them",
                quoted(file)
            );
        }
        base.remove("faults");
        notes.push(format!(
            "ignoring the faults of the lab's default experiment, because they refer to specific nodes and times; next: pass --experiment {} to keep them",
            quoted(file)
        ));
    }
    Ok(base)
}

/// Applies `keys` to `base`, writes the result to `path`, and validates it with the lab's binary.
///
/// The inner result holds the experiment and its nodes, or the binary's error message.
fn validated(
    base: &Experiment,
    keys: &[(&str, &str)],
    program: &dyn Fn() -> Command,
    path: &Path,
) -> Result<Result<Validated, String>> {
    let mut experiment = base.clone();
    for (key, value) in keys {
        sweep::set(&mut experiment, key, value, false)?;
        let answer = query_nodes(&experiment, program, path)?;
        // Retry as a string, because the lab expects some numbers as strings, such as the frequency "50".
        if !value.starts_with('{') && answer.is_err_and(|error| error.contains("invalid type")) {
            sweep::set(&mut experiment, key, value, true)?;
        }
    }

    let answer = query_nodes(&experiment, program, path)?;
    Ok(answer.map(|list| Validated { experiment, list }))
}

/// Writes `experiment` to `path`, and passes it to the lab's binary. The inner result holds the nodes, if the binary
/// can list them, or its error message.
fn query_nodes(
    experiment: &Experiment,
    program: &dyn Fn() -> Command,
    path: &Path,
) -> Result<Result<Option<NodeList>, String>> {
    let mut written = experiment.clone();
    // Measure the fsync latency once, so that all runs simulate the same disk.
    if let Some(sync) = written.get_mut("sync")
        && *sync == MEASURED
    {
        *sync = measured_sync().map_err(anyhow::Error::msg)?.to_string().into();
    }
    fs::write(path, serde_json::to_string(&written)?)?;

    let answer = match nodes::query(program(), Some(path)) {
        Ok(Some(line)) => Ok(serde_json::from_str(&line).ok()),
        Ok(None) => Ok(None),
        Err(message) => Err(message),
    };
    Ok(answer)
}
