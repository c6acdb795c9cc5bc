//! The command `mcast`: the contract that all labs keep, and its experiments.

use mcast::node::Work;
use mcast::setup::Roles;
use mcast::source::{Pace, Source};
use mcast::{Data, Node, Packet, Timer, Tsi};
use serde_json::Value;
use simnet::lab::conformance;
use simnet::{Message, NodeId, Solo};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

#[test]
fn program_keeps_the_contract_of_all_labs() {
    conformance::check::<Roles>("08-mcast", env!("CARGO_BIN_EXE_mcast"), env!("CARGO_TARGET_TMPDIR"));
}

fn naks(experiment: &str, seed: &str) -> u64 {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("experiments").join(experiment);
    let mut command = Command::new(env!("CARGO_BIN_EXE_mcast"));
    command.args(["run", "--json", "--seed", seed, "--experiment"]).arg(path);
    let output = command.output().expect("the binary was built with this test");
    assert_eq!(output.status.code(), Some(0), "{experiment}, seed {seed}: {output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("the report is all it prints");
    for (receiver, got) in report["outcome"].as_object().expect("an object") {
        assert!(
            receiver == "messages" || *got == format!("got {}", report["outcome"]["messages"]),
            "{report}"
        );
    }
    report["messages"]["NAK"]["count"].as_u64().expect("something was lost")
}

#[test]
fn every_receiver_gets_every_message_in_every_experiment() {
    for seed in ["1", "2", "3", "7"] {
        naks("default.toml", seed);
        assert!(naks("repair.toml", seed) <= 2, "both receivers lack the same packet");
        assert!(naks("storm-of-naks.toml", seed) >= 150, "none of fifty receivers waits");
    }
}

/// Receivers that know the source ask for its first packet as for any other.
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
    let mut heard = names(&begin);
    heard.extend(names(&waits));
    while !heard.contains(&"ODATA") {
        let (timer, sent) = source.next_alarm().expect("the source goes on by itself");
        assert_eq!(timer, Timer::Heartbeat);
        heard.extend(names(&sent));
    }
    let spms = heard.iter().take_while(|name| **name == "SPM").count();
    assert!(spms >= 4 && heard[spms] == "ODATA", "{heard:?}");
}

#[test]
fn wrong_endpoints_are_refused_with_an_example() {
    for (endpoint, says) in [
        ("epgm://eth0", "in quotes"),
        ("epgm://nowhere0;239.192.1.1:5555", "the interface must be one with an IPv4 address: "),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_mcast"));
        let output = command.args(["subscribe", endpoint]).output().expect("it starts");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains(says), "{endpoint}: {said}");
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
