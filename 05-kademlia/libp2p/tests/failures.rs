//! Ungraded tests of replies that are large, or that never come.

#[allow(dead_code, reason = "only the graded tests use all of it")]
mod support;

use kademlia_libp2p::node::Node;
use support::{Copies, OnPut, Server};

#[tokio::test]
async fn lookup_without_any_reply_is_an_error() {
    let address = Server::new().await.spawn(OnPut::Crash, &Copies::default());
    let mut client = Node::client().unwrap();
    client.meet(&address).await.unwrap();
    assert_eq!(client.get("color").await.unwrap(), None);
    // The server crashes when it receives the record, so the result of the put does not matter.
    let _ = client.put("color", b"red".to_vec()).await;

    let error = client.get("shape").await.unwrap_err().to_string();

    assert!(error.contains("no node answered"), "{error}");
}

#[tokio::test]
async fn largest_key_and_value_are_found_again() {
    let key = "k".repeat(12 * 1024);
    let value = vec![7; 12 * 1024];
    let (server, address) = Node::member(0).await.unwrap();
    tokio::spawn(server.serve());
    let [mut writer, mut reader] = [(); 2].map(|()| Node::client().unwrap());
    writer.meet(&address).await.unwrap();
    reader.meet(&address).await.unwrap();

    writer.put(&key, value.clone()).await.unwrap();

    assert_eq!(reader.get(&key).await.unwrap(), Some(value));
}
