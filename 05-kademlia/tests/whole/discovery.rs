//! Runs lab 01's publishers and subscribers as processes on loopback, with discovery through the DHT.

use kademlia::front::dht::Dht;
use kademlia::{Id, Value};
use simnet::test_kit::{Program, TIMEOUT, reserve_ports};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::Duration;
use zmq::middleware::message::{Endpoint, Provider, to_bytes};
use zmq::middleware::topic::Topic;

/// Starts a `kademlia` command with `node` as its bootstrap node.
fn start(node: &Dht, line: &str) -> Program {
    let port = node.address().port().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_kademlia"));
    Program::start(command.args(line.split_whitespace()).args(["-p", &port]))
}

/// Waits for `program` to exit successfully. Returns its unread standard output, followed by its standard error.
fn printed(mut program: Program) -> String {
    program.expect_exit(0);
    let stdout: String = program.stdout.rest().into_iter().map(|line| line + "\n").collect();
    stdout + &program.log()
}

async fn network() -> Dht {
    Dht::start(Dht::listening(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn subscribers_find_publishers_by_topic_and_miss_nothing() {
    let node = network().await;
    let early = start(&node, "subscribe weather");
    let publishes = |line: &str| start(&node, &format!("publish --samples 5 -f 100 {line}"));
    let publishers = [publishes("weather -n roof -s 2"), publishes("sound -n street -s 1")];
    let both = start(&node, "subscribe sound weather");
    let early = printed(early);
    let both = printed(both);
    assert!(early.ends_with("5 samples received, 0 missed\n") && !early.contains("street"), "{early}");
    assert!(both.ends_with("10 samples received, 0 missed\n"), "{both}");
    assert!(both.contains("weather 0 of roof: ") && both.contains("sound 4 of street: "), "{both}");
    for publisher in publishers {
        let summary = printed(publisher);
        assert!(summary.contains("5 samples of"), "{summary}");
    }
    node.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn new_publisher_replaces_a_dead_one() {
    let mut node = network().await;
    let old = start(&node, "publish light -n old");
    let is_known = |value: Option<Value>| value.is_some_and(|value| value.to_string().contains("old"));
    let announced = async {
        while !is_known(node.get(Id::of("light")).await.unwrap().0) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, announced).await.expect("the publisher should announce itself");
    drop(old); // This kills the publisher, but its address stays in the DHT.
    let subscriber = start(&node, "subscribe light");
    let new = start(&node, "publish light -n new --samples 3 -f 100");
    let received = printed(subscriber);
    assert!(
        received.contains("light 0 of new: ") && received.ends_with("3 samples received, 0 missed\n"),
        "{received}"
    );
    printed(new);
    node.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn subscriber_follows_a_restarted_publisher() {
    let node = network().await;
    let old = start(&node, "publish light --samples 1000");
    let subscriber = start(&node, "subscribe light");
    assert!(subscriber.stdout.next_line().starts_with("light 0 of pub: "));
    drop(old);
    let new = start(&node, "publish light --samples 3 -f 100");
    let received = printed(subscriber);
    assert!(received.contains("light 0 of pub: ") && received.contains("light 2 of pub: "), "{received}");
    assert!(received.contains("the publisher of light has been replaced"), "{received}");
    printed(new);
    node.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn subscriber_names_the_address_that_it_cannot_reach() {
    let mut node = network().await;
    let endpoint = Endpoint { address: "127.0.0.1".to_string(), port: reserve_ports(1) };
    let expected = format!("cannot connect to the publisher of light at {endpoint}");
    let topic: Topic = "light".parse().unwrap();
    let provider = Provider { publisher: "gone".to_string(), endpoint, topics: vec![topic] };
    let entry = Value::Text(String::from_utf8(to_bytes(&provider)).unwrap());
    node.put(Id::of("light"), entry).await.unwrap();

    start(&node, "subscribe light --timeout 3").expect_exit_with(3, &expected);
    node.stop().await.unwrap();
}
