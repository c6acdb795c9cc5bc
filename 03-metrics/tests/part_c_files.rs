//! Part C: crash-safe files, percentiles and queries.

mod labeled;

use labeled::expect_labeled;
use metrics::file::whole_lines;
use metrics::line::Precision;
use metrics::percentile::nearest_rank;
use metrics::query::{Groups, Query, Sample, downsample, figures};
use metrics::reader::{Bad, Reading, read, read_from, read_lines};
use metrics::{FileSink, Percentiles, Point, Sink, SinkError};
use simnet::rule::{expect, expect_ok, expect_that};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(20);

fn temp_dir() -> TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

fn point(number: u64) -> Point {
    Point::new("delivery")
        .tag("topic", "a b")
        .field("seq", number)
        .at(i64::try_from(number).unwrap_or(i64::MAX))
}

fn points_of(path: &Path) -> (Vec<Point>, Reading) {
    let mut points = Vec::new();
    let reading = read(path, Precision::Nanoseconds, |point| points.push(point));
    (points, expect_ok("the file can be read", "points", reading))
}

fn write(sink: &mut FileSink, numbers: std::ops::RangeInclusive<u64>) {
    let points: Vec<Point> = numbers.map(point).collect();
    let taken = expect_ok("the file sink accepts points", "Ok", sink.write(&points));
    expect("every valid point is counted as taken", points.len() as u64, taken.taken);
}

/// Every batch is written to the file immediately, one point per line, and can be read back.
#[test]
fn part_c_points_written_to_a_file_are_read_back() {
    let dir = temp_dir();
    let path = dir.path().join("run.lp");
    let mut sink = expect_ok("the file can be created", "a file", FileSink::create(&path));
    write(&mut sink, 1..=3);
    write(&mut sink, 4..=5);
    let (points, reading) = points_of(&path);
    expect(
        "every batch can be read back before the sink is closed",
        (1..=5).map(point).collect::<Vec<_>>(),
        points,
    );
    expect("the file has only valid points", Reading { points: 5, ..Reading::default() }, reading);
    let text = fs::read_to_string(&path).unwrap_or_default();
    expect("each point is written as one line", Some(r"delivery,topic=a\ b seq=1u 1"), text.lines().next());
    let delivered = expect_ok("the file sink closes", "Ok", sink.close(TIMEOUT));
    expect_labeled(
        "all points count as written",
        "written, spooled",
        (5, 0),
        (delivered.written, delivered.spooled),
    );

    check_that_a_batch_is_written_as_it_is();
}

/// An empty batch is followed by one whose points are out of order, repeated, or without a timestamp.
fn check_that_a_batch_is_written_as_it_is() {
    let dir = temp_dir();
    let path = dir.path().join("run.lp");
    let mut sink = expect_ok("the file can be created", "a file", FileSink::create(&path));
    let untimed = Point::new("m").field("f", 1.0);
    let points = [untimed.clone().at(2), untimed.clone().at(1), untimed.clone().at(1), untimed];

    expect_ok("the file sink accepts an empty batch", "Ok", sink.write(&[]));
    expect_ok("the file sink accepts points", "Ok", sink.write(&points));

    let text = fs::read_to_string(&path).unwrap_or_default();
    expect(
        "the file has exactly one line per point, in the given order",
        "m f=1 2\nm f=1 1\nm f=1 1\nm f=1\n",
        text.as_str(),
    );
}

/// A point that cannot be encoded is counted, and the rest of its batch is written.
#[test]
fn part_c_file_sink_skips_and_counts_an_unencodable_point() {
    let dir = temp_dir();
    let path = dir.path().join("run.lp");
    let mut sink = expect_ok("the file can be created", "a file", FileSink::create(&path));
    let points = [point(1), Point::new("m").field("f", f64::NAN), Point::new("m"), point(2)];
    let taken = expect_ok("an unencodable point does not fail the batch", "Ok", sink.write(&points));
    expect_labeled(
        "unencodable points are counted as refused",
        "taken, refused",
        (2, 2),
        (taken.taken, taken.refused),
    );
    expect("the other points of the batch are written", vec![point(1), point(2)], points_of(&path).0);

    let before = fs::read_to_string(&path).unwrap_or_default();
    let invalid = [point(3).tag("_reserved", "a"), point(4).field("text", "a\nb"), point(5).at(i64::MAX)];
    let taken = expect_ok("a batch without a valid point is not an error", "Ok", sink.write(&invalid));
    expect_labeled(
        "a point is refused for any error, and leaves nothing in the file",
        "taken, refused, file",
        (0, 3, before),
        (taken.taken, taken.refused, fs::read_to_string(&path).unwrap_or_default()),
    );
}

/// Bytes after the last newline are not part of any complete line.
#[test]
fn part_c_complete_lines_end_at_the_last_newline() {
    let rule = "complete lines end after the last newline";
    for (bytes, whole) in [
        ("", None),
        ("m f=1", None),
        ("m f=1\n", Some(6)),
        ("m f=1\nm f=12", Some(6)),
        ("\n", Some(1)),
        ("a\nb\nc", Some(4)),
        ("a\n\n", Some(3)),
        ("a\r\nb\r", Some(3)),
        ("ü\nü", Some(3)),
    ] {
        expect(format!("{rule}; input {bytes:?}"), whole, whole_lines(bytes.as_bytes()));
    }

    let cut_characters = b"\xbc\nm\xc3";
    expect(
        format!("{rule}, even if the bytes are not UTF-8; input {cut_characters:?}"),
        Some(2),
        whole_lines(cut_characters),
    );
}

/// A torn last line is reported and skipped even if it parses, but a line that lacks only its newline is read.
#[test]
fn part_c_torn_last_line_is_reported_and_skipped() {
    let dir = temp_dir();
    let path = dir.path().join("run.lp");
    // The torn last line would parse as a point with a much earlier timestamp.
    fs::write(&path, "delivery seq=1u 1556813561098000000\ndelivery seq=2u 15568135610")
        .expect("the file should be writable");
    let (points, reading) = points_of(&path);
    expect(
        "a torn last line is not read as a point",
        vec![Point::new("delivery").field("seq", 1_u64).at(1_556_813_561_098_000_000)],
        points,
    );
    let torn = reading.torn.map(|torn| (torn.line, torn.text));
    expect(
        "a torn line is reported with its line number and text",
        Some((2, "delivery seq=2u 15568135610".to_string())),
        torn,
    );
    expect_labeled(
        "a torn line is not counted as malformed",
        "points, bad",
        (1, 0),
        (reading.points, reading.bad),
    );
    // A last line that lacks only its newline, as editors often leave it, is complete.
    let read = |text: &str| {
        let mut points = 0;
        let reading = read_from(text.as_bytes(), Precision::Seconds, |_| points += 1);
        let reading = expect_ok("a missing final newline is not an error", "points", reading);
        (points, reading.torn.is_some())
    };
    for (text, expected) in [
        ("m f=1 1790000000\nm f=2 1790000060", (2, false)),
        ("m f=1 1790000000", (1, false)),
        ("m f=1\nm f=2", (2, false)),
        ("m f=1 999\nm f=2 1000", (2, false)),
        ("m f=1 1790000000\nm f=2 179000006", (1, true)),
        ("m f=1 1790000000\nm f=2", (1, true)),
        ("m f=1 1790000000\nm f=", (1, true)),
        ("m f=1 1790000000\nm f=2 179\n", (2, false)),
        ("m f=1 1790000000\nm f=2 179\nm f=3 180", (3, false)),
        ("m f=1 1790000000\n# a comment\nm f=2 179", (1, true)),
        ("m f=1 1790000000\nnonsense\nm f=2 179", (1, true)),
        ("m f=1 1790000000\nm f=2\nm f=3", (3, false)),
        ("m f=1 179\nm f=2 1790000000\nm f=3 179", (2, true)),
        ("m f=1 1790000060\nm f=2 1790000000", (2, false)),
        ("m f=1 1790000000\n# a comment", (1, false)),
        ("m f=", (0, true)),
    ] {
        let rule =
            format!("a last line is torn if it is invalid or its timestamp lost digits; input {text:?}");
        expect_labeled(rule, "points, torn", expected, read(text));
    }

    // The torn line comes after more malformed lines than are kept as examples.
    let text = format!("# a comment\n{}m f=", "nonsense\n".repeat(6));
    let reading = read_from(text.as_bytes(), Precision::Seconds, |_| {});
    let reading = expect_ok("a torn line does not fail the read", "Ok", reading);
    expect_labeled(
        format!("a torn line is always reported, and is not counted as malformed; input {text:?}"),
        "number of the torn line, bad",
        (Some(8), 6),
        (reading.torn.map(|torn| torn.line), reading.bad),
    );
}

/// Appending after a crash first removes the torn line, even one of 200,000 bytes.
#[test]
fn part_c_append_after_a_crash_removes_the_torn_line() {
    let dir = temp_dir();
    for torn in ["", "delivery seq=9", &"x".repeat(200_000)] {
        let path = dir.path().join("run.lp");
        let mut sink = expect_ok("the file can be created", "a file", FileSink::create(&path));
        write(&mut sink, 1..=2);
        drop(sink);
        let whole = fs::read_to_string(&path).expect("reading should succeed");
        fs::write(&path, format!("{whole}{torn}")).expect("the file should be writable");
        let mut sink = expect_ok(
            "a file with a torn line can be opened for appending",
            "a file",
            FileSink::append(&path),
        );
        expect("`cut` is the length of the removed torn line", torn.len() as u64, sink.cut());
        write(&mut sink, 3..=3);
        let (points, reading) = points_of(&path);
        expect_labeled(
            "after recovery, the file has only complete lines",
            "points, bad, torn",
            ((1..=3).map(point).collect::<Vec<_>>(), 0, None),
            (points, reading.bad, reading.torn),
        );
    }
}

/// A file that another sink has locked is refused, and errors suggest a fix.
#[test]
fn part_c_file_locked_by_another_sink_is_refused() {
    let dir = temp_dir();
    let path = dir.path().join("run.lp");
    let first = expect_ok("the file can be created", "a file", FileSink::create(&path));
    let second = FileSink::append(&path);
    let in_use = matches!(second, Err(SinkError::InUse(_)));
    expect_that("a locked file cannot be opened by a second sink", "Err(InUse(..))", in_use, &second);
    drop(first);
    expect_ok("the lock is released when the sink is dropped", "a file", FileSink::append(&path));
    let missing = FileSink::create(dir.path().join("no").join("run.lp")).err().map(|error| error.to_string());
    let is_helpful = missing.clone().is_some_and(|is_helpful| {
        is_helpful.contains("run.lp") && is_helpful.contains("the directory exists")
    });
    expect_that(
        "an error names the file and suggests a fix",
        "the file name, and advice about the directory",
        is_helpful,
        missing,
    );
}

/// Malformed lines, including invalid UTF-8, are counted and reported by number, and the other lines are read.
#[test]
fn part_c_malformed_lines_are_skipped_counted_and_reported() {
    let text = b"# a comment\n\nm f=1 1\nm f=x 2\nm f=\xff 3\r\nm f=2 4\r\nnonsense\n";
    let mut points = Vec::new();
    let reading = read_from(&text[..], Precision::Seconds, |point| points.push(point));
    let reading = expect_ok("a malformed line does not fail the read", "Ok", reading);
    let times: Vec<_> = points.iter().map(|point| point.time_ns()).collect();
    expect(
        "the valid lines are read, with timestamps in the given precision",
        vec![Some(1_000_000_000), Some(4_000_000_000)],
        times,
    );
    let lines: Vec<u64> = reading.first_bad.iter().map(|bad| bad.line).collect();
    expect("malformed lines are reported by line number", vec![4, 5, 7], lines);
    let why = metrics::line::parse("m f=x 2").err().map(|error| error.to_string()).unwrap_or_default();
    expect(
        "a malformed line is reported with its text and the parser's error",
        Some(&Bad { line: 4, text: "m f=x 2".into(), why }),
        reading.first_bad.first(),
    );
    expect_labeled(
        "every line is counted",
        "points, comments, bad, torn",
        (2, 2, 3, false),
        (reading.points, reading.comments, reading.bad, reading.torn.is_some()),
    );
    let many = "bad\n".repeat(1000);
    let reading = expect_ok(
        "a malformed line does not fail the read",
        "Ok",
        read_from(many.as_bytes(), Precision::Seconds, |_| {}),
    );
    expect_labeled(
        "all malformed lines are counted, but only a few are kept",
        "bad, fewer than 100 kept",
        (1000, true),
        (reading.bad, reading.first_bad.len() < 100),
    );
    let kept: Vec<u64> = reading.first_bad.iter().map(|bad| bad.line).collect();
    expect("the first MAX_EXAMPLES malformed lines are kept; line numbers", vec![1, 2, 3, 4, 5], kept);

    let mut lines = Vec::new();
    let reading = read_lines(&text[..], Precision::Seconds, |line, _| {
        lines.push(String::from_utf8_lossy(line).trim_end().to_string());
    });
    expect_ok("a malformed line does not fail the read", "Ok", reading);
    expect(
        "each point comes with the bytes of its line",
        ["m f=1 1", "m f=2 4"].map(String::from).to_vec(),
        lines,
    );

    let text = format!("{}m f=1 2\nm f=1 2\nm f=1 1\nm f=1\n# no newline", "bad\n".repeat(6));
    let mut times = Vec::new();
    let reading = read_from(text.as_bytes(), Precision::Nanoseconds, |point| times.push(point.time_ns()));
    let reading = expect_ok("a malformed line does not fail the read", "Ok", reading);
    expect_labeled(
        format!("every point is passed on, whatever its timestamp and the lines before it; input {text:?}"),
        "timestamps, points, comments",
        (vec![Some(2), Some(2), Some(1), None], 4, 1),
        (times, reading.points, reading.comments),
    );
}

/// Lines of 3 MiB are skipped, and the lines around them are read.
#[test]
fn part_c_overlong_lines_are_skipped_with_bounded_memory() {
    let long = "x".repeat(3 << 20);
    let text = format!("m f=1 1\n{long}\nm f=2 2\n{long}");
    let mut times = Vec::new();
    let reading = read_from(text.as_bytes(), Precision::Nanoseconds, |point| times.extend(point.time_ns()));
    let reading = expect_ok("an overlong line does not fail the read", "Ok", reading);
    expect("the lines around an overlong line are read", vec![1, 2], times);
    expect("both overlong lines are counted", 2, reading.bad + u64::from(reading.torn.is_some()));
    expect("an overlong last line is malformed, not torn; malformed lines", 2, reading.bad);
    let longest = reading.first_bad.iter().map(|bad| bad.text.len()).max().unwrap_or_default();
    expect_that(
        "only the start of an overlong line is kept",
        "fewer than 1000 bytes",
        longest < 1000,
        longest,
    );
}

/// Computes a percentile directly from its definition: the smallest value such that at least `hundredths` /
/// 10,000 of the values are less than or equal to it.
fn by_definition(values: &[f64], hundredths: usize) -> f64 {
    let no_greater = |value: f64| values.iter().filter(|other| **other <= value).count();
    let enough =
        values.iter().copied().filter(|value| no_greater(*value) * 10_000 >= hundredths * values.len());
    enough.fold(f64::MAX, f64::min)
}

/// For 11 sample sizes from 1 to 250, the percentiles match their definition.
#[test]
fn part_c_percentiles_match_the_nearest_rank_definition() {
    for count in [1, 2, 3, 4, 9, 10, 11, 99, 100, 101, 250] {
        let mut values: Vec<f64> =
            (0..count).map(|number| f64::from(number * number * 7919 % 1009 - 300)).collect();
        let wanted = [5000, 9000, 9500, 9900].map(|hundredths| by_definition(&values, hundredths));
        let of = Percentiles::of(&mut values).unwrap_or_default();
        expect(
            format!("p50, p90, p95 and p99 of {count} values are by nearest rank"),
            wanted,
            [of.p50, of.p90, of.p95, of.p99],
        );
        let lowest = values.iter().copied().fold(f64::MAX, f64::min);
        let highest = values.iter().copied().fold(f64::MIN, f64::max);
        expect_labeled(
            "the statistics include the extremes and the count",
            "min, max, count",
            (lowest, highest, u64::try_from(count).unwrap_or(0)),
            (of.min, of.max, of.count),
        );
        expect(
            "the mean is the sum divided by the count",
            values.iter().sum::<f64>() / f64::from(count),
            of.mean,
        );
        expect_that("the values are sorted in place", "ascending values", values.is_sorted(), &values);
    }
    expect("an empty slice has no percentiles", None, Percentiles::of(&mut []));

    let mut values = [-0.25, -0.75, -0.25, -0.5, -0.25];
    let rule = format!("values may be negative, fractional and repeated; values {values:?}");
    let expected = Percentiles {
        count: 5,
        min: -0.75,
        mean: -0.4,
        p50: -0.25,
        p90: -0.25,
        p95: -0.25,
        p99: -0.25,
        max: -0.25,
    };
    expect(rule, Some(expected), Percentiles::of(&mut values));

    let of = Percentiles::of(&mut [0.0, 6.0, 0.0]).unwrap_or_default();
    expect_labeled(
        "0 counts like any other value; values [0, 6, 0]",
        "count, min, mean, p50",
        (3, 0.0, 2.0, 0.0),
        (of.count, of.min, of.mean, of.p50),
    );
}

/// Ranks are exact at their boundaries, for any count up to `usize::MAX`.
#[test]
fn part_c_nearest_rank_is_exact_for_any_number_of_values() {
    let rule = "the index is ceil(count × hundredths / 10,000) − 1, within 0..count";
    for (count, hundredths, rank) in [
        (0, 5000, None),
        (0, 0, None),
        (0, 10_000, None),
        (20_000, 1, Some(1)),
        (20_000, 9999, Some(19_997)),
        (20_000, 10_001, Some(19_999)),
        (usize::MAX, 10_000, Some(usize::MAX - 1)),
        (1, 0, Some(0)),
        (1, 10_000, Some(0)),
        (10, 0, Some(0)),
        (10, 1000, Some(0)),
        (10, 1001, Some(1)),
        (100, 700, Some(6)),
        (100, 9900, Some(98)),
        (1000, 9990, Some(998)),
        (1000, 9991, Some(999)),
        (10, 10_000, Some(9)),
        (10, u32::MAX, Some(9)),
        (usize::MAX, 5000, Some(usize::MAX / 2)),
        (usize::MAX - 2, 5000, Some(usize::MAX / 2 - 1)),
    ] {
        expect(
            format!("{rule}; count {count}, hundredths {hundredths}"),
            rank,
            nearest_rank(count, hundredths),
        );
    }
}

fn delivery(topic: &str, host: &str, time_ns: i64, latency: i64) -> Point {
    Point::new("delivery").tag("topic", topic).tag("host", host).field("latency_ns", latency).at(time_ns)
}

fn groups(query: &Query, points: &[Point]) -> Groups {
    let mut groups = Groups::default();
    for point in points {
        query.add(point, &mut groups);
    }
    groups
}

fn counts(query: &Query, points: &[Point]) -> Vec<(String, usize)> {
    groups(query, points).samples.iter().map(|(tags, samples)| (tags.join("/"), samples.len())).collect()
}

fn query() -> Query {
    Query { field: "latency_ns".into(), by: vec!["topic".into()], ..Query::default() }
}

/// A time range includes its start and excludes its end.
#[test]
fn part_c_time_range_includes_its_start_and_excludes_its_end() {
    let points: Vec<Point> = (0..10)
        .map(|time| delivery("a", "x", time, 1))
        .chain([Point::new("delivery").field("latency_ns", 1.0)])
        .collect();
    let within = |from_ns, until_ns| {
        counts(&Query { from_ns, until_ns, ..query() }, &points).iter().map(|(_, count)| count).sum::<usize>()
    };
    expect("the range 3..7 selects the 4 timestamps 3, 4, 5 and 6", 4, within(Some(3), Some(7)));
    expect("the range 3.. selects the 7 timestamps 3 to 9", 7, within(Some(3), None));
    expect("the range ..7 selects the 7 timestamps 0 to 6", 7, within(None, Some(7)));
    expect("the range 5..5 selects nothing", 0, within(Some(5), Some(5)));

    let untimed = Point::new("delivery").field("latency_ns", 1.0);
    for (from_ns, until_ns, is_taken) in [(None, None, true), (Some(-3), None, false), (None, Some(7), false)]
    {
        let rule = format!(
            "a point without a timestamp matches only an unbounded range; from {from_ns:?} until {until_ns:?}"
        );
        expect(rule, is_taken, Query { from_ns, until_ns, ..query() }.takes(&untimed));
    }

    for (from_ns, until_ns, time_ns, is_taken) in [
        (None, None, i64::MIN, true),
        (None, None, i64::MAX, true),
        (None, Some(0), -1, true),
        (None, Some(0), 0, false),
        (Some(0), None, -1, false),
        (Some(0), None, i64::MAX, true),
        (Some(7), Some(3), 5, false),
    ] {
        let rule = format!(
            "only `None` leaves an end of the range open; whether {time_ns} is from {from_ns:?} until {until_ns:?}"
        );
        expect(rule, is_taken, Query { from_ns, until_ns, ..query() }.takes(&delivery("a", "x", time_ns, 1)));
    }
}

/// A point is selected only if it matches the measurement and every tag of the filter.
#[test]
fn part_c_filter_matches_measurement_tags_and_time_range() {
    let points = [
        delivery("a", "x", 1, 1),
        delivery("a", "y", 2, 1),
        delivery("b", "x", 3, 1),
        Point::new("other").tag("topic", "a").field("latency_ns", 1.0).at(4),
    ];
    let with = |filter: &[(&str, &str)]| {
        let filter = filter.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
        counts(&Query { filter, measurement: Some("delivery".into()), ..query() }, &points)
    };
    let count = |topic: &str, count| (topic.to_string(), count);
    expect(
        "an empty filter selects all points of the measurement; (topic, count)",
        vec![count("a", 2), count("b", 1)],
        with(&[]),
    );
    expect(
        "the filter host=x selects points with that tag; (topic, count)",
        vec![count("a", 1), count("b", 1)],
        with(&[("host", "x")]),
    );
    expect(
        "a point must match every tag of the filter; (topic, count)",
        vec![count("a", 1)],
        with(&[("host", "y"), ("topic", "a")]),
    );
    expect("the filter host=z matches no point", Vec::<(String, usize)>::new(), with(&[("host", "z")]));
    expect(
        "every condition of a filter counts, so host=x and host=y together match no point",
        Vec::<(String, usize)>::new(),
        with(&[("host", "x"), ("host", "y")]),
    );
    let any = counts(&query(), &points);
    expect(
        "a query without a measurement selects all measurements; (topic, count)",
        vec![count("a", 3), count("b", 1)],
        any,
    );

    // Only the last point has no `host` tag.
    for (host, expected) in [("", [false, false, false, true]), ("y", [false, true, false, false])] {
        let query = Query { filter: vec![("host".into(), host.into())], ..query() };
        let rule =
            format!("a missing tag counts as an empty value; whether each point matches host={host:?}");
        expect(rule, expected, points.each_ref().map(|point| query.takes(point)));
    }

    check_that_every_condition_counts();
}

/// A query has all kinds of conditions, and each point but the first fails some of them.
fn check_that_every_condition_counts() {
    let filter = vec![("topic".into(), "a".into()), ("host".into(), "x".into())];
    let unbounded = Query { measurement: Some("m".into()), filter, ..query() };
    let bounded = Query { from_ns: Some(3), until_ns: Some(7), ..unbounded.clone() };

    for (measurement, topic, host, is_taken) in [
        ("m", "a", "x", true),
        ("m2", "a", "x", false),
        ("M", "a", "x", false),
        ("m", "ab", "x", false),
        ("m", "A", "x", false),
        ("m", "a", "y", false),
        ("m", "a", "", false),
        ("m", "x", "a", false),
    ] {
        let untimed =
            Point::new(measurement).tag("topic", topic).tag("host", host).tag("zone", "z").field("f", 1.0);
        expect_labeled(
            format!(
                "a point must have exactly the measurement m and the tags topic=a and host=x; {untimed:?}"
            ),
            "selected without a timestamp or a range, at 5 by the range 3..7, at 9 by the range 3..7",
            (is_taken, is_taken, false),
            (
                unbounded.takes(&untimed),
                bounded.takes(&untimed.clone().at(5)),
                bounded.takes(&untimed.clone().at(9)),
            ),
        );
    }
}

/// Points are grouped by zero, one or two tags, and a missing tag counts as an empty value.
#[test]
fn part_c_points_are_grouped_by_their_tags() {
    let no_tag = Point::new("delivery").field("latency_ns", 5_u64).at(9);
    let points = [delivery("b", "x", 1, 1), delivery("a", "x", 2, 2), delivery("a", "y", 3, 3), no_tag];
    let by = |tags: &[&str]| {
        counts(&Query { by: tags.iter().map(ToString::to_string).collect(), ..query() }, &points)
    };
    let count = |group: &str, count| (group.to_string(), count);
    expect(
        "a missing tag is grouped under the empty value; (topic, count)",
        vec![count("", 1), count("a", 2), count("b", 1)],
        by(&["topic"]),
    );
    expect(
        "a group's key follows the order of `by`; (host/topic, count)",
        vec![count("/", 1), count("x/a", 1), count("x/b", 1), count("y/a", 1)],
        by(&["host", "topic"]),
    );
    expect("an empty `by` gives one group; (key, count)", vec![count("", 4)], by(&[]));
    expect(
        "a group's key follows the order of `by`; (topic/host, count)",
        vec![count("/", 1), count("a/x", 1), count("a/y", 1), count("b/x", 1)],
        by(&["topic", "host"]),
    );

    // The points of two groups alternate. One is repeated, and one lacks the first of the two tags.
    let points = [
        delivery("a", "x", 5, 0),
        delivery("", "x", 0, -3),
        delivery("a", "x", 5, 0),
        delivery("a", "x", -1, 0).field("latency_ns", 0.5).field("bytes", 64_u64),
    ];
    let sample = |time_ns, value| Sample { time_ns, value };
    let expected = BTreeMap::from([
        (vec![String::new(), "x".to_string()], vec![sample(0, -3.0)]),
        (vec!["a".to_string(), "x".to_string()], vec![sample(5, 0.0), sample(5, 0.0), sample(-1, 0.5)]),
    ]);
    let got = groups(&Query { by: vec!["topic".into(), "host".into()], ..query() }, &points);
    expect("each sample is appended to its group, whatever its value and timestamp", expected, got.samples);
}

/// Points without a numeric field or a timestamp are counted, but give no sample.
#[test]
fn part_c_points_without_number_or_timestamp_give_no_sample() {
    let text = Point::new("delivery").field("latency_ns", "fast").at(1);
    let points = [
        delivery("a", "x", 1, 7),
        text,
        Point::new("delivery").field("other", 1.0).at(1),
        Point::new("delivery").field("latency_ns", 1.0),
    ];
    let groups = groups(&Query { by: vec![], ..query() }, &points);
    let samples: Vec<Sample> = groups.samples.into_values().flatten().collect();
    expect(
        "a point without a numeric field or a timestamp gives no sample",
        vec![Sample { time_ns: 1, value: 7.0 }],
        samples,
    );
    expect("such points are counted in `without`", 3, groups.without);

    let mut groups = Groups::default();
    query().add(&delivery("a", "x", 1, 0).field("latency_ns", true), &mut groups);
    query().add(&delivery("b", "x", 1, 0).field("latency_ns", "7"), &mut groups);
    query().add(&Point::new("delivery").field("other", 1.0), &mut groups);
    expect(
        "a boolean, a string, and a point without value and timestamp each count once, and create no group",
        Groups { without: 3, ..Groups::default() },
        groups,
    );
}

fn samples(times: &[i64]) -> Vec<Sample> {
    times
        .iter()
        .zip(1..)
        .map(|(time_ns, value)| Sample { time_ns: *time_ns, value: f64::from(value) })
        .collect()
}

/// The rate counts intervals, is absent for a time span of 0, and does not overflow.
#[test]
fn part_c_rate_is_intervals_divided_by_the_time_span() {
    let second = 1_000_000_000;
    let rate = |times: &[i64]| figures(&samples(times)).and_then(|figures| figures.rate);
    expect(
        "5 samples over 2 s have 4 intervals, so the rate is 2 per second",
        Some(2.0),
        rate(&[0, 2 * second, second, second / 2, second * 3 / 2]),
    );
    expect("the rate is also correct for negative timestamps", Some(1.0), rate(&[-second, 0, second]));
    expect("a single sample has no rate", None, rate(&[second]));
    expect("samples with the same timestamp have no rate", None, rate(&[second, second]));
    let got = figures(&samples(&[30, 10, 20]));
    let is_right = got.is_some_and(|of| (of.first_ns, of.last_ns, of.values.count) == (10, 30, 3));
    expect_that(
        "first and last are the earliest and latest timestamp",
        "count 3, first_ns 10, last_ns 30",
        is_right,
        got,
    );
    expect("an empty slice has no statistics", None, figures(&[]));
    let far = rate(&[i64::MIN, i64::MAX]);
    expect_that(
        "a span from i64::MIN to i64::MAX does not overflow",
        "a positive rate",
        far.is_some_and(|rate| rate > 0.0),
        far,
    );

    let today_ns = 1_790_000_000 * second;
    expect("2 samples that are 0.25 s apart have a rate of 4", Some(4.0), rate(&[0, second / 4]));
    expect(
        "3 samples over 4 s have a rate of 0.5, even if 2 share a timestamp",
        Some(0.5),
        rate(&[0, 0, 4 * second]),
    );
    expect(
        "2 samples that are 1 ns apart have a rate of 10^9; rounded rate",
        Some(1e9),
        rate(&[today_ns, today_ns + 1]).map(f64::round),
    );

    let unordered =
        [(-20, 6.0), (-10, 0.0), (-30, 6.0), (-20, -4.0)].map(|(time_ns, value)| Sample { time_ns, value });
    let got = expect_ok("samples have statistics", "Some", figures(&unordered).ok_or("None"));
    expect_labeled(
        format!("the statistics cover every sample; samples {unordered:?}"),
        "first_ns, last_ns, values",
        (-30, -10, Percentiles::of(&mut [6.0, 0.0, 6.0, -4.0])),
        (got.first_ns, got.last_ns, Some(got.values)),
    );
}

/// Windows start at multiples of their length, also before 1970, and every sample is in exactly one.
#[test]
fn part_c_time_windows_start_at_multiples_of_their_length() {
    let windows = |times: &[i64], every| -> Vec<(i64, u64, f64)> {
        downsample(&samples(times), every)
            .into_iter()
            .map(|(begin, of)| (begin, of.values.count, of.values.max))
            .collect()
    };
    expect(
        "each sample is in the window that contains its timestamp; (start, count, max)",
        vec![(0, 2, 2.0), (10, 1, 3.0), (30, 2, 5.0)],
        windows(&[0, 9, 10, 39, 30], 10),
    );
    expect(
        "negative timestamps round down to their window; (start, count, max)",
        vec![(-10, 2, 2.0), (0, 1, 3.0)],
        windows(&[-1, -10, 0], 10),
    );
    expect("an empty slice has no windows", Vec::<(i64, u64, f64)>::new(), windows(&[], 10));
    let all: u64 = windows(&[3, 1, 4, 1, 5, 9, 2, 6], 3).iter().map(|(_, count, _)| count).sum();
    expect("the counts of all windows add up to the number of samples", 8, all);
    expect(
        "a window starts at a multiple of its length, not at the earliest sample; (start, count, max)",
        vec![(10, 2, 3.0), (20, 1, 2.0)],
        windows(&[13, 21, 19], 10),
    );
    expect(
        "a start below i64::MIN saturates; (start, count, max)",
        vec![(i64::MIN, 1, 1.0)],
        windows(&[i64::MIN + 1], 10),
    );
    expect(
        "the last window may extend beyond i64::MAX; (start, count, max)",
        vec![(i64::MAX / 10 * 10, 2, 2.0)],
        windows(&[i64::MAX - 1, i64::MAX], 10),
    );

    // The last nanosecond of a minute is followed by two samples of the next minute.
    let minute_ns = 60_000_000_000;
    let start_ns = 29_833_333 * minute_ns;
    let samples = samples(&[start_ns - 1, start_ns + 5, start_ns + 9]);
    expect(
        "a window has the statistics of its samples, with their own timestamps; (start, statistics)",
        vec![(start_ns - minute_ns, figures(&samples[..1])), (start_ns, figures(&samples[1..]))],
        downsample(&samples, minute_ns).into_iter().map(|(start, of)| (start, Some(of))).collect(),
    );
}
