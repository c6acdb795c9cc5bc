//! End-to-end tests that run the `metrics` program as child processes. Ungraded.

#![allow(clippy::disallowed_methods, reason = "the tests run mock servers on threads")]

mod scripted;

use metrics::clock::service::Clock;
use metrics::sample::Sample;
use scripted::{ACCEPT, ClosedPort, Reply, Server};
use serde_json::Value;
use simnet::local::zmtp::handshake;
use simnet::test_kit::{TIMEOUT, fail_after_crash, wait_for};
use std::collections::BTreeSet;
use std::io::Write;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;
use zmq::joiner::publisher::Publisher;
use zmq::test_process::TestProcess;

/// Starts `metrics` in `dir`, with only those `INFLUX_*` variables that `environment` sets.
fn start_in(dir: &Path, args: &[&str], environment: &[(&str, &str)]) -> TestProcess {
    let mut command = Command::new(env!("CARGO_BIN_EXE_metrics"));
    for name in
        ["INFLUX_HOST", "INFLUX_ORG", "INFLUX_BUCKET", "INFLUX_BUCKET_NAME", "INFLUX_TOKEN", "COURSE_TOOL"]
    {
        command.env_remove(name);
    }
    command.current_dir(dir).args(args).envs(environment.iter().copied());
    TestProcess::spawn(&mut command).with_timeout(TIMEOUT)
}

fn start(args: &[&str], environment: &[(&str, &str)]) -> TestProcess {
    start_in(Path::new("."), args, environment)
}

/// Runs `metrics` to completion, and returns its output lines and exit status.
fn run(args: &[&str]) -> (Vec<String>, i32) {
    start(args, &[]).finish()
}

/// Extracts the publishing address and the clock address from a publisher's first line.
fn addresses(line: &str) -> (String, String) {
    let mut args = line.split([' ', ',']).filter(|word| word.starts_with("tcp://"));
    let mut next = || args.next().expect("the first line should have two addresses").to_string();
    (next(), next())
}

/// Starts a mock ZMTP 3.0 PUB socket that announces a frame of 2^62 bytes to every peer, and returns its
/// address.
fn oversized_frame_publisher() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let at = format!("tcp://{}", listener.local_addr().expect("an address"));
    let mut bytes = handshake("PUB");
    bytes.extend([2, 0x40, 0, 0, 0, 0, 0, 0, 0]);
    thread::spawn(move || {
        let mut kept = Vec::new();
        for peer in listener.incoming() {
            let mut peer = peer.expect("a peer");
            // Ignore errors: the peer may have disconnected already.
            let _ = peer.write_all(&bytes);
            kept.push(peer);
        }
    });
    at
}

#[test]
fn subscriber_rejects_an_oversized_frame() {
    let clock = Clock::bind("tcp://127.0.0.1:0").expect("a clock");
    let args = ["subscribe", "-p", &oversized_frame_publisher(), "-c", &clock.endpoint, "--timeout", "1s"];
    let (output, status) = run(&args);
    let why = "a frame of 4611686018427387904 bytes, but the limit is 1048576";
    assert!(output.iter().any(|line| line.contains(why)), "{output:?}");
    assert_eq!(status, 2, "{output:?}");
}

#[test]
fn message_size_limit_includes_the_topic() {
    let (output, status) =
        run(&["publish", "--port", "0", "--clock-port", "0", "--topic", "abc", "--size", "1048574"]);
    let why = "error: --size 1048574 plus a topic of 3 bytes exceeds the limit of 1048576 bytes";
    assert_eq!((output, status), (vec![why.to_string()], 2));

    let args = [
        "publish",
        "--port",
        "0",
        "--clock-port",
        "0",
        "--messages",
        "3",
        "--topic",
        "abc",
        "--size",
        "1048573",
    ];
    let mut publisher = start(&args, &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let (output, status) = run(&["subscribe", "-p", &at, "-c", &clock]);
    assert_eq!(status, 0, "{output:?}");
    let (output, status) = publisher.finish();
    assert_eq!(status, 0, "{output:?}");
}

#[test]
fn subscribers_write_different_series() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let args = ["publish", "--port", "0", "--clock-port", "0", "--messages", "5", "--subscribers", "2"];
    let mut publisher = start(&args, &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));

    let files = ["near", "far"];
    let subscribers =
        files.map(|file| start_in(dir.path(), &["subscribe", "-p", &at, "-c", &clock, "--file", file], &[]));
    assert_eq!(subscribers.map(|subscriber| subscriber.finish().1), [0, 0]);

    let [near, far] = files.map(|file| {
        let text = std::fs::read_to_string(dir.path().join(file)).expect("the subscriber's file");
        BTreeSet::from_iter(text.lines().filter_map(|line| line.split(' ').next()).map(String::from))
    });
    assert!(!near.is_empty() && near.is_disjoint(&far), "{near:?} {far:?}");
}

#[test]
fn rejection_of_an_unsigned_field_is_explained() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("run.lp"), "m f=0u 1790000000000000000\n").expect("a file");
    let refusal = r#"{"error":"unable to parse 'm f=0u 1790000000000000000': invalid number"}"#;
    let server = Server::start([Reply::Respond(400, "", refusal)]);

    start_in(dir.path(), &["send", "run.lp", "--settle", "0s", "--url", &server.url()], &[]).finish();

    let rejected = std::fs::read_to_string(dir.path().join("run.lp.rejected")).expect("the rejected lines");
    assert!(rejected.contains("InfluxDB 1 has no unsigned integers"), "{rejected}");
}

#[test]
fn only_an_acknowledgment_counts_as_sent() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("run.lp"), "m f=1i 1790000000000000000\n").expect("a file");
    for (status, body, advice) in
        [(200, "<html>", "with 204"), (202, "", "with 204"), (404, "404 page not found", "InfluxDB 1.8")]
    {
        let server = Server::start(vec![Reply::Respond(status, "", body); 10]);
        let url = server.url();
        for (command, expected) in
            [(&["send", "run.lp"][..], "0 of 1 lines sent"), (&["serve-check"], "WRONG")]
        {
            let (output, exit) = start_in(dir.path(), &[command, &["--url", &url]].concat(), &[]).finish();
            let output = output.join("\n");
            assert!(exit == 1 && output.contains(expected) && output.contains(advice), "{output}");
        }
    }
}

#[test]
fn published_messages_are_recorded_and_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    let server = Server::start([]);
    let spool = dir.path().join("spool").display().to_string();
    let mut publisher =
        start(&["publish", "--port", "0", "--clock-port", "0", "--messages", "2000", "--name", "p 1"], &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let url = server.url();
    let args = [
        "subscribe",
        "-p",
        &at,
        "-c",
        &clock,
        "--file",
        &file,
        "--url",
        &url,
        "--spool",
        &spool,
        "--bucket",
        "b",
        "--settle",
        "10ms",
    ];
    let (output, status) = start(&args, &[("INFLUX_TOKEN", "s3cr3t")]).finish();
    assert_eq!(status, 0, "{output:?}");
    assert!(output.iter().any(|line| line == "humidity: 1000 messages"), "{output:?}");
    assert!(output.iter().any(|line| line.starts_with("clocks: ")), "{output:?}");
    assert!(output.contains(&format!("{file}: 2000 points written, 0 dropped")), "{output:?}");
    assert!(output.contains(&format!("{url}: 2000 points written, 0 dropped")), "{output:?}");
    assert!(!output.concat().contains("s3cr3t"), "{output:?}");
    let (output, status) = publisher.finish();
    assert_eq!(status, 0, "{output:?}");
    // The server must have received exactly the lines that are in the file.
    let mut sent: Vec<String> = server
        .all_requests()
        .iter()
        .flat_map(|request| request.body.lines().map(str::to_string).collect::<Vec<_>>())
        .collect();
    let mut written: Vec<String> =
        std::fs::read_to_string(&file).expect("a file").lines().map(str::to_string).collect();
    sent.sort();
    written.sort();
    assert!(sent == written && written.len() == 2000, "{} lines sent, {} written", sent.len(), written.len());
    let svg = dir.path().join("svg").display().to_string();
    let (output, status) = run(&["report", &file, "--json", "--by", "topic,publisher", "--svg", &svg]);
    assert_eq!(status, 0, "{output:?}");
    let report: Value = serde_json::from_str(&output[0]).expect("a JSON object");
    assert_eq!(report["groups"].as_array().map(Vec::len), Some(2), "{report}");
    assert_eq!(report["groups"][0]["tags"]["publisher"], "p 1");
    assert_eq!(report["groups"][0]["figures"]["count"], 1000);
    for name in ["cdf.svg", "time.svg"] {
        let text = std::fs::read_to_string(dir.path().join("svg").join(name)).expect("a chart");
        assert!(
            text.starts_with("<svg")
                && text.contains("prefers-color-scheme: dark")
                && text.contains("polyline"),
            "{name}"
        );
    }
}

#[test]
fn estimate_flag_records_an_error_bound() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    let mut publisher = start(&["publish", "--port", "0", "--clock-port", "0", "--messages", "100"], &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let (output, status) =
        run(&["subscribe", "-p", &at, "-c", &clock, "--file", &file, "--estimate", "-t", "temp"]);
    assert_eq!(status, 0, "{output:?}");
    assert!(
        output.iter().any(|line| line.contains("throughout offset") && line.contains("error at most")),
        "{output:?}"
    );
    assert!(output.contains(&"temperature: 50 messages".to_string()), "{output:?}");
    let text = std::fs::read_to_string(&file).expect("a file");
    assert!(text.lines().all(|line| line.contains("error_ns=") && !line.contains("error_ns=0i")), "{text}");
}

#[test]
fn send_delivers_a_leftover_spool() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let spool = dir.path().join("spool").display().to_string();
    std::fs::write(&spool, "m f=1 1\nm f=2 2\n").expect("a file");
    std::fs::write(format!("{spool}.mark"), "0\n").expect("a file");
    let closed_port = ClosedPort::reserve();
    let (output, status) = run(&["send", &spool, "--url", &closed_port.url(), "--timeout", "50ms"]);
    assert_eq!((output.len(), status), (1, 1), "{output:?}");
    assert!(output[0].starts_with("0 of 2 lines sent, 2 left"), "{output:?}");
    let refusing = Server::start([Reply::Respond(401, "", "who are you")]);
    let (output, status) = run(&["send", &spool, "--url", &refusing.url()]);
    assert!(status == 1 && output.concat().contains("who are you"), "{output:?}");
    let server = Server::start([Reply::Respond(503, "Retry-After: 0\r\n", "")]);
    let (output, status) =
        run(&["send", &spool, "--url", &server.url(), "--max-backoff", "5ms", "--settle", "5ms"]);
    assert_eq!((output.concat().as_str(), status), ("2 of 2 lines sent, 0 left", 0));
    assert_eq!(std::fs::read_to_string(&spool).expect("a file"), "");
}

#[test]
fn send_outlasts_its_timeout_while_it_makes_progress() {
    // The server postpones each of 4 batches by 1 s, so the upload takes longer than the timeout.
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    std::fs::write(&file, "m f=1 1\nm f=2 2\nm f=3 3\nm f=4 4\n").expect("a file");
    let server = Server::start(vec![[Reply::Respond(503, "Retry-After: 1\r\n", ""), ACCEPT]; 4].concat());
    let flags = ["--precision", "ns", "--batch", "1", "--settle", "0s", "--timeout", "3500ms"];

    let (output, status) = run(&[&["send", &file, "--url", &server.url()], &flags[..]].concat());

    assert_eq!((output.last().map(String::as_str), status), (Some("4 of 4 lines sent, 0 left"), 0));
}

#[test]
fn send_leaves_a_line_protocol_file_unchanged() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp");
    let lines = "m f=1 1\nm f=2 2\n";
    std::fs::write(&file, lines).expect("a file");
    let server = Server::start([]);
    for _ in 0..2 {
        let (output, status) =
            run(&["send", &file.display().to_string(), "--url", &server.url(), "--settle", "0s"]);
        assert_eq!((output.concat().as_str(), status), ("2 of 2 lines sent, 0 left", 0));
        assert_eq!(server.wait_for_request(fail_after_crash).body, "m f=1 1\nm f=2 2\n");
    }
    assert_eq!(std::fs::read_to_string(&file).expect("a file"), lines);
    assert_eq!(
        std::fs::read_dir(dir.path()).expect("a temporary directory").count(),
        1,
        "no other file should be created"
    );
}

/// Runs `metrics send` on a file with these bytes. Returns its output, its exit status, and the lines that
/// the server received.
fn sent(bytes: &[u8], args: &[&str]) -> (Vec<String>, i32, String) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    std::fs::write(&file, bytes).expect("a file");
    let server = Server::start([]);
    let (output, status) = run(&[&["send", &file, "--url", &server.url(), "--settle", "0s"], args].concat());
    let output = output.into_iter().map(|line| line.replace(&file, "FILE")).collect();
    (output, status, server.all_requests().iter().map(|request| request.body.as_str()).collect())
}

#[test]
fn send_accepts_common_text_encodings_and_line_endings() {
    let lines = "m,room=hall f=1 1790000000000000000\nm,room=attic f=2 1790000060000000000\n";
    let marked = format!("\u{feff}{lines}");
    let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (how, bytes) in [
        ("as it is", lines.as_bytes()),
        ("without the last line break", lines.trim_end().as_bytes()),
        ("with a byte-order mark", marked.as_bytes()),
        ("with Windows' line ends", lines.replace('\n', "\r\n").as_bytes()),
        (
            "with spaces, blank lines and a comment",
            format!("# rooms\n\n  {}", lines.replace('\n', "  \n\n")).as_bytes(),
        ),
        ("in UTF-16", &utf16),
    ] {
        let (output, status, got) = sent(bytes, &[]);
        assert_eq!((output.concat().as_str(), status), ("2 of 2 lines sent, 0 left", 0), "{how}");
        assert_eq!(got, lines, "{how}");
    }
    let (output, status, got) = sent(b"m f=1 1790000000\nm f=2 1790000060\n", &["--precision", "s"]);
    assert_eq!(
        (status, got.as_str()),
        (0, "m f=1 1790000000000000000\nm f=2 1790000060000000000\n"),
        "{output:?}"
    );
}

#[test]
fn send_refuses_timestamps_in_january_1970_without_precision() {
    let seconds = b"m f=1 1790000000\n";
    let (output, status, got) = sent(seconds, &[]);
    assert_eq!((status, got.as_str()), (2, ""), "{output:?}");
    assert!(output[0].contains("January 1970") && output[0].contains("--precision s,"), "{output:?}");
    let (_, status, got) = sent(seconds, &["--precision", "ns"]);
    assert_eq!((status, got.as_bytes()), (0, &seconds[..]));
}

#[test]
fn send_gives_untimed_points_distinct_timestamps() {
    let (output, status, got) = sent(b"m f=1\nm f=2\nm f=3\n", &[]);
    assert_eq!(status, 0, "{output:?}");
    assert!(output.iter().any(|line| line.contains("3 points without a timestamp")), "{output:?}");
    let times: BTreeSet<i64> =
        got.lines().map(|line| line.rsplit_once(' ').expect("a time").1.parse().expect("a number")).collect();
    assert_eq!(times.len(), 3, "the timestamps should be distinct: {got}");
}

#[test]
fn send_reports_skipped_lines() {
    let lines = b"m f=1 1790000000000000000\nnonsense\nm f=2 17900000600000";
    let (output, status, got) = sent(lines, &[]);
    assert_eq!((status, got.as_str()), (1, "m f=1 1790000000000000000\n"));
    let [malformed, torn, summary] = &output[..] else { panic!("expected 3 lines, got {output:?}") };
    assert!(malformed.starts_with("FILE, line 2: "), "{output:?}");
    assert!(torn.starts_with("FILE, line 3: skipped an incomplete last line"), "{output:?}");
    assert_eq!(summary, "1 of 3 lines sent, 2 skipped, 0 left");
    let (output, _, _) = sent(lines, &["--json"]);
    let json = output.iter().find(|line| line.starts_with('{')).expect("a line of JSON");
    let report: Value = serde_json::from_str(json).expect("a JSON object");
    assert_eq!(
        (&report["lines"], &report["sent"], &report["bad"], &report["torn"]),
        (&3.into(), &1.into(), &1.into(), &1.into())
    );
    assert_eq!(
        (&report["left_out"][0]["line"], &report["left_out"][1]["line"]),
        (&2.into(), &3.into()),
        "{report}"
    );
}

#[test]
fn send_rejects_binary_files() {
    for (bytes, what) in [
        (&b"\x1f\x8b\x08\0\0\0\0\0\0\x03"[..], "it is compressed (gzip)"),
        (&[0; 100], "it is filled with zero bytes"),
        (b"\x7fELF\x02\x01\x01", "it is an executable"),
    ] {
        let (output, status, got) = sent(bytes, &[]);
        assert_eq!((status, got.as_str()), (2, ""), "{output:?}");
        assert!(output[0].contains(what), "{output:?}");
    }
}

#[test]
fn failed_startup_modifies_no_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("old.lp").display().to_string();
    let lines = "m f=1 1\nm f=2";
    std::fs::write(&file, lines).expect("a file");
    let clock = Clock::bind("tcp://127.0.0.1:0").expect("a clock");
    let closed_port = ClosedPort::reserve();
    let closed_address = format!("tcp://{}", closed_port.at);
    let url = closed_port.url();
    for args in [
        vec!["subscribe", "-p", &closed_address, "-c", &clock.endpoint, "--timeout", "50ms", "--file", &file],
        vec!["subscribe", "-p", &closed_address, "-c", &closed_address, "--timeout", "50ms", "--file", &file],
        vec!["publish", "--port", "0", "--clock-port", "0", "--timeout", "50ms", "--file", &file],
        vec!["subscribe", "-p", &closed_address, "-c", &closed_address, "--url", &url, "--spool", &file],
    ] {
        let (output, status) = run(&args);
        assert_eq!(status, 2, "metrics {args:?}: {output:?}");
        assert_eq!(std::fs::read_to_string(&file).expect("a file"), lines, "metrics {args:?}: {output:?}");
    }
}

#[test]
fn publisher_and_subscriber_in_one_directory_use_separate_spools() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start([]);
    let url = server.url();
    let args =
        ["publish", "--port", "0", "--clock-port", "0", "--messages", "10", "--settle", "0s", "--url", &url];
    let mut publisher = start_in(dir.path(), &args, &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let args = ["subscribe", "-p", &at, "-c", &clock, "--settle", "0s", "--url", &url];
    let (output, status) = start_in(dir.path(), &args, &[]).finish();
    assert_eq!(status, 0, "{output:?}");
    let (output, status) = publisher.finish();
    assert_eq!(status, 0, "{output:?}");

    let used = dir.path().join("used.spool");
    let file = std::fs::File::create(&used).expect("a file");
    file.try_lock().expect("the file should not be locked yet");
    let used = used.display().to_string();
    let closed_port = ClosedPort::reserve();
    let closed_address = closed_port.at.to_string();
    let (output, status) = run(&[
        "subscribe",
        "-p",
        &closed_address,
        "-c",
        &closed_address,
        "--url",
        &server.url(),
        "--spool",
        &used,
    ]);
    assert_eq!(status, 2, "{output:?}");
    assert!(output[0].contains("choose another with --spool") && output[0].contains("in use"), "{output:?}");
}

#[test]
fn aborted_run_reports_what_it_recorded() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    let args = ["publish", "--port", "0", "--clock-port", "0", "--messages", "100000", "--every", "1ms"];
    // The run has started once the file is not empty.
    let wait_until_started = || {
        wait_for("a point is recorded", || std::fs::metadata(&file).ok().filter(|file| file.len() > 0));
    };
    let written = |output: &[String]| {
        let summary = |lines: usize| {
            format!("{file}: {lines} point{} written, 0 dropped", if lines == 1 { "" } else { "s" })
        };
        let lines = std::fs::read_to_string(&file).expect("a file").lines().count();
        assert!(lines > 0 && output.contains(&summary(lines)), "{output:?}");
        assert!(output.iter().any(|line| line.starts_with("humidity: ")), "{output:?}");
        std::fs::remove_file(&file).expect("the file should exist");
    };
    let mut publisher = start(&args, &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let subscribe = ["subscribe", "-p", &at, "-c", &clock, "--timeout", "1s", "--file", &file];
    let mut subscriber = start(&subscribe, &[]);
    subscriber.wait_for("joined");
    wait_until_started();
    drop(publisher);
    let (output, status) = subscriber.finish();
    assert_eq!(status, 2, "{output:?}");
    written(&output);
    assert!(output.iter().any(|line| line.starts_with("error: ")), "{output:?}");

    let mut publisher = start(&args, &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let subscribe = ["subscribe", "-p", &at, "-c", &clock, "--file", &file];
    let mut subscriber = start(&subscribe, &[]);
    subscriber.wait_for("joined");
    wait_until_started();
    subscriber.interrupt();
    let (output, status) = subscriber.finish();
    assert_eq!(status, 130, "{output:?}");
    written(&output);
    publisher.interrupt();
    let (output, status) = publisher.finish();
    assert_eq!(status, 130, "{output:?}");
    assert!(output.iter().any(|line| line.starts_with("published ")), "{output:?}");
}

#[test]
fn interrupted_send_keeps_lines_in_the_spool_that_the_server_may_not_have_persisted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let spool = dir.path().join("spool").display().to_string();
    std::fs::write(&spool, "m f=1 1\nm f=2 2\n").expect("a file");
    std::fs::write(format!("{spool}.mark"), "0\n").expect("a file");
    let server = Server::start([]);
    let sender = start(&["send", &spool, "--url", &server.url()], &[]);
    server.wait_for_request(fail_after_crash);
    sender.interrupt();
    let (output, status) = sender.finish();
    assert_eq!(status, 130, "{output:?}");
    assert!(output.concat().contains("0 of 2 lines sent, 2 left: "), "{output:?}");
    assert_eq!(std::fs::read_to_string(&spool).expect("a file").lines().count(), 2);
}

/// Runs a subscriber that writes to `file`, and sends it two messages with these send times.
fn subscribe_to_two(file: &str, [first_ns, second_ns]: [i64; 2]) -> (Vec<String>, i32) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let mut publisher = Publisher::bind("tcp://127.0.0.1:0", TIMEOUT).await.expect("a port");
        let clock = Clock::bind("tcp://127.0.0.1:0").expect("a clock");
        let args = ["subscribe", "-p", &publisher.endpoint, "-c", &clock.endpoint, "--file", file];
        let subscriber = start(&args, &[]);
        let mut finished = tokio::task::spawn_blocking(|| subscriber.finish());
        tokio::select! {
            joined = publisher.wait_for(1) => {
                joined.expect("the subscriber should join");
            }
            ended = &mut finished => panic!("the subscriber has ended before it joined: {ended:?}"),
        }
        for (number, sent_ns, end) in [(1, first_ns, false), (2, second_ns, false), (2, 1, true)] {
            let sample = Sample { end, number, sent_ns, publisher: "p".into(), size: 0 };
            publisher
                .publish(vec![b"a".to_vec(), sample.to_bytes()])
                .await
                .expect("publishing should succeed");
        }
        finished.await.expect("the subscriber should exit")
    })
}

#[test]
fn subscriber_fails_if_it_skips_everything() {
    let dir = tempfile::tempdir().expect("a temporary directory");

    let (output, status) = subscribe_to_two(&dir.path().join("run.lp").display().to_string(), [0, 0]);

    assert!(status == 2 && output.concat().contains("every message was skipped"), "{output:?}");
}

#[test]
fn report_shows_small_values_and_unused_flags() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let points = "probe seconds=0.000042 1700000000000000000\nprobe seconds=0.000042 1700000060000000000\n";
    std::fs::write(dir.path().join("run.lp"), points).expect("a file");

    let args = ["report", "run.lp", "-m", "probe", "-f", "seconds", "--bucket", "direct"];
    let (output, status) = start_in(dir.path(), &args, &[]).finish();

    assert_eq!(status, 0, "{output:?}");
    assert!(output.concat().contains("0.017  0.000042"), "{output:?}");
    assert!(output.concat().contains("ignoring --bucket"), "{output:?}");
}

#[test]
fn report_refuses_a_bucket_of_victoria_metrics() {
    let export = r#"{"metric":{"__name__":"probe_seconds"},"values":[1],"timestamps":[1700000000000]}"#;
    let server = Server::start([Reply::Respond(200, "", export)]);

    let (output, status) = run(&[
        "report",
        "--url",
        &server.url(),
        "-m",
        "probe",
        "-f",
        "seconds",
        "--bucket",
        "direct",
        "--json",
    ]);

    assert!(status == 2 && output.concat().contains("--bucket cannot select any"), "{output:?}");
}

#[test]
fn message_without_a_send_time_is_skipped() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    let (output, status) = subscribe_to_two(&file, [0, 1_790_000_000_000_000_000]);
    assert_eq!(status, 0, "{output:?}");
    assert!(output.contains(&"skipped 1 message without a send time".into()), "{output:?}");
    assert!(output.contains(&format!("{file}: 1 point written, 0 dropped")), "{output:?}");
}

#[test]
fn serve_check_exit_status_reflects_its_findings() {
    let server = Server::start([Reply::Respond(204, "", ""), Reply::Respond(401, "", "no")]);
    let args = ["serve-check", "--url", &server.url()];
    let (output, status) = start(&args, &[("INFLUX_TOKEN", "s3cr3t")]).finish();
    assert_eq!(status, 1, "{output:?}");
    assert!(output.iter().any(|line| line.starts_with("token    WRONG")), "{output:?}");
    let server = Server::start([Reply::Respond(204, "", ""), Reply::Respond(400, "", "unable to parse")]);
    let (output, status) = run(&["serve-check", "--url", &server.url()]);
    assert_eq!(status, 0, "{output:?}");
}

#[test]
fn usage_errors_print_a_message_and_exit_with_status_2() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| dir.path().join(name).display().to_string();
    std::fs::write(path("token"), "s3cr3t token\n").expect("a file");
    std::fs::write(path("empty.lp"), "# nothing\n").expect("a file");
    let token = path("token");
    let empty = path("empty.lp");
    let missing = path("no/such.lp");
    std::fs::write(path("good.lp"), "delivery,topic=a latency_ns=1i 1\n").expect("a file");
    let good = path("good.lp");
    let closed_port = ClosedPort::reserve();
    let closed_address = closed_port.at.to_string();
    let url = closed_port.url();
    let tls_url = format!("https://{closed_address}");
    let secret_url = format!("http://me:s3cr3t@{closed_address}");
    for (args, prefix) in [
        (vec!["report"], "error: no input given; "),
        (vec!["report", &missing], "error: could not read "),
        (vec!["report", &empty], "error: the input has no valid point"),
        (vec!["report", &good, "-w", "topic=zzz"], "error: no point of `delivery` has topic=zzz; "),
        (vec!["report", &empty, "--every", "0us"], "error: --every must be longer than 0"),
        (
            vec!["report", &good, "--from", "2", "--until", "3"],
            "error: no point of `delivery` is between --from and --until; its timestamps range from 1 to 1",
        ),
        (
            vec![
                "subscribe",
                "-p",
                &closed_address,
                "-c",
                &closed_address,
                "--capacity",
                "18446744073709551615",
            ],
            "error: invalid value '18446744073709551615'",
        ),
        (
            vec!["publish", "--port", "0", "--clock-port", "0", "--capacity", "1000000000000"],
            "error: invalid value '1000000000000'",
        ),
        (vec!["serve-check"], "error: no database given; next: pass --url"),
        (
            vec!["serve-check", "--url", &tls_url],
            &format!("error: unsupported address `{tls_url}`: TLS is not supported"),
        ),
        (vec!["serve-check", "--url", &url, "--token", "s3cr3t token"], "error: the token has a space"),
        (vec!["serve-check", "--url", &url, "--token-file", &token], "error: the token has a space"),
        (vec!["serve-check", "--url", &secret_url], "error: the address must not contain a user or password"),
        (vec!["send", &missing, "--url", &url], "error: no such file: "),
        (
            vec!["publish", "--port", "0", "--clock-port", "0", "--timeout", "50ms"],
            "error: 0 of 1 subscribers have joined",
        ),
        (vec!["publish", "--port", "0", "--clock-port", "0", "--topic", ""], "error: invalid topics "),
        (vec!["run", "--on", "moon"], "error: unsupported world `moon`: this lab measures real clocks"),
    ] {
        let (output, status) = run(&args);
        let error = output.iter().find(|line| line.starts_with("error")).cloned().unwrap_or_default();
        assert!(
            error.starts_with(prefix),
            "metrics {args:?} should print `{prefix}…`, but printed {output:?}"
        );
        assert!(!output.concat().contains("s3cr3t"), "metrics {args:?} printed the secret: {output:?}");
        assert_eq!(status, 2, "metrics {args:?}: {output:?}");
    }
}

#[test]
fn unreachable_time_server_error_names_the_clock_flag() {
    let closed_port = ClosedPort::reserve();
    let closed_address = closed_port.at.to_string();
    let (output, status) =
        run(&["subscribe", "-p", &closed_address, "-c", &closed_address, "--timeout", "50ms"]);
    assert_eq!(status, 2, "{output:?}");
    let error = format!("error: no response from tcp://{closed_address} within 50ms");
    assert!(output[0].starts_with(&error) && output[0].contains("this is the --clock address"), "{output:?}");
}

#[test]
fn report_skips_malformed_and_torn_lines() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    let lines = "delivery,topic=a latency_ns=1000000i 1\nnonsense\ndelivery,topic=a latency_ns=3000000i 1000000001\ndelivery,topic=a latency_ns=9";
    std::fs::write(&file, lines).expect("a file");
    let (output, status) = run(&["report", &file]);
    assert_eq!(status, 0, "{output:?}");
    assert!(
        output.iter().any(|line| line.contains("line 2: at byte 9: expected `,` and a tag")),
        "{output:?}"
    );
    assert!(output.iter().any(|line| line.contains("line 4: skipped an incomplete last line")), "{output:?}");
    let row = output.iter().find(|line| line.trim_start().starts_with("a ")).expect("a row");
    let cells: Vec<&str> = row.split_whitespace().collect();
    assert_eq!(cells, ["a", "2", "1.0", "2.000", "1.000", "3.000", "3.000", "3.000", "3.000"]);
}

/// Runs `metrics report` on a file with these lines. An argument `SVG` is replaced by a temporary directory,
/// and the CDF chart is then appended to the output.
fn reported(lines: &str, args: &[&str]) -> (Vec<String>, i32) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("run.lp").display().to_string();
    std::fs::write(&file, lines).expect("a file");
    let svg = dir.path().join("svg").display().to_string();
    let args: Vec<&str> = args.iter().map(|word| if *word == "SVG" { &svg } else { *word }).collect();
    let (mut output, status) = run(&[&["report", &file], &args[..]].concat());
    if let Ok(chart) = std::fs::read_to_string(dir.path().join("svg").join("cdf.svg")) {
        output.push(chart);
    }
    (output, status)
}

#[test]
fn report_shows_the_clock_error_bound() {
    let lines = |errors: [u64; 3]| -> String {
        let line = |(second, error): (u64, &u64)| {
            format!("delivery,topic=a error_ns={error}i,latency_ns=1000000i {second}000000000\n")
        };
        (1_790_000_000..).zip(&errors).map(line).collect()
    };
    let (output, status) = reported(&lines([2_000_000, 5_000_000, 3_000_000]), &[]);
    assert_eq!(status, 0, "{output:?}");
    assert!(output[0].ends_with("error ≤") && output[1].ends_with(" 5.000"), "{output:?}");
    assert!(output[3].starts_with("estimated offset: "), "{output:?}");
    let (output, _) = reported(&lines([2_000_000, 5_000_000, 3_000_000]), &["--every", "1s"]);
    let last: Vec<&str> = output[1..4].iter().filter_map(|row| row.split(' ').next_back()).collect();
    assert_eq!(last, ["2.000", "5.000", "3.000"]);
    let (output, _) = reported(&lines([0, 0, 0]), &[]);
    assert!(!output[0].contains("error"), "{output:?}");
    assert_eq!(output[3], "same clock: latencies have no clock offset error");
    let (output, _) = reported(&lines([2, 7, 3]), &["--json", "--every", "2s"]);
    let report: Value = serde_json::from_str(&output[0]).expect("a JSON object");
    let group = &report["groups"][0];
    assert_eq!(group["error_ns"], 7.0, "{report}");
    let windows: Vec<_> =
        group["windows"].as_array().into_iter().flatten().map(|window| window["from_ns"].as_i64()).collect();
    assert_eq!(windows, [Some(1_790_000_000_000_000_000), Some(1_790_000_002_000_000_000)], "{report}");
    assert_eq!(group["windows"][1]["error_ns"], 3.0, "{report}");
}

#[test]
fn report_counts_points_without_a_timestamp_or_number() {
    let lines = "delivery,topic=a latency_ns=1i 1790000000000000000\ndelivery,topic=a latency_ns=1i\ndelivery,topic=a size=1i 1790000000000000000\n";
    let (output, status) = reported(lines, &[]);
    assert_eq!(status, 0, "{output:?}");
    for what in
        ["skipped 1 point without a timestamp", "skipped 1 point without a numeric value in the field"]
    {
        assert!(output.iter().any(|line| line == what), "{output:?}");
    }
    let (output, _) = reported(lines, &["--json"]);
    let report: Value =
        output.iter().find_map(|line| serde_json::from_str(line).ok()).expect("a JSON object");
    assert_eq!((&report["without_time"], &report["without_number"]), (&1.into(), &1.into()), "{report}");
    let (output, status) = reported("delivery,topic=a latency_ns=1i\n", &[]);
    assert_eq!(status, 2, "{output:?}");
    assert!(output[0].starts_with("error: found 1 point of `delivery` without a timestamp"), "{output:?}");

    let (output, _) = reported(lines, &["--field", "misspelled"]);
    assert!(output[0].contains("has both a timestamp and a numeric field `misspelled`"), "{output:?}");
}

#[test]
fn report_distinguishes_missing_field_from_missing_timestamp() {
    let timed = "delivery size=1i 1790000000000000000\n";
    let (output, _) = reported(timed, &[]);
    assert!(output[0].starts_with("error: no numeric field `latency_ns`"), "{output:?}");

    let (output, _) = reported(&format!("{timed}delivery latency_ns=1i\n"), &[]);
    assert!(output[0].contains("has both a timestamp and a numeric field `latency_ns`"), "{output:?}");
}

#[test]
fn report_refuses_too_many_windows() {
    let line = |second: u64| {
        format!("delivery,topic=a latency_ns=1i {}\n", (1_790_000_000 + second) * 1_000_000_000)
    };
    let (output, status) = reported(&(0..100_001).map(line).collect::<String>(), &["--every", "1s"]);
    assert_eq!(status, 2, "{:?}", output.first());
    assert!(
        output[0].starts_with("error: --every gives 100001 windows, and the limit is 100000; "),
        "{:?}",
        output[0]
    );
}

#[test]
fn report_suggests_a_precision_for_timestamps_in_1970() {
    let lines = "delivery,topic=a latency_ns=1i 1790000000\ndelivery,topic=a latency_ns=1i 1790000001\n";
    let asks = |output: &[String]| output.iter().any(|line| line.contains("next: pass --precision s"));
    let (output, status) = reported(lines, &[]);
    assert!(status == 2 && asks(&output), "{output:?}");
    let (output, status) = reported(lines, &["--precision", "ns"]);
    assert!(status == 0 && asks(&output), "{output:?}");
    let (output, status) = reported(lines, &["--precision", "s"]);
    assert!(status == 0 && !asks(&output), "{output:?}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: writes to /dev/full")]
fn full_disk_on_stdout_is_an_error() {
    let full = std::fs::File::options().write(true).open("/dev/full").expect("Linux has /dev/full");
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/deliveries.lp");
    let mut command = Command::new(env!("CARGO_BIN_EXE_metrics"));
    let output = command.args(["report", file]).stdout(full).output().expect("the program should start");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(stderr.contains("error: could not write to standard output: "), "{stderr}");
}

#[test]
fn report_reads_a_victoria_metrics_export() {
    // The response is chunked, and the first chunk ends in the middle of a line.
    const EXPORT: &[u8] = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n\
        5a\r\n{\"metric\":{\"__name__\":\"delivery_latency_ns\",\"topic\":\"a\"},\"values\":[1000000,3000000],\"times\r\n\
        26\r\ntamps\":[1790000000000,1790000001000]}\n\r\n0\r\n\r\n";
    let server = Server::start([Reply::Raw(EXPORT), Reply::Respond(200, "", "")]);
    let (output, status) = run(&["report", "--url", &server.url()]);
    assert_eq!(status, 0, "{output:?}");
    let cells: Vec<&str> = output[1].split_whitespace().collect();
    assert_eq!(cells, ["a", "2", "1.0", "2.000", "1.000", "3.000", "3.000", "3.000", "3.000"]);
    assert!(output.concat().contains("stores timestamps in milliseconds"), "{output:?}");
    let request = server.wait_for_request(fail_after_crash).line;
    let wanted = "GET /api/v1/export?match%5B%5D=%7B__name__%3D%22delivery_latency_ns%22%7D&";
    assert!(request.starts_with(wanted), "{request}");
    let half = Server::start([Reply::Raw(&EXPORT[..EXPORT.len() - 5])]);
    let (output, status) = run(&["report", "--url", &half.url()]);
    assert_eq!(status, 2, "a truncated response should be an error: {output:?}");
}

#[test]
fn report_explains_that_a_server_may_not_have_flushed() {
    for filter in [&[][..], &["--where", "topic=humidity"]] {
        let server = Server::start([Reply::Respond(200, "", ""), Reply::Respond(200, "", "")]);
        let (output, status) = run(&[&["report", "--url", &server.url()], filter].concat());
        assert_eq!(status, 2, "{output:?}");
        assert!(output[0].contains("only after it has flushed them"), "{output:?}");
        assert!(output[0].contains("next: run the command again"), "{output:?}");
    }
}

#[test]
fn report_explains_a_file_with_only_malformed_lines() {
    let (output, status) = reported("nonsense\n\u{1b}[2J\n", &[]);
    assert_eq!(status, 2, "{output:?}");
    assert!(output[0].contains("line 1: at byte 9"), "{output:?}");
    assert!(output.iter().any(|line| line.starts_with("error: the input has no valid point")), "{output:?}");
    assert!(!output.concat().contains('\u{1b}'), "{output:?}");
}

#[test]
fn report_handles_extreme_values_timestamps_and_tags() {
    let point =
        |tag: &str, value: &str, time: i64| format!("delivery,topic={tag} latency_ns={value} {time}\n");
    let first = -9_223_372_036_854_775_806;
    let (output, status) = reported(&point("a", "1i", first), &["--every", "9000000000s"]);
    assert_eq!(status, 0, "{output:?}");
    let far = point("a", "1e308", 1) + &point("a", "1.7e308", 2);
    let (output, status) = reported(&far, &["--svg", "SVG"]);
    assert_eq!(status, 2, "{output:?}");
    assert!(
        output.concat().contains("error: cannot draw the value 1.0e302: the limit is 1e100"),
        "{output:?}"
    );
    for value in ["5e-324", "1e-310", "9e105"] {
        let (output, status) = reported(&point("a", value, 1), &["--svg", "SVG"]);
        assert_eq!(status, 0, "{value}: {output:?}");
    }
    let (output, status) = reported(&point("a\u{1}\u{1b}[2J\u{fffe}", "1i", 1), &["--svg", "SVG"]);
    assert_eq!(status, 0, "{output:?}");
    assert!(!output.concat().contains(['\u{1}', '\u{1b}']), "{output:?}");
    let chart = output.last().expect("a chart");
    assert!(chart.starts_with("<svg") && !chart.contains('\u{fffe}'), "{chart}");
}

#[test]
fn send_counts_rejected_lines_and_exits_with_status_1() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let spool = dir.path().join("spool").display().to_string();
    std::fs::write(&spool, "m f=1 1\nm f=\"x\" 2\n").expect("a file");
    let conflict = || Reply::Respond(422, "", "partial write: field type conflict");
    let server = Server::start([conflict(), Reply::Respond(204, "", ""), conflict()]);
    let (output, status) = run(&["send", &spool, "--url", &server.url(), "--settle", "10ms"]);
    assert_eq!(status, 1, "{output:?}");
    assert!(
        output[0].starts_with(&format!("1 of 2 lines sent, 1 rejected (see {spool}.rejected), 0 left: ")),
        "{output:?}"
    );
}

#[test]
fn flags_take_precedence_over_environment_variables() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start([]);
    let token = dir.path().join("token");
    std::fs::write(&token, "from-the-file\n").expect("a file");
    let environment = [("INFLUX_TOKEN", "from-the-variable"), ("INFLUX_BUCKET_NAME", "school")];
    let url = server.url();
    let token = token.display().to_string();
    for (args, wanted) in [
        (vec!["serve-check", "--url", &url], "Token from-the-variable"),
        (vec!["serve-check", "--url", &url, "--token-file", &token], "Token from-the-file"),
    ] {
        start(&args, &environment).finish();
        let _ping = server.wait_for_request(fail_after_crash);
        let write = server.wait_for_request(fail_after_crash);
        assert_eq!(write.header("authorization"), Some(wanted), "metrics {args:?}");
        assert!(write.line.contains("bucket=school"), "{}", write.line);
    }
    // Without --url, a publisher must ignore INFLUX_HOST, which would be rejected here as an https address.
    let args = ["publish", "--port", "0", "--clock-port", "0", "--messages", "1", "--subscribers", "0"];
    let tls_url = format!("https://{}", server.at);
    let (output, status) = start_in(dir.path(), &args, &[("INFLUX_HOST", &tls_url)]).finish();
    assert_eq!(status, 0, "{output:?}");
}

#[test]
fn flags_that_have_no_effect_are_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("one.toml"), "messages = 1").expect("a file");
    let publish = ["publish", "--port", "0", "--clock-port", "0", "--timeout", "1ms", "--gzip"];
    let run = ["run", "--on", "local", "--experiment", "one.toml", "--trace", "run.jsonl"];
    std::fs::write(dir.path().join("one.lp"), "delivery latency_ns=1i 1\n").expect("a file");
    let whole_address =
        ["publish", "--host", "127.0.0.1:0", "-p", "1", "--clock-port", "2", "--timeout", "1ms"];
    let two_tokens =
        ["send", "one.lp", "--url", "http://127.0.0.1:1", "--token", "a", "--token-file", "missing"];
    for (args, warning) in [
        (&publish[..], "error: the database flags need --url"),
        (&run, "warning: ignoring --trace"),
        (&whole_address, "warning: ignoring --port"),
        (&whole_address, "warning: ignoring --clock-port"),
        (&two_tokens, "warning: ignoring --token,"),
        (&["subscribe", "--name", "ada", "-p", "ipc://*"], "warning: ignoring --name"),
        (&["report", "one.lp", "--timeout", "1s"], "warning: ignoring --timeout"),
    ] {
        let (output, _) = start_in(dir.path(), args, &[]).finish();
        assert!(output.iter().any(|line| line.starts_with(warning)), "metrics {args:?} printed {output:?}");
    }
}

/// The header has 18 bytes, so a name of 46 bytes fills a message of the default size.
#[test]
fn publisher_warns_if_messages_exceed_the_size() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let publish = ["publish", "--port", "0", "--clock-port", "0", "--timeout", "1ms"];
    for (flags, expected) in [
        (["--size", "1"], Some("22 bytes instead of 1")),
        (["--name", &"n".repeat(47)], Some("65 bytes instead of 64")),
        (["--name", &"n".repeat(46)], None),
    ] {
        let (output, _) = start_in(dir.path(), &[&publish[..], &flags].concat(), &[]).finish();

        assert!(output.iter().any(|line| line.starts_with("publishing on")), "{flags:?}: {output:?}");
        let warning = output.iter().find_map(|line| line.strip_prefix("warning: each message has "));
        assert_eq!(warning.and_then(|text| text.split(',').next()), expected, "{flags:?}: {output:?}");
    }
}

/// The header has 18 bytes, and the name `pub1` has 4.
#[test]
fn run_counts_the_bytes_that_were_sent() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("tiny.toml"), "messages = 1\nsize = 1").expect("a file");

    let run = ["run", "--on", "local", "--experiment", "tiny.toml", "--json"];
    let (output, _) = start_in(dir.path(), &run, &[]).finish();

    let report: Value =
        output.iter().find_map(|line| serde_json::from_str(line).ok()).expect("a JSON object");
    assert_eq!(report["messages"]["Sample"]["bytes"], 22, "{report}");
}

#[test]
fn taken_clock_port_error_names_its_flag() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port().to_string();
    let (output, status) = run(&["publish", "--port", "0", "--clock-port", &port]);
    assert!(status == 2 && output[0].ends_with("(this is the --clock-port)"), "{output:?}");

    let (output, status) = run(&["publish", "--port", &port, "--clock-port", &port]);
    assert!(status == 2 && output[0].starts_with("error: --port and --clock-port are both"), "{output:?}");

    let (output, status) = run(&["publish", "--host", &format!("localhost:{port}")]);
    assert!(status == 2 && output[0].contains("has a port, but two are needed"), "{output:?}");
}

#[test]
fn file_that_is_also_the_spool_is_refused_at_startup() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let url = Server::start([]).url();
    let args = ["publish", "-p", "0", "--clock-port", "0", "--url", &url, "--file", "a", "--spool", "./a"];
    let (output, status) = start_in(dir.path(), &args, &[]).finish();
    assert!(status == 2 && output[0].starts_with("error: ./a is both --file and the spool"), "{output:?}");
}

#[test]
fn subscriber_names_a_topic_that_matched_nothing() {
    let mut publisher = start(&["publish", "--port", "0", "--clock-port", "0", "--messages", "2"], &[]);
    let (at, clock) = addresses(&publisher.wait_for("publishing on"));
    let (output, status) = run(&["subscribe", "-p", &at, "-c", &clock, "-t", "light", "--timeout", "3s"]);
    assert!(output.iter().any(|line| line.starts_with("no message matched --topic light")), "{output:?}");
    assert_eq!(status, 2, "{output:?}");
}

#[test]
fn report_refuses_a_repeated_file_and_warns_about_an_unknown_tag() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("a"), "delivery,topic=t latency_ns=1i 1\n").expect("a file");

    let (output, status) = start_in(dir.path(), &["report", "a", "./a"], &[]).finish();
    assert!(status == 2 && output.concat().contains("./a is given more than once"), "{output:?}");

    let (output, status) = start_in(dir.path(), &["report", "a", "--by", "topc"], &[]).finish();
    assert!(status == 0 && output.concat().contains("no selected point has the tag `topc`"), "{output:?}");
}
