//! Runs lab 08's programs against libzmq's `epgm` sockets, in both roles, over a link that drops, duplicates
//! and reorders packets.
//!
//! The two hosts are network namespaces that exist only during the test.

use simnet::test_kit::{TIMEOUT, cargo_build};
use std::process::Command;

const MESSAGES: u32 = 300;
/// The same rate and recovery window as in `epgm.py`.
const FLAGS: &str = "--rate 10000 --recovery 10000";

/// Returns the path of the `mcast` binary, which is built on first use.
fn mcast() -> String {
    cargo_build(&["-p", "lab-mcast"]).display().to_string()
}

/// Runs each command on its own host, with `loss` percent packet loss, and returns the lines that the second
/// prints.
fn on_two_hosts(loss: u32, first: &str, second: &str) -> Vec<String> {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mcast_interop");
    let scratch = tempfile::tempdir().expect("create a directory");
    let ready = scratch.path().join("ready").display().to_string();
    // Delay the publisher until the second host has joined the multicast group.
    let first = format!("until [ -e {ready} ]; do sleep 0.1; done; {first}");
    let second =
        format!("(until grep -qi 0101C0EF /proc/net/igmp; do sleep 0.1; done; touch {ready}) & {second}");
    let output = Command::new("timeout")
        .args([
            "--signal=KILL",
            &TIMEOUT.as_secs().to_string(),
            "unshare",
            "-nmpf",
            "--kill-child",
            "--mount-proc",
        ])
        .arg(format!("{dir}/two_hosts.sh"))
        .args([&loss.to_string(), &first, &second])
        .output()
        .expect("run `timeout`");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{first} | {second}, loss {loss}%: {}\n{stderr}", output.status);
    String::from_utf8_lossy(&output.stdout).lines().map(str::to_string).collect()
}

/// Asserts that every message number arrived exactly once and in order.
fn assert_complete(numbers: &[String], what: &str) {
    let all: Vec<String> = (0..MESSAGES).map(|number| number.to_string()).collect();
    assert!(numbers == all, "{what}: expected 0 to {}, got {numbers:?}", MESSAGES - 1);
}

fn check_both_directions(loss: u32) {
    let python = format!("/usr/bin/python3 {}/tests/mcast_interop/epgm.py", env!("CARGO_MANIFEST_DIR"));
    // The subscriber's socket exists before the first message is sent. Both publishers keep sending repairs
    // until the test kills them.
    let publish = format!(
        "exec {} publish 'epgm://10.77.0.1;239.192.1.1:5555' --topic topic --messages {MESSAGES} --linger 120000 {FLAGS}",
        mcast()
    );
    let got = on_two_hosts(loss, &publish, &format!("exec {python} subscribe 10.77.0.2 {MESSAGES}"));
    assert_complete(&got, &format!("our publisher to libzmq, loss {loss}%"));

    let subscribe = format!(
        "exec {} subscribe 'epgm://10.77.0.2;239.192.1.1:5555' topic --messages {MESSAGES} --timeout 60 {FLAGS}",
        mcast()
    );
    let got = on_two_hosts(loss, &format!("exec {python} publish 10.77.0.1 {MESSAGES}"), &subscribe);
    let numbers: Vec<String> = got
        .iter()
        .map(|line| line.strip_prefix("topic\t").expect("two parts").trim_end_matches('.').to_string())
        .collect();
    assert_complete(&numbers, &format!("libzmq to our subscriber, loss {loss}%"));
}

macro_rules! losses {
    ($($test:ident: $loss:literal,)*) => {
        $(
            #[test]
            #[ignore = "needs Linux as root, python3-zmq with pgm and vde-wirefilter; run: cargo test -p peers --test mcast_interop -- --ignored"]
            fn $test() {
                check_both_directions($loss);
            }
        )*
    };
}

losses! {
    epgm_without_loss: 0,
    epgm_with_10_percent_loss: 10,
    epgm_with_30_percent_loss: 30,
    epgm_with_50_percent_loss: 50,
}
