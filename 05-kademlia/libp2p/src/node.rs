//! A node of a libp2p network. libp2p has its own ids, routing table, lookup, maintenance and wire format, so
//! this file only connects its protocols and wraps its queries.

use anyhow::{Context, Result, bail};
use libp2p::futures::StreamExt;
use libp2p::kad::store::MemoryStore;
use libp2p::kad::{self, GetRecordOk, Mode, PutRecordError, QueryId, QueryResult, Quorum, Record, RecordKey};
use libp2p::multiaddr::Protocol;
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{Multiaddr, PeerId, Swarm, SwarmBuilder, identify, noise, tcp, yamux};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::timeout;

/// The maximum size of a key, and of a value, in bytes.
const LONGEST: usize = 12 * 1024;

/// The maximum size of a message. A reply has the record, and 20 contacts with all of their addresses, so libp2p's
/// default of 16 KiB is too small as soon as each contact has a few.
const MAX_MESSAGE_BYTES: usize = 1024 * 1024;

/// How long to wait for the bootstrap node to identify itself.
const PATIENCE: Duration = Duration::from_secs(10);

/// How long an idle connection stays open.
const IDLE: Duration = Duration::from_mins(1);

/// The protocols that run on each connection.
#[derive(NetworkBehaviour)]
struct Protocols {
    /// Kademlia, which finds nodes and records.
    kad: kad::Behaviour<MemoryStore>,
    /// Identify, with which peers exchange their public keys, listen addresses and supported protocols.
    identify: identify::Behaviour,
}

/// A libp2p node. It processes network events only while one of its async methods is being awaited.
pub struct Node {
    swarm: Swarm<Protocols>,
    last_query: Option<kad::QueryStats>,
}

impl Node {
    /// Creates a client. It does not listen for connections, so no other node keeps it as a contact.
    ///
    /// # Errors
    /// Fails if Noise encryption cannot be configured.
    pub fn client() -> Result<Self> {
        let swarm = SwarmBuilder::with_new_identity()
            .with_tokio()
            .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)?
            .with_behaviour(|key| {
                let public = key.public();
                let me = PeerId::from(key.public());
                let mut config = kad::Config::new(kad::PROTOCOL_NAME);
                config.set_max_packet_size(MAX_MESSAGE_BYTES);
                Protocols {
                    kad: kad::Behaviour::with_config(me, MemoryStore::new(me), config),
                    identify: identify::Behaviour::new(identify::Config::new("lab/1.0.0".into(), public)),
                }
            })?
            .with_swarm_config(|config| config.with_idle_connection_timeout(IDLE))
            .build();
        Ok(Node { swarm, last_query: None })
    }

    /// Creates a [`server`](Node::server) on 127.0.0.1.
    ///
    /// # Errors
    /// Fails like [`server`](Node::server).
    pub async fn member(port: u16) -> Result<(Self, Multiaddr)> {
        Node::server(Ipv4Addr::LOCALHOST.into(), port).await
    }

    /// Creates a server node that listens on `port` of `ip`, or on any free port for 0. Also returns its address.
    ///
    /// # Errors
    /// Fails if `ip` is not an address of this machine, or if a program without libp2p uses the port. Two libp2p nodes
    /// silently share a port (`SO_REUSEPORT`), so `main.rs` first checks that it is free.
    pub async fn server(ip: IpAddr, port: u16) -> Result<(Self, Multiaddr)> {
        let mut node = Node::client()?;
        // By default a node becomes a server only once it has a confirmed external address, which never
        // happens in a private network.
        node.swarm.behaviour_mut().kad.set_mode(Some(Mode::Server));
        node.swarm
            .listen_on(address(ip, port))
            .with_context(|| format!("cannot listen on port {port} of {ip}; next: check -p and --listen"))?;
        loop {
            if let SwarmEvent::NewListenAddr { address, .. } = node.swarm.select_next_some().await {
                let whole = address.with(Protocol::P2p(*node.swarm.local_peer_id()));
                return Ok((node, whole));
            }
        }
    }

    /// Connects to the node at `other`, and waits until the routing table has a contact.
    ///
    /// # Errors
    /// Fails if the connection fails, or if the peer does not identify itself as a Kademlia server in time.
    pub async fn meet(&mut self, other: &Multiaddr) -> Result<()> {
        self.swarm.dial(other.clone())?;
        let met = async {
            while self.contacts() == 0 {
                if let SwarmEvent::OutgoingConnectionError { error, .. } = self.next().await {
                    return Err(error.into());
                }
            }
            anyhow::Ok(())
        };
        let nobody =
            || format!("no node responded at {other}; next: start one with kademlia-libp2p bootstrap");
        timeout(PATIENCE, met).await.with_context(nobody)?.with_context(nobody)
    }

    /// Joins the network through the bootstrap node at `other`.
    ///
    /// # Errors
    /// Fails in the same cases as [`meet`](Node::meet).
    pub async fn join(&mut self, other: &Multiaddr) -> Result<()> {
        self.meet(other).await?;
        // `bootstrap` looks up the node's own id, and then refreshes each farther bucket.
        let query = self.swarm.behaviour_mut().kad.bootstrap()?;
        while let QueryResult::Bootstrap(Ok(step)) = self.result(query).await {
            if step.num_remaining == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Returns the number of contacts in the routing table.
    fn contacts(&mut self) -> usize {
        self.swarm.behaviour_mut().kad.kbuckets().map(|bucket| bucket.num_entries()).sum()
    }

    /// Returns the number of requests and the duration of the most recent query, up to its most recent result.
    pub fn last_query(&self) -> Option<kad::QueryStats> {
        self.last_query
    }

    /// Serves requests forever.
    pub async fn serve(mut self) {
        loop {
            self.next().await;
        }
    }

    /// Publishes a value, and returns the number of other nodes that stored it.
    ///
    /// # Errors
    /// Fails if the key or the value is too large, or if no node stored it.
    pub async fn put(&mut self, key: &str, value: Vec<u8>) -> Result<usize> {
        if key.len() > LONGEST {
            bail!("a key must have at most {LONGEST} bytes, got {}", key.len());
        }
        if value.len() > LONGEST {
            bail!("a value must have at most {LONGEST} bytes, got {}", value.len());
        }
        match self.store(Record::new(RecordKey::new(&key), value)).await? {
            0 => bail!("no node stored the value"),
            copies => Ok(copies),
        }
    }

    /// Stores `record` on all of the 20 nodes closest to its key, and returns the number that stored it.
    ///
    /// A missed quorum or a timeout is not an error, because the network may have fewer than 20 nodes. The
    /// result is then the number of nodes that succeeded.
    async fn store(&mut self, record: Record) -> Result<usize> {
        // solution: begin — Practical: publish a value over libp2p
        // `Quorum::All` requires 20 nodes, so in a smaller network the query reports a failed quorum even if
        // every node stores the value.
        let query = self.swarm.behaviour_mut().kad.put_record(record, Quorum::All)?;
        match self.result(query).await {
            QueryResult::PutRecord(Ok(_)) => Ok(kad::K_VALUE.get()),
            QueryResult::PutRecord(Err(
                PutRecordError::QuorumFailed { success, .. } | PutRecordError::Timeout { success, .. },
            )) => Ok(success.len()),
            other => bail!("unexpected result of a put: {other:?}"),
        }
        // solution: end
    }

    /// Looks up `key`, and returns the value of the first record found, or `None` if the network has no
    /// record.
    ///
    /// # Errors
    /// Fails if the query times out, or if no node has answered it. libp2p reports the latter as a missing record too,
    /// and only [`last_query`](Node::last_query) shows the difference.
    pub async fn get(&mut self, key: &str) -> Result<Option<Vec<u8>>> {
        let key = RecordKey::new(&key);
        // solution: begin — Practical: find a value over libp2p
        let query = self.swarm.behaviour_mut().kad.get_record(key);
        match self.result(query).await {
            QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) => Ok(Some(found.record.value)),
            QueryResult::GetRecord(Err(kad::GetRecordError::NotFound { .. })) => match self.last_query {
                Some(query) if query.num_successes() > 0 => Ok(None),
                _ => bail!("no node answered the lookup, so the key may exist; next: try again"),
            },
            other => bail!("the lookup failed: {other:?}"),
        }
        // solution: end
    }

    /// Processes events until `query` produces its next result. A query can produce several.
    async fn result(&mut self, query: QueryId) -> QueryResult {
        loop {
            if let SwarmEvent::Behaviour(ProtocolsEvent::Kad(kad::Event::OutboundQueryProgressed {
                id,
                result,
                stats,
                ..
            })) = self.next().await
                && id == query
            {
                self.last_query = Some(stats);
                return result;
            }
        }
    }

    /// Returns the next event, after passing any Identify information on to Kademlia.
    async fn next(&mut self) -> SwarmEvent<ProtocolsEvent> {
        let event = self.swarm.select_next_some().await;
        if let SwarmEvent::Behaviour(ProtocolsEvent::Identify(identify::Event::Received {
            peer_id,
            info,
            ..
        })) = &event
        {
            self.met(*peer_id, info);
        }
        event
    }

    /// Handles the Identify information of `peer`: adds each of its listen addresses to Kademlia's routing
    /// table, but only if it supports [`kad::PROTOCOL_NAME`].
    fn met(&mut self, peer: PeerId, info: &identify::Info) {
        let kad = &mut self.swarm.behaviour_mut().kad;
        // solution: begin — Practical: add a node's address to Kademlia
        // Kademlia does not learn addresses from Identify by itself, so without this a node would know only
        // the peers that it has dialed.
        if info.protocols.contains(&kad::PROTOCOL_NAME) {
            for address in &info.listen_addrs {
                kad.add_address(&peer, address.clone());
            }
        }
        // solution: end
    }
}

/// Converts an IP address and a port to a `Multiaddr`, libp2p's address format.
pub fn address(ip: IpAddr, port: u16) -> Multiaddr {
    Multiaddr::from(ip).with(Protocol::Tcp(port))
}
