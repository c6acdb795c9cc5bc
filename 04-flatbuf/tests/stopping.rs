//! Tests that the publisher and the subscriber stop cleanly, with any timeout.

use bytes::Bytes;
use flatbuf::limits::Limits;
use flatbuf::pubsub::{publisher::Publisher, subscriber::Subscriber};
use simnet::test_kit::{reserve_ports, wait_for};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

/// Waits until the test's runtime has no task, and therefore no relay with a socket.
async fn all_tasks_end() {
    let metrics = Handle::current().metrics();
    spawn_blocking(move || {
        wait_for("all tasks have ended", || (metrics.num_alive_tasks() == 0).then_some(()))
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn closed_publisher_delivers_and_restarts() {
    let address = format!("127.0.0.1:{}", reserve_ports(1));
    for text in ["first", "second"] {
        let mut publisher = Publisher::bind(&address, Duration::MAX).await.unwrap();
        let mut subscriber = Subscriber::connect(&address, Limits::default(), Duration::MAX).await.unwrap();
        publisher.wait_for(1).await.unwrap();

        publisher.send(Bytes::from(text)).await.unwrap();
        publisher.close().await.unwrap();

        assert_eq!(subscriber.recv().await.unwrap().into_vec(), [text]);
    }
    all_tasks_end().await;
}
