//! The seven figures of `pubsub matrix`. Provided code.
//!
//! Figures that compare runs are drawn from the CSV tables of studies (experiments repeated over seeds and
//! parameter values). Three figures need the time of every sample, which the tables lack, so each of their
//! lines is simulated in this process.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "plots only present results, so floats cannot affect a run's determinism"
)]

use super::hops::Hops;
use super::matrix::{MATRIX, Row, Studies};
use crate::cluster::{Contract, Roles, Way};
use crate::measure::Measures;
use crate::message::Epoch;
use crate::node::{Node, Output};
use crate::setup::dies;
use anyhow::{Result, bail};
use simnet::delay::Micros;
use simnet::lab::experiment::{self, File};
use simnet::lab::{Setup, TestCase};
use simnet::{Plan, Sim, Trial};
use simnet_chart::{Axis, Chart, Line, Point};

/// The CSV files for the figures whose data is not in the main table, and comes from separate parameter
/// sweeps.
pub(super) const TABLES: [&str; 3] = ["subscribers.csv", "owner.csv", "leader.csv"];

const WAYS: [(&str, Way); 3] =
    [("direct", Way::Direct), ("broker", Way::Broker), ("multicast", Way::Multicast)];

fn ms(us: u64) -> f64 {
    us as f64 / 1_000.0
}

fn line(name: String, points: Vec<Point>) -> Line {
    Line { name, strokes: vec![points], bars: Vec::new() }
}

/// Builds a chart whose y-axis starts at 0. The x-axis is logarithmic if its values span a wide range.
fn chart(title: &str, across: &str, up: &str, lines: Vec<Line>, notes: Vec<String>) -> Chart {
    let mut x_values = Vec::new();
    let mut max = 0.0_f64;
    for line in &lines {
        for &(x, y) in line.strokes.iter().flatten() {
            x_values.push(x);
            max = max.max(y);
        }
        for &(_, _, top) in &line.bars {
            max = max.max(top);
        }
    }

    let across = if x_values.is_empty() {
        Axis::linear(0.0, 1.0, across.to_string())
    } else {
        Axis::of_values(x_values, across.to_string())
    };
    Chart {
        title: title.to_string(),
        across,
        up: Axis::linear(0.0, max, up.to_string()),
        lines,
        left_out: 0,
        notes,
    }
}

/// Formats the sample counts that accompany each latency figure, because a lost sample has no latency.
fn counts(name: &str, [heard, missed, twice, shadowed]: [u64; 4]) -> String {
    format!("{name}: {heard} delivered, {missed} missed, {twice} duplicated, {shadowed} shadowed")
}

fn counts_of_rows(name: &str, rows: &[Row], values: &[(&str, &str)]) -> String {
    let totals = ["heard", "missed", "twice", "shadowed"].map(|measure| total(rows, values, measure));
    counts(name, totals)
}

fn counts_of_run(name: &str, run: &Sim<Node>) -> String {
    let Measures { heard, missed, twice, shadowed, .. } = Measures::of(run.outputs());
    counts(name, [heard, missed, twice, shadowed])
}

/// Returns a metric of all runs that match `values`, in ascending order.
fn sorted_metric(rows: &[Row], values: &[(&str, &str)], measure: &str) -> Vec<u64> {
    let mut numbers: Vec<u64> =
        rows.iter().filter(|row| row.has(values)).map(|row| row.number(measure)).collect();
    numbers.sort_unstable();
    numbers
}

/// Returns the sum of a metric over all runs that match `values`.
fn total(rows: &[Row], values: &[(&str, &str)], measure: &str) -> u64 {
    sorted_metric(rows, values, measure).iter().sum()
}

/// Returns the minimum, median and maximum of a time metric, in milliseconds.
fn spread(rows: &[Row], values: &[(&str, &str)], measure: &str) -> Result<[f64; 3]> {
    let us = sorted_metric(rows, values, &format!("{measure} [us]"));
    let Some(median) = simnet::report::percentile(&us, 50) else {
        bail!("a figure needs runs with {values:?}; next: add these values to the experiment's sweep");
    };
    Ok([ms(us[0]), ms(median), ms(us[us.len() - 1])])
}

/// Simulates an experiment once.
fn run(file: File<Roles>) -> Result<Sim<Node>> {
    let experiment = file.experiment(Roles::default_network());
    let storm = experiment.storm();
    let length = experiment.limit.into();
    let case = TestCase { setup: experiment.roles, storm, length };
    let mut sim = case.begin(&Trial::new(1, false)).with_monitor(case.setup.rules_in(&case.storm));
    let is_done = case.run(&mut sim);
    match sim.violation() {
        Some(violation) => bail!("{}: {violation}", case.setup),
        None if !is_done => {
            bail!("{}: subscribers still wait for samples after {}", case.setup, experiment.limit)
        }
        None => Ok(sim),
    }
}

/// Draws all figures, and returns each with its file name. `rows` is the main table.
pub(super) fn all(studies: &Studies, rows: &[Row], hops: &[Hops]) -> Result<[(&'static str, Chart); 7]> {
    let load: File<Roles> = experiment::read_file(&studies.root.join(MATRIX))?;
    let [by_subscribers, owners, leaders] = TABLES.map(|table| {
        // Each table comes from the experiment of the same name, in the directory of the main one.
        let experiment = MATRIX.replace("matrix", table.trim_end_matches(".csv"));
        studies.run(&experiment, table)
    });
    Ok([
        ("1-latency.svg", latency(&load)?),
        ("2-subscribers.svg", subscribers(&by_subscribers?)?),
        ("3-hops.svg", lookups(hops)),
        ("4-crash.svg", crash(&load)?),
        ("5-takeover.svg", takeover(&owners?, &leaders?)?),
        ("6-groups.svg", groups(&load)?),
        ("7-messages.svg", messages(rows)),
    ])
}

/// Figure 1: the cumulative distribution of latency.
fn latency(load: &File<Roles>) -> Result<Chart> {
    let mut notes =
        vec!["Central directory, contract history. Message delay 1 to 5 ms, loss 1%.".to_string()];
    let mut lines = Vec::new();
    for (name, way) in WAYS {
        let roles = Roles { way, contract: Contract::History, ..load.roles };
        let run = run(File { roles, ..load.clone() })?;
        notes.push(counts_of_run(name, &run));

        let latencies_us = Measures::of(run.outputs()).latencies_us;
        let mut points = Vec::new();
        for half_percents in 1..=200_usize {
            if let Some(latency_us) = simnet::report::quantile(&latencies_us, half_percents, 200) {
                points.push((ms(latency_us), half_percents as f64 / 2.0));
            }
        }
        lines.push(line(name.to_string(), points));
    }
    Ok(chart("Latency of samples", "ms from publication to delivery", "% of delivered samples", lines, notes))
}

/// Figure 2: latency by number of subscribers, on rate-limited links where messages queue.
fn subscribers(rows: &[Row]) -> Result<Chart> {
    const SIZES: [u32; 4] = [2, 5, 10, 25];
    let mut notes =
        vec!["10 publishers, one topic, best effort. One switch, links of 1 ms and 100 Mbit/s.".to_string()];
    let mut lines = Vec::new();
    for (way, _) in WAYS {
        notes.push(counts_of_rows(way, rows, &[("roles.way", way)]));
        for measure in ["p50", "p99"] {
            let mut points = Vec::new();
            for size in SIZES {
                let values = [("roles.way", way), ("roles.subscribers", &size.to_string())];
                let [_, median, _] = spread(rows, &values, measure)?;
                points.push((f64::from(size), median));
            }
            lines.push(line(format!("{way} {measure}"), points));
        }
    }
    let across = Axis::at(&SIZES.map(f64::from), "subscribers".to_string());
    Ok(Chart { across, ..chart("Latency by number of subscribers", "", "ms", lines, notes) })
}

/// Figure 3: lookup hops by number of nodes.
fn lookups(hops: &[Hops]) -> Chart {
    let mut chord = Vec::new();
    let mut kademlia = Vec::new();
    let mut predicted = Vec::new();
    for measured in hops {
        let nodes = f64::from(measured.nodes);
        let mean = measured.hundredths() as f64 / 100.0;
        if measured.table == "chord" {
            chord.push((nodes, mean));
            predicted.push((nodes, 1.0 + nodes.log2() / 2.0));
        } else if measured.table == "kademlia" {
            kademlia.push((nodes, mean));
        }
    }

    let lines = vec![
        line("Chord".to_string(), chord),
        line("Kademlia".to_string(), kademlia),
        line("1 + ½ log2 n".to_string(), predicted),
    ];
    let note = "Hops up to the key's first replica. Chord with 3 successors; Kademlia with k = 20 and 3 requests at a time.";
    chart("Hops of a lookup", "nodes", "hops, mean", lines, vec![note.to_string()])
}

/// Counts the deliveries in each interval of `step_ms` whose epoch satisfies `is_counted`. Times are in
/// milliseconds after `zero`.
fn heard_over_time(
    run: &Sim<Node>,
    zero: Micros,
    steps: std::ops::Range<i64>,
    step_ms: i64,
    is_counted: &dyn Fn(Epoch) -> bool,
) -> Vec<Point> {
    let mut delivery_steps = Vec::new();
    for timed in run.outputs() {
        if let Output::Heard { by, .. } = timed.output
            && is_counted(by)
        {
            let elapsed_us = timed.at.as_micros() as i64 - zero.0 as i64;
            delivery_steps.push(elapsed_us.div_euclid(step_ms * 1_000));
        }
    }

    // Each interval is drawn as a horizontal segment.
    let mut points = Vec::new();
    for step in steps {
        let count = delivery_steps.iter().filter(|at| **at == step).count() as f64;
        let start_ms = step * step_ms;
        points.push((start_ms as f64, count));
        points.push(((start_ms + step_ms) as f64, count));
    }
    points
}

/// Figure 4: deliveries around a crash of the leading broker.
fn crash(load: &File<Roles>) -> Result<Chart> {
    const AT: Micros = Micros(1_995_000);
    let mut notes = vec![
        "With a history, the new leader recovers the samples of the outage. The network loses no messages."
            .to_string(),
    ];
    let mut lines = Vec::new();
    for (name, contract) in
        [("none", Contract::None), ("history", Contract::History), ("exclusive", Contract::Exclusive)]
    {
        // Each 50 ms interval covers two samples per publisher.
        let roles = Roles { contract, every: Micros(25_000), ..load.roles };
        let run = run(File { roles, faults: dies("b1", AT.into()), network: None, ..load.clone() })?;
        notes.push(counts_of_run(name, &run));
        lines.push(line(name.to_string(), heard_over_time(&run, AT, -6..14, 50, &|_| true)));
    }
    Ok(chart("Broker failover", "ms after the crash", "deliveries per 50 ms", lines, notes))
}

/// Figure 5: the longest gap between deliveries when the owner or the leader crashes, by lease duration.
fn takeover(owners: &[Row], leaders: &[Row]) -> Result<Chart> {
    let mut notes = vec![
        "Median, min and max. Deadline 400 ms; a broker's lease is `election`. A message takes 1 to 10 ms."
            .to_string(),
    ];
    let mut lines = Vec::new();
    for (name, rows, key) in [("owner", owners, "roles.lease"), ("broker", leaders, "roles.election")] {
        let mut points = Vec::new();
        let mut bars = Vec::new();
        let mut bounds = Vec::new();
        for lease in [100.0_f64, 200.0, 400.0, 800.0] {
            let [min, median, max] = spread(rows, &[(key, &format!("{lease}ms"))], "takeover")?;
            points.push((lease, median));
            bars.push((lease, min, max));

            // Compute the upper bound on the gap between deliveries. The gap starts up to one publishing
            // interval before the crash, and then lasts at most the takeover time that the tests of parts C
            // and D allow.
            let every = 20.0;
            let look = 20.0;
            let deadline = 400.0;
            let delay = 10.0;
            let bound = match name {
                "owner" => lease.min(deadline) + every + 2.0 * delay,
                _ => lease + look + 7.0 * delay,
            };
            bounds.push((lease, every + bound));
        }
        notes.push(counts_of_rows(&format!("{name} dies"), rows, &[]));
        lines.extend([
            Line { bars, ..line(format!("{name} dies"), points) },
            line(format!("{name}: bound"), bounds),
        ]);
    }
    Ok(chart("Takeover after a crash", "lease, ms", "longest gap between deliveries, ms", lines, notes))
}

/// Figure 6: the load of each group, before and after a migration.
fn groups(load: &File<Roles>) -> Result<Chart> {
    let four = Roles { publishers: 4, subscribers: 4, topics: 4, ..load.roles };
    let roles = Roles { groups: 2, contract: Contract::History, high: 120, ..four };
    let first = Micros(roles.begins.0 + roles.every.0);
    let run = run(File { roles, faults: Plan::new(), network: None, ..load.clone() })?;
    let lines = [1, 2].map(|group| {
        let per_100_ms = heard_over_time(&run, first, 0..20, 100, &|by| by.group == group);
        let per_second = per_100_ms.into_iter().map(|(at, count)| (at, 10.0 * count)).collect();
        line(format!("group {group}"), per_second)
    });
    let note = "Four topics with 50 samples per second each. A group is added above 120 per second.";
    let notes = vec![note.to_string(), counts_of_run("both groups", &run)];
    Ok(chart("Load of the groups", "ms after the first sample", "deliveries per second", lines.into(), notes))
}

/// Figure 7: messages per delivered sample.
fn messages(rows: &[Row]) -> Chart {
    let directories = ["central", "chord", "kademlia", "coordination"].map(str::to_string);
    let mut lines = Vec::new();
    for (way, _) in WAYS {
        let mut points = Vec::new();
        for (index, directory) in directories.iter().enumerate() {
            let values =
                [("roles.directory", directory.as_str()), ("roles.way", way), ("roles.contract", "history")];
            let messages = total(rows, &values, "messages");
            let delivered = total(rows, &values, "heard").max(1);
            points.push((index as f64, messages as f64 / delivered as f64));
        }
        lines.push(line(way.to_string(), points));
    }

    let note = "Contract history. All messages count, the directory's too; a multicast packet counts once for each receiver.";
    let across = Axis::categorical(&directories, "directory".to_string());
    Chart { across, ..chart("Messages per delivered sample", "", "messages", lines, vec![note.to_string()]) }
}
