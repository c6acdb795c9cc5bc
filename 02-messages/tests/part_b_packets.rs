//! Part B: the link between two real processes, over UDP.

mod assertions;

use assertions::require;
use simnet::ChildGuard;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::UdpSocket;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::channel;

fn link(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_messages"));
    command.arg("link").args(arguments).args(["--drop", "20", "--duplicate", "10", "--reorder", "20"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Reads the child's standard error until the child closes it.
fn read_stderr(mut stderr: impl Read) -> String {
    let mut text = String::new();
    stderr.read_to_string(&mut text).expect("stderr is UTF-8");
    text
}

#[track_caller]
fn expect_success(rule: &str, child: &mut Child, stderr: &str) {
    let status = child.wait().unwrap();
    require(rule, status.success(), "exit status: 0", format!("{status}; stderr: {stderr}"));
}

/// What ends the test's wait for the transfer.
#[derive(PartialEq)]
enum End {
    Sender,
    /// The receiver has exited before it has written the whole file.
    IncompleteOutput,
}

/// Runs the same code as the simulator between two programs on the loopback interface. Each end drops 20% of
/// its packets.
#[test]
fn part_b_link_transfers_data_intact_over_lossy_udp() {
    let file: Vec<u8> = (0..200_000_u32).flat_map(|number| number.to_be_bytes()).collect();

    // The receiver lingers until the test stops it, so the sender gets its last acknowledgment on a machine of
    // any speed. The timeouts apply only while the transfer makes no progress at all.
    let timeout_s = "20";
    let linger_ms = "20000";
    let mut receiver =
        ChildGuard::new(link(&["receive", "--timeout", timeout_s, "--linger", linger_ms]).spawn().unwrap());
    let mut errors = BufReader::new(receiver.stderr.take().expect("stderr is piped"));
    let mut line = String::new();
    errors.read_line(&mut line).unwrap();
    let address =
        line.trim().strip_prefix("listening on ").expect("the receiver prints its address").to_string();

    // The receiver must not adopt the source of a stray acknowledgment as its sender. The bytes are the
    // index of the variant `Ack`, followed by `of` and `next`.
    let stray_ack = [1, 0, 0];
    UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&stray_ack, &address).unwrap();

    // One thread collects the output of the receiver, and another waits for the sender to exit.
    let mut out = receiver.stdout.take().expect("stdout is piped");
    let length = file.len() as u64;
    let (output_ended, first_end) = channel();
    let sender_ended = output_ended.clone();
    let received = std::thread::Builder::new()
        .spawn(move || {
            let mut received = Vec::new();
            let result = out.by_ref().take(length).read_to_end(&mut received);
            if (received.len() as u64) < length {
                let _ = output_ended.send(End::IncompleteOutput);
            }
            result.map(|_| (received, out))
        })
        .unwrap();

    let mut sender = ChildGuard::new(link(&["send", &address, "--timeout", timeout_s]).spawn().unwrap());
    sender.stdin.take().expect("stdin is piped").write_all(&file).unwrap();
    let stderr = sender.stderr.take().expect("stderr is piped");
    let stderr = std::thread::Builder::new()
        .spawn(move || {
            let text = read_stderr(stderr);
            let _ = sender_ended.send(End::Sender);
            text
        })
        .unwrap();

    let rule = "the sender exits once all data is acknowledged";
    // If the receiver has failed, the sender would wait for it until its timeout.
    if first_end.recv() == Ok(End::IncompleteOutput) {
        expect_success(rule, &mut receiver, &format!("of the receiver: {}", read_stderr(errors)));
    }
    expect_success(rule, &mut sender, &stderr.join().expect("the reading thread does not panic"));

    let (mut received, mut out) = received.join().expect("the reading thread does not panic").unwrap();
    drop(receiver);
    out.read_to_end(&mut received).unwrap();
    let matching = file.iter().zip(&received).take_while(|(sent, received)| sent == received).count();
    require(
        "(B1) the receiver outputs exactly the bytes that were sent",
        received == file,
        format!("{} identical bytes", file.len()),
        format!("{} bytes, of which the first {matching} match", received.len()),
    );
}
