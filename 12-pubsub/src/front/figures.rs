//! The seven figures of the matrix.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "pictures of what was measured; no run depends on them"
)]

use super::hops::Hops;
use super::matrix::{CONTRACTS, Run, WAYS, dies, load, run, word};
use crate::cluster::{Contract, Roles, Way};
use crate::directory::Kind;
use crate::message::Epoch;
use crate::node::Output;
use anyhow::Result;
use simnet::Plan;
use simnet::delay::Micros;
use simnet::lab::experiment::File;
use simnet_chart::{Axis, Chart, Line, Point};
use std::time::Duration;

/// The numbers of publishers, and of subscribers.
const SIZES: [u32; 4] = [2, 5, 10, 25];

fn ms(us: u64) -> f64 {
    us as f64 / 1_000.0
}

fn line(name: String, points: Vec<Point>) -> Line {
    Line { name, strokes: vec![points], bars: Vec::new() }
}

/// The axis upwards begins at 0. The axis across is logarithmic where its values are far apart.
fn chart(title: &str, across: &str, up: &str, lines: Vec<Line>, notes: Vec<String>) -> Chart {
    let points = || lines.iter().flat_map(|line| line.strokes.iter().flatten());
    let tops = lines.iter().flat_map(|line| &line.bars).map(|bar| bar.2);
    let most = points().map(|point| point.1).chain(tops).fold(0.0, f64::max);
    let across = match points().next() {
        Some(_) => Axis::of_values(points().map(|point| point.0).collect(), across.to_string()),
        None => Axis::linear(0.0, 1.0, across.to_string()),
    };
    Chart {
        title: title.to_string(),
        across,
        up: Axis::linear(0.0, most, up.to_string()),
        lines,
        left_out: 0,
        notes,
    }
}

/// The samples of these runs. They stand below each figure of latencies, since a lost sample has none.
fn counts<'a>(name: &str, runs: impl IntoIterator<Item = &'a Run>) -> String {
    let (mut heard, mut missed, mut twice, mut shadowed) = (0, 0, 0, 0);
    for Run { measures, .. } in runs {
        (heard, missed) = (heard + measures.heard, missed + measures.missed);
        (twice, shadowed) = (twice + measures.twice, shadowed + measures.shadowed);
    }
    format!("{name}: {heard} heard, {missed} missed, {twice} doubled, {shadowed} shadowed")
}

/// The median. There is at least one value.
fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    values[(values.len() - 1) / 2]
}

/// All figures, each with its file. `runs` are those of the table.
pub(super) fn all(runs: &[Run], hops: &[Hops], seeds: u64) -> Result<[(&'static str, Chart); 7]> {
    Ok([
        ("1-latency.svg", latency(runs)),
        ("2-subscribers.svg", subscribers(seeds)?),
        ("3-hops.svg", lookups(hops)),
        ("4-crash.svg", crash()?),
        ("5-takeover.svg", takeover(seeds)?),
        ("6-groups.svg", groups()?),
        ("7-messages.svg", messages(runs)),
    ])
}

/// The table's runs of this directory and way, with the contract `history`.
fn with_history(runs: &[Run], directory: Kind, way: Way) -> impl Iterator<Item = &Run> {
    runs.iter().filter(move |Run { roles, .. }| {
        (roles.directory, roles.way, roles.contract) == (directory, way, Contract::History)
    })
}

/// (1) How many percent of the heard samples took at most so long.
fn latency(runs: &[Run]) -> Chart {
    let mut notes = vec![
        "Central directory, contract history. A message takes 1 to 5 ms, and one of a hundred is lost."
            .to_string(),
    ];
    let lines = WAYS.map(|way| {
        let runs = || with_history(runs, Kind::Central, way);
        notes.push(counts(&word(way), runs()));
        let mut all: Vec<u64> = runs().flat_map(|run| &run.measures.latencies_us).copied().collect();
        all.sort_unstable();
        let points = (1..=200).filter_map(|half| {
            let place = (all.len() * half).div_ceil(200).checked_sub(1)?;
            Some((ms(all[place]), half as f64 / 2.0))
        });
        line(word(way), points.collect())
    });
    chart(
        "Latency of samples",
        "ms from publishing to hearing",
        "% of the heard samples",
        lines.into(),
        notes,
    )
}

/// (2) Latency over the number of subscribers, on links with a rate: there messages wait for each other.
fn subscribers(seeds: u64) -> Result<Chart> {
    let mut notes = vec!["As many publishers as subscribers, one topic, no contract. One switch, links of 1 ms and 100 Mbit/s.".to_string()];
    let mut lines = Vec::new();
    for way in WAYS {
        let mut runs = Vec::new();
        for (size, seed) in SIZES.into_iter().flat_map(|size| (1..=seeds).map(move |seed| (size, seed))) {
            let contract = Contract::None;
            let file = load(|roles| Roles {
                way,
                contract,
                samples: 25,
                publishers: size,
                subscribers: size,
                ..roles
            });
            let topology = Some(toml::from_str("delay = '1ms'\nrate = '100mbit'")?);
            let run = run(File { topology, weather: None, faults: Plan::new(), ..file }, seed)?;
            runs.push(Run { told: Vec::new(), ..run });
        }
        notes.push(counts(&word(way), &runs));
        lines.extend([50, 99].map(|percent| {
            let points = runs.chunks(seeds as usize).map(|runs| {
                let latencies = runs.iter().map(|run| run.measures.percentile(percent));
                (f64::from(runs[0].roles.subscribers), ms(median(latencies.collect())))
            });
            line(format!("{} p{percent}", word(way)), points.collect())
        }));
    }
    let across = Axis::at(&SIZES.map(f64::from), "subscribers".to_string());
    Ok(Chart { across, ..chart("Latency over the number of subscribers", "", "ms", lines, notes) })
}

/// (3) The hops of a lookup over the number of nodes.
fn lookups(hops: &[Hops]) -> Chart {
    let of = |name: &str, table: &str, value: fn(&Hops) -> f64| {
        let hops = hops.iter().filter(|hops| hops.table == table);
        line(name.to_string(), hops.map(|hops| (f64::from(hops.nodes), value(hops))).collect())
    };
    let mean = |hops: &Hops| hops.hundredths() as f64 / 100.0;
    let lines = vec![
        of("Chord", "chord", mean),
        of("Kademlia", "kademlia", mean),
        of("1 + ½ log2 n", "chord", |hops| 1.0 + f64::from(hops.nodes).log2() / 2.0),
    ];
    let note = "Hops up to the key's first keeper. Chord with 3 successors; Kademlia with k = 20 and 3 requests at a time.";
    chart("Hops of a lookup", "nodes", "hops, mean", lines, vec![note.to_string()])
}

/// How many samples that `is_counted` are heard in each step of `step_ms`. Times are in ms after `zero`.
fn heard_over_time(
    run: &Run,
    zero: Micros,
    steps: std::ops::Range<i64>,
    step_ms: i64,
    is_counted: &dyn Fn(Epoch) -> bool,
) -> Vec<Point> {
    let heard =
        run.told.iter().filter(|told| matches!(told.output, Output::Heard { by, .. } if is_counted(by)));
    let heard: Vec<i64> =
        heard.map(|told| (told.at.as_micros() as i64 - zero.0 as i64).div_euclid(step_ms * 1_000)).collect();
    let count = |step: i64| heard.iter().filter(|at| **at == step).count() as f64;
    steps.flat_map(|step| [step, step + 1].map(|end| ((end * step_ms) as f64, count(step)))).collect()
}

/// (4) Samples that are heard around a crash of the broker that leads.
fn crash() -> Result<Chart> {
    const AT: Micros = Micros(1_995_000);
    let mut notes = vec![
        "With a history, the next broker brings the samples of the outage. No message is lost otherwise."
            .to_string(),
    ];
    let mut lines = Vec::new();
    for contract in CONTRACTS {
        // Each step has two periods.
        let file = load(|roles| Roles { contract, every: Micros(25_000), ..roles });
        let run = run(File { faults: dies("b1", AT.into()), weather: None, ..file }, 1)?;
        notes.push(counts(&word(contract), [&run]));
        lines.push(line(word(contract), heard_over_time(&run, AT, -6..14, 50, &|_| true)));
    }
    Ok(chart("A broker dies", "ms after the crash", "heard samples in 50 ms", lines, notes))
}

/// (5) The longest pause of a subscriber when the owner or the leader dies, over the lease.
fn takeover(seeds: u64) -> Result<Chart> {
    const LEASES_MS: [u64; 4] = [100, 200, 400, 800];
    /// The longest delay of a message, without a weather of the experiment.
    const DELAY_US: u64 = 10_000;
    let mut notes = vec!["Median, least and most. Deadline 400 ms, election as long as the lease. A message takes 1 to 10 ms, and none is lost.".to_string()];
    let mut lines = Vec::new();
    for (name, victim, way) in [("owner", "pub1", Way::Direct), ("broker", "b1", Way::Broker)] {
        let (mut runs, mut points, mut bars, mut bounds) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for lease in LEASES_MS.map(|lease| Micros(lease * 1_000)) {
            let file = load(|roles| Roles {
                way,
                lease,
                election: lease,
                deadline: Micros(400_000),
                history: 100,
                ..roles
            });
            let Roles { begins, deadline, every, look, .. } = file.roles;
            let mut pauses = Vec::new();
            for seed in 1..=seeds {
                // The crash comes at different times between two renewals.
                let faults =
                    dies(victim, Duration::from_micros(begins.0 + 500_000 + seed * lease.0 / 3 / seeds));
                let run = run(File { faults, weather: None, ..file.clone() }, seed)?;
                pauses.push(run.measures.takeover_us);
                runs.push(Run { told: Vec::new(), ..run });
            }
            pauses.sort_unstable();
            bars.push((ms(lease.0), ms(pauses[0]), ms(pauses[pauses.len() - 1])));
            points.push((ms(lease.0), ms(median(pauses))));
            // The pause begins up to a period before the crash. The rest are the bounds that parts C and D test.
            let bound = match way {
                Way::Broker => lease.0 + look.0 + 7 * DELAY_US,
                _ => lease.min(deadline).0 + every.0 + 2 * DELAY_US,
            };
            bounds.push((ms(lease.0), ms(every.0 + bound)));
        }
        notes.push(counts(&format!("{name} dies"), &runs));
        lines.extend([
            Line { bars, ..line(format!("{name} dies"), points) },
            line(format!("{name}: bound"), bounds),
        ]);
    }
    Ok(chart("Takeover after a crash", "lease, ms", "longest pause of a subscriber, ms", lines, notes))
}

/// (6) The load of each group, before and after some topics move.
fn groups() -> Result<Chart> {
    let contract = Contract::History;
    let file = load(|roles| Roles {
        publishers: 4,
        subscribers: 4,
        topics: 4,
        groups: 2,
        contract,
        high: 120,
        ..roles
    });
    let run = run(File { faults: Plan::new(), weather: None, ..file }, 1)?;
    let first = Micros(run.roles.begins.0 + run.roles.every.0);
    let lines = [1, 2].map(|group| {
        let heard = heard_over_time(&run, first, 0..20, 100, &|by| by.group == group);
        line(format!("group {group}"), heard.into_iter().map(|(at, count)| (at, 10.0 * count)).collect())
    });
    let note = "Four topics with 50 samples a second each. Above 120 a second, another group helps.";
    let notes = vec![note.to_string(), counts("both groups", [&run])];
    Ok(chart(
        "Load of the groups",
        "ms after the first sample",
        "heard samples a second",
        lines.into(),
        notes,
    ))
}

/// (7) Messages for each heard sample.
fn messages(runs: &[Run]) -> Chart {
    let lines = WAYS.map(|way| {
        let points = (0..).zip(Kind::ALL).map(|(place, directory)| {
            let sum =
                |what: fn(&Run) -> u64| with_history(runs, directory, way).map(what).sum::<u64>() as f64;
            (f64::from(place), sum(|run| run.messages) / sum(|run| run.measures.heard).max(1.0))
        });
        line(word(way), points.collect())
    });
    let note = "Contract history. All messages count, the directory's too; a multicast packet counts once for each receiver.";
    let across = Axis::words(&Kind::ALL.map(word), "directory".to_string());
    Chart {
        across,
        ..chart("Messages for each heard sample", "", "messages", lines.into(), vec![note.to_string()])
    }
}
