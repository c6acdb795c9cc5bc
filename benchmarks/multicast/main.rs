//! Compares lab 08 with libzmq's OpenPGM transport: the throughput of one source, and the time from a NAK to
//! the retransmission.
//!
//! The hosts are two network namespaces. Their link is lossless for the throughput measurement, and drops 10%
//! of the packets for the NAK measurement. The latter always uses lab 08's receiver, whose trace records when
//! it sent each NAK and when the repair arrived. The benchmark needs root on Linux, `libzmq3-dev`,
//! `python3-zmq` and `vde-wirefilter`.

#![allow(clippy::float_arithmetic, reason = "rates and ratios are only printed")]
#![allow(clippy::disallowed_methods, reason = "measured times are converted to floats for printing")]

#[path = "../stats.rs"]
mod stats;

use serde_json::Value;
use simnet::test_kit::cargo_build;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

const MESSAGES: u32 = 1_000_000;
const ROUNDS: usize = 5;

fn on_two_hosts(loss: &str, first: &str, second: &str) -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mcast_interop/two_hosts.sh");
    let output = Command::new("timeout")
        .env("ONLY_LOSS", "1")
        .args([
            "--signal=KILL",
            "120",
            "unshare",
            "-nmpf",
            "--kill-child",
            "--mount-proc",
            script,
            loss,
            first,
            second,
        ])
        .output()
        .expect("`timeout` is installed");
    assert!(output.status.success(), "{first} | {second}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Parses a subscriber's output. Returns its messages per second, and whether it received all messages.
fn speed(output: &str) -> (u64, bool) {
    let words: Vec<&str> = output.split_whitespace().collect();
    let number = |index: usize| words.get(index).and_then(|word| word.parse().ok()).unwrap_or(0_u64);
    (number(2), number(0) == u64::from(MESSAGES))
}

/// Returns the times from a NAK to the repair of its packet, in microseconds, from the receiver's trace.
fn repairs(folder: &Path) -> Vec<u64> {
    let mut asked = BTreeMap::new();
    let mut repairs = Vec::new();
    for file in std::fs::read_dir(folder).expect("it was recorded") {
        let text =
            std::fs::read_to_string(file.expect("it can be listed").path()).expect("the text is UTF-8");
        for event in text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            let at = event["at"].as_u64().unwrap_or(0);
            let body = &event["body"];
            match (event["kind"].as_str(), event["name"].as_str()) {
                (Some("send"), Some("NAK")) => {
                    asked.extend(
                        body["sqns"]
                            .as_array()
                            .into_iter()
                            .flatten()
                            .filter_map(|sqn| Some((sqn.as_u64()?, at))),
                    );
                }
                (Some("send"), Some("RDATA")) => {
                    repairs.extend(
                        body["sqn"].as_u64().and_then(|sqn| asked.remove(&sqn)).map(|then| at - then),
                    );
                }
                _ => {}
            }
        }
    }
    repairs
}

fn main() {
    let scratch = tempfile::tempdir().expect("there is a folder for temporary files");
    let ours = cargo_build(&["-p", "lab-mcast", "--release"]).display().to_string();
    let theirs = scratch.path().join("thr").display().to_string();
    let compiled = Command::new("cc")
        .args([
            "-O2",
            "-o",
            &theirs,
            concat!(env!("CARGO_MANIFEST_DIR"), "/../benchmarks/multicast/thr.c"),
            "-lzmq",
        ])
        .status();
    assert!(
        compiled.expect("there is a C compiler").success(),
        "libzmq's headers are missing: sudo apt-get install libzmq3-dev"
    );

    let here = "'epgm://10.77.0.1;239.192.1.1:5555'";
    let there = "'epgm://10.77.0.2;239.192.1.1:5555'";
    let flags = "--rate 2000000 --recovery 1000";
    let mut fast = Vec::new();
    let mut slow = Vec::new();
    let mut stuck = 0;
    for _ in 0..ROUNDS {
        let publish =
            format!("sleep 1; exec {ours} publish {here} --messages {MESSAGES} {flags} --linger 60000");
        let subscribe =
            format!("exec {ours} subscribe {there} --messages {MESSAGES} --count --timeout 60 {flags}");
        let (rate, all) = speed(&on_two_hosts("none", &publish, &subscribe));
        assert!(all, "lab 08's subscriber missed a message");
        fast.push(rate);
        let output = on_two_hosts(
            "none",
            &format!("exec {theirs} publish 10.77.0.1 {MESSAGES}"),
            &format!("exec {theirs} subscribe 10.77.0.2 {MESSAGES}"),
        );
        let (rate, all) = speed(&output);
        slow.push(rate);
        stuck += usize::from(!all);
    }
    let fast = stats::median_by(fast, |rate| *rate as f64);
    let slow = stats::median_by(slow, |rate| *rate as f64);
    println!("100-byte messages per second, median of {ROUNDS} rounds of {MESSAGES}:");
    println!(
        "  ours {fast}, libzmq {slow}: {}.{} times as many",
        fast / slow.max(1),
        fast * 10 / slow.max(1) % 10
    );
    println!("  rounds in which a subscriber missed messages: ours 0, libzmq {stuck}");

    println!("from a NAK to its repair, at a loss of 10 % on a quiet link, median:");
    let python = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mcast_interop/epgm.py");
    let flags = "--rate 10000 --recovery 10000";
    for (name, publish) in [
        (
            "ours",
            format!(
                "sleep 1; exec {ours} publish {here} --topic topic --messages 2000 {flags} --linger 60000"
            ),
        ),
        ("libzmq", format!("sleep 1; exec /usr/bin/python3 {python} publish 10.77.0.1 2000")),
    ] {
        let traces = scratch.path().join(name);
        let subscribe = format!(
            "exec {ours} subscribe {there} --messages 2000 --count --timeout 60 {flags} --trace {}",
            traces.display()
        );
        on_two_hosts("10", &publish, &subscribe);
        let repairs = repairs(&traces);
        println!(
            "  {name} {} µs, of {} repairs",
            stats::median(repairs.iter().map(|us| *us as f64)),
            repairs.len()
        );
    }
}
