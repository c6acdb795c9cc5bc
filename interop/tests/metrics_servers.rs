//! Tests lab 03 against third-party software: VictoriaMetrics and InfluxDB 1 (Debian packages), InfluxDB 2 (a
//! container), and percentiles computed by Python.
//!
//! Each server listens on a free loopback port, stores its data in a temporary directory, and stops when its
//! test ends.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(clippy::disallowed_types, reason = "the test waits for external processes in real time")]
#![allow(clippy::float_arithmetic, reason = "the tests compare measurements")]
#![allow(missing_docs, reason = "test crates have no public API")]

use metrics::influx::address::Target;
use metrics::influx::ask;
use metrics::influx::check::check;
use metrics::influx::sink::{InfluxOptions, InfluxSink};
use metrics::influx::token::Token;
use metrics::line::Precision;
use metrics::query::{Figures, Groups, Query, Sample, figures};
use metrics::reader::read;
use metrics::{Delivered, Point, Sink};
use serde_json::Value;
use simnet::ChildGuard;
use simnet::test_kit::{Program, TIMEOUT, cargo_build, reserve_ports, wait_for};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The number of messages in an end-to-end run.
const MESSAGES: usize = 100_000;

/// A VictoriaMetrics server that can be restarted on the same port and data. It is killed on drop.
struct Victoria {
    child: Option<ChildGuard>,
    port: u16,
    data: PathBuf,
}

impl Victoria {
    fn start(data: &Path) -> Self {
        let mut server = Victoria { child: None, port: reserve_ports(1), data: data.to_path_buf() };
        server.restart();
        server
    }

    fn restart(&mut self) {
        let mut command = Command::new("victoria-metrics");
        command.arg(format!("-storageDataPath={}", self.data.display()));
        command.arg(format!("-httpListenAddr=127.0.0.1:{}", self.port));
        command.args(["-retentionPeriod=12", "-search.latencyOffset=0s", "-loggerLevel=ERROR"]);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command
            .spawn()
            .map(ChildGuard::new)
            .expect("victoria-metrics is installed (sudo apt-get install victoria-metrics)");
        self.child = Some(child);
        wait_for("victoria-metrics responds", || get(self.port, "/health").ok());
    }

    /// Kills the server with `SIGKILL`, so that it cannot flush its buffers.
    fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            child.stop();
        }
    }

    fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Exports the series that match `name`. Polls until they have `points` points or the timeout expires,
    /// because flushed points become searchable with a delay.
    fn export(&self, name: &str, points: usize) -> BTreeMap<BTreeMap<String, String>, Vec<(i64, f64)>> {
        let begun = Instant::now();
        loop {
            let all = self.export_now(name);
            if all.values().map(Vec::len).sum::<usize>() >= points || begun.elapsed() >= TIMEOUT {
                return all;
            }
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Flushes the server and exports the series that match `name`. Maps each label set to its samples (time
    /// in milliseconds, value).
    fn export_now(&self, name: &str) -> BTreeMap<BTreeMap<String, String>, Vec<(i64, f64)>> {
        get(self.port, "/internal/force_flush").expect("flush the server");
        let query: String =
            format!("{{__name__=~\"{name}\"}}").bytes().map(|byte| format!("%{byte:02x}")).collect();
        let text = get(self.port, &format!("/api/v1/export?match[]={query}")).expect("export the series");
        let mut all: BTreeMap<_, Vec<(i64, f64)>> = BTreeMap::new();
        for line in text.lines() {
            let series: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
            let tags = series["metric"].as_object().expect("tags").iter();
            let tags =
                tags.map(|(key, value)| (key.clone(), value.as_str().expect("text").to_string())).collect();
            let times = series["timestamps"].as_array().expect("times").iter().filter_map(Value::as_i64);
            let values = series["values"].as_array().expect("values").iter().filter_map(Value::as_f64);
            all.entry(tags).or_default().extend(times.zip(values));
        }
        all
    }
}

/// Sends a GET request and returns the response body. A status other than 2xx is an error.
fn get(port: u16, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n")?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    let (head, body) = text.split_once("\r\n\r\n").ok_or(std::io::ErrorKind::UnexpectedEof)?;
    let good = head.split(' ').nth(1).is_some_and(|status| status.starts_with('2'));
    if good { Ok(body.to_string()) } else { Err(std::io::Error::other(text)) }
}

fn target(url: &str) -> Target {
    let address = url.parse().expect("an address");
    Target { address, org: "o".into(), bucket: "b".into(), token: Token::new("s3cr3t").expect("a token") }
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970");
    i64::try_from(since.as_millis()).expect("the timestamp fits in an i64")
}

/// Returns points with every numeric field type, whose tags contain every character that needs escaping.
fn points(first_ms: i64) -> Vec<Point> {
    let hostile = [
        "a b",
        "a,b",
        "a=b",
        r"C:\temp",
        r"ends with \",
        r"\\two",
        r"\,",
        "ü🚀",
        "\"quoted\"",
        "'",
        "#",
        "=",
        ",",
        " ",
        "{a}",
        "%20",
        "\t",
    ];
    let mut points = Vec::new();
    for (at, text) in (0..).zip(hostile) {
        let time_ns = (first_ms - at) * 1_000_000;
        let tagged =
            || Point::new("my measurement").tag("plain", "x").tag(format!("k{text}"), text).at(time_ns);
        points.push(tagged().field("i", -at).field("u", at.unsigned_abs() + 1).field("f", 0.1 + at as f64));
        points.push(tagged().tag("more", text).field("big", 1_234_567_890_123_i64));
    }
    points
}

/// Returns the series that VictoriaMetrics should store for `points`: one per field, with millisecond
/// timestamps.
fn series(points: &[Point]) -> BTreeMap<BTreeMap<String, String>, Vec<(i64, f64)>> {
    let mut all: BTreeMap<_, Vec<(i64, f64)>> = BTreeMap::new();
    for point in points {
        for (key, value) in point.fields() {
            let mut tags: BTreeMap<String, String> = point.tags().iter().cloned().collect();
            tags.insert("__name__".into(), format!("{}_{key}", point.measurement()));
            let time_ms = point.time_ns().expect("a time").div_euclid(1_000_000);
            all.entry(tags).or_default().push((time_ms, value.number().expect("a number")));
        }
    }
    all
}

/// Sorts each series by time and then by value, so that points with equal timestamps compare in any order.
fn sorted<K: Ord>(mut all: BTreeMap<K, Vec<(i64, f64)>>) -> BTreeMap<K, Vec<(i64, f64)>> {
    for samples in all.values_mut() {
        samples.sort_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
    }
    all
}

#[test]
#[ignore = "needs victoria-metrics; run: cargo test -p peers --test metrics_servers -- --include-ignored"]
fn victoria_metrics_stores_points_with_escaped_tags_unchanged() {
    for gzip in [false, true] {
        let dir = tempfile::tempdir().expect("create a directory");
        let server = Victoria::start(&dir.path().join("data"));
        let mut options = InfluxOptions::new(dir.path().join("spool"));
        // This server is never killed, so the `InfluxSink` need not keep acknowledged points for resending.
        options.bounds.settle_us = 0;
        options.gzip = gzip;
        let mut sink = InfluxSink::start(target(&server.url()), options).expect("a sink");
        let all = points(now_ms());
        sink.write(&all).expect("the sink accepts the points");
        let delivered = sink.close(TIMEOUT).expect("wait for completion");

        // The sink rejects a point whose backslashes InfluxDB would misread, whichever server it writes to.
        let (misread, points): (Vec<Point>, Vec<Point>) = all.into_iter().partition(has_misread_backslash);
        assert_eq!(delivered.written, points.len() as u64, "{delivered:?}");
        assert_eq!(delivered.rejected, misread.len() as u64, "{delivered:?}");
        assert_eq!(delivered.spooled, 0, "{delivered:?}");
        assert!(delivered.reason.expect("a reason").contains("misread a backslash"));
        let mut got = server.export("my measurement.*", series(&points).values().map(Vec::len).sum());
        // VictoriaMetrics stores the bucket as an extra tag, `db`.
        let without_bucket = |(mut tags, samples): (BTreeMap<String, String>, _)| {
            tags.remove("db");
            (tags, samples)
        };
        got = got.into_iter().map(without_bucket).collect();
        let expected = sorted(series(&points));
        let got = sorted(got);
        for (tags, samples) in &expected {
            assert_eq!(got.get(tags), Some(samples), "{tags:?}; the server has {:#?}", got.keys());
        }
        assert_eq!(got.len(), expected.len());
        println!("gzip {gzip}: {} series of {} points came back equal", expected.len(), points.len());
    }
}

#[test]
#[ignore = "needs victoria-metrics; run: cargo test -p peers --test metrics_servers -- --include-ignored"]
fn check_reports_how_victoria_metrics_handles_malformed_lines() {
    let dir = tempfile::tempdir().expect("create a directory");
    let server = Victoria::start(&dir.path().join("data"));
    let findings = check(&target(&server.url()), TIMEOUT);
    println!("{findings:#?}");
    let lines = findings
        .iter()
        .find(|finding| finding.what == "lines")
        .expect("the check reports on malformed lines");
    // Before version 1.105, VictoriaMetrics responds with 204 and drops the line.
    let is_old = lines.says.contains("204") && lines.says.contains("read back");
    assert!(is_old || lines.says.contains("refused, as it should be"), "{lines:?}");
    assert!(findings.iter().all(|finding| !finding.wrong), "{findings:?}");
    assert!(server.export_now("metrics_check.*").is_empty(), "the check must not store any point");
}

/// An InfluxDB 1 server, which is used because its parser rejects malformed lines. It is killed on drop.
struct Influx {
    _child: ChildGuard,
    port: u16,
}

impl Influx {
    fn start(dir: &Path) -> Self {
        let port = reserve_ports(1);
        let other = reserve_ports(1);
        let at = dir.display();
        let settings = format!(
            "reporting-disabled = true\nbind-address = \"127.0.0.1:{}\"\n[meta]\ndir = \"{at}/meta\"\n[data]\ndir = \"{at}/data\"\nwal-dir = \"{at}/wal\"\n[http]\nbind-address = \"127.0.0.1:{}\"\n[monitor]\nstore-enabled = false\n",
            other, port
        );
        let path = dir.join("influxdb.conf");
        std::fs::write(&path, settings).expect("a file can be written");
        // `.ci/deep` only unpacks the package, so that no system service is installed.
        let unpacked = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/influxdb/usr/bin/influxd");
        let mut command = Command::new(if unpacked.exists() { unpacked } else { "influxd".into() });
        command.arg("-config").arg(path).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command
            .spawn()
            .map(ChildGuard::new)
            .expect("InfluxDB 1 is installed (sudo apt-get install influxdb)");
        wait_for("influxd responds", || get(port, "/ping").ok());
        Influx { _child: child, port }
    }

    /// Sends a POST request, and returns the status code and the whole response.
    fn post(&self, path: &str, body: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).expect("connect to the server");
        stream.set_read_timeout(Some(TIMEOUT)).expect("set the read timeout");
        write!(stream, "POST {path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len())
            .expect("write to the peer");
        let mut text = String::new();
        stream.read_to_string(&mut text).expect("read the response");
        (text.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status"), text)
    }
}

#[test]
#[ignore = "needs influxd of version 1; run: cargo test -p peers --test metrics_servers -- --include-ignored"]
fn influxdb_accepts_our_lines_and_rejects_the_same_malformed_ones() {
    let dir = tempfile::tempdir().expect("create a directory");
    let server = Influx::start(dir.path());
    assert_eq!(server.post("/query?q=CREATE%20DATABASE%20d", "").0, 200);
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../03-metrics/tests/golden/deliveries.lp");
    let mut all = points(now_ms());
    // Before version 3, InfluxDB does not parse backslashes in tags as the specification describes.
    all.retain(|point| !has_misread_backslash(point));
    let reading =
        read(golden, Precision::Nanoseconds, |point| all.push(point)).expect("the file can be read");
    for point in &all {
        // InfluxDB 1 does not support unsigned integers.
        let bare = point
            .tags()
            .iter()
            .fold(Point::new(point.measurement()), |bare, (key, value)| bare.tag(key, value));
        let known = point.fields().iter().fold(bare, |bare, (key, value)| match value {
            metrics::Value::Unsigned(value) => {
                bare.field(key, i64::try_from(*value).expect("the value fits in an i64"))
            }
            value => bare.field(key, value.clone()),
        });
        let line = metrics::line::write(&known.at(point.time_ns().expect("a time")))
            .expect("the point is encodable");
        let (status, response) = server.post("/write?db=d&precision=ns", &line);
        assert_eq!(status, 204, "{line}: {response}");
    }
    let (_, response) = server.post("/query?db=d&q=SELECT%20count(latency_ns)%20FROM%20delivery", "");
    assert!(
        response.contains(&format!(",{}]]", reading.points)),
        "points of the golden file are missing: {response}"
    );
    for line in ["m", "m f=", "m f=x", "m,t= f=1", "m f=1 x", "m f=1i2", "m,t f=1", "m f=\"a", "m time=1"] {
        assert!(
            !matches!(metrics::line::parse(line), Ok(Some(point)) if metrics::line::write(&point).is_ok()),
            "{line}"
        );
        let (status, response) = server.post("/write?db=d&precision=ns", line);
        assert_eq!(status, 400, "{line}: {response}");
    }
    println!("{} lines accepted, 9 rejected", all.len());
}

/// Returns whether a tag value of `point` has backslashes that InfluxDB before version 3 parses incorrectly.
fn has_misread_backslash(point: &Point) -> bool {
    point.tags().iter().any(|(_, text)| text.ends_with('\\') || text.contains(r"\\") || text.contains(r"\,"))
}

/// Returns a command for the `metrics` binary, which is built on first use.
fn metrics() -> Command {
    Command::new(cargo_build(&["-p", "lab-metrics", "--bin", "metrics"]))
}

fn start(arguments: &[&str]) -> Program {
    Program::start(metrics().args(arguments))
}

/// Runs `metrics publish` and `metrics subscribe`, which writes to a file and to `server`, and returns the
/// file's path. `meanwhile` is called with the server, the file and the subscriber once the subscriber has
/// joined.
fn measure(
    dir: &Path,
    server: &mut Victoria,
    every: &str,
    meanwhile: impl FnOnce(&mut Victoria, &Path, &Program),
) -> PathBuf {
    let file = dir.join("run.lp");
    let spool = dir.join("spool");
    let text = |path: &Path| path.display().to_string();
    let messages = MESSAGES.to_string();
    let mut publisher =
        start(&["publish", "--port", "0", "--clock-port", "0", "--messages", &messages, "--every", every]);
    let first = publisher.stdout.wait_for("publishing on");
    let at: Vec<&str> = first.split([' ', ',']).filter(|word| word.starts_with("tcp://")).collect();
    let url = server.url();
    let mut subscriber = start(&[
        "subscribe",
        "-p",
        at[0],
        "-c",
        at[1],
        "--file",
        &text(&file),
        "--url",
        &url,
        "--spool",
        &text(&spool),
        "--capacity",
        "200000",
    ]);
    subscriber.stdout.wait_for("joined");
    meanwhile(server, &file, &subscriber);
    subscriber.expect_exit(0);
    publisher.expect_exit(0);
    assert_eq!(
        std::fs::metadata(&spool).expect("the spool file exists").len(),
        0,
        "the spool should be empty"
    );
    file
}

fn file_points(file: &Path) -> Vec<Point> {
    let mut points = Vec::new();
    let reading =
        read(file, Precision::Nanoseconds, |point| points.push(point)).expect("the file can be read");
    assert_eq!((reading.bad, reading.torn), (0, None));
    points
}

fn by_topic(samples: impl IntoIterator<Item = (String, Sample)>) -> BTreeMap<String, Figures> {
    let mut groups: BTreeMap<String, Vec<Sample>> = BTreeMap::new();
    for (topic, sample) in samples {
        groups.entry(topic).or_default().push(sample);
    }
    groups
        .into_iter()
        .map(|(topic, samples)| (topic, figures(&samples).expect("a group has samples")))
        .collect()
}

#[test]
#[ignore = "needs victoria-metrics; run: cargo test -p peers --test metrics_servers -- --include-ignored"]
fn file_and_server_reports_agree_on_100000_points() {
    let dir = tempfile::tempdir().expect("create a directory");
    let mut server = Victoria::start(&dir.path().join("data"));
    let file = measure(dir.path(), &mut server, "0us", |_, _, _| {});
    let points = file_points(&file);
    assert_eq!(points.len(), MESSAGES);
    let mut got = server.export("delivery_.*", 4 * MESSAGES);
    got = got
        .into_iter()
        .map(|(mut tags, samples)| {
            tags.remove("db");
            (tags, samples)
        })
        .collect();
    let expected = sorted(series(&points));
    let got = sorted(got);
    assert_eq!(got.keys().collect::<Vec<_>>(), expected.keys().collect::<Vec<_>>());
    for (tags, samples) in &expected {
        assert!(
            got[tags] == *samples,
            "{tags:?}: {} points in the file, {} at the server",
            samples.len(),
            got[tags].len()
        );
    }
    // The server stores milliseconds, so truncate the file's timestamps to compare the rates.
    let sample = |time_ms: i64, value| Sample { time_ns: time_ms * 1_000_000, value };
    let file_stats = by_topic(points.iter().map(|point| {
        let value = point.field_value("latency_ns").and_then(metrics::Value::number).expect("a latency");
        let time_ms = point.time_ns().expect("a time").div_euclid(1_000_000);
        (point.tag_value("topic").expect("a topic").to_string(), sample(time_ms, value))
    }));
    let latencies = got.iter().filter(|(tags, _)| tags["__name__"] == "delivery_latency_ns");
    let server_stats = by_topic(latencies.flat_map(|(tags, samples)| {
        samples.iter().map(|(time_ms, value)| (tags["topic"].clone(), sample(*time_ms, *value)))
    }));
    println!("{file_stats:#?}");
    assert_eq!(file_stats, server_stats, "the file's and the server's statistics differ");
    // `metrics report` must print the same statistics for both sources.
    for of in [vec![file.display().to_string()], vec!["--url".to_string(), server.url()]] {
        let report = metrics().args(["report", "--json"]).args(&of).output().expect("run `metrics report`");
        let report: Value = serde_json::from_slice(&report.stdout).expect("the report is JSON");
        let groups = report["groups"].as_array().expect("groups");
        assert_eq!(groups.len(), 2, "{of:?}");
        for group in groups {
            let of = &server_stats[group["tags"]["topic"].as_str().expect("a topic")].values;
            assert_eq!(group["figures"]["count"].as_u64(), Some(of.count));
            for (name, value) in [
                ("p50", of.p50),
                ("p90", of.p90),
                ("p95", of.p95),
                ("p99", of.p99),
                ("max", of.max),
                ("mean", of.mean),
            ] {
                assert_eq!(group["figures"][name].as_f64(), Some(value), "{name}");
            }
        }
    }
}

#[test]
#[ignore = "needs victoria-metrics; run: cargo test -p peers --test metrics_servers -- --include-ignored"]
fn no_point_is_lost_when_the_server_is_killed_repeatedly() {
    let dir = tempfile::tempdir().expect("create a directory");
    let mut server = Victoria::start(&dir.path().join("data"));
    // The server is killed without a flush, so it loses the points that it has acknowledged but not
    // persisted.
    let killed = |server: &mut Victoria, when: &str| {
        server.kill();
        println!("  killed {when}");
        server.restart();
    };
    let file = measure(dir.path(), &mut server, "60us", |server, file, subscriber| {
        for percent in [20, 50, 80] {
            let received =
                || std::fs::read(file).expect("read the file").iter().filter(|byte| **byte == b'\n').count();
            let what = format!("{percent}% of the messages have arrived");
            wait_for(&what, || (received() >= MESSAGES * percent / 100).then_some(()));
            killed(server, &format!("after {percent}% of the messages"));
        }
        subscriber.stdout.wait_for("run.lp: 100000 points written");
        killed(server, "while the subscriber waits for the last points to settle");
    });
    let points = file_points(&file);
    assert_eq!(points.len(), MESSAGES);
    // The server may hold duplicates of resent points, so count distinct sequence numbers.
    let begun = Instant::now();
    let found = |all: &BTreeMap<_, Vec<(i64, f64)>>| {
        all.values().flatten().map(|(_, number)| *number as u64).collect::<BTreeSet<u64>>()
    };
    let mut all = server.export("delivery_seq", MESSAGES);
    while found(&all).len() < MESSAGES && begun.elapsed() < TIMEOUT {
        thread::sleep(Duration::from_millis(50));
        all = server.export_now("delivery_seq");
    }
    let numbers: Vec<u64> = all.into_values().flatten().map(|(_, number)| number as u64).collect();
    let distinct: BTreeSet<u64> = numbers.iter().copied().collect();
    println!("{} at the server, {} more than once", distinct.len(), numbers.len() - distinct.len());
    let missing: Vec<u64> =
        (1..=MESSAGES as u64).filter(|number| !distinct.contains(number)).take(10).collect();
    assert!(missing.is_empty(), "missing points: {missing:?} …");
    assert_eq!(distinct.len(), MESSAGES);
}

/// Computes nearest-rank percentiles and the mean exactly, with Python's big integers and fractions.
const PYTHON: &str = r#"
import sys, json, fractions
groups = {}
for line in open(sys.argv[1]):
    tags, fields, time = line.rsplit("\n")[0].split(" ")
    topic = dict(tag.split("=") for tag in tags.split(",")[1:])["topic"]
    value = dict(field.split("=") for field in fields.split(","))["latency_ns"]
    groups.setdefault(topic, []).append(int(value.rstrip("i")))
def rank(values, percent):
    n = -(-len(values) * percent // 100)
    return values[max(n, 1) - 1]
out = {}
for topic, values in groups.items():
    values.sort()
    out[topic] = {"p%d" % p: rank(values, p) for p in (50, 90, 95, 99)}
    out[topic].update(count=len(values), min=values[0], max=values[-1], mean=float(fractions.Fraction(sum(values), len(values))))
print(json.dumps(out))
"#;

#[test]
#[ignore = "needs Python 3; run: cargo test -p peers --test metrics_servers -- --include-ignored"]
fn percentiles_match_an_independent_python_computation() {
    let dir = tempfile::tempdir().expect("create a directory");
    let file = dir.path().join("run.lp");
    let mut state = 7_u64;
    let mut text = String::new();
    for number in 0..100_003_i64 {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let topic = ["a", "b", "c"][(state >> 60) as usize % 3];
        let latency = (state >> 40) as i64 - 4_000_000;
        text +=
            &format!("delivery,topic={topic} latency_ns={latency}i {}\n", 1_700_000_000_000_000_000 + number);
    }
    std::fs::write(&file, text).expect("a file can be written");
    let python =
        Command::new("python3").args(["-c", PYTHON]).arg(&file).output().expect("Python 3 is installed");
    let python: Value =
        serde_json::from_slice(&python.stdout).unwrap_or_else(|error| panic!("{error}: {python:?}"));
    let mut groups = Groups::default();
    let query = Query { field: "latency_ns".into(), by: vec!["topic".into()], ..Query::default() };
    read(&file, Precision::Nanoseconds, |point| query.add(&point, &mut groups))
        .expect("the file can be read");
    assert_eq!(groups.samples.len(), 3);
    for (topic, samples) in &groups.samples {
        let of = figures(samples).expect("a group has samples").values;
        let theirs = &python[topic.concat()];
        assert_eq!(theirs["count"].as_u64(), Some(of.count));
        for (name, value) in [
            ("min", of.min),
            ("p50", of.p50),
            ("p90", of.p90),
            ("p95", of.p95),
            ("p99", of.p99),
            ("max", of.max),
            ("mean", of.mean),
        ] {
            assert_eq!(theirs[name].as_f64(), Some(value), "{name} of {topic:?}");
        }
        println!("{}: equal: {theirs}", topic.concat());
    }
}

/// The ID of a Docker container, which is removed on drop.
struct Container(String);

impl Drop for Container {
    fn drop(&mut self) {
        let _ = Command::new("docker").args(["rm", "-f", &self.0]).output();
    }
}

fn docker(arguments: &[&str]) -> String {
    let output = Command::new("docker").args(arguments).output().expect("docker is installed");
    assert!(output.status.success(), "docker {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_string()
}

#[test]
#[ignore = "needs Docker and the image influxdb:2, which requires access to a registry; run: cargo test -p peers --test metrics_servers container_ -- --ignored"]
fn container_influxdb_2_stores_points_and_answers_flux_queries() {
    let setup = |key: &str, value: &str| format!("DOCKER_INFLUXDB_INIT_{key}={value}");
    let environment = [
        setup("MODE", "setup"),
        setup("USERNAME", "me"),
        setup("PASSWORD", "a-long-password"),
        setup("ORG", "o"),
        setup("BUCKET", "b"),
        setup("ADMIN_TOKEN", "s3cr3t"),
    ];
    let mut arguments = vec!["run", "-d", "-p", "127.0.0.1::8086"];
    for pair in environment.iter() {
        arguments.extend(["-e", pair]);
    }
    arguments.push("influxdb:2");
    let container = Container(docker(&arguments));
    let addresses = docker(&["port", &container.0, "8086/tcp"]);
    let url = format!("http://{}", addresses.lines().next().expect("a published address"));
    let begun = Instant::now();
    loop {
        let findings = check(&target(&url), Duration::from_secs(2));
        if findings.iter().any(|finding| finding.what == "lines") {
            assert!(findings.iter().all(|finding| !finding.wrong), "{findings:?}");
            break;
        }
        assert!(begun.elapsed() < TIMEOUT, "{findings:?}");
        thread::sleep(Duration::from_millis(500));
    }
    let mut wrong = target(&url);
    wrong.token = Token::new("another").expect("a token");
    assert!(check(&wrong, TIMEOUT).iter().any(|finding| finding.what == "token" && finding.wrong));
    wrong = target(&url);
    wrong.bucket = "none".into();
    assert!(check(&wrong, TIMEOUT).iter().any(|finding| finding.what == "bucket" && finding.wrong));
    let dir = tempfile::tempdir().expect("create a directory");
    let mut sink =
        InfluxSink::start(target(&url), InfluxOptions::new(dir.path().join("spool"))).expect("a sink");
    let points: Vec<Point> =
        points(now_ms()).into_iter().filter(|point| !has_misread_backslash(point)).collect();
    sink.write(&points).expect("the sink accepts the points");
    let written = points.len() as u64;
    assert_eq!(
        sink.close(TIMEOUT).expect("wait for completion"),
        Delivered { written, ..Delivered::default() }
    );
    for field in ["i", "u", "f", "big"] {
        let query =
            Query { measurement: Some("my measurement".into()), field: field.into(), ..Query::default() };
        let mut got: Vec<String> = ask::points(&target(&url), &query, TIMEOUT)
            .expect("an answer")
            .iter()
            .map(ToString::to_string)
            .collect();
        let expected = points.iter().filter_map(|point| {
            let value = point.field_value(field)?.clone();
            let bare = point
                .tags()
                .iter()
                .fold(Point::new(point.measurement()), |bare, (key, value)| bare.tag(key, value));
            Some(bare.field(field, value).at(point.time_ns()?).to_string())
        });
        let mut expected: Vec<String> = expected.collect();
        got.sort();
        expected.sort();
        assert_eq!(got, expected);
    }
}
