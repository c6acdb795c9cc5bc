//! `check`: every schedule of a small cluster, up to stated bounds.

use super::bounds::in_range;
use super::shell::{Protocol, Shell};
use anyhow::bail;
use clap::ArgMatches;
use simnet_core::checked::{Duplicates, Order};
use simnet_core::report::{say, wall_clock};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The protocol
    #[arg(long)]
    protocol: Option<String>,
    /// Change these roles of the small cluster, as JSON: {"window":2}
    #[arg(long, value_name = "JSON")]
    roles: Option<String>,
    /// The most crashes in a schedule, of processes that start again with what is on their disks
    #[arg(long)]
    crashes: Option<u32>,
    /// The most deliveries beyond the first of each message: a number, or `any`
    #[arg(long)]
    duplicates: Option<Duplicates>,
    /// Let messages come in any order, however late, also where the protocol assumes that links keep it
    #[arg(long)]
    any_order: bool,
    /// The number of threads
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: u16,
    /// Distinguish states that differ in the names of equal nodes only
    #[arg(long)]
    no_symmetry: bool,
    /// Remember messages also when they can no longer change anything
    #[arg(long)]
    keep_spent: bool,
    /// Give up after so many states
    #[arg(long)]
    most_states: Option<usize>,
    /// Write the trace of a schedule that breaks a rule to this file
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
}

/// A small cluster has so many nodes at most.
const MOST: u64 = 30;

/// The numbers of a protocol's small cluster, which have flags of their own: `check --acceptors 3 --ballots 2`.
pub(super) fn numbers(protocol: &Protocol) -> Vec<(String, u64)> {
    let small = (protocol.small)();
    let limits = small.bounds().limits.into_iter().map(|(name, most)| (name.to_string(), most));
    let roles = small.json().unwrap_or_default();
    let roles = roles.as_object().into_iter().flatten();
    roles.filter_map(|(name, value)| Some((name.clone(), value.as_u64()?))).chain(limits).collect()
}

/// Explores the schedules, and reports the states, the bounds and any broken rule. `flags` has those of the [`numbers`] too.
pub(super) fn check(shell: &Shell, arguments: &Arguments, flags: &ArgMatches) -> anyhow::Result<ExitCode> {
    let protocol = shell.find(arguments.protocol.as_deref())?;
    let given = |name: &str| flags.try_get_one::<u64>(name).ok()?.copied();
    let small = (protocol.small)();
    let limits = small.bounds().limits;
    let mut roles = serde_json::Map::new();
    for (name, _) in shell.protocols.iter().flat_map(numbers) {
        if let Some(number) = given(&name).filter(|_| limits.iter().all(|(limit, _)| *limit != name)) {
            roles.insert(name, number.into());
        }
    }
    let setup = small.with_changes(arguments.roles.as_deref())?;
    let setup = setup.with_changes(Some(&serde_json::to_string(&roles)?))?;
    setup.check().map_err(anyhow::Error::msg)?;
    let mut bounds = setup.bounds();
    for (name, limit) in &mut bounds.limits {
        *limit = given(name).unwrap_or(*limit);
        in_range(&[(name, *limit, 1..=100)]).map_err(anyhow::Error::msg)?;
    }
    let words = setup.words();
    if setup.roster().names.len() as u64 > MOST {
        bail!(
            "the checked world takes up to {MOST} nodes, got {words}: schedules soon are too many for any machine"
        );
    }
    if let Some(crashes) = arguments.crashes.filter(|crashes| *crashes > 0 && bounds.may_crash.is_empty()) {
        bail!(
            "--crashes must be 0 for `{}`, got {crashes}: its processes write nothing to a disk, and a crashed one starts again",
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
    search.forgets_spent &= !arguments.keep_spent;
    search.most_states = arguments.most_states.or(search.most_states);
    let described = format!("{words}; {bounds}");
    say(format_args!("every schedule of {described}"))?;
    let begun = wall_clock();
    let answer = question.check(shell.lab, &described);
    let took = wall_clock().saturating_sub(begun);
    Ok(ExitCode::from(answer.print(took, arguments.trace.as_deref())?))
}
