//! Tests the tasks of the practical. All nodes of a test run on loopback, in the test's own thread.

use kademlia_libp2p::node::{Node, address};
use libp2p::futures::{FutureExt, StreamExt};
use libp2p::identity::Keypair;
use libp2p::kad::store::MemoryStore;
use libp2p::kad::{self, QueryResult};
use libp2p::multiaddr::Protocol;
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{Multiaddr, PeerId, Swarm, SwarmBuilder, identify, noise, tcp, yamux};
use std::fmt::{Debug, Display};
use std::net::Ipv4Addr;
use std::pin::pin;
use std::time::Duration;

/// The time after which libp2p gives up on a query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Panics unless `got` equals `expected`. `rule` states what is being tested.
#[track_caller]
fn expect<T: Debug + PartialEq>(rule: impl Display, expected: T, got: T) {
    assert!(got == expected, "rule broken: {rule}\n  expected: {expected:?}\n  got: {got:?}");
}

/// Starts `nodes` servers, which join through the first, and returns their addresses.
async fn network(nodes: usize) -> Vec<Multiaddr> {
    let mut addresses: Vec<Multiaddr> = Vec::new();
    for _ in 0..nodes {
        let (mut node, address) = Node::member(0).await.expect("a free port");
        if let Some(first) = addresses.first() {
            node.join(first).await.expect("a joining node must add its bootstrap node to its routing table");
        }
        tokio::spawn(node.serve());
        addresses.push(address);
    }
    addresses
}

/// Creates a client whose only contact is the server at `server`.
async fn client(server: &Multiaddr) -> Node {
    let mut client = Node::client().expect("a client");
    client.meet(server).await.expect("a client must add its bootstrap node to its routing table");
    client
}

/// Creates a peer that runs only one protocol, and none of the student's code.
fn peer_with<B: NetworkBehaviour>(protocol: impl FnOnce(&Keypair) -> B) -> Swarm<B> {
    SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("a transport")
        .with_behaviour(protocol)
        .expect("a protocol")
        .build()
}

/// Returns how many nodes reply to a lookup that starts at `server`.
async fn reachable_through(server: &Multiaddr) -> usize {
    let mut peer = peer_with(|key| {
        let id = PeerId::from(key.public());
        kad::Behaviour::new(id, MemoryStore::new(id))
    });
    let Some(Protocol::P2p(id)) = server.iter().last() else { panic!("{server} does not end with an id") };
    peer.behaviour_mut().add_address(&id, server.clone());
    peer.behaviour_mut().get_closest_peers(PeerId::random());
    loop {
        if let SwarmEvent::Behaviour(kad::Event::OutboundQueryProgressed { result, .. }) =
            peer.select_next_some().await
            && let QueryResult::GetClosestPeers(closest) = result
        {
            return closest.expect("the lookup must not time out").peers.len();
        }
    }
}

#[tokio::test]
async fn practical_bootstrap_node_knows_where_the_joined_nodes_listen() {
    let servers = network(5).await;
    let reachable = reachable_through(&servers[0]).await;
    assert!(
        reachable == 5,
        "a lookup through the first of 5 nodes reached {reachable} of them, expected all"
    );
}

#[tokio::test]
async fn practical_peer_without_kademlia_is_no_contact() {
    let mut peer =
        peer_with(|key| identify::Behaviour::new(identify::Config::new("other/1".into(), key.public())));
    peer.listen_on(address(Ipv4Addr::LOCALHOST.into(), 0)).expect("a free port");
    let SwarmEvent::NewListenAddr { address, .. } = peer.select_next_some().await else {
        panic!("the first event of a listener is its address")
    };
    tokio::spawn(peer.for_each(async |_| {}));

    // `meet` waits for a first contact, and gives up after 10 seconds.
    let met = Node::client().expect("a client").meet(&address).await;
    assert!(met.is_err(), "a peer that supports only Identify was added to the routing table");
}

#[tokio::test]
async fn practical_network_of_fewer_than_20_nodes_stores_a_value() {
    let servers = network(3).await;
    let stored = client(&servers[0]).await.put("color", b"red".to_vec()).await;
    let copies = stored.expect("a put must succeed although 3 nodes cannot reach a quorum of 20");
    assert!(copies == 3, "the put reported {copies} copies in a network of 3 nodes, expected 3");
}

#[tokio::test]
async fn practical_larger_network_stores_20_copies() {
    let servers = network(22).await;
    let stored = client(&servers[0]).await.put("color", b"red".to_vec()).await;
    let copies = stored.expect("a put must succeed in a network of 22 nodes");
    assert!(copies == 20, "the put reported {copies} copies in a network of 22 nodes, expected 20");
}

#[tokio::test]
async fn practical_value_that_one_client_sets_is_found_by_another() {
    let servers = network(5).await;
    client(&servers[0]).await.put("color", b"red".to_vec()).await.expect("a put must succeed");

    let mut reader = client(&servers[4]).await;
    let found = reader.get("color").await.expect("the lookup of a stored key must succeed");
    expect("a lookup returns the stored value", Some(&b"red"[..]), found.as_deref());
    let missing = reader.get("shape").await.expect("a key without a value is not an error");
    expect("a key that was never stored has no value", None, missing);

    // A node processes events only while it is awaited. This lookup asks 3 of the 5 servers, and has timed out when
    // it continues with the others.
    let mut lookup = pin!(reader.get("color"));
    let early = lookup.as_mut().now_or_never();
    assert!(early.is_none(), "the lookup returned {early:?} before any server had replied");
    tokio::time::sleep(QUERY_TIMEOUT).await;
    let timed_out = lookup.await;
    assert!(timed_out.is_err(), "a lookup that timed out returned {timed_out:?}, expected an error");
}
