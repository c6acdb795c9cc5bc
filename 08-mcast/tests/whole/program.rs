//! Tests the `mcast` command: the interface that all labs share, and the lab's experiments.

use mcast::node::Work;
use mcast::setup::Roles;
use mcast::source::{Pace, Source};
use mcast::{Data, Node, Packet, Timer, Tsi};
use serde_json::Value;
use simnet::lab::conformance;
use simnet::lab::hand_calculation::{
    FIVE_MS, Logged, assert_latencies, assert_outage, simulate, under_faults,
};
use simnet::{Message, NodeId, Solo};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Output};

#[test]
fn program_passes_the_conformance_test() {
    conformance::check::<Roles>("08-mcast", env!("CARGO_BIN_EXE_mcast"), env!("CARGO_TARGET_TMPDIR"));
}

#[test]
fn workload_pads_its_messages_to_any_allowed_length() {
    for (length, expected) in [(0, 2), (5, 5), (100_000, 100_000)] {
        let message = Work { length, ..Work::default() }.message(42);
        assert_eq!(message[1].0.len(), expected);
        assert_eq!(Work::number(&message), Some(42));
    }
}

#[test]
fn message_with_damaged_padding_has_no_number() {
    let mut message = Work::default().message(42);
    message[1] = b"42..x.".to_vec().into();
    assert_eq!(Work::number(&message), None);
}

fn naks(experiment: &str, seed: &str) -> u64 {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("experiments").join(experiment);
    let mut command = Command::new(env!("CARGO_BIN_EXE_mcast"));
    command.args(["run", "--json", "--seed", seed, "--experiment"]).arg(path);
    let output = command.output().expect("the binary was built with this test");
    assert_eq!(output.status.code(), Some(0), "{experiment}, seed {seed}: {output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("the output is a JSON report");
    let nodes = report["nodes"].as_array().expect("an array").iter().filter_map(Value::as_str);
    for receiver in nodes.filter(|node| node.starts_with('r')) {
        assert_eq!(report["outcome"][receiver], format!("got {}", report["outcome"]["messages"]), "{report}");
    }
    report["messages"]["NAK"]["count"].as_u64().expect("the run has NAKs")
}

#[test]
fn every_receiver_gets_every_message_in_every_experiment() {
    for seed in ["1", "2", "3", "7"] {
        naks("default.toml", seed);
        assert!(naks("repair.toml", seed) <= 2, "2 receivers send at most 2 NAKs for one shared loss");
        assert!(
            naks("storm-of-naks.toml", seed) >= 150,
            "without a back-off, 50 receivers each send a NAK for 3 packets"
        );
    }
}

/// A publisher sends several source path messages (SPMs) before any data. They let receivers join before the
/// first data packet, so that they can recover it if it is lost.
#[test]
fn publisher_announces_itself_before_its_first_data() {
    let names =
        |sent: &[simnet::solo::Sent<Packet>]| sent.iter().map(|sent| sent.message.name()).collect::<Vec<_>>();
    let pace = Pace { rate: 1_000_000, burst: 1_000_000, window: 10 };
    let make = move || Node::Source {
        source: Box::new(
            Source::new(Tsi { gsi: *b"source", port: 1 }, Ipv4Addr::LOCALHOST, vec![NodeId(1)], pace)
                .announced(4),
        ),
        work: Work::default(),
        sent: 0,
    };
    let (mut source, begin) = Solo::start(NodeId(0), make);
    let message = vec![Data::from(b"news".to_vec())];
    let waits = source.receive(NodeId(2), Packet::Publish(vec![message]));
    let mut packets = names(&begin);
    packets.extend(names(&waits));
    while !packets.contains(&"ODATA") {
        let (timer, sent) = source.fire_next_timer().expect("the heartbeat timer is set");
        assert_eq!(timer, Timer::Heartbeat);
        packets.extend(names(&sent));
    }
    let spms = packets.iter().take_while(|name| **name == "SPM").count();
    assert!(spms >= 4 && packets[spms] == "ODATA", "{packets:?}");
}

#[test]
fn invalid_endpoints_are_usage_errors() {
    for (endpoint, expected) in [
        ("epgm://eth0", "in quotes"),
        ("epgm://nowhere0;239.192.1.1:5555", "no interface `nowhere0` has an IPv4 address; choose one of: "),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_mcast"));
        let output = command.args(["subscribe", endpoint]).output().expect("it starts");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && stderr.contains(expected), "{endpoint}: {stderr}");
    }
}

#[test]
fn multicast_costs_the_source_the_same_for_any_number_of_receivers() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mcast"));
    let output =
        command.args(["links", "--receivers", "1,20", "--messages", "50"]).output().expect("it starts");
    let text = String::from_utf8_lossy(&output.stdout);
    let rows: Vec<Vec<u64>> = text
        .lines()
        .skip(2)
        .map(|line| line.split_whitespace().map(|number| number.parse().expect("a number")).collect())
        .collect();
    let [one, twenty] = &rows[..] else { panic!("expected two rows: {text}") };
    assert_eq!(one[1], twenty[1], "{text}");
    assert_eq!(20 * one[2], twenty[2], "{text}");
    assert!(twenty[3] < twenty[4], "{text}");
}

/// Runs 4 receivers on a topology with the keys `topology`. Each `test` has its own file.
fn run_on_topology(test: &str, topology: &str, flags: &[&str]) -> Output {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("mcast-{test}.toml"));
    std::fs::write(&file, format!("[roles]\nreceivers = 4\n[topology]\n{topology}")).expect("it is writable");
    let mut command = Command::new(env!("CARGO_BIN_EXE_mcast"));
    command.args(["run", "--json", "--experiment"]).arg(file).args(flags).output().expect("it starts")
}

#[test]
fn multicast_crosses_the_link_of_the_source_once() {
    let source_bytes = |topology: &str| {
        let output = run_on_topology("once", &format!("delay = '1ms'\n{topology}"), &[]);
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        let report: Value = serde_json::from_slice(&output.stdout).expect("the output is a JSON report");
        report["link_counters"]["h1>s1"]["bytes"].as_u64().expect("the report has counters")
    };
    assert_eq!(source_bytes("multicast = false"), 4 * source_bytes("multicast = true"));
}

#[test]
fn run_reports_a_topology_that_misleads_or_that_the_world_cannot_honor() {
    let cases: [(&str, &[&str], i32, &str); 4] = [
        ("", &[], 0, "warning: this protocol multicasts"),
        ("multicast = true", &["--transport", "tcp"], 2, "topology.multicast needs the datagram transport"),
        (
            "traffic = [{ from = 'h1', to = 'h2', udp = '1mbit' }]",
            &[],
            2,
            "topology.traffic needs the mininet",
        ),
        ("", &["--exec", "h1 true"], 2, "--exec needs the hosts of the mininet world"),
    ];
    for (topology, flags, status, expected) in cases {
        let output = run_on_topology("reports", topology, flags);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(status) && stderr.contains(expected), "{topology}: {stderr}");
    }
}

#[test]
fn measured_packet_takes_one_message_to_each_receiver_and_counts_at_no_source() {
    let roles = "roles = { sources = 2, receivers = 3, messages = 10 }";
    let report = simulate(env!("CARGO_BIN_EXE_mcast"), &format!("{roles}{FIVE_MS}"));
    assert_latencies(&report, &["ODATA to arrival: 60 samples, median 5ms, longest 5ms"]);
    assert_eq!(report.outcome["repairs"], 0);
}

#[test]
fn measured_repair_counts_once_for_all_receivers() {
    // All receivers miss the packet that is sent at 320 ms. One RDATA packet repairs that.
    let experiment = "roles = { receivers = 3, messages = 10 }\n\
        faults = [{ fault = 'filter', message = 'ODATA', at = '315ms', duration = '10ms' }]";
    let report = simulate(env!("CARGO_BIN_EXE_mcast"), &format!("{experiment}{FIVE_MS}"));
    assert_eq!(report.messages["RDATA"].count, 3);
    assert_eq!(report.outcome["repairs"], 1);
    assert_eq!(report.outcome["measures"], serde_json::json!({"delivered": 30, "unrecoverable": 0}));
}

#[test]
fn packets_before_a_late_join_have_failed() {
    // The source sends at 300, 310, … ms, so r1 joins with the sixth packet.
    let experiment = "roles = { receivers = 1, messages = 10 }\n\
        faults = [{ fault = 'isolate', node = 'r1', at = '0s', duration = '348ms' }]";

    let run = Logged::of(env!("CARGO_BIN_EXE_mcast"), &format!("{experiment}{FIVE_MS}"), false);

    assert_eq!((run.count("failed"), run.count("ok")), (5, 5));
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_mcast");
    let roles = "limit = '1m'\nroles = { sources = 2, receivers = 3, messages = 100, window = 20 }";
    under_faults(program, roles, &["s1", "r1", "r2"], &["r1", "r3"], 200..1_000, |run| {
        // A receiver that crashes reports neither the packets that it was still missing, nor those before it joins again.
        let reported = run.report.outcome["measures"]["unrecoverable"].as_u64().unwrap();
        let failed_at_r2 = run.count_if(|row| row.receiver == "r2" && row.outcome == "failed");
        assert!((failed_at_r2..=run.count("failed")).contains(&reported), "{reported} are reported");
        // Each packet goes to the 3 receivers and to the other source.
        assert_eq!(run.report.messages["ODATA"].count / 4 * 3, run.rows.len() as u64);
        // Each packet holds one message, and r2 never restarts.
        let arrived = run.count_if(|row| row.receiver == "r2" && row.outcome == "ok");
        assert_eq!(
            run.report.outcome["r2"].as_str().unwrap().split(',').next(),
            Some(&*format!("got {arrived}"))
        );
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // The source sends every 10 ms.
    let roles = "roles = { receivers = 3, messages = 200 }";
    assert_outage(env!("CARGO_BIN_EXE_mcast"), roles, "s1", 502..1_502, 10);
}

#[test]
fn measured_losses_survive_the_crash_of_their_receiver() {
    // r1 misses the packets from 510 ms on. That of 800 ms is still on its way at the crash, and 49 more follow.
    let experiment = "roles = { receivers = 2, messages = 100 }\n\
        faults = [{ fault = 'isolate', node = 'r1', at = '507ms' }, { fault = 'crash', node = 'r1', at = '802ms' }]";
    let report = simulate(env!("CARGO_BIN_EXE_mcast"), &format!("{experiment}{FIVE_MS}"));

    let counts = report.times.operations.unwrap();
    assert_eq!((counts.failed, counts.skipped, report.times.gap_us), (29, 50, Some(297_000)));
}
