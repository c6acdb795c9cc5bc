//! Tests `Group`, with multicast on the loopback interface.

use mcast::Data;
use mcast::group::{Group, GroupError, Options};
use mcast::socket::Role;
use simnet::test_kit::{TIMEOUT, reserve_ports, wait_for};
use std::assert_matches;
use std::net::UdpSocket;
use std::time::Duration;
use tokio::time::timeout;

fn endpoint(port: u16) -> String {
    format!("epgm://127.0.0.1;239.192.8.8:{port}")
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: multicast on the loopback interface")]
async fn messages_arrive_and_misuse_is_an_error() {
    let endpoint = endpoint(reserve_ports(1));
    let mut receiver = Group::open(Role::Receiver, &endpoint).unwrap();
    let mut source = Group::open(Role::Source, &endpoint).unwrap();
    assert_matches!(receiver.send("x").await, Err(GroupError::Invalid(_)));
    assert_matches!(source.recv().await, Err(GroupError::Invalid(_)));
    assert_matches!(source.send_batch(vec![Vec::new()]).await, Err(GroupError::Invalid(_)));

    let messages = [Vec::new(), vec![7; 5_000]];
    for message in messages.clone() {
        source.send(message).await.unwrap();
    }
    source.finish(Duration::ZERO).await.unwrap();

    assert_eq!(source.stop().await.unwrap().unsent_bytes, 0);
    for message in messages {
        assert_eq!(timeout(TIMEOUT, receiver.recv()).await.unwrap(), Ok(vec![Data::from(message)]));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: multicast on the loopback interface")]
async fn full_source_waits_and_stops_when_dropped() {
    let port = reserve_ports(1);
    let mut options = Options::default();
    options.bytes_per_second = 1_000;
    let mut source = Group::open_with(Role::Source, &endpoint(port), &options).unwrap();

    // At this rate, the queue stays full for 15 minutes.
    source.send(vec![7; 2_000_000]).await.unwrap();
    assert!(timeout(Duration::from_millis(50), source.send("more")).await.is_err());

    drop(source);
    wait_for("the port is free", || UdpSocket::bind(("127.0.0.1", port)).ok());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: multicast on the loopback interface")]
#[allow(clippy::disallowed_methods, reason = "the program is slower than its node")]
async fn queued_messages_do_not_starve_a_timer() {
    let endpoint = endpoint(reserve_ports(1));
    let mut receiver = Group::open(Role::Receiver, &endpoint).unwrap();
    let mut source = Group::open(Role::Source, &endpoint).unwrap();
    // These messages share one packet, so they are queued together.
    let count = 200;
    source.send_batch(vec![vec![Data::from(vec![7])]; count]).await.unwrap();
    source.flush().await.unwrap();
    timeout(TIMEOUT, receiver.recv()).await.unwrap().unwrap();

    let read_slowly = async {
        for _ in 1..count {
            receiver.recv().await.unwrap();
            std::thread::sleep(Duration::from_millis(10));
        }
    };

    assert!(timeout(Duration::from_millis(1), read_slowly).await.is_err());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: multicast on the loopback interface")]
async fn stopped_source_restarts_with_any_timeout() {
    let port = reserve_ports(1);
    for recovery in [Duration::ZERO, Duration::MAX] {
        let mut options = Options::default();
        options.recovery = recovery;
        let mut source = Group::open_with(Role::Source, &endpoint(port), &options).unwrap();
        source.send("last").await.unwrap();
        source.flush().await.unwrap();
        assert!(timeout(Duration::from_millis(1), source.finish(Duration::MAX)).await.is_err());

        assert_eq!(source.stop().await.unwrap().unsent_bytes, 0);

        assert_eq!(
            tokio::runtime::Handle::current().metrics().num_alive_tasks(),
            0,
            "a task may still own a socket"
        );
    }
}
