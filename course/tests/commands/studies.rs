//! Tests a study's confidence intervals, its file of operations and its figures, with real labs.

use crate::shapes::{course, report};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use tempfile::TempDir;

/// A temporary directory for the files of one test.
pub(crate) struct Files(TempDir);

impl Files {
    pub fn new() -> Self {
        Files(tempfile::tempdir().unwrap())
    }

    pub fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Writes an experiment, and returns its path.
    pub fn experiment(&self, text: &str) -> String {
        fs::write(self.path("e.toml"), text).unwrap();
        self.path("e.toml")
    }

    /// Returns the cells of one column of `runs.csv`, or `None` if there is no such column.
    pub fn column(&self, heading: &str) -> Option<Vec<String>> {
        self.column_of("runs.csv", heading)
    }

    fn column_of(&self, file: &str, heading: &str) -> Option<Vec<String>> {
        let mut reader = csv::Reader::from_path(self.path(file)).unwrap();
        let position = reader.headers().unwrap().iter().position(|cell| cell == heading)?;
        Some(reader.records().map(|row| row.unwrap()[position].to_owned()).collect())
    }

    /// Returns the different cells of one column of `operations.csv`, in the order of their text.
    fn of_operations(&self, heading: &str) -> Vec<String> {
        Vec::from_iter(BTreeSet::from_iter(self.column_of("operations.csv", heading).expect(heading)))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Runs a study that saves `runs.csv` and `operations.csv`, and returns what it has printed to stderr.
    fn study(&self, line: &str) -> String {
        let flags = ["--csv", &self.path("runs.csv"), "--operations", &self.path("operations.csv")];
        course(line, &flags).expect(0, &[]).stderr.clone()
    }

    /// Asserts that `operations.csv` has the requests of exactly the runs in `runs.csv`, with the same cells under `heading`.
    fn assert_same_runs(&self, heading: &str) {
        let labels = |file| -> Vec<(String, String)> {
            let [tags, cells] = ["run tag", heading].map(|heading| self.column_of(file, heading).unwrap());
            tags.into_iter().zip(cells).collect()
        };
        let mut expected = vec![labels("runs.csv"); REQUESTS].concat();
        let mut actual = labels("operations.csv");
        expected.sort();
        actual.sort();
        assert_eq!(actual, expected);
    }
}

/// The number of requests in a run of lab 07.
const REQUESTS: usize = 2;

#[test]
fn confidence_interval_has_the_second_and_ninth_of_ten_runs() {
    let files = Files::new();
    let study = "run 07 --runs 10 --confidence --measure end --sweep roles.acceptors=3 --csv";
    let flags = [&*files.path("runs.csv"), "--plot", &files.path("plot.svg")];

    let report = report(study, &flags);

    let mut ends: Vec<u64> = files.column("end [us]").unwrap().iter().map(|us| us.parse().unwrap()).collect();
    ends.sort_unstable();
    let confidence = json!({"low": ends[1], "high": ends[8]});
    let expected =
        json!({"unit": "us", "median": ends[4], "low": ends[2], "high": ends[7], "confidence": confidence});
    assert_eq!(report["points"][0]["measures"]["end"], expected);
    let plot = files.read("plot.svg");
    assert!(
        plot.contains("Bars: 95% confidence intervals") && plot.contains("End (ms), median of 10 runs"),
        "{plot}"
    );

    let [low, median, high] =
        [1, 4, 8].map(|index| simnet::delay::Micros(simnet::lab::result::timeline::rounded(ends[index])));
    course(study, &flags).expect(0, &["with 95% confidence intervals", &format!("{median} ({low}..{high})")]);
}

#[test]
fn comparison_shows_confidence_intervals() {
    let comparison = report("run 07 --compare sim,local --runs 6 --confidence --measure end", &[]);

    for world in ["sim", "local"] {
        let end = &comparison["measures"][0][world];
        assert!(end["confidence"]["low"].as_u64().unwrap() <= end["low"].as_u64().unwrap(), "{end}");
    }
}

#[test]
fn confidence_needs_six_runs() {
    course("run 07 --confidence --runs 5", &[]).expect_usage_error(&["at least 6 runs", "got 5", "--runs 6"]);
    course("run 07 --confidence", &[]).expect_usage_error(&["got 1"]);
}

#[test]
fn swept_keys_of_operations_are_numbers_in_fixed_units() {
    let files = Files::new();
    let sweeps =
        "--sweep topology.delay=500us,2ms --sweep topology.loss=0%,0.5% --sweep topology.rate=500kbit,1gbit";

    files.study(&format!("run 07 {sweeps} --sweep transport=tcp,datagram --runs 2"));

    assert_eq!(files.of_operations("topology.delay [us]"), ["2000", "500"]);
    assert_eq!(files.of_operations("topology.loss [%]"), ["0", "0.5"]);
    assert_eq!(files.of_operations("topology.rate [bit/s]"), ["1000000000", "500000"]);
    assert_eq!(files.of_operations("transport"), ["datagram", "tcp"]);
    assert_eq!([files.of_operations("world"), files.of_operations("seed")], [vec!["sim"], vec!["7", "8"]]);
    files.assert_same_runs("transport");
    let latencies_us = files.column_of("operations.csv", "latency_us").unwrap();
    for (of_run, median_us) in
        latencies_us.chunks(REQUESTS).zip(files.column("Asked to Answered [us]").unwrap())
    {
        assert!(of_run.contains(&median_us), "{of_run:?} lacks {median_us}");
    }
}

#[test]
fn resumed_study_keeps_its_operations_under_new_headings() {
    let files = Files::new();
    files.study("run 07 --sweep network.delay=1ms,2ms");
    let saved_tags = files.of_operations("run tag");
    // A study that is killed can leave half of a row.
    fs::write(files.path("operations.csv"), files.read("operations.csv") + "r1,sim,8,1").unwrap();

    let printed = files.study("run 07 --sweep network.delay=1ms,1ms..3ms --sweep roles.acceptors=3,5");

    assert!(printed.contains("1 of 4 runs are already") && !printed.contains("repeating"), "{printed}");
    assert_eq!(files.of_operations("run tag")[..2], saved_tags);
    assert_eq!(files.of_operations("network.delay"), ["1ms", "1ms..3ms", "2ms"]);
    files.assert_same_runs("roles.acceptors");
}

#[test]
fn run_whose_operations_are_missing_is_repeated_for_both_files() {
    let files = Files::new();
    let study = format!("run 07 --runs 3 --points {}", files.path("points.lp"));
    files.study(&study);
    let operations = files.read("operations.csv");
    let lines: Vec<&str> = operations.split_inclusive('\n').collect();
    fs::write(files.path("operations.csv"), lines[..lines.len() - REQUESTS].concat()).unwrap();

    let printed = files.study(&study);

    assert!(
        printed.contains("repeating 1 of the saved runs") && printed.contains("lacks their operations"),
        "{printed}"
    );
    files.assert_same_runs("seed");
    let points = files.read("points.lp");
    assert_eq!(points.lines().count(), 3 * REQUESTS);
    assert!(files.of_operations("run tag").iter().all(|tag| points.contains(tag)), "{points}");
}

#[test]
fn operations_cannot_replace_the_runs() {
    let path = Files::new().path("runs.csv");

    course("run 07 --runs 2", &["--csv", &path, "--operations", &path])
        .expect_usage_error(&["--operations and another flag"]);
}

#[test]
fn unused_pin_is_accepted_unless_a_node_lacks_one() {
    let part = "run 12 --experiment 12-pubsub/experiments/project.toml --sweep roles.way=direct";

    course(part, &[]).expect(0, &["1 of 1"]);
    course(part, &["--sweep", "roles.subscribers=2,3"]).expect_usage_error(&["got `b*`", "or also pin sub3"]);
}

#[test]
fn study_counts_the_runs_without_a_failover() {
    // At 1 ms, no contender leads yet.
    let study = "run 06 --experiment 06-coordination/experiments/election.toml --runs 2";

    let output = course(study, &["--sweep", "topology.cuts[0].at=1ms,2500ms"]);

    output.expect(0, &["2 of 4 runs have no `failover`"]);
}

#[test]
fn cut_of_rafts_leader_equals_its_isolation() {
    let files = Files::new();
    let cluster = "roles = { requests = 150, every = '10ms' }\ntopology.delay = '2ms'\n";
    let times = |more: &str| {
        report("run 10 --experiment", &[&files.experiment(&format!("{cluster}{more}"))])["times"].take()
    };
    let isolated = times(
        "faults = [{ fault = 'isolate', node = 'leader', at = '1s', late = 'in_order', duration = '1s' }]",
    );
    // The member mN is on the host hN.
    let host = isolated["leaders"][0]["node"].as_str().unwrap().replace('m', "h");

    let cut = times(&format!("topology.cuts = [{{ link = '{host}-s1', at = '1s', duration = '1s' }}]"));

    assert_eq!(cut["latencies"]["failover"]["count"], 1);
    assert_eq!(cut["latencies"]["failover"], isolated["latencies"]["failover"]);
}

#[test]
fn refusals_name_the_key_that_works() {
    let files = Files::new();
    let aimed_cut =
        files.experiment("roles.contenders = 3\ntopology.cuts = [{ link = 'leader-s1', at = '1s' }]");
    course("run 06 --experiment", &[&aimed_cut])
        .expect_usage_error(&["fault = \"isolate\" and node = \"leader\""]);

    let without_election = files.experiment("faults = [{ fault = 'crash', node = 'leader', at = '1s' }]");
    course("run 06 --experiment", &[&without_election]).expect_usage_error(&["does not report a leader"]);

    let transports = "run 07 --sweep transport=tcp,datagram";
    course(transports, &["--sweep", "network.loss=0%,10%"])
        .expect_usage_error(&["--topo single", "topology.loss"]);
    let advised = report(transports, &["--topo", "single", "--sweep", "topology.loss=0%,10%"]);
    assert_eq!(advised["points"].as_array().map(Vec::len), Some(4));
    assert_eq!(advised["held"], Value::Bool(true));
}

/// Returns the length of the longest horizontal line in a figure, which is its x-axis.
fn plot_width(svg: &roxmltree::Document) -> i32 {
    let lines = svg.descendants().filter(|node| node.has_tag_name("line"));
    let x = |line: roxmltree::Node, name: &str| line.attribute(name).unwrap().parse::<i32>().unwrap();
    lines.map(|line| x(line, "x2") - x(line, "x1")).max().unwrap()
}

#[test]
fn long_legend_and_title_leave_the_plot_its_size() {
    let files = Files::new();
    let long = "word ".repeat(40);
    let plot = |legend: &str| {
        let experiment = files.experiment(&format!("title = '{legend}'\nmeasure.legend.3 = '{legend}'"));
        let sweeps = "--sweep roles.proposers=1,2 --sweep roles.acceptors=3,5";
        course(&format!("run 07 {sweeps} --experiment {experiment} --plot"), &[&files.path("plot.svg")])
            .expect(0, &[]);
        files.read("plot.svg")
    };

    let [with_short, with_long] = [plot("word"), plot(&long)];

    let [with_short, with_long] =
        [&with_short, &with_long].map(|svg| roxmltree::Document::parse(svg).unwrap());
    assert_eq!(plot_width(&with_long), plot_width(&with_short));
    let texts = with_long.descendants().filter(|node| node.is_text()).filter_map(|node| node.text());
    let words_per_line: Vec<usize> = texts.map(|text| text.matches("word").count()).collect();
    assert_eq!(words_per_line.iter().sum::<usize>(), 2 * 40);
    assert!(words_per_line.iter().all(|words| *words < 20), "{words_per_line:?}");
}

#[test]
fn series_on_a_categorical_axis_have_their_own_shapes_also_in_the_legend() {
    let files = Files::new();
    let sweeps = "--topo single --topo linear --x topology --sweep roles.acceptors=1,2,3,4,5,6";

    course(&format!("run 07 {sweeps} --plot"), &[&files.path("plot.svg")]).expect(0, &[]);

    let svg = files.read("plot.svg");
    let svg = roxmltree::Document::parse(&svg).unwrap();
    let mut shapes = Vec::new();
    for points in svg
        .descendants()
        .filter(|node| node.has_tag_name("polygon"))
        .filter_map(|node| node.attribute("points"))
    {
        let numbers: Vec<i32> = points.split([' ', ',']).filter_map(|number| number.parse().ok()).collect();
        shapes.push(Vec::from_iter(numbers.chunks(2).map(|xy| (xy[0] - numbers[0], xy[1] - numbers[1]))));
    }
    // Each series has a marker for each of the 2 topologies, and one in the legend. The first has circles.
    let circles = svg.descendants().filter(|node| node.has_tag_name("circle")).count();
    assert_eq!((circles, shapes.len(), BTreeSet::from_iter(&shapes).len()), (3, 5 * 3, 5));
    assert!(
        svg.descendants().all(|node| node.attribute("stroke-width") != Some("2")),
        "the legend has a line"
    );
}
