//! The `flatbuf` program with misbehaving peers, skewed clocks, signals and I/O errors. Each problem must be
//! reported in one line, and must not affect other peers.

mod harness;
mod program;
mod raw_peer;
mod report;

use flatbuf::pubsub::publisher::{Plan, Publisher};
use flatbuf::pubsub::subscriber::MOST_REFUSED;
use harness::{ANY_PORT, TIMEOUT, run_test};
use metrics::clock::wall;
use metrics::line::Precision;
use metrics::query::{Groups, Query};
use metrics::reader::read;
use report::{expect_line, expect_status};
use simnet::rule::{expect, expect_that};
use simnet::test_kit::accept;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use zmq::test_process::TestProcess;

/// Starts a publisher that waits for one subscriber, and returns it with its `HOST:PORT`.
fn publisher(samples: &str, length: &str, name: &str) -> (TestProcess, String) {
    let args = ["publish", "-p", "0", "-i", samples, "-l", length, "-n", name, "--interval", "1ms"];
    let extra_args = ["--subscribers", "1", "--timeout", "30s", "--quiet"];
    let mut publisher = program::start(&[&args[..], &extra_args].concat());
    let line = publisher.wait_for("listening on tcp://127.0.0.1:");
    let address =
        line.split(' ').find_map(|word| word.strip_prefix("tcp://")).expect("the line contains the address");
    (publisher, address.to_string())
}

/// Runs a subscriber with the extra arguments `extra_args`, and returns its output and exit status.
fn subscribe(address: &str, extra_args: &[&str]) -> (Vec<String>, i32) {
    let endpoint = format!("tcp://{address}");
    program::start(&[&["subscribe", &endpoint, "--timeout", "30s", "--quiet"], extra_args].concat()).finish()
}

/// Waits for `publisher` to exit, and checks that it succeeded.
#[track_caller]
fn expect_success(publisher: TestProcess) {
    let (output, status) = publisher.finish();
    expect_status("the publisher exits successfully", 0, status, &output);
}

#[test]
fn publisher_disconnects_a_peer_that_announces_a_huge_frame() {
    let (publisher, address) = publisher("3", "5", "DATA");
    let mut peer = TcpStream::connect(&address).expect("the socket should be listening");
    peer.set_read_timeout(Some(TIMEOUT)).expect("could not set a read timeout");
    // A frame header that announces 2^62 bytes.
    let head = [2, 0x40, 0, 0, 0, 0, 0, 0, 0];
    peer.write_all(&[raw_peer::greeting(), raw_peer::ready("SUB"), head.to_vec()].concat())
        .expect("could not write to the connection");
    let ended = std::io::copy(&mut peer, &mut std::io::sink());
    let is_closed = !matches!(&ended, Err(error) if error.kind() == std::io::ErrorKind::WouldBlock);
    expect_that(
        "a peer that announces 2^62 bytes is disconnected",
        "the end of the connection",
        is_closed,
        ended,
    );
    let (output, status) = subscribe(&address, &[]);
    expect_line("another subscriber receives every sample", "3 samples, 0 missed", &output);
    expect_status("the other subscriber exits successfully", 0, status, &output);
    let (output, status) = publisher.finish();
    let line = "peers disconnected: 1; last reason: the peer announced a frame of 4611686018427387904 bytes, but the limit is 1073741824";
    expect_line("the publisher reports the disconnection", line, &output);
    expect_status("the publisher exits successfully", 0, status, &output);
}

#[test]
fn peer_with_an_unknown_socket_type_is_rejected_and_the_error_names_the_type() {
    let (publisher, address) = publisher("3", "5", "DATA");
    let mut peer = TcpStream::connect(&address).expect("the socket should be listening");
    peer.set_read_timeout(Some(TIMEOUT)).expect("could not set a read timeout");
    peer.write_all(&[raw_peer::greeting(), raw_peer::ready("STREAM")].concat())
        .expect("could not write to the connection");
    let ended = std::io::copy(&mut peer, &mut std::io::sink());
    let is_closed = !matches!(&ended, Err(error) if error.kind() == std::io::ErrorKind::WouldBlock);
    expect_that("a STREAM socket is disconnected", "the end of the connection", is_closed, ended);
    expect("another subscriber exits with status 0", 0, subscribe(&address, &[]).1);
    let (output, status) = publisher.finish();
    let message = "peers disconnected: 1; last reason: the peer is a ZeroMQ STREAM, but it must be one of ";
    let is_reported = output.iter().any(|line| line.starts_with(message));
    expect_that("the publisher names the type", message, is_reported, &output);
    expect_status("the publisher exits successfully", 0, status, &output);

    let listener = TcpListener::bind("127.0.0.1:0").expect("could not bind a port");
    let endpoint = format!("tcp://{}", listener.local_addr().expect("the socket should be listening"));
    let subscriber = program::start(&["subscribe", &endpoint, "--timeout", "30s"]);
    let mut peer = accept(&listener);
    peer.write_all(&[raw_peer::greeting(), raw_peer::ready("STREAM")].concat())
        .expect("could not write to the connection");
    let (output, status) = subscriber.finish();
    let message = "the peer is a ZeroMQ STREAM, but it must be one of ";
    let is_reported = output.iter().any(|line| line.contains(message));
    expect_that("the subscriber names the type", message, is_reported, &output);
    expect_status("the subscriber exits with an error", 2, status, &output);
}

/// A subscription that arrives while the publisher is closing must not reset the connection, which would
/// discard messages that the subscriber has not read yet.
#[test]
fn subscription_during_shutdown_loses_no_messages() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.expect("could not bind a port");
        let address = publisher.endpoint.trim_start_matches("tcp://");
        let mut peer = tokio::net::TcpStream::connect(address).await.expect("the socket should be listening");
        let subscribe = |topic: &[u8]| raw_peer::frame(&[&[1], topic].concat());
        let handshake = [raw_peer::greeting(), raw_peer::ready("SUB"), subscribe(b"")].concat();
        peer.write_all(&handshake).await.expect("could not write to the connection");
        publisher.wait_for(1).await.expect("the subscription should arrive");
        // Publish until all buffers between the publisher and the subscriber are full.
        let buffer = bytes::Bytes::from(vec![7; 60_000]);
        let mut sent = 0;
        while timeout(Duration::from_millis(100), publisher.send(buffer.clone())).await.is_ok() {
            sent += buffer.len();
        }
        let reading = async {
            sleep(Duration::from_millis(10)).await;
            peer.write_all(&subscribe(b"late")).await.expect("could not write to the connection");
            sleep(Duration::from_millis(100)).await;
            let mut all = Vec::new();
            peer.read_to_end(&mut all).await.map(|_| all.len())
        };
        let (closed, read) = tokio::join!(publisher.close(), reading);
        closed.expect("the publisher should close cleanly");
        let has_all = read.as_ref().is_ok_and(|read| *read > sent);
        expect_that(
            "the subscriber receives everything that was published",
            &format!("more than {sent} bytes"),
            has_all,
            read,
        );
    });
}

/// A heartbeat PING (ZeroMQ RFC 37) as libzmq sends it, and the PONG that must answer it.
const PING: &[u8] = b"\x04\x09\x04PING\x00\x0ahi";
const PONG: &[u8] = b"\x04\x07\x04PONGhi";

/// Reads from `stream` until the bytes `wanted` have arrived, and leaves what follows them for the next call.
fn read_until(stream: &mut TcpStream, wanted: &[u8]) {
    stream.set_read_timeout(Some(TIMEOUT)).expect("could not set a read timeout");
    let mut received = Vec::new();
    while !received.ends_with(wanted) {
        let mut byte = [0];
        let read = stream.read(&mut byte).unwrap_or_default();
        expect_that(
            "the expected bytes arrive before the connection ends",
            &wanted.escape_ascii().to_string(),
            read > 0,
            received.escape_ascii().to_string(),
        );
        received.extend(byte);
    }
}

#[test]
fn publisher_answers_heartbeats_and_keeps_sending() {
    let (publisher, address) = publisher("3", "5", "DATA");
    let mut peer = TcpStream::connect(&address).expect("the socket should be listening");
    let hello = [raw_peer::greeting(), raw_peer::ready("SUB"), PING.to_vec()];
    peer.write_all(&hello.concat()).expect("could not write to the connection");
    read_until(&mut peer, PONG);

    // The publisher waits for the subscription, so it cannot exit before the second PING has been sent.
    let subscription = raw_peer::frame(&[1]);
    peer.write_all(&[&subscription, PING].concat()).expect("could not write to the connection");
    read_until(&mut peer, b"END");
    drop(peer);
    expect_success(publisher);
}

#[test]
fn subscriber_answers_heartbeats_and_keeps_receiving() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("could not bind a port");
    let endpoint = format!("tcp://{}", listener.local_addr().expect("the socket should be listening"));
    let subscriber = program::start(&["subscribe", &endpoint, "--timeout", "30s"]);
    let mut peer = accept(&listener);
    peer.write_all(&[raw_peer::greeting(), raw_peer::ready("XPUB"), PING.to_vec()].concat())
        .expect("could not write to the connection");
    read_until(&mut peer, PONG);
    let samples =
        [include_bytes!("../buffers/topic-data.bin").as_slice(), include_bytes!("../buffers/topic-end.bin")];
    peer.write_all(&samples.map(raw_peer::frame).join(PING)).expect("could not write to the connection");
    let (output, _) = subscriber.finish();
    expect_that(
        "the subscriber receives samples between heartbeats",
        "1 sample, …",
        output.iter().any(|line| line.starts_with("1 sample")),
        &output,
    );
}

#[test]
fn peer_without_a_handshake_does_not_block_the_publisher() {
    let (publisher, address) = publisher("3", "5", "DATA");
    let mut silent = TcpStream::connect(&address).expect("the socket should be listening");
    // Read the start of the greeting, to be sure that the publisher has accepted the connection.
    silent.set_read_timeout(Some(TIMEOUT)).expect("could not set a read timeout");
    silent.read_exact(&mut [0; 10]).expect("the publisher should send its greeting");
    expect("another subscriber exits with status 0", 0, subscribe(&address, &[]).1);
    expect_success(publisher);
}

/// The 30 samples total 12 MB, more than the socket buffers hold, so the publisher must keep forwarding data
/// after its last `send` has returned.
#[test]
fn publisher_flushes_all_messages_before_it_exits() {
    let (publisher, address) = publisher("30", "100000", "DATA");
    let (output, status) = subscribe(&address, &[]);
    expect_line("the subscriber receives every sample", "30 samples, 0 missed", &output);
    expect_status("the subscriber receives END and exits successfully", 0, status, &output);
    expect_success(publisher);
}

/// Returns the number of latencies that `metrics report` finds in `file` with its default query.
fn latency_count(file: &Path) -> usize {
    let measurement = Some("delivery".to_string());
    let field = "latency_ns".to_string();
    let query = Query { measurement, field, by: vec!["topic".to_string()], ..Query::default() };
    let mut groups = Groups::default();
    read(file, Precision::Nanoseconds, |point| query.add(&point, &mut groups))
        .expect("the metrics file should be valid line protocol");
    groups.samples.values().map(Vec::len).sum()
}

#[test]
fn subscribers_write_different_series() {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let [near, far] = ["near", "far"].map(|name| {
        let (publisher, address) = publisher("1", "5", "DATA");
        let file = directory.path().join(name);
        subscribe(&address, &["--metrics", file.to_str().expect("the path is UTF-8")]);
        expect_success(publisher);
        std::fs::read_to_string(file).expect("the subscriber should write its file")
    });
    assert_ne!(near.split(' ').next(), far.split(' ').next());
}

#[test]
fn subscriber_reports_points_missing_from_its_metrics_file() {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    for (name, summary, expected) in [
        ("DATA", "metrics: 3 points written, 0 dropped", 0),
        ("a\nb", "metrics: 0 points written, 0 dropped, 3 not encodable", 1),
    ] {
        let (publisher, address) = publisher("3", "5", name);
        let file = directory.path().join("points");
        let (output, status) = subscribe(&address, &["--metrics", file.to_str().expect("the path is UTF-8")]);
        let is_reported = output.iter().any(|line| line.starts_with(summary));
        expect_that(format!("points of {name:?} are counted"), summary, is_reported, &output);
        expect_status("the exit status shows whether a point was lost", expected, status, &output);
        let found = if expected == 0 { 3 } else { 0 };
        expect("`metrics report` finds the points with its default query", found, latency_count(&file));
        expect_success(publisher);
    }
}

/// Publishes 10 samples with timestamps from `clock`. Returns the subscriber's output, and the number of
/// latencies in its metrics file.
fn subscribe_with_clock(clock: impl Fn() -> u64) -> (Vec<String>, usize) {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let file = directory.path().join("points");
    let mut subscriber = None;
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.expect("could not bind a port");
        let args = ["subscribe", &publisher.endpoint, "--metrics", file.to_str().expect("the path is UTF-8")];
        subscriber = Some(program::start(&args));
        publisher.wait_for(1).await.expect("the subscription should arrive");
        let plan = Plan { samples: 10, length: 5, name: "DATA".to_string(), interval: Duration::ZERO };
        publisher.publish(&plan, clock, |_| {}).await.expect("the subscriber should read the samples");
        publisher.close().await.expect("the publisher should close cleanly");
    });
    let (output, status) = subscriber.expect("the subscriber was started above").finish();
    expect_status("the subscriber exits successfully", 0, status, &output);
    expect_line("each sample has a metrics point", "metrics: 10 points written, 0 dropped", &output);
    (output, latency_count(&file))
}

#[test]
fn negative_latencies_are_recorded_and_explained() {
    let ahead = || wall::now_ns() as u64 + 3_600_000_000_000;
    let (output, latencies) = subscribe_with_clock(ahead);
    expect("the metrics file has every latency", 10, latencies);
    // The publisher's clock is an hour ahead, so the median latency is just above -3,600,000 ms.
    let measured = output.iter().any(|line| line.starts_with("latency: p50 -35"));
    expect_that("the percentiles are negative", "latency: p50 -35…", measured, &output);
    let line = "10 samples had a negative latency: the publisher's clock is ahead, or a timestamp is wrong";
    expect_line("the summary explains negative latencies", line, &output);
}

/// The subscriber assumes that it shares the publisher's clock only if the address is a loopback or IPC
/// address. The address 0.0.0.0 also reaches the local publisher, but is treated as a remote one.
#[test]
fn latency_summary_states_whether_two_clocks_are_involved() {
    for (host, suffix) in [
        ("127.0.0.1", "; measured on one clock"),
        ("0.0.0.0", "; includes the offset between two clocks, which lab 03 measures"),
    ] {
        let (publisher, address) = publisher("3", "5", "DATA");
        let (output, status) = subscribe(&address.replace("127.0.0.1", host), &[]);
        expect_status("the subscriber exits successfully", 0, status, &output);
        let line = output.iter().find(|line| line.starts_with("latency: p50 "));
        let is_reported = line.is_some_and(|line| line.ends_with(suffix));
        expect_that(
            format!("the latency line for a publisher at {host} names the clocks"),
            suffix,
            is_reported,
            &output,
        );
        expect_success(publisher);
    }
}

#[test]
fn sample_without_a_timestamp_has_no_latency() {
    let (output, latencies) = subscribe_with_clock(|| 0);
    expect("the metrics file has no latencies", 0, latencies);
    expect_line("the summary counts samples without a timestamp", "10 samples without a timestamp", &output);
    let measured = output.iter().any(|line| line.starts_with("latency: "));
    expect_that("the summary has no percentiles", "no latency line", !measured, &output);
}

#[test]
fn oversized_message_is_reported_with_the_flag_that_allows_it() {
    let (publisher, address) = publisher("3", "100", "DATA");
    let (output, status) = subscribe(&address, &["--max-bytes", "100"]);
    let line = "rejected: the buffer is larger than the limit of 100 bytes; next: raise --max-bytes";
    expect(
        "each oversized message is reported in one line",
        3,
        output.iter().filter(|output| *output == line).count(),
    );
    expect_line("the summary counts the rejected messages", "0 samples, 3 missed, 3 rejected", &output);
    expect_status("a subscriber that has rejected every sample fails", 1, status, &output);
    expect_success(publisher);
}

/// A number of samples so large that the publisher runs until it is stopped.
#[cfg(unix)]
const UNLIMITED_SAMPLES: &str = "4000000000";

#[cfg(unix)]
#[test]
fn interrupted_subscriber_prints_its_summary_and_writes_its_metrics() {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let file = directory.path().join("points");
    let (publisher, address) = publisher(UNLIMITED_SAMPLES, "5", "DATA");
    let endpoint = format!("tcp://{address}");
    let mut subscriber =
        program::start(&["subscribe", &endpoint, "--metrics", file.to_str().expect("the path is UTF-8")]);
    subscriber.wait_for("20 DATA ");
    subscriber.interrupt();
    let (output, status) = subscriber.finish();
    expect_status("the exit status shows the signal", 130, status, &output);
    let samples = output.iter().filter(|line| line.contains(" DATA [")).count();
    expect_that("the subscriber printed samples before the signal", "more than 20", samples > 20, samples);
    for line in
        [format!("{samples} samples, 0 missed"), format!("metrics: {samples} points written, 0 dropped")]
    {
        expect_line("the summary covers every printed sample", &line, &output);
    }
    expect("the metrics file has every latency", samples, latency_count(&file));
    drop(publisher);
}

#[cfg(unix)]
#[test]
fn interrupted_publisher_sends_end() {
    let (publisher, address) = publisher(UNLIMITED_SAMPLES, "5", "DATA");
    let mut subscriber = program::start(&["subscribe", &format!("tcp://{address}")]);
    subscriber.wait_for("20 DATA ");
    publisher.interrupt();
    let (output, status) = subscriber.finish();
    expect_status("the subscriber receives END and exits successfully", 0, status, &output);
    let missed = output.iter().any(|line| line.ends_with(" samples, 0 missed"));
    expect_that("the subscriber misses no sample", "0 missed", missed, &output);
    let (output, status) = publisher.finish();
    let counted = |line: &String| line.starts_with("published ") && line.ends_with(" samples and END");
    let counted = output.iter().any(counted);
    expect_that("the publisher prints its summary", "published …", counted, &output);
    expect_status("the publisher's exit status shows the signal", 130, status, &output);
}

/// Returns the write end of a pipe that is full, and its read end, which must stay open.
#[cfg(unix)]
fn full_pipe() -> (Stdio, tokio::net::unix::pipe::Receiver) {
    let (sender, receiver) = tokio::net::unix::pipe::pipe().expect("could not set up a pipe");
    while sender.try_write(&[b'\n'; 512]).is_ok() {}
    while sender.try_write(b"\n").is_ok() {}
    (sender.into_blocking_fd().expect("could not set up a pipe").into(), receiver)
}

/// The subscriber's output goes to a full pipe, as with `| less`, so it blocks in a write and cannot shut
/// down gracefully.
#[cfg(unix)]
#[test]
fn second_interrupt_forces_an_exit() {
    run_test(async {
        let mut publisher = Publisher::bind(ANY_PORT, TIMEOUT).await.expect("could not bind a port");
        let (full, _read_end) = full_pipe();
        let mut subscriber = program::start_with_stdout(&["subscribe", &publisher.endpoint], full);
        publisher.wait_for(1).await.expect("the subscription should arrive");
        subscriber.interrupt();
        subscriber.wait_for("press Ctrl-C again to force");
        subscriber.interrupt();
        expect("the second signal ends the subscriber with status 130", 130, subscriber.finish().1);
    });
}

/// Every write to Linux's `/dev/full` fails as if the disk were full.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: writes to /dev/full")]
fn failed_write_to_stdout_is_an_error() {
    let buffer = concat!(env!("CARGO_MANIFEST_DIR"), "/buffers/topic-data.bin");
    for args in [["read", buffer], ["show", buffer]] {
        let full =
            std::fs::OpenOptions::new().write(true).open("/dev/full").expect("could not open /dev/full");
        let (output, status) = program::start_with_stdout(&args, full.into()).finish();
        let is_reported = output.iter().any(|line| line.contains("No space left on device"));
        expect_that(format!("{args:?} reports that the disk is full"), "an error", is_reported, &output);
        expect_status("a failed write exits with status 2", 2, status, &output);
    }
}

#[test]
fn write_command_produces_the_same_end_marker_bytes_as_flatc() {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let file = directory.path().join("end");
    let path = file.to_str().expect("the path is UTF-8");
    for by in [&[][..], &["--by-hand"]] {
        let args = ["write", path, "--seq-no", "1001", "--ts", "2.5", "--name", "END", "--data", ""];
        let (output, status) = program::start(&[&args, by].concat()).finish();
        expect_status("an empty --data is accepted", 0, status, &output);
        let written = std::fs::read(&file).expect("the command should create the file");
        expect(
            "the file equals topic-end.bin",
            &include_bytes!("../buffers/topic-end.bin")[..],
            &written[..],
        );
    }
}

#[test]
fn write_command_accepts_a_negative_timestamp() {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let file = directory.path().join("negative");
    let path = file.to_str().expect("the path is UTF-8");
    let (output, status) = program::start(&["write", path, "--ts", "-1.5"]).finish();
    expect_status("a negative --ts is accepted", 0, status, &output);
    let (output, _) = program::start(&["read", path]).finish();
    let line = r#"seq_no 7, ts -1.5, name "DATA", data [0, 1, 2, 3, 4]"#;
    expect_line("the file has the negative timestamp", line, &output);
}

#[test]
fn show_command_does_not_label_a_truncated_vector_as_padding() {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let file = directory.path().join("truncated");
    // The vector's first element, which is 0, starts at position 48.
    std::fs::write(&file, &include_bytes!("../buffers/topic-data.bin")[..50])
        .expect("could not write the file");
    let (output, status) = program::start(&["show", file.to_str().expect("the path is UTF-8")]).finish();
    expect_status("a truncated buffer is invalid", 1, status, &output);
    let is_labeled = output.iter().any(|line| line.contains("48  00 00") && line.ends_with("not read"));
    expect_that("the rest of the vector is labeled", "`not read` at position 48", is_labeled, &output);
}

#[test]
fn maximum_size_limit_does_not_overflow() {
    let buffer = concat!(env!("CARGO_MANIFEST_DIR"), "/buffers/topic-data.bin");
    for command in ["show", "read"] {
        let (output, status) =
            program::start(&[command, buffer, "--max-bytes", &usize::MAX.to_string()]).finish();
        expect_status(&format!("`{command}` accepts a limit of usize::MAX"), 0, status, &output);
    }
}

#[test]
fn size_prefixed_buffer_is_read_and_shown() {
    const SEQ_NO_SLOT: u16 = 4;
    const TS_SLOT: u16 = 6;
    const DATA_SLOT: u16 = 10;
    let mut builder = flatbuffers::FlatBufferBuilder::new();
    // These words end the buffer. They are also a valid vtable and an empty table.
    let data = builder.create_vector(&[4_u32, 4]);
    let start = builder.start_table();
    builder.push_slot_always(DATA_SLOT, data);
    builder.push_slot_always(TS_SLOT, 1.5_f64);
    builder.push_slot_always(SEQ_NO_SLOT, 654_321_u32);
    let topic = builder.end_table(start);
    builder.finish_size_prefixed(topic, None);
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
    file.write_all(builder.finished_data()).expect("the disk has space");
    let path = file.path().display().to_string();

    for args in [&["read", &path][..], &["read", "--by-hand", &path], &["show", &path]] {
        let (output, status) = program::start(args).finish();

        expect_status("a size-prefixed buffer is accepted", 0, status, &output);
        for text in ["size prefix", "654321", "1.5"] {
            assert!(output.concat().contains(text), "no `{text}` in {output:?}");
        }
    }
}

#[test]
fn empty_table_is_not_taken_for_a_size_prefix() {
    let mut builder = flatbuffers::FlatBufferBuilder::new();
    let start = builder.start_table();
    let topic = builder.end_table(start);
    builder.finish(topic, None);
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
    file.write_all(builder.finished_data()).expect("the disk has space");

    for command in ["read", "show"] {
        let (output, status) = program::start(&[command, &file.path().display().to_string()]).finish();

        expect_status("an empty table is accepted", 0, status, &output);
        assert!(!output.concat().contains("size prefix"), "{output:?}");
    }
}

#[test]
fn subscriber_never_advises_cutting_a_prefix_off() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("could not bind a port");
    let endpoint = format!("tcp://{}", listener.local_addr().expect("the socket should be listening"));
    let subscriber = program::start(&["subscribe", &endpoint, "--timeout", "30s"]);
    let mut peer = accept(&listener);

    let zeros = raw_peer::frame(&[0; 16]).repeat(MOST_REFUSED as usize);
    peer.write_all(&[raw_peer::greeting(), raw_peer::ready("PUB"), zeros].concat())
        .expect("could not write to the connection");
    let (output, status) = subscriber.finish();

    expect_status("the subscriber gives up", 2, status, &output);
    let text = output.concat();
    assert!(text.contains("the last because a vtable") && !text.contains("remove"), "{:?}", output.last());
    assert!(text.ends_with("next: check the publisher's address"), "{:?}", output.last());
}

#[test]
fn unsuitable_schema_is_a_problem() {
    let buffer = include_bytes!("../buffers/station-goodbye.bin");
    let mut schema =
        flatbuf::schema::read::read(include_bytes!("../buffers/station.bfbs")).expect("a schema");
    schema.identifier = Some("OVEN".to_string());
    schema.root = None;

    let problems = flatbuf::anatomy::dissect::dissect(&schema, buffer).trouble;

    assert!(problems[0].contains("OVEN") && problems[1].contains("no root_type"), "{problems:?}");
}

#[test]
fn buffer_of_another_schema_is_not_a_topic() {
    let (output, status) = program::start(&["show", "buffers/shapes-all.bin"]).finish();
    expect_status("a misaligned value is a problem", 1, status, &output);
    assert!(output.concat().contains("is not aligned"), "{output:?}");

    let (output, status) = program::start(&["read", "--by-hand", "buffers/station-alarm.bin"]).finish();
    expect_status("a station's message is read", 0, status, &output);
    assert!(
        output.concat().contains("ignoring --by-hand") && output.concat().contains("Alarm"),
        "{output:?}"
    );
}
