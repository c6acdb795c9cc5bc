//! Converts a real network, read from GraphML or from a latency matrix, into a `[topology]` table.

#![allow(clippy::float_arithmetic, reason = "the imported delays are rounded to whole microseconds")]

use super::{graphml, matrix};
use anyhow::{Context, Result, ensure};
use simnet::delay::format_us;
use simnet::text::{self, plural, warn};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use toml::{Table, Value};

/// The longest one-way delay that a link may have, in milliseconds.
const MAX_DELAY_MS: f64 = 60_000.0;
/// The maximum length of a host name that is derived from a label.
const MAX_NAME_CHARS: usize = 40;

/// A network of sites, as a file describes it.
#[derive(Debug, Default, PartialEq)]
pub struct Sites {
    /// The label of each site, which may be any text.
    pub labels: Vec<String>,
    /// The indices of two sites, and the one-way delay between them in milliseconds, if it is known.
    pub links: Vec<(usize, usize, Option<f64>)>,
}

/// Reads a GraphML or CSV file. Each site becomes a host with its own switch. `is_one_way` tells whether a matrix
/// holds one-way delays instead of round-trip times.
pub fn topology(path: &Path, is_one_way: bool, has_default_delay: bool) -> Result<Table> {
    let text = text::read(path)?;
    let is_graphml = text.trim_start().starts_with('<');
    ensure!(
        !(is_graphml && is_one_way),
        "--one-way applies only to a latency matrix, but {} is XML",
        path.display()
    );
    let sites = if is_graphml { graphml::read(&text) } else { matrix::read(&text, is_one_way) };
    let mut topology =
        sites.and_then(|sites| sites.table(has_default_delay)).with_context(|| path.display().to_string())?;
    if !is_graphml {
        // A measured latency is that of the direct path, even if a detour would be faster.
        topology.insert("routing".into(), "hops".into());
    }
    Ok(topology)
}

impl Sites {
    /// Returns the `[topology]` table for the largest connected part of the network.
    fn table(&self, has_default_delay: bool) -> Result<Table> {
        ensure!(!self.labels.is_empty(), "the network has no sites");
        let kept = self.largest_component();
        if kept.len() < self.labels.len() {
            let omitted = plural(self.labels.len() - kept.len(), "site");
            warn(format_args!("omitting {omitted} without a path to the rest of the network"));
        }
        let switch_of: BTreeMap<usize, usize> = kept.iter().copied().zip(1..).collect();

        // Of parallel links, keep the fastest.
        let mut delays_us: BTreeMap<(usize, usize), Option<u64>> = BTreeMap::new();
        for &(a, b, delay_ms) in self.links.iter().filter(|(a, b, _)| a != b && kept.contains(a)) {
            let is_valid = delay_ms.is_none_or(|delay_ms| (0.0..=MAX_DELAY_MS).contains(&delay_ms));
            let from = &self.labels[a];
            let to = &self.labels[b];
            ensure!(
                is_valid,
                "the delay from {from} to {to} must be 0 to 60 s, got {} ms",
                delay_ms.unwrap_or_default()
            );
            let delay_us = delay_ms.map(|delay_ms| (delay_ms * 1e3).round() as u64);
            let switches = (switch_of[&a.min(b)], switch_of[&a.max(b)]);
            let fastest_us = delays_us.entry(switches).or_default();
            if let Some(delay_us) = delay_us
                && fastest_us.is_none_or(|known_us| delay_us < known_us)
            {
                *fastest_us = Some(delay_us);
            }
        }
        let unknown = delays_us.values().filter(|delay| delay.is_none()).count();
        if unknown > 0 && !has_default_delay {
            warn(format_args!(
                "no delay is known for {}; next: set one with --delay",
                plural(unknown, "link")
            ));
        }

        let mut links = Vec::new();
        let mut taken = BTreeSet::new();
        for (site, switch) in switch_of {
            let host = host_name(&self.labels[site], &mut taken);
            links.push(link_entry(format!("{host}-s{switch}"), Some(0)));
        }
        for ((a, b), delay_us) in delays_us {
            links.push(link_entry(format!("s{a}-s{b}"), delay_us));
        }
        Ok(Table::from_iter([("kind".into(), "custom".into()), ("links".into(), Value::Array(links))]))
    }

    /// Returns the largest set of sites that are connected to each other.
    fn largest_component(&self) -> BTreeSet<usize> {
        let mut neighbors = vec![Vec::new(); self.labels.len()];
        for &(a, b, _) in &self.links {
            neighbors[a].push(b);
            neighbors[b].push(a);
        }
        let mut largest = BTreeSet::new();
        for start in 0..neighbors.len() {
            let mut component = BTreeSet::new();
            let mut open = vec![start];
            while let Some(site) = open.pop() {
                if component.insert(site) {
                    // This empties the site's list, so that a later start does not explore the component again.
                    open.append(&mut neighbors[site]);
                }
            }
            if component.len() > largest.len() {
                largest = component;
            }
        }
        largest
    }
}

/// Converts a label such as `New York, NY` into a host name that is not in `taken`, such as `New-York-NY`.
fn host_name(label: &str, taken: &mut BTreeSet<String>) -> String {
    let words: Vec<&str> =
        label.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty()).collect();
    let mut name: String = words.join("-").trim_start_matches('_').chars().take(MAX_NAME_CHARS).collect();
    // A name such as `s1` would denote a switch.
    if name.strip_prefix('s').is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit()))
        || name.is_empty()
    {
        name.insert_str(0, "site");
    }

    let mut unique = name.clone();
    let mut number = 1;
    while taken.contains(&unique) {
        number += 1;
        unique = format!("{name}-{number}");
    }
    taken.insert(unique.clone());
    unique
}

/// Returns one entry of `topology.links`.
fn link_entry(name: String, delay_us: Option<u64>) -> Value {
    let mut entry = Table::new();
    entry.insert("link".to_owned(), name.into());
    if let Some(delay_us) = delay_us {
        entry.insert("delay".to_owned(), format_us(delay_us).into());
    }
    Value::Table(entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_become_distinct_host_names_and_unusable_links_are_dropped() {
        let sites = Sites {
            labels: ["New York, NY", "island", "s1", "New York NY", "?", "São Paulo"]
                .map(str::to_owned)
                .to_vec(),
            links: vec![
                (0, 2, Some(2.5)),
                (2, 0, Some(1.0)),
                (2, 2, Some(1.0)),
                (2, 3, None),
                (3, 4, Some(0.0)),
                (4, 5, Some(7.0)),
            ],
        };
        let topology: simnet::topology::Topology = sites.table(true).unwrap().try_into().unwrap();
        let graph = topology.graph(1).unwrap();
        assert_eq!(graph.hosts.join(" "), "New-York-NY sites1 New-York-NY-2 site São-Paulo");
        assert_eq!(
            graph.links[5..].iter().map(|link| link.delay_us).collect::<Vec<_>>(),
            [1_000, 0, 0, 7_000]
        );
    }
}
