//! The `check` command, which model checks a small cluster within stated bounds.

use super::shell::{Protocol, Shell};
use crate::lab::execution::erased_setup::ErasedSetup;
use crate::lab::protocol::bounds::in_range;
use anyhow::bail;
use clap::ArgMatches;
use simnet_core::Names;
use simnet_core::checked::{Duplicates, Order};
use simnet_core::report::{UNDECIDED, print_line, wall_clock};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The protocol to check [default: the lab's first]
    #[arg(long)]
    protocol: Option<String>,
    /// Override parameters of the small cluster, as JSON: {"window":2}
    #[arg(long, value_name = "JSON")]
    roles: Option<String>,
    /// The maximum number of crashes per schedule. A crashed node restarts from its disk
    #[arg(long)]
    crashes: Option<u32>,
    /// The maximum number of duplicate deliveries: a number, or `any`
    #[arg(long)]
    duplicates: Option<Duplicates>,
    /// Deliver messages in any order, even if the protocol assumes FIFO links
    #[arg(long)]
    any_order: bool,
    /// The number of worker threads
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: u16,
    /// Disable symmetry reduction, which merges states that differ only in the names of identical nodes
    #[arg(long)]
    no_symmetry: bool,
    /// Keep obsolete messages, which can no longer have any effect, in the state
    #[arg(long)]
    keep_obsolete: bool,
    /// Stop after visiting this many states [default: the lab's limit, if it has one]
    #[arg(long, value_name = "N")]
    max_states: Option<usize>,
    /// If an invariant is violated, write the counterexample's trace to this file
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
}

/// The largest cluster that `check` accepts.
const MAX_NODES: u64 = 30;

/// Returns the numeric parameters and limits of the small cluster that a protocol defines for model checking
/// (`Setup::small`). Each one becomes a flag, as in `check --acceptors 3 --ballots 2`.
pub(crate) fn numeric_parameters(protocol: &Protocol) -> Vec<(String, u64)> {
    let small = (protocol.small)();
    let limits = small.bounds().limits.into_iter().map(|(name, max)| (name.to_string(), max));
    let roles = small.json().unwrap_or_default();

    let mut parameters = Vec::new();
    if let Some(fields) = roles.as_object() {
        for (name, value) in fields {
            if let Some(number) = value.as_u64() {
                parameters.push((name.clone(), number));
            }
        }
    }
    parameters.extend(limits);
    parameters
}

/// Runs the model checker, and prints the bounds, the number of states and any violation. `flags` also
/// contains the flags generated from [`numeric_parameters`].
pub(crate) fn check(shell: &Shell, arguments: &Arguments, flags: &ArgMatches) -> anyhow::Result<ExitCode> {
    let protocol = shell.find(arguments.protocol.as_deref())?;
    let setup = small_cluster(shell, protocol, arguments, flags)?;

    let mut bounds = setup.bounds();
    for (name, limit) in &mut bounds.limits {
        *limit = numeric_flag(flags, name).unwrap_or(*limit);
        in_range(&[(name, *limit, 1..=100)]).map_err(anyhow::Error::msg)?;
    }

    let roles_text = setup.description();
    if setup.roster().names.len() as u64 > MAX_NODES {
        bail!(
            "model checking supports at most {MAX_NODES} nodes because the state space grows exponentially, got {roles_text}"
        );
    }

    if let Some(crashes @ 1..) = arguments.crashes
        && bounds.may_crash.is_empty()
    {
        bail!(
            "--crashes must be 0 for `{}`, got {crashes}: crashed nodes restart from disk, and this protocol stores nothing there",
            protocol.name
        );
    }
    bounds.crashes = arguments.crashes.unwrap_or(bounds.crashes);
    bounds.duplicates = arguments.duplicates.unwrap_or(bounds.duplicates);
    if arguments.any_order {
        bounds.order = Order::Any;
    }

    let mut question = setup.question(&bounds);
    let search = &mut question.search;
    search.threads = arguments.threads.into();
    search.progress = Some(Arc::new(|visited| {
        simnet_core::text::warn(format_args!("{} million states visited", visited / 1_000_000))
    }));
    if arguments.no_symmetry {
        search.groups.clear();
    }
    if arguments.keep_obsolete {
        search.forgets_spent = false;
    }
    search.most_states = arguments.max_states.or(search.most_states);

    let described = format!("{roles_text}; {bounds}");
    print_line(format_args!("model checking {described}"))?;
    let started = wall_clock();
    let answer = question.check(shell.lab, &described);
    let took = wall_clock().saturating_sub(started);
    if let Some((violation, _)) = &answer.broken {
        crate::local::process::todo::exit_if_todo(violation);
    }
    let names = Names::from_list(&setup.roster().names);
    let status =
        answer.print_labeled(took, arguments.trace.as_deref(), &|event| setup.label_of(event, &names))?;
    if status == UNDECIDED {
        print_line("next: pass a larger --max-states, which needs more memory")?;
    }
    Ok(ExitCode::from(status))
}

/// Returns the protocol's small cluster, with the parameters that the command line overrides.
fn small_cluster(
    shell: &Shell,
    protocol: &Protocol,
    arguments: &Arguments,
    flags: &ArgMatches,
) -> anyhow::Result<Box<dyn ErasedSetup>> {
    let small = (protocol.small)();
    let limits = small.bounds().limits;
    let mut roles = serde_json::Map::new();
    for (name, _) in shell.protocols.iter().flat_map(numeric_parameters) {
        let is_limit = limits.iter().any(|(limit, _)| *limit == name);
        if !is_limit && let Some(number) = numeric_flag(flags, &name) {
            roles.insert(name, number.into());
        }
    }

    let setup = small.with_changes(arguments.roles.as_deref())?;
    let setup = setup.with_changes(Some(&serde_json::to_string(&roles)?))?;
    setup.check().map_err(anyhow::Error::msg)?;
    Ok(setup)
}

/// Returns the value of a flag that was generated from [`numeric_parameters`], if the flag was given.
fn numeric_flag(flags: &ArgMatches, name: &str) -> Option<u64> {
    flags.try_get_one::<u64>(name).ok()?.copied()
}
