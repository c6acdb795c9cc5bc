//! Tests that the handles of the examples stop cleanly, with any timeout.

use simnet::test_kit::{reserve_ports, wait_for};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use zeromq::{RepSocket, Socket, SocketRecv, SocketSend};
use zmq::bounded::{receiver::Receiver, sender::Sender};
use zmq::joiner::{publisher::Publisher, subscriber::Subscriber};
use zmq::pirate::client::Client;

/// Waits until the test's runtime has no task, and therefore no relay with a socket.
async fn all_tasks_end() {
    let metrics = Handle::current().metrics();
    spawn_blocking(move || {
        wait_for("all tasks have ended", || (metrics.num_alive_tasks() == 0).then_some(()))
    })
    .await
    .unwrap();
}

async fn joined_pair(address: &str) -> (Publisher, Subscriber) {
    let mut publisher = Publisher::bind(address, Duration::MAX).await.unwrap();
    let topics = ["news".to_string()];
    let (subscriber, waited) =
        tokio::join!(Subscriber::join(address, &topics, Duration::MAX), publisher.wait_for(1));
    waited.unwrap();
    (publisher, subscriber.unwrap())
}

#[tokio::test]
async fn closed_publisher_delivers_and_restarts() {
    let address = format!("127.0.0.1:{}", reserve_ports(1));
    for round in 0..2 {
        let (mut publisher, mut subscriber) = joined_pair(&address).await;
        let message = vec![b"news".to_vec(), vec![round]];

        publisher.publish(message.clone()).await.unwrap();
        publisher.close().await.unwrap();

        assert_eq!(subscriber.recv().await.unwrap(), message);
    }
    all_tasks_end().await;
}

#[tokio::test]
async fn stalled_publisher_frees_its_endpoint() {
    let address = format!("127.0.0.1:{}", reserve_ports(1));
    let (mut publisher, _never_reads) = joined_pair(&address).await;
    publisher.patience = Duration::from_millis(100);
    while publisher.publish(vec![b"news".to_vec(), vec![0; 500_000]]).await.is_ok() {}

    publisher.patience = Duration::ZERO;
    assert!(publisher.close().await.is_err());

    Publisher::bind(&address, Duration::ZERO).await.unwrap();
}

#[tokio::test]
async fn dropped_client_ends_its_relay() {
    let mut server = RepSocket::new();
    let address = zmq::endpoint::bind(&mut server, "127.0.0.1:0").await.unwrap();
    let mut client = Client::new(&address, Duration::MAX, 1).unwrap();
    let echo = async {
        let request = server.recv().await.unwrap();
        server.send(request).await.unwrap();
    };
    let (reply, ()) = tokio::join!(client.ask("hello", drop), echo);
    assert_eq!(reply.unwrap(), "hello");

    drop(client);
    server.unbind_all().await;

    all_tasks_end().await;
}

#[tokio::test]
async fn bounded_sender_accepts_the_longest_timeout() {
    let address = format!("127.0.0.1:{}", reserve_ports(1));
    let mut receiver = Receiver::bind(&address, 1).await.unwrap();
    let mut sender = Sender::connect(&address, Duration::MAX).await.unwrap();
    let body = vec![b"news".to_vec()];

    let (sent, received) = tokio::join!(sender.send(&body), receiver.recv());

    assert_eq!(sent, Ok(()));
    assert_eq!(received.unwrap(), body);
}

#[tokio::test]
async fn broker_client_accepts_the_longest_timeout() {
    let mut server = RepSocket::new();
    let address = server.bind("tcp://127.0.0.1:0").await.unwrap().to_string();
    let mut client = zmq::broker::client::Client::connect(&address, Duration::MAX).await.unwrap();
    let echo = async {
        let request = server.recv().await.unwrap();
        server.send(request).await.unwrap();
    };

    let (summary, ()) = tokio::join!(client.ask_all(["hello".to_string()], 1, |_| {}), echo);

    assert_eq!(summary.unwrap().answered, 1);
}
