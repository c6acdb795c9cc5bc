//! Converts a real network, read from GraphML or from a latency matrix, into a `[topology]` table.

#![allow(clippy::float_arithmetic, reason = "the imported delays are rounded to whole microseconds")]

use super::{graphml, matrix, selection};
use anyhow::{Context, Result, bail, ensure};
use course_run::show;
use simnet::delay::format_us;
use simnet::text::{self, plural, warn};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use toml::{Table, Value};

/// The longest one-way delay that a link may have, in milliseconds.
const MAX_DELAY_MS: f64 = 60_000.0;
/// The maximum length of a host name that is derived from a label.
const MAX_NAME_CHARS: usize = 40;
/// The import of a matrix or a list with more sites than this points to `--sites`.
const MANY_SITES: usize = 10;

/// The extensions of other formats in which networks are published or drawn.
const OTHER_FORMATS: [&str; 16] = [
    "brite", "dot", "gexf", "gml", "graphmlz", "gv", "gz", "json", "mn", "ods", "toml", "xls", "xlsx",
    "yaml", "yml", "zip",
];

/// A network of sites, as a file describes it.
#[derive(Debug, Default, PartialEq)]
pub struct Sites {
    /// The label of each site, which may be any text.
    pub labels: Vec<String>,
    /// The indices of two sites, and the one-way delay between them in milliseconds, if it is known.
    pub links: Vec<(usize, usize, Option<f64>)>,
    /// The warnings about values that were estimated, ambiguous or not used.
    pub warnings: Vec<String>,
}

/// The flags of `topo` that affect an import.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// Whether a matrix holds one-way delays instead of round-trip times.
    pub is_one_way: bool,
    /// Whether there is a delay for the links whose own is unknown.
    pub has_default_delay: bool,
    /// The bandwidth of each link between two sites.
    pub rate: Option<&'a str>,
    /// The sites of a matrix or a list to keep, or none to keep all.
    pub sites: &'a [String],
}

/// The network in a file.
struct Contents {
    sites: Sites,
    /// What the file holds, for the user to check.
    description: String,
    is_graphml: bool,
}

/// Reads a GraphML or CSV file. Each site becomes a host with its own switch, and an ideal link between the two.
pub fn topology(path: &Path, options: Options<'_>) -> Result<Table> {
    let read = read(path, options);
    // The contents decide whether a file is read, so its name only explains a failure.
    if read.is_err() && path.is_file() {
        ensure_supported_extension(path)?;
    }
    let Contents { mut sites, description, is_graphml } = read?;
    show::out(&description);

    let mut topology = sites.table(options).with_context(|| path.display().to_string())?;
    if !is_graphml {
        // A measured latency is that of the direct path, even if a detour would be faster.
        topology.insert("routing".into(), "hops".into());
        sites.warn_of_detours();
    }

    for warning in &sites.warnings {
        warn(warning);
    }
    if !is_graphml && options.sites.is_empty() && sites.labels.len() > MANY_SITES {
        show::out("to choose the sites of the nodes, add --sites NAME,NAME,…\n");
    }
    Ok(topology)
}

fn read(path: &Path, options: Options<'_>) -> Result<Contents> {
    let text = text::read(path)?;
    let contents = if text.trim_start().starts_with('<') {
        read_graphml(&text, options)
    } else {
        read_csv(&text, options)
    };
    contents.with_context(|| path.display().to_string())
}

fn read_graphml(text: &str, options: Options<'_>) -> Result<Contents> {
    ensure!(!options.is_one_way, "--one-way applies only to a latency matrix, but this is XML");
    ensure!(options.sites.is_empty(), "--sites applies only to a latency matrix or list, but this is XML");
    let sites = graphml::read(text)?;

    let mut pairs = BTreeSet::new();
    let mut values_ms = Vec::new();
    for &(a, b, delay_ms) in &sites.links {
        if let Some(delay_ms) = delay_ms
            && a != b
        {
            pairs.insert((a.min(b), a.max(b)));
            values_ms.push(delay_ms);
        }
    }
    let meaning = "they are one-way delays, stated or computed from coordinates, and not halved";
    let description = describe(sites.labels.len(), pairs.len(), &values_ms, meaning);
    Ok(Contents { sites, description, is_graphml: true })
}

fn read_csv(text: &str, options: Options<'_>) -> Result<Contents> {
    let mut latencies = matrix::read(text, options)?;
    let description = latencies.description();
    if !options.sites.is_empty() {
        latencies.keep(&selection::find(&latencies.labels, options.sites)?);
    }
    Ok(Contents { sites: latencies.into_sites(), description, is_graphml: false })
}

/// Formats two lines about a file in which `pairs` of its `sites` have `values_ms`, whose `meaning` is a sentence.
pub fn describe(sites: usize, pairs: usize, values_ms: &[f64], meaning: &str) -> String {
    let all_pairs = sites * sites.saturating_sub(1) / 2;
    let counts = format!(
        "read {}: {} with a value, and {} without",
        plural(sites, "site"),
        plural(pairs, "pair"),
        all_pairs - pairs
    );
    if values_ms.is_empty() {
        return format!("{counts}\n");
    }

    let smallest_ms = values_ms.iter().copied().fold(f64::INFINITY, f64::min);
    let largest_ms = values_ms.iter().copied().fold(0.0, f64::max);
    let [smallest_ms, largest_ms] = [smallest_ms, largest_ms].map(|ms| (ms * 1e3).round() / 1e3);
    format!("{counts}; the values are {smallest_ms} to {largest_ms} ms\n  {meaning}\n")
}

/// Fails if `path` has the extension of one of the [`OTHER_FORMATS`].
fn ensure_supported_extension(path: &Path) -> Result<()> {
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    let next = match extension.as_str() {
        "gml" if text::read(path).is_ok_and(|text| text.contains("Topology Zoo")) => {
            "use the .graphml file that the Topology Zoo also offers"
        }
        "gml" => {
            "convert it to GraphML, or list its edges in a CSV file with the columns from, to and latency"
        }
        "graphmlz" | "gz" | "zip" => "unpack it",
        "ods" | "xls" | "xlsx" => "save it as CSV",
        other if OTHER_FORMATS.contains(&other) => "convert it to one of those",
        _ => return Ok(()),
    };
    bail!(
        "{}: the format {} is not supported; --import reads GraphML, CSV and Python; next: {next}",
        path.display(),
        extension.to_uppercase()
    )
}

impl Sites {
    /// Returns the `[topology]` table for the largest connected part of the network, and adds to the warnings.
    fn table(&mut self, options: Options<'_>) -> Result<Table> {
        ensure!(!self.labels.is_empty(), "the network has no sites");
        let kept = self.largest_component();
        if let Some(first) = (0..self.labels.len()).find(|site| !kept.contains(site)) {
            let omitted = plural(self.labels.len() - kept.len(), "site");
            let example = &self.labels[first];
            ensure!(
                options.sites.is_empty(),
                "the file has no latency that connects `{example}` to the other sites of --sites; next: choose other \
                 sites, or add those in between"
            );
            self.warnings.push(format!(
                "omitting {omitted} without a path to the rest of the network, such as {example}"
            ));
        }
        let switch_of: BTreeMap<usize, usize> = kept.iter().copied().zip(1..).collect();

        let delays_us = self.fastest_links(&kept)?;
        let unknown = delays_us.values().filter(|delay| delay.is_none()).count();
        if unknown > 0 && !options.has_default_delay {
            let links = plural(unknown, "link");
            self.warnings.push(format!("no delay is known for {links}; next: set one with --delay"));
        }

        if options.rate.is_some() {
            self.warnings.push(
                "--rate is stored on each link between two sites, so setting or sweeping `topology.rate` changes only the \
                 links between hosts and their switches; next: to vary the rate between sites, import again"
                    .to_owned(),
            );
        }

        let mut links = Vec::new();
        let hosts = host_names(kept.iter().map(|site| &self.labels[*site]));
        for (host, switch) in hosts.iter().zip(1..) {
            // The file does not have this link, so it must not inherit the topology's delay or loss.
            let mut entry = link_entry(format!("{host}-s{switch}"), Some(0));
            entry.insert("loss".into(), "0%".into());
            links.push(Value::Table(entry));
        }
        for ((a, b), delay_us) in delays_us {
            let mut entry = link_entry(format!("s{}-s{}", switch_of[&a], switch_of[&b]), delay_us);
            if let Some(rate) = options.rate {
                entry.insert("rate".into(), rate.into());
            }
            links.push(Value::Table(entry));
        }
        Ok(Table::from_iter([("kind".into(), "custom".into()), ("links".into(), Value::Array(links))]))
    }

    /// Warns of the pairs in the largest connected part that have no link of their own.
    fn warn_of_detours(&mut self) {
        let kept = self.largest_component();
        let linked: BTreeSet<(usize, usize)> =
            self.links.iter().map(|&(a, b, _)| (a.min(b), a.max(b))).collect();
        let mut unlinked = Vec::new();
        for &a in &kept {
            for &b in kept.range(a + 1..) {
                if !linked.contains(&(a, b)) {
                    unlinked.push((a, b));
                }
            }
        }

        if let Some(&(a, b)) = unlinked.first() {
            self.warnings.push(format!(
                "using a detour over other sites for {} without a value, such as {} and {}",
                plural(unlinked.len(), "pair"),
                self.labels[a],
                self.labels[b]
            ));
        }
    }

    /// Returns the lowest known delay, in microseconds, for each linked pair of the `kept` sites.
    fn fastest_links(&mut self, kept: &BTreeSet<usize>) -> Result<BTreeMap<(usize, usize), Option<u64>>> {
        let mut delays_us: BTreeMap<(usize, usize), Option<u64>> = BTreeMap::new();
        let mut self_loops = Vec::new();
        let mut parallel = Vec::new();
        for &(a, b, delay_ms) in self.links.iter().filter(|(a, ..)| kept.contains(a)) {
            let ends = format!("from {} to {}", self.labels[a], self.labels[b]);
            if a == b {
                self_loops.push(ends);
                continue;
            }
            if let Some(delay_ms) = delay_ms {
                let is_valid = (0.0..=MAX_DELAY_MS).contains(&delay_ms);
                ensure!(is_valid, "the delay {ends} must be 0 to 60 s, got {delay_ms} ms");
            }

            let pair = (a.min(b), a.max(b));
            if delays_us.contains_key(&pair) {
                parallel.push(ends);
            }
            let fastest_us = delays_us.entry(pair).or_default();
            if let Some(delay_us) = delay_ms.map(|delay_ms| (delay_ms * 1e3).round() as u64)
                && fastest_us.is_none_or(|known_us| delay_us < known_us)
            {
                *fastest_us = Some(delay_us);
            }
        }

        if let Some(example) = self_loops.first() {
            let links = plural(self_loops.len(), "link");
            self.warnings.push(format!("ignoring {links} within one site, such as {example}"));
        }
        if let Some(example) = parallel.first() {
            let links = plural(parallel.len(), "parallel link");
            self.warnings.push(format!(
                "ignoring {links}, such as {example}; each pair of sites keeps its lowest delay, for both directions"
            ));
        }
        Ok(delays_us)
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

/// Returns a distinct host name for each of `labels`.
pub fn host_names<'a>(labels: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let mut taken = BTreeSet::new();
    labels.into_iter().map(|label| host_name(label, &mut taken)).collect()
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
fn link_entry(name: String, delay_us: Option<u64>) -> Table {
    let mut entry = Table::new();
    entry.insert("link".to_owned(), name.into());
    if let Some(delay_us) = delay_us {
        entry.insert("delay".to_owned(), format_us(delay_us).into());
    }
    entry
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_comes_with_a_warning_about_sweeps() {
        let mut sites = matrix::read(",a,b\na,0,80\n", Options::default()).unwrap().into_sites();

        sites.table(Options { rate: Some("10mbit"), ..Options::default() }).unwrap();

        assert!(sites.warnings[0].contains("sweeping `topology.rate`"), "{sites:?}");
    }

    #[test]
    fn labels_become_distinct_host_names_and_unusable_links_are_dropped() {
        let mut sites = Sites {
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
            warnings: Vec::new(),
        };
        let topology: simnet::topology::Topology =
            sites.table(Options::default()).unwrap().try_into().unwrap();
        let graph = topology.graph(1).unwrap();
        assert_eq!(graph.hosts.join(" "), "New-York-NY sites1 New-York-NY-2 site São-Paulo");
        assert_eq!(
            graph.links[5..].iter().map(|link| link.delay_us).collect::<Vec<_>>(),
            [1_000, 0, 0, 7_000]
        );
        let warnings = sites.warnings.join("\n");
        for expected in ["such as island", "from s1 to s1", "1 parallel link", "no delay is known for 1 link"]
        {
            assert!(warnings.contains(expected), "{warnings}");
        }
    }
}
