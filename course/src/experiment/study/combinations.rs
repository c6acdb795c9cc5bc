//! Expands the `--sweep` values into all parameter combinations, and writes a validated experiment file for
//! each.

use super::table::Row;
use super::timeouts::{self, CommonFactor};
use super::{options, placement};
use crate::experiment::nodes;
use anyhow::{Result, bail};
use course_run::default_experiment;
use course_run::evidence::{Intended, is_within};
use course_run::run::{self, Request};
use course_run::subject::Subject;
use course_run::sweep::{self, Sweep, TRANSPORT, WORLD};
use serde_json::{Map, Value};
use simnet::WorldKind;
use simnet::lab::experiment::timeouts::TIMEOUT_FACTOR;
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
    /// The timeout factor that it would get in a study of its own, or 1 if the user has chosen the timeouts.
    pub needed_factor: u32,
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
    let mut base = base(request, sweeps, saved, notes)?;
    if measure.warmup.0 > 0 {
        sweep::set(&mut base, "measure.warmup", &measure.warmup.to_string(), true)?;
    }
    if measure.quantiles {
        sweep::set(&mut base, QUANTILES, "true", false)?;
    }

    let mut expanded = expand(request, program, &base, sweeps, folder)?;
    let CommonFactor { needed, base } =
        timeouts::common_factor(request, program, &base, sweeps, &expanded.combinations, saved)?;
    if let Some(base) = base {
        expanded = expand(request, program, &base, sweeps, folder)?;
    }
    for (combination, needed_factor) in expanded.combinations.iter_mut().zip(needed) {
        combination.needed_factor = needed_factor;
    }
    notes.extend(expanded.notes);
    Ok(expanded.combinations)
}

/// The combinations of one base experiment, and the notes on their networks.
struct Expanded {
    combinations: Vec<Combination>,
    notes: Vec<String>,
}

/// Applies each combination of `sweeps` to `base`, and writes its experiment file into `folder`.
fn expand(
    request: &Request,
    program: &Path,
    base: &Experiment,
    sweeps: &[Sweep],
    folder: &Path,
) -> Result<Expanded> {
    let Request { args, subject, file, .. } = request;
    let subject = subject.as_ref();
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
        let own = match validated(base, &keys, program, &experiment)? {
            Ok(validated) => validated,
            Err(error) => {
                let roles = role_names(base, program, &experiment)?;
                bail!(sweep::explain_error(
                    &error,
                    file.as_deref(),
                    &sweep::as_written(sweeps, &swept),
                    &roles
                ))
            }
        };

        let mut parameters = csv_parameters(subject, world.name(), transport.as_deref(), &own.experiment);
        if value_of(TIMEOUT_FACTOR).is_none() {
            // The factor 1 has no column, so a file may state it without starting a new study.
            parameters.retain(|(key, value)| key != TIMEOUT_FACTOR || value != "1");
        }
        name_links(&mut parameters, own.experiment.clone(), &keys)?;
        if !args.exec.is_empty() {
            parameters.push(("exec".to_owned(), args.exec.join("; ")));
        }
        let nodes = node_names(own.list.as_ref());
        combinations.push(Combination {
            swept,
            parameters,
            world,
            transport,
            experiment,
            nodes,
            needed_factor: 1,
        });
        experiments.push(own);
    }
    check_evidence(request, &combinations, &experiments)?;
    let lists: Vec<NodeList> = experiments.into_iter().filter_map(|own| own.list).collect();
    check_swept_roles(sweeps, &lists)?;

    let mut unswept_nodes = Vec::new();
    if base.contains_key("placement")
        && let Ok(unswept) = validated(base, &[], program, &folder.join("base.json"))?
    {
        unswept_nodes = node_names(unswept.list.as_ref());
    }
    let notes = placement::prepare(&combinations, &unswept_nodes, sweeps, args.link.as_ref())?;
    Ok(Expanded { combinations, notes })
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

/// Fails if the experiment overrides a role that has several values. `lists` has the roles of each combination.
fn check_swept_roles(sweeps: &[Sweep], lists: &[NodeList]) -> Result<()> {
    for Sweep { key, .. } in sweeps.iter().filter(|sweep| sweep.values.len() > 1) {
        let Some(role) = key.strip_prefix("roles.") else { continue };
        if let Some(overriding) = lists.iter().find_map(|list| list.overridden_roles.get(role)) {
            bail!(
                "{key} cannot be swept, because roles.{overriding} takes precedence; next: remove that key"
            );
        }

        let Some(used) = lists.first().and_then(|list| list.roles.get(role)) else { continue };
        if lists.iter().all(|list| list.roles.get(role) == Some(used)) {
            bail!(
                "{key} cannot be swept, because the lab uses {used} for each of its values; next: remove any key of \
                 the experiment that overrides it, or give it only one value"
            );
        }
    }
    Ok(())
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
    if args.experiment.is_none() {
        adapt_default_network(&mut base, request, sweeps, saved);
    }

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

/// Removes what does not fit the study's network from the lab's default experiment `base`. If the `saved` rows have
/// that file's `[network]`, the table stays, so that the study can resume.
fn adapt_default_network(base: &mut Experiment, request: &Request, sweeps: &[Sweep], saved: &[Row]) {
    let sweeps_within = |table: &str| sweeps.iter().any(|sweep| is_within(&sweep.key, table));
    let has_links = request.args.link.is_some() || sweeps_within("topology") || sweeps_within("placement");
    if has_links || options::is_swept(sweeps, "network.delay") {
        base.shift_remove(TIMEOUT_FACTOR);
    }

    let mut saved_keys = saved.first().into_iter().flat_map(|row| &row.parameters).map(|(key, _)| key);
    if has_links && !saved_keys.any(|key| is_within(key, "network") && !options::is_swept(sweeps, key)) {
        default_experiment::remove_network(base);
    }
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
