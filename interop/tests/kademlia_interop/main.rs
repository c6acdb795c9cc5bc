//! Runs lab 05's nodes in a network of the Python package `kademlia`, and Python nodes in a network of ours.
//!
//! The package is installed from PyPI under `target/`. All nodes run on loopback.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

#[path = "../python_nodes/mod.rs"]
mod python_nodes;

use kademlia::front::dht::{Dht, Plan};
use kademlia::node::Node;
use kademlia::rules::Rules;
use kademlia::{Address, Id, Settings, Value};
use python_nodes::Python;
use serde_json::json;
use simnet::local::recording::collect;
use simnet::local::replay::Replay;
use simnet::test_kit::{TIMEOUT, reserve_ports};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// Returns test values, each paired with its Python `repr`.
fn values() -> Vec<(Value, &'static str)> {
    vec![
        (Value::Int(0), "0"),
        (Value::Int(-70_000_000_000), "-70000000000"),
        (Value::Int(i128::from(u64::MAX)), "18446744073709551615"),
        (Value::Float(2.0f64.to_bits()), "2.0"),
        (Value::Bool(true), "True"),
        (Value::Bool(false), "False"),
        (Value::from(""), "''"),
        (Value::from("héllo"), "'héllo'"),
        (Value::Bytes(vec![0, 255, 10]), "b'\\x00\\xff\\n'"),
    ]
}

fn any_port() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, 0))
}

/// Starts `count` Python nodes on consecutive ports from `first`. They join the network of `seed`, or form a
/// new one.
fn python(first: u16, count: u16, seed: Option<SocketAddr>) -> Python {
    let mut arguments = vec![first.to_string(), count.to_string()];
    arguments.extend(seed.iter().flat_map(|seed| [seed.ip().to_string(), seed.port().to_string()]));
    Python::start("kademlia==2.2.3", "kademlia_interop/peer.py", &arguments).0
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test kademlia_interop -- --include-ignored"]
async fn our_node_joins_a_network_of_python_nodes() {
    let first = reserve_ports(12);
    let mut python = python(first, 12, None);
    let traces = Path::new(env!("CARGO_TARGET_TMPDIR")).join("kademlia-traces");
    let _ = std::fs::remove_dir_all(&traces);
    let mut plan = Dht::listening(any_port()).joining([SocketAddr::from((Ipv4Addr::LOCALHOST, first))]);
    plan.traces = Some(traces.clone());
    let mut dht = Dht::start(plan.clone()).await.unwrap();
    let contacts = dht.joined(TIMEOUT).await.unwrap();
    assert!(contacts >= 10, "our node knows only {contacts} of 12 nodes");
    for (number, (value, repr)) in values().into_iter().enumerate() {
        let ours = format!("ours {number}");
        let theirs = format!("theirs {number}");
        let copies = dht.put(Id::of(&ours), value.clone()).await.unwrap();
        assert!(copies >= 12, "{repr} has {copies} copies");
        assert_eq!(
            python.ask(json!({"node": number, "get": ours})),
            json!(repr),
            "Python reads the value that we stored"
        );
        assert_eq!(python.ask(json!({"node": number, "set": theirs, "value": repr})), json!(true));
        assert_eq!(
            dht.get(Id::of(&theirs)).await.unwrap().0,
            Some(value),
            "we read the value that Python stored: {repr}"
        );
    }
    assert_eq!(dht.get(Id::of("nothing")).await.unwrap().0, None);
    assert_eq!(python.ask(json!({"node": 3, "get": "nothing"})), json!("None"));
    dht.stop().await.unwrap();

    // Replay our node's trace to check that the invariants also hold with third-party peers.
    let trace = collect(&traces, &[]).unwrap().expect("a trace was recorded");
    let cluster = plan.cluster();
    let mut rules = Rules::new(plan.settings.k, plan.settings.lifetime);
    let replay = Replay::<Node>::run(&trace, &cluster, vec![&mut rules]).unwrap();
    assert_eq!(replay.violation(), None);
    assert!(replay.tally().messages().count > 100, "{:?}", replay.tally().by_name());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test kademlia_interop -- --include-ignored"]
async fn python_nodes_join_a_network_of_ours() {
    let mut ours = vec![Dht::start(Dht::listening(any_port())).await.unwrap()];
    let seed = ours[0].address();
    for _ in 0..5 {
        let mut dht = Dht::start(Dht::listening(any_port()).joining([seed])).await.unwrap();
        dht.joined(TIMEOUT).await.unwrap();
        ours.push(dht);
    }
    let mut python = python(reserve_ports(3), 3, Some(seed));
    assert!(python.ask(json!({"node": 0})).as_u64() >= Some(6), "a Python node should know our 6 nodes");
    for (number, (value, repr)) in values().into_iter().enumerate() {
        let set = number % 6;
        let got = (number + 3) % 6;
        let mine = format!("mine {number}");
        let theirs = format!("theirs {number}");
        ours[set].put(Id::of(&mine), value.clone()).await.unwrap();
        assert_eq!(
            python.ask(json!({"node": number % 3, "get": mine})),
            json!(repr),
            "Python reads the value that we stored"
        );
        assert_eq!(python.ask(json!({"node": number % 3, "set": theirs, "value": repr})), json!(true));
        assert_eq!(
            ours[got].get(Id::of(&theirs)).await.unwrap().0,
            Some(value),
            "we read the value that Python stored: {repr}"
        );
    }
    // The largest value that fits the package's message size limit, then one byte more.
    let largest = Value::Bytes(vec![7; 8_137]);
    ours[1].put(Id::of("long"), largest.clone()).await.unwrap();
    assert_eq!(ours[4].get(Id::of("long")).await.unwrap().0, Some(largest));
    let error = ours[1].put(Id::of("longer"), Value::Bytes(vec![7; 8_138])).await.unwrap_err();
    assert!(error.to_string().contains("8192 bytes or fewer, got 8193"), "{error}");
    for dht in ours {
        dht.stop().await.unwrap();
    }
}

/// Joins as a client, looks up `key` and leaves, like `kademlia get`. Returns the value and the queried nodes.
/// A client joins with a single ping to `seed`, so only the queried nodes can delay it.
async fn ask(seed: SocketAddr, key: &str, request_timeout: Duration) -> (Option<Value>, Vec<Address>) {
    let settings = Settings { patience: request_timeout, ..Settings::default() };
    let plan = Plan { settings, ..Dht::listening(any_port()) };
    let mut client = Dht::start(plan.joining([seed]).as_client()).await.unwrap();
    client.joined(TIMEOUT).await.unwrap();
    let (value, steps) = client.get(Id::of(key)).await.unwrap();
    client.stop().await.unwrap();
    (value, steps.iter().map(|step| step.node).collect())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test kademlia_interop -- --include-ignored"]
async fn our_clients_occupy_one_routing_table_entry_of_a_python_node() {
    let first = reserve_ports(4);
    let mut python = python(first, 4, None);
    assert_eq!(python.ask(json!({"node": 1, "set": "color", "value": "'red'"})), json!(true));
    let seed = SocketAddr::from((Ipv4Addr::LOCALHOST, first));
    for _ in 0..30 {
        let (value, queried) = ask(seed, "color", TIMEOUT).await;
        assert_eq!(value, Some(Value::from("red")));
        assert_eq!(queried, [Address::from(seed)], "the bootstrap node has the value");
    }
    for node in 0..4 {
        let contacts = python.ask(json!({"node": node}));
        assert!(
            contacts.as_u64() <= Some(4),
            "node {node} has {contacts} contacts, expected at most 3 peers and 1 client"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test kademlia_interop -- --include-ignored"]
async fn dead_python_nodes_do_not_delay_lookups() {
    let settings = Settings {
        patience: Duration::from_millis(200),
        refresh: Duration::from_mins(6),
        ..Settings::default()
    };
    let plan = || Plan { settings, ..Dht::listening(any_port()) };
    let mut first = Dht::start(plan()).await.unwrap();
    let seed = first.address();
    let mut second = Dht::start(plan().joining([seed])).await.unwrap();
    second.joined(TIMEOUT).await.unwrap();
    second.put(Id::of("color"), Value::from("red")).await.unwrap();
    drop(python(reserve_ports(30), 30, Some(seed)));
    let (value, queried) = ask(seed, "color", TIMEOUT).await;
    assert_eq!(value, Some(Value::from("red")));
    assert_eq!(queried, [Address::from(seed)], "the bootstrap node has the value");
    // Looking up a missing key queries all of the closest contacts, and so waits for dead ones to time out.
    // Nodes ping the contacts that they return and drop the dead ones, so later lookups query only live nodes.
    // The deadline is long before the periodic check of all contacts, which would also drop the dead ones.
    let live = BTreeSet::from([seed, second.address()].map(Address::from));
    let deadline = Instant::now() + Duration::from_secs(18);
    loop {
        let (_, queried) = ask(seed, "nothing", settings.patience).await;
        if BTreeSet::from_iter(queried.iter().copied()) == live {
            break;
        }
        assert!(Instant::now() < deadline, "expected queries to {live:?} only, got {queried:?}");
    }
    assert_eq!(first.get(Id::of("color")).await.unwrap().0, Some(Value::from("red")));
    first.stop().await.unwrap();
    second.stop().await.unwrap();
}
