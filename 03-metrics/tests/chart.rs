//! Tests of the SVG charts: gaps, outliers and legend labels. Ungraded, because the chart code is provided.

mod labeled;

use labeled::expect_labeled;
use metrics::chart::{ChartError, Measure, cdf, time_series};
use metrics::query::{Groups, Sample};
use simnet::rule::{expect, expect_that};

const MS: i64 = 1_000_000;

/// Adds a group of `(timestamp, value)` samples, both in milliseconds.
fn group(groups: &mut Groups, topic: &str, samples: impl IntoIterator<Item = (i64, i64)>) {
    let sample = |(at, value): (i64, i64)| Sample { time_ns: at * MS, value: (value * MS) as f64 };
    groups.samples.insert(vec![topic.to_string()], samples.into_iter().map(sample).collect());
}

fn latency() -> Measure {
    Measure::of("delivery", "latency_ns")
}

/// Returns the pixel coordinates of each polyline of the first group, excluding its legend entry.
fn strokes(svg: &str) -> Vec<Vec<(i32, i32)>> {
    let drawn = svg.split("<polyline ").skip(1).filter(|line| line.contains("stroke=\"#0072B2\""));
    let coordinates = drawn.map(|line| {
        let coordinates =
            line.split("points=\"").nth(1).and_then(|rest| rest.split('"').next()).unwrap_or_default();
        let coordinate = |coordinate: &str| {
            let (x, y) = coordinate.split_once(',').expect("x,y");
            (x.parse().expect("a number"), y.parse().expect("a number"))
        };
        coordinates.split_whitespace().map(coordinate).collect()
    });
    let mut strokes: Vec<Vec<(i32, i32)>> = coordinates.collect();
    strokes.pop();
    strokes
}

/// Returns the number of dots of the first group, which has at least one, excluding that of its legend entry.
fn dots(svg: &str) -> usize {
    svg.matches("<circle").count() - 1
}

#[test]
fn single_sample_is_drawn_as_a_dot() {
    let mut groups = Groups::default();
    group(&mut groups, "a", [(5, 3)]);
    let svg = time_series(&groups, &latency()).expect("a chart");
    expect("a single sample is drawn as one dot", 1, dots(&svg));
    expect("a single sample has no line in the time series", 0, strokes(&svg).len());
    let svg = cdf(&groups, &latency()).expect("a chart");
    expect("the CDF of a single sample is one line from 0% to 100%", 1, strokes(&svg).len());
    expect(
        "a chart needs at least one sample",
        Err(ChartError::Nothing),
        cdf(&Groups::default(), &latency()),
    );
}

#[test]
fn windows_without_samples_leave_a_gap() {
    let mut groups = Groups::default();
    group(&mut groups, "a", (0..100).chain(500..600).chain([900]).map(|at| (at, 1)));
    let svg = time_series(&groups, &latency()).expect("a chart");
    expect_labeled("gaps split the series", "lines, dots", (2, 1), (strokes(&svg).len(), dots(&svg)));
    expect_that("the title states the window length", "p99 per 20 ms", svg.contains("p99 per 20 ms"), &svg);
}

#[test]
fn cdf_has_one_step_per_sample() {
    let mut groups = Groups::default();
    group(&mut groups, "a", [(0, -5), (1, 7), (2, 7)]);
    let svg = cdf(&groups, &latency()).expect("a chart");
    let line = strokes(&svg).concat();
    let mut heights: Vec<i32> = line.iter().map(|coordinate| coordinate.1).collect();
    heights.dedup();
    expect("the CDF of three samples has four levels", 4, heights.len());
    let mut groups = Groups::default();
    group(&mut groups, "a", [(0, 1), (1, 2), (2, 900)]);
    let svg = cdf(&groups, &latency()).expect("a chart");
    expect_that("an outlier makes the axis logarithmic", "a log scale", svg.contains("(log scale)"), &svg);
}

#[test]
fn outlier_does_not_flatten_other_values() {
    let heights = |svg: &str| {
        let mut heights: Vec<i32> = strokes(svg).concat().iter().map(|coordinate| coordinate.1).collect();
        heights.sort_unstable();
        heights
    };
    let mut groups = Groups::default();
    group(&mut groups, "a", (0..100).map(|at| (at, if at == 50 { 20_000 } else { 1 + at / 50 })));
    let svg = time_series(&groups, &latency()).expect("a chart");
    let heights = heights(&svg);
    let highest = heights[0];
    let lowest = heights[heights.len() - 1];
    let others = heights.into_iter().filter(|height| *height > highest).min().unwrap_or(lowest);
    expect_that(
        "1 ms and 2 ms stay distinguishable next to 20 s",
        "at least 20 pixels between them",
        lowest - others >= 20,
        lowest - others,
    );

    let mut groups = Groups::default();
    group(&mut groups, "a", (0..100).map(|at| (at, [-1, 0, 20_000].get(at as usize).copied().unwrap_or(at))));
    let svg = cdf(&groups, &latency()).expect("a chart");
    let steps = strokes(&svg).concat();
    let widths =
        steps.iter().filter(|(_, height)| (100..300).contains(height)).map(|(coordinate, _)| *coordinate);
    let left = widths.clone().min().unwrap_or(0);
    let right = widths.max().unwrap_or(0);
    expect_that(
        "values stay spread out even if some are 0 or negative",
        "an x range of at least 50 pixels",
        right - left >= 50,
        (left, right),
    );
}

#[test]
fn chart_labels_missing_tags_and_the_error_bound() {
    let mut groups = Groups::default();
    group(&mut groups, "", [(0, 1)]);
    group(&mut groups, "a", [(0, 1)]);
    for (error, label) in [(Some(21_000.0), "error ≤ 0.021"), (Some(0.0), "same clock")] {
        let measure = Measure { error, ..latency() };
        for svg in [cdf(&groups, &measure), time_series(&groups, &measure)] {
            let svg = svg.expect("a chart");
            expect_that("the legend marks a missing tag", "(none)", svg.contains("(none)"), &svg);
            expect_that("the axis label states the clock error", label, svg.contains(label), &svg);
        }
    }
}

#[test]
fn legend_labels_are_short_and_distinct() {
    let mut groups = Groups::default();
    let long = "x".repeat(300);
    for topic in
        [format!("{long}a"), format!("{long}b"), format!("y{long}1y"), format!("y{long}2y"), "気".repeat(50)]
    {
        group(&mut groups, &topic, [(0, 1), (1, 2)]);
    }
    let svg = cdf(&groups, &latency()).expect("a chart");
    let names: Vec<&str> = svg.lines().map(str::trim).filter(|line| line.contains('…')).collect();
    expect("every long label is abbreviated", 5, names.len());
    let distinct: std::collections::BTreeSet<&&str> = names.iter().collect();
    expect("abbreviated labels are distinct", 5, distinct.len());
    let short = names.iter().all(|name| name.chars().count() <= 28);
    expect_that("abbreviated labels are short", "at most 24 characters and a number", short, &names);
}

#[test]
fn legend_omits_the_tags_that_all_groups_share() {
    let legend = |keys: &[[&str; 3]]| {
        let mut groups = Groups::default();
        for key in keys {
            groups.samples.insert(key.map(String::from).to_vec(), vec![Sample { time_ns: 0, value: 1.0 }]);
        }
        [cdf(&groups, &latency()), time_series(&groups, &latency())].map(|svg| {
            let svg = svg.expect("a chart");
            let labels = svg.lines().map(str::trim).filter(|line| line.contains("sub"));
            labels.collect::<Vec<_>>().join(" | ")
        })
    };
    for (keys, expected) in [
        (&[["local", "sub1", "a"], ["local", "sub2", "a"]][..], "sub1 | sub2"),
        (
            &[["local", "sub1", "a"], ["local", "sub1", "b"], ["local", "sub2", "a"]],
            "sub1, a | sub1, b | sub2, a",
        ),
        (&[["local", "sub1", "a"]], "local, sub1, a"),
    ] {
        expect("the legend has the tags that differ", [expected; 2].map(String::from), legend(keys));
    }
}
